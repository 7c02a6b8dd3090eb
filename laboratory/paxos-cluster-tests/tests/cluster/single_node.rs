//! Tests that need only a single-node store: the ways to start a node, and the `paxos kv` commands.

use std::{fs, process::Command};

use serde_json::{Value, json};

use crate::local::transcript::run_transcript_in;
use crate::support::{Cluster, eventually, extra_options, new_cluster_flag, paxos, run, run_json, succeeds};

/// Starts a new single-node store. `customise` can change the node's command.
fn start_single_node(customise: impl FnOnce(Command) -> Command) -> Cluster {
    let mut cluster = Cluster::with_protocol("multi");
    cluster.addresses.truncate(1);
    assert!(cluster.start_with(1, |command| customise(new_cluster_flag(command))), "{}", cluster.log(1));
    cluster
}

/// Starts a single-node store that compacts its log after only 1 MiB. The node is started from a shell that first runs
/// `prelude`.
fn start_single_node_after(prelude: &str) -> Cluster {
    let with_early_checkpoints = extra_options("--checkpoint-past 1");
    start_single_node(|node| crate::support::with_shell_prelude(prelude, &with_early_checkpoints(node)))
}

/// Runs a `paxos kv` command and asserts that it succeeds.
fn kv_ok(cluster: &Cluster, arguments: &str) {
    succeeds(&mut cluster.kv_command(arguments));
}

/// Returns the node's entry in `paxos kv status --json`. Retries until the node responds, because it may fail to do so
/// if the machine stalls.
fn node_status(cluster: &Cluster) -> Value {
    let mut node = Value::Null;
    eventually("the node reports its state", || {
        let (_, stdout, stderr) = run(&mut cluster.kv_command("status --json"));
        let status: Value = serde_json::from_str(&stdout).unwrap_or_else(|error| panic!("{error}: {stderr}"));
        node = status["nodes"][0].clone();
        node["error"].is_null()
    });
    node
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_can_open_its_log_when_too_many_clients_connect() {
    let mut cluster = start_single_node_after("ulimit -n 64");

    // Clients whose connections aren't accepted keep retrying until their deadline.
    let load_arguments =
        "load --clients 100 --connections 100 --seconds 1 --puts --value-size 200000 --keys 4 --deadline 1s";
    let mut load = paxos(&format!("kv {load_arguments} --to {}", cluster.addresses[0]));

    eventually("each checkpoint opens another file", || {
        let (_, stdout, stderr) = run(&mut load);
        assert!(cluster.process(1).is_running(), "{stdout}{stderr}");
        node_status(&cluster)["checkpoints"].as_u64() > Some(0)
    });
    kv_ok(&cluster, "put colour blue");
}

#[test]
fn options_can_contain_spaces_and_environment_variables_can_be_empty() {
    // An empty environment variable counts as unset.
    let cluster = start_single_node(|command| {
        let mut command = extra_options("--protocol=Multi --election=80ms..0.1s")(command);
        for name in ["CONFIG", "PROTOCOL", "LISTEN", "QUORUMS", "CLUSTER", "KEY", "METRICS", "RECORD", "HEARTBEAT"] {
            command.env(format!("PAXOS_{name}"), "");
        }
        command.env("RUST_LOG", "");
        command
    });

    eventually("it logs at the usual level", || cluster.log(1).contains("ready"));
    kv_ok(&cluster, "put colour blue");

    let padded_address = format!(" {}, ", cluster.addresses[0]);
    for name in ["PAXOS_KEY", "PAXOS_CLUSTER", "PAXOS_DIR", "PAXOS_TO"] {
        assert_eq!(succeeds(paxos("kv get colour --to").arg(&padded_address).env(name, "")), "blue\n");
    }

    for node in ["1", "n1", "N1"] {
        kv_ok(&cluster, &format!("transfer {node}"));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_value_is_returned_byte_for_byte() {
    let cluster = start_single_node(|command| command);
    run_transcript_in(tempfile::tempdir().unwrap().path(), "bytes", &[("TO", &cluster.addresses[0])]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a command line of 100 kB")]
fn the_log_size_is_reported_right_after_a_restart() {
    let mut cluster = start_single_node(|command| command);
    kv_ok(&cluster, &format!("put key {}", "x".repeat(100_000)));
    cluster.kill(1);
    let log_size = fs::metadata(cluster.data_dir(1).join("wal")).unwrap().len();

    // The long election timeout keeps the node from starting an election, which would write to its log.
    assert!(cluster.start_with(1, extra_options("--election 3000000..3600000")));
    assert_eq!(node_status(&cluster)["log_bytes"], log_size);
}

#[test]
fn a_range_lists_all_keys_and_escapes_special_bytes() {
    let cluster = start_single_node(|command| command);
    let kv_command = |subcommand: &str| cluster.kv_command(subcommand);
    let value_file = cluster.data_dir(1).with_extension("value");
    let put = |key: &str, value: &[u8]| {
        fs::write(&value_file, value).unwrap();
        // Retry, because the outcome may be unknown on a slow disk.
        eventually(key, || {
            let (code, ..) = run(kv_command("put").args([key, "-"]).stdin(fs::File::open(&value_file).unwrap()));
            code == 0
        });
    };

    // A page of results holds at most 512 KiB, so each of these keys needs its own page.
    let large_value = "v".repeat(262_144);
    for key in ["a", "b", "c", "d"] {
        put(key, large_value.as_bytes());
    }

    let range =
        |arguments: &str| succeeds(kv_command("range").args(arguments.split_whitespace())).replace(&large_value, "v");
    assert_eq!(range(""), "a\tv\nb\tv\nc\tv\nd\tv\n");
    assert_eq!(range("b --limit 2"), "b\tv\nc\tv\n");
    assert_eq!(range("--limit 0") + &range("x"), "");
    assert_eq!(run_json(kv_command("range").arg("--json")).as_array().unwrap().len(), 4);

    // Special bytes are escaped, so that each line contains exactly one tab.
    put("x\ttab", b"two\nlines");
    put("x\\", b"caf\xe9");
    assert_eq!(range("x"), "x\\ttab\ttwo\\nlines\nx\\\\\tcaf\\xe9\n");

    let non_utf8_entry = json!({ "key": "x\\", "value": "caf\u{fffd}", "value_hex": "636166e9" });
    assert_eq!(run_json(kv_command("get").args(["x\\", "--json"])), non_utf8_entry);
    assert_eq!(
        run_json(kv_command("range").args(["x", "--json"])),
        json!([{ "key": "x\ttab", "value": "two\nlines" }, non_utf8_entry])
    );

    // Without `--limit`, the number of keys isn't limited.
    let key_count = || node_status(&cluster)["keys"].clone();
    eventually("there are many keys", || {
        run(kv_command("load").args("--clients 500 --keys 9999 --value-size 9 --puts --seconds 1".split(' ')));
        key_count().as_u64() > Some(200)
    });
    assert_eq!(range("").lines().count() as u64, key_count());
}
