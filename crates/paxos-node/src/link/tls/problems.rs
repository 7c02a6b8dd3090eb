//! Describes certificate problems for the user. Each description continues a sentence that starts with "the
//! certificate".
//!
//! The descriptions never include the current time, because a message is logged again whenever its text changes.

use std::net::IpAddr;

use tokio_rustls::rustls::{CertificateError, pki_types::alg_id};

use super::certificate::{format_time, is_supported_key_algorithm};

/// Describes an error from a verifier that trusts the CAs in `ca_file`.
pub(super) fn describe_error(error: &CertificateError, ca_file: &str) -> String {
    let date_source_note = ". The date may come from an intermediate certificate";

    match error {
        CertificateError::ExpiredContext { not_after, .. } => describe_expired(not_after.as_secs()) + date_source_note,
        CertificateError::Expired => "has expired. Renew it".into(),
        CertificateError::NotValidYetContext { not_before, .. } => {
            describe_not_yet_valid(not_before.as_secs()) + date_source_note
        }
        // rustls also reports a key that is too short as a bad signature.
        CertificateError::BadSignature => format!(
            "cannot be verified. Either it is signed by an unknown CA with the same name as one in {ca_file}, or it or \
             its CA has an RSA key shorter than 2048 bits"
        ),
        error if is_unknown_ca_error(error) => {
            format!("is signed by an unknown CA. Check that {ca_file} contains the right CA. {CHAIN_HELP}")
        }
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { public_key_algorithm_id: id, .. } => {
            let curves = [(alg_id::ECDSA_P521, "the curve P-521"), (alg_id::ECDSA_P256K1, "the curve secp256k1")];
            let key_type =
                curves.iter().find(|(curve_id, _)| **curve_id == **id).map_or("an algorithm", |(_, name)| name);
            format!("is signed by a CA whose key uses {key_type}, which is not supported. {KEY_TYPES_HELP}")
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { signature_algorithm_id: id, .. } => {
            let hint = if **id == *alg_id::ECDSA_SHA512 {
                "ECDSA with SHA-512, the usual choice for P-521 keys"
            } else {
                "such as SHA-1 or Ed448"
            };
            format!(
                "is signed with an unsupported algorithm ({hint}). Sign it with SHA-256 or SHA-384. {KEY_TYPES_HELP}"
            )
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            // rustls formats these as `DnsName("n1")` and `IpAddress(10.0.0.1)`.
            let alt_names = presented.iter().filter_map(|name| name.split_once('('));
            let reformat = |(kind, host): (&str, &str)| {
                let kind = kind.replace("DnsName", "DNS").replace("IpAddress", "IP");
                format!("{kind}:{}", host.trim_matches(['"', ')']).escape_debug())
            };
            describe_missing_name(&expected.to_str(), &alt_names.map(reformat).collect::<Vec<_>>())
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => WRONG_USAGE_MESSAGE.into(),
        CertificateError::BadEncoding => "is damaged or not encoded as RFC 5280 requires. Reissue it".into(),
        // rustls has no variants for the verifier's other errors, and passes on only their names.
        error => {
            let name = error.to_string();
            let known_error = OTHER_ERRORS.iter().find(|(error_name, _)| name.contains(error_name));
            known_error.map_or_else(
                || format!("violates RFC 5280 ({name}). Reissue it"),
                |(_, description)| (*description).into(),
            )
        }
    }
}

/// Whether the error means that no trusted CA signed the certificate. A bad signature counts too, because two CAs can
/// have the same name.
pub(super) fn is_unknown_ca_error(error: &CertificateError) -> bool {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => true,
        // If the CA's key type is supported, the signature just doesn't fit that key, so another CA made it.
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { public_key_algorithm_id, .. } => {
            is_supported_key_algorithm(public_key_algorithm_id)
        }
        _ => false,
    }
}

pub(super) fn describe_expired(not_after: u64) -> String {
    format!("expired at {}. Renew it", format_time(not_after))
}

pub(super) fn describe_not_yet_valid(not_before: u64) -> String {
    format!("is not valid yet: its validity period starts at {}. Check the clocks", format_time(not_before))
}

/// Describes a certificate whose `alt_names` don't cover `name`, and says which entry to add.
pub(super) fn describe_missing_name(name: &str, alt_names: &[String]) -> String {
    let kind = if name.parse::<IpAddr>().is_ok() { "IP" } else { "DNS" };
    format!("is not valid for the name {name}: {}. It needs {kind}:{name}", describe_alt_names(alt_names))
}

/// Lists the names in a certificate's `subjectAltName`, or explains that it has none.
pub(super) fn describe_alt_names(alt_names: &[String]) -> String {
    if alt_names.is_empty() {
        "it has no subjectAltName, and the common name does not count".into()
    } else {
        format!("its subjectAltName lists only {}", alt_names.join(", "))
    }
}

pub(super) const CHAIN_HELP: &str = "Any intermediate certificates must follow the main one in the certificate file";
pub(super) const WRONG_USAGE_MESSAGE: &str =
    "has the wrong extendedKeyUsage: a client needs clientAuth, and a node needs both serverAuth and clientAuth";
pub(super) const NOT_VERSION_3_MESSAGE: &str = "is not an X.509 version 3 certificate. openssl creates a version 1 \
    certificate unless you add an extension, such as subjectAltName or extendedKeyUsage";
pub(super) const KEY_TYPES_HELP: &str =
    "The supported key types are RSA (2048, 3072 or 4096 bits), P-256, P-384 and Ed25519";

/// The errors that rustls identifies only by name, as `(name, description)` pairs.
const OTHER_ERRORS: [(&str, &str); 8] = [
    ("UnsupportedCertVersion", NOT_VERSION_3_MESSAGE),
    ("EmptyEkuExtension", WRONG_USAGE_MESSAGE),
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
