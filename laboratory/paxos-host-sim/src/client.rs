//! A simulated client, which finds its cluster and that cluster's leader, as in `paxos-kv/src/client`.
//!
//! To decide which cluster to trust, a client runs a *survey*: one round of handshakes with all its configured
//! addresses. If it later switches to another cluster, it starts a new *era*, in which its old sessions and connections
//! are no longer valid.

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    time::Duration,
};

use paxos_host::{
    leader_search::LeaderSearch,
    trust::{ClusterClaim, ClusterView, Era, Survey, TrustedCluster, WriteAction},
};
use paxos_kv::{Ask, Query, Reply};
use paxos_process::NodeId;

use crate::{
    checker::{Cluster, DocumentedLimit},
    clock::ms,
    mutant,
    node::{Addresses, Node, Server},
    world::{CLIENT_MACHINE, ConnectError, World},
};

/// A client of the key-value store. It is used by simulated users, by the operator's tools and by starting nodes.
pub(crate) struct Client {
    pub(crate) world: Rc<World>,
    /// The machine on which the client runs.
    machine: String,
    pub(crate) cluster_view: ClusterView<String>,
    /// The only cluster that a tool, or a node that knows its cluster, may connect to. `None` for other clients.
    trusted_cluster: Option<TrustedCluster>,
    /// The open connection to each node, and the era in which it was opened.
    connections: BTreeMap<NodeId, (Rc<Server>, Era)>,
    leader_search: LeaderSearch,
    /// The clusters that the client may rightly trust, because they sent enough of the responses in a survey. `None` as
    /// long as no node has had a cluster ID. Only the checks use this.
    legitimate_clusters: Option<BTreeSet<Cluster>>,
}

/// The final response to a request, along with the node that sent it.
pub(crate) struct Response {
    pub(crate) reply: Reply,
    pub(crate) server: Rc<Server>,
    pub(crate) era: Era,
}

impl Client {
    pub(crate) fn new(world: &Rc<World>, machine: &str, addresses: Addresses) -> Self {
        let leader_search = LeaderSearch::starting_at(*addresses.keys().next().expect("a client has an address"));
        Self {
            world: Rc::clone(world),
            machine: machine.into(),
            cluster_view: ClusterView::new(addresses),
            trusted_cluster: None,
            connections: BTreeMap::new(),
            leader_search,
            legitimate_clusters: None,
        }
    }

    /// Creates the client through which a node without a log queries its leader.
    pub(crate) fn for_starting_node(world: &Rc<World>, node: &Node, machine: &str, addresses: Addresses) -> Self {
        let stored_id = ClusterClaim(node.disk.borrow().id_files.cluster_id.clone().unwrap_or_default());

        let mut client = Self::new(world, machine, addresses.clone());
        client.trusted_cluster = TrustedCluster::for_starting_node(node.id, &stored_id);
        if client.trusted_cluster.is_some() {
            client.cluster_view = ClusterView::with_bound_key(addresses);
        }
        client
    }

    /// Creates the client for a tool that the operator aims at `intended_cluster`. Returns `None` if its survey doesn't
    /// find a cluster to trust.
    pub(crate) async fn for_tool(world: &Rc<World>, addresses: &Addresses, intended_cluster: Cluster) -> Option<Self> {
        let mut client = Self {
            cluster_view: ClusterView::with_bound_key(addresses.clone()),
            ..Self::new(world, CLIENT_MACHINE, addresses.clone())
        };

        let deadline = world.now() + REQUEST_TIMEOUT;
        let survey = Survey::for_tool(addresses.keys().copied(), world.now(), deadline);
        let trusted_cluster = client.run_survey(survey, None).await.trusted_cluster().ok()?;
        client.trusted_cluster = Some(mutant::trusted_cluster(world.setup.mutant, trusted_cluster));

        // If most responses came from another cluster, the tool couldn't have known that it was the wrong one.
        if client.legitimate_clusters.iter().flatten().any(|cluster| *cluster != intended_cluster) {
            world.checker.end_beyond_limit(DocumentedLimit::ToolMeetsOtherCluster);
        }
        client.legitimate_clusters = Some([intended_cluster].into());
        Some(client)
    }

    /// Sends a request to one node after another until the leader responds, or returns `None` after
    /// [`REQUEST_TIMEOUT`]. A write passes the era of its session, and is abandoned if the client switches to another
    /// cluster.
    pub(crate) async fn request_from_leader(&mut self, request: Ask, session_era: Option<Era>) -> Option<Response> {
        let deadline = self.world.now() + REQUEST_TIMEOUT;
        let mut backoff = MIN_BACKOFF;

        while self.world.now() < deadline {
            let node = self.leader_search.next_node();
            let server = self.connect(node).await;
            let era = self.cluster_view.era();

            if let Some(session_era) = session_era {
                let may_have_executed = true;
                let action = WriteAction::decide(session_era, era, may_have_executed);
                if mutant::write_action(self.world.setup.mutant, action) != WriteAction::Send {
                    self.world.checker.count("sessions ended with their cluster");
                    return None;
                }
            }

            let reply = match &server {
                Some(server) => self.send_once(server, request.clone()).await,
                None => None,
            };
            match reply.zip(server) {
                Some((Reply::NotLeader { leader }, server)) => {
                    // Fetch the members, since the client may not know the leader's address yet.
                    if leader.is_some() {
                        self.send_once(&server, Ask::Members).await;
                    }
                    self.leader_search.on_failure(node, leader, self.cluster_view.nodes());
                }
                None | Some((Reply::Unknown, _)) => {
                    self.leader_search.on_failure(node, None, self.cluster_view.nodes());
                }
                Some((Reply::Busy, _)) => {}
                Some((reply, server)) => {
                    self.leader_search.on_success();
                    return Some(self.accept_reply(reply, server));
                }
            }

            self.world.clock.sleep(backoff).await;
            backoff = MAX_BACKOFF.min(2 * backoff);
        }
        None
    }

    /// Sends a membership request to the leader. Any node would respond to such a request, so the client first finds
    /// the leader with a read.
    pub(crate) async fn query_membership(&mut self, request: Ask) -> Option<Response> {
        let deadline = self.world.now() + REQUEST_TIMEOUT;
        while self.world.now() < deadline {
            let any_read = Ask::Read(Query::Get { key: [].as_slice().into() });
            let read_response = self.request_from_leader(any_read, None).await?;
            if let Some(reply) = self.send_once(&read_response.server, request.clone()).await {
                return Some(Response { reply, ..read_response });
            }
        }
        None
    }

    /// Sends a request once, to a node returned by [`connect`](Self::connect). Drops the connection if there is no
    /// reply.
    pub(crate) async fn send_once(&mut self, server: &Server, request: Ask) -> Option<Reply> {
        let reply = self.world.send_request(&self.machine, server, request, ATTEMPT_TIMEOUT).await;
        match &reply {
            Some(Reply::Members(report)) => self.cluster_view.update_members(report, self.cluster_view.era()),
            Some(_) => {}
            None => _ = self.connections.remove(&server.node.id),
        }
        reply
    }

    /// Accepts a reply as coming from the client's own cluster, and fails the run if the client shouldn't have trusted
    /// the sender.
    pub(crate) fn accept_reply(&mut self, reply: Reply, server: Rc<Server>) -> Response {
        let cluster = server.node.cluster;
        let legitimate_clusters = self.legitimate_clusters.get_or_insert_with(|| [cluster].into());
        if !legitimate_clusters.contains(&cluster) {
            let client_kind = if self.trusted_cluster.is_some() { "tool" } else { "client" };
            self.world.checker.fail_with_message(format!(
                "a {client_kind} mistook a response from {cluster} at {} for one from its own cluster",
                server.address
            ));
        }

        Response { reply, server, era: self.cluster_view.era() }
    }

    /// Returns a connection to `node` for the current era, reusing an open one if possible.
    pub(crate) async fn connect(&mut self, node: NodeId) -> Option<Rc<Server>> {
        let era = self.cluster_view.era();
        if let Some((server, connection_era)) = self.connections.get(&node)
            && *connection_era == era
            && !server.has_stopped.get()
        {
            return Some(Rc::clone(server));
        }

        if self.cluster_view.needs_survey() {
            let survey = self.run_survey(self.new_survey(node), None).await;
            self.cluster_view.choose_cluster(&survey).ok()?;
        }

        for address in self.cluster_view.addresses(node) {
            let reached = self.world.connect(&self.machine, &address, ATTEMPT_TIMEOUT).await;
            let Some(server) = reached.ok().filter(|server| server.node.id == node && self.may_connect_to(server))
            else {
                self.cluster_view.on_connect_failure(node, &address, era);
                continue;
            };

            let Err(rejection) = self.cluster_view.admit(node, &address, &server.cluster_claim(), era) else {
                self.connections.insert(node, (Rc::clone(&server), era));
                return Some(server);
            };

            // Find out whether another cluster has replaced the client's own.
            if rejection.needs_survey {
                let address_count = self.cluster_view.configured_addresses().len();
                let survey = self.run_survey(self.new_survey(node), Some(address_count)).await;
                self.cluster_view.switch_if_replaced(&survey, era);
            }
        }
        None
    }

    /// Whether `server` belongs to the trusted cluster. Always true for a client that has none.
    fn may_connect_to(&self, server: &Server) -> bool {
        self.trusted_cluster.as_ref().is_none_or(|trusted| trusted.check_for_client(&server.cluster_claim()).is_ok())
    }

    fn new_survey(&self, node: NodeId) -> Survey<NodeId> {
        let nodes = self.cluster_view.configured_addresses().keys().copied();
        let now = self.world.now();
        Survey::for_client(nodes, node, ATTEMPT_TIMEOUT, now, now + REQUEST_TIMEOUT)
    }

    /// Runs a survey, and records which cluster the documentation allows the client to trust as a result. If
    /// `address_count` is given, that cluster must respond at more than half of that many addresses. Otherwise it must
    /// send more than half of the responses that arrive.
    async fn run_survey(&mut self, mut survey: Survey<NodeId>, address_count: Option<usize>) -> Survey<NodeId> {
        let world = &self.world;
        // The handshakes take two round trips.
        world.clock.sleep(4 * world.random_delay()).await;

        // Every address that doesn't time out produces a result, in random order.
        let addresses = self.cluster_view.configured_addresses();
        let mut attempts: Vec<_> =
            addresses.iter().map(|(node, address)| (*node, world.try_reach(&self.machine, address))).collect();
        attempts.retain(|(_, reached)| reached.as_ref().err() != Some(&ConnectError::TimedOut));
        attempts.sort_by_cached_key(|_| world.random());

        let mut responding_clusters = Vec::new();
        for (node, reached) in attempts {
            let server = reached.ok().filter(|server| server.node.id == node);
            if let Some(server) = &server
                && !server.memory.borrow().known_ids.cluster_id().is_empty()
            {
                responding_clusters.push(server.node.cluster);
            }
            if survey.wait_deadline().is_some() {
                survey.record_result(node, server.map(|server| server.cluster_claim()), world.now());
            }
        }

        // Record the cluster that has a majority, if any. A survey with an `address_count` only adds to earlier
        // results.
        let can_start_record = address_count.is_none() && !responding_clusters.is_empty();
        if self.legitimate_clusters.is_some() || can_start_record {
            let survey_size = address_count.unwrap_or(responding_clusters.len());
            let response_count = |cluster| responding_clusters.iter().filter(|other| **other == cluster).count();
            let majority_cluster =
                responding_clusters.iter().find(|cluster| 2 * response_count(**cluster) > survey_size);
            self.legitimate_clusters.get_or_insert_default().extend(majority_cluster);
        }

        let remaining_wait = survey.wait_deadline().unwrap_or_default().saturating_sub(world.now());
        world.clock.sleep(remaining_wait).await;
        survey
    }
}

// A real client's default timeouts for a whole request and for a single attempt.
pub(crate) const REQUEST_TIMEOUT: Duration = ms(10_000);
const ATTEMPT_TIMEOUT: Duration = ms(1_000);

const MIN_BACKOFF: Duration = ms(4);
const MAX_BACKOFF: Duration = ms(250);
