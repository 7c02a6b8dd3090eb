//! Follows a log with a leader, and says why its nodes do what they do.
//!
//! A reason names only what the board has seen: messages that have arrived, votes and outputs. It says "so" only if all
//! rules are correct, because a wrong rule can do the right thing by chance.

mod message;
mod reasons;

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{Ballot, Fact, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Happening, Loopback, Scriptable, SlotVoters};

use self::message::Message;
use crate::{
    Kind, Reply,
    application::{Application, numbered},
    words::REJECTED_READ,
};

/// What has happened in a log with a leader. Values are text here, so that all protocols share this code.
#[derive(Clone)]
pub(crate) struct Story {
    kind: Kind,
    loopback: Loopback,
    /// Whether all rules are known to be correct.
    pub(crate) is_correct: bool,
    pub(crate) application: Application,
    /// Whether the nodes execute the commands themselves.
    pub(crate) nodes_execute: bool,
    /// With leases, a node also ignores probes after its start.
    pub(crate) has_leases: bool,
    nodes: BTreeMap<NodeId, Life>,
    /// The nodes that have ever lost their disk.
    lost: NodeSet,
    /// The last vote that each node has sent in each slot.
    votes: BTreeMap<(NodeId, Slot), Vote<String>>,
    /// The ballot and the round of the heartbeats with which a leader asks for a read, while this read waits.
    questions: BTreeMap<NodeId, (Ballot, u64)>,
    /// The answers of Raft to heartbeats, with their senders. They look like its answers to entries.
    routine: BTreeSet<(NodeId, String)>,
    /// The slots whose leader has received the votes of a quorum.
    pub(crate) counted: BTreeSet<Slot>,
    cause: Cause,
    /// The slots and values that the receiver of the last message has learned from its mark.
    marked: Vec<(Slot, String)>,
    /// The reasons for what the current command has caused.
    pub(crate) reasons: Vec<String>,
}

/// What a node has received and done since its last start.
#[derive(Clone, Default)]
struct Life {
    /// The votes that promises have reported, by the ballot of the promise and the slot.
    reports: BTreeMap<(Ballot, Slot), BTreeSet<Report>>,
    /// The proposals of its last ballot, and the nodes whose votes for them have arrived.
    proposals: BTreeMap<Slot, (Vote<String>, NodeSet)>,
    /// The slot after the highest one that it has delivered.
    delivered: u64,
    /// Whether it has reported to its application that it leads.
    serves: bool,
    /// The leader that it follows.
    follows: Option<String>,
    /// Whether the shortest election timeout has not passed since the last message of a leader, or since its start.
    is_patient: bool,
    /// The ballot and the round of its last heartbeat.
    round: Option<(Ballot, u64)>,
}

/// The ballot and the value of a vote, and the node whose promise has reported it.
type Report = (Ballot, String, NodeId);

/// What the current step of a node reacts to.
#[derive(Clone, PartialEq, Eq)]
enum Cause {
    Message { from: NodeId, to: NodeId, text: String },
    Command(String),
    Read(u64),
    Other,
}

impl Story {
    pub(crate) fn new(kind: Kind, loopback: Loopback) -> Self {
        Self {
            kind,
            loopback,
            is_correct: kind.broken_rule.is_none(),
            application: Application::default(),
            nodes_execute: false,
            has_leases: false,
            nodes: BTreeMap::new(),
            lost: NodeSet::EMPTY,
            votes: BTreeMap::new(),
            questions: BTreeMap::new(),
            routine: BTreeSet::new(),
            counted: BTreeSet::new(),
            cause: Cause::Other,
            marked: Vec::new(),
            reasons: Vec::new(),
        }
    }

    /// Receives an event of the command at the position `at`.
    pub(crate) fn see<P: Scriptable>(&mut self, happening: Happening<'_, P>, voters: &SlotVoters, at: usize) {
        match happening {
            Happening::Sent(packet) => self.sent(packet.from, packet.to, Message(&packet.message.to_string())),
            Happening::Delivered(packet) => self.arrived(packet.from, packet.to, packet.message.to_string(), voters),
            Happening::Asked(node, request) => {
                self.asked(node, P::wanted(request).map(|value| value.to_string()), P::read(request), at);
            }
            Happening::Told(node, output) => self.told(node, &output.to_string(), voters),
            Happening::TimerSet(node, timer) => self.node(node).is_patient |= timer.to_string() == "Suspicion",
            Happening::Fired(node, timer) => {
                self.node(node).is_patient &= !["Suspicion", "Election"].contains(&timer.to_string().as_str());
                self.cause = Cause::Other;
            }
            Happening::Synced(_) | Happening::Restarted(..) => self.cause = Cause::Other,
            Happening::Crashed(node, _) => self.crashed(node),
            Happening::Lost(node) => {
                self.votes.retain(|(voter, _), _| *voter != node);
                self.lost.insert(node);
            }
            Happening::Fact(node, Fact::Opened { ballot }) => self.opened(node, *ballot),
            Happening::Fact(node, Fact::Proposed { slot, ballot, value, quorum }) => {
                self.proposed(node, *slot, Vote { ballot: *ballot, value: value.to_string() }, *quorum, voters);
            }
            Happening::Fact(node, Fact::Voted { slot, vote }) => {
                self.votes.insert((node, *slot), Vote { ballot: vote.ballot, value: vote.value.to_string() });
            }
            Happening::Fact(node, Fact::Learned { slot, value }) => {
                self.delivered(node, *slot, &value.to_string(), voters);
            }
            Happening::Fact(node, Fact::Installed { upto }) => {
                self.node(node).delivered = upto.0;
                self.application.install(node, *upto);
            }
            Happening::Fact(node, Fact::Answered { read }) if !self.nodes_execute => {
                self.reply(node, Reply::Read { read: *read, value: self.application.text(node) });
            }
            _ => {}
        }
    }

    /// Ends a command. `leaders` are the nodes that believe that they lead.
    pub(crate) fn end(&mut self, leaders: NodeSet, voters: &SlotVoters, at: usize) {
        self.reasons.extend(self.why_it_waits(voters));
        self.reasons.extend(self.why_it_ignores(leaders));
        self.cause = Cause::Other;
        self.questions.retain(|node, _| self.application.waiting(*node).any(|call| call.is_read));
        for node in leaders {
            // The refusal of such a node says that no leader is known, which a student cannot understand.
            if !self.serves(node)
                && let Some(call) = self.application.refused(node, at)
            {
                call.failure = Some(format!("rejected: {node} is still taking over"));
                self.reasons.push(format!(
                    "{node} has been elected but is still taking over the log. It rejects {}.",
                    call.what
                ));
            }
        }
    }

    pub(crate) fn reply(&mut self, node: NodeId, reply: Reply) {
        self.reasons.extend(self.application.reply(node, reply));
    }

    /// Whether the node has reported to its application that it leads.
    pub(crate) fn serves(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|life| life.serves)
    }

    /// What a message does, without its sender. `None` if its kind says everything.
    pub(crate) fn meaning(&self, text: &str) -> Option<String> {
        match Message(text) {
            message if !self.is_for_read(message) => message.meaning(),
            message if message.is_heartbeat() || message.kind() == "Question" => {
                Some("checks that it is still the leader before serving a read".to_owned())
            }
            _ => Some("confirms the leadership so that a read can be served".to_owned()),
        }
    }

    /// Whether a message is a heartbeat or its answer, and no read waits for it.
    pub(crate) fn is_routine(&self, from: NodeId, text: &str) -> bool {
        let message = Message(text);
        let is_answer = message.kind() == "Alive" || self.routine.contains(&(from, text.to_owned()));
        (message.is_heartbeat() || is_answer) && !self.is_for_read(message)
    }

    fn is_for_read(&self, message: Message<'_>) -> bool {
        ["Question", "Confirm"].contains(&message.kind())
            || message.round().is_some_and(|it| self.questions.values().any(|round| *round == it))
    }

    fn node(&mut self, node: NodeId) -> &mut Life {
        self.nodes.entry(node).or_default()
    }

    fn opened(&mut self, node: NodeId, ballot: Ballot) {
        self.node(node).proposals.retain(|_, (vote, _)| ballot <= vote.ballot);
    }

    fn crashed(&mut self, node: NodeId) {
        self.nodes.remove(&node);
        self.application.crash(node);
    }

    fn asked(&mut self, node: NodeId, command: Option<String>, read: Option<u64>, at: usize) {
        // A node that executes the commands answers only those with the number of a client.
        let answered = command.clone().filter(|command| !self.nodes_execute || numbered(command).is_some());
        if let Some(what) = answered.or_else(|| read.map(|read| format!("read {read}"))) {
            self.application.call(node, what, read.is_some(), at);
        }
        self.cause = command.map(Cause::Command).or(read.map(Cause::Read)).unwrap_or(Cause::Other);
    }

    fn sent(&mut self, from: NodeId, to: NodeId, message: Message<'_>) {
        if let Some(round) = message.round().filter(|_| message.is_heartbeat()) {
            let before = self.node(from).round.replace(round).map_or(0, |(_, number)| number);
            if before < round.1 && self.application.waiting(from).any(|call| call.is_read) {
                self.questions.insert(from, round);
            }
        }
        let reason = self.why_it_sends(from, to, message);
        self.reasons.extend(reason.filter(|reason| !self.reasons.contains(reason)));
        let is_after_heartbeat =
            matches!(&self.cause, Cause::Message { from, text, .. } if self.is_routine(*from, text));
        match message.kind() {
            "Refused" | "Willing" => self.cause = Cause::Other, // the answered message causes nothing else
            "Appended" if is_after_heartbeat => _ = self.routine.insert((from, message.0.to_owned())),
            _ => {}
        }
    }

    fn arrived(&mut self, from: NodeId, to: NodeId, text: String, voters: &SlotVoters) {
        let (message, life) = (Message(&text), self.nodes.entry(to).or_default());
        if let Some(ballot) = message.ballot().filter(|_| message.kind() == "Promise") {
            for (slot, vote) in message.reports() {
                life.reports.entry((ballot, slot)).or_default().insert((vote.ballot, vote.value, from));
            }
        }
        for slot in message.voted() {
            if let Some((vote, nodes)) =
                life.proposals.get_mut(&slot).filter(|it| Some(it.0.ballot) == message.ballot())
            {
                nodes.insert(from);
                self.counted.extend(voters.is_quorum(slot, vote.ballot, *nodes).then_some(slot));
            }
        }
        // A message of a node to itself can arrive in the middle of the step that sends it.
        if from != to || self.loopback != Loopback::AtOnce || self.cause == Cause::Other {
            self.cause = Cause::Message { from, to, text };
            self.marked.clear();
            self.reasons.extend(self.why_it_is_late());
        }
    }

    fn told(&mut self, node: NodeId, output: &str, voters: &SlotVoters) {
        if output.ends_with(": busy, try again") {
            self.reasons.extend(self.why_it_is_busy(node, voters));
        }
        if ["leads in ", "follows ", "knows no leader"].iter().any(|start| output.starts_with(start)) {
            self.node(node).serves = output.starts_with("leads");
            self.node(node).follows = output.strip_prefix("follows ").map(str::to_owned);
        }
        let refusal = output.strip_prefix("refuses ").or_else(|| output.strip_prefix(REJECTED_READ));
        if let Some((what, why)) = refusal.and_then(|refusal| refusal.rsplit_once(": "))
            && let Some(call) = self.application.waiting(node).filter(|call| call.what == what).last()
        {
            call.failure = Some(format!("rejected: {why}"));
        }
    }

    fn proposed(&mut self, node: NodeId, slot: Slot, vote: Vote<String>, quorum: NodeSet, voters: &SlotVoters) {
        // A leader repeats its proposals.
        if self.node(node).proposals.get(&slot).is_none_or(|(known, _)| *known != vote) {
            self.reasons.extend(self.why_it_proposes(node, slot, &vote, quorum, voters));
            self.node(node).proposals.insert(slot, (vote, NodeSet::EMPTY));
        }
    }

    fn delivered(&mut self, node: NodeId, slot: Slot, value: &str, voters: &SlotVoters) {
        let life = self.node(node);
        life.delivered = life.delivered.max(slot.next().0);
        if self.learns_from_mark(node, slot, value) {
            // One sentence names all these slots. A sentence for each would hide the other reasons.
            let earlier = self.why_it_learns_marked(node);
            self.marked.push((slot, value.to_owned()));
            self.reasons.retain(|reason| Some(reason) != earlier.as_ref());
            self.reasons.extend(self.why_it_learns_marked(node));
        } else {
            self.reasons.extend(self.why_it_learns(node, slot, value, voters));
        }
        if self.is_correct || !self.nodes_execute {
            self.reasons.extend(self.application.why_it_skips(node, slot, value));
        }
        if let Some(answer) = self.application.deliver(node, slot, value).filter(|_| !self.nodes_execute) {
            self.reply(node, Reply::Command { command: value.to_owned(), answer });
        }
    }
}
