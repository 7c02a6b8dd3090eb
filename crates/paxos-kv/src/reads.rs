//! Holds linearizable reads until the leader has confirmed its leadership.
//!
//! A leader may have been replaced without knowing it. Before serving reads from its own state, it therefore checks
//! with a quorum that it is still the leader, unless it holds a lease. The log replica performs this check
//! ([`Request::Read`](paxos_messages::multi::Request::Read)). One confirmation covers all the reads that arrived before
//! it was requested. Later reads need a new confirmation, which they share if it cannot start immediately.

use alloc::{collections::VecDeque, vec::Vec};

use crate::Query;

/// Reads that share a confirmation, each with its request's token.
type ReadGroup = Vec<(u64, Query)>;

/// The reads that are waiting for a leadership confirmation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PendingReads {
    /// The ID of the latest confirmation, which is also the number of confirmations requested so far.
    last_id: u64,
    /// The confirmations in flight, each with its ID and its reads.
    confirming: VecDeque<(u64, ReadGroup)>,
    /// The reads that have arrived since the latest confirmation was requested, and must wait for the next one.
    next_group: ReadGroup,
    /// The total cost of serving all pending reads. It is limited because many reads are served in a single step.
    total_cost: usize,
}

impl PendingReads {
    pub(crate) const fn new() -> Self {
        Self { last_id: 0, confirming: VecDeque::new(), next_group: Vec::new(), total_cost: 0 }
    }

    /// Adds a read. Returns false if that would exceed the cost limit.
    pub(crate) fn push(&mut self, token: u64, query: Query) -> bool {
        let cost = query_cost(&query);
        if self.total_cost + cost > MAX_TOTAL_COST {
            return false;
        }

        self.total_cost += cost;
        self.next_group.push((token, query));
        true
    }

    /// Starts a confirmation and returns its ID, provided that some reads need one and fewer than `max_inflight`
    /// confirmations are in flight.
    pub(crate) fn start_confirmation(&mut self, max_inflight: usize) -> Option<u64> {
        if self.next_group.is_empty() || self.confirming.len() >= max_inflight {
            return None;
        }

        self.last_id += 1;
        self.confirming.push_back((self.last_id, core::mem::take(&mut self.next_group)));
        Some(self.last_id)
    }

    /// Removes a finished confirmation and returns its reads. With a new lease, a confirmation can finish before
    /// earlier ones.
    pub(crate) fn finish_confirmation(&mut self, id: u64) -> ReadGroup {
        let position = self.confirming.iter().position(|(group_id, _)| *group_id == id);
        let (_, reads) = position.and_then(|position| self.confirming.remove(position)).unwrap_or_default();
        self.total_cost -= reads.iter().map(|(_, query)| query_cost(query)).sum::<usize>();
        reads
    }

    /// Removes and returns all pending reads. Called when this node is no longer the leader.
    pub(crate) fn take_all(&mut self) -> ReadGroup {
        self.total_cost = 0;
        self.confirming.drain(..).flat_map(|(_, reads)| reads).chain(self.next_group.drain(..)).collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.confirming.iter().map(|(_, reads)| reads.len()).sum::<usize>() + self.next_group.len()
    }
}

/// Estimates the cost of serving a query. A single value is cheap, because the response shares the store's memory. A
/// page shares its keys and values too, but needs a new list of up to 1,024 entries.
fn query_cost(query: &Query) -> usize {
    match query {
        Query::Get { .. } => GET_COST,
        Query::Range { .. } => RANGE_COST,
        Query::Custom { query } => CUSTOM_BASE_COST + query.len() / CUSTOM_BYTES_PER_COST_UNIT,
    }
}

const GET_COST: usize = 1;
const RANGE_COST: usize = 16;
const CUSTOM_BASE_COST: usize = 64;
const CUSTOM_BYTES_PER_COST_UNIT: usize = 256;

/// The maximum total cost of the pending reads, where reading a single value costs 1.
const MAX_TOTAL_COST: usize = 1 << 16;
