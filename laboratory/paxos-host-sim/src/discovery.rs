//! How a simulated node queries its peers for their status, both while it starts and whenever it has no leader.

use std::{rc::Rc, time::Duration};

use paxos_host::{
    routes::Roster,
    start::{LeaderWatchdog, PeerStatus, QueryRound, RESPONSE_TIMEOUT, Verdict, WATCHDOG_INTERVAL},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use crate::{
    node::{Addresses, Input, Node, Server},
    requests,
    world::World,
};

/// Queries the peers whenever the node has been without a leader for a while, to find out whether it has been removed
/// or has the wrong initial members.
pub(crate) async fn run_watchdog(world: Rc<World>, server: Rc<Server>, mut watchdog: LeaderWatchdog) {
    loop {
        world.clock.sleep(WATCHDOG_INTERVAL).await;
        requests::update_misaddressed_nodes(&world, &server);
        let is_query_due = watchdog.tick(server.memory.borrow().replica.knows_leader());
        if !is_query_due {
            continue;
        }

        let has_applied = server.memory.borrow().replica.report().learned > Slot(0);
        let mut other_nodes = known_addresses(&server.memory.borrow().roster);
        other_nodes.remove(&server.node.id);
        let peer_statuses = query_statuses(&world, &server.node, &server.address, &other_nodes, RESPONSE_TIMEOUT).await;

        let memory = &mut *server.memory.borrow_mut();
        let query_round = QueryRound {
            has_applied,
            is_removed: memory.roster.is_removed(),
            known_peers: memory.known_ids.data_ids().known_peers(),
            address_count: other_nodes.len(),
            peers: peer_statuses,
            ..QueryRound::default()
        };

        match watchdog.evaluate(&query_round) {
            Verdict::Continue | Verdict::Warn(_) => {}
            Verdict::Removed => memory.roster.apply_change([], NodeSet::only(server.node.id)),
            Verdict::Contradiction(peer) => memory.contradiction = Some(peer),
        }
        world.clock.post(&server.inbox, world.now(), Input::StateChanged);
    }
}

/// Queries the nodes at `addresses` for their status, on behalf of `node`, which runs on `machine`. If the traffic to
/// any address is dropped, this takes the whole `timeout`.
pub(crate) async fn query_statuses(
    world: &World,
    node: &Rc<Node>,
    machine: &str,
    addresses: &Addresses,
    timeout: Duration,
) -> Vec<PeerStatus> {
    let own_cluster_id = match world.server_of(node) {
        Some(server) => server.memory.borrow().known_ids.cluster_id().clone(),
        None => node.disk.borrow().id_files.cluster_id.clone().unwrap_or_default(),
    };

    let status_of = |server: Rc<Server>| {
        let memory = server.memory.borrow();
        let mut report = memory.replica.report();
        memory.membership_tracker.publish_addresses(
            &mut report.configuration,
            &memory.roster,
            &memory.misaddressed_nodes,
        );

        PeerStatus {
            node: report.node,
            address: server.address.clone(),
            protocol: String::new(),
            initial_members: memory.membership_tracker.founding_members().quorums,
            configuration: report.configuration,
            has_chosen_slot: report.learned > Slot(0),
            is_same_cluster: own_cluster_id.is_same_cluster(memory.known_ids.cluster_id()),
        }
    };

    let reachable_servers = addresses.values().filter_map(|address| world.try_reach(machine, address).ok());
    let statuses = reachable_servers.map(status_of).collect();

    // The queries run in parallel and take four round trips.
    let times_out = addresses.values().any(|address| world.drops_traffic(machine, address));
    world.clock.sleep(if times_out { timeout } else { 8 * world.random_delay() }).await;
    statuses
}

/// Returns every address in a node's list of peers.
pub(crate) fn known_addresses(roster: &Roster<String>) -> Addresses {
    (0..NodeId::LIMIT).map(NodeId).filter_map(|node| Some((node, roster.address(node)?))).collect()
}
