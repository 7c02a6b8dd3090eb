//! The byte stream between an HTTP/2 client and the `h2` crate. Left to itself, h2 keeps reading for as long as bytes
//! arrive, and makes a system call for every sizeable response. This transport makes it work in *turns* instead. Each
//! turn reads at most about [`TURN`] bytes and ends with a single write.
//!
//! Incoming bytes are *translated* by the filter in `frames.rs` before h2 sees them.

use std::{
    future::poll_fn,
    io,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, ready},
};

use prost::bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::{
    frames::{Frames, TURN},
    limits::{MAX_HEADER_BYTES, MAX_READ_AHEAD_BYTES, MemoryCharge},
};

/// A connection, with or without TLS.
pub(crate) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// A shared handle to one connection's byte stream. h2 owns one clone and the task that polls h2 owns the other, so the
/// lock is never contended.
#[derive(Clone)]
pub(crate) struct Transport(Arc<Mutex<TransportState>>);

struct TransportState {
    io: Box<dyn Io>,
    /// Bytes from the client that `frame_filter` hasn't translated yet.
    received: Bytes,
    /// Translated bytes that h2 hasn't read yet.
    translated: Bytes,
    frame_filter: Frames,
    /// The memory charged for an incomplete header block.
    charge: MemoryCharge,
    /// Bytes that h2 has written but that haven't been sent yet.
    unsent: Vec<u8>,
    bytes_read_in_turn: usize,
    /// The number of bytes read since the client stopped reading its responses.
    read_ahead_bytes: usize,
}

impl Transport {
    /// Wraps a connection from which [`HTTP2_PREFIX`] has already been read.
    pub(crate) fn new(io: Box<dyn Io>, charge: MemoryCharge) -> Self {
        Self(Arc::new(Mutex::new(TransportState {
            io,
            received: Bytes::from_static(HTTP2_PREFIX),
            translated: Bytes::new(),
            frame_filter: Frames::new(),
            charge,
            unsent: Vec::new(),
            bytes_read_in_turn: 0,
            read_ahead_bytes: 0,
        })))
    }

    /// Waits until the client has sent a request, or a turn's worth of other data. Call this before h2 starts. The
    /// bytes are kept for h2 to read later.
    pub(crate) async fn wait_for_first_request(&self) -> io::Result<()> {
        poll_fn(|cx| {
            let mut state = self.lock();
            while !state.frame_filter.has_request() && !state.must_pause() && state.translated.len() < TURN {
                if ready!(state.poll_receive(cx, &mut ReadBuf::new(&mut [0; SCRATCH_BYTES])))? == 0 {
                    return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
                }
            }
            Poll::Ready(Ok(()))
        })
        .await
    }

    /// Discards input until the client closes the connection. Call this after h2 has finished. Otherwise, a late frame
    /// from the client would cause a TCP reset, which can make it lose the last responses.
    pub(crate) async fn linger(&self) {
        poll_fn(|cx| {
            loop {
                let mut scratch = [0; SCRATCH_BYTES];
                let mut discarded = ReadBuf::new(&mut scratch);
                if ready!(Pin::new(&mut self.lock().io).poll_read(cx, &mut discarded)).is_err()
                    || discarded.filled().is_empty()
                {
                    return Poll::Ready(());
                }
            }
        })
        .await;
    }

    /// Ends the turn by sending what h2 has written. If reading was paused and can now continue, the task is scheduled
    /// to run again after the other tasks.
    pub(crate) fn end_turn(&self, cx: &mut Context<'_>) -> io::Result<()> {
        let mut state = self.lock();
        let was_paused = state.must_pause();

        let has_sent_everything = state.poll_send(cx)?.is_ready();
        state.read_ahead_bytes =
            if has_sent_everything { 0 } else { state.read_ahead_bytes + state.bytes_read_in_turn };
        state.bytes_read_in_turn = 0;

        if was_paused && !state.must_pause() {
            cx.waker().wake_by_ref();
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, TransportState> {
        self.0.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

impl TransportState {
    /// Returns whether reading must pause, because the turn is used up or the client isn't reading its responses.
    const fn must_pause(&self) -> bool {
        self.bytes_read_in_turn >= TURN || self.read_ahead_bytes >= MAX_READ_AHEAD_BYTES
    }

    /// Translates more of the client's bytes, reading from the socket if necessary. Returns how many bytes it consumed,
    /// which is 0 at the end of the connection. The unfilled part of `scratch` serves as a temporary read buffer.
    fn poll_receive(&mut self, cx: &mut Context<'_>, scratch: &mut ReadBuf<'_>) -> Poll<io::Result<usize>> {
        if self.received.is_empty() {
            let filled_before = scratch.filled().len();
            ready!(Pin::new(&mut self.io).poll_read(cx, scratch))?;
            self.received = Bytes::copy_from_slice(&scratch.filled()[filled_before..]);
            scratch.set_filled(filled_before);
        }

        let received_before = self.received.len();
        let mut translated = self.translated.to_vec();
        translated.reserve(received_before);
        self.frame_filter.translate(&mut self.received, &mut translated)?;
        self.translated = translated.into();

        let consumed = received_before - self.received.len();
        self.bytes_read_in_turn += consumed;
        free_if_empty(&mut self.received);

        // Charge the connection for any incomplete header block. A long one is only allowed if there is memory for it.
        self.charge.set(self.frame_filter.held());
        if self.frame_filter.held() > MAX_HEADER_BYTES && self.charge.account.check_memory().is_err() {
            return Poll::Ready(Err(io::Error::other("the node doesn't have enough memory for headers this long")));
        }
        Poll::Ready(Ok(consumed))
    }

    /// Writes all unsent bytes to the socket and flushes it.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.io).poll_write(cx, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent_bytes => self.unsent = self.unsent[sent_bytes..].to_vec(), // an idle connection keeps no buffer
            }

            // The client is reading again, so resume reading from it if that was paused.
            if self.read_ahead_bytes >= MAX_READ_AHEAD_BYTES {
                cx.waker().wake_by_ref();
            }
            self.read_ahead_bytes = 0;
        }
        Pin::new(&mut self.io).poll_flush(cx)
    }
}

impl AsyncRead for Transport {
    /// Gives h2 the translated bytes, receiving more if there are none.
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let mut state = self.lock();
        while state.translated.is_empty() {
            if state.must_pause() {
                return Poll::Pending; // `end_turn` or `poll_send` wakes the task again
            }
            if ready!(state.poll_receive(cx, buffer))? == 0 {
                break; // the client has closed the connection
            }
        }

        let length = state.translated.len().min(buffer.remaining());
        buffer.put_slice(&state.translated[..length]);
        state.translated.advance(length);
        free_if_empty(&mut state.translated);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Transport {
    /// Buffers h2's bytes until the end of the turn, but first sends the earlier ones if the buffer is full.
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut state = self.lock();
        if state.unsent.len() >= WRITE_BUFFER_BYTES {
            ready!(state.poll_send(cx))?;
        }
        let length = bytes.len().min(WRITE_BUFFER_BYTES);
        state.unsent.extend_from_slice(&bytes[..length]);
        Poll::Ready(Ok(length))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(())) // `end_turn` flushes instead
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut state = self.lock();
        ready!(state.poll_send(cx))?;
        Pin::new(&mut state.io).poll_shutdown(cx)
    }
}

/// Frees the allocation behind `bytes` if it is empty, so that an idle connection doesn't keep a buffer.
fn free_if_empty(bytes: &mut Bytes) {
    if bytes.is_empty() {
        *bytes = Bytes::new();
    }
}

/// The first bytes of the HTTP/2 connection preface.
pub(crate) const HTTP2_PREFIX: &[u8; 4] = b"PRI ";
/// Once this many bytes are unsent, they are sent without waiting for the end of the turn.
const WRITE_BUFFER_BYTES: usize = 48 << 10;
/// The size of the read buffer for when h2 doesn't provide one.
const SCRATCH_BYTES: usize = 1 << 10;
