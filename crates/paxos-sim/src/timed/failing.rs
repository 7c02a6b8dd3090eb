//! Crashes and restarts of nodes: the data that a crash leaves on disk, the disks that may be lost, and the end of all
//! faults.

use std::{mem::take, time::Duration};

use paxos_host::writer::{Activity, Writer};
use paxos_messages::{Memory, Observed};
use paxos_process::{NodeSet, Process};

use super::{
    Kind, Load, System, Violation,
    conditions::MILLISECOND,
    delay::exponential,
    engine::Engine,
    machine::{Due, Job, Machine},
    store::{Found, Store},
};
use crate::Choice;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Crashes a node, and plans its restart.
    pub(super) fn fail(&mut self, position: usize) {
        if self.crash(position) {
            let back = self.now + exponential(&mut self.rng, 200 * MILLISECOND);
            self.agenda.enter(back, Due::Restart(position, self.nodes[position].life));
        }
    }

    /// Crashes a node. The content of its disk is decided now, and is read in the same way as after a restart. Returns
    /// false if the node was already down.
    pub fn crash(&mut self, position: usize) -> bool {
        let id = self.nodes[position].id;
        if !self.world.is_up(id) || self.violation.is_some() {
            return false;
        }
        self.counts.add(Kind::Crashed);
        let may_be_refused = self.mended.is_none() && self.may_be_refused(position);
        let node = &mut self.nodes[position];
        let found = node.store.as_mut().map_or(Found::Log { kept: 0, records: Vec::new() }, |store| {
            store.crash(self.conditions.disk, may_be_refused, &mut self.rng, &mut self.counts)
        });
        (node.life, node.failing) = (node.life + 1, None);
        (node.is_busy, node.is_done, node.awaits_quiet) = (false, false, false);
        (node.paused_until, node.closed, node.silence, node.pace, node.collected) = Default::default();
        (node.sync, node.slow_disk) = Default::default();
        node.writer = Writer::new(id, self.system.works_during_syncs());
        node.new_timers.clear();
        node.witnessed.clear();
        let unread = take(&mut node.inbox).into_iter();
        let unread = unread.filter_map(|job| if let Job::Deliver(packet, _) = job { Some(packet) } else { None });
        self.lose_all(unread.collect());
        match found {
            Found::Log { kept, records } => {
                self.apply(if 0 < kept { Choice::CrashKeeping(id, kept) } else { Choice::Crash(id) });
                if self.nodes[position].store.is_some() {
                    self.check_memory(position, &records);
                }
            }
            Found::Refused => {
                self.counts.add(Kind::Refused);
                self.apply(Choice::Crash(id));
                self.refuse(position);
            }
            Found::Wrong(what) => self.violation = Some(Violation::WrongRecord(format!("{id}: {what}"))),
        }
        let lost = self.links.crash(position, self.now);
        self.lose_all(lost);
        true
    }

    /// Checks that the records from the disk restore the same promise and every vote. They may restore fewer chosen
    /// values: a checkpoint contains all learned values, but not every report that a later slot is chosen.
    fn check_memory(&mut self, position: usize, records: &[Vec<u8>]) {
        let Machine { id, blank, .. } = &self.nodes[position];
        let mut process = blank.clone();
        for record in records {
            match paxos_codec::decode(record) {
                Ok(record) => process.replay(record),
                Err(error) => {
                    self.violation = Some(Violation::WrongRecord(format!("{id} cannot decode a record: {error}")));
                    return;
                }
            }
        }
        let (found, said) = (process.memory(), self.world.process(*id).memory());
        if !stands_by(&found, &said) {
            self.violation = Some(Violation::WrongRecord(format!("{id} restored {found:?} instead of {said:?}")));
        }
    }

    /// Whether the disk of a node may be damaged or lost. A protocol with a recovery rule survives this for one disk,
    /// while all other disks stay intact. Without such a rule, the remaining nodes must be a quorum. Members that
    /// change are only known to tolerate one failure.
    pub(super) fn may_be_refused(&self, position: usize) -> bool {
        if self.has_rule || self.world.history().first_members().is_some() {
            return self.lost_disks == 0;
        }
        let rest = self.survivors().without(self.nodes[position].id);
        let quorums = &self.world.setting().quorums;
        quorums.is_phase1(rest) && quorums.is_phase2(rest)
    }

    /// The disk of a node that is down is damaged, or replaced with an empty one.
    pub fn refuse(&mut self, position: usize) {
        self.lost_disks += 1;
        self.nodes[position].refused = true;
    }

    /// Starts a node that is down. Without the data on its disk, it starts only if its protocol has a rule for this.
    pub fn restart(&mut self, position: usize) {
        let id = self.nodes[position].id;
        if self.world.is_up(id) || self.load.stopped().contains(id) {
            return;
        }
        if self.nodes[position].refused {
            if !self.has_rule {
                return;
            }
            self.apply(Choice::Lose(id));
            self.counts.add(Kind::Replaced);
            self.nodes.iter_mut().for_each(|peer| _ = peer.witnessed.remove(&id));
            (self.nodes[position].refused, self.nodes[position].has_lost_disk) = (false, true);
            self.replace_store(position);
        }
        self.check_past(id);
        self.start(position);
    }

    /// The world has given a crashed node another disk. Its log begins there.
    pub(super) fn replace_store(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        node.blank = self.world.process(node.id).clone();
        node.store = node.store.take().map(|_| Store::new(self.system.storage()));
    }

    pub(super) fn start(&mut self, position: usize) {
        let id = self.nodes[position].id;
        self.nodes[position].is_busy = true;
        self.links.start(position);
        self.apply_if_possible(Choice::Restart(id));
        self.reconnect();
        self.leaves = self.leaves.max(self.cores.begin(self.now));
        self.finish_steps(position, self.leaves, Activity::Busy);
        let node = &mut self.nodes[position];
        if 0 < node.loops && self.mended.is_none() {
            node.loops -= 1;
            self.counts.add(Kind::Looped);
            let again = self.now + exponential(&mut self.rng, 5 * MILLISECOND);
            self.agenda.enter(again, Due::Crash(position, self.nodes[position].life));
        }
    }

    /// Ends all faults: all links work, and all clocks are right. All nodes run, except those that have lost their
    /// disks and have no recovery rule. Messages that a fault has delayed still arrive later.
    pub(super) fn mend(&mut self) {
        if self.mended.is_some() {
            return;
        }
        self.mended = Some((self.now, self.path.len()));
        self.load.mended(Duration::from_nanos(self.now));
        for (from, to) in self.world.cut_links() {
            self.apply_if_possible(Choice::Heal(from, to));
        }
        self.heal();
        self.release_held();
        for position in 0..self.nodes.len() {
            let node = &mut self.nodes[position];
            (node.slow, node.slow_disk, node.failing, node.paused_until) = Default::default();
            self.resume(position);
            self.restart(position);
        }
        self.agenda.enter(self.now, Due::Ask);
    }

    /// The nodes that will run at the end.
    pub(super) fn survivors(&self) -> NodeSet {
        self.nodes.iter().filter(|node| self.has_rule || !node.refused).map(|node| node.id).collect()
    }
}

/// Whether an acceptor with the state `found` keeps what an acceptor with the state `said` has promised: its promise,
/// and every vote in a slot that it does not know to be chosen.
pub(crate) fn stands_by<V: Eq>(found: &Memory<V>, said: &Memory<V>) -> bool {
    let kept = said.votes.iter().all(|vote| vote.0 < found.from || found.votes.contains(vote));
    let promises = said.promises.iter().all(|promise| promise.0 < found.from || found.promises.contains(promise));
    found.promised == said.promised && promises && kept
}
