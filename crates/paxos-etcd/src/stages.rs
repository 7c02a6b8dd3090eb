//! Startup and graceful shutdown of the client port. A node only accepts calls while it can serve them, so that a
//! client that knows all the nodes uses the others in the meantime.
//!
//! A gRPC client doesn't send any calls on a connection until it has received the server's SETTINGS frame, so a
//! starting node holds that frame back. A stopping node sends GOAWAY, after which the client opens no new calls on the
//! connection (RFC 9113, §6.8).
//!
//! While the node runs, this module logs when its store fills up, and when an *obstacle* keeps it from being ready.

use std::{
    mem,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use paxos_coordination::{Member, TICK};
use paxos_server::readiness::Obstacle;
use tokio::{
    select,
    time::{Instant, sleep},
};
use tracing::{info, warn};

use crate::{
    allocator,
    metrics::Monitor,
    node::{NodeHandle, POLL_INTERVAL},
    queue::LEFTOVER_KEYS_MESSAGE,
    rejections::is_full,
    shared::{SharedState, Stage},
    status::Cause,
};

/// Opens the port once the node has caught up, or has gone too long without a leader. Then tracks the node's readiness
/// and logs every change.
pub(crate) async fn open_port(shared: Arc<SharedState>) {
    let node = shared.running.id;
    // This timeout only counts the time that the node spends without a leader.
    let leaderless_timeout = async {
        let mut remaining = LEADERLESS_TIMEOUT;
        while !remaining.is_zero() {
            sleep(TICK).await;
            let is_leaderless = match shared.tick() {
                Some(Obstacle::NoLeader | Obstacle::NoQuorum(_) | Obstacle::Unconnected(_)) => true,
                // Another obstacle, such as a recovery, can hide the fact that there is no leader.
                Some(_) => shared.running.look(|member: &Member| member.lacks_leader()).await == Some(true),
                None => false,
            };
            if is_leaderless {
                remaining -= TICK;
            }
        }
    };

    select! {
        () = initial_catch_up(NodeHandle::waiting_for_leader(&shared)) => {
            shared.clear_obstacle();
            info!(target: "paxos::node", %node, "accepting client requests");
        }
        () = leaderless_timeout => warn!(
            target: "paxos::node", %node,
            "accepting client requests, although no leader has been found"
        ),
    }

    shared.advance_to(Stage::Serving);
    allocator::set_purge_delay(allocator::RUNNING_PURGE_DELAY_MS);

    // Log only when the kind of obstacle changes, not its details.
    let mut logged_kind = None;
    loop {
        sleep(TICK).await;
        let obstacle = shared.tick();
        let kind = obstacle.as_ref().map(mem::discriminant);

        match obstacle {
            _ if kind == logged_kind => {}
            Some(Obstacle::Diverged) => {} // the node has logged this, and rejects all clients
            Some(obstacle) => {
                warn!(
                    target: "paxos::node", %node,
                    "rejecting requests from clients that asked not to wait for a leader, because this node {obstacle}"
                );
            }
            None => info!(target: "paxos::node", %node, "accepting all client requests again"),
        }
        logged_kind = kind;
    }
}

/// Waits for the node to catch up after starting. It also returns while a backup is being loaded, because no node can
/// catch up then, but `alarm disarm` must still be able to reach it.
async fn initial_catch_up(node: NodeHandle) {
    // After a slow round, the node is still missing what was written during that round, so it needs another one.
    for _ in 0..MAX_CATCH_UP_ROUNDS {
        let start = Instant::now();
        while node.catch_up().await.is_err_and(|failure| !failure.has_cause(Cause::Restoring)) {
            sleep(POLL_INTERVAL).await;
        }
        if start.elapsed() < TICK {
            return;
        }
    }
}

/// Logs when the store becomes full, and when it has free space again. Runs until the node stops.
pub(crate) async fn monitor_free_space(shared: Arc<SharedState>) {
    let node = shared.running.id;
    let mut was_full = false;
    loop {
        sleep(SIZE_CHECK_INTERVAL).await;
        let Some(size) = shared.running.look(|member: &Member| member.store().size()).await else { continue };

        match (was_full, is_full(size)) {
            (false, true) => {
                warn!(
                    target: "paxos::node", %node, size,
                    "the store is full. Delete some keys, then compact the history"
                );
            }
            (true, false) => info!(target: "paxos::node", %node, size, "the store has room again"),
            _ => {}
        }
        was_full = is_full(size);
    }
}

/// Tells the clients to go away, and waits for their calls to finish. The node keeps running during this time, unless
/// it has failed, has been removed or has received a second stop request, in which case `has_stopped` returns true.
pub(crate) async fn drain(monitor: &Monitor, has_stopped: impl Fn() -> bool) {
    let shared = &monitor.shared;
    let usage = &monitor.usage;
    let start = Instant::now();

    // Send GOAWAY, and give the clients time to disconnect.
    shared.advance_to(Stage::Draining);
    shared.stopping.send_replace(true);
    while usage.connections.load(Relaxed) > 0 && start.elapsed() < GOAWAY_GRACE_PERIOD && !has_stopped() {
        sleep(SHUTDOWN_POLL_INTERVAL).await;
    }

    // Reject new calls, and wait for the open ones.
    shared.advance_to(Stage::Rejecting);
    while monitor.open_calls() > 0 && start.elapsed() < GOAWAY_GRACE_PERIOD + OPEN_CALLS_TIMEOUT && !has_stopped() {
        sleep(SHUTDOWN_POLL_INTERVAL).await;
    }

    // Wait for the lock and election calls to remove their keys.
    while !shared.stopping.is_closed() && start.elapsed() < KEY_CLEANUP_TIMEOUT {
        sleep(SHUTDOWN_POLL_INTERVAL).await;
    }

    let node = shared.running.id;
    if let calls @ 1.. = shared.stopping.receiver_count() {
        warn!(target: "paxos::node", %node, calls, "{LEFTOVER_KEYS_MESSAGE}");
    }
    if let calls @ 1.. = monitor.open_calls()
        && !has_stopped()
    {
        warn!(target: "paxos::node", %node, calls, "stopping although some calls have not received a response");
    }
}

/// Sends the last responses after the node has stopped, and then closes the connections that clients have left open.
pub(crate) async fn close_connections(monitor: &Monitor) {
    for (stage, timeout) in [(Stage::Rejecting, FINAL_RESPONSES_TIMEOUT), (Stage::Closed, POLL_INTERVAL)] {
        monitor.shared.advance_to(stage);
        let deadline = Instant::now() + timeout;
        while monitor.usage.connections.load(Relaxed) > 0 && Instant::now() < deadline {
            sleep(SHUTDOWN_POLL_INTERVAL).await;
        }
    }
}

/// The total time that a starting node waits without a leader. It then accepts calls anyway, so that an operator can
/// query it.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of times that a starting node catches up. Over a slow link, no round is ever fast.
const MAX_CATCH_UP_ROUNDS: usize = 3;
/// How long after sending GOAWAY a node still accepts calls that were in flight.
const GOAWAY_GRACE_PERIOD: Duration = Duration::from_secs(1);
/// How long the last of those calls may take. This is also how long a call waits for the leader.
const OPEN_CALLS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a stopping node may take to remove the keys of the calls that are waiting for a lock.
const KEY_CLEANUP_TIMEOUT: Duration = Duration::from_secs(3);
/// How long open calls may still take after the node has stopped. A node that removes itself responds to that request
/// during this time.
const FINAL_RESPONSES_TIMEOUT: Duration = Duration::from_millis(500);
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How often the store's size is checked to log whether it is full.
const SIZE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
