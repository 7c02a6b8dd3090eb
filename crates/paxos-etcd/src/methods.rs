//! The table of all gRPC methods and what kind of call each one is. `routes.rs` implements them.

/// How a call exchanges messages, and how long it can last.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// One request, which gets a prompt response.
    ShortUnary,
    /// One request, whose response may have to wait for other clients or nodes.
    LongUnary,
    /// One request and a stream of responses.
    ServerStreaming,
    /// A stream in each direction.
    BidiStreaming,
}

/// Returns the index in [`METHODS`] of the method with this path, or of the catch-all entry if there is none.
pub(crate) fn index_of(path: &str) -> usize {
    METHODS.iter().position(|(method_path, _)| *method_path == path).unwrap_or(METHODS.len() - 1)
}

/// Defines [`METHODS`] from lines that each have a [`CallKind`], a service's name and some of that service's methods.
macro_rules! methods {
    ($($kind:ident $service:literal: $($name:ident)+;)+) => {
        /// The path and kind of each method. The last entry stands for all unknown paths.
        pub(crate) const METHODS: &[(&str, CallKind)] =
            &[$($((concat!("/", $service, "/", stringify!($name)), CallKind::$kind),)+)+];
    };
}

methods! {
    ShortUnary "etcdserverpb.KV": Put Range Txn DeleteRange Compact;
    BidiStreaming "etcdserverpb.Watch": Watch;
    ShortUnary "etcdserverpb.Lease": LeaseGrant LeaseRevoke LeaseLeases LeaseTimeToLive;
    BidiStreaming "etcdserverpb.Lease": LeaseKeepAlive;
    LongUnary "v3lockpb.Lock": Lock;
    ShortUnary "v3lockpb.Lock": Unlock;
    LongUnary "v3electionpb.Election": Campaign;
    ShortUnary "v3electionpb.Election": Proclaim Resign Leader;
    ServerStreaming "v3electionpb.Election": Observe;
    LongUnary "etcdserverpb.Cluster": MemberList MemberAdd MemberRemove MemberUpdate MemberPromote;
    ShortUnary "etcdserverpb.Maintenance": HashKV Hash Defragment Alarm Downgrade;
    LongUnary "etcdserverpb.Maintenance": Status MoveLeader;
    ServerStreaming "etcdserverpb.Maintenance": Snapshot;
    ShortUnary "etcdserverpb.Auth": AuthStatus AuthDisable Authenticate;
    ShortUnary "grpc.health.v1.Health": Check;
    ServerStreaming "grpc.health.v1.Health": Watch;
    ShortUnary "unknown": unknown;
}
