//! Decides when a leader can transfer leadership without a long pause.
//!
//! The successor can't serve clients until it has the whole log. Counting its missing slots doesn't tell us how long
//! that will take, because command sizes and link speeds vary. The leader therefore keeps serving and measures the time
//! in *rounds*, as Ongaro's dissertation does for a new member (§4.2.1). A round ends when the successor has every slot
//! that the leader had at the start of the round. The successor has *caught up* if a round takes less than an election
//! timeout and leaves it missing no more slots than it received in that round. Fetching the rest should then take at
//! most about one timeout.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};

use paxos_messages::Slot;
use paxos_process::NodeId;

/// The pending leadership transfers, each waiting for its successor. The first successor to catch up takes over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Handover {
    is_on: bool,
    backs_off: bool,
    rounds: BTreeMap<NodeId, Round>,
    /// For each node that has failed to take over, the number of election timeouts left before it may be asked again.
    rests: BTreeMap<NodeId, u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Round {
    /// At the start of the round, the successor had all slots below this one.
    first: Slot,
    /// The round ends when the successor has all slots below this one.
    goal: Slot,
    /// The successor's latest report.
    reached: Slot,
    /// A request lasts for the rest of the current election timeout and then for one more full timeout.
    is_last_timeout: bool,
}

impl Round {
    const fn begin(reached: Slot, end: Slot, is_last_timeout: bool) -> Self {
        Self { first: reached, goal: end, reached, is_last_timeout }
    }
}

impl Handover {
    /// Creates a `Handover` with no pending requests. If `is_on` is false, the leader doesn't wait for its successor.
    #[must_use]
    pub const fn new(is_on: bool) -> Self {
        Self { is_on, backs_off: false, rounds: BTreeMap::new(), rests: BTreeMap::new() }
    }

    /// Sets [`Tuning::backs_off`](paxos_messages::Tuning::backs_off). Without it,
    /// [`on_step_down_for`](Self::on_step_down_for) and [`on_new_leader`](Self::on_new_leader) do nothing.
    #[must_use]
    pub const fn backing_off(mut self, backs_off: bool) -> Self {
        self.backs_off = backs_off;
        self
    }

    /// The value given to [`backing_off`](Self::backing_off).
    #[must_use]
    pub const fn backs_off(&self) -> bool {
        self.backs_off
    }

    /// Whether the leader waits for its successor.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        self.is_on
    }

    /// Requests a transfer to `successor`, which has reported having all slots below `reached`. The leader's log ends
    /// at `end`. Returns whether a round starts, in which case the leader should send a heartbeat for the successor to
    /// reply to. Repeating a request has no effect.
    pub fn request(&mut self, successor: NodeId, reached: Slot, end: Slot) -> bool {
        let is_new = !self.rounds.contains_key(&successor) && !self.rests.contains_key(&successor);
        if is_new {
            self.rounds.insert(successor, Round::begin(reached, end, false));
        }
        is_new
    }

    /// Records that `from` has all slots below `reached`, while the leader's log ends at `end`. Returns whether the
    /// leader should transfer leadership to it now.
    pub fn answer(&mut self, from: NodeId, reached: Slot, end: Slot) -> bool {
        let Some(round) = self.rounds.get_mut(&from) else { return false };
        round.reached = reached;
        if reached < round.goal {
            return false;
        }
        let has_caught_up = end.0.saturating_sub(reached.0) <= reached.0.saturating_sub(round.first.0);
        *round = Round::begin(reached, end, round.is_last_timeout);
        if has_caught_up {
            self.cancel();
        }
        has_caught_up
    }

    /// Call this when the leader's election timer fires, with `end` as the end of its log. A request is dropped at its
    /// second timeout.
    pub fn on_election_timeout(&mut self, end: Slot) {
        self.rounds.retain(|_, round| !round.is_last_timeout);
        self.rounds.values_mut().for_each(|round| *round = Round::begin(round.reached, end, true));
        self.rests.values_mut().for_each(|timeouts| *timeouts -= 1);
        self.rests.retain(|_, timeouts| 0 < *timeouts);
    }

    /// Records that the leader paused for `successor`, but the transfer failed. The leader ignores transfers to that
    /// node for a while, because repeated requests would otherwise cause one pause after another.
    pub fn fail(&mut self, successor: NodeId) {
        if self.is_on {
            self.rests.insert(successor, REST);
        }
    }

    /// The leader steps down so that `successor` can take over. Nothing will report a failure, so the transfer counts
    /// as [failed](Self::fail) until this node follows `successor`.
    pub fn on_step_down_for(&mut self, successor: NodeId) {
        if self.backs_off {
            self.fail(successor);
        }
    }

    /// This node now follows `leader`, which has thus shown that it can take over.
    pub fn on_new_leader(&mut self, leader: NodeId) {
        if self.backs_off {
            self.rests.remove(&leader);
        }
    }

    /// Drops all requests, for example because the node no longer leads. A backoff survives into the node's next term:
    /// a failed transfer often causes an election, and each winner would otherwise try the same successor at once.
    pub fn cancel(&mut self) {
        self.rounds.clear();
    }
}

/// Hashes nothing unless a request or a backoff is pending, because saved searches contain replica hashes.
impl Hash for Handover {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if !self.rounds.is_empty() || !self.rests.is_empty() {
            (&self.rounds, &self.rests).hash(state);
        }
    }
}

/// The backoff after a failed transfer: the number of election timeouts for which the leader serves without pausing.
const REST: u8 = 16;
