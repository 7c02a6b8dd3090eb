//! The key of a cluster. All programs that have it are trusted, and no others.
//!
//! One shared secret needs no authority, no clock and no renewals. But it does not hide the data, and it does not tell
//! clients from nodes. Certificates do both: see `tls.rs`. A key can carry them, so that one value has everything that
//! a program needs to connect. For the same reason, the key of a client or tool can be bound to one cluster: see
//! `belief` in `paxos-host`. A new field in a public configuration would break importers. This way, all code that
//! passes the key also has TLS, and refuses other clusters.

use std::{
    error::Error,
    fmt, io,
    path::{Path, PathBuf},
    str::FromStr,
};

use hmac::{Hmac, Mac};
use paxos_host::{
    belief::Belief,
    hex::{from_hex, to_hex},
};
use sha2::Sha256;

use super::{
    ClientError, Fingerprint,
    tls::{Tls, is_about_tls},
};

/// A secret of 32 bytes that all nodes and clients of a cluster share. `Debug` does not show it, and there is no
/// `Display`, so it cannot be written to a log by accident.
///
/// A key can also have [certificates](Tls), beside the secret or instead of it. Its connections then use TLS.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    secret: Option<[u8; LENGTH]>,
    tls: Option<Tls>,
    binding: Option<Binding>,
}

/// The only cluster to which a client with this key connects.
#[derive(Clone, PartialEq, Eq)]
enum Binding {
    Fixed(Belief),
    /// That of the node with this data directory. A new node gets its marks only after its start.
    Directory(PathBuf),
}

impl Key {
    /// Connections with this key are like those without a key.
    const NONE: Self = Self { secret: None, tls: None, binding: None };

    /// Creates a key from these bytes. They must be random and impossible to guess, like those of [`Key::generate`]. Do
    /// not use a password.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; LENGTH]) -> Self {
        Self { secret: Some(bytes), tls: None, binding: None }
    }

    /// Creates a new key from the random numbers of the operating system.
    ///
    /// # Errors
    ///
    /// If the operating system has no random numbers.
    pub fn generate() -> io::Result<Self> {
        Ok(Self::from_bytes(random()?))
    }

    /// Reads a key from a file. The file contains 64 hexadecimal digits, and can have spaces, newlines or commas around
    /// them.
    ///
    /// # Errors
    ///
    /// If the file cannot be read, or has other content. The error names the file, but does not show the content.
    pub fn read(file: impl AsRef<Path>) -> Result<Self, KeyError> {
        let file = file.as_ref();
        // The path may be wrong, and name a very large file.
        let read = paxos_text::read_file(file, LONGEST_FILE);
        let key = read.and_then(|text| {
            if text.contains("-----BEGIN") {
                let advice =
                    "it is a PEM file, but --key expects the cluster key. To specify a TLS private key, use --key-file";
                return Err(io::Error::new(io::ErrorKind::InvalidData, advice));
            }
            text.parse().map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
        });
        key.map_err(|error| KeyError::Unreadable(file.to_owned(), error))
    }

    /// The key as 64 hexadecimal digits, which [`Key::read`] can read. Use them to write a key file, and make sure that
    /// only the cluster can read it. The text is empty if the key has only certificates.
    #[must_use]
    pub fn to_hex(&self) -> String {
        self.secret.map(|secret| to_hex(&secret)).unwrap_or_default()
    }

    /// The same secret with these certificates.
    #[must_use]
    pub fn with_tls(self, tls: Tls) -> Self {
        Self { tls: Some(tls), ..self }
    }

    /// The key with the secret of `key` and these certificates, each if there is one.
    #[must_use]
    pub fn combine(key: Option<Self>, tls: Option<Tls>) -> Option<Self> {
        if tls.is_some() { Some(Self { tls, ..key.unwrap_or(Self::NONE) }) } else { key }
    }

    /// The certificates, if there are any.
    #[must_use]
    pub const fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// `key` for a client or tool that refuses all nodes outside the cluster of `belief`.
    #[doc(hidden)]
    #[must_use]
    pub fn bound(key: Option<Self>, belief: Belief) -> Self {
        Self { binding: Some(Binding::Fixed(belief)), ..key.unwrap_or(Self::NONE) }
    }

    /// The same for the cluster of the node with this data directory.
    #[doc(hidden)]
    #[must_use]
    pub fn bound_to_node(key: Option<Self>, directory: PathBuf) -> Self {
        Self { binding: Some(Binding::Directory(directory)), ..key.unwrap_or(Self::NONE) }
    }

    /// The same key for any cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn unbound(self) -> Self {
        Self { binding: None, ..self }
    }

    /// Whether this key is only for one cluster.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_bound(&self) -> bool {
        self.binding.is_some()
    }

    /// Checks the `node` that a client or operator with this key has reached.
    pub(crate) fn admit(key: Option<&Self>, is_operator: bool, node: &Fingerprint) -> Result<(), ClientError> {
        let belief = match key.and_then(|key| key.binding.as_ref()) {
            None => return Ok(()),
            Some(Binding::Fixed(belief)) => belief,
            Some(Binding::Directory(path)) => &Belief::of(&Fingerprint::of_directory(path).claim()),
        };
        let check = if is_operator { Belief::check_for_operator } else { Belief::check };
        check(belief, &node.claim()).map_err(ClientError::Refused)
    }

    /// This key, if it has a secret that a handshake must prove.
    pub(crate) fn if_secret(&self) -> Option<&Self> {
        self.secret.map(|_| self)
    }

    /// The key for a second attempt without TLS, if one is allowed after a refusal for this reason.
    pub(crate) fn fallback(key: Option<&Self>, reason: &str) -> Option<Self> {
        let key = key?;
        (key.tls()?.options().allow_plaintext && is_about_tls(reason)).then(|| Self { tls: None, ..key.clone() })
    }

    /// HMAC-SHA256 with this key.
    pub(crate) fn mac(&self) -> Hmac<Sha256> {
        Hmac::new_from_slice(&self.secret.expect("only a key with a secret is used for authentication"))
            .expect("HMAC takes a key of any length")
    }
}

/// A key with only certificates, for a cluster without a shared secret.
impl From<Tls> for Key {
    fn from(tls: Tls) -> Self {
        Self::NONE.with_tls(tls)
    }
}

/// Shows `Key(..)`, so that the secret is not written to logs.
impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(..)")
    }
}

impl FromStr for Key {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let digits = text.trim_matches(|letter: char| letter.is_whitespace() || letter == ',');
        from_hex(digits).map(Self::from_bytes).ok_or(KeyError::Malformed)
    }
}

/// Random bytes for a key or a nonce. They cannot be guessed, and are never used twice.
pub(crate) fn random() -> io::Result<[u8; LENGTH]> {
    let mut bytes = [0; LENGTH];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(bytes)
}

/// Why a key cannot be read.
#[derive(Debug)]
pub enum KeyError {
    /// The file cannot be read, or does not contain a key.
    Unreadable(PathBuf, io::Error),
    /// The content is not 64 hexadecimal digits.
    Malformed,
}

impl fmt::Display for KeyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable(file, error) => write!(f, "cannot read the key file {}: {error}", file.display()),
            Self::Malformed => write!(f, "invalid key: expected {} hexadecimal digits", 2 * LENGTH),
        }
    }
}

impl Error for KeyError {}

/// The length of a key and of a nonce, in bytes.
pub(crate) const LENGTH: usize = 32;
/// The longest file that is read, in bytes. It is enough to recognise the private key of a certificate.
const LONGEST_FILE: u64 = 8192;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_key_is_read_from_its_file_and_never_printed() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("key");
        let key = Key::generate().unwrap();
        fs::write(&file, format!("{}\n", key.to_hex())).unwrap();
        assert!(Key::read(&file).unwrap() == key);
        assert!(Key::generate().unwrap() != key);
        assert_eq!(format!("{key:?}"), "Key(..)");
    }

    #[test]
    fn an_invalid_key_is_refused_with_the_reason() {
        for text in [String::new(), "a".repeat(63), "a".repeat(65), "g".repeat(64), "ä".repeat(32)] {
            assert_eq!(text.parse::<Key>().unwrap_err().to_string(), "invalid key: expected 64 hexadecimal digits");
        }
        let directory = tempfile::tempdir().unwrap();
        let error = Key::read(directory.path().join("none")).unwrap_err().to_string();
        assert!(error.starts_with("cannot read the key file"), "{error}");
        let file = directory.path().join("note");
        for (content, why) in [(&b"a note"[..], "expected 64 hexadecimal digits"), (b"\xff\xfea", "UTF-16")] {
            fs::write(&file, content).unwrap();
            let error = Key::read(&file).unwrap_err().to_string();
            assert!(error.contains("note") && error.contains(why), "{error}");
        }
    }
}
