//! Gives each learner the role that it was added with.
//!
//! The change that adds a member carries its role: see [`Roles`]. Earlier versions store a flag by the ID, before their
//! change. This flag counts only for a member without a role of its own. It gets a copy of each role, because these
//! versions read nothing else, and because their leaders do not carry the roles into the next change. If a change
//! cannot carry a role, its call stores a [`claim`] afterwards.

use std::time::Duration;

use paxos_coordination::{
    Call,
    api::{Done, Id, Member},
};
use paxos_kv::members::{Configuration, Members, Roles};
use paxos_process::{NodeId, NodeSet};
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::{Time, configuration, promote, published, unanswered};
use crate::{
    node::Node,
    status::{Cause, Status},
};

/// Publishes where this node serves clients, which can take until there is a quorum. Then looks after the learners,
/// until the node stops.
pub(crate) async fn introduce(node: Node) {
    let (id, url) = (node.shared.running.id, node.shared.running.advertised.clone());
    let introduce = async || {
        // A restore can load a large value only when all nodes are introduced.
        node.catch_up().await.or_else(|refusal| if refusal.has(Cause::Restoring) { Ok(()) } else { Err(refusal) })?;
        // If an update restarts each node, the last one finds all flags that earlier versions have left.
        if has_run(id, &published(&node).await?.members) {
            clear_unused_flags(&node).await?;
        }
        node.call::<Done>(Call::introduction(id, url.clone())).await
    };
    while introduce().await.is_err() {
        sleep(BETWEEN_LOOKS).await;
    }
    let mut time = PROMOTION;
    loop {
        // On a slow network, a promotion needs more time. But a short first attempt reports an obstacle soon.
        time = if promote_learners(&node, time).await.is_ok() { PROMOTION } else { (2 * time).min(12 * PROMOTION) };
        sleep(BETWEEN_LOOKS).await;
    }
}

/// Each node does this, because a learner with an earlier version looks only once whether it should vote.
async fn promote_learners(node: &Node, time: Duration) -> Result<(), Status> {
    let (own, mut result) = (node.shared.running.id, Ok(()));
    for learner in copy_roles(node).await? {
        if learner == own || node.shared.running.client.members().await.map_err(unanswered)?.alive.contains(learner) {
            let promoted = promote(node, Id { id: learner.0.into() }, Time::until(Some(Instant::now() + time))).await;
            let Err(status) = promoted else { continue };
            if learner == own && node.status().await?.is_learner {
                warn!(
                    target: "paxos::node", node = %own, why = status.message(),
                    "this learner has not been promoted to a voter yet"
                );
            }
            result = Err(status);
        }
    }
    result
}

/// Corrects the flags of the learners. Returns those learners that have started, and should vote.
pub(super) async fn copy_roles(node: &Node) -> Result<NodeSet, Status> {
    let (now, mut due) = (configuration(node).await?.members, NodeSet::EMPTY);
    if now.learners.is_empty() {
        return Ok(due);
    }
    let published = published(node).await?.members;
    for learner in now.learners {
        let should_vote = should_vote(learner, &now, &published);
        if should_vote != flag(learner, &published) {
            set_flag(node, learner, should_vote).await?;
        }
        if should_vote && has_run(learner, &published) {
            due.insert(learner);
        }
    }
    Ok(due)
}

/// Takes back the flags of abandoned calls, which would count for a learner that `paxos members` adds.
pub(super) async fn clear_unused_flags(node: &Node) -> Result<(), Status> {
    let published = published(node).await?.members;
    for id in unused_flags(&configuration(node).await?, &published) {
        set_flag(node, id, false).await?;
    }
    Ok(())
}

/// Stores the role of a member whose change could not carry it. Returns false if another call has done this before: the
/// store keeps the first name that is published for an ID, in all versions.
pub(super) async fn claim(node: &Node, member: NodeId, should_vote: bool, call: u32) -> Result<bool, Status> {
    let (id, name) = (CLAIMS + u64::from(member.0), format!("{} {call:x}", if should_vote { VOTE } else { "stay" }));
    node.call::<Done>(Call::Publish(Member { id, name: name.clone(), ..Member::default() })).await?;
    Ok(published(node).await?.members.iter().any(|claim| claim.id == id && claim.name == name))
}

async fn set_flag(node: &Node, id: NodeId, should_vote: bool) -> Result<Done, Status> {
    node.call(Call::Publish(Member { id: id.0.into(), is_learner: !should_vote, ..Member::default() })).await
}

fn should_vote(learner: NodeId, now: &Members, published: &[Member]) -> bool {
    let claim = published.iter().find(|claim| claim.id == CLAIMS + u64::from(learner.0));
    let own = Roles::of(now).should_vote(learner).or(claim.map(|claim| claim.name.starts_with(VOTE)));
    own.unwrap_or_else(|| flag(learner, published))
}

fn unused_flags(now: &Configuration, published: &[Member]) -> NodeSet {
    now.unused().iter().filter(|id| flag(*id, published)).collect()
}

/// Whether the flag says that this node should vote.
fn flag(id: NodeId, published: &[Member]) -> bool {
    published.iter().any(|member| member.id == u64::from(id.0) && !member.is_learner)
}

fn has_run(id: NodeId, published: &[Member]) -> bool {
    published.iter().any(|member| member.id == u64::from(id.0) && !member.client_urls.is_empty())
}

/// The claim for a member is published with its ID plus this number.
const CLAIMS: u64 = 1 << 32;
const VOTE: &str = "vote";
/// After this time, a learner logs why it has no vote yet.
const PROMOTION: Duration = Duration::from_secs(5);
const BETWEEN_LOOKS: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_counts_only_for_a_member_without_a_role_of_its_own() {
        let now: Configuration =
            "members 5: n1, learners n2 n3 n4 n5 n6, n0 at roles/vote=2/stay=3/calls=1; since s9".parse().unwrap();
        let flags = [3, 4, 5, 7].map(|id| Member { id, is_learner: false, ..Member::default() });
        let claim = Member { id: CLAIMS + 4, name: "stay 1".into(), ..Member::default() };
        let published = [&flags[..], &[claim]].concat();
        let votes = [2, 3, 4, 5, 6].map(|id| should_vote(NodeId(id), &now.members, &published));
        assert_eq!(votes, [true, false, false, true, false]);
        assert_eq!(unused_flags(&now, &published), NodeSet::only(NodeId(7)));
    }
}
