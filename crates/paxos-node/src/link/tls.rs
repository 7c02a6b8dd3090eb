//! Mutual TLS 1.3 for connections. The handshake from `hello.rs` and all later frames run inside it unchanged.
//!
//! This file holds the public types, which reload the certificate files when they change. Such a change is a *renewal*.
//! The submodules do the rest:
//!
//! - `options` lists the files, `credentials` reads them, and `certificate` extracts a certificate's dates and names.
//! - `chain` builds the chain from a certificate to its certificate authority (CA). `checks` verifies a renewed
//!   certificate before it replaces the old one, and makes sure that it still covers the node's `names`. `problems`
//!   describes what is wrong with a certificate.
//! - `config` establishes connections, `session` reads and writes them, and `errors` explains why they fail.
//! - `absent` provides stubs for everything that needs rustls when the `tls` feature is disabled.
//! - `watch` notifies the operator when a node's certificate is about to expire, and when all its connections use TLS.
//! - `fuzzing` checks the invariants that `certificate` and `chain` must uphold for arbitrary input.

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

use super::hosts::host_part;

#[cfg(not(feature = "tls"))]
mod absent;
#[cfg(feature = "tls")]
mod certificate;
#[cfg(feature = "tls")]
mod chain;
#[cfg(feature = "tls")]
mod checks;
#[cfg(feature = "tls")]
mod config;
#[cfg(feature = "tls")]
mod credentials;
#[cfg(feature = "tls")]
mod errors;
#[cfg(feature = "tls")]
mod fuzzing;
mod names;
mod options;
#[cfg(feature = "tls")]
mod problems;
#[cfg(feature = "tls")]
mod session;
mod watch;

#[cfg(not(feature = "tls"))]
pub(super) use absent::{BlockingSession, TlsConfig};
#[cfg(feature = "tls")]
pub use fuzzing::check_certificates;
use names::ServerNames;
pub use options::TlsOptions;
#[cfg(feature = "tls")]
pub(super) use {config::TlsConfig, session::BlockingSession};

/// The TLS certificates of a node or a client. Using them requires the `tls` feature.
///
/// Certificates are passed around as part of a [`Key`](crate::Key). Attach them with
/// [`Key::with_tls`](crate::Key::with_tls), or use `Key::from` if the cluster has no shared secret. Every new
/// connection uses the files' current contents, unless they have been rejected for being worse than the previous
/// contents (see [`has_refused_renewal`](Self::has_refused_renewal)).
///
/// ```no_run
/// use paxos_node::{Key, Tls, TlsOptions};
///
/// let key = Key::from(Tls::read(TlsOptions::new("n1.pem", "n1-key.pem", "ca.pem"))?);
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone)]
pub struct Tls(Arc<Inner>);

/// The TLS certificates of an HTTP/2 and HTTP/1.1 server for third-party clients.
///
/// Clients may also use TLS 1.2, and need a certificate only if the options specify a trusted CA. Renewed files are
/// picked up in the same way as for [`Tls`].
#[derive(Clone, Debug)]
pub struct HttpTls(Tls);

/// The state that clones of a [`Tls`] share.
struct Inner {
    /// Builds a configuration from the files. [`Tls`] and [`HttpTls`] use different functions.
    load_config: fn(&TlsOptions) -> io::Result<TlsConfig>,
    options: TlsOptions,
    /// The names by which this node is reached, for which a renewed certificate must remain valid.
    names: ServerNames,
    /// `None` until the files have been loaded successfully for the first time.
    loaded: Mutex<Option<LoadedFiles>>,
}

/// The configuration in use, and what is needed to detect a renewal.
struct LoadedFiles {
    /// The contents of each file when it was last polled, or `None` if it couldn't be read. The permissions are
    /// included so that a private key that was rejected for them is loaded again after `chmod`.
    contents: Vec<Option<(Vec<u8>, fs::Permissions)>>,
    /// The configuration from the most recent files that were accepted.
    config: Arc<TlsConfig>,
    /// Set if `contents` was rejected, in which case `config` comes from older files.
    rejected_renewal: Option<RejectedRenewal>,
}

/// Changed files that weren't put into use.
struct RejectedRenewal {
    reason: String,
    /// The rejected configuration, if the files could be parsed. It is checked again later, because a certificate that
    /// isn't valid yet may become valid.
    config: Option<TlsConfig>,
    checked_at: Instant,
}

/// What a caller is permitted to do, based on its certificate or its lack of one.
#[cfg_attr(not(feature = "tls"), allow(dead_code, reason = "only a certificate makes a client or a peer"))]
pub(crate) enum Permission {
    /// The caller must be rejected for the given reason.
    Denied(String),
    /// The connection doesn't use TLS, so the caller may take any role.
    Plaintext,
    /// The caller may connect as a client or an operator. If it claims to be a peer, it is rejected for the given
    /// reason.
    Client(String),
    /// The caller may take any role, including that of a peer.
    Peer,
}

/// An asynchronous byte stream, with or without TLS.
pub(super) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

impl Tls {
    /// Reads and checks the files.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`check`](Self::check).
    pub fn read(options: TlsOptions) -> io::Result<Self> {
        let tls = Self::unread(options);
        tls.check().map(|()| tls)
    }

    /// Like [`read`](Self::read), but defers reading the files until the first connection needs them.
    #[must_use]
    pub fn unread(options: TlsOptions) -> Self {
        Self(Arc::new(Inner {
            load_config: TlsConfig::load,
            options,
            names: ServerNames::default(),
            loaded: Mutex::default(),
        }))
    }

    /// Checks that the files are usable. This doesn't check a certificate's dates or its CA, which the other end of a
    /// connection does.
    ///
    /// # Errors
    ///
    /// Fails if a file is missing or invalid, if a private key doesn't match its certificate, if users other than a
    /// private key's owner and group can access it, or if the `tls` feature is disabled. The error kind is
    /// [`ResourceBusy`](io::ErrorKind::ResourceBusy) if another program may still be writing the files.
    pub fn check(&self) -> io::Result<()> {
        self.current_config().map(drop)
    }

    /// Returns the file paths and other options.
    #[must_use]
    pub fn options(&self) -> &TlsOptions {
        &self.0.options
    }

    /// Whether a renewal was rejected, meaning that the files have changed but their old contents are still in use. The
    /// reason is logged.
    ///
    /// A node verifies a new certificate as its peers and clients will, checking its dates, usages, chain and names. A
    /// client checks only the dates and the usage. A renewal is also rejected if the certificate has been replaced but
    /// its private key hasn't yet, or vice versa.
    #[must_use]
    pub fn has_refused_renewal(&self) -> bool {
        self.current_config().is_ok()
            && self.lock_loaded().as_ref().is_some_and(|loaded| loaded.rejected_renewal.is_some())
    }

    /// Performs the server's side of the TLS handshake, and determines what the caller is permitted to do.
    pub(super) async fn accept(&self, socket: TcpStream) -> io::Result<(Box<dyn ByteStream>, Permission)> {
        self.current_config()?.accept(socket, &self.0.names).await
    }

    /// Returns the configuration for a new connection, first reloading the files if they have changed.
    pub(super) fn current_config(&self) -> io::Result<Arc<TlsConfig>> {
        let mut loaded = self.lock_loaded();

        // Reread only regular files, because a pipe can be read only once.
        let read_contents = |file| {
            let metadata = fs::metadata(file).ok().filter(|meta| meta.is_file() && meta.len() <= MAX_PEM_FILE_BYTES)?;
            Some((fs::read(file).ok()?, metadata.permissions()))
        };
        let contents = self.options().files().map(|(_, file)| read_contents(file)).collect();

        // Until the files have loaded once, there is no configuration to fall back on, so a failure is returned.
        let Some(loaded) = &mut *loaded else {
            let config = Arc::new((self.0.load_config)(self.options())?);
            *loaded = Some(LoadedFiles { contents, config: Arc::clone(&config), rejected_renewal: None });
            return Ok(config);
        };

        if loaded.contents != contents {
            // The files have changed.
            let new_config = match self.options().files().zip(&contents).find(|(_, content)| content.is_none()) {
                Some(((_, file), _)) => Err(format!("cannot read {} any more", file.display())),
                None => (self.0.load_config)(self.options()).map_err(|error| error.to_string()),
            };
            loaded.contents = contents;
            loaded.try_renew(new_config, &self.0.names, None);
        } else {
            // The files are unchanged, but a certificate that was rejected may have become valid.
            let is_recheck_due = |rejected: &mut RejectedRenewal| {
                rejected.config.is_some() && rejected.checked_at.elapsed() >= RECHECK_INTERVAL
            };
            if let Some(RejectedRenewal { reason, config: Some(config), .. }) =
                loaded.rejected_renewal.take_if(is_recheck_due)
            {
                loaded.try_renew(Ok(config), &self.0.names, Some(&reason));
            }
        }

        Ok(Arc::clone(&loaded.config))
    }

    fn lock_loaded(&self) -> MutexGuard<'_, Option<LoadedFiles>> {
        self.0.loaded.lock().expect("the lock is never poisoned")
    }
}

impl LoadedFiles {
    /// Switches to `new_config` unless it failed to load or is worse than the current one. `logged_reason` is the
    /// reason why the same files were rejected before, which isn't logged again.
    fn try_renew(&mut self, new_config: Result<TlsConfig, String>, names: &ServerNames, logged_reason: Option<&str>) {
        let regression_check = new_config.map(|config| (config.regression_from(&self.config, names), config));
        let (reason, config) = match regression_check {
            Ok((None, config)) => {
                if let Some(warning) = config.renewal_warning(&self.config) {
                    warn!(target: "paxos::link", "loaded the changed TLS files, but {warning}");
                }
                self.config = Arc::new(config);
                self.rejected_renewal = None;
                return info!(target: "paxos::link", "new connections will use the changed TLS files");
            }
            Ok((Some(reason), config)) => (reason, Some(config)),
            Err(reason) => (reason, None),
        };

        if logged_reason != Some(&reason) {
            warn!(
                target: "paxos::link", error = %reason,
                "rejected the changed TLS files and kept the old ones in use. Fix the new files before you restart the \
                 node"
            );
        }
        self.rejected_renewal = Some(RejectedRenewal { reason, config, checked_at: Instant::now() });
    }
}

impl HttpTls {
    /// Reads and checks the files.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Tls::check`].
    pub fn read(options: TlsOptions) -> io::Result<Self> {
        let tls = Tls(Arc::new(Inner {
            load_config: TlsConfig::load_for_http,
            options,
            names: ServerNames::default(),
            loaded: Mutex::default(),
        }));
        tls.0.names.mark_as_server();
        tls.check().map(|()| Self(tls))
    }

    /// Whether clients must present a certificate.
    pub(crate) fn requires_certificate(&self) -> bool {
        self.0.options().trusted_ca_file.is_some()
    }

    /// Registers `address`, in the form `HOST:PORT`, as an address at which clients reach the server. A renewed
    /// certificate must remain valid for this host, as well as for any names that clients have used.
    pub fn is_reached_at(&self, address: &str) {
        let Self(tls) = self;
        let is_peer = false;
        tls.0.names.add(&host_part(address), is_peer);
    }

    /// Whether a renewal was rejected. See [`Tls::has_refused_renewal`].
    #[must_use]
    pub fn has_refused_renewal(&self) -> bool {
        self.0.has_refused_renewal()
    }

    /// Performs the server's side of the TLS handshake with a client.
    ///
    /// # Errors
    ///
    /// Fails if the connection breaks or either side rejects the other. The error explains the cause.
    pub async fn accept(self, socket: TcpStream) -> io::Result<impl AsyncRead + AsyncWrite + Send + Unpin> {
        let (stream, _permission) = self.0.accept(socket).await?;
        Ok(stream)
    }
}

/// Compares only the options, without reading the files.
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

/// Creates an error for a problem that can only be fixed by changing the certificates or the options.
pub(super) fn tls_error(cause: impl fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{TLS_ERROR_PREFIX}{cause}"))
}

/// Whether `reason` is the message of a [`tls_error`] from either end of a connection.
pub(crate) fn is_tls_error(reason: &str) -> bool {
    reason.starts_with(TLS_ERROR_PREFIX)
}

/// The start of every TLS error message. It must not change, because nodes and clients of other versions look for it in
/// a rejection, for example to decide whether `--allow-plaintext` lets them retry without TLS.
const TLS_ERROR_PREFIX: &str = "TLS: ";
/// The minimum time between two checks of the same rejected files.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The size limit for a PEM file. A bundle of all public CAs is about a quarter of this size.
const MAX_PEM_FILE_BYTES: u64 = 1 << 20;
