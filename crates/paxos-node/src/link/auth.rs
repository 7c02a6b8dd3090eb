//! Connection authentication. The handshake proves that both ends hold the cluster key, and every later frame carries
//! an authentication tag. The two ends are the *caller*, which opened the connection, and the *node*, which accepted
//! it.
//!
//! Each end sends a nonce that contains 24 random bytes. The *transcript* is everything sent before the first proof:
//! the caller's entire `Hello` (version, cluster, caller, expected node, membership, protocol, nonce and fields), and
//! the node's ID, nonce and fields. Both ends derive the same secret from the transcript and the cluster's [`Key`].
//! They then derive all proofs and keys from that secret, using a different label for each:
//!
//! ```text
//! secret              = HMAC(key, transcript)
//! proof of a side     = HMAC(secret, "paxos proof caller" or "paxos proof node")
//! proof of admission  = HMAC(secret, "paxos admission node" │ 0, or 1 │ the reason for the rejection)
//! key of a direction  = the first 16 bytes of HMAC(secret, "paxos gcm-siv caller" or "paxos gcm-siv node")
//! tag of frame n      = AES-GCM-SIV(key of the direction, nonce n, no plaintext, the payload as associated data)
//! ```
//!
//! - Every connection has fresh nonces and therefore fresh keys, so data from an earlier connection can't be replayed.
//! - The two sides' proofs differ, so an attacker can't pretend to hold the key by reflecting a proof back to its
//!   sender.
//! - Both ends count the frames, and the frame number n is never sent. A tag is therefore invalid if a frame is
//!   dropped, duplicated or reordered, or if it comes from the opposite direction.
//! - If an attacker modifies the `Hello` or its reply in transit, the two ends have different transcripts and the
//!   proofs are invalid.
//!
//! # Negotiating the tag algorithm
//!
//! Versions up to commit 90241f6b support only HMAC-SHA256 tags:
//!
//! ```text
//! key of a direction  = HMAC(secret, "paxos frames caller" or "paxos frames node")
//! tag of frame n      = the first 16 bytes of HMAC(key of the direction, n as u64 LE │ payload)
//! ```
//!
//! An end offers AES-GCM-SIV by starting its nonce with [`GCM_SIV_OFFER`], and the algorithm is used if both ends offer
//! it. Because the nonces are part of the transcript, an attacker can't remove an offer. A field in the `Hello`
//! wouldn't be enough, because anyone can make a client retry with version 7, which has no fields. TLS 1.3 marks its
//! nonce for the same reason (RFC 8446, §4.1.3).
//!
//! The table shows the time to compute a tag, in µs, on an x86 CPU with AVX2. All the libraries are pure Rust.
//!
//! | bytes in the frame | 100 | 300 | 4 Ki | 64 Ki |
//! |---|--:|--:|--:|--:|
//! | AES-128-GCM-SIV | 0.4 | 0.4 | 1.1 | 13 |
//! | HMAC-SHA256, with SHA-256 instructions | 0.2 | 0.3 | 2.7 | 42 |
//! | HMAC-SHA256, without them | 1.0 | 2.1 | 16 | 306 |
//! | AES-256-GMAC | 0.2 | 0.3 | 2.1 | 32 |
//! | ChaCha20-Poly1305 | 1.8 | 1.8 | 2.7 | 16 |
//! | keyed BLAKE3 | 0.2 | 0.4 | 2.4 | 18 |
//!
//! Large frames matter most, because a busy node fills its frames and the cost of a small frame is dominated by its
//! system calls. AES-GCM-SIV needs CPU instructions for AES and carry-less multiplication, which both x86 and ARM
//! servers have. On x86, its library uses carry-less multiplication only if AVX is also available. The BLAKE3 library
//! needs C code to be fast on ARM, and its x86 build always looks for a C compiler.

use std::io;

use hmac::{Hmac, Mac};
use paxos_tag::TagKey;
use sha2::Sha256;

use super::{
    error::ReadError,
    key::{KEY_BYTES, Key, random_bytes},
};

/// Proves that one side of a connection holds the cluster key.
pub(crate) type Proof = [u8; KEY_BYTES];

/// Unpredictable bytes that are used for only one handshake.
pub(crate) type Nonce = [u8; KEY_BYTES];

/// Generates a fresh nonce that offers AES-GCM-SIV.
pub(crate) fn new_nonce() -> io::Result<Nonce> {
    let mut nonce = random_bytes()?;
    nonce[..GCM_SIV_OFFER.len()].copy_from_slice(GCM_SIV_OFFER);
    Ok(nonce)
}

/// One of the two sides of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// The peer or client that opened the connection.
    Caller,
    /// The node that accepted the connection.
    Node,
}

impl Side {
    const fn opposite(self) -> Self {
        match self {
            Self::Caller => Self::Node,
            Self::Node => Self::Caller,
        }
    }

    /// Returns this side's name as it appears in the labels for deriving proofs and keys.
    const fn name(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Node => "node",
        }
    }
}

/// A per-connection secret. Two ends derive the same one if they have the same cluster key and the same transcript.
pub(crate) struct Secret(Hmac<Sha256>);

impl Secret {
    /// Derives the secret from the two parts of the transcript: the caller's and the node's.
    pub(crate) fn new(key: &Key, transcript: [&[u8]; 2]) -> Self {
        let mut mac = key.mac();
        for part in transcript {
            mac.update(&(part.len() as u64).to_le_bytes()); // the length prefix keeps the boundary unambiguous
            mac.update(part);
        }
        Self(Hmac::new_from_slice(&mac.finalize().into_bytes()).expect("HMAC takes a key of any length"))
    }

    /// Computes the proof that `side` holds the key.
    pub(crate) fn proof(&self, side: Side) -> Proof {
        self.labelled_mac("paxos proof", side).finalize().into_bytes().into()
    }

    /// Whether `proof` shows that `side` holds the key. The comparison takes constant time.
    pub(crate) fn is_valid_proof(&self, side: Side, proof: &Proof) -> bool {
        self.labelled_mac("paxos proof", side).verify_slice(proof).is_ok()
    }

    /// Computes the proof that `admission`, the decision to admit or reject the caller, came from the node.
    pub(crate) fn admission_proof(&self, admission: &Result<(), String>) -> Proof {
        self.admission_mac(admission).finalize().into_bytes().into()
    }

    /// Whether `proof` shows that `admission` came from the node. The comparison takes constant time.
    pub(crate) fn is_valid_admission_proof(&self, admission: &Result<(), String>, proof: &Proof) -> bool {
        self.admission_mac(admission).verify_slice(proof).is_ok()
    }

    /// Returns the authenticators for the outgoing and the incoming frames of `own_side`, in that order.
    ///
    /// This end always offers AES-GCM-SIV, so the other end's nonce determines the algorithm.
    pub(crate) fn authenticators(&self, own_side: Side, remote_nonce: &Nonce) -> (Authenticator, Authenticator) {
        let authenticator_for_sender = |side: Side| {
            let derive_key =
                |purpose| -> [u8; KEY_BYTES] { self.labelled_mac(purpose, side).finalize().into_bytes().into() };
            let algorithm = if remote_nonce.starts_with(GCM_SIV_OFFER) {
                let key = *derive_key("paxos gcm-siv").first_chunk().expect("a derived key is 32 bytes long");
                TagAlgorithm::GcmSiv(Box::new(TagKey::new(key)))
            } else {
                let key = derive_key("paxos frames");
                TagAlgorithm::Hmac(Box::new(Hmac::new_from_slice(&key).expect("HMAC takes a key of any length")))
            };
            Authenticator { algorithm: Some(algorithm), next_frame_number: 0 }
        };

        (authenticator_for_sender(own_side), authenticator_for_sender(own_side.opposite()))
    }

    /// Returns an HMAC that has been fed the admission: a 0 for success, or a 1 followed by the reason for a rejection.
    fn admission_mac(&self, admission: &Result<(), String>) -> Hmac<Sha256> {
        let mac = self.labelled_mac("paxos admission", Side::Node);
        match admission {
            Ok(()) => mac.chain_update([0]),
            Err(reason) => mac.chain_update([1]).chain_update(reason),
        }
    }

    /// Returns an HMAC that is keyed with the secret and has been fed the label for `purpose` and `side`.
    fn labelled_mac(&self, purpose: &str, side: Side) -> Hmac<Sha256> {
        self.0.clone().chain_update(format!("{purpose} {}", side.name()))
    }
}

/// Computes or verifies the authentication tags of the frames in one direction of a connection.
pub(crate) struct Authenticator {
    /// `None` on a connection without a key, whose frames have no tags.
    algorithm: Option<TagAlgorithm>,
    next_frame_number: u64,
}

impl Authenticator {
    /// Returns an authenticator for a connection without a key. It neither adds nor checks tags.
    pub(crate) const fn disabled() -> Self {
        Self { algorithm: None, next_frame_number: 0 }
    }

    /// Appends the tag for the payload that runs from `payload_start` to the end of `frame`.
    pub(crate) fn append_tag(&mut self, frame: &mut Vec<u8>, payload_start: usize) {
        if let Some((algorithm, frame_number)) = self.next_frame() {
            let tag = algorithm.tag(frame_number, &frame[payload_start..]);
            frame.extend_from_slice(&tag);
        }
    }

    /// Verifies a frame's tag and returns the payload without the tag.
    pub(crate) fn verify<'a>(&mut self, payload: &'a [u8]) -> Result<&'a [u8], ReadError> {
        let Some((algorithm, frame_number)) = self.next_frame() else {
            return Ok(payload);
        };
        match payload.split_last_chunk() {
            Some((payload, tag)) if algorithm.is_valid(frame_number, payload, *tag) => Ok(payload),
            _ => Err(ReadError::Protocol("a frame has an invalid authentication tag".into())),
        }
    }

    /// Counts a frame and returns the algorithm and the frame's number, or `None` if the connection has no key.
    fn next_frame(&mut self) -> Option<(&TagAlgorithm, u64)> {
        let algorithm = self.algorithm.as_ref()?;
        let frame_number = self.next_frame_number;
        self.next_frame_number += 1;
        Some((algorithm, frame_number))
    }
}

/// The algorithm for authentication tags, together with the key for one direction.
enum TagAlgorithm {
    GcmSiv(Box<TagKey>),
    /// Used when the other end runs an older version.
    Hmac(Box<Hmac<Sha256>>),
}

impl TagAlgorithm {
    /// Computes a frame's tag. An HMAC is truncated to [`TAG_BYTES`].
    fn tag(&self, frame_number: u64, payload: &[u8]) -> [u8; TAG_BYTES] {
        match self {
            Self::GcmSiv(key) => key.tag(frame_number, payload),
            Self::Hmac(key) => {
                let hmac = frame_hmac(key, frame_number, payload).finalize().into_bytes();
                *hmac.first_chunk().expect("an HMAC is longer than a tag")
            }
        }
    }

    /// Whether `tag` is correct for the given frame. The comparison takes constant time.
    fn is_valid(&self, frame_number: u64, payload: &[u8], tag: [u8; TAG_BYTES]) -> bool {
        match self {
            Self::GcmSiv(key) => key.is_valid(frame_number, payload, tag),
            Self::Hmac(key) => frame_hmac(key, frame_number, payload).verify_truncated_left(&tag).is_ok(),
        }
    }
}

fn frame_hmac(key: &Hmac<Sha256>, frame_number: u64, payload: &[u8]) -> Hmac<Sha256> {
    key.clone().chain_update(frame_number.to_le_bytes()).chain_update(payload)
}

/// The length of an authentication tag. 128 bits are too many for an attacker to guess.
pub(crate) const TAG_BYTES: usize = 16;
/// The prefix of a nonce that offers AES-GCM-SIV. Older versions use fully random nonces, which start with this prefix
/// by chance in one of 2⁶⁴ handshakes. Such a connection fails on its first frame, and the caller reconnects.
pub(super) const GCM_SIV_OFFER: &[u8; 8] = b"GCM-SIV1";

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(key_byte: u8, hello: &str) -> Secret {
        Secret::new(&Key::from_bytes([key_byte; KEY_BYTES]), [hello.as_bytes(), b"node"])
    }

    fn with_tag(authenticator: &mut Authenticator, payload: &[u8]) -> Vec<u8> {
        let mut frame = payload.to_vec();
        authenticator.append_tag(&mut frame, 0);
        frame
    }

    #[test]
    fn a_proof_is_valid_for_one_key_one_transcript_and_one_side() {
        let proof = secret(1, "hello").proof(Side::Caller);

        assert!(secret(1, "hello").is_valid_proof(Side::Caller, &proof));
        assert!(!secret(2, "hello").is_valid_proof(Side::Caller, &proof));
        assert!(!secret(1, "hallo").is_valid_proof(Side::Caller, &proof));
        assert!(!secret(1, "hello").is_valid_proof(Side::Node, &proof), "it cannot be sent back");

        let shifted_boundary = Secret::new(&Key::from_bytes([1; KEY_BYTES]), [b"hellon", b"ode"]);
        assert!(!shifted_boundary.is_valid_proof(Side::Caller, &proof));
    }

    /// Returns a nonce from the current version and one from an older version, which select the two algorithms.
    fn remote_nonces() -> [Nonce; 2] {
        [new_nonce().unwrap(), [7; KEY_BYTES]]
    }

    #[test]
    fn frames_are_accepted_once_in_order_and_in_their_direction() {
        for remote_nonce in remote_nonces() {
            let authenticators = |hello, side| secret(1, hello).authenticators(side, &remote_nonce);
            let new_verifier = |hello| {
                let (_, verifier) = authenticators(hello, Side::Node);
                verifier
            };
            let (mut outgoing, _) = authenticators("hello", Side::Caller);
            let (mut node_outgoing, mut incoming) = authenticators("hello", Side::Node);
            let first = with_tag(&mut outgoing, b"one");
            let second = with_tag(&mut outgoing, b"two");

            assert_eq!(incoming.verify(&first).unwrap(), b"one");
            assert!(incoming.verify(&first).is_err(), "replayed");

            assert!(new_verifier("hello").verify(&second).is_err(), "the first was left out");
            let reflected = with_tag(&mut node_outgoing, b"one");
            assert!(new_verifier("hello").verify(&reflected).is_err(), "of the other direction");
            assert!(new_verifier("another connection").verify(&first).is_err(), "of another connection");
        }
    }

    #[test]
    fn a_corrupted_or_truncated_frame_is_rejected() {
        for remote_nonce in remote_nonces() {
            let authenticators = |side| secret(1, "hello").authenticators(side, &remote_nonce);
            let new_verifier = || {
                let (_, verifier) = authenticators(Side::Node);
                verifier
            };
            let (mut outgoing, _) = authenticators(Side::Caller);
            let frame = with_tag(&mut outgoing, b"a vote");

            for offset in 0..frame.len() {
                let mut corrupted = frame.clone();
                corrupted[offset] ^= 1;
                assert!(new_verifier().verify(&corrupted).is_err(), "byte {offset}");
                assert!(new_verifier().verify(&frame[..offset]).is_err(), "cut at {offset}");
            }

            assert_eq!(new_verifier().verify(&frame).unwrap(), b"a vote");
        }
    }

    /// Other versions expect these exact tags. They were computed with OpenSSL from the formulas in the module
    /// documentation.
    #[test]
    fn both_algorithms_produce_the_expected_tags() {
        let [gcm_siv_tags, hmac_tags] = [*b"GCM-SIV1 and 24 bytes of a nonce", [7; KEY_BYTES]].map(|remote_nonce| {
            let (mut outgoing, _) = secret(1, "hello").authenticators(Side::Caller, &remote_nonce);
            [(); 2].map(|()| u128::from_be_bytes(*with_tag(&mut outgoing, b"a vote").last_chunk().unwrap()))
        });

        assert_eq!(gcm_siv_tags, [0x58f6ea540a04a91795814f555a1b5e23, 0x4c7b50faa299ce6b2f984b256f2f4cef]);
        assert_eq!(hmac_tags, [0x123fe62d74f7a9de39d255b2a08140fe, 0x5fb45fa173af9f71ddcbbc409d29e804]);
    }
}
