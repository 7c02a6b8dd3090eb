//! Translates the requests and outputs of a replicated log for the safety checkers, such as the simulator and the model
//! checker. All protocols that keep a log use these methods to implement [`Observed`](crate::Observed).

use super::{Entry, Output, Request};
use crate::Fact;

impl<V> Request<V> {
    /// The log entry that this request proposes, or `None` if it proposes nothing.
    pub fn wanted(&self) -> Option<Entry<V>>
    where
        V: Clone,
    {
        match self {
            Self::Propose(value) => Some(Entry::Command(value.clone())),
            Self::Read(_) | Self::Compact { .. } | Self::Campaign | Self::Transfer(_) => None,
        }
    }

    /// The application's ID for the read, if this request is a read.
    pub const fn read(&self) -> Option<u64> {
        match self {
            Self::Read(read_id) => Some(*read_id),
            Self::Propose(_) | Self::Compact { .. } | Self::Campaign | Self::Transfer(_) => None,
        }
    }
}

impl<V> Output<V> {
    /// The safety-relevant [`Fact`] that this output reports. Returns `None` for leader changes and rejections.
    pub fn fact(&self) -> Option<Fact<Entry<V>>>
    where
        V: Clone,
    {
        match self {
            Self::Chosen { slot, value } => Some(Fact::Learned { slot: *slot, value: value.clone() }),
            Self::Installed { upto, .. } => Some(Fact::Installed { upto: *upto }),
            Self::Readable(read_id) => Some(Fact::Answered { read: *read_id }),
            Self::Leads { .. } | Self::Follows { .. } | Self::Refused { .. } | Self::Unreadable { .. } => None,
        }
    }
}
