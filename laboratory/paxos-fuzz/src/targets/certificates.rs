//! Fuzzes the reader for a node's X.509 certificates. The input is a sequence of DER-encoded certificates.
//!
//! Properties:
//!
//! - rustls finds the same dates in a certificate, and our reader misses no loopback name in a well-formed list of
//!   names.
//! - No chain contains a certificate twice.
//!
//! The reader is private, so `paxos-node` checks these properties itself. The seeds were created with `openssl` and
//! don't contain a private key.

use paxos_node::check_certificates;

use super::Seed;

pub(super) fn fuzz(bytes: &[u8]) {
    let _ = check_certificates(bytes);
}

pub(super) fn seeds() -> Vec<Seed> {
    let seeds: Vec<Seed> = corpus_seeds!("certificates": "node", "chain", "version-1");
    // `check_certificates` returns the number of certificates that it could read.
    assert!(seeds.iter().all(|(_, der)| check_certificates(der) > 0), "a seed is not a certificate");
    seeds
}
