//! The translation layer between clients and a *process*, the protocol's state machine. The application provides it,
//! because the *driver*, which runs the process, cannot tell which of the process's outputs responds to which request.
//!
//! Clients and the process use different types. An [`Answers`] implementation turns client requests into process
//! requests, and process outputs into responses. This lets the application decide which requests clients can send and
//! keep the others for internal use. The translation runs on the process's thread.

use paxos_process::Process;
use serde::{Serialize, de::DeserializeOwned};

/// Translates client requests into process requests, and process outputs into responses.
///
/// Each request is identified by a *token*, a number that the node doesn't reuse until it restarts. A token is
/// meaningless after a restart or on another node, so don't put it into a record or a message.
pub trait Answers<P: Process> {
    /// The type of the requests that clients send.
    type Ask: DeserializeOwned + Send + 'static;
    /// The type of the responses that clients receive.
    type Reply: Serialize + Send + 'static;

    /// Returns whether `request` is about the node itself, such as a status query. These are the only requests that an
    /// operator may send. They should be cheap, because a node accepts operators even when it has too many clients.
    fn concerns_node(&self, request: &Self::Ask) -> bool {
        let _ = request;
        false
    }

    /// Returns the reason for rejecting a `request` that has arrived over the network, or `None` (the default) to
    /// accept it. The client gets [`ClientError::Refused`](crate::ClientError::Refused), and the request isn't
    /// executed.
    fn rejection(&self, request: &Self::Ask) -> Option<String> {
        let _ = request;
        None
    }

    /// Returns whether to drop `message` instead of sending it. The process can't tell this from a loss in the network.
    /// By default, every message is sent.
    fn withholds(&mut self, message: &P::Message) -> bool {
        let _ = message;
        false
    }

    /// Returns whether to drop a local `request` (one from the same program) if its caller stops waiting before the
    /// request reaches the process. By default, the process still receives it.
    fn ends_with_caller(&self, request: &Self::Ask) -> bool {
        let _ = request;
        false
    }

    /// Responds to `request` immediately by inspecting the process between two of its steps. If this returns `None`, as
    /// it does by default, the request goes to [`Answers::ask`]. The process is blocked during the call, so it must be
    /// fast.
    fn at_once(&mut self, request: &Self::Ask, process: &P) -> Option<Self::Reply> {
        let _ = (request, process);
        None
    }

    /// Translates the client request that `token` identifies into a process request.
    fn ask(&mut self, token: u64, request: Self::Ask) -> P::Request;

    /// Returns the request that makes the process take a snapshot of its application, or `None` (the default) if it
    /// cannot take snapshots. The node sends this request before it replaces its log, because a fresh snapshot makes
    /// the new log shorter.
    fn snapshot(&self) -> Option<P::Request> {
        None
    }

    /// Returns the request that makes the process transfer leadership to another node, if it is the leader. The node
    /// calls this repeatedly while its disk [is behind](paxos_process::SyncPolicy::is_behind). With the default,
    /// `None`, the other nodes replace the leader a little later, once it has to wait for its disk.
    fn transfer_request(&mut self) -> Option<P::Request> {
        None
    }

    /// Translates `output` into responses, by calling `respond` with the token and the response for each request that
    /// `output` completes. Further responses for the same token are ignored, as are responses to a client that has
    /// disconnected.
    fn answered(&mut self, output: P::Output, respond: &mut dyn FnMut(u64, Self::Reply));

    /// Called when the sender of the request with this token has stopped waiting for a response. Remove any data that
    /// you store for the request.
    fn forget(&mut self, token: u64) {
        let _ = token;
    }
}

/// An [`Answers`] implementation that does no translation: clients send the process's own requests and receive its
/// outputs.
///
/// A predicate decides whether an output responds to a request, and one output can respond to several clients. The
/// predicate is called for every pair of an output and a pending request, so use this type only for a process that
/// produces few outputs.
pub struct Matching<P: Process> {
    responds_to: fn(&P::Request, &P::Output) -> bool,
    /// The requests that are awaiting a response, with their tokens.
    pending: Vec<(u64, P::Request)>,
}

impl<P: Process> Matching<P> {
    /// Creates a matcher. `responds_to` returns whether an output is the response to a request.
    #[must_use]
    pub const fn new(responds_to: fn(&P::Request, &P::Output) -> bool) -> Self {
        Self { responds_to, pending: Vec::new() }
    }
}

impl<P> Answers<P> for Matching<P>
where
    P: Process<Request: DeserializeOwned + Send + 'static, Output: Serialize + Send + 'static>,
{
    type Ask = P::Request;
    type Reply = P::Output;

    /// Stores a copy of the request for matching, and passes it on unchanged.
    fn ask(&mut self, token: u64, request: P::Request) -> P::Request {
        self.pending.push((token, request.clone()));
        request
    }

    /// Sends `output` to every pending request that it responds to, and removes those requests.
    fn answered(&mut self, output: P::Output, respond: &mut dyn FnMut(u64, P::Output)) {
        for (token, _) in self.pending.extract_if(.., |(_, request)| (self.responds_to)(request, &output)) {
            respond(token, output.clone());
        }
    }

    fn forget(&mut self, token: u64) {
        self.pending.retain(|(pending_token, _)| *pending_token != token);
    }
}

/// An [`Answers`] implementation for a process that carries each request's token through to its response. `Q` is the
/// clients' request type and `R` is their response type. The cost of a response doesn't depend on the number of waiting
/// clients.
pub struct TokenCarrying<P: Process, Q, R> {
    to_request: fn(u64, Q) -> P::Request,
    to_response: fn(P::Output) -> Option<(u64, R)>,
}

impl<P: Process, Q, R> TokenCarrying<P, Q, R> {
    /// Creates a translator. `to_request` attaches a token to a client request. `to_response` extracts the token and
    /// the response from an output, or returns `None` if the output isn't a response.
    #[must_use]
    pub const fn new(to_request: fn(u64, Q) -> P::Request, to_response: fn(P::Output) -> Option<(u64, R)>) -> Self {
        Self { to_request, to_response }
    }
}

impl<P, Q, R> Answers<P> for TokenCarrying<P, Q, R>
where
    P: Process,
    Q: DeserializeOwned + Send + 'static,
    R: Serialize + Send + 'static,
{
    type Ask = Q;
    type Reply = R;

    fn ask(&mut self, token: u64, request: Q) -> P::Request {
        (self.to_request)(token, request)
    }

    fn answered(&mut self, output: P::Output, respond: &mut dyn FnMut(u64, R)) {
        if let Some((token, response)) = (self.to_response)(output) {
            respond(token, response);
        }
    }
}
