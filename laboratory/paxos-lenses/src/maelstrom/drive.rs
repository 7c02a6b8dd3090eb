//! A small substitute for Maelstrom, a testing tool for distributed systems. It sends random client requests to real
//! node processes while injecting faults, and records the client history for the linearizability checker.

use std::{
    collections::BTreeSet,
    path::Path,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};

use anyhow::bail;
use paxos_judge::{Action, Call, End, Generator, Kind};
use paxos_quick::flags::maelstrom::Maelstrom;
use paxos_torture::maelstrom::{KEY_DOES_NOT_EXIST, Line, PRECONDITION_FAILED, TIMEOUT, UNAVAILABLE};
use rand::RngExt as _;
use serde_json::{Value, json};

use super::cluster::{Cluster, FaultCounts};

/// The results of a run.
#[derive(Default)]
pub(super) struct RunResults {
    pub(super) history: Vec<Call>,
    /// Failures that don't appear in the history, such as invalid responses and nodes that exited unexpectedly.
    pub(super) errors: Vec<String>,
    pub(super) faults: FaultCounts,
}

/// Runs a cluster with faults selected by `seed`, until the time is up or `stop` is set. It then ends all faults and
/// checks that the cluster recovers. The nodes keep their data and logs in `directory`.
pub(super) fn run(flags: &Maelstrom, seed: u64, directory: &Path, stop: &AtomicBool) -> anyhow::Result<RunResults> {
    let cluster = Cluster::new(flags.nodes, seed, directory.to_owned(), flags.mutant)?;
    let clients = (1..=CLIENT_COUNT).map(|id| Client { id, pending: None }).collect();
    let generator = Generator::new(0, Some(OPERATIONS_PER_KEY));
    let started_at = Instant::now();
    let results = RunResults::default();
    let mut run =
        Run { cluster, clients, highest_client_id: CLIENT_COUNT, generator, results, requests_sent: 0, started_at };

    if !run.wait_until(|run| run.cluster.is_ready()) {
        let exits: Vec<String> =
            run.cluster.collect_unexpected_exits().iter().map(|exit| format!("; {exit}")).collect();
        bail!("the nodes were not ready within {RECOVERY_TIMEOUT:?}{}", exits.concat());
    }

    run.inject_faults(Duration::from_secs(flags.seconds), stop)?;

    // End the faults and wait for the outstanding requests before the final check.
    run.results.errors.extend(run.cluster.heal()?);
    let is_idle = |run: &Run| run.cluster.is_ready() && run.clients.iter().all(|client| client.pending.is_none());
    if !run.wait_until(is_idle) {
        run.results.errors.push(format!("the nodes were not ready within {RECOVERY_TIMEOUT:?} after the faults ended"));
    }

    run.check_recovery();
    run.results.errors.extend(run.cluster.collect_unexpected_exits());
    Ok(RunResults { faults: run.cluster.fault_counts, ..run.results })
}

/// A run in progress: the cluster, its clients and the results so far.
struct Run {
    cluster: Cluster,
    clients: Vec<Client>,
    highest_client_id: u64,
    /// Generates the keys and values of the requests.
    generator: Generator,
    results: RunResults,
    /// The number of requests sent so far, which is also the latest request's message ID.
    requests_sent: u64,
    started_at: Instant,
}

/// A client, which has at most one request outstanding.
struct Client {
    id: u64,
    pending: Option<PendingRequest>,
}

/// A request that is waiting for its response.
struct PendingRequest {
    /// The request as it was sent.
    message: Line,
    /// The request's entry in the history. Its outcome is unknown until a response arrives.
    call: Call,
    deadline: Instant,
}

/// Whether idle clients send new requests during a step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NewRequests {
    Send,
    Withhold,
}

impl Run {
    /// Returns the time since the start of the run, for the history's timestamps.
    fn elapsed_nanos(&self) -> u64 {
        self.started_at.elapsed().as_nanos() as u64
    }

    /// Injects a series of faults for `duration` while the clients send requests. If the machine stalls, the run is
    /// extended by the lost time.
    fn inject_faults(&mut self, duration: Duration, stop: &AtomicBool) -> anyhow::Result<()> {
        let mut deadline = Instant::now() + duration;
        let mut next_fault_at = Instant::now();
        let mut fault_count = 0;

        while Instant::now() < deadline && !stop.load(Relaxed) {
            let step_start = Instant::now();
            if step_start >= next_fault_at {
                // Cycle through a partition, a kill, another partition and a restart.
                match fault_count % 4 {
                    0 | 2 => self.cluster.partition(),
                    1 => self.cluster.kill_random_node(),
                    _ => self.cluster.start_all()?,
                }
                fault_count += 1;
                next_fault_at =
                    Instant::now() + Duration::from_millis(self.cluster.rng.random_range(FAULT_INTERVAL_MS));
            }

            self.step(NewRequests::Send);
            deadline += step_start.elapsed().saturating_sub(STALL_THRESHOLD);
        }
        Ok(())
    }

    /// Runs the network, without sending new requests, until `condition` holds. Returns false if it still doesn't hold
    /// after [`RECOVERY_TIMEOUT`].
    fn wait_until(&mut self, condition: impl Fn(&Self) -> bool) -> bool {
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        while !condition(self) && Instant::now() < deadline {
            self.step(NewRequests::Withhold);
        }
        condition(self)
    }

    /// Advances the network, handles the responses and times out overdue requests. Idle clients send their next request
    /// if `new_requests` allows it.
    fn step(&mut self, new_requests: NewRequests) {
        for Line { dest, body, .. } in self.cluster.poll() {
            let matches_response = |PendingRequest { message: request, .. }: &PendingRequest| {
                dest == request.src && !body["in_reply_to"].is_null() && body["in_reply_to"] == request.body["msg_id"]
            };
            let is_waiting = |client: &Client| client.pending.as_ref().is_some_and(matches_response);
            if let Some(client_index) = self.clients.iter().position(is_waiting) {
                self.on_response(client_index, &body);
            }
        }

        for client_index in 0..self.clients.len() {
            match &self.clients[client_index].pending {
                Some(pending) if Instant::now() > pending.deadline => self.finish_request(client_index),
                None if new_requests == NewRequests::Send => self.send_random_request(client_index),
                _ => {}
            }
        }
    }

    /// Sends a random request from a client: 40% are reads, 30% writes and 30% compare-and-swaps.
    fn send_random_request(&mut self, client_index: usize) {
        let base_key = self.cluster.rng.random_range(0..KEY_COUNT).to_string();
        let kind = match self.cluster.rng.random_range(0..10) {
            0..4 => Kind::Get,
            4..7 => Kind::Put,
            _ => Kind::CompareAndSwap,
        };

        let (key, mut action) = self.generator.next(&base_key, kind, self.requests_sent + 1);
        if let Action::CompareAndSwap { expect, .. } = &mut action {
            // In this workload, a compare-and-swap can't expect the key to be absent, so use a placeholder value.
            expect.get_or_insert_with(|| "0.".into());
        }
        self.send_request(client_index, key, action);
    }

    /// Sends a request from a client to a random node, in the format of Maelstrom's key-value workload.
    fn send_request(&mut self, client_index: usize, key: String, action: Action) {
        self.requests_sent += 1;
        let mut body = match &action {
            Action::Put { value, .. } => json!({ "type": "write", "value": value }),
            Action::CompareAndSwap { expect, value, .. } => json!({ "type": "cas", "from": expect, "to": value }),
            _ => json!({ "type": "read" }),
        };
        body["key"] = key.as_str().into();
        body["msg_id"] = self.requests_sent.into();

        let Client { id, .. } = self.clients[client_index];
        let message = Line { src: format!("c{id}"), dest: self.cluster.random_node_name(), body };
        let call = Call { client: id, key, action, invoke: self.elapsed_nanos(), end: End::Unknown };
        let deadline = Instant::now() + RESPONSE_TIMEOUT;
        self.clients[client_index].pending = Some(PendingRequest { message: message.clone(), call, deadline });
        self.cluster.send(message);
    }

    /// Completes a client's pending request with the outcome in the response's `body`.
    fn on_response(&mut self, client_index: usize, body: &Value) {
        let now = self.elapsed_nanos();
        let Some(PendingRequest { message, call, .. }) = &mut self.clients[client_index].pending else { return };

        let response_type = body["type"].as_str().unwrap_or_default();
        let error_code = body["code"].as_u64();
        call.end = match (response_type, error_code, &mut call.action) {
            ("read_ok", _, Action::Get { result }) => {
                *result = Some(body["value"].as_str().map_or_else(|| body["value"].to_string(), str::to_owned));
                End::Returned(now)
            }
            ("error", Some(KEY_DOES_NOT_EXIST), Action::Get { .. }) | ("write_ok", _, Action::Put { .. }) => {
                End::Returned(now)
            }
            ("cas_ok", _, Action::CompareAndSwap { swapped, .. }) => {
                *swapped = true;
                End::Returned(now)
            }
            (
                "error",
                Some(code @ (KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)),
                Action::CompareAndSwap { before, .. },
            ) => {
                before.existed = Some(code == PRECONDITION_FAILED);
                End::Returned(now)
            }
            ("error", Some(UNAVAILABLE), _) => End::Failed(now),
            ("error", Some(TIMEOUT), _) => End::Unknown,
            // Report an invalid response as an error too. Otherwise, a node that sent only invalid responses would pass
            // the check.
            _ => {
                let request_type = message.body["type"].as_str().unwrap_or_default();
                self.results.errors.push(format!("{body} is not a valid response to a {request_type} request"));
                End::Unknown
            }
        };

        self.finish_request(client_index);
    }

    /// Adds a client's pending request to the history. If its outcome is unknown, the request may still take effect, so
    /// the client retires and one with a new ID takes its place.
    fn finish_request(&mut self, client_index: usize) {
        let Some(PendingRequest { call, .. }) = self.clients[client_index].pending.take() else { return };
        match call.end {
            End::Returned(_) => self.generator.store(&call.key, &call.action),
            End::Failed(_) => {}
            End::Unknown => {
                self.highest_client_id += 1;
                self.clients[client_index].id = self.highest_client_id;
            }
        }
        self.results.history.push(call);
    }

    /// Checks that the cluster has recovered, by reading every key and then writing one. Each request is retried until
    /// it succeeds or [`RECOVERY_TIMEOUT`] expires.
    fn check_recovery(&mut self) {
        let keys: BTreeSet<_> = self.results.history.iter().map(|call| call.key.clone()).collect();
        let mut final_requests: Vec<_> = keys.into_iter().map(|key| (key, Action::get(), "read")).collect();
        final_requests.push(("0".to_owned(), Action::put("last.".to_owned()), "written"));

        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        for (key, action, verb) in final_requests {
            loop {
                self.send_request(0, key.clone(), action.clone());
                self.wait_until(|run| run.clients[0].pending.is_none());
                if matches!(self.results.history.last(), Some(Call { end: End::Returned(_), .. })) {
                    break;
                }
                if Instant::now() > deadline {
                    let error =
                        format!("key {key} could not be {verb} within {RECOVERY_TIMEOUT:?} after the faults ended");
                    return self.results.errors.push(error);
                }
            }
        }
    }
}

const CLIENT_COUNT: u64 = 8;
/// The time between two faults, in milliseconds. Most bugs show only when one side of a partition has a leader that a
/// node on the other side doesn't know about. The interval is therefore often longer than an election, which takes half
/// a second.
const FAULT_INTERVAL_MS: std::ops::Range<u64> = 200..1_500;
/// A step normally takes far less time than this, so any excess means that the machine has stalled.
const STALL_THRESHOLD: Duration = Duration::from_millis(100);
/// The number of keys in use at any one time.
const KEY_COUNT: u64 = 3;
/// The number of operations after which a key is replaced with a new one.
const OPERATIONS_PER_KEY: u64 = 130;
/// How long a client waits for a response, as in Maelstrom. This is long enough for an election.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_000);
/// How long the nodes may take to start, or to respond again after the faults have ended.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
