//! Runs a benchmark against real nodes in real time, using the same clients as the simulator.
//!
//! The clients run on an ordinary thread, which waits for responses until the next event is due. An async runtime's
//! timers would be too coarse, because they have millisecond resolution and an operation takes less than that. The
//! thread wakes up only tens of microseconds late. Even that delay is included in the results, because an operation's
//! latency counts from when it *should* have started.
//!
//! The nodes form a [`Cluster`]. The `processes` module runs them the way users do, and `threads` runs them inside this
//! process, without a disk. Both connect the nodes over loopback.

mod connections;
mod cpu_time;

mod threads;

mod processes;

pub use processes::Processes;
pub(crate) use threads::run_on_threads;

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

use paxos_catalogue::Protocol;
use paxos_kv::{Ask, Reply, Status, client::Config};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::timed::EventQueue;

use self::connections::Connections;
use crate::{
    Contender, Costs, Did, Fault, MILLISECOND, Outcome, Region, SECOND, Setting, Storage, Time, Traffic, Verdict,
    clients::{Alarm, Clients},
    contender::Kind,
    steps::{RUNNER_TOKEN, Runner, StepEvent, check_interrupted, compare_digests, node_index, run_steps},
};

/// A node's response, with the token of the request. The reply is `None` if the node is down or stopped before it could
/// respond.
type Response = (NodeId, u64, Option<Reply>);

/// A set of real nodes that a run can start, crash and measure.
trait Cluster {
    /// Starts those of `nodes` that are down.
    fn start(&mut self, nodes: NodeSet) -> Result<(), String>;

    /// Waits until all nodes are ready.
    fn wait_until_ready(&mut self) -> Result<(), String> {
        Ok(())
    }

    /// Asks `node` to become the leader, if the protocol has one.
    fn make_leader(&mut self, node: NodeId) -> Result<(), String>;

    /// Crashes all of `nodes` at once.
    fn crash(&mut self, nodes: NodeSet);

    /// Returns a function that reads the work that `node` has done since it last started. Reading can be slow, so the
    /// function can be moved off the clients' thread.
    fn counter_reader(&mut self, node: NodeId) -> CounterReader;
}

/// Reads the work counters of one node.
type CounterReader = Box<dyn FnOnce() -> Result<Traffic, String> + Send>;

/// The counters of a node that isn't running. Responses are counted on the clients' side.
const NO_WORK: Traffic = Traffic { sent: BTreeMap::new(), answers: 0, syncs: 0, syncing: 0, written: 0, busy: Some(0) };

pub(crate) const NO_DELAY_ERROR: &str =
    "real nodes connect over loopback, without a delay or jitter. Use the simulator";

/// Rejects contenders and settings that only the simulator supports.
pub(crate) fn check_supported(contender: &Contender, setting: &Setting) -> Result<(), String> {
    if let Kind::Own { .. } = contender.kind {
        return Err(format!("{} runs only in the simulator", contender.display_title()));
    }

    let is_supported = |fault: &Fault| {
        matches!(fault, Fault::Crash(_) | Fault::CrashLeader | Fault::Restart | Fault::RestartOne(_) | Fault::Heal)
    };

    let region_count = setting.network.regions.len();
    if region_count > 1 {
        return Err(format!(
            "real nodes all run on this machine and can't span {region_count} locations. Use the simulator"
        ));
    }
    if setting.network.one_way != Setting::default().network.one_way || setting.network.jitter > 0 {
        return Err(NO_DELAY_ERROR.into());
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

    match setting.faults.iter().find(|(_, fault)| !is_supported(fault)) {
        Some((_, fault)) => Err(format!("cannot inject the fault `{fault}` into real nodes. Use the simulator")),
        None => Ok(()),
    }
}

/// Runs all the steps of a benchmark against `cluster`. `config` tells the clients how to connect to it.
fn run_on_cluster(
    cluster: Box<dyn Cluster + '_>,
    config: &Config,
    storage: Storage,
    protocol: Protocol,
    setting: &Setting,
    seed: u64,
    stop: &AtomicBool,
) -> Result<Outcome, String> {
    let (sender, responses) = channel();
    let mut runner = RealRunner {
        nodes: NodeSet::first(setting.nodes.len() as u8),
        retry_delay: setting.timing.heartbeat / 5,
        started_at: Instant::now(),
        clients: Clients::new(setting, protocol.has_leader(), seed),
        protocol,
        event_queue: EventQueue::new(),
        response_counts: BTreeMap::new(),
        baseline_client_cpu_time: None,
        work_before_crash: vec![Ok(NO_WORK); setting.nodes.len()],
        baseline_work: None,
        statuses: BTreeMap::new(),
        connections: Connections::new(config, sender)?,
        cluster,
        stop,
        responses,
    };
    run_steps(&mut runner, setting, storage)
}

/// The state of a run against real nodes.
struct RealRunner<'a> {
    connections: Connections,
    cluster: Box<dyn Cluster + 'a>,
    stop: &'a AtomicBool,
    responses: Receiver<Vec<Response>>,
    nodes: NodeSet,
    protocol: Protocol,
    /// How long a client waits before it retries on another node, if its target is down.
    retry_delay: Time,
    started_at: Instant,
    clients: Clients,
    event_queue: EventQueue<StepEvent>,
    /// The number of responses from each node since the measurement started.
    response_counts: BTreeMap<NodeId, u64>,
    /// The clients' CPU time at the start of the measurement.
    baseline_client_cpu_time: Option<Time>,
    /// The work that each node did up to its last crash.
    work_before_crash: Vec<Result<Traffic, String>>,
    /// The thread that reads the nodes' counters at the start of the measurement.
    baseline_work: Option<JoinHandle<Result<Vec<Traffic>, String>>>,
    /// The responses to the latest status request. The value is `None` for a node that is down.
    statuses: BTreeMap<NodeId, Option<Status>>,
}

impl RealRunner<'_> {
    /// Handles the next event if it is due. Otherwise waits for responses until that event is due or `deadline` is
    /// reached.
    fn poll(&mut self, deadline: Time) {
        let now = self.now();
        if let Some((_, event)) = self.event_queue.next_before(now) {
            match event {
                StepEvent::Wake(alarm) => self.with_clients(|clients| clients.on_alarm(alarm)),
                StepEvent::Fault(fault) => self.apply_fault(&fault),
                StepEvent::StartMeasurement => {
                    self.response_counts.clear();
                    self.baseline_client_cpu_time = self.client_cpu_time();
                    self.baseline_work = Some(self.spawn_counter_read());
                }
            }
            return;
        }

        self.connections.flush();
        let wake_at = self.event_queue.next_at().map_or(deadline, |at| at.min(deadline));
        // `connections` keeps the channel open, so the only possible error is a timeout.
        if let Ok(first_batch) = self.responses.recv_timeout(Duration::from_nanos(wake_at.saturating_sub(now))) {
            let queued: Vec<_> = self.responses.try_iter().flatten().collect();
            for response in first_batch.into_iter().chain(queued) {
                self.on_response(response);
            }
            self.connections.flush();
        }
    }

    /// Returns the clients' CPU time, which is that of this thread plus that of the connection thread.
    fn client_cpu_time(&self) -> Option<Time> {
        Some(cpu_time::of_thread("/proc/thread-self".as_ref())? + self.connections.cpu_time()?)
    }

    /// Spawns a thread that reads the work that each node has done since the start of the run.
    fn spawn_counter_read(&mut self) -> JoinHandle<Result<Vec<Traffic>, String>> {
        let readers: Vec<CounterReader> = self.nodes.iter().map(|node| self.cluster.counter_reader(node)).collect();
        let per_node = readers.into_iter().zip(self.work_before_crash.clone());
        thread::spawn(move || {
            per_node.map(|(read, past_work)| Ok(combine_counters(&past_work?, &read()?, u64::add))).collect()
        })
    }

    /// Injects or ends a fault. [`check_supported`] has already rejected the faults that aren't handled here.
    fn apply_fault(&mut self, fault: &Fault) {
        self.connections.flush();

        // Don't crash a node while its counters are being read.
        while self.baseline_work.as_ref().is_some_and(|reader| !reader.is_finished()) {
            thread::sleep(Duration::from_millis(1));
        }

        match *fault {
            Fault::Crash(node) => self.crash(NodeId(node)),
            Fault::CrashLeader => {
                let leader = self.find_leader();
                self.crash(leader.unwrap_or(NodeId(1)));
            }
            // The clients don't wait for a restarted node. If it fails to start, the end of the run reports the error.
            Fault::Restart => drop(self.cluster.start(self.nodes)),
            Fault::RestartOne(node) => drop(self.cluster.start(NodeSet::only(NodeId(node)))),
            _ => {}
        }
    }

    /// Returns the node that claims to lead in the highest ballot.
    fn find_leader(&mut self) -> Option<NodeId> {
        self.collect_statuses(|statuses| statuses.len());
        let leadership_claim = |(node, status): (&NodeId, &Option<Status>)| {
            let leader_status = status.filter(|status| status.leads)?;
            Some((leader_status.ballot, *node))
        };
        self.statuses.iter().filter_map(leadership_claim).max().map(|(_, node)| node)
    }

    /// Crashes a node. A restart resets its counters, so they are saved first.
    fn crash(&mut self, node: NodeId) {
        let work = self.cluster.counter_reader(node)();
        let total = &mut self.work_before_crash[node_index(node)];
        *total = total.clone().and_then(|past_work| Ok(combine_counters(&past_work, &work?, u64::add)));
        self.cluster.crash(NodeSet::only(node));
    }

    /// Requests every node's status, and waits up to `STATUS_TIMEOUT` for `count_done` to reach the number of nodes.
    fn collect_statuses(&mut self, count_done: impl Fn(&BTreeMap<NodeId, Option<Status>>) -> usize) {
        self.statuses.clear();
        for node in self.nodes {
            self.connections.enqueue(node, RUNNER_TOKEN, Ask::Status);
        }

        let deadline = self.now() + STATUS_TIMEOUT;
        while count_done(&self.statuses) < self.nodes.len()
            && self.now() < deadline
            && check_interrupted(self.stop).is_ok()
        {
            self.poll(deadline.min(self.now() + POLL_INTERVAL));
        }
    }

    fn on_response(&mut self, (node, token, reply): Response) {
        match reply {
            Some(Reply::Status(status)) if token == RUNNER_TOKEN => _ = self.statuses.insert(node, Some(status)),
            None if token == RUNNER_TOKEN => _ = self.statuses.insert(node, None),
            Some(reply) => {
                *self.response_counts.entry(node).or_default() += 1;
                self.with_clients(|clients| clients.on_response(node, token, reply));
            }
            None => self.event_queue.enter(self.now() + self.retry_delay, StepEvent::Wake(Alarm::Retry(token))),
        }
    }
}

impl Runner for RealRunner<'_> {
    fn stop_flag(&self) -> &AtomicBool {
        self.stop
    }

    fn now(&self) -> Time {
        self.started_at.elapsed().as_nanos() as Time
    }

    fn clients(&mut self) -> &mut Clients {
        &mut self.clients
    }

    fn schedule(&mut self, at: Time, event: StepEvent) {
        self.event_queue.enter(at, event);
    }

    fn send_request(&mut self, _: Region, node: NodeId, token: u64, request: Ask) {
        self.connections.enqueue(node, token, request);
    }

    fn run_until(&mut self, timeout: Time, is_done: fn(&Clients) -> bool) -> Result<bool, String> {
        let mut deadline = self.now().saturating_add(timeout.min(MAX_RUN_UNTIL_TIMEOUT));
        while !is_done(&self.clients) {
            check_interrupted(self.stop)?;
            let now = self.now();
            // Events that were due by the deadline still happen, however late, so that every operation starts.
            if now >= deadline && self.event_queue.next_at().is_none_or(|next| next > deadline) {
                return Ok(false);
            }

            self.poll(deadline.min(now + POLL_INTERVAL));
            // Nodes can't respond while the machine is stalled, so extend the deadline by the stall. Each iteration
            // still uses up some of the time, so the loop also terminates on a slow machine.
            deadline += (self.now() - now).saturating_sub(2 * POLL_INTERVAL);
        }
        Ok(true)
    }

    fn start_nodes(&mut self) -> Result<(), String> {
        self.cluster.start(self.nodes)?;
        self.cluster.wait_until_ready()?;
        self.connections.connect_all()
    }

    fn make_leader(&mut self, node: NodeId) -> Result<(), String> {
        self.cluster.make_leader(node)
    }

    fn request_leadership_transfer(&mut self, node: NodeId) -> bool {
        let needs_transfer = self.protocol.has_leader() && self.find_leader() != Some(node);
        if needs_transfer {
            let _ = self.cluster.make_leader(node); // on failure, the next call tries again
        }
        needs_transfer
    }

    fn finish_measurement(&mut self) -> Result<Did, String> {
        let client_cpu_time =
            self.client_cpu_time().zip(self.baseline_client_cpu_time).map(|(after, before)| after - before);
        let response_counts = std::mem::take(&mut self.response_counts);

        // Take the reader before polling, so that a late `StartMeasurement` can't become the baseline.
        let baseline_reader = self.baseline_work.take();

        // On a busy machine, the first read may still be running. Wait for it, or it could see more work than the
        // second.
        while baseline_reader.as_ref().is_some_and(|reader| !reader.is_finished()) {
            self.poll(self.now() + MILLISECOND);
        }
        let final_reader = self.spawn_counter_read();
        while !final_reader.is_finished() {
            self.poll(self.now() + MILLISECOND);
        }

        let join = |reader: JoinHandle<_>| reader.join().expect("counting does not panic");
        // If the clients finished all their operations before the measurement was due to start, count the work of the
        // whole run.
        let baseline = baseline_reader.map_or_else(|| Ok(vec![NO_WORK; self.nodes.len()]), join)?;

        let measured_work = |((after, before), node): ((Traffic, Traffic), NodeId)| Traffic {
            answers: response_counts.get(&node).copied().unwrap_or(0),
            // A process's CPU time can decrease, because it excludes threads that have exited.
            ..combine_counters(&after, &before, u64::saturating_sub)
        };
        let traffic = join(final_reader)?.into_iter().zip(baseline).zip(self.nodes.iter()).map(measured_work).collect();
        Ok(Did { traffic, asking: client_cpu_time, ..Did::default() })
    }

    fn check_consistency(&mut self, verdict: &mut Verdict) -> Result<(), String> {
        // Nodes that have applied different slots can't be compared, so keep polling until two of them match.
        let deadline = self.now() + CATCH_UP_TIMEOUT;
        while self.nodes.len() > 1 && verdict.digests.is_none() && self.now() < deadline {
            check_interrupted(self.stop)?;
            self.collect_statuses(|statuses| statuses.values().flatten().count());

            let running_nodes = self.statuses.iter().filter_map(|(node, status)| Some((node, status.as_ref()?)));
            let nodes_with_log = running_nodes.clone().filter(|(_, status)| status.applied > Slot(0));
            if running_nodes.count() == self.nodes.len() && nodes_with_log.clone().next().is_none() {
                return Ok(()); // registers have no log to compare
            }
            compare_digests(nodes_with_log, verdict);
        }
        Ok(())
    }

    fn crash_all(&mut self) {
        self.cluster.crash(self.nodes);
    }
}

/// Applies `combine` to each pair of corresponding counters. The result's response count is zero.
fn combine_counters(left: &Traffic, right: &Traffic, combine: fn(u64, u64) -> u64) -> Traffic {
    let combine_phase = |phase: &String| {
        let [(left_messages, left_bytes), (right_messages, right_bytes)] =
            [left, right].map(|work| work.sent.get(phase).copied().unwrap_or_default());
        (phase.clone(), (combine(left_messages, right_messages), combine(left_bytes, right_bytes)))
    };

    Traffic {
        sent: left.sent.keys().chain(right.sent.keys()).map(combine_phase).collect(),
        answers: 0,
        syncs: combine(left.syncs, right.syncs),
        syncing: combine(left.syncing, right.syncing),
        written: combine(left.written, right.written),
        busy: left.busy.zip(right.busy).map(|(left_time, right_time)| combine(left_time, right_time)),
    }
}

/// The maximum duration of one call of [`run_until`](Runner::run_until), in real time.
const MAX_RUN_UNTIL_TIMEOUT: Time = 600 * SECOND;
/// The longest wait for a response between two checks of the clock.
const POLL_INTERVAL: Time = 100 * MILLISECOND;
/// How long a run waits for the status of all nodes before it gives up on that request.
const STATUS_TIMEOUT: Time = 5 * SECOND;
/// How long a run waits for two nodes to have applied the same slots.
const CATCH_UP_TIMEOUT: Time = 60 * SECOND;
