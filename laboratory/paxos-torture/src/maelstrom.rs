//! A node for Maelstrom, a test tool from the author of Jepsen. Its replica sends and receives messages as lines, so
//! the network faults of Maelstrom also affect the messages of Paxos. `words.rs` has the lines.
//!
//! Three message types are our own. `paxos` is a message between replicas. `forward` sends the request of a client to
//! the leader, and `forwarded` returns the result.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    io::{self, BufRead as _},
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::Duration,
};

use anyhow::{Context as _, bail};
use paxos_kv::{
    Ask, Batch, Command, Failure, Found, Operation, Outcome, Output, Query, Reply, Request, SessionId, Written,
};
use paxos_messages::{
    Timed as _, Timeouts,
    multi::{Message, Record, Timer},
};
use paxos_node::{Carried, Clock, Local, Postbox, Store, drive, mailbox};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_server::{Protocol, identity};
use serde_json::{Value, json};
use tokio::{
    sync::{mpsc, oneshot},
    task::{JoinHandle, spawn_blocking},
    time::{Instant, sleep, timeout},
};
use tracing::{debug, info, warn};

mod words;

pub use words::{ABSENT, Line, MISMATCH, TIMEOUT, UNAVAILABLE};
use words::{Asked, Init, Lines, MALFORMED, NOT_SUPPORTED, bytes, id, refusal, reply, write};

/// A node that has received its name. Its process is a store on Multi-Paxos.
pub struct Node<P: Process> {
    me: usize,
    names: Vec<String>,
    postbox: Postbox<P, Carried<P, Ask, Reply>>,
    /// The session of each client.
    sessions: Mutex<BTreeMap<String, SessionId>>,
    /// The requests to other nodes that wait for an answer. Their numbers are random, so that an answer to an earlier
    /// process of this node matches none of them.
    forwards: Mutex<BTreeMap<u64, oneshot::Sender<Reply>>>,
}

impl<P> Node<P>
where
    P: Process<
            Message = Message<Batch>,
            Record = Record<Batch>,
            Timer = Timer,
            Request: From<Request> + Send,
            Output = Output,
        > + Send
        + 'static,
{
    /// Runs a node until stdin is closed. `fresh` creates a replica that has stored nothing. The node stores its data
    /// in a subdirectory of `directory` that has its name.
    ///
    /// # Errors
    ///
    /// If the message `init` has invalid names, if the data of the node cannot be opened, or if its disk fails.
    pub fn run(directory: &Path, fresh: impl FnOnce(NodeId, Quorums) -> P) -> anyhow::Result<()> {
        let (sender, lines) = mpsc::unbounded_channel();
        thread::spawn(move || {
            // An error counts as the end of stdin.
            for text in io::stdin().lock().lines().map_while(Result::ok) {
                match serde_json::from_str(&text) {
                    Ok(line) => _ = sender.send((line, text.len())),
                    Err(error) => warn!(target: "paxos::maelstrom", %error, "ignoring an invalid message on stdin"),
                }
            }
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        runtime.block_on(Self::serve(directory, fresh, lines))
    }

    /// Handles the lines from stdin, each with its length in bytes.
    async fn serve(
        directory: &Path,
        fresh: impl FnOnce(NodeId, Quorums) -> P,
        mut lines: mpsc::UnboundedReceiver<(Line, usize)>,
    ) -> anyhow::Result<()> {
        let (first, init) = loop {
            let Some((line, _)) = lines.recv().await else { return Ok(()) };
            if line.body["type"] != "init" {
                reply(&line, refusal(UNAVAILABLE, "the node hasn't received the init message yet"));
                continue;
            }
            match serde_json::from_value(line.body.clone()) {
                Ok(init) => break (line, init),
                Err(error) => reply(&line, refusal(MALFORMED, error)),
            }
        };
        let (node, mut driving) = Self::start(init, directory, fresh)?;
        reply(&first, json!({ "type": "init_ok" }));
        let ended = loop {
            tokio::select! {
                ended = &mut driving => break ended,
                line = lines.recv() => match line {
                    Some((line, bytes)) => node.hear(line, bytes),
                    None => {
                        node.postbox.stop();
                        break driving.await;
                    }
                }
            }
        };
        ended.unwrap_or_else(|_| bail!("its replica panicked")).context("the node stopped")
    }

    /// Starts the replica in a thread. The result of the thread is the reason why the replica has ended.
    fn start(
        init: Init,
        directory: &Path,
        fresh: impl FnOnce(NodeId, Quorums) -> P,
    ) -> anyhow::Result<(Arc<Self>, JoinHandle<anyhow::Result<()>>)> {
        let Init { node_id, node_ids: names } = init;
        let me = names
            .iter()
            .position(|name| *name == node_id)
            .context("invalid init message: node_id is not in node_ids")?;
        let count = u8::try_from(names.len())
            .ok()
            .filter(|count| *count <= 64)
            .context("invalid init message: node_ids lists more than 64 nodes")?;
        let quorums = Quorums::majority(NodeSet::first(count)).context("invalid init message: node_ids is empty")?;
        let seed = RandomState::new().hash_one(me);
        let memory = directory.join(&node_id);
        let (mut store, recovered) =
            Store::<Record<_>>::open(&memory, identity(Protocol::Multi.words(), id(me), "maelstrom", &quorums))?;
        info!(target: "paxos::maelstrom", node = node_id, memory = %memory.display(), records = recovered.len(), "ready");
        let mut service = fresh(id(me), quorums);
        let (postbox, inbox) = mailbox(INBOX);
        let timeouts =
            Timeouts { heartbeat: HEARTBEAT, election: 5 * HEARTBEAT..=10 * HEARTBEAT, ..Timeouts::default() };
        let clock = Clock::new(seed, Box::new(move |timer: Timer| timer.length(&timeouts)));
        // The service itself returns the token of a request with the answer.
        let answers = Carried::new(|token, ask| Request::client(token, ask).into(), Output::answer);
        let mut local = Local::new(inbox, clock, answers, BATCH);
        let mut net = Lines { me, names: names.clone() };
        let driving = spawn_blocking(move || {
            drive(id(me), &mut service, recovered, &mut store, &mut net, &mut local, &mut ()).context("its disk failed")
        });
        let (sessions, forwards) = Default::default();
        Ok((Arc::new(Self { me, names, postbox, sessions, forwards }), driving))
    }

    fn hear(self: &Arc<Self>, line: Line, bytes: usize) {
        let from = self.names.iter().position(|name| *name == line.src).filter(|from| *from != self.me);
        match (line.body["type"].as_str().unwrap_or_default(), from) {
            ("paxos", Some(from)) => match serde_json::from_value(line.body["message"].clone()) {
                Ok(message) => drop(self.postbox.messages(id(from), vec![message], bytes)),
                Err(error) => {
                    warn!(target: "paxos::maelstrom", from = line.src, %error, "ignoring an invalid peer message");
                }
            },
            ("forward", Some(_)) => self.carry_out(line),
            ("forwarded", Some(_)) => {
                let waiting = line.body["id"].as_u64().and_then(|id| lock(&self.forwards).remove(&id));
                if let (Some(waiting), Ok(reply)) = (waiting, serde_json::from_value(line.body["reply"].clone())) {
                    let _ = waiting.send(reply); // the receiver may be gone
                }
            }
            ("read" | "write" | "cas", _) => self.client(line),
            ("init", _) => reply(&line, json!({ "type": "init_ok" })), // a repeated message
            (kind, _) => {
                debug!(target: "paxos::maelstrom", kind, "unknown message type");
                reply(&line, refusal(NOT_SUPPORTED, format!("unknown message type {kind:?}")));
            }
        }
    }

    /// Executes a request that another node has forwarded. This works only if this node is the leader.
    fn carry_out(self: &Arc<Self>, line: Line) {
        let Ok(ask) = serde_json::from_value::<Ask>(line.body["ask"].clone()) else { return };
        let node = Arc::clone(self);
        tokio::spawn(async move {
            let Ok(answer) = node.postbox.ask(ask, ASK) else { return };
            if let Ok(reply) = answer.await {
                let body = json!({ "type": "forwarded", "id": line.body["id"], "reply": reply });
                write(&line.dest, &line.src, &body);
            }
        });
    }

    fn client(self: &Arc<Self>, line: Line) {
        let asked = match serde_json::from_value::<Asked>(line.body.clone()) {
            Ok(asked) => asked,
            Err(error) => return reply(&line, refusal(MALFORMED, error)),
        };
        let node = Arc::clone(self);
        tokio::spawn(async move { reply(&line, node.perform(&line, asked).await) });
    }

    /// Executes the request of a client, and returns the answer. The answer reports that the operation was not executed
    /// only if this is certain.
    async fn perform(&self, line: &Line, asked: Asked) -> Value {
        let deadline = &mut (Instant::now() + REQUEST_TIMEOUT);
        let operation = match asked {
            Asked::Read { key } => return found(self.ask(&Ask::Read(Query::Get { key: bytes(&key) }), deadline).await),
            Asked::Write { key, value } => Operation::Put { key: bytes(&key), value: bytes(&value) },
            Asked::Cas { key, from, to } => {
                Operation::CompareAndSwap { key: bytes(&key), expected: Some(bytes(&from)), value: bytes(&to) }
            }
        };
        let message = line.body["msg_id"].as_u64();
        let Some(session) = self.session(&line.src, message.is_some(), deadline).await else {
            // An operation is sent only in a session, so it was certainly not executed.
            return refusal(UNAVAILABLE, "the operation was not executed: no leader responded in time");
        };
        // A client has one request at a time, and the numbers of its messages increase. So the store can use them to
        // execute each message only once, even if its line arrives twice.
        let sequence = message.unwrap_or(0);
        let command = Command::Do { session, sequence, acknowledged: sequence, operation };
        let answer = self.ask(&Ask::Execute(command), deadline).await;
        if matches!(answer, Some(Reply::Done(Outcome::Failed(Failure::SessionExpired)))) {
            lock(&self.sessions).retain(|_, known| *known != session); // the next write opens a new one
        }
        told(answer)
    }

    /// The session of a client, which is opened for its first write. Returns `None` after the deadline. A message that
    /// is not `numbered` gets a session of its own, because the store could not distinguish it from the others.
    async fn session(&self, client: &str, numbered: bool, deadline: &mut Instant) -> Option<SessionId> {
        let open = lock(&self.sessions).get(client).copied().filter(|_| numbered);
        if open.is_some() {
            return open;
        }
        let open = Ask::Execute(Command::Open { nonce: RandomState::new().hash_one(client) });
        let Some(Reply::Done(Outcome::Opened(session))) = self.ask(&open, deadline).await else { return None };
        // If the first line has arrived twice, both copies must use the same session.
        Some(if numbered { *lock(&self.sessions).entry(client.to_owned()).or_insert(session) } else { session })
    }

    /// Sends a request to the leader, and repeats it until there is a final answer. Returns `None` after the deadline.
    /// Time in which the machine stalls does not count: it moves the deadline.
    async fn ask(&self, ask: &Ask, deadline: &mut Instant) -> Option<Reply> {
        while Instant::now() < *deadline {
            let began = Instant::now();
            let mut reply = match self.postbox.ask(ask.clone(), ASK) {
                Ok(answer) => timeout(ATTEMPT, answer).await.ok().and_then(Result::ok),
                Err(_) => None,
            };
            if let Some(Reply::NotLeader { leader: Some(leader) }) = reply {
                reply = self.forward(leader, ask).await;
            }
            match reply {
                None | Some(Reply::NotLeader { .. } | Reply::Busy | Reply::Unknown) => sleep(PAUSE).await,
                reply => return reply,
            }
            *deadline += began.elapsed().saturating_sub(2 * ATTEMPT + PAUSE);
        }
        None
    }

    async fn forward(&self, leader: NodeId, ask: &Ask) -> Option<Reply> {
        let name = self.names.get(usize::from(leader.0).checked_sub(1)?)?;
        let (sender, answer) = oneshot::channel();
        let number = RandomState::new().hash_one(leader);
        lock(&self.forwards).insert(number, sender);
        write(&self.names[self.me], name, &json!({ "type": "forward", "id": number, "ask": ask }));
        let reply = timeout(ATTEMPT, answer).await;
        lock(&self.forwards).remove(&number);
        reply.ok()?.ok()
    }
}

/// The answer to the client of a read.
fn found(reply: Option<Reply>) -> Value {
    match reply {
        Some(Reply::Found(Found::Value(Some(value)))) => match serde_json::from_slice::<Value>(value.as_slice()) {
            Ok(value) => json!({ "type": "read_ok", "value": value }),
            Err(error) => refusal(TIMEOUT, error),
        },
        Some(Reply::Found(Found::Value(None))) => refusal(ABSENT, "the key does not exist"),
        _ => refusal(UNAVAILABLE, "no node served the read in time"), // true in any case: a read has no effect
    }
}

/// The answer to the client of a write.
fn told(reply: Option<Reply>) -> Value {
    match reply {
        Some(Reply::Done(Outcome::Wrote(Written::Put { .. }))) => json!({ "type": "write_ok" }),
        Some(Reply::Done(Outcome::Wrote(Written::Compared { swapped: true, .. }))) => json!({ "type": "cas_ok" }),
        Some(Reply::Done(Outcome::Wrote(Written::Compared { existed: true, .. }))) => {
            refusal(MISMATCH, "the current value differs from the expected one")
        }
        Some(Reply::Done(Outcome::Wrote(Written::Compared { .. }))) => refusal(ABSENT, "the key does not exist"),
        // The session stores these answers, so a copy of the command will not be executed either.
        Some(Reply::Done(Outcome::Failed(failure @ (Failure::KeyTooLong | Failure::ValueTooLong)))) => {
            refusal(MALFORMED, failure)
        }
        Some(Reply::Done(Outcome::Failed(failure @ Failure::StoreFull))) => refusal(UNAVAILABLE, failure),
        _ => refusal(TIMEOUT, "the outcome of the operation is unknown"),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread panics while it holds the lock")
}

/// The time between two heartbeats of a leader.
const HEARTBEAT: Duration = Duration::from_millis(50);
/// The timeout for one attempt to reach the leader.
const ATTEMPT: Duration = Duration::from_millis(500);
/// The pause before the next attempt.
const PAUSE: Duration = Duration::from_millis(30);
/// How long a node tries to execute the request of a client.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum size of all inputs that wait for the replica, in bytes.
const INBOX: usize = 64 << 20;
/// A request counts as this many bytes in the inbox.
const ASK: usize = 1 << 10;
/// The maximum number of events that share one sync.
const BATCH: usize = 4_096;
