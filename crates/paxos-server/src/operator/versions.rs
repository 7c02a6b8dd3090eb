//! Queries which version of a custom state machine each node runs. See `StateMachine::VERSION`.

use std::{collections::BTreeMap, time::Instant};

use paxos_kv::client::Config;
use paxos_process::{NodeId, NodeSet};

pub use crate::operator::wire::Versions;
use crate::{
    operator::{
        inspect::{node_timeout, query_node},
        wire::Question,
    },
    os::threads::map_in_parallel,
};

/// Queries the versions of `nodes` in parallel. Waits until `deadline`, but no longer than the timeout for one node's
/// response. The result omits nodes that don't respond, don't run a custom state machine, or use a library that is too
/// old to report a version.
///
/// # Panics
///
/// Panics if `config` doesn't contain one of the nodes.
#[must_use]
pub fn versions(config: &Config, nodes: NodeSet, deadline: Instant) -> BTreeMap<NodeId, Versions> {
    let deadline = deadline.min(Instant::now() + node_timeout(config));
    let responses =
        map_in_parallel(nodes, |node| query_node::<Option<Versions>>(config, node, Question::Versions, deadline));
    responses.into_iter().filter_map(|(node, response)| Some((node, response.ok()??))).collect()
}
