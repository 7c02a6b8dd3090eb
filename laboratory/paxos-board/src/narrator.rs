//! The narrator, which follows the events of a leader-based log and explains why the nodes act as they do.
//!
//! An explanation mentions only what the board has observed: delivered messages, votes and outputs. It claims cause and
//! effect (with the word "so") only if all the rules are correct, because a broken rule can do the right thing by
//! chance.

mod message;
mod reasons;

use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::{Ballot, Fact, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Happening, Loopback, Scriptable, SlotVoters};

use self::message::Message;
use crate::{
    Kind, Reply,
    application::{Application, parse_command},
    phrases::REJECTED_READ_PREFIX,
};

/// The history of a leader-based log, and the explanations for the current command. Values are stored as strings, so
/// that all protocols can share this code.
#[derive(Clone)]
pub(crate) struct Narrator {
    kind: Kind,
    loopback: Loopback,
    /// Whether all the protocol's rules are known to be correct.
    pub(crate) is_correct: bool,
    pub(crate) application: Application,
    /// Whether the nodes execute commands themselves, rather than leaving that to `application`.
    pub(crate) nodes_execute: bool,
    /// Whether leases are enabled. If so, a node also ignores probes for a while after it starts.
    pub(crate) has_leases: bool,
    /// Whether the replicas run with [`Tuning::receipts`](paxos_messages::Tuning::receipts), as real nodes do.
    pub(crate) has_receipts: bool,
    nodes: BTreeMap<NodeId, Incarnation>,
    /// The nodes that have lost their disks at any point in the run.
    lost_disks: NodeSet,
    /// The last vote that each node sent in each slot.
    last_votes: BTreeMap<(NodeId, Slot), Vote<String>>,
    /// For each leader with a pending read, the ballot and round of the heartbeats that check its leadership for that
    /// read.
    read_rounds: BTreeMap<NodeId, (Ballot, u64)>,
    /// Raft's replies to heartbeats, with their senders. They have to be remembered because they look the same as
    /// replies to new entries.
    raft_heartbeat_replies: BTreeSet<(NodeId, String)>,
    /// The slots for which the leader has received votes from a quorum.
    pub(crate) slots_with_quorum: BTreeSet<Slot>,
    trigger: Trigger,
    /// The slots and values that the receiver of the last message learned from its *mark*, the slot below which the
    /// sender reports that everything is chosen.
    learned_from_mark: Vec<(Slot, String)>,
    /// The explanations of what the current command caused.
    pub(crate) reasons: Vec<String>,
}

/// What a node has received and done since it last started.
#[derive(Clone, Default)]
struct Incarnation {
    /// The votes reported in the promises that the node has received, by promised ballot and slot.
    reported_votes: BTreeMap<(Ballot, Slot), BTreeSet<ReportedVote>>,
    /// The node's proposals in its latest ballot.
    proposals: BTreeMap<Slot, TrackedProposal>,
    /// The slot after the highest one that the node has delivered.
    next_to_deliver: u64,
    /// Whether the node has notified its application that it is the leader.
    is_serving: bool,
    followed_leader: Option<String>,
    /// Whether less than the minimum election timeout has passed since the node started or last heard from a leader.
    is_within_min_timeout: bool,
    /// The ballot and round number of the last heartbeat that the node sent.
    last_heartbeat: Option<(Ballot, u64)>,
}

#[derive(Clone)]
struct TrackedProposal {
    vote: Vote<String>,
    /// The nodes whose votes have reached the proposer.
    supporters: NodeSet,
}

/// A vote that `voter` reported in a promise. Reports are ordered by ballot first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ReportedVote {
    ballot: Ballot,
    value: String,
    voter: NodeId,
}

/// The input that a node is currently reacting to.
#[derive(Clone, PartialEq, Eq)]
enum Trigger {
    Message {
        from: NodeId,
        to: NodeId,
        text: String,
    },
    /// A client's request to propose this command.
    Command(String),
    /// A client's read with this number.
    Read(u64),
    Other,
}

impl Narrator {
    pub(crate) fn new(kind: Kind, loopback: Loopback) -> Self {
        Self {
            kind,
            loopback,
            is_correct: kind.broken_rule.is_none(),
            application: Application::default(),
            nodes_execute: false,
            has_leases: false,
            has_receipts: false,
            nodes: BTreeMap::new(),
            lost_disks: NodeSet::EMPTY,
            last_votes: BTreeMap::new(),
            read_rounds: BTreeMap::new(),
            raft_heartbeat_replies: BTreeSet::new(),
            slots_with_quorum: BTreeSet::new(),
            trigger: Trigger::Other,
            learned_from_mark: Vec::new(),
            reasons: Vec::new(),
        }
    }

    /// Handles one simulator event from the script command at `position`.
    pub(crate) fn observe<P: Scriptable>(&mut self, happening: Happening<'_, P>, voters: &SlotVoters, position: usize) {
        match happening {
            Happening::Sent(packet) => self.on_sent(packet.from, packet.to, Message::new(&packet.message.to_string())),
            Happening::Delivered(packet) => self.on_arrival(packet.from, packet.to, packet.message.to_string(), voters),
            Happening::Asked(node, request) => {
                let command = P::wanted(request).map(|value| value.to_string());
                self.on_request(node, command, P::read(request), position);
            }
            Happening::Told(node, output) => self.on_output(node, &output.to_string(), voters),
            Happening::TimerSet(node, timer) => {
                // The `Suspicion` timer runs for the minimum election timeout.
                self.incarnation_mut(node).is_within_min_timeout |= timer.to_string() == "Suspicion";
            }
            Happening::Fired(node, timer) => {
                let ends_min_timeout = ["Suspicion", "Election"].contains(&timer.to_string().as_str());
                self.incarnation_mut(node).is_within_min_timeout &= !ends_min_timeout;
                self.trigger = Trigger::Other;
            }
            Happening::Synced(_) | Happening::Restarted(..) => self.trigger = Trigger::Other,
            Happening::Crashed(node, _) => self.on_crash(node),
            Happening::Lost(node) => {
                self.last_votes.retain(|(voter, _), _| *voter != node);
                self.lost_disks.insert(node);
            }
            Happening::Fact(node, Fact::Opened { ballot }) => self.on_ballot_opened(node, *ballot),
            Happening::Fact(node, Fact::Proposed { slot, ballot, value, quorum }) => {
                self.on_proposal(node, *slot, Vote { ballot: *ballot, value: value.to_string() }, *quorum, voters);
            }
            Happening::Fact(node, Fact::Voted { slot, vote }) => {
                self.last_votes.insert((node, *slot), Vote { ballot: vote.ballot, value: vote.value.to_string() });
            }
            Happening::Fact(node, Fact::Learned { slot, value }) => {
                self.on_learned(node, *slot, &value.to_string(), voters);
            }
            Happening::Fact(node, Fact::Installed { upto: end_slot }) => {
                self.incarnation_mut(node).next_to_deliver = end_slot.0;
                self.application.install_snapshot(node, *end_slot);
            }
            Happening::Fact(node, Fact::Answered { read }) if !self.nodes_execute => {
                self.on_reply(node, Reply::Read { read: *read, value: self.application.text(node) });
            }
            _ => {}
        }
    }

    /// Adds the explanations that can be given only once a command has finished. `leaders` are the nodes that believe
    /// that they are the leader.
    pub(crate) fn finish_command(&mut self, leaders: NodeSet, voters: &SlotVoters, position: usize) {
        self.reasons.extend(self.explain_waiting(voters));
        self.reasons.extend(self.explain_ignored_pre_vote(leaders));

        self.trigger = Trigger::Other;
        self.read_rounds.retain(|node, _| self.application.pending_calls(*node).any(|call| call.is_read));

        for node in leaders {
            // A leader that is still taking over rejects requests with "no leader is known", which would confuse a
            // student, so give the real reason instead.
            if !self.is_serving(node)
                && let Some(call) = self.application.rejected_call(node, position)
            {
                call.failure = Some(format!("rejected: {node} is still taking over"));
                self.reasons.push(format!(
                    "{node} has been elected but is still taking over the log. It rejects {}.",
                    call.what
                ));
            }
        }
    }

    /// Passes a node's response to the application, and announces it if a client was waiting.
    pub(crate) fn on_reply(&mut self, node: NodeId, reply: Reply) {
        self.reasons.extend(self.application.on_reply(node, reply));
    }

    /// Whether `node` has notified its application that it is the leader.
    pub(crate) fn is_serving(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|incarnation| incarnation.is_serving)
    }

    /// Describes what a message does, as a phrase that follows the sender's name. Returns `None` if the general
    /// description for its kind is enough.
    pub(crate) fn describe_message(&self, text: &str) -> Option<String> {
        let message = Message::new(text);
        if !self.is_for_read(message) {
            message.describe()
        } else if message.is_heartbeat() || message.kind() == "Question" {
            Some("checks that it is still the leader before serving a read".to_owned())
        } else {
            Some("confirms the leadership so that a read can be served".to_owned())
        }
    }

    /// Whether a message is a heartbeat or a reply to one, and no read is waiting for it.
    pub(crate) fn is_routine(&self, from: NodeId, text: &str) -> bool {
        let message = Message::new(text);
        let is_reply = message.kind() == "Alive" || self.raft_heartbeat_replies.contains(&(from, text.to_owned()));
        (message.is_heartbeat() || is_reply) && !self.is_for_read(message)
    }

    /// Whether `message` is part of the leadership check that precedes a read.
    fn is_for_read(&self, message: Message<'_>) -> bool {
        ["Question", "Confirm"].contains(&message.kind())
            || message.round().is_some_and(|round| self.read_rounds.values().any(|pending| *pending == round))
    }

    fn incarnation_mut(&mut self, node: NodeId) -> &mut Incarnation {
        self.nodes.entry(node).or_default()
    }

    /// Forgets the node's proposals from lower ballots.
    fn on_ballot_opened(&mut self, node: NodeId, ballot: Ballot) {
        self.incarnation_mut(node).proposals.retain(|_, proposal| proposal.vote.ballot >= ballot);
    }

    fn on_crash(&mut self, node: NodeId) {
        self.nodes.remove(&node);
        self.application.on_crash(node);
    }

    /// Records a client's request, which is a `command`, a `read` or neither.
    fn on_request(&mut self, node: NodeId, command: Option<String>, read: Option<u64>, position: usize) {
        // A node that executes commands itself responds only to numbered ones, such as `A1:x`.
        let command_to_track =
            command.clone().filter(|command| !self.nodes_execute || parse_command(command).is_some());
        if let Some(request) = command_to_track.or_else(|| read.map(|read| format!("read {read}"))) {
            self.application.record_call(node, request, read.is_some(), position);
        }

        self.trigger = match (command, read) {
            (Some(command), _) => Trigger::Command(command),
            (None, Some(read)) => Trigger::Read(read),
            (None, None) => Trigger::Other,
        };
    }

    fn on_sent(&mut self, from: NodeId, to: NodeId, message: Message<'_>) {
        // A new round of heartbeats that starts while a read is pending is the leadership check for that read.
        if message.is_heartbeat()
            && let Some((ballot, number)) = message.round()
        {
            let previous = self.incarnation_mut(from).last_heartbeat.replace((ballot, number));
            let previous_number = previous.map_or(0, |(_, number)| number);
            if number > previous_number && self.application.pending_calls(from).any(|call| call.is_read) {
                self.read_rounds.insert(from, (ballot, number));
            }
        }

        if let Some(reason) = self.explain_send(from, to, message)
            && !self.reasons.contains(&reason)
        {
            self.reasons.push(reason);
        }

        let is_after_heartbeat =
            matches!(&self.trigger, Trigger::Message { from, text, .. } if self.is_routine(*from, text));
        match message.kind() {
            // After one of these replies, the incoming message has no further consequences.
            "Refused" | "Willing" => self.trigger = Trigger::Other,
            "Appended" if is_after_heartbeat => {
                self.raft_heartbeat_replies.insert((from, message.text.to_owned()));
            }
            _ => {}
        }
    }

    fn on_arrival(&mut self, from: NodeId, to: NodeId, text: String, voters: &SlotVoters) {
        let message = Message::new(&text);
        let receiver = self.nodes.entry(to).or_default();

        // Remember the votes that a promise reports.
        if message.kind() == "Promise"
            && let Some(ballot) = message.ballot()
        {
            for (slot, vote) in message.reported_votes() {
                let report = ReportedVote { ballot: vote.ballot, value: vote.value, voter: from };
                receiver.reported_votes.entry((ballot, slot)).or_default().insert(report);
            }
        }

        // Count the votes for the receiver's proposals.
        for slot in message.voted_slots() {
            if let Some(TrackedProposal { vote, supporters }) = receiver.proposals.get_mut(&slot)
                && Some(vote.ballot) == message.ballot()
            {
                supporters.insert(from);
                if voters.is_quorum(slot, vote.ballot, *supporters) {
                    self.slots_with_quorum.insert(slot);
                }
            }
        }

        // A node's message to itself can arrive in the middle of the step that sends it. It mustn't replace that step's
        // trigger.
        let is_immediate_loopback = from == to && self.loopback == Loopback::AtOnce;
        if !is_immediate_loopback || self.trigger == Trigger::Other {
            self.trigger = Trigger::Message { from, to, text };
            self.learned_from_mark.clear();
            self.reasons.extend(self.explain_late_promise());
        }
    }

    /// Interprets an output that `node` delivered to its application: a change of leader or a rejected request.
    fn on_output(&mut self, node: NodeId, output: &str, voters: &SlotVoters) {
        if output.ends_with(": busy, try again") {
            self.reasons.extend(self.explain_busy(node, voters));
        }

        if ["leads in ", "follows ", "knows no leader"].iter().any(|prefix| output.starts_with(prefix)) {
            self.incarnation_mut(node).is_serving = output.starts_with("leads");
            self.incarnation_mut(node).followed_leader = output.strip_prefix("follows ").map(str::to_owned);
        }

        let rejection = output.strip_prefix("refuses ").or_else(|| output.strip_prefix(REJECTED_READ_PREFIX));
        if let Some((request, reason)) = rejection.and_then(|text| text.rsplit_once(": "))
            && let Some(call) = self.application.pending_calls(node).filter(|call| call.what == request).last()
        {
            call.failure = Some(format!("rejected: {reason}"));
        }
    }

    fn on_proposal(&mut self, node: NodeId, slot: Slot, proposal: Vote<String>, quorum: NodeSet, voters: &SlotVoters) {
        // A leader retransmits its proposals, so explain only the new ones.
        let is_new = self.incarnation_mut(node).proposals.get(&slot).is_none_or(|previous| previous.vote != proposal);
        if is_new {
            self.reasons.extend(self.explain_proposal(node, slot, &proposal, quorum, voters));
            let tracked = TrackedProposal { vote: proposal, supporters: NodeSet::EMPTY };
            self.incarnation_mut(node).proposals.insert(slot, tracked);
        }
    }

    /// Explains how `node` learned `value`, and executes it in the node's copy of the application.
    fn on_learned(&mut self, node: NodeId, slot: Slot, value: &str, voters: &SlotVoters) {
        let incarnation = self.incarnation_mut(node);
        incarnation.next_to_deliver = incarnation.next_to_deliver.max(slot.next().0);

        if self.can_learn_from_mark(node, slot, value) {
            // Keep a single sentence for all the slots learned from this mark, because one per slot would crowd out the
            // other explanations.
            let outdated_reason = self.explain_learning_from_mark(node);
            self.learned_from_mark.push((slot, value.to_owned()));
            self.reasons.retain(|reason| Some(reason) != outdated_reason.as_ref());
            self.reasons.extend(self.explain_learning_from_mark(node));
        } else {
            self.reasons.extend(self.explain_learning(node, slot, value, voters));
        }

        // If a rule is broken, a node that executes commands itself might fail to skip a duplicate.
        if self.is_correct || !self.nodes_execute {
            self.reasons.extend(self.application.explain_skip(node, slot, value));
        }

        let response = self.application.execute_delivered(node, slot, value);
        if !self.nodes_execute
            && let Some(response) = response
        {
            self.on_reply(node, Reply::Command { command: value.to_owned(), answer: response });
        }
    }
}
