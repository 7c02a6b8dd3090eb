//! What a node does with a request before and after its process, as in `paxos-server/src/node`.

use paxos_host::{
    change_gate::ChangeRejection,
    reachability::{CallOutcome, find_misaddressed_nodes},
};
use paxos_kv::{Ask, Reply, Request};
use paxos_members::{Members, Objection};

use crate::{
    mutant,
    node::{Caller, Memory, Server},
    wording::names,
    world::World,
};

/// The request for the process, unless the node answers by itself.
pub(crate) fn request(world: &World, server: &Server, ask: Ask, caller: Caller) -> Option<Request> {
    let at_once = match &ask {
        Ask::Change(next) => {
            refusal(world, server, next).or_else(|| objection(world, server, next).map(Reply::Objection))
        }
        Ask::Founding => Some(Reply::Founding {
            members: server.memory.borrow().membership.founding_members().clone().into(),
            protocol: String::new(),
        }),
        _ => None,
    };
    if at_once.is_some() {
        world.clock.post(&caller, world.now() + world.delay(), at_once);
        return None;
    }
    let Memory { callers, next_token, .. } = &mut *server.memory.borrow_mut();
    *next_token += 1;
    callers.insert(*next_token, caller);
    Some(Request::Client { token: *next_token, ask })
}

/// Passes an answer of the process to its client.
pub(crate) fn reply(world: &World, memory: &mut Memory, token: u64, mut reply: Reply) {
    if let Reply::Members(report) = &mut reply {
        memory.membership.adjust_report(report, memory.connections.peers(), &memory.roster, &memory.strays);
        memory.meter.readiness(world.now(), &memory.connections.links()).set_alive(report);
    }
    let caller = memory.callers.remove(&token).expect("each request gets only one response");
    world.clock.post(&caller, world.now() + world.delay(), Some(reply));
}

pub(crate) fn update_strays(world: &World, server: &Server) {
    let strays = {
        let Memory { roster, connections, .. } = &*server.memory.borrow();
        find_misaddressed_nodes(roster.peers(), connections.peers(), roster, |at| test_call(world, server, at))
    };
    server.memory.borrow_mut().strays = strays;
}

fn refusal(world: &World, server: &Server, next: &Members) -> Option<Reply> {
    let Memory { replica, meter, gate, last_change, connections, evidence, .. } = &mut *server.memory.borrow_mut();
    let requested = *evidence.requested.entry(next.clone()).or_insert(world.now());
    mutant::before_gate(world.setup.mutant, gate, last_change, next);
    match gate.check(next, replica.report(), meter, &connections.links(), world.now()) {
        Err(ChangeRejection::NotLeader(leader)) => return Some(Reply::NotLeader { leader }),
        Err(ChangeRejection::Objection(objection)) => return Some(Reply::Objection(objection)),
        Err(ChangeRejection::Busy) => return Some(Reply::Busy),
        Ok(()) => {}
    }
    let heard = evidence.heard.iter().filter(|(_, time)| requested <= **time).map(|(node, _)| *node);
    let heard = heard.chain([server.node.id]).collect();
    if next.quorums != replica.report().configuration.members.quorums && !next.quorums.is_phase2(heard) {
        world.judge.complain(format!(
            "{} allowed the voters to change to {}, although it has heard from only {} since the request, which is \
             not a quorum",
            server.node,
            names(next.voters()),
            names(heard)
        ));
    }
    None
}

/// Lets the voters call each other. These calls take no time.
fn objection(world: &World, leader: &Server, next: &Members) -> Option<Objection> {
    let Memory { membership, roster, strays, connections, .. } = &*leader.memory.borrow();
    let check = match membership.check_change(next, connections.peers(), roster) {
        Ok(check) => check?,
        Err(objection) => return Some(objection),
    };
    let calls = check.calls(world.random(), roster);
    let results = |node| {
        let caller = world.reach(&leader.address, &roster.address(node)?).ok()?;
        let Memory { roster, connections, .. } = &*caller.memory.borrow();
        let linked = connections.peers();
        let answers =
            calls.addresses::<String>(linked).into_iter().map(|(node, at)| (node, test_call(world, &caller, &at)));
        Some(calls.results(answers.collect(), linked, linked, roster))
    };
    let callers = check.callers(leader.node.id, connections.peers()).iter();
    let results = callers.map(|node| (node, results(node).ok_or_else(|| NO_ANSWER.into()))).collect();
    check.objection(&results, roster, strays, |at| test_call(world, leader, at))
}

fn test_call(world: &World, from: &Server, to: &str) -> CallOutcome {
    match world.reach(&from.address, to) {
        Ok(other) => CallOutcome::Accepted(other.node.id, other.memory.borrow().roster.run_id(other.node.id)),
        Err(_) => CallOutcome::Unreachable(NO_ANSWER.into()),
    }
}

const NO_ANSWER: &str = "no response";
