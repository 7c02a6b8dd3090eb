//! A model of every node that contains a Multi-Paxos learner. The `learner` proof runs the real learner inside it.
//!
//! Only the prover reads this file. `any` supplies arbitrary values and `either` makes an arbitrary choice, so the
//! proof covers all possibilities. `SLOT` is the arbitrary slot that the claims are about.
//!
//! The nodes may send any proposals, votes and *marks* (reports that all slots below a given one are chosen). When a
//! node builds a `Learn` message itself, it uses the value that `Learner::chosen` returns for that slot. No node has a
//! snapshot. A node may lose its state at any time, and replay any records from any learner in any order.

#[derive(Clone)]
struct Replica<V> {
    learner: Learner<V>,
}

impl<V: Value> Process for Replica<V> {
    fn step(&mut self, event: Event<V>, out: &mut Effects<V>) {
        match event {
            Event::Receive { message: Message::Snapshot(_) | Message::SnapshotAndMembers(..), .. }
            | Event::Request(Request::Compact { .. }) => {}
            Event::Receive { from, message } if either() => self.learner.receive(from, message, out),
            Event::Start if either() => self.call(out),
            _ => self.learner.step(event, out),
        }
    }

    /// Replays any record that could be on the disk. Vote records are written by an acceptor, so the claim
    /// `OnlyProposalsAreWritten` holds for them.
    fn replay(&mut self, record: Record<V>) {
        let is_possible = match record {
            Record::Accepted(slot, vote) => slot != SLOT || proposed(vote.ballot, vote.value),
            Record::AcceptedAll(proposals) => are_proposed(proposals),
            Record::Snapshot(_) | Record::SnapshotAndMembers(..) | Record::Settled(_) => false,
            _ => true,
        };
        if is_possible {
            self.learner.replay(record);
        }
    }
}

impl<V: Value> Replica<V> {
    fn new(_: NodeId, quorums: Quorums) -> Self {
        any(|retain: u64| Self { learner: Learner::new(quorums, retain) })
    }

    /// Takes one arbitrary action, by either sending a message or calling one of the learner's methods.
    fn call(&mut self, out: &mut Effects<V>) {
        if either() {
            any(|to: NodeSet, message: Message<V>| {
                if !matches!(message, Message::Learn { .. }) {
                    out.send(to, message);
                }
            });
        } else if either() {
            any(|to: NodeSet, slot: Slot| {
                if let Some(value) = self.learner.chosen(slot) {
                    out.send(to, Message::Learn { slot, value: value.clone() });
                }
            });
        } else if either() {
            note(Fact::BeginsAgain);
            self.learner.tell(out);
        } else if either() {
            any(|peers: NodeSet| self.learner = self.learner.clone().with_peers(peers));
        } else if either() {
            any(|are_equal: bool| self.learner = self.learner.clone().with_equal_snapshots(are_equal));
        } else if either() {
            any(|is_on: bool| self.learner = self.learner.clone().with_loss_detection(is_on));
        } else if either() {
            any(|slot: Slot| self.learner.note_learned_by_all(slot));
        } else if either() {
            any(|slot: Slot| self.learner.note_chosen_below(slot));
        } else if either() {
            any(|whom: NodeSet| self.learner.fetch(whom, out));
        } else if either() {
            any(|whom: NodeSet| self.learner.fetch_again(whom, out));
        } else if either() {
            any(|from: NodeId| self.learner.continue_fetch(from, out));
        } else if either() {
            any(|to: NodeId, from: Slot, partial: Option<(Slot, u64)>| {
                self.learner.answer_fetch(to, from, partial, |_| any(|members: Option<Bytes>| members), out);
            });
        } else {
            any(|slot: Slot, ballot: Ballot, from: NodeId, value: Entry<V>| self.report(slot, ballot, from, value, out));
        }
    }

    /// Passes the learner a proposal, vote, mark or chosen value. The node may report anything that the messages sent
    /// so far support.
    fn report(&mut self, slot: Slot, ballot: Ballot, from: NodeId, value: Entry<V>, out: &mut Effects<V>) {
        any(|proposals: Proposals<V>, slots: Range<Slot>, is_written: bool| {
            if either() && (slot != SLOT || proposed(ballot, value)) {
                self.learner.on_proposal(slot, ballot, value, is_written);
            } else if either() && are_proposed(proposals) {
                self.learner.on_proposals(proposals, is_written);
            } else if either() && (slot != SLOT || voted(from, ballot)) {
                self.learner.on_vote(from, slot, ballot, out);
            } else if either() && (SLOT < slots.start || slots.end <= SLOT || voted(from, ballot)) {
                self.learner.on_votes(from, slots, ballot, out);
            } else if either() && (slot <= SLOT || marked(ballot)) {
                self.learner.learn_chosen_below(ballot, slot, out);
            } else if slot != SLOT || is_confirmed(value) {
                self.learner.learn_chosen(slot, value, out);
            }
        });
    }
}
