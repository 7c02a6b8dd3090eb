//! Keeps a node from serving the network without authentication. [`PortSecurity`] has the rule, and this file applies
//! it to a node's settings and tells the operator what each port needs.

use std::net::SocketAddr;

use paxos_node::{HttpTls, Key, PortSecurity};
use tracing::warn;

use crate::node::settings::Settings;

impl Settings {
    /// Whether the port for peers and clients may listen on any address, rather than only on loopback.
    pub(crate) fn may_serve_network(&self) -> bool {
        self.config.allow_unauthenticated || PortSecurity::Node(self.config.key.as_ref()).authenticates_callers()
    }

    /// Checks that the port for peers and clients may listen on `address`. The error message is meant for the user.
    pub(crate) fn check_node_port(&self, address: SocketAddr) -> Result<(), String> {
        let key = self.config.key.as_ref();
        if self.config.allow_unauthenticated || !PortSecurity::Node(key).is_open_at(address) {
            return Ok(());
        }

        let tls_note = if key.and_then(Key::tls).is_some() {
            "note: with --allow-plaintext, a caller doesn't need a certificate\n"
        } else {
            ""
        };
        let advice = format!(
            "{tls_note}help: give all nodes and their clients the same cluster key with --key. To create one, run \
             `(umask 077; openssl rand -hex 32 > key)`"
        );
        Err(self.refusal(&address.to_string(), &advice))
    }

    /// Like [`check_node_port`](Self::check_node_port), but for the port that serves the etcd API.
    pub(crate) fn check_etcd_port(&self, address: SocketAddr, tls: Option<&HttpTls>) -> Result<(), String> {
        if !PortSecurity::Http(tls).is_open_at(address) {
            return Ok(());
        }

        if self.config.allow_unauthenticated {
            warn!(
                target: "paxos::node", node = %self.id, %address,
                "--trusted-ca-file is not set, so etcd clients are not authenticated"
            );
            return Ok(());
        }
        let advice = "note: the cluster key doesn't protect this port, because etcd clients can't use it\n\
                      help: require client certificates with --cert-file, --key-file and --trusted-ca-file";
        Err(self.refusal(&format!("etcd clients at {address}"), advice))
    }

    /// Formats the error for a `port` that would be open to the network.
    fn refusal(&self, port: &str, advice: &str) -> String {
        format!(
            "{} refuses to serve {port} without authentication, because any program that can reach this address could \
             read and change the data\n\
             {advice}\n\
             help: if you trust every program on the network, use --allow-unauthenticated",
            self.id
        )
    }
}
