//! Explains the errors of rustls. The side that refuses a certificate knows the cause. The other side only gets the
//! number of an alert, and finds the details in its own certificate.

use std::io;

use tokio_rustls::rustls::{AlertDescription, Error, InvalidMessage, PeerIncompatible, PeerMisbehaved};

use super::{
    checks::End,
    failure,
    files::Files,
    words::{CHAIN, KEYS, PURPOSE, invalid, names},
};

/// The other end of a connection, for a caller.
pub(super) const NODE: &str = "the node";
/// The other end of a connection, for a node.
pub(super) const CALLER: &str = "the caller";

/// Replaces an error of rustls by its cause. `other` is [`NODE`] or [`CALLER`].
pub(super) fn explained(error: io::Error, own: &Files, other: &str) -> io::Error {
    explained_with_name(error, own, other, None)
}

/// The same for a node that knows the `name` by which it is called.
pub(super) fn explained_with_name(error: io::Error, own: &Files, other: &str, name: Option<&str>) -> io::Error {
    let Some(cause) = error.get_ref().and_then(|error| error.downcast_ref()) else { return error };
    failure(match cause {
        Error::InvalidCertificate(error) => format!("{other}'s certificate {}", invalid(error, &own.ca_file)),
        Error::AlertReceived(alert) => match refused(*alert, own, other, name) {
            Some(why) => format!("{other} rejected the certificate in {}, which {why}", own.cert_file),
            None => format!("{other} closed the connection {}", ended(*alert)),
        },
        // A client shows no certificate if the node supports no signature that its key can make.
        Error::NoCertificatesPresented => {
            format!(
                "{other} presented no certificate. Either it has none, or it uses an unsupported key, such as P-521. \
                 {KEYS}"
            )
        }
        Error::PeerMisbehaved(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme) => {
            format!("{other} uses an unsupported key, such as P-521. {KEYS}")
        }
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            format!("{other} does not use TLS. Start it with certificates, or connect without them")
        }
        Error::InvalidMessage(InvalidMessage::InvalidServerName)
        | Error::PeerMisbehaved(PeerMisbehaved::ServerNameMustContainOneHostName) => format!(
            "{other} sent an invalid server name (SNI), which must be a single host name without a port. If there is a \
             proxy, check its configuration"
        ),
        Error::PeerIncompatible(why) => format!("{other} {}", incompatible(why)),
        error => error.to_string(),
    })
}

/// What is wrong with the own certificate, if the alert is about it.
fn refused(alert: AlertDescription, own: &Files, other: &str, name: Option<&str>) -> Option<String> {
    let defect = || own.defect(if other == CALLER { End::Server } else { End::Client });
    let unknown = || format!("is signed by an unknown CA. Check {other}'s trusted CA file. {CHAIN}");
    Some(match alert {
        AlertDescription::CertificateExpired => own.untimely().unwrap_or_else(|| {
            format!("has expired or is not valid yet according to {other}'s clock. Check both clocks")
        }),
        AlertDescription::UnknownCA => unknown(),
        AlertDescription::DecryptError => defect().unwrap_or_else(unknown),
        // Clients in Go send this alert for every cause.
        AlertDescription::BadCertificate if other == CALLER => match name.filter(|it| own.lacks_name(it).is_none()) {
            Some(_) => own.untimely().or_else(|| own.lacks_usage(End::Server)).unwrap_or_else(|| {
                format!(
                    "is either signed by a CA that {other} does not trust, or not valid for the name that {other} \
                     used: {}",
                    names(&own.own.hosts)
                )
            }),
            None => format!("is not valid for the name that {other} used: {}", names(&own.own.hosts)),
        },
        AlertDescription::UnsupportedCertificate => PURPOSE.into(),
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            defect().unwrap_or_else(|| format!("failed one of its checks. See {other}'s log for the cause"))
        }
        _ => return None,
    })
}

fn ended(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::ProtocolVersion => "because it supports none of the TLS versions offered".into(),
        AlertDescription::HandshakeFailure => {
            format!("because the two sides have no algorithm in common, which can happen with a P-521 key. {KEYS}")
        }
        AlertDescription::CertificateRequired => "because it requires a certificate".into(),
        alert => format!("with TLS alert {}. See its log for the cause", u8::from(alert)),
    }
}

const fn incompatible(why: &PeerIncompatible) -> &'static str {
    match why {
        PeerIncompatible::NoCipherSuitesInCommon => "offers no supported cipher. Use ECDHE with AES-GCM or ChaCha20",
        PeerIncompatible::NoKxGroupsInCommon => "offers no supported key exchange. Use X25519, P-256 or P-384",
        PeerIncompatible::NoSignatureSchemesInCommon => {
            "does not accept any signature scheme that this node's key supports"
        }
        _ => {
            "does not offer TLS 1.3 with a supported algorithm. Only the coordination service's client port also \
             accepts TLS 1.2"
        }
    }
}
