//! What the page shows, as plain data. The page draws these fields, and contains no rules of a protocol.

mod time;

use serde::Serialize;

pub use time::{Countdown, Moment, Outage, Time, Timing, Trip};

/// The cluster after the last command.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct View {
    /// The protocol, such as `basic`.
    pub protocol: String,
    /// A short description of the protocol.
    pub about: String,
    /// The broken rule, if a mutant replaces the protocol.
    pub broken_rule: Option<String>,
    /// The nodes, in order.
    pub nodes: Vec<Member>,
    /// The votes and the learned values of all nodes. `None` if there is only one node and its disk.
    pub table: Option<Table>,
    /// The client of a log with a leader.
    pub client: Option<Client>,
    /// In a log with a leader: why the nodes have done what the last command has caused.
    pub reasons: Vec<String>,
    /// The messages in flight.
    pub messages: Vec<Envelope>,
    /// For each link, the command that cuts it, or that repairs it if it is cut.
    pub links: Vec<Action>,
    /// The sides of a split network, between which no message passes. Empty if the network is not split.
    pub sides: Vec<Side>,
    /// The invariants of this protocol.
    pub invariants: Vec<Light>,
    /// The question that the student answers. `None` if the votes do not show the answer.
    pub question: Option<Question>,
    /// The values that are chosen, as all votes show. `None` if the votes do not show it, because the acceptors can
    /// change.
    pub chosen: Option<Vec<Chosen>>,
    /// What the run has cost until now. `None` if there is only one node and its disk.
    pub cost: Option<Cost>,
    /// What the run had cost when the first value was chosen. `None` if no value is chosen.
    pub cost_until_chosen: Option<Cost>,
    /// What the run had cost when the first node had learned a value. `None` if no node has learned one.
    pub cost_until_learned: Option<Cost>,
    /// The ballots in which a node has refused to vote, if the protocol makes only one decision.
    pub refused: Vec<String>,
    /// The messages that the last command has moved.
    pub moved: Vec<Moved>,
    /// The effects of the last command, as `cargo paxos run` prints them.
    pub effects: Vec<String>,
    /// The effects that matter to a student. Empty if the board does not select them.
    pub summary: Vec<String>,
    /// The clock. `None` if no command has had a time.
    pub time: Option<Time>,
    /// The run as a space-time diagram, in SVG.
    pub drawing: String,
    /// For each command, the vertical position in the drawing at which its effects end, in pixels.
    pub ends: Vec<usize>,
}

/// A node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Member {
    /// The name, such as `n1`.
    pub name: String,
    /// Whether the node is running.
    pub up: bool,
    /// The ballot or term in which this node believes that it leads.
    pub leads: Option<String>,
    /// Whether it is elected, but has not yet reported to its application that it leads.
    pub is_taking_over: bool,
    /// The text that the commands of the [`Client`] append to. `None` without a client, and while the node is down.
    pub text: Option<String>,
    /// Whether no correct execution of the log gives this text.
    pub is_text_wrong: bool,
    /// What the chosen changes of members have made of this node, such as `voter`, `learner` or `spare`. The node
    /// itself may not know it yet. `None` if the members stay the same.
    pub role: Option<&'static str>,
    /// The highest ballot that the node has promised, or that of each slot, such as `s0: b1.1`.
    pub promised: Vec<String>,
    /// The highest vote of the node in each slot, such as `blue in b1.1`.
    pub accepted: Vec<String>,
    /// The values that the node has learned since its last start.
    pub learned: Vec<String>,
    /// The records that the node has written.
    pub disk: Vec<Record>,
    /// The messages that wait until the disk has synced.
    pub waiting: Vec<String>,
    /// What the application of this node can ask for.
    pub requests: Vec<Request>,
    /// The commands for this node, such as `crash n1`.
    pub actions: Vec<Action>,
}

/// The table of slots. One decision has one column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Table {
    /// The number of slots that a long log leaves out at its beginning.
    pub earlier: usize,
    /// The slots, in order. The first one can be a pinned one from the earlier slots.
    pub columns: Vec<Column>,
}

/// A slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Column {
    /// Its name. `None` if the protocol decides only one value.
    pub slot: Option<String>,
    /// Its voters, after the changes that are chosen now. `None` if the members stay the same.
    pub voters: Option<Vec<String>>,
    /// Whether a change in an earlier slot that is still open could give it other voters.
    pub may_change: bool,
    /// Whether the page keeps it in view, because the votes of a minority have lost there.
    pub is_pinned: bool,
    /// A cell for each node, in the order of [`View::nodes`].
    pub cells: Vec<Cell>,
}

/// What a node has in a slot. The default is a hole, or an unused slot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Cell {
    /// Its last vote. Some protocols drop it when the slot is learned.
    pub vote: Option<Voted>,
    /// The value that it has delivered, or has recorded as chosen.
    pub learned: Option<String>,
    /// Whether it has delivered this value to its application since its last start.
    pub is_delivered: bool,
    /// Whether a snapshot has replaced the slot.
    pub is_in_snapshot: bool,
}

/// A vote, or an entry of Raft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Voted {
    /// The value.
    pub value: String,
    /// The ballot of the vote, or the term of the entry.
    pub ballot: String,
    /// Whether a crash can no longer destroy it.
    pub is_synced: bool,
}

/// A client that appends letters to a text, and reads the text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Client {
    /// The suggested receiver: the newest leader, or else a running node.
    pub node: String,
    /// The next command without its letter, such as `A2:`.
    pub next: String,
    /// The suggested letter.
    pub letter: char,
    /// The last command, such as `A1:x`.
    pub again: Option<String>,
    /// The number of the next read.
    pub read: u64,
    /// All commands and reads of the run, also those of other clients and those without a number.
    pub calls: Vec<Call>,
    /// The clients in the picture. The fields above are those of the first one, A.
    pub callers: Vec<Caller>,
}

/// A client that numbers its commands. Each side of a split has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Caller {
    /// The name, such as `A`.
    pub name: char,
    /// The nodes that it can reach.
    pub side: Vec<String>,
    /// The node that it has asked last. `None` if it only waits for a leader.
    pub node: Option<String>,
    /// `asks`, `answered`, or `waits` if no node of its side can answer.
    pub state: &'static str,
    /// Its state in a few words, such as `waiting on A2:y`.
    pub says: String,
    /// See [`Client::next`].
    pub next: String,
    /// See [`Client::letter`].
    pub letter: char,
    /// See [`Client::again`].
    pub again: Option<String>,
}

/// A side of a split network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Side {
    /// Its nodes, also those that are down.
    pub nodes: Vec<String>,
    /// How many of them count, such as `2 of 5 nodes`.
    pub count: String,
    /// Whether they can get a value chosen.
    pub has_quorum: bool,
    /// The same in words, such as `no majority`. `None` if the board does not know the acceptors.
    pub verdict: Option<String>,
}

/// A command or a read that was sent to a node. It waits until it has an answer or a failure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Call {
    /// The command or the read, such as `A1:x` or `read 1`.
    pub what: String,
    /// Whether it is a read.
    pub is_read: bool,
    /// The node that was asked.
    pub node: String,
    /// The position of the request, from 1.
    pub at: usize,
    /// The text that the node has returned.
    pub answer: Option<String>,
    /// Why no answer will come, such as `rejected: n2 leads`.
    pub failure: Option<String>,
    /// What is wrong with the answer, such as `stale: “y” is missing`. `None` if it is right.
    pub harm: Option<String>,
}

/// What a student can do next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Guide {
    /// The next step. `None` if nothing more happens on its own.
    pub next: Option<Step>,
    /// A hint, in a few sentences.
    pub hint: String,
}

/// A step of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The command. It names a message in the same way as [`Envelope::name`].
    pub command: String,
    /// The name of its button, such as `Ask n1 to propose blue`.
    pub text: String,
    /// Its time, if the clock has named it.
    pub at: Option<u32>,
}

/// A request of an application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Request {
    /// The name, such as `Propose`.
    pub name: &'static str,
    /// The request as a sentence, without the value, such as `Ask n1 to propose`.
    pub asks: String,
    /// The command, without the value.
    pub command: String,
    /// The suggested value. `None` if the request has no value.
    pub value: Option<String>,
    /// Why the request is not possible now. `None` if it is possible.
    pub why_not: Option<String>,
}

/// A record on a disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Record {
    /// The record as text.
    pub text: String,
    /// Whether a crash can no longer destroy it.
    pub synced: bool,
}

/// A command that the page offers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Action {
    /// The command of the script language.
    pub command: String,
    /// Why the command is not possible now. `None` if it is possible.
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
    /// What the message does, such as `n1 has voted in s0`.
    pub says: String,
    /// Whether it is a heartbeat of a leader or the answer to one, and no read waits for it.
    pub is_routine: bool,
    /// Its phase: elect, propose, decide or learn.
    pub phase: &'static str,
    /// The words that name this message in a command, after `deliver`, `duplicate` or `drop`.
    pub name: String,
    /// Why the message cannot arrive now. `None` if it can.
    pub why_not: Option<String>,
}

/// A message that has arrived, or was lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moved {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The message as text.
    pub text: String,
    /// Its phase.
    pub phase: &'static str,
    /// Whether it was lost.
    pub is_lost: bool,
}

/// A question about the whole cluster. No node can answer it alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Question {
    /// The question, such as `Is a chosen in s1 now?`.
    pub text: String,
    /// Whether the answer is yes.
    pub is_so: bool,
    /// Whether it is worth asking. In a log, it is not before the first vote, or when a node knows the answer.
    pub is_open: bool,
    /// The position of the command since which the answer is yes.
    pub since: Option<usize>,
    /// The votes that show it, in one or two sentences.
    pub why: String,
}

impl Envelope {
    /// The sender, the receiver and the text. Two copies of a message have the same words.
    #[must_use]
    pub fn words(&self) -> String {
        format!("{} {} {}", self.from, self.to, self.text)
    }
}

/// An invariant, and the reason if it is violated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Light {
    /// The name, such as `Agreement`.
    pub name: String,
    /// What must always be true, in one sentence.
    pub says: String,
    /// If it is violated: the position of the command that violated it, from 1.
    pub broken_by: Option<usize>,
    /// If it is violated: two facts that contradict each other.
    pub facts: Vec<Evidence>,
}

/// A fact of the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Evidence {
    /// The fact as a sentence.
    pub text: String,
    /// The nodes that it is about.
    pub nodes: Vec<String>,
    /// The position of the command that made it true, from 1.
    pub at: usize,
}

/// A chosen value, with the votes that choose it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Chosen {
    /// The slot. `None` if the protocol decides only one value.
    pub slot: Option<String>,
    /// The value.
    pub value: String,
    /// The ballot of these votes.
    pub ballot: String,
    /// The nodes that have voted.
    pub voters: Vec<String>,
    /// The position of the command that has chosen it, from 1.
    pub since: usize,
}

/// What a run has cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Cost {
    /// Messages to other nodes.
    pub messages: usize,
    /// Message delays: the length of the longest chain of messages in which each one caused the next.
    pub delays: usize,
    /// Disk syncs.
    pub syncs: usize,
}

/// A broken rule that the student can select. A mutant of the protocol follows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// The name of the mutant, such as `M2`.
    pub mutant: String,
    /// Its protocol.
    pub protocol: String,
    /// The wrong rule, as the mutant follows it.
    pub rule: String,
    /// The lines with which a script begins in which the mistake can be seen.
    pub head: Vec<String>,
    /// The stored run that shows the mistake, if only that run can show it.
    pub script: Option<String>,
}
