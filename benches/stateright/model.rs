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

/// Builds a cluster with the given number of clients. If `forgets` is set, servers break the rule for picking the value
/// to propose.
pub(crate) fn world(clients: usize, forgets: bool) -> World<Actor> {
    let quorums = Quorums::majority(NodeSet::first(CLIENTS.0)).expect("four nodes have majorities");
    World::new(Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce }, |id| match id {
        CLIENTS => Actor::Clients { count: clients, steps: Default::default() },
        _ => Actor::Server(Server { id: id.0, forgets, ..Server::default() }),
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Actor {
    Server(Server),
    Clients { count: usize, steps: [Step; MOST] },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Server {
    id: u8,
    forgets: bool,
    promised: Ballot,
    accepted: Accepted,
    proposal: Option<Client>,
    /// Each server's reply to `Prepare`.
    promises: [Option<Accepted>; 3],
    voters: u8,
    has_learned: bool,
}

/// A client's progress. A read records how many operations each client had finished when it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    #[default]
    Writes,
    Reads([u8; MOST]),
    HasRead([u8; MOST], Client),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Message {
    Write(Client),
    Written(Client),
    Read(Client),
    Value(Client, Client),
    Prepare(Ballot),
    Promise(Ballot, Accepted),
    Accept(Ballot, Client),
    Accepted(Ballot),
    Learn(Ballot, Client),
}

/// A client's index, which is also the value that it writes.
type Client = u8;
/// A round and a server.
type Ballot = (u8, u8);
type Accepted = Option<(Ballot, Client)>;

impl Server {
    fn receive(&mut self, from: NodeId, message: Message, out: &mut EffectsOf<Actor>) {
        let (others, back) = (NodeSet::first(3).without(NodeId(self.id)), NodeSet::only(from));
        match (message, self.accepted, self.proposal) {
            (Message::Read(client), Some((_, value)), _) => out.send(back, Message::Value(client, value)),
            (Message::Write(client), ..) => {
                (self.proposal, self.promised) = (Some(client), (self.promised.0 + 1, self.id));
                self.promises[usize::from(self.id - 1)] = Some(self.accepted);
                out.send(others, Message::Prepare(self.promised));
            }
            (Message::Prepare(ballot), ..) => {
                self.promised = ballot;
                out.send(back, Message::Promise(ballot, self.accepted));
            }
            (Message::Promise(ballot, accepted), _, Some(own)) => {
                self.promises[usize::from(from.0 - 1)] = Some(accepted);
                if self.promises.iter().flatten().count() == 2 {
                    let highest = self.promises.iter().flatten().flatten().max().filter(|_| !self.forgets);
                    let value = highest.map_or(own, |(_, value)| *value);
                    (self.proposal, self.accepted) = (Some(value), Some((ballot, value)));
                    self.voters |= 1 << self.id;
                    out.send(others, Message::Accept(ballot, value));
                }
            }
            (Message::Accept(ballot, value), ..) => {
                (self.promised, self.accepted) = (ballot, Some((ballot, value)));
                out.send(back, Message::Accepted(ballot));
            }
            (Message::Accepted(ballot), _, Some(value)) => {
                self.voters |= 1 << from.0;
                if self.voters.count_ones() == 2 {
                    self.has_learned = true;
                    out.send(others, Message::Learn(ballot, value));
                    out.send(NodeSet::only(CLIENTS), Message::Written(value));
                }
            }
            (Message::Learn(ballot, value), ..) => {
                (self.promised, self.accepted, self.has_learned) = (ballot, Some((ballot, value)), true);
            }
            _ => unreachable!("{self:?} ignores {message:?}"),
        }
    }
}

/// Whether the operations that aren't yet `done` can be ordered so that every read returns the most recently written
/// value.
fn is_linearizable(steps: &[Step], done: [u8; MOST], value: Option<Client>) -> bool {
    let next = |client: usize, value| {
        let mut done = done;
        done[client] += 1;
        is_linearizable(steps, done, value)
    };
    let waits = |(step, done): (&Step, u8)| matches!(step, Step::HasRead(..)) && done < 2;
    !steps.iter().zip(done).any(waits)
        || steps.iter().enumerate().any(|(client, step)| match (done[client], step) {
            (0, _) => next(client, Some(client as Client)),
            (1, Step::HasRead(before, read)) => {
                value == Some(*read)
                    && before.iter().zip(done).all(|(before, done)| *before <= done)
                    && next(client, value)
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
        let server = |position: Client| NodeSet::only(NodeId(position % 3 + 1));
        match (self, event) {
            (Self::Server(server), Event::Receive { from, message }) => server.receive(from, message, out),
            (Self::Clients { count, .. }, Event::Start) => {
                (0..*count as Client).for_each(|client| out.send(server(client), Message::Write(client)));
            }
            (Self::Clients { steps, .. }, Event::Receive { message: Message::Written(client), .. }) => {
                steps[usize::from(client)] = Step::Reads(steps.map(|step| match step {
                    Step::Writes => 0,
                    Step::Reads(_) => 1,
                    Step::HasRead(..) => 2,
                }));
                out.send(server(client + 1), Message::Read(client));
            }
            (Self::Clients { count, steps }, Event::Receive { message: Message::Value(client, value), .. }) => {
                if let Step::Reads(before) = steps[usize::from(client)] {
                    steps[usize::from(client)] = Step::HasRead(before, value);
                }
                if !is_linearizable(&steps[..*count], [0; MOST], None) {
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

impl Observed for Actor {
    type Decree = ();

    fn ignores(&self, message: &Message) -> bool {
        match (self, *message) {
            (Self::Clients { steps, .. }, Message::Written(client)) => steps[usize::from(client)] != Step::Writes,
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

    /// The checker never sees any votes, so reporting this fact violates an invariant.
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

/// The single process that represents all clients.
const CLIENTS: NodeId = NodeId(4);
/// The maximum number of clients.
const MOST: usize = 3;
