//! A replica for tests. It emits each output that the test sends to it, and passes each request of the service to the
//! test.

use paxos_kv::{Ask, Batch, Command, Options, Output, Reply, Request, Service, State, Store};
use paxos_messages::{
    Ballot, Slot,
    multi::{self, Entry, Heartbeat, Timer},
};
use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Process};

/// The replica. It has no state.
pub(crate) struct Scripted;

/// A message between the test and the replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Line {
    /// The replica must emit this output.
    Emit(multi::Output<Batch>),
    /// A heartbeat of the leader of this ballot, with the first slot that the leader does not know to be chosen.
    Heartbeat(Ballot, Slot),
    /// The service has sent this request to the replica.
    Asked(multi::Request<Batch>),
}

impl Heartbeat for Line {
    fn sign_of_life(&self, _: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::Heartbeat(ballot, chosen) = self { Some((*ballot, *chosen)) } else { None }
    }
}

impl Process for Scripted {
    type Message = Line;
    type Record = multi::Record<Batch>;
    type Timer = Timer;
    type Request = multi::Request<Batch>;
    type Output = multi::Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Request(request) => out.send(NodeSet::first(1), Line::Asked(request)),
            Event::Receive { message: Line::Emit(output), .. } => out.emit(output),
            Event::Start | Event::Receive { .. } | Event::Timeout(_) => {}
        }
    }

    fn replay(&mut self, _: Self::Record) {}

    fn checkpoint(&self) -> Vec<Self::Record> {
        Vec::new()
    }
}

/// A service with a scripted replica, which the test controls.
pub(crate) struct TestNode<S: State = Store> {
    pub(crate) service: Service<Scripted, S>,
    pub(crate) out: EffectsOf<Service<Scripted, S>>,
}

pub(crate) const BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };

impl TestNode {
    pub(crate) fn new(options: Options) -> Self {
        Self::of(options)
    }

    /// A service that leads. The first session is open.
    pub(crate) fn leading(options: Options) -> Self {
        let mut node = Self::new(options);
        node.choose(Entry::Command(Batch::of(&[Command::Open { nonce: 0 }])));
        node.emit(multi::Output::Leads { ballot: BALLOT });
        node.answers();
        node
    }
}

impl<S: State> TestNode<S> {
    /// A service with any state.
    pub(crate) fn of(options: Options) -> Self {
        Self { service: Service::of(Scripted, options), out: Effects::new() }
    }

    pub(crate) fn step(&mut self, event: EventOf<Service<Scripted, S>>) {
        self.service.step(event, &mut self.out);
    }

    pub(crate) fn ask(&mut self, token: u64, ask: Ask) {
        self.step(Event::Request(Request::Client { token, ask }));
    }

    pub(crate) fn execute(&mut self, token: u64, command: Command) {
        self.ask(token, Ask::Execute(command));
    }

    /// Makes the replica emit this output.
    pub(crate) fn emit(&mut self, output: multi::Output<Batch>) {
        self.step(Event::Receive { from: NodeId(2), message: Line::Emit(output) });
    }

    /// Makes the replica report that this value is chosen in the next slot.
    pub(crate) fn choose(&mut self, value: Entry<Batch>) {
        self.emit(multi::Output::Chosen { slot: self.service.machine().applied(), value });
    }

    /// A heartbeat arrives from a leader on `node`.
    pub(crate) fn heartbeat(&mut self, node: u8) {
        let ballot = Ballot { round: 2, node: NodeId(node) };
        let message = Line::Heartbeat(ballot, self.service.machine().applied());
        self.step(Event::Receive { from: NodeId(node), message });
    }

    /// The requests to the replica since the last call.
    pub(crate) fn asked(&mut self) -> Vec<multi::Request<Batch>> {
        let request = |message| if let Line::Asked(request) = message { Some(request) } else { None };
        self.out.sends.drain(..).filter_map(|sent| request(sent.message)).collect()
    }

    /// The batches that the service has proposed since the last call.
    pub(crate) fn proposed(&mut self) -> Vec<Batch> {
        let batch = |request| if let multi::Request::Propose(batch) = request { Some(batch) } else { None };
        self.asked().into_iter().filter_map(batch).collect()
    }

    /// The answers since the last call.
    pub(crate) fn answers(&mut self) -> Vec<(u64, Reply)> {
        self.out.outputs.drain(..).filter_map(Output::answer).collect()
    }
}

impl paxos_kv::Tunable for Scripted {
    fn tuned(self, _: paxos_kv::Tuning) -> Self {
        self
    }
}
