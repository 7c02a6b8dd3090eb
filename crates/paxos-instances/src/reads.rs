//! Linearizable reads without a leader. A node asks a quorum which slots they have received messages for, and serves
//! the read once it has learned all of those slots.
//!
//! Any value that was delivered to an application before the read started already had votes from a quorum. At least one
//! of those voters is among the nodes that reply, so the read reflects that value. The replies may also cover slots in
//! which no value has been chosen yet. The read waits for those too, and this node fills them if no other node does.
//!
//! A reply to a query from before a restart may cover too few slots. To rule out such replies, a node picks a new
//! *incarnation* number (`life` in the messages) when it sends its first `Ask` after starting. The number is durable
//! before any other node receives it.

use alloc::vec::Vec;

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
    pending: Vec<PendingRead>,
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
        Self { incarnation: 0, query_count: 0, pending: Vec::new() }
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
            out.persist(Record::Life(self.incarnation));
        }

        self.query_count += 1;
        self.pending.push(PendingRead { id: read_id, query: self.query_count, replied: NodeSet::only(own_id), upto });
        self.send_query(self.query_count, members.without(own_id), out);
    }

    /// Records a peer's reply, unless it belongs to an earlier incarnation or to a finished read.
    pub(crate) fn on_reply(&mut self, from: NodeId, (incarnation, query): (u64, u64), upto: Slot) {
        let is_current_incarnation = incarnation == self.incarnation;
        let matching_read = self.pending.iter_mut().find(|read| is_current_incarnation && read.query == query);
        if let Some(read) = matching_read {
            read.replied.insert(from);
            read.upto = read.upto.max(upto);
        }
    }

    /// Reports `Readable` for each read that a quorum has replied to, once this node has learned all of its slots.
    pub(crate) fn complete_ready<V>(&mut self, first_unlearned: Slot, quorums: &Quorums, out: &mut Effects<V>) {
        self.pending.retain(|read| {
            let is_readable = read.upto <= first_unlearned && quorums.is_phase1(read.replied);
            if is_readable {
                out.emit(Output::Readable(read.id));
            }
            !is_readable
        });
    }

    /// Retransmits each pending read's query to the nodes that haven't replied.
    pub(crate) fn retransmit_queries<V>(&self, members: NodeSet, out: &mut Effects<V>) {
        for read in &self.pending {
            self.send_query(read.query, members.difference(read.replied), out);
        }
    }

    /// Sends an `Ask`. It waits for a sync, so that the incarnation number is durable first.
    fn send_query<V>(&self, query: u64, recipients: NodeSet, out: &mut Effects<V>) {
        if !recipients.is_empty() {
            out.send_after_sync(recipients, Message::Ask { life: self.incarnation, question: query });
        }
    }

    /// Restores the incarnation number from a `Life` record.
    pub(crate) fn replay_incarnation(&mut self, incarnation: u64) {
        assert!(self.incarnation < incarnation, "life {incarnation} is recorded after life {}", self.incarnation);
        self.incarnation = incarnation;
    }

    /// Returns the latest incarnation in which this node has sent a query, if there is one.
    pub(crate) fn recorded_incarnation(&self) -> Option<u64> {
        (self.incarnation > 0).then_some(self.incarnation)
    }
}
