//! Spawns threads without bloating the build. The standard library's code for spawning a thread is large and is
//! compiled separately for each closure type, so these functions pass it trait objects instead.

use std::{collections::BTreeMap, io, sync::Mutex, thread};

use paxos_process::{NodeId, NodeSet};

/// Runs `task` on a new thread with the given name.
pub(crate) fn spawn(name: &str, task: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let task: Box<dyn FnOnce() + Send> = Box::new(task);
    thread::Builder::new().name(name.to_owned()).spawn(task).map(drop)
}

/// Runs `task` for all `nodes` in parallel, on one thread each, and returns the results by node.
pub(crate) fn map_in_parallel<T: Send>(nodes: NodeSet, task: impl Fn(NodeId) -> T + Sync) -> BTreeMap<NodeId, T> {
    let results = Mutex::new(BTreeMap::new());
    run_in_parallel(nodes, &|node| {
        let result = task(node);
        results.lock().expect("the lock is never poisoned").insert(node, result);
    });
    results.into_inner().expect("the lock is never poisoned")
}

/// The non-generic part of [`map_in_parallel`]. Returns once every thread has finished.
fn run_in_parallel(nodes: NodeSet, task: &(dyn Fn(NodeId) + Sync)) {
    thread::scope(|scope| {
        for node in nodes {
            scope.spawn(move || task(node));
        }
    });
}
