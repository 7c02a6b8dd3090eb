//! Describes the load that clients put on the store: how many requests they send, when, of what kind and for which
//! keys.

use serde::{Deserialize, Serialize};

/// The combined load of all clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Workload {
    /// When operations are due.
    pub arrivals: Arrivals,
    /// The total number of clients across all regions. Each client has one operation in progress at a time.
    pub clients: usize,
    /// The node that clients contact first, or `None` for each client's nearest node. A follower redirects them to the
    /// leader.
    pub ask: Option<u8>,
    /// The number of keys.
    pub keys: u64,
    /// Whether each region has its own keys, which no other region uses. If so, `keys` is the number of keys per
    /// region.
    pub local: bool,
    /// Whether the keys are divided among the clients, with at least one each. If so, `conflict` is the only source of
    /// conflicts, regardless of the number of clients.
    #[serde(default)]
    pub private: bool,
    /// The Zipf exponent, which determines how skewed key usage is (Gray and others, 1994). At 0, all keys are equally
    /// popular. At 0.99, a few keys are used very often, like the most common words in a text.
    pub zipf: f64,
    /// The percentage of operations that use the single key shared by all clients.
    pub conflict: f64,
    /// The percentage of operations that are reads.
    pub reads: f64,
    /// How the nodes serve reads.
    pub read: Reads,
    /// The size of a value in bytes.
    pub payload: usize,
}

/// The arrival process, which determines when operations are due.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// A *closed* loop: each client starts its next operation as soon as the previous one completes. A slow store
    /// therefore receives fewer requests.
    Closed,
    /// An *open* loop: operations arrive at random times with this mean rate per second, as if from many independent
    /// users.
    Poisson(f64),
    /// An open loop in which operations arrive at regular intervals, with this rate per second.
    Constant(f64),
    /// A closed loop that stops after this total number of operations. The measurement ends with the last response.
    Counted(u64),
}

/// How reads are served. CASPaxos registers ignore this setting, because every read contacts a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// A node responds from its local state once a quorum has confirmed that the state is current. If the protocol has
    /// a leader, only the leader can do this.
    Confirmed,
    /// Like `Confirmed`, but a confirmation remains valid for a limited time. Only leader-based protocols have such
    /// leases.
    Leased,
    /// The read goes through the log as a command, like a write.
    Logged,
    /// Any node responds from its local state, which may be out of date. These reads aren't linearizable, so they
    /// aren't checked.
    Stale,
}

impl Workload {
    /// Whether at most about a tenth of the operations run concurrently with another operation on the same key.
    pub(crate) fn has_few_conflicts(&self) -> bool {
        let has_plenty_of_keys = || self.zipf == 0.0 && self.keys >= 10 * self.clients as u64;
        self.conflict == 0.0 && (self.private || has_plenty_of_keys())
    }

    /// Returns the number of keys that each client picks from, not counting the shared key.
    pub(crate) const fn keys_per_client(&self) -> u64 {
        if self.private { self.keys.div_ceil(self.clients as u64) } else { self.keys }
    }
}

impl Default for Workload {
    /// Returns a closed loop with one client, which writes 16-byte values to 1,000 keys.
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
