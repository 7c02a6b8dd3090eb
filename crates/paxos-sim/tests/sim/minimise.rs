//! Tests that a counterexample becomes smaller and still violates the invariant.

use paxos_basic::Replica;
use paxos_messages::single::{Request, Timer};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Choice, Invariant, Random, Setting, World, minimise, minimise_within};

type Path = Vec<Choice<Timer, Request<char>>>;

/// Four nodes. By mistake, the first two believe that they are the whole cluster, and so do the other two.
fn fresh() -> World<Replica<char>> {
    let halves = [[1, 2], [3, 4]].map(|half| half.into_iter().map(NodeId).collect());
    let quorums = |id| halves.into_iter().find(|half: &NodeSet| half.contains(id)).map(Quorums::majority);
    let all = Quorums::majority(NodeSet::first(4)).expect("four nodes");
    World::new(Setting::new(all), |id| Replica::new(id, quorums(id).expect("a half").expect("two nodes")))
}

/// The run of a seed, if it violates an invariant.
fn failing(seed: u64) -> Option<(Invariant, Path)> {
    let asked = vec![(NodeId(1), Request::Propose('a')), (NodeId(3), Request::Propose('b'))];
    let (fires, crashes, drops, duplicates, may_crash) = (9, 3, 9, 9, NodeSet::first(4));
    let bounds = Bounds { fires, crashes, drops, duplicates, may_crash, ..Bounds::requests(asked) };
    let mut path = Vec::new();
    let tally = Random::new(seed).run(&mut fresh(), &bounds, &Invariant::ALL, 300, &mut path, &mut ());
    tally.violated.map(|invariant| (invariant, path))
}

/// Whether all these choices are possible, and then violate `invariant`.
fn fails(invariant: Invariant, path: &[Choice<Timer, Request<char>>]) -> bool {
    let mut world = fresh();
    path.iter().all(|choice| world.try_apply(choice, &mut ()).is_ok()) && world.violated(&[invariant]).is_some()
}

/// Checks that `least` violates the invariant, but not without any one of its choices.
fn check_least(seed: u64, invariant: Invariant, least: &Path) {
    assert!(fails(invariant, least), "seed {seed}: {least:?}");
    for position in 0..least.len() {
        let rest = [&least[..position], &least[position + 1..]].concat();
        assert!(!fails(invariant, &rest), "seed {seed}: choice {position} can be left out of {least:?}");
    }
}

#[test]
fn a_smaller_run_fails_and_needs_each_of_its_choices() {
    let (mut smaller, mut exactly, mut alike) = (0, 0, 0);
    for seed in 0..50 {
        let Some((invariant, path)) = failing(seed) else { continue };
        let least = minimise(&fresh(), invariant, &path);
        check_least(seed, invariant, &least);
        smaller += usize::from(least.len() < path.len());
        exactly += least.len();
        let least = minimise_within(&fresh(), invariant, &path, u64::MAX, &mut |_| true);
        assert!(least.is_least);
        check_least(seed, invariant, &least.path);
        alike += least.path.len();

        let spent = minimise_within(&fresh(), invariant, &path, 0, &mut |_| true);
        assert_eq!((spent.is_least, spent.path.len()), (false, path.len()));
        let mut tries = 3;
        let stopped = minimise_within(&fresh(), invariant, &path, u64::MAX, &mut |_| {
            tries -= 1;
            0 < tries
        });
        assert!(!stopped.is_least && fails(invariant, &stopped.path), "seed {seed}");
    }
    assert!(10 < smaller, "there was something to make smaller: {smaller}");
    // One decision has only a few numbers that can change. For a log, the difference is larger.
    assert!(alike <= exactly, "{alike} choices in all, and {exactly} without changing any number");
}
