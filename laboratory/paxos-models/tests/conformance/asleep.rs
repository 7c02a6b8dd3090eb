//! The model checker leaves out choices that lead to no new state. Here it is compared with the simplest possible
//! search, which keeps whole states in a set and tries every choice.

use std::{collections::HashSet, num::NonZero};

use paxos_check::{Checkable, Limits};
use paxos_models::claims::{Claim, Protocol, named};
use paxos_multi::Options;
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, ChoiceOf, Commute, World};

use crate::{Registers, is_full};

fn choices<P: Checkable>(world: &World<P>, bounds: &Bounds<P::Request>) -> Vec<ChoiceOf<P>> {
    let mut choices = Vec::new();
    world.choices(bounds, &mut choices);
    choices
}

fn after<P: Checkable>(world: &World<P>, bounds: &Bounds<P::Request>, choice: &ChoiceOf<P>) -> World<P> {
    let mut next = world.clone();
    next.apply_within(bounds, choice, &mut ());
    next
}

/// Checks that two choices of `world` lead to the same state in both orders, if they are reported to commute. Returns
/// the number of these pairs.
fn commuting<P: Checkable>(world: &World<P>, bounds: &Bounds<P::Request>) -> usize {
    let here = choices(world, bounds);
    let then = |other: &World<P>, choice: &ChoiceOf<P>| {
        let there = choices(other, bounds).into_iter().find(|same| other.is_same(same, world, choice));
        there.map(|same| after(other, bounds, &same))
    };
    let mut pairs = 0;
    for (first, second) in here.iter().flat_map(|first| here.iter().map(move |second| (first, second))) {
        let Some(commute) = world.commute(bounds, first, second) else { continue };
        // The order `second`, `first` is the one that a search can leave out.
        let Some(left_out) = then(&after(world, bounds, second), first) else { continue };
        let tried = after(world, bounds, first);
        if commute == Commute::Always || !tried.is_unsynced() {
            assert!(then(&tried, second) == Some(left_out), "{first:?} and {second:?} do not commute");
            pairs += 1;
        }
    }
    pairs
}

/// The number of states at each depth, from the simplest possible search. It ends when it has found enough states. In
/// the first few hundred states, it also checks which choices commute.
#[expect(clippy::mutable_key_type, reason = "what is mutable in a world is a cache of its hash")]
fn all_worlds<P: Checkable>(claim: &Claim, make: fn(NodeId, Quorums) -> P, bounds: &Bounds<P::Request>) -> Vec<usize> {
    let most = if is_full() { 80_000 } else { 3_000 };
    let initial = World::new(claim.setting, |id| make(id, claim.setting.quorums));
    let mut seen = HashSet::from([initial.clone()]);
    let (mut level, mut lengths, mut pairs) = (vec![initial], Vec::new(), 0);
    while !level.is_empty() && seen.len() < most {
        lengths.push(level.len());
        let mut next = Vec::new();
        for world in &level {
            pairs += if seen.len() < 500 { commuting(world, bounds) } else { 0 };
            let children = choices(world, bounds).into_iter().map(|choice| after(world, bounds, &choice));
            next.extend(children.filter(|child| seen.insert(child.clone())));
        }
        level = next;
    }
    assert!(100 < pairs, "only {pairs} pairs of choices commute");
    lengths
}

/// Both searches find the same number of states at each depth. The claims contain crashes, a lost disk, a timeout, a
/// duplicate message, a read, a register, logs and single decisions, so they have choices that commute and choices that
/// do not. Only the smallest claims are searched completely.
#[test]
fn the_choices_left_out_lead_to_no_new_state() {
    let decisions = ["basic-even-crash", "basic-duplicate-short", "basic-retry-short", "cas-crash-short"];
    let logs = ["log-lost-short", "log-crash-short", "log-read-short", "raft-crash-short"];
    for name in decisions.into_iter().chain(logs) {
        let claim = named(name).expect("a claim");
        let multi = |id, quorums| paxos_multi::Replica::new(id, quorums, Options::default());
        let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, Options::default());
        let every = match &claim.protocol {
            Protocol::Basic(bounds) => all_worlds(&claim, paxos_basic::Replica::new, bounds),
            Protocol::Multi(bounds) => all_worlds(&claim, multi, bounds),
            Protocol::Raft(bounds) => all_worlds(&claim, raft, bounds),
            Protocol::Cas(bounds) => all_worlds(&claim, Registers::new, bounds),
            _ => unreachable!("{name} is not a claim of these protocols"),
        };
        let deepest = every.len() - 1;
        let limits = Limits { threads: NonZero::new(3).expect("three"), ..Limits::default() };
        for depth in [deepest / 3, deepest / 2, deepest] {
            let limited = Claim { depth: Some(depth), ..claim.clone() };
            let found = limited.check(None, &limits, &mut |_| {}).expect("no file").progress;
            assert_eq!((found.states, found.depth), (every[..=depth].iter().sum(), depth), "{name}");
        }
    }
}
