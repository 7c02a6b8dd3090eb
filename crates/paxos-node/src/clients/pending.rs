//! The requests without an answer. This list is used only on the thread of the process.
//!
//! Clients choose the IDs of their requests, so two clients can use the same ID. Here, each request gets a unique
//! *token*. All answers of a batch to the same client leave together: see `batch.rs`.

use std::{collections::HashMap, sync::Arc};

use serde::Serialize;
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::batch::{Answer, AnswerBatch, AnswerRoom};

/// One request of a connected client.
pub(crate) struct ClientRequest<Q> {
    /// The ID that the client has chosen.
    pub(crate) id: u64,
    pub(crate) request: Q,
    /// The size of the request on the connection, in bytes.
    pub(crate) bytes: usize,
}

/// All requests that wait for a reply of type `R`.
pub(crate) struct PendingRequests<R> {
    requests: HashMap<u64, Pending<R>>,
    /// The total size of these requests, in bytes.
    bytes: usize,
    next_token: u64,
    clients: HashMap<u64, Client<R>>,
    /// Clients that have answers in their current batch.
    answered: Vec<u64>,
    /// Whether `requests` may contain requests whose senders no longer wait for an answer.
    has_left: bool,
    /// The memory for the long answers to all clients together.
    room: Arc<Semaphore>,
}

struct Pending<R> {
    sender: Sender<R>,
    bytes: usize,
}

enum Sender<R> {
    /// A client: the number of its connection, and its ID for the request.
    Client(u64, u64),
    /// A caller in this program.
    Local(oneshot::Sender<R>),
}

struct Client<R> {
    answers: mpsc::UnboundedSender<AnswerBatch<R>>,
    batch: AnswerBatch<R>,
    room: AnswerRoom,
    is_operator: bool,
}

impl<R: Serialize> PendingRequests<R> {
    pub(crate) fn new() -> Self {
        Self {
            requests: HashMap::new(),
            bytes: 0,
            next_token: 0,
            clients: HashMap::new(),
            answered: Vec::new(),
            has_left: false,
            room: AnswerRoom::for_all_clients(),
        }
    }

    pub(crate) fn connect(
        &mut self,
        connection: u64,
        is_operator: bool,
        answers: mpsc::UnboundedSender<AnswerBatch<R>>,
    ) {
        let (batch, room) = (AnswerBatch::new(), AnswerRoom::new(&self.room));
        self.clients.insert(connection, Client { answers, batch, room, is_operator });
    }

    pub(crate) fn disconnect(&mut self, connection: u64) {
        self.clients.remove(&connection);
        self.has_left = true;
    }

    pub(crate) fn is_operator(&self, connection: u64) -> bool {
        self.clients.get(&connection).is_some_and(|client| client.is_operator)
    }

    /// Refuses the request of an operator, because only clients may send it.
    pub(crate) fn refuse(&mut self, connection: u64, id: u64) {
        self.send(connection, Answer::Refused(id, "an operator connection can only ask about the node itself".into()));
    }

    /// Returns the token for a request of a client. If too many requests are waiting, or their total size is too large,
    /// the client gets a busy answer, and there is no token. This limit does not apply to operators, because they are
    /// few and have few open requests.
    pub(crate) fn add(&mut self, connection: u64, id: u64, bytes: usize) -> Option<u64> {
        if self.is_full(bytes) && !self.is_operator(connection) {
            self.send(connection, Answer::Busy(id));
            return None;
        }
        Some(self.insert(Sender::Client(connection, id), bytes))
    }

    /// Returns the token for a request from this program. If too many requests are waiting, there is no token, and the
    /// caller gets an error instead of an answer.
    pub(crate) fn add_local(&mut self, reply: oneshot::Sender<R>) -> Option<u64> {
        (!self.is_full(0)).then(|| self.insert(Sender::Local(reply), 0))
    }

    /// Answers the request with this token, if its sender still waits.
    pub(crate) fn answer(&mut self, token: u64, reply: R) {
        let Some(Pending { sender, bytes }) = self.requests.remove(&token) else {
            return;
        };
        self.bytes -= bytes;
        match sender {
            Sender::Client(connection, id) => self.send(connection, Answer::Reply(id, reply)),
            Sender::Local(caller) => drop(caller.send(reply)), // the caller may have stopped waiting
        }
    }

    /// Passes the answers of this batch to their connections.
    pub(crate) fn flush(&mut self) {
        for connection in self.answered.drain(..) {
            if let Some(client) = self.clients.get_mut(&connection) {
                let batch = std::mem::replace(&mut client.batch, AnswerBatch::new());
                let _ = client.answers.send(batch); // the connection may be closed
            }
        }
    }

    /// Whether `flush` has answers to send.
    pub(crate) const fn has_answers(&self) -> bool {
        !self.answered.is_empty()
    }

    /// Removes all requests whose senders no longer wait, in one pass, and calls `forget` with their tokens.
    pub(crate) fn sweep(&mut self, mut forget: impl FnMut(u64)) {
        if !std::mem::take(&mut self.has_left) {
            return;
        }
        let Self { requests, bytes, clients, .. } = self;
        requests.retain(|token, pending| {
            let stays = match &pending.sender {
                Sender::Client(connection, _) => clients.contains_key(connection),
                Sender::Local(reply) => !reply.is_closed(),
            };
            if !stays {
                *bytes -= pending.bytes;
                forget(*token);
            }
            stays
        });
    }

    fn insert(&mut self, sender: Sender<R>, bytes: usize) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        self.bytes += bytes;
        self.requests.insert(token, Pending { sender, bytes });
        token
    }

    fn send(&mut self, connection: u64, answer: Answer<R>) {
        if let Some(client) = self.clients.get_mut(&connection) {
            if client.batch.answers.is_empty() {
                self.answered.push(connection);
            }
            client.room.add(answer, &mut client.batch);
        }
    }

    fn is_full(&mut self, bytes: usize) -> bool {
        let is_full = WAITING <= self.requests.len() || (WAITING_BYTES < self.bytes + bytes && self.bytes > 0);
        self.has_left |= is_full; // callers in this program give no notice when they stop waiting, so look for them
        is_full
    }
}

/// Maximum number of open requests of all clients together.
const WAITING: usize = 1 << 16;
/// Maximum total size of these requests, in bytes.
const WAITING_BYTES: usize = 128 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    /// A list with the clients 1 and 2. Client 2 is an operator. The returned receiver gets the answers to both.
    fn pending<R: Serialize>() -> (PendingRequests<R>, mpsc::UnboundedReceiver<AnswerBatch<R>>) {
        let (sender, answers) = mpsc::unbounded_channel();
        let mut pending = PendingRequests::new();
        pending.connect(1, false, sender.clone());
        pending.connect(2, true, sender);
        (pending, answers)
    }

    #[test]
    fn the_answers_of_a_batch_reach_their_clients_together() {
        let (mut pending, mut answers) = pending();
        let tokens: Vec<_> = [50, 51, 50].map(|id| pending.add(1, id, 1).unwrap()).into();
        let (reply, caller) = oneshot::channel();
        let local = pending.add_local(reply).unwrap();
        for (token, reply) in [(tokens[2], 'c'), (tokens[0], 'a'), (local, 'l'), (tokens[0], 'x'), (999, 'y')] {
            pending.answer(token, reply);
        }
        assert!(answers.is_empty(), "the batch is not over");
        pending.flush();
        assert_eq!(answers.try_recv().unwrap().answers, [Answer::Reply(50, 'c'), Answer::Reply(50, 'a')]);
        assert_eq!(caller.blocking_recv(), Ok('l'));
        pending.flush();
        assert!(answers.is_empty());
    }

    #[test]
    fn the_requests_of_a_disconnected_client_are_removed() {
        let (mut pending, answers) = pending::<char>();
        let (left, stays) = (pending.add(1, 0, 10).unwrap(), pending.add(2, 0, 5).unwrap());
        let mut forgotten = Vec::new();
        pending.sweep(|token| forgotten.push(token));
        assert!(forgotten.is_empty());
        pending.disconnect(1);
        pending.sweep(|token| forgotten.push(token));
        assert_eq!((forgotten, pending.requests.len(), pending.bytes), (vec![left], 1, 5));
        pending.answer(left, 'a');
        pending.answer(stays, 'b');
        pending.flush();
        assert_eq!((answers.len(), pending.bytes), (1, 0));
    }

    #[test]
    fn clients_get_busy_answers_when_the_list_is_full_and_operators_do_not() {
        let (mut pending, mut answers) = pending::<char>();
        let tokens: Vec<_> = (0..WAITING as u64).map(|id| pending.add(1, id, 1).unwrap()).collect();
        assert_eq!(pending.add(1, 77, 1), None);
        pending.flush();
        assert_eq!(answers.try_recv().unwrap().answers, [Answer::Busy(77)]);
        let token = pending.add(2, 7, 1).expect("there is room for an operator");
        pending.answer(token, 'a');
        pending.refuse(2, 8);
        pending.flush();
        let [Answer::Reply(7, 'a'), Answer::Refused(8, _)] = answers.try_recv().unwrap().answers[..] else { panic!() };
        pending.answer(tokens[0], 'a');
        assert!(pending.add(1, 77, WAITING_BYTES).is_none(), "bytes count too");
        assert!(pending.add(1, 77, 1).is_some());
    }

    /// If a client disconnects before its batch is sent, the memory for its answers must be released.
    #[test]
    fn unsent_answers_of_a_disconnected_client_release_their_memory() {
        let (mut pending, _answers) = pending::<String>();
        let all = pending.room.available_permits();
        pending.send(1, Answer::Reply(1, "x".repeat(1000)));
        assert!(pending.room.available_permits() + 1000 < all);
        pending.disconnect(1);
        pending.flush();
        assert_eq!(pending.room.available_permits(), all);
    }
}
