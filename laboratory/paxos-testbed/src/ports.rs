//! Reserves ports that no other test will use, even while the node that listens on them is down.
//!
//! Finding a port that is free right now isn't enough. Other tests run `paxos cluster`, `demo` and `members add`, which
//! also pick free ports and can't know that one of them belongs to a stopped node. Reserved ports therefore come from a
//! separate range. It is divided into blocks, and each block belongs to one test process at a time.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    ops::Range,
    process,
    sync::Mutex,
};

/// Reserves a single address. See [`reserve_addresses`].
#[must_use]
pub fn reserve_address() -> SocketAddr {
    reserve_addresses(1)[0]
}

/// Reserves `count` free addresses with consecutive ports on 127.0.0.1. They stay reserved until this process exits.
#[must_use]
pub fn reserve_addresses(count: u16) -> Vec<SocketAddr> {
    assert!(count <= PORTS_PER_BLOCK, "cannot reserve {count} consecutive ports: the limit is {PORTS_PER_BLOCK}");

    let mut pool = PORT_POOL.lock().unwrap();
    loop {
        if pool.unused_ports.len() < count.into() {
            pool.claim_block();
        }

        let addresses: Vec<_> = pool.unused_ports.by_ref().take(count.into()).map(loopback).collect();
        // Another program may be using one of these ports. If so, try the next ones.
        if addresses.iter().all(|address| TcpListener::bind(address).map(close_probe).is_ok()) {
            return addresses;
        }
    }
}

/// Closes a listener that was bound to check that its port is free.
///
/// If another thread has just spawned a child process, the child holds a copy of the listener until it calls `exec`,
/// and that copy would keep the port busy. On Linux, shutting the socket down releases the port for all copies.
fn close_probe(probe: TcpListener) {
    #[cfg(target_os = "linux")]
    std::net::TcpStream::from(std::os::fd::OwnedFd::from(probe)).shutdown(std::net::Shutdown::Both).unwrap();
    #[cfg(not(target_os = "linux"))]
    drop(probe);
}

/// The ports that this process has claimed.
struct PortPool {
    /// The ports of the most recently claimed block that haven't been handed out yet.
    unused_ports: Range<u16>,
    /// One socket per claimed block. A process claims a block by binding its first port for UDP, which leaves the port
    /// free for TCP.
    claim_sockets: Vec<UdpSocket>,
}

impl PortPool {
    /// Claims a block that no process owns, and hands out ports from that block from now on.
    fn claim_block(&mut self) {
        let mut block_starts: Vec<_> = PORT_RANGE.step_by(PORTS_PER_BLOCK.into()).collect();
        // Each test run starts at a different block, because a node left over from an interrupted run may still be
        // connecting to its peers.
        let offset = process::id() as usize % block_starts.len();
        block_starts.rotate_left(offset);

        let try_claim = |first_port| Some((first_port, UdpSocket::bind(loopback(first_port)).ok()?));
        let (first_port, claim_socket) = block_starts
            .into_iter()
            .find_map(try_claim)
            .expect("cannot reserve ports: every block in the tests' port range is in use");

        self.unused_ports = first_port..first_port + PORTS_PER_BLOCK;
        self.claim_sockets.push(claim_socket);
    }
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

static PORT_POOL: Mutex<PortPool> = Mutex::new(PortPool { unused_ports: 0..0, claim_sockets: Vec::new() });

/// The range that ports are reserved from. It lies below the ports used in the book, those returned by
/// `paxos_node::free_addresses`, and the operating system's ephemeral ports.
const PORT_RANGE: Range<u16> = 3_000..7_000;
const PORTS_PER_BLOCK: u16 = 100;

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn closing_a_probe_frees_its_port_even_if_a_copy_exists() {
        let address = reserve_address();
        let probe = TcpListener::bind(address).unwrap();
        let _copy = probe.try_clone().unwrap();

        close_probe(probe);
        TcpListener::bind(address).unwrap();
    }
}
