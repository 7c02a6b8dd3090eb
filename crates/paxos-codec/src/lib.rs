//! Serialises and deserialises values, and splits byte streams into frames.
//!
//! A *payload* usually holds one value, such as a message for a peer or a record for the log. Use [`encode`] to create
//! one and [`decode`] to read it. Numbers are stored little-endian at their natural width. A length takes 8 bytes, and
//! an enum's variant tag takes 4. A payload doesn't record its type or a version, so both ends must use the same `T`.
//! Payloads are limited to 1 MiB. For larger values, such as the application state in a snapshot, use [`encode_long`]
//! and [`decode_long`].
//!
//! This is the only crate that uses [bincode](https://docs.rs/bincode/2.0.1), which is no longer maintained. To replace
//! it, you only need to change `payload.rs`.
//!
//! A *frame* carries a payload over a byte stream, such as a TCP connection. A stream doesn't preserve the boundaries
//! between values and can end at any point, so each frame starts with a header:
//!
//! ```text
//!  0        3  4         8             12              16
//! ┌──────────┬──┬─────────┬─────────────┬───────────────┬──────────────────────────┐
//! │ "PXS"    │ 1│ length  │ CRC of the  │ CRC of the    │ payload: `length` bytes, │
//! │          │  │ u32 LE  │ payload     │ 12 bytes left │ at most MAX_PAYLOAD      │
//! └──────────┴──┴─────────┴─────────────┴───────────────┴──────────────────────────┘
//!              └ version
//! ```
//!
//! The header's last field is a checksum of the preceding 12 bytes, which lets the receiver detect a corrupt length
//! immediately. Without it, the receiver could wait for a megabyte that never arrives.
//!
//! - [`encode_frame`] writes a frame that holds one value.
//! - [`close_frame`] writes a frame with other contents, such as several values, which the receiver reads with
//!   [`decode_first`].
//! - [`Frames`] splits a stream into payloads. It doesn't read from the socket itself, so you pass it the bytes as they
//!   arrive.
//!
//! ```toml
//! [dependencies]
//! paxos-codec = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_codec::{Frames, decode, encode_frame};
//!
//! let mut stream = Vec::new();
//! encode_frame("prepare", &mut stream).unwrap();
//! encode_frame("accept", &mut stream).unwrap();
//!
//! let (mut frames, mut heard) = (Frames::new(), Vec::<String>::new());
//! for chunk in stream.chunks(10) {
//!     let mut unread = chunk;
//!     while let Some(payload) = frames.pull(&mut unread).unwrap() {
//!         heard.push(decode(payload).unwrap());
//!     }
//! }
//! assert_eq!(heard, ["prepare", "accept"]);
//! assert!(!frames.is_mid_frame(), "the stream ends where a frame ends");
//! ```
//!
//! # Invalid and hostile input
//!
//! Invalid input is rejected with an error that gives the reason. It cannot make this crate panic, and the crate never
//! buffers more than [`MAX_FRAME`] bytes of a stream. Decoding allocates as much memory as the value needs. If the
//! input declares elements that it doesn't contain, the decoder allocates at most 1 MiB for them per level of nested
//! collections. These protections leave three gaps:
//!
//! - A collection of zero-sized elements, such as `Vec<()>`, can declare any length in 8 bytes, and the decoder then
//!   loops that many times. Do not send or store such types.
//! - A recursive type is decoded recursively, so one megabyte of input can overflow the stack. Do not send or store
//!   such types.
//! - Unlike a signature, a checksum detects only accidental corruption. It doesn't protect against forgery.

mod error;
mod frame;
mod payload;

pub use error::{DecodeError, EncodeError, FrameError};
pub use frame::{FRAME_HEADER, Frames, MAX_FRAME, close_frame, encode_frame};
pub use payload::{decode, decode_first, decode_long, encode, encode_in_pieces, encode_long, encoded_len};

/// The maximum length of a payload: 1 MiB.
pub const MAX_PAYLOAD: usize = 1 << 20;
