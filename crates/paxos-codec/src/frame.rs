//! Frames carry payloads on a byte stream. The header of a frame contains the length and the checksum of its payload.

use serde::Serialize;

use crate::{EncodeError, FrameError, MAX_PAYLOAD, encode};

/// The length of the header before each payload, in bytes.
pub const FRAME_HEADER: usize = 16;

/// The maximum length of a frame in bytes. [`Frames`] never stores more than this.
pub const MAX_FRAME: usize = FRAME_HEADER + MAX_PAYLOAD;

/// Appends `value` to `out` as one frame. For a broadcast, encode the value once and send the same bytes to every peer.
///
/// # Errors
///
/// The same as for [`encode`]. `out` is then unchanged.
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

/// Writes the header of a frame. The header replaces the first [`FRAME_HEADER`] bytes of `frame`, and the bytes after
/// it are the payload. The payload can be one value, or any other content that both ends agree on.
///
/// # Panics
///
/// If there is no room for the header, or if the payload is longer than [`MAX_PAYLOAD`].
pub fn close_frame(frame: &mut [u8]) {
    let (header, payload) = frame.split_at_mut(FRAME_HEADER);
    header.copy_from_slice(&Header::of(payload).to_bytes());
}

/// Splits a byte stream into payloads. It does not read from the stream: you pass it the bytes that have arrived, in
/// pieces of any size.
///
/// It stores at most one frame, and uses the same buffer for all frames. It allocates memory for a payload only after
/// it has received a complete, undamaged header with an allowed length.
#[derive(Debug)]
pub struct Frames {
    /// The bytes of the current frame that have arrived.
    frame: Vec<u8>,
    /// Whether the payload of the current frame has been returned. Then the next call of `pull` starts a new frame.
    delivered: bool,
    /// The error that made the stream unusable. Every later call returns it again.
    lost: Option<FrameError>,
    /// The maximum length of a payload, in bytes.
    longest: usize,
}

impl Default for Frames {
    fn default() -> Self {
        Self::new()
    }
}

impl Frames {
    /// Creates a value that waits for the first frame. Does not allocate memory.
    pub const fn new() -> Self {
        Self { frame: Vec::new(), delivered: false, lost: None, longest: MAX_PAYLOAD }
    }

    /// Refuses payloads of more than `longest` bytes from now on, as soon as they are announced. Use this to give less
    /// memory to connections that are not authenticated.
    ///
    /// # Panics
    ///
    /// If `longest` is more than [`MAX_PAYLOAD`].
    pub fn limit(&mut self, longest: usize) {
        assert!(longest <= MAX_PAYLOAD, "the limit must not be higher than MAX_PAYLOAD");
        self.longest = longest;
    }

    /// Takes bytes from the front of `unread`, up to the end of the current frame, and returns the payload of this
    /// frame.
    ///
    /// `Ok(None)` means that all bytes are used, and that the frame is not complete. Call this method again when more
    /// bytes have arrived. One read can contain several frames, so call it in a loop until it returns `Ok(None)`. The
    /// payload is valid until the next call.
    ///
    /// # Errors
    ///
    /// If the bytes are not a frame, or if the frame is damaged. The stream cannot be used any further: every later
    /// call returns the same error.
    pub fn pull<'a>(&'a mut self, unread: &mut &[u8]) -> Result<Option<&'a [u8]>, FrameError> {
        if let Some(error) = self.lost {
            return Err(error);
        }
        match self.fill(unread) {
            Ok(true) => Ok(Some(&self.frame[FRAME_HEADER..])),
            Ok(false) => Ok(None),
            Err(error) => {
                *self = Self { lost: Some(error), longest: self.longest, ..Self::new() };
                Err(error)
            }
        }
    }

    /// Whether a frame has started and is not complete. If the stream ends now, it was interrupted.
    pub fn is_mid_frame(&self) -> bool {
        !self.delivered && !self.frame.is_empty()
    }

    /// Moves the missing bytes of the current frame from `unread`. Returns true if the frame is then complete.
    fn fill(&mut self, unread: &mut &[u8]) -> Result<bool, FrameError> {
        if self.delivered {
            self.frame.clear();
            self.delivered = false;
        }
        if !self.take_until(FRAME_HEADER, unread) {
            return Ok(false);
        }
        let header = Header::parse(&self.frame, self.longest)?;
        if !self.take_until(FRAME_HEADER + header.length as usize, unread) {
            return Ok(false);
        }
        if crc32fast::hash(&self.frame[FRAME_HEADER..]) != header.payload_checksum {
            return Err(FrameError::PayloadChecksum);
        }
        self.delivered = true;
        Ok(true)
    }

    /// Moves bytes from `unread` until the frame has `wanted` bytes. Returns true if it has them.
    fn take_until(&mut self, wanted: usize, unread: &mut &[u8]) -> bool {
        assert!(wanted <= MAX_FRAME, "the length in the header was checked");
        let missing = wanted.saturating_sub(self.frame.len());
        let (taken, rest) = unread.split_at(missing.min(unread.len()));
        // `reserve` could double the buffer, and so exceed the limit.
        self.frame.reserve_exact(missing);
        self.frame.extend_from_slice(taken);
        *unread = rest;
        wanted <= self.frame.len()
    }
}

struct Header {
    length: u32,
    payload_checksum: u32,
}

impl Header {
    fn of(payload: &[u8]) -> Self {
        assert!(payload.len() <= MAX_PAYLOAD, "a frame's payload must not be longer than MAX_PAYLOAD");
        Self { length: payload.len() as u32, payload_checksum: crc32fast::hash(payload) }
    }

    fn to_bytes(&self) -> [u8; FRAME_HEADER] {
        let mut bytes = [0; FRAME_HEADER];
        bytes[..3].copy_from_slice(&MAGIC);
        bytes[3] = VERSION;
        bytes[4..8].copy_from_slice(&self.length.to_le_bytes());
        bytes[8..12].copy_from_slice(&self.payload_checksum.to_le_bytes());
        let checksum = crc32fast::hash(&bytes[..12]);
        bytes[12..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Reads the header at the start of `frame`. The magic bytes and the version are checked before the checksum,
    /// because another program or version may have its checksum in another place.
    fn parse(frame: &[u8], longest: usize) -> Result<Self, FrameError> {
        let word = |at| u32::from_le_bytes([frame[at], frame[at + 1], frame[at + 2], frame[at + 3]]);
        if frame[..3] != MAGIC {
            return Err(FrameError::NotAFrame);
        }
        if frame[3] != VERSION {
            return Err(FrameError::Version { found: frame[3] });
        }
        if crc32fast::hash(&frame[..12]) != word(12) {
            return Err(FrameError::HeaderChecksum);
        }
        let length = word(4);
        if longest < length as usize {
            return Err(FrameError::TooLong { length, longest });
        }
        Ok(Self { length, payload_checksum: word(8) })
    }
}

const MAGIC: [u8; 3] = *b"PXS";
const VERSION: u8 = 1;
