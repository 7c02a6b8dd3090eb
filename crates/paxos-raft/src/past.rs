//! What a replica and its messages prove about the disk of a node: see [`Past`].
//!
//! The term of a node only grows. Its log can become shorter, but within one term it keeps all entries that the node
//! has confirmed to the leader. Before that, its log can end with entries of earlier terms that the leader then
//! replaces. So the past also has the term of the last entry, and the messages of a leader show where its entries
//! begin.

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, Past, Value};

use crate::{Message, Position, Replica, Term};

impl<V: Value> Replica<V> {
    pub(crate) fn past_of(&self, node: NodeId) -> Past {
        if node == self.id {
            let last = self.log.last();
            stored(self.term, last.end).merge(entry_before(last))
        } else if self.voted == Some(node) {
            stored(self.term, Slot(0)) // a candidate records its term before it asks for votes
        } else {
            Past::NONE
        }
    }

    /// Checks that the sender of `message` has the chosen entries, as each leader must (§5.4.3, Leader Completeness). A
    /// leader with an old copy of its data may not. This node would then confirm entries that it does not have, and
    /// would later look like the old copy itself. Terms never fall along a log, so this also works for entries in a
    /// snapshot.
    ///
    /// # Panics
    ///
    /// If a chosen slot has a higher term in the log of the leader than the last chosen entry of this node.
    pub(crate) fn check_leader(&self, message: &Message<V>) {
        if let Some(shown) = message.position_up_to(self.chosen).filter(|it| Slot(0) < it.end)
            && Some(self.term) <= message.term()
            && let Some(own) = self.log.position(self.chosen)
        {
            let slot = Slot(shown.end.0 - 1);
            assert!(shown.term <= own.term, "Agreement: {slot} is chosen, but its entry would be overwritten");
        }
    }
}

impl<V> Message<V> {
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::Appended { term, matched, .. } => stored(*term, *matched),
            // A leader sends its entries before they are on its own disk. So its messages prove only its term.
            Self::AppendEntries { term, .. } | Self::AppendAll { term, .. } => {
                stored(*term, Slot(0)).merge(self.position_up_to(Slot(u64::MAX)).map_or(Past::NONE, entry_before))
            }
            Self::RequestVote { term, .. }
            | Self::Vote { term }
            | Self::InstallSnapshot { term, .. }
            | Self::InstallSnapshotAndMembers { term, .. }
            | Self::Received { term, .. }
            | Self::TimeoutNow { term } => stored(*term, Slot(0)),
            // These messages do not wait for the record of their term.
            Self::PreVote { .. } | Self::Willing { .. } | Self::Refused { .. } | Self::Behind { .. } => Past::NONE,
        }
    }

    /// The last position in the log of a leader that this message shows, and that does not end after `end`.
    fn position_up_to(&self, end: Slot) -> Option<Position> {
        let among = |before: Position, entries: &[(Term, Entry<V>)]| {
            let count = end.0.checked_sub(before.end.0)?.min(entries.len() as u64);
            let term = entries[..count as usize].last().map_or(before.term, |(term, _)| *term);
            Some(Position { term, end: Slot(before.end.0 + count) })
        };
        match self {
            Self::AppendEntries { before, entry, .. } => among(*before, entry.as_slice()),
            Self::AppendAll { before, entries, .. } => among(*before, entries),
            Self::InstallSnapshot { last, part, .. } | Self::InstallSnapshotAndMembers { last, part, .. } => {
                among(Position { term: *last, end: part.upto }, &[])
            }
            Self::PreVote { .. }
            | Self::Willing { .. }
            | Self::RequestVote { .. }
            | Self::Vote { .. }
            | Self::Refused { .. }
            | Self::Appended { .. }
            | Self::Behind { .. }
            | Self::Received { .. }
            | Self::TimeoutNow { .. } => None,
        }
    }
}

const fn entry_before(position: Position) -> Past {
    Past::entry(position.term.0, position.end.0.saturating_sub(1))
}

const fn stored(term: Term, end: Slot) -> Past {
    Past::voted(term.0, None, end.0)
}
