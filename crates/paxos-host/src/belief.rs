//! Decides which cluster a client or a tool believes.
//!
//! Two clusters can have the same name and the same key, and the address of a dead member can get a new owner. So a
//! caller compares the cluster IDs that the nodes send in their handshakes:
//!
//! 1. It first asks all addresses that its user has given, and believes the cluster that has more than half of the
//!    answers.
//! 2. From then on, it refuses each node that has no mark of this cluster.
//! 3. A client changes to another cluster only if this one answers at more than half of the given addresses, as after a
//!    restore.
//!
//! Nodes up to version 0.3.0 send no cluster ID, so they are always believed.
//!
//! A [`Survey`] collects the answers. A client keeps a [`View`], and a [`tool`] keeps one [`Belief`].

mod era;
mod survey;
#[cfg(test)]
pub(crate) mod tests;
pub mod tool;
mod view;

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

pub use self::{
    era::{Era, Fate, REPLACED},
    survey::{NEAR_NODE, SLOW_NODE, Survey},
    view::{Refusal, View},
};
use crate::cluster_id::ClusterId;

/// The cluster ID that a node has sent in its handshake. `None` if its version has no cluster IDs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim(pub Option<ClusterId>);

/// The cluster that a caller believes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Belief {
    /// `None` if no node has sent a cluster ID.
    id: Option<ClusterId>,
    /// The first answers, if none had a majority. They may come from nodes that have not met yet, or from several
    /// clusters.
    undecided: Vec<ClusterId>,
}

impl Belief {
    /// The cluster of this node.
    #[must_use]
    pub fn of(node: &Claim) -> Self {
        Self { id: node.0.clone(), undecided: Vec::new() }
    }

    /// The belief of a new caller that has got these `answers`. `None` without answers, and if they come from several
    /// clusters of which none has more than half. A node without marks has no vote in this.
    fn first(answers: &[Claim]) -> Option<Self> {
        let ids: Vec<_> = answers.iter().filter_map(Claim::marks).collect();
        if ids.is_empty() {
            return answers.first().map(Self::of);
        }
        // The first members of a new cluster have no common mark until they have met.
        let may_be_one = ids.iter().all(|id| ids.iter().all(|other| id.may_join(other)));
        majority(&ids, ids.len()).or_else(|| {
            may_be_one.then(|| Self { undecided: ids.iter().copied().cloned().collect(), ..Self::in_all(ids) })
        })
    }

    /// Whether the rest of this number of `addresses` need not answer, because most of them have given the same answer.
    fn is_decided(answers: &[Claim], addresses: usize) -> bool {
        let ids: Vec<_> = answers.iter().filter_map(Claim::marks).collect();
        majority(&ids, addresses).is_some() || addresses < 2 * (answers.len() - ids.len())
    }

    /// Whether a caller must give its `silent` addresses much more time: they could outvote the `answers`, or break a
    /// tie. Otherwise, a near node of another cluster would win against far or busy nodes of the right one.
    fn is_open(answers: &[Claim], silent: usize) -> bool {
        answers.len() < silent || Self::first(answers).is_none()
    }

    /// Why there is no [first](Self::first) belief, although nodes have answered.
    fn tie(answers: &[Claim]) -> String {
        let seeds: BTreeSet<_> = answers.iter().filter_map(|node| node.marks()?.seed()).collect();
        let origins: String = seeds.iter().map(|seed| format!("; one was restored from the backup {seed}")).collect();
        format!("the addresses belong to different clusters{origins}. Specify the addresses of only one cluster")
    }

    /// The cluster that has replaced this one, according to the `answers` at this number of `addresses`.
    fn successor(&self, answers: &[Claim], addresses: usize) -> Option<Self> {
        let others = answers.iter().filter(|node| self.check(node).is_err());
        majority(&others.filter_map(Claim::marks).collect::<Vec<_>>(), addresses)
    }

    /// Takes the marks of `node`, if this belief has none yet. Returns whether `node` may belong to another cluster
    /// than the earlier nodes, so that sessions must end. This is not assumed if those nodes have only had an earlier
    /// version.
    fn learn(&mut self, node: &Claim) -> bool {
        let is_news = self.marks().is_none() && node.marks().is_some();
        is_news && core::mem::replace(self, Self::of(node)).id.is_some()
    }

    /// Checks that a client can send its requests to `node`.
    ///
    /// # Errors
    ///
    /// If the node may belong to another cluster. The text says why.
    pub fn check(&self, node: &Claim) -> Result<(), String> {
        self.check_as(false, node)
    }

    /// The same for the requests of an operator. These can also go to a node without marks, which has just joined or
    /// lost its data. Such a node may still turn out to belong to another cluster, so it gets no requests of a client.
    ///
    /// # Errors
    ///
    /// If the node has only marks of another cluster. The text says so.
    pub fn check_for_operator(&self, node: &Claim) -> Result<(), String> {
        self.check_as(true, node)
    }

    fn check_as(&self, is_operator: bool, node: &Claim) -> Result<(), String> {
        let (Some(own), Some(its)) = (self.marks(), &node.0) else { return Ok(()) };
        // Only one cluster can come to have the marks of most answers. So a client waits for it, and never uses two.
        let has_most = self.undecided.is_empty()
            || self.undecided.len() < 2 * self.undecided.iter().filter(|id| id.may_match(its)).count();
        if (own.may_match(its) && (has_most || is_operator)) || (its.is_empty() && is_operator) {
            Ok(())
        } else if own.may_join(its) {
            Err("it hasn't connected to the other nodes yet, so it may belong to another cluster".into())
        } else {
            let origins = its.origins("the node", own, "this client's cluster").map(|text| format!(": {text}"));
            Err(format!("it belongs to another cluster with the same name{}", origins.unwrap_or_default()))
        }
    }

    fn marks(&self) -> Option<&ClusterId> {
        self.id.as_ref().filter(|id| !id.is_empty())
    }

    fn in_all<'a>(ids: impl IntoIterator<Item = &'a ClusterId>) -> Self {
        let mut all = ClusterId::default();
        ids.into_iter().for_each(|id| all.inherit(id));
        Self::of(&Claim(Some(all)))
    }
}

impl Claim {
    /// The cluster ID, unless it is empty.
    fn marks(&self) -> Option<&ClusterId> {
        self.0.as_ref().filter(|id| !id.is_empty())
    }
}

/// The cluster whose `ids` are more than half of `total`.
fn majority(ids: &[&ClusterId], total: usize) -> Option<Belief> {
    let groups = ids.iter().map(|id| ids.iter().copied().filter(|other| id.is_same(other)).collect::<Vec<_>>());
    groups.max_by_key(Vec::len).filter(|group| total < 2 * group.len()).map(Belief::in_all)
}
