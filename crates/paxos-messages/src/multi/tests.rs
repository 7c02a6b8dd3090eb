//! Tests the text form of messages and requests, and the splitting of snapshots into parts.

use alloc::{format, string::ToString, vec::Vec};

use super::*;

/// The text form of all other messages is covered by the scripts in `paxos-multi`.
#[test]
fn a_request_names_the_part_of_a_snapshot_that_the_node_has() {
    let fetch = Message::<char>::Fetch { from: Slot(2), partial: Some((Slot(9), 5)) };
    assert_eq!(fetch.to_string(), "Fetch from s2, has 5 bytes of the snapshot to s9");
}

#[test]
fn a_fetch_with_zero_bytes_names_a_value_and_no_snapshot() {
    let fetch = Message::<char>::Fetch { from: Slot(2), partial: Some((Slot(9), 0)) };
    assert_eq!(fetch.to_string(), "Fetch from s2, has the value of s9");
}

#[test]
fn requests_can_be_parsed_from_their_text() {
    let compact = Request::Compact { upto: Slot(3), state: b"a b".as_slice().into() };
    for request in [Request::Propose('a'), Request::Read(7), compact, Request::Campaign, Request::Transfer(NodeId(2))] {
        assert_eq!(request.to_string().parse(), Ok(request));
    }
    for wrong in ["", "propose", "propose ab", "read", "read x", "compact x", "campaign now", "transfer 99", "buy a"] {
        assert!(wrong.parse::<Request<char>>().is_err(), "{wrong:?}");
    }
}

#[test]
fn the_parts_of_a_snapshot_are_complete() {
    let state: Bytes = b"abcdefg".as_slice().into();
    let check = |offset: u64, size: usize, expected: &[&str]| {
        let parts: Vec<_> = SnapshotPart::cut(Slot(4), &state, offset, size).collect();
        let texts: Vec<_> = parts.iter().map(|part| format!("{}:{}", part.offset, part.part)).collect();
        assert_eq!(texts, expected);
        assert!(parts.iter().all(|part| part.total == 7 && part.upto == Slot(4)));
    };
    check(0, 3, &["0:abc", "3:def", "6:g"]);
    check(3, 3, &["3:def", "6:g"]);
    check(0, 99, &["0:abcdefg"]);
    check(7, 3, &["7:"]);
    check(99, 3, &["7:"]);
    assert_eq!(SnapshotPart::cut(Slot(0), &Bytes::default(), 0, 3).count(), 1);
}
