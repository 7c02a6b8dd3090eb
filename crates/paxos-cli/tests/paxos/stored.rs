//! Tests that this version can read all data that earlier versions have stored. The files are in `tests/stored`, with a
//! folder for each version of the formats.

use std::{
    fs,
    path::{Path, PathBuf},
};

use paxos_node::free_addresses;
use paxos_process::NodeSet;

use crate::{
    local::Local,
    support::{paxos, run},
};

const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored");

/// Each version, and the protocols whose format is new in it.
const VERSIONS: [(&str, &[&str]); 2] = [("v1", &["multi", "raft", "basic", "fast", "cas"]), ("v2", &["multi", "raft"])];

/// Copies the directory of a cluster, and gives its nodes free ports of this machine.
fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (path, copied) = (entry.path(), to.join(entry.file_name()));
        if path.is_dir() {
            copy(&path, &copied);
        } else {
            fs::write(&copied, fs::read(&path).unwrap()).unwrap();
        }
    }
    let description = to.join("cluster.toml");
    let Ok(text) = fs::read_to_string(&description) else { return };
    let mut addresses = free_addresses(NodeSet::first(3)).unwrap().into_values();
    let line = |line: &str| match line.split_once(" = \"127.0.0.1:") {
        Some((node, _)) => format!("{node} = \"{}\"\n", addresses.next().unwrap()),
        None => format!("{line}\n"),
    };
    fs::write(description, text.lines().map(line).collect::<String>()).unwrap();
}

#[test]
fn a_stored_cluster_has_all_its_keys() {
    assert_eq!(fs::read_dir(STORED).unwrap().count(), VERSIONS.len(), "each folder is tested");
    for (version, protocols) in VERSIONS {
        for protocol in protocols {
            let mut cluster = Local::not_started();
            copy(&Path::new(STORED).join(version).join(protocol), &cluster.directory());
            cluster.start_again();
            let get = |key: &str| {
                let (code, stdout, stderr) = cluster.kv(&format!("get {key} --deadline 30s"));
                assert!(code < 2, "{protocol}: {stderr}");
                (code == 0).then(|| stdout.trim_end().to_owned())
            };
            let held = ["colour", "lock", "empty", "gone"].map(get);
            let [colour, lock, empty] = ["blue ü, green", "mine", ""].map(|value| Some(value.to_owned()));
            assert_eq!(held, [colour, lock, empty, None], "{protocol}");
        }
    }
}

#[test]
fn stored_runs_traces_and_histories_can_be_read() {
    let says = |arguments: &str, files: &[PathBuf], words: &str| {
        let (code, stdout, stderr) = run(paxos(arguments).args(files));
        assert!(code == 0 && (stdout + &stderr).contains(words), "{arguments} {files:?}: {stderr}");
    };
    let file = |name: &str| Path::new(STORED).join("v1").join(name);
    says("trace", &[file("world.run")], "held: every invariant, in 36 choices");
    let nodes = [1, 2, 3].map(|node| file(&format!("runs/n{node}.run")));
    says("trace", &nodes, "held: every invariant, in 160 choices");
    says("judge", &[file("trace.ndjson")], "allowed: ");
    says("judge", &[file("history.ndjson")], "linearizable: 226 calls on 4 keys");
}
