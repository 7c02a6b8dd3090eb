//! Passes requests from gRPC calls to the node's *process*, which is its protocol state machine, and brings back the
//! replies. Also checks whether the node has caught up and is ready, and serves compactions and watch streams.
//!
//! Dropping a request's future means that its caller has gone away, so the request is withdrawn from the process.

mod ranges;

use std::{
    future::pending,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, UNIX_EPOCH},
};

use paxos_coordination::{
    Call, Error, Kind, MAX_CALL, Member, Request, Restore, Store, Stream,
    api::{
        CompactionRequest, Done, Empty, Header, LeaseResponse, RangeRequest, ResponseHeader, StatusResponse, Watch,
        WatchRequest,
    },
    decode, withdrawal,
};
use paxos_kv::{Ask, Reply};
use paxos_node::AskError;
use prost::{Message, bytes::Bytes};
use tokio::{
    select,
    time::{Instant, sleep, sleep_until},
};

use crate::{
    shared::{SharedState, Stage},
    status::{Cause, Code, Status},
};

/// A call's handle to the node.
#[derive(Clone)]
pub(crate) struct NodeHandle {
    pub(crate) shared: Arc<SharedState>,
    /// Whether the client would rather get an error than wait for a leader (etcd's `hasleader` header).
    pub(crate) needs_leader: bool,
    /// The ID of the client's connection. Handles that the server creates for itself leave it at 0.
    connection_id: u32,
}

impl NodeHandle {
    pub(crate) const fn new(shared: Arc<SharedState>, needs_leader: bool) -> Self {
        Self { shared, needs_leader, connection_id: 0 }
    }

    /// Creates a handle whose requests fail if there is no leader.
    pub(crate) fn requiring_leader(shared: &Arc<SharedState>) -> Self {
        Self::new(Arc::clone(shared), true)
    }

    /// Creates a handle whose requests wait for a leader.
    pub(crate) fn waiting_for_leader(shared: &Arc<SharedState>) -> Self {
        Self::new(Arc::clone(shared), false)
    }

    /// Associates this handle with a client's connection.
    pub(crate) fn with_connection(self, connection_id: u32) -> Self {
        Self { connection_id, ..self }
    }

    /// Sends a request to the process immediately, and returns a future for its reply.
    pub(crate) fn send(&self, request: Ask) -> impl Future<Output = Result<Reply, Status>> + use<> {
        let receiver = (self.shared.running.ask)(request).map_err(|error| match error {
            AskError::Busy => error_status(Error::TooManyRequests),
            AskError::TooLong | AskError::Unwritable(_) => error_status(Error::TooLarge),
        });
        async { receiver?.await.map_err(|_| Status::from(Cause::Stopped)) }
    }

    /// Sends a call to the process immediately, and returns a future for its decoded response. The response header
    /// doesn't contain the cluster and member IDs until [`fill_header`](Self::fill_header) adds them.
    pub(crate) fn call<T: Message + Default>(&self, call: Call) -> impl Future<Output = Result<T, Status>> + use<T> {
        let request = Request { call: Some(call), ..self.new_request() };
        let reply = self.withdraw_on_drop(request.id, self.send(request.ask()));
        async { decode(&reply.await?).map_err(error_status) }
    }

    /// Wraps `reply` in a future that withdraws the request with this ID if it is dropped before the reply arrives.
    fn withdraw_on_drop<F: Future>(&self, id: u64, reply: F) -> impl Future<Output = F::Output> + use<F> {
        let guard = WithdrawGuard { node: Some(self.clone()), request_id: id };
        async move {
            let reply = reply.await;
            guard.disarm();
            reply
        }
    }

    /// Notifies the process that nobody is waiting for the request with this ID any more.
    pub(crate) fn withdraw(&self, id: u64) {
        self.send_in_background(withdrawal(id));
    }

    /// Waits until the process has received all earlier requests. Returns immediately if it is too busy to accept
    /// another one.
    pub(crate) async fn flush(&self) {
        let _ = self.send(withdrawal(self.next_request_id())).await; // a no-op, because no request has this ID
    }

    /// Sends a request immediately without waiting for the reply. A separate task retries it while the node is busy.
    fn send_in_background(&self, request: Ask) {
        // If there is no runtime, the node has stopped.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(self.send_with_retry::<Empty>(request));
        }
    }

    /// Like [`call`](Self::call), but takes a client's encoded message and leaves decoding it to the process.
    pub(crate) async fn forward<T: Message + Default>(&self, kind: Kind, message: &[u8]) -> Result<T, Status> {
        if message.len() > MAX_CALL {
            return Err(error_status(Error::TooLarge));
        }

        let request = self.new_request();
        let reply = self.withdraw_on_drop(request.id, self.send(request.ask_with(kind, message))).await?;
        decode(&reply).map_err(error_status)
    }

    /// Adds the cluster ID and this member's ID to a response header.
    pub(crate) fn fill_header(&self, header: &mut Header) {
        let cluster_id = self.shared.cluster_id;
        let member_id = self.shared.running.id.0.into();
        *header = Some(ResponseHeader { cluster_id, member_id, ..header.take().unwrap_or_default() });
    }

    pub(crate) async fn status(&self) -> Result<StatusResponse, Status> {
        self.call(Call::Status(Empty {})).await
    }

    /// Like [`call`](Self::call), but retries while the node is busy. Streams need this, because clients don't reopen a
    /// stream after a "too many requests" error.
    pub(crate) fn call_with_retry<T: Message + Default>(
        &self,
        call: Call,
    ) -> impl Future<Output = Result<T, Status>> + use<T> {
        self.send_with_retry(Request { call: Some(call), ..self.new_request() }.ask())
    }

    /// Forwards a client's encoded lease renewal, retrying like [`call_with_retry`](Self::call_with_retry).
    pub(crate) fn renew_lease(&self, message: &[u8]) -> impl Future<Output = Result<LeaseResponse, Status>> + use<> {
        let request = self.new_request();
        self.withdraw_on_drop(request.id, self.send_with_retry(request.ask_with(Kind::KeepAlive, message)))
    }

    /// Sends a request immediately, and retries it while the node is busy.
    pub(crate) fn send_with_retry<T: Message + Default>(
        &self,
        request: Ask,
    ) -> impl Future<Output = Result<T, Status>> + use<T> {
        let node = self.clone();
        let mut attempt = self.send(request.clone());
        let mut sent_at = Instant::now();

        async move {
            for _ in 0..MAX_POLLS {
                match attempt.await.and_then(|reply| decode(&reply).map_err(error_status)) {
                    Err(failure) if failure.code() == Code::ResourceExhausted => {
                        // The delay counts from when the attempt was sent, so that requests that were rejected together
                        // don't wait one after another.
                        sleep_until(sent_at + POLL_INTERVAL).await;
                    }
                    result => return result,
                }
                attempt = node.send(request.clone());
                sent_at = Instant::now();
            }
            Err(error_status(Error::TimedOut))
        }
    }

    /// Performs a linearizable read, which waits until this node has applied every write that was acknowledged before
    /// now.
    pub(crate) async fn catch_up(&self) -> Result<(), Status> {
        let read = RangeRequest { key: Bytes::from_static(&[0]), count_only: true, ..Default::default() };
        match self.call_with_retry::<Done>(Call::Range(read.clone())).await {
            // A store that is being restored is closed to clients, and also reports this error.
            Err(failure) if failure.is_error(Error::NoLeader) => {
                Box::pin(self.finish_restore()).await?;
                self.call_with_retry(Call::Range(read)).await?
            }
            result => result?,
        };

        self.shared.has_caught_up.store(true, Relaxed);
        Ok(())
    }

    /// Opens a store that was restored offline, before the nodes started. Fails while a backup is still being loaded.
    async fn finish_restore(&self) -> Result<(), Status> {
        match self.status().await?.errors.last().map(String::as_str) {
            Some(Restore::STARTING) => {
                let command = Restore::PREPARED.end(UNIX_EPOCH.elapsed().unwrap_or_default());
                self.shared.running.client.execute(command).await.map(drop).map_err(|_| error_status(Error::TimedOut))
            }
            Some(Restore::LOADING) => Err(Cause::Restoring.into()),
            _ => Ok(()),
        }
    }

    /// Returns whether this node has caught up at least once since it started.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.shared.has_caught_up.load(Relaxed)
    }

    /// Catches up unless the node has already done so. A node that has just started can be far behind, and a new watch
    /// would then report old changes.
    pub(crate) async fn catch_up_once(&self) -> Result<(), Status> {
        if self.has_caught_up() { Ok(()) } else { Box::pin(self.catch_up()).await }
    }

    /// Returns whether the node can serve this range request from its own data without catching up first. The request
    /// must be serializable, and the node must be past its startup and have some data.
    pub(crate) async fn can_read_locally(&self, encoded_request: &Bytes) -> bool {
        self.shared.stage() > Stage::Starting
            && decode_request::<RangeRequest>(encoded_request.clone()).is_ok_and(|range| range.serializable)
            && self.status().await.is_ok_and(|status| status.raft_applied_index > 0)
    }

    /// Waits until a stream has to end, because the node is stopping or isn't ready for a client that needs a leader.
    pub(crate) async fn wait_for_interruption(&self) -> Status {
        select! {
            () = self.shared.wait_for_stage(Stage::Draining) => Cause::Stopped.into(),
            status = self.wait_until_unready() => status,
        }
    }

    /// Fails if the client needs a leader and the node isn't ready. The error is always `NoLeader`, because it is the
    /// only one that makes clients switch to another node.
    pub(crate) fn check_ready(&self) -> Result<(), Status> {
        if self.needs_leader && self.shared.obstacle().is_some() { Err(error_status(Error::NoLeader)) } else { Ok(()) }
    }

    /// Waits until [`check_ready`](Self::check_ready) would fail, and returns its error.
    pub(crate) async fn wait_until_unready(&self) -> Status {
        if !self.needs_leader {
            return pending().await;
        }
        self.shared.unready_signal.notified().await;
        error_status(Error::NoLeader)
    }

    /// Compacts the history. If the request is `physical`, also waits until the memory has been freed.
    pub(crate) async fn compact(&self, request: CompactionRequest) -> Result<Done, Status> {
        let response = self.call(Call::Compact(request.clone())).await?;
        if request.physical {
            self.wait_until_freed(request.revision).await?;
        }
        Ok(response)
    }

    /// Serves `Defragment`. The store frees memory on its own after a compaction, so this only waits for that to
    /// finish, which ensures that the next write can use the space.
    pub(crate) async fn defragment(&self) -> Result<(), Status> {
        let catch_up_result = Self::requiring_leader(&self.shared).catch_up().await;
        let compacted_revision = self.shared.running.look(|member: &Member| member.store().compacted()).await;
        let compacted_revision = compacted_revision.ok_or_else(|| error_status(Error::TooManyRequests))?;

        match catch_up_result {
            // As in etcd, the call doesn't need a leader, unless there is still memory to free.
            Err(failure) if failure.is_error(Error::NoLeader) && self.status().await?.freed >= compacted_revision => {
                Ok(())
            }
            Err(failure) => Err(failure),
            Ok(()) => self.wait_until_freed(compacted_revision).await,
        }
    }

    /// Waits until the store has freed the memory of the changes before `revision`.
    async fn wait_until_freed(&self, revision: i64) -> Result<(), Status> {
        for _ in 0..MAX_POLLS {
            if self.status().await?.freed >= revision {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(error_status(Error::TimedOut))
    }

    /// Opens a watch stream in the process. The upper half of its ID is the connection's ID.
    pub(crate) async fn open_watch_stream(&self) -> Result<WatchStream, Status> {
        let stream_number = self.shared.next_stream_id.fetch_add(1, Relaxed);
        let id = u64::from(self.connection_id) << 32 | u64::from(stream_number);

        let stream = WatchStream { node: self.clone(), id };
        stream.send(None).await?;
        Ok(stream)
    }

    /// Creates a request with a fresh ID, for the caller to fill in its call.
    pub(crate) fn new_request(&self) -> Request {
        Request { call: None, id: self.next_request_id(), needs_leader: self.needs_leader }
    }

    fn next_request_id(&self) -> u64 {
        self.shared.next_request_id.fetch_add(1, Relaxed)
    }
}

/// Withdraws a request when dropped, unless it has been disarmed because the reply arrived.
struct WithdrawGuard {
    /// `None` once the guard is disarmed.
    node: Option<NodeHandle>,
    request_id: u64,
}

impl WithdrawGuard {
    fn disarm(mut self) {
        self.node = None;
    }
}

impl Drop for WithdrawGuard {
    fn drop(&mut self) {
        if let Some(node) = &self.node {
            node.withdraw(self.request_id);
        }
    }
}

/// A watch stream in the process. Dropping it cancels all of its watches.
pub(crate) struct WatchStream {
    pub(crate) node: NodeHandle,
    id: u64,
}

impl WatchStream {
    /// Sends a watch request on this stream. `None` only opens the stream.
    pub(crate) async fn send(&self, request: Option<Watch>) -> Result<(), Status> {
        let call = Call::Watch(Stream { stream: self.id, request: Some(WatchRequest { request }) });
        self.node.call_with_retry::<Empty>(call).await.map(drop)
    }

    /// Waits for the next responses, which are encoded as [`paxos_coordination::Events`]. They are lost if the future
    /// is dropped.
    pub(crate) fn next_responses<T: Message + Default>(&self) -> impl Future<Output = Result<T, Status>> + use<T> {
        self.node.call_with_retry(Call::Poll(Stream { stream: self.id, request: None }))
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        let close = Call::Close(Stream { stream: self.id, request: None });
        self.node.send_in_background(Request::new(self.node.next_request_id(), close).ask());
    }
}

/// Decodes a client's request, after checking its size.
pub(crate) fn decode_request<T: Message + Default>(bytes: Bytes) -> Result<T, Status> {
    if bytes.len() > MAX_CALL {
        return Err(error_status(Error::TooLarge));
    }
    T::decode(bytes).map_err(|error| Status::invalid_argument(format!("cannot decode the request: {error}")))
}

/// Executes a read-only call on a copy of the store.
pub(crate) fn read_from_store<T: Message + Default>(store: &Store, call: &Call) -> Result<T, Status> {
    let response = Bytes::from(store.read(call).map_err(error_status)?);
    T::decode(response).map_err(|_| error_status(Error::Unreadable))
}

/// Converts an error of the coordination service to a gRPC status.
pub(crate) fn error_status(error: Error) -> Status {
    Cause::Rejected(error).into()
}

/// The interval at which the node is polled, or a request is retried.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The number of polls before giving up. Together they take one minute.
const MAX_POLLS: usize = 3_000;
