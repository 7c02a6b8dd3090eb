//! The messages of version 3 of etcd's API that the state machine reads and writes. They have the names and the numbers
//! of `rpc.proto` and `kv.proto` in etcd 3.5, whose documentation explains each field. A field has the number after
//! that of the field before it, unless it has a `tag`.

use alloc::{string::String, vec::Vec};

use prost::bytes::Bytes;

/// Declares messages of Protocol Buffers, with one line for each field: its name, its type, and its options for
/// `prost`.
#[macro_export]
#[doc(hidden)]
macro_rules! messages {
    ($($(#[$doc:meta])+ $name:ident { $($(#[$about:meta])* $field:ident: $type:ty = [$($option:tt)+]),* $(,)? })+) => {$(
        $(#[$doc])+
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Message)]
        #[allow(missing_docs, unreachable_pub, reason = "most fields are those of etcd")]
        pub struct $name { $($(#[$about])* #[prost($($option)+)] pub $field: $type),* }
    )+};
}

/// The header of a response. It is never missing.
pub type Header = Option<ResponseHeader>;

messages! {
    /// Which node has answered, and from which revision. `raft_term` is the round of the leader's ballot.
    ResponseHeader {
        cluster_id: u64 = [uint64],
        member_id: u64 = [uint64],
        revision: i64 = [int64],
        raft_term: u64 = [uint64],
    }
    /// A request without fields.
    Empty {}
    /// A response that has only a header. Every response begins like this one.
    Done { header: Header = [message] }

    /// A version of a key. The version that a deletion leaves has only `key` and `mod_revision`.
    KeyValue {
        key: Bytes = [bytes = "bytes"],
        create_revision: i64 = [int64],
        mod_revision: i64 = [int64],
        version: i64 = [int64],
        value: Bytes = [bytes = "bytes"],
        lease: i64 = [int64],
    }
    /// Reads the keys from `key` on and before `range_end`. See [`sort`] for the order.
    RangeRequest {
        key: Bytes = [bytes = "bytes"],
        range_end: Bytes = [bytes = "bytes"],
        limit: i64 = [int64],
        revision: i64 = [int64],
        sort_order: i32 = [int32],
        sort_target: i32 = [int32],
        serializable: bool = [bool],
        keys_only: bool = [bool],
        count_only: bool = [bool],
        min_mod_revision: i64 = [int64],
        max_mod_revision: i64 = [int64],
        min_create_revision: i64 = [int64],
        max_create_revision: i64 = [int64],
    }
    /// The keys of a range.
    RangeResponse {
        header: Header = [message],
        kvs: Vec<KeyValue> = [message, repeated],
        more: bool = [bool],
        count: i64 = [int64],
        /// Not in etcd: if this is only a page of a long range, the key with which the next page begins.
        next: Bytes = [bytes = "bytes", tag = "100"],
    }
    /// Sets the value of a key.
    PutRequest {
        key: Bytes = [bytes = "bytes"],
        value: Bytes = [bytes = "bytes"],
        lease: i64 = [int64],
        prev_kv: bool = [bool],
        ignore_value: bool = [bool],
        ignore_lease: bool = [bool],
    }
    /// The answer to a [`PutRequest`].
    PutResponse { header: Header = [message], prev_kv: Option<KeyValue> = [message] }
    /// Deletes the keys of a range.
    DeleteRangeRequest { key: Bytes = [bytes = "bytes"], range_end: Bytes = [bytes = "bytes"], prev_kv: bool = [bool] }
    /// The answer to a [`DeleteRangeRequest`].
    DeleteRangeResponse {
        header: Header = [message],
        deleted: i64 = [int64],
        prev_kvs: Vec<KeyValue> = [message, repeated],
    }

    /// A condition for all keys of a range. See [`compare`] for `result` and `target`.
    Compare {
        result: i32 = [int32],
        target: i32 = [int32],
        key: Bytes = [bytes = "bytes"],
        version: i64 = [int64],
        create_revision: i64 = [int64],
        mod_revision: i64 = [int64],
        value: Bytes = [bytes = "bytes"],
        lease: i64 = [int64],
        range_end: Bytes = [bytes = "bytes", tag = "64"],
    }
    /// An operation of a transaction.
    RequestOp { request: Option<Operation> = [oneof = "Operation", tags = "1, 2, 3, 4"] }
    /// The result of an operation.
    ResponseOp { response: Option<Outcome> = [oneof = "Outcome", tags = "1, 2, 3, 4"] }
    /// Runs the operations of `success` if all conditions hold, and otherwise those of `failure`.
    TxnRequest {
        compare: Vec<Compare> = [message, repeated],
        success: Vec<RequestOp> = [message, repeated],
        failure: Vec<RequestOp> = [message, repeated],
    }
    /// The answer to a [`TxnRequest`].
    TxnResponse { header: Header = [message], succeeded: bool = [bool], responses: Vec<ResponseOp> = [message, repeated] }
    /// Gives up the history before a revision.
    CompactionRequest { revision: i64 = [int64], physical: bool = [bool] }

    /// A request in a stream of watches.
    WatchRequest { request: Option<Watch> = [oneof = "Watch", tags = "1, 2, 3"] }
    /// Begins a watch. `filters` has the kinds of [`event`]s to leave out.
    WatchCreateRequest {
        key: Bytes = [bytes = "bytes"],
        range_end: Bytes = [bytes = "bytes"],
        start_revision: i64 = [int64],
        progress_notify: bool = [bool],
        filters: Vec<i32> = [int32, repeated],
        prev_kv: bool = [bool],
        watch_id: i64 = [int64],
        fragment: bool = [bool],
    }
    /// A change of a key. See [`event`] for `kind`.
    Event { kind: i32 = [int32], kv: Option<KeyValue> = [message], prev_kv: Option<KeyValue> = [message] }
    /// A response in a stream of watches.
    WatchResponse {
        header: Header = [message],
        watch_id: i64 = [int64],
        created: bool = [bool],
        canceled: bool = [bool],
        compact_revision: i64 = [int64],
        cancel_reason: String = [string],
        fragment: bool = [bool],
        events: Vec<Event> = [message, repeated, tag = "11"],
    }

    /// A request that has only the ID of a lease, of a watch or of a member.
    Id { id: i64 = [int64] }
    /// Begins a client lease of `ttl` seconds. With the ID 0, the node chooses one.
    LeaseGrantRequest { ttl: i64 = [int64], id: i64 = [int64] }
    /// The answer to a grant or a renewal.
    LeaseResponse { header: Header = [message], id: i64 = [int64], ttl: i64 = [int64] }
    /// Asks how long a lease still lasts.
    LeaseTimeToLiveRequest { id: i64 = [int64], keys: bool = [bool] }
    /// The answer to a [`LeaseTimeToLiveRequest`].
    LeaseTimeToLiveResponse {
        header: Header = [message],
        id: i64 = [int64],
        ttl: i64 = [int64],
        granted_ttl: i64 = [int64],
        keys: Vec<Bytes> = [bytes = "bytes", repeated],
    }
    /// A lease in a list.
    LeaseStatus {
        id: i64 = [int64],
        /// Not in etcd: the granted seconds.
        ttl: i64 = [int64, tag = "100"],
    }
    /// All leases.
    LeaseLeasesResponse { header: Header = [message], leases: Vec<LeaseStatus> = [message, repeated] }

    /// The state of a node. The two indexes are slots of the log.
    StatusResponse {
        header: Header = [message],
        version: String = [string],
        db_size: i64 = [int64],
        leader: u64 = [uint64],
        raft_index: u64 = [uint64],
        raft_term: u64 = [uint64],
        raft_applied_index: u64 = [uint64],
        errors: Vec<String> = [string, repeated],
        db_size_in_use: i64 = [int64],
        is_learner: bool = [bool],
        /// Not in etcd: the memory of the changes before this revision is free.
        freed: i64 = [int64, tag = "100"],
    }
    /// Asks for the hash of all changes up to a revision.
    HashKvRequest { revision: i64 = [int64] }
    /// The answer to a [`HashKvRequest`].
    HashKvResponse { header: Header = [message], hash: u32 = [uint32], compact_revision: i64 = [int64] }
    /// Lists, raises or ends alarms. See [`alarm`] for `action` and `alarm`.
    AlarmRequest { action: i32 = [int32], member_id: u64 = [uint64], alarm: i32 = [int32] }
    /// An alarm of a member.
    AlarmMember { member_id: u64 = [uint64], alarm: i32 = [int32] }
    /// The alarms that a request has listed, raised or ended.
    AlarmResponse { header: Header = [message], alarms: Vec<AlarmMember> = [message, repeated] }
    /// A member of the cluster.
    Member {
        id: u64 = [uint64],
        name: String = [string],
        peer_urls: Vec<String> = [string, repeated],
        client_urls: Vec<String> = [string, repeated],
        is_learner: bool = [bool],
    }
    /// All members.
    MemberListResponse { header: Header = [message], members: Vec<Member> = [message, repeated] }
}

/// Declares a choice between messages, with one line for each: its name, its type and its number.
macro_rules! choice {
    ($(#[$doc:meta])+ $name:ident { $($(#[$about:meta])* $variant:ident($type:ty) = $tag:tt),+ $(,)? }) => {
        $(#[$doc])+
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Oneof)]
        #[allow(missing_docs, reason = "most variants are those of etcd")]
        pub enum $name { $($(#[$about])* #[prost(message, tag = $tag)] $variant($type)),+ }
    };
}
pub(crate) use choice;

choice! {
    /// The kinds of [`RequestOp`].
    Operation { Range(RangeRequest) = "1", Put(PutRequest) = "2", Delete(DeleteRangeRequest) = "3", Txn(TxnRequest) = "4" }
}
choice! {
    /// The kinds of [`ResponseOp`].
    Outcome { Range(RangeResponse) = "1", Put(PutResponse) = "2", Delete(DeleteRangeResponse) = "3", Txn(TxnResponse) = "4" }
}
choice! {
    /// The kinds of [`WatchRequest`].
    Watch { Create(WatchCreateRequest) = "1", Cancel(Id) = "2", Progress(Empty) = "3" }
}

impl From<Operation> for RequestOp {
    fn from(operation: Operation) -> Self {
        Self { request: Some(operation) }
    }
}

/// Declares a module with the numbers of some enumerations.
macro_rules! numbers {
    ($(#[$doc:meta])+ $module:ident { $($name:ident = $number:literal),+ }) => {
        $(#[$doc])+
        #[expect(missing_docs, reason = "the names are those of etcd")]
        pub mod $module { $(pub const $name: i32 = $number;)+ }
    };
}

numbers! {
    /// The values of `sort_order`, and of `sort_target`, in a [`RangeRequest`].
    sort { ASCEND = 1, DESCEND = 2, KEY = 0, VERSION = 1, CREATE = 2, MOD = 3, VALUE = 4 }
}
numbers! {
    /// The values of `result`, and of `target`, in a [`Compare`].
    compare { EQUAL = 0, GREATER = 1, LESS = 2, NOT_EQUAL = 3, VERSION = 0, CREATE = 1, MOD = 2, VALUE = 3, LEASE = 4 }
}
numbers! {
    /// The values of `action`, and of `alarm`, in an [`AlarmRequest`].
    alarm { GET = 0, ACTIVATE = 1, DEACTIVATE = 2, NONE = 0, NO_SPACE = 1 }
}
numbers! {
    /// The kinds of an [`Event`].
    event { PUT = 0, DELETE = 1 }
}

/// Whether the range from `start` to `end` contains `key`. Without an end, a range is the one key `start`. The end `\0`
/// means all keys from `start` on.
#[must_use]
pub fn contains(start: &[u8], end: &[u8], key: &[u8]) -> bool {
    match end {
        [] => key == start,
        [0] => start <= key,
        _ => start <= key && key < end,
    }
}

/// The end of the range of all keys that begin with `prefix`.
#[must_use]
pub fn end_of_prefix(prefix: &[u8]) -> Bytes {
    let Some(last) = prefix.iter().rposition(|byte| *byte < u8::MAX) else { return Bytes::from_static(&[0]) };
    [&prefix[..last], &[prefix[last] + 1]].concat().into()
}
