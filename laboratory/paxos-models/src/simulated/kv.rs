//! A cluster that keeps a key-value store. Each client has a session, in which it writes and reads a few keys. Usually
//! it asks the node that it believes to be the leader. The history of all clients is checked.
//!
//! The clients use only the outputs of the nodes, not their state. So any process with the requests and outputs of the
//! store can be tested.

mod client;
mod record;

use std::{
    collections::{BTreeMap, VecDeque},
    hash::Hash,
    time::Duration,
};

use paxos_judge::{Action, Call, End, Generator, Kind};
use paxos_kv::{Ask, Failure, Log, Options, Outcome, Output, Reply, Request, Service};
use paxos_messages::{Observed, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Invariant, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use self::{
    client::{Client, Doing, Task, answered},
    record::{LIST, Record},
};
use super::{Cluster, OPTIONS, Operator, random_node};
pub use record::Tally;

/// A cluster that keeps a store.
pub type Kv<F> = Cluster<F, KvLoad>;

/// A cluster of `nodes` nodes that keep a store. `make` creates each node, with `options`.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn kv<P, F>(nodes: u8, options: Options, make: F) -> Kv<impl Fn(NodeId, Quorums) -> P>
where
    F: Fn(NodeId, Quorums, Options) -> P,
{
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let mut cluster = Cluster::new(quorums, move |id, quorums| make(id, quorums, options), KvLoad::new);
    // `Validity` is checked only if each batch has one command. This invariant compares the chosen batches with the
    // requests of clients, and a client always requests a single command.
    //
    // The store does not report its reads to the invariant `FreshReads`. The check of the client history finds outdated
    // reads instead.
    cluster.invariants.retain(|invariant| options.batch_commands == 1 || *invariant != Invariant::Validity);
    cluster.adapt = |load, mix| {
        if !mix.aims.is_empty() {
            load.operator.aim(&mut load.rng);
        }
    };
    cluster
}

/// The correct processes for [`kv`]: the store on the log that `log` creates with [`OPTIONS`].
pub fn service<L: Log>(
    log: fn(NodeId, Quorums, paxos_multi::Options) -> L,
) -> impl Fn(NodeId, Quorums, Options) -> Service<L> + Copy {
    move |id, quorums, options| Service::new(log(id, quorums, OPTIONS), options)
}

/// The requests to the nodes, and the check of their answers.
#[derive(Clone, Debug)]
pub struct KvLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// During the faults, the maximum time between two calls of `ask`, in milliseconds.
    pace: u64,
    clients: Vec<Client>,
    /// The number of clients so far, and the number of operations of all clients.
    numbers: (u64, u64),
    generator: Generator,
    record: Record,
    mended: bool,
    /// The remaining operations at the end of the run, all for one client: a write, and a read of each key. `None`
    /// until the faults have ended and no client waits for an answer.
    last: Option<VecDeque<Task>>,
    /// The first slot that no node had applied when all operations of `last` had an answer. `None` before that.
    marked: Option<Slot>,
    /// The first slot that each node has not applied, as the node has reported since the faults ended.
    applied: BTreeMap<NodeId, Slot>,
    operator: Operator,
}

impl KvLoad {
    fn new(mut rng: ChaCha8Rng, members: NodeSet) -> Self {
        let (clients, pace) = (rng.random_range(3..=5), rng.random_range(2..=40));
        Self {
            rng,
            members,
            pace,
            clients: (1..=clients).map(Client::new).collect(),
            numbers: (clients, 0),
            generator: Generator::new(0, Some(RENAMED_AT)),
            record: Record::default(),
            mended: false,
            last: None,
            marked: None,
            applied: BTreeMap::new(),
            operator: Operator::default(),
        }
    }

    /// The client history. The outcome of operations that have not ended is unknown.
    #[must_use]
    pub fn history(&self) -> Vec<Call> {
        let open = self.clients.iter().filter_map(|client| client.call(End::Unknown));
        self.record.history.calls.iter().cloned().chain(open).collect()
    }

    /// Counts that show whether the faults have affected the clients.
    #[must_use]
    pub const fn tally(&self) -> Tally {
        Tally { undecided: self.record.history.undecided, ..self.record.tally }
    }

    /// The number of changes of the voters that were chosen and settled.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    /// Appends the requests of this moment to `requests`. Returns the time of the next call.
    fn ask_all(&mut self, now: Duration, requests: &mut Vec<(NodeId, Request)>) -> Duration {
        self.come_to_an_end();
        for position in 0..self.clients.len() {
            self.turn(position, now, requests);
        }
        let status = |node| (node, Request::client(STATUS, Ask::Status));
        if self.mended {
            requests.extend(self.members.iter().map(status));
            return now + Duration::from_millis(25);
        }
        if let Some(next) = self.operator.next(self.members, &mut self.rng) {
            let change = Request::client(CHANGE, Ask::Change(Box::new(next)));
            requests.extend(self.members.iter().map(|node| (node, change.clone())));
        }
        let [node, other] = [(); 2].map(|()| random_node(self.members, &mut self.rng));
        match self.rng.random_range(0..80) {
            0..8 => requests.push(status(node)),
            8 => requests.push((node, Request::Campaign)),
            9 => requests.push((node, Request::Transfer(other))),
            _ => {}
        }
        now + Duration::from_millis(self.rng.random_range(1..=self.pace))
    }

    /// Lets a client act, if it is time for this. The client begins an operation, sends its request or gives it up.
    fn turn(&mut self, position: usize, now: Duration, requests: &mut Vec<(NodeId, Request)>) {
        if self.clients[position].doing.is_none() {
            let Some(task) = self.choose(position) else { return };
            self.numbers.1 += 1;
            let (number, invoke) = (self.numbers.1, self.record.history.time(now));
            // A client never gives up the last operations: the cluster has recovered only when they have an answer.
            let patience = Duration::from_millis(self.rng.random_range(300..=3_000));
            let gives_up = if self.last.is_some() { Duration::MAX } else { now + patience };
            self.clients[position].begin(task, number, invoke, gives_up);
        }
        let Self { clients, rng, record, mended, members, .. } = self;
        let client = &mut clients[position];
        let Some(doing) = &client.doing else { return };
        if doing.gives_up <= now {
            self.replace(position);
        } else if doing.asks_again <= now {
            // Usually the client asks the node that answered last, or the leader that this node has named. Sometimes it
            // asks a random node instead. This can be a leader that does not know that it was replaced.
            let known = client.node.filter(|_| *mended || !rng.random_bool(STRAYS));
            let node = known.unwrap_or_else(|| random_node(*members, rng));
            if doing.is_asked() {
                record.tally.asked_again += 1;
            }
            let (token, ask) = client.ask(now + Duration::from_millis(rng.random_range(50..=300)));
            if *mended || !rng.random_bool(LOST) {
                requests.push((node, Request::client(token, ask)));
            }
        }
    }

    /// Selects the next operation of a client. `None` if the client has nothing to do now.
    fn choose(&mut self, position: usize) -> Option<Task> {
        if let Some(last) = &mut self.last {
            return if position == 0 { last.pop_front() } else { None };
        }
        if self.mended || self.rng.random_bool(0.3) {
            return None;
        }
        let key = KEYS[self.rng.random_range(0..KEYS.len())];
        let kind = match self.rng.random_range(0..10) {
            0..4 => Kind::Get,
            _ if key.starts_with(LIST) => Kind::Append,
            4..7 => Kind::Put,
            7..9 => Kind::CompareAndSwap,
            _ => Kind::Delete,
        };
        let (key, action) = self.generator.next(key, kind, self.numbers.1 + 1);
        Some(Task { key, action, through_log: self.rng.random_bool(0.3) })
    }

    /// After the faults, and as soon as no client waits for an answer, gives a new client the last operations of the
    /// run: a write, and then a read of every key. Sets `marked` when this client has all answers.
    fn come_to_an_end(&mut self) {
        if !self.mended || self.clients.iter().any(|client| client.doing.is_some()) {
            return;
        }
        match &self.last {
            None => {
                self.replace(0);
                let write = Task { key: self.record.a_list(), action: Action::append("last."), through_log: true };
                let keys = self.record.keys(&write.key);
                let read = |key| Task { key, action: Action::get(), through_log: false };
                self.last = Some([write].into_iter().chain(keys.into_iter().map(read)).collect());
            }
            Some(last) if last.is_empty() && self.marked.is_none() => self.marked = Some(Slot(self.record.next)),
            Some(_) => {}
        }
    }

    /// Replaces a client with a new one. If the old client still waits for an answer, the outcome of its operation
    /// stays unknown.
    fn replace(&mut self, position: usize) {
        self.numbers.0 += 1;
        let client = std::mem::replace(&mut self.clients[position], Client::new(self.numbers.0));
        self.record.ends(client.call(End::Unknown));
    }

    /// Delivers an answer to its client, unless the answer is lost or the client already has another one.
    fn hear(&mut self, now: Duration, id: NodeId, token: u64, reply: &Reply) {
        self.record.is_answered(token, reply);
        let Some(position) = self.clients.iter().position(|client| client.waits_for(token)) else { return };
        if !self.mended && self.rng.random_bool(LOST) {
            return;
        }
        let client = &mut self.clients[position];
        match reply {
            Reply::Done(Outcome::Opened(session)) => {
                client.opened(*session, !self.mended && self.rng.random_bool(LOST));
            }
            Reply::Done(Outcome::Failed(failure)) if failure.is_unknown() => {
                self.record.tally.expired += u64::from(*failure == Failure::SessionExpired);
                self.replace(position);
            }
            Reply::NotLeader { .. } | Reply::Busy
                if !self.mended && client.asks_first(token) && self.rng.random_bool(DISCOURAGED) =>
            {
                // The client has sent only this request, and the node has not executed it. So the client may use the
                // same sequence number for another operation.
                let end = End::Failed(self.record.history.time(now));
                self.record.ends(client.call(end));
                client.doing = None;
            }
            Reply::NotLeader { leader } => client.is_sent_on(token, *leader, now),
            Reply::Busy | Reply::Unknown => client.is_sent_on(token, None, now + SOON),
            _ => {
                let Some(Doing { task, .. }) = &client.doing else { return };
                let Some(action) = answered(&task.action, reply) else {
                    return self
                        .record
                        .history
                        .complain(format!("unexpected response to {:?}: {reply:?}", task.action));
                };
                self.generator.store(&task.key, &action);
                let end = End::Returned(self.record.history.time(now));
                let call = client.call(end).map(|call| Call { action, ..call });
                client.is_done(id);
                self.record.ends(call);
            }
        }
    }
}

impl<P: Observed<Request: From<Request>, Output = Output> + Clone + Hash> Load<P> for KvLoad {
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.operator.follow(world);
        let mut asked = Vec::new();
        let next = self.ask_all(now, &mut asked);
        requests.extend(asked.into_iter().map(|(node, request)| (node, request.into())));
        Some(next)
    }

    fn hand_over(&self, successor: NodeId) -> Option<P::Request> {
        Some(Request::Transfer(successor).into())
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        let Happening::Told(id, output) = happening else { return };
        match output {
            Output::Answer { token: STATUS, reply: Reply::Status(status) } => {
                if status.digest != 0 {
                    self.record.has_applied(*id, status.applied, status.digest);
                }
                if self.mended {
                    self.applied.insert(*id, status.applied);
                }
            }
            Output::Answer { token: CHANGE, .. } => {} // the operator reads the log instead
            Output::Answer { token, reply } => {
                if let Reply::Done(_) = reply {
                    self.record.tally.by.insert(*id);
                }
                self.hear(now, *id, *token, reply);
            }
            Output::Applied { slot, entry } => self.record.applied(*slot, entry),
            Output::Restored { .. } | Output::Leads { .. } | Output::Follows { .. } => {}
        }
    }

    fn mended(&mut self, _: Duration) {
        self.mended = true;
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        let Some((marked, nodes)) = self.marked.zip(self.operator.members(nodes)) else { return false };
        nodes.iter().all(|id| self.applied.get(&id).is_some_and(|applied| marked <= *applied))
    }

    fn complaint(&mut self, _: &World<P>) -> Option<String> {
        let history = self.history();
        self.record.complaint(&history)
    }
}

/// The token of all status requests. They can share it, because the load only needs to know which node has answered.
const STATUS: u64 = 0;
/// The token of all changes of members.
const CHANGE: u64 = 1 << 63;

/// The probability that a request or an answer is lost between a client and a node. It is also the probability that a
/// client pauses after it has opened its session, until the session has expired.
const LOST: f64 = 0.05;

/// The probability that a client asks a random node, although it knows which node to ask.
const STRAYS: f64 = 0.3;

/// The probability that a client gives up an operation if the first answer is that the node has not executed it.
const DISCOURAGED: f64 = 0.1;

/// The time that a client waits before it asks again, if a node is busy or does not know the outcome.
const SOON: Duration = Duration::from_millis(20);

/// The keys. Clients only append to the lists.
const KEYS: [&str; 4] = ["list1", "list2", "key1", "key2"];

/// After 300 operations on a key, a new key replaces it: after `key1.0` comes `key1.1`. The checker must check all
/// operations on a key together. With many more operations, this would take too long.
const RENAMED_AT: u64 = 301;
