//! Tests nodes that are embedded in this process, using their handles.

mod backup_files;
mod backups;
mod follow;
mod guards;
mod handle;
mod jobs;
mod leases;
mod old_copies;
mod other_clusters;
mod tls;
mod versions;

use std::time::Duration;

use paxos_server::{Config, Protocol, Replicated, StateMachine};
use paxos_testbed::WAIT_LIMIT;
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};
use tokio::time::{sleep, timeout};

/// Adds numbers. An overflow is a panic in `apply`.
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

fn configs(nodes: u8, protocol: Protocol) -> (TempDir, Vec<Config>) {
    let place = tempdir().unwrap();
    let configs = Config::on_loopback(&place, nodes).unwrap().into_iter();
    (place, configs.map(|config| config.protocol(protocol).deadline(WAIT_LIMIT)).collect())
}

async fn start_all<M: StateMachine>(configs: &[Config]) -> Vec<Replicated<M>> {
    let mut nodes = Vec::new();
    for config in configs {
        nodes.push(Replicated::start(config.clone().deadline(WAIT_LIMIT)).await.unwrap());
    }
    nodes
}

/// Waits until one of the nodes leads, and returns its position.
async fn leader_of<M: StateMachine>(nodes: &[Replicated<M>]) -> usize {
    let mut leader = None;
    until(async || {
        leader = nodes.iter().position(|node| *node.leader().borrow() == Some(node.id()));
        leader.is_some()
    })
    .await;
    leader.unwrap()
}

async fn until(mut condition: impl AsyncFnMut() -> bool) {
    soon(async {
        while !condition().await {
            sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

async fn soon<T>(future: impl Future<Output = T>) -> T {
    timeout(WAIT_LIMIT, future).await.expect("the test hangs")
}
