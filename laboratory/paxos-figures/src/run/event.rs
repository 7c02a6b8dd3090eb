//! Extracts the events that a figure can show from a run. They are parsed from the trace that `paxos run` prints, so
//! this crate doesn't depend on any protocol's types.

use std::collections::BTreeMap;

use paxos_board::{Chosen, View};

use super::starts_with_words;

/// Something that happens in a run and that a figure can show, such as a vote or the arrival of a message.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    /// The index of the command that caused this event, counting from 0.
    pub(crate) step: usize,
    /// The node at which the event happens, or an empty string if it concerns the whole cluster.
    pub(crate) node: String,
    /// The other node involved, if any: the sender of the message that arrives or that `node` replies to. For
    /// [`EventKind::Sent`], this is the first receiver.
    pub(crate) peer: String,
    pub(crate) kind: EventKind,
    /// For a promise or vote, whether a later crash destroys its record before it is synced.
    pub(crate) is_lost_in_crash: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum EventKind {
    /// A node makes a promise. `reply` is the text that follows the ballot in its `Promise` message, or `None` if that
    /// message is never sent.
    Promise { ballot: String, reply: Option<String> },
    /// A node writes a vote to its disk.
    Vote { ballot: String, value: String },
    /// A node sends `Refused` for this ballot.
    Refusal { ballot: String },
    /// A node learns a value.
    Learned { value: String },
    /// A node sends a message. A broadcast is a single event.
    Sent { text: String, to: Vec<String> },
    /// A message reaches its receiver, or is lost on the way.
    Delivery { text: String, is_lost: bool },
    /// A value is chosen. `is_conflicting` is set if a different value is also chosen in the same slot.
    Chosen { chosen: Chosen, is_conflicting: bool },
    /// Any other event, with its description.
    Other(String),
}

impl Event {
    /// Describes the event without naming its nodes, as in `promises b1.3`.
    pub(crate) fn description(&self) -> String {
        match &self.kind {
            EventKind::Promise { ballot, .. } => format!("promises {ballot}"),
            EventKind::Vote { ballot, value } => format!("votes {value} in {ballot}"),
            EventKind::Refusal { ballot } => format!("refuses {ballot}"),
            EventKind::Learned { value } => format!("learns {value}"),
            EventKind::Chosen { chosen, .. } => format!("chosen {}", chosen.value),
            EventKind::Sent { text, .. } => format!("sends {text}"),
            EventKind::Delivery { text, .. } | EventKind::Other(text) => text.clone(),
        }
    }

    /// Describes the event with its nodes, as in `n2 promises b1.3` or `n1 to n2 Prepare b1.1`.
    pub(crate) fn name(&self) -> String {
        let sender_prefix = if self.is_delivery() { format!("{} to ", self.peer) } else { String::new() };
        format!("{sender_prefix}{} {}", self.node, self.description()).trim().to_owned()
    }

    /// Whether `name`, as written in a plan, refers to this event. It may give only the first words, with or without
    /// the nodes.
    pub(crate) fn matches(&self, name: &str) -> bool {
        starts_with_words(&self.name(), name) || starts_with_words(&self.description(), name)
    }

    pub(crate) const fn is_delivery(&self) -> bool {
        matches!(self.kind, EventKind::Delivery { .. })
    }

    pub(crate) const fn is_lost(&self) -> bool {
        matches!(self.kind, EventKind::Delivery { is_lost: true, .. })
    }

    pub(crate) const fn is_send(&self) -> bool {
        matches!(self.kind, EventKind::Sent { .. })
    }

    /// Whether the two events can be drawn as a group. They must have the same description, and either happen at
    /// different nodes with the same peer, or be messages from different senders to the same node.
    pub(crate) fn can_group_with(&self, other: &Self) -> bool {
        let same_node = self.node == other.node;
        let same_peer = self.peer == other.peer;
        self.description() == other.description() && same_node != same_peer && (same_peer || self.is_delivery())
    }

    /// Whether the two events have a node in common, in which case their order matters.
    pub(super) fn shares_node_with(&self, other: &Self) -> bool {
        let other_involves = |node: &String| other.node == *node || (other.is_delivery() && other.peer == *node);
        other_involves(&self.node) || (self.is_delivery() && other_involves(&self.peer))
    }
}

/// Collects the events of a run, one command at a time.
#[derive(Default)]
pub(super) struct EventReader {
    pub(super) events: Vec<Event>,
    /// The index of the current command.
    step: usize,
    /// For each ballot, the last node that sent `Prepare` or `Accept` in it. The ballot itself isn't enough, because a
    /// deliberately broken protocol may use ballots that don't identify a node.
    proposers: BTreeMap<String, String>,
}

impl EventReader {
    /// Records the events of one command, given the state of the cluster before and after it.
    pub(super) fn read_command(&mut self, command: &str, before: &View, after: &View) {
        self.record_command(command, before, after);
        for effect in &after.effects {
            self.read_effect(effect);
        }
        self.record_ignored_probes();
        self.record_decisions(after);

        self.step += 1;
    }

    /// Records the event that the command itself represents, as opposed to its effects.
    fn record_command(&mut self, command: &str, before: &View, after: &View) {
        match command.split(' ').collect::<Vec<_>>()[..] {
            // The trace of these commands doesn't mention the delivered message again.
            ["deliver" | "duplicate", _, ..] => {
                for message in after.moved.iter().filter(|message| !message.is_lost) {
                    self.record_delivery(&message.from, &message.to, &message.text, false);
                }
            }
            // Clients don't request elections. In a script, this request stands in for a timeout.
            ["request", node, "campaign"] => self.record_other(node, "starts an election"),
            ["request", node, "propose", value] => self.record_other(node, &format!("client asks for {value}")),
            ["request", node, "read", number] => self.record_other(node, &format!("read {number} begins")),
            ["fire", node, timer] => self.record_other(node, &format!("timer {timer} fires")),
            // Each direction is cut by a separate command, but the figure shows only one event.
            ["cut", from, to] if from < to => self.record_other("", &format!("link between {from} and {to} is cut")),
            ["crash", node] => self.record_crash(node, before),
            // A crash that is immediately followed by a restart becomes a single event.
            ["restart", node] => {
                match self.events.last_mut().filter(|previous| previous.node == node && previous.matches("crashes")) {
                    Some(crash) => crash.kind = EventKind::Other("crashes, restarts".to_owned()),
                    None => self.record_other(node, "restarts"),
                }
            }
            _ => {}
        }
    }

    /// Records each value that became chosen during the current command.
    fn record_decisions(&mut self, after: &View) {
        let decisions = after.chosen.as_deref().unwrap_or_default();
        let command_number = self.step + 1;

        for chosen in decisions.iter().filter(|chosen| chosen.since == command_number) {
            let is_conflicting = decisions.iter().any(|other| other.slot == chosen.slot && other.value != chosen.value);
            self.record("", "", EventKind::Chosen { chosen: chosen.clone(), is_conflicting });

            // Move the new event directly after the deciding vote. That vote makes the value chosen, even if the same
            // command also delivers the reply.
            let vote_name = format!("votes {} in {}", chosen.value, chosen.ballot);
            let is_deciding_vote = |event: &Event| event.step == self.step && event.matches(&vote_name);
            if let Some(vote_index) = self.events.iter().rposition(is_deciding_vote) {
                self.events[vote_index + 1..].rotate_right(1);
            }
        }
    }

    /// Adds an event for each node that ignored a `Probe` in this step. Such a node leaves nothing in the trace, but
    /// the figure has to show that it stays silent.
    fn record_ignored_probes(&mut self) {
        let current_events = || self.events.iter().filter(|event| event.step == self.step);
        let probes = current_events().filter(|event| event.matches("Probe") && event.is_delivery() && !event.is_lost());
        let is_silent =
            |node: &String| !current_events().any(|event| event.node == *node && event.matches("sends Willing"));

        let silent_nodes: Vec<_> = probes.map(|event| event.node.clone()).filter(is_silent).collect();
        for node in silent_nodes {
            self.record_other(&node, "does not answer");
        }
    }

    /// Parses one line of the trace, and records the event that it describes.
    fn read_effect(&mut self, line: &str) {
        // A line has a keyword and a subject, such as `n1 → n2`. If there is a message, it follows after two spaces.
        let (keyword, text) = line.split_once(' ').map(|(word, rest)| (word, rest.trim())).unwrap_or_default();
        let (subject, message) = text.split_once("  ").unwrap_or((text, ""));

        match (keyword, &subject.split(' ').collect::<Vec<_>>()[..]) {
            ("lost", [from, "→", to]) => self.record_delivery(from, to, message, true),
            (_, [to, "←", from]) if to != from => self.record_delivery(from, to, message, false),
            (_, [from, "→", to @ ..]) => self.record_send(from, to, message),
            ("disk", [node, "writes", "Promised", ballot]) => _ = self.find_or_add_promise(node, ballot),
            ("disk", [node, "writes", "Accepted", ballot, .., value]) => {
                let vote = EventKind::Vote { ballot: (*ballot).to_owned(), value: (*value).to_owned() };
                self.record_reply(node, ballot, vote);
            }
            ("output", [node, "learned", value]) => {
                self.record(node, "", EventKind::Learned { value: (*value).to_owned() });
            }
            ("output", [node, slot, "is", value]) => self.record_other(node, &format!("executes {value} in {slot}")),
            ("output", [node, output @ ..]) => self.record_other(node, &output.join(" ")),
            ("violates", [invariant]) => self.record_other("", &format!("violates {invariant}")),
            _ => {}
        }

        if keyword == "output" {
            self.move_output_before_sends();
        }
    }

    /// Moves the latest event, which is an output, in front of the messages that its node sent in the same step. The
    /// trace lists the messages first, but a reader expects the cause first: a node learns a value, and then sends
    /// `Learn`.
    fn move_output_before_sends(&mut self) {
        let Some((output, earlier_events)) = self.events.split_last() else { return };
        let is_simultaneous_send =
            |event: &&Event| event.is_send() && event.step == output.step && event.node == output.node;
        let send_count = earlier_events.iter().rev().take_while(is_simultaneous_send).count();

        let first_send = earlier_events.len() - send_count;
        self.events[first_send..].rotate_right(1);
    }

    /// Records that `node` sends `message`, along with the promise or refusal that the message implies.
    fn record_send(&mut self, node: &str, to: &[&str], message: &str) {
        match message.split(' ').collect::<Vec<_>>()[..] {
            ["Prepare" | "Accept", ballot, ..] => _ = self.proposers.insert(ballot.to_owned(), node.to_owned()),
            ["Promise", ballot, ref rest @ ..] => {
                if let EventKind::Promise { reply, .. } = &mut self.find_or_add_promise(node, ballot).kind {
                    *reply = Some(rest.join(" "));
                }
            }
            ["Refused", ballot, "for", _] => {
                self.record_reply(node, ballot, EventKind::Refusal { ballot: ballot.to_owned() });
            }
            _ => {}
        }

        let text = strip_initial_fields(message);
        let receivers = to.iter().map(|&receiver| receiver.to_owned());

        // The trace may split a broadcast over several lines, which are merged into one event.
        let previous_event = self.events.last_mut().filter(|event| event.step == self.step && event.node == node);
        match previous_event.map(|event| &mut event.kind) {
            Some(EventKind::Sent { text: previous_text, to: previous_receivers }) if *previous_text == text => {
                previous_receivers.extend(receivers);
            }
            _ => self.record(node, to[0], EventKind::Sent { text, to: receivers.collect() }),
        }
    }

    /// Returns the event for a node's promise, and adds it if necessary. The disk record and the `Promise` message
    /// share one event.
    fn find_or_add_promise(&mut self, node: &str, ballot: &str) -> &mut Event {
        let name = format!("{node} promises {ballot}");
        let proposer = self.proposers.get(ballot);
        let is_this_promise =
            |event: &Event| event.name() == name && Some(&event.peer) == proposer && !event.is_lost_in_crash;

        let index = self.events.iter().position(is_this_promise).unwrap_or_else(|| {
            self.record_reply(node, ballot, EventKind::Promise { ballot: ballot.to_owned(), reply: None });
            self.events.len() - 1
        });
        &mut self.events[index]
    }

    /// Records a crash, and flags the node's promises and votes that hadn't been synced yet.
    fn record_crash(&mut self, node: &str, before: &View) {
        let disk = before.nodes.iter().filter(|member| member.name == node).flat_map(|member| &member.disk);
        let unsynced: Vec<&String> = disk.filter(|record| !record.synced).map(|record| &record.text).collect();

        for event in self.events.iter_mut().filter(|event| event.node == node) {
            event.is_lost_in_crash |= match &event.kind {
                EventKind::Promise { ballot, .. } => unsynced.contains(&&format!("Promised {ballot}")),
                EventKind::Vote { ballot, value } => unsynced.contains(&&format!("Accepted {ballot} {value}")),
                _ => false,
            };
        }

        self.record_other(node, "crashes");
    }

    fn record_delivery(&mut self, from: &str, to: &str, text: &str, is_lost: bool) {
        self.record(to, from, EventKind::Delivery { text: strip_initial_fields(text), is_lost });
    }

    /// Records a node's reply to the proposer of `ballot`.
    fn record_reply(&mut self, node: &str, ballot: &str, kind: EventKind) {
        let proposer = self.proposers.get(ballot).cloned().unwrap_or_default();
        self.record(node, &proposer, kind);
    }

    fn record_other(&mut self, node: &str, text: &str) {
        self.record(node, "", EventKind::Other(text.to_owned()));
    }

    fn record(&mut self, node: &str, peer: &str, kind: EventKind) {
        let node = node.to_owned();
        let peer = peer.to_owned();
        self.events.push(Event { step: self.step, node, peer, kind, is_lost_in_crash: false });
    }
}

/// Removes the fields of a message that still have their initial values, which mean nothing in these short runs.
fn strip_initial_fields(message: &str) -> String {
    let initial_fields = [" round 0", ", chosen below s0", ", everywhere s0"];
    initial_fields.iter().fold(message.to_owned(), |text, field| text.replace(field, ""))
}
