//! Tests that writing a run to a file and replaying it reproduces the same run, and that its diagrams are drawn
//! correctly. This file has the fixtures that the modules share.

mod formats;
mod logs;
mod nodes;
mod worlds;

use paxos_basic::Replica;
use paxos_sim::{Header, World};

/// The header for a Basic Paxos cluster of three nodes.
fn basic_header() -> Header {
    Header::new("basic", 3).unwrap()
}

/// Creates the simulated cluster that [`basic_header`] describes.
fn basic_world() -> World<Replica<String>> {
    World::new(basic_header().setting(), |id| Replica::new(id, basic_header().quorums))
}
