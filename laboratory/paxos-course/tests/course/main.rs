//! Tests of `paxos lab`, as students and teachers use it.

mod cluster;
mod labs;
// Only `paxos-cluster-tests` uses everything in these two files.
#[allow(dead_code)]
#[path = "../../../paxos-cluster-tests/tests/cluster/support.rs"]
mod support;
#[allow(dead_code)]
#[path = "../../../paxos-cluster-tests/tests/cluster/transcript.rs"]
mod transcript;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-course");
