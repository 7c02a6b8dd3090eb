//! Decides when a leader can transfer leadership without a long pause.
//!
//! The successor can't serve clients until it has the whole log. Counting its missing slots doesn't tell us how long
//! that will take, because command sizes and link speeds vary. The leader therefore keeps serving and measures the time
//! in *rounds*, as Ongaro's dissertation does for a new member (§4.2.1). A round ends when the successor has every slot
//! that the leader had at the start of the round. The successor has *caught up* if a round takes less than an election
//! timeout and leaves it missing no more slots than it received in that round. Fetching the rest should then take at
//! most about one timeout.

use alloc::collections::BTreeMap;

use paxos_messages::Slot;
use paxos_process::NodeId;

/// The pending leadership transfers, each waiting for its successor. The first successor to catch up takes over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(alias = "leadership transfer")]
pub struct LeadershipTransfer {
    /// Whether the leader waits for its successor to catch up.
    is_enabled: bool,
    /// Whether stepping down for a successor counts as a failed transfer until that successor leads.
    backs_off: bool,
    /// The current catch-up round of each successor.
    rounds: BTreeMap<NodeId, CatchUpRound>,
    /// For each node that has failed to take over, the number of election timeouts until it may be tried again.
    backoffs: BTreeMap<NodeId, u8>,
}

/// One round of a successor's catch-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct CatchUpRound {
    /// At the start of the round, the successor had all slots below this one.
    start: Slot,
    /// The round ends when the successor has all slots below this one.
    target: Slot,
    /// According to its latest report, the successor has all slots below this one.
    reached: Slot,
    /// Whether the request expires at the next election timeout. A request lasts for the rest of the timeout in which
    /// it arrives, and then for one more.
    expires_at_next_timeout: bool,
}

impl CatchUpRound {
    const fn new(reached: Slot, log_end: Slot, expires_at_next_timeout: bool) -> Self {
        Self { start: reached, target: log_end, reached, expires_at_next_timeout }
    }
}

impl LeadershipTransfer {
    /// Creates a `LeadershipTransfer` with no pending requests. If `is_enabled` is false, the leader doesn't wait for
    /// its successor.
    #[must_use]
    pub const fn new(is_enabled: bool) -> Self {
        Self { is_enabled, backs_off: false, rounds: BTreeMap::new(), backoffs: BTreeMap::new() }
    }

    /// Sets whether the leader backs off from a successor that it stepped down for but that never took over
    /// ([`Tuning::backs_off`](paxos_messages::Tuning::backs_off)). If not, [`on_step_down_for`](Self::on_step_down_for)
    /// and [`on_new_leader`](Self::on_new_leader) do nothing.
    #[must_use]
    pub const fn with_backoff(mut self, backs_off: bool) -> Self {
        self.backs_off = backs_off;
        self
    }

    /// Whether the [`with_backoff`](Self::with_backoff) option is set.
    #[must_use]
    pub const fn backs_off(&self) -> bool {
        self.backs_off
    }

    /// Whether the leader waits for its successor.
    #[must_use]
    pub const fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Requests a transfer to `successor`, which has reported having all slots below `reached`. The leader's log ends
    /// at `log_end`. Returns whether a round starts, in which case the leader should send a heartbeat for the successor
    /// to reply to. The request has no effect if it is a duplicate, or if a transfer to that node has
    /// [failed](Self::fail) recently.
    pub fn request(&mut self, successor: NodeId, reached: Slot, log_end: Slot) -> bool {
        let is_new = !self.rounds.contains_key(&successor) && !self.backoffs.contains_key(&successor);
        if is_new {
            let expires_at_next_timeout = false;
            self.rounds.insert(successor, CatchUpRound::new(reached, log_end, expires_at_next_timeout));
        }
        is_new
    }

    /// Records a reply in which `from` reports having all slots below `reached`, while the leader's log ends at
    /// `log_end`. Returns whether the leader should transfer leadership to `from` now.
    pub fn on_reply(&mut self, from: NodeId, reached: Slot, log_end: Slot) -> bool {
        let Some(round) = self.rounds.get_mut(&from) else { return false };
        round.reached = reached;
        if reached < round.target {
            return false;
        }

        let missing_slots = log_end.0.saturating_sub(reached.0);
        let received_slots = reached.0.saturating_sub(round.start.0);
        let has_caught_up = missing_slots <= received_slots;

        *round = CatchUpRound::new(reached, log_end, round.expires_at_next_timeout);
        if has_caught_up {
            self.cancel();
        }
        has_caught_up
    }

    /// Restarts every round and counts down the backoffs. A request is dropped at its second timeout. Call this when
    /// the leader's election timer fires, passing the end of its log.
    pub fn on_election_timeout(&mut self, log_end: Slot) {
        self.rounds.retain(|_, round| !round.expires_at_next_timeout);
        let expires_at_next_timeout = true;
        for round in self.rounds.values_mut() {
            *round = CatchUpRound::new(round.reached, log_end, expires_at_next_timeout);
        }

        for timeouts_left in self.backoffs.values_mut() {
            *timeouts_left -= 1;
        }
        self.backoffs.retain(|_, timeouts_left| *timeouts_left > 0);
    }

    /// Records that the leader paused for `successor`, but the transfer failed. The leader ignores transfers to that
    /// node for a while, because repeated requests would otherwise cause one pause after another.
    pub fn fail(&mut self, successor: NodeId) {
        if self.is_enabled {
            self.backoffs.insert(successor, BACKOFF_ELECTION_TIMEOUTS);
        }
    }

    /// Records that the leader is stepping down so that `successor` can take over. Nothing will report a failure, so
    /// the transfer counts as [failed](Self::fail) until this node follows `successor`.
    pub fn on_step_down_for(&mut self, successor: NodeId) {
        if self.backs_off {
            self.fail(successor);
        }
    }

    /// Records that this node now follows `leader`. That node has shown that it can take over, so its backoff ends.
    pub fn on_new_leader(&mut self, leader: NodeId) {
        if self.backs_off {
            self.backoffs.remove(&leader);
        }
    }

    /// Drops all requests, for example because the node no longer leads. A backoff survives into the node's next term:
    /// a failed transfer often causes an election, and each winner would otherwise try the same successor at once.
    pub fn cancel(&mut self) {
        self.rounds.clear();
    }
}

/// The backoff after a failed transfer: the number of election timeouts for which the leader serves without pausing.
const BACKOFF_ELECTION_TIMEOUTS: u8 = 16;
