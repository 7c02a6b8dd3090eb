//! Starts threads. The standard library's code for this is long, and is compiled again for each type of closure. So
//! these functions pass trait objects to it.

use std::{collections::BTreeMap, io, sync::Mutex, thread};

use paxos_process::{NodeId, NodeSet};

/// Does `work` on a new thread with this name.
pub(crate) fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let work: Box<dyn FnOnce() + Send> = Box::new(work);
    thread::Builder::new().name(name.to_owned()).spawn(work).map(drop)
}

/// Does `work` for all nodes at the same time.
pub(crate) fn each<T: Send>(nodes: NodeSet, work: impl Fn(NodeId) -> T + Sync) -> BTreeMap<NodeId, T> {
    let results = Mutex::new(BTreeMap::new());
    for_each(nodes, &|node| {
        let result = work(node);
        results.lock().expect("the lock is never poisoned").insert(node, result);
    });
    results.into_inner().expect("the lock is never poisoned")
}

fn for_each(nodes: NodeSet, work: &(dyn Fn(NodeId) + Sync)) {
    thread::scope(|scope| {
        for node in nodes {
            scope.spawn(move || work(node));
        }
    });
}
