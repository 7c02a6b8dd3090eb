//! Tests the text form of messages and requests, and the splitting of snapshots into parts.

use alloc::{format, string::ToString, vec::Vec};

use super::*;

/// The text form of all other messages is covered by the scripts in `paxos-multi`.
#[test]
fn a_fetch_displays_how_much_of_a_snapshot_has_arrived() {
    let fetch = Message::<char>::Fetch { from: Slot(2), partial: Some((Slot(9), 5)) };
    assert_eq!(fetch.to_string(), "Fetch from s2, has 5 bytes of the snapshot to s9");
}

#[test]
fn a_fetch_with_zero_bytes_displays_a_value_instead_of_a_snapshot() {
    let fetch = Message::<char>::Fetch { from: Slot(2), partial: Some((Slot(9), 0)) };
    assert_eq!(fetch.to_string(), "Fetch from s2, has the value of s9");
}

#[test]
fn requests_round_trip_through_text() {
    let compact = Request::Compact { upto: Slot(3), state: b"a b".as_slice().into() };
    for request in [Request::Propose('a'), Request::Read(7), compact, Request::Campaign, Request::Transfer(NodeId(2))] {
        assert_eq!(request.to_string().parse(), Ok(request));
    }

    for invalid_text in
        ["", "propose", "propose ab", "read", "read x", "compact x", "campaign now", "transfer 99", "buy a"]
    {
        assert!(invalid_text.parse::<Request<char>>().is_err(), "{invalid_text:?}");
    }
}

#[test]
fn snapshot_parts_cover_all_bytes_from_the_offset() {
    let state: Bytes = b"abcdefg".as_slice().into();
    // Each expected part is written as `OFFSET:BYTES`.
    let assert_parts = |offset: u64, part_size: usize, expected: &[&str]| {
        let parts: Vec<_> = SnapshotPart::split(Slot(4), &state, offset, part_size).collect();
        let texts: Vec<_> = parts.iter().map(|part| format!("{}:{}", part.offset, part.part)).collect();
        assert_eq!(texts, expected);
        assert!(parts.iter().all(|part| part.total == 7 && part.upto == Slot(4)));
    };

    assert_parts(0, 3, &["0:abc", "3:def", "6:g"]);
    assert_parts(3, 3, &["3:def", "6:g"]);
    assert_parts(0, 99, &["0:abcdefg"]);
    assert_parts(7, 3, &["7:"]);
    assert_parts(99, 3, &["7:"]);

    assert_eq!(SnapshotPart::split(Slot(0), &Bytes::default(), 0, 3).count(), 1);
}
