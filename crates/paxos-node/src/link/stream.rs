//! Asynchronous and blocking byte streams over TCP, with or without TLS. This file also checks which roles the
//! *caller*, the side that opened a connection, may take.

use std::{
    io::{self, Read, Write},
    net,
    pin::Pin,
    sync::{Mutex, MutexGuard},
    task::{Context, Poll},
    time::Instant,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

use super::{
    hello::Hello,
    key::Key,
    tls::{BlockingSession, ByteStream, Permission, tls_error},
};

/// An asynchronous connection that may be encrypted.
pub(crate) struct Stream {
    /// The underlying stream, behind a lock because the reader and the writer share the TLS state. Both run in the same
    /// task, so the lock is never contended.
    io: Mutex<Box<dyn ByteStream>>,
    pub(crate) is_encrypted: bool,
}

impl Stream {
    /// Sets up the caller's side of a connection, using TLS if `key` has certificates. The node's certificate must be
    /// valid for `host`. `is_peer` says whether the caller is itself a node.
    pub(crate) async fn connect(socket: TcpStream, host: &str, key: Option<&Key>, is_peer: bool) -> io::Result<Self> {
        let Some(tls) = key.and_then(Key::tls) else { return Ok(socket.into()) };
        let config = tls.current_config()?;
        // Box the future, or every connection's task would permanently reserve memory for the TLS handshake.
        let io = Box::pin(config.connect(socket, host, is_peer)).await?;
        Ok(Self { io: Mutex::new(io), is_encrypted: true })
    }

    /// Sets up the node's side of a connection, using TLS if the caller does. Also returns what the caller is permitted
    /// to do.
    pub(crate) async fn accept(socket: TcpStream, key: Option<&Key>) -> io::Result<(Self, Permission)> {
        let mut first_byte = [0];
        if socket.peek(&mut first_byte).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }

        let caller_uses_tls = first_byte == [TLS_HANDSHAKE_BYTE];
        let permission = match (caller_uses_tls, key.and_then(Key::tls)) {
            (true, Some(tls)) => {
                let (io, permission) = Box::pin(tls.accept(socket)).await?;
                return Ok((Self { io: Mutex::new(io), is_encrypted: true }, permission));
            }
            (true, None) => {
                Permission::Denied("the caller uses TLS, but this node was started without certificates".into())
            }
            (false, Some(tls)) if !tls.options().allow_plaintext => Permission::Denied(
                "this node accepts only TLS, but the caller connected without it. The caller needs --cert-file, \
                 --key-file and --trusted-ca-file"
                    .into(),
            ),
            (false, _) => Permission::Plaintext,
        };
        Ok((socket.into(), permission))
    }

    /// Splits the stream into a reader and a writer, which must be used by the same task.
    pub(crate) const fn split(&mut self) -> (&Self, &Self) {
        (self, self)
    }

    fn lock(&self) -> MutexGuard<'_, Box<dyn ByteStream>> {
        self.io.lock().expect("the lock is never poisoned")
    }
}

impl From<TcpStream> for Stream {
    fn from(socket: TcpStream) -> Self {
        Self { io: Mutex::new(Box::new(socket)), is_encrypted: false }
    }
}

impl Permission {
    /// Checks that the caller may start the handshake.
    pub(crate) fn check_may_connect(&self) -> io::Result<()> {
        if let Self::Denied(reason) = self { Err(tls_error(reason)) } else { Ok(()) }
    }

    /// Checks that the caller may take the role that it claims in its `Hello`.
    pub(crate) fn check_role(&self, hello: &Hello) -> io::Result<()> {
        match (self, hello.peer_id()) {
            (Self::Client(reason), Some(_)) => Err(tls_error(reason)),
            _ => self.check_may_connect(),
        }
    }
}

/// Implements `AsyncRead` and `AsyncWrite` by delegating to the locked inner stream.
macro_rules! impl_async_io {
    ($stream:ty) => {
        impl AsyncRead for $stream {
            fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
                Pin::new(&mut **self.lock()).poll_read(cx, buffer)
            }
        }

        impl AsyncWrite for $stream {
            fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
                Pin::new(&mut **self.lock()).poll_write(cx, bytes)
            }

            fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
                Pin::new(&mut **self.lock()).poll_flush(cx)
            }

            fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
                Pin::new(&mut **self.lock()).poll_shutdown(cx)
            }
        }
    };
}

impl_async_io!(Stream);
impl_async_io!(&Stream);

/// A blocking client connection that may be encrypted.
pub(crate) struct BlockingStream {
    /// The underlying socket, exposed for setting timeouts and closing the connection.
    pub(crate) socket: net::TcpStream,
    /// The TLS session, if any. The mutex is there to make the public `Client` type `UnwindSafe`.
    session: Option<Box<Mutex<BlockingSession>>>,
}

impl BlockingStream {
    /// The blocking equivalent of [`Stream::connect`].
    pub(crate) fn connect(
        socket: net::TcpStream,
        host: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> io::Result<Self> {
        let session = match key.and_then(Key::tls) {
            Some(tls) => Some(Box::new(Mutex::new(tls.current_config()?.connect_blocking(&socket, host, deadline)?))),
            None => None,
        };
        Ok(Self { socket, session })
    }
}

impl Read for BlockingStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.session {
            Some(session) => session.get_mut().expect("the lock is never poisoned").read(&self.socket, buffer),
            None => self.socket.read(buffer),
        }
    }
}

impl Write for BlockingStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.session {
            Some(session) => session.get_mut().expect("the lock is never poisoned").write(&self.socket, bytes),
            None => self.socket.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(()) // `write` doesn't buffer anything
    }
}

/// The first byte of a TLS connection. A frame never starts with this byte.
const TLS_HANDSHAKE_BYTE: u8 = 22;

#[cfg(test)]
mod tests {
    use paxos_process::NodeId;

    use super::*;
    use crate::link::{Fields, Role};

    #[test]
    fn tls_requires_a_role_that_the_certificate_permits() {
        let peer = Role::Peer { id: NodeId(2), to: NodeId(1), membership: String::new(), protocol: String::new() };

        // Whether the caller is admitted: `[client, peer]`.
        for (permission, expected) in [
            (Permission::Denied(String::new()), [false, false]),
            (Permission::Plaintext, [true, true]),
            (Permission::Client(String::new()), [true, false]),
            (Permission::Peer, [true, true]),
        ] {
            let is_admitted =
                |role| permission.check_role(&Hello::new("", false, [0; 32], role, Fields::default())).is_ok();
            assert_eq!([Role::Client, peer.clone()].map(is_admitted), expected);
        }
    }
}
