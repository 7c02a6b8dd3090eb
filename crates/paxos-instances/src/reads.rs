//! Linearizable reads without a leader. A node asks a quorum which slots they have received messages for, and serves
//! the read once it has learned all of those slots.
//!
//! Any value that was delivered to an application before the read started already had votes from a quorum. At least one
//! of those voters is among the nodes that reply, so the read reflects that value. The replies may also cover slots in
//! which no value has been chosen yet. The read waits for those too, and this node fills them if no other node does.
//!
//! A reply to a query from before a restart may cover too few slots. To rule out such replies, a node picks a new
//! *incarnation* number when it sends its first `Ask` after starting, and stores it in an `Incarnation` record. The
//! number is durable before any other node receives it.
//!
//! With [`Tuning::cumulative_replies`](paxos_messages::Tuning::cumulative_replies), a reply also counts for all reads
//! that this node started before the one that it answers. This is safe because the reply was sent after those reads had
//! started too. It must never count for a later read, which has to reflect values that were chosen after the reply was
//! sent. The node numbers its queries itself, so the order doesn't depend on the IDs that the application picks.

use alloc::collections::VecDeque;

use paxos_messages::{Slot, multi::Output};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::{Effects, Message, Record};

/// The quorum reads that this node has in progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Reads {
    /// The latest incarnation in which this node has sent a query.
    incarnation: u64,
    /// The number of queries since this node started.
    query_count: u64,
    /// Oldest first. With cumulative replies, each read has at least the replies of those after it.
    pending: VecDeque<PendingRead>,
    has_cumulative_replies: bool,
}

/// A read that is waiting for a quorum to reply or for slots to be learned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PendingRead {
    /// The ID that the application gave this read.
    id: u64,
    /// The sequence number of the `Ask` that was sent for this read.
    query: u64,
    replied: NodeSet,
    /// The slot after the highest one for which any node in `replied` has received a message.
    upto: Slot,
}

impl Reads {
    pub(crate) const fn new() -> Self {
        Self { incarnation: 0, query_count: 0, pending: VecDeque::new(), has_cumulative_replies: false }
    }

    /// Sets whether a reply also counts for earlier reads. Call this before the first read.
    pub(crate) const fn set_cumulative_replies(&mut self, is_enabled: bool) {
        self.has_cumulative_replies = is_enabled;
    }

    /// Starts a read and sends its query to the other members. `upto` is the slot after the highest one for which this
    /// node has received a message.
    pub(crate) fn start<V>(
        &mut self,
        read_id: u64,
        own_id: NodeId,
        upto: Slot,
        members: NodeSet,
        out: &mut Effects<V>,
    ) {
        // The first query since startup begins a new incarnation.
        if self.query_count == 0 {
            self.incarnation += 1;
            out.persist(Record::Incarnation(self.incarnation));
        }

        self.query_count += 1;
        let read = PendingRead { id: read_id, query: self.query_count, replied: NodeSet::only(own_id), upto };
        self.pending.push_back(read);
        self.send_query(self.query_count, members.without(own_id), out);
    }

    /// Records a peer's reply, unless it belongs to an earlier incarnation or to a finished read.
    pub(crate) fn on_reply(&mut self, from: NodeId, (incarnation, query): (u64, u64), upto: Slot, quorums: &Quorums) {
        if incarnation != self.incarnation {
            return;
        }
        let Ok(index) = self.pending.binary_search_by_key(&query, |read| read.query) else { return };

        if !self.has_cumulative_replies {
            let read = &mut self.pending[index];
            read.replied.insert(from);
            read.upto = read.upto.max(upto);
            return;
        }

        // Once a read has this peer's reply, so do all earlier ones. Each read is thus updated once for each peer.
        for read in self.pending.range_mut(..=index).rev().take_while(|read| !read.replied.contains(from)) {
            // Any one quorum is enough. Further replies would only make the read wait for newer writes.
            if !quorums.is_phase1(read.replied) {
                read.upto = read.upto.max(upto);
            }
            read.replied.insert(from);
        }
    }

    /// Reports `Readable` for each read that a quorum has replied to, once this node has learned all of its slots. With
    /// cumulative replies, reads finish in order, so that the work doesn't grow with the number of waiting reads.
    pub(crate) fn complete_ready<V>(&mut self, first_unlearned: Slot, quorums: &Quorums, out: &mut Effects<V>) {
        let try_complete = |read: &PendingRead, out: &mut Effects<V>| {
            let is_readable = read.upto <= first_unlearned && quorums.is_phase1(read.replied);
            if is_readable {
                out.emit(Output::Readable(read.id));
            }
            is_readable
        };

        if self.has_cumulative_replies {
            while self.pending.front().is_some_and(|read| try_complete(read, out)) {
                self.pending.pop_front();
            }
        } else {
            self.pending.retain(|read| !try_complete(read, out));
        }
    }

    /// Retransmits each pending read's query to the nodes that haven't replied. With cumulative replies, the newest
    /// query is enough.
    pub(crate) fn retransmit_queries<V>(&self, members: NodeSet, out: &mut Effects<V>) {
        let first_index = if self.has_cumulative_replies { self.pending.len().saturating_sub(1) } else { 0 };
        for read in self.pending.range(first_index..) {
            self.send_query(read.query, members.difference(read.replied), out);
        }
    }

    /// Sends an `Ask`. It waits for a sync, so that the incarnation number is durable first.
    fn send_query<V>(&self, query: u64, recipients: NodeSet, out: &mut Effects<V>) {
        if !recipients.is_empty() {
            out.send_after_sync(recipients, Message::Ask { incarnation: self.incarnation, question: query });
        }
    }

    /// Restores the incarnation number from an `Incarnation` record.
    pub(crate) fn replay_incarnation(&mut self, incarnation: u64) {
        assert!(self.incarnation < incarnation, "incarnation {incarnation} is recorded after {}", self.incarnation);
        self.incarnation = incarnation;
    }

    /// Returns the latest incarnation in which this node has sent a query, if there is one.
    pub(crate) fn recorded_incarnation(&self) -> Option<u64> {
        (self.incarnation > 0).then_some(self.incarnation)
    }
}
