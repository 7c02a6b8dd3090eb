//! Connections between two programs: from the address of a node to the values that arrive there.
//!
//! 1. `address` resolves the host name of a node, and `hosts` remembers it. `stream` carries the bytes, and `tls` can
//!    encrypt them.
//! 2. `handshake` begins a connection, on both sides. `hello` has its messages. With `key` and `seal`, both sides prove
//!    that they have the cluster key. `versions` decides whether a caller may use an earlier version.
//!    `own` lets `paxos-host` check the peer. `pasts` stops a node that has an old copy of its data.
//! 3. `frames` reads and writes the values that follow.
//! 4. `outbox` has a queue of messages for each peer, and `outgoing` the connection that sends them. `backoff` has
//!    the time between two attempts to connect. `ping` measures the round trip.
//!
//! `roster` has the peers of a node whose cluster can change its members, and their addresses.
//! `fingerprint` tells a client what it has reached. `error` has the errors of all of them.
//!
//! Nodes and clients close a connection that delivers nothing. With TCP alone, they could wait for minutes.

mod address;
mod backoff;
mod error;
mod fingerprint;
mod frames;
mod handshake;
mod hello;
mod hosts;
mod key;
mod outbox;
mod outgoing;
mod own;
mod pasts;
mod ping;
mod roster;
mod seal;
mod stream;
mod tls;
mod versions;

pub use address::Address;
pub use error::{ClientError, Mismatch};
pub use fingerprint::Fingerprint;
pub(crate) use hello::is_older;
pub use key::{Key, KeyError};
pub use roster::Roster;
#[cfg(feature = "tls")]
pub use tls::check_certificates;
pub use tls::{HttpTls, Tls, TlsOptions};

pub(crate) use address::{more_telling, shares};
pub(crate) use error::ReadError;
#[cfg(test)]
pub(crate) use frames::framed;
pub(crate) use frames::{Inbound, MAX_VALUES, Outbound};
pub(crate) use handshake::{Caller, Channel};
pub(crate) use hello::{Admission, Fields, Hello, Role};
pub(crate) use hosts::{host, host_at};
pub(crate) use outbox::Queues;
pub(crate) use outgoing::{HEARTBEAT, Link, SILENCE};
pub(crate) use own::Own;
pub(crate) use pasts::{PAST_HEARTBEAT, Pasts};
pub(crate) use ping::Pong;
pub(crate) use seal::Seal;
pub(crate) use stream::{Blocking, Stream};
pub(crate) use tls::is_about_tls;
pub(crate) use versions::Versions;
