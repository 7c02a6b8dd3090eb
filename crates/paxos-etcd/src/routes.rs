//! All calls of etcd's API that this server answers.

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
    members::{self, Time},
    metrics::Monitor,
    node::{Node, read},
    queue,
    refusals::is_full,
    requests::Requests,
    responses::Responses,
    status::Status,
    streams,
};

/// Answers a call with one request and one response.
pub(crate) async fn unary(node: &Node, path: &str, bytes: Bytes, deadline: Option<Instant>) -> Result<Bytes, Status> {
    macro_rules! signed {
        ($response:expr) => {{
            let mut response = $response.await?;
            node.sign(&mut response.header);
            response.encode_to_vec()
        }};
    }
    let response = match path {
        RANGE => signed!(node.pass_range(bytes)),
        "/etcdserverpb.KV/Put" => signed!(node.pass::<PutResponse>(Kind::Put, &bytes)),
        "/etcdserverpb.KV/DeleteRange" => signed!(node.pass::<DeleteRangeResponse>(Kind::Delete, &bytes)),
        "/etcdserverpb.KV/Txn" => signed!(node.pass::<TxnResponse>(Kind::Txn, &bytes)),
        "/etcdserverpb.KV/Compact" => signed!(node.compact(read(bytes)?)),

        "/etcdserverpb.Lease/LeaseGrant" => signed!(node.pass::<LeaseResponse>(Kind::Grant, &bytes)),
        "/etcdserverpb.Lease/LeaseRevoke" => signed!(node.pass::<Done>(Kind::Revoke, &bytes)),
        "/etcdserverpb.Lease/LeaseLeases" => {
            node.catch_up().await?;
            signed!(node.call::<LeaseLeasesResponse>(Call::Leases(Empty {})))
        }
        "/etcdserverpb.Lease/LeaseTimeToLive" => {
            signed!(node.pass::<LeaseTimeToLiveResponse>(Kind::TimeToLive, &bytes))
        }

        "/v3lockpb.Lock/Lock" => signed!(Box::pin(queue::lock(node, read(bytes)?))),
        "/v3lockpb.Lock/Unlock" => signed!(queue::unlock(node, read(bytes)?)),
        "/v3electionpb.Election/Campaign" => signed!(Box::pin(queue::campaign(node, read(bytes)?))),
        "/v3electionpb.Election/Proclaim" => signed!(Box::pin(queue::proclaim(node, read(bytes)?))),
        "/v3electionpb.Election/Resign" => signed!(Box::pin(queue::resign(node, read(bytes)?))),
        "/v3electionpb.Election/Leader" => signed!(Box::pin(queue::leader(node, read(bytes)?))),

        "/etcdserverpb.Cluster/MemberList" => signed!(Box::pin(members::list(node, read(bytes)?))),
        "/etcdserverpb.Cluster/MemberAdd" => signed!(Box::pin(members::add(node, read(bytes)?, Time::until(deadline)))),
        "/etcdserverpb.Cluster/MemberRemove" => {
            signed!(Box::pin(members::remove(node, read(bytes)?, Time::until(deadline))))
        }
        "/etcdserverpb.Cluster/MemberUpdate" => {
            signed!(Box::pin(members::update(node, read(bytes)?, Time::until(deadline))))
        }
        "/etcdserverpb.Cluster/MemberPromote" => {
            signed!(Box::pin(members::promote(node, read(bytes)?, Time::until(deadline))))
        }

        "/etcdserverpb.Maintenance/Status" => signed!(status(node)),
        "/etcdserverpb.Maintenance/HashKV" => signed!(node.call::<HashKvResponse>(Call::Hash(read(bytes)?))),
        "/etcdserverpb.Maintenance/Hash" => signed!(node.call::<HashKvResponse>(Call::Hash(HashKvRequest::default()))),
        "/etcdserverpb.Maintenance/MoveLeader" => {
            Box::pin(members::lead(node, read(bytes)?, Time::until(deadline))).await?.encode_to_vec()
        }
        "/etcdserverpb.Maintenance/Defragment" => Box::pin(node.defragment()).await.map(|()| Vec::new())?,
        ALARM => signed!(alarms(node, read(bytes)?)),
        "/etcdserverpb.Maintenance/Downgrade" => return Err(members::refuse_downgrade(&read(bytes)?)),

        "/etcdserverpb.Auth/AuthStatus" => signed!(auth_status(node)),
        "/etcdserverpb.Auth/AuthDisable" => Vec::new(),
        "/etcdserverpb.Auth/Authenticate" => {
            return Err(Status::failed_precondition("etcdserver: authentication is not enabled"));
        }

        HEALTH => Box::pin(health::check(node, &read(bytes)?)).await?.encode_to_vec(),
        _ => {
            return Err(Status::unimplemented(format!(
                "paxos-etcd does not implement this call of the etcd API: {path}"
            )));
        }
    };
    Ok(response.into())
}

/// The status of the process, with the errors that only the server knows.
async fn status(node: &Node) -> Result<StatusResponse, Status> {
    let mut status = node.status().await?;
    // Without a leader, the process has named the error already.
    let obstacle = node.shared.obstacle().filter(|_| status.leader != 0);
    status.errors.extend(obstacle.map(|obstacle| format!("etcdserver: the node {obstacle}")));
    if is_full(status.db_size as usize) {
        status.errors.push(format!("memberID:{} alarm:NOSPACE ", node.shared.running.id.0)); // as etcd writes it
    }
    Ok(status)
}

/// While the store is full, the list of alarms has one for this member, although none is stored.
async fn alarms(node: &Node, request: AlarmRequest) -> Result<AlarmResponse, Status> {
    let is_listing = request.action == alarm::GET && [alarm::NONE, alarm::NO_SPACE].contains(&request.alarm);
    let mut response: AlarmResponse = node.call(Call::Alarm(request)).await?;
    let own = AlarmMember { member_id: node.shared.running.id.0.into(), alarm: alarm::NO_SPACE };
    if is_listing && !response.alarms.contains(&own) && is_full(node.status().await?.db_size as usize) {
        response.alarms.push(own);
    }
    Ok(response)
}

paxos_coordination::messages! {
    /// Whether clients need a password, and the revision of the users and roles.
    AuthStatusResponse { header: Header = [message], enabled: bool = [bool], auth_revision: u64 = [uint64] }
}

/// The answer of an etcd that has never had a user.
async fn auth_status(node: &Node) -> Result<AuthStatusResponse, Status> {
    Ok(AuthStatusResponse { header: node.status().await?.header, enabled: false, auth_revision: 1 })
}

/// The calls that a node answers before it has caught up for the first time. An alarm can stop a restore, during which
/// no node catches up.
pub(crate) const WITHOUT_LEADER: [&str; 6] =
    [HEALTH, HEALTH_WATCH, SNAPSHOT, ALARM, "/etcdserverpb.Maintenance/Status", "/etcdserverpb.Cluster/MemberList"];

/// Whether a call is a stream without an end of its own. A backup has one, and decides itself whether it needs a
/// leader.
pub(crate) fn is_endless(path: &str) -> bool {
    [WATCH, KEEP_ALIVE, OBSERVE, HEALTH_WATCH].contains(&path)
}

/// Whether a short call with this request is a write of keys or leases.
pub(crate) fn is_write(path: &str, request: Bytes) -> bool {
    match path.rsplit('/').next() {
        Some("Txn") => read(request).is_ok_and(|txn| !Call::Txn(txn).is_read()),
        Some("Put" | "DeleteRange" | "Compact" | "LeaseGrant" | "LeaseRevoke" | "Unlock" | "Proclaim" | "Resign") => {
            true
        }
        _ => false,
    }
}

/// Whether a short call with this request changes nothing, but needs a leader.
pub(crate) fn is_read(path: &str, request: Bytes) -> bool {
    match path.rsplit('/').next() {
        Some("Txn") => read(request).is_ok_and(|txn| Call::Txn(txn).is_read()),
        Some("Range" | "LeaseLeases" | "LeaseTimeToLive" | "Leader" | "Hash" | "HashKV") => true,
        _ => false,
    }
}

pub(crate) const RANGE: &str = "/etcdserverpb.KV/Range";
const HEALTH: &str = "/grpc.health.v1.Health/Check";
const HEALTH_WATCH: &str = "/grpc.health.v1.Health/Watch";
const SNAPSHOT: &str = "/etcdserverpb.Maintenance/Snapshot";
const ALARM: &str = "/etcdserverpb.Maintenance/Alarm";
const WATCH: &str = "/etcdserverpb.Watch/Watch";
const KEEP_ALIVE: &str = "/etcdserverpb.Lease/LeaseKeepAlive";
const OBSERVE: &str = "/v3electionpb.Election/Observe";

/// Answers a call with a stream of responses.
pub(crate) async fn stream(
    node: &Node,
    monitor: &Monitor,
    path: &str,
    requests: &Requests,
    responses: &Responses,
) -> Result<(), Status> {
    match path {
        WATCH => streams::watch(node, requests, responses).await,
        KEEP_ALIVE => streams::keep_alive(node, &monitor.renewals, requests, responses).await,
        HEALTH_WATCH => health::watch(node, &read(requests.only().await?)?, responses).await,
        OBSERVE => queue::observe(node, read(requests.message().await?.unwrap_or_default())?, responses).await,
        _ => backup::save(node, responses).await,
    }
}
