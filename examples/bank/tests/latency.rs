//! Measures the latency of a single `apply`, both through a node's handle and through a client. The measurements
//! alternate so that they see the same disk conditions and load.

use std::time::Instant;

use paxos_server::{
    Config, Replicated, StateMachine,
    client::{self, Client},
};
use serde::{Deserialize, Serialize};

/// A single account, whose commands are deposits.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Account(u64);

impl StateMachine for Account {
    const NAME: &'static str = "account/1";
    type Command = u64;
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, amount: u64) -> u64 {
        self.0 += amount;
        self.0
    }

    fn read(&self, (): ()) -> u64 {
        self.0
    }
}

#[tokio::test]
#[ignore = "measures: cargo test --release -p bank latency -- --ignored --nocapture"]
async fn measure_apply_latency() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let mut nodes = Vec::new();
    let configs = Config::on_loopback(&directory, 3)?;
    for config in &configs {
        nodes.push(Replicated::<Account>::start(config.clone()).await?);
    }

    let addresses = configs[0].peers().map(|(id, address)| (id, address.parse().unwrap())).collect();
    let client = Client::new(client::Config::new(addresses, "paxos".into()));
    let leader = client.members().await?.node;
    nodes.sort_by_key(|node| node.id() != leader); // the leader comes first

    let mut access_paths =
        [("the leader's handle", Some(&nodes[0])), ("a follower's handle", Some(&nodes[1])), ("a client", None)]
            .map(|(name, handle)| (name, handle, Vec::new()));
    let mut deposits = 0;
    for _ in 0..ROUNDS {
        for (_, handle, latencies) in &mut access_paths {
            let start = Instant::now();
            let balance = match handle {
                Some(handle) => handle.apply(1).await?,
                None => client.apply::<Account>(&1).await?,
            };
            latencies.push(start.elapsed());
            deposits += 1;
            assert_eq!(balance, deposits);
        }
    }

    assert_eq!(client.members().await?.node, leader, "the leader has changed: measure again");
    println!("| `apply` through | median | 99th percentile |\n|---|---:|---:|");
    for (name, _, mut latencies) in access_paths {
        latencies.sort();
        println!(
            "| {name} | {} µs | {} µs |",
            latencies[ROUNDS / 2].as_micros(),
            latencies[ROUNDS * 99 / 100].as_micros()
        );
    }
    Ok(())
}

/// The number of measurements for each access path.
const ROUNDS: usize = 2_000;
