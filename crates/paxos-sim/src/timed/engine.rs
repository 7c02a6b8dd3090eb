//! The clock and the planned events. The engine turns them into choices.

use std::{
    any::Any,
    collections::{BTreeMap, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use chacha20::ChaCha8Rng;
use paxos_host::writer::Writer;
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet, Pace, Process, Silence};
use rand::{RngExt, SeedableRng};

use super::{
    Conditions, Counts, Hardware, Kind, Links, Load, Run, System, Violation,
    agenda::{Agenda, Time, nanoseconds},
    conditions::MILLISECOND,
    cores::Cores,
    delay::{exponential, heavy_tail, per_mille},
    machine::{Due, Excused, Held, Machine, NewEvents, Work, position},
    store::Store,
};
use crate::{Choice, ChoiceOf, Disk, Happening, Invariant, Packet, Step, StepOf, Watch, World};

/// A simulated cluster with a clock. [`simulate`](super::simulate) uses it to run a cluster with random faults. A
/// benchmark uses it directly: it makes the requests, decides when a fault happens, and how long the run is. Then the
/// engine uses neither [`Load::ask`], [`System::cuts`] and [`System::limits`], nor the `strikes` of the [`Conditions`].
///
/// The methods take the position of a node in the order of the node IDs, and panic if there is no such node.
#[expect(missing_debug_implementations, reason = "it contains a reference to an observer")]
pub struct Engine<'a, S: System + ?Sized> {
    pub(super) system: &'a S,
    watch: &'a mut dyn Watch<S::Process>,
    pub(super) conditions: Conditions,
    pub(super) hardware: Hardware,
    invariants: Vec<Invariant>,
    pub(super) rng: ChaCha8Rng,
    pub(super) agenda: Agenda<Due<S::Process>>,
    pub(super) now: Time,
    /// The time at which the effects of the current step leave their node.
    pub(super) leaves: Time,
    pub(super) world: World<S::Process>,
    pub(super) nodes: Vec<Machine<S::Process>>,
    pub(super) cores: Cores,
    pub(super) links: Links<Packet<<S::Process as Process>::Message>>,
    /// The time at which the last message on each link arrives. There is a row for each sender.
    pub(super) arrivals: Vec<Time>,
    /// For each link, the time until which arriving messages wait. Then all of them arrive.
    pub(super) blocked: Vec<Time>,
    /// The applications and clients of the nodes.
    pub load: S::Load,
    pub(super) path: Vec<StepOf<S::Process>>,
    pub(super) counts: Counts,
    pub(super) new: NewEvents<S::Process>,
    /// Whether the protocol has a rule for a lost disk.
    pub(super) has_rule: bool,
    /// The number of damaged or lost disks.
    pub(super) lost_disks: usize,
    /// A node that has returned behind a partition, and the end of this partition.
    pub(super) returned: Option<(NodeId, Time)>,
    pub(super) held: Option<Held<S::Process>>,
    pub(super) excused: Excused,
    /// The time of the last event that a fault has delayed, apart from [timers](Machine::late_timers).
    pub(super) delayed_until: Option<Time>,
    pub(super) mended: Option<(Time, usize)>,
    pub(super) violation: Option<Violation>,
}

impl<'a, S: System + ?Sized> Engine<'a, S> {
    /// Creates a cluster, and starts all of its nodes.
    ///
    /// # Panics
    ///
    /// If the setting of the system does not contain `Disk::Manual`, or if a process writes a record when it starts for
    /// the first time.
    #[inline(never)]
    pub fn new(system: &'a S, conditions: Conditions, seed: u64, watch: &'a mut dyn Watch<S::Process>) -> Self {
        let (setting, hardware) = (system.setting(), system.hardware());
        assert!(
            setting.disk == Disk::Manual,
            "a timed simulation requires `Disk::Manual`, because it schedules the syncs"
        );
        let members = setting.quorums.members();
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let has_rule = members.iter().next().is_some_and(|id| system.make(id).without_memory(0).is_some());
        let mut counts = Counts::new();
        let drift = conditions.drift;
        if 0 < drift {
            counts.add(Kind::Drifted);
        }
        let mut links = Links::new(members.len(), 1_000 * conditions.costs.byte + hardware.wire);
        (0..members.len()).for_each(|position| links.start(position));
        links.connect(0);
        let mut machine = |id| Machine {
            id,
            life: 0,
            inbox: VecDeque::new(),
            collected: None,
            is_busy: false,
            is_done: false,
            writer: Writer::new(id, system.works_during_syncs()),
            sync: None,
            stalled_until: 0,
            slow_disk: (0, 0),
            awaits_quiet: false,
            paused_until: 0,
            slow: (0, 0),
            slowness: (1, 1),
            rate: Time::from(rng.random_range(1_000 - drift..=1_000 + drift)),
            timers: BTreeMap::new(),
            new_timers: Vec::new(),
            late_timers: BTreeMap::new(),
            closed: NodeSet::EMPTY,
            has_heard: false,
            silence: Silence::default(),
            pace: Pace::default(),
            failing: None,
            loops: 0,
            refused: false,
            has_lost_disk: false,
            witnessed: BTreeMap::new(),
            blank: system.make(id),
            store: (!system.is_measurement()).then(|| Store::new(system.storage())),
            work: Work::default(),
        };
        let mut engine = Self {
            nodes: members.iter().map(&mut machine).collect(),
            system,
            watch,
            conditions,
            hardware,
            invariants: system.invariants(),
            rng,
            agenda: Agenda::new(),
            now: 0,
            leaves: 0,
            world: World::new(setting, |id| system.make(id)),
            cores: Cores::new(hardware.cores),
            links,
            arrivals: vec![0; members.len() * members.len()],
            blocked: vec![0; members.len() * members.len()],
            load: system.load(seed),
            path: Vec::new(),
            counts,
            new: NewEvents::new(),
            has_rule,
            lost_disks: 0,
            returned: None,
            held: None,
            excused: Excused::default(),
            delayed_until: None,
            mended: None,
            violation: None,
        };
        engine.begin();
        engine
    }

    /// Plans the timers and messages from the start of the processes.
    fn begin(&mut self) {
        for position in 0..self.nodes.len() {
            let id = self.nodes[position].id;
            assert!(!self.world.has_unsynced(id), "{id} must not write a record when it first starts");
            for timer in self.world.timers(id).to_vec() {
                self.nodes[position].timers.insert(timer, 1);
                self.set_timer(position, timer);
            }
        }
        self.new.sent = self.world.network().to_vec();
        self.send_all();
        (0..self.nodes.len()).for_each(|position| self.go(position));
    }

    /// Runs the cluster with random faults, until it has recovered from them. Returns the steps beside a run without
    /// choices.
    #[inline(never)]
    pub(super) fn run(mut self) -> (Run<S>, Vec<StepOf<S::Process>>) {
        let limits = self.system.limits();
        self.plan_faults(nanoseconds(limits.faults).min(self.conditions.lasting));
        let mut healing = Duration::ZERO;
        while self.violation.is_none() {
            // A panic of a process is also a result of the run. The choice that caused it is the last one.
            match catch_unwind(AssertUnwindSafe(|| self.next_before(Time::MAX).then(|| self.react()).is_some())) {
                Ok(true) => {}
                Ok(false) => break,
                Err(panic) => self.violation = Some(Violation::Panicked(panic_message(&*panic).to_owned())),
            }
            if let Some((since, _)) = self.mended {
                healing = Duration::from_nanos(self.now - since);
                if limits.healing < healing || self.load.has_recovered(self.survivors(), &self.world) {
                    break;
                }
            } else if limits.choices <= self.path.len() {
                self.mend();
            }
        }
        if self.violation.is_none() && !self.load.has_recovered(self.survivors(), &self.world) {
            self.violation = Some(Violation::DoesNotRecover);
        }
        if self.violation.is_none() {
            self.violation = self.load.complaint(&self.world).map(Violation::Complaint);
        }
        self.counts.choices = self.path.len() as u64;
        let Self { path, world, load, counts, violation, now, mended, .. } = self;
        let before = &path[..mended.map_or(path.len(), |(_, steps)| steps)];
        let broken = before.iter().filter(|step| matches!(step, Step::Choose(_) | Step::Hold(..))).count();
        (
            Run { path: Vec::new(), broken, world, load, counts, violation, time: Duration::from_nanos(now), healing },
            path,
        )
    }

    /// Plans the first requests, the faults, and the end of all faults.
    fn plan_faults(&mut self, end: Time) {
        for (at, from, to) in self.system.cuts() {
            self.agenda.enter(nanoseconds(at), Due::Cut(vec![(from, to)]));
        }
        self.agenda.enter(0, Due::Ask);
        self.agenda.enter(end, Due::Mend);
        for (kind, mean) in self.conditions.strikes.clone() {
            let first = exponential(&mut self.rng, mean);
            self.agenda.enter(first, Due::Strike(kind, mean));
        }
        self.system.aims().iter().for_each(|aim| self.plan_aim(*aim, 0));
    }

    /// The current time, in nanoseconds.
    #[must_use]
    pub const fn now(&self) -> Time {
        self.now
    }

    /// The same as [`now`](Self::now), for the rules that a simulated node shares with a real one.
    pub(super) const fn time(&self) -> Duration {
        Duration::from_nanos(self.now)
    }

    /// The nodes and the messages in flight.
    #[must_use]
    pub const fn world(&self) -> &World<S::Process> {
        &self.world
    }

    /// The number of events of each kind.
    #[must_use]
    pub const fn counts(&self) -> &Counts {
        &self.counts
    }

    /// The first problem that was found. From then on, nothing happens any more.
    #[must_use]
    pub const fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Lets the next event happen if it is earlier than `end`. Otherwise, the time is `end`, and the result is false.
    pub fn next_before(&mut self, end: Time) -> bool {
        let next = end.checked_sub(1).and_then(|last| self.agenda.next_before(last));
        let at = next.as_ref().map_or(end, |(at, _)| *at);
        if self.now < at && at < Time::MAX {
            self.now = at;
            self.watch.at(Duration::from_nanos(at));
        }
        self.leaves = self.now;
        next.map(|(_, due)| self.carry_out(due)).is_some()
    }

    fn carry_out(&mut self, due: Due<S::Process>) {
        let lives = |position: usize, life| self.nodes[position].life == life;
        match due {
            Due::Processed(position, life)
            | Due::Wake(position, life)
            | Due::Synced(position, life)
            | Due::Sent(position, life)
            | Due::Quiet(position, life)
            | Due::Restart(position, life)
            | Due::Crash(position, life)
                if !lives(position, life) => {}
            Due::Strike(..)
            | Due::Cut(_)
            | Due::Clog(..)
            | Due::Crash(..)
            | Due::Aim(_)
            | Due::PowerCut(_)
            | Due::Return(_)
                if self.mended.is_some() => {}
            Due::Transmit(from, to) => self.transmit(from, to),
            Due::Deliver(packet, bytes) => self.arrive(packet, bytes),
            Due::Closed(from, to) => self.receive_closed(from, to),
            Due::Fire(position, timer, set) => self.fire(position, timer, set),
            Due::Processed(position, _) if self.now < self.nodes[position].paused_until => {
                self.nodes[position].is_done = true;
            }
            Due::Processed(position, _) => self.end_batch(position),
            Due::Wake(position, _) | Due::Sent(position, _) => self.rest(position),
            Due::Synced(position, _) => self.on_synced(position),
            Due::Resume(position) => self.resume(position),
            Due::Quiet(position, _) => self.sync_if_idle(position),
            Due::Ask => self.ask(),
            Due::Restart(position, _) => self.restart(position),
            Due::Crash(position, _) => self.fail(position),
            Due::Strike(kind, mean) => self.strike(kind, mean),
            Due::Aim(aim) => self.aim(aim),
            Due::PowerCut(position) => self.cut_power(position),
            Due::Release => self.release_held(),
            Due::Return(away) => self.come_back(away),
            Due::Cut(links) => links.into_iter().for_each(|(from, to)| self.apply_if_possible(Choice::Cut(from, to))),
            Due::Heal(links) => links.into_iter().for_each(|(from, to)| self.apply_if_possible(Choice::Heal(from, to))),
            Due::Clog(position, until) => {
                let count = self.nodes.len();
                for other in 0..count {
                    self.blocked[position * count + other] = until;
                    self.blocked[other * count + position] = until;
                }
            }
            Due::Reconnect => self.reconnect(),
            Due::Mend => self.mend(),
        }
    }

    fn ask(&mut self) {
        let mut requests = Vec::new();
        let next = self.load.ask(Duration::from_nanos(self.now), &self.world, &mut requests);
        if let Some(id) = self.load.restarts() {
            self.fail(self.position(id));
        }
        for id in self.load.stopped() {
            self.crash(self.position(id));
        }
        for (id, request) in requests {
            self.request(id, request, 0);
        }
        if let Some(next) = next {
            self.agenda.enter(nanoseconds(next).max(self.now + 1), Due::Ask);
        }
    }

    /// Lets the aimed faults and the load react to an event.
    fn react(&mut self) {
        let decider = self.new.decider.take();
        self.judge_outage(decider.is_some());
        self.watch_held(decider);
        self.watch_returned();
        let mut requests = Vec::new();
        self.load.react(&mut requests);
        for (id, request) in requests {
            self.request(id, request, 0);
        }
    }

    pub(super) fn apply_if_possible(&mut self, choice: ChoiceOf<S::Process>) {
        if self.violation.is_none() && self.world.obstacle(&choice).is_none() {
            self.apply(choice);
        }
    }

    pub(super) fn apply(&mut self, choice: ChoiceOf<S::Process>) {
        self.take_step(Step::Choose(choice));
    }

    pub(super) fn take_step(&mut self, step: StepOf<S::Process>) {
        if self.violation.is_some() {
            return;
        }
        if !self.system.is_measurement() {
            self.path.push(step.clone());
        }
        let Self { system, world, watch, load, nodes, counts, new, now, .. } = self;
        let observer: &mut dyn Watch<_> = &mut |happening: Happening<'_, S::Process>| {
            new.note(*system, &happening, *now, nodes, counts);
            load.see(Duration::from_nanos(*now), &happening);
            watch.see(happening);
        };
        world.take_step_dyn(&step, observer);
        self.violation = self.world.newly_violated(&self.invariants).map(Violation::Invariant);
        self.send_all();
    }

    pub(super) fn set_timer(&mut self, position: usize, timer: <S::Process as Process>::Timer) {
        let set = self.nodes[position].timers[&timer];
        let (shortest, longest) = self.lengths(position, timer).into_inner();
        let mut length = self.rng.random_range(nanoseconds(shortest)..=nanoseconds(longest));
        if self.mended.is_none() {
            length = length * 1_000 / self.nodes[position].rate;
            if per_mille(&mut self.rng, self.conditions.timers_late) {
                self.counts.add(Kind::TimerLate);
                length += heavy_tail(&mut self.rng, 10 * MILLISECOND);
                self.nodes[position].late_timers.insert(timer, set);
            }
        }
        self.agenda.enter(self.now + length, Due::Fire(position, timer, set));
    }

    pub(super) fn position(&self, id: NodeId) -> usize {
        position(&self.nodes, id)
    }
}

/// The message of a panic that was caught.
#[must_use]
pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a message")
}
