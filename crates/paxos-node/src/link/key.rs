//! The cluster key, a shared secret that authenticates and encrypts connections. A program is trusted if and only if it
//! holds the key.
//!
//! A shared secret needs no certificate authority, clock or renewals. However, it doesn't hide the handshake or
//! distinguish clients from nodes, and it has no forward secrecy: anyone who obtains the key can decrypt the traffic
//! that they recorded earlier. Certificates have none of these limits (see `tls.rs`).
//!
//! A [`Key`] can also carry certificates, so that a single value holds everything that a program needs to connect. For
//! the same reason, a client's or tool's key can be *bound* to one cluster, so that it rejects the nodes of any other
//! (see `paxos_host::trust`). Every connection is opened with the key, so no code path can forget the certificates or
//! the binding.

use std::{
    error::Error,
    fmt, io,
    path::{Path, PathBuf},
    str::FromStr,
};

use hex::FromHex;
use hmac::{Hmac, KeyInit as _};
use paxos_host::trust::TrustedCluster;
use sha2::Sha256;

use super::{
    ClientError, Fingerprint,
    secret_file::check_private,
    tls::{Tls, is_tls_error},
};

/// A 32-byte secret shared by all of a cluster's nodes and clients. To keep the secret out of logs, `Debug` hides it
/// and `Display` isn't implemented.
///
/// A key can also carry [certificates](Tls), in addition to the secret or instead of it. Connections with such a key
/// use TLS.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    /// The shared secret, or `None` if the key has only certificates or a binding.
    secret: Option<[u8; KEY_BYTES]>,
    tls: Option<Tls>,
    binding: Option<ClusterBinding>,
}

/// Restricts a client's key to a single cluster.
#[derive(Clone, PartialEq, Eq)]
enum ClusterBinding {
    /// A cluster that the client or tool has already decided to trust.
    Fixed(TrustedCluster),
    /// The cluster of the node that owns this data directory. The directory is read for every connection, because a new
    /// node gets its cluster ID only after it has started.
    Directory(PathBuf),
}

impl Key {
    /// An empty key, which is equivalent to having no key.
    const EMPTY: Self = Self { secret: None, tls: None, binding: None };

    /// Creates a key from the given bytes. They must be random and unguessable, like those from [`Key::generate`].
    /// Don't use a password.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; KEY_BYTES]) -> Self {
        Self { secret: Some(bytes), tls: None, binding: None }
    }

    /// Generates a new key with the operating system's random number generator.
    ///
    /// # Errors
    ///
    /// Fails if the operating system can't provide random numbers.
    pub fn generate() -> io::Result<Self> {
        Ok(Self::from_bytes(random_bytes()?))
    }

    /// Reads a key from a file that contains 64 hexadecimal digits, optionally surrounded by whitespace or commas.
    ///
    /// # Errors
    ///
    /// Fails if the file can't be read or contains anything else. On Unix, it also fails for a regular file that users
    /// other than its owner and its group can read or write. The error includes the file's name but not its contents.
    pub fn read(file: impl AsRef<Path>) -> Result<Self, KeyError> {
        let file = file.as_ref();
        // Limit the size in case the path accidentally points to a very large file.
        let contents = paxos_text::read_file(file, MAX_KEY_FILE_BYTES);

        let key = contents.and_then(|text| {
            if text.contains("-----BEGIN") {
                let advice =
                    "it is a PEM file, but --key expects the cluster key. To specify a TLS private key, use --key-file";
                return Err(io::Error::new(io::ErrorKind::InvalidData, advice));
            }
            text.parse().map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
        });
        let key = key.map_err(|error| KeyError::Unreadable(file.to_owned(), error))?;

        check_private(file).map_err(KeyError::NotPrivate)?;
        Ok(key)
    }

    /// Formats the key as 64 hexadecimal digits, as [`Key::read`] expects. A file that you write them to must be
    /// private, with a mode such as 600. Returns an empty string if the key has no secret.
    #[must_use]
    pub fn to_hex(&self) -> String {
        self.secret.map(hex::encode).unwrap_or_default()
    }

    /// Returns a key with the same secret and the given certificates.
    #[must_use]
    pub fn with_tls(self, tls: Tls) -> Self {
        Self { tls: Some(tls), ..self }
    }

    /// Combines an optional key with optional certificates. Returns `None` only if both are missing.
    #[must_use]
    pub fn combine(key: Option<Self>, tls: Option<Tls>) -> Option<Self> {
        if tls.is_some() { Some(Self { tls, ..key.unwrap_or(Self::EMPTY) }) } else { key }
    }

    /// Returns the key's certificates, if it has any.
    #[must_use]
    pub const fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// Binds `key` to `cluster`, so that a client or tool rejects nodes of any other cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn bound(key: Option<Self>, cluster: TrustedCluster) -> Self {
        Self { binding: Some(ClusterBinding::Fixed(cluster)), ..key.unwrap_or(Self::EMPTY) }
    }

    /// Like [`bound`](Self::bound), for the cluster of the node that owns the given data directory.
    #[doc(hidden)]
    #[must_use]
    pub fn bound_to_node(key: Option<Self>, directory: PathBuf) -> Self {
        Self { binding: Some(ClusterBinding::Directory(directory)), ..key.unwrap_or(Self::EMPTY) }
    }

    /// Removes the binding, so that the key works with any cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn unbound(self) -> Self {
        Self { binding: None, ..self }
    }

    /// Whether this key is bound to a single cluster.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_bound(&self) -> bool {
        self.binding.is_some()
    }

    /// Checks that the node that a client or operator has reached belongs to the cluster that `key` is bound to, if
    /// any.
    pub(crate) fn check_binding(
        key: Option<&Self>,
        is_operator: bool,
        fingerprint: &Fingerprint,
    ) -> Result<(), ClientError> {
        let cluster = match key.and_then(|key| key.binding.as_ref()) {
            None => return Ok(()),
            Some(ClusterBinding::Fixed(cluster)) => cluster,
            Some(ClusterBinding::Directory(path)) => {
                &TrustedCluster::from_claim(&Fingerprint::of_directory(path).claim())
            }
        };

        let check_claim =
            if is_operator { TrustedCluster::check_for_operator } else { TrustedCluster::check_for_client };
        check_claim(cluster, &fingerprint.claim()).map_err(ClientError::Refused)
    }

    /// Returns this key if it has a secret. The handshake exchanges proofs only in that case.
    pub(crate) fn if_has_secret(&self) -> Option<&Self> {
        self.secret.map(|_| self)
    }

    /// Returns the key to use for retrying without TLS, provided that plaintext is allowed and `reason` is a TLS error.
    pub(crate) fn plaintext_fallback(key: Option<&Self>, reason: &str) -> Option<Self> {
        let key = key?;
        let may_fall_back = key.tls()?.options().allow_plaintext && is_tls_error(reason);
        may_fall_back.then(|| Self { tls: None, ..key.clone() })
    }

    /// Returns an HMAC-SHA256 instance keyed with the secret. Panics if the key has no secret.
    pub(crate) fn mac(&self) -> Hmac<Sha256> {
        Hmac::new_from_slice(&self.secret.expect("only a key with a secret is used for authentication"))
            .expect("HMAC takes a key of any length")
    }
}

/// Creates a key that has only certificates, for a cluster without a shared secret.
impl From<Tls> for Key {
    fn from(tls: Tls) -> Self {
        Self::EMPTY.with_tls(tls)
    }
}

/// Prints `Key(..)` to keep the secret out of logs.
impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(..)")
    }
}

/// Parses 64 hexadecimal digits, optionally surrounded by whitespace or commas.
impl FromStr for Key {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let digits = text.trim_matches(|character: char| character.is_whitespace() || character == ',');
        FromHex::from_hex(digits).map(Self::from_bytes).map_err(|_| KeyError::Malformed)
    }
}

/// Returns fresh, unpredictable bytes for a key or a nonce.
pub(crate) fn random_bytes() -> io::Result<[u8; KEY_BYTES]> {
    let mut bytes = [0; KEY_BYTES];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(bytes)
}

/// An error while reading or parsing a key.
#[derive(Debug)]
pub enum KeyError {
    /// The file can't be read or doesn't contain a key.
    Unreadable(PathBuf, io::Error),
    /// The text is not 64 hexadecimal digits.
    Malformed,
    /// Other users can read or write the file. The message includes the command that corrects its permissions.
    NotPrivate(String),
}

impl fmt::Display for KeyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable(file, error) => write!(f, "cannot read the key file {}: {error}", file.display()),
            Self::Malformed => write!(f, "invalid key: expected {} hexadecimal digits", 2 * KEY_BYTES),
            Self::NotPrivate(message) => f.write_str(message),
        }
    }
}

impl Error for KeyError {}

/// The length of a key, and also of a nonce.
pub(crate) const KEY_BYTES: usize = 32;
/// The size limit for a key file. It is large enough to recognise a TLS private key that was passed by mistake.
const MAX_KEY_FILE_BYTES: u64 = 8192;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_key_is_read_from_its_file_and_never_printed() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("key");
        let key = Key::generate().unwrap();
        paxos_testbed::write_private(&file, format!("{}\n", key.to_hex()));

        assert!(Key::read(&file).unwrap() == key);
        assert!(Key::generate().unwrap() != key);
        assert_eq!(format!("{key:?}"), "Key(..)");
    }

    #[test]
    fn an_invalid_key_is_rejected_with_a_reason() {
        for text in [String::new(), "a".repeat(63), "a".repeat(65), "g".repeat(64), "ä".repeat(32)] {
            assert_eq!(text.parse::<Key>().unwrap_err().to_string(), "invalid key: expected 64 hexadecimal digits");
        }

        let directory = tempfile::tempdir().unwrap();
        let error = Key::read(directory.path().join("none")).unwrap_err().to_string();
        assert!(error.starts_with("cannot read the key file"), "{error}");

        let file = directory.path().join("note");
        for (content, expected_reason) in [(&b"a note"[..], "expected 64 hexadecimal digits"), (b"\xff\xfea", "UTF-16")]
        {
            fs::write(&file, content).unwrap();
            let error = Key::read(&file).unwrap_err().to_string();
            assert!(error.contains("note") && error.contains(expected_reason), "{error}");
        }
    }
}
