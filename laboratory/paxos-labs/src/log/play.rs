//! Plays one run with the rules of a student, and finds its harm.

use std::collections::BTreeMap;

use paxos_lab_log::{Cluster, Command, Entry, Node, Numbered, Output, Request, Rules};
use paxos_messages::{
    Observed as _, Slot,
    multi::{Output as Told, Refusal, Request as Asked},
};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{
    Choice, Happening, Header,
    Invariant::{self, Agreement, FreshReads, LogsArePrefixes, OnlyChosenIsLearned, Validity},
    Packet, Script, World,
};

use super::remarks::{Kind, Lab, Remark, Remarks, named, quoted};
use crate::notes::{names, on_call};

/// The invariants on which clients rely. The others are steps of one proof, which a correct answer need not follow.
pub(super) const REQUIRED: [Invariant; 5] = [Agreement, Validity, OnlyChosenIsLearned, LogsArePrefixes, FreshReads];

/// The number of heartbeats after which a healthy cluster has nothing left to do.
const HEARTBEATS: usize = 8;

/// What a client suffers.
#[derive(Clone, Debug)]
pub(super) struct Harm {
    pub(super) sentence: String,
    pub(super) invariant: Option<Invariant>,
    /// Whether the client only waits, and gets nothing wrong.
    pub(super) is_waiting: bool,
    /// The commands after which the client still waits.
    pub(super) ending: Vec<String>,
}

/// A run so far.
pub(super) struct Play {
    pub(super) header: Header,
    pub(super) world: World<Node>,
    /// The commands that were possible.
    pub(super) commands: Vec<String>,
    pub(super) harm: Option<Harm>,
    pub(super) remarks: Vec<Remark>,
    new_remarks: Remarks,
    /// The reads that have neither an answer nor a refusal, each with the slots that were executed when it began.
    reads: BTreeMap<(NodeId, u64), Vec<(Slot, Entry)>>,
}

/// The cluster of a script, whose rules make remarks.
pub(super) fn world(lab: &Lab, rules: &Rules, header: &Header, remarks: &Remarks) -> World<Node> {
    let cluster = Cluster::of(header).expect("the grader's own clusters are valid");
    World::new(header.setting(), |id| Node::new(id, cluster, (lab.watch)(rules.clone(), remarks.of(id))))
}

/// The command that does something with a message, such as `deliver`.
pub(super) fn command(verb: &str, Packet { from, to, message }: &Packet<paxos_lab_log::Message>) -> String {
    format!("{verb} {from} {to} {message}")
}

impl Play {
    pub(super) fn new(lab: &Lab, rules: &Rules, header: &Header, new_remarks: Remarks) -> Self {
        let header = Header { mutant: None, expect: None, ..header.clone() };
        let world = world(lab, rules, &header, &new_remarks);
        Self {
            header,
            world,
            commands: Vec::new(),
            harm: None,
            remarks: Vec::new(),
            new_remarks,
            reads: BTreeMap::new(),
        }
    }

    /// The mistake that explains the harm.
    pub(super) fn cause(&self) -> Option<&Remark> {
        let harm = self.harm.as_ref()?;
        self.remarks.iter().min_by_key(|remark| match remark.kind {
            Kind::Harmful(_) if harm.invariant.is_none() => 0,
            Kind::Unsafe if !harm.is_waiting => 1,
            Kind::Idle | Kind::Late if harm.is_waiting => 1,
            _ => 2,
        })
    }

    /// [Applies](Self::apply) each of these commands.
    pub(super) fn after(mut self, lines: &[String]) -> Self {
        lines.iter().for_each(|line| self.apply(line));
        self
    }

    /// Carries out a command, unless it is not possible or the harm is done. The run may be that of another answer, so
    /// a message may have other values than the command names.
    pub(super) fn apply(&mut self, line: &str) {
        if self.harm.is_none() && !self.try_apply(line) && !line.starts_with("request") {
            // The verb, two nodes, the kind of the message and its ballot. A vote also has a slot.
            let words = if line.contains(" Accept") { 6 } else { 5 };
            self.try_apply(&line.split(' ').take(words).collect::<Vec<_>>().join(" "));
        }
    }

    fn try_apply(&mut self, line: &str) -> bool {
        on_call();
        let nodes = self.header.quorums.members().len();
        let Ok(mut script) = Script::parse(&format!("protocol lab\nnodes {nodes}\n{line}")) else { return false };
        script.header.options.clone_from(&self.header.options); // they say which invariants can be checked
        let (mut told, mut asked, mut message) = (Vec::new(), None, None);
        let mut watch = |happening: Happening<'_, Node>| match happening {
            Happening::Told(node, output) => told.push((node, output.clone())),
            Happening::Asked(node, Request::Log(request)) => asked = Some((node, request.clone())),
            Happening::Delivered(packet) | Happening::Dropped(packet) => _ = message.get_or_insert(packet.clone()),
            _ => {}
        };
        let Ok(replayed) = script.replay_judged(self.world.clone(), &REQUIRED, &mut watch) else { return false };
        let remarks = self.new_remarks.take();
        match asked {
            Some((_, Asked::Propose(Command::Numbered(command)))) if !self.may_send(command) => return false,
            Some((_, Asked::Read(_))) if self.commands.iter().any(|earlier| earlier == line) => return false,
            Some((node, Asked::Read(read))) => {
                self.reads.insert((node, read), self.world.history().learned().to_vec());
            }
            _ => {}
        }
        let verb = ["deliver", "duplicate", "drop"].into_iter().find(|verb| line.starts_with(verb));
        self.commands.push(verb.zip(message).map_or_else(|| line.to_owned(), |(verb, packet)| command(verb, &packet)));
        self.world = replayed.world;
        self.harm = self.harm_of_step(replayed.violated.first().map(|(invariant, _)| *invariant), &told, &remarks);
        self.remarks.extend(remarks);
        for (node, output) in &told {
            if let Output::Read { read, .. } | Output::Log(Told::Unreadable { read, .. }) = output {
                self.reads.remove(&(*node, *read));
            }
        }
        true
    }

    /// A client sends its next command only after the last one was executed.
    fn may_send(&self, Numbered { client, number, .. }: Numbered) -> bool {
        let is_last = |(_, value): &(Slot, Entry)| matches!(value, Entry::Command(Command::Numbered(last)) if (last.client, last.number + 1) == (client, number));
        number == 1 || self.world.history().learned().iter().any(is_last)
    }

    fn harm_of_step(&self, invariant: Option<Invariant>, told: &[(NodeId, Output)], new: &[Remark]) -> Option<Harm> {
        let harm = |is_waiting, sentence| Harm { sentence, invariant, is_waiting, ending: Vec::new() };
        if let Some(invariant) = invariant {
            let sentence = self.violation(invariant, told);
            return Some(harm(
                false,
                sentence.unwrap_or_else(|| format!("As a result, the run violates {invariant}.")),
            ));
        }
        let refused = told.iter().find_map(|(_, output)| match output {
            Output::Log(Told::Refused { value, why: Refusal::Busy }) => {
                Some(format!("As a result, the leader rejects `{value}` although it could use another slot."))
            }
            Output::Log(Told::Unreadable { why: Refusal::Busy, .. }) => {
                Some("As a result, the client's read fails.".to_owned())
            }
            _ => None,
        });
        new.iter().find_map(|remark| match &remark.kind {
            Kind::Harmful(sentence) => Some(harm(false, sentence.clone())),
            Kind::Idle => Some(harm(true, refused.clone()?)),
            Kind::Unsafe | Kind::Late => None,
        })
    }

    /// The votes that have chosen a value.
    fn chosen(&self) -> impl Iterator<Item = (Slot, &paxos_lab_log::Vote)> {
        let history = self.world.history();
        let chosen = history.votes().iter();
        let chosen =
            chosen.filter(|(slot, vote, nodes)| history.is_quorum(*slot, vote.ballot, *nodes, &self.header.quorums));
        chosen.map(|(slot, vote, _)| (*slot, vote))
    }

    /// What the violation in the last step means for clients.
    fn violation(&self, invariant: Invariant, told: &[(NodeId, Output)]) -> Option<String> {
        let chosen_in = |slot| self.chosen().filter(move |(at, _)| *at == slot).map(|(_, vote)| vote);
        if invariant == Agreement {
            return self.chosen().find_map(|(slot, one)| {
                let other = chosen_in(slot).find(|other| other.value != one.value)?;
                Some(format!("As a result, two values are chosen in {slot}: {} and {}.", named(one), named(other)))
            });
        }
        told.iter().find_map(|(node, output)| match (invariant, output) {
            (OnlyChosenIsLearned, Output::Log(Told::Chosen { slot, value })) => {
                let truth = match chosen_in(*slot).next() {
                    Some(vote) if vote.value == *value => return None,
                    Some(vote) => format!("the value chosen there is {}", quoted(&vote.value)),
                    None => "no majority of the slot's voters has voted for it, so the next leader can replace it"
                        .to_owned(),
                };
                Some(format!("As a result, {node} executes {} in {slot}, but {truth}.", quoted(value)))
            }
            (LogsArePrefixes, Output::Log(Told::Chosen { .. })) => {
                let text = self.world.process(*node).text();
                Some(format!(
                    "As a result, {node} executes the log in a different order from other nodes. Its state is {text:?}."
                ))
            }
            (FreshReads, Output::Read { read, text }) => {
                let next = self.world.process(*node).delivered();
                let missed = self.reads.get(&(*node, *read))?.iter().filter(|(slot, _)| next <= *slot);
                let (slot, value) = missed.min_by_key(|(_, value)| *value == Entry::Noop)?;
                let missed = format!("{slot}, where another node had executed {} before the read", quoted(value));
                Some(format!("As a result, read {read} returns the stale state {text:?}. It misses {missed}."))
            }
            _ => None,
        })
    }

    /// Lets all messages arrive and the leaders send heartbeats, but sends no further request: it could hide a hole.
    pub(super) fn finish(self) -> Self {
        self.finish_within(HEARTBEATS)
    }

    /// The same with at most this many heartbeats.
    pub(super) fn finish_within(mut self, heartbeats: usize) -> Self {
        let (before, mut ending) = (self.commands.len(), vec!["stabilize".to_owned()]);
        let mut last = None;
        for round in 0..=heartbeats {
            while let Some(line) = self.arriving().filter(|_| self.harm.is_none()) {
                assert!(self.try_apply(&line), "a message in flight can arrive");
            }
            let Some(sentence) = self.complaint().filter(|_| self.harm.is_none()) else { break };
            let executed: u64 = self.running().map(|node| self.world.process(node).delivered().0).sum();
            let is_slow =
                last.replace((executed, self.reads.len())).is_some_and(|last| last != (executed, self.reads.len()));
            if round == heartbeats {
                // "Never" is true only if the last heartbeat has changed nothing.
                let slow = || format!("As a result, a client is still waiting after {heartbeats} heartbeats.");
                let sentence = if is_slow { slow() } else { sentence };
                self.commands.truncate(before);
                self.harm = Some(Harm { sentence, invariant: None, is_waiting: true, ending });
                break;
            }
            if let Some(leader) = self.leader() {
                let line = format!("fire {leader} Heartbeat");
                self.apply(&line);
                ending.extend([line, "stabilize".to_owned()].into_iter().filter(|_| round == 0));
            }
        }
        self
    }

    fn arriving(&self) -> Option<String> {
        let mut network = self.world.network().iter().enumerate();
        let (_, packet) = network.find(|(index, _)| self.world.obstacle(&Choice::Deliver(*index)).is_none())?;
        Some(command("deliver", packet))
    }

    pub(super) fn running(&self) -> impl Iterator<Item = NodeId> {
        self.header.quorums.members().iter().filter(|node| self.world.is_up(*node))
    }

    /// The leader with the highest ballot.
    fn leader(&self) -> Option<NodeId> {
        Some(self.running().filter_map(|node| self.world.process(node).leads()).max()?.node)
    }

    /// What a client still waits for.
    fn complaint(&self) -> Option<String> {
        let Some(leader) = self.leader() else {
            let ballot = self.running().filter_map(|node| self.world.process(node).memory().promised).max()?;
            let text = format!("As a result, {} never becomes the leader, even with no more faults.", ballot.node);
            return self.world.is_up(ballot.node).then_some(text);
        };
        if let Some((_, read)) = self.reads.keys().next() {
            return Some(format!(
                "As a result, the client waits forever for read {read}, although {leader} is the leader."
            ));
        }
        let ballot = self.world.process(leader).leads()?;
        let proposed = self.world.history().proposals().iter().filter(|(_, own, _)| *own == ballot);
        let proposed = proposed.map(|(slot, _, value)| (*slot, value, "proposed"));
        let due = self.chosen().map(|(slot, vote)| (slot, &vote.value, "chosen")).chain(proposed);
        due.filter(|(_, value, _)| **value != Entry::Noop).find_map(|(slot, value, state)| {
            let behind: NodeSet = self.running().filter(|node| self.world.process(*node).delivered() <= slot).collect();
            let who = match behind.len() {
                0 => return None,
                all if all == self.running().count() => "no node ever executes it".to_owned(),
                _ => format!("{} will never execute it", names(behind)),
            };
            Some(format!("As a result, `{value}` is {state} in {slot}, but {who}."))
        })
    }
}
