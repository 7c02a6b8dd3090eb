//! Tests of a store with one node: how users start it, and which commands they use.

use std::{fs, process::Command};

use serde_json::{Value, json};

use crate::local::transcript::follow_in;
use crate::support::{Cluster, eventually, founding, json_of, paxos, run, succeeds, with};

/// Starts the only node of a new store. `wrap` changes its command.
fn alone(wrap: impl FnOnce(Command) -> Command) -> Cluster {
    let mut alone = Cluster::store("multi");
    alone.addresses.truncate(1);
    assert!(alone.start_as(1, |command| wrap(founding(command))), "{}", alone.log(1));
    alone
}

/// Starts the node from a shell, after the shell command `before`.
fn alone_after(before: &str) -> Cluster {
    alone(|node| crate::support::after(before, &with("--checkpoint-past 1")(node)))
}

fn ok(alone: &Cluster, arguments: &str) {
    succeeds(&mut alone.kv(arguments));
}

/// Waits until the node reports its state. If the machine has stalled, it can be missing in one status.
fn status(alone: &Cluster) -> Value {
    let mut node = Value::Null;
    eventually("the node reports its state", || {
        let (_, stdout, stderr) = run(&mut alone.kv("status --json"));
        let status: Value = serde_json::from_str(&stdout).unwrap_or_else(|error| panic!("{error}: {stderr}"));
        node = status["nodes"][0].clone();
        node["error"].is_null()
    });
    node
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_can_open_its_log_when_too_many_clients_connect() {
    let mut alone = alone_after("ulimit -n 64");
    // Clients that the node does not accept try again until their deadline.
    let load = "load --clients 100 --connections 100 --seconds 1 --puts --value-size 200000 --keys 4 --deadline 1s";
    let mut load = paxos(&format!("kv {load} --to {}", alone.addresses[0]));
    eventually("each checkpoint opens another file", || {
        let (_, stdout, stderr) = run(&mut load);
        assert!(alone.node(1).is_running(), "{stdout}{stderr}");
        status(&alone)["checkpoints"].as_u64() > Some(0)
    });
    ok(&alone, "put colour blue");
}

#[test]
fn options_can_have_spaces_and_variables_can_be_empty() {
    // An empty variable counts as not set.
    let alone = alone(|command| {
        let mut command = with("--protocol=Multi --election=80ms..0.1s")(command);
        for name in ["CONFIG", "PROTOCOL", "LISTEN", "QUORUMS", "CLUSTER", "KEY", "METRICS", "RECORD", "HEARTBEAT"] {
            command.env(format!("PAXOS_{name}"), "");
        }
        command.env("RUST_LOG", "");
        command
    });
    eventually("it logs at the usual level", || alone.log(1).contains("ready"));
    ok(&alone, "put colour blue");
    let to = format!(" {}, ", alone.addresses[0]);
    for name in ["PAXOS_KEY", "PAXOS_CLUSTER", "PAXOS_DIR", "PAXOS_TO"] {
        assert_eq!(succeeds(paxos("kv get colour --to").arg(&to).env(name, "")), "blue\n");
    }
    for node in ["1", "n1", "N1"] {
        ok(&alone, &format!("transfer {node}"));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_value_comes_back_byte_for_byte() {
    let alone = alone(|command| command);
    follow_in(tempfile::tempdir().unwrap().path(), "bytes", &[("TO", &alone.addresses[0])]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a command line of 100 kB")]
fn the_size_of_the_log_is_known_right_after_a_restart() {
    let mut alone = alone(|command| command);
    ok(&alone, &format!("put key {}", "x".repeat(100_000)));
    alone.kill(1);
    let before = fs::metadata(alone.data(1).join("wal")).unwrap().len();
    // With this long election timeout, the node starts no election, so it writes nothing to its log.
    assert!(alone.start_as(1, with("--election 3000000..3600000")));
    assert_eq!(status(&alone)["log_bytes"], before);
}

#[test]
fn a_range_has_all_keys_and_no_value_is_misread() {
    let alone = alone(|command| command);
    let (kv, file) = (|verb: &str| alone.kv(verb), alone.data(1).with_extension("value"));
    let put = |key: &str, value: &[u8]| {
        fs::write(&file, value).unwrap();
        let put = || run(kv("put").args([key, "-"]).stdin(fs::File::open(&file).unwrap())).0;
        eventually(key, || put() == 0); // on a slow disk, the outcome can be unknown
    };
    // A page has at most 512 KiB, so each of these keys has a page of its own.
    let value = "v".repeat(262_144);
    ["a", "b", "c", "d"].iter().for_each(|key| put(key, value.as_bytes()));
    let keys = |arguments: &str| succeeds(kv("range").args(arguments.split_whitespace())).replace(&value, "v");
    assert_eq!(keys(""), "a\tv\nb\tv\nc\tv\nd\tv\n");
    assert_eq!(keys("b --limit 2"), "b\tv\nc\tv\n");
    assert_eq!(keys("--limit 0") + &keys("x"), "");
    assert_eq!(json_of(kv("range").arg("--json")).as_array().unwrap().len(), 4);
    // Each line has one tab.
    put("x\ttab", b"two\nlines");
    put("x\\", b"caf\xe9");
    assert_eq!(keys("x"), "x\\ttab\ttwo\\nlines\nx\\\\\tcaf\\xe9\n");
    let last = json!({ "key": "x\\", "value": "caf\u{fffd}", "value_hex": "636166e9" });
    assert_eq!(json_of(kv("get").args(["x\\", "--json"])), last);
    assert_eq!(json_of(kv("range").args(["x", "--json"])), json!([{ "key": "x\ttab", "value": "two\nlines" }, last]));
    // There is no limit that the user has not set.
    let stored = || status(&alone)["keys"].clone();
    eventually("there are many keys", || {
        run(kv("load").args("--clients 500 --keys 9999 --value-size 9 --puts --seconds 1".split(' ')));
        Some(200) < stored().as_u64()
    });
    assert_eq!(keys("").lines().count() as u64, stored());
}
