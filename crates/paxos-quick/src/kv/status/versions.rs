//! Reports the progress of a rolling upgrade of a user-defined state machine.
//!
//! Each node reports two versions: the newest that its `program` supports, and the one `in_effect` after the slots that
//! it has applied. A new version can take effect only once every member supports it.

use std::collections::BTreeMap;

use paxos_process::{NodeId, NodeSet};
use paxos_server::versions::Versions;

use crate::membership::names;

/// Describes which version is in effect, and which of `nodes` must be upgraded before a newer one can take effect.
/// Returns `None` if no node reported a version.
pub(super) fn upgrade_summary(nodes: NodeSet, versions: &BTreeMap<NodeId, Versions>) -> Option<String> {
    let active_version = versions.values().map(|version| version.in_effect).max()?;
    let newest_version = versions.values().map(|version| version.program).max()?;
    let upgraded_nodes: NodeSet =
        versions.iter().filter(|(_, version)| version.program == newest_version).map(|(node, _)| *node).collect();
    let pending_nodes = nodes.difference(upgraded_nodes);

    let active_summary = format!("Version {active_version} of the state machine is in effect.");
    let text = if newest_version <= active_version {
        active_summary
    } else if pending_nodes.is_empty() {
        format!(
            "{active_summary} Version {newest_version} will take effect once the leader has confirmed that all \
             members use the same types."
        )
    } else {
        let upgraded_names = names(upgraded_nodes);
        let pending_names = names(pending_nodes);
        format!(
            "{active_summary} Version {newest_version} is running on {upgraded_names}, and will take effect once it \
             also runs on {pending_names}."
        )
    };
    Some(text)
}
