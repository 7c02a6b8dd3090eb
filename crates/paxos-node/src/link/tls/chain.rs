//! Builds the chains that lead from a certificate (the *leaf*) to a certificate authority (CA).
//!
//! Files often contain extra certificates, such as an older copy of an intermediate certificate. A verifier needs only
//! one valid chain, so only the dates of the best chain matter.

use std::{iter, sync::Arc};

use super::certificate::Certificate;

/// A sequence of certificates, each of which is signed by the next.
#[derive(Clone)]
pub(super) struct Chain {
    pub(super) leaf: Arc<Certificate>,
    pub(super) intermediates: Vec<Arc<Certificate>>,
    /// A trusted CA, or else a self-signed certificate from the leaf's own file. Clients may trust a CA that the node
    /// doesn't.
    pub(super) root: Option<Arc<Certificate>>,
    /// Whether `root` comes from the trusted CA file.
    pub(super) is_trusted: bool,
}

impl Chain {
    /// Returns all the chains that start at `leaf`, of which there is always at least one. `candidates` are the
    /// certificates that follow the leaf in its file.
    pub(super) fn build_all(
        leaf: Arc<Certificate>,
        candidates: &[Arc<Certificate>],
        trusted_cas: &[Arc<Certificate>],
    ) -> Vec<Self> {
        let mut chains = Vec::new();
        let leaf_only = Self { leaf, intermediates: Vec::new(), root: None, is_trusted: false };
        leaf_only.collect_completions(candidates, trusted_cas, &mut chains);
        chains
    }

    /// Picks the best chain, preferring one that is trusted, then one that is valid at `now`, then the one that expires
    /// last.
    pub(super) fn best(chains: &[Self], now: u64) -> &Self {
        let rank = |chain: &&Self| {
            let is_valid = |certificate: &Certificate| certificate.is_valid_at(now);
            let validity =
                [chain.required().all(is_valid), chain.presented().all(is_valid), chain.certificates().all(is_valid)];
            let earliest_expiry = chain.certificates().map(|certificate| certificate.not_after).min();

            // Tuples and arrays compare from left to right, so the earlier criteria take priority.
            (chain.is_trusted, validity, chain.expiry(), earliest_expiry)
        };
        chains.iter().max_by_key(rank).expect("every certificate has at least one chain")
    }

    /// Returns the certificates that this end has to present, which are all of them except the root.
    pub(super) fn presented(&self) -> impl Iterator<Item = &Certificate> {
        iter::once(&self.leaf).chain(&self.intermediates).map(Arc::as_ref)
    }

    /// Returns the presented certificates that every verifier needs.
    ///
    /// Without a trusted CA, these are only the leaf and its issuer, because a client might directly trust any
    /// certificate above them, such as a root that the file contains in cross-signed form.
    pub(super) fn required(&self) -> impl Iterator<Item = &Certificate> {
        self.presented().take(if self.is_trusted { usize::MAX } else { 2 })
    }

    /// Returns the root if every verifier needs it, which is the case if it is trusted or directly issued the leaf.
    pub(super) fn required_root(&self) -> Option<&Certificate> {
        self.root.as_deref().filter(|_| self.is_trusted || self.intermediates.is_empty())
    }

    /// Returns every certificate, from the leaf to the root.
    pub(super) fn certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.presented().chain(self.root.as_deref())
    }

    /// Returns the earliest expiry time among the certificates that every verifier needs.
    pub(super) fn expiry(&self) -> u64 {
        self.required()
            .chain(self.required_root())
            .map(|certificate| certificate.not_after)
            .min()
            .unwrap_or(self.leaf.not_after)
    }

    /// Returns the last certificate before the root.
    pub(super) fn last_presented(&self) -> &Certificate {
        self.intermediates.last().unwrap_or(&self.leaf)
    }

    /// Extends this partial chain in every possible way with a depth-first search, and adds the results to `chains`. If
    /// it can't be extended, the chain itself is added.
    fn collect_completions(
        self,
        candidates: &[Arc<Certificate>],
        trusted_cas: &[Arc<Certificate>],
        chains: &mut Vec<Self>,
    ) {
        let len_before = chains.len();
        let is_next_issuer = |issuer: &&Arc<Certificate>| self.last_presented().is_signed_by(issuer);
        let completed_with =
            |root: &Arc<Certificate>, is_trusted| Self { root: Some(Arc::clone(root)), is_trusted, ..self.clone() };

        // A trusted CA completes the chain.
        chains.extend(trusted_cas.iter().filter(is_next_issuer).map(|root| completed_with(root, true)));

        // A self-signed candidate completes the chain too. Any other issuer becomes an intermediate certificate.
        let unused_candidates =
            candidates.iter().filter(|candidate| self.presented().all(|used| used.der != candidate.der));
        for issuer in unused_candidates.filter(is_next_issuer) {
            if issuer.is_signed_by(issuer) {
                chains.push(completed_with(issuer, false));
            } else if chains.len() < MAX_CHAINS && self.intermediates.len() < MAX_INTERMEDIATES {
                let mut extended = self.clone();
                extended.intermediates.push(Arc::clone(issuer));
                extended.collect_completions(candidates, trusted_cas, chains);
            }
        }

        if chains.len() == len_before {
            chains.push(self);
        }
    }
}

/// The number of chains after which the search stops descending. It could otherwise take very long if certificates sign
/// each other.
const MAX_CHAINS: usize = 64;
/// The maximum number of intermediate certificates in a chain. This is more than rustls accepts, so that rustls is the
/// one to detect and report a chain that is too long.
const MAX_INTERMEDIATES: usize = 8;
