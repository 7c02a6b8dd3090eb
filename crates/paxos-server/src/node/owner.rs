//! The trait through which a node reports to the code that has started it. This is the only difference between a node
//! that is a program (`program/process.rs`) and a node inside a program (`embedded/replicated/reports.rs`).

use std::{any::Any, net::SocketAddr, path::Path, sync::Arc};

use paxos_kv::{Output, Reply, Witness, members::Configuration};
use paxos_node::{AskError, Stats};
use tokio::sync::oneshot;

use crate::{
    NodeError,
    cluster::Cause,
    node::{monitor::Monitor, recovery::Recovery, settings::Settings},
    operator::wire::WireAsk,
};

/// The code that has started a node.
pub(crate) trait Owner: Send + Sync {
    /// Whether the process exists for this node, so that the node may raise its limit of open files.
    fn is_whole_process(&self) -> bool;

    /// The node cannot start before a leader or a name server answers.
    fn waits(&self) {}

    /// A store will now start with this `recovery`. Returns what must see its commands.
    fn prepare(&self, _recovery: &Recovery) -> Option<Arc<dyn Witness>> {
        None
    }

    /// The store runs. The result is dropped when it has ended. A node that finds out that it has lost its data starts
    /// again, and calls this a second time.
    fn attach(&self, settings: &Settings, node: Arc<dyn Access>, monitor: &Monitor) -> Result<Box<dyn Any>, NodeError>;

    /// The node listens at all its addresses.
    fn ready(&self, ready: &Ready<'_>);

    /// The user has asked the node to stop. It stops when `stop` is called.
    fn before_stop(&self, stop: Box<dyn FnOnce() + Send>) {
        stop();
    }

    /// The node is about to fail for a cause that its [`NodeError`] shows only in words.
    fn fails(&self, _cause: Cause) {}

    /// Further metrics, in the text format of Prometheus.
    fn metrics(&self) -> Option<String> {
        None
    }

    /// These members are chosen.
    fn members(&self, _now: &Configuration) {}

    /// The store has reported this. The call comes from the thread of the node, and must not wait.
    fn told(&self, _output: &Output) {}
}

/// A running store, without the type of its protocol. Code that uses it is compiled once for all protocols.
pub(crate) trait Access: Send + Sync {
    /// Sends a request, as a client does.
    fn ask(&self, ask: WireAsk) -> Result<oneshot::Receiver<Reply>, AskError>;

    /// Sends a request of this size, which can be longer than a frame.
    fn ask_sized(&self, ask: WireAsk, bytes: usize) -> Result<oneshot::Receiver<Reply>, AskError>;

    /// Calls `visit` on the thread of the node.
    fn visit(&self, visit: Visit) -> Result<(), AskError>;

    /// Stops the node after it has handled all earlier requests.
    fn stop(&self);

    fn stats(&self) -> &Stats;

    /// The number of messages and requests that wait for the process.
    fn waiting(&self) -> usize;
}

/// A function that reads the [`State`](paxos_kv::State) of a store.
pub(crate) type Visit = Box<dyn FnOnce(&dyn Any) + Send>;

/// A node that has started.
pub(crate) struct Ready<'a> {
    pub(crate) address: SocketAddr,
    pub(crate) metrics: Option<SocketAddr>,
    /// Its log on disk, and the number of records in it.
    pub(crate) log: &'a Path,
    pub(crate) records: usize,
}
