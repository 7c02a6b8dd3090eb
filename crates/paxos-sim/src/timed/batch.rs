//! The loop of a node. Like `paxos_node::drive`, a node works in batches:
//!
//! 1. It processes an overdue timer, and the inputs that [`Overdue`] admits. It sends the messages that do not need a
//!    sync.
//! 2. If votes wait for its records, it syncs them once. Then it sends the votes. `syncing.rs` has this step.
//! 3. It sets its timers. Events that have arrived in the meantime are the next batch.
//!
//! So a node uses its processor, its link and its disk in the same order as a real node.

use std::{collections::VecDeque, time::Duration};

use paxos_host::writer::Activity;
use paxos_process::{Awaited, NodeId, Overdue, Process, Silence};
use rand::{Rng, RngExt};

use super::{
    Kind, System,
    agenda::{Time, nanoseconds},
    engine::Engine,
    machine::{Due, Job, Machine, Work},
};
use crate::{Choice, Step};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Gives a node a request with this size in bytes. Returns false if the node is down. Then the request is lost.
    pub fn request(&mut self, id: NodeId, request: <S::Process as Process>::Request, bytes: usize) -> bool {
        let is_up = self.world.is_up(id);
        if is_up {
            self.receive(self.position(id), Job::Request(request, bytes));
        }
        is_up
    }

    /// Returns the work of each node since the last call.
    pub fn take_work(&mut self) -> Vec<Work> {
        self.nodes.iter_mut().map(|node| std::mem::take(&mut node.work)).collect()
    }

    /// From now on, a node needs this many times as long for everything.
    pub fn slow_down(&mut self, node: usize, times: u32) {
        self.nodes[node].slowness.0 = times.into();
    }

    /// From now on, the disk of a node needs this many times as long, in addition to [`slow_down`](Self::slow_down).
    pub fn slow_disk(&mut self, node: usize, times: u32) {
        self.nodes[node].slowness.1 = times.into();
    }

    /// Another program on the same machine needs a processor for the time `cost`, and can begin at `ready`. Returns the
    /// beginning and the end of its work.
    pub fn compute(&mut self, ready: Time, cost: Time) -> (Time, Time) {
        let begins = self.cores.begin(ready);
        self.cores.end(begins + cost);
        (begins, begins + cost)
    }

    pub(super) fn receive(&mut self, position: usize, job: Job<S::Process>) {
        self.nodes[position].inbox.push_back(job);
        if !self.system.sends_together() {
            self.go(position);
        } else if !self.nodes[position].is_busy {
            self.wake(position);
        }
    }

    /// Plans the next batch of a node for the moment at which a processor is free. The rest of a frame arrives before
    /// it.
    fn wake(&mut self, position: usize) {
        self.nodes[position].is_busy = true;
        self.agenda.enter(self.cores.begin(self.now), Due::Wake(position, self.nodes[position].life));
    }

    /// Sends the messages and answers that have waited for the end of the batch.
    fn release(&mut self) {
        if std::mem::take(&mut self.new.are_held) {
            self.send_all();
        }
    }

    pub(super) fn fire(&mut self, position: usize, timer: <S::Process as Process>::Timer, set: u32) {
        if self.is_set(position, timer, set) {
            // A real node also looks at its timers first. After a pause, a timer can fire although a message has
            // arrived that would have stopped it.
            let inbox = &mut self.nodes[position].inbox;
            let earlier = inbox.iter().take_while(|job| matches!(job, Job::Fire(..))).count();
            inbox.insert(earlier, Job::Fire(timer, set));
            self.go(position);
        }
    }

    pub(super) fn is_set(&self, position: usize, timer: <S::Process as Process>::Timer, set: u32) -> bool {
        let node = &self.nodes[position];
        node.timers.get(&timer) == Some(&set) && self.world.timers(node.id).contains(&timer)
    }

    /// Starts the next batch of a node, if the node is idle and has work.
    pub(super) fn go(&mut self, position: usize) {
        let node = &self.nodes[position];
        if node.is_busy || node.inbox.is_empty() || self.now < node.paused_until || node.writer.must_wait(self.time()) {
            return;
        }
        if self.system.sends_together() && self.now < self.cores.begin(self.now) {
            return self.wake(position);
        }
        self.new.are_held = self.system.sends_together();
        let batch = self.admit(position);
        let (node, mut events, mut bytes) = (&mut self.nodes[position], 0, 0);
        for job in node.inbox.range(..batch) {
            let size = match job {
                // It does not come through the network.
                Job::Deliver(packet, _) if packet.from == packet.to => continue,
                Job::Deliver(_, size) | Job::Request(_, size) => *size,
                Job::Fire(..) | Job::Closed(_) => 0,
            };
            (events, bytes) = (events + 1, bytes + size as Time);
        }
        let slow = if self.now < node.slow.0 { node.slow.1 } else { 0 };
        let steps = events * (self.conditions.costs.step + slow) + bytes * self.hardware.kilobyte / 1_000;
        let (life, begins) = (node.life, self.cores.begin(self.now));
        self.leaves = begins + node.slowness.0 * steps;
        node.is_busy = true;
        if 0 < slow {
            self.extend_fault_until(self.leaves);
        }
        for left in (0..batch).rev() {
            let Some(job) = self.nodes[position].inbox.pop_front() else { return self.release() };
            self.process(position, job, 0 < left);
            if self.nodes[position].life != life {
                return; // it has crashed
            }
            self.report_votes(position);
        }
        self.release();
        self.finish_steps(position, begins, Activity::Busy);
    }

    /// Moves the events of the next batch to the front of the inbox, and returns their number.
    fn admit(&mut self, position: usize) -> usize {
        let Machine { id, inbox, collected, .. } = &self.nodes[position];
        let fired = inbox.iter().take_while(|job| matches!(job, Job::Fire(..))).count();
        let (timers, inputs) = collected.unwrap_or((fired, inbox.len() - fired));
        let is_set = |job: &Job<S::Process>| match job {
            Job::Fire(timer, set) => Some(*timer).filter(|timer| self.is_set(position, *timer, *set)),
            _ => None,
        };
        let overdue = Overdue::of(self.world.process(*id), inbox.range(..timers).filter_map(is_set));
        let Machine { inbox, collected, .. } = &mut self.nodes[position];
        if collected.take().is_none() && overdue.admits_requests {
            return inbox.len();
        }
        let (mut batch, mut waiting, mut left) = (VecDeque::new(), VecDeque::new(), (timers, inputs));
        for (nth, job) in inbox.drain(..).enumerate() {
            let (is_admitted, left) = match &job {
                Job::Fire(timer, _) => (nth < timers && Some(*timer) == overdue.first, &mut left.0),
                Job::Deliver(..) | Job::Closed(_) => (nth < fired + inputs && overdue.admits_messages, &mut left.1),
                Job::Request(..) => (nth < fired + inputs && overdue.admits_requests, &mut left.1),
            };
            *left -= usize::from(is_admitted);
            if is_admitted { &mut batch } else { &mut waiting }.push_back(job);
        }
        let count = batch.len();
        (*inbox, *collected) = (batch, Some(left).filter(|_| !overdue.admits_requests));
        inbox.append(&mut waiting);
        count
    }

    /// Whether a request can wait for the next event in the inbox, because this event will be a step of the process.
    fn is_step_next(&self, position: usize) -> bool {
        match self.nodes[position].inbox.front() {
            Some(Job::Request(..)) => true,
            Some(Job::Deliver(packet, _)) => self.world.can_deliver(packet),
            Some(Job::Fire(..) | Job::Closed(_)) | None => false,
        }
    }

    /// `has_more` is whether the batch has further events.
    fn process(&mut self, position: usize, job: Job<S::Process>, has_more: bool) {
        let id = self.nodes[position].id;
        match job {
            Job::Deliver(packet, bytes) => {
                let node = &mut self.nodes[position];
                (node.closed, node.has_heard) = (node.closed.without(packet.from), node.has_heard || packet.from != id);
                self.deliver(packet, bytes);
            }
            Job::Request(request, _) if has_more && self.system.joins() && self.is_step_next(position) => {
                self.take_step(Step::Hold(id, request));
            }
            Job::Request(request, _) => self.apply(Choice::Request(id, request)),
            Job::Fire(timer, set) if self.is_set(position, timer, set) => {
                if let Some(wait) = self.world.process(id).wait(timer) {
                    self.nodes[position].pace.fired(wait);
                }
                self.apply(Choice::Fire(id, timer));
            }
            Job::Fire(..) => return,
            Job::Closed(node) => {
                self.nodes[position].closed.insert(node);
                return;
            }
        }
        let chance = self.conditions.boundary;
        if 0 < chance && self.mended.is_none() && self.rng.next_u32() % 100_000 < chance {
            self.counts.add(Kind::AtBoundary);
            self.release();
            self.fail(position);
        }
    }

    /// Ends the batch of a node, and the sync if there was one. Then the node sends its votes and sets its timers.
    pub(super) fn end_batch(&mut self, position: usize) {
        let (begins, life) = (self.cores.begin(self.now), self.nodes[position].life);
        self.leaves = begins;
        self.end_sync(position);
        if self.nodes[position].life != life {
            return; // its disk has failed
        }
        for timer in std::mem::take(&mut self.nodes[position].new_timers) {
            if self.world.timers(self.nodes[position].id).contains(&timer) {
                self.set_timer(position, timer);
            }
        }
        if std::mem::take(&mut self.nodes[position].has_heard) && self.system.measures_delays() {
            self.hear(position);
        }
        std::mem::take(&mut self.nodes[position].closed).iter().for_each(|node| self.hurry(position, node));
        let end = std::mem::replace(&mut self.leaves, self.now);
        self.cores.end(end);
        self.nodes[position].work.busy += end - begins;
        if self.now < end {
            self.agenda.enter(end, Due::Sent(position, life));
        } else {
            self.rest(position);
        }
    }

    /// A message of another node has arrived.
    fn hear(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        let (process, timers) = (self.world.process(node.id), self.world.timers(node.id));
        if let Some(timer) = timers.iter().find(|timer| process.awaited(**timer) == Some(Awaited::Others)) {
            node.silence.hear(Awaited::Others, Duration::from_nanos(self.now), &self.system.clock_of(node.id, *timer));
        }
    }

    /// The connection of `closed` was closed, so the timers that wait for it fire soon.
    fn hurry(&mut self, position: usize, closed: NodeId) {
        let node = &self.nodes[position];
        let (process, closed) = (self.world.process(node.id), Awaited::Node(closed));
        for timer in self.world.timers(node.id).iter().filter(|timer| process.awaited(**timer) == Some(closed)) {
            let longest = *Silence::hurried(&self.system.clock_of(node.id, *timer)).end();
            let at = self.now + self.rng.random_range(0..=nanoseconds(longest));
            self.agenda.enter(at, Due::Fire(position, *timer, node.timers[timer]));
        }
    }

    /// A node has ended a batch. It continues with the next one, or it is idle.
    pub(super) fn rest(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        node.is_busy = node.sync.is_some_and(|sync| sync.has_ended) && node.paused_until <= self.now;
        if node.is_busy {
            return self.end_batch(position);
        }
        self.advise(position);
        self.go(position);
        self.plan_sync(position);
    }

    /// The pause of a node ends, unless another one has begun in the meantime.
    pub(super) fn resume(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        if self.now < node.paused_until {
            return;
        }
        if std::mem::take(&mut node.is_done) {
            self.end_batch(position);
        } else if !node.is_busy {
            self.rest(position);
        }
    }
}
