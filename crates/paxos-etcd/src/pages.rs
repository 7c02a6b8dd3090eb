//! The paths that probes and monitoring read, with HTTP/1.1 or HTTP/2.

use std::{io, sync::Arc};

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
    limits::{Account, CALL, HEADERS},
    metrics::Monitor,
    node::{Node, PAUSE},
    refusals::is_full,
    responses::Unsent,
    status::Cause,
    wire::Io,
};

/// Answers one request, which begins with `bytes`.
pub(crate) async fn http1(monitor: &Monitor, mut io: Box<dyn Io>, mut bytes: Vec<u8>) -> io::Result<()> {
    let (method, target) = loop {
        let mut headers = vec![httparse::EMPTY_HEADER; 128];
        let mut head = httparse::Request::new(&mut headers);
        match head.parse(&bytes) {
            Ok(parsed) if parsed.is_complete() => {
                break (head.method.unwrap_or_default(), head.path.unwrap_or_default());
            }
            Ok(_) if bytes.len() < HEADERS => {}
            _ => return Err(io::Error::other("the request is not HTTP, or its headers are too long")),
        }
        if io.read_buf(&mut bytes).await? == 0 {
            return Ok(());
        }
    };
    let (status, kind, body) = page(monitor, method, target).await;
    let (length, body) = (body.len(), if method == "HEAD" { "" } else { &body });
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\nConnection: close");
    io.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await?;
    io.shutdown().await?;
    // To close a connection with unread bytes causes a reset, which can hide the answer.
    let _ = timeout(5 * PAUSE, copy(&mut io, &mut sink())).await;
    Ok(())
}

/// Answers a request in a task of its own.
pub(crate) fn http2(
    monitor: &Arc<Monitor>,
    account: &Arc<Account>,
    request: &Request<RecvStream>,
    mut out: SendResponse<Bytes>,
) {
    if account.check().is_err() {
        monitor.shared.failed(Cause::CallMemory);
        return out.send_reset(Reason::REFUSED_STREAM);
    }
    let target = request.uri().path_and_query().map(ToString::to_string).unwrap_or_default();
    let (monitor, method, charge) =
        (Arc::clone(monitor), request.method().clone(), account.charge(CALL + target.len()));
    tokio::spawn(async move {
        let charge = charge;
        let _place = charge.0.places.acquire().await;
        let (status, kind, body) = page(&monitor, method.as_str(), &target).await;
        let head = Response::builder().status(status).header(CONTENT_TYPE, kind).body(()).expect("the head is valid");
        let body = Unsent::new(&charge.0, if method == "HEAD" { Vec::new() } else { body.into() });
        out.send_response(head, false)?.send_data(body.into(), true)
    });
}

/// The status, the type of the content, and the content.
async fn page(monitor: &Monitor, method: &str, target: &str) -> (StatusCode, &'static str, String) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let has = |option| query.split('&').any(|given| given == option);
    let (ok, failed) = (StatusCode::OK, StatusCode::SERVICE_UNAVAILABLE);
    match path {
        _ if !PATHS.contains(&path) => (
            StatusCode::NOT_FOUND,
            TEXT,
            format!("This port has no JSON gateway. It serves only gRPC and these paths: {}.\n", PATHS.join(", ")),
        ),
        _ if method != "GET" && method != "HEAD" => (StatusCode::METHOD_NOT_ALLOWED, TEXT, "Use GET.\n".into()),
        "/version" => match Node::new(Arc::clone(&monitor.shared), false).status().await.map(|status| status.version) {
            Ok(version) => {
                let (minor, _) = version.rsplit_once('.').unwrap_or_default();
                (ok, JSON, format!(r#"{{"etcdserver":"{version}","etcdcluster":"{minor}.0"}}"#))
            }
            Err(status) => (failed, TEXT, format!("{}\n", status.message())),
        },
        "/metrics" => (ok, "text/plain; version=0.0.4", monitor.text().await),
        "/health" => match obstacle(monitor, !has("serializable=true"), !has("exclude=NOSPACE")).await {
            None => (ok, JSON, r#"{"health":"true","reason":""}"#.into()),
            Some(reason) => (failed, JSON, format!(r#"{{"health":"false","reason":{reason:?}}}"#)),
        },
        _ => match obstacle(monitor, path == "/readyz" && !has("exclude=linearizable_read"), false).await {
            None => (ok, TEXT, "ok\n".into()),
            Some(reason) => (failed, TEXT, reason + "\n"),
        },
    }
}

/// Why the node is not healthy, in the words of etcd.
async fn obstacle(monitor: &Monitor, needs_quorum: bool, counts_alarm: bool) -> Option<String> {
    if needs_quorum && let Err(status) = health::can_read(&Node::new(Arc::clone(&monitor.shared), true)).await {
        return Some(match monitor.shared.obstacle() {
            None if !status.is(Error::NoLeader) => format!("RANGE ERROR:{}", status.message()),
            None | Some(Obstacle::NoLeader | Obstacle::NoQuorum(_)) => "RAFT NO LEADER".into(),
            Some(obstacle) => format!("the node {obstacle}"),
        });
    }
    let has_alarm = |member: &Member| member.store().has_alarm() || is_full(member.store().size());
    match timeout(health::CHECK_TIMEOUT, monitor.shared.port.look(has_alarm)).await {
        Ok(Some(has_alarm)) => (has_alarm && counts_alarm).then(|| "ALARM NOSPACE".into()),
        _ => Some(format!("RANGE ERROR:{}", Error::TimedOut)),
    }
}

const PATHS: [&str; 5] = ["/health", "/livez", "/readyz", "/version", "/metrics"];
const JSON: &str = "application/json";
const TEXT: &str = "text/plain; charset=utf-8";
