//! Verifies this end's own certificate in the way that the other end of a connection will, to warn about problems and
//! to reject a bad renewal. A *regression* is a problem that renewed files have and the files in use don't.
//!
//! A node can't know everything that its callers (the peers and clients that connect to it) check, since they may trust
//! other CAs and use other names. New files are therefore allowed to have the same problem as the files in use, such as
//! a missing name. However, a problem in the old files never excuses a different problem in the new ones, and invalid
//! dates in the old files excuse nothing.

use std::{ptr, time::Duration};

use tokio_rustls::rustls::{
    CertificateError, Error,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{ServerName, UnixTime},
    server::ParsedCertificate,
};

use super::{
    certificate::{Certificate, format_time, signature_algorithms},
    chain::Chain,
    credentials::Credentials,
    problems::{
        CHAIN_HELP, describe_error, describe_expired, describe_missing_name, describe_not_yet_valid,
        is_unknown_ca_error,
    },
};

/// The role in which a certificate is presented during a TLS handshake.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TlsRole {
    Server,
    Client,
}

/// Every `Option<String>` that these methods return describes a problem, and continues a sentence that starts with "the
/// certificate".
impl Credentials {
    /// Returns the reason why these credentials must not replace `old` on a node that presents them in the given
    /// `roles` and is reached by the given `names`.
    pub(super) fn regression_from(&self, old: &Self, roles: &[TlsRole], names: &[String]) -> Option<String> {
        // Reports the problem that `check` finds, unless `old` fails the same check.
        let new_problem = |check: &dyn Fn(&Self) -> Option<String>| check(self).filter(|_| check(old).is_none());
        let lost_usage = |role: &TlsRole| new_problem(&|credentials| credentials.missing_usage(*role));
        let lost_name = |name: &String| new_problem(&|credentials| credentials.missing_name(name));
        let new_defect =
            |role: &TlsRole| self.defect(*role).filter(|defect| old.defect(*role).as_ref() != Some(defect));
        // rustls ignores this extension, but OpenSSL does not.
        let missing_digital_signature = |credentials: &Self| {
            credentials.leaf.lacks_digital_signature.then(|| "lacks the keyUsage digitalSignature".into())
        };

        self.new_date_problem(old)
            .or_else(|| roles.iter().find_map(lost_usage))
            .or_else(|| new_problem(&missing_digital_signature))
            .or_else(|| roles.iter().find_map(new_defect))
            .or_else(|| roles.iter().find_map(|role| self.lost_trust(old, *role)))
            .or_else(|| self.lost_issuer(old))
            .or_else(|| names.iter().find_map(lost_name))
    }

    /// Like [`regression_from`](Self::regression_from), for a client. A client's CA file is for verifying nodes, so it
    /// says nothing about the client's own certificate.
    pub(super) fn client_regression_from(&self, old: &Self) -> Option<String> {
        let lost_usage =
            || self.missing_usage(TlsRole::Client).filter(|_| old.missing_usage(TlsRole::Client).is_none());
        let certificates_to_check =
            self.best_chain().required().filter(|certificate| self.needs_check(certificate, old));
        self.first_date_problem(certificates_to_check).or_else(lost_usage)
    }

    /// Returns a warning if these credentials omit an issuer's certificate that `old` included. This affects only some
    /// callers, so it doesn't prevent the renewal.
    pub(super) fn renewal_warning(&self, old: &Self) -> Option<String> {
        if let Some(missing_issuer) = self.dropped_issuer(old) {
            return Some(format!(
                "is no longer followed by the intermediate certificate{}. {LIMITED_IMPACT_NOTE}",
                quoted_name(missing_issuer)
            ));
        }

        let chain = self.best_chain();
        let has_lost_all_issuers = chain.certificates().count() == 1 && !old.best_chain().intermediates.is_empty();
        has_lost_all_issuers.then(|| {
            format!("is not followed by its issuer's certificate, although the previous one was. {LIMITED_IMPACT_NOTE}")
        })
    }

    /// Returns the earliest expiry time among the certificates that every caller needs. The other certificates only
    /// cause a [warning](Self::expiry_warning).
    pub(super) fn expiry(&self) -> u64 {
        self.best_chain().expiry()
    }

    /// Reports a certificate in the chain that is expired or not yet valid according to this machine's clock. rustls
    /// ignores a CA's dates, but third-party clients don't.
    pub(super) fn date_problem(&self) -> Option<String> {
        self.required_date_problem().or_else(|| {
            let problem = self.first_date_problem(self.best_chain().certificates())?;
            Some(format!("{problem}. {LIMITED_IMPACT_NOTE}"))
        })
    }

    /// Like [`date_problem`](Self::date_problem), but considers only the certificates that every caller needs.
    pub(super) fn required_date_problem(&self) -> Option<String> {
        let chain = self.best_chain();
        self.first_date_problem(chain.required().chain(chain.required_root()))
    }

    /// Warns if the next certificate to expire is in the last tenth of its validity period. Automatic renewal tools act
    /// earlier than that.
    pub(super) fn expiry_warning(&self) -> Option<String> {
        let chain = self.best_chain();
        let unexpired = chain.certificates().filter(|certificate| certificate.not_after >= now());
        let next_to_expire = unexpired.min_by_key(|certificate| certificate.not_after)?;

        let remaining_seconds = next_to_expire.not_after.saturating_sub(now());
        let validity_seconds = next_to_expire.not_after.saturating_sub(next_to_expire.not_before);
        if remaining_seconds >= validity_seconds / 10 {
            return None;
        }

        let problem = format!("expires at {}. Renew it before then", format_time(next_to_expire.not_after));
        Some(self.attribute_problem(chain, next_to_expire, &problem))
    }

    /// Reports an `extendedKeyUsage` that doesn't permit `role`.
    pub(super) fn missing_usage(&self, role: TlsRole) -> Option<String> {
        let (is_missing, usage) = match role {
            TlsRole::Server => (self.leaf.lacks_server_auth, "serverAuth"),
            TlsRole::Client => (self.leaf.lacks_client_auth, "clientAuth"),
        };
        is_missing.then(|| format!("lacks the extendedKeyUsage {usage}"))
    }

    /// Reports a problem that would make rustls reject the certificate regardless of the time, even if it trusted the
    /// CA.
    pub(super) fn defect(&self, role: TlsRole) -> Option<String> {
        let error = self.verify(role).err().filter(|error| !is_unknown_ca_error(error))?;
        Some(describe_error(&error, &self.ca_file))
    }

    /// Reports that the certificate isn't valid for `name`.
    pub(super) fn missing_name(&self, name: &str) -> Option<String> {
        let parsed = ParsedCertificate::try_from(&self.leaf.der).ok().zip(ServerName::try_from(name).ok());
        let has_name = parsed.is_some_and(|(leaf, name)| verify_server_name(&leaf, &name).is_ok());
        (!has_name).then(|| describe_missing_name(name, &self.leaf.alt_names))
    }

    /// Reports a required certificate that these credentials introduce and that isn't currently valid.
    fn new_date_problem(&self, old: &Self) -> Option<String> {
        let chain = self.best_chain();
        // Callers have their own copy of the CA, so an expired CA doesn't break any connection if only the CA file has
        // changed.
        let root = chain.required_root().filter(|_| self.has_new_certificate_file(old));
        let presented = chain.required().filter(|certificate| self.needs_check(certificate, old));
        self.first_date_problem(presented.chain(root))
    }

    /// Reports the first of `certificates` that is expired or not yet valid.
    fn first_date_problem<'a>(&self, mut certificates: impl Iterator<Item = &'a Certificate>) -> Option<String> {
        certificates.find_map(|certificate| {
            let chain = self.best_chain();
            Some(self.attribute_problem(chain, certificate, &check_dates(certificate)?))
        })
    }

    /// Whether a presented certificate must be checked. If only the CA file has changed, the certificates that are
    /// already in use are exempt.
    fn needs_check(&self, certificate: &Certificate, old: &Self) -> bool {
        self.has_new_certificate_file(old) || !old.chain_contains(certificate)
    }

    fn has_new_certificate_file(&self, old: &Self) -> bool {
        self.certified_key.cert != old.certified_key.cert
    }

    fn chain_contains(&self, certificate: &Certificate) -> bool {
        self.best_chain().certificates().any(|used| used.der == certificate.der)
    }

    /// Reports that the certificate fails verification, although `old` passed it or led to a trusted CA that this one
    /// doesn't.
    fn lost_trust(&self, old: &Self, role: TlsRole) -> Option<String> {
        let error = self.verify(role).err()?;
        let is_lost = old.verify(role).is_ok() || (old.best_chain().is_trusted && !self.best_chain().is_trusted);
        is_lost.then(|| describe_error(&error, &self.ca_file))
    }

    /// Reports a certificate that is newly self-signed or has lost its intermediate certificate. Both can be detected
    /// even if only the callers know the CA.
    fn lost_issuer(&self, old: &Self) -> Option<String> {
        let chain = self.best_chain();
        if chain.is_trusted {
            return None;
        }

        let is_self_signed = |credentials: &Self| credentials.leaf.is_signed_by(&credentials.leaf);
        if is_self_signed(self) && !is_self_signed(old) {
            return Some("is self-signed, unlike the one in use. Use a certificate that is signed by a CA".into());
        }

        let missing_issuer = self.dropped_issuer(old).filter(|_| chain.intermediates.is_empty())?;
        Some(format!("lacks the intermediate certificate{}. {CHAIN_HELP}", quoted_name(missing_issuer)))
    }

    /// If this chain doesn't reach a CA, returns the intermediate certificate from `old` that would continue it.
    fn dropped_issuer<'a>(&self, old: &'a Self) -> Option<&'a Certificate> {
        let chain = self.best_chain();
        if chain.root.is_some() {
            return None;
        }
        old.best_chain().presented().skip(1).find(|issuer| chain.last_presented().is_signed_by(issuer))
    }

    /// Runs the same verifier that a connection would use. It runs at the time when the chain becomes valid, so that
    /// the current date doesn't affect the result.
    fn verify(&self, role: TlsRole) -> Result<(), CertificateError> {
        let chain = self.best_chain();
        let valid_from = chain.required().map(|certificate| certificate.not_before).max().unwrap_or_default();
        let time = UnixTime::since_unix_epoch(Duration::from_secs(valid_from));
        let intermediates: Vec<_> = chain.required().skip(1).map(|certificate| certificate.der.clone()).collect();

        let result = match (role, self.client_cert_verifier()) {
            (TlsRole::Client, Some(verifier)) => {
                verifier.verify_client_cert(&self.leaf.der, &intermediates, time).map(drop)
            }
            (TlsRole::Client, None) => Err(CertificateError::UnknownIssuer.into()),
            (TlsRole::Server, _) => ParsedCertificate::try_from(&self.leaf.der).and_then(|leaf| {
                verify_server_cert_signed_by_trust_anchor(
                    &leaf,
                    &self.roots,
                    &intermediates,
                    time,
                    signature_algorithms(),
                )
            }),
        };

        result.map_err(|error| match error {
            Error::InvalidCertificate(error) => error,
            _ => CertificateError::BadEncoding,
        })
    }

    fn best_chain(&self) -> &Chain {
        Chain::best(&self.chains, now())
    }

    /// Rephrases a `problem` of some certificate in the chain as a problem of the leaf, naming the certificate at fault
    /// unless it is the leaf itself.
    fn attribute_problem(&self, chain: &Chain, certificate: &Certificate, problem: &str) -> String {
        let is_root = chain.root.as_deref().is_some_and(|root| ptr::eq(root, certificate));
        let file = if is_root && chain.is_trusted { &self.ca_file } else { &self.cert_file };
        let kind = if is_root { "CA" } else { "intermediate certificate" };

        if certificate.der == self.leaf.der {
            problem.into()
        } else {
            format!("depends on the {kind}{} in {file}, which {problem}", quoted_name(certificate))
        }
    }
}

/// Reports that a certificate is expired or not yet valid.
fn check_dates(certificate: &Certificate) -> Option<String> {
    let now = now();
    if now > certificate.not_after {
        Some(describe_expired(certificate.not_after))
    } else if now < certificate.not_before {
        Some(describe_not_yet_valid(certificate.not_before))
    } else {
        None
    }
}

/// Returns the quoted common name with a leading space, or an empty string if there is no common name.
fn quoted_name(certificate: &Certificate) -> String {
    certificate.common_name.as_ref().map(|name| format!(" {name:?}")).unwrap_or_default()
}

/// Returns the current time in seconds since the Unix epoch.
fn now() -> u64 {
    UnixTime::now().as_secs()
}

/// Follows the description of a problem that doesn't affect every caller.
const LIMITED_IMPACT_NOTE: &str =
    "This only affects callers that need that certificate to complete the chain to their CA";
