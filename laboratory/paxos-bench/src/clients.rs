//! The benchmark's clients, which generate operations, send them to the nodes and record the responses.
//!
//! The clients have no clock or network of their own, so the same code runs in virtual time, on threads and over
//! sockets. A runner passes in the current time, the responses and the alarms that are due, and performs the resulting
//! [effects](Effect).
//!
//! - Each client has one operation in progress at a time. It uses a session, so a retried operation is executed only
//!   once.
//! - A client sends its requests to the nearest node, or to the leader if that node redirects it. If there is no
//!   response, it tries another node. With a leaderless protocol, it later returns to the nearest node.
//! - In an open loop, operations become due regardless of the responses. If no client is free, an operation is queued,
//!   and the time in the queue counts towards its latency.

mod client;
mod finish;
mod keys;

use std::collections::{BTreeMap, VecDeque};

use paxos_judge::{Action, Generator, Kind};
use paxos_kv::{Ask, Command, Found, Operation as KvOperation, Outcome, Reply, history::operation};
use paxos_messages::Bytes;
use paxos_process::NodeId;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use self::{
    client::{Client, PendingRequest, client_index},
    keys::KeySampler,
};
use crate::{Arrivals, Operation, Reads, Region, SECOND, Setting, Time};

/// An action that the runner must perform for the clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Send a request to a node.
    Send {
        /// The client's region.
        region: Region,
        /// The recipient.
        node: NodeId,
        /// Identifies the request, and must be returned with the response.
        token: u64,
        request: Ask,
    },
    /// Call [`Clients::on_alarm`] with this alarm at this time.
    Wake(Time, Alarm),
}

/// The reason for an [`Effect::Wake`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Alarm {
    /// The next operation is due at this time. With a real clock, the alarm may fire slightly late.
    Arrival(Time),
    /// If the request with this token still has no response, its client retries it on another node.
    Retry(u64),
}

/// All the clients of a run.
pub(crate) struct Clients {
    /// The current time, which the runner sets before each call.
    pub(crate) now: Time,
    /// The actions that the runner must perform after a call.
    pub(crate) effects: Vec<Effect>,
    setting: Setting,
    has_leader: bool,
    clients: Vec<Client>,
    /// The clients without an operation, for each region that has clients.
    free_clients: Vec<VecDeque<usize>>,
    /// The due times of the operations that are waiting for a free client, for each region that has clients.
    backlog: Vec<VecDeque<Time>>,
    /// The due times of the operations that were dropped from the backlog.
    never_started: Vec<Time>,
    keys: KeySampler,
    generator: Generator,
    rng: ChaCha8Rng,
    operations: Vec<Operation>,
    /// Maps a command's session and sequence number to the index of its operation.
    operation_by_command: BTreeMap<(u64, u64), usize>,
    /// The number of operations at which the run next checks that it will fit in memory.
    next_memory_check: usize,
    arrival_count: usize,
    last_client_id: u64,
    has_started: bool,
    is_stopped: bool,
    /// Whether the clients have started their final reads, after all nodes have crashed. These reads are never stale.
    in_final_reads: bool,
}

impl Clients {
    /// Creates the clients. `seed` determines their requests.
    ///
    /// # Panics
    ///
    /// If there are no nodes, or the workload has no clients, client locations or keys.
    pub(crate) fn new(setting: &Setting, has_leader: bool, seed: u64) -> Self {
        let Setting { workload, clients: regions, nodes, network, .. } = setting;
        assert!(workload.clients > 0 && !regions.is_empty(), "a workload needs clients, and locations for them");

        let new_client = |index: usize| {
            let region_index = index % regions.len();

            // Each client starts with its nearest node. If several are equally near, the clients are spread over them.
            let delay_to = |node: &u8| network.way(regions[region_index], nodes[usize::from(*node) - 1]);
            let node_ids = 1..=nodes.len() as u8;
            let min_delay = node_ids.clone().map(|node| delay_to(&node)).min().expect("a cluster has nodes");
            let nearest_nodes: Vec<_> = node_ids.filter(|node| delay_to(node) == min_delay).collect();
            let nearest = nearest_nodes[index / regions.len() % nearest_nodes.len()];
            Client::new(index as u64 + 1, region_index, NodeId(workload.ask.unwrap_or(nearest)))
        };

        Self {
            now: 0,
            effects: Vec::new(),
            setting: setting.clone(),
            has_leader,
            clients: (0..workload.clients).map(new_client).collect(),
            free_clients: vec![VecDeque::new(); regions.len()],
            backlog: vec![VecDeque::new(); regions.len()],
            never_started: Vec::new(),
            keys: KeySampler::new(workload),
            generator: Generator::new(workload.payload, Some(MAX_USES_PER_KEY)),
            rng: ChaCha8Rng::seed_from_u64(seed),
            operations: Vec::new(),
            operation_by_command: BTreeMap::new(),
            next_memory_check: FIRST_MEMORY_CHECK,
            arrival_count: 0,
            last_client_id: workload.clients as u64,
            has_started: false,
            is_stopped: false,
            in_final_reads: false,
        }
    }

    fn next_client_id(&mut self) -> u64 {
        self.last_client_id += 1;
        self.last_client_id
    }

    /// Makes these clients open their sessions. All sessions must be open before you call
    /// [`start_workload`](Self::start_workload), so wait until the clients are [idle](Self::is_idle) again.
    pub(crate) fn open_sessions(&mut self, clients: &[usize]) {
        for client in clients {
            self.open_session(*client);
        }
    }

    /// Points each client at `leader`, or at its nearest node if the protocol is leaderless. Call this once all
    /// sessions are open, so that the results don't depend on which node opened a client's session.
    pub(crate) fn reset_targets(&mut self, leader: NodeId) {
        for client in &mut self.clients {
            if self.has_leader { client.target = leader } else { client.return_to_initial_target(Time::MAX) }
        }
    }

    /// Whether no request is in flight and no operation is waiting for a client.
    pub(crate) fn is_idle(&self) -> bool {
        self.clients.iter().all(|client| client.pending.is_none()) && self.backlog.iter().all(VecDeque::is_empty)
    }

    /// Whether so many operations have started that the run should check again whether it will fit in memory.
    pub(crate) const fn is_memory_check_due(&self) -> bool {
        self.operations.len() >= self.next_memory_check
    }

    /// Returns the number of operations so far. The next check is due when that number has doubled.
    pub(crate) const fn start_memory_check(&mut self) -> usize {
        self.next_memory_check = 2 * self.operations.len();
        self.operations.len()
    }

    /// Starts the workload. In an open loop, the first operation is due immediately. A client with a request in flight
    /// joins in once it has the response.
    pub(crate) fn start_workload(&mut self) {
        self.has_started = true;
        for free_in_region in &mut self.free_clients {
            free_in_region.clear();
        }
        self.advance_idle_clients();

        if matches!(self.setting.workload.arrivals, Arrivals::Poisson(_) | Arrivals::Constant(_)) {
            self.effects.push(Effect::Wake(self.now, Alarm::Arrival(self.now)));
        }
    }

    /// Gives each client that has no request in flight its next operation.
    fn advance_idle_clients(&mut self) {
        let idle: Vec<_> = (0..self.clients.len()).filter(|client| self.clients[*client].pending.is_none()).collect();
        for client in idle {
            self.advance_client(client);
        }
    }

    /// Returns the region of the client that sent the request with this token.
    pub(crate) fn region_of(&self, token: u64) -> Region {
        self.setting.clients[self.clients[client_index(token)].region_index]
    }

    /// Records when the command with this session and sequence number was chosen.
    pub(crate) fn on_chosen(&mut self, now: Time, session: u64, sequence: u64) {
        if let Some(index) = self.operation_by_command.remove(&(session, sequence)) {
            self.operations[index].chosen.get_or_insert(now);
        }
    }

    /// Handles an alarm that was requested with [`Effect::Wake`].
    pub(crate) fn on_alarm(&mut self, alarm: Alarm) {
        match alarm {
            Alarm::Arrival(_) if self.is_stopped => {}
            Alarm::Arrival(due_at) => {
                // If there are fewer clients than regions, only the first regions have a client.
                let region_index = self.arrival_count % self.backlog.len().min(self.clients.len());
                self.arrival_count += 1;
                self.backlog[region_index].push_back(due_at);
                self.drain_backlog(region_index);

                // Schedule the next arrival. The intervals in a Poisson process are exponentially distributed.
                let interval_secs = match self.setting.workload.arrivals {
                    Arrivals::Poisson(rate) => -(1.0 - self.rng.random::<f64>()).ln() / rate,
                    Arrivals::Constant(rate) => 1.0 / rate,
                    Arrivals::Closed | Arrivals::Counted(_) => return,
                };
                // Cap the interval, so that a tiny rate can't cause an overflow.
                let interval = ((interval_secs * SECOND as f64) as Time).min(Time::MAX / 2);
                let next_due = due_at + interval;
                self.effects.push(Effect::Wake(next_due, Alarm::Arrival(next_due)));
            }
            Alarm::Retry(token) => {
                let client = client_index(token);
                if self.clients[client].is_latest_attempt(token) {
                    self.retry_on_next_node(client);
                }
            }
        }
    }

    /// Handles a node's response.
    pub(crate) fn on_response(&mut self, node: NodeId, token: u64, reply: Reply) {
        let client = client_index(token);
        let state = &mut self.clients[client];
        if !state.is_for_pending_request(token) {
            return; // the client is no longer waiting for this response
        }

        match reply {
            Reply::Status(_)
            | Reply::Inspected(_)
            | Reply::Recovery { .. }
            | Reply::Progress { .. }
            | Reply::Members(_)
            | Reply::Founding { .. }
            | Reply::Objection(_) => {}
            // The client has already retried the request and is waiting for the response to the later attempt.
            Reply::NotLeader { .. } | Reply::Busy | Reply::Unknown if !state.is_latest_attempt(token) => {}
            // Follow only one redirect, because two nodes may each believe that the other is the leader.
            Reply::NotLeader { leader: Some(leader) } if leader != node && !state.redirected => {
                state.target = leader;
                state.redirected = true;
                self.send_attempt(client);
            }
            // Try the next node after a short delay, by which time there may be a leader or less load.
            Reply::NotLeader { .. } | Reply::Busy | Reply::Unknown => {
                state.redirected = false;
                let delay = self.setting.timing.heartbeat.min(SECOND) / 5;
                self.effects.push(Effect::Wake(self.now + delay, Alarm::Retry(token)));
            }
            Reply::Done(Outcome::Opened(session)) => {
                state.session = Some(session);
                state.sequence = 0;
                state.pending = None;
                if self.has_started {
                    self.advance_client(client);
                }
            }
            Reply::Done(Outcome::Wrote(_)) => self.finish_operation(client, None),
            Reply::Done(Outcome::Found(found)) | Reply::Found(found) => {
                let Found::Value(value) = found else { return };
                self.finish_operation(client, Some(value.as_ref().map(write_number)));
            }
            // The command wasn't executed, or its outcome is no longer known. Continue with a new ID and a new session.
            Reply::Done(Outcome::Failed(_)) | Reply::Failed(_) => {
                let new_id = self.next_client_id();
                let state = &mut self.clients[client];
                state.id = new_id;
                state.session = None;
                state.redirected = false;
                self.open_session(client);
            }
        }
    }

    /// Handles a broken connection. The clients that were waiting for a response from `node` retry on another node.
    pub(crate) fn on_disconnect(&mut self, node: NodeId) {
        for client in 0..self.clients.len() {
            if *self.clients[client].current_target() == node && self.clients[client].pending.is_some() {
                self.retry_on_next_node(client);
            }
        }
    }

    fn open_session(&mut self, client: usize) {
        let request = Ask::Execute(Command::Open { nonce: self.rng.random() });
        self.send_new_request(client, PendingRequest { operation: None, request });
    }

    /// Assigns a region's queued operations to its free clients.
    fn drain_backlog(&mut self, region_index: usize) {
        while !self.backlog[region_index].is_empty() {
            let Some(client) = self.free_clients[region_index].pop_front() else { return };
            let due_at = self.backlog[region_index].pop_front().expect("it is not empty");
            self.start_operation(client, due_at);
        }
    }

    /// Gives a client its next operation. In an open loop, the client may have to wait until one is due.
    fn advance_client(&mut self, client: usize) {
        if let Some(key) = self.clients[client].final_reads.pop() {
            return self.submit_operation(client, key, &Action::get(), self.now);
        }

        let has_more_work = match self.setting.workload.arrivals {
            Arrivals::Closed => !self.is_stopped,
            Arrivals::Counted(limit) => !self.is_stopped && (self.operations.len() as u64) < limit,
            Arrivals::Poisson(_) | Arrivals::Constant(_) => {
                let region_index = self.clients[client].region_index;
                self.free_clients[region_index].push_back(client);
                return self.drain_backlog(region_index);
            }
        };
        if has_more_work {
            self.start_operation(client, self.now);
        }
    }

    /// Generates the workload's next operation, which was due at `due_at`, and makes `client` send it.
    fn start_operation(&mut self, client: usize, due_at: Time) {
        if !self.has_leader {
            self.clients[client].return_to_initial_target(self.now);
        }

        let key = self.keys.sample(client, self.clients[client].region_index, &mut self.rng);
        let kind = if self.rng.random_bool(self.setting.workload.reads / 100.0) { Kind::Get } else { Kind::Put };
        let (key, action) = self.generator.next(&key, kind, self.operations.len() as u64);
        self.submit_operation(client, key, &action, due_at);
    }

    /// Records an operation and sends the request for it.
    fn submit_operation(&mut self, client: usize, key: String, action: &Action, due_at: Time) {
        let index = self.operations.len();
        let read_mode = self.setting.workload.read;
        let Client { id, region_index, session, sequence, .. } = self.clients[client];
        let is_read = matches!(action, Action::Get { .. });
        let is_stale = is_read && read_mode == Reads::Stale && !self.in_final_reads;

        let request = match operation(&key, action) {
            KvOperation::Read(query) if is_stale => Ask::ReadStale(query),
            KvOperation::Read(query) if read_mode != Reads::Logged => Ask::Read(query),
            operation => {
                let session = session.expect("a client that sends commands has a session");
                self.clients[client].sequence += 1;
                self.operation_by_command.insert((session.0, sequence), index);
                Ask::Execute(Command::Do { session, sequence, acknowledged: sequence, operation })
            }
        };

        let region = self.setting.clients[region_index];
        let sent_at = self.now;
        let operation = Operation {
            client: id,
            place: region,
            key,
            reads: is_read,
            stale: is_stale,
            intended: due_at,
            sent: sent_at,
            ..Operation::default()
        };
        self.operations.push(operation);
        self.send_new_request(client, PendingRequest { operation: Some(index), request });
    }

    /// Records the response to a client's operation. For a read, `found` is the [result](Operation::found).
    fn finish_operation(&mut self, client: usize, found: Option<Option<u64>>) {
        self.clients[client].redirected = false;
        let Some(PendingRequest { operation: Some(index), .. }) = self.clients[client].pending.take() else { return };

        let operation = &mut self.operations[index];
        operation.answered = Some(self.now);
        operation.found = found.filter(|_| operation.reads);
        self.advance_client(client);
    }

    fn send_new_request(&mut self, client: usize, pending: PendingRequest) {
        self.clients[client].start_request(pending);
        self.send_attempt(client);
    }

    /// Sends a client's pending request to its current target, and sets an alarm for the retry.
    fn send_attempt(&mut self, client: usize) {
        let state = &mut self.clients[client];
        let region = self.setting.clients[state.region_index];
        let node = *state.current_target();
        let Some((token, request)) = state.next_attempt(client) else { return };
        self.effects.push(Effect::Send { region, node, token, request });

        let deadline = self.now.saturating_add(self.setting.timing.patience);
        self.effects.push(Effect::Wake(deadline, Alarm::Retry(token)));
    }

    fn retry_on_next_node(&mut self, client: usize) {
        let node_count = self.setting.nodes.len() as u8;
        let timeout = self.setting.timing.patience;
        self.clients[client].switch_to_next_node(node_count, self.now, timeout);
        self.send_attempt(client);
    }
}

/// Returns the number of the write that produced `value`. Every value starts with this number.
fn write_number(value: &Bytes) -> u64 {
    let digits = value.as_slice().iter().take_while(|byte| byte.is_ascii_digit());
    digits.fold(0, |number, digit| number * 10 + u64::from(digit - b'0'))
}

/// A key is renamed after this many uses, which keeps its history short and fast to check.
pub(crate) const MAX_USES_PER_KEY: u64 = 250;
/// A run with fewer operations than this needs too little memory to be worth checking.
const FIRST_MEMORY_CHECK: usize = 200_000;
