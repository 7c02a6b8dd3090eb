//! The operator's steps that inject machine and network faults, or start a node with the wrong options or files.

use std::{mem, rc::Rc};

use paxos_host::{readiness::tolerated, start::Intent};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::timed::{Kind, TargetedFault};
use rand::RngExt;

use super::Operator;
use crate::{
    clock::ms,
    node::{Disk, DiskHistory},
    text::format_nodes,
};

impl Operator {
    /// Injects a fault, which lasts until another step ends it. Returns `None` if the fault isn't currently possible.
    pub(super) fn inject_fault(&mut self, kind: Kind) -> Option<()> {
        let candidates = self.surviving_nodes().difference(self.configuration().may_stop());
        let node = self.pick_node(candidates)?;

        match kind {
            Kind::Crashed => self.crash(NodeSet::only(node)),
            Kind::AllCrashed => self.crash(self.running_nodes()),
            Kind::Replaced => self.lose_disk(node)?,
            Kind::Paused => {
                self.log(format_args!("{node}'s machine hangs"));
                self.world.paused_machines.borrow_mut().insert(self.address(node));
            }
            Kind::OneWay => {
                let to = self.pick_node(candidates.without(node))?;
                self.log(format_args!("block the connections from {node} to {to}"));
                self.cut_links(NodeSet::only(node), NodeSet::only(to));
            }
            Kind::Isolated | Kind::Halves => {
                // `node` is on one side, either alone or with a random selection of the others.
                let is_on_side = |other: &NodeId| *other == node || (kind == Kind::Halves && self.rng.random_bool(0.4));
                let side = candidates.iter().filter(is_on_side).collect();
                let other_side = candidates.difference(side);

                self.log(format_args!(
                    "partition the network between {} on one side and {} on the other",
                    format_nodes(side),
                    format_nodes(other_side)
                ));
                self.cut_links(side, other_side);
                self.cut_links(other_side, side);
            }
            other => unreachable!("the host simulation doesn't inject this fault: {other}"),
        }

        self.world.checker.count(kind.name());
        Some(())
    }

    /// Restores all cut links and resumes all paused machines.
    pub(super) fn heal(&self) {
        let cut_links = self.world.cut_links.take();
        let paused_machines = self.world.paused_machines.take();
        if !cut_links.is_empty() || !paused_machines.is_empty() {
            self.log("the network heals and all machines resume");
        }
    }

    /// Whether the cluster would still have a quorum without the data of `node`.
    pub(super) fn can_afford_to_lose(&self, node: NodeId) -> bool {
        let established_nodes =
            self.nodes_where(|installation| !installation.node.disk.borrow().history.peers_met.is_empty());
        let intact_nodes = established_nodes.difference(self.damaged_nodes());
        tolerated(&self.configuration(), intact_nodes.without(node)).is_some()
    }

    /// Starts a node with a random choice of `--new-cluster`, `--join` or neither, and often with other `--peers`,
    /// `--quorums` or `--expect-data` too.
    pub(super) fn start_with_wrong_flags(&mut self, node: NodeId) {
        let mut flags = self.installations[&node].flags.clone();
        flags.intent = [Intent::Member, Intent::NewCluster, Intent::Join][self.rng.random_range(0..3)];

        match self.rng.random_range(0..7) {
            // Use the current members as peers.
            0 | 1 => flags.peers = self.addresses(self.configuration().nodes()),
            // Use the initial members as peers.
            2 => flags.peers.clone_from(&self.initial_addresses),
            // Leave out a peer.
            3 if flags.peers.len() > 2 => _ = flags.peers.pop_first(),
            // Use quorums in which all nodes must promise, but one vote is enough.
            4 => flags.quorum_rule = format!("flexible {} 1", flags.peers.len()).parse().expect("a valid rule"),
            5 => flags.expects_data = flags.intent != Intent::NewCluster,
            _ => {}
        }

        flags.peers.insert(node, self.address(node));
        self.world.checker.count("starts with wrong options");
        self.start_with_flags(node, flags);
    }

    /// Restarts a node with the `members.toml` that it had when this step last picked it. The first time, an initial
    /// member loses the file, while a node that joined later keeps it, since it has never been without one.
    pub(super) fn restore_old_members_file(&mut self) -> Option<()> {
        let candidates = self.nodes_where(|installation| {
            !installation.is_dead && installation.node.disk.borrow().members_file.is_some()
        });
        let node = self.pick_node(candidates)?;
        self.kill(node);

        let joined_later = !self.initial_addresses.contains_key(&node);
        let installation = self.installation_mut(node);
        if joined_later && installation.old_members_file.is_none() {
            installation.old_members_file.clone_from(&installation.node.disk.borrow().members_file);
        }
        mem::swap(&mut installation.old_members_file, &mut installation.node.disk.borrow_mut().members_file);

        let change_number =
            installation.node.disk.borrow().members_file.as_ref().map_or(0, |members_file| members_file.change_number);
        self.log(format_args!("restore {node}'s members.toml to its state after membership change {change_number}"));
        self.world.checker.count("old files of members");
        self.start(node);
        Some(())
    }

    /// Copies a voter's data directory, lets the node run for a while, and then restarts it from the outdated copy.
    pub(super) async fn start_from_old_copy(&mut self) -> Option<()> {
        let intact_voters = self.configuration().all_voters().difference(self.damaged_nodes());
        let id = self.pick_node(intact_voters).filter(|id| self.can_afford_to_lose(*id))?;
        let node = Rc::clone(&self.installations[&id].node);
        // A node's *past* summarises what it has stored.
        let copy_past = self.world.server_of(&node)?.memory.borrow().replica.past(id);

        self.kill(id);
        self.log(format_args!("copy {id}'s data directory"));
        let mut copy = node.disk.borrow().clone();
        copy.history.old_copy_past = Some(copy_past);

        // Give the node time to store something that the copy doesn't have.
        self.start(id);
        self.world.clock.sleep(ms(1_500)).await;
        let latest_past = self.world.server_of(&node)?.memory.borrow().past_tracker.proved_past();
        let is_outdated = copy_past.lacks(latest_past).is_some();
        if !is_outdated || !self.can_afford_to_lose(id) {
            return None;
        }

        self.kill(id);
        self.log(format_args!("replace {id}'s data directory with the outdated copy"));
        self.world.checker.count(TargetedFault::OldCopy.name());
        node.disk.replace(copy);
        self.start(id);
        Some(())
    }

    /// Crashes `nodes`, which lose their unsynced records, and restarts most of them immediately.
    fn crash(&mut self, nodes: NodeSet) {
        for node in nodes {
            self.kill(node);
            let was_syncing = self.installations[&node].node.disk.borrow_mut().log.lose_unsynced();
            if was_syncing {
                self.world.checker.count(TargetedFault::PowerCut.name());
            }
        }

        for node in nodes {
            if self.rng.random_bool(0.7) {
                self.start(node);
            }
        }
    }

    /// Destroys a node's log or its whole data directory and restarts the node, provided that the cluster keeps a
    /// quorum.
    fn lose_disk(&mut self, node: NodeId) -> Option<()> {
        if !self.can_afford_to_lose(node) {
            return None;
        }

        self.kill(node);
        if self.rng.random_bool(0.2) {
            self.log(format_args!("{node} loses its log but keeps its other files"));
            let mut disk = self.installations[&node].node.disk.borrow_mut();
            disk.lose_log();
            disk.history = DiskHistory { replaces_lost_disk: true, ..DiskHistory::default() };
        } else {
            self.wipe_directory(node);
        }

        // The documentation says to remove `--new-cluster` after a disk is lost.
        if !self.world.setup.has_operator_mistakes && self.installations[&node].flags.intent == Intent::NewCluster {
            self.installation_mut(node).flags.intent = Intent::Member;
        }

        if self.world.setup.has_operator_mistakes && self.rng.random_bool(0.6) {
            self.start_with_wrong_flags(node);
        } else {
            self.start(node);
        }
        Some(())
    }

    pub(super) fn wipe_directory(&self, node: NodeId) {
        self.log(format_args!("{node} gets an empty data directory"));
        self.installations[&node].node.disk.replace(Disk {
            history: DiskHistory { replaces_lost_disk: true, ..DiskHistory::default() },
            ..Disk::default()
        });
    }

    /// Cuts the links from each node in `sources` to each node in `targets`, in that direction only.
    fn cut_links(&mut self, sources: NodeSet, targets: NodeSet) {
        for from in sources {
            let links = targets.iter().map(|to| (self.address(from), self.address(to)));
            self.world.cut_links.borrow_mut().extend(links);
        }
        self.last_cut_at = self.world.now();
    }
}
