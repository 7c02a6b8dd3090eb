//! The bytes of a connection with HTTP/2. By itself, h2 reads as long as bytes arrive, and needs a system call for each longer
//! response. Here it works in turns: each turn reads a limited number of bytes, and ends with one write.

use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::{
    authority::Frames,
    limits::{TURN, UNANSWERED},
};

/// A connection, with or without TLS.
pub(crate) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// h2 owns one clone. The task that runs h2 has the other, so it never waits for the lock.
#[derive(Clone)]
pub(crate) struct Wire(Arc<Mutex<State>>);

struct State {
    io: Box<dyn Io>,
    /// The bytes that were read to recognise the protocol.
    first: &'static [u8],
    frames: Frames,
    unsent: Vec<u8>,
    /// The bytes that were read in this turn.
    read: usize,
    /// The bytes that were read since the client has stopped to take answers.
    unanswered: usize,
}

impl Wire {
    /// [`HTTP2`] was already read from `io`.
    pub(crate) fn new(io: Box<dyn Io>) -> Self {
        let state = State { io, first: HTTP2, frames: Frames::NEW, unsent: Vec::new(), read: 0, unanswered: 0 };
        Self(Arc::new(Mutex::new(state)))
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
        self.0.lock().expect("a panic ends the node")
    }
}

impl State {
    const fn must_pause(&self) -> bool {
        TURN <= self.read || UNANSWERED <= self.unanswered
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
        let (mut state, before) = (self.lock(), buffer.filled().len());
        if state.must_pause() {
            return Poll::Pending;
        }
        let source: &mut (dyn AsyncRead + Unpin) =
            if state.first.is_empty() { &mut state.io } else { &mut state.first };
        ready!(Pin::new(source).poll_read(cx, buffer))?;
        state.read += buffer.filled().len() - before;
        state.frames.repair(&mut buffer.filled_mut()[before..]);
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

/// The first bytes of a client with HTTP/2.
pub(crate) const HTTP2: &[u8; 4] = b"PRI ";
/// This many bytes are sent before the turn ends.
const BUFFER: usize = 48 << 10;
