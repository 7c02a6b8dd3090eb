//! Leases: periods during which a leader may serve reads without contacting the other nodes.
//!
//! A follower that has replied to a leader doesn't vote for another node until its `Suspicion` timer fires, which takes
//! the minimum election timeout. Once a quorum has acknowledged a heartbeat, no other node can therefore be elected for
//! the length of that timer, counted from the moment the heartbeat was *sent*. During this period, the leader knows
//! every value that has been chosen and reported (Gray and Cheriton, 1989; Ongaro's dissertation, 2014, §6.4.1).
//!
//! This is the only rule in the workspace that depends on clocks. If a follower's clock runs too fast, or the leader's
//! runs too slowly, a read can return a stale value. The driver (the code that runs the node's I/O and timers) sets the
//! lengths of the `Lease` and `Suspicion` timers, and with them how much clock drift is tolerated.

use paxos_messages::multi::Timer;
use paxos_process::{Effects, NodeId, NodeSet};

/// A leader's leases. Each has its own number and timer, because the next lease starts before the current one ends. A
/// lease moves from `next` to `asked` (requested) to `held`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) struct Lease {
    /// The highest lease number used so far.
    last: u64,
    /// The lease whose timer is running but whose heartbeat hasn't been sent yet.
    next: Option<u64>,
    /// The lease whose heartbeat has been sent but not yet acknowledged by a quorum.
    asked: Option<Asked>,
    /// The currently valid lease: a quorum has acknowledged its heartbeat, and its timer hasn't fired.
    held: Option<u64>,
}

/// A lease that becomes valid once a quorum has acknowledged its heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct Asked {
    /// The lease's number.
    lease: u64,
    /// The first heartbeat round that counts. Heartbeats from this round on were sent after the lease's timer was set.
    round: u64,
    /// The nodes that have acknowledged such a heartbeat.
    answered: NodeSet,
}

impl Lease {
    /// Whether the leader holds a valid lease, and so may serve reads without contacting the other nodes.
    pub(crate) const fn is_held(&self) -> bool {
        self.held.is_some()
    }

    /// Requests the next lease if possible, and starts the timer for the one after it. Call this before each regular
    /// heartbeat. Returns true if the heartbeat requests a lease, in which case it must carry the new number `round`.
    ///
    /// A lease's timer is started one heartbeat early. If the timer and the heartbeat came from the same step, the
    /// driver could send the heartbeat, be interrupted, and set the timer too late. Starting the timer too early only
    /// shortens the lease.
    pub(crate) fn before_heartbeat<M, R, O>(&mut self, round: u64, out: &mut Effects<M, R, Timer, O>) -> bool {
        // Request the lease whose timer is already running, unless an earlier request is still pending.
        let requested_lease = if self.asked.is_none() { self.next.take() } else { None };
        if let Some(lease) = requested_lease {
            self.asked = Some(Asked { lease, round, answered: NodeSet::EMPTY });
        }

        // Start the timer for the lease that the next heartbeat will request.
        let next_lease = self.next.unwrap_or(self.last + 1);
        self.last = next_lease;
        self.next = Some(next_lease);
        out.set_timer(Timer::Lease(next_lease));

        requested_lease.is_some()
    }

    /// Records that `from`, which may be the leader itself, has acknowledged the heartbeat of this `round`. `is_quorum`
    /// decides whether enough nodes have done so.
    pub(crate) fn on_heartbeat_reply(&mut self, from: NodeId, round: u64, is_quorum: impl Fn(NodeSet) -> bool) {
        let Some(request) = self.asked.as_mut().filter(|request| round >= request.round) else { return };
        request.answered.insert(from);
        if is_quorum(request.answered) {
            self.held = Some(request.lease);
            self.asked = None;
        }
    }

    /// Ends the lease with this number, whose timer has fired.
    pub(crate) fn expire(&mut self, lease: u64) {
        self.next.take_if(|next| *next == lease);
        self.asked.take_if(|request| request.lease == lease);
        self.held.take_if(|held| *held == lease);
    }

    /// Drops all leases, for example when this node stops leading. Timers that are still running are harmless, because
    /// lease numbers are never reused.
    pub(crate) const fn clear(&mut self) {
        self.next = None;
        self.asked = None;
        self.held = None;
    }
}
