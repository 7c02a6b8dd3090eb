//! Runs with real nodes, in real time. The clients are the same as in the simulator.
//!
//! A plain thread runs the clients. It waits for answers until the next event is due. The timers of an asynchronous
//! runtime would be too coarse: they count in milliseconds, and an operation takes less than one. This thread is late
//! by only some tens of microseconds. Even this delay is measured, because the latency of an operation counts from the
//! time when it *should* have begun.
//!
//! The nodes are a [`Cluster`]. `processes` runs them as users do, and `threads` runs them in this process, without a
//! disk. In both cases, they use loopback connections.

mod lines;
mod processor;

mod threads;

mod processes;

pub use processes::Processes;
pub(crate) use threads::on_threads;

use std::{
    collections::BTreeMap,
    ops::Add as _,
    sync::{
        atomic::AtomicBool,
        mpsc::{Receiver, channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use paxos_kv::{Ask, Reply, Status, client::Config};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::timed::Agenda;

use self::lines::Lines;
use crate::{
    Contender, Costs, Did, Fault, MILLISECOND, Outcome, Region, SECOND, Setting, Storage, Time, Traffic, Verdict,
    clients::{Alarm, Clients},
    contender::Kind,
    steps::{Due, OURS, Runner, check_stop, compare_digests, position, run_steps},
};

/// The answer of a node, with the token of the request. Without a reply, the node is down, or it has stopped before it
/// could answer.
type Answer = (NodeId, u64, Option<Reply>);

/// Nodes that run in real time.
trait Cluster {
    /// Starts each of these nodes that is down.
    fn start(&mut self, nodes: NodeSet) -> Result<(), String>;

    /// Waits until all nodes are ready.
    fn ready(&mut self) -> Result<(), String> {
        Ok(())
    }

    /// Asks this node to become the leader, if the protocol has a leader.
    fn lead(&mut self, node: NodeId) -> Result<(), String>;

    /// Crashes these nodes at the same time.
    fn crash(&mut self, nodes: NodeSet);

    /// Returns a function that counts the work of a node since its last start. Counting may take a while, so the
    /// function does not run on the thread of the clients.
    fn count(&mut self, node: NodeId) -> Count;
}

/// Counts the work of a node.
type Count = Box<dyn FnOnce() -> Result<Traffic, String> + Send>;

/// The work of a node that has not started. The clients count the answers.
const NOTHING: Traffic = Traffic { sent: BTreeMap::new(), answers: 0, syncs: 0, syncing: 0, written: 0, busy: Some(0) };

pub(crate) const NO_DELAY: &str = "real nodes connect over loopback, without a delay or jitter. Use the simulator";

/// Refuses settings that only the simulator can use.
pub(crate) fn check(contender: &Contender, setting: &Setting) -> Result<(), String> {
    if let Kind::Own { .. } = contender.kind {
        return Err(format!("{} runs only in the simulator", contender.display_title()));
    }
    let can = |fault: &Fault| {
        matches!(fault, Fault::Crash(_) | Fault::CrashLeader | Fault::Restart | Fault::RestartOne(_) | Fault::Heal)
    };
    let places = setting.network.regions.len();
    if 1 < places {
        return Err(format!("real nodes all run on this machine and can't span {places} locations. Use the simulator"));
    }
    if setting.network.one_way != Setting::default().network.one_way || 0 < setting.network.jitter {
        return Err(NO_DELAY.into());
    }
    if let Some(flaw) = setting.flaws().next() {
        return Err(format!("cannot apply {flaw} to real nodes, which connect over loopback. Use the simulator"));
    }
    if setting.cores.is_some() {
        return Err(
            "real nodes use all of this machine's CPU cores. To limit them, use taskset or the simulator".into()
        );
    }
    if ![Costs::FREE, Costs::SERVER].contains(&setting.costs) {
        return Err("the CPU, disk and network costs of real nodes can't be configured. Use the simulator".into());
    }
    match setting.faults.iter().find(|(_, fault)| !can(fault)) {
        Some((_, fault)) => Err(format!("cannot inject the fault `{fault}` into real nodes. Use the simulator")),
        None => Ok(()),
    }
}

/// Runs all steps with these nodes. `config` is what clients need to connect to them.
fn run(
    cluster: Box<dyn Cluster + '_>,
    config: &Config,
    storage: Storage,
    has_leader: bool,
    setting: &Setting,
    seed: u64,
    stop: &AtomicBool,
) -> Result<Outcome, String> {
    let (sender, answers) = channel();
    let mut live = Live {
        nodes: NodeSet::first(setting.nodes.len() as u8),
        pause: setting.timing.heartbeat / 5,
        began: Instant::now(),
        clients: Clients::new(setting, has_leader, seed),
        has_leader,
        agenda: Agenda::new(),
        answered: BTreeMap::new(),
        worked: None,
        earlier: vec![Ok(NOTHING); setting.nodes.len()],
        before: None,
        statuses: BTreeMap::new(),
        lines: Lines::new(config, sender)?,
        cluster,
        stop,
        answers,
    };
    run_steps(&mut live, setting, storage)
}

/// A run in progress.
struct Live<'a> {
    lines: Lines,
    cluster: Box<dyn Cluster + 'a>,
    stop: &'a AtomicBool,
    answers: Receiver<Vec<Answer>>,
    nodes: NodeSet,
    has_leader: bool,
    /// The pause before a client asks another node, if the node that it has asked is down.
    pause: Time,
    began: Instant,
    clients: Clients,
    agenda: Agenda<Due>,
    /// The number of answers of each node since the measurement began.
    answered: BTreeMap<NodeId, u64>,
    /// The processor time of the clients before the measurement.
    worked: Option<Time>,
    /// The work of each node until its last crash.
    earlier: Vec<Result<Traffic, String>>,
    /// The work of the nodes before the measurement.
    before: Option<JoinHandle<Result<Vec<Traffic>, String>>>,
    /// The answers to our last question for the status of all nodes. `None` for a node that is down.
    statuses: BTreeMap<NodeId, Option<Status>>,
}

impl Live<'_> {
    /// Handles the next event if it is due. Otherwise waits for an answer until the next event is due, or until `end`.
    fn turn(&mut self, end: Time) {
        let now = self.now();
        if let Some((_, due)) = self.agenda.next_before(now) {
            match due {
                Due::Wake(alarm) => self.act(|clients| clients.wake(alarm)),
                Due::Fault(fault) => self.fail(&fault),
                Due::Measure => {
                    self.answered.clear();
                    self.worked = self.work();
                    self.before = Some(self.count());
                }
            }
            return;
        }
        self.lines.flush();
        let next = self.agenda.next_at().map_or(end, |next| next.min(end));
        // `lines` keeps a sender, so the only error is the end of the time.
        if let Ok(first) = self.answers.recv_timeout(Duration::from_nanos(next.saturating_sub(now))) {
            let later: Vec<_> = self.answers.try_iter().flatten().collect();
            first.into_iter().chain(later).for_each(|answer| self.hear(answer));
            self.lines.flush();
        }
    }

    /// The processor time of the clients: of this thread, and of the thread that transports their requests.
    fn work(&self) -> Option<Time> {
        Some(processor::thread("/proc/thread-self".as_ref())? + self.lines.carried()?)
    }

    /// Counts the work of all nodes since the beginning of the run.
    fn count(&mut self) -> JoinHandle<Result<Vec<Traffic>, String>> {
        let counts: Vec<Count> = self.nodes.iter().map(|node| self.cluster.count(node)).collect();
        let all = counts.into_iter().zip(self.earlier.clone());
        thread::spawn(move || all.map(|(count, earlier)| Ok(combined(&earlier?, &count()?, u64::add))).collect())
    }

    /// Injects a fault, or ends one. Other faults were refused before the run.
    fn fail(&mut self, fault: &Fault) {
        self.lines.flush();
        // No node crashes while its work is counted.
        while self.before.as_ref().is_some_and(|counting| !counting.is_finished()) {
            thread::sleep(Duration::from_millis(1));
        }
        match *fault {
            Fault::Crash(node) => self.crash(NodeId(node)),
            Fault::CrashLeader => {
                let leader = self.leader();
                self.crash(leader.unwrap_or(NodeId(1)));
            }
            // If a node does not start, the end of the run reports it. The clients do not wait until it is ready.
            Fault::Restart => drop(self.cluster.start(self.nodes)),
            Fault::RestartOne(node) => drop(self.cluster.start(NodeSet::only(NodeId(node)))),
            _ => {}
        }
    }

    /// The node that leads in the highest ballot.
    fn leader(&mut self) -> Option<NodeId> {
        self.ask_all(|statuses| statuses.len());
        let leads = |(node, status): (&NodeId, &Option<Status>)| Some((status.filter(|it| it.leads)?.ballot, *node));
        self.statuses.iter().filter_map(leads).max().map(|(_, node)| node)
    }

    /// Crashes a node. Its counters will begin again, so its work is counted before.
    fn crash(&mut self, node: NodeId) {
        let work = self.cluster.count(node)();
        let earlier = &mut self.earlier[position(node)];
        *earlier = earlier.clone().and_then(|earlier| Ok(combined(&earlier, &work?, u64::add)));
        self.cluster.crash(NodeSet::only(node));
    }

    /// Asks all nodes for their status, and waits until `count` has counted all nodes, but not for long.
    fn ask_all(&mut self, count: impl Fn(&BTreeMap<NodeId, Option<Status>>) -> usize) {
        self.statuses.clear();
        self.nodes.iter().for_each(|node| self.lines.ask(node, OURS, Ask::Status));
        let end = self.now() + STATUS_TIMEOUT;
        while count(&self.statuses) < self.nodes.len() && self.now() < end && check_stop(self.stop).is_ok() {
            self.turn(end.min(self.now() + TURN));
        }
    }

    fn hear(&mut self, (node, token, reply): Answer) {
        match reply {
            Some(Reply::Status(status)) if token == OURS => _ = self.statuses.insert(node, Some(status)),
            None if token == OURS => _ = self.statuses.insert(node, None),
            Some(reply) => {
                *self.answered.entry(node).or_default() += 1;
                self.act(|clients| clients.hear(node, token, reply));
            }
            None => self.agenda.enter(self.now() + self.pause, Due::Wake(Alarm::Again(token))),
        }
    }
}

impl Runner for Live<'_> {
    fn stop(&self) -> &AtomicBool {
        self.stop
    }

    fn now(&self) -> Time {
        self.began.elapsed().as_nanos() as Time
    }

    fn clients(&mut self) -> &mut Clients {
        &mut self.clients
    }

    fn enter(&mut self, at: Time, due: Due) {
        self.agenda.enter(at, due);
    }

    fn ask(&mut self, _: Region, node: NodeId, token: u64, ask: Ask) {
        self.lines.ask(node, token, ask);
    }

    fn run_until(&mut self, most: Time, done: fn(&Clients) -> bool) -> Result<bool, String> {
        let mut end = self.now().saturating_add(most.min(LONGEST));
        while !done(&self.clients) {
            check_stop(self.stop)?;
            let now = self.now();
            // Events that were due before the end still happen, however late. For example, each operation begins.
            if end <= now && self.agenda.next_at().is_none_or(|next| end < next) {
                return Ok(false);
            }
            self.turn(end.min(now + TURN));
            // If the machine stalls, the nodes cannot answer, so this time does not count. But each turn uses up a part
            // of the time, so the loop ends on a slow machine too.
            end += (self.now() - now).saturating_sub(2 * TURN);
        }
        Ok(true)
    }

    fn start(&mut self) -> Result<(), String> {
        self.cluster.start(self.nodes)?;
        self.cluster.ready()?;
        self.lines.connect()
    }

    fn lead(&mut self, node: NodeId) -> Result<(), String> {
        self.cluster.lead(node)
    }

    fn replace_leader_by(&mut self, node: NodeId) -> bool {
        let is_other = self.has_leader && self.leader() != Some(node);
        if is_other {
            let _ = self.cluster.lead(node); // if this fails, the next call tries it again
        }
        is_other
    }

    fn measured(&mut self) -> Result<Did, String> {
        let asking = self.work().zip(self.worked).map(|(after, before)| after - before);
        let answered = std::mem::take(&mut self.answered);
        let before = self.before.take(); // a measurement that becomes due from now on is too late
        // On a busy machine, the first count can still run. It must not see more work than the second one.
        while before.as_ref().is_some_and(|counting| !counting.is_finished()) {
            self.turn(self.now() + MILLISECOND);
        }
        let after = self.count();
        while !after.is_finished() {
            self.turn(self.now() + MILLISECOND);
        }
        let result = |counting: JoinHandle<_>| counting.join().expect("counting does not panic");
        // If the clients finished all operations before the measurement was due to begin, count the work of the whole
        // run.
        let before = before.map_or_else(|| Ok(vec![NOTHING; self.nodes.len()]), result)?;
        let did = |((after, before), node): ((Traffic, Traffic), NodeId)| Traffic {
            answers: answered.get(&node).copied().unwrap_or(0),
            // The processor time of a process can fall, because it leaves out the threads that have ended.
            ..combined(&after, &before, u64::saturating_sub)
        };
        let traffic = result(after)?.into_iter().zip(before).zip(self.nodes.iter()).map(did).collect();
        Ok(Did { traffic, asking, ..Did::default() })
    }

    fn compare(&mut self, verdict: &mut Verdict) -> Result<(), String> {
        // Nodes that have applied different slots cannot be compared yet, so they are asked again.
        let last = self.now() + CATCHING_UP;
        while verdict.digests.is_none() && self.now() < last {
            check_stop(self.stop)?;
            self.ask_all(|statuses| statuses.values().flatten().count());
            let known = self.statuses.iter().filter_map(|(node, status)| Some((node, status.as_ref()?)));
            let logs = known.clone().filter(|(_, status)| Slot(0) < status.applied);
            if known.count() == self.nodes.len() && logs.clone().next().is_none() {
                return Ok(());
            }
            compare_digests(logs, verdict);
        }
        Ok(())
    }

    fn crash_all(&mut self) {
        self.cluster.crash(self.nodes);
    }
}

fn combined(one: &Traffic, other: &Traffic, combine: fn(u64, u64) -> u64) -> Traffic {
    let sent = |phase: &String| {
        let [one, other] = [one, other].map(|work| work.sent.get(phase).copied().unwrap_or_default());
        (phase.clone(), (combine(one.0, other.0), combine(one.1, other.1)))
    };
    Traffic {
        sent: one.sent.keys().chain(other.sent.keys()).map(sent).collect(),
        answers: 0,
        syncs: combine(one.syncs, other.syncs),
        syncing: combine(one.syncing, other.syncing),
        written: combine(one.written, other.written),
        busy: one.busy.zip(other.busy).map(|(one, other)| combine(one, other)),
    }
}

/// The maximum duration of one call of [`run_until`](Runner::run_until), in real time.
const LONGEST: Time = 600 * SECOND;
/// The longest wait for an answer between two checks of the clock.
const TURN: Time = 100 * MILLISECOND;
/// The longest time that a run waits for the status of all nodes, before it asks them again.
const STATUS_TIMEOUT: Time = 5 * SECOND;
/// The longest time in which two nodes must have applied the same slots.
const CATCHING_UP: Time = 60 * SECOND;
