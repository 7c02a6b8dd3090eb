//! The mailbox of a process: a bounded queue with many writers and one reader.
//!
//! The size of the queue is limited in bytes, because inputs can have any size. Clients can fill only half of it. The
//! other half is reserved for peers and operators, so that client requests never displace the messages of the protocol.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
    mpsc::{Receiver, Sender, channel},
};

use paxos_process::{NodeId, Process};
use tokio::sync::{Notify, mpsc, oneshot};

use super::{answers::Answers, batch::AnswerBatch, limit::AskError, pending::ClientRequest};

/// An input of a process.
pub(crate) enum Input<P: Process, A: Answers<P>> {
    /// Messages of another node.
    Messages {
        /// The sender, as established by the handshake. It is never read from a message.
        from: NodeId,
        messages: Vec<P::Message>,
    },
    /// The connection of another node was closed, perhaps because this node has crashed.
    Closed { from: NodeId },
    /// A client or an operator has connected. Its answers are sent to `answers`.
    Connected { connection: u64, is_operator: bool, answers: mpsc::UnboundedSender<AnswerBatch<A::Reply>> },
    /// Requests of a connected client.
    Requests { connection: u64, requests: Vec<ClientRequest<A::Ask>> },
    /// A client has disconnected.
    Disconnected { connection: u64 },
    /// A request from this program. If the receiver of `reply` is dropped, no answer is needed.
    Local { request: A::Ask, reply: oneshot::Sender<A::Reply> },
    /// A function of this program that reads the process.
    Visit(Box<dyn FnOnce(&P) + Send>),
    /// The disk has ended a job on its own thread.
    DiskIsDone,
    /// Stops the process after all earlier inputs.
    Stop,
}

/// Creates the mailbox of one process: one end for writing inputs, and one for reading them. It has room for about
/// `bytes` bytes.
#[must_use]
pub fn mailbox<P: Process, A: Answers<P>>(bytes: usize) -> (Postbox<P, A>, Inbox<P, A>) {
    let (sender, receiver) = channel();
    let is_filled = Arc::new(Notify::new());
    (
        Postbox { sender, is_filled: Arc::clone(&is_filled), size: Arc::default(), room: bytes },
        Inbox(receiver, is_filled),
    )
}

/// The size of all inputs that wait.
#[derive(Default)]
struct Size {
    bytes: AtomicUsize,
    /// The number of messages and requests.
    count: AtomicUsize,
}

impl Size {
    /// Takes a place in a queue of `room` bytes.
    fn reserve(self: &Arc<Self>, count: usize, bytes: usize, room: usize) -> Option<Place> {
        // An input that is larger than the whole queue is accepted when the queue is empty.
        let added = |waiting: usize| (waiting == 0 || waiting + bytes <= room).then_some(waiting + bytes);
        self.bytes.fetch_update(Relaxed, Relaxed, added).ok()?;
        self.count.fetch_add(count, Relaxed);
        Some(Place { size: Arc::clone(self), bytes, count })
    }
}

/// An input. It counts as waiting until its place is dropped.
pub(crate) struct Posted<P: Process, A: Answers<P>> {
    pub(crate) input: Input<P, A>,
    pub(crate) place: Place,
}

pub(crate) struct Place {
    size: Arc<Size>,
    bytes: usize,
    count: usize,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.size.bytes.fetch_sub(self.bytes, Relaxed);
        self.size.count.fetch_sub(self.count, Relaxed);
    }
}

/// The writing end of a mailbox. You can use it from any thread, and clone it.
pub struct Postbox<P: Process, A: Answers<P>> {
    sender: Sender<Posted<P, A>>,
    is_filled: Arc<Notify>,
    size: Arc<Size>,
    room: usize,
}

impl<P: Process, A: Answers<P>> Postbox<P, A> {
    /// Adds messages from the node `from`. Their total size is `bytes`. Returns false if there is no room: the messages
    /// are then dropped.
    pub fn messages(&self, from: NodeId, messages: Vec<P::Message>, bytes: usize) -> bool {
        let count = messages.len();
        self.put(count, bytes, self.room, || Input::Messages { from, messages })
    }

    /// Adds a request from this program. Its size is `bytes`. The receiver gets the answer, or an error if there will
    /// be none.
    ///
    /// # Errors
    ///
    /// [`AskError::Busy`] if there is no room.
    pub fn ask(&self, ask: A::Ask, bytes: usize) -> Result<oneshot::Receiver<A::Reply>, AskError> {
        let (reply, answer) = oneshot::channel();
        let has_room = self.put(1, bytes, self.room / 2, || Input::Local { request: ask, reply });
        if has_room { Ok(answer) } else { Err(AskError::Busy) }
    }

    /// Adds a function that reads the process. Returns false if there is no room.
    pub(crate) fn visit(&self, visit: Box<dyn FnOnce(&P) + Send>) -> bool {
        self.put(1, size_of_val(&*visit), self.room / 2, || Input::Visit(visit))
    }

    /// Ends the process after it has handled all earlier inputs.
    pub fn stop(&self) {
        self.put_always(Input::Stop);
    }

    /// The number of waiting messages and requests.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.size.count.load(Relaxed)
    }

    /// Adds a small input that must not be lost, even if the queue is full.
    pub(crate) fn put_always(&self, input: Input<P, A>) {
        self.put(0, 0, usize::MAX, || input);
    }

    /// Adds an input, or returns false if there is no room for it. If the inbox was dropped, the input is dropped too,
    /// and this returns true.
    fn put(&self, count: usize, bytes: usize, room: usize, input: impl FnOnce() -> Input<P, A>) -> bool {
        let Some(place) = self.size.reserve(count, bytes + count * size_of::<Input<P, A>>(), room) else {
            return false;
        };
        let _ = self.sender.send(Posted { input: input(), place }); // the process may have ended
        self.is_filled.notify_one();
        true
    }
}

impl<P: Process, A: Answers<P>> Clone for Postbox<P, A> {
    fn clone(&self) -> Self {
        let Self { sender, is_filled, size, room } = self;
        Self { sender: sender.clone(), is_filled: Arc::clone(is_filled), size: Arc::clone(size), room: *room }
    }
}

/// A [`Postbox`] for requests of type `Q` with replies of type `R`. The stores on all protocols have the same two
/// types, so they share the code that serves a client.
pub(crate) trait ForClients<Q, R>: Sync {
    fn connected(&self, connection: u64, is_operator: bool, answers: mpsc::UnboundedSender<AnswerBatch<R>>);

    /// Moves the requests of a connected client into the queue. Returns false if there is no room: `requests` is then
    /// unchanged. Operators can use the whole queue, like peers.
    fn requests(&self, connection: u64, is_operator: bool, requests: &mut Vec<ClientRequest<Q>>, bytes: usize) -> bool;

    fn disconnected(&self, connection: u64);
}

impl<P: Process<Message: Send>, A: Answers<P>> ForClients<A::Ask, A::Reply> for Postbox<P, A> {
    fn connected(&self, connection: u64, is_operator: bool, answers: mpsc::UnboundedSender<AnswerBatch<A::Reply>>) {
        self.put_always(Input::Connected { connection, is_operator, answers });
    }

    fn requests(
        &self,
        connection: u64,
        is_operator: bool,
        requests: &mut Vec<ClientRequest<A::Ask>>,
        bytes: usize,
    ) -> bool {
        let room = if is_operator { self.room } else { self.room / 2 };
        let count = requests.len();
        self.put(count, bytes, room, || Input::Requests { connection, requests: std::mem::take(requests) })
    }

    fn disconnected(&self, connection: u64) {
        self.put_always(Input::Disconnected { connection });
    }
}

/// The reading end of a mailbox.
pub struct Inbox<P: Process, A: Answers<P>>(pub(crate) Receiver<Posted<P, A>>, Arc<Notify>);

impl<P: Process, A: Answers<P>> Inbox<P, A> {
    /// Waits for the next input, without blocking the thread.
    pub(crate) async fn next(&self) -> Posted<P, A> {
        loop {
            match self.0.try_recv() {
                Ok(posted) => return posted,
                Err(_) => self.1.notified().await,
            }
        }
    }
}
