//! The driver of the simulated nodes: the effects of a step on disks and on the network. All of it is in this file, so
//! that you can compare it with `paxos-node`, which must do the same with real disks and a real network.

use std::{collections::VecDeque, hash::Hash, sync::Arc};

use paxos_members::Change;
use paxos_messages::{Fact, Observed, Slot};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, Outgoing, TimerOp};

use super::World;
use crate::{
    Disk, Happening, History, Invariant, Loopback, Packet, Watch,
    fingerprint::fingerprint,
    node::{Held, HeldOf, Node},
};

impl<P: Observed + Clone + Hash> World<P> {
    /// Returns the history, so that it can be changed. Copies it first if another world shares it.
    #[inline(never)]
    pub(super) fn record(&mut self) -> &mut History<P::Decree> {
        Arc::make_mut(&mut self.history)
    }

    fn put(&mut self, packet: Packet<P::Message>) {
        self.flying = self.flying.wrapping_add(fingerprint(&packet));
        let place = self.network.binary_search(&packet).unwrap_or_else(|place| place);
        self.network.insert(place, packet);
    }

    pub(super) fn take(&mut self, index: usize) -> Packet<P::Message> {
        let packet = self.network.remove(index);
        self.flying = self.flying.wrapping_sub(fingerprint(&packet));
        packet
    }

    pub(super) fn note_request(&mut self, id: NodeId, request: &P::Request, watch: &mut dyn Watch<P>) {
        watch.see(Happening::Asked(id, request));
        if let Some(value) = P::wanted(request) {
            self.record().want(value);
        }
        if let Some(read) = P::read(request) {
            self.record().read(id, read);
        }
    }

    pub(super) fn deliver(&mut self, packet: Packet<P::Message>, watch: &mut dyn Watch<P>) {
        watch.see(Happening::Delivered(&packet));
        self.step(self.known(packet.to), Event::Receive { from: packet.from, message: packet.message }, watch);
    }

    pub(super) fn sync(&mut self, position: usize, watch: &mut dyn Watch<P>) {
        let released = self.node(position).sync();
        let mut driver = Driver::of(self, position, watch);
        driver.watch.see(Happening::Synced(driver.id));
        driver.send(released);
        driver.run(None);
    }

    pub(super) fn crash(&mut self, position: usize, kept: usize, watch: &mut dyn Watch<P>) {
        self.spent.crashes = self.spent.crashes.saturating_add(1);
        let Node { id, unsynced, .. } = &*self.nodes[position];
        watch.see(Happening::Crashed(*id, unsynced.len() - kept));
        self.node(position).crash_keeping(kept);
    }

    pub(super) fn restart(&mut self, position: usize, watch: &mut dyn Watch<P>) {
        let (id, memory) = (self.nodes[position].id, self.nodes[position].disk.memory());
        watch.see(Happening::Restarted(id, &memory));
        let node = P::HAS_OWNERS.then(|| Arc::clone(&self.nodes[position]));
        let is_settled = |slot| node.as_ref().is_some_and(|node| slot < node.disk.memory_of(slot, slot).from);
        self.record().restarted(id, &memory, &is_settled);
        drop(node); // otherwise the next line would copy it
        self.node(position).up = true;
        self.step(position, Event::Start, watch);
    }

    pub(super) fn lose(&mut self, position: usize, watch: &mut dyn Watch<P>) {
        let id = self.nodes[position].id;
        self.spent.losses = self.spent.losses.saturating_add(1);
        watch.see(Happening::Lost(id));
        self.record().lost(id);
        // Each restart during the recovery adds 1 to this number. So the numbers after two lost disks must be far
        // apart.
        let life = 1_000 * u64::from(self.spent.losses);
        let blank = self.nodes[position].disk.without_memory(life).expect("the protocol has a rule for it");
        self.replace_disk(position, blank);
    }

    /// Gives a crashed node another disk. `disk` is the process that its records restore.
    #[inline(never)]
    pub(super) fn replace_disk(&mut self, position: usize, disk: P) {
        let node = self.node(position);
        let id = node.id;
        (node.process, node.disk) = (disk.clone(), disk);
        // Messages from a node to itself never leave the node, so the new process must not receive those of the old
        // one.
        while let Some(index) = self.network.iter().position(|packet| packet.from == id && packet.to == id) {
            self.take(index);
        }
    }

    /// The number of records of a node that a crash can destroy.
    #[must_use]
    pub fn unsynced(&self, id: NodeId) -> usize {
        self.position(id).map_or(0, |position| self.nodes[position].unsynced.len())
    }

    /// The messages of a node that wait until its records are synced.
    pub fn waiting(&self, id: NodeId) -> impl Iterator<Item = &Outgoing<P::Message>> {
        let node = self.position(id).map(|position| &self.nodes[position]);
        node.into_iter().flat_map(|node| node.held.iter().map(|held| &held.outgoing))
    }

    /// How many of these messages leave at the end of the next sync.
    #[cfg(feature = "random")]
    pub(crate) fn covered(&self, id: NodeId) -> usize {
        let node = &self.nodes[self.known(id)];
        node.syncing.map_or(node.held.len(), |(_, messages)| messages)
    }

    /// The process that a replay of the disk of a node gives.
    pub(crate) fn disk(&self, id: NodeId) -> &P {
        &self.nodes[self.known(id)].disk
    }

    /// Runs one step of a node. If its messages to itself arrive at once, also runs the steps for them.
    pub(super) fn step(&mut self, position: usize, event: EventOf<P>, watch: &mut dyn Watch<P>) {
        Driver::of(self, position, watch).run(Some(event));
    }

    fn must_check(&mut self, fact: &Fact<P::Decree>) {
        if let Some((from, to)) = slots(fact) {
            let (first, last) = self.unchecked.unwrap_or((from, to));
            self.unchecked = Some((first.min(from), last.max(to)));
        }
    }
}

/// Runs steps of one node, and carries out their effects.
struct Driver<'a, P: Observed> {
    world: &'a mut World<P>,
    position: usize,
    id: NodeId,
    watch: &'a mut dyn Watch<P>,
    /// The messages from the node to itself that arrive at once.
    to_self: VecDeque<EventOf<P>>,
}

impl<'a, P: Observed + Clone + Hash> Driver<'a, P> {
    fn of(world: &'a mut World<P>, position: usize, watch: &'a mut dyn Watch<P>) -> Self {
        let id = world.nodes[position].id;
        Self { world, position, id, watch, to_self: VecDeque::new() }
    }

    /// Returns the node, so that it can be changed.
    fn node(&mut self) -> &mut Node<P> {
        self.world.node(self.position)
    }

    /// Runs the step for `event`, and then the steps for the messages to itself that arrive at once.
    fn run(&mut self, event: Option<EventOf<P>>) {
        let (mut out, mut next) = (Effects::new(), event.or_else(|| self.to_self.pop_front()));
        while let Some(event) = next {
            let Node { process, requests, .. } = self.node();
            if requests.is_empty() {
                process.step(event, &mut out);
            } else {
                process.step_all(requests.drain(..).map(Event::Request).chain([event]), &mut out);
            }
            self.carry_out(&mut out);
            next = self.to_self.pop_front();
        }
    }

    /// Carries out the effects of a step. The messages in `sends` leave at once. Those in `sends_after_sync` wait until
    /// all records are synced. Records are written, timers are set, and outputs are delivered.
    fn carry_out(&mut self, out: &mut EffectsOf<P>) {
        let process = &self.world.nodes[self.position].process;
        let held = |outgoing: Outgoing<P::Message>| Held { fact: process.said(&outgoing.message), outgoing };
        let asks: Vec<_> = out.sends.drain(..).map(held).collect();
        let votes: Vec<_> = out.sends_after_sync.drain(..).map(held).collect();
        self.send(asks);
        for output in out.outputs.drain(..) {
            self.watch.see(Happening::Told(self.id, &output));
            if let Some(fact) = self.world.nodes[self.position].process.told(&output) {
                self.establish(fact);
            }
        }
        for record in out.records.drain(..) {
            self.watch.see(Happening::Wrote(self.id, &record));
            self.node().unsynced.push(record);
        }
        for timer in out.timers.drain(..) {
            match timer {
                TimerOp::Set(timer) => {
                    self.watch.see(Happening::TimerSet(self.id, timer));
                    self.node().set(timer);
                }
                TimerOp::Cancel(timer) => self.node().unset(timer),
            }
        }
        if self.world.setting.disk == Disk::AtOnce && !self.world.nodes[self.position].unsynced.is_empty() {
            self.node().sync();
        }
        // The barrier is cumulative: votes wait while any record of this node is unsynced, also a record of an earlier
        // step.
        if self.world.nodes[self.position].unsynced.is_empty() {
            self.send(votes);
        } else if !votes.is_empty() {
            self.node().hold(votes);
        }
    }

    fn send(&mut self, leaving: Vec<HeldOf<P>>) {
        let (from, mut lost) = (self.id, Vec::new());
        for Held { outgoing: Outgoing { to, message }, fact } in leaving {
            if let Some(fact) = fact {
                self.establish(fact);
            }
            for to in to.intersection(self.world.setting.quorums.members()) {
                let packet = Packet { from, to, message: message.clone() };
                self.watch.see(Happening::Sent(&packet));
                if self.world.is_cut(from, to) {
                    lost.push(packet);
                } else if to == from && self.world.setting.loopback == Loopback::AtOnce {
                    self.watch.see(Happening::Delivered(&packet));
                    self.to_self.push_back(Event::Receive { from, message: packet.message });
                } else {
                    self.world.put(packet);
                }
            }
            lost.drain(..).for_each(|packet| self.watch.see(Happening::Dropped(&packet)));
        }
    }

    fn establish(&mut self, fact: Fact<P::Decree>) {
        if let Fact::All(facts) = fact {
            return self.establish_all(facts);
        }
        self.watch.see(Happening::Fact(self.id, &fact));
        match &fact {
            Fact::Opened { .. } => return,
            Fact::Answered { read } => {
                let delivered = self.world.nodes[self.position].delivered;
                return self.world.record().answered(self.id, *read, delivered);
            }
            Fact::Learned { .. } | Fact::Installed { .. } if !P::HAS_OWNERS && !self.node().delivered.add(&fact) => {
                self.world.record().accuse(self.id, Invariant::LogsArePrefixes);
            }
            _ => {}
        }
        self.world.must_check(&fact);
        if let Fact::Proposed { value, .. } = &fact {
            self.allow(value);
        }
        let node = Arc::clone(&self.world.nodes[self.position]);
        // A disk can contain many slots, but the fact concerns only a few of them.
        let (first, last) = if let Fact::Promised { from, .. } = &fact {
            (*from, *from)
        } else {
            slots(&fact).unwrap_or((Slot(0), Slot(0)))
        };
        let changes = changes(&node.process, &fact);
        self.world.record().note(self.id, fact, &|| node.disk.memory_of(first, last));
        for change in changes {
            let (stored, all) = (node.disk.memory_of(first, last).from, self.world.setting.quorums);
            self.world.record().changes(self.id, change, stored, &all);
            // Later slots may have other voters now.
            self.world.unchecked = self.world.unchecked.map(|(first, _)| (first, Slot::END));
        }
    }

    /// A proposed value is valid if the nodes have only added something to a requested one.
    fn allow(&mut self, value: &P::Decree) {
        if P::as_requested(value).is_some_and(|requested| self.world.history.wanted.binary_search(&requested).is_ok()) {
            self.world.record().want(value.clone());
        }
    }

    /// CASPaxos reports a register as a log, and each message proposes this whole log. Its proposals are recorded
    /// together, because recording them one by one would be slow.
    fn establish_all(&mut self, facts: Vec<Fact<P::Decree>>) {
        let mut proposals = Vec::new();
        for fact in facts {
            if let Fact::Proposed { slot, ballot, value, .. } = &fact {
                self.watch.see(Happening::Fact(self.id, &fact));
                self.world.must_check(&fact);
                self.allow(value);
                proposals.push((*slot, *ballot, value.clone()));
            } else {
                self.establish(fact);
            }
        }
        if !proposals.is_empty() {
            self.world.record().propose_all(proposals);
        }
    }
}

/// The changes of members for which `fact` is a vote, with their slots and their values.
fn changes<P: Observed>(process: &P, fact: &Fact<P::Decree>) -> Vec<(Slot, P::Decree, Change)> {
    let (first, values) = match fact {
        Fact::Voted { slot, vote } => (*slot, std::slice::from_ref(&vote.value)),
        Fact::VotedAll { from, values, .. } => (*from, values.as_slice()),
        _ => return Vec::new(),
    };
    let change = |value| process.change_of_members(value)?.parse().ok();
    let changes = first.and_later().zip(values).filter_map(|(slot, value)| Some((change(value)?, slot, value)));
    changes.map(|(change, slot, value)| (slot, value.clone(), change)).collect()
}

/// The first and the last slot that a fact concerns. `None` if it concerns no particular slots.
const fn slots<V>(fact: &Fact<V>) -> Option<(Slot, Slot)> {
    match fact {
        Fact::Proposed { slot, .. }
        | Fact::Voted { slot, .. }
        | Fact::Learned { slot, .. }
        | Fact::Depends { slot, .. }
        | Fact::Executed { slot, .. } => Some((*slot, *slot)),
        Fact::VotedAll { from, values, .. } if !values.is_empty() => {
            Some((*from, Slot(from.0 + values.len() as u64 - 1)))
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

    use crate::{Choice, Setting, World, invariants::Delivered};

    /// So its next delivery must be the first slot again, or a snapshot.
    #[test]
    fn a_node_that_crashes_has_delivered_nothing() {
        let quorums = Quorums::majority(NodeSet::first(1)).unwrap();
        let mut world = World::new(Setting::new(quorums), |id| Replica::new(id, quorums));
        world.apply(&Choice::Request(NodeId(1), Request::Propose('a')), &mut ());
        world.stabilize(&mut ());
        assert_ne!(world.nodes[0].delivered, Delivered::NOTHING);
        world.apply(&Choice::Crash(NodeId(1)), &mut ());
        assert_eq!(world.nodes[0].delivered, Delivered::NOTHING);
    }
}
