//! Whether the service is up. If it is down: why, and what would end the outage.

use paxos_process::{NodeId, NodeSet};

use super::{HEARTBEAT, Observation, Timing};
use crate::{
    reach::Reach,
    words::{joined, names},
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
    /// Whether a timer has run out at a node that can win.
    pub(super) is_noticed: bool,
    /// Whether a node has begun a needless election in it.
    pub(super) has_needless: bool,
}

impl Status {
    /// `leader` is the leader that can get commands chosen.
    pub(super) fn of(seen: &Observation<'_>, leader: Option<NodeId>, down: Option<Down>) -> Self {
        let reach = &seen.now.reach;
        if let Some(leader) = leader {
            return Self { cause: None, text: led(leader, reach, down.is_some()) };
        }
        if let Some(why) = without_quorum(reach) {
            let result = if seen.has_client { "The service is down" } else { "No new ballot can succeed" };
            return Self { cause: Some(Cause::NoQuorum), text: format!("{result}, because {why}. {}", remedy(reach)) };
        }
        let Some(down) = down else { return Self::default() };
        match too_short(seen.timing, down) {
            Some(text) => Self { cause: Some(Cause::Timeout), text },
            None => Self { cause: Some(Cause::Election), text: election(seen, down) },
        }
    }
}

fn led(leader: NodeId, reach: &Reach, is_down: bool) -> String {
    if is_down {
        return format!("{leader} leads. The outage ends when it gets the next command chosen.");
    }
    if reach.sides().len() == 1 {
        return format!("The service is up: {leader} leads, and reaches a {}.", reach.quorum());
    }
    let quorum = reach.quorum();
    format!(
        "The service is up only on the side of {leader}. A side without a {quorum} must wait until the network heals."
    )
}

/// Why no node can win a ballot. `None` if one can.
fn without_quorum(reach: &Reach) -> Option<String> {
    let quorum = reach.quorum();
    if reach.quorums.is_none() || !reach.candidates().is_empty() {
        None
    } else if !reach.is_quorum(reach.running) {
        Some(format!("too few nodes run: {} is no {quorum}", reach.count(reach.running)))
    } else if reach.sides().iter().all(|side| !reach.is_quorum(side.intersection(reach.running))) {
        Some(format!("no side has a {quorum}"))
    } else {
        Some(format!("no node reaches a {quorum} over links that work in both directions"))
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
    let restart = |nodes| format!("restart {}", joined(&names(nodes), "and"));
    let healed = Reach { cut: [].into(), ..reach.clone() };
    let repair = match (fewest(reach), fewest(&healed).filter(|nodes| !nodes.is_empty())) {
        (None, None) => "heal the network".to_owned(),
        (Some(nodes), None) => format!("heal the network, or {}", restart(nodes)),
        (Some(nodes), Some(_)) => restart(nodes),
        (None, Some(nodes)) => format!("heal the network and {}", restart(nodes)),
    };
    format!("To end this, {repair}.")
}

/// An election takes two round trips, but a timer is often longer than the timeout. So between one and two round trips, the
/// timeout is the cause only after a needless election.
fn too_short(Timing { timeout, delay }: Timing, down: Down) -> Option<String> {
    let than = if timeout < 2 * delay {
        format!("a round trip of {} ms", 2 * delay)
    } else if timeout < HEARTBEAT {
        format!("the {HEARTBEAT} ms between two heartbeats")
    } else if timeout < 4 * delay && down.has_needless {
        format!("the two round trips of an election, {} ms", 4 * delay)
    } else {
        return None;
    };
    Some(format!(
        "The service is down, and elections can fail, because the timeout of {timeout} ms is shorter than {than}. \
         To end this, raise the timeout."
    ))
}

fn election(seen: &Observation<'_>, down: Down) -> String {
    let reach = &seen.now.reach;
    let (candidates, quorum) = (reach.candidates(), reach.quorum());
    let mut text = if down.is_noticed {
        format!("The service is down while an election goes on. It ends when a {quorum} supports one candidate.")
    } else {
        let who = joined(&names(candidates), "or");
        format!("The service is down until {who} wins an election, which begins when a timer runs out.")
    };
    let side = reach.sides().into_iter().find(|side| !side.intersection(candidates).is_empty()).unwrap_or_default();
    let running = side.intersection(reach.running);
    let lost = seen.lost_disks.intersection(running);
    if running.iter().any(|node| reach.answering(node) != running) {
        text += " Cut links can prevent this. If it takes long, heal the network.";
    } else if !lost.is_empty() && !reach.is_quorum(running.difference(lost)) {
        text += " A node without its disk must first recover. If it takes long, let it reach all other nodes.";
    }
    text
}
