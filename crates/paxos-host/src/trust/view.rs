//! Tracks what a client knows about its cluster: the cluster's identity, its members and their addresses.
//!
//! The client chooses its cluster with a [`Survey`], a round of handshakes with all configured addresses. Whenever it
//! may have switched to another cluster, it starts a new [`Era`].

use alloc::{collections::BTreeMap, string::String, vec::Vec};
use core::str::FromStr;

use paxos_members::Report;
use paxos_process::{NodeId, NodeSet};

use super::{ClusterClaim, Era, Survey, TrustedCluster};

/// A client's view of its cluster, without the connections. `A` is the address type. To connect to a node:
///
/// 1. If the view [`needs_survey`](Self::needs_survey), run a [`Survey`] of the
///    [`configured_addresses`](Self::configured_addresses) and call [`choose_cluster`](Self::choose_cluster). Keep the
///    connections that pass [`check`](Self::check).
/// 2. Otherwise, try the node's [`addresses`](Self::addresses) in order. Pass each handshake to [`admit`](Self::admit)
///    and each failure to [`on_connect_failure`](Self::on_connect_failure). Reaching a node with an unexpected ID
///    counts as a failure, in a survey too.
/// 3. If a [`ConnectionRejection`] calls for another survey, run one and pass it to
///    [`switch_if_replaced`](Self::switch_if_replaced).
///
/// Pass each membership report to [`update_members`](Self::update_members). Every `era` argument is the era in which
/// the connection or survey started. When the [`era`](Self::era) changes, drop all connections, and let
/// [`WriteAction`](super::WriteAction) decide what happens to the writes in flight.
#[derive(Clone, Debug)]
pub struct ClusterView<A> {
    /// The addresses that the user configured. The user may reach a node by a different route than its peers do.
    configured: BTreeMap<NodeId, A>,
    era: Era,
    trust: Trust,
    /// Whether the client must never switch to another cluster.
    is_pinned: bool,
    members: BTreeMap<NodeId, Route<A>>,
    /// The removed nodes, which are remembered so that a stale report can't add them back.
    removed: NodeSet,
}

/// Why a client must not use a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionRejection {
    /// The explanation for the user.
    pub reason: String,
    /// Whether to run a survey to find out if another cluster has replaced the client's.
    pub needs_survey: bool,
}

/// How the client decides whether a node belongs to its cluster.
#[derive(Clone, Debug)]
enum Trust {
    /// No survey has chosen a cluster yet.
    Undecided,
    /// The node's cluster ID must match this cluster's.
    Cluster(TrustedCluster),
    /// The client's key is bound to a cluster and checks each handshake itself.
    BoundKey,
}

/// How to reach a member, apart from its configured address.
#[derive(Clone, Debug)]
struct Route<A> {
    /// The address that another node most recently reported for the member.
    reported: Option<A>,
    /// Whether to try the reported address before the configured one.
    prefers_reported: bool,
}

impl<A: Clone + PartialEq + FromStr> ClusterView<A> {
    /// Creates the view of a client that hasn't chosen its cluster yet.
    pub fn new(configured: BTreeMap<NodeId, A>) -> Self {
        let members = configured.keys().map(|node| (*node, Route::NEW)).collect();
        Self {
            configured,
            era: Era::default(),
            trust: Trust::Undecided,
            is_pinned: false,
            members,
            removed: NodeSet::EMPTY,
        }
    }

    /// Creates the view of a client whose key is bound to a cluster, so that a handshake fails unless it passes
    /// [`TrustedCluster::check_for_client`]. Such a client only ever has one era.
    pub fn with_bound_key(configured: BTreeMap<NodeId, A>) -> Self {
        Self { trust: Trust::BoundKey, ..Self::new(configured) }
    }

    /// Prevents the client from ever switching to another cluster.
    pub const fn pin_cluster(&mut self) {
        self.is_pinned = true;
    }

    /// The current era.
    pub const fn era(&self) -> Era {
        self.era
    }

    /// The addresses that the user configured. Only these count in a survey.
    pub const fn configured_addresses(&self) -> &BTreeMap<NodeId, A> {
        &self.configured
    }

    /// The members that the client knows of.
    pub fn nodes(&self) -> NodeSet {
        self.members.keys().copied().collect()
    }

    /// Returns a member's addresses in the order in which to try them.
    pub fn addresses(&self, node: NodeId) -> Vec<A> {
        let Some(route) = self.members.get(&node) else { return Vec::new() };
        let candidates = self.configured.get(&node).into_iter().chain(&route.reported);
        let mut addresses: Vec<_> = candidates.cloned().collect();
        addresses.dedup();
        if route.prefers_reported {
            addresses.reverse();
        }
        addresses
    }

    /// Whether the client has yet to choose its first cluster.
    pub const fn needs_survey(&self) -> bool {
        matches!(self.trust, Trust::Undecided)
    }

    /// Chooses the client's first cluster from the results of `survey`.
    ///
    /// # Errors
    ///
    /// Fails if [`Survey::trusted_cluster`] does.
    ///
    /// # Panics
    ///
    /// Panics unless the view [`needs_survey`](Self::needs_survey).
    pub fn choose_cluster(&mut self, survey: &Survey<NodeId>) -> Result<(), String> {
        assert!(self.needs_survey(), "a client chooses its first cluster only once");
        self.trust = Trust::Cluster(survey.trusted_cluster()?);
        Ok(())
    }

    /// Checks a connection that was opened by the survey that has just chosen the cluster.
    ///
    /// # Errors
    ///
    /// Returns the reason if the node may belong to another cluster, or if no cluster has been chosen yet.
    pub fn check(&self, claim: &ClusterClaim) -> Result<(), String> {
        match &self.trust {
            Trust::Undecided => Err(NO_CLUSTER_ERROR.into()),
            Trust::Cluster(trusted) => trusted.check_for_client(claim),
            Trust::BoundKey => Ok(()),
        }
    }

    /// Checks a new connection to `node` at `address`. This can start a new era.
    ///
    /// # Errors
    ///
    /// Fails if the node may belong to another cluster, or if `era` has ended.
    pub fn admit(
        &mut self,
        node: NodeId,
        address: &A,
        claim: &ClusterClaim,
        era: Era,
    ) -> Result<(), ConnectionRejection> {
        let era_ended_rejection = || ConnectionRejection { reason: NEW_ERA_ERROR.into(), needs_survey: false };
        if era != self.era {
            return Err(era_ended_rejection());
        }

        let verdict = self.check(claim);
        self.record_attempt(node, address, verdict.is_ok());
        verdict.map_err(|reason| ConnectionRejection {
            reason,
            needs_survey: !self.is_pinned && self.is_configured(node, address),
        })?;

        // If this is the first non-empty cluster ID, the earlier nodes may have belonged to another cluster.
        if let Trust::Cluster(trusted) = &mut self.trust
            && trusted.adopt_first_marks(claim)
        {
            // Keep the members, because the client may not know of any other running node.
            self.era = self.era.next();
            for route in self.members.values_mut() {
                route.prefers_reported = false;
            }
            return Err(era_ended_rejection());
        }
        Ok(())
    }

    /// Records that `node` couldn't be reached at `address`. An unresponsive address uses up the whole timeout, so the
    /// next attempt starts with the node's other address.
    pub fn on_connect_failure(&mut self, node: NodeId, address: &A, era: Era) {
        if era == self.era {
            self.record_attempt(node, address, false);
        }
    }

    /// Switches to another cluster if `survey` shows that it has replaced the client's. Returns whether this started a
    /// new era.
    pub fn switch_if_replaced(&mut self, survey: &Survey<NodeId>, era: Era) -> bool {
        let Trust::Cluster(trusted) = &self.trust else { return false };
        let Some(replacement) = survey.find_replacement(trusted) else { return false };
        if era != self.era || self.is_pinned {
            return false;
        }

        *self = Self { era: era.next(), trust: Trust::Cluster(replacement), ..Self::new(self.configured.clone()) };
        true
    }

    /// Adds the new members in `report`, records their addresses and forgets the removed members. A report from an
    /// earlier `era` is ignored.
    pub fn update_members(&mut self, report: &Report, era: Era) {
        if era != self.era {
            return;
        }

        let configuration = &report.configuration;
        let reported_address = |node| configuration.members.addresses.get(&node)?.parse::<A>().ok();
        // A report can replace a configured address only if the reporter gives a known address for itself.
        let reports_own_address =
            reported_address(report.node).is_some_and(|address| self.addresses(report.node).contains(&address));

        for node in configuration.nodes().without(report.node) {
            let Some(address) = reported_address(node) else { continue };
            let route = self.members.entry(node).or_insert(Route::NEW);
            let trusts_report = reports_own_address || !self.configured.contains_key(&node);
            if trusts_report && route.reported.as_ref() != Some(&address) {
                route.reported = Some(address);
            }
        }

        self.removed = self.removed.union(configuration.may_stop());
        self.members.retain(|node, _| !self.removed.contains(*node));
    }

    /// Whether `address` is the one that the user configured for `node`.
    pub fn is_configured(&self, node: NodeId, address: &A) -> bool {
        self.configured.get(&node) == Some(address)
    }

    /// Makes the next attempt start with `address` if it worked, and with the node's other address if it didn't.
    fn record_attempt(&mut self, node: NodeId, address: &A, succeeded: bool) {
        let is_configured = self.is_configured(node, address);
        if let Some(route) = self.members.get_mut(&node) {
            route.prefers_reported = if is_configured { !succeeded } else { succeeded };
        }
    }
}

impl<A> Route<A> {
    const NEW: Self = Self { reported: None, prefers_reported: false };
}

const NO_CLUSTER_ERROR: &str = "the client hasn't identified its cluster yet";
const NEW_ERA_ERROR: &str = "the client has just switched to another cluster";
