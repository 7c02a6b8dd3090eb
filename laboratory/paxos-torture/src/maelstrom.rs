//! A key-value store node for Maelstrom, a distributed systems test tool from the author of Jepsen.
//!
//! Maelstrom exchanges messages with a node as lines of JSON on stdin and stdout, in the format that `wire.rs` defines.
//! The replicas communicate the same way, so Maelstrom's network faults also affect the Paxos messages.
//!
//! The nodes use three extra message types among themselves. `paxos` carries a message between replicas, `forward`
//! sends a client's request to the leader, and `forwarded` returns the result.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    io,
    path::{self, Path},
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use paxos_kv::{
    Ask, Batch, Command, Failure, Found, Operation, Outcome, Output, Query, Reply, Request, SessionId, Written,
};
use paxos_messages::{
    Timed as _, Timeouts,
    multi::{Message, Record, Timer},
};
use paxos_node::{Clock, Identity, Local, MailboxSender, Store, StoreError, TokenCarrying, WalError, drive, mailbox};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_server::{Protocol, identity};
use paxos_text::json_lines;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::{
    sync::{mpsc, oneshot},
    task::{JoinHandle, spawn_blocking},
    time::{Instant, sleep, timeout},
};
use tracing::{debug, info, warn};

mod wire;

use wire::{
    ClientRequest, Init, MALFORMED_REQUEST, NOT_SUPPORTED, StdoutOutbox, encode_json, error_body, node_id_at, respond,
    write_line,
};
pub use wire::{KEY_DOES_NOT_EXIST, Line, PRECONDITION_FAILED, TIMEOUT, UNAVAILABLE};

/// A node that Maelstrom has initialised. `P` is its replica: the state machine of a Multi-Paxos key-value store.
pub struct Node<P: Process> {
    /// This node's position in `node_names`.
    own_index: usize,
    node_names: Vec<String>,
    /// Passes requests and peer messages to the replica's thread.
    mailbox_sender: MailboxSender<P, TokenCarrying<P, Ask, Reply>>,
    /// The session of each client, by client name.
    sessions: Mutex<BTreeMap<String, SessionId>>,
    /// The forwarded requests that are waiting for a reply, by ID. The IDs are random, so that a reply meant for an
    /// earlier incarnation of this node doesn't match any of them.
    pending_forwards: Mutex<BTreeMap<u64, oneshot::Sender<Reply>>>,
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
    /// Runs a node until stdin is closed. `new_replica` creates a replica with no stored state. The node keeps its data
    /// in a subdirectory of `directory` that is named after the node. That data must exist unless the node `is_new`,
    /// in which case it must not.
    ///
    /// # Errors
    ///
    /// If stdin can't be read, the `init` message contains invalid names, the node's data can't be opened, or its disk
    /// fails.
    pub fn run(directory: &Path, is_new: bool, new_replica: impl FnOnce(NodeId, Quorums) -> P) -> anyhow::Result<()> {
        let (sender, lines) = mpsc::unbounded_channel();
        thread::spawn(move || {
            for numbered_line in json_lines(io::stdin().lock()) {
                match numbered_line.map(|(_, text)| (serde_json::from_slice(&text), text.len())) {
                    Ok((Ok(line), byte_count)) => _ = sender.send(Ok((line, byte_count))),
                    Ok((Err(error), _)) => {
                        warn!(target: "paxos::maelstrom", %error, "ignoring an invalid message on stdin");
                    }
                    Err(error) => _ = sender.send(Err(anyhow!("cannot read stdin: {error}"))),
                }
            }
        });

        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        runtime.block_on(Self::serve(directory, is_new, new_replica, lines))
    }

    /// Waits for the `init` message, starts the replica and then handles the remaining lines. `lines` yields each line
    /// from stdin together with its length in bytes, or the error that ended the input.
    async fn serve(
        directory: &Path,
        is_new: bool,
        new_replica: impl FnOnce(NodeId, Quorums) -> P,
        mut lines: mpsc::UnboundedReceiver<anyhow::Result<(Line, usize)>>,
    ) -> anyhow::Result<()> {
        let (init_line, init) = loop {
            let Some((line, _)) = lines.recv().await.transpose()? else { return Ok(()) };
            if line.body["type"] != "init" {
                respond(&line, error_body(UNAVAILABLE, "the node hasn't received the init message yet"));
                continue;
            }
            match serde_json::from_value(line.body.clone()) {
                Ok(init) => break (line, init),
                Err(error) => respond(&line, error_body(MALFORMED_REQUEST, error)),
            }
        };

        let (node, mut replica_thread) = Self::start(init, directory, is_new, new_replica)?;
        respond(&init_line, json!({ "type": "init_ok" }));

        let mut stdin_result = Ok(());
        let thread_result = loop {
            tokio::select! {
                thread_result = &mut replica_thread => break thread_result,
                line = lines.recv() => match line {
                    Some(Ok((line, byte_count))) => node.handle_line(line, byte_count),
                    Some(Err(error)) => stdin_result = Err(error),
                    None => {
                        node.mailbox_sender.stop();
                        break replica_thread.await;
                    }
                }
            }
        };
        thread_result.unwrap_or_else(|_| bail!("its replica panicked")).context("the node stopped")?;
        stdin_result
    }

    /// Recovers the replica from disk and starts it on its own thread. The thread's result says why the replica
    /// stopped.
    fn start(
        init: Init,
        directory: &Path,
        is_new: bool,
        new_replica: impl FnOnce(NodeId, Quorums) -> P,
    ) -> anyhow::Result<(Arc<Self>, JoinHandle<anyhow::Result<()>>)> {
        let Init { node_id: own_name, node_ids: node_names } = init;
        let own_index = node_names
            .iter()
            .position(|name| *name == own_name)
            .context("invalid init message: node_id is not in node_ids")?;

        let node_count = u8::try_from(node_names.len())
            .ok()
            .filter(|count| *count <= 64)
            .context("invalid init message: node_ids lists more than 64 nodes")?;
        let quorums =
            Quorums::majority(NodeSet::first(node_count)).context("invalid init message: node_ids is empty")?;

        // A name such as `../x` would put the node's files outside the directory that the user specified.
        let is_plain_name = Path::new(&own_name).file_name().is_some_and(|name| *name == *own_name);
        ensure!(is_plain_name, "invalid init message: node_id can't be used as the name of a directory");

        let own_id = node_id_at(own_index);
        let seed = RandomState::new().hash_one(own_index);
        // Messages need the absolute path, because Maelstrom starts a node in a working directory of its own choice.
        let data_dir = path::absolute(directory.join(&own_name)).context("cannot find the data directory")?;
        let log_identity = identity(Protocol::Multi.format_id(), own_id, "maelstrom", &quorums);
        let (mut store, recovered_records) = open_log(&data_dir, log_identity, is_new)?;
        info!(target: "paxos::maelstrom", node = own_name, memory = %data_dir.display(), records = recovered_records.len(), "ready");
        let mut replica = new_replica(own_id, quorums);

        let (mailbox_sender, inbox) = mailbox(MAX_INBOX_BYTES);
        let timeouts = Timeouts {
            heartbeat: HEARTBEAT_INTERVAL,
            election: 5 * HEARTBEAT_INTERVAL..=10 * HEARTBEAT_INTERVAL,
            ..Timeouts::default()
        };
        let clock = Clock::new(seed, Box::new(move |timer: Timer| timer.length(&timeouts)));

        // The replica includes each request's token in its reply, which identifies the waiting caller.
        let replies = TokenCarrying::new(|token, request| Request::client(token, request).into(), Output::answer);
        let mut local_io = Local::new(inbox, clock, replies, MAX_BATCH_EVENTS);
        let mut outbox = StdoutOutbox { own_index, node_names: node_names.clone() };

        let replica_thread = spawn_blocking(move || {
            drive(own_id, &mut replica, recovered_records, &mut store, &mut outbox, &mut local_io, &mut ())
                .context("its disk failed")
        });

        let node = Self {
            own_index,
            node_names,
            mailbox_sender,
            sessions: Mutex::default(),
            pending_forwards: Mutex::default(),
        };
        Ok((Arc::new(node), replica_thread))
    }

    /// Dispatches a line from a peer or a client according to its message type.
    fn handle_line(self: &Arc<Self>, line: Line, byte_count: usize) {
        let peer_index =
            self.node_names.iter().position(|name| *name == line.src).filter(|index| *index != self.own_index);
        match (line.body["type"].as_str().unwrap_or_default(), peer_index) {
            ("paxos", Some(sender_index)) => match serde_json::from_value(line.body["message"].clone()) {
                Ok(message) => drop(self.mailbox_sender.messages(node_id_at(sender_index), vec![message], byte_count)),
                Err(error) => {
                    warn!(target: "paxos::maelstrom", from = line.src, %error, "ignoring an invalid peer message");
                }
            },
            ("forward", Some(_)) => self.handle_forward(line),
            ("forwarded", Some(_)) => self.handle_forwarded(&line),
            ("read" | "write" | "cas", _) => self.handle_client_request(line),
            ("init", _) => respond(&line, json!({ "type": "init_ok" })), // a duplicate
            (kind, _) => {
                debug!(target: "paxos::maelstrom", kind, "unknown message type");
                respond(&line, error_body(NOT_SUPPORTED, format!("unknown message type {kind:?}")));
            }
        }
    }

    /// Executes a request that another node has forwarded, and sends the reply back. The request can succeed only if
    /// this node is the leader.
    fn handle_forward(self: &Arc<Self>, line: Line) {
        let Ok(request) = serde_json::from_value::<Ask>(line.body["ask"].clone()) else { return };
        let node = Arc::clone(self);
        tokio::spawn(async move {
            let Ok(pending_reply) = node.mailbox_sender.ask(request, NOMINAL_REQUEST_BYTES) else { return };
            if let Ok(reply) = pending_reply.await {
                let body = json!({ "type": "forwarded", "id": line.body["id"], "reply": reply });
                write_line(&line.dest, &line.src, &body);
            }
        });
    }

    /// Passes the leader's reply to the task that forwarded the request.
    fn handle_forwarded(&self, line: &Line) {
        let Some(forward_id) = line.body["id"].as_u64() else { return };
        let Some(reply_sender) = lock(&self.pending_forwards).remove(&forward_id) else { return };

        if let Ok(reply) = serde_json::from_value(line.body["reply"].clone()) {
            let _ = reply_sender.send(reply); // the request may have timed out
        }
    }

    /// Parses a client's request, then executes it and responds in a background task.
    fn handle_client_request(self: &Arc<Self>, line: Line) {
        let request = match serde_json::from_value::<ClientRequest>(line.body.clone()) {
            Ok(request) => request,
            Err(error) => return respond(&line, error_body(MALFORMED_REQUEST, error)),
        };

        let node = Arc::clone(self);
        tokio::spawn(async move { respond(&line, node.execute(&line, request).await) });
    }

    /// Executes a client's request and returns the response body. The response claims that the operation wasn't
    /// executed only if that is certain.
    async fn execute(&self, line: &Line, request: ClientRequest) -> Value {
        let deadline = &mut (Instant::now() + REQUEST_TIMEOUT);
        let operation = match request {
            ClientRequest::Read { key } => {
                let read = Ask::Read(Query::Get { key: encode_json(&key) });
                return read_response(self.send_with_retries(&read, deadline).await);
            }
            ClientRequest::Write { key, value } => {
                Operation::Put { key: encode_json(&key), value: encode_json(&value) }
            }
            ClientRequest::Cas { key, from: expected, to: new_value } => Operation::CompareAndSwap {
                key: encode_json(&key),
                expected: Some(encode_json(&expected)),
                value: encode_json(&new_value),
            },
        };

        let message_id = line.body["msg_id"].as_u64();
        let Some(session) = self.find_or_open_session(&line.src, message_id.is_some(), deadline).await else {
            // Operations are only sent within a session, so this one definitely wasn't executed.
            return error_body(UNAVAILABLE, "the operation was not executed: no leader responded in time");
        };

        // A client has one request in flight at a time, and its message IDs increase. The store can therefore use them
        // as sequence numbers, and executes a request only once even if its line arrives twice.
        let sequence = message_id.unwrap_or(0);
        let command = Command::Do { session, sequence, acknowledged: sequence, operation };
        let reply = self.send_with_retries(&Ask::Execute(command), deadline).await;

        if matches!(reply, Some(Reply::Done(Outcome::Failed(Failure::SessionExpired)))) {
            // The client's next write opens a new session.
            lock(&self.sessions).retain(|_, client_session| *client_session != session);
        }
        write_response(reply)
    }

    /// Returns a client's session, which is opened on its first write, or `None` if the deadline passes. A message
    /// without an ID gets a session of its own, because the store couldn't otherwise tell it apart from other messages.
    async fn find_or_open_session(
        &self,
        client: &str,
        has_message_id: bool,
        deadline: &mut Instant,
    ) -> Option<SessionId> {
        if has_message_id && let Some(&session) = lock(&self.sessions).get(client) {
            return Some(session);
        }

        let open_request = Ask::Execute(Command::Open { nonce: RandomState::new().hash_one(client) });
        let Some(Reply::Done(Outcome::Opened(session))) = self.send_with_retries(&open_request, deadline).await else {
            return None;
        };

        // If the client's first write arrived twice, both copies must use the same session.
        Some(if has_message_id { *lock(&self.sessions).entry(client.to_owned()).or_insert(session) } else { session })
    }

    /// Sends a request to the leader and retries until there is a final reply. Returns `None` if the deadline passes.
    /// If the machine stalls, the deadline is extended by the lost time.
    async fn send_with_retries(&self, request: &Ask, deadline: &mut Instant) -> Option<Reply> {
        while Instant::now() < *deadline {
            let attempt_start = Instant::now();
            // Try the local replica first. If it isn't the leader, it may know which node is.
            let mut reply = match self.mailbox_sender.ask(request.clone(), NOMINAL_REQUEST_BYTES) {
                Ok(pending_reply) => timeout(ATTEMPT_TIMEOUT, pending_reply).await.ok().and_then(Result::ok),
                Err(_) => None,
            };
            if let Some(Reply::NotLeader { leader: Some(leader) }) = reply {
                reply = self.forward(leader, request).await;
            }

            match reply {
                None | Some(Reply::NotLeader { .. } | Reply::Busy | Reply::Unknown) => sleep(RETRY_DELAY).await,
                reply => return reply,
            }

            // An iteration waits for at most two timeouts and one delay, so any time beyond that was a stall.
            *deadline += attempt_start.elapsed().saturating_sub(2 * ATTEMPT_TIMEOUT + RETRY_DELAY);
        }
        None
    }

    /// Forwards a request to `leader` and waits for its reply. Returns `None` on a timeout or if `leader` is unknown.
    async fn forward(&self, leader: NodeId, request: &Ask) -> Option<Reply> {
        let NodeId(leader_number) = leader;
        let leader_index = usize::from(leader_number).checked_sub(1)?;
        let leader_name = self.node_names.get(leader_index)?;

        let (reply_sender, reply_receiver) = oneshot::channel();
        let forward_id = RandomState::new().hash_one(leader);
        lock(&self.pending_forwards).insert(forward_id, reply_sender);

        let body = json!({ "type": "forward", "id": forward_id, "ask": request });
        write_line(&self.node_names[self.own_index], leader_name, &body);

        let reply = timeout(ATTEMPT_TIMEOUT, reply_receiver).await;
        lock(&self.pending_forwards).remove(&forward_id);
        reply.ok()?.ok()
    }
}

/// Creates the node's log if it `is_new`, and otherwise opens it.
fn open_log<R: Serialize + DeserializeOwned>(
    directory: &Path,
    identity: Identity,
    is_new: bool,
) -> anyhow::Result<(Store<R>, Vec<R>)> {
    let result = if is_new {
        Store::create(directory, identity).map(|store| (store, Vec::new()))
    } else {
        Store::open(directory, identity)
    };

    let test_directory = directory.parent().unwrap_or(directory).display();
    let directory = directory.display();
    match result {
        Err(StoreError::Wal(WalError::NotFound { .. })) => bail!(
            "found no data in {directory}\n\
             help: if this is the node's first start, add --new-cluster\n\
             help: otherwise, pass the directory of its earlier runs to --data. A node that has lost its data must \
             stay down"
        ),
        Err(StoreError::Wal(WalError::Exists { .. })) => bail!(
            "cannot start with --new-cluster, because {directory} already contains a node's data\n\
             help: for a new test, remove every node's directory from {test_directory}, or pass an empty directory to \
             --data\n\
             help: to restart the node, leave out --new-cluster. If the test itself restarts nodes, create their data \
             before it begins, as `paxos maelstrom --help` explains"
        ),
        result => Ok(result?),
    }
}

/// Converts the store's reply to a read into a Maelstrom response body.
fn read_response(reply: Option<Reply>) -> Value {
    match reply {
        Some(Reply::Found(Found::Value(Some(value)))) => match serde_json::from_slice::<Value>(value.as_slice()) {
            Ok(value) => json!({ "type": "read_ok", "value": value }),
            Err(error) => error_body(TIMEOUT, error),
        },
        Some(Reply::Found(Found::Value(None))) => error_body(KEY_DOES_NOT_EXIST, "the key does not exist"),
        _ => error_body(UNAVAILABLE, "no node served the read in time"), // always safe: a read has no effect
    }
}

/// Converts the store's reply to a write or compare-and-swap into a Maelstrom response body.
fn write_response(reply: Option<Reply>) -> Value {
    match reply {
        Some(Reply::Done(Outcome::Wrote(Written::Put { .. }))) => json!({ "type": "write_ok" }),
        Some(Reply::Done(Outcome::Wrote(Written::Compared { swapped: true, .. }))) => json!({ "type": "cas_ok" }),
        Some(Reply::Done(Outcome::Wrote(Written::Compared { existed: true, .. }))) => {
            error_body(PRECONDITION_FAILED, "the current value differs from the expected one")
        }
        Some(Reply::Done(Outcome::Wrote(Written::Compared { .. }))) => {
            error_body(KEY_DOES_NOT_EXIST, "the key does not exist")
        }
        // The session remembers these failures, so a duplicate of the command won't be executed either.
        Some(Reply::Done(Outcome::Failed(failure @ (Failure::KeyTooLong | Failure::ValueTooLong)))) => {
            error_body(MALFORMED_REQUEST, failure)
        }
        Some(Reply::Done(Outcome::Failed(failure @ Failure::StoreFull))) => error_body(UNAVAILABLE, failure),
        _ => error_body(TIMEOUT, "the outcome of the operation is unknown"),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread panics while it holds the lock")
}

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// The timeout for one attempt to reach the leader.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);
const RETRY_DELAY: Duration = Duration::from_millis(30);
/// How long a node keeps trying to execute a client's request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum total size of the inputs waiting for the replica.
const MAX_INBOX_BYTES: usize = 64 << 20;
/// How much of the inbox's capacity each request uses, regardless of its real size.
const NOMINAL_REQUEST_BYTES: usize = 1 << 10;
/// The maximum number of events that share one disk sync.
const MAX_BATCH_EVENTS: usize = 4_096;
