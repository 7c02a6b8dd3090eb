//! Records how a request failed at each node, in order to build the error message that the caller finally gets.
//!
//! Retrying can't fix a certificate, so if TLS fails and no other node can help, the caller gets the error immediately.

use std::{collections::BTreeMap, format, io::ErrorKind, string::String, vec::Vec};

use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

use crate::phrases::list_nodes;

/// The way in which an attempt failed.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum FailureKind {
    Tls,
    ConnectionRefused,
    /// Connecting failed for another reason, such as an unknown host name.
    Unreachable,
    TimedOut,
    /// The node isn't the leader. Contains the leader that it knows of, if any.
    NotLeader(Option<NodeId>),
    /// The node defines the request's types differently, which retrying can't fix.
    DifferentTypes,
    #[default]
    Other,
}

impl FailureKind {
    pub(super) fn from_error(error: &ClientError) -> Self {
        match error {
            _ if error.is_about_tls() => Self::Tls,
            ClientError::Unreachable(error) if error.kind() == ErrorKind::ConnectionRefused => Self::ConnectionRefused,
            ClientError::Unreachable(_) => Self::Unreachable,
            ClientError::TimedOut => Self::TimedOut,
            _ => Self::Other,
        }
    }
}

/// The failed attempts of one request.
#[derive(Default)]
pub(super) struct FailureLog {
    /// The kind and description of the most recent failure at each node.
    last_failures: BTreeMap<NodeId, (FailureKind, String)>,
    /// The nodes that may have proposed the write in any attempt.
    possible_proposers: NodeSet,
}

impl FailureLog {
    /// Records why the latest attempt at `node` failed. An attempt `is_cut_short` if the deadline left it almost no
    /// time. Its timeout then says nothing about the node, so it doesn't replace an earlier failure.
    pub(super) fn record(&mut self, node: NodeId, kind: FailureKind, reason: String, is_cut_short: bool) {
        let is_uninformative = is_cut_short && kind == FailureKind::TimedOut;
        if !(is_uninformative && self.last_failures.contains_key(&node)) {
            self.last_failures.insert(node, (kind, reason));
        }
    }

    /// Records that `node` may have proposed the write.
    pub(super) fn record_possible_proposal(&mut self, node: NodeId) {
        self.possible_proposers.insert(node);
    }

    /// Whether retrying is pointless, because TLS fails with a majority of the nodes and the others are down.
    pub(super) fn is_retry_pointless(&self, nodes: NodeSet) -> bool {
        let is_hopeless = |node: NodeId| {
            matches!(
                self.last_failures.get(&node),
                Some((FailureKind::Tls | FailureKind::ConnectionRefused | FailureKind::Unreachable, _))
            )
        };
        let tls_failures = self.last_failures.values().filter(|(kind, _)| *kind == FailureKind::Tls).count();
        2 * tls_failures > nodes.len() && nodes.iter().all(is_hopeless)
    }

    /// Describes in one line what happened at each of the `nodes`. Nodes with the same result share a clause.
    pub(super) fn explain(&self, nodes: NodeSet) -> String {
        let tried_nodes: NodeSet = self.last_failures.keys().copied().collect();
        let mut clauses = Vec::new();
        if !self.possible_proposers.is_empty() {
            clauses.push(format!("{} may have received the request", list_nodes(self.possible_proposers)));
        }

        // Each group's clause is written when the loop reaches the group's first node.
        for node in tried_nodes {
            let singular_description = |node| self.describe_failure(node, false);
            let description = singular_description(node);
            let group: NodeSet =
                tried_nodes.iter().filter(|other| singular_description(*other) == description).collect();
            if group.iter().next() == Some(node) {
                clauses.push(list_nodes(group) + &self.describe_failure(node, group.len() > 1));
            }
        }

        let untried_nodes = nodes.difference(tried_nodes);
        if !untried_nodes.is_empty() {
            clauses.push(format!("the deadline left no time to try {}", list_nodes(untried_nodes)));
        }

        clauses.join("; ")
    }

    /// Describes `node`'s last failure. The text completes a clause whose subject is `node`, or a group of nodes that
    /// failed in the same way if `is_plural` is set.
    fn describe_failure(&self, node: NodeId, is_plural: bool) -> String {
        let (is, it_believes) = if is_plural { ("are", "they believe") } else { ("is", "it believes") };
        match &self.last_failures[&node] {
            (FailureKind::ConnectionRefused, _) => format!(" {is} unreachable (connection refused)"),
            (FailureKind::TimedOut, _) => " did not respond in time".into(),
            (FailureKind::NotLeader(None), _) => format!(" {is} not the leader"),
            (FailureKind::NotLeader(Some(leader)), _) if *leader == node => format!(" {is} not ready to lead yet"),
            (FailureKind::NotLeader(Some(leader)), _) => {
                format!(" {is} not the leader ({it_believes} that {leader} is)")
            }
            (
                FailureKind::Tls | FailureKind::Unreachable | FailureKind::DifferentTypes | FailureKind::Other,
                reason,
            ) => format!(": {reason}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explanation_covers_every_node() {
        let mut failures = FailureLog::default();
        for (node, kind) in [
            (1, FailureKind::ConnectionRefused),
            (2, FailureKind::NotLeader(None)),
            (3, FailureKind::ConnectionRefused),
        ] {
            failures.record(NodeId(node), kind, String::new(), false);
        }

        assert_eq!(
            failures.explain(NodeSet::first(4)),
            "n1 and n3 are unreachable (connection refused); n2 is not the leader; the deadline left no time to \
             try n4"
        );
    }

    #[test]
    fn cut_short_attempt_does_not_hide_earlier_failure_or_possible_proposal() {
        let mut failures = FailureLog::default();
        let node = NodeId(1);
        failures.record_possible_proposal(node);
        failures.record(node, FailureKind::Other, "a cause".into(), false);
        let is_cut_short = true;
        failures.record(node, FailureKind::TimedOut, String::new(), is_cut_short);

        assert_eq!(failures.explain(NodeSet::only(node)), "n1 may have received the request; n1: a cause");

        // A timeout after a full attempt does replace the earlier failure.
        failures.record(node, FailureKind::TimedOut, String::new(), false);
        assert!(failures.explain(NodeSet::only(node)).ends_with("; n1 did not respond in time"));
    }
}
