//! Runs the real protocols in the simulation with time, always with the same seeds. Only with `PAXOS_FULL` are there
//! enough seeds for the rarest faults.

use paxos_judge::End;
use paxos_messages::{Observed, multi::Entry};
use paxos_models::simulated::{self, KvLoad, Tally};
use paxos_process::NodeSet;
use paxos_sim::{
    Header, Script, Scriptable, World,
    timed::{Conditions, Counts, Kind, Run, Storage, System, shrink, simulate, simulate_under},
    write_path,
};

use crate::{Epaxos, Registers, fast_quorums, is_full, part_of, store, store_on_epaxos, store_on_registers};

/// The kinds of events that a sweep must have: all except these, which must not happen, or at least these. Without an
/// event of some kind, the sweep would not test this kind.
enum Expected {
    AllBut(&'static [Kind]),
    Some(&'static [Kind]),
}

/// Runs the seeds from 0 on, and checks that no run reports a violation. `see` gets each run. With `PAXOS_FULL`, there
/// are enough seeds to check the events too.
fn sweep<S: System>(system: &S, seeds: u64, expected: Expected, mut see: impl FnMut(&Run<S>)) -> Counts {
    let mut counts = Counts::new();
    for seed in 0..seeds {
        let run = simulate(system, seed, &mut ());
        assert_eq!(run.violation, None, "seed {seed}");
        counts.merge(&run.counts);
        see(&run);
    }
    for (kind, count) in counts.iter().filter(|_| is_full()) {
        let is_expected = match expected {
            Expected::AllBut(never) => never.contains(&kind) == (count == 0),
            Expected::Some(kinds) => !kinds.contains(&kind) || 0 < count,
        };
        assert!(is_expected, "{kind}: {count}");
    }
    counts
}

/// The kinds of events in a sweep with a log without a leader. The rarest faults are not in this list, because they
/// need more seeds than a test has.
const WITHOUT_A_LEADER: &[Kind] = {
    use Kind::{AllCrashed, Checkpoint, Copied, Crashed, Halves, Installed, Kept, Lost, Refused};
    &[Lost, Copied, Halves, Crashed, AllCrashed, Kept, Refused, Checkpoint, Installed]
};

#[test]
fn basic_and_multi_hold_and_recover() {
    let never = &[Kind::Replaced, Kind::Installed, Kind::Answered, Kind::Checkpoint];
    let basic = simulated::basic(3, paxos_basic::Replica::<String>::new);
    sweep(&basic, part_of(300), Expected::AllBut(never), |_| {});
    let multi = simulated::multi(3, paxos_multi::Replica::<String>::new);
    sweep(&multi, part_of(400), Expected::AllBut(&[]), |_| {});
}

/// Runs the seeds from 0 on with a log without a leader. Each command must be chosen only once, however often it was
/// proposed.
fn sweep_instances(system: &impl System<Process: Observed<Decree = Entry<String>>>, seeds: u64) {
    let counts = sweep(system, seeds, Expected::Some(WITHOUT_A_LEADER), |run| {
        let values = run.world.history().learned().iter().map(|(_, value)| value);
        let mut commands: Vec<_> = values.filter(|value| **value != Entry::Noop).collect();
        commands.sort();
        let twice = commands.windows(2).find(|two| two[0] == two[1]);
        assert_eq!(twice, None, "a command is chosen twice");
    });
    assert!(!is_full() || 0 < counts.of(Kind::Answered), "no read was answered");
}

#[test]
fn a_log_of_single_decisions_holds_and_recovers() {
    sweep_instances(
        &simulated::without_leader(simulated::multi(3, paxos_instances::OfBasic::<String>::new)),
        part_of(150),
    );
    let fast = simulated::multi(3, paxos_instances::OfFast::<String>::new).with(fast_quorums());
    sweep_instances(&simulated::without_leader(fast), part_of(150));
}

#[test]
fn registers_hold_and_recover() {
    // Here, `Kind::Installed` shows that registers were created again after their removal.
    let (never, mut ends) = (&[Kind::Replaced, Kind::Answered], [0; 2]);
    let seeds = if is_full() { 160 } else { 50 };
    sweep(&simulated::cas(3, Registers::new), seeds, Expected::AllBut(never), |run| {
        run.load.history().iter().for_each(|call| ends[usize::from(call.end == End::Unknown)] += 1);
    });
    assert!(500 < ends[0] && 25 < ends[1], "too few calls have ended, or have an unknown outcome: {ends:?}");
}

/// Runs the seeds from 0 on with a store. All nodes must have answered commands, and the checker must reach a result
/// for every client history.
fn sweep_store(system: &impl System<Load = KvLoad>, seeds: u64, expected: Expected) -> (Counts, Tally) {
    let mut tally = Tally::default();
    let counts = sweep(system, seeds, expected, |run| tally.merge(&run.load.tally()));
    assert_eq!(tally.by, NodeSet::first(3), "commands were answered by all nodes");
    assert_eq!(tally.undecided, 0);
    (counts, tally)
}

#[test]
fn kv_holds_and_recovers() {
    // `Kind::Answered` counts reads that a log reports as ready for an answer. The store answers its clients itself and
    // does not report them, so there are none.
    let expected = Expected::AllBut(&[Kind::Answered]);
    let (counts, tally) = sweep_store(&store(paxos_multi::Replica::new), part_of(240), expected);
    let Tally { answered, refused, unknown, asked_again, twice, expired, .. } = tally;
    assert!(2_500 < answered && 25 < unknown && 25 < asked_again && 25 < twice, "{tally:?}");
    assert!(2 < expired && 25 < refused && 25 < counts.of(Kind::Installed), "{tally:?}");
}

/// The store also works on a log without a leader. Every node accepts commands, so clients are hardly ever refused.
#[test]
fn kv_holds_and_recovers_without_a_leader() {
    let basic = store(paxos_instances::OfBasic::new);
    let fast = store(paxos_instances::OfFast::new).with(fast_quorums());
    // With Fast Paxos, a node installs a snapshot in only about one run of thirty, so this test needs more seeds.
    let met = || Expected::Some(WITHOUT_A_LEADER);
    for (_, tally) in [sweep_store(&basic, part_of(100), met()), sweep_store(&fast, part_of(160), met())] {
        assert!(500 < tally.answered && 25 < tally.asked_again, "{tally:?}");
    }
}

#[test]
fn kv_chooses_only_what_clients_have_requested() {
    let options = paxos_kv::Options { batch_commands: 1, ..simulated::STORE };
    let system = simulated::kv(3, options, simulated::service(paxos_multi::Replica::new));
    let (_, tally) = sweep_store(&system, part_of(50), Expected::Some(&[]));
    assert!(750 < tally.answered, "{tally:?}");
}

/// The store also works on registers, without a log, for the same clients and with the same faults. No node refuses a
/// client, and sessions expire.
#[test]
fn kv_on_registers_holds_and_recovers() {
    let seeds = part_of(150);
    let (counts, tally) = sweep_store(&store_on_registers(), seeds, Expected::Some(&[]));
    let met = [Kind::Lost, Kind::Copied, Kind::Crashed, Kind::Recovered].map(|kind| counts.of(kind));
    assert!(met.iter().all(|count| 25 < *count), "{counts:?}");
    let Tally { answered, refused, unknown, asked_again, expired, .. } = tally;
    assert!(17 * seeds < answered && 25 < unknown && 25 < asked_again && 25 < expired, "{tally:?}");
    assert_eq!(refused, 0);
}

/// From five nodes on, a validation can fail. From seven on, a fast quorum is more than a majority.
#[test]
fn egalitarian_paxos_holds_and_recovers() {
    for (nodes, seeds) in [(3, 120), (5, 80), (7, 24)] {
        let expected = Expected::Some(if nodes < 7 { WITHOUT_A_LEADER } else { &[] });
        sweep(&simulated::graph(nodes, Epaxos::new), part_of(seeds), expected, |run| {
            assert_eq!(run.load.undecided(), 0);
        });
    }
    let (_, tally) = sweep_store(&store_on_epaxos(3), part_of(120), Expected::Some(WITHOUT_A_LEADER));
    assert!(500 < tally.answered && 25 < tally.asked_again, "{tally:?}");
}

/// Writes the run of each seed from 0 on as a script, as a sweep does with a run that fails. The replay of this script
/// must be the same run.
fn scripts_are_runs<S: System<Process: Scriptable>>(system: &S) {
    let quorums = system.setting().quorums;
    let header = Header { quorums, ..Header::new("any", quorums.members().len() as u8).expect("there are nodes") };
    let fresh = || World::new(system.setting(), |id| system.make(id));
    for seed in 0..part_of(100) {
        let run = simulate(system, seed, &mut ());
        let text = write_path(&header, "", fresh(), &run.path);
        let replayed = Script::parse(&text).and_then(|script| script.replay_judged(fresh(), &[], &mut ()));
        let replayed =
            replayed.unwrap_or_else(|error| panic!("seed {seed}: {error}: {:?}", text.lines().nth(error.line - 1)));
        assert!(replayed.world == run.world, "seed {seed}: the script is another run");
    }
}

#[test]
fn the_script_of_a_sweep_can_be_replayed() {
    scripts_are_runs(&simulated::basic(3, paxos_basic::Replica::<String>::new));
    scripts_are_runs(&simulated::fast(3, paxos_fast::Replica::<String>::new));
    scripts_are_runs(&simulated::multi(3, paxos_multi::Replica::<String>::new));
    scripts_are_runs(&simulated::multi(3, paxos_raft::Replica::<String>::new));
    scripts_are_runs(&simulated::cas(4, Registers::new));
    scripts_are_runs(&store(paxos_multi::Replica::new));
}

/// The checker reaches a result within its memory limit, although many writes in the client history of this seed have
/// an unknown outcome.
#[test]
fn a_history_with_many_unknown_writes_can_be_checked() {
    let system = simulated::cas(4, Registers::new);
    let run = simulate(&system, 900_110, &mut ());
    assert_eq!((run.violation, run.load.undecided()), (None, 0));
}

/// An election ends although its promises have many pages. Here, three nodes have a long log, one of them has lost its
/// disk, and the links are slow. So a candidate needs more time to read the promises than a node waits before it starts
/// its own election. Each page must restart the election timers, otherwise no election would end. The test uses the
/// faults of seed 16,543. With these faults, about one seed in 2,000 leads to such a run.
#[test]
fn an_election_with_many_pages_ends() {
    let system = simulated::multi(3, paxos_multi::Replica::<String>::new);
    let conditions = Conditions::swarm(16_543, NodeSet::first(3), &system.limits());
    assert_eq!(simulate_under(&system, conditions, 5_288, &mut ()).violation, None);
}

/// The same seed gives the same run in every build and on every machine. If a number changes, the protocol, the
/// simulated cluster or the simulation has changed. Then every seed that was written down before leads to another run.
#[test]
fn a_seed_gives_the_same_run_in_every_build() {
    let system = simulated::basic(3, paxos_basic::Replica::<String>::new);
    let fingerprints: Vec<u64> = (0..4).map(|seed| simulate(&system, seed, &mut ()).fingerprint()).collect();
    let known = [0x1ed2_5a51_4f8c_cad2, 0x719b_3d0e_5242_2efe, 0x6c6f_8b79_7e27_762d, 0x345b_8bb7_3762_592e];
    assert_eq!(fingerprints, known, "{fingerprints:#x?}");
}

/// `shrink` keeps only the faults that a failing run needs. With these faults, the run still fails. If any one of them
/// is removed, it no longer fails.
#[test]
fn a_failing_run_keeps_only_the_faults_that_it_needs() {
    let storage = Storage { writes_anew: false, ..Storage::SOUND };
    let system = simulated::basic(3, paxos_basic::Replica::<String>::new).on(storage);
    let swarm = |seed| Conditions::swarm(seed, NodeSet::first(3), &system.limits());
    let fails = |conditions: &Conditions, seed| simulate_under(&system, conditions.clone(), seed, &mut ()).violation;
    let failing = (0..5_000).filter_map(|seed| Some((seed, fails(&swarm(seed), seed)?)));
    let mut shrunk = failing.map(|(seed, violation)| {
        let least = shrink(&system, swarm(seed), seed, &violation, &mut || true);
        (seed, violation, least)
    });
    // A few runs need all of their faults.
    let is_smaller = |seed, least: &Conditions| {
        least.faults().len() < swarm(seed).faults().len() && least.lasting < swarm(seed).lasting
    };
    let (seed, violation, least) = shrunk.find(|(seed, _, least)| is_smaller(*seed, least)).expect("one gets smaller");
    assert!(fails(&least, seed).is_some_and(|shown| shown.is_like(&violation)));
    for kind in least.faults() {
        let mut fewer = least.clone();
        fewer.only(&least.faults().into_iter().filter(|other| *other != kind).collect::<Vec<_>>());
        assert!(!fails(&fewer, seed).is_some_and(|shown| shown.is_like(&violation)), "{kind} is not needed");
    }
    let asked_once = shrink(&system, swarm(seed), seed, &violation, &mut || false);
    assert_eq!(asked_once, swarm(seed), "the user has stopped it");
}
