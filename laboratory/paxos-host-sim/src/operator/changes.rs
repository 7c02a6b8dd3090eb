//! The operator changes the members. Each command runs in the background, so it overlaps with faults and with other
//! commands.

use std::{rc::Rc, time::Duration};

use paxos_host::{change_operation::ChangeFailure, start::Intent};
use paxos_members::{Configuration, Goal};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use rand::RngExt;

use super::{Installation, Operator};
use crate::{
    clock::ms,
    node::Flags,
    tools::{Change, Tool},
};

impl Operator {
    pub(super) fn change_members(&mut self) -> Option<()> {
        let goal = self.draw_goal()?;
        let tool = self.any_tool();
        self.run_command(tool, Change::To(goal.clone()), IMPATIENT);
        let (new, _) = goal.joins.filter(|(new, _)| !self.running().contains(*new))?;
        match self.rng.random_range(0..5) {
            0 => {}
            1 if self.world.setup.has_slips => self.start_wrongly(new),
            _ => self.start(new),
        }
        Some(())
    }

    pub(super) fn move_member(&mut self) -> Option<()> {
        let node = self
            .pick(self.members().all_voters().difference(self.damaged()))
            .filter(|_| self.open.borrow().is_empty())?;
        let machine = self.new_machine();
        self.installation(node).flags.peers.insert(node, machine);
        self.start(node);
        self.run_command(self.tool(), Change::Move(self.addresses(NodeSet::only(node))), IMPATIENT);
        Some(())
    }

    /// Sets up a new node, if the goal needs one. It is not started.
    pub(super) fn draw_goal(&mut self) -> Option<Goal> {
        let members = self.members().members;
        let planned = self.living().difference(self.members().removed).len();
        let has_room = planned < self.world.setup.first.members().len() + usize::from(self.world.setup.spare);
        // A careless operator removes a healthy node beside a damaged one, or one of the last three.
        let is_careless = self.world.setup.has_slips && self.rng.random_bool(0.3);
        let damaged = self.pick(members.nodes().intersection(self.damaged())).filter(|_| !is_careless);
        let leaves = damaged.or_else(|| self.pick(members.nodes()));
        let learner = self.pick(members.learners.intersection(self.living()));
        Some(match (self.rng.random_range(0..4), learner) {
            (0, Some(learner)) => Goal { joins: Some((learner, self.address(learner))), ..Goal::default() },
            (0 | 1, _) if has_room => {
                Goal { joins: Some(self.new_node()?), only_learns: self.rng.random_bool(0.3), ..Goal::default() }
            }
            (2, _) if has_room => Goal { joins: Some(self.new_node()?), leaves, ..Goal::default() },
            _ if is_careless || 3 < members.voters().len() => Goal { leaves, ..Goal::default() },
            _ => Goal { joins: Some(has_room.then(|| self.new_node())??), leaves, ..Goal::default() },
        })
    }

    /// Sets up a node on a new machine, or on that of a removed node.
    pub(super) fn new_node(&mut self) -> Option<(NodeId, String)> {
        let id = NodeId::try_from(self.nodes.len() as u8 + 1).ok()?;
        let free = self.members().may_stop().intersection(self.living()).difference(self.running());
        let machine = match self.pick(free).filter(|_| self.rng.random_bool(0.5)) {
            Some(removed) => {
                self.installation(removed).is_dead = true;
                self.address(removed)
            }
            None => self.new_machine(),
        };
        let mut peers = self.addresses(self.members().nodes());
        peers.insert(id, machine.clone());
        let flags = Flags { intent: Intent::Join, peers, rule: Rule::Majority, expects_data: false };
        self.nodes.insert(id, Installation::new(self.cluster, id, flags));
        Some((id, machine))
    }

    /// The change stays open unless it is made, or refused for a reason that cannot pass.
    pub(super) fn run_command(&mut self, tool: Tool, change: Change, limit: Duration) {
        self.tell(&change);
        if self.has_commands() {
            self.world.judge.count("overlapping changes");
        }
        let open = Rc::clone(&self.open);
        open.borrow_mut().push(change.clone());
        self.commands.push(self.world.clock.spawn(async move {
            let judge = &tool.world.judge;
            let (has_ended, result) = match tool.change(&change, limit).await {
                Ok(()) => {
                    judge.count("changes of members");
                    if !is_made(&change, &judge.members(tool.cluster)) {
                        judge.complain(format!("`{change}` reported success, but the change was not made"));
                    }
                    (true, "done".into())
                }
                Err(ChangeFailure::Rejected(objection)) => (!objection.may_pass(), format!("rejected: {objection}")),
                Err(ChangeFailure::NotDone(why) | ChangeFailure::Unknown(why)) => (false, why),
            };
            judge.tell(format_args!("  {change}: {result}"));
            open.borrow_mut().retain(|other| !has_ended || *other != change);
        }));
    }

    pub(super) fn has_commands(&self) -> bool {
        self.commands.iter().any(|command| self.world.clock.runs(*command))
    }

    pub(super) fn interrupt_commands(&mut self) {
        self.commands.drain(..).for_each(|command| self.world.clock.cancel(command));
    }
}

/// Whether the members `now` show the change. Another command may have removed its node since.
fn is_made(change: &Change, now: &Configuration) -> bool {
    match change {
        Change::Move(to) => {
            to.iter().all(|(node, at)| now.members.addresses.get(node) == Some(at) || now.removed.contains(*node))
        }
        Change::To(Goal { joins, leaves, only_learns, .. }) => {
            let role = if *only_learns { now.members.nodes() } else { now.members.voters() };
            joins.iter().all(|(new, _)| role.union(now.removed).contains(*new))
                && leaves.is_none_or(|old| now.may_stop().contains(old))
        }
    }
}

/// The `--wait` of a command while faults happen.
const IMPATIENT: Duration = ms(5_000);
