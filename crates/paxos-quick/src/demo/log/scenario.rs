//! The steps of `paxos demo`. A cluster starts and executes the user's commands. Its leader is then killed under load,
//! as many times as requested. Finally, all nodes are stopped and restarted.

use std::{
    collections::BTreeSet,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use indicatif::ProgressBar;
use paxos_process::NodeId;
use paxos_server::{
    cluster::{Event, Supervisor},
    inspect::{Inspected, inspect, leader, same_state},
};

use super::{
    super::{Interrupted, RUN_AGAIN_HELP, has_started, screen::Screen, unexpected_exit},
    verdict::{Failover, RunReport, UserCommands},
};
use crate::{
    checks::counted,
    load::{Load, LoadResults, Mix, Plan, Step, Workload, final_reads},
    progress::{style, styled_bar},
};

/// The state of a running demo. Dropping it stops the node processes.
pub(super) struct Scenario {
    ready_nodes: BTreeSet<NodeId>,
    screen: Screen,
    /// Shows the progress through a list of commands, or the number of operations so far if the workload is endless.
    progress_bar: ProgressBar,
    /// The time that the timestamps in the client history are relative to.
    start_time: Instant,
    supervisor: Supervisor,
}

impl Scenario {
    /// Creates a demo for the nodes of `supervisor`, without starting them.
    pub(super) fn new(supervisor: Supervisor, quiet: bool) -> Self {
        let screen = Screen::new(quiet);
        let progress_bar = styled_bar("", 0, quiet);
        Self { ready_nodes: BTreeSet::new(), screen, progress_bar, start_time: Instant::now(), supervisor }
    }

    /// Runs the demo from start to finish. The user's commands complete before the first leader is killed.
    pub(super) fn run(
        &mut self,
        client_count: u64,
        kill_count: u8,
        user_steps: Vec<Step>,
    ) -> anyhow::Result<RunReport> {
        let protocol = self.supervisor.cluster.protocol.title();
        self.screen.print_heading(
            "The nodes start",
            &format!(
                "Each node is a separate process with its own data directory. The nodes elect a leader and\n   \
                 replicate a key-value store with {protocol}."
            ),
        )?;
        self.start_all()?;

        let command_count = user_steps.len();
        let clients_text = if client_count == 1 {
            "1 client reads and writes".into()
        } else {
            format!("{client_count} clients read and write")
        };
        let commands_text = if command_count == 0 {
            String::new()
        } else {
            format!(", starting with your {}", counted(command_count, "command"))
        };
        self.screen.print_heading(
            &format!("The workload runs: {clients_text}{commands_text}"),
            "A write is acknowledged once a majority of the nodes has it on disk. Every request and response\n   \
             is recorded in a client history, which is checked at the end.",
        )?;

        // Run the user's commands first. The generated commands that follow use different keys.
        let user_keys: BTreeSet<String> = user_steps.iter().map(|step| step.key.clone()).collect();
        let mix = Mix {
            key_prefix: unused_prefix(&user_keys),
            ..Mix::with_all_write_kinds(GENERATED_KEYS, GENERATED_VALUE_BYTES)
        };
        let (mut results, earlier_clients) = self.execute_steps(client_count, 0, user_steps)?;
        let user_commands = UserCommands { total: command_count, sent: results.history.len(), keys: user_keys };

        // Kill the leader under generated load, with a period of steady running before and after each kill.
        let load = self.start_load(client_count, earlier_clients, Workload::generated(mix))?;
        self.wait_for("the first write to be acknowledged", |_| (load.last_write_time() > 0).then_some(()))?;
        self.run_for(&load, STEADY_PERIOD)?;
        let mut failovers = Vec::new();
        for _ in 0..kill_count {
            failovers.push(self.kill_leader(&load)?);
            self.run_for(&load, STEADY_PERIOD)?;
        }

        // Stop the load and print its statistics.
        load.stop();
        self.wait_for_clients("the clients to finish", &load)?;
        let total_clients = load.client_count();
        results.merge(load.join()?);

        self.progress_bar.finish_and_clear();
        let [p50, p99] = [50.0, 99.0].map(|percent| results.percentile(percent).as_secs_f64() * 1e3);
        let operations = counted(results.completed, "operation");
        let rate = results.throughput();
        self.screen.print_line(&format!(
            "  {operations} completed ({rate:.0} per second), with latencies of {p50:.1} ms (p50) and {p99:.1} ms (p99)"
        ))?;
        self.restart_and_read(results, total_clients, user_commands, failovers)
    }

    /// Runs the last step, in which all nodes are stopped and restarted and a client reads every key. Returns the
    /// report on the whole run.
    fn restart_and_read(
        &mut self,
        results: LoadResults,
        earlier_clients: u64,
        user_commands: UserCommands,
        failovers: Vec<Failover>,
    ) -> anyhow::Result<RunReport> {
        self.screen.print_heading(
            "All nodes are stopped and restarted from disk",
            "A client then reads every key. All acknowledged writes must still be there, and all nodes must\n   \
             have the same state.",
        )?;
        self.supervisor.stop();
        self.start_all()?;

        let reads = final_reads(&results.history);
        let keys_text = counted(reads.len(), "key");
        let (read_results, _) = self.execute_steps(1, earlier_clients, reads)?;
        self.progress_bar.finish_and_clear();

        // Wait for the nodes to reach the same state. A timeout isn't an error here, because the verdict reports it.
        let final_state = self.poll_until(|| 0, |scenario| same_state(&scenario.inspect()))?;
        self.screen.print_line(&match final_state {
            Some((digest, slots)) => {
                format!(
                    "  {keys_text} read; all nodes report the state digest {digest:016x} after {}",
                    counted(slots, "slot")
                )
            }
            None => {
                format!("  {keys_text} read; after {STALL_TIMEOUT:?}, the nodes still don't all report the same state")
            }
        })?;

        self.supervisor.stop();
        let mut history = results.history.clone();
        history.extend(read_results.history);
        let unread_keys = read_results.failed + read_results.unknown;
        let elapsed = self.start_time.elapsed();
        Ok(RunReport { results, unread_keys, history, failovers, user_commands, final_state, elapsed })
    }

    /// Starts all nodes, waits until they are ready and have elected a leader, and prints the nodes and the leader. If
    /// another program has taken one of the ports in the meantime, retries with new ports.
    fn start_all(&mut self) -> anyhow::Result<()> {
        let nodes: Vec<NodeId> = self.supervisor.cluster.members.keys().copied().collect();
        for _ in 0..MAX_START_ATTEMPTS {
            self.ready_nodes.clear();
            for &node in &nodes {
                self.supervisor.start(node)?;
            }

            let startup = self.wait_for("the nodes to be ready", |scenario| {
                (scenario.ready_nodes.len() == nodes.len()).then_some(())
            });
            if has_started(startup)? {
                for &node in &nodes {
                    let address = self.supervisor.cluster.members[&node];
                    let pid = self.supervisor.pid(node).unwrap_or(0);
                    self.screen.print_line(&format!("  {node} at {address}, PID {pid}"))?;
                }
                let (leader, ballot) = self.wait_for_leader()?;
                return self.screen.print_timed(&format!("{leader} is the leader (ballot {ballot})"));
            }

            for &node in &nodes {
                self.supervisor.kill(node);
            }
            self.supervisor.cluster.move_to_free_ports()?;
        }
        bail!("cannot start the nodes: a port on 127.0.0.1 was already in use in all {MAX_START_ATTEMPTS} attempts")
    }

    /// Kills the leader, waits for a new leader to acknowledge a write, and then restarts the killed node and waits for
    /// it to catch up.
    fn kill_leader(&mut self, load: &Load) -> anyhow::Result<Failover> {
        // The pause is measured from the last write before the kill, so that write should be recent.
        let started_at = load.now();
        self.wait_for("a write to be acknowledged", |_| (load.last_write_time() > started_at).then_some(()))?;

        let (old_leader, _) = self.wait_for_leader()?;
        self.screen.print_heading(
            &format!("The leader, {old_leader}, is killed under load"),
            "The demo sends it SIGKILL. The other nodes see its connections close and elect a new leader.\n   \
             Clients retry their requests, but no write is applied twice. The killed node is then\n   \
             restarted and catches up.",
        )?;

        let killed_at = load.now();
        self.supervisor.kill(old_leader);
        self.ready_nodes.remove(&old_leader);
        self.screen.print_timed(&format!("{old_leader} is dead"))?;

        let (new_leader, ballot) = self.wait_for_leader()?;
        let elected_at = load.now();
        self.screen.print_timed(&format!("{new_leader} is the new leader (ballot {ballot})"))?;
        self.wait_for("the new leader to acknowledge a write", |_| {
            (load.last_write_time() > elected_at).then_some(())
        })?;

        // The killed node has caught up once it reaches the slot that the leader had applied just after the restart.
        self.restart_node(old_leader)?;
        let applied_by = |scenario: &Self, node| Some(scenario.inspect().get(&node)?.as_ref().ok()?.status.applied.0);
        let leader_applied = self.wait_for("the new leader's status", |scenario| applied_by(scenario, new_leader))?;
        let applied_slots = self.wait_for("the killed node to catch up", |scenario| {
            let applied = applied_by(scenario, old_leader)?;
            (applied >= leader_applied).then_some(applied)
        })?;
        self.screen.print_timed(&format!(
            "{old_leader} is back and has caught up ({} applied)",
            counted(applied_slots, "log slot")
        ))?;
        Ok(Failover { old_leader, new_leader, ballot, killed_at, elected_at })
    }

    /// Restarts `node` at its old address, where the other nodes expect it. If the port is taken, retries until
    /// `STALL_TIMEOUT` has passed.
    fn restart_node(&mut self, node: NodeId) -> anyhow::Result<()> {
        let deadline = Instant::now() + STALL_TIMEOUT;
        loop {
            self.supervisor.start(node)?;
            let startup = self
                .wait_for("the killed node to restart", |scenario| scenario.ready_nodes.contains(&node).then_some(()));
            if has_started(startup)? {
                return Ok(());
            }

            if Instant::now() >= deadline {
                let address = self.supervisor.cluster.members[&node];
                bail!("cannot restart {node}: another program is using its address, {address}\n{RUN_AGAIN_HELP}");
            }
            thread::sleep(RESTART_RETRY_DELAY);
        }
    }

    /// Waits for a leader among the running nodes, and returns it with its ballot.
    fn wait_for_leader(&mut self) -> anyhow::Result<(NodeId, String)> {
        self.wait_for("a leader to be elected", |scenario| {
            let inspections = scenario.inspect();
            let leader = leader(&inspections)?;
            let status = inspections.get(&leader)?.as_ref().ok()?.status;
            Some((leader, status.ballot?.to_string()))
        })
    }

    /// Starts `client_count` new clients on `workload`. They are numbered after the `earlier_clients` that are already
    /// in the history.
    fn start_load(&self, client_count: u64, earlier_clients: u64, workload: Workload) -> anyhow::Result<Load> {
        let config = self.supervisor.cluster.config();
        let history_start = (self.start_time, earlier_clients);
        Ok(Load::start(Plan {
            config,
            clients: client_count,
            connections: client_count,
            workload,
            record_history: true,
            history_start,
        })?)
    }

    /// Runs `steps` to completion on new clients. Returns their results and the total number of clients in the history.
    fn execute_steps(
        &mut self,
        client_count: u64,
        earlier_clients: u64,
        steps: Vec<Step>,
    ) -> anyhow::Result<(LoadResults, u64)> {
        self.progress_bar.reset();
        self.progress_bar.set_style(style("  {bar:30} {pos}/{len} commands"));
        self.progress_bar.set_length(steps.len() as u64);

        let load = self.start_load(client_count, earlier_clients, Workload::fixed(steps))?;
        self.wait_for_clients("the clients to run their commands", &load)?;
        let total_clients = load.client_count();
        Ok((load.join()?, total_clients))
    }

    /// Lets the clients run for `duration`, showing the number of operations so far.
    fn run_for(&mut self, load: &Load, duration: Duration) -> anyhow::Result<()> {
        self.progress_bar.set_style(style("  {spinner} {msg}"));
        let deadline = Instant::now() + duration;
        self.wait_for("the clients", |scenario| {
            scenario.progress_bar.set_message(counted(load.finished_operations(), "operation"));
            scenario.progress_bar.tick();
            (Instant::now() >= deadline).then_some(())
        })
    }

    /// Asks every running node for its status. A killed node is left out, because Windows takes two seconds to refuse a
    /// connection.
    fn inspect(&self) -> Inspected {
        let mut config = self.supervisor.cluster.config();
        config.nodes.retain(|node, _| self.ready_nodes.contains(node));
        inspect(&config, Instant::now() + INSPECT_TIMEOUT)
    }

    /// Waits until `condition` returns a value. Fails on a timeout, on Ctrl-C, or if a node exits unexpectedly.
    fn wait_for<T>(&mut self, description: &str, condition: impl FnMut(&Self) -> Option<T>) -> anyhow::Result<T> {
        self.poll_until(|| 0, condition)?.with_context(|| timeout_message(description))
    }

    /// Waits until all clients have finished. There is no time limit as long as they make progress.
    fn wait_for_clients(&mut self, description: &str, load: &Load) -> anyhow::Result<()> {
        let check_finished = |scenario: &Self| {
            scenario.progress_bar.set_position(load.finished_operations());
            load.is_finished().then_some(())
        };
        self.poll_until(|| load.finished_operations(), check_finished)?.with_context(|| timeout_message(description))
    }

    /// Polls `condition` until it returns a value, handling node events in the meantime. Returns `None` if the
    /// `progress` counter stays the same for [`STALL_TIMEOUT`], so a constant counter gives a fixed timeout. Fails on
    /// Ctrl-C, or if a node exits unexpectedly.
    fn poll_until<T>(
        &mut self,
        progress: impl Fn() -> u64,
        mut condition: impl FnMut(&Self) -> Option<T>,
    ) -> anyhow::Result<Option<T>> {
        let mut timer = StallTimer::new(progress(), Instant::now());
        loop {
            if let Some(value) = condition(self) {
                return Ok(Some(value));
            }
            let now = Instant::now();
            if timer.check_expiry(progress(), now) {
                return Ok(None);
            }

            match self.supervisor.next_event(now + POLL_INTERVAL)? {
                None | Some(Event::Printed { .. }) => {}
                Some(Event::Ready { node, .. }) => drop(self.ready_nodes.insert(node)),
                Some(Event::Ended { node, status }) => {
                    let cluster = &self.supervisor.cluster;
                    return Err(unexpected_exit(node, status, cluster.cause(node), &cluster.last_log_message(node)));
                }
                Some(Event::Interrupted) => return Err(Interrupted.into()),
            }
        }
    }
}

fn timeout_message(description: &str) -> String {
    format!("timed out waiting for {description}: no progress for {STALL_TIMEOUT:?}")
}

/// A timeout that restarts whenever a progress counter changes.
struct StallTimer {
    progress: u64,
    deadline: Instant,
}

impl StallTimer {
    fn new(progress: u64, now: Instant) -> Self {
        Self { progress, deadline: now + STALL_TIMEOUT }
    }

    /// Restarts the timer if `progress` has changed, and then returns whether it has expired.
    fn check_expiry(&mut self, progress: u64, now: Instant) -> bool {
        if self.progress != progress {
            *self = Self::new(progress, now);
        }
        now >= self.deadline
    }
}

/// Returns a prefix for the generated keys that keeps them distinct from all of the user's keys.
fn unused_prefix(user_keys: &BTreeSet<String>) -> String {
    // After the prefix, every generated key starts with `key-` or `log-`.
    let is_unused = |prefix: &String| {
        let collides = |group: &str| user_keys.iter().any(|key| key.starts_with(&format!("{prefix}{group}")));
        !collides("key-") && !collides("log-")
    };
    let mut prefixes = (0..).map(|number| if number == 0 { String::new() } else { format!("generated-{number}-") });
    prefixes.find(is_unused).expect("a finite set of keys cannot use every prefix")
}

/// How long the clients run undisturbed before and after each kill.
const STEADY_PERIOD: Duration = Duration::from_millis(800);
/// The number of keys that generated commands use. It is small so that different clients use the same keys.
const GENERATED_KEYS: u64 = 24;
const GENERATED_VALUE_BYTES: usize = 64;
/// How long to wait for the nodes to report their status.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(1);
/// A step fails if it makes no progress for this long. This is much longer than any step takes, even on a busy machine.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to check whether a step is complete while no node events arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The delay between attempts to restart a node whose port is taken.
const RESTART_RETRY_DELAY: Duration = Duration::from_millis(200);
/// How many times to try starting the cluster if its ports are taken.
const MAX_START_ATTEMPTS: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stall_timer_expires_only_without_progress() {
        let start = Instant::now();
        let mut timer = StallTimer::new(0, start);

        assert!(!timer.check_expiry(1, start + STALL_TIMEOUT), "there is progress");
        assert!(!timer.check_expiry(1, start + 2 * STALL_TIMEOUT - POLL_INTERVAL));
        assert!(!timer.check_expiry(2, start + 2 * STALL_TIMEOUT));
        assert!(timer.check_expiry(2, start + 3 * STALL_TIMEOUT));
    }

    #[test]
    fn generated_keys_do_not_collide_with_user_keys() {
        let assert_prefix = |user_keys: &[&str], prefix: &str| {
            assert_eq!(
                unused_prefix(&user_keys.iter().map(|key| (*key).to_owned()).collect()),
                prefix,
                "{user_keys:?}"
            );
        };

        assert_prefix(&[], "");
        assert_prefix(&["colour", "log", "key"], "");
        assert_prefix(&["log-000"], "generated-1-");
        assert_prefix(&["key-1", "generated-1-log-7"], "generated-2-");
    }
}
