//! Asks nodes which version of your state machine they run: see `StateMachine::VERSION`.

use std::{collections::BTreeMap, time::Instant};

use paxos_kv::client::Config;
use paxos_process::{NodeId, NodeSet};

pub use crate::operator::wire::Versions;
use crate::{
    operator::{
        inspect::{patience, question},
        wire::Question,
    },
    os::threads::each,
};

/// Asks these nodes for their versions, until `deadline` and at most for one attempt. The result lacks the nodes that
/// do not answer, have no state machine of your own, or have a library that reports no version.
///
/// # Panics
///
/// If `config` does not contain one of the nodes.
#[must_use]
pub fn versions(config: &Config, nodes: NodeSet, deadline: Instant) -> BTreeMap<NodeId, Versions> {
    let deadline = deadline.min(Instant::now() + patience(config));
    let answers = each(nodes, |node| question::<Option<Versions>>(config, node, Question::Versions, deadline));
    answers.into_iter().filter_map(|(node, answer)| Some((node, answer.ok()??))).collect()
}
