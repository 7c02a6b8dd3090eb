//! TLS 1.3 with certificates of both sides. The handshake of `hello.rs` and all frames run inside it, unchanged.
//!
//! - `options` names the files, `files` reads them, and `certificate` finds the dates and names in a certificate.
//! - `sessions` begins connections, `records` reads and writes them, and `causes` explains their errors.
//! - `absent` replaces all that needs rustls, in a program without the feature `tls`.
//! - `watch` tells the operator of a node when its certificate ends, and when all its connections use TLS.

use std::{
    fmt, fs, io,
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tracing::{info, warn};

#[cfg(not(feature = "tls"))]
mod absent;
#[cfg(feature = "tls")]
mod causes;
#[cfg(feature = "tls")]
mod certificate;
#[cfg(feature = "tls")]
mod files;
mod options;
#[cfg(feature = "tls")]
mod records;
#[cfg(feature = "tls")]
mod sessions;
mod watch;

#[cfg(not(feature = "tls"))]
pub(super) use absent::{Session, Sessions};
pub use options::TlsOptions;
#[cfg(feature = "tls")]
pub(super) use {records::Session, sessions::Sessions};

/// The certificates of a node or a client. They need the feature `tls`.
///
/// They go wherever a [`Key`](crate::Key) goes: use [`Key::with_tls`](crate::Key::with_tls), or `Key::from` if the cluster
/// has no secret. Each new connection uses the current content of the files.
///
/// ```no_run
/// use paxos_node::{Key, Tls, TlsOptions};
///
/// let key = Key::from(Tls::read(TlsOptions::new("n1.pem", "n1-key.pem", "ca.pem"))?);
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone)]
pub struct Tls(Arc<Shared>);

/// The certificates of a server of HTTP/2 and HTTP/1.1, whose clients are other programs. They may also use TLS 1.2. They need
/// a certificate only if the options have a trusted authority. Each new connection uses the current content of the files.
#[derive(Clone, Debug)]
pub struct HttpTls(Tls);

struct Shared {
    read: fn(&TlsOptions) -> Result<Sessions, String>,
    options: TlsOptions,
    last: Mutex<Option<Last>>,
}

struct Last {
    /// What the files contained at the last look.
    contents: Vec<Option<Vec<u8>>>,
    /// From the last files that were valid.
    sessions: Arc<Sessions>,
}

/// What a caller may do on its stream. The texts are the reasons for a refusal.
#[cfg_attr(not(feature = "tls"), allow(dead_code, reason = "only a certificate makes a client or a peer"))]
pub(crate) enum Rights {
    Nothing(String),
    Plaintext,
    Client(String),
    Peer,
}

/// A stream of bytes, with or without TLS.
pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

impl Tls {
    /// Reads and checks the files.
    ///
    /// # Errors
    ///
    /// The same as for [`check`](Self::check).
    pub fn read(options: TlsOptions) -> io::Result<Self> {
        let tls = Self::unread(options);
        tls.check().map(|()| tls)
    }

    /// Reads the files only when the first connection needs them.
    #[must_use]
    pub fn unread(options: TlsOptions) -> Self {
        Self(Arc::new(Shared { read: Sessions::read, options, last: Mutex::default() }))
    }

    /// Checks that the files can be used. The dates and the authority of a certificate are checked by the other side.
    ///
    /// # Errors
    ///
    /// If a file is missing or invalid, if a private key does not belong to its certificate, or without the feature `tls`.
    pub fn check(&self) -> io::Result<()> {
        self.sessions().map(drop)
    }

    /// The files and the other options.
    #[must_use]
    pub fn options(&self) -> &TlsOptions {
        &self.0.options
    }

    /// Reads the files again if they have changed. A renewal replaces one file after the other, so the earlier content
    /// stays in use while they do not fit together.
    pub(super) fn sessions(&self) -> io::Result<Arc<Sessions>> {
        let mut last = self.0.last.lock().expect("the lock is never poisoned");
        // A pipe can be read only once.
        let can_read = |file| fs::metadata(file).is_ok_and(|file| file.is_file() && file.len() <= LONGEST_FILE);
        let contents = self.options().files().map(|(_, file)| can_read(file).then(|| fs::read(file).ok())?).collect();
        let Some(last) = &mut *last else {
            let sessions = Arc::new((self.0.read)(self.options()).map_err(failure)?);
            *last = Some(Last { contents, sessions: Arc::clone(&sessions) });
            return Ok(sessions);
        };
        if last.contents != contents {
            let read = match self.options().files().zip(&contents).find(|(_, content)| content.is_none()) {
                Some(((_, file), _)) => Err(format!("cannot read {} again", file.display())),
                None => (self.0.read)(self.options()),
            };
            last.contents = contents;
            match read.map(|sessions| last.sessions = Arc::new(sessions)) {
                Ok(()) => info!(target: "paxos::link", "new connections use the changed files of TLS"),
                Err(error) => warn!(target: "paxos::link", %error, "the earlier files of TLS stay in use"),
            }
        }
        Ok(Arc::clone(&last.sessions))
    }
}

impl HttpTls {
    /// Reads and checks the files.
    ///
    /// # Errors
    ///
    /// The same as for [`Tls::check`].
    pub fn read(options: TlsOptions) -> io::Result<Self> {
        let tls = Tls(Arc::new(Shared { read: Sessions::read_for_http, options, last: Mutex::default() }));
        tls.check().map(|()| Self(tls))
    }

    /// Answers the handshake of a client.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or one side refuses the other. The error names the cause.
    pub async fn accept(self, socket: TcpStream) -> io::Result<impl AsyncRead + AsyncWrite + Send + Unpin> {
        Ok(self.0.sessions()?.accept(socket).await?.0)
    }
}

impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        self.options() == other.options()
    }
}

impl Eq for Tls {}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(self.options()).finish()
    }
}

/// An error that only other certificates or options can repair.
pub(super) fn failure(cause: impl fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{PREFIX}{cause}"))
}

/// Whether `reason` is the text of a [`failure`], of this side or the other one.
pub(crate) fn is_about_tls(reason: &str) -> bool {
    reason.starts_with(PREFIX)
}

const PREFIX: &str = "TLS: ";
/// The longest file that is read, in bytes. A list of all public authorities has a quarter of this.
const LONGEST_FILE: u64 = 1 << 20;
