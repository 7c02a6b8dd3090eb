//! Saves a backup of an embedded node.

use std::{panic::resume_unwind, path::PathBuf};

use paxos_kv::Ask;
use paxos_messages::Slot;
use paxos_node::ClientError;
use tokio::{
    sync::{mpsc, oneshot},
    task::spawn_blocking,
};

use super::node::EmbeddedNode;
use crate::{
    backup::{BackupError, Completeness, Draft, Scope, Summary},
    operator::wire::WireRequest,
};

impl EmbeddedNode {
    /// Downloads a backup from this node and saves it to `path`. The backup is complete only if the node first catches
    /// up with the leader, and isn't suspended.
    pub(super) async fn backup(&self, path: PathBuf) -> Result<Summary, BackupError> {
        // Try to catch up with the leader. If that fails, the error can be ignored, because the backup's summary will
        // report that writes may be missing.
        let mut completeness = Completeness::Unknown;
        let mut confirmed_slot = Slot(0);
        let catch_up = self.run_read(async {
            let slot = self.current_slot().await?;
            completeness = Completeness::Behind; // until the next request shows that the node has reached `slot`
            self.send_request(slot, Ask::Status.into()).await.map(|_| slot)
        });
        // Every download request waits for the confirmed slot, because a node that discovers that it has lost its data
        // restarts from slot 0.
        if let Ok(slot) = catch_up.await {
            completeness = Completeness::Complete(slot);
            confirmed_slot = slot;
        }

        // A diverged state may lack acknowledged writes, even though the node has applied their slots.
        if self.ensure_not_suspended().is_err() {
            completeness = Completeness::Unknown;
        }

        // The slow, blocking work runs on another thread. Its requests are relayed through this future, so they stop
        // when the future is dropped.
        let cluster = self.cluster.clone();
        let id = self.id;
        let (request_sender, mut request_receiver) = mpsc::channel(1);
        let mut relay_request = move |request: WireRequest| {
            let (reply_sender, reply_receiver) = oneshot::channel();
            let _ = request_sender.blocking_send((request, reply_sender)); // if this fails, so does the next line
            reply_receiver.blocking_recv().unwrap_or(Err(ClientError::TimedOut))
        };
        let save_task = spawn_blocking(move || {
            let backup = Draft::download(&cluster, id, completeness, Scope::State, &mut relay_request)?.finish()?;
            backup.save(path).map(|()| backup.summary().clone())
        });

        while let Some((request, reply_sender)) = request_receiver.recv().await {
            let response = self.run_read(self.send_request(confirmed_slot, request)).await;
            // The other thread is waiting for this reply, so sending it can't fail.
            let _ = reply_sender.send(response.map_err(|error| ClientError::Unsent(error.to_string())));
        }

        // Propagate a panic from the other thread. The only other possible error is that the task was cancelled.
        save_task.await.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(cancelled) => Err(BackupError::Unanswered(id, ClientError::Unsent(cancelled.to_string()))),
        })
    }
}
