//! Runs a simulated cluster (a [`World`]) by picking each next event (a [`Choice`]) at random. The same seed produces
//! the same run, byte for byte.

use std::{collections::BTreeSet, hash::Hash};

use chacha20::ChaCha8Rng;
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use rand::{Rng, RngExt, SeedableRng};

use crate::{Bounds, Choice, ChoiceOf, Invariant, Watch, World};

/// Makes a world's choices at random, starting from a seed.
///
/// The seed also determines how likely each kind of fault is, and disables about half of the kinds. Runs with a few
/// frequent kinds of fault find more bugs than runs with every kind at a low rate (swarm testing; Groce et al., ISSTA
/// 2012).
#[derive(Debug)]
pub struct Random {
    rng: ChaCha8Rng,
    /// A separate random stream for link faults and timer rates, so that they don't disturb the seed's other random
    /// choices.
    link_rng: ChaCha8Rng,
    weights: Weights,
}

/// The relative likelihood of each kind of choice in one run.
#[derive(Debug)]
struct Weights {
    duplicate: u32,
    drop: u32,
    fire: u32,
    sync: u32,
    crash: u32,
    restart: u32,
    /// The probability of starting a partition before each choice, in thousandths.
    cut_per_mille: u32,
    /// The probability of healing all cut links before each choice, in thousandths.
    heal_per_mille: u32,
    /// How many times more often the lowest timer, by the timer type's ordering, fires than the others.
    frequent_timer_factor: u32,
}

/// The event counts and outcome of a random run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of choices made.
    pub steps: usize,
    /// The number of messages that arrived, including duplicates.
    pub delivered: usize,
    /// The number of messages that were dropped.
    pub dropped: usize,
    /// The number of messages that arrived while a copy stayed in flight.
    pub duplicated: usize,
    /// The number of timers that fired.
    pub fired: usize,
    /// The number of crashes.
    pub crashes: usize,
    /// The number of link cuts, counting each direction separately.
    pub cuts: usize,
    /// The first invariant that was violated, which ended the run.
    pub violated: Option<Invariant>,
}

impl Random {
    /// Creates a source of random choices from `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut link_rng = ChaCha8Rng::seed_from_u64(seed);
        link_rng.set_stream(1_u64);

        let cut_per_mille = sample_swarm_weight(&mut link_rng, 20);
        let heal_per_mille = 1 + sample_swarm_weight(&mut link_rng, 30);
        let frequent_timer_factor = 1 << link_rng.random_range(0..=4); // 1, 2, 4, 8 or 16

        let mut sample_weight = |max| sample_swarm_weight(&mut rng, max);
        let weights = Weights {
            duplicate: sample_weight(20),
            drop: sample_weight(20),
            fire: sample_weight(10),
            crash: sample_weight(6),
            // Syncs and restarts aren't faults, so their weights are never 0.
            sync: 1 + sample_weight(60),
            restart: 1 + sample_weight(30),
            cut_per_mille,
            heal_per_mille,
            frequent_timer_factor,
        };

        Self { rng, link_rng, weights }
    }

    /// Ensures that timers can fire in every run, if only rarely in some. Use this for protocols that rely on timers,
    /// for example to elect a leader. As in [`heal`](Self::heal), the lowest timer by the timer type's ordering fires
    /// most often.
    #[must_use]
    pub fn ticking(mut self) -> Self {
        if self.weights.fire == 0 {
            self.weights.fire = self.link_rng.random_range(1..=10);
        }
        self
    }

    /// Runs `world` within `bounds`, appending each choice to `path`. Stops after `max_steps` choices, when nothing
    /// more can happen, or when one of `invariants` is violated. If a process panics, `path` ends with the choice that
    /// caused the panic.
    #[inline(never)]
    pub fn run<P: Observed + Clone + Hash>(
        &mut self,
        world: &mut World<P>,
        bounds: &Bounds<P::Request>,
        invariants: &[Invariant],
        max_steps: usize,
        path: &mut Vec<ChoiceOf<P>>,
        watch: &mut dyn Watch<P>,
    ) -> Tally {
        let mut run = Run { world, bounds, invariants, path, watch, tally: Tally::default(), max_steps };
        self.run_until_idle(&mut run);
        run.tally
    }

    /// Runs `world` without faults until `is_healed` returns true, for at most `max_steps` choices. It first restores
    /// all links and restarts all crashed nodes. Before each timer fires, all messages in flight are delivered in
    /// random order.
    ///
    /// Given enough steps, every pending timer that is [searched](Observed::may_fire_in_search) fires. The lowest timer
    /// by the timer type's ordering fires most often, on every node in turn, while the others fire on just one node at
    /// a time. If a protocol has a frequent timer and a rare one, the frequent one must therefore be the first variant
    /// of its timer type.
    ///
    /// The run also stops when nothing more can happen, or when one of `invariants` is violated.
    pub fn heal<P: Observed + Clone + Hash>(
        &mut self,
        world: &mut World<P>,
        mut is_healed: impl FnMut(&World<P>) -> bool,
        invariants: &[Invariant],
        max_steps: usize,
        path: &mut Vec<ChoiceOf<P>>,
        watch: &mut dyn Watch<P>,
    ) -> Tally {
        // These bounds leave only two kinds of choice: syncing a disk and delivering a message.
        let bounds = &Bounds::requests(Vec::new());
        let mut run = Run { world, bounds, invariants, path, watch, tally: Tally::default(), max_steps };

        for (from, to) in run.world.cut_links() {
            run.choose_if_possible(Choice::Heal(from, to));
        }
        for id in run.world.setting().quorums.members() {
            run.choose_if_possible(Choice::Restart(id));
        }

        let mut round = 0;
        self.run_until_idle(&mut run);
        while !run.is_over() && !is_healed(run.world) {
            round += 1;
            let timers = timers_for_round(run.world, round);
            if timers.is_empty() {
                break;
            }
            for (id, timer) in timers {
                run.choose_if_possible(Choice::Fire(id, timer));
                self.run_until_idle(&mut run);
            }
        }

        run.tally
    }

    /// Makes random choices until the run is over or nothing more can happen.
    fn run_until_idle<P: Observed + Clone + Hash>(&mut self, run: &mut Run<'_, P>) {
        let mut choices = Vec::new();
        while !run.is_over() {
            if run.bounds.cuts > 0 {
                self.maybe_change_links(run);
            }

            choices.clear();
            run.world.choices(run.bounds, &mut choices);
            let Some(choice) = self.pick(&choices) else { break };
            run.choose(choice);
        }
    }

    /// With a small probability, starts a partition or heals the current one.
    fn maybe_change_links<P: Observed + Clone + Hash>(&mut self, run: &mut Run<'_, P>) {
        let sample_per_mille = self.link_rng.random_range(0..1_000);
        if sample_per_mille >= self.weights.heal_per_mille.max(self.weights.cut_per_mille) {
            return; // the common case, in which there is no need to list the cut links
        }

        let is_partitioned = !run.world.cut_links().is_empty();
        if is_partitioned && sample_per_mille < self.weights.heal_per_mille {
            for (from, to) in run.world.cut_links() {
                run.choose_if_possible(Choice::Heal(from, to));
            }
        } else if !is_partitioned && sample_per_mille < self.weights.cut_per_mille {
            for (from, to) in self.pick_partition(run.world.setting().quorums.members()) {
                if run.tally.cuts < usize::from(run.bounds.cuts) {
                    run.choose_if_possible(Choice::Cut(from, to));
                }
            }
        }
    }

    /// Picks a random partition of `members` and returns the links to cut. Cutting links one at a time would hardly
    /// ever isolate a node. Some of the shapes are asymmetric, because many replicated logs stall in such partitions
    /// (*OmniPaxos*, EuroSys 2023, §2).
    fn pick_partition(&mut self, members: NodeSet) -> Vec<(NodeId, NodeId)> {
        // Each shape uses some of these: one random node, the node after it, and a random side for every node.
        let target = members.iter().nth(self.link_rng.random_range(0..members.len())).expect("one of the members");
        let side_bits = self.link_rng.next_u64();
        let side_of = |id: NodeId| (side_bits >> id.0) & 1 == 1;
        let next_node =
            members.iter().find(|id| *id > target).or_else(|| members.iter().next()).expect("the cluster has members");
        let links = members.iter().flat_map(|from| members.iter().map(move |to| (from, to)));

        let shape = self.link_rng.random_range(0..7);
        let is_cut = |(from, to): &(NodeId, NodeId)| match shape {
            // One node is isolated, can't receive, or can't send.
            0 => *from == target || *to == target,
            1 => *to == target,
            2 => *from == target,
            // The cluster splits into two sides, either completely or with one node that both sides can still reach.
            3 => side_of(*from) != side_of(*to),
            4 => side_of(*from) != side_of(*to) && *from != target && *to != target,
            // A single link fails, in one or both directions.
            5 => (*from, *to) == (target, next_node),
            _ => (*from, *to) == (target, next_node) || (*to, *from) == (target, next_node),
        };

        links.filter(|(from, to)| from != to).filter(is_cut).collect()
    }

    /// Picks one of `choices` with a probability proportional to its weight. Returns `None` if all the weights are
    /// zero.
    fn pick<T: Copy + Ord, Q: Clone>(&mut self, choices: &[Choice<T, Q>]) -> Option<Choice<T, Q>> {
        let Self { rng, weights, .. } = self;
        let timers = || choices.iter().filter_map(fired_timer);
        let frequent_timer = timers().min().filter(|lowest| timers().any(|other| other > *lowest));
        // The lowest timer gets extra weight, but only if other kinds of timers are competing with it.
        let weight_of = |choice: &Choice<T, Q>| match fired_timer(choice) {
            Some(timer) if Some(timer) == frequent_timer => weights.fire * weights.frequent_timer_factor,
            _ => weights.for_choice(choice),
        };

        let total_weight: u32 = choices.iter().map(weight_of).sum();
        if total_weight == 0 {
            return None;
        }

        // Pick a point below the total weight, and find the choice whose share contains it.
        let mut offset = rng.next_u32() % total_weight;
        for choice in choices {
            let weight = weight_of(choice);
            if offset < weight {
                return Some(choice.clone());
            }
            offset -= weight;
        }
        None
    }
}

/// Returns the timer that `choice` fires, if any.
const fn fired_timer<T: Copy, Q>(choice: &Choice<T, Q>) -> Option<T> {
    match choice {
        Choice::Fire(_, timer) => Some(*timer),
        _ => None,
    }
}

impl Weights {
    /// Returns the weight of `choice`. Deliveries, requests and disk losses have the same weight in every run.
    const fn for_choice<T, Q>(&self, choice: &Choice<T, Q>) -> u32 {
        match choice {
            Choice::Deliver(_) => 40,
            Choice::Duplicate(_) => self.duplicate,
            Choice::Drop(_) => self.drop,
            Choice::Fire(..) => self.fire,
            Choice::Request(..) => 10,
            Choice::Sync(_) => self.sync,
            Choice::Crash(_) | Choice::CrashKeeping(..) => self.crash,
            Choice::Restart(_) => self.restart,
            Choice::Lose(_) => 2,
            // Links are cut and healed in groups by `maybe_change_links`.
            Choice::Cut(..) | Choice::Heal(..) => 0,
            // `World::choices` never offers these.
            Choice::Hold(..) | Choice::Copy(_) | Choice::Restore(_) | Choice::Checkpoint(_) | Choice::BeginSync(_) => 0,
        }
    }
}

/// Picks the weight of one kind of fault for a run. It is 0 in half of all runs, and between 1 and `max` in the rest.
fn sample_swarm_weight(rng: &mut ChaCha8Rng, max: u32) -> u32 {
    if rng.random_bool(0.5) { rng.random_range(1..=max) } else { 0 }
}

/// A random run in progress.
struct Run<'a, P: Observed> {
    world: &'a mut World<P>,
    bounds: &'a Bounds<P::Request>,
    invariants: &'a [Invariant],
    path: &'a mut Vec<ChoiceOf<P>>,
    watch: &'a mut dyn Watch<P>,
    /// The event counts and outcome so far.
    tally: Tally,
    max_steps: usize,
}

impl<P: Observed + Clone + Hash> Run<'_, P> {
    fn is_over(&self) -> bool {
        self.tally.steps >= self.max_steps || self.tally.violated.is_some()
    }

    /// Makes `choice`, records it and checks the invariants.
    fn choose(&mut self, choice: ChoiceOf<P>) {
        // Record the choice first, so that the path includes it even if the process panics.
        self.path.push(choice.clone());
        self.world.apply_within(self.bounds, &choice, self.watch);
        self.tally.count(&choice);
        self.tally.violated = self.world.newly_violated(self.invariants);
    }

    /// Makes `choice` unless the run is over or the choice is impossible.
    fn choose_if_possible(&mut self, choice: ChoiceOf<P>) {
        if !self.is_over() && self.world.obstacle(&choice).is_none() {
            self.choose(choice);
        }
    }
}

impl Tally {
    /// Counts the events in `path`, for a run that ended in a panic and therefore didn't return its tally.
    #[must_use]
    pub fn of<T, Q>(path: &[Choice<T, Q>]) -> Self {
        let mut tally = Self::default();
        for choice in path {
            tally.count(choice);
        }
        tally
    }

    const fn count<T, Q>(&mut self, choice: &Choice<T, Q>) {
        self.steps += 1;
        match choice {
            Choice::Deliver(_) => self.delivered += 1,
            Choice::Duplicate(_) => {
                self.delivered += 1;
                self.duplicated += 1;
            }
            Choice::Drop(_) => self.dropped += 1,
            Choice::Fire(..) => self.fired += 1,
            Choice::Crash(_) | Choice::CrashKeeping(..) => self.crashes += 1,
            Choice::Cut(..) => self.cuts += 1,
            Choice::Request(..)
            | Choice::Sync(_)
            | Choice::Restart(_)
            | Choice::Lose(_)
            | Choice::Heal(..)
            | Choice::Hold(..)
            | Choice::Copy(_)
            | Choice::Restore(_)
            | Choice::Checkpoint(_)
            | Choice::BeginSync(_) => {}
        }
    }
}

/// Returns the timers to fire in one round of [`Random::heal`]. In three rounds out of four, the lowest pending timer
/// fires on every node. In the other rounds, the second lowest (or, more rarely, the third and so on) fires on a single
/// node.
fn timers_for_round<P: Observed + Clone + Hash>(world: &World<P>, round: u32) -> Vec<(NodeId, P::Timer)> {
    let members = world.setting().quorums.members();
    let pending_timers = || {
        let timers = |id| world.timers(id).iter().filter(|timer| P::may_fire_in_search(**timer));
        members.iter().flat_map(move |id| timers(id).map(move |timer| (id, *timer)))
    };

    let timer_kinds: BTreeSet<P::Timer> = pending_timers().map(|(_, timer)| timer).collect();
    // The rank is at least 1 in every 4th round, at least 2 in every 16th, and so on, if there are that many kinds.
    let rank = (round.trailing_zeros() as usize / 2).min(timer_kinds.len().saturating_sub(1));
    let Some(kind) = timer_kinds.into_iter().nth(rank) else { return Vec::new() };

    let mut due_timers: Vec<_> = pending_timers().filter(|(_, timer)| *timer == kind).collect();
    if rank > 0 {
        // This is every 4th round at most, so divide by 4 to let the nodes take turns.
        let turn = round as usize / 4 % due_timers.len();
        due_timers = vec![due_timers[turn]];
    }
    due_timers
}
