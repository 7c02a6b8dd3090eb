//! Crashes and restarts simulated nodes. This includes checking what a crash leaves on disk, deciding which disks may
//! be lost, and bringing the nodes back when the run's fault phase ends. A node's `position` is its index in the
//! engine's list of nodes.

use std::{mem::take, time::Duration};

use paxos_host::writer::{Activity, Writer};
use paxos_messages::{Memory, Observed, Slot};
use paxos_process::{AdaptiveTimeouts, MessageGaps, NodeSet, Process};

use super::{
    Kind, Load, System, Violation,
    conditions::MILLISECOND,
    delay::exponential,
    engine::Engine,
    event_queue::Time,
    machine::{FaultPhaseEnd, InboxEvent, Machine, SimEvent, SlowPeriod},
    storage::{RecoveryOutcome, SimulatedLog},
};
use crate::Choice;

/// The mean time for which a crashed node stays down.
const MEAN_RESTART_DELAY: Time = 200 * MILLISECOND;

/// The mean time for which a node in a restart loop runs before it crashes again.
const MEAN_CRASH_LOOP_UPTIME: Time = 5 * MILLISECOND;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Crashes a node and schedules its restart.
    pub(super) fn crash_and_schedule_restart(&mut self, position: usize) {
        if self.crash(position) {
            let restart_at = self.now + exponential(&mut self.rng, MEAN_RESTART_DELAY);
            self.event_queue.enter(restart_at, SimEvent::Restart(position, self.nodes[position].incarnation));
        }
    }

    /// Crashes a node. The contents of its disk are determined immediately, and are read back in the same way as on a
    /// restart. Returns false if the node is already down or the run has found a violation.
    pub fn crash(&mut self, position: usize) -> bool {
        let id = self.nodes[position].id;
        if !self.world.is_up(id) || self.violation.is_some() {
            return false;
        }

        self.counts.increment(Kind::Crashed);
        let may_lose_disk = self.fault_phase_end.is_none() && self.may_lose_disk(position);
        let node = &mut self.nodes[position];
        // A run that only measures performance has no log, and loses all unsynced records.
        let outcome = node.log.as_mut().map_or(RecoveryOutcome::Recovered { kept: 0, records: Vec::new() }, |log| {
            log.crash(self.conditions.disk, may_lose_disk, &mut self.rng, &mut self.counts)
        });

        // Reset the node's volatile state, and end the faults that don't outlast a crash.
        node.incarnation += 1;
        node.next_sync_fault = None;
        node.is_busy = false;
        node.has_paused_batch = false;
        node.is_idle_sync_scheduled = false;
        node.paused_until = 0;
        node.closed_peers = NodeSet::EMPTY;
        node.message_gaps = MessageGaps::default();
        node.adaptive_timeouts = AdaptiveTimeouts::default();
        node.collected_events = None;
        node.running_sync = None;
        node.slow_disk = SlowPeriod::NONE;
        node.writer = Writer::new(id, self.system.works_during_syncs());
        node.pending_timers.clear();
        node.evidence.clear();

        let unread_packets = take(&mut node.inbox).into_iter().filter_map(|event| match event {
            InboxEvent::Deliver(packet, _) => Some(packet),
            _ => None,
        });
        self.drop_packets(unread_packets.collect());

        // Tell the world how many unsynced records survived, and check the result of the recovery.
        match outcome {
            RecoveryOutcome::Recovered { kept, records } => {
                self.apply(if kept > 0 { Choice::CrashKeeping(id, kept) } else { Choice::Crash(id) });
                if self.nodes[position].log.is_some() {
                    self.check_recovered_state(position, &records);
                }
            }
            RecoveryOutcome::Rejected => {
                self.counts.increment(Kind::Refused);
                self.apply(Choice::Crash(id));
                self.refuse(position);
            }
            RecoveryOutcome::Incorrect(reason) => {
                self.violation = Some(Violation::WrongRecord(format!("{id}: {reason}")));
            }
        }

        let lost_packets = self.links.crash(position, self.now);
        self.drop_packets(lost_packets);
        true
    }

    /// Checks that replaying the records from disk restores the same promise and every vote. It may restore fewer
    /// chosen values, because a checkpoint contains all learned values but not every report that a later slot is
    /// chosen.
    fn check_recovered_state(&mut self, position: usize, records: &[Vec<u8>]) {
        let Machine { id, initial_process, .. } = &self.nodes[position];
        let mut process = initial_process.clone();
        for record in records {
            match paxos_codec::decode(record) {
                Ok(record) => process.replay(record),
                Err(error) => {
                    self.violation = Some(Violation::WrongRecord(format!("{id} cannot decode a record: {error}")));
                    return;
                }
            }
        }

        let restored = process.memory();
        let expected = self.world.process(*id).memory();
        if !keeps_promises_and_votes(&restored, &expected) {
            self.violation =
                Some(Violation::WrongRecord(format!("{id} restored {restored:?} instead of {expected:?}")));
        }
    }

    /// Whether this node's disk may be damaged or lost. A protocol that can recover from a lost disk survives the loss
    /// of one, provided that all the others stay intact. In any other protocol, the remaining nodes must form a quorum.
    /// A cluster whose membership changes is only known to tolerate one failure.
    pub(super) fn may_lose_disk(&self, position: usize) -> bool {
        if self.has_recovery_rule || self.world.history().initial_members().is_some() {
            return self.lost_disk_count == 0;
        }

        let remaining_nodes = self.survivors().without(self.nodes[position].id);
        let quorums = &self.world.setting().quorums;
        quorums.is_phase1(remaining_nodes) && quorums.is_phase2(remaining_nodes)
    }

    /// Marks the disk of a crashed node as lost, because it was damaged or replaced with an empty one.
    pub fn refuse(&mut self, position: usize) {
        self.lost_disk_count += 1;
        self.nodes[position].is_disk_unusable = true;
    }

    /// Restarts a crashed node, unless the workload has shut it down permanently. A node that has lost its disk starts
    /// only if its protocol can recover from that.
    pub fn restart(&mut self, position: usize) {
        let id = self.nodes[position].id;
        if self.world.is_up(id) || self.load.stopped().contains(id) {
            return;
        }

        if self.nodes[position].is_disk_unusable {
            if !self.has_recovery_rule {
                return;
            }
            self.apply(Choice::Lose(id));
            self.counts.increment(Kind::Replaced);
            // What the peers know about the node's earlier promises and votes no longer applies.
            for peer in &mut self.nodes {
                peer.evidence.remove(&id);
            }
            self.nodes[position].is_disk_unusable = false;
            self.nodes[position].has_lost_disk = true;
            self.reset_log(position);
        }

        self.check_own_disk_is_accepted(id);
        self.start_node(position);
    }

    /// Starts an empty log after the world has given a crashed node a different disk. The process's current state
    /// becomes the base on which that log is replayed.
    pub(super) fn reset_log(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        node.initial_process = self.world.process(node.id).clone();
        node.log = node.log.take().map(|_| SimulatedLog::new(self.system.storage()));
    }

    /// Starts a crashed node's process and reconnects its links. If the node is in a restart loop, schedules its next
    /// crash.
    pub(super) fn start_node(&mut self, position: usize) {
        let id = self.nodes[position].id;
        self.nodes[position].is_busy = true;
        self.links.mark_up(position);
        self.apply_if_possible(Choice::Restart(id));
        self.reconnect();

        // Starting up counts as the node's first batch of events.
        self.departure_time = self.departure_time.max(self.cores.earliest_start(self.now));
        self.finish_processing(position, self.departure_time, Activity::Busy);

        let node = &mut self.nodes[position];
        if node.remaining_crashes > 0 && self.fault_phase_end.is_none() {
            node.remaining_crashes -= 1;
            self.counts.increment(Kind::Looped);
            let crash_at = self.now + exponential(&mut self.rng, MEAN_CRASH_LOOP_UPTIME);
            self.event_queue.enter(crash_at, SimEvent::Crash(position, self.nodes[position].incarnation));
        }
    }

    /// Ends the fault phase by restoring all links and correcting all clocks. Every node resumes or restarts, unless it
    /// has lost its disk and the protocol has no recovery rule. Messages that a fault has already delayed still arrive
    /// late.
    pub(super) fn end_faults(&mut self) {
        if self.fault_phase_end.is_some() {
            return;
        }

        self.fault_phase_end = Some(FaultPhaseEnd { at: self.now, choice_count: self.path.len() });
        self.load.on_faults_end(Duration::from_nanos(self.now));

        for (from, to) in self.world.cut_links() {
            self.apply_if_possible(Choice::Heal(from, to));
        }
        self.heal();
        self.release_held_messages();

        for position in 0..self.nodes.len() {
            let node = &mut self.nodes[position];
            node.slow_steps = SlowPeriod::NONE;
            node.slow_disk = SlowPeriod::NONE;
            node.next_sync_fault = None;
            node.paused_until = 0;
            self.resume(position);
            self.restart(position);
        }

        self.event_queue.enter(self.now, SimEvent::PollLoad);
    }

    /// The nodes that will be up at the end of the run.
    pub(super) fn survivors(&self) -> NodeSet {
        self.nodes.iter().filter(|node| self.has_recovery_rule || !node.is_disk_unusable).map(|node| node.id).collect()
    }
}

/// Whether the acceptor state `restored` honours everything in `expected`. It must have the same overall promise, and
/// every vote and per-slot promise in the slots that it doesn't know to be chosen.
pub(crate) fn keeps_promises_and_votes<V: Eq>(restored: &Memory<V>, expected: &Memory<V>) -> bool {
    let is_known_chosen = |slot: &Slot| *slot < restored.from;
    let keeps_votes =
        expected.votes.iter().all(|vote @ (slot, ..)| is_known_chosen(slot) || restored.votes.contains(vote));
    let keeps_promises = expected
        .promises
        .iter()
        .all(|promise @ (slot, _)| is_known_chosen(slot) || restored.promises.contains(promise));
    restored.promised == expected.promised && keeps_promises && keeps_votes
}
