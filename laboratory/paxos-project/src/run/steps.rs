//! Executes the steps of a timed plan, and checks that the nodes make progress once the faults have stopped.

use paxos_process::{NodeId, NodeSet};
use paxos_sim::Choice;

use super::{Fate, Link, Scheduled, TimedRun};
use crate::{
    Stage,
    bounds::{PROGRESS, SYNC},
    faults,
    ledger::{Failure, FailureKind, command_of, list_nodes},
    plan::Method,
    step::{Loss, Moment, Role, Roles, Step, random},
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
            let line = self.trace.add(0, node, None, || TraceEvent::Started(false));
            self.apply_choice(node, &Choice::Restart(node), line)?;
        }

        if self.plan.stage == Stage::Economy {
            return self.measure_costs();
        }
        let (_, plan_steps) = self.plan.expand();
        for step in plan_steps {
            self.execute_step(step)?;
        }

        // If all nodes were up, the one with the best log could hide that the others would never elect a leader.
        let down =
            if self.plan.method == Method::BareMajority { faults::roles_left_down(self.nodes) } else { NodeSet::EMPTY };
        let restarting = if self.plan.stage == Stage::Restart { self.nodes.difference(down) } else { NodeSet::EMPTY };
        for role in down {
            self.execute_step(Step::Crash(role, Loss::All))?;
        }
        for step in [Step::Heal, Step::Release, Step::FaultRates([0; 3]), Step::SyncTime(self.nodes, SYNC)] {
            self.execute_step(step)?;
        }
        for role in restarting {
            self.execute_step(Step::Restart(role))?;
        }

        self.check_progress()
    }

    /// Sends one more command and checks that, without further faults, every client gets a response and every running
    /// node delivers the whole log.
    pub(super) fn check_progress(&mut self) -> Result<(), Failure> {
        let since = self.now;
        let running = self.nodes.iter().filter(|node| self.world.is_up(*node)).collect();
        self.start_client(self.leaders.last().copied().unwrap_or(self.roles[0]))?;
        let find_waiting_client = |run: &Self| run.ledger.clients.iter().position(|client| client.response.is_none());
        if self.run_until(PROGRESS, |run| {
            find_waiting_client(run).is_none() && run.ledger.find_lagging_node(running).is_none()
        })? {
            return Ok(());
        }

        let healthy_since = format!("Since {since} ms, {} have been running on a healthy network", list_nodes(running));
        if let Some(client) = find_waiting_client(self) {
            let leader_note = if self.leaders.is_empty() { ", and there is no leader" } else { "" };
            let description = format!(
                "the client that sent {:?} has no response after {PROGRESS} ms without faults{leader_note}",
                command_of(client)
            );
            let failure = Failure::new(
                FailureKind::Stalled,
                description,
                format!("{healthy_since}, so every client must get a response."),
            );
            return Err(Failure { client: Some(client), ..failure });
        }

        let (node, position) = self.ledger.find_lagging_node(running).expect("the run is not done");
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
            Step::Until(Moment::HasLeader) => self.wait_for_election(|run| !run.leaders.is_empty())?,
            Step::Until(Moment::Responded) => {
                self.run_until(MOMENT_TIMEOUT_MS, |run| {
                    run.ledger.clients.last().is_none_or(|client| client.response.is_some())
                })?;
            }
            Step::Until(moment) => {
                let is_done = |run: &Self| run.latest_moments.contains(&moment);
                match moment {
                    Moment::Elected => self.wait_for_election(is_done)?,
                    _ => _ = self.run_until(MOMENT_TIMEOUT_MS, is_done)?,
                }
                self.latest_moments.clear();
            }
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
                let line = self.trace.add(self.now, node, None, || TraceEvent::Started(true));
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
                self.trace_fault(
                    slow_sync_ms.is_some(),
                    format!("the disks of {nodes} become slow: a sync takes {sync_ms} ms"),
                );
            }
            Step::FaultRates(rates) => self.fault_rates = rates,
            Step::Cut(..) | Step::CutOneWay(..) | Step::Hold(..) | Step::Heal | Step::Release => {
                self.change_links(step);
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
        let count_peers =
            |node| self.nodes.iter().filter(|other| can_reach(node, *other) && can_reach(*other, node)).count();
        let electable: NodeSet = self.nodes.iter().filter(|node| count_peers(*node) > self.nodes.len() / 2).collect();

        if !self.run_until(ELECTION_TIMEOUT_MS, &is_done)? && !electable.is_empty() {
            let has_electable_leader = |run: &Self| run.leaders.iter().any(|leader| electable.contains(*leader));
            self.run_until(PROGRESS - ELECTION_TIMEOUT_MS, |run| is_done(run) || has_electable_leader(run))?;
        }
        Ok(())
    }

    fn change_links(&mut self, step: Step) {
        let cut = |link: &mut Link| !std::mem::replace(&mut link.is_cut, true);
        match step {
            Step::Cut(one, other) => {
                let changed = self.update_links(one, other, cut) | self.update_links(other, one, cut);
                self.trace_fault(
                    changed,
                    format!("the links between {} and {} are cut", self.nodes_of(one), self.nodes_of(other)),
                );
            }
            Step::CutOneWay(from, to) => {
                let changed = self.update_links(from, to, cut);
                self.trace_fault(
                    changed,
                    format!("the links from {} to {} are cut", self.nodes_of(from), self.nodes_of(to)),
                );
            }
            Step::Hold(from, to) => {
                let changed =
                    self.update_links(from, to, |link| link.held.is_none() && link.held.replace(Vec::new()).is_none());
                self.trace_fault(
                    changed,
                    format!("the messages from {} to {} are delayed", self.nodes_of(from), self.nodes_of(to)),
                );
            }
            Step::Heal => {
                let changed = self.update_links(self.nodes, self.nodes, |link| std::mem::take(&mut link.is_cut));
                self.trace_fault(changed, "the cut links work again".to_owned());
            }
            // `Step::Release`
            _ => {
                let held: Vec<_> = self.links.values_mut().filter_map(|link| link.held.take()).collect();
                self.trace_fault(!held.is_empty(), "the delay ends".to_owned());
                // The messages keep their old sequence numbers, which preserves their order.
                self.queue.extend(held.into_iter().flatten().map(|(sequence, event)| ((self.now, sequence), event)));
            }
        }
    }

    /// Calls `change` on every link from a role in `from` to a different role in `to`. Returns true if any call changed
    /// its link.
    fn update_links(&mut self, from: Roles, to: Roles, change: impl Fn(&mut Link) -> bool) -> bool {
        let from = self.nodes_of(from);
        let to = self.nodes_of(to);
        let links = from.iter().flat_map(|from| to.without(from).iter().map(move |to| (from, to)));
        links.filter(|link| change(self.links.entry(*link).or_default())).count() > 0
    }

    fn crash(&mut self, node: NodeId, loss: Loss) {
        if !self.world.is_up(node) {
            return;
        }

        // A write can reach the disk before it is synced. This random choice doesn't depend on the time, so a shrunk
        // run makes the same one.
        let unsynced = self.world.unsynced(node);
        let roll = random(&[self.plan.seed, node.0.into(), 0, 0]);
        let kept = if roll.is_multiple_of(4) && unsynced > 0 { 1 + (roll / 4 % unsynced as u64) as usize } else { 0 };
        self.trace.add(self.now, node, None, || TraceEvent::Crashed(unsynced - kept));
        self.world.apply(&Choice::CrashKeeping(node, kept), &mut ());

        self.ledger.record_crash(node);
        self.leaders.retain(|leader| *leader != node);
        let machine = self.machine(node);
        machine.is_syncing = false;
        machine.causes.clear();
        self.queue.retain(|_, event| !matches!(event, Scheduled::Sync(syncing_node) if *syncing_node == node));

        // Decide which of the node's messages in flight are lost with it.
        let mut queue = std::mem::take(&mut self.queue);
        let mut links = std::mem::take(&mut self.links);
        let held = links.values_mut().flat_map(|link| link.held.iter_mut().flatten().map(|(_, event)| event));
        for event in queue.values_mut().chain(held) {
            let Scheduled::Arrive { packet, fate, .. } = event else { continue };
            let is_lost = packet.to == node
                || loss == Loss::All
                || loss == Loss::AllButLatest && !self.has_latest_command(packet);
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
