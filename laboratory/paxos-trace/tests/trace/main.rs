//! Tests that writing a run to a file and replaying it reproduces the same run.

mod forms;
mod logs;
mod nodes;
mod worlds;

use paxos_basic::Replica;
use paxos_sim::{Header, World};

/// Three nodes of Basic Paxos.
fn header() -> Header {
    Header::new("basic", 3).unwrap()
}

/// The cluster that [`header`] describes.
fn fresh() -> World<Replica<String>> {
    World::new(header().setting(), |id| Replica::new(id, header().quorums))
}
