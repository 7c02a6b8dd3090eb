//! One line for each start that an operator meets. The options name three first members.

use paxos_quorums::Rule;

use super::*;

#[test]
fn a_node_without_data_and_without_running_peers() {
    check(multi(NewCluster), EMPTY, &[], "Found");
    check(raft(NewCluster), EMPTY, &[], "Found");
    check(multi(Member), EMPTY, &[], "Recover");
    check(raft(Member), EMPTY, &[], "Refuse(NoData");
    check(leaderless(Member), EMPTY, &[], "Refuse(NoData");
    check(raft(FromBackup), EMPTY, &[], "Resume");
    check(multi(Join), EMPTY, &[], "Wait(NoLeader");
    check(alone(multi(Join)), EMPTY, &[], "Refuse(NoPeers");
    check(Options { expects_data: true, ..raft(Member) }, EMPTY, &[], "Refuse(DataExpected");
}

#[test]
fn a_node_that_joins() {
    check(raft(Join), EMPTY, &[peer(2, Unknown)], "Wait(NotAMember");
    check(raft(Join), EMPTY, &[peer(2, Learner)], "Join");
    check(multi(Join), EMPTY, &[peer(2, Voter)], "Recover");
    check(multi(Join), EMPTY, &[peer(2, OldVoter)], "Recover");
    check(raft(Join), EMPTY, &[peer(2, Voter)], "Refuse(LostVoter");
    check(multi(Join), EMPTY, &[peer(2, Removed)], "Refuse(Removed");
    check(multi(Join), EMPTY, &[peer(3, Founder)], "Refuse(FirstMember");
}

#[test]
fn a_node_without_data_whose_options_do_not_fit_its_peers() {
    check(multi(NewCluster), EMPTY, &[peer(2, Learner)], "Join");
    check(multi(NewCluster), EMPTY, &[peer(2, Voter)], "Recover");
    check(multi(Member), EMPTY, &[peer(2, Removed)], "Refuse(Removed");
    check(multi(Member), EMPTY, &[peer(3, Removed), peer(3, Founder)], "Refuse(Removed");
    for (options, peer, remedy) in [
        (multi(NewCluster), peer(4, Founder), Remedy::SameOptions),
        (multi(NewCluster), peer(2, Removed), Remedy::Join),
        (multi(Member), peer(2, Moved), Remedy::Join),
        (raft(Member), peer(2, Moved), Remedy::NewId),
    ] {
        let expected = Step::Refuse(Refusal::OtherFirstMembers(peer.clone(), remedy));
        assert_eq!(outcome(&options, EMPTY, &[peer]), expected);
    }
}

#[test]
fn only_a_node_that_joins_ignores_its_quorums() {
    let rules = [Member, NewCluster, FromBackup, Join].map(|it| quorum_rule(it, Some(Rule::Fast), Rule::Majority));
    assert_eq!(rules, [Rule::Fast, Rule::Fast, Rule::Fast, Rule::Majority]);
}

#[test]
fn answers_that_do_not_count() {
    let other = || peer(2, Unknown);
    check(multi(NewCluster), EMPTY, &[Sighting { has_begun: false, ..other() }], "Found");
    check(multi(NewCluster), EMPTY, &[Sighting { protocol: "other".into(), ..other() }], "Found");
    check(multi(NewCluster), EMPTY, &[Sighting { address: "n3:1".into(), ..other() }], "Found");
    check(multi(NewCluster), EMPTY, &[Sighting { node: NODE, ..other() }], "Found");
    check(multi(NewCluster), EMPTY, &[peer(3, Founder), other()], "Found");
}

#[test]
fn a_node_with_data() {
    for intent in [Member, NewCluster, Join, FromBackup] {
        check(raft(intent), log_of(nodes(3)), &[peer(2, Removed)], "Resume");
    }
    check(raft(Member), log_of(nodes(2)), &[peer(4, Voter), peer(2, Voter)], "Resume");
    // The log does not open, because it has another identity.
    check(raft(Member), log_of(nodes(4)), &[peer(4, Founder)], "Open");
    let marked = Disk { second_cluster: Some("why".into()), ..log_of(nodes(3)) };
    let removed =
        Disk { members: Some(StoredMembers { first: nodes(3), removed: NodeSet::only(NODE) }), ..marked.clone() };
    check(raft(Member), marked, &[], "Refuse(SecondCluster");
    check(raft(Member), removed.clone(), &[], "Refuse(Removed");
    check(raft(Member), Disk { disagreement: Some("why".into()), ..removed }, &[], "Refuse(Disagreement");
}

#[track_caller]
fn check(options: Options, disk: Disk, peers: &[Sighting], expected: &str) {
    let step = format!("{:?}", outcome(&options, disk, peers));
    assert!(step.starts_with(expected), "{step}");
}

/// The last step of a start. The first peer leads, and a log on the disk has votes.
pub(super) fn outcome(options: &Options, mut disk: Disk, peers: &[Sighting]) -> Step {
    let mut answers = Answers::default();
    for _ in 0..20 {
        match start(options, &disk, &answers) {
            Step::Restore => {
                answers.note_restore(&disk);
                disk = log_of(options.first);
            }
            Step::AskPeers(_) => match peers.get(answers.peers.len()) {
                Some(peer) => answers.peers.push(peer.clone()),
                None => answers.has_all_peers = true,
            },
            Step::AskLeader(question, _) => answers.leader.push(match (peers.first(), question) {
                (None, _) => LeaderAnswer::Failed("silence".into()),
                (Some(leader), Question::Members) => report(leader.now.clone(), Some(0)),
                (Some(_), Question::Command) => LeaderAnswer::Chosen,
                (Some(leader), Question::Founding) => LeaderAnswer::Founding(leader.first, leader.protocol.clone()),
            }),
            Step::Open(plan) if disk.log == Log::Absent => answers.opened = Some(opened(plan.beginning, NO_FILES)),
            Step::Open(plan) if disk.log == log_of(plan.first).log => {
                answers.opened = Some(opened(plan.beginning, Files { records: Records::Used, ..NO_FILES }));
            }
            last => return last,
        }
    }
    panic!("the start does not end");
}
