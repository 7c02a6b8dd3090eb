//! Explains the errors of rustls. The side that refuses a certificate knows the cause. The other side only gets the number
//! of an alert, and finds the details in its own certificate.
//!
//! The texts do not contain the current time, because a log repeats only those that differ.

use std::{io, net::IpAddr};

use tokio_rustls::rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

use super::{
    failure,
    files::{Files, early, expired},
};

/// The other end of a connection, for a caller.
pub(super) const NODE: &str = "the node";
/// The other end of a connection, for a node.
pub(super) const CALLER: &str = "the caller";

/// Replaces an error of rustls by its cause. `other` is [`NODE`] or [`CALLER`].
pub(super) fn explained(error: io::Error, own: &Files, other: &str) -> io::Error {
    let Some(cause) = error.get_ref().and_then(|error| error.downcast_ref()) else { return error };
    failure(match cause {
        Error::InvalidCertificate(error) => format!("the certificate of {other} {}", invalid(error, own)),
        Error::AlertReceived(alert) => match refused(*alert, own, other) {
            Some(why) => format!("{other} has refused the certificate in {}, which {why}", own.cert_file),
            None => format!("{other} has ended the connection with the alert {alert:?}"),
        },
        Error::NoCertificatesPresented => format!("{other} has shown no certificate"),
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            format!("{other} does not use TLS: start it with certificates, or connect without them")
        }
        Error::PeerIncompatible(why) => format!("{other} does not offer TLS 1.3 with a known algorithm ({why:?})"),
        error => error.to_string(),
    })
}

/// What is wrong with the certificate of the other end.
fn invalid(error: &CertificateError, own: &Files) -> String {
    match error {
        CertificateError::ExpiredContext { not_after, .. } => expired(not_after.as_secs()),
        CertificateError::Expired => "has expired: renew it".into(),
        CertificateError::NotValidYetContext { not_before, .. } => early(not_before.as_secs()),
        // The signature is wrong if another authority has the same name.
        CertificateError::UnknownIssuer
        | CertificateError::BadSignature
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            format!("is signed by an unknown authority, not by one in {}. {CHAIN}", own.ca_file)
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. } => {
            "is signed with an unsupported algorithm, such as SHA-1".into()
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            // rustls writes `DnsName("n1")` and `IpAddress(10.0.0.1)`.
            let hosts = presented.iter().filter_map(|name| name.split_once('('));
            let written = |(kind, host): (&str, &str)| {
                let kind = kind.replace("DnsName", "DNS").replace("IpAddress", "IP");
                format!("{kind}:{}", host.trim_matches(['"', ')']).escape_debug())
            };
            let (hosts, name) = (hosts.map(written).collect::<Vec<_>>(), expected.to_str());
            let kind = if name.parse::<IpAddr>().is_ok() { "IP" } else { "DNS" };
            format!("is not valid for the name {name}: {}. It needs {kind}:{name}", names(&hosts))
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => PURPOSE.into(),
        CertificateError::Other(error) if error.to_string().contains("CaUsedAsEndEntity") => {
            "is self-signed or that of an authority (CA:TRUE): use one that a trusted authority has signed".into()
        }
        error => format!("is invalid: {error}"),
    }
}

/// What is wrong with the own certificate, if the alert is about it.
fn refused(alert: AlertDescription, own: &Files, other: &str) -> Option<String> {
    Some(match alert {
        AlertDescription::CertificateExpired => own
            .untimely()
            .unwrap_or_else(|| format!("has expired or is not valid yet at the time of {other}: check the clocks")),
        AlertDescription::UnknownCA | AlertDescription::DecryptError => {
            format!("is signed by an unknown authority, not by one that {other} trusts. {CHAIN}")
        }
        AlertDescription::BadCertificate if other == CALLER => {
            format!("is not valid for the name that {other} has used: {}", names(&own.own.hosts))
        }
        AlertDescription::UnsupportedCertificate => PURPOSE.into(),
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            "is self-signed, that of an authority (CA:TRUE), or invalid in another way".into()
        }
        _ => return None,
    })
}

fn names(hosts: &[String]) -> String {
    if hosts.is_empty() {
        "it has no subjectAltName, and the common name does not count".into()
    } else {
        format!("its subjectAltName has only {}", hosts.join(", "))
    }
}

const CHAIN: &str = "Intermediate certificates must follow it in its file";
const PURPOSE: &str =
    "has another purpose: a client needs the extendedKeyUsage clientAuth, and a node both serverAuth and clientAuth";
