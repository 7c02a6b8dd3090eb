//! The bytes of a connection, with or without TLS.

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
    tls::{Io, Rights, Session, failure},
};

/// An asynchronous connection.
pub(crate) struct Stream {
    /// Reading and writing share the state of TLS. One task does both, so it never waits for this lock.
    io: Mutex<Box<dyn Io>>,
    pub(crate) is_encrypted: bool,
}

impl Stream {
    /// Begins TLS if `key` has certificates. That of the node must name `host`.
    pub(crate) async fn call(socket: TcpStream, host: &str, key: Option<&Key>, is_peer: bool) -> io::Result<Self> {
        let Some(tls) = key.and_then(Key::tls) else { return Ok(socket.into()) };
        let sessions = tls.sessions()?;
        // Without the box, the task of each connection would keep room for the handshake.
        let io = Box::pin(sessions.call(socket, host, is_peer)).await?;
        Ok(Self { io: Mutex::new(io), is_encrypted: true })
    }

    /// Begins TLS if the caller does.
    pub(crate) async fn accept(socket: TcpStream, key: Option<&Key>) -> io::Result<(Self, Rights)> {
        let mut first = [0];
        if socket.peek(&mut first).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let rights = match (first == [TLS_HANDSHAKE], key.and_then(Key::tls)) {
            (true, Some(tls)) => {
                let (io, rights) = Box::pin(tls.accept(socket)).await?;
                return Ok((Self { io: Mutex::new(io), is_encrypted: true }, rights));
            }
            (true, None) => {
                Rights::Nothing("the caller uses TLS, but this node was started without certificates".into())
            }
            (false, Some(tls)) if !tls.options().allow_plaintext => Rights::Nothing(
                "this node accepts only TLS, but the caller connected without it. The caller needs --cert-file, \
                 --key-file and --trusted-ca-file"
                    .into(),
            ),
            (false, _) => Rights::Plaintext,
        };
        Ok((socket.into(), rights))
    }

    /// A reader and a writer, for one task.
    pub(crate) const fn split(&mut self) -> (&Self, &Self) {
        (self, self)
    }

    fn lock(&self) -> MutexGuard<'_, Box<dyn Io>> {
        self.io.lock().expect("the lock is never poisoned")
    }
}

impl From<TcpStream> for Stream {
    fn from(socket: TcpStream) -> Self {
        Self { io: Mutex::new(Box::new(socket)), is_encrypted: false }
    }
}

impl Rights {
    /// Checks that the caller may begin the handshake.
    pub(crate) fn check_stream(&self) -> io::Result<()> {
        if let Self::Nothing(reason) = self { Err(failure(reason)) } else { Ok(()) }
    }

    /// Checks that the caller may have the role in its hello.
    pub(crate) fn check_role(&self, hello: &Hello) -> io::Result<()> {
        match (self, hello.peer()) {
            (Self::Client(reason), Some(_)) => Err(failure(reason)),
            // No program with TLS needs version 7, in which a peer would avoid the check of its data ID.
            (Self::Peer | Self::Client(_), _) if hello.fields.is_none() => {
                Err(failure("the caller uses an old version of the handshake"))
            }
            _ => self.check_stream(),
        }
    }
}

macro_rules! read_and_write {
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

read_and_write!(Stream);
read_and_write!(&Stream);

/// The connection of a client that blocks its thread.
pub(crate) struct Blocking {
    /// For time limits, and to close the connection.
    pub(crate) socket: net::TcpStream,
    /// With the mutex, the public `Client` is `UnwindSafe`.
    session: Option<Box<Mutex<Session>>>,
}

impl Blocking {
    /// The same as [`Stream::call`].
    pub(crate) fn call(socket: net::TcpStream, host: &str, key: Option<&Key>, deadline: Instant) -> io::Result<Self> {
        let session = key.and_then(Key::tls).map(|tls| tls.sessions()?.call_blocking(&socket, host, deadline));
        Ok(Self { session: session.transpose()?.map(Mutex::new).map(Box::new), socket })
    }
}

impl Read for Blocking {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.session {
            Some(session) => session.get_mut().expect("the lock is never poisoned").read(&self.socket, buffer),
            None => self.socket.read(buffer),
        }
    }
}

impl Write for Blocking {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.session {
            Some(session) => session.get_mut().expect("the lock is never poisoned").write(&self.socket, bytes),
            None => self.socket.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The first byte of a connection with TLS. A frame begins with another one.
const TLS_HANDSHAKE: u8 = 22;

#[cfg(test)]
mod tests {
    use paxos_process::NodeId;

    use super::*;
    use crate::link::{Fields, Role};

    #[test]
    fn tls_allows_only_the_newest_handshake_and_the_role_of_the_certificate() {
        let peer = Role::Peer { id: NodeId(2), to: NodeId(1), membership: String::new(), protocol: String::new() };
        for (rights, expected) in [
            (Rights::Nothing(String::new()), [[false, false], [false, false]]),
            (Rights::Plaintext, [[true, true], [true, true]]),
            (Rights::Client(String::new()), [[false, true], [false, false]]),
            (Rights::Peer, [[false, true], [false, true]]),
        ] {
            let allows = |role: &Role, fields| rights.check_role(&Hello::new("", false, [0; 32], role.clone(), fields));
            let versions = |role| [None, Some(Fields::default())].map(|fields| allows(role, fields).is_ok());
            assert_eq!([&Role::Client, &peer].map(versions), expected);
        }
    }
}
