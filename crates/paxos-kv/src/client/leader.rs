//! Routes a client's requests to the leader. Each request is retried until a node gives a final response or the
//! deadline passes.
//!
//! A [`Link`] is a channel to one node. An [`Era`] is the period during which the client talks to one cluster, and it
//! ends if another cluster replaces that one.

use std::{
    boxed::Box,
    collections::{BTreeMap, hash_map::RandomState},
    format,
    hash::BuildHasher,
    string::{String, ToString},
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};

use paxos_host::{
    leader_search::LeaderSearch,
    trust::{CLUSTER_REPLACED_ERROR, Era, WriteAction},
};
use paxos_node::{Address, ClientError, Connection, Mismatch};
use paxos_process::{NodeId, NodeSet};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout_at},
};

use super::{
    Config, Error,
    connections::{ConnectError, Connections},
    failures::{FailureKind, FailureLog},
    link::{Link, LocalNode},
    runtime::Runtime,
    survey::ConnectTimeouts,
    timeouts::AdaptiveTimeouts,
    type_check::{ClientTypes, TypeChecks},
};
use crate::{Ask, Command, Reply};

/// Sends requests to the nodes, and keeps track of which node to try first.
pub(super) struct Router {
    connections: Connections,
    /// The node that runs in this process, if any. It is reached without a connection.
    local_node: Option<LocalNode>,
    timeouts: Mutex<AdaptiveTimeouts>,
    search: Mutex<LeaderSearch>,
    /// The task that periodically refreshes the membership. It stops when the router is dropped, or when the runtime
    /// that it was spawned on shuts down.
    refresh_task: Mutex<Option<JoinHandle<()>>>,
    /// The most recent handshake mismatch for which a connection was rejected.
    last_mismatch: Mutex<Option<Mismatch>>,
    type_checks: TypeChecks,
}

/// A response that ends the retries.
pub(super) struct FinalReply {
    pub(super) reply: Reply,
    /// The node that responded.
    pub(super) node: NodeId,
    pub(super) link: Link,
    /// Whether an earlier attempt may have executed the command.
    pub(super) may_have_executed: bool,
}

/// An attempt that didn't produce a final response.
struct FailedAttempt {
    reason: String,
    kind: FailureKind,
    /// Whether the request may have taken effect anyway.
    may_have_executed: bool,
    /// The leader that the node redirected the client to, if any.
    leader_hint: Option<NodeId>,
    /// Whether the request failed because of overload. If so, it is retried on the same node.
    is_busy: bool,
}

impl Router {
    pub(super) fn new(config: &Config, addresses: BTreeMap<NodeId, Address>, local_node: Option<LocalNode>) -> Self {
        let first_node = local_node.as_ref().map(|local| &local.node).or(addresses.keys().next());
        let search = Mutex::new(LeaderSearch::starting_at(*first_node.expect("a cluster has a node")));

        Self {
            connections: Connections::new(config, addresses),
            local_node,
            timeouts: Mutex::new(AdaptiveTimeouts::new(config.attempt)),
            search,
            refresh_task: Mutex::default(),
            last_mismatch: Mutex::default(),
            type_checks: TypeChecks::default(),
        }
    }

    pub(super) fn last_mismatch(&self) -> MutexGuard<'_, Option<Mismatch>> {
        self.last_mismatch.lock().expect("the lock is never poisoned")
    }

    /// Requests the membership periodically, even while the client is idle. Otherwise, all the nodes that the client
    /// knows could be gone by the time of its next request.
    async fn refresh_members(router: Weak<Self>) {
        loop {
            sleep(MEMBERSHIP_REFRESH_INTERVAL).await;
            let Some(router) = router.upgrade() else { return };

            let first_node = router.search().next_node();
            for node in [first_node].into_iter().chain(router.connections.nodes().without(first_node)) {
                let deadline = Instant::now() + router.timeouts().max_timeout();
                if router.attempt(node, &Ask::Members, deadline).await.is_ok() {
                    break;
                }
            }
        }
    }

    pub(super) fn era(&self) -> Era {
        self.connections.era()
    }

    /// Returns the client's own runtime, or `None` if it uses its callers' runtimes.
    pub(super) fn runtime(&self) -> Option<&Runtime> {
        self.local_node.as_ref().map(|local| &local.runtime)
    }

    pub(super) fn pin_cluster(&self) {
        self.connections.pin_cluster();
    }

    fn search(&self) -> MutexGuard<'_, LeaderSearch> {
        self.search.lock().expect("the lock is never poisoned")
    }

    /// Sends a request to one node after another, until one gives a final response or the deadline passes.
    pub(super) async fn send(self: &Arc<Self>, request: &Ask, deadline: Instant) -> Result<FinalReply, Error> {
        self.send_with_types(request, None, deadline).await
    }

    /// Like [`send`](Self::send), but if `types` is given, fails rather than let a node misread the request.
    pub(super) async fn send_with_types(
        self: &Arc<Self>,
        request: &Ask,
        types: Option<ClientTypes>,
        deadline: Instant,
    ) -> Result<FinalReply, Error> {
        Ok(self.send_in_era(None, request, types, deadline).await?.expect("only an era can end"))
    }

    /// Like [`send_with_types`](Self::send_with_types), but if `era` is given, the request must never reach the cluster
    /// of another era. Returns `None` if the era has ended and the request had no effect.
    pub(super) async fn send_in_era(
        self: &Arc<Self>,
        era: Option<Era>,
        request: &Ask,
        types: Option<ClientTypes>,
        deadline: Instant,
    ) -> Result<Option<FinalReply>, Error> {
        // Start the refresh task, or restart it if it has stopped.
        if let Ok(mut task) = self.refresh_task.lock()
            && task.as_ref().is_none_or(JoinHandle::is_finished)
        {
            let _entered = self.runtime().map(|runtime| runtime.handle.enter());
            *task = Some(tokio::spawn(Self::refresh_members(Arc::downgrade(self))));
        }

        let mut may_have_executed = false;
        let mut backoff = INITIAL_BACKOFF;
        let mut redirect_count = 0;
        let mut failures = FailureLog::default();

        loop {
            let node = self.search().next_node();
            let start = Instant::now();
            let link = self.establish_link(node, deadline).await;

            // Make sure that a write isn't sent to a cluster that has replaced the one with its session.
            let link_era = link.as_ref().map_or_else(|_| self.era(), Link::era);
            match era.map_or(WriteAction::Send, |era| WriteAction::decide(era, link_era, may_have_executed)) {
                WriteAction::Send => {}
                WriteAction::RetryInNewSession => return Ok(None),
                WriteAction::ReportUnknown => return Err(Error::Unknown(CLUSTER_REPLACED_ERROR.into())),
            }

            let link = match (link, types) {
                (Ok(link), Some(types)) => self.check_types(node, &link, request, types, deadline).await.map(|()| link),
                (link, _) => link,
            };
            let failure = match link {
                Ok(link) => match self.attempt_on_link(node, &link, request, deadline).await {
                    Ok(reply) => {
                        self.timeouts().on_response(start.elapsed());
                        self.search().on_success();
                        return Ok(Some(FinalReply { reply, node, link, may_have_executed }));
                    }
                    Err(failure) => failure,
                },
                Err(failure) => failure,
            };
            may_have_executed |= failure.may_have_executed && matches!(request, Ask::Execute(_));

            // Decide which node to try next. If the client can't reach the hinted leader, ask for its address first.
            if failure.leader_hint.is_some_and(|leader| self.connections.needs_address(leader)) {
                let _ = self.attempt(node, &Ask::Members, deadline).await; // if this fails, the next node is tried
            }
            if !failure.is_busy {
                self.search().on_failure(node, failure.leader_hint, self.connections.nodes());
            }

            if failure.kind == FailureKind::DifferentTypes {
                return Err(if may_have_executed { Error::Unknown(failure.reason) } else { failure.into_error(node) });
            }

            // Record the failure for the error message.
            if failure.may_have_executed && matches!(request, Ask::Execute(Command::Do { .. })) {
                failures.record_possible_proposal(node);
            }
            // An attempt that started just before the deadline had no fair chance.
            let is_cut_short = Instant::now() >= deadline && start.elapsed() < MAX_BACKOFF;
            failures.record(node, failure.kind, failure.reason, is_cut_short);

            // Follow a redirect immediately. Two nodes can redirect to each other, so limit the number of consecutive
            // redirects.
            let is_redirect = failure.leader_hint.is_some_and(|leader| leader != node);
            if is_redirect && redirect_count < self.connections.nodes().len() {
                redirect_count += 1;
                if Instant::now() < deadline {
                    continue;
                }
            }
            redirect_count = 0;

            if Instant::now() + backoff >= deadline || failures.is_retry_pointless(self.connections.nodes()) {
                let reason = failures.explain(self.connections.nodes());
                return Err(if may_have_executed { Error::Unknown(reason) } else { Error::NotDone(reason) });
            }

            sleep(jitter(backoff)).await;
            // Double the backoff for a busy node, to relieve it. Otherwise increase it slowly, because an election ends
            // soon and the last backoff adds to the request's latency.
            let increase = if failure.is_busy { backoff } else { backoff / 4 };
            backoff = (backoff + increase).min(MAX_BACKOFF);
        }
    }

    /// Sends a request to `node` once, without retrying.
    pub(super) async fn send_to_node(&self, node: NodeId, request: &Ask, deadline: Instant) -> Result<Reply, Error> {
        self.attempt(node, request, deadline).await.map_err(|failure| failure.into_error(node))
    }

    /// Returns a link to `node`, for a series of requests between which the node must not restart.
    pub(super) async fn link_to(&self, node: NodeId, deadline: Instant) -> Result<Link, Error> {
        self.establish_link(node, deadline).await.map_err(|failure| failure.into_error(node))
    }

    /// Sends a request once on an existing link. The error is [`Error::Unknown`] only for a membership change that the
    /// node may have proposed.
    pub(super) async fn send_on_link(
        &self,
        node: NodeId,
        link: &Link,
        request: &Ask,
        deadline: Instant,
    ) -> Result<Reply, Error> {
        self.attempt_on_link(node, link, request, deadline).await.map_err(|failure| match request {
            Ask::Change(_) if failure.may_have_executed => Error::Unknown(failure.reason),
            _ => failure.into_error(node),
        })
    }

    /// Checks that `node` would read `request` as `types` define it, and that the same holds for its response.
    pub(super) async fn check_types_on_link(
        &self,
        node: NodeId,
        link: &Link,
        request: &Ask,
        types: ClientTypes,
        deadline: Instant,
    ) -> Result<(), Error> {
        self.check_types(node, link, request, types, deadline).await.map_err(|failure| failure.into_error(node))
    }

    /// Like [`check_types_on_link`](Self::check_types_on_link), as part of an attempt. The first check on a connection
    /// fetches the node's program.
    async fn check_types(
        &self,
        node: NodeId,
        link: &Link,
        request: &Ask,
        types: ClientTypes,
        deadline: Instant,
    ) -> Result<(), FailedAttempt> {
        let conflicts = if let Some(conflicts) = self.type_checks.find(node, link, types) {
            conflicts
        } else {
            // The box keeps this rare step out of every request's future.
            let reply = Box::pin(self.attempt_on_link(node, link, &types.program_request(), deadline)).await;
            let reply = reply.map_err(|failure| FailedAttempt { may_have_executed: false, ..failure })?;
            self.type_checks.compare(node, link, types, reply).map_err(|reason| FailedAttempt::new(&reason))?
        };

        let Some(difference) = conflicts.affecting(request) else { return Ok(()) };
        Err(FailedAttempt { kind: FailureKind::DifferentTypes, ..FailedAttempt::new(&types.explain(&difference)) })
    }

    fn timeouts(&self) -> MutexGuard<'_, AdaptiveTimeouts> {
        self.timeouts.lock().expect("the lock is never poisoned")
    }

    /// Returns a link to `node`, connecting if necessary. If connecting times out, the node gets more time in future.
    async fn establish_link(&self, node: NodeId, deadline: Instant) -> Result<Link, FailedAttempt> {
        let connect_timeout = self.timeouts().connect_timeout(node);
        let timeouts = ConnectTimeouts { per_node: connect_timeout, operation_deadline: deadline };
        let deadline = timeouts.deadline();

        let remote_link = |(connection, era)| Link::Remote(connection, era);
        let link = match &self.local_node {
            Some(local) if local.node == node => {
                let link = (local.find_sender)().map(|send| Link::Local(send, self.era()));
                link.ok_or_else(|| ClientError::Unsent("the node is not running".into()).into())
            }
            Some(local) => local.runtime.enter(self.connections.get_or_connect(node, timeouts)).await.map(remote_link),
            None => self.connections.get_or_connect(node, timeouts).await.map(remote_link),
        };

        if link.is_err() && Instant::now() >= deadline {
            self.timeouts().on_connect_timeout(node, connect_timeout);
        }
        if let Some(mismatch) = link.as_ref().err().and_then(|failure| failure.error.mismatch()) {
            *self.last_mismatch() = Some(mismatch);
        }

        let may_have_executed = false; // nothing has been sent
        link.map_err(|ConnectError { error, kind }| FailedAttempt {
            kind,
            ..FailedAttempt::from_error(&error, may_have_executed)
        })
    }

    /// Makes one attempt at `node`, connecting first if necessary.
    async fn attempt(&self, node: NodeId, request: &Ask, deadline: Instant) -> Result<Reply, FailedAttempt> {
        self.attempt_on_link(node, &self.establish_link(node, deadline).await?, request, deadline).await
    }

    /// Makes one attempt within the node's response timeout, and extends that timeout if it expires.
    async fn attempt_on_link(
        &self,
        node: NodeId,
        link: &Link,
        request: &Ask,
        deadline: Instant,
    ) -> Result<Reply, FailedAttempt> {
        let deadline = deadline.min(Instant::now() + self.timeouts().response_timeout(node));
        // `heard` counts how often data has arrived on the connection.
        let is_new_connection = link.connection().is_some_and(|connection| connection.heard() == 0);
        let result = self.exchange(node, link, request, deadline).await;

        if result.is_err() && Instant::now() >= deadline {
            // A node that has just accepted a connection is running, so it must be waiting for its quorum. The other
            // nodes would have to wait just as long.
            let slow_nodes = if is_new_connection { self.connections.nodes() } else { NodeSet::only(node) };
            self.timeouts().on_response_timeout(slow_nodes);
        }
        result
    }

    /// Sends a request and waits for the response. A response that calls for a retry counts as a failed attempt.
    async fn exchange(
        &self,
        node: NodeId,
        link: &Link,
        request: &Ask,
        deadline: Instant,
    ) -> Result<Reply, FailedAttempt> {
        let connection = link.connection();
        let receive_count_before = connection.map(Connection::heard);
        let reply = match timeout_at(deadline, link.send(request)).await {
            Ok(result) => result.map_err(|error| FailedAttempt::from_error(&error, error.is_unknown()))?,
            Err(_) => {
                // If no data at all has arrived, the connection may have been dropped silently.
                if let Some(connection) =
                    connection.filter(|connection| Some(connection.heard()) == receive_count_before)
                {
                    self.connections.discard(node, connection);
                }
                let may_have_executed = true;
                return Err(FailedAttempt::from_error(&ClientError::TimedOut, may_have_executed));
            }
        };

        if let Reply::Members(report) = &reply {
            self.connections.update_members(report, link.era());
        }

        let failure = FailedAttempt::new;
        match reply {
            Reply::NotLeader { leader } => Err(FailedAttempt {
                leader_hint: leader,
                kind: FailureKind::NotLeader(leader),
                ..failure("not the leader")
            }),
            Reply::Busy => Err(FailedAttempt { is_busy: true, ..failure("the node is busy") }),
            // This usually means that the node has lost its leadership, but leaderless stores send it too.
            Reply::Unknown => {
                Err(FailedAttempt { may_have_executed: true, ..failure("the node could not confirm the outcome") })
            }
            Reply::Done(_)
            | Reply::Found(_)
            | Reply::Status(_)
            | Reply::Failed(_)
            | Reply::Inspected(_)
            | Reply::Recovery { .. }
            | Reply::Progress { .. }
            | Reply::Members(_)
            | Reply::Founding { .. }
            | Reply::Objection(_) => Ok(reply),
        }
    }
}

impl FailedAttempt {
    /// Creates a failure after which the request has had no effect.
    fn new(reason: &str) -> Self {
        Self {
            reason: reason.into(),
            kind: FailureKind::Other,
            may_have_executed: false,
            leader_hint: None,
            is_busy: false,
        }
    }

    fn into_error(self, node: NodeId) -> Error {
        Error::NotDone(format!("{node}: {}", self.reason))
    }

    fn from_error(error: &ClientError, may_have_executed: bool) -> Self {
        Self {
            reason: error.to_string(),
            kind: FailureKind::from_error(error),
            may_have_executed,
            leader_hint: None,
            is_busy: matches!(error, ClientError::Busy | ClientError::Withheld),
        }
    }
}

/// Returns a random duration between half of `backoff` and all of it, so that clients don't all retry at once.
fn jitter(backoff: Duration) -> Duration {
    // Each `RandomState` has different keys, so hashing a constant gives a random number.
    let random = RandomState::new().hash_one(0) as u32;
    backoff / 2 + (backoff / 2).mul_f64(f64::from(random) / f64::from(u32::MAX))
}

/// How often the client requests the current membership.
const MEMBERSHIP_REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// The first delay between two attempts. Each later delay is longer.
const INITIAL_BACKOFF: Duration = Duration::from_millis(4);
/// The longest delay between two attempts.
const MAX_BACKOFF: Duration = Duration::from_millis(250);
