//! Injects targeted faults, which use the state of the run (such as which node leads) to create rare situations.
//! [`TargetedFault`] describes each kind. Their durations are proportional to [`time_scale`](Engine::time_scale), and a
//! node's `position` is its index in the engine's list of nodes.

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use rand::{RngExt, seq::SliceRandom};

use super::{
    System, TargetedFault,
    conditions::MILLISECOND,
    delay::exponential,
    engine::Engine,
    event_queue::{Time, nanoseconds},
    machine::{Absence, HeldMessages, SimEvent, SlowPeriod},
};
use crate::Choice;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Schedules the next fault of this kind for a random time later than `after`.
    pub(super) fn schedule_targeted_fault(&mut self, fault: TargetedFault, after: Time) {
        let mean_delay = self.time_scale() / 2;
        let delay = exponential(&mut self.rng, mean_delay);
        self.event_queue.enter(after + delay, SimEvent::TargetedFault(fault));
    }

    /// Starts a targeted fault and schedules the next one of the same kind. The most recent proposer is assumed to be
    /// the leader.
    pub(super) fn inject_targeted_fault(&mut self, fault: TargetedFault) {
        let scale = self.time_scale();
        // The time at which this fault ends. The next one is scheduled after that.
        let mut end = self.now;

        match (fault, self.observations.last_proposer) {
            (TargetedFault::Away, Some(leader)) => return self.start_absence(leader),
            (TargetedFault::Stall, Some(leader)) => {
                end += self.rng.random_range(scale / 4..=scale);
                self.pause(leader, end);
                if self.rng.random_bool(0.7) {
                    let leader_side = self.pick_few(self.voters().without(leader)).with(leader);
                    // The partition outlasts the pause, so that the leader doesn't find out immediately what it has
                    // missed.
                    self.partition_between(leader_side, self.all_nodes().difference(leader_side), end + scale / 8);
                }
                self.counts.increment_targeted(fault);
            }
            (TargetedFault::PowerCut, leader) => {
                end += self.rng.random_range(scale / 8..=scale);
                let position = leader.map(|leader| self.position(leader)).unwrap_or_else(|| self.random_position());
                let extra_delay = self.rng.random_range(scale / 64..=scale / 4);
                self.nodes[position].slow_disk = SlowPeriod { until: end, extra_delay };
                self.event_queue.enter(end, SimEvent::PowerCut(position));
            }
            (TargetedFault::HeldAnswers, Some(leader)) => {
                end += scale;
                let cut_at = self.now + self.rng.random_range(0..=scale / 8);
                let outgoing_links: Vec<_> = self.all_nodes().without(leader).iter().map(|to| (leader, to)).collect();
                self.event_queue.enter(cut_at, SimEvent::Cut(outgoing_links.clone()));
                self.event_queue.enter(end, SimEvent::Heal(outgoing_links));
                self.event_queue.enter(end, SimEvent::ReleaseHeldMessages);
                self.held_messages = Some(HeldMessages { leader, packets: Vec::new(), is_leader_replaced: false });
            }
            (TargetedFault::DiskStall, leader) => {
                // A node only keeps working for the first two seconds of a sync, so some stalls have to last longer.
                end += self.rng.random_range(scale / 8..=3 * scale);
                let leader_set: NodeSet = leader.into_iter().collect();
                // Spare no node, the leader, the followers, or a few random nodes.
                let spared_options = [
                    NodeSet::EMPTY,
                    leader_set,
                    self.all_nodes().difference(leader_set),
                    self.pick_few(self.all_nodes()),
                ];
                let index = self.rng.random_range(0..spared_options.len());
                for id in self.all_nodes().difference(spared_options[index]) {
                    let position = self.position(id);
                    self.nodes[position].disk_stalled_until = end;
                }
                self.counts.increment_targeted(fault);
            }
            (TargetedFault::Away | TargetedFault::Stall | TargetedFault::HeldAnswers, None) => {
                // These faults need a leader, so try again later.
                return self.event_queue.enter(self.now + scale / 16 + 1, SimEvent::TargetedFault(fault));
            }
            (TargetedFault::Freeze, _) => {
                end += self.rng.random_range(scale / 16..=scale / 2);
                let spared_nodes = self.pick_few(self.all_nodes());
                for id in self.all_nodes().difference(spared_nodes) {
                    let until = end + exponential(&mut self.rng, MILLISECOND);
                    self.pause(id, until);
                }
                self.counts.increment_targeted(fault);
            }
            (TargetedFault::OldCopy, _) => {
                for position in 0..self.nodes.len() {
                    if self.rng.random_bool(0.5) {
                        self.try_restore_old_copy(position);
                    }
                }
            }
        }

        self.schedule_targeted_fault(fault, end);
    }

    /// Cuts a node's power if it is currently handling events during a sync. Half of the time, the other nodes share
    /// its power supply and crash too.
    pub(super) fn cut_power(&mut self, position: usize) {
        if self.nodes[position].running_sync.is_some_and(|sync| !sync.is_blocking && !sync.is_finished) {
            let hits_all = self.rng.random_bool(0.5);
            for node in 0..self.nodes.len() {
                if hits_all || node == position {
                    self.crash_and_schedule_restart(node);
                }
            }
            self.counts.increment_targeted(TargetedFault::PowerCut);
        }
    }

    /// Starts an absence ([`TargetedFault::Away`]) by crashing or isolating a voter, which is usually a follower.
    fn start_absence(&mut self, leader: NodeId) {
        let voters = self.voters();
        let id = self.pick_few(voters.without(leader)).iter().next().unwrap_or(leader);
        let position = self.position(id);
        let until = self.now + self.rng.random_range(self.time_scale()..=2 * self.time_scale());

        if self.rng.random_bool(0.8) {
            self.crash(position);
        } else {
            self.partition_between(NodeSet::only(id), self.all_nodes().without(id), until);
        }

        // The node should miss two or three membership changes.
        let return_after_changes = self.world.history().voters.switch_count() + self.rng.random_range(2..=3);
        self.try_end_absence(Absence { position, voters, return_after_changes, until });
    }

    /// Ends a node's absence if the time has come, and otherwise checks again later. The node returns behind a
    /// partition, together with some of the voters that it knows, so its side can look like a quorum to it.
    pub(super) fn try_end_absence(&mut self, absence: Absence) {
        if self.now < absence.until {
            // Once enough membership changes are chosen, wait a moment longer for the last one to take effect.
            let next_check = self.now + self.rng.random_range(0..=self.time_scale() / 4);
            let until = if self.world.history().voters.switch_count() < absence.return_after_changes {
                absence.until
            } else {
                next_check
            };
            return self.event_queue.enter(next_check, SimEvent::TryEndAbsence(Absence { until, ..absence }));
        }

        let id = self.nodes[absence.position].id;
        let end = self.now + self.rng.random_range(self.time_scale() / 2..=self.time_scale());
        let leader_set: NodeSet = self.observations.last_proposer.into_iter().collect();
        let known_followers = absence.voters.intersection(self.voters()).without(id).difference(leader_set);
        let near_side = self.pick_few(known_followers).with(id);
        // The partition usually cuts the node's side off from the leader only, and otherwise from all other nodes.
        let unreachable_nodes = if self.rng.random_bool(0.8) { leader_set } else { self.all_nodes() };
        let far_side = unreachable_nodes.difference(near_side);

        for other in self.all_nodes().difference(far_side) {
            self.apply_if_possible(Choice::Heal(id, other));
            self.apply_if_possible(Choice::Heal(other, id));
        }
        self.partition_between(near_side, far_side, end);

        self.restart(absence.position);
        // Usually watch for the node to open a ballot, so that `check_returned_node` can isolate the leader.
        self.returned_node = self.rng.random_bool(0.8).then_some((id, end));
        self.counts.increment_targeted(TargetedFault::Away);
        self.schedule_targeted_fault(TargetedFault::Away, end);
    }

    /// Isolates the leader if the node that returned from its absence has just opened a ballot. Call this after each
    /// event.
    pub(super) fn check_returned_node(&mut self) {
        let candidate = self.observations.candidate.take();
        if let Some((id, end)) = self.returned_node.take_if(|(id, _)| Some(*id) == candidate)
            && let Some(leader) = self.observations.last_proposer
            && leader != id
            && self.now < end
            && self.fault_phase_end.is_none()
        {
            self.partition_between(NodeSet::only(leader), self.all_nodes().without(leader), end);
        }
    }

    /// Schedules the release of the messages that [`TargetedFault::HeldAnswers`] is holding back, once their recipient
    /// has been replaced as leader. A short delay gives clients time to send requests to the old leader. Call this
    /// after each event, passing the node that has just learned a new slot, if any.
    pub(super) fn check_leader_replaced(&mut self, first_learner: Option<NodeId>) {
        if let Some((held, first_learner)) = self.held_messages.as_mut().zip(first_learner)
            && held.leader != first_learner
            && !held.is_leader_replaced
        {
            held.is_leader_replaced = true;
            let release_at = self.now + self.rng.random_range(0..=self.time_scale() / 16);
            self.event_queue.enter(release_at, SimEvent::ReleaseHeldMessages);
            self.counts.increment_targeted(TargetedFault::HeldAnswers);
        }
    }

    /// Delivers the messages that were held back from the leader, and stops holding new ones.
    pub(super) fn release_held_messages(&mut self) {
        for (packet, bytes) in self.held_messages.take().into_iter().flat_map(|held| held.packets) {
            self.deliver_late(self.now, packet, bytes);
        }
    }

    /// Keeps a node from handling any events until the given time.
    fn pause(&mut self, id: NodeId, until: Time) {
        let position = self.position(id);
        self.nodes[position].paused_until = until;
        self.event_queue.enter(until, SimEvent::Resume(position));
    }

    /// Cuts the links between two sets of nodes in both directions, and restores them at `until`.
    fn partition_between(&mut self, side: NodeSet, other_side: NodeSet, until: Time) {
        let links = side.iter().flat_map(|from| other_side.iter().flat_map(move |to| [(from, to), (to, from)]));
        self.cut_links_until(links.collect(), until);
    }

    /// Picks up to two of `nodes` at random, most often one.
    fn pick_few(&mut self, nodes: NodeSet) -> NodeSet {
        let mut shuffled: Vec<_> = nodes.iter().collect();
        shuffled.shuffle(&mut self.rng);
        let count = [0, 1, 1, 1, 1, 1, 2][self.rng.random_range(0..7)];
        shuffled.into_iter().take(count).collect()
    }

    fn all_nodes(&self) -> NodeSet {
        self.world.setting().quorums.members()
    }

    /// The voters in the most recently chosen membership.
    pub(super) fn voters(&self) -> NodeSet {
        let history = self.world.history();
        let initial_quorums = || history.initial_members().map(|members| members.quorums);
        history
            .voters
            .quorums_at(Slot::END)
            .or_else(initial_quorums)
            .map_or(self.all_nodes(), |quorums| quorums.members())
    }

    /// The unit in which the durations of targeted faults are measured. It is a quarter of the fault phase but at most
    /// a second, which is long enough for an election.
    fn time_scale(&self) -> Time {
        nanoseconds(self.system.limits().faults / 4).clamp(MILLISECOND, 1_000 * MILLISECOND)
    }
}
