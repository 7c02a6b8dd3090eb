//! The start of a node: does it create a cluster, continue with its data, join, recover, wait, or refuse to run?
//!
//! The danger is a node that has lost its disk and takes itself for new. It could vote twice in the same ballot.
//!
//! To drive a start, read the [`Options`] and the [`Disk`] once, and begin with empty [`Answers`]. Then call [`start`]
//! in a loop, and do what each [`Step`] says. While the node runs, drive its [`Watch`]. When the run has ended, call
//! [`after_run`].

mod facts;
mod step;

pub mod data;
mod join;

mod end;
mod watch;

#[cfg(test)]
mod tests;

use core::time::Duration;

pub use end::{End, Next, REPLACEMENT_TIMEOUT, after_run, is_replaced};
pub use facts::{
    Answers, Disk, Intent, LeaderAnswer, Log, Opened, Options, Sighting, StoredMembers, first_members, membership,
    quorum_rule,
};
use paxos_quorums::Quorums;
pub use step::{Guide, Plan, Question, Refusal, Remedy, Run, Step, Wait};
pub use watch::{Rejection, Round, Verdict, WATCH_INTERVAL, Warning, Watch};

use crate::{
    origin::Origin,
    start::data::{Beginning, Records},
};

/// The next step of a node that starts.
pub fn start(options: &Options, disk: &Disk, answers: &Answers) -> Step {
    assert!(
        disk.members.is_none_or(|stored| stored.first == options.first),
        "the initial members in a members file take precedence over --peers"
    );
    if let Some(refusal) = ban(options, disk) {
        return Step::Refuse(refusal);
    }
    if let Some((peer, is_log_removed)) = &answers.contradiction {
        return match is_log_removed {
            true => join::despite_options(options, answers, peer),
            false => Step::Refuse(Refusal::UsedLog(peer.clone())),
        };
    }
    let lacks_data = options.expects_data && disk.log == Log::Absent;
    if options.intent == Intent::FromBackup && !answers.is_restored {
        return if lacks_data { Step::Refuse(Refusal::DataExpected) } else { Step::Restore };
    }
    // The first members are a part of the identity of a node, but --peers may name those of today.
    let doubts_first = options.has_leader && disk.members.is_none();
    match &disk.log {
        Log::Absent if options.intent == Intent::Join || disk.members.is_some() => join::join(options, answers, None),
        Log::Absent if doubts_first && lacks_data => Step::Refuse(Refusal::DataExpected),
        Log::Absent if doubts_first => without_log(options, disk, answers),
        Log::Of(stored) if doubts_first && *stored != membership(&options.first) => {
            with_other_log(options, disk, answers, stored)
        }
        Log::Absent | Log::Unreadable | Log::Of(_) => as_member(options, disk, answers, options.first),
    }
}

/// Why an earlier run forbids this start. A disagreement comes first, because a removed node is told to delete its
/// data.
fn ban(options: &Options, disk: &Disk) -> Option<Refusal> {
    let removal = disk.members.filter(|stored| stored.excludes(options.node)).map(|_| Refusal::Removed);
    let disagreement = disk.disagreement.clone().map(Refusal::Disagreement);
    disagreement.or(removal).or_else(|| disk.second_cluster.clone().map(Refusal::SecondCluster))
}

/// A node without data compares its options with the cluster that runs at its addresses.
fn without_log(options: &Options, disk: &Disk, answers: &Answers) -> Step {
    if !answers.has_all_peers {
        // A node that can start asks again while it runs.
        let can_start = options.recovers || options.intent == Intent::NewCluster;
        return Step::AskPeers(if can_start { SHORT_ANSWER_TIMEOUT } else { ANSWER_TIMEOUT });
    }
    let peers = options.peers_among(&answers.peers).filter(|peer| peer.has_begun && peer.address != options.address);
    // The address of a dead member may now belong to another cluster.
    let newest = peers.max_by_key(|peer| (peer.first == options.first, peer.now.members.number));
    match newest {
        Some(peer) if peer.first != options.first => join::despite_options(options, answers, peer),
        Some(peer) if options.intent == Intent::Member && peer.has_removed(options.node) => {
            Step::Refuse(Refusal::Removed)
        }
        Some(_) | None => as_member(options, disk, answers, options.first),
    }
}

/// The log has other first members than the options. The node may have been down during all changes. Before the first
/// change, other --peers are a mistake, and the log does not open.
fn with_other_log(options: &Options, disk: &Disk, answers: &Answers, stored: &str) -> Step {
    match options.peers_among(&answers.peers).find(|peer| peer.has_changed() && membership(&peer.first) == stored) {
        Some(peer) => as_member(options, disk, answers, peer.first),
        None if answers.has_all_peers => as_member(options, disk, answers, options.first),
        None => Step::AskPeers(ANSWER_TIMEOUT),
    }
}

/// Starts without the leader. The checks come before the log is opened, so that a refused command leaves nothing
/// behind.
fn as_member(options: &Options, disk: &Disk, answers: &Answers, first: Quorums) -> Step {
    if options.intent != Intent::NewCluster && !options.recovers && disk.is_empty {
        return Step::Refuse(Refusal::NoData);
    }
    if options.expects_data && disk.log == Log::Absent {
        return Step::Refuse(Refusal::DataExpected);
    }
    let has_changed = disk.members.is_some();
    let beginning = answers.beginning(options.intent == Intent::NewCluster && !has_changed);
    open_and_run(options, answers, Plan { first, beginning, guide: None, report: None }, has_changed)
}

/// The last two steps of each start. With `has_changed`, the node has a file of members.
fn open_and_run(options: &Options, answers: &Answers, plan: Plan, has_changed: bool) -> Step {
    let Some(Opened { origin, records }) = answers.opened else {
        // After a loss, the last run has stored the report, and perhaps newer members.
        let report = plan.report.filter(|_| plan.beginning != Beginning::Lost);
        return Step::Open(Plan { report, ..plan });
    };
    assert!(
        origin != Origin::NewCluster || plan.beginning == Beginning::NewCluster,
        "a node can be new only if its plan says so"
    );
    let is_learner = plan.report.is_some_and(|report| report.configuration.members.learners.contains(options.node));
    let may_found = matches!(options.intent, Intent::NewCluster | Intent::FromBackup);
    let is_sole_founder = may_found && !has_changed && plan.first.members().len() == 1;
    let run = Run {
        first: plan.first,
        // Peers may know a learner with an earlier disk. And a new learner cannot know which of its peers are new.
        origin: if is_learner { Origin::Lost } else { origin },
        founds_alone: is_sole_founder && (records == Records::None || answers.is_log_from_backup),
        is_sole_founder,
        is_unused: !has_changed && records.are_unused(),
    };
    match origin {
        Origin::NewCluster if is_learner => Step::Join(run),
        Origin::NewCluster => Step::Found(run),
        Origin::Earlier => Step::Resume(run),
        Origin::Lost if options.recovers => Step::Recover(run),
        Origin::Lost => Step::Refuse(Refusal::NoData),
    }
}

/// The time for the answer of a peer or of the leader, also on a slow network.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// The time for the answers of the peers, if the node can start without them.
const SHORT_ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// The length of a [`Step::Wait`].
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);
