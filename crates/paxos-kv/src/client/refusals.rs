//! How one request has failed at each node, for the error that the caller gets in the end.
//!
//! A retry can't repair a certificate, so if TLS fails and no other node can help, the caller gets the error at once.

use std::{collections::BTreeMap, format, io::ErrorKind, string::String, vec::Vec};

use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

use crate::phrases::list_nodes;

/// The kind of a failed attempt.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Cause {
    Tls,
    ConnectionRefused,
    /// There is no connection for another reason, such as an unknown host name.
    Unreachable,
    TimedOut,
    /// The node has named this leader, if it knows one.
    NotLeader(Option<NodeId>),
    #[default]
    Other,
}

impl Cause {
    pub(super) fn of(error: &ClientError) -> Self {
        match error {
            _ if error.is_about_tls() => Self::Tls,
            ClientError::Unreachable(error) if error.kind() == ErrorKind::ConnectionRefused => Self::ConnectionRefused,
            ClientError::Unreachable(_) => Self::Unreachable,
            ClientError::TimedOut => Self::TimedOut,
            _ => Self::Other,
        }
    }
}

/// How the last attempt at each node has failed.
#[derive(Default)]
pub(super) struct Refusals {
    last: BTreeMap<NodeId, (Cause, String)>,
    /// The nodes that may have proposed the write, in any attempt.
    reached: NodeSet,
}

impl Refusals {
    /// Notes why the last attempt at `node` has failed. If the deadline left the attempt almost no time, its timeout
    /// says nothing about the node, so an earlier cause stays.
    pub(super) fn note(&mut self, node: NodeId, cause: Cause, why: String, is_cut_short: bool) {
        if !(is_cut_short && cause == Cause::TimedOut && self.last.contains_key(&node)) {
            self.last.insert(node, (cause, why));
        }
    }

    /// Notes that `node` may have proposed the write.
    pub(super) fn may_have_reached(&mut self, node: NodeId) {
        self.reached.insert(node);
    }

    /// Whether TLS fails with most of the nodes, and the others are down.
    pub(super) fn are_final(&self, nodes: NodeSet) -> bool {
        let is_hopeless = |node: NodeId| {
            matches!(self.last.get(&node), Some((Cause::Tls | Cause::ConnectionRefused | Cause::Unreachable, _)))
        };
        let tls = self.last.values().filter(|(cause, _)| *cause == Cause::Tls).count();
        nodes.len() < 2 * tls && nodes.iter().all(is_hopeless)
    }

    /// What has happened at each of the `nodes`, on one line. Nodes with the same result share a clause.
    pub(super) fn explain(&self, nodes: NodeSet) -> String {
        let tried: NodeSet = self.last.keys().copied().collect();
        let mut clauses = Vec::new();
        if !self.reached.is_empty() {
            clauses.push(format!("{} may have received the request", list_nodes(self.reached)));
        }
        for node in tried {
            let result = self.result(node, false);
            let same: NodeSet = tried.iter().filter(|other| self.result(*other, false) == result).collect();
            if same.iter().next() == Some(node) {
                clauses.push(list_nodes(same) + &self.result(node, 1 < same.len()));
            }
        }
        let untried = nodes.difference(tried);
        if !untried.is_empty() {
            clauses.push(format!("the deadline left no time to try {}", list_nodes(untried)));
        }
        clauses.join("; ")
    }

    /// The rest of a clause that starts with `node`, or with several nodes that have the same result.
    fn result(&self, node: NodeId, is_plural: bool) -> String {
        let (is, it_believes) = if is_plural { ("are", "they believe") } else { ("is", "it believes") };
        match &self.last[&node] {
            (Cause::ConnectionRefused, _) => format!(" {is} unreachable (connection refused)"),
            (Cause::TimedOut, _) => " did not respond in time".into(),
            (Cause::NotLeader(None), _) => format!(" {is} not the leader"),
            (Cause::NotLeader(Some(leader)), _) if *leader == node => format!(" {is} not ready to lead yet"),
            (Cause::NotLeader(Some(leader)), _) => format!(" {is} not the leader ({it_believes} that {leader} is)"),
            (Cause::Tls | Cause::Unreachable | Cause::Other, why) => format!(": {why}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_explanation_covers_every_node() {
        let mut refusals = Refusals::default();
        for (node, cause) in [(1, Cause::ConnectionRefused), (2, Cause::NotLeader(None)), (3, Cause::ConnectionRefused)]
        {
            refusals.note(NodeId(node), cause, String::new(), false);
        }
        assert_eq!(
            refusals.explain(NodeSet::first(4)),
            "n1 and n3 are unreachable (connection refused); n2 is not the leader; the deadline left no time to \
             try n4"
        );
    }

    #[test]
    fn later_attempts_hide_neither_a_cause_nor_a_possible_execution() {
        let (mut refusals, node) = (Refusals::default(), NodeId(1));
        refusals.may_have_reached(node);
        refusals.note(node, Cause::Other, "a cause".into(), false);
        refusals.note(node, Cause::TimedOut, String::new(), true);
        assert_eq!(refusals.explain(NodeSet::only(node)), "n1 may have received the request; n1: a cause");
        refusals.note(node, Cause::TimedOut, String::new(), false);
        assert!(refusals.explain(NodeSet::only(node)).ends_with("; n1 did not respond in time"));
    }
}
