//! Faults that take several steps to inject: membership changes, lost data and old copies of data.

use std::{
    cell::Cell,
    fs,
    rc::Rc,
    time::{Duration, Instant},
};

use paxos_kv::{
    client::{ChangeError, Client},
    members::Goal,
};
use paxos_process::NodeId;
use paxos_server::{
    Protocol,
    inspect::{inspect, leader},
};
use paxos_torture::{LinkFaults, OldCopy};

use super::{Cluster, STALE_PERIOD};

impl Cluster {
    /// Adds two nodes while `absent_node` is down, then restarts it with its link to the leader cut. Finally, removes
    /// the two new nodes again.
    pub(super) async fn change_members_without(&mut self, absent_node: NodeId) {
        let new_nodes = [1, 2].map(|offset| NodeId(self.last_node_id.0 + offset));
        if new_nodes[1].0 >= NodeId::LIMIT {
            return;
        }
        self.last_node_id = new_nodes[1];

        self.supervisor.kill(absent_node);
        for node in new_nodes {
            let address = self.free_address();
            let members = &mut self.supervisor.cluster.members;
            members.insert(node, address);
            self.network.add_proxy(node, members).unwrap();
            self.start_node(node);
            let joins = Some((node, self.network.proxy_address(node).to_string()));
            self.change_members(Goal { joins, rule: Some(Protocol::Multi.quorums()), ..Goal::default() }).await;
        }

        let leader = leader(&inspect(&self.supervisor.cluster.config(), Instant::now() + OPERATOR_TIMEOUT));
        // A node that joined later shares its network faults with one of the initial members.
        let leader_position = leader.map(|leader| self.network.representative(leader));
        let directions = leader_position
            .into_iter()
            .flat_map(|position| [(absent_node, position), (position, absent_node)])
            .collect();
        self.network.inject(Instant::now(), directions, LinkFaults { cut: true, ..LinkFaults::default() });
        self.start_node(absent_node);
        self.wait_for(3 * STALE_PERIOD).await;
        self.heal();

        for (node, rule) in new_nodes.into_iter().zip([None, Some(self.supervisor.cluster.rule)]) {
            self.change_members(Goal { leaves: Some(node), rule, ..Goal::default() }).await;
            self.supervisor.kill(node);
            self.supervisor.cluster.members.remove(&node);
        }
    }

    /// Restarts the node without its data directory, and waits for it to recover before the next fault.
    pub(super) async fn wipe(&mut self, node: NodeId) {
        self.supervisor.kill(node);
        fs::remove_dir_all(self.supervisor.cluster.data(node)).unwrap();

        let recovery_count = |cluster: &Self| cluster.read_log(node).matches("it votes again").count();
        let initial_count = recovery_count(self);
        self.start_node(node);
        self.wait_until("a node without data to vote again", |cluster| recovery_count(cluster) > initial_count).await;
    }

    /// Restarts the leader from an old copy of its data. The node must stop, and is then restarted with its real data.
    pub(super) async fn start_old_copy(&mut self) {
        let find_victim = |cluster: &Self| OldCopy::find_victim(&cluster.supervisor.cluster);
        self.wait_until("all nodes to be connected", |cluster| find_victim(cluster).is_some()).await;
        let Some(node) = find_victim(self) else { return };
        let Ok(copy) = OldCopy::create(&self.supervisor, node) else { return };

        // Let the leader make more writes, so that the copy becomes outdated.
        let target = self.run.count("writes") + 30;
        self.wait_until("writes after a copy", |cluster| cluster.run.count("writes") >= target).await;
        self.wait_for(OldCopy::MIN_AGE).await;
        if find_victim(self) != Some(node) {
            return;
        }

        self.supervisor.kill(node);
        copy.swap().unwrap();
        self.old_copy_node = Some(node);
        self.start_node(node);
        self.wait_until("a node with an old copy to stop", |cluster| cluster.old_copy_node.is_none()).await;

        copy.swap().unwrap();
        self.start_node(node);
        self.run.increment("old copies");
    }

    /// Retries a membership change, as an operator would, until `goal` is reached.
    async fn change_members(&mut self, goal: Goal) {
        let client = Client::new(self.supervisor.cluster.config());
        let is_reached = Rc::new(Cell::new(false));
        let task_is_reached = Rc::clone(&is_reached);
        self.clients.spawn_local(async move {
            while let Err(error) = client.change_members(&goal, OPERATOR_TIMEOUT, |_, _| {}).await {
                assert!(!matches!(&error, ChangeError::Refused(reason) if !reason.is_transient()), "{goal:?}: {error}");
            }
            task_is_reached.set(true);
        });

        self.wait_until("a change of members", |_| is_reached.get()).await;
        self.run.increment("changes of members");
    }
}

/// The timeout for each of the operator's requests.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(5);
