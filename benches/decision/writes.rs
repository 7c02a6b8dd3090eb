//! Measures a write to a running key-value store, until every node has executed it.

use std::time::{Duration, Instant};

use paxos_kv::{Ask, Command, Operation, Outcome, Output, Reply, Request, SessionId, Status};
use paxos_process::{NodeId, Process};
use paxos_quorums::Quorums;

use crate::cluster::{Cluster, MAX_HEARTBEATS, Timers};
use crate::{Group, VALUE};

/// A node of the key-value store, on any protocol.
pub(crate) trait Store: Process<Request = Request, Output = Output, Timer: Timers> {}
impl<P: Process<Request = Request, Output = Output, Timer: Timers>> Store for P {}

/// A benchmark group in which writes arrive in batches of size `together`.
pub(crate) struct Writes<'a, 'b> {
    pub(crate) group: &'a mut Group<'b>,
    pub(crate) together: usize,
}

impl Writes<'_, '_> {
    /// Adds the benchmark `name`. `make` creates a node.
    pub(crate) fn measure<P: Store>(&mut self, name: &str, quorums: Quorums, make: fn(NodeId, Quorums) -> P) {
        // Criterion asks how long a given number of writes takes. Every cluster performs the same fixed number of
        // writes, so that the length of its log doesn't depend on its speed.
        let time_of = |wanted: u64| {
            let clusters = wanted.div_ceil(WRITES);
            let mut time = Duration::ZERO;
            for _ in 0..clusters {
                time += write(&mut Cluster::new(quorums, make), self.together);
            }
            time.mul_f64(wanted as f64 / (clusters * WRITES) as f64)
        };
        self.group.bench_function(name, |bencher| bencher.iter_custom(time_of));
    }
}

/// Measures how long it takes for every client to write its own key `ROUNDS` times and for all nodes to catch up. The
/// election, opening the sessions and the first write to each key are excluded.
fn write<P: Store>(cluster: &mut Cluster<P>, together: usize) -> Duration {
    cluster.run([Request::Campaign]);
    let sessions = open_sessions(cluster);
    round(cluster, &sessions, 0, together);
    catch_up(cluster);

    let mut time = Duration::ZERO;
    for sequence in 1..=ROUNDS {
        time += round(cluster, &sessions, sequence, together);
    }
    time + catch_up(cluster)
}

fn open_sessions<P: Store>(cluster: &mut Cluster<P>) -> Vec<SessionId> {
    cluster.run((0..CLIENTS).map(|client| request(client, Command::Open { nonce: client })));
    let mut sessions = Vec::new();
    for output in cluster.outputs[0].drain(..) {
        if let Output::Answer { reply: Reply::Done(Outcome::Opened(session)), .. } = output {
            sessions.push(session);
        }
    }
    sessions
}

/// Measures how long it takes for every client to write once.
fn round<P: Store>(cluster: &mut Cluster<P>, sessions: &[SessionId], sequence: u64, together: usize) -> Duration {
    let mut requests = Vec::new();
    for (client, &session) in (0..CLIENTS).zip(sessions) {
        let operation = Operation::Put { key: client.to_be_bytes()[..].into(), value: VALUE.as_bytes().into() };
        requests.push(request(client, Command::Do { session, sequence, acknowledged: sequence, operation }));
    }
    let mut requests = requests.into_iter();

    let start = Instant::now();
    while 0 < requests.len() {
        cluster.run(requests.by_ref().take(together));
    }
    let time = start.elapsed();

    let is_written = |output: &Output| matches!(output, Output::Answer { reply: Reply::Done(Outcome::Wrote(_)), .. });
    let acknowledged = cluster.outputs[0].iter().filter(|output| is_written(output)).count();
    assert_eq!(acknowledged as u64, CLIENTS, "every write should be acknowledged");
    for outputs in &mut cluster.outputs {
        outputs.clear();
    }
    time
}

/// Measures how long it takes for all nodes to reach n1's state.
///
/// A thrifty leader sends nothing to the nodes outside its quorum until its next heartbeat. Without this step, those
/// nodes would never execute a write, and the thrifty rows would look cheaper than they are.
fn catch_up<P: Store>(cluster: &mut Cluster<P>) -> Duration {
    let mut time = Duration::ZERO;
    let mut heartbeats = 0;
    while !is_caught_up(cluster) {
        assert!(heartbeats < MAX_HEARTBEATS, "a node never caught up: {:#?}", statuses(cluster));
        heartbeats += 1;

        let start = Instant::now();
        cluster.heartbeat();
        time += start.elapsed();

        let has_skipped_writes =
            cluster.outputs.iter().flatten().any(|output| matches!(output, Output::Restored { .. }));
        assert!(!has_skipped_writes, "a node installed a snapshot instead of executing the writes");
    }
    time
}

/// Whether all nodes have executed the same commands and hold every client's key.
///
/// A CASPaxos node neither learns nor executes anything, so this only shows that it has voted for every key.
fn is_caught_up<P: Store>(cluster: &mut Cluster<P>) -> bool {
    let statuses = statuses(cluster);
    let first = &statuses[0];
    statuses.iter().all(|node| node.applied == first.applied && node.digest == first.digest && node.keys == CLIENTS)
}

/// Asks every node for its status, and discards the other outputs.
fn statuses<P: Store>(cluster: &mut Cluster<P>) -> Vec<Status> {
    cluster.run_everywhere(&Request::Client { token: CLIENTS, ask: Ask::Status });

    let mut statuses = Vec::new();
    for output in cluster.outputs.iter_mut().flat_map(|outputs| outputs.drain(..)) {
        if let Output::Answer { reply: Reply::Status(status), .. } = output {
            statuses.push(status);
        }
    }
    assert_eq!(statuses.len(), cluster.outputs.len(), "every node should report its status");
    statuses
}

fn request(client: u64, command: Command) -> Request {
    Request::Client { token: client, ask: Ask::Execute(command) }
}

const CLIENTS: u64 = 64;
const ROUNDS: u64 = 16;
/// The number of measured writes per cluster.
const WRITES: u64 = CLIENTS * ROUNDS;
