//! Chooses the address that a node listens on, given that its own address may be a host name.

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

use crate::os::ending::ShutdownSignal;

/// Returns the address to listen on. `own_address` is the address at which the `peers` reach this node.
/// `may_serve_network` says whether the node would be allowed to listen on an address other than loopback.
///
/// A name server may start later than the node, so this waits until the host name can be resolved. It calls
/// `on_waiting` the first time that a lookup fails or takes too long, and returns `None` if the user stops the node in
/// the meantime. However, if the first lookup succeeds, its result is always returned, so that a new node can record
/// that it is new (see [`ShutdownSignal`]).
pub(crate) fn resolve(
    node: NodeId,
    own_address: &Address,
    peers: &BTreeMap<NodeId, Address>,
    may_serve_network: bool,
    shutdown: &ShutdownSignal,
    on_waiting: impl Fn(),
) -> Option<SocketAddr> {
    let start_time = Instant::now();
    let mut has_warned = false;

    loop {
        match own_address.resolve(Instant::now() + LOOKUP_INTERVAL) {
            Ok(addresses) => {
                let deadline = Instant::now() + LOOKUP_INTERVAL;
                let is_remote = |peer: &Address| match peer.resolve(deadline) {
                    Ok(resolved) => !resolved.iter().any(is_loopback),
                    // A peer whose name can't be resolved in time counts as remote, unless this node would then refuse
                    // to start. A slow lookup must not stop a local cluster that has no key.
                    Err(_) if may_serve_network => true,
                    Err(error) => {
                        warn!(
                            target: "paxos::node",
                            %node, %peer, %error, "cannot resolve a peer's name, so this node assumes that the peer is \
                                                   on this machine. If it isn't, restart this node with --key"
                        );
                        false
                    }
                };
                let is_host_name = own_address.to_string().parse::<SocketAddr>().is_err();
                let address = choose_address(&addresses, || is_host_name && peers.values().any(is_remote));

                if is_host_name && address.ip().is_unspecified() {
                    info!(
                        target: "paxos::node",
                        %node, name = %own_address, %address,
                        "this node must listen on all addresses, because its host name resolves only to a loopback \
                         address here, which other machines can't reach. To choose one address, use --listen"
                    );
                }
                return Some(address);
            }
            // The lookup has taken longer than `LOOKUP_INTERVAL`, but not long enough for a warning. It is still
            // running, and the next call will wait for its result.
            Err(error) if error.kind() == ErrorKind::TimedOut && start_time.elapsed() < SLOW_LOOKUP_THRESHOLD => {}
            Err(error) if !has_warned => {
                warn!(
                    target: "paxos::node",
                    %node, %error, "waiting until this node's own host name can be resolved. To start without \
                                    resolving it, use --listen"
                );
                has_warned = true;
                on_waiting();
            }
            Err(_) => {}
        }

        if shutdown.is_requested() {
            return None;
        }
        thread::sleep(LOOKUP_INTERVAL);
    }
}

/// Warns if the node's own address is `0.0.0.0` or `[::]`. Such a cluster works only until its membership changes.
pub(crate) fn warn_if_unspecified(node: NodeId, own_address: &Address) {
    if own_address.is_unspecified() {
        warn!(
            target: "paxos::node", %node,
            "other machines can't reach {node} at {own_address}. Specify its real address in --peers, as \
             {}=HOST:{}. To listen on all addresses, add --listen {own_address}",
            node.0, own_address.port()
        );
    }
}

/// Returns the first of the `candidates` that belongs to this machine, or the very first if none does.
///
/// Peers on other machines can't reach a loopback address, yet Debian's installer maps the machine's name to one in
/// `/etc/hosts`. If there are such peers, a loopback address is replaced by the first other local candidate, or by the
/// unspecified address.
fn choose_address(candidates: &[SocketAddr], has_remote_peers: impl FnOnce() -> bool) -> SocketAddr {
    // Binding succeeds only for an address of this machine.
    let is_local = |address: &&SocketAddr| UdpSocket::bind((address.ip(), 0)).is_ok();
    let preferred = *candidates.iter().find(is_local).unwrap_or(&candidates[0]);
    if !is_loopback(&preferred) || !has_remote_peers() {
        return preferred;
    }

    let unspecified =
        if preferred.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    let non_loopback = candidates.iter().filter(|address| !is_loopback(address));
    non_loopback.copied().find(|address| is_local(&address)).unwrap_or(SocketAddr::new(unspecified, preferred.port()))
}

fn is_loopback(address: &SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// How long a lookup may take before a warning is logged.
const SLOW_LOOKUP_THRESHOLD: Duration = Duration::from_secs(5);
/// How long to wait for a lookup's result, and also the delay before the next attempt. Between attempts, the node
/// checks whether the user has stopped it.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::ending::StopMode;

    #[test]
    fn node_listens_on_a_local_address() {
        let peers = |peer: &str| BTreeMap::from([(NodeId(2), peer.parse().unwrap())]);
        let listen_address = |own_address: &str, peer| {
            resolve(NodeId(1), &own_address.parse().unwrap(), &peers(peer), true, &ShutdownSignal::default(), || {})
                .unwrap()
        };
        let check = |own_address, peer, expected: &str| {
            assert_eq!(listen_address(own_address, peer).to_string(), expected, "{own_address}, {peer}");
        };

        // An IP address is used as it is.
        check("127.0.0.1:7001", "192.0.2.1:7001", "127.0.0.1:7001");

        // A name that resolves to loopback is used only if the peers are local too.
        assert!(listen_address("localhost:7001", "localhost:7002").ip().is_loopback());
        assert!(listen_address("localhost:7001", "192.0.2.1:7001").ip().is_unspecified());
    }

    #[test]
    fn node_with_remote_peers_does_not_listen_only_on_loopback() {
        // No machine has the address 192.0.2.1 (RFC 5737).
        let check = |candidates: &[&str], with_remote_peers: &str, without_remote_peers: &str| {
            let candidates: Vec<SocketAddr> = candidates.iter().map(|address| address.parse().unwrap()).collect();
            assert_eq!(choose_address(&candidates, || true).to_string(), with_remote_peers, "{candidates:?}");
            assert_eq!(choose_address(&candidates, || false).to_string(), without_remote_peers, "{candidates:?}");
        };

        check(&["127.0.1.1:7"], "0.0.0.0:7", "127.0.1.1:7");
        check(&["127.0.1.1:7", "192.0.2.1:7"], "0.0.0.0:7", "127.0.1.1:7");
        check(&["192.0.2.1:7"], "192.0.2.1:7", "192.0.2.1:7");
        check(&["192.0.2.1:7", "127.0.0.1:7"], "0.0.0.0:7", "127.0.0.1:7");
    }

    #[test]
    fn node_stopped_during_startup_still_gets_its_address() {
        let shutdown = ShutdownSignal::default();
        shutdown.request(StopMode::Graceful);
        assert!(
            resolve(NodeId(1), &"127.0.0.1:7001".parse().unwrap(), &BTreeMap::new(), true, &shutdown, || {}).is_some()
        );
    }

    #[test]
    fn node_waiting_for_name_resolution_can_be_stopped() {
        let own_address = "no..such..host:7001".parse().unwrap();
        let shutdown = ShutdownSignal::default();

        thread::scope(|scope| {
            let resolver = scope.spawn(|| resolve(NodeId(1), &own_address, &BTreeMap::new(), true, &shutdown, || {}));
            shutdown.request(StopMode::Graceful);
            assert_eq!(resolver.join().unwrap(), None);
        });
    }
}
