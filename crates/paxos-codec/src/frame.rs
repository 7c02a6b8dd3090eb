//! Writes frames and splits a byte stream back into their payloads.
//!
//! A frame is a 16-byte header followed by a payload. The header holds the magic bytes `PXS`, the format version, the
//! payload's length, the payload's checksum and a checksum of the header itself.

use serde::Serialize;

use crate::{EncodeError, FrameError, MAX_PAYLOAD, encode};

/// The length of a frame's header in bytes.
pub const FRAME_HEADER: usize = 16;

/// The maximum length of a frame in bytes. [`Frames`] never buffers more than this.
pub const MAX_FRAME: usize = FRAME_HEADER + MAX_PAYLOAD;

/// Appends `value` to `out` as one frame. For a broadcast, encode the value once and send the same bytes to every peer.
///
/// # Errors
///
/// Fails in the same cases as [`encode`], leaving `out` unchanged.
pub fn encode_frame<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), EncodeError> {
    let start = out.len();
    out.extend_from_slice(&[0; FRAME_HEADER]);
    if let Err(error) = encode(value, out) {
        out.truncate(start);
        return Err(error);
    }

    close_frame(&mut out[start..]);
    Ok(())
}

/// Finishes a frame by filling in its header. The header overwrites the first [`FRAME_HEADER`] bytes of `frame`, and
/// the remaining bytes are the payload. The payload can be a single value or anything else that both ends agree on.
///
/// # Panics
///
/// If `frame` is shorter than a header, or if the payload is longer than [`MAX_PAYLOAD`].
pub fn close_frame(frame: &mut [u8]) {
    let (header, payload) = frame.split_at_mut(FRAME_HEADER);
    header.copy_from_slice(&Header::for_payload(payload).to_bytes());
}

/// An incremental decoder that splits a byte stream into payloads. It does no I/O itself: you pass it the bytes as they
/// arrive, in chunks of any size.
///
/// The decoder holds at most one frame at a time and reuses its buffer. It allocates memory for a payload only after it
/// has received a complete, intact header whose length is within the limit.
#[derive(Debug)]
pub struct Frames {
    /// The bytes of the current frame that have arrived so far, including its header.
    buffer: Vec<u8>,
    /// Whether `buffer` holds a complete frame, whose payload `pull` has returned. The next call then starts a new
    /// frame.
    is_frame_complete: bool,
    /// The error that made the stream unreadable. Every later call to `pull` returns it.
    error: Option<FrameError>,
    /// The maximum length of a payload, in bytes.
    max_length: usize,
}

impl Default for Frames {
    fn default() -> Self {
        Self::new()
    }
}

impl Frames {
    /// Creates a decoder that is ready for the first frame. Doesn't allocate.
    pub const fn new() -> Self {
        Self { buffer: Vec::new(), is_frame_complete: false, error: None, max_length: MAX_PAYLOAD }
    }

    /// Limits payloads to `max_length` bytes from now on. A longer payload is rejected as soon as its header arrives.
    /// Use this to restrict the memory that an unauthenticated connection can take up.
    ///
    /// # Panics
    ///
    /// If `max_length` is greater than [`MAX_PAYLOAD`].
    pub fn limit(&mut self, max_length: usize) {
        assert!(max_length <= MAX_PAYLOAD, "the limit must not be higher than MAX_PAYLOAD");
        self.max_length = max_length;
    }

    /// Consumes bytes from the front of `unread`, up to the end of the current frame, and returns that frame's payload.
    ///
    /// `Ok(None)` means that all the bytes have been consumed without completing a frame, so call this method again
    /// when more have arrived. A single read can contain several frames, so call it in a loop until it returns
    /// `Ok(None)`. The payload is valid until the next call.
    ///
    /// # Errors
    ///
    /// If the bytes aren't a frame, or if the frame is corrupt, too long or in another version of the format. The error
    /// is permanent: every later call returns it too.
    pub fn pull<'a>(&'a mut self, unread: &mut &[u8]) -> Result<Option<&'a [u8]>, FrameError> {
        Ok(self.pull_mut(unread)?.map(|payload| &*payload))
    }

    /// Like [`pull`](Self::pull), but lets you change the payload, for example to decrypt it in place.
    ///
    /// # Errors
    ///
    /// In the same cases as [`pull`](Self::pull).
    pub fn pull_mut<'a>(&'a mut self, unread: &mut &[u8]) -> Result<Option<&'a mut [u8]>, FrameError> {
        if let Some(error) = self.error {
            return Err(error);
        }

        match self.fill_frame(unread) {
            Ok(is_complete) => Ok(is_complete.then(|| &mut self.buffer[FRAME_HEADER..])),
            Err(error) => {
                // Remember the error and free the buffer, which will never be used again.
                *self = Self { error: Some(error), max_length: self.max_length, ..Self::new() };
                Err(error)
            }
        }
    }

    /// Whether a frame has been only partly received. If the stream ends at this point, it was truncated.
    pub fn is_mid_frame(&self) -> bool {
        !self.is_frame_complete && !self.buffer.is_empty()
    }

    /// Moves the current frame's missing bytes from `unread` into the buffer. Returns whether the frame is now
    /// complete.
    fn fill_frame(&mut self, unread: &mut &[u8]) -> Result<bool, FrameError> {
        if self.is_frame_complete {
            self.buffer.clear();
            self.is_frame_complete = false;
        }

        if !self.fill_to(FRAME_HEADER, unread) {
            return Ok(false);
        }
        let header = Header::parse(&self.buffer, self.max_length)?;

        if !self.fill_to(FRAME_HEADER + header.length as usize, unread) {
            return Ok(false);
        }
        if crc32fast::hash(&self.buffer[FRAME_HEADER..]) != header.payload_checksum {
            return Err(FrameError::PayloadChecksum);
        }

        self.is_frame_complete = true;
        Ok(true)
    }

    /// Moves bytes from `unread` into the buffer until it holds `target_length` bytes. Returns whether it has reached
    /// that length.
    fn fill_to(&mut self, target_length: usize, unread: &mut &[u8]) -> bool {
        assert!(target_length <= MAX_FRAME, "the length in the header was checked");

        let missing_bytes = target_length.saturating_sub(self.buffer.len());
        let (chunk, rest) = unread.split_at(missing_bytes.min(unread.len()));
        // `reserve` could double the buffer's capacity, which would exceed the limit.
        self.buffer.reserve_exact(missing_bytes);
        self.buffer.extend_from_slice(chunk);
        *unread = rest;

        self.buffer.len() >= target_length
    }
}

/// The part of a frame's header that describes its payload. The crate documentation shows the full layout.
struct Header {
    length: u32,
    payload_checksum: u32,
}

impl Header {
    fn for_payload(payload: &[u8]) -> Self {
        assert!(payload.len() <= MAX_PAYLOAD, "a frame's payload must not be longer than MAX_PAYLOAD");
        Self { length: payload.len() as u32, payload_checksum: crc32fast::hash(payload) }
    }

    fn to_bytes(&self) -> [u8; FRAME_HEADER] {
        let mut bytes = [0; FRAME_HEADER];
        bytes[..VERSION_OFFSET].copy_from_slice(&MAGIC);
        bytes[VERSION_OFFSET] = VERSION;
        bytes[LENGTH_OFFSET..PAYLOAD_CHECKSUM_OFFSET].copy_from_slice(&self.length.to_le_bytes());
        bytes[PAYLOAD_CHECKSUM_OFFSET..HEADER_CHECKSUM_OFFSET].copy_from_slice(&self.payload_checksum.to_le_bytes());

        let checksum = crc32fast::hash(&bytes[..HEADER_CHECKSUM_OFFSET]);
        bytes[HEADER_CHECKSUM_OFFSET..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Parses the header at the start of `frame`. The magic bytes and the version are checked before the checksum,
    /// because a different program or version may store its checksum elsewhere.
    fn parse(frame: &[u8], max_length: usize) -> Result<Self, FrameError> {
        let u32_at =
            |offset| u32::from_le_bytes([frame[offset], frame[offset + 1], frame[offset + 2], frame[offset + 3]]);

        if frame[..VERSION_OFFSET] != MAGIC {
            return Err(FrameError::NotAFrame);
        }
        if frame[VERSION_OFFSET] != VERSION {
            return Err(FrameError::Version { found: frame[VERSION_OFFSET] });
        }
        if crc32fast::hash(&frame[..HEADER_CHECKSUM_OFFSET]) != u32_at(HEADER_CHECKSUM_OFFSET) {
            return Err(FrameError::HeaderChecksum);
        }

        let length = u32_at(LENGTH_OFFSET);
        if length as usize > max_length {
            return Err(FrameError::TooLong { length, longest: max_length });
        }
        Ok(Self { length, payload_checksum: u32_at(PAYLOAD_CHECKSUM_OFFSET) })
    }
}

/// The bytes that every frame starts with.
const MAGIC: [u8; 3] = *b"PXS";
/// The version of the frame format. A frame with any other version is rejected.
const VERSION: u8 = 1;

// The byte offsets of the header's fields, which follow the magic bytes.
const VERSION_OFFSET: usize = 3;
const LENGTH_OFFSET: usize = 4;
const PAYLOAD_CHECKSUM_OFFSET: usize = 8;
const HEADER_CHECKSUM_OFFSET: usize = 12;
