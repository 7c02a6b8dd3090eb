//! Finds the nodes of a running cluster, asks them for their state, and changes the leader.

mod transfer;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

pub(crate) use paxos_host::belief::SLOW_NODE;
use paxos_host::belief::{NEAR_NODE, tool};
use paxos_kv::{Ask, Reply, client::Config, members::Configuration};
use paxos_node::{Address, ClientError};
use paxos_process::{NodeId, NodeSet};
use serde::de::DeserializeOwned;

pub use self::transfer::{TransferError, Transfers, transfer};
use crate::{
    Inspection,
    operator::{
        readiness::{Obstacle, Readiness, is_settled},
        survey::bind,
        wire::{Question, Strays, WireAsk, unpack},
    },
    os::threads::each,
};

/// The client of an operator. It can connect to a node that accepts no more clients, and sends only requests about this
/// node.
pub type Operator = paxos_node::Client<Ask, Reply>;

/// The state of each node of a cluster, or the reason why the node gave no answer.
pub type Inspected = BTreeMap<NodeId, Result<Inspection, ClientError>>;

/// Sends one node a request about this node: for its state, or to hand over leadership. A node refuses other requests
/// from an operator.
///
/// # Errors
///
/// If the node refuses the connection, or does not answer in time.
///
/// # Panics
///
/// If `config` does not contain the node.
pub fn ask(config: &Config, node: NodeId, asked: &Ask, deadline: Instant) -> Result<Reply, ClientError> {
    connect(config, node, deadline)?.ask(&asked.clone().into(), deadline)
}

pub(crate) fn connect(
    config: &Config,
    node: NodeId,
    deadline: Instant,
) -> Result<paxos_node::Client<WireAsk, Reply>, ClientError> {
    let at = |address| {
        let operator = paxos_node::Client::operate(address, &config.cluster, config.key.as_ref(), deadline)?;
        if operator.node() != node {
            return Err(ClientError::Unsent(format!("expected {node} at {address}, but found {}", operator.node())));
        }
        Ok(operator)
    };
    Address::follow(config.nodes[&node], deadline, at)
}

/// Asks one node a question, like [`ask`]. `T` is the type of its answer. If the program of the node is too old for the
/// question, the error is [`ClientError::Dismissed`].
pub(crate) fn question<T: DeserializeOwned>(
    config: &Config,
    node: NodeId,
    question: Question,
    deadline: Instant,
) -> Result<T, ClientError> {
    unpack(&connect(config, node, deadline)?.ask(&WireAsk::from(question), deadline)?)
}

/// Asks one node for its readiness. A leader is asked again until its verdicts on the `awaited` followers are settled.
pub(crate) fn measure(
    config: &Config,
    node: NodeId,
    awaited: impl Fn(NodeId) -> bool,
    deadline: Instant,
) -> Result<Readiness, ClientError> {
    let mut operator = connect(config, node, deadline)?;
    let begin = Instant::now();
    let mut ask = || unpack::<Readiness>(&operator.ask(&Question::Readiness.into(), deadline)?);
    let mut ago = Duration::ZERO;
    let mut answer = ask()?;
    loop {
        let open = answer.followers.iter_mut().filter(|(node, verdict)| awaited(**node) && !is_settled(**verdict, ago));
        let open: Vec<_> = open.collect();
        if open.is_empty() {
            return Ok(answer);
        }
        thread::sleep(BETWEEN_LOOKS);
        ago = begin.elapsed();
        match ask() {
            Ok(next) => answer = next,
            Err(ClientError::TimedOut) => {
                open.into_iter().for_each(|(_, verdict)| *verdict = Err(Obstacle::Unmeasured));
                return Ok(answer);
            }
            Err(error) => return Err(error),
        }
    }
}

/// Sends the same request to all these nodes at the same time. Waits for the answers until `deadline`, but at most one
/// second, or up to six if [`Config::attempt`] is longer.
pub fn ask_all(
    config: &Config,
    nodes: impl IntoIterator<Item = NodeId>,
    asked: &Ask,
    deadline: Instant,
) -> BTreeMap<NodeId, Result<Reply, ClientError>> {
    ask_until(config, nodes.into_iter().collect(), asked, deadline.min(Instant::now() + patience(config)))
}

fn ask_until(
    config: &Config,
    nodes: NodeSet,
    asked: &Ask,
    deadline: Instant,
) -> BTreeMap<NodeId, Result<Reply, ClientError>> {
    each(nodes, |node| ask(config, node, asked, deadline))
}

/// Asks all nodes for their state. Waits for the answers until `deadline`, but no longer than [`ask_all`].
pub fn inspect(config: &Config, deadline: Instant) -> Inspected {
    inspect_until(config, config.nodes.keys().copied().collect(), deadline.min(Instant::now() + patience(config)))
}

/// The same as [`inspect`]. But if this finds no leader, slow nodes get a second and longer chance.
pub fn inspect_patiently(config: &Config, deadline: Instant) -> Inspected {
    let mut inspected = inspect(config, deadline);
    let is_slow = |node: &NodeId| {
        inspected[node].as_ref().is_err_and(|error| match error {
            ClientError::Unreachable(error) => error.kind() == std::io::ErrorKind::TimedOut,
            error => matches!(error, ClientError::TimedOut),
        })
    };
    if leader(&inspected).is_none() && !is_leaderless(&inspected) {
        let slow = config.nodes.keys().copied().filter(is_slow).collect();
        // The caller has further requests.
        let time = SLOW_NODE.min(deadline.saturating_duration_since(Instant::now()) * 2 / 3);
        inspected.extend(inspect_until(config, slow, Instant::now() + time));
    }
    inspected
}

fn inspect_until(config: &Config, nodes: NodeSet, deadline: Instant) -> Inspected {
    let answers = ask_until(config, nodes, &Ask::Inspect, deadline).into_iter();
    let inspection = |reply| match reply {
        Reply::Inspected(inspection) => Ok(*inspection),
        _ => Err(ClientError::Misunderstood("unexpected response".into())),
    };
    answers.map(|(node, answer)| (node, answer.and_then(inspection))).collect()
}

fn unanswered(errors: BTreeMap<NodeId, ClientError>) -> Inspected {
    errors.into_iter().map(|(node, error)| (node, Err(error))).collect()
}

/// Finds all nodes of a cluster, and asks them for their state like [`inspect`]. One running node in `config` is
/// enough: it names the members, and these name newer ones if it has missed changes. Afterwards, `config` and the
/// result have all members, and not the removed nodes. Returns the newest members that a node knows, or `None` if none
/// can tell.
///
/// If nodes of several clusters answer, only the cluster with more than half of the answers counts. Afterwards, all
/// connections with `config` refuse the nodes of other clusters.
pub fn inspect_members(config: &mut Config, deadline: Instant) -> (Inspected, Option<Configuration>) {
    if let Err(errors) = bind(config, deadline) {
        return (unanswered(errors), None);
    }
    let (mut inspected, mut answers) = thread::scope(|scope| {
        let members = scope.spawn(|| ask_all(config, config.nodes.keys().copied(), &Ask::Members, deadline));
        (inspect_patiently(config, deadline), members.join().expect("asking does not panic"))
    });
    answers.retain(|_, answer| matches!(answer, Ok(_) | Err(ClientError::Dismissed(_))));
    let mut newest = None;
    loop {
        let unasked = running(&inspected).difference(answers.keys().copied().collect());
        answers.extend(ask_until(config, unasked, &Ask::Members, deadline.min(Instant::now() + SLOW_NODE)));
        let reported = answers.values().filter_map(|answer| match answer {
            Ok(Reply::Members(report)) => Some(report.configuration.clone()),
            _ => None,
        });
        // Of equal ones, the last counts. So the search ends when no node knows a later change.
        let now = tool::newest(reported.chain(newest.clone()));
        let Some(now) = now.filter(|now| newest.as_ref() != Some(now)) else { return (inspected, newest) };
        inspect_others(config, &mut inspected, &now, deadline);
        config.nodes.retain(|node, _| !now.may_stop().contains(*node));
        inspected.retain(|node, _| config.nodes.contains_key(node));
        newest = Some(now);
    }
}

/// Asks the members that have not answered yet at their addresses in `now`, and adds them to `config` and `inspected`.
/// A node of another cluster counts as one that refuses the connection.
pub fn inspect_others(config: &mut Config, inspected: &mut Inspected, now: &Configuration, deadline: Instant) {
    let mut others = resolved(now, running(inspected), deadline);
    others.retain(|node, address| config.nodes.get(node) != Some(address));
    if others.is_empty() || bind(config, deadline).is_err() {
        return;
    }
    let new = Config { nodes: others, ..config.clone() };
    // The leader can be farther away than the nodes that have answered.
    let has_leader = leader(inspected).is_some();
    for (node, found) in if has_leader { inspect(&new, deadline) } else { inspect_patiently(&new, deadline) } {
        if tool::adopt(&mut config.nodes, node, new.nodes[&node], found.is_ok()) {
            inspected.insert(node, found);
        }
    }
}

/// The nodes that have answered.
pub(crate) fn running(inspected: &Inspected) -> NodeSet {
    inspected.iter().filter(|(_, found)| found.is_ok()).map(|(node, _)| *node).collect()
}

/// The members that do not answer at their address, each with the address at which an inspected node has found it.
pub fn strays(config: &Config, inspected: &Inspected, deadline: Instant) -> BTreeMap<NodeId, String> {
    let until = deadline.min(Instant::now() + patience(config));
    let of = |node| {
        // An earlier version has no run, and would log the question as an error.
        let mut operator = connect(config, node, until).ok().filter(|it| it.fingerprint().run().is_some())?;
        unpack::<Strays>(&operator.ask(&Question::Strays.into(), until).ok()?).ok()
    };
    each(running(inspected), of).into_values().flatten().flatten().collect()
}

/// The addresses of the nodes of `now`, except those of the `known` ones. A name that cannot be resolved within a
/// second is left out.
pub fn resolved(now: &Configuration, known: NodeSet, deadline: Instant) -> BTreeMap<NodeId, SocketAddr> {
    let until = deadline.min(Instant::now() + NEAR_NODE);
    let resolve = |node| {
        let address: Address = now.members.addresses.get(&node)?.parse().ok()?;
        Some((node, *address.resolve(until).ok()?.first()?))
    };
    now.nodes().difference(known).iter().filter_map(resolve).collect()
}

/// Returns the node that reports that it leads. If several nodes do, this is the node with the highest ballot.
pub fn leader(inspected: &Inspected) -> Option<NodeId> {
    let leads = inspected.iter().filter_map(|(node, found)| {
        let status = found.as_ref().ok()?.status;
        status.leads.then_some((status.ballot, *node))
    });
    tool::leader(leads)
}

/// If no node has reported that it leads, but a node follows a leader that has not answered: a sentence about this. A
/// tool that cannot reach the leader must not report that there is none.
#[doc(hidden)]
#[must_use]
pub fn silent_leader(inspected: &Inspected) -> Option<String> {
    let followed = inspected.iter().filter_map(|(node, found)| Some((*node, found.as_ref().ok()?.status.leader?)));
    let mut silent = followed.filter(|(_, leader)| inspected.get(leader).is_none_or(Result::is_err));
    let (follower, leader) = silent.next().filter(|_| leader(inspected).is_none())?;
    Some(format!(
        "{follower} follows the leader {leader}, which did not respond to this command. Check that you can reach \
         {leader}. If it has just failed, try again in a moment"
    ))
}

/// Whether more than half of the nodes report that their protocol has no leader.
pub fn is_leaderless(inspected: &Inspected) -> bool {
    let answer = inspected.values().filter(|found| found.as_ref().is_ok_and(|found| found.status.leaderless));
    inspected.len() < 2 * answer.count()
}

/// If all nodes have the same state, returns its digest and the first slot that is not applied.
pub fn same_state(inspected: &Inspected) -> Option<(u64, u64)> {
    let mut states = BTreeSet::new();
    for found in inspected.values() {
        // A store without a log reports the digest 0, so its states cannot be compared.
        let status = found.as_ref().ok().map(|found| found.status).filter(|status| status.digest != 0)?;
        states.insert((status.digest, status.applied.0));
    }
    if states.len() == 1 { states.pop_first() } else { None }
}

/// How long to wait for the answer of one node. The tools raise `attempt` if the nodes are far.
pub(crate) fn patience(config: &Config) -> Duration {
    config.attempt.clamp(NEAR_NODE, SLOW_NODE)
}

/// The pause between two questions about the same followers.
const BETWEEN_LOOKS: Duration = Duration::from_millis(20);
