//! Measures a write to a running key-value store.

use std::time::{Duration, Instant};

use paxos_kv::{Ask, Command, Operation, Outcome, Output, Reply, Request, SessionId};
use paxos_process::{NodeId, Process};
use paxos_quorums::Quorums;

use crate::{Group, VALUE, cluster::Cluster};

/// A node of the key-value store, on any protocol.
pub(crate) trait Store: Process<Request = Request, Output = Output> {}
impl<P: Process<Request = Request, Output = Output>> Store for P {}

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

/// Measures how long it takes for every client to write its own key `ROUNDS` times. The election, opening the sessions
/// and the first write to each key are excluded.
fn write<P: Store>(cluster: &mut Cluster<P>, together: usize) -> Duration {
    cluster.run([Request::Campaign]);
    let sessions = open_sessions(cluster);
    round(cluster, &sessions, 0, together);
    (1..=ROUNDS).map(|sequence| round(cluster, &sessions, sequence, together)).sum()
}

fn open_sessions<P: Store>(cluster: &mut Cluster<P>) -> Vec<SessionId> {
    cluster.run((0..CLIENTS).map(|client| request(client, Command::Open { nonce: client })));
    let mut sessions = Vec::new();
    for output in cluster.outputs.drain(..) {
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
    assert_eq!(cluster.outputs.drain(..).filter(is_written).count() as u64, CLIENTS, "each write is acknowledged");
    time
}

fn request(client: u64, command: Command) -> Request {
    Request::Client { token: client, ask: Ask::Execute(command) }
}

const CLIENTS: u64 = 64;
const ROUNDS: u64 = 16;
/// The number of measured writes per cluster.
const WRITES: u64 = CLIENTS * ROUNDS;
