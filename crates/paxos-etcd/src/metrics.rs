//! The metrics of calls, watches, leases, revisions and syncs. They have the names of etcd where it has some, for its
//! dashboards and alerts.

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
    limits::Usage,
    methods::{METHODS, Shape},
    shared::Shared,
    status::Code,
};

/// A node, and the counters of its server.
pub(crate) struct Monitor {
    pub(crate) shared: Arc<Shared>,
    pub(crate) usage: Arc<Usage>,
    pub(crate) closed: AtomicU64,
    pub(crate) renewals: AtomicU64,
    pub(crate) failed_writes: AtomicU64,
    /// The calls that have begun, and have not ended.
    open: AtomicU64,
    /// For each method: the calls that have begun, and those that have ended with each code.
    calls: Vec<(AtomicU64, [AtomicU64; Code::ALL.len()])>,
}

impl Monitor {
    /// Also adds the metrics to those of `--metrics`.
    pub(crate) fn new(shared: Arc<Shared>, runtime: Handle) -> Arc<Self> {
        let (usage, closed, renewals, failed_writes, open) = Default::default();
        let calls = METHODS.iter().map(|_| Default::default()).collect();
        let this = Arc::new(Self { shared, usage, closed, renewals, failed_writes, open, calls });
        let weak = Arc::downgrade(&this);
        this.shared.port.add_metrics(move || {
            let (weak, (sender, text)) = (weak.clone(), mpsc::channel());
            runtime.spawn(async move { sender.send(weak.upgrade()?.text().await).ok() });
            text.recv_timeout(2 * MOMENT).unwrap_or_default()
        });
        this
    }

    pub(crate) fn started(&self, method: usize) {
        self.calls[method].0.fetch_add(1, Relaxed);
        self.open.fetch_add(1, Relaxed);
    }

    pub(crate) fn handled(&self, method: usize, code: Code) {
        self.calls[method].1[code as usize].fetch_add(1, Relaxed);
        self.open.fetch_sub(1, Relaxed);
    }

    pub(crate) fn open_calls(&self) -> u64 {
        self.open.load(Relaxed)
    }

    /// All metrics, in the text format of Prometheus. Those of the store are missing while its disk hangs.
    pub(crate) async fn text(&self) -> String {
        let of_member = timeout(MOMENT, self.shared.port.look(of_member)).await.ok().flatten().unwrap_or_default();
        let [connections, bytes] = [&self.usage.connections, &self.usage.bytes].map(|sum| sum.load(Relaxed) as u64);
        let [closed, renewals, failed] =
            [&self.closed, &self.renewals, &self.failed_writes].map(|count| count.load(Relaxed));
        let changes = self.shared.port.leader_changes();
        let of_server = [
            (
                COUNTER,
                "etcd_server_leader_changes_seen_total",
                "Number of times that this node has gained a leader.",
                changes,
            ),
            (
                COUNTER,
                "etcd_server_proposals_failed_total",
                "Client writes that ended without a known outcome.",
                failed,
            ),
            (COUNTER, "etcd_debugging_lease_renewed_total", "Lease renewals for this node's clients.", renewals),
            (GAUGE, "paxos_etcd_connections", "Open client connections.", connections),
            (COUNTER, "paxos_etcd_connections_closed_total", "Connections rejected, or closed after an error.", closed),
            (GAUGE, "paxos_etcd_call_bytes", "Memory used by open calls and unsent responses.", bytes),
        ];
        let expiry = self.shared.port.tls.as_ref().and_then(HttpTls::expiry).map(|end| {
            (
                GAUGE,
                "paxos_etcd_certificate_expiry_timestamp_seconds",
                "Earliest expiry time of the certificates that all clients of this port need.",
                end,
            )
        });
        let refused = self.shared.port.tls.as_ref().map(|tls| {
            let what = "Whether the node has rejected changed TLS files for clients and is still using the old ones.";
            (GAUGE, "paxos_etcd_certificate_renewal_refused", what, tls.has_refused_renewal().into())
        });
        let lines = |(kind, name, what, value)| format!("{}{name} {value}\n", head(kind, name, what));
        let text: String = of_member.into_iter().chain(of_server).chain(expiry).chain(refused).map(lines).collect();
        let mut started = head(COUNTER, "grpc_server_started_total", "Calls started.");
        let mut handled = head(COUNTER, "grpc_server_handled_total", "Calls completed, successfully or not.");
        for ((path, shape), (begun, ended)) in METHODS.iter().zip(&self.calls) {
            let (service, method) = path[1..].split_once('/').unwrap_or_default();
            let kind = match shape {
                Shape::Short | Shape::Long => "unary",
                Shape::Responses => "server_stream",
                Shape::Streams => "bidi_stream",
            };
            let labels = format!(r#"grpc_method="{method}",grpc_service="{service}",grpc_type="{kind}""#);
            let _ = writeln!(started, "grpc_server_started_total{{{labels}}} {}", begun.load(Relaxed));
            for (code, count) in Code::ALL.iter().zip(ended) {
                let (code, count) = match (code, count.load(Relaxed)) {
                    (Code::Ok, count) => ("OK".into(), count),
                    (_, 0) => continue,
                    (code, count) => (format!("{code:?}"), count),
                };
                let _ = writeln!(handled, r#"grpc_server_handled_total{{grpc_code="{code}",{labels}}} {count}"#);
            }
        }
        let mut refusals = head(COUNTER, "paxos_etcd_refusals_total", "Calls and watches rejected because of a limit.");
        for (limit, total) in self.shared.refusals.totals() {
            let _ = writeln!(refusals, r#"paxos_etcd_refusals_total{{limit="{limit}"}} {total}"#);
        }
        text + &refusals + &syncs(&self.shared.port.counts()) + &started + &handled
    }
}

fn of_member(member: &Member) -> Vec<(&'static str, &'static str, &'static str, u64)> {
    let (store, status) = (member.store(), member.service().counters());
    let (leases, compacted) = (store.lease_count() as u64, store.compacted().max(0) as u64);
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

fn syncs(counts: &Counts) -> String {
    let name = "etcd_disk_wal_fsync_duration_seconds";
    let mut text = head("histogram", name, "Time taken to sync the log.");
    for (limit, count) in counts.syncs_within() {
        let _ = writeln!(text, r#"{name}_bucket{{le="{}"}} {count}"#, limit.as_millis() as f64 / 1e3);
    }
    let (all, seconds) = (counts.syncs, counts.sync_time.as_secs_f64());
    let _ = writeln!(text, "{name}_bucket{{le=\"+Inf\"}} {all}\n{name}_sum {seconds}\n{name}_count {all}");
    text
}

fn head(kind: &str, name: &str, what: &str) -> String {
    format!("# HELP {name} {what}\n# TYPE {name} {kind}\n")
}

const GAUGE: &str = "gauge";
const COUNTER: &str = "counter";
/// How long to wait for the process.
const MOMENT: Duration = Duration::from_millis(500);
