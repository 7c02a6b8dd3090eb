//! What happened in a run, with all values converted to text.

use paxos_members::Change;
use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{NodeId, NodeSet};

/// Something that a node did.
pub(super) struct Event {
    pub(super) node: NodeId,
    pub(super) action: Action,
}

pub(super) enum Action {
    Promised(Slot, Ballot),
    Proposed(Slot, Vote<String>),
    Voted(Slot, Vote<String>),
    Learned(Slot, String),
    /// Installed a snapshot of the slots below this one.
    Installed(Slot),
    StartedRead(u64),
    ServedRead(u64),
    Restarted,
}

/// The part of an event that a node wouldn't have after a restart.
#[derive(Clone, Copy)]
pub(super) enum Missing {
    Promise(Ballot),
    Vote,
    /// The node would have its vote, but wouldn't refuse lower ballots.
    ImpliedPromise(Ballot),
}

/// The votes for one value in one slot and ballot.
pub(super) struct Tally {
    pub(super) slot: Slot,
    pub(super) vote: Vote<String>,
    pub(super) voters: NodeSet,
    pub(super) is_chosen: bool,
    /// Whether a client asked for the value, or it needs no request.
    pub(super) is_valid: bool,
}

impl Event {
    /// Returns the slot and ballot of a promise or a vote. Both commit the acceptor to refusing lower ballots.
    pub(super) const fn commitment(&self) -> Option<(Slot, Ballot)> {
        match &self.action {
            Action::Promised(slot, ballot) => Some((*slot, *ballot)),
            Action::Voted(slot, vote) => Some((*slot, vote.ballot)),
            _ => None,
        }
    }

    /// If this is a vote for the command that completes a membership change, returns the end of the old voters' slots.
    pub(super) fn settled_below(&self) -> Option<Slot> {
        let Action::Voted(_, vote) = &self.action else { return None };
        if let Ok(Change::Settle(end)) = vote.value.parse() { Some(end) } else { None }
    }
}
