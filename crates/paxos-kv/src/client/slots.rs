//! Finds and waits for log positions, which let a client read from any node without missing a write.
//!
//! A response doesn't include its slot, so the client follows it with a status request to the same node on the same
//! [`Link`]. A link breaks when its node restarts, so the status is never older than the response.

use std::{format, time::Duration};

use paxos_host::trust::CLUSTER_REPLACED_ERROR;
use paxos_messages::{Bytes, Slot};
use paxos_process::NodeId;
use tokio::time::{Instant, sleep};

use super::{Client, Error, leader::FinalReply, link::Link, type_check::ClientTypes};
use crate::{Ask, Query, Reply};

impl Client {
    /// Returns a slot that comes after every write that any client completed before this call. A node that has applied
    /// all slots below it can serve a linearizable read. Raft calls this slot the *read index*.
    ///
    /// # Errors
    ///
    /// If no leader responds in time.
    pub async fn current_slot(&self) -> Result<Slot, Error> {
        // The leader confirms this read whatever the state machine is. Its result doesn't matter.
        let read = Ask::Read(Query::Get { key: Bytes::default() });
        let deadline = Instant::now() + self.0.timeout;

        loop {
            let FinalReply { node, link, .. } = self.0.router.send(&read, deadline).await?;
            match self.first_unapplied_slot(node, &link, deadline).await {
                Err(_) if Instant::now() + POLL_INTERVAL < deadline => sleep(POLL_INTERVAL).await,
                result => return result,
            }
        }
    }

    /// Returns a slot that comes after the write that `node` responded to on `link`.
    pub(super) async fn slot_after(&self, node: NodeId, link: &Link) -> Result<Slot, Error> {
        if let Ok(slot) = self.first_unapplied_slot(node, link, Instant::now() + self.0.timeout).await {
            return Ok(slot);
        }

        // The node may have stopped since it responded, so fall back to the current leader.
        let unknown_slot_error = |_| Error::Unknown("the command was executed, but no leader reported its slot".into());
        let slot = self.current_slot().await.map_err(unknown_slot_error)?;
        // The slot is meaningless if the client has switched to another cluster (a new era) since the write.
        if link.era() == self.0.router.era() { Ok(slot) } else { Err(Error::Unknown(CLUSTER_REPLACED_ERROR.into())) }
    }

    /// Sends a request that was encoded with `types` to `node`, once that node has applied all slots below `slot`.
    pub(super) async fn send_after_slot(
        &self,
        node: NodeId,
        slot: Slot,
        request: &Ask,
        types: ClientTypes,
    ) -> Result<Reply, Error> {
        let router = &self.0.router;
        let deadline = Instant::now() + self.0.timeout;
        let link = router.link_to(node, deadline).await?;
        router.check_types_on_link(node, &link, request, types, deadline).await?;

        // Slot 0 means that any state will do, so it needs no status request.
        while slot > Slot(0) && self.first_unapplied_slot(node, &link, deadline).await? < slot {
            if Instant::now() + POLL_INTERVAL >= deadline {
                return Err(Error::NotDone(format!("{node} did not reach {slot} in time")));
            }
            sleep(POLL_INTERVAL).await;
        }

        router.send_on_link(node, &link, request, deadline).await
    }

    /// Asks `node` for the first slot that it hasn't applied.
    async fn first_unapplied_slot(&self, node: NodeId, link: &Link, deadline: Instant) -> Result<Slot, Error> {
        match self.0.router.send_on_link(node, link, &Ask::Status, deadline).await? {
            Reply::Status(status) => Ok(status.applied),
            _ => Err(Error::unexpected_response()),
        }
    }
}

/// The delay between two status requests.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
