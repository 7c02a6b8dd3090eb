//! The translation between clients and a process. The driver cannot determine which output answers which request, so
//! the application provides this translation.
//!
//! Clients and the process use different types. An [`Answers`] translates client requests into requests of the process,
//! and outputs of the process into answers. So the application decides which requests clients can send, and can keep
//! the other requests of the process for internal use. The translation runs on the thread of the process.

use paxos_process::Process;
use serde::{Serialize, de::DeserializeOwned};

/// Translates client requests into requests of a process, and outputs of the process into answers.
///
/// Each request has a *token*, a number that the node uses only once until it restarts. A token has no meaning after a
/// restart or on another node, so do not put it into a record or a message.
pub trait Answers<P: Process> {
    /// The type of client requests.
    type Ask: DeserializeOwned + Send + 'static;
    /// The type of answers to clients.
    type Reply: Serialize + Send + 'static;

    /// Whether this request is about the node itself, for example about its status. An operator may send only such
    /// requests. They should be cheap, because a node accepts operators even when it has too many clients.
    fn concerns_node(&self, ask: &Self::Ask) -> bool {
        let _ = ask;
        false
    }

    /// Whether this request from the same program is dropped if its caller stops waiting before the process takes it.
    /// By default, the process still gets it.
    fn ends_with_caller(&self, ask: &Self::Ask) -> bool {
        let _ = ask;
        false
    }

    /// Answers a request by looking at the process, between two of its steps. With `None`, which is the default, the
    /// request goes to [`ask`](Self::ask). The process waits meanwhile, so this must not take long.
    fn at_once(&mut self, ask: &Self::Ask, process: &P) -> Option<Self::Reply> {
        let _ = (ask, process);
        None
    }

    /// Translates a client request with this token into a request of the process.
    fn ask(&mut self, token: u64, ask: Self::Ask) -> P::Request;

    /// The request with which the process makes a snapshot of its application, if it can do so. The node sends it
    /// before it replaces its log, because a new snapshot makes the log shorter. The default is `None`.
    fn snapshot(&self) -> Option<P::Request> {
        None
    }

    /// The request with which the process hands over to another node, if it leads. The node asks for it repeatedly
    /// while its disk [is behind](paxos_process::Syncs::is_behind). The default is `None`: the other nodes then replace
    /// a leader a little later, when it has to wait for its disk.
    fn hand_over(&mut self) -> Option<P::Request> {
        None
    }

    /// Calls `tell` for each request that `output` answers, with its token and the answer. Further answers to the same
    /// token are ignored, and so are answers to a client that has disconnected.
    fn answered(&mut self, output: P::Output, tell: &mut dyn FnMut(u64, Self::Reply));

    /// The sender of the request with this token no longer waits for an answer. Remove the data that you store for this
    /// request.
    fn forget(&mut self, token: u64) {
        let _ = token;
    }
}

/// An [`Answers`] without translation: clients send requests of the process, and receive its outputs. A function
/// decides whether an output answers a request. It is called for each output with every waiting request, so use this
/// type only for a process with few outputs. One output can answer several clients.
pub struct Matching<P: Process> {
    answers: fn(&P::Request, &P::Output) -> bool,
    waiting: Vec<(u64, P::Request)>,
}

impl<P: Process> Matching<P> {
    /// Creates a value. `answers` returns whether an output answers a request.
    #[must_use]
    pub const fn new(answers: fn(&P::Request, &P::Output) -> bool) -> Self {
        Self { answers, waiting: Vec::new() }
    }
}

impl<P> Answers<P> for Matching<P>
where
    P: Process<Request: DeserializeOwned + Send + 'static, Output: Serialize + Send + 'static>,
{
    type Ask = P::Request;
    type Reply = P::Output;

    fn ask(&mut self, token: u64, request: P::Request) -> P::Request {
        self.waiting.push((token, request.clone()));
        request
    }

    fn answered(&mut self, output: P::Output, tell: &mut dyn FnMut(u64, P::Output)) {
        for (token, _) in self.waiting.extract_if(.., |(_, request)| (self.answers)(request, &output)) {
            tell(token, output.clone());
        }
    }

    fn forget(&mut self, token: u64) {
        self.waiting.retain(|(waiting, _)| *waiting != token);
    }
}

/// An [`Answers`] for a process that keeps the token of each request and returns it with the answer. The cost of an
/// answer does not depend on the number of waiting clients.
pub struct Carried<P: Process, Q, R> {
    ask: fn(u64, Q) -> P::Request,
    answer: fn(P::Output) -> Option<(u64, R)>,
}

impl<P: Process, Q, R> Carried<P, Q, R> {
    /// Creates a value. `ask` adds a token to a request. `answer` returns the token and the answer, if an output is an
    /// answer.
    #[must_use]
    pub const fn new(ask: fn(u64, Q) -> P::Request, answer: fn(P::Output) -> Option<(u64, R)>) -> Self {
        Self { ask, answer }
    }
}

impl<P, Q, R> Answers<P> for Carried<P, Q, R>
where
    P: Process,
    Q: DeserializeOwned + Send + 'static,
    R: Serialize + Send + 'static,
{
    type Ask = Q;
    type Reply = R;

    fn ask(&mut self, token: u64, ask: Q) -> P::Request {
        (self.ask)(token, ask)
    }

    fn answered(&mut self, output: P::Output, tell: &mut dyn FnMut(u64, R)) {
        if let Some((token, reply)) = (self.answer)(output) {
            tell(token, reply);
        }
    }
}
