//! Tests of how `paxos cluster`, the supervisor of a local cluster, handles its directory, its ports and its stdin.

use std::fs;

use crate::{
    local::{
        Local,
        transcript::{run_transcript, run_transcript_in},
    },
    support::{Guard, paxos, processes_mentioning},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_rejected_command_leaves_nothing_behind() {
    let temp_dir = tempfile::tempdir().unwrap();
    let port_blocker = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken_port = port_blocker.local_addr().unwrap().port().to_string();

    run_transcript_in(temp_dir.path(), "refused", &[("TAKEN", &taken_port)]);
}

/// Users start clusters at the mount point of a new volume, which on ext4 already contains `lost+found`. Linux also
/// allows file names that aren't valid UTF-8.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: names that are not UTF-8")]
fn a_cluster_starts_on_a_new_volume_with_any_name() {
    #[cfg(unix)]
    let name: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"my caf\xe9");
    #[cfg(not(unix))]
    let name = "my café";

    let temp_dir = tempfile::tempdir().unwrap();
    let volume = temp_dir.path().join(name);
    fs::create_dir_all(volume.join("lost+found")).unwrap();

    let supervisor = Guard::spawn(paxos("cluster --json --cluster").arg(&volume));
    let event: serde_json::Value = serde_json::from_str(&supervisor.line().expect("it starts")).unwrap();
    assert!(event["new"] == true && event["directory"].as_str().unwrap().ends_with("my caf\u{fffd}"), "{event}");
    while !supervisor.line().expect("the program continues").contains("ready") {}

    drop(supervisor);
    let restarted_supervisor = Guard::spawn(paxos("cluster --cluster").arg(&volume));
    while !restarted_supervisor.line().expect("the program continues").contains("kv status --cluster '") {}
}

#[test]
fn a_cluster_can_stop_when_its_stdin_is_closed() {
    let temp_dir = tempfile::tempdir().unwrap();
    let (stdin, stdin_writer) = std::io::pipe().unwrap();
    let mut command = paxos("cluster --json --stop-with-stdin --cluster");
    let mut supervisor = Guard::spawn(command.arg(temp_dir.path().join("cluster")).stdin(stdin));
    drop(command); // closes this process's copy of the pipe's read end
    while !supervisor.line().expect("the program continues").contains("ready") {}

    drop(stdin_writer); // as if the program that started the cluster had exited
    assert_eq!(supervisor.exit_code(), Some(0));
    assert_eq!(processes_mentioning(temp_dir.path()), Vec::<String>::new());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn a_node_reports_that_its_port_is_in_use_and_starts_once_it_is_free() {
    let mut cluster = Local::start();
    let directory = cluster.directory();
    cluster.stop();

    let config = fs::read_to_string(directory.join("cluster.toml")).unwrap();
    let address = config.lines().find_map(|line| line.strip_prefix("2 = ")).unwrap().trim_matches('"');
    let port_blocker = std::net::TcpListener::bind(address).unwrap();
    let supervisor = Guard::spawn(paxos("cluster --cluster").arg(&directory));

    // Returns the next line that contains `text`, and how often n2 was reported dead up to that line.
    let read_until = |text: &str| {
        let mut death_count = 0;
        loop {
            let line = supervisor.line().expect("the program continues");
            death_count += usize::from(line.starts_with("n2 has died"));
            if line.contains(text) {
                return (line, death_count);
            }
        }
    };

    let (advice, death_count) = read_until("change the address of n2 in");
    assert!(advice.contains(address) && advice.contains("cluster.toml"), "{advice}");
    assert_eq!(death_count, 3, "one line for each attempt, and then no more");

    drop(port_blocker);
    let (_, death_count) = read_until("n2 is ready");
    assert_eq!(death_count, 0);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_node_on_a_full_disk_is_restarted_ever_more_slowly_and_its_reason_is_reported() {
    run_transcript("full_disk");
}
