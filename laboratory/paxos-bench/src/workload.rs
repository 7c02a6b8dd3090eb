//! The requests of the clients: their number, their keys and their kind.

use serde::{Deserialize, Serialize};

/// The requests of all clients together.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Workload {
    /// The times at which operations are due.
    pub arrivals: Arrivals,
    /// The number of clients in all regions together. Each client has one operation at a time.
    pub clients: usize,
    /// The node that clients ask first. With `None`, they ask the nearest node. A follower redirects them to the
    /// leader.
    pub ask: Option<u8>,
    /// The number of keys.
    pub keys: u64,
    /// Whether each region has its own keys, which no other region uses. Then `keys` is the number of keys of each
    /// region.
    pub local: bool,
    /// Whether the keys are divided among the clients, with at least one for each. Then only `conflict` causes
    /// conflicts, whatever the number of clients is.
    #[serde(default)]
    pub private: bool,
    /// The exponent of Zipf's law, which says how unevenly keys are used (Gray and others, 1994). With 0, all keys are
    /// used equally often. With 0.99, a few keys are used very often, like the most common words of a text.
    pub zipf: f64,
    /// The percentage of operations that use the one key that all clients share.
    pub conflict: f64,
    /// The percentage of operations that are reads.
    pub reads: f64,
    /// How the nodes answer reads.
    pub read: Reads,
    /// The size of a value in bytes.
    pub payload: usize,
}

/// The times at which operations are due.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// As soon as the client has the answer to its previous operation: a *closed* loop. A slow store gets fewer
    /// requests.
    Closed,
    /// At random times, with this mean number per second: an *open* loop, like many independent users.
    Poisson(f64),
    /// At regular times, with this number per second.
    Constant(f64),
    /// As in a closed loop, but only this number of operations in total. The measurement ends with the last answer.
    Counted(u64),
}

/// A way to read. Registers have only one: every read asks a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// A node answers from its own state, after a quorum has confirmed that this state is current. If the protocol has
    /// a leader, only the leader can do this.
    Confirmed,
    /// Like `Confirmed`, but a confirmation is valid for a limited time. Only protocols with a leader have such leases.
    Leased,
    /// The read is a command in the log, like a write.
    Logged,
    /// Any node answers from its own state, which may be old. These reads are not linearizable, and they are not
    /// checked.
    Stale,
}

impl Workload {
    /// Whether at most about a tenth of the operations meet another one on their key.
    pub(crate) fn has_few_conflicts(&self) -> bool {
        self.conflict == 0.0 && (self.private || self.zipf == 0.0 && 10 * self.clients as u64 <= self.keys)
    }

    /// The number of keys from which a client draws, without the one that all clients share.
    pub(crate) const fn keys_of_a_client(&self) -> u64 {
        if self.private { self.keys.div_ceil(self.clients as u64) } else { self.keys }
    }
}

impl Default for Workload {
    /// One client in a closed loop. It writes values of 16 bytes to a thousand keys.
    fn default() -> Self {
        Self {
            arrivals: Arrivals::Closed,
            clients: 1,
            ask: None,
            keys: 1_000,
            local: false,
            private: false,
            zipf: 0.0,
            conflict: 0.0,
            reads: 0.0,
            read: Reads::Confirmed,
            payload: 16,
        }
    }
}
