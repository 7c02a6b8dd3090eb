//! Changes of members that compete.

use std::time::Instant;

use paxos_kv::{Ask, Reply, members::Goal};
use paxos_node::Client;
use paxos_server::{Config, Protocol};
use paxos_testbed::WAIT_LIMIT;

use crate::{Sum, start_all, until};

/// The leader measures the voters before each change. One request must not restart the measurement of another.
#[tokio::test]
async fn one_of_two_changes_is_chosen_although_their_requests_alternate() {
    for protocol in [Protocol::Multi, Protocol::Raft] {
        let dir = tempfile::tempdir().unwrap();
        let configs: Vec<_> =
            Config::on_loopback(&dir, 3).unwrap().into_iter().map(|it| it.protocol(protocol)).collect();
        let nodes = start_all::<Sum>(&configs).await;
        until(async || {
            let report = nodes[0].client().members().await.unwrap();
            if !report.configuration.removed.is_empty() {
                return true;
            }
            let (_, leader) = configs[0].peers().find(|(node, _)| *node == report.node).unwrap();
            for node in &nodes[1..] {
                let goal = Goal { leaves: Some(node.id()), ..Goal::default() };
                let change = Ask::Change(Box::new(goal.next(&report.configuration).unwrap().unwrap()));
                let deadline = Instant::now() + WAIT_LIMIT / 10;
                let client = Client::<Ask, Reply>::connect(leader.parse().unwrap(), "paxos", None, deadline);
                let _ = client.and_then(|mut client| client.ask(&change, deadline)); // a removed leader may have stopped
            }
            false
        })
        .await;
    }
}
