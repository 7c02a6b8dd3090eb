//! The versions of a state machine of your own.

use std::collections::BTreeMap;

use paxos_process::{NodeId, NodeSet};
use paxos_server::versions::Versions;

use crate::voters::names;

/// Says which version is in effect, and which of the `nodes` keep a newer one from taking effect.
pub(super) fn summary(nodes: NodeSet, versions: &BTreeMap<NodeId, Versions>) -> Option<String> {
    let in_effect = versions.values().map(|it| it.in_effect).max()?;
    let newest = versions.values().map(|it| it.program).max()?;
    let updated: NodeSet = versions.iter().filter(|(_, it)| it.program == newest).map(|(node, _)| *node).collect();
    let (now, rest) = (format!("Version {in_effect} of the state machine is in effect."), nodes.difference(updated));
    Some(if newest <= in_effect {
        now
    } else if rest.is_empty() {
        format!(
            "{now} Version {newest} will take effect once the leader has confirmed that all members use the same \
             types."
        )
    } else {
        let (updated, rest) = (names(updated), names(rest));
        format!("{now} Version {newest} is running on {updated}, and will take effect once it also runs on {rest}.")
    })
}
