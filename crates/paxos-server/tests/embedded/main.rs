//! Integration tests that run nodes inside the test process and drive them through their `Replicated` handles. This
//! file holds the state machine and the helper functions that the tests share.

mod accepted_edits;
mod authentication;
mod backup_files;
mod backups;
mod deleted_values;
mod divergence;
mod edited_apply;
mod edited_types;
mod false_alarms;
mod follow;
mod guards;
mod handle;
mod jobs;
mod killed_nodes;
mod learned_values;
mod leases;
mod old_copies;
mod other_clusters;
mod random_kills;
mod replica_runs;
mod stored_data;
mod survivors;
mod tls;
mod versions;

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    sync::LazyLock,
    time::Duration,
};

use paxos_server::{Config, Protocol, Replicated, StateMachine};
use paxos_testbed::WAIT_LIMIT;
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};
use tokio::time::{sleep, timeout};

/// A state machine that adds up numbers. `apply` panics on overflow.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    const NAME: &'static str = "sum/1";
    type Command = u64;
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, number: u64) -> u64 {
        self.0 = self.0.checked_add(number).expect("the sum is too large");
        self.0
    }

    fn read(&self, (): ()) -> u64 {
        self.0
    }
}

/// Returns the configuration for each node of a new cluster, and the temporary directory that holds their data.
fn cluster_configs(node_count: u8, protocol: Protocol) -> (TempDir, Vec<Config>) {
    let dir = tempdir().unwrap();
    let configs = Config::on_loopback(&dir, node_count).unwrap().into_iter();
    (dir, configs.map(|config| config.protocol(protocol).deadline(WAIT_LIMIT)).collect())
}

/// Starts a node for each configuration, with `WAIT_LIMIT` as the deadline for its requests.
async fn start_all<M: StateMachine>(configs: &[Config]) -> Vec<Replicated<M>> {
    let mut nodes = Vec::new();
    for config in configs {
        nodes.push(Replicated::start(config.clone().deadline(WAIT_LIMIT)).await.unwrap());
    }
    nodes
}

/// Waits until one of the nodes is the leader, and returns its index in `nodes`.
async fn wait_for_leader<M: StateMachine>(nodes: &[Replicated<M>]) -> usize {
    let mut leader_index = None;
    wait_until(async || {
        leader_index = nodes.iter().position(|node| *node.leader().borrow() == Some(node.id()));
        leader_index.is_some()
    })
    .await;
    leader_index.unwrap()
}

/// Starts to capture warnings, and returns a function that gives those of the node `id`. All the tests in this binary
/// share the global subscriber, so only one of them may use this ID.
fn capture_warnings(id: u8) -> impl Fn() -> String {
    static LOG_PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("embedded-{}.log", std::process::id()));
        let subscriber = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_ansi(false);
        subscriber.with_writer(File::create(&path).unwrap()).init();
        path
    });

    let path: &Path = &LOG_PATH;
    move || fs::read_to_string(path).unwrap().lines().filter(|line| line.contains(&format!("node=n{id}"))).collect()
}

/// Polls `condition` until it holds. Panics after `WAIT_LIMIT`.
async fn wait_until(mut condition: impl AsyncFnMut() -> bool) {
    with_timeout(async {
        while !condition().await {
            sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

/// Awaits `future`, and panics if that takes longer than `WAIT_LIMIT`.
async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    timeout(WAIT_LIMIT, future).await.expect("the test hangs")
}
