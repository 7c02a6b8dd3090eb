//! Runs an embedded node on a thread, and waits for it. This part of `Replicated` does not depend on the state machine.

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
use paxos_node::AskError;
use paxos_process::NodeId;
use tokio::{
    select,
    sync::{Mutex as AsyncMutex, oneshot, watch},
    time::{sleep, timeout},
};

use super::{
    Error,
    feed::{Feed, Reader},
    reports::{Phase, Reports, Store, ended},
    wording::{for_handle, node_error},
};
use crate::{
    NodeError,
    node::{owner::StoreHandle, settings::Settings},
    operator::wire::WireRequest,
    os::ending::{ShutdownSignal, StopMode},
    start::host::Host,
};

/// A node on threads of its own. It stops when this value is dropped.
pub(super) struct EmbeddedNode {
    pub(super) id: NodeId,
    pub(super) cluster: String,
    pub(super) client: Client,
    /// Has the connections and timers of all callers, whose own runtimes may be idle.
    pub(super) runtime: Runtime,
    pub(super) leader: watch::Receiver<Option<NodeId>>,
    pub(super) phase: watch::Receiver<Phase>,
    pub(super) stopping: ShutdownSignal,
    pub(super) shutdown: Once,
    store: watch::Receiver<Store>,
    has_leader: bool,
    deadline: Duration,
    feed: Arc<Feed>,
    slots: Arc<SlotRequests>,
    /// Closes when the node has ended. `drop` cannot wait for an async channel.
    running: Mutex<mpsc::Receiver<()>>,
}

/// The requests for the current slot.
struct SlotRequests {
    /// The number of requests that have begun.
    begun: AtomicU64,
    /// The number and the result of the last successful one. It is locked during a request.
    last: AsyncMutex<(u64, Slot)>,
}

impl EmbeddedNode {
    /// Calls `run` on a new thread, and waits until the node has read its log, or must wait for another machine.
    pub(super) async fn start(settings: Settings, run: fn(Host) -> Result<(), NodeError>) -> Result<Self, NodeError> {
        let node = Self::spawn(settings, run)?;
        let mut phase = node.phase.clone();
        let phase = phase.wait_for(|phase| !matches!(phase, Phase::Starts)).await.map(|phase| phase.clone());
        // A store gets its first visit after its log is replayed, and none if the state machine panics.
        if !matches!(phase, Ok(Phase::Waits)) {
            while let Err(error) = node.visit(Slot(0), |_| ()).await {
                if let Error::Ended(why) = error {
                    return Err(why);
                }
                node.runtime.enter(async { sleep(PAUSE).await }).await;
            }
        }
        Ok(node)
    }

    fn spawn(settings: Settings, run: fn(Host) -> Result<(), NodeError>) -> Result<Self, NodeError> {
        let (id, has_leader) = (settings.id, settings.protocol.has_leader());
        let (nodes, config) = settings.for_bound_client();
        let runtime = Runtime::start(format!("{id} handle")).map_err(NodeError::from_thread_spawn)?;
        let feed = Arc::new(Feed::new());
        let stopping = ShutdownSignal::default();
        let phase = watch::channel(Phase::Starts);
        let store = watch::channel(Store::default());
        let leader = watch::channel(None);
        let reports =
            Reports { phase: phase.0.clone(), store: store.0, leader: leader.0, feed: Arc::clone(&feed), has_leader };
        let host = Host { settings, stopping: stopping.clone(), owner: Arc::new(reports) };
        let (runs, running) = mpsc::channel();
        let spawned = thread::Builder::new().name(format!("{id} host")).spawn(move || {
            let ended = catch_panic(|| run(host)).map_err(NodeError::Panicked).flatten();
            phase.0.send_replace(Phase::Ended(ended.err().map_or(NodeError::Stopped, node_error)));
            drop(runs);
        });
        spawned.map_err(NodeError::from_thread_spawn)?;
        let own = store.1.clone();
        let client = Client::beside(nodes, &config, id, runtime.clone(), move || {
            let access = own.borrow().access.clone()?;
            Some(Arc::new(move |ask: Ask| access.submit(ask.into())) as AskOwn)
        });
        Ok(Self {
            id,
            cluster: config.cluster,
            client,
            runtime,
            leader: leader.1,
            phase: phase.1,
            stopping,
            shutdown: Once::new(),
            store: store.1,
            has_leader,
            deadline: config.deadline,
            feed,
            slots: Arc::new(SlotRequests { begun: AtomicU64::new(0), last: AsyncMutex::new((0, Slot(0))) }),
            running: Mutex::new(running),
        })
    }

    pub(super) async fn ended(&self) -> NodeError {
        ended(&self.phase).await
    }

    fn check(&self) -> Result<(), NodeError> {
        if let Phase::Ended(why) = &*self.phase.borrow() { Err(why.clone()) } else { Ok(()) }
    }

    /// Runs a request that changes something. If this node leaves in order meanwhile, the next leader completes it.
    pub(super) async fn writing<T>(
        &self,
        request: impl Future<Output = Result<T, impl Into<Error>>>,
    ) -> Result<T, Error> {
        self.check().map_err(Error::Ended)?;
        let failed =
            async { Some(self.ended().await).filter(|why| !matches!(why, NodeError::Stopped | NodeError::Removed)) };
        select! {
            biased;
            result = self.runtime.enter(request) => result.map_err(|error| self.explained(error.into())),
            Some(why) = failed => Err(Error::Unknown(why.to_string())),
        }
    }

    /// Runs a request that changes nothing, until the deadline or the end of the node.
    pub(super) async fn reading<T>(&self, request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let late = |_| Error::NotDone(format!("{} didn't respond within {:?}", self.id, self.deadline));
        let request = async { timeout(self.deadline, request).await.map_err(late)? };
        select! {
            biased;
            why = self.ended() => Err(Error::Ended(why)),
            result = self.runtime.enter(request) => result.map_err(|error| self.explained(error)),
        }
    }

    /// The client only knows how its last attempt has failed. This node may know why.
    fn explained(&self, error: Error) -> Error {
        match error {
            Error::NotDone(why) => {
                let cause = self.obstacle().map(|obstacle| format!(". {} {obstacle}", self.id));
                Error::NotDone(for_handle(&why) + &cause.unwrap_or_default())
            }
            Error::Unknown(why) => Error::Unknown(for_handle(&why)),
            error => error,
        }
    }

    /// Why this node cannot serve requests, as the rest of a sentence that begins with the node.
    fn obstacle(&self) -> Option<&'static str> {
        let waits = matches!(*self.phase.borrow(), Phase::Waits);
        let has_no_leader = self.has_leader && self.leader.borrow().is_none();
        let store = self.store.borrow();
        if waits {
            Some(
                "hasn't started yet, because it is waiting for `add_member` or `replace_member`, or for its host \
                 name to resolve",
            )
        } else if store.recovery.is_recovering() {
            Some(
                "has found no data, so it can't vote unless it recovers from other nodes, all of which must reply. \
                 If this is the first start of a new cluster, start all its nodes with `Start::NewCluster`",
            )
        } else if has_no_leader && store.applied == Slot(0) {
            Some(
                "doesn't know of a leader yet. A new cluster needs a quorum of nodes that were started with \
                 `Start::NewCluster`",
            )
        } else {
            has_no_leader.then_some(
                "doesn't know of a leader. Check that a quorum of nodes is running and that they can reach each other",
            )
        }
    }

    /// A slot after all commands that were answered before this call. Concurrent reads share one request to the leader,
    /// but only one that begins after them.
    pub(super) async fn current_slot(&self) -> Result<Slot, Error> {
        let (client, slots) = (self.client.clone(), Arc::clone(&self.slots));
        let earlier = slots.begun.load(SeqCst);
        let request = async move {
            let mut last = slots.last.lock().await;
            if last.0 <= earlier {
                let number = slots.begun.fetch_add(1, SeqCst) + 1;
                *last = (number, client.current_slot().await?);
            }
            Ok(last.1)
        };
        self.runtime.run(request).await
    }

    /// Returns a function for a visit. It adds a reader of the commands, and returns it with the slot at which it
    /// begins.
    pub(super) fn subscription(&self) -> impl FnOnce() -> (Reader, Slot) + Send + use<> {
        let (feed, store) = (Arc::clone(&self.feed), self.store.clone());
        move || (feed.reader(), store.borrow().applied)
    }

    /// Sends a request to this node, as soon as it has applied all slots below `slot`.
    pub(super) async fn ask(&self, slot: Slot, ask: WireRequest) -> Result<Reply, Error> {
        self.store_at(slot).await?.submit(ask).map_err(unsent)?.await.map_err(|_| self.unanswered())
    }

    /// Calls `visit` with the state, as soon as this node has applied all slots below `slot`.
    pub(super) async fn visit<T: Send + 'static>(
        &self,
        slot: Slot,
        visit: impl FnOnce(&dyn Any) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (caller, result) = oneshot::channel();
        let visit = move |state: &dyn Any| {
            IS_NODE.set(true);
            if !caller.is_closed() {
                let _ = caller.send(catch_panic(|| visit(state))); // the caller may have stopped waiting
            }
        };
        self.store_at(slot).await?.visit(Box::new(visit)).map_err(unsent)?;
        result.await.map_err(|_| self.unanswered())?.map_err(Error::Panicked)
    }

    async fn store_at(&self, slot: Slot) -> Result<Arc<dyn StoreHandle>, Error> {
        let mut store = self.store.clone();
        let reached = async {
            store.wait_for(|store| store.access.is_some() && slot <= store.applied).await.ok()?.access.clone()
        };
        select! {
            biased;
            Some(access) = reached => Ok(access),
            why = self.ended() => Err(Error::Ended(why)),
        }
    }

    fn unanswered(&self) -> Error {
        Error::NotDone(format!("{} is stopping or overloaded", self.id))
    }
}

impl Drop for EmbeddedNode {
    fn drop(&mut self) {
        self.stopping.request(StopMode::Immediate);
        if !IS_NODE.get()
            && let Ok(running) = self.running.get_mut()
        {
            let _ = running.recv_timeout(STOP_TIMEOUT); // the node never sends, it only closes the channel
        }
    }
}

fn unsent(error: AskError) -> Error {
    Error::NotDone(error.to_string())
}

thread_local! {
    /// Whether this thread runs a node. The function of a read can own the last handle, and a node cannot wait for its
    /// own end.
    static IS_NODE: Cell<bool> = const { Cell::new(false) };
}

/// The pause before a starting node is visited again.
const PAUSE: Duration = Duration::from_millis(5);
/// How long `drop` waits for a node whose disk or state machine hangs.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
