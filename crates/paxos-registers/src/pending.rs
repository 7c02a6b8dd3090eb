//! Validates client requests, and queues the operations ([`RegisterOp`]) that a node hasn't responded to yet.
//!
//! A register has at most one batch of operations in flight, and all operations that arrive in the meantime form the
//! next batch. As in a log, the cost of a batch hardly depends on its size. The Egalitarian Paxos store uses the same
//! queues, but tracks its batches itself, because it can have several in flight for one key.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::mem;

use paxos_kv::{Ask, Command, Failure, MAX_COMMAND, Operation, Query, Reply, Status, members::Objection};
use paxos_messages::Slot;

use crate::{Key, RegisterOp};

/// The operations that are waiting for a response, whether they are queued or in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PendingOperations {
    /// The operations for each key. Range reads have no single key and are filed under `None`.
    queues: BTreeMap<Option<Key>, Queue>,
    /// The number of pending operations, including those in flight.
    count: usize,
    /// The total size of the values in all pending operations.
    bytes: usize,
}

/// The pending operations on one key, each with the token that identifies its client's request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Queue {
    in_flight: Vec<(u64, RegisterOp)>,
    queued: VecDeque<(u64, RegisterOp)>,
}

impl PendingOperations {
    pub(crate) const fn new() -> Self {
        Self { queues: BTreeMap::new(), count: 0, bytes: 0 }
    }

    /// Queues an operation, or returns `Busy` if that would exceed the limit on their number or total size.
    pub(crate) fn enqueue(&mut self, key: Option<Key>, token: u64, operation: RegisterOp) -> Result<(), Reply> {
        if self.count >= MAX_PENDING_OPERATIONS || self.bytes + operation.bytes() > MAX_PENDING_BYTES {
            return Err(Reply::Busy);
        }

        self.count += 1;
        self.bytes += operation.bytes();
        self.queues.entry(key).or_default().queued.push_back((token, operation));
        Ok(())
    }

    /// Moves all operations queued for `key` into a new batch and returns them. Returns `None` if nothing is queued or
    /// a batch is already in flight.
    pub(crate) fn start_batch(&mut self, key: &Option<Key>) -> Option<Vec<RegisterOp>> {
        let queue = self.queues.get_mut(key).filter(|queue| queue.in_flight.is_empty())?;
        queue.in_flight.extend(queue.queued.drain(..));
        Some(queue.in_flight.iter().map(|(_, operation)| operation.clone()).collect())
    }

    /// Removes the batch that is in flight for `key` and returns its operations.
    pub(crate) fn finish_batch(&mut self, key: &Option<Key>) -> Vec<(u64, RegisterOp)> {
        let Some(queue) = self.queues.get_mut(key) else { return Vec::new() };
        let batch = mem::take(&mut queue.in_flight);
        if queue.queued.is_empty() {
            self.queues.remove(key);
        }

        self.release(&batch);
        batch
    }

    /// The operations on `key` that aren't part of a batch yet.
    pub(crate) fn queued(&self, key: &Option<Key>) -> impl Iterator<Item = &RegisterOp> {
        self.queues.get(key).into_iter().flat_map(|queue| &queue.queued).map(|(_, operation)| operation)
    }

    /// Removes the first `count` operations queued for `key`, for a caller that tracks its batches itself. They still
    /// count towards the limits until they are passed to [`release`](Self::release).
    pub(crate) fn take(&mut self, key: &Option<Key>, count: usize) -> Vec<(u64, RegisterOp)> {
        let Some(queue) = self.queues.get_mut(key) else { return Vec::new() };
        let batch = queue.queued.drain(..count).collect();
        if queue.queued.is_empty() {
            self.queues.remove(key);
        }
        batch
    }

    /// Stops counting a finished batch towards the limits.
    pub(crate) fn release(&mut self, batch: &[(u64, RegisterOp)]) {
        self.count -= batch.len();
        self.bytes -= batch.iter().map(|(_, operation)| operation.bytes()).sum::<usize>();
    }

    /// Builds a node's status from its key and byte totals and its sessions register. The leader and slot fields are
    /// empty, because these stores have no leader and no log.
    pub(crate) fn status(&self, [keys, bytes]: [u64; 2], sessions_register: Option<&crate::State>) -> Status {
        let sessions = sessions_register.map_or(0, |state| state.opened);
        Status {
            leaderless: true,
            leader: None,
            leads: false,
            ballot: None,
            chosen: Slot(0),
            applied: Slot(0),
            digest: 0,
            keys,
            bytes,
            sessions,
            under_way: self.queues.len() as u64, // the number of keys with pending operations
            queued: self.queues.values().map(|queue| queue.queued.len() as u64).sum(),
            reads: 0,
        }
    }
}

/// Validates a client request and converts it to an operation and its key, which is `None` for a range read.
///
/// An invalid operation, or a request that isn't an operation at all, returns `Err`, with the response to send
/// immediately if there is one.
pub(crate) fn parse_request(
    request: Ask,
    current_status: impl FnOnce() -> Status,
) -> Result<(Option<Key>, RegisterOp), Option<Reply>> {
    // Checks an operation and returns its key. These stores can't run a custom state machine.
    let validated_key = |operation: Operation<&[u8]>| {
        operation.check().map_err(Reply::Failed)?;
        if matches!(operation, Operation::Custom { .. } | Operation::Read(Query::Custom { .. })) {
            return Err(Reply::Failed(Failure::Unreadable));
        }
        Ok(operation.key().map(|key| Key::Of(key.into())))
    };

    match request {
        Ask::Status | Ask::Inspect | Ask::Recovery | Ask::Progress => Err(Some(Reply::Status(current_status()))),
        // These stores don't support membership changes.
        Ask::Members | Ask::Change(_) | Ask::Founding => Err(Some(Reply::Objection(Objection::Fixed))),
        Ask::Transfer(_) => Err(None), // there is no leader
        Ask::Read(query) | Ask::ReadStale(query) => match validated_key(Operation::Read(query.borrowed()))? {
            None => Ok((None, RegisterOp::Range(query))),
            key => Ok((key, RegisterOp::Read)),
        },
        Ask::Execute(command) => match &command {
            Command::Open { .. } => Ok((Some(Key::Sessions), RegisterOp::Execute(command))),
            Command::Do { operation, .. } => Ok((validated_key(operation.borrowed())?, RegisterOp::Execute(command))),
        },
    }
}

/// The maximum number of pending operations. A node that can't reach a majority can't respond, so its clients keep
/// retrying, and without a limit their requests could exhaust its memory.
const MAX_PENDING_OPERATIONS: usize = 16_384;

/// The maximum total size of the values in pending operations: 8 MiB, the same as in a log-based store.
const MAX_PENDING_BYTES: usize = 8 << 20;
const _: () = assert!(MAX_COMMAND <= MAX_PENDING_BYTES, "the largest command must fit into the queue");
