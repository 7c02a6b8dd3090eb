//! Saves a backup of a node in this process.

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
    backup::{Backup, BackupError, Completeness, Summary},
    operator::wire::WireRequest,
};

impl EmbeddedNode {
    pub(super) async fn backup(&self, path: PathBuf) -> Result<Summary, BackupError> {
        // The summary says that writes may be missing, so the reason for a failure is not needed.
        let mut claim = Completeness::Unknown;
        let mut confirmed = Slot(0);
        let caught_up = self.reading(async {
            let slot = self.current_slot().await?;
            claim = Completeness::Behind;
            self.ask(slot, Ask::Status.into()).await.map(|_| slot)
        });
        // Each request waits for this slot, because a node that finds out that it has lost its data starts again at
        // slot 0.
        if let Ok(slot) = caught_up.await {
            (claim, confirmed) = (Completeness::Complete(slot), slot);
        }
        let cluster = self.cluster.clone();
        let id = self.id;
        // Another thread does the long work. Its requests pass through this future, so they end when it is dropped.
        let (requests, mut requested) = mpsc::channel(1);
        let mut ask = move |ask: WireRequest| {
            let (reply, replied) = oneshot::channel();
            let _ = requests.blocking_send((ask, reply)); // if this fails, so does the next line
            replied.blocking_recv().unwrap_or(Err(ClientError::TimedOut))
        };
        let saving = spawn_blocking(move || {
            let backup = Backup::download(&cluster, id, claim, &mut ask)?;
            backup.save(path).map(|()| backup.summary().clone())
        });
        while let Some((ask, reply)) = requested.recv().await {
            let answer = self.reading(self.ask(confirmed, ask)).await;
            let _ = reply.send(answer.map_err(|error| ClientError::Unsent(error.to_string()))); // the thread waits
        }
        saving.await.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(cancelled) => Err(BackupError::Unanswered(id, ClientError::Unsent(cancelled.to_string()))),
        })
    }
}
