//! The [`Address`] trait, which covers what the host logic needs to know about a network address.

use alloc::{collections::BTreeMap, string::String};
use core::{fmt::Display, net::SocketAddr, str::FromStr};

use paxos_process::NodeId;

/// A node's network address, which the log stores as text. The implementation on a real node also caches the last
/// lookup of the host name.
pub trait Address: Clone + PartialEq + Display + FromStr {
    /// The address as text, usually `HOST:PORT`.
    fn text(&self) -> &str;

    /// Whether the host is `0.0.0.0` or `[::]`. A node can listen on such an address, but other machines can't connect
    /// to it.
    fn is_unspecified(&self) -> bool {
        self.text().parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified())
    }

    /// The port, if the text has one.
    fn port(&self) -> Option<u16> {
        let (_host, port) = self.text().rsplit_once(':')?;
        port.parse().ok()
    }
}

impl Address for String {
    fn text(&self) -> &str {
        self
    }
}

/// Parses each node's address, and skips the invalid ones.
pub(crate) fn parse_addresses<'a, A: Address>(
    texts: impl IntoIterator<Item = (&'a NodeId, &'a String)>,
) -> BTreeMap<NodeId, A> {
    texts.into_iter().filter_map(|(node, text)| Some((*node, text.parse().ok()?))).collect()
}
