//! Only n1 starts an election by itself. So another node leads only if n1 has handed over.

use std::{collections::BTreeMap, convert::Infallible, sync::RwLock};

use paxos_catalogue::{Make, Options, StoreNode, Visitor, enter};
use paxos_kv::Command;
use paxos_node::{Disk, Handle, Node, free_addresses};
use paxos_process::{NodeId, NodeSet, Syncs};
use paxos_quorums::Quorums;

use super::*;
use crate::{
    Protocol,
    node::answers::{Responder, tests::config},
};

/// A disk that stores nothing. Its syncs hang while a test holds the lock.
#[derive(Clone, Default)]
struct Hanging(Arc<RwLock<()>>);

impl<R> Disk<R> for Hanging {
    type Error = Infallible;

    fn append(&mut self, _: &R) -> Result<(), Infallible> {
        Ok(())
    }
    fn sync(&mut self) -> Result<(), Infallible> {
        drop(self.0.read());
        Ok(())
    }
    fn is_long(&self) -> bool {
        false
    }
    fn checkpoint(&mut self, _: Vec<R>) -> Result<(), Infallible> {
        Ok(())
    }
}

struct HandOver {
    protocol: Protocol,
    /// Whether the disk of n1 hangs. Otherwise the user stops n1.
    hangs: bool,
}

impl Visitor<String> for HandOver {
    type Output = ();

    fn store<R: StoreNode>(self, make: impl Make<R>) {
        let (members, disk) = (NodeSet::first(3), Hanging::default());
        let (quorums, addresses) = (Quorums::majority(members).unwrap(), free_addresses(members).unwrap());
        let mut monitors = BTreeMap::new();
        let start = |id: NodeId| {
            let identity = crate::identity(self.protocol.words(), id, "three", &quorums);
            let (election, disk) = match id {
                NodeId(1) => (Duration::from_millis(500), disk.clone()),
                _ => (LONG_ELECTION, Hanging::default()),
            };
            let config = config(identity, &addresses, election);
            let answers = config.answers.clone();
            let node = Node::start(config, make(id, quorums), vec![], disk, answers.monitor.clone()).unwrap();
            answers.counts_of(node.handle().stats());
            monitors.insert(id, answers.monitor);
            node
        };
        let nodes: Vec<_> = members.iter().map(start).collect();
        let handles: Vec<_> = nodes.iter().map(Node::handle).collect();
        let (first, others) = handles.split_at(1);
        let stop = |id: NodeId, handle: &Handle<R, Responder>, haste| {
            stop(&monitors[&id], Arc::new(handle.clone()), LONG_ELECTION, haste);
        };
        assert!(one_leads(first, LONG_ELECTION / 2));
        if self.hangs {
            // On a slow machine, n1 can lose its quorum, or miss the time in which it may hand over. Then its disk
            // hangs again, but only after it has synced and a node leads. Otherwise the first sync would never end.
            let hang = |nonce| {
                assert!(one_leads(&handles, LONG_ELECTION / 2));
                let _hangs = disk.0.write();
                let _answer = first[0].ask(Ask::Execute(Command::Open { nonce }).into());
                one_leads(others, 3 * Syncs::LONG)
            };
            assert!((0..10).any(hang));
        } else {
            stop(NodeId(1), &first[0], Haste::HandOver);
            assert!(one_leads(others, LONG_ELECTION / 2));
        }
        // The other leader stops at once if the user does not want to wait.
        members.iter().zip(&handles).for_each(|(id, handle)| stop(id, handle, Haste::AtOnce));
        nodes.into_iter().for_each(|node| node.join().unwrap());
    }
}

/// Whether one of these nodes leads within `limit`.
fn one_leads<R: StoreNode>(handles: &[Handle<R, Responder>], limit: Duration) -> bool {
    let leads = async {
        for handle in handles.iter().cycle() {
            if status(handle).await.is_some_and(|status| status.leads) {
                return;
            }
            sleep(BETWEEN_LOOKS).await;
        }
    };
    Builder::new_current_thread().enable_time().build().unwrap().block_on(async { timeout(limit, leads).await.is_ok() })
}

#[test]
fn a_leader_hands_over_before_it_stops_and_when_its_disk_hangs() {
    for protocol in Protocol::ALL.into_iter().filter(|protocol| protocol.has_leader()) {
        for hangs in [false, true] {
            enter(protocol.world(), &Options::default(), HandOver { protocol, hangs }).unwrap();
        }
    }
}

/// The election timeout of all nodes except n1: far longer than the test needs.
const LONG_ELECTION: Duration = Duration::from_secs(60);
