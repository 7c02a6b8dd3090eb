//! Hands over leadership before a node stops.
//!
//! If a leader just stops, clients wait until the other nodes notice this and elect a new leader. If it hands over
//! first, they wait only for one round trip.

use std::{sync::Arc, time::Duration};

use paxos_kv::{Ask, Status};
use tokio::{
    runtime::Builder,
    time::{Instant, sleep, timeout},
};
use tracing::info;

use crate::{
    node::{metrics::status, monitor::Monitor, owner::Access},
    operator::readiness::{Obstacle, is_settled},
    os::{ending::Haste, threads::spawn},
};

/// Stops a node. If it may take its time, it first [hands over](hand_over) its leadership. It never waits longer than
/// two `election` timeouts for this, or two of those that its links and disks need.
pub(crate) fn stop(monitor: &Monitor, handle: Arc<dyn Access>, election: Duration, haste: Haste) {
    if haste == Haste::HandOver {
        let monitor = monitor.clone();
        let handle = Arc::clone(&handle);
        let election = election.max(handle.stats().delay().timeout());
        // This has its own thread, so that the user can still stop the node at once.
        let stop = move || {
            if let Ok(waiting) = Builder::new_current_thread().enable_time().build() {
                let _ =
                    waiting.block_on(async { timeout(2 * election, hand_over(&monitor, &*handle, election)).await });
            }
            handle.stop();
        };
        if spawn("stop", stop).is_ok() {
            return;
        }
    }
    handle.stop();
}

/// If this node leads, makes another node the leader. Returns when this node knows the new leader and has answered the
/// clients whose commands it has proposed, or when no other node can lead.
async fn hand_over(monitor: &Monitor, handle: &dyn Access, election: Duration) {
    let mut asked = Vec::new();
    let begin = Instant::now();
    let mut next = Instant::now();
    loop {
        let status = status(handle).await;
        let own = monitor.readiness();
        let node = own.node;
        let leads = status.is_some_and(|status| status.leads);
        let voters = own.members.map_or(own.connected, |now| now.members.voters().intersection(own.connected));
        let is_over = |status: Status| asked.is_empty() || (status.leader.is_some() && status.under_way == 0);
        if voters.is_empty() || (!leads && status.is_some_and(is_over)) {
            return;
        }
        let mut peers = own.followers;
        peers.retain(|peer, verdict| voters.contains(*peer) && matches!(verdict, Ok(_) | Err(Obstacle::Unmeasured)));
        if leads && peers.is_empty() && asked.is_empty() {
            return;
        }
        // A follower that has just fallen behind would stop the writes for longer than an election does.
        let settled = peers.into_iter().filter(|(_, verdict)| is_settled(*verdict, begin.elapsed()));
        let best = settled.min_by_key(|(peer, verdict)| (asked.contains(peer), verdict.ok()));
        if let Some((to, _)) = best.filter(|_| leads && next <= Instant::now()) {
            info!(target: "paxos::node", %node, %to, "hands over its leadership before it stops");
            let _ = handle.ask(Ask::Transfer(to).into()); // there is no answer
            asked.push(to);
            next = Instant::now() + election / 2;
        }
        sleep(BETWEEN_LOOKS).await;
    }
}

/// The pause between two looks at the status of the node.
const BETWEEN_LOOKS: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests;
