//! Tests embedded nodes and the client library over TLS.

#[expect(dead_code, reason = "the tests of the program use the rest")]
#[path = "../../../../laboratory/paxos-cluster-tests/tests/cluster/tls/authority.rs"]
mod authority;

use paxos_server::{Config, Key, StateMachine, Tls, TlsOptions, client};
use paxos_testbed::{WAIT_LIMIT, needs};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use crate::start_all;

/// A state machine that appends each command to a string.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Text(String);

impl StateMachine for Text {
    const NAME: &'static str = "text/1";
    type Command = String;
    type Query = ();
    type Answer = String;

    fn apply(&mut self, suffix: String) -> String {
        self.0 += &suffix;
        String::new()
    }

    fn read(&self, (): ()) -> String {
        self.0.clone()
    }
}

#[needs("openssl")]
#[tokio::test]
async fn handles_and_clients_send_large_values_over_tls() {
    // A temporary certificate authority provides the certificates for the nodes and the client.
    let authority = authority::Authority::new();
    let load_tls = |name: &str| {
        let [cert, key] = ["pem", "key"].map(|extension| authority.path(&format!("{name}.{extension}")));
        Tls::read(TlsOptions::new(cert, key, authority.path("ca.pem"))).unwrap()
    };
    let key = Key::generate().unwrap();
    let configs = Config::on_loopback(authority.path("data"), 3).unwrap();
    let configs: Vec<_> = configs.into_iter().map(|config| config.tls(load_tls("node")).key(key.clone())).collect();

    // Write through every node, and take a backup.
    let nodes = start_all::<Text>(&configs).await;
    for node in &nodes {
        node.apply("x".repeat(60_000)).await.unwrap();
    }
    nodes[0].backup(authority.path("saved")).await.unwrap();

    let addresses = configs[0].peers().map(|(node, address)| (node, address.parse().unwrap())).collect();
    let config =
        client::Config { deadline: WAIT_LIMIT, attempt: WAIT_LIMIT, ..client::Config::new(addresses, "paxos".into()) };
    let client_with_key = |key| client::Client::new(client::Config { key: Some(key), ..config.clone() });

    // The cluster key alone isn't enough: a client also needs TLS.
    let error = client_with_key(key.clone()).ask::<Text>(&()).await.unwrap_err().to_string();
    assert!(error.contains("accepts only TLS"), "{error}");

    // With TLS, 64 concurrent reads each return all three values.
    let clients = std::iter::repeat_n(client_with_key(key.with_tls(load_tls("client"))), 64);
    let reads: JoinSet<_> = clients.map(|client| async move { client.ask::<Text>(&()).await.unwrap().len() }).collect();
    assert_eq!(reads.join_all().await, [3 * 60_000; 64]);
}
