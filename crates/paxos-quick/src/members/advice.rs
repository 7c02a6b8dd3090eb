//! What the user can do about a refusal, a wrong address, or the end of the IDs.

use std::collections::BTreeMap;

use paxos_kv::members::{Configuration, Goal, Objection};
use paxos_process::NodeId;

use crate::{kv::Target, output::on_stderr};

/// Warns about members that answer at another address than their own, and if few IDs are left.
pub(super) fn advise(now: &Configuration, strays: &BTreeMap<NodeId, String>, has_leader: bool, target: &Target) {
    let warn = |text: String| on_stderr(format_args!("warning: {}", target.advice(text)));
    let strays = strays.iter().filter(|(node, _)| now.members.nodes().contains(**node));
    let moves = strays.map(|(node, address)| format!("{}={address}", node.0)).collect::<Vec<_>>().join(" ");
    match (moves.is_empty(), has_leader) {
        (true, _) => {}
        (false, true) => {
            warn(format!(
                "some members respond at a different address than the one stored for them\n\
                 help: run `paxos members move {moves}`"
            ));
        }
        (false, false) => {
            warn(format!("some members have moved\nhelp: restart the other nodes with {moves} in their --peers"));
        }
    }
    match now.unused().len() {
        0 => warn(Objection::NoIdLeft.to_string()),
        left @ ..=FEW => {
            warn(format!(
                "node IDs are running out ({left} left)\n\
                 note: after the last one is used, you will have to restore a backup as a new cluster"
            ));
        }
        _ => {}
    }
}

/// The next step after an objection to `goal`, if the text of the objection cannot name it.
pub(super) fn remedy(objection: &Objection, goal: &Goal, now: &Configuration) -> Option<String> {
    Some(match (objection, &goal.joins) {
        (Objection::Address(member, _), Some((node, address))) if member == node => {
            format!("if {node}'s stored address is wrong, run `paxos members move {}={address}`", node.0)
        }
        (Objection::Address(member, _), Some((node, address))) if goal.leaves == Some(*member) => format!(
            "give {node} another port or, if {member} has failed, run `paxos members remove {}` and then `paxos \
             members add {}={address}`",
            member.0, node.0
        ),
        (Objection::InvalidAddress(address), _) => {
            let (node, _) = now.members.addresses.iter().find(|(_, at)| *at == address)?;
            format!(
                "{address} is {node}'s address in --peers, but belongs in --listen; first store its real address with \
                 `paxos members move {}=HOST:PORT`",
                node.0
            )
        }
        (Objection::Replaced { .. }, Some((node, address))) if !now.nodes().contains(*node) => {
            format!("if you want another voter, run `paxos members add {}={address}`", node.0)
        }
        (Objection::Used(_), _) => {
            let unused = now.unused().iter().min_by_key(|node| node.0.wrapping_sub(1))?; // 0 comes last
            format!("ID {} has never been used", unused.0)
        }
        (Objection::Unreachable { .. }, Some(_)) => "then run this command again, with the correct address".into(),
        _ => return None,
    })
}

/// There is a warning if only this many IDs are left.
const FEW: usize = 5;
