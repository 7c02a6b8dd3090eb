//! Background tasks that notify the operator when a node's certificate is about to expire, and when all of its
//! connections have switched to TLS.

use std::time::Duration;

use paxos_process::NodeId;
use tokio::{join, time::sleep};
use tracing::{info, warn};

use super::{HttpTls, Tls};
use crate::Stats;

impl HttpTls {
    /// Polls the files and logs a warning if the certificate is invalid or about to expire. The future runs until it is
    /// dropped.
    pub async fn watch(self, node: NodeId) {
        self.0.watch_files(node, || {}).await;
    }

    /// Returns when the certificate or its CA expires, in seconds since the Unix epoch, or `None` if the files can't be
    /// loaded.
    #[must_use]
    pub fn expiry(&self) -> Option<u64> {
        self.0.current_config().ok().map(|config| config.expiry())
    }
}

impl Tls {
    /// Marks these certificates as a node's, so that a renewal must remain valid for the node's current `hosts`. This
    /// takes effect immediately. The returned future monitors the files and the connections until the node stops.
    pub(crate) fn watch(self, node: NodeId, hosts: impl Fn() -> Vec<String>, stats: Stats) -> impl Future<Output = ()> {
        let tls = self.clone();
        let shared_stats = stats.clone();
        let refresh_names_and_stats = move || {
            tls.0.names.mark_as_server();
            for host in hosts() {
                for is_peer in [true, false] {
                    tls.0.names.add(&host, is_peer);
                }
            }

            let expiry = tls.current_config().ok().map(|config| config.expiry());
            let has_refused_renewal = tls.has_refused_renewal();
            let mut counts = shared_stats.lock();
            counts.certificate_expiry = expiry;
            counts.has_refused_renewal = has_refused_renewal;
        };

        refresh_names_and_stats();
        async move {
            _ = join!(self.watch_files(node, refresh_names_and_stats), self.watch_plaintext_connections(node, &stats));
        }
    }

    /// Polls the files, calling `on_poll` each time, and logs each new warning about them.
    ///
    /// Without the warning, an expired certificate is easy to miss: new connections fail, but open ones keep working,
    /// so the node still looks healthy.
    async fn watch_files(&self, node: NodeId, on_poll: impl Fn()) {
        let mut last_warning = None;
        loop {
            on_poll();

            let config = self.current_config();
            let warning = config.map_or_else(|error| Some(error.to_string()), |config| config.validity_warning());
            if warning != last_warning
                && let Some(warning) = &warning
            {
                warn!(target: "paxos::node", %node, "new TLS connections will fail because {warning}");
            }

            last_warning = warning;
            sleep(FILE_POLL_INTERVAL).await;
        }
    }

    /// While plaintext is allowed, logs which connections don't use TLS yet whenever that changes.
    async fn watch_plaintext_connections(&self, node: NodeId, stats: &Stats) {
        let mut last_report = None;
        let mut last_accepted_count = 0;
        while self.options().allow_plaintext {
            let counts = stats.counts();
            let unencrypted_peers = counts.peers.iter().filter(|(_, peer)| !(peer.connected && peer.encrypted));
            let mut without_tls: Vec<_> = unencrypted_peers.map(|(peer, _)| format!("the link to {peer}")).collect();
            // A short connection can come and go between two polls, so check the total too.
            if counts.plaintext_open > 0 || counts.plaintext_accepted > last_accepted_count {
                without_tls.push("some callers".into());
            }

            match without_tls.join(", ") {
                _ if last_report.as_ref() == Some(&without_tls) => {}
                list if list.is_empty() => info!(
                    target: "paxos::node", %node,
                    "all connections use TLS. Once every node reports this, restart the nodes one at a time without \
                     --allow-plaintext"
                ),
                list => warn!(
                    target: "paxos::node", %node,
                    "keep --allow-plaintext for now. Not using TLS yet: {list}"
                ),
            }

            last_report = Some(without_tls);
            last_accepted_count = counts.plaintext_accepted;
            sleep(CONNECTION_POLL_INTERVAL).await;
        }
    }
}

const FILE_POLL_INTERVAL: Duration = Duration::from_secs(2);
const CONNECTION_POLL_INTERVAL: Duration = Duration::from_secs(1);
