//! Tests that this version can read all data that earlier versions have stored. The files are in `tests/stored`, with a
//! folder for each version of the formats.

use std::{fs, path::Path};

use paxos_testbed::reserve_address;

use crate::local::{Local, transcript::follow_in};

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
    let line = |line: &str| match line.split_once(" = \"127.0.0.1:") {
        Some((node, _)) => format!("{node} = \"{}\"\n", reserve_address()),
        None => format!("{line}\n"),
    };
    fs::write(description, text.lines().map(line).collect::<String>()).unwrap();
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_stored_cluster_has_all_its_keys() {
    assert_eq!(fs::read_dir(STORED).unwrap().count(), VERSIONS.len(), "each folder is tested");
    for (version, protocols) in VERSIONS {
        for protocol in protocols {
            let mut cluster = Local::not_started();
            copy(&Path::new(STORED).join(version).join(protocol), &cluster.directory());
            cluster.start_again();
            println!("{version}: {protocol}");
            cluster.follow("stored_cluster", &[]);
        }
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn stored_runs_traces_and_histories_can_be_read() {
    follow_in(tempfile::tempdir().unwrap().path(), "stored", &[("STORED", &format!("{STORED}/v1"))]);
}
