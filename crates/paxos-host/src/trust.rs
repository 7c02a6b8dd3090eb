//! Decides which cluster a client or an operator's tool trusts.
//!
//! Two clusters can share a name and a key, and another node can take over a dead member's address. To avoid talking to
//! the wrong cluster, a client or tool compares the cluster IDs that nodes send in their handshakes. A
//! [cluster ID](crate::cluster_id) is a set of random numbers called *marks*.
//!
//! 1. The client or tool first connects to all the addresses that its user configured, and trusts the cluster that
//!    accounts for more than half of the responses.
//! 2. From then on, it rejects any node that has none of that cluster's marks.
//! 3. A client switches to another cluster only if the other cluster responds at more than half of the configured
//!    addresses, as happens after a restore.
//!
//! A [`Survey`] collects the responses. A client then keeps a [`ClusterView`], while a [`tool`] keeps a single
//! [`TrustedCluster`].

mod era;
mod survey;
#[cfg(test)]
pub(crate) mod tests;
pub mod tool;
mod view;

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

use paxos_process::NodeId;

pub use self::{
    era::{CLUSTER_REPLACED_ERROR, Era, WriteAction},
    survey::{NEAR_NODE_TIMEOUT, SLOW_NODE_TIMEOUT, Survey},
    view::{ClusterView, ConnectionRejection},
};
use crate::cluster_id::ClusterId;

/// The cluster ID that a node sent in its handshake. It is empty if the node doesn't know its cluster yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterClaim(pub ClusterId);

/// The cluster that a client or tool has decided to trust.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrustedCluster {
    /// Empty if no node has sent any marks.
    id: ClusterId,
    /// The IDs from the first survey if none of them had a majority, and otherwise empty. They may come from nodes that
    /// haven't connected to each other yet, or from different clusters.
    undecided_ids: Vec<ClusterId>,
}

impl TrustedCluster {
    /// Trusts the cluster of the node that sent `claim`.
    #[must_use]
    pub fn from_claim(claim: &ClusterClaim) -> Self {
        let ClusterClaim(id) = claim;
        Self { id: id.clone(), undecided_ids: Vec::new() }
    }

    /// Returns the cluster that `node` trusts when it has no log and must query the leader, given the ID that is still
    /// `stored` in its data directory. Counting responses could fail, because other clusters may have taken over some
    /// of the addresses that the node remembers.
    ///
    /// Returns `None` if the ID has no other node's mark, in which case the node's peers may not know it. The node then
    /// chooses a cluster like any other client.
    #[must_use]
    pub fn for_starting_node(node: NodeId, stored: &ClusterClaim) -> Option<Self> {
        let peers = stored.marks()?.nodes().without(node);
        if peers.is_empty() { None } else { Some(Self::from_claim(stored)) }
    }

    /// Chooses the cluster that a new client or tool trusts, which is normally the one with a majority of the `claims`.
    /// Nodes without marks don't count towards the majority.
    ///
    /// Returns `None` if there are no claims, or if they come from several clusters and none of those has a majority.
    fn choose_initial(claims: &[ClusterClaim]) -> Option<Self> {
        let ids: Vec<_> = claims.iter().filter_map(ClusterClaim::marks).collect();
        if ids.is_empty() {
            return claims.first().map(Self::from_claim);
        }

        // The initial members of a new cluster have no mark in common until they have connected to each other.
        let may_be_one_cluster = ids.iter().all(|id| ids.iter().all(|other| id.may_be_same_cluster(other)));
        majority_cluster(&ids, ids.len()).or_else(|| {
            let undecided_ids = ids.iter().copied().cloned().collect();
            may_be_one_cluster.then(|| Self { undecided_ids, ..Self::from_union(ids) })
        })
    }

    /// Whether there is no need to wait for more responses, because a majority of all addresses has responded with the
    /// same cluster, or without any marks.
    fn is_decided(claims: &[ClusterClaim], address_count: usize) -> bool {
        let ids: Vec<_> = claims.iter().filter_map(ClusterClaim::marks).collect();
        let unmarked_count = claims.len() - ids.len();
        majority_cluster(&ids, address_count).is_some() || 2 * unmarked_count > address_count
    }

    /// Whether to wait much longer for the addresses that haven't responded, because they could outvote `claims` or
    /// break a tie. Without the extra time, a nearby node of another cluster would beat distant or busy nodes of the
    /// right one.
    fn needs_long_wait(claims: &[ClusterClaim], pending_count: usize) -> bool {
        pending_count > claims.len() || Self::choose_initial(claims).is_none()
    }

    /// Explains why [`choose_initial`](Self::choose_initial) found no cluster even though some nodes responded.
    fn tie_error(claims: &[ClusterClaim]) -> String {
        let backups: BTreeSet<_> = claims.iter().filter_map(|claim| claim.marks()?.backup_mark()).collect();
        let backup_notes: String =
            backups.iter().map(|mark| format!("; one was restored from the backup {mark}")).collect();
        format!("the addresses belong to different clusters{backup_notes}. Specify the addresses of only one cluster")
    }

    /// Returns the cluster that has replaced this one, if another cluster responded at a majority of all addresses.
    fn find_replacement(&self, claims: &[ClusterClaim], address_count: usize) -> Option<Self> {
        let foreign_claims = claims.iter().filter(|claim| self.check_for_client(claim).is_err());
        let foreign_ids: Vec<_> = foreign_claims.filter_map(ClusterClaim::marks).collect();
        majority_cluster(&foreign_ids, address_count)
    }

    /// Adopts the marks in `claim` if the trusted cluster has none yet.
    ///
    /// Returns whether it did. The client's sessions must then end, because the node that sent `claim` may belong to a
    /// different cluster than the nodes seen so far.
    fn adopt_first_marks(&mut self, claim: &ClusterClaim) -> bool {
        let has_first_marks = self.marks().is_none() && claim.marks().is_some();
        if has_first_marks {
            *self = Self::from_claim(claim);
        }
        has_first_marks
    }

    /// Checks that a client may send its requests to the node that sent `claim`.
    ///
    /// # Errors
    ///
    /// Returns the reason if the node may belong to another cluster.
    pub fn check_for_client(&self, claim: &ClusterClaim) -> Result<(), String> {
        self.check_for_role(Role::Client, claim)
    }

    /// Checks that an operator may send requests to the node that sent `claim`.
    ///
    /// Unlike a client, an operator may also use a node without marks, which has just joined or has lost its data.
    /// Clients avoid such a node because it may still turn out to belong to another cluster.
    ///
    /// # Errors
    ///
    /// Returns the reason if the node only has the marks of another cluster.
    pub fn check_for_operator(&self, claim: &ClusterClaim) -> Result<(), String> {
        self.check_for_role(Role::Operator, claim)
    }

    fn check_for_role(&self, role: Role, claim: &ClusterClaim) -> Result<(), String> {
        // Without marks, there is nothing to compare the claim with.
        let Some(trusted_id) = self.marks() else { return Ok(()) };
        let ClusterClaim(claimed_id) = claim;

        // Only one cluster can ever collect the marks of a majority of the undecided IDs. A client waits for that
        // cluster, so it never uses two.
        let matching_count = self.undecided_ids.iter().filter(|id| id.may_have_met(claimed_id)).count();
        let matches_majority = self.undecided_ids.is_empty() || 2 * matching_count > self.undecided_ids.len();

        let is_accepted = match role {
            Role::Client => trusted_id.may_have_met(claimed_id) && matches_majority,
            Role::Operator => trusted_id.may_have_met(claimed_id) || claimed_id.is_empty(),
        };

        if is_accepted {
            Ok(())
        } else if trusted_id.may_be_same_cluster(claimed_id) {
            Err("it hasn't connected to the other nodes yet, so it may belong to another cluster".into())
        } else {
            let backup_note = claimed_id
                .describe_backups("the node", trusted_id, "this client's cluster")
                .map(|text| format!(": {text}"));
            Err(format!("it belongs to another cluster with the same name{}", backup_note.unwrap_or_default()))
        }
    }

    /// The cluster ID, unless it is empty.
    fn marks(&self) -> Option<&ClusterId> {
        Some(&self.id).filter(|id| !id.is_empty())
    }

    /// Trusts the cluster that has the marks of all these `ids`.
    fn from_union<'a>(ids: impl IntoIterator<Item = &'a ClusterId>) -> Self {
        let mut merged = ClusterId::default();
        for id in ids {
            merged.merge(id);
        }
        Self::from_claim(&ClusterClaim(merged))
    }
}

/// Who wants to send requests to a node.
#[derive(Clone, Copy)]
enum Role {
    Client,
    Operator,
}

impl ClusterClaim {
    /// The cluster ID, unless it is empty.
    fn marks(&self) -> Option<&ClusterId> {
        Some(&self.0).filter(|id| !id.is_empty())
    }
}

/// Returns the cluster, if any, to which more than `total / 2` of the `ids` belong.
fn majority_cluster(ids: &[&ClusterId], total: usize) -> Option<TrustedCluster> {
    let groups = ids.iter().map(|id| ids.iter().copied().filter(|other| id.is_same_cluster(other)).collect::<Vec<_>>());
    groups.max_by_key(Vec::len).filter(|group| 2 * group.len() > total).map(TrustedCluster::from_union)
}
