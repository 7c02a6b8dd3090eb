//! Tells the operator of a node when its certificate ends, and when all its connections use TLS.

use std::time::Duration;

use paxos_process::NodeId;
use tokio::{join, time::sleep};
use tracing::{info, warn};

use super::{HttpTls, Tls};
use crate::Stats;

impl HttpTls {
    /// Warns in the log before the certificate ends. Runs until it is dropped.
    pub async fn watch(self, node: NodeId) {
        self.0.watch_files(node, || {}).await;
    }

    /// When the certificate or its authority ends, in seconds since 1970.
    #[must_use]
    pub fn expiry(&self) -> Option<u64> {
        self.0.sessions().ok().map(|sessions| sessions.expiry())
    }
}

impl Tls {
    /// From this call on, the files are those of a node, whose current `hosts` a renewal must keep. The result runs
    /// until the node ends.
    pub(crate) fn watch(self, node: NodeId, hosts: impl Fn() -> Vec<String>, stats: Stats) -> impl Future<Output = ()> {
        let (tls, counts) = (self.clone(), stats.clone());
        let look = move || {
            tls.0.names.are_of_a_node();
            for host in hosts() {
                [true, false].into_iter().for_each(|is_peer| tls.0.names.add(&host, is_peer));
            }
            let (expiry, is_refused) = (tls.sessions().ok().map(|it| it.expiry()), tls.has_refused_renewal());
            let mut counts = counts.lock();
            (counts.certificate_expiry, counts.has_refused_renewal) = (expiry, is_refused);
        };
        look();
        async move { _ = join!(self.watch_files(node, look), self.watch_connections(node, &stats)) }
    }

    /// New connections fail as soon as a certificate expires. Open ones keep working, so the node still looks healthy.
    async fn watch_files(&self, node: NodeId, look: impl Fn()) {
        let mut logged = None;
        loop {
            look();
            let sessions = self.sessions();
            let warning = sessions.map_or_else(|error| Some(error.to_string()), |sessions| sessions.warning());
            if let Some(warning) = warning.as_ref().filter(|_| warning != logged) {
                warn!(target: "paxos::node", %node, "new TLS connections will fail because {warning}");
            }
            logged = warning;
            sleep(FILES).await;
        }
    }

    async fn watch_connections(&self, node: NodeId, stats: &Stats) {
        let (mut logged, mut total) = (None, 0);
        while self.options().allow_plaintext {
            let counts = stats.counts();
            let peers = counts.peers.iter().filter(|(_, peer)| !(peer.connected && peer.encrypted));
            let mut missing: Vec<_> = peers.map(|(peer, _)| format!("the link to {peer}")).collect();
            let has_callers = 0 < counts.plaintext_open || total < counts.plaintext_accepted;
            missing.extend(has_callers.then(|| "some callers".into()));
            match missing.join(", ") {
                _ if logged.as_ref() == Some(&missing) => {}
                missing if missing.is_empty() => info!(
                    target: "paxos::node", %node,
                    "all connections use TLS. Once every node reports this, restart the nodes one at a time without \
                     --allow-plaintext"
                ),
                missing => warn!(
                    target: "paxos::node", %node,
                    "keep --allow-plaintext for now. Not using TLS yet: {missing}"
                ),
            }
            (logged, total) = (Some(missing), counts.plaintext_accepted);
            sleep(CONNECTIONS).await;
        }
    }
}

/// The time between two looks at the files.
const FILES: Duration = Duration::from_secs(2);
/// The time between two looks at the connections.
const CONNECTIONS: Duration = Duration::from_secs(1);
