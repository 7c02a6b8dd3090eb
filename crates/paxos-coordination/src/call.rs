//! The requests to a node, and their answers. A request that changes the store is also the command in the log.

use alloc::{vec, vec::Vec};

use prost::Message as _;

use crate::{
    Error,
    api::{
        AlarmRequest, CompactionRequest, DeleteRangeRequest, Empty, HashKvRequest, Id, KeyValue, LeaseGrantRequest,
        LeaseStatus, LeaseTimeToLiveRequest, Member, Operation, PutRequest, RangeRequest, TxnRequest, WatchRequest,
        WatchResponse, choice, contains,
    },
    messages,
};

messages! {
    /// A request to a node.
    Request {
        call: Option<Call> = [oneof = "Call", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22"],
        /// A number that no other request to any node has, also after a restart. Count from a random number.
        id: u64 = [fixed64, tag = "100"],
        /// Refuse the request if the node has not had a leader for a second.
        needs_leader: bool = [bool],
    }
    /// A request in the stream of watches with this number. Streams whose numbers have the same upper 32 bits belong to
    /// one connection, which cannot take all room for watches.
    Stream { stream: u64 = [uint64], request: Option<WatchRequest> = [message] }
    /// The next responses of a stream of watches. There may be none.
    Events { responses: Vec<WatchResponse> = [message, repeated, tag = "2"] }
    /// A part of a backup, for a new store. All parts have the revision of the backup.
    Load {
        revision: i64 = [int64],
        leases: Vec<LeaseStatus> = [message, repeated],
        kvs: Vec<KeyValue> = [message, repeated],
    }
    /// The ballot of a leader.
    Lead { round: u64 = [uint64], node: u32 = [uint32] }
    /// The decision of a leader that a lease has ended.
    Expire {
        leader: Option<Lead> = [message],
        id: i64 = [int64],
        /// See [`Lease::number`](crate::Lease::number).
        number: u64 = [uint64],
    }
    /// Frees a part of the memory of the changes before this revision.
    Free { revision: i64 = [int64] }
}

choice! {
    /// What a request asks for. Most answers are the responses of etcd with the same name.
    Call {
        /// The answer can be the first page of a long range: see [`RangeRequest::join`].
        Range(RangeRequest) = "1",
        Put(PutRequest) = "2",
        Delete(DeleteRangeRequest) = "3",
        Txn(TxnRequest) = "4",
        Compact(CompactionRequest) = "5",
        Grant(LeaseGrantRequest) = "6",
        Revoke(Id) = "7",
        KeepAlive(Id) = "8",
        TimeToLive(LeaseTimeToLiveRequest) = "9",
        /// The leases that this node knows. It asks no other node.
        Leases(Empty) = "10",
        /// Creates or cancels a watch, or asks for progress. The first request opens the stream.
        Watch(Stream) = "11",
        /// Waits for the next [`Events`] of an open stream. A stream has one such request at a time.
        Poll(Stream) = "12",
        /// Ends a stream and its watches.
        Close(Stream) = "13",
        Status(Empty) = "14",
        Hash(HashKvRequest) = "15",
        /// Stores the addresses at which a member serves clients. Without addresses, it stores whether the member
        /// should stay a learner.
        Publish(Member) = "16",
        /// Lists what was published.
        Published(Empty) = "17",
        Load(Load) = "18",
        /// Only from a leader: it measures the time of the leases from now on.
        Lead(Lead) = "19",
        /// Only from a leader.
        Expire(Expire) = "20",
        /// Only from a leader.
        Free(Free) = "21",
        /// While a client has raised the alarm `NO_SPACE`, the store counts as full.
        Alarm(AlarmRequest) = "22",
    }
}

/// An encoded response, or the reason why there is none.
pub type Answer = Result<Vec<u8>, Error>;

impl Call {
    /// A write that changes nothing, and that all versions execute.
    #[must_use]
    pub fn without_effect() -> Self {
        let never = Operation::Delete(DeleteRangeRequest { key: vec![0].into(), ..Default::default() });
        Self::Txn(TxnRequest { failure: vec![never.into()], ..Default::default() })
    }

    /// Whether the client accepts the state of this node, which can be old.
    pub(crate) fn is_local(&self) -> bool {
        match self {
            Self::Range(range) => range.serializable,
            Self::Txn(txn) => txn.only_reads(|range| range.serializable) && !txn.only_reads(|_| false),
            _ => matches!(self, Self::Hash(_) | Self::Published(_) | Self::Leases(_)),
        }
    }

    /// Whether this is a read or a renewal, which the leader confirms without a slot of the log.
    #[must_use]
    pub fn is_read(&self) -> bool {
        match self {
            Self::Txn(txn) => txn.only_reads(|_| true),
            _ => matches!(self, Self::Range(_) | Self::KeepAlive(_) | Self::TimeToLive(_)),
        }
    }
}

impl Request {
    /// Creates a request. See [`id`](Self::id).
    #[must_use]
    pub const fn new(id: u64, call: Call) -> Self {
        Self { call: Some(call), id, needs_leader: false }
    }

    /// Decodes a request, and checks everything that does not depend on the store.
    pub(crate) fn checked(bytes: &[u8]) -> Result<Self, Error> {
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

    /// Checks the length of an encoded form of this request.
    pub(crate) const fn check_length(&self, bytes: usize) -> Result<(), Error> {
        // A version in a backup is a few bytes longer than the request that has written it.
        let around = if matches!(self.call, Some(Call::Load(_))) { 1_024 } else { AROUND_CALL };
        if MAX_CALL + around < bytes { Err(Error::TooLarge) } else { Ok(()) }
    }
}

const fn check_key(key: &[u8]) -> Result<(), Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
}

fn check_put(put: &PutRequest) -> Result<(), Error> {
    check_key(&put.key)?;
    if put.ignore_value && !put.value.is_empty() {
        return Err(Error::ValueProvided);
    }
    if put.ignore_lease && put.lease != 0 { Err(Error::LeaseProvided) } else { Ok(()) }
}

/// Checks a transaction whose lists may have `room` elements each. Returns the puts and deletions that it may run.
///
/// A revision has one version of each key. So a key may be put only once, and not also be deleted. This does not
/// concern the two branches of a transaction, because only one of them runs.
fn check_txn(txn: &TxnRequest, room: usize) -> Result<Vec<&Operation>, Error> {
    let longest = txn.compare.len().max(txn.success.len()).max(txn.failure.len());
    let room = room.checked_sub(longest).ok_or(Error::TooManyOperations)?;
    txn.compare.iter().try_for_each(|compare| check_key(&compare.key))?;
    let mut all: Vec<&Operation> = Vec::new();
    for branch in [&txn.success, &txn.failure] {
        let (before, mut origins) = (all.len(), Vec::new());
        for (origin, operation) in branch.iter().enumerate() {
            let operation = operation.request.as_ref().ok_or(Error::KeyNotFound)?;
            let writes = match operation {
                Operation::Range(range) => check_key(&range.key).map(|()| Vec::new()),
                Operation::Put(put) => check_put(put).map(|()| vec![operation]),
                Operation::Delete(delete) => check_key(&delete.key).map(|()| vec![operation]),
                Operation::Txn(inner) => check_txn(inner, room),
            }?;
            if MAX_WRITES < all.len() + writes.len() {
                return Err(Error::TooManyOperations);
            }
            origins.resize(origins.len() + writes.len(), origin);
            all.extend(writes);
        }
        if 1 < branch.len() && conflict(&all[before..], &origins) {
            return Err(Error::DuplicateKey);
        }
    }
    Ok(all)
}

/// Whether a key is put by one operation of a branch, and written by another one. `origins` has the operation of each
/// write.
fn conflict(writes: &[&Operation], origins: &[usize]) -> bool {
    let writes = || writes.iter().zip(origins);
    let mut puts: Vec<_> = writes()
        .filter_map(|(write, origin)| if let Operation::Put(put) = write { Some((&put.key, origin)) } else { None })
        .collect();
    puts.sort_unstable();
    // A range has puts of two origins only if it contains one of these places.
    let borders: Vec<_> = (1..puts.len()).filter(|at| puts[at - 1].1 != puts[*at].1).collect();
    borders.iter().any(|at| puts[at - 1].0 == puts[*at].0)
        || writes().any(|(write, origin)| {
            let Operation::Delete(delete) = write else { return false };
            let first = puts.partition_point(|(key, _)| **key < delete.key);
            let border = borders.get(borders.partition_point(|at| *at <= first));
            let mut nearest = [first].into_iter().chain(border.copied()).filter_map(|at| puts.get(at));
            nearest.any(|(key, other)| *other != origin && contains(&delete.key, &delete.range_end, key))
        })
}

/// The maximum length of the message in a [`Call`]: 1.5 MiB, as in etcd.
pub const MAX_CALL: usize = 3 << 19;
/// The most bytes that a [`Request`] adds to this message.
const AROUND_CALL: usize = 18;
/// The maximum length of a request that is one command. Nodes exchange frames of 1 MiB, which also contain ballots and
/// slots. A longer write is two [commands](Request::commands).
pub const MAX_REQUEST: usize = (1 << 20) - 4_096;
/// The maximum length of a command in the log.
pub(crate) const MAX_COMMAND: usize = MAX_REQUEST + 1_024;
/// The maximum number of conditions in a transaction, and of operations in each branch. The transactions inside it have
/// the rest of this number.
pub const MAX_OPERATIONS: usize = 128;
/// The maximum number of puts and deletions in a transaction, with all transactions inside it.
const MAX_WRITES: usize = 2_048;
