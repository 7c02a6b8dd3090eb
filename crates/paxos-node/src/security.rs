//! Decides whether a port would be open to the network, which means that programs on other machines could use it
//! without authentication. A node refuses to listen on such a port unless its operator allows it.
//!
//! The rule covers every port that gives access to the data. The metrics port is exempt, because it changes nothing and
//! reveals only counters and the node's readiness.

use std::net::SocketAddr;

use crate::{HttpTls, Key};

/// A kind of port, with the credentials that protect it.
#[derive(Clone, Copy)]
pub enum PortSecurity<'a> {
    /// The port for a node's peers and clients.
    Node(Option<&'a Key>),
    /// An HTTP port for third-party clients, to which the cluster key doesn't apply.
    Http(Option<&'a HttpTls>),
}

impl PortSecurity<'_> {
    /// Whether every caller must prove that it holds the cluster key or a trusted certificate.
    #[must_use]
    pub fn authenticates_callers(self) -> bool {
        match self {
            Self::Node(None) | Self::Http(None) => false,
            Self::Node(Some(key)) => {
                // While plaintext is allowed, a caller can avoid presenting a certificate by not using TLS.
                let requires_certificate = key.tls().is_some_and(|tls| !tls.options().allow_plaintext);
                requires_certificate || key.if_has_secret().is_some()
            }
            Self::Http(Some(tls)) => tls.requires_certificate(),
        }
    }

    /// Whether the port is open to the network if it listens on `address`.
    #[must_use]
    pub fn is_open_at(self, address: SocketAddr) -> bool {
        // The canonical form of an IPv4-mapped address, such as `::ffff:127.0.0.1`, is its IPv4 address.
        !self.authenticates_callers() && !address.ip().to_canonical().is_loopback()
    }
}
