//! The event loop of a running node. It feeds messages and requests to the replica and sends the replica's messages. It
//! also keeps the host's readiness meter, past tracker and membership tracker informed of what the replica does.

use std::{convert::Infallible, iter, mem, rc::Rc, time::Duration};

use paxos_host::{routes::REMOVAL_GRACE_PERIOD, start::RunOutcome};
use paxos_kv::{Output, Request};
use paxos_process::{Event, NodeSet};

use crate::{
    links,
    node::{ExitReason, Input, Memory, Server},
    replica::Packet,
    requests,
    world::World,
};

/// Runs a node's event loop until the node has a reason to stop.
pub(crate) async fn run(world: &Rc<World>, server: &Rc<Server>) -> Result<RunOutcome, ExitReason> {
    world.servers.borrow_mut().insert(server.address.clone(), Rc::clone(server));
    let mut events = vec![Event::Start];
    let mut linked_peers = NodeSet::EMPTY;

    loop {
        handle_events(world, server, events);
        for peer in server.memory.borrow().roster.peers().difference(linked_peers) {
            linked_peers.insert(peer);
            server.tasks.borrow_mut().push(world.clock.spawn(links::maintain_connection(
                Rc::clone(world),
                Rc::clone(server),
                peer,
            )));
        }

        let next_timer = server.memory.borrow().replica.next_timer().unwrap_or(Duration::MAX);
        let first_input = world.clock.receive(&server.inbox, next_timer.min(world.now() + POLL_INTERVAL)).await;
        while world.paused_machines.borrow().contains(&server.address) {
            world.clock.sleep(POLL_INTERVAL).await;
        }

        if let Some(outcome) = stop_reason(server, world.now()) {
            shut_down(world, server);
            return outcome;
        }

        let inputs = first_input.into_iter().chain(iter::from_fn(|| world.clock.try_receive(&server.inbox)));
        let to_event = |input| match input {
            Input::Message(from, message) => Some(Event::Receive { from, message }),
            Input::Request(request, response_mailbox) => {
                requests::receive(world, server, request, response_mailbox).map(Event::Request)
            }
            Input::StateChanged => None,
        };
        events = inputs.filter_map(to_event).collect();
    }
}

/// Shuts a server down: frees its address, cancels its tasks, closes its connections and saves its ID files.
pub(crate) fn shut_down(world: &World, server: &Server) {
    server.has_stopped.set(true);
    world.servers.borrow_mut().remove(&server.address);
    for task in server.tasks.take() {
        world.clock.cancel(task);
    }

    let mut memory = server.memory.borrow_mut();
    for response_mailbox in mem::take(&mut memory.pending_requests).values() {
        world.clock.post(response_mailbox, world.now(), None);
    }
    server.node.disk.borrow_mut().id_files = memory.known_ids.directory().clone();
}

/// Returns why the node must stop, or `None` if it can keep running.
fn stop_reason(server: &Server, now: Duration) -> Option<Result<RunOutcome, ExitReason>> {
    let Memory { known_ids, roster, past_tracker, contradiction, .. } = &*server.memory.borrow();
    if past_tracker.old_copy_reason().is_some() {
        return Some(Err(ExitReason::OldCopy));
    }

    let must_stop = server.has_left_cluster(server.node.id, now)
        || known_ids.data_loss_reason().is_some()
        || contradiction.is_some();
    must_stop.then(|| {
        Ok(RunOutcome {
            is_removed: roster.is_removed(),
            data_loss_reason: known_ids.data_loss_reason().map(Into::into),
            contradiction: contradiction.clone(),
        })
    })
}

/// Runs one turn of the replica with a batch of events, and acts on the effects.
fn handle_events(world: &World, server: &Server, events: Vec<Event<Packet, Infallible, Request>>) {
    let memory = &mut *server.memory.borrow_mut();
    world.checker.count_turn();
    memory.readiness_meter.start_batch(world.now());

    for event in &events {
        let Event::Receive { from, message } = event else { continue };
        if *from != server.node.id {
            memory.past_tracker.on_receive(*from, message.past);
            memory.observations.last_received_at.insert(*from, world.now());
        }
        if let Some(chosen) = message.chosen {
            memory.readiness_meter.on_chosen(*from, chosen);
        } else if let Some(progress) = message.progress {
            memory.readiness_meter.on_progress(*from, progress);
        }
    }

    let effects = memory.replica.turn(events, world.now(), &mut server.node.disk.borrow_mut().log);
    for (to, packet) in &effects.sends {
        send(world, server, memory, *to, packet);
    }
    for output in effects.outputs {
        match output {
            Output::Applied { slot, entry } => {
                memory.readiness_meter.on_applied(slot.next());
                world.checker.on_applied(server.node.cluster, slot, entry);
            }
            Output::Restored { upto } => memory.readiness_meter.on_applied(upto),
            Output::Leads { ballot } => memory.readiness_meter.on_leader(Some(ballot.node)),
            Output::Follows { leader } => memory.readiness_meter.on_leader(leader),
            Output::Answer { token, reply } => requests::respond(world, memory, token, reply),
        }
    }

    if let Some(is_recovering) = effects.is_recovering {
        memory.readiness_meter.on_recovery(is_recovering);
        server.node.disk.borrow_mut().history.replaces_lost_disk = is_recovering;
        if !is_recovering {
            world.checker.count("recoveries from a lost disk");
            world.checker.log(format_args!("  {} has recovered from its lost disk", server.node));
        }
    }

    memory
        .readiness_meter
        .end_batch(world.now(), Some(memory.replica.configuration()), &|| memory.connections.link_stats());
    track_membership(world, server, memory);
    if let Some(missing) = memory.replica.missing_past() {
        memory.known_ids.mark_old_copy(memory.past_tracker.on_missing_past(missing));
    }
}

/// Sends a packet to the nodes in `to`. It is dropped for any peer without a working connection.
fn send(world: &World, server: &Server, memory: &mut Memory, to: NodeSet, packet: &Packet) {
    let input = || Input::Message(server.node.id, packet.clone());
    memory.past_tracker.on_send(packet.past);
    if to.contains(server.node.id) {
        world.clock.post(&server.inbox, world.now(), input());
    }

    for (_, connection) in memory.connections.by_peer.iter_mut().filter(|(peer, _)| to.contains(**peer)) {
        if let Some(peer) =
            connection.peer_server.upgrade().filter(|peer| !world.is_cut(&server.address, &peer.address))
        {
            connection.last_arrival = connection.last_arrival.max(world.now() + world.random_delay());
            world.clock.post(&peer.inbox, connection.last_arrival, input());
        }
    }
}

/// Stores any newly chosen membership, and starts the grace period for nodes that have been removed.
fn track_membership(world: &World, server: &Server, memory: &mut Memory) {
    let Memory { replica, known_ids, roster, membership_tracker, removal_deadlines, .. } = memory;
    if !membership_tracker.is_up_to_date(replica.configuration()) {
        let tasks = membership_tracker.update(replica.configuration(), Some(replica.report().configuration), roster);
        if tasks.has_changed {
            known_ids.on_membership_change();
        }
        if let Some(chosen) = tasks.to_store {
            server.node.disk.borrow_mut().store_members(membership_tracker.founding_members().quorums, &chosen);
            world.checker.on_configuration_chosen(server.node.cluster, &chosen);
        }
    }

    for node in roster.removed() {
        removal_deadlines.entry(node).or_insert(world.now() + REMOVAL_GRACE_PERIOD);
    }
}

/// How often an idle node checks whether it must stop, and a paused node whether it may resume.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
