//! The connection from a node to one peer, as in `paxos-node/src/link`.

use std::{rc::Rc, time::Duration};

use paxos_host::{
    peers::{Handshake, Identity, InMemoryDirectory, OWN_PEERS_ONLY_PERIOD},
    routes::CALLBACK_TIMEOUT,
};
use paxos_process::{NodeId, NodeSet};

use crate::{
    clock::ms,
    judge::Limit,
    node::{Connection, Input, Memory, Server},
    world::World,
};

/// Connects to `peer`, and again after each failure, until it has left the cluster.
pub(crate) async fn keep(world: Rc<World>, server: Rc<Server>, peer: NodeId) {
    let mut pause = SHORTEST_PAUSE;
    while !server.has_left(peer, world.now()) {
        if let Some(other) = connect(&world, &server, peer).await {
            let connection = Connection { number: world.random(), to: Rc::downgrade(&other), arrival: world.now() };
            server.memory.borrow_mut().connections.0.insert(peer, connection);
            until_closed(&world, &server, &other).await;
            server.memory.borrow_mut().connections.0.remove(&peer);
            pause = SHORTEST_PAUSE;
        }
        world.clock.sleep(world.some_time(pause / 2..=pause)).await;
        pause = LONGEST_PAUSE.min(2 * pause);
    }
}

async fn connect(world: &World, server: &Rc<Server>, peer: NodeId) -> Option<Rc<Server>> {
    if !handshake(world, server, &mut server.memory.borrow_mut()).may_connect(peer) {
        return None;
    }
    let routes = server.memory.borrow().roster.addresses_to_try(peer);
    for address in routes.into_iter().filter(|address| *address != server.address) {
        let Ok(other) = world.call(&server.address, &address, CONNECT_TIMEOUT).await else { continue };
        let met = handshake(world, server, &mut server.memory.borrow_mut()).connect_in_memory(
            peer,
            &mut handshake(world, &other, &mut other.memory.borrow_mut()),
            NodeSet::EMPTY,
        );
        [server, &other].iter().for_each(|it| world.clock.post(&it.inbox, world.now(), Input::News));
        if met.is_ok() {
            server.memory.borrow_mut().roster.on_connected(peer, address);
            let both = [(server, &other), (&other, server)];
            both.iter().for_each(|(one, other)| judge(world, one, other));
            both.iter().for_each(|(one, other)| _ = one.node.disk.borrow_mut().history.met.insert(other.node.id));
            return Some(other);
        }
        world.judge.count("handshakes refused");
    }
    None
}

fn handshake<'a>(
    world: &World,
    server: &'a Server,
    memory: &'a mut Memory,
) -> Handshake<'a, String, InMemoryDirectory> {
    Handshake {
        identity: Identity { node: server.node.id, cluster: "", membership: &server.identity, protocol: "" },
        known_ids: Some(&mut memory.known),
        roster: Some(&mut memory.roster),
        pasts: &mut memory.pasts,
        uptime: world.now() - server.started,
        notices: Vec::new(),
    }
}

/// Checks that `peer` was right to accept `server`.
fn judge(world: &World, server: &Server, peer: &Server) {
    let node = &server.node;
    let [own, its] = [server, peer].map(|it| it.node.disk.borrow().history);
    if node.cluster != peer.node.cluster {
        if may_be_misled(world, server) || may_be_misled(world, peer) {
            world.judge.end_at(Limit::NodeMeetsStranger);
        } else {
            world.judge.complain(format!("{node} connected to {}, which belongs to a different cluster", peer.node));
        }
    } else if let Some(past) = own.old_past {
        if peer.memory.borrow().evidence.pasts.get(&node.id).is_some_and(|seen| past.lacks(*seen).is_some()) {
            world.judge.complain(format!(
                "{node} kept running on an outdated copy although {} knows of its newer data",
                peer.node
            ));
        } else {
            world.judge.end_at(Limit::UnseenOldCopy);
        }
    } else if own.has_founded && own.met.is_empty() && its.has_founded && !its.met.contains(node.id) {
        let has_wrong_members =
            server.memory.borrow().membership.founding_members().quorums != world.judge.first(node.cluster);
        if own.replaces_lost || has_wrong_members {
            world.judge.end_at(Limit::FalseFounders);
        }
    }
}

/// Whether a node has no data, and its `--peers` lead to another cluster, or have led to no node that accepts it.
fn may_be_misled(world: &World, server: &Server) -> bool {
    let given = &server.memory.borrow().evidence.given;
    let others = given.iter().filter(|(id, _)| **id != server.node.id);
    let reached = others.filter_map(|(id, at)| world.reach(&server.address, at).ok().filter(|it| it.node.id == *id));
    let (own, strangers): (Vec<_>, Vec<_>) = reached.partition(|it| it.node.cluster == server.node.cluster);
    let has_no_peer =
        server.started + OWN_PEERS_ONLY_PERIOD <= world.now() || own.iter().all(|it| it.identity != server.identity);
    let disk = server.node.disk.borrow();
    let is_alone = disk.history.met.is_empty();
    (is_alone && has_no_peer) || ((is_alone || disk.log.content().are_unused()) && !strangers.is_empty())
}

/// Receives the heartbeats of the peer, with its past.
async fn until_closed(world: &World, server: &Server, peer: &Server) {
    let is_confirmed = || server.memory.borrow().roster.presence().is_confirmed;
    // A peer that does not call may need a hello which confirms the new address of this node.
    let mut unconfirmed = (!is_confirmed()).then(|| world.now());
    let mut heard = world.now();
    loop {
        world.clock.sleep(HEARTBEAT).await;
        let now = world.now();
        unconfirmed = unconfirmed.map(|last| if is_confirmed() { last } else { now });
        let is_missed = unconfirmed.is_some_and(|last| last + CALLBACK_TIMEOUT <= now)
            && !server.memory.borrow().roster.callers().contains(peer.node.id);
        if is_missed || heard + LONGEST_SILENCE <= now || server.has_left(peer.node.id, now) {
            return;
        } else if world.is_silent(&server.address, &peer.address) {
            continue;
        } else if peer.has_ended.get() || peer.has_left(server.node.id, now) {
            return;
        }
        heard = now;
        let past = peer.memory.borrow().pasts.proved_past();
        let mut memory = server.memory.borrow_mut();
        memory.pasts.on_receive(peer.node.id, past);
        memory.evidence.pasts.insert(peer.node.id, past);
    }
}

// These are the times of a real link.
pub(crate) const LONGEST_SILENCE: Duration = ms(4_000);
const HEARTBEAT: Duration = ms(50);
const CONNECT_TIMEOUT: Duration = ms(2_000);
const SHORTEST_PAUSE: Duration = ms(20);
const LONGEST_PAUSE: Duration = ms(1_000);
