//! Starts and ends the suspension of a node whose state has diverged. `comparison.rs` decides when to do this, and
//! `suspension.rs` withholds the responses in the meantime.
//!
//! A marker file makes the suspension survive a restart, and a suspended leader transfers its leadership.

use std::{
    fs,
    path::PathBuf,
    sync::{Arc, Weak},
};

use paxos_host::successor::{TransferReason, choose_successor};
use paxos_kv::Ask;
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use tracing::{error, info, warn};

use crate::{
    NodeError,
    data::markers::{self, DIVERGED_FILE},
    node::{
        monitor::Monitor,
        owner::{Owner, StoreHandle},
        settings::Settings,
        suspension::rejection_reason,
    },
    operator::wire::WireRequest,
};

/// Returns the slot at which the node's state had diverged, if the node was suspended when it last stopped.
pub(crate) fn suspended_since(settings: &Settings) -> Result<Option<Slot>, NodeError> {
    let marker = markers::read(&settings.data_dir, DIVERGED_FILE)?;
    // A crash can leave the marker empty. A match at any slot then ends the suspension.
    Ok(marker.map(|slot| Slot(slot.trim().parse().unwrap_or(0))))
}

/// Tells the parts of a node, and its data directory, whether the node is suspended.
pub(super) struct Suspender {
    node: NodeId,
    data_dir: PathBuf,
    has_custom_machine: bool,
    monitor: Monitor,
    /// A weak reference, because the comparison thread may outlive the node while it waits for a peer.
    owner: Weak<dyn Owner>,
    /// The slot of the suspension that has been logged and written to the data directory.
    saved_suspension: Option<Slot>,
    /// Whether the store's process has been told that the node is suspended.
    is_process_suspended: bool,
}

impl Suspender {
    pub(super) fn new(settings: &Settings, monitor: Monitor, owner: &Arc<dyn Owner>) -> Self {
        Self {
            node: settings.id,
            data_dir: settings.data_dir.clone(),
            has_custom_machine: settings.program.is_some(),
            monitor,
            owner: Arc::downgrade(owner),
            saved_suspension: None,
            is_process_suspended: false,
        }
    }

    /// Tells the store's process when a suspension has started or ended. If that fails, the next round tries again.
    pub(super) fn update_process(&mut self, store: &dyn StoreHandle) {
        let is_suspended = self.monitor.is_suspended();
        if is_suspended != self.is_process_suspended && store.submit(WireRequest::Suspended(is_suspended)).is_ok() {
            self.is_process_suspended = is_suspended;
        }
    }

    /// Stops serving clients, and leaves a marker so that a restart doesn't end the suspension.
    pub(super) fn suspend(&mut self, since: Slot) {
        let node = self.node;
        let previous_suspension = self.saved_suspension.replace(since);

        if previous_suspension.is_none() {
            self.monitor.set_suspended(true);
            if let Some(owner) = self.owner.upgrade() {
                owner.on_suspended();
            }
            let reason = rejection_reason(self.has_custom_machine);
            error!(target: "paxos::node", %node, "{node} has stopped serving clients: {reason}");
        }

        if previous_suspension != Some(since)
            && let Err(error) = markers::write(&self.data_dir, DIVERGED_FILE, &since.0.to_string())
        {
            warn!(
                target: "paxos::node", %node, %error,
                "cannot write the file `{DIVERGED_FILE}`, so a restart would let this node serve clients again"
            );
        }
    }

    /// Ends the suspension, if there is one.
    pub(super) fn resume(&mut self) {
        if !self.monitor.is_suspended() {
            return;
        }

        // If this fails, the node is suspended after its next start until it has compared its state.
        let _ = fs::remove_file(self.data_dir.join(DIVERGED_FILE));
        self.saved_suspension = None;
        self.monitor.set_suspended(false);

        let node = self.node;
        info!(target: "paxos::node", %node, "{node} is serving clients again, because a quorum shares its state");
    }

    /// Transfers leadership to one of `successors`, if this node is a suspended leader and one of them can take over.
    pub(super) fn transfer_leadership(&self, store: &dyn StoreHandle, successors: NodeSet) {
        if !self.monitor.is_suspended() {
            return;
        }

        // Only a leader has possible successors.
        let mut followers = self.monitor.readiness().possible_successors(|peer| store.stats().last_sync_of(peer));
        followers.retain(|follower| successors.contains(follower.node));
        let Some(successor) = choose_successor(TransferReason::Stopping(NodeSet::EMPTY), &followers) else { return };

        let to = successor.node;
        warn!(
            target: "paxos::node", node = %self.node, %to,
            "transferring leadership, because this node's state has diverged"
        );
        let _ = store.submit(Ask::Transfer(to).into()); // if this fails, the next round tries again
    }
}
