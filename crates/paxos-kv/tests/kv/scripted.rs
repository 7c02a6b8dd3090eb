//! A mock replica for testing the service on its own.
//!
//! The *service* handles clients on top of a *replica*, which normally runs the consensus protocol. Here the test
//! decides which outputs the replica emits, and sees every request that the service makes to it. [`TestNode`] wraps a
//! service that runs on this replica.

use paxos_kv::{Ask, Batch, Command, Options, Output, Reply, Request, Service, State, Store, Tunable, Tuning};
use paxos_messages::{
    Ballot, Slot,
    multi::{self, Entry, ReportsChosen, Timer},
};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Process};

/// A stateless mock replica that the test controls through messages.
pub(crate) struct ScriptedReplica;

/// A message between the test and the replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ControlMessage {
    /// Tells the replica to emit this output.
    Emit(multi::Output<Batch>),
    /// A heartbeat from the leader of this ballot, with the first slot that the leader doesn't know to be chosen.
    Heartbeat(Ballot, Slot),
    /// Reports a request that the service has made to the replica.
    Requested(multi::Request<Batch>),
}

impl ReportsChosen for ControlMessage {
    /// If this message is a heartbeat, returns its ballot and slot.
    fn chosen_report(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::Heartbeat(ballot, chosen) = self { Some((*ballot, *chosen)) } else { None }
    }
}

impl Process for ScriptedReplica {
    type Message = ControlMessage;
    type Record = multi::Record<Batch>;
    type Timer = Timer;
    type Request = multi::Request<Batch>;
    type Output = multi::Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            // Send the request as a message, so that the test finds it in the service's effects.
            Event::Request(request) => out.send(NodeSet::first(1), ControlMessage::Requested(request)),
            Event::Receive { message: ControlMessage::Emit(output), .. } => out.emit(output),
            Event::Start | Event::Receive { .. } | Event::Timeout(_) => {}
        }
    }

    fn replay(&mut self, _: Self::Record) {}

    fn checkpoint(&self) -> Vec<Self::Record> {
        Vec::new()
    }
}

/// A service on a [`ScriptedReplica`], together with the effects that it has produced so far.
pub(crate) struct TestNode<S: State = Store> {
    pub(crate) service: Service<ScriptedReplica, S>,
    pub(crate) out: EffectsOf<Service<ScriptedReplica, S>>,
}

/// The ballot in which a test node becomes the leader.
pub(crate) const BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };

impl TestNode {
    pub(crate) fn new(options: Options) -> Self {
        Self::with_state(options)
    }

    /// Creates a node that is the leader and has session 1 open.
    pub(crate) fn leader(options: Options) -> Self {
        let mut node = Self::new(options);
        node.choose(Entry::Command(Batch::of(&[Command::Open { nonce: 0 }])));
        node.emit(multi::Output::Leads { ballot: BALLOT });
        node.take_responses();
        node
    }
}

impl<S: State> TestNode<S> {
    /// Creates a node whose state is `S` instead of the key-value store.
    pub(crate) fn with_state(options: Options) -> Self {
        Self { service: Service::of(ScriptedReplica, options).tuned(Tuning::NONE), out: Effects::new() }
    }

    pub(crate) fn step(&mut self, event: EventOf<Service<ScriptedReplica, S>>) {
        self.service.step(event, &mut self.out);
    }

    /// Passes a client request to the service. The response will carry the same `token`.
    pub(crate) fn client_request(&mut self, token: u64, request: Ask) {
        self.step(Event::Request(Request::Client { token, ask: request }));
    }

    /// Passes a client's command to the service.
    pub(crate) fn execute(&mut self, token: u64, command: Command) {
        self.client_request(token, Ask::Execute(command));
    }

    /// Makes the replica emit this output.
    pub(crate) fn emit(&mut self, output: multi::Output<Batch>) {
        self.step(Event::Receive { from: NodeId(2), message: ControlMessage::Emit(output) });
    }

    /// Makes the replica report that `value` is chosen in the next slot.
    pub(crate) fn choose(&mut self, value: Entry<Batch>) {
        self.emit(multi::Output::Chosen { slot: self.service.machine().applied(), value });
    }

    /// Delivers a heartbeat from another leader, in a ballot above [`BALLOT`].
    pub(crate) fn heartbeat(&mut self, leader_id: u8) {
        let ballot = Ballot { round: 2, node: NodeId(leader_id) };
        let message = ControlMessage::Heartbeat(ballot, self.service.machine().applied());
        self.step(Event::Receive { from: NodeId(leader_id), message });
    }

    /// Removes and returns the requests that the service has made to the replica.
    pub(crate) fn take_replica_requests(&mut self) -> Vec<multi::Request<Batch>> {
        let as_request = |message| if let ControlMessage::Requested(request) = message { Some(request) } else { None };
        self.out.sends.drain(..).filter_map(|sent| as_request(sent.message)).collect()
    }

    /// Removes all requests to the replica and returns the batches that they propose.
    pub(crate) fn take_proposals(&mut self) -> Vec<Batch> {
        let as_batch = |request| if let multi::Request::Propose(batch) = request { Some(batch) } else { None };
        self.take_replica_requests().into_iter().filter_map(as_batch).collect()
    }

    /// Removes and returns the responses to clients, each with its token.
    pub(crate) fn take_responses(&mut self) -> Vec<(u64, Reply)> {
        self.out.outputs.drain(..).filter_map(Output::answer).collect()
    }
}

/// The mock has no tuning options.
impl Tunable for ScriptedReplica {
    fn tuned(self, _: Tuning) -> Self {
        self
    }
}
