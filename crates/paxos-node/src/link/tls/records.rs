//! Reads and writes a connection with TLS, so that it behaves like one without TLS.
//!
//! An end without the closing alert of TLS counts as a normal end, because the frames show whether a message was cut
//! off.

use std::{
    io::{self, ErrorKind, Read as _, Write as _},
    net,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Instant,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, BufReader, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::{TlsStream, rustls::ClientConnection};

use super::{
    causes::{CALLER, NODE, explained},
    files::Files,
};

/// An asynchronous connection. A read also sends what an earlier write has left in the buffer of rustls. Each user
/// waits for data when it has written everything, so it needs no flush.
pub(super) struct Records(pub(super) TlsStream<BufReader<TcpStream>>, pub(super) Arc<Files>);

impl AsyncRead for Records {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self(stream, own) = self.get_mut();
        if stream.get_ref().1.wants_write() {
            let _ = Pin::new(&mut *stream).poll_flush(cx); // the read reports a broken connection
        }
        let other = if matches!(stream, TlsStream::Client(_)) { NODE } else { CALLER };
        Poll::Ready(match ready!(Pin::new(stream).poll_read(cx, buffer)) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(()),
            // In TLS 1.3, a caller learns only with its first read that the node has refused its certificate.
            read => read.map_err(|error| explained(error, own, other)),
        })
    }
}

impl AsyncWrite for Records {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

/// The state of a blocking connection, on the side of the caller.
pub(crate) struct Session(pub(super) ClientConnection, pub(super) Arc<Files>);

impl Session {
    pub(super) fn begin(&mut self, socket: &net::TcpStream, deadline: Instant) -> io::Result<()> {
        while self.0.is_handshaking() {
            let left = deadline.checked_duration_since(Instant::now()).filter(|left| !left.is_zero());
            socket.set_read_timeout(Some(left.ok_or(ErrorKind::TimedOut)?))?;
            socket.set_write_timeout(left)?;
            self.send(socket)?;
            match self.receive(socket) {
                Ok(0) => return Err(ErrorKind::ConnectionAborted.into()),
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Reports an interruption after each read of the socket, so that the caller checks its deadline.
    pub(crate) fn read(&mut self, socket: &net::TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.reader().read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.receive(socket).and(Err(ErrorKind::Interrupted.into()))
            }
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(0),
            read => read,
        }
    }

    pub(crate) fn write(&mut self, socket: &net::TcpStream, bytes: &[u8]) -> io::Result<usize> {
        let length = self.0.writer().write(bytes)?;
        self.send(socket).map(|()| length)
    }

    fn send(&mut self, mut socket: &net::TcpStream) -> io::Result<()> {
        while self.0.wants_write() {
            match self.0.write_tls(&mut socket) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    fn receive(&mut self, mut socket: &net::TcpStream) -> io::Result<usize> {
        let length = self.0.read_tls(&mut socket)?;
        if let Err(error) = self.0.process_new_packets() {
            let _ = self.send(socket); // the alert is only for the log of the node
            return Err(explained(io::Error::other(error), &self.1, NODE));
        }
        Ok(length)
    }
}
