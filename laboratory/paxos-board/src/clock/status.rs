//! Builds the status line, which reports whether the service is up. During an outage, it gives the cause and what would
//! end it.

use paxos_process::{NodeId, NodeSet};

use super::{HEARTBEAT_INTERVAL_MS, Observation};
use crate::{
    Timing,
    connectivity::Connectivity,
    phrases::{join_list, list_nodes, node_names},
};

/// The state of the service, described in a few sentences.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Status {
    /// Why the service is down, or `None` if nothing prevents the nodes from choosing a value.
    pub(super) cause: Option<OutageCause>,
    pub(super) text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OutageCause {
    /// No node can reach a quorum.
    NoQuorum,
    /// The election timeout is too short for the network's delay or the heartbeat interval.
    TimeoutTooShort,
    /// An election can succeed but hasn't yet, or its winner is still taking over the log.
    AwaitingElection,
}

/// What the timeline knows about an outage that hasn't ended yet.
#[derive(Clone, Copy)]
pub(super) struct OngoingOutage {
    /// Whether a node that can win an election has timed out or started a ballot.
    pub(super) is_detected: bool,
    /// Whether a node has started a [needless election](crate::Time::needless) during the outage.
    pub(super) had_needless_election: bool,
}

impl Status {
    /// Determines the status after a command. `leader` is the leader that can get commands chosen, if there is one.
    pub(super) fn new(observation: &Observation<'_>, leader: Option<NodeId>, outage: Option<OngoingOutage>) -> Self {
        let connectivity = &observation.state.connectivity;
        if let Some(leader) = leader {
            return Self { cause: None, text: describe_working_leader(leader, observation, outage.is_some()) };
        }

        if let Some(reason) = explain_missing_quorum(connectivity) {
            let consequence = if observation.has_client {
                "The service is down".to_owned()
            } else {
                format!("No new {} can succeed", observation.ballot_noun)
            };
            return Self {
                cause: Some(OutageCause::NoQuorum),
                text: format!("{consequence} because {reason}. {}", suggest_repair(connectivity)),
            };
        }

        let Some(outage) = outage else { return Self::default() };
        match explain_short_timeout(observation.timing, outage) {
            Some(text) => Self { cause: Some(OutageCause::TimeoutTooShort), text },
            None => Self {
                cause: Some(OutageCause::AwaitingElection),
                text: describe_takeover(observation).unwrap_or_else(|| describe_election(connectivity, outage)),
            },
        }
    }
}

/// Returns the status text for a cluster whose `leader` can get commands chosen.
fn describe_working_leader(leader: NodeId, observation: &Observation<'_>, is_in_outage: bool) -> String {
    let connectivity = &observation.state.connectivity;
    let lagging_voters =
        observation.lagging_nodes.intersection(connectivity.reachable_from(leader)).intersection(connectivity.voters());

    if connectivity.quorums.is_none() {
        format!("{leader} is the leader.{}", unknown_quorums_advice(connectivity))
    } else if is_in_outage {
        format!("{leader} is the leader. The outage will end when it responds to a client's command.")
    } else if connectivity.sides().len() > 1 {
        format!(
            "The service is up only on {leader}'s side. No other side can elect a leader, so clients there must wait."
        )
    } else if !lagging_voters.is_empty() {
        let names = list_nodes(lagging_voters);
        if observation.backs_off_while_unreachable {
            return format!(
                "The service is up. {names} must still catch up, which can take dozens of heartbeats if {leader} has \
                 backed off. Real nodes avoid this delay, as do scripts with “option receipts 1”."
            );
        }
        format!("The service is up. {names} must still catch up, which may take several heartbeats from {leader}.")
    } else {
        format!("The service is up: {leader} is the leader and can reach a {}.", connectivity.quorum_noun())
    }
}

/// Returns general advice, with a leading space, for when the board doesn't know the quorums. It is empty if there are
/// no faults.
fn unknown_quorums_advice(connectivity: &Connectivity) -> &'static str {
    if !connectivity.has_faults() {
        return "";
    }
    " During a membership change, both the old and the new voters may be needed. If clients get no response, restart \
     any crashed nodes and heal any cut links."
}

/// Explains why no node can win a ballot. Returns `None` if one can, or if the quorums are unknown.
fn explain_missing_quorum(connectivity: &Connectivity) -> Option<String> {
    if connectivity.quorums.is_none() || !connectivity.candidates().is_empty() {
        return None;
    }

    let quorum = connectivity.quorum_noun();
    if !connectivity.is_quorum(connectivity.running) {
        let crashed = connectivity.nodes.difference(connectivity.running);
        let qualifier = if connectivity.lost_disks.is_subset(crashed) { "" } else { " with intact disks" };
        let count = connectivity.describe_count(connectivity.running);
        return Some(format!("too few nodes are running{qualifier}: {count} is not a {quorum}"));
    }

    let has_quorum = |side: &NodeSet| connectivity.is_quorum(side.intersection(connectivity.running));
    if connectivity.sides().iter().any(has_quorum) {
        Some(format!("no node can reach a {quorum} over links that work in both directions"))
    } else {
        Some(format!("no side of the partition has a {quorum}"))
    }
}

/// Suggests the smallest repair that would let some node win a ballot again.
fn suggest_repair(connectivity: &Connectivity) -> String {
    let healed_network = Connectivity { cut_links: [].into(), ..connectivity.clone() };
    let Some(restarts_after_healing) = fewest_restarts(&healed_network) else {
        return "Restarting nodes won't help, because too many disks have been lost.".to_owned();
    };

    let restart = |nodes| format!("restart {}", list_nodes(nodes));
    let is_healing_enough = restarts_after_healing.is_empty();
    let repair = match (fewest_restarts(connectivity), is_healing_enough) {
        (None, true) => "heal the network".to_owned(),
        (Some(nodes), true) => format!("heal the network or {}", restart(nodes)),
        (Some(nodes), false) => restart(nodes),
        (None, false) => format!("heal the network and {}", restart(restarts_after_healing)),
    };
    format!("To recover, {repair}.")
}

/// Returns the smallest set of crashed nodes whose restart would let some node win a ballot, without healing any link.
fn fewest_restarts(connectivity: &Connectivity) -> Option<NodeSet> {
    let restores_quorum = |restarted: &NodeSet| {
        let repaired = Connectivity { running: connectivity.running.union(*restarted), ..connectivity.clone() };
        !repaired.candidates().is_empty()
    };

    let crashed = connectivity.nodes.difference(connectivity.running);
    crashed.subsets().filter(restores_quorum).min_by_key(|nodes| (nodes.len(), *nodes))
}

/// Returns a status text that blames the election timeout, if it is too short.
///
/// An election takes two round trips, but a randomised timer often runs longer than the minimum timeout. A timeout of
/// between one and two round trips is therefore blamed only after a needless election.
fn explain_short_timeout(Timing { timeout, delay }: Timing, outage: OngoingOutage) -> Option<String> {
    let round_trip = 2 * delay;
    let election_time = 2 * round_trip;
    let lower_bound = if timeout < round_trip {
        format!("a round trip of {round_trip} ms")
    } else if timeout < HEARTBEAT_INTERVAL_MS {
        format!("the {HEARTBEAT_INTERVAL_MS} ms between heartbeats")
    } else if timeout < election_time && outage.had_needless_election {
        format!("the two round trips of an election ({election_time} ms)")
    } else {
        return None;
    };

    // The page's `timeline.js` searches for "raise the timeout" to decide whether to keep the timeout slider in view.
    Some(format!(
        "The service is down. Elections can fail because the timeout of {timeout} ms is shorter than {lower_bound}. \
         To recover, raise the timeout."
    ))
}

/// Returns the status text if the newest leader can reach a quorum but is still taking over the log.
fn describe_takeover(observation: &Observation<'_>) -> Option<String> {
    let connectivity = &observation.state.connectivity;
    let leader = observation.state.leaders.last()?;
    if leader.is_serving || !connectivity.can_choose(leader.node) {
        return None;
    }

    let advice = if connectivity.quorums.is_none() { unknown_quorums_advice(connectivity) } else { "" };
    Some(format!("The service is down until the new leader {} has taken over the log.{advice}", leader.node))
}

/// Returns the status text for an outage that an election will end.
fn describe_election(connectivity: &Connectivity, outage: OngoingOutage) -> String {
    if connectivity.quorums.is_none() {
        return format!("The service is down until a node wins an election.{}", unknown_quorums_advice(connectivity));
    }

    let candidates = connectivity.candidates();
    let quorum = connectivity.quorum_noun();
    let mut text = if outage.is_detected {
        format!("The service is down during the election, which ends when a {quorum} supports one candidate.")
    } else {
        let names = join_list(&node_names(candidates), "or");
        format!("The service is down until {names} wins an election. The failover starts when a timer expires.")
    };

    // Warn if some links are cut within the candidates' side.
    let has_candidate = |side: &NodeSet| !side.intersection(candidates).is_empty();
    let side = connectivity.sides().into_iter().find(has_candidate).unwrap_or_default();
    let running = side.intersection(connectivity.running);
    if running.iter().any(|node| connectivity.reachable_from(node) != running) {
        text += " Cut links can prevent an election. If it takes too long, heal the network.";
    }
    text
}
