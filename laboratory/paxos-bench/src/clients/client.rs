//! One client, and its request without an answer.

use paxos_kv::{Ask, SessionId};
use paxos_process::NodeId;

use crate::Time;

/// One client. It has one request at a time.
#[derive(Clone, Debug)]
pub(super) struct Client {
    /// No other client of the run has this name. If the outcome of an operation is unknown, the client gets a new name:
    /// in a client history, a client may not have an operation after one without an answer.
    pub(super) name: u64,
    /// Its region, as a position in the list of regions with clients.
    pub(super) place: usize,
    pub(super) session: Option<SessionId>,
    pub(super) sequence: u64,
    /// The node that the client asks. At first, this is the nearest node, or the one that the workload names. It
    /// changes after a redirect, and when the node refuses a request or does not answer.
    pub(super) node: NodeId,
    /// The node that it asks for reads that may return old values. At first it is the same node as `node`, and it
    /// changes only if this node does not answer.
    home: NodeId,
    /// The node that it has asked first.
    nearest: NodeId,
    /// How often it has left that node since the last answer from there, and the time from which it tries it again.
    left: (u32, Time),
    pub(super) doing: Option<Doing>,
    /// Counts how often it has sent any request, so that each attempt has its own token.
    attempt: u64,
    /// The first attempt to send its current request.
    first: u64,
    /// Whether it has followed a redirect since its last answer or pause.
    pub(super) sent_on: bool,
    /// The keys that it must still read at the end of the run.
    pub(super) last: Vec<String>,
}

/// A request without an answer.
#[derive(Clone, Debug)]
pub(super) struct Doing {
    /// The number of the operation. `None` if the request opens a session.
    pub(super) operation: Option<usize>,
    pub(super) ask: Ask,
}

impl Client {
    pub(super) fn new(name: u64, place: usize, node: NodeId) -> Self {
        let (session, doing, last) = (None, None, Vec::new());
        let (sequence, attempt, first, sent_on) = (0, 0, 0, false);
        Self {
            name,
            place,
            session,
            sequence,
            node,
            home: node,
            nearest: node,
            left: (0, 0),
            doing,
            attempt,
            first,
            sent_on,
            last,
        }
    }

    /// The node that must receive the current request.
    pub(super) const fn asks(&mut self) -> &mut NodeId {
        if matches!(self.doing, Some(Doing { ask: Ask::ReadStale(_), .. })) { &mut self.home } else { &mut self.node }
    }

    /// Asks the next one of `nodes` nodes from now on.
    pub(super) fn move_on(&mut self, nodes: u8, now: Time, patience: Time) {
        if self.node == self.nearest {
            // The pause doubles, because each attempt at a dead machine costs the whole patience.
            self.left = (self.left.0 + 1, now.saturating_add(patience.saturating_mul(1 << self.left.0.min(16))));
        }
        let asked = self.asks();
        *asked = NodeId(asked.0 % nodes + 1);
    }

    /// Call this between two requests if every node answers clients. After a pause, the client asks the nearest node
    /// again.
    pub(super) fn come_back(&mut self, now: Time) {
        if self.node == self.nearest {
            self.left = (0, 0);
        } else if self.left.1 <= now {
            self.node = self.nearest;
        }
    }

    /// Replaces the current request.
    pub(super) fn begin(&mut self, doing: Doing) {
        (self.doing, self.first) = (Some(doing), self.attempt + 1);
    }

    /// The current request, with a new token for this attempt. `client` is the position of this client.
    pub(super) fn ask(&mut self, client: usize) -> Option<(u64, Ask)> {
        let ask = self.doing.as_ref()?.ask.clone();
        self.attempt += 1;
        Some(((client as u64) << ATTEMPTS | self.attempt, ask))
    }

    /// Whether this is the token of its last attempt, and it still waits for the answer.
    pub(super) const fn waits_for(&self, token: u64) -> bool {
        self.doing.is_some() && token % (1 << ATTEMPTS) == self.attempt
    }

    /// Whether this is a token of its current request, from any attempt.
    pub(super) const fn is_about(&self, token: u64) -> bool {
        self.doing.is_some() && self.first <= token % (1 << ATTEMPTS)
    }
}

/// The position of the client that has sent a request with this token.
pub(super) const fn client_of(token: u64) -> usize {
    (token >> ATTEMPTS) as usize
}

/// The number of bits in a token for the attempt. The others are for the client.
const ATTEMPTS: u32 = 44;
