//! The faults of machines and of the network, and the slips at the start of a node.

use std::{mem, rc::Rc};

use paxos_host::{readiness::tolerated, start::Intent};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::timed::{Aim, Kind};
use rand::RngExt;

use super::Operator;
use crate::{
    clock::ms,
    node::{Disk, History},
    wording::names,
};

impl Operator {
    /// Each fault lasts until another step ends it.
    pub(super) fn fault(&mut self, kind: Kind) -> Option<()> {
        let all = self.living().difference(self.members().may_stop());
        let node = self.pick(all)?;
        match kind {
            Kind::Crashed => self.crash(NodeSet::only(node)),
            Kind::AllCrashed => self.crash(self.running()),
            Kind::Replaced => self.lose_disk(node)?,
            Kind::Paused => {
                self.tell(format_args!("{node}'s machine hangs"));
                self.world.paused.borrow_mut().insert(self.address(node));
            }
            Kind::OneWay => {
                let to = self.pick(all.without(node))?;
                self.tell(format_args!("block the connections from {node} to {to}"));
                self.cut(NodeSet::only(node), NodeSet::only(to));
            }
            Kind::Isolated | Kind::Halves => {
                let side =
                    all.iter().filter(|it| *it == node || kind == Kind::Halves && self.rng.random_bool(0.4)).collect();
                self.tell(format_args!(
                    "partition the network between {} on one side and {} on the other",
                    names(side),
                    names(all.difference(side))
                ));
                self.cut(side, all.difference(side));
                self.cut(all.difference(side), side);
            }
            other => unreachable!("the host simulation doesn't inject this fault: {other}"),
        }
        self.world.judge.count(kind.name());
        Some(())
    }

    pub(super) fn heal(&self) {
        if 0 < self.world.cuts.take().len() + self.world.paused.take().len() {
            self.tell("the network heals and all machines resume");
        }
    }

    /// Whether the cluster would keep a quorum without the data of `node`.
    pub(super) fn can_lose(&self, node: NodeId) -> bool {
        let members = self.members();
        let intact = self.those(|it| !it.node.disk.borrow().history.met.is_empty()).difference(self.damaged());
        tolerated(&members, intact.without(node)).is_some()
    }

    pub(super) fn start_wrongly(&mut self, node: NodeId) {
        let mut flags = self.nodes[&node].flags.clone();
        flags.intent = [Intent::Member, Intent::NewCluster, Intent::Join][self.rng.random_range(0..3)];
        match self.rng.random_range(0..7) {
            0 | 1 => flags.peers = self.addresses(self.members().nodes()),
            2 => flags.peers.clone_from(&self.first),
            3 if 2 < flags.peers.len() => _ = flags.peers.pop_first(),
            4 => flags.rule = format!("flexible {} 1", flags.peers.len()).parse().expect("a valid rule"),
            5 => flags.expects_data = flags.intent != Intent::NewCluster,
            _ => {}
        }
        flags.peers.insert(node, self.address(node));
        self.world.judge.count("starts with wrong options");
        self.start_with(node, flags);
    }

    /// Gives a node the `members.toml` that it had at the last such step. Only a first member has ever had none.
    pub(super) fn swap_members_file(&mut self) -> Option<()> {
        let node = self.pick(self.those(|it| !it.is_dead && it.node.disk.borrow().members.is_some()))?;
        self.stop(node);
        let has_joined = !self.first.contains_key(&node);
        let it = self.installation(node);
        if has_joined && it.old_members.is_none() {
            it.old_members.clone_from(&it.node.disk.borrow().members);
        }
        mem::swap(&mut it.old_members, &mut it.node.disk.borrow_mut().members);
        let file = it.node.disk.borrow().members.as_ref().map_or(0, |file| file.changes);
        self.tell(format_args!("restore {node}'s members.toml to its state after membership change {file}"));
        self.world.judge.count("old files of members");
        self.start(node);
        Some(())
    }

    /// Copies the directory of a voter, lets it vote, and goes back to the copy.
    pub(super) async fn start_old_copy(&mut self) -> Option<()> {
        let id = self.pick(self.members().all_voters().difference(self.damaged())).filter(|id| self.can_lose(*id))?;
        let node = Rc::clone(&self.nodes[&id].node);
        let past = self.world.server_of(&node)?.memory.borrow().replica.past(id);
        self.stop(id);
        self.tell(format_args!("copy {id}'s data directory"));
        let mut copy = node.disk.borrow().clone();
        copy.history.old_past = Some(past);
        self.start(id);
        self.world.clock.sleep(ms(1_500)).await;
        past.lacks(self.world.server_of(&node)?.memory.borrow().pasts.proved_past()).filter(|_| self.can_lose(id))?;
        self.stop(id);
        self.tell(format_args!("replace {id}'s data directory with the outdated copy"));
        self.world.judge.count(Aim::OldCopy.name());
        node.disk.replace(copy);
        self.start(id);
        Some(())
    }

    fn crash(&mut self, nodes: NodeSet) {
        for node in nodes {
            self.stop(node);
            if self.nodes[&node].node.disk.borrow_mut().log.lose_unsynced() {
                self.world.judge.count(Aim::PowerCut.name());
            }
        }
        for node in nodes {
            if self.rng.random_bool(0.7) {
                self.start(node);
            }
        }
    }

    fn lose_disk(&mut self, node: NodeId) -> Option<()> {
        self.can_lose(node).then(|| self.stop(node))?;
        if self.rng.random_bool(0.2) {
            self.tell(format_args!("{node} loses its log but keeps its other files"));
            let mut disk = self.nodes[&node].node.disk.borrow_mut();
            disk.lose_log();
            disk.history = History { replaces_lost: true, ..History::default() };
        } else {
            self.empty_directory(node);
        }
        // The manual says to take this option out.
        if !self.world.setup.has_slips && self.nodes[&node].flags.intent == Intent::NewCluster {
            self.installation(node).flags.intent = Intent::Member;
        }
        if self.world.setup.has_slips && self.rng.random_bool(0.6) {
            self.start_wrongly(node);
        } else {
            self.start(node);
        }
        Some(())
    }

    pub(super) fn empty_directory(&self, node: NodeId) {
        self.tell(format_args!("{node} gets an empty data directory"));
        self.nodes[&node]
            .node
            .disk
            .replace(Disk { history: History { replaces_lost: true, ..History::default() }, ..Disk::default() });
    }

    fn cut(&mut self, from: NodeSet, to: NodeSet) {
        for from in from {
            self.world.cuts.borrow_mut().extend(to.iter().map(|to| (self.address(from), self.address(to))));
        }
        self.last_cut = self.world.now();
    }
}
