//! Interprets the `partial` field of a `Fetch`, the request with which a learner catches up on missing values. The
//! field says what the requester already has.

use paxos_messages::Slot;

/// What the sender of a `Fetch` already has, so that the reply can omit it.
#[derive(Clone, Copy)]
pub(super) enum Held {
    /// The requester has nothing that the reply could omit.
    Nothing,
    /// The requester has this later slot's chosen value, or has requested it separately. The reply stops just before
    /// it.
    Value(Slot),
    /// The first `bytes` bytes of the snapshot that covers all slots below `upto`. The reply resumes after them.
    Snapshot { upto: Slot, bytes: u64 },
}

impl Held {
    /// Decodes the `partial` field. A byte count of 0 means that the slot refers to a value instead of a snapshot.
    pub(super) const fn from_partial(partial: Option<(Slot, u64)>) -> Self {
        match partial {
            None => Self::Nothing,
            Some((slot, 0)) => Self::Value(slot),
            Some((upto, bytes)) => Self::Snapshot { upto, bytes },
        }
    }

    /// Encodes this as the `partial` field.
    pub(super) const fn to_partial(self) -> Option<(Slot, u64)> {
        match self {
            Self::Nothing => None,
            Self::Value(slot) => Some((slot, 0)),
            Self::Snapshot { upto, bytes } => Some((upto, bytes)),
        }
    }
}
