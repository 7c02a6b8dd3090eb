//! Encrypts *frames*, the units of data on a connection, and computes and verifies their *authentication tags*. A tag
//! proves that a frame was sent by a holder of the key and hasn't been modified. This crate is internal and can change
//! in any release.
//!
//! The cipher is AES-128-GCM-SIV (RFC 8452), with the frame number as the nonce. `link/auth.rs` in `paxos-node`
//! derives the keys and compares this construction with the alternatives.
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
//! let mut frame = *b"a vote";
//! let tag = key.encrypt(0, &mut frame);
//! assert_ne!(&frame, b"a vote");
//! assert!(!key.decrypt(1, &mut frame.clone(), tag), "a frame cannot be repeated");
//! assert!(key.decrypt(0, &mut frame, tag) && &frame == b"a vote");
//! ```

#![no_std]

use aes_gcm_siv::{AeadInOut, Aes128GcmSiv, KeyInit, Nonce};

/// The key that protects the frames sent in one direction of one connection.
pub struct TagKey(Aes128GcmSiv);

impl TagKey {
    /// Creates a key from 16 secret bytes.
    #[must_use]
    pub fn new(key: [u8; 16]) -> Self {
        Self(Aes128GcmSiv::new(&key.into()))
    }

    /// Encrypts the payload of the frame with this number in place, and returns its authentication tag.
    ///
    /// # Panics
    ///
    /// If `payload` is longer than 64 GiB.
    #[must_use]
    pub fn encrypt(&self, frame_number: u64, payload: &mut [u8]) -> [u8; 16] {
        let tag = self.0.encrypt_inout_detached(&nonce(frame_number), &[], payload.into());
        tag.expect("a frame is far shorter than 64 GiB").into()
    }

    /// Decrypts the payload of the frame with this number in place, and returns whether `tag` is correct. If it isn't,
    /// the payload stays encrypted.
    #[must_use]
    pub fn decrypt(&self, frame_number: u64, payload: &mut [u8], tag: [u8; 16]) -> bool {
        self.0.decrypt_inout_detached(&nonce(frame_number), &[], payload.into(), &tag.into()).is_ok()
    }
}

/// Encodes a frame number as a 12-byte little-endian nonce.
fn nonce(frame_number: u64) -> Nonce {
    let mut nonce = Nonce::default();
    nonce[..8].copy_from_slice(&frame_number.to_le_bytes());
    nonce
}
