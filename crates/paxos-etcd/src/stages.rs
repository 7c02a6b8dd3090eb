//! When a node takes calls. It does so only while it can answer them, so that a client that knows all nodes uses the
//! others meanwhile.
//!
//! A client of gRPC sends no call on a connection before it has the settings of the server. So a node that starts holds
//! back its settings. A node that stops sends GOAWAY, after which a client opens no new call on the connection (RFC
//! 9113, §6.8).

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
    node::{Node, PAUSE},
    queue::LEFT_KEYS,
    refusals::is_full,
    shared::{Shared, Stage},
    status::Cause,
};

/// Opens the port when the node has caught up, or has reached no leader for too long. From then on, follows its
/// readiness.
pub(crate) async fn open(shared: Arc<Shared>) {
    let node = shared.running.id;
    let gives_up = async {
        let mut left = LEADERLESS;
        while !left.is_zero() {
            sleep(TICK).await;
            let is_alone = match shared.tick() {
                Some(Obstacle::NoLeader | Obstacle::NoQuorum(_) | Obstacle::Unconnected(_)) => true,
                // Another obstacle, such as a recovery, can hide that there is no leader.
                Some(_) => shared.port.look(|member: &Member| member.lacks_leader()).await == Some(true),
                None => false,
            };
            if is_alone {
                left -= TICK;
            }
        }
    };
    select! {
        () = catch_up(Node::new(Arc::clone(&shared), false)) => {
            shared.forget_obstacle();
            info!(target: "paxos::node", %node, "accepting client requests");
        }
        () = gives_up => warn!(
            target: "paxos::node", %node,
            "accepting client requests, although no leader has been found"
        ),
    }
    shared.enter(Stage::Serving);
    allocator::keep_free_memory(allocator::RUNNING);
    let mut logged = None;
    loop {
        sleep(TICK).await;
        let obstacle = shared.tick();
        let kind = obstacle.as_ref().map(mem::discriminant);
        match obstacle {
            _ if kind == logged => {}
            Some(obstacle) => {
                warn!(
                    target: "paxos::node", %node,
                    "rejecting requests from clients that asked not to wait for a leader, because this node {obstacle}"
                );
            }
            None => info!(target: "paxos::node", %node, "accepting all client requests again"),
        }
        logged = kind;
    }
}

/// Also returns while a backup is being loaded: no node catches up then, but `alarm disarm` must reach it.
async fn catch_up(node: Node) {
    // After a slow round, the node still lacks what was written during that round.
    for _ in 0..ROUNDS {
        let begin = Instant::now();
        while node.catch_up().await.is_err_and(|refusal| !refusal.has(Cause::Restoring)) {
            sleep(PAUSE).await;
        }
        if begin.elapsed() < TICK {
            return;
        }
    }
}

/// Logs when the store becomes full, and when it has room again. Runs until the node stops.
pub(crate) async fn follow_space(shared: Arc<Shared>) {
    let node = shared.running.id;
    let mut was_full = false;
    loop {
        sleep(BETWEEN_SIZES).await;
        let Some(size) = shared.port.look(|member: &Member| member.store().size()).await else { continue };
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

/// Sends the clients away, and waits for their calls. The node still runs, unless it has failed, was removed, or got a
/// second request to stop: `has_ended` tells this.
pub(crate) async fn leave(monitor: &Monitor, has_ended: impl Fn() -> bool) {
    let (shared, usage, begin) = (&monitor.shared, &monitor.usage, Instant::now());
    shared.enter(Stage::Leaving);
    shared.stopping.send_replace(true);
    while 0 < usage.connections.load(Relaxed) && begin.elapsed() < NOTICE && !has_ended() {
        sleep(BETWEEN_LOOKS).await;
    }
    shared.enter(Stage::Refusing);
    while 0 < monitor.open_calls() && begin.elapsed() < NOTICE + LAST_CALLS && !has_ended() {
        sleep(BETWEEN_LOOKS).await;
    }
    while !shared.stopping.is_closed() && begin.elapsed() < LAST_WRITES {
        sleep(BETWEEN_LOOKS).await;
    }
    let node = shared.running.id;
    if let calls @ 1.. = shared.stopping.receiver_count() {
        warn!(target: "paxos::node", %node, calls, "{LEFT_KEYS}");
    }
    if let calls @ 1.. = monitor.open_calls()
        && !has_ended()
    {
        warn!(target: "paxos::node", %node, calls, "stopping although some calls have not received a response");
    }
}

/// After the node has ended: sends the last answers, and closes the connections that their clients have kept.
pub(crate) async fn close(monitor: &Monitor) {
    for (stage, limit) in [(Stage::Refusing, LAST_ANSWERS), (Stage::Closed, PAUSE)] {
        monitor.shared.enter(stage);
        let end = Instant::now() + limit;
        while 0 < monitor.usage.connections.load(Relaxed) && Instant::now() < end {
            sleep(BETWEEN_LOOKS).await;
        }
    }
}

/// How long a node that starts may lack a leader in total. It then takes calls, so that an operator can ask it.
const LEADERLESS: Duration = Duration::from_secs(10);
/// How often a node that starts catches up at most. Over a slow link, no round is quick.
const ROUNDS: usize = 3;
/// How long after GOAWAY a node still takes the calls that were on their way.
const NOTICE: Duration = Duration::from_secs(1);
/// How long the last of these calls may take. A call waits as long for the leader.
const LAST_CALLS: Duration = Duration::from_secs(5);
/// How long a node that stops may take to remove the keys of the calls that wait for a lock.
const LAST_WRITES: Duration = Duration::from_secs(3);
/// How long the open calls may still take when the node has stopped. A node that is removed answers that request then.
const LAST_ANSWERS: Duration = Duration::from_millis(500);
const BETWEEN_LOOKS: Duration = Duration::from_millis(5);
/// How often the size of the store is checked for the log.
const BETWEEN_SIZES: Duration = Duration::from_secs(1);
