//! A simulated client of the key-value store. It executes one operation at a time within a session, and retries each
//! request until it receives a response or gives up.
//!
//! Each attempt carries a unique *token*, which the node returns in its response. The high bits are the operation's
//! number, and the low bits are the attempt's.

use std::time::Duration;

use paxos_judge::{Action, Call, End};
use paxos_kv::{Ask, Command, Operation, Outcome, Reply, SessionId, history};
use paxos_process::NodeId;

/// A client's session and its current operation.
#[derive(Clone, Debug)]
pub(super) struct Client {
    id: u64,
    session: Option<SessionId>,
    /// The sequence number of the session's next command, which lets the store deduplicate retries.
    sequence: u64,
    /// The node to send the next request to, or `None` for a random node.
    pub(super) next_node: Option<NodeId>,
    pub(super) pending: Option<PendingOperation>,
}

/// An operation for a client to perform. The result fields in `action` are still empty.
#[derive(Clone, Debug)]
pub(super) struct Task {
    pub(super) key: String,
    pub(super) action: Action,
    /// Whether a read goes through the log, like a write.
    pub(super) through_log: bool,
}

/// An operation that is waiting for a response.
#[derive(Clone, Debug)]
pub(super) struct PendingOperation {
    /// The operation's number, which is unique across all clients.
    number: u64,
    /// The number of requests sent so far.
    attempts: u64,
    pub(super) task: Task,
    /// The request to send. If the client has no session yet, this opens one, and the request for `task` follows.
    request: Ask,
    /// The operation's start time in the client history.
    invoked_at: u64,
    /// The time at which to send the request again. It is zero until the request is first sent.
    pub(super) retry_at: Duration,
    /// The time at which the client gives up.
    pub(super) deadline: Duration,
}

impl Client {
    pub(super) const fn new(id: u64) -> Self {
        Self { id, session: None, sequence: 0, next_node: None, pending: None }
    }

    /// Starts `task` as operation `number`, opening a session first if necessary.
    pub(super) fn start(&mut self, task: Task, number: u64, invoked_at: u64, deadline: Duration) {
        let request = match self.session {
            None => Ask::Execute(Command::Open { nonce: number }),
            Some(session) => self.build_request(session, &task),
        };
        self.pending = Some(PendingOperation {
            number,
            attempts: 0,
            task,
            request,
            invoked_at,
            retry_at: Duration::ZERO,
            deadline,
        });
    }

    fn build_request(&self, session: SessionId, task: &Task) -> Ask {
        let operation = match history::operation(&task.key, &task.action) {
            Operation::Read(query) if !task.through_log => return Ask::Read(query),
            logged_operation => logged_operation,
        };

        // The client executes one operation at a time, so it can acknowledge all earlier ones.
        Ask::Execute(Command::Do { session, sequence: self.sequence, acknowledged: self.sequence, operation })
    }

    /// Starts a new attempt and returns its token and request. If no response has arrived by `retry_at`, the client
    /// retries at a random node.
    ///
    /// # Panics
    ///
    /// Panics if the client has no pending operation.
    pub(super) fn next_attempt(&mut self, retry_at: Duration) -> (u64, Ask) {
        let pending = self.pending.as_mut().expect("the client has an operation to send");
        pending.attempts += 1;
        pending.retry_at = retry_at;
        self.next_node = None;
        (pending.latest_token(), pending.request.clone())
    }

    /// Whether `token` belongs to any attempt of the current operation.
    pub(super) fn is_waiting_for(&self, token: u64) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.number == operation_number(token))
    }

    /// Handles the response that opens the session, ignoring duplicates. `has_expired` simulates a client that stalls
    /// until newer sessions have evicted this one.
    pub(super) fn on_session_opened(&mut self, session: SessionId, has_expired: bool) {
        // A node treats an expired session like one that was never opened. Sessions are numbered from 1, so session 0
        // can stand in for it.
        let session = if has_expired { SessionId(0) } else { session };

        if let Some(pending) = self.pending.take_if(|current| current.is_opening_session()) {
            self.session = Some(session);
            let request = self.build_request(session, &pending.task);
            self.pending = Some(PendingOperation { request, retry_at: Duration::ZERO, ..pending });
        }
    }

    /// Whether `token` belongs to the first and only attempt at the current operation.
    pub(super) fn is_only_attempt(&self, token: u64) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.attempts == 1 && token == pending.latest_token())
    }

    /// Schedules a retry after a response that has no result, unless `token` belongs to an earlier attempt. The retry
    /// goes to `node`, or to a random node if that is `None`.
    pub(super) fn schedule_retry(&mut self, token: u64, node: Option<NodeId>, retry_at: Duration) {
        if let Some(pending) = &mut self.pending
            && token == pending.latest_token()
        {
            pending.retry_at = retry_at;
            self.next_node = node;
        }
    }

    /// Completes the current operation after a response from `node`, which usually receives the next request too.
    pub(super) fn complete(&mut self, node: NodeId) {
        self.next_node = Some(node);
        // Only commands that go through the log use up a sequence number.
        if self.pending.take().is_some_and(|finished| matches!(finished.request, Ask::Execute(_))) {
            self.sequence += 1;
        }
    }

    /// Converts the current operation to a call in the client history. Returns `None` if there is no operation, or if
    /// the client is still opening its session, which isn't part of the history.
    pub(super) fn to_call(&self, end: End) -> Option<Call> {
        let pending = self.pending.as_ref().filter(|pending| !pending.is_opening_session())?;
        let Task { key, action, .. } = &pending.task;
        Some(Call { client: self.id, key: key.clone(), action: action.clone(), invoke: pending.invoked_at, end })
    }
}

impl PendingOperation {
    const fn is_opening_session(&self) -> bool {
        matches!(self.request, Ask::Execute(Command::Open { .. }))
    }

    /// Returns the token of the latest attempt.
    const fn latest_token(&self) -> u64 {
        self.number << ATTEMPT_BITS | self.attempts
    }

    /// Whether the current request has been sent at least once.
    pub(super) fn was_sent(&self) -> bool {
        self.retry_at > Duration::ZERO
    }
}

/// Returns the number of the operation that `token` belongs to.
pub(super) const fn operation_number(token: u64) -> u64 {
    token >> ATTEMPT_BITS
}

/// Returns `action` with its result filled in from `reply`, or `None` if `reply` isn't a response to this kind of
/// action.
pub(super) fn with_result(action: &Action, reply: &Reply) -> Option<Action> {
    let mut completed = match reply {
        Reply::Done(outcome) => history::answered(action, outcome)?,
        Reply::Found(found) => history::answered(action, &Outcome::Found(found.clone()))?,
        _ => return None,
    };

    if let Action::Append { before, .. } = &mut completed {
        // `None` means that the old value was empty or missing. No client writes an empty value, so it was missing.
        before.existed.get_or_insert(false);
    }
    Some(completed)
}

/// The number of low bits in a token that hold the attempt number.
const ATTEMPT_BITS: u32 = 16;
