//! How long a client or tool waits for the handshakes at the addresses that its user has given.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};
use core::time::Duration;

use super::{Belief, Claim};

/// One round of handshakes. `K` names an address.
///
/// Connect to all addresses at once, so that a silent one delays no other. [`note`](Self::note) each result. The survey
/// is over when [`wait_until`](Self::wait_until) is `None`, or has passed.
#[derive(Clone, Debug)]
pub struct Survey<K> {
    addresses: usize,
    /// The addresses without a result.
    silent: BTreeSet<K>,
    /// The addresses whose results the caller wants, even if the cluster is decided without them.
    wanted: BTreeSet<K>,
    answers: BTreeMap<K, Claim>,
    first_answer: Option<Duration>,
    times: Times,
}

#[derive(Clone, Debug)]
struct Times {
    /// When the survey ends if no node answers.
    end_of_silence: Duration,
    /// When each handshake is given up.
    end_of_handshakes: Duration,
    /// When the caller must have finished its requests too.
    deadline: Duration,
    /// How long the other addresses have after the first answer.
    short_wait: Duration,
    /// The same while they can change the result.
    long_wait: Duration,
}

impl<K: Clone + Ord> Survey<K> {
    /// The survey of a client that needs a connection to `wanted`. `attempt` is its time limit for one node.
    pub fn of_client(
        given: impl IntoIterator<Item = K>,
        wanted: K,
        attempt: Duration,
        now: Duration,
        deadline: Duration,
    ) -> Self {
        let after = |attempts| deadline.min(now.saturating_add(attempt.saturating_mul(attempts)));
        let times = Times {
            end_of_silence: after(1),
            end_of_handshakes: after(1 + ATTEMPTS_IN_LONG_WAIT),
            deadline,
            short_wait: attempt,
            long_wait: attempt.saturating_mul(ATTEMPTS_IN_LONG_WAIT),
        };
        Self::new(given.into_iter().collect(), [wanted].into(), times)
    }

    /// The survey of a tool that only needs to know its cluster.
    pub fn of_tool(given: impl IntoIterator<Item = K>, now: Duration, deadline: Duration) -> Self {
        Self { wanted: BTreeSet::new(), ..Self::roll_call(given, deadline.min(now + 2 * SLOW_NODE)) }
    }

    /// The survey of a tool that also wants to know the node at each address.
    pub fn roll_call(given: impl IntoIterator<Item = K>, deadline: Duration) -> Self {
        let given: BTreeSet<K> = given.into_iter().collect();
        let times = Times {
            // A handshake that fails at the deadline still reports its reason.
            end_of_silence: deadline.saturating_add(NEAR_NODE),
            end_of_handshakes: deadline,
            deadline,
            short_wait: NEAR_NODE,
            long_wait: SLOW_NODE,
        };
        Self::new(given.clone(), given, times)
    }

    fn new(given: BTreeSet<K>, wanted: BTreeSet<K>, times: Times) -> Self {
        Self { addresses: given.len(), silent: given, wanted, answers: BTreeMap::new(), first_answer: None, times }
    }

    /// The deadline of each handshake. A client can still use one that ends after the survey.
    pub const fn end_of_handshakes(&self) -> Duration {
        self.times.end_of_handshakes
    }

    /// Notes the only result at `address`. `None` if the handshake has failed.
    pub fn note(&mut self, address: K, claim: Option<Claim>, now: Duration) {
        assert!(self.silent.remove(&address), "each given address is reported only once");
        if let Some(claim) = claim {
            self.answers.insert(address, claim);
            self.first_answer.get_or_insert(now);
        }
    }

    /// Until when to wait for the next result. `None` if no further result is needed.
    pub fn wait_until(&self) -> Option<Duration> {
        let answers = self.answers();
        let is_enough = self.silent.is_disjoint(&self.wanted) && Belief::is_decided(&answers, self.addresses);
        if is_enough || self.silent.is_empty() {
            return None;
        }
        let Times { end_of_silence, deadline, short_wait, long_wait, .. } = self.times;
        let wait = if Belief::is_open(&answers, self.silent.len()) { long_wait } else { short_wait };
        // Half of the time is left for the requests of the caller.
        Some(self.first_answer.map_or(end_of_silence, |first| first + wait.min(deadline.saturating_sub(first) / 2)))
    }

    /// The cluster that a new caller believes.
    ///
    /// # Errors
    ///
    /// If no cluster has more than half of the answers. The text says why the nodes that have answered, if any, are
    /// refused.
    pub fn belief(&self) -> Result<Belief, String> {
        let answers = self.answers();
        Belief::first(&answers).ok_or_else(|| Belief::tie(&answers))
    }

    /// The cluster that has replaced that of `belief`.
    pub(super) fn successor(&self, belief: &Belief) -> Option<Belief> {
        belief.successor(&self.answers(), self.addresses)
    }

    fn answers(&self) -> Vec<Claim> {
        self.answers.values().cloned().collect()
    }
}

/// How long a tool waits for a near node.
pub const NEAR_NODE: Duration = Duration::from_secs(1);
/// How long a healthy node can need for a connection and an answer, with round trips or syncs of one second.
pub const SLOW_NODE: Duration = Duration::from_secs(6);
/// A client gives the time of this many attempts to addresses that can still change the result.
const ATTEMPTS_IN_LONG_WAIT: u32 = 5;
