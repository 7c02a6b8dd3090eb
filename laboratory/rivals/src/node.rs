//! The interface through which the benchmarks drive a library: [`Node`] adapts the library, and [`Network`] carries its
//! messages.

use bytes::Bytes;

use crate::{command::Application, disk::Disk, settings::RunSettings};

/// One library running on one node. Node 0 becomes the leader and remains so, because no timers run.
pub trait Node: Sized {
    /// The messages that the nodes exchange.
    type Message: Clone;

    /// Creates the node with index `id`, in a cluster of the size that `settings` specifies.
    fn new(id: usize, settings: RunSettings, disk: Disk) -> Self;

    /// Tries to become the leader. The driver repeats this call until it succeeds.
    fn campaign(&mut self);

    /// Whether this node is the leader and accepts commands.
    fn is_leader(&self) -> bool;

    /// Proposes `entries` as one group.
    fn propose(&mut self, entries: Vec<Bytes>);

    /// Handles a message from node `from`. Several may arrive before the next call to
    /// [`perform_effects`](Node::perform_effects).
    fn receive(&mut self, from: usize, message: Self::Message);

    /// Performs the library's pending effects, in this order: send the messages that don't depend on a sync, write the
    /// records, sync, send the remaining messages, and apply the decided entries.
    fn perform_effects(&mut self, network: &mut impl Network<Self::Message>, application: &mut Application);

    /// Whether the node has more work to do even if no message arrives.
    fn has_pending_work(&self) -> bool {
        false
    }

    /// Makes the leader announce its last decided index to the followers. Some libraries would otherwise send it only
    /// with the next command.
    fn announce_decided(&mut self);
}

/// A node's connection to the other nodes, for messages of type `M`.
pub trait Network<M> {
    /// Sends `message` to the nodes in `to`. It may be buffered until the next [`flush`](Self::flush).
    fn send(&mut self, to: impl IntoIterator<Item = usize>, message: M);

    /// Sends all buffered messages.
    fn flush(&mut self);
}
