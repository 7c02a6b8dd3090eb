//! Simulates a node's disk syncs. The same [`Writer`](paxos_host::writer::Writer) as on a real node decides when to
//! append and sync records, and when the votes that depend on them may be sent. This file also makes a leader with a
//! slow disk transfer its leadership.
//!
//! The records and the waiting votes are kept in the simulated [`World`](crate::World). A long log is replaced with a
//! checkpoint in a single step, so the writer is never told that the log is long. A node's `position` is its index in
//! the engine's list of nodes.

use std::time::Duration;

use paxos_host::{
    successor::{Follower, TransferReason, choose_successor},
    writer::{Action, Activity, Job, JobOutcome, LogStatus},
};
use paxos_process::{MessageGaps, NodeSet, Process};
use rand::RngExt;

use super::{
    Kind, Load, System,
    engine::Engine,
    event_queue::{Time, nanoseconds},
    machine::{InboxEvent, RunningSync, SimEvent},
    storage::encode_record,
};
use crate::{Choice, Loopback};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Called when a node has processed the events of a batch that began at `start`. Starts a sync if one is needed,
    /// and schedules the end of the batch.
    pub(super) fn finish_processing(&mut self, position: usize, start: Time, activity: Activity) {
        self.report_votes(position);
        self.nodes[position].writer.end_batch(activity);

        let now = self.elapsed();
        let mut batch_end = self.departure_time;
        while let Some(action) = self.nodes[position].writer.next_action(now) {
            let node = &mut self.nodes[position];
            match action {
                Action::Append => {
                    let is_quorum_alone = self.world.process(node.id).is_quorum(NodeSet::only(node.id));
                    node.writer.on_appended(now, LogStatus { decides_alone: is_quorum_alone, ..LogStatus::default() });
                }
                Action::RunJob(Job::Sync, max_wait) => batch_end = self.start_sync(position, max_wait.map(nanoseconds)),
                _ => unreachable!("{action:?}: votes leave only after a sync, and the log is never long"),
            }
        }

        let node = &mut self.nodes[position];
        node.work.busy += self.departure_time - start;
        self.cores.occupy_until(self.departure_time);
        self.event_queue.enter(batch_end, SimEvent::BatchProcessed(position, node.incarnation));
        self.departure_time = self.now;
    }

    /// Reports newly waiting votes to the writer. Call this after each step, before the next step's records are added.
    pub(super) fn report_votes(&mut self, position: usize) {
        let now = self.elapsed();
        let node = &mut self.nodes[position];
        for vote in self.world.waiting(node.id).skip(node.writer.waiting_votes()) {
            node.writer.add_vote(now, vote.to);
        }
    }

    /// Starts a sync and returns the time at which the node can continue. If the sync takes longer than `max_wait`, it
    /// finishes in the background.
    fn start_sync(&mut self, position: usize, max_wait: Option<Time>) -> Time {
        let node = &mut self.nodes[position];
        let start = self.departure_time;

        let (min_time, max_time) = self.conditions.costs.sync;
        let base_time = if min_time < max_time { self.rng.random_range(min_time..=max_time) } else { min_time };
        let write_time = node.writer.unsynced_bytes() * self.hardware.written / 1_000;
        let extra_delay = if self.now < node.slow_disk.until { node.slow_disk.extra_delay } else { 0 };
        let stall_time = node.disk_stalled_until.saturating_sub(start);
        let duration = node.slowdown.node * node.slowdown.disk * (base_time + write_time) + extra_delay + stall_time;
        node.work.syncing += duration;
        node.work.syncs += 1;

        let cpu_busy_until = start + duration.min(node.slowdown.node * self.hardware.flush);
        // The node blocks for the whole sync, unless that would exceed `max_wait`.
        let exceeded_max_wait = max_wait.filter(|limit| *limit < duration);
        node.running_sync =
            Some(RunningSync { duration, is_blocking: exceeded_max_wait.is_none(), is_finished: false });
        if exceeded_max_wait.is_some() {
            let id = node.id;
            if let Some(log) = &mut node.log {
                log.start_background_sync();
            }
            self.event_queue.enter(start + duration, SimEvent::SyncFinished(position, node.incarnation));
            self.apply(Choice::BeginSync(id));
        }
        if extra_delay + stall_time > 0 {
            self.extend_fault_until(start + duration);
        }

        self.departure_time = cpu_busy_until;
        cpu_busy_until.max(start + exceeded_max_wait.unwrap_or(duration))
    }

    /// Called when the disk finishes a background sync.
    pub(super) fn on_background_sync_finished(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        if let Some(sync) = &mut node.running_sync {
            sync.is_finished = true;
        }
        if !node.is_busy {
            self.continue_or_idle(position);
        }
    }

    /// If a sync has finished, sends the votes that were waiting for it. Call this between batches.
    pub(super) fn collect_finished_sync(&mut self, position: usize) {
        let now = self.elapsed();
        let node = &mut self.nodes[position];
        let Some(sync) = node.running_sync.take_if(|sync| sync.is_blocking || sync.is_finished) else { return };
        let duration = Duration::from_nanos(sync.duration);
        node.adaptive_timeouts.synced(duration);
        if node.writer.is_stalled(now) {
            node.message_gaps = MessageGaps::default();
        }
        node.writer.on_job_finished(now, JobOutcome::Synced(duration));

        let released_votes = if let Some(Action::SendVotes(count)) = node.writer.next_action(now) { count } else { 0 };
        // Check that the writer and the world agree. This is impossible with `Loopback::AtOnce`, where one choice
        // consists of several steps and the writer doesn't see the order of their votes and records.
        let is_comparable = self.world.setting().loopback == Loopback::InFlight;
        assert!(
            !is_comparable || released_votes == self.world.messages_covered_by_sync(node.id),
            "a sync releases the votes that it covers"
        );

        // If votes missed this sync, wake the node when the writer's pause before the next one ends.
        if let Some(end_of_pause) = node.writer.next_wakeup(now)
            && node.writer.waiting_votes() > 0
        {
            self.event_queue.enter(nanoseconds(end_of_pause), SimEvent::IdleSync(position, node.incarnation));
        }
        self.apply_sync(position);
    }

    /// Makes a node's records durable in the world, unless a disk fault crashes the node first. Then replaces the log
    /// with a checkpoint if it has grown too long.
    fn apply_sync(&mut self, position: usize) {
        let id = self.nodes[position].id;
        if let Some(kind) = self.nodes[position].next_sync_fault.take() {
            self.counts.increment(kind);
            // A node exits after a disk error, unless that storage rule is deliberately broken.
            match &mut self.nodes[position].log {
                Some(log) if !log.rules.ends_with_its_disk => log.fail_sync_silently(),
                _ => return self.crash_and_schedule_restart(position),
            }
        }

        self.apply_if_possible(Choice::Sync(id));

        if self.nodes[position].log.as_ref().is_some_and(|log| log.needs_checkpoint()) && !self.world.has_unsynced(id) {
            // Only runs with targeted faults make this choice. In the others, it would change the run for each seed.
            if !self.system.targeted_faults().is_empty() && self.world.is_up(id) {
                self.apply(Choice::Checkpoint(id));
            }
            let records: Vec<Vec<u8>> = self.world.disk(id).checkpoint().iter().map(encode_record).collect();
            if let Some(log) = &mut self.nodes[position].log {
                log.replace(&records);
            }
            self.counts.increment(Kind::Checkpoint);
        }
    }

    /// Asks a leader whose disk has fallen behind to transfer leadership. Call this between batches. A leader's
    /// heartbeats ensure that it has batches regularly.
    pub(super) fn transfer_leadership_if_disk_is_slow(&mut self, position: usize) {
        let now = self.elapsed();
        let id = self.nodes[position].id;
        if !self.nodes[position].writer.advice(now).transfer_leadership || self.observations.last_proposer != Some(id) {
            return;
        }

        let eligible_follower = |peer: usize| {
            let node = &self.nodes[peer];
            let last_sync = node.adaptive_timeouts.last_sync().max(node.writer.job_duration(now).unwrap_or_default());
            // The replica itself rejects a successor that lags too far behind.
            let follower = Follower { node: node.id, lag: Duration::ZERO, last_sync };
            let is_eligible =
                peer != position && self.replies_to_pings(position, peer) && self.voters().contains(node.id);
            is_eligible.then_some(follower)
        };
        let followers: Vec<_> = (0..self.nodes.len()).filter_map(eligible_follower).collect();

        let best_follower =
            choose_successor(TransferReason::SlowDisk(&|nodes| self.world.process(id).is_quorum(nodes)), &followers);
        if let Some(successor) = best_follower
            && let Some(request) = self.load.transfer_request(successor.node)
        {
            self.nodes[position].inbox.push_back(InboxEvent::Request(request, 0));
        }
    }

    /// Schedules a sync if a node is idle and has unsynced records.
    pub(super) fn schedule_idle_sync(&mut self, position: usize) {
        if let Some(at) = self.idle_sync_time(position)
            && !self.nodes[position].is_idle_sync_scheduled
        {
            self.nodes[position].is_idle_sync_scheduled = true;
            self.event_queue.enter(at.max(self.now), SimEvent::IdleSync(position, self.nodes[position].incarnation));
        }
    }

    /// Syncs a node's records if the node is still idle.
    pub(super) fn sync_if_idle(&mut self, position: usize) {
        self.nodes[position].is_idle_sync_scheduled = false;
        let is_paused = self.now < self.nodes[position].paused_until;
        match self.idle_sync_time(position).filter(|_| !is_paused) {
            // The node has nothing to sync, or it is busy or paused and will call `continue_or_idle` later.
            None => {}
            // These records are newer, so they have to wait longer.
            Some(at) if self.now < at => self.continue_or_idle(position),
            Some(_) => {
                self.nodes[position].is_busy = true;
                self.departure_time = self.cores.earliest_start(self.now);
                self.finish_processing(position, self.departure_time, Activity::Idle);
            }
        }
    }

    /// The time at which an idle node should start its next sync, or `None` if it is busy, already syncing or has
    /// nothing to sync.
    fn idle_sync_time(&self, position: usize) -> Option<Time> {
        let node = &self.nodes[position];
        node.writer
            .next_wakeup(self.elapsed())
            .filter(|_| !node.is_busy && node.running_sync.is_none())
            .map(nanoseconds)
    }
}
