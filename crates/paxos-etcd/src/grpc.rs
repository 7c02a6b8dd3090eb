//! Serves a single gRPC call on an HTTP/2 stream, including its deadline, cancellation and flow control. Messages are
//! handled as raw bytes here, and only `routes.rs` knows their types, so the project doesn't need generated code.
//!
//! Most calls end up as a request to the node's *process*, which is its protocol state machine.

use std::{
    future::{pending, poll_fn},
    pin::pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use h2::{Reason, RecvStream, SendStream, server::SendResponse};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, Uri, header::CONTENT_TYPE};
use paxos_coordination::Error;
use prost::bytes::Bytes;
use tokio::{
    select,
    sync::mpsc,
    time::{Instant, sleep_until},
};

use crate::{
    limits::{BYTES_PER_PERMIT, CALL_OVERHEAD_BYTES, ConnectionAccount, PERMITS_PER_CONNECTION, throttle_teardown},
    methods::{self, CallKind, METHODS},
    metrics::Monitor,
    node::NodeHandle,
    requests::{Encoding, RequestReader},
    responses::{ResponseSender, UnsentBytes},
    routes,
    status::{Cause, Code, Status},
};

/// The state of one call in progress.
struct Call {
    monitor: Arc<Monitor>,
    /// The memory and permits that the call's connection uses.
    account: Arc<ConnectionAccount>,
    node: NodeHandle,
    uri: Uri,
    requests: RequestReader,
    deadline: Option<Instant>,
}

/// Returns whether a request is a gRPC call. Other requests must not be treated as calls, because gRPC reports errors
/// with HTTP status 200, which a client that sends JSON would mistake for success.
pub(crate) fn is_grpc_call(request: &Request<RecvStream>) -> bool {
    request.method() == Method::POST
        && request.headers().get(CONTENT_TYPE).is_none_or(|value| value.as_bytes().starts_with(b"application/grpc"))
}

/// Spawns a task that serves a call.
pub(crate) fn spawn_call(
    monitor: &Arc<Monitor>,
    account: &Arc<ConnectionAccount>,
    request: Request<RecvStream>,
    head: SendResponse<Bytes>,
) {
    let (http::request::Parts { uri, headers, .. }, body) = request.into_parts();
    let needs_leader = headers.get(const { HeaderName::from_static("hasleader") }).is_some_and(|value| value == "true");
    let node = NodeHandle::new(Arc::clone(&monitor.shared), needs_leader).with_connection(account.connection_id);

    let method_index = methods::index_of(uri.path());
    let encoding = Encoding::from_header(headers.get(const { HeaderName::from_static("grpc-encoding") }));
    let requests = RequestReader::new(body, encoding, account.charge(CALL_OVERHEAD_BYTES + uri.path().len()));
    let (_, kind) = METHODS[method_index];
    let deadline = parse_timeout(&headers).and_then(|timeout| Instant::now().checked_add(timeout));
    let call = Call { monitor: Arc::clone(monitor), account: Arc::clone(account), node, uri, requests, deadline };

    monitor.record_started(method_index);
    tokio::spawn(async move {
        let mut responder = Responder { head, body: None };
        let result = {
            let mut serve = pin!(async {
                call.account.check_memory()?;
                responder.check_not_cancelled()?;
                call.check_not_suspended()?;
                match kind {
                    CallKind::ShortUnary => call.serve_short(&mut responder).await,
                    _ if routes::is_endless(call.uri.path()) => {
                        Box::pin(call.serve_endless(kind, &mut responder)).await
                    }
                    _ => Box::pin(call.serve_long(kind, &mut responder)).await,
                }
            });
            // Buffer the frames that have arrived every time the task wakes, whatever the call is waiting for.
            let result = poll_fn(|cx| {
                call.requests.buffer_frames(cx)?;
                serve.as_mut().poll(cx)
            })
            .await;
            if kind == CallKind::BidiStreaming {
                throttle_teardown().await;
            }
            result
        };

        let status = result.err().unwrap_or(Status::OK);
        if let Some(cause) = status.cause() {
            call.node.shared.record_failure(cause);
        }
        call.monitor.record_handled(method_index, status.code());
        let _ = responder.finish(&status); // the client may have disconnected
    });
}

impl Call {
    /// Serves a unary call that the process responds to promptly.
    async fn serve_short(&self, responder: &mut Responder) -> Result<(), Status> {
        let request = self.unless_aborted(responder, self.requests.single_message()).await?;
        let response = self.execute(&request, responder).await.inspect_err(|status| {
            let is_outcome_unknown =
                matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Canceled);
            if is_outcome_unknown && routes::is_write(self.uri.path(), request.clone()) {
                self.monitor.failed_writes.fetch_add(1, Relaxed);
            }
        })?;

        // A large read can still be rejected for lack of memory, but the client of a write must learn its outcome.
        if response.len() > CALL_OVERHEAD_BYTES && self.uri.path() == routes::RANGE_PATH {
            self.account.check_memory()?;
        }
        Ok(responder.send(UnsentBytes::grpc_message(&self.account, &response))?)
    }

    /// Waits for permits and for the node to catch up, and then executes a short call.
    ///
    /// The permits limit how many calls one connection has in the process. The call holds them until the process has
    /// responded or has seen the request's withdrawal. Otherwise, a client that keeps cancelling its calls could flood
    /// the process.
    async fn execute(&self, request: &Bytes, responder: &mut Responder) -> Result<Bytes, Status> {
        let admission = async {
            let permit_count = (1 + request.len() / BYTES_PER_PERMIT).min(PERMITS_PER_CONNECTION) as u32;
            let permits = self.account.permits.acquire_many(permit_count).await.expect("the semaphore is never closed");

            // A serializable read may be served from local data before the node has caught up.
            let is_range_before_catch_up = !self.node.has_caught_up() && self.uri.path() == routes::RANGE_PATH;
            if !(is_range_before_catch_up && Box::pin(self.node.can_read_locally(request)).await) {
                self.wait_until_caught_up().await?;
            }
            Ok(permits)
        };
        let _permits = self.unless_aborted(responder, admission).await?;

        let result = select! {
            biased;
            status = responder.wait_for_cancellation() => Err(status),
            status = self.wait_for_deadline() => Err(status),
            status = self.abort_read_when_unready(request) => Err(status),
            response = Box::pin(routes::serve_unary(&self.node, self.uri.path(), request.clone(), self.deadline)) => {
                Ok(response)
            }
        };

        // Aborting the call has withdrawn its request. Keep the permits until the process has seen the withdrawal.
        if result.is_err() {
            self.node.flush().await;
        }

        // The response may have come from a diverged state. The call has been executed, so its outcome is unknown.
        self.check_not_suspended().map_err(|_| Cause::Rejected(Error::TimedOut))?;
        result.flatten()
    }

    /// Waits for `work`, unless the client cancels the call or the deadline passes first.
    async fn unless_aborted<T>(
        &self,
        responder: &mut Responder,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        select! {
            biased;
            result = work => result,
            status = responder.wait_for_cancellation() => Err(status),
            status = self.wait_for_deadline() => Err(status),
        }
    }

    /// Serves a stream that has no natural end, until the node stops or can no longer serve this client.
    async fn serve_endless(&self, kind: CallKind, responder: &mut Responder) -> Result<(), Status> {
        select! {
            biased;
            status = self.node.wait_for_interruption() => Err(status),
            result = self.serve_long(kind, responder) => result,
        }
    }

    /// Serves a streaming call, or a unary call that may wait for a long time. One future produces the responses while
    /// another sends them, with a bounded channel in between.
    async fn serve_long(&self, kind: CallKind, responder: &mut Responder) -> Result<(), Status> {
        self.unless_aborted(responder, self.wait_until_caught_up()).await?;
        if kind != CallKind::LongUnary {
            responder.open_body()?; // some clients wait for the response headers before sending their first request
        }

        let (sender, mut receiver) = mpsc::channel(MAX_BUFFERED_RESPONSES);
        let produce_all = async {
            let responses = ResponseSender { channel: sender, account: Arc::clone(&self.account) };
            let path = self.uri.path();

            // The last item in the channel is a unary call's result, or the error that ended a stream.
            let last_item = if kind == CallKind::LongUnary {
                let respond = |request| Box::pin(routes::serve_unary(&self.node, path, request, self.deadline));
                Some(async { respond(self.requests.single_message().await?).await }.await)
            } else {
                routes::serve_stream(&self.node, &self.monitor, path, &self.requests, &responses).await.err().map(Err)
            };
            if let Some(last_item) = last_item {
                let last_item = last_item.map(|response| UnsentBytes::grpc_message(&self.account, &response));
                let _ = responses.channel.send(last_item).await; // the receiver outlives this future
            }

            // Closing the channel lets `send_all` end the call once it has sent everything.
            drop(responses);
            pending().await
        };

        let send_all = async {
            loop {
                let response = select! {
                    biased;
                    response = receiver.recv() => response.transpose()?,
                    status = responder.wait_for_cancellation() => return Err(status),
                };
                let Some(response) = response else { return Ok(()) };
                responder.wait_for_capacity().await?;
                self.check_not_suspended()?;
                responder.send(response)?;
            }
        };

        select! {
            biased;
            result = send_all => result,
            status = self.wait_for_deadline() => Err(status),
            status = self.wait_until_suspended() => Err(status),
            never = produce_all => never,
        }
    }

    /// Waits until the node has caught up for the first time since it started, unless this call doesn't need that.
    async fn wait_until_caught_up(&self) -> Result<(), Status> {
        if routes::SERVED_BEFORE_CATCH_UP.contains(&self.uri.path()) {
            return Ok(());
        }

        self.node.check_ready()?;
        select! {
            biased;
            result = self.node.catch_up_once() => result,
            status = self.node.wait_until_unready() => Err(status),
        }
    }

    /// Fails if the node's state has diverged and this call depends on it. As in [`NodeHandle::check_ready`], a client
    /// that needs a leader gets the error that makes it switch to another node.
    fn check_not_suspended(&self) -> Result<(), Status> {
        if !self.node.shared.running.is_suspended() || routes::is_served_while_suspended(self.uri.path()) {
            return Ok(());
        }

        let cause = if self.node.needs_leader { Cause::Rejected(Error::NoLeader) } else { Cause::Diverged };
        Err(cause.into())
    }

    /// Waits until [`check_not_suspended`](Self::check_not_suspended) fails, and returns its error.
    async fn wait_until_suspended(&self) -> Status {
        loop {
            self.node.shared.suspended_signal.notified().await;
            if let Err(status) = self.check_not_suspended() {
                return status;
            }
        }
    }

    /// Aborts a read whose client needs a leader, by returning an error once the node is no longer ready. It never
    /// returns for other calls. In particular, a write may still be executed and must wait for its outcome.
    async fn abort_read_when_unready(&self, request: &Bytes) -> Status {
        let status = self.node.wait_until_unready().await;
        if !routes::is_read(self.uri.path(), request.clone()) {
            return pending().await;
        }
        status
    }

    /// Waits until the call's deadline has passed, and returns the error for it. Without a deadline, it never returns.
    async fn wait_for_deadline(&self) -> Status {
        let Some(deadline) = self.deadline else { return pending().await };
        // Check first, because a sleep can be pending even though its deadline has passed.
        if Instant::now() < deadline {
            sleep_until(deadline).await;
        }
        Status::deadline_exceeded("context deadline exceeded")
    }
}

/// The sending half of a call, which sends the response headers, the messages and finally the status.
struct Responder {
    /// Sends the response headers.
    head: SendResponse<Bytes>,
    /// `None` until the response headers have been sent.
    body: Option<SendStream<Bytes>>,
}

impl Responder {
    /// Returns the response body, sending the headers first if necessary.
    fn open_body(&mut self) -> Result<&mut SendStream<Bytes>, h2::Error> {
        match &mut self.body {
            Some(body) => Ok(body),
            unopened => Ok(unopened.insert(self.head.send_response(response_head(HeaderMap::new()), false)?)),
        }
    }

    fn send(&mut self, message: UnsentBytes) -> Result<(), h2::Error> {
        self.open_body()?.send_data(message.into(), false)
    }

    /// Waits until flow control has capacity for more than the messages that are already queued.
    async fn wait_for_capacity(&mut self) -> Result<(), h2::Error> {
        let body = self.open_body()?;
        body.reserve_capacity(1);
        while body.capacity() == 0 {
            poll_fn(|cx| body.poll_capacity(cx)).await.ok_or(Reason::CANCEL)??;
        }
        Ok(())
    }

    /// Ends the call with `status`, which goes in the trailers, or in the headers if nothing has been sent yet.
    fn finish(mut self, status: &Status) -> Result<(), h2::Error> {
        match self.body {
            Some(mut body) => body.send_trailers(status.trailers()),
            None => self.head.send_response(response_head(status.trailers()), true).map(drop),
        }
    }

    /// Fails if the client has already cancelled the call. This doesn't wait.
    fn check_not_cancelled(&mut self) -> Result<(), Status> {
        if let Poll::Ready(status) = self.poll_cancelled(&mut Context::from_waker(Waker::noop())) {
            Err(status)
        } else {
            Ok(())
        }
    }

    async fn wait_for_cancellation(&mut self) -> Status {
        poll_fn(|cx| self.poll_cancelled(cx)).await
    }

    /// Polls for the client resetting the stream or disconnecting.
    fn poll_cancelled(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let _ = ready!(if let Some(body) = &mut self.body { body.poll_reset(cx) } else { self.head.poll_reset(cx) });
        Poll::Ready(Status::cancelled("the client cancelled the call or disconnected"))
    }
}

/// Builds the head of a gRPC response with these additional headers.
fn response_head(mut headers: HeaderMap) -> Response<()> {
    headers.insert(CONTENT_TYPE, const { HeaderValue::from_static("application/grpc") });
    let mut head = Response::new(());
    *head.headers_mut() = headers;
    head
}

/// Parses the `grpc-timeout` header, which says how long the client will wait, as a number and a one-letter unit.
/// Returns `None` if it is missing or invalid.
///
/// The server enforces the timeout too, because a client that hangs can't cancel its call, and must not be granted a
/// lock after its deadline.
fn parse_timeout(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(const { HeaderName::from_static("grpc-timeout") })?.to_str().ok()?;
    let (number, unit) = text.split_at(text.len().checked_sub(1)?);

    let nanos_per_unit = match unit {
        "n" => 1,
        "u" => 1_000,
        "m" => 1_000_000,
        "S" => 1_000_000_000,
        "M" => 60_000_000_000,
        "H" => 3_600_000_000_000,
        _ => return None,
    };
    Duration::from_nanos(nanos_per_unit).checked_mul(number.parse().ok()?)
}

/// The number of responses that can be queued for one call.
const MAX_BUFFERED_RESPONSES: usize = 4;
