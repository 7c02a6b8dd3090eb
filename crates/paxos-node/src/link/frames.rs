//! The frames of a connection after the handshake. Each frame contains values, one after another.
//!
//! | from | to | the values of its frames |
//! |---|---|---|
//! | a peer | a node | the messages of the process |
//! | a node | a peer | a heartbeat, at least every second. It is empty, or has the past of the node: see `paxos_host::peers` |
//! | a client | a node | `(id u64, Ask)`: many at a time, with IDs that the client chooses |
//! | a node | a client | `Answer`s in any order, each with the ID of its request |
//!
//! ```text
//! frame:   the 16 bytes of a header of paxos-codec │ payload
//! payload: value │ value │ …                         without a key
//!          value │ value │ … │ tag, 16 bytes         with a key; see seal.rs
//! ```
//!
//! Several values share a frame, because a header, a tag and a system call each cost more than a small value. A frame
//! without values is a heartbeat. The handshake is in `hello.rs`.

use std::{io, ops::Range};

use paxos_codec::{
    EncodeError, FRAME_HEADER, Frames, MAX_PAYLOAD, close_frame, decode, decode_first, encode, encode_frame,
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::{
    error::ReadError,
    seal::{Seal, TAG},
};

/// Returns `value` as a frame without a tag.
pub(crate) fn framed<T: Serialize>(value: &T) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = Vec::new();
    encode_frame(value, &mut bytes)?;
    Ok(bytes)
}

/// Outgoing values, in frames with tags. The caller writes the bytes to the connection.
pub(crate) struct Outbound {
    seal: Seal,
    bytes: Vec<u8>,
    /// The start of the frame that can take more values.
    open: Option<usize>,
    /// The number of bytes that are already written to the connection.
    written: usize,
}

impl Outbound {
    pub(crate) const fn new(seal: Seal) -> Self {
        Self { seal, bytes: Vec::new(), open: None, written: 0 }
    }

    /// Adds one value, to the open frame if it has room.
    ///
    /// # Errors
    ///
    /// If the value cannot be encoded or does not fit into a frame. Nothing is added then.
    pub(crate) fn push<T: Serialize>(&mut self, value: &T) -> Result<(), EncodeError> {
        self.open();
        let start = self.bytes.len();
        encode(value, &mut self.bytes)?;
        if MAX_VALUES < self.bytes.len() - start {
            self.bytes.truncate(start);
            return Err(EncodeError::TooLong);
        }
        self.added(start);
        Ok(())
    }

    /// Adds one encoded value, of at most [`MAX_VALUES`] bytes, to the open frame if it has room.
    pub(crate) fn push_encoded(&mut self, value: &[u8]) {
        self.open();
        let start = self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.added(start);
    }

    /// Closes the open frame if it is long enough. If the last value, which begins at `start`, makes it too long, the
    /// value gets the next frame.
    fn added(&mut self, start: usize) {
        let mut frame = self.open();
        if frame + FRAME_HEADER + MAX_VALUES < self.bytes.len() {
            let value = self.bytes.split_off(start);
            self.close();
            frame = self.open();
            self.bytes.extend_from_slice(&value);
        }
        if frame + FRAME < self.bytes.len() {
            self.close();
        }
    }

    /// Adds a frame of encoded values, with at most [`MAX_VALUES`] bytes. A frame without values is a heartbeat.
    pub(crate) fn push_frame(&mut self, values: &[u8]) {
        assert!(values.len() <= MAX_VALUES, "{} bytes of values do not fit into a frame", values.len());
        self.close();
        self.open();
        self.bytes.extend_from_slice(values);
        self.close();
    }

    /// The number of bytes that are not written yet.
    pub(crate) fn waiting(&self) -> usize {
        self.bytes.len() - self.written
    }

    /// The bytes that must be written next.
    pub(crate) fn unwritten(&mut self) -> &[u8] {
        self.close();
        &self.bytes[self.written..]
    }

    /// Removes the first `length` bytes of `unwritten`, because they are now written to the connection.
    pub(crate) fn written(&mut self, length: usize) {
        self.written += length;
        if self.written == self.bytes.len() {
            self.bytes.clear();
            self.bytes.shrink_to(KEPT);
            self.written = 0;
        } else if KEPT < self.written {
            self.bytes.drain(..self.written);
            self.open = self.open.map(|open| open - self.written);
            self.written = 0;
        }
    }

    /// Writes everything to a connection.
    pub(crate) async fn write_to(&mut self, writer: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let length = self.unwritten().len();
        writer.write_all(self.unwritten()).await?;
        self.written(length);
        Ok(())
    }

    fn open(&mut self) -> usize {
        let Self { bytes, open, .. } = self;
        *open.get_or_insert_with(|| {
            let start = bytes.len();
            bytes.extend_from_slice(&[0; FRAME_HEADER]);
            start
        })
    }

    fn close(&mut self) {
        if let Some(frame) = self.open.take() {
            self.seal.close(&mut self.bytes, frame + FRAME_HEADER);
            close_frame(&mut self.bytes[frame..]);
        }
    }
}

/// Incoming values of a connection. The caller reads the bytes, so blocking and asynchronous sockets can both use this
/// type. It holds at most one frame and a buffer. Both are small until [`Inbound::admit`].
pub(crate) struct Inbound {
    frames: Frames,
    seal: Seal,
    buffer: Vec<u8>,
    /// The maximum size of the buffer.
    longest_buffer: usize,
    unread: Range<usize>,
}

impl Inbound {
    pub(crate) fn new() -> Self {
        let mut frames = Frames::new();
        frames.limit(HANDSHAKE);
        Self { frames, seal: Seal::none(), buffer: vec![0; HANDSHAKE], longest_buffer: HANDSHAKE, unread: 0..0 }
    }

    /// Ends the handshake. From now on, incoming frames have the tags of `seal`, and can be long.
    pub(crate) fn admit(&mut self, seal: Seal) {
        self.frames.limit(MAX_PAYLOAD);
        self.seal = seal;
        self.longest_buffer = BUFFER;
    }

    /// The payload of the next frame, if it has arrived. If not, all received bytes are used up, and the caller must
    /// read more into `room`.
    pub(crate) fn payload(&mut self) -> Result<Option<&[u8]>, ReadError> {
        let mut unread = &self.buffer[self.unread.clone()];
        let payload = self.frames.pull(&mut unread)?;
        self.unread.start = self.unread.end - unread.len();
        payload.map(|payload| self.seal.open(payload)).transpose()
    }

    /// The next frame, if it has arrived, decoded as a single value.
    pub(crate) fn pull<T: DeserializeOwned>(&mut self) -> Result<Option<T>, ReadError> {
        Ok(self.payload()?.map(decode).transpose()?)
    }

    /// Calls `each` with every value that has arrived, and with its size in bytes. Then the caller must read more into
    /// `room`.
    /// Returns whether a frame was empty.
    pub(crate) fn values<T: DeserializeOwned>(&mut self, mut each: impl FnMut(T, usize)) -> Result<bool, ReadError> {
        let mut has_empty_frame = false;
        while let Some(mut payload) = self.payload()? {
            has_empty_frame |= payload.is_empty();
            while !payload.is_empty() {
                let before = payload.len();
                let value = decode_first(&mut payload)?;
                if before == payload.len() {
                    return Err(ReadError::Wrong("a frame contains a value of zero length".into()));
                }
                each(value, before - payload.len());
            }
        }
        Ok(has_empty_frame)
    }

    /// The buffer for the next read. Use it only when there is nothing more to pull. The buffer grows while reads fill
    /// it, so a sender of much data needs few reads, and a sender of little data needs little memory.
    pub(crate) fn room(&mut self) -> &mut [u8] {
        if self.unread.end == self.buffer.len() && self.buffer.len() < self.longest_buffer {
            let length = (4 * self.buffer.len()).min(self.longest_buffer);
            self.buffer.resize(length, 0);
        }
        &mut self.buffer
    }

    /// Reads from a connection, once.
    pub(crate) async fn read_from(&mut self, reader: &mut (impl AsyncRead + Unpin)) -> Result<(), ReadError> {
        let length = reader.read(self.room()).await?;
        self.filled(length)
    }

    /// Notes that this many bytes were read into `room`. 0 means that the other end has closed the connection.
    pub(crate) fn filled(&mut self, length: usize) -> Result<(), ReadError> {
        self.unread = 0..length;
        match length {
            0 if self.frames.is_mid_frame() => {
                Err(ReadError::Wrong("the connection was closed in the middle of a frame".into()))
            }
            0 => Err(ReadError::Closed),
            _ => Ok(()),
        }
    }
}

/// The longest payload and the size of the buffer before the end of the handshake, in bytes.
pub(crate) const HANDSHAKE: usize = 1024;
/// The maximum size of the values in a frame, in bytes: a payload without its tag.
pub(crate) const MAX_VALUES: usize = MAX_PAYLOAD - TAG;
/// A frame with this many bytes takes no more values. Longer frames would hardly reduce the cost of headers and tags,
/// and the receiver would wait longer for the first value.
pub(super) const FRAME: usize = 64 * 1024;
/// The memory that is kept when everything is written, in bytes.
const KEPT: usize = 256 * 1024;
/// The maximum number of bytes in one read.
const BUFFER: usize = 256 * 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{
        key::Key,
        seal::{Secret, Side, nonce},
    };

    fn ends() -> (Outbound, Inbound) {
        let secret = Secret::new(&Key::from_bytes([1; 32]), [b"hello", b"node"]);
        let mut inbound = Inbound::new();
        inbound.admit(secret.seals(Side::Node, &nonce().unwrap()).1);
        (Outbound::new(secret.seals(Side::Caller, &nonce().unwrap()).0), inbound)
    }

    /// Passes `bytes` to `inbound` in pieces that fit, and returns the values.
    fn received<T: DeserializeOwned>(inbound: &mut Inbound, bytes: &[u8], piece: usize) -> Result<Vec<T>, ReadError> {
        let mut received = Vec::new();
        let mut rest = bytes;
        while !rest.is_empty() {
            let room = inbound.room();
            let length = piece.min(rest.len()).min(room.len());
            room[..length].copy_from_slice(&rest[..length]);
            rest = &rest[length..];
            inbound.filled(length)?;
            inbound.values(|value, _| received.push(value))?;
        }
        Ok(received)
    }

    #[test]
    fn values_come_out_of_any_pieces() {
        for piece in 1..70 {
            let (mut outbound, mut inbound) = ends();
            outbound.push(&1_u64).unwrap();
            outbound.push(&2_u64).unwrap();
            let mut bytes = outbound.unwritten().to_vec();
            outbound.written(bytes.len());
            assert_eq!(bytes.len(), FRAME_HEADER + 8 + 8 + TAG, "two values share a frame");
            outbound.push_frame(&[]);
            outbound.push(&3_u64).unwrap();
            bytes.extend_from_slice(outbound.unwritten());
            assert_eq!(received::<u64>(&mut inbound, &bytes, piece).unwrap(), [1, 2, 3]);
            assert!(matches!(inbound.filled(0), Err(ReadError::Closed)));
            received::<u64>(&mut inbound, &bytes[..1], piece).unwrap();
            assert!(matches!(inbound.filled(0), Err(ReadError::Wrong(_))), "closed in the middle of a frame");
        }
    }

    #[test]
    fn long_and_many_values_are_cut_into_frames() {
        let (mut outbound, mut inbound) = ends();
        let longest = "x".repeat(MAX_VALUES - 8);
        let words = ["a".to_owned(), longest, "b".to_owned(), "y".repeat(FRAME), "z".repeat(FRAME), "c".to_owned()];
        let mut bytes = Vec::new();
        for word in &words {
            outbound.push(word).unwrap();
        }
        assert_eq!(outbound.push(&"x".repeat(MAX_VALUES - 7)), Err(EncodeError::TooLong));
        while outbound.waiting() > 0 {
            let length = outbound.unwritten().len().min(50_000);
            bytes.extend_from_slice(&outbound.unwritten()[..length]);
            outbound.written(length);
        }
        assert!(received::<String>(&mut inbound, &bytes, usize::MAX).unwrap() == words);
        assert!(inbound.room().len() <= BUFFER);
    }
}
