//! The end of a run: the operator repairs the cluster, and then it must work in every respect.

use std::time::Duration;

use paxos_host::{
    readiness::tolerated,
    start::{Intent, Refusal},
};
use paxos_members::Goal;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::timed::Violation;

use super::{Installation, Operator};
use crate::{clock::ms, judge::Limit, node::Exit, tools::Change, users::User, wording::names};

impl Operator {
    pub(super) async fn finish(&mut self) {
        self.tell("fault injection ends, and the operator starts repairing the cluster");
        self.heal();
        self.interrupt_commands();
        if let Err(problem) = self.check_all().await {
            self.tell(format_args!("  {problem}"));
            self.world.judge.fail(Violation::DoesNotRecover);
        }
    }

    async fn check_all(&mut self) -> Result<(), String> {
        let mut changes = self.open.take();
        self.repair().await?;
        if 0 < self.world.setup.spare {
            changes.extend([self.draw_goal(), self.draw_goal()].into_iter().flatten().map(Change::To));
            changes.retain(|change| match change {
                Change::To(goal) => goal.joins.iter().all(|(new, _)| self.living().contains(*new)),
                Change::Move(_) => false, // the repair has moved all nodes
            });
            for node in self.living().intersection(self.members().unused()) {
                self.follow_advice(node);
            }
            if let Some(change) = self.run_all(changes).await.first() {
                return Err(format!("`{change}` did not finish"));
            }
            // Overlapping changes can make each other impossible. So a last one runs alone, and must succeed.
            if let Some((new, machine)) = self.new_node() {
                self.start(new);
                self.run_all(vec![Change::To(Goal { joins: Some((new, machine)), ..Goal::default() })]).await;
                self.members().all_voters().contains(new).then_some(()).ok_or("a new member could not be added")?;
            }
        }
        self.try_tolerance().await;
        let mut user = User::new(&self.world, self.tool().given);
        user.write().await.ok_or("the final write did not succeed")?;
        user.read().await.ok_or("the final read did not succeed")?;
        Ok(())
    }

    /// Goes on until all living members can vote, and the dead ones are removed if the members may change.
    async fn repair(&mut self) -> Result<(), String> {
        self.those(|it| it.has_slipped && !it.is_dead).iter().for_each(|node| self.start(node));
        self.start_stopped();
        let mut unable = NodeSet::EMPTY;
        for round in 0..ROUNDS {
            for node in unable.intersection(self.in_need_of_help()) {
                self.follow_advice(node);
                self.world.clock.sleep(ms(1_000)).await;
            }
            self.world.clock.sleep(ms(2_000) * (1 + round)).await;
            if self.has_lost_majority() {
                self.world.judge.end_at(Limit::MajorityLost);
            }
            let open = self.run_all(self.needed_changes()).await;
            let can_vote = self.tool().overview().await.map_or(NodeSet::EMPTY, |it| it.can_vote);
            self.tell(format_args!("members: {} can vote", names(can_vote)));
            unable = self.members().nodes().intersection(self.living()).difference(can_vote);
            // A recovery needs all other nodes.
            if self.world.setup.spare == 0 && 1 < self.damaged().len() {
                unable = unable.difference(self.damaged());
            }
            if unable.is_empty() && open.is_empty() && self.needed_changes().is_empty() {
                return Ok(());
            }
        }
        let problem = if unable.is_empty() {
            "a membership change is still outstanding".to_owned()
        } else {
            format!("{} still cannot vote", names(unable))
        };
        Err(format!("after {ROUNDS} rounds of repairs, {problem}"))
    }

    /// Raft also needs the voters of a change that is not chosen yet.
    fn has_lost_majority(&self) -> bool {
        let chosen = self.members();
        let servers = self.nodes.values().filter_map(|it| self.world.server_of(&it.node));
        let used = servers.map(|server| server.memory.borrow().replica.configuration().clone());
        let intact = self.living().difference(self.damaged());
        used.filter(|used| chosen.members.number < used.members.number)
            .chain([chosen.clone()])
            .any(|members| tolerated(&members, intact).is_none())
    }

    /// A node that runs with its data must come back by itself, unless a node has moved and not all members have
    /// learned this.
    fn in_need_of_help(&self) -> NodeSet {
        let members = self.members().nodes().intersection(self.living());
        let has_missed_move = |it: &Installation| {
            let mut known = it.flags.peers.clone();
            known.extend(it.node.disk.borrow().members.iter().flat_map(|file| file.peers.clone()));
            members.iter().any(|node| known.get(&node).is_some_and(|at| *at != self.address(node)))
        };
        if !self.those(has_missed_move).intersection(members).is_empty() {
            return self.living();
        }
        self.those(|it| it.node.life.get().is_none() || it.node.disk.borrow().history.met.is_empty())
            .union(self.damaged())
    }

    /// Dead members leave, and moved ones get their addresses.
    fn needed_changes(&self) -> Vec<Change> {
        let members = self.members().members;
        let dead = members.nodes().difference(self.living()).iter().filter(|_| 0 < self.world.setup.spare);
        let mut moved = self.addresses(members.nodes().intersection(self.living()));
        moved.retain(|node, at| members.addresses.get(node).or(self.first.get(node)) != Some(at));
        let removals = dead.map(|node| Change::To(Goal { leaves: Some(node), ..Goal::default() }));
        removals.chain((!moved.is_empty()).then_some(Change::Move(moved))).collect()
    }

    /// Does what the manual or the error says about a node that cannot vote. No advice may cost data that the cluster
    /// counts on.
    fn follow_advice(&mut self, id: NodeId) {
        use Refusal::{LostLearner, LostVoter, NoData, NotNew};

        self.stop(id);
        let members = self.members();
        let node = &self.nodes[&id].node;
        let exit = node.exit.take();
        let history = node.disk.borrow().history;
        let lost = self.damaged().intersection(self.living()).intersection(members.nodes());
        let may_lose_data = lost.contains(id) || history.met.is_empty();
        let must_stay_down = match &exit {
            Some(Exit::Refused(why)) => matches!(**why, NoData | NotNew(_) | LostVoter(_) | LostLearner(_)),
            // A recovery needs all other nodes, so two of them wait for each other.
            _ => lost.contains(id) && 1 < lost.len(),
        };
        let has_wrong_data = matches!(exit, Some(Exit::OldCopy | Exit::LogOfOtherMembers))
            || (history.replaces_lost && history.has_founded);
        if members.unused().contains(id) {
            node.disk.take();
        } else if node.disk.borrow_mut().second_cluster.take().is_some() {
            self.tell(format_args!("delete {id}'s second-cluster file"));
            self.installation(id).flags.intent = Intent::Member;
        } else if may_lose_data && must_stay_down {
            self.tell(format_args!("leave {id} down permanently"));
            self.installation(id).is_dead = true;
            return;
        } else if may_lose_data && has_wrong_data {
            self.empty_directory(id);
        } else if history.has_founded && history.met.is_empty() && self.first.contains_key(&id) {
            self.tell(format_args!("delete {id}'s known-nodes file, since it has never connected to a peer"));
            node.disk.borrow_mut().files.data_ids = None;
        }
        let peers = self.addresses(members.nodes().with(id));
        let is_damaged = self.damaged().contains(id);
        let flags = &mut self.installation(id).flags;
        flags.peers = peers;
        if is_damaged && flags.intent == Intent::NewCluster {
            flags.intent = Intent::Member;
        }
        self.start(id);
    }

    /// Runs these changes at the same time, and returns those that have not ended.
    async fn run_all(&mut self, changes: Vec<Change>) -> Vec<Change> {
        changes.into_iter().for_each(|change| self.run_command(self.tool(), change, PATIENT));
        while self.has_commands() {
            self.world.clock.sleep(ms(100)).await;
        }
        self.open.take()
    }
}

const ROUNDS: u32 = 6;
/// The `--wait` of a command after the faults.
const PATIENT: Duration = ms(15_000);
