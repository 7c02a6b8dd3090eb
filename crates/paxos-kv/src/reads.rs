//! Reads that wait until the leader is confirmed.
//!
//! Another node may have replaced the leader, and the leader may not know this. So before the leader answers reads from
//! its own state, it asks a quorum whether it still leads. With a lease, this is not necessary. The replica of the log
//! makes this check ([`Request::Read`](paxos_messages::multi::Request::Read)). One confirmation is enough for all reads
//! that arrived before it was requested. Later reads need another one, and share it if they must wait for room.

use alloc::{collections::VecDeque, vec::Vec};
use core::hash::{Hash, Hasher};

use crate::Query;

/// Reads with their tokens.
type Group = Vec<(u64, Query)>;

/// The waiting reads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reads {
    /// Whether the last confirmation was allowed to overlap with others. Only the hash needs this.
    overlaps: bool,
    /// The number of requested confirmations. It is also the number of the last one.
    asked: u64,
    /// The numbers of the confirmations in progress, with their reads.
    confirming: VecDeque<(u64, Group)>,
    /// The reads that arrived later. They wait for the next confirmation.
    next: Group,
    /// The cost of answering all waiting reads. It is limited, because many reads are answered in one step.
    cost: usize,
}

impl Reads {
    pub(crate) const fn new() -> Self {
        Self { overlaps: false, asked: 0, confirming: VecDeque::new(), next: Vec::new(), cost: 0 }
    }

    /// Adds a read. Returns false if there is no room.
    pub(crate) fn push(&mut self, token: u64, query: Query) -> bool {
        let cost = cost(&query);
        let room = self.cost + cost <= MAX_COST;
        if room {
            self.cost += cost;
            self.next.push((token, query));
        }
        room
    }

    /// Starts a confirmation if reads wait for one, and if fewer than `most` are in progress. Returns its number.
    pub(crate) fn ask(&mut self, most: usize) -> Option<u64> {
        if self.next.is_empty() || most <= self.confirming.len() {
            return None;
        }
        self.overlaps = 1 < most;
        self.asked += 1;
        self.confirming.push_back((self.asked, core::mem::take(&mut self.next)));
        Some(self.asked)
    }

    /// Takes the reads that waited for this confirmation. With a new lease, it can end before earlier ones.
    pub(crate) fn confirmed(&mut self, number: u64) -> Group {
        let position = self.confirming.iter().position(|(asked, _)| *asked == number);
        let (_, confirmed) = position.and_then(|position| self.confirming.remove(position)).unwrap_or_default();
        self.cost -= confirmed.iter().map(|(_, query)| cost(query)).sum::<usize>();
        confirmed
    }

    /// Takes all waiting reads, because this node no longer leads.
    pub(crate) fn take_all(&mut self) -> Group {
        self.cost = 0;
        self.confirming.drain(..).flat_map(|(_, reads)| reads).chain(self.next.drain(..)).collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.confirming.iter().map(|(_, reads)| reads.len()).sum::<usize>() + self.next.len()
    }
}

/// With one confirmation at a time, only its reads count, because saved searches contain such hashes.
impl Hash for Reads {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.asked.hash(state);
        if self.overlaps {
            self.confirming.hash(state);
        } else {
            self.confirming.front().map_or(&[][..], |(_, reads)| reads).hash(state);
        }
        (&self.next, self.cost).hash(state);
    }
}

/// The cost of an answer. A single value needs no copy, because the answer shares the memory of the store. A page costs
/// more: its keys and values are shared too, but it is a new list of up to 1,024 entries.
fn cost(query: &Query) -> usize {
    match query {
        Query::Get { .. } => 1,
        Query::Range { .. } => 16,
        Query::Custom { query } => 64 + query.len() / 256,
    }
}

/// The maximum cost of all waiting reads: this many reads of one value.
const MAX_COST: usize = 1 << 16;
