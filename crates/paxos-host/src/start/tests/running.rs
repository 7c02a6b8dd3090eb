//! Tests the watchdog, which looks for the reason why a running node has no leader, and what happens after a run ends.

use super::{exhaustive::run_plan_of, scenarios::final_step, *};

#[test]
fn outcome_of_a_run_determines_the_next_action() {
    let next_action = |options: Options, outcome| after_run(&options, &run_plan_for(&options, EMPTY_DISK), outcome);
    let contradiction = || RunOutcome { contradiction: Some(peer_status(2, Voter)), ..RunOutcome::default() };
    let data_loss = || RunOutcome { data_loss_reason: Some("why".into()), ..contradiction() };

    assert_eq!(next_action(multi_paxos(NewCluster), RunOutcome::default()), NextAction::Exit);
    assert_eq!(next_action(multi_paxos(NewCluster), contradiction()), NextAction::RemoveLog(peer_status(2, Voter)));
    assert_eq!(next_action(multi_paxos(NewCluster), data_loss()), NextAction::Recover("why".into()));
    assert_eq!(next_action(raft(NewCluster), data_loss()), NextAction::Refuse(Refusal::NotNew("why".into())));
    assert_eq!(
        next_action(single_node(multi_paxos(NewCluster)), data_loss()),
        NextAction::MarkSecondCluster("why".into())
    );
    assert_eq!(
        next_action(multi_paxos(NewCluster), RunOutcome { is_removed: true, ..data_loss() }),
        NextAction::Refuse(Refusal::Removed)
    );
}

#[test]
fn sole_founder_trusts_callers_only_in_its_first_run_and_keeps_its_log() {
    for intent in [NewCluster, FromBackup] {
        let options = single_node(multi_paxos(intent));
        let runs = [EMPTY_DISK, disk_with_log(options.initial_members)].map(|disk| run_plan_for(&options, disk));
        assert_eq!(runs.map(|run| run.founds_alone), [true, false], "{intent:?}");

        for run in runs {
            let outcome = RunOutcome { data_loss_reason: Some("why".into()), ..RunOutcome::default() };
            assert_eq!(after_run(&options, &run, outcome), NextAction::MarkSecondCluster("why".into()), "{intent:?}");
        }

        assert!(!run_plan_for(&multi_paxos(intent), EMPTY_DISK).founds_alone);
    }
}

#[test]
fn only_its_own_cluster_can_remove_a_node() {
    for role in ROLES {
        for is_same_cluster in [false, true] {
            let peers = [PeerStatus { is_same_cluster, ..peer_status(3, role) }];
            let is_removed = is_same_cluster && role == Removed;
            let verdict = new_watchdog(disk_with_log(majority_of(3))).evaluate(&round_with(&peers));
            assert_eq!(verdict == Verdict::Removed, is_removed, "{peers:?}");
            assert_eq!(is_replaced(&multi_paxos(Member), || peers), is_removed, "{role:?}");
        }
    }
}

#[test]
fn only_an_unused_node_gives_up_its_initial_members() {
    // Each bit of `case` enables one reason to keep the initial members.
    for case in 0..32 {
        let [has_votes, has_applied, own_peer_has_chosen_slot, foreign_peer_is_new, knows_foreign_peer] =
            [1, 2, 4, 8, 16].map(|bit| case & bit != 0);

        let own_peer = PeerStatus { has_chosen_slot: own_peer_has_chosen_slot, ..peer_status(3, Founder) };
        let foreign_peer = PeerStatus { has_chosen_slot: !foreign_peer_is_new, ..peer_status(2, Voter) };
        let round = QueryRound {
            has_applied,
            known_peers: knows_foreign_peer.then_some(foreign_peer.node).into_iter().collect(),
            ..round_with(&[own_peer, foreign_peer.clone()])
        };

        let verdict = new_watchdog(if has_votes { disk_with_log(majority_of(3)) } else { EMPTY_DISK }).evaluate(&round);
        assert_eq!(verdict, if case == 0 { Verdict::Contradiction(foreign_peer) } else { Verdict::Continue }, "{case}");
    }
}

#[test]
fn watchdog_warns_once_per_cause_and_per_leaderless_period() {
    let mut watchdog = new_watchdog(EMPTY_DISK);
    let silence_warning = Verdict::Warn(Warning::MissingPeers { rejections: [].into(), has_silent_peers: true });
    // The leader is lost twice. The watchdog queries from the second tick without a leader, and warns at the third.
    for _ in 0..2 {
        let verdicts = [true, false, false, false, false]
            .map(|knows_leader| watchdog.tick(knows_leader).then(|| watchdog.evaluate(&round_with(&[]))));
        assert_eq!(
            verdicts,
            [None, None, Some(Verdict::Continue), Some(silence_warning.clone()), Some(Verdict::Continue)]
        );
    }

    // A different cause gets its own warning.
    let mut verdict_for = |peer| watchdog.evaluate(&round_with(&[peer]));
    assert_eq!(verdict_for(peer_status(3, Voter)), Verdict::Continue);
    assert_eq!(verdict_for(peer_status(3, Removed)), Verdict::Warn(Warning::MayBeRemoved(NodeId(1), "n1:1".into())));

    let rejections = [Rejection::Protocol(NodeId(1), "n1:1".into(), "other".into())].into();
    let incompatible_peer = PeerStatus { protocol: "other".into(), ..peer_status(3, Voter) };
    assert_eq!(
        verdict_for(incompatible_peer),
        Verdict::Warn(Warning::MissingPeers { rejections, has_silent_peers: false })
    );
}

/// The plan with which a node runs after starting with this disk and no running peers.
fn run_plan_for(options: &Options, disk: DiskState) -> RunPlan {
    run_plan_of(&final_step(options, disk, &[])).unwrap()
}

fn new_watchdog(disk: DiskState) -> LeaderWatchdog {
    LeaderWatchdog::new(multi_paxos(Member), run_plan_for(&multi_paxos(Member), disk))
}

/// A round in which the node queried one address and got these responses.
fn round_with(peers: &[PeerStatus]) -> QueryRound {
    QueryRound { address_count: 1, peers: peers.into(), ..QueryRound::default() }
}
