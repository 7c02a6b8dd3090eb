//! Decides which cluster a client or a tool believes. All functions are pure.
//!
//! Two clusters can have the same name and the same key, and the address of a dead member can get a new owner. So a caller
//! compares the cluster IDs that the nodes send in their handshakes:
//!
//! 1. It first asks all addresses that its user has given, and believes the cluster that has more than half of the answers.
//! 2. From then on, it refuses each node that has no mark of this cluster.
//! 3. A client changes to another cluster only if this one answers at more than half of the given addresses, as after a restore.
//!
//! Nodes up to version 0.3.0 send no cluster ID, so they are always believed.

use std::collections::BTreeSet;

use super::Fingerprint;
use crate::store::ClusterId;

/// The cluster that a caller believes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Belief(
    /// `None` if no node has sent a cluster ID.
    Option<ClusterId>,
);

impl Belief {
    /// The cluster of this node.
    #[must_use]
    pub fn of(node: &Fingerprint) -> Self {
        Self(node.cluster.clone())
    }

    /// The belief of a new caller that has got these `answers`. `None` without answers, and if they come from several clusters
    /// of which none has more than half. A node without marks has no vote in this.
    #[must_use]
    pub fn first(answers: &[Fingerprint]) -> Option<Self> {
        let ids: Vec<_> = answers.iter().filter_map(Fingerprint::marks).collect();
        if ids.is_empty() {
            return answers.first().map(Self::of);
        }
        // The first members of a new cluster have no common mark until they have met.
        let may_be_one = ids.iter().all(|id| ids.iter().all(|other| id.may_join(other)));
        majority(&ids, ids.len()).or_else(|| may_be_one.then(|| Self::in_all(ids)))
    }

    /// Whether the rest of this number of `addresses` need not answer, because most of them have given the same answer.
    #[must_use]
    pub fn is_decided(answers: &[Fingerprint], addresses: usize) -> bool {
        let ids: Vec<_> = answers.iter().filter_map(Fingerprint::marks).collect();
        majority(&ids, addresses).is_some() || addresses < 2 * (answers.len() - ids.len())
    }

    /// Whether a caller must give its `silent` addresses much more time: they could outvote the `answers`, or break a tie.
    /// Otherwise, a near node of another cluster would win against far or busy nodes of the right one.
    #[must_use]
    pub fn is_open(answers: &[Fingerprint], silent: usize) -> bool {
        answers.len() < silent || Self::first(answers).is_none()
    }

    /// Why there is no [first](Self::first) belief, although nodes have answered.
    #[must_use]
    pub fn tie(answers: &[Fingerprint]) -> String {
        let seeds: BTreeSet<_> = answers.iter().filter_map(|node| node.marks()?.seed()).collect();
        let origins: String = seeds.iter().map(|seed| format!("; one comes from the backup {seed}")).collect();
        format!("the addresses belong to different clusters: name only one{origins}")
    }

    /// The cluster that has replaced this one, according to the `answers` at this number of `addresses`.
    #[must_use]
    pub fn successor(&self, answers: &[Fingerprint], addresses: usize) -> Option<Self> {
        let others = answers.iter().filter(|node| self.check(node).is_err());
        majority(&others.filter_map(Fingerprint::marks).collect::<Vec<_>>(), addresses)
    }

    /// Takes the marks of `node`, if this belief has none yet. Returns whether `node` may belong to another cluster than the
    /// earlier nodes, so that sessions must end. This is not assumed if those nodes have only had an earlier version.
    pub fn learn(&mut self, node: &Fingerprint) -> bool {
        let is_news = self.marks().is_none() && node.marks().is_some();
        is_news && std::mem::replace(self, Self::of(node)).0.is_some()
    }

    /// Checks that a client can send its requests to `node`.
    ///
    /// # Errors
    ///
    /// If the node may belong to another cluster. The text says why.
    pub fn check(&self, node: &Fingerprint) -> Result<(), String> {
        self.check_as(false, node)
    }

    /// The same for the requests of an operator. These can also go to a node without marks, which has just joined or lost its
    /// data. Such a node may still turn out to belong to another cluster, so it gets no requests of a client.
    ///
    /// # Errors
    ///
    /// If the node has only marks of another cluster. The text says so.
    pub fn check_for_operator(&self, node: &Fingerprint) -> Result<(), String> {
        self.check_as(true, node)
    }

    pub(crate) fn check_as(&self, is_operator: bool, node: &Fingerprint) -> Result<(), String> {
        let (Some(own), Some(its)) = (self.marks(), &node.cluster) else { return Ok(()) };
        if own.may_match(its) || (its.is_empty() && is_operator) {
            Ok(())
        } else if own.may_join(its) {
            Err("it has not met the other nodes yet, and may belong to another cluster".into())
        } else {
            let origins = its.origins("the node", own, "the cluster of this client").map(|text| format!(": {text}"));
            Err(format!("it belongs to another cluster with the same name{}", origins.unwrap_or_default()))
        }
    }

    fn marks(&self) -> Option<&ClusterId> {
        self.0.as_ref().filter(|id| !id.is_empty())
    }

    fn in_all<'a>(ids: impl IntoIterator<Item = &'a ClusterId>) -> Self {
        let mut all = ClusterId::default();
        ids.into_iter().for_each(|id| all.inherit(id));
        Self(Some(all))
    }
}

/// The cluster whose `ids` are more than half of `total`.
fn majority(ids: &[&ClusterId], total: usize) -> Option<Belief> {
    let groups = ids.iter().map(|id| ids.iter().copied().filter(|other| id.is_same(other)).collect::<Vec<_>>());
    groups.max_by_key(Vec::len).filter(|group| total < 2 * group.len()).map(Belief::in_all)
}

#[cfg(test)]
mod tests {
    use paxos_process::{NodeId, NodeSet};

    use super::*;

    /// A node with the marks of these nodes of a cluster: `a12` has those of n1 and n2 of the cluster A. `A123` has those
    /// of the backup A, and `A123+a12` has both. `a` has no marks, and `old` sends no ID.
    fn node(text: &str) -> Fingerprint {
        let mut id = ClusterId::default();
        for part in text.split('+').map(str::as_bytes) {
            for &number in part.iter().filter(|byte| byte.is_ascii_digit()) {
                let mark =
                    if part[0].is_ascii_uppercase() { [part[0]; 8] } else { [part[0], number, 0, 0, 0, 0, 0, 0] };
                id.inherit(&ClusterId::common(NodeSet::only(NodeId(number - b'0')), mark));
            }
        }
        Fingerprint { cluster: (text != "old").then_some(id), run: None }
    }

    fn nodes(text: &str) -> Vec<Fingerprint> {
        text.split_whitespace().map(node).collect()
    }

    fn belief(text: &str) -> Belief {
        Belief::of(&node(text))
    }

    #[test]
    fn a_new_caller_believes_most_answers_in_any_order() {
        for (answers, expected) in [
            ("", None),
            ("a123", Some("a123")),
            ("b123 a123 a12", Some("a123")),
            ("a1 a1 b3", Some("a1")),
            ("a123 b123", None),
            ("a123 b456", None),
            ("a123 b123 c123", None),
            ("a a a123", Some("a123")),
            ("old old a123", Some("a123")),
            ("a1 a2 a3", Some("a123")),
            ("old", Some("old")),
            ("A123+a1 A123+a2", Some("A123+a12")),
            ("A123+a123 A123+a123 A123+b123", Some("A123+a123")),
        ] {
            let mut all = nodes(answers);
            for _ in 0..2 {
                assert_eq!(Belief::first(&all), expected.map(belief), "{answers}");
                all.reverse();
            }
        }
    }

    #[test]
    fn a_caller_waits_until_most_addresses_agree() {
        for (answers, expected) in
            [("a123", false), ("a123 b123", false), ("a a123", false), ("a123 a12", true), ("old old", true)]
        {
            assert_eq!(Belief::is_decided(&nodes(answers), 3), expected, "{answers}");
        }
        for (answers, silent, expected) in [("b123", 2, true), ("a123 b123", 1, true), ("a123", 1, false)] {
            assert_eq!(Belief::is_open(&nodes(answers), silent), expected, "{answers}");
        }
        assert_eq!(Belief::tie(&nodes("A123 B123 C123")).matches("the backup 4").count(), 3);
    }

    #[test]
    fn a_node_needs_a_common_mark() {
        for (own, its, of_client, of_operator) in [
            ("a12", "a23", true, true),
            ("a123", "b123", false, false),
            ("a123", "b456", false, false),
            ("a1", "b3", false, false),
            ("A123+a123", "A123+b3", false, false),
            ("A1+a1", "A1+b1", false, false),
            ("A123+a123", "A123", true, true),
            ("A123+a123", "a123", true, true),
            ("a123", "b", false, true),
            ("a123", "old", true, true),
            ("old", "a123", true, true),
            ("a", "a123", true, true),
        ] {
            let (belief, node) = (belief(own), node(its));
            let found = (belief.check(&node).is_ok(), belief.check_for_operator(&node).is_ok());
            assert_eq!(found, (of_client, of_operator), "{own} {its}");
        }
        let why = belief("A123").check(&node("B123")).unwrap_err();
        assert!(why.contains("backup 4242424242424242") && why.contains("backup 4141414141414141"), "{why}");
    }

    #[test]
    fn only_one_cluster_at_most_addresses_is_a_successor() {
        for (answers, expected) in [
            ("b123", None),
            ("b123 a123 a123", None),
            ("b123 c123", None),
            ("b b b", None),
            ("b123 b123", Some("b123")),
            ("B123 a123 B123", Some("B123")),
        ] {
            assert_eq!(belief("a123").successor(&nodes(answers), 3), expected.map(belief), "{answers}");
        }
    }

    #[test]
    fn sessions_end_when_a_belief_gets_its_first_marks_except_in_an_update() {
        for (own, its, then, ends) in [
            ("a", "b123", "b123", true),
            ("old", "a123", "a123", false),
            ("a1", "a12", "a1", false),
            ("a", "a", "a", false),
        ] {
            let mut own = belief(own);
            assert_eq!((own.learn(&node(its)), own), (ends, belief(then)), "{its}");
        }
    }
}
