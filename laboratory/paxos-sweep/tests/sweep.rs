//! The ordinary sweep, with the seeds of the long checks. The correct code holds in all of them, and each mutant fails
//! in one. Without `PAXOS_FULL`, the correct code runs only a tenth of the seeds.

use std::{collections::BTreeMap, ops::Range};

use paxos_sim::{
    Invariant,
    timed::{Aim, Kind, Violation},
};
use paxos_sweep::{BEYOND_A_LIMIT, Combination, Faults, Feature, Plan, SERVICES, Undone, Wanted};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The seeds for one service, or for all.
fn seeds(protocol: Option<&str>) -> Range<u64> {
    0..match protocol {
        Some("multi" | "raft") | None => 800,
        Some("etcd" | "host" | "host-raft") => 300,
        Some("own") => 100,
        Some(_) => 40,
    }
}

fn is_full() -> bool {
    std::env::var_os("PAXOS_FULL").is_some()
}

/// Runs the seeds with the correct code. Returns how often each aimed fault and each other event has happened.
fn holds(protocol: Option<&str>) -> BTreeMap<&'static str, u64> {
    let (plan, mut happened) = (Plan { protocol: protocol.map(str::to_owned), ..Plan::default() }, BTreeMap::new());
    for seed in 0..seeds(protocol).end / if is_full() { 1 } else { 10 } {
        let combination = plan.draw(seed);
        let outcome = combination.run(Wanted::default());
        assert_eq!(outcome.violation, None, "cargo paxos sweep {}", combination.flags());
        for (what, count) in Aim::ALL.iter().map(|aim| (aim.name(), outcome.counts.of_aim(*aim))).chain(outcome.tally) {
            *happened.entry(what).or_default() += count;
        }
    }
    happened
}

#[test]
fn all_services_hold() {
    let happened = holds(None);
    let names =
        Aim::ALL.iter().map(|aim| aim.name()).chain(Feature::ALL.map(Feature::runs)).chain(["changes of the voters"]);
    names.for_each(|name| assert!(0 < happened[name], "no {name}"));
}

#[test]
fn the_services_of_the_mutants_hold() {
    let [_, etcd, _] = [Undone::X1, Undone::X2, Undone::X3].map(|mutant| holds(Some(mutant.protocol())));
    assert!(0 < etcd["withdrawn writes"], "{etcd:?}");
    assert!(0 < etcd["writes in halves"] && 0 < etcd["commands refused as too new"], "{etcd:?}");
}

/// The power fails while a node goes on during a sync. So it can have delivered commands that its own disk lacks.
#[test]
fn each_service_survives_a_power_cut_during_a_sync() {
    for (protocol, _) in SERVICES {
        let faults = Some(Faults { kinds: vec![Kind::Crashed, Kind::AllCrashed], aims: vec![Aim::PowerCut] });
        let plan = Plan { protocol: Some(protocol.to_owned()), faults, ..Plan::default() };
        let runs = (0..300).map(|seed| plan.draw(seed)).filter(|run| !run.faults.aims.is_empty());
        let has_cut = |run: &Combination| {
            let outcome = run.run(Wanted::default());
            assert_eq!(outcome.violation, None, "cargo paxos sweep {}", run.flags());
            0 < outcome.counts.of_aim(Aim::PowerCut) || outcome.tally.iter().any(|it| it.0 == Aim::PowerCut.name())
        };
        let wanted = if is_full() { 3 } else { 1 };
        assert_eq!(runs.filter(has_cut).take(wanted).count(), wanted, "{protocol}");
    }
}

#[test]
fn updates_hold_during_faults() {
    let happened = holds(Some("own"));
    assert!(0 < happened["programs replaced"] && 0 < happened["commands refused as too new"], "{happened:?}");
}

#[test]
fn the_host_holds_and_few_seeds_pass_a_limit_of_the_manual() {
    for protocol in ["host", "host-raft"] {
        let happened = holds(Some(protocol));
        for name in [
            "starts with wrong options",
            "disks replaced",
            "overlapping changes",
            "second clusters",
            "tolerances tried",
            "changes of members",
            "writes acknowledged",
            "backups",
        ] {
            assert!(happened.get(name).is_some_and(|count| 0 < *count), "{protocol}: no {name}");
        }
        if is_full() {
            assert!(10 * happened[BEYOND_A_LIMIT] < seeds(Some(protocol)).end, "{happened:?}");
            for name in ["old copies", "old files of members", "sessions ended with their cluster"] {
                assert!(0 < happened[name], "{protocol}: no {name}");
            }
        }
    }
}

/// The first seed in which `mutant` fails.
fn kill(mutant: Undone) -> (Combination, Violation) {
    kill_in(mutant.protocol(), &mutant.to_string())
}

fn kill_in(protocol: &str, mutant: &str) -> (Combination, Violation) {
    let plan = Plan { protocol: Some(protocol.to_owned()), mutant: Some(mutant.to_owned()), ..Plan::default() };
    let fails = |run: Combination| run.run(Wanted::default()).violation.map(|violation| (run, violation));
    // X1 needs a rare coincidence, and any change to the timing of a protocol changes the seeds in which it occurs.
    let seeds = if mutant == "X1" { 0..5_000 } else { seeds(Some(protocol)) };
    let (run, violation) = seeds.map(|seed| plan.draw(seed)).find_map(fails).expect("the mutant survives");
    println!("{mutant}, seed {}: {violation}\n{run}", run.seed);
    (run, violation)
}

#[test]
fn a_follower_that_waits_only_for_its_last_leader_is_found() {
    let (run, violation) = kill(Undone::X1);
    assert_eq!(violation, Violation::Invariant(Invariant::FreshReads));
    let needed = run.shrunk(&violation, &mut || true).features;
    assert!(needed.contains(&Feature::Leases) && needed.contains(&Feature::Members), "{needed:?}");
}

#[test]
fn a_message_that_passes_an_overdue_lease_is_found() {
    let (run, violation) = kill(Undone::X2);
    assert!(violation.to_string().contains("real time") && run.features.contains(&Feature::Leases), "{violation}");
}

#[test]
fn a_node_that_runs_without_its_past_is_found() {
    let (run, violation) = kill(Undone::X3);
    assert_eq!(violation, Violation::Invariant(Invariant::DurableBeforeVote));
    assert!(run.shrunk(&violation, &mut || true).faults.aims.contains(&Aim::OldCopy));
}

#[test]
fn the_mistakes_in_the_switches_of_a_real_node_are_found() {
    for mutant in ["L12", "L13"] {
        assert_eq!(kill_in("multi", mutant).1, Violation::Invariant(Invariant::FreshReads));
    }
    assert_eq!(kill_in("raft", "R9").1, Violation::Invariant(Invariant::DurableBeforeVote));
}

#[test]
fn joined_parts_of_two_snapshots_are_found() {
    for mutant in [Undone::X8, Undone::X9] {
        let (run, violation) = kill(mutant);
        assert!(violation.to_string().contains("parts of two different snapshots"), "{violation}");
        assert_eq!(Combination { mutant: None, ..run }.run(Wanted::default()).violation, None);
    }
}

#[test]
fn a_long_outage_is_found() {
    assert!(kill(Undone::X7).1.to_string().contains("an outage"));
}

/// Without other faults, no timer may be longer than its setting, and the limit for an outage is the shortest.
#[test]
fn a_stall_of_the_disks_costs_at_most_an_ordinary_election() {
    for protocol in ["multi", "raft"] {
        let faults = Some(Faults { kinds: Vec::new(), aims: vec![Aim::DiskStall] });
        let plan = Plan { protocol: Some(protocol.to_owned()), faults, ..Plan::default() };
        let runs = (0..).map(|seed| plan.draw(seed)).filter(|run| !run.faults.aims.is_empty());
        for run in runs.take(if is_full() { 300 } else { 50 }) {
            assert_eq!(run.run(Wanted::default()).violation, None, "cargo paxos sweep {}", run.flags());
        }
    }
}

#[test]
fn the_mistakes_of_the_host_are_found_and_told_as_steps() {
    for (mutant, problem, step) in [
        (Undone::X4, "DoesNotRecover", "timed out after 15s"),
        (Undone::X5, "a client with a session in", "recreate the cluster there"),
        (Undone::X6, "a tool mistook a response from", "to a second cluster"),
    ] {
        let (run, violation) = kill(mutant);
        let steps = run.run(Wanted::default()).steps;
        assert!(violation.to_string().contains(problem) && steps.concat().contains(step), "{steps:#?}");
        assert_eq!(steps, run.run(Wanted::default()).steps, "a seed always gives the same run");
    }
}

/// Each feature and each aimed fault of a service meets each other one within a thousand seeds. Only with members are
/// the first quorums always majorities, because the operator changes them. The small log does not detect old copies,
/// and the host has no other aimed fault than these and power cuts.
#[test]
fn all_pairs_meet() {
    for (protocol, _) in SERVICES {
        let plan = Plan { protocol: Some(protocol.to_owned()), ..Plan::default() };
        let words = |run: Combination| -> Vec<_> {
            let lost = run.faults.kinds.contains(&Kind::Replaced).then_some("replaced");
            run.features
                .iter()
                .map(|it| it.word())
                .chain(run.faults.aims.iter().map(|it| it.word()))
                .chain(lost)
                .collect()
        };
        let runs: Vec<_> = (0..1_000).map(|seed| words(plan.draw(seed))).collect();
        let has_aim = |aim: &&str| match *aim {
            "old-copy" => protocol != "small",
            "power-cut" => true,
            _ => !protocol.starts_with("host"),
        };
        let all = Feature::of(protocol)
            .iter()
            .map(|it| it.word())
            .chain(Aim::ALL.iter().map(|it| it.word()).filter(has_aim))
            .chain(["replaced"]);
        for pair in all.clone().flat_map(|one| all.clone().map(move |other| [one, other])) {
            let meets = runs.iter().any(|run| pair.iter().all(|word| run.contains(word)));
            assert_eq!(meets, pair != ["members", "quorums"] && pair != ["quorums", "members"], "{protocol}: {pair:?}");
        }
    }
}

/// The command that a failing seed prints fixes all that the seed has drawn. It must lead to the same run.
#[test]
fn a_combination_can_be_fixed() {
    let (protocol, mutant) = (Some("multi".to_owned()), Some("G8".to_owned()));
    let plans = [Plan::default(), Plan { protocol, mutant, spare: Some(2), ..Plan::default() }];
    for (plan, seed) in plans.iter().flat_map(|plan| (0..500).map(move |seed| (plan, seed))) {
        let drawn = plan.draw(seed);
        let Combination { protocol, mutant, nodes, spare, features, faults, .. } = drawn.clone();
        let (protocol, nodes, spare) = (Some(protocol), Some(nodes), (0 < spare).then_some(spare));
        let fixed =
            Plan { protocol, mutant, nodes, spare, features: Some(features), faults: Some(faults), ..Plan::default() };
        assert_eq!((fixed.check(), fixed.draw(seed)), (Ok(()), drawn));
    }
}

#[test]
fn nodes_join_their_messages_only_with_the_feature() {
    let steps = |features| {
        let (protocol, faults) = (Some("multi".to_owned()), Some(Faults::default()));
        let counts = Plan { protocol, features: Some(features), faults, ..Plan::default() }
            .draw(1)
            .run(Wanted::default())
            .counts;
        counts.delivered as f64 / counts.of(Kind::Proposed) as f64
    };
    assert!(steps(vec![Feature::Joined]) < 0.8 * steps(Vec::new()), "a proposal needs fewer messages");
}
