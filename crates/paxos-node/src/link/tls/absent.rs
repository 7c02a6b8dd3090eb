//! Stubs for the types in `config.rs` and `session.rs`, used when the `tls` feature is disabled. Both types are
//! uninhabited, so loading a configuration always fails and no other method can ever be called.

use std::{io, net, time::Instant};

use tokio::net::TcpStream;

use super::{ByteStream, Permission, ServerNames, TlsOptions, tls_error};

/// Stands in for the real TLS configuration. Its field has an empty type, so no value can exist.
pub(crate) struct TlsConfig(BlockingSession);

/// Stands in for a blocking TLS session. It has no variants, so no value can exist.
pub(crate) enum BlockingSession {}

impl TlsConfig {
    /// Always fails, with an error that explains how to get a build with TLS.
    pub(crate) fn load(_: &TlsOptions) -> io::Result<Self> {
        Err(tls_error(
            "this program was built without TLS, to keep the first build of `cargo paxos` short. Install the full \
             `paxos` binary with `cargo install --locked --path crates/paxos-cli`. In your own program, enable the \
             `tls` feature of paxos-server or paxos-kv",
        ))
    }

    pub(crate) fn load_for_http(options: &TlsOptions) -> io::Result<Self> {
        Self::load(options)
    }

    pub(crate) async fn connect(&self, _: TcpStream, _: &str, _: bool) -> io::Result<Box<dyn ByteStream>> {
        match self.0 {}
    }

    pub(crate) fn connect_blocking(&self, _: &net::TcpStream, _: &str, _: Instant) -> io::Result<BlockingSession> {
        match self.0 {}
    }

    pub(crate) async fn accept(&self, _: TcpStream, _: &ServerNames) -> io::Result<(Box<dyn ByteStream>, Permission)> {
        match self.0 {}
    }

    pub(crate) fn expiry(&self) -> u64 {
        match self.0 {}
    }

    pub(crate) fn regression_from(&self, _: &Self, _: &ServerNames) -> Option<String> {
        match self.0 {}
    }

    pub(crate) fn renewal_warning(&self, _: &Self) -> Option<String> {
        match self.0 {}
    }

    pub(crate) fn validity_warning(&self) -> Option<String> {
        match self.0 {}
    }
}

impl BlockingSession {
    pub(crate) fn read(&mut self, _: &net::TcpStream, _: &mut [u8]) -> io::Result<usize> {
        match *self {}
    }

    pub(crate) fn write(&mut self, _: &net::TcpStream, _: &[u8]) -> io::Result<usize> {
        match *self {}
    }
}
