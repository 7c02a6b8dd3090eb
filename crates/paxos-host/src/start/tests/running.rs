//! The watch over a running node, and the end of its run.

use super::{all_cases::run_of, table::outcome, *};

#[test]
fn what_follows_a_run() {
    let next = |options: Options, end| after_run(&options, &run(&options, EMPTY), end);
    let contradicted = || End { contradiction: Some(peer(2, Voter)), ..End::default() };
    let lost = || End { lost: Some("why".into()), ..contradicted() };
    assert_eq!(next(multi(NewCluster), End::default()), Next::Exit);
    assert_eq!(next(multi(NewCluster), contradicted()), Next::RemoveLog(peer(2, Voter)));
    assert_eq!(next(multi(NewCluster), lost()), Next::Recover("why".into()));
    assert_eq!(next(raft(NewCluster), lost()), Next::Refuse(Refusal::NotNew("why".into())));
    assert_eq!(next(alone(multi(NewCluster)), lost()), Next::MarkSecondCluster("why".into()));
    assert_eq!(next(multi(NewCluster), End { is_removed: true, ..lost() }), Next::Refuse(Refusal::Removed));
}

#[test]
fn a_caller_stops_the_first_run_of_a_sole_founder_and_its_log_stays() {
    for intent in [NewCluster, FromBackup] {
        let options = alone(multi(intent));
        let runs = [EMPTY, log_of(options.first)].map(|disk| run(&options, disk));
        assert_eq!(runs.map(|run| run.founds_alone), [true, false], "{intent:?}");
        for run in runs {
            let end = End { lost: Some("why".into()), ..End::default() };
            assert_eq!(after_run(&options, &run, end), Next::MarkSecondCluster("why".into()), "{intent:?}");
        }
        assert!(!run(&multi(intent), EMPTY).founds_alone);
    }
}

#[test]
fn only_its_own_cluster_removes_a_node() {
    for role in ROLES {
        for is_same_cluster in [false, true] {
            let peers = [Sighting { is_same_cluster, ..peer(3, role) }];
            let expected = is_same_cluster && role == Removed;
            assert_eq!(watch(log_of(nodes(3))).judge(&round(&peers)) == Verdict::Removed, expected, "{peers:?}");
            assert_eq!(is_replaced(&multi(Member), || peers), expected, "{role:?}");
        }
    }
}

#[test]
fn only_an_unused_node_gives_up_its_first_members() {
    for case in 0..32 {
        let [has_votes, has_applied, own_has_begun, other_is_new, has_met] =
            [1, 2, 4, 8, 16].map(|bit| case & bit != 0);
        let own = Sighting { has_begun: own_has_begun, ..peer(3, Founder) };
        let other = Sighting { has_begun: !other_is_new, ..peer(2, Voter) };
        let round = Round {
            has_applied,
            met: has_met.then_some(other.node).into_iter().collect(),
            ..round(&[own, other.clone()])
        };
        let verdict = watch(if has_votes { log_of(nodes(3)) } else { EMPTY }).judge(&round);
        assert_eq!(verdict, if case == 0 { Verdict::Contradiction(other) } else { Verdict::Continue }, "{case}");
    }
}

#[test]
fn a_node_warns_once_for_each_cause_and_each_time_without_a_leader() {
    let mut watch = watch(EMPTY);
    let silence = Verdict::Warn(Warning::Peers { rejections: [].into(), are_silent: true });
    for _ in 0..2 {
        let verdicts =
            [true, false, false, false, false].map(|leader| watch.tick(leader).then(|| watch.judge(&round(&[]))));
        assert_eq!(verdicts, [None, None, Some(Verdict::Continue), Some(silence.clone()), Some(Verdict::Continue)]);
    }
    let mut judge = |peer| watch.judge(&round(&[peer]));
    assert_eq!(judge(peer(3, Voter)), Verdict::Continue);
    assert_eq!(judge(peer(3, Removed)), Verdict::Warn(Warning::MayBeRemoved(NodeId(1), "n1:1".into())));
    let rejections = [Rejection::Protocol(NodeId(1), "n1:1".into(), "other".into())].into();
    let other = Sighting { protocol: "other".into(), ..peer(3, Voter) };
    assert_eq!(judge(other), Verdict::Warn(Warning::Peers { rejections, are_silent: false }));
}

fn run(options: &Options, disk: Disk) -> Run {
    run_of(&outcome(options, disk, &[])).unwrap()
}

fn watch(disk: Disk) -> Watch {
    Watch::new(multi(Member), run(&multi(Member), disk))
}

fn round(peers: &[Sighting]) -> Round {
    Round { asked: 1, peers: peers.into(), ..Round::default() }
}
