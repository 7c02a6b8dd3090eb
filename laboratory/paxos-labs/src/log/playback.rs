//! Plays one run with a student's rules, and detects whether it harms a client. A run is a list of script commands,
//! which are applied one at a time to a simulated cluster (a [`World`]).

use std::collections::BTreeMap;

use paxos_lab_log::{Cluster, Command, Entry, Node, Numbered, Output, Request, Rules};
use paxos_messages::{
    Observed as _, Slot,
    multi::{Output as LogOutput, Refusal, Request as LogRequest},
};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{
    Choice, Happening, Header,
    Invariant::{self, Agreement, FreshReads, LogsArePrefixes, OnlyChosenIsLearned, Validity},
    Packet, Script, World,
};

use super::harness::{Impact, Lab, Mistake, MistakeLog, describe_value, describe_vote};
use crate::diagnostics::{format_node_set, note_rule_call};

/// The invariants that clients rely on. The others are steps in one particular proof, which a correct answer doesn't
/// have to follow.
pub(super) const REQUIRED_INVARIANTS: [Invariant; 5] =
    [Agreement, Validity, OnlyChosenIsLearned, LogsArePrefixes, FreshReads];

/// A healthy cluster has finished all its work after this many heartbeats.
const MAX_HEARTBEATS: usize = 8;

/// What went wrong for a client in a run.
#[derive(Clone, Debug)]
pub(super) struct Harm {
    /// The explanation that the student sees.
    pub(super) explanation: String,
    /// The invariant that the run violates, if any.
    pub(super) invariant: Option<Invariant>,
    /// Whether the client is only kept waiting, as opposed to getting an incorrect result.
    pub(super) is_waiting: bool,
    /// The final commands to append to the run, after which the client is still waiting.
    pub(super) ending: Vec<String>,
}

/// A run in progress.
pub(super) struct Playback {
    pub(super) header: Header,
    pub(super) world: World<Node>,
    /// The commands applied so far, leaving out those that weren't possible.
    pub(super) commands: Vec<String>,
    pub(super) harm: Option<Harm>,
    /// The mistakes that the rules have made so far.
    pub(super) mistakes: Vec<Mistake>,
    /// Collects the mistakes in the current step.
    mistake_log: MistakeLog,
    /// The reads that have been neither served nor rejected, each with the slots that had been executed when it
    /// started.
    pending_reads: BTreeMap<(NodeId, u64), Vec<(Slot, Entry)>>,
}

/// Creates the cluster that `header` describes, with rules that report their mistakes to `mistake_log`.
pub(super) fn new_world(lab: &Lab, rules: &Rules, header: &Header, mistake_log: &MistakeLog) -> World<Node> {
    let cluster = Cluster::of(header).expect("the grader's own clusters are valid");
    World::new(header.setting(), |id| Node::new(id, cluster, (lab.instrument)(rules.clone(), mistake_log.for_node(id))))
}

/// Formats the script command that applies `verb`, such as `deliver`, to a message in flight.
pub(super) fn packet_command(verb: &str, Packet { from, to, message }: &Packet<paxos_lab_log::Message>) -> String {
    format!("{verb} {from} {to} {message}")
}

impl Playback {
    pub(super) fn new(lab: &Lab, rules: &Rules, header: &Header, mistake_log: MistakeLog) -> Self {
        let header = Header { mutant: None, expect: None, ..header.clone() };
        let world = new_world(lab, rules, &header, &mistake_log);
        Self {
            header,
            world,
            commands: Vec::new(),
            harm: None,
            mistakes: Vec::new(),
            mistake_log,
            pending_reads: BTreeMap::new(),
        }
    }

    /// Returns the first of the mistakes whose impact best matches the harm.
    pub(super) fn cause(&self) -> Option<&Mistake> {
        let harm = self.harm.as_ref()?;
        self.mistakes.iter().min_by_key(|mistake| match mistake.impact {
            Impact::Harmful(_) if harm.invariant.is_none() => 0,
            Impact::Unsafe if !harm.is_waiting => 1,
            Impact::Stall | Impact::Delay if harm.is_waiting => 1,
            _ => 2,
        })
    }

    /// [Applies](Self::apply) each of these commands.
    pub(super) fn apply_all(mut self, lines: &[String]) -> Self {
        for line in lines {
            self.apply(line);
        }
        self
    }

    /// Executes a command, unless it isn't possible or the run has already done harm.
    ///
    /// The run may have been recorded with a different answer, so a message may carry other values than the command
    /// specifies. In that case the command is retried without the values.
    pub(super) fn apply(&mut self, line: &str) {
        if self.harm.is_some() || self.try_apply(line) || line.starts_with("request") {
            return;
        }

        // Keep the verb, both nodes, the message type and the ballot. `Accept` and `Accepted` also have a slot.
        let word_count = if line.contains(" Accept") { 6 } else { 5 };
        let without_values = line.split(' ').take(word_count).collect::<Vec<_>>().join(" ");
        self.try_apply(&without_values);
    }

    /// Executes a command exactly as written, and returns whether it was possible.
    fn try_apply(&mut self, line: &str) -> bool {
        note_rule_call();
        let node_count = self.header.quorums.members().len();
        let Ok(mut script) = Script::parse(&format!("protocol lab\nnodes {node_count}\n{line}")) else { return false };
        script.header.options.clone_from(&self.header.options); // they determine which invariants can be checked

        let mut outputs = Vec::new();
        let mut client_request = None;
        let mut first_packet = None;
        let mut observer = |happening: Happening<'_, Node>| match happening {
            Happening::Told(node, output) => outputs.push((node, output.clone())),
            Happening::Asked(node, Request::Log(request)) => client_request = Some((node, request.clone())),
            Happening::Delivered(packet) | Happening::Dropped(packet) => _ = first_packet.get_or_insert(packet.clone()),
            _ => {}
        };

        let Ok(replayed) = script.replay_judged(self.world.clone(), &REQUIRED_INVARIANTS, &mut observer) else {
            return false;
        };
        let new_mistakes = self.mistake_log.take();

        // Reject requests that a real client wouldn't send, and start tracking a new read.
        match client_request {
            Some((_, LogRequest::Propose(Command::Numbered(command)))) if !self.may_send(command) => return false,
            Some((_, LogRequest::Read(_))) if self.commands.iter().any(|earlier| earlier == line) => return false,
            Some((node, LogRequest::Read(read))) => {
                self.pending_reads.insert((node, read), self.world.history().learned().to_vec());
            }
            _ => {}
        }

        // Record the full text of the message, because `line` may give only a prefix.
        let verb = ["deliver", "duplicate", "drop"].into_iter().find(|verb| line.starts_with(verb));
        self.commands.push(match (verb, first_packet) {
            (Some(verb), Some(packet)) => packet_command(verb, &packet),
            _ => line.to_owned(),
        });

        let violated_invariant = replayed.violated.first().map(|(invariant, _)| *invariant);
        self.world = replayed.world;
        self.harm = self.harm_of_step(violated_invariant, &outputs, &new_mistakes);
        self.mistakes.extend(new_mistakes);

        for (node, output) in &outputs {
            if let Output::Read { read, .. } | Output::Log(LogOutput::Unreadable { read, .. }) = output {
                self.pending_reads.remove(&(*node, *read));
            }
        }
        true
    }

    /// Returns whether a client may send this command, which it does only after its previous one has been executed.
    fn may_send(&self, Numbered { client, number, .. }: Numbered) -> bool {
        let is_previous_command = |(_, value): &(Slot, Entry)| match value {
            Entry::Command(Command::Numbered(previous)) => (previous.client, previous.number + 1) == (client, number),
            _ => false,
        };
        number == 1 || self.world.history().learned().iter().any(is_previous_command)
    }

    /// Returns the harm done by the latest step, given the invariant that it violated, its outputs and its mistakes.
    fn harm_of_step(
        &self,
        invariant: Option<Invariant>,
        outputs: &[(NodeId, Output)],
        new_mistakes: &[Mistake],
    ) -> Option<Harm> {
        let new_harm = |explanation| Harm { explanation, invariant, is_waiting: false, ending: Vec::new() };
        if let Some(invariant) = invariant {
            let explanation = self.explain_violation(invariant, outputs);
            return Some(new_harm(
                explanation.unwrap_or_else(|| format!("As a result, the run violates {invariant}.")),
            ));
        }

        let rejection = outputs.iter().find_map(|(_, output)| match output {
            Output::Log(LogOutput::Refused { value, why: Refusal::Busy }) => {
                Some(format!("As a result, the leader rejects `{value}` although it could use another slot."))
            }
            Output::Log(LogOutput::Unreadable { why: Refusal::Busy, .. }) => {
                Some("As a result, the client's read fails.".to_owned())
            }
            _ => None,
        });

        new_mistakes.iter().find_map(|mistake| match &mistake.impact {
            Impact::Harmful(explanation) => Some(new_harm(explanation.clone())),
            Impact::Stall => Some(Harm { is_waiting: true, ..new_harm(rejection.clone()?) }),
            Impact::Unsafe | Impact::Delay => None,
        })
    }

    /// Returns the votes that reached a quorum, each with its slot.
    fn chosen_votes(&self) -> impl Iterator<Item = (Slot, &paxos_lab_log::Vote)> {
        let history = self.world.history();
        let all_votes = history.votes().iter();
        let chosen =
            all_votes.filter(|(slot, vote, nodes)| history.is_quorum(*slot, vote.ballot, *nodes, &self.header.quorums));
        chosen.map(|(slot, vote, _)| (*slot, vote))
    }

    /// Explains what the violation in the latest step means for clients.
    fn explain_violation(&self, invariant: Invariant, outputs: &[(NodeId, Output)]) -> Option<String> {
        let chosen_in =
            |slot| self.chosen_votes().filter(move |(chosen_slot, _)| *chosen_slot == slot).map(|(_, vote)| vote);
        if invariant == Agreement {
            return self.chosen_votes().find_map(|(slot, vote)| {
                let other = chosen_in(slot).find(|other| other.value != vote.value)?;
                Some(format!(
                    "As a result, two values are chosen in {slot}: {} and {}.",
                    describe_vote(vote),
                    describe_vote(other)
                ))
            });
        }

        outputs.iter().find_map(|(node, output)| match (invariant, output) {
            (OnlyChosenIsLearned, Output::Log(LogOutput::Chosen { slot, value })) => {
                let actual_outcome = match chosen_in(*slot).next() {
                    Some(vote) if vote.value == *value => return None,
                    Some(vote) => format!("the value chosen there is {}", describe_value(&vote.value)),
                    None => "no majority of the slot's voters has voted for it, so the next leader can replace it"
                        .to_owned(),
                };
                Some(format!("As a result, {node} executes {} in {slot}, but {actual_outcome}.", describe_value(value)))
            }
            (LogsArePrefixes, Output::Log(LogOutput::Chosen { .. })) => {
                let text = self.world.process(*node).text();
                Some(format!(
                    "As a result, {node} executes the log in a different order from other nodes. Its state is {text:?}."
                ))
            }
            (FreshReads, Output::Read { read, text }) => {
                let next_slot = self.world.process(*node).delivered();
                let missed_slots =
                    self.pending_reads.get(&(*node, *read))?.iter().filter(|(slot, _)| *slot >= next_slot);
                let (slot, value) = missed_slots.min_by_key(|(_, value)| *value == Entry::Noop)?;
                let missed_write =
                    format!("{slot}, where another node had executed {} before the read", describe_value(value));
                Some(format!("As a result, read {read} returns the stale state {text:?}. It misses {missed_write}."))
            }
            _ => None,
        })
    }

    /// Delivers all messages and lets the leader send heartbeats until no client is waiting. It sends no new requests,
    /// because they could hide a hole.
    pub(super) fn finish(self) -> Self {
        self.finish_within(MAX_HEARTBEATS)
    }

    /// Like [`finish`](Self::finish), but with at most `max_heartbeats` heartbeats.
    pub(super) fn finish_within(mut self, max_heartbeats: usize) -> Self {
        let command_count = self.commands.len();
        let mut ending = vec!["stabilize".to_owned()];
        let mut last_progress = None;

        for round in 0..=max_heartbeats {
            while let Some(line) = self.next_delivery().filter(|_| self.harm.is_none()) {
                assert!(self.try_apply(&line), "a message in flight can arrive");
            }
            let Some(explanation) = self.describe_waiting_client().filter(|_| self.harm.is_none()) else { break };

            let executed_slots: u64 = self.running_nodes().map(|node| self.world.process(node).delivered().0).sum();
            let progress = (executed_slots, self.pending_reads.len());
            let made_progress = last_progress.replace(progress).is_some_and(|previous| previous != progress);
            if round == max_heartbeats {
                // Only claim that the client waits forever if the last heartbeat changed nothing.
                let still_waiting =
                    || format!("As a result, a client is still waiting after {max_heartbeats} heartbeats.");
                let explanation = if made_progress { still_waiting() } else { explanation };
                self.commands.truncate(command_count);
                self.harm = Some(Harm { explanation, invariant: None, is_waiting: true, ending });
                break;
            }

            if let Some(leader) = self.leader() {
                let line = format!("fire {leader} Heartbeat");
                self.apply(&line);
                // One heartbeat is enough to show the student that the client is still waiting.
                if round == 0 {
                    ending.extend([line, "stabilize".to_owned()]);
                }
            }
        }
        self
    }

    /// Returns the command that delivers the first message that can arrive, if there is one.
    fn next_delivery(&self) -> Option<String> {
        let mut network = self.world.network().iter().enumerate();
        let (_, packet) = network.find(|(index, _)| self.world.obstacle(&Choice::Deliver(*index)).is_none())?;
        Some(packet_command("deliver", packet))
    }

    pub(super) fn running_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.header.quorums.members().iter().filter(|node| self.world.is_up(*node))
    }

    /// Returns the running leader with the highest ballot.
    fn leader(&self) -> Option<NodeId> {
        Some(self.running_nodes().filter_map(|node| self.world.process(node).leads()).max()?.node)
    }

    /// Describes what a client is still waiting for, or returns `None` if no client is waiting.
    fn describe_waiting_client(&self) -> Option<String> {
        let Some(leader) = self.leader() else {
            let ballot = self.running_nodes().filter_map(|node| self.world.process(node).memory().promised).max()?;
            let text = format!("As a result, {} never becomes the leader, even with no more faults.", ballot.node);
            return self.world.is_up(ballot.node).then_some(text);
        };

        if let Some((_, read)) = self.pending_reads.keys().next() {
            return Some(format!(
                "As a result, the client waits forever for read {read}, although {leader} is the leader."
            ));
        }

        // Every node must execute the commands that are chosen, and those that the current leader has proposed.
        let ballot = self.world.process(leader).leads()?;
        let proposed =
            self.world.history().proposals().iter().filter(|(_, proposal_ballot, _)| *proposal_ballot == ballot);
        let proposed_values = proposed.map(|(slot, _, value)| (*slot, value, "proposed"));
        let expected_values =
            self.chosen_votes().map(|(slot, vote)| (slot, &vote.value, "chosen")).chain(proposed_values);

        expected_values.filter(|(_, value, _)| **value != Entry::Noop).find_map(|(slot, value, status)| {
            let lagging_nodes: NodeSet =
                self.running_nodes().filter(|node| self.world.process(*node).delivered() <= slot).collect();
            let outcome = match lagging_nodes.len() {
                0 => return None,
                count if count == self.running_nodes().count() => "no node ever executes it".to_owned(),
                _ => format!("{} will never execute it", format_node_set(lagging_nodes)),
            };
            Some(format!("As a result, `{value}` is {status} in {slot}, but {outcome}."))
        })
    }
}
