//! Saves a backup of an embedded node.

use std::{fmt::Display, panic::resume_unwind, path::PathBuf};

use paxos_messages::Slot;
use paxos_node::ClientError;
use tokio::{
    sync::{mpsc, oneshot},
    task::{JoinHandle, spawn_blocking},
};

use super::{Error, node::EmbeddedNode};
use crate::{
    backup::{BackupError, Completeness, Draft, Scope, Summary, sync_parent},
    operator::wire::WireRequest,
};

impl EmbeddedNode {
    /// Saves a complete backup to `path`, once this node has caught up with a leader that a quorum confirms.
    pub(super) async fn backup(&self, path: PathBuf) -> Result<Summary, BackupError> {
        let result = match self.run_read(self.current_slot()).await {
            Ok(slot) => self.save_backup(path, Completeness::Complete(slot)).await,
            Err(error @ Error::Ended(_)) => Err(BackupError::Unanswered(self.id, unsent(&error))),
            Err(error) => Err(BackupError::NoLeader(error.to_string())),
        };

        result.map_err(|error| if self.ensure_not_suspended().is_ok() { error } else { BackupError::Diverged(self.id) })
    }

    /// Downloads a backup from this node and saves it to `path`.
    pub(super) async fn save_backup(&self, path: PathBuf, completeness: Completeness) -> Result<Summary, BackupError> {
        // Every download request waits for the confirmed slot, because a node that discovers that it has lost its data
        // restarts from slot 0.
        let confirmed_slot = if let Completeness::Complete(slot) = completeness { slot } else { Slot(0) };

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
        let target = path.clone();
        let write_task = spawn_blocking(move || {
            let backup = Draft::download(&cluster, id, completeness, Scope::State, &mut relay_request)?.finish()?;
            Ok((backup.write_unfinished(&target)?, backup.summary().clone()))
        });

        while let Some((request, reply_sender)) = request_receiver.recv().await {
            let mut response = self.run_read(self.send_request(confirmed_slot, request)).await;
            // A diverged state may lack acknowledged writes, even though the node has applied their slots.
            if completeness != Completeness::Unknown {
                response = self.ensure_not_suspended().and(response);
            }

            // The other thread is waiting for this reply, so sending it can't fail.
            let _ = reply_sender.send(response.map_err(|error| unsent(&error)));
        }

        // The other thread can outlive this future, so the file gets its name here. Dropping the future deletes it.
        let (file, summary) = self.join(write_task).await?;
        let file = file.publish()?;
        self.join(spawn_blocking(move || sync_parent(&path))).await?;
        file.keep();
        Ok(summary)
    }

    /// Waits for `task` and propagates its panic. The only other possible error is that the task was cancelled.
    async fn join<T>(&self, task: JoinHandle<Result<T, BackupError>>) -> Result<T, BackupError> {
        task.await.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(cancelled) => Err(BackupError::Unanswered(self.id, unsent(&cancelled))),
        })
    }
}

fn unsent(reason: &impl Display) -> ClientError {
    ClientError::Unsent(reason.to_string())
}
