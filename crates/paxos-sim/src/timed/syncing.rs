//! The disk of a node. It gets its jobs from the same [`Writer`](paxos_host::writer::Writer) as that of a real node.
//!
//! The world keeps the records and the votes. It replaces a long log in one step, so the writer never hears of one.

use std::time::Duration;

use paxos_host::{
    successor::{Follower, TransferReason, choose_successor},
    writer::{Action, Activity, Job, JobOutcome, LogStatus},
};
use paxos_process::{NodeSet, Process};
use rand::RngExt;

use super::{
    Kind, Load, System,
    agenda::{Time, nanoseconds},
    engine::Engine,
    machine::{self, Due, RunningSync},
    store::{Store, encoded},
};
use crate::{Choice, Loopback, Step};

impl<S: System + ?Sized> Engine<'_, S> {
    /// The node has processed a batch since `begins`. Now it begins a sync if this is necessary.
    pub(super) fn finish_steps(&mut self, position: usize, begins: Time, activity: Activity) {
        self.report_votes(position);
        self.nodes[position].writer.end_batch(activity);
        let (now, mut end) = (self.time(), self.leaves);
        while let Some(order) = self.nodes[position].writer.next_action(now) {
            let node = &mut self.nodes[position];
            match order {
                Action::Append => {
                    let decides_alone = self.world.process(node.id).is_quorum(NodeSet::only(node.id));
                    node.writer.on_appended(now, LogStatus { decides_alone, ..LogStatus::default() });
                }
                Action::RunJob(Job::Sync, patience) => end = self.begin_sync(position, patience.map(nanoseconds)),
                _ => unreachable!("{order:?}: votes leave only after a sync, and the log is never long"),
            }
        }
        let node = &mut self.nodes[position];
        node.work.busy += self.leaves - begins;
        self.cores.end(self.leaves);
        self.agenda.enter(end, Due::Processed(position, node.life));
        self.leaves = self.now;
    }

    /// Tells the writer of the votes that have begun to wait. Call this after each step, before the records of the next
    /// one.
    pub(super) fn report_votes(&mut self, position: usize) {
        let (now, node) = (self.time(), &mut self.nodes[position]);
        for vote in self.world.waiting(node.id).skip(node.writer.waiting_votes()) {
            node.writer.add_vote(now, vote.to);
        }
    }

    /// Returns the time at which the node goes on.
    fn begin_sync(&mut self, position: usize, patience: Option<Time>) -> Time {
        let (node, begin) = (&mut self.nodes[position], self.leaves);
        let ((least, most), bytes) = (self.conditions.costs.sync, node.writer.unsynced_bytes());
        let usual = if least < most { self.rng.random_range(least..=most) } else { least };
        let slow = if self.now < node.slow_disk.0 { node.slow_disk.1 } else { 0 };
        let stall = node.stalled_until.saturating_sub(begin);
        let time = node.slowness.0 * node.slowness.1 * (usual + bytes * self.hardware.written / 1_000) + slow + stall;
        node.work.syncing += time;
        node.work.syncs += 1;
        let computes_until = begin + time.min(node.slowness.0 * self.hardware.flush);
        let patience = patience.filter(|patience| *patience < time);
        node.sync = Some(RunningSync { time, is_awaited: patience.is_none(), has_ended: false });
        if patience.is_some() {
            let id = node.id;
            node.store.iter_mut().for_each(Store::begin_sync);
            self.agenda.enter(begin + time, Due::Synced(position, node.life));
            self.take_step(Step::BeginSync(id));
        }
        if 0 < slow + stall {
            self.extend_fault_until(begin + time);
        }
        self.leaves = computes_until;
        computes_until.max(begin + patience.unwrap_or(time))
    }

    /// The disk has ended a sync during which its node has gone on.
    pub(super) fn on_synced(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        node.sync.iter_mut().for_each(|sync| sync.has_ended = true);
        if !node.is_busy {
            self.rest(position);
        }
    }

    /// Call this between two batches. If a sync has ended, the node sends the votes that have waited for it.
    pub(super) fn end_sync(&mut self, position: usize) {
        let (now, node) = (self.time(), &mut self.nodes[position]);
        let Some(sync) = node.sync.take_if(|sync| sync.is_awaited || sync.has_ended) else { return };
        let time = Duration::from_nanos(sync.time);
        node.pace.synced(time);
        node.writer.on_job_finished(now, JobOutcome::Synced(time));
        let released = if let Some(Action::SendVotes(count)) = node.writer.next_action(now) { count } else { 0 };
        // With `Loopback::AtOnce`, one choice has several steps, and the writer does not learn the order of their votes
        // and records.
        let is_compared = self.world.setting().loopback == Loopback::InFlight;
        assert!(
            !is_compared || released == self.world.messages_covered_by_sync(node.id),
            "a sync releases the votes that it covers"
        );
        if let Some(end_of_pause) = node.writer.next_wakeup(now).filter(|_| 0 < node.writer.waiting_votes()) {
            self.agenda.enter(nanoseconds(end_of_pause), Due::Quiet(position, node.life));
        }
        self.sync(position);
    }

    fn sync(&mut self, position: usize) {
        let id = self.nodes[position].id;
        if let Some(kind) = self.nodes[position].failing.take() {
            self.counts.add(kind);
            match &mut self.nodes[position].store {
                Some(store) if !store.rules.ends_with_its_disk => store.fails(),
                _ => return self.fail(position),
            }
        }
        self.apply_if_possible(Choice::Sync(id));
        if self.nodes[position].store.as_ref().is_some_and(|store| store.is_long()) && !self.world.has_unsynced(id) {
            // A run without aimed faults must be a list of choices, and this step is none.
            if !self.system.aims().is_empty() && self.world.is_up(id) {
                self.take_step(Step::Checkpoint(id));
            }
            let records: Vec<Vec<u8>> = self.world.disk(id).checkpoint().iter().map(encoded).collect();
            self.nodes[position].store.iter_mut().for_each(|store| store.replace(&records));
            self.counts.add(Kind::Checkpoint);
        }
    }

    /// Call this between two batches. A leader whose disk is behind gets the request to hand over. Its heartbeats make
    /// sure that it has batches.
    pub(super) fn advise(&mut self, position: usize) {
        let (now, id) = (self.time(), self.nodes[position].id);
        if !self.nodes[position].writer.advice(now).transfer_leadership || self.new.proposer != Some(id) {
            return;
        }
        let follower = |peer: usize| {
            let node = &self.nodes[peer];
            let last_sync = node.pace.last_sync().max(node.writer.job_duration(now).unwrap_or_default());
            // The replica itself refuses a successor that lags too much.
            let follower = Follower { node: node.id, lag: Duration::ZERO, last_sync };
            (peer != position && self.answers(position, peer) && self.voters().contains(node.id)).then_some(follower)
        };
        let followers: Vec<_> = (0..self.nodes.len()).filter_map(follower).collect();
        let best =
            choose_successor(TransferReason::SlowDisk(&|nodes| self.world.process(id).is_quorum(nodes)), &followers);
        if let Some(request) = best.and_then(|best| self.load.hand_over(best.node)) {
            self.nodes[position].inbox.push_back(machine::Job::Request(request, 0));
        }
    }

    /// If a node is idle and has unsynced records, plans their sync.
    pub(super) fn plan_sync(&mut self, position: usize) {
        if let Some(at) = self.idle_until(position).filter(|_| !self.nodes[position].awaits_quiet) {
            self.nodes[position].awaits_quiet = true;
            self.agenda.enter(at.max(self.now), Due::Quiet(position, self.nodes[position].life));
        }
    }

    /// If a node is still idle, it syncs its records.
    pub(super) fn sync_if_idle(&mut self, position: usize) {
        self.nodes[position].awaits_quiet = false;
        match self.idle_until(position).filter(|_| self.nodes[position].paused_until <= self.now) {
            None => {}                                        // it calls `rest` later
            Some(at) if self.now < at => self.rest(position), // these are newer records
            Some(_) => {
                self.nodes[position].is_busy = true;
                self.leaves = self.cores.begin(self.now);
                self.finish_steps(position, self.leaves, Activity::Idle);
            }
        }
    }

    /// When an idle node begins its next sync.
    fn idle_until(&self, position: usize) -> Option<Time> {
        let node = &self.nodes[position];
        node.writer.next_wakeup(self.time()).filter(|_| !node.is_busy && node.sync.is_none()).map(nanoseconds)
    }
}
