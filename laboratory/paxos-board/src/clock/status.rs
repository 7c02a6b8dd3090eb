//! Whether the service is up. If it is down: why, and what would end the outage.

use paxos_process::{NodeId, NodeSet};

use super::{HEARTBEAT, Observation};
use crate::{
    Timing,
    reach::Reach,
    words::{joined, list, names},
};

/// The state of the service, in a few sentences.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Status {
    /// `None` if nothing keeps the nodes from choosing a value.
    pub(super) cause: Option<Cause>,
    pub(super) text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    NoQuorum,
    Timeout,
    Election,
}

/// What the timeline knows about an outage that has not ended.
#[derive(Clone, Copy)]
pub(super) struct Down {
    /// Whether a timer has run out at a node that can win, or such a node has begun a ballot.
    pub(super) is_noticed: bool,
    /// Whether a node has begun a needless election in it.
    pub(super) has_needless: bool,
}

impl Status {
    /// `leader` is the leader that can get commands chosen.
    pub(super) fn of(seen: &Observation<'_>, leader: Option<NodeId>, down: Option<Down>) -> Self {
        let reach = &seen.now.reach;
        if let Some(leader) = leader {
            return Self { cause: None, text: led(leader, seen, down.is_some()) };
        }
        if let Some(why) = without_quorum(reach) {
            let result = if seen.has_client { "The service is down" } else { "No new ballot can succeed" };
            return Self { cause: Some(Cause::NoQuorum), text: format!("{result} because {why}. {}", remedy(reach)) };
        }
        let Some(down) = down else { return Self::default() };
        match too_short(seen.timing, down) {
            Some(text) => Self { cause: Some(Cause::Timeout), text },
            None => Self { cause: Some(Cause::Election), text: election(reach, down) },
        }
    }
}

fn led(leader: NodeId, seen: &Observation<'_>, is_down: bool) -> String {
    let reach = &seen.now.reach;
    let behind = seen.behind.intersection(reach.answering(leader)).intersection(reach.voters());
    if reach.quorums.is_none() {
        format!("{leader} is the leader.{}", unknown_quorums(reach))
    } else if is_down {
        format!("{leader} is the leader. The outage will end when its next command is chosen.")
    } else if 1 < reach.sides().len() {
        format!(
            "The service is up only on {leader}'s side. No other side can elect a leader, so clients there must wait."
        )
    } else if !behind.is_empty() {
        let who = list(behind);
        format!("The service is up. {who} must still catch up, which may take several heartbeats from {leader}.")
    } else {
        format!("The service is up: {leader} is the leader and can reach a {}.", reach.quorum())
    }
}

/// What a student can do if the board does not know the quorums, after a space.
fn unknown_quorums(reach: &Reach) -> &'static str {
    if !reach.has_faults() {
        return "";
    }
    " During a membership change, both the old and the new voters may be needed. If clients get no response, restart \
     any crashed nodes and heal any cut links."
}

/// Why no node can win a ballot. `None` if one can.
fn without_quorum(reach: &Reach) -> Option<String> {
    let quorum = reach.quorum();
    if reach.quorums.is_none() || !reach.candidates().is_empty() {
        None
    } else if !reach.is_quorum(reach.running) {
        let disks =
            if reach.lost_disks.is_subset(reach.nodes.difference(reach.running)) { "" } else { " with intact disks" };
        Some(format!("too few nodes are running{disks}: {} is not a {quorum}", reach.count(reach.running)))
    } else if reach.sides().iter().all(|side| !reach.is_quorum(side.intersection(reach.running))) {
        Some(format!("no side of the partition has a {quorum}"))
    } else {
        Some(format!("no node can reach a {quorum} over links that work in both directions"))
    }
}

/// The fewest repairs after which a node can win a ballot again.
fn remedy(reach: &Reach) -> String {
    let fewest = |links: &Reach| {
        let helps = |restarted: &NodeSet| {
            !Reach { running: reach.running.union(*restarted), ..links.clone() }.candidates().is_empty()
        };
        reach.nodes.difference(reach.running).subsets().filter(helps).min_by_key(|nodes| (nodes.len(), *nodes))
    };
    let restart = |nodes| format!("restart {}", list(nodes));
    let healed = Reach { cut: [].into(), ..reach.clone() };
    let Some(after_healing) = fewest(&healed) else {
        return "Restarting nodes won't help, because too many disks have been lost.".to_owned();
    };
    let repair = match (fewest(reach), after_healing.is_empty()) {
        (None, true) => "heal the network".to_owned(),
        (Some(nodes), true) => format!("heal the network or {}", restart(nodes)),
        (Some(nodes), false) => restart(nodes),
        (None, false) => format!("heal the network and {}", restart(after_healing)),
    };
    format!("To recover, {repair}.")
}

/// An election takes two round trips, but a timer is often longer than the timeout. So between one and two round trips,
/// the timeout is the cause only after a needless election.
fn too_short(Timing { timeout, delay }: Timing, down: Down) -> Option<String> {
    let than = if timeout < 2 * delay {
        format!("a round trip of {} ms", 2 * delay)
    } else if timeout < HEARTBEAT {
        format!("the {HEARTBEAT} ms between heartbeats")
    } else if timeout < 4 * delay && down.has_needless {
        format!("the two round trips of an election ({} ms)", 4 * delay)
    } else {
        return None;
    };
    // The page's `timeline.js` looks for "raise the timeout", and then keeps the slider in view.
    Some(format!(
        "The service is down. Elections can fail because the timeout of {timeout} ms is shorter than {than}. \
         To recover, raise the timeout."
    ))
}

fn election(reach: &Reach, down: Down) -> String {
    if reach.quorums.is_none() {
        return format!("The service is down until a node wins an election.{}", unknown_quorums(reach));
    }
    let (candidates, quorum) = (reach.candidates(), reach.quorum());
    let mut text = if down.is_noticed {
        format!("The service is down during the election, which ends when a {quorum} supports one candidate.")
    } else {
        let who = joined(&names(candidates), "or");
        format!("The service is down until {who} wins an election. The failover starts when a timer expires.")
    };
    let side = reach.sides().into_iter().find(|side| !side.intersection(candidates).is_empty()).unwrap_or_default();
    let running = side.intersection(reach.running);
    if running.iter().any(|node| reach.answering(node) != running) {
        text += " Cut links can prevent an election. If it takes too long, heal the network.";
    }
    text
}
