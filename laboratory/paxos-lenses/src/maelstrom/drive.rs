//! A small version of Maelstrom: node processes on an unreliable network, clients, and the record of their requests.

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

use super::rig::{Counts, Rig};

/// The results of a run.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) history: Vec<Call>,
    /// Problems that the history does not show, such as invalid answers and nodes that ended unexpectedly.
    pub(super) wrong: Vec<String>,
    pub(super) faults: Counts,
}

/// Runs a cluster with faults that the seed selects, until the time is over or `stop` is set. Then all faults end, and
/// the clients read every key and write once more. The data and logs of the nodes are in `directory`.
pub(super) fn run(flags: &Maelstrom, seed: u64, directory: &Path, stop: &AtomicBool) -> anyhow::Result<Seen> {
    let rig = Rig::new(flags.nodes, seed, directory.to_owned(), flags.mutant)?;
    let clients = (1..=CLIENTS).map(|id| Client { id, asked: None }).collect();
    let (generator, clock, seen) = (Generator::new(0, Some(RENAMED_AT)), Instant::now(), Seen::default());
    let mut run = Run { rig, clients, newest: CLIENTS, generator, seen, asked: 0, clock };
    if !run.until(|run| run.rig.is_ready()) {
        let exits: Vec<String> = run.rig.ended().iter().map(|exit| format!("; {exit}")).collect();
        bail!("the nodes were not ready within {RECOVERY:?}{}", exits.concat());
    }
    run.inject_faults(Duration::from_secs(flags.seconds), stop)?;
    run.seen.wrong.extend(run.rig.heal()?);
    if !run.until(|run| run.rig.is_ready() && run.clients.iter().all(|client| client.asked.is_none())) {
        run.seen.wrong.push(format!("the nodes were not ready within {RECOVERY:?} after the faults ended"));
    }
    run.ask_again();
    run.seen.wrong.extend(run.rig.ended());
    Ok(Seen { faults: run.rig.counts, ..run.seen })
}

struct Run {
    rig: Rig,
    clients: Vec<Client>,
    /// The number of the newest client.
    newest: u64,
    generator: Generator,
    seen: Seen,
    /// The number of requests so far.
    asked: u64,
    clock: Instant,
}

/// A client, which has at most one request at a time.
struct Client {
    id: u64,
    asked: Option<Asked>,
}

struct Asked {
    /// The request, as it was sent.
    line: Line,
    /// The call for the history. Its outcome is unknown until there is an answer.
    call: Call,
    deadline: Instant,
}

impl Run {
    fn now(&self) -> u64 {
        self.clock.elapsed().as_nanos() as u64
    }

    /// Injects one fault after the other, while the clients send requests. Time in which the machine stalls does not
    /// count: it moves the end.
    fn inject_faults(&mut self, time: Duration, stop: &AtomicBool) -> anyhow::Result<()> {
        let (mut end, mut next, mut faults) = (Instant::now() + time, Instant::now(), 0);
        while Instant::now() < end && !stop.load(Relaxed) {
            let began = Instant::now();
            if next <= began {
                match faults % 4 {
                    0 | 2 => self.rig.cut(),
                    1 => self.rig.kill(),
                    _ => self.rig.start_all()?,
                }
                faults += 1;
                next = Instant::now() + Duration::from_millis(self.rig.rng.random_range(BETWEEN_FAULTS));
            }
            self.step(true);
            end += began.elapsed().saturating_sub(STEP);
        }
        Ok(())
    }

    /// Continues until `is_so` returns true. Returns false after a timeout.
    fn until(&mut self, is_so: impl Fn(&Self) -> bool) -> bool {
        let deadline = Instant::now() + RECOVERY;
        while !is_so(self) && Instant::now() < deadline {
            self.step(false);
        }
        is_so(self)
    }

    /// Lets the network deliver messages, and handles the answers. With `asking`, the clients also send new requests.
    fn step(&mut self, asking: bool) {
        for Line { dest, body, .. } in self.rig.work() {
            let is_answered = |Asked { line, .. }: &Asked| {
                dest == line.src && !body["in_reply_to"].is_null() && body["in_reply_to"] == line.body["msg_id"]
            };
            if let Some(client) = self.clients.iter().position(|client| client.asked.as_ref().is_some_and(is_answered))
            {
                self.receive(client, &body);
            }
        }
        for client in 0..self.clients.len() {
            match &self.clients[client].asked {
                Some(asked) if asked.deadline < Instant::now() => self.end(client),
                None if asking => self.ask(client),
                _ => {}
            }
        }
    }

    /// Selects a random request for a client.
    fn ask(&mut self, client: usize) {
        let key = self.rig.rng.random_range(0..KEYS).to_string();
        let kind = match self.rig.rng.random_range(0..10) {
            0..4 => Kind::Get,
            4..7 => Kind::Put,
            _ => Kind::CompareAndSwap,
        };
        let (key, mut action) = self.generator.next(&key, kind, self.asked + 1);
        if let Action::CompareAndSwap { expect, .. } = &mut action {
            expect.get_or_insert_with(|| "0.".into()); // in this workload, a swap cannot expect that a key is absent
        }
        self.send(client, key, action);
    }

    fn send(&mut self, client: usize, key: String, action: Action) {
        self.asked += 1;
        let mut body = match &action {
            Action::Put { value, .. } => json!({ "type": "write", "value": value }),
            Action::CompareAndSwap { expect, value, .. } => json!({ "type": "cas", "from": expect, "to": value }),
            _ => json!({ "type": "read" }),
        };
        (body["key"], body["msg_id"]) = (key.as_str().into(), self.asked.into());
        let Client { id, .. } = self.clients[client];
        let line = Line { src: format!("c{id}"), dest: self.rig.any(), body };
        let call = Call { client: id, key, action, invoke: self.now(), end: End::Unknown };
        self.clients[client].asked =
            Some(Asked { line: line.clone(), call, deadline: Instant::now() + ANSWER_TIMEOUT });
        self.rig.send(line);
    }

    /// Handles an answer to a client.
    fn receive(&mut self, client: usize, body: &Value) {
        let at = self.now();
        let Some(Asked { line, call, .. }) = &mut self.clients[client].asked else { return };
        call.end = match (body["type"].as_str().unwrap_or_default(), body["code"].as_u64(), &mut call.action) {
            ("read_ok", _, Action::Get { result }) => {
                *result = Some(body["value"].as_str().map_or_else(|| body["value"].to_string(), str::to_owned));
                End::Returned(at)
            }
            ("error", Some(KEY_DOES_NOT_EXIST), Action::Get { .. }) | ("write_ok", _, Action::Put { .. }) => {
                End::Returned(at)
            }
            ("cas_ok", _, Action::CompareAndSwap { swapped, .. }) => {
                *swapped = true;
                End::Returned(at)
            }
            (
                "error",
                Some(code @ (KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)),
                Action::CompareAndSwap { before, .. },
            ) => {
                before.existed = Some(code == PRECONDITION_FAILED);
                End::Returned(at)
            }
            ("error", Some(UNAVAILABLE), _) => End::Failed(at),
            ("error", Some(TIMEOUT), _) => End::Unknown,
            // An invalid answer is also reported as a problem. Otherwise, a node that gives only invalid answers would
            // pass the check.
            _ => {
                let request = line.body["type"].as_str().unwrap_or_default();
                self.seen.wrong.push(format!("{body} is not a valid response to a {request} request"));
                End::Unknown
            }
        };
        self.end(client);
    }

    /// Records the call of a client. After an unknown outcome, the client sends nothing more, and a new client replaces
    /// it.
    fn end(&mut self, client: usize) {
        let Some(Asked { call, .. }) = self.clients[client].asked.take() else { return };
        match call.end {
            End::Returned(_) => self.generator.store(&call.key, &call.action),
            End::Failed(_) => {}
            End::Unknown => {
                self.newest += 1;
                self.clients[client].id = self.newest;
            }
        }
        self.seen.history.push(call);
    }

    /// Reads every key and writes one, until each request is answered. All faults have ended, so the cluster must
    /// answer.
    fn ask_again(&mut self) {
        let keys: BTreeSet<_> = self.seen.history.iter().map(|call| call.key.clone()).collect();
        let mut last: Vec<_> = keys.into_iter().map(|key| (key, Action::get(), "read")).collect();
        last.push(("0".to_owned(), Action::put("last.".to_owned()), "written"));
        let deadline = Instant::now() + RECOVERY;
        for (key, action, done) in last {
            loop {
                self.send(0, key.clone(), action.clone());
                self.until(|run| run.clients[0].asked.is_none());
                if matches!(self.seen.history.last(), Some(Call { end: End::Returned(_), .. })) {
                    break;
                }
                if deadline < Instant::now() {
                    let what = format!("key {key} could not be {done} within {RECOVERY:?} after the faults ended");
                    return self.seen.wrong.push(what);
                }
            }
        }
    }
}

const CLIENTS: u64 = 8;
/// The time between two faults, in milliseconds. Most mistakes are visible only if there is a leader on one side of a
/// partition, and a node on the other side does not know this. So the time is often longer than an election, which
/// takes half a second.
const BETWEEN_FAULTS: std::ops::Range<u64> = 200..1_500;
/// Much longer than a step takes. If a step takes longer, the machine has stalled.
const STEP: Duration = Duration::from_millis(100);
/// The number of keys in use at the same time.
const KEYS: u64 = 3;
/// A key gets a new name after this many operations.
const RENAMED_AT: u64 = 130;
/// How long a client waits for an answer, as in Maelstrom. This is long enough for an election.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1_000);
/// How long the nodes may take to start, and to answer again after all faults have ended.
const RECOVERY: Duration = Duration::from_secs(30);
