//! The commands of the clients, and the rules of safety for what the nodes deliver.

use std::collections::BTreeMap;

use paxos_messages::Bytes;
use paxos_process::{NodeId, NodeSet};

use crate::{Command, clock::Clock};

/// What has gone wrong in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) kind: Kind,
    /// What has happened, in a sentence without its full stop.
    pub(crate) mistake: String,
    /// What a client could expect instead, in whole sentences.
    pub(crate) promise: String,
    /// The line of the run in which this promise was made.
    pub(crate) promised_in: Option<usize>,
    /// The client whose command the mistake concerns.
    pub(crate) about: Option<usize>,
}

/// A shorter run counts only if it has the same kind of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Disagreement,
    NoMajority,
    Invented,
    Stalled,
    Costly,
    Flood,
    Panic,
}

impl Failure {
    pub(crate) fn new(kind: Kind, mistake: String, promise: impl Into<String>) -> Self {
        Self { kind, mistake, promise: promise.into(), promised_in: None, about: None }
    }
}

/// The client of one command.
#[derive(Clone, Debug, Default)]
pub(crate) struct Client {
    /// The nodes that have the request, and have not crashed since.
    pub(crate) waits_at: NodeSet,
    /// The node that has answered, and the time.
    pub(crate) answer: Option<(NodeId, u64)>,
    /// The nodes that have sent or received a message with the command.
    pub(crate) holders: NodeSet,
    /// The first position of the command in the log.
    position: Option<usize>,
}

/// The first delivery at a position of the log.
#[derive(Clone, Copy, Debug)]
struct First {
    client: usize,
    node: NodeId,
    at: u64,
    line: Option<usize>,
}

#[derive(Debug)]
pub(crate) struct Ledger {
    clock: Clock,
    pub(crate) clients: Vec<Client>,
    log: Vec<First>,
    /// How many commands each node has delivered since its last start.
    delivered: BTreeMap<NodeId, usize>,
}

impl Ledger {
    pub(crate) const fn new(clock: Clock) -> Self {
        Self { clock, clients: Vec::new(), log: Vec::new(), delivered: BTreeMap::new() }
    }

    /// Notes a request. Returns whether the node must handle it. If it has delivered the command, it answers at once.
    pub(crate) fn ask(&mut self, node: NodeId, client: usize, now: u64) -> bool {
        let (delivered, client) = (self.delivered(node), &mut self.clients[client]);
        client.waits_at.insert(node);
        client.answer = client.position.filter(|position| *position < delivered).map(|_| (node, now));
        client.answer.is_none()
    }

    /// Notes that a node knows the commands in a message.
    pub(crate) fn hold(&mut self, node: NodeId, message: &Bytes) {
        for client in clients_in(message) {
            self.clients.get_mut(client).map(|client| client.holders.insert(node));
        }
    }

    pub(crate) fn crash(&mut self, node: NodeId) {
        self.delivered.remove(&node);
        self.clients.iter_mut().for_each(|client| client.waits_at = client.waits_at.without(node));
    }

    /// Checks a delivery, which is in this `line` of the run.
    pub(crate) fn deliver(
        &mut self,
        (node, nodes): (NodeId, NodeSet),
        delivered: &Command,
        (now, line): (u64, Option<usize>),
    ) -> Result<(), Failure> {
        let is_sent = |client: &usize| *client < self.clients.len() && command(*client) == *delivered;
        let Some(client) = clients_in(&delivered.0).find(is_sent) else {
            let mistake = format!("{node} delivered {delivered:?}, which no client has sent");
            return Err(Failure::new(Kind::Invented, mistake, "The log may contain only commands sent by clients."));
        };
        let (position, holders) = (self.delivered(node), self.clients[client].holders.with(node));
        match self.log.get(position) {
            Some(first) if first.client != client => return Err(self.disagreement(node, client, position)),
            Some(_) => {}
            // No design can deliver this safely, so the judge need not show the crash that would lose the command.
            None if holders.len() <= nodes.len() / 2 => {
                let received = format!("{} of {} nodes ({})", holders.len(), nodes.len(), names(holders));
                let mistake = format!("{node} delivered {delivered:?} when only {received} had received it");
                let promise = format!(
                    "A delivered command must stay in the log, but {} form a majority that could continue without \
                     {delivered:?}.",
                    names(nodes.difference(holders))
                );
                return Err(Failure { about: Some(client), ..Failure::new(Kind::NoMajority, mistake, promise) });
            }
            None => self.log.push(First { client, node, at: now, line }),
        }
        self.delivered.insert(node, position + 1);
        let client = &mut self.clients[client];
        client.position.get_or_insert(position);
        client.answer = client.answer.or_else(|| client.waits_at.contains(node).then_some((node, now)));
        Ok(())
    }

    /// The number of commands that some node has delivered.
    pub(crate) const fn length(&self) -> usize {
        self.log.len()
    }

    /// A node of `running` that has not delivered the whole log, and the first position that it lacks.
    pub(crate) fn behind(&self, running: NodeSet) -> Option<(NodeId, usize)> {
        running.iter().map(|node| (node, self.delivered(node))).find(|(_, delivered)| *delivered < self.log.len())
    }

    /// The client at this position, the promise that its first delivery has made, and the line of this delivery.
    pub(crate) fn promise(&self, position: usize) -> (usize, String, Option<usize>) {
        let First { client, node, at, line } = self.log[position];
        let (command, number) = (command(client), position + 1);
        let (first, later) = if self.clock == Clock::Turns { ("In", "in") } else { ("At", "at") };
        let answer = match self.clients[client].answer {
            Some((node, at)) => format!(" Its client got a response from {node} {later} {}.", self.clock.time(at)),
            None => String::new(),
        };
        let at = self.clock.time(at);
        let promise = format!("{first} {at}, {node} delivered {command:?} as command {number} of the log.{answer}");
        (client, promise, line)
    }

    fn disagreement(&self, node: NodeId, client: usize, position: usize) -> Failure {
        let ((first, promise, promised_in), number) = (self.promise(position), position + 1);
        let (delivered, first) = (command(client), command(first));
        let mistake = format!("{node} delivered {delivered:?} as command {number} of the log, instead of {first:?}");
        Failure { kind: Kind::Disagreement, mistake, promise, promised_in, about: Some(client) }
    }

    fn delivered(&self, node: NodeId) -> usize {
        self.delivered.get(&node).copied().unwrap_or(0)
    }
}

/// `n1`, `n1 and n2`, or `n1, n2 and n3`.
pub(crate) fn names(nodes: NodeSet) -> String {
    let all: Vec<String> = nodes.iter().map(|node| node.to_string()).collect();
    all.join(" and ").replacen(" and", ",", all.len().saturating_sub(2))
}

/// The command of a client. With its brackets, it can be found in the bytes of any message.
pub(crate) fn command(client: usize) -> Command {
    Command(format!("<c{}>", client + 1).into_bytes().into())
}

/// The clients whose commands are in these bytes.
pub(crate) fn clients_in(bytes: &Bytes) -> impl Iterator<Item = usize> {
    bytes.as_slice().split(|byte| *byte == b'<').skip(1).filter_map(|rest| {
        let end = rest.iter().position(|byte| *byte == b'>')?;
        str::from_utf8(rest[..end].strip_prefix(b"c")?).ok()?.parse::<usize>().ok()?.checked_sub(1)
    })
}
