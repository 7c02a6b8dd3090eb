//! Decides what a node does when a run has ended: it exits, or starts again.

use alloc::string::String;
use core::time::Duration;

use crate::start::{Options, Refusal, Run, Sighting};

/// What a node has found out during a run. Each of these facts ends the run, and so does the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct End {
    /// Whether it was removed from its cluster.
    pub is_removed: bool,
    /// The explanation, if a peer has shown that the node has lost its data.
    pub lost: Option<String>,
    /// The peer of a [`Verdict::Contradiction`](super::Verdict::Contradiction).
    pub contradiction: Option<Sighting>,
}

/// What follows a run. A further start keeps the [`Disk`](super::Disk) and the [`Answers`](super::Answers) of the
/// first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Exit, as the operator has asked.
    Exit,
    /// Exit for this reason.
    Refuse(Refusal),
    /// Store this text as a mark, because a service manager would start the node again at once. Then exit with
    /// [`Refusal::SecondCluster`].
    MarkSecondCluster(String),
    /// Log this explanation, call [`note_loss`](super::Answers::note_loss), and start again.
    Recover(String),
    /// If the records [are unused](super::data::Records::are_unused), remove the log with its mark, the known nodes and
    /// the cluster ID. In any case, call [`note_contradiction`](super::Answers::note_contradiction), and start again.
    RemoveLog(Sighting),
}

/// What follows `run`.
pub fn after_run(options: &Options, run: &Run, end: End) -> Next {
    match end {
        End { is_removed: true, .. } => Next::Refuse(Refusal::Removed),
        // A cluster has grown from one node, which has lost its disk but kept --new-cluster or its backup. The caller
        // could also belong to another cluster with the same name, key and first member. So no data is removed, and the
        // operator can overrule this.
        End { lost: Some(why), .. } if run.is_sole_founder => Next::MarkSecondCluster(why),
        End { lost: Some(why), .. } if options.recovers => Next::Recover(why),
        End { lost: Some(why), .. } => Next::Refuse(Refusal::NotNew(why)),
        End { contradiction: Some(peer), .. } => Next::RemoveLog(peer),
        End { .. } => Next::Exit,
    }
}

/// Whether a node that cannot listen was removed, so that a later member may have its address. It then ends like any
/// other removed node. `ask` asks all known addresses, within [`REPLACEMENT_TIMEOUT`].
pub fn is_replaced<I: IntoIterator<Item = Sighting>>(options: &Options, ask: impl FnOnce() -> I) -> bool {
    let confirms = |answer| options.peers_among(&[answer]).any(|peer| peer.proves_removal(options.node));
    options.has_leader && ask().into_iter().any(confirms)
}

/// The time for the answers in [`is_replaced`]. It delays the error of a node whose port is in use.
pub const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(1);
