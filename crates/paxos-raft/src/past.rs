//! What a replica and its messages prove about the disk of a node: see [`Past`].
//!
//! The term of a node only grows. Its log can become shorter, but within one term it keeps all entries that the node has
//! confirmed to the leader. Before that, its log can end with entries of earlier terms that the leader then replaces. So
//! the past also has the term of the last entry, and the messages of a leader show where its entries begin.

use paxos_messages::Slot;
use paxos_process::{NodeId, Past, Value};

use crate::{Message, Replica, Term};

impl<V: Value> Replica<V> {
    pub(crate) fn past_of(&self, node: NodeId) -> Past {
        if node == self.id {
            let last = self.log.last();
            stored(self.term, last.end).merge(Past::entry(last.term.0, last.end.0.saturating_sub(1)))
        } else if self.voted == Some(node) {
            stored(self.term, Slot(0)) // a candidate records its term before it asks for votes
        } else {
            Past::NONE
        }
    }
}

impl<V> Message<V> {
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::Appended { term, matched, .. } => stored(*term, *matched),
            // A leader sends its entries before they are on its own disk. So its messages prove only its term.
            Self::AppendEntries { term, before, entry: Some((of, _)), .. } => {
                stored(*term, Slot(0)).merge(Past::entry(of.0, before.end.0))
            }
            Self::RequestVote { term, .. }
            | Self::Vote { term }
            | Self::AppendEntries { term, .. }
            | Self::AppendAll { term, .. }
            | Self::InstallSnapshot { term, .. }
            | Self::InstallSnapshotAndMembers { term, .. }
            | Self::Received { term, .. }
            | Self::TimeoutNow { term } => stored(*term, Slot(0)),
            // These messages do not wait for the record of their term.
            Self::PreVote { .. } | Self::Willing { .. } | Self::Refused { .. } | Self::Behind { .. } => Past::NONE,
        }
    }
}

const fn stored(term: Term, end: Slot) -> Past {
    Past::voted(term.0, None, end.0)
}
