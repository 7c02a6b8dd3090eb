//! The [`State`] trait, which describes the data that a service replicates and the operations on it.

use alloc::{boxed::Box, string::String, vec::Vec};
use core::{fmt::Display, ops::Range};

use paxos_messages::{Ballot, Bytes, Timed, multi};
use paxos_process::Value;

use crate::{Actions, Failure, Found, MAX_VALUE, Operation, Outcome, Query, Reply};

/// The replicated data in a [`Machine`](crate::Machine), excluding its sessions. The state must be identical on all
/// nodes that have applied the same slots, so it must not depend on a clock, on random numbers or on the node.
///
/// [`Store`](crate::Store) implements this trait for keys and values. To replicate your own state, implement the much
/// simpler `StateMachine` trait, which requires the `custom` feature. `State` itself is not stable yet.
pub trait State: Value + Default + Send + Sync + 'static {
    /// A snapshot in progress. It holds the state as it was when the snapshot started.
    type Saving: Value + Send + Sync + 'static;
    /// The node-local data that accompanies this state and isn't replicated, or `()` if there is none. See `NodePart`,
    /// which requires the `custom` feature.
    type Part: Value + Default + Send + Sync + 'static;
    /// The node's timer type: `multi::Timer`, or [`Timer`](crate::Timer) if the node-local part sets timers of its own.
    type Timer: Value + Copy + Timed + Display + From<multi::Timer> + TryInto<multi::Timer> + Send + Sync + 'static;

    /// The maximum length of the command in an [`Operation::Custom`]. A message that carries such a command must fit in
    /// a 1 MiB frame.
    const MAX_CUSTOM: usize = MAX_VALUE;

    /// Validates an operation. The leader calls this before proposing the operation, so that the client gets any error
    /// immediately.
    ///
    /// # Errors
    ///
    /// If this state doesn't support the operation, or if one of its fields is too long.
    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure>;

    /// Returns an immediate response if the members' program versions prevent the leader from serving this operation.
    /// `survey` is the latest report on those versions, an encoded `Survey`, and is empty if there is none.
    fn intercept(&self, _operation: &Operation<&[u8]>, _survey: &[u8]) -> Option<Reply> {
        None
    }

    /// Returns the state's active version.
    fn version(&self) -> u32 {
        1
    }

    /// Returns the operation that upgrades this state to a newer version, if the members' program versions allow it.
    fn next_version(&self, _survey: &[u8]) -> Option<Operation> {
        None
    }

    /// Executes an operation whose lengths have already been validated.
    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome;

    /// Evaluates a query.
    ///
    /// # Errors
    ///
    /// If this state doesn't support the query.
    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure>;

    /// Returns the number of keys and a hash of the state. Equal states must have the same summary on all computers.
    fn summary(&self) -> [u64; 2];

    /// Returns a function that hashes a copy of the state's contents, or `None` if the [`summary`](Self::summary)
    /// already covers them. The function may be slow, so it runs on another thread. It returns `None` if the contents
    /// cannot be encoded.
    fn content(&self) -> Option<Box<dyn FnOnce() -> Option<u64> + Send>> {
        None
    }

    /// Returns the size of the state in bytes, or 0 if it is unknown.
    fn bytes(&self) -> usize;

    /// Starts a snapshot. Also returns the snapshot's length in bytes, or 0 if it is unknown.
    fn save(&self) -> (Self::Saving, usize);

    /// Appends the next chunk of the snapshot to `out`, stopping when `out` is about `target_len` bytes long. Returns
    /// whether the snapshot is complete.
    fn write(saving: &mut Self::Saving, out: &mut Vec<u8>, target_len: usize) -> bool;

    /// Restores a state with `key_count` keys from the `unread` range of `snapshot`, and advances the range past the
    /// bytes that it consumed.
    ///
    /// # Errors
    ///
    /// If the bytes are invalid. The error may hold a message that gives the cause and what to do about it.
    fn restore(key_count: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>>;

    /// Discards any deleted or overwritten values that the state keeps. The result is only saved in a backup.
    #[must_use]
    fn without_history(self) -> Self {
        self
    }

    /// Lets the state reuse the memory of a finished snapshot, so that its contents are held in memory only once.
    /// Processes about `chunk_bytes` bytes from the start of `remaining`, and advances the range past them.
    fn share(&mut self, _snapshot: &Bytes, remaining: &mut Range<usize>, _chunk_bytes: usize) {
        remaining.start = remaining.end;
    }

    /// Executes an operation with access to the node-local part, which can then respond to requests that were waiting
    /// for the operation.
    fn run_on_node(
        &mut self,
        operation: &Operation<&[u8]>,
        _part: &mut Self::Part,
        _out: &mut Actions<Self::Timer>,
    ) -> Outcome {
        self.run(operation)
    }

    /// Evaluates a query with access to the node-local part. Returns `None` if the part has responded or will respond
    /// later, using `token` to identify the request. `is_confirmed` means that this node is the leader and that the
    /// state reflects every request that completed before the query arrived.
    fn read_on_node(
        &self,
        query: &Query<&[u8]>,
        _token: u64,
        _is_confirmed: bool,
        _part: &mut Self::Part,
        _out: &mut Actions<Self::Timer>,
    ) -> Option<Result<Found, Failure>> {
        Some(self.read(query))
    }

    /// Called when this node becomes the leader in `ballot`, or with `None` when it stops leading.
    fn leads(&self, _ballot: Option<Ballot>, _part: &mut Self::Part, _out: &mut Actions<Self::Timer>) {}

    /// Called when one of the node-local part's timers fires.
    fn timeout(&self, _timer: Self::Timer, _part: &mut Self::Part, _out: &mut Actions<Self::Timer>) {}

    /// Called after this state has been replaced by a snapshot.
    fn restored(&self, _part: &mut Self::Part, _out: &mut Actions<Self::Timer>) {}
}
