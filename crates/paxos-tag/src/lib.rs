//! Computes and verifies *authentication tags*, which prove that a frame (a unit of data on a connection) was sent by a
//! holder of the key and hasn't been modified. This crate is internal and can change in any release.
//!
//! Tags are computed with AES-128-GCM-SIV (RFC 8452). The payload is passed as associated data and the plaintext is
//! empty, so nothing is encrypted. The frame number serves as the nonce. `link/auth.rs` in `paxos-node` derives the
//! keys and compares this construction with the alternatives.
//!
//! This is a separate crate for performance reasons. The cipher library is generic, so its code is compiled as part of
//! whichever crate calls it. `cargo paxos` builds `paxos-node` without optimisation, and a short frame would take 20
//! times as long there. This crate isn't generic, and `cargo paxos` does optimise it.
//!
//! ```toml
//! [dependencies]
//! paxos-tag = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! let key = paxos_tag::TagKey::new([7; 16]);
//! let tag = key.tag(0, b"a vote");
//! assert!(key.is_valid(0, b"a vote", tag));
//! assert!(!key.is_valid(1, b"a vote", tag), "a frame cannot be repeated");
//! ```

#![no_std]

use aes_gcm_siv::{AeadInOut, Aes128GcmSiv, KeyInit, Nonce};

/// The key that authenticates the frames sent in one direction of one connection.
pub struct TagKey(Aes128GcmSiv);

impl TagKey {
    /// Creates a key from 16 secret bytes.
    #[must_use]
    pub fn new(key: [u8; 16]) -> Self {
        Self(Aes128GcmSiv::new(&key.into()))
    }

    /// Computes the authentication tag for the frame with this number and payload.
    ///
    /// # Panics
    ///
    /// If `payload` is longer than 64 GiB.
    #[must_use]
    pub fn tag(&self, frame_number: u64, payload: &[u8]) -> [u8; 16] {
        let empty_plaintext: &mut [u8] = &mut [];
        let tag = self.0.encrypt_inout_detached(&nonce(frame_number), payload, empty_plaintext.into());
        tag.expect("a frame is far shorter than 64 GiB").into()
    }

    /// Whether `tag` is the correct authentication tag for the frame with this number and payload. The comparison takes
    /// constant time.
    #[must_use]
    pub fn is_valid(&self, frame_number: u64, payload: &[u8], tag: [u8; 16]) -> bool {
        // There is nothing to decrypt, so decryption only verifies the tag.
        let empty_ciphertext: &mut [u8] = &mut [];
        self.0.decrypt_inout_detached(&nonce(frame_number), payload, empty_ciphertext.into(), &tag.into()).is_ok()
    }
}

/// Encodes a frame number as a 12-byte little-endian nonce.
fn nonce(frame_number: u64) -> Nonce {
    let mut nonce = Nonce::default();
    nonce[..8].copy_from_slice(&frame_number.to_le_bytes());
    nonce
}
