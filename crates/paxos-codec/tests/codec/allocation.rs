//! Tests that memory use stays bounded whatever length the input declares, and that encoding and decoding don't
//! allocate in the steady state.

use std::hint::black_box;

use allocation_counter::measure;
use paxos_codec::{FRAME_HEADER, FrameError, Frames, MAX_FRAME, MAX_PAYLOAD, decode, encode_frame};
use serde::de::DeserializeOwned;

use crate::forge_frame;

#[test]
fn a_header_that_declares_4_gib_allocates_no_payload_buffer() {
    let header = forge_frame(b"PXS", 1, u32::MAX, &[]);

    let allocations = measure(|| {
        let mut frames = Frames::new();
        assert_eq!(frames.pull(&mut &header[..]), Err(FrameError::TooLong { length: u32::MAX, longest: MAX_PAYLOAD }));
    });

    assert!(allocations.bytes_max <= FRAME_HEADER as u64, "only the header itself is held: {allocations:?}");
}

#[test]
fn the_decoder_buffers_only_one_frame_at_a_time() {
    let max_frame = forge_frame(b"PXS", 1, MAX_PAYLOAD as u32, &vec![0; MAX_PAYLOAD]);

    let allocations = measure(|| {
        let mut frames = Frames::new();
        let mut payload_count = 0;
        for chunk in [&max_frame[..], &max_frame, &max_frame].into_iter().flat_map(|frame| frame.chunks(1000)) {
            let mut unread = chunk;
            while let Some(payload) = frames.pull(&mut unread).unwrap() {
                assert_eq!(payload.len(), MAX_PAYLOAD);
                payload_count += 1;
            }
        }
        assert_eq!(payload_count, 3);
    });

    let copied_header_bytes = FRAME_HEADER as u64; // the header is copied when the buffer grows
    assert!(allocations.bytes_max <= MAX_FRAME as u64 + copied_header_bytes, "{allocations:?}");
}

#[test]
fn an_invalid_length_in_a_payload_allocates_at_most_a_mebibyte_per_level() {
    /// Decodes a payload that consists only of length prefixes, as a `T` with `nesting_levels` levels of collections.
    fn assert_bounded_allocation<T: DeserializeOwned>(nesting_levels: u64, declared_lengths: &[u64]) {
        let payload: Vec<u8> = declared_lengths.iter().flat_map(|length| length.to_le_bytes()).collect();
        let allocations = measure(|| assert!(black_box(decode::<T>(&payload)).is_err()));
        let limit = nesting_levels * MAX_PAYLOAD as u64 + 1024; // with a margin for small allocations
        assert!(allocations.bytes_max <= limit, "{}: {allocations:?}", std::any::type_name::<T>());
    }

    let one_tebibyte = 1 << 40;
    let max_payload = MAX_PAYLOAD as u64;
    // The lengths range from far above the payload limit to just within it. No elements follow them.
    for length in [one_tebibyte, u64::MAX, 1 << 26, max_payload, max_payload - 8] {
        assert_bounded_allocation::<String>(1, &[length]);
        assert_bounded_allocation::<Vec<u8>>(1, &[length]);
        assert_bounded_allocation::<Vec<u64>>(1, &[length]);
        assert_bounded_allocation::<Vec<[u64; 32]>>(1, &[length]);
        assert_bounded_allocation::<Vec<String>>(2, &[1, length]);
        assert_bounded_allocation::<Vec<String>>(2, &[length, length]);
        assert_bounded_allocation::<Vec<Vec<Vec<u64>>>>(3, &[length, length, length]);
        assert_bounded_allocation::<std::collections::BTreeMap<u64, Vec<u8>>>(1, &[length, length, length]);
    }
}

#[test]
fn round_trips_do_not_allocate_once_the_buffers_exist() {
    let mut out = Vec::new();
    let mut frames = Frames::new();
    let mut round_trip = |value: u64| {
        out.clear();
        encode_frame(&(value, [value; 4], Some(true)), &mut out).unwrap();
        let mut unread = &out[..];
        let payload = frames.pull(&mut unread).unwrap().expect("one whole frame");
        assert_eq!(decode(payload), Ok((value, [value; 4], Some(true))));
    };

    let warm_up = measure(|| round_trip(1));
    assert!(warm_up.count_total > 0, "the first turn must allocate the buffers, or the counter does not work");

    let steady_state = measure(|| (2..1000).for_each(round_trip));
    assert_eq!(steady_state.count_total, 0);
}
