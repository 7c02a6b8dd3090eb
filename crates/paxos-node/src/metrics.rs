//! Formats a node's counters as Prometheus metrics, and serves them over HTTP.
//!
//! The server has no authentication, and no request can change anything. Even so, choose an address that only your
//! monitoring system can reach.

use std::{
    fmt::{Display, Write as _},
    io,
    net::{SocketAddr, TcpListener},
    sync::{Mutex, PoisonError},
};

use crate::{
    Counts, PeerCounts,
    http::{Request, Response, Server},
};

/// Selects one of a peer's counters.
type PeerCounter = fn(&PeerCounts) -> u64;

impl Counts {
    /// Appends the counters to `text` in the Prometheus text format (version 0.0.4). Times are in seconds.
    pub fn write_text(&self, text: &mut String) {
        // Each metric is listed with its name, its help text and its value.
        let peer_metrics: [(&str, &str, PeerCounter); 6] = [
            ("paxos_messages_sent_total", "Messages sent to a peer.", |peer| peer.sent),
            ("paxos_sent_bytes_total", "Bytes of messages sent to a peer.", |peer| peer.bytes_sent),
            ("paxos_messages_received_total", "Messages received from a peer.", |peer| peer.received),
            ("paxos_received_bytes_total", "Bytes of messages received from a peer.", |peer| peer.bytes_received),
            ("paxos_queued_bytes", "Bytes queued for a peer.", |peer| peer.queued_bytes as u64),
            ("paxos_peer_connected", "Whether a peer is connected.", |peer| peer.connected.into()),
        ];
        for (name, help, value_of) in peer_metrics {
            write_header(text, name, help);
            for (peer, counts) in &self.peers {
                let _ = writeln!(text, "{name}{{peer=\"{peer}\"}} {}", value_of(counts)); // cannot fail
            }
        }

        let [sync_time, longest_sync, checkpoint_time] =
            [self.sync_time, self.longest_sync, self.checkpoint_time].map(|time| time.as_secs_f64());
        let node_metrics: [(&str, &str, &dyn Display); 11] = [
            ("paxos_messages_dropped_total", "Messages dropped because a queue was full.", &self.dropped),
            ("paxos_log_records_total", "Records appended to the log.", &self.records),
            ("paxos_log_appended_bytes_total", "Bytes appended to the log.", &self.bytes_appended),
            ("paxos_log_bytes", "Size of the log in bytes.", &self.log_bytes),
            ("paxos_syncs_total", "Syncs of the log, excluding those in checkpoints.", &self.syncs),
            ("paxos_sync_seconds_total", "Time spent syncing the log, excluding checkpoints.", &sync_time),
            (
                "paxos_longest_sync_seconds",
                "Longest sync of the log since the node started, excluding checkpoints.",
                &longest_sync,
            ),
            ("paxos_checkpoints_total", "Checkpoints, which replace the log with a shorter one.", &self.checkpoints),
            ("paxos_checkpoint_seconds_total", "Time spent in checkpoints, including syncs.", &checkpoint_time),
            ("paxos_clients", "Connected clients.", &self.clients),
            (
                "paxos_strangers_refused_total",
                "Connections rejected before the end of the handshake.",
                &self.strangers_refused,
            ),
        ];
        for (name, help, value) in node_metrics {
            write_header(text, name, help);
            let _ = writeln!(text, "{name} {value}");
        }

        if let Some(expiry) = self.certificate_expiry {
            self.write_certificate_metrics(text, expiry);
            self.write_encryption_metrics(text);
        }
    }

    fn write_certificate_metrics(&self, text: &mut String, expiry: u64) {
        for (name, help, value) in [
            (
                "paxos_certificate_expiry_timestamp_seconds",
                "Earliest expiry time of the certificates that all callers of this node need.",
                expiry,
            ),
            (
                "paxos_certificate_renewal_refused",
                "Whether the node has rejected changed TLS files and is still using the old ones.",
                self.has_refused_renewal.into(),
            ),
        ] {
            write_header(text, name, help);
            let _ = writeln!(text, "{name} {value}");
        }
    }

    /// Appends the metrics that show which connections don't use TLS.
    fn write_encryption_metrics(&self, text: &mut String) {
        for (name, connections, value) in [
            ("paxos_plaintext_connections", "Open incoming connections", self.plaintext_open),
            ("paxos_plaintext_connections_total", "Accepted connections", self.plaintext_accepted),
        ] {
            write_header(text, name, &format!("{connections} without TLS."));
            let _ = writeln!(text, "{name} {value}");
        }

        write_header(text, "paxos_peer_encrypted", "Whether a peer is connected with TLS.");
        for (peer, counts) in &self.peers {
            let value = u8::from(counts.connected && counts.encrypted);
            let _ = writeln!(text, "paxos_peer_encrypted{{peer=\"{peer}\"}} {value}");
        }
    }
}

/// Writes a metric's `HELP` and `TYPE` lines. A metric is a counter if its name ends in `_total`, and otherwise a
/// gauge.
fn write_header(text: &mut String, name: &str, help: &str) {
    let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
    let _ = write!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
}

/// An HTTP server for metrics. Dropping it stops the server.
#[derive(Debug)]
pub struct MetricsServer(Server);

impl MetricsServer {
    /// Starts a server that responds to `GET /metrics` with the text that `write_metrics` appends. Use
    /// [`Counts::write_text`] for the node's counters, and add any of your own. A query string, as in
    /// `/metrics?name=value`, is ignored.
    ///
    /// `GET /ready` returns status 200 if `check_ready` returns `Ok`. Otherwise it returns status 503, with the reason
    /// why the node isn't ready as its body.
    ///
    /// # Errors
    ///
    /// Fails if the listener's address cannot be read or the thread cannot be spawned.
    pub fn start(
        listener: TcpListener,
        write_metrics: impl Fn(&mut String) + Send + 'static,
        check_ready: impl Fn() -> Result<(), String> + Send + 'static,
    ) -> io::Result<Self> {
        // Each request has its own thread, and the callbacks don't have to be `Sync`.
        let write_metrics = Mutex::new(write_metrics);
        let check_ready = Mutex::new(check_ready);

        let handler = move |request: &Request<'_>| match (request.method.as_str(), request.path.as_str()) {
            ("GET" | "HEAD", "/metrics") => {
                let mut body = String::new();
                write_metrics.lock().unwrap_or_else(PoisonError::into_inner)(&mut body);
                Response { kind: "text/plain; version=0.0.4", ..Response::text("200 OK", body) }
            }
            ("GET" | "HEAD", "/ready") => match check_ready.lock().unwrap_or_else(PoisonError::into_inner)() {
                Ok(()) => Response::text("200 OK", "ready\n"),
                Err(reason) => Response::text("503 Service Unavailable", format!("{reason}\n")),
            },
            ("GET" | "HEAD", _) => Response::text("404 Not Found", "Not found. Use /metrics or /ready.\n"),
            _ => Response {
                headers: "Allow: GET, HEAD\r\n",
                ..Response::text("405 Method Not Allowed", "Only GET and HEAD requests are allowed.\n")
            },
        };

        let max_body_bytes = 0;
        Server::start(listener, max_body_bytes, handler).map(Self)
    }

    /// Returns the address that the server is listening on.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.0.address()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    };

    use paxos_process::NodeId;

    use super::*;
    use crate::{Stats, http::tests::send_request};

    #[test]
    fn counters_are_written_in_the_prometheus_format() {
        let stats = Stats::new([NodeId(2)]);
        stats.update_peer(NodeId(2), |peer| peer.sent = 3);
        stats.lock().dropped = 4;

        let mut text = String::new();
        stats.counts().write_text(&mut text);

        for expected in
            ["paxos_messages_sent_total{peer=\"n2\"} 3", "paxos_messages_dropped_total 4", "paxos_syncs_total 0"]
        {
            assert!(text.lines().any(|line| line == expected), "{expected} in {text}");
        }
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (_, value) = line.rsplit_once(' ').unwrap();
            assert!(value.parse::<f64>().is_ok(), "{line}");
        }
    }

    #[test]
    fn the_server_serves_only_metrics_and_readiness() {
        let is_ready = Arc::new(AtomicBool::new(true));
        let readiness = Arc::clone(&is_ready);
        let check_ready = move || if readiness.load(Relaxed) { Ok(()) } else { Err("no leader".into()) };
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let server = MetricsServer::start(listener, |text| text.push_str("kv_keys 7\n"), check_ready).unwrap();
        let check = |request: &str, status: &str, body: &str| {
            let response = send_request(&server.0, &format!("{request} HTTP/1.1\r\nHost: localhost\r\n\r\n"));
            assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {response}");
            assert!(response.ends_with(body), "{request}: {response}");
        };

        check("GET /metrics?collect=all", "200", "\r\n\r\nkv_keys 7\n");
        check("HEAD /metrics", "200", "\r\n\r\n");

        check("GET /ready", "200", "\r\n\r\nready\n");
        is_ready.store(false, Relaxed);
        check("GET /ready", "503", "\r\n\r\nno leader\n");

        for (request, status) in [("GET /", "404"), ("GET /metrics2", "404"), ("POST /metrics", "405")] {
            check(request, status, "\n");
        }
    }
}
