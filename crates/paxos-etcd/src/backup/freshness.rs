//! Decides whether a node's store is fresh enough to be backed up.
//!
//! `etcdctl snapshot save` can't show a warning, and it overwrites an earlier file, so it must fail unless the node has
//! all acknowledged writes. A cluster that has lost its quorum is backed up with `paxos-etcd backup --node`, which
//! reports what may be missing.

use std::{future::pending, sync::Arc};

use paxos_coordination::{Error, Restore};
use paxos_server::{etcd::MACHINE, tools::command_line::program_of};
use tokio::select;

use crate::{node::NodeHandle, status::Status};

/// The result of trying to catch up with the leader.
enum Freshness {
    /// The node has applied all acknowledged writes.
    Current,
    /// There is a leader, but the node couldn't catch up with it.
    Behind,
    /// The cluster has no leader, as far as this node can tell.
    NoLeader,
}

/// Waits until the node has applied all acknowledged writes, and fails if it can't or if its state has diverged.
///
/// Rejections avoid the `Unavailable` code, because `etcdctl` would retry the call forever.
pub(super) async fn check(node: &NodeHandle) -> Result<(), Status> {
    let id = node.shared.running.id;
    let reason = match try_catch_up(node).await {
        _ if node.shared.running.is_suspended() => format!(
            "the state of {id} has diverged, and no quorum shares it. Use another endpoint, or save the data of {id}, \
             which may be wrong, with `{} backup FILE --node {}`",
            program_of(Some(MACHINE)),
            id.0
        ),
        Freshness::Current => return Ok(()),
        Freshness::Behind => {
            format!("{id} has not caught up with the leader. Try again later, or use another endpoint")
        }
        Freshness::NoLeader => format!(
            "{id} has no leader, so its backup could be missing acknowledged writes. Try again later, or use another \
             endpoint. To save only what {id} knows, run `{} backup FILE --node {}`. If the majority is lost for good, \
             follow \"Disaster recovery\" in docs/src/backups.md instead",
            program_of(Some(MACHINE)),
            id.0
        ),
    };

    // A store that is being restored can't catch up either, and that is the more useful reason.
    let errors = node.status().await?.errors;
    let restore_error =
        errors.into_iter().find(|error| [Restore::STARTING, Restore::LOADING].contains(&error.as_str()));
    Err(Status::failed_precondition(restore_error.unwrap_or(reason)))
}

/// Tries twice to catch up.
async fn try_catch_up(node: &NodeHandle) -> Freshness {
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
        return Freshness::Current;
    }

    match second_attempt.catch_up().await {
        Ok(()) => Freshness::Current,
        Err(failure) if failure.is_error(Error::NoLeader) && !leader_responded => Freshness::NoLeader,
        Err(_) => Freshness::Behind,
    }
}
