//! Both ends of a connection without a socket, for fuzzing.
//!
//! The input can be any bytes. They pass through the same handshake and the same frames as on a real connection. There
//! is no socket, and everything that this end sends is discarded. So a fuzzer can try a million inputs a minute.

use std::{
    io,
    pin::{Pin, pin},
    task::{Context, Poll, Waker},
};

use paxos_process::NodeId;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, join, sink};

use crate::{
    Identity, Key, Leases, Stats,
    clients::Answer,
    http::Request,
    link::{CallerHandshake, Channel, NodeContext, PeerVersions, ReadError, Role, SharedPasts},
};

/// The result of reading the bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Heard {
    /// Whether the handshake was completed.
    pub admitted: bool,
    /// The number of values that were received after the handshake.
    pub values: usize,
    /// Why the connection was closed, if it received invalid data.
    pub wrong: Option<String>,
}

/// Reads `bytes` like a node that accepts a connection. The bytes arrive in pieces of `piece` bytes. Peers send values
/// `M`, and clients send requests `Q`.
///
/// # Panics
///
/// Never, for any `bytes`. Fuzzing checks this.
#[must_use]
pub fn heard_by_node<M, Q>(own: &Identity, key: Option<&Key>, bytes: &[u8], piece: usize) -> Heard
where
    M: DeserializeOwned,
    Q: DeserializeOwned,
{
    let own = NodeContext {
        identity: own.clone(),
        key: key.cloned(),
        known_nodes: None,
        leases: Leases::default(),
        roster: None,
        versions: PeerVersions::default(),
        pasts: SharedPasts::new(own.node, None),
        stats: Stats::new([]),
    };
    received(async |heard| {
        let mut channel = Channel::new(join(Input { bytes, piece }, sink()));
        let role = channel.accept_handshake(&own, |hello| hello.check_cluster(&own.identity).cloned()).await?;
        heard.admitted = true;
        match role {
            Role::Peer { .. } => count_values::<M>(&mut channel, heard).await,
            Role::Client | Role::Operator => count_values::<(u64, Q)>(&mut channel, heard).await,
        }
    })
}

/// Reads `bytes` like a client that has connected to a node: first a greeting, and then answers `R`.
///
/// # Panics
///
/// If the system has no random bytes. Never because of `bytes`.
#[must_use]
pub fn heard_by_client<R: DeserializeOwned>(key: Option<&Key>, bytes: &[u8], piece: usize) -> Heard {
    let caller = CallerHandshake::new("ours", key, Role::Client, None).expect("the system provides random bytes");
    received(async |heard| {
        let mut channel = Channel::new(join(Input { bytes, piece }, sink()));
        let (node, _) = channel.initiate_handshake(&caller).await?;
        assert!(node.0 < NodeId::LIMIT, "decoding must reject an invalid node ID");
        heard.admitted = true;
        count_values::<Answer<R>>(&mut channel, heard).await
    })
}

/// Reads `bytes` like the HTTP server, if a content may have `longest` bytes. Returns `None` if the request is not
/// complete, and the status of the response if it is refused.
#[must_use]
pub fn heard_by_http_server(bytes: &[u8], piece: usize, longest: usize) -> Option<Result<Request<'_>, &'static str>> {
    Request::read(&mut Input { bytes, piece }, longest).ok()
}

/// Runs a future that never waits, and returns its result.
fn received(read: impl AsyncFnOnce(&mut Heard) -> Result<(), ReadError>) -> Heard {
    let mut heard = Heard::default();
    let ended = pin!(read(&mut heard)).poll(&mut Context::from_waker(Waker::noop()));
    if let Poll::Ready(Err(ReadError::Protocol(reason))) = ended {
        heard.wrong = Some(reason);
    }
    heard
}

async fn count_values<T: DeserializeOwned>(
    channel: &mut Channel<impl AsyncRead + AsyncWrite + Unpin>,
    heard: &mut Heard,
) -> Result<(), ReadError> {
    loop {
        channel.inbound.for_each_value(|_: T, _| heard.values += 1)?;
        channel.inbound.read_from(&mut channel.stream).await?;
    }
}

/// Bytes that arrive in pieces of this size. After the last piece, the connection is closed.
struct Input<'a> {
    bytes: &'a [u8],
    piece: usize,
}

impl io::Read for Input<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.piece.max(1).min(buffer.len());
        self.bytes.read(&mut buffer[..length])
    }
}

impl AsyncRead for Input<'_> {
    fn poll_read(mut self: Pin<&mut Self>, _: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let length = self.piece.max(1).min(buffer.remaining()).min(self.bytes.len());
        let (now, later) = self.bytes.split_at(length);
        buffer.put_slice(now);
        self.bytes = later;
        Poll::Ready(Ok(()))
    }
}
