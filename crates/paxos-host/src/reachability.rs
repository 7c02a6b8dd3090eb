//! Decides from test calls whether the addresses of the members work.
//!
//! Before a learner votes, the leader asks each voter to call all others at the addresses in the change. A working
//! leader shows only that its own links work, and these can use other addresses. Before a member moves, the voters call
//! this member. A node to which no voter is connected counts as down and prevents nothing, so that a dead voter can be
//! replaced.
//!
//! # How to drive it
//!
//! A test call connects to an address as an operator, and returns an [`Answer`]. `linked` always has the peers to which
//! the node has an outgoing connection.
//!
//! 1. The leader gets a [`Check`] from [`membership`](crate::membership). It sends [`Check::calls`] to
//!    [`Check::callers`].
//! 2. Each of them calls [`Calls::addresses`], and returns [`Calls::results`].
//! 3. The leader takes [`Check::objection`]. Until then, the objection is `InProgress`.
//!
//! Each node also runs [`find_strays`] regularly, and keeps the result.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
};

use paxos_members::{Members, Objection};
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::routes::{Address, Roster, parse_all};

/// A change of members that needs test calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    next: Members,
    called: NodeSet,
    moved: NodeSet,
}

/// The members that a node should call. Nodes send this value, so its fields cannot change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    /// A random number, so that the results of earlier calls do not count.
    id: u64,
    /// The address of each member, and the run that the leader knows.
    targets: BTreeMap<NodeId, (String, Option<u64>)>,
    called: NodeSet,
    /// The members whose addresses are new.
    moved: NodeSet,
}

/// The members that do not answer at their address, each with the one at which it answers.
pub type Strays = BTreeMap<NodeId, String>;

/// The results of [`Calls`]. Nodes send this value too.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CallResults {
    /// The peers to which the node is connected, at any address.
    linked: NodeSet,
    failed: BTreeMap<NodeId, Failure>,
    would_be_elsewhere: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Failure {
    why: String,
    /// Whether another node has answered.
    is_taken: bool,
}

/// What a test call finds at an address.
#[derive(Clone, Debug)]
pub enum Answer {
    /// This node has accepted the call, and has this [run](Roster::run).
    Node(NodeId, Option<u64>),
    /// A node has refused the call, for this reason.
    Refusal(String),
    /// No node has answered. The text is the error.
    Unreachable(String),
}

impl Check {
    /// `voters` are the current ones. `None` if no member moves or becomes a voter.
    pub(crate) fn new<A: Address>(next: &Members, voters: NodeSet, roster: &Roster<A>) -> Option<Self> {
        let has_moved = |node: &NodeId| {
            let both = roster.published(*node).zip(next.addresses.get(node));
            both.is_some_and(|(now, next)| now.text() != next)
        };
        let moved: NodeSet = next.nodes().iter().filter(has_moved).collect();
        let called = if next.voters().is_subset(voters) { moved } else { moved.union(next.voters()) };
        (!called.is_empty()).then(|| Self { next: next.clone(), called, moved })
    }

    /// The nodes that make the calls. The leader is one of them.
    pub fn callers(&self, leader: NodeId, linked: NodeSet) -> NodeSet {
        self.next.voters().intersection(linked).with(leader)
    }

    /// The request to each caller. `id` is a random number.
    pub fn calls<A: Address>(&self, id: u64, roster: &Roster<A>) -> Calls {
        let target = |node| Some((node, (self.next.addresses.get(&node)?.clone(), roster.run(node))));
        Calls {
            id,
            targets: self.next.nodes().iter().filter_map(target).collect(),
            called: self.called,
            moved: self.moved,
        }
    }

    /// Why the change must wait. `results` has an entry for each caller: an error if the leader could not ask it. With
    /// `call`, the leader looks for a missing member at other addresses.
    pub fn objection<A: Address>(
        &self,
        results: &BTreeMap<NodeId, Result<CallResults, String>>,
        roster: &Roster<A>,
        strays: &Strays,
        call: impl Fn(&A) -> Answer,
    ) -> Option<Objection> {
        let Self { next, called, moved } = self;
        let answering: NodeSet = results.keys().copied().chain(uncorrected(strays, roster).into_keys()).collect();
        let running = results.values().flatten().fold(answering, |all, result| all.union(result.linked));
        let is_at = |node, address: &A| call(address).failure(node, roster.run(node)).is_none();
        let unreachable = |from, to, why: &str| {
            let address = next.addresses.get(&to).cloned().unwrap_or_default();
            let others = [roster.claimed(to), roster.address(to)].into_iter().flatten();
            let mut others = others.filter(|at| !at.is_unspecified() && at.text() != address);
            let found = others.find(|at| is_at(to, at)).map(|at| at.to_string());
            Objection::Unreachable { from, to, address, why: why.into(), found }
        };
        for (&from, result) in results {
            let CallResults { linked, failed, .. } = match result {
                Ok(result) => result,
                Err(error) => return Some(unreachable(roster.node(), from, error)),
            };
            // A node need not reach itself, for example behind a NAT. But a single node has no other witness.
            for to in called.iter().filter(|to| *to != from || results.len() == 1) {
                let is_unlinked = to != from && !linked.contains(to) && !moved.contains(to);
                let runs = || {
                    let is_found = || roster.claimed(to).is_some_and(|at| is_at(to, &at));
                    running.contains(to) || moved.contains(to) && is_found()
                };
                match failed.get(&to) {
                    Some(Failure { why, is_taken }) if *is_taken || runs() => return Some(unreachable(from, to, why)),
                    None if is_unlinked && runs() => {
                        return Some(unreachable(from, to, "there is no connection between them"));
                    }
                    _ => {}
                }
            }
        }
        let is_affected = |node| moved.contains(node) || node == roster.node() && !moved.is_empty();
        let mut affected = results.iter().filter(|(node, _)| is_affected(**node));
        let (node, _) = affected.find(|(_, result)| result.as_ref().is_ok_and(|it| it.would_be_elsewhere))?;
        Some(Objection::NotStartedAt(*node, next.addresses.get(node)?.clone()))
    }
}

impl Calls {
    /// Where a node calls whom. A dead machine can be silent. So a member without a connection is called only if it
    /// moves.
    pub fn addresses<A: Address>(&self, linked: NodeSet) -> BTreeMap<NodeId, A> {
        let due = linked.union(self.moved).intersection(self.called);
        parse_all(self.texts().filter(|(node, _)| due.contains(**node)))
    }

    /// Judges the `answers` from these addresses. The node had the links `before` and `after` its calls.
    pub fn results<A: Address>(
        &self,
        answers: BTreeMap<NodeId, Answer>,
        before: NodeSet,
        after: NodeSet,
        roster: &Roster<A>,
    ) -> CallResults {
        let failure =
            |(node, answer): (NodeId, Answer)| Some((node, answer.failure(node, self.targets.get(&node)?.1)?));
        CallResults {
            // A link that has come up in the meantime says nothing about the address.
            linked: after.intersection(before.union(self.moved)),
            failed: answers.into_iter().filter_map(failure).collect(),
            would_be_elsewhere: roster.would_be_elsewhere(&parse_all(self.texts())),
        }
    }

    fn texts(&self) -> impl Iterator<Item = (&NodeId, &String)> {
        self.targets.iter().map(|(node, (address, _))| (node, address))
    }
}

impl CallResults {
    /// The results of a node of an earlier version, which can only report its connections.
    pub fn without_calls(linked: NodeSet) -> Self {
        Self { linked, ..Self::default() }
    }
}

impl Answer {
    /// `None` if this is `node`. `run` tells the member from a node with the same ID in another cluster, or in a copy.
    fn failure(self, node: NodeId, run: Option<u64>) -> Option<Failure> {
        let why = match self {
            Self::Node(other, _) if other != node => format!("{other} is running at that address"),
            Self::Node(_, other) if other != run => format!(
                "the {node} at that address hasn't connected to the leader, so it belongs to another cluster or has \
                 the wrong --peers"
            ),
            Self::Node(..) => return None,
            Self::Refusal(why) => why,
            Self::Unreachable(why) => return Some(Failure { why, is_taken: false }),
        };
        Some(Failure { why, is_taken: true })
    }
}

/// Finds the `peers` that answer at the address in their hello, but not at the one that clients get.
pub fn find_strays<A: Address>(
    peers: NodeSet,
    linked: NodeSet,
    roster: &Roster<A>,
    call: impl Fn(&A) -> Answer,
) -> Strays {
    let stray = |node| {
        let is_at = |address| call(address).failure(node, roster.run(node)).is_none();
        let published = roster.published(node)?;
        let claimed = roster.claimed(node)?;
        let works = linked.contains(node) && roster.address(node)? == published;
        (!works && claimed != published && is_at(&claimed) && !is_at(&published)).then(|| (node, claimed.to_string()))
    };
    peers.iter().filter_map(stray).collect()
}

/// The `strays` whose address no change has corrected since they were found.
pub fn uncorrected<A: Address>(strays: &Strays, roster: &Roster<A>) -> Strays {
    let mut strays = strays.clone();
    strays.retain(|node, at| roster.published(*node).is_some_and(|published| published.text() != at));
    strays
}

#[cfg(test)]
mod tests;
