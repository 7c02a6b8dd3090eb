//! The gRPC health checking protocol. A node is healthy if it is able to vote and can serve a linearizable read.

use std::{future::pending, time::Duration};

use paxos_coordination::{Error, messages};
use tokio::time::{sleep, timeout};

use crate::{
    node::{NodeHandle, POLL_INTERVAL, error_status},
    responses::ResponseSender,
    status::Status,
};

messages! {
    /// Asks for a service's health. As in etcd, the only known service is the empty name, which means the whole server.
    HealthRequest { service: String = [string] }
    /// Reports whether the node is healthy.
    HealthResponse { status: i32 = [int32] }
}

/// Succeeds if this node can complete a linearizable read, and is able to vote, within [`CHECK_TIMEOUT`].
pub(crate) async fn probe(node: &NodeHandle) -> Result<(), Status> {
    let node = NodeHandle::requiring_leader(&node.shared);
    node.check_ready()?;

    let checks = async {
        node.catch_up().await?;
        // An operator may stop the next node as soon as this check passes, so it must not pass while an obstacle keeps
        // this node from voting.
        while node.shared.running.obstacle().is_some() {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    timeout(CHECK_TIMEOUT, checks).await.map_err(|_| error_status(Error::TimedOut))?
}

/// Serves the `Check` call.
pub(crate) async fn check(node: &NodeHandle, request: &HealthRequest) -> Result<HealthResponse, Status> {
    if !request.service.is_empty() {
        return Err(Status::not_found("unknown service"));
    }
    Ok(HealthResponse { status: if probe(node).await.is_ok() { SERVING } else { NOT_SERVING } })
}

/// Serves the `Watch` call, which sends the current status and then every change.
pub(crate) async fn watch(
    node: &NodeHandle,
    request: &HealthRequest,
    responses: &ResponseSender,
) -> Result<(), Status> {
    let mut last_status = None;
    while let Ok(response) = check(node, request).await {
        if last_status.replace(response.status) != Some(response.status) {
            responses.send(&response).await?;
        }
        sleep(WATCH_POLL_INTERVAL).await;
    }

    // `check` only fails for an unknown service. Report that, but keep the stream open.
    responses.send(&HealthResponse { status: SERVICE_UNKNOWN }).await?;
    pending().await
}

// The values of `HealthResponse::status`.
const SERVING: i32 = 1;
const NOT_SERVING: i32 = 2;
const SERVICE_UNKNOWN: i32 = 3;

/// The time limit for one check. It is longer than an election, so that a leader change doesn't fail the check.
pub(crate) const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay between two checks of a `Watch` call.
const WATCH_POLL_INTERVAL: Duration = Duration::from_secs(1);
