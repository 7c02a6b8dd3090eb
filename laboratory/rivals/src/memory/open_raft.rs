//! `openraft` 0.9. This library is asynchronous, and has no function for a single step. Each node consists of its own
//! tasks, and messages are calls. So it is the only library here that the common loop cannot drive. It gets the same
//! commands, and the results are checked in the same way.
//!
//! Its configuration, with the reasons:
//!
//! - All tasks of all nodes share one thread. So no thread has to wake another one.
//! - A message calls the method of the other node directly, and waits for its answer.
//! - Commands that are offered together are all passed to the library before the first answer is awaited
//!   ([`Raft::client_write_ff`]). So the library can send them together. It may put all of them into one message.
//! - Its log is a `BTreeMap` behind a lock, as in the memory storage that comes with the library. That storage is for
//!   its tests, and keeps entries as JSON. No thread ever waits for the lock, because there is only one thread.
//! - The clock of the library does not run ([`Config::enable_tick`]), but the library asks the system for the time with
//!   each message.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    io::Cursor,
    ops::RangeBounds,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use openraft::{
    Config, Entry, EntryPayload, LogId, LogState, OptionalSend, Raft, RaftLogReader, RaftNetwork, RaftNetworkFactory,
    RaftSnapshotBuilder, Snapshot, SnapshotMeta, SnapshotPolicy, StorageError, StoredMembership, Vote,
    error::{InstallSnapshotError, RPCError, RaftError},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
        VoteResponse,
    },
    storage::{LogFlushed, RaftLogStorage, RaftStateMachine},
};
use tokio::runtime::{Builder, Runtime};

use super::Cluster;
use crate::{command::Application, load::Load};

openraft::declare_raft_types!(
    /// The types for the library.
    Types: D = Bytes, R = (), Node = ()
);

/// The nodes of a cluster. Node 0 is the leader.
pub(super) struct Nodes {
    runtime: Runtime,
    nodes: Vec<Raft<Types>>,
    stores: Vec<Store>,
    link: Link,
    /// The index of the last answered command in the log. `None` before the first answer.
    last: Option<u64>,
}

impl Cluster for Nodes {
    fn elected(load: Load) -> Self {
        let (count, _, in_flight) = load.cell;
        let config = Config {
            enable_tick: false,
            // The library sends a message again if it gets no answer for this time. No message is lost here, so the
            // time is long.
            heartbeat_interval: 20_000,
            election_timeout_min: 40_000,
            election_timeout_max: 60_000,
            max_payload_entries: in_flight as u64,
            snapshot_policy: SnapshotPolicy::Never,
            ..Config::default()
        };
        let config = Arc::new(config.validate().expect("the configuration is valid"));
        let link = Link::default();
        let stores: Vec<_> = (0..count).map(|_| Store::new(load)).collect();
        let runtime = Builder::new_current_thread().enable_time().build().expect("creating the runtime should succeed");
        let nodes = runtime.block_on(async {
            let mut nodes = Vec::new();
            for (id, store) in stores.iter().enumerate() {
                let node = Raft::new(id as u64, config.clone(), link.clone(), store.clone(), store.clone());
                nodes.push(node.await.expect("creating the node should succeed"));
            }
            assert!(link.peers.nodes.set(nodes.clone()).is_ok(), "connected once");
            nodes[0]
                .initialize(BTreeSet::from_iter(0..count as u64))
                .await
                .expect("initialising the cluster should succeed");
            nodes[0]
                .wait(STEP_TIMEOUT)
                .current_leader(0, "the first election")
                .await
                .expect("the first node should be elected in time");
            nodes
        });
        Self { runtime, nodes, stores, link, last: None }
    }

    fn work(&mut self, entries: Vec<Bytes>) -> u64 {
        self.runtime.block_on(async {
            let mut answers = Vec::with_capacity(entries.len());
            for entry in entries {
                answers.push(self.nodes[0].client_write_ff(entry).await.expect("the node should still be running"));
            }
            for answer in answers {
                let answer = answer.await.expect("the node should reply").expect("the node should still be the leader");
                self.last = Some(answer.log_id.index);
            }
        });
        self.stores[0].open().application.applied()
    }

    /// Waits until every node has applied the last command. The library sends the decided index by itself.
    fn close(&mut self) {
        self.runtime.block_on(async {
            for node in &self.nodes {
                node.wait(STEP_TIMEOUT)
                    .applied_index_at_least(self.last, "the last command")
                    .await
                    .expect("the commands should be applied in time");
            }
        });
    }

    fn sent(&self) -> u64 {
        self.link.peers.sent.load(Ordering::Relaxed)
    }

    fn has_all(&self, commands: u64) -> bool {
        self.stores.iter().all(|store| store.open().application.has_all(commands))
    }
}

/// The longest time to wait for steps that usually take microseconds.
const STEP_TIMEOUT: Option<Duration> = Some(Duration::from_secs(60));

/// The state that a node stores. The library gets copies of this handle as its log and as its state machine.
#[derive(Clone)]
struct Store(Arc<Mutex<State>>);

struct State {
    log: BTreeMap<u64, Entry<Types>>,
    vote: Option<Vote<u64>>,
    application: Application,
}

impl Store {
    fn new(load: Load) -> Self {
        Self(Arc::new(Mutex::new(State { log: BTreeMap::new(), vote: None, application: Application::new(load) })))
    }

    fn open(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("the lock is not poisoned")
    }
}

type Stored<T> = Result<T, StorageError<u64>>;

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        Ok(self.open().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let last_log_id = self.open().log.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.open().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.open().vote)
    }

    async fn append<I>(&mut self, entries: I, written: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
    {
        self.open().log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        written.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        self.open().log.split_off(&from.index);
        Ok(())
    }

    async fn purge(&mut self, _upto: LogId<u64>) -> Stored<()> {
        panic!("{NO_SNAPSHOT}")
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, ()>)> {
        Ok((None, StoredMembership::default()))
    }

    async fn apply<I>(&mut self, entries: I) -> Stored<Vec<()>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
    {
        let application = &mut self.open().application;
        let apply = |entry: Entry<Types>| {
            if let EntryPayload::Normal(entry) = entry.payload {
                application.apply(&entry);
            }
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        panic!("{NO_SNAPSHOT}")
    }

    async fn install_snapshot(&mut self, _meta: &SnapshotMeta<u64, ()>, _snapshot: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        panic!("{NO_SNAPSHOT}")
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        panic!("{NO_SNAPSHOT}")
    }
}

const NO_SNAPSHOT: &str = "nothing is compacted";

/// The connection to one node. The library creates it from the connection to another node.
#[derive(Clone, Default)]
struct Link {
    to: u64,
    peers: Arc<Peers>,
}

/// All nodes, and the number of messages between them.
#[derive(Default)]
struct Peers {
    nodes: OnceLock<Vec<Raft<Types>>>,
    sent: AtomicU64,
}

impl Link {
    /// Returns the other node. Counts two messages, because the caller sends one to it and waits for its answer.
    fn node(&self) -> &Raft<Types> {
        self.peers.sent.fetch_add(2, Ordering::Relaxed);
        &self.peers.nodes.get().expect("the nodes are connected before they send")[self.to as usize]
    }
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, to: u64, _node: &()) -> Self {
        Self { to, peers: self.peers.clone() }
    }
}

type Answer<T, E = openraft::error::Infallible> = Result<T, RPCError<u64, (), RaftError<u64, E>>>;

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        Ok(self.node().append_entries(request).await.expect("the node should still be running"))
    }

    async fn install_snapshot(
        &mut self,
        _request: InstallSnapshotRequest<Types>,
        _option: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        panic!("{NO_SNAPSHOT}")
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _option: RPCOption) -> Answer<VoteResponse<u64>> {
        Ok(self.node().vote(request).await.expect("the node should still be running"))
    }
}
