//! The requests that a node accepts, and the checks that they must pass. A [`Request`] consists of an ID and a
//! [`Call`], which is the operation to perform. A request that changes the store also serves as the command in the log.

use alloc::{string::String, vec, vec::Vec};

use paxos_process::NodeId;
use prost::Message as _;

use crate::{
    Error,
    api::{
        AlarmRequest, CompactionRequest, DeleteRangeRequest, Empty, HashKvRequest, Id, KeyValue, LeaseGrantRequest,
        LeaseStatus, LeaseTimeToLiveRequest, Member, Operation, PutRequest, RangeRequest, TxnRequest, WatchRequest,
        WatchResponse, contains, oneof,
    },
    messages,
};

messages! {
    /// A request to a node.
    Request {
        call: Option<Call> = [oneof = "Call", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22"],
        /// An ID that must be unique across all requests to all nodes, even after a restart. To generate IDs, count up
        /// from a random number.
        id: u64 = [fixed64, tag = "100"],
        /// Whether to reject the request if the node has been without a leader for a second.
        needs_leader: bool = [bool],
    }
    /// A request on the watch stream with the ID `stream`.
    ///
    /// Streams whose IDs have the same upper 32 bits belong to one connection. No single connection may use all of the
    /// node's capacity for watches.
    Stream { stream: u64 = [uint64], request: Option<WatchRequest> = [message] }
    /// The next responses on a watch stream. The list may be empty.
    Events { responses: Vec<WatchResponse> = [message, repeated, tag = "2"] }
    /// A part of a backup, to be loaded into a new store. Every part carries the backup's revision.
    Load {
        revision: i64 = [int64],
        leases: Vec<LeaseStatus> = [message, repeated],
        kvs: Vec<KeyValue> = [message, repeated],
    }
    /// Identifies a leader by its ballot. As a command, it announces that this leader times the leases from now on.
    Lead { round: u64 = [uint64], node: u32 = [uint32] }
    /// A leader's decision that the lease with this `id` has expired.
    Expire {
        leader: Option<Lead> = [message],
        id: i64 = [int64],
        /// Distinguishes the lease from others that had the same ID. See [`Lease::number`](crate::Lease::number).
        number: u64 = [uint64],
    }
    /// Frees some of the memory used by the changes before `revision`.
    Free { revision: i64 = [int64] }
}

oneof! {
    /// The operation that a request asks for. Most calls return the etcd response with the same name.
    Call {
        /// Reads a range. The response may be only the first page of a large range: see [`RangeRequest::join`].
        Range(RangeRequest) = "1",
        Put(PutRequest) = "2",
        Delete(DeleteRangeRequest) = "3",
        Txn(TxnRequest) = "4",
        Compact(CompactionRequest) = "5",
        Grant(LeaseGrantRequest) = "6",
        Revoke(Id) = "7",
        KeepAlive(Id) = "8",
        TimeToLive(LeaseTimeToLiveRequest) = "9",
        /// Lists the leases in this node's store, without contacting other nodes.
        Leases(Empty) = "10",
        /// Creates or cancels a watch, or requests a progress notification. The first such request opens the stream.
        Watch(Stream) = "11",
        /// Waits for the next [`Events`] on an open stream. A stream can have only one pending poll.
        Poll(Stream) = "12",
        /// Closes a stream and cancels its watches.
        Close(Stream) = "13",
        Status(Empty) = "14",
        Hash(HashKvRequest) = "15",
        /// Stores a member's client URLs. If the call has no URLs, it stores whether the member should remain a
        /// learner.
        Publish(Member) = "16",
        /// Lists the published members.
        Published(Empty) = "17",
        /// Loads one part of a backup.
        Load(Load) = "18",
        /// Announces that a leader times the leases from now on. Only a leader may propose this.
        Lead(Lead) = "19",
        /// Ends a lease that has expired. Only a leader may propose this.
        Expire(Expire) = "20",
        /// Frees compacted history. Only a leader may propose this.
        Free(Free) = "21",
        /// Lists, activates or deactivates alarms. The store counts as full while a `NO_SPACE` alarm is active.
        Alarm(AlarmRequest) = "22",
    }
}

/// The result of a call: an encoded response or an error.
pub type Answer = Result<Vec<u8>, Error>;

impl Call {
    /// Returns the call that publishes a node's client `url`.
    #[must_use]
    pub fn introduction(node: NodeId, url: String) -> Self {
        Self::Publish(Member { id: node.0.into(), client_urls: vec![url], ..Member::default() })
    }

    /// Returns a no-op write that every version of the program can execute.
    #[must_use]
    pub fn without_effect() -> Self {
        // A transaction without conditions always succeeds, so its failure branch never runs.
        let unreachable_delete = Operation::Delete(DeleteRangeRequest { key: vec![0].into(), ..Default::default() });
        Self::Txn(TxnRequest { failure: vec![unreachable_delete.into()], ..Default::default() })
    }

    /// Whether this node may serve the call from its own store, which may be stale.
    pub(crate) fn is_local_read(&self) -> bool {
        match self {
            Self::Range(range) => range.serializable,
            // A predicate that is always false is satisfied only if there are no ranges, so the second check excludes
            // such transactions.
            Self::Txn(txn) => txn.only_reads(|range| range.serializable) && !txn.only_reads(|_| false),
            _ => matches!(self, Self::Hash(_) | Self::Published(_) | Self::Leases(_)),
        }
    }

    /// Returns whether this is a read or a lease renewal. The leader confirms these calls without using a log slot.
    #[must_use]
    pub fn is_read(&self) -> bool {
        match self {
            Self::Txn(txn) => txn.only_reads(|_| true),
            _ => matches!(self, Self::Range(_) | Self::KeepAlive(_) | Self::TimeToLive(_)),
        }
    }
}

impl Request {
    /// Creates a request. See [`id`](Self::id) for how to choose the ID.
    #[must_use]
    pub const fn new(id: u64, call: Call) -> Self {
        Self { call: Some(call), id, needs_leader: false }
    }

    /// Decodes a request and performs all the checks that don't depend on the store.
    pub(crate) fn decode_and_validate(bytes: &[u8]) -> Result<Self, Error> {
        let request = Self::decode(bytes).map_err(|_| Error::Unreadable)?;
        let call = request.call.as_ref().ok_or(Error::Unreadable)?;

        request.check_length(bytes.len())?;
        match call {
            Call::Range(RangeRequest { key, .. }) | Call::Delete(DeleteRangeRequest { key, .. }) => check_key(key)?,
            Call::Put(put) => check_put(put)?,
            Call::Txn(txn) => drop(check_txn(txn, MAX_OPERATIONS)?),
            _ => {}
        }
        Ok(request)
    }

    /// Checks that `len`, the length of an encoding of this request, is within the limit.
    pub(crate) const fn check_length(&self, len: usize) -> Result<(), Error> {
        let is_load = matches!(self.call, Some(Call::Load(_)));
        let max_overhead = if is_load { MAX_LOAD_OVERHEAD_BYTES } else { MAX_REQUEST_OVERHEAD_BYTES };
        if len > MAX_CALL + max_overhead { Err(Error::TooLarge) } else { Ok(()) }
    }
}

const fn check_key(key: &[u8]) -> Result<(), Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
}

/// Checks that a put has a key, and that it doesn't both supply and ignore a value or a lease.
fn check_put(put: &PutRequest) -> Result<(), Error> {
    check_key(&put.key)?;
    if put.ignore_value && !put.value.is_empty() {
        return Err(Error::ValueProvided);
    }
    if put.ignore_lease && put.lease != 0 { Err(Error::LeaseProvided) } else { Ok(()) }
}

/// Validates a transaction whose lists may each have up to `max_operations` elements. Returns all the puts and
/// deletions that it might run.
///
/// A key has at most one version per revision, so it may be put only once and may not be both put and deleted. The two
/// branches of a transaction can't conflict with each other, because only one of them runs.
fn check_txn(txn: &TxnRequest, max_operations: usize) -> Result<Vec<&Operation>, Error> {
    let longest_list = txn.compare.len().max(txn.success.len()).max(txn.failure.len());
    let max_nested_operations = max_operations.checked_sub(longest_list).ok_or(Error::TooManyOperations)?;
    txn.compare.iter().try_for_each(|compare| check_key(&compare.key))?;

    let mut all_writes: Vec<&Operation> = Vec::new();
    for branch in [&txn.success, &txn.failure] {
        let branch_start = all_writes.len();
        // For each write in this branch, the index of the operation that it came from.
        let mut origins = Vec::new();
        for (origin, operation) in branch.iter().enumerate() {
            let operation = operation.request.as_ref().ok_or(Error::KeyNotFound)?;
            let writes = match operation {
                Operation::Range(range) => check_key(&range.key).map(|()| Vec::new()),
                Operation::Put(put) => check_put(put).map(|()| vec![operation]),
                Operation::Delete(delete) => check_key(&delete.key).map(|()| vec![operation]),
                Operation::Txn(nested) => check_txn(nested, max_nested_operations),
            }?;

            if all_writes.len() + writes.len() > MAX_TXN_WRITES {
                return Err(Error::TooManyOperations);
            }
            origins.resize(origins.len() + writes.len(), origin);
            all_writes.extend(writes);
        }

        if branch.len() > 1 && has_conflict(&all_writes[branch_start..], &origins) {
            return Err(Error::DuplicateKey);
        }
    }
    Ok(all_writes)
}

/// Whether one operation in a branch puts a key that another operation puts or deletes. For each write, `origins` gives
/// the index of the operation that it came from.
fn has_conflict(writes: &[&Operation], origins: &[usize]) -> bool {
    let writes = || writes.iter().zip(origins);
    let mut puts: Vec<_> = writes()
        .filter_map(|(write, origin)| if let Operation::Put(put) = write { Some((&put.key, origin)) } else { None })
        .collect();
    puts.sort_unstable();
    let key_at = |index: usize| puts[index].0;
    let origin_at = |index: usize| puts[index].1;

    // A boundary is an index in the sorted puts at which the origin changes. If two operations put the same key, that
    // key appears on both sides of a boundary.
    let boundaries: Vec<_> = (1..puts.len()).filter(|&index| origin_at(index - 1) != origin_at(index)).collect();
    if boundaries.iter().any(|&index| key_at(index - 1) == key_at(index)) {
        return true;
    }

    // For each deletion, it is enough to check two puts: the first one at or after its start key, and the one at the
    // next boundary. They have different origins, so at least one of them comes from another operation.
    writes().any(|(write, origin)| {
        let Operation::Delete(delete) = write else { return false };
        let first_put = puts.partition_point(|(key, _)| **key < delete.key);
        let next_boundary = boundaries.get(boundaries.partition_point(|index| *index <= first_put));
        let mut candidates = [first_put].into_iter().chain(next_boundary.copied()).filter_map(|index| puts.get(index));
        candidates.any(|(key, put_origin)| *put_origin != origin && contains(&delete.key, &delete.range_end, key))
    })
}

/// The maximum length of the message inside a [`Call`]: 1.5 MiB, as in etcd.
pub const MAX_CALL: usize = 3 << 19;
/// The maximum number of bytes that a [`Request`] adds to the message inside its call.
const MAX_REQUEST_OVERHEAD_BYTES: usize = 18;
/// The larger allowance for a [`Load`]. A key's version in a backup is a few bytes longer than the request that wrote
/// it.
const MAX_LOAD_OVERHEAD_BYTES: usize = 1_024;
/// The maximum length of a request that a [`Member`](crate::Member) sends as one command. It splits a larger write into
/// two, because nodes exchange frames of up to 1 MiB, which must also hold ballots and slots.
///
/// The log accepts commands that are up to 1 KiB longer than this, and [`Request::commands`] splits a write only above
/// that length.
pub const MAX_REQUEST: usize = (1 << 20) - 4_096;
/// The maximum length of a command in the log.
pub(crate) const MAX_COMMAND_BYTES: usize = MAX_REQUEST + 1_024;
/// The maximum number of conditions in a transaction, and of operations in each of its branches. A nested transaction
/// gets what remains of this limit after its parent's longest list.
pub const MAX_OPERATIONS: usize = 128;
/// The maximum number of puts and deletions in a transaction, including its nested transactions.
const MAX_TXN_WRITES: usize = 2_048;
