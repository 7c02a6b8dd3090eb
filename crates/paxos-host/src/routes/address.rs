//! What the decisions need to know about an address.

use alloc::{collections::BTreeMap, string::String};
use core::{fmt::Display, net::SocketAddr, str::FromStr};

use paxos_process::NodeId;

/// The address of a node. The log has it as text. A real one also remembers the last lookup of its host name.
pub trait Address: Clone + PartialEq + Display + FromStr {
    /// The text, usually `HOST:PORT`.
    fn text(&self) -> &str;

    /// Whether the host is `0.0.0.0` or `[::]`. A node can listen at such an address, but other machines cannot use it.
    fn is_unspecified(&self) -> bool {
        self.text().parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified())
    }

    /// The port, if the text has one.
    fn port(&self) -> Option<u16> {
        self.text().rsplit_once(':')?.1.parse().ok()
    }
}

impl Address for String {
    fn text(&self) -> &str {
        self
    }
}

/// The valid addresses among these texts.
pub(crate) fn parse_all<'a, A: Address>(
    texts: impl IntoIterator<Item = (&'a NodeId, &'a String)>,
) -> BTreeMap<NodeId, A> {
    texts.into_iter().filter_map(|(node, text)| Some((*node, text.parse().ok()?))).collect()
}
