//! The network of the durable benchmark. Each pair of nodes shares one TCP connection, with a reader thread at each
//! end. Messages are prefixed with their length and packed into checksummed frames.

use std::{
    io::{self, Read, Write},
    net::{Ipv4Addr, Shutdown, TcpListener, TcpStream},
    sync::{Arc, mpsc::Sender},
};

use bytes::{Buf, Bytes};
use paxos_codec::{FRAME_HEADER, Frames, MAX_FRAME, close_frame, decode, encode};
#[cfg(feature = "rafts")]
use protobuf::Message as _;
use serde::{Serialize, de::DeserializeOwned};

#[cfg(feature = "rafts")]
use crate::libraries::raft_rs::ProtobufMessage;
use crate::{
    counters::{MESSAGES, SOCKET_WRITES, WorkCounters},
    node::Network,
};

/// An item in a node's mailbox.
pub(super) enum Mail {
    /// Length-prefixed messages that arrived together from one node. [`next_message`] takes them one at a time.
    Messages { from: usize, messages: Bytes },
    /// The run has ended, so the node must stop.
    Stop,
}

/// A message that can be serialised for a socket.
pub trait WireMessage {
    /// Appends the encoded message to `bytes`.
    fn encode_into(&self, bytes: &mut Vec<u8>);

    /// Decodes a message from a peer.
    fn decode_from(bytes: Bytes) -> Self;
}

impl<M: Serialize + DeserializeOwned> WireMessage for M {
    fn encode_into(&self, bytes: &mut Vec<u8>) {
        encode(self, bytes).expect("the message is within the size limit");
    }

    fn decode_from(bytes: Bytes) -> Self {
        decode(&bytes).expect("a peer's message should be valid")
    }
}

/// `raft` uses its own protobuf format. Decoded entries share the received bytes instead of copying them.
#[cfg(feature = "rafts")]
impl WireMessage for ProtobufMessage {
    fn encode_into(&self, bytes: &mut Vec<u8>) {
        self.0.write_to_vec(bytes).expect("all fields are set");
    }

    fn decode_from(bytes: Bytes) -> Self {
        Self(protobuf::Message::parse_from_carllerche_bytes(&bytes).expect("a peer's message should be valid"))
    }
}

/// The sending half of a node's connections.
pub(super) struct Sockets {
    /// The connection to each node, indexed by ID. The node's own entry is `None`.
    peers: Vec<Option<Peer>>,
    /// A reusable buffer for the message being sent.
    buffer: Vec<u8>,
    counters: Arc<WorkCounters>,
}

/// The connection to one other node.
struct Peer {
    stream: TcpStream,
    /// The frame being filled. It starts with space for its header.
    frame: Vec<u8>,
}

/// A message is encoded once, however many recipients it has. The messages to a node are collected in one frame until
/// the next `flush`, or until the frame is full.
impl<M: WireMessage> Network<M> for Sockets {
    fn send(&mut self, to: impl IntoIterator<Item = usize>, message: M) {
        let Self { peers, buffer, counters } = self;
        buffer.clear();
        message.encode_into(buffer);

        for recipient in to {
            let peer = peers[recipient].as_mut().expect("the receiver is a connected peer");
            if peer.frame.len() + LENGTH_PREFIX_BYTES + buffer.len() > MAX_FRAME {
                peer.flush(counters);
            }
            peer.frame.extend_from_slice(&(buffer.len() as u32).to_le_bytes());
            peer.frame.extend_from_slice(buffer);
            counters.add(MESSAGES, 1);
        }
    }

    fn flush(&mut self) {
        for peer in self.peers.iter_mut().flatten() {
            peer.flush(&self.counters);
        }
    }
}

impl Peer {
    /// Writes the current frame to the socket, unless it is empty.
    fn flush(&mut self, counters: &WorkCounters) {
        if self.frame.len() > FRAME_HEADER {
            close_frame(&mut self.frame);
            // A write can fail if the other node has stopped. Either the run is over and the messages are no longer
            // needed, or the run is invalid anyway.
            let _ = self.stream.write_all(&self.frame);
            self.frame.truncate(FRAME_HEADER);
            counters.add(SOCKET_WRITES, 1);
        }
    }
}

/// Closes all connections, which also stops their reader threads, even if the node has panicked.
impl Drop for Sockets {
    fn drop(&mut self) {
        for Peer { stream, .. } in self.peers.iter().flatten() {
            // The other end may have closed the connection already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// The size of the length prefix before each message.
const LENGTH_PREFIX_BYTES: usize = 4;

/// Removes and returns the first message, or returns `None` if there are none left.
pub(super) fn next_message(messages: &mut Bytes) -> Option<Bytes> {
    if messages.is_empty() {
        return None;
    }
    let length = messages.get_u32_le() as usize;
    Some(messages.split_to(length))
}

/// One node's connections: the sending half, and each peer's ID with the stream to read from.
pub(super) type Endpoint = (Sockets, Vec<(usize, TcpStream)>);

/// Connects every pair of nodes, and returns each node's endpoint.
pub(super) fn connect(node_count: usize, counters: &Arc<WorkCounters>) -> io::Result<Vec<Endpoint>> {
    let new_sockets =
        || Sockets { peers: (0..node_count).map(|_| None).collect(), buffer: Vec::new(), counters: counters.clone() };
    let mut endpoints: Vec<_> = (0..node_count).map(|_| (new_sockets(), Vec::new())).collect();

    for low in 0..node_count {
        for high in low + 1..node_count {
            let (low_stream, high_stream) = socket_pair()?;
            for (id, peer, stream) in [(low, high, low_stream), (high, low, high_stream)] {
                let (sockets, streams) = &mut endpoints[id];
                streams.push((peer, stream.try_clone()?));
                sockets.peers[peer] = Some(Peer { stream, frame: vec![0; FRAME_HEADER] });
            }
        }
    }
    Ok(endpoints)
}

/// Creates a loopback connection and returns its two ends. Nagle's algorithm is off, so small messages aren't delayed.
pub(super) fn socket_pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let client = TcpStream::connect(listener.local_addr()?)?;
    let (server, _) = listener.accept()?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    Ok((client, server))
}

/// Reads frames from `stream` until it closes. Messages that arrive together become one mailbox item.
pub(super) fn forward_to_mailbox(from: usize, mut stream: TcpStream, mailbox: &Sender<Mail>) {
    let mut frames = Frames::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        let Ok(bytes_read @ 1..) = stream.read(&mut buffer) else { return };
        let mut unread = &buffer[..bytes_read];
        let mut messages = Vec::new();
        while let Some(payload) = frames.pull(&mut unread).expect("a peer's frames should be valid") {
            messages.extend_from_slice(payload);
        }

        if !messages.is_empty() && mailbox.send(Mail::Messages { from, messages: messages.into() }).is_err() {
            return;
        }
    }
}
