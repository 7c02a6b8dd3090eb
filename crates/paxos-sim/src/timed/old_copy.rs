//! Old copies of a disk, and the rule that stops a node whose past is missing: see [`Past`].
//!
//! A real node compares its past with what a peer knows when they connect. Here, a node that starts compares it with
//! what all peers know that can reach it. A run checks both sides of the rule: a node with its own disk must start, and
//! a node with an old copy must not. No protocol survives an old copy that no peer can recognise, so the simulation
//! tries only the others.

use paxos_messages::{Ballot, CommandId, Fact, Observed};
use paxos_process::{MissingPast, NodeId, Past, Process};

use super::{Aim, System, Violation, engine::Engine, machine::Witnessed};
use crate::{Packet, Step};

impl Witnessed {
    fn add<V>(&mut self, peer: NodeId, fact: &Fact<V>, has_owners: bool) {
        match fact {
            // CASPaxos takes this promise from the present state of the voter. The message does not show it to the
            // receiver.
            Fact::All(facts) if matches!(facts[..], [Fact::VotedAll { .. }, Fact::Promised { .. }]) => {}
            Fact::All(facts) => facts.iter().for_each(|fact| self.add(peer, fact, has_owners)),
            Fact::Proposed { slot, ballot: Ballot::FAST, .. } if has_owners && CommandId::of(*slot).owner == peer => {
                self.command = self.command.max(Some(*slot));
            }
            Fact::Promised { ballot, .. } => self.round = self.round.max(Some(ballot.round)),
            _ => {}
        }
    }

    fn is_missing_in<P: Observed>(&self, id: NodeId, copy: &P) -> bool {
        let is_unknown = |slot| {
            let memory = copy.memory_of(slot, slot);
            memory.from <= slot && memory.promised_in(slot).is_none()
        };
        // The facts of CASPaxos show only one register, so the copy can have a higher promise than they show.
        let is_higher = |round| {
            copy.memory().promised.is_none_or(|promised| promised.round < round)
                && copy.past(id).lacks(Past::voted(round, None, 0)).is_some()
        };
        self.command.is_some_and(is_unknown) || !P::PROMISES_EACH_SLOT && self.round.is_some_and(is_higher)
    }
}

impl<S: System + ?Sized> Engine<'_, S> {
    fn has_old_copies(&self) -> bool {
        self.system.aims().contains(&Aim::OldCopy)
    }

    /// A message arrives.
    pub(super) fn witness(&mut self, packet: &Packet<<S::Process as Process>::Message>) {
        // After a lost disk, a driver forgets the earlier messages. Here they can still be in flight.
        if self.has_old_copies() && !self.nodes[self.position(packet.from)].has_lost_disk {
            let receiver = self.position(packet.to);
            let witnessed = self.nodes[receiver].witnessed.entry(packet.from).or_default();
            witnessed.past = witnessed.past.merge(S::Process::past_in(&packet.message));
            if let Some(fact) = self.world.process(packet.from).said(&packet.message) {
                witnessed.add(packet.from, &fact, S::Process::HAS_OWNERS);
            }
        }
    }

    /// Copies the disk of a node. If there is a copy whose missing past a peer knows, the node crashes and starts with
    /// it instead.
    pub(super) fn old_copy(&mut self, position: usize) {
        let id = self.nodes[position].id;
        if self.nodes[position].has_lost_disk || self.nodes[position].refused || !self.world.is_up(id) {
            return;
        }
        let Some(copy) = self.world.disk_copy(id).cloned() else { return self.take_step(Step::Copy(id)) };
        let is_noticed = self.missing_past(id, &copy).is_some();
        if !is_noticed && !self.witnesses(id).any(|(_, witnessed)| witnessed.is_missing_in(id, &copy)) {
            return;
        }
        self.counts.add_aim(Aim::OldCopy);
        if is_noticed {
            self.take_step(Step::Copy(id));
            self.fail(position); // the node has stopped at once, and the operator gives it its own disk again
        } else if self.crash(position) && !self.nodes[position].refused {
            self.take_step(Step::Restore(id));
            self.replace_store(position);
            self.start(position);
        }
    }

    /// Checks that no peer stops a node that starts with its own disk.
    pub(super) fn check_past(&mut self, id: NodeId) {
        if self.has_old_copies()
            && let Some((peer, missing)) = self.missing_past(id, self.world.process(id))
        {
            let what = format!(
                "{id} would wrongly stop as an outdated copy: {peer} knows of {missing}, which {id}'s disk lacks"
            );
            self.violation.get_or_insert(Violation::WrongRecord(what));
        }
    }

    /// The rule of a real node: a peer that knows more about node `id` than `process` has stored, and what it knows.
    fn missing_past(&self, id: NodeId, process: &S::Process) -> Option<(NodeId, MissingPast)> {
        let stored = process.past(id);
        self.witnesses(id).find_map(|(peer, witnessed)| {
            let known = witnessed.past.merge(self.world.process(peer).past(id)).merge(self.newest_entry(peer));
            Some((peer, stored.lacks(known)?))
        })
    }

    /// The newest [entry](Past::entry) that `node` has in its log, or has seen in a message of any node.
    fn newest_entry(&self, node: NodeId) -> Past {
        let heard = self.nodes[self.position(node)].witnessed.values().map(|witnessed| witnessed.past);
        let all = heard.fold(self.world.process(node).past(node), Past::merge);
        all.known_entry().map_or(Past::NONE, |(term, slot)| Past::entry(term, slot))
    }

    /// The running peers that can reach node `id`, and what they have received from it.
    fn witnesses(&self, id: NodeId) -> impl Iterator<Item = (NodeId, Witnessed)> {
        let reaches = move |peer| peer != id && self.world.is_up(peer) && !self.world.is_cut(peer, id);
        let peers = self.nodes.iter().filter(move |peer| reaches(peer.id));
        peers.map(move |peer| (peer.id, peer.witnessed.get(&id).copied().unwrap_or_default()))
    }
}
