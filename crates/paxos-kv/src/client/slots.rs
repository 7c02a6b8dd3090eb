//! Positions in the log, with which a client reads at any node without missing a write.
//!
//! A reply has no field for its slot. So the client asks the same node for its status afterwards, on the same [`Link`].

use std::{format, time::Duration};

use paxos_host::belief::REPLACED;
use paxos_messages::{Bytes, Slot};
use paxos_process::NodeId;
use tokio::time::{Instant, sleep};

use super::{Client, Error, leader::FinalReply, link::Link};
use crate::{Ask, Query, Reply};

impl Client {
    /// Returns a slot that comes after every write that was answered before this call, to any client. A node that has
    /// applied the slots below it can answer a linearizable read. Raft calls this the *read index*.
    ///
    /// # Errors
    ///
    /// If no leader answers in time.
    pub async fn current_slot(&self) -> Result<Slot, Error> {
        // Each state machine lets the leader confirm this read. Its result does not matter.
        let read = Ask::Read(Query::Get { key: Bytes::default() });
        let deadline = Instant::now() + self.0.deadline;
        loop {
            let FinalReply { node, link, .. } = self.0.leader.ask(&read, deadline).await?;
            match self.applied(node, &link, deadline).await {
                Err(_) if Instant::now() + PAUSE < deadline => sleep(PAUSE).await,
                applied => return applied,
            }
        }
    }

    /// Returns a slot that comes after the write that `node` has answered on `link`.
    pub(super) async fn slot_after(&self, node: NodeId, link: &Link) -> Result<Slot, Error> {
        if let Ok(slot) = self.applied(node, link, Instant::now() + self.0.deadline).await {
            return Ok(slot);
        }
        let unknown = |_| Error::Unknown("the command was executed, but no leader reported its slot".into());
        let slot = self.current_slot().await.map_err(unknown)?;
        if link.era() == self.0.leader.era() { Ok(slot) } else { Err(Error::Unknown(REPLACED.into())) }
    }

    /// Asks `node` as soon as it has applied all slots below `slot`.
    pub(super) async fn ask_after(&self, node: NodeId, slot: Slot, ask: &Ask) -> Result<Reply, Error> {
        let leader = &self.0.leader;
        let deadline = Instant::now() + self.0.deadline;
        let link = leader.link_to(node, deadline).await?;
        while Slot(0) < slot && self.applied(node, &link, deadline).await? < slot {
            if deadline <= Instant::now() + PAUSE {
                return Err(Error::NotDone(format!("{node} did not reach {slot} in time")));
            }
            sleep(PAUSE).await;
        }
        leader.ask_on(node, &link, ask, deadline).await
    }

    /// The first slot that `node` has not applied.
    async fn applied(&self, node: NodeId, link: &Link, deadline: Instant) -> Result<Slot, Error> {
        match self.0.leader.ask_on(node, link, &Ask::Status, deadline).await? {
            Reply::Status(status) => Ok(status.applied),
            _ => Err(Error::mismatch()),
        }
    }
}

/// The pause before a node is asked for its status again.
const PAUSE: Duration = Duration::from_millis(5);
