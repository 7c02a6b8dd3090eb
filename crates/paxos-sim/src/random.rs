//! Simulates a run with random choices. The same seed gives the same run, byte for byte.

use std::{collections::BTreeSet, hash::Hash};

use chacha20::ChaCha8Rng;
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use rand::{Rng, RngExt, SeedableRng};

use crate::{Bounds, Choice, ChoiceOf, Invariant, Watch, World};

/// Chooses with random numbers from a seed. Each seed also selects the probability of each kind of fault, and switches
/// about half of them off. Runs with a few frequent faults find more mistakes than runs with all faults at a low rate
/// (swarm testing; Groce and others, ISSTA 2012).
#[derive(Debug)]
pub struct Random {
    rng: ChaCha8Rng,
    /// Separate random numbers for links and for the pace of timers. So they do not change the other random choices of
    /// a seed.
    link_rng: ChaCha8Rng,
    weights: Weights,
}

#[derive(Debug)]
struct Weights {
    duplicate: u32,
    drop: u32,
    fire: u32,
    sync: u32,
    crash: u32,
    restart: u32,
    /// The probability, after each choice, that links are cut, in thousandths.
    cut: u32,
    /// The probability, after each choice, that all cut links are restored, in thousandths.
    heal: u32,
    /// The factor for the lowest timer in the order of the timer type. It fires this many times as often as the others.
    pace: u32,
}

/// The number of events in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of choices.
    pub steps: usize,
    /// Messages that arrived, including copies.
    pub delivered: usize,
    /// Lost messages.
    pub dropped: usize,
    /// Messages that arrived while a copy stayed in flight.
    pub duplicated: usize,
    /// Timers that fired.
    pub fired: usize,
    /// Crashes.
    pub crashes: usize,
    /// Links that were cut, each in one direction.
    pub cuts: usize,
    /// The first violated invariant. The run stops there.
    pub violated: Option<Invariant>,
}

impl Random {
    /// Creates the chooser for `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut link_rng = ChaCha8Rng::seed_from_u64(seed);
        link_rng.set_stream(1_u64);
        let (cut, heal) = (swarm(&mut link_rng, 20), 1 + swarm(&mut link_rng, 30));
        let pace = 1 << link_rng.random_range(0..=4);
        let mut swarm = |most| swarm(&mut rng, most);
        let weights = Weights {
            duplicate: swarm(20),
            drop: swarm(20),
            fire: swarm(10),
            crash: swarm(6),
            sync: 1 + swarm(60),
            restart: 1 + swarm(30),
            cut,
            heal,
            pace,
        };
        Self { rng, link_rng, weights }
    }

    /// Lets timers fire in every run, but rarely in some of them. Use this for protocols that depend on timers, for
    /// example to elect a leader. The lowest timer in the order of the timer type fires most often, as in
    /// [`heal`](Self::heal).
    #[must_use]
    pub fn ticking(mut self) -> Self {
        if self.weights.fire == 0 {
            self.weights.fire = self.link_rng.random_range(1..=10);
        }
        self
    }

    /// Runs `world` within `bounds`. Stops after `steps` choices, when nothing more can happen, or when one of
    /// `invariants` is violated. Appends the choices to `path`.
    #[inline(never)]
    pub fn run<P: Observed + Clone + Hash>(
        &mut self,
        world: &mut World<P>,
        bounds: &Bounds<P::Request>,
        invariants: &[Invariant],
        steps: usize,
        path: &mut Vec<ChoiceOf<P>>,
        watch: &mut dyn Watch<P>,
    ) -> Tally {
        let mut run = Run { world, bounds, invariants, path, watch, tally: Tally::default(), steps };
        self.go_on(&mut run);
        run.tally
    }

    /// Lets `world` recover until `healed` returns true, in at most `steps` choices. All links work again, all nodes
    /// restart, and there are no more faults. All messages in flight arrive, in any order, before a timer fires.
    ///
    /// If the run is long enough, every timer that is set and [searched](Observed::is_searched) fires. The lowest timer
    /// in the order of the timer type fires most often, on all nodes one after the other. The other timers fire on one
    /// node at a time. So if a protocol has a frequent and a rare timer, the frequent one must be the first variant of
    /// its timer type.
    ///
    /// The run also stops when nothing more can happen, or when one of `invariants` is violated.
    pub fn heal<P: Observed + Clone + Hash>(
        &mut self,
        world: &mut World<P>,
        mut healed: impl FnMut(&World<P>) -> bool,
        invariants: &[Invariant],
        steps: usize,
        path: &mut Vec<ChoiceOf<P>>,
        watch: &mut dyn Watch<P>,
    ) -> Tally {
        // Within these bounds, the only choices are to sync disks and to deliver messages.
        let bounds = &Bounds::requests(Vec::new());
        let mut run = Run { world, bounds, invariants, path, watch, tally: Tally::default(), steps };
        for (from, to) in run.world.cut_links() {
            run.choose_if_possible(Choice::Heal(from, to));
        }
        for id in run.world.setting().quorums.members() {
            run.choose_if_possible(Choice::Restart(id));
        }
        let mut round = 0;
        self.go_on(&mut run);
        while !run.is_over() && !healed(run.world) {
            round += 1;
            let due = due(run.world, round);
            if due.is_empty() {
                break;
            }
            for (id, timer) in due {
                run.choose_if_possible(Choice::Fire(id, timer));
                self.go_on(&mut run);
            }
        }
        run.tally
    }

    /// Makes choices until the run is over, or nothing more can happen.
    fn go_on<P: Observed + Clone + Hash>(&mut self, run: &mut Run<'_, P>) {
        let mut choices = Vec::new();
        while !run.is_over() {
            if 0 < run.bounds.cuts {
                self.change_links(run);
            }
            choices.clear();
            run.world.choices(run.bounds, &mut choices);
            let Some(choice) = self.pick(&choices) else { break };
            run.choose(choice);
        }
    }

    /// Sometimes cuts links, and sometimes restores all links.
    fn change_links<P: Observed + Clone + Hash>(&mut self, run: &mut Run<'_, P>) {
        let rng = self.link_rng.random_range(0..1_000);
        if self.weights.heal.max(self.weights.cut) <= rng {
            return; // the usual case, which needs no list of the links
        }
        let whole = run.world.cut_links().is_empty();
        if !whole && rng < self.weights.heal {
            for (from, to) in run.world.cut_links() {
                run.choose_if_possible(Choice::Heal(from, to));
            }
        } else if whole && rng < self.weights.cut {
            for (from, to) in self.partition(run.world.setting().quorums.members()) {
                if run.tally.cuts < usize::from(run.bounds.cuts) {
                    run.choose_if_possible(Choice::Cut(from, to));
                }
            }
        }
    }

    /// The links that one partition of `members` cuts. If links were cut one by one, a node would hardly ever be
    /// isolated. Some shapes are asymmetric, because many replicated logs stop in such partitions (*OmniPaxos*, EuroSys
    /// 2023, §2).
    fn partition(&mut self, members: NodeSet) -> Vec<(NodeId, NodeId)> {
        let node = members.iter().nth(self.link_rng.random_range(0..members.len())).expect("one of the members");
        let side = self.link_rng.next_u64();
        let one_side = |id: NodeId| side >> id.0 & 1 == 1;
        let next =
            members.iter().find(|id| node < *id).or_else(|| members.iter().next()).expect("the cluster has members");
        let links = members.iter().flat_map(|from| members.iter().map(move |to| (from, to)));
        let shape = self.link_rng.random_range(0..7);
        let cut = |(from, to): &(NodeId, NodeId)| match shape {
            // One node is isolated, or receives nothing, or reaches no other node.
            0 => *from == node || *to == node,
            1 => *to == node,
            2 => *from == node,
            // Two sides, or two sides and a node that both can still reach.
            3 => one_side(*from) != one_side(*to),
            4 => one_side(*from) != one_side(*to) && *from != node && *to != node,
            // One link, in one direction or in both.
            5 => (*from, *to) == (node, next),
            _ => (*from, *to) == (node, next) || (*to, *from) == (node, next),
        };
        links.filter(|(from, to)| from != to).filter(cut).collect()
    }

    fn pick<T: Copy + Ord, Q: Clone>(&mut self, choices: &[Choice<T, Q>]) -> Option<Choice<T, Q>> {
        let Self { rng, weights, .. } = self;
        let timers = || choices.iter().filter_map(timer);
        let frequent = timers().min().filter(|first| timers().any(|other| *first < other));
        let weight = |choice: &Choice<T, Q>| match timer(choice) {
            Some(name) if Some(name) == frequent => weights.fire * weights.pace,
            _ => weights.of(choice),
        };
        let total: u32 = choices.iter().map(weight).sum();
        let mut left = if total == 0 { return None } else { rng.next_u32() % total };
        choices.iter().find_map(|choice| {
            let weight = weight(choice);
            if left < weight {
                return Some(choice.clone());
            }
            left -= weight;
            None
        })
    }
}

/// The timer that fires, if this choice is a timer.
const fn timer<T: Copy, Q>(choice: &Choice<T, Q>) -> Option<T> {
    match choice {
        Choice::Fire(_, timer) => Some(*timer),
        _ => None,
    }
}

impl Weights {
    const fn of<T, Q>(&self, choice: &Choice<T, Q>) -> u32 {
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
            // Links are cut and healed in groups: see `change_links`.
            Choice::Cut(..) | Choice::Heal(..) => 0,
        }
    }
}

/// Selects the weight of a kind of fault for a run: 0 in half of all runs, otherwise 1 to `most`.
fn swarm(rng: &mut ChaCha8Rng, most: u32) -> u32 {
    if rng.random_bool(0.5) { rng.random_range(1..=most) } else { 0 }
}

struct Run<'a, P: Observed> {
    world: &'a mut World<P>,
    bounds: &'a Bounds<P::Request>,
    invariants: &'a [Invariant],
    path: &'a mut Vec<ChoiceOf<P>>,
    watch: &'a mut dyn Watch<P>,
    tally: Tally,
    steps: usize,
}

impl<P: Observed + Clone + Hash> Run<'_, P> {
    fn is_over(&self) -> bool {
        self.steps <= self.tally.steps || self.tally.violated.is_some()
    }

    fn choose(&mut self, choice: ChoiceOf<P>) {
        self.world.apply_within(self.bounds, &choice, self.watch);
        self.tally.count(&choice);
        self.path.push(choice);
        self.tally.violated = self.world.newly_violated(self.invariants);
    }

    /// Makes a choice, unless the run is over or the choice is not possible.
    fn choose_if_possible(&mut self, choice: ChoiceOf<P>) {
        if !self.is_over() && self.world.obstacle(&choice).is_none() {
            self.choose(choice);
        }
    }
}

impl Tally {
    const fn count<T, Q>(&mut self, choice: &Choice<T, Q>) {
        self.steps += 1;
        match choice {
            Choice::Deliver(_) => self.delivered += 1,
            Choice::Duplicate(_) => (self.delivered, self.duplicated) = (self.delivered + 1, self.duplicated + 1),
            Choice::Drop(_) => self.dropped += 1,
            Choice::Fire(..) => self.fired += 1,
            Choice::Crash(_) | Choice::CrashKeeping(..) => self.crashes += 1,
            Choice::Cut(..) => self.cuts += 1,
            Choice::Request(..) | Choice::Sync(_) | Choice::Restart(_) | Choice::Lose(_) | Choice::Heal(..) => {}
        }
    }
}

/// The timers that fire in this round. In three of four rounds, this is the lowest timer that is set, on every node. In
/// the other rounds it is the second lowest, or more rarely the third and so on, on one node.
fn due<P: Observed + Clone + Hash>(world: &World<P>, round: u32) -> Vec<(NodeId, P::Timer)> {
    let members = world.setting().quorums.members();
    let set = || {
        let timers = |id| world.timers(id).iter().filter(|timer| P::is_searched(**timer));
        members.iter().flat_map(move |id| timers(id).map(move |timer| (id, *timer)))
    };
    let names: BTreeSet<P::Timer> = set().map(|(_, timer)| timer).collect();
    let rarity = (round.trailing_zeros() as usize / 2).min(names.len().saturating_sub(1));
    let Some(name) = names.into_iter().nth(rarity) else { return Vec::new() };
    let mut due: Vec<_> = set().filter(|(_, timer)| *timer == name).collect();
    if 0 < rarity {
        let turn = round as usize / 4 % due.len();
        due = vec![due[turn]];
    }
    due
}
