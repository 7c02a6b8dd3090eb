//! Integration tests that run real nodes, with real sockets and disks, inside one operating system process. This file
//! holds their shared fixtures.

mod basic;
mod logs;
mod slow_disks;

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf, time::Duration};

use paxos_node::{Answers, Config, Durations, Identity};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_testbed::reserve_addresses;
use tempfile::TempDir;

/// The members and quorums that are part of every test node's identity.
const MEMBERSHIP: &str = "{n1,n2,n3} 2 of 3";
const PROTOCOL: &str = "paxos/1";

/// The addresses and data directories for a three-node cluster.
struct ClusterLayout {
    addresses: BTreeMap<NodeId, SocketAddr>,
    root_directory: TempDir,
}

impl ClusterLayout {
    /// Reserves three local addresses and creates a temporary directory.
    fn new() -> Self {
        Self {
            addresses: NodeSet::first(3).iter().zip(reserve_addresses(3)).collect(),
            root_directory: tempfile::tempdir().unwrap(),
        }
    }

    fn data_directory(&self, id: NodeId) -> PathBuf {
        self.root_directory.path().join(id.to_string())
    }

    /// Returns the configuration for node `id`, without a cluster key.
    fn config<P: Process, A: Answers<P>>(
        &self,
        id: NodeId,
        durations: Durations<P::Timer>,
        answers: A,
    ) -> Config<P, A> {
        let mut peers = self.addresses.clone();
        let identity = identity(id);
        let listen = peers.remove(&id).unwrap();
        Config { identity, listen, peers, durations, answers, key: None, seed: id.0.into(), delay: Duration::ZERO }
    }
}

/// Returns the identity of node `id` in the cluster named "test".
fn identity(id: NodeId) -> Identity {
    Identity { node: id, cluster: "test".into(), membership: MEMBERSHIP.into(), protocol: PROTOCOL.into() }
}

/// Encodes `value` as a frame. The handshake's message types are private, so the tests build those messages from
/// tuples.
fn frame<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    paxos_codec::encode_frame(value, &mut bytes).unwrap();
    bytes
}
