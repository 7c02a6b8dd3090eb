//! The driver for simulated nodes. A *process* is a protocol's state machine, and its *driver* runs its steps and
//! performs their effects, here on simulated disks and a simulated network. It is all in this one file so that you can
//! compare it with `paxos-node`, which does the same job with real disks and a real network.
//!
//! This driver also feeds the invariants. It translates each message and output into a [`Fact`], such as a promise or a
//! vote, and adds that fact to the run's history. A node's `position` is its index in the world's list of nodes.

use std::{collections::VecDeque, hash::Hash, sync::Arc};

use paxos_members::Change;
use paxos_messages::{Fact, Observed, Slot};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, Outgoing, TimerOp};

use super::{World, endless::LoopDetector};
use crate::{
    Disk, Happening, History, Invariant, Loopback, Packet, Watch,
    fingerprint::fingerprint,
    node::{HeldMessage, HeldMessageOf, Node},
};

impl<P: Observed + Clone + Hash> World<P> {
    /// Returns the history for modification. Copies it first if another world shares it.
    #[inline(never)]
    pub(crate) fn history_mut(&mut self) -> &mut History<P::Decree> {
        Arc::make_mut(&mut self.history)
    }

    fn add_packet(&mut self, packet: Packet<P::Message>) {
        self.network_fingerprint = self.network_fingerprint.wrapping_add(fingerprint(&packet));
        let index = self.network.binary_search(&packet).unwrap_or_else(|insertion_point| insertion_point);
        self.network.insert(index, packet);
    }

    pub(super) fn remove_packet(&mut self, index: usize) -> Packet<P::Message> {
        let packet = self.network.remove(index);
        self.network_fingerprint = self.network_fingerprint.wrapping_sub(fingerprint(&packet));
        packet
    }

    /// Reports a request to `watch`, and adds the value that it proposes or the read that it starts to the history.
    pub(super) fn record_request(&mut self, id: NodeId, request: &P::Request, watch: &mut dyn Watch<P>) {
        watch.see(Happening::Asked(id, request));
        self.request_count += 1;
        if self.history.keeps_requested_values
            && let Some(value) = P::wanted(request)
        {
            self.history_mut().add_valid_value(value);
        }
        if let Some(read_number) = P::read(request) {
            self.history_mut().record_read_request(id, read_number);
        }
    }

    pub(super) fn deliver(&mut self, packet: Packet<P::Message>, watch: &mut dyn Watch<P>) {
        watch.see(Happening::Delivered(&packet));
        self.step(
            self.expect_position(packet.to),
            Event::Receive { from: packet.from, message: packet.message },
            watch,
        );
    }

    /// Completes a node's sync and sends the messages that were waiting for it.
    pub(super) fn sync(&mut self, position: usize, watch: &mut dyn Watch<P>) {
        let released_messages = self.node_mut(position).sync();
        let mut driver = Driver::new(self, position, watch);
        driver.watch.see(Happening::Synced(driver.id));
        driver.send(released_messages);
        driver.run(None);
    }

    /// Crashes a node. Its first `kept_records` unsynced records reach the disk.
    pub(super) fn crash(&mut self, position: usize, kept_records: usize, watch: &mut dyn Watch<P>) {
        self.spent.crashes = self.spent.crashes.saturating_add(1);
        let Node { id, unsynced, .. } = &*self.nodes[position];
        watch.see(Happening::Crashed(*id, unsynced.len() - kept_records));
        self.node_mut(position).crash_keeping(kept_records);
    }

    /// Restarts a crashed node, after checking that its disk still holds its promises and votes.
    pub(super) fn restart(&mut self, position: usize, watch: &mut dyn Watch<P>) {
        let id = self.nodes[position].id;
        let acceptor_state = self.nodes[position].disk.memory();
        watch.see(Happening::Restarted(id, &acceptor_state));

        // In Egalitarian Paxos (`HAS_OWNERS`), slots are chosen in any order, so the disk has to be queried for each
        // slot.
        let node = P::HAS_OWNERS.then(|| Arc::clone(&self.nodes[position]));
        let is_known_chosen = |slot| node.as_ref().is_some_and(|node| slot < node.disk.memory_of(slot, slot).from);
        self.history_mut().check_restart(id, &acceptor_state, &is_known_chosen);
        drop(node); // otherwise `node_mut` would have to copy the node

        self.node_mut(position).is_up = true;
        self.step(position, Event::Start, watch);
    }

    /// Replaces a crashed node's disk with an empty one, from which the node starts its protocol's recovery procedure.
    pub(super) fn lose_disk(&mut self, position: usize, watch: &mut dyn Watch<P>) {
        let id = self.nodes[position].id;
        self.spent.losses = self.spent.losses.saturating_add(1);
        watch.see(Happening::Lost(id));
        self.history_mut().record_disk_loss(id);

        // Each restart during recovery increments the incarnation number, so the numbers assigned after two disk losses
        // must be far apart.
        let incarnation = 1_000 * u64::from(self.spent.losses);
        let blank_disk = self.nodes[position].disk.without_memory(incarnation).expect("the protocol has a rule for it");
        self.replace_disk(position, blank_disk);
    }

    /// Replaces a crashed node's disk. `disk` is the process that the new disk's records restore.
    #[inline(never)]
    pub(super) fn replace_disk(&mut self, position: usize, disk: P) {
        let node = self.node_mut(position);
        let id = node.id;
        node.process = disk.clone();
        node.disk = disk;

        // A node's messages to itself never leave the machine, so the new process must not receive any from the old
        // one.
        while let Some(index) = self.network.iter().position(|packet| packet.from == id && packet.to == id) {
            self.remove_packet(index);
        }
    }

    /// Returns the number of unsynced records that a node could lose in a crash.
    #[must_use]
    pub fn unsynced(&self, id: NodeId) -> usize {
        self.position(id).map_or(0, |position| self.nodes[position].unsynced.len())
    }

    /// Returns the messages that a node is holding back until its records are synced.
    pub fn waiting(&self, id: NodeId) -> impl Iterator<Item = &Outgoing<P::Message>> {
        let node = self.position(id).map(|position| &self.nodes[position]);
        node.into_iter().flat_map(|node| node.held_messages.iter().map(|held| &held.outgoing))
    }

    /// Returns what each held message will establish once it is sent, together with its sender.
    pub(crate) fn held_facts(&self) -> impl Iterator<Item = (NodeId, &Fact<P::Decree>)> {
        self.nodes
            .iter()
            .flat_map(|node| node.held_messages.iter().filter_map(|held| Some((node.id, held.fact.as_ref()?))))
    }

    /// Returns how many of a node's held messages its next sync will release.
    #[cfg(feature = "random")]
    pub(crate) fn messages_covered_by_sync(&self, id: NodeId) -> usize {
        let node = &self.nodes[self.expect_position(id)];
        node.sync_in_progress.map_or(node.held_messages.len(), |coverage| coverage.message_count)
    }

    /// Returns the process that replaying a node's disk would produce.
    pub(crate) fn disk(&self, id: NodeId) -> &P {
        &self.nodes[self.expect_position(id)].disk
    }

    /// Runs one step of a node, followed by the steps for any messages to itself that arrive immediately.
    pub(super) fn step(&mut self, position: usize, event: EventOf<P>, watch: &mut dyn Watch<P>) {
        Driver::new(self, position, watch).run(Some(event));
    }

    /// Shortens the values that the history would keep from `fact`, if this world does that.
    fn abbreviate_values(&self, fact: &mut Fact<P::Decree>) {
        let Some(abbreviate) = self.abbreviate else { return };
        match fact {
            Fact::Proposed { value, .. } | Fact::Learned { value, .. } => abbreviate(value),
            Fact::Voted { vote, .. } => abbreviate(&mut vote.value),
            Fact::VotedAll { values, .. } => values.iter_mut().for_each(abbreviate),
            _ => {}
        }
    }

    /// Extends the range of slots that the next invariant check covers to include those of `fact`.
    fn mark_unchecked(&mut self, fact: &Fact<P::Decree>) {
        if let Some((fact_first, fact_last)) = slot_range(fact) {
            let (first, last) = self.unchecked_slots.unwrap_or((fact_first, fact_last));
            self.unchecked_slots = Some((first.min(fact_first), last.max(fact_last)));
        }
    }
}

/// Runs the steps of one node and performs their effects.
struct Driver<'a, P: Observed> {
    world: &'a mut World<P>,
    position: usize,
    id: NodeId,
    watch: &'a mut dyn Watch<P>,
    /// The node's messages to itself, which bypass the network with [`Loopback::AtOnce`].
    loopback_queue: VecDeque<EventOf<P>>,
}

impl<'a, P: Observed + Clone + Hash> Driver<'a, P> {
    fn new(world: &'a mut World<P>, position: usize, watch: &'a mut dyn Watch<P>) -> Self {
        let id = world.nodes[position].id;
        Self { world, position, id, watch, loopback_queue: VecDeque::new() }
    }

    fn node_mut(&mut self) -> &mut Node<P> {
        self.world.node_mut(self.position)
    }

    /// Runs the step for `event`, if any, and then the steps for the messages in the loopback queue.
    fn run(&mut self, event: Option<EventOf<P>>) {
        let mut out = Effects::new();
        let mut next_event = event.or_else(|| self.loopback_queue.pop_front());
        let mut loop_detector = None;

        while let Some(event) = next_event {
            let Node { process, held_requests, .. } = self.node_mut();
            if held_requests.is_empty() {
                process.step(event, &mut out);
            } else {
                process.step_all(held_requests.drain(..).map(Event::Request).chain([event]), &mut out);
            }

            self.perform_effects(&mut out);
            next_event = self.loopback_queue.pop_front();
            if next_event.is_some() {
                // Most steps of a search send nothing to their own node, so create the detector only when it is needed.
                let queued_count = self.loopback_queue.len();
                let detector = loop_detector.get_or_insert_with(|| LoopDetector::new(self.world, queued_count));
                let process = &self.world.nodes[self.position].process;
                let state = || fingerprint(&(process, &next_event, &self.loopback_queue));
                detector.count(self.id, self.world.network.len(), &state);
            }
        }
    }

    /// Performs the effects of a step: it sends messages, delivers outputs, writes records and updates timers. Messages
    /// in `sends` go out immediately, while those in `sends_after_sync` are held until all records are durable.
    fn perform_effects(&mut self, out: &mut EffectsOf<P>) {
        // `said` and `told` return the fact that a message or an output establishes, if any.
        let process = &self.world.nodes[self.position].process;
        let with_fact =
            |outgoing: Outgoing<P::Message>| HeldMessage { fact: process.said(&outgoing.message), outgoing };
        let immediate_messages: Vec<_> = out.sends.drain(..).map(with_fact).collect();
        let votes: Vec<_> = out.sends_after_sync.drain(..).map(with_fact).collect();
        self.send(immediate_messages);

        for output in out.outputs.drain(..) {
            self.watch.see(Happening::Told(self.id, &output));
            if let Some(fact) = self.world.nodes[self.position].process.told(&output) {
                self.establish_fact(fact);
            }
        }

        for record in out.records.drain(..) {
            self.watch.see(Happening::Wrote(self.id, &record));
            self.node_mut().unsynced.push(record);
        }

        for timer in out.timers.drain(..) {
            match timer {
                TimerOp::Set(timer) => {
                    self.watch.see(Happening::TimerSet(self.id, timer));
                    self.node_mut().set_timer(timer);
                }
                TimerOp::Cancel(timer) => self.node_mut().cancel_timer(timer),
            }
        }

        // The sync barrier is cumulative: votes are held while any of this node's records are unsynced, including those
        // from earlier steps.
        if self.world.nodes[self.position].unsynced.is_empty() {
            return self.send(votes);
        }
        if !votes.is_empty() {
            self.node_mut().hold(votes);
        }

        // If replaying a record panics, the votes stay held, and the explanation of the run finds them there.
        if self.world.setting.disk == Disk::AtOnce {
            let released_votes = self.node_mut().sync();
            self.send(released_votes);
        }
    }

    /// Establishes each message's fact and puts a copy on the link to each recipient. Copies on cut links are lost.
    fn send(&mut self, messages: Vec<HeldMessageOf<P>>) {
        let from = self.id;
        let mut lost_packets = Vec::new();

        for HeldMessage { outgoing: Outgoing { to: recipients, message }, fact } in messages {
            if let Some(fact) = fact {
                self.establish_fact(fact);
            }

            for to in recipients.intersection(self.world.setting.quorums.members()) {
                let packet = Packet { from, to, message: message.clone() };
                self.watch.see(Happening::Sent(&packet));
                if self.world.is_cut(from, to) {
                    lost_packets.push(packet);
                } else if to == from && self.world.setting.loopback == Loopback::AtOnce {
                    self.watch.see(Happening::Delivered(&packet));
                    self.loopback_queue.push_back(Event::Receive { from, message: packet.message });
                } else {
                    self.world.add_packet(packet);
                }
            }

            for packet in lost_packets.drain(..) {
                self.watch.see(Happening::Dropped(&packet));
            }
        }
    }

    /// Reports a fact about this node to the observer and adds it to the history. Reads and deliveries are checked
    /// immediately.
    fn establish_fact(&mut self, mut fact: Fact<P::Decree>) {
        if let Fact::All(facts) = fact {
            return self.establish_facts(facts);
        }

        self.watch.see(Happening::Fact(self.id, &fact));
        match &fact {
            // Opening a ballot affects no invariant.
            Fact::Opened { .. } => return,
            Fact::Answered { read } => {
                let delivered_prefix = self.world.nodes[self.position].delivered;
                return self.world.history_mut().check_read_response(self.id, *read, delivered_prefix);
            }
            // A log must be delivered in order, unless its slots have owners and are therefore unordered.
            Fact::Learned { .. } | Fact::Installed { .. }
                if !P::HAS_OWNERS && !self.node_mut().delivered.try_advance(&fact) =>
            {
                self.world.history_mut().record_violation(self.id, Invariant::LogsArePrefixes);
            }
            _ => {}
        }

        self.world.mark_unchecked(&fact);
        if let Fact::Proposed { value, .. } = &fact {
            self.mark_valid_if_requested(value);
        }

        let node = Arc::clone(&self.world.nodes[self.position]);
        // A disk can hold many slots, so read only the few that the fact affects.
        let (first, last) = if let Fact::Promised { from: first_slot, .. } = &fact {
            (*first_slot, *first_slot)
        } else {
            slot_range(&fact).unwrap_or((Slot(0), Slot(0)))
        };
        let changes = membership_changes(&node.process, &fact);
        self.world.abbreviate_values(&mut fact);
        self.world.history_mut().record_fact(self.id, fact, &|| node.disk.memory_of(first, last));

        for change in changes {
            let chosen_below = node.disk.memory_of(first, last).from;
            let world_quorums = self.world.setting.quorums;
            self.world.history_mut().record_membership_vote(self.id, change, chosen_below, &world_quorums);
            // The change may have given all later slots different voters.
            self.world.unchecked_slots = self.world.unchecked_slots.map(|(first, _)| (first, Slot::END));
        }
    }

    /// Marks a proposed value as valid if it is a requested value to which the nodes have only attached something, such
    /// as dependencies.
    fn mark_valid_if_requested(&mut self, value: &P::Decree) {
        if let Some(requested) = P::as_requested(value)
            && self.world.history.valid_values.binary_search(&requested).is_ok()
        {
            self.world.history_mut().add_valid_value(value.clone());
        }
    }

    /// Establishes several facts, recording their proposals in one batch. CASPaxos presents a register as a log and
    /// proposes the whole log in each message, so recording the proposals one at a time would be slow.
    fn establish_facts(&mut self, facts: Vec<Fact<P::Decree>>) {
        let mut proposals = Vec::new();
        for fact in facts {
            if let Fact::Proposed { slot, ballot, value, .. } = &fact {
                self.watch.see(Happening::Fact(self.id, &fact));
                self.world.mark_unchecked(&fact);
                self.mark_valid_if_requested(value);

                let mut value = value.clone();
                if let Some(abbreviate) = self.world.abbreviate {
                    abbreviate(&mut value);
                }
                proposals.push((*slot, *ballot, value));
            } else {
                self.establish_fact(fact);
            }
        }

        if !proposals.is_empty() {
            self.world.history_mut().record_proposals(proposals);
        }
    }
}

/// Returns the membership changes that `fact` votes for, each with its slot and value.
fn membership_changes<P: Observed>(process: &P, fact: &Fact<P::Decree>) -> Vec<(Slot, P::Decree, Change)> {
    let (first_slot, values) = match fact {
        Fact::Voted { slot, vote } => (*slot, std::slice::from_ref(&vote.value)),
        Fact::VotedAll { from: first_slot, values, .. } => (*first_slot, values.as_slice()),
        _ => return Vec::new(),
    };

    let parse_change = |value| process.membership_change(value)?.parse().ok();
    let slot_values = first_slot.and_later().zip(values);
    let changes = slot_values.filter_map(|(slot, value)| Some((parse_change(value)?, slot, value)));
    changes.map(|(change, slot, value)| (slot, value.clone(), change)).collect()
}

/// Returns the first and last slot that `fact` affects, or `None` if it isn't tied to particular slots.
const fn slot_range<V>(fact: &Fact<V>) -> Option<(Slot, Slot)> {
    match fact {
        Fact::Proposed { slot, .. }
        | Fact::Voted { slot, .. }
        | Fact::Learned { slot, .. }
        | Fact::Depends { slot, .. }
        | Fact::Executed { slot, .. } => Some((*slot, *slot)),
        Fact::VotedAll { from: first_slot, values, .. } if !values.is_empty() => {
            Some((*first_slot, Slot(first_slot.0 + values.len() as u64 - 1)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use paxos_basic::Replica;
    use paxos_messages::single::Request;
    use paxos_process::{NodeId, NodeSet};
    use paxos_quorums::Quorums;

    use crate::{Choice, Setting, World, invariants::DeliveredPrefix};

    /// A crash makes a node forget what it has delivered, so after a restart its next delivery must be the first slot
    /// or a snapshot.
    #[test]
    fn a_crash_resets_the_delivered_prefix() {
        let quorums = Quorums::majority(NodeSet::first(1)).unwrap();
        let mut world = World::new(Setting::new(quorums), |id| Replica::new(id, quorums));

        world.apply(&Choice::Request(NodeId(1), Request::Propose('a')), &mut ());
        world.stabilize(&mut ());
        assert_ne!(world.nodes[0].delivered, DeliveredPrefix::EMPTY);

        world.apply(&Choice::Crash(NodeId(1)), &mut ());
        assert_eq!(world.nodes[0].delivered, DeliveredPrefix::EMPTY);
    }
}
