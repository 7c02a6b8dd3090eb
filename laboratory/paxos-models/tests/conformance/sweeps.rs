//! Runs *sweeps* (timed simulations over many seeds) of the correct protocols, always with the same seeds. The rarest
//! faults are covered only if `PAXOS_FULL` is set, which runs more seeds.

use paxos_judge::End;
use paxos_messages::{Observed, multi::Entry};
use paxos_models::simulated::{self, KvLoad, Tally};
use paxos_process::NodeSet;
use paxos_sim::{
    Header, Script, Scriptable, World,
    timed::{Conditions, Counts, Kind, Run, Storage, System, shrink, simulate, simulate_under},
    write_path,
};

use crate::{
    CasReplica, fast_quorums, is_full_run, scaled_seed_count, store_on_epaxos, store_on_log, store_on_registers,
    untuned_epaxos, untuned_log_of_basic, untuned_log_of_fast, untuned_multi, untuned_raft,
};

/// The kinds of events that a sweep must produce. If some kind never occurs, the sweep doesn't test it.
enum ExpectedEvents {
    /// The listed kinds must never occur, and all others must occur.
    AllExcept(&'static [Kind]),
    /// The listed kinds must occur, and others may.
    AtLeast(&'static [Kind]),
}

/// Simulates the seeds `0..seed_count`, checks that no run has a violation, and passes each run to `on_run`. Only a
/// full test run has enough seeds to check the `expected` events too.
fn sweep<S: System>(system: &S, seed_count: u64, expected: ExpectedEvents, mut on_run: impl FnMut(&Run<S>)) -> Counts {
    let mut counts = Counts::new();
    for seed in 0..seed_count {
        let run = simulate(system, seed, &mut ());
        assert_eq!(run.violation, None, "seed {seed}");
        counts.merge(&run.counts);
        on_run(&run);
    }

    if is_full_run() {
        for (kind, count) in counts.iter() {
            let is_expected = match expected {
                ExpectedEvents::AllExcept(forbidden) => forbidden.contains(&kind) == (count == 0),
                ExpectedEvents::AtLeast(required) => !required.contains(&kind) || count > 0,
            };
            assert!(is_expected, "{kind}: {count}");
        }
    }

    counts
}

/// The kinds of events that a sweep of a leaderless protocol must produce. The rarest faults are omitted, because they
/// need more seeds than a test runs.
const LEADERLESS_EVENTS: &[Kind] = {
    use Kind::{AllCrashed, Checkpoint, Copied, Crashed, Halves, Installed, Kept, Lost, Refused};
    &[Lost, Copied, Halves, Crashed, AllCrashed, Kept, Refused, Checkpoint, Installed]
};

#[test]
fn basic_and_multi_paxos_are_safe_and_recover() {
    let forbidden = &[Kind::Replaced, Kind::Installed, Kind::Answered, Kind::Checkpoint];
    let basic = simulated::basic(3, paxos_basic::Replica::<String>::new);
    sweep(&basic, scaled_seed_count(300), ExpectedEvents::AllExcept(forbidden), |_| {});

    let multi = simulated::multi(3, untuned_multi);
    sweep(&multi, scaled_seed_count(400), ExpectedEvents::AllExcept(&[]), |_| {});
}

/// Sweeps a leaderless log, and checks that no command is chosen twice, however often it was proposed.
fn sweep_leaderless_log(system: &impl System<Process: Observed<Decree = Entry<String>>>, seed_count: u64) {
    let counts = sweep(system, seed_count, ExpectedEvents::AtLeast(LEADERLESS_EVENTS), |run| {
        let values = run.world.history().learned().iter().map(|(_, value)| value);
        let mut commands: Vec<_> = values.filter(|value| **value != Entry::Noop).collect();

        commands.sort();
        let duplicate = commands.windows(2).find(|pair| pair[0] == pair[1]);
        assert_eq!(duplicate, None, "a command is chosen twice");
    });
    assert!(!is_full_run() || counts.of(Kind::Answered) > 0, "no read was answered");
}

#[test]
fn leaderless_logs_are_safe_and_recover() {
    let basic = simulated::multi(3, untuned_log_of_basic);
    sweep_leaderless_log(&simulated::without_leader(basic), scaled_seed_count(150));

    let fast = simulated::multi(3, untuned_log_of_fast).with(fast_quorums());
    sweep_leaderless_log(&simulated::without_leader(fast), scaled_seed_count(150));
}

#[test]
fn cas_registers_are_safe_and_recover() {
    // For CASPaxos, `Kind::Installed` shows that a register was recreated after being garbage-collected.
    let forbidden = &[Kind::Replaced, Kind::Answered];
    let seed_count = if is_full_run() { 160 } else { 50 };

    let mut outcome_counts = [0; 2]; // calls with a known outcome, and calls with an unknown one
    sweep(&simulated::cas(3, CasReplica::new), seed_count, ExpectedEvents::AllExcept(forbidden), |run| {
        for call in run.load.history() {
            outcome_counts[usize::from(call.end == End::Unknown)] += 1;
        }
    });

    let [known_outcomes, unknown_outcomes] = outcome_counts;
    assert!(
        known_outcomes > 500 && unknown_outcomes > 25,
        "too few calls have ended, or have an unknown outcome: {outcome_counts:?}"
    );
}

/// Sweeps a three-node store. Every node must have responded to commands, and the linearizability checker must reach a
/// verdict on every client history.
fn sweep_store(system: &impl System<Load = KvLoad>, seed_count: u64, expected: ExpectedEvents) -> (Counts, Tally) {
    let mut tally = Tally::default();
    let counts = sweep(system, seed_count, expected, |run| tally.merge(&run.load.tally()));
    assert_eq!(tally.responding_nodes, NodeSet::first(3), "commands were answered by all nodes");
    assert_eq!(tally.undecided, 0);
    (counts, tally)
}

#[test]
fn the_store_is_safe_and_recovers() {
    // `Kind::Answered` counts the reads that a log reports as ready to serve. The store serves its reads itself without
    // reporting them, so there are none.
    let expected = ExpectedEvents::AllExcept(&[Kind::Answered]);
    let (counts, tally) = sweep_store(&store_on_log(paxos_multi::Replica::new), scaled_seed_count(240), expected);

    let Tally { completed, rejected, unknown, retries, duplicates, expired, .. } = tally;
    assert!(completed > 2_500 && unknown > 25 && retries > 25 && duplicates > 25, "{tally:?}");
    assert!(expired > 2 && rejected > 25 && counts.of(Kind::Installed) > 25, "{tally:?}");
}

/// In a leaderless log, every node accepts commands, so clients are hardly ever rejected.
#[test]
fn the_store_on_a_leaderless_log_is_safe_and_recovers() {
    let basic = store_on_log(paxos_instances::OfBasic::new);
    let fast = store_on_log(paxos_instances::OfFast::new).with(fast_quorums());

    // With Fast Paxos, only about one run in thirty installs a snapshot, so that sweep needs more seeds.
    let expected = || ExpectedEvents::AtLeast(LEADERLESS_EVENTS);
    let (_, basic_tally) = sweep_store(&basic, scaled_seed_count(100), expected());
    let (_, fast_tally) = sweep_store(&fast, scaled_seed_count(160), expected());

    for tally in [basic_tally, fast_tally] {
        assert!(tally.completed > 500 && tally.retries > 25, "{tally:?}");
    }
}

#[test]
fn the_store_chooses_only_commands_that_clients_requested() {
    // The `Validity` invariant is checked only if each batch holds one command.
    let options = paxos_kv::Options { batch_commands: 1, ..simulated::STORE };
    let system = simulated::kv(3, options, simulated::service(paxos_multi::Replica::new));
    let (_, tally) = sweep_store(&system, scaled_seed_count(50), ExpectedEvents::AtLeast(&[]));
    assert!(tally.completed > 750, "{tally:?}");
}

/// The store also runs on CASPaxos registers, without a log, against the same clients and faults. No node ever rejects
/// a request, and sessions expire.
#[test]
fn the_store_on_registers_is_safe_and_recovers() {
    let seed_count = scaled_seed_count(150);
    let (counts, tally) = sweep_store(&store_on_registers(), seed_count, ExpectedEvents::AtLeast(&[]));

    let fault_counts = [Kind::Lost, Kind::Copied, Kind::Crashed, Kind::Recovered].map(|kind| counts.of(kind));
    assert!(fault_counts.iter().all(|count| *count > 25), "{counts:?}");

    let Tally { completed, rejected, unknown, retries, expired, .. } = tally;
    assert!(completed > 17 * seed_count && unknown > 25 && retries > 25 && expired > 25, "{tally:?}");
    assert_eq!(rejected, 0);
}

/// The validation step of a recovery can fail only with five or more nodes. With seven or more, a fast quorum is larger
/// than a majority.
#[test]
fn egalitarian_paxos_is_safe_and_recovers() {
    for (nodes, seed_count) in [(3, 120), (5, 80), (7, 24)] {
        let expected = ExpectedEvents::AtLeast(if nodes < 7 { LEADERLESS_EVENTS } else { &[] });
        sweep(&simulated::epaxos(nodes, untuned_epaxos), scaled_seed_count(seed_count), expected, |run| {
            assert_eq!(run.load.undecided(), 0);
        });
    }

    let (_, tally) =
        sweep_store(&store_on_epaxos(3), scaled_seed_count(120), ExpectedEvents::AtLeast(LEADERLESS_EVENTS));
    assert!(tally.completed > 500 && tally.retries > 25, "{tally:?}");
}

/// Writes each seed's run as a script, as a sweep does for a failing run, and checks that replaying the script
/// reproduces the run.
fn check_script_replay<S: System<Process: Scriptable>>(system: &S) {
    let quorums = system.setting().quorums;
    let header = Header { quorums, ..Header::new("any", quorums.members().len() as u8).expect("there are nodes") };
    let new_world = || World::new(system.setting(), |id| system.make(id));

    for seed in 0..scaled_seed_count(100) {
        let run = simulate(system, seed, &mut ());

        let text = write_path(&header, "", new_world(), &run.path);
        let replay_result = Script::parse(&text).and_then(|script| script.replay_judged(new_world(), &[], &mut ()));
        let replayed = replay_result
            .unwrap_or_else(|error| panic!("seed {seed}: {error}: {:?}", text.lines().nth(error.line - 1)));

        assert!(replayed.world == run.world, "seed {seed}: the script is another run");
    }
}

#[test]
fn a_script_reproduces_its_simulated_run() {
    check_script_replay(&simulated::basic(3, paxos_basic::Replica::<String>::new));
    check_script_replay(&simulated::fast(3, paxos_fast::Replica::<String>::new));
    check_script_replay(&simulated::multi(3, untuned_multi));
    check_script_replay(&simulated::multi(3, untuned_raft));
    check_script_replay(&simulated::cas(4, CasReplica::new));
    check_script_replay(&store_on_log(paxos_multi::Replica::new));
}

/// This seed's client history contains many writes with an unknown outcome. The checker must still reach a verdict
/// within its memory limit.
#[test]
fn a_history_with_many_unknown_writes_can_be_checked() {
    let system = simulated::cas(4, CasReplica::new);
    let run = simulate(&system, 900_110, &mut ());
    assert_eq!((run.violation, run.load.undecided()), (None, 0));
}

/// An election must finish even if its promises span many pages. In this run, three nodes have a long log, one of them
/// has lost its disk, and the links are slow. A candidate therefore takes longer to read the promises than the other
/// nodes wait before starting their own elections. Unless each page restarts the election timers, no election ever
/// finishes.
///
/// With the faults that `fault_seed` selects, about one seed in 2,000 produces such a run.
#[test]
fn an_election_with_many_pages_of_promises_finishes() {
    let system = simulated::multi(3, untuned_multi);
    let fault_seed = 16_543;
    let run_seed = 5_288;
    let conditions = Conditions::swarm(fault_seed, NodeSet::first(3), &system.limits());

    assert_eq!(simulate_under(&system, conditions, run_seed, &mut ()).violation, None);
}

/// A seed must give the same run in every build and on every machine. If a fingerprint changes, then the protocol, the
/// simulated cluster or the simulator has changed, and every previously recorded seed now gives a different run.
#[test]
fn a_seed_gives_the_same_run_in_every_build() {
    let system = simulated::basic(3, paxos_basic::Replica::<String>::new);
    let fingerprints: Vec<u64> = (0..4).map(|seed| simulate(&system, seed, &mut ()).fingerprint()).collect();
    let expected = [0x1ed2_5a51_4f8c_cad2, 0x719b_3d0e_5242_2efe, 0x6c6f_8b79_7e27_762d, 0x345b_8bb7_3762_592e];
    assert_eq!(fingerprints, expected, "{fingerprints:#x?}");
}

/// `shrink` must return a minimal set of faults: the run still fails with them, but not if any one of them is removed.
#[test]
fn shrinking_keeps_only_the_faults_that_a_failure_needs() {
    // Some runs fail with this storage, because the records read on startup may exist only in a cache.
    let storage = Storage { writes_anew: false, ..Storage::SOUND };
    let system = simulated::basic(3, paxos_basic::Replica::<String>::new).on(storage);
    let original_conditions = |seed| Conditions::swarm(seed, NodeSet::first(3), &system.limits());
    let violation_under =
        |conditions: &Conditions, seed| simulate_under(&system, conditions.clone(), seed, &mut ()).violation;

    let failing_runs = (0..5_000).filter_map(|seed| Some((seed, violation_under(&original_conditions(seed), seed)?)));
    let mut shrunk_runs = failing_runs.map(|(seed, violation)| {
        let minimal = shrink(&system, original_conditions(seed), seed, &violation, &mut || true);
        (seed, violation, minimal)
    });

    // A few runs need all their faults, so look for one that actually shrinks.
    let is_smaller = |seed, minimal: &Conditions| {
        let original = original_conditions(seed);
        minimal.faults().len() < original.faults().len() && minimal.lasting < original.lasting
    };
    let (seed, violation, minimal) =
        shrunk_runs.find(|(seed, _, minimal)| is_smaller(*seed, minimal)).expect("one gets smaller");

    let still_fails =
        |conditions: &Conditions| violation_under(conditions, seed).is_some_and(|actual| actual.is_like(&violation));
    assert!(still_fails(&minimal));
    for kind in minimal.faults() {
        let other_kinds: Vec<_> = minimal.faults().into_iter().filter(|other| *other != kind).collect();
        let mut reduced = minimal.clone();
        reduced.only(&other_kinds);
        assert!(!still_fails(&reduced), "{kind} is not needed");
    }

    // If the user interrupts the shrinking immediately, the conditions stay unchanged.
    let interrupted = shrink(&system, original_conditions(seed), seed, &violation, &mut || false);
    assert_eq!(interrupted, original_conditions(seed), "the user has stopped it");
}
