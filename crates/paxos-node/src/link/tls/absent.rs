//! The types of `sessions.rs` and `records.rs` for a program without the feature `tls`. No value of them can exist.

use std::{io, net, time::Instant};

use tokio::net::TcpStream;

use super::{Io, Names, Rights, TlsOptions, failure};

pub(crate) struct Sessions(Session);

pub(crate) enum Session {}

impl Sessions {
    pub(crate) fn read(_: &TlsOptions) -> io::Result<Self> {
        Err(failure(
            "this program was built without TLS, to keep the first build of `cargo paxos` short. Install the full \
             `paxos` binary with `cargo install --locked --path crates/paxos-cli`. In your own program, enable the \
             `tls` feature of paxos-server or paxos-kv",
        ))
    }

    pub(crate) fn read_for_http(options: &TlsOptions) -> io::Result<Self> {
        Self::read(options)
    }

    pub(crate) async fn call(&self, _: TcpStream, _: &str, _: bool) -> io::Result<Box<dyn Io>> {
        match self.0 {}
    }

    pub(crate) fn call_blocking(&self, _: &net::TcpStream, _: &str, _: Instant) -> io::Result<Session> {
        match self.0 {}
    }

    pub(crate) async fn accept(&self, _: TcpStream, _: &Names) -> io::Result<(Box<dyn Io>, Rights)> {
        match self.0 {}
    }

    pub(crate) fn expiry(&self) -> u64 {
        match self.0 {}
    }

    pub(crate) fn worse_than(&self, _: &Self, _: &Names) -> Option<String> {
        match self.0 {}
    }

    pub(crate) fn doubt(&self, _: &Self) -> Option<String> {
        match self.0 {}
    }

    pub(crate) fn warning(&self) -> Option<String> {
        match self.0 {}
    }
}

impl Session {
    pub(crate) fn read(&mut self, _: &net::TcpStream, _: &mut [u8]) -> io::Result<usize> {
        match *self {}
    }

    pub(crate) fn write(&mut self, _: &net::TcpStream, _: &[u8]) -> io::Result<usize> {
        match *self {}
    }
}
