//! Tests of `paxos cluster` with its directory and its ports.

use std::fs;

use crate::{
    local::{Local, transcript::follow_in},
    support::{Guard, paxos, processes_of},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_refused_command_leaves_nothing_behind() {
    let place = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    follow_in(place.path(), "refused", &[("TAKEN", &taken.local_addr().unwrap().port().to_string())]);
}

/// A new volume (ext4) contains the directory `lost+found`, and users start a cluster in its mount point. Names on
/// Linux can have any bytes.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: names that are not UTF-8")]
fn a_cluster_starts_on_a_new_volume_with_any_name() {
    #[cfg(unix)]
    let name: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"my caf\xe9");
    #[cfg(not(unix))]
    let name = "my café";

    let place = tempfile::tempdir().unwrap();
    let volume = place.path().join(name);
    fs::create_dir_all(volume.join("lost+found")).unwrap();
    let cluster = Guard::spawn(paxos("cluster --json --data").arg(&volume));
    let line: serde_json::Value = serde_json::from_str(&cluster.line().expect("it starts")).unwrap();
    assert!(line["new"] == true && line["directory"].as_str().unwrap().ends_with("my caf\u{fffd}"), "{line}");
    while !cluster.line().expect("the program continues").contains("ready") {}
    drop(cluster);
    let again = Guard::spawn(paxos("cluster --data").arg(&volume));
    while !again.line().expect("the program continues").contains("kv status --cluster '") {}
}

#[test]
fn a_cluster_can_stop_with_its_stdin() {
    let place = tempfile::tempdir().unwrap();
    let (stdin, starter) = std::io::pipe().unwrap();
    let mut command = paxos("cluster --json --stop-with-stdin --data");
    let mut cluster = Guard::spawn(command.arg(place.path().join("cluster")).stdin(stdin));
    drop(command); // this also closes the copy of the pipe in this process
    while !cluster.line().expect("the program continues").contains("ready") {}
    drop(starter); // as if the program that started the cluster had ended
    assert_eq!(cluster.exit_code(), Some(0));
    assert_eq!(processes_of(place.path()), Vec::<String>::new());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_node_whose_port_is_taken_reports_this_and_starts_when_the_port_is_free() {
    let mut local = Local::start();
    let directory = local.directory();
    local.stop();
    let description = fs::read_to_string(directory.join("cluster.toml")).unwrap();
    let address = description.lines().find_map(|line| line.strip_prefix("2 = ")).unwrap().trim_matches('"');
    let thief = std::net::TcpListener::bind(address).unwrap();
    let cluster = Guard::spawn(paxos("cluster --data").arg(&directory));
    let until = |words: &str| {
        let mut deaths = 0;
        loop {
            let line = cluster.line().expect("the program continues");
            deaths += usize::from(line.starts_with("n2 has died"));
            if line.contains(words) {
                return (line, deaths);
            }
        }
    };
    let (advice, deaths) = until("change the address of n2 in");
    assert!(advice.contains(address) && advice.contains("cluster.toml"), "{advice}");
    assert_eq!(deaths, 3, "one line for each attempt, and then no more");
    drop(thief);
    assert_eq!(until("n2 is ready").1, 0);
}
