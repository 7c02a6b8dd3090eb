//! Whether a node may save its store.
//!
//! `etcdctl snapshot save` shows no warning, so it must fail if the file would lack writes. The exception is a cluster
//! without a leader, where a backup is needed most. A node then saves what it knows, unless this is nothing.

use std::{future::pending, sync::Arc};

use paxos_coordination::{Error, Restore, api::StatusResponse};
use paxos_server::{etcd::MACHINE, tools::command_line::program_of};
use tokio::select;
use tracing::warn;

use crate::{node::Node, status::Status};

/// What a node knows when it has failed to catch up.
#[derive(Clone, Copy)]
struct Facts {
    /// The node follows a leader, or a leader has answered it as a client.
    has_leader: bool,
    /// The number of slots that it has applied.
    applied: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Refusal {
    CatchesUp,
    Empty,
}

/// Waits until the node has all acknowledged writes, or has found that there is no leader.
///
/// A refusal does not have the code `Unavailable`, after which `etcdctl` would repeat its call without end.
pub(super) async fn check(node: &Node) -> Result<(), Status> {
    let Some((facts, now)) = gather(node).await? else { return Ok(()) };
    let id = node.shared.running.id;
    let closed = now.errors.into_iter().find(|error| [Restore::STARTING, Restore::LOADING].contains(&error.as_str()));
    Err(Status::failed_precondition(match (closed, refusal(facts)) {
        (Some(closed), _) => closed,
        (None, Some(Refusal::CatchesUp)) => {
            format!("{id} has not caught up with the leader. Try again later, or use another endpoint")
        }
        (None, Some(Refusal::Empty)) => format!(
            "{id} has no leader and has not applied any writes. Use another endpoint. If no other node is left, run \
             `{} backup FILE --node {}`, which also saves the writes that {id} has only voted for",
            program_of(Some(MACHINE)),
            id.0
        ),
        (None, None) => {
            warn!(
                target: "paxos::node", node = %id,
                "this node has no leader, so the backup that it is sending may be missing some writes"
            );
            return Ok(());
        }
    }))
}

/// Returns `None` if the node has caught up.
async fn gather(node: &Node) -> Result<Option<(Facts, StatusResponse)>, Status> {
    // A node that has just started needs time to hear of the leader, so its first attempt waits for one.
    let [first, second] =
        [node.has_caught_up(), true].map(|needs_leader| Node::new(Arc::clone(&node.shared), needs_leader));
    let mut is_confirmed = false;
    let confirm = async {
        is_confirmed = node.shared.running.client.get(&b""[..]).await.is_ok();
        pending().await
    };
    let first = select! {
        caught_up = first.catch_up() => caught_up,
        never = confirm => never,
    };
    let Err(failure) = (if first.is_ok() { first } else { second.catch_up().await }) else { return Ok(None) };
    let now = node.status().await?;
    let facts = Facts { has_leader: is_confirmed || !failure.is(Error::NoLeader), applied: now.raft_applied_index };
    Ok(Some((facts, now)))
}

const fn refusal(Facts { has_leader, applied }: Facts) -> Option<Refusal> {
    if has_leader {
        Some(Refusal::CatchesUp)
    } else if applied == 0 {
        Some(Refusal::Empty)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_with_data_and_without_a_leader_saves_what_it_has() {
        let all = [(false, 9), (false, 0), (true, 9), (true, 0)];
        let refusals = all.map(|(has_leader, applied)| refusal(Facts { has_leader, applied }));
        assert_eq!(refusals, [None, Some(Refusal::Empty), Some(Refusal::CatchesUp), Some(Refusal::CatchesUp)]);
    }
}
