//! The channels through which an embedded node tells its handles its phase, its store and the leader.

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

/// The [`Owner`] of an embedded node. Only the node has it, so the channels close when the node has ended.
pub(super) struct Reports {
    pub(super) phase: Sender<Phase>,
    pub(super) store: Sender<Store>,
    pub(super) leader: Sender<Option<NodeId>>,
    pub(super) feed: Arc<Feed>,
    /// Without a leader, each store reports that it leads.
    pub(super) has_leader: bool,
}

#[derive(Clone)]
pub(super) enum Phase {
    Starts,
    /// See [`Owner::on_waiting`].
    Waits,
    Runs {
        metrics: Option<SocketAddr>,
    },
    /// The ports and the directory are free.
    Ended(NodeError),
}

/// Waits until the node has ended, and returns the reason.
pub(super) async fn ended(phase: &Receiver<Phase>) -> NodeError {
    let _ = phase.clone().wait_for(|phase| matches!(phase, Phase::Ended(_))).await;
    match &*phase.borrow() {
        Phase::Ended(why) => why.clone(),
        _ => unreachable!("the thread of the host reports the end before it closes the channel"),
    }
}

/// The running store. All fields are in one channel, because a store that starts again begins at an earlier slot.
pub(super) struct Store {
    pub(super) access: Option<Arc<dyn StoreHandle>>,
    /// The first slot that it has not applied.
    pub(super) applied: Slot,
    pub(super) recovery: RecoveryTracker,
}

impl Default for Store {
    fn default() -> Self {
        Self { access: None, applied: Slot(0), recovery: RecoveryTracker::default() }
    }
}

impl Owner for Reports {
    fn is_standalone(&self) -> bool {
        false
    }

    fn on_waiting(&self) {
        self.phase.send_replace(Phase::Waits);
    }

    fn before_start(&self, recovery: &RecoveryTracker) -> Option<Arc<dyn Witness>> {
        self.store.send_modify(|store| store.recovery = recovery.clone());
        self.feed.interrupt(); // an earlier store may have had readers
        Some(self.feed.clone())
    }

    fn attach(&self, _: &Settings, node: Arc<dyn StoreHandle>, _: &Monitor) -> Result<Box<dyn Any>, NodeError> {
        self.store.send_modify(|store| store.access = Some(node));
        Ok(Box::new(Attached(self.store.clone(), self.leader.clone())))
    }

    fn on_ready(&self, ready: &ReadyInfo<'_>) {
        self.phase.send_replace(Phase::Runs { metrics: ready.metrics });
    }

    fn on_output(&self, output: &Output) {
        match output {
            Output::Applied { slot, .. } => self.store.send_modify(|store| store.applied = slot.next()),
            Output::Restored { upto } => self.store.send_modify(|store| store.applied = *upto),
            Output::Leads { ballot } if self.has_leader => publish(&self.leader, Some(ballot.node)),
            Output::Follows { leader } if self.has_leader => publish(&self.leader, *leader),
            Output::Leads { .. } | Output::Follows { .. } | Output::Answer { .. } => {}
        }
    }
}

/// Withdraws the reports of a store when it has ended.
struct Attached(Sender<Store>, Sender<Option<NodeId>>);

impl Drop for Attached {
    fn drop(&mut self) {
        self.0.send_replace(Store::default());
        publish(&self.1, None);
    }
}

fn publish(channel: &Sender<Option<NodeId>>, leader: Option<NodeId>) {
    channel.send_if_modified(|known| std::mem::replace(known, leader) != leader);
}
