//! The machine-readable reason why a node exited. The node writes it in the last line of its log, next to the message
//! for the operator.

use serde::{Deserialize, Serialize};

/// Why a node failed, in enough detail to decide whether to restart it. It appears as the `cause` field in a JSON log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Cause {
    /// The node can't listen on its peer address, usually because another program is using the port.
    PortTaken,
    /// The node's data has been rolled back to an old copy.
    OldCopy,
    /// The node disagrees with other nodes about what was chosen. Its directory may hold the only copy of acknowledged
    /// writes.
    Disagreement,
    /// The node has lost its data, and can't recover it. Either its protocol has no rule for that, or the node is a
    /// learner or may have started a second cluster.
    NoRecovery,
    /// Any other cause, or none.
    #[default]
    #[serde(other)]
    Other,
}

/// Text that appears in the error message for [`Cause::PortTaken`]. It must not change, because released tools and
/// `Cause::from_message` search for it in a node's last log message.
pub(crate) const CANNOT_LISTEN_ERROR: &str = "cannot listen on";

/// Text that appears in the error message if the protocol has no recovery rule. It must not change either, because
/// released tools and `Cause::from_message` search for it.
pub(crate) const MUST_STAY_DOWN_ERROR: &str = "must stay down permanently";
