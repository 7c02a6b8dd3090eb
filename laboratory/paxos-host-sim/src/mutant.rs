//! Three mistakes that the host once had. Each is a wrapper around a rule of `paxos-host`.

use paxos_host::{
    belief::{Belief, Claim, Fate},
    changes::Gate,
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
pub(crate) fn before_gate(mutant: Option<Mutant>, gate: &mut Gate, last: &mut Option<Members>, next: &Members) {
    if mutant == Some(Mutant::OneMeasurement) && last.replace(next.clone()).as_ref() != Some(next) {
        *gate = Gate::default();
    }
}

pub(crate) fn fate(mutant: Option<Mutant>, right: Fate) -> Fate {
    if mutant == Some(Mutant::KeptSession) { Fate::Send } else { right }
}

pub(crate) fn belief_of_tool(mutant: Option<Mutant>, right: Belief) -> Belief {
    if mutant == Some(Mutant::TrustingTool) { Belief::of(&Claim(None)) } else { right }
}
