//! The client's methods for sending commands and queries to a custom [`StateMachine`].
//!
//! During a rolling upgrade, the leader rejects requests that some members don't support yet. The client then asks the
//! leader for the reason. Methods that return a nested `Result` report that reason as the inner error, [`Outdated`].

use std::{boxed::Box, format, string::ToString};

use paxos_codec::decode;
use paxos_process::NodeId;
use serde::{Serialize, de::DeserializeOwned};

use super::{Client, Error, Slot, link::Link, type_check::ClientTypes};
use crate::{
    Ask, Custom, Failure, Found, Operation, Outcome, Outdated, Reply, StateMachine,
    custom::{NO_FIELD_NAMES_HINT, RejectionQuery},
    round_trip_error,
};

impl Client {
    /// Executes a command once on the state machine `M` and returns its response.
    ///
    /// # Errors
    ///
    /// The same as for [`execute`](Self::execute). If the command was executed but its response is longer than 256 KiB,
    /// the error is [`Error::Unknown`]. If some nodes must be upgraded first, [`Error::NotDone`] lists them. That error
    /// also explains the problem if the command's type can't decode its own encoding, or if the nodes define the
    /// command or the response differently.
    pub async fn apply<M: StateMachine>(&self, command: &M::Command) -> Result<M::Answer, Error> {
        self.try_apply::<M>(command).await?.map_err(outdated_error)
    }

    /// Like [`apply`](Self::apply), but returns [`Outdated`] if the command is rejected because some members don't
    /// support it yet.
    ///
    /// # Errors
    ///
    /// All other errors of [`apply`](Self::apply).
    pub async fn try_apply<M: StateMachine>(&self, command: &M::Command) -> Result<Result<M::Answer, Outdated>, Error> {
        match self.apply_at_leader::<M>(command).await? {
            Ok((found, ..)) => decode_response(found).map(Ok),
            Err(outdated) => Ok(Err(outdated)),
        }
    }

    /// Like [`apply`](Self::apply), but also returns a slot that comes after the command. Pass this slot to
    /// [`ask_node_after`](Self::ask_node_after) to read your own write from any node. Finding the slot costs a second
    /// request to the leader.
    ///
    /// # Errors
    ///
    /// The same as for [`apply`](Self::apply).
    pub async fn apply_with_slot<M: StateMachine>(&self, command: &M::Command) -> Result<(M::Answer, Slot), Error> {
        self.try_apply_with_slot::<M>(command).await?.map_err(outdated_error)
    }

    /// Like [`apply_with_slot`](Self::apply_with_slot), but returns [`Outdated`] as [`try_apply`](Self::try_apply)
    /// does.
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
                Ok(Ok((decode_response(found)?, slot)))
            }
            Err(outdated) => Ok(Err(outdated)),
        }
    }

    /// Executes a command and returns the encoded response, the node that responded and the link to that node.
    async fn apply_at_leader<M: StateMachine>(
        &self,
        command: &M::Command,
    ) -> Result<Result<(Found, NodeId, Link), Outdated>, Error> {
        let result = match Custom::<M>::operation(command) {
            Ok(operation) => self.execute_custom::<M>(operation).await,
            Err(failure) => Err(Error::Failed(failure)),
        };

        match check_for_encoding_bug(result, command)? {
            Ok((Outcome::Found(found), node, link)) => Ok(Ok((found, node, link))),
            Ok(_) => Err(Error::unexpected_response()),
            Err(outdated) => Ok(Err(outdated)),
        }
    }

    /// Executes an operation on the client's own runtime, if it has one. The operation occupies a place in the
    /// session's window, so it would block other callers if its caller's runtime became idle.
    async fn execute_custom<M: StateMachine>(
        &self,
        operation: Operation,
    ) -> Result<Result<(Outcome, NodeId, Link), Outdated>, Error> {
        let client = self.clone();
        let request = Box::pin(async move {
            let send = || client.execute_at_leader(operation.clone(), Some(ClientTypes::of::<M>()));
            client.send_and_diagnose::<M, _, _>(&operation, send).await
        });

        match self.0.router.runtime() {
            Some(runtime) => runtime.run(request).await,
            None => request.await,
        }
    }

    /// Calls `send`. If the request is rejected as unreadable, asks the leader whether any nodes need an upgrade. If
    /// none does and `M` has several versions, calls `send` once more.
    async fn send_and_diagnose<M: StateMachine, T, F: Future<Output = Result<T, Error>>>(
        &self,
        operation: &Operation,
        send: impl Fn() -> F,
    ) -> Result<Result<T, Outdated>, Error> {
        const UNREADABLE: Error = Error::Failed(Failure::Unreadable);

        match send().await {
            Err(error) if error == UNREADABLE => {}
            result => return result.map(Ok),
        }

        let diagnosis_request = Ask::Read(RejectionQuery::query_about::<M>(operation.clone()).ok_or(UNREADABLE)?);
        match self.read(diagnosis_request).await.and_then(decode_response) {
            Ok(Some(outdated)) => Ok(Err(outdated)),
            // The new version may have taken effect since the rejection.
            Ok(None) if M::VERSION > 1 => send().await.map(Ok),
            // `Failed` would imply that retrying is pointless, but the nodes may just need an upgrade.
            Err(Error::NotDone(reason)) => {
                Err(Error::NotDone(format!("it was rejected, and the attempt to find out why failed: {reason}")))
            }
            Ok(None) | Err(_) => Err(UNREADABLE),
        }
    }

    /// Queries the state machine `M`. The response reflects every command that completed before this call.
    ///
    /// # Errors
    ///
    /// If no response arrives in time, if the query or its response is longer than 256 KiB, or if the nodes define one
    /// of them differently.
    pub async fn ask<M: StateMachine>(&self, query: &M::Query) -> Result<M::Answer, Error> {
        let encoded_query = Custom::<M>::query(query).map_err(Error::Failed)?;
        let operation = Operation::Read(encoded_query.clone());
        let send = || self.read_with_types(Ask::Read(encoded_query.clone()), Some(ClientTypes::of::<M>()));

        let result = self.send_and_diagnose::<M, _, _>(&operation, send).await;
        let found = check_for_encoding_bug(result, query)?.map_err(outdated_error)?;
        decode_response(found)
    }

    /// Queries the state machine `M` on `node`, whose state may be stale.
    ///
    /// # Errors
    ///
    /// The same as for [`ask`](Self::ask). The client doesn't fall back to another node.
    pub async fn ask_node<M: StateMachine>(&self, node: NodeId, query: &M::Query) -> Result<M::Answer, Error> {
        self.ask_node_after::<M>(node, Slot(0), query).await
    }

    /// Queries the state machine `M` on `node` once that node has applied all slots below `slot`.
    ///
    /// # Errors
    ///
    /// The same as for [`ask_node`](Self::ask_node). It also fails if the node doesn't reach the slot in time.
    pub async fn ask_node_after<M: StateMachine>(
        &self,
        node: NodeId,
        slot: Slot,
        query: &M::Query,
    ) -> Result<M::Answer, Error> {
        let request = Ask::ReadStale(Custom::<M>::query(query).map_err(Error::Failed)?);
        match self.send_after_slot(node, slot, &request, ClientTypes::of::<M>()).await? {
            Reply::Found(found) => decode_response(found),
            Reply::Failed(failure) => Err(Error::Failed(failure)),
            _ => Err(Error::unexpected_response()),
        }
    }
}

/// Replaces [`Outdated`] with a more accurate error if the request's type can't decode its own encoding. The nodes only
/// see an unreadable request and blame their programs, whereas the client can find the real cause.
fn check_for_encoding_bug<T>(
    result: Result<Result<T, Outdated>, Error>,
    request: &(impl Serialize + DeserializeOwned),
) -> Result<Result<T, Outdated>, Error> {
    match result {
        Ok(Err(outdated)) => match round_trip_error(request) {
            Some(explanation) => Err(Error::NotDone(explanation)),
            None => Ok(Err(outdated)),
        },
        result => result,
    }
}

fn outdated_error(outdated: Outdated) -> Error {
    Error::NotDone(outdated.to_string())
}

/// Decodes a state machine's response. The request has been executed by now, so every error is [`Error::Unknown`].
fn decode_response<A: DeserializeOwned>(found: Found) -> Result<A, Error> {
    match found {
        Found::Value(Some(bytes)) => decode(bytes.as_slice()).map_err(|error| {
            Error::Unknown(format!(
                "the request was executed, but its response cannot be decoded: {error}. {NO_FIELD_NAMES_HINT}"
            ))
        }),
        Found::Value(None) => Err(Error::Unknown("the response is longer than 256 KiB or cannot be encoded".into())),
        Found::Page(_) => Err(Error::unexpected_response()),
    }
}
