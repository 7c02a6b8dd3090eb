//! Simulated machines with a clock, for running your own processes. Each machine uses the same [`Driver`] as a real one
//! would.

use std::{collections::BTreeMap, convert::Infallible, mem, time::Duration};

use paxos_leader::{Driver, Io};
use paxos_messages::Timed;
use paxos_process::{NodeId, NodeSet, Process};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A set of machines and the messages between them. Each message has a random delay, so messages can be reordered.
pub struct Network<P: Process> {
    /// The probability that a message is lost.
    pub loss: f64,
    /// The probability that a message is duplicated. The copy arrives up to a second later.
    pub repetition: f64,
    make: fn(NodeId) -> P,
    rng: ChaCha8Rng,
    milliseconds: u64,
    running: BTreeMap<NodeId, Driver<P>>,
    machines: BTreeMap<NodeId, Machine<P>>,
    /// The messages in flight with their senders and receivers, keyed by arrival time.
    in_flight: BTreeMap<u64, Vec<(NodeId, NodeId, P::Message)>>,
}

struct Machine<P: Process> {
    synced: Vec<P::Record>,
    unsynced: Vec<P::Record>,
    outbox: Vec<(NodeId, P::Message)>,
}

impl<P: Process> Io<P> for Machine<P> {
    type Error = Infallible;

    fn send(&mut self, to: NodeId, message: &P::Message) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &P::Record) -> Result<(), Infallible> {
        self.unsynced.push(record.clone());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.synced.append(&mut self.unsynced);
        Ok(())
    }
}

impl<P: Process<Timer: Timed>> Network<P> {
    /// Starts the process that `make` creates on each of `nodes`. The same seed gives the same run.
    pub fn new(nodes: NodeSet, make: fn(NodeId) -> P, seed: u64) -> Self {
        let machine = |id| (id, Machine { synced: Vec::new(), unsynced: Vec::new(), outbox: Vec::new() });
        let mut network = Self {
            loss: 0.0,
            repetition: 0.0,
            make,
            rng: ChaCha8Rng::seed_from_u64(seed),
            milliseconds: 0,
            running: BTreeMap::new(),
            machines: nodes.iter().map(machine).collect(),
            in_flight: BTreeMap::new(),
        };
        nodes.iter().for_each(|id| network.start(id));
        network
    }

    /// Returns a node's process, or `None` if the node is down.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&P> {
        self.running.get(&id).map(Driver::process)
    }

    /// Cuts the power to a node, which loses any records that it hasn't synced.
    pub fn crash(&mut self, id: NodeId) {
        self.running.remove(&id);
        self.machine(id).unsynced.clear();
    }

    /// Starts a node from its disk, if it is down.
    pub fn start(&mut self, id: NodeId) {
        if self.node(id).is_none() {
            let records = self.machine(id).synced.clone();
            self.running.insert(id, Driver::new(id, (self.make)(id), records));
        }
    }

    /// Replaces a running node's records with its checkpoint.
    pub fn checkpoint(&mut self, id: NodeId) {
        if let Some(records) = self.node(id).map(P::checkpoint) {
            self.machine(id).synced = records;
            self.machine(id).unsynced.clear();
        }
    }

    /// Passes an application request to a node, unless the node is down.
    pub fn request(&mut self, id: NodeId, request: P::Request) {
        if let Some(driver) = self.running.get_mut(&id) {
            driver.request(request);
        }
    }

    /// Advances the clock by the given time and returns the outputs of all nodes.
    pub fn run(&mut self, milliseconds: u64) -> Vec<(NodeId, P::Output)> {
        let mut outputs = Vec::new();
        for _ in 0..milliseconds.div_ceil(TICK) {
            self.milliseconds += TICK;
            self.deliver();
            let now = Duration::from_millis(self.milliseconds);
            for (id, machine) in &mut self.machines {
                let Some(driver) = self.running.get_mut(id) else { continue };
                if driver.next_tick().is_some_and(|next| next <= now) {
                    let Ok(new) = driver.tick(now, machine);
                    outputs.extend(new.into_iter().map(|output| (*id, output)));
                }
            }
            self.send();
        }
        outputs
    }

    fn deliver(&mut self) {
        for (from, to, message) in self.in_flight.remove(&self.milliseconds).unwrap_or_default() {
            if let Some(driver) = self.running.get_mut(&to) {
                driver.receive(from, message);
            }
        }
    }

    fn send(&mut self) {
        for (from, machine) in &mut self.machines {
            for (to, message) in mem::take(&mut machine.outbox) {
                let first = (!self.rng.random_bool(self.loss)).then(|| self.rng.random_range(1..=3));
                let second = self.rng.random_bool(self.repetition).then(|| self.rng.random_range(1..=1_000 / TICK));
                for ticks in first.into_iter().chain(second) {
                    let arrivals = self.in_flight.entry(self.milliseconds + ticks * TICK).or_default();
                    arrivals.push((*from, to, message.clone()));
                }
            }
        }
    }

    fn machine(&mut self, id: NodeId) -> &mut Machine<P> {
        self.machines.get_mut(&id).expect("no such node in this network")
    }
}

/// The clock's resolution in milliseconds.
const TICK: u64 = 10;
