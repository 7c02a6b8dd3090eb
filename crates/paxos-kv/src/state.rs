//! What a service replicates: the state that the operations of clients read and change.

use alloc::{boxed::Box, string::String, vec::Vec};
use core::{fmt::Display, ops::Range};

use paxos_messages::{Ballot, Bytes, Timed, multi};
use paxos_process::Value;

use crate::{Actions, Failure, Found, MAX_VALUE, Operation, Outcome, Query, Reply};

/// The state of a [`Machine`](crate::Machine), without its sessions. It is the same on all nodes that have applied the
/// same slots, so it must not depend on a clock, on random numbers or on the node.
///
/// [`Store`](crate::Store) contains keys and values. For a state of your own, implement the much simpler trait
/// `StateMachine`, which needs the feature `custom`. This trait can still change.
pub trait State: Value + Default + Send + Sync + 'static {
    /// A snapshot that is being written. It contains the state as it was at the beginning.
    type Saving: Value + Send + Sync + 'static;
    /// What a node keeps besides this state: see `NodePart`, with the feature `custom`. `()` if there is nothing.
    type Part: Value + Default + Send + Sync + 'static;
    /// The timers of a node: `multi::Timer`, or [`Timer`](crate::Timer) if the part has timers of its own.
    type Timer: Value + Copy + Timed + Display + From<multi::Timer> + TryInto<multi::Timer> + Send + Sync + 'static;

    /// The maximum length of the command in [`Operation::Custom`]. A message with it must fit into a frame of 1 MiB.
    const MAX_CUSTOM: usize = MAX_VALUE;

    /// Checks an operation. The leader does this before it proposes the operation, so that the client gets the error at
    /// once.
    ///
    /// # Errors
    ///
    /// If this state has no such operation, or if a part of it is too long.
    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure>;

    /// The reply to an operation that a leader must not pass on, because of the programs of the members. `survey` has
    /// the bytes of the last `Survey`, or none.
    fn intercept(&self, _operation: &Operation<&[u8]>, _survey: &[u8]) -> Option<Reply> {
        None
    }

    /// The version that is in effect.
    fn version(&self) -> u32 {
        1
    }

    /// The operation that raises the version of this state, if the programs of the members allow it.
    fn next_version(&self, _survey: &[u8]) -> Option<Operation> {
        None
    }

    /// Executes an operation whose lengths are valid.
    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome;

    /// Answers a query.
    ///
    /// # Errors
    ///
    /// If this state has no such query.
    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure>;

    /// The number of keys, and a hash of the state. Equal states have equal numbers, on all machines.
    fn summary(&self) -> [u64; 2];

    /// If the [`summary`](Self::summary) does not cover the content of the state: a function that hashes a copy of this
    /// content. It can take long, so another thread calls it. It returns `None` if the content cannot be encoded.
    fn content(&self) -> Option<Box<dyn FnOnce() -> Option<u64> + Send>> {
        None
    }

    /// The size of the state in bytes, or 0 if it is not known.
    fn bytes(&self) -> usize;

    /// Begins a snapshot. Also returns its length in bytes, or 0 if it is not known.
    fn save(&self) -> (Self::Saving, usize);

    /// Appends the next part of the snapshot to `out`, until `out` has about `end` bytes. Returns whether the snapshot
    /// is complete.
    fn write(saving: &mut Self::Saving, out: &mut Vec<u8>, end: usize) -> bool;

    /// Restores a state with this number of keys from the bytes of `snapshot` in `unread`, and removes them from this
    /// range. Returns `None` if they are not valid.
    fn restore(keys: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self>;

    /// The same as [`restore`](Self::restore).
    ///
    /// # Errors
    ///
    /// If the bytes are not valid. The error can say why, and what to do.
    fn restore_or_explain(keys: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>> {
        Self::restore(keys, snapshot, unread).ok_or(None)
    }

    /// Lets the state use the memory of a complete snapshot, so that its content is in memory only once. Begins at the
    /// start of `rest`, stops after about `piece` bytes, and removes them from this range.
    fn share(&mut self, _snapshot: &Bytes, rest: &mut Range<usize>, _piece: usize) {
        rest.start = rest.end;
    }

    /// Executes an operation on a node. The part can then answer requests that have waited for it.
    fn run_on_node(
        &mut self,
        operation: &Operation<&[u8]>,
        _part: &mut Self::Part,
        _out: &mut Actions<Self::Timer>,
    ) -> Outcome {
        self.run(operation)
    }

    /// Answers a query on a node. Returns `None` if the part has answered it, or will do so. `is_confirmed` means that
    /// the node is the leader, and that this state contains everything that was answered before the query arrived.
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

    /// This node begins to lead in this ballot, or stops leading.
    fn leads(&self, _ballot: Option<Ballot>, _part: &mut Self::Part, _out: &mut Actions<Self::Timer>) {}

    /// A timer of the part has fired.
    fn timeout(&self, _timer: Self::Timer, _part: &mut Self::Part, _out: &mut Actions<Self::Timer>) {}

    /// This state was replaced by a snapshot.
    fn restored(&self, _part: &mut Self::Part, _out: &mut Actions<Self::Timer>) {}
}
