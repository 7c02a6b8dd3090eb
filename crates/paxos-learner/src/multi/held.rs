//! The meanings of the field `partial` in a `Fetch`.

use paxos_messages::Slot;

/// What the sender of a `Fetch` already has, so that the answer can leave it out.
#[derive(Clone, Copy)]
pub(super) enum Held {
    Nothing,
    /// The chosen value of this later slot. The answer ends before it.
    Value(Slot),
    /// The first `bytes` bytes of the snapshot of all slots below `upto`. The answer continues after them.
    Snapshot {
        upto: Slot,
        bytes: u64,
    },
}

impl Held {
    pub(super) const fn from_field(partial: Option<(Slot, u64)>) -> Self {
        match partial {
            None => Self::Nothing,
            Some((slot, 0)) => Self::Value(slot),
            Some((upto, bytes)) => Self::Snapshot { upto, bytes },
        }
    }

    pub(super) const fn to_field(self) -> Option<(Slot, u64)> {
        match self {
            Self::Nothing => None,
            Self::Value(slot) => Some((slot, 0)),
            Self::Snapshot { upto, bytes } => Some((upto, bytes)),
        }
    }
}
