//! Tests rolling upgrades of a state machine to a new version.

use std::{
    fs,
    time::{Duration, Instant},
};

use paxos_server::{
    Commands, Config, Error, FollowError, NodeError, NodeId, NodeSet, Protocol, Replicated, Start, StateMachine,
    Upgrade, client, inspect::inspect, states::compare, versions::versions,
};
use paxos_testbed::WAIT_LIMIT;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::{start_all, wait_until, with_timeout};

/// The first version of the state machine. Version 2, below, charges a fee for each payment and adds refunds.
mod v1 {
    use super::{Deserialize, Serialize, StateMachine};

    #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub(super) struct Account {
        pub(super) balance: i64,
    }

    #[derive(Serialize, Deserialize)]
    pub(super) enum Command {
        Pay(i32),
    }

    impl StateMachine for Account {
        const NAME: &'static str = "account";
        type Command = Command;
        type Query = ();
        type Answer = i64;

        fn apply(&mut self, Command::Pay(amount): Command) -> i64 {
            self.balance += i64::from(amount);
            self.balance
        }

        fn read(&self, (): ()) -> i64 {
            self.balance
        }
    }
}

// ANCHOR: second
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Account {
    balance: i64,
    fees: i64,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Pay(i32),
    Refund(i32),
}

impl StateMachine for Account {
    const NAME: &'static str = v1::Account::NAME;
    const VERSION: u32 = 2;
    type Command = Command;
    type Query = ();
    type Answer = i64;

    fn upgrade() -> Upgrade<Self> {
        Upgrade::with(|old: v1::Account| Self { balance: old.balance, fees: 0 })
    }

    fn apply(&mut self, command: Command) -> i64 {
        match command {
            Command::Pay(amount) => {
                self.balance += i64::from(amount) - 1;
                self.fees += 1;
            }
            Command::Refund(amount) => self.balance -= i64::from(amount),
        }
        self.balance
    }

    fn read(&self, (): ()) -> i64 {
        self.balance
    }
}
// ANCHOR_END: second

/// A changed state machine whose author forgot to raise `VERSION`. It has the new command, and a new field of type `F`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Unversioned<F>(v1::Account, F);

impl<F> StateMachine for Unversioned<F>
where
    F: paxos_process::Value + Default + Serialize + serde::de::DeserializeOwned + Send + Sync + 'static,
{
    const NAME: &'static str = v1::Account::NAME;
    type Command = Command;
    type Query = ();
    type Answer = i64;

    fn apply(&mut self, command: Command) -> i64 {
        self.0.apply(v1::Command::Pay(match command {
            Command::Pay(amount) => amount,
            Command::Refund(amount) => -amount,
        }))
    }

    fn read(&self, (): ()) -> i64 {
        self.0.balance
    }
}

#[tokio::test]
async fn a_new_version_takes_effect_once_all_nodes_have_it() {
    for protocol in [Protocol::Multi, Protocol::Raft, Protocol::Basic] {
        let (_dir, configs, [n1, n2, n3]) = start_v1_cluster(protocol).await;

        // With only n1 upgraded, version 1 stays in effect.
        let n1: Replicated<Account> = restart(n1, &configs[0]).await;
        assert_refund_is_rejected(&n1, &[2, 3]).await;
        assert_eq!(n1.apply(Command::Pay(10)).await, Ok(110), "the old meaning");
        assert_eq!(n1.read(Account::clone).await, Ok(Account { balance: 110, fees: 0 }));
        wait_until(async || node_versions(&configs) == [(2, 1), (1, 1), (1, 1)]).await;
        assert_states_match(&configs).await;

        // At this stage, the upgrade can still be rolled back.
        let downgraded_n1: Replicated<v1::Account> = restart(n1, &configs[0]).await;
        assert_eq!(downgraded_n1.read(|account| account.balance).await, Ok(110));
        let n1: Replicated<Account> = restart(downgraded_n1, &configs[0]).await;
        let (_, mut commands) = n1.follow(|_| ()).await.unwrap();
        n1.apply(Command::Pay(0)).await.unwrap();

        // A node that is down also holds back the new version.
        let n2: Replicated<Account> = restart(n2, &configs[1]).await;
        n3.shutdown().await.unwrap();
        assert_refund_is_rejected(&n1, &[3]).await;

        // Upgrading the last node puts version 2 into effect.
        let n3: Replicated<Account> = restart(n3, &configs[2]).await;
        wait_until(async || node_versions(&configs) == [(2, 2); 3]).await;
        assert_eq!(n2.apply(Command::Refund(5)).await, Ok(105));
        assert_eq!(n1.client().apply::<v1::Account>(&v1::Command::Pay(10)).await, Ok(114), "an old client");
        // The stream shows each command's version and answer, with the upgrade between them.
        for expected in [Ok((1, 110)), Err(FollowError::Upgraded { version: 2 }), Ok((2, 105)), Ok((2, 114))] {
            assert_eq!(next_version_and_answer(&mut commands).await, expected);
        }

        // From now on, a node can't go back to version 1.
        n3.read(|_| ()).await.unwrap();
        drop(n3);
        assert_v1_is_too_old(&configs[2]).await;
        let n3 = start::<Account>(&configs[2]).await.unwrap();
        assert_eq!(n3.read(Account::clone).await, Ok(Account { balance: 114, fees: 1 }), "the log was read again");
    }
}

#[tokio::test]
async fn an_outdated_learner_blocks_the_upgrade_until_it_is_removed() {
    let (dir, configs) = new_configs(1, Protocol::Multi);
    let (_spare_dir, spare_configs) = new_configs(1, Protocol::Multi);
    let old_node = start_all::<v1::Account>(&configs).await.remove(0);
    let id = NodeId(2);
    old_node.apply(v1::Command::Pay(100)).await.unwrap();

    // Add n2 as a learner (a non-voting member) that runs version 1.
    let (_, address) = spare_configs[0].peers().next().unwrap();
    let config = Config::new(id, dir.path().join("n2"), configs[0].peers().chain([(id, address)]));
    let _learner = Replicated::<v1::Account>::start(config.start(Start::Join)).await.unwrap();
    let goal = paxos_server::Goal { joins: Some((id, address.into())), only_learns: true, ..Default::default() };
    old_node.client().change_members(&goal, WAIT_LIMIT, |_, _| {}).await.unwrap();

    let upgraded_node: Replicated<Account> = restart(old_node, &configs[0]).await;
    assert_refund_is_rejected(&upgraded_node, &[2]).await;

    with_timeout(upgraded_node.remove_member(id)).await.unwrap();
    wait_until(async || upgraded_node.apply(Command::Refund(5)).await == Ok(95)).await;
}

#[tokio::test]
async fn a_new_cluster_starts_at_the_new_version_and_stops_an_outdated_node() {
    let (_dir, configs) = new_configs(3, Protocol::Multi);
    let mut nodes = start_all::<Account>(&configs[..1]).await;
    let (_, mut commands) = nodes[0].follow_local(|_| ()).await.unwrap();
    nodes.extend(start_all(&configs[1..2]).await);

    assert_eq!(nodes[0].apply(Command::Pay(10)).await, Ok(9));
    assert_eq!(next_version_and_answer(&mut commands).await, Ok((2, 9)), "no state was upgraded");

    assert_v1_is_too_old(&configs[2]).await;
    assert_eq!(nodes[0].apply(Command::Refund(1)).await, Ok(8));
}

#[tokio::test]
async fn forgetting_to_raise_the_version_does_not_stop_running_nodes() {
    let (_dir, configs, [n1, n2, n3]) = start_v1_cluster(Protocol::Multi).await;
    // Wait until every node has created the file in which it records the members' state machine types.
    wait_until(async || configs.iter().all(|config| fs::exists(config.data().join("programs")).unwrap())).await;

    // If the state has a new field, the node refuses to start.
    drop(n1);
    let error = start::<Unversioned<u64>>(&configs[0]).await.unwrap_err();
    let is_explained = |text: &str| text.contains("a field was added") && text.contains("raise VERSION");
    assert!(matches!(&error, NodeError::ForeignData(text) if is_explained(text)), "{error}");

    // If only the commands have changed, the node starts, but the new command is rejected until all nodes know it.
    let n1 = start::<Unversioned<()>>(&configs[0]).await.unwrap();
    assert_refund_is_rejected(&n1, &[2, 3]).await;
    n3.shutdown().await.unwrap();
    let _n2: Replicated<Unversioned<()>> = restart(n2, &configs[1]).await;
    assert_refund_is_rejected(&n1, &[3]).await;
    let error = n1.client().apply::<Unversioned<()>>(&Command::Refund(5)).await.unwrap_err();
    assert!(error.to_string().contains("raise VERSION"), "{error}");
    assert_eq!(n1.apply(Command::Pay(10)).await, Ok(110));

    let _n3: Replicated<Unversioned<()>> = restart(n3, &configs[2]).await;
    wait_until(async || n1.apply(Command::Refund(5)).await == Ok(105)).await;
}

#[tokio::test]
async fn a_new_version_restores_a_backup_from_the_old_one() {
    let (dir, old_configs) = new_configs(1, Protocol::Raft);
    let (_restored_dir, restored_configs) = new_configs(1, Protocol::Raft);
    let old_node = start_all::<v1::Account>(&old_configs).await.remove(0);
    let file = dir.path().join("backup");
    old_node.apply(v1::Command::Pay(100)).await.unwrap();
    old_node.backup(&file).await.unwrap();

    let config = restored_configs[0].clone().cluster("restored").start(Start::FromBackup(file));
    let error = with_timeout(Replicated::<Unversioned<u64>>::start(config.clone())).await.unwrap_err();
    assert!(error.to_string().contains("raise VERSION"), "{error}");

    let restored_node = start_all::<Account>(&[config]).await.remove(0);
    wait_until(async || restored_node.apply(Command::Refund(5)).await == Ok(95)).await;
}

/// Returns the configuration for each node of a new cluster, and the temporary directory that holds their data.
fn new_configs(node_count: u8, protocol: Protocol) -> (TempDir, Vec<Config>) {
    let dir = TempDir::new().unwrap();
    let configs = Config::on_loopback(dir.path(), node_count).unwrap();
    (dir, configs.into_iter().map(|config| config.protocol(protocol)).collect())
}

/// Starts three nodes that run version 1, and pays in 100.
async fn start_v1_cluster(protocol: Protocol) -> (TempDir, Vec<Config>, [Replicated<v1::Account>; 3]) {
    let (dir, configs) = new_configs(3, protocol);
    let nodes = start_all::<v1::Account>(&configs).await;
    nodes[0].apply(v1::Command::Pay(100)).await.unwrap();
    (dir, configs, nodes.try_into().unwrap())
}

/// Starts a node as an existing member, with the state machine `M`.
async fn start<M: StateMachine>(config: &Config) -> Result<Replicated<M>, NodeError> {
    with_timeout(Replicated::start(config.clone().start(Start::Member).deadline(WAIT_LIMIT))).await
}

/// Shuts `node` down and restarts it with the state machine `M`.
async fn restart<M: StateMachine>(node: Replicated<impl StateMachine>, config: &Config) -> Replicated<M> {
    with_timeout(node.shutdown()).await.unwrap();
    start(config).await.unwrap()
}

/// Retries the new command until the rejection lists exactly the nodes in `outdated_ids`. Panics if the command is ever
/// executed.
async fn assert_refund_is_rejected(
    node: &Replicated<impl StateMachine<Command = Command, Answer = i64>>,
    outdated_ids: &[u8],
) {
    let outdated_nodes: NodeSet = outdated_ids.iter().copied().map(NodeId).collect();
    wait_until(async || {
        let error = node.apply(Command::Refund(5)).await.unwrap_err();
        matches!(error, Error::Outdated(outdated) if outdated.nodes == outdated_nodes)
    })
    .await;
}

async fn next_version_and_answer(commands: &mut Commands<Account>) -> Result<(u32, i64), FollowError> {
    with_timeout(commands.next()).await.map(|executed| (executed.version, executed.answer.unwrap()))
}

/// Starts the node with version 1, and checks that it stops because version 2 is in effect.
async fn assert_v1_is_too_old(config: &Config) {
    let reason = match start::<v1::Account>(config).await {
        Ok(node) => with_timeout(node.ended()).await,
        Err(error) => error,
    };
    assert!(reason.to_string().contains("version 2 of account, but this program has version 1"), "{reason}");
}

fn client_config(configs: &[Config]) -> client::Config {
    client::Config::new(
        configs[0].peers().map(|(id, address)| (id, address.parse().unwrap())).collect(),
        "paxos".into(),
    )
}

/// Returns `(the program's version, the version in effect)` for each node.
fn node_versions(configs: &[Config]) -> Vec<(u32, u32)> {
    let versions_by_node = versions(&client_config(configs), NodeSet::first(3), Instant::now() + WAIT_LIMIT);
    versions_by_node.values().map(|report| (report.program, report.in_effect)).collect()
}

/// Waits until all three nodes' states have been compared, and panics if any differ.
async fn assert_states_match(configs: &[Config]) {
    wait_until(async || {
        let config = client_config(configs);
        let deadline = Instant::now() + Duration::from_secs(5);
        let comparison = compare(&config, &inspect(&config, deadline), deadline);
        assert_eq!(comparison.different, None);
        comparison.compared.len() == 3
    })
    .await;
}
