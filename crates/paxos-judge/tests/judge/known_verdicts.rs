//! Tests the linearizability checker on small handwritten histories whose verdicts are known.
//! `ok(client, start, end, action)` builds a call that returned, and an explanation's `misfit` is the call whose
//! response can't be explained.

use paxos_judge::{Call, End, Explanation, Verdict, judge};

use crate::{append, call, cas, get, ok, put};

fn assert_linearizable(calls: &[Call]) {
    let verdict = judge(calls).unwrap();
    assert!(matches!(verdict, Verdict::Linearizable { .. }), "{verdict:?}");
}

/// Asserts that `calls` are not linearizable, and returns the checker's explanation.
fn assert_not_linearizable(calls: &[Call]) -> Explanation {
    match judge(calls).unwrap() {
        Verdict::NotLinearizable(explanation) => explanation,
        verdict => panic!("{verdict:?}"),
    }
}

#[test]
fn a_stale_read_is_detected_and_explained() {
    let explanation =
        assert_not_linearizable(&[ok(1, 1, 2, put("old")), ok(1, 3, 4, put("new")), ok(2, 5, 6, get(Some("old")))]);

    assert_eq!(explanation.misfit, ok(2, 5, 6, get(Some("old"))));
    assert_eq!(explanation.prefix, [ok(1, 1, 2, put("old")), ok(1, 3, 4, put("new"))]);
    assert_eq!(explanation.value.as_deref(), Some("new"));
    assert_eq!(
        explanation.to_string(),
        "the history of key \"k\" is not linearizable. A valid order exists for 2 operations (start and end \
         times are in brackets):\n  client 1 [1..2]: put \"old\"\n  client 1 [3..4]: put \"new\"\n\
         At that point the value is \"new\". No valid order \
         explains the response to this operation:\n  client 2 [5..6]: get = \"old\""
    );
}

#[test]
fn a_write_must_stay_visible_once_it_has_been_read() {
    // While the write is in flight, a read may or may not see the new value. Once one read has seen it, all later reads
    // must see it too.
    let write = ok(1, 1, 10, put("a"));
    assert_linearizable(&[write.clone(), ok(2, 2, 3, get(None)), ok(2, 4, 5, get(Some("a")))]);

    let explanation = assert_not_linearizable(&[write, ok(2, 2, 3, get(Some("a"))), ok(2, 4, 5, get(None))]);
    assert_eq!(explanation.misfit, ok(2, 4, 5, get(None)));
    assert_eq!(explanation.prefix.len(), 2, "the write is there, since its effect is needed");
}

/// Contrasts histories that reveal typical store bugs with similar histories that are correct. The `brute_force` module
/// covers many more.
#[test]
fn typical_store_bugs_are_detected() {
    let initial_put = ok(1, 1, 2, put("a"));
    let swap = |client, value, swapped| ok(client, 3, 4, cas(Some("a"), value, swapped));
    assert_linearizable(&[initial_put.clone(), swap(1, "b", true), swap(2, "c", false)]);
    // One of the two updates is lost.
    assert_not_linearizable(&[initial_put.clone(), swap(1, "b", true), swap(2, "c", true)]);
    // An acknowledged write is lost.
    assert_not_linearizable(&[initial_put, ok(2, 3, 4, get(None))]);

    // The client received no response, so the append may be executed once or never, but not twice.
    let unknown_append = call(1, 1, End::Unknown, append("a"));
    let read = ok(2, 9, 10, get(Some("a")));
    assert_linearizable(&[unknown_append.clone(), read]);
    assert_linearizable(&[unknown_append.clone(), ok(2, 9, 10, get(None))]);
    assert_not_linearizable(&[unknown_append, ok(2, 9, 10, get(Some("aa")))]);

    // A write took effect although it was reported as failed.
    assert_not_linearizable(&[call(1, 1, End::Failed(2), put("a")), ok(2, 3, 4, get(Some("a")))]);
}

#[test]
fn keys_are_checked_independently() {
    let on_other_key = |call: Call| Call { key: "other".into(), ..call };
    assert_linearizable(&[ok(1, 1, 2, put("a")), on_other_key(ok(1, 3, 4, get(None)))]);

    let explanation = assert_not_linearizable(&[ok(1, 1, 2, put("a")), on_other_key(ok(1, 3, 4, get(Some("a"))))]);
    assert_eq!(explanation.key, "other");

    let verdict = judge(&[ok(1, 1, 2, put("a")), on_other_key(ok(1, 3, 4, get(None)))]).unwrap();
    assert_eq!(verdict, Verdict::Linearizable { calls: 2, keys: 2 });
}

#[test]
fn overlapping_calls_from_one_client_are_rejected() {
    let assert_rejected = |first: Call, second: Call| {
        let error = judge(&[second, first]).unwrap_err().to_string();
        assert!(error.contains("a client must run one operation at a time"), "{error}");
    };

    assert_rejected(ok(1, 1, 5, put("a")), ok(1, 4, 6, get(Some("a"))));
    assert_rejected(call(1, 1, End::Unknown, put("a")), ok(1, 8, 9, get(Some("a"))));
    assert_rejected(call(1, 1, End::Failed(5), put("a")), ok(1, 4, 6, get(None)));
    assert_rejected(ok(1, 1, 5, put("a")), Call { key: "other".into(), ..ok(1, 4, 6, get(None)) });

    // A call may start at the instant when the previous one ends.
    assert_linearizable(&[ok(1, 1, 5, put("a")), ok(1, 5, 6, get(Some("a")))]);
}
