//! Decides how a node starts: whether it founds a cluster, resumes with its data, joins, recovers, waits or refuses to
//! run.
//!
//! The main danger is a node that has lost its disk and believes that it is new, because it could vote twice in the
//! same ballot.
//!
//! To start a node, read the [`Options`] and the [`DiskState`] once and create empty [`StepResults`]. Then call
//! [`next_step`] in a loop and perform each [`Step`] that it returns. While the node runs, drive its
//! [`LeaderWatchdog`]. When the run ends, call [`after_run`].

pub mod data;
mod inputs;
mod join;
mod run_outcome;
mod step;
#[cfg(test)]
mod tests;
mod watchdog;

use core::time::Duration;

pub use inputs::{
    DiskState, Intent, LeaderResponse, LogState, OpenedData, Options, PeerStatus, StepResults, StoredMembers,
    assumed_initial_members, membership_text, quorum_rule,
};
use paxos_quorums::Quorums;
pub use run_outcome::{NextAction, REPLACEMENT_CHECK_TIMEOUT, RunOutcome, after_run, is_replaced};
pub use step::{DiscoveredPeer, LeaderRequest, OpenPlan, Refusal, Remedy, RunPlan, Step, WaitReason};
pub use watchdog::{LeaderWatchdog, QueryRound, Rejection, Verdict, WATCHDOG_INTERVAL, Warning};

use crate::{
    origin::Origin,
    start::{
        data::{Beginning, Records},
        inputs::Contradiction,
    },
};

/// Decides what a starting node does next, given the results of the steps so far.
///
/// # Panics
///
/// Panics if `options` don't use the initial members from the disk's members file, or if `results` don't match the
/// steps that were returned.
pub fn next_step(options: &Options, disk: &DiskState, results: &StepResults) -> Step {
    assert!(
        disk.members.is_none_or(|stored| stored.initial_members == options.initial_members),
        "the initial members in a members file take precedence over --peers"
    );

    if let Some(refusal) = refusal_from_earlier_run(options, disk) {
        return Step::Refuse(refusal);
    }

    // The previous run ended because a peer showed that this node's initial members are wrong.
    if let Some(Contradiction { peer, is_log_removed }) = &results.contradiction {
        return if *is_log_removed {
            join::start_with_mismatched_peer(options, results, peer)
        } else {
            Step::Refuse(Refusal::ConflictingLog(peer.clone()))
        };
    }

    let is_expected_data_missing = options.expects_data && disk.log == LogState::Absent;
    if options.intent == Intent::FromBackup && !results.is_restored {
        return if is_expected_data_missing { Step::Refuse(Refusal::DataExpected) } else { Step::Restore };
    }

    // The initial members are part of a node's identity, but `--peers` may list the current members instead.
    let must_verify_members = options.has_leader && disk.members.is_none();
    let must_ask_leader = join::must_ask_leader(options, disk);
    match &disk.log {
        _ if is_expected_data_missing && (must_ask_leader || must_verify_members) => {
            Step::Refuse(Refusal::DataExpected)
        }
        _ if must_ask_leader => join::start_via_leader(options, results, None, disk.is_first_start_unfinished),
        LogState::Absent if must_verify_members => start_without_log(options, disk, results),
        LogState::Present(log_membership)
            if must_verify_members && *log_membership != membership_text(&options.initial_members) =>
        {
            start_with_mismatched_log(options, disk, results, log_membership)
        }
        LogState::Absent | LogState::Unreadable | LogState::Present(_) => {
            start_as_member(options, disk, results, options.initial_members)
        }
    }
}

/// Returns the refusal if an earlier run has made it unsafe to start. A disagreement about a chosen value takes
/// priority over a removal, because the message for a removed node tells the operator to delete its data.
fn refusal_from_earlier_run(options: &Options, disk: &DiskState) -> Option<Refusal> {
    let removal = disk.members.filter(|stored| stored.has_removed(options.node)).map(|_| Refusal::Removed);
    let disagreement = disk.disagreement.clone().map(Refusal::Disagreement);
    disagreement.or(removal).or_else(|| disk.second_cluster.clone().map(Refusal::SecondCluster))
}

/// Starts a node that has no log, by comparing its options with the cluster that is running at its peers' addresses.
fn start_without_log(options: &Options, disk: &DiskState, results: &StepResults) -> Step {
    if !results.is_peer_query_done {
        // A node that can start without the responses queries its peers again once it is running.
        let can_start = options.can_recover || options.intent == Intent::NewCluster;
        return Step::QueryPeers(if can_start { SHORT_RESPONSE_TIMEOUT } else { RESPONSE_TIMEOUT });
    }

    let established_peers =
        options.compatible_peers(&results.peers).filter(|peer| peer.has_chosen_slot && peer.address != options.address);
    // A dead member's address may now belong to another cluster, so prefer peers with the same initial members.
    let best_peer = established_peers
        .max_by_key(|peer| (peer.initial_members == options.initial_members, peer.configuration.members.number));
    match best_peer {
        Some(peer) if peer.initial_members != options.initial_members => {
            join::start_with_mismatched_peer(options, results, peer)
        }
        Some(peer) if options.intent == Intent::Member && peer.has_removed(options.node) => {
            Step::Refuse(Refusal::Removed)
        }
        Some(_) | None => start_as_member(options, disk, results, options.initial_members),
    }
}

/// Starts a node whose log has different initial members from its options. The node may have been down during all
/// membership changes. If there hasn't been a change, a different `--peers` is a configuration error and the log fails
/// to open.
fn start_with_mismatched_log(options: &Options, disk: &DiskState, results: &StepResults, log_membership: &str) -> Step {
    let matching_peer = options
        .compatible_peers(&results.peers)
        .find(|peer| peer.has_changed_membership() && membership_text(&peer.initial_members) == log_membership);

    match matching_peer {
        Some(peer) => start_as_member(options, disk, results, peer.initial_members),
        None if results.is_peer_query_done => start_as_member(options, disk, results, options.initial_members),
        None => Step::QueryPeers(RESPONSE_TIMEOUT),
    }
}

/// Starts a node without consulting the leader. The checks run before the log is opened, so that a refused start leaves
/// no files behind.
fn start_as_member(options: &Options, disk: &DiskState, results: &StepResults, initial_members: Quorums) -> Step {
    if options.intent != Intent::NewCluster && !options.can_recover && disk.is_empty {
        return Step::Refuse(Refusal::NoData);
    }
    if options.expects_data && disk.log == LogState::Absent {
        return Step::Refuse(Refusal::DataExpected);
    }

    let has_members_file = disk.members.is_some();
    let may_be_new = options.intent == Intent::NewCluster && !has_members_file;
    let startup_mode = results.startup_mode(may_be_new);
    let plan = OpenPlan { initial_members, startup_mode, discovered_peer: None, report: None };
    open_and_run(options, results, plan, has_members_file)
}

/// The last two steps of every start: open the log, then choose how to run based on its contents.
fn open_and_run(options: &Options, results: &StepResults, plan: OpenPlan, has_members_file: bool) -> Step {
    let Some(OpenedData { origin, records }) = results.opened else {
        // A run that proved a data loss has already stored the report, and perhaps a newer membership too.
        let report = plan.report.filter(|_| !results.is_loss_proved);
        return Step::Open(OpenPlan { report, ..plan });
    };
    assert!(
        origin != Origin::NewCluster || plan.startup_mode == Beginning::NewCluster,
        "a node can be new only if its plan says so"
    );

    let is_learner = plan.report.is_some_and(|report| report.configuration.members.learners.contains(options.node));
    let may_be_founder = matches!(options.intent, Intent::NewCluster | Intent::FromBackup);
    let is_sole_founder = may_be_founder && !has_members_file && plan.initial_members.members().len() == 1;
    let run = RunPlan {
        initial_members: plan.initial_members,
        // Peers may remember a learner from an earlier disk, and a new learner can't know which of its peers are new.
        origin: if is_learner { Origin::Lost } else { origin },
        founds_alone: is_sole_founder && (records == Records::None || results.is_log_from_backup),
        is_sole_founder,
        is_unused: !has_members_file && records.are_unused(),
    };

    match origin {
        Origin::NewCluster if is_learner => Step::Join(run),
        Origin::NewCluster => Step::FoundCluster(run),
        Origin::Earlier => Step::Resume(run),
        Origin::Lost if options.can_recover => Step::Recover(run),
        Origin::Lost => Step::Refuse(Refusal::NoData),
    }
}

/// How long to wait for a response from a peer or the leader, allowing for a slow network.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for the peers' responses if the node can start without them.
const SHORT_RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a node that has to wait sleeps before it asks the leader again.
pub const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The subdirectory of a data directory in which a restore prepares its files. It is removed once they are in place.
pub const RESTORE_DIRECTORY: &str = "unfinished-restore";
