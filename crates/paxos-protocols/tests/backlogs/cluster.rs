//! A simulated cluster of replicas on links that can lose, reorder and queue messages. Each replica is run by a
//! [`Driver`], which keeps its timers and performs its I/O. All times are in simulated milliseconds.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use paxos_protocols::{
    leader::{Driver, Io},
    messages::{
        Bytes, Slot, Tunable, Tuning,
        multi::{Entry, Message, Output, Request, Timer},
    },
    multi::{self, Options},
    process::{NodeId, NodeSet, Process},
    quorums::Quorums,
    raft,
};

pub(crate) const N1: NodeId = NodeId(1);
pub(crate) const N2: NodeId = NodeId(2);
pub(crate) const N3: NodeId = NodeId(3);
/// The default time that a message takes to cross a link.
pub(crate) const ONE_WAY_DELAY: u64 = 20;

pub(crate) type MultiPaxos = multi::Replica<u64>;
pub(crate) type Raft = raft::Replica<u64>;

/// A replica of any log protocol that the cluster can run.
pub(crate) trait LogReplica:
    Process<Timer = Timer, Request = Request<u64>, Output = Output<u64>> + Sized
{
    /// Creates a replica that may have `window` slots open at once, with the optimisations in `tuning`.
    fn create(id: NodeId, quorums: Quorums, window: u64, tuning: Tuning) -> Self;

    /// Whether the message carries a command or part of a snapshot.
    fn is_large(message: &Self::Message) -> bool {
        Self::bulk(message).is_some()
    }
}

impl LogReplica for MultiPaxos {
    fn create(id: NodeId, quorums: Quorums, window: u64, tuning: Tuning) -> Self {
        Self::new(id, quorums, Options { window, ..Options::default() }).tuned(tuning)
    }

    fn is_large(message: &Message<u64>) -> bool {
        message.bulk().is_some()
            || matches!(message, Message::Accept { .. } | Message::Promise { accepted: Some(_), .. })
    }
}

impl LogReplica for Raft {
    fn create(id: NodeId, quorums: Quorums, window: u64, tuning: Tuning) -> Self {
        Self::new(id, quorums, Options { window, ..Options::default() }).tuned(tuning)
    }
}

impl LogReplica for paxos_small::Replica<u64> {
    fn create(id: NodeId, quorums: Quorums, _: u64, _: Tuning) -> Self {
        Self::new(id, quorums)
    }
}

/// The network conditions, which are the same on every link.
#[derive(Clone, Copy)]
pub(crate) struct Link {
    pub(crate) delay: u64,
    pub(crate) loss_percent: u64,
    /// The maximum random delay added to each message. It lets messages overtake each other.
    pub(crate) jitter: u64,
    /// How long a large message occupies its link.
    pub(crate) transmit_time: u64,
    /// Whether small messages skip the queue of large ones.
    pub(crate) prioritises_small: bool,
}

impl Link {
    pub(crate) const PERFECT: Self =
        Self { delay: ONE_WAY_DELAY, loss_percent: 0, jitter: 0, transmit_time: 0, prioritises_small: false };
}

/// A node's disk and outgoing messages, and a summary of its outputs so far.
pub(crate) struct Machine<P: LogReplica> {
    pub(crate) tuning: Tuning,
    records: Vec<P::Record>,
    outbox: Vec<(NodeId, P::Message)>,
    /// The most recently delivered command, or `u64::MAX` if a snapshot was installed after it.
    pub(crate) last_command: u64,
    /// The first slot that the node hasn't delivered.
    pub(crate) next_slot: Slot,
    /// The most recently installed snapshot.
    pub(crate) snapshot: Option<Bytes>,
    /// The number of commands that the node has rejected.
    pub(crate) rejection_count: u64,
    /// Whether the node has announced that it leads and accepts commands.
    pub(crate) is_serving: bool,
}

impl<P: LogReplica> Io<P> for Machine<P> {
    type Error = Infallible;

    fn send(&mut self, to: NodeId, message: &P::Message) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &P::Record) -> Result<(), Infallible> {
        self.records.push(record.clone());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}

/// The nodes, the network between them and the simulated clock.
pub(crate) struct Cluster<P: LogReplica> {
    pub(crate) now: u64,
    pub(crate) quorums: Quorums,
    /// The nodes that are up. Removing a node crashes it, but its disk survives in `machines`.
    pub(crate) running: BTreeMap<NodeId, Driver<P>>,
    pub(crate) machines: BTreeMap<NodeId, Machine<P>>,
    pub(crate) link: Link,
    /// If set, n3's messages are dropped when their `Debug` output contains this text.
    pub(crate) drop_pattern: Option<&'static str>,
    /// If set, counts how often each promise page (one message of a multi-part promise) that reports a command was
    /// sent. The key is the sender and the page's `Debug` output.
    pub(crate) page_counts: Option<BTreeMap<(NodeId, String), u32>>,
    /// The number of large messages sent to running nodes, including those that were lost.
    pub(crate) large_message_count: u64,
    /// The maximum number of slots that a leader may have open.
    window: u64,
    rng_state: u64,
    /// Counts the messages, so that those with the same arrival time stay in order.
    sequence_number: u64,
    /// When the last large message leaves each link's queue.
    busy_until: BTreeMap<(NodeId, NodeId), u64>,
    /// Maps `(arrival time, sequence number)` to `(from, to, message)`.
    in_flight: BTreeMap<(u64, u64), (NodeId, NodeId, P::Message)>,
}

impl<P: LogReplica> Cluster<P> {
    /// Creates a cluster of three nodes on perfect links, with n1 as the leader. They use the same optimisations as
    /// real nodes.
    pub(crate) fn new(window: u64, seed: u64) -> Self {
        Self::with_tunings(&[Tuning::SHIPPED; 3], window, seed)
    }

    /// Like `new`, but with one node for each of `tunings`.
    pub(crate) fn with_tunings(tunings: &[Tuning], window: u64, seed: u64) -> Self {
        let nodes = NodeSet::first(u8::try_from(tunings.len()).unwrap());
        let new_machine = |&tuning| Machine {
            tuning,
            records: Vec::new(),
            outbox: Vec::new(),
            last_command: 0,
            next_slot: Slot(0),
            snapshot: None,
            rejection_count: 0,
            is_serving: false,
        };
        let mut cluster = Self {
            now: 0,
            quorums: Quorums::majority(nodes).unwrap(),
            running: BTreeMap::new(),
            machines: nodes.iter().zip(tunings.iter().map(new_machine)).collect(),
            link: Link::PERFECT,
            drop_pattern: None,
            page_counts: None,
            large_message_count: 0,
            window,
            rng_state: seed,
            sequence_number: 0,
            busy_until: BTreeMap::new(),
            in_flight: BTreeMap::new(),
        };

        for id in nodes.iter() {
            cluster.start(id);
        }
        cluster.exchange_hellos();
        cluster.request(N1, Request::Campaign);
        cluster.run_for(500 + 37 * seed); // the seed also varies the time at which the test starts
        cluster
    }

    /// Lets the new nodes confirm each other's settings in their first tick, outside the simulated network. These tests
    /// measure an established cluster, and `misconfigured` tests the exchange itself.
    fn exchange_hellos(&mut self) {
        let is_hello = |(_, message): &mut (NodeId, P::Message)| format!("{message:?}").starts_with("Hello");
        for _ in ["request", "reply"] {
            let mut hellos = Vec::new();
            for (id, driver) in &mut self.running {
                let machine = self.machines.get_mut(id).unwrap();
                let Ok(_) = driver.tick(Duration::from_millis(1), machine);
                hellos.extend(machine.outbox.extract_if(.., is_hello).map(|(to, hello)| (*id, to, hello)));
            }

            for (from, to, hello) in hellos {
                self.running.get_mut(&to).unwrap().receive(from, hello);
            }
        }
    }

    /// Starts or restarts a node from its records.
    pub(crate) fn start(&mut self, id: NodeId) {
        let machine = self.machines.get_mut(&id).unwrap();
        machine.last_command = 0;
        machine.next_slot = Slot(0);
        machine.is_serving = false;

        let replica = P::create(id, self.quorums, self.window, machine.tuning);
        self.running.insert(id, Driver::new(id, replica, machine.records.clone()));
    }

    pub(crate) fn request(&mut self, id: NodeId, request: Request<u64>) {
        self.running.get_mut(&id).expect("the node runs").request(request);
    }

    /// Asks n1 to propose the commands 1 to `count`.
    pub(crate) fn propose(&mut self, count: u64) {
        for command in 1..=count {
            self.request(N1, Request::Propose(command));
        }
    }

    /// Crashes n1 so that the other nodes vote for `count` of its commands, but no node learns that they are chosen.
    pub(crate) fn crash_leader_with_open_slots(&mut self, count: u64) {
        self.propose(count);
        self.run_for(1);
        self.running.remove(&N1);
        self.run_for(ONE_WAY_DELAY);
    }

    /// Crashes n3 and lets the other nodes choose at least `count` commands without it.
    pub(crate) fn leave_n3_behind(&mut self, count: u64) {
        self.running.remove(&N3);
        while self.machines[&N1].next_slot < Slot(count) {
            self.propose(self.window.min(count - self.machines[&N1].next_slot.0));
            self.run_for(2 * ONE_WAY_DELAY + 2);
        }
        self.run_for(300);
    }

    /// Makes node `id` replace its whole log with a snapshot of `state`.
    pub(crate) fn compact(&mut self, id: NodeId, state: &Bytes) {
        // The log retains the slots covered by the last two snapshots, so it takes three to empty it.
        let end = self.machines[&id].next_slot.0;
        for upto in [end - 2, end - 1, end].map(Slot) {
            self.request(id, Request::Compact { upto, state: state.clone() });
        }
    }

    /// Advances the clock one millisecond at a time, delivering messages and ticking the nodes.
    pub(crate) fn run_for(&mut self, duration: u64) {
        for _ in 0..duration {
            self.now += 1;

            while let Some(earliest) = self.in_flight.first_entry()
                && let (arrival, _) = *earliest.key()
                && arrival <= self.now
            {
                let (from, to, message) = earliest.remove();
                if let Some(node) = self.running.get_mut(&to) {
                    node.receive(from, message);
                }
            }

            for id in self.quorums.members().iter() {
                self.tick(id);
            }
        }
    }

    /// Runs the cluster until `is_done` returns true, and panics if that takes longer than `timeout`.
    pub(crate) fn run_until(&mut self, timeout: u64, description: &str, is_done: impl Fn(&Self) -> bool) {
        let start = self.now;
        while !is_done(self) {
            assert!(self.now - start < timeout, "{description}: not done after {timeout} ms");
            self.run_for(1);
        }
        println!("{description}: {} ms", self.now - start);
    }

    /// Ticks node `id` if it is running and its tick is due, then handles its outputs and sends its messages.
    fn tick(&mut self, id: NodeId) {
        let now = Duration::from_millis(self.now);
        let Some(node) = self.running.get_mut(&id) else { return };
        if node.next_tick().is_none_or(|due| now < due) {
            return;
        }

        let machine = self.machines.get_mut(&id).unwrap();
        let Ok(outputs) = node.tick(now, machine);
        for output in outputs {
            match output {
                Output::Chosen { slot, value } => {
                    machine.next_slot = slot.next();
                    if let Entry::Command(command) = value {
                        machine.last_command = command;
                    }
                }
                Output::Installed { upto, state } => {
                    machine.next_slot = upto;
                    machine.last_command = u64::MAX;
                    machine.snapshot = Some(state);
                }
                Output::Refused { .. } => machine.rejection_count += 1,
                Output::Leads { .. } => machine.is_serving = true,
                Output::Follows { .. } => machine.is_serving = false,
                _ => {}
            }
        }

        for (to, message) in std::mem::take(&mut machine.outbox) {
            self.send(id, to, message);
        }
    }

    /// Drops the message or schedules its arrival, depending on the network conditions.
    fn send(&mut self, from: NodeId, to: NodeId, message: P::Message) {
        let Link { delay, loss_percent, jitter, transmit_time, prioritises_small } = self.link;
        let is_large = P::is_large(&message);
        self.large_message_count += u64::from(is_large && self.running.contains_key(&to));

        if self.random_below(100) < loss_percent {
            return;
        }
        if self.drop_pattern.is_some_and(|pattern| from == N3 && format!("{message:?}").contains(pattern)) {
            return;
        }

        if let Some(page_counts) = &mut self.page_counts {
            let text = format!("{message:?}");
            if text.starts_with("Promise") && text.contains("Command") {
                *page_counts.entry((from, text)).or_default() += 1;
            }
        }

        // Only large messages occupy the link, but small ones wait behind them unless they have priority.
        let busy_until = self.busy_until.entry((from, to)).or_default();
        *busy_until = self.now.max(*busy_until) + if is_large { transmit_time } else { 0 };
        let departure = if prioritises_small && !is_large { self.now } else { *busy_until };
        let arrival = departure + delay + self.random_below(jitter + 1);

        self.sequence_number += 1;
        self.in_flight.insert((arrival, self.sequence_number), (from, to, message));
    }

    /// Returns a pseudorandom number in `0..limit`, using a linear congruential generator.
    fn random_below(&mut self, limit: u64) -> u64 {
        self.rng_state = self.rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.rng_state >> 33) % limit // the high bits are the most random
    }
}
