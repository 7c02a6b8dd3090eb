//! The events of a run, for code that observes it: scripts print them, traces write them, and diagrams draw them.

use std::time::Duration;

use paxos_messages::{Fact, Memory, Observed};
use paxos_process::NodeId;

/// A message in flight. Packets can be compared, because a world keeps its messages sorted. Their order says nothing
/// about when they arrive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Packet<M> {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The message.
    pub message: M,
}

/// An event of a run. Each [`Watch`] gets it when it happens.
#[derive(Debug)]
pub enum Happening<'a, P: Observed> {
    /// A message was sent.
    Sent(&'a Packet<P::Message>),
    /// A copy of the next message that arrives stays in flight.
    Duplicated(&'a Packet<P::Message>),
    /// A message has arrived.
    Delivered(&'a Packet<P::Message>),
    /// A message was lost.
    Dropped(&'a Packet<P::Message>),
    /// The application of a node has sent a request.
    Asked(NodeId, &'a P::Request),
    /// A node has set or restarted a timer. The code that runs the world decides when the timer fires.
    TimerSet(NodeId, P::Timer),
    /// A timer has fired.
    Fired(NodeId, P::Timer),
    /// A node has written a record. It is stable when the node syncs.
    Wrote(NodeId, &'a P::Record),
    /// A sync of a node has ended. All its records are stable, except those after a
    /// [`Step::BeginSync`](crate::Step::BeginSync).
    Synced(NodeId),
    /// A node has delivered an output to its application.
    Told(NodeId, &'a P::Output),
    /// A node has stopped, and has lost this many unsynced records.
    Crashed(NodeId, usize),
    /// A crashed node has lost its disk.
    Lost(NodeId),
    /// A node has restarted, with this state from its disk.
    Restarted(NodeId, &'a Memory<P::Decree>),
    /// The link from one node to another is cut.
    Cut(NodeId, NodeId),
    /// The link from one node to another works again.
    Healed(NodeId, NodeId),
    /// A fact has become true, because its message is sent now or its output was delivered. If the message must wait
    /// for a sync, so does the fact.
    Fact(NodeId, &'a Fact<P::Decree>),
}

/// Copies the references, so that several watchers can use them.
impl<P: Observed> Clone for Happening<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P: Observed> Copy for Happening<'_, P> {}

/// Observes the events of a run. `()` observes nothing.
///
/// A [`World`](crate::World) calls each observer as a `dyn Watch`. There are many protocols and many observers, and
/// compiling a world for each pair would take minutes.
pub trait Watch<P: Observed> {
    /// Called for each event, when it happens.
    fn see(&mut self, happening: Happening<'_, P>);

    /// All following events happen at this time, counted from the beginning of the run. Not called in runs without a
    /// clock. The default does nothing.
    fn at(&mut self, _now: Duration) {}
}

impl<P: Observed> Watch<P> for () {
    fn see(&mut self, _: Happening<'_, P>) {}
}

/// Keeps the outputs of all nodes, in order.
impl<P: Observed> Watch<P> for Vec<(NodeId, P::Output)> {
    fn see(&mut self, happening: Happening<'_, P>) {
        if let Happening::Told(id, output) = happening {
            self.push((id, output.clone()));
        }
    }
}

impl<P: Observed, F: FnMut(Happening<'_, P>)> Watch<P> for F {
    fn see(&mut self, happening: Happening<'_, P>) {
        self(happening);
    }
}
