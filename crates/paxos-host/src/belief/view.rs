//! What a client knows about its cluster: which one it is, its members, and their addresses.

use alloc::{collections::BTreeMap, string::String, vec::Vec};
use core::str::FromStr;

use paxos_members::Report;
use paxos_process::{NodeId, NodeSet};

use super::{Belief, Claim, Era, Survey};

/// The state of a client, without its connections. `A` is an address. To connect to a node:
///
/// 1. If the view [`needs_survey`](Self::needs_survey), run a [`Survey`] of the [`given`](Self::given) addresses, and
///    [`choose`](Self::choose). Keep the connections that pass [`check`](Self::check).
/// 2. Otherwise, try the [`addresses`](Self::addresses) of the node. Pass each handshake to [`admit`](Self::admit), and
///    each failure to [`miss`](Self::miss). A node with another number than the expected one is a failure, also in a
///    survey.
/// 3. If a [`Refusal`] asks for it, run another survey, and [`reconsider`](Self::reconsider).
///
/// Pass each report about the members to [`follow`](Self::follow). Each argument `era` is the one in which the
/// connection or survey has begun. When the [`era`](Self::era) changes, drop all connections. [`Fate`](super::Fate)
/// says what becomes of the writes.
#[derive(Clone, Debug)]
pub struct View<A> {
    /// The addresses from the user, who may reach a node in another way than its peers do.
    given: BTreeMap<NodeId, A>,
    era: Era,
    choice: Choice,
    /// Whether the client never changes to another cluster.
    stays: bool,
    members: BTreeMap<NodeId, Route<A>>,
    /// An old report must not add these nodes again.
    removed: NodeSet,
}

/// Why a client must not use a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The reason, for the user.
    pub why: String,
    /// Whether a survey must show if another cluster has replaced that of the client.
    pub needs_survey: bool,
}

#[derive(Clone, Debug)]
enum Choice {
    Open,
    Cluster(Belief),
    /// The key of the client has its own belief, and checks each handshake.
    Key,
}

#[derive(Clone, Debug)]
struct Route<A> {
    /// The address that another node has reported last.
    reported: Option<A>,
    /// Whether the reported address is tried before the given one.
    prefers_reported: bool,
}

impl<A: Clone + PartialEq + FromStr> View<A> {
    /// A client that has not chosen its cluster yet.
    pub fn new(given: BTreeMap<NodeId, A>) -> Self {
        let members = given.keys().map(|node| (*node, Route::NEW)).collect();
        Self { given, era: Era::default(), choice: Choice::Open, stays: false, members, removed: NodeSet::EMPTY }
    }

    /// A client whose key is bound to a cluster: a handshake fails unless it passes [`Belief::check`]. It has only one
    /// era.
    pub fn with_bound_key(given: BTreeMap<NodeId, A>) -> Self {
        Self { choice: Choice::Key, ..Self::new(given) }
    }

    /// From now on, the client never changes to another cluster.
    pub const fn stay(&mut self) {
        self.stays = true;
    }

    /// The current era.
    pub const fn era(&self) -> Era {
        self.era
    }

    /// The addresses from the user. Only they have a vote in a survey.
    pub const fn given(&self) -> &BTreeMap<NodeId, A> {
        &self.given
    }

    /// The members, as far as the client knows them.
    pub fn nodes(&self) -> NodeSet {
        self.members.keys().copied().collect()
    }

    /// The addresses of a member, in the order in which to try them.
    pub fn addresses(&self, node: NodeId) -> Vec<A> {
        let Some(route) = self.members.get(&node) else { return Vec::new() };
        let mut all: Vec<_> = self.given.get(&node).into_iter().chain(&route.reported).cloned().collect();
        all.dedup();
        if route.prefers_reported {
            all.reverse();
        }
        all
    }

    /// Whether the client has yet to choose its first cluster.
    pub const fn needs_survey(&self) -> bool {
        matches!(self.choice, Choice::Open)
    }

    /// Chooses the first cluster.
    ///
    /// # Errors
    ///
    /// The same as for [`Survey::belief`].
    pub fn choose(&mut self, survey: &Survey<NodeId>) -> Result<(), String> {
        assert!(self.needs_survey(), "a client chooses its first cluster only once");
        self.choice = Choice::Cluster(survey.belief()?);
        Ok(())
    }

    /// Checks a connection of the survey that has just chosen the cluster.
    ///
    /// # Errors
    ///
    /// If the node may belong to another cluster. The text says why.
    pub fn check(&self, claim: &Claim) -> Result<(), String> {
        match &self.choice {
            Choice::Open => Err(NO_CLUSTER.into()),
            Choice::Cluster(belief) => belief.check(claim),
            Choice::Key => Ok(()),
        }
    }

    /// Checks a new connection to `node` at `address`. This can begin a new era.
    ///
    /// # Errors
    ///
    /// If the node may belong to another cluster, or if `era` is over.
    pub fn admit(&mut self, node: NodeId, address: &A, claim: &Claim, era: Era) -> Result<(), Refusal> {
        let too_late = || Refusal { why: NEW_ERA.into(), needs_survey: false };
        if era != self.era {
            return Err(too_late());
        }
        let verdict = self.check(claim);
        self.note_attempt(node, address, verdict.is_ok());
        verdict.map_err(|why| Refusal { why, needs_survey: !self.stays && self.is_given(node, address) })?;
        if let Choice::Cluster(belief) = &mut self.choice
            && belief.learn(claim)
        {
            // The members stay, because the client may know no other running node.
            self.era.0 += 1;
            self.members.values_mut().for_each(|route| route.prefers_reported = false);
            return Err(too_late());
        }
        Ok(())
    }

    /// `node` was not reached at `address`. A silent address takes all the time, so the next attempt begins with the
    /// other one.
    pub fn miss(&mut self, node: NodeId, address: &A, era: Era) {
        if era == self.era {
            self.note_attempt(node, address, false);
        }
    }

    /// Changes to the cluster that has replaced that of the client, if there is one. Returns whether this has begun a
    /// new era.
    pub fn reconsider(&mut self, survey: &Survey<NodeId>, era: Era) -> bool {
        let Choice::Cluster(belief) = &self.choice else { return false };
        let Some(successor) = survey.successor(belief).filter(|_| era == self.era && !self.stays) else { return false };
        let choice = Choice::Cluster(successor);
        *self = Self { era: Era(era.0 + 1), choice, ..Self::new(self.given.clone()) };
        true
    }

    /// Adds the new members of a report, notes their addresses, and forgets the removed members.
    pub fn follow(&mut self, report: &Report, era: Era) {
        if era != self.era {
            return;
        }
        let now = &report.configuration;
        let address = |node| now.members.addresses.get(&node)?.parse::<A>().ok();
        // In a copy of a cluster, an earlier version reports the addresses of the original, also for itself.
        let knows_itself = address(report.node).is_some_and(|at| self.addresses(report.node).contains(&at));
        for node in now.nodes().without(report.node) {
            let Some(address) = address(node) else { continue };
            let route = self.members.entry(node).or_insert(Route::NEW);
            if (knows_itself || !self.given.contains_key(&node)) && route.reported.as_ref() != Some(&address) {
                route.reported = Some(address);
            }
        }
        self.removed = self.removed.union(now.may_stop());
        self.members.retain(|node, _| !self.removed.contains(*node));
    }

    /// Whether the user has given this address for `node`.
    pub fn is_given(&self, node: NodeId, address: &A) -> bool {
        self.given.get(&node) == Some(address)
    }

    fn note_attempt(&mut self, node: NodeId, address: &A, has_worked: bool) {
        let is_given = self.is_given(node, address);
        if let Some(route) = self.members.get_mut(&node) {
            route.prefers_reported = is_given != has_worked;
        }
    }
}

impl<A> Route<A> {
    const NEW: Self = Self { reported: None, prefers_reported: false };
}

const NO_CLUSTER: &str = "the client hasn't identified its cluster yet";
const NEW_ERA: &str = "the client has just switched to another cluster";
