//! Tests leadership transfer in a three-node cluster. Only n1 starts an election on its own, so another node can become
//! the leader only if n1 transfers leadership to it.

use std::{collections::BTreeMap, convert::Infallible, sync::RwLock};

use paxos_catalogue::{Make, Options, StoreNode, Visitor, enter};
use paxos_kv::Command;
use paxos_node::{Disk, Handle, Node, free_addresses};
use paxos_process::{NodeId, NodeSet, SyncPolicy};
use paxos_quorums::Quorums;

use super::*;
use crate::{
    Protocol,
    node::responder::{Responder, tests::test_config},
};

/// A disk that stores nothing. Its syncs hang while a test holds the write lock.
#[derive(Clone, Default)]
struct HangingDisk {
    sync_lock: Arc<RwLock<()>>,
}

impl<R> Disk<R> for HangingDisk {
    type Error = Infallible;

    fn append(&mut self, _: &R) -> Result<(), Infallible> {
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        drop(self.sync_lock.read());
        Ok(())
    }

    fn is_long(&self) -> bool {
        false
    }

    fn checkpoint(&mut self, _: Vec<R>) -> Result<(), Infallible> {
        Ok(())
    }
}

/// One test case: n1 is elected and then has to transfer its leadership.
struct TransferScenario {
    protocol: Protocol,
    /// Whether the transfer is triggered by n1's disk hanging. Otherwise, it is triggered by stopping n1.
    disk_hangs: bool,
}

/// The protocol catalogue calls this visitor with the store for the protocol under test.
impl Visitor<String> for TransferScenario {
    type Output = ();

    /// Runs the scenario. `make_process` creates each node's protocol state machine.
    fn store<R: StoreNode>(self, make_process: impl Make<R>) {
        let members = NodeSet::first(3);
        let n1_disk = HangingDisk::default();
        let quorums = Quorums::majority(members).unwrap();
        let addresses = free_addresses(members).unwrap();
        let mut monitors = BTreeMap::new();

        let start_node = |id: NodeId| {
            let identity = crate::identity(self.protocol.format_id(), id, "three", &quorums);
            let (election_timeout, disk) = match id {
                NodeId(1) => (Duration::from_millis(500), n1_disk.clone()),
                _ => (LONG_ELECTION_TIMEOUT, HangingDisk::default()),
            };
            let config = test_config(identity, &addresses, election_timeout);
            let responder = config.answers.clone();
            let node = Node::start(config, make_process(id, quorums), vec![], disk, responder.monitor.clone()).unwrap();
            responder.attach_stats(node.handle().stats());
            monitors.insert(id, responder.monitor);
            node
        };

        let nodes: Vec<_> = members.iter().map(start_node).collect();
        let handles: Vec<_> = nodes.iter().map(Node::handle).collect();
        let (n1_handle, other_handles) = handles.split_first().unwrap();
        let stop_member = |id: NodeId, handle: &Handle<R, Responder>, mode| {
            stop_node(&monitors[&id], Arc::new(handle.clone()), LONG_ELECTION_TIMEOUT, mode);
        };

        assert!(any_leads_within(&handles[..1], LONG_ELECTION_TIMEOUT / 2));
        if self.disk_hangs {
            // On a slow machine, n1 may lose its quorum or miss the window in which it can transfer leadership. In that
            // case, hang its disk again, but only after it has synced and some node leads. Otherwise the first sync
            // would never finish.
            let hang_until_transfer = |nonce| {
                assert!(any_leads_within(&handles, LONG_ELECTION_TIMEOUT / 2));
                let _blocks_syncs = n1_disk.sync_lock.write();
                // Any write will do, as long as it makes n1 sync.
                let _response = n1_handle.ask(Ask::Execute(Command::Open { nonce }).into());
                any_leads_within(other_handles, 3 * SyncPolicy::SLOW_SYNC)
            };
            assert!((0..10).any(hang_until_transfer));
        } else {
            stop_member(NodeId(1), n1_handle, StopMode::Graceful);
            assert!(any_leads_within(other_handles, LONG_ELECTION_TIMEOUT / 2));
        }

        // With `StopMode::Immediate`, the new leader stops without another transfer.
        for (id, handle) in members.iter().zip(&handles) {
            stop_member(id, handle, StopMode::Immediate);
        }
        for node in nodes {
            node.join().unwrap();
        }
    }
}

/// Returns whether one of the nodes is, or becomes, the leader within `time_limit`.
fn any_leads_within<R: StoreNode>(handles: &[Handle<R, Responder>], time_limit: Duration) -> bool {
    let wait_for_leader = async {
        for handle in handles.iter().cycle() {
            if fetch_status(handle).await.is_some_and(|status| status.leads) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    };

    let runtime = Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(async { timeout(time_limit, wait_for_leader).await.is_ok() })
}

#[test]
fn leader_transfers_leadership_before_stopping_and_when_its_disk_hangs() {
    for protocol in Protocol::ALL.into_iter().filter(|protocol| protocol.has_leader()) {
        for disk_hangs in [false, true] {
            enter(protocol.script_name(), &Options::default(), TransferScenario { protocol, disk_hangs }).unwrap();
        }
    }
}

/// The election timeout of all nodes except n1, which is far longer than the test needs.
const LONG_ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
