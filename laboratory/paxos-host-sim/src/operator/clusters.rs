//! The operator creates clusters with the same name and key, at addresses that were used before.

use std::mem;

use paxos_host::start::Intent;
use paxos_process::NodeSet;
use paxos_quorums::Rule;
use rand::RngExt;

use super::{Installation, Operator};
use crate::{
    life,
    node::{Addresses, Flags},
    users::User,
};

impl Operator {
    /// Creates a cluster at the first addresses. `--new-cluster` stays in the service files.
    pub(super) fn create_cluster(&mut self) {
        let first = self.world.setup.first.rule().of(self.first.keys().copied().collect()).expect("the rule fits");
        self.cluster = self.world.judge.add_cluster(first);
        let flags = founding(self.first.clone(), first.rule());
        self.nodes =
            first.members().iter().map(|id| (id, Installation::new(self.cluster, id, flags.clone()))).collect();
        let is_careless = self.world.setup.has_slips && self.rng.random_bool(0.3) && 2 < self.nodes.len();
        let odd = self.pick(first.members()).filter(|_| is_careless);
        for node in first.members() {
            if Some(node) != odd {
                self.start(node);
            } else if self.rng.random_bool(0.5) {
                self.start_wrongly(node);
            }
        }
        for _ in 0..2 {
            self.world.clock.spawn(User::new(&self.world, self.first.clone()).work());
        }
    }

    /// The clients go on, and so do the old nodes on other machines.
    pub(super) fn create_again(&mut self) {
        self.tell("kill the nodes on the original machines and recreate the cluster there");
        self.world.judge.count("clusters created again");
        self.interrupt_commands();
        self.open.take();
        let old = mem::take(&mut self.nodes).into_iter();
        self.strangers.extend(old.map(|(id, it)| (it.flags.peers[&id].clone(), it.node)));
        for (_, node) in self.strangers.extract_if(.., |(at, _)| self.first.values().any(|first| first == at)) {
            life::kill(&self.world, &node);
        }
        self.create_cluster();
    }

    /// The machine of a member, or of a removed node, gets the node with the same ID of a new cluster.
    pub(super) fn create_second_cluster(&mut self) -> Option<()> {
        let id = self.pick(self.living()).filter(|id| self.can_lose(*id))?;
        self.stop(id);
        self.installation(id).is_dead = true;
        self.tell(format_args!("reassign {id}'s machine to a second cluster"));
        self.world.judge.count("second clusters");
        let mut peers = self.addresses(NodeSet::only(id));
        peers.extend(NodeSet::first(3).without(id).iter().take(2).map(|other| (other, self.new_machine())));
        let cluster =
            self.world.judge.add_cluster(Rule::Majority.of(peers.keys().copied().collect()).expect("there are nodes"));
        for (id, address) in peers.clone() {
            let Installation { node, flags, .. } =
                Installation::new(cluster, id, founding(peers.clone(), Rule::Majority));
            self.tell(format_args!("start {node} {flags}"));
            life::launch(&self.world, &node, flags);
            self.strangers.push((address, node));
        }
        self.world.clock.spawn(User::new(&self.world, peers).work());
        Some(())
    }
}

const fn founding(peers: Addresses, rule: Rule) -> Flags {
    Flags { intent: Intent::NewCluster, peers, rule, expects_data: false }
}
