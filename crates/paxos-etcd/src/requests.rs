//! Reads the request messages of one gRPC call. Each message has a five-byte prefix, which consists of a compression
//! flag and the message's length.

use std::{
    future::poll_fn,
    io::Read as _,
    sync::{Mutex, MutexGuard},
    task::{Context, Poll},
};

use flate2::bufread::MultiGzDecoder;
use h2::RecvStream;
use http::HeaderValue;
use paxos_coordination::{Error, MAX_CALL};
use prost::bytes::{Buf as _, Bytes, BytesMut};

use crate::{
    limits::{CALL_OVERHEAD_BYTES, MAX_MESSAGE_BYTES, MemoryCharge},
    node::error_status,
    status::{Cause, Status},
};

/// The receiving half of a call. Only the call's own task uses it, so the lock is never contended.
pub(crate) struct RequestReader(Mutex<ReaderState>);

/// The compression that the client uses for messages with the compression flag set.
#[derive(Clone, Copy)]
pub(crate) enum Encoding {
    Identity,
    Gzip,
    Unsupported,
}

/// The mutable state of a [`RequestReader`].
struct ReaderState {
    frames: RecvStream,
    encoding: Encoding,
    /// The decompressed length of the last compressed message.
    decompressed_bytes: usize,
    /// Whether the client has closed its half of the stream.
    has_ended: bool,
    /// Bytes that have been received but not yet returned as a message.
    buffer: BytesMut,
    /// The received bytes that still count against the client's flow-control window.
    unreleased_bytes: usize,
    /// The memory that is charged to the connection for this call.
    charge: MemoryCharge,
}

impl RequestReader {
    pub(crate) fn new(frames: RecvStream, encoding: Encoding, charge: MemoryCharge) -> Self {
        let buffer = BytesMut::new();
        Self(Mutex::new(ReaderState {
            frames,
            encoding,
            decompressed_bytes: 0,
            has_ended: false,
            buffer,
            unreleased_bytes: 0,
            charge,
        }))
    }

    /// Moves the frames that have arrived into the buffer. The task calls this every time it wakes, even if it doesn't
    /// need a request yet, because h2 uses hundreds of bytes for each frame that it holds.
    pub(crate) fn buffer_frames(&self, cx: &mut Context<'_>) -> Result<(), Status> {
        let state = &mut *self.lock();
        while !state.has_ended
            && let Poll::Ready(frame) = state.frames.poll_data(cx)
        {
            state.has_ended = frame.is_none();
            let Some(frame) = frame.transpose()? else { break };

            state.buffer.extend_from_slice(&frame);
            state.unreleased_bytes += frame.len();
            state.update_charge()?;
        }
        Ok(())
    }

    /// Returns the next message, or `None` after the last one. No message is lost if the future is dropped.
    pub(crate) async fn next_message(&self) -> Result<Option<Bytes>, Status> {
        poll_fn(|_| self.lock().poll_message()).await // `buffer_frames` has registered the waker with h2
    }

    /// Returns the request of a call that has exactly one.
    pub(crate) async fn single_message(&self) -> Result<Bytes, Status> {
        self.next_message().await?.ok_or_else(|| Status::internal("the call contains no request message"))
    }

    fn lock(&self) -> MutexGuard<'_, ReaderState> {
        self.0.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

impl ReaderState {
    /// Takes the next message from the buffer if it is complete, and lets the client send more. Fails if the message is
    /// too large or can't be decompressed, or if the stream ends in the middle of it.
    fn poll_message(&mut self) -> Poll<Result<Option<Bytes>, Status>> {
        if let Some(&[compression_flag, length_bytes @ ..]) = self.buffer.first_chunk::<PREFIX_BYTES>() {
            let length = u32::from_be_bytes(length_bytes) as usize;
            if length > MAX_MESSAGE_BYTES {
                let text = format!("grpc: received message larger than max ({length} vs. {MAX_MESSAGE_BYTES})");
                return Poll::Ready(Err(Status::resource_exhausted(text).with_cause(Cause::Rejected(Error::TooLarge))));
            }

            if self.buffer.len() >= PREFIX_BYTES + length {
                self.buffer.advance(PREFIX_BYTES);
                let mut message = self.buffer.split_to(length).freeze();
                if compression_flag != 0 {
                    message = self.encoding.decompress(&message)?;
                    self.decompressed_bytes = message.len();
                    self.update_charge()?;
                }
                // Bytes of later messages keep counting against the window, so that the client can't run far ahead.
                self.release_all_but(self.buffer.len().min(self.unreleased_bytes))?;
                return Poll::Ready(Ok(Some(message)));
            }
        }

        match (self.has_ended, self.buffer.is_empty()) {
            (true, true) => Poll::Ready(Ok(None)),
            (true, false) => Poll::Ready(Err(Status::internal("the request is incomplete"))),
            (false, _) => {
                // The message is incomplete, so let the client send the rest.
                self.release_all_but(0)?;
                Poll::Pending
            }
        }
    }

    /// Updates the memory charged for this call. Fails if the call is large and its connection has used up its share.
    fn update_charge(&mut self) -> Result<(), Status> {
        let bytes = self.buffer.len() + self.decompressed_bytes;
        self.charge.set(CALL_OVERHEAD_BYTES + bytes);
        if bytes > CALL_OVERHEAD_BYTES { self.charge.account.check_memory() } else { Ok(()) }
    }

    /// Releases flow-control capacity so that the client can send more. Afterwards, only `kept_bytes` count against its
    /// window.
    fn release_all_but(&mut self, kept_bytes: usize) -> Result<(), h2::Error> {
        let released = self.unreleased_bytes - kept_bytes;
        self.unreleased_bytes = kept_bytes;
        self.frames.flow_control().release_capacity(released)
    }
}

impl Encoding {
    /// Parses the `grpc-encoding` header.
    pub(crate) fn from_header(header: Option<&HeaderValue>) -> Self {
        match header.map(HeaderValue::as_bytes) {
            None | Some(b"" | b"identity") => Self::Identity,
            Some(b"gzip") => Self::Gzip,
            Some(_) => Self::Unsupported,
        }
    }

    /// Decompresses a message. It stops at the maximum request size, because a small message can expand to gigabytes.
    fn decompress(self, message: &[u8]) -> Result<Bytes, Status> {
        let decoder = match self {
            // Gzip never makes a valid request this much longer. Without this check, a client could waste CPU time with
            // empty blocks, which produce no output.
            Self::Gzip if message.len() > MAX_CALL + MAX_CALL / 8 => return Err(error_status(Error::TooLarge)),
            Self::Gzip => MultiGzDecoder::new(message),
            Self::Identity => {
                return Err(Status::internal("the request is compressed, but has no grpc-encoding header"));
            }
            Self::Unsupported => {
                return Err(Status::unimplemented("unsupported compression. Use gzip or no compression"));
            }
        };

        let mut decompressed = Vec::new();
        // Read one byte more than the limit, to find out whether the message exceeds it.
        match decoder.take(MAX_CALL as u64 + 1).read_to_end(&mut decompressed) {
            Ok(length) if length > MAX_CALL => Err(error_status(Error::TooLarge)),
            Ok(_) => Ok(decompressed.into_boxed_slice().into()),
            Err(error) => Err(Status::internal(format!("the request is not valid gzip: {error}"))),
        }
    }
}

/// The length of the prefix before each message.
const PREFIX_BYTES: usize = 5;

#[cfg(test)]
mod tests {
    use flate2::{Compression, bufread::GzEncoder};

    use super::*;
    use crate::status::Code;

    #[test]
    fn gzip_is_decompressed_up_to_the_request_size_limit() {
        let gzip = |length| {
            let mut bytes = Vec::new();
            GzEncoder::new(&vec![7; length][..], Compression::fast()).read_to_end(&mut bytes).unwrap();
            bytes
        };
        let decompressed_len = |encoding: Encoding, bytes: &[u8]| {
            encoding.decompress(bytes).map(|message| message.len()).map_err(|status| status.code())
        };
        let largest = gzip(MAX_CALL);
        let small = gzip(1);

        assert_eq!(decompressed_len(Encoding::Gzip, &largest), Ok(MAX_CALL));
        assert_eq!(decompressed_len(Encoding::Gzip, &[&largest[..], &small].concat()), Err(Code::InvalidArgument));
        assert_eq!(decompressed_len(Encoding::Gzip, &largest.repeat(100)), Err(Code::InvalidArgument));
        assert_eq!(decompressed_len(Encoding::Gzip, &gzip(0).repeat(MAX_CALL / 8)), Err(Code::InvalidArgument));

        assert_eq!(decompressed_len(Encoding::Gzip, &small[..small.len() - 1]), Err(Code::Internal));
        assert_eq!(decompressed_len(Encoding::Identity, &small), Err(Code::Internal));
        assert_eq!(decompressed_len(Encoding::Unsupported, &small), Err(Code::Unimplemented));
    }
}
