//! Requests to a state machine of your own.

use std::{boxed::Box, format, string::ToString};

use paxos_codec::decode;
use paxos_process::NodeId;
use serde::{Serialize, de::DeserializeOwned};

use super::{Client, Error, Slot, link::Link};
use crate::{
    Ask, Custom, Failure, Found, Operation, Outcome, Outdated, Reply, StateMachine,
    custom::{NO_NAMES, Refused},
    encoding_mistake,
};

impl Client {
    /// Lets the state machine `M` execute a command once, and returns its answer.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute). If the command was executed and its answer is longer than 256 KiB,
    /// the error is [`Error::Unknown`]. If nodes need an update first, [`Error::NotDone`] names them. It also explains
    /// a command that its own type cannot decode.
    pub async fn apply<M: StateMachine>(&self, command: &M::Command) -> Result<M::Answer, Error> {
        self.try_apply::<M>(command).await?.map_err(not_done)
    }

    /// The same as [`apply`](Self::apply), with a type for the refusal of a command that not all members know yet.
    ///
    /// # Errors
    ///
    /// All other errors of [`apply`](Self::apply).
    pub async fn try_apply<M: StateMachine>(&self, command: &M::Command) -> Result<Result<M::Answer, Outdated>, Error> {
        match self.apply_at_leader::<M>(command).await? {
            Ok((found, ..)) => decoded(found).map(Ok),
            Err(outdated) => Ok(Err(outdated)),
        }
    }

    /// The same as [`apply`](Self::apply), but also returns a slot that comes after the command. With it,
    /// [`ask_node_after`](Self::ask_node_after) reads your own write at any node. This costs a second request to the
    /// leader.
    ///
    /// # Errors
    ///
    /// The same as for [`apply`](Self::apply).
    pub async fn apply_with_slot<M: StateMachine>(&self, command: &M::Command) -> Result<(M::Answer, Slot), Error> {
        self.try_apply_with_slot::<M>(command).await?.map_err(not_done)
    }

    /// The same as [`apply_with_slot`](Self::apply_with_slot), with the refusal of [`try_apply`](Self::try_apply).
    ///
    /// # Errors
    ///
    /// All other errors of [`apply`](Self::apply).
    pub async fn try_apply_with_slot<M: StateMachine>(
        &self,
        command: &M::Command,
    ) -> Result<Result<(M::Answer, Slot), Outdated>, Error> {
        match self.apply_at_leader::<M>(command).await? {
            Ok((found, node, link)) => {
                let slot = self.slot_after(node, &link).await?;
                Ok(Ok((decoded(found)?, slot)))
            }
            Err(outdated) => Ok(Err(outdated)),
        }
    }

    async fn apply_at_leader<M: StateMachine>(
        &self,
        command: &M::Command,
    ) -> Result<Result<(Found, NodeId, Link), Outdated>, Error> {
        let result = match Custom::<M>::operation(command) {
            Ok(operation) => self.execute_custom::<M>(operation).await,
            Err(failure) => Err(Error::Failed(failure)),
        };
        match unless_unreadable(result, command)? {
            Ok((Outcome::Found(found), node, link)) => Ok(Ok((found, node, link))),
            Ok(_) => Err(Error::mismatch()),
            Err(outdated) => Ok(Err(outdated)),
        }
    }

    /// An operation holds a place in the session. So it runs on the runtime of this client, if there is one.
    async fn execute_custom<M: StateMachine>(
        &self,
        operation: Operation,
    ) -> Result<Result<(Outcome, NodeId, Link), Outdated>, Error> {
        let client = self.clone();
        let request = Box::pin(async move {
            client.explained::<M, _, _>(&operation, || client.execute_at_leader(operation.clone())).await
        });
        match self.0.leader.runtime() {
            Some(runtime) => runtime.run(request).await,
            None => request.await,
        }
    }

    /// Sends a request. If it is refused, asks the leader whether nodes need an update.
    async fn explained<M: StateMachine, T, F: Future<Output = Result<T, Error>>>(
        &self,
        operation: &Operation,
        send: impl Fn() -> F,
    ) -> Result<Result<T, Outdated>, Error> {
        const REFUSED: Error = Error::Failed(Failure::Unreadable);
        match send().await {
            Err(error) if error == REFUSED => {}
            result => return result.map(Ok),
        }
        let why = Ask::Read(Refused::query::<M>(operation.clone()).ok_or(REFUSED)?);
        match self.read(why).await.and_then(decoded) {
            Ok(Some(outdated)) => Ok(Err(outdated)),
            // The new version may have taken effect since the refusal.
            Ok(None) if 1 < M::VERSION => send().await.map(Ok),
            // `Failed` would say that a repetition is useless, but the nodes may only need an update.
            Err(Error::NotDone(why)) => {
                Err(Error::NotDone(format!("it was rejected, and the attempt to find out why failed: {why}")))
            }
            Ok(None) | Err(_) => Err(REFUSED),
        }
    }

    /// Asks the state machine `M`. The answer includes every command that was answered before this call.
    ///
    /// # Errors
    ///
    /// If there is no answer in time, or if the query or its answer is longer than 256 KiB.
    pub async fn ask<M: StateMachine>(&self, query: &M::Query) -> Result<M::Answer, Error> {
        let encoded = Custom::<M>::query(query).map_err(Error::Failed)?;
        let operation = Operation::Read(encoded.clone());
        let send = || self.read(Ask::Read(encoded.clone()));
        decoded(unless_unreadable(self.explained::<M, _, _>(&operation, send).await, query)?.map_err(not_done)?)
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

/// The nodes only see that they cannot read a request, and suspect their programs. The client can find the true cause.
fn unless_unreadable<T>(
    result: Result<Result<T, Outdated>, Error>,
    request: &(impl Serialize + DeserializeOwned),
) -> Result<Result<T, Outdated>, Error> {
    match result {
        Ok(Err(outdated)) => encoding_mistake(request).map_or(Ok(Err(outdated)), |why| Err(Error::NotDone(why))),
        result => result,
    }
}

fn not_done(outdated: Outdated) -> Error {
    Error::NotDone(outdated.to_string())
}

fn decoded<A: DeserializeOwned>(found: Found) -> Result<A, Error> {
    match found {
        Found::Value(Some(answer)) => decode(answer.as_slice()).map_err(|error| {
            Error::Unknown(format!("the request was executed, but its response cannot be decoded: {error}. {NO_NAMES}"))
        }),
        Found::Value(None) => Err(Error::Unknown("the response is longer than 256 KiB or cannot be encoded".into())),
        Found::Page(_) => Err(Error::mismatch()),
    }
}
