//! The sockets between the nodes. There is one connection for each pair of nodes, with a thread at each end that reads
//! from it.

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
use crate::libraries::raft_rs::Letter;
use crate::{
    counters::{Counters, MESSAGES, WRITES},
    node::Net,
};

/// An item in the mailbox of a node.
pub(super) enum Mail {
    /// The messages of one node that have arrived together. [`next_message`] removes the first of them.
    Messages { from: usize, messages: Bytes },
    /// The run has ended, so the node must stop.
    Stop,
}

/// A message that can be sent over a socket.
pub trait Encoded {
    /// Appends the message to `bytes`.
    fn write(&self, bytes: &mut Vec<u8>);

    /// Reads a message of a peer.
    fn read(bytes: Bytes) -> Self;
}

impl<M: Serialize + DeserializeOwned> Encoded for M {
    fn write(&self, bytes: &mut Vec<u8>) {
        encode(self, bytes).expect("the message is within the size limit");
    }

    fn read(bytes: Bytes) -> Self {
        decode(&bytes).expect("a peer's message should be valid")
    }
}

/// The entries that are read share the received bytes.
#[cfg(feature = "rafts")]
impl Encoded for Letter {
    fn write(&self, bytes: &mut Vec<u8>) {
        self.0.write_to_vec(bytes).expect("all fields are set");
    }

    fn read(bytes: Bytes) -> Self {
        Self(protobuf::Message::parse_from_carllerche_bytes(&bytes).expect("a peer's message should be valid"))
    }
}

/// The sending half of a node's connections.
pub(super) struct Sockets {
    /// The connection to each node. `None` for the node itself.
    peers: Vec<Option<Peer>>,
    /// The bytes of the message that is sent now.
    message: Vec<u8>,
    counters: Arc<Counters>,
}

struct Peer {
    stream: TcpStream,
    /// The next frame. It begins with room for its header.
    frame: Vec<u8>,
}

/// A message to several nodes is encoded once. All messages to a node until the next `flush` are one frame.
impl<M: Encoded> Net<M> for Sockets {
    fn send(&mut self, to: impl IntoIterator<Item = usize>, new: M) {
        let Self { peers, message, counters } = self;
        message.clear();
        new.write(message);
        for to in to {
            let peer = peers[to].as_mut().expect("the receiver is a connected peer");
            if MAX_FRAME < peer.frame.len() + LENGTH + message.len() {
                peer.flush(counters);
            }
            peer.frame.extend_from_slice(&(message.len() as u32).to_le_bytes());
            peer.frame.extend_from_slice(message);
            counters.add(MESSAGES, 1);
        }
    }

    fn flush(&mut self) {
        self.peers.iter_mut().flatten().for_each(|peer| peer.flush(&self.counters));
    }
}

impl Peer {
    fn flush(&mut self, counters: &Counters) {
        if self.frame.len() > FRAME_HEADER {
            close_frame(&mut self.frame);
            // A write can fail because the other node has ended. Either this was the end of the run, so the messages
            // are not needed any more, or the run is void.
            let _ = self.stream.write_all(&self.frame);
            self.frame.truncate(FRAME_HEADER);
            counters.add(WRITES, 1);
        }
    }
}

/// Closes all connections. This also ends the threads that read from them, even if the node panics.
impl Drop for Sockets {
    fn drop(&mut self) {
        for Peer { stream, .. } in self.peers.iter().flatten() {
            // The other end may have closed the connection before.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// The size of the length of a message, in bytes.
const LENGTH: usize = 4;

/// Removes the first message, and returns it. `None` if no message is left.
pub(super) fn next_message(messages: &mut Bytes) -> Option<Bytes> {
    if messages.is_empty() {
        return None;
    }
    let length = messages.get_u32_le() as usize;
    Some(messages.split_to(length))
}

/// The connections of a node: the sending half, and for each other node the stream to read from.
pub(super) type End = (Sockets, Vec<(usize, TcpStream)>);

/// Connects each pair of nodes.
pub(super) fn connect(nodes: usize, counters: &Arc<Counters>) -> io::Result<Vec<End>> {
    let net = || Sockets { peers: (0..nodes).map(|_| None).collect(), message: Vec::new(), counters: counters.clone() };
    let mut ends: Vec<_> = (0..nodes).map(|_| (net(), Vec::new())).collect();
    for low in 0..nodes {
        for high in low + 1..nodes {
            let (one, other) = pair()?;
            for (id, peer, stream) in [(low, high, one), (high, low, other)] {
                let (net, streams) = &mut ends[id];
                streams.push((peer, stream.try_clone()?));
                net.peers[peer] = Some(Peer { stream, frame: vec![0; FRAME_HEADER] });
            }
        }
    }
    Ok(ends)
}

/// Creates a connection and returns its two ends. It sends small messages without delay.
pub(super) fn pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let one = TcpStream::connect(listener.local_addr()?)?;
    let (other, _) = listener.accept()?;
    one.set_nodelay(true)?;
    other.set_nodelay(true)?;
    Ok((one, other))
}

/// Reads from `stream` until it ends. All messages that arrive together are put into the mailbox together.
pub(super) fn read(from: usize, mut stream: TcpStream, inbox: &Sender<Mail>) {
    let (mut frames, mut buffer) = (Frames::new(), vec![0; 1 << 16]);
    loop {
        let Ok(read @ 1..) = stream.read(&mut buffer) else { return };
        let (mut unread, mut messages) = (&buffer[..read], Vec::new());
        while let Some(payload) = frames.pull(&mut unread).expect("a peer's frames should be valid") {
            messages.extend_from_slice(payload);
        }
        if !messages.is_empty() && inbox.send(Mail::Messages { from, messages: messages.into() }).is_err() {
            return;
        }
    }
}
