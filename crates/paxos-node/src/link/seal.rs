//! The authentication of a connection: a handshake proves that both ends have the key, and each frame has a tag.
//!
//! Each end sends a nonce with 24 random bytes. The *transcript* is everything that was sent before the first proof:
//! the whole hello of the caller (version, cluster, caller, expected node, membership, protocol, nonce and fields), and
//! the ID, the nonce and the fields of the node. From the transcript and the [`Key`] of the cluster, both ends derive
//! the same secret. From this secret they derive all proofs and keys, each with its own label:
//!
//! ```text
//! secret              = HMAC(key, transcript)
//! proof of a side     = HMAC(secret, "paxos proof caller" or "paxos proof node")
//! proof of admission  = HMAC(secret, "paxos admission node" │ 0, or 1 │ the reason of a refusal)
//! key of a direction  = the first 16 bytes of HMAC(secret, "paxos gcm-siv caller" or "paxos gcm-siv node")
//! tag of frame n      = AES-GCM-SIV(key of the direction, nonce n, no plaintext, the payload as associated data)
//! ```
//!
//! - The nonces are new for each connection, so all keys are new too. Data of an earlier connection cannot be replayed.
//! - The proofs of the two sides differ. So an attacker cannot send a proof back to its sender and pretend to have the
//!   key.
//! - Both ends count the frame number n and never send it. So the tag is invalid if a frame is missing, repeated or
//!   moved, or if it comes from the other direction.
//! - If an attacker changes a hello or its answer on the way, the transcripts of the two ends differ, and the proofs
//!   are invalid.
//!
//! # Two kinds of tags
//!
//! Versions up to 90241f6b know only tags of HMAC-SHA256:
//!
//! ```text
//! key of a direction  = HMAC(secret, "paxos frames caller" or "paxos frames node")
//! tag of frame n      = the first 16 bytes of HMAC(key of the direction, n as u64 LE │ payload)
//! ```
//!
//! Each end offers AES-GCM-SIV by beginning its nonce with [`OFFER`], and both use it if both have offered it. The
//! nonces are in the transcript, so an attacker cannot remove an offer. A field of the hello would not be enough: any
//! program can make a client try again in version 7, which has no fields. TLS 1.3 marks its nonce for the same reason
//! (RFC 8446, §4.1.3).
//!
//! The table shows the time for a tag in µs, on an x86 processor with AVX2. All libraries are pure Rust.
//!
//! | bytes in the frame | 100 | 300 | 4 Ki | 64 Ki |
//! |---|--:|--:|--:|--:|
//! | AES-128-GCM-SIV | 0.4 | 0.4 | 1.1 | 13 |
//! | HMAC-SHA256, with instructions for SHA-256 | 0.2 | 0.3 | 2.7 | 42 |
//! | HMAC-SHA256, without them | 1.0 | 2.1 | 16 | 306 |
//! | AES-256-GMAC | 0.2 | 0.3 | 2.1 | 32 |
//! | ChaCha20-Poly1305 | 1.8 | 1.8 | 2.7 | 16 |
//! | keyed BLAKE3 | 0.2 | 0.4 | 2.4 | 18 |
//!
//! Long frames decide, because a busy node fills its frames, and a short frame costs far more for its system calls.
//! AES-GCM-SIV needs instructions for AES and for carry-less multiplication, which servers with x86 and with ARM have.
//! On x86, its library uses the latter only together with AVX.
//! The library of BLAKE3 needs C to be quick on ARM, and its build for x86 always looks for a C compiler.

use std::io;

use hmac::{Hmac, Mac};
use paxos_tag::TagKey;
use sha2::Sha256;

use super::{
    error::ReadError,
    key::{Key, LENGTH, random},
};

/// The proof that a side has the key.
pub(crate) type Proof = [u8; LENGTH];

/// Bytes that are used only once, and that cannot be guessed.
pub(crate) type Nonce = [u8; LENGTH];

/// A new nonce for this end. It offers tags of AES-GCM-SIV.
pub(crate) fn nonce() -> io::Result<Nonce> {
    let mut nonce = random()?;
    nonce[..OFFER.len()].copy_from_slice(OFFER);
    Ok(nonce)
}

/// A side of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// The side that has opened the connection: a peer or a client.
    Caller,
    /// The side that has accepted the connection.
    Node,
}

impl Side {
    const fn other(self) -> Self {
        match self {
            Self::Caller => Self::Node,
            Self::Node => Self::Caller,
        }
    }

    /// The name of this side in the labels of proofs and keys.
    const fn name(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Node => "node",
        }
    }
}

/// The secret of two ends that have the same key and the same transcript.
pub(crate) struct Secret(Hmac<Sha256>);

impl Secret {
    /// Derives the secret from a transcript in two pieces.
    pub(crate) fn new(key: &Key, transcript: [&[u8]; 2]) -> Self {
        let mut mac = key.mac();
        for piece in transcript {
            mac.update(&(piece.len() as u64).to_le_bytes()); // so that no byte can move from one piece to the next
            mac.update(piece);
        }
        Self(Hmac::new_from_slice(&mac.finalize().into_bytes()).expect("HMAC takes a key of any length"))
    }

    /// The proof that `side` has the key.
    pub(crate) fn proof(&self, side: Side) -> Proof {
        self.derive("paxos proof", side).finalize().into_bytes().into()
    }

    /// Whether `proof` proves that `side` has the key. The comparison takes constant time.
    pub(crate) fn proves(&self, side: Side, proof: &Proof) -> bool {
        self.derive("paxos proof", side).verify_slice(proof).is_ok()
    }

    /// The proof that `admission` is the answer of the node.
    pub(crate) fn admission_proof(&self, admission: &Result<(), String>) -> Proof {
        self.of_admission(admission).finalize().into_bytes().into()
    }

    /// Whether `proof` proves that `admission` is the answer of the node. The comparison takes constant time.
    pub(crate) fn proves_admission(&self, admission: &Result<(), String>, proof: &Proof) -> bool {
        self.of_admission(admission).verify_slice(proof).is_ok()
    }

    /// The two seals of the side `own`: for the frames that it sends, and for those that it receives.
    /// This end always makes the offer, so the nonce of the `other` end decides on the kind of their tags.
    pub(crate) fn seals(&self, own: Side, other: &Nonce) -> (Seal, Seal) {
        let seal = |side: Side| {
            let key = |purpose| -> [u8; LENGTH] { self.derive(purpose, side).finalize().into_bytes().into() };
            let tags = if other.starts_with(OFFER) {
                let key = *key("paxos gcm-siv").first_chunk().expect("a derived key is 32 bytes long");
                Tags::GcmSiv(Box::new(TagKey::new(key)))
            } else {
                let key = key("paxos frames");
                Tags::Hmac(Box::new(Hmac::new_from_slice(&key).expect("HMAC takes a key of any length")))
            };
            Seal { tags: Some(tags), next: 0 }
        };
        (seal(own), seal(own.other()))
    }

    fn of_admission(&self, admission: &Result<(), String>) -> Hmac<Sha256> {
        let mac = self.derive("paxos admission", Side::Node);
        match admission {
            Ok(()) => mac.chain_update([0]),
            Err(reason) => mac.chain_update([1]).chain_update(reason),
        }
    }

    fn derive(&self, purpose: &str, side: Side) -> Hmac<Sha256> {
        self.0.clone().chain_update(format!("{purpose} {}", side.name()))
    }
}

/// Computes the tags of all frames in one direction of a connection.
pub(crate) struct Seal {
    /// `None` on a connection without a key. Its frames have no tags.
    tags: Option<Tags>,
    /// The number of the next frame.
    next: u64,
}

impl Seal {
    /// The seal of a connection without a key.
    pub(crate) const fn none() -> Self {
        Self { tags: None, next: 0 }
    }

    /// Adds the tag of the payload to `frame`. The payload begins at `start`.
    pub(crate) fn close(&mut self, frame: &mut Vec<u8>, start: usize) {
        if let Some((tags, number)) = self.numbered() {
            let tag = tags.tag(number, &frame[start..]);
            frame.extend_from_slice(&tag);
        }
    }

    /// Checks the tag of a frame, and returns the payload without it.
    pub(crate) fn open<'a>(&mut self, payload: &'a [u8]) -> Result<&'a [u8], ReadError> {
        let Some((tags, number)) = self.numbered() else {
            return Ok(payload);
        };
        match payload.split_last_chunk() {
            Some((payload, tag)) if tags.is_valid(number, payload, *tag) => Ok(payload),
            _ => Err(ReadError::Wrong("a frame has an invalid authentication tag".into())),
        }
    }

    fn numbered(&mut self) -> Option<(&Tags, u64)> {
        let numbered = (self.tags.as_ref()?, self.next);
        self.next += 1;
        Some(numbered)
    }
}

/// The kind of the tags, with the key of a direction.
enum Tags {
    GcmSiv(Box<TagKey>),
    /// The other end has an earlier version.
    Hmac(Box<Hmac<Sha256>>),
}

impl Tags {
    fn tag(&self, number: u64, payload: &[u8]) -> [u8; TAG] {
        match self {
            Self::GcmSiv(key) => key.tag(number, payload),
            Self::Hmac(key) => {
                *hmac(key, number, payload).finalize().into_bytes().first_chunk().expect("an HMAC is longer than a tag")
            }
        }
    }

    /// The comparison takes constant time.
    fn is_valid(&self, number: u64, payload: &[u8], tag: [u8; TAG]) -> bool {
        match self {
            Self::GcmSiv(key) => key.is_valid(number, payload, tag),
            Self::Hmac(key) => hmac(key, number, payload).verify_truncated_left(&tag).is_ok(),
        }
    }
}

fn hmac(key: &Hmac<Sha256>, number: u64, payload: &[u8]) -> Hmac<Sha256> {
    key.clone().chain_update(number.to_le_bytes()).chain_update(payload)
}

/// The length of a tag in bytes. No attacker can guess 128 bits.
pub(crate) const TAG: usize = 16;
/// The first bytes of a nonce that offers AES-GCM-SIV. The nonce of an earlier version is all random, so it begins like
/// this in one of 2⁶⁴ handshakes. That connection fails at its first frame, and the caller connects again.
pub(super) const OFFER: &[u8; 8] = b"GCM-SIV1";

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(key: u8, hello: &str) -> Secret {
        Secret::new(&Key::from_bytes([key; LENGTH]), [hello.as_bytes(), b"node"])
    }

    fn closed(seal: &mut Seal, payload: &[u8]) -> Vec<u8> {
        let mut frame = payload.to_vec();
        seal.close(&mut frame, 0);
        frame
    }

    #[test]
    fn a_proof_is_valid_for_one_key_one_transcript_and_one_side() {
        let proof = secret(1, "hello").proof(Side::Caller);
        assert!(secret(1, "hello").proves(Side::Caller, &proof));
        assert!(!secret(2, "hello").proves(Side::Caller, &proof));
        assert!(!secret(1, "hallo").proves(Side::Caller, &proof));
        assert!(!secret(1, "hello").proves(Side::Node, &proof), "it cannot be sent back");
        let moved = Secret::new(&Key::from_bytes([1; LENGTH]), [b"hellon", b"ode"]);
        assert!(!moved.proves(Side::Caller, &proof));
    }

    /// The nonces of another end of this version, and of an earlier one.
    fn others() -> [Nonce; 2] {
        [nonce().unwrap(), [7; LENGTH]]
    }

    #[test]
    fn frames_are_accepted_once_in_order_and_in_their_direction() {
        for other in others() {
            let seals = |hello, side| secret(1, hello).seals(side, &other);
            let (mut outgoing, _) = seals("hello", Side::Caller);
            let (mut of_node, mut incoming) = seals("hello", Side::Node);
            let (first, second) = (closed(&mut outgoing, b"one"), closed(&mut outgoing, b"two"));
            assert_eq!(incoming.open(&first).unwrap(), b"one");
            assert!(incoming.open(&first).is_err(), "replayed");
            assert!(seals("hello", Side::Node).1.open(&second).is_err(), "the first was left out");
            let returned = closed(&mut of_node, b"one");
            assert!(seals("hello", Side::Node).1.open(&returned).is_err(), "of the other direction");
            assert!(seals("another connection", Side::Node).1.open(&first).is_err(), "of another connection");
        }
    }

    #[test]
    fn a_changed_byte_is_refused_wherever_it_is() {
        for other in others() {
            let seals = |side| secret(1, "hello").seals(side, &other);
            let frame = closed(&mut seals(Side::Caller).0, b"a vote");
            for at in 0..frame.len() {
                let mut changed = frame.clone();
                changed[at] ^= 1;
                assert!(seals(Side::Node).1.open(&changed).is_err(), "byte {at}");
                assert!(seals(Side::Node).1.open(&frame[..at]).is_err(), "cut at {at}");
            }
            assert_eq!(seals(Side::Node).1.open(&frame).unwrap(), b"a vote");
        }
    }

    /// Other versions expect these bytes. They were computed from the formulas above, with the functions of OpenSSL.
    #[test]
    fn the_tags_of_both_kinds_never_change() {
        let tags = [*b"GCM-SIV1 and 24 bytes of a nonce", [7; LENGTH]].map(|other| {
            let (mut outgoing, _) = secret(1, "hello").seals(Side::Caller, &other);
            [(); 2].map(|()| u128::from_be_bytes(*closed(&mut outgoing, b"a vote").last_chunk().unwrap()))
        });
        assert_eq!(tags[0], [0x58f6ea540a04a91795814f555a1b5e23, 0x4c7b50faa299ce6b2f984b256f2f4cef]);
        assert_eq!(tags[1], [0x123fe62d74f7a9de39d255b2a08140fe, 0x5fb45fa173af9f71ddcbbc409d29e804]);
    }
}
