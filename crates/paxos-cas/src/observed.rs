//! Translates the messages and outputs of a replica into facts for the checkers. A register becomes a log of its
//! changes.
//!
//! CASPaxos guarantees: "Once a client gets a confirmation of the change it's guaranteed that all future states are its
//! descendants" (§2.2). The checkers of logs can check this. For example, a value that was made by three changes is
//! presented as a log with four slots. A vote for the value is then a vote in each of these slots, all in the same
//! ballot:
//!
//! ```text
//!  slot    s0      s1         s2         s3
//!  value   no-op   change 1   change 2   change 3
//! ```
//!
//! The no-op is the common beginning of all these logs. Two invariants then express the guarantee:
//!
//! - `Agreement`: of two chosen values, one descends from the other.
//! - `ChosenStaysChosen`: every later proposal descends from each chosen value.
//!
//! The slots exist only for the checkers, not in the protocol.
//!
//! If a register has lost its last changes, its log looks like one that has not grown yet. So a proposal also shows its
//! end: it proposes a no-op in the next slot. If a change was chosen there, `ChosenStaysChosen` fails as soon as a
//! proposal does not include this change, for a read as well as for a write. No acceptor votes for this no-op, so the
//! next change can use its slot.
//!
//! As in Raft, such a log can become shorter. An acceptor may have voted for a change that no other acceptor has. In a
//! higher ballot, it can then vote for a value without this change.
//!
//! A register that was removed and created again does not descend from its earlier values. So its changes have separate
//! slots with much higher numbers. No node stores which registers were removed. If a register is missing and any
//! register was removed, a checker of votes cannot know whether its vote was removed or lost. But a checker of the
//! client history detects a lost value.
//!
//! Registers and their promises are independent of each other. So this file presents only one register, [`JUDGED`]. A
//! checker of the client history covers all of them.

use alloc::{vec, vec::Vec};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, Fact, Memory, Observed, Phase, Slot, Vote, multi::Entry};

use crate::{
    Change, Listed, Register, Replica,
    message::{Message, Output, RegisterOf, Request},
};

/// The key of the only register that this file shows to the checkers.
pub const JUDGED: char = 'x';

/// The first slot for the changes of a register that has been empty since this ballot. Higher ballots have higher
/// slots, with room for more changes than any checked run has.
fn first(since: Option<Ballot>) -> Slot {
    Slot(since.map_or(0, |Ballot { round, node }| (round << 6 | u64::from(node.0)) << 16))
}

/// The slot of the first change that a register still lists. If it lists all of them, the slot of the no-op before
/// them.
fn begin<S, C, H: Listed<C>>(register: &Register<S, H>) -> Slot {
    let (earlier, _) = register.lineage.listed();
    Slot(first(register.since).0 + earlier + u64::from(0 < earlier))
}

/// The changes that made a register, after a no-op for its beginning.
fn changes<'a, S, C: Clone + 'a, H: Listed<C>>(register: &'a Register<S, H>) -> impl Iterator<Item = Entry<C>> {
    let (earlier, changes) = register.lineage.listed();
    (earlier == 0).then_some(Entry::Noop).into_iter().chain(changes.iter().cloned().map(Entry::Command))
}

/// The same changes, each with its slot.
fn slots<'a, S, C: Clone + 'a, H: Listed<C>>(register: &'a Register<S, H>) -> impl Iterator<Item = (Slot, Entry<C>)> {
    begin(register).and_later().zip(changes(register))
}

impl<C: Change, H: Listed<C>> Observed for Replica<char, C, H> {
    type Decree = Entry<C>;

    const GIVES_UP_VOTES: bool = true;

    // ANCHOR: facts
    fn said(&self, message: &Message<char, RegisterOf<C, H>>) -> Option<Fact<Entry<C>>> {
        match message {
            Message::Prepare { key: JUDGED, ballot } => Some(Fact::Opened { ballot: *ballot }),
            Message::Promise { key: JUDGED, ballot, .. } => {
                let Memory { from, votes, .. } = self.memory();
                Some(Fact::Promised { ballot: *ballot, from, votes })
            }
            Message::Accept { key: JUDGED, ballot, register, .. }
            | Message::AcceptEmpty { key: JUDGED, ballot, register, .. } => {
                let (ballot, quorum) = (*ballot, self.proposer.elected_by(&JUDGED));
                let whole = changes(register).chain([Entry::Noop]); // nothing follows the last change
                let slots = begin(register).and_later();
                let propose = |(slot, value)| Fact::Proposed { slot, ballot, value, quorum };
                Some(Fact::All(slots.zip(whole).map(propose).collect()))
            }
            Message::Accepted { key: JUDGED, ballot } => {
                let Vote { value: register, .. } = self.acceptors().of(&JUDGED)?.accepted()?;
                let values = changes(register).collect();
                let vote = Fact::VotedAll { ballot: *ballot, from: begin(register), values };
                // The vote also contains a promise of the next ballot, which is as binding as any other promise.
                let Memory { promised, from, votes, .. } = self.memory();
                let next = promised.filter(|promised| ballot < promised);
                let promise = next.map(|ballot| Fact::Promised { ballot, from, votes });
                Some(Fact::All([vote].into_iter().chain(promise).collect()))
            }
            _ => None,
        }
    }
    // ANCHOR_END: facts

    fn told(&self, output: &Output<char, C, C::State, RegisterOf<C, H>>) -> Option<Fact<Entry<C>>> {
        let Output::Changed { key: JUDGED, register, .. } = output else { return None };
        let before = Some(begin(register)).filter(|upto| Slot(0) < *upto).map(|upto| Fact::Installed { upto });
        let learned = slots(register).map(|(slot, value)| Fact::Learned { slot, value });
        Some(Fact::All(before.into_iter().chain(learned).collect()))
    }

    fn wanted(request: &Request<char, C>) -> Option<Entry<C>> {
        if let Request::Change(JUDGED, change) = request { Some(Entry::Command(change.clone())) } else { None }
    }

    fn unasked() -> Vec<Entry<C>> {
        vec![Entry::Noop]
    }

    fn memory(&self) -> Memory<Entry<C>> {
        let promised = self.acceptors().promised(&JUDGED);
        let Some(Vote { ballot, value: register }) = self.acceptors().of(&JUDGED).and_then(Acceptor::accepted) else {
            return Memory {
                promised,
                promises: Vec::new(),
                from: first(self.acceptors().forgotten()),
                votes: Vec::new(),
            };
        };
        let votes = slots(register).map(|(slot, value)| (slot, Vote { ballot: *ballot, value }));
        Memory { promised, promises: Vec::new(), from: begin(register), votes: votes.collect() }
    }

    fn phase(message: &Message<char, RegisterOf<C, H>>) -> Phase {
        message.phase()
    }
}
