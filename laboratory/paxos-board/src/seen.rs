//! Collects what has happened in a run. A world contains only its current state, but the page also shows the records on
//! each disk, the learned values, the costs and the drawing.

mod events;
mod minority;
mod sentences;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use paxos_messages::{Ballot, Fact, Slot};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_sim::{Disk, Setting, SlotVoters};

use crate::{
    Cost, Evidence, Moved, Record,
    attempts::{Attempts, Proposed, Shows},
    kind::Kind,
    reach::Link,
    story::Story,
    words::list,
};

pub(crate) use events::Messages;
use minority::Minority;

/// A value that a protocol chooses.
pub trait Decree: Value + Display + Send + 'static {}
impl<V: Value + Display + Send + 'static> Decree for V {}

/// A value that is proposed in a slot, in a ballot.
pub(crate) type Proposal<V> = (Slot, Ballot, V);

/// A chosen value with its voters, and the position of the command that has chosen it.
pub(crate) type Decision<'a, V> = (&'a Proposal<V>, NodeSet, usize);

/// Everything that the page shows about the past of a run.
#[derive(Clone)]
pub(crate) struct Seen<V> {
    pub(crate) kind: Kind,
    /// See `Observed::HAS_OWNERS`.
    has_owners: bool,
    /// See `Observed::PROMISES_EACH_SLOT`.
    pub(crate) promises_each_slot: bool,
    is_synced_at_once: bool,
    /// Whether the last event was a write. All records of one step reach the disk together.
    is_writing: bool,
    pub(crate) nodes: BTreeMap<NodeId, Known>,
    pub(crate) cost: Cost,
    /// The cost when the first value was chosen.
    pub(crate) cost_until_chosen: Option<Cost>,
    /// The cost when the first node had learned a value.
    pub(crate) cost_until_learned: Option<Cost>,
    pub(crate) voters: SlotVoters,
    /// The first node that has proposed a value, and the position of the command.
    pub(crate) proposals: BTreeMap<Proposal<V>, (NodeId, usize)>,
    pub(crate) votes: BTreeMap<Proposal<V>, Votes>,
    /// The first promise or vote of a node that is lower than an earlier one of this node. The earlier one comes first.
    pub(crate) lowered: Option<[Evidence; 2]>,
    /// The first value that a node has learned although it was not chosen yet, and its votes at that moment. Later, the
    /// value can still be chosen.
    pub(crate) early: Option<[Evidence; 2]>,
    /// The highest slot that a node has learned.
    newest: Option<(Slot, Evidence)>,
    /// The number of commands until now, with the current one.
    pub(crate) steps: usize,
    /// The highest number of a read, or of a request to a store. The next one needs a higher number.
    pub(crate) number: u64,
    /// The last crash: the node, and the position of the command.
    pub(crate) crashed: Option<(NodeId, usize)>,
    /// The links that are cut now.
    pub(crate) cut: BTreeSet<Link>,
    /// The nodes that have lost their disk, and have not recovered yet.
    pub(crate) lost_disks: NodeSet,
    /// The slot of a change of members that is proposed, until a node learns this slot.
    pub(crate) proposed_change: Option<Slot>,
    pub(crate) minority: Minority,
    /// What the proposers know, if the protocol makes only one decision.
    pub(crate) attempts: Attempts,
    /// `None` unless the nodes are a log with a leader, without a store on it.
    pub(crate) story: Option<Story>,
    /// The messages that the current command has moved.
    pub(crate) moved: Vec<Moved>,
    /// The timers that the current command has set or restarted.
    pub(crate) timers_set: Vec<(NodeId, String)>,
    /// The ballots for which a node has asked for promises in the current command.
    pub(crate) opened: Vec<(NodeId, Ballot)>,
}

/// The votes for a value in one ballot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Votes {
    pub(crate) voters: NodeSet,
    /// The position of the command with the last vote.
    pub(crate) last: usize,
    /// The position of the command that has chosen the value.
    chosen: Option<usize>,
}

/// A promise or a vote of a node.
#[derive(Clone, Copy, Debug)]
struct Promise {
    ballot: Ballot,
    /// `promised`, or `voted in`.
    done: &'static str,
    /// The position of the command.
    at: usize,
}

/// What is known about one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Known {
    /// The records that the node has written, and that no crash has destroyed.
    pub(crate) disk: Vec<Record>,
    /// The values that the node has learned since its last start.
    pub(crate) learned: BTreeMap<Slot, String>,
    /// The values that it had learned before a crash. Its disk may have only some of them.
    pub(crate) before_crash: BTreeMap<Slot, String>,
    /// The node has installed a snapshot of all slots below this one since its last start.
    pub(crate) installed: Option<Slot>,
    /// The highest slot that a node had learned when this node was last asked for a read.
    pub(crate) before_read: Option<Evidence>,
    /// The highest promise or vote of the node. If promises are valid in one slot only, there is one for each slot. A
    /// crash does not change it.
    promises: BTreeMap<Slot, Promise>,
    /// The length of the longest chain of messages that has reached this node.
    chain: usize,
}

impl Known {
    /// The slot after the last one that the node has learned since its last start.
    pub(crate) fn end(&self) -> Slot {
        self.learned.last_key_value().map(|(slot, _)| slot.next()).max(self.installed).unwrap_or(Slot(0))
    }
}

impl<V: Decree> Seen<V> {
    pub(crate) fn new(
        setting: &Setting,
        voters: SlotVoters,
        kind: Kind,
        has_owners: bool,
        promises_each_slot: bool,
    ) -> Self {
        let members = setting.quorums.members();
        Self {
            kind,
            has_owners,
            promises_each_slot,
            is_synced_at_once: setting.disk == Disk::AtOnce,
            is_writing: false,
            nodes: members.iter().map(|node| (node, Known::default())).collect(),
            cost: Cost::default(),
            cost_until_chosen: None,
            cost_until_learned: None,
            voters,
            proposals: BTreeMap::new(),
            votes: BTreeMap::new(),
            lowered: None,
            early: None,
            newest: None,
            steps: 0,
            number: 0,
            crashed: None,
            cut: BTreeSet::new(),
            lost_disks: NodeSet::EMPTY,
            proposed_change: None,
            minority: Minority::default(),
            attempts: Attempts::default(),
            story: (kind.has_leader() && !kind.is_store).then(|| Story::new(kind, setting.loopback)),
            moved: Vec::new(),
            timers_set: Vec::new(),
            opened: Vec::new(),
        }
    }

    /// Forgets what belongs only to the last command. `step` is the position of the next one.
    pub(crate) fn begin_command(&mut self, step: usize) {
        self.steps = step;
        self.moved.clear();
        self.timers_set.clear();
        self.opened.clear();
        self.story.iter_mut().for_each(|story| story.reasons.clear());
    }

    /// Every value that is chosen. A value can be chosen in several ballots.
    pub(crate) fn chosen(&self) -> impl Iterator<Item = Decision<'_, V>> {
        self.votes.iter().filter_map(|(what, votes)| Some((what, votes.voters, votes.chosen?)))
    }

    /// The newest vote, with all votes for the same value in its ballot. In a log, it is a vote for the value that a
    /// client has asked for last, if there is one.
    pub(crate) fn newest_vote(&self) -> Option<Decision<'_, V>> {
        let asked = self.attempts.asked.as_ref().filter(|_| self.kind.is_log()).map(|asked| &asked.value);
        let is_asked = |value: &V| asked.is_some_and(|asked| *asked == value.to_string());
        let order =
            |((slot, ballot, value), votes): &(&Proposal<V>, &Votes)| (is_asked(value), votes.last, *slot, *ballot);
        self.votes.iter().max_by_key(order).map(|(what, votes)| (what, votes.voters, votes.last))
    }

    /// The position of the command with the last promise or vote of these nodes.
    pub(crate) fn last_promise(&self, nodes: NodeSet) -> Option<usize> {
        nodes.iter().flat_map(|node| self.nodes[&node].promises.values()).map(|sent| sent.at).max()
    }

    fn node(&mut self, node: NodeId) -> &mut Known {
        self.nodes.entry(node).or_default()
    }

    fn fact(&mut self, node: NodeId, fact: &Fact<V>) {
        match fact {
            Fact::Opened { ballot } => {
                self.attempts.opens(node, *ballot);
                self.opened.push((node, *ballot));
            }
            Fact::Promised { ballot, from, votes } => {
                self.binds(node, *from, *ballot, "promised");
                for (_, vote) in votes.iter().filter(|_| !self.kind.is_log()) {
                    self.attempts.reports(*ballot, node, vote.ballot, vote.value.to_string());
                }
            }
            Fact::Proposed { slot, ballot, value, quorum } => {
                self.proposals.entry((*slot, *ballot, value.clone())).or_insert((node, self.steps));
                let is_open = self.newest.as_ref().is_none_or(|(newest, _)| newest < slot);
                if is_open && self.voters.configuration().is_some() && value.to_string().starts_with("members ") {
                    self.proposed_change = Some(*slot);
                }
                if !self.kind.is_log() {
                    let was_chosen = self.chosen().any(|((.., chosen), ..)| chosen == value);
                    let made = Proposed {
                        node,
                        ballot: *ballot,
                        value: value.to_string(),
                        vote: None,
                        shows: Shows::NotChosen,
                        was_chosen,
                        at: self.steps,
                    };
                    self.attempts.proposes(made, *quorum, &self.voters.of_slot(*slot));
                }
            }
            Fact::Voted { slot, vote } => self.voted(node, *slot, vote.ballot, vote.value.clone()),
            Fact::VotedAll { ballot, from, values } => {
                let slots = (from.0..).map(Slot);
                slots.zip(values).for_each(|(slot, value)| self.voted(node, slot, *ballot, value.clone()));
            }
            Fact::Learned { slot, value } => self.learned(node, *slot, value),
            Fact::Executed { slot, answer } => {
                *self.node(node).learned.entry(*slot).or_default() += &format!(", executed: {answer}");
            }
            Fact::Installed { .. } if self.has_owners => {}
            Fact::Installed { upto } => {
                let known = self.node(node);
                known.learned.retain(|slot, _| upto <= slot);
                known.installed = Some(*upto);
            }
            _ => {}
        }
    }

    /// Records a learned value, and checks that it is chosen.
    fn learned(&mut self, node: NodeId, slot: Slot, value: &V) {
        // A replica of Egalitarian Paxos also repeats a value after its execution.
        if !self.has_owners || !self.node(node).learned.contains_key(&slot) {
            self.node(node).learned.insert(slot, value.to_string());
        }
        self.attempts.ended(node);
        self.proposed_change.take_if(|change| *change <= slot);
        let now = Cost { delays: self.node(node).chain, ..self.cost };
        self.cost_until_learned.get_or_insert(now);
        let learned = |seen: &Self| {
            seen.evidence(NodeSet::only(node), format!("{node} has learned {value}{}.", seen.within(slot)))
        };
        if self.newest.as_ref().is_none_or(|(newest, _)| *newest < slot) {
            self.newest = Some((slot, learned(self)));
        }
        let in_slot = self.chosen().filter(|((of, ..), ..)| *of == slot);
        let first = in_slot.min_by_key(|(.., at)| *at).map(|((.., value), ..)| value.to_string());
        if let Some((story, chosen)) = self.story.as_mut().zip(first) {
            story.application.settle(slot, chosen);
        }
        // The fast ballot is the lowest one.
        let votes = self.votes.range((slot, Ballot::FAST, value.clone())..).take_while(|((of, ..), _)| *of == slot);
        let votes = votes.filter(|((.., voted), _)| voted == value);
        let most = votes.max_by_key(|(_, votes)| (votes.chosen.is_some(), votes.voters.len()));
        let voted = match most {
            Some((_, Votes { chosen: Some(_), .. })) => return self.explain_lost_votes(node, slot, value),
            Some(((_, ballot, _), Votes { voters, last, .. })) => {
                let text = format!("Only {} voted for {value} in {}.", list(*voters), self.kind.ballot(*ballot));
                let text = text + &self.voters_of(slot);
                Evidence { at: *last, ..self.evidence(*voters, text) }
            }
            None => self.evidence(NodeSet::EMPTY, format!("No node has voted for {value}.")),
        };
        let early = [learned(self), voted];
        self.early.get_or_insert(early);
    }

    /// A promise or a vote binds the node: no lower ballot may follow.
    fn binds(&mut self, node: NodeId, slot: Slot, ballot: Ballot, done: &'static str) {
        self.lost_disks = self.lost_disks.without(node);
        let (slot, within) = if self.promises_each_slot { (slot, Some(slot)) } else { (Slot(0), None) };
        let now = Promise { ballot, done, at: self.steps };
        match self.node(node).promises.get(&slot).copied() {
            Some(before) if ballot < before.ballot => {
                let fact = |Promise { ballot, done, at }: Promise, when: &str| {
                    let within = within.map_or_else(String::new, |slot| self.within(slot));
                    let text = format!("{when}{node} {done} {}{within}.", self.kind.ballot(ballot));
                    Evidence { at, ..self.evidence(NodeSet::only(node), text) }
                };
                let lowered = [fact(before, ""), fact(now, "Later, ")];
                self.lowered.get_or_insert(lowered);
            }
            _ => _ = self.node(node).promises.insert(slot, now),
        }
    }

    fn voted(&mut self, node: NodeId, slot: Slot, ballot: Ballot, value: V) {
        self.binds(node, slot, ballot, "voted in");
        let votes = self.votes.entry((slot, ballot, value.clone())).or_default();
        if votes.voters.insert(node) {
            votes.last = self.steps;
        }
        let slots = self.voters.voted(slot, ballot, &value.to_string(), votes.voters);
        let concerned = self.votes.range_mut((slot, ballot, value)..).take_while(|((at, ..), _)| slots.contains(at));
        let mut is_chosen = false;
        for ((slot, ballot, _), votes) in concerned {
            let is_quorum = self.voters.is_quorum(*slot, *ballot, votes.voters);
            votes.chosen = is_quorum.then(|| votes.chosen.unwrap_or(self.steps));
            is_chosen |= is_quorum;
        }
        if is_chosen {
            let now = Cost { delays: self.node(node).chain, ..self.cost };
            self.cost_until_chosen.get_or_insert(now);
        }
    }
}
