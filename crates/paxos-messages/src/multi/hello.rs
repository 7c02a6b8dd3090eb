//! The message with which the replicas of a log compare their settings.

use alloc::string::String;
use core::fmt;

/// "These are my settings." A new replica on a `Driver` sends this before it listens to a peer, because it may have
/// been given other settings than the rest of the cluster, such as the current members instead of the initial ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Hello {
    /// The sender's ID, initial members and quorums, in the same format as in its `Identity` record.
    pub identity: String,
    /// Whether the sender's log contains a membership change.
    pub has_changed: bool,
    /// Whether this replies to the receiver's `Hello`. If not, the receiver replies with its own.
    pub is_reply: bool,
}

impl fmt::Display for Hello {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.is_reply { "Hello back" } else { "Hello" };
        write!(f, "{name} from {}", self.identity.escape_debug())
    }
}
