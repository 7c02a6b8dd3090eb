//! A simulated cluster of bare replicas, on links that can lose, reorder and queue messages. All times are simulated
//! milliseconds.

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
/// The time that a message takes.
pub(crate) const DELAY: u64 = 20;

pub(crate) type Multi = multi::Replica<u64>;
pub(crate) type Raft = raft::Replica<u64>;

pub(crate) trait Log: Process<Timer = Timer, Request = Request<u64>, Output = Output<u64>> + Sized {
    fn create(id: NodeId, quorums: Quorums, window: u64, tuning: Tuning) -> Self;

    /// Whether the message carries a command or a part of a snapshot.
    fn is_large(message: &Self::Message) -> bool {
        Self::bulk(message).is_some()
    }
}

impl Log for Multi {
    fn create(id: NodeId, quorums: Quorums, window: u64, tuning: Tuning) -> Self {
        Self::new(id, quorums, Options { window, ..Options::default() }).tuned(tuning)
    }

    fn is_large(message: &Message<u64>) -> bool {
        message.bulk().is_some()
            || matches!(message, Message::Accept { .. } | Message::Promise { accepted: Some(_), .. })
    }
}

impl Log for Raft {
    fn create(id: NodeId, quorums: Quorums, window: u64, tuning: Tuning) -> Self {
        Self::new(id, quorums, Options { window, ..Options::default() }).tuned(tuning)
    }
}

impl Log for paxos_small::Replica<u64> {
    fn create(id: NodeId, quorums: Quorums, _: u64, _: Tuning) -> Self {
        Self::new(id, quorums)
    }
}

/// The properties that all links share.
#[derive(Clone, Copy)]
pub(crate) struct Link {
    pub(crate) delay: u64,
    pub(crate) loss_percent: u64,
    /// Each message takes up to this much longer, so messages can overtake each other.
    pub(crate) jitter: u64,
    /// How long a large message occupies its link.
    pub(crate) per_large: u64,
    /// Whether small messages overtake the large ones that are queued.
    pub(crate) small_first: bool,
}

impl Link {
    pub(crate) const PERFECT: Self =
        Self { delay: DELAY, loss_percent: 0, jitter: 0, per_large: 0, small_first: false };
}

pub(crate) struct Machine<P: Log> {
    pub(crate) tuning: Tuning,
    records: Vec<P::Record>,
    outbox: Vec<(NodeId, P::Message)>,
    /// The command that the node has delivered most recently, or `u64::MAX` after a snapshot.
    pub(crate) delivered: u64,
    /// The first slot that the node hasn't delivered.
    pub(crate) end: Slot,
    /// The snapshot that the node has installed.
    pub(crate) state: Option<Bytes>,
    /// The number of commands that the node has refused.
    pub(crate) refused: u64,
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
        Ok(())
    }
}

pub(crate) struct Cluster<P: Log> {
    pub(crate) now: u64,
    pub(crate) quorums: Quorums,
    pub(crate) running: BTreeMap<NodeId, Driver<P>>,
    pub(crate) machines: BTreeMap<NodeId, Machine<P>>,
    pub(crate) link: Link,
    /// The messages of n3 that contain this text never arrive.
    pub(crate) loses: Option<&'static str>,
    /// If present, counts how often each page with a command was sent, by its sender and its text.
    pub(crate) pages: Option<BTreeMap<(NodeId, String), u32>>,
    /// The number of large messages that were sent to running nodes, including the lost ones.
    pub(crate) large_sent: u64,
    window: u64,
    random: u64,
    sent: u64,
    /// When the last large message leaves each link's queue.
    busy_until: BTreeMap<(NodeId, NodeId), u64>,
    /// The messages with their senders and receivers, by the time of arrival and the order of sending.
    in_flight: BTreeMap<(u64, u64), (NodeId, NodeId, P::Message)>,
}

impl<P: Log> Cluster<P> {
    /// Three nodes on perfect links, led by n1.
    pub(crate) fn new(window: u64, seed: u64) -> Self {
        Self::tuned(&[Tuning::SHIPPED; 3], window, seed)
    }

    /// One node for each of `tunings`, on perfect links and led by n1.
    pub(crate) fn tuned(tunings: &[Tuning], window: u64, seed: u64) -> Self {
        let nodes = NodeSet::first(u8::try_from(tunings.len()).unwrap());
        let machine = |&tuning| Machine {
            tuning,
            records: Vec::new(),
            outbox: Vec::new(),
            delivered: 0,
            end: Slot(0),
            state: None,
            refused: 0,
        };
        let mut cluster = Self {
            now: 0,
            quorums: Quorums::majority(nodes).unwrap(),
            running: BTreeMap::new(),
            machines: nodes.iter().zip(tunings.iter().map(machine)).collect(),
            link: Link::PERFECT,
            loses: None,
            pages: None,
            large_sent: 0,
            window,
            random: seed,
            sent: 0,
            busy_until: BTreeMap::new(),
            in_flight: BTreeMap::new(),
        };

        nodes.iter().for_each(|id| cluster.start(id));
        cluster.request(N1, Request::Campaign);
        cluster.run(500 + 37 * seed);
        cluster
    }

    /// Starts or restarts a node from its records.
    pub(crate) fn start(&mut self, id: NodeId) {
        let machine = self.machines.get_mut(&id).unwrap();
        machine.delivered = 0;
        machine.end = Slot(0);

        let replica = P::create(id, self.quorums, self.window, machine.tuning);
        self.running.insert(id, Driver::new(id, replica, machine.records.clone()));
    }

    pub(crate) fn request(&mut self, id: NodeId, request: Request<u64>) {
        self.running.get_mut(&id).expect("the node runs").request(request);
    }

    /// n1 proposes the commands from 1 to `count`.
    pub(crate) fn propose(&mut self, count: u64) {
        (1..=count).for_each(|command| self.request(N1, Request::Propose(command)));
    }

    /// n1 fails after the others have voted for `count` commands, and before anyone knows that they are chosen.
    pub(crate) fn leave_open(&mut self, count: u64) {
        self.propose(count);
        self.run(1);
        self.running.remove(&N1);
        self.run(DELAY);
    }

    /// n3 goes down, and the others choose at least `count` commands without it.
    pub(crate) fn leave_behind(&mut self, count: u64) {
        self.running.remove(&N3);
        while self.machines[&N1].end < Slot(count) {
            self.propose(self.window.min(count - self.machines[&N1].end.0));
            self.run(2 * DELAY + 2);
        }
        self.run(300);
    }

    /// Node `id` replaces its whole log with a snapshot.
    pub(crate) fn compact(&mut self, id: NodeId, state: &Bytes) {
        // The log keeps the slots of the last two snapshots.
        let end = self.machines[&id].end.0;
        for upto in [end - 2, end - 1, end].map(Slot) {
            self.request(id, Request::Compact { upto, state: state.clone() });
        }
    }

    pub(crate) fn run(&mut self, time: u64) {
        for _ in 0..time {
            self.now += 1;
            while let Some(first) = self.in_flight.first_entry().filter(|first| first.key().0 <= self.now) {
                let (from, to, message) = first.remove();
                self.running.entry(to).and_modify(|node| node.receive(from, message));
            }
            self.quorums.members().iter().for_each(|id| self.tick(id));
        }
    }

    /// Panics unless `is_done` holds within `limit`.
    pub(crate) fn await_within(&mut self, limit: u64, what: &str, is_done: impl Fn(&Self) -> bool) {
        let start = self.now;
        while !is_done(self) {
            assert!(self.now - start < limit, "{what}: not done after {limit} ms");
            self.run(1);
        }
        println!("{what}: {} ms", self.now - start);
    }

    fn tick(&mut self, id: NodeId) {
        let now = Duration::from_millis(self.now);
        let Some(node) = self.running.get_mut(&id) else { return };
        if node.next_tick().is_none_or(|next| now < next) {
            return;
        }

        let machine = self.machines.get_mut(&id).unwrap();
        let Ok(outputs) = node.tick(now, machine);
        for output in outputs {
            match output {
                Output::Chosen { slot, value } => {
                    machine.end = slot.next();
                    if let Entry::Command(command) = value {
                        machine.delivered = command;
                    }
                }
                Output::Installed { upto, state } => {
                    machine.end = upto;
                    machine.delivered = u64::MAX;
                    machine.state = Some(state);
                }
                Output::Refused { .. } => machine.refused += 1,
                _ => {}
            }
        }

        for (to, message) in std::mem::take(&mut machine.outbox) {
            self.send(id, to, message);
        }
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: P::Message) {
        let Link { delay, loss_percent, jitter, per_large, small_first } = self.link;
        let is_large = P::is_large(&message);
        self.large_sent += u64::from(is_large && self.running.contains_key(&to));

        if self.random_below(100) < loss_percent {
            return;
        }
        if self.loses.is_some_and(|text| from == N3 && format!("{message:?}").contains(text)) {
            return;
        }
        if let Some(pages) = &mut self.pages {
            let text = format!("{message:?}");
            if text.starts_with("Promise") && text.contains("Command") {
                *pages.entry((from, text)).or_default() += 1;
            }
        }

        let busy_until = self.busy_until.entry((from, to)).or_default();
        *busy_until = self.now.max(*busy_until) + if is_large { per_large } else { 0 };
        let departure = if small_first && !is_large { self.now } else { *busy_until };
        let arrival = departure + delay + self.random_below(jitter + 1);

        self.sent += 1;
        self.in_flight.insert((arrival, self.sent), (from, to, message));
    }

    fn random_below(&mut self, end: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 33) % end
    }
}
