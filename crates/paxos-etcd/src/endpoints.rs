//! The plain HTTP endpoints for health probes and monitoring, such as `/health` and `/metrics`. They are served over
//! both HTTP/1.1 and HTTP/2.

use std::{io, sync::Arc, time::Duration};

use h2::{Reason, RecvStream, server::SendResponse};
use http::{Request, Response, StatusCode, header::CONTENT_TYPE};
use paxos_coordination::{Error, Member};
use paxos_server::readiness::Obstacle;
use prost::bytes::Bytes;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink},
    time::timeout,
};

use crate::{
    health,
    limits::{CALL_OVERHEAD_BYTES, ConnectionAccount, MAX_HEADER_BYTES},
    metrics::Monitor,
    node::{NodeHandle, POLL_INTERVAL},
    rejections::is_full,
    responses::UnsentBytes,
    status::Cause,
    transport::Io,
};

/// Serves one HTTP/1.1 request and closes the connection. `buffer` holds the bytes that have already been read.
pub(crate) async fn serve_http1(monitor: &Monitor, mut io: Box<dyn Io>, mut buffer: Vec<u8>) -> io::Result<()> {
    // Read until the request's headers are complete.
    let (method, target) = loop {
        let mut headers = vec![httparse::EMPTY_HEADER; MAX_HEADER_COUNT];
        let mut request = httparse::Request::new(&mut headers);
        match request.parse(&buffer) {
            Ok(parsed) if parsed.is_complete() => {
                break (request.method.unwrap_or_default(), request.path.unwrap_or_default());
            }
            Ok(_) if buffer.len() < MAX_HEADER_BYTES => {}
            _ => return Err(io::Error::other("the request is not HTTP, or its headers are too long")),
        }
        if io.read_buf(&mut buffer).await? == 0 {
            return Ok(());
        }
    };

    let (status, content_type, body) = respond(monitor, method, target).await;
    let length = body.len();
    let body = if method == "HEAD" { "" } else { &body };
    let head =
        format!("HTTP/1.1 {status}\r\nContent-Type: {content_type}\r\nContent-Length: {length}\r\nConnection: close");
    io.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await?;
    io.shutdown().await?;

    // Discard any further input. Closing a connection with unread bytes causes a TCP reset, which can make the client
    // lose the response.
    let _ = timeout(LINGER_TIMEOUT, copy(&mut io, &mut sink())).await;
    Ok(())
}

/// Spawns a task that serves one HTTP/2 request, or rejects the request if its connection is using too much memory.
pub(crate) fn serve_http2(
    monitor: &Arc<Monitor>,
    account: &Arc<ConnectionAccount>,
    request: &Request<RecvStream>,
    mut responder: SendResponse<Bytes>,
) {
    if account.check_memory().is_err() {
        monitor.shared.record_failure(Cause::MemoryLimit);
        return responder.send_reset(Reason::REFUSED_STREAM);
    }

    let target = request.uri().path_and_query().map(ToString::to_string).unwrap_or_default();
    let monitor = Arc::clone(monitor);
    let method = request.method().clone();
    let charge = account.charge(CALL_OVERHEAD_BYTES + target.len());

    tokio::spawn(async move {
        let charge = charge; // capture the whole guard, so that the memory stays charged until the task ends
        let _permit = charge.account.permits.acquire().await;
        let (status, content_type, body) = respond(&monitor, method.as_str(), &target).await;

        let head =
            Response::builder().status(status).header(CONTENT_TYPE, content_type).body(()).expect("the head is valid");
        let body = UnsentBytes::new(&charge.account, if method == "HEAD" { Vec::new() } else { body.into() });
        responder.send_response(head, false)?.send_data(body.into(), true)
    });
}

/// Routes a request to its endpoint, and returns the response's status, content type and body.
async fn respond(monitor: &Monitor, method: &str, target: &str) -> (StatusCode, &'static str, String) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let has_option = |option| query.split('&').any(|parameter| parameter == option);
    let ok = StatusCode::OK;
    let unavailable = StatusCode::SERVICE_UNAVAILABLE;

    match path {
        _ if !PATHS.contains(&path) => (
            StatusCode::NOT_FOUND,
            TEXT_CONTENT_TYPE,
            format!("This port has no JSON gateway. It serves only gRPC and these paths: {}.\n", PATHS.join(", ")),
        ),
        _ if method != "GET" && method != "HEAD" => {
            (StatusCode::METHOD_NOT_ALLOWED, TEXT_CONTENT_TYPE, "Use GET.\n".into())
        }
        "/version" => {
            match NodeHandle::waiting_for_leader(&monitor.shared).status().await.map(|status| status.version) {
                Ok(version) => {
                    let (major_minor, _) = version.rsplit_once('.').unwrap_or_default();
                    (ok, JSON_CONTENT_TYPE, format!(r#"{{"etcdserver":"{version}","etcdcluster":"{major_minor}.0"}}"#))
                }
                Err(status) => (unavailable, TEXT_CONTENT_TYPE, format!("{}\n", status.message())),
            }
        }
        "/metrics" => (ok, "text/plain; version=0.0.4", monitor.render().await),
        "/health" => {
            let needs_quorum = !has_option("serializable=true");
            let fail_on_alarm = !has_option("exclude=NOSPACE");
            match unhealthy_reason(monitor, needs_quorum, fail_on_alarm).await {
                None => (ok, JSON_CONTENT_TYPE, r#"{"health":"true","reason":""}"#.into()),
                Some(reason) => {
                    (unavailable, JSON_CONTENT_TYPE, format!(r#"{{"health":"false","reason":{reason:?}}}"#))
                }
            }
        }
        // The remaining paths are `/livez` and `/readyz`.
        _ => {
            let needs_quorum = path == "/readyz" && !has_option("exclude=linearizable_read");
            let fail_on_alarm = false;
            match unhealthy_reason(monitor, needs_quorum, fail_on_alarm).await {
                None => (ok, TEXT_CONTENT_TYPE, "ok\n".into()),
                Some(reason) => (unavailable, TEXT_CONTENT_TYPE, reason + "\n"),
            }
        }
    }
}

/// Returns the reason why the node is unhealthy, in etcd's wording, or `None` if it is healthy.
///
/// With `needs_quorum`, the node must pass [`health::probe`]. With `fail_on_alarm`, its store must have no alarm and
/// must not be full. With either, its state must not have diverged. In any case, the node must report its store's state
/// in time.
async fn unhealthy_reason(monitor: &Monitor, needs_quorum: bool, fail_on_alarm: bool) -> Option<String> {
    if (needs_quorum || fail_on_alarm) && monitor.shared.running.is_suspended() {
        return Some(format!("the node {}", Obstacle::Diverged));
    }

    if needs_quorum && let Err(status) = health::probe(&NodeHandle::requiring_leader(&monitor.shared)).await {
        // An obstacle is the reason why the node isn't ready. Prefer it to the probe's error.
        return Some(match monitor.shared.obstacle() {
            None if !status.is_error(Error::NoLeader) => format!("RANGE ERROR:{}", status.message()),
            None | Some(Obstacle::NoLeader | Obstacle::NoQuorum(_)) => "RAFT NO LEADER".into(),
            Some(obstacle) => format!("the node {obstacle}"),
        });
    }

    let has_alarm = |member: &Member| member.store().has_alarm() || is_full(member.store().size());
    match timeout(health::CHECK_TIMEOUT, monitor.shared.running.look(has_alarm)).await {
        Ok(Some(has_alarm)) => (has_alarm && fail_on_alarm).then(|| "ALARM NOSPACE".into()),
        _ => Some(format!("RANGE ERROR:{}", Error::TimedOut)),
    }
}

const PATHS: [&str; 5] = ["/health", "/livez", "/readyz", "/version", "/metrics"];
/// The maximum number of headers in an HTTP/1.1 request.
const MAX_HEADER_COUNT: usize = 128;
/// How long to wait for an HTTP/1.1 client to close its connection after the response.
const LINGER_TIMEOUT: Duration = POLL_INTERVAL.saturating_mul(5);
const JSON_CONTENT_TYPE: &str = "application/json";
const TEXT_CONTENT_TYPE: &str = "text/plain; charset=utf-8";
