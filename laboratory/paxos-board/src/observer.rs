//! Observes a run and accumulates its history. The simulator holds only the current state, but the page also shows the
//! records on each disk, the learned values, the costs and a diagram.
//!
//! A *position* identifies a command by its place in the script, counting from 1.

mod events;
mod journal;
mod losing_votes;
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
    connectivity::Link,
    kind::Kind,
    narrator::Narrator,
    proposers::{ExplainedProposal, Inference, Proposers},
    view::EventKind,
};

pub(crate) use events::MessageTracker;
use journal::Journal;
use losing_votes::LosingVotes;

/// A value that a protocol can choose and the page can display.
pub trait Decree: Value + Display + Send + 'static {}
impl<V: Value + Display + Send + 'static> Decree for V {}

/// A value proposed for a slot in a ballot. Range queries rely on the ordering by slot first and then by ballot.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Proposal<V> {
    pub(crate) slot: Slot,
    pub(crate) ballot: Ballot,
    pub(crate) value: V,
}

/// A proposal and its voters. The proposal is chosen, unless it comes from [`Observer::newest_vote`].
pub(crate) struct Decision<'a, V> {
    pub(crate) proposal: &'a Proposal<V>,
    pub(crate) voters: NodeSet,
    /// The position of the command that made the proposal chosen or, for the newest vote, that cast the vote.
    pub(crate) position: usize,
}

/// Everything that the page shows about a run's past.
#[derive(Clone)]
pub(crate) struct Observer<V> {
    pub(crate) kind: Kind,
    /// Whether each slot belongs to one node, as in Egalitarian Paxos. See `Observed::HAS_OWNERS`.
    has_owners: bool,
    /// Whether a promise covers only one slot. See `Observed::PROMISES_EACH_SLOT`.
    pub(crate) promises_each_slot: bool,
    syncs_immediately: bool,
    /// Whether the last event was a write. All the records of one step share a single sync.
    is_writing: bool,
    pub(crate) nodes: BTreeMap<NodeId, NodeHistory>,
    pub(crate) cost: Cost,
    /// The cost up to the point when the first value was chosen.
    pub(crate) cost_until_chosen: Option<Cost>,
    /// The cost up to the point when the first node learned a value.
    pub(crate) cost_until_learned: Option<Cost>,
    pub(crate) voters: SlotVoters,
    /// For each proposal, the first node to make it and the position at which it did so.
    pub(crate) proposals: BTreeMap<Proposal<V>, (NodeId, usize)>,
    pub(crate) votes: BTreeMap<Proposal<V>, Votes>,
    /// Evidence of the first time that a node promised or voted in a lower ballot than before. The earlier promise or
    /// vote comes first.
    pub(crate) ballot_regression: Option<[Evidence; 2]>,
    /// Evidence of the first time that a node learned a value that wasn't chosen, including the votes at that moment.
    /// The value may still be chosen later.
    pub(crate) premature_learning: Option<[Evidence; 2]>,
    /// The highest slot that any node has learned, and the evidence for that.
    highest_learned: Option<(Slot, Evidence)>,
    /// The position of the current command.
    pub(crate) position: usize,
    /// The highest number used so far for a read or a store request. The next one needs a higher number.
    pub(crate) highest_request_number: u64,
    /// The node that crashed most recently, and the position of the crash.
    pub(crate) last_crash: Option<(NodeId, usize)>,
    pub(crate) cut_links: BTreeSet<Link>,
    /// The nodes that have lost their disks and haven't recovered yet.
    pub(crate) lost_disks: NodeSet,
    /// The slot of a proposed membership change, until some node learns that slot.
    pub(crate) proposed_change: Option<Slot>,
    pub(crate) losing_votes: LosingVotes,
    pub(crate) journal: Journal,
    /// What the proposers know in a single-decree protocol.
    pub(crate) proposers: Proposers,
    /// Explains the nodes' actions. It exists only for a leader-based log without a store on top.
    pub(crate) narrator: Option<Narrator>,
    /// The messages that the current command delivered or dropped.
    pub(crate) moved_messages: Vec<Moved>,
    /// The timers that the current command set or restarted.
    pub(crate) timers_set: Vec<(NodeId, String)>,
    /// The ballots for which a node requested promises during the current command.
    pub(crate) opened_ballots: Vec<(NodeId, Ballot)>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Votes {
    pub(crate) voters: NodeSet,
    pub(crate) last_vote_position: usize,
    /// The position of the command that made the value chosen, if it is chosen.
    chosen_position: Option<usize>,
}

/// A promise or a vote. Either one commits a node to refusing lower ballots.
#[derive(Clone, Copy, Debug)]
struct Commitment {
    ballot: Ballot,
    /// How to describe it in a sentence: `promised` or `voted in`.
    verb: &'static str,
    position: usize,
}

/// What the observer knows about one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeHistory {
    /// The records that the node has written, except those lost in a crash.
    pub(crate) disk: Vec<Record>,
    /// The values that the node has learned since it last started.
    pub(crate) learned: BTreeMap<Slot, String>,
    /// The values that the node learned before a crash. Its disk may hold only some of them.
    pub(crate) learned_before_crash: BTreeMap<Slot, String>,
    /// If the node has installed a snapshot since it last started, the first slot after that snapshot.
    pub(crate) snapshot_end: Option<Slot>,
    /// Evidence of the highest slot that any node had learned when this node last received a read.
    pub(crate) learned_before_read: Option<Evidence>,
    /// The node's highest promise or vote, which is kept across crashes. There is one per slot if a promise covers only
    /// one slot, and otherwise a single entry under slot 0.
    commitments: BTreeMap<Slot, Commitment>,
    /// The length of the longest causal chain of messages that has reached this node, which is its latency in message
    /// delays.
    chain_length: usize,
}

impl NodeHistory {
    /// Returns the slot after the highest one that the node has learned since it last started.
    pub(crate) fn learned_end(&self) -> Slot {
        self.learned.last_key_value().map(|(slot, _)| slot.next()).max(self.snapshot_end).unwrap_or(Slot(0))
    }
}

impl<V: Decree> Observer<V> {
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
            syncs_immediately: setting.disk == Disk::AtOnce,
            is_writing: false,
            nodes: members.iter().map(|node| (node, NodeHistory::default())).collect(),
            cost: Cost::default(),
            cost_until_chosen: None,
            cost_until_learned: None,
            voters,
            proposals: BTreeMap::new(),
            votes: BTreeMap::new(),
            ballot_regression: None,
            premature_learning: None,
            highest_learned: None,
            position: 0,
            highest_request_number: 0,
            last_crash: None,
            cut_links: BTreeSet::new(),
            lost_disks: NodeSet::EMPTY,
            proposed_change: None,
            losing_votes: LosingVotes::default(),
            journal: Journal::default(),
            proposers: Proposers::default(),
            narrator: (kind.has_leader() && !kind.is_store).then(|| Narrator::new(kind, setting.loopback)),
            moved_messages: Vec::new(),
            timers_set: Vec::new(),
            opened_ballots: Vec::new(),
        }
    }

    /// Prepares for the command at `position` by clearing everything that was specific to the previous command.
    pub(crate) fn start_command(&mut self, position: usize) {
        self.position = position;
        self.moved_messages.clear();
        self.timers_set.clear();
        self.opened_ballots.clear();
        if let Some(narrator) = &mut self.narrator {
            narrator.reasons.clear();
        }
    }

    /// Returns every chosen proposal, in slot order. The same value can be chosen in several ballots.
    pub(crate) fn decisions(&self) -> impl Iterator<Item = Decision<'_, V>> {
        self.votes.iter().filter_map(|(proposal, votes)| {
            Some(Decision { proposal, voters: votes.voters, position: votes.chosen_position? })
        })
    }

    /// Returns the proposal that most recently received a vote, its voters, and the position of that vote. If the
    /// protocol has slots, a proposal of the most recently requested value takes precedence.
    pub(crate) fn newest_vote(&self) -> Option<Decision<'_, V>> {
        let last_request = self.proposers.last_request.as_ref().filter(|_| self.kind.has_slots());
        let is_requested = |value: &V| last_request.is_some_and(|request| request.value == value.to_string());
        let priority = |(proposal, votes): &(&Proposal<V>, &Votes)| {
            (is_requested(&proposal.value), votes.last_vote_position, proposal.slot, proposal.ballot)
        };

        let (proposal, votes) = self.votes.iter().max_by_key(priority)?;
        Some(Decision { proposal, voters: votes.voters, position: votes.last_vote_position })
    }

    /// Returns the position of the latest promise or vote by any of `nodes`.
    pub(crate) fn last_commitment_position(&self, nodes: NodeSet) -> Option<usize> {
        nodes.iter().flat_map(|node| self.nodes[&node].commitments.values()).map(|commitment| commitment.position).max()
    }

    fn node_mut(&mut self, node: NodeId) -> &mut NodeHistory {
        self.nodes.entry(node).or_default()
    }

    /// Records a fact that `node` established by sending a message or delivering an output.
    fn on_fact(&mut self, node: NodeId, fact: &Fact<V>) {
        match fact {
            Fact::Opened { ballot } => {
                self.proposers.on_ballot_opened(node, *ballot);
                self.opened_ballots.push((node, *ballot));
            }
            Fact::Promised { ballot, from: first_slot, votes } => {
                let verb = if self.kind.is_raft() { "voted in" } else { "promised" };
                self.on_commitment(node, *first_slot, *ballot, verb);
                if !self.kind.has_slots() {
                    for (_, vote) in votes {
                        self.proposers.on_vote_reported(*ballot, node, vote.ballot, vote.value.to_string());
                    }
                }
            }
            Fact::Proposed { slot, ballot, value, quorum } => self.on_proposed(node, *slot, *ballot, value, *quorum),
            Fact::Voted { slot, vote } => self.on_vote(node, *slot, vote.ballot, vote.value.clone()),
            Fact::VotedAll { ballot, from: Slot(first_slot), values } => {
                let slots = (*first_slot..).map(Slot);
                for (slot, value) in slots.zip(values) {
                    self.on_vote(node, slot, *ballot, value.clone());
                }
            }
            Fact::Learned { slot, value } => self.on_learned(node, *slot, value),
            Fact::Executed { slot, answer } => {
                let description = self.node_mut(node).learned.entry(*slot).or_default();
                *description += &format!(", executed: {answer}");
            }
            Fact::Installed { .. } if self.has_owners => {}
            Fact::Installed { upto: end_slot } => {
                let history = self.node_mut(node);
                history.learned.retain(|slot, _| slot >= end_slot);
                history.snapshot_end = Some(*end_slot);
            }
            _ => {}
        }
    }

    /// Records that `node` proposed `value` after receiving promises from `quorum`.
    fn on_proposed(&mut self, node: NodeId, slot: Slot, ballot: Ballot, value: &V, quorum: NodeSet) {
        self.proposals.entry(Proposal { slot, ballot, value: value.clone() }).or_insert((node, self.position));

        let is_unlearned = self.highest_learned.as_ref().is_none_or(|(highest, _)| *highest < slot);
        if is_unlearned && self.voters.configuration().is_some() && value.to_string().starts_with("members ") {
            self.proposed_change = Some(slot);
        }

        if !self.kind.has_slots() {
            let was_chosen = self.decisions().any(|decision| decision.proposal.value == *value);
            // `on_proposal` fills in `highest_vote` and `inference`.
            let proposal = ExplainedProposal {
                node,
                ballot,
                value: value.to_string(),
                highest_vote: None,
                inference: Inference::NotChosen,
                was_chosen,
                position: self.position,
            };
            self.proposers.on_proposal(proposal, quorum, &self.voters.of_slot(slot));
        }
    }

    /// Records that `node` learned `value`, and keeps the evidence if the value isn't actually chosen.
    fn on_learned(&mut self, node: NodeId, slot: Slot, value: &V) {
        // An Egalitarian Paxos replica reports a value again after executing it. Keep the existing entry in that case.
        if !self.has_owners || !self.node_mut(node).learned.contains_key(&slot) {
            self.node_mut(node).learned.insert(slot, value.to_string());
        }

        self.proposers.on_stopped(node);
        self.proposed_change.take_if(|change_slot| *change_slot <= slot);
        let cost_so_far = Cost { delays: self.node_mut(node).chain_length, ..self.cost };
        self.cost_until_learned.get_or_insert(cost_so_far);

        let learned_evidence = |observer: &Self| {
            observer.evidence(NodeSet::only(node), format!("{node} has learned {value}{}.", observer.slot_suffix(slot)))
        };
        if self.highest_learned.as_ref().is_none_or(|(highest, _)| *highest < slot) {
            self.highest_learned = Some((slot, learned_evidence(self)));
        }

        // The application's reference state follows the value that was chosen first in this slot.
        let slot_decisions = self.decisions().filter(|decision| decision.proposal.slot == slot);
        let first_decision = slot_decisions.min_by_key(|decision| decision.position);
        let first_value = first_decision.map(|decision| decision.proposal.value.to_string());
        if let Some((narrator, first_value)) = self.narrator.as_mut().zip(first_value) {
            narrator.application.record_chosen(slot, first_value);
        }

        // Find the ballot in which `value` came closest to being chosen. The fast ballot is the lowest of all.
        let best_ballot = self
            .votes
            .range(Proposal { slot, ballot: Ballot::FAST, value: value.clone() }..)
            .take_while(|(proposal, _)| proposal.slot == slot)
            .filter(|(proposal, _)| proposal.value == *value)
            .max_by_key(|(_, votes)| (votes.chosen_position.is_some(), votes.voters.len()));

        let vote_evidence = match best_ballot {
            Some((_, Votes { chosen_position: Some(_), .. })) => return self.explain_losing_votes(node, slot, value),
            Some((proposal, votes)) => self.too_few_votes_evidence(proposal, votes),
            None => self.evidence(NodeSet::EMPTY, format!("No node had voted for {value}{}.", self.slot_suffix(slot))),
        };

        let facts = [learned_evidence(self), vote_evidence];
        self.premature_learning.get_or_insert(facts);
    }

    /// Records a promise or a vote, and keeps the evidence if its ballot is lower than the node's previous one.
    fn on_commitment(&mut self, node: NodeId, slot: Slot, ballot: Ballot, verb: &'static str) {
        // A node that promises or votes has recovered from any loss of its disk.
        self.lost_disks = self.lost_disks.without(node);

        let covered_slot = self.promises_each_slot.then_some(slot);
        let key = covered_slot.unwrap_or(Slot(0));
        let current = Commitment { ballot, verb, position: self.position };

        match self.node_mut(node).commitments.get(&key).copied() {
            Some(previous) if ballot < previous.ballot => {
                let describe = |Commitment { ballot, verb, position }: Commitment, prefix: &str| {
                    let suffix = covered_slot.map_or_else(String::new, |slot| self.slot_suffix(slot));
                    let text = format!("{prefix}{node} {verb} {}{suffix}.", self.kind.format_ballot(ballot));
                    Evidence { at: position, ..self.evidence(NodeSet::only(node), text) }
                };
                let facts = [describe(previous, ""), describe(current, "Later, ")];
                self.ballot_regression.get_or_insert(facts);
            }
            _ => {
                self.node_mut(node).commitments.insert(key, current);
            }
        }
    }

    /// Records a vote and updates which proposals are chosen.
    fn on_vote(&mut self, node: NodeId, slot: Slot, ballot: Ballot, value: V) {
        let verb = if self.kind.is_raft() { "acknowledged an entry in" } else { "voted in" };
        self.on_commitment(node, slot, ballot, verb);
        self.note(node, EventKind::Voted, Some(&value), Some(ballot));

        let proposal = Proposal { slot, ballot, value };
        let votes = self.votes.entry(proposal.clone()).or_default();
        if votes.voters.insert(node) {
            votes.last_vote_position = self.position;
        }

        // A vote for a membership change can also alter the quorums of later slots, so recheck those too.
        let affected_slots = self.voters.voted(slot, ballot, &proposal.value.to_string(), votes.voters);
        let affected_votes =
            self.votes.range_mut(proposal..).take_while(|(later, _)| affected_slots.contains(&later.slot));

        let mut newly_chosen = Vec::new();
        for (proposal, votes) in affected_votes {
            let is_quorum = self.voters.is_quorum(proposal.slot, proposal.ballot, votes.voters);
            if is_quorum && votes.chosen_position.is_none() {
                newly_chosen.push(proposal.clone());
            }
            votes.chosen_position = is_quorum.then(|| votes.chosen_position.unwrap_or(self.position));
        }

        for Proposal { ballot, value, .. } in newly_chosen {
            self.note(node, EventKind::Chosen, Some(&value), Some(ballot));
            let cost_so_far = Cost { delays: self.node_mut(node).chain_length, ..self.cost };
            self.cost_until_chosen.get_or_insert(cost_so_far);
        }
    }
}
