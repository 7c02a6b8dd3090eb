//! The observer interface for simulated runs. An observer implements [`Watch`], and receives each event as a
//! [`Happening`]. This is how scripts print their results, traces are written and diagrams are drawn.

use std::time::Duration;

use paxos_messages::{Fact, Memory, Observed};
use paxos_process::NodeId;

/// A message in flight, with its sender and receiver. Packets are ordered only so that a world can keep them sorted,
/// and the order has no bearing on when they arrive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Packet<M> {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The message.
    pub message: M,
}

/// An event in a run, as reported to a [`Watch`].
#[derive(Debug)]
pub enum Happening<'a, P: Observed> {
    /// A message was sent.
    Sent(&'a Packet<P::Message>),
    /// A message is about to be delivered, and a copy of it will stay in flight.
    Duplicated(&'a Packet<P::Message>),
    /// A message was delivered.
    Delivered(&'a Packet<P::Message>),
    /// A message was lost.
    Dropped(&'a Packet<P::Message>),
    /// A node received a request from its application.
    Asked(NodeId, &'a P::Request),
    /// A node set or restarted a timer. The code that runs the world decides when the timer fires.
    TimerSet(NodeId, P::Timer),
    /// A timer fired.
    Fired(NodeId, P::Timer),
    /// A node wrote a record, which becomes durable when the node syncs.
    Wrote(NodeId, &'a P::Record),
    /// A node completed a sync. All its records are now durable, except any written after a
    /// [`Choice::BeginSync`](crate::Choice::BeginSync).
    Synced(NodeId),
    /// A node delivered an output to its application.
    Told(NodeId, &'a P::Output),
    /// A node crashed and lost the given number of unsynced records.
    Crashed(NodeId, usize),
    /// A crashed node lost its disk.
    Lost(NodeId),
    /// A node restarted with the given acceptor state (its promises and votes) from its disk.
    Restarted(NodeId, &'a Memory<P::Decree>),
    /// The link from the first node to the second was cut.
    Cut(NodeId, NodeId),
    /// The link from the first node to the second was restored.
    Healed(NodeId, NodeId),
    /// A node established a [`Fact`] that matters for safety, such as a promise or a vote, by sending a message or
    /// delivering an output. If the message has to wait for a sync, so does the fact.
    Fact(NodeId, &'a Fact<P::Decree>),
}

/// Implemented by hand, because deriving it would require `P: Clone`. An event holds only references and small values,
/// so it is cheap to copy to several observers.
impl<P: Observed> Clone for Happening<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P: Observed> Copy for Happening<'_, P> {}

/// An observer of the events in a run. Use `()` to ignore them.
///
/// A [`World`](crate::World) calls its observer through `dyn Watch`, because there are many protocols and many
/// observers, and compiling a world for every combination would take minutes.
pub trait Watch<P: Observed> {
    /// Called for each event as it happens.
    fn see(&mut self, happening: Happening<'_, P>);

    /// Sets the time of the events that follow, measured from the start of the run. It isn't called in runs without a
    /// clock, and does nothing by default.
    fn at(&mut self, _now: Duration) {}
}

/// Ignores all events.
impl<P: Observed> Watch<P> for () {
    fn see(&mut self, _: Happening<'_, P>) {}
}

/// Collects the outputs of all nodes in order.
impl<P: Observed> Watch<P> for Vec<(NodeId, P::Output)> {
    fn see(&mut self, happening: Happening<'_, P>) {
        if let Happening::Told(id, output) = happening {
            self.push((id, output.clone()));
        }
    }
}

/// Lets a closure act as an observer.
impl<P: Observed, F: FnMut(Happening<'_, P>)> Watch<P> for F {
    fn see(&mut self, happening: Happening<'_, P>) {
        self(happening);
    }
}
