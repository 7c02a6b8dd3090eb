//! Three mistakes that the host once had. Each is a wrapper around a rule of `paxos-host`.

use paxos_host::{
    change_gate::ChangeGate,
    trust::{ClusterClaim, TrustedCluster, WriteAction},
};
use paxos_members::Members;

/// A repair that is taken back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// The leader keeps the time of only one waiting change of members.
    OneMeasurement,
    /// A client accepts the ID of a new cluster, and keeps its session.
    KeptSession,
    /// A tool compares no cluster IDs.
    TrustingTool,
}

/// Prepares `gate` for a request. `last` is the change of the request before.
pub(crate) fn before_gate(mutant: Option<Mutant>, gate: &mut ChangeGate, last: &mut Option<Members>, next: &Members) {
    if mutant == Some(Mutant::OneMeasurement) && last.replace(next.clone()).as_ref() != Some(next) {
        *gate = ChangeGate::default();
    }
}

pub(crate) fn fate(mutant: Option<Mutant>, right: WriteAction) -> WriteAction {
    if mutant == Some(Mutant::KeptSession) { WriteAction::Send } else { right }
}

pub(crate) fn belief_of_tool(mutant: Option<Mutant>, right: TrustedCluster) -> TrustedCluster {
    if mutant == Some(Mutant::TrustingTool) { TrustedCluster::from_claim(&ClusterClaim(None)) } else { right }
}
