//! Established TLS sessions, wrapped so that they can be read and written like plain TCP connections.
//!
//! A connection that closes without TLS's `close_notify` alert is treated as having closed normally, because the
//! framing already reveals whether a message was truncated.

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
    credentials::Credentials,
    errors::{THE_CALLER, THE_NODE, explain},
};

/// An asynchronous TLS session.
///
/// Reading also sends any data that an earlier write left in rustls's buffer. Every user of this type waits for
/// incoming data after writing, so no explicit flush is needed.
pub(super) struct AsyncSession {
    pub(super) stream: TlsStream<BufReader<TcpStream>>,
    /// This end's credentials, for explaining errors.
    pub(super) credentials: Arc<Credentials>,
}

impl AsyncRead for AsyncSession {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, credentials } = self.get_mut();
        let (_, tls_state) = stream.get_ref();
        if tls_state.wants_write() {
            let _ = Pin::new(&mut *stream).poll_flush(cx); // the read below reports a broken connection
        }

        let remote = if matches!(stream, TlsStream::Client(_)) { THE_NODE } else { THE_CALLER };
        Poll::Ready(match ready!(Pin::new(stream).poll_read(cx, buffer)) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(()),
            // In TLS 1.3, a caller doesn't learn that the node has rejected its certificate until its first read.
            result => result.map_err(|error| explain(error, credentials, remote)),
        })
    }
}

impl AsyncWrite for AsyncSession {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// The connecting side of a blocking TLS session. It doesn't own its socket, which is passed to each method.
pub(crate) struct BlockingSession {
    pub(super) connection: ClientConnection,
    /// This end's credentials, for explaining errors.
    pub(super) credentials: Arc<Credentials>,
}

impl BlockingSession {
    /// Runs the TLS handshake, and fails if it hasn't finished by `deadline`.
    pub(super) fn handshake(&mut self, socket: &net::TcpStream, deadline: Instant) -> io::Result<()> {
        while self.connection.is_handshaking() {
            let remaining = deadline.checked_duration_since(Instant::now()).filter(|time| !time.is_zero());
            socket.set_read_timeout(Some(remaining.ok_or(ErrorKind::TimedOut)?))?;
            socket.set_write_timeout(remaining)?;

            self.send_records(socket)?;
            match self.receive_records(socket) {
                Ok(0) => return Err(ErrorKind::ConnectionAborted.into()),
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Reads decrypted data. If none is buffered, this reads from the socket once and returns `Interrupted`, so that
    /// the caller can check its deadline before retrying.
    pub(crate) fn read(&mut self, socket: &net::TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
        match self.connection.reader().read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.receive_records(socket).and(Err(ErrorKind::Interrupted.into()))
            }
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(0),
            result => result,
        }
    }

    /// Encrypts as much of `bytes` as rustls accepts and sends it. Returns the number of bytes accepted.
    pub(crate) fn write(&mut self, socket: &net::TcpStream, bytes: &[u8]) -> io::Result<usize> {
        let length = self.connection.writer().write(bytes)?;
        self.send_records(socket).map(|()| length)
    }

    /// Writes all the TLS records that rustls has buffered to the socket.
    fn send_records(&mut self, mut socket: &net::TcpStream) -> io::Result<()> {
        while self.connection.wants_write() {
            match self.connection.write_tls(&mut socket) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Reads from the socket once and lets rustls process what arrived. Returns the number of bytes read.
    fn receive_records(&mut self, mut socket: &net::TcpStream) -> io::Result<usize> {
        let length = self.connection.read_tls(&mut socket)?;
        if let Err(error) = self.connection.process_new_packets() {
            let _ = self.send_records(socket); // try to send an alert, which the node can log
            return Err(explain(io::Error::other(error), &self.credentials, THE_NODE));
        }
        Ok(length)
    }
}
