//! A restarted node has forgotten how far its log is chosen, and without a leader it never finds out. So a driver can
//! store a *bookmark*: the position after the chosen entries. It needs no sync, because an older one is true as well.

use core::hash::{Hash, Hasher};

use paxos_messages::Slot;
use paxos_process::Value;

use crate::{Effects, Position, Replica};

/// The bookmark of an earlier run, until the node starts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Bookmark(Option<Position>);

impl Bookmark {
    pub(crate) const NONE: Self = Self(None);
}

impl<V: Value> Replica<V> {
    /// The position after the entries that this node knows to be chosen. With
    /// [early answers](Self::with_early_answers), they are stable too, because a bookmark after the end of the log has
    /// no effect.
    #[must_use]
    pub fn bookmark(&self) -> Option<Position> {
        self.log.position(self.stable_and_chosen()?)
    }

    /// Lets the node deliver the entries before an earlier [`bookmark`](Self::bookmark) when it starts. The bookmark
    /// must come from the same cluster. It has no effect if the log does not contain its position.
    #[must_use]
    pub const fn with_bookmark(mut self, bookmark: Position) -> Self {
        self.bookmark = Bookmark(Some(bookmark));
        self
    }

    /// A log with the same position has the same entries before it (§5.3, Log Matching).
    pub(crate) fn learn_from_bookmark(&mut self, out: &mut Effects<V>) {
        if let Some(Position { end, .. }) = self.bookmark.0.take().filter(|it| self.log.position(it.end) == Some(*it)) {
            self.learn_from_leader(end, end, Slot(0), out);
        }
    }
}

/// Adds nothing without a bookmark, because saved searches contain hashes of such replicas.
impl Hash for Bookmark {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.iter().for_each(|position| position.hash(state));
    }
}
