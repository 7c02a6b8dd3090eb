//! A blocking client, for programs that don't have an async runtime.

use std::{collections::BTreeMap, future::Future, io, path::Path, string::String, time::Duration};

use paxos_members::{Goal, Objection, Report};
use paxos_messages::{Bytes, Slot};
use paxos_process::NodeId;

use super::{ChangeError, Config, Error, Runtime};
use crate::{Found, Page, Query, StateMachine, Status};

/// A client whose methods block until the response arrives. Several threads can use it concurrently.
///
/// Every method panics if it is called from async code. Use the async [`Client`](super::Client) there, which has the
/// same methods.
pub struct Client {
    client: super::Client,
    /// Drives the connections, which must keep running between requests.
    runtime: Runtime,
}

impl Client {
    /// Creates a client for the cluster in `config`. The client connects when you send the first request.
    ///
    /// # Errors
    ///
    /// If the operating system can't provide the thread or other resources for the client's runtime.
    ///
    /// # Panics
    ///
    /// If `config` contains no nodes.
    pub fn new(config: Config) -> io::Result<Self> {
        Self::from_async(super::Client::new(config))
    }

    /// Creates a client for the cluster that a file or directory describes. See [`open`](super::Client::open).
    ///
    /// # Errors
    ///
    /// If the file is invalid, or for the same reasons as [`new`](Self::new).
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::from_async(super::Client::open(path)?)
    }

    fn from_async(client: super::Client) -> io::Result<Self> {
        Ok(Self { client, runtime: Runtime::start("paxos client".into())? })
    }

    /// Runs any request of the async client and blocks until it completes, as in
    /// `client.wait(|client| client.founding())`.
    pub fn wait<'a, F: Future>(&'a self, request: impl FnOnce(&'a super::Client) -> F) -> F::Output {
        self.runtime.handle.block_on(async { request(&self.client).await })
    }

    /// Returns the value of a key. See [`get`](super::Client::get).
    pub fn get(&self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        self.wait(|client| client.get(key))
    }

    /// Returns the first entries in a range of keys. See [`range`](super::Client::range).
    pub fn range(&self, start: impl Into<Bytes>, end: Option<Bytes>, limit: u32) -> Result<Page, Error> {
        self.wait(|client| client.range(start, end, limit))
    }

    /// Sets the value of a key. See [`put`](super::Client::put).
    pub fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<bool, Error> {
        self.wait(|client| client.put(key, value))
    }

    /// Removes a key. See [`delete`](super::Client::delete).
    pub fn delete(&self, key: impl Into<Bytes>) -> Result<bool, Error> {
        self.wait(|client| client.delete(key))
    }

    /// Sets a key if it has the expected value. See [`compare_and_swap`](super::Client::compare_and_swap).
    pub fn compare_and_swap(
        &self,
        key: impl Into<Bytes>,
        expected: Option<Bytes>,
        value: impl Into<Bytes>,
    ) -> Result<bool, Error> {
        self.wait(|client| client.compare_and_swap(key, expected, value))
    }

    /// Appends bytes to the value of a key. See [`append`](super::Client::append).
    pub fn append(&self, key: impl Into<Bytes>, suffix: impl Into<Bytes>) -> Result<u64, Error> {
        self.wait(|client| client.append(key, suffix))
    }

    /// Executes a command on a custom state machine. See [`apply`](super::Client::apply).
    pub fn apply<M: StateMachine>(&self, command: &M::Command) -> Result<M::Answer, Error> {
        self.wait(|client| client.apply::<M>(command))
    }

    /// Queries a custom state machine. See [`ask`](super::Client::ask).
    pub fn ask<M: StateMachine>(&self, query: &M::Query) -> Result<M::Answer, Error> {
        self.wait(|client| client.ask::<M>(query))
    }

    /// Queries one node's state machine, which may be stale. See [`ask_node`](super::Client::ask_node).
    pub fn ask_node<M: StateMachine>(&self, node: NodeId, query: &M::Query) -> Result<M::Answer, Error> {
        self.wait(|client| client.ask_node::<M>(node, query))
    }

    /// Executes a command and also returns a later slot. See [`apply_with_slot`](super::Client::apply_with_slot).
    pub fn apply_with_slot<M: StateMachine>(&self, command: &M::Command) -> Result<(M::Answer, Slot), Error> {
        self.wait(|client| client.apply_with_slot::<M>(command))
    }

    /// Queries a node once it has reached `slot`. See [`ask_node_after`](super::Client::ask_node_after).
    pub fn ask_node_after<M: StateMachine>(
        &self,
        node: NodeId,
        slot: Slot,
        query: &M::Query,
    ) -> Result<M::Answer, Error> {
        self.wait(|client| client.ask_node_after::<M>(node, slot, query))
    }

    /// Returns a slot that follows all completed writes. See [`current_slot`](super::Client::current_slot).
    pub fn current_slot(&self) -> Result<Slot, Error> {
        self.wait(|client| client.current_slot())
    }

    /// Reads from a single node's state, which may be stale. See [`read_stale`](super::Client::read_stale).
    pub fn read_stale(&self, query: Query) -> Result<Found, Error> {
        self.wait(|client| client.read_stale(query))
    }

    /// Returns the status of one node. See [`status`](super::Client::status).
    pub fn status(&self, node: NodeId) -> Result<Status, Error> {
        self.wait(|client| client.status(node))
    }

    /// Returns the leader's report on the membership. See [`members`](super::Client::members).
    pub fn members(&self) -> Result<Report, ChangeError> {
        self.wait(|client| client.members())
    }

    /// Changes the addresses of some members. See [`move_members`](super::Client::move_members).
    pub fn move_members(&self, addresses: &BTreeMap<NodeId, String>, timeout: Duration) -> Result<Report, ChangeError> {
        self.wait(|client| client.move_members(addresses, timeout))
    }

    /// Changes the membership until `goal` is reached. See [`change_members`](super::Client::change_members).
    pub fn change_members(
        &self,
        goal: &Goal,
        timeout: Duration,
        on_progress: impl FnMut(&Report, Option<&Objection>),
    ) -> Result<Report, ChangeError> {
        self.wait(|client| client.change_members(goal, timeout, on_progress))
    }
}
