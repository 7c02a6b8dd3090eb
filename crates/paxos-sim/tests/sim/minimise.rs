//! Tests that minimising a counterexample makes it shorter and preserves the violation.

use paxos_basic::Replica;
use paxos_messages::single::{Request, Timer};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Choice, Invariant, Random, Setting, World, minimise, minimise_within};

/// A run, as the list of choices that were made in it.
type Path = Vec<Choice<Timer, Request<char>>>;

/// A misconfigured cluster of four nodes, in which each pair believes that it is the whole cluster.
fn split_brain_world() -> World<Replica<char>> {
    let halves = [[1, 2], [3, 4]].map(|half| half.into_iter().map(NodeId).collect());
    let quorums_of = |id| {
        let own_half = halves.into_iter().find(|half: &NodeSet| half.contains(id)).expect("a half");
        Quorums::majority(own_half).expect("two nodes")
    };
    let true_quorums = Quorums::majority(NodeSet::first(4)).expect("four nodes");
    World::new(Setting::new(true_quorums), |id| Replica::new(id, quorums_of(id)))
}

/// Runs the world with this seed. If an invariant is violated, returns that invariant and the choices that led to it.
fn find_counterexample(seed: u64) -> Option<(Invariant, Path)> {
    let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(3), Request::Propose('b'))];
    let bounds = Bounds {
        fires: 9,
        crashes: 3,
        drops: 9,
        duplicates: 9,
        may_crash: NodeSet::first(4),
        ..Bounds::requests(requests)
    };

    let mut path = Vec::new();
    let max_steps = 300;
    let tally =
        Random::new(seed).run(&mut split_brain_world(), &bounds, &Invariant::ALL, max_steps, &mut path, &mut ());
    tally.violated.map(|invariant| (invariant, path))
}

/// Whether `path` can be replayed in full and ends in a state that violates `invariant`.
fn violates(invariant: Invariant, path: &[Choice<Timer, Request<char>>]) -> bool {
    let mut world = split_brain_world();
    path.iter().all(|choice| world.try_apply(choice, &mut ()).is_ok()) && world.violated(&[invariant]).is_some()
}

/// Asserts that `path` violates the invariant, and no longer does if any one choice is removed.
fn assert_minimal(seed: u64, invariant: Invariant, path: &Path) {
    assert!(violates(invariant, path), "seed {seed}: {path:?}");
    for position in 0..path.len() {
        let shorter_path = [&path[..position], &path[position + 1..]].concat();
        assert!(!violates(invariant, &shorter_path), "seed {seed}: choice {position} can be left out of {path:?}");
    }
}

#[test]
fn minimised_run_still_fails_and_needs_every_choice() {
    let mut shortened_runs = 0;
    let mut exact_total_len = 0;
    let mut renumbered_total_len = 0;
    for seed in 0..50 {
        let Some((invariant, path)) = find_counterexample(seed) else { continue };

        let minimal_path = minimise(&split_brain_world(), invariant, &path);
        assert_minimal(seed, invariant, &minimal_path);
        shortened_runs += usize::from(minimal_path.len() < path.len());
        exact_total_len += minimal_path.len();

        // `minimise_within` may also renumber ballots and slots. With an unlimited budget, its result is minimal too.
        let unlimited = minimise_within(&split_brain_world(), invariant, &path, u64::MAX, &mut |_| true);
        assert!(unlimited.is_least);
        assert_minimal(seed, invariant, &unlimited.path);
        renumbered_total_len += unlimited.path.len();

        // With a budget of zero, the path stays as it is.
        let unchanged = minimise_within(&split_brain_world(), invariant, &path, 0, &mut |_| true);
        assert_eq!((unchanged.is_least, unchanged.path.len()), (false, path.len()));

        // A search that is stopped early still returns a counterexample.
        let mut remaining_calls = 3;
        let interrupted = minimise_within(&split_brain_world(), invariant, &path, u64::MAX, &mut |_| {
            remaining_calls -= 1;
            remaining_calls > 0
        });
        assert!(!interrupted.is_least && violates(invariant, &interrupted.path), "seed {seed}");
    }

    assert!(shortened_runs > 10, "there was something to make smaller: {shortened_runs}");
    // Single-decree Paxos has only a few numbers that `minimise_within` can change. The difference is larger for a log.
    assert!(
        renumbered_total_len <= exact_total_len,
        "{renumbered_total_len} choices in all, and {exact_total_len} without changing any number"
    );
}
