//! When can a leader hand over without a long pause?
//!
//! The successor serves no client until it has the log. The number of its missing slots does not show how long this takes,
//! because commands and links differ. So the leader goes on serving, and measures the time in *rounds*, as Ongaro's
//! dissertation does for a new member (§4.2.1). A round ends when the successor has all slots that the leader had at its
//! beginning. If this takes less than an election timeout, the successor lacks only the commands of this short time.

use core::hash::{Hash, Hasher};

use paxos_messages::Slot;
use paxos_process::NodeId;

/// A request to hand over that waits for the successor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Handover {
    is_on: bool,
    round: Option<Round>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Round {
    successor: NodeId,
    /// The successor needs all slots below this one.
    goal: Slot,
    /// The first round gets only the rest of the running election timeout. So a second one follows, with a whole timeout.
    is_last: bool,
}

impl Handover {
    /// Creates a handover without a request. If `is_on` is false, the leader does not wait for its successor.
    #[must_use]
    pub const fn new(is_on: bool) -> Self {
        Self { is_on, round: None }
    }

    /// Whether the leader waits for its successor.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        self.is_on
    }

    /// The leader is asked to hand over, and its log ends at `end`. Returns whether a round begins. The leader should then send
    /// a heartbeat, to which the successor answers. A repeated request changes nothing.
    pub fn request(&mut self, successor: NodeId, end: Slot) -> bool {
        let is_new = self.round.is_none_or(|round| round.successor != successor);
        if is_new {
            self.round = Some(Round { successor, goal: end, is_last: false });
        }
        is_new
    }

    /// `from` has all slots below `reached`. Returns whether the leader should hand over to it now.
    pub fn answer(&mut self, from: NodeId, reached: Slot) -> bool {
        self.round.take_if(|round| round.successor == from && round.goal <= reached).is_some()
    }

    /// The election timer of the leader has fired, and its log ends at `end`. After the second round, the request is dropped.
    pub fn on_election_timeout(&mut self, end: Slot) {
        self.round = match self.round {
            Some(round) if !round.is_last => Some(Round { goal: end, is_last: true, ..round }),
            Some(_) | None => None,
        };
    }

    /// The node no longer leads.
    pub const fn cancel(&mut self) {
        self.round = None;
    }
}

/// Adds nothing without a request, because saved searches contain hashes of replicas.
impl Hash for Handover {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if let Some(round) = self.round {
            round.hash(state);
        }
    }
}
