//! Transfers leadership to another node before this one stops.
//!
//! If a leader stops abruptly, clients have to wait until the other nodes notice and elect a new leader. If it
//! transfers leadership first, they wait for only one round trip.

use std::{sync::Arc, time::Duration};

use paxos_host::successor::{Follower, TransferReason, choose_successor};
use paxos_kv::{Ask, Status};
use paxos_process::NodeSet;
use tokio::{
    runtime::Builder,
    time::{Instant, sleep, timeout},
};
use tracing::info;

use crate::{
    node::{metrics::fetch_status, monitor::Monitor, owner::StoreHandle},
    operator::readiness::{Obstacle, is_settled},
    os::{ending::StopMode, threads::spawn},
};

/// Stops a node. A graceful stop first [transfers its leadership](transfer_leadership). The transfer is limited to two
/// election timeouts, using the longer of `election_timeout` and the timeout that the node's links and disks need.
pub(crate) fn stop_node(monitor: &Monitor, store: Arc<dyn StoreHandle>, election_timeout: Duration, mode: StopMode) {
    if mode == StopMode::Graceful {
        let monitor = monitor.clone();
        let store = Arc::clone(&store);
        let election_timeout = election_timeout.max(store.stats().delay().timeout());

        // The transfer runs on its own thread, so that the user can still stop the node immediately.
        let transfer_then_stop = move || {
            if let Ok(runtime) = Builder::new_current_thread().enable_time().build() {
                let _ = runtime.block_on(async {
                    timeout(2 * election_timeout, transfer_leadership(&monitor, &*store, election_timeout)).await
                });
            }
            store.stop();
        };
        if spawn("stop", transfer_then_stop).is_ok() {
            return;
        }
    }

    store.stop();
}

/// Makes another node the leader, if this node currently leads. Returns once this node knows the new leader and has
/// responded to the clients whose commands it proposed, or when no other node can lead.
async fn transfer_leadership(monitor: &Monitor, store: &dyn StoreHandle, election_timeout: Duration) {
    let mut tried_successors = NodeSet::EMPTY;
    let start_time = Instant::now();
    let mut next_attempt = Instant::now();

    loop {
        let status = fetch_status(store).await;
        let readiness = monitor.readiness();
        let node = readiness.node;
        let is_leader = status.is_some_and(|status| status.leads);

        // Return if no other voter is connected. A node that isn't the leader is also finished if it never attempted a
        // transfer, or once it knows the new leader and has no batches in flight.
        let connected_voters = readiness.members.as_ref().map_or(readiness.connected, |configuration| {
            configuration.members.voters().intersection(readiness.connected)
        });
        let is_finished =
            |status: Status| tried_successors.is_empty() || (status.leader.is_some() && status.under_way == 0);
        if connected_voters.is_empty() || (!is_leader && status.is_some_and(is_finished)) {
            return;
        }

        let mut followers = readiness.possible_successors(|peer| store.stats().last_sync_of(peer));
        let is_unmeasured = |peer| readiness.followers.get(&peer) == Some(&Err(Obstacle::Unmeasured));
        // Give up if no follower can lead, unless one is still being measured or a transfer has already started.
        let has_no_successor = followers.is_empty() && !connected_voters.iter().any(is_unmeasured);
        if is_leader && has_no_successor && tried_successors.is_empty() {
            return;
        }

        // Transferring to a follower that has just fallen behind would block writes for longer than an election does.
        // Give the best follower some time to show that it has caught up.
        let has_caught_up = |follower: &Follower| is_settled(Ok(follower.lag), start_time.elapsed());
        if start_time.elapsed() >= election_timeout / 2 {
            followers.retain(has_caught_up);
        }

        // Request the transfer. If this node still leads half an election timeout later, it makes another attempt.
        let best_follower =
            choose_successor(TransferReason::Stopping(tried_successors), &followers).filter(has_caught_up);
        if let Some(Follower { node: to, .. }) = best_follower
            && is_leader
            && Instant::now() >= next_attempt
        {
            info!(target: "paxos::node", %node, %to, "transferring leadership before stopping");
            let _ = store.submit(Ask::Transfer(to).into()); // an accepted request gets no response
            tried_successors.insert(to);
            next_attempt = Instant::now() + election_timeout / 2;
        }

        sleep(POLL_INTERVAL).await;
    }
}

/// The time between two checks of the node's status.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests;
