//! Tests that decoding returns the encoded values, and that streams can arrive in pieces, end early or be damaged.

mod allocation;

use std::collections::{BTreeMap, BTreeSet};

use paxos_codec::{
    DecodeError, EncodeError, FRAME_HEADER, FrameError, Frames, MAX_FRAME, MAX_PAYLOAD, decode, decode_long, encode,
    encode_frame, encode_long,
};
use proptest::{collection::vec, prelude::*};
use serde::{Deserialize, Serialize, Serializer, ser::SerializeSeq};

/// Contains all kinds of types that a message or a record can contain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Word {
    Nothing,
    Ballot { round: u64, node: u8 },
    Text(String),
    Vote(Option<Box<[u8]>>, bool, char),
    Log(BTreeMap<u64, Vec<i32>>, BTreeSet<(u16, i64)>),
}

fn words() -> impl Strategy<Value = Word> {
    prop_oneof![
        Just(Word::Nothing),
        (any::<u64>(), any::<u8>()).prop_map(|(round, node)| Word::Ballot { round, node }),
        any::<String>().prop_map(Word::Text),
        (any::<Option<Vec<u8>>>(), any::<bool>(), any::<char>()).prop_map(|(bytes, yes, char)| Word::Vote(
            bytes.map(Vec::into_boxed_slice),
            yes,
            char
        )),
        (any::<BTreeMap<u64, Vec<i32>>>(), any::<BTreeSet<(u16, i64)>>()).prop_map(|(map, set)| Word::Log(map, set)),
    ]
}

fn encoded<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut payload = Vec::new();
    encode(value, &mut payload).unwrap();
    payload
}

fn framed<T: Serialize + ?Sized>(values: &[&T]) -> Vec<u8> {
    let mut stream = Vec::new();
    values.iter().for_each(|value| encode_frame(*value, &mut stream).unwrap());
    stream
}

/// The payloads of a stream that arrives in these pieces, the error that ended it, and whether it ended inside a frame.
fn received<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> (Vec<Vec<u8>>, Option<FrameError>, bool) {
    let (mut frames, mut payloads) = (Frames::new(), Vec::new());
    for mut unread in pieces {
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

/// A frame with these header fields and valid checksums.
fn forged(magic: &[u8; 3], version: u8, length: u32, payload: &[u8]) -> Vec<u8> {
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
    assert_eq!(encoded(&Word::Ballot { round: 3, node: 7 }), [1, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 7]);
    assert_eq!(encoded("ab"), [2, 0, 0, 0, 0, 0, 0, 0, b'a', b'b']);
    assert_eq!(framed(&[&5_u8]), forged(b"PXS", 1, 1, &[5]));
}

#[test]
fn the_largest_payload_fits_and_one_byte_more_does_not() {
    let largest = "x".repeat(MAX_PAYLOAD - 8);
    let payload = encoded(&largest);
    assert_eq!(payload.len(), MAX_PAYLOAD);
    assert_eq!(decode::<String>(&payload).as_ref(), Ok(&largest));
    let stream = framed(&[&largest]);
    assert_eq!(stream.len(), MAX_FRAME);
    assert_eq!(received([&stream[..]]), (vec![payload], None, false));

    let mut out = vec![1, 2, 3];
    let too_large = largest + "x";
    assert_eq!(encode(&too_large, &mut out), Err(EncodeError::TooLong));
    assert_eq!(encode_frame(&too_large, &mut out), Err(EncodeError::TooLong));
    assert_eq!(out, [1, 2, 3], "a refused value leaves nothing behind");
}

/// Every payload that can be written must be readable, even if it is full of small numbers. With integers of variable
/// width, this would fail: see `FORMAT` in `payload.rs`.
#[test]
fn a_payload_full_of_small_numbers_can_be_read() {
    let numbers = vec![0_u64; (MAX_PAYLOAD - 8) / 8];
    assert_eq!(decode::<Vec<u64>>(&encoded(&numbers)), Ok(numbers));
}

#[test]
fn a_type_that_cannot_be_encoded_is_an_error() {
    struct Endless;
    impl Serialize for Endless {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.serialize_seq(None)?.end()
        }
    }
    let mut out = vec![1];
    assert!(matches!(encode(&Endless, &mut out), Err(EncodeError::Unsupported(_))));
    assert_eq!(out, [1]);
}

#[test]
fn invalid_payloads_are_refused() {
    let check = |payload: &[u8], expected: DecodeError| assert_eq!(decode::<String>(payload), Err(expected));
    check(&[], DecodeError::Truncated);
    check(&[1, 0, 0, 0, 0, 0, 0, 0], DecodeError::Truncated);
    check(&[1, 0, 0, 0, 0, 0, 0, 0, b'a', 0, 0], DecodeError::Trailing { unread: 2 });
    check(&[0, 0, 0, 0, 0, 1, 0, 0, b'a'], DecodeError::ClaimsTooMuch);
    check(&vec![0; MAX_PAYLOAD + 1], DecodeError::TooLong { length: MAX_PAYLOAD + 1 });
    assert!(matches!(decode::<String>(&[1, 0, 0, 0, 0, 0, 0, 0, 0xff]), Err(DecodeError::Malformed(_))));
    assert!(matches!(decode::<bool>(&[2]), Err(DecodeError::Malformed(_))));
    assert!(matches!(decode::<Word>(&[5, 0, 0, 0]), Err(DecodeError::Malformed(_))));
}

#[test]
fn invalid_headers_are_refused_as_soon_as_they_are_complete() {
    let check = |header: Vec<u8>, expected| {
        let header = &header[..FRAME_HEADER];
        assert_eq!(received([&header[..FRAME_HEADER - 1]]), (vec![], None, true), "not complete yet");
        assert_eq!(received([header]), (vec![], Some(expected), false));
    };
    check(b"GET / HTTP/1.1\r\n".to_vec(), FrameError::NotAFrame);
    check(forged(b"PXS", 2, 0, &[]), FrameError::Version { found: 2 });
    check(forged(b"PXS", 1, u32::MAX, &[]), FrameError::TooLong { length: u32::MAX, longest: MAX_PAYLOAD });
    let length = MAX_PAYLOAD as u32 + 1;
    check(forged(b"PXS", 1, length, &[]), FrameError::TooLong { length, longest: MAX_PAYLOAD });
    let mut damaged = forged(b"PXS", 1, 1, &[5]);
    damaged[4] = 2;
    check(damaged, FrameError::HeaderChecksum);
}

#[test]
fn a_stream_that_ends_inside_a_frame_was_interrupted() {
    let stream = framed(&["one", "two"]);
    let first = stream.len() / 2;
    for end in 0..=stream.len() {
        let (payloads, error, mid_frame) = received([&stream[..end]]);
        assert_eq!((payloads.len(), error), (end / first, None));
        assert_eq!(mid_frame, end % first != 0, "after {end} bytes");
    }
}

/// A frame is refused if any byte of it has changed to any other value.
#[test]
fn every_changed_byte_is_refused() {
    let frame = framed(&["a vote"]);
    for at in 0..frame.len() {
        for change in 1..=u8::MAX {
            let mut changed = frame.clone();
            changed[at] ^= change;
            let (payloads, error, _) = received([&changed[..]]);
            assert!(payloads.is_empty() && error.is_some(), "byte {at} changed by {change:#x}");
        }
    }
}

#[test]
fn errors_say_what_happened() {
    let check = |error: &dyn std::error::Error, expected: &str| assert_eq!(error.to_string(), expected);
    check(&EncodeError::TooLong, "the value is too long: expected at most 1048576 bytes");
    check(&DecodeError::Trailing { unread: 2 }, "the payload has 2 extra bytes after the value");
    check(&DecodeError::Trailing { unread: 1 }, "the payload has 1 extra byte after the value");
    let error = FrameError::TooLong { length: 9_999_999, longest: 1_048_576 };
    check(&error, "a frame is 9999999 bytes long, but the limit is 1048576");
}

proptest! {
    #[test]
    fn decoding_returns_the_encoded_values(words in vec(words(), 0..8), size in 1_usize..100) {
        let stream = framed(&words.iter().collect::<Vec<_>>());
        let (payloads, error, mid_frame) = received(stream.chunks(size));
        prop_assert_eq!((error, mid_frame), (None, false));
        prop_assert_eq!(&payloads, &received(stream.chunks(1)).0, "every byte can be the end of a piece");
        let back: Vec<Word> = payloads.iter().map(|payload| decode(payload).unwrap()).collect();
        prop_assert_eq!(back, words);
    }
}

/// The state of an application can be longer than a payload.
#[test]
fn long_values_have_the_same_format_without_the_limit() {
    let long = vec![u64::MAX; MAX_PAYLOAD];
    let mut bytes = encode_long(&long).unwrap();
    assert_eq!(decode_long::<Vec<u64>>(&bytes), Ok(long));
    bytes.push(0);
    assert_eq!(decode_long::<Vec<u64>>(&bytes), Err(DecodeError::Trailing { unread: 1 }));
    assert_eq!(decode_long::<Vec<u64>>(&bytes[..bytes.len() - 2]), Err(DecodeError::Truncated));
    assert!(decode_long::<Vec<u64>>(&[255; 8]).is_err(), "a length without its elements");
    let mut short = Vec::new();
    encode(&Word::Text("blue".into()), &mut short).unwrap();
    assert_eq!(encode_long(&Word::Text("blue".into())), Ok(short));
}

/// Released versions of `paxos backup` look for these words.
#[test]
fn an_unknown_variant_is_reported_in_the_words_that_old_clients_expect() {
    let error = decode::<Word>(&99_u32.to_le_bytes()).unwrap_err().to_string();
    assert!(error.contains("value of the expected type"), "{error}");
}
