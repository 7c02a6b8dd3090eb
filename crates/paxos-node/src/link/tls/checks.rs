//! Verifies the own certificate as the other end of a connection will.
//!
//! A node cannot know all that its callers check: they may trust other authorities, and use other names. So new files
//! may have the same fault as the files in use, such as a missing name. But no fault of the files in use excuses
//! another fault, and their dates excuse nothing.

use std::{ptr, time::Duration};

use tokio_rustls::rustls::{
    CertificateError, Error,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{ServerName, UnixTime},
    server::ParsedCertificate,
};

use super::{
    certificate::{Certificate, algorithms, date},
    chain::Chain,
    files::Files,
    words::{CHAIN, early, expired, invalid, is_of_unknown_authority, lacks_name},
};

/// The end of a connection at which a certificate is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Server,
    Client,
}

/// Each `Option<String>` says what is wrong, and continues a sentence that begins with "the certificate".
impl Files {
    /// Why these files must not replace `old`, for a node that shows them at these `ends` and is called by these
    /// `names`.
    pub(super) fn worse_than(&self, old: &Self, ends: &[End], names: &[String]) -> Option<String> {
        let lost = |check: &dyn Fn(&Self) -> Option<String>| check(self).filter(|_| check(old).is_none());
        self.newly_untimely(old)
            .or_else(|| ends.iter().find_map(|end| lost(&|files| files.lacks_usage(*end))))
            // rustls ignores this extension, but OpenSSL does not.
            .or_else(|| lost(&|files| files.own.lacks_key_usage.then(|| "lacks the keyUsage digitalSignature".into())))
            .or_else(|| {
                ends.iter().find_map(|end| self.defect(*end).filter(|why| old.defect(*end).as_ref() != Some(why)))
            })
            .or_else(|| ends.iter().find_map(|end| self.has_lost_its_authority(old, *end)))
            .or_else(|| self.has_lost_its_issuer(old))
            .or_else(|| names.iter().find_map(|name| lost(&|files| files.lacks_name(name))))
    }

    /// The same for a client. Its file of authorities is for the nodes, and says nothing about its own certificate.
    pub(super) fn worse_for_a_client_than(&self, old: &Self) -> Option<String> {
        let lost_usage = || self.lacks_usage(End::Client).filter(|_| old.lacks_usage(End::Client).is_none());
        self.first_untimely(self.chain().needed().filter(|it| self.is_new(it, old))).or_else(lost_usage)
    }

    /// What some callers may miss in these files, although they can replace `old`.
    pub(super) fn doubt(&self, old: &Self) -> Option<String> {
        if let Some(dropped) = self.dropped_issuer(old) {
            return Some(format!(
                "is no longer followed by the intermediate certificate{}. {ONLY_SOME}",
                named(dropped)
            ));
        }
        let chain = self.chain();
        let is_alone = chain.whole().count() == 1 && !old.chain().intermediates.is_empty();
        is_alone
            .then(|| format!("is not followed by its issuer's certificate, although the previous one was. {ONLY_SOME}"))
    }

    /// When the first certificate ends that every caller needs. The others cause only a [warning](Self::ending).
    pub(super) fn expiry(&self) -> u64 {
        self.chain().end()
    }

    /// Why the chain is not valid at the time of this machine. rustls ignores the dates of an authority, but the
    /// clients of other programs do not.
    pub(super) fn untimely(&self) -> Option<String> {
        self.untimely_for_all().or_else(|| Some(format!("{}. {ONLY_SOME}", self.first_untimely(self.chain().whole())?)))
    }

    /// The same for the certificates that every caller needs.
    pub(super) fn untimely_for_all(&self) -> Option<String> {
        let chain = self.chain();
        self.first_untimely(chain.needed().chain(chain.needed_authority()))
    }

    /// Warns during the last tenth of the validity. Tools that renew certificates do so earlier.
    pub(super) fn ending(&self) -> Option<String> {
        let chain = self.chain();
        let first = chain.whole().filter(|it| now() <= it.end).min_by_key(|it| it.end)?;
        let is_near = first.end.saturating_sub(now()) < first.end.saturating_sub(first.begin) / 10;
        is_near.then(|| self.because_of(chain, first, &format!("expires at {}. Renew it before then", date(first.end))))
    }

    pub(super) fn lacks_usage(&self, end: End) -> Option<String> {
        let (lacks, usage) = match end {
            End::Server => (self.own.lacks_server_auth, "serverAuth"),
            End::Client => (self.own.lacks_client_auth, "clientAuth"),
        };
        lacks.then(|| format!("lacks the extendedKeyUsage {usage}"))
    }

    /// Why rustls refuses the certificate at any time, even if it trusts its authority.
    pub(super) fn defect(&self, end: End) -> Option<String> {
        let error = self.verify(end).err().filter(|error| !is_of_unknown_authority(error))?;
        Some(invalid(&error, &self.ca_file))
    }

    pub(super) fn lacks_name(&self, name: &str) -> Option<String> {
        let parsed = ParsedCertificate::try_from(&self.own.der).ok().zip(ServerName::try_from(name).ok());
        let has_name = parsed.is_some_and(|(own, name)| verify_server_name(&own, &name).is_ok());
        (!has_name).then(|| lacks_name(name, &self.own.hosts))
    }

    /// Why a needed certificate that these files bring is not valid now.
    fn newly_untimely(&self, old: &Self) -> Option<String> {
        let chain = self.chain();
        // Callers have their own copy of the authority, so an expired one in this file alone harms no connection.
        let authority = chain.needed_authority().filter(|_| self.is_new_pair(old));
        let shown = chain.needed().filter(|certificate| self.is_new(certificate, old));
        self.first_untimely(shown.chain(authority))
    }

    fn first_untimely<'a>(&self, mut certificates: impl Iterator<Item = &'a Certificate>) -> Option<String> {
        certificates.find_map(|certificate| Some(self.because_of(self.chain(), certificate, &untimely(certificate)?)))
    }

    /// Whether a shown certificate must be checked. If only the file of authorities has changed, those in use need not.
    fn is_new(&self, certificate: &Certificate, old: &Self) -> bool {
        self.is_new_pair(old) || !old.uses(certificate)
    }

    fn is_new_pair(&self, old: &Self) -> bool {
        self.certified.cert != old.certified.cert
    }

    fn uses(&self, certificate: &Certificate) -> bool {
        self.chain().whole().any(|used| used.der == certificate.der)
    }

    fn has_lost_its_authority(&self, old: &Self, end: End) -> Option<String> {
        let error = self.verify(end).err()?;
        let is_lost = old.verify(end).is_ok() || old.chain().is_trusted && !self.chain().is_trusted;
        is_lost.then(|| invalid(&error, &self.ca_file))
    }

    /// Finds two mistakes even if only the callers know the authority.
    fn has_lost_its_issuer(&self, old: &Self) -> Option<String> {
        let chain = Some(self.chain()).filter(|chain| !chain.is_trusted)?;
        let is_self_signed = |files: &Self| files.own.is_signed_by(&files.own);
        if is_self_signed(self) && !is_self_signed(old) {
            return Some("is self-signed, unlike the one in use. Use a certificate that is signed by a CA".into());
        }
        let missing = self.dropped_issuer(old).filter(|_| chain.intermediates.is_empty())?;
        Some(format!("lacks the intermediate certificate{}. {CHAIN}", named(missing)))
    }

    /// The intermediate certificate of `old` that would continue this chain, if it reaches no authority.
    fn dropped_issuer<'a>(&self, old: &'a Self) -> Option<&'a Certificate> {
        let chain = Some(self.chain()).filter(|chain| chain.authority.is_none())?;
        old.chain().shown().skip(1).find(|issuer| chain.top().is_signed_by(issuer))
    }

    /// Runs the verifier of a connection, at a time when the chain is valid.
    fn verify(&self, end: End) -> Result<(), CertificateError> {
        let chain = self.chain();
        let begin = chain.needed().map(|certificate| certificate.begin).max().unwrap_or_default();
        let time = UnixTime::since_unix_epoch(Duration::from_secs(begin));
        let others: Vec<_> = chain.needed().skip(1).map(|certificate| certificate.der.clone()).collect();
        let verified = match (end, self.verifier_of_callers()) {
            (End::Client, Some(verifier)) => verifier.verify_client_cert(&self.own.der, &others, time).map(drop),
            (End::Client, None) => Err(CertificateError::UnknownIssuer.into()),
            (End::Server, _) => ParsedCertificate::try_from(&self.own.der).and_then(|own| {
                verify_server_cert_signed_by_trust_anchor(&own, &self.roots, &others, time, algorithms())
            }),
        };
        verified.map_err(|error| match error {
            Error::InvalidCertificate(error) => error,
            _ => CertificateError::BadEncoding,
        })
    }

    fn chain(&self) -> &Chain {
        Chain::best(&self.chains, now())
    }

    /// `why` is about a certificate of the chain. Names this one, unless it is the own one.
    fn because_of(&self, chain: &Chain, certificate: &Certificate, why: &str) -> String {
        let is_authority = chain.authority.as_deref().is_some_and(|authority| ptr::eq(authority, certificate));
        let file = if is_authority && chain.is_trusted { &self.ca_file } else { &self.cert_file };
        let kind = if is_authority { "CA" } else { "intermediate certificate" };
        if certificate.der == self.own.der {
            why.into()
        } else {
            format!("depends on the {kind}{} in {file}, which {why}", named(certificate))
        }
    }
}

fn untimely(certificate: &Certificate) -> Option<String> {
    let (now, Certificate { begin, end, .. }) = (now(), certificate);
    (*end < now).then(|| expired(*end)).or_else(|| (now < *begin).then(|| early(*begin)))
}

/// The common name after a space, if there is one.
fn named(certificate: &Certificate) -> String {
    certificate.common_name.as_ref().map(|name| format!(" {name:?}")).unwrap_or_default()
}

fn now() -> u64 {
    UnixTime::now().as_secs()
}

const ONLY_SOME: &str = "This only affects callers that need that certificate to complete the chain to their CA";
