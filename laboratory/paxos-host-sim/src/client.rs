//! A client finds its cluster and the leader, as in `paxos-kv/src/client`.

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    time::Duration,
};

use paxos_host::{
    leader_search::LeaderSearch,
    trust::{ClusterView, Era, Survey, TrustedCluster, WriteAction},
};
use paxos_kv::{Ask, Query, Reply};
use paxos_process::NodeId;

use crate::{
    clock::ms,
    judge::{Cluster, Limit},
    mutant,
    node::{Addresses, Server},
    world::{DESK, Miss, World},
};

pub(crate) struct Client {
    pub(crate) world: Rc<World>,
    machine: String,
    pub(crate) view: ClusterView<String>,
    /// The belief of a tool.
    bound: Option<TrustedCluster>,
    connections: BTreeMap<NodeId, (Rc<Server>, Era)>,
    search: LeaderSearch,
    /// Only for the judge: the clusters that have had enough of the answers in a survey. `None` while no node had a
    /// cluster ID.
    entitled: Option<BTreeSet<Cluster>>,
}

/// The final answer to a request.
pub(crate) struct Answer {
    pub(crate) reply: Reply,
    pub(crate) server: Rc<Server>,
    pub(crate) era: Era,
}

impl Client {
    pub(crate) fn new(world: &Rc<World>, machine: &str, given: Addresses) -> Self {
        let search = LeaderSearch::starting_at(*given.keys().next().expect("a client has an address"));
        Self {
            world: Rc::clone(world),
            machine: machine.into(),
            view: ClusterView::new(given),
            bound: None,
            connections: BTreeMap::new(),
            search,
            entitled: None,
        }
    }

    /// The client of a tool whose user means this `cluster`. `None` if it believes no cluster.
    pub(crate) async fn of_tool(world: &Rc<World>, given: &Addresses, cluster: Cluster) -> Option<Self> {
        let mut client =
            Self { view: ClusterView::with_bound_key(given.clone()), ..Self::new(world, DESK, given.clone()) };
        let survey =
            client.survey(Survey::for_tool(given.keys().copied(), world.now(), world.now() + DEADLINE), None).await;
        client.bound = Some(mutant::belief_of_tool(world.setup.mutant, survey.trusted_cluster().ok()?));
        if client.entitled.iter().flatten().any(|other| *other != cluster) {
            world.judge.end_at(Limit::ToolMeetsStrangers);
        }
        client.entitled = Some([cluster].into());
        Some(client)
    }

    /// Asks one node after the other until the leader answers. A write names the era of its `session`.
    pub(crate) async fn ask(&mut self, ask: Ask, session: Option<Era>) -> Option<Answer> {
        let deadline = self.world.now() + DEADLINE;
        let mut pause = ms(4);
        while self.world.now() < deadline {
            let node = self.search.next_node();
            let server = self.connection(node).await;
            let era = self.view.era();
            if session.is_some_and(|session| {
                mutant::fate(self.world.setup.mutant, WriteAction::decide(session, era, true)) != WriteAction::Send
            }) {
                self.world.judge.count("sessions ended with their cluster");
                return None;
            }
            let reply = match &server {
                Some(server) => self.ask_on(server, ask.clone()).await,
                None => None,
            };
            match reply.zip(server) {
                Some((Reply::NotLeader { leader }, server)) => {
                    if leader.is_some() {
                        self.ask_on(&server, Ask::Members).await;
                    }
                    self.search.on_failure(node, leader, self.view.nodes());
                }
                None | Some((Reply::Unknown, _)) => self.search.on_failure(node, None, self.view.nodes()),
                Some((Reply::Busy, _)) => {}
                Some((reply, server)) => {
                    self.search.on_success();
                    return Some(self.accept(reply, server));
                }
            }
            self.world.clock.sleep(pause).await;
            pause = ms(250).min(2 * pause);
        }
        None
    }

    /// Every node answers requests about the members. So a read finds the leader first.
    pub(crate) async fn ask_about_members(&mut self, ask: Ask) -> Option<Answer> {
        let deadline = self.world.now() + DEADLINE;
        while self.world.now() < deadline {
            let read = self.ask(Ask::Read(Query::Get { key: [].as_slice().into() }), None).await?;
            if let Some(reply) = self.ask_on(&read.server, ask.clone()).await {
                return Some(Answer { reply, ..read });
            }
        }
        None
    }

    /// Asks once, on a [`connection`](Self::connection).
    pub(crate) async fn ask_on(&mut self, server: &Server, ask: Ask) -> Option<Reply> {
        let reply = self.world.ask(&self.machine, server, ask, ATTEMPT).await;
        match &reply {
            Some(Reply::Members(report)) => self.view.update_members(report, self.view.era()),
            Some(_) => {}
            None => _ = self.connections.remove(&server.node.id),
        }
        reply
    }

    /// The client takes this reply for one of its own cluster.
    pub(crate) fn accept(&mut self, reply: Reply, server: Rc<Server>) -> Answer {
        let cluster = server.node.cluster;
        if !self.entitled.get_or_insert_with(|| [cluster].into()).contains(&cluster) {
            let caller = if self.bound.is_some() { "tool" } else { "client" };
            self.world.judge.complain(format!(
                "a {caller} mistook a response from {cluster} at {} for one from its own cluster",
                server.address
            ));
        }
        Answer { reply, server, era: self.view.era() }
    }

    /// A connection of the current era.
    pub(crate) async fn connection(&mut self, node: NodeId) -> Option<Rc<Server>> {
        let era = self.view.era();
        if let Some((server, _)) = self.connections.get(&node).filter(|(it, its)| *its == era && !it.has_ended.get()) {
            return Some(Rc::clone(server));
        }
        if self.view.needs_survey() {
            let survey = self.survey(self.survey_for(node), None).await;
            self.view.choose_cluster(&survey).ok()?;
        }
        for address in self.view.addresses(node) {
            let reached = self.world.call(&self.machine, &address, ATTEMPT).await.ok().filter(|it| it.node.id == node);
            let Some(server) =
                reached.filter(|it| self.bound.iter().all(|belief| belief.check_for_client(&it.claim()).is_ok()))
            else {
                self.view.on_connect_failure(node, &address, era);
                continue;
            };
            let Err(refusal) = self.view.admit(node, &address, &server.claim(), era) else {
                self.connections.insert(node, (Rc::clone(&server), era));
                return Some(server);
            };
            if refusal.needs_survey {
                let survey = self.survey(self.survey_for(node), Some(self.view.configured_addresses().len())).await;
                self.view.switch_if_replaced(&survey, era);
            }
        }
        None
    }

    fn survey_for(&self, node: NodeId) -> Survey<NodeId> {
        Survey::for_client(
            self.view.configured_addresses().keys().copied(),
            node,
            ATTEMPT,
            self.world.now(),
            self.world.now() + DEADLINE,
        )
    }

    /// The manual lets the client believe a cluster with more than half of `total` answers, or else of those that it
    /// gets.
    async fn survey(&mut self, mut survey: Survey<NodeId>, total: Option<usize>) -> Survey<NodeId> {
        let world = &self.world;
        world.clock.sleep(4 * world.delay()).await;
        let mut calls: Vec<_> =
            self.view.configured_addresses().iter().map(|(node, at)| (*node, world.reach(&self.machine, at))).collect();
        calls.retain(|(_, reached)| reached.as_ref().err() != Some(&Miss::Silent));
        calls.sort_by_cached_key(|_| world.random());
        let mut votes = Vec::new();
        for (node, reached) in calls {
            let server = reached.ok().filter(|it| it.node.id == node);
            votes.extend(
                server.iter().filter(|it| !it.memory.borrow().known.cluster_id().is_empty()).map(|it| it.node.cluster),
            );
            if survey.wait_deadline().is_some() {
                survey.record_result(node, server.map(|it| it.claim()), world.now());
            }
        }
        if self.entitled.is_some() || (total.is_none() && !votes.is_empty()) {
            let wins =
                |cluster: &&Cluster| total.unwrap_or(votes.len()) < 2 * votes.iter().filter(|it| it == cluster).count();
            self.entitled.get_or_insert_default().extend(votes.iter().find(wins));
        }
        world.clock.sleep(survey.wait_deadline().unwrap_or_default().saturating_sub(world.now())).await;
        survey
    }
}

// These are the defaults of a real client.
pub(crate) const DEADLINE: Duration = ms(10_000);
const ATTEMPT: Duration = ms(1_000);
