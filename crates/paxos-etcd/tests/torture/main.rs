//! Injects faults into three real nodes that serve gRPC clients, then checks everything the clients saw with
//! `paxos-judge`. `faults.rs` manages the nodes, `clients.rs` generates the workload, and `grpc.rs` handles the
//! connection.
//!
//! The seed selects the features, as in `paxos torture`. A run injects each of its faults at least once and
//! continues until it has made enough progress. For longer runs:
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
    clients::FENCED,
    faults::{Cluster, Fault},
    grpc::Client,
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn faults_break_no_guarantee() {
    let number = |name, default| env::var(name).map_or(default, |text| text.parse().expect(name));
    let (first, time) = (number("TORTURE_FIRST", USUAL), Duration::from_secs(number("TORTURE_SECONDS", 0)));
    for seed in first..first + number("TORTURE_SEEDS", 1) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        LocalSet::new().block_on(&runtime, torture(seed, time));
    }
}

#[test]
fn the_usual_seed_has_leases_and_all_faults() {
    let has_all = |seed| {
        let (combination, faults) = select(seed);
        combination.leases && combination.quorums == Protocol::Multi.quorums() && faults.len() == faults::ALL.len()
    };
    assert_eq!((0..10_000).find(|seed| has_all(*seed)), Some(USUAL));
}

/// The features and the faults of a seed. Each node has several clients, so their requests are always joined.
fn select(seed: u64) -> (Combination, Vec<Fault>) {
    let [members, wipes, copies]: [bool; 3] = ChaCha8Rng::seed_from_u64(!seed).random();
    let given = Features { joined: Some(true), ..Features::default() };
    let combination = Combination::new(seed, Protocol::Multi, 3, &given, wipes);
    let optional =
        [(Fault::Absence, combination.snapshots), (Fault::Away, members), (Fault::Wipe, wipes), (Fault::Copy, copies)];
    (combination, faults::ALL.into_iter().filter(|fault| !optional.contains(&(*fault, false))).collect())
}

/// What the clients and the faults share. All of them run on one thread.
struct Run {
    addresses: BTreeMap<NodeId, SocketAddr>,
    began: Instant,
    rng: RefCell<ChaCha8Rng>,
    seen: RefCell<Seen>,
    counts: RefCell<BTreeMap<&'static str, u64>>,
    /// The highest revision in any answer.
    newest: Cell<i64>,
    /// Whether the clients must end. Watches first catch up with `newest`.
    is_over: Cell<bool>,
    /// Whether the recorder must end too. It is the last client, because the judge needs the changes up to `newest`.
    is_judged: Cell<bool>,
}

impl Run {
    fn now(&self) -> u64 {
        self.began.elapsed().as_nanos().try_into().unwrap()
    }

    fn below(&self, limit: u64) -> u64 {
        self.rng.borrow_mut().random_range(0..limit)
    }

    fn count(&self, what: &'static str) {
        *self.counts.borrow_mut().entry(what).or_default() += 1;
    }

    fn counted(&self, what: &str) -> u64 {
        self.counts.borrow().get(what).copied().unwrap_or(0)
    }
}

async fn torture(seed: u64, time: Duration) {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap().keep();
    println!("seed {seed} runs in {}", directory.display());
    let (mut rng, (combination, mut faults)) = (ChaCha8Rng::seed_from_u64(seed), select(seed));
    println!("Combination: {combination}; faults: {faults:?}");
    println!(
        "To repeat the run: TORTURE_FIRST={seed} TORTURE_SECONDS={} cargo test -p paxos-etcd --test torture",
        time.as_secs()
    );
    let (addresses, began) = (paxos_node::free_addresses(NODES).unwrap(), Instant::now());
    let (seen, counts, newest, is_over, is_judged) = Default::default();
    let run = Rc::new(Run { addresses, began, rng: rng.clone().into(), seen, counts, newest, is_over, is_judged });
    let (mut cluster, client) = (Cluster::start(&run, &directory, seed, combination), |node| Client::new(&run, node));

    // The recorder watches all keys, and gives the judge its list of changes.
    let all = Watch { keys: "a".into().."z".into(), start: 2, ..Watch::default() };
    cluster.clients.spawn_local(clients::watch(client(NodeId(1)), all.clone(), true));
    cluster.clients.spawn_local(clients::compact(client(NodeId(1))));
    for node in NODES.iter() {
        cluster.clients.spawn_local(clients::write(client(node)));
        cluster.clients.spawn_local(clients::write(client(node)));
        cluster.clients.spawn_local(clients::read(client(node)));
        cluster.clients.spawn_local(clients::hold_locks(client(node)));
        let keys = format!("k{}", node.0)..format!("k{}", 3 * node.0);
        let watch = Watch { keys, only_deletions: node.0 == 2, with_before: 1 < node.0, ..all.clone() };
        cluster.clients.spawn_local(clients::watch(client(node), watch, false));
    }
    while run.counted("faults") == 0 || run.began.elapsed() < time {
        faults.shuffle(&mut rng);
        for &fault in &faults {
            cluster.inject(fault).await;
        }
    }
    for (what, least) in ENOUGH {
        cluster.wait(what, |_| least <= run.counted(what)).await;
    }
    run.is_over.set(true);
    cluster.wait("the clients to end", |cluster| cluster.clients.len() == 1).await;
    cluster.clients.spawn_local(compare_nodes(client(NodeId(1))));
    cluster.wait("the hashes of all nodes", |cluster| cluster.clients.len() == 1).await;
    run.is_judged.set(true);
    cluster.wait("the last changes", |cluster| cluster.clients.is_empty()).await;
    cluster.clients.spawn_local(clients::repeat_lock([1, 2, 3].map(|node| client(NodeId(node)))));
    cluster.wait("a repeated lock", |cluster| cluster.clients.is_empty()).await;
    cluster.stop();

    let seen = run.seen.take();
    let (took, revisions, snapshots) = (run.began.elapsed(), run.newest.get(), cluster.installed());
    println!(
        "seed {seed}: {took:.0?}, {revisions} revisions, {snapshots} installed snapshots, {:?}",
        run.counts.borrow()
    );
    seen.judge().unwrap_or_else(|problem| panic!("{problem}"));
    judge_fence(&seen.changes);
    fs::remove_dir_all(directory).unwrap();
}

/// Reads all keys at each node, for the judge. All nodes must then have the same hash of their history.
async fn compare_nodes(mut client: Client) {
    let (mut revision, mut hashes) = (None, Vec::new());
    for node in NODES.iter() {
        client.move_to(node);
        let hash = loop {
            let Some(read) = clients::range(&mut client, "a".."z", RangeRequest::default()).await else { continue };
            let request = HashKvRequest { revision: *revision.get_or_insert(read.revision) };
            let Some(HashKvResponse { hash, .. }) = client.call("Maintenance/HashKV", &request).await else { continue };
            break hash;
        };
        hashes.push(hash);
    }
    assert!(hashes.iter().all(|hash| *hash == hashes[0]), "the nodes have the hashes {hashes:?} at {revision:?}");
}

/// Each fenced write must come from the client with the oldest key of the lock. So no two holders' writes interleave.
fn judge_fence(changes: &[Version]) {
    let mut queue = BTreeMap::new();
    for change in changes {
        if change.key == FENCED {
            let holder = queue.values().min().map(|created| format!("{created} "));
            assert!(holder.is_some_and(|holder| change.value.starts_with(&holder)), "fence: {change:?} in {queue:?}");
        } else if change.version == 0 {
            queue.remove(&change.key);
        } else if change.key.starts_with("lock/") {
            queue.insert(&change.key, change.created);
        }
    }
}

/// The seed of a run without `TORTURE_FIRST`.
const USUAL: u64 = 24;
const NODES: NodeSet = NodeSet::first(3);
/// A run is not over before it has counted these events.
const ENOUGH: [(&str, u64); 8] = [
    ("writes", 500),
    ("linearizable reads", 100),
    ("compactions", 5),
    ("watches moved", 20),
    ("watches compacted", 1),
    ("locks", 10),
    ("fenced writes", 20),
    ("holders fenced out", 1),
];
