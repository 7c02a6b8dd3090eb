//! Injects the faults that start at random times, such as partitions, clogged links (which hold their messages back for
//! a while), pauses and crashes. A node's `position` is its index in the engine's list of nodes.

use chacha20::ChaCha8Rng;
use paxos_process::{NodeId, NodeSet};
use rand::{Rng, RngExt, seq::SliceRandom};

use super::{
    Conditions, Kind, System,
    conditions::MILLISECOND,
    delay::exponential,
    engine::Engine,
    event_queue::Time,
    machine::{SimEvent, SlowPeriod},
};
use crate::Choice;

/// The maximum number of times that one fault cuts and restores a flapping link.
const MAX_FLAPS: usize = 20;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Starts a fault of this kind and schedules the next one.
    pub(super) fn inject_random_fault(&mut self, kind: Kind, mean_interval: Time) {
        let next_at = self.now + exponential(&mut self.rng, mean_interval);
        self.event_queue.enter(next_at, SimEvent::RandomFault(kind, mean_interval));

        let end = self.now + self.rng.random_range(MILLISECOND..=Conditions::max_fault_duration(&self.system.limits()));
        match kind {
            Kind::Clogged => {
                let link_count = self.clogged_until.len();
                for _ in 0..self.rng.random_range(1..=link_count) {
                    self.clogged_until[self.rng.random_range(0..link_count)] = end;
                }
                self.counts.increment(kind);
            }
            Kind::Swizzled => self.swizzle(end),
            Kind::Flapped => self.flap(end),
            Kind::Paused => {
                let position = self.random_position();
                self.nodes[position].paused_until = end;
                self.event_queue.enter(end, SimEvent::Resume(position));
                self.counts.increment(kind);
            }
            Kind::Slowed => {
                let step_delay = self.rng.random_range(MILLISECOND / 10..=5 * MILLISECOND);
                let position = self.random_position();
                self.nodes[position].slow_steps = SlowPeriod { until: end, extra_delay: step_delay };
                self.counts.increment(kind);
            }
            Kind::Crashed | Kind::SyncFailed | Kind::DiskFull | Kind::Looped | Kind::AllCrashed | Kind::Replaced => {
                self.inject_crash(kind);
            }
            _ => self.partition(kind, end),
        }
    }

    /// Returns the position of a random node.
    pub(super) fn random_position(&mut self) -> usize {
        self.rng.random_range(0..self.nodes.len())
    }

    /// Injects one of the faults that crash a node.
    fn inject_crash(&mut self, kind: Kind) {
        let position = self.random_position();
        let id = self.nodes[position].id;

        match kind {
            Kind::AllCrashed => {
                self.counts.increment(kind);
                for position in 0..self.nodes.len() {
                    self.crash_and_schedule_restart(position);
                }
            }
            // These faults crash the node at its next sync.
            Kind::SyncFailed | Kind::DiskFull => self.nodes[position].next_sync_fault = Some(kind),
            Kind::Looped => {
                self.nodes[position].remaining_crashes = self.rng.random_range(1..6);
                self.crash_and_schedule_restart(position);
            }
            // A disk is replaced only if the cluster can survive that. If the protocol can't recover from a lost disk,
            // the last arm makes this an ordinary crash.
            Kind::Replaced if !self.may_lose_disk(position) => {}
            Kind::Replaced if self.has_recovery_rule => {
                self.crash_and_schedule_restart(position);
                if !self.world.is_up(id) {
                    self.refuse(position);
                }
            }
            _ => self.crash_and_schedule_restart(position),
        }
    }

    /// Partitions the network in the shape given by `kind`, until `end`.
    fn partition(&mut self, kind: Kind, end: Time) {
        let links = partition_links(kind, self.world.setting().quorums.members(), &mut self.rng);
        if !links.is_empty() {
            self.counts.increment(kind);
        }
        self.cut_links_until(links, end);
    }

    /// Cuts `links` now, and schedules them to be restored at `end`.
    pub(super) fn cut_links_until(&mut self, links: Vec<(NodeId, NodeId)>, end: Time) {
        for (from, to) in &links {
            self.apply_if_possible(Choice::Cut(*from, *to));
        }
        self.event_queue.enter(end, SimEvent::Heal(links));
    }

    /// Repeatedly cuts and restores a link until `end`, in one direction or both. The interruptions may be shorter or
    /// longer than a failure detector's timeout.
    fn flap(&mut self, end: Time) {
        // Pick a random link by taking the first one that isolating a random node would cut.
        let candidates = partition_links(Kind::Isolated, self.world.setting().quorums.members(), &mut self.rng);
        let Some((from, to)) = candidates.first().copied() else { return };
        let mut links = vec![(from, to)];
        if self.rng.random_bool(0.5) {
            links.push((to, from));
        }
        self.counts.increment(Kind::Flapped);

        let period = self.rng.random_range(MILLISECOND..=400 * MILLISECOND);
        let mut at = self.now;
        for _ in 0..MAX_FLAPS {
            if at >= end {
                break;
            }
            self.event_queue.enter(at, SimEvent::Cut(links.clone()));
            self.event_queue.enter(at + period / 2, SimEvent::Heal(links.clone()));
            at += period;
        }
    }

    /// Clogs the links of some nodes one after another, and unclogs them in a different order. FoundationDB's
    /// developers report that this fault is especially good at finding rare bugs.
    fn swizzle(&mut self, end: Time) {
        self.counts.increment(Kind::Swizzled);

        // Each bit of the mask selects one node.
        let node_mask = self.rng.next_u64();
        let mut positions: Vec<usize> =
            (0..self.nodes.len()).filter(|position| (node_mask >> position) & 1 == 1).collect();
        positions.shuffle(&mut self.rng);

        // Clog the nodes at regular intervals in the first half of the fault, and unclog them in the second half.
        let interval = (end - self.now) / (2 * self.nodes.len() as Time + 1);
        let mut clog_at = self.now;
        for position in positions {
            let unclog_at = end - interval * self.rng.random_range(0..self.nodes.len() as Time);
            self.event_queue.enter(clog_at, SimEvent::Clog(position, unclog_at));
            clog_at += interval;
        }
    }
}

/// Returns the one-way links that a random partition of this kind cuts, or none if `kind` isn't a partition. Many
/// replicated logs stop making progress in asymmetric partitions (*OmniPaxos*, EuroSys 2023, §2).
fn partition_links(kind: Kind, members: NodeSet, rng: &mut ChaCha8Rng) -> Vec<(NodeId, NodeId)> {
    let mut shuffled: Vec<NodeId> = members.iter().collect();
    // A Fisher-Yates shuffle, so that the shapes below can use fixed positions.
    for last in (1..shuffled.len()).rev() {
        shuffled.swap(last, rng.random_range(0..=last));
    }

    let side_mask = rng.next_u64();
    let victim_can_receive = rng.random_bool(0.5);
    let node_count = shuffled.len();

    // The arguments are positions in `shuffled`. Node 0 is the victim of a fault that affects a single node, and node 1
    // is the bridge that can reach both sides.
    let is_cut = |from: usize, to: usize| match kind {
        Kind::Isolated => from == 0 || to == 0,
        Kind::OneWay => (if victim_can_receive { from } else { to }) == 0,
        // The first and last nodes are always on opposite sides, so neither side is empty.
        Kind::Halves => side_of(side_mask, from, node_count) != side_of(side_mask, to, node_count),
        Kind::Bridge => {
            from != 1 && to != 1 && side_of(side_mask, from, node_count) != side_of(side_mask, to, node_count)
        }
        Kind::Chain => from.abs_diff(to) > 1,
        // In a ring of three, all nodes are neighbours, so this ring works in only one direction.
        Kind::Ring if node_count <= 3 => (from + 1) % node_count != to,
        Kind::Ring => (from + 1) % node_count != to && (to + 1) % node_count != from,
        _ => false,
    };

    let pairs = (0..node_count).flat_map(|from| (0..node_count).map(move |to| (from, to)));
    pairs
        .filter(|(from, to)| from != to && is_cut(*from, *to))
        .map(|(from, to)| (shuffled[from], shuffled[to]))
        .collect()
}

/// Which of a partition's two sides a node is on. `side_mask` has one random bit per node.
fn side_of(side_mask: u64, position: usize, node_count: usize) -> bool {
    match position {
        0 => false,
        last if last + 1 == node_count => true,
        position => (side_mask >> position) & 1 == 1,
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn each_partition_cuts_the_expected_number_of_links() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let mut count_cuts = |kind, node_count| partition_links(kind, NodeSet::first(node_count), &mut rng).len();

        for (kind, three_node_cuts, five_node_cuts) in [
            (Kind::Isolated, 4, 8),
            (Kind::OneWay, 2, 4),
            (Kind::Chain, 2, 12),
            (Kind::Ring, 3, 10),
            (Kind::Lost, 0, 0),
        ] {
            assert_eq!((count_cuts(kind, 3), count_cuts(kind, 5)), (three_node_cuts, five_node_cuts), "{kind}");
        }

        for _ in 0..20 {
            assert!([8, 12].contains(&count_cuts(Kind::Halves, 5)), "one against four, or two against three");
            assert!([6, 8].contains(&count_cuts(Kind::Bridge, 5)), "one against three, or two against two");
        }

        assert_eq!((count_cuts(Kind::Isolated, 1), count_cuts(Kind::Ring, 2)), (0, 0));
    }
}
