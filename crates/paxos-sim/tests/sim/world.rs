//! Tests random runs and scripts in a simulated cluster (a `World`): determinism, partitions, timers, the errors for
//! scripts that can't be replayed, traces, diagrams and golden scripts.

use std::collections::BTreeSet;

use paxos_basic::Replica;
use paxos_messages::single::{Request, Timer};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Choice, Diagram, Invariant, Random, Script, Setting, Trace, World, golden};

/// A run, as the list of choices that were made in it.
type Path = Vec<Choice<Timer, Request<String>>>;

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).expect("three nodes")
}

fn new_world() -> World<Replica<String>> {
    World::new(Setting::new(quorums()), |id| Replica::new(id, quorums()))
}

/// Bounds that allow two competing proposals and a learner, along with timeouts and network and crash faults.
fn faulty_bounds() -> Bounds<Request<String>> {
    let propose = |id: u8, value: &str| (NodeId(id), Request::Propose(value.to_owned()));
    let requests = vec![propose(1, "a"), propose(2, "b"), (NodeId(3), Request::Learn)];
    Bounds {
        fires: 9,
        duplicates: 9,
        drops: 9,
        crashes: 3,
        cuts: 30,
        may_crash: NodeSet::first(3),
        ..Bounds::requests(requests)
    }
}

/// The result of a random run.
#[derive(PartialEq)]
struct RandomRun {
    path: Path,
    trace: Vec<u8>,
    final_world: World<Replica<String>>,
}

/// Performs a random run, and asserts that it violates no invariant.
fn random_run(seed: u64, bounds: &Bounds<Request<String>>) -> RandomRun {
    let mut world = new_world();
    let mut path = Vec::new();
    let mut trace = Trace::new(Vec::new(), NodeSet::first(3));

    let tally = Random::new(seed).run(&mut world, bounds, &Invariant::ALL, 300, &mut path, &mut trace);
    assert_eq!((tally.violated, tally.steps), (None, path.len()));
    RandomRun { path, trace: trace.finish().expect("writing to memory"), final_world: world }
}

#[test]
fn same_seed_produces_an_identical_run() {
    for seed in 0..50 {
        let first = random_run(seed, &faulty_bounds());
        let second = random_run(seed, &faulty_bounds());
        assert!(first == second && first.final_world.fingerprint() == second.final_world.fingerprint(), "seed {seed}");
    }
    assert_ne!(random_run(1, &faulty_bounds()).path, random_run(2, &faulty_bounds()).path, "seeds differ");
}

#[test]
fn partitions_vary_in_shape_and_heal() {
    let mut cut_link_counts = BTreeSet::new();
    let mut heal_count = 0;
    for seed in 0..200 {
        let RandomRun { path, final_world, .. } = random_run(seed, &faulty_bounds());
        heal_count += path.iter().filter(|choice| matches!(choice, Choice::Heal(..))).count();
        cut_link_counts.insert(final_world.cut_links().len());

        let RandomRun { path, .. } = random_run(seed, &Bounds { cuts: 0, ..faulty_bounds() });
        assert!(path.iter().all(|choice| !matches!(choice, Choice::Cut(..))), "no link is cut beyond the bounds");
    }

    assert!(
        cut_link_counts.is_superset(&BTreeSet::from([0, 1, 2, 4])),
        "one link, one direction of a node, a node: {cut_link_counts:?}"
    );
    assert!(heal_count > 0, "links work again: {heal_count}");
}

/// About half of all seeds disable timers, unless `Random::ticking` enables them again.
#[test]
fn ticking_makes_timers_fire_in_most_runs() {
    let bounds = Bounds { fires: 9, ..Bounds::requests(faulty_bounds().requests) };
    let count_fired =
        |mut random: Random| random.run(&mut new_world(), &bounds, &[], 1_000, &mut Vec::new(), &mut ()).fired;

    let runs_without_timers = (0..100).filter(|seed| count_fired(Random::new(*seed)) == 0).count();
    assert!((30..70).contains(&runs_without_timers), "half of the seeds switch it off: {runs_without_timers}");

    let ticking_runs_without_timers = (0..100).filter(|seed| count_fired(Random::new(*seed).ticking()) == 0).count();
    assert!(ticking_runs_without_timers < 30, "some runs end before a timer fires: {ticking_runs_without_timers}");
}

#[test]
fn replay_errors_explain_what_is_wrong() {
    let header = "protocol basic\nnodes 3\n";
    for (commands, expected) in [
        ("deliver 0", "there is no message 0: no messages are in flight"),
        ("deliver n1 n2 Prepare", "no message is in flight from n1 to n2"),
        ("deliver n1 n9 Prepare", "there is no node n9"),
        ("request n1 propose a\nsync n1\ndeliver 3", "the messages in flight are numbered 0 to 2"),
        ("request n1 propose a\nsync n1\ndeliver n1 n2 Prepare # why", "put two spaces before the `#`"),
        ("sync n1", "n1 has nothing to sync"),
        ("restart n1", "n1 hasn't crashed"),
        ("crash n1\ncrash n1", "n1 is down"),
        ("crash n1\nrequest n1 propose a", "n1 is down"),
        ("crash n9", "there is no node n9"),
        ("fire n1 Retry", "n1 has not set any timer"),
        ("request n1 propose a\nfire n1 Tick", "n1 has not set a timer called `Tick`\nnote: it has set `Retry`"),
        ("request n1 propose a\ncrash n1\nfire n1 Retry", "n1 is down"),
        ("cut n1 n1", "n1 has no link to itself"),
        ("cut n9", "there is no node n9"),
        ("heal n1 n2", "the link n1 → n2 is not cut"),
        ("cut n1\ncut n1 n2", "the link n1 → n2 is already cut"),
        ("request n1 propose a\nsync n1\ncut n1 n2\ndeliver n1 n2 Prepare", "the link n1 → n2 is cut"),
        ("request n1 dance", "invalid request \"dance\""),
        ("request n1 propose a\nsync n1\ncrash n2\ndeliver n1 n2 Prepare", "n2 is down"),
        ("expect Agreement\nrequest n1 propose a\nstabilize", "expects a violation of Agreement"),
    ] {
        let script = Script::parse(&format!("{header}{commands}\n")).expect("the script can be read");
        let error = script.replay(new_world(), &mut ()).expect_err(commands).to_string();
        assert!(error.contains(expected), "{commands:?} says {error:?}, not {expected:?}");
    }
}

#[test]
fn sync_is_suggested_only_if_it_would_send_the_missing_message() {
    for (commands, expected) in [
        (
            "deliver n1 n2 Prepare",
            "no message is in flight from n1 to n2\nhelp: the message is waiting for n1's disk. Add `sync n1` before \
             this line",
        ),
        (
            "deliver n1 n2 Accept",
            "no message is in flight from n1 to n2\nnote: after `sync n1`, n1 will send `Prepare b1.1` to n2",
        ),
        (
            "cut n1 n2\ndeliver n1 n2 Prepare",
            "no message is in flight from n1 to n2\nnote: the link is cut, so any message that n1 sends on it is lost",
        ),
        (
            "sync n1\ndeliver n1 n2 Accept",
            "no message that starts with `Accept` is in flight from n1 to n2\nnote: this link is carrying `Prepare \
             b1.1`",
        ),
    ] {
        let script = Script::parse(&format!("protocol basic\nnodes 3\nrequest n1 propose a\n{commands}\n"));
        let error = script.expect("the script can be read").replay(new_world(), &mut ()).expect_err(commands);
        assert_eq!(error.what, expected);
    }
}

#[test]
fn trace_lists_quorums_unless_they_are_majorities() {
    let trace_header = |quorums: Result<Quorums, _>| {
        let trace = Trace::with_quorums(Vec::new(), &quorums.expect("quorums that meet"));
        String::from_utf8(trace.finish().expect("writing to memory")).expect("JSON is text")
    };

    let default_header = Trace::new(Vec::new(), NodeSet::first(3)).finish().expect("writing to memory");
    assert_eq!(
        trace_header(Quorums::majority(NodeSet::first(3))).as_bytes(),
        default_header,
        "majorities are not listed"
    );

    let flexible_header = trace_header(Quorums::flexible(NodeSet::first(3), 3, 1));
    assert!(
        flexible_header.contains(r#""quorums1":[["n1","n2","n3"]],"quorums2":[["n1"],["n2"],["n3"]]"#),
        "{flexible_header}"
    );
}

#[test]
fn diagram_shows_only_delivered_messages() {
    let script = "protocol basic\nnodes 3\nrequest n3 learn\nsync n3\ndeliver 0\ncrash n2\nsync n1\n\
                  deliver n3 n3 Prepare\ncrash n3";
    let coloured = false;
    let mut diagram = Diagram::new(NodeSet::first(3), coloured);
    Script::parse(script)
        .and_then(|script| script.replay(new_world(), &mut diagram))
        .expect("the script can be replayed");

    let expected = [
        " n1      n2      n3",
        " │       │       ?            request to n3: learn",
        " │       │       ▣            n3 syncs its disk",
        " │◀──────┼───────┤   elect    Prepare b1.3",
        " │       ✗       │            n2 crashes",
        " ▣       ┊       │            n1 syncs its disk",
        " │       ┊       ↺   elect    Prepare b1.3",
        " │       ┊       ✗            n3 crashes and loses 1 unsynced record",
    ];
    assert_eq!(diagram.text(), expected.join("\n") + "\n");
}

/// Replays the golden scripts, which are stored with their expected output and cover runs with cut links.
/// `UPDATE_GOLDEN=1 cargo test -p paxos-sim` regenerates that output. Review the diff before you commit it.
#[test]
fn golden_scripts_match_their_stored_output() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts");
    let count =
        golden(directory, |header| World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums)));
    assert!(count >= 3, "there are scripts: {count}");
}

#[test]
#[should_panic(expected = "contains no scripts")]
fn a_golden_test_without_scripts_fails() {
    let directory = concat!(env!("CARGO_TARGET_TMPDIR"), "/no-golden-scripts");
    std::fs::create_dir_all(directory).unwrap();
    golden(directory, |header| World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums)));
}
