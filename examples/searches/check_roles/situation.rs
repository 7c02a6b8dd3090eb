//! Describes the risky *situations* in a cluster, such as a replaced leader that is about to receive a chosen value.
//!
//! A description leaves out which nodes, ballots and values are involved, so many runs reach the same situation.
//! `random.rs` continues further runs from each one.

use std::mem::discriminant;

use paxos_messages::{Ballot, Fact, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Happening, Scriptable, World};

use crate::hash::hash;

/// A situation, and where it is in the cluster.
#[derive(Clone, Copy)]
pub(crate) struct Situation {
    /// The hash of the description.
    pub(crate) key: u64,
    /// How close the situation seems to harm. Each point doubles the number of runs that continue from it.
    pub(crate) risk: u32,
    /// The node that the situation is about, or `None` if it is about a slot.
    pub(crate) node: Option<NodeId>,
    /// The index of the message in flight that it is about, if any.
    pub(crate) packet: Option<usize>,
}

/// Follows a run, to remember what a [`World`] doesn't tell about its nodes.
#[derive(Clone, Default)]
pub(crate) struct Observer {
    /// Each node's past, by its number.
    pasts: [Past; MAX_NODES + 1],
}

/// What a node has done since it last started.
#[derive(Clone, Copy, Default)]
struct Past {
    /// The ballot that the node has opened last, and the nodes that have promised it.
    opened: Option<Ballot>,
    promised_by: NodeSet,
    /// The number of slots that it has learned.
    learned: u64,
    is_reading: bool,
    /// The highest ballot that it has promised or voted in, even before a restart.
    committed: Option<Ballot>,
    /// Whether it was a proposer before a restart, so that replies from that time may still arrive.
    was_proposer: bool,
}

/// Describes an *outdated* node, which doesn't know of a higher ballot that has chosen a value or that it has promised.
#[derive(Clone, Copy, Hash)]
struct Outdated {
    /// It has learned a value that only such a ballot has chosen.
    knows_newer_value: bool,
    /// Its ballot has proposed a value that has lost.
    has_losing_proposal: bool,
    /// A restart has made it forget a promise or a vote.
    has_forgotten: bool,
    /// `None` unless that ballot is its own, and a majority has promised it.
    proposer: Option<OutdatedProposer>,
}

#[derive(Clone, Copy, Hash)]
struct OutdatedProposer {
    /// The hash of its first timer, which tells a candidate from a leader.
    timer: u64,
    /// Another node is outdated too, and would therefore still listen to it.
    has_follower: bool,
    /// Such a node has voted for the losing value.
    has_losing_voter: bool,
    /// It has a read to answer, and hasn't learned everything that other nodes have.
    is_stale_reader: bool,
    was_proposer: bool,
}

const MAX_NODES: usize = 5;

impl Observer {
    pub(crate) fn see<P: Scriptable>(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Asked(node, request) => self.past_mut(node).is_reading |= P::read(request).is_some(),
            Happening::Fact(node, Fact::Answered { .. }) => self.past_mut(node).is_reading = false,
            Happening::Fact(node, Fact::Learned { slot, .. }) => self.past_mut(node).learned = slot.0 + 1,
            Happening::Fact(node, Fact::Opened { ballot }) if self.past(node).opened != Some(*ballot) => {
                let past = self.past_mut(node);
                *past = Past { opened: Some(*ballot), promised_by: NodeSet::EMPTY, is_reading: false, ..*past };
            }
            Happening::Fact(node, Fact::Promised { ballot, .. }) => {
                if let Some(proposer) = self.pasts.iter_mut().find(|past| past.opened == Some(*ballot)) {
                    proposer.promised_by.insert(node);
                }
                self.commit(node, *ballot);
            }
            Happening::Fact(node, Fact::Voted { vote, .. }) => self.commit(node, vote.ballot),
            Happening::Crashed(node, _) => {
                let Past { opened, committed, was_proposer, .. } = self.past(node);
                let was_proposer = was_proposer || opened.is_some();
                *self.past_mut(node) = Past { committed, was_proposer, ..Past::default() };
            }
            _ => {}
        }
    }

    fn commit(&mut self, node: NodeId, ballot: Ballot) {
        let past = self.past_mut(node);
        past.committed = past.committed.max(Some(ballot));
    }

    fn past(&self, node: NodeId) -> Past {
        self.pasts[usize::from(node.0)]
    }

    fn past_mut(&mut self, node: NodeId) -> &mut Past {
        &mut self.pasts[usize::from(node.0)]
    }

    /// Returns the highest ballot that `node` has opened or promised.
    fn ballot<P: Scriptable>(&self, world: &World<P>, node: NodeId) -> Option<Ballot> {
        self.past(node).opened.max(world.process(node).memory_of(Slot::END, Slot::END).promised)
    }

    /// Returns the nodes that know no higher ballot than `proposer` does.
    pub(crate) fn followers<P: Scriptable>(&self, world: &World<P>, proposer: NodeId) -> NodeSet {
        let ballot = self.ballot(world, proposer);
        nodes(world).iter().filter(|node| self.ballot(world, *node) <= ballot).collect()
    }

    /// Returns the situations in `world`: those of its slots, of its outdated nodes and of their messages.
    pub(crate) fn situations<P: Scriptable>(&self, world: &World<P>) -> Vec<Situation> {
        let mut situations: Vec<_> = slot_situations(world).collect();
        let newest = chosen_values(world).map(|(_, ballot, _)| ballot).max();
        let is_outdated = |node: &NodeId| self.ballot(world, *node) < newest.max(self.past(*node).committed);
        let outdated: NodeSet = nodes(world).iter().filter(is_outdated).collect();

        for node in outdated {
            let description = self.describe(world, node, outdated.without(node));
            let key = hash(&description);
            let about_node = Situation { key, risk: description.risk(), node: Some(node), packet: None };
            situations.push(about_node);

            for (index, packet) in world.network().iter().enumerate() {
                if (packet.from == node) != (packet.to == node) {
                    let peer = if packet.to == node { packet.from } else { packet.to };
                    let key = hash(&(key, discriminant(&packet.message), packet.to == node, outdated.contains(peer)));
                    situations.push(Situation { key, packet: Some(index), ..about_node });
                }
            }
        }
        situations
    }

    /// Describes the outdated `node`. `others` are the remaining outdated nodes.
    fn describe<P: Scriptable>(&self, world: &World<P>, node: NodeId, others: NodeSet) -> Outdated {
        let Past { opened, promised_by, learned, is_reading, committed, was_proposer } = self.past(node);
        let history = world.history();
        let ballot = self.ballot(world, node);

        let chosen_in = |slot: Slot| chosen_values(world).find(|(other, ..)| *other == slot);
        let is_loser = |slot, value: &P::Decree| chosen_in(slot).is_some_and(|(.., chosen)| chosen != value);
        let mut proposals = history.proposals().iter().filter(|(_, other, _)| Some(*other) == ballot);
        let mut votes = history.votes().iter().filter(|(_, vote, _)| Some(vote.ballot) == ballot);

        let proposer = (opened == ballot && is_majority(world, promised_by)).then(|| OutdatedProposer {
            timer: hash(&world.timers(node).first()),
            has_follower: !others.is_empty(),
            has_losing_voter: votes
                .any(|(slot, vote, voters)| !voters.intersection(others).is_empty() && is_loser(*slot, &vote.value)),
            is_stale_reader: is_reading && history.learned().last().is_some_and(|(slot, _)| slot.0 >= learned),
            was_proposer,
        });
        Outdated {
            knows_newer_value: (0..learned).filter_map(|slot| chosen_in(Slot(slot))).any(|it| Some(it.1) > ballot),
            has_losing_proposal: proposals.any(|(slot, _, value)| is_loser(*slot, value)),
            has_forgotten: ballot < committed,
            proposer,
        }
    }
}

impl Outdated {
    fn risk(self) -> u32 {
        let proposer_risk = self.proposer.map_or(0, |proposer| {
            1 + u32::from(proposer.has_follower) + u32::from(proposer.has_losing_voter || proposer.is_stale_reader)
        });
        proposer_risk + u32::from(self.knows_newer_value) + 4 * u32::from(self.has_forgotten)
    }
}

/// Describes each slot in which several values compete: which ballots have the same value, and how far each has got.
fn slot_situations<P: Scriptable>(world: &World<P>) -> impl Iterator<Item = Situation> {
    const MAX_BALLOTS: usize = 3;

    let history = world.history();
    let slots = history.proposals().chunk_by(|(slot, ..), (next_slot, ..)| slot == next_slot);
    let contested_slots = slots.filter(|all| all.len() <= MAX_BALLOTS && all.iter().any(|it| it.2 != all[0].2));

    contested_slots.map(move |proposals| {
        let mut key = u64::from(nodes(world).len() == MAX_NODES);
        let mut later_voters = NodeSet::EMPTY;
        let mut held_count = 0;
        for (slot, ballot, value) in proposals.iter().rev() {
            let votes = history.votes().iter().find(|(other, vote, _)| other == slot && vote.ballot == *ballot);
            let voters = votes.map_or(NodeSet::EMPTY, |(.., voters)| *voters);

            let first_with_value = proposals.iter().position(|(.., other)| other == value);
            let is_still_held = !voters.is_subset(later_voters);
            key = hash(&(key, first_with_value, is_majority(world, voters), is_still_held));
            later_voters = later_voters.union(voters);
            held_count += u32::from(is_still_held);
        }
        Situation { key, risk: 2 + held_count, node: None, packet: None }
    })
}

/// Returns the chosen values in the order of their slots, each with a ballot that has chosen it.
fn chosen_values<P: Scriptable>(world: &World<P>) -> impl Iterator<Item = (Slot, Ballot, &P::Decree)> {
    let votes = world.history().votes().iter().filter(|(.., voters)| is_majority(world, *voters));
    votes.map(|(slot, vote, _)| (*slot, vote.ballot, &vote.value))
}

fn is_majority<P: Scriptable>(world: &World<P>, some_nodes: NodeSet) -> bool {
    2 * some_nodes.len() > nodes(world).len()
}

fn nodes<P: Scriptable>(world: &World<P>) -> NodeSet {
    world.setting().quorums.members()
}
