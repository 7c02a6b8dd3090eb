//! The certificates in a file of a node, as DER.
//!
//! - A date that is printed and read again is the same.
//! - rustls finds the same dates in a certificate, and no name of the loopback address that our reader misses.
//! - No chain contains a certificate twice.
//!
//! The reader is private, so `paxos-node` checks these rules itself. The seeds come from `openssl`, and contain no
//! private key.

use paxos_node::check_certificates;

use super::Seed;

pub(super) fn run(bytes: &[u8]) {
    let _ = check_certificates(bytes);
}

pub(super) fn seeds() -> Vec<Seed> {
    let seeds: Vec<Seed> = stored!("certificates": "node", "chain", "version-1");
    assert!(seeds.iter().all(|(_, der)| 0 < check_certificates(der)), "a seed is not a certificate");
    seeds
}
