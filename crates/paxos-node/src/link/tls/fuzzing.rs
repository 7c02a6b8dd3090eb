//! Checks the invariants that our certificate parser must uphold for arbitrary input. `paxos-fuzz` generates the input.

use std::{iter, sync::Arc, time::Duration};

use tokio_rustls::rustls::{
    CertificateError, Error, RootCertStore,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{ServerName, UnixTime},
    server::ParsedCertificate,
};
use x509_parser::{
    asn1_rs::{Any, FromDer},
    parse_x509_certificate,
};

use super::{
    certificate::{Certificate, signature_algorithms},
    chain::Chain,
};

/// Parses `der` as a sequence of certificates from a single file, and builds the chains for the first one. Returns the
/// number of certificates that could be parsed.
///
/// # Panics
///
/// Panics if rustls finds different dates or names in a certificate, or if a chain contains the same certificate twice.
#[must_use]
pub fn check_certificates(mut der: &[u8]) -> usize {
    // Split the input into its top-level DER elements, each of which may be a certificate.
    let elements = iter::from_fn(|| {
        let (rest, _) = Any::from_der(der).ok()?;
        der.split_off(..der.len() - rest.len())
    });
    let certificates: Vec<_> = elements.filter_map(Certificate::parse).map(Arc::new).collect();

    for certificate in &certificates {
        compare_with_rustls(certificate);
    }

    let Some((leaf, candidate_issuers)) = certificates.split_first() else { return 0 };
    for chain in Chain::build_all(Arc::clone(leaf), candidate_issuers, &[]) {
        let encodings: Vec<_> = chain.certificates().map(|certificate| &certificate.der).collect();
        let is_repeat = |index: usize| encodings[..index].contains(&encodings[index]);
        assert!(!(0..encodings.len()).any(is_repeat), "a chain repeats a certificate");
    }

    certificates.len()
}

/// Checks that our parser finds the same dates and names as rustls, if rustls can parse the certificate.
fn compare_with_rustls(ours: &Certificate) {
    let Ok(theirs) = ParsedCertificate::try_from(&ours.der) else { return };
    // rustls reveals a certificate's dates only in its errors, so verify at a time that is too early and one that is
    // too late.
    for time in [0, u64::MAX] {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(time));
        let result = verify_server_cert_signed_by_trust_anchor(
            &theirs,
            &RootCertStore::empty(),
            &[],
            time,
            signature_algorithms(),
        );
        match result {
            Err(Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. })) => {
                assert_eq!(ours.not_before, not_before.as_secs(), "rustls reads a different start date");
            }
            Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
                assert_eq!(ours.not_after, not_after.as_secs(), "rustls reads a different expiry date");
            }
            _ => {}
        }
    }

    // rustls stops reading the names at the first match, whereas x509-parser rejects the whole list if any entry is
    // malformed.
    if parse_x509_certificate(&ours.der).is_ok_and(|(_, parsed)| parsed.subject_alternative_name().is_err()) {
        return;
    }

    // If rustls considers the certificate valid for a name, our parser must have found that name too.
    for (name, alt_name) in [("127.0.0.1", "IP:127.0.0.1"), ("localhost", "DNS:localhost")] {
        let is_valid = ServerName::try_from(name).is_ok_and(|name| verify_server_name(&theirs, &name).is_ok());
        let is_listed = ours.alt_names.iter().any(|listed| listed.eq_ignore_ascii_case(alt_name));
        assert!(is_listed || !is_valid, "only rustls finds the name {name}");
    }
}
