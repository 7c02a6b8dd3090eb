//! Discovers the nodes of a running cluster, queries their state, and transfers leadership.
//!
//! Operator tools such as `paxos kv status` are built on these functions. To *inspect* a node is to fetch an
//! [`Inspection`], its report on its own state.

mod transfer;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

pub(crate) use paxos_host::trust::SLOW_NODE_TIMEOUT;
use paxos_host::trust::{NEAR_NODE_TIMEOUT, tool};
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
        wire::{MisaddressedNodes, Question, WireRequest, unpack},
    },
    os::threads::map_in_parallel,
};

/// A client for operator tools. It can connect even to a node that has reached its client limit, but may only send
/// requests about that node.
pub type Operator = paxos_node::Client<Ask, Reply>;

/// Each node's state, or the error that explains why the node didn't respond.
pub type Inspected = BTreeMap<NodeId, Result<Inspection, ClientError>>;

/// Sends `request` to one node over an operator connection. The request must concern that node, like a status query or
/// a leadership transfer, because a node rejects any other request from an operator.
///
/// # Errors
///
/// Fails if the node rejects the connection or doesn't respond in time.
///
/// # Panics
///
/// Panics if `config` doesn't contain the node.
pub fn ask(config: &Config, node: NodeId, request: &Ask, deadline: Instant) -> Result<Reply, ClientError> {
    connect(config, node, deadline)?.ask(&request.clone().into(), deadline)
}

/// Opens an operator connection to `node`, and checks that the node at its address has the expected ID.
pub(crate) fn connect(
    config: &Config,
    node: NodeId,
    deadline: Instant,
) -> Result<paxos_node::Client<WireRequest, Reply>, ClientError> {
    let connect_to = |address| {
        let client = paxos_node::Client::operate(address, &config.cluster, config.key.as_ref(), deadline)?;
        if client.node() != node {
            return Err(ClientError::Unsent(format!("expected {node} at {address}, but found {}", client.node())));
        }
        Ok(client)
    };
    Address::follow(config.nodes[&node], deadline, connect_to)
}

/// Like [`ask`], but sends a [`Question`] and decodes the response as a `T`. Fails with [`ClientError::ClosedByNode`]
/// if the node's version is too old to know the request.
pub(crate) fn query_node<T: DeserializeOwned>(
    config: &Config,
    node: NodeId,
    question: Question,
    deadline: Instant,
) -> Result<T, ClientError> {
    unpack(&connect(config, node, deadline)?.ask(&WireRequest::from(question), deadline)?)
}

/// Queries one node's readiness. If the node is the leader, its report includes a *verdict* on whether each follower
/// can vote, and this function polls until the verdict is final for every follower that `is_awaited` selects. If a
/// later poll times out, the followers that are still undecided are reported as unmeasured.
pub(crate) fn measure_readiness(
    config: &Config,
    node: NodeId,
    is_awaited: impl Fn(NodeId) -> bool,
    deadline: Instant,
) -> Result<Readiness, ClientError> {
    let mut client = connect(config, node, deadline)?;
    let start = Instant::now();
    let mut poll = || unpack::<Readiness>(&client.ask(&Question::Readiness.into(), deadline)?);

    let mut elapsed = Duration::ZERO;
    let mut readiness = poll()?;
    loop {
        let pending_verdicts: Vec<_> = readiness
            .followers
            .iter_mut()
            .filter(|(node, verdict)| is_awaited(**node) && !is_settled(**verdict, elapsed))
            .collect();
        if pending_verdicts.is_empty() {
            return Ok(readiness);
        }

        thread::sleep(POLL_INTERVAL);
        elapsed = start.elapsed();
        match poll() {
            Ok(latest_readiness) => readiness = latest_readiness,
            Err(ClientError::TimedOut) => {
                for (_, verdict) in pending_verdicts {
                    *verdict = Err(Obstacle::Unmeasured);
                }
                return Ok(readiness);
            }
            Err(error) => return Err(error),
        }
    }
}

/// Sends the same request to all of `nodes` in parallel. Waits for the responses until `deadline`, but for at most one
/// second, or up to six seconds if [`Config::attempt`] is longer.
pub fn ask_all(
    config: &Config,
    nodes: impl IntoIterator<Item = NodeId>,
    request: &Ask,
    deadline: Instant,
) -> BTreeMap<NodeId, Result<Reply, ClientError>> {
    ask_all_until(config, nodes.into_iter().collect(), request, deadline.min(Instant::now() + node_timeout(config)))
}

/// Like [`ask_all`], but waits until `deadline` without any further limit.
fn ask_all_until(
    config: &Config,
    nodes: NodeSet,
    request: &Ask,
    deadline: Instant,
) -> BTreeMap<NodeId, Result<Reply, ClientError>> {
    map_in_parallel(nodes, |node| ask(config, node, request, deadline))
}

/// Queries the state of all nodes. Waits for the responses until `deadline`, but no longer than [`ask_all`] does.
pub fn inspect(config: &Config, deadline: Instant) -> Inspected {
    inspect_until(config, config.nodes.keys().copied().collect(), deadline.min(Instant::now() + node_timeout(config)))
}

/// Like [`inspect`], but if no leader is found, retries the nodes that timed out with a longer timeout.
pub fn inspect_patiently(config: &Config, deadline: Instant) -> Inspected {
    let mut inspected = inspect(config, deadline);
    let has_timed_out = |node: &NodeId| {
        inspected[node].as_ref().is_err_and(|error| match error {
            ClientError::Unreachable(error) => error.kind() == std::io::ErrorKind::TimedOut,
            error => matches!(error, ClientError::TimedOut),
        })
    };

    if leader(&inspected).is_none() && !is_leaderless(&inspected) {
        let slow_nodes = config.nodes.keys().copied().filter(has_timed_out).collect();
        // Leave some of the remaining time for the caller's later requests.
        let timeout = SLOW_NODE_TIMEOUT.min(deadline.saturating_duration_since(Instant::now()) * 2 / 3);
        inspected.extend(inspect_until(config, slow_nodes, Instant::now() + timeout));
    }
    inspected
}

/// Inspects `nodes` in parallel and waits for their responses until `deadline`.
fn inspect_until(config: &Config, nodes: NodeSet, deadline: Instant) -> Inspected {
    let responses = ask_all_until(config, nodes, &Ask::Inspect, deadline).into_iter();
    let to_inspection = |reply| match reply {
        Reply::Inspected(inspection) => Ok(*inspection),
        _ => Err(ClientError::InvalidResponse("unexpected response".into())),
    };
    responses.map(|(node, response)| (node, response.and_then(to_inspection))).collect()
}

/// Converts each node's error into a failed inspection.
fn failed_inspections(errors: BTreeMap<NodeId, ClientError>) -> Inspected {
    errors.into_iter().map(|(node, error)| (node, Err(error))).collect()
}

/// Discovers all of a cluster's nodes and queries their state, as [`inspect`] does. Returns the results and the newest
/// membership that any node knows, or `None` if no node can report one.
///
/// `config` needs to contain only one running node. That node lists the members, and if it has missed a membership
/// change, those members list the newer ones. Afterwards, both `config` and the results contain all current members and
/// none of the removed nodes.
///
/// If nodes from several clusters respond, only the cluster with more than half of the responses is used. All later
/// connections made with `config` reject the nodes of other clusters.
pub fn inspect_members(config: &mut Config, deadline: Instant) -> (Inspected, Option<Configuration>) {
    if let Err(errors) = bind(config, deadline) {
        return (failed_inspections(errors), None);
    }

    let (mut inspected, mut responses) = thread::scope(|scope| {
        let members_query = scope.spawn(|| ask_all(config, config.nodes.keys().copied(), &Ask::Members, deadline));
        (inspect_patiently(config, deadline), members_query.join().expect("asking does not panic"))
    });
    // Keep the responses that are final, including those of nodes that closed the connection with a reason. The loop
    // below retries the other nodes if they are running.
    responses.retain(|_, response| matches!(response, Ok(_) | Err(ClientError::ClosedByNode(_))));

    // Each round adopts the newest reported membership and inspects its members, which may know a newer one.
    let mut newest_membership = None;
    loop {
        let nodes_to_query = responding_nodes(&inspected).difference(responses.keys().copied().collect());
        responses.extend(ask_all_until(
            config,
            nodes_to_query,
            &Ask::Members,
            deadline.min(Instant::now() + SLOW_NODE_TIMEOUT),
        ));

        let reported_memberships = responses.values().filter_map(|response| match response {
            Ok(Reply::Members(report)) => Some(report.configuration.clone()),
            _ => None,
        });
        // Among equally new memberships, the last one wins. Putting the one that is already known last makes the search
        // end once no node knows a later change.
        let candidate = tool::newest_configuration(reported_memberships.chain(newest_membership.clone()));
        let Some(membership) = candidate.filter(|candidate| newest_membership.as_ref() != Some(candidate)) else {
            return (inspected, newest_membership);
        };

        inspect_others(config, &mut inspected, &membership, deadline);
        // Forget the removed nodes that the cluster no longer needs.
        config.nodes.retain(|node, _| !membership.may_stop().contains(*node));
        inspected.retain(|node, _| config.nodes.contains_key(node));
        newest_membership = Some(membership);
    }
}

/// Inspects the members that haven't responded yet, using their addresses in `membership`, and adds them to `config`
/// and `inspected`. An address that is already configured is replaced only if the node responds at the new one. A node
/// from another cluster is treated as if it had rejected the connection.
pub fn inspect_others(config: &mut Config, inspected: &mut Inspected, membership: &Configuration, deadline: Instant) {
    let mut new_addresses = resolved(membership, responding_nodes(inspected), deadline);
    new_addresses.retain(|node, address| config.nodes.get(node) != Some(address));
    if new_addresses.is_empty() || bind(config, deadline).is_err() {
        return;
    }

    let new_config = Config { nodes: new_addresses, ..config.clone() };
    // If the leader hasn't been found yet, allow more time, because it may be farther away than the nodes that have
    // responded.
    let has_leader = leader(inspected).is_some();
    let results = if has_leader { inspect(&new_config, deadline) } else { inspect_patiently(&new_config, deadline) };
    for (node, result) in results {
        if tool::adopt_address(&mut config.nodes, node, new_config.nodes[&node], result.is_ok()) {
            inspected.insert(node, result);
        }
    }
}

/// The nodes that were inspected successfully.
pub(crate) fn responding_nodes(inspected: &Inspected) -> NodeSet {
    inspected.iter().filter(|(_, result)| result.is_ok()).map(|(node, _)| *node).collect()
}

/// Finds the *strays*, the members that are running at a different address from their configured one. Returns each of
/// them with the address at which an inspected node has found it.
pub fn misaddressed_nodes(config: &Config, inspected: &Inspected, deadline: Instant) -> BTreeMap<NodeId, String> {
    let query_deadline = deadline.min(Instant::now() + node_timeout(config));
    let query_misaddressed = |node| {
        // A node sends an incarnation number only if its membership can change, and has no strays otherwise.
        let mut client =
            connect(config, node, query_deadline).ok().filter(|client| client.fingerprint().run().is_some())?;
        unpack::<MisaddressedNodes>(&client.ask(&Question::Strays.into(), query_deadline).ok()?).ok()
    };
    let reports = map_in_parallel(responding_nodes(inspected), query_misaddressed);
    reports.into_values().flatten().flatten().collect()
}

/// Resolves the addresses of the nodes in `membership`, except for those in `known_nodes`. Omits any node whose host
/// name can't be resolved within one second.
pub fn resolved(membership: &Configuration, known_nodes: NodeSet, deadline: Instant) -> BTreeMap<NodeId, SocketAddr> {
    let resolve_deadline = deadline.min(Instant::now() + NEAR_NODE_TIMEOUT);
    let resolve = |node| {
        let address: Address = membership.members.addresses.get(&node)?.parse().ok()?;
        Some((node, *address.resolve(resolve_deadline).ok()?.first()?))
    };
    membership.nodes().difference(known_nodes).iter().filter_map(resolve).collect()
}

/// Returns the node that claims to be the leader. If several do, returns the one with the highest ballot.
pub fn leader(inspected: &Inspected) -> Option<NodeId> {
    let claimed_leaders = inspected.iter().filter_map(|(node, result)| {
        let status = result.as_ref().ok()?.status;
        status.leads.then_some((status.ballot, *node))
    });
    tool::newest_leader(claimed_leaders)
}

/// Returns a hint for the user if no node claims to be the leader, but some node follows a leader that didn't respond.
/// A tool that merely can't reach the leader must not report that there is none.
#[doc(hidden)]
#[must_use]
pub fn silent_leader(inspected: &Inspected) -> Option<String> {
    if leader(inspected).is_some() {
        return None;
    }

    let (follower, leader) = inspected
        .iter()
        .filter_map(|(node, result)| Some((*node, result.as_ref().ok()?.status.leader?)))
        .find(|(_, leader)| inspected.get(leader).is_none_or(Result::is_err))?;

    Some(format!(
        "{follower} follows the leader {leader}, which did not respond to this command. Check that you can reach \
         {leader}. If it has just failed, try again in a moment"
    ))
}

/// Whether more than half of the nodes report that their protocol is leaderless.
pub fn is_leaderless(inspected: &Inspected) -> bool {
    let leaderless_count = inspected.values().flatten().filter(|inspection| inspection.status.leaderless).count();
    2 * leaderless_count > inspected.len()
}

/// If all nodes have responded and have the same state, returns the state's digest and the first unapplied slot.
pub fn same_state(inspected: &Inspected) -> Option<(u64, u64)> {
    let mut states = BTreeSet::new();
    for result in inspected.values() {
        let status = result.as_ref().ok()?.status;
        if status.digest == 0 {
            // A store without a log reports a digest of 0, so its states can't be compared.
            return None;
        }
        states.insert((status.digest, status.applied.0));
    }

    if states.len() == 1 { states.pop_first() } else { None }
}

/// How long to wait for one node's response: [`Config::attempt`], clamped to between one and six seconds. The tools
/// raise that setting when the nodes are far away.
pub(crate) fn node_timeout(config: &Config) -> Duration {
    config.attempt.clamp(NEAR_NODE_TIMEOUT, SLOW_NODE_TIMEOUT)
}

/// How often to poll a leader for its verdicts on its followers.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
