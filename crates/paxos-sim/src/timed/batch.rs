//! A simulated node's event loop. Like `paxos_node::drive`, it handles events in batches:
//!
//! 1. The node processes an overdue timer and the inputs (messages and requests) that may run after it, as decided by
//!    [`BatchOrder`]. It sends the messages that don't have to wait for a sync.
//! 2. If any votes are waiting for their records, it syncs once and then sends the votes. See `syncing.rs`.
//! 3. It sets its timers. The events that have arrived in the meantime form the next batch.
//!
//! A simulated node therefore uses its CPU, network link and disk in the same order as a real node. A node's `position`
//! is its index in the engine's list of nodes.

use std::{collections::VecDeque, time::Duration};

use paxos_host::writer::Activity;
use paxos_process::{Awaited, BatchOrder, MessageGaps, NodeId, Process};
use rand::{Rng, RngExt};

use super::{
    Kind, System,
    engine::Engine,
    event_queue::{Time, nanoseconds},
    machine::{CollectedEvents, InboxEvent, Machine, SimEvent, Work},
};
use crate::{Choice, world::StepLimit};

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
        self.nodes[node].slowdown.node = factor.into();
    }

    /// Makes a node's disk take `factor` times as long from now on, on top of [`slow_down`](Self::slow_down).
    pub fn slow_disk(&mut self, node: usize, factor: u32) {
        self.nodes[node].slowdown.disk = factor.into();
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

    /// Schedules a node's next batch for the time at which a core is free. Any messages that were sent together with
    /// the current one arrive before the batch starts.
    fn schedule_batch(&mut self, position: usize) {
        self.nodes[position].is_busy = true;
        let start = self.cores.earliest_start(self.now);
        self.event_queue.enter(start, SimEvent::StartBatch(position, self.nodes[position].incarnation));
    }

    /// Sends the messages and responses that were deferred until the end of the batch.
    fn send_deferred(&mut self) {
        if std::mem::take(&mut self.observations.is_sending_deferred) {
            self.send_pending();
        }
    }

    /// Queues an expired timer ahead of the node's inputs, unless it has been restarted or cancelled. `generation`
    /// counts how many times the timer had been set when this expiry was scheduled.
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

    /// Runs a node's next batch if it has events waiting, unless it is busy, paused or waiting for its disk.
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

        self.observations.is_sending_deferred = self.system.sends_together();
        let batch_len = self.select_batch(position);

        // Work out how much CPU time the batch takes.
        let node = &mut self.nodes[position];
        let mut event_count = 0;
        let mut bytes = 0;
        for event in node.inbox.range(..batch_len) {
            let size = match event {
                // A node's messages to itself don't cross the network.
                InboxEvent::Deliver(packet, _) if packet.from == packet.to => continue,
                InboxEvent::Deliver(_, size) | InboxEvent::Request(_, size) => *size,
                InboxEvent::Fire(..) | InboxEvent::ConnectionClosed(_) => 0,
            };
            event_count += 1;
            bytes += size as Time;
        }
        let extra_delay = if self.now < node.slow_steps.until { node.slow_steps.extra_delay } else { 0 };
        let step_time = event_count * (self.conditions.costs.step + extra_delay);
        let decoding_time = bytes * self.hardware.kilobyte / 1_000;
        let cpu_time = step_time + decoding_time;

        let incarnation = node.incarnation;
        let start = self.cores.earliest_start(self.now);
        self.departure_time = start + node.slowdown.node * cpu_time;
        node.is_busy = true;
        if extra_delay > 0 {
            self.extend_fault_until(self.departure_time);
        }

        for events_left in (0..batch_len).rev() {
            let Some(event) = self.nodes[position].inbox.pop_front() else { return self.send_deferred() };
            self.process_event(position, event, events_left > 0);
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
        // If earlier inputs are still waiting for overdue timers, consider only the events collected back then.
        let Machine { id, inbox, collected_events: collected, .. } = &self.nodes[position];
        let queued_timers = inbox.iter().take_while(|event| matches!(event, InboxEvent::Fire(..))).count();
        let whole_inbox = CollectedEvents { timer_count: queued_timers, input_count: inbox.len() - queued_timers };
        let CollectedEvents { timer_count, input_count } = collected.unwrap_or(whole_inbox);
        let active_timer = |event: &InboxEvent<S::Process>| match event {
            InboxEvent::Fire(timer, generation) if self.is_timer_active(position, *timer, *generation) => Some(*timer),
            _ => None,
        };
        let order = BatchOrder::of(self.world.process(*id), inbox.range(..timer_count).filter_map(active_timer));

        // In the common case, nothing has to wait and the batch is the whole inbox.
        let Machine { inbox, collected_events: collected, .. } = &mut self.nodes[position];
        if collected.take().is_none() && order.admits_requests {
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
            let (is_admitted, remaining_count) = match &event {
                InboxEvent::Fire(timer, _) => {
                    (index < timer_count && Some(*timer) == order.first, &mut remaining_timers)
                }
                InboxEvent::Deliver(..) | InboxEvent::ConnectionClosed(_) => {
                    (is_collected && order.admits_messages, &mut remaining_inputs)
                }
                InboxEvent::Request(..) => (is_collected && order.admits_requests, &mut remaining_inputs),
            };
            if is_admitted {
                *remaining_count -= 1;
                batch.push_back(event);
            } else {
                postponed.push_back(event);
            }
        }

        let batch_len = batch.len();
        *inbox = batch;
        inbox.append(&mut postponed);
        let remaining_events = CollectedEvents { timer_count: remaining_timers, input_count: remaining_inputs };
        *collected = if order.admits_requests { None } else { Some(remaining_events) };
        batch_len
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
        if matches!(&event, InboxEvent::Deliver(packet, _) if packet.from == id) {
            self.nodes[position].own_message_limit.count_own_message(id);
        } else {
            self.nodes[position].own_message_limit = StepLimit::of(&self.world);
        }

        match event {
            InboxEvent::Deliver(packet, bytes) => {
                let node = &mut self.nodes[position];
                node.closed_peers = node.closed_peers.without(packet.from);
                node.heard_from_peer |= packet.from != id;
                self.deliver(packet, bytes);
            }
            // Queue the request, so that the process can combine its messages with those of the next event.
            InboxEvent::Request(request, _) if has_more && self.system.joins() && self.next_event_is_step(position) => {
                self.apply(Choice::Hold(id, request));
            }
            InboxEvent::Request(request, _) => self.apply(Choice::Request(id, request)),
            InboxEvent::Fire(timer, generation) if self.is_timer_active(position, timer, generation) => {
                // Let the adaptive timeouts know what the process was waiting for.
                if let Some(wait) = self.world.process(id).wait(timer) {
                    self.nodes[position].adaptive_timeouts.fired(wait);
                }
                self.apply(Choice::Fire(id, timer));
            }
            InboxEvent::Fire(..) => return, // the timer has been restarted or cancelled
            InboxEvent::ConnectionClosed(peer) => {
                self.nodes[position].closed_peers.insert(peer);
                return;
            }
        }

        // Occasionally crash right after the step, before its records are durable.
        let crashes_per_100k_steps = self.conditions.boundary;
        if crashes_per_100k_steps > 0
            && self.fault_phase_end.is_none()
            && self.rng.next_u32() % 100_000 < crashes_per_100k_steps
        {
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
            self.event_queue.enter(end, SimEvent::VotesSent(position, incarnation));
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
            node.message_gaps.on_message(
                Awaited::Others,
                Duration::from_nanos(self.now),
                &self.system.clock_of(node.id, *timer),
            );
        }
    }

    /// Makes the timers that are waiting for `peer` fire soon, because its closed connection suggests that it has
    /// crashed.
    fn expedite_timers(&mut self, position: usize, peer: NodeId) {
        let node = &self.nodes[position];
        let process = self.world.process(node.id);
        let awaited = Awaited::Node(peer);
        for timer in self.world.timers(node.id).iter().filter(|timer| process.awaited(**timer) == Some(awaited)) {
            let max_delay = *MessageGaps::after_disconnect(&self.system.clock_of(node.id, *timer)).end();
            let at = self.now + self.rng.random_range(0..=nanoseconds(max_delay));
            self.event_queue.enter(at, SimEvent::TimerExpired(position, *timer, node.timer_generations[timer]));
        }
    }

    /// Decides what a node does between batches. It finishes a sync that has completed, runs its next batch, or goes
    /// idle.
    pub(super) fn continue_or_idle(&mut self, position: usize) {
        let node = &mut self.nodes[position];
        // Sending the votes of a finished background sync comes before the next batch.
        node.is_busy = node.running_sync.is_some_and(|sync| sync.is_finished) && node.paused_until <= self.now;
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
