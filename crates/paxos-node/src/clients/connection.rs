//! A client connection for many requests at the same time. Client libraries can be built on it.
//!
//! A caller passes its request to the task of the connection, and gets a future. The task writes all requests that wait
//! with one system call, and passes each answer to its future. So a thousand open requests cost a thousand futures and
//! a few system calls.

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

use super::{batch::Answer, serve::OPEN_REQUESTS};
use crate::{
    Address, ClientError, Fingerprint, Key,
    link::{
        CallerHandshake, Channel, Fields, MAX_VALUE_BYTES, Outbound, Role, Stream, host_part, is_tls_error,
        is_version_rejection, more_useful_error, remembered_host, with_deadlines,
    },
};

/// A connection to one node for many requests at the same time. `Q` is the type of requests, and `O` the type of
/// answers. Clones use the same connection. It is closed when the last clone is dropped, and open requests then fail.
pub struct Connection<Q, O> {
    shared: Arc<Shared>,
    /// When the last clone drops this, the task closes the connection.
    requests: mpsc::UnboundedSender<Asked<O>>,
    kinds: PhantomData<fn(Q)>,
}

/// What the clones of a connection and its task share.
struct Shared {
    node: NodeId,
    fingerprint: Fingerprint,
    /// The ID of the next request.
    next: AtomicU64,
    /// A place for each request that can be open at the same time.
    places: Arc<Semaphore>,
    /// The number of reads that have returned data.
    reads: AtomicU64,
    /// Why the connection has ended, if it has.
    ended: OnceLock<String>,
}

/// An encoded request on its way to the task.
struct Asked<O> {
    id: u64,
    request: Vec<u8>,
    answer: Answering<O>,
}

/// The sender of the answer, and the place of the request.
type Answering<O> = (oneshot::Sender<Result<O, ClientError>>, Place);

/// The place of an open request. The task has one of two clones, and the future the other one. The place is free as
/// soon as one of them is dropped: when the answer arrives, or when the caller stops waiting.
#[derive(Clone)]
struct Place(Arc<Mutex<Option<OwnedSemaphorePermit>>>);

impl Drop for Place {
    fn drop(&mut self) {
        self.0.lock().expect("the lock is never poisoned").take();
    }
}

impl<Q: Serialize, O: DeserializeOwned + Send + 'static> Connection<Q, O> {
    /// Connects to the node of `cluster` at `address`. `key` is the key of the cluster, if it has one. Call this on a
    /// tokio runtime with network and time support. The connection needs this runtime as long as it is open.
    ///
    /// # Errors
    ///
    /// If the node cannot be reached or refuses the connection, if it cannot prove that it has the key, or if the
    /// handshake is not finished by `deadline`. No request was sent then.
    pub async fn connect(
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::connect_to(address, &remembered_host(address), cluster, key, deadline).await
    }

    /// With TLS, the certificate of the node must name `host`.
    async fn connect_to(
        address: SocketAddr,
        host: &str,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let first = Self::attempt(address, host, cluster, key, deadline).await;
        let Err(ClientError::Refused(reason)) = &first else { return first };
        let Some(plain) = Key::plaintext_fallback(key, reason) else { return first };
        match Self::attempt(address, host, cluster, Some(&plain), deadline).await {
            Err(ClientError::Refused(second)) if is_tls_error(&second) => first,
            second => second,
        }
    }

    async fn attempt(
        address: SocketAddr,
        host: &str,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let call = |fields| async move {
            let stream = TcpStream::connect(address).await.map_err(ClientError::Unreachable)?;
            stream.set_nodelay(true)?;
            let stream = Stream::connect(stream, host, key, false).await;
            let mut channel = Channel::new(stream.map_err(|error| ClientError::from_handshake_error(error.into()))?);
            let caller = CallerHandshake::new(cluster, key, Role::Client, fields)?;
            let (node, fields) =
                channel.initiate_handshake(&caller).await.map_err(ClientError::from_handshake_error)?;
            let fingerprint = Fields::fingerprint(fields.as_ref());
            Key::check_binding(key, false, &fingerprint)?;
            Ok(Self::begin(channel, node, fingerprint))
        };
        let connecting = async {
            match call(Some(Fields::default())).await {
                Err(ClientError::Refused(reason)) if is_version_rejection(&reason) => call(None).await,
                connected => connected,
            }
        };
        timeout_at(deadline.into(), connecting).await.map_err(|_| ClientError::TimedOut)?
    }

    /// Connects like [`connect`](Self::connect) to a node with a host name. The name is resolved, and its addresses are
    /// tried in turn until one of them works.
    ///
    /// # Errors
    ///
    /// The same as for [`connect`](Self::connect), and if the name cannot be resolved.
    pub async fn reach(
        address: &Address,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::reach_node(None, address, cluster, key, deadline).await
    }

    /// The same as [`reach`](Self::reach), but an address works only if the `wanted` node answers there. So one name
    /// can have the addresses of several nodes.
    #[doc(hidden)]
    pub async fn reach_node(
        wanted: Option<NodeId>,
        address: &Address,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let (mut failed, text) = (None, address.to_string());
        let host = text.parse().map_or_else(|_| host_part(&text), remembered_host);
        for (address, until) in
            with_deadlines(address.resolve_async(deadline).await.map_err(ClientError::Unreachable)?, deadline)
        {
            let error = match (Self::connect_to(address, &host, cluster, key, until).await, wanted) {
                (Ok(other), Some(wanted)) if other.node() != wanted => {
                    ClientError::Unsent(format!("expected {wanted} at {text}, but found {}", other.node()))
                }
                (Ok(connection), _) => return Ok(connection),
                (Err(error), _) => error,
            };
            failed = Some(more_useful_error(failed, error));
        }
        Err(failed.expect("a host has at least one address"))
    }

    /// Creates a connection after the handshake, and starts its task.
    fn begin(channel: Channel<Stream>, node: NodeId, fingerprint: Fingerprint) -> Self {
        let (places, ended) = (Arc::new(Semaphore::new(IN_FLIGHT)), OnceLock::new());
        let shared =
            Arc::new(Shared { node, fingerprint, next: AtomicU64::new(0), places, reads: AtomicU64::new(0), ended });
        let (requests, asked) = mpsc::unbounded_channel();
        tokio::spawn(Task { shared: Arc::clone(&shared), asked, open: HashMap::new() }.run(channel));
        Self { shared, requests, kinds: PhantomData }
    }

    /// The node at the other end.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.shared.node
    }

    /// Tells the node from others with the same ID and the same name of the cluster.
    #[must_use]
    pub fn fingerprint(&self) -> &Fingerprint {
        &self.shared.fingerprint
    }

    /// Whether the connection is closed, so that no more requests can be sent.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.requests.is_closed()
    }

    /// A number that grows whenever data arrives from the node. If a device on the network has silently dropped the
    /// connection, the operating system only detects this after many minutes. So if a request gets no answer, and this
    /// number has not changed in the meantime, open another connection.
    #[must_use]
    pub fn heard(&self) -> u64 {
        self.shared.reads.load(Relaxed)
    }

    /// Whether `other` is a clone of this connection.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// Sends a request, and returns a future with the answer. The request leaves even if the future is not polled, and
    /// requests leave in the order of the calls. Dropping the future does not cancel the request, but the request then
    /// no longer counts as open.
    ///
    /// There is no deadline: stop waiting when your own deadline has passed.
    ///
    /// # Errors
    ///
    /// See [`ClientError`]. [`ClientError::is_unknown`] returns whether the outcome is unknown. All open requests fail
    /// when the connection is interrupted, or when its runtime ends.
    pub fn ask(&self, request: &Q) -> impl Future<Output = Result<O, ClientError>> + Send + use<Q, O> {
        let asked = self.send(request);
        async move {
            let (answered, _place) = asked?;
            answered.await.unwrap_or_else(|_| Err(lost(io::ErrorKind::ConnectionAborted, NO_RUNTIME)))
        }
    }

    /// Passes a request to the task.
    fn send(&self, request: &Q) -> Result<(Answered<O>, Place), ClientError> {
        let unsent = |why: &dyn ToString| ClientError::Unsent(why.to_string());
        if let Some(why) = self.shared.ended.get() {
            return Err(unsent(why)); // the request was never sent, so it has no effect
        }
        let permit = Arc::clone(&self.shared.places).try_acquire_owned().map_err(|_| ClientError::Busy)?;
        let place = Place(Arc::new(Mutex::new(Some(permit))));
        let id = self.shared.next.fetch_add(1, Relaxed);
        let mut bytes = Vec::with_capacity(encoded_len(&(id, request)).map_err(|error| unsent(&error))?);
        encode(&(id, request), &mut bytes).map_err(|error| unsent(&error))?;
        if MAX_VALUE_BYTES < bytes.len() {
            return Err(unsent(&EncodeError::TooLong));
        }
        let (answer, answered) = oneshot::channel();
        self.requests
            .send(Asked { id, request: bytes, answer: (answer, place.clone()) })
            .map_err(|_| unsent(&NO_RUNTIME))?;
        Ok((answered, place))
    }
}

type Answered<O> = oneshot::Receiver<Result<O, ClientError>>;

impl<Q, O> Clone for Connection<Q, O> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), requests: self.requests.clone(), kinds: PhantomData }
    }
}

/// The task of a connection.
struct Task<O> {
    shared: Arc<Shared>,
    asked: mpsc::UnboundedReceiver<Asked<O>>,
    /// The callers that wait for an answer, by the IDs of their requests.
    open: HashMap<u64, Answering<O>>,
}

impl<O: DeserializeOwned> Task<O> {
    /// Sends requests and receives answers until the connection ends. All open requests fail then.
    async fn run(mut self, channel: Channel<Stream>) {
        let Err(error) = self.serve(channel).await;
        let _ = self.shared.ended.set(error.to_string()); // no other place sets it
        self.asked.close();
        while let Ok(Asked { id, answer, .. }) = self.asked.try_recv() {
            self.open.insert(id, answer);
        }
        for (caller, _) in self.open.into_values() {
            let _ = caller.send(Err(error.duplicate())); // the caller may have stopped waiting
        }
    }

    async fn serve(&mut self, channel: Channel<Stream>) -> Result<Infallible, ClientError> {
        let Channel { mut stream, mut inbound, authenticator: seal, .. } = channel;
        let (mut reader, mut writer) = stream.split();
        let (mut out, mut batch) = (Outbound::new(seal), Vec::new());
        let mut heartbeat = interval_at(tokio::time::Instant::now() + HEARTBEAT, HEARTBEAT);
        loop {
            let mut closing = Ok(());
            inbound.for_each_value(|answer: Answer<O>, _| match answer.result() {
                // The caller may have stopped waiting.
                Ok((id, result)) => drop(self.open.remove(&id).map(|(caller, _)| caller.send(result))),
                Err(error) => closing = Err(error),
            })?;
            closing?;
            select! {
                count = self.asked.recv_many(&mut batch, IN_FLIGHT) => {
                    if count == 0 {
                        return Err(lost(io::ErrorKind::NotConnected, "closed by this client"));
                    }
                    // At most half of these callers still wait.
                    if 2 * IN_FLIGHT < self.open.len() {
                        self.open.retain(|_, (caller, _)| !caller.is_closed());
                    }
                    for Asked { id, request, answer } in batch.drain(..) {
                        out.push_encoded(&request);
                        self.open.insert(id, answer);
                    }
                }
                length = writer.write(out.unwritten()), if 0 < out.unwritten_len() => {
                    out.mark_written(length.map_err(ClientError::Lost)?);
                }
                read = inbound.read_from(&mut reader) => {
                    read?;
                    self.shared.reads.fetch_add(1, Relaxed);
                }
                _ = heartbeat.tick() => out.push_frame(&[]),
            }
        }
    }
}

fn lost(kind: io::ErrorKind, why: &str) -> ClientError {
    ClientError::Lost(io::Error::new(kind, why))
}

const NO_RUNTIME: &str = "the connection's async runtime has shut down";
/// Maximum number of open requests. A node accepts the same number from one client. But the node also counts requests
/// whose caller has stopped waiting, so it can still refuse a request.
const IN_FLIGHT: usize = OPEN_REQUESTS;
/// The time between two heartbeats. A node closes a connection only after a much longer silence.
const HEARTBEAT: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
