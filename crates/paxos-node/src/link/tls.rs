//! TLS 1.3 with certificates of both sides. The handshake of `hello.rs` and all frames run inside it, unchanged.
//!
//! - `options` names the files, `files` reads them, and `certificate` finds the dates and names in a certificate.
//! - `chain` leads from a certificate to its authority. `checks` verifies the own certificate before it replaces
//!   another one, also for the `names` of the node. `words` says what is wrong with a certificate.
//! - `sessions` begins connections, `records` reads and writes them, and `causes` explains their errors.
//! - `absent` replaces all that needs rustls, in a program without the feature `tls`.
//! - `watch` tells the operator of a node when its certificate ends, and when all its connections use TLS.
//! - `fuzzing` has the rules that `certificate` and `chain` must keep for any bytes.

use std::{
    fmt, fs, io,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tracing::{info, warn};

use super::hosts::host;

#[cfg(not(feature = "tls"))]
mod absent;
#[cfg(feature = "tls")]
mod causes;
#[cfg(feature = "tls")]
mod certificate;
#[cfg(feature = "tls")]
mod chain;
#[cfg(feature = "tls")]
mod checks;
#[cfg(feature = "tls")]
mod files;
#[cfg(feature = "tls")]
mod fuzzing;
mod names;
mod options;
#[cfg(feature = "tls")]
mod records;
#[cfg(feature = "tls")]
mod sessions;
mod watch;
#[cfg(feature = "tls")]
mod words;

#[cfg(not(feature = "tls"))]
pub(super) use absent::{Session, Sessions};
#[cfg(feature = "tls")]
pub use fuzzing::check_certificates;
use names::Names;
pub use options::TlsOptions;
#[cfg(feature = "tls")]
pub(super) use {records::Session, sessions::Sessions};

/// The certificates of a node or a client. They need the feature `tls`.
///
/// They go wherever a [`Key`](crate::Key) goes: use [`Key::with_tls`](crate::Key::with_tls), or `Key::from` if the
/// cluster has no secret. Each new connection uses the current content of the files, unless that is worse than the
/// earlier content: see [`has_refused_renewal`](Self::has_refused_renewal).
///
/// ```no_run
/// use paxos_node::{Key, Tls, TlsOptions};
///
/// let key = Key::from(Tls::read(TlsOptions::new("n1.pem", "n1-key.pem", "ca.pem"))?);
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone)]
pub struct Tls(Arc<Shared>);

/// The certificates of a server of HTTP/2 and HTTP/1.1, whose clients are other programs. They may also use TLS 1.2.
/// They need a certificate only if the options have a trusted authority. The files are renewed like those of [`Tls`].
#[derive(Clone, Debug)]
pub struct HttpTls(Tls);

struct Shared {
    read: fn(&TlsOptions) -> io::Result<Sessions>,
    options: TlsOptions,
    names: Names,
    last: Mutex<Option<Last>>,
}

struct Last {
    /// What the files contained at the last look.
    contents: Vec<Option<Vec<u8>>>,
    /// From the last files that were valid.
    sessions: Arc<Sessions>,
    /// Set if `sessions` does not come from `contents`.
    refused: Option<Refused>,
}

struct Refused {
    why: String,
    /// The files, if they could be read. They are checked again later, because their validity may begin.
    sessions: Option<Sessions>,
    at: Instant,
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
        Self(Arc::new(Shared { read: Sessions::read, options, names: Names::default(), last: Mutex::default() }))
    }

    /// Checks that the files can be used. The dates and the authority of a certificate are checked by the other side.
    ///
    /// # Errors
    ///
    /// If a file is missing or invalid, if a private key does not belong to its certificate, or without the feature
    /// `tls`. The kind is [`ResourceBusy`](io::ErrorKind::ResourceBusy) if another program may not have finished to
    /// write the files.
    pub fn check(&self) -> io::Result<()> {
        self.sessions().map(drop)
    }

    /// The files and the other options.
    #[must_use]
    pub fn options(&self) -> &TlsOptions {
        &self.0.options
    }

    /// Whether the files have changed, but their earlier content stays in use. The log says why.
    ///
    /// A node verifies a new certificate as its peers and clients will: its dates, usages, chain and names. A client
    /// checks the dates and the usage. A renewal is also refused while it has replaced only one file of a pair.
    #[must_use]
    pub fn has_refused_renewal(&self) -> bool {
        self.sessions().is_ok() && self.last().as_ref().is_some_and(|last| last.refused.is_some())
    }

    pub(super) async fn accept(&self, socket: TcpStream) -> io::Result<(Box<dyn Io>, Rights)> {
        self.sessions()?.accept(socket, &self.0.names).await
    }

    /// Reads the files again if they have changed.
    pub(super) fn sessions(&self) -> io::Result<Arc<Sessions>> {
        let mut last = self.last();
        // A pipe can be read only once.
        let can_read = |file| fs::metadata(file).is_ok_and(|file| file.is_file() && file.len() <= LONGEST_FILE);
        let contents = self.options().files().map(|(_, file)| can_read(file).then(|| fs::read(file).ok())?).collect();
        let Some(last) = &mut *last else {
            let sessions = Arc::new((self.0.read)(self.options())?);
            *last = Some(Last { contents, sessions: Arc::clone(&sessions), refused: None });
            return Ok(sessions);
        };
        if last.contents != contents {
            let read = match self.options().files().zip(&contents).find(|(_, content)| content.is_none()) {
                Some(((_, file), _)) => Err(format!("cannot read {} any more", file.display())),
                None => (self.0.read)(self.options()).map_err(|error| error.to_string()),
            };
            last.contents = contents;
            last.renew(read, &self.0.names, None);
        } else if let Some(Refused { why, sessions: Some(sessions), .. }) =
            last.refused.take_if(|refused| refused.sessions.is_some() && CHECK_AGAIN <= refused.at.elapsed())
        {
            last.renew(Ok(sessions), &self.0.names, Some(&why));
        }
        Ok(Arc::clone(&last.sessions))
    }

    fn last(&self) -> MutexGuard<'_, Option<Last>> {
        self.0.last.lock().expect("the lock is never poisoned")
    }
}

impl Last {
    /// Takes the new files, unless they are worse. `logged` is the reason for which the same files were refused before.
    fn renew(&mut self, read: Result<Sessions, String>, names: &Names, logged: Option<&str>) {
        let (why, sessions) = match read.map(|new| (new.worse_than(&self.sessions, names), new)) {
            Ok((None, new)) => {
                if let Some(doubt) = new.doubt(&self.sessions) {
                    warn!(target: "paxos::link", "loaded the changed TLS files, but {doubt}");
                }
                (self.sessions, self.refused) = (Arc::new(new), None);
                return info!(target: "paxos::link", "new connections will use the changed TLS files");
            }
            Ok((Some(why), new)) => (why, Some(new)),
            Err(why) => (why, None),
        };
        if logged != Some(&why) {
            warn!(
                target: "paxos::link", error = %why,
                "rejected the changed TLS files and kept the old ones in use. Fix the new files before you restart the \
                 node"
            );
        }
        self.refused = Some(Refused { why, sessions, at: Instant::now() });
    }
}

impl HttpTls {
    /// Reads and checks the files.
    ///
    /// # Errors
    ///
    /// The same as for [`Tls::check`].
    pub fn read(options: TlsOptions) -> io::Result<Self> {
        let tls = Tls(Arc::new(Shared {
            read: Sessions::read_for_http,
            options,
            names: Names::default(),
            last: Mutex::default(),
        }));
        tls.0.names.are_of_a_node();
        tls.check().map(|()| Self(tls))
    }

    /// Says that clients reach the server at `address`, which is `HOST:PORT`. A renewal must then keep this host. The
    /// same holds for the names that clients have used.
    pub fn is_reached_at(&self, address: &str) {
        self.0.0.names.add(&host(address), false);
    }

    /// The same as [`Tls::has_refused_renewal`].
    #[must_use]
    pub fn has_refused_renewal(&self) -> bool {
        self.0.has_refused_renewal()
    }

    /// Answers the handshake of a client.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or one side refuses the other. The error names the cause.
    pub async fn accept(self, socket: TcpStream) -> io::Result<impl AsyncRead + AsyncWrite + Send + Unpin> {
        Ok(self.0.accept(socket).await?.0)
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

/// The start of every TLS error. It must not change, because nodes and clients of other versions look for it in a
/// refusal, for example to decide whether `--allow-plaintext` lets them retry without TLS.
const PREFIX: &str = "TLS: ";
/// The minimum time between two checks of the same refused files.
const CHECK_AGAIN: Duration = Duration::from_secs(1);
/// The longest file that is read, in bytes. A list of all public authorities has a quarter of this.
const LONGEST_FILE: u64 = 1 << 20;
