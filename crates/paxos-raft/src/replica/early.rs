//! A follower answers heartbeats while its disk syncs newer entries, so that reads do not wait for this sync.
//!
//! The answer to a heartbeat is `Appended`, which claims that a term and some slots are stable. So a follower must know
//! what its disk has. It finds out as a leader does: it also sends each `Appended` to itself, and this message waits
//! for the sync. An early answer only repeats what such a message has claimed in the same term. Within a term, no
//! leader replaces these entries.

use core::hash::{Hash, Hasher};

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Replica, Term};

/// What this node knows about its own disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stable {
    is_on: bool,
    /// The highest `term` and `matched` of an `Appended` from this node to itself.
    confirmed: Option<(Term, Slot)>,
}

impl Stable {
    pub(crate) const OFF: Self = Self { is_on: false, confirmed: None };
}

impl<V: Value> Replica<V> {
    /// With `true`, a follower answers heartbeats without waiting for its disk. Use this if the driver goes on during a
    /// sync. The follower then sends more messages to itself, and [`bookmark`](Self::bookmark) covers only stable
    /// entries. The nodes of a cluster need not agree on this.
    #[must_use]
    pub const fn with_early_answers(mut self, is_on: bool) -> Self {
        self.stable.is_on = is_on;
        self
    }

    /// Sees each message before the handlers of the paper. Returns true if it is a heartbeat, and this node has
    /// answered it.
    #[inline]
    pub(crate) fn answers_early(&mut self, from: NodeId, message: &Message<V>, out: &mut Effects<V>) -> bool {
        match *message {
            Message::Appended { term, matched, .. } if self.stable.is_on && from == self.id => {
                self.stable.confirmed = self.stable.confirmed.max(Some((term, matched)));
                false
            }
            Message::AppendEntries { term, before, entry: None, chosen, everywhere, round }
                if let Some(matched) = self.stable_end().filter(|end| term == self.term && before.end <= *end) =>
            {
                self.follow(from, out);
                out.send(NodeSet::only(from), Message::Appended { term, matched, round });
                self.learn_from_leader(matched, chosen, everywhere, out);
                true
            }
            _ => false,
        }
    }

    /// The receivers of an `Appended` for the leader.
    pub(crate) const fn receivers_of_answer(&self, leader: NodeId) -> NodeSet {
        if self.stable.is_on { NodeSet::only(leader).with(self.id) } else { NodeSet::only(leader) }
    }

    /// The slot after the chosen entries that a restart will find. Without early answers, a replica does not know its
    /// disk, and takes all entries for stable.
    pub(crate) fn stable_and_chosen(&self) -> Option<Slot> {
        if self.stable.is_on { self.stable_end().map(|end| end.min(self.chosen)) } else { Some(self.chosen) }
    }

    /// If the current term is stable: the slot after the stable entries that its leader has too.
    fn stable_end(&self) -> Option<Slot> {
        self.stable.confirmed.filter(|(term, _)| *term == self.term).map(|(_, end)| end)
    }
}

/// Adds nothing without early answers, because saved searches contain hashes of such replicas.
impl Hash for Stable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.is_on {
            self.confirmed.hash(state);
        }
    }
}
