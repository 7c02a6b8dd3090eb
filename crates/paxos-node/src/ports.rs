//! Finds free ports for a cluster that runs on this machine.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, ErrorKind},
    net::{Ipv4Addr, SocketAddr, TcpListener},
    ops::Range,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use paxos_process::{NodeId, NodeSet};

/// The ports that nodes use by default. They lie below the *ephemeral* ports, which start at 32768 (Linux) or 49152
/// (RFC 6335, section 6) and which the system assigns to outgoing connections and to listeners that ask for any port.
/// An ephemeral port could be taken while its node is down, and the node then couldn't restart.
const DEFAULT_PORTS: Range<u16> = 10_000..32_768;

/// The file that holds Linux's first and last ephemeral port. An administrator can change them.
const EPHEMERAL_RANGE_FILE: &str = "/proc/sys/net/ipv4/ip_local_port_range";

/// Returns the ports that nodes may use, given the contents of [`EPHEMERAL_RANGE_FILE`]. If almost all ports are
/// ephemeral, this falls back to [`DEFAULT_PORTS`], and a node whose port is taken has to wait until it is free again.
fn usable_ports(ephemeral_range: &str) -> Range<u16> {
    let first_ephemeral =
        ephemeral_range.split_whitespace().next().and_then(|port| port.parse().ok()).unwrap_or(DEFAULT_PORTS.end);
    if first_ephemeral < DEFAULT_PORTS.start + MIN_USABLE_PORTS {
        DEFAULT_PORTS
    } else {
        DEFAULT_PORTS.start..first_ephemeral.min(DEFAULT_PORTS.end)
    }
}

/// The offset at which the next search starts. It is initially random and advances with every search, to avoid the
/// ports that an earlier search in this program returned, whose nodes may be down.
static NEXT_SEARCH_OFFSET: OnceLock<AtomicUsize> = OnceLock::new();

/// Picks a free address on 127.0.0.1 for each node of a cluster that runs on this machine.
///
/// The ports lie below the system's ephemeral range, so they stay free while a node is down, unless another program
/// asks for that specific port. This isn't possible on FreeBSD, or on Linux if `ip_local_port_range` starts below
/// 11000.
///
/// # Errors
///
/// Fails if the system cannot provide random numbers, if too few ports are free, or if binding a port fails for another
/// reason.
pub fn free_addresses(nodes: NodeSet) -> io::Result<BTreeMap<NodeId, SocketAddr>> {
    let mut random_bytes = [0; 2];
    getrandom::fill(&mut random_bytes).map_err(|error| io::Error::other(error.to_string()))?;
    let next_offset =
        NEXT_SEARCH_OFFSET.get_or_init(|| AtomicUsize::new(usize::from(u16::from_ne_bytes(random_bytes))));
    let ports = usable_ports(&fs::read_to_string(EPHEMERAL_RANGE_FILE).unwrap_or_default()); // Linux only
    let offset = next_offset.fetch_add(SEARCH_OFFSET_STEP, Ordering::Relaxed) % ports.len();
    let candidates = ports.clone().cycle().skip(offset).take(ports.len());

    // Keep all listeners open until the last port has been found, so that the ports are distinct.
    let bind_results = candidates.map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)));
    let is_taken = |error: &io::Error| matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::PermissionDenied);
    let free_listeners = bind_results.filter(|result| !result.as_ref().is_err_and(is_taken));
    let listeners = free_listeners.take(nodes.len()).collect::<io::Result<Vec<_>>>()?;
    if listeners.len() < nodes.len() {
        return Err(io::Error::new(ErrorKind::AddrInUse, "there aren't enough free ports on 127.0.0.1"));
    }

    nodes.iter().zip(&listeners).map(|(node, listener)| Ok((node, listener.local_addr()?))).collect()
}

/// The smallest range to pick ports from. With fewer ports, two clusters would often pick the same ones.
const MIN_USABLE_PORTS: u16 = 1_000;
/// The distance, in ports, between the starting points of two consecutive searches.
const SEARCH_OFFSET_STEP: usize = 255;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_addresses_are_distinct_and_not_ephemeral() {
        let addresses = free_addresses(NodeSet::first(20)).unwrap();
        let ephemeral_range = fs::read_to_string(EPHEMERAL_RANGE_FILE).unwrap_or_else(|_| "49152 65535".into());
        let first_ephemeral: u16 = ephemeral_range.split_whitespace().next().unwrap().parse().unwrap();
        assert!(
            first_ephemeral < 11_000 || addresses.values().all(|address| address.port() < first_ephemeral),
            "{addresses:?}"
        );

        // They can all be bound at once, so they are distinct.
        let listeners: io::Result<Vec<_>> = addresses.values().map(TcpListener::bind).collect();
        assert_eq!(listeners.unwrap().len(), 20);
    }

    #[test]
    fn usable_ports_end_where_the_ephemeral_range_starts() {
        for (ephemeral_range, expected) in [
            ("32768\t60999\n", 10_000..32_768),
            ("15000\t65000\n", 10_000..15_000),
            ("49152\t65535\n", 10_000..32_768),
            ("1024\t65535\n", 10_000..32_768),
            ("", 10_000..32_768),
        ] {
            assert_eq!(usable_ports(ephemeral_range), expected, "{ephemeral_range:?}");
        }
    }
}
