//! Converts values to bytes and back, and splits byte streams into frames.
//!
//! A *payload* is usually one value: a message for a peer, or a record for the log. Use [`encode`] and [`decode`].
//! Numbers have their natural width and are little-endian. A length takes 8 bytes, and the variant of an enum takes 4.
//! A payload does not contain its type or a version, so both ends must use the same `T`. It has at most 1 MiB. For longer
//! values, such as the state of an application in a snapshot, use [`encode_long`] and [`decode_long`].
//!
//! This is the only crate that uses [bincode](https://docs.rs/bincode/2.0.1), which is no longer maintained. To replace
//! it, you only need to change `payload.rs`.
//!
//! A *frame* is a payload on a byte stream, such as a TCP connection. A stream does not keep the boundaries between
//! values, and it can end anywhere, so each frame has a header:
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
//! The last field of the header is the checksum of the 12 bytes before it, so a damaged length is detected at once.
//! Without this checksum, the receiver could wait for a megabyte that never arrives.
//!
//! - [`encode_frame`] writes a frame with one value.
//! - [`close_frame`] writes a frame with other content, such as several values. The receiver reads these values with
//!   [`decode_first`].
//! - [`Frames`] splits a stream into payloads. It does not read from the socket: you pass it the bytes that have
//!   arrived.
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
//! Invalid bytes are refused with an error that gives the reason. They cannot make this crate panic, and it never
//! buffers more than [`MAX_FRAME`] bytes of a stream. Decoding allocates what the value needs. For elements that were
//! announced but are missing, it allocates at most 1 MiB for each level of nested collections. Three things are not
//! covered:
//!
//! - A collection whose elements take no bytes, such as `Vec<()>`, can announce any length in 8 bytes, and decoding
//!   repeats a loop as many times. Do not send or store such types.
//! - A type that contains itself is decoded by recursion. One megabyte of input can overflow the stack. Do not send or
//!   store such types.
//! - A checksum is not a signature. It detects accidental damage, but not a forgery.

mod error;
mod frame;
mod payload;

pub use error::{DecodeError, EncodeError, FrameError};
pub use frame::{FRAME_HEADER, Frames, MAX_FRAME, close_frame, encode_frame};
pub use payload::{decode, decode_first, decode_long, encode, encode_in_pieces, encode_long, encoded_len};

/// The maximum length of a payload: 1 MiB.
pub const MAX_PAYLOAD: usize = 1 << 20;
