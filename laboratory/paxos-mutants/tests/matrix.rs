//! Checks that each test layer *kills* (detects the broken rule of) the mutants that `src/matrix.rs` assigns to it, and
//! that the *references* (the correct replicas) survive every layer.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-mutants` regenerates the scripts and the seeds. Review the changes to these
//! files before you commit them.

use std::{collections::BTreeMap, env, fs, path::PathBuf, sync::atomic::AtomicBool, thread};

use paxos_check::{Checkable, Limits, Verdict, check};
use paxos_messages::{Tunable, Tuning, multi::Request};
use paxos_models::{
    changed::Changed,
    claims::{self, OneWayPartition, Protocol},
};
use paxos_mutants::{
    CheckerResult, Exposure, Layer, Mutant, RunFailure, SeedBudget, WrongEpaxos, WrongLog, WrongRaft,
    failure_with_seed, killing_seeds, map_in_parallel, model_check_references, replay_with_mutant, shortest_run,
    test_references, test_with_layer,
};
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Invariant, Script, World};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

// The values of the `inject_bug` parameters.
const WITH_BUG: bool = true;
const WITHOUT_BUG: bool = false;

/// The model checker must find each mutant's stored script. With `PAXOS_FULL=1`, the correct replicas must also survive
/// the same scenarios up to the length of the counterexamples. Without it, the slowest searches are skipped, but
/// `stored_scripts_expose_their_bugs` still replays their scripts.
#[test]
fn checker_finds_each_stored_counterexample() {
    let mut mutants: Vec<Mutant> =
        Mutant::all().filter(|mutant| matches!(mutant.exposure(), Exposure::Search(..))).collect();
    let include_slow = is_full_run() || env::var_os("UPDATE_GOLDEN").is_some();
    mutants.retain(|mutant| include_slow || !SLOW_SEARCHES.contains(mutant));

    let mut results = on_all_cores(&mutants, |mutant| {
        let (counterexample, progress) = shortest_run(*mutant).expect("a mutant of a world");
        CheckerResult { mutant: *mutant, first_violation: None, counterexample, progress }
    });

    for CheckerResult { mutant, counterexample, .. } in &results {
        let run = counterexample.as_ref().unwrap_or_else(|| panic!("{mutant} survived its scenario"));
        println!("{mutant:<6} {:>8} choices", run.choices);
        let replayed =
            replay_with_mutant(*mutant, &run.script, WITH_BUG).expect("the run that was found can be replayed");
        assert_matches_stored_script(*mutant, &replayed.text);
    }

    if is_full_run() {
        results.sort_by_key(|result| result.mutant.scenario());
        let by_scenario: Vec<_> =
            results.chunk_by(|one, next| one.mutant.scenario() == next.mutant.scenario()).collect();
        for reference in on_all_cores(&by_scenario, |group| model_check_references(group)).concat() {
            assert!(reference.survived(), "{reference:?}");
        }
    }
}

/// The mutants with the slowest searches, slowest first. Each of the others takes a fraction of a second.
const SLOW_SEARCHES: [Mutant; 9] =
    [Mutant::G7, Mutant::G5, Mutant::G4, Mutant::B2, Mutant::L7, Mutant::B1, Mutant::R4, Mutant::M1, Mutant::M19];

/// The correct replicas must survive random runs, and hundreds of them with `PAXOS_FULL=1`. In contrast,
/// `the_kill_matrix` uses only one seed per mutant.
#[test]
fn correct_replicas_survive_random_runs() {
    let budget =
        if is_full_run() { FULL_RUN_BUDGET } else { SeedBudget { decisions: 50, logs: 25, stores: 20, others: 25 } };
    let failures = on_all_cores(&[Layer::Linearizability, Layer::Simulation], |layer| test_references(*layer, budget));
    assert_eq!(failures.concat(), Vec::<String>::new(), "a correct replica fails");
}

/// The budget with `PAXOS_FULL=1`, which is much smaller than that of `cargo paxos mutants`. It is still enough for
/// every required kill except C2 (see `seeds.txt`).
const FULL_RUN_BUDGET: SeedBudget = SeedBudget { decisions: 1_000, logs: 500, stores: 400, others: 500 };

/// Whether `PAXOS_FULL` is set, as it is in the long checks.
fn is_full_run() -> bool {
    env::var_os("PAXOS_FULL").is_some()
}

/// Each layer must kill the mutants that `src/matrix.rs` assigns to it. For the randomised layers, `seeds.txt` lists
/// one killing seed per mutant, which the correct replica must survive. `cargo paxos mutants` searches thousands of
/// seeds for such kills, and `cargo paxos mutants NAME` reruns the listed ones.
#[test]
fn the_kill_matrix() {
    let seeds = load_seeds();
    let cells = required_kills(&[Layer::Unit, Layer::Script, Layer::Simulation, Layer::Linearizability]);
    let survivors =
        on_all_cores(&cells, |&(mutant, layer)| Some((mutant, layer, survival_reason(mutant, layer, &seeds)?)));
    assert_eq!(survivors.into_iter().flatten().collect::<Vec<_>>(), []);

    let failures = on_all_cores(&[Layer::Unit, Layer::Script], |layer| test_references(*layer, SeedBudget::QUICK));
    assert_eq!(failures.concat(), Vec::<String>::new(), "a correct replica fails");
}

/// Returns the cells of the kill matrix in which one of `layers` must kill the mutant.
fn required_kills(layers: &[Layer]) -> Vec<(Mutant, Layer)> {
    let cells = Mutant::all().flat_map(|mutant| layers.iter().map(move |layer| (mutant, *layer)));
    cells.filter(|(mutant, layer)| mutant.must_be_killed_by(*layer)).collect()
}

/// Explains why `mutant` doesn't count as killed by `layer`, or returns `None` if it does.
fn survival_reason(mutant: Mutant, layer: Layer, seeds: &BTreeMap<String, u64>) -> Option<String> {
    if matches!(layer, Layer::Unit | Layer::Script) {
        let outcome = test_with_layer(mutant, layer, SeedBudget::QUICK);
        return (!outcome.is_killed()).then(|| format!("{outcome:?}"));
    }

    let Some(seed) = seeds.get(&format!("{mutant} {layer}")) else { return Some(STALE_SEED_HELP.to_owned()) };
    let mutant_failure = failure_with_seed(*seed, mutant, WITH_BUG, layer);
    let reference_failure = failure_with_seed(*seed, mutant, WITHOUT_BUG, layer);

    match (mutant_failure, reference_failure) {
        (None, _) => Some(format!("it survives seed {seed}; {STALE_SEED_HELP}")),
        (_, Some(failure)) => Some(format!("the reference dies, too, by seed {seed}: {failure}")),
        (Some(failure), None) if !is_known_failure(&failure) => {
            Some(format!("{failure:?} comes from no checker and no role, but perhaps from the wrapper"))
        }
        (Some(_), None) => None,
    }
}

const STALE_SEED_HELP: &str = "UPDATE_GOLDEN=1 looks for a seed that kills it";

/// Loads `seeds.txt`, which has one seed for each mutant and each randomised layer that must kill it. With
/// `UPDATE_GOLDEN=1`, regenerates the file first.
fn load_seeds() -> BTreeMap<String, u64> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/seeds.txt");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        let lines = on_all_cores(&required_kills(&[Layer::Simulation, Layer::Linearizability]), |(mutant, layer)| {
            let first_kill = killing_seeds(*mutant, *layer, SeedBudget::QUICK).next();
            let (seed, _) = first_kill.unwrap_or_else(|| panic!("{mutant} survives {layer}"));
            format!("{mutant} {layer} {seed}\n")
        });
        fs::write(file, lines.concat()).expect("the seeds can be written");
    }

    let text = fs::read_to_string(file).expect("the seeds are there");
    let cells = text.lines().map(|line| line.rsplit_once(' ').expect("a mutant, a layer and a seed"));
    cells.map(|(cell, seed)| (cell.to_owned(), seed.parse().expect("a seed"))).collect()
}

/// Whether `failure` comes from a check or from one of the two known assertions, one in the roles and one in the store.
/// Any other panic may be a bug in the mutant's wrapper.
fn is_known_failure(failure: &RunFailure) -> bool {
    let RunFailure::Panic(message) = failure else { return true };
    message.starts_with("Agreement: ") || message.contains(" is applied, but the next slot is ")
}

#[test]
fn checker_finds_every_disk_bug() {
    for mutant in Mutant::all().filter(|mutant| mutant.exposure() == Exposure::Disk) {
        assert!(test_with_layer(mutant, Layer::Checker, SeedBudget::QUICK).is_killed(), "{mutant}");
    }
    assert_eq!(test_references(Layer::Checker, SeedBudget::QUICK), Vec::<String>::new());
}

/// Runs `work` for all items on all cores. The results are in the order of `items`.
fn on_all_cores<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Send + Sync) -> Vec<R> {
    let stop = AtomicBool::new(false);
    let mut results = Vec::new();
    thread::scope(|scope| map_in_parallel(scope, items, &stop, work, |result| results.push(result)));
    results
}

/// Asserts that `script` is the mutant's stored script. With `UPDATE_GOLDEN=1`, stores it instead.
fn assert_matches_stored_script(mutant: Mutant, script: &str) {
    if env::var_os("UPDATE_GOLDEN").is_some() {
        let name = format!("scripts/{mutant}.script");
        fs::write(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(name), script).expect("the script can be written");
    } else {
        assert_eq!(script, mutant.script(), "{mutant}: UPDATE_GOLDEN=1 writes it again");
    }
}

#[test]
fn stored_scripts_expose_their_bugs() {
    for mutant in Mutant::all() {
        let result =
            replay_with_mutant(mutant, mutant.script(), WITH_BUG).unwrap_or_else(|error| panic!("{mutant}: {error}"));

        let body = result.text.find("\nprotocol ").map_or("", |header_start| &result.text[header_start + 1..]);
        let description = mutant.description();
        assert!(description.starts_with(&format!("{mutant}: ")), "{description}");

        let comment: String =
            description.lines().map(|line| format!("# {line}").trim_end().to_owned() + "\n").collect();
        match mutant.exposure() {
            Exposure::Search(..) => assert_eq!(result.text, mutant.script(), "{mutant}"),
            _ => assert_matches_stored_script(mutant, &(comment + body)),
        }

        assert!(result.failure.is_some(), "{mutant}: its script shows no mistake");
        if let Some(header) = mutant.header() {
            let stored = Script::parse(mutant.script()).expect("the script was just replayed").header;
            assert_eq!(
                (stored.protocol, stored.mutant, stored.expect),
                (header.protocol, header.mutant, header.expect)
            );
        }

        // Replay the script with the correct replica. Most scripts stop early, because the correct replica doesn't send
        // the message that the next command delivers. `the_kill_matrix` checks that nothing is violated up to that
        // point.
        let replays_to_end = replay_with_mutant(mutant, mutant.script(), WITHOUT_BUG).is_ok();
        if replays_to_end && matches!(mutant.exposure(), Exposure::Search(..)) {
            use Mutant::*;
            let may_replay_to_end = [
                A1, A2, M7, M8, M9, M9b, F1, M14, M15, M16, M17, L6, L12, L13, R3, R4, R6, R7, R8, R9, C2, G1, G7, G8,
                J1, J2, J3, E1, E2, E5, E10, E11,
            ];
            assert!(
                may_replay_to_end.contains(&mutant),
                "{mutant}: a wrong acceptor, proposer or driver sends a message that the correct one does not send. So \
                 the script stops, unless the mistake is in a learner or in an answer, or comes at the very end"
            );
        }
    }
}

/// A *claim* is a model checker search that the project relies on. If its bounds excluded every stale read, it would
/// hold even with a broken rule for reads.
#[test]
fn claims_about_reads_detect_stale_reads() {
    fn finds_stale_read<P: Checkable<Request = Request<char>>>(
        claim_name: &str,
        make: impl Fn(NodeId, Quorums) -> P,
    ) -> bool {
        let claim = claims::named(claim_name).expect("a claim");
        let (Protocol::Partitioned(bounds) | Protocol::RaftPartitioned(bounds)) = &claim.protocol else {
            panic!("{claim_name}")
        };

        let world = World::new(claim.setting, |id| Changed(make(id, claim.setting.quorums), OneWayPartition(id)));
        let verdict = check(&world, bounds, &Limits::default(), |_| {}).verdict;
        matches!(verdict, Verdict::Violated { invariant: Invariant::FreshReads, .. })
    }

    for mutant in [Mutant::L12, Mutant::L13] {
        let multi = |id, quorums| WrongLog::new(Some(mutant), id, quorums);
        assert!(finds_stale_read("shipped-read-short", multi), "{mutant}");
    }

    let raft = |id, quorums| WrongRaft::new(Some(Mutant::R7), id, quorums).tuned(Tuning::SHIPPED);
    assert!(finds_stale_read("shipped-raft-read-short", raft));
}

/// In C3, n2 reports that its change succeeded, but n1 continues from the previous value. The invariants must detect
/// the lost change at the very next read or write, even if that request doesn't change anything.
#[test]
fn reads_and_writes_reveal_a_lost_change() {
    for next_operation in ["get", "append c", "put a", "delete"] {
        let script = format!(
            "protocol cas\nnodes 3\ndisk at-once\nloopback at-once\nmutant C3\n\n\
             request n1 x put a\ndeliver n1 n2 Prepare\n\
             deliver n2 n1 Promise\ndeliver n1 n2 Accept\ndeliver n2 n1 Accepted\nrequest n2 x append b\nstabilize\n\
             request n1 x {next_operation}\nstabilize\n"
        );
        let result = replay_with_mutant(Mutant::C3, &script, WITH_BUG).expect("the script can be replayed");
        assert!(result.text.contains("violates ChosenStaysChosen"), "{}", result.text);
    }
}

/// Five nodes have too many runs to search from the start, so the model checker starts where each mutant's script makes
/// its last requests, once the owners have been cut off. From there it must find the bug, and must find no violation in
/// any run of the correct replica.
#[test]
fn checker_finds_bugs_from_script_prefixes_with_five_nodes() {
    for mutant in [Mutant::E3, Mutant::E4, Mutant::E6, Mutant::E7, Mutant::E12] {
        let lines: Vec<_> = mutant.script().lines().collect();
        let prefix_len = lines.iter().rposition(|line| line.starts_with("cut ")).expect("a node is cut off") + 1;

        let requests = lines[prefix_len..].iter().filter_map(|line| line.strip_prefix("request n")?.split_once(' '));
        let requests = requests.map(|(id, request)| (NodeId(id.parse().unwrap()), request.parse().unwrap())).collect();
        let bounds = Bounds { duplicates: (mutant == Mutant::E7).into(), ..Bounds::requests(requests) };

        let prefix = Script::parse(mutant.script()).unwrap().before(prefix_len + 1);
        let new_world =
            |bug| World::new(prefix.header.setting(), |id| WrongEpaxos::new(bug, id, prefix.header.quorums));
        let search = |script: &Script, bug, invariants| {
            let start = script.replay(new_world(bug), &mut ()).unwrap().world.with_nothing_spent();
            check(&start, &bounds, &Limits { invariants, ..Limits::default() }, |_| {})
        };

        let mutant_report = search(&prefix, Some(mutant), Vec::from_iter(mutant.violated_invariant()));
        assert!(matches!(mutant_report.verdict, Verdict::Violated { .. }), "{mutant}");

        let reference_report = search(&prefix.corrected(new_world(None)), None, Invariant::ALL.to_vec());
        println!(
            "{mutant}: found in {} states; {} states hold",
            mutant_report.progress.states, reference_report.progress.states
        );
        assert_eq!(reference_report.verdict, Verdict::Holds, "{mutant}");
    }
}
