//! Measures the latency of one `apply`, both on a handle and through a client. The measurements alternate so that they
//! see the same disk conditions and load.

use std::time::Instant;

use paxos_server::{
    Config, Replicated,
    client::{self, Client},
};

use super::{Bank, Command};

#[tokio::test]
#[ignore = "measures: cargo test --release -p bank latency -- --ignored --nocapture"]
async fn one_apply() -> anyhow::Result<()> {
    let (place, mut nodes) = (tempfile::tempdir()?, Vec::new());
    let configs = Config::on_loopback(&place, 3)?;
    for config in &configs {
        nodes.push(Replicated::<Bank>::start(config.clone()).await?);
    }
    let addresses = configs[0].peers().map(|(id, address)| (id, address.parse().unwrap())).collect();
    let client = Client::new(client::Config::new(addresses, "paxos".into()));
    let leader = client.members().await?.node;
    nodes.sort_by_key(|node| node.id() != leader);
    let mut ways =
        [("the leader's handle", Some(&nodes[0])), ("a follower's handle", Some(&nodes[1])), ("a client", None)]
            .map(|(name, handle)| (name, handle, Vec::new()));
    for _ in 0..ROUNDS {
        for (_, handle, times) in &mut ways {
            let (command, begin) = (Command::Deposit { to: "ann".into(), amount: 1 }, Instant::now());
            let answer = match handle {
                Some(handle) => handle.apply(command).await?,
                None => client.apply::<Bank>(&command).await?,
            };
            times.push(begin.elapsed());
            assert!(answer.is_ok());
        }
    }
    assert_eq!(client.members().await?.node, leader, "the leader has changed: measure again");
    println!("| `apply` through | median | 99th percentile |\n|---|---:|---:|");
    for (name, _, mut times) in ways {
        times.sort();
        println!("| {name} | {} µs | {} µs |", times[ROUNDS / 2].as_micros(), times[ROUNDS * 99 / 100].as_micros());
    }
    Ok(())
}

const ROUNDS: usize = 2_000;
