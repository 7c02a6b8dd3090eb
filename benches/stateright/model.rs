//! The system from the `paxos` example in stateright 0.31, modelled for our checker. Three servers decide on one value,
//! and each client writes its own value and then reads from the next server. The client history must be linearizable.
//!
//! The model has the same states as the example, so both searches do the same amount of work. To achieve this, all
//! clients are combined into one process that knows the order of their operations, and a message that would be ignored
//! stays in flight.

use paxos::{
    messages::{Fact, Memory, Observed, Phase, Slot},
    process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process},
    quorums::Quorums,
};
use paxos_sim::{Disk, Loopback, Setting, World};

/// Builds a cluster with the given number of clients. If `is_buggy` is set, the servers ignore the votes reported in
/// phase 1 and always propose their own value.
pub(crate) fn world(clients: usize, is_buggy: bool) -> World<Actor> {
    let quorums = Quorums::majority(NodeSet::first(CLIENTS_NODE.0)).expect("four nodes have majorities");
    World::new(Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce }, |id| match id {
        CLIENTS_NODE => Actor::Clients { count: clients, states: Default::default() },
        _ => Actor::Server(Server { id: id.0, is_buggy, ..Server::default() }),
    })
}

/// A process in the model: one of the three servers, or all the clients together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Actor {
    Server(Server),
    Clients { count: usize, states: [ClientState; MAX_CLIENTS] },
}

/// A server, which acts as proposer, acceptor and learner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Server {
    id: u8,
    is_buggy: bool,
    promised: Ballot,
    accepted: LastVote,
    /// The value that this server is proposing, once a client has asked it to write.
    proposal: Option<Client>,
    /// Each server's reply to `Prepare`.
    promises: [Option<LastVote>; SERVERS as usize],
    /// The servers that have accepted this server's proposal, with one bit for each ID.
    voters: u8,
    has_learned: bool,
}

/// A client's progress through its write and its read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum ClientState {
    #[default]
    Writing,
    /// `finished_before` counts the operations that each client had finished when this read started.
    Reading { finished_before: [u8; MAX_CLIENTS] },
    /// The read has returned `value`.
    Done { finished_before: [u8; MAX_CLIENTS], value: Client },
}

/// A message in the model. The first four variants are client requests and their responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Message {
    Write(Client),
    Written(Client),
    Read(Client),
    ReadResult { client: Client, value: Client },
    Prepare(Ballot),
    Promise(Ballot, LastVote),
    Accept(Ballot, Client),
    Accepted(Ballot),
    Learn(Ballot, Client),
}

/// A client's index, which is also the value that it writes.
type Client = u8;
/// A round and a server ID.
type Ballot = (u8, u8);
/// The ballot and value that a server last accepted, if any.
type LastVote = Option<(Ballot, Client)>;

impl Server {
    /// Handles a message. The ballot checks are in `ignores`, so only the messages that pass them arrive here.
    fn receive(&mut self, from: NodeId, message: Message, out: &mut EffectsOf<Actor>) {
        let others = NodeSet::first(SERVERS).without(NodeId(self.id));
        let sender = NodeSet::only(from);

        match (message, self.accepted, self.proposal) {
            (Message::Read(client), Some((_, value)), _) => out.send(sender, Message::ReadResult { client, value }),
            (Message::Write(client), ..) => {
                let (round, _) = self.promised;

                self.proposal = Some(client);
                self.promised = (round + 1, self.id);
                self.promises[usize::from(self.id - 1)] = Some(self.accepted);
                out.send(others, Message::Prepare(self.promised));
            }
            (Message::Prepare(ballot), ..) => {
                self.promised = ballot;
                out.send(sender, Message::Promise(ballot, self.accepted));
            }
            (Message::Promise(ballot, reported_vote), _, Some(own_value)) => {
                self.promises[usize::from(from.0 - 1)] = Some(reported_vote);
                if self.promises.iter().flatten().count() == MAJORITY as usize {
                    // A majority has promised, so propose the value of the highest reported vote, if there is one.
                    let highest_vote = self.promises.iter().flatten().flatten().max().filter(|_| !self.is_buggy);
                    let value = highest_vote.map_or(own_value, |(_, value)| *value);

                    self.proposal = Some(value);
                    self.accepted = Some((ballot, value));
                    self.voters |= 1 << self.id;
                    out.send(others, Message::Accept(ballot, value));
                }
            }
            (Message::Accept(ballot, value), ..) => {
                self.promised = ballot;
                self.accepted = Some((ballot, value));
                out.send(sender, Message::Accepted(ballot));
            }
            (Message::Accepted(ballot), _, Some(value)) => {
                self.voters |= 1 << from.0;
                if self.voters.count_ones() == MAJORITY {
                    self.has_learned = true;
                    out.send(others, Message::Learn(ballot, value));
                    out.send(NodeSet::only(CLIENTS_NODE), Message::Written(value));
                }
            }
            (Message::Learn(ballot, value), ..) => {
                self.promised = ballot;
                self.accepted = Some((ballot, value));
                self.has_learned = true;
            }
            _ => unreachable!("{self:?} ignores {message:?}"),
        }
    }
}

/// Returns whether the remaining operations can be ordered so that every read returns the most recently written value.
///
/// This is a backtracking search. `ordered_counts` counts each client's operations that are already in the order (first
/// its write, then its read), and `latest_write` is the value that they leave behind.
fn is_linearizable(states: &[ClientState], ordered_counts: [u8; MAX_CLIENTS], latest_write: Option<Client>) -> bool {
    let can_finish_after = |client: usize, new_latest_write| {
        let mut new_counts = ordered_counts;
        new_counts[client] += 1;
        is_linearizable(states, new_counts, new_latest_write)
    };

    // The search succeeds once every finished read has a place in the order.
    let has_unordered_read =
        |(state, count): (&ClientState, u8)| matches!(state, ClientState::Done { .. }) && count < 2;
    if !states.iter().zip(ordered_counts).any(has_unordered_read) {
        return true;
    }

    states.iter().enumerate().any(|(client, state)| match (ordered_counts[client], state) {
        // The client's write comes next.
        (0, _) => can_finish_after(client, Some(client as Client)),
        // Its read comes next. The read must follow every operation that had finished before it started.
        (1, ClientState::Done { finished_before, value }) => {
            latest_write == Some(*value)
                && finished_before.iter().zip(ordered_counts).all(|(finished, count)| *finished <= count)
                && can_finish_after(client, latest_write)
        }
        _ => false,
    })
}

impl Process for Actor {
    type Message = Message;
    type Record = ();
    type Timer = ();
    type Request = ();
    /// The only output reports that the history is not linearizable.
    type Output = ();

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let server_for = |index: Client| NodeSet::only(NodeId(index % SERVERS + 1));

        match (self, event) {
            (Self::Server(server), Event::Receive { from, message }) => server.receive(from, message, out),
            (Self::Clients { count, .. }, Event::Start) => {
                for client in 0..*count as Client {
                    out.send(server_for(client), Message::Write(client));
                }
            }
            (Self::Clients { states, .. }, Event::Receive { message: Message::Written(client), .. }) => {
                let finished_before = states.map(|state| match state {
                    ClientState::Writing => 0,
                    ClientState::Reading { .. } => 1,
                    ClientState::Done { .. } => 2,
                });
                states[usize::from(client)] = ClientState::Reading { finished_before };
                out.send(server_for(client + 1), Message::Read(client));
            }
            (
                Self::Clients { count, states },
                Event::Receive { message: Message::ReadResult { client, value }, .. },
            ) => {
                if let ClientState::Reading { finished_before } = states[usize::from(client)] {
                    states[usize::from(client)] = ClientState::Done { finished_before, value };
                }

                if !is_linearizable(&states[..*count], [0; MAX_CLIENTS], None) {
                    out.emit(());
                }
            }
            _ => {}
        }
    }

    fn replay(&mut self, (): ()) {}

    fn checkpoint(&self) -> Vec<()> {
        Vec::new()
    }
}

/// Tells the checker which messages an actor would ignore, and turns the clients' output into a violation. `said`,
/// `told` and `wanted` translate messages, outputs and requests for the checker's invariants.
impl Observed for Actor {
    type Decree = ();

    fn ignores(&self, message: &Message) -> bool {
        match (self, *message) {
            (Self::Clients { states, .. }, Message::Written(client)) => {
                states[usize::from(client)] != ClientState::Writing
            }
            (Self::Clients { .. }, _) => false,
            (Self::Server(server), Message::Read(_)) => !server.has_learned,
            (Self::Server(server), _) if server.has_learned => true,
            (Self::Server(server), Message::Write(_)) => server.proposal.is_some(),
            (Self::Server(server), Message::Prepare(ballot)) => ballot <= server.promised,
            (Self::Server(server), Message::Accept(ballot, _)) => ballot < server.promised,
            (Self::Server(server), Message::Promise(ballot, _) | Message::Accepted(ballot)) => {
                ballot != server.promised
            }
            (Self::Server(_), _) => false,
        }
    }

    fn said(&self, _: &Message) -> Option<Fact<()>> {
        None
    }

    /// Reports the clients' output as a learned value. The checker never sees any votes, so this violates an invariant.
    fn told(&self, (): &()) -> Option<Fact<()>> {
        Some(Fact::Learned { slot: Slot::ONLY, value: () })
    }

    fn wanted((): &()) -> Option<()> {
        None
    }

    fn memory(&self) -> Memory<()> {
        Memory { promised: None, promises: Vec::new(), from: Slot::ONLY, votes: Vec::new() }
    }

    fn phase(_: &Message) -> Phase {
        Phase::Propose
    }
}

const SERVERS: u8 = 3;
const MAJORITY: u32 = 2;
/// The single process that represents all clients.
const CLIENTS_NODE: NodeId = NodeId(4);
const MAX_CLIENTS: usize = 3;
