//! The core of the simulator. It advances the virtual clock, takes events from the [`EventQueue`], and turns them into
//! [`Choice`]s, which are the steps of the simulated cluster's [`World`]. The sibling modules add the engine's methods
//! for batches, disks, the network and faults.

use std::{
    any::Any,
    collections::{BTreeMap, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use chacha20::ChaCha8Rng;
use paxos_host::writer::Writer;
use paxos_messages::Observed;
use paxos_process::{AdaptiveTimeouts, MessageGaps, NodeId, NodeSet, Process};
use rand::{RngExt, SeedableRng};

use super::{
    Conditions, Counts, Hardware, Kind, Links, Load, Run, System, Violation,
    conditions::MILLISECOND,
    cores::Cores,
    delay::{exponential, happens_per_mille, heavy_tail},
    event_queue::{EventQueue, Time, nanoseconds},
    machine::{
        FaultPhaseEnd, HeldMessages, Machine, Observations, Outage, SimEvent, SlowPeriod, Slowdown, Work, position_of,
    },
    storage::SimulatedLog,
};
use crate::{Choice, ChoiceOf, Disk, Happening, Invariant, Packet, Watch, World, world::StepLimit};

/// A simulated cluster with a virtual clock.
///
/// [`simulate`](super::simulate) uses an engine to run a cluster with random faults. A benchmark drives the engine
/// directly, submitting the requests, injecting the faults and deciding when to stop. In that case, the engine ignores
/// [`Load::ask`], [`System::cuts`], [`System::limits`] and the `strikes` in the [`Conditions`].
///
/// The methods identify a node by its position in node ID order, and panic if there is no such node.
#[expect(missing_debug_implementations, reason = "it contains a reference to an observer")]
pub struct Engine<'a, S: System + ?Sized> {
    pub(super) system: &'a S,
    /// The caller's observer, which sees every event.
    watch: &'a mut dyn Watch<S::Process>,
    pub(super) conditions: Conditions,
    pub(super) hardware: Hardware,
    invariants: Vec<Invariant>,
    pub(super) rng: ChaCha8Rng,
    /// The queue of scheduled events.
    pub(super) event_queue: EventQueue<SimEvent<S::Process>>,
    pub(super) now: Time,
    /// The time at which the current step's effects leave the node. It advances as the node spends CPU time.
    pub(super) departure_time: Time,
    pub(super) world: World<S::Process>,
    pub(super) nodes: Vec<Machine<S::Process>>,
    pub(super) cores: Cores,
    pub(super) links: Links<Packet<<S::Process as Process>::Message>>,
    /// For each link, the time at which its last message arrives. There is one row per sender.
    pub(super) last_arrival: Vec<Time>,
    /// For each link, the time until which it is clogged. Its messages wait until then and all arrive at once.
    pub(super) clogged_until: Vec<Time>,
    /// The workload: the nodes' applications and clients.
    pub load: S::Load,
    /// The choices made so far. Empty if the run is only a measurement.
    pub(super) path: Vec<ChoiceOf<S::Process>>,
    pub(super) counts: Counts,
    pub(super) observations: Observations<S::Process>,
    /// Whether the protocol has a rule for recovering from a lost disk.
    pub(super) has_recovery_rule: bool,
    /// The number of damaged or lost disks.
    pub(super) lost_disk_count: usize,
    /// The node that [`TargetedFault::Away`](super::TargetedFault::Away) has brought back behind a partition, and the
    /// time at which that partition ends.
    pub(super) returned_node: Option<(NodeId, Time)>,
    /// The messages that a targeted fault is holding back from the leader.
    pub(super) held_messages: Option<HeldMessages<S::Process>>,
    /// The current period without a decision.
    pub(super) outage: Outage,
    /// The time of the latest event that a fault has delayed, not counting [timers](Machine::late_timers).
    pub(super) delayed_until: Option<Time>,
    /// When the fault phase ended, or `None` while it lasts.
    pub(super) fault_phase_end: Option<FaultPhaseEnd>,
    pub(super) violation: Option<Violation>,
}

impl<'a, S: System + ?Sized> Engine<'a, S> {
    /// Creates a cluster and starts all its nodes.
    ///
    /// # Panics
    ///
    /// If the system's settings don't use `Disk::Manual`, or if a process writes a record when it first starts.
    #[inline(never)]
    pub fn new(system: &'a S, conditions: Conditions, seed: u64, watch: &'a mut dyn Watch<S::Process>) -> Self {
        let setting = system.setting();
        let hardware = system.hardware();
        assert!(
            setting.disk == Disk::Manual,
            "a timed simulation requires `Disk::Manual`, because it schedules the syncs"
        );

        let members = setting.quorums.members();
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // A protocol can recover from a lost disk if it has a process to replace the one that lost it.
        let has_recovery_rule = members.iter().next().is_some_and(|id| system.make(id).without_memory(0).is_some());
        let mut counts = Counts::new();
        let max_drift = conditions.drift;
        if max_drift > 0 {
            counts.increment(Kind::Drifted);
        }

        let time_per_kilobyte = 1_000 * conditions.costs.byte + hardware.wire;
        let mut links = Links::new(members.len(), time_per_kilobyte);
        for position in 0..members.len() {
            links.mark_up(position);
        }
        links.update_connections(0);

        let mut new_machine = |id| Machine {
            id,
            incarnation: 0,
            inbox: VecDeque::new(),
            collected_events: None,
            own_message_limit: StepLimit::IDLE,
            is_busy: false,
            has_paused_batch: false,
            writer: Writer::new(id, system.works_during_syncs()),
            running_sync: None,
            disk_stalled_until: 0,
            slow_disk: SlowPeriod::NONE,
            is_idle_sync_scheduled: false,
            paused_until: 0,
            slow_steps: SlowPeriod::NONE,
            slowdown: Slowdown { node: 1, disk: 1 },
            clock_rate: Time::from(rng.random_range(1_000 - max_drift..=1_000 + max_drift)),
            timer_generations: BTreeMap::new(),
            pending_timers: Vec::new(),
            late_timers: BTreeMap::new(),
            closed_peers: NodeSet::EMPTY,
            heard_from_peer: false,
            message_gaps: MessageGaps::default(),
            adaptive_timeouts: AdaptiveTimeouts::default(),
            next_sync_fault: None,
            remaining_crashes: 0,
            is_disk_unusable: false,
            has_lost_disk: false,
            evidence: BTreeMap::new(),
            initial_process: system.make(id),
            log: (!system.is_measurement()).then(|| SimulatedLog::new(system.storage())),
            work: Work::default(),
        };

        let mut engine = Self {
            nodes: members.iter().map(&mut new_machine).collect(),
            system,
            watch,
            conditions,
            hardware,
            invariants: system.invariants(),
            rng,
            event_queue: EventQueue::new(),
            now: 0,
            departure_time: 0,
            world: World::new(setting, |id| system.make(id)),
            cores: Cores::new(hardware.cores),
            links,
            last_arrival: vec![0; members.len() * members.len()],
            clogged_until: vec![0; members.len() * members.len()],
            load: system.load(seed),
            path: Vec::new(),
            counts,
            observations: Observations::new(),
            has_recovery_rule,
            lost_disk_count: 0,
            returned_node: None,
            held_messages: None,
            outage: Outage::default(),
            delayed_until: None,
            fault_phase_end: None,
            violation: None,
        };

        engine.world.history_mut().keeps_requested_values = system.keeps_requested_values();
        engine.world.abbreviate = system.abbreviation();
        engine.start_nodes();
        engine
    }

    /// Schedules the timers and messages that the processes produced on startup.
    fn start_nodes(&mut self) {
        for position in 0..self.nodes.len() {
            let id = self.nodes[position].id;
            assert!(!self.world.has_unsynced(id), "{id} must not write a record when it first starts");
            for timer in self.world.timers(id).to_vec() {
                self.nodes[position].timer_generations.insert(timer, 1);
                self.schedule_timer(position, timer);
            }
        }

        self.observations.unsent_messages = self.world.network().to_vec();
        self.send_pending();
        for position in 0..self.nodes.len() {
            self.try_run_batch(position);
        }
    }

    /// Runs the cluster with random faults until it has recovered from them.
    #[inline(never)]
    pub(super) fn run(mut self) -> Run<S> {
        let limits = self.system.limits();
        self.schedule_initial_events(nanoseconds(limits.faults).min(self.conditions.lasting));

        let mut recovery_time = Duration::ZERO;
        while self.violation.is_none() {
            // A panic in a process is a result of the run too. The choice that caused it is the last one recorded.
            let handle_next_event = || {
                let has_event = self.next_before(Time::MAX);
                if has_event {
                    self.after_event();
                }
                has_event
            };
            match catch_unwind(AssertUnwindSafe(handle_next_event)) {
                Ok(true) => {}
                Ok(false) => break, // no events are left
                Err(panic) => self.violation = Some(Violation::Panicked(panic_message(&*panic).to_owned())),
            }

            if let Some(phase_end) = self.fault_phase_end {
                recovery_time = Duration::from_nanos(self.now - phase_end.at);
                if recovery_time > limits.healing || self.load.has_recovered(self.survivors(), &self.world) {
                    break;
                }
            } else if self.path.len() >= limits.choices {
                self.end_faults();
            }
        }

        if self.violation.is_none() && !self.load.has_recovered(self.survivors(), &self.world) {
            self.violation = Some(Violation::DoesNotRecover);
        }
        if self.violation.is_none() {
            self.violation = self.load.failure(&self.world).map(Violation::Complaint);
        }

        self.counts.choices = self.path.len() as u64;
        let Self { path, world, load, counts, violation, now, fault_phase_end: faults_ended, .. } = self;
        let broken = faults_ended.map_or(path.len(), |phase_end| phase_end.choice_count);
        let time = Duration::from_nanos(now);
        Run { path, broken, world, load, counts, violation, time, healing: recovery_time }
    }

    /// Schedules the first requests, the first fault of each kind, and the end of the fault phase.
    fn schedule_initial_events(&mut self, faults_end_at: Time) {
        for (at, from, to) in self.system.cuts() {
            self.event_queue.enter(nanoseconds(at), SimEvent::Cut(vec![(from, to)]));
        }
        self.event_queue.enter(0, SimEvent::PollLoad);
        self.event_queue.enter(faults_end_at, SimEvent::EndFaults);

        for (kind, mean_interval) in self.conditions.strikes.clone() {
            let first_at = exponential(&mut self.rng, mean_interval);
            self.event_queue.enter(first_at, SimEvent::RandomFault(kind, mean_interval));
        }
        for fault in self.system.targeted_faults() {
            self.schedule_targeted_fault(*fault, 0);
        }
    }

    /// The current virtual time, in nanoseconds.
    #[must_use]
    pub const fn now(&self) -> Time {
        self.now
    }

    /// [`now`](Self::now) as a `Duration`, for the code that a simulated node shares with a real one.
    pub(super) const fn elapsed(&self) -> Duration {
        Duration::from_nanos(self.now)
    }

    /// The world, which contains the nodes' processes and the messages in flight.
    #[must_use]
    pub const fn world(&self) -> &World<S::Process> {
        &self.world
    }

    /// Handles the next event if it is due before `end`, and returns true. Otherwise advances the clock to `end` and
    /// returns false.
    pub fn next_before(&mut self, end: Time) -> bool {
        // The queue's bound is inclusive, whereas `end` is exclusive.
        let next_event = end.checked_sub(1).and_then(|last| self.event_queue.next_before(last));
        let at = next_event.as_ref().map_or(end, |(at, _)| *at);
        // `Time::MAX` means that there is no limit, so the clock never advances to it.
        if at > self.now && at < Time::MAX {
            self.now = at;
            self.watch.at(Duration::from_nanos(at));
        }
        self.departure_time = self.now;

        let Some((_, event)) = next_event else { return false };
        self.handle_event(event);
        true
    }

    /// Dispatches a scheduled event to its handler, unless the event is obsolete.
    fn handle_event(&mut self, event: SimEvent<S::Process>) {
        let is_current = |position: usize, incarnation| self.nodes[position].incarnation == incarnation;
        match event {
            // Ignore events from before the node's last crash.
            SimEvent::BatchProcessed(position, incarnation)
            | SimEvent::StartBatch(position, incarnation)
            | SimEvent::SyncFinished(position, incarnation)
            | SimEvent::VotesSent(position, incarnation)
            | SimEvent::IdleSync(position, incarnation)
            | SimEvent::Restart(position, incarnation)
            | SimEvent::Crash(position, incarnation)
                if !is_current(position, incarnation) => {}
            // Ignore faults once the fault phase is over.
            SimEvent::RandomFault(..)
            | SimEvent::Cut(_)
            | SimEvent::Clog(..)
            | SimEvent::Crash(..)
            | SimEvent::TargetedFault(_)
            | SimEvent::PowerCut(_)
            | SimEvent::TryEndAbsence(_)
                if self.fault_phase_end.is_some() => {}
            SimEvent::Transmit(from, to) => self.transmit(from, to),
            SimEvent::Deliver(packet, bytes) => self.on_arrival(packet, bytes),
            SimEvent::ConnectionClosed(from, to) => self.on_connection_closed(from, to),
            SimEvent::TimerExpired(position, timer, generation) => self.on_timer_expired(position, timer, generation),
            SimEvent::BatchProcessed(position, _) if self.now < self.nodes[position].paused_until => {
                self.nodes[position].has_paused_batch = true;
            }
            SimEvent::BatchProcessed(position, _) => self.finish_batch(position),
            SimEvent::StartBatch(position, _) | SimEvent::VotesSent(position, _) => self.continue_or_idle(position),
            SimEvent::SyncFinished(position, _) => self.on_background_sync_finished(position),
            SimEvent::Resume(position) => self.resume(position),
            SimEvent::IdleSync(position, _) => self.sync_if_idle(position),
            SimEvent::PollLoad => self.poll_load(),
            SimEvent::Restart(position, _) => self.restart(position),
            SimEvent::Crash(position, _) => self.crash_and_schedule_restart(position),
            SimEvent::RandomFault(kind, mean_interval) => self.inject_random_fault(kind, mean_interval),
            SimEvent::TargetedFault(fault) => self.inject_targeted_fault(fault),
            SimEvent::PowerCut(position) => self.cut_power(position),
            SimEvent::ReleaseHeldMessages => self.release_held_messages(),
            SimEvent::TryEndAbsence(absence) => self.try_end_absence(absence),
            SimEvent::Cut(links) => {
                for (from, to) in links {
                    self.apply_if_possible(Choice::Cut(from, to));
                }
            }
            SimEvent::Heal(links) => {
                for (from, to) in links {
                    self.apply_if_possible(Choice::Heal(from, to));
                }
            }
            SimEvent::Clog(position, until) => {
                let node_count = self.nodes.len();
                for other in 0..node_count {
                    self.clogged_until[position * node_count + other] = until;
                    self.clogged_until[other * node_count + position] = until;
                }
            }
            SimEvent::Reconnect => self.reconnect(),
            SimEvent::EndFaults => self.end_faults(),
        }
    }

    /// Polls the workload, performs the restarts, shutdowns and requests that are due, and schedules the next poll.
    fn poll_load(&mut self) {
        let mut requests = Vec::new();
        let next_poll = self.load.ask(Duration::from_nanos(self.now), &self.world, &mut requests);

        if let Some(id) = self.load.restarts() {
            self.crash_and_schedule_restart(self.position(id));
        }
        for id in self.load.stopped() {
            self.crash(self.position(id));
        }
        for (id, request) in requests {
            self.request(id, request, 0);
        }

        if let Some(next_poll) = next_poll {
            self.event_queue.enter(nanoseconds(next_poll).max(self.now + 1), SimEvent::PollLoad);
        }
    }

    /// Checks for an outage, and lets the targeted faults and the workload react to the event that just happened.
    fn after_event(&mut self) {
        let first_learner = self.observations.first_learner.take();
        self.check_outage(first_learner.is_some());
        self.check_leader_replaced(first_learner);
        self.check_returned_node();

        let mut requests = Vec::new();
        self.load.react(&mut requests);
        for (id, request) in requests {
            self.request(id, request, 0);
        }
    }

    /// Makes `choice`, unless it is impossible or the run has already found a violation.
    pub(super) fn apply_if_possible(&mut self, choice: ChoiceOf<S::Process>) {
        if self.violation.is_none() && self.world.obstacle(&choice).is_none() {
            self.apply(choice);
        }
    }

    /// Applies a choice to the world, checks the invariants and sends the resulting messages. Does nothing after a
    /// violation.
    pub(super) fn apply(&mut self, choice: ChoiceOf<S::Process>) {
        if self.violation.is_some() {
            return;
        }
        if !self.system.is_measurement() {
            self.path.push(choice.clone());
        }

        let Self { system, world, watch, load, nodes, counts, observations: observed, now, .. } = self;
        let observer: &mut dyn Watch<_> = &mut |happening: Happening<'_, S::Process>| {
            observed.observe(*system, &happening, *now, nodes, counts);
            load.see(Duration::from_nanos(*now), &happening);
            watch.see(happening);
        };
        world.apply_dyn(&choice, observer);

        self.violation = self.world.newly_violated(&self.invariants).map(Violation::Invariant);
        self.send_pending();
    }

    /// Schedules a timer's expiry. During the fault phase, the node's clock may drift and the timer may fire late.
    pub(super) fn schedule_timer(&mut self, position: usize, timer: <S::Process as Process>::Timer) {
        let generation = self.nodes[position].timer_generations[&timer];
        let (min, max) = self.timer_range(position, timer).into_inner();
        let mut duration = self.rng.random_range(nanoseconds(min)..=nanoseconds(max));

        if self.fault_phase_end.is_none() {
            duration = duration * 1_000 / self.nodes[position].clock_rate;
            if happens_per_mille(&mut self.rng, self.conditions.timers_late) {
                self.counts.increment(Kind::TimerLate);
                duration += heavy_tail(&mut self.rng, 10 * MILLISECOND);
                self.nodes[position].late_timers.insert(timer, generation);
            }
        }

        self.event_queue.enter(self.now + duration, SimEvent::TimerExpired(position, timer, generation));
    }

    /// Returns the index of a node in `nodes`.
    pub(super) fn position(&self, id: NodeId) -> usize {
        position_of(&self.nodes, id)
    }
}

/// Extracts the message from a caught panic's payload, or returns a placeholder if the payload isn't a string.
#[must_use]
pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    crate::panics::message(panic)
}
