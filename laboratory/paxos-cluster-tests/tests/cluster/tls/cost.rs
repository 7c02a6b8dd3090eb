//! Measures what TLS costs. `docs/src/tls.md` has the command. `PAXOS` can name another program, such as an installed one.

use std::{env, process::Command};

use serde_json::Value;

use super::authority::Authority;
use crate::support::{Cluster, answered, run};

#[test]
#[ignore = "a measurement, which needs optimisation and a quiet machine"]
fn writes_lose_at_most_15_percent() {
    let files = Authority::new().expect("openssl is installed");
    let rounds = env::var("ROUNDS").map_or(5, |rounds| rounds.parse().expect("ROUNDS is a number"));
    println!("| clients | writes a second | with TLS | loss |\n|---:|---:|---:|---:|");
    let losses = [1, 64, 1024].map(|clients| {
        // The two kinds take turns, so that other work on the machine slows down both.
        let round = |_| [("", ""), ("node", "client")].map(|names| writes_a_second(&files, names, clients));
        let mut rates: Vec<_> = (0..rounds).map(round).collect();
        let [plain, encrypted] = [0, 1].map(|kind| {
            rates.sort_by(|a, b| a[kind].total_cmp(&b[kind]));
            rates[rounds / 2][kind]
        });
        let loss = 100.0 * (1.0 - encrypted / plain);
        println!("| {clients} | {plain:.0} | {encrypted:.0} | {loss:.1} % |");
        loss
    });
    assert!(losses.iter().all(|loss| *loss <= 15.0), "{losses:.1?}");
}

/// Measures a new cluster of three nodes without a cluster key, with values of 256 bytes.
fn writes_a_second(files: &Authority, (node, client): (&str, &str), clients: u32) -> f64 {
    let mut cluster = Cluster::store("multi");
    assert!((1..=3).all(|id| cluster.start_as(id, |command| files.using(node, "--new-cluster")(measured(&command)))));
    let kv = |arguments: &str| files.using(client, "")(measured(&cluster.kv(arguments)));
    answered(&mut kv("put first write"));
    let (code, stdout, stderr) = run(&mut kv(&format!("load --puts --seconds 3 --json --clients {clients}")));
    assert_eq!(code, 0, "{stdout}{stderr}");
    serde_json::from_str::<Value>(&stdout).unwrap()["operations_per_second"].as_f64().unwrap()
}

fn measured(command: &Command) -> Command {
    let mut measured = Command::new(env::var_os("PAXOS").unwrap_or(crate::PROGRAM.into()));
    measured.args(command.get_args());
    measured
}
