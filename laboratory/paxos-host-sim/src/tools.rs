//! Simulated versions of the operator's command-line tools, which change the membership, take a backup, and show which
//! nodes can vote.

use std::{fmt, rc::Rc, time::Duration};

use paxos_host::{
    change_operation::{ChangeFailure, ChangeOperation, MovePlanner, ProposalOutcome, Step, plan_towards},
    readiness::{is_settled, overview, tolerated},
    trust::tool,
};
use paxos_kv::{Ask, Reply};
use paxos_members::{Configuration, Goal};
use paxos_process::{NodeId, NodeSet};

use crate::{
    checker::Cluster,
    client::{Client, REQUEST_TIMEOUT},
    clock::ms,
    node::{Addresses, Memory, Server, format_addresses},
    users::{check_read_response, read_all_request},
    world::World,
};

/// The context in which the operator runs a command-line tool.
pub(crate) struct Tool {
    pub(crate) world: Rc<World>,
    /// The cluster that the operator intends to address.
    pub(crate) cluster: Cluster,
    /// The addresses in the operator's `cluster.toml`.
    pub(crate) addresses: Addresses,
}

/// A membership change, as requested with `paxos members`.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Change {
    /// Adds, removes or replaces a member.
    Members(Goal),
    /// Gives members new addresses.
    Move(Addresses),
}

/// The cluster status that `paxos members` prints.
pub(crate) struct Overview {
    pub(crate) configuration: Configuration,
    pub(crate) leader: NodeId,
    pub(crate) can_vote: NodeSet,
    /// The number of voters that may fail.
    pub(crate) fault_tolerance: usize,
}

impl Tool {
    /// Performs a membership change, which may take several proposals. No more are made once `timeout` has elapsed.
    pub(crate) async fn change_members(&self, change: &Change, timeout: Duration) -> Result<(), ChangeFailure> {
        let world = &self.world;
        let no_leader = || ChangeFailure::NotDone("no leader responded".into());
        let mut client = Client::for_tool(world, &self.addresses, self.cluster).await.ok_or_else(no_leader)?;

        let started_at = world.now();
        let mut operation = ChangeOperation::new(timeout, REQUEST_TIMEOUT);
        let mut move_planner = None;
        let mut step = Step::FetchMembers;

        loop {
            step = match step {
                Step::FetchMembers => {
                    match client.query_membership(Ask::Members).await.map(|response| (response.reply, response.era)) {
                        Some((Reply::Members(report), era)) => operation.on_report(*report, era),
                        _ => operation.on_failure(no_leader()),
                    }
                }
                Step::Plan(report) => {
                    let plan = match change {
                        Change::Members(goal) => plan_towards(goal, &report.configuration),
                        Change::Move(addresses) => {
                            let planner = move_planner.get_or_insert_with(|| MovePlanner::new(addresses.clone()));
                            planner.plan(&report.configuration)
                        }
                    };
                    operation.on_plan(plan, world.now() - started_at)
                }
                Step::Propose { leader, next: next_members, .. } => {
                    let outcome = propose(&mut client, leader, Ask::Change(next_members.into())).await;
                    operation.on_proposal_outcome(outcome, world.now() - started_at)
                }
                Step::Wait { delay, .. } => {
                    world.clock.sleep(delay).await;
                    operation.resume()
                }
                Step::Finish(result) => return result.map(drop),
            };
        }
    }

    /// Simulates a backup by reading all writes from the leader among the responding nodes, and checks the result.
    /// Returns `None` if there is no leader.
    pub(crate) async fn backup(&self) -> Option<()> {
        let counts_at_start = self.world.checker.acknowledged_counts();
        let mut client = Client::for_tool(&self.world, &self.addresses, self.cluster).await?;

        let (_, leader) = query_nodes(&mut client).await;
        let server = client.connect(leader?).await?;
        let reply =
            client.send_once(&server, read_all_request()).await.filter(|reply| matches!(reply, Reply::Found(_)))?;

        check_read_response(&self.world, &counts_at_start, &client.accept_reply(reply, server));
        self.world.checker.count("backups");
        Some(())
    }

    /// Queries the nodes' readiness and summarises it. Returns `None` if no leader with a quorum responds.
    pub(crate) async fn overview(&self) -> Option<Overview> {
        let world = &self.world;
        let mut client = Client::for_tool(world, &self.addresses, self.cluster).await?;
        let (servers, newest_leader) = query_nodes(&mut client).await;

        let readiness_of = |server: &Rc<Server>| {
            let Memory { readiness_meter, connections, .. } = &mut *server.memory.borrow_mut();
            (server.node.id, readiness_meter.readiness(world.now(), &connections.link_stats()))
        };

        // Poll until it is known for every follower whether it has caught up or can't vote.
        let started_at = world.now();
        while world.now() < started_at + REQUEST_TIMEOUT {
            let reports: overview::Reports =
                servers.iter().filter(|server| !server.has_stopped.get()).map(readiness_of).collect();
            let is_final = reports
                .values()
                .flat_map(|readiness| readiness.followers.values())
                .all(|verdict| is_settled(*verdict, world.now() - started_at));
            if is_final {
                return summarise(&reports, newest_leader);
            }

            world.clock.sleep(ms(50)).await;
        }
        None
    }
}

/// Sends a membership change to `leader` once, and classifies the reply.
async fn propose(client: &mut Client, leader: NodeId, request: Ask) -> ProposalOutcome {
    let Some(server) = client.connect(leader).await else { return ProposalOutcome::NotDone };
    match client.send_once(&server, request).await {
        Some(Reply::Members(report)) => ProposalOutcome::Chosen(*report),
        Some(Reply::Objection(objection)) => ProposalOutcome::Rejected(objection),
        Some(Reply::Busy | Reply::NotLeader { .. }) => ProposalOutcome::NotDone,
        _ => ProposalOutcome::Unknown,
    }
}

/// Combines the nodes' readiness reports. Returns `None` if there is no leader with a quorum.
fn summarise(reports: &overview::Reports, newest_leader: Option<NodeId>) -> Option<Overview> {
    let leader = overview::working_leader(reports, newest_leader)?;
    let configuration = reports[&leader].members.clone()?;

    let has_no_obstacle = |node: &NodeId| overview::obstacle(reports, Some(leader), *node).is_none();
    let can_vote = configuration.nodes().iter().filter(has_no_obstacle).collect();
    let fault_tolerance = tolerated(&configuration, can_vote)?;
    Some(Overview { configuration, leader, can_vote, fault_tolerance })
}

/// Requests every node's status. Returns the nodes that respond, and the newest leader among them.
async fn query_nodes(client: &mut Client) -> (Vec<Rc<Server>>, Option<NodeId>) {
    let mut servers = Vec::new();
    let mut claimed_leaders = Vec::new();

    for node in client.cluster_view.nodes() {
        let Some(server) = client.connect(node).await else { continue };
        if let Some(Reply::Status(status)) = client.send_once(&server, Ask::Status).await {
            if status.leads {
                claimed_leaders.push((status.ballot, node));
            }
            servers.push(server);
        }
    }

    (servers, tool::newest_leader(claimed_leaders))
}

/// Formats the change as a command line.
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Goal { joins: joining, leaves: leaving, only_learns: is_learner, .. } = match self {
            Self::Move(addresses) => return write!(f, "members move {}", format_addresses(addresses)),
            Self::Members(goal) => goal,
        };

        let new_address = format_addresses(&joining.iter().cloned().collect());
        match leaving {
            Some(NodeId(old_id)) if joining.is_some() => write!(f, "members replace {old_id} {new_address}"),
            Some(NodeId(old_id)) => write!(f, "members remove {old_id}"),
            None => write!(f, "members add {new_address}{}", if *is_learner { " --learner" } else { "" }),
        }
    }
}
