//! The authentication of a connection: a handshake proves that both ends have the key, and each frame has a tag.
//!
//! Each end sends a random nonce of 32 bytes. The *transcript* is everything that was sent before the first proof: the
//! whole hello of the caller (version, cluster, caller, expected node, membership, protocol, nonce and fields), and the
//! ID, the nonce and the fields of the node. From the transcript and the [`Key`] of the cluster, both ends derive the
//! same secret. From this secret they derive all proofs and keys, each with its own label:
//!
//! ```text
//! secret              = HMAC(key, transcript)
//! proof of a side     = HMAC(secret, "paxos proof caller" or "paxos proof node")
//! proof of admission  = HMAC(secret, "paxos admission node" │ 0, or 1 │ the reason of a refusal)
//! key of a direction  = HMAC(secret, "paxos frames caller" or "paxos frames node")
//! tag of frame n      = the first 16 bytes of HMAC(key of the direction, n as u64 LE │ payload)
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
//! HMAC-SHA256 is a standard with a security proof, and it exists in pure Rust. For short frames, which are the most
//! common ones, it is also faster than the keyed mode of BLAKE3 (also pure Rust). The table shows the time per frame on
//! a machine with SHA and AVX-512 instructions:
//!
//! | frame | HMAC-SHA256 | BLAKE3 |
//! |---|---|---|
//! | 300 bytes | 0.25 µs | 0.38 µs |
//! | 4 KiB | 2.4 µs | 4.9 µs |
//! | 64 KiB | 36 µs | 22 µs |

use hmac::{Hmac, Mac};
use sha2::Sha256;

use super::{
    error::ReadError,
    key::{Key, LENGTH},
};

/// The proof that a side has the key.
pub(crate) type Proof = [u8; LENGTH];

/// Random bytes that are used only once.
pub(crate) type Nonce = [u8; LENGTH];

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
    pub(crate) fn seals(&self, own: Side) -> (Seal, Seal) {
        let seal = |side: Side| {
            let key = self.derive("paxos frames", side).finalize().into_bytes();
            Seal { mac: Some(Hmac::new_from_slice(&key).expect("HMAC takes a key of any length")), next: 0 }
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
    mac: Option<Hmac<Sha256>>,
    /// The number of the next frame.
    next: u64,
}

impl Seal {
    /// The seal of a connection without a key.
    pub(crate) const fn none() -> Self {
        Self { mac: None, next: 0 }
    }

    /// Adds the tag of the payload to `frame`. The payload begins at `start`.
    pub(crate) fn close(&mut self, frame: &mut Vec<u8>, start: usize) {
        if let Some(mac) = self.numbered() {
            let tag = mac.chain_update(&frame[start..]).finalize().into_bytes();
            frame.extend_from_slice(&tag[..TAG]);
        }
    }

    /// Checks the tag of a frame, and returns the payload without it.
    pub(crate) fn open<'a>(&mut self, payload: &'a [u8]) -> Result<&'a [u8], ReadError> {
        let Some(mac) = self.numbered() else {
            return Ok(payload);
        };
        let forged = || ReadError::Wrong("a frame has an invalid authentication tag".into());
        let (payload, tag) = payload.split_at_checked(payload.len().wrapping_sub(TAG)).ok_or_else(forged)?;
        mac.chain_update(payload).verify_truncated_left(tag).map_err(|_| forged())?;
        Ok(payload)
    }

    fn numbered(&mut self) -> Option<Hmac<Sha256>> {
        let mac = self.mac.clone()?.chain_update(self.next.to_le_bytes());
        self.next += 1;
        Some(mac)
    }
}

/// The length of a tag in bytes. No attacker can guess 128 bits.
pub(crate) const TAG: usize = 16;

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

    #[test]
    fn frames_are_accepted_once_in_order_and_in_their_direction() {
        let (mut outgoing, _) = secret(1, "hello").seals(Side::Caller);
        let (mut of_node, mut incoming) = secret(1, "hello").seals(Side::Node);
        let (first, second) = (closed(&mut outgoing, b"one"), closed(&mut outgoing, b"two"));
        assert_eq!(incoming.open(&first).unwrap(), b"one");
        assert!(incoming.open(&first).is_err(), "replayed");
        let (_, mut incoming) = secret(1, "hello").seals(Side::Node);
        assert!(incoming.open(&second).is_err(), "the first was left out");
        let (_, mut incoming) = secret(1, "hello").seals(Side::Node);
        assert!(incoming.open(&closed(&mut of_node, b"one")).is_err(), "of the other direction");
        let (_, mut incoming) = secret(1, "another connection").seals(Side::Node);
        assert!(incoming.open(&first).is_err(), "of another connection");
    }

    #[test]
    fn a_changed_byte_is_refused_wherever_it_is() {
        let (mut outgoing, _) = secret(1, "hello").seals(Side::Caller);
        let frame = closed(&mut outgoing, b"a vote");
        for at in 0..frame.len() {
            let mut changed = frame.clone();
            changed[at] ^= 1;
            assert!(secret(1, "hello").seals(Side::Node).1.open(&changed).is_err(), "byte {at}");
            assert!(secret(1, "hello").seals(Side::Node).1.open(&frame[..at]).is_err(), "cut at {at}");
        }
        assert_eq!(secret(1, "hello").seals(Side::Node).1.open(&frame).unwrap(), b"a vote");
    }
}
