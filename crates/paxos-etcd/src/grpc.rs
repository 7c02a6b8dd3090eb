//! One call of gRPC, on a stream of HTTP/2. Messages pass as bytes, and `routes.rs` knows their types. So the project
//! needs no generated code.

use std::{
    future::{pending, poll_fn},
    pin::pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use h2::{Reason, RecvStream, SendStream, server::SendResponse};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, Uri, header::CONTENT_TYPE};
use prost::bytes::Bytes;
use tokio::{
    select,
    sync::mpsc,
    time::{Instant, sleep_until},
};

use crate::{
    limits::{Account, CALL, PLACE, PLACES, turn_to_end},
    methods::{self, METHODS, Shape},
    metrics::Monitor,
    node::Node,
    requests::{Encoding, Requests},
    responses::{Responses, Unsent},
    routes,
    status::{Code, Status},
};

struct Call {
    monitor: Arc<Monitor>,
    account: Arc<Account>,
    node: Node,
    uri: Uri,
    requests: Requests,
    deadline: Option<Instant>,
}

/// gRPC reports errors with the status 200 of HTTP, which a client that sends JSON would take for a success.
pub(crate) fn is_call(request: &Request<RecvStream>) -> bool {
    request.method() == Method::POST
        && request.headers().get(CONTENT_TYPE).is_none_or(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// Answers a call in a task of its own.
pub(crate) fn begin(
    monitor: &Arc<Monitor>,
    account: &Arc<Account>,
    request: Request<RecvStream>,
    head: SendResponse<Bytes>,
) {
    let (http::request::Parts { uri, headers, .. }, frames) = request.into_parts();
    let needs_leader = headers.get(const { HeaderName::from_static("hasleader") }).is_some_and(|value| value == "true");
    let node = Node::new(Arc::clone(&monitor.shared), needs_leader).on(account.number);
    let method = methods::find(uri.path());
    let encoding = Encoding::of(headers.get(const { HeaderName::from_static("grpc-encoding") }));
    let (requests, shape) =
        (Requests::new(frames, encoding, account.charge(CALL + uri.path().len())), METHODS[method].1);
    let deadline = time_limit(&headers).and_then(|limit| Instant::now().checked_add(limit));
    let call = Call { monitor: Arc::clone(monitor), account: Arc::clone(account), node, uri, requests, deadline };
    monitor.started(method);
    tokio::spawn(async move {
        let mut out = Out { head, body: None };
        let ended = {
            let mut answer = pin!(async {
                call.account.check()?;
                out.check()?;
                match shape {
                    Shape::Short => call.short(&mut out).await,
                    _ if routes::is_endless(call.uri.path()) => Box::pin(call.endless(shape, &mut out)).await,
                    _ => Box::pin(call.long(shape, &mut out)).await,
                }
            });
            let ended = poll_fn(|cx| {
                call.requests.collect(cx)?;
                answer.as_mut().poll(cx)
            })
            .await;
            if shape == Shape::Streams {
                turn_to_end().await;
            }
            ended
        };
        let status = ended.err().unwrap_or(Status::OK);
        status.cause().into_iter().for_each(|cause| call.node.shared.failed(cause));
        call.monitor.handled(method, status.code());
        let _ = out.end(&status); // the client may have gone
    });
}

impl Call {
    async fn short(&self, out: &mut Out) -> Result<(), Status> {
        let request = self.in_time(out, self.requests.only()).await?;
        let response = self.answer(&request, out).await.inspect_err(|status| {
            let is_unanswered = matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Canceled);
            if is_unanswered && routes::is_write(self.uri.path(), request.clone()) {
                self.monitor.failed_writes.fetch_add(1, Relaxed);
            }
        })?;
        // The client of a write must learn its outcome. A read can still be refused.
        if CALL < response.len() && self.uri.path() == routes::RANGE {
            self.account.check()?;
        }
        Ok(out.send(Unsent::message(&self.account, &response))?)
    }

    /// A call keeps its places until the process has answered or has taken the withdrawal. Otherwise, a client that
    /// cancels its calls could fill the process.
    async fn answer(&self, request: &Bytes, out: &mut Out) -> Result<Bytes, Status> {
        let admitted = async {
            let places = (1 + request.len() / PLACE).min(PLACES) as u32;
            let places = self.account.places.acquire_many(places).await.expect("the semaphore is never closed");
            let is_early_range = !self.node.has_caught_up() && self.uri.path() == routes::RANGE;
            if !(is_early_range && Box::pin(self.node.reads_alone(request)).await) {
                self.caught_up().await?;
            }
            Ok(places)
        };
        let _places = self.in_time(out, admitted).await?;
        let answered = select! {
            biased;
            status = out.cancelled() => Err(status),
            status = self.expired() => Err(status),
            status = self.unready(request) => Err(status),
            response = Box::pin(routes::unary(&self.node, self.uri.path(), request.clone(), self.deadline)) => Ok(response),
        };
        if answered.is_err() {
            self.node.flush().await;
        }
        answered.flatten()
    }

    /// Waits for `work`, unless the client cancels the call or its deadline passes.
    async fn in_time<T>(&self, out: &mut Out, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        select! {
            biased;
            done = work => done,
            status = out.cancelled() => Err(status),
            status = self.expired() => Err(status),
        }
    }

    async fn endless(&self, shape: Shape, out: &mut Out) -> Result<(), Status> {
        select! {
            biased;
            status = self.node.interruption() => Err(status),
            ended = self.long(shape, out) => ended,
        }
    }

    async fn long(&self, shape: Shape, out: &mut Out) -> Result<(), Status> {
        self.in_time(out, self.caught_up()).await?;
        if shape != Shape::Long {
            out.body()?; // some clients send their first request only after the headers
        }
        let (sender, mut responses) = mpsc::channel(BUFFERED);
        let answer = async {
            let (responses, path) = (Responses(sender, Arc::clone(&self.account)), self.uri.path());
            let last = if shape == Shape::Long {
                let respond = |request| Box::pin(routes::unary(&self.node, path, request, self.deadline));
                Some(async { respond(self.requests.only().await?).await }.await)
            } else {
                routes::stream(&self.node, &self.monitor, path, &self.requests, &responses).await.err().map(Err)
            };
            if let Some(last) = last {
                let last = last.map(|response| Unsent::message(&self.account, &response));
                let _ = responses.0.send(last).await; // the receiver lives longer
            }
            drop(responses);
            pending().await
        };
        let send = async {
            loop {
                let response = select! {
                    biased;
                    response = responses.recv() => response.transpose()?,
                    status = out.cancelled() => return Err(status),
                };
                let Some(response) = response else { return Ok(()) };
                out.room().await?;
                out.send(response)?;
            }
        };
        select! {
            biased;
            ended = send => ended,
            status = self.expired() => Err(status),
            never = answer => never,
        }
    }

    async fn caught_up(&self) -> Result<(), Status> {
        if routes::WITHOUT_LEADER.contains(&self.uri.path()) {
            return Ok(());
        }
        self.node.check_ready()?;
        select! {
            biased;
            caught_up = self.node.caught_up_once() => caught_up,
            status = self.node.unready() => Err(status),
        }
    }

    /// Ends a read that needs a leader when the node is no longer ready. Any other call may be executed, so it must
    /// wait.
    async fn unready(&self, request: &Bytes) -> Status {
        let status = self.node.unready().await;
        if !routes::is_read(self.uri.path(), request.clone()) {
            return pending().await;
        }
        status
    }

    async fn expired(&self) -> Status {
        let Some(deadline) = self.deadline else { return pending().await };
        if Instant::now() < deadline {
            sleep_until(deadline).await; // it can be pending although the deadline has passed
        }
        Status::deadline_exceeded("context deadline exceeded")
    }
}

/// The response: headers, messages, and the status.
struct Out {
    head: SendResponse<Bytes>,
    body: Option<SendStream<Bytes>>,
}

impl Out {
    fn body(&mut self) -> Result<&mut SendStream<Bytes>, h2::Error> {
        match &mut self.body {
            Some(body) => Ok(body),
            none => Ok(none.insert(self.head.send_response(head(HeaderMap::new()), false)?)),
        }
    }

    fn send(&mut self, message: Unsent) -> Result<(), h2::Error> {
        self.body()?.send_data(message.into(), false)
    }

    /// Waits until the client can take more than the earlier messages.
    async fn room(&mut self) -> Result<(), h2::Error> {
        let body = self.body()?;
        body.reserve_capacity(1);
        while body.capacity() == 0 {
            poll_fn(|cx| body.poll_capacity(cx)).await.ok_or(Reason::CANCEL)??;
        }
        Ok(())
    }

    fn end(mut self, status: &Status) -> Result<(), h2::Error> {
        match self.body {
            Some(mut body) => body.send_trailers(status.trailers()),
            None => self.head.send_response(head(status.trailers()), true).map(drop),
        }
    }

    /// Fails if the call is cancelled already.
    fn check(&mut self) -> Result<(), Status> {
        if let Poll::Ready(status) = self.poll_cancelled(&mut Context::from_waker(Waker::noop())) {
            Err(status)
        } else {
            Ok(())
        }
    }

    async fn cancelled(&mut self) -> Status {
        poll_fn(|cx| self.poll_cancelled(cx)).await
    }

    fn poll_cancelled(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let _ = ready!(if let Some(body) = &mut self.body { body.poll_reset(cx) } else { self.head.poll_reset(cx) });
        Poll::Ready(Status::cancelled("the client cancelled the call or disconnected"))
    }
}

fn head(mut headers: HeaderMap) -> Response<()> {
    headers.insert(CONTENT_TYPE, const { HeaderValue::from_static("application/grpc") });
    let mut head = Response::new(());
    *head.headers_mut() = headers;
    head
}

/// How long the client waits. A client that hangs cannot cancel its call, and must not get a lock after this time.
fn time_limit(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(const { HeaderName::from_static("grpc-timeout") })?.to_str().ok()?;
    let (number, unit) = text.split_at(text.len().checked_sub(1)?);
    let nanoseconds = [1, 1_000, 1_000_000, 1_000_000_000, 60_000_000_000, 3_600_000_000_000]["numSMH".find(unit)?];
    Duration::from_nanos(nanoseconds).checked_mul(number.parse().ok()?)
}

/// The number of responses that wait for a client.
const BUFFERED: usize = 4;
