//! Tests with real nodes, sockets and disks in one process.

mod basic;
mod logs;
mod slow_disks;

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf, time::Duration};

use paxos_node::{Answers, Config, Durations, Identity};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_testbed::reserve_addresses;
use tempfile::TempDir;

const MEMBERSHIP: &str = "{n1,n2,n3} 2 of 3";
const PROTOCOL: &str = "paxos/1";

/// The addresses and disks of three nodes.
struct Places {
    addresses: BTreeMap<NodeId, SocketAddr>,
    disks: TempDir,
}

impl Places {
    fn new() -> Self {
        Self {
            addresses: NodeSet::first(3).iter().zip(reserve_addresses(3)).collect(),
            disks: tempfile::tempdir().unwrap(),
        }
    }

    fn disk(&self, id: NodeId) -> PathBuf {
        self.disks.path().join(id.to_string())
    }

    /// The settings of a node without a key.
    fn config<P: Process, A: Answers<P>>(
        &self,
        id: NodeId,
        durations: Durations<P::Timer>,
        answers: A,
    ) -> Config<P, A> {
        let mut peers = self.addresses.clone();
        let (identity, listen) = (identity(id), peers.remove(&id).unwrap());
        Config { identity, listen, peers, durations, answers, key: None, seed: id.0.into(), delay: Duration::ZERO }
    }
}

fn identity(id: NodeId) -> Identity {
    Identity { node: id, cluster: "test".into(), membership: MEMBERSHIP.into(), protocol: PROTOCOL.into() }
}

/// Returns `value` as a frame. The tests build each handshake message from a tuple, because its type is private.
fn frame<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    paxos_codec::encode_frame(value, &mut bytes).unwrap();
    bytes
}
