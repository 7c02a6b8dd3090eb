//! The channels through which an embedded node reports its lifecycle phase, its store's status and the current leader
//! to its `Replicated` handles. The *store* is the replicated service that applies the log and holds the state.

use std::{any::Any, net::SocketAddr, sync::Arc};

use paxos_kv::{Output, Witness};
use paxos_messages::Slot;
use paxos_process::NodeId;
use tokio::sync::watch::{Receiver, Sender};

use super::feed::Feed;
use crate::{
    NodeError,
    node::{
        monitor::Monitor,
        owner::{Owner, ReadyInfo, StoreHandle},
        recovery::RecoveryTracker,
        settings::Settings,
    },
};

/// The [`Owner`] of an embedded node, which receives the node's lifecycle callbacks and publishes them on watch
/// channels. Only the node holds it, so the channels close when the node stops.
pub(super) struct EmbeddedOwner {
    pub(super) phase: Sender<Phase>,
    pub(super) store: Sender<StoreStatus>,
    pub(super) leader: Sender<Option<NodeId>>,
    /// Passes executed commands to their subscribers.
    pub(super) feed: Arc<Feed>,
    /// Whether the protocol has a leader at all. With a leaderless protocol, every store reports itself as the leader,
    /// and those reports are ignored.
    pub(super) is_leader_based: bool,
}

/// Where a node is in its lifecycle.
#[derive(Clone)]
pub(super) enum Phase {
    Starting,
    /// The node can't start until a leader or a name server replies. See [`Owner::on_waiting`].
    Waiting,
    Running {
        /// The address of the metrics endpoint, if there is one.
        metrics: Option<SocketAddr>,
    },
    /// The node has stopped, and has released its ports and data directory.
    Ended(NodeError),
}

/// Waits until the node has stopped, and returns the reason.
pub(super) async fn wait_until_ended(phase: &Receiver<Phase>) -> NodeError {
    let _ = phase.clone().wait_for(|phase| matches!(phase, Phase::Ended(_))).await;
    match &*phase.borrow() {
        Phase::Ended(reason) => reason.clone(),
        _ => unreachable!("the thread of the host reports the end before it closes the channel"),
    }
}

/// The status of the node's store. The fields share one channel so that they change together, because a restarted store
/// resumes from an earlier slot.
pub(super) struct StoreStatus {
    /// The handle for sending requests to the store, or `None` while the store isn't running.
    pub(super) handle: Option<Arc<dyn StoreHandle>>,
    /// The first slot that the store hasn't applied.
    pub(super) applied: Slot,
    /// Tracks whether the node is recovering from data loss.
    pub(super) recovery: RecoveryTracker,
    /// Tells whether the node is suspended because its state has diverged.
    pub(super) monitor: Monitor,
}

impl Default for StoreStatus {
    fn default() -> Self {
        Self { handle: None, applied: Slot(0), recovery: RecoveryTracker::default(), monitor: Monitor::default() }
    }
}

impl Owner for EmbeddedOwner {
    fn is_standalone(&self) -> bool {
        false
    }

    fn on_waiting(&self) {
        self.phase.send_replace(Phase::Waiting);
    }

    /// Publishes the new store's recovery tracker, and registers the feed to observe the store's commands.
    fn before_start(&self, recovery: &RecoveryTracker) -> Option<Arc<dyn Witness>> {
        self.store.send_modify(|store| store.recovery = recovery.clone());
        self.feed.disconnect_readers(); // a previous store may have had readers
        Some(self.feed.clone())
    }

    /// Publishes the store's handle, and returns a guard that withdraws it when the store stops.
    fn attach(&self, _: &Settings, handle: Arc<dyn StoreHandle>, monitor: &Monitor) -> Result<Box<dyn Any>, NodeError> {
        self.store.send_modify(|store| {
            store.handle = Some(handle);
            store.monitor = monitor.clone();
        });
        Ok(Box::new(StoreGuard { store: self.store.clone(), leader: self.leader.clone() }))
    }

    fn on_ready(&self, ready: &ReadyInfo<'_>) {
        self.phase.send_replace(Phase::Running { metrics: ready.metrics });
    }

    /// Ends the streams of commands, whose answers come from the diverged state.
    fn on_suspended(&self) {
        self.feed.disconnect_readers();
    }

    /// Publishes the store's progress and any change of leader.
    fn on_output(&self, output: &Output) {
        match output {
            Output::Applied { slot, .. } => self.store.send_modify(|store| store.applied = slot.next()),
            Output::Restored { upto } => self.store.send_modify(|store| store.applied = *upto),
            Output::Leads { ballot } if self.is_leader_based => publish_leader(&self.leader, Some(ballot.node)),
            Output::Follows { leader } if self.is_leader_based => publish_leader(&self.leader, *leader),
            Output::Leads { .. } | Output::Follows { .. } | Output::Answer { .. } => {}
        }
    }
}

/// Resets the published store status and leader when dropped, which happens when the store stops.
struct StoreGuard {
    store: Sender<StoreStatus>,
    leader: Sender<Option<NodeId>>,
}

impl Drop for StoreGuard {
    fn drop(&mut self) {
        self.store.send_replace(StoreStatus::default());
        publish_leader(&self.leader, None);
    }
}

/// Updates the leader, and notifies the receivers only if it has changed.
fn publish_leader(channel: &Sender<Option<NodeId>>, leader: Option<NodeId>) {
    channel.send_if_modified(|current| {
        let previous = std::mem::replace(current, leader);
        previous != leader
    });
}
