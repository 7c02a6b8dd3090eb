//! The in-memory benchmark for `openraft` 0.9. This library is asynchronous and can't be advanced one step at a time:
//! each node runs its own tasks, and messages are method calls. It is therefore the only library that the shared loop
//! can't drive. It receives the same commands as the others, and its results are checked in the same way.
//!
//! The library is configured as follows:
//!
//! - The tasks of all nodes share one thread, so no thread ever has to wake another.
//! - Sending a message calls the other node's method directly and awaits its reply.
//! - Commands that are proposed together are all passed to the library ([`Raft::client_write_ff`]) before the first
//!   response is awaited. This lets the library send them together, possibly in a single message.
//! - The log is a `BTreeMap` behind a lock, as in the library's own in-memory storage. That storage is meant for its
//!   tests and keeps entries as JSON. The lock is never contended, because there is only one thread.
//! - The library's timers are off ([`Config::enable_tick`]), but it still reads the system clock for each message.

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
use crate::{command::Application, settings::RunSettings};

openraft::declare_raft_types!(
    /// The library's type configuration: commands are bytes, and responses are empty.
    Types: D = Bytes, R = (), Node = ()
);

/// A cluster of `openraft` nodes. Node 0 is the leader.
pub(super) struct OpenRaftCluster {
    runtime: Runtime,
    nodes: Vec<Raft<Types>>,
    stores: Vec<Store>,
    link: Link,
    /// The log index of the last command that got a response, or `None` before the first response.
    last_index: Option<u64>,
}

impl Cluster for OpenRaftCluster {
    fn with_leader(settings: RunSettings) -> Self {
        let (node_count, _, in_flight) = settings.workload;
        let config = Config {
            enable_tick: false,
            // The library retransmits a message that gets no reply within this many milliseconds. No message is lost
            // here, so the interval is long.
            heartbeat_interval: 20_000,
            election_timeout_min: 40_000,
            election_timeout_max: 60_000,
            max_payload_entries: in_flight as u64,
            snapshot_policy: SnapshotPolicy::Never,
            ..Config::default()
        };
        let config = Arc::new(config.validate().expect("the configuration is valid"));

        let link = Link::default();
        let stores: Vec<_> = (0..node_count).map(|_| Store::new(settings)).collect();
        let runtime = Builder::new_current_thread().enable_time().build().expect("creating the runtime should succeed");

        let nodes = runtime.block_on(async {
            let mut nodes = Vec::new();
            for (id, store) in stores.iter().enumerate() {
                let node = Raft::new(id as u64, config.clone(), link.clone(), store.clone(), store.clone());
                nodes.push(node.await.expect("creating the node should succeed"));
            }
            assert!(link.peers.nodes.set(nodes.clone()).is_ok(), "connected once");

            nodes[0]
                .initialize(BTreeSet::from_iter(0..node_count as u64))
                .await
                .expect("initialising the cluster should succeed");
            nodes[0]
                .wait(STEP_TIMEOUT)
                .current_leader(0, "the first election")
                .await
                .expect("the first node should be elected in time");
            nodes
        });
        Self { runtime, nodes, stores, link, last_index: None }
    }

    fn replicate(&mut self, entries: Vec<Bytes>) -> u64 {
        self.runtime.block_on(async {
            let mut pending_responses = Vec::with_capacity(entries.len());
            for entry in entries {
                pending_responses
                    .push(self.nodes[0].client_write_ff(entry).await.expect("the node should still be running"));
            }
            for pending in pending_responses {
                let response =
                    pending.await.expect("the node should reply").expect("the node should still be the leader");
                self.last_index = Some(response.log_id.index);
            }
        });
        self.stores[0].lock().application.applied()
    }

    /// Waits until every node has applied the last command. The library announces the commit index by itself.
    fn announce_decided(&mut self) {
        self.runtime.block_on(async {
            for node in &self.nodes {
                node.wait(STEP_TIMEOUT)
                    .applied_index_at_least(self.last_index, "the last command")
                    .await
                    .expect("the commands should be applied in time");
            }
        });
    }

    fn messages_sent(&self) -> u64 {
        self.link.peers.messages_sent.load(Ordering::Relaxed)
    }

    fn has_applied_exactly(&self, count: u64) -> bool {
        self.stores.iter().all(|store| store.lock().application.has_applied_exactly(count))
    }
}

/// The timeout for steps that normally take microseconds.
const STEP_TIMEOUT: Option<Duration> = Some(Duration::from_secs(60));

/// A shared handle to one node's state. The library uses clones of it as both its log and its state machine.
#[derive(Clone)]
struct Store {
    state: Arc<Mutex<NodeState>>,
}

struct NodeState {
    log: BTreeMap<u64, Entry<Types>>,
    vote: Option<Vote<u64>>,
    application: Application,
}

impl Store {
    fn new(settings: RunSettings) -> Self {
        let state = NodeState { log: BTreeMap::new(), vote: None, application: Application::new(settings) };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    fn lock(&self) -> MutexGuard<'_, NodeState> {
        self.state.lock().expect("the lock is not poisoned")
    }
}

type StorageResult<T> = Result<T, StorageError<u64>>;

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> StorageResult<Vec<Entry<Types>>> {
        Ok(self.lock().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        let last_log_id = self.lock().log.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> StorageResult<()> {
        self.lock().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote<u64>>> {
        Ok(self.lock().vote)
    }

    async fn append<I>(&mut self, entries: I, on_flushed: LogFlushed<Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
    {
        self.lock().log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        on_flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u64>) -> StorageResult<()> {
        self.lock().log.split_off(&from.index);
        Ok(())
    }

    async fn purge(&mut self, _upto: LogId<u64>) -> StorageResult<()> {
        panic!("{NO_SNAPSHOT_MESSAGE}")
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> StorageResult<(Option<LogId<u64>>, StoredMembership<u64, ()>)> {
        Ok((None, StoredMembership::default()))
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<()>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
    {
        let application = &mut self.lock().application;
        let apply_entry = |entry: Entry<Types>| {
            if let EntryPayload::Normal(commands) = entry.payload {
                application.apply(&commands);
            }
        };
        Ok(entries.into_iter().map(apply_entry).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        panic!("{NO_SNAPSHOT_MESSAGE}")
    }

    async fn install_snapshot(
        &mut self,
        _meta: &SnapshotMeta<u64, ()>,
        _snapshot: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        panic!("{NO_SNAPSHOT_MESSAGE}")
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> StorageResult<Snapshot<Types>> {
        panic!("{NO_SNAPSHOT_MESSAGE}")
    }
}

/// The panic message for the snapshot and compaction methods, which are never called because snapshots are off.
const NO_SNAPSHOT_MESSAGE: &str = "nothing is compacted";

/// A connection to node `to`. It also serves as the factory from which the library creates its connections.
#[derive(Clone, Default)]
struct Link {
    to: u64,
    peers: Arc<Peers>,
}

/// All the nodes, and the number of messages sent between them.
#[derive(Default)]
struct Peers {
    /// Set once all the nodes have been created.
    nodes: OnceLock<Vec<Raft<Types>>>,
    messages_sent: AtomicU64,
}

impl Link {
    /// Returns the node at the other end, and counts two messages: the caller's request and its reply.
    fn start_rpc(&self) -> &Raft<Types> {
        self.peers.messages_sent.fetch_add(2, Ordering::Relaxed);
        &self.peers.nodes.get().expect("the nodes are connected before they send")[self.to as usize]
    }
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Self;

    async fn new_client(&mut self, to: u64, _node: &()) -> Self {
        Self { to, peers: self.peers.clone() }
    }
}

type RpcResult<T, E = openraft::error::Infallible> = Result<T, RPCError<u64, (), RaftError<u64, E>>>;

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<u64>> {
        Ok(self.start_rpc().append_entries(request).await.expect("the node should still be running"))
    }

    async fn install_snapshot(
        &mut self,
        _request: InstallSnapshotRequest<Types>,
        _option: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        panic!("{NO_SNAPSHOT_MESSAGE}")
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _option: RPCOption) -> RpcResult<VoteResponse<u64>> {
        Ok(self.start_rpc().vote(request).await.expect("the node should still be running"))
    }
}
