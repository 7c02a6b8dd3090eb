//! The options of TLS. They have the names of etcd's flags.

use std::path::{Path, PathBuf};

use serde::Deserialize;

/// The files for [`Tls`](crate::Tls), in the PEM format. A client needs the first three. A node uses them also for its
/// peers, except those that a `peer_` option replaces. If it has only `peer_` options, it uses these also for its
/// clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct TlsOptions {
    /// The own certificate, and then those of intermediate authorities.
    pub cert_file: Option<PathBuf>,
    /// Its private key.
    pub key_file: Option<PathBuf>,
    /// The authorities whose certificates are accepted.
    pub trusted_ca_file: Option<PathBuf>,
    /// The certificate that a node shows to other nodes.
    pub peer_cert_file: Option<PathBuf>,
    /// Its private key.
    pub peer_key_file: Option<PathBuf>,
    /// The authorities for the certificates of other nodes.
    pub peer_trusted_ca_file: Option<PathBuf>,
    /// The common names that the certificate of another node may have, separated by commas. By default, all are
    /// allowed.
    pub peer_cert_allowed_cn: Option<String>,
    /// Also accepts connections without TLS, and opens one if TLS fails. This gives no security. It lets a running
    /// cluster turn TLS on.
    pub allow_plaintext: bool,
}

impl TlsOptions {
    /// The options with one certificate, its private key, and the trusted authorities.
    pub fn new(cert: impl Into<PathBuf>, key: impl Into<PathBuf>, trusted_ca: impl Into<PathBuf>) -> Self {
        let [cert_file, key_file, trusted_ca_file] = [cert.into(), key.into(), trusted_ca.into()].map(Some);
        Self { cert_file, key_file, trusted_ca_file, ..Self::default() }
    }

    /// Whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Takes the missing options from `written`, whose relative paths begin at `directory`.
    #[must_use]
    pub fn or(self, written: Self, directory: &Path) -> Self {
        let or = |own: Option<PathBuf>, written: Option<PathBuf>| own.or(written.map(|file| directory.join(file)));
        Self {
            cert_file: or(self.cert_file, written.cert_file),
            key_file: or(self.key_file, written.key_file),
            trusted_ca_file: or(self.trusted_ca_file, written.trusted_ca_file),
            peer_cert_file: or(self.peer_cert_file, written.peer_cert_file),
            peer_key_file: or(self.peer_key_file, written.peer_key_file),
            peer_trusted_ca_file: or(self.peer_trusted_ca_file, written.peer_trusted_ca_file),
            peer_cert_allowed_cn: self.peer_cert_allowed_cn.or(written.peer_cert_allowed_cn),
            allow_plaintext: self.allow_plaintext || written.allow_plaintext,
        }
    }

    /// The files that are set, each with the name of its flag, such as `cert-file`.
    pub fn files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let files = [
            ("cert-file", &self.cert_file),
            ("key-file", &self.key_file),
            ("trusted-ca-file", &self.trusted_ca_file),
            ("peer-cert-file", &self.peer_cert_file),
            ("peer-key-file", &self.peer_key_file),
            ("peer-trusted-ca-file", &self.peer_trusted_ca_file),
        ];
        files.into_iter().filter_map(|(name, file)| Some((name, file.as_deref()?)))
    }
}
