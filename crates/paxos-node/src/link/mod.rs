//! Network connections, from resolving a node's address to delivering values to it. The side that opens a connection is
//! the *caller*, and a *link* is a node's outgoing connection to one peer.
//!
//! 1. `address` resolves a node's host name, and `hosts` remembers the name for each IP address. `stream` carries the
//!    bytes, which `tls` can encrypt.
//! 2. `handshake` performs both sides of the handshake, using the messages in `hello`. `key` and `auth` let each side
//!    prove that it holds the cluster key. `context` runs the peer checks from `paxos-host`, and `pasts` stops a node
//!    that was started with an old copy of its data.
//! 3. `frames` reads and writes the values that follow the handshake.
//! 4. `outbox` queues the messages for each peer, and `outgoing` maintains the link that sends them. `backoff` computes
//!    the delay between connection attempts, and `ping` measures the round-trip time.
//!
//! `roster` tracks a node's peers and their addresses through membership changes. `fingerprint` lets a client identify
//! the cluster that it has reached. `secret_file` rejects key files that other users can access. `error` defines the
//! error types for all of these modules.
//!
//! Nodes and clients close a connection that has gone silent, because TCP alone can take minutes to detect a failure.

mod address;
mod auth;
mod backoff;
mod context;
mod error;
mod fingerprint;
mod frames;
mod handshake;
mod hello;
mod hosts;
mod key;
mod outbox;
mod outgoing;
mod pasts;
mod ping;
mod roster;
mod secret_file;
mod stream;
mod tls;

pub use address::Address;
pub use error::{ClientError, Mismatch};
pub use fingerprint::Fingerprint;
pub use key::{Key, KeyError};
pub use roster::Roster;
#[cfg(feature = "tls")]
pub use tls::check_certificates;
pub use tls::{HttpTls, Tls, TlsOptions};

pub(crate) use address::{more_useful_error, with_deadlines};
pub(crate) use auth::Authenticator;
pub(crate) use context::NodeContext;
pub(crate) use error::ReadError;
#[cfg(test)]
pub(crate) use frames::to_frame;
pub(crate) use frames::{Inbound, MAX_VALUE_BYTES, Outbound};
pub(crate) use handshake::{CallerHandshake, Channel};
pub(crate) use hello::{Admission, Challenge, Fields, Hello, Role};
pub(crate) use hosts::{host_part, remembered_host};
pub(crate) use outbox::PeerQueues;
pub(crate) use outgoing::{HEARTBEAT_INTERVAL, Link, SILENCE_TIMEOUT};
pub(crate) use pasts::{PAST_REPORT_INTERVAL, SharedPasts};
pub(crate) use ping::Pong;
pub(crate) use stream::{BlockingStream, Stream};
pub(crate) use tls::is_tls_error;
