//! The operator's membership changes. Each command runs in the background, so it can overlap with faults and with other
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
    /// Starts a random membership change. If it adds a node, the operator may start that node correctly, start it with
    /// the wrong options, or leave it stopped.
    pub(super) fn change_members(&mut self) -> Option<()> {
        let goal = self.pick_goal()?;
        let tool = self.possibly_outdated_tool();
        self.run_command(tool, Change::Members(goal.clone()), FAULT_PERIOD_COMMAND_TIMEOUT);

        let (new_node, _) = goal.joins?;
        if self.running_nodes().contains(new_node) {
            return None;
        }

        match self.rng.random_range(0..5) {
            0 => {} // leave it stopped
            1 if self.world.setup.has_operator_mistakes => self.start_with_wrong_flags(new_node),
            _ => self.start(new_node),
        }
        Some(())
    }

    /// Restarts a voter on a new machine and runs `members move` for it, unless another change is pending.
    pub(super) fn move_member(&mut self) -> Option<()> {
        let node = self.pick_node(self.configuration().all_voters().difference(self.damaged_nodes()))?;
        if !self.pending_changes.borrow().is_empty() {
            return None;
        }

        let machine = self.new_machine();
        self.installation_mut(node).flags.peers.insert(node, machine);
        self.start(node);
        self.run_command(self.tool(), Change::Move(self.addresses(NodeSet::only(node))), FAULT_PERIOD_COMMAND_TIMEOUT);
        Some(())
    }

    /// Picks a random membership change. If it needs a new node, that node is installed but not started.
    pub(super) fn pick_goal(&mut self) -> Option<Goal> {
        let members = self.configuration().members;
        let planned_size = self.surviving_nodes().difference(self.configuration().removed).len();
        let max_size = self.world.setup.initial_members.members().len() + usize::from(self.world.setup.spare_members);
        let can_grow = planned_size < max_size;

        // A careless operator may remove a healthy node instead of a damaged one, or one of the last three voters.
        let is_careless = self.world.setup.has_operator_mistakes && self.rng.random_bool(0.3);
        let damaged_member =
            self.pick_node(members.nodes().intersection(self.damaged_nodes())).filter(|_| !is_careless);
        let leaving_node = damaged_member.or_else(|| self.pick_node(members.nodes()));
        let learner = self.pick_node(members.learners.intersection(self.surviving_nodes()));

        Some(match (self.rng.random_range(0..4), learner) {
            // Promote a learner.
            (0, Some(learner)) => Goal { joins: Some((learner, self.address(learner))), ..Goal::default() },
            // Add a voter or a learner.
            (0 | 1, _) if can_grow => Goal {
                joins: Some(self.install_new_node()?),
                only_learns: self.rng.random_bool(0.3),
                ..Goal::default()
            },
            // Replace a member.
            (2, _) if can_grow => {
                Goal { joins: Some(self.install_new_node()?), leaves: leaving_node, ..Goal::default() }
            }
            // Remove a member.
            _ if is_careless || members.voters().len() > 3 => Goal { leaves: leaving_node, ..Goal::default() },
            // There are too few voters to remove one, so replace it instead.
            _ if can_grow => Goal { joins: Some(self.install_new_node()?), leaves: leaving_node, ..Goal::default() },
            _ => return None,
        })
    }

    /// Installs a node on a new machine or on a removed node's machine, and returns its ID and address.
    pub(super) fn install_new_node(&mut self) -> Option<(NodeId, String)> {
        let id = NodeId::try_from(self.installations.len() as u8 + 1).ok()?;
        let decommissioned_nodes =
            self.configuration().may_stop().intersection(self.surviving_nodes()).difference(self.running_nodes());

        let reused_node = self.pick_node(decommissioned_nodes).filter(|_| self.rng.random_bool(0.5));
        let machine = match reused_node {
            Some(removed_node) => {
                self.installation_mut(removed_node).is_dead = true;
                self.address(removed_node)
            }
            None => self.new_machine(),
        };

        let mut peers = self.addresses(self.configuration().nodes());
        peers.insert(id, machine.clone());
        let flags = Flags { intent: Intent::Join, peers, quorum_rule: Rule::Majority, expects_data: false };
        self.installations.insert(id, Installation::new(self.cluster, id, flags));
        Some((id, machine))
    }

    /// Runs a membership command in the background. The change remains pending unless it is made or permanently
    /// rejected.
    pub(super) fn run_command(&mut self, tool: Tool, change: Change, timeout: Duration) {
        self.log(&change);
        if self.has_running_commands() {
            self.world.checker.count("overlapping changes");
        }

        let pending_changes = Rc::clone(&self.pending_changes);
        pending_changes.borrow_mut().push(change.clone());
        self.command_tasks.push(self.world.clock.spawn(async move {
            let checker = &tool.world.checker;
            let (is_final, description) = match tool.change_members(&change, timeout).await {
                Ok(()) => {
                    checker.count("changes of members");
                    if !is_applied(&change, &checker.configuration(tool.cluster)) {
                        checker.fail_with_message(format!("`{change}` reported success, but the change was not made"));
                    }
                    (true, "done".into())
                }
                Err(ChangeFailure::Rejected(objection)) => {
                    (!objection.is_transient(), format!("rejected: {objection}"))
                }
                Err(ChangeFailure::NotDone(reason) | ChangeFailure::Unknown(reason)) => (false, reason),
            };

            checker.log(format_args!("  {change}: {description}"));
            if is_final {
                pending_changes.borrow_mut().retain(|pending| *pending != change);
            }
        }));
    }

    pub(super) fn has_running_commands(&self) -> bool {
        self.command_tasks.iter().any(|task| self.world.clock.is_running(*task))
    }

    pub(super) fn cancel_commands(&mut self) {
        for task in self.command_tasks.drain(..) {
            self.world.clock.cancel(task);
        }
    }
}

/// Whether `configuration` reflects `change`. Adding or moving a node also counts as done if another command has since
/// removed that node.
fn is_applied(change: &Change, configuration: &Configuration) -> bool {
    match change {
        Change::Move(addresses) => addresses.iter().all(|(node, address)| {
            configuration.members.addresses.get(node) == Some(address) || configuration.removed.contains(*node)
        }),
        Change::Members(Goal { joins: joining, leaves: leaving, only_learns: is_learner, .. }) => {
            let nodes_in_role =
                if *is_learner { configuration.members.nodes() } else { configuration.members.voters() };
            let has_joined = joining.iter().all(|(node, _)| nodes_in_role.union(configuration.removed).contains(*node));
            let has_left = leaving.is_none_or(|node| configuration.may_stop().contains(node));
            has_joined && has_left
        }
    }
}

/// The `--wait` timeout for commands during the fault period.
const FAULT_PERIOD_COMMAND_TIMEOUT: Duration = ms(5_000);
