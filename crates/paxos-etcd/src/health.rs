//! The health check of gRPC. A node is healthy if it is ready, and can answer a linearizable read.

use std::{future::pending, sync::Arc, time::Duration};

use paxos_coordination::{Error, messages};
use tokio::time::{sleep, timeout};

use crate::{
    node::{Node, PAUSE, status},
    responses::Responses,
    status::Status,
};

messages! {
    /// As in etcd, only the empty name is known. It means the whole server.
    HealthRequest { service: String = [string] }
    /// Whether the node is healthy.
    HealthResponse { status: i32 = [int32] }
}

pub(crate) async fn can_read(node: &Node) -> Result<(), Status> {
    let node = Node::new(Arc::clone(&node.shared), true);
    node.check_ready()?;
    let read = async {
        node.catch_up().await?;
        // An operator stops the next node after this answer, so it must not pass while this node cannot vote.
        while node.shared.port.obstacle().is_some() {
            sleep(PAUSE).await;
        }
        Ok(())
    };
    timeout(CHECK_TIMEOUT, read).await.map_err(|_| status(Error::TimedOut))?
}

pub(crate) async fn check(node: &Node, request: &HealthRequest) -> Result<HealthResponse, Status> {
    if !request.service.is_empty() {
        return Err(Status::not_found("unknown service"));
    }
    Ok(HealthResponse { status: if can_read(node).await.is_ok() { SERVING } else { NOT_SERVING } })
}

/// Sends the current state, and then each change.
pub(crate) async fn watch(node: &Node, request: &HealthRequest, responses: &Responses) -> Result<(), Status> {
    let mut last = None;
    while let Ok(now) = check(node, request).await {
        if last.replace(now.status) != Some(now.status) {
            responses.send(&now).await?;
        }
        sleep(Duration::from_secs(1)).await;
    }
    responses.send(&HealthResponse { status: SERVICE_UNKNOWN }).await?;
    pending().await
}

const SERVING: i32 = 1;
const NOT_SERVING: i32 = 2;
const SERVICE_UNKNOWN: i32 = 3;
/// Longer than an election, so that a change of the leader fails no check.
pub(crate) const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
