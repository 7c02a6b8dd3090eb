//! Plans all the faults of a run from a seed, before any node starts.
//!
//! Each run uses only a random subset of the allowed kinds of fault, because some faults hide the effects of others.
//! For example, a cluster that is always partitioned makes so little progress that a crash has no effect. This
//! technique is called swarm testing (Groce et al., *Swarm Testing*, ISSTA 2012).
//!
//! The same seed always produces the same plan. The processes can still react differently, because they run in real
//! time.

use std::{collections::BTreeSet, ops::RangeInclusive, time::Duration};

use paxos_process::{NodeId, NodeSet};
use paxos_quick::{checks::counted, flags::torture::Fault};
use rand::{RngExt, seq::SliceRandom};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use crate::network::{Direction, LinkFaults, directions_where};

/// One fault in a [`Plan`], and when it happens.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct PlannedFault {
    /// When the fault starts, measured from the start of fault injection.
    pub(super) start_time: Duration,
    pub(super) duration: Duration,
    /// The name under which this kind of fault is counted in the results.
    pub(super) counter_name: &'static str,
    /// The fault's details, such as the shape of a partition. It omits the affected node, which is only known when the
    /// fault is injected.
    pub(super) description: String,
    pub(super) action: Action,
}

/// What the nemesis (the fault injector) does to cause a fault.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Action {
    /// Applies network faults to the given directions.
    Network(Vec<Direction>, LinkFaults),
    KillAll,
    PauseAll,
    /// Restarts the leader with an old copy of its data. No other faults are injected in the meantime.
    OldCopy,
    /// Injects a fault into the given node. `None` means whichever node is the leader at the time or, if no leader is
    /// known, the first node that is ready.
    Node(Option<NodeId>, NodeFault),
}

/// A fault that affects a single node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum NodeFault {
    Kill,
    Pause,
    /// The node is paused and cut off from its peers.
    Stall,
    /// The node is down while the membership changes, and is cut off from the leader when it returns. The fault's
    /// duration is that of the cut.
    Absence,
    /// The node is killed and loses its data directory.
    Wipe,
    /// The node restarts with a disk on which some syncs fail.
    FailingDisk {
        failures_per_1000: u32,
    },
    /// The node is killed, and one byte in the first half of its log is corrupted. `position` is a fraction of that
    /// half, and `bit_mask` selects the bits to flip.
    CorruptLog {
        position: f64,
        bit_mask: u8,
    },
}

/// The fault schedule of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The run's seed.
    pub seed: u64,
    /// How long to inject faults for.
    pub duration: Duration,
    /// The kinds of fault that the seed selected.
    pub fault_kinds: BTreeSet<Fault>,
    /// The individual faults, ordered by start time.
    pub(super) schedule: Vec<PlannedFault>,
}

impl Plan {
    /// Plans faults for `nodes` over `duration`, using a random subset of the `allowed` kinds. Set `use_all` if the
    /// user listed these kinds explicitly, and the plan then uses all of them.
    pub fn new(seed: u64, nodes: NodeSet, duration: Duration, allowed: &BTreeSet<Fault>, use_all: bool) -> Self {
        let mut generator = FaultGenerator { rng: ChaCha8Rng::seed_from_u64(seed), nodes: nodes.iter().collect() };
        let mut fault_kinds = allowed.clone();

        // Membership changes use a separate random number generator, so they don't affect which other faults a seed
        // selects. The `away` fault depends on them.
        let membership_changes = fault_kinds
            .take(&Fault::Members)
            .filter(|_| use_all || ChaCha8Rng::seed_from_u64(!seed).random_ratio(2, 3));
        if membership_changes.is_none() && !use_all {
            fault_kinds.remove(&Fault::Away);
        }
        let mut fault_kinds = if use_all { fault_kinds } else { generator.pick_subset(&fault_kinds) };

        // `lie` (disks that skip syncs) and `members` last for the whole run, so they don't appear in the schedule.
        let scheduled_kinds: Vec<Fault> = fault_kinds.iter().copied().filter(|fault| *fault != Fault::Lie).collect();
        if membership_changes.is_some() || fault_kinds.contains(&Fault::Away) {
            fault_kinds.insert(Fault::Members);
        }

        let schedule = generator.generate_schedule(&scheduled_kinds, duration);
        Self { seed, duration, fault_kinds, schedule }
    }

    /// Whether the plan includes faults that restart a node without its data, provided that the protocol allows it.
    pub fn loses_disks(&self) -> bool {
        self.fault_kinds.contains(&Fault::Disk) || self.fault_kinds.contains(&Fault::Wipe)
    }
}

/// A fault that hasn't been given a start time and a duration yet. See [`PlannedFault`] for its fields.
struct UntimedFault {
    counter_name: &'static str,
    description: String,
    action: Action,
}

impl UntimedFault {
    const fn new(counter_name: &'static str, action: Action) -> Self {
        Self { counter_name, description: String::new(), action }
    }

    const fn on_node(counter_name: &'static str, victim: Option<NodeId>, fault: NodeFault) -> Self {
        Self::new(counter_name, Action::Node(victim, fault))
    }

    const fn on_links(
        counter_name: &'static str,
        description: String,
        directions: Vec<Direction>,
        faults: LinkFaults,
    ) -> Self {
        Self { counter_name, description, action: Action::Network(directions, faults) }
    }
}

/// Generates random faults for a set of nodes.
struct FaultGenerator {
    rng: ChaCha8Rng,
    nodes: Vec<NodeId>,
}

impl FaultGenerator {
    /// Fills `run_duration` with faults of the given kinds, which may overlap.
    fn generate_schedule(&mut self, kinds: &[Fault], run_duration: Duration) -> Vec<PlannedFault> {
        let mut schedule = Vec::new();
        let mut start_time = INITIAL_DELAY;
        let mut next_copy_time = INITIAL_DELAY;

        while start_time < run_duration && !kinds.is_empty() {
            let kind = self.pick_one(kinds);

            // An old copy needs a cluster without other faults, so keep it rare to leave most of the time to those.
            if kind == Fault::Copy {
                if kinds.len() > 1 && start_time < next_copy_time {
                    continue;
                }
                next_copy_time = start_time + MIN_OLD_COPY_INTERVAL;
            }

            // Targeted faults set up a rare situation, and must last long enough for the other nodes to move on.
            let is_targeted = matches!(kind, Fault::Stall | Fault::Away | Fault::Copy);
            let min_ms = if is_targeted { MIN_TARGETED_FAULT_MS } else { MIN_FAULT_MS };
            let duration = self.pick_duration(min_ms..=MAX_FAULT_MS).min(run_duration - start_time);

            let UntimedFault { counter_name, description, action } = self.generate(kind);
            schedule.push(PlannedFault { start_time, duration, counter_name, description, action });

            // Let a targeted fault finish first, because the next fault would often keep the other nodes from making
            // the progress that it needs.
            if is_targeted {
                start_time += duration;
            }
            start_time += self.pick_duration(FAULT_INTERVAL_MS);
        }
        schedule
    }

    /// Picks each allowed kind with a probability of two thirds, but always at least one.
    fn pick_subset(&mut self, allowed: &BTreeSet<Fault>) -> BTreeSet<Fault> {
        let candidates: Vec<Fault> = allowed.iter().copied().collect();
        let mut subset: BTreeSet<Fault> = candidates.iter().copied().filter(|_| self.rng.random_ratio(2, 3)).collect();
        if subset.is_empty() && !candidates.is_empty() {
            subset.insert(self.pick_one(&candidates));
        }
        subset
    }

    fn pick_one<T: Copy>(&mut self, candidates: &[T]) -> T {
        candidates[self.rng.random_range(0..candidates.len())]
    }

    fn pick_duration(&mut self, milliseconds: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.rng.random_range(milliseconds))
    }

    /// Picks a node, or `None` for the leader. The leader is favoured, because its faults have the greatest effect.
    fn pick_victim(&mut self) -> Option<NodeId> {
        if self.rng.random_ratio(1, 3) { None } else { Some(self.pick_one(&self.nodes.clone())) }
    }

    /// Generates a fault of the given kind. Some kinds have a rarer variant, which a guard selects at random.
    fn generate(&mut self, kind: Fault) -> UntimedFault {
        let healthy = LinkFaults::default();
        match kind {
            Fault::Delay if self.rng.random_ratio(1, 3) => {
                let directions = self.pick_directions();
                let rate = self.rng.random_range(20_000..=200_000);
                let description = format!("{} kB/s on {}", rate / 1_000, describe_links(&directions));
                UntimedFault::on_links(
                    "narrow line",
                    description,
                    directions,
                    LinkFaults { rate: Some(rate), ..healthy },
                )
            }
            Fault::Delay => {
                // Most delays are shorter than an election, but a few are much longer.
                let max_delay_ms = if self.rng.random_ratio(1, 5) { 1_500 } else { 150 };
                let directions = self.pick_directions();
                let delay = self.pick_duration(5..=max_delay_ms);
                let description = format!("up to {} ms on {}", delay.as_millis(), describe_links(&directions));
                UntimedFault::on_links("delay", description, directions, LinkFaults { delay, ..healthy })
            }
            Fault::Drop => {
                let directions = self.pick_directions();
                let loss = self.rng.random_range(0.001..=0.05);
                let description = format!("{:.1}% on {}", loss * 100.0, describe_links(&directions));
                UntimedFault::on_links("loss and resets", description, directions, LinkFaults { loss, ..healthy })
            }
            Fault::Cut => {
                let (directions, description) = self.pick_partition();
                UntimedFault::on_links("cut", description, directions, LinkFaults { cut: true, ..healthy })
            }
            Fault::OneWay => {
                let (directions, description) = self.pick_one_way_cut();
                UntimedFault::on_links("one way", description, directions, LinkFaults { cut: true, ..healthy })
            }

            Fault::Kill if self.rng.random_ratio(1, 6) => UntimedFault::new("kill all", Action::KillAll),
            Fault::Kill => UntimedFault::on_node("kill", self.pick_victim(), NodeFault::Kill),
            Fault::Pause => UntimedFault::on_node("pause", self.pick_victim(), NodeFault::Pause),
            Fault::Stall if self.rng.random_ratio(1, 4) => UntimedFault::new("pause all", Action::PauseAll),
            Fault::Stall => UntimedFault::on_node("stall", None, NodeFault::Stall),
            Fault::Away => {
                let victim = self.pick_one(&self.nodes.clone());
                UntimedFault::on_node("away", Some(victim), NodeFault::Absence)
            }

            Fault::Disk if self.rng.random_ratio(1, 3) => {
                let victim = self.pick_victim();
                let position = self.rng.random_range(0.0..1.0);
                let corruption = NodeFault::CorruptLog { position, bit_mask: self.rng.random_range(1..=255) };
                UntimedFault::on_node("damage at rest", victim, corruption)
            }
            Fault::Disk => {
                let victim = self.pick_victim();
                let failures_per_1000 = self.rng.random_range(1..=50);
                UntimedFault {
                    counter_name: "failing disk",
                    description: format!("sync failure rate {failures_per_1000} in 1000"),
                    action: Action::Node(victim, NodeFault::FailingDisk { failures_per_1000 }),
                }
            }
            Fault::Wipe => UntimedFault::on_node("wipe", self.pick_victim(), NodeFault::Wipe),
            Fault::Copy => UntimedFault::new("old copy", Action::OldCopy),

            Fault::Lie | Fault::Members => {
                unreachable!("`lie` and `members` last for the whole run and are not planned")
            }
        }
    }

    /// Picks either all directions or a random subset of them.
    fn pick_directions(&mut self) -> Vec<Direction> {
        let all_directions = directions_where(&self.nodes, |_, _| true);
        let fraction = if self.rng.random_ratio(1, 3) { 1.0 } else { self.rng.random_range(0.1..=0.7) };
        all_directions.into_iter().filter(|_| self.rng.random_bool(fraction)).collect()
    }

    /// Picks a partition. Returns the blocked directions and a description.
    fn pick_partition(&mut self) -> (Vec<Direction>, String) {
        self.nodes.shuffle(&mut self.rng);
        let shuffled = self.nodes.clone();
        let position =
            |node: NodeId| shuffled.iter().position(|other| *other == node).expect("every node has a position");

        match self.rng.random_range(0..3) {
            // A chain, in which each node reaches only its neighbours. It makes some protocols elect one leader after
            // another forever (Ng et al., Omni-Paxos, EuroSys 2023).
            0 => {
                let blocked = directions_where(&shuffled, |from, to| position(from).abs_diff(position(to)) > 1);
                (blocked, format!("chain {}", join_node_names(&shuffled)))
            }
            1 => {
                let isolated_node = shuffled[0];
                let blocked = directions_where(&shuffled, |from, to| from == isolated_node || to == isolated_node);
                (blocked, format!("{isolated_node} is isolated"))
            }
            _ => {
                let (side, other_side) = shuffled.split_at(self.rng.random_range(1..shuffled.len()));
                let blocked = directions_where(&shuffled, |from, to| side.contains(&from) != side.contains(&to));
                (blocked, format!("{} | {}", join_node_names(side), join_node_names(other_side)))
            }
        }
    }

    /// Picks a node that can either only send or only receive. Returns the blocked directions and a description.
    fn pick_one_way_cut(&mut self) -> (Vec<Direction>, String) {
        let victim = self.pick_one(&self.nodes.clone());
        let (blocked, preposition) = if self.rng.random() {
            (directions_where(&self.nodes, |from, _| from == victim), "from")
        } else {
            (directions_where(&self.nodes, |_, to| to == victim), "to")
        };
        (blocked, format!("messages {preposition} {victim} are blocked"))
    }
}

fn describe_links(directions: &[Direction]) -> String {
    counted(directions.len(), "one-way link")
}

fn join_node_names(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}

/// The delay before the first fault.
const INITIAL_DELAY: Duration = Duration::from_millis(500);
/// The minimum interval between two old-copy faults, if the plan also has other kinds.
const MIN_OLD_COPY_INTERVAL: Duration = Duration::from_secs(15);
/// The minimum duration of a targeted fault. It is long enough for a lease to expire and for the other nodes to elect a
/// leader that acknowledges a write.
const MIN_TARGETED_FAULT_MS: u64 = 1_200;
const MIN_FAULT_MS: u64 = 100;
const MAX_FAULT_MS: u64 = 2_500;
/// The range of times until the next fault starts.
const FAULT_INTERVAL_MS: RangeInclusive<u64> = 50..=1_200;

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::*;

    /// Plans one minute of faults for five nodes.
    fn plan(seed: u64, allowed: &[Fault], use_all: bool) -> Plan {
        let allowed = allowed.iter().copied().collect();
        Plan::new(seed, NodeSet::first(5), Duration::from_secs(60), &allowed, use_all)
    }

    #[test]
    fn seed_determines_the_plan() {
        let all_kinds = Fault::value_variants();
        assert_eq!(plan(1, all_kinds, false), plan(1, all_kinds, false));
        assert_ne!(plan(1, all_kinds, false).schedule, plan(2, all_kinds, false).schedule);

        let distinct_subsets: BTreeSet<_> = (0..50).map(|seed| plan(seed, all_kinds, false).fault_kinds).collect();
        assert!(distinct_subsets.len() > 20, "the runs leave out different kinds: {}", distinct_subsets.len());
        assert_eq!(plan(3, all_kinds, true).fault_kinds.len(), all_kinds.len(), "the plan uses all named kinds");
    }

    #[test]
    fn each_kind_schedules_exactly_its_own_faults() {
        let counter_names = |kind: Fault| -> BTreeSet<&str> {
            (0..20).flat_map(|seed| plan(seed, &[kind], false).schedule).map(|fault| fault.counter_name).collect()
        };
        let check =
            |kind, expected: &[&str]| assert_eq!(counter_names(kind), expected.iter().copied().collect(), "{kind:?}");

        check(Fault::Delay, &["delay", "narrow line"]);
        check(Fault::Drop, &["loss and resets"]);
        check(Fault::Cut, &["cut"]);
        check(Fault::OneWay, &["one way"]);
        check(Fault::Kill, &["kill", "kill all"]);
        check(Fault::Pause, &["pause"]);
        check(Fault::Disk, &["damage at rest", "failing disk"]);
        check(Fault::Lie, &[]);
        check(Fault::Members, &[]);
        check(Fault::Stall, &["stall", "pause all"]);
        check(Fault::Wipe, &["wipe"]);
        check(Fault::Copy, &["old copy"]);
    }

    #[test]
    fn away_fault_implies_membership_changes() {
        assert_eq!(plan(1, &[Fault::Away], true).fault_kinds, [Fault::Members, Fault::Away].into());

        // Over many seeds, every combination occurs except `away` without `members`.
        let subsets = (0..50).map(|seed| plan(seed, Fault::value_variants(), false).fault_kinds);
        let combinations: BTreeSet<_> =
            subsets.map(|subset| [Fault::Members, Fault::Away].map(|kind| subset.contains(&kind))).collect();
        assert_eq!(combinations, [[false, false], [true, false], [true, true]].into());
    }

    #[test]
    fn faults_are_sorted_and_end_within_the_run() {
        for seed in 0..50 {
            let schedule = plan(seed, Fault::value_variants(), false).schedule;
            assert!(schedule.is_sorted_by_key(|fault| fault.start_time));
            for fault in schedule {
                assert!(fault.start_time >= INITIAL_DELAY);
                assert!(fault.start_time + fault.duration <= Duration::from_secs(60));
            }
        }
    }
}
