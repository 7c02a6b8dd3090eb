//! Decides when a leader may serve a read from its own state, without putting the read in the log.
//!
//! Believing that it leads is not enough. Another node may have been elected and got more values chosen in the meantime
//! (the bug that script M16 in `paxos-mutants` demonstrates). The leader therefore starts a new *round*: it sends a
//! newly numbered heartbeat *after* the read is requested. It then waits for a quorum of nodes to confirm that they
//! haven't promised a higher ballot (in Raft, that they don't know of a higher term).
//!
//! This is sufficient because every later leader needs a promise from one of those nodes. No later leader existed when
//! the read was requested, so this leader knows every value that had been chosen and reported by then. One round of
//! heartbeats confirms all the reads requested before it. This is the ReadIndex technique from Ongaro's dissertation
//! (2014, §6.4).
//!
//! With leases, most reads skip this round: see `lease.rs`. Rounds can also overlap: see `overlap.rs`.

use alloc::vec::Vec;

use paxos_messages::multi::{Output, Refusal, Timer};
use paxos_process::{Effects, NodeId, NodeSet};
use paxos_quorums::Joint;

use crate::{lease::Lease, overlap::OverlappingReads};

/// The reads that are waiting for a quorum to confirm the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[doc(alias = "ReadIndex")]
pub struct Reads {
    /// The number of the current round, which every heartbeat carries.
    round: u64,
    /// The first round whose replies confirm the reads in `asking`.
    since: u64,
    /// The IDs of the reads that are being confirmed now. They were requested before round `since` started.
    asking: Vec<u64>,
    /// The IDs of the reads that were requested later. They wait for the next round.
    waiting: Vec<u64>,
    /// The nodes that have replied in round `since` or later.
    answered: NodeSet,
    /// The leader's leases, or `None` if it needs a quorum's confirmation for every read.
    lease: Option<Lease>,
    /// If rounds overlap, all reads wait here instead of in `asking` and `waiting`.
    #[cfg_attr(feature = "serde", serde(skip))]
    overlap: OverlappingReads,
}

impl Reads {
    /// Creates a `Reads` with no pending reads.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            round: 0,
            since: 0,
            asking: Vec::new(),
            waiting: Vec::new(),
            answered: NodeSet::EMPTY,
            lease: None,
            overlap: OverlappingReads::new(false),
        }
    }

    /// Sets whether each read starts a round immediately instead of waiting for the current round to end. Call this
    /// before the first read.
    pub fn set_overlapping(&mut self, is_enabled: bool) {
        self.overlap = OverlappingReads::new(is_enabled);
    }

    /// Whether rounds [overlap](Self::set_overlapping).
    #[must_use]
    pub const fn are_overlapping(&self) -> bool {
        self.overlap.is_enabled()
    }

    /// Sets whether the leader uses leases.
    pub fn set_leased(&mut self, is_leased: bool) {
        self.lease = is_leased.then(Lease::default);
    }

    /// The number of the current round. The leader sends it with its heartbeats.
    #[must_use]
    pub const fn round(&self) -> u64 {
        self.round
    }

    /// Gives the next heartbeat a new number so that the replies can serve as [`Receipts`](crate::Receipts). These
    /// replies also count for reads and leases that are waiting on an earlier round.
    pub const fn new_round(&mut self) {
        self.round += 1;
    }

    /// Whether this leader holds a lease, and so may serve reads without asking a quorum.
    #[must_use]
    pub fn has_lease(&self) -> bool {
        self.lease.as_ref().is_some_and(Lease::is_held)
    }

    /// Queues a read for confirmation. Returns true if this starts a new round, in which case the leader must send a
    /// heartbeat.
    pub fn enqueue(&mut self, read_id: u64) -> bool {
        if self.overlap.try_push(read_id, &mut self.round) {
            return true;
        }
        self.waiting.push(read_id);
        self.asking.is_empty() && self.start_next_round()
    }

    /// Records a reply to a heartbeat of `round`. Once a quorum has replied, reports that round's reads as `Readable`.
    /// Returns true if a new round starts, in which case the leader must send another heartbeat.
    pub fn confirm<M, R, T, V>(
        &mut self,
        from: NodeId,
        round: u64,
        quorums: &Joint,
        out: &mut Effects<M, R, T, Output<V>>,
    ) -> bool {
        if let Some(lease) = &mut self.lease {
            lease.on_heartbeat_reply(from, round, |nodes| quorums.is_phase2(nodes));
        }
        self.overlap.on_heartbeat_reply(from, round);
        out.outputs.extend(self.overlap.take_confirmed(|nodes| quorums.is_phase2(nodes)).map(Output::Readable));

        if round < self.since || self.asking.is_empty() {
            return false; // the heartbeat predates these reads, or no read is waiting
        }
        self.answered.insert(from);
        if !quorums.is_phase2(self.answered) {
            return false;
        }

        out.outputs.extend(self.asking.drain(..).map(Output::Readable));
        self.start_next_round()
    }

    /// Starts confirming the waiting reads. Returns true if there are any, in which case a new round has started.
    fn start_next_round(&mut self) -> bool {
        core::mem::swap(&mut self.asking, &mut self.waiting);
        self.answered = NodeSet::EMPTY;

        let has_reads = !self.asking.is_empty();
        if has_reads {
            self.round += 1;
        }
        self.since = self.round;
        has_reads
    }

    /// Ends this leader's leases. Call this when the voters change, because the new voters may not have granted them.
    pub fn end_leases(&mut self) {
        if let Some(lease) = &mut self.lease {
            lease.clear();
        }
    }

    /// Renews the lease, if leases are enabled. Call this before each regular heartbeat. If the heartbeat requests a
    /// new lease, a new round starts.
    pub fn tick<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        let Some(lease) = &mut self.lease else { return };
        let requests_lease = lease.before_heartbeat(self.round + 1, out);
        if requests_lease {
            self.round += 1;
        }
    }

    /// Ends the lease with this number, whose timer has fired.
    pub fn end_lease(&mut self, lease_number: u64) {
        if let Some(lease) = &mut self.lease {
            lease.expire(lease_number);
        }
    }

    /// Ends the leases and fails all pending reads, because this node is no longer the leader. The failures name
    /// `leader` as the node to try instead.
    pub fn fail_all<M, R, T, V>(&mut self, leader: Option<NodeId>, out: &mut Effects<M, R, T, Output<V>>) {
        self.end_leases();
        let reason = Refusal::NotLeader(leader);
        // Treating every set of nodes as a quorum drains all the overlapping reads.
        let read_ids = self.asking.drain(..).chain(self.waiting.drain(..)).chain(self.overlap.take_confirmed(|_| true));
        out.outputs.extend(read_ids.map(|read_id| Output::Unreadable { read: read_id, why: reason }));
    }
}
