//! An asynchronous client connection that can have many requests in flight. Client libraries can be built on it.
//!
//! A caller hands its request to the connection's background task and gets a future back. The task writes all queued
//! requests with one system call and routes each response to its future, so a thousand outstanding requests cost a
//! thousand futures but only a few system calls.

use std::{
    collections::HashMap,
    convert::Infallible,
    io,
    marker::PhantomData,
    net::SocketAddr,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use paxos_codec::{EncodeError, encode, encoded_len};
use paxos_process::NodeId;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::AsyncWriteExt,
    net::TcpStream,
    select,
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::{interval_at, timeout_at},
};

use super::{batch::Answer, serve::MAX_CLIENT_REQUESTS};
use crate::{
    Address, ClientError, Fingerprint, Key,
    link::{
        CallerHandshake, Channel, Fields, MAX_VALUE_BYTES, Outbound, Role, Stream, host_part, is_tls_error,
        more_useful_error, remembered_host, with_deadlines,
    },
};

/// An asynchronous connection to one node that can have many requests in flight. `Q` is the request type and `O` is the
/// response type.
///
/// Clones share the same connection. Dropping the last clone closes it and fails all outstanding requests.
pub struct Connection<Q, O> {
    shared: Arc<SharedState>,
    /// The queue to the background task, which closes the connection once all clones have dropped this sender.
    requests: mpsc::UnboundedSender<QueuedRequest<O>>,
    marker: PhantomData<fn(Q)>,
}

/// The state shared by a connection's clones and its background task.
struct SharedState {
    node: NodeId,
    fingerprint: Fingerprint,
    next_id: AtomicU64,
    /// One permit for each request that may be in flight.
    permits: Arc<Semaphore>,
    /// The number of socket reads that have returned data.
    read_count: AtomicU64,
    /// Set when the connection closes.
    close_reason: OnceLock<String>,
}

/// An encoded request that is queued for the background task.
struct QueuedRequest<O> {
    id: u64,
    bytes: Vec<u8>,
    responder: Responder<O>,
}

/// Where a request's result goes.
struct Responder<O> {
    /// Delivers the result to the caller's future.
    sender: oneshot::Sender<Result<O, ClientError>>,
    permit: RequestPermit,
}

/// The permit that counts a request as in flight. The background task holds one clone and the caller's future holds the
/// other. Dropping either clone releases the permit, which happens when the response arrives or the caller stops
/// waiting.
#[derive(Clone)]
struct RequestPermit(Arc<Mutex<Option<OwnedSemaphorePermit>>>);

impl Drop for RequestPermit {
    fn drop(&mut self) {
        self.0.lock().expect("the lock is never poisoned").take();
    }
}

impl<Q: Serialize, O: DeserializeOwned + Send + 'static> Connection<Q, O> {
    /// Connects to the node of `cluster` at `address`. `key` is the cluster key, if there is one.
    ///
    /// Call this on a tokio runtime with I/O and timers enabled. The connection needs that runtime for as long as it is
    /// open.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable, rejects the connection or cannot prove that it holds the key, or if the
    /// handshake doesn't finish by `deadline`. In all these cases, no request has been sent.
    pub async fn connect(
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::connect_to_host(address, &remembered_host(address), cluster, key, deadline).await
    }

    /// Connects to `address`, falling back to plaintext if TLS fails and `key` allows that. With TLS, the node's
    /// certificate must name `host`.
    async fn connect_to_host(
        address: SocketAddr,
        host: &str,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let first_result = Self::try_connect(address, host, cluster, key, deadline).await;
        let Err(ClientError::Refused(reason)) = &first_result else { return first_result };
        let Some(plaintext_key) = Key::plaintext_fallback(key, reason) else { return first_result };
        match Self::try_connect(address, host, cluster, Some(&plaintext_key), deadline).await {
            // If the node insists on TLS, the first failure is the one to report.
            Err(ClientError::Refused(second_reason)) if is_tls_error(&second_reason) => first_result,
            second_result => second_result,
        }
    }

    /// Opens a connection and performs the handshake.
    async fn try_connect(
        address: SocketAddr,
        host: &str,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let connecting = async move {
            let stream = TcpStream::connect(address).await.map_err(ClientError::Unreachable)?;
            stream.set_nodelay(true)?;
            let is_peer = false;
            let stream = Stream::connect(stream, host, key, is_peer).await;
            let mut channel = Channel::new(stream.map_err(|error| ClientError::from_handshake_error(error.into()))?);

            let caller = CallerHandshake::new(cluster, key, Role::Client, Fields::default())?;
            let (node, fields) =
                channel.initiate_handshake(&caller).await.map_err(ClientError::from_handshake_error)?;
            let fingerprint = fields.fingerprint();
            let is_operator = false;
            Key::check_binding(key, is_operator, &fingerprint)?;
            Ok(Self::start(channel, node, fingerprint))
        };

        timeout_at(deadline.into(), connecting).await.map_err(|_| ClientError::TimedOut)?
    }

    /// Like [`connect`](Self::connect), but accepts a host name. Resolves the name and tries its addresses in turn
    /// until one of them works. Skips any address at which a node other than `expected_node` responds, which allows one
    /// name to resolve to the addresses of several nodes.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`connect`](Self::connect), and if the name cannot be resolved.
    pub async fn reach_node(
        expected_node: Option<NodeId>,
        address: &Address,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let mut best_error = None;
        let address_text = address.to_string();
        // The name that the certificate must cover. For an IP address, use the name that it was resolved from, if any.
        let host = address_text.parse().map_or_else(|_| host_part(&address_text), remembered_host);

        let socket_addresses = address.resolve_async(deadline).await.map_err(ClientError::Unreachable)?;
        for (socket_address, attempt_deadline) in with_deadlines(socket_addresses, deadline) {
            let result = Self::connect_to_host(socket_address, &host, cluster, key, attempt_deadline).await;
            let error = match (result, expected_node) {
                (Ok(connection), Some(expected)) if connection.node() != expected => ClientError::Unsent(format!(
                    "expected {expected} at {address_text}, but found {}",
                    connection.node()
                )),
                (Ok(connection), _) => return Ok(connection),
                (Err(error), _) => error,
            };
            best_error = Some(more_useful_error(best_error, error));
        }
        Err(best_error.expect("a host has at least one address"))
    }

    /// Starts the background task for a channel that has finished its handshake, and returns the connection.
    fn start(channel: Channel<Stream>, node: NodeId, fingerprint: Fingerprint) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        let close_reason = OnceLock::new();
        let shared = Arc::new(SharedState {
            node,
            fingerprint,
            next_id: AtomicU64::new(0),
            permits,
            read_count: AtomicU64::new(0),
            close_reason,
        });

        let (requests, queue) = mpsc::unbounded_channel();
        tokio::spawn(ConnectionTask { shared: Arc::clone(&shared), queue, in_flight: HashMap::new() }.run(channel));
        Self { shared, requests, marker: PhantomData }
    }

    /// Returns the ID of the node at the other end.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.shared.node
    }

    /// Returns the node's fingerprint, which distinguishes it from other nodes with the same ID and cluster name.
    #[must_use]
    pub fn fingerprint(&self) -> &Fingerprint {
        &self.shared.fingerprint
    }

    /// Returns whether the connection is closed, in which case no more requests can be sent.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.requests.is_closed()
    }

    /// Returns a counter that increases whenever data arrives from the node.
    ///
    /// Use it to detect a dead connection. If a network device silently drops the connection, the operating system
    /// takes many minutes to notice. If a request gets no response and this counter hasn't changed in the meantime,
    /// open a new connection.
    #[must_use]
    pub fn heard(&self) -> u64 {
        self.shared.read_count.load(Relaxed)
    }

    /// Returns whether `other` is a clone of this connection.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// Sends a request and returns a future that resolves to the response.
    ///
    /// Requests are sent in the order of the calls, even if their futures are never polled. Dropping the future doesn't
    /// cancel the request, but the request then no longer counts as in flight.
    ///
    /// There is no built-in timeout, so stop waiting when your own deadline has passed.
    ///
    /// # Errors
    ///
    /// See [`ClientError`]. Use [`ClientError::is_unknown`] to find out whether the request may have been executed. All
    /// outstanding requests fail when the connection breaks or its runtime shuts down.
    pub fn ask(&self, request: &Q) -> impl Future<Output = Result<O, ClientError>> + Send + use<Q, O> {
        let queued = self.enqueue(request);
        async move {
            let (receiver, _permit) = queued?;
            receiver.await.unwrap_or_else(|_| Err(connection_lost(io::ErrorKind::ConnectionAborted, NO_RUNTIME_ERROR)))
        }
    }

    /// Encodes a request and queues it for the background task.
    fn enqueue(&self, request: &Q) -> Result<(ResultReceiver<O>, RequestPermit), ClientError> {
        let unsent_error = |reason: &dyn ToString| ClientError::Unsent(reason.to_string());
        if let Some(reason) = self.shared.close_reason.get() {
            return Err(unsent_error(reason)); // the request was never sent, so it has no effect
        }

        let permit = Arc::clone(&self.shared.permits).try_acquire_owned().map_err(|_| ClientError::Busy)?;
        let permit = RequestPermit(Arc::new(Mutex::new(Some(permit))));

        let id = self.shared.next_id.fetch_add(1, Relaxed);
        let mut bytes = Vec::with_capacity(encoded_len(&(id, request)).map_err(|error| unsent_error(&error))?);
        encode(&(id, request), &mut bytes).map_err(|error| unsent_error(&error))?;
        if bytes.len() > MAX_VALUE_BYTES {
            return Err(unsent_error(&EncodeError::TooLong));
        }

        let (sender, receiver) = oneshot::channel();
        self.requests
            .send(QueuedRequest { id, bytes, responder: Responder { sender, permit: permit.clone() } })
            .map_err(|_| unsent_error(&NO_RUNTIME_ERROR))?;
        Ok((receiver, permit))
    }
}

type ResultReceiver<O> = oneshot::Receiver<Result<O, ClientError>>;

impl<Q, O> Clone for Connection<Q, O> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), requests: self.requests.clone(), marker: PhantomData }
    }
}

/// The background task that performs a connection's I/O.
struct ConnectionTask<O> {
    shared: Arc<SharedState>,
    queue: mpsc::UnboundedReceiver<QueuedRequest<O>>,
    /// The requests that are awaiting a response, by ID.
    in_flight: HashMap<u64, Responder<O>>,
}

impl<O: DeserializeOwned> ConnectionTask<O> {
    /// Sends requests and receives responses until the connection closes, and then fails all outstanding requests.
    async fn run(mut self, channel: Channel<Stream>) {
        let Err(error) = self.run_until_error(channel).await;
        let _ = self.shared.close_reason.set(error.to_string()); // nothing else sets it

        // Fail the requests that are still queued too.
        self.queue.close();
        while let Ok(QueuedRequest { id, responder, .. }) = self.queue.try_recv() {
            self.in_flight.insert(id, responder);
        }

        for Responder { sender, .. } in self.in_flight.into_values() {
            let _ = sender.send(Err(error.duplicate())); // the caller may have stopped waiting
        }
    }

    /// The I/O loop, which sends requests and heartbeats and dispatches responses. It returns only with an error.
    async fn run_until_error(&mut self, channel: Channel<Stream>) -> Result<Infallible, ClientError> {
        let Channel { mut stream, mut inbound, authenticator, .. } = channel;
        let (mut reader, mut writer) = stream.split();
        let mut outbound = Outbound::new(authenticator);
        let mut new_requests = Vec::new();
        let mut heartbeat = interval_at(tokio::time::Instant::now() + HEARTBEAT_INTERVAL, HEARTBEAT_INTERVAL);

        loop {
            // Dispatch the responses that have arrived. An outer error means that the node is closing the connection.
            let mut connection_status = Ok(());
            inbound.for_each_value(|response: Answer<O>, _| match response.into_result() {
                Ok((id, result)) => {
                    if let Some(Responder { sender, permit: _permit }) = self.in_flight.remove(&id) {
                        let _ = sender.send(result); // the caller may have stopped waiting
                    }
                }
                Err(error) => connection_status = Err(error),
            })?;
            connection_status?;

            select! {
                count = self.queue.recv_many(&mut new_requests, MAX_IN_FLIGHT) => {
                    // No requests means that the last clone of the connection has been dropped.
                    if count == 0 {
                        return Err(connection_lost(io::ErrorKind::NotConnected, "closed by this client"));
                    }
                    // Discard abandoned requests. At this size, at most half of the callers are still waiting.
                    if self.in_flight.len() > 2 * MAX_IN_FLIGHT {
                        self.in_flight.retain(|_, responder| !responder.sender.is_closed());
                    }
                    for QueuedRequest { id, bytes, responder } in new_requests.drain(..) {
                        outbound.push_encoded(&bytes);
                        self.in_flight.insert(id, responder);
                    }
                }
                length = writer.write(outbound.unwritten()), if outbound.unwritten_len() > 0 => {
                    outbound.mark_written(length.map_err(ClientError::Lost)?);
                }
                read = inbound.read_from(&mut reader) => {
                    read?;
                    self.shared.read_count.fetch_add(1, Relaxed);
                }
                _ = heartbeat.tick() => outbound.push_frame(&[]),
            }
        }
    }
}

fn connection_lost(kind: io::ErrorKind, reason: &str) -> ClientError {
    ClientError::Lost(io::Error::new(kind, reason))
}

const NO_RUNTIME_ERROR: &str = "the connection's async runtime has shut down";
/// The maximum number of requests in flight, which matches the node's limit for one client. The node can still reject a
/// request as busy, because it also counts those whose callers have stopped waiting.
const MAX_IN_FLIGHT: usize = MAX_CLIENT_REQUESTS;
/// How often the client sends a heartbeat. The node's idle timeout is much longer.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
