//! A *survey* connects to all configured addresses to find out which cluster to trust. This module collects the cluster
//! ID that each node claims in its handshake, and decides how long a client or tool waits for the results.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};
use core::time::Duration;

use super::{ClusterClaim, TrustedCluster};

/// One round of handshakes with all configured addresses. `K` identifies an address.
///
/// Connect to all addresses at once, so that an unresponsive one doesn't delay the others, and pass each result to
/// [`record_result`](Self::record_result). The survey is over when [`wait_deadline`](Self::wait_deadline) returns
/// `None` or a time in the past.
#[derive(Clone, Debug)]
pub struct Survey<K> {
    address_count: usize,
    /// The addresses whose handshakes have neither succeeded nor failed yet.
    pending: BTreeSet<K>,
    /// The addresses whose results the caller needs, even if the cluster can be chosen without them.
    required: BTreeSet<K>,
    /// The cluster ID that was sent from each address whose handshake succeeded.
    claims: BTreeMap<K, ClusterClaim>,
    first_response_at: Option<Duration>,
    timeouts: Timeouts,
}

/// The time limits of a survey. Deadlines are points in time, and waits are lengths of time.
#[derive(Clone, Debug)]
struct Timeouts {
    /// When the survey ends if no node responds.
    no_response_deadline: Duration,
    /// When an unfinished handshake is abandoned.
    handshake_deadline: Duration,
    /// The deadline of the caller's whole operation, including the requests that follow the survey.
    operation_deadline: Duration,
    /// How long to wait for the other addresses after the first response.
    short_wait: Duration,
    /// Used instead of `short_wait` while the other addresses can still change the result.
    long_wait: Duration,
}

impl<K: Clone + Ord> Survey<K> {
    /// Starts a survey for a client that needs a connection to `target`. `attempt_timeout` is the client's timeout for
    /// a single node, and `deadline` is when its whole operation times out.
    pub fn for_client(
        addresses: impl IntoIterator<Item = K>,
        target: K,
        attempt_timeout: Duration,
        now: Duration,
        deadline: Duration,
    ) -> Self {
        let deadline_after = |attempts| deadline.min(now.saturating_add(attempt_timeout.saturating_mul(attempts)));
        let timeouts = Timeouts {
            no_response_deadline: deadline_after(1),
            handshake_deadline: deadline_after(1 + ATTEMPTS_IN_LONG_WAIT),
            operation_deadline: deadline,
            short_wait: attempt_timeout,
            long_wait: attempt_timeout.saturating_mul(ATTEMPTS_IN_LONG_WAIT),
        };

        Self::new(addresses.into_iter().collect(), [target].into(), timeouts)
    }

    /// Starts a survey for a tool that only needs to identify its cluster.
    pub fn for_tool(addresses: impl IntoIterator<Item = K>, now: Duration, deadline: Duration) -> Self {
        let survey_deadline = deadline.min(now + 2 * SLOW_NODE_TIMEOUT);
        Self { required: BTreeSet::new(), ..Self::for_discovery(addresses, survey_deadline) }
    }

    /// Starts a survey for a tool that also needs to find out which node is at each address.
    pub fn for_discovery(addresses: impl IntoIterator<Item = K>, deadline: Duration) -> Self {
        let addresses: BTreeSet<K> = addresses.into_iter().collect();
        let timeouts = Timeouts {
            // Wait a little longer, so that a handshake that fails at the deadline can still report its reason.
            no_response_deadline: deadline.saturating_add(NEAR_NODE_TIMEOUT),
            handshake_deadline: deadline,
            operation_deadline: deadline,
            short_wait: NEAR_NODE_TIMEOUT,
            long_wait: SLOW_NODE_TIMEOUT,
        };

        Self::new(addresses.clone(), addresses, timeouts)
    }

    fn new(addresses: BTreeSet<K>, required: BTreeSet<K>, timeouts: Timeouts) -> Self {
        Self {
            address_count: addresses.len(),
            pending: addresses,
            required,
            claims: BTreeMap::new(),
            first_response_at: None,
            timeouts,
        }
    }

    /// The deadline for each handshake. A client can still use a connection whose handshake completes after the survey.
    pub const fn handshake_deadline(&self) -> Duration {
        self.timeouts.handshake_deadline
    }

    /// Records the result of the handshake at `address`, where `None` means that it failed.
    ///
    /// # Panics
    ///
    /// Panics if `address` isn't part of the survey or already has a result.
    pub fn record_result(&mut self, address: K, claim: Option<ClusterClaim>, now: Duration) {
        assert!(self.pending.remove(&address), "each given address is reported only once");
        if let Some(claim) = claim {
            self.claims.insert(address, claim);
            self.first_response_at.get_or_insert(now);
        }
    }

    /// Returns the time until which to wait for the next result, or `None` if no more results are needed.
    pub fn wait_deadline(&self) -> Option<Duration> {
        let claims = self.claims();
        let has_enough_results =
            self.pending.is_disjoint(&self.required) && TrustedCluster::is_decided(&claims, self.address_count);
        if has_enough_results || self.pending.is_empty() {
            return None;
        }

        let Timeouts { no_response_deadline, operation_deadline, short_wait, long_wait, .. } = self.timeouts;
        let wait = if TrustedCluster::needs_long_wait(&claims, self.pending.len()) { long_wait } else { short_wait };
        let Some(first_response_at) = self.first_response_at else { return Some(no_response_deadline) };

        // Leave half of the remaining time for the caller's requests.
        let max_wait = operation_deadline.saturating_sub(first_response_at) / 2;
        Some(first_response_at + wait.min(max_wait))
    }

    /// Returns the cluster that a new client or tool should trust.
    ///
    /// # Errors
    ///
    /// Fails if no cluster accounts for more than half of the responses. The message explains why the nodes that
    /// responded, if any, are rejected.
    pub fn trusted_cluster(&self) -> Result<TrustedCluster, String> {
        let claims = self.claims();
        TrustedCluster::choose_initial(&claims).ok_or_else(|| TrustedCluster::tie_error(&claims))
    }

    /// Returns the cluster that has replaced `trusted`, if there is one.
    pub(super) fn find_replacement(&self, trusted: &TrustedCluster) -> Option<TrustedCluster> {
        trusted.find_replacement(&self.claims(), self.address_count)
    }

    fn claims(&self) -> Vec<ClusterClaim> {
        self.claims.values().cloned().collect()
    }
}

/// How long a tool waits for a nearby node.
pub const NEAR_NODE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a healthy node may take to accept a connection and respond, if round trips or syncs take one second each.
pub const SLOW_NODE_TIMEOUT: Duration = Duration::from_secs(6);
/// How many attempt timeouts a client waits for addresses that can still change the result.
const ATTEMPTS_IN_LONG_WAIT: u32 = 5;
