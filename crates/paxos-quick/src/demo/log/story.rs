//! The steps of `paxos demo`. A cluster starts and executes the commands of the user. Then its leader is killed under
//! load, as many times as the user wants. At the end, all nodes are stopped and started again.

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
    super::{Interrupted, RUN_AGAIN, ended, is_started, screen::Screen},
    verdict::{Facts, Given, Kill},
};
use crate::{
    checks::counted,
    load::{Load, Mix, Plan, Seen, Step, Work, reads},
    progress::{style, styled_bar},
};

/// The running demonstration. When it is dropped, its processes end.
pub(super) struct Story {
    ready: BTreeSet<NodeId>,
    screen: Screen,
    /// Shows the progress of given commands, or the number of operations if there is no known end.
    bar: ProgressBar,
    /// The start time of the client history.
    clock: Instant,
    supervisor: Supervisor,
}

impl Story {
    /// Creates a demonstration with these processes. None of them runs yet.
    pub(super) fn new(supervisor: Supervisor, quiet: bool) -> Self {
        let (screen, bar) = (Screen::new(quiet), styled_bar("", 0, quiet));
        Self { ready: BTreeSet::new(), screen, bar, clock: Instant::now(), supervisor }
    }

    /// Executes all steps. The commands of the user are finished before the first leader is killed.
    pub(super) fn tell(&mut self, clients: u64, kills: u8, given: Vec<Step>) -> anyhow::Result<Facts> {
        let log = self.supervisor.cluster.protocol.title();
        self.screen.heading(
            "The nodes start",
            &format!(
                "Each node is a separate process with its own data directory. The nodes elect a leader and\n   \
                 replicate a key-value store with {log}."
            ),
        )?;
        self.start_all()?;

        let commands = given.len();
        let who =
            if clients == 1 { "1 client reads and writes".into() } else { format!("{clients} clients read and write") };
        let what = if commands == 0 {
            String::new()
        } else {
            format!(", starting with your {}", counted(commands, "command"))
        };
        self.screen.heading(
            &format!("The workload runs: {who}{what}"),
            "A write is acknowledged once a majority of the nodes has it on disk. Every request and response\n   \
             is recorded in a client history, which is checked at the end.",
        )?;
        let keys: BTreeSet<String> = given.iter().map(|step| step.key.clone()).collect();
        let mix = Mix { prefix: free_prefix(&keys), ..Mix::of_every_kind(KEYS, 64) };
        let (mut seen, before) = self.work_off(clients, 0, given)?;
        let given = Given { commands, asked: seen.history.len(), keys };

        let load = self.load(clients, before, Work::generated(mix))?;
        self.run_for(&load, CALM)?;
        let mut killed = Vec::new();
        for _ in 0..kills {
            killed.push(self.kill_leader(&load)?);
            self.run_for(&load, CALM)?;
        }
        load.stop();
        self.finish("the clients to finish", &load)?;
        let clients = load.clients();
        seen.add(load.join()?);
        self.bar.finish_and_clear();
        let [p50, p99] = [50.0, 99.0].map(|percent| seen.percentile(percent).as_secs_f64() * 1e3);
        let (answered, rate) = (counted(seen.answered, "operation"), seen.rate());
        self.screen.line(&format!(
            "  {answered} completed ({rate:.0} per second), with latencies of {p50:.1} ms (p50) and {p99:.1} ms (p99)"
        ))?;
        self.restart(seen, clients, given, killed)
    }

    /// The last step: all nodes stop and start again, and a client reads every key. Returns the facts for the verdict.
    fn restart(&mut self, seen: Seen, clients: u64, given: Given, kills: Vec<Kill>) -> anyhow::Result<Facts> {
        self.screen.heading(
            "All nodes are stopped and restarted from disk",
            "A client then reads every key. All acknowledged writes must still be there, and all nodes must\n   \
             have the same state.",
        )?;
        self.supervisor.stop();
        self.start_all()?;
        let reads = reads(&seen.history);
        let keys = counted(reads.len(), "key");
        let (last, _) = self.work_off(1, clients, reads)?;
        self.bar.finish_and_clear();
        let state = self.wait(|| 0, |story| same_state(&story.inspect()))?;
        self.screen.line(&match state {
            Some((digest, slots)) => {
                format!(
                    "  {keys} read; all nodes report the state digest {digest:016x} after {}",
                    counted(slots, "slot")
                )
            }
            None => format!("  {keys} read; after {LONGEST_STALL:?}, the nodes still don't all report the same state"),
        })?;
        self.supervisor.stop();
        let mut history = seen.history.clone();
        history.extend(last.history);
        let (unread, took) = (last.failed + last.unknown, self.clock.elapsed());
        Ok(Facts { seen, unread, history, kills, given, state, took })
    }

    /// Starts all nodes, waits until they are ready and have a leader, and prints the nodes and the leader. If another
    /// program has taken one of the ports in the meantime, tries again with other ports.
    fn start_all(&mut self) -> anyhow::Result<()> {
        let nodes: Vec<NodeId> = self.supervisor.cluster.members.keys().copied().collect();
        for _ in 0..ATTEMPTS {
            self.ready.clear();
            for &node in &nodes {
                self.supervisor.start(node)?;
            }
            let ready = self.watch("the nodes to be ready", |story| (story.ready.len() == nodes.len()).then_some(()));
            if is_started(ready)? {
                for &node in &nodes {
                    let address = self.supervisor.cluster.members[&node];
                    let pid = self.supervisor.pid(node).unwrap_or(0);
                    self.screen.line(&format!("  {node} at {address}, PID {pid}"))?;
                }
                let (leader, ballot) = self.leader_other_than(None)?;
                return self.screen.timed(&format!("{leader} is the leader (ballot {ballot})"));
            }
            nodes.iter().for_each(|node| self.supervisor.kill(*node));
            self.supervisor.cluster.move_to_free_ports()?;
        }
        bail!("cannot start the nodes: a port on 127.0.0.1 was already in use in all {ATTEMPTS} attempts")
    }

    /// Kills the leader, waits for a new one, and starts the killed node again.
    fn kill_leader(&mut self, load: &Load) -> anyhow::Result<Kill> {
        let (victim, _) = self.leader_other_than(None)?;
        self.screen.heading(
            &format!("The leader, {victim}, is killed under load"),
            "The demo sends it SIGKILL. The other nodes see its connections close and elect a new leader.\n   \
             Clients retry their requests, but no write is applied twice. The killed node is then\n   \
             restarted and catches up.",
        )?;
        let killed = load.now();
        self.supervisor.kill(victim);
        self.ready.remove(&victim);
        self.screen.timed(&format!("{victim} is dead"))?;
        let (leader, ballot) = self.leader_other_than(Some(victim))?;
        let elected = load.now();
        self.screen.timed(&format!("{leader} is the new leader (ballot {ballot})"))?;
        self.watch("the new leader to acknowledge a write", |_| (elected < load.acknowledged()).then_some(()))?;
        self.bring_back(victim)?;
        let goal =
            self.inspect().get(&leader).and_then(|found| found.as_ref().ok()).map_or(0, |found| found.status.applied.0);
        let caught_up = self.watch("the killed node to catch up", |story| {
            let applied = story.inspect().get(&victim)?.as_ref().ok()?.status.applied.0;
            (goal <= applied).then_some(applied)
        })?;
        self.screen
            .timed(&format!("{victim} is back and has caught up ({} applied)", counted(caught_up, "log slot")))?;
        Ok(Kill { victim, leader, ballot, killed, elected })
    }

    /// Starts a node again at its old address, because the other nodes expect it there. If another program uses the
    /// port, tries again until a timeout.
    fn bring_back(&mut self, node: NodeId) -> anyhow::Result<()> {
        let end = Instant::now() + LONGEST_STALL;
        loop {
            self.supervisor.start(node)?;
            let ready = self.watch("the killed node to restart", |story| story.ready.contains(&node).then_some(()));
            if is_started(ready)? {
                return Ok(());
            }
            if end <= Instant::now() {
                let address = self.supervisor.cluster.members[&node];
                bail!("cannot restart {node}: another program is using its address, {address}\n{RUN_AGAIN}");
            }
            thread::sleep(BETWEEN_ATTEMPTS);
        }
    }

    /// Waits for a leader, and returns it with its ballot. The node `dead` does not count.
    fn leader_other_than(&mut self, dead: Option<NodeId>) -> anyhow::Result<(NodeId, String)> {
        self.watch("a leader to be elected", |story| {
            let inspected = story.inspect();
            let leader = leader(&inspected).filter(|leader| Some(*leader) != dead)?;
            let status = inspected.get(&leader)?.as_ref().ok()?.status;
            Some((leader, status.ballot?.to_string()))
        })
    }

    /// Starts this many new clients with this work. The history already has `before` clients.
    fn load(&self, clients: u64, before: u64, work: Work) -> anyhow::Result<Load> {
        let config = self.supervisor.cluster.config();
        let (history, begins) = (true, (self.clock, before));
        Ok(Load::start(Plan { config, clients, connections: clients, work, history, begins })?)
    }

    /// Lets clients execute only these steps. Returns their results, and the number of clients in the history.
    fn work_off(&mut self, clients: u64, before: u64, steps: Vec<Step>) -> anyhow::Result<(Seen, u64)> {
        self.bar.reset();
        self.bar.set_style(style("  {bar:30} {pos}/{len} commands"));
        self.bar.set_length(steps.len() as u64);
        let load = self.load(clients, before, Work::given(steps))?;
        self.finish("the clients to run their commands", &load)?;
        let clients = load.clients();
        Ok((load.join()?, clients))
    }

    /// Lets the clients work for this time.
    fn run_for(&mut self, load: &Load, time: Duration) -> anyhow::Result<()> {
        self.bar.set_style(style("  {spinner} {msg}"));
        let end = Instant::now() + time;
        self.watch("the clients", |story| {
            story.bar.set_message(counted(load.done(), "operation"));
            story.bar.tick();
            (end <= Instant::now()).then_some(())
        })
    }

    fn inspect(&self) -> Inspected {
        inspect(&self.supervisor.cluster.config(), Instant::now() + Duration::from_secs(1))
    }

    /// Waits until `enough` returns a result. If the demonstration cannot continue, this is an error: a timeout,
    /// Ctrl-C, or a node that ends by itself.
    fn watch<T>(&mut self, what: &str, enough: impl FnMut(&Self) -> Option<T>) -> anyhow::Result<T> {
        self.wait(|| 0, enough)?.with_context(|| no_progress(what))
    }

    /// Waits until the clients have ended. They may take long, if they make progress.
    fn finish(&mut self, what: &str, load: &Load) -> anyhow::Result<()> {
        let is_over = |story: &Self| {
            story.bar.set_position(load.done());
            load.is_over().then_some(())
        };
        self.wait(|| load.done(), is_over)?.with_context(|| no_progress(what))
    }

    /// Like [`watch`](Self::watch), but the timeout starts again whenever there is `progress`, and returns `None`.
    fn wait<T>(
        &mut self,
        progress: impl Fn() -> u64,
        mut enough: impl FnMut(&Self) -> Option<T>,
    ) -> anyhow::Result<Option<T>> {
        let mut patience = Patience::new(progress(), Instant::now());
        loop {
            if let Some(found) = enough(self) {
                return Ok(Some(found));
            }
            let now = Instant::now();
            if patience.is_over(progress(), now) {
                return Ok(None);
            }
            match self.supervisor.next_event(now + BETWEEN_LOOKS)? {
                None | Some(Event::Printed { .. }) => {}
                Some(Event::Ready { node, .. }) => drop(self.ready.insert(node)),
                Some(Event::Ended { node, status }) => {
                    let cluster = &self.supervisor.cluster;
                    return Err(ended(node, status, cluster.cause(node), &cluster.last_words(node)));
                }
                Some(Event::Interrupted) => return Err(Interrupted.into()),
            }
        }
    }
}

fn no_progress(what: &str) -> String {
    format!("timed out waiting for {what}: no progress for {LONGEST_STALL:?}")
}

/// A timeout that starts again whenever there is progress.
struct Patience {
    progress: u64,
    until: Instant,
}

impl Patience {
    fn new(progress: u64, now: Instant) -> Self {
        Self { progress, until: now + LONGEST_STALL }
    }

    fn is_over(&mut self, progress: u64, now: Instant) -> bool {
        if self.progress != progress {
            *self = Self::new(progress, now);
        }
        self.until <= now
    }
}

/// A prefix for the generated keys, so that none of them is a key of the user.
fn free_prefix(given: &BTreeSet<String>) -> String {
    let is_free = |prefix: &String| {
        let starts = |what: &str| given.iter().any(|key| key.starts_with(&format!("{prefix}{what}")));
        !starts("key-") && !starts("log-")
    };
    let mut prefixes = (0..).map(|number| if number == 0 { String::new() } else { format!("generated-{number}-") });
    prefixes.find(is_free).expect("a finite set of keys cannot use every prefix")
}

/// How long the clients work before and after each kill.
const CALM: Duration = Duration::from_millis(800);
/// The number of keys for generated commands. It is small, so that different clients use the same keys.
const KEYS: u64 = 24;
/// Much longer than any step takes, also on a busy machine. Without progress for this time, a step has failed.
const LONGEST_STALL: Duration = Duration::from_secs(30);
/// The longest time between two checks whether a step is complete.
const BETWEEN_LOOKS: Duration = Duration::from_millis(20);
/// The pause before another attempt to start a node whose port is taken.
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(200);
/// How many times to try a start if ports are taken.
const ATTEMPTS: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_ends_only_without_progress() {
        let begin = Instant::now();
        let mut patience = Patience::new(0, begin);
        assert!(!patience.is_over(1, begin + LONGEST_STALL), "there is progress");
        assert!(!patience.is_over(1, begin + 2 * LONGEST_STALL - BETWEEN_LOOKS));
        assert!(!patience.is_over(2, begin + 2 * LONGEST_STALL));
        assert!(patience.is_over(2, begin + 3 * LONGEST_STALL));
    }

    #[test]
    fn generated_keys_differ_from_the_given_ones() {
        let check = |given: &[&str], prefix: &str| {
            assert_eq!(free_prefix(&given.iter().map(|key| (*key).to_owned()).collect()), prefix, "{given:?}");
        };
        check(&[], "");
        check(&["colour", "log", "key"], "");
        check(&["log-000"], "generated-1-");
        check(&["key-1", "generated-1-log-7"], "generated-2-");
    }
}
