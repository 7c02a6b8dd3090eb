//! Restarts nodes from outdated copies (backups) of their disks, to test the rule that stops such a node. A node's
//! [`Past`] summarises what it has promised, voted for and proposed. If a peer has evidence of something that is
//! missing from it, the node must not run.
//!
//! A real node compares its past with what a peer knows when the two connect. A simulated node compares it on startup
//! with what all the peers that can reach it know. A run checks both sides of the rule: a node with its own disk must
//! start, and a node with an outdated copy must not. No protocol survives an outdated copy that none of the peers can
//! recognise, so the simulator never restores such a copy.

use paxos_messages::{Ballot, CommandId, Fact, Observed};
use paxos_process::{MissingPast, NodeId, Past, Process};

use super::{System, TargetedFault, Violation, engine::Engine, machine::Evidence};
use crate::{Choice, Packet};

impl Evidence {
    /// Records the promise or proposal that a message from `peer` reveals. `has_owners` is true in Egalitarian Paxos,
    /// where each node proposes its own commands.
    fn add_fact<V>(&mut self, peer: NodeId, fact: &Fact<V>, has_owners: bool) {
        match fact {
            // CASPaxos derives this promise from the voter's current state, so the receiver can't see it in the
            // message.
            Fact::All(facts) if matches!(facts[..], [Fact::VotedAll { .. }, Fact::Promised { .. }]) => {}
            Fact::All(facts) => {
                for fact in facts {
                    self.add_fact(peer, fact, has_owners);
                }
            }
            Fact::Proposed { slot, ballot: Ballot::FAST, .. } if has_owners && CommandId::of(*slot).owner == peer => {
                self.last_command = self.last_command.max(Some(*slot));
            }
            Fact::Promised { ballot, .. } => self.promised_round = self.promised_round.max(Some(ballot.round)),
            _ => {}
        }
    }

    /// Whether `copy`, a copy of node `id`, is missing a command or a promise in this evidence.
    fn is_missing_in<P: Observed>(&self, id: NodeId, copy: &P) -> bool {
        // The copy knows nothing of a command if its slot is neither chosen nor promised there.
        let is_missing_command = |slot| {
            let acceptor_state = copy.memory_of(slot, slot);
            acceptor_state.from <= slot && acceptor_state.promised_in(slot).is_none()
        };

        // CASPaxos's facts cover only one register, so the copy may have a higher promise than they show.
        let is_missing_promise = |round| {
            copy.memory().promised.is_none_or(|promised| promised.round < round)
                && copy.past(id).lacks(Past::voted(round, None, 0)).is_some()
        };

        self.last_command.is_some_and(is_missing_command)
            || (!P::PROMISES_EACH_SLOT && self.promised_round.is_some_and(is_missing_promise))
    }
}

impl<S: System + ?Sized> Engine<'_, S> {
    fn injects_old_copies(&self) -> bool {
        self.system.targeted_faults().contains(&TargetedFault::OldCopy)
    }

    /// Records what an arriving message tells its receiver about the sender's past.
    pub(super) fn collect_evidence(&mut self, packet: &Packet<<S::Process as Process>::Message>) {
        // A real driver forgets a peer's earlier messages once that peer has lost its disk. In the simulator, those
        // messages may still be in flight.
        if self.injects_old_copies() && !self.nodes[self.position(packet.from)].has_lost_disk {
            let receiver = self.position(packet.to);
            let evidence = self.nodes[receiver].evidence.entry(packet.from).or_default();
            evidence.past = evidence.past.merge(S::Process::past_in(&packet.message));
            if let Some(fact) = self.world.process(packet.from).said(&packet.message) {
                evidence.add_fact(packet.from, &fact, S::Process::HAS_OWNERS);
            }
        }
    }

    /// Copies a node's disk if there is no copy yet. Otherwise, if a peer knows something that the copy is missing,
    /// crashes the node and tries to start it from the copy. Does nothing if the node is down or has ever lost its
    /// disk.
    pub(super) fn try_restore_old_copy(&mut self, position: usize) {
        let id = self.nodes[position].id;
        if self.nodes[position].has_lost_disk || self.nodes[position].is_disk_unusable || !self.world.is_up(id) {
            return;
        }

        let Some(copy) = self.world.disk_copy(id).cloned() else { return self.apply(Choice::Copy(id)) };
        let is_caught_by_rule = self.find_missing_past(id, &copy).is_some();
        let is_provably_outdated =
            is_caught_by_rule || self.peer_evidence(id).any(|(_, evidence)| evidence.is_missing_in(id, &copy));
        if !is_provably_outdated {
            return;
        }

        self.counts.increment_targeted(TargetedFault::OldCopy);
        if is_caught_by_rule {
            self.apply(Choice::Copy(id));
            // The node stops immediately, and the operator gives it back its own disk.
            self.crash_and_schedule_restart(position);
        } else if self.crash(position) && !self.nodes[position].is_disk_unusable {
            // The rule has missed an outdated copy, so let the node run from it and leave the rest to the invariants.
            self.apply(Choice::Restore(id));
            self.reset_log(position);
            self.start_node(position);
        }
    }

    /// Checks that no peer would stop a node that is starting from its own disk.
    pub(super) fn check_own_disk_is_accepted(&mut self, id: NodeId) {
        if self.injects_old_copies()
            && let Some((peer, missing)) = self.find_missing_past(id, self.world.process(id))
        {
            let description = format!(
                "{id} would wrongly stop as an outdated copy: {peer} knows of {missing}, which {id}'s disk lacks"
            );
            self.violation.get_or_insert(Violation::WrongRecord(description));
        }
    }

    /// Applies a real node's rule. Finds a peer that knows more about node `id` than `process` has stored, and returns
    /// that peer and what is missing.
    fn find_missing_past(&self, id: NodeId, process: &S::Process) -> Option<(NodeId, MissingPast)> {
        let stored_past = process.past(id);
        self.peer_evidence(id).find_map(|(peer, evidence)| {
            let known_past = evidence.past.merge(self.world.process(peer).past(id)).merge(self.newest_entry(peer));
            Some((peer, stored_past.lacks(known_past)?))
        })
    }

    /// The newest Raft log [entry](Past::entry) that `node` has in its log or has seen in a message from any node.
    fn newest_entry(&self, node: NodeId) -> Past {
        let received_pasts = self.nodes[self.position(node)].evidence.values().map(|evidence| evidence.past);
        let merged = received_pasts.fold(self.world.process(node).past(node), Past::merge);
        merged.known_entry().map_or(Past::NONE, |(term, slot)| Past::entry(term, slot))
    }

    /// The running peers that can reach node `id`, each with its evidence about that node.
    fn peer_evidence(&self, id: NodeId) -> impl Iterator<Item = (NodeId, Evidence)> {
        let can_reach = move |peer| peer != id && self.world.is_up(peer) && !self.world.is_cut(peer, id);
        let peers = self.nodes.iter().filter(move |peer| can_reach(peer.id));
        peers.map(move |peer| (peer.id, peer.evidence.get(&id).copied().unwrap_or_default()))
    }
}
