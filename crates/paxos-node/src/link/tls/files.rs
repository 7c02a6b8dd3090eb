//! Reads a certificate, its private key and the trusted authorities from PEM files. The errors are for the user.

use std::{io::ErrorKind, path::Path, sync::Arc};

use tokio_rustls::rustls::{
    CipherSuite, Error, RootCertStore,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, UnixTime, pem::PemObject},
    sign::CertifiedKey,
};

use super::{
    LONGEST_FILE,
    certificate::{Certificate, date},
};

/// What one end of a connection shows, and whom it trusts.
pub(super) struct Files {
    pub(super) certified: Arc<CertifiedKey>,
    pub(super) roots: Arc<RootCertStore>,
    /// The own certificate.
    pub(super) own: Certificate,
    /// The names of two of the files, for messages.
    pub(super) cert_file: String,
    pub(super) ca_file: String,
}

impl Files {
    pub(super) fn read([cert, key, ca]: [&Path; 3]) -> Result<Self, String> {
        let [cert_file, key_file, ca_file] = [cert, key, ca].map(|file| file.display().to_string());
        let chain = certificates(cert)?;
        let own = Certificate::read(&chain[0]).ok_or_else(|| {
            format!(
                "{cert_file} is not an X.509 certificate of version 3. openssl writes this version if the certificate has \
                 an extension, such as subjectAltName or extendedKeyUsage"
            )
        })?;
        let certified = CertifiedKey::from_der(chain, private_key(key)?, &provider());
        let certified = certified.map_err(|error| match error {
            Error::InconsistentKeys(_) => {
                format!("the private key in {key_file} does not belong to the first certificate in {cert_file}")
            }
            Error::InvalidCertificate(error) => format!("cannot use the certificate in {cert_file}: {error}"),
            _ => format!(
                "cannot use the private key in {key_file}: expected RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519"
            ),
        })?;
        let mut roots = RootCertStore::empty();
        for authority in certificates(ca)? {
            roots.add(authority).map_err(|error| format!("cannot use a certificate in {ca_file}: {error}"))?;
        }
        Ok(Self { certified: Arc::new(certified), roots: Arc::new(roots), own, cert_file, ca_file })
    }

    /// When the first certificate of the own chain ends.
    pub(super) fn expiry(&self) -> u64 {
        self.certified
            .cert
            .iter()
            .filter_map(|der| Certificate::read(der))
            .fold(self.own.end, |end, it| end.min(it.end))
    }

    /// Why the own chain is not valid at the time of this machine, as the end of a sentence.
    pub(super) fn untimely(&self) -> Option<String> {
        let (now, begin, end) = (UnixTime::now().as_secs(), self.own.begin, self.expiry());
        (end < now).then(|| expired(end)).or_else(|| (now < begin).then(|| early(begin)))
    }

    /// The same during the last tenth of its time. Tools that renew certificates do so earlier.
    pub(super) fn ending(&self) -> Option<String> {
        let (now, end) = (UnixTime::now().as_secs(), self.expiry());
        let is_near = end.saturating_sub(now) < end.saturating_sub(self.own.begin) / 10;
        is_near.then(|| format!("expires at {}: renew it before", date(end)))
    }
}

/// The algorithms. The default provider of the process is not used, because it belongs to the program that embeds a node.
#[allow(deprecated, reason = "ring has no post-quantum key exchange, but it is much smaller than aws-lc")]
pub(super) fn provider() -> CryptoProvider {
    let mut provider = ring::default_provider();
    // AES-128 comes first, because it needs fewer rounds than AES-256, and is as strong as the key exchange.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    provider
}

pub(super) fn expired(end: u64) -> String {
    format!("has expired at {}: renew it", date(end))
}

pub(super) fn early(begin: u64) -> String {
    format!("is not valid yet, only from {}: check the clocks", date(begin))
}

/// Returns at least one certificate.
fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    match CertificateDer::pem_slice_iter(text(file)?.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(all) if all.is_empty() => {
            Err(format!("{} contains no certificate: expected a line with BEGIN CERTIFICATE", file.display()))
        }
        all => all.map_err(|_| format!("a certificate in {} is incomplete or damaged", file.display())),
    }
}

fn private_key(file: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let (text, file) = (text(file)?, file.display());
    if text.contains("BEGIN ENCRYPTED") || text.contains("4,ENCRYPTED") {
        return Err(format!(
            "the private key in {file} is encrypted. `openssl pkey -in \"{file}\" -out \"{file}.plain\"` writes it without \
             a password"
        ));
    }
    // The error of the parser can contain a part of the key.
    PrivateKeyDer::from_pem_slice(text.as_bytes())
        .map_err(|_| format!("{file} contains no complete private key: expected PEM with PKCS #1, PKCS #8 or SEC 1"))
}

/// Files are often indented, or joined from files that have a byte order mark or no newline at their end.
fn text(file: &Path) -> Result<String, String> {
    let text = paxos_text::read_file(file, LONGEST_FILE).map_err(|error| match error.kind() {
        ErrorKind::InvalidData => format!("{} is not text: convert DER or PKCS #12 to the PEM format", file.display()),
        _ => format!("cannot read {}: {error}", file.display()),
    })?;
    let text = text.replace('\u{feff}', "").replace("-----BEGIN", "\n-----BEGIN");
    Ok(text.lines().flat_map(|line| [line.trim(), "\n"]).collect())
}
