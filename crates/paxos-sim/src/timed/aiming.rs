//! How the engine carries out each [`Aim`].

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use rand::{RngExt, seq::SliceRandom};

use super::{
    Aim, System,
    agenda::{Time, nanoseconds},
    conditions::MILLISECOND,
    delay::exponential,
    engine::Engine,
    machine::{Away, Due, Held},
};
use crate::Choice;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Plans the next fault of this kind, some time after `after`.
    pub(super) fn plan_aim(&mut self, aim: Aim, after: Time) {
        let mean = self.span() / 2;
        let pause = exponential(&mut self.rng, mean);
        self.agenda.enter(after + pause, Due::Aim(aim));
    }

    pub(super) fn aim(&mut self, aim: Aim) {
        let (span, mut end) = (self.span(), self.now);
        match (aim, self.new.proposer) {
            (Aim::Away, Some(leader)) => return self.leave(leader),
            (Aim::Stall, Some(leader)) => {
                end += self.rng.random_range(span / 4..=span);
                self.pause(leader, end);
                if self.rng.random_bool(0.7) {
                    let side = self.companions(self.voters().without(leader)).with(leader);
                    // The partition outlasts the pause, so that the leader does not learn at once what it has missed.
                    self.separate(side, self.all().difference(side), end + span / 8);
                }
                self.counts.add_aim(aim);
            }
            (Aim::PowerCut, leader) => {
                end += self.rng.random_range(span / 8..=span);
                let position = leader.map(|leader| self.position(leader)).unwrap_or_else(|| self.random_node());
                self.nodes[position].slow_disk = (end, self.rng.random_range(span / 64..=span / 4));
                self.agenda.enter(end, Due::PowerCut(position));
            }
            (Aim::HeldAnswers, Some(leader)) => {
                end += span;
                let cut = self.now + self.rng.random_range(0..=span / 8);
                let links: Vec<_> = self.all().without(leader).iter().map(|to| (leader, to)).collect();
                self.agenda.enter(cut, Due::Cut(links.clone()));
                self.agenda.enter(end, Due::Heal(links));
                self.agenda.enter(end, Due::Release);
                self.held = Some(Held { leader, packets: Vec::new(), is_replaced: false });
            }
            (Aim::DiskStall, leader) => {
                // A node stops working after two seconds, so some stalls are longer.
                end += self.rng.random_range(span / 8..=3 * span);
                let leader: NodeSet = leader.into_iter().collect();
                let spared = [NodeSet::EMPTY, leader, self.all().difference(leader), self.companions(self.all())];
                for id in self.all().difference(spared[self.rng.random_range(0..spared.len())]) {
                    let position = self.position(id);
                    self.nodes[position].stalled_until = end;
                }
                self.counts.add_aim(aim);
            }
            (Aim::Away | Aim::Stall | Aim::HeldAnswers, None) => {
                return self.agenda.enter(self.now + span / 16 + 1, Due::Aim(aim));
            }
            (Aim::Freeze, _) => {
                end += self.rng.random_range(span / 16..=span / 2);
                let spared = self.companions(self.all());
                for id in self.all().difference(spared) {
                    let until = end + exponential(&mut self.rng, MILLISECOND);
                    self.pause(id, until);
                }
                self.counts.add_aim(aim);
            }
            (Aim::OldCopy, _) => (0..self.nodes.len()).for_each(|position| {
                if self.rng.random_bool(0.5) {
                    self.old_copy(position);
                }
            }),
        }
        self.plan_aim(aim, end);
    }

    /// A node loses its power if it works during a sync now. Often the other nodes share its power supply.
    pub(super) fn cut_power(&mut self, position: usize) {
        if self.nodes[position].sync.is_some_and(|sync| !sync.is_awaited && !sync.has_ended) {
            let hits_all = self.rng.random_bool(0.5);
            (0..self.nodes.len()).filter(|node| hits_all || *node == position).for_each(|node| self.fail(node));
            self.counts.add_aim(Aim::PowerCut);
        }
    }

    fn leave(&mut self, leader: NodeId) {
        let voters = self.voters();
        let id = self.companions(voters.without(leader)).iter().next().unwrap_or(leader);
        let (position, until) = (self.position(id), self.now + self.rng.random_range(self.span()..=2 * self.span()));
        if self.rng.random_bool(0.8) {
            self.crash(position);
        } else {
            self.separate(NodeSet::only(id), self.all().without(id), until);
        }
        let changes = self.world.history().voters.switch_count() + self.rng.random_range(2..=3);
        self.come_back(Away { position, voters, changes, until });
    }

    /// Lets a node return, if it is time. Some of the voters that it knows are on its side of the partition, so
    /// together they can look like a quorum to it.
    pub(super) fn come_back(&mut self, away: Away) {
        if self.now < away.until {
            // The last change needs a moment to take effect.
            let later = self.now + self.rng.random_range(0..=self.span() / 4);
            let until = if self.world.history().voters.switch_count() < away.changes { away.until } else { later };
            return self.agenda.enter(later, Due::Return(Away { until, ..away }));
        }
        let (id, end) = (self.nodes[away.position].id, self.now + self.rng.random_range(self.span() / 2..=self.span()));
        let leader: NodeSet = self.new.proposer.into_iter().collect();
        let side = self.companions(away.voters.intersection(self.voters()).without(id).difference(leader)).with(id);
        let others = if self.rng.random_bool(0.8) { leader } else { self.all() }.difference(side);
        for other in self.all().difference(others) {
            self.apply_if_possible(Choice::Heal(id, other));
            self.apply_if_possible(Choice::Heal(other, id));
        }
        self.separate(side, others, end);
        self.restart(away.position);
        self.returned = self.rng.random_bool(0.8).then_some((id, end));
        self.counts.add_aim(Aim::Away);
        self.plan_aim(Aim::Away, end);
    }

    /// Call this after each event. Cuts off the leader if a node that has returned has just opened a ballot.
    pub(super) fn watch_returned(&mut self) {
        let opener = self.new.opener.take();
        if let Some((id, end)) = self.returned.take_if(|(id, _)| Some(*id) == opener)
            && let Some(leader) =
                self.new.proposer.filter(|leader| *leader != id && self.now < end && self.mended.is_none())
        {
            self.separate(NodeSet::only(leader), self.all().without(leader), end);
        }
    }

    /// Call this after each event. `decider` has just learned a new slot. If it has replaced a leader whose messages
    /// are held, these arrive after a moment, in which a client can ask the old leader.
    pub(super) fn watch_held(&mut self, decider: Option<NodeId>) {
        if let Some((held, decider)) = self.held.as_mut().zip(decider)
            && held.leader != decider
            && !std::mem::replace(&mut held.is_replaced, true)
        {
            let later = self.now + self.rng.random_range(0..=self.span() / 16);
            self.agenda.enter(later, Due::Release);
            self.counts.add_aim(Aim::HeldAnswers);
        }
    }

    pub(super) fn release_held(&mut self) {
        for (packet, bytes) in self.held.take().into_iter().flat_map(|held| held.packets) {
            self.deliver_late(self.now, packet, bytes);
        }
    }

    fn pause(&mut self, id: NodeId, until: Time) {
        let position = self.position(id);
        self.nodes[position].paused_until = until;
        self.agenda.enter(until, Due::Resume(position));
    }

    /// Cuts the links between two sets of nodes, in both directions.
    fn separate(&mut self, one: NodeSet, other: NodeSet, until: Time) {
        let links = one.iter().flat_map(|from| other.iter().flat_map(move |to| [(from, to), (to, from)]));
        self.cut_until(links.collect(), until);
    }

    /// Up to two of `nodes`, most often one.
    fn companions(&mut self, nodes: NodeSet) -> NodeSet {
        let mut order: Vec<_> = nodes.iter().collect();
        order.shuffle(&mut self.rng);
        order.into_iter().take([0, 1, 1, 1, 1, 1, 2][self.rng.random_range(0..7)]).collect()
    }

    fn all(&self) -> NodeSet {
        self.world.setting().quorums.members()
    }

    /// The newest voters that were chosen.
    pub(super) fn voters(&self) -> NodeSet {
        let history = self.world.history();
        let first = || history.first_members().map(|first| first.quorums);
        history.voters.quorums_at(Slot::END).or_else(first).map_or(self.all(), |quorums| quorums.members())
    }

    /// The measure for the lengths of these faults: a quarter of the time with faults, but at most a second. This is
    /// enough for an election.
    fn span(&self) -> Time {
        nanoseconds(self.system.limits().faults / 4).clamp(MILLISECOND, 1_000 * MILLISECOND)
    }
}
