//! Tests that nodes and clients whose types were edited without a new version never misread data.

use std::{collections::BTreeMap, fs};

use paxos_server::{Config, NodeError, NodeId, Protocol, Replicated, Start, StateMachine, client};
use serde::{Deserialize, Serialize};

use crate::{cluster_configs, start_all, wait_until, with_timeout};

/// Declares a bank. The arguments give the order of the two fields in its state, command, query and answer. `$payer` is
/// the name of the command's field for the account that pays.
macro_rules! bank {
    ($module:ident, $payer:ident, [$($state:ident),*], [$($command:ident),*], [$($query:ident),*],
     [$($answer:ident),*]) => {
        mod $module {
            use super::*;

            #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
            pub(super) struct Bank { $($state: BTreeMap<String, u32>),* }
            #[derive(Serialize, Deserialize)]
            pub(super) struct Transfer { $($command: String),* }
            #[derive(Default, Serialize, Deserialize)]
            pub(super) struct Query { $($query: String),* }
            #[derive(Debug, Serialize, Deserialize)]
            pub(super) struct Counts { $($answer: u32),* }

            impl StateMachine for Bank {
                const NAME: &'static str = "bank";
                type Command = Transfer;
                type Query = Query;
                type Answer = Counts;

                fn apply(&mut self, transfer: Transfer) -> Counts {
                    *self.sent.entry(transfer.$payer).or_default() += 1;
                    *self.received.entry(transfer.to).or_default() += 1;
                    self.read(Query::default())
                }

                fn read(&self, _: Query) -> Counts {
                    let count = |counts: &BTreeMap<String, u32>| counts.get("ann").copied().unwrap_or_default();
                    Counts { sent: count(&self.sent), received: count(&self.received) }
                }
            }

            impl TestBank for Bank {
                fn ann_pays_bob() -> Transfer {
                    Transfer { $payer: "ann".into(), to: "bob".into() }
                }

                fn sent_by_ann(counts: Counts) -> u32 {
                    counts.sent
                }
            }
        }
    };
}

trait TestBank: StateMachine<Query: Default> {
    fn ann_pays_bob() -> Self::Command;
    fn sent_by_ann(counts: Self::Answer) -> u32;
}

bank!(original, from, [sent, received], [from, to], [first, last], [sent, received]);
bank!(renamed, payer, [sent, received], [payer, to], [start, end], [sent, received]);
bank!(swapped_state, from, [received, sent], [from, to], [first, last], [sent, received]);
bank!(swapped_command, from, [sent, received], [to, from], [first, last], [sent, received]);
bank!(swapped_query, from, [sent, received], [from, to], [last, first], [sent, received]);
bank!(swapped_answer, from, [sent, received], [from, to], [first, last], [received, sent]);

#[tokio::test]
async fn a_node_rejects_its_data_and_a_backup_if_any_type_was_edited() {
    let (dir, configs) = cluster_configs(1, Protocol::Multi);
    let (_restored_dir, restored_configs) = cluster_configs(1, Protocol::Multi);
    let file = dir.path().join("backup");
    let node = start_all::<original::Bank>(&configs).await.remove(0);
    assert_eq!(pay::<original::Bank>(node.client()).await, Ok(1));
    node.backup(&file).await.unwrap();
    node.shutdown().await.unwrap();

    let restarted = configs[0].clone().start(Start::Member);
    let restored = restored_configs[0].clone().cluster("restored").start(Start::FromBackup(file));
    for config in [restarted, restored] {
        assert_stops::<swapped_state::Bank>(&config, "the state of version 1 has changed").await;
        assert_stops::<swapped_command::Bank>(&config, "the commands of version 1 have changed").await;
        assert_stops::<swapped_query::Bank>(&config, "the queries of version 1 have changed").await;
        assert_stops::<swapped_answer::Bank>(&config, "the answers of version 1 have changed").await;

        let node = start_all::<renamed::Bank>(&[config]).await.remove(0);
        assert_eq!(pay::<renamed::Bank>(node.client()).await, Ok(2));
    }
}

#[tokio::test]
async fn fields_can_be_renamed_during_a_rolling_upgrade() {
    let (_dir, configs) = cluster_configs(3, Protocol::Multi);
    let old_nodes = start_all::<original::Bank>(&configs).await;
    let client = new_client(&configs);
    let mut new_nodes = Vec::new();

    for (round, (node, config)) in (0..).zip(old_nodes.into_iter().zip(&configs)) {
        node.shutdown().await.unwrap();
        new_nodes.extend(start_all::<renamed::Bank>(&[config.clone().start(Start::Member)]).await);

        assert_eq!(pay::<original::Bank>(&client).await, Ok(2 * round + 1));
        assert_eq!(pay::<renamed::Bank>(&client).await, Ok(2 * round + 2));
    }
}

#[tokio::test]
async fn a_client_with_edited_types_is_rejected_before_anything_is_executed() {
    for protocol in [Protocol::Multi, Protocol::Raft, Protocol::Basic] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let nodes = start_all::<original::Bank>(&configs).await;

        for (round, client) in (1..).zip([&new_client(&configs), nodes[0].client()]) {
            let query = swapped_query::Query::default();
            assert_rejected(pay::<swapped_command::Bank>(client).await, "the commands differ: `from` has moved");
            assert_rejected(pay::<swapped_answer::Bank>(client).await, "the answers differ");
            assert_rejected(client.ask::<swapped_query::Bank>(&query).await, "the queries differ");
            assert_rejected(client.ask_node::<swapped_query::Bank>(NodeId(2), &query).await, "the queries differ");

            // A client never sees the state, so that type may differ.
            assert_eq!(pay::<swapped_state::Bank>(client).await, Ok(round));
        }
    }
}

#[tokio::test]
async fn a_client_compares_the_types_again_after_a_node_restarts() {
    let (_dir, configs) = cluster_configs(1, Protocol::Multi);
    let client = new_client(&configs);
    let query = original::Query::default();
    let node = start_all::<original::Bank>(&configs).await.remove(0);
    client.ask::<original::Bank>(&query).await.unwrap();

    node.shutdown().await.unwrap();
    fs::remove_file(configs[0].data().join("programs")).unwrap();
    let _node = start_all::<swapped_query::Bank>(&[configs[0].clone().start(Start::Member)]).await;
    assert_rejected(client.ask::<original::Bank>(&query).await, "the queries differ");
}

#[tokio::test]
async fn a_node_without_data_needs_the_types_of_its_peers() {
    for protocol in [Protocol::Multi, Protocol::Raft, Protocol::Basic] {
        let (_dir, configs) = cluster_configs(3, protocol);
        let nodes = start_all::<original::Bank>(&configs[..2]).await;
        assert_eq!(pay::<original::Bank>(nodes[0].client()).await, Ok(1));

        assert_stops::<swapped_command::Bank>(&configs[2], "start n3 with the same program as").await;

        let n3 = start_all::<original::Bank>(&configs[2..]).await.remove(0);
        assert_eq!(pay::<original::Bank>(n3.client()).await, Ok(2));
    }
}

#[tokio::test]
async fn a_node_that_started_alone_stops_when_most_members_have_other_types() {
    let (_dir, configs) = cluster_configs(3, Protocol::Multi);
    let restarted: Vec<_> = configs.iter().map(|config| config.clone().start(Start::Member)).collect();
    let nodes = start_all::<original::Bank>(&configs[..2]).await;
    assert_eq!(pay::<original::Bank>(nodes[0].client()).await, Ok(1));
    drop(nodes);

    let n3 = start_all::<swapped_state::Bank>(&configs[2..]).await.remove(0);
    let nodes = start_all::<original::Bank>(&restarted[..2]).await;
    assert_explained(&with_timeout(n3.ended()).await, "incompatible with that of most members");
    assert_eq!(pay::<original::Bank>(nodes[0].client()).await, Ok(2));

    let n3 = start_all::<original::Bank>(&restarted[2..]).await.remove(0);
    let expected = nodes[0].read(Clone::clone).await.unwrap();
    wait_until(async || n3.read_local(Clone::clone).await.unwrap() == expected).await;
}

fn new_client(configs: &[Config]) -> client::Client {
    let nodes = configs[0].peers().map(|(id, address)| (id, address.parse().unwrap())).collect();
    let config = client::Config::new(nodes, "paxos".into());
    client::Client::new(client::Config { deadline: paxos_testbed::WAIT_LIMIT, ..config })
}

/// Makes ann pay bob, and returns the number of transfers that she has sent.
async fn pay<M: TestBank>(client: &client::Client) -> Result<u32, client::Error> {
    client.apply::<M>(&M::ann_pays_bob()).await.map(M::sent_by_ann)
}

/// Starts a node with the state machine `M`, and checks that it doesn't start or soon stops.
async fn assert_stops<M: StateMachine>(config: &Config, expected: &str) {
    let error = match with_timeout(Replicated::<M>::start(config.clone())).await {
        Ok(node) => with_timeout(node.ended()).await,
        Err(error) => error,
    };
    assert_explained(&error, expected);
}

#[track_caller]
fn assert_explained(error: &NodeError, expected: &str) {
    assert!(matches!(error, NodeError::ForeignData(text) if text.contains(expected)), "{error}");
}

#[track_caller]
fn assert_rejected(result: Result<impl std::fmt::Debug, client::Error>, expected: &str) {
    let is_explained = |text: &str| text.contains(expected) && text.contains("help: build the client");
    assert!(matches!(&result, Err(client::Error::NotDone(text)) if is_explained(text)), "{result:?}");
}
