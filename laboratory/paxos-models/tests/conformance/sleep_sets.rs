//! Tests the model checker's *sleep sets*, an optimisation that skips choices (steps, such as delivering a message)
//! that can't lead to a new state. The checker is compared with a naive search that stores every *world* (complete
//! cluster state) in a set and tries every choice.

use std::{collections::HashSet, num::NonZero};

use paxos_check::{Checkable, Limits};
use paxos_models::claims::{Claim, Protocol, named};
use paxos_multi::{Options, Tunable as _, Tuning};
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, ChoiceOf, Commute, World};

use crate::{CasReplica, is_full_run};

fn possible_choices<P: Checkable>(world: &World<P>, bounds: &Bounds<P::Request>) -> Vec<ChoiceOf<P>> {
    let mut choices = Vec::new();
    world.choices(bounds, &mut choices);
    choices
}

fn successor<P: Checkable>(world: &World<P>, bounds: &Bounds<P::Request>, choice: &ChoiceOf<P>) -> World<P> {
    let mut next = world.clone();
    next.apply_within(bounds, choice, &mut ());
    next
}

/// Checks that every pair of choices that `world` reports as commuting leads to the same state in both orders. Returns
/// the number of pairs checked.
fn check_commuting_pairs<P: Checkable>(world: &World<P>, bounds: &Bounds<P::Request>) -> usize {
    let choices = possible_choices(world, bounds);

    // Makes one of `world`'s choices in a later world, if it is still possible there.
    let apply_later = |later_world: &World<P>, choice: &ChoiceOf<P>| {
        let mut candidates = possible_choices(later_world, bounds).into_iter();
        let equivalent = candidates.find(|candidate| later_world.is_same(candidate, world, choice))?;
        Some(successor(later_world, bounds, &equivalent))
    };

    let mut pair_count = 0;
    for first in &choices {
        for second in &choices {
            let Some(commute) = world.commute(bounds, first, second) else { continue };
            // The checker may skip the order in which `second` comes before `first`.
            let Some(skipped_result) = apply_later(&successor(world, bounds, second), first) else { continue };

            // Some pairs commute only if `first` leaves no record to sync.
            let after_first = successor(world, bounds, first);
            if commute == Commute::Always || !after_first.is_unsynced() {
                let explored_result = apply_later(&after_first, second);
                assert!(explored_result == Some(skipped_result), "{first:?} and {second:?} do not commute");
                pair_count += 1;
            }
        }
    }
    pair_count
}

/// Runs the naive breadth-first search and returns the number of states at each depth, stopping once it has found
/// enough states. For the first few hundred states, it also checks the choices that are reported to commute.
#[expect(clippy::mutable_key_type, reason = "what is mutable in a world is a cache of its hash")]
fn naive_search<P: Checkable>(
    claim: &Claim,
    make: fn(NodeId, Quorums) -> P,
    bounds: &Bounds<P::Request>,
) -> Vec<usize> {
    let max_states = if is_full_run() { 80_000 } else { 3_000 };
    let initial = World::new(claim.setting, |id| make(id, claim.setting.quorums));
    let mut visited = HashSet::from([initial.clone()]);
    let mut frontier = vec![initial];
    let mut states_per_depth = Vec::new();
    let mut pair_count = 0;

    while !frontier.is_empty() && visited.len() < max_states {
        states_per_depth.push(frontier.len());

        let mut next_frontier = Vec::new();
        for world in &frontier {
            if visited.len() < 500 {
                pair_count += check_commuting_pairs(world, bounds);
            }
            let children = possible_choices(world, bounds).into_iter().map(|choice| successor(world, bounds, &choice));
            next_frontier.extend(children.filter(|child| visited.insert(child.clone())));
        }

        frontier = next_frontier;
    }

    assert!(pair_count > 100, "only {pair_count} pairs of choices commute");
    states_per_depth
}

/// Both searches must find the same number of states at each depth. The selected *claims* (predefined searches) cover
/// crashes, a lost disk, a timeout, a duplicate message, a read, a register, logs and single-decree Paxos, so they
/// include both choices that commute and choices that don't. Only the smallest are searched to the end.
#[test]
fn skipped_choices_lead_to_no_new_states() {
    let single_decree_claims = ["basic-even-crash", "basic-duplicate-short", "basic-retry-short", "cas-crash-short"];
    let log_claims = ["log-lost-short", "log-crash-short", "log-read-short", "raft-crash-short"];

    for name in single_decree_claims.into_iter().chain(log_claims) {
        let claim = named(name).expect("a claim");
        let multi = |id, quorums| paxos_multi::Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE);
        let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE);
        let states_per_depth = match &claim.protocol {
            Protocol::Basic(bounds) => naive_search(&claim, paxos_basic::Replica::new, bounds),
            Protocol::Multi(bounds) => naive_search(&claim, multi, bounds),
            Protocol::Raft(bounds) => naive_search(&claim, raft, bounds),
            Protocol::Cas(bounds) => naive_search(&claim, CasReplica::new, bounds),
            _ => unreachable!("{name} is not a claim of these protocols"),
        };

        let max_depth = states_per_depth.len() - 1;
        let limits = Limits { threads: NonZero::new(3).expect("three"), ..Limits::default() };
        for depth in [max_depth / 3, max_depth / 2, max_depth] {
            let limited_claim = Claim { depth: Some(depth), ..claim.clone() };
            let progress = limited_claim.check(None, &limits, &mut |_| {}).expect("no file").progress;
            let expected_states: usize = states_per_depth[..=depth].iter().sum();
            assert_eq!((progress.states, progress.depth), (expected_states, depth), "{name}");
        }
    }
}
