//! The simulated connection from a node to one of its peers, as in `paxos-node/src/link`. After every successful
//! handshake, this file also checks that the two nodes were right to accept each other.

use std::{rc::Rc, time::Duration};

use paxos_host::{
    peers::{Handshake, Identity, InMemoryDirectory, OWN_PEERS_ONLY_PERIOD},
    routes::CALLBACK_TIMEOUT,
};
use paxos_process::{NodeId, NodeSet};

use crate::{
    checker::DocumentedLimit,
    clock::ms,
    node::{Connection, Input, Memory, Server},
    world::World,
};

/// Keeps a connection to `peer` open, reconnecting with exponential backoff, until the peer has left the cluster.
pub(crate) async fn maintain_connection(world: Rc<World>, server: Rc<Server>, peer: NodeId) {
    let mut backoff = MIN_BACKOFF;
    while !server.has_left_cluster(peer, world.now()) {
        if let Some(peer_server) = connect(&world, &server, peer).await {
            let connection =
                Connection { id: world.random(), peer_server: Rc::downgrade(&peer_server), last_arrival: world.now() };
            server.memory.borrow_mut().connections.by_peer.insert(peer, connection);
            receive_heartbeats(&world, &server, &peer_server).await;
            server.memory.borrow_mut().connections.by_peer.remove(&peer);
            backoff = MIN_BACKOFF;
        }

        world.clock.sleep(world.random_duration(backoff / 2..=backoff)).await;
        backoff = MAX_BACKOFF.min(2 * backoff);
    }
}

/// Tries each of the peer's addresses, and returns the first server that completes the handshake.
async fn connect(world: &World, server: &Rc<Server>, peer: NodeId) -> Option<Rc<Server>> {
    if !handshake(world, server, &mut server.memory.borrow_mut()).may_connect(peer) {
        return None;
    }

    let addresses = server.memory.borrow().roster.addresses_to_try(peer);
    for address in addresses.into_iter().filter(|address| *address != server.address) {
        let Ok(peer_server) = world.connect(&server.address, &address, CONNECT_TIMEOUT).await else { continue };
        let handshake_result = handshake(world, server, &mut server.memory.borrow_mut()).connect_in_memory(
            peer,
            &mut handshake(world, &peer_server, &mut peer_server.memory.borrow_mut()),
            NodeSet::EMPTY,
        );

        for endpoint in [server, &peer_server] {
            world.clock.post(&endpoint.inbox, world.now(), Input::StateChanged);
        }

        if handshake_result.is_ok() {
            server.memory.borrow_mut().roster.on_connected(peer, address);
            let directions = [(server, &peer_server), (&peer_server, server)];
            for (local, remote) in directions {
                check_handshake(world, local, remote);
            }
            for (local, remote) in directions {
                local.node.disk.borrow_mut().history.peers_met.insert(remote.node.id);
            }
            return Some(peer_server);
        }
        world.checker.count("handshakes refused");
    }
    None
}

/// Prepares `server`'s side of a handshake.
fn handshake<'a>(
    world: &World,
    server: &'a Server,
    memory: &'a mut Memory,
) -> Handshake<'a, String, InMemoryDirectory> {
    Handshake {
        identity: Identity { node: server.node.id, cluster: "", membership: &server.membership_text, protocol: "" },
        known_ids: Some(&mut memory.known_ids),
        roster: Some(&mut memory.roster),
        pasts: &mut memory.past_tracker,
        uptime: world.now() - server.started_at,
        notices: Vec::new(),
    }
}

/// Checks that `peer` was right to accept `server`. If it wasn't, the run either fails or, if the nodes couldn't have
/// known, ends at a documented limit.
fn check_handshake(world: &World, server: &Server, peer: &Server) {
    let node = &server.node;
    let [history, peer_history] = [server, peer].map(|endpoint| endpoint.node.disk.borrow().history);

    if node.cluster != peer.node.cluster {
        if may_be_misled(world, server) || may_be_misled(world, peer) {
            world.checker.end_beyond_limit(DocumentedLimit::EmptyNodeMeetsOtherCluster);
        } else {
            let message = format!("{node} connected to {}, which belongs to a different cluster", peer.node);
            world.checker.fail_with_message(message);
        }
        return;
    }

    // A peer can detect an old copy only if it has heard of data that the copy is missing.
    if let Some(copy_past) = history.old_copy_past {
        let reported_past = peer.memory.borrow().observations.peer_pasts.get(&node.id).copied();
        if reported_past.is_some_and(|past| copy_past.lacks(past).is_some()) {
            world.checker.fail_with_message(format!(
                "{node} kept running on an outdated copy although {} knows of its newer data",
                peer.node
            ));
        } else {
            world.checker.end_beyond_limit(DocumentedLimit::UndetectedOldCopy);
        }
        return;
    }

    // A founder that has never met the node can't tell that it was wrongly started with `--new-cluster`.
    let is_new_founder = history.is_founder && history.peers_met.is_empty();
    if is_new_founder && peer_history.is_founder && !peer_history.peers_met.contains(node.id) {
        let founding_members = server.memory.borrow().membership_tracker.founding_members().quorums;
        let has_wrong_members = founding_members != world.checker.initial_members(node.cluster);
        if history.replaces_lost_disk || has_wrong_members {
            world.checker.end_beyond_limit(DocumentedLimit::UndetectedFalseFounder);
        }
    }
}

/// Whether a node could join the wrong cluster through no fault of its own. This is the case if it has no data, and its
/// `--peers` either lead to another cluster or haven't led to any node that accepts it.
fn may_be_misled(world: &World, server: &Server) -> bool {
    let configured_peers = &server.memory.borrow().observations.configured_peers;
    let other_nodes = configured_peers.iter().filter(|(id, _)| **id != server.node.id);
    let reachable_servers = other_nodes
        .filter_map(|(id, address)| world.try_reach(&server.address, address).ok().filter(|peer| peer.node.id == *id));
    let (own_cluster_servers, foreign_servers): (Vec<_>, Vec<_>) =
        reachable_servers.partition(|peer| peer.node.cluster == server.node.cluster);

    let has_no_usable_peer = world.now() >= server.started_at + OWN_PEERS_ONLY_PERIOD
        || own_cluster_servers.iter().all(|peer| peer.membership_text != server.membership_text);
    let disk = server.node.disk.borrow();
    let has_met_no_peer = disk.history.peers_met.is_empty();
    let has_no_data = has_met_no_peer || disk.log.classify_records().are_unused();

    (has_met_no_peer && has_no_usable_peer) || (has_no_data && !foreign_servers.is_empty())
}

/// Receives the peer's heartbeats until the connection closes. Each heartbeat carries the peer's *past*, a summary of
/// what it is known to have stored.
async fn receive_heartbeats(world: &World, server: &Server, peer: &Server) {
    let is_address_confirmed = || server.memory.borrow().roster.presence().is_confirmed;
    let mut last_unconfirmed_at = (!is_address_confirmed()).then(|| world.now());
    let mut last_heartbeat_at = world.now();

    loop {
        world.clock.sleep(HEARTBEAT_INTERVAL).await;
        let now = world.now();

        // If the peer doesn't call back, it may need a new handshake that confirms this node's new address.
        if last_unconfirmed_at.is_some() && !is_address_confirmed() {
            last_unconfirmed_at = Some(now);
        }
        let needs_new_handshake = last_unconfirmed_at.is_some_and(|time| now >= time + CALLBACK_TIMEOUT)
            && !server.memory.borrow().roster.callers().contains(peer.node.id);
        let has_timed_out = now >= last_heartbeat_at + SILENCE_TIMEOUT;
        if needs_new_handshake || has_timed_out || server.has_left_cluster(peer.node.id, now) {
            return;
        }

        // While traffic is dropped, the node can't notice that the peer has closed the connection.
        if world.drops_traffic(&server.address, &peer.address) {
            continue;
        }
        if peer.has_stopped.get() || peer.has_left_cluster(server.node.id, now) {
            return;
        }

        last_heartbeat_at = now;
        let past = peer.memory.borrow().past_tracker.proved_past();
        let mut memory = server.memory.borrow_mut();
        memory.past_tracker.on_receive(peer.node.id, past);
        memory.observations.peer_pasts.insert(peer.node.id, past);
    }
}

// The same timings as on a real link.
pub(crate) const SILENCE_TIMEOUT: Duration = ms(4_000);
const HEARTBEAT_INTERVAL: Duration = ms(50);
const CONNECT_TIMEOUT: Duration = ms(2_000);
const MIN_BACKOFF: Duration = ms(20);
const MAX_BACKOFF: Duration = ms(1_000);
