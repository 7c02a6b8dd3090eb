//! Detects a node that was restarted from an old copy of its data.
//!
//! A [`Past`] is a summary of what a node has stored on its disk. Nodes exchange these summaries, and a node is stopped
//! if a peer can prove that it once stored more than it has now. This file computes the `Past` of a replica, and what
//! each message proves about its sender.
//!
//! A node's term never decreases. Its log can get shorter, but within one term it keeps every entry that it has
//! acknowledged to the leader. Until it has acknowledged them, its log may end with entries from earlier terms that the
//! leader will replace. The `Past` therefore also includes the term of the last entry, and a leader's messages show
//! where the entries of that leader start.

use paxos_messages::{Slot, multi::Entry};
use paxos_process::{NodeId, Past, Value};

use crate::{Message, Position, Replica, Term};

impl<V: Value> Replica<V> {
    /// What this node's durable state proves about `node`, which may be this node itself.
    pub(crate) fn summary_of(&self, node: NodeId) -> Past {
        if node == self.id {
            let last = self.log.last();
            past_with_log(self.term, last.end).merge(past_with_entry_before(last))
        } else if self.voted == Some(node) {
            past_with_log(self.term, Slot(0)) // a candidate records its term before it requests votes
        } else {
            Past::NONE
        }
    }

    /// Checks that the sender of `message` has the committed entries, as every leader must (§5.4.3, Leader
    /// Completeness).
    ///
    /// A leader that runs on an old copy of its data may be missing some. This node would then acknowledge entries that
    /// it doesn't have, and would later appear to be the old copy itself. Terms never decrease along a log, so the
    /// check also works for entries that a snapshot has replaced.
    ///
    /// # Panics
    ///
    /// Panics if the leader's entry in a committed slot has a higher term than this node's last committed entry.
    pub(crate) fn check_leader_completeness(&self, message: &Message<V>) {
        if let Some(leader_position) = message.last_position_up_to(self.chosen)
            && leader_position.end > Slot(0)
            && message.term() >= Some(self.term)
            && let Some(commit_position) = self.log.position(self.chosen)
        {
            let slot = Slot(leader_position.end.0 - 1);
            assert!(
                leader_position.term <= commit_position.term,
                "Agreement: {slot} is chosen, but its entry would be overwritten"
            );
        }
    }
}

impl<V> Message<V> {
    /// What this message proves about its sender's durable state.
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::Appended { term, matched, .. } => past_with_log(*term, *matched),
            // A leader sends entries before they reach its own disk, so these messages prove only that its term is
            // durable.
            Self::AppendEntries { term, .. } | Self::AppendAll { term, .. } => {
                let last_position = self.last_position_up_to(Slot(u64::MAX));
                past_with_log(*term, Slot(0)).merge(last_position.map_or(Past::NONE, past_with_entry_before))
            }
            Self::RequestVote { term, .. }
            | Self::Vote { term }
            | Self::InstallSnapshot { term, .. }
            | Self::InstallSnapshotAndMembers { term, .. }
            | Self::Received { term, .. }
            | Self::TimeoutNow { term } => past_with_log(*term, Slot(0)),
            // These messages may be sent before the record of their term is synced.
            Self::PreVote { .. } | Self::Willing { .. } | Self::Refused { .. } | Self::Behind { .. } => Past::NONE,
            Self::Hello(_) => Past::NONE,
        }
    }

    /// The last position in the leader's log that this message reveals, ignoring any beyond slot `end`.
    fn last_position_up_to(&self, end: Slot) -> Option<Position> {
        // The position after those of `entries` that lie below `end`, or `None` if the entries start beyond it.
        let last_position_in = |before: Position, entries: &[(Term, Entry<V>)]| {
            let entry_count = end.0.checked_sub(before.end.0)?.min(entries.len() as u64);
            let term = entries[..entry_count as usize].last().map_or(before.term, |(term, _)| *term);
            Some(Position { term, end: Slot(before.end.0 + entry_count) })
        };

        match self {
            Self::AppendEntries { before, entry, .. } => last_position_in(*before, entry.as_slice()),
            Self::AppendAll { before, entries, .. } => last_position_in(*before, entries),
            Self::InstallSnapshot { last: last_term, part, .. }
            | Self::InstallSnapshotAndMembers { last: last_term, part, .. } => {
                last_position_in(Position { term: *last_term, end: part.upto }, &[])
            }
            Self::PreVote { .. }
            | Self::Willing { .. }
            | Self::RequestVote { .. }
            | Self::Vote { .. }
            | Self::Refused { .. }
            | Self::Appended { .. }
            | Self::Behind { .. }
            | Self::Received { .. }
            | Self::TimeoutNow { .. }
            | Self::Hello(_) => None,
        }
    }
}

/// The fact that the leader of the position's term wrote the entry just before that position.
const fn past_with_entry_before(position: Position) -> Past {
    Past::entry(position.term.0, position.end.0.saturating_sub(1))
}

/// The fact that a node has stored `term`, and its log up to slot `end`.
const fn past_with_log(term: Term, end: Slot) -> Past {
    Past::voted(term.0, None, end.0)
}
