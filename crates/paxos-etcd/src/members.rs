//! The members of the cluster. The ID of a member is the number of its node, and a change is that of `paxos members`.
//!
//! etcd counts a new member for the quorum before it has started. Here it is a learner first, and asks for its vote when it
//! has caught up. So a wrong address cannot stop the cluster.

use std::time::Duration;

use paxos_coordination::{
    Call, Error, Restore,
    api::{Done, Empty, Header, Id, Member, MemberListResponse},
    messages,
};
use paxos_kv::{
    Ask, Reply,
    client::ChangeError,
    members::{Configuration, Goal, Objection},
};
use paxos_node::Address;
use paxos_process::NodeId;
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::{
    node::{Node, PAUSE, status},
    status::Status,
};

messages! {
    /// The request for all members.
    ListRequest { linearizable: bool = [bool] }
    /// The request to prepare the members for an older version of etcd, or to cancel that.
    DowngradeRequest { action: i32 = [int32], version: String = [string] }
    /// The request to add the node with this address.
    AddRequest { peer_urls: Vec<String> = [string, repeated], is_learner: bool = [bool] }
    /// The request to give a member another address.
    UpdateRequest { id: i64 = [int64], peer_urls: Vec<String> = [string, repeated] }
    /// The new member, and all members.
    AddResponse { header: Header = [message], member: Option<Member> = [message], members: Vec<Member> = [message, repeated] }
}

/// The members that this node knows. Only a linearizable list needs a leader.
pub(crate) async fn list(node: &Node, request: ListRequest) -> Result<MemberListResponse, Status> {
    if request.linearizable {
        node.catch_up().await?;
    }
    describe(node, &configuration(node).await?).await
}

pub(crate) async fn add(
    node: &Node,
    AddRequest { peer_urls, is_learner }: AddRequest,
    deadline: Option<Instant>,
) -> Result<AddResponse, Status> {
    let address = address_in(&peer_urls)?;
    let now = node.shared.running.client.members().await.map_err(unanswered)?.configuration;
    let unused = now.unused().without(NodeId(0)).iter().next(); // in etcd, 0 means "no member"
    let id = unused.ok_or_else(|| Status::resource_exhausted(NO_ID))?;
    let goal = Goal { joins: Some((id, address.into())), only_learns: true, ..Goal::default() };
    goal.next(&now).map_err(|objection| refusal(Some(objection)))?;
    node.call::<Done>(Call::Publish(Member { id: id.0.into(), is_learner, ..Member::default() })).await?;
    let MemberListResponse { header, members } = change(node, &goal, limit_for(deadline)).await?;
    Ok(AddResponse { header, member: members.iter().find(|member| member.id == u64::from(id.0)).cloned(), members })
}

pub(crate) async fn update(node: &Node, request: UpdateRequest) -> Result<MemberListResponse, Status> {
    let (id, _) = find(node, &Id { id: request.id }).await?;
    let addresses = [(id, address_in(&request.peer_urls)?.to_owned())].into();
    let report = node.shared.running.client.move_members(&addresses, LIMIT).await.map_err(unanswered)?;
    node.catch_up().await?; // so that it lists the new address from now on
    describe(node, &report.configuration).await
}

fn address_in(peer_urls: &[String]) -> Result<&str, Status> {
    let [url] = peer_urls else { return Err(refusal(Objection::InvalidAddress(String::new()).into())) };
    let address = url.trim_start_matches("http://").trim_start_matches("https://").trim_end_matches('/');
    address.parse::<Address>().map(|_| address).map_err(|why| refusal(Some(Objection::InvalidAddress(why))))
}

pub(crate) async fn remove(node: &Node, member: Id, deadline: Option<Instant>) -> Result<MemberListResponse, Status> {
    let (id, _) = find(node, &member).await?;
    change(node, &Goal { leaves: Some(id), ..Goal::default() }, limit_for(deadline)).await
}

pub(crate) async fn promote(node: &Node, member: Id) -> Result<MemberListResponse, Status> {
    let (id, now) = find(node, &member).await?;
    let address = now.members.addresses.get(&id).filter(|_| now.members.learners.contains(id));
    let address =
        address.ok_or_else(|| Status::failed_precondition("etcdserver: can only promote a learner member"))?;
    change(node, &Goal { joins: Some((id, address.clone())), ..Goal::default() }, LIMIT).await
}

/// Makes a member the leader. Unlike in etcd, a follower passes this request to the leader.
pub(crate) async fn lead(node: &Node, member: Id) -> Result<Done, Status> {
    let target = configuration(node).await?.members.voters().iter().find(|voter| member.id == i64::from(voter.0));
    let target = target.ok_or_else(|| Status::failed_precondition("etcdserver: bad leader transferee"))?;
    for look in 0..250 {
        let mut now = node.status().await?;
        if now.leader == u64::from(target.0) {
            node.sign(&mut now.header);
            return Ok(Done { header: now.header.filter(|_| 0 < look) }); // etcd sends no header if nothing has changed
        }
        // A follower passes the request on inside its process, where the leader does not check whether the target can vote.
        if look % 25 == 0 && node.shared.running.client.members().await.map_err(unanswered)?.alive.contains(target) {
            drop(node.ask(Ask::Transfer(target))); // there is no answer
        }
        sleep(PAUSE).await;
    }
    Err(status(Error::TimedOut))
}

/// No version of etcd can read the data of these nodes, so none is a valid target.
pub(crate) fn refuse_downgrade(request: &DowngradeRequest) -> Status {
    const CANCEL: i32 = 2;
    match request.action {
        CANCEL => Status::failed_precondition("etcdserver: no inflight downgrade job"),
        _ => Status::invalid_argument("etcdserver: invalid downgrade target version"),
    }
}

/// Publishes where this node serves clients. If it is a new member that should vote, it then asks for its vote. Both can
/// take until there is a quorum, or until the node stops.
pub(crate) async fn introduce(node: Node) {
    let (id, url) = (node.shared.running.id, node.shared.running.advertised.clone());
    let introduce = async || {
        // A restore can load a large value only when all nodes are introduced.
        node.catch_up()
            .await
            .or_else(|refusal| if refusal.message() == Restore::LOADING { Ok(()) } else { Err(refusal) })?;
        node.call::<Done>(Call::introduction(id, url.clone())).await?;
        let published: MemberListResponse = node.call(Call::Published(Empty {})).await?;
        let should_vote = published.members.iter().any(|member| member.id == u64::from(id.0) && !member.is_learner);
        if should_vote && node.status().await?.is_learner {
            let problem =
                |status: &Status| warn!(target: "paxos::node", node = %id, why = status.message(), "has no vote yet");
            promote(&node, Id { id: id.0.into() }).await.inspect_err(problem)?;
        }
        Ok::<_, Status>(())
    };
    while introduce().await.is_err() {
        sleep(Duration::from_secs(1)).await;
    }
}

/// How long adding or removing may take. A repeated request fails if the first one has had its effect, so the node waits
/// almost as long as its client. The last second is for the reason of a refusal.
fn limit_for(deadline: Option<Instant>) -> Duration {
    let left = deadline.map_or(Duration::MAX, |deadline| deadline - Instant::now());
    left.saturating_sub(Duration::from_secs(1)).clamp(LIMIT, Duration::from_secs(60))
}

async fn change(node: &Node, goal: &Goal, limit: Duration) -> Result<MemberListResponse, Status> {
    // Each round reports `None`, and then its objection. So the last two reports have that of the last whole round.
    let mut last = [None, None];
    let changed =
        node.shared.running.client.change_members(goal, limit, |_, why| last = [last[1].take(), why.cloned()]).await;
    let now = match (changed, last) {
        (Ok(report), _) => report.configuration,
        (Err(ChangeError::Unanswered(_)), [behind @ Some(Objection::Behind(_)), _]) => return Err(refusal(behind)),
        (Err(error), _) => return Err(unanswered(error)),
    };
    if goal.leaves == Some(node.shared.running.id) {
        return Ok(MemberListResponse { header: None, members: members(&now, &[]) }); // its process has stopped
    }
    node.catch_up().await?; // so that it lists the new members from now on
    describe(node, &now).await
}

/// The node with this ID, and the members as the leader knows them.
async fn find(node: &Node, member: &Id) -> Result<(NodeId, Configuration), Status> {
    let now = node.shared.running.client.members().await.map_err(unanswered)?.configuration;
    let id = now.members.nodes().iter().find(|id| member.id == i64::from(id.0));
    Ok((id.ok_or_else(|| Status::not_found("etcdserver: member not found"))?, now))
}

async fn configuration(node: &Node) -> Result<Configuration, Status> {
    let Reply::Members(report) = node.ask(Ask::Members).await? else { return Err(status(Error::Unreadable)) };
    Ok(report.configuration)
}

async fn describe(node: &Node, now: &Configuration) -> Result<MemberListResponse, Status> {
    let published: MemberListResponse = node.call(Call::Published(Empty {})).await?;
    Ok(MemberListResponse { members: members(now, &published.members), ..published })
}

/// As in etcd, a member has no name before its first start.
fn members(now: &Configuration, published: &[Member]) -> Vec<Member> {
    let member = |node: NodeId| {
        let known = published.iter().find(|member| member.id == u64::from(node.0));
        let mut client_urls = known.map(|member| member.client_urls.clone()).unwrap_or_default();
        client_urls.dedup(); // see `Call::introduction`
        let name = if client_urls.is_empty() { String::new() } else { node.to_string() };
        let peer_urls = now.members.addresses.get(&node).iter().map(|address| format!("http://{address}")).collect();
        Member { id: node.0.into(), name, peer_urls, client_urls, is_learner: now.members.learners.contains(node) }
    };
    now.members.nodes().iter().map(member).collect()
}

fn unanswered(error: ChangeError) -> Status {
    refusal(if let ChangeError::Refused(objection) = error { Some(objection) } else { None })
}

/// The error of etcd for an objection, if it has one.
fn refusal(objection: Option<Objection>) -> Status {
    Status::failed_precondition(match objection {
        None | Some(Objection::InProgress | Objection::Outdated) => return status(Error::TimedOut),
        Some(Objection::InvalidAddress(_)) => {
            return Status::invalid_argument("etcdserver: given member URLs are invalid");
        }
        Some(Objection::Address(..)) => "etcdserver: Peer URLs already exists".into(),
        Some(Objection::Behind(_)) => {
            "etcdserver: can only promote a learner member which is in sync with leader".into()
        }
        Some(Objection::NoQuorum(_) | Objection::NoElection(_)) => {
            "etcdserver: re-configuration failed due to not enough started members".into()
        }
        Some(Objection::Unreachable { from, to, address, why, found }) => format!(
            "{from} cannot reach {to} at {address}: {why}. If the address is wrong, use `etcdctl member update {:x} \
             --peer-urls http://{}`",
            to.0,
            found.as_deref().unwrap_or("HOST:PORT")
        ),
        Some(other) => other.to_string(),
    })
}

const NO_ID: &str = "all IDs of members were used: save the store with `etcdctl snapshot save store.backup`, and restore \
    it into a new cluster";
/// How long a change may usually take. By default, `etcdctl` waits for five seconds.
const LIMIT: Duration = Duration::from_secs(4);
