//! Gives each learner the role that it was added with: it is either promoted to a voter or stays a learner.
//!
//! A role can be stored in three ways, in this order of precedence:
//!
//! - Normally, the membership change that adds the member carries its role. See [`Roles`].
//! - If the change can't carry a role, the call that made it stores a [`claim`] afterwards.
//! - Releases up to 0.12.2 store a *flag* under the member's ID. The oldest ones stored nothing else.
//!
//! Claims and flags are both [`Member`] entries that are *published*, which means written to the replicated store. Each
//! node publishes its client URL in the same way.

use std::time::Duration;

use paxos_coordination::{
    Call,
    api::{Done, Id, Member},
};
use paxos_kv::members::{Configuration, Members, Roles};
use paxos_process::{NodeId, NodeSet};
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::{TimeBudget, change_error_status, local_configuration, promote, published_members};
use crate::{node::NodeHandle, status::Status};

/// Publishes this node's client URL, which may have to wait for a quorum. Then promotes learners as they become ready,
/// until the node stops.
pub(crate) async fn publish_and_promote(node: NodeHandle) {
    let id = node.shared.running.id;
    let url = node.shared.running.advertised.clone();

    let publish = async || {
        node.catch_up().await?;

        // After an upgrade, the store may hold flags that an older release has left behind.
        if has_started(id, &published_members(&node).await?.members) {
            clear_unused_flags(&node).await?;
        }
        node.call::<Done>(Call::introduction(id, url.clone())).await
    };
    while publish().await.is_err() {
        sleep(RETRY_INTERVAL).await;
    }

    let mut timeout = INITIAL_PROMOTION_TIMEOUT;
    loop {
        // A promotion takes longer on a slow network, but a short first attempt reports problems early.
        let succeeded = promote_learners(&node, timeout).await.is_ok();
        timeout = if succeeded { INITIAL_PROMOTION_TIMEOUT } else { (2 * timeout).min(MAX_PROMOTION_TIMEOUT) };
        sleep(RETRY_INTERVAL).await;
    }
}

/// Tries to promote every live learner that should vote.
async fn promote_learners(node: &NodeHandle, timeout: Duration) -> Result<(), Status> {
    let own_id = node.shared.running.id;
    let mut result = Ok(());

    for learner in promotable_learners(node).await? {
        let is_alive = learner == own_id
            || node.shared.running.client.members().await.map_err(change_error_status)?.alive.contains(learner);
        if is_alive {
            let budget = TimeBudget::until(Some(Instant::now() + timeout));
            let Err(status) = promote(node, Id { id: learner.0.into() }, budget).await else { continue };

            if learner == own_id && node.status().await?.is_learner {
                warn!(
                    target: "paxos::node", node = %own_id, why = status.message(),
                    "this learner has not been promoted to a voter yet"
                );
            }
            result = Err(status);
        }
    }
    result
}

/// Returns the learners that have started and should vote.
async fn promotable_learners(node: &NodeHandle) -> Result<NodeSet, Status> {
    let members = local_configuration(node).await?.members;
    if members.learners.is_empty() {
        return Ok(NodeSet::EMPTY);
    }

    let published = published_members(node).await?.members;
    let is_promotable = |id: &NodeId| should_vote(*id, &members, &published) && has_started(*id, &published);
    Ok(members.learners.iter().filter(is_promotable).collect())
}

/// Clears the flags that abandoned calls have left on unused IDs. They would otherwise apply to a learner that
/// `paxos members` adds later.
pub(super) async fn clear_unused_flags(node: &NodeHandle) -> Result<(), Status> {
    let published = published_members(node).await?.members;
    for id in unused_flags(&local_configuration(node).await?, &published) {
        node.call::<Done>(Call::Publish(Member { id: id.0.into(), is_learner: true, ..Member::default() })).await?;
    }
    Ok(())
}

/// Stores the role of a member whose membership change couldn't carry it. Returns false if another call got there
/// first, which works because all versions of the store keep the first name that is published for an ID.
pub(super) async fn claim(node: &NodeHandle, member: NodeId, should_vote: bool, call_id: u32) -> Result<bool, Status> {
    let id = CLAIM_ID_OFFSET + u64::from(member.0);
    let name = format!("{} {call_id:x}", if should_vote { VOTE_PREFIX } else { "stay" });
    node.call::<Done>(Call::Publish(Member { id, name: name.clone(), ..Member::default() })).await?;
    Ok(published_members(node).await?.members.iter().any(|claim| claim.id == id && claim.name == name))
}

/// Returns whether a learner should become a voter, according to its role, its claim or, failing those, its flag.
fn should_vote(learner: NodeId, members: &Members, published: &[Member]) -> bool {
    let claim = published.iter().find(|claim| claim.id == CLAIM_ID_OFFSET + u64::from(learner.0));
    let role = Roles::of(members).should_vote(learner).or(claim.map(|claim| claim.name.starts_with(VOTE_PREFIX)));
    role.unwrap_or_else(|| has_vote_flag(learner, published))
}

/// Returns the unused IDs whose flag is set.
fn unused_flags(configuration: &Configuration, published: &[Member]) -> NodeSet {
    configuration.unused().iter().filter(|id| has_vote_flag(*id, published)).collect()
}

/// Returns whether the flag is set for node `id`, which means that the node should vote. The flag is
/// stored, inverted, in the `is_learner` field.
fn has_vote_flag(id: NodeId, published: &[Member]) -> bool {
    published.iter().any(|member| member.id == u64::from(id.0) && !member.is_learner)
}

/// Returns whether a node has ever started, which shows in its published client URL.
fn has_started(id: NodeId, published: &[Member]) -> bool {
    published.iter().any(|member| member.id == u64::from(id.0) && !member.client_urls.is_empty())
}

/// A member's claim is published under the member's ID plus this offset.
const CLAIM_ID_OFFSET: u64 = 1 << 32;
/// A claim's name starts with this text if the member should vote.
const VOTE_PREFIX: &str = "vote";
/// The initial timeout for a promotion. After it, a learner logs why it isn't a voter yet.
const INITIAL_PROMOTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout doubles after each failed attempt, up to this limit.
const MAX_PROMOTION_TIMEOUT: Duration = INITIAL_PROMOTION_TIMEOUT.saturating_mul(12);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flag_applies_only_to_a_member_without_a_role_or_claim() {
        // The change says that n2 should vote and n3 shouldn't. n4 has a claim, n5 only a flag and n6 nothing. n7 has a
        // flag but isn't a member.
        let configuration: Configuration =
            "members 5: n1, learners n2 n3 n4 n5 n6, n0 at roles/vote=2/stay=3/calls=1; since s9".parse().unwrap();
        let flags = [3, 4, 5, 7].map(|id| Member { id, is_learner: false, ..Member::default() });
        let claim = Member { id: CLAIM_ID_OFFSET + 4, name: "stay 1".into(), ..Member::default() };
        let published = [&flags[..], &[claim]].concat();

        let votes = [2, 3, 4, 5, 6].map(|id| should_vote(NodeId(id), &configuration.members, &published));
        assert_eq!(votes, [true, false, false, true, false]);
        assert_eq!(unused_flags(&configuration, &published), NodeSet::only(NodeId(7)));
    }
}
