//! A session and its open writes end when their client changes to another cluster.
//!
//! Each cluster counts its sessions from 1. So in another cluster, the same number belongs to another client, and a
//! write could get the stored answer of that client.

/// The number of times that a client has changed to another cluster. Sessions, slots and members have no meaning in
/// another era.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Era(pub(super) u64);

/// What becomes of a write that has no answer yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Send it in its session.
    Send,
    /// It has had no effect. Drop its session, and send it in a new one.
    NewSession,
    /// The earlier cluster may have executed it. Never send it again, and tell the caller [`REPLACED`].
    Unknown,
}

impl Fate {
    /// Call this before each attempt. `session` is the era of the connection that has opened the session. `connection`
    /// is the era of the connection for this attempt, or that of the client if it could not connect. `may_be_done` is
    /// about earlier attempts.
    pub fn of_write(session: Era, connection: Era, may_be_done: bool) -> Self {
        match (session == connection, may_be_done) {
            (true, _) => Self::Send,
            (false, false) => Self::NewSession,
            (false, true) => Self::Unknown,
        }
    }
}

/// Why a request has no result after the end of its era.
pub const REPLACED: &str = "the cluster that received the request has been replaced by another one";
