//! Hands over leadership before a node stops.
//!
//! If a leader just stops, clients wait until the other nodes notice this and elect a new leader. If it hands over
//! first, they wait only for one round trip.

use std::{sync::Arc, time::Duration};

use paxos_host::successor::{Follower, Reason, successor};
use paxos_kv::{Ask, Status};
use paxos_process::NodeSet;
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
    let mut asked = NodeSet::EMPTY;
    let begin = Instant::now();
    let mut next = Instant::now();
    loop {
        let status = status(handle).await;
        let own = monitor.readiness();
        let node = own.node;
        let leads = status.is_some_and(|status| status.leads);
        let voters = own.members.as_ref().map_or(own.connected, |now| now.members.voters().intersection(own.connected));
        let is_over = |status: Status| asked.is_empty() || (status.leader.is_some() && status.under_way == 0);
        if voters.is_empty() || (!leads && status.is_some_and(is_over)) {
            return;
        }
        let mut followers = own.possible_successors(|peer| handle.stats().last_sync_of(peer));
        let is_unmeasured = |peer| own.followers.get(&peer) == Some(&Err(Obstacle::Unmeasured));
        if leads && followers.is_empty() && !voters.iter().any(is_unmeasured) && asked.is_empty() {
            return;
        }
        // A follower that has just fallen behind would stop the writes for longer than an election does. The best one
        // gets some time to show that it has not.
        let has_caught_up = |follower: &Follower| is_settled(Ok(follower.lag), begin.elapsed());
        if election / 2 <= begin.elapsed() {
            followers.retain(has_caught_up);
        }
        let best = successor(Reason::Stop(asked), &followers).filter(has_caught_up);
        if let Some(to) = best.map(|best| best.node).filter(|_| leads && next <= Instant::now()) {
            info!(target: "paxos::node", %node, %to, "transferring leadership before stopping");
            let _ = handle.ask(Ask::Transfer(to).into()); // there is no answer
            asked.insert(to);
            next = Instant::now() + election / 2;
        }
        sleep(BETWEEN_LOOKS).await;
    }
}

/// The pause between two looks at the status of the node.
const BETWEEN_LOOKS: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests;
