//! The fields of a certificate (RFC 5280, section 4.1), and the supported algorithms. rustls checks certificates, but
//! does not return these fields.

use std::{iter, net::IpAddr};

use tokio_rustls::rustls::{
    CipherSuite,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, SignatureVerificationAlgorithm},
};

/// Times are seconds since 1970.
pub(super) struct Certificate {
    pub(super) der: CertificateDer<'static>,
    pub(super) is_version_3: bool,
    pub(super) begin: u64,
    pub(super) end: u64,
    pub(super) common_name: Option<String>,
    /// The host names and IP addresses in its `subjectAltName`, each after `DNS:` or `IP:`.
    pub(super) hosts: Vec<String>,
    /// Whether it has an `extendedKeyUsage` without `serverAuth`.
    pub(super) lacks_server_auth: bool,
    pub(super) lacks_client_auth: bool,
    /// Whether it has a `keyUsage` that allows no handshake.
    pub(super) lacks_key_usage: bool,
    subject: Vec<u8>,
    issuer: Vec<u8>,
    key: Bits,
    signature: Bits,
    /// The part of `der` that the issuer has signed.
    signed: Vec<u8>,
}

/// A public key or a signature.
struct Bits {
    algorithm: Vec<u8>,
    value: Vec<u8>,
}

impl Certificate {
    /// Returns `None` unless `der` is a certificate. That of an authority can have version 1.
    pub(super) fn read(der: &[u8]) -> Option<Self> {
        let whole = first(der)?;
        let (_, content, signature) = split(whole)?;
        let fields: Vec<_> = elements(content).skip_while(|(tag, _)| *tag == VERSION).collect();
        let [_serial, _algorithm, (_, issuer), (_, validity), (_, subject), (_, key), rest @ ..] = &fields[..] else {
            return None;
        };
        let mut times = elements(validity).map(|(_, text)| seconds(text));
        let attributes = elements(subject).flat_map(|(_, set)| elements(set));
        let extensions = rest.iter().find(|(tag, _)| *tag == EXTENSIONS).and_then(|(_, list)| first(list));
        let extension = |identifier| value_of(identifier, elements(extensions.unwrap_or_default())).and_then(first);
        let lacks = |wanted| extension(USAGES).is_some_and(|list| elements(list).all(|(_, usage)| usage != wanted));
        Some(Self {
            der: der.to_vec().into(),
            is_version_3: content.first() == Some(&VERSION),
            begin: times.next()??,
            end: times.next()??,
            common_name: value_of(COMMON_NAME, attributes).and_then(|name| String::from_utf8(name.into()).ok()),
            hosts: elements(extension(ALTERNATIVE_NAMES).unwrap_or_default()).filter_map(host).collect(),
            lacks_server_auth: lacks(SERVER_AUTH),
            lacks_client_auth: lacks(CLIENT_AUTH),
            lacks_key_usage: extension(KEY_USAGE).is_some_and(|bits| bits.get(1).unwrap_or(&0) & FOR_HANDSHAKES == 0),
            subject: subject.to_vec(),
            issuer: issuer.to_vec(),
            key: Bits::read(key)?,
            signature: Bits::read(signature)?,
            signed: whole[..whole.len() - signature.len()].to_vec(),
        })
    }

    pub(super) const fn is_valid_at(&self, time: u64) -> bool {
        self.begin <= time && time <= self.end
    }

    /// The name is not enough, because a new authority often has that of the old one. But it must do for algorithms
    /// that only the clients of other programs can check.
    pub(super) fn is_signed_by(&self, issuer: &Self) -> bool {
        if self.issuer != issuer.subject {
            return false;
        }
        let (key, signature) = (&issuer.key, &self.signature);
        let fitting: Vec<_> = algorithms().iter().filter(|it| *it.signature_alg_id() == *signature.algorithm).collect();
        let mut with_key = fitting.iter().filter(|it| *it.public_key_alg_id() == *key.algorithm);
        fitting.is_empty()
            || !is_known_key(&key.algorithm)
            || with_key.any(|it| it.verify_signature(&key.value, &self.signed, &signature.value).is_ok())
    }
}

impl Bits {
    /// The first byte of a bit string is the number of its unused bits.
    fn read(der: &[u8]) -> Option<Self> {
        let (_, algorithm, rest) = split(der)?;
        Some(Self { algorithm: algorithm.to_vec(), value: first(rest)?.get(1..)?.to_vec() })
    }
}

/// The algorithms. The default provider of the process is not used, because it belongs to the program that embeds a
/// node.
#[allow(deprecated, reason = "ring has no post-quantum key exchange, but it is much smaller than aws-lc")]
pub(super) fn provider() -> CryptoProvider {
    let mut provider = ring::default_provider();
    // AES-128 comes first, because it needs fewer rounds than AES-256, and is as strong as the key exchange.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    provider
}

/// The algorithms for the signatures of certificates.
pub(super) fn algorithms() -> &'static [&'static dyn SignatureVerificationAlgorithm] {
    provider().signature_verification_algorithms.all
}

pub(super) fn is_known_key(algorithm: &[u8]) -> bool {
    algorithms().iter().any(|known| *known.public_key_alg_id() == *algorithm)
}

/// A time such as `2031-05-17 08:30:00 UTC`.
pub(super) fn date(seconds: u64) -> String {
    let (days, time) = (seconds / DAY, seconds % DAY);
    let months = (1970 + days / 366..).flat_map(|year| (1..=12).map(move |month| (year, month)));
    let (year, month) =
        months.take_while(|&(year, month)| days_before(year, month) <= days).last().unwrap_or((1970, 1));
    let day = days - days_before(year, month) + 1;
    format!("{year}-{month:02}-{day:02} {:02}:{:02}:{:02} UTC", time / 3600, time / 60 % 60, time % 60)
}

/// The tag and the content of each element in `der`, up to the first one that is invalid.
fn elements(mut der: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    iter::from_fn(move || {
        let (tag, content, rest) = split(der)?;
        der = rest;
        Some((tag, content))
    })
}

/// The tag and the content of the first element in `der`, and what follows it.
pub(super) fn split(der: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[tag, length], rest) = der.split_first_chunk()?;
    let (length, rest) = match length {
        0..=0x7f => (length.into(), rest),
        0x81..=0x83 => {
            let (digits, rest) = rest.split_at_checked((length - 0x80).into())?;
            (digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)), rest)
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(length)?;
    Some((tag, content, rest))
}

fn first(der: &[u8]) -> Option<&[u8]> {
    elements(der).next().map(|(_, content)| content)
}

/// An attribute or an extension begins with its identifier, and ends with its value.
fn value_of<'a>(identifier: &[u8], list: impl Iterator<Item = (u8, &'a [u8])>) -> Option<&'a [u8]> {
    let (_, entry) = list.filter(|(_, entry)| first(entry) == Some(identifier)).last()?;
    elements(entry).last().map(|(_, value)| value)
}

fn host((tag, name): (u8, &[u8])) -> Option<String> {
    let short = <[u8; 4]>::try_from(name).map(IpAddr::from);
    match tag {
        DNS_NAME => Some(format!("DNS:{}", name.escape_ascii())),
        IP_ADDRESS => Some(format!("IP:{}", short.or(<[u8; 16]>::try_from(name).map(IpAddr::from)).ok()?)),
        _ => None,
    }
}

/// Reads `YYMMDDhhmmssZ` or `YYYYMMDDhhmmssZ`.
pub(super) fn seconds(text: &[u8]) -> Option<u64> {
    let number: u64 = str::from_utf8(text).ok()?.strip_suffix('Z')?.parse().ok()?;
    let [month, day, hour, minute, second] = [8, 6, 4, 2, 0].map(|digits| number / 10_u64.pow(digits) % 100);
    let year = match (text.len(), number / 10_u64.pow(10)) {
        (13, year @ ..50) => 2000 + year,
        (13, year) => 1900 + year,
        (_, year) => year.clamp(1, 9999),
    };
    Some((days_before(year, month) + day.checked_sub(1)?) * DAY + hour * 3600 + minute * 60 + second)
}

/// The days from 1970 until this month begins. The calculation lets a year begin in March, so that a leap day is its
/// last day.
fn days_before(year: u64, month: u64) -> u64 {
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    (365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5).saturating_sub(719_468)
}

const DAY: u64 = 24 * 3600;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const DNS_NAME: u8 = 0x82;
const IP_ADDRESS: u8 = 0x87;
/// The identifier 2.5.4.3.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];
/// The identifier 2.5.29.15.
const KEY_USAGE: &[u8] = &[0x55, 29, 15];
/// The bit `digitalSignature`. Each of our handshakes signs.
const FOR_HANDSHAKES: u8 = 0b1000_0000;
/// The identifier 2.5.29.17.
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];
/// The identifier 2.5.29.37.
const USAGES: &[u8] = &[0x55, 29, 37];
/// The identifier 1.3.6.1.5.5.7.3.1.
const SERVER_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
/// The identifier 1.3.6.1.5.5.7.3.2.
const CLIENT_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_and_printed() {
        for (text, expected, printed) in [
            ("700101000000Z", 0, "1970-01-01 00:00:00 UTC"),
            ("240229235959Z", 1_709_251_199, "2024-02-29 23:59:59 UTC"),
            ("99991231235959Z", 253_402_300_799, "9999-12-31 23:59:59 UTC"),
        ] {
            assert_eq!((seconds(text.as_bytes()), date(expected).as_str()), (Some(expected), printed));
        }
    }
}
