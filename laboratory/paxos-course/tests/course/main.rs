//! Integration tests that run `paxos lab` the way students and teachers do.

mod cluster;
mod labs;
#[cfg(has_sandbox)]
mod sandbox;
// These two files are shared with `paxos-cluster-tests`, and this crate uses only parts of them.
#[allow(dead_code)]
#[path = "../../../paxos-cluster-tests/tests/cluster/support.rs"]
mod support;
#[allow(dead_code)]
#[path = "../../../paxos-cluster-tests/tests/cluster/transcript.rs"]
mod transcript;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-course");
