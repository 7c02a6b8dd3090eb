//! A batch of proposals for consecutive slots. An acceptor responds to the batch with one message and writes one record
//! for it.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::{fmt, ops::Range};

use super::{Entry, Message, Record};
use crate::{Ballot, Slot, Vote};

/// One or more proposals for consecutive slots in the same ballot.
///
/// Clones share the values, so a single copy serves the message, the record and the logs of all roles.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Proposals<V> {
    /// The slot of the first proposal.
    first: Slot,
    ballot: Ballot,
    /// The votes for these proposals. Each one repeats the ballot, because acceptors store votes in this form.
    votes: Arc<Vec<Vote<Entry<V>>>>,
}

impl<V> Proposals<V> {
    /// Creates proposals for these values, starting at `first_slot`. Returns `None` if there are no values or if they
    /// would run past the end of the log.
    pub fn new(first_slot: Slot, ballot: Ballot, values: impl IntoIterator<Item = Entry<V>>) -> Option<Self> {
        let votes: Vec<_> = values.into_iter().map(|value| Vote { ballot, value }).collect();
        let is_valid = !votes.is_empty() && first_slot.after(votes.len()) < Slot::END;
        is_valid.then(|| Self { first: first_slot, ballot, votes: Arc::new(votes) })
    }

    /// The ballot of all proposals.
    #[must_use]
    pub const fn ballot(&self) -> Ballot {
        self.ballot
    }

    /// The slots of the proposals.
    #[must_use]
    pub fn slots(&self) -> Range<Slot> {
        self.first..self.first.after(self.votes.len())
    }

    /// The votes for these proposals, in slot order.
    #[must_use]
    pub const fn votes(&self) -> &Arc<Vec<Vote<Entry<V>>>> {
        &self.votes
    }

    /// The slots and their values.
    pub fn iter(&self) -> impl Iterator<Item = (Slot, &Entry<V>)> {
        self.first.and_later().zip(self.votes.iter().map(|vote| &vote.value))
    }
}

/// Displayed as the ballot, the slots and the values: `b1.1 s0..s2 a b`.
impl<V: fmt::Display> fmt::Display for Proposals<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Range { start, end } = self.slots();
        write!(f, "{} {start}..{end}", self.ballot)?;
        self.iter().try_for_each(|(_, value)| write!(f, " {value}"))
    }
}

/// Serialises as the first slot, the ballot and the values, so the ballot is written only once.
#[cfg(feature = "serde")]
impl<V: serde::Serialize> serde::Serialize for Proposals<V> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let values: Vec<_> = self.iter().map(|(_, value)| value).collect();
        (self.first, self.ballot, values).serialize(serializer)
    }
}

/// Rejects a batch that [`Proposals::new`] would reject.
#[cfg(feature = "serde")]
impl<'de, V: serde::Deserialize<'de>> serde::Deserialize<'de> for Proposals<V> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (first_slot, ballot, values) = <(Slot, Ballot, Vec<Entry<V>>)>::deserialize(deserializer)?;
        Self::new(first_slot, ballot, values)
            .ok_or_else(|| serde::de::Error::custom("the list of proposals is empty or runs past the end of the log"))
    }
}

impl<V: Clone> Message<V> {
    /// Splits a batched message into one `Accept` or `Accepted` for each slot. Returns `None` for any other message.
    pub fn parts(&self) -> Option<Box<dyn Iterator<Item = Self> + '_>> {
        match self {
            Self::AcceptAll { proposals, chosen } => {
                let ballot = proposals.ballot;
                let chosen = *chosen;
                let to_accept =
                    move |(slot, value): (_, &Entry<V>)| Self::Accept { ballot, slot, value: value.clone(), chosen };
                Some(Box::new(proposals.iter().map(to_accept)))
            }
            Self::AcceptedAll { ballot, from, until } => {
                let slots = from.and_later().take_while(|slot| *slot < *until);
                Some(Box::new(slots.map(|slot| Self::Accepted { ballot: *ballot, slot })))
            }
            _ => None,
        }
    }
}

impl<V: Clone> Record<V> {
    /// Splits a batched record into one `Accepted` for each slot. Returns `None` for any other record.
    pub fn parts(&self) -> Option<impl Iterator<Item = Self>> {
        let Self::AcceptedAll(proposals) = self else { return None };
        let votes = proposals.first.and_later().zip(&*proposals.votes);
        Some(votes.map(|(slot, vote)| Self::Accepted(slot, vote.clone())))
    }
}
