//! The rules that our reader of certificates must keep for any bytes. `paxos-fuzz` generates these bytes.

use std::{iter, sync::Arc, time::Duration};

use tokio_rustls::rustls::{
    CertificateError, Error, RootCertStore,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{ServerName, UnixTime},
    server::ParsedCertificate,
};

use super::{
    certificate::{Certificate, algorithms, date, seconds, split},
    chain::Chain,
};

/// Reads `der` as the certificates of one file, one after the other, and builds the chains of the first one. Returns
/// how many certificates could be read.
///
/// # Panics
///
/// If a date is printed wrongly, if rustls finds other dates or names in a certificate, or if a chain repeats a
/// certificate.
#[must_use]
pub fn check_certificates(mut der: &[u8]) -> usize {
    let elements = iter::from_fn(|| {
        let (_, _, rest) = split(der)?;
        der.split_off(..der.len() - rest.len())
    });
    let all: Vec<_> = elements.filter_map(Certificate::read).map(Arc::new).collect();
    for certificate in &all {
        check_date(certificate.begin);
        check_date(certificate.end);
        compare_with_rustls(certificate);
    }
    let Some((own, others)) = all.split_first() else { return 0 };
    for chain in Chain::all(Arc::clone(own), others, &[]) {
        let whole: Vec<_> = chain.whole().map(|certificate| &certificate.der).collect();
        assert!((0..whole.len()).all(|at| !whole[..at].contains(&whole[at])), "a chain repeats a certificate");
    }
    all.len()
}

fn check_date(time: u64) {
    let digits: String = date(time).chars().filter(char::is_ascii_digit).collect();
    assert_eq!(seconds(format!("{digits}Z").as_bytes()), Some(time), "{} parses as a different time", date(time));
}

fn compare_with_rustls(ours: &Certificate) {
    let Ok(theirs) = ParsedCertificate::try_from(&ours.der) else { return };
    // rustls shows a date only in the error for a time before or after it.
    for time in [0, u64::MAX] {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(time));
        let verified =
            verify_server_cert_signed_by_trust_anchor(&theirs, &RootCertStore::empty(), &[], time, algorithms());
        match verified {
            Err(Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. })) => {
                assert_eq!(ours.begin, not_before.as_secs(), "rustls reads a different start date");
            }
            Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
                assert_eq!(ours.end, not_after.as_secs(), "rustls reads a different expiry date");
            }
            _ => {}
        }
    }
    for (name, host) in [("127.0.0.1", "IP:127.0.0.1"), ("localhost", "DNS:localhost")] {
        let is_valid = ServerName::try_from(name).is_ok_and(|name| verify_server_name(&theirs, &name).is_ok());
        let is_listed = ours.hosts.iter().any(|listed| listed.eq_ignore_ascii_case(host));
        assert!(is_listed || !is_valid, "only rustls finds the name {name}");
    }
}
