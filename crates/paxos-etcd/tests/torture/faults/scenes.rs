//! The faults that take several steps.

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

use super::{Cluster, UNAWARE};

impl Cluster {
    /// Two nodes join while `away` is down. It returns, and cannot reach the leader. Then the two nodes leave again.
    pub(super) async fn change_members_without(&mut self, away: NodeId) {
        let Some(new) = Some([1, 2].map(|step| NodeId(self.last.0 + step))).filter(|new| new[1].0 < NodeId::LIMIT)
        else {
            return;
        };
        self.last = new[1];
        self.supervisor.kill(away);
        for node in new {
            let (address, members) = (self.free_address(), &mut self.supervisor.cluster.members);
            members.insert(node, address);
            self.network.add(node, members).unwrap();
            self.start_node(node);
            let joins = Some((node, self.network.address(node).to_string()));
            self.reach(Goal { joins, rule: Some(Protocol::Multi.quorums()), ..Goal::default() }).await;
        }
        let leader = leader(&inspect(&self.supervisor.cluster.config(), Instant::now() + ATTEMPT));
        let places = leader.map(|leader| self.network.place(leader));
        let directions = places.into_iter().flat_map(|place| [(away, place), (place, away)]).collect();
        self.network.inject(Instant::now(), directions, LinkFaults { cut: true, ..LinkFaults::default() });
        self.start_node(away);
        self.wait_for(3 * UNAWARE).await;
        self.heal();
        for (node, rule) in new.into_iter().zip([None, Some(self.supervisor.cluster.rule)]) {
            self.reach(Goal { leaves: Some(node), rule, ..Goal::default() }).await;
            self.supervisor.kill(node);
            self.supervisor.cluster.members.remove(&node);
        }
    }

    /// The node starts with an empty directory, and must recover before the next fault.
    pub(super) async fn wipe(&mut self, node: NodeId) {
        self.supervisor.kill(node);
        fs::remove_dir_all(self.supervisor.cluster.data(node)).unwrap();
        let recoveries = |cluster: &Self| cluster.log(node).matches("it votes again").count();
        let before = recoveries(self);
        self.start_node(node);
        self.wait("a node without data to vote again", |cluster| before < recoveries(cluster)).await;
    }

    /// The leader starts with an old copy of its data. It must stop, and then gets its real data back.
    pub(super) async fn start_old_copy(&mut self) {
        let victim = |cluster: &Self| OldCopy::victim(&cluster.supervisor.cluster);
        self.wait("all nodes to be connected", |cluster| victim(cluster).is_some()).await;
        let Some(node) = victim(self) else { return };
        let Ok(copy) = OldCopy::of(&self.supervisor, node) else { return };
        let enough = self.run.counted("writes") + 30;
        self.wait("writes after a copy", |cluster| enough <= cluster.run.counted("writes")).await;
        self.wait_for(OldCopy::AGE).await;
        if victim(self) != Some(node) {
            return;
        }
        self.supervisor.kill(node);
        copy.swap().unwrap();
        self.old_copy = Some(node);
        self.start_node(node);
        self.wait("a node with an old copy to stop", |cluster| cluster.old_copy.is_none()).await;
        copy.swap().unwrap();
        self.start_node(node);
        self.run.count("old copies");
    }

    /// Repeats the command of an operator until the goal is reached.
    async fn reach(&mut self, goal: Goal) {
        let (client, is_reached) = (Client::new(self.supervisor.cluster.config()), Rc::new(Cell::new(false)));
        let reached = Rc::clone(&is_reached);
        self.clients.spawn_local(async move {
            while let Err(error) = client.change_members(&goal, ATTEMPT, |_, _| {}).await {
                assert!(!matches!(&error, ChangeError::Refused(why) if !why.may_pass()), "{goal:?}: {error}");
            }
            reached.set(true);
        });
        self.wait("a change of members", |_| is_reached.get()).await;
        self.run.count("changes of members");
    }
}

/// The time limit for one request of the operator.
const ATTEMPT: Duration = Duration::from_secs(5);
