//! Requests to a state machine of your own.

use std::string::ToString;

use paxos_codec::decode;
use paxos_process::NodeId;
use serde::de::DeserializeOwned;

use super::{Client, Error, Slot, link::Link};
use crate::{Ask, Custom, Found, Outcome, Reply, StateMachine};

impl Client {
    /// Lets the state machine `M` execute a command once, and returns its answer.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute). If the command was executed and its answer is longer than 256 KiB, the
    /// error is [`Error::Unknown`].
    pub async fn apply<M: StateMachine>(&self, command: &M::Command) -> Result<M::Answer, Error> {
        decoded(self.apply_at_leader::<M>(command).await?.0)
    }

    /// The same as [`apply`](Self::apply), but also returns a slot that comes after the command. With it,
    /// [`ask_node_after`](Self::ask_node_after) reads your own write at any node. This costs a second request to the leader.
    ///
    /// # Errors
    ///
    /// The same as for [`apply`](Self::apply).
    pub async fn apply_with_slot<M: StateMachine>(&self, command: &M::Command) -> Result<(M::Answer, Slot), Error> {
        let (found, node, link) = self.apply_at_leader::<M>(command).await?;
        let slot = self.slot_after(node, &link).await?;
        Ok((decoded(found)?, slot))
    }

    async fn apply_at_leader<M: StateMachine>(&self, command: &M::Command) -> Result<(Found, NodeId, Link), Error> {
        match self.execute_at_leader(Custom::<M>::operation(command).map_err(Error::Failed)?).await? {
            (Outcome::Found(found), node, link) => Ok((found, node, link)),
            _ => Err(Error::mismatch()),
        }
    }

    /// Asks the state machine `M`. The answer includes every command that was answered before this call.
    ///
    /// # Errors
    ///
    /// If there is no answer in time, or if the query or its answer is longer than 256 KiB.
    pub async fn ask<M: StateMachine>(&self, query: &M::Query) -> Result<M::Answer, Error> {
        decoded(self.read(Ask::Read(Custom::<M>::query(query).map_err(Error::Failed)?)).await?)
    }

    /// Asks the state machine `M` on this node. Its state can be old.
    ///
    /// # Errors
    ///
    /// As for [`ask`](Self::ask). No other node is asked.
    pub async fn ask_node<M: StateMachine>(&self, node: NodeId, query: &M::Query) -> Result<M::Answer, Error> {
        self.ask_node_after::<M>(node, Slot(0), query).await
    }

    /// Asks the state machine `M` on this node, as soon as the node has applied all slots below `slot`.
    ///
    /// # Errors
    ///
    /// As for [`ask_node`](Self::ask_node), and if the node does not reach the slot in time.
    pub async fn ask_node_after<M: StateMachine>(
        &self,
        node: NodeId,
        slot: Slot,
        query: &M::Query,
    ) -> Result<M::Answer, Error> {
        let ask = Ask::ReadStale(Custom::<M>::query(query).map_err(Error::Failed)?);
        match self.ask_after(node, slot, &ask).await? {
            Reply::Found(found) => decoded(found),
            Reply::Failed(failure) => Err(Error::Failed(failure)),
            _ => Err(Error::mismatch()),
        }
    }
}

fn decoded<A: DeserializeOwned>(found: Found) -> Result<A, Error> {
    match found {
        Found::Value(Some(answer)) => decode(answer.as_slice()).map_err(|error| Error::Unknown(error.to_string())),
        Found::Value(None) => Err(Error::Unknown("the answer is longer than 256 KiB".into())),
        Found::Page(_) => Err(Error::mismatch()),
    }
}
