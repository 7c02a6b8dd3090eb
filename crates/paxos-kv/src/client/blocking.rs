//! The same client for programs without an async runtime.

use std::{collections::BTreeMap, future::Future, io, path::Path, string::String, time::Duration};

use paxos_members::{Goal, Objection, Report};
use paxos_messages::{Bytes, Slot};
use paxos_process::NodeId;

use super::{ChangeError, Config, Error, Runtime};
use crate::{Found, Page, Query, StateMachine, Status};

/// A client whose methods wait for the answer. Several threads can use it at the same time.
///
/// Do not use it in async code: there, each method panics. Use [`Client`](super::Client) instead, which has the same
/// methods.
pub struct Client {
    client: super::Client,
    /// Connections need it also between two requests.
    runtime: Runtime,
}

impl Client {
    /// Creates a client of this cluster. It connects when you send the first request.
    ///
    /// # Errors
    ///
    /// If the system does not give the client what it needs to wait for answers.
    ///
    /// # Panics
    ///
    /// If `config` contains no nodes.
    pub fn new(config: Config) -> io::Result<Self> {
        Self::of(super::Client::new(config))
    }

    /// Creates a client of the cluster that this file or directory describes: see [`open`](super::Client::open).
    ///
    /// # Errors
    ///
    /// If the file is not valid, or as for [`new`](Self::new).
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::of(super::Client::open(path)?)
    }

    fn of(client: super::Client) -> io::Result<Self> {
        Ok(Self { client, runtime: Runtime::start("paxos client".into())? })
    }

    /// Waits for any request of the async client, such as `client.wait(|client| client.founding())`.
    pub fn wait<'a, F: Future>(&'a self, request: impl FnOnce(&'a super::Client) -> F) -> F::Output {
        self.runtime.handle.block_on(async { request(&self.client).await })
    }

    /// See [`get`](super::Client::get).
    pub fn get(&self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        self.wait(|client| client.get(key))
    }

    /// See [`range`](super::Client::range).
    pub fn range(&self, start: impl Into<Bytes>, end: Option<Bytes>, limit: u32) -> Result<Page, Error> {
        self.wait(|client| client.range(start, end, limit))
    }

    /// See [`put`](super::Client::put).
    pub fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<bool, Error> {
        self.wait(|client| client.put(key, value))
    }

    /// See [`delete`](super::Client::delete).
    pub fn delete(&self, key: impl Into<Bytes>) -> Result<bool, Error> {
        self.wait(|client| client.delete(key))
    }

    /// See [`compare_and_swap`](super::Client::compare_and_swap).
    pub fn compare_and_swap(
        &self,
        key: impl Into<Bytes>,
        expected: Option<Bytes>,
        value: impl Into<Bytes>,
    ) -> Result<bool, Error> {
        self.wait(|client| client.compare_and_swap(key, expected, value))
    }

    /// See [`append`](super::Client::append).
    pub fn append(&self, key: impl Into<Bytes>, suffix: impl Into<Bytes>) -> Result<u64, Error> {
        self.wait(|client| client.append(key, suffix))
    }

    /// See [`apply`](super::Client::apply).
    pub fn apply<M: StateMachine>(&self, command: &M::Command) -> Result<M::Answer, Error> {
        self.wait(|client| client.apply::<M>(command))
    }

    /// See [`ask`](super::Client::ask).
    pub fn ask<M: StateMachine>(&self, query: &M::Query) -> Result<M::Answer, Error> {
        self.wait(|client| client.ask::<M>(query))
    }

    /// See [`ask_node`](super::Client::ask_node).
    pub fn ask_node<M: StateMachine>(&self, node: NodeId, query: &M::Query) -> Result<M::Answer, Error> {
        self.wait(|client| client.ask_node::<M>(node, query))
    }

    /// See [`apply_with_slot`](super::Client::apply_with_slot).
    pub fn apply_with_slot<M: StateMachine>(&self, command: &M::Command) -> Result<(M::Answer, Slot), Error> {
        self.wait(|client| client.apply_with_slot::<M>(command))
    }

    /// See [`ask_node_after`](super::Client::ask_node_after).
    pub fn ask_node_after<M: StateMachine>(
        &self,
        node: NodeId,
        slot: Slot,
        query: &M::Query,
    ) -> Result<M::Answer, Error> {
        self.wait(|client| client.ask_node_after::<M>(node, slot, query))
    }

    /// See [`current_slot`](super::Client::current_slot).
    pub fn current_slot(&self) -> Result<Slot, Error> {
        self.wait(|client| client.current_slot())
    }

    /// See [`read_stale`](super::Client::read_stale).
    pub fn read_stale(&self, query: Query) -> Result<Found, Error> {
        self.wait(|client| client.read_stale(query))
    }

    /// See [`status`](super::Client::status).
    pub fn status(&self, node: NodeId) -> Result<Status, Error> {
        self.wait(|client| client.status(node))
    }

    /// See [`members`](super::Client::members).
    pub fn members(&self) -> Result<Report, ChangeError> {
        self.wait(|client| client.members())
    }

    /// See [`move_members`](super::Client::move_members).
    pub fn move_members(&self, addresses: &BTreeMap<NodeId, String>, limit: Duration) -> Result<Report, ChangeError> {
        self.wait(|client| client.move_members(addresses, limit))
    }

    /// See [`change_members`](super::Client::change_members).
    pub fn change_members(
        &self,
        goal: &Goal,
        limit: Duration,
        watch: impl FnMut(&Report, Option<&Objection>),
    ) -> Result<Report, ChangeError> {
        self.wait(|client| client.change_members(goal, limit, watch))
    }
}
