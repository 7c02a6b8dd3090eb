//! Tracks the requests that are awaiting a response. Only the process's thread uses this table.
//!
//! Clients choose their own request IDs, so two clients can use the same ID. The table therefore assigns each request a
//! unique *token*. The responses that one batch of events produces for a client are sent together (see `batch.rs`).
//!
//! An *operator* is a client that may only query the node itself.

use std::{collections::HashMap, sync::Arc};

use serde::Serialize;
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::batch::{Answer, ResponseBatch, ResponseBudget};

/// A request from a connected client.
pub(crate) struct ClientRequest<Q> {
    /// The ID that the client chose.
    pub(crate) id: u64,
    pub(crate) request: Q,
    /// The request's size on the wire.
    pub(crate) bytes: usize,
}

/// All requests that are awaiting a response of type `R`.
pub(crate) struct PendingRequests<R> {
    /// The requests, by token.
    requests: HashMap<u64, PendingRequest<R>>,
    /// The total size of `requests`.
    total_bytes: usize,
    next_token: u64,
    /// The connected clients, by connection number.
    clients: HashMap<u64, ConnectedClient<R>>,
    /// The connections that have responses in their current batch.
    connections_to_flush: Vec<u64>,
    /// Whether `requests` may contain abandoned requests, whose senders have stopped waiting.
    may_have_abandoned: bool,
    /// The memory budget that all clients share for large responses.
    shared_budget: Arc<Semaphore>,
}

struct PendingRequest<R> {
    requester: Requester<R>,
    bytes: usize,
}

/// Who is waiting for a request's response.
enum Requester<R> {
    /// A client, with its connection number and the ID that it gave the request.
    Client { connection: u64, id: u64 },
    /// A caller within this program.
    Local(oneshot::Sender<R>),
}

struct ConnectedClient<R> {
    /// The channel to the task that serves the client's connection.
    responses: mpsc::UnboundedSender<ResponseBatch<R>>,
    /// The responses collected since the last flush.
    batch: ResponseBatch<R>,
    budget: ResponseBudget,
    is_operator: bool,
}

impl<R: Serialize> PendingRequests<R> {
    pub(crate) fn new() -> Self {
        Self {
            requests: HashMap::new(),
            total_bytes: 0,
            next_token: 0,
            clients: HashMap::new(),
            connections_to_flush: Vec::new(),
            may_have_abandoned: false,
            shared_budget: ResponseBudget::for_all_clients(),
        }
    }

    /// Registers a new connection, whose responses go to the `responses` channel.
    pub(crate) fn add_client(
        &mut self,
        connection: u64,
        is_operator: bool,
        responses: mpsc::UnboundedSender<ResponseBatch<R>>,
    ) {
        let batch = ResponseBatch::new();
        let budget = ResponseBudget::new(&self.shared_budget);
        self.clients.insert(connection, ConnectedClient { responses, batch, budget, is_operator });
    }

    /// Removes a connection. Its requests stay in the table until the next call to `remove_abandoned`.
    pub(crate) fn remove_client(&mut self, connection: u64) {
        self.clients.remove(&connection);
        self.may_have_abandoned = true;
    }

    pub(crate) fn is_operator(&self, connection: u64) -> bool {
        self.clients.get(&connection).is_some_and(|client| client.is_operator)
    }

    /// Rejects a request without executing it.
    pub(crate) fn reject(&mut self, connection: u64, id: u64, reason: String) {
        self.queue_response(connection, Answer::Refused(id, reason));
    }

    /// Registers a client's request and returns its token. If the pending requests are too many or too large, responds
    /// with `Busy` and returns `None` instead. Operators are exempt from these limits, because there are few of them
    /// and each has few outstanding requests.
    pub(crate) fn add(&mut self, connection: u64, id: u64, bytes: usize) -> Option<u64> {
        if self.check_if_full(bytes) && !self.is_operator(connection) {
            self.queue_response(connection, Answer::Busy(id));
            return None;
        }
        Some(self.insert(Requester::Client { connection, id }, bytes))
    }

    /// Registers a request from within this program and returns its token. If too many requests are pending, drops
    /// `reply` and returns `None`, so that the caller receives an error.
    pub(crate) fn add_local(&mut self, reply: oneshot::Sender<R>) -> Option<u64> {
        if self.check_if_full(0) {
            return None;
        }
        Some(self.insert(Requester::Local(reply), 0))
    }

    /// Responds to the request with this token, if its sender is still waiting.
    pub(crate) fn respond(&mut self, token: u64, response: R) {
        let Some(PendingRequest { requester, bytes }) = self.requests.remove(&token) else {
            return;
        };
        self.total_bytes -= bytes;
        match requester {
            Requester::Client { connection, id } => self.queue_response(connection, Answer::Reply(id, response)),
            Requester::Local(caller) => drop(caller.send(response)), // the caller may have stopped waiting
        }
    }

    /// Hands each client's batch of responses to its connection.
    pub(crate) fn flush(&mut self) {
        for connection in self.connections_to_flush.drain(..) {
            if let Some(client) = self.clients.get_mut(&connection) {
                let batch = std::mem::replace(&mut client.batch, ResponseBatch::new());
                let _ = client.responses.send(batch); // the connection may be closed
            }
        }
    }

    /// Returns whether `flush` has any responses to send.
    pub(crate) const fn has_responses(&self) -> bool {
        !self.connections_to_flush.is_empty()
    }

    /// Removes all abandoned requests in a single pass, and calls `forget` with the token of each.
    pub(crate) fn remove_abandoned(&mut self, mut forget: impl FnMut(u64)) {
        if !std::mem::take(&mut self.may_have_abandoned) {
            return;
        }

        let Self { requests, total_bytes, clients, .. } = self;
        requests.retain(|token, pending| {
            let is_awaited = match &pending.requester {
                Requester::Client { connection, .. } => clients.contains_key(connection),
                Requester::Local(reply) => !reply.is_closed(),
            };
            if !is_awaited {
                *total_bytes -= pending.bytes;
                forget(*token);
            }
            is_awaited
        });
    }

    /// Stores a request under a new token, and returns the token.
    fn insert(&mut self, requester: Requester<R>, bytes: usize) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        self.total_bytes += bytes;
        self.requests.insert(token, PendingRequest { requester, bytes });
        token
    }

    /// Adds `response` to a client's current batch, unless the client has disconnected.
    fn queue_response(&mut self, connection: u64, response: Answer<R>) {
        if let Some(client) = self.clients.get_mut(&connection) {
            if client.batch.responses.is_empty() {
                self.connections_to_flush.push(connection);
            }
            client.budget.add_to_batch(response, &mut client.batch);
        }
    }

    /// Returns whether another request of `bytes` would exceed the limits. If so, also schedules a search for abandoned
    /// requests, because local callers don't report when they stop waiting.
    fn check_if_full(&mut self, bytes: usize) -> bool {
        let has_too_many = self.requests.len() >= MAX_PENDING_REQUESTS;
        // A single request may exceed the size limit.
        let has_too_many_bytes = self.total_bytes + bytes > MAX_PENDING_BYTES && self.total_bytes > 0;
        let is_full = has_too_many || has_too_many_bytes;
        self.may_have_abandoned |= is_full;
        is_full
    }
}

/// The maximum number of pending requests across all clients.
const MAX_PENDING_REQUESTS: usize = 1 << 16;
/// The maximum total size of the pending requests.
const MAX_PENDING_BYTES: usize = 128 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    /// The connection numbers of the test's client and operator.
    const CLIENT: u64 = 1;
    const OPERATOR: u64 = 2;

    /// Returns a table with one client and one operator, and a receiver for the responses to both.
    fn with_client_and_operator<R: Serialize>() -> (PendingRequests<R>, mpsc::UnboundedReceiver<ResponseBatch<R>>) {
        let (sender, responses) = mpsc::unbounded_channel();
        let mut pending = PendingRequests::new();
        pending.add_client(CLIENT, false, sender.clone());
        pending.add_client(OPERATOR, true, sender);
        (pending, responses)
    }

    #[test]
    fn responses_are_delivered_together_on_flush() {
        let (mut pending, mut responses) = with_client_and_operator();
        let tokens: Vec<_> = [50, 51, 50].map(|id| pending.add(CLIENT, id, 1).unwrap()).into();
        let (reply, caller) = oneshot::channel();
        let local_token = pending.add_local(reply).unwrap();

        // The last two responses are ignored: one is a duplicate, and the other has an unknown token.
        for (token, response) in [(tokens[2], 'c'), (tokens[0], 'a'), (local_token, 'l'), (tokens[0], 'x'), (999, 'y')]
        {
            pending.respond(token, response);
        }
        assert!(responses.is_empty(), "the batch is not over");

        pending.flush();
        assert_eq!(responses.try_recv().unwrap().responses, [Answer::Reply(50, 'c'), Answer::Reply(50, 'a')]);
        assert_eq!(caller.blocking_recv(), Ok('l'));

        pending.flush();
        assert!(responses.is_empty());
    }

    #[test]
    fn a_disconnected_clients_requests_are_removed() {
        let (mut pending, responses) = with_client_and_operator::<char>();
        let client_token = pending.add(CLIENT, 0, 10).unwrap();
        let operator_token = pending.add(OPERATOR, 0, 5).unwrap();
        let mut forgotten = Vec::new();
        pending.remove_abandoned(|token| forgotten.push(token));
        assert!(forgotten.is_empty());

        pending.remove_client(CLIENT);
        pending.remove_abandoned(|token| forgotten.push(token));
        assert_eq!((forgotten, pending.requests.len(), pending.total_bytes), (vec![client_token], 1, 5));

        pending.respond(client_token, 'a');
        pending.respond(operator_token, 'b');
        pending.flush();
        assert_eq!((responses.len(), pending.total_bytes), (1, 0));
    }

    #[test]
    fn a_full_table_rejects_clients_as_busy_but_not_operators() {
        let (mut pending, mut responses) = with_client_and_operator::<char>();
        let tokens: Vec<_> = (0..MAX_PENDING_REQUESTS as u64).map(|id| pending.add(CLIENT, id, 1).unwrap()).collect();
        assert_eq!(pending.add(CLIENT, 77, 1), None);
        pending.flush();
        assert_eq!(responses.try_recv().unwrap().responses, [Answer::Busy(77)]);

        let operator_token = pending.add(OPERATOR, 7, 1).expect("there is room for an operator");
        pending.respond(operator_token, 'a');
        pending.reject(OPERATOR, 8, "a reason".into());
        pending.flush();
        let [Answer::Reply(7, 'a'), Answer::Refused(8, _)] = responses.try_recv().unwrap().responses[..] else {
            panic!()
        };

        pending.respond(tokens[0], 'a');
        assert!(pending.add(CLIENT, 77, MAX_PENDING_BYTES).is_none(), "bytes count too");
        assert!(pending.add(CLIENT, 77, 1).is_some());
    }

    #[test]
    fn disconnecting_releases_the_memory_of_unsent_responses() {
        let (mut pending, _responses) = with_client_and_operator::<String>();
        let full_budget = pending.shared_budget.available_permits();
        pending.queue_response(CLIENT, Answer::Reply(1, "x".repeat(1000)));
        assert!(pending.shared_budget.available_permits() + 1000 < full_budget);

        pending.remove_client(CLIENT);
        pending.flush();
        assert_eq!(pending.shared_budget.available_permits(), full_budget);
    }
}
