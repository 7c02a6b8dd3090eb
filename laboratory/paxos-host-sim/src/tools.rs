//! The commands of the operator: they change the members, take a backup, and show which nodes can vote.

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
    client::{Client, DEADLINE},
    clock::ms,
    judge::Cluster,
    node::{Addresses, Memory, Server, list},
    users::{judge_read, read_all},
    world::World,
};

/// A command of the operator, who means this `cluster`, and has a `cluster.toml` with the `given` addresses.
pub(crate) struct Tool {
    pub(crate) world: Rc<World>,
    pub(crate) cluster: Cluster,
    pub(crate) given: Addresses,
}

/// The arguments of `paxos members`.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Change {
    To(Goal),
    Move(Addresses),
}

/// What `paxos members` prints.
pub(crate) struct Overview {
    pub(crate) members: Configuration,
    pub(crate) leader: NodeId,
    pub(crate) can_vote: NodeSet,
    pub(crate) tolerated: usize,
}

impl Tool {
    /// Changes the members, and asks for no further change after `limit`.
    pub(crate) async fn change(&self, change: &Change, limit: Duration) -> Result<(), ChangeFailure> {
        let world = &self.world;
        let no_leader = || ChangeFailure::NotDone("no leader responded".into());
        let mut client = Client::of_tool(world, &self.given, self.cluster).await.ok_or_else(no_leader)?;
        let begin = world.now();
        let mut course = ChangeOperation::new(limit, DEADLINE);
        let mut moving = None;
        let mut step = Step::FetchMembers;
        loop {
            step = match step {
                Step::FetchMembers => match client.ask_about_members(Ask::Members).await.map(|it| (it.reply, it.era)) {
                    Some((Reply::Members(report), era)) => course.on_report(*report, era),
                    _ => course.on_failure(no_leader()),
                },
                Step::Plan(report) => {
                    let plan = match change {
                        Change::To(goal) => plan_towards(goal, &report.configuration),
                        Change::Move(to) => {
                            moving.get_or_insert_with(|| MovePlanner::new(to.clone())).plan(&report.configuration)
                        }
                    };
                    course.on_plan(plan, world.now() - begin)
                }
                Step::Propose { leader, next, .. } => {
                    let answer = match client.connection(leader).await {
                        None => ProposalOutcome::NotDone,
                        Some(server) => match client.ask_on(&server, Ask::Change(next.into())).await {
                            Some(Reply::Members(report)) => ProposalOutcome::Chosen(*report),
                            Some(Reply::Objection(objection)) => ProposalOutcome::Rejected(objection),
                            Some(Reply::Busy | Reply::NotLeader { .. }) => ProposalOutcome::NotDone,
                            _ => ProposalOutcome::Unknown,
                        },
                    };
                    course.on_proposal_outcome(answer, world.now() - begin)
                }
                Step::Wait { delay: time, .. } => {
                    world.clock.sleep(time).await;
                    course.resume()
                }
                Step::Finish(result) => return result.map(drop),
            };
        }
    }

    /// Reads all writes from the leader among the nodes that answer. `None` if there is no leader.
    pub(crate) async fn backup(&self) -> Option<()> {
        let before = self.world.judge.acknowledged();
        let mut client = Client::of_tool(&self.world, &self.given, self.cluster).await?;
        let (_, leader) = inspect(&mut client).await;
        let server = client.connection(leader?).await?;
        let reply = client.ask_on(&server, read_all()).await.filter(|reply| matches!(reply, Reply::Found(_)))?;
        judge_read(&self.world, &before, &client.accept(reply, server));
        self.world.judge.count("backups");
        Some(())
    }

    /// `None` if no leader with a quorum answers.
    pub(crate) async fn overview(&self) -> Option<Overview> {
        let world = &self.world;
        let (servers, newest) = inspect(&mut Client::of_tool(world, &self.given, self.cluster).await?).await;
        let report = |server: &Rc<Server>| {
            let Memory { meter, connections, .. } = &mut *server.memory.borrow_mut();
            (server.node.id, meter.readiness(world.now(), &connections.links()))
        };
        let begin = world.now();
        while world.now() < begin + DEADLINE {
            let reports: overview::Reports = servers.iter().filter(|it| !it.has_ended.get()).map(report).collect();
            if reports
                .values()
                .flat_map(|it| it.followers.values())
                .all(|verdict| is_settled(*verdict, world.now() - begin))
            {
                let leader = overview::working_leader(&reports, newest)?;
                let members = reports[&leader].members.clone()?;
                let can_vote = members
                    .nodes()
                    .iter()
                    .filter(|node| overview::obstacle(&reports, Some(leader), *node).is_none())
                    .collect();
                return Some(Overview { tolerated: tolerated(&members, can_vote)?, members, leader, can_vote });
            }
            world.clock.sleep(ms(50)).await;
        }
        None
    }
}

/// The nodes that answer, and the leader among them.
async fn inspect(client: &mut Client) -> (Vec<Rc<Server>>, Option<NodeId>) {
    let mut servers = Vec::new();
    let mut claimants = Vec::new();
    for node in client.view.nodes() {
        let Some(server) = client.connection(node).await else { continue };
        if let Some(Reply::Status(status)) = client.ask_on(&server, Ask::Status).await {
            claimants.extend(status.leads.then_some((status.ballot, node)));
            servers.push(server);
        }
    }
    (servers, tool::newest_leader(claimants))
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Goal { joins, leaves, only_learns, .. } = match self {
            Self::Move(addresses) => return write!(f, "members move {}", list(addresses)),
            Self::To(goal) => goal,
        };
        let new = list(&joins.iter().cloned().collect());
        match leaves {
            Some(old) if joins.is_some() => write!(f, "members replace {} {new}", old.0),
            Some(old) => write!(f, "members remove {}", old.0),
            None => write!(f, "members add {new}{}", if *only_learns { " --learner" } else { "" }),
        }
    }
}
