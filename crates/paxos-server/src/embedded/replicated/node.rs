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
    client::{AskOwn, Client},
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
    reports::{Phase, Reports, Store},
};
use crate::{
    NodeError,
    node::{owner::Access, settings::Settings},
    operator::wire::WireAsk,
    os::ending::{Haste, Stopping},
    start::host::Host,
};

/// A node on threads of its own. It stops when this value is dropped.
pub(super) struct EmbeddedNode {
    pub(super) id: NodeId,
    pub(super) cluster: String,
    pub(super) client: Client,
    pub(super) leader: watch::Receiver<Option<NodeId>>,
    pub(super) phase: watch::Receiver<Phase>,
    pub(super) stopping: Stopping,
    pub(super) shutdown: Once,
    store: watch::Receiver<Store>,
    deadline: Duration,
    /// The number of requests for the current slot that have begun.
    requests: AtomicU64,
    /// The number and the result of the last successful one. It is locked during a request.
    current: AsyncMutex<(u64, Slot)>,
    /// Closes when the node has ended. `drop` cannot wait for an async channel.
    running: Mutex<mpsc::Receiver<()>>,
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
                sleep(PAUSE).await;
            }
        }
        Ok(node)
    }

    fn spawn(settings: Settings, run: fn(Host) -> Result<(), NodeError>) -> Result<Self, NodeError> {
        let id = settings.id;
        let (nodes, config) = settings.for_own_cluster();
        let stopping = Stopping::default();
        let phase = watch::channel(Phase::Starts);
        let store = watch::channel(Store::NONE);
        let leader = watch::channel(None);
        let reports = Reports {
            phase: phase.0.clone(),
            store: store.0,
            leader: leader.0,
            has_leader: settings.protocol.has_leader(),
        };
        let host = Host { settings, stopping: stopping.clone(), owner: Arc::new(reports) };
        let (runs, running) = mpsc::channel();
        let spawned = thread::Builder::new().name(format!("{id} host")).spawn(move || {
            let ended = catch_panic(|| run(host)).map_err(NodeError::Panicked).flatten();
            phase.0.send_replace(Phase::Ended(ended.err().unwrap_or(NodeError::Stopped)));
            drop(runs);
        });
        spawned.map_err(NodeError::system)?;
        let own = store.1.clone();
        let client = Client::beside(nodes, &config, id, move || {
            let access = own.borrow().access.clone()?;
            Some(Arc::new(move |ask: Ask| access.ask(ask.into())) as AskOwn)
        });
        Ok(Self {
            id,
            cluster: config.cluster,
            client,
            leader: leader.1,
            phase: phase.1,
            stopping,
            shutdown: Once::new(),
            store: store.1,
            deadline: config.deadline,
            requests: AtomicU64::new(0),
            current: AsyncMutex::new((0, Slot(0))),
            running: Mutex::new(running),
        })
    }

    pub(super) async fn ended(&self) -> NodeError {
        let _ = self.phase.clone().wait_for(|phase| matches!(phase, Phase::Ended(_))).await;
        self.check().expect_err("the thread of the host reports the end before it closes the channel")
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
            result = request => result.map_err(Into::into),
            Some(why) = failed => Err(Error::Unknown(why.to_string())),
        }
    }

    /// Runs a request that changes nothing, until the deadline or the end of the node.
    pub(super) async fn reading<T>(&self, request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let late = |_| Error::NotDone(format!("{} has not answered within {:?}", self.id, self.deadline));
        select! {
            biased;
            why = self.ended() => Err(Error::Ended(why)),
            result = timeout(self.deadline, request) => result.map_err(late)?,
        }
    }

    /// A slot after all commands that were answered before this call. Concurrent reads share one request to the leader, but
    /// only one that begins after them.
    pub(super) async fn current_slot(&self) -> Result<Slot, Error> {
        let earlier = self.requests.load(SeqCst);
        let mut current = self.current.lock().await;
        if current.0 <= earlier {
            let number = self.requests.fetch_add(1, SeqCst) + 1;
            *current = (number, self.client.current_slot().await?);
        }
        Ok(current.1)
    }

    /// Sends a request to this node, as soon as it has applied all slots below `slot`.
    pub(super) async fn ask(&self, slot: Slot, ask: WireAsk) -> Result<Reply, Error> {
        self.store_at(slot).await?.ask(ask).map_err(unsent)?.await.map_err(|_| self.unanswered())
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

    async fn store_at(&self, slot: Slot) -> Result<Arc<dyn Access>, Error> {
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
        Error::NotDone(format!("{} is stopping, or is overloaded", self.id))
    }
}

impl Drop for EmbeddedNode {
    fn drop(&mut self) {
        self.stopping.request(Haste::AtOnce);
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
    /// Whether this thread runs a node. The function of a read can own the last handle, and a node cannot wait for its own end.
    static IS_NODE: Cell<bool> = const { Cell::new(false) };
}

/// The pause before a starting node is visited again.
const PAUSE: Duration = Duration::from_millis(5);
/// How long `drop` waits for a node whose disk or state machine hangs.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
