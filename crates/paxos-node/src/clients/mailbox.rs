//! A process's mailbox: a bounded queue of inputs with many writers ([`MailboxSender`]) and one reader ([`Inbox`]).
//!
//! The queue's capacity is measured in bytes, because inputs vary in size. Clients can fill only half of it. The other
//! half is reserved for peers and *operators* (tools that query the node itself), so that client requests never crowd
//! out protocol messages.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
    mpsc::{Receiver, Sender, channel},
};

use paxos_process::{NodeId, Process};
use tokio::sync::{Notify, mpsc, oneshot};

use super::{answers::Answers, batch::ResponseBatch, limit::AskError, pending::ClientRequest};

/// An item in a process's mailbox.
pub(crate) enum Input<P: Process, A: Answers<P>> {
    /// Messages from a peer.
    Messages {
        /// The sender, as established by the handshake. It is never taken from a message's contents.
        from: NodeId,
        messages: Vec<P::Message>,
    },
    /// A peer's connection has closed, perhaps because the peer has crashed.
    PeerDisconnected { from: NodeId },
    /// A client or an operator has connected. Its responses go to the `responses` channel.
    Connected { connection: u64, is_operator: bool, responses: mpsc::UnboundedSender<ResponseBatch<A::Reply>> },
    /// Requests from a connected client.
    Requests { connection: u64, requests: Vec<ClientRequest<A::Ask>> },
    /// A client has disconnected.
    Disconnected { connection: u64 },
    /// A request from within this program. If the receiver for `reply` is dropped, no response is needed.
    Local { request: A::Ask, reply: oneshot::Sender<A::Reply> },
    /// A callback from within this program that inspects the process.
    Inspect(Box<dyn FnOnce(&P) + Send>),
    /// The disk thread has finished a job.
    DiskJobFinished,
    /// Stops the process once it has handled all earlier inputs.
    Stop,
}

/// Creates a process's mailbox with a capacity of about `capacity` bytes, and returns its writing and reading ends.
#[must_use]
pub fn mailbox<P: Process, A: Answers<P>>(capacity: usize) -> (MailboxSender<P, A>, Inbox<P, A>) {
    let (sender, receiver) = channel();
    let input_added = Arc::new(Notify::new());
    (
        MailboxSender { sender, input_added: Arc::clone(&input_added), usage: Arc::default(), capacity },
        Inbox(receiver, input_added),
    )
}

/// The total size of the inputs that are waiting in the mailbox.
#[derive(Default)]
struct Usage {
    bytes: AtomicUsize,
    /// The number of messages and requests.
    count: AtomicUsize,
}

impl Usage {
    /// Reserves `bytes` for `count` messages or requests, or returns `None` if that would exceed `capacity`.
    fn reserve(self: &Arc<Self>, count: usize, bytes: usize, capacity: usize) -> Option<Reservation> {
        // An empty queue accepts any input, even one that exceeds the capacity.
        let add_if_fits =
            |used_bytes: usize| (used_bytes == 0 || used_bytes + bytes <= capacity).then_some(used_bytes + bytes);
        self.bytes.try_update(Relaxed, Relaxed, add_if_fits).ok()?;
        self.count.fetch_add(count, Relaxed);
        Some(Reservation { usage: Arc::clone(self), bytes, count })
    }
}

/// An input in the mailbox. It counts as waiting until its reservation is dropped.
pub(crate) struct QueuedInput<P: Process, A: Answers<P>> {
    pub(crate) input: Input<P, A>,
    pub(crate) reservation: Reservation,
}

/// An input's share of the mailbox's capacity, which is released on drop.
pub(crate) struct Reservation {
    usage: Arc<Usage>,
    bytes: usize,
    count: usize,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.usage.bytes.fetch_sub(self.bytes, Relaxed);
        self.usage.count.fetch_sub(self.count, Relaxed);
    }
}

/// The writing end of a mailbox. You can clone it and use it from any thread.
pub struct MailboxSender<P: Process, A: Answers<P>> {
    sender: Sender<QueuedInput<P, A>>,
    /// Wakes the reader if it is waiting in `Inbox::next`.
    input_added: Arc<Notify>,
    usage: Arc<Usage>,
    /// The mailbox's capacity in bytes.
    capacity: usize,
}

impl<P: Process, A: Answers<P>> MailboxSender<P, A> {
    /// Queues messages from the node `from`, whose total size is `bytes`. If the mailbox is full, drops them and
    /// returns false.
    pub fn messages(&self, from: NodeId, messages: Vec<P::Message>, bytes: usize) -> bool {
        let count = messages.len();
        self.try_push(count, bytes, self.capacity, || Input::Messages { from, messages })
    }

    /// Queues a request from within this program, whose size is `bytes`. The returned receiver yields the response, or
    /// an error if there won't be one.
    ///
    /// # Errors
    ///
    /// Returns [`AskError::Busy`] if the mailbox has no space for the request.
    pub fn ask(&self, request: A::Ask, bytes: usize) -> Result<oneshot::Receiver<A::Reply>, AskError> {
        let (reply, receiver) = oneshot::channel();
        let is_queued = self.try_push(1, bytes, self.capacity / 2, || Input::Local { request, reply });
        if is_queued { Ok(receiver) } else { Err(AskError::Busy) }
    }

    /// Queues a callback that inspects the process. Returns false if the mailbox has no space for it.
    pub(crate) fn inspect(&self, callback: Box<dyn FnOnce(&P) + Send>) -> bool {
        self.try_push(1, size_of_val(&*callback), self.capacity / 2, || Input::Inspect(callback))
    }

    /// Stops the process once it has handled all earlier inputs.
    pub fn stop(&self) {
        self.force_push(Input::Stop);
    }

    /// Returns the number of messages and requests that are waiting in the mailbox.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.usage.count.load(Relaxed)
    }

    /// Queues a small input that must not be lost, even if the mailbox is full.
    pub(crate) fn force_push(&self, input: Input<P, A>) {
        self.try_push(0, 0, usize::MAX, || input);
    }

    /// Queues an input that holds `count` messages or requests of `bytes` in total, or returns false if it doesn't fit
    /// within `capacity`. If the inbox has been dropped, this discards the input and still returns true.
    fn try_push(&self, count: usize, bytes: usize, capacity: usize, make_input: impl FnOnce() -> Input<P, A>) -> bool {
        // Charge a fixed overhead for each item, so that tiny items can't use much more memory than the capacity.
        let charged_bytes = bytes + count * size_of::<Input<P, A>>();
        let Some(reservation) = self.usage.reserve(count, charged_bytes, capacity) else {
            return false;
        };
        let _ = self.sender.send(QueuedInput { input: make_input(), reservation }); // the process may have stopped
        self.input_added.notify_one();
        true
    }
}

impl<P: Process, A: Answers<P>> Clone for MailboxSender<P, A> {
    fn clone(&self) -> Self {
        let Self { sender, input_added, usage, capacity } = self;
        Self {
            sender: sender.clone(),
            input_added: Arc::clone(input_added),
            usage: Arc::clone(usage),
            capacity: *capacity,
        }
    }
}

/// The part of a [`MailboxSender`] that client connections use. It depends only on the request type `Q` and the
/// response type `R`. The key-value store uses the same two types with every protocol, so all protocols share one copy
/// of the code that serves a client.
pub(crate) trait ClientMailbox<Q, R>: Sync {
    /// Reports a new client, whose responses should go to the `responses` channel.
    fn client_connected(&self, connection: u64, is_operator: bool, responses: mpsc::UnboundedSender<ResponseBatch<R>>);

    /// Moves a connected client's `incoming` requests into the queue. If they don't fit, returns false and leaves
    /// `incoming` unchanged. Operators, like peers, can use the entire capacity.
    fn push_requests(
        &self,
        connection: u64,
        is_operator: bool,
        incoming: &mut Vec<ClientRequest<Q>>,
        bytes: usize,
    ) -> bool;

    /// Reports that a client's connection has closed.
    fn client_disconnected(&self, connection: u64);
}

impl<P: Process<Message: Send>, A: Answers<P>> ClientMailbox<A::Ask, A::Reply> for MailboxSender<P, A> {
    fn client_connected(
        &self,
        connection: u64,
        is_operator: bool,
        responses: mpsc::UnboundedSender<ResponseBatch<A::Reply>>,
    ) {
        self.force_push(Input::Connected { connection, is_operator, responses });
    }

    fn push_requests(
        &self,
        connection: u64,
        is_operator: bool,
        incoming: &mut Vec<ClientRequest<A::Ask>>,
        bytes: usize,
    ) -> bool {
        let capacity = if is_operator { self.capacity } else { self.capacity / 2 };
        let count = incoming.len();
        self.try_push(count, bytes, capacity, || Input::Requests { connection, requests: std::mem::take(incoming) })
    }

    fn client_disconnected(&self, connection: u64) {
        self.force_push(Input::Disconnected { connection });
    }
}

/// The reading end of a mailbox.
pub struct Inbox<P: Process, A: Answers<P>>(pub(crate) Receiver<QueuedInput<P, A>>, Arc<Notify>);

impl<P: Process, A: Answers<P>> Inbox<P, A> {
    /// Waits for the next input without blocking the thread.
    pub(crate) async fn next(&self) -> QueuedInput<P, A> {
        let Self(receiver, input_added) = self;
        loop {
            match receiver.try_recv() {
                Ok(input) => return input,
                Err(_) => input_added.notified().await,
            }
        }
    }
}
