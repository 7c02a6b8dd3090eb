//! The clients: their next requests, the nodes that receive these requests, and the answers.
//!
//! Clients have no clock and no network, so the same clients work in virtual time, on threads and over sockets. The
//! code that runs them passes in the time, the answers and the alarms that are due. It also carries out their
//! [effects](Effect).
//!
//! - A client has one operation at a time. It uses a session, so an operation that it sends again is executed only
//!   once.
//! - A client asks the nearest node, or the leader that this node names. If it gets no answer, it asks another node. If
//!   there is no leader, it later returns to the nearest one.
//! - In an open loop, the times at which operations are due do not depend on the answers. If no client is free, an
//!   operation waits, and this time is a part of its latency.

mod client;
mod ending;
mod keys;

use std::collections::{BTreeMap, VecDeque};

use paxos_judge::{Action, Generator, Kind};
use paxos_kv::{Ask, Command, Found, Operation as Asked, Outcome, Reply, history::operation};
use paxos_messages::Bytes;
use paxos_process::NodeId;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use self::{
    client::{Client, Doing, client_of},
    keys::Keys,
};
use crate::{Arrivals, Operation, Reads, Region, SECOND, Setting, Time};

/// Something that the code that runs the clients must do for them: send a request to a node, or wake them later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Send a request to a node.
    Ask {
        /// The region of the client.
        place: Region,
        /// The node that must receive the request.
        node: NodeId,
        /// A number that must be returned with the answer.
        token: u64,
        /// The request.
        ask: Ask,
    },
    /// Call [`Clients::wake`] with this alarm at this time.
    Wake(Time, Alarm),
}

/// The reason for an [`Effect::Wake`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Alarm {
    /// The next operation is due at this time. With a real clock, the call may be a little late.
    Arrival(Time),
    /// If the client still waits for the answer to this token, it sends the request to another node.
    Again(u64),
}

/// All clients of a run.
pub(crate) struct Clients {
    /// The time now. The code that runs the clients sets it before each call.
    pub(crate) now: Time,
    /// What must be done after the last call.
    pub(crate) effects: Vec<Effect>,
    setting: Setting,
    has_leader: bool,
    clients: Vec<Client>,
    /// For each region with clients, the clients without an operation.
    free: Vec<VecDeque<usize>>,
    /// For each region with clients, the due times of the operations that wait for a free client.
    late: Vec<VecDeque<Time>>,
    never_begun: Vec<Time>,
    keys: Keys,
    generator: Generator,
    rng: ChaCha8Rng,
    operations: Vec<Operation>,
    /// The operation of each command in the log, by the session and the number of the command.
    commands: BTreeMap<(u64, u64), usize>,
    arrivals: usize,
    names: u64,
    begun: bool,
    stopped: bool,
    /// Whether the clients make their last reads, after the crash of all nodes. These must not return old values.
    ending: bool,
}

impl Clients {
    /// Creates the clients. `seed` determines their requests.
    ///
    /// # Panics
    ///
    /// When there are no nodes, or when the workload has no clients, no client locations or no keys.
    pub(crate) fn new(setting: &Setting, has_leader: bool, seed: u64) -> Self {
        let Setting { workload, clients: places, nodes, network, .. } = setting;
        assert!(0 < workload.clients && !places.is_empty(), "a workload needs clients, and locations for them");
        let client = |number: usize| {
            let place = number % places.len();
            // A client asks the nearest node. If several nodes are equally near, the clients are spread over them.
            let way = |node: &u8| network.way(places[place], nodes[usize::from(*node) - 1]);
            let all = 1..=nodes.len() as u8;
            let least = all.clone().map(|node| way(&node)).min().expect("a cluster has nodes");
            let near: Vec<_> = all.filter(|node| way(node) == least).collect();
            let nearest = near[number / places.len() % near.len()];
            Client::new(number as u64 + 1, place, NodeId(workload.ask.unwrap_or(nearest)))
        };
        Self {
            now: 0,
            effects: Vec::new(),
            setting: setting.clone(),
            has_leader,
            clients: (0..workload.clients).map(client).collect(),
            free: vec![VecDeque::new(); places.len()],
            late: vec![VecDeque::new(); places.len()],
            never_begun: Vec::new(),
            keys: Keys::new(workload),
            generator: Generator::new(workload.payload, Some(RENAMED_AT)),
            rng: ChaCha8Rng::seed_from_u64(seed),
            operations: Vec::new(),
            commands: BTreeMap::new(),
            arrivals: 0,
            names: workload.clients as u64,
            begun: false,
            stopped: false,
            ending: false,
        }
    }

    fn name(&mut self) -> u64 {
        self.names += 1;
        self.names
    }

    /// Lets every client open its session. Call [`begin`](Self::begin) only when [all have one](Self::is_open).
    pub(crate) fn open(&mut self) {
        (0..self.clients.len()).for_each(|client| self.open_session(client));
    }

    /// Whether every client has its session.
    pub(crate) fn is_open(&self) -> bool {
        self.clients.iter().all(|client| client.session.is_some())
    }

    /// Call this when all sessions are open. Each client now asks `leader`, or without one its nearest node. So it does
    /// not matter which node has opened its session.
    pub(crate) fn settle(&mut self, leader: NodeId) {
        for client in &mut self.clients {
            if self.has_leader { client.node = leader } else { client.come_back(Time::MAX) }
        }
    }

    /// Whether no client waits for an answer, and no operation waits for a client.
    pub(crate) fn is_idle(&self) -> bool {
        self.clients.iter().all(|client| client.doing.is_none()) && self.late.iter().all(VecDeque::is_empty)
    }

    /// Begins the workload. In an open loop, the first operation is due now. Clients that still wait for an answer
    /// continue when they have it.
    pub(crate) fn begin(&mut self) {
        self.begun = true;
        self.free.iter_mut().for_each(VecDeque::clear);
        self.next_of_idle();
        if matches!(self.setting.workload.arrivals, Arrivals::Poisson(_) | Arrivals::Constant(_)) {
            self.effects.push(Effect::Wake(self.now, Alarm::Arrival(self.now)));
        }
    }

    /// Gives each client without a request its next operation.
    fn next_of_idle(&mut self) {
        let idle: Vec<_> = (0..self.clients.len()).filter(|client| self.clients[*client].doing.is_none()).collect();
        idle.into_iter().for_each(|client| self.next(client));
    }

    /// The region of the client that sent the request with this token.
    pub(crate) fn place(&self, token: u64) -> Region {
        self.setting.clients[self.clients[client_of(token)].place]
    }

    /// Records that the command with this session and number was chosen.
    pub(crate) fn chosen(&mut self, now: Time, session: u64, sequence: u64) {
        if let Some(operation) = self.commands.remove(&(session, sequence)) {
            self.operations[operation].chosen.get_or_insert(now);
        }
    }

    /// Handles an alarm that was requested with [`Effect::Wake`].
    pub(crate) fn wake(&mut self, alarm: Alarm) {
        match alarm {
            Alarm::Arrival(_) if self.stopped => {}
            Alarm::Arrival(intended) => {
                // With fewer clients than regions, only the first regions have one.
                let place = self.arrivals % self.late.len().min(self.clients.len());
                self.arrivals += 1;
                self.late[place].push_back(intended);
                self.take_up(place);
                let gap = match self.setting.workload.arrivals {
                    Arrivals::Poisson(rate) => -(1.0 - self.rng.random::<f64>()).ln() / rate,
                    Arrivals::Constant(rate) => 1.0 / rate,
                    Arrivals::Closed | Arrivals::Counted(_) => return,
                };
                let next = intended + ((gap * SECOND as f64) as Time).min(Time::MAX / 2); // a tiny rate must not overflow
                self.effects.push(Effect::Wake(next, Alarm::Arrival(next)));
            }
            Alarm::Again(token) => {
                let client = client_of(token);
                if self.clients[client].waits_for(token) {
                    self.ask_another(client);
                }
            }
        }
    }

    /// Handles the answer of a node.
    pub(crate) fn hear(&mut self, node: NodeId, token: u64, reply: Reply) {
        let client = client_of(token);
        let asked = &mut self.clients[client];
        if !asked.is_about(token) {
            return; // the client no longer waits for this answer
        }
        match reply {
            Reply::Status(_)
            | Reply::Inspected(_)
            | Reply::Recovery { .. }
            | Reply::Progress { .. }
            | Reply::Members(_)
            | Reply::Founding { .. }
            | Reply::Objection(_) => {}
            // The client has sent its request again since, and waits for the answer to that.
            Reply::NotLeader { .. } | Reply::Busy | Reply::Unknown if !asked.waits_for(token) => {}
            // Follow only one redirect: two nodes may each believe that the other one is the leader.
            Reply::NotLeader { leader: Some(leader) } if leader != node && !asked.sent_on => {
                (asked.node, asked.sent_on) = (leader, true);
                self.ask(client);
            }
            // Ask the next node after a short pause. Then there may be a leader, or less load.
            Reply::NotLeader { .. } | Reply::Busy | Reply::Unknown => {
                asked.sent_on = false;
                let pause = self.setting.timing.heartbeat.min(SECOND) / 5;
                self.effects.push(Effect::Wake(self.now + pause, Alarm::Again(token)));
            }
            Reply::Done(Outcome::Opened(session)) => {
                (asked.session, asked.sequence, asked.doing) = (Some(session), 0, None);
                if self.begun {
                    self.next(client);
                }
            }
            Reply::Done(Outcome::Wrote(_)) => self.end(client, None),
            Reply::Done(Outcome::Found(found)) | Reply::Found(found) => {
                let Found::Value(value) = found else { return };
                self.end(client, Some(value.as_ref().map(number)));
            }
            // The command was not executed, or its outcome is no longer known. A new client with a new session
            // continues.
            Reply::Done(Outcome::Failed(_)) | Reply::Failed(_) => {
                let name = self.name();
                let renewed = &mut self.clients[client];
                (renewed.name, renewed.session, renewed.sent_on) = (name, None, false);
                self.open_session(client);
            }
        }
    }

    /// Handles a broken connection to this node. Clients that wait for its answer ask another node.
    pub(crate) fn lost(&mut self, node: NodeId) {
        for client in 0..self.clients.len() {
            if *self.clients[client].asks() == node && self.clients[client].doing.is_some() {
                self.ask_another(client);
            }
        }
    }

    fn open_session(&mut self, client: usize) {
        let ask = Ask::Execute(Command::Open { nonce: self.rng.random() });
        self.request(client, Doing { operation: None, ask });
    }

    /// Gives the waiting operations of this region to its free clients.
    fn take_up(&mut self, place: usize) {
        while !self.late[place].is_empty() {
            let Some(client) = self.free[place].pop_front() else { return };
            let intended = self.late[place].pop_front().expect("it is not empty");
            self.start(client, intended);
        }
    }

    /// Gives a client its next operation. In an open loop, the client may have to wait until one is due.
    fn next(&mut self, client: usize) {
        if let Some(key) = self.clients[client].last.pop() {
            return self.operate(client, key, &Action::get(), self.now);
        }
        let goes_on = match self.setting.workload.arrivals {
            Arrivals::Closed => !self.stopped,
            Arrivals::Counted(most) => !self.stopped && (self.operations.len() as u64) < most,
            Arrivals::Poisson(_) | Arrivals::Constant(_) => {
                let place = self.clients[client].place;
                self.free[place].push_back(client);
                return self.take_up(place);
            }
        };
        if goes_on {
            self.start(client, self.now);
        }
    }

    fn start(&mut self, client: usize, intended: Time) {
        if !self.has_leader {
            self.clients[client].come_back(self.now);
        }
        let key = self.keys.draw(client, self.clients[client].place, &mut self.rng);
        let kind = if self.rng.random_bool(self.setting.workload.reads / 100.0) { Kind::Get } else { Kind::Put };
        let (key, action) = self.generator.next(&key, kind, self.operations.len() as u64);
        self.operate(client, key, &action, intended);
    }

    fn operate(&mut self, client: usize, key: String, action: &Action, intended: Time) {
        let (number, read) = (self.operations.len(), self.setting.workload.read);
        let Client { name, place, session, sequence, .. } = self.clients[client];
        let reads = matches!(action, Action::Get { .. });
        let stale = reads && read == Reads::Stale && !self.ending;
        let ask = match operation(&key, action) {
            Asked::Read(query) if stale => Ask::ReadStale(query),
            Asked::Read(query) if read != Reads::Logged => Ask::Read(query),
            operation => {
                let session = session.expect("a client that sends commands has a session");
                self.clients[client].sequence += 1;
                self.commands.insert((session.0, sequence), number);
                Ask::Execute(Command::Do { session, sequence, acknowledged: sequence, operation })
            }
        };
        let (place, sent) = (self.setting.clients[place], self.now);
        let operation = Operation { client: name, place, key, reads, stale, intended, sent, ..Operation::default() };
        self.operations.push(operation);
        self.request(client, Doing { operation: Some(number), ask });
    }

    fn end(&mut self, client: usize, found: Option<Option<u64>>) {
        self.clients[client].sent_on = false;
        let Some(Doing { operation: Some(number), .. }) = self.clients[client].doing.take() else { return };
        let operation = &mut self.operations[number];
        operation.answered = Some(self.now);
        operation.found = found.filter(|_| operation.reads);
        self.next(client);
    }

    /// Sends a new request.
    fn request(&mut self, client: usize, doing: Doing) {
        self.clients[client].begin(doing);
        self.ask(client);
    }

    /// Sends the current request of a client to the node that it asks.
    fn ask(&mut self, client: usize) {
        let asking = &mut self.clients[client];
        let (place, node) = (self.setting.clients[asking.place], *asking.asks());
        let Some((token, ask)) = asking.ask(client) else { return };
        self.effects.push(Effect::Ask { place, node, token, ask });
        let patience = self.now.saturating_add(self.setting.timing.patience);
        self.effects.push(Effect::Wake(patience, Alarm::Again(token)));
    }

    /// Sends the request to the next node, which may be able to answer it.
    fn ask_another(&mut self, client: usize) {
        self.clients[client].move_on(self.setting.nodes.len() as u8, self.now, self.setting.timing.patience);
        self.ask(client);
    }
}

/// The number of the write that has written this value. Each value begins with this number.
fn number(value: &Bytes) -> u64 {
    let digits = value.as_slice().iter().take_while(|byte| byte.is_ascii_digit());
    digits.fold(0, |number, digit| number * 10 + u64::from(digit - b'0'))
}

/// A key gets a new name after this many uses, so that its history stays short and can be checked quickly.
const RENAMED_AT: u64 = 250;
