//! Tracks the clients' commands and checks every delivery against the log's safety rules. It also defines [`Failure`],
//! which describes any failed run.
//!
//! A client is identified by its index, and a *trace line* is an event's index in the run's trace.

use std::collections::BTreeMap;

use paxos_messages::Bytes;
use paxos_process::{NodeId, NodeSet};

use crate::{Command, clock::Clock};

/// What went wrong in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) kind: FailureKind,
    /// What happened, as a sentence without a full stop.
    pub(crate) description: String,
    /// What a client was entitled to expect instead, in complete sentences.
    pub(crate) expectation: String,
    /// The trace line of the delivery that created this expectation.
    pub(crate) expectation_line: Option<usize>,
    /// The client whose command is affected.
    pub(crate) client: Option<usize>,
}

/// The category of a failure. A shrunk run counts only if it fails in the same way as the original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// Two deliveries at the same log position have different commands.
    Disagreement,
    /// A command was delivered before a majority had received it.
    NoMajority,
    /// A node delivered a command that no client had sent.
    InventedCommand,
    /// The log didn't make progress after the faults had stopped.
    Stalled,
    /// A command exceeded one of the limits of stage 5.
    TooCostly,
    /// The nodes produced too many messages, records or timers.
    Flood,
    Panic,
}

impl Failure {
    pub(crate) fn new(kind: FailureKind, description: String, expectation: impl Into<String>) -> Self {
        Self { kind, description, expectation: expectation.into(), expectation_line: None, client: None }
    }
}

/// A simulated client. Each client sends a single command.
#[derive(Clone, Debug, Default)]
pub(crate) struct Client {
    /// The nodes that have received the request and haven't crashed since.
    pub(crate) waiting_at: NodeSet,
    /// The node that responded, and when.
    pub(crate) response: Option<(NodeId, u64)>,
    /// The nodes that have sent or received a message containing the command.
    pub(crate) holders: NodeSet,
    /// The first log position at which the command was delivered.
    position: Option<usize>,
}

/// The first delivery at a log position, which all later deliveries at that position must match.
#[derive(Clone, Copy, Debug)]
struct FirstDelivery {
    client: usize,
    node: NodeId,
    time: u64,
    line: Option<usize>,
}

/// The grader's view of the clients and of the log that the nodes have delivered.
#[derive(Debug)]
pub(crate) struct Ledger {
    clock: Clock,
    pub(crate) clients: Vec<Client>,
    log: Vec<FirstDelivery>,
    /// How many commands each node has delivered since it last started.
    delivered_counts: BTreeMap<NodeId, usize>,
}

impl Ledger {
    pub(crate) const fn new(clock: Clock) -> Self {
        Self { clock, clients: Vec::new(), log: Vec::new(), delivered_counts: BTreeMap::new() }
    }

    /// Records a client's request and returns whether the node has to handle it. If the node has already delivered the
    /// command, the client gets its response immediately.
    pub(crate) fn record_request(&mut self, node: NodeId, client: usize, now: u64) -> bool {
        let delivered_count = self.delivered_count(node);
        let sender = &mut self.clients[client];
        let is_delivered = sender.position.is_some_and(|position| position < delivered_count);

        sender.waiting_at.insert(node);
        sender.response = if is_delivered { Some((node, now)) } else { None };
        !is_delivered
    }

    /// Records that `node` has seen the commands in `message`.
    pub(crate) fn record_holder(&mut self, node: NodeId, message: &Bytes) {
        for client_index in clients_in(message) {
            if let Some(client) = self.clients.get_mut(client_index) {
                client.holders.insert(node);
            }
        }
    }

    pub(crate) fn record_crash(&mut self, node: NodeId) {
        self.delivered_counts.remove(&node);
        for client in &mut self.clients {
            client.waiting_at = client.waiting_at.without(node);
        }
    }

    /// Checks and records a delivery by `node`, one of the cluster's `nodes`. `line` is the delivery's trace line.
    pub(crate) fn check_delivery(
        &mut self,
        (node, nodes): (NodeId, NodeSet),
        delivered: &Command,
        (now, line): (u64, Option<usize>),
    ) -> Result<(), Failure> {
        let sent_this_command = |client: &usize| *client < self.clients.len() && command_of(*client) == *delivered;
        let Some(client) = clients_in(&delivered.0).find(sent_this_command) else {
            let description = format!("{node} delivered {delivered:?}, which no client has sent");
            let expectation = "The log may contain only commands sent by clients.";
            return Err(Failure::new(FailureKind::InventedCommand, description, expectation));
        };

        let position = self.delivered_count(node);
        let holders = self.clients[client].holders.with(node);
        match self.log.get(position) {
            Some(first) if first.client != client => return Err(self.disagreement(node, client, position)),
            Some(_) => {}
            // No design can deliver this safely, so the grader needn't show the crash that would lose the command.
            None if holders.len() <= nodes.len() / 2 => return Err(no_majority(node, nodes, client, holders)),
            None => self.log.push(FirstDelivery { client, node, time: now, line }),
        }

        self.delivered_counts.insert(node, position + 1);

        let sender = &mut self.clients[client];
        sender.position.get_or_insert(position);
        if sender.response.is_none() && sender.waiting_at.contains(node) {
            sender.response = Some((node, now));
        }
        Ok(())
    }

    /// Returns the number of commands that at least one node has delivered.
    pub(crate) const fn log_len(&self) -> usize {
        self.log.len()
    }

    /// Finds a node in `running` that hasn't delivered the whole log, and returns it with the first position that it is
    /// missing.
    pub(crate) fn find_lagging_node(&self, running: NodeSet) -> Option<(NodeId, usize)> {
        running.iter().map(|node| (node, self.delivered_count(node))).find(|(_, count)| *count < self.log.len())
    }

    /// Describes the first delivery at `position`. Returns the command's client, the expectation that the delivery
    /// created, and its trace line.
    pub(crate) fn expectation_at(&self, position: usize) -> (usize, String, Option<usize>) {
        let FirstDelivery { client, node, time, line } = self.log[position];
        let command = command_of(client);
        let number = position + 1;

        let (capitalised_preposition, preposition) =
            if self.clock == Clock::Turns { ("In", "in") } else { ("At", "at") };
        let response_text = match self.clients[client].response {
            Some((responder, response_time)) => {
                format!(
                    " Its client got a response from {responder} {preposition} {}.",
                    self.clock.format_time(response_time)
                )
            }
            None => String::new(),
        };

        let time_phrase = format!("{capitalised_preposition} {}", self.clock.format_time(time));
        let expectation =
            format!("{time_phrase}, {node} delivered {command:?} as command {number} of the log.{response_text}");
        (client, expectation, line)
    }

    fn disagreement(&self, node: NodeId, client: usize, position: usize) -> Failure {
        let (first_client, expectation, expectation_line) = self.expectation_at(position);
        let number = position + 1;
        let delivered = command_of(client);
        let expected = command_of(first_client);

        let description =
            format!("{node} delivered {delivered:?} as command {number} of the log, instead of {expected:?}");
        Failure { kind: FailureKind::Disagreement, description, expectation, expectation_line, client: Some(client) }
    }

    fn delivered_count(&self, node: NodeId) -> usize {
        self.delivered_counts.get(&node).copied().unwrap_or(0)
    }
}

/// Describes the delivery by `node` of a command that only `holders`, a minority of `nodes`, have received.
fn no_majority(node: NodeId, nodes: NodeSet, client: usize, holders: NodeSet) -> Failure {
    let delivered = command_of(client);
    let holders_text = format!("{} of {} nodes ({})", holders.len(), nodes.len(), list_nodes(holders));
    let description = format!("{node} delivered {delivered:?} when only {holders_text} had received it");

    let expectation = format!(
        "A delivered command must stay in the log, but {} form a majority that could continue without \
         {delivered:?}.",
        list_nodes(nodes.difference(holders))
    );
    Failure { client: Some(client), ..Failure::new(FailureKind::NoMajority, description, expectation) }
}

/// Lists nodes in prose: `n1`, `n1 and n2`, or `n1, n2 and n3`.
pub(crate) fn list_nodes(nodes: NodeSet) -> String {
    let ids: Vec<String> = nodes.iter().map(|node| node.to_string()).collect();
    let comma_count = ids.len().saturating_sub(2);
    ids.join(" and ").replacen(" and", ",", comma_count)
}

/// Returns a client's command, such as `<c1>`. The brackets make it possible to find the command in the bytes of any
/// message.
pub(crate) fn command_of(client: usize) -> Command {
    Command(format!("<c{}>", client + 1).into_bytes().into())
}

/// Returns the clients whose commands appear in `bytes`.
pub(crate) fn clients_in(bytes: &Bytes) -> impl Iterator<Item = usize> {
    bytes.as_slice().split(|byte| *byte == b'<').skip(1).filter_map(|rest| {
        let end = rest.iter().position(|byte| *byte == b'>')?;
        let digits = rest[..end].strip_prefix(b"c")?;
        let command_number: usize = str::from_utf8(digits).ok()?.parse().ok()?;
        command_number.checked_sub(1)
    })
}
