//! The event loop of a running node. It feeds messages and requests to the replica and sends the replica's messages.
//!
//! It also reports what the replica does to three parts of `paxos-host`. The readiness meter measures how far nodes
//! lag, the past tracker detects a node that runs on an old copy of its data, and the membership tracker follows
//! membership changes.

use std::{convert::Infallible, iter, mem, rc::Rc, time::Duration};

use paxos_host::{routes::REMOVAL_GRACE_PERIOD, start::RunOutcome};
use paxos_kv::{Output, Request};
use paxos_process::{Event, NodeId, NodeSet};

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

        // Connect to any peers that the node has just learned about.
        for peer in server.memory.borrow().roster.peers().difference(linked_peers) {
            linked_peers.insert(peer);
            let link = links::maintain_connection(Rc::clone(world), Rc::clone(server), peer);
            server.tasks.borrow_mut().push(world.clock.spawn(link));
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

        // The next batch consists of all inputs that have arrived by now.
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
    if !must_stop {
        return None;
    }

    Some(Ok(RunOutcome {
        is_removed: roster.is_removed(),
        data_loss_reason: known_ids.data_loss_reason().map(Into::into),
        contradiction: contradiction.clone(),
    }))
}

/// Passes a batch of events to the replica, which is called a *turn*, and acts on the effects.
fn handle_events(world: &World, server: &Server, events: Vec<Event<Packet, Infallible, Request>>) {
    let memory = &mut *server.memory.borrow_mut();
    world.checker.count_turn();
    memory.readiness_meter.start_batch(world.now());

    for event in &events {
        if let Event::Receive { from, message: packet } = event {
            observe_packet(world, server, memory, *from, packet);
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

    let configuration = memory.replica.configuration();
    memory.readiness_meter.end_batch(world.now(), Some(configuration), &|| memory.connections.link_stats());
    track_membership(world, server, memory);

    if let Some(missing_past) = memory.replica.missing_past() {
        memory.known_ids.mark_old_copy(memory.past_tracker.on_missing_past(missing_past));
    }
}

/// Records what a packet reveals about its sender's data and progress.
fn observe_packet(world: &World, server: &Server, memory: &mut Memory, from: NodeId, packet: &Packet) {
    if from != server.node.id {
        memory.past_tracker.on_receive(from, packet.past);
        memory.observations.last_received_at.insert(from, world.now());
    }

    if let Some(chosen) = packet.chosen {
        memory.readiness_meter.on_chosen(from, chosen);
    } else if let Some(progress) = packet.progress {
        memory.readiness_meter.on_progress(from, progress);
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
        if let Some(peer_server) = connection.peer_server.upgrade()
            && !world.is_cut(&server.address, &peer_server.address)
        {
            // As with TCP, a packet can't overtake an earlier one.
            connection.last_arrival = connection.last_arrival.max(world.now() + world.random_delay());
            world.clock.post(&peer_server.inbox, connection.last_arrival, input());
        }
    }
}

/// Stores any newly chosen membership, and starts the grace period for nodes that have been removed.
fn track_membership(world: &World, server: &Server, memory: &mut Memory) {
    let Memory { replica, known_ids, roster, membership_tracker, removal_deadlines, .. } = memory;
    if !membership_tracker.is_up_to_date(replica.configuration()) {
        let update = membership_tracker.update(replica.configuration(), Some(replica.report().configuration), roster);
        if update.has_changed {
            known_ids.on_membership_change();
        }
        if let Some(chosen_configuration) = update.to_store {
            server
                .node
                .disk
                .borrow_mut()
                .store_members(membership_tracker.founding_members().quorums, &chosen_configuration);
            world.checker.on_configuration_chosen(server.node.cluster, &chosen_configuration);
        }
    }

    for node in roster.removed() {
        removal_deadlines.entry(node).or_insert(world.now() + REMOVAL_GRACE_PERIOD);
    }
}

/// How often an idle node checks whether it must stop, and a paused node whether it may resume.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
