//! Executes the steps of a timed plan, and checks that the nodes make progress once the faults have stopped.
//!
//! A step refers to *roles*, which the run maps to nodes, and can wait for a *moment*, such as an election.

use paxos_process::{NodeId, NodeSet};
use paxos_sim::Choice;

use super::{Fate, Link, QueueKey, Scheduled, TimedRun};
use crate::{
    Stage,
    bounds::{PROGRESS, SYNC},
    faults,
    ledger::{Failure, FailureKind, command_of, list_nodes},
    plan::Method,
    step::{Loss, Moment, Rates, Role, Roles, Step, random},
    trace::TraceEvent,
};

impl TimedRun<'_> {
    /// Starts the nodes, executes every step, and then ends all faults and checks for progress.
    pub(super) fn execute(&mut self) -> Result<(), Failure> {
        // Replace the placeholder processes with real ones by crashing and restarting them.
        for node in self.nodes {
            self.world.apply(&Choice::Crash(node), &mut ());
        }
        for node in self.nodes {
            let line = self.trace.add(0, node, None, || TraceEvent::Started { is_restart: false });
            self.apply_choice(node, &Choice::Restart(node), line)?;
        }

        if self.plan.stage == Stage::Economy {
            return self.measure_costs();
        }

        let (_, plan_steps) = self.plan.expand();
        for step in plan_steps {
            self.execute_step(step)?;
        }

        self.end_faults()?;
        self.check_progress()
    }

    /// Repairs the network and the disks, and in stage 4 restarts the crashed nodes. Some plans leave a minority down.
    fn end_faults(&mut self) -> Result<(), Failure> {
        // If all nodes were up, the one with the best log could hide that the others would never elect a leader.
        let down_roles =
            if self.plan.method == Method::BareMajority { faults::roles_left_down(self.nodes) } else { NodeSet::EMPTY };
        let restarting_roles =
            if self.plan.stage == Stage::Restart { self.nodes.difference(down_roles) } else { NodeSet::EMPTY };

        for role in down_roles {
            self.execute_step(Step::Crash(role, Loss::All))?;
        }
        for step in [Step::Heal, Step::Release, Step::FaultRates(Rates::NONE), Step::SyncTime(self.nodes, SYNC)] {
            self.execute_step(step)?;
        }
        for role in restarting_roles {
            self.execute_step(Step::Restart(role))?;
        }
        Ok(())
    }

    /// Sends one more command and checks that, without further faults, every client gets a response and every running
    /// node delivers the whole log.
    pub(super) fn check_progress(&mut self) -> Result<(), Failure> {
        let start_time = self.now;
        let running_nodes = self.nodes.iter().filter(|node| self.world.is_up(*node)).collect();
        self.start_client(self.leaders.last().copied().unwrap_or(self.roles[0]))?;

        let find_waiting_client = |run: &Self| run.ledger.clients.iter().position(|client| client.response.is_none());
        let is_done =
            |run: &Self| find_waiting_client(run).is_none() && run.ledger.find_lagging_node(running_nodes).is_none();
        if self.run_until(PROGRESS, is_done)? {
            return Ok(());
        }

        let healthy_since =
            format!("Since {start_time} ms, {} have been running on a healthy network", list_nodes(running_nodes));
        if let Some(client) = find_waiting_client(self) {
            let leader_note = if self.leaders.is_empty() { ", and there is no leader" } else { "" };
            let description = format!(
                "the client that sent {:?} has no response after {PROGRESS} ms without faults{leader_note}",
                command_of(client)
            );
            let expectation = format!("{healthy_since}, so every client must get a response.");
            let failure = Failure::new(FailureKind::Stalled, description, expectation);
            return Err(Failure { client: Some(client), ..failure });
        }

        let (node, position) = self.ledger.find_lagging_node(running_nodes).expect("the run is not done");
        let (client, expectation, expectation_line) = self.ledger.expectation_at(position);
        let description =
            format!("{node} has not delivered {:?} after {PROGRESS} ms without faults", command_of(client));
        Err(Failure {
            kind: FailureKind::Stalled,
            description,
            expectation: format!("{expectation}\n{healthy_since}, so each of them must deliver the whole log."),
            expectation_line,
            client: Some(client),
        })
    }

    pub(super) fn execute_step(&mut self, step: Step) -> Result<(), Failure> {
        match step {
            Step::Wait(duration) => _ = self.run_until(duration, |_| false)?,
            Step::Until(moment) => self.wait_for(moment)?,
            Step::BindLeader(role) => {
                if let Some(leader_index) = self.roles.iter().position(|node| self.leaders.last() == Some(node)) {
                    self.roles.swap(leader_index, usize::from(role.0 - 1));
                }
            }
            Step::Submit(role) => {
                self.latest_moments.clear();
                self.start_client(self.node_of(role))?;
            }
            Step::Crash(role, loss) => self.crash(self.node_of(role), loss),
            Step::Restart(role) if self.world.is_up(self.node_of(role)) => {}
            Step::Restart(role) => {
                let node = self.node_of(role);
                let line = self.trace.add(self.now, node, None, || TraceEvent::Started { is_restart: true });
                self.apply_choice(node, &Choice::Restart(node), line)?;
            }
            Step::FireTimers(role) => {
                let node = self.node_of(role);
                let timers = self.world.timers(node).to_vec();
                self.trace_fault(!timers.is_empty(), format!("the timers of {node} fire early"));
                for timer in timers {
                    self.fire_timer(node, timer)?;
                }
            }
            Step::SyncTime(roles, sync_ms) => {
                let nodes = self.nodes_of(roles);
                let slow_sync_ms = if sync_ms == SYNC { None } else { Some(sync_ms) };
                for node in nodes {
                    self.machine(node).slow_sync_ms = slow_sync_ms;
                }
                let description = format!("the disks of {nodes} become slow: a sync takes {sync_ms} ms");
                self.trace_fault(slow_sync_ms.is_some(), description);
            }
            Step::FaultRates(rates) => self.fault_rates = rates,
            Step::Cut(..) | Step::CutOneWay(..) | Step::Hold(..) | Step::Heal | Step::Release => {
                self.change_links(step);
            }
        }
        Ok(())
    }

    /// Runs until `moment` occurs or the wait times out.
    fn wait_for(&mut self, moment: Moment) -> Result<(), Failure> {
        let has_occurred = |run: &Self| run.latest_moments.contains(&moment);
        let has_response = |run: &Self| run.ledger.clients.last().is_none_or(|client| client.response.is_some());

        match moment {
            Moment::HasLeader => self.wait_for_election(|run| !run.leaders.is_empty())?,
            Moment::Responded => _ = self.run_until(MOMENT_TIMEOUT_MS, has_response)?,
            Moment::Elected => {
                self.wait_for_election(has_occurred)?;
                self.latest_moments.clear();
            }
            Moment::Proposed | Moment::Written => {
                self.run_until(MOMENT_TIMEOUT_MS, has_occurred)?;
                self.latest_moments.clear();
            }
        }
        Ok(())
    }

    /// Waits for an election. As long as a connected majority has no leader, the wait extends to the full time allowed
    /// for progress. Without that, a long election timeout would let the faults pass before there was a leader to hit.
    fn wait_for_election(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), Failure> {
        let can_reach = |from, to| {
            self.world.is_up(to) && self.links.get(&(from, to)).is_none_or(|link| !link.is_cut && link.held.is_none())
        };
        let count_connected =
            |node| self.nodes.iter().filter(|other| can_reach(node, *other) && can_reach(*other, node)).count();
        let electable: NodeSet =
            self.nodes.iter().filter(|node| count_connected(*node) > self.nodes.len() / 2).collect();

        if !self.run_until(ELECTION_TIMEOUT_MS, &is_done)? && !electable.is_empty() {
            let has_electable_leader = |run: &Self| run.leaders.iter().any(|leader| electable.contains(*leader));
            self.run_until(PROGRESS - ELECTION_TIMEOUT_MS, |run| is_done(run) || has_electable_leader(run))?;
        }
        Ok(())
    }

    fn change_links(&mut self, step: Step) {
        // Each of these returns true if it changed the link.
        let cut = |link: &mut Link| !std::mem::replace(&mut link.is_cut, true);
        let heal = |link: &mut Link| std::mem::take(&mut link.is_cut);
        let hold = |link: &mut Link| {
            let was_holding = link.held.is_some();
            link.held.get_or_insert_default();
            !was_holding
        };

        match step {
            Step::Cut(one_side, other_side) => {
                let changed =
                    self.update_links(one_side, other_side, cut) | self.update_links(other_side, one_side, cut);
                let [one_side, other_side] = [one_side, other_side].map(|roles| self.nodes_of(roles));
                self.trace_fault(changed, format!("the links between {one_side} and {other_side} are cut"));
            }
            Step::CutOneWay(from, to) => {
                let changed = self.update_links(from, to, cut);
                let [from, to] = [from, to].map(|roles| self.nodes_of(roles));
                self.trace_fault(changed, format!("the links from {from} to {to} are cut"));
            }
            Step::Hold(from, to) => {
                let changed = self.update_links(from, to, hold);
                let [from, to] = [from, to].map(|roles| self.nodes_of(roles));
                self.trace_fault(changed, format!("the messages from {from} to {to} are delayed"));
            }
            Step::Heal => {
                let changed = self.update_links(self.nodes, self.nodes, heal);
                self.trace_fault(changed, "the cut links work again".to_owned());
            }
            // `Step::Release`
            _ => {
                let held: Vec<_> = self.links.values_mut().filter_map(|link| link.held.take()).collect();
                self.trace_fault(!held.is_empty(), "the delay ends".to_owned());

                // The messages keep their old sequence numbers, which preserves their order.
                for (sequence, event) in held.into_iter().flatten() {
                    self.queue.insert(QueueKey { time: self.now, sequence }, event);
                }
            }
        }
    }

    /// Calls `change` on every link from a role in `from` to a different role in `to`. Returns true if any call changed
    /// its link.
    fn update_links(&mut self, from: Roles, to: Roles, change: impl Fn(&mut Link) -> bool) -> bool {
        let senders = self.nodes_of(from);
        let recipients = self.nodes_of(to);

        let mut changed = false;
        for sender in senders {
            for recipient in recipients.without(sender) {
                changed |= change(self.links.entry((sender, recipient)).or_default());
            }
        }
        changed
    }

    fn crash(&mut self, node: NodeId, loss: Loss) {
        if !self.world.is_up(node) {
            return;
        }

        // A write can reach the disk before it is synced, so there is a one in four chance that some unsynced records
        // survive. This random choice doesn't depend on the time, so a shrunk run makes the same one.
        let unsynced_count = self.world.unsynced(node);
        let roll = random(&[self.plan.seed, node.0.into(), 0, 0]);
        let kept_count = if roll.is_multiple_of(4) && unsynced_count > 0 {
            1 + (roll / 4 % unsynced_count as u64) as usize
        } else {
            0
        };
        self.trace.add(self.now, node, None, || TraceEvent::Crashed(unsynced_count - kept_count));
        self.world.apply(&Choice::CrashKeeping(node, kept_count), &mut ());

        self.ledger.record_crash(node);
        self.leaders.retain(|leader| *leader != node);
        let machine = self.machine(node);
        machine.is_syncing = false;
        machine.causes.clear();
        self.queue.retain(|_, event| !matches!(event, Scheduled::Sync(syncing_node) if *syncing_node == node));

        self.lose_messages_from(node, loss);
    }

    /// Marks a crashed node's messages in flight as lost, according to `loss`. Its messages to itself are always lost.
    fn lose_messages_from(&mut self, node: NodeId, loss: Loss) {
        let mut queue = std::mem::take(&mut self.queue);
        let mut links = std::mem::take(&mut self.links);
        let held = links.values_mut().flat_map(|link| link.held.iter_mut().flatten().map(|(_, event)| event));

        for event in queue.values_mut().chain(held) {
            let Scheduled::Arrive { packet, fate, .. } = event else { continue };
            let is_lost = packet.to == node
                || loss == Loss::All
                || (loss == Loss::AllButLatest && !self.has_latest_command(packet));
            if packet.from == node && is_lost {
                *fate = Fate::SenderCrashed;
            }
        }

        self.queue = queue;
        self.links = links;
    }

    /// Adds a fault to the trace if it changed anything.
    fn trace_fault(&mut self, changed: bool, description: String) {
        if changed {
            self.trace.add(self.now, NodeId(1), None, || TraceEvent::Fault(description));
        }
    }

    fn node_of(&self, role: Role) -> NodeId {
        self.roles[usize::from(role.0 - 1)]
    }

    fn nodes_of(&self, roles: Roles) -> NodeSet {
        roles.iter().map(|role| self.node_of(role)).collect()
    }
}

/// How long a step waits for an election that may never happen.
const ELECTION_TIMEOUT_MS: u64 = 2_000;
/// How long a step waits for any other moment.
const MOMENT_TIMEOUT_MS: u64 = 300;
