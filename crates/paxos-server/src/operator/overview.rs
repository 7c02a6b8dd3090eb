//! Which members of a running cluster can vote now, for the commands of an operator.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use paxos_host::readiness::overview;
use paxos_kv::{Ask, Inspection, Reply, client::Config};
use paxos_node::ClientError;
use paxos_process::{NodeId, NodeSet};

use crate::{
    operator::{
        inspect::{Inspected, SLOW_NODE, ask, leader, measure, resolved},
        readiness::{Obstacle, Readiness},
    },
    os::threads::each,
};

/// What the nodes of a cluster say about their votes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Overview {
    /// The answer of each node that runs.
    pub nodes: BTreeMap<NodeId, Readiness>,
    /// The leader, if it has a quorum.
    pub leader: Option<NodeId>,
}

impl Overview {
    /// Asks the nodes that have answered in `inspected`. The leader measures its followers meanwhile. This usually
    /// takes one heartbeat, and some seconds if a follower has just fallen behind.
    ///
    /// # Panics
    ///
    /// If `config` does not contain one of these nodes.
    #[must_use]
    pub fn of(config: &Config, inspected: &Inspected) -> Self {
        let ask = |node: NodeId| {
            let found = inspected[&node].as_ref().ok()?;
            match measure(config, node, |_| !found.status.leaderless, Instant::now() + config.deadline) {
                Err(ClientError::Dismissed(_)) => Some((node, guess(config, node, found))),
                answer => Some((node, answer.ok()?)),
            }
        };
        let first = leader(inspected);
        let mut nodes: BTreeMap<_, _> =
            each(inspected.keys().copied().collect(), ask).into_values().flatten().collect();
        if let Some(leader) = first.and_then(|leader| nodes.get(&leader).cloned()) {
            // A follower may have caught up while the leader has measured it.
            let view = |it: &Readiness| (it.obstacle, it.applied, it.connected.with(it.node));
            let late = nodes.values().filter(|it| view(it) != view(&leader)).map(|it| it.node).collect();
            nodes.extend(each(late, ask).into_values().flatten());
            nodes.values_mut().for_each(|node| node.add_verdict_of(&leader));
        }
        Self { leader: overview::leader(&nodes, first), nodes }
    }

    /// Why `node` cannot vote now. Of two followers without a connection, only one counts, because they are no help to
    /// each other when the leader fails.
    #[must_use]
    pub fn obstacle(&self, node: NodeId) -> Option<Obstacle> {
        overview::obstacle(&self.nodes, self.leader, node)
    }

    /// Those of `nodes` that can vote now.
    #[must_use]
    pub fn can_vote(&self, nodes: NodeSet) -> NodeSet {
        nodes.iter().filter(|node| self.obstacle(*node).is_none()).collect()
    }
}

/// Asks one node what it knows, and how old this may be.
///
/// # Errors
///
/// If the node refuses the connection, or does not answer in time.
///
/// # Panics
///
/// If `config` does not contain the node.
pub fn readiness(config: &Config, node: NodeId, deadline: Instant) -> Result<Readiness, ClientError> {
    match measure(config, node, |_| false, deadline) {
        Err(error @ ClientError::Dismissed(_)) => match ask(config, node, &Ask::Inspect, deadline)? {
            Reply::Inspected(found) => Ok(guess(config, node, &found)),
            _ => Err(error),
        },
        Ok(mut own) => {
            of_leader(config, &own, deadline.min(Instant::now() + MOMENT))
                .iter()
                .for_each(|leader| own.add_verdict_of(leader));
            Ok(own)
        }
        Err(error) => Err(error),
    }
}

/// The readiness of the leader that `own` follows.
fn of_leader(config: &Config, own: &Readiness, deadline: Instant) -> Option<Readiness> {
    let leader = own.leader.filter(|_| !own.leads() && own.obstacle.is_none())?;
    let mut config = config.clone();
    if !config.nodes.contains_key(&leader) {
        let now = own.members.as_ref()?;
        config.nodes = Some(resolved(now, now.nodes().without(leader), deadline)).filter(|nodes| !nodes.is_empty())?;
    }
    measure(&config, leader, |_| false, deadline).ok()
}

/// An older program measures no times, so its status must do.
fn guess(config: &Config, node: NodeId, Inspection { status, peers, .. }: &Inspection) -> Readiness {
    let ask = |asked| ask(config, node, &asked, Instant::now() + SLOW_NODE);
    let obstacle = if matches!(ask(Ask::Recovery), Ok(Reply::Recovery { goes_on: true })) {
        Some(Obstacle::Recovers)
    } else if status.leader.is_none() && !status.leaderless {
        Some(Obstacle::NoLeader)
    } else {
        matches!(ask(Ask::Status), Ok(Reply::Status(later)) if later.applied < status.chosen)
            .then_some(Obstacle::Behind)
    };
    let mut guess = Readiness::unmeasured(node);
    guess.leader = status.leader;
    guess.obstacle = obstacle;
    guess.applied = status.applied;
    guess.connected = peers.iter().filter(|peer| peer.connected).map(|peer| peer.node).collect();
    guess
}

/// How long a request about one node waits for the opinion of its leader.
const MOMENT: Duration = Duration::from_millis(250);
