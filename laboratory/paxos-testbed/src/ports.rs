//! Ports that no other test takes, also while their node is down.
//!
//! It is not enough that a port is free now. Each `paxos cluster`, `demo` and `members add` of another test selects
//! free ports too, and cannot know that one of them belongs to a stopped node. So the tests have a range of their own.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    ops::Range,
    process,
    sync::Mutex,
};

/// Reserves one address, as [`reserve_addresses`] does.
#[must_use]
pub fn reserve_address() -> SocketAddr {
    reserve_addresses(1)[0]
}

/// Reserves free addresses on 127.0.0.1 with consecutive ports, until this process ends.
#[must_use]
pub fn reserve_addresses(count: u16) -> Vec<SocketAddr> {
    assert!(count <= BLOCK, "cannot reserve {count} consecutive ports: the limit is {BLOCK}");
    let mut stock = STOCK.lock().unwrap();
    loop {
        if stock.unused.len() < count.into() {
            stock.claim_block();
        }
        let addresses: Vec<_> = stock.unused.by_ref().take(count.into()).map(loopback).collect();
        if addresses.iter().all(|address| TcpListener::bind(address).map(release).is_ok()) {
            return addresses;
        }
    }
}

/// Closes the listener that has probed a port. If another thread has just started a process, this process has a copy of
/// the listener until it has loaded its program. On Linux, a shutdown also ends this copy, which would occupy the port.
fn release(probe: TcpListener) {
    #[cfg(target_os = "linux")]
    std::net::TcpStream::from(std::os::fd::OwnedFd::from(probe)).shutdown(std::net::Shutdown::Both).unwrap();
    #[cfg(not(target_os = "linux"))]
    drop(probe);
}

/// The ports of this process.
struct Stock {
    unused: Range<u16>,
    /// A block belongs to the process that has bound its first port for UDP. This leaves the port free for TCP.
    claims: Vec<UdpSocket>,
}

impl Stock {
    fn claim_block(&mut self) {
        let mut blocks: Vec<_> = PORTS.step_by(BLOCK.into()).collect();
        // Runs begin at different blocks, because a node of an interrupted run may still call its peers.
        let offset = process::id() as usize % blocks.len();
        blocks.rotate_left(offset);
        let claim = |first| Some((first, UdpSocket::bind(loopback(first)).ok()?));
        let (first, claim) = blocks
            .into_iter()
            .find_map(claim)
            .expect("cannot reserve ports: every block in the tests' port range is in use");
        self.unused = first..first + BLOCK;
        self.claims.push(claim);
    }
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

static STOCK: Mutex<Stock> = Mutex::new(Stock { unused: 0..0, claims: Vec::new() });

/// They are below the ports of the manual, those of `paxos_node::free_addresses`, and those that a system gives to
/// connections.
const PORTS: Range<u16> = 3_000..7_000;
const BLOCK: u16 = 100;

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_copy_of_a_probe_does_not_occupy_its_port() {
        let address = reserve_address();
        let probe = TcpListener::bind(address).unwrap();
        let _copy = probe.try_clone().unwrap();
        release(probe);
        TcpListener::bind(address).unwrap();
    }
}
