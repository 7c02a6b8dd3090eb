//! A state machine gets a new version while its cluster runs.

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

use crate::{soon, start_all, until};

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

/// The new command and a new field of the type `F`, but no new version.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Forgotten<F>(v1::Account, F);

impl<F> StateMachine for Forgotten<F>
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
async fn a_new_version_takes_effect_when_all_nodes_have_it() {
    for protocol in [Protocol::Multi, Protocol::Raft, Protocol::Basic] {
        let (_place, configs, [first, second, third]) = old_cluster(protocol).await;
        let first: Replicated<Account> = restart(first, &configs[0]).await;
        refuses(&first, &[2, 3]).await;
        assert_eq!(first.apply(Command::Pay(10)).await, Ok(110), "the old meaning");
        assert_eq!(first.read(Account::clone).await, Ok(Account { balance: 110, fees: 0 }));
        until(async || programs_and_effects(&configs) == [(2, 1), (1, 1), (1, 1)]).await;
        have_equal_states(&configs).await;

        let undone: Replicated<v1::Account> = restart(first, &configs[0]).await;
        assert_eq!(undone.read(|account| account.balance).await, Ok(110));
        let first: Replicated<Account> = restart(undone, &configs[0]).await;
        let (_, mut commands) = first.follow(|_| ()).await.unwrap();
        first.apply(Command::Pay(0)).await.unwrap();
        let second: Replicated<Account> = restart(second, &configs[1]).await;
        third.shutdown().await.unwrap();
        refuses(&first, &[3]).await;

        let third: Replicated<Account> = restart(third, &configs[2]).await;
        until(async || programs_and_effects(&configs) == [(2, 2); 3]).await;
        assert_eq!(second.apply(Command::Refund(5)).await, Ok(105));
        assert_eq!(first.client().apply::<v1::Account>(&v1::Command::Pay(10)).await, Ok(114), "an old client");
        for expected in [Ok((1, 110)), Err(FollowError::Upgraded { version: 2 }), Ok((2, 105)), Ok((2, 114))] {
            assert_eq!(version_and_answer(&mut commands).await, expected);
        }
        third.read(|_| ()).await.unwrap();
        drop(third);
        is_too_old(&configs[2]).await;
        let third = start::<Account>(&configs[2]).await.unwrap();
        assert_eq!(third.read(Account::clone).await, Ok(Account { balance: 114, fees: 1 }), "the log was read again");
    }
}

#[tokio::test]
async fn a_learner_counts_until_it_is_removed() {
    let ((place, configs), (_other, spare)) = (configs(1, Protocol::Multi), configs(1, Protocol::Multi));
    let (old, id) = (start_all::<v1::Account>(&configs).await.remove(0), NodeId(2));
    old.apply(v1::Command::Pay(100)).await.unwrap();
    let address = spare[0].peers().next().unwrap().1;
    let config = Config::new(id, place.path().join("n2"), configs[0].peers().chain([(id, address)]));
    let _learner = Replicated::<v1::Account>::start(config.start(Start::Join)).await.unwrap();
    let goal = paxos_server::Goal { joins: Some((id, address.into())), only_learns: true, ..Default::default() };
    old.client().change_members(&goal, WAIT_LIMIT, |_, _| {}).await.unwrap();
    let new: Replicated<Account> = restart(old, &configs[0]).await;
    refuses(&new, &[2]).await;
    soon(new.remove_member(id)).await.unwrap();
    until(async || new.apply(Command::Refund(5)).await == Ok(95)).await;
}

#[tokio::test]
async fn a_new_cluster_begins_with_its_own_version_and_stops_an_old_node_without_data() {
    let (_place, configs) = configs(3, Protocol::Multi);
    let mut nodes = start_all::<Account>(&configs[..1]).await;
    let (_, mut commands) = nodes[0].follow_local(|_| ()).await.unwrap();
    nodes.extend(start_all(&configs[1..2]).await);
    assert_eq!(nodes[0].apply(Command::Pay(10)).await, Ok(9));
    assert_eq!(version_and_answer(&mut commands).await, Ok((2, 9)), "no state was upgraded");
    is_too_old(&configs[2]).await;
    assert_eq!(nodes[0].apply(Command::Refund(1)).await, Ok(8));
}

#[tokio::test]
async fn a_change_without_a_new_version_stops_no_running_node() {
    let (_place, configs, [first, second, third]) = old_cluster(Protocol::Multi).await;
    until(async || configs.iter().all(|config| fs::exists(config.data().join("programs")).unwrap())).await;
    drop(first);
    let error = start::<Forgotten<u64>>(&configs[0]).await.unwrap_err();
    let says = |text: &str| text.contains("a field was added") && text.contains("raise VERSION");
    assert!(matches!(&error, NodeError::ForeignData(text) if says(text)), "{error}");

    let first = start::<Forgotten<()>>(&configs[0]).await.unwrap();
    refuses(&first, &[2, 3]).await;
    third.shutdown().await.unwrap();
    let _second: Replicated<Forgotten<()>> = restart(second, &configs[1]).await;
    refuses(&first, &[3]).await;
    let error = first.client().apply::<Forgotten<()>>(&Command::Refund(5)).await.unwrap_err();
    assert!(error.to_string().contains("raise VERSION"), "{error}");
    assert_eq!(first.apply(Command::Pay(10)).await, Ok(110));
    let _third: Replicated<Forgotten<()>> = restart(third, &configs[2]).await;
    until(async || first.apply(Command::Refund(5)).await == Ok(105)).await;
}

#[tokio::test]
async fn a_new_program_restores_an_old_backup() {
    let ((place, old), (_other, new)) = (configs(1, Protocol::Raft), configs(1, Protocol::Raft));
    let (old, file) = (start_all::<v1::Account>(&old).await.remove(0), place.path().join("backup"));
    old.apply(v1::Command::Pay(100)).await.unwrap();
    old.backup(&file).await.unwrap();
    let config = new[0].clone().cluster("restored").start(Start::FromBackup(file));
    let error = soon(Replicated::<Forgotten<u64>>::start(config.clone())).await.unwrap_err();
    assert!(error.to_string().contains("raise VERSION"), "{error}");
    let new = start_all::<Account>(&[config]).await.remove(0);
    until(async || new.apply(Command::Refund(5)).await == Ok(95)).await;
}

fn configs(nodes: u8, protocol: Protocol) -> (TempDir, Vec<Config>) {
    let place = TempDir::new().unwrap();
    let configs = Config::on_loopback(place.path(), nodes).unwrap();
    (place, configs.into_iter().map(|config| config.protocol(protocol)).collect())
}

/// Three nodes with version 1 and a balance of 100.
async fn old_cluster(protocol: Protocol) -> (TempDir, Vec<Config>, [Replicated<v1::Account>; 3]) {
    let (place, configs) = configs(3, protocol);
    let nodes = start_all::<v1::Account>(&configs).await;
    nodes[0].apply(v1::Command::Pay(100)).await.unwrap();
    (place, configs, nodes.try_into().unwrap())
}

async fn start<M: StateMachine>(config: &Config) -> Result<Replicated<M>, NodeError> {
    soon(Replicated::start(config.clone().start(Start::Member).deadline(WAIT_LIMIT))).await
}

async fn restart<M: StateMachine>(node: Replicated<impl StateMachine>, config: &Config) -> Replicated<M> {
    soon(node.shutdown()).await.unwrap();
    start(config).await.unwrap()
}

/// Waits until the refusal of the new command names these nodes. The command must never be executed.
async fn refuses(node: &Replicated<impl StateMachine<Command = Command, Answer = i64>>, old: &[u8]) {
    let old: NodeSet = old.iter().copied().map(NodeId).collect();
    until(async || matches!(node.apply(Command::Refund(5)).await.unwrap_err(), Error::Outdated(it) if it.nodes == old))
        .await;
}

async fn version_and_answer(commands: &mut Commands<Account>) -> Result<(u32, i64), FollowError> {
    soon(commands.next()).await.map(|executed| (executed.version, executed.answer.unwrap()))
}

async fn is_too_old(config: &Config) {
    let why = match start::<v1::Account>(config).await {
        Ok(node) => soon(node.ended()).await,
        Err(why) => why,
    };
    assert!(why.to_string().contains("version 2 of account, but this program has version 1"), "{why}");
}

fn operator(configs: &[Config]) -> client::Config {
    client::Config::new(configs[0].peers().map(|(id, at)| (id, at.parse().unwrap())).collect(), "paxos".into())
}

fn programs_and_effects(configs: &[Config]) -> Vec<(u32, u32)> {
    let all = versions(&operator(configs), NodeSet::first(3), Instant::now() + WAIT_LIMIT);
    all.values().map(|it| (it.program, it.in_effect)).collect()
}

async fn have_equal_states(configs: &[Config]) {
    until(async || {
        let (config, deadline) = (operator(configs), Instant::now() + Duration::from_secs(5));
        let states = compare(&config, &inspect(&config, deadline), deadline);
        assert_eq!(states.different, None);
        states.compared.len() == 3
    })
    .await;
}
