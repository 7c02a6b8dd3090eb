//! What is wrong with a certificate, in words. Each text continues a sentence that begins with "the certificate".
//!
//! The texts do not contain the current time, because a log repeats only those that differ.

use std::net::IpAddr;

use tokio_rustls::rustls::{CertificateError, pki_types::alg_id};

use super::certificate::{date, is_known_key};

/// Explains an error of a verifier that trusts the authorities in `ca_file`.
pub(super) fn invalid(error: &CertificateError, ca_file: &str) -> String {
    let dates = ". The date may come from an intermediate certificate";
    match error {
        CertificateError::ExpiredContext { not_after, .. } => expired(not_after.as_secs()) + dates,
        CertificateError::Expired => "has expired. Renew it".into(),
        CertificateError::NotValidYetContext { not_before, .. } => early(not_before.as_secs()) + dates,
        // rustls reports a key that is too short as a wrong signature.
        CertificateError::BadSignature => format!(
            "cannot be verified. Either it is signed by an unknown CA with the same name as one in {ca_file}, or it or \
             its CA has an RSA key shorter than 2048 bits"
        ),
        error if is_of_unknown_authority(error) => {
            format!("is signed by an unknown CA. Check that {ca_file} contains the right CA. {CHAIN}")
        }
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { public_key_algorithm_id: id, .. } => {
            let curves = [(alg_id::ECDSA_P521, "the curve P-521"), (alg_id::ECDSA_P256K1, "the curve secp256k1")];
            let kind = curves.iter().find(|(known, _)| **known == **id).map_or("an algorithm", |(_, name)| name);
            format!("is signed by a CA whose key uses {kind}, which is not supported. {KEYS}")
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { signature_algorithm_id: id, .. } => {
            let kind = if **id == *alg_id::ECDSA_SHA512 {
                "ECDSA with SHA-512, the usual choice for P-521 keys"
            } else {
                "such as SHA-1 or Ed448"
            };
            format!("is signed with an unsupported algorithm ({kind}). Sign it with SHA-256 or SHA-384. {KEYS}")
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            // rustls writes `DnsName("n1")` and `IpAddress(10.0.0.1)`.
            let hosts = presented.iter().filter_map(|name| name.split_once('('));
            let written = |(kind, host): (&str, &str)| {
                let kind = kind.replace("DnsName", "DNS").replace("IpAddress", "IP");
                format!("{kind}:{}", host.trim_matches(['"', ')']).escape_debug())
            };
            lacks_name(&expected.to_str(), &hosts.map(written).collect::<Vec<_>>())
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => PURPOSE.into(),
        CertificateError::BadEncoding => "is damaged or not encoded as RFC 5280 requires. Reissue it".into(),
        // rustls has no variants for the other errors of its verifier, and passes on only their names.
        error => {
            let name = error.to_string();
            let known = OTHERS.iter().find(|(known, _)| name.contains(known));
            known.map_or_else(|| format!("violates RFC 5280 ({name}). Reissue it"), |(_, why)| (*why).into())
        }
    }
}

/// Whether the verifier has found no authority that has signed the certificate. Two authorities can have the same name.
pub(super) fn is_of_unknown_authority(error: &CertificateError) -> bool {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => true,
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { public_key_algorithm_id, .. } => {
            is_known_key(public_key_algorithm_id)
        }
        _ => false,
    }
}

pub(super) fn expired(end: u64) -> String {
    format!("expired at {}. Renew it", date(end))
}

pub(super) fn early(begin: u64) -> String {
    format!("is not valid yet: its validity period starts at {}. Check the clocks", date(begin))
}

pub(super) fn lacks_name(name: &str, hosts: &[String]) -> String {
    let kind = if name.parse::<IpAddr>().is_ok() { "IP" } else { "DNS" };
    format!("is not valid for the name {name}: {}. It needs {kind}:{name}", names(hosts))
}

pub(super) fn names(hosts: &[String]) -> String {
    if hosts.is_empty() {
        "it has no subjectAltName, and the common name does not count".into()
    } else {
        format!("its subjectAltName lists only {}", hosts.join(", "))
    }
}

pub(super) const CHAIN: &str = "Any intermediate certificates must follow the main one in the certificate file";
pub(super) const PURPOSE: &str =
    "has the wrong extendedKeyUsage: a client needs clientAuth, and a node needs both serverAuth and clientAuth";
pub(super) const VERSION: &str = "is not an X.509 version 3 certificate. openssl creates a version 1 certificate \
    unless you add an extension, such as subjectAltName or extendedKeyUsage";
pub(super) const KEYS: &str = "The supported key types are RSA (2048, 3072 or 4096 bits), P-256, P-384 and Ed25519";
const OTHERS: [(&str, &str); 8] = [
    ("UnsupportedCertVersion", VERSION),
    ("EmptyEkuExtension", PURPOSE),
    (
        "CaUsedAsEndEntity",
        "is self-signed or a CA certificate (CA:TRUE). Use a certificate with CA:FALSE that is signed by a trusted CA",
    ),
    ("EndEntityUsedAsCa", "is signed by an intermediate certificate that lacks the basicConstraints CA:TRUE"),
    ("PathLenConstraintViolated", "has more intermediate certificates than a pathlen constraint in its chain allows"),
    ("MaximumPathDepthExceeded", "has too many intermediate certificates"),
    ("NameConstraintViolation", "has a name that its CA's nameConstraints forbid"),
    (
        "UnsupportedCriticalExtension",
        "has an unsupported critical extension. Reissue it without marking that extension as critical",
    ),
];
