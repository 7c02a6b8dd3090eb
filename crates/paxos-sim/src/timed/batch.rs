//! A simulated node's event loop. Like `paxos_node::drive`, it handles events in batches:
//!
//! 1. The node processes an overdue timer and the inputs that [`Overdue`] admits, and sends the messages that don't
//!    have to wait for a sync.
//! 2. If any votes are waiting for their records, it syncs once and then sends the votes. See `syncing.rs`.
//! 3. It sets its timers. The events that have arrived in the meantime form the next batch.
//!
//! A simulated node therefore uses its CPU, network link and disk in the same order as a real node.

use std::{collections::VecDeque, time::Duration};

use paxos_host::writer::Activity;
use paxos_process::{Awaited, NodeId, Overdue, Process, Silence};
use rand::{Rng, RngExt};

use super::{
    Kind, System,
    agenda::{Time, nanoseconds},
    engine::Engine,
    machine::{InboxEvent, Machine, SimEvent, Work},
};
use crate::{Choice, Step};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Submits a request of size `bytes` to a node. If the node is down, the request is lost and this returns false.
    pub fn request(&mut self, id: NodeId, request: <S::Process as Process>::Request, bytes: usize) -> bool {
        let is_up = self.world.is_up(id);
        if is_up {
            self.receive(self.position(id), InboxEvent::Request(request, bytes));
        }
        is_up
    }

    /// Returns the work that each node has done since the previous call.
    pub fn take_work(&mut self) -> Vec<Work> {
        self.nodes.iter_mut().map(|node| std::mem::take(&mut node.work)).collect()
    }

    /// Makes everything that a node does take `factor` times as long from now on.
    pub fn slow_down(&mut self, node: usize, factor: u32) {
        self.nodes[node].slowdown.0 = factor.into();
    }

    /// Makes a node's disk take `factor` times as long from now on, on top of [`slow_down`](Self::slow_down).
    pub fn slow_disk(&mut self, node: usize, factor: u32) {
        self.nodes[node].slowdown.1 = factor.into();
    }

    /// Reserves a CPU core for another program on the same machine, which needs `cost` nanoseconds and can start at
    /// `ready_at`. Returns the times at which its work starts and finishes.
    pub fn compute(&mut self, ready_at: Time, cost: Time) -> (Time, Time) {
        let start = self.cores.earliest_start(ready_at);
        self.cores.occupy_until(start + cost);
        (start, start + cost)
    }

    /// Adds an event to a node's inbox, and starts or schedules a batch if the node is idle.
    pub(super) fn receive(&mut self, position: usize, event: InboxEvent<S::Process>) {
        self.nodes[position].inbox.push_back(event);
        if !self.system.sends_together() {
            self.try_run_batch(position);
        } else if !self.nodes[position].is_busy {
            self.schedule_batch(position);
        }
    }

    /// Schedules a node's next batch for the time at which a core is free. The rest of the current frame arrives before
    /// the batch starts.
    fn schedule_batch(&mut self, position: usize) {
        self.nodes[position].is_busy = true;
        let start = self.cores.earliest_start(self.now);
        self.agenda.enter(start, SimEvent::StartBatch(position, self.nodes[position].incarnation));
    }

    /// Sends the messages and responses that were deferred until the end of the batch.
    fn send_deferred(&mut self) {
        if std::mem::take(&mut self.observed.is_sending_deferred) {
            self.send_pending();
        }
    }

    /// Queues an expired timer ahead of the node's inputs, unless it has been restarted or cancelled.
    pub(super) fn on_timer_expired(&mut self, position: usize, timer: <S::Process as Process>::Timer, generation: u32) {
        if self.is_timer_active(position, timer, generation) {
            // A real node also checks its timers first. After a pause, a timer can therefore fire even though a message
            // that would have stopped it has already arrived.
            let inbox = &mut self.nodes[position].inbox;
            let queued_timers = inbox.iter().take_while(|event| matches!(event, InboxEvent::Fire(..))).count();
            inbox.insert(queued_timers, InboxEvent::Fire(timer, generation));
            self.try_run_batch(position);
        }
    }

    /// Whether this generation of a timer can still fire, because the timer hasn't been restarted or cancelled since.
    pub(super) fn is_timer_active(
        &self,
        position: usize,
        timer: <S::Process as Process>::Timer,
        generation: u32,
    ) -> bool {
        let node = &self.nodes[position];
        node.timer_generations.get(&timer) == Some(&generation) && self.world.timers(node.id).contains(&timer)
    }

    /// Runs a node's next batch if the node is idle and has events waiting.
    pub(super) fn try_run_batch(&mut self, position: usize) {
        let node = &self.nodes[position];
        if node.is_busy
            || node.inbox.is_empty()
            || self.now < node.paused_until
            || node.writer.must_wait(self.elapsed())
        {
            return;
        }
        if self.system.sends_together() && self.now < self.cores.earliest_start(self.now) {
            return self.schedule_batch(position);
        }

        self.observed.is_sending_deferred = self.system.sends_together();
        let batch_len = self.select_batch(position);

        // Work out how much CPU time the batch takes.
        let node = &mut self.nodes[position];
        let mut events = 0;
        let mut bytes = 0;
        for event in node.inbox.range(..batch_len) {
            let size = match event {
                // A node's messages to itself don't cross the network.
                InboxEvent::Deliver(packet, _) if packet.from == packet.to => continue,
                InboxEvent::Deliver(_, size) | InboxEvent::Request(_, size) => *size,
                InboxEvent::Fire(..) | InboxEvent::ConnectionClosed(_) => 0,
            };
            events += 1;
            bytes += size as Time;
        }
        let (slow_until, slow_step_delay) = node.slow_steps;
        let extra_delay = if self.now < slow_until { slow_step_delay } else { 0 };
        let cpu_time = events * (self.conditions.costs.step + extra_delay) + bytes * self.hardware.kilobyte / 1_000;
        let incarnation = node.incarnation;
        let start = self.cores.earliest_start(self.now);
        let (node_slowdown, _) = node.slowdown;
        self.departure_time = start + node_slowdown * cpu_time;
        node.is_busy = true;
        if extra_delay > 0 {
            self.extend_fault_until(self.departure_time);
        }

        for remaining in (0..batch_len).rev() {
            let Some(event) = self.nodes[position].inbox.pop_front() else { return self.send_deferred() };
            self.process_event(position, event, remaining > 0);
            if self.nodes[position].incarnation != incarnation {
                return; // the node has crashed
            }
            self.report_votes(position);
        }

        self.send_deferred();
        self.finish_processing(position, start, Activity::Busy);
    }

    /// Moves the events for the next batch to the front of the inbox, and returns how many there are.
    fn select_batch(&mut self, position: usize) -> usize {
        let Machine { id, inbox, collected, .. } = &self.nodes[position];
        let queued_timers = inbox.iter().take_while(|event| matches!(event, InboxEvent::Fire(..))).count();
        let (timer_count, input_count) = collected.unwrap_or((queued_timers, inbox.len() - queued_timers));
        let active_timer = |event: &InboxEvent<S::Process>| match event {
            InboxEvent::Fire(timer, generation) if self.is_timer_active(position, *timer, *generation) => Some(*timer),
            _ => None,
        };
        let overdue = Overdue::of(self.world.process(*id), inbox.range(..timer_count).filter_map(active_timer));

        let Machine { inbox, collected, .. } = &mut self.nodes[position];
        if collected.take().is_none() && overdue.admits_requests {
            return inbox.len();
        }

        // Split the inbox into the events that may run now and those that have to wait. An input may run only if it was
        // collected before the node last read its clock.
        let mut batch = VecDeque::new();
        let mut postponed = VecDeque::new();
        let mut remaining_timers = timer_count;
        let mut remaining_inputs = input_count;
        for (index, event) in inbox.drain(..).enumerate() {
            let is_collected = index < queued_timers + input_count;
            let (is_admitted, remaining) = match &event {
                InboxEvent::Fire(timer, _) => {
                    (index < timer_count && Some(*timer) == overdue.first, &mut remaining_timers)
                }
                InboxEvent::Deliver(..) | InboxEvent::ConnectionClosed(_) => {
                    (is_collected && overdue.admits_messages, &mut remaining_inputs)
                }
                InboxEvent::Request(..) => (is_collected && overdue.admits_requests, &mut remaining_inputs),
            };
            if is_admitted {
                *remaining -= 1;
                batch.push_back(event);
            } else {
                postponed.push_back(event);
            }
        }

        let count = batch.len();
        *inbox = batch;
        inbox.append(&mut postponed);
        *collected = if overdue.admits_requests { None } else { Some((remaining_timers, remaining_inputs)) };
        count
    }

    /// Whether the next event in the inbox will step the process. If so, a request can be held and handled together
    /// with that event.
    fn next_event_is_step(&self, position: usize) -> bool {
        match self.nodes[position].inbox.front() {
            Some(InboxEvent::Request(..)) => true,
            Some(InboxEvent::Deliver(packet, _)) => self.world.can_deliver(packet),
            Some(InboxEvent::Fire(..) | InboxEvent::ConnectionClosed(_)) | None => false,
        }
    }

    /// Handles one event of a batch. `has_more` says whether more events follow in the same batch.
    fn process_event(&mut self, position: usize, event: InboxEvent<S::Process>, has_more: bool) {
        let id = self.nodes[position].id;
        match event {
            InboxEvent::Deliver(packet, bytes) => {
                let node = &mut self.nodes[position];
                node.closed_peers = node.closed_peers.without(packet.from);
                node.heard_from_peer |= packet.from != id;
                self.deliver(packet, bytes);
            }
            InboxEvent::Request(request, _) if has_more && self.system.joins() && self.next_event_is_step(position) => {
                self.take_step(Step::Hold(id, request));
            }
            InboxEvent::Request(request, _) => self.apply(Choice::Request(id, request)),
            InboxEvent::Fire(timer, generation) if self.is_timer_active(position, timer, generation) => {
                if let Some(wait) = self.world.process(id).wait(timer) {
                    self.nodes[position].pace.fired(wait);
                }
                self.apply(Choice::Fire(id, timer));
            }
            InboxEvent::Fire(..) => return,
            InboxEvent::ConnectionClosed(peer) => {
                self.nodes[position].closed_peers.insert(peer);
                return;
            }
        }

        // Occasionally crash right after the step, before its records are durable.
        let crash_rate = self.conditions.boundary;
        if crash_rate > 0 && self.faults_ended.is_none() && self.rng.next_u32() % 100_000 < crash_rate {
            self.counts.increment(Kind::AtBoundary);
            self.send_deferred();
            self.crash_and_schedule_restart(position);
        }
    }

    /// Finishes a node's batch, including its sync if there was one. The node then sends its votes and sets its timers.
    pub(super) fn finish_batch(&mut self, position: usize) {
        let start = self.cores.earliest_start(self.now);
        let incarnation = self.nodes[position].incarnation;
        self.departure_time = start;
        self.collect_finished_sync(position);
        if self.nodes[position].incarnation != incarnation {
            return; // the node crashed because its disk failed
        }

        for timer in std::mem::take(&mut self.nodes[position].pending_timers) {
            if self.world.timers(self.nodes[position].id).contains(&timer) {
                self.schedule_timer(position, timer);
            }
        }
        if std::mem::take(&mut self.nodes[position].heard_from_peer) && self.system.measures_delays() {
            self.note_peer_activity(position);
        }
        for peer in std::mem::take(&mut self.nodes[position].closed_peers) {
            self.expedite_timers(position, peer);
        }

        let end = std::mem::replace(&mut self.departure_time, self.now);
        self.cores.occupy_until(end);
        self.nodes[position].work.busy += end - start;
        if self.now < end {
            self.agenda.enter(end, SimEvent::VotesSent(position, incarnation));
        } else {
            self.continue_or_idle(position);
        }
    }

    /// Records a sign of life from another node, from which the adaptive timers learn how long the usual silence is.
    fn note_peer_activity(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        let process = self.world.process(node.id);
        let timers = self.world.timers(node.id);
        if let Some(timer) = timers.iter().find(|timer| process.awaited(**timer) == Some(Awaited::Others)) {
            node.silence.hear(Awaited::Others, Duration::from_nanos(self.now), &self.system.clock_of(node.id, *timer));
        }
    }

    /// Makes the timers that are waiting for `peer` fire soon, because its connection has closed.
    fn expedite_timers(&mut self, position: usize, peer: NodeId) {
        let node = &self.nodes[position];
        let process = self.world.process(node.id);
        let awaited = Awaited::Node(peer);
        for timer in self.world.timers(node.id).iter().filter(|timer| process.awaited(**timer) == Some(awaited)) {
            let max_delay = *Silence::hurried(&self.system.clock_of(node.id, *timer)).end();
            let at = self.now + self.rng.random_range(0..=nanoseconds(max_delay));
            self.agenda.enter(at, SimEvent::TimerExpired(position, *timer, node.timer_generations[timer]));
        }
    }

    /// Decides what a node does between batches. It finishes a sync that has completed, runs its next batch, or goes
    /// idle.
    pub(super) fn continue_or_idle(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        node.is_busy = node.sync.is_some_and(|sync| sync.is_finished) && node.paused_until <= self.now;
        if node.is_busy {
            return self.finish_batch(position);
        }

        self.transfer_leadership_if_disk_is_slow(position);
        self.try_run_batch(position);
        self.schedule_idle_sync(position);
    }

    /// Resumes a paused node, unless another pause has started in the meantime.
    pub(super) fn resume(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        if self.now < node.paused_until {
            return;
        }

        if std::mem::take(&mut node.has_paused_batch) {
            self.finish_batch(position);
        } else if !node.is_busy {
            self.continue_or_idle(position);
        }
    }
}
