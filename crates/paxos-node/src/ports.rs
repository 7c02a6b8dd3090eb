//! Free ports for a cluster on this machine.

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

/// The system gives ports from 32768 (Linux) or 49152 (RFC 6335, section 6) to connections, and to listeners that ask
/// for any port. Such a port could be taken while its node is down, and then the node could not start again.
const PORTS: Range<u16> = 10_000..32_768;

/// The first and the last port that Linux gives to connections. An administrator can change them.
const GIVEN: &str = "/proc/sys/net/ipv4/ip_local_port_range";

/// The ports for nodes. `given` is the content of the file [`GIVEN`]. If the system gives almost all ports to
/// connections, the result is [`PORTS`] nevertheless. Then a node whose port is taken must wait until it is free again.
fn ports(given: &str) -> Range<u16> {
    let first = given.split_whitespace().next().and_then(|first| first.parse().ok()).unwrap_or(PORTS.end);
    if first < PORTS.start + ENOUGH { PORTS } else { PORTS.start..first.min(PORTS.end) }
}

/// Where the next search begins. No search of this program begins at a port that an earlier one has found, because the
/// node of this port can be down.
static NEXT: OnceLock<AtomicUsize> = OnceLock::new();

/// Selects a free address on 127.0.0.1 for each node of a cluster on this machine. The ports are below those that the
/// system gives to connections, so they stay free while a node is down, unless another program asks for this port. This
/// is not possible on FreeBSD, and on Linux if `ip_local_port_range` begins below 11000.
///
/// # Errors
///
/// If the system has no random numbers, or if too few ports are free.
pub fn free_addresses(nodes: NodeSet) -> io::Result<BTreeMap<NodeId, SocketAddr>> {
    let mut random = [0; 2];
    getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
    let next = NEXT.get_or_init(|| AtomicUsize::new(usize::from(u16::from_ne_bytes(random))));
    let ports = ports(&fs::read_to_string(GIVEN).unwrap_or_default()); // other systems do not have this file
    let first = next.fetch_add(usize::from(u8::MAX), Ordering::Relaxed) % ports.len();
    let ports = ports.clone().cycle().skip(first).take(ports.len());
    // All listeners stay open until the last port is known, so the ports differ.
    let listeners = ports.map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)));
    let is_taken = |error: &io::Error| matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::PermissionDenied);
    let free = listeners.filter(|bound| !bound.as_ref().is_err_and(is_taken));
    let held = free.take(nodes.len()).collect::<io::Result<Vec<_>>>()?;
    if held.len() < nodes.len() {
        return Err(io::Error::new(ErrorKind::AddrInUse, "there aren't enough free ports on 127.0.0.1"));
    }
    nodes.iter().zip(&held).map(|(node, listener)| Ok((node, listener.local_addr()?))).collect()
}

/// The smallest number of ports from which to select. With fewer ports, two clusters would often select the same ones.
const ENOUGH: u16 = 1_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_addresses_differ_and_no_connection_takes_them() {
        let addresses = free_addresses(NodeSet::first(20)).unwrap();
        let given = fs::read_to_string(GIVEN).unwrap_or_else(|_| "49152 65535".into());
        let first: u16 = given.split_whitespace().next().unwrap().parse().unwrap();
        assert!(first < 11_000 || addresses.values().all(|address| address.port() < first), "{addresses:?}");
        // All of them can be bound at the same time, so they differ.
        let bound: io::Result<Vec<_>> = addresses.values().map(TcpListener::bind).collect();
        assert_eq!(bound.unwrap().len(), 20);
    }

    #[test]
    fn ports_end_where_those_of_connections_begin() {
        for (given, expected) in [
            ("32768\t60999\n", 10_000..32_768),
            ("15000\t65000\n", 10_000..15_000),
            ("49152\t65535\n", 10_000..32_768),
            ("1024\t65535\n", 10_000..32_768),
            ("", 10_000..32_768),
        ] {
            assert_eq!(ports(given), expected, "{given:?}");
        }
    }
}
