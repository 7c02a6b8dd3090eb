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
        Error::InvalidCertificate(error) => format!("the certificate of {other} {}", invalid(error, &own.ca_file)),
        Error::AlertReceived(alert) => match refused(*alert, own, other, name) {
            Some(why) => format!("{other} has refused the certificate in {}, which {why}", own.cert_file),
            None => format!("{other} has ended the connection, {}", ended(*alert)),
        },
        // A client shows no certificate if the node supports no signature that its key can make.
        Error::NoCertificatesPresented => {
            format!("{other} has shown no certificate. It has none, or its key is not supported, as with P-521. {KEYS}")
        }
        Error::PeerMisbehaved(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme) => {
            format!("the key of {other} is not supported, as with P-521. {KEYS}")
        }
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            format!("{other} does not use TLS: start it with certificates, or connect without them")
        }
        Error::InvalidMessage(InvalidMessage::InvalidServerName)
        | Error::PeerMisbehaved(PeerMisbehaved::ServerNameMustContainOneHostName) => format!(
            "{other} has sent an invalid server name (SNI). It must be one host name without a port: check the proxy, if there is one"
        ),
        Error::PeerIncompatible(why) => format!("{other} {}", incompatible(why)),
        error => error.to_string(),
    })
}

/// What is wrong with the own certificate, if the alert is about it.
fn refused(alert: AlertDescription, own: &Files, other: &str, name: Option<&str>) -> Option<String> {
    let defect = || own.defect(if other == CALLER { End::Server } else { End::Client });
    let unknown = || format!("is signed by an unknown authority, not by one that {other} trusts. {CHAIN}");
    Some(match alert {
        AlertDescription::CertificateExpired => own
            .untimely()
            .unwrap_or_else(|| format!("has expired or is not valid yet at the time of {other}: check the clocks")),
        AlertDescription::UnknownCA => unknown(),
        AlertDescription::DecryptError => defect().unwrap_or_else(unknown),
        // Clients in Go send this alert for every cause.
        AlertDescription::BadCertificate if other == CALLER => match name.filter(|it| own.lacks_name(it).is_none()) {
            Some(_) => own.untimely().or_else(|| own.lacks_usage(End::Server)).unwrap_or_else(|| {
                format!("has an authority that {other} does not trust, or lacks its name: {}", names(&own.own.hosts))
            }),
            None => format!("is not valid for the name that {other} has used: {}", names(&own.own.hosts)),
        },
        AlertDescription::UnsupportedCertificate => PURPOSE.into(),
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            defect().unwrap_or_else(|| format!("breaks one of its rules: the log of {other} has the cause"))
        }
        _ => return None,
    })
}

fn ended(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::ProtocolVersion => "because it supports none of the offered versions of TLS".into(),
        AlertDescription::HandshakeFailure => {
            format!("because it has no algorithm in common with this side, as with a key on the curve P-521. {KEYS}")
        }
        AlertDescription::CertificateRequired => "because it requires a certificate".into(),
        alert => format!("with the alert {} of TLS: its log has the cause", u8::from(alert)),
    }
}

const fn incompatible(why: &PeerIncompatible) -> &'static str {
    match why {
        PeerIncompatible::NoCipherSuitesInCommon => "offers no supported cipher: use ECDHE with AES-GCM or ChaCha20",
        PeerIncompatible::NoKxGroupsInCommon => "offers no supported key exchange: use X25519, P-256 or P-384",
        PeerIncompatible::NoSignatureSchemesInCommon => "accepts no signature that the key of this node can make",
        _ => {
            "does not offer TLS 1.3 with a known algorithm. Only the client port of the coordination service also has TLS 1.2"
        }
    }
}
