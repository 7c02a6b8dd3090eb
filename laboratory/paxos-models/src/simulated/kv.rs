//! A simulated cluster that runs the key-value store. Each client opens a session and uses it to read and write a few
//! keys, usually at the node that it believes is the leader. The clients' history is checked at the end of the run.
//!
//! The clients see only the nodes' outputs and never their state, so they can test any process that has the store's
//! requests and outputs. Each client request carries a *token*, which the node returns in its response.

mod client;
mod observations;

use std::{
    collections::{BTreeMap, VecDeque},
    hash::Hash,
    time::Duration,
};

use paxos_judge::{Action, Call, End, Generator, Kind};
use paxos_kv::{Ask, Failure, Log, Options, Outcome, Output, Reply, Request, Service};
use paxos_messages::{Observed, Slot, Tunable, Tuning};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Invariant, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use self::{
    client::{Client, PendingOperation, Task, with_result},
    observations::{LIST_KEY_PREFIX, Observations},
};
use super::{Cluster, OPTIONS, Operator, random_node};
pub use observations::Tally;

/// A cluster that runs the key-value store.
pub type Kv<F> = Cluster<F, KvLoad>;

/// Creates a key-value store cluster of `nodes` nodes. `make` creates each node with the given `options`.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn kv<P, F>(nodes: u8, options: Options, make: F) -> Kv<impl Fn(NodeId, Quorums) -> P>
where
    F: Fn(NodeId, Quorums, Options) -> P,
{
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let mut cluster = Cluster::new(quorums, move |id, quorums| make(id, quorums, options), KvLoad::new);

    // The `Validity` invariant compares the chosen batches with the clients' requests, which always contain a single
    // command. It is therefore checked only if a batch holds one command.
    //
    // The store doesn't report its reads to the `FreshReads` invariant. The linearizability check finds stale reads
    // instead.
    cluster.invariants.retain(|invariant| options.batch_commands == 1 || *invariant != Invariant::Validity);

    // In runs with targeted faults, which wait for a rare moment to strike, the operator picks a strategy for
    // its membership changes.
    cluster.adapt = |load, mix| {
        if !mix.targeted_faults.is_empty() {
            load.operator.pick_strategy(&mut load.rng);
        }
    };

    cluster
}

/// Returns a `make` function for [`kv`] that creates correct nodes. Each runs the store on a log that `make_log`
/// creates with [`OPTIONS`]. Both the store and the log get [`Tuning::NONE`].
pub fn service<L: Log + Tunable>(
    make_log: fn(NodeId, Quorums, paxos_multi::Options) -> L,
) -> impl Fn(NodeId, Quorums, Options) -> Service<L> + Copy {
    move |id, quorums, options| Service::new(make_log(id, quorums, OPTIONS), options).tuned(Tuning::NONE)
}

/// The workload for a [`Kv`] cluster, which also checks the responses.
///
/// After the faults end, one client appends a value and reads every key. The cluster has recovered once every running
/// member has applied all the slots that any node had applied when that client finished.
#[derive(Clone, Debug)]
pub struct KvLoad {
    rng: ChaCha8Rng,
    /// The initial members and the spare nodes.
    nodes: NodeSet,
    /// The maximum interval between polls of this workload while faults are being injected.
    max_interval_ms: u64,
    clients: Vec<Client>,
    /// The number of clients created so far, including those that have been replaced.
    client_count: u64,
    /// The number of operations that all clients have started so far.
    operation_count: u64,
    generator: Generator,
    observations: Observations,
    faults_ended: bool,
    /// The remaining operations that one client performs to end the run: a write, and then a read of each key. `None`
    /// until the faults have ended and all clients are idle.
    final_tasks: Option<VecDeque<Task>>,
    /// The first slot that no node had applied when the final tasks finished, or `None` until then.
    recovery_slot: Option<Slot>,
    /// Each node's first unapplied slot, as reported since the faults ended.
    applied: BTreeMap<NodeId, Slot>,
    /// The simulated operator, which requests membership changes.
    operator: Operator,
}

impl KvLoad {
    fn new(mut rng: ChaCha8Rng, nodes: NodeSet) -> Self {
        let client_count = rng.random_range(3..=5);
        let max_interval_ms = rng.random_range(2..=40);
        Self {
            rng,
            nodes,
            max_interval_ms,
            clients: (1..=client_count).map(Client::new).collect(),
            client_count,
            operation_count: 0,
            generator: Generator::new(0, Some(KEY_RENAME_THRESHOLD)),
            observations: Observations::default(),
            faults_ended: false,
            final_tasks: None,
            recovery_slot: None,
            applied: BTreeMap::new(),
            operator: Operator::default(),
        }
    }

    /// Returns the client history. Operations that are still pending have an unknown outcome.
    #[must_use]
    pub fn history(&self) -> Vec<Call> {
        let pending_calls = self.clients.iter().filter_map(|client| client.to_call(End::Unknown));
        self.observations.history.calls.iter().cloned().chain(pending_calls).collect()
    }

    /// Returns the counts that show whether the faults have affected the clients.
    #[must_use]
    pub const fn tally(&self) -> Tally {
        Tally { undecided: self.observations.history.undecided_count, ..self.observations.tally }
    }

    /// Returns the number of changes to the set of voters that were completed.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    /// Appends the requests to make at `now`, and returns the time at which to call this again.
    fn generate_requests(&mut self, now: Duration, requests: &mut Vec<(NodeId, Request)>) -> Duration {
        self.advance_final_phase();
        for index in 0..self.clients.len() {
            self.step_client(index, now, requests);
        }

        let status_request = |node| (node, Request::client(STATUS_TOKEN, Ask::Status));
        if self.faults_ended {
            requests.extend(self.nodes.iter().map(status_request));
            return now + Duration::from_millis(25);
        }

        if let Some(new_members) = self.operator.next(self.nodes, &mut self.rng) {
            let change = Request::client(MEMBERSHIP_TOKEN, Ask::Change(Box::new(new_members)));
            requests.extend(self.nodes.iter().map(|node| (node, change.clone())));
        }

        // Occasionally request a node's status, a campaign or a leadership transfer.
        let node = random_node(self.nodes, &mut self.rng);
        let successor = random_node(self.nodes, &mut self.rng);
        match self.rng.random_range(0..80) {
            0..8 => requests.push(status_request(node)),
            8 => requests.push((node, Request::Campaign)),
            9 => requests.push((node, Request::Transfer(successor))),
            _ => {}
        }
        now + Duration::from_millis(self.rng.random_range(1..=self.max_interval_ms))
    }

    /// Starts an operation if the client is idle. Then abandons the operation if its deadline has passed, or otherwise
    /// sends its request if an attempt is due.
    fn step_client(&mut self, index: usize, now: Duration, requests: &mut Vec<(NodeId, Request)>) {
        if self.clients[index].pending.is_none() {
            let Some(task) = self.next_task(index) else { return };
            self.operation_count += 1;
            let invoke = self.observations.history.next_timestamp(now);

            // The final tasks have no deadline, because the cluster hasn't recovered until they finish.
            let timeout = Duration::from_millis(self.rng.random_range(300..=3_000));
            let deadline = if self.final_tasks.is_some() { Duration::MAX } else { now + timeout };
            self.clients[index].start(task, self.operation_count, invoke, deadline);
        }

        let Self { clients, rng, observations, faults_ended, nodes, .. } = self;
        let client = &mut clients[index];
        let Some(pending) = &client.pending else { return };
        if now >= pending.deadline {
            return self.replace_client(index);
        }
        if now < pending.retry_at {
            return;
        }

        // The client usually contacts the node that completed its last operation, or the leader that it was
        // redirected to. During the faults, it sometimes picks a random node instead, which may be a deposed
        // leader.
        let node = match client.next_node {
            Some(known_node) if *faults_ended || !rng.random_bool(RANDOM_NODE_PROBABILITY) => known_node,
            _ => random_node(*nodes, rng),
        };
        if pending.was_sent() {
            observations.tally.retries += 1;
        }

        let retry_at = now + Duration::from_millis(rng.random_range(50..=300));
        let (token, payload) = client.next_attempt(retry_at);
        let is_lost = !*faults_ended && rng.random_bool(LOSS_PROBABILITY);
        if !is_lost {
            requests.push((node, Request::client(token, payload)));
        }
    }

    /// Picks a client's next operation, or returns `None` if the client stays idle for now.
    fn next_task(&mut self, index: usize) -> Option<Task> {
        if let Some(final_tasks) = &mut self.final_tasks {
            return if index == 0 { final_tasks.pop_front() } else { None };
        }
        if self.faults_ended || self.rng.random_bool(IDLE_PROBABILITY) {
            return None;
        }

        let key = KEYS[self.rng.random_range(0..KEYS.len())];
        let kind = match self.rng.random_range(0..10) {
            0..4 => Kind::Get,
            _ if key.starts_with(LIST_KEY_PREFIX) => Kind::Append,
            4..7 => Kind::Put,
            7..9 => Kind::CompareAndSwap,
            _ => Kind::Delete,
        };

        let (key, action) = self.generator.next(key, kind, self.operation_count + 1);
        Some(Task { key, action, through_log: self.rng.random_bool(LOGGED_READ_PROBABILITY) })
    }

    /// Advances the final phase of the run, once the faults have ended and all clients are idle. The first step gives a
    /// new client the final tasks. When it has completed them, the second step sets `recovery_slot`.
    fn advance_final_phase(&mut self) {
        if !self.faults_ended || self.clients.iter().any(|client| client.pending.is_some()) {
            return;
        }

        match &self.final_tasks {
            None => {
                self.replace_client(0);
                let write = Task {
                    key: self.observations.latest_list_key(),
                    action: Action::append("last."),
                    through_log: true,
                };

                let keys = self.observations.keys(&write.key);
                let read = |key| Task { key, action: Action::get(), through_log: false };
                self.final_tasks = Some(std::iter::once(write).chain(keys.into_iter().map(read)).collect());
            }
            Some(tasks) if tasks.is_empty() && self.recovery_slot.is_none() => {
                self.recovery_slot = Some(Slot(self.observations.first_unapplied_slot));
            }
            Some(_) => {}
        }
    }

    /// Replaces a client with a new one. If the old client has a pending operation, its outcome stays unknown.
    fn replace_client(&mut self, index: usize) {
        self.client_count += 1;
        let old_client = std::mem::replace(&mut self.clients[index], Client::new(self.client_count));
        self.observations.finish_call(old_client.to_call(End::Unknown));
    }

    /// Checks a response from node `id` and delivers it to its client, unless the response is lost or the client is no
    /// longer waiting for it.
    fn on_response(&mut self, now: Duration, id: NodeId, token: u64, reply: &Reply) {
        self.observations.check_response(token, reply);
        let Some(index) = self.clients.iter().position(|client| client.is_waiting_for(token)) else { return };
        if !self.faults_ended && self.rng.random_bool(LOSS_PROBABILITY) {
            return;
        }

        let client = &mut self.clients[index];
        match reply {
            Reply::Done(Outcome::Opened(session)) => {
                let has_expired = !self.faults_ended && self.rng.random_bool(SESSION_EXPIRY_PROBABILITY);
                client.on_session_opened(*session, has_expired);
            }
            Reply::Done(Outcome::Failed(failure)) if failure.is_unknown() => {
                self.observations.tally.expired += u64::from(*failure == Failure::SessionExpired);
                self.replace_client(index);
            }
            Reply::NotLeader { .. } | Reply::Busy
                if !self.faults_ended && client.is_only_attempt(token) && self.rng.random_bool(ABANDON_PROBABILITY) =>
            {
                // This was the client's only attempt and the node didn't execute it, so the client can reuse the
                // sequence number for another operation.
                let end = End::Failed(self.observations.history.next_timestamp(now));
                self.observations.finish_call(client.to_call(end));
                client.pending = None;
            }
            Reply::NotLeader { leader } => client.schedule_retry(token, *leader, now),
            Reply::Busy | Reply::Unknown => client.schedule_retry(token, None, now + RETRY_DELAY),
            _ => {
                let Some(PendingOperation { task, .. }) = &client.pending else { return };
                let Some(action) = with_result(&task.action, reply) else {
                    let problem = format!("unexpected response to {:?}: {reply:?}", task.action);
                    return self.observations.history.report_problem(problem);
                };

                self.generator.store(&task.key, &action);
                let end = End::Returned(self.observations.history.next_timestamp(now));
                let call = client.to_call(end).map(|call| Call { action, ..call });
                client.complete(id);
                self.observations.finish_call(call);
            }
        }
    }
}

impl<P: Observed<Request: From<Request>, Output = Output> + Clone + Hash> Load<P> for KvLoad {
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.operator.follow(world);
        let mut store_requests = Vec::new();
        let next_poll_at = self.generate_requests(now, &mut store_requests);
        requests.extend(store_requests.into_iter().map(|(node, request)| (node, request.into())));
        Some(next_poll_at)
    }

    fn transfer_request(&self, successor: NodeId) -> Option<P::Request> {
        Some(Request::Transfer(successor).into())
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        let Happening::Told(id, output) = happening else { return };
        match output {
            Output::Answer { token: STATUS_TOKEN, reply: Reply::Status(status) } => {
                // A digest of 0 means that the node has no digest to report.
                if status.digest != 0 {
                    self.observations.check_digest(*id, status.applied, status.digest);
                }
                if self.faults_ended {
                    self.applied.insert(*id, status.applied);
                }
            }
            Output::Answer { token: MEMBERSHIP_TOKEN, .. } => {} // the operator follows the log instead
            Output::Answer { token, reply } => {
                if let Reply::Done(_) = reply {
                    self.observations.tally.responding_nodes.insert(*id);
                }
                self.on_response(now, *id, *token, reply);
            }
            Output::Applied { slot, entry } => self.observations.on_applied(*slot, entry),
            Output::Restored { .. } | Output::Leads { .. } | Output::Follows { .. } => {}
        }
    }

    fn on_faults_end(&mut self, _: Duration) {
        self.faults_ended = true;
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        let Some(recovery_slot) = self.recovery_slot else { return false };
        let Some(members) = self.operator.members(nodes) else { return false };
        members.iter().all(|id| self.applied.get(&id).is_some_and(|applied| *applied >= recovery_slot))
    }

    fn failure(&mut self, _: &World<P>) -> Option<String> {
        let history = self.history();
        self.observations.find_problem(&history)
    }
}

/// The token for all status requests. They can share one, because the workload only needs to know which node responded.
const STATUS_TOKEN: u64 = 0;
/// The token for all membership change requests.
const MEMBERSHIP_TOKEN: u64 = 1 << 63;

/// The probability that a request or response is lost between a client and a node.
const LOSS_PROBABILITY: f64 = 0.05;

/// The probability that a client's new session expires before its first use.
const SESSION_EXPIRY_PROBABILITY: f64 = 0.05;

/// The probability that an idle client stays idle until the next poll.
const IDLE_PROBABILITY: f64 = 0.3;

/// The probability that a read goes through the log, like a write.
const LOGGED_READ_PROBABILITY: f64 = 0.3;

/// The probability that a client contacts a random node even though it knows which one to use.
const RANDOM_NODE_PROBABILITY: f64 = 0.3;

/// The probability that a client abandons an operation when its first attempt is rejected without being executed.
const ABANDON_PROBABILITY: f64 = 0.1;

/// How long a client waits before retrying when a node is busy or doesn't know the outcome.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// The keys that clients use. Appends are the only writes to the two lists.
const KEYS: [&str; 4] = ["list1", "list2", "key1", "key2"];

/// A key is renamed at every 301st use, so `key1.0` is followed by `key1.1`. The linearizability checker has to
/// consider all operations on a key together, which would take too long with many more of them.
const KEY_RENAME_THRESHOLD: u64 = 301;
