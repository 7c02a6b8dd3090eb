//! The fields that we need from an X.509 certificate (RFC 5280, section 4.1), and the list of supported algorithms.
//! rustls verifies certificates but doesn't expose their fields.

use std::net::IpAddr;

use tokio_rustls::rustls::{
    CipherSuite,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, SignatureVerificationAlgorithm},
};
use x509_parser::{
    asn1_rs::{BitString, ToDer},
    prelude::{ASN1Time, AlgorithmIdentifier, ExtendedKeyUsage, GeneralName, X509Version, parse_x509_certificate},
};

/// The parsed fields of a certificate. Times are in seconds since the Unix epoch.
pub(super) struct Certificate {
    pub(super) der: CertificateDer<'static>,
    pub(super) is_version_3: bool,
    pub(super) not_before: u64,
    pub(super) not_after: u64,
    pub(super) common_name: Option<String>,
    /// The host names and IP addresses in the `subjectAltName`, each prefixed with `DNS:` or `IP:`.
    pub(super) alt_names: Vec<String>,
    /// Whether the certificate has an `extendedKeyUsage` that omits `serverAuth`.
    pub(super) lacks_server_auth: bool,
    /// Whether the certificate has an `extendedKeyUsage` that omits `clientAuth`.
    pub(super) lacks_client_auth: bool,
    /// Whether the certificate has a `keyUsage` that omits `digitalSignature`, which a handshake requires.
    pub(super) lacks_digital_signature: bool,
    subject: Vec<u8>,
    issuer: Vec<u8>,
    public_key: KeyOrSignature,
    signature: KeyOrSignature,
    /// The part of `der` that the issuer's signature covers.
    signed_bytes: Vec<u8>,
}

/// A public key or a signature, together with the identifier of its algorithm.
struct KeyOrSignature {
    algorithm: Vec<u8>,
    value: Vec<u8>,
}

impl Certificate {
    /// Parses a DER-encoded certificate, or returns `None` if it is malformed. Version 1 is accepted, because a CA's
    /// certificate may use it.
    pub(super) fn parse(der: &[u8]) -> Option<Self> {
        let (_, parsed) = parse_x509_certificate(der).ok()?;
        let key = parsed.public_key();
        let common_name = parsed.subject().iter_common_name().last();
        let alt_names = parsed.subject_alternative_name().ok().flatten();
        let alt_names = alt_names.iter().flat_map(|extension| &extension.value.general_names);
        let key_usage = parsed.key_usage().ok().flatten();

        // A malformed `extendedKeyUsage` allows nothing.
        let lacks_usage = |has_usage: fn(&ExtendedKeyUsage<'_>) -> bool| {
            !parsed.extended_key_usage().is_ok_and(|extension| extension.is_none_or(|usages| has_usage(usages.value)))
        };

        Some(Self {
            der: der.to_vec().into(),
            is_version_3: parsed.version() == X509Version::V3,
            not_before: unix_time(parsed.validity().not_before),
            not_after: unix_time(parsed.validity().not_after),
            // `as_str` would reject some string types, such as the T61String that older CAs use.
            common_name: common_name.and_then(|name| String::from_utf8(name.as_slice().into()).ok()),
            alt_names: alt_names.filter_map(format_alt_name).collect(),
            lacks_server_auth: lacks_usage(|usages| usages.server_auth),
            lacks_client_auth: lacks_usage(|usages| usages.client_auth),
            lacks_digital_signature: key_usage.is_some_and(|usage| !usage.value.digital_signature()),
            subject: parsed.subject().as_raw().to_vec(),
            issuer: parsed.issuer().as_raw().to_vec(),
            public_key: KeyOrSignature::new(&key.algorithm, &key.subject_public_key)?,
            signature: KeyOrSignature::new(&parsed.signature_algorithm, &parsed.signature_value)?,
            signed_bytes: parsed.tbs_certificate.as_ref().to_vec(),
        })
    }

    pub(super) const fn is_valid_at(&self, time: u64) -> bool {
        self.not_before <= time && time <= self.not_after
    }

    /// Whether `issuer` signed this certificate.
    ///
    /// Comparing names isn't enough, because a new CA often has the same name as the old one. However, a matching name
    /// has to suffice if the algorithm is one that only third-party clients can verify.
    pub(super) fn is_signed_by(&self, issuer: &Self) -> bool {
        if self.issuer != issuer.subject {
            return false;
        }

        let key = &issuer.public_key;
        let signature = &self.signature;
        let candidate_verifiers: Vec<_> = signature_algorithms()
            .iter()
            .filter(|verifier| *verifier.signature_alg_id() == *signature.algorithm)
            .collect();
        if candidate_verifiers.is_empty() || !is_supported_key_algorithm(&key.algorithm) {
            return true; // we can't verify this algorithm, so rely on the name
        }

        candidate_verifiers
            .iter()
            .filter(|verifier| *verifier.public_key_alg_id() == *key.algorithm)
            .any(|verifier| verifier.verify_signature(&key.value, &self.signed_bytes, &signature.value).is_ok())
    }
}

impl KeyOrSignature {
    fn new(identifier: &AlgorithmIdentifier<'_>, value: &BitString<'_>) -> Option<Self> {
        // rustls identifies an algorithm by the DER encodings of its object identifier and its parameters.
        let mut algorithm = identifier.algorithm.to_der_vec().ok()?;
        if let Some(parameters) = &identifier.parameters {
            parameters.write_der(&mut algorithm).ok()?;
        }
        Some(Self { algorithm, value: value.data.to_vec() })
    }
}

/// Returns the cryptography provider. This avoids the process-wide default provider, which belongs to the program that
/// embeds the node.
#[allow(deprecated, reason = "ring has no post-quantum key exchange, but it is much smaller than aws-lc")]
pub(super) fn crypto_provider() -> CryptoProvider {
    let mut provider = ring::default_provider();
    // Prefer AES-128, which needs fewer rounds than AES-256 and is as strong as the key exchange.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    provider
}

/// Returns the supported algorithms for certificate signatures.
pub(super) fn signature_algorithms() -> &'static [&'static dyn SignatureVerificationAlgorithm] {
    crypto_provider().signature_verification_algorithms.all
}

pub(super) fn is_supported_key_algorithm(algorithm: &[u8]) -> bool {
    signature_algorithms().iter().any(|supported| *supported.public_key_alg_id() == *algorithm)
}

/// Formats a Unix timestamp like `2031-05-17 08:30:00 UTC`.
pub(super) fn format_time(seconds: u64) -> String {
    let time = ASN1Time::from_timestamp(seconds.min(LATEST_TIME).cast_signed());
    let time = time.expect("the year is at most 9999").to_datetime();
    format!("{} {:02}:{:02}:{:02} UTC", time.date(), time.hour(), time.minute(), time.second())
}

/// Converts a time to a Unix timestamp. Times before 1970 become 0, which is just as surely in the past.
fn unix_time(time: ASN1Time) -> u64 {
    time.timestamp().try_into().unwrap_or(0)
}

/// Formats a `subjectAltName` entry, or returns `None` if it is neither a host name nor an IP address.
fn format_alt_name(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(host) => Some(format!("DNS:{}", host.as_bytes().escape_ascii())),
        GeneralName::IPAddress(bytes) => {
            let ipv4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            Some(format!("IP:{}", ipv4.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?))
        }
        _ => None,
    }
}

/// The end of the year 9999, which is the latest time that a certificate can specify.
const LATEST_TIME: u64 = 253_402_300_799;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_formatted_in_utc() {
        assert_eq!(format_time(0), "1970-01-01 00:00:00 UTC");
        assert_eq!(format_time(1_709_251_199), "2024-02-29 23:59:59 UTC");
        assert_eq!(format_time(u64::MAX), "9999-12-31 23:59:59 UTC");
    }
}
