//! Runs *sweeps* (simulations of many seeds) with the seeds of the long checks. The correct code must pass every seed,
//! and each *mutant* (a deliberate bug, with a code such as X1 or L12) must fail at least one. Unless `PAXOS_FULL` is
//! set, the correct code runs only a tenth of the seeds.

use std::{collections::BTreeMap, ops::Range};

use paxos_sim::{
    Invariant,
    timed::{Kind, TargetedFault, Violation},
};
use paxos_sweep::{BEYOND_A_LIMIT, Combination, ExtraOutputs, Faults, Feature, Plan, SERVICES, SweepMutant};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Returns the seeds to run for one service, or for the mix of all services if `protocol` is `None`.
fn seeds(protocol: Option<&str>) -> Range<u64> {
    let seed_count = match protocol {
        Some("multi" | "raft") | None => 800,
        Some("etcd" | "host" | "host-raft") => 300,
        Some("own") => 100,
        Some(_) => 40,
    };
    0..seed_count
}

fn is_full_run() -> bool {
    std::env::var_os("PAXOS_FULL").is_some()
}

/// Sweeps the correct code and asserts that no seed fails. Returns how often each targeted fault and each other event
/// occurred.
fn assert_sweep_passes(protocol: Option<&str>) -> BTreeMap<&'static str, u64> {
    let plan = Plan { protocol: protocol.map(str::to_owned), ..Plan::default() };
    let mut event_counts = BTreeMap::new();
    let seed_count = seeds(protocol).end / if is_full_run() { 1 } else { 10 };

    for seed in 0..seed_count {
        let combination = plan.combination_for(seed);
        let outcome = combination.run(ExtraOutputs::default());
        assert_eq!(outcome.violation, None, "cargo paxos sweep {}", combination.flags());

        let targeted_counts = TargetedFault::ALL.iter().map(|fault| (fault.name(), outcome.counts.of_targeted(*fault)));
        for (name, count) in targeted_counts.chain(outcome.tally) {
            *event_counts.entry(name).or_default() += count;
        }
    }
    event_counts
}

#[test]
fn a_sweep_of_all_services_passes_and_covers_every_feature() {
    let event_counts = assert_sweep_passes(None);

    let targeted_names = TargetedFault::ALL.iter().map(|fault| fault.name());
    let feature_names = Feature::ALL.map(Feature::counter_name);
    for name in targeted_names.chain(feature_names).chain(["changes of the voters"]) {
        assert!(event_counts[name] > 0, "no {name}");
    }
}

#[test]
fn the_mutated_services_pass_without_their_mutants() {
    let [_, etcd_counts, _] =
        [SweepMutant::X1, SweepMutant::X2, SweepMutant::X3].map(|mutant| assert_sweep_passes(Some(mutant.protocol())));

    assert!(etcd_counts["withdrawn writes"] > 0, "{etcd_counts:?}");
    assert!(etcd_counts["writes in halves"] > 0, "{etcd_counts:?}");
}

/// The power fails while a node keeps working during a sync, so the node may have delivered commands that aren't on its
/// own disk.
#[test]
fn each_service_survives_a_power_cut_during_a_sync() {
    for (protocol, _) in SERVICES {
        let faults =
            Some(Faults { kinds: vec![Kind::Crashed, Kind::AllCrashed], targeted: vec![TargetedFault::PowerCut] });
        let plan = Plan { protocol: Some(protocol.to_owned()), faults, ..Plan::default() };
        let runs = (0..300).map(|seed| plan.combination_for(seed)).filter(|run| !run.faults.targeted.is_empty());

        let passes_with_power_cut = |run: &Combination| {
            let outcome = run.run(ExtraOutputs::default());
            assert_eq!(outcome.violation, None, "cargo paxos sweep {}", run.flags());
            outcome.counts.of_targeted(TargetedFault::PowerCut) > 0
                || outcome.tally.iter().any(|(name, _)| *name == TargetedFault::PowerCut.name())
        };

        let required_runs = if is_full_run() { 3 } else { 1 };
        assert_eq!(runs.filter(passes_with_power_cut).take(required_runs).count(), required_runs, "{protocol}");
    }
}

#[test]
fn rolling_upgrades_are_safe_during_faults() {
    let event_counts = assert_sweep_passes(Some("own"));
    assert!(
        event_counts["programs replaced"] > 0 && event_counts["commands refused as too new"] > 0,
        "{event_counts:?}"
    );
}

#[test]
fn the_host_passes_and_few_seeds_exceed_a_documented_limit() {
    for protocol in ["host", "host-raft"] {
        let event_counts = assert_sweep_passes(Some(protocol));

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
            assert!(event_counts.get(name).is_some_and(|count| *count > 0), "{protocol}: no {name}");
        }

        if is_full_run() {
            assert!(10 * event_counts[BEYOND_A_LIMIT] < seeds(Some(protocol)).end, "{event_counts:?}");
            for name in ["old copies", "old files of members", "sessions ended with their cluster"] {
                assert!(event_counts[name] > 0, "{protocol}: no {name}");
            }
        }
    }
}

/// Returns the first run in which `mutant` fails, together with its failure.
fn first_failure(mutant: SweepMutant) -> (Combination, Violation) {
    first_failure_in(mutant.protocol(), &mutant.to_string())
}

fn first_failure_in(protocol: &str, mutant: &str) -> (Combination, Violation) {
    let plan = Plan { protocol: Some(protocol.to_owned()), mutant: Some(mutant.to_owned()), ..Plan::default() };
    let failure_of = |run: Combination| run.run(ExtraOutputs::default()).violation.map(|violation| (run, violation));

    // X1 needs a rare coincidence, and any change to a protocol's timing changes which seeds produce it.
    let seed_range = if mutant == "X1" { 0..5_000 } else { seeds(Some(protocol)) };
    let (run, violation) =
        seed_range.map(|seed| plan.combination_for(seed)).find_map(failure_of).expect("the mutant survives");

    println!("{mutant}, seed {}: {violation}\n{run}", run.seed);
    (run, violation)
}

#[test]
fn detects_a_follower_that_waits_only_for_its_last_leaders_lease() {
    let (run, violation) = first_failure(SweepMutant::X1);
    assert_eq!(violation, Violation::Invariant(Invariant::FreshReads));

    let needed_features = run.shrunk(&violation, &mut || true).features;
    assert!(
        needed_features.contains(&Feature::Leases) && needed_features.contains(&Feature::Members),
        "{needed_features:?}"
    );
}

#[test]
fn detects_a_message_that_overtakes_an_overdue_lease_timer() {
    let (run, violation) = first_failure(SweepMutant::X2);
    assert!(violation.to_string().contains("real time") && run.features.contains(&Feature::Leases), "{violation}");
}

#[test]
fn detects_a_node_that_runs_on_an_old_copy_of_its_disk() {
    let (run, violation) = first_failure(SweepMutant::X3);
    assert_eq!(violation, Violation::Invariant(Invariant::DurableBeforeVote));
    assert!(run.shrunk(&violation, &mut || true).faults.targeted.contains(&TargetedFault::OldCopy));
}

#[test]
fn detects_bugs_in_the_tuning_options_of_real_nodes() {
    let expected_violations = [
        ("multi", "L12", Invariant::FreshReads),
        ("multi", "L13", Invariant::FreshReads),
        ("raft", "R9", Invariant::DurableBeforeVote),
    ];
    for (protocol, mutant, invariant) in expected_violations {
        let (_, violation) = first_failure_in(protocol, mutant);
        assert_eq!(violation, Violation::Invariant(invariant));
    }
}

#[test]
fn detects_a_mixture_of_two_snapshots() {
    for mutant in [SweepMutant::X8, SweepMutant::X9] {
        let (run, violation) = first_failure(mutant);
        assert!(violation.to_string().contains("parts of two different snapshots"), "{violation}");

        assert_eq!(Combination { mutant: None, ..run }.run(ExtraOutputs::default()).violation, None);
    }
}

#[test]
fn detects_a_long_outage() {
    let (_, violation) = first_failure(SweepMutant::X7);
    assert!(violation.to_string().contains("an outage"));
}

/// With no other faults, no timer may run longer than its configured duration, and the limit on outages is at its
/// strictest.
#[test]
fn stalled_disks_cost_at_most_an_ordinary_election() {
    for protocol in ["multi", "raft"] {
        let faults = Some(Faults { kinds: Vec::new(), targeted: vec![TargetedFault::DiskStall] });
        let plan = Plan { protocol: Some(protocol.to_owned()), faults, ..Plan::default() };
        let runs = (0..).map(|seed| plan.combination_for(seed)).filter(|run| !run.faults.targeted.is_empty());

        for run in runs.take(if is_full_run() { 300 } else { 50 }) {
            assert_eq!(run.run(ExtraOutputs::default()).violation, None, "cargo paxos sweep {}", run.flags());
        }
    }
}

/// In this run, a stall pauses all nodes for 0.6 s, which is short enough to look like a slow leader.
#[test]
fn a_node_does_not_mistake_its_own_pause_for_a_slow_leader() {
    let run = Plan { protocol: Some("raft".to_owned()), ..Plan::default() }.combination_for(695);

    assert_eq!(run.faults.targeted, [TargetedFault::DiskStall]);
    assert_eq!(run.run(ExtraOutputs::default()).violation, None);
}

#[test]
fn detects_host_bugs_and_reports_the_operators_steps() {
    for (mutant, expected_failure, expected_step) in [
        (SweepMutant::X4, "DoesNotRecover", "timed out after 15s"),
        (SweepMutant::X5, "a client with a session in", "recreate the cluster there"),
        (SweepMutant::X6, "a tool mistook a response from", "to a second cluster"),
    ] {
        let (run, violation) = first_failure(mutant);
        let steps = run.run(ExtraOutputs::default()).steps;

        assert!(
            violation.to_string().contains(expected_failure) && steps.concat().contains(expected_step),
            "{steps:#?}"
        );
        assert_eq!(steps, run.run(ExtraOutputs::default()).steps, "a seed always gives the same run");
    }
}

/// Within a thousand seeds, every pair of a service's features and targeted faults occurs together in some run. The
/// exception is `members` with `quorums`: runs with membership changes start with majorities, because the operator
/// changes the quorums. `paxos-small` can't detect old disk copies, and the host's only targeted faults are old copies
/// and power cuts.
#[test]
fn every_pair_of_features_and_faults_occurs_together() {
    for (protocol, _) in SERVICES {
        let plan = Plan { protocol: Some(protocol.to_owned()), ..Plan::default() };
        let enabled_names = |run: Combination| -> Vec<_> {
            let feature_names = run.features.iter().map(|feature| feature.name());
            let targeted_names = run.faults.targeted.iter().map(|fault| fault.word());
            let disk_loss = run.faults.kinds.contains(&Kind::Replaced).then_some("replaced");
            feature_names.chain(targeted_names).chain(disk_loss).collect()
        };
        let runs: Vec<_> = (0..1_000).map(|seed| enabled_names(plan.combination_for(seed))).collect();

        let is_supported = |fault: &&str| match *fault {
            "old-copy" => protocol != "small",
            "power-cut" => true,
            _ => !protocol.starts_with("host"),
        };
        let feature_names = Feature::supported_by(protocol).iter().map(|feature| feature.name());
        let targeted_names = TargetedFault::ALL.iter().map(|fault| fault.word()).filter(is_supported);
        let supported_names: Vec<_> = feature_names.chain(targeted_names).chain(["replaced"]).collect();

        for &first in &supported_names {
            for &second in &supported_names {
                let pair = [first, second];
                let occurs_together = runs.iter().any(|run| run.contains(&first) && run.contains(&second));
                let is_compatible = pair != ["members", "quorums"] && pair != ["quorums", "members"];
                assert_eq!(occurs_together, is_compatible, "{protocol}: {pair:?}");
            }
        }
    }
}

/// The command that is printed for a failing seed specifies everything that the seed picked, and must reproduce the
/// same run.
#[test]
fn specifying_every_setting_reproduces_the_combination() {
    let protocol = Some("multi".to_owned());
    let mutant = Some("G8".to_owned());
    let plans = [Plan::default(), Plan { protocol, mutant, spare: Some(2), ..Plan::default() }];

    for (plan, seed) in plans.iter().flat_map(|plan| (0..500).map(move |seed| (plan, seed))) {
        let combination = plan.combination_for(seed);

        let Combination { protocol, mutant, nodes, spare, features, faults, .. } = combination.clone();
        let protocol = Some(protocol);
        let nodes = Some(nodes);
        let spare = (spare > 0).then_some(spare);
        let explicit_plan =
            Plan { protocol, mutant, nodes, spare, features: Some(features), faults: Some(faults), ..Plan::default() };

        assert_eq!((explicit_plan.check(), explicit_plan.combination_for(seed)), (Ok(()), combination));
    }
}

#[test]
fn the_joined_feature_reduces_the_messages_per_proposal() {
    let messages_per_proposal = |features| {
        let protocol = Some("multi".to_owned());
        let faults = Some(Faults::default());
        let plan = Plan { protocol, features: Some(features), faults, ..Plan::default() };
        let counts = plan.combination_for(1).run(ExtraOutputs::default()).counts;
        counts.delivered as f64 / counts.of(Kind::Proposed) as f64
    };

    assert!(
        messages_per_proposal(vec![Feature::Joined]) < 0.8 * messages_per_proposal(Vec::new()),
        "a proposal needs fewer messages"
    );
}
