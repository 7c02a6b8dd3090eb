//! A run: the nodes start, clients write and read, and the planned faults happen. Then all faults end, and the state is
//! checked.

use std::{
    fs, io,
    path::PathBuf,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use indicatif::ProgressBar;
use paxos_kv::client::Config;
use paxos_process::NodeId;
use paxos_quick::{
    checks::counted,
    flags::torture::Fault,
    load::{self, Load, LoadResults, Mix, Workload, final_reads},
};
use paxos_server::{
    cluster::{Events, Interrupted, LocalCluster, Supervisor},
    inspect::{inspect, leader, same_state},
};

use crate::{
    changes::Changes,
    combination::Combination,
    nemesis::Nemesis,
    plan::{Plan, What},
    verdict::Facts,
    witness::{DirectReads, Witness},
};

mod old_copy;

/// A running test. When it is dropped, its processes end.
pub struct Run {
    nemesis: Nemesis,
    /// `None` if the plan changes no members.
    changes: Option<Changes>,
    plan: Plan,
    combination: Combination,
    clients: u64,
    bar: ProgressBar,
    /// Receives a line of text for each fault, and for the other events.
    tell: Box<dyn Fn(&str)>,
    /// The maximum size of all recorded runs together, in bytes. When it is reached, the faults end.
    pub most_recorded: u64,
    /// The start time of the history.
    clock: Instant,
}

impl Run {
    /// Prepares a run of this cluster, with this number of clients. No node runs yet. `bar` shows the progress, and
    /// `tell` receives a line of text for each event.
    ///
    /// # Errors
    ///
    /// If there are no free ports for the network between the nodes.
    pub fn new(
        mut cluster: LocalCluster,
        events: Events,
        plan: Plan,
        combination: Combination,
        clients: u64,
        bar: ProgressBar,
        tell: impl Fn(&str) + 'static,
    ) -> anyhow::Result<Self> {
        cluster.options = combination.options();
        let nemesis = Nemesis::new(Supervisor::new(cluster, events)?, &plan)?;
        let (tell, most_recorded, clock) = (Box::new(tell), u64::MAX, Instant::now());
        let changes =
            plan.faults.contains(&Fault::Members).then(|| Changes::new(plan.seed, nemesis.nodes().len(), combination));
        Ok(Self { nemesis, changes, plan, combination, clients, bar, tell, most_recorded, clock })
    }

    /// Executes the whole run, from the start of the nodes to the last check.
    ///
    /// # Errors
    ///
    /// If the run cannot continue, or the user interrupts it a second time.
    pub fn all_steps(&mut self) -> anyhow::Result<Facts> {
        for node in self.nemesis.nodes() {
            self.nemesis.start(node, None)?;
        }
        self.wait("the nodes to be ready", |run| run.nemesis.is_whole())?
            .context("timed out waiting for the nodes to start")?;
        let watcher = Watcher::start(self.config())?;
        let has_leader = self.nemesis.supervisor.cluster.protocol.has_leader();
        self.wait("a leader", |_| !has_leader || watcher.leader().is_some())?
            .context("timed out waiting for a leader to be elected")?;

        let mix = Mix { retire_after: Some(RETIRE), ..Mix::with_all_write_kinds(KEYS, VALUE) };
        let load = self.load(0, Workload::generated(mix), DEADLINE)?;
        let began = load.now();
        self.wait("the first operations", |_| FIRST <= load.finished_operations())?; // so that there is data to lose
        let witness = Witness::start(self.config(), has_leader, self.combination.snapshots)?;
        self.inject_faults(&load, &watcher, &witness)?;
        let direct = witness.end();
        self.say("heal", "stopping all faults");
        let power = [Fault::Kill, Fault::Disk, Fault::Lie].iter().any(|fault| self.plan.faults.contains(fault));
        let healed = load.now();
        self.nemesis.heal(power)?;
        if self.wait("the last membership change", |run| run.nemesis.goal.is_none())?.is_none() {
            self.nemesis.record.wrong.push("the last membership change did not finish in time".into());
        }
        self.wait("the nodes to be ready again", |run| run.nemesis.is_whole())?;
        let whole = load.now();
        let decided = self.wait("a write to be acknowledged", |_| whole < load.last_write_time())?;
        let available = decided.map(|()| Duration::from_nanos(load.last_write_time().saturating_sub(whole)));

        load.stop();
        if self.wait("the clients to finish", |_| load.is_finished())?.is_none() {
            load.cancel();
        }
        let clients = load.client_count();
        let seen = load.join()?;
        self.check(seen, direct, clients, began..healed, available)
    }

    /// Injects all planned faults, and continues until the time is over. If the machine has stalled, some faults are
    /// late. Ends early if the user interrupts the run, or if the recorded runs are too large.
    fn inject_faults(&mut self, load: &Load, watcher: &Watcher, witness: &Witness) -> anyhow::Result<()> {
        let (begin, mut next, mut measured) = (Instant::now(), 0, Instant::now());
        while (next < self.plan.planned.len() || begin.elapsed() < self.plan.time)
            && self.nemesis.interrupts == 0
            && !self.is_record_full()
        {
            while let Some(fault) = self.plan.planned.get(next).filter(|fault| fault.at <= begin.elapsed()).cloned() {
                next += 1;
                if fault.what == What::OldCopy {
                    self.start_old_copy(load)?;
                } else if let Some(done) = self.nemesis.inject(&fault, watcher.leader())? {
                    self.say("", &done);
                }
            }
            if let Some(back) = self.nemesis.bring_back(watcher.leader()) {
                self.say("away", &back);
            }
            if let Some(changes) = &mut self.changes
                && let Some(goal) = changes.begin(&mut self.nemesis, watcher.leader())?
            {
                self.say("members", &goal);
                watcher.watch(self.config());
                witness.watch(self.config());
            }
            if Duration::from_millis(250) < measured.elapsed() {
                measured = Instant::now();
                self.nemesis.measure_all();
            }
            self.tick()?;
            self.bar.set_position(begin.elapsed().as_secs());
            self.bar.set_message(format!(
                "{}; {}",
                counted(load.finished_operations(), "operation"),
                self.nemesis.state()
            ));
        }
        Ok(())
    }

    /// Whether the recorded runs have reached their maximum size. If so, this is reported, and no more faults are
    /// injected.
    fn is_record_full(&mut self) -> bool {
        let full = self.most_recorded <= bytes(&self.nemesis.supervisor.cluster.runs());
        if full {
            self.say("recording full", "stopping the faults early, because the recordings have reached --max-record");
        }
        full
    }

    /// Reads every key, compares the nodes, and stops them.
    fn check(
        &mut self,
        mut seen: LoadResults,
        direct: DirectReads,
        clients: u64,
        faults: std::ops::Range<u64>,
        available: Option<Duration>,
    ) -> anyhow::Result<Facts> {
        let reading = self.load(clients, Workload::fixed(final_reads(&seen.history)), STEP_TIMEOUT / 2)?;
        if self.wait("the final reads", |_| reading.is_finished())?.is_none() {
            reading.cancel();
        }
        let last = reading.join()?;
        let (mut state, has_log) = (None, self.nemesis.supervisor.cluster.protocol.converges());
        self.wait("all nodes to reach the same state", |run| {
            state = same_state(&inspect(&run.config(), Instant::now() + Duration::from_secs(1)));
            !has_log || state.is_some()
        })?;
        self.nemesis.measure_all();
        let killed = self.nemesis.supervisor.stop();
        let stuck = killed.into_iter().map(|node| format!("{node} did not stop when asked to and had to be killed"));
        self.nemesis.record.wrong.extend(stuck);
        self.nemesis.read_logs();
        seen.history.extend(last.history);
        Ok(Facts {
            seen,
            direct,
            unread: last.failed + last.unknown,
            state,
            has_log,
            faults,
            available,
            record: self.nemesis.record.clone(),
            replayed: None,
            interrupted: self.nemesis.interrupts > 0,
            took: self.clock.elapsed(),
        })
    }

    fn config(&self) -> Config {
        Config { deadline: DEADLINE, ..self.nemesis.supervisor.cluster.config() }
    }

    /// Starts new clients. The history already has `before` clients. Each operation has this deadline.
    fn load(&self, before: u64, work: Workload, deadline: Duration) -> anyhow::Result<Load> {
        let (clients, begins) = (self.clients, (self.clock, before));
        let config = Config { deadline, ..self.config() };
        let connections = if self.combination.joined { 1 } else { clients };
        Ok(Load::start(load::Plan {
            config,
            clients,
            connections,
            workload: work,
            record_history: true,
            history_start: begins,
        })?)
    }

    /// Waits until `enough` returns true. Returns `None` after a timeout.
    fn wait(&mut self, what: &str, enough: impl FnMut(&Self) -> bool) -> anyhow::Result<Option<()>> {
        self.wait_for(STEP_TIMEOUT, what, enough)
    }

    fn wait_for(
        &mut self,
        limit: Duration,
        what: &str,
        mut enough: impl FnMut(&Self) -> bool,
    ) -> anyhow::Result<Option<()>> {
        let (end, interrupts) = (Instant::now() + limit, self.nemesis.interrupts);
        self.bar.set_message(format!("waiting for {what}"));
        loop {
            if enough(self) {
                return Ok(Some(()));
            }
            if end <= Instant::now() {
                return Ok(None);
            }
            // The first interrupt only ends the injection of faults, and the checks after it continue. The next
            // interrupt ends the run.
            if interrupts.max(1) < self.nemesis.interrupts {
                return Err(Interrupted.into());
            }
            self.tick()?;
            self.bar.tick();
        }
    }

    /// Handles the next event of the processes, or waits for a moment.
    fn tick(&mut self) -> anyhow::Result<()> {
        self.nemesis.next_event(Instant::now() + TICK)?;
        if let Some(changes) = &mut self.changes
            && let Some(voters) = changes.end(&mut self.nemesis)?
        {
            self.say("members", &voters);
        }
        Ok(())
    }

    fn say(&mut self, kind: &str, what: &str) {
        let kind = if kind.is_empty() { String::new() } else { format!("{kind:<16} ") };
        let line = format!("{:7.3}s  {kind}{what}", self.clock.elapsed().as_secs_f64());
        (self.tell)(&line);
        self.nemesis.record.events.push(line);
    }
}

/// The size of these files together.
fn bytes(files: &[PathBuf]) -> u64 {
    files.iter().filter_map(|file| fs::metadata(file).ok()).map(|file| file.len()).sum()
}

/// Asks the nodes for the leader again and again, on its own thread, until this value is dropped. A paused node delays
/// each of these requests, and the run must not wait for them.
struct Watcher(Arc<Mutex<(Config, Option<NodeId>)>>);

impl Watcher {
    fn start(config: Config) -> io::Result<Self> {
        let watcher = Self(Arc::new(Mutex::new((config, None))));
        let watched = Arc::downgrade(&watcher.0);
        thread::Builder::new().name("watcher".into()).spawn(move || {
            while let Some(seen) = watched.upgrade() {
                let config = seen.lock().expect("no thread panics while it holds the lock").0.clone();
                let found = leader(&inspect(&config, Instant::now() + Duration::from_millis(300)));
                seen.lock().expect("no thread panics while it holds the lock").1 = found;
                thread::sleep(Duration::from_millis(50));
            }
        })?;
        Ok(watcher)
    }

    fn leader(&self) -> Option<NodeId> {
        self.0.lock().expect("no thread panics while it holds the lock").1
    }

    /// Asks these nodes from now on.
    fn watch(&self, config: Config) {
        self.0.lock().expect("no thread panics while it holds the lock").0 = config;
    }
}

/// The pause between two checks of the processes.
const TICK: Duration = Duration::from_millis(10);
/// How long to wait for each expected result, before and after the faults.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a client tries. After that, the outcome of its operation is unknown.
const DEADLINE: Duration = Duration::from_secs(4);
/// The number of operations before the faults begin.
const FIRST: u64 = 100;
/// The number of keys for puts, deletes and swaps. The same number of other keys has only appends.
const KEYS: u64 = 12;
/// After this many operations, a key is replaced by a new one. So the history of each key stays short, and can be
/// checked in seconds.
const RETIRE: u64 = 250;
/// The size of a value, in bytes.
const VALUE: usize = 24;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_all_recorded_runs_counts() {
        let directory = tempfile::tempdir().unwrap();
        let runs = [1, 2, 3].map(|node| directory.path().join(format!("n{node}.run")));
        for (run, expected) in runs.iter().zip([4, 8, 12]) {
            fs::write(run, "1234").unwrap();
            assert_eq!(bytes(&runs), expected);
        }
    }
}
