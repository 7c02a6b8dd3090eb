//! Numbers the periods, called *eras*, in which a client talks to one cluster. When the client switches to another
//! cluster, its session and the writes in flight end with the era.
//!
//! Every cluster numbers its sessions from 1. In another cluster, the same session number belongs to a different
//! client, so a write could receive the response that was stored for that client.

/// Counts how often a client has switched to another cluster. Sessions, slots and members are meaningful only within
/// one era.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Era(pub(super) u64);

impl Era {
    /// The era that follows this one.
    pub(super) const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// What a client does with a write that hasn't received a response yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteAction {
    /// Send the write in its current session.
    Send,
    /// The write has had no effect. Drop its session and retry the write in a new one.
    RetryInNewSession,
    /// The previous cluster may have executed the write. Never retry it, and report [`CLUSTER_REPLACED_ERROR`] to the
    /// caller.
    ReportUnknown,
}

impl WriteAction {
    /// Decides what to do with a write. Call this before each attempt.
    ///
    /// `session_era` is the era of the connection that opened the session. `connection_era` is the era of this
    /// attempt's connection, or the client's current era if it couldn't connect. `may_have_executed` says whether an
    /// earlier attempt may have taken effect.
    pub fn decide(session_era: Era, connection_era: Era, may_have_executed: bool) -> Self {
        match (session_era == connection_era, may_have_executed) {
            (true, _) => Self::Send,
            (false, false) => Self::RetryInNewSession,
            (false, true) => Self::ReportUnknown,
        }
    }
}

/// The error message for a request whose era ended before it had a result.
pub const CLUSTER_REPLACED_ERROR: &str = "the cluster that received the request has been replaced by another one";
