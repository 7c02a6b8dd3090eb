//! The address at which a node listens, if its own address is a host name.

use std::{
    collections::BTreeMap,
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    thread,
    time::{Duration, Instant},
};

use paxos_node::Address;
use paxos_process::NodeId;
use tracing::{info, warn};

use crate::os::ending::Stopping;

/// Returns the address at which a node listens. `own` is its address for other nodes, and `peers` has theirs. Waits
/// until a host name can be resolved, because a name server can start later than the node. Returns `None` if the user
/// stops the node in the meantime. But if the first lookup succeeds, its result is always returned, so that a new node
/// can record that it is new (see [`Stopping`]). `waits` is called when a lookup has failed.
pub(crate) fn at(
    node: NodeId,
    own: &Address,
    peers: &BTreeMap<NodeId, Address>,
    stopping: &Stopping,
    waits: impl Fn(),
) -> Option<SocketAddr> {
    let since = Instant::now();
    let mut is_reported = false;
    loop {
        match own.resolve(Instant::now() + PAUSE) {
            Ok(addresses) => {
                let deadline = Instant::now() + PAUSE;
                let is_elsewhere = |peer: &Address| !peer.resolve(deadline).is_ok_and(|at| at.iter().any(is_loopback));
                let is_name = own.to_string().parse::<SocketAddr>().is_err();
                let address = choose(&addresses, || is_name && peers.values().any(is_elsewhere));
                if is_name && address.ip().is_unspecified() {
                    info!(
                        target: "paxos::node",
                        %node, name = %own, %address,
                        "listening on all addresses, because this node's host name resolves only to a loopback \
                         address here, which other machines can't reach. To choose one address, use --listen"
                    );
                }
                return Some(address);
            }
            // The lookup takes longer than `PAUSE`, but not long enough for a warning. It still runs, and the next call
            // waits for its result.
            Err(error) if error.kind() == ErrorKind::TimedOut && since.elapsed() < SLOW_LOOKUP => {}
            Err(error) if !is_reported => {
                warn!(
                    target: "paxos::node",
                    %node, %error, "waiting until this node's own host name can be resolved. To start without \
                                    resolving it, use --listen"
                );
                is_reported = true;
                waits();
            }
            Err(_) => {}
        }
        if stopping.is_requested() {
            return None;
        }
        thread::sleep(PAUSE);
    }
}

/// Warns if the address of a node is `0.0.0.0` or `[::]`. A cluster works with it until its members change.
pub(crate) fn check_own(node: NodeId, own: &Address) {
    if own.is_unspecified() {
        warn!(
            target: "paxos::node", %node,
            "other machines can't reach {node} at {own}. Specify its real address in --peers, as {}=HOST:{}. To \
             listen on all addresses, add --listen {own}",
            node.0, own.port()
        );
    }
}

/// Returns the first of a node's own addresses that belongs to this machine, or else the first one. But if some peers
/// are on other machines, they cannot reach a loopback address. The installer of Debian gives such an address to the
/// name of the machine, in `/etc/hosts`. Then the result is the first other address, or the unspecified address.
fn choose(own: &[SocketAddr], has_peers_elsewhere: impl FnOnce() -> bool) -> SocketAddr {
    let is_here = |address: &&SocketAddr| UdpSocket::bind((address.ip(), 0)).is_ok();
    let first = *own.iter().find(is_here).unwrap_or(&own[0]);
    if !is_loopback(&first) || !has_peers_elsewhere() {
        return first;
    }
    let all = if first.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    let others = own.iter().filter(|address| !is_loopback(address));
    others.copied().find(|address| is_here(&address)).unwrap_or(SocketAddr::new(all, first.port()))
}

fn is_loopback(address: &SocketAddr) -> bool {
    address.ip().is_loopback()
}

/// How long a lookup may take before there is a warning.
const SLOW_LOOKUP: Duration = Duration::from_secs(5);
/// How long to wait for the result of a lookup, and then how long to pause. After each pause, the node checks whether
/// the user has stopped it.
const PAUSE: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::ending::Haste;

    #[test]
    fn a_node_listens_at_an_address_of_this_machine() {
        let peers = |peer: &str| BTreeMap::from([(NodeId(2), peer.parse().unwrap())]);
        let at =
            |own: &str, peer| at(NodeId(1), &own.parse().unwrap(), &peers(peer), &Stopping::default(), || {}).unwrap();
        let check = |own, peer, expected: &str| assert_eq!(at(own, peer).to_string(), expected, "{own}, {peer}");
        // An IP address is used as it is.
        check("127.0.0.1:7001", "192.0.2.1:7001", "127.0.0.1:7001");
        assert!(at("localhost:7001", "localhost:7002").ip().is_loopback());
        assert!(at("localhost:7001", "192.0.2.1:7001").ip().is_unspecified());
    }

    #[test]
    fn a_node_with_peers_on_other_machines_does_not_listen_only_at_loopback() {
        // No machine has the address 192.0.2.1 (RFC 5737).
        let check = |own: &[&str], expected: &str, alone: &str| {
            let own: Vec<SocketAddr> = own.iter().map(|address| address.parse().unwrap()).collect();
            assert_eq!(choose(&own, || true).to_string(), expected, "{own:?}");
            assert_eq!(choose(&own, || false).to_string(), alone, "{own:?}");
        };
        check(&["127.0.1.1:7"], "0.0.0.0:7", "127.0.1.1:7");
        check(&["127.0.1.1:7", "192.0.2.1:7"], "0.0.0.0:7", "127.0.1.1:7");
        check(&["192.0.2.1:7"], "192.0.2.1:7", "192.0.2.1:7");
        check(&["192.0.2.1:7", "127.0.0.1:7"], "0.0.0.0:7", "127.0.0.1:7");
    }

    #[test]
    fn a_node_that_is_stopped_while_it_starts_still_gets_its_address() {
        let stopping = Stopping::default();
        stopping.request(Haste::HandOver);
        assert!(at(NodeId(1), &"127.0.0.1:7001".parse().unwrap(), &BTreeMap::new(), &stopping, || {}).is_some());
    }

    #[test]
    fn a_node_that_waits_for_its_name_can_be_stopped() {
        let own = "no..such..host:7001".parse().unwrap();
        let stopping = Stopping::default();
        thread::scope(|threads| {
            let waiting = threads.spawn(|| at(NodeId(1), &own, &BTreeMap::new(), &stopping, || {}));
            stopping.request(Haste::HandOver);
            assert_eq!(waiting.join().unwrap(), None);
        });
    }
}
