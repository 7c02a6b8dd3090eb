//! Tests the full `paxos` binary, in some cases with real processes. The modules cover its laboratory commands (the
//! tools that test and compare the protocols), its options, the files that it reads, and the commands in the book.

mod added_results;
mod authentication;
mod bench;
mod file_encodings;
mod generated;
#[cfg(feature = "etcd")]
mod installed;
mod lab;
mod laboratory;
// Only `paxos-cluster-tests` uses everything in `local.rs` and `support.rs`.
#[allow(dead_code)]
#[path = "../../../../laboratory/paxos-cluster-tests/tests/cluster/local.rs"]
mod local;
mod machines;
mod maelstrom;
mod manual;
mod notes;
mod options;
mod printed_commands;
mod recorded_runs;
mod stored_data;
#[allow(dead_code)]
#[path = "../../../../laboratory/paxos-cluster-tests/tests/cluster/support.rs"]
mod support;
mod torture;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos");
