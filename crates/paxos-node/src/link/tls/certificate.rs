//! A minimal parser for X.509 certificates (RFC 5280, section 4.1), and the list of supported algorithms. rustls
//! verifies certificates but doesn't expose their fields.
//!
//! Certificates use the DER encoding, in which each *element* consists of a tag, a length and its contents. The
//! contents can be a sequence of further elements.

use std::{iter, net::IpAddr};

use tokio_rustls::rustls::{
    CipherSuite,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, SignatureVerificationAlgorithm},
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
        // A certificate consists of the signed fields followed by the signature. The version field is optional.
        let body = first_content(der)?;
        let (_, signed_content, signature) = split_element(body)?;
        let fields: Vec<_> = elements(signed_content).skip_while(|(tag, _)| *tag == VERSION_TAG).collect();
        let [_serial, _algorithm, (_, issuer), (_, validity), (_, subject), (_, public_key), optional_fields @ ..] =
            &fields[..]
        else {
            return None;
        };

        let mut times = elements(validity).map(|(_, text)| parse_time(text));
        let attributes = elements(subject).flat_map(|(_, set)| elements(set));
        let extensions =
            optional_fields.iter().find(|(tag, _)| *tag == EXTENSIONS_TAG).and_then(|(_, list)| first_content(list));
        let find_extension = |oid| find_value(oid, elements(extensions.unwrap_or_default())).and_then(first_content);
        let lacks_usage = |usage_oid| {
            find_extension(EXTENDED_KEY_USAGE_OID)
                .is_some_and(|list| elements(list).all(|(_, usage)| usage != usage_oid))
        };

        Some(Self {
            der: der.to_vec().into(),
            is_version_3: signed_content.first() == Some(&VERSION_TAG),
            not_before: times.next()??,
            not_after: times.next()??,
            common_name: find_value(COMMON_NAME_OID, attributes).and_then(|name| String::from_utf8(name.into()).ok()),
            alt_names: elements(find_extension(SUBJECT_ALT_NAME_OID).unwrap_or_default())
                .filter_map(format_alt_name)
                .collect(),
            lacks_server_auth: lacks_usage(SERVER_AUTH_OID),
            lacks_client_auth: lacks_usage(CLIENT_AUTH_OID),
            // The first byte of a bit string only counts its unused bits.
            lacks_digital_signature: find_extension(KEY_USAGE_OID)
                .is_some_and(|bits| bits.get(1).unwrap_or(&0) & DIGITAL_SIGNATURE_BIT == 0),
            subject: subject.to_vec(),
            issuer: issuer.to_vec(),
            public_key: KeyOrSignature::parse(public_key)?,
            signature: KeyOrSignature::parse(signature)?,
            signed_bytes: body[..body.len() - signature.len()].to_vec(),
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
    /// Parses an algorithm identifier followed by a bit string. The bit string's first byte is skipped, because it only
    /// counts the unused bits.
    fn parse(der: &[u8]) -> Option<Self> {
        let (_, algorithm, rest) = split_element(der)?;
        Some(Self { algorithm: algorithm.to_vec(), value: first_content(rest)?.get(1..)?.to_vec() })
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
    let days = seconds / SECONDS_PER_DAY;
    let time_of_day = seconds % SECONDS_PER_DAY;

    // `days / 366` never overestimates the year. Search on from there for the last month that has already started.
    let months = (1970 + days / 366..).flat_map(|year| (1..=12).map(move |month| (year, month)));
    let (year, month) =
        months.take_while(|&(year, month)| days_before(year, month) <= days).last().unwrap_or((1970, 1));
    let day = days - days_before(year, month) + 1;

    format!(
        "{year}-{month:02}-{day:02} {:02}:{:02}:{:02} UTC",
        time_of_day / 3600,
        time_of_day / 60 % 60,
        time_of_day % 60
    )
}

/// Iterates over the tag and contents of each DER element in `der`, stopping at the first malformed element.
fn elements(mut der: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    iter::from_fn(move || {
        let (tag, content, rest) = split_element(der)?;
        der = rest;
        Some((tag, content))
    })
}

/// Splits off the first DER element, returning its tag, its contents and the remaining bytes.
pub(super) fn split_element(der: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[tag, length], rest) = der.split_first_chunk()?;
    let (length, rest) = match length {
        // The short form, in which this byte is the length.
        0..=0x7f => (length.into(), rest),
        // The long form, in which the length is stored in the next one to three bytes.
        0x81..=0x83 => {
            let (length_bytes, rest) = rest.split_at_checked((length - 0x80).into())?;
            (length_bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)), rest)
        }
        _ => return None,
    };

    let (content, rest) = rest.split_at_checked(length)?;
    Some((tag, content, rest))
}

/// Returns the contents of the first DER element.
fn first_content(der: &[u8]) -> Option<&[u8]> {
    elements(der).next().map(|(_, content)| content)
}

/// Returns the value of the last attribute or extension in `list` that has the given object identifier. Each entry
/// starts with its identifier and ends with its value.
fn find_value<'a>(oid: &[u8], list: impl Iterator<Item = (u8, &'a [u8])>) -> Option<&'a [u8]> {
    let (_, entry) = list.filter(|(_, entry)| first_content(entry) == Some(oid)).last()?;
    elements(entry).last().map(|(_, value)| value)
}

/// Formats a `subjectAltName` entry, or returns `None` if it is neither a host name nor an IP address.
fn format_alt_name((tag, name): (u8, &[u8])) -> Option<String> {
    let ipv4 = <[u8; 4]>::try_from(name).map(IpAddr::from);
    match tag {
        DNS_NAME_TAG => Some(format!("DNS:{}", name.escape_ascii())),
        IP_ADDRESS_TAG => Some(format!("IP:{}", ipv4.or(<[u8; 16]>::try_from(name).map(IpAddr::from)).ok()?)),
        _ => None,
    }
}

/// Parses `YYMMDDhhmmssZ` or `YYYYMMDDhhmmssZ` into a Unix timestamp.
pub(super) fn parse_time(text: &[u8]) -> Option<u64> {
    let number: u64 = str::from_utf8(text).ok()?.strip_suffix('Z')?.parse().ok()?;
    // Each of these fields has two decimal digits, counted from the right.
    let [month, day, hour, minute, second] =
        [8, 6, 4, 2, 0].map(|digits_to_the_right| number / 10_u64.pow(digits_to_the_right) % 100);

    // The short form is 13 bytes long, and its two-digit year lies between 1950 and 2049.
    let year = match (text.len(), number / 10_u64.pow(10)) {
        (13, year @ ..50) => 2000 + year,
        (13, year) => 1900 + year,
        (_, year) => year.clamp(1, 9999),
    };

    Some((days_before(year, month) + day.checked_sub(1)?) * SECONDS_PER_DAY + hour * 3600 + minute * 60 + second)
}

/// Returns the number of days from the Unix epoch to the start of the given month. The calculation treats March as the
/// first month of the year, so that a leap day is always the year's last day.
fn days_before(year: u64, month: u64) -> u64 {
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    // `(153 * month + 2) / 5` is the number of days from 1 March to the start of the month, and 719,468 is the number
    // of days from 1 March of the year 0 to 1 January 1970.
    (365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5).saturating_sub(719_468)
}

const SECONDS_PER_DAY: u64 = 24 * 3600;

// DER tags.
const VERSION_TAG: u8 = 0xa0;
const EXTENSIONS_TAG: u8 = 0xa3;
const DNS_NAME_TAG: u8 = 0x82;
const IP_ADDRESS_TAG: u8 = 0x87;

/// The object identifier (OID) 2.5.4.3.
const COMMON_NAME_OID: &[u8] = &[0x55, 4, 3];
/// OID 2.5.29.15.
const KEY_USAGE_OID: &[u8] = &[0x55, 29, 15];
/// The `digitalSignature` bit of `keyUsage`. All the handshakes that we support involve a signature.
const DIGITAL_SIGNATURE_BIT: u8 = 0b1000_0000;
/// OID 2.5.29.17.
const SUBJECT_ALT_NAME_OID: &[u8] = &[0x55, 29, 17];
/// OID 2.5.29.37.
const EXTENDED_KEY_USAGE_OID: &[u8] = &[0x55, 29, 37];
/// OID 1.3.6.1.5.5.7.3.1.
const SERVER_AUTH_OID: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
/// OID 1.3.6.1.5.5.7.3.2.
const CLIENT_AUTH_OID: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_parsed_and_formatted() {
        for (text, timestamp, formatted) in [
            ("700101000000Z", 0, "1970-01-01 00:00:00 UTC"),
            ("240229235959Z", 1_709_251_199, "2024-02-29 23:59:59 UTC"),
            ("99991231235959Z", 253_402_300_799, "9999-12-31 23:59:59 UTC"),
        ] {
            assert_eq!(parse_time(text.as_bytes()), Some(timestamp));
            assert_eq!(format_time(timestamp), formatted);
        }
    }
}
