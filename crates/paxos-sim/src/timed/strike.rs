//! The faults that begin at random times, such as partitions, blocked links, pauses and crashes.

use chacha20::ChaCha8Rng;
use paxos_process::{NodeId, NodeSet};
use rand::{Rng, RngExt, seq::SliceRandom};

use super::{
    Conditions, Kind, System, agenda::Time, conditions::MILLISECOND, delay::exponential, engine::Engine, machine::Due,
};
use crate::Choice;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Begins a fault of this kind, and plans the next one.
    pub(super) fn strike(&mut self, kind: Kind, mean: Time) {
        let next = self.now + exponential(&mut self.rng, mean);
        self.agenda.enter(next, Due::Strike(kind, mean));
        let end = self.now + self.rng.random_range(MILLISECOND..=Conditions::longest_strike(&self.system.limits()));
        match kind {
            Kind::Clogged => {
                let links = self.blocked.len();
                for _ in 0..self.rng.random_range(1..=links) {
                    self.blocked[self.rng.random_range(0..links)] = end;
                }
                self.counts.add(kind);
            }
            Kind::Swizzled => self.swizzle(end),
            Kind::Flapped => self.flap(end),
            Kind::Paused => {
                let position = self.random_node();
                self.nodes[position].paused_until = end;
                self.agenda.enter(end, Due::Resume(position));
                self.counts.add(kind);
            }
            Kind::Slowed => {
                let step = self.rng.random_range(MILLISECOND / 10..=5 * MILLISECOND);
                let position = self.random_node();
                self.nodes[position].slow = (end, step);
                self.counts.add(kind);
            }
            Kind::Crashed | Kind::SyncFailed | Kind::DiskFull | Kind::Looped | Kind::AllCrashed | Kind::Replaced => {
                self.strike_down(kind);
            }
            _ => self.partition(kind, end),
        }
    }

    pub(super) fn random_node(&mut self) -> usize {
        self.rng.random_range(0..self.nodes.len())
    }

    fn strike_down(&mut self, kind: Kind) {
        let position = self.random_node();
        let id = self.nodes[position].id;
        match kind {
            Kind::AllCrashed => {
                self.counts.add(kind);
                (0..self.nodes.len()).for_each(|position| self.fail(position));
            }
            // These faults end the process at its next sync.
            Kind::SyncFailed | Kind::DiskFull => self.nodes[position].failing = Some(kind),
            Kind::Looped => {
                self.nodes[position].loops = self.rng.random_range(1..6);
                self.fail(position);
            }
            Kind::Replaced if !self.may_be_refused(position) => {}
            Kind::Replaced if self.has_rule => {
                self.fail(position);
                if !self.world.is_up(id) {
                    self.refuse(position);
                }
            }
            _ => self.fail(position),
        }
    }

    /// Cuts the links of a partition of this kind.
    fn partition(&mut self, kind: Kind, end: Time) {
        let cut = cut_by(kind, self.world.setting().quorums.members(), &mut self.rng);
        if !cut.is_empty() {
            self.counts.add(kind);
        }
        self.cut_until(cut, end);
    }

    pub(super) fn cut_until(&mut self, cut: Vec<(NodeId, NodeId)>, end: Time) {
        for (from, to) in &cut {
            self.apply_if_possible(Choice::Cut(*from, *to));
        }
        self.agenda.enter(end, Due::Heal(cut));
    }

    /// Cuts and restores a link many times until `end`, in one direction or in both. The interruptions can be shorter
    /// or longer than the timeout of a failure detector.
    fn flap(&mut self, end: Time) {
        let two = cut_by(Kind::Isolated, self.world.setting().quorums.members(), &mut self.rng);
        let Some((from, to)) = two.first().copied() else { return };
        let mut links = vec![(from, to)];
        if self.rng.random_bool(0.5) {
            links.push((to, from));
        }
        self.counts.add(Kind::Flapped);
        let period = self.rng.random_range(MILLISECOND..=400 * MILLISECOND);
        let mut at = self.now;
        for _ in 0..20 {
            if end <= at {
                break;
            }
            self.agenda.enter(at, Due::Cut(links.clone()));
            self.agenda.enter(at + period / 2, Due::Heal(links.clone()));
            at += period;
        }
    }

    /// Blocks the links of some nodes one after the other, and restores them in another order. The developers of
    /// FoundationDB report that this fault is especially good at finding rare bugs.
    fn swizzle(&mut self, end: Time) {
        self.counts.add(Kind::Swizzled);
        let some = self.rng.next_u64();
        let mut positions: Vec<usize> = (0..self.nodes.len()).filter(|position| some >> position & 1 == 1).collect();
        positions.shuffle(&mut self.rng);
        let step = (end - self.now) / (2 * self.nodes.len() as Time + 1);
        let mut starts = self.now;
        for position in positions {
            let last = end - step * self.rng.random_range(0..self.nodes.len() as Time);
            self.agenda.enter(starts, Due::Clog(position, last));
            starts += step;
        }
    }
}

/// The links that a partition of this kind cuts, each in one direction. There are none if `kind` is not a partition.
/// Many replicated logs stop in asymmetric partitions (*OmniPaxos*, EuroSys 2023, §2).
fn cut_by(kind: Kind, members: NodeSet, rng: &mut ChaCha8Rng) -> Vec<(NodeId, NodeId)> {
    let mut order: Vec<NodeId> = members.iter().collect();
    for last in (1..order.len()).rev() {
        order.swap(last, rng.random_range(0..=last));
    }
    let (sides, hears) = (rng.next_u64(), rng.random_bool(0.5));
    let count = order.len();
    let cut = |from: usize, to: usize| match kind {
        Kind::Isolated => from == 0 || to == 0,
        Kind::OneWay => (if hears { from } else { to }) == 0,
        // The first node is on one side, and the last node is on the other. So no side is empty.
        Kind::Halves => side(sides, from, count) != side(sides, to, count),
        Kind::Bridge => from != 1 && to != 1 && side(sides, from, count) != side(sides, to, count),
        Kind::Chain => 1 < from.abs_diff(to),
        // In a ring of three nodes, all nodes are neighbours. So this ring works in one direction only.
        Kind::Ring if count <= 3 => (from + 1) % count != to,
        Kind::Ring => (from + 1) % count != to && (to + 1) % count != from,
        _ => false,
    };
    let pairs = (0..count).flat_map(|from| (0..count).map(move |to| (from, to)));
    pairs.filter(|(from, to)| from != to && cut(*from, *to)).map(|(from, to)| (order[from], order[to])).collect()
}

fn side(sides: u64, position: usize, count: usize) -> bool {
    match position {
        0 => false,
        last if last + 1 == count => true,
        position => sides >> position & 1 == 1,
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn each_partition_cuts_the_expected_number_of_links() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let mut count = |kind, nodes| cut_by(kind, NodeSet::first(nodes), &mut rng).len();
        for (kind, of_three, of_five) in [
            (Kind::Isolated, 4, 8),
            (Kind::OneWay, 2, 4),
            (Kind::Chain, 2, 12),
            (Kind::Ring, 3, 10),
            (Kind::Lost, 0, 0),
        ] {
            assert_eq!((count(kind, 3), count(kind, 5)), (of_three, of_five), "{kind}");
        }
        for _ in 0..20 {
            assert!([8, 12].contains(&count(Kind::Halves, 5)), "one against four, or two against three");
            assert!([6, 8].contains(&count(Kind::Bridge, 5)), "one against three, or two against two");
        }
        assert_eq!((count(Kind::Isolated, 1), count(Kind::Ring, 2)), (0, 0));
    }
}
