//! Injects faults into three real nodes that serve gRPC clients, then checks everything the clients saw with
//! `paxos-judge`. `faults.rs` manages the nodes, `clients.rs` generates the workload, and `grpc.rs` handles the
//! connection.
//!
//! The seed selects a *combination* of optional features, such as leases, as in `paxos torture`. A run injects each of
//! its faults at least once and continues until it has made enough progress. For longer runs:
//!
//! ```text
//! TORTURE_FIRST=10 TORTURE_SEEDS=5 TORTURE_SECONDS=60 cargo test -p paxos-etcd --test torture -- --nocapture
//! ```
//!
//! This runs seeds 10 to 14, each with at least a minute of faults. The seed also selects the order of the faults,
//! but the processes run on a real clock. A failing run keeps its directory, including the nodes' logs.

mod clients;
mod faults;
mod grpc;

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    env, fs,
    net::SocketAddr,
    rc::Rc,
    time::{Duration, Instant},
};

use paxos_coordination::api::{HashKvRequest, HashKvResponse, RangeRequest};
use paxos_judge::revisions::{Seen, Version, Watch};
use paxos_process::{NodeId, NodeSet};
use paxos_server::Protocol;
use paxos_torture::{Combination, Features};
use rand::{RngExt as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use tokio::task::LocalSet;

use crate::{
    clients::FENCED_KEY,
    faults::{Cluster, Fault},
    grpc::Client,
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn all_guarantees_hold_under_faults() {
    let env_number = |name, default| env::var(name).map_or(default, |text| text.parse().expect(name));
    let first_seed = env_number("TORTURE_FIRST", DEFAULT_SEED);
    let min_duration = Duration::from_secs(env_number("TORTURE_SECONDS", 0));

    for seed in first_seed..first_seed + env_number("TORTURE_SEEDS", 1) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        LocalSet::new().block_on(&runtime, torture(seed, min_duration));
    }
}

#[test]
fn the_default_seed_enables_leases_and_all_faults() {
    let enables_everything = |seed| {
        let (combination, faults) = features_and_faults(seed);
        combination.leases
            && combination.quorums == Protocol::Multi.quorums()
            && faults.len() == faults::ALL_FAULTS.len()
    };
    assert_eq!((0..10_000).find(|seed| enables_everything(*seed)), Some(DEFAULT_SEED));
}

/// Returns the features and faults that a seed selects. The feature `joined`, in which a node combines the requests of
/// several clients, is always on, because every node has several clients.
fn features_and_faults(seed: u64) -> (Combination, Vec<Fault>) {
    let [has_membership_changes, has_wipes, has_old_copies]: [bool; 3] = ChaCha8Rng::seed_from_u64(!seed).random();
    let fixed_features = Features { joined: Some(true), ..Features::default() };
    let combination = Combination::new(seed, Protocol::Multi, 3, &fixed_features, has_wipes);

    // Each optional fault, and whether this seed enables it.
    let optional_faults = [
        (Fault::LongOutage, combination.snapshots),
        (Fault::MissedMembershipChange, has_membership_changes),
        (Fault::Wipe, has_wipes),
        (Fault::OldCopy, has_old_copies),
    ];
    let is_disabled = |fault: &Fault| optional_faults.contains(&(*fault, false));
    (combination, faults::ALL_FAULTS.into_iter().filter(|fault| !is_disabled(fault)).collect())
}

/// The state that the clients and the fault injector share during a run. They all run on one thread.
struct Run {
    /// Each node's client address.
    client_addresses: BTreeMap<NodeId, SocketAddr>,
    start_time: Instant,
    rng: RefCell<ChaCha8Rng>,
    /// Everything that the clients have observed, for the checker.
    history: RefCell<Seen>,
    /// How often each kind of event has happened.
    counts: RefCell<BTreeMap<&'static str, u64>>,
    /// The highest revision in any response so far.
    latest_revision: Cell<i64>,
    /// Tells the clients to stop. Watchers first catch up with `latest_revision`.
    stop_clients: Cell<bool>,
    /// Tells the *recorder*, the watcher that collects all changes, to stop. It stops last, because the checker needs
    /// every change up to `latest_revision`.
    stop_recorder: Cell<bool>,
}

impl Run {
    /// Returns the nanoseconds since the run started.
    fn now(&self) -> u64 {
        self.start_time.elapsed().as_nanos().try_into().unwrap()
    }

    fn random_below(&self, limit: u64) -> u64 {
        self.rng.borrow_mut().random_range(0..limit)
    }

    fn increment(&self, event: &'static str) {
        *self.counts.borrow_mut().entry(event).or_default() += 1;
    }

    fn count(&self, event: &str) -> u64 {
        self.counts.borrow().get(event).copied().unwrap_or(0)
    }
}

/// Runs one seed, injecting faults for at least `min_duration`, and checks the resulting history.
async fn torture(seed: u64, min_duration: Duration) {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap().keep();
    println!("seed {seed} runs in {}", directory.display());
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let (combination, mut faults) = features_and_faults(seed);
    println!("Combination: {combination}; faults: {faults:?}");
    println!(
        "To repeat the run: TORTURE_FIRST={seed} TORTURE_SECONDS={} cargo test -p paxos-etcd --test torture",
        min_duration.as_secs()
    );

    let run = Rc::new(Run {
        client_addresses: paxos_node::free_addresses(NODES).unwrap(),
        start_time: Instant::now(),
        rng: rng.clone().into(),
        history: RefCell::default(),
        counts: RefCell::default(),
        latest_revision: Cell::new(0),
        stop_clients: Cell::new(false),
        stop_recorder: Cell::new(false),
    });
    let mut cluster = Cluster::start(&run, &directory, seed, combination);
    let client = |node| Client::new(&run, node);

    // The recorder watches all keys and provides the checker with the complete list of changes. A new store's first
    // write gets revision 2.
    let watch_all = Watch { keys: "a".into().."z".into(), start: 2, ..Watch::default() };
    cluster.clients.spawn_local(clients::run_watcher(client(NodeId(1)), watch_all.clone(), true));
    cluster.clients.spawn_local(clients::run_compactor(client(NodeId(1))));
    for node in NODES.iter() {
        cluster.clients.spawn_local(clients::run_writer(client(node)));
        cluster.clients.spawn_local(clients::run_writer(client(node)));
        cluster.clients.spawn_local(clients::run_reader(client(node)));
        cluster.clients.spawn_local(clients::run_lock_holder(client(node)));

        // Each node also gets a watcher with its own key range and options. `with_before` requests previous values.
        let keys = format!("k{}", node.0)..format!("k{}", 3 * node.0);
        let watch = Watch { keys, only_deletions: node.0 == 2, with_before: node.0 > 1, ..watch_all.clone() };
        cluster.clients.spawn_local(clients::run_watcher(client(node), watch, false));
    }

    while run.count("faults") == 0 || run.start_time.elapsed() < min_duration {
        faults.shuffle(&mut rng);
        for &fault in &faults {
            cluster.inject(fault).await;
        }
    }

    for (event, min_count) in MIN_EVENT_COUNTS {
        cluster.wait_until(event, |_| run.count(event) >= min_count).await;
    }

    // Stop all clients except the recorder, compare the nodes, and then stop the recorder too.
    run.stop_clients.set(true);
    cluster.wait_until("the clients to end", |cluster| cluster.clients.len() == 1).await;
    cluster.clients.spawn_local(compare_nodes(client(NodeId(1))));
    cluster.wait_until("the hashes of all nodes", |cluster| cluster.clients.len() == 1).await;
    run.stop_recorder.set(true);
    cluster.wait_until("the last changes", |cluster| cluster.clients.is_empty()).await;

    cluster.clients.spawn_local(clients::check_lock_retry([1, 2, 3].map(|node| client(NodeId(node)))));
    cluster.wait_until("a repeated lock", |cluster| cluster.clients.is_empty()).await;
    cluster.stop();

    let history = run.history.take();
    let elapsed = run.start_time.elapsed();
    let revisions = run.latest_revision.get();
    let snapshots = cluster.installed_snapshots();
    println!(
        "seed {seed}: {elapsed:.0?}, {revisions} revisions, {snapshots} installed snapshots, {:?}",
        run.counts.borrow()
    );

    history.judge().unwrap_or_else(|problem| panic!("{problem}"));
    check_fencing(&history.changes);
    fs::remove_dir_all(directory).unwrap();
}

/// Reads all keys from each node, so that the checker sees the final state, and asserts that all nodes report the same
/// hash of their history.
async fn compare_nodes(mut client: Client) {
    let mut revision = None;
    let mut hashes = Vec::new();
    for node in NODES.iter() {
        client.switch_to(node);
        let hash = loop {
            let Some(read) = clients::read_range(&mut client, "a".."z", RangeRequest::default()).await else {
                continue;
            };
            let request = HashKvRequest { revision: *revision.get_or_insert(read.revision) };
            let Some(HashKvResponse { hash, .. }) = client.call("Maintenance/HashKV", &request).await else { continue };
            break hash;
        };
        hashes.push(hash);
    }

    assert!(hashes.iter().all(|hash| *hash == hashes[0]), "the nodes have the hashes {hashes:?} at {revision:?}");
}

/// Checks that every write to [`FENCED_KEY`] came from the lock's holder, which is the client with the oldest key in
/// the lock's queue. This means that writes from different holders never interleave.
fn check_fencing(changes: &[Version]) {
    // Maps each key in the lock's queue to the revision that created it.
    let mut queue = BTreeMap::new();
    for change in changes {
        if change.key == FENCED_KEY {
            let holder_prefix = queue.values().min().map(|created| format!("{created} "));
            assert!(
                holder_prefix.is_some_and(|prefix| change.value.starts_with(&prefix)),
                "fence: {change:?} in {queue:?}"
            );
        } else if change.version == DELETED_VERSION {
            queue.remove(&change.key);
        } else if change.key.starts_with("lock/") {
            queue.insert(&change.key, change.created);
        }
    }
}

/// The seed that is used if `TORTURE_FIRST` isn't set.
const DEFAULT_SEED: u64 = 24;
const NODES: NodeSet = NodeSet::first(3);
/// The version number of a change that deletes its key.
const DELETED_VERSION: i64 = 0;
/// A run continues until each of these events has happened at least this often.
const MIN_EVENT_COUNTS: [(&str, u64); 8] = [
    ("writes", 500),
    ("linearizable reads", 100),
    ("compactions", 5),
    ("watches moved", 20),
    ("watches compacted", 1),
    ("locks", 10),
    ("fenced writes", 20),
    ("holders fenced out", 1),
];
