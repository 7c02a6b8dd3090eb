//! Turns rustls errors into messages that an operator can act on.
//!
//! The side that rejects a certificate knows why. The other side receives only an alert code, so it has to inspect its
//! own certificate to work out the details.

use std::io;

use tokio_rustls::rustls::{AlertDescription, Error, InvalidMessage, PeerIncompatible, PeerMisbehaved};

use super::{
    checks::TlsRole,
    credentials::Credentials,
    problems::{CHAIN_HELP, KEY_TYPES_HELP, WRONG_USAGE_MESSAGE, describe_alt_names, describe_error},
    tls_error,
};

/// How a caller's error messages refer to the other end.
pub(super) const THE_NODE: &str = "the node";
/// How a node's error messages refer to the other end.
pub(super) const THE_CALLER: &str = "the caller";

/// Replaces a rustls error with an explanation, and returns any other error unchanged. `remote` is [`THE_NODE`] or
/// [`THE_CALLER`].
pub(super) fn explain(error: io::Error, credentials: &Credentials, remote: &str) -> io::Error {
    explain_with_server_name(error, credentials, remote, None)
}

/// Like [`explain`], for a node that knows the server name that the caller used.
pub(super) fn explain_with_server_name(
    error: io::Error,
    credentials: &Credentials,
    remote: &str,
    server_name: Option<&str>,
) -> io::Error {
    let Some(cause) = error.get_ref().and_then(|error| error.downcast_ref()) else { return error };

    tls_error(match cause {
        Error::InvalidCertificate(error) => {
            format!("{remote}'s certificate {}", describe_error(error, &credentials.ca_file))
        }
        Error::AlertReceived(alert) => match diagnose_own_certificate(*alert, credentials, remote, server_name) {
            Some(problem) => format!("{remote} rejected the certificate in {}, which {problem}", credentials.cert_file),
            None => format!("{remote} closed the connection {}", describe_alert(*alert)),
        },
        // A client presents no certificate if the node doesn't support any signature scheme that the client's key can
        // use.
        Error::NoCertificatesPresented => {
            format!(
                "{remote} presented no certificate. Either it has none, or it uses an unsupported key, such as P-521. \
                 {KEY_TYPES_HELP}"
            )
        }
        Error::PeerMisbehaved(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme) => {
            format!("{remote} uses an unsupported key, such as P-521. {KEY_TYPES_HELP}")
        }
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            format!("{remote} does not use TLS. Start it with certificates, or connect without them")
        }
        Error::InvalidMessage(InvalidMessage::InvalidServerName)
        | Error::PeerMisbehaved(PeerMisbehaved::ServerNameMustContainOneHostName) => format!(
            "{remote} sent an invalid server name (SNI), which must be a single host name without a port. If there is \
             a proxy, check its configuration"
        ),
        Error::PeerIncompatible(incompatibility) => format!("{remote} {}", describe_incompatibility(incompatibility)),
        error => error.to_string(),
    })
}

/// Works out what is wrong with this end's certificate, in words that continue "the certificate …". Returns `None` if
/// the alert isn't about the certificate.
fn diagnose_own_certificate(
    alert: AlertDescription,
    credentials: &Credentials,
    remote: &str,
    server_name: Option<&str>,
) -> Option<String> {
    let own_role = if remote == THE_CALLER { TlsRole::Server } else { TlsRole::Client };
    let own_defect = || credentials.defect(own_role);
    let unknown_ca_problem = || format!("is signed by an unknown CA. Check {remote}'s trusted CA file. {CHAIN_HELP}");

    Some(match alert {
        AlertDescription::CertificateExpired => credentials.date_problem().unwrap_or_else(|| {
            format!("has expired or is not valid yet according to {remote}'s clock. Check both clocks")
        }),
        AlertDescription::UnknownCA => unknown_ca_problem(),
        AlertDescription::DecryptError => own_defect().unwrap_or_else(unknown_ca_problem),
        // Go clients send this alert whatever the cause.
        AlertDescription::BadCertificate if remote == THE_CALLER => {
            let alt_names = describe_alt_names(&credentials.leaf.alt_names);
            let covers_server_name = server_name.is_some_and(|name| credentials.missing_name(name).is_none());
            if covers_server_name {
                let known_problem = credentials.date_problem().or_else(|| credentials.missing_usage(TlsRole::Server));
                known_problem.unwrap_or_else(|| {
                    format!(
                        "is either signed by a CA that {remote} does not trust, or not valid for the name that \
                         {remote} used: {alt_names}"
                    )
                })
            } else {
                format!("is not valid for the name that {remote} used: {alt_names}")
            }
        }
        AlertDescription::UnsupportedCertificate => WRONG_USAGE_MESSAGE.into(),
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            own_defect().unwrap_or_else(|| format!("failed one of its checks. See {remote}'s log for the cause"))
        }
        _ => return None,
    })
}

/// Describes an alert that isn't about the certificate, continuing the sentence "… closed the connection".
fn describe_alert(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::ProtocolVersion => "because it supports none of the TLS versions offered".into(),
        AlertDescription::HandshakeFailure => {
            format!(
                "because the two sides have no algorithm in common, which can happen with a P-521 key. {KEY_TYPES_HELP}"
            )
        }
        AlertDescription::CertificateRequired => "because it requires a certificate".into(),
        alert => format!("with TLS alert {}. See its log for the cause", u8::from(alert)),
    }
}

/// Describes why the two ends couldn't agree on the TLS parameters, continuing a sentence that starts with the other
/// end's name.
const fn describe_incompatibility(incompatibility: &PeerIncompatible) -> &'static str {
    match incompatibility {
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
