//! Tests the runs that real nodes record. The checkers must accept them, and `paxos trace` must be able to convert them
//! to scripts that the simulator can replay. Also tests how that command reads and writes its files.

use std::fs;

use crate::{
    local::{
        Local,
        transcript::{run_transcript, run_transcript_in},
    },
    support::{assert_exit, paxos, succeeds},
};

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn empty_truncated_and_large_recordings_get_no_false_verdict() {
    let stored_files = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored/v4");
    run_transcript_in(tempfile::tempdir().unwrap().path(), "trace_input", &[("STORED", stored_files)]);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn converted_runs_are_written_safely() {
    run_transcript("trace_output");
}

/// Records a run in which all three nodes are killed, and checks that the simulator can replay it. Only the Multi-Paxos
/// run is also checked against Lamport's specification, which rules out some correct runs of the other protocols.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell and signals")]
fn recorded_runs_can_be_replayed_and_checked() {
    for (protocol, simulated_protocol, expected_message) in [
        ("multi", "kv", "Accept b"),
        ("raft", "kv-raft", "RequestVote"),
        ("basic", "kv-basic", "s0 Accept"),
        ("fast", "kv-fast", "s0 Accept"),
    ] {
        let mut cluster = Local::start_with(&format!("--protocol {protocol}"));
        assert_eq!(cluster.kv_succeeds("put colour blue --deadline 20s"), "done");
        cluster.kill_all();
        assert_eq!(cluster.kv_succeeds("append colour ish --deadline 20s"), "7 bytes now");
        cluster.stop();

        // `tests/transcripts/recorded.txt` converts the recordings to a script and replays it.
        cluster.run_transcript("recorded", &[("WORLD", simulated_protocol), ("WORD", expected_message)]);

        let mut export_to_tla = paxos("trace --format tla runs/n1.run runs/n2.run runs/n3.run");
        let trace_path = cluster.path().join("trace");
        export_to_tla.current_dir(cluster.path());
        if protocol == "multi" {
            let trace = assert_exit(&mut export_to_tla, 0, &["held: every invariant"]);
            fs::write(&trace_path, trace).unwrap();
            assert!(succeeds(paxos("judge").arg(&trace_path)).starts_with("allowed: "));
        } else {
            // For the other protocols, the export is a usage error (exit code 2).
            assert_exit(&mut export_to_tla, 2, &["does not allow every run of Raft"]);
        }
    }
}
