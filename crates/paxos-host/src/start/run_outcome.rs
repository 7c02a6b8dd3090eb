//! Decides whether a node exits or restarts after a run has ended, or when it can't listen on its address.

use alloc::string::String;
use core::time::Duration;

use crate::start::{Options, PeerStatus, Refusal, RunPlan};

/// What a node discovered during a run. Any one of these findings ends the run. If there is none, the operator stopped
/// the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunOutcome {
    /// Whether the node was removed from its cluster.
    pub is_removed: bool,
    /// An explanation, if a peer has shown that the node has lost its data.
    pub data_loss_reason: Option<String>,
    /// The peer, if any, that has shown that the node's initial members are wrong. See
    /// [`Verdict::Contradiction`](super::Verdict::Contradiction).
    pub contradiction: Option<PeerStatus>,
}

/// What a node does after a run. A restart reuses the [`DiskState`](super::DiskState) and the
/// [`StepResults`](super::StepResults) of the first start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextAction {
    /// Exit, as the operator requested.
    Exit,
    /// Exit with this error.
    Refuse(Refusal),
    /// Write this text to a marker file, then exit with [`Refusal::SecondCluster`]. A service manager would restart the
    /// node immediately, so the marker makes later starts refuse to run too.
    MarkSecondCluster(String),
    /// Log this explanation, call [`note_loss`](super::StepResults::note_loss) and restart.
    Recover(String),
    /// If the records [are unused](super::data::Records::are_unused), remove the log, the founding marker, the data IDs
    /// and the cluster ID. Either way, call [`note_contradiction`](super::StepResults::note_contradiction) and restart.
    RemoveLog(PeerStatus),
}

/// Decides what the node does now that `run` has ended with `outcome`.
pub fn after_run(options: &Options, run: &RunPlan, outcome: RunOutcome) -> NextAction {
    match outcome {
        RunOutcome { is_removed: true, .. } => NextAction::Refuse(Refusal::Removed),
        // The cluster grew from a single node, which then lost its disk but is still configured with `--new-cluster` or
        // its backup. However, the peer that reported the loss could also belong to another cluster with the same name,
        // key and initial member. No data is removed, so that the operator can overrule this decision.
        RunOutcome { data_loss_reason: Some(reason), .. } if run.is_sole_founder => {
            NextAction::MarkSecondCluster(reason)
        }
        RunOutcome { data_loss_reason: Some(reason), .. } if options.can_recover => NextAction::Recover(reason),
        RunOutcome { data_loss_reason: Some(reason), .. } => NextAction::Refuse(Refusal::NotNew(reason)),
        RunOutcome { contradiction: Some(peer), .. } => NextAction::RemoveLog(peer),
        RunOutcome { .. } => NextAction::Exit,
    }
}

/// Whether a node that can't listen on its address has been removed, in which case a later member may have taken over
/// the address. The node then exits like any other removed node. `query_peers` must query all known addresses within
/// [`REPLACEMENT_CHECK_TIMEOUT`].
pub fn is_replaced<I: IntoIterator<Item = PeerStatus>>(options: &Options, query_peers: impl FnOnce() -> I) -> bool {
    let confirms_removal = |status| options.compatible_peers(&[status]).any(|peer| peer.proves_removal(options.node));
    options.has_leader && query_peers().into_iter().any(confirms_removal)
}

/// How long [`is_replaced`] waits for responses. This delays the error message of a node whose port is in use.
pub const REPLACEMENT_CHECK_TIMEOUT: Duration = Duration::from_secs(1);
