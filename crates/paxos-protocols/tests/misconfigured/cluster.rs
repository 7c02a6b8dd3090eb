//! A simulated cluster of replicas on [`Driver`], in which each node has its own settings and a panic stops only the
//! node that raised it. All times are in simulated milliseconds.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    fmt::Display,
    hash::{DefaultHasher, Hash, Hasher},
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use paxos_protocols::{
    leader::{Driver, Io},
    members::{Change, Changeable, Commands, Goal},
    messages::{
        Slot,
        multi::{Entry, Output, Record, Request, Timer},
    },
    multi::{self, Options},
    process::{NodeId, NodeSet, Process},
    quorums::Quorums,
    raft,
};

/// What an operator tells a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub(crate) members: NodeSet,
    pub(crate) is_changeable: bool,
    pub(crate) probes_at_start: bool,
    /// If set, the node is recovered from a lost disk, with this incarnation.
    pub(crate) incarnation: Option<u64>,
}

impl Settings {
    pub(crate) const FIXED: Self =
        Self { members: NodeSet::first(3), is_changeable: false, probes_at_start: false, incarnation: None };
    pub(crate) const CHANGEABLE: Self = Self { is_changeable: true, ..Self::FIXED };
}

/// A replica of either protocol.
pub(crate) trait Log:
    Process<Message: Display, Timer = Timer, Request = Request<String>, Output = Output<String>> + Changeable
{
    const CAN_RECOVER: bool;

    fn create(id: NodeId, settings: Settings) -> Self;

    /// Whether only a node that has taken part in the log writes this record.
    fn shows_participation(record: &Self::Record) -> bool;
}

/// The replicas discard their slots early, so that a lagging node needs a snapshot.
fn options() -> Options {
    Options { window: 4, retain: 4 }
}

impl Log for multi::Replica<String> {
    const CAN_RECOVER: bool = true;

    fn create(id: NodeId, settings: Settings) -> Self {
        let quorums = Quorums::majority(settings.members).unwrap();
        let replica = match settings.incarnation {
            Some(incarnation) => Self::without_memory(id, quorums, options(), incarnation),
            None => Self::new(id, quorums, options()),
        };
        let replica = replica.probing_at_start(settings.probes_at_start);
        if settings.is_changeable { replica.changeable(Commands::text()) } else { replica }
    }

    fn shows_participation(record: &Record<String>) -> bool {
        !matches!(record, Record::Identity(_) | Record::Forgotten(_))
    }
}

impl Log for raft::Replica<String> {
    const CAN_RECOVER: bool = false;

    fn create(id: NodeId, settings: Settings) -> Self {
        let quorums = Quorums::majority(settings.members).unwrap();
        let replica = Self::new(id, quorums, options()).probing_at_start(settings.probes_at_start);
        if settings.is_changeable { replica.changeable(Commands::text()) } else { replica }
    }

    fn shows_participation(record: &raft::Record<String>) -> bool {
        !matches!(record, raft::Record::Identity(_))
    }
}

/// A node's disk and outgoing messages.
pub(crate) struct Machine<P: Log> {
    pub(crate) records: Vec<P::Record>,
    /// How many of the records survive a crash.
    synced_count: usize,
    outbox: Vec<(NodeId, P::Message)>,
    /// The first slot that the node hasn't delivered.
    pub(crate) next_slot: Slot,
    pub(crate) is_serving: bool,
}

impl<P: Log> Machine<P> {
    const fn new() -> Self {
        Self { records: Vec::new(), synced_count: 0, outbox: Vec::new(), next_slot: Slot(0), is_serving: false }
    }

    pub(crate) fn has_taken_part(&self) -> bool {
        self.records.iter().any(P::shows_participation)
    }

    fn replace_records(&mut self, records: Vec<P::Record>) {
        self.synced_count = records.len();
        self.records = records;
    }
}

impl<P: Log> Io<P> for Machine<P> {
    type Error = Infallible;

    fn send(&mut self, to: NodeId, message: &P::Message) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &P::Record) -> Result<(), Infallible> {
        self.records.push(record.clone());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.synced_count = self.records.len();
        Ok(())
    }
}

/// A panic, which has stopped its node.
#[derive(Debug)]
pub(crate) struct Panic {
    pub(crate) node: NodeId,
    pub(crate) message: String,
    /// Whether the node had promised or learned anything.
    pub(crate) had_taken_part: bool,
}

/// The nodes, the network between them and the simulated clock. It checks every delivered value for agreement.
pub(crate) struct Cluster<P: Log> {
    pub(crate) now: u64,
    pub(crate) running: BTreeMap<NodeId, Driver<P>>,
    pub(crate) machines: BTreeMap<NodeId, Machine<P>>,
    /// These nodes can reach only each other.
    pub(crate) island: NodeSet,
    pub(crate) loss_percent: u64,
    /// Each message takes between 1 ms and this long.
    pub(crate) max_delay: u64,
    pub(crate) panics: Vec<Panic>,
    /// The value that the first node to deliver each slot found in it.
    pub(crate) chosen: BTreeMap<Slot, Entry<String>>,
    pub(crate) hello_count: u64,
    pub(crate) installed_snapshot_count: u64,
    seed: u64,
    draw_count: u64,
    /// Maps each arrival time to the `(from, to, message)` of its messages.
    in_flight: BTreeMap<u64, Vec<(NodeId, NodeId, P::Message)>>,
}

impl<P: Log> Cluster<P> {
    pub(crate) const fn new(seed: u64) -> Self {
        Self {
            now: 0,
            running: BTreeMap::new(),
            machines: BTreeMap::new(),
            island: NodeSet::EMPTY,
            loss_percent: 0,
            max_delay: 10,
            panics: Vec::new(),
            chosen: BTreeMap::new(),
            hello_count: 0,
            installed_snapshot_count: 0,
            seed,
            draw_count: 0,
            in_flight: BTreeMap::new(),
        }
    }

    /// Returns a pseudorandom number below `limit`.
    pub(crate) fn random(&mut self, limit: u64) -> u64 {
        self.draw_count += 1;
        let mut hasher = DefaultHasher::new();
        (self.seed, self.draw_count).hash(&mut hasher);
        hasher.finish() % limit
    }

    /// Starts a node from its disk, after crashing it if it is running.
    pub(crate) fn start(&mut self, id: NodeId, settings: Settings) {
        self.crash(id);
        let machine = self.machines.entry(id).or_insert_with(Machine::new);
        self.running.insert(id, Driver::new(id, P::create(id, settings), machine.records.clone()));
    }

    pub(crate) fn crash(&mut self, id: NodeId) {
        self.running.remove(&id);
        if let Some(machine) = self.machines.get_mut(&id) {
            machine.records.truncate(machine.synced_count);
            machine.next_slot = Slot(0);
            machine.is_serving = false;
        }
    }

    pub(crate) fn lose_disk(&mut self, id: NodeId) {
        self.running.remove(&id);
        self.machines.remove(&id);
    }

    /// Follows the advice in the panic of a node that was created with `settings`, except for correcting them.
    pub(crate) fn remove_identity(&mut self, id: NodeId, settings: Settings) {
        self.crash(id);
        let identity = P::create(id, settings).identity().unwrap();
        let machine = self.machines.get_mut(&id).unwrap();
        let other_records = machine.records.iter().filter(|record| **record != identity).cloned().collect();
        machine.replace_records(other_records);
    }

    /// Replaces a running node's records with its checkpoint, and asks it to compact its log.
    pub(crate) fn compact(&mut self, id: NodeId) {
        let Some(driver) = self.running.get_mut(&id) else { return };
        let machine = self.machines.get_mut(&id).unwrap();
        if machine.next_slot > Slot(0) {
            machine.replace_records(driver.process().checkpoint());
            driver.request(Request::Compact { upto: machine.next_slot, state: b"state".as_slice().into() });
        }
    }

    pub(crate) fn request(&mut self, id: NodeId, request: Request<String>) {
        if let Some(driver) = self.running.get_mut(&id) {
            driver.request(request);
        }
    }

    /// Gives every node a command of its own, and then runs for 100 ms. This is repeated `round_count` times.
    pub(crate) fn work(&mut self, round_count: u64) {
        for _ in 0..round_count {
            for (id, driver) in &mut self.running {
                driver.request(Request::Propose(format!("from {id} at {}", self.now)));
            }
            self.run(100);
        }
    }

    /// Proposes the next step towards `goal` on every node that allows it. Returns whether a leader has reached it.
    pub(crate) fn pursue(&mut self, goal: &Goal) -> bool {
        for (id, driver) in &mut self.running {
            let Some(report) = driver.process().report() else { continue };
            match goal.next(&report.configuration) {
                Ok(None) if self.machines[id].is_serving => return true,
                Ok(Some(members)) if report.check(&members).is_ok() => {
                    driver.request(Request::Propose(Change::To(members).to_string()));
                }
                _ => {}
            }
        }
        false
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.machines.values().any(|machine| machine.is_serving)
    }

    pub(crate) fn run(&mut self, duration: u64) {
        for _ in 0..duration {
            self.now += 1;
            for (from, to, message) in self.in_flight.remove(&self.now).unwrap_or_default() {
                if let Some(driver) = self.running.get_mut(&to) {
                    driver.receive(from, message);
                }
            }

            let now = Some(Duration::from_millis(self.now));
            let due_nodes = self.running.iter().filter(|(_, driver)| driver.next_tick() <= now);
            for id in due_nodes.map(|(id, _)| *id).collect::<NodeSet>() {
                self.tick(id);
            }
        }
    }

    fn tick(&mut self, id: NodeId) {
        let driver = self.running.get_mut(&id).unwrap();
        let machine = self.machines.get_mut(&id).unwrap();
        let result = catch_unwind(AssertUnwindSafe(|| driver.tick(Duration::from_millis(self.now), machine)));
        let had_taken_part = result.is_err() && machine.has_taken_part();

        for (to, message) in mem::take(&mut machine.outbox) {
            self.send(id, to, message);
        }

        match result {
            Ok(Ok(outputs)) => {
                for output in outputs {
                    self.observe(id, output);
                }
            }
            Err(payload) => {
                let message = payload.downcast_ref::<String>().cloned().unwrap_or_default();
                self.panics.push(Panic { node: id, message, had_taken_part });

                // Unlike a power cut, a panic leaves the unsynced records in the file.
                _ = self.machines.get_mut(&id).unwrap().sync();
                self.crash(id);
            }
        }
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: P::Message) {
        self.hello_count += u64::from(message.to_string().starts_with("Hello"));

        let is_connected = self.island.contains(from) == self.island.contains(to);
        if is_connected && self.random(100) >= self.loss_percent {
            let arrival = self.now + 1 + self.random(self.max_delay);
            self.in_flight.entry(arrival).or_default().push((from, to, message));
        }
    }

    fn observe(&mut self, id: NodeId, output: Output<String>) {
        let machine = self.machines.get_mut(&id).unwrap();
        match output {
            Output::Chosen { slot, value } => {
                machine.next_slot = slot.next();
                let first_value = self.chosen.entry(slot).or_insert_with(|| value.clone());
                assert_eq!(*first_value, value, "seed {}: {id} disagrees about {slot}", self.seed);
            }
            Output::Installed { upto, .. } => {
                machine.next_slot = upto;
                self.installed_snapshot_count += 1;
            }
            Output::Leads { .. } => machine.is_serving = true,
            Output::Follows { .. } => machine.is_serving = false,
            _ => {}
        }
    }
}
