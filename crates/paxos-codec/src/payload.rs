//! Encodes and decodes individual values. This is the only file that uses bincode.
//!
//! A *payload* is an encoding of at most [`MAX_PAYLOAD`] bytes. [`encode_long`], [`encode_in_pieces`] and
//! [`decode_long`] use the same format for larger values.

use bincode::{
    config::{self, Configuration, Fixint, Limit, LittleEndian},
    enc::write::Writer,
    serde::{decode_from_slice, encode_into_writer},
};
use serde::{Serialize, de::DeserializeOwned};

use crate::{DecodeError, EncodeError, MAX_PAYLOAD};

/// Encodes `value` and appends it to `out`, keeping the existing contents. You can reuse the buffer: nothing is
/// allocated once it has enough capacity.
///
/// # Errors
///
/// If the payload would be longer than [`MAX_PAYLOAD`], or if the format doesn't support the type, such as a sequence
/// of unknown length. In both cases, `out` is left unchanged.
pub fn encode<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), EncodeError> {
    let start = out.len();
    let result = encode_with_limit(value, Some(&mut *out));
    result.map(drop).inspect_err(|_| out.truncate(start))
}

/// Returns the number of bytes that [`encode`] would append.
///
/// # Errors
///
/// Fails in the same cases as [`encode`].
pub fn encoded_len<T: Serialize + ?Sized>(value: &T) -> Result<usize, EncodeError> {
    encode_with_limit(value, None)
}

/// Encodes `value`, appending it to `out` if there is one, and returns the encoded length.
fn encode_with_limit<T: Serialize + ?Sized>(value: &T, out: Option<&mut Vec<u8>>) -> Result<usize, EncodeError> {
    let mut writer = LimitedWriter { out, length: 0 };
    match encode_into_writer(value, &mut writer, FORMAT) {
        Ok(()) => Ok(writer.length),
        Err(_) if writer.length > MAX_PAYLOAD => Err(EncodeError::TooLong),
        Err(error) => Err(EncodeError::Unsupported(error.to_string())),
    }
}

/// Decodes the value in `payload`, which must contain nothing else.
///
/// # Errors
///
/// If the payload is too short for a `T`, has bytes left over, holds an invalid value or is longer than
/// [`MAX_PAYLOAD`].
pub fn decode<T: DeserializeOwned>(payload: &[u8]) -> Result<T, DecodeError> {
    if payload.len() > MAX_PAYLOAD {
        return Err(DecodeError::TooLong { length: payload.len() });
    }
    reject_trailing_bytes(payload, decode_from_slice(payload, FORMAT))
}

/// Encodes a value of any length, such as the application state in a snapshot. For a value that fits in a payload, the
/// result is the same as with [`encode`].
///
/// # Errors
///
/// If the format doesn't support the type.
pub fn encode_long<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, EncodeError> {
    bincode::serde::encode_to_vec(value, LONG_FORMAT).map_err(|error| EncodeError::Unsupported(error.to_string()))
}

/// Encodes `value` in chunks and passes each one to `on_chunk`, so that the whole encoding is never held in memory. The
/// bytes are the same as with [`encode_long`]. Every chunk is 4 KiB long, except the last, which is shorter and may be
/// empty.
///
/// # Errors
///
/// If the format doesn't support the type.
pub fn encode_in_pieces<T: Serialize + ?Sized>(value: &T, on_chunk: &mut dyn FnMut(&[u8])) -> Result<(), EncodeError> {
    let mut writer = ChunkWriter { chunk: Vec::with_capacity(CHUNK_BYTES), on_chunk };
    encode_into_writer(value, &mut writer, LONG_FORMAT).map_err(|error| EncodeError::Unsupported(error.to_string()))?;
    (writer.on_chunk)(&writer.chunk);
    Ok(())
}

/// Decodes a value of at most 1 GiB that was encoded with [`encode_long`].
///
/// # Errors
///
/// If the bytes aren't exactly one `T`, or if the value exceeds the size limit.
pub fn decode_long<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    reject_trailing_bytes(bytes, decode_from_slice(bytes, LONG_FORMAT))
}

/// Converts the result of decoding `bytes` with bincode, and fails if any bytes are left over.
fn reject_trailing_bytes<T>(
    bytes: &[u8],
    result: Result<(T, usize), bincode::error::DecodeError>,
) -> Result<T, DecodeError> {
    let (value, bytes_read) = result.map_err(convert_decode_error)?;
    match bytes.len() - bytes_read {
        0 => Ok(value),
        unread => Err(DecodeError::Trailing { unread }),
    }
}

/// Decodes one value from the front of `unread` and advances the slice past it. Use this for a payload that holds
/// several consecutive values.
///
/// # Errors
///
/// If the bytes don't start with a `T`. Any values that follow are then unreadable too.
pub fn decode_first<T: DeserializeOwned>(unread: &mut &[u8]) -> Result<T, DecodeError> {
    let (value, bytes_read) = decode_from_slice(unread, FORMAT).map_err(convert_decode_error)?;
    *unread = &unread[bytes_read..];
    Ok(value)
}

/// The bincode configuration for payloads, which uses fixed-width integers. When decoding, bincode counts an integer's
/// full width against the limit, even if its encoding is shorter. With variable-width integers, a payload well below
/// the limit could therefore be written but not read back.
const FORMAT: Configuration<LittleEndian, Fixint, Limit<MAX_PAYLOAD>> =
    config::standard().with_fixed_int_encoding().with_limit::<MAX_PAYLOAD>();

/// The same format with a higher limit, for values that don't fit in a payload.
const LONG_FORMAT: Configuration<LittleEndian, Fixint, Limit<MAX_LONG_VALUE_BYTES>> =
    config::standard().with_fixed_int_encoding().with_limit::<MAX_LONG_VALUE_BYTES>();

/// The size of the largest value that [`decode_long`] accepts: 1 GiB.
const MAX_LONG_VALUE_BYTES: usize = 1 << 30;

/// A writer that enforces [`MAX_PAYLOAD`], because bincode applies its limit only when decoding. If `out` is `None`,
/// the writer only counts the bytes.
struct LimitedWriter<'a> {
    out: Option<&'a mut Vec<u8>>,
    /// The number of bytes written so far, including those of a write that exceeded the limit.
    length: usize,
}

impl Writer for LimitedWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.length += bytes.len();
        if self.length > MAX_PAYLOAD {
            // Any error stops the encoder. `encode_with_limit` recognises this case by the length.
            return Err(bincode::error::EncodeError::UnexpectedEnd);
        }
        if let Some(out) = &mut self.out {
            out.extend_from_slice(bytes);
        }
        Ok(())
    }
}

/// A writer that collects bytes and passes them to `on_chunk` whenever it has a full chunk.
struct ChunkWriter<'a> {
    chunk: Vec<u8>,
    on_chunk: &'a mut dyn FnMut(&[u8]),
}

impl Writer for ChunkWriter<'_> {
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        // Emit a chunk for as long as there are enough bytes to fill one, and keep the rest for the next write.
        while let Some((head, rest)) = bytes.split_at_checked(CHUNK_BYTES - self.chunk.len()) {
            self.chunk.extend_from_slice(head);
            (self.on_chunk)(&self.chunk);
            self.chunk.clear();
            bytes = rest;
        }
        self.chunk.extend_from_slice(bytes);
        Ok(())
    }
}

/// The size of the chunks that [`encode_in_pieces`] produces. It must never change, because nodes compare hashes that
/// are computed chunk by chunk.
const CHUNK_BYTES: usize = 4 << 10;

/// Translates a bincode error into this crate's error type, which keeps bincode out of the public API.
fn convert_decode_error(error: bincode::error::DecodeError) -> DecodeError {
    match error {
        bincode::error::DecodeError::UnexpectedEnd { .. } => DecodeError::Truncated,
        bincode::error::DecodeError::LimitExceeded => DecodeError::LengthExceedsInput,
        other => DecodeError::Malformed(other.to_string()),
    }
}
