//! Tests that values survive a round trip, that the format and its size limits don't change, and that invalid payloads
//! are rejected. Also tests the frame decoder on streams that arrive in chunks, end early or are corrupt.

mod allocation;

use std::collections::{BTreeMap, BTreeSet};

use paxos_codec::{
    DecodeError, EncodeError, FRAME_HEADER, FrameError, Frames, MAX_FRAME, MAX_PAYLOAD, decode, decode_long, encode,
    encode_frame, encode_long,
};
use proptest::{collection::vec, prelude::*};
use serde::{Deserialize, Serialize, Serializer, ser::SerializeSeq};

/// A test value that covers every kind of type that a message or a record can contain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Sample {
    Empty,
    Ballot { round: u64, node: u8 },
    Text(String),
    Vote(Option<Box<[u8]>>, bool, char),
    Log(BTreeMap<u64, Vec<i32>>, BTreeSet<(u16, i64)>),
}

fn any_sample() -> impl Strategy<Value = Sample> {
    prop_oneof![
        Just(Sample::Empty),
        (any::<u64>(), any::<u8>()).prop_map(|(round, node)| Sample::Ballot { round, node }),
        any::<String>().prop_map(Sample::Text),
        (any::<Option<Vec<u8>>>(), any::<bool>(), any::<char>()).prop_map(|(bytes, flag, character)| Sample::Vote(
            bytes.map(Vec::into_boxed_slice),
            flag,
            character
        )),
        (any::<BTreeMap<u64, Vec<i32>>>(), any::<BTreeSet<(u16, i64)>>()).prop_map(|(map, set)| Sample::Log(map, set)),
    ]
}

fn encode_to_vec<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut payload = Vec::new();
    encode(value, &mut payload).unwrap();
    payload
}

/// Encodes each value as a frame, and returns the frames as one stream.
fn encode_frames<T: Serialize + ?Sized>(values: &[&T]) -> Vec<u8> {
    let mut stream = Vec::new();
    for value in values {
        encode_frame(*value, &mut stream).unwrap();
    }
    stream
}

/// Feeds `chunks` to a new decoder. Returns the payloads, the error that ended the stream (if any), and whether the
/// stream ended in the middle of a frame.
fn decode_stream<'a>(chunks: impl IntoIterator<Item = &'a [u8]>) -> (Vec<Vec<u8>>, Option<FrameError>, bool) {
    let mut frames = Frames::new();
    let mut payloads = Vec::new();

    for mut unread in chunks {
        loop {
            match frames.pull(&mut unread) {
                Ok(Some(payload)) => payloads.push(payload.to_vec()),
                Ok(None) => break,
                Err(error) => return (payloads, Some(error), frames.is_mid_frame()),
            }
        }
        assert!(unread.is_empty(), "`None` means that everything was taken");
    }

    (payloads, None, frames.is_mid_frame())
}

/// Builds a frame by hand, with arbitrary header fields and valid checksums.
fn forge_frame(magic: &[u8; 3], version: u8, length: u32, payload: &[u8]) -> Vec<u8> {
    let mut frame = magic.to_vec();
    frame.push(version);
    frame.extend(length.to_le_bytes());
    frame.extend(crc32fast::hash(payload).to_le_bytes());
    frame.extend(crc32fast::hash(&frame).to_le_bytes());
    frame.extend(payload);
    frame
}

#[test]
fn the_format_does_not_change() {
    assert_eq!(encode_to_vec(&Sample::Ballot { round: 3, node: 7 }), [1, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 7]);
    assert_eq!(encode_to_vec("ab"), [2, 0, 0, 0, 0, 0, 0, 0, b'a', b'b']);
    assert_eq!(encode_frames(&[&5_u8]), forge_frame(b"PXS", 1, 1, &[5]));
}

#[test]
fn the_payload_limit_is_exact() {
    let largest = "x".repeat(MAX_PAYLOAD - 8); // the length prefix takes 8 bytes
    let payload = encode_to_vec(&largest);
    assert_eq!(payload.len(), MAX_PAYLOAD);
    assert_eq!(decode::<String>(&payload).as_ref(), Ok(&largest));

    let stream = encode_frames(&[&largest]);
    assert_eq!(stream.len(), MAX_FRAME);
    assert_eq!(decode_stream([&stream[..]]), (vec![payload], None, false));

    let mut out = vec![1, 2, 3];
    let too_large = largest + "x";
    assert_eq!(encode(&too_large, &mut out), Err(EncodeError::TooLong));
    assert_eq!(encode_frame(&too_large, &mut out), Err(EncodeError::TooLong));
    assert_eq!(out, [1, 2, 3], "a refused value leaves nothing behind");
}

/// Any payload that can be encoded must also be decodable, even if it is full of small numbers. This would fail with
/// variable-width integers: see `FORMAT` in `payload.rs`.
#[test]
fn a_payload_full_of_small_numbers_can_be_read() {
    let numbers = vec![0_u64; (MAX_PAYLOAD - 8) / 8];
    assert_eq!(decode::<Vec<u64>>(&encode_to_vec(&numbers)), Ok(numbers));
}

#[test]
fn encoding_an_unsupported_type_fails() {
    /// Serialises as a sequence that doesn't declare its length, which the format can't represent.
    struct UnknownLength;
    impl Serialize for UnknownLength {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.serialize_seq(None)?.end()
        }
    }

    let mut out = vec![1];
    assert!(matches!(encode(&UnknownLength, &mut out), Err(EncodeError::Unsupported(_))));
    assert_eq!(out, [1]);
}

#[test]
fn invalid_payloads_are_rejected() {
    let assert_rejected = |payload: &[u8], expected: DecodeError| assert_eq!(decode::<String>(payload), Err(expected));
    assert_rejected(&[], DecodeError::Truncated);
    assert_rejected(&[1, 0, 0, 0, 0, 0, 0, 0], DecodeError::Truncated);
    assert_rejected(&[1, 0, 0, 0, 0, 0, 0, 0, b'a', 0, 0], DecodeError::Trailing { unread: 2 });
    // The length prefix declares 2^40 bytes.
    assert_rejected(&[0, 0, 0, 0, 0, 1, 0, 0, b'a'], DecodeError::LengthExceedsInput);
    assert_rejected(&vec![0; MAX_PAYLOAD + 1], DecodeError::TooLong { length: MAX_PAYLOAD + 1 });

    // In turn: invalid UTF-8, a Boolean that is neither 0 nor 1, and a variant that doesn't exist.
    assert!(matches!(decode::<String>(&[1, 0, 0, 0, 0, 0, 0, 0, 0xff]), Err(DecodeError::Malformed(_))));
    assert!(matches!(decode::<bool>(&[2]), Err(DecodeError::Malformed(_))));
    assert!(matches!(decode::<Sample>(&[5, 0, 0, 0]), Err(DecodeError::Malformed(_))));
}

#[test]
fn invalid_headers_are_rejected_as_soon_as_they_are_complete() {
    let assert_rejected = |header: Vec<u8>, expected| {
        let header = &header[..FRAME_HEADER];
        assert_eq!(decode_stream([&header[..FRAME_HEADER - 1]]), (vec![], None, true), "not complete yet");
        assert_eq!(decode_stream([header]), (vec![], Some(expected), false));
    };

    assert_rejected(b"GET / HTTP/1.1\r\n".to_vec(), FrameError::NotAFrame);
    assert_rejected(forge_frame(b"PXS", 2, 0, &[]), FrameError::Version { found: 2 });
    assert_rejected(
        forge_frame(b"PXS", 1, u32::MAX, &[]),
        FrameError::TooLong { length: u32::MAX, longest: MAX_PAYLOAD },
    );

    let length = MAX_PAYLOAD as u32 + 1;
    assert_rejected(forge_frame(b"PXS", 1, length, &[]), FrameError::TooLong { length, longest: MAX_PAYLOAD });

    let mut corrupt_frame = forge_frame(b"PXS", 1, 1, &[5]);
    corrupt_frame[4] = 2; // change the length without updating the header's checksum
    assert_rejected(corrupt_frame, FrameError::HeaderChecksum);
}

#[test]
fn a_stream_that_ends_mid_frame_is_detected() {
    let stream = encode_frames(&["one", "two"]);
    let frame_length = stream.len() / 2;

    for end in 0..=stream.len() {
        let (payloads, error, is_mid_frame) = decode_stream([&stream[..end]]);
        assert_eq!((payloads.len(), error), (end / frame_length, None));
        assert_eq!(is_mid_frame, end % frame_length != 0, "after {end} bytes");
    }
}

/// Tries every possible change to every byte of a frame.
#[test]
fn a_frame_with_any_corrupt_byte_is_rejected() {
    let frame = encode_frames(&["a vote"]);

    for offset in 0..frame.len() {
        for mask in 1..=u8::MAX {
            let mut corrupt_frame = frame.clone();
            corrupt_frame[offset] ^= mask;
            let (payloads, error, _) = decode_stream([&corrupt_frame[..]]);
            assert!(payloads.is_empty() && error.is_some(), "byte {offset} changed by {mask:#x}");
        }
    }
}

#[test]
fn error_messages_describe_the_problem() {
    let assert_message = |error: &dyn std::error::Error, expected: &str| assert_eq!(error.to_string(), expected);
    assert_message(&EncodeError::TooLong, "the value is too long: expected at most 1048576 bytes");
    assert_message(&DecodeError::Trailing { unread: 2 }, "the payload has 2 extra bytes after the value");
    assert_message(&DecodeError::Trailing { unread: 1 }, "the payload has 1 extra byte after the value");
    let error = FrameError::TooLong { length: 9_999_999, longest: 1_048_576 };
    assert_message(&error, "a frame is 9999999 bytes long, but the limit is 1048576");
}

proptest! {
    #[test]
    fn values_survive_a_round_trip(samples in vec(any_sample(), 0..8), chunk_size in 1_usize..100) {
        let stream = encode_frames(&samples.iter().collect::<Vec<_>>());

        let (payloads, error, is_mid_frame) = decode_stream(stream.chunks(chunk_size));
        prop_assert_eq!((error, is_mid_frame), (None, false));
        prop_assert_eq!(&payloads, &decode_stream(stream.chunks(1)).0, "every byte can be the end of a piece");

        let decoded: Vec<Sample> = payloads.iter().map(|payload| decode(payload).unwrap()).collect();
        prop_assert_eq!(decoded, samples);
    }
}

/// The application state can be too large for a payload.
#[test]
fn long_values_have_the_same_format_without_the_limit() {
    let long_value = vec![u64::MAX; MAX_PAYLOAD];
    let mut bytes = encode_long(&long_value).unwrap();
    assert_eq!(decode_long::<Vec<u64>>(&bytes), Ok(long_value));

    bytes.push(0);
    assert_eq!(decode_long::<Vec<u64>>(&bytes), Err(DecodeError::Trailing { unread: 1 }));
    assert_eq!(decode_long::<Vec<u64>>(&bytes[..bytes.len() - 2]), Err(DecodeError::Truncated));
    assert!(decode_long::<Vec<u64>>(&[255; 8]).is_err(), "a length without its elements");

    let mut short_payload = Vec::new();
    encode(&Sample::Text("blue".into()), &mut short_payload).unwrap();
    assert_eq!(encode_long(&Sample::Text("blue".into())), Ok(short_payload));
}
