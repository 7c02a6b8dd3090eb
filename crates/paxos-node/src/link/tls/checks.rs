//! Verifies the own certificate as the other end of a connection will.
//!
//! A node cannot know all that its callers check: they may trust other authorities, and use other names. So new files
//! must pass each check that the files in use pass. A check that these fail does not seem to matter to the callers.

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
    /// Why these files must not replace `old`, for a node that shows them at these `ends` and is called by these `names`.
    pub(super) fn worse_than(&self, old: &Self, ends: &[End], names: &[String]) -> Option<String> {
        let lost = |check: &dyn Fn(&Self) -> Option<String>| check(self).filter(|_| check(old).is_none());
        let at_an_end =
            |check: fn(&Self, End) -> Option<String>| ends.iter().find_map(|end| lost(&|files| check(files, *end)));
        // Callers have their own copy of the authority, so an expired one in this file alone harms no connection.
        let is_new_pair = self.certified.cert != old.certified.cert;
        lost(&Self::untimely_without_authority)
            .or_else(|| lost(&Self::untimely).filter(|_| is_new_pair))
            .or_else(|| at_an_end(Self::lacks_usage))
            // rustls ignores this extension, but OpenSSL does not.
            .or_else(|| lost(&|files| files.own.lacks_key_usage.then(|| "lacks the keyUsage digitalSignature".into())))
            .or_else(|| at_an_end(Self::defect))
            .or_else(|| at_an_end(|files, end| Some(invalid(&files.verify(end).err()?, &files.ca_file))))
            .or_else(|| self.has_lost_its_issuer(old))
            .or_else(|| names.iter().find_map(|name| lost(&|files| files.lacks_name(name))))
    }

    /// The same for a client. Its file of authorities is for the nodes, and says nothing about its own certificate.
    pub(super) fn worse_for_a_client_than(&self, old: &Self) -> Option<String> {
        let why = |files: &Self| files.untimely_without_authority().or_else(|| files.lacks_usage(End::Client));
        why(self).filter(|_| why(old).is_none())
    }

    /// When the first certificate of the chain ends, which can be that of the authority.
    pub(super) fn expiry(&self) -> u64 {
        self.chain().first_to_end().end
    }

    /// Whether no verifier accepts the certificate any more.
    pub(super) fn has_expired(&self) -> bool {
        self.chain().shown().any(|certificate| certificate.end < now())
    }

    /// Why the chain is not valid at the time of this machine. rustls ignores the dates of an authority, but the clients
    /// of other programs do not.
    pub(super) fn untimely(&self) -> Option<String> {
        let chain = self.chain();
        chain.whole().find_map(|certificate| Some(self.because_of(chain, certificate, &untimely(certificate)?)))
    }

    /// Warns during the last tenth of the validity. Tools that renew certificates do so earlier.
    pub(super) fn ending(&self) -> Option<String> {
        let chain = self.chain();
        let first = chain.first_to_end();
        let is_near = first.end.saturating_sub(now()) < first.end.saturating_sub(first.begin) / 10;
        is_near.then(|| self.because_of(chain, first, &format!("expires at {}: renew it before", date(first.end))))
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

    fn untimely_without_authority(&self) -> Option<String> {
        let chain = self.chain();
        chain.shown().find_map(|certificate| Some(self.because_of(chain, certificate, &untimely(certificate)?)))
    }

    /// Finds two mistakes even if only the callers know the authority.
    fn has_lost_its_issuer(&self, old: &Self) -> Option<String> {
        let chain = Some(self.chain()).filter(|chain| !chain.is_trusted)?;
        let is_self_signed = |files: &Self| files.own.is_signed_by(&files.own);
        if is_self_signed(self) && !is_self_signed(old) {
            return Some("is self-signed, unlike the one in use: use one that an authority has signed".into());
        }
        let is_missing = |issuer: &Certificate| chain.authority.is_none() && chain.top().is_signed_by(issuer);
        let missing = old.chain().shown().skip(1).find(|issuer| is_missing(issuer))?;
        Some(format!("lacks the intermediate certificate{}. {CHAIN}", named(missing)))
    }

    /// Runs the verifier of a connection, at a time when the chain is valid.
    fn verify(&self, end: End) -> Result<(), CertificateError> {
        let chain = self.chain();
        let begin = chain.shown().map(|certificate| certificate.begin).max().unwrap_or_default();
        let time = UnixTime::since_unix_epoch(Duration::from_secs(begin));
        let others: Vec<_> = chain.intermediates.iter().map(|certificate| certificate.der.clone()).collect();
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
        let kind = if is_authority { "authority" } else { "intermediate certificate" };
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
