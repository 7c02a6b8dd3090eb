//! Decides whether a node without data is a new member of a running cluster, or has lost its disk.
//!
//! Its options cannot tell, because `--join` stays in a service file. So the node asks the leader. Only a *learner* is
//! new: no promise and no vote of a learner has ever counted. A voter without data has lost them.

use paxos_members::Report;
use paxos_quorums::Quorums;

use crate::start::{
    Answers, Guide, Intent, LeaderAnswer, Options, Plan, Question, Refusal, Remedy, Sighting, Step, Wait, open_and_run,
};

/// The node has no data, and other first members than `peer`. It joins if that cluster expects it at its address. With
/// another address, it could take the place of a running node of another cluster.
pub(super) fn despite_options(options: &Options, answers: &Answers, peer: &Sighting) -> Step {
    let node = options.node;
    if peer.has_removed(node) && options.intent != Intent::NewCluster {
        return Step::Refuse(Refusal::Removed);
    }
    let is_expected = peer.has_changed() && peer.now.members.addresses.get(&node) == Some(&options.address);
    if is_expected || options.intent == Intent::Join {
        return join(options, answers, Some((peer.node, peer.address.clone())));
    }
    let remedy = if peer.now.nodes().contains(node) && !peer.has_changed() {
        Remedy::SameOptions
    } else if peer.now.all_voters().contains(node) && !options.recovers {
        Remedy::NewId
    } else {
        Remedy::Join
    };
    Step::Refuse(Refusal::OtherFirstMembers(peer.clone(), remedy))
}

/// Asks the leader until it names this node.
pub(super) fn join(options: &Options, answers: &Answers, guide: Option<Guide>) -> Step {
    use LeaderAnswer::{Chosen, Failed, Fixed, Founding, Members};

    if options.expects_data {
        return Step::Refuse(Refusal::DataExpected);
    }
    if !options.knows_peers && guide.is_none() {
        return Step::Refuse(Refusal::NoPeers);
    }
    let is_named = |Report { configuration: now, .. }: &Report| now.nodes().union(now.removed).contains(options.node);
    match answers.leader.as_slice() {
        [.., Fixed] => Step::Refuse(Refusal::FixedMembers),
        [.., Failed(why)] => Step::Wait(Wait::NoLeader(why.clone())),
        [] => Step::AskLeader(Question::Members, guide),
        [Members(report)] if !is_named(report) => Step::Wait(Wait::NotAMember),
        // A change that makes this node a voter can be on its way, with votes from a disk that is lost now. When a
        // later command is chosen, the leader knows every such change. So only a report after this command counts.
        [Members(_)] => Step::AskLeader(Question::Command, guide),
        [Members(_), Chosen] => Step::AskLeader(Question::Founding, guide),
        [Members(_), Chosen, Founding(..)] => Step::AskLeader(Question::Members, guide),
        [Members(_), Chosen, Founding(first, protocol), Members(report)] => {
            obstacle(options, protocol, report).unwrap_or_else(|| admit(options, answers, *first, report, guide))
        }
        other => panic!("the leader's replies don't match the questions: {other:?}"),
    }
}

/// Why the node cannot start with this report of the leader.
fn obstacle(options: &Options, protocol: &str, report: &Report) -> Option<Step> {
    let now = &report.configuration;
    let is_learner = now.members.learners.contains(options.node);
    let progress = report.progress.get(&options.node);
    // A node that has just stepped down has forgotten which slots a learner had.
    if is_learner && progress.is_none() {
        return Some(Step::Wait(Wait::FormerLeader(report.node)));
    }
    let refusal = if protocol != options.protocol {
        Refusal::OtherProtocol(protocol.into())
    } else if now.may_stop().contains(options.node) {
        Refusal::Removed
    } else if is_learner && progress.is_some_and(|slot| 0 < slot.0) {
        // The leader could make this node a voter before it has these slots again. A recovery would need all voters,
        // and a learner often waits to replace a dead one.
        Refusal::LostLearner(now.clone())
    } else if !is_learner && !options.recovers {
        Refusal::LostVoter(now.clone())
    } else if now.members.number == 0 {
        Refusal::FirstMember
    } else {
        return None;
    };
    Some(Step::Refuse(refusal))
}

fn admit(options: &Options, answers: &Answers, first: Quorums, report: &Report, guide: Option<Guide>) -> Step {
    let beginning = answers.beginning(report.configuration.members.learners.contains(options.node));
    open_and_run(options, answers, Plan { first, beginning, guide, report: Some(report.clone()) }, true)
}
