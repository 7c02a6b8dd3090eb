//! The plain data that the page draws. It is sent to the page's JavaScript as JSON, so the page needs no protocol logic
//! of its own.
//!
//! A *position* identifies a command by its place in the script, counting from 1.

mod event;
mod time;

use serde::Serialize;

pub use event::{Event, EventBallot, EventKind};
pub use time::{Countdown, Moment, Outage, Time, Timing, Trip};

/// Everything that the page shows about the cluster after the last command.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct View {
    /// The protocol's name, such as `basic`.
    pub protocol: String,
    /// A short description of the protocol.
    pub about: String,
    /// The broken rule, if the nodes run a mutant (a protocol with one deliberate bug).
    pub broken_rule: Option<String>,
    /// The nodes, in order.
    pub nodes: Vec<Member>,
    /// The votes and learned values of all nodes, or `None` if the board is a single node with its disk.
    pub table: Option<Table>,
    /// The example application's clients, if the protocol is a leader-based log.
    pub client: Option<Client>,
    /// For a leader-based log, explanations of what the nodes did in response to the last command.
    pub reasons: Vec<String>,
    /// The messages in flight.
    pub messages: Vec<Envelope>,
    /// For each link, the command that cuts it, or that heals it if it is already cut.
    pub links: Vec<Action>,
    /// The sides of a network partition. Empty if the network isn't partitioned.
    pub sides: Vec<Side>,
    /// The status of each of the protocol's invariants.
    pub invariants: Vec<Light>,
    /// The question for the student to answer, or `None` if the votes don't determine the answer.
    pub question: Option<Question>,
    /// The values that are chosen according to all the votes cast. `None` if the votes don't determine this, because
    /// the acceptors can change.
    pub chosen: Option<Vec<Chosen>>,
    /// The cost of the run so far, or `None` if the board is a single node with its disk.
    pub cost: Option<Cost>,
    /// The cost up to the point when the first value was chosen, or `None` if none is chosen.
    pub cost_until_chosen: Option<Cost>,
    /// The cost up to the point when the first node learned a value, or `None` if no node has.
    pub cost_until_learned: Option<Cost>,
    /// The run's events, oldest first. In a very long run, the later ones are omitted.
    pub events: Vec<Event>,
    /// The messages that the last command delivered or dropped.
    pub moved: Vec<Moved>,
    /// The effects of the last command, as `cargo paxos run` prints them.
    pub effects: Vec<String>,
    /// The effects that matter to a student. Empty if this board doesn't summarise its effects.
    pub summary: Vec<String>,
    /// The state of the clock, or `None` if no command has had a timestamp.
    pub time: Option<Time>,
    /// The run as a space-time diagram, in SVG.
    pub drawing: String,
    /// For each command, the vertical offset in `drawing` at which its effects end, in pixels.
    pub ends: Vec<usize>,
}

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Member {
    /// The node's name, such as `n1`.
    pub name: String,
    /// Whether the node is running.
    pub up: bool,
    /// The ballot or term in which the node believes that it is the leader.
    pub leads: Option<String>,
    /// Whether the node has been elected but hasn't yet notified its application that it is the leader.
    pub is_taking_over: bool,
    /// The node's copy of the text that the [`Client`] appends to. `None` if there is no client or the node is down.
    pub text: Option<String>,
    /// Whether `text` is something that no correct execution of the log could produce.
    pub is_text_wrong: bool,
    /// The node's role according to the chosen membership changes, such as `voter`, `learner` or `spare`. The node
    /// itself may not know its role yet. `None` if the membership is fixed.
    pub role: Option<&'static str>,
    /// The highest ballot that the node has promised, either overall or per slot, as in `s0: b1.1`.
    pub promised: Vec<String>,
    /// The node's highest vote in each slot, such as `blue in b1.1`.
    pub accepted: Vec<String>,
    /// The values that the node has learned since it last started.
    pub learned: Vec<String>,
    /// The records that the node has written.
    pub disk: Vec<Record>,
    /// The messages that the node will send once its disk has synced.
    pub waiting: Vec<String>,
    /// The requests that the node's application can make.
    pub requests: Vec<Request>,
    /// The other commands that apply to this node, such as `crash n1`.
    pub actions: Vec<Action>,
}

/// The table of slots. For a single-decree protocol, it has one column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Table {
    /// The number of slots omitted from the start of a long log.
    pub earlier: usize,
    /// The slots, in order. The first may be a pinned slot from the omitted part.
    pub columns: Vec<Column>,
}

/// The column for one slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Column {
    /// The slot's name, or `None` if the protocol decides only one value.
    pub slot: Option<String>,
    /// The slot's voters according to the membership changes chosen so far, or `None` if the membership is fixed.
    pub voters: Option<Vec<String>>,
    /// Whether a membership change in an earlier, still undecided slot could give this slot different voters.
    pub may_change: bool,
    /// Whether the page keeps this slot in view because a minority's votes lost in it.
    pub is_pinned: bool,
    /// A cell for each node, in the order of [`View::nodes`].
    pub cells: Vec<Cell>,
}

/// One node's state in one slot. The default value represents a gap in its log or an unused slot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Cell {
    /// The node's last vote. Some protocols discard it once the slot is learned.
    pub vote: Option<Voted>,
    /// The value that the node has delivered or recorded as chosen.
    pub learned: Option<String>,
    /// Whether the node has delivered this value to its application since it last started.
    pub is_delivered: bool,
    /// Whether a snapshot has replaced the slot.
    pub is_in_snapshot: bool,
}

/// A vote, or a Raft log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Voted {
    /// The value that was voted for.
    pub value: String,
    /// The vote's ballot, or the entry's term.
    pub ballot: String,
    /// Whether the vote is durable and would survive a crash.
    pub is_synced: bool,
}

/// The client panel of the example application, whose commands append letters to a text and whose reads return that
/// text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Client {
    /// The node that the page suggests sending requests to: the newest leader, or else a running node.
    pub node: String,
    /// The prefix of the next command, such as `A2:`.
    pub next: String,
    /// The letter that the page suggests appending.
    pub letter: char,
    /// The last command, such as `A1:x`, which the student can retry.
    pub again: Option<String>,
    /// The number of the next read.
    pub read: u64,
    /// The run's commands and reads, including unnumbered commands and those of other clients.
    pub calls: Vec<Call>,
    /// The clients that the page draws. `next`, `letter` and `again` above refer to the first client, A.
    pub callers: Vec<Caller>,
}

/// A client that sends numbered commands, as the page draws it. Each side of a partition has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Caller {
    /// The client's name, such as `A`.
    pub name: char,
    /// The nodes that the client can reach.
    pub side: Vec<String>,
    /// The node that the client last contacted, or `None` if it is only waiting for a leader.
    pub node: Option<String>,
    /// The client's state: `asks`, `answered`, or `waits` if no node on its side can respond.
    pub state: &'static str,
    /// A short description of the state, such as `waiting on A2:y`.
    pub says: String,
    /// See [`Client::next`].
    pub next: String,
    /// See [`Client::letter`].
    pub letter: char,
    /// See [`Client::again`].
    pub again: Option<String>,
}

/// One side of a network partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Side {
    /// The nodes on this side, including any that are down.
    pub nodes: Vec<String>,
    /// How many of these nodes count towards a quorum, such as `2 of 5 nodes`.
    pub count: String,
    /// Whether this side can get a value chosen.
    pub has_quorum: bool,
    /// A short explanation of `has_quorum`, such as `no majority`. `None` if the board doesn't know the acceptors.
    pub verdict: Option<String>,
}

/// A command or read that a client sent to a node. It is pending until it has an `answer` or a `failure`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Call {
    /// The request, such as `A1:x` or `read 1`.
    pub what: String,
    /// Whether the request is a read.
    pub is_read: bool,
    /// The node that the request was sent to.
    pub node: String,
    /// The position of the request.
    pub at: usize,
    /// The text that the node responded with.
    pub answer: Option<String>,
    /// The reason why there will be no response, such as `rejected: n2 leads`.
    pub failure: Option<String>,
    /// What is wrong with the response, such as `stale: “y” is missing`. `None` if it is correct.
    pub harm: Option<String>,
}

/// Guidance on what the student can do next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Guide {
    /// The next step, or `None` if nothing more will happen on its own.
    pub next: Option<Step>,
    /// A hint, in a few sentences.
    pub hint: String,
}

/// A step that the page suggests taking next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The script command. If it refers to a message, it uses the [`Envelope::name`].
    pub command: String,
    /// The button's label, such as `Ask n1 to propose blue`.
    pub text: String,
    /// The step's time, if the clock scheduled it.
    pub at: Option<u32>,
}

/// A button that sends a node a request from its application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Request {
    /// The button's name, such as `Propose`.
    pub name: &'static str,
    /// The request as a sentence, without the value, such as `Ask n1 to propose`.
    pub asks: String,
    /// The script command, without the value.
    pub command: String,
    /// The suggested value, or `None` if the request doesn't take one.
    pub value: Option<String>,
    /// The reason why the request is impossible now, or `None` if it is possible.
    pub why_not: Option<String>,
}

/// A record that a node has written to its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Record {
    /// The record as text.
    pub text: String,
    /// Whether the record is durable and would survive a crash.
    pub synced: bool,
}

/// A command that the page offers to the student.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Action {
    /// The script command.
    pub command: String,
    /// The reason why the command is impossible now, or `None` if it is possible.
    pub why_not: Option<String>,
}

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Envelope {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The message as text, such as `Prepare b1.1`.
    pub text: String,
    /// A description of what the message does, such as `n1 has voted in s0`.
    pub says: String,
    /// Whether the message is a leader's heartbeat or a reply to one, and no read is waiting for it.
    pub is_routine: bool,
    /// The protocol phase that the message belongs to: `elect`, `propose`, `decide` or `learn`.
    pub phase: &'static str,
    /// How a `deliver`, `duplicate` or `drop` command refers to this message.
    pub name: String,
    /// The reason why the message can't be delivered now, or `None` if it can.
    pub why_not: Option<String>,
}

/// A message that was just delivered or lost, which the page animates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moved {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The message as text.
    pub text: String,
    /// The protocol phase that the message belongs to.
    pub phase: &'static str,
    /// Whether the message was lost.
    pub is_lost: bool,
}

/// A quiz question about the whole cluster, which no single node could answer on its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Question {
    /// The question, such as `Is a chosen in s1 now?`.
    pub text: String,
    /// Whether the answer is yes.
    pub is_so: bool,
    /// Whether the question is worth asking. In a log, this is false before the first vote, and once some node knows
    /// that the value is chosen.
    pub is_open: bool,
    /// The position of the command that made the answer yes.
    pub since: Option<usize>,
    /// One or two sentences about the votes that justify the answer.
    pub why: String,
}

impl Envelope {
    /// Returns the key that identifies this message in a list of held messages: its sender, receiver and text.
    /// Duplicates of a message have the same key.
    #[must_use]
    pub fn hold_key(&self) -> String {
        format!("{} {} {}", self.from, self.to, self.text)
    }
}

/// The status light for an invariant, with the evidence if it is violated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Light {
    /// The invariant's name, such as `Agreement`.
    pub name: String,
    /// The invariant, stated in one sentence.
    pub says: String,
    /// The position of the command that violated the invariant, if any.
    pub broken_by: Option<usize>,
    /// Two facts that contradict each other, if the invariant is violated.
    pub facts: Vec<Evidence>,
}

/// A fact from the run that helps to show a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Evidence {
    /// The fact as a sentence.
    pub text: String,
    /// The nodes that the fact is about.
    pub nodes: Vec<String>,
    /// The position of the command that made the fact true.
    pub at: usize,
}

/// A chosen value, with the votes that chose it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Chosen {
    /// The slot's name, or `None` if the protocol decides only one value.
    pub slot: Option<String>,
    /// The value.
    pub value: String,
    /// The ballot in which the votes were cast.
    pub ballot: String,
    /// The nodes that voted for the value.
    pub voters: Vec<String>,
    /// The position of the command that made the value chosen.
    pub since: usize,
}

/// The cost of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Cost {
    /// The number of messages sent to other nodes.
    pub messages: usize,
    /// The number of message delays, which is the length of the longest chain in which each message caused the next.
    pub delays: usize,
    /// The number of disk syncs.
    pub syncs: usize,
}

/// A broken rule that the student can select, and the mutant (a copy of a protocol with that bug) that implements it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// The mutant's name, such as `M2`.
    pub mutant: String,
    /// The protocol that the mutant is based on.
    pub protocol: String,
    /// A description of the broken rule.
    pub rule: String,
    /// The header lines of a script in which the bug can appear.
    pub head: Vec<String>,
    /// The stored script that shows the bug, if only that run can show it.
    pub script: Option<String>,
}
