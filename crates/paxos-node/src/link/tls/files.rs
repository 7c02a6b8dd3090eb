//! Reads a certificate, its private key and the trusted authorities from PEM files. The errors are for the user.

use std::{
    fs::File,
    io::{self, ErrorKind, Read as _},
    path::Path,
    sync::Arc,
};

use tokio_rustls::rustls::{
    Error, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
    sign::CertifiedKey,
};

use super::{
    LONGEST_FILE, PREFIX,
    certificate::{Certificate, provider},
    chain::Chain,
    failure,
    words::{KEYS, VERSION, invalid},
};

/// What one end of a connection shows, and whom it trusts.
pub(super) struct Files {
    pub(super) certified: Arc<CertifiedKey>,
    /// Is empty only if there is no file of authorities.
    pub(super) roots: Arc<RootCertStore>,
    /// The own certificate, and its chains.
    pub(super) own: Arc<Certificate>,
    pub(super) chains: Vec<Chain>,
    /// The names of two of the files, for messages.
    pub(super) cert_file: String,
    pub(super) ca_file: String,
}

impl Files {
    pub(super) fn read(cert: &Path, key: &Path, ca: Option<&Path>) -> io::Result<Self> {
        let [cert_file, key_file] = [cert, key].map(|file| file.display().to_string());
        let ca_file = ca.map(|file| file.display().to_string()).unwrap_or_default();
        let shown = certificates(cert)?;
        let own = Certificate::read(&shown[0]).filter(|own| own.is_version_3).map(Arc::new);
        let own = own.ok_or_else(|| failure(format_args!("{cert_file} {VERSION}")))?;
        let others = fields(&shown[1..]);
        let certified = CertifiedKey::from_der(shown, private_key(key)?, &provider());
        let certified = certified.map_err(|error| match error {
            Error::InconsistentKeys(_) => {
                not_yet(&format!("the private key in {key_file} does not match the first certificate in {cert_file}"))
            }
            Error::InvalidCertificate(error) => {
                failure(format_args!("the certificate in {cert_file} {}", invalid(&error, &ca_file)))
            }
            _ => failure(format_args!("cannot use the private key in {key_file}. {KEYS}")),
        })?;
        let authorities = ca.map(certificates).transpose()?.unwrap_or_default();
        let chains = Chain::all(Arc::clone(&own), &others, &fields(&authorities));
        let mut roots = RootCertStore::empty();
        for authority in authorities {
            roots.add(authority).map_err(|_| failure(format_args!("a certificate in {ca_file} is damaged")))?;
        }
        Ok(Self { certified: Arc::new(certified), roots: Arc::new(roots), own, chains, cert_file, ca_file })
    }

    /// Returns `None` if there is no file of authorities.
    pub(super) fn verifier_of_callers(&self) -> Option<Arc<dyn ClientCertVerifier>> {
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&self.roots), Arc::new(provider()));
        (!self.roots.is_empty())
            .then(|| verifier.clear_root_hint_subjects().build().expect("there is at least one trusted CA"))
    }
}

fn fields(certificates: &[CertificateDer<'_>]) -> Vec<Arc<Certificate>> {
    certificates.iter().filter_map(|der| Certificate::read(der)).map(Arc::new).collect()
}

/// Returns at least one certificate.
fn certificates(file: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let (text, file) = (text(file)?, file.display());
    match CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(all) if all.is_empty() => {
            Err(about(&text, &format!("the file {file} contains no certificate (no BEGIN CERTIFICATE line)")))
        }
        all => all.map_err(|_| about(&text, &format!("a certificate in {file} is incomplete or damaged"))),
    }
}

fn private_key(file: &Path) -> io::Result<PrivateKeyDer<'static>> {
    let (text, file) = (text(file)?, file.display());
    if text.contains("BEGIN ENCRYPTED") || text.contains("4,ENCRYPTED") {
        return Err(failure(format_args!(
            "the private key in {file} is encrypted. To write a copy without a password, run `openssl pkey -in \
             \"{file}\" -out \"{file}.plain\"`"
        )));
    }
    // The error of the parser can contain a part of the key.
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| {
        about(&text, &format!("{file} contains no complete private key: expected PEM with PKCS #1, PKCS #8 or SEC 1"))
    })
}

/// A PEM block has only ASCII characters, so all other bytes are dropped. This skips byte order marks and text in any
/// encoding, and reads UTF-16. Files are also often indented, or joined from files that have no newline at their end.
fn text(file: &Path) -> io::Result<String> {
    let (name, mut bytes) = (file.display(), Vec::new());
    File::open(file).and_then(|file| file.take(LONGEST_FILE + 1).read_to_end(&mut bytes)).map_err(|error| {
        let why = format!("cannot read {name}: {error}");
        if error.kind() == ErrorKind::IsADirectory { failure(why) } else { not_yet(&why) }
    })?;
    if LONGEST_FILE < bytes.len() as u64 {
        return Err(failure(format_args!("cannot read {name}: it is longer than {LONGEST_FILE} bytes")));
    }
    let text: String = bytes.iter().filter(|byte| matches!(byte, 1..=0x7f)).map(|byte| char::from(*byte)).collect();
    if !text.contains(BEGIN) && str::from_utf8(&bytes).is_err() {
        return Err(failure(format_args!(
            "{name} is not a text file. If it is in DER or PKCS #12 format, convert it to PEM"
        )));
    }
    Ok(text.replace(BEGIN, &format!("\n{BEGIN}")).lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

/// The error for a file with this text. If the text is empty or ends inside a block, a program may still write it.
fn about(text: &str, why: &str) -> io::Error {
    let is_closed = |block: &str| block.split_once("-----END").is_some_and(|(_, rest)| rest.contains("-----"));
    let is_unfinished = text.rsplit_once(BEGIN).map_or(text.trim().is_empty(), |(_, last)| !is_closed(last));
    if is_unfinished { not_yet(why) } else { failure(why) }
}

/// A [`failure`] that ends when another program has written the files.
fn not_yet(why: &str) -> io::Error {
    io::Error::new(ErrorKind::ResourceBusy, format!("{PREFIX}{why}"))
}

const BEGIN: &str = "-----BEGIN";
