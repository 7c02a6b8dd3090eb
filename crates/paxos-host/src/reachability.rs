//! Decides from test calls whether the members' addresses work. A *test call* connects to an address as an operator
//! would, and reports what it finds there as a [`CallOutcome`].
//!
//! Before a learner becomes a voter, the leader asks every voter to call all the others at the addresses in the change.
//! A working leader proves only that its own connections work, and those may use different addresses. Before a member
//! moves, the voters call that member. A node that no voter is connected to counts as down and doesn't block the
//! change, so that a dead voter can be replaced.
//!
//! # Usage
//!
//! Throughout this module, `connected` is the set of peers to which the node has an outgoing connection.
//!
//! 1. The leader gets a [`ReachabilityCheck`] from [`membership`](crate::membership), and sends its
//!    [`calls`](ReachabilityCheck::calls) to its [`callers`](ReachabilityCheck::callers).
//! 2. Each caller makes test calls to [`Calls::addresses`] and replies with [`Calls::results`].
//! 3. The leader passes the results to [`ReachabilityCheck::objection`]. Until then, it objects to the change with
//!    `InProgress`.
//!
//! Every node also runs [`find_misaddressed_nodes`] periodically and keeps the result.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
};

use paxos_members::{Members, Objection};
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::routes::{Address, Roster, parse_addresses};

/// The test calls that must succeed before the leader proposes a membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReachabilityCheck {
    /// The members after the change.
    next: Members,
    /// The members to call.
    callees: NodeSet,
    /// The members whose addresses change.
    moved: NodeSet,
}

/// A request to make test calls to some members. This type is sent between nodes, so its fields can't change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    /// A random number that keeps the results of earlier calls from being reused.
    id: u64,
    /// Each member's address, and its [run ID](Roster::run_id) as the leader knows it.
    targets: BTreeMap<NodeId, (String, Option<u64>)>,
    /// The members to call.
    called: NodeSet,
    /// The members whose addresses change.
    moved: NodeSet,
}

/// The members that don't respond at their published address, each with the address at which it does respond.
pub type MisaddressedNodes = BTreeMap<NodeId, String>;

/// One node's results for a [`Calls`] request. This type is also sent between nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CallResults {
    /// The peers to which the node is connected, at any address.
    linked: NodeSet,
    /// The members whose test calls failed.
    failed: BTreeMap<NodeId, Failure>,
    /// Whether the new addresses would make the node
    /// [conclude that it is in a copy of the cluster](Roster::is_elsewhere).
    would_be_elsewhere: bool,
}

/// Why a test call didn't reach the expected member.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Failure {
    /// The reason, as shown to the operator.
    why: String,
    /// Whether a node did respond at the address, but rejected the call or wasn't the expected member.
    is_taken: bool,
}

/// What a test call finds at an address.
#[derive(Clone, Debug)]
pub enum CallOutcome {
    /// The node with this ID and [run ID](Roster::run_id) accepted the call.
    Accepted(NodeId, Option<u64>),
    /// A node rejected the call for this reason.
    Rejected(String),
    /// No node responded. Holds the error message.
    Unreachable(String),
}

impl ReachabilityCheck {
    /// Creates the check for a change to `next`, or returns `None` if no member moves or becomes a voter.
    pub(crate) fn new<A: Address>(next: &Members, current_voters: NodeSet, roster: &Roster<A>) -> Option<Self> {
        let has_moved = |node: &NodeId| {
            let addresses = roster.published_address(*node).zip(next.addresses.get(node));
            addresses.is_some_and(|(current, proposed)| current.text() != proposed)
        };

        let moved: NodeSet = next.nodes().iter().filter(has_moved).collect();
        // If the change adds a voter, all voters are called too.
        let callees = if next.voters().is_subset(current_voters) { moved } else { moved.union(next.voters()) };
        (!callees.is_empty()).then(|| Self { next: next.clone(), callees, moved })
    }

    /// The nodes that make the calls, which always include the leader.
    pub fn callers(&self, leader: NodeId, connected: NodeSet) -> NodeSet {
        self.next.voters().intersection(connected).with(leader)
    }

    /// Builds the request to send to each caller. `id` is a random number.
    pub fn calls<A: Address>(&self, id: u64, roster: &Roster<A>) -> Calls {
        let target = |node| Some((node, (self.next.addresses.get(&node)?.clone(), roster.run_id(node))));
        Calls {
            id,
            targets: self.next.nodes().iter().filter_map(target).collect(),
            called: self.callees,
            moved: self.moved,
        }
    }

    /// Returns the reason why the change has to wait, if there is one.
    ///
    /// `results` has an entry for each caller, which is an error if the leader couldn't query that caller. The leader
    /// uses `call` to look for an unreachable member at its other addresses.
    pub fn objection<A: Address>(
        &self,
        results: &BTreeMap<NodeId, Result<CallResults, String>>,
        roster: &Roster<A>,
        misaddressed: &MisaddressedNodes,
        call: impl Fn(&A) -> CallOutcome,
    ) -> Option<Objection> {
        let Self { next, callees, moved } = self;
        // A node counts as running if it is a caller, was found at another address, or is connected to a caller.
        let responding: NodeSet =
            results.keys().copied().chain(still_misaddressed(misaddressed, roster).into_keys()).collect();
        let running = results.values().flatten().fold(responding, |nodes, result| nodes.union(result.linked));

        let responds_at = |node, address: &A| call(address).into_failure(node, roster.run_id(node)).is_none();
        // Builds the objection for a failed call, including another address at which the callee does respond.
        let unreachable_objection = |caller, callee, reason: &str| {
            let address = next.addresses.get(&callee).cloned().unwrap_or_default();
            let working_address = [roster.claimed_address(callee), roster.address(callee)]
                .into_iter()
                .flatten()
                .filter(|candidate| !candidate.is_unspecified() && candidate.text() != address)
                .find(|candidate| responds_at(callee, candidate))
                .map(|candidate| candidate.to_string());
            Objection::Unreachable { from: caller, to: callee, address, why: reason.into(), found: working_address }
        };

        // Object if a caller can't reach a member that is running, or finds another node at its address.
        for (&caller, result) in results {
            let CallResults { linked: connected, failed: failures, .. } = match result {
                Ok(result) => result,
                Err(error) => return Some(unreachable_objection(roster.node(), caller, error)),
            };

            // A node doesn't have to reach itself, which may be impossible behind a NAT. A sole caller is the
            // exception, because no other node can test its address.
            for callee in callees.iter().filter(|callee| *callee != caller || results.len() == 1) {
                let is_disconnected = callee != caller && !connected.contains(callee) && !moved.contains(callee);
                let is_running = || {
                    let responds_at_claimed_address =
                        || roster.claimed_address(callee).is_some_and(|address| responds_at(callee, &address));
                    running.contains(callee) || (moved.contains(callee) && responds_at_claimed_address())
                };

                match failures.get(&callee) {
                    Some(Failure { why: reason, is_taken: is_address_taken }) if *is_address_taken || is_running() => {
                        return Some(unreachable_objection(caller, callee, reason));
                    }
                    None if is_disconnected && is_running() => {
                        return Some(unreachable_objection(caller, callee, "there is no connection between them"));
                    }
                    _ => {}
                }
            }
        }

        // Object if the new addresses would make the leader or a moved node conclude that it is in a copy of the
        // cluster.
        let is_affected = |node| moved.contains(node) || (node == roster.node() && !moved.is_empty());
        let mut affected_results = results.iter().filter(|(node, _)| is_affected(**node));
        let (node, _) =
            affected_results.find(|(_, result)| result.as_ref().is_ok_and(|result| result.would_be_elsewhere))?;
        Some(Objection::NotStartedAt(*node, next.addresses.get(node)?.clone()))
    }
}

impl Calls {
    /// Returns the members that a node must call, with their addresses. A dead machine may never respond, so a member
    /// that the node isn't connected to is called only if it moves.
    pub fn addresses<A: Address>(&self, connected: NodeSet) -> BTreeMap<NodeId, A> {
        let callees = connected.union(self.moved).intersection(self.called);
        parse_addresses(self.address_texts().filter(|(node, _)| callees.contains(**node)))
    }

    /// Evaluates the `outcomes` of the calls to these [`addresses`](Self::addresses). The two sets hold the peers that
    /// the node was connected to before and after making the calls.
    pub fn results<A: Address>(
        &self,
        outcomes: BTreeMap<NodeId, CallOutcome>,
        connected_before: NodeSet,
        connected_after: NodeSet,
        roster: &Roster<A>,
    ) -> CallResults {
        let failure_of = |(node, outcome): (NodeId, CallOutcome)| {
            let (_, run_id) = self.targets.get(&node)?;
            Some((node, outcome.into_failure(node, *run_id)?))
        };

        CallResults {
            // A connection that came up during the calls proves nothing about the address.
            linked: connected_after.intersection(connected_before.union(self.moved)),
            failed: outcomes.into_iter().filter_map(failure_of).collect(),
            would_be_elsewhere: roster.would_be_elsewhere(&parse_addresses(self.address_texts())),
        }
    }

    /// Each member's address, without its run ID.
    fn address_texts(&self) -> impl Iterator<Item = (&NodeId, &String)> {
        self.targets.iter().map(|(node, (address, _))| (node, address))
    }
}

impl CallOutcome {
    /// Returns why the call failed, or `None` if it reached `node`. `run_id` distinguishes the member from a node with
    /// the same ID in another cluster or in a copy of this one.
    fn into_failure(self, node: NodeId, run_id: Option<u64>) -> Option<Failure> {
        let reason = match self {
            Self::Accepted(other_node, _) if other_node != node => format!("{other_node} is running at that address"),
            Self::Accepted(_, other_run_id) if other_run_id != run_id => format!(
                "the {node} at that address hasn't connected to the leader, so it belongs to another cluster or has \
                 the wrong --peers"
            ),
            Self::Accepted(..) => return None,
            Self::Rejected(reason) => reason,
            Self::Unreachable(reason) => return Some(Failure { why: reason, is_taken: false }),
        };
        Some(Failure { why: reason, is_taken: true })
    }
}

/// Finds the `peers` that respond at the address they claim in their handshake, but not at the one that is published to
/// clients.
pub fn find_misaddressed_nodes<A: Address>(
    peers: NodeSet,
    connected: NodeSet,
    roster: &Roster<A>,
    call: impl Fn(&A) -> CallOutcome,
) -> MisaddressedNodes {
    let actual_address = |node| {
        let responds_at = |address| call(address).into_failure(node, roster.run_id(node)).is_none();
        let published = roster.published_address(node)?;
        let claimed = roster.claimed_address(node)?;
        // An open connection at the published address proves that it works, so no call is needed.
        let published_works = connected.contains(node) && roster.address(node)? == published;
        let is_misaddressed =
            !published_works && claimed != published && responds_at(&claimed) && !responds_at(&published);
        is_misaddressed.then(|| (node, claimed.to_string()))
    };

    peers.iter().filter_map(actual_address).collect()
}

/// Returns the `misaddressed` nodes whose address hasn't been corrected by a membership change since they were found.
pub fn still_misaddressed<A: Address>(misaddressed: &MisaddressedNodes, roster: &Roster<A>) -> MisaddressedNodes {
    let mut remaining = misaddressed.clone();
    remaining.retain(|node, actual_address| {
        roster.published_address(*node).is_some_and(|published| published.text() != actual_address)
    });
    remaining
}

#[cfg(test)]
mod tests;
