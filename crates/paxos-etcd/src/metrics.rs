//! Prometheus metrics for calls, watches, leases, revisions and disk syncs. They use etcd's names wherever etcd has an
//! equivalent, so that its dashboards and alerts work.

use std::{
    fmt::Write as _,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc,
    },
    time::Duration,
};

use paxos_coordination::Member;
use paxos_node::{Counts, HttpTls};
use tokio::{runtime::Handle, time::timeout};

use crate::{
    limits::TotalUsage,
    methods::{CallKind, METHODS},
    shared::SharedState,
    status::Code,
};

/// The server's counters, together with the node that they describe.
pub(crate) struct Monitor {
    pub(crate) shared: Arc<SharedState>,
    pub(crate) usage: Arc<TotalUsage>,
    /// The number of connections that were rejected, or closed after an error.
    pub(crate) closed_connections: AtomicU64,
    pub(crate) lease_renewals: AtomicU64,
    /// The number of writes that ended without a known outcome.
    pub(crate) failed_writes: AtomicU64,
    open_calls: AtomicU64,
    /// The counters for each entry in [`METHODS`].
    calls_by_method: Vec<CallCounts>,
}

/// The call counters of one gRPC method.
#[derive(Default)]
struct CallCounts {
    started: AtomicU64,
    /// The number of calls that have finished with each status code.
    handled_by_code: [AtomicU64; Code::ALL.len()],
}

impl Monitor {
    /// Creates the counters, and also adds them to the metrics that the node serves at `--metrics`.
    pub(crate) fn new(shared: Arc<SharedState>, runtime: Handle) -> Arc<Self> {
        let monitor = Arc::new(Self {
            shared,
            usage: Arc::default(),
            closed_connections: AtomicU64::new(0),
            lease_renewals: AtomicU64::new(0),
            failed_writes: AtomicU64::new(0),
            open_calls: AtomicU64::new(0),
            calls_by_method: METHODS.iter().map(|_| CallCounts::default()).collect(),
        });

        // The callback is synchronous, so it renders the metrics in a task and waits for the result. If that takes too
        // long, it adds no metrics.
        let weak_monitor = Arc::downgrade(&monitor);
        monitor.shared.running.add_metrics(move || {
            let weak_monitor = weak_monitor.clone();
            let (sender, receiver) = mpsc::channel();
            runtime.spawn(async move { sender.send(weak_monitor.upgrade()?.render().await).ok() });
            receiver.recv_timeout(2 * PROCESS_TIMEOUT).unwrap_or_default()
        });
        monitor
    }

    /// Counts the start of a call to the method at this index in [`METHODS`].
    pub(crate) fn record_started(&self, method_index: usize) {
        self.calls_by_method[method_index].started.fetch_add(1, Relaxed);
        self.open_calls.fetch_add(1, Relaxed);
    }

    /// Counts the end of a call, with its status code.
    pub(crate) fn record_handled(&self, method_index: usize, code: Code) {
        self.calls_by_method[method_index].handled_by_code[code as usize].fetch_add(1, Relaxed);
        self.open_calls.fetch_sub(1, Relaxed);
    }

    pub(crate) fn open_calls(&self) -> u64 {
        self.open_calls.load(Relaxed)
    }

    /// Renders all metrics in the Prometheus text format. The store's metrics are left out if the node doesn't report
    /// them in time, for example because its disk is hanging.
    pub(crate) async fn render(&self) -> String {
        let member_metrics = timeout(PROCESS_TIMEOUT, self.shared.running.look(read_member_metrics))
            .await
            .ok()
            .flatten()
            .unwrap_or_default();

        let connections = self.usage.connections.load(Relaxed) as u64;
        let call_bytes = self.usage.bytes.load(Relaxed) as u64;
        let closed_connections = self.closed_connections.load(Relaxed);
        let renewals = self.lease_renewals.load(Relaxed);
        let failed_writes = self.failed_writes.load(Relaxed);
        let leader_changes = self.shared.running.leader_changes();
        let server_metrics = [
            (
                COUNTER,
                "etcd_server_leader_changes_seen_total",
                "Number of times that this node has gained a leader.",
                leader_changes,
            ),
            (
                COUNTER,
                "etcd_server_proposals_failed_total",
                "Client writes that ended without a known outcome.",
                failed_writes,
            ),
            (COUNTER, "etcd_debugging_lease_renewed_total", "Lease renewals for this node's clients.", renewals),
            (GAUGE, "paxos_etcd_connections", "Open client connections.", connections),
            (
                COUNTER,
                "paxos_etcd_connections_closed_total",
                "Connections rejected, or closed after an error.",
                closed_connections,
            ),
            (GAUGE, "paxos_etcd_call_bytes", "Memory used by open calls and unsent responses.", call_bytes),
        ];

        let expiry_metric = self.shared.running.tls.as_ref().and_then(HttpTls::expiry).map(|timestamp| {
            (
                GAUGE,
                "paxos_etcd_certificate_expiry_timestamp_seconds",
                "Earliest expiry time of the certificates that all clients of this port need.",
                timestamp,
            )
        });
        let renewal_metric = self.shared.running.tls.as_ref().map(|tls| {
            let help = "Whether the node has rejected changed TLS files for clients and is still using the old ones.";
            (GAUGE, "paxos_etcd_certificate_renewal_refused", help, tls.has_refused_renewal().into())
        });

        // Render the metrics that have a single value.
        let render_metric = |(kind, name, help, value)| format!("{}{name} {value}\n", metric_header(kind, name, help));
        let text: String = member_metrics
            .into_iter()
            .chain(server_metrics)
            .chain(expiry_metric)
            .chain(renewal_metric)
            .map(render_metric)
            .collect();

        // Render the call counters, with one series for each method and status code.
        let mut started_text = metric_header(COUNTER, "grpc_server_started_total", "Calls started.");
        let mut handled_text =
            metric_header(COUNTER, "grpc_server_handled_total", "Calls completed, successfully or not.");
        for ((path, call_kind), counts) in METHODS.iter().zip(&self.calls_by_method) {
            let (service, method) = path[1..].split_once('/').unwrap_or_default();
            let grpc_type = match call_kind {
                CallKind::ShortUnary | CallKind::LongUnary => "unary",
                CallKind::ServerStreaming => "server_stream",
                CallKind::BidiStreaming => "bidi_stream",
            };
            let labels = format!(r#"grpc_method="{method}",grpc_service="{service}",grpc_type="{grpc_type}""#);

            let _ = writeln!(started_text, "grpc_server_started_total{{{labels}}} {}", counts.started.load(Relaxed));
            for (code, count) in Code::ALL.iter().zip(&counts.handled_by_code) {
                // The series for `OK` is always present, and the others only once their code has occurred.
                let (code, count) = match (code, count.load(Relaxed)) {
                    (Code::Ok, count) => ("OK".into(), count),
                    (_, 0) => continue,
                    (code, count) => (format!("{code:?}"), count),
                };
                let _ = writeln!(handled_text, r#"grpc_server_handled_total{{grpc_code="{code}",{labels}}} {count}"#);
            }
        }

        let mut rejections_text =
            metric_header(COUNTER, "paxos_etcd_refusals_total", "Calls and watches rejected because of a limit.");
        for (limit, total) in self.shared.rejections.totals() {
            let _ = writeln!(rejections_text, r#"paxos_etcd_refusals_total{{limit="{limit}"}} {total}"#);
        }

        text + &rejections_text + &render_sync_histogram(&self.shared.running.counts()) + &started_text + &handled_text
    }
}

/// Reads the metrics that come from the node's state machine, each as (type, name, help text, value).
fn read_member_metrics(member: &Member) -> Vec<(&'static str, &'static str, &'static str, u64)> {
    let store = member.store();
    let status = member.service().counters();
    let leases = store.lease_count() as u64;
    let compacted = store.compacted().max(0) as u64;
    let watches = member.watch_counts();

    vec![
        (GAUGE, "etcd_server_has_leader", "Whether this node knows of a leader.", status.leader.is_some().into()),
        (GAUGE, "etcd_server_is_leader", "Whether this node is the leader.", status.leads.into()),
        (GAUGE, "etcd_debugging_mvcc_current_revision", "Revision of the last change.", store.revision() as u64),
        (GAUGE, "etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.", compacted),
        (GAUGE, "etcd_debugging_mvcc_keys_total", "Current number of keys.", store.key_count() as u64),
        (GAUGE, "etcd_mvcc_db_total_size_in_bytes", "Size of all versions and leases.", store.size() as u64),
        (
            GAUGE,
            "etcd_server_quota_backend_bytes",
            "Maximum size of all versions and leases.",
            paxos_kv::MAX_STORE as u64,
        ),
        (GAUGE, "etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", watches.streams as u64),
        (GAUGE, "etcd_debugging_mvcc_watcher_total", "Current number of watches.", watches.watches as u64),
        (GAUGE, "etcd_debugging_mvcc_slow_watcher_total", "Watches that are catching up.", watches.behind as u64),
        (COUNTER, "etcd_debugging_mvcc_events_total", "Events sent to watches.", watches.events),
        (GAUGE, "paxos_etcd_leases", "Current number of leases.", leases),
        (COUNTER, "etcd_debugging_lease_granted_total", "Leases granted.", store.grants()),
        (
            COUNTER,
            "etcd_debugging_lease_revoked_total",
            "Leases revoked or expired.",
            store.grants().saturating_sub(leases),
        ),
    ]
}

/// Renders the histogram of log sync durations.
fn render_sync_histogram(counts: &Counts) -> String {
    let name = "etcd_disk_wal_fsync_duration_seconds";
    let mut text = metric_header("histogram", name, "Time taken to sync the log.");
    for (upper_bound, count) in counts.syncs_within() {
        let _ = writeln!(text, r#"{name}_bucket{{le="{}"}} {count}"#, upper_bound.as_millis() as f64 / 1e3);
    }

    let total = counts.syncs;
    let seconds = counts.sync_time.as_secs_f64();
    let _ = writeln!(text, "{name}_bucket{{le=\"+Inf\"}} {total}\n{name}_sum {seconds}\n{name}_count {total}");
    text
}

/// Renders the `HELP` and `TYPE` lines that introduce a metric.
fn metric_header(kind: &str, name: &str, help: &str) -> String {
    format!("# HELP {name} {help}\n# TYPE {name} {kind}\n")
}

const GAUGE: &str = "gauge";
const COUNTER: &str = "counter";
/// How long to wait for the node's process (its state machine) to report its metrics.
const PROCESS_TIMEOUT: Duration = Duration::from_millis(500);
