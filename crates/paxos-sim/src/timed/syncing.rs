//! When a node syncs its disk, and whether it goes on meanwhile. A real node has these rules in `drive/writer.rs` of
//! `paxos-node`.

use std::time::Duration;

use paxos_messages::Observed;
use paxos_process::{NodeSet, Process, QUIET, Syncs};
use rand::RngExt;

use super::{
    Kind, System,
    agenda::{Time, nanoseconds},
    engine::Engine,
    machine::{Background, Due, Machine},
    store::{Store, encoded},
};
use crate::{Choice, Step};

impl<P: Observed> Machine<P> {
    fn measure_sync(&mut self, time: Time) {
        self.pace.synced(Duration::from_nanos(time));
        self.syncs.synced(Duration::from_nanos(time));
    }
}

impl<S: System> Engine<'_, S> {
    /// The node has processed a batch since `begins`. Now it begins a sync if this is necessary.
    pub(super) fn finish_steps(&mut self, position: usize, begins: Time, must_sync: bool) {
        let node = &mut self.nodes[position];
        let votes = self.world.waiting(node.id).count();
        node.pause.take_if(|(end, waited)| *end <= self.now || *waited < votes);
        let is_full = self.system.works_during_syncs() && Syncs::MANY / 4 <= node.unsynced;
        let is_due = node.background.is_none() && (must_sync || is_full || 0 < votes && node.pause.is_none());
        let end = if is_due { self.begin_sync(position) } else { self.leaves };
        let node = &mut self.nodes[position];
        node.work.busy += self.leaves - begins;
        self.cores.end(self.leaves);
        self.agenda.enter(end, Due::Processed(position, node.life));
        self.leaves = self.now;
    }

    /// Returns the time at which the node goes on.
    fn begin_sync(&mut self, position: usize) -> Time {
        let (node, begin) = (&mut self.nodes[position], self.leaves);
        let ((least, most), bytes) = (self.conditions.costs.sync, std::mem::take(&mut node.unsynced));
        let usual = if least < most { self.rng.random_range(least..=most) } else { least };
        let slow = if self.now < node.slow_disk.0 { node.slow_disk.1 } else { 0 };
        let time = node.slowness.0 * node.slowness.1 * (usual + bytes * self.hardware.written / 1_000) + slow;
        let (id, alone) = (node.id, NodeSet::only(node.id));
        let is_urgent = self.world.waiting(id).any(|vote| vote.to != alone) || self.world.process(id).is_quorum(alone);
        let patience = node.syncs.patience(is_urgent).filter(|_| self.system.works_during_syncs()).map(nanoseconds);
        node.work.syncing += time;
        node.work.syncs += 1;
        node.pause = None;
        let computes_until = begin + time.min(node.slowness.0 * self.hardware.flush);
        let patience = patience.filter(|patience| *patience < time && self.world.has_unsynced(id));
        node.is_syncing = patience.is_none();
        if node.is_syncing {
            node.measure_sync(time);
        } else {
            node.background = Some(Background { begin, time, bytes, has_ended: false });
            node.store.iter_mut().for_each(Store::begin_sync);
            self.agenda.enter(begin + time, Due::Synced(position, node.life));
            self.take_step(Step::BeginSync(id));
        }
        self.leaves = computes_until;
        computes_until.max(begin + patience.unwrap_or(time))
    }

    /// The disk has ended a sync during which its node has gone on.
    pub(super) fn on_synced(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        node.background.iter_mut().for_each(|sync| sync.has_ended = true);
        if !node.is_busy {
            self.rest(position);
        }
    }

    /// Call this between two batches. If a sync has ended, the node sends the votes that have waited for it.
    pub(super) fn end_sync(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        if std::mem::take(&mut node.is_syncing) {
            self.sync(position);
        } else if let Some(sync) = node.background.take_if(|sync| sync.has_ended) {
            node.measure_sync(sync.time);
            self.sync(position);
            let node = &mut self.nodes[position];
            let (end, votes) = (self.now + nanoseconds(node.syncs.pause()), self.world.waiting(node.id).count());
            node.unsynced_since = self.now;
            if 0 < votes {
                node.pause = Some((end, votes));
                self.agenda.enter(end, Due::Quiet(position, node.life));
            }
        }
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

    /// Whether the disk of a node is so far behind that the node handles no event.
    pub(super) fn must_wait_for_disk(&self, position: usize) -> bool {
        let node = &self.nodes[position];
        node.background.is_some_and(|sync| {
            Syncs::must_wait(Duration::from_nanos(self.now.saturating_sub(sync.begin)), sync.bytes + node.unsynced)
        })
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
                self.finish_steps(position, self.leaves, true);
            }
        }
    }

    /// When an idle node begins its next sync: after the pause of its disk, or a moment after a record that no vote waits for.
    fn idle_until(&self, position: usize) -> Option<Time> {
        let node = &self.nodes[position];
        let can_sync = !node.is_busy && node.background.is_none() && self.world.has_unsynced(node.id);
        can_sync.then(|| node.pause.map_or(node.unsynced_since + nanoseconds(QUIET), |(end, _)| end))
    }
}
