//! Finds the leader, and repeats each request until a node gives a final reply, or until the deadline.

use std::{
    collections::{BTreeMap, hash_map::RandomState},
    format,
    hash::BuildHasher,
    string::{String, ToString},
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};

use paxos_host::{
    belief::{Era, Fate, REPLACED},
    search::Search,
};
use paxos_members::Objection;
use paxos_node::{Address, ClientError, Connection, Mismatch};
use paxos_process::{NodeId, NodeSet};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout_at},
};

use super::{
    Config, Error,
    connections::{ConnectError, Connections},
    link::{Link, Own},
    patience::Patience,
    refusals::{Cause, Refusals},
    runtime::Runtime,
    survey::Limits,
};
use crate::{Ask, Command, Reply};

/// The nodes, the connections to them, and the node to ask first.
pub(super) struct Leader {
    connections: Connections,
    /// The node that needs no connection.
    own: Option<Own>,
    patience: Mutex<Patience>,
    search: Mutex<Search>,
    /// The task that asks for the members. It ends with this value, or with the runtime on which it was started.
    following: Mutex<Option<JoinHandle<()>>>,
    /// The cause of the last refused connection that had one.
    mismatch: Mutex<Option<Mismatch>>,
}

/// A final reply, after which the request is not repeated.
pub(super) struct FinalReply {
    pub(super) reply: Reply,
    /// The node that has replied.
    pub(super) node: NodeId,
    pub(super) link: Link,
    /// Whether an earlier attempt may have executed the command.
    pub(super) may_be_done: bool,
}

/// An attempt that has not given a final reply.
struct FailedAttempt {
    why: String,
    cause: Cause,
    may_be_done: bool,
    /// The leader, if the node has named it.
    leader: Option<NodeId>,
    /// Whether to ask the same node again.
    is_busy: bool,
}

impl Leader {
    pub(super) fn new(config: &Config, addresses: BTreeMap<NodeId, Address>, own: Option<Own>) -> Self {
        let first = own.as_ref().map(|own| &own.node).or(addresses.keys().next());
        let search = Mutex::new(Search::at(*first.expect("a cluster has a node")));
        let following = Mutex::default();
        Self {
            connections: Connections::new(config, addresses),
            own,
            patience: Mutex::new(Patience::new(config.attempt)),
            search,
            following,
            mismatch: Mutex::default(),
        }
    }

    pub(super) fn mismatch(&self) -> MutexGuard<'_, Option<Mismatch>> {
        self.mismatch.lock().expect("the lock is never poisoned")
    }

    /// Asks for the members from time to time, also while no caller has a request. Otherwise all nodes that the client
    /// knows could be gone at its next request.
    async fn follow(leader: Weak<Self>) {
        loop {
            sleep(BETWEEN_LOOKS).await;
            let Some(leader) = leader.upgrade() else { return };
            let first = leader.search().node();
            for node in [first].into_iter().chain(leader.connections.nodes().without(first)) {
                let deadline = Instant::now() + leader.patience().longest();
                if leader.attempt(node, &Ask::Members, deadline).await.is_ok() {
                    break;
                }
            }
        }
    }

    pub(super) fn era(&self) -> Era {
        self.connections.era()
    }

    /// The runtime of this client, if it does not use those of its callers.
    pub(super) fn runtime(&self) -> Option<&Runtime> {
        self.own.as_ref().map(|own| &own.runtime)
    }

    pub(super) fn stay(&self) {
        self.connections.stay();
    }

    fn search(&self) -> MutexGuard<'_, Search> {
        self.search.lock().expect("the lock is never poisoned")
    }

    /// Asks one node after the other, until there is a final reply or the deadline is reached.
    pub(super) async fn ask(self: &Arc<Self>, ask: &Ask, deadline: Instant) -> Result<FinalReply, Error> {
        Ok(self.ask_in(None, ask, deadline).await?.expect("only an era can end"))
    }

    /// The same for a request that no cluster of another `era` may get. `None` if this era has ended, and the request
    /// has had no effect.
    pub(super) async fn ask_in(
        self: &Arc<Self>,
        era: Option<Era>,
        ask: &Ask,
        deadline: Instant,
    ) -> Result<Option<FinalReply>, Error> {
        if let Ok(mut task) = self.following.lock()
            && task.as_ref().is_none_or(JoinHandle::is_finished)
        {
            let _entered = self.runtime().map(|runtime| runtime.handle.enter());
            *task = Some(tokio::spawn(Self::follow(Arc::downgrade(self))));
        }
        let mut may_be_done = false;
        let mut pause = SHORTEST;
        let mut redirects = 0;
        let mut refusals = Refusals::default();
        loop {
            let node = self.search().node();
            let begin = Instant::now();
            let link = self.link(node, deadline).await;
            let link_era = link.as_ref().map_or_else(|_| self.era(), Link::era);
            match era.map_or(Fate::Send, |era| Fate::of_write(era, link_era, may_be_done)) {
                Fate::Send => {}
                Fate::NewSession => return Ok(None),
                Fate::Unknown => return Err(Error::Unknown(REPLACED.into())),
            }
            let failed = match link {
                Ok(link) => match self.attempt_on(node, &link, ask, deadline).await {
                    Ok(reply) => {
                        self.patience().answered(begin.elapsed());
                        self.search().on_success();
                        return Ok(Some(FinalReply { reply, node, link, may_be_done }));
                    }
                    Err(failed) => failed,
                },
                Err(failed) => failed,
            };
            may_be_done |= failed.may_be_done && matches!(ask, Ask::Execute(_));
            if failed.leader.is_some_and(|leader| self.connections.misses(leader)) {
                let _ = self.attempt(node, &Ask::Members, deadline).await; // without an answer, the next node is asked
            }
            if !failed.is_busy {
                self.search().on_failure(node, failed.leader, self.connections.nodes());
            }
            if failed.may_be_done && matches!(ask, Ask::Execute(Command::Do { .. })) {
                refusals.may_have_reached(node);
            }
            let is_cut_short = deadline <= Instant::now() && begin.elapsed() < LONGEST;
            refusals.note(node, failed.cause, failed.why, is_cut_short);
            // Ask a named leader without a pause. But two nodes can name each other, so the number of redirects is
            // limited.
            if failed.leader.is_some_and(|leader| leader != node) && redirects < self.connections.nodes().len() {
                redirects += 1;
                if Instant::now() < deadline {
                    continue;
                }
            }
            redirects = 0;
            if deadline <= Instant::now() + pause || refusals.are_final(self.connections.nodes()) {
                let why = refusals.explain(self.connections.nodes());
                return Err(if may_be_done { Error::Unknown(why) } else { Error::NotDone(why) });
            }
            sleep(jitter(pause)).await;
            // A busy node needs relief. But an election ends soon, and the last pause adds to the delay of the request.
            pause = (pause + if failed.is_busy { pause } else { pause / 4 }).min(LONGEST);
        }
    }

    /// Asks this node, once.
    pub(super) async fn ask_node(&self, node: NodeId, ask: &Ask, deadline: Instant) -> Result<Reply, Error> {
        self.attempt(node, ask, deadline).await.map_err(|failed| failed.at(node))
    }

    /// Returns a link for several requests that must reach the node without a restart between them.
    pub(super) async fn link_to(&self, node: NodeId, deadline: Instant) -> Result<Link, Error> {
        self.link(node, deadline).await.map_err(|failed| failed.at(node))
    }

    /// Asks this node once, on this link. The outcome is unknown only for a change of members that the node may have
    /// proposed.
    pub(super) async fn ask_on(&self, node: NodeId, link: &Link, ask: &Ask, deadline: Instant) -> Result<Reply, Error> {
        self.attempt_on(node, link, ask, deadline).await.map_err(|failed| match ask {
            Ask::Change(_) if failed.may_be_done => Error::Unknown(failed.why),
            _ => failed.at(node),
        })
    }

    fn patience(&self) -> MutexGuard<'_, Patience> {
        self.patience.lock().expect("the lock is never poisoned")
    }

    async fn link(&self, node: NodeId, deadline: Instant) -> Result<Link, FailedAttempt> {
        let limit = self.patience().to_connect(node);
        let limits = Limits { node: limit, operation: deadline };
        let deadline = limits.deadline();
        let remote = |(connection, era)| Link::Remote(connection, era);
        let link = match &self.own {
            Some(own) if own.node == node => {
                let link = (own.find)().map(|send| Link::Own(send, self.era()));
                link.ok_or_else(|| ClientError::Unsent("the node is not running".into()).into())
            }
            Some(own) => own.runtime.enter(self.connections.get(node, limits)).await.map(remote),
            None => self.connections.get(node, limits).await.map(remote),
        };
        if link.is_err() && deadline <= Instant::now() {
            self.patience().missed_connection(node, limit);
        }
        if let Some(mismatch) = link.as_ref().err().and_then(|failed| failed.error.mismatch()) {
            *self.mismatch() = Some(mismatch);
        }
        link.map_err(|ConnectError { error, cause }| FailedAttempt { cause, ..FailedAttempt::of(&error, false) })
    }

    async fn attempt(&self, node: NodeId, ask: &Ask, deadline: Instant) -> Result<Reply, FailedAttempt> {
        self.attempt_on(node, &self.link(node, deadline).await?, ask, deadline).await
    }

    async fn attempt_on(
        &self,
        node: NodeId,
        link: &Link,
        ask: &Ask,
        deadline: Instant,
    ) -> Result<Reply, FailedAttempt> {
        let deadline = deadline.min(Instant::now() + self.patience().to_answer(node));
        let is_new = link.connection().is_some_and(|connection| connection.heard() == 0);
        let result = self.exchange(node, link, ask, deadline).await;
        if result.is_err() && deadline <= Instant::now() {
            // A node that has just connected is running. So it waits for its quorum, and the other nodes would do the
            // same.
            let nodes = if is_new { self.connections.nodes() } else { NodeSet::only(node) };
            self.patience().missed_answer(nodes);
        }
        result
    }

    async fn exchange(&self, node: NodeId, link: &Link, ask: &Ask, deadline: Instant) -> Result<Reply, FailedAttempt> {
        let failure = |error| FailedAttempt::of(&error, false);
        let connection = link.connection();
        // A node that reports its run knows these requests. The test would cost another handshake.
        if matches!(ask, Ask::Members | Ask::Change(_) | Ask::Founding)
            && connection.is_some_and(|connection| connection.fingerprint().run().is_none())
            && !self.connections.knows_members(node, deadline).await.map_err(failure)?
        {
            return Ok(Reply::Objection(Objection::Version(NodeSet::only(node))));
        }
        let reads = connection.map(Connection::heard);
        let answer = match timeout_at(deadline, link.ask(ask)).await {
            Ok(answer) => answer.map_err(|error| FailedAttempt::of(&error, error.is_unknown()))?,
            Err(_) => {
                if let Some(connection) = connection.filter(|connection| Some(connection.heard()) == reads) {
                    self.connections.leave(node, connection);
                }
                return Err(FailedAttempt::of(&ClientError::TimedOut, true));
            }
        };
        if let Reply::Members(report) = &answer {
            self.connections.follow(report, link.era());
        }
        let failed = |why: &str, may_be_done| FailedAttempt {
            why: why.into(),
            cause: Cause::Other,
            may_be_done,
            leader: None,
            is_busy: false,
        };
        match answer {
            Reply::NotLeader { leader } => {
                Err(FailedAttempt { leader, cause: Cause::NotLeader(leader), ..failed("not the leader", false) })
            }
            Reply::Busy => Err(FailedAttempt { is_busy: true, ..failed("the node is busy", false) }),
            // Usually it has lost its leadership, but stores without a leader send this reply too.
            Reply::Unknown => Err(failed("the node could not confirm the outcome", true)),
            Reply::Done(_)
            | Reply::Found(_)
            | Reply::Status(_)
            | Reply::Failed(_)
            | Reply::Inspected(_)
            | Reply::Recovery { .. }
            | Reply::Progress { .. }
            | Reply::Members(_)
            | Reply::Founding { .. }
            | Reply::Objection(_) => Ok(answer),
        }
    }
}

impl FailedAttempt {
    fn at(self, node: NodeId) -> Error {
        Error::NotDone(format!("{node}: {}", self.why))
    }

    fn of(error: &ClientError, may_be_done: bool) -> Self {
        Self {
            why: error.to_string(),
            cause: Cause::of(error),
            may_be_done,
            leader: None,
            is_busy: matches!(error, ClientError::Busy | ClientError::Withheld),
        }
    }
}

/// A random time between half of `pause` and all of it, so that clients do not repeat their requests all at once.
fn jitter(pause: Duration) -> Duration {
    let share = RandomState::new().hash_one(0) as u32;
    pause / 2 + (pause / 2).mul_f64(f64::from(share) / f64::from(u32::MAX))
}

/// The pause between two requests for the members.
const BETWEEN_LOOKS: Duration = Duration::from_secs(1);
/// The first pause between two attempts. Each further pause is longer.
const SHORTEST: Duration = Duration::from_millis(4);
/// The longest pause between two attempts.
const LONGEST: Duration = Duration::from_millis(250);
