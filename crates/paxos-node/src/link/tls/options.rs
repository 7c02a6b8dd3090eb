//! The TLS options, which are named after etcd's flags.

use std::path::{Path, PathBuf};

use serde::Deserialize;

/// The PEM files and other options for [`Tls`](crate::Tls).
///
/// A client needs the first three files. A node uses the same files for its peers, unless a `peer_` option overrides
/// one. If a node has only `peer_` options, it uses those for its clients too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct TlsOptions {
    /// This program's certificate, followed by any intermediate certificates.
    pub cert_file: Option<PathBuf>,
    /// The private key for `cert_file`.
    pub key_file: Option<PathBuf>,
    /// The certificate authorities (CAs) to trust.
    pub trusted_ca_file: Option<PathBuf>,
    /// The certificate that a node presents to other nodes.
    pub peer_cert_file: Option<PathBuf>,
    /// The private key for `peer_cert_file`.
    pub peer_key_file: Option<PathBuf>,
    /// The CAs to trust for other nodes' certificates.
    pub peer_trusted_ca_file: Option<PathBuf>,
    /// A comma-separated list of the common names that another node's certificate may have. By default, any name is
    /// allowed.
    pub peer_cert_allowed_cn: Option<String>,
    /// Whether to accept connections without TLS, and to fall back to plaintext if TLS fails. This provides no
    /// security, and exists so that a running cluster can switch to TLS.
    pub allow_plaintext: bool,
}

impl TlsOptions {
    /// Creates options from a certificate, its private key and the trusted CAs.
    pub fn new(cert: impl Into<PathBuf>, key: impl Into<PathBuf>, trusted_ca: impl Into<PathBuf>) -> Self {
        let [cert_file, key_file, trusted_ca_file] = [cert.into(), key.into(), trusted_ca.into()].map(Some);
        Self { cert_file, key_file, trusted_ca_file, ..Self::default() }
    }

    /// Whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Fills in the unset options from `fallback`, whose relative paths are resolved against `directory`. Plaintext is
    /// allowed if either set of options allows it.
    #[must_use]
    pub fn or(self, fallback: Self, directory: &Path) -> Self {
        let merge_path =
            |preferred: Option<PathBuf>, other: Option<PathBuf>| preferred.or(other.map(|file| directory.join(file)));
        Self {
            cert_file: merge_path(self.cert_file, fallback.cert_file),
            key_file: merge_path(self.key_file, fallback.key_file),
            trusted_ca_file: merge_path(self.trusted_ca_file, fallback.trusted_ca_file),
            peer_cert_file: merge_path(self.peer_cert_file, fallback.peer_cert_file),
            peer_key_file: merge_path(self.peer_key_file, fallback.peer_key_file),
            peer_trusted_ca_file: merge_path(self.peer_trusted_ca_file, fallback.peer_trusted_ca_file),
            peer_cert_allowed_cn: self.peer_cert_allowed_cn.or(fallback.peer_cert_allowed_cn),
            allow_plaintext: self.allow_plaintext || fallback.allow_plaintext,
        }
    }

    /// Returns the files that are set, each with the name of its flag, such as `cert-file`.
    pub fn files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let files = [
            ("cert-file", &self.cert_file),
            ("key-file", &self.key_file),
            ("trusted-ca-file", &self.trusted_ca_file),
            ("peer-cert-file", &self.peer_cert_file),
            ("peer-key-file", &self.peer_key_file),
            ("peer-trusted-ca-file", &self.peer_trusted_ca_file),
        ];
        files.into_iter().filter_map(|(flag, file)| Some((flag, file.as_deref()?)))
    }
}
