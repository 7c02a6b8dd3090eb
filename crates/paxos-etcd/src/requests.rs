//! The requests of one call. In gRPC, each message follows a flag for compression, and its length.

use std::{
    future::poll_fn,
    sync::{Mutex, MutexGuard},
    task::{Context, Poll},
};

use h2::RecvStream;
use prost::bytes::{Buf as _, Bytes, BytesMut};

use crate::{
    limits::{CALL, Charge, MESSAGE},
    status::Status,
};

/// Only the task of the call uses this.
pub(crate) struct Requests(Mutex<State>);

struct State {
    frames: RecvStream,
    has_ended: bool,
    bytes: BytesMut,
    /// The bytes that still count for the window of the client.
    held: usize,
    charge: Charge,
}

impl Requests {
    pub(crate) fn new(frames: RecvStream, charge: Charge) -> Self {
        Self(Mutex::new(State { frames, has_ended: false, bytes: BytesMut::new(), held: 0, charge }))
    }

    /// Takes the frames that have arrived. The task calls this whenever it wakes, also if it needs no request now, because h2
    /// keeps hundreds of bytes for each frame.
    pub(crate) fn collect(&self, cx: &mut Context<'_>) -> Result<(), Status> {
        let state = &mut *self.lock();
        while !state.has_ended
            && let Poll::Ready(frame) = state.frames.poll_data(cx)
        {
            state.has_ended = frame.is_none();
            let Some(frame) = frame.transpose()? else { break };
            state.bytes.extend_from_slice(&frame);
            state.held += frame.len();
            state.charge.set(CALL + state.bytes.len());
            if CALL < state.bytes.len() {
                state.charge.0.check()?;
            }
        }
        Ok(())
    }

    /// The next request, or `None` after the last one. If the future is dropped, no request is lost.
    pub(crate) async fn message(&self) -> Result<Option<Bytes>, Status> {
        poll_fn(|_| self.lock().next()).await // `collect` has passed the waker to h2
    }

    /// The request of a call that has only one.
    pub(crate) async fn only(&self) -> Result<Bytes, Status> {
        self.message().await?.ok_or_else(|| Status::internal("the call has no request"))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("a panic ends the node")
    }
}

impl State {
    fn next(&mut self) -> Poll<Result<Option<Bytes>, Status>> {
        if let Some(&[is_compressed, a, b, c, d]) = self.bytes.first_chunk() {
            let length = u32::from_be_bytes([a, b, c, d]) as usize;
            if is_compressed != 0 {
                return Poll::Ready(Err(Status::unimplemented("this node reads no compressed requests")));
            }
            if MESSAGE < length {
                let text = format!("grpc: received message larger than max ({length} vs. {MESSAGE})");
                return Poll::Ready(Err(Status::resource_exhausted(text)));
            }
            if 5 + length <= self.bytes.len() {
                self.bytes.advance(5);
                let message = self.bytes.split_to(length).freeze();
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

    /// Lets the client send more, so that only this many bytes count for its window.
    fn hold(&mut self, bytes: usize) -> Result<(), h2::Error> {
        let released = self.held - bytes;
        self.held = bytes;
        self.frames.flow_control().release_capacity(released)
    }
}
