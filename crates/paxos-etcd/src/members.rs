//! etcd's `Cluster` service, which lists the members and changes the membership, and the `MoveLeader` and `Downgrade`
//! calls. A member's ID is its node number, and the changes are the same as those that `paxos members` makes.
//!
//! etcd counts a new member towards the quorum even before it has started. Here, a new member joins as a learner, and
//! `roles.rs` promotes it to a voter once it has caught up. As a result, a mistyped address can't halt the cluster.
//!
//! A member's *role* says whether it should be promoted or stay a learner. An [`Objection`] is the reason why a change
//! was rejected, either permanently or for the time being.

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use paxos_coordination::{
    Call, Error,
    api::{Done, Empty, Header, Id, Member, MemberListResponse},
    messages,
};
use paxos_kv::{
    Ask, Reply,
    client::ChangeError,
    members::{Addition, Configuration, Goal, Members, Objection, Report},
};
use paxos_node::Address;
use paxos_process::NodeId;
use paxos_server::inspect::Transfers;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout},
};

use crate::{
    node::{NodeHandle, POLL_INTERVAL, error_status},
    status::{Cause, Status},
};

mod budget;
mod roles;

pub(crate) use self::{budget::TimeBudget, roles::publish_and_promote};

messages! {
    /// A request to list the members.
    ListRequest { linearizable: bool = [bool] }
    /// A request to prepare the members for an older version of etcd, or to cancel such a downgrade.
    DowngradeRequest { action: i32 = [int32], version: String = [string] }
    /// A request to add the node with this address.
    AddRequest { peer_urls: Vec<String> = [string, repeated], is_learner: bool = [bool] }
    /// A request to change a member's address.
    UpdateRequest { id: i64 = [int64], peer_urls: Vec<String> = [string, repeated] }
    /// The new member, and the resulting list of all members.
    AddResponse { header: Header = [message], member: Option<Member> = [message], members: Vec<Member> = [message, repeated] }
}

/// Serves `MemberList` from this node's view of the membership. Only a linearizable request needs a leader.
pub(crate) async fn list(node: &NodeHandle, request: ListRequest) -> Result<MemberListResponse, Status> {
    if request.linearizable {
        node.catch_up().await?;
    }

    let configuration = local_configuration(node).await?;
    let published = published_members(node).await?;
    Ok(MemberListResponse { members: to_etcd_members(&configuration, &published.members), ..published })
}

/// Serves `MemberAdd`. The node always joins as a learner, and is promoted later unless `is_learner` is set.
pub(crate) async fn add(
    node: &NodeHandle,
    AddRequest { peer_urls, is_learner }: AddRequest,
    budget: TimeBudget,
) -> Result<AddResponse, Status> {
    let address = parse_peer_address(&peer_urls)?;
    // A random ID tells this call's change apart from another call's for the same address.
    let call_id = RandomState::new().hash_one(address) as u32;
    let should_vote = !is_learner;
    let mut addition = Addition::new(address.into(), should_vote, call_id);

    let (id, configuration) = match run_plan(node, |current| addition.next(current), budget).await {
        // The change carries the role as a note in place of an address. It was this note that was rejected, not the
        // member's address.
        Err(ChangeError::Refused(Objection::InvalidAddress(note))) if note != address => {
            // The role must be stored even if the client disconnects after the change, so a separate task makes the
            // change and then stores the role.
            let (sender, receiver) = oneshot::channel();
            let node = node.clone();
            let address = address.to_owned();
            tokio::spawn(async move {
                let is_client_waiting = || !sender.is_closed();
                let result =
                    add_then_store_role(&node, address, (should_vote, call_id), budget, is_client_waiting).await;
                let _ = sender.send(result); // the client may have disconnected
            });
            receiver.await.map_err(|_| Status::from(Cause::Stopped))??
        }
        result => {
            let configuration = result.map_err(change_error_status)?;
            (addition.id().expect("the addition has been planned"), configuration)
        }
    };

    let MemberListResponse { header, members } = list_after_change(node, &configuration, budget).await;
    Ok(AddResponse { header, member: members.iter().find(|member| member.id == u64::from(id.0)).cloned(), members })
}

/// Adds a member and then stores its role in a second step. This is the fallback for when a change can't carry a role,
/// because the cluster has a node n0. The member stays a learner until its role is stored.
async fn add_then_store_role(
    node: &NodeHandle,
    address: String,
    (should_vote, call_id): (bool, u32),
    budget: TimeBudget,
    is_client_waiting: impl Fn() -> bool,
) -> Result<(NodeId, Configuration), Status> {
    if !should_vote {
        roles::clear_unused_flags(node).await?;
    }

    let mut addition = Addition::without_note(address.clone());
    let plan = |current: &_| match addition.next(current)? {
        // Don't start a change for a client that has disconnected.
        Some(_) if !is_client_waiting() => Err(Objection::InProgress),
        next => Ok(next),
    };
    let configuration = run_plan(node, plan, budget).await.map_err(change_error_status)?;
    let id = addition.id().expect("the addition has been planned");

    let was_first = roles::claim(node, id, should_vote, call_id).await?;
    if was_first {
        Ok((id, configuration))
    } else {
        // Another call has added the same address, so report it as already in use.
        Err(objection_status(Some(Objection::Address(id, address))))
    }
}

/// Serves `MemberUpdate`, which changes a member's address.
pub(crate) async fn update(
    node: &NodeHandle,
    request: UpdateRequest,
    budget: TimeBudget,
) -> Result<MemberListResponse, Status> {
    let (id, _) = find_member(node, &Id { id: request.id }, budget).await?;
    let addresses = [(id, parse_peer_address(&request.peer_urls)?.to_owned())].into();

    // Fail if there is no time left to start a change.
    budget.check_step(Some(())).map_err(|objection| objection_status(Some(objection)))?;
    let report =
        node.shared.running.client.move_members(&addresses, budget.remaining()).await.map_err(change_error_status)?;
    Ok(list_after_change(node, &report.configuration, budget).await)
}

/// Returns the address in a request's peer URL, without its scheme. There must be exactly one URL.
fn parse_peer_address(peer_urls: &[String]) -> Result<&str, Status> {
    let [url] = peer_urls else { return Err(objection_status(Objection::InvalidAddress(String::new()).into())) };
    let address = url.trim_start_matches("http://").trim_start_matches("https://").trim_end_matches('/');
    address
        .parse::<Address>()
        .map(|_| address)
        .map_err(|reason| objection_status(Some(Objection::InvalidAddress(reason))))
}

/// Serves `MemberRemove`.
pub(crate) async fn remove(node: &NodeHandle, member: Id, budget: TimeBudget) -> Result<MemberListResponse, Status> {
    let (id, _) = find_member(node, &member, budget).await?;
    reach_goal(node, &Goal { leaves: Some(id), ..Goal::default() }, budget).await
}

/// Serves `MemberPromote`, which turns a learner into a voter.
pub(crate) async fn promote(node: &NodeHandle, member: Id, budget: TimeBudget) -> Result<MemberListResponse, Status> {
    let (id, configuration) = find_member(node, &member, budget).await?;
    let is_learner = configuration.members.learners.contains(id);
    let address = configuration.members.addresses.get(&id).filter(|_| is_learner);
    let address =
        address.ok_or_else(|| Status::failed_precondition("etcdserver: can only promote a learner member"))?;

    reach_goal(node, &Goal { joins: Some((id, address.clone())), ..Goal::default() }, budget).await
}

/// Serves `MoveLeader`, which transfers leadership to a member. Unlike in etcd, a follower forwards this request to the
/// leader.
pub(crate) async fn move_leader(node: &NodeHandle, member: Id, budget: TimeBudget) -> Result<Done, Status> {
    let client = &node.shared.running.client;
    let mut transfers = Transfers::default();
    let mut requested_at = None::<Instant>;

    loop {
        // This node's idea of the leader can be out of date, but a quorum has confirmed the leader in this report.
        let report = leader_report(node, budget).await.map_err(change_error_status)?;
        let target = report.configuration.members.voters().iter().find(|voter| member.id == i64::from(voter.0));
        let target = target.ok_or_else(|| Status::failed_precondition("etcdserver: bad leader transferee"))?;

        if report.node == target {
            let mut header = list_after_change(node, &report.configuration, budget).await.header;
            node.fill_header(&mut header);
            // etcd sends no header if the target was already the leader.
            return Ok(Done { header: requested_at.and(header) });
        } else if budget.remaining().is_zero() {
            return Err(error_status(Error::TimedOut));
        }

        // A follower forwards the request within the protocol, and on that path the leader doesn't check whether the
        // target can vote. The request is therefore only sent if `alive`, the set of nodes that can vote now, contains
        // the target.
        if report.alive.contains(target)
            && requested_at.is_none_or(|instant| instant.elapsed() >= TRANSFER_RETRY_INTERVAL)
            && let Ok(leader_status) = client.status(report.node).await
            && leader_status.leads
        {
            // Give up if the leader keeps changing, because two callers could otherwise undo each other's transfers.
            if !transfers.try_ask(leader_status.ballot) {
                return Err(Status::unavailable("etcdserver: leader changed"));
            }
            drop(node.send(Ask::Transfer(target))); // this request has no reply
            requested_at = Some(Instant::now());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Rejects a `Downgrade` request. No version of etcd can read these nodes' data, so there is no valid target version.
pub(crate) fn reject_downgrade(request: &DowngradeRequest) -> Status {
    const CANCEL: i32 = 2;
    match request.action {
        CANCEL => Status::failed_precondition("etcdserver: no inflight downgrade job"),
        _ => Status::invalid_argument("etcdserver: invalid downgrade target version"),
    }
}

/// Changes the membership until `goal` is reached, and returns the new member list.
async fn reach_goal(node: &NodeHandle, goal: &Goal, budget: TimeBudget) -> Result<MemberListResponse, Status> {
    let plan = |current: &_| goal.check(current).and_then(|()| goal.next(current));
    let configuration = run_plan(node, plan, budget).await.map_err(change_error_status)?;

    if goal.leaves == Some(node.shared.running.id) {
        // This node has removed itself, so it has stopped and can't be queried.
        return Ok(MemberListResponse { header: None, members: to_etcd_members(&configuration, &[]) });
    }
    Ok(list_after_change(node, &configuration, budget).await)
}

/// Makes the membership changes that `plan` returns, one at a time. If time runs out while the leader is objecting to a
/// change, that objection is returned as the error.
async fn run_plan(
    node: &NodeHandle,
    mut plan: impl FnMut(&Configuration) -> Result<Option<Members>, Objection>,
    budget: TimeBudget,
) -> Result<Configuration, ChangeError> {
    leader_report(node, budget).await?;

    // The client reports `None` at the start of each round, followed by the round's objection if there is one. The last
    // two reports therefore include the objection from the last complete round.
    let mut recent_objections = [None, None];
    let on_report =
        |_: &_, objection: Option<&Objection>| recent_objections = [recent_objections[1].take(), objection.cloned()];
    let client = &node.shared.running.client;
    let result =
        client.change_members_by(|current| budget.check_step(plan(current)?), budget.remaining(), on_report).await;

    match (result, recent_objections) {
        (Err(ChangeError::Unanswered(_)), [Some(objection), _]) => Err(ChangeError::Refused(objection)),
        (result, _) => result.map(|report| report.configuration),
    }
}

/// Builds the response to a change that has already been made, which is why it can't fail. If this node can't be
/// queried, the members have no names or client URLs.
///
/// If time allows, it first waits for this node to apply the change, so that the node lists the new members from now
/// on.
async fn list_after_change(node: &NodeHandle, configuration: &Configuration, budget: TimeBudget) -> MemberListResponse {
    let _ = timeout(budget.max_response_delay(), node.catch_up()).await;

    let published = published_members(node).await.unwrap_or_default();
    MemberListResponse { members: to_etcd_members(configuration, &published.members), ..published }
}

/// Fetches the leader's membership report. Without a leader, it keeps retrying until the budget runs out.
async fn leader_report(node: &NodeHandle, budget: TimeBudget) -> Result<Report, ChangeError> {
    loop {
        match node.shared.running.client.members().await {
            Err(ChangeError::Unanswered(_)) if !budget.remaining().is_zero() => sleep(POLL_INTERVAL).await,
            result => return result,
        }
    }
}

/// Looks up a member in the leader's configuration. Returns its node ID and that configuration.
async fn find_member(node: &NodeHandle, member: &Id, budget: TimeBudget) -> Result<(NodeId, Configuration), Status> {
    let configuration = leader_report(node, budget).await.map_err(change_error_status)?.configuration;
    let id = configuration.members.nodes().iter().find(|id| member.id == i64::from(id.0));
    Ok((id.ok_or_else(|| Status::not_found("etcdserver: member not found"))?, configuration))
}

/// Returns the configuration as this node knows it.
async fn local_configuration(node: &NodeHandle) -> Result<Configuration, Status> {
    let Reply::Members(report) = node.send(Ask::Members).await? else { return Err(error_status(Error::Unreadable)) };
    Ok(report.configuration)
}

/// Returns the entries that members have published in the store, such as their client URLs.
async fn published_members(node: &NodeHandle) -> Result<MemberListResponse, Status> {
    node.call(Call::Published(Empty {})).await
}

/// Describes the configuration's nodes in etcd's format. As in etcd, a member has no name until it has started for the
/// first time.
fn to_etcd_members(configuration: &Configuration, published: &[Member]) -> Vec<Member> {
    let to_member = |node: NodeId| {
        let entry = published.iter().find(|member| member.id == u64::from(node.0));
        let mut client_urls = entry.map(|member| member.client_urls.clone()).unwrap_or_default();
        client_urls.dedup(); // releases up to 0.16.0 publish the URL twice

        let name = if client_urls.is_empty() { String::new() } else { node.to_string() };
        let peer_urls =
            configuration.members.addresses.get(&node).iter().map(|address| format!("http://{address}")).collect();
        Member {
            id: node.0.into(),
            name,
            peer_urls,
            client_urls,
            is_learner: configuration.members.learners.contains(node),
        }
    };
    configuration.members.nodes().iter().map(to_member).collect()
}

/// Converts a failed membership change to a status. Anything but a rejection is reported as a timeout.
fn change_error_status(error: ChangeError) -> Status {
    objection_status(if let ChangeError::Refused(objection) = error { Some(objection) } else { None })
}

/// Converts an objection to a status, using etcd's error where etcd has one. `None` means that the request timed out.
fn objection_status(objection: Option<Objection>) -> Status {
    Status::failed_precondition(match objection {
        None | Some(Objection::InProgress | Objection::Outdated) => return error_status(Error::TimedOut),
        Some(Objection::InvalidAddress(_)) => {
            return Status::invalid_argument("etcdserver: given member URLs are invalid");
        }
        Some(Objection::NoIdLeft) => return Status::resource_exhausted(NO_ID_LEFT_ERROR),
        Some(Objection::Address(..)) => "etcdserver: Peer URLs already exists".into(),
        Some(Objection::Behind(_)) => {
            "etcdserver: can only promote a learner member which is in sync with leader".into()
        }
        Some(Objection::NoQuorum(_) | Objection::NoElection(_)) => {
            "etcdserver: re-configuration failed due to not enough started members".into()
        }
        Some(Objection::Unreachable { from, to, address, why: reason, found }) => format!(
            "{from} cannot reach {to} at {address}: {reason}. If the address is wrong, run `etcdctl member update {:x} \
             --peer-urls http://{}`",
            to.0,
            found.as_deref().unwrap_or("HOST:PORT")
        ),
        Some(other) => other.to_string(),
    })
}

const NO_ID_LEFT_ERROR: &str = "all member IDs have been used. Save the store with \
    `etcdctl snapshot save store.backup` and restore it into a new cluster";
/// How long to wait before requesting a leadership transfer again.
const TRANSFER_RETRY_INTERVAL: Duration = Duration::from_millis(500);
