//! Measures a write to a running key-value store, until every node has executed it.

use std::time::Duration;

use paxos_kv::{Ask, Command, Operation, Outcome, Output, Reply, Request, SessionId, Status};
use paxos_process::{NodeId, Process};
use paxos_quorums::Quorums;

use crate::cluster::{Cluster, MAX_HEARTBEATS, Timers};
use crate::sampling::{Clock, elapsed_time};
use crate::{Group, VALUE};

/// A node of the key-value store, on any protocol.
pub(crate) trait Store: Process<Request = Request, Output = Output, Timer: Timers> + 'static {}
impl<P: Process<Request = Request, Output = Output, Timer: Timers> + 'static> Store for P {}

/// A benchmark group in which writes arrive `batch_size` at a time.
pub(crate) struct Writes<'a, 'b> {
    pub(crate) group: &'a mut Group<'b>,
    pub(crate) batch_size: usize,
}

impl Writes<'_, '_> {
    /// Adds a benchmark called `name`, which times writes on clusters of nodes created by `new_node`.
    pub(crate) fn measure<P: Store>(&mut self, name: &str, quorums: Quorums, new_node: fn(NodeId, Quorums) -> P) {
        let batch_size = self.batch_size;
        let time_cluster = move |clock| time_writes(&mut Cluster::new(quorums, new_node), batch_size, clock);
        let sample = move |clock| time_cluster(clock).as_nanos() as f64 / WRITES_PER_CLUSTER as f64;

        // Criterion asks how long a given number of writes takes. Every cluster performs the same number of writes, so
        // that the length of its log doesn't depend on its speed, and the total time is scaled to the requested number.
        let time_for_writes = |requested_writes: u64| {
            let cluster_count = requested_writes.div_ceil(WRITES_PER_CLUSTER);
            let mut time = Duration::ZERO;
            for _ in 0..cluster_count {
                time += time_cluster(elapsed_time);
            }

            let performed_writes = cluster_count * WRITES_PER_CLUSTER;
            time.mul_f64(requested_writes as f64 / performed_writes as f64)
        };

        self.group.bench_function(name, |bencher| bencher.iter_custom(time_for_writes), Box::new(sample));
    }
}

/// Measures how long it takes for every client to write its own key `ROUNDS` times and for all nodes to catch up. The
/// election, opening the sessions and the first write to each key are excluded.
fn time_writes<P: Store>(cluster: &mut Cluster<P>, batch_size: usize, clock: Clock) -> Duration {
    cluster.submit([Request::Campaign]);
    let sessions = open_sessions(cluster);
    time_round(cluster, &sessions, 0, batch_size, clock);
    time_catch_up(cluster, clock);

    let mut time = Duration::ZERO;
    for sequence in 1..=ROUNDS {
        time += time_round(cluster, &sessions, sequence, batch_size, clock);
    }
    time + time_catch_up(cluster, clock)
}

/// Opens a session for each client and returns the session IDs.
fn open_sessions<P: Store>(cluster: &mut Cluster<P>) -> Vec<SessionId> {
    cluster.submit((0..CLIENTS).map(|client| client_request(client, Command::Open { nonce: client })));

    let mut sessions = Vec::new();
    for output in cluster.outputs[0].drain(..) {
        if let Output::Answer { reply: Reply::Done(Outcome::Opened(session)), .. } = output {
            sessions.push(session);
        }
    }
    sessions
}

/// Measures how long it takes for every client to write once. `sequence` is the write's number within each session.
fn time_round<P: Store>(
    cluster: &mut Cluster<P>,
    sessions: &[SessionId],
    sequence: u64,
    batch_size: usize,
    clock: Clock,
) -> Duration {
    let mut requests = Vec::new();
    for (client, &session) in (0..CLIENTS).zip(sessions) {
        let operation = Operation::Put { key: client.to_be_bytes()[..].into(), value: VALUE.as_bytes().into() };
        requests.push(client_request(client, Command::Do { session, sequence, acknowledged: sequence, operation }));
    }
    let mut requests = requests.into_iter();

    let start = clock();
    while requests.len() > 0 {
        cluster.submit(requests.by_ref().take(batch_size));
    }
    let time = clock() - start;

    let is_write_response =
        |output: &Output| matches!(output, Output::Answer { reply: Reply::Done(Outcome::Wrote(_)), .. });
    let acknowledged_writes = cluster.outputs[0].iter().filter(|output| is_write_response(output)).count();
    assert_eq!(acknowledged_writes as u64, CLIENTS, "every write should be acknowledged");

    for outputs in &mut cluster.outputs {
        outputs.clear();
    }
    time
}

/// Measures how long it takes for all nodes to reach n1's state.
///
/// A thrifty leader sends nothing to the nodes outside its quorum until its next heartbeat. Without this step, those
/// nodes would never execute a write, and the thrifty rows would look cheaper than they are.
fn time_catch_up<P: Store>(cluster: &mut Cluster<P>, clock: Clock) -> Duration {
    let mut time = Duration::ZERO;
    let mut heartbeats = 0;
    while !is_caught_up(cluster) {
        assert!(heartbeats < MAX_HEARTBEATS, "a node never caught up: {:#?}", collect_statuses(cluster));
        heartbeats += 1;

        let start = clock();
        cluster.fire_heartbeat();
        time += clock() - start;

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
    let statuses = collect_statuses(cluster);
    let n1_status = &statuses[0];
    statuses.iter().all(|status| {
        status.applied == n1_status.applied && status.digest == n1_status.digest && status.keys == CLIENTS
    })
}

/// Asks every node for its status, and discards the other outputs.
fn collect_statuses<P: Store>(cluster: &mut Cluster<P>) -> Vec<Status> {
    cluster.submit_to_all(&Request::Client { token: CLIENTS, ask: Ask::Status });

    let mut statuses = Vec::new();
    for output in cluster.outputs.iter_mut().flat_map(|outputs| outputs.drain(..)) {
        if let Output::Answer { reply: Reply::Status(status), .. } = output {
            statuses.push(status);
        }
    }
    assert_eq!(statuses.len(), cluster.outputs.len(), "every node should report its status");
    statuses
}

fn client_request(client: u64, command: Command) -> Request {
    Request::Client { token: client, ask: Ask::Execute(command) }
}

const CLIENTS: u64 = 64;
/// The number of measured writes per client.
const ROUNDS: u64 = 16;
const WRITES_PER_CLUSTER: u64 = CLIENTS * ROUNDS;
