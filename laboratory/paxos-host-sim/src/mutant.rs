//! *Mutants* that reintroduce three bugs that the host once had, to test that the simulation finds them. Each function
//! here overrides a decision of `paxos-host` if its mutant is enabled.

use paxos_host::{
    change_gate::ChangeGate,
    cluster_id::ClusterId,
    trust::{ClusterClaim, TrustedCluster, WriteAction},
};
use paxos_members::Members;

/// A bug that can be reintroduced into the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// The leader remembers the request time of only one waiting membership change, so two changes keep restarting each
    /// other's wait.
    TracksOnlyOneChange,
    /// A client switches to a new cluster's ID, but keeps its session from the old cluster.
    ClientKeepsSession,
    /// A tool doesn't compare cluster IDs.
    ToolIgnoresClusterId,
}

/// With [`Mutant::TracksOnlyOneChange`], resets `change_gate`, which holds the waiting membership changes, whenever the
/// requested change differs from the previous one.
pub(crate) fn before_gate_check(
    mutant: Option<Mutant>,
    change_gate: &mut ChangeGate,
    last_requested_change: &mut Option<Members>,
    next_members: &Members,
) {
    if mutant != Some(Mutant::TracksOnlyOneChange) {
        return;
    }

    let previous_change = last_requested_change.replace(next_members.clone());
    if previous_change.as_ref() != Some(next_members) {
        *change_gate = ChangeGate::default();
    }
}

/// With [`Mutant::ClientKeepsSession`], sends a write even if its session belongs to another cluster.
pub(crate) fn write_action(mutant: Option<Mutant>, correct_action: WriteAction) -> WriteAction {
    if mutant == Some(Mutant::ClientKeepsSession) { WriteAction::Send } else { correct_action }
}

/// With [`Mutant::ToolIgnoresClusterId`], makes a tool forget the ID of the cluster that it trusts.
pub(crate) fn trusted_cluster(mutant: Option<Mutant>, correct_cluster: TrustedCluster) -> TrustedCluster {
    if mutant == Some(Mutant::ToolIgnoresClusterId) {
        TrustedCluster::from_claim(&ClusterClaim(ClusterId::default()))
    } else {
        correct_cluster
    }
}
