//! The counters of a node as text in the format of Prometheus, and a small server for this text.
//!
//! The server has no key, and no request can change anything. Still, choose an address that only your monitoring can
//! reach.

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

/// Returns one of the counters of a peer.
type PeerCounter = fn(&PeerCounts) -> u64;

impl Counts {
    /// Appends the counters to `text`, in the text format of Prometheus (version 0.0.4). Times are in seconds.
    pub fn write_text(&self, text: &mut String) {
        let of_peers: [(&str, &str, PeerCounter); 6] = [
            ("paxos_messages_sent_total", "Messages sent to a peer.", |peer| peer.sent),
            ("paxos_sent_bytes_total", "Bytes of messages sent to a peer.", |peer| peer.bytes_sent),
            ("paxos_messages_received_total", "Messages received from a peer.", |peer| peer.received),
            ("paxos_received_bytes_total", "Bytes of messages received from a peer.", |peer| peer.bytes_received),
            ("paxos_queued_bytes", "Bytes queued for a peer.", |peer| peer.queued_bytes as u64),
            ("paxos_peer_connected", "Whether a peer is connected.", |peer| peer.connected.into()),
        ];
        for (name, what, count) in of_peers {
            head(text, name, what);
            for (peer, counts) in &self.peers {
                let _ = writeln!(text, "{name}{{peer=\"{peer}\"}} {}", count(counts)); // this never fails
            }
        }
        let [sync_time, longest_sync, checkpoint_time] =
            [self.sync_time, self.longest_sync, self.checkpoint_time].map(|time| time.as_secs_f64());
        let of_node: [(&str, &str, &dyn Display); 11] = [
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
        for (name, what, value) in of_node {
            head(text, name, what);
            let _ = writeln!(text, "{name} {value}");
        }
        self.write_tls(text);
    }

    fn write_tls(&self, text: &mut String) {
        let Some(expiry) = self.certificate_expiry else { return };
        for (name, what, value) in [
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
            ("paxos_plaintext_connections", "Open incoming connections without TLS.", self.plaintext_open),
            ("paxos_plaintext_connections_total", "Accepted connections without TLS.", self.plaintext_accepted),
        ] {
            head(text, name, what);
            let _ = writeln!(text, "{name} {value}");
        }
        head(text, "paxos_peer_encrypted", "Whether a peer is connected with TLS.");
        for (peer, counts) in &self.peers {
            let value = u8::from(counts.connected && counts.encrypted);
            let _ = writeln!(text, "paxos_peer_encrypted{{peer=\"{peer}\"}} {value}");
        }
    }
}

/// Writes the description and the type of a metric. The names of counters end with `_total`, and all other metrics are
/// gauges.
fn head(text: &mut String, name: &str, what: &str) {
    let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
    let _ = write!(text, "# HELP {name} {what}\n# TYPE {name} {kind}\n");
}

/// A server for metrics. It stops when it is dropped.
#[derive(Debug)]
pub struct MetricsServer(Server);

impl MetricsServer {
    /// Answers `GET /metrics` at `address` with the text that `write` appends. Use [`Counts::write_text`] for the
    /// counters of a node, and add your own. A query, as in `/metrics?name=value`, is ignored. `GET /ready` gets an
    /// answer with the status 200.
    ///
    /// # Errors
    ///
    /// If it cannot listen at `address`, or if the thread cannot be started.
    pub fn start(address: SocketAddr, write: impl Fn(&mut String) + Send + 'static) -> io::Result<Self> {
        Self::serve(TcpListener::bind(address)?, write)
    }

    /// The same as [`start`](Self::start), with a listener that you have already bound.
    ///
    /// # Errors
    ///
    /// If the address of the listener cannot be read, or if the thread cannot be started.
    pub fn serve(listener: TcpListener, write: impl Fn(&mut String) + Send + 'static) -> io::Result<Self> {
        Self::serve_ready(listener, write, || Ok(()))
    }

    /// The same as [`serve`](Self::serve), but `GET /ready` gets an answer with the status 200 only if `ready` returns
    /// `Ok`. Otherwise the status is 503, and the text says why the node is not ready.
    ///
    /// # Errors
    ///
    /// The same as for [`serve`](Self::serve).
    pub fn serve_ready(
        listener: TcpListener,
        write: impl Fn(&mut String) + Send + 'static,
        ready: impl Fn() -> Result<(), String> + Send + 'static,
    ) -> io::Result<Self> {
        let (write, ready) = (Mutex::new(write), Mutex::new(ready));
        let answer = move |request: &Request<'_>| match (request.method.as_str(), request.path.as_str()) {
            ("GET" | "HEAD", "/metrics") => {
                let mut body = String::new();
                write.lock().unwrap_or_else(PoisonError::into_inner)(&mut body);
                Response { kind: "text/plain; version=0.0.4", ..Response::text("200 OK", body) }
            }
            ("GET" | "HEAD", "/ready") => match ready.lock().unwrap_or_else(PoisonError::into_inner)() {
                Ok(()) => Response::text("200 OK", "ready\n"),
                Err(why) => Response::text("503 Service Unavailable", format!("{why}\n")),
            },
            ("GET" | "HEAD", _) => Response::text("404 Not Found", "Not found. Use /metrics or /ready.\n"),
            _ => Response {
                headers: "Allow: GET, HEAD\r\n",
                ..Response::text("405 Method Not Allowed", "Only GET and HEAD requests are allowed.\n")
            },
        };
        Server::start(listener, 0, answer).map(Self)
    }

    /// The address of this server.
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
    use crate::{Stats, http::tests::answer_of};

    #[test]
    fn counters_are_written_in_the_format_of_prometheus() {
        let stats = Stats::new([NodeId(2)]);
        stats.peer(NodeId(2), |peer| peer.sent = 3);
        stats.lock().dropped = 4;
        let mut text = String::new();
        stats.counts().write_text(&mut text);
        for line in
            ["paxos_messages_sent_total{peer=\"n2\"} 3", "paxos_messages_dropped_total 4", "paxos_syncs_total 0"]
        {
            assert!(text.lines().any(|written| written == line), "{line} in {text}");
        }
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            assert!(line.rsplit_once(' ').unwrap().1.parse::<f64>().is_ok(), "{line}");
        }
    }

    #[test]
    fn the_server_answers_two_paths() {
        let is_ready = Arc::new(AtomicBool::new(true));
        let ready = Arc::clone(&is_ready);
        let ready = move || if ready.load(Relaxed) { Ok(()) } else { Err("no leader".into()) };
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let server = MetricsServer::serve_ready(listener, |text| text.push_str("kv_keys 7\n"), ready).unwrap();
        let check = |request: &str, status: &str, body: &str| {
            let answer = answer_of(&server.0, &format!("{request} HTTP/1.1\r\nHost: localhost\r\n\r\n"));
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {answer}");
            assert!(answer.ends_with(body), "{request}: {answer}");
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
