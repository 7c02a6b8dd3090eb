//! The client's side of a leadership transfer, as used by `paxos kv transfer`.
//!
//! A leader responds to a transfer request only to reject it, so the client repeats the request and polls the nodes
//! until the target leads. Before each request, it fetches the leader's *verdict* on the target, which is either the
//! target's lag or an *obstacle*, the reason why it can't vote.

use std::{
    fmt, thread,
    time::{Duration, Instant},
};

use paxos_host::readiness::Verdict;
use paxos_kv::{Ask, client::Config, members::Configuration};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{
    Inspected, connect, failed_inspections, inspect_patiently, is_leaderless, leader, measure_readiness, node_timeout,
    silent_leader,
};
use crate::operator::{formatting::each_inspected, readiness::Obstacle, survey::bind};

/// Transfers leadership to `node`. Returns the leader that was asked to step down, or `None` if `node` was already the
/// leader.
///
/// # Errors
///
/// Fails immediately if the store's protocol is leaderless, or if the node isn't a voter, is down or is catching up.
/// Also fails if the node doesn't become the leader by the deadline, or if other nodes are
/// [elected instead](Transfers). In these two cases, the node may still be elected later.
///
/// # Panics
///
/// Panics if `config` doesn't contain the node.
pub fn transfer(config: &Config, node: NodeId, deadline: Instant) -> Result<Option<NodeId>, TransferError> {
    let mut previous_leader = None;
    let start = Instant::now();
    let mut inspected = Inspected::new();
    let mut last_obstacle = None;
    let mut election_limit = Transfers::default();
    let config = &mut config.clone();

    let mut is_past_deadline = Instant::now() >= deadline;
    while !is_past_deadline {
        // The final check comes after the last request and gets its own timeout. Without that, no node would have time
        // to respond, and none would appear to lead.
        is_past_deadline = Instant::now() >= deadline;
        let check_deadline = deadline.max(Instant::now() + node_timeout(config));
        inspected = bind(config, check_deadline)
            .map_or_else(failed_inspections, |()| inspect_patiently(config, check_deadline));
        if is_leaderless(&inspected) {
            return Err(TransferError::Leaderless);
        }

        let current_leader = leader(&inspected);
        if current_leader == Some(node) {
            return Ok(previous_leader);
        } else if is_past_deadline {
            break;
        }

        // Give up if the leader reports that the node can't take over.
        let leader_readiness = current_leader
            .and_then(|leader| measure_readiness(config, leader, |follower| follower == node, deadline).ok());
        let verdict = leader_readiness.as_ref().and_then(|readiness| readiness.followers.get(&node).copied());
        // Without a new verdict, keep the previous obstacle.
        last_obstacle = verdict.map_or(last_obstacle, Result::err);
        if let Some(reason) = leader_readiness.and_then(|readiness| non_voter_error(node, &readiness.members?)) {
            return Err(TransferError::Failed { reason, was_requested: previous_leader.is_some() });
        } else if verdict.is_some_and(|verdict| should_give_up(verdict, inspected[&node].is_ok(), start.elapsed())) {
            break;
        }

        // Request the transfer if the leader's verdict is positive or, without a verdict, if the node is responding.
        if let Some(leader) = current_leader
            && verdict.map_or(inspected[&node].is_ok(), |verdict| verdict.is_ok())
        {
            let leader_ballot = inspected[&leader].as_ref().ok().and_then(|inspection| inspection.status.ballot);
            if !election_limit.try_ask(leader_ballot) {
                let hint = "Its disk or network link may be too slow to win an election, or someone else may be \
                            transferring leadership";
                let reason = format!("{node} did not become the leader, because {leader} was elected instead. {hint}");
                return Err(TransferError::Failed { reason, was_requested: previous_leader.is_some() });
            }

            previous_leader = Some(leader);
            // An accepted request gets no response. The short deadline only allows time for the request to arrive.
            let _ = connect(config, leader, deadline)
                .and_then(|mut client| client.ask(&Ask::Transfer(node).into(), Instant::now() + POLL_INTERVAL));
        } else {
            thread::sleep(POLL_INTERVAL);
        }
    }

    // The transfer has failed, so build the error message. It omits the obstacle if the node doesn't respond to this
    // command either, because the message then already says so.
    let obstacle = last_obstacle.filter(|_| !matches!(inspected.get(&node), Some(Err(_))));
    let obstacle_note =
        obstacle.map(|obstacle| format!(". {node} cannot vote now because it {obstacle}")).unwrap_or_default();
    let pending_note = previous_leader
        .map(|leader| {
            format!(
                ". {leader} was asked to transfer leadership, so {node} may still be elected, unless that attempt has \
                 already failed. After a failed attempt, a leader ignores transfers to {node} for 16 election timeouts"
            )
        })
        .unwrap_or_default();
    let outcome = if previous_leader.is_some() {
        format!("{node} has not become the leader")
    } else {
        format!("leadership was not transferred to {node}")
    };
    let reason = format!("{outcome}: {}{obstacle_note}{pending_note}", explain_failure(config, node, &inspected));
    Err(TransferError::Failed { reason, was_requested: previous_leader.is_some() })
}

/// Returns an error message if `node` can't lead because it isn't a voter in `membership`.
fn non_voter_error(node: NodeId, membership: &Configuration) -> Option<String> {
    if membership.members.learners.contains(node) {
        Some(format!("{node} is a learner, and only voters can lead. First run `paxos members promote {}`", node.0))
    } else if !membership.members.voters().contains(node) {
        Some(format!("{node} is no longer a voter, so it cannot lead"))
    } else {
        None
    }
}

/// Whether to abandon the transfer, given the leader's verdict on the target node and the time spent so far. A node
/// that is responding to the caller may have just started, so it gets a grace period to connect to the leader.
fn should_give_up(verdict: Verdict, is_responding: bool, elapsed: Duration) -> bool {
    match verdict {
        Ok(_) | Err(Obstacle::Unmeasured) => false,
        Err(Obstacle::Behind) => true,
        Err(_) => !is_responding || elapsed >= CONNECT_GRACE_PERIOD,
    }
}

/// Explains, as far as possible, why `node` isn't the leader.
fn explain_failure(config: &Config, node: NodeId, inspected: &Inspected) -> String {
    let leader_and_state = leader(inspected).and_then(|id| Some((id, inspected[&id].as_ref().ok()?)));
    match (inspected.get(&node), leader_and_state) {
        (None, _) => "there was no time to ask the nodes".into(),
        (Some(Err(error)), Some(_)) => format!("no response from {}: {error}", config.nodes[&node]),
        (Some(_), None) => {
            let hint = silent_leader(inspected).map(|hint| format!(". {hint}")).unwrap_or_default();
            format!("no leader was found; {}{hint}", each_inspected(inspected))
        }
        (Some(Ok(node_state)), Some((leader, leader_state))) => {
            let node_applied = node_state.status.applied.0;
            let leader_applied = leader_state.status.applied.0;
            format!("{leader} is the leader (applied slots: {leader_applied} on {leader}, {node_applied} on {node})")
        }
    }
}

/// The reason why a leadership transfer failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferError {
    /// The store's protocol is leaderless.
    Leaderless,
    /// The node didn't become the leader in time.
    Failed {
        /// The reason, as far as it is known.
        reason: String,
        /// Whether a leader was asked to step down, in which case the transfer may still take effect.
        was_requested: bool,
    },
}

impl fmt::Display for TransferError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leaderless => {
                f.write_str("cannot transfer leadership: this store has no leader, because every node serves clients")
            }
            Self::Failed { reason, .. } => f.write_str(reason),
        }
    }
}

impl std::error::Error for TransferError {}

/// Limits the number of elections that one caller causes, by tracking the ballots of the leaders that it has asked to
/// transfer leadership.
///
/// A transfer request gets no response, so the caller retries it until the target node leads. If a different node is
/// elected, the caller can't tell whether the election failed or another caller requested a transfer. Without a limit,
/// two callers could keep undoing each other's transfers until their deadlines, and every election stalls the clients.
#[derive(Clone, Debug, Default)]
pub struct Transfers(Vec<Option<Ballot>>);

impl Transfers {
    /// Whether the caller may send a transfer request to the leader with this ballot. If not, the caller must give up.
    pub fn try_ask(&mut self, ballot: Option<Ballot>) -> bool {
        if !self.0.contains(&ballot) && self.0.len() < MAX_ELECTIONS {
            self.0.push(ballot);
        }
        self.0.contains(&ballot)
    }
}

/// The number of elections that a caller may cause, which allows one retry after a failed election. If the old leader
/// was re-elected, it ignores transfer requests until its backoff ends, so the retry needs a deadline beyond that.
const MAX_ELECTIONS: usize = 2;
/// The delay between a transfer request and the next check of which node leads.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a node that has just started gets to connect to its leader.
const CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_waits_only_for_a_node_that_may_have_just_started() {
        // Each verdict is tried with a node that doesn't respond, and with a responding node both at the start and at
        // the end of the grace period.
        let gives_up = |verdict| {
            [(false, 0), (true, 0), (true, 3)]
                .map(|(is_responding, seconds)| should_give_up(verdict, is_responding, Duration::from_secs(seconds)))
        };

        assert_eq!([gives_up(Ok(Duration::ZERO)), gives_up(Err(Obstacle::Unmeasured))], [[false; 3]; 2]);
        assert_eq!(gives_up(Err(Obstacle::Silent)), [true, false, true]);
        assert_eq!(gives_up(Err(Obstacle::Behind)), [true; 3]);
    }

    #[test]
    fn a_caller_retries_a_lost_request_but_causes_at_most_two_elections() {
        let mut transfers = Transfers::default();
        let is_allowed = [1, 1, 1, 2, 2, 3].map(|round| transfers.try_ask(Some(Ballot { round, node: NodeId(1) })));
        assert_eq!(is_allowed, [true, true, true, true, true, false]);
    }
}
