//! The requests of one call. In gRPC, each message follows a flag for compression, and its length.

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
    limits::{CALL, Charge, MESSAGE},
    node::status,
    status::{Cause, Status},
};

/// Only the task of the call uses this.
pub(crate) struct Requests(Mutex<State>);

/// How the client compresses the messages that have the flag.
#[derive(Clone, Copy)]
pub(crate) enum Encoding {
    None,
    Gzip,
    Other,
}

struct State {
    frames: RecvStream,
    encoding: Encoding,
    /// The length of the last compressed message, after it was inflated.
    inflated: usize,
    has_ended: bool,
    bytes: BytesMut,
    /// The bytes that still count for the window of the client.
    held: usize,
    charge: Charge,
}

impl Requests {
    pub(crate) fn new(frames: RecvStream, encoding: Encoding, charge: Charge) -> Self {
        let bytes = BytesMut::new();
        Self(Mutex::new(State { frames, encoding, inflated: 0, has_ended: false, bytes, held: 0, charge }))
    }

    /// Takes the frames that have arrived. The task calls this whenever it wakes, also if it needs no request now,
    /// because h2 keeps hundreds of bytes for each frame.
    pub(crate) fn collect(&self, cx: &mut Context<'_>) -> Result<(), Status> {
        let state = &mut *self.lock();
        while !state.has_ended
            && let Poll::Ready(frame) = state.frames.poll_data(cx)
        {
            state.has_ended = frame.is_none();
            let Some(frame) = frame.transpose()? else { break };
            state.bytes.extend_from_slice(&frame);
            state.held += frame.len();
            state.charge()?;
        }
        Ok(())
    }

    /// The next request, or `None` after the last one. If the future is dropped, no request is lost.
    pub(crate) async fn message(&self) -> Result<Option<Bytes>, Status> {
        poll_fn(|_| self.lock().next()).await // `collect` has passed the waker to h2
    }

    /// The request of a call that has only one.
    pub(crate) async fn only(&self) -> Result<Bytes, Status> {
        self.message().await?.ok_or_else(|| Status::internal("the call contains no request message"))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

impl State {
    fn next(&mut self) -> Poll<Result<Option<Bytes>, Status>> {
        if let Some(&[is_compressed, a, b, c, d]) = self.bytes.first_chunk() {
            let length = u32::from_be_bytes([a, b, c, d]) as usize;
            if MESSAGE < length {
                let text = format!("grpc: received message larger than max ({length} vs. {MESSAGE})");
                return Poll::Ready(Err(Status::resource_exhausted(text).because(Cause::Refused(Error::TooLarge))));
            }
            if 5 + length <= self.bytes.len() {
                self.bytes.advance(5);
                let mut message = self.bytes.split_to(length).freeze();
                if is_compressed != 0 {
                    message = self.encoding.inflate(&message)?;
                    self.inflated = message.len();
                    self.charge()?;
                }
                self.hold(self.bytes.len().min(self.held))?;
                return Poll::Ready(Ok(Some(message)));
            }
        }
        match (self.has_ended, self.bytes.is_empty()) {
            (true, true) => Poll::Ready(Ok(None)),
            (true, false) => Poll::Ready(Err(Status::internal("the request is incomplete"))),
            (false, _) => {
                self.hold(0)?;
                Poll::Pending
            }
        }
    }

    /// Counts the memory of this call. Fails if the call needs much, and its connection has used up its share.
    fn charge(&mut self) -> Result<(), Status> {
        let bytes = self.bytes.len() + self.inflated;
        self.charge.set(CALL + bytes);
        if CALL < bytes { self.charge.0.check() } else { Ok(()) }
    }

    /// Lets the client send more, so that only this many bytes count for its window.
    fn hold(&mut self, bytes: usize) -> Result<(), h2::Error> {
        let released = self.held - bytes;
        self.held = bytes;
        self.frames.flow_control().release_capacity(released)
    }
}

impl Encoding {
    /// The meaning of the header `grpc-encoding`.
    pub(crate) fn of(header: Option<&HeaderValue>) -> Self {
        match header.map(HeaderValue::as_bytes) {
            None | Some(b"" | b"identity") => Self::None,
            Some(b"gzip") => Self::Gzip,
            Some(_) => Self::Other,
        }
    }

    /// Stops at the length of the longest request, because a short message can stand for gigabytes.
    fn inflate(self, message: &[u8]) -> Result<Bytes, Status> {
        let decoder = match self {
            // Gzip lengthens no request by this much. Empty blocks have no output, but take time.
            Self::Gzip if MAX_CALL + MAX_CALL / 8 < message.len() => return Err(status(Error::TooLarge)),
            Self::Gzip => MultiGzDecoder::new(message),
            Self::None => return Err(Status::internal("the request is compressed, but has no grpc-encoding header")),
            Self::Other => return Err(Status::unimplemented("unsupported compression. Use gzip or no compression")),
        };
        let mut inflated = Vec::new();
        match decoder.take(MAX_CALL as u64 + 1).read_to_end(&mut inflated) {
            Ok(length) if MAX_CALL < length => Err(status(Error::TooLarge)),
            Ok(_) => Ok(inflated.into_boxed_slice().into()),
            Err(error) => Err(Status::internal(format!("the request is not valid gzip: {error}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use flate2::{Compression, bufread::GzEncoder};

    use super::*;
    use crate::status::Code;

    #[test]
    fn gzip_is_inflated_up_to_the_longest_request() {
        let gzip = |length| {
            let mut bytes = Vec::new();
            GzEncoder::new(&vec![7; length][..], Compression::fast()).read_to_end(&mut bytes).unwrap();
            bytes
        };
        let length =
            |encoding: Encoding, bytes: &[u8]| encoding.inflate(bytes).map(|it| it.len()).map_err(|it| it.code());
        let (longest, short) = (gzip(MAX_CALL), gzip(1));
        assert_eq!(length(Encoding::Gzip, &longest), Ok(MAX_CALL));
        assert_eq!(length(Encoding::Gzip, &[&longest[..], &short].concat()), Err(Code::InvalidArgument));
        assert_eq!(length(Encoding::Gzip, &longest.repeat(100)), Err(Code::InvalidArgument));
        assert_eq!(length(Encoding::Gzip, &gzip(0).repeat(MAX_CALL / 8)), Err(Code::InvalidArgument));
        assert_eq!(length(Encoding::Gzip, &short[..short.len() - 1]), Err(Code::Internal));
        assert_eq!(length(Encoding::None, &short), Err(Code::Internal));
        assert_eq!(length(Encoding::Other, &short), Err(Code::Unimplemented));
    }
}
