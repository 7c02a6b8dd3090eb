//! Keeps a node from starting with a program that gives its log a new meaning. `backup/state_digest.rs` explains how.

use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use paxos_catalogue::StoreNode;
use paxos_kv::catch_panic;
use paxos_messages::Slot;
use paxos_process::NodeId;
use tracing::error;

use crate::{
    NodeError,
    backup::{
        Content,
        state_digest::{DIGEST_FILE, DigestFunctions, StateDigest},
    },
    node::settings::Settings,
};

/// Checks the saved digest when a node starts, and saves a new one when it stops.
pub(crate) struct ReplayGuard {
    node: NodeId,
    data_dir: PathBuf,
    functions: DigestFunctions,
    /// The slot of the digest in the data directory, or 0 if there is none.
    saved_slot: Slot,
    /// Set if the node stops because its types aren't those of the cluster.
    survey_failure: Arc<OnceLock<NodeError>>,
}

impl ReplayGuard {
    /// Fails if the node's program changes the results of the commands in `records`. `process` must be in its initial
    /// state. Returns `None` if the node has no custom state machine.
    pub(crate) fn check<R: StoreNode>(
        settings: &Settings,
        process: &R,
        records: &[R::Record],
        survey_failure: Arc<OnceLock<NodeError>>,
    ) -> Result<Option<Self>, NodeError> {
        let Some(functions) = settings.digest_functions else { return Ok(None) };
        let data_dir = settings.data_dir.clone();
        let file = data_dir.join(DIGEST_FILE);

        let mut saved_slot = None;
        if file.exists() {
            // If the records are invalid, the node fails on them too, and its driver knows how to report that.
            let Ok(log) = catch_panic(|| replay(process.clone(), records)) else { return Ok(None) };
            saved_slot = (functions.check)(&data_dir, &log)?;
        }

        // A digest that doesn't apply now must not apply after a later crash either.
        if saved_slot.is_none() {
            StateDigest::remove(&data_dir)
                .map_err(|error| NodeError::Disk(format!("cannot remove {}: {error}", file.display())))?;
        }
        Ok(Some(Self {
            node: settings.id,
            data_dir,
            functions,
            saved_slot: saved_slot.unwrap_or(Slot(0)),
            survey_failure,
        }))
    }

    /// Saves the digest of a node that has stopped cleanly. A node that hasn't reached the saved slot keeps the earlier
    /// digest, which covers more. At the same slot it saves a new one, because a snapshot may have replaced some of the
    /// entries that the earlier one needs.
    pub(crate) fn on_stop(&self, process: &impl StoreNode) {
        let result = if self.survey_failure.get().is_some() {
            StateDigest::remove(&self.data_dir) // the right program will compute another state
        } else if let Some(digest) = self.digest_of(process)
            && digest.end() > Slot(0)
            && digest.end() >= self.saved_slot
        {
            digest.save(&self.data_dir)
        } else {
            Ok(())
        };

        if let Err(error) = result {
            error!(
                target: "paxos::node", node = %self.node, %error,
                "cannot update the file `{DIGEST_FILE}`, so the next start may not notice an edited state machine"
            );
        }
    }

    /// Returns the digest at the end of the node's log or, if the program can't execute its last votes, the digest of
    /// its state.
    fn digest_of(&self, process: &impl StoreNode) -> Option<StateDigest> {
        let state = process.comparable()?;
        let log = Content::of_process(process);
        if state.applied().0 < log.end()
            && let Some(digest) = (self.functions.of_log)(&log)
        {
            return Some(digest);
        }
        StateDigest::new(state, &log)
    }
}

/// Returns the log that `records` describe, without executing it.
fn replay<R: StoreNode>(mut process: R, records: &[R::Record]) -> Content {
    for record in records {
        process.replay(record.clone());
    }
    Content::of_process(&process)
}
