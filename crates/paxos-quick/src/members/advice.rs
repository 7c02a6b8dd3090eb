//! Warnings and hints for `paxos members`: what to do about a rejected change, an outdated address or a shortage of
//! node IDs.
//!
//! An [`Objection`] is the reason for a rejection. [`Target::advice`] completes the `paxos` commands in a hint with the
//! flags that select the user's cluster.

use std::collections::BTreeMap;

use paxos_kv::members::{Configuration, Goal, Objection};
use paxos_process::NodeId;

use crate::{kv::Target, output::on_stderr};

/// Warns if any members have been found at an address other than their stored one, or if few node IDs are left.
pub(super) fn print_warnings(
    membership: &Configuration,
    moved_nodes: &BTreeMap<NodeId, String>,
    has_leader: bool,
    target: &Target,
) {
    let warn = |text: String| on_stderr(format_args!("warning: {}", target.advice(text)));

    let moved_members = moved_nodes.iter().filter(|(node, _)| membership.members.nodes().contains(**node));
    let move_arguments =
        moved_members.map(|(node, address)| format!("{}={address}", node.0)).collect::<Vec<_>>().join(" ");
    // Storing the new addresses is a membership change, which needs a leader.
    match (move_arguments.is_empty(), has_leader) {
        (true, _) => {}
        (false, true) => {
            warn(format!(
                "some members respond at a different address than the one stored for them\n\
                 help: run `paxos members move {move_arguments}`"
            ));
        }
        (false, false) => {
            warn(format!(
                "some members have moved\nhelp: restart the other nodes with {move_arguments} in their --peers"
            ));
        }
    }

    // The ID of a removed node is never reused, so a cluster can run out.
    match membership.unused().len() {
        0 => warn(Objection::NoIdLeft.to_string()),
        remaining @ ..=LOW_ID_THRESHOLD => {
            warn(format!(
                "node IDs are running out ({remaining} left)\n\
                 note: after the last one is used, you will have to restore a backup as a new cluster"
            ));
        }
        _ => {}
    }
}

/// Suggests what to do after `goal`, the requested change, has been rejected. Returns `None` if there is nothing to add
/// to the rejection's own message.
pub(super) fn suggest_remedy(rejection: &Objection, goal: &Goal, membership: &Configuration) -> Option<String> {
    Some(match (rejection, &goal.joins) {
        // The joining node is already a member, at a different address.
        (Objection::Address(member, _), Some((node, address))) if member == node => {
            format!("if {node}'s stored address is wrong, run `paxos members move {}={address}`", node.0)
        }
        // The joining node has the address of the node that it replaces.
        (Objection::Address(member, _), Some((node, address))) if goal.leaves == Some(*member) => format!(
            "give {node} another port or, if {member} has failed, run `paxos members remove {}` and then `paxos \
             members add {}={address}`",
            member.0, node.0
        ),
        // The invalid address may be one that is already stored for a member.
        (Objection::InvalidAddress(address), _) => {
            let (node, _) = membership.members.addresses.iter().find(|(_, stored)| *stored == address)?;
            format!(
                "{address} is {node}'s address in --peers, but belongs in --listen; first store its real address with \
                 `paxos members move {}=HOST:PORT`",
                node.0
            )
        }
        // Another change has already removed the node that was to be replaced.
        (Objection::Replaced { .. }, Some((node, address))) if !membership.nodes().contains(*node) => {
            format!("if you want another voter, run `paxos members add {}={address}`", node.0)
        }
        // The ID belonged to a node that has been removed.
        (Objection::Used(_), _) => {
            let unused_id = membership.unused().iter().min_by_key(|node| node.0.wrapping_sub(1))?; // sort ID 0 last
            format!("ID {} has never been used", unused_id.0)
        }
        (Objection::Unreachable { .. }, Some(_)) => "then run this command again, with the correct address".into(),
        _ => return None,
    })
}

/// The number of remaining node IDs at or below which the user is warned.
const LOW_ID_THRESHOLD: usize = 5;
