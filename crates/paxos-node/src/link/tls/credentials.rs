//! Reads a certificate, its private key and the trusted CAs from PEM files, with error messages that are written for
//! the user.

use std::{
    fs::File,
    io::{self, ErrorKind},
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
    MAX_PEM_FILE_BYTES, TLS_ERROR_PREFIX,
    certificate::{Certificate, crypto_provider},
    chain::Chain,
    problems::{KEY_TYPES_HELP, NOT_VERSION_3_MESSAGE, describe_error},
    tls_error,
};
use crate::link::secret_file::check_private;

/// The certificate that one end of a connection presents, its private key, and the CAs that this end trusts.
pub(super) struct Credentials {
    pub(super) certified_key: Arc<CertifiedKey>,
    /// The trusted CAs. This is empty only if there is no CA file.
    pub(super) roots: Arc<RootCertStore>,
    /// This end's own certificate.
    pub(super) leaf: Arc<Certificate>,
    /// All the chains that start at `leaf`.
    pub(super) chains: Vec<Chain>,
    /// The path of the certificate file, for use in messages.
    pub(super) cert_file: String,
    /// The path of the CA file, for use in messages. It is empty if there is no such file.
    pub(super) ca_file: String,
}

impl Credentials {
    /// Reads the three files, and checks that the private key matches the first certificate.
    pub(super) fn load(cert_path: &Path, key_path: &Path, ca_path: Option<&Path>) -> io::Result<Self> {
        let [cert_file, key_file] = [cert_path, key_path].map(|file| file.display().to_string());
        let ca_file = ca_path.map(|file| file.display().to_string()).unwrap_or_default();

        let presented = read_certificates(cert_path)?;
        let leaf = Certificate::parse(&presented[0]).filter(|leaf| leaf.is_version_3).map(Arc::new);
        let leaf = leaf.ok_or_else(|| tls_error(format_args!("{cert_file} {NOT_VERSION_3_MESSAGE}")))?;
        let intermediates = parse_all(&presented[1..]);

        let certified_key = CertifiedKey::from_der(presented, read_private_key(key_path)?, &crypto_provider());
        let certified_key = certified_key.map_err(|error| match error {
            // This can be temporary, because a renewal may have replaced only one of the two files so far.
            Error::InconsistentKeys(_) => transient_error(&format!(
                "the private key in {key_file} does not match the first certificate in {cert_file}"
            )),
            Error::InvalidCertificate(error) => {
                tls_error(format_args!("the certificate in {cert_file} {}", describe_error(&error, &ca_file)))
            }
            _ => tls_error(format_args!("cannot use the private key in {key_file}. {KEY_TYPES_HELP}")),
        })?;

        let trusted_cas = ca_path.map(read_certificates).transpose()?.unwrap_or_default();
        let chains = Chain::build_all(Arc::clone(&leaf), &intermediates, &parse_all(&trusted_cas));
        let mut roots = RootCertStore::empty();
        for ca in trusted_cas {
            roots.add(ca).map_err(|_| tls_error(format_args!("a certificate in {ca_file} is damaged")))?;
        }

        Ok(Self { certified_key: Arc::new(certified_key), roots: Arc::new(roots), leaf, chains, cert_file, ca_file })
    }

    /// Returns a verifier for the callers' certificates, or `None` if there is no CA file.
    pub(super) fn client_cert_verifier(&self) -> Option<Arc<dyn ClientCertVerifier>> {
        let builder = WebPkiClientVerifier::builder_with_provider(Arc::clone(&self.roots), Arc::new(crypto_provider()));
        if self.roots.is_empty() {
            return None;
        }
        Some(builder.clear_root_hint_subjects().build().expect("there is at least one trusted CA"))
    }
}

/// Parses the certificates, skipping any that are malformed.
fn parse_all(certificates: &[CertificateDer<'_>]) -> Vec<Arc<Certificate>> {
    certificates.iter().filter_map(|der| Certificate::parse(der)).map(Arc::new).collect()
}

/// Reads all the certificates in a file, and fails if there are none.
fn read_certificates(file: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let text = read_pem_text(file)?;
    let file = file.display();

    match CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if certificates.is_empty() => {
            Err(parse_error(&text, &format!("the file {file} contains no certificate (no BEGIN CERTIFICATE line)")))
        }
        result => result.map_err(|_| parse_error(&text, &format!("a certificate in {file} is incomplete or damaged"))),
    }
}

/// Reads the first private key in a file. Encrypted keys are rejected, and so are files that other users can access.
fn read_private_key(path: &Path) -> io::Result<PrivateKeyDer<'static>> {
    let text = read_pem_text(path)?;
    let file = path.display();

    // PKCS #8 marks an encrypted key in the `BEGIN` line, and the older formats do so in a `Proc-Type` header.
    if text.contains("BEGIN ENCRYPTED") || text.contains("4,ENCRYPTED") {
        return Err(tls_error(format_args!(
            "the private key in {file} is encrypted. To write a copy without a password, run `openssl pkey -in \
             \"{file}\" -out \"{file}.plain\"`"
        )));
    }

    // Discard the parser's error, because it can contain part of the key.
    let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| {
        parse_error(
            &text,
            &format!("{file} contains no complete private key: expected PEM with PKCS #1, PKCS #8 or SEC 1"),
        )
    })?;

    check_private(path).map_err(tls_error)?;
    Ok(key)
}

/// Reads a PEM file and normalises its text.
///
/// PEM blocks are pure ASCII, so the text around them doesn't have to be valid UTF-8. Lines are trimmed and each block
/// starts on a new line, because files are often indented or concatenated from files that lack a final newline.
fn read_pem_text(file: &Path) -> io::Result<String> {
    let file_name = file.display();
    let text = File::open(file).and_then(|file| paxos_text::read_lossy(file, MAX_PEM_FILE_BYTES)).map_err(|error| {
        let reason = format!("cannot read {file_name}: {error}");
        match error.kind() {
            ErrorKind::IsADirectory | ErrorKind::FileTooLarge | ErrorKind::InvalidData => tls_error(reason),
            _ => transient_error(&reason),
        }
    })?;

    if !text.contains(PEM_BEGIN_MARKER) && text.contains(char::REPLACEMENT_CHARACTER) {
        return Err(tls_error(format_args!(
            "{file_name} is not a text file. If it is in DER or PKCS #12 format, convert it to PEM"
        )));
    }
    // The parser would silently skip a block that was appended in another encoding.
    if MISREAD_DASHES.iter().any(|dashes| text.contains(dashes)) {
        return Err(tls_error(format_args!(
            "{file_name} mixes UTF-16 with another encoding. Save each part as UTF-8, and then join the parts again"
        )));
    }

    let text = text.trim_end_matches('\0').replace(PEM_BEGIN_MARKER, &format!("\n{PEM_BEGIN_MARKER}"));
    Ok(paxos_text::lines(&text).flat_map(|(_, line)| [line, "\n"]).collect())
}

/// Creates the error for a file whose `text` couldn't be parsed. If the text is empty or ends in the middle of a block,
/// the error is transient, because another program may still be writing the file.
fn parse_error(text: &str, reason: &str) -> io::Error {
    let has_end_line = |block: &str| block.split_once("-----END").is_some_and(|(_, rest)| rest.contains("-----"));
    let is_unfinished =
        text.rsplit_once(PEM_BEGIN_MARKER).map_or(text.trim().is_empty(), |(_, last_block)| !has_end_line(last_block));
    if is_unfinished { transient_error(reason) } else { tls_error(reason) }
}

/// Creates a [`tls_error`] that may go away once another program has finished writing the files.
fn transient_error(reason: &str) -> io::Error {
    io::Error::new(ErrorKind::ResourceBusy, format!("{TLS_ERROR_PREFIX}{reason}"))
}

const PEM_BEGIN_MARKER: &str = "-----BEGIN";
/// The dashes of a marker, when UTF-16 is read as UTF-8 and when UTF-8 is read as UTF-16.
const MISREAD_DASHES: [&str; 2] = ["-\0-\0-\0-\0-", "\u{2d2d}\u{2d2d}"];
