//! Routes each call of the etcd API to the code that implements it, and classifies the calls for `grpc.rs`. The small
//! `Status`, `Alarm` and `AuthStatus` calls are implemented here.

use paxos_coordination::{
    Call, Kind,
    api::{
        AlarmMember, AlarmRequest, AlarmResponse, DeleteRangeResponse, Done, Empty, HashKvRequest, HashKvResponse,
        Header, LeaseLeasesResponse, LeaseResponse, LeaseTimeToLiveResponse, PutResponse, StatusResponse, TxnResponse,
        alarm,
    },
};
use prost::{Message, bytes::Bytes};
use tokio::time::Instant;

use crate::{
    backup, health,
    members::{self, TimeBudget},
    metrics::Monitor,
    node::{NodeHandle, decode_request},
    queue,
    rejections::is_full,
    requests::RequestReader,
    responses::ResponseSender,
    status::Status,
    streams,
};

/// Serves a unary call, which has one request and one response.
pub(crate) async fn serve_unary(
    node: &NodeHandle,
    path: &str,
    request: Bytes,
    deadline: Option<Instant>,
) -> Result<Bytes, Status> {
    // Awaits a response, fills in its header and encodes it.
    macro_rules! respond {
        ($response:expr) => {{
            let mut response = $response.await?;
            node.fill_header(&mut response.header);
            response.encode_to_vec()
        }};
    }

    // Large futures are boxed, so that they don't inflate the future of every other call.
    let response = match path {
        RANGE_PATH => respond!(node.forward_range(request)),
        "/etcdserverpb.KV/Put" => respond!(node.forward::<PutResponse>(Kind::Put, &request)),
        "/etcdserverpb.KV/DeleteRange" => respond!(node.forward::<DeleteRangeResponse>(Kind::Delete, &request)),
        "/etcdserverpb.KV/Txn" => respond!(node.forward::<TxnResponse>(Kind::Txn, &request)),
        "/etcdserverpb.KV/Compact" => respond!(node.compact(decode_request(request)?)),

        "/etcdserverpb.Lease/LeaseGrant" => respond!(node.forward::<LeaseResponse>(Kind::Grant, &request)),
        "/etcdserverpb.Lease/LeaseRevoke" => respond!(node.forward::<Done>(Kind::Revoke, &request)),
        "/etcdserverpb.Lease/LeaseLeases" => {
            node.catch_up().await?;
            respond!(node.call::<LeaseLeasesResponse>(Call::Leases(Empty {})))
        }
        "/etcdserverpb.Lease/LeaseTimeToLive" => {
            respond!(node.forward::<LeaseTimeToLiveResponse>(Kind::TimeToLive, &request))
        }

        "/v3lockpb.Lock/Lock" => respond!(Box::pin(queue::lock(node, decode_request(request)?))),
        "/v3lockpb.Lock/Unlock" => respond!(queue::unlock(node, decode_request(request)?)),
        "/v3electionpb.Election/Campaign" => respond!(Box::pin(queue::campaign(node, decode_request(request)?))),
        "/v3electionpb.Election/Proclaim" => respond!(Box::pin(queue::proclaim(node, decode_request(request)?))),
        "/v3electionpb.Election/Resign" => respond!(Box::pin(queue::resign(node, decode_request(request)?))),
        "/v3electionpb.Election/Leader" => respond!(Box::pin(queue::leader(node, decode_request(request)?))),

        "/etcdserverpb.Cluster/MemberList" => respond!(Box::pin(members::list(node, decode_request(request)?))),
        "/etcdserverpb.Cluster/MemberAdd" => {
            respond!(Box::pin(members::add(node, decode_request(request)?, TimeBudget::until(deadline))))
        }
        "/etcdserverpb.Cluster/MemberRemove" => {
            respond!(Box::pin(members::remove(node, decode_request(request)?, TimeBudget::until(deadline))))
        }
        "/etcdserverpb.Cluster/MemberUpdate" => {
            respond!(Box::pin(members::update(node, decode_request(request)?, TimeBudget::until(deadline))))
        }
        "/etcdserverpb.Cluster/MemberPromote" => {
            respond!(Box::pin(members::promote(node, decode_request(request)?, TimeBudget::until(deadline))))
        }

        "/etcdserverpb.Maintenance/Status" => respond!(member_status(node)),
        "/etcdserverpb.Maintenance/HashKV" => {
            respond!(node.call::<HashKvResponse>(Call::Hash(decode_request(request)?)))
        }
        "/etcdserverpb.Maintenance/Hash" => respond!(node.call::<HashKvResponse>(Call::Hash(HashKvRequest::default()))),
        "/etcdserverpb.Maintenance/MoveLeader" => {
            Box::pin(members::move_leader(node, decode_request(request)?, TimeBudget::until(deadline)))
                .await?
                .encode_to_vec()
        }
        "/etcdserverpb.Maintenance/Defragment" => Box::pin(node.defragment()).await.map(|()| Vec::new())?,
        ALARM_PATH => respond!(alarms(node, decode_request(request)?)),
        "/etcdserverpb.Maintenance/Downgrade" => return Err(members::reject_downgrade(&decode_request(request)?)),

        "/etcdserverpb.Auth/AuthStatus" => respond!(auth_status(node)),
        "/etcdserverpb.Auth/AuthDisable" => Vec::new(),
        "/etcdserverpb.Auth/Authenticate" => {
            return Err(Status::failed_precondition("etcdserver: authentication is not enabled"));
        }

        HEALTH_CHECK_PATH => Box::pin(health::check(node, &decode_request(request)?)).await?.encode_to_vec(),
        _ => {
            return Err(Status::unimplemented(format!(
                "paxos-etcd does not implement this call of the etcd API: {path}"
            )));
        }
    };
    Ok(response.into())
}

/// Serves `Status`. It takes the status from the node's state machine and adds the errors that only the server knows
/// about.
async fn member_status(node: &NodeHandle) -> Result<StatusResponse, Status> {
    let mut status = node.status().await?;

    // An obstacle is the reason why the node isn't ready. If there is no leader, the status already reports that.
    let obstacle = node.shared.obstacle().filter(|_| status.leader != 0);
    status.errors.extend(obstacle.map(|obstacle| format!("etcdserver: the node {obstacle}")));

    if is_full(status.db_size as usize) {
        status.errors.push(format!("memberID:{} alarm:NOSPACE ", node.shared.running.id.0)); // etcd's exact format
    }
    Ok(status)
}

/// Serves `Alarm`. While the store is full, the list includes a NOSPACE alarm for this member, even though none is
/// stored.
async fn alarms(node: &NodeHandle, request: AlarmRequest) -> Result<AlarmResponse, Status> {
    let is_listing = request.action == alarm::GET && [alarm::NONE, alarm::NO_SPACE].contains(&request.alarm);
    let mut response: AlarmResponse = node.call(Call::Alarm(request)).await?;

    let own_alarm = AlarmMember { member_id: node.shared.running.id.0.into(), alarm: alarm::NO_SPACE };
    if is_listing && !response.alarms.contains(&own_alarm) && is_full(node.status().await?.db_size as usize) {
        response.alarms.push(own_alarm);
    }
    Ok(response)
}

paxos_coordination::messages! {
    /// Whether authentication is enabled, and the revision of the users and roles.
    AuthStatusResponse { header: Header = [message], enabled: bool = [bool], auth_revision: u64 = [uint64] }
}

/// Serves `AuthStatus` with the response of an etcd cluster that has never had any users.
async fn auth_status(node: &NodeHandle) -> Result<AuthStatusResponse, Status> {
    Ok(AuthStatusResponse { header: node.status().await?.header, enabled: false, auth_revision: 1 })
}

/// The calls that a node serves even before it has caught up for the first time. `Alarm` is included because an alarm
/// can block a restore, during which no node can catch up.
pub(crate) const SERVED_BEFORE_CATCH_UP: [&str; 6] = [
    HEALTH_CHECK_PATH,
    HEALTH_WATCH_PATH,
    SNAPSHOT_PATH,
    ALARM_PATH,
    "/etcdserverpb.Maintenance/Status",
    "/etcdserverpb.Cluster/MemberList",
];

/// Returns whether a node serves this call even though its state has diverged. An operator needs these calls to inspect
/// the node and replace it. A backup fails later, with an error that `etcdctl` doesn't retry.
pub(crate) fn is_served_while_suspended(path: &str) -> bool {
    let services = ["/etcdserverpb.Maintenance/", "/etcdserverpb.Cluster/", "/etcdserverpb.Auth/", "/grpc.health."];
    services.iter().any(|service| path.starts_with(service))
}

/// Returns whether a call is a stream that never ends on its own. A backup isn't one, because it does end, and it
/// decides for itself whether it needs a leader.
pub(crate) fn is_endless(path: &str) -> bool {
    [WATCH_PATH, KEEP_ALIVE_PATH, OBSERVE_PATH, HEALTH_WATCH_PATH].contains(&path)
}

/// Returns whether a short unary call with this request writes keys or leases.
pub(crate) fn is_write(path: &str, request: Bytes) -> bool {
    match path.rsplit('/').next() {
        Some("Txn") => decode_request(request).is_ok_and(|txn| !Call::Txn(txn).is_read()),
        Some("Put" | "DeleteRange" | "Compact" | "LeaseGrant" | "LeaseRevoke" | "Unlock" | "Proclaim" | "Resign") => {
            true
        }
        _ => false,
    }
}

/// Returns whether a short unary call with this request is read-only but needs a leader.
pub(crate) fn is_read(path: &str, request: Bytes) -> bool {
    match path.rsplit('/').next() {
        Some("Txn") => decode_request(request).is_ok_and(|txn| Call::Txn(txn).is_read()),
        Some("Range" | "LeaseLeases" | "LeaseTimeToLive" | "Leader" | "Hash" | "HashKV") => true,
        _ => false,
    }
}

pub(crate) const RANGE_PATH: &str = "/etcdserverpb.KV/Range";
const HEALTH_CHECK_PATH: &str = "/grpc.health.v1.Health/Check";
const HEALTH_WATCH_PATH: &str = "/grpc.health.v1.Health/Watch";
const SNAPSHOT_PATH: &str = "/etcdserverpb.Maintenance/Snapshot";
const ALARM_PATH: &str = "/etcdserverpb.Maintenance/Alarm";
const WATCH_PATH: &str = "/etcdserverpb.Watch/Watch";
const KEEP_ALIVE_PATH: &str = "/etcdserverpb.Lease/LeaseKeepAlive";
const OBSERVE_PATH: &str = "/v3electionpb.Election/Observe";

/// Serves a call that has a stream of responses.
pub(crate) async fn serve_stream(
    node: &NodeHandle,
    monitor: &Monitor,
    path: &str,
    requests: &RequestReader,
    responses: &ResponseSender,
) -> Result<(), Status> {
    match path {
        WATCH_PATH => streams::watch(node, requests, responses).await,
        KEEP_ALIVE_PATH => streams::keep_alive(node, &monitor.lease_renewals, requests, responses).await,
        HEALTH_WATCH_PATH => health::watch(node, &decode_request(requests.single_message().await?)?, responses).await,
        OBSERVE_PATH => {
            queue::observe(node, decode_request(requests.next_message().await?.unwrap_or_default())?, responses).await
        }
        _ => backup::save(node, responses).await, // `Snapshot` is the only other streaming call
    }
}
