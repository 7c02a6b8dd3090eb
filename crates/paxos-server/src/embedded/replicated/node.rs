//! Runs an embedded node on its own thread, sends it requests and waits for it to stop. This is the part of
//! `Replicated` that isn't generic over the state machine.
//!
//! The node's *store* is the replicated service that applies the log and holds the state. A *visit* runs a closure on
//! the node's thread with access to that state.

use std::{
    any::Any,
    cell::Cell,
    sync::{
        Arc, Mutex, Once,
        atomic::{AtomicU64, Ordering::SeqCst},
        mpsc,
    },
    thread,
    time::Duration,
};

use paxos_kv::{
    Ask, Reply, catch_panic,
    client::{AskOwn, Client, Runtime},
};
use paxos_messages::Slot;
use paxos_node::{AskError, ClientError};
use paxos_process::NodeId;
use tokio::{
    select,
    sync::{Mutex as AsyncMutex, oneshot, watch},
    time::{sleep, timeout},
};

use super::{
    Error,
    error_text::{adapt_advice, adapt_error},
    feed::{Feed, Reader},
    reports::{EmbeddedOwner, Phase, StoreStatus, wait_until_ended},
};
use crate::{
    NodeError,
    node::{monitor::Monitor, owner::StoreHandle, settings::Settings, suspension},
    operator::wire::WireRequest,
    os::ending::{ShutdownSignal, StopMode},
    start::host::Host,
};

/// A node that runs on its own threads. Dropping this value stops the node.
pub(super) struct EmbeddedNode {
    pub(super) id: NodeId,
    /// The name of the cluster.
    pub(super) cluster: String,
    pub(super) client: Client,
    /// Drives the connections and timers for all callers, because the callers' own runtimes may be idle.
    pub(super) runtime: Runtime,
    /// The current leader, as far as this node knows.
    pub(super) leader: watch::Receiver<Option<NodeId>>,
    /// Where the node is in its lifecycle.
    pub(super) phase: watch::Receiver<Phase>,
    pub(super) shutdown_signal: ShutdownSignal,
    /// Ensures that a graceful shutdown is requested only once.
    pub(super) shutdown_once: Once,
    /// The store's handle and progress.
    store_status: watch::Receiver<StoreStatus>,
    /// Whether the protocol has a leader at all.
    is_leader_based: bool,
    /// How long a read may take.
    read_timeout: Duration,
    /// Passes executed commands to their subscribers.
    feed: Arc<Feed>,
    slot_requests: Arc<SlotRequests>,
    /// Closes when the node has stopped. This is a blocking channel, because `drop` can't wait on an async one.
    exit_receiver: Mutex<mpsc::Receiver<()>>,
}

/// Lets concurrent reads share their requests to the leader for the current slot.
struct SlotRequests {
    /// How many requests have been started. Requests are numbered from 1.
    started_count: AtomicU64,
    /// The result of the last successful request. Locked while a request is in flight.
    last_result: AsyncMutex<SlotResult>,
}

/// The slot that the leader returned for a request.
struct SlotResult {
    /// The request's number, or 0 if no request has succeeded yet.
    request_number: u64,
    slot: Slot,
}

impl EmbeddedNode {
    /// Calls `run` on a new thread. Returns once the node has replayed its log, or has reported that it must wait for
    /// another machine.
    pub(super) async fn start(settings: Settings, run: fn(Host) -> Result<(), NodeError>) -> Result<Self, NodeError> {
        let node = Self::spawn(settings, run)?;
        let mut phase_receiver = node.phase.clone();
        let phase = phase_receiver.wait_for(|phase| !matches!(phase, Phase::Starting)).await.map(|phase| phase.clone());

        // The store only accepts a visit after it has replayed its log, and never does if the state machine panics. A
        // successful visit therefore shows that the node has started.
        if !matches!(phase, Ok(Phase::Waiting)) {
            while let Err(error) = node.visit(Slot(0), |_| ()).await {
                if let Error::Ended(reason) = error {
                    return Err(reason);
                }
                node.runtime.enter(async { sleep(STARTUP_POLL_INTERVAL).await }).await;
            }
        }

        Ok(node)
    }

    /// Spawns the node's thread and creates the client, without waiting for the node to start.
    fn spawn(settings: Settings, run: fn(Host) -> Result<(), NodeError>) -> Result<Self, NodeError> {
        let id = settings.id;
        let is_leader_based = settings.protocol.has_leader();
        let (nodes, config) = settings.for_bound_client();
        let runtime = Runtime::start(format!("{id} handle")).map_err(NodeError::from_thread_spawn)?;

        let feed = Arc::new(Feed::new());
        let shutdown_signal = ShutdownSignal::default();
        let (phase_sender, phase) = watch::channel(Phase::Starting);
        let (store_sender, store_status) = watch::channel(StoreStatus::default());
        let (leader_sender, leader) = watch::channel(None);
        let owner = EmbeddedOwner {
            phase: phase_sender.clone(),
            store: store_sender,
            leader: leader_sender,
            feed: Arc::clone(&feed),
            is_leader_based,
        };
        let host = Host { settings, shutdown: shutdown_signal.clone(), owner: Arc::new(owner) };

        // When the node stops, its thread publishes the reason and then closes the exit channel.
        let (exit_sender, exit_receiver) = mpsc::channel();
        let spawn_result = thread::Builder::new().name(format!("{id} host")).spawn(move || {
            let result = catch_panic(|| run(host)).map_err(NodeError::Panicked).flatten();
            phase_sender.send_replace(Phase::Ended(result.err().map_or(NodeError::Stopped, adapt_error)));
            drop(exit_sender);
        });
        spawn_result.map_err(NodeError::from_thread_spawn)?;

        // The client calls this node directly while its store is running, and reaches the other nodes over the network.
        let status_for_client = store_status.clone();
        let client = Client::in_process(nodes, &config, id, runtime.clone(), move || {
            let status = status_for_client.borrow();
            let handle = status.handle.clone()?;
            let monitor = status.monitor.clone();
            Some(Arc::new(move |request| submit_for_client(&*handle, &monitor, request)) as AskOwn)
        });

        Ok(Self {
            id,
            cluster: config.cluster,
            client,
            runtime,
            leader,
            phase,
            shutdown_signal,
            shutdown_once: Once::new(),
            store_status,
            is_leader_based,
            read_timeout: config.deadline,
            feed,
            slot_requests: Arc::new(SlotRequests {
                started_count: AtomicU64::new(0),
                last_result: AsyncMutex::new(SlotResult { request_number: 0, slot: Slot(0) }),
            }),
            exit_receiver: Mutex::new(exit_receiver),
        })
    }

    /// Waits until the node has stopped, and returns the reason.
    pub(super) async fn ended(&self) -> NodeError {
        wait_until_ended(&self.phase).await
    }

    fn ensure_not_stopped(&self) -> Result<(), NodeError> {
        if let Phase::Ended(reason) = &*self.phase.borrow() { Err(reason.clone()) } else { Ok(()) }
    }

    /// Fails if this node must not serve reads, because its state has diverged.
    pub(super) fn ensure_not_suspended(&self) -> Result<(), Error> {
        if self.store_status.borrow().monitor.is_suspended() {
            Err(Error::NotDone(suspension_reason()))
        } else {
            Ok(())
        }
    }

    /// Runs a request that modifies the state. If this node shuts down gracefully or is removed in the meantime, the
    /// request continues and the next leader completes it. If the node fails, the outcome is unknown.
    pub(super) async fn run_write<T>(
        &self,
        request: impl Future<Output = Result<T, impl Into<Error>>>,
    ) -> Result<T, Error> {
        self.ensure_not_stopped().map_err(Error::Ended)?;

        let node_failure = async {
            match self.ended().await {
                NodeError::Stopped | NodeError::Removed => None,
                failure => Some(failure),
            }
        };
        select! {
            biased;
            result = self.runtime.enter(request) => result.map_err(|error| self.explain_error(error.into())),
            Some(failure) = node_failure => Err(Error::Unknown(failure.to_string())),
        }
    }

    /// Runs a read-only request, and gives up when the timeout expires or the node stops.
    pub(super) async fn run_read<T>(&self, request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let timeout_error = |_| Error::NotDone(format!("{} didn't respond within {:?}", self.id, self.read_timeout));
        let timed_request = async { timeout(self.read_timeout, request).await.map_err(timeout_error)? };
        select! {
            biased;
            reason = self.ended() => Err(Error::Ended(reason)),
            result = self.runtime.enter(timed_request) => result.map_err(|error| self.explain_error(error)),
        }
    }

    /// Adapts the advice in a client's error for an embedded node, and adds the likely cause. The client only knows how
    /// its last attempt failed, whereas this node may know why.
    fn explain_error(&self, error: Error) -> Error {
        match error {
            Error::NotDone(reason) => {
                let cause = self.describe_obstacle().map(|obstacle| format!(". {} {obstacle}", self.id));
                Error::NotDone(adapt_advice(&reason) + &cause.unwrap_or_default())
            }
            Error::Unknown(reason) => Error::Unknown(adapt_advice(&reason)),
            error => error,
        }
    }

    /// Describes why this node can't serve requests, if it knows. The text completes a sentence that starts with the
    /// node's ID.
    fn describe_obstacle(&self) -> Option<&'static str> {
        let is_waiting = matches!(*self.phase.borrow(), Phase::Waiting);
        let is_leader_unknown = self.is_leader_based && self.leader.borrow().is_none();
        let store_status = self.store_status.borrow();

        if is_waiting {
            Some(
                "hasn't started yet, because it is waiting for `add_member` or `replace_member`, or for its host \
                 name to resolve",
            )
        } else if store_status.recovery.is_recovering() {
            Some(
                "has found no data, so it can't vote unless it recovers from other nodes, all of which must reply. \
                 If this is the first start of a new cluster, start all its nodes with `Start::NewCluster`",
            )
        } else if is_leader_unknown && store_status.applied == Slot(0) {
            Some(
                "doesn't know of a leader yet. A new cluster needs a quorum of nodes that were started with \
                 `Start::NewCluster`",
            )
        } else if is_leader_unknown {
            Some("doesn't know of a leader. Check that a quorum of nodes is running and that they can reach each other")
        } else {
            None
        }
    }

    /// Returns a slot that comes after every command that completed before this call.
    ///
    /// Concurrent reads share one request to the leader. A read can only use a request that started after the read did,
    /// because an earlier request could miss a completed command.
    pub(super) async fn current_slot(&self) -> Result<Slot, Error> {
        let client = self.client.clone();
        let slot_requests = Arc::clone(&self.slot_requests);
        let started_before_call = slot_requests.started_count.load(SeqCst);

        let request = async move {
            let mut last_result = slot_requests.last_result.lock().await;
            if last_result.request_number <= started_before_call {
                let request_number = slot_requests.started_count.fetch_add(1, SeqCst) + 1;
                *last_result = SlotResult { request_number, slot: client.current_slot().await? };
            }
            Ok(last_result.slot)
        };
        self.runtime.run(request).await
    }

    /// Returns a closure that subscribes to the feed, and gives back the new reader and the slot at which it starts.
    /// Call the closure on the node's thread, inside [`visit`](Self::visit).
    pub(super) fn subscribe_fn(&self) -> impl FnOnce() -> (Reader, Slot) + Send + use<> {
        let feed = Arc::clone(&self.feed);
        let store_status = self.store_status.clone();
        move || (feed.subscribe(), store_status.borrow().applied)
    }

    /// Sends a request to this node once it has applied all slots below `slot`, and waits for the response.
    pub(super) async fn send_request(&self, slot: Slot, request: WireRequest) -> Result<Reply, Error> {
        self.wait_for_store(slot)
            .await?
            .submit(request)
            .map_err(not_sent_error)?
            .await
            .map_err(|_| self.no_response_error())
    }

    /// Calls `visitor` with the store's state, on the node's thread, once the node has applied all slots below `slot`.
    pub(super) async fn visit<T: Send + 'static>(
        &self,
        slot: Slot,
        visitor: impl FnOnce(&dyn Any) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (result_sender, result_receiver) = oneshot::channel();
        let send_result = move |state: &dyn Any| {
            IS_NODE_THREAD.set(true);
            if !result_sender.is_closed() {
                let _ = result_sender.send(catch_panic(|| visitor(state))); // the caller may have stopped waiting
            }
        };

        self.wait_for_store(slot).await?.visit(Box::new(send_result)).map_err(not_sent_error)?;
        result_receiver.await.map_err(|_| self.no_response_error())?.map_err(Error::Panicked)
    }

    /// Waits until the store is running and has applied all slots below `slot`, and returns a handle to it.
    async fn wait_for_store(&self, slot: Slot) -> Result<Arc<dyn StoreHandle>, Error> {
        let mut store_status = self.store_status.clone();
        let caught_up = async {
            store_status.wait_for(|status| status.handle.is_some() && status.applied >= slot).await.ok()?.handle.clone()
        };
        select! {
            biased;
            Some(handle) = caught_up => Ok(handle),
            reason = self.ended() => Err(Error::Ended(reason)),
        }
    }

    /// The error for a request that the node accepted but dropped without responding.
    fn no_response_error(&self) -> Error {
        Error::NotDone(format!("{} is stopping or overloaded", self.id))
    }
}

/// Stops the node without a leadership transfer, and waits up to [`STOP_TIMEOUT`] for it to exit.
impl Drop for EmbeddedNode {
    fn drop(&mut self) {
        self.shutdown_signal.request(StopMode::Immediate);
        if !IS_NODE_THREAD.get()
            && let Ok(exit_receiver) = self.exit_receiver.get_mut()
        {
            let _ = exit_receiver.recv_timeout(STOP_TIMEOUT); // the node never sends, it only closes the channel
        }
    }
}

/// Submits a request from the handle's own client, which the node treats like one that arrives over the network.
fn submit_for_client(
    store: &dyn StoreHandle,
    monitor: &Monitor,
    request: Ask,
) -> Result<oneshot::Receiver<Reply>, ClientError> {
    if monitor.is_suspended() && suspension::needs_state(&request) {
        return Err(ClientError::Refused(suspension_reason()));
    }

    store.submit(request.into()).map_err(|error| match error {
        AskError::Busy => ClientError::Busy,
        error => ClientError::Unsent(error.to_string()),
    })
}

fn suspension_reason() -> String {
    suspension::rejection_reason(/* has_custom_machine */ true)
}

/// The error for a request that the node didn't accept.
fn not_sent_error(error: AskError) -> Error {
    Error::NotDone(error.to_string())
}

thread_local! {
    /// Whether this thread runs a node. A read's closure may own the last handle and drop it on the node's thread. In
    /// that case, `drop` must not block, because the node can't wait for itself to stop.
    static IS_NODE_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// How often to check whether a starting node has replayed its log.
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long `drop` waits for a node whose disk or state machine hangs.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
