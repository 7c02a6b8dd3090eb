//! Decides whether a node's store is fresh enough to be backed up.
//!
//! `etcdctl snapshot save` can't show a warning, so it must fail if the file would be missing writes. The exception is
//! a cluster without a leader, which is when a backup is needed most. A node then saves whatever it has, unless it has
//! nothing at all.

use std::{future::pending, sync::Arc};

use paxos_coordination::{Error, Restore, api::StatusResponse};
use paxos_server::{etcd::MACHINE, tools::command_line::program_of};
use tokio::select;
use tracing::warn;

use crate::{node::NodeHandle, status::Status};

/// What a node knows about itself after it has failed to catch up.
#[derive(Clone, Copy)]
struct NodeState {
    /// Whether the cluster has a leader, as far as this node can tell.
    has_leader: bool,
    /// The number of slots that the node has applied.
    applied_slots: u64,
}

/// Why a node won't serve a backup.
#[derive(Debug, PartialEq, Eq)]
enum Rejection {
    /// There is a leader, so the cluster may have writes that this node is missing.
    CatchingUp,
    /// There is no leader, and the node has nothing to save.
    NoData,
}

/// Waits until the node has applied all acknowledged writes, or has found that there is no leader. Fails if the node
/// must not serve a backup.
///
/// Rejections avoid the `Unavailable` code, because `etcdctl` would retry the call forever.
pub(super) async fn check(node: &NodeHandle) -> Result<(), Status> {
    let Some((state, status)) = try_catch_up(node).await? else { return Ok(()) };

    let id = node.shared.running.id;
    let restore_error =
        status.errors.into_iter().find(|error| [Restore::STARTING, Restore::LOADING].contains(&error.as_str()));

    Err(Status::failed_precondition(match (restore_error, rejection_for(state)) {
        (Some(restore_error), _) => restore_error,
        (None, Some(Rejection::CatchingUp)) => {
            format!("{id} has not caught up with the leader. Try again later, or use another endpoint")
        }
        (None, Some(Rejection::NoData)) => format!(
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

/// Tries twice to catch up. Returns `None` on success, and otherwise the node's state and status.
async fn try_catch_up(node: &NodeHandle) -> Result<Option<(NodeState, StatusResponse)>, Status> {
    // A node that has just started needs time to discover the leader, so its first attempt waits for one.
    let needs_leader = node.has_caught_up();
    let first_attempt = NodeHandle::new(Arc::clone(&node.shared), needs_leader);
    let second_attempt = NodeHandle::requiring_leader(&node.shared);

    // During the first attempt, also send a read through the cluster client, which looks for the leader on its own
    // connections. A response shows that there is a leader, even if this node doesn't follow it.
    let mut leader_responded = false;
    let probe_leader = async {
        leader_responded = node.shared.running.client.get(&b""[..]).await.is_ok();
        pending().await // only the first attempt may end the `select!`
    };
    let first_result = select! {
        result = first_attempt.catch_up() => result,
        never = probe_leader => never,
    };
    if first_result.is_ok() {
        return Ok(None);
    }
    let Err(failure) = second_attempt.catch_up().await else { return Ok(None) };

    let status = node.status().await?;
    let has_leader = leader_responded || !failure.is_error(Error::NoLeader);
    Ok(Some((NodeState { has_leader, applied_slots: status.raft_applied_index }, status)))
}

/// Returns why a node that couldn't catch up must reject the backup, or `None` if it may save what it has.
const fn rejection_for(NodeState { has_leader, applied_slots }: NodeState) -> Option<Rejection> {
    if has_leader {
        Some(Rejection::CatchingUp)
    } else if applied_slots == 0 {
        Some(Rejection::NoData)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_backup_is_allowed_only_with_data_and_no_leader() {
        let states = [(false, 9), (false, 0), (true, 9), (true, 0)];
        let rejections =
            states.map(|(has_leader, applied_slots)| rejection_for(NodeState { has_leader, applied_slots }));
        assert_eq!(
            rejections,
            [None, Some(Rejection::NoData), Some(Rejection::CatchingUp), Some(Rejection::CatchingUp)]
        );
    }
}
