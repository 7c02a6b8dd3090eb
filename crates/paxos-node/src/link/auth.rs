//! Connection authentication and encryption. The handshake proves that both ends hold the cluster key, and every later
//! frame is encrypted and carries an authentication tag. The two ends are the *caller*, which opened the connection,
//! and the *node*, which accepted it.
//!
//! Each end sends a nonce that contains 16 random bytes. The *transcript* is everything sent before the first proof:
//! the caller's entire `Hello` (version, cluster, caller, expected node, membership, protocol, nonce and fields), and
//! the node's ID, nonce and fields. Both ends derive the same secret from the transcript and the cluster's [`Key`].
//! They then derive all proofs and keys from that secret, using a different label for each:
//!
//! ```text
//! secret              = HMAC(key, transcript)
//! proof of a side     = HMAC(secret, "paxos proof caller" or "paxos proof node")
//! proof of admission  = HMAC(secret, "paxos admission node" │ 0, or 1 │ the reason for the rejection)
//! key of a direction  = the first 16 bytes of HMAC(secret, "paxos encryption caller" or "paxos encryption node")
//! frame n and its tag = AES-GCM-SIV(key of the direction, nonce n, the payload, no associated data)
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
//! The handshake and the lengths of the frames aren't hidden. There is no forward secrecy either: whoever obtains the
//! cluster key can decrypt a connection that they have recorded from its start.
//!
//! # The cipher
//!
//! Each nonce starts with [`ENCRYPTION_OFFER`]. Releases up to 0.12.2 don't send that prefix and can't encrypt, so both
//! ends reject a nonce without it. There is no fallback that an attacker could provoke.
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

use hmac::{Hmac, KeyInit as _, Mac};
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

/// Generates a fresh nonce that offers encryption.
pub(crate) fn new_nonce() -> io::Result<Nonce> {
    let mut nonce = random_bytes()?;
    nonce[..ENCRYPTION_OFFER.len()].copy_from_slice(ENCRYPTION_OFFER);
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
    pub(crate) fn authenticators(&self, own_side: Side) -> (Authenticator, Authenticator) {
        let authenticator_for_sender = |side: Side| {
            let derived_key: [u8; KEY_BYTES] =
                self.labelled_mac("paxos encryption", side).finalize().into_bytes().into();
            let key = TagKey::new(*derived_key.first_chunk().expect("a derived key is 32 bytes long"));
            Authenticator { key: Some(Box::new(key)), next_frame_number: 0 }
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

/// Seals or opens the frames in one direction of a connection.
pub(crate) struct Authenticator {
    /// `None` on a connection without a key, whose frames have no tags.
    key: Option<Box<TagKey>>,
    next_frame_number: u64,
}

impl Authenticator {
    /// Returns an authenticator for a connection without a key. It leaves the frames unchanged.
    pub(crate) const fn disabled() -> Self {
        Self { key: None, next_frame_number: 0 }
    }

    /// Encrypts the payload that runs from `payload_start` to the end of `frame`, and appends its tag.
    pub(crate) fn seal(&mut self, frame: &mut Vec<u8>, payload_start: usize) {
        if let Some((key, frame_number)) = self.next_frame() {
            let tag = key.encrypt(frame_number, &mut frame[payload_start..]);
            frame.extend_from_slice(&tag);
        }
    }

    /// Verifies a frame's tag and returns the decrypted payload without the tag.
    pub(crate) fn open<'a>(&mut self, payload: &'a mut [u8]) -> Result<&'a [u8], ReadError> {
        let Some((key, frame_number)) = self.next_frame() else {
            return Ok(payload);
        };

        if let Some((payload, tag)) = payload.split_last_chunk_mut()
            && key.decrypt(frame_number, payload, *tag)
        {
            return Ok(payload);
        }
        Err(ReadError::Protocol("a frame has an invalid authentication tag".into()))
    }

    /// Counts a frame and returns the key and the frame's number, or `None` if the connection has no key.
    fn next_frame(&mut self) -> Option<(&TagKey, u64)> {
        let key = self.key.as_deref()?;
        let frame_number = self.next_frame_number;
        self.next_frame_number += 1;
        Some((key, frame_number))
    }
}

/// The length of an authentication tag. 128 bits are too many for an attacker to guess.
pub(crate) const TAG_BYTES: usize = 16;
/// The start of every nonce. Releases 0.13.0 to 0.16.0 stop encrypting if the other end doesn't send it.
pub(super) const ENCRYPTION_OFFER: &[u8; 16] = b"GCM-SIV1ENCRYPT1";

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(key_byte: u8, hello: &str) -> Secret {
        Secret::new(&Key::from_bytes([key_byte; KEY_BYTES]), [hello.as_bytes(), b"node"])
    }

    fn sealed(authenticator: &mut Authenticator, payload: &[u8]) -> Vec<u8> {
        let mut frame = payload.to_vec();
        authenticator.seal(&mut frame, 0);
        frame
    }

    fn open(authenticator: &mut Authenticator, frame: &[u8]) -> Result<Vec<u8>, ReadError> {
        authenticator.open(&mut frame.to_vec()).map(<[u8]>::to_vec)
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

    #[test]
    fn frames_are_accepted_once_in_order_and_in_their_direction() {
        let authenticators = |hello, side| secret(1, hello).authenticators(side);
        let new_verifier = |hello| {
            let (_, verifier) = authenticators(hello, Side::Node);
            verifier
        };
        let (mut outgoing, _) = authenticators("hello", Side::Caller);
        let (mut node_outgoing, mut incoming) = authenticators("hello", Side::Node);
        let first = sealed(&mut outgoing, b"one");
        let second = sealed(&mut outgoing, b"two");

        assert_eq!(open(&mut incoming, &first).unwrap(), b"one");
        assert!(open(&mut incoming, &first).is_err(), "replayed");

        assert!(open(&mut new_verifier("hello"), &second).is_err(), "the first was left out");
        let reflected = sealed(&mut node_outgoing, b"one");
        assert!(open(&mut new_verifier("hello"), &reflected).is_err(), "of the other direction");
        assert!(open(&mut new_verifier("another connection"), &first).is_err(), "of another connection");
    }

    #[test]
    fn a_corrupted_or_truncated_frame_is_rejected() {
        let authenticators = |side| secret(1, "hello").authenticators(side);
        let new_verifier = || {
            let (_, verifier) = authenticators(Side::Node);
            verifier
        };
        let (mut outgoing, _) = authenticators(Side::Caller);
        let frame = sealed(&mut outgoing, b"a vote");

        for offset in 0..frame.len() {
            let mut corrupted = frame.clone();
            corrupted[offset] ^= 1;
            assert!(open(&mut new_verifier(), &corrupted).is_err(), "byte {offset}");
            assert!(open(&mut new_verifier(), &frame[..offset]).is_err(), "cut at {offset}");
        }

        assert_eq!(open(&mut new_verifier(), &frame).unwrap(), b"a vote");
    }

    /// Other versions expect these exact bytes. They were computed with OpenSSL from the formulas in the module
    /// documentation.
    #[test]
    fn both_ends_produce_the_expected_ciphertext() {
        let (mut outgoing, _) = secret(1, "hello").authenticators(Side::Caller);
        let frames = [(); 2].map(|()| hex::encode(sealed(&mut outgoing, b"a vote")));

        assert_eq!(
            frames,
            ["25eb4d3437d6f71ced100d50097757acabdf932be4f4", "83a5fae5bc77a80d2c702f4dee014bb172eec2eba094"]
        );
    }
}
