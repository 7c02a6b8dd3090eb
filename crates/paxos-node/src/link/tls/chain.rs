//! The chains from a certificate to an authority. Files often have spare certificates, such as an earlier issue of an
//! intermediate one. A verifier needs only one valid chain, so only the dates of the best chain count.

use std::{iter, sync::Arc};

use super::certificate::Certificate;

/// Each certificate is signed by the next one.
#[derive(Clone)]
pub(super) struct Chain {
    pub(super) own: Arc<Certificate>,
    pub(super) intermediates: Vec<Arc<Certificate>>,
    /// A trusted authority, or else a self-signed certificate in the own file. Clients can know one that the node does
    /// not.
    pub(super) authority: Option<Arc<Certificate>>,
    pub(super) is_trusted: bool,
}

impl Chain {
    /// All chains that begin with `own`, and at least one. `others` follow it in its file.
    pub(super) fn all(own: Arc<Certificate>, others: &[Arc<Certificate>], trusted: &[Arc<Certificate>]) -> Vec<Self> {
        let mut found = Vec::new();
        Self { own, intermediates: Vec::new(), authority: None, is_trusted: false }.extend(others, trusted, &mut found);
        found
    }

    /// The chain that is valid at `now` and lasts longest.
    pub(super) fn best(all: &[Self], now: u64) -> &Self {
        let rank = |chain: &&Self| {
            let is_valid = |certificate: &Certificate| certificate.is_valid_at(now);
            let validity = [chain.needed().all(is_valid), chain.shown().all(is_valid), chain.whole().all(is_valid)];
            (chain.is_trusted, validity, chain.end(), chain.whole().map(|certificate| certificate.end).min())
        };
        all.iter().max_by_key(rank).expect("every certificate has at least one chain")
    }

    /// The certificates without the authority.
    pub(super) fn shown(&self) -> impl Iterator<Item = &Certificate> {
        iter::once(&self.own).chain(&self.intermediates).map(Arc::as_ref)
    }

    /// The shown certificates that every verifier needs. Without a trusted authority, these are only the own one and
    /// its issuer: a client can trust any certificate above them, such as a root that the file has in a cross-signed
    /// form.
    pub(super) fn needed(&self) -> impl Iterator<Item = &Certificate> {
        self.shown().take(if self.is_trusted { usize::MAX } else { 2 })
    }

    /// The authority, if it is trusted or has issued the own certificate.
    pub(super) fn needed_authority(&self) -> Option<&Certificate> {
        self.authority.as_deref().filter(|_| self.is_trusted || self.intermediates.is_empty())
    }

    pub(super) fn whole(&self) -> impl Iterator<Item = &Certificate> {
        self.shown().chain(self.authority.as_deref())
    }

    /// When the first certificate ends that every verifier needs.
    pub(super) fn end(&self) -> u64 {
        self.needed().chain(self.needed_authority()).map(|certificate| certificate.end).min().unwrap_or(self.own.end)
    }

    /// The last certificate before the authority.
    pub(super) fn top(&self) -> &Certificate {
        self.intermediates.last().unwrap_or(&self.own)
    }

    fn extend(self, others: &[Arc<Certificate>], trusted: &[Arc<Certificate>], found: &mut Vec<Self>) {
        let before = found.len();
        let signs = |issuer: &&Arc<Certificate>| self.top().is_signed_by(issuer);
        let ended =
            |by: &Arc<Certificate>, is_trusted| Self { authority: Some(Arc::clone(by)), is_trusted, ..self.clone() };
        found.extend(trusted.iter().filter(signs).map(|authority| ended(authority, true)));
        for issuer in others.iter().filter(|other| self.shown().all(|used| used.der != other.der)).filter(signs) {
            if issuer.is_signed_by(issuer) {
                found.push(ended(issuer, false));
            } else if found.len() < MAX_CHAINS && self.intermediates.len() < MAX_INTERMEDIATES {
                let mut longer = self.clone();
                longer.intermediates.push(Arc::clone(issuer));
                longer.extend(others, trusted, found);
            }
        }
        if found.len() == before {
            found.push(self);
        }
    }
}

/// Certificates that sign each other could otherwise cause a very long search.
const MAX_CHAINS: usize = 64;
/// More than rustls accepts, so that it finds and names this mistake.
const MAX_INTERMEDIATES: usize = 8;
