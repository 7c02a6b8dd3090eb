//! Encodes and decodes one value. This is the only file that uses bincode.

use bincode::{
    config::{self, Configuration, Fixint, Limit, LittleEndian},
    enc::write::Writer,
    serde::{decode_from_slice, encode_into_writer},
};
use serde::{Serialize, de::DeserializeOwned};

use crate::{DecodeError, EncodeError, MAX_PAYLOAD};

/// Appends `value` to `out`. The old content of `out` stays before it. You can use the same buffer again: when it is
/// large enough, nothing is allocated.
///
/// # Errors
///
/// If the payload would be longer than [`MAX_PAYLOAD`], or if the type cannot be encoded, such as a sequence of unknown
/// length. `out` is then unchanged.
pub fn encode<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), EncodeError> {
    let start = out.len();
    let written = write(value, Some(&mut *out));
    written.map(drop).inspect_err(|_| out.truncate(start))
}

/// The number of bytes that [`encode`] would append.
///
/// # Errors
///
/// The same as for [`encode`].
pub fn encoded_len<T: Serialize + ?Sized>(value: &T) -> Result<usize, EncodeError> {
    write(value, None)
}

fn write<T: Serialize + ?Sized>(value: &T, out: Option<&mut Vec<u8>>) -> Result<usize, EncodeError> {
    let mut writer = LimitedWriter { out, bytes: 0 };
    match encode_into_writer(value, &mut writer, FORMAT) {
        Ok(()) => Ok(writer.bytes),
        Err(_) if MAX_PAYLOAD < writer.bytes => Err(EncodeError::TooLong),
        Err(error) => Err(EncodeError::Unsupported(error.to_string())),
    }
}

/// Reads a value from `payload`, which must contain nothing else.
///
/// # Errors
///
/// If the bytes are not exactly one `T`: there are too few or too many, the value is not valid, or the payload is
/// longer than [`MAX_PAYLOAD`].
pub fn decode<T: DeserializeOwned>(payload: &[u8]) -> Result<T, DecodeError> {
    if MAX_PAYLOAD < payload.len() {
        return Err(DecodeError::TooLong { length: payload.len() });
    }
    exactly(payload, decode_from_slice(payload, FORMAT))
}

/// Encodes a value of any length, such as the state of an application for a snapshot. A short value has the same bytes
/// as with [`encode`].
///
/// # Errors
///
/// If the type cannot be encoded.
pub fn encode_long<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, EncodeError> {
    bincode::serde::encode_to_vec(value, LONG).map_err(|error| EncodeError::Unsupported(error.to_string()))
}

/// Passes the bytes of [`encode_long`] to `take`, without keeping them all in memory. Each piece except the last has 4
/// KiB.
///
/// # Errors
///
/// If the type cannot be encoded.
pub fn encode_in_pieces<T: Serialize + ?Sized>(value: &T, take: &mut dyn FnMut(&[u8])) -> Result<(), EncodeError> {
    let mut writer = PieceWriter { piece: Vec::with_capacity(PIECE), take };
    encode_into_writer(value, &mut writer, LONG).map_err(|error| EncodeError::Unsupported(error.to_string()))?;
    (writer.take)(&writer.piece);
    Ok(())
}

/// Reads a value that [`encode_long`] has written, of at most 1 GiB.
///
/// # Errors
///
/// If the bytes are not exactly one `T`.
pub fn decode_long<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    exactly(bytes, decode_from_slice(bytes, LONG))
}

fn exactly<T>(bytes: &[u8], read: Result<(T, usize), bincode::error::DecodeError>) -> Result<T, DecodeError> {
    let (value, read) = read.map_err(decode_error)?;
    match bytes.len() - read {
        0 => Ok(value),
        unread => Err(DecodeError::Trailing { unread }),
    }
}

/// Reads one value from the front of `unread`, and removes its bytes. Use this for a payload with several values, one
/// after the other.
///
/// # Errors
///
/// If the bytes do not begin with a `T`. Then the values after it cannot be read either.
pub fn decode_first<T: DeserializeOwned>(unread: &mut &[u8]) -> Result<T, DecodeError> {
    let (value, read) = decode_from_slice(unread, FORMAT).map_err(decode_error)?;
    *unread = &unread[read..];
    Ok(value)
}

/// Integers have their natural width. bincode counts this width against the limit when it reads, even if an integer
/// takes fewer bytes. So with variable-width integers, a payload well below the limit could be written but not read.
const FORMAT: Configuration<LittleEndian, Fixint, Limit<MAX_PAYLOAD>> =
    config::standard().with_fixed_int_encoding().with_limit::<MAX_PAYLOAD>();

/// The same format for values that are longer than a payload.
const LONG: Configuration<LittleEndian, Fixint, Limit<{ 1 << 30 }>> =
    config::standard().with_fixed_int_encoding().with_limit::<{ 1 << 30 }>();

/// Applies the limit to writing, because bincode applies it only to reading. Without `out`, it only counts the bytes.
struct LimitedWriter<'a> {
    out: Option<&'a mut Vec<u8>>,
    bytes: usize,
}

impl Writer for LimitedWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.bytes += bytes.len();
        if MAX_PAYLOAD < self.bytes {
            return Err(bincode::error::EncodeError::UnexpectedEnd);
        }
        if let Some(out) = &mut self.out {
            out.extend_from_slice(bytes);
        }
        Ok(())
    }
}

struct PieceWriter<'a> {
    piece: Vec<u8>,
    take: &'a mut dyn FnMut(&[u8]),
}

impl Writer for PieceWriter<'_> {
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        while let Some((first, rest)) = bytes.split_at_checked(PIECE - self.piece.len()) {
            self.piece.extend_from_slice(first);
            (self.take)(&self.piece);
            self.piece.clear();
            bytes = rest;
        }
        self.piece.extend_from_slice(bytes);
        Ok(())
    }
}

/// Nodes compare hashes of such pieces, so this length must never change.
const PIECE: usize = 4 << 10;

fn decode_error(error: bincode::error::DecodeError) -> DecodeError {
    match error {
        bincode::error::DecodeError::UnexpectedEnd { .. } => DecodeError::Truncated,
        bincode::error::DecodeError::LimitExceeded => DecodeError::ClaimsTooMuch,
        other => DecodeError::Malformed(other.to_string()),
    }
}
