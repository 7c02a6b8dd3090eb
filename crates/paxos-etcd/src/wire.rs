//! The bytes of a connection with HTTP/2. By itself, h2 reads as long as bytes arrive, and needs a system call for each
//! longer response. Here it works in turns: each turn reads a limited number of bytes, and ends with one write.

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
    limits::{Charge, HEADERS, UNANSWERED},
};

/// A connection, with or without TLS.
pub(crate) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// h2 owns one clone. The task that runs h2 has the other, so it never waits for the lock.
#[derive(Clone)]
pub(crate) struct Wire(Arc<Mutex<State>>);

struct State {
    io: Box<dyn Io>,
    /// The bytes of the client before and after `frames` has translated them.
    received: Bytes,
    translated: Bytes,
    frames: Frames,
    /// For the headers that are not complete yet.
    charge: Charge,
    unsent: Vec<u8>,
    /// The bytes that were read in this turn.
    read: usize,
    /// The bytes that were read since the client has stopped to take answers.
    unanswered: usize,
}

impl Wire {
    /// [`HTTP2`] was already read from `io`.
    pub(crate) fn new(io: Box<dyn Io>, charge: Charge) -> Self {
        let (received, translated, frames) = (Bytes::from_static(HTTP2), Bytes::new(), Frames::new());
        let state = State { io, received, translated, frames, charge, unsent: Vec::new(), read: 0, unanswered: 0 };
        Self(Arc::new(Mutex::new(state)))
    }

    /// Before h2 runs: waits until the client has sent a request, or much else. h2 gets these bytes later.
    pub(crate) async fn first_request(&self) -> io::Result<()> {
        poll_fn(|cx| {
            let mut state = self.lock();
            while !state.frames.has_request() && !state.must_pause() && state.translated.len() < TURN {
                if ready!(state.receive(cx, &mut ReadBuf::new(&mut [0; 1 << 10])))? == 0 {
                    return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
                }
            }
            Poll::Ready(Ok(()))
        })
        .await
    }

    /// After h2 has ended: waits until the client closes the connection. Otherwise, a late frame of the client would
    /// cause a reset, which can hide the last answers.
    pub(crate) async fn linger(&self) {
        poll_fn(|cx| {
            loop {
                let mut bytes = [0; 1 << 10];
                let mut ignored = ReadBuf::new(&mut bytes);
                if ready!(Pin::new(&mut self.lock().io).poll_read(cx, &mut ignored)).is_err()
                    || ignored.filled().is_empty()
                {
                    return Poll::Ready(());
                }
            }
        })
        .await;
    }

    /// Sends what h2 has written. If there is more to read, the task runs again after the other tasks.
    pub(crate) fn end_turn(&self, cx: &mut Context<'_>) -> io::Result<()> {
        let mut state = self.lock();
        let has_paused = state.must_pause();
        state.unanswered = if state.send(cx)?.is_ready() { 0 } else { state.unanswered + state.read };
        state.read = 0;
        if has_paused && !state.must_pause() {
            cx.waker().wake_by_ref();
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("the lock is never poisoned, because a panic stops the node")
    }
}

impl State {
    const fn must_pause(&self) -> bool {
        TURN <= self.read || UNANSWERED <= self.unanswered
    }

    /// Translates more bytes, and returns their number. It is 0 at the end of the connection. `space` is left as it
    /// was.
    fn receive(&mut self, cx: &mut Context<'_>, space: &mut ReadBuf<'_>) -> Poll<io::Result<usize>> {
        if self.received.is_empty() {
            let before = space.filled().len();
            ready!(Pin::new(&mut self.io).poll_read(cx, space))?;
            self.received = Bytes::copy_from_slice(&space.filled()[before..]);
            space.set_filled(before);
        }
        let (before, mut translated) = (self.received.len(), self.translated.to_vec());
        translated.reserve(before);
        self.frames.translate(&mut self.received, &mut translated)?;
        self.translated = translated.into();
        let taken = before - self.received.len();
        self.read += taken;
        release(&mut self.received);
        self.charge.set(self.frames.held());
        if HEADERS < self.frames.held() && self.charge.0.check().is_err() {
            return Poll::Ready(Err(io::Error::other("the node doesn't have enough memory for headers this long")));
        }
        Poll::Ready(Ok(taken))
    }

    fn send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.io).poll_write(cx, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.unsent = self.unsent[sent..].to_vec(), // an idle connection keeps no buffer
            }
            if UNANSWERED <= self.unanswered {
                cx.waker().wake_by_ref();
            }
            self.unanswered = 0;
        }
        Pin::new(&mut self.io).poll_flush(cx)
    }
}

impl AsyncRead for Wire {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let mut state = self.lock();
        while state.translated.is_empty() {
            if state.must_pause() {
                return Poll::Pending;
            }
            if ready!(state.receive(cx, buffer))? == 0 {
                break;
            }
        }
        let length = state.translated.len().min(buffer.remaining());
        buffer.put_slice(&state.translated[..length]);
        state.translated.advance(length);
        release(&mut state.translated);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Wire {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut state = self.lock();
        if BUFFER <= state.unsent.len() {
            ready!(state.send(cx))?;
        }
        let length = bytes.len().min(BUFFER);
        state.unsent.extend_from_slice(&bytes[..length]);
        Poll::Ready(Ok(length))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(())) // `end_turn` does it
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut state = self.lock();
        ready!(state.send(cx))?;
        Pin::new(&mut state.io).poll_shutdown(cx)
    }
}

/// An idle connection keeps no buffer.
fn release(bytes: &mut Bytes) {
    if bytes.is_empty() {
        *bytes = Bytes::new();
    }
}

/// The first bytes of a client with HTTP/2.
pub(crate) const HTTP2: &[u8; 4] = b"PRI ";
/// This many bytes are sent before the turn ends.
const BUFFER: usize = 48 << 10;
