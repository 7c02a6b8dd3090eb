//! The names of all calls, and how long they last. `routes.rs` answers them.

/// How long a call lasts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// It has one request, which the process answers soon.
    Short,
    /// It has one request, and can wait for other clients or nodes.
    Long,
    /// It has one request, and a stream of responses.
    Responses,
    /// It has a stream in each direction.
    Streams,
}

/// The position of a call in [`METHODS`].
pub(crate) fn find(path: &str) -> usize {
    METHODS.iter().position(|(known, _)| *known == path).unwrap_or(METHODS.len() - 1)
}

macro_rules! methods {
    ($($shape:ident $service:literal: $($name:ident)+;)+) => {
        /// The path of each call. The last one stands for all other paths.
        pub(crate) const METHODS: &[(&str, Shape)] =
            &[$($((concat!("/", $service, "/", stringify!($name)), Shape::$shape),)+)+];
    };
}

methods! {
    Short "etcdserverpb.KV": Put Range Txn DeleteRange Compact;
    Streams "etcdserverpb.Watch": Watch;
    Short "etcdserverpb.Lease": LeaseGrant LeaseRevoke LeaseLeases LeaseTimeToLive;
    Streams "etcdserverpb.Lease": LeaseKeepAlive;
    Long "v3lockpb.Lock": Lock;
    Short "v3lockpb.Lock": Unlock;
    Long "v3electionpb.Election": Campaign;
    Short "v3electionpb.Election": Proclaim Resign Leader;
    Responses "v3electionpb.Election": Observe;
    Long "etcdserverpb.Cluster": MemberList MemberAdd MemberRemove MemberUpdate MemberPromote;
    Short "etcdserverpb.Maintenance": HashKV Hash Defragment Alarm Downgrade;
    Long "etcdserverpb.Maintenance": Status MoveLeader;
    Responses "etcdserverpb.Maintenance": Snapshot;
    Short "etcdserverpb.Auth": AuthStatus AuthDisable Authenticate;
    Short "grpc.health.v1.Health": Check;
    Responses "grpc.health.v1.Health": Watch;
    Short "unknown": unknown;
}
