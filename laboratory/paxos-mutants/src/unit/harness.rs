//! A test harness for a single node. Checks use it to send events to the node and inspect its effects.

use std::collections::VecDeque;

use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Outgoing, Process};
use paxos_quorums::Quorums;

/// A process with the same messages, records, timers, requests and outputs as `R`.
pub(super) trait SameInterfaceAs<R: Process>:
    Process<Message = R::Message, Record = R::Record, Timer = R::Timer, Request = R::Request, Output = R::Output>
{
}
impl<P, R: Process> SameInterfaceAs<R> for P where
    P: Process<Message = R::Message, Record = R::Record, Timer = R::Timer, Request = R::Request, Output = R::Output>
{
}

/// Node 1 and its effects since the check's last event. The node's messages to itself are delivered immediately.
pub(super) struct Harness<P: Process> {
    pub(super) node: P,
    pub(super) out: EffectsOf<P>,
}

impl<P: Process> Harness<P> {
    /// Creates node 1 of a cluster in which every majority is a quorum.
    pub(super) fn new(make: &impl Fn(NodeId, Quorums) -> P, node_count: u8) -> Self {
        let quorums = Quorums::majority(NodeSet::first(node_count)).expect("the cluster has nodes");
        Self { node: make(NodeId(1), quorums), out: Effects::new() }
    }

    /// Clears the previous effects and delivers `event`, followed by any messages that the node sends to itself.
    pub(super) fn step(&mut self, event: EventOf<P>) -> &mut Self {
        self.out.clear();
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let sends_start = self.out.sends.len();
            let sends_after_sync_start = self.out.sends_after_sync.len();
            self.node.step(event, &mut self.out);

            let new_sends =
                self.out.sends[sends_start..].iter().chain(&self.out.sends_after_sync[sends_after_sync_start..]);
            let sent_to_self = new_sends.filter(|sent| sent.to.contains(NodeId(1)));
            events.extend(sent_to_self.map(|sent| Event::Receive { from: NodeId(1), message: sent.message.clone() }));
        }
        self
    }

    pub(super) fn receive(&mut self, from: u8, message: P::Message) -> &mut Self {
        self.step(Event::Receive { from: NodeId(from), message })
    }

    pub(super) fn request(&mut self, request: P::Request) -> &mut Self {
        self.step(Event::Request(request))
    }

    pub(super) fn fire(&mut self, timer: P::Timer) -> &mut Self {
        self.step(Event::Timeout(timer))
    }

    /// The messages that the node has sent, either immediately or after a sync.
    pub(super) fn sent(&self) -> impl Iterator<Item = &P::Message> {
        self.out.sends.iter().chain(&self.out.sends_after_sync).map(|Outgoing { message, .. }| message)
    }

    /// Whether the node has sent a message that matches `predicate`.
    pub(super) fn has_sent(&self, predicate: impl Fn(&P::Message) -> bool) -> bool {
        self.sent().any(predicate)
    }

    /// Whether the node has emitted an output that matches `predicate`.
    pub(super) fn has_output(&self, predicate: impl Fn(&P::Output) -> bool) -> bool {
        self.out.outputs.iter().any(predicate)
    }
}
