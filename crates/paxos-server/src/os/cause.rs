//! Why a node has ended, as a value. The node writes it into the last line of its log, beside the message for the
//! operator.

use serde::{Deserialize, Serialize};

/// Why a node has failed, as far as this decides whether it is started again. In a log in JSON, it is the field
/// `cause`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Cause {
    /// The node cannot listen at its address for peers, usually because another program uses the port.
    PortTaken,
    /// Its data are an old copy.
    OldCopy,
    /// It disagrees with other nodes about what is chosen. Its directory may have the only copy of acknowledged writes.
    Disagreement,
    /// It has lost its data, and its protocol has no recovery rule for this.
    NoRecovery,
    /// Any other cause, or none.
    #[default]
    #[serde(other)]
    Other,
}

/// Words in the error of [`Cause::PortTaken`]. Released tools, and callers of `is_port_taken`, look for them in the
/// last words of a node, so they cannot change.
pub(crate) const CANNOT_LISTEN: &str = "cannot listen on";

/// The same for [`Cause::NoRecovery`] and `must_stay_down`.
pub(crate) const MUST_STAY_DOWN: &str = "must stay down permanently";
