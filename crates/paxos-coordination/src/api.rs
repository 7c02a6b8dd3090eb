//! The etcd v3 API messages that the state machine reads and writes, the values of their enums, and two functions for
//! etcd's key ranges.
//!
//! Their names and field numbers follow `rpc.proto` and `kv.proto` in etcd 3.5, whose documentation explains each
//! field. Fields are numbered consecutively, except where a `tag` sets the number.

use alloc::{string::String, vec::Vec};

use prost::bytes::Bytes;

/// Declares Protocol Buffers messages. Each field takes one line, in the form `name: Type = [prost options]`.
#[macro_export]
#[doc(hidden)]
macro_rules! messages {
    ($($(#[$doc:meta])+ $name:ident { $($(#[$field_attribute:meta])* $field:ident: $type:ty = [$($option:tt)+]),* $(,)? })+) => {$(
        $(#[$doc])+
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Message)]
        #[allow(missing_docs, unreachable_pub, reason = "most fields are those of etcd")]
        pub struct $name { $($(#[$field_attribute])* #[prost($($option)+)] pub $field: $type),* }
    )+};
}

/// A response header. It is always present, although Protocol Buffers make it optional.
pub type Header = Option<ResponseHeader>;

messages! {
    /// Identifies the responding node and the store's revision. `raft_term` is the round of the leader's ballot.
    ResponseHeader {
        cluster_id: u64 = [uint64],
        member_id: u64 = [uint64],
        revision: i64 = [int64],
        raft_term: u64 = [uint64],
    }
    /// A request without fields.
    Empty {}
    /// A response that contains only a header. Every response starts with the same field.
    Done { header: Header = [message] }

    /// A version of a key. A deletion leaves a tombstone, in which only `key` and `mod_revision` are set.
    KeyValue {
        key: Bytes = [bytes = "bytes"],
        create_revision: i64 = [int64],
        mod_revision: i64 = [int64],
        version: i64 = [int64],
        value: Bytes = [bytes = "bytes"],
        lease: i64 = [int64],
    }
    /// Reads the keys from `key` up to, but not including, `range_end`. See [`sort`] for the sort options.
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
    /// The response to a [`RangeRequest`].
    RangeResponse {
        header: Header = [message],
        kvs: Vec<KeyValue> = [message, repeated],
        more: bool = [bool],
        count: i64 = [int64],
        /// The first key of the next page, if this response is one page of a large range. This field is not in etcd.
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
    /// The response to a [`PutRequest`].
    PutResponse { header: Header = [message], prev_kv: Option<KeyValue> = [message] }
    /// Deletes the keys in a range.
    DeleteRangeRequest { key: Bytes = [bytes = "bytes"], range_end: Bytes = [bytes = "bytes"], prev_kv: bool = [bool] }
    /// The response to a [`DeleteRangeRequest`].
    DeleteRangeResponse {
        header: Header = [message],
        deleted: i64 = [int64],
        prev_kvs: Vec<KeyValue> = [message, repeated],
    }

    /// A transaction condition that must hold for every key in a range. See [`compare`] for `result` and `target`.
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
    /// One operation in a transaction.
    RequestOp { request: Option<Operation> = [oneof = "Operation", tags = "1, 2, 3, 4"] }
    /// The result of an operation.
    ResponseOp { response: Option<Outcome> = [oneof = "Outcome", tags = "1, 2, 3, 4"] }
    /// Runs the `success` operations if all the conditions hold, and the `failure` operations otherwise.
    TxnRequest {
        compare: Vec<Compare> = [message, repeated],
        success: Vec<RequestOp> = [message, repeated],
        failure: Vec<RequestOp> = [message, repeated],
    }
    /// The response to a [`TxnRequest`].
    TxnResponse { header: Header = [message], succeeded: bool = [bool], responses: Vec<ResponseOp> = [message, repeated] }
    /// Discards the history before a revision.
    CompactionRequest { revision: i64 = [int64], physical: bool = [bool] }

    /// A request on a watch stream.
    WatchRequest { request: Option<Watch> = [oneof = "Watch", tags = "1, 2, 3"] }
    /// Creates a watch. `filters` lists the kinds of [`event`] to leave out.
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
    /// A change to a key. See [`event`] for the values of `kind`.
    Event { kind: i32 = [int32], kv: Option<KeyValue> = [message], prev_kv: Option<KeyValue> = [message] }
    /// A response on a watch stream.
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

    /// A request that contains only the ID of a lease, a watch or a member.
    Id { id: i64 = [int64] }
    /// Grants a client lease that lasts `ttl` seconds. If `id` is 0, the node chooses an ID.
    LeaseGrantRequest { ttl: i64 = [int64], id: i64 = [int64] }
    /// The response to a lease grant or renewal.
    LeaseResponse { header: Header = [message], id: i64 = [int64], ttl: i64 = [int64] }
    /// Requests the remaining time to live (TTL) of a lease.
    LeaseTimeToLiveRequest { id: i64 = [int64], keys: bool = [bool] }
    /// The response to a [`LeaseTimeToLiveRequest`].
    LeaseTimeToLiveResponse {
        header: Header = [message],
        id: i64 = [int64],
        ttl: i64 = [int64],
        granted_ttl: i64 = [int64],
        keys: Vec<Bytes> = [bytes = "bytes", repeated],
    }
    /// One entry in a list of leases.
    LeaseStatus {
        id: i64 = [int64],
        /// The granted TTL in seconds. This field is not in etcd.
        ttl: i64 = [int64, tag = "100"],
    }
    /// The list of all leases.
    LeaseLeasesResponse { header: Header = [message], leases: Vec<LeaseStatus> = [message, repeated] }

    /// The status of a node. `raft_index` and `raft_applied_index` are log slots.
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
        /// The revision below which the history's memory has been freed. This field is not in etcd.
        freed: i64 = [int64, tag = "100"],
    }
    /// Requests the hash of all changes up to a revision.
    HashKvRequest { revision: i64 = [int64] }
    /// The response to a [`HashKvRequest`].
    HashKvResponse { header: Header = [message], hash: u32 = [uint32], compact_revision: i64 = [int64] }
    /// Lists, activates or deactivates alarms. See [`alarm`] for the values of `action` and `alarm`.
    AlarmRequest { action: i32 = [int32], member_id: u64 = [uint64], alarm: i32 = [int32] }
    /// An alarm that was raised for a member.
    AlarmMember { member_id: u64 = [uint64], alarm: i32 = [int32] }
    /// The alarms that an [`AlarmRequest`] listed, activated or deactivated.
    AlarmResponse { header: Header = [message], alarms: Vec<AlarmMember> = [message, repeated] }
    /// A member of the cluster.
    Member {
        id: u64 = [uint64],
        name: String = [string],
        peer_urls: Vec<String> = [string, repeated],
        client_urls: Vec<String> = [string, repeated],
        is_learner: bool = [bool],
    }
    /// The list of all members.
    MemberListResponse { header: Header = [message], members: Vec<Member> = [message, repeated] }
}

/// Declares a Protocol Buffers `oneof`. Each variant has the form `Name(Message) = "field number"`.
macro_rules! oneof {
    ($(#[$doc:meta])+ $name:ident { $($(#[$variant_attribute:meta])* $variant:ident($type:ty) = $tag:tt),+ $(,)? }) => {
        $(#[$doc])+
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Oneof)]
        #[allow(missing_docs, reason = "most variants are those of etcd")]
        pub enum $name { $($(#[$variant_attribute])* #[prost(message, tag = $tag)] $variant($type)),+ }
    };
}
pub(crate) use oneof;

oneof! {
    /// The kinds of [`RequestOp`].
    Operation { Range(RangeRequest) = "1", Put(PutRequest) = "2", Delete(DeleteRangeRequest) = "3", Txn(TxnRequest) = "4" }
}
oneof! {
    /// The kinds of [`ResponseOp`].
    Outcome { Range(RangeResponse) = "1", Put(PutResponse) = "2", Delete(DeleteRangeResponse) = "3", Txn(TxnResponse) = "4" }
}
oneof! {
    /// The kinds of [`WatchRequest`].
    Watch { Create(WatchCreateRequest) = "1", Cancel(Id) = "2", Progress(Empty) = "3" }
}

impl From<Operation> for RequestOp {
    fn from(operation: Operation) -> Self {
        Self { request: Some(operation) }
    }
}

/// Declares a module with the numeric values of one or more Protocol Buffers enums.
macro_rules! enum_values {
    ($(#[$doc:meta])+ $module:ident { $($name:ident = $number:literal),+ }) => {
        $(#[$doc])+
        #[expect(missing_docs, reason = "the names are those of etcd")]
        pub mod $module { $(pub const $name: i32 = $number;)+ }
    };
}

enum_values! {
    /// The values of `sort_order` and `sort_target` in a [`RangeRequest`].
    sort { ASCEND = 1, DESCEND = 2, KEY = 0, VERSION = 1, CREATE = 2, MOD = 3, VALUE = 4 }
}
enum_values! {
    /// The values of `result` and `target` in a [`Compare`].
    compare { EQUAL = 0, GREATER = 1, LESS = 2, NOT_EQUAL = 3, VERSION = 0, CREATE = 1, MOD = 2, VALUE = 3, LEASE = 4 }
}
enum_values! {
    /// The values of `action` and `alarm` in an [`AlarmRequest`].
    alarm { GET = 0, ACTIVATE = 1, DEACTIVATE = 2, NONE = 0, NO_SPACE = 1 }
}
enum_values! {
    /// The values of `kind` in an [`Event`].
    event { PUT = 0, DELETE = 1 }
}

/// Returns whether `key` is in the range from `start` up to, but not including, `end`.
///
/// If `end` is empty, the range is the single key `start`. If `end` is `\0`, it contains all keys from `start` on.
#[must_use]
pub fn contains(start: &[u8], end: &[u8], key: &[u8]) -> bool {
    match end {
        [] => key == start,
        [0] => start <= key,
        _ => start <= key && key < end,
    }
}

/// Returns the `range_end` that selects all keys starting with `prefix`.
#[must_use]
pub fn end_of_prefix(prefix: &[u8]) -> Bytes {
    // Increment the last byte that can be incremented, and drop the rest. If there is none, the range has no upper
    // bound.
    let Some(last_index) = prefix.iter().rposition(|byte| *byte < u8::MAX) else { return Bytes::from_static(&[0]) };
    [&prefix[..last_index], &[prefix[last_index] + 1]].concat().into()
}
