//! Deprecated names of renamed methods. Programs that use them still compile, with a warning.

use paxos_process::Value;

use crate::multi::Acceptor;

impl<V: Value> Acceptor<V> {
    /// A deprecated alias for [`is_recovering`](Self::is_recovering).
    #[deprecated(note = "renamed to `is_recovering`")]
    #[must_use]
    pub const fn is_mute(&self) -> bool {
        self.is_recovering()
    }
}
