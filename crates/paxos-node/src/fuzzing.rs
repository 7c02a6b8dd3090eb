//! Entry points for fuzzing the code that reads from a connection. Each `heard_by_…` function feeds bytes to one
//! receiver (a node, a client or the HTTP server) and returns what that receiver decoded.
//!
//! Arbitrary input bytes go through the same handshake and framing code as on a real connection, and anything sent in
//! reply is discarded. Because no socket is involved, a fuzzer can try a million inputs a minute.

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
    link::{CallerHandshake, Channel, Fields, NodeContext, ReadError, Role, SharedPasts},
};

/// The result of feeding input bytes to one end of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Heard {
    /// Whether the handshake succeeded.
    pub admitted: bool,
    /// The number of values received after the handshake.
    pub values: usize,
    /// The reason for closing the connection, if the input was invalid.
    pub wrong: Option<String>,
}

/// Feeds `bytes`, in chunks of `chunk_size` bytes, to a node that is accepting a connection. `M` is the type of peer
/// messages, and `Q` is the type of client requests.
///
/// # Panics
///
/// Never, whatever `bytes` contains. The fuzzer checks this.
#[must_use]
pub fn heard_by_node<M, Q>(identity: &Identity, key: Option<&Key>, bytes: &[u8], chunk_size: usize) -> Heard
where
    M: DeserializeOwned,
    Q: DeserializeOwned,
{
    let node_context = NodeContext {
        identity: identity.clone(),
        key: key.cloned(),
        known_nodes: None,
        leases: Leases::default(),
        roster: None,
        pasts: SharedPasts::new(identity.node, None),
        stats: Stats::new([]),
    };

    run_reader(async |outcome| {
        let mut channel = Channel::new(join(ChunkedInput { bytes, chunk_size }, sink()));
        let role = channel
            .accept_handshake(&node_context, |hello| hello.check_cluster(&node_context.identity).cloned())
            .await?;
        outcome.admitted = true;
        match role {
            Role::Peer { .. } => count_values::<M>(&mut channel, outcome).await,
            // Each request is preceded by its ID.
            Role::Client | Role::Operator => count_values::<(u64, Q)>(&mut channel, outcome).await,
        }
    })
}

/// Feeds `bytes`, in chunks of `chunk_size` bytes, to a client that has connected to a node. The client expects the
/// node's handshake reply, followed by responses of type `R`.
///
/// # Panics
///
/// If the operating system cannot provide random bytes. The contents of `bytes` never cause a panic.
#[must_use]
pub fn heard_by_client<R: DeserializeOwned>(key: Option<&Key>, bytes: &[u8], chunk_size: usize) -> Heard {
    let handshake =
        CallerHandshake::new("ours", key, Role::Client, Fields::default()).expect("the system provides random bytes");
    run_reader(async |outcome| {
        let mut channel = Channel::new(join(ChunkedInput { bytes, chunk_size }, sink()));
        let (NodeId(node_number), _fields) = channel.initiate_handshake(&handshake).await?;
        assert!(node_number < NodeId::LIMIT, "decoding must reject an invalid node ID");
        outcome.admitted = true;
        count_values::<Answer<R>>(&mut channel, outcome).await
    })
}

/// Feeds `bytes`, in chunks of `chunk_size` bytes, to the HTTP server's request parser, allowing a body of up to
/// `max_body_bytes`. Returns `None` if the request is incomplete, and the response status as an error if it is
/// rejected.
#[must_use]
pub fn heard_by_http_server(
    bytes: &[u8],
    chunk_size: usize,
    max_body_bytes: usize,
) -> Option<Result<Request<'_>, &'static str>> {
    Request::read(&mut ChunkedInput { bytes, chunk_size }, max_body_bytes).ok()
}

/// Runs `read` and returns what it has received. A single poll is enough, because the input never blocks.
fn run_reader(read: impl AsyncFnOnce(&mut Heard) -> Result<(), ReadError>) -> Heard {
    let mut outcome = Heard::default();
    let result = pin!(read(&mut outcome)).poll(&mut Context::from_waker(Waker::noop()));
    // Only a protocol violation counts as invalid input. Reaching the end of the bytes doesn't.
    if let Poll::Ready(Err(ReadError::Protocol(reason))) = result {
        outcome.wrong = Some(reason);
    }
    outcome
}

/// Decodes and counts values until the input is exhausted or turns out to be invalid.
async fn count_values<T: DeserializeOwned>(
    channel: &mut Channel<impl AsyncRead + AsyncWrite + Unpin>,
    outcome: &mut Heard,
) -> Result<(), ReadError> {
    loop {
        channel.inbound.for_each_value(|_: T, _| outcome.values += 1)?;
        channel.inbound.read_from(&mut channel.stream).await?;
    }
}

/// A stream that yields `bytes` in chunks of `chunk_size` and then behaves like a closed connection. A chunk size of 0
/// is treated as 1, because an empty read would signal the end of the stream.
struct ChunkedInput<'a> {
    bytes: &'a [u8],
    chunk_size: usize,
}

impl io::Read for ChunkedInput<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.chunk_size.max(1).min(buffer.len());
        self.bytes.read(&mut buffer[..length])
    }
}

impl AsyncRead for ChunkedInput<'_> {
    fn poll_read(mut self: Pin<&mut Self>, _: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let length = self.chunk_size.max(1).min(buffer.remaining()).min(self.bytes.len());
        let (chunk, rest) = self.bytes.split_at(length);
        buffer.put_slice(chunk);
        self.bytes = rest;
        Poll::Ready(Ok(()))
    }
}
