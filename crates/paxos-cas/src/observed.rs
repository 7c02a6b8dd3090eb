//! Translates a replica's messages and outputs into facts for the invariant checkers, presenting a register as a log of
//! its changes.
//!
//! CASPaxos guarantees that "once a client gets a confirmation of the change it's guaranteed that all future states are
//! its descendants" (Rystsov, 2018, §2.2). The checkers written for logs can verify this. For example, a value that
//! results from three changes is presented as a log with four slots, and a vote for that value counts as a vote in each
//! slot, all in the same ballot:
//!
//! ```text
//!  slot    s0      s1         s2         s3
//!  value   no-op   change 1   change 2   change 3
//! ```
//!
//! Every such log starts with the same no-op. Two invariants then express the guarantee:
//!
//! - `Agreement`: given any two chosen values, one descends from the other.
//! - `ChosenStaysChosen`: every later proposal descends from each chosen value.
//!
//! The slots exist only for the checkers. The protocol itself has none.
//!
//! A register that has lost its latest changes looks like a log that hasn't grown yet. To tell the two apart, each
//! proposal marks its end by proposing a no-op in the next slot. If a change was chosen in that slot,
//! `ChosenStaysChosen` fails as soon as any proposal omits the change, whether it is a read or a write. No acceptor
//! votes for this no-op, so its slot stays free for the next change.
//!
//! As in Raft, a log can shrink. An acceptor that has voted for a change that reached no other acceptor may later vote,
//! in a higher ballot, for a value without that change.
//!
//! A register that is removed and then recreated doesn't descend from its earlier values, so its changes go into a
//! separate range of much higher slots. Nodes don't record which registers they have removed. Once any register has
//! been removed, a checker that looks at votes therefore can't tell whether a missing register was removed or lost.
//! Checking the client history still detects a lost value.
//!
//! Registers and their promises are independent of each other, so this module exposes only one register, [`JUDGED`].
//! The client history check covers all of them.

use alloc::{vec, vec::Vec};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, Fact, Memory, Observed, Phase, Slot, Vote, multi::Entry};

use crate::{
    Change, Listed, Register, Replica,
    message::{Message, Output, RegisterOf, Request},
};

/// The key of the only register that the invariant checkers observe.
pub const JUDGED: char = 'x';

/// The number of bits in a node ID, which is below 64.
const NODE_ID_BITS: u32 = 6;
/// The number of bits in a slot's offset within its ballot's range.
const SLOT_RANGE_BITS: u32 = 16;

/// Returns the slot at which a register's log starts, if the register has been empty since the ballot `since`. Each
/// ballot has its own range of 2¹⁶ slots, which is more than any checked run needs, and higher ballots have higher
/// ranges.
fn base_slot(since: Option<Ballot>) -> Slot {
    let Some(Ballot { round, node }) = since else { return Slot(0) };
    let range_index = round << NODE_ID_BITS | u64::from(node.0);
    Slot(range_index << SLOT_RANGE_BITS)
}

/// Returns the slot of the oldest change in the history that `register` keeps, or that of the initial no-op if the
/// history is complete.
fn first_listed_slot<S, C, H: Listed<C>>(register: &Register<S, H>) -> Slot {
    let (dropped_count, _) = register.lineage.listed();
    // Once any change has been dropped, the initial no-op is skipped as well.
    Slot(base_slot(register.since).0 + dropped_count + u64::from(dropped_count > 0))
}

/// Returns the changes that `register` lists as log entries, preceded by the initial no-op if none has been dropped.
fn log_entries<'a, S, C: Clone + 'a, H: Listed<C>>(register: &'a Register<S, H>) -> impl Iterator<Item = Entry<C>> {
    let (dropped_count, changes) = register.lineage.listed();
    let initial_noop = (dropped_count == 0).then_some(Entry::Noop);
    initial_noop.into_iter().chain(changes.iter().cloned().map(Entry::Command))
}

/// Like [`log_entries`], but pairs each entry with its slot.
fn numbered_entries<'a, S, C: Clone + 'a, H: Listed<C>>(
    register: &'a Register<S, H>,
) -> impl Iterator<Item = (Slot, Entry<C>)> {
    first_listed_slot(register).and_later().zip(log_entries(register))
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
                let ballot = *ballot;
                let quorum = self.proposer.elected_by(&JUDGED);
                let entries = log_entries(register).chain([Entry::Noop]); // the no-op marks the end
                let slots = first_listed_slot(register).and_later();
                let propose = |(slot, value)| Fact::Proposed { slot, ballot, value, quorum };
                Some(Fact::All(slots.zip(entries).map(propose).collect()))
            }
            Message::Accepted { key: JUDGED, ballot } => {
                let Vote { value: register, .. } = self.acceptors().of(&JUDGED)?.accepted()?;
                let values = log_entries(register).collect();
                let vote = Fact::VotedAll { ballot: *ballot, from: first_listed_slot(register), values };

                // A vote also promises the next ballot, and that promise is as binding as any other.
                let Memory { promised, from, votes, .. } = self.memory();
                let next_ballot = promised.filter(|promised| promised > ballot);
                let promise = next_ballot.map(|ballot| Fact::Promised { ballot, from, votes });
                Some(Fact::All([vote].into_iter().chain(promise).collect()))
            }
            _ => None,
        }
    }
    // ANCHOR_END: facts

    /// Returns the facts that `output` reports to the application: every change in the register's history is chosen.
    fn told(&self, output: &Output<char, C, C::State, RegisterOf<C, H>>) -> Option<Fact<Entry<C>>> {
        let Output::Changed { key: JUDGED, register, .. } = output else { return None };

        // To the checkers, the slots before the history look like an installed snapshot.
        let first_slot = first_listed_slot(register);
        let installed = (first_slot > Slot(0)).then_some(Fact::Installed { upto: first_slot });
        let learned = numbered_entries(register).map(|(slot, value)| Fact::Learned { slot, value });
        Some(Fact::All(installed.into_iter().chain(learned).collect()))
    }

    /// Returns the log entry that `request` proposes, if it changes the observed register.
    fn wanted(request: &Request<char, C>) -> Option<Entry<C>> {
        if let Request::Change(JUDGED, change) = request { Some(Entry::Command(change.clone())) } else { None }
    }

    /// Returns the entries that can be chosen although no client proposed them.
    fn implicit_values() -> Vec<Entry<C>> {
        vec![Entry::Noop]
    }

    /// Returns the observed register's promise, and its vote as one vote per slot.
    fn memory(&self) -> Memory<Entry<C>> {
        let promised = self.acceptors().promised(&JUDGED);
        let Some(Vote { ballot, value: register }) = self.acceptors().of(&JUDGED).and_then(Acceptor::accepted) else {
            return Memory {
                promised,
                promises: Vec::new(),
                from: base_slot(self.acceptors().forgotten()),
                votes: Vec::new(),
            };
        };

        let votes = numbered_entries(register).map(|(slot, value)| (slot, Vote { ballot: *ballot, value }));
        Memory { promised, promises: Vec::new(), from: first_listed_slot(register), votes: votes.collect() }
    }

    fn phase(message: &Message<char, RegisterOf<C, H>>) -> Phase {
        message.phase()
    }
}
