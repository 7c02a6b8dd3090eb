//! The loop of a running node. It passes all that the process does to the meter, the pasts and the membership.

use std::{convert::Infallible, iter, mem, rc::Rc, time::Duration};

use paxos_host::{routes::REMOVAL_GRACE_PERIOD, start::RunOutcome};
use paxos_kv::{Output, Request};
use paxos_process::{Event, NodeSet};

use crate::{
    answers, links,
    node::{Exit, Input, Memory, Server},
    replica::Packet,
    world::World,
};

/// Runs a node until it finds a reason to end.
pub(crate) async fn run(world: &Rc<World>, server: &Rc<Server>) -> Result<RunOutcome, Exit> {
    world.servers.borrow_mut().insert(server.address.clone(), Rc::clone(server));
    let mut events = vec![Event::Start];
    let mut called = NodeSet::EMPTY;
    loop {
        turn(world, server, events);
        for peer in server.memory.borrow().roster.peers().difference(called) {
            called.insert(peer);
            server.tasks.borrow_mut().push(world.clock.spawn(links::keep(Rc::clone(world), Rc::clone(server), peer)));
        }
        let timer = server.memory.borrow().replica.next_timer().unwrap_or(Duration::MAX);
        let first = world.clock.receive(&server.inbox, timer.min(world.now() + LONGEST_WAIT)).await;
        while world.paused.borrow().contains(&server.address) {
            world.clock.sleep(LONGEST_WAIT).await;
        }
        if let Some(end) = end(server, world.now()) {
            close(world, server);
            return end;
        }
        let inputs = first.into_iter().chain(iter::from_fn(|| world.clock.take(&server.inbox)));
        let event = |input| match input {
            Input::Message(from, message) => Some(Event::Receive { from, message }),
            Input::Ask(ask, caller) => answers::request(world, server, ask, caller).map(Event::Request),
            Input::News => None,
        };
        events = inputs.filter_map(event).collect();
    }
}

/// Frees the address of a node, and closes its connections.
pub(crate) fn close(world: &World, server: &Server) {
    server.has_ended.set(true);
    world.servers.borrow_mut().remove(&server.address);
    server.tasks.take().into_iter().for_each(|task| world.clock.cancel(task));
    let mut memory = server.memory.borrow_mut();
    mem::take(&mut memory.callers).values().for_each(|caller| world.clock.post(caller, world.now(), None));
    server.node.disk.borrow_mut().files = memory.known.directory().clone();
}

fn end(server: &Server, now: Duration) -> Option<Result<RunOutcome, Exit>> {
    let Memory { known, roster, pasts, contradiction, .. } = &*server.memory.borrow();
    if pasts.old_copy_reason().is_some() {
        return Some(Err(Exit::OldCopy));
    }
    let ends = server.has_left(server.node.id, now) || known.data_loss_reason().is_some() || contradiction.is_some();
    ends.then(|| {
        Ok(RunOutcome {
            is_removed: roster.is_removed(),
            data_loss_reason: known.data_loss_reason().map(Into::into),
            contradiction: contradiction.clone(),
        })
    })
}

fn turn(world: &World, server: &Server, events: Vec<Event<Packet, Infallible, Request>>) {
    let memory = &mut *server.memory.borrow_mut();
    world.judge.count_turn();
    memory.meter.start_batch(world.now());
    for event in &events {
        let Event::Receive { from, message } = event else { continue };
        if *from != server.node.id {
            memory.pasts.on_receive(*from, message.past);
            memory.evidence.heard.insert(*from, world.now());
        }
        if let Some(chosen) = message.chosen {
            memory.meter.on_chosen(*from, chosen);
        } else if let Some(has) = message.progress {
            memory.meter.on_progress(*from, has);
        }
    }
    let turn = memory.replica.turn(events, world.now(), &mut server.node.disk.borrow_mut().log);
    turn.sends.iter().for_each(|(to, packet)| send(world, server, memory, *to, packet));
    for output in turn.outputs {
        match output {
            Output::Applied { slot, entry } => {
                memory.meter.on_applied(slot.next());
                world.judge.see_applied(server.node.cluster, slot, entry);
            }
            Output::Restored { upto } => memory.meter.on_applied(upto),
            Output::Leads { ballot } => memory.meter.on_leader(Some(ballot.node)),
            Output::Follows { leader } => memory.meter.on_leader(leader),
            Output::Answer { token, reply } => answers::reply(world, memory, token, reply),
        }
    }
    if let Some(goes_on) = turn.recovers {
        memory.meter.on_recovery(goes_on);
        server.node.disk.borrow_mut().history.replaces_lost = goes_on;
        if !goes_on {
            world.judge.count("recoveries from a lost disk");
            world.judge.tell(format_args!("  {} has recovered from its lost disk", server.node));
        }
    }
    memory.meter.end_batch(world.now(), Some(memory.replica.configuration()), &|| memory.connections.links());
    follow_members(world, server, memory);
    if let Some(missing) = memory.replica.missing_past() {
        memory.known.mark_old_copy(memory.pasts.on_missing_past(missing));
    }
}

fn send(world: &World, server: &Server, memory: &mut Memory, to: NodeSet, packet: &Packet) {
    let input = || Input::Message(server.node.id, packet.clone());
    memory.pasts.on_send(packet.past);
    if to.contains(server.node.id) {
        world.clock.post(&server.inbox, world.now(), input());
    }
    for (_, connection) in memory.connections.0.iter_mut().filter(|(peer, _)| to.contains(**peer)) {
        if let Some(peer) = connection.to.upgrade().filter(|peer| !world.is_cut(&server.address, &peer.address)) {
            connection.arrival = connection.arrival.max(world.now() + world.delay());
            world.clock.post(&peer.inbox, connection.arrival, input());
        }
    }
}

fn follow_members(world: &World, server: &Server, memory: &mut Memory) {
    let Memory { replica, known, roster, membership, farewells, .. } = memory;
    if !membership.is_up_to_date(replica.configuration()) {
        let tasks = membership.update(replica.configuration(), Some(replica.report().configuration), roster);
        if tasks.has_changed {
            known.on_membership_change();
        }
        if let Some(chosen) = tasks.to_store {
            server.node.disk.borrow_mut().store_members(membership.founding_members().quorums, &chosen);
            world.judge.see_members(server.node.cluster, &chosen);
        }
    }
    for node in roster.removed() {
        farewells.entry(node).or_insert(world.now() + REMOVAL_GRACE_PERIOD);
    }
}

/// After this time without an event, a node checks whether it must end.
const LONGEST_WAIT: Duration = Duration::from_millis(200);
