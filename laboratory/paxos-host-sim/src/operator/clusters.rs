//! The operator's steps that create clusters. All clusters have the same name and key and may reuse addresses, so nodes
//! and clients can mistake one for another.

use std::mem;

use paxos_host::start::Intent;
use paxos_process::NodeSet;
use paxos_quorums::Rule;
use rand::RngExt;

use super::{Installation, Operator};
use crate::{
    lifecycle,
    node::{Addresses, Flags},
    users::User,
};

impl Operator {
    /// Creates a cluster at the initial addresses, and starts two users (clients that read and write). The operator
    /// leaves `--new-cluster` in the service files, which hold each node's usual options.
    pub(super) fn create_cluster(&mut self) {
        let founders = self.initial_addresses.keys().copied().collect();
        let initial_members = self.world.setup.initial_members.rule().of(founders).expect("the rule fits");
        self.cluster = self.world.checker.add_cluster(initial_members);

        let flags = founder_flags(self.initial_addresses.clone(), initial_members.rule());
        let install = |id| (id, Installation::new(self.cluster, id, flags.clone()));
        self.installations = initial_members.members().iter().map(install).collect();

        // A careless operator starts one of the nodes with the wrong options, or not at all.
        let is_careless =
            self.world.setup.has_operator_mistakes && self.rng.random_bool(0.3) && self.installations.len() > 2;
        let neglected_node = self.pick_node(initial_members.members()).filter(|_| is_careless);
        for node in initial_members.members() {
            if Some(node) != neglected_node {
                self.start(node);
            } else if self.rng.random_bool(0.5) {
                self.start_with_wrong_flags(node);
            }
        }

        for _ in 0..2 {
            self.world.clock.spawn(User::new(&self.world, self.initial_addresses.clone()).run());
        }
    }

    /// Replaces the cluster with a new one at the initial addresses. The old cluster's users keep running, and so do
    /// any of its nodes on other machines.
    pub(super) fn recreate_cluster(&mut self) {
        self.log("kill the nodes on the original machines and recreate the cluster there");
        self.world.checker.count("clusters created again");
        self.cancel_commands();
        self.pending_changes.take();

        for (id, installation) in mem::take(&mut self.installations) {
            let machine = installation.flags.peers[&id].clone();
            self.foreign_nodes.push((machine, installation.node));
        }

        let is_initial_machine = |machine: &String| self.initial_addresses.values().any(|address| address == machine);
        for (_, node) in self.foreign_nodes.extract_if(.., |(machine, _)| is_initial_machine(machine)) {
            lifecycle::kill(&self.world, &node);
        }

        self.create_cluster();
    }

    /// Takes over the machine of a member or a removed node for a new three-node cluster, in which the node on that
    /// machine has the same ID.
    pub(super) fn create_second_cluster(&mut self) -> Option<()> {
        let id = self.pick_node(self.surviving_nodes()).filter(|id| self.can_afford_to_lose(*id))?;
        self.kill(id);
        self.installation_mut(id).is_dead = true;
        self.log(format_args!("reassign {id}'s machine to a second cluster"));
        self.world.checker.count("second clusters");

        let mut peers = self.addresses(NodeSet::only(id));
        for other_id in NodeSet::first(3).without(id).iter().take(2) {
            peers.insert(other_id, self.new_machine());
        }
        let initial_members = Rule::Majority.of(peers.keys().copied().collect()).expect("there are nodes");
        let cluster = self.world.checker.add_cluster(initial_members);

        for (founder, address) in peers.clone() {
            let Installation { node, flags, .. } =
                Installation::new(cluster, founder, founder_flags(peers.clone(), Rule::Majority));
            self.log(format_args!("start {node} {flags}"));
            lifecycle::launch(&self.world, &node, flags);
            self.foreign_nodes.push((address, node));
        }

        self.world.clock.spawn(User::new(&self.world, peers).run());
        Some(())
    }
}

const fn founder_flags(peers: Addresses, quorum_rule: Rule) -> Flags {
    Flags { intent: Intent::NewCluster, peers, quorum_rule, expects_data: false }
}
