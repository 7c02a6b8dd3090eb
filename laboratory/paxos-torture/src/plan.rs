//! The plan of all faults. A seed selects them before anything runs.
//!
//! Each run uses only a random part of the allowed kinds of faults. If all of them happened in one run, some would hide
//! the effects of others. For example, a cluster that is always partitioned makes so little progress that a crash has
//! no effect. This method is called swarm testing (Groce et al., *Swarm Testing*, ISSTA 2012).
//!
//! The same seed gives the same plan. The processes can still react differently, because they run on a real clock.

use std::{collections::BTreeSet, time::Duration};

use paxos_process::{NodeId, NodeSet};
use paxos_quick::{checks::counted, flags::torture::Fault};
use rand::{RngExt, seq::SliceRandom};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use crate::network::{Direction, LinkFaults, directions};

#[derive(Clone, Debug, PartialEq)]
pub(super) struct PlannedFault {
    /// The time from the start of the clients to the beginning of the fault.
    pub(super) at: Duration,
    pub(super) lasts: Duration,
    /// The name under which these faults are counted.
    pub(super) kind: &'static str,
    /// Describes the fault, for example its partition. It leaves out the node, which is known only when the fault
    /// happens.
    pub(super) about: String,
    pub(super) what: What,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum What {
    /// Faults of the network in these directions.
    Network(Vec<Direction>, LinkFaults),
    KillAll,
    PauseAll,
    /// The leader starts with an old copy of its data. No other fault happens meanwhile.
    OldCopy,
    /// A fault of this node. `None` stands for the node that is the leader when the fault begins. If no leader is
    /// known, it is the first node that is ready.
    Node(Option<NodeId>, NodeFault),
}

/// A fault of one node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum NodeFault {
    Kill,
    Pause,
    /// The node is paused and cut off.
    Stall,
    /// The node is down while the members change. The fault lasts from its return.
    Away,
    /// The node is killed, and loses its data directory.
    Wipe,
    /// The node restarts with a disk on which this many of 1000 syncs fail.
    FailingDisk(u32),
    /// The node is killed, and a byte in the first half of its log is changed. The parameters are the position of the
    /// byte, as a fraction of this half, and the bits to flip.
    Damage(f64, u8),
}

/// All planned faults.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The seed of the run.
    pub seed: u64,
    /// How long faults are injected.
    pub time: Duration,
    /// The kinds of faults that the seed has selected.
    pub faults: BTreeSet<Fault>,
    /// The faults in the order of their times.
    pub(super) planned: Vec<PlannedFault>,
}

impl Plan {
    /// A plan for these nodes and this duration. The seed selects some of the kinds in `allowed`. With `by_name`, the
    /// user has named these kinds, and the plan uses all of them.
    pub fn new(seed: u64, nodes: NodeSet, time: Duration, allowed: &BTreeSet<Fault>, by_name: bool) -> Self {
        let mut random = Random { rng: ChaCha8Rng::seed_from_u64(seed), nodes: nodes.iter().collect() };
        let mut faults = allowed.clone();
        // Changes of members have random numbers of their own, so they do not affect which other faults a seed selects.
        let changes =
            faults.take(&Fault::Members).filter(|_| by_name || ChaCha8Rng::seed_from_u64(!seed).random_ratio(2, 3));
        if changes.is_none() && !by_name {
            faults.remove(&Fault::Away);
        }
        let mut faults = if by_name { faults } else { random.some_of(&faults) };
        let kinds: Vec<Fault> = faults.iter().copied().filter(|fault| *fault != Fault::Lie).collect();
        faults.extend(changes.or(faults.contains(&Fault::Away).then_some(Fault::Members)));
        let (mut planned, mut at, mut next_copy) = (Vec::new(), CALM, CALM);
        while at < time && !kinds.is_empty() {
            let kind = random.one(&kinds);
            // An old copy needs a calm cluster. So it is rare, and leaves most of the time to the other faults.
            if kind == Fault::Copy && 1 < kinds.len() && at < next_copy {
                continue;
            }
            let is_rare = matches!(kind, Fault::Stall | Fault::Away | Fault::Copy);
            let lasts = random.time(if is_rare { LONGER_THAN_AN_ELECTION } else { 100 }..=2_500).min(time - at);
            if kind == Fault::Copy {
                next_copy = at + BETWEEN_COPIES;
            }
            let (kind, about, what) = random.what(kind);
            planned.push(PlannedFault { at, lasts, kind, about, what });
            // A rare moment needs progress of the other nodes, which the next fault would often prevent.
            at += random.time(50..=1_200) + if is_rare { lasts } else { Duration::ZERO };
        }
        Self { seed, time, faults, planned }
    }

    /// Whether the plan has faults after which a node starts without its data, if its protocol allows this.
    pub fn loses_disks(&self) -> bool {
        self.faults.contains(&Fault::Disk) || self.faults.contains(&Fault::Wipe)
    }
}

/// The random number generator, and the nodes from which it selects.
struct Random {
    rng: ChaCha8Rng,
    nodes: Vec<NodeId>,
}

impl Random {
    /// Selects each kind with a probability of two thirds, and at least one kind.
    fn some_of(&mut self, allowed: &BTreeSet<Fault>) -> BTreeSet<Fault> {
        let all: Vec<Fault> = allowed.iter().copied().collect();
        let mut some: BTreeSet<Fault> = all.iter().copied().filter(|_| self.rng.random_ratio(2, 3)).collect();
        if some.is_empty() && !all.is_empty() {
            some.insert(self.one(&all));
        }
        some
    }

    fn one<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.rng.random_range(0..of.len())]
    }

    fn time(&mut self, milliseconds: std::ops::RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.rng.random_range(milliseconds))
    }

    /// Selects a node, or the leader with `None`. The leader is more likely than the others, because its faults have
    /// the largest effect.
    fn victim(&mut self) -> Option<NodeId> {
        if self.rng.random_ratio(1, 3) { None } else { Some(self.one(&self.nodes.clone())) }
    }

    /// Selects a fault of this kind. Returns the name under which it is counted, its description, and the fault.
    fn what(&mut self, fault: Fault) -> (&'static str, String, What) {
        let none = LinkFaults::default();
        let (kind, (directions, about), faults) = match fault {
            Fault::Delay if self.rng.random_ratio(1, 3) => {
                let (directions, rate) = (self.directions(), self.rng.random_range(20_000..=200_000));
                let about = format!("{} kB/s on {}", rate / 1_000, links(&directions));
                ("narrow line", (directions, about), LinkFaults { rate: Some(rate), ..none })
            }
            Fault::Delay => {
                // Most delays are shorter than an election, and a few are much longer.
                let most = if self.rng.random_ratio(1, 5) { 1_500 } else { 150 };
                let (directions, delay) = (self.directions(), self.time(5..=most));
                let about = format!("up to {} ms on {}", delay.as_millis(), links(&directions));
                ("delay", (directions, about), LinkFaults { delay, ..none })
            }
            Fault::Drop => {
                let (directions, loss) = (self.directions(), self.rng.random_range(0.001..=0.05));
                let about = format!("{:.1}% on {}", loss * 100.0, links(&directions));
                ("loss and resets", (directions, about), LinkFaults { loss, ..none })
            }
            Fault::Cut => ("cut", self.cut(), LinkFaults { cut: true, ..none }),
            Fault::OneWay => ("one way", self.one_way(), LinkFaults { cut: true, ..none }),
            Fault::Kill if self.rng.random_ratio(1, 6) => return ("kill all", String::new(), What::KillAll),
            Fault::Kill => return ("kill", String::new(), What::Node(self.victim(), NodeFault::Kill)),
            Fault::Pause => return ("pause", String::new(), What::Node(self.victim(), NodeFault::Pause)),
            Fault::Disk if self.rng.random_ratio(1, 3) => {
                let (victim, part) = (self.victim(), self.rng.random_range(0.0..1.0));
                let damage = NodeFault::Damage(part, self.rng.random_range(1..=255));
                return ("damage at rest", String::new(), What::Node(victim, damage));
            }
            Fault::Disk => {
                let (victim, often) = (self.victim(), self.rng.random_range(1..=50));
                let about = format!("sync failure rate {often} in 1000");
                return ("failing disk", about, What::Node(victim, NodeFault::FailingDisk(often)));
            }
            Fault::Stall if self.rng.random_ratio(1, 4) => return ("pause all", String::new(), What::PauseAll),
            Fault::Stall => return ("stall", String::new(), What::Node(None, NodeFault::Stall)),
            Fault::Away => {
                let victim = Some(self.one(&self.nodes.clone()));
                return ("away", String::new(), What::Node(victim, NodeFault::Away));
            }
            Fault::Wipe => return ("wipe", String::new(), What::Node(self.victim(), NodeFault::Wipe)),
            Fault::Copy => return ("old copy", String::new(), What::OldCopy),
            Fault::Lie | Fault::Members => {
                unreachable!("`lie` and `members` last for the whole run and are not planned")
            }
        };
        (kind, about, What::Network(directions, faults))
    }

    /// All directions, or a random part of them.
    fn directions(&mut self) -> Vec<Direction> {
        let all = directions(&self.nodes, |_, _| true);
        let share = if self.rng.random_ratio(1, 3) { 1.0 } else { self.rng.random_range(0.1..=0.7) };
        all.into_iter().filter(|_| self.rng.random_bool(share)).collect()
    }

    /// Selects a partition. Returns the directions in which no message arrives, and its description.
    fn cut(&mut self) -> (Vec<Direction>, String) {
        self.nodes.shuffle(&mut self.rng);
        let order = self.nodes.clone();
        let place = |node: NodeId| order.iter().position(|other| *other == node).expect("every node has a position");
        match self.rng.random_range(0..3) {
            // Each node reaches only its neighbours. In this partition, some protocols elect one leader after the other
            // without end (Ng et al., Omni-Paxos, EuroSys 2023).
            0 => (directions(&order, |a, b| 1 < place(a).abs_diff(place(b))), format!("chain {}", listed(&order))),
            1 => (directions(&order, |a, b| a == order[0] || b == order[0]), format!("{} is isolated", order[0])),
            _ => {
                let size = self.rng.random_range(1..order.len());
                let apart = directions(&order, |a, b| (place(a) < size) != (place(b) < size));
                (apart, format!("{} | {}", listed(&order[..size]), listed(&order[size..])))
            }
        }
    }

    fn one_way(&mut self) -> (Vec<Direction>, String) {
        let one = self.one(&self.nodes.clone());
        let (apart, way) = if self.rng.random() {
            (directions(&self.nodes, |from, _| from == one), "from")
        } else {
            (directions(&self.nodes, |_, to| to == one), "to")
        };
        (apart, format!("messages {way} {one} are blocked"))
    }
}

fn links(directions: &[Direction]) -> String {
    counted(directions.len(), "one-way link")
}

fn listed(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}

/// The time before the first fault.
const CALM: Duration = Duration::from_millis(500);
/// The shortest time between two old copies, if there are other faults too.
const BETWEEN_COPIES: Duration = Duration::from_secs(15);
/// In this many milliseconds, a lease ends, and the other nodes elect a leader that acknowledges a write.
const LONGER_THAN_AN_ELECTION: u64 = 1_200;

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::*;

    fn plan(seed: u64, allowed: &[Fault], by_name: bool) -> Plan {
        let allowed = allowed.iter().copied().collect();
        Plan::new(seed, NodeSet::first(5), Duration::from_secs(60), &allowed, by_name)
    }

    #[test]
    fn each_seed_gives_its_own_plan() {
        let all = Fault::value_variants();
        assert_eq!(plan(1, all, false), plan(1, all, false));
        assert_ne!(plan(1, all, false).planned, plan(2, all, false).planned);
        let sets: BTreeSet<_> = (0..50).map(|seed| plan(seed, all, false).faults).collect();
        assert!(20 < sets.len(), "the runs leave out different kinds: {}", sets.len());
        assert_eq!(plan(3, all, true).faults.len(), all.len(), "the plan uses all named kinds");
    }

    #[test]
    fn a_plan_has_all_allowed_kinds_and_no_others() {
        let kinds = |fault: Fault| -> BTreeSet<&str> {
            (0..20).flat_map(|seed| plan(seed, &[fault], false).planned).map(|fault| fault.kind).collect()
        };
        let check =
            |fault, expected: &[&str]| assert_eq!(kinds(fault), expected.iter().copied().collect(), "{fault:?}");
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
    fn a_node_is_away_only_if_the_members_change() {
        assert_eq!(plan(1, &[Fault::Away], true).faults, [Fault::Members, Fault::Away].into());
        let all = (0..50).map(|seed| plan(seed, Fault::value_variants(), false).faults);
        let all: BTreeSet<_> = all.map(|faults| [Fault::Members, Fault::Away].map(|it| faults.contains(&it))).collect();
        assert_eq!(all, [[false, false], [true, false], [true, true]].into());
    }

    #[test]
    fn faults_are_in_order_and_end_in_time() {
        for seed in 0..50 {
            let planned = plan(seed, Fault::value_variants(), false).planned;
            assert!(planned.is_sorted_by_key(|fault| fault.at));
            assert!(planned.iter().all(|fault| CALM <= fault.at && fault.at + fault.lasts <= Duration::from_secs(60)));
        }
    }
}
