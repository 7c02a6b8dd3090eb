//! How a simulated node handles client requests before and after its replica does, as in `paxos-server/src/node`.
//!
//! Most requests go straight to the replica. A membership change must first pass two checks: the *change gate* holds it
//! back until the leader knows which nodes are up to date, and test calls confirm that the new members can connect.

use paxos_host::{
    change_gate::ChangeRejection,
    reachability::{CallOutcome, find_misaddressed_nodes},
};
use paxos_kv::{Ask, Reply, Request};
use paxos_members::{Members, Objection};
use paxos_process::NodeSet;

use crate::{
    mutant,
    node::{Memory, ResponseMailbox, Server},
    text::format_nodes,
    world::World,
};

/// Registers a client's request and returns the input for the replica. Returns `None` if the node has already responded
/// by itself.
pub(crate) fn receive(
    world: &World,
    server: &Server,
    client_request: Ask,
    response_mailbox: ResponseMailbox,
) -> Option<Request> {
    let immediate_reply = match &client_request {
        Ask::Change(next_members) => check_change_gate(world, server, next_members)
            .or_else(|| check_reachability(world, server, next_members).map(Reply::Objection)),
        Ask::Founding => Some(Reply::Founding {
            members: server.memory.borrow().membership_tracker.founding_members().clone().into(),
            protocol: String::new(),
        }),
        _ => None,
    };

    if immediate_reply.is_some() {
        world.clock.post(&response_mailbox, world.now() + world.random_delay(), immediate_reply);
        return None;
    }

    let Memory { pending_requests, last_token, .. } = &mut *server.memory.borrow_mut();
    *last_token += 1;
    pending_requests.insert(*last_token, response_mailbox);
    Some(Request::Client { token: *last_token, ask: client_request })
}

/// Sends the replica's reply to the waiting client, after completing a membership report with what the host knows.
pub(crate) fn respond(world: &World, memory: &mut Memory, token: u64, mut reply: Reply) {
    if let Reply::Members(report) = &mut reply {
        memory.membership_tracker.adjust_report(
            report,
            memory.connections.peers(),
            &memory.roster,
            &memory.misaddressed_nodes,
        );
        memory.readiness_meter.readiness(world.now(), &memory.connections.link_stats()).set_alive(report);
    }

    let response_mailbox = memory.pending_requests.remove(&token).expect("each request gets only one response");
    world.clock.post(&response_mailbox, world.now() + world.random_delay(), Some(reply));
}

/// Makes test calls to find the members that respond at an address other than their published one.
pub(crate) fn update_misaddressed_nodes(world: &World, server: &Server) {
    let misaddressed_nodes = {
        let Memory { roster, connections, .. } = &*server.memory.borrow();
        find_misaddressed_nodes(roster.peers(), connections.peers(), roster, |address| {
            test_call(world, server, address)
        })
    };
    server.memory.borrow_mut().misaddressed_nodes = misaddressed_nodes;
}

/// Asks the change gate whether the membership may change now. Returns the reply for the client if it may not.
fn check_change_gate(world: &World, server: &Server, next_members: &Members) -> Option<Reply> {
    let Memory { replica, readiness_meter, change_gate, last_requested_change, connections, observations, .. } =
        &mut *server.memory.borrow_mut();
    let requested_at = *observations.first_requested_at.entry(next_members.clone()).or_insert(world.now());

    mutant::before_gate_check(world.setup.mutant, change_gate, last_requested_change, next_members);
    match change_gate.check(next_members, replica.report(), readiness_meter, &connections.link_stats(), world.now()) {
        Err(ChangeRejection::NotLeader(leader)) => return Some(Reply::NotLeader { leader }),
        Err(ChangeRejection::Objection(objection)) => return Some(Reply::Objection(objection)),
        Err(ChangeRejection::Busy) => return Some(Reply::Busy),
        Ok(()) => {}
    }

    // Verify the gate's decision: the node must have heard from a quorum of the new voters since the request.
    let mut responsive_nodes = NodeSet::only(server.node.id);
    for (&peer, &received_at) in &observations.last_received_at {
        if received_at >= requested_at {
            responsive_nodes.insert(peer);
        }
    }

    let changes_quorums = next_members.quorums != replica.report().configuration.members.quorums;
    if changes_quorums && !next_members.quorums.is_phase2(responsive_nodes) {
        world.checker.fail_with_message(format!(
            "{} allowed the voters to change to {}, although it has heard from only {} since the request, which is \
             not a quorum",
            server.node,
            format_nodes(next_members.voters()),
            format_nodes(responsive_nodes)
        ));
    }
    None
}

/// Checks that the new members can reach each other, by having the voters make test calls, which take no virtual time.
/// Returns the objection to the change, if there is one.
fn check_reachability(world: &World, leader: &Server, next_members: &Members) -> Option<Objection> {
    let Memory { membership_tracker, roster, misaddressed_nodes, connections, .. } = &*leader.memory.borrow();
    let reachability_check = match membership_tracker.check_change(next_members, roster) {
        Ok(Some(check)) => check,
        Ok(None) => return None,
        Err(objection) => return Some(objection),
    };
    let calls = reachability_check.calls(world.random(), roster);

    let make_calls_from = |node| {
        let caller = world.try_reach(&leader.address, &roster.address(node)?).ok()?;
        let Memory { roster: caller_roster, connections: caller_connections, .. } = &*caller.memory.borrow();
        let connected_peers = caller_connections.peers();

        let callees = calls.addresses::<String>(connected_peers).into_iter();
        let outcomes = callees.map(|(callee, address)| (callee, test_call(world, &caller, &address)));
        Some(calls.results(outcomes.collect(), connected_peers, connected_peers, caller_roster))
    };

    let callers = reachability_check.callers(leader.node.id, connections.peers()).iter();
    let results = callers.map(|node| (node, make_calls_from(node).ok_or_else(|| NO_RESPONSE_MESSAGE.into()))).collect();
    reachability_check.objection(&results, roster, misaddressed_nodes, |address| test_call(world, leader, address))
}

/// Finds out which node, if any, responds when `from` calls the address `to`.
fn test_call(world: &World, from: &Server, to: &str) -> CallOutcome {
    match world.try_reach(&from.address, to) {
        Ok(callee) => CallOutcome::Accepted(callee.node.id, callee.memory.borrow().roster.run_id(callee.node.id)),
        Err(_) => CallOutcome::Unreachable(NO_RESPONSE_MESSAGE.into()),
    }
}

const NO_RESPONSE_MESSAGE: &str = "no response";
