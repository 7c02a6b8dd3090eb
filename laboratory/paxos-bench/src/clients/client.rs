//! The state of a single benchmark client: its session, its pending request and the node that it sends requests to.

use paxos_kv::{Ask, SessionId};
use paxos_process::NodeId;

use crate::Time;

/// A client, which has at most one request in flight.
#[derive(Clone, Debug)]
pub(super) struct Client {
    /// Unique within the run. The client gets a new ID after an operation with an unknown outcome, because a history
    /// doesn't allow a client to continue after an operation that never returned.
    pub(super) id: u64,
    /// The client's region, as an index into the list of regions that have clients.
    pub(super) region_index: usize,
    pub(super) session: Option<SessionId>,
    /// The sequence number of the session's next command.
    pub(super) sequence: u64,
    /// The node that receives the client's requests. It starts as the nearest node, or the one that the workload
    /// specifies, and changes when a node redirects a request, rejects it or doesn't respond.
    pub(super) target: NodeId,
    /// The node that receives stale reads. It starts out the same as `target`, and changes only if it doesn't respond.
    stale_read_target: NodeId,
    initial_target: NodeId,
    backoff: Backoff,
    pub(super) pending: Option<PendingRequest>,
    /// Counts the attempts for all requests, so that each attempt has its own *token*, which its response carries.
    last_attempt: u64,
    /// The number of the pending request's first attempt.
    first_attempt: u64,
    /// Whether the client has followed a redirect since its last response or retry delay.
    pub(super) redirected: bool,
    /// The keys that the client still has to read at the end of the run.
    pub(super) final_reads: Vec<String>,
}

/// Tracks when a client that has left its initial target may try that node again.
#[derive(Clone, Debug)]
struct Backoff {
    /// How often the client has left the node since it last responded.
    failures: u32,
    retry_at: Time,
}

impl Backoff {
    const NONE: Self = Self { failures: 0, retry_at: 0 };
}

/// A request that is waiting for its response.
#[derive(Clone, Debug)]
pub(super) struct PendingRequest {
    /// The index of the operation, or `None` if the request opens a session.
    pub(super) operation: Option<usize>,
    pub(super) request: Ask,
}

impl Client {
    pub(super) const fn new(id: u64, region_index: usize, target: NodeId) -> Self {
        Self {
            id,
            region_index,
            session: None,
            sequence: 0,
            target,
            stale_read_target: target,
            initial_target: target,
            backoff: Backoff::NONE,
            pending: None,
            last_attempt: 0,
            first_attempt: 0,
            redirected: false,
            final_reads: Vec::new(),
        }
    }

    /// Returns the node that should receive the pending request.
    pub(super) const fn current_target(&mut self) -> &mut NodeId {
        if matches!(self.pending, Some(PendingRequest { request: Ask::ReadStale(_), .. })) {
            &mut self.stale_read_target
        } else {
            &mut self.target
        }
    }

    /// Switches to the next node, wrapping around after the last one.
    pub(super) fn switch_to_next_node(&mut self, node_count: u8, now: Time, timeout: Time) {
        if self.target == self.initial_target {
            // Back off exponentially, because each attempt to reach a dead machine costs a full timeout.
            let failures = self.backoff.failures;
            let delay = timeout.saturating_mul(1 << failures.min(MAX_BACKOFF_DOUBLINGS));
            self.backoff = Backoff { failures: failures + 1, retry_at: now.saturating_add(delay) };
        }

        let target = self.current_target();
        *target = NodeId(target.0 % node_count + 1);
    }

    /// Switches back to the initial target once the backoff has expired. Call this between requests if the protocol
    /// lets every node serve clients.
    pub(super) fn return_to_initial_target(&mut self, now: Time) {
        if self.target == self.initial_target {
            self.backoff = Backoff::NONE;
        } else if now >= self.backoff.retry_at {
            self.target = self.initial_target;
        }
    }

    /// Replaces the pending request.
    pub(super) fn start_request(&mut self, pending: PendingRequest) {
        self.pending = Some(pending);
        self.first_attempt = self.last_attempt + 1;
    }

    /// Returns a new token and a copy of the pending request, if there is one. `index` is this client's index.
    pub(super) fn next_attempt(&mut self, index: usize) -> Option<(u64, Ask)> {
        let request = self.pending.as_ref()?.request.clone();
        self.last_attempt += 1;
        let token = (index as u64) << ATTEMPT_BITS | self.last_attempt;
        Some((token, request))
    }

    /// Whether `token` belongs to the latest attempt of the pending request.
    pub(super) const fn is_latest_attempt(&self, token: u64) -> bool {
        self.pending.is_some() && attempt_number(token) == self.last_attempt
    }

    /// Whether `token` belongs to any attempt of the pending request.
    pub(super) const fn is_for_pending_request(&self, token: u64) -> bool {
        self.pending.is_some() && attempt_number(token) >= self.first_attempt
    }
}

/// Returns the index of the client that sent the request with this token.
pub(super) const fn client_index(token: u64) -> usize {
    (token >> ATTEMPT_BITS) as usize
}

const fn attempt_number(token: u64) -> u64 {
    token % (1 << ATTEMPT_BITS)
}

/// The number of low bits in a token that hold the attempt number. The high bits hold the client's index.
const ATTEMPT_BITS: u32 = 44;
const MAX_BACKOFF_DOUBLINGS: u32 = 16;
