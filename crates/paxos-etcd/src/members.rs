//! The members of the cluster. The ID of a member is the number of its node, and a change is that of `paxos members`.
//!
//! etcd counts a new member for the quorum before it has started. Here it is a learner first, and `roles.rs` gives it
//! its vote when it has caught up. So a wrong address cannot stop the cluster.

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
    node::{Node, PAUSE, status},
    status::{Cause, Status},
};

mod roles;
mod time;

pub(crate) use self::{roles::introduce, time::Time};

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
    let (now, published) = (configuration(node).await?, published(node).await?);
    Ok(MemberListResponse { members: members(&now, &published.members), ..published })
}

pub(crate) async fn add(
    node: &Node,
    AddRequest { peer_urls, is_learner }: AddRequest,
    time: Time,
) -> Result<AddResponse, Status> {
    let address = address_in(&peer_urls)?;
    let call = RandomState::new().hash_one(address) as u32;
    let mut addition = Addition::new(address.into(), !is_learner, call);
    let (id, now) = match carry_out(node, |now| addition.next(now), time).await {
        Err(ChangeError::Refused(Objection::InvalidAddress(note))) if note != address => {
            // The role must also be stored if the client goes away after the change, so a task of its own does both.
            let ((client, added), node, address) = (oneshot::channel(), node.clone(), address.to_owned());
            tokio::spawn(async move {
                let added = add_and_claim(&node, address, (!is_learner, call), time, || !client.is_closed()).await;
                let _ = client.send(added); // the client may have gone
            });
            added.await.map_err(|_| Status::from(Cause::Stopped))??
        }
        now => {
            let now = now.map_err(unanswered)?;
            (addition.id().expect("the addition has been planned"), now)
        }
    };
    let MemberListResponse { header, members } = changed(node, &now, time).await;
    Ok(AddResponse { header, member: members.iter().find(|member| member.id == u64::from(id.0)).cloned(), members })
}

/// Adds a member in two steps, because a leader with an earlier version refuses a change with a role. So does a cluster
/// with a node n0. The member is a learner until its role is stored.
async fn add_and_claim(
    node: &Node,
    address: String,
    (should_vote, call): (bool, u32),
    time: Time,
    is_wanted: impl Fn() -> bool,
) -> Result<(NodeId, Configuration), Status> {
    if !should_vote {
        roles::clear_unused_flags(node).await?;
    }
    let mut addition = Addition::without_note(address.clone());
    let plan = |now: &_| match addition.next(now)? {
        Some(_) if !is_wanted() => Err(Objection::InProgress),
        next => Ok(next),
    };
    let now = carry_out(node, plan, time).await.map_err(unanswered)?;
    let id = addition.id().expect("the addition has been planned");
    let is_own = roles::claim(node, id, should_vote, call).await?;
    if is_own { Ok((id, now)) } else { Err(refusal(Some(Objection::Address(id, address)))) }
}

pub(crate) async fn update(node: &Node, request: UpdateRequest, time: Time) -> Result<MemberListResponse, Status> {
    let (id, _) = find(node, &Id { id: request.id }, time).await?;
    let addresses = [(id, address_in(&request.peer_urls)?.to_owned())].into();
    time.allow(Some(())).map_err(|late| refusal(Some(late)))?;
    let report = node.shared.running.client.move_members(&addresses, time.left()).await.map_err(unanswered)?;
    Ok(changed(node, &report.configuration, time).await)
}

fn address_in(peer_urls: &[String]) -> Result<&str, Status> {
    let [url] = peer_urls else { return Err(refusal(Objection::InvalidAddress(String::new()).into())) };
    let address = url.trim_start_matches("http://").trim_start_matches("https://").trim_end_matches('/');
    address.parse::<Address>().map(|_| address).map_err(|why| refusal(Some(Objection::InvalidAddress(why))))
}

pub(crate) async fn remove(node: &Node, member: Id, time: Time) -> Result<MemberListResponse, Status> {
    let (id, _) = find(node, &member, time).await?;
    change(node, &Goal { leaves: Some(id), ..Goal::default() }, time).await
}

pub(crate) async fn promote(node: &Node, member: Id, time: Time) -> Result<MemberListResponse, Status> {
    let (id, now) = find(node, &member, time).await?;
    let address = now.members.addresses.get(&id).filter(|_| now.members.learners.contains(id));
    let address =
        address.ok_or_else(|| Status::failed_precondition("etcdserver: can only promote a learner member"))?;
    change(node, &Goal { joins: Some((id, address.clone())), ..Goal::default() }, time).await
}

/// Makes a member the leader. Unlike in etcd, a follower passes this request to the leader.
pub(crate) async fn lead(node: &Node, member: Id, time: Time) -> Result<Done, Status> {
    let client = &node.shared.running.client;
    let (mut transfers, mut asked) = (Transfers::default(), None::<Instant>);
    loop {
        // A quorum has confirmed the leader of this report. The one that this node knows can be out of date.
        let report = report(node, time).await.map_err(unanswered)?;
        let target = report.configuration.members.voters().iter().find(|voter| member.id == i64::from(voter.0));
        let target = target.ok_or_else(|| Status::failed_precondition("etcdserver: bad leader transferee"))?;
        if report.node == target {
            let mut header = changed(node, &report.configuration, time).await.header;
            node.sign(&mut header);
            return Ok(Done { header: asked.and(header) }); // etcd sends no header if nothing has changed
        } else if time.left().is_zero() {
            return Err(status(Error::TimedOut));
        }
        // A follower passes the request on inside its process, where the leader does not check whether the target can
        // vote.
        if report.alive.contains(target)
            && asked.is_none_or(|asked| AGAIN <= asked.elapsed())
            && let Ok(leader) = client.status(report.node).await
            && leader.leads
        {
            if !transfers.may_ask(leader.ballot) {
                return Err(Status::unavailable("etcdserver: leader changed"));
            }
            drop(node.ask(Ask::Transfer(target))); // there is no answer
            asked = Some(Instant::now());
        }
        sleep(PAUSE).await;
    }
}

/// No version of etcd can read the data of these nodes, so none is a valid target.
pub(crate) fn refuse_downgrade(request: &DowngradeRequest) -> Status {
    const CANCEL: i32 = 2;
    match request.action {
        CANCEL => Status::failed_precondition("etcdserver: no inflight downgrade job"),
        _ => Status::invalid_argument("etcdserver: invalid downgrade target version"),
    }
}

async fn change(node: &Node, goal: &Goal, time: Time) -> Result<MemberListResponse, Status> {
    let now = carry_out(node, |now| goal.check(now).and_then(|()| goal.next(now)), time).await.map_err(unanswered)?;
    if goal.leaves == Some(node.shared.running.id) {
        return Ok(MemberListResponse { header: None, members: members(&now, &[]) }); // its process has stopped
    }
    Ok(changed(node, &now, time).await)
}

/// Makes the changes of `plan`. If the time ends while the leader objects, the call is refused for this reason.
async fn carry_out(
    node: &Node,
    mut plan: impl FnMut(&Configuration) -> Result<Option<Members>, Objection>,
    time: Time,
) -> Result<Configuration, ChangeError> {
    report(node, time).await?;
    // Each round reports `None`, and then its objection. So the last two reports have that of the last whole round.
    let mut last = [None, None];
    let watch = |_: &_, why: Option<&Objection>| last = [last[1].take(), why.cloned()];
    let reached = node.shared.running.client.change_members_by(|now| time.allow(plan(now)?), time.left(), watch).await;
    match (reached, last) {
        (Err(ChangeError::Unanswered(_)), [Some(objection), _]) => Err(ChangeError::Refused(objection)),
        (reached, _) => reached.map(|report| report.configuration),
    }
}

/// The answer after a change that was made, so it cannot be an error. If there is time, this node first applies the
/// change, so that it lists the new members from now on, and copies the roles, which it would otherwise do a moment
/// later.
async fn changed(node: &Node, now: &Configuration, time: Time) -> MemberListResponse {
    let _ = timeout(time.to_answer(), async { node.catch_up().await.and(roles::copy_roles(node).await) }).await;
    let published = published(node).await.unwrap_or_default();
    MemberListResponse { members: members(now, &published.members), ..published }
}

/// What the leader knows. The call waits for a leader as long as its own client does.
async fn report(node: &Node, time: Time) -> Result<Report, ChangeError> {
    loop {
        match node.shared.running.client.members().await {
            Err(ChangeError::Unanswered(_)) if !time.left().is_zero() => sleep(PAUSE).await,
            report => return report,
        }
    }
}

/// The node with this ID, and the members as the leader knows them.
async fn find(node: &Node, member: &Id, time: Time) -> Result<(NodeId, Configuration), Status> {
    let now = report(node, time).await.map_err(unanswered)?.configuration;
    let id = now.members.nodes().iter().find(|id| member.id == i64::from(id.0));
    Ok((id.ok_or_else(|| Status::not_found("etcdserver: member not found"))?, now))
}

async fn configuration(node: &Node) -> Result<Configuration, Status> {
    let Reply::Members(report) = node.ask(Ask::Members).await? else { return Err(status(Error::Unreadable)) };
    Ok(report.configuration)
}

async fn published(node: &Node) -> Result<MemberListResponse, Status> {
    node.call(Call::Published(Empty {})).await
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
        Some(Objection::NoIdLeft) => return Status::resource_exhausted(NO_ID),
        Some(Objection::Address(..)) => "etcdserver: Peer URLs already exists".into(),
        Some(Objection::Behind(_)) => {
            "etcdserver: can only promote a learner member which is in sync with leader".into()
        }
        Some(Objection::NoQuorum(_) | Objection::NoElection(_)) => {
            "etcdserver: re-configuration failed due to not enough started members".into()
        }
        Some(Objection::Unreachable { from, to, address, why, found }) => format!(
            "{from} cannot reach {to} at {address}: {why}. If the address is wrong, run `etcdctl member update {:x} \
             --peer-urls http://{}`",
            to.0,
            found.as_deref().unwrap_or("HOST:PORT")
        ),
        Some(other) => other.to_string(),
    })
}

const NO_ID: &str = "all member IDs have been used. Save the store with `etcdctl snapshot save store.backup` and \
    restore it into a new cluster";
/// The pause before a request to hand over is repeated.
const AGAIN: Duration = Duration::from_millis(500);
