//! Histories whose verdict is known.

use paxos_judge::{Call, End, Explanation, Verdict, judge};

use crate::{append, call, cas, get, ok, put};

fn holds(calls: &[Call]) {
    let verdict = judge(calls).unwrap();
    assert!(matches!(verdict, Verdict::Linearizable { .. }), "{verdict:?}");
}

fn fails(calls: &[Call]) -> Explanation {
    match judge(calls).unwrap() {
        Verdict::NotLinearizable(why) => why,
        verdict => panic!("{verdict:?}"),
    }
}

#[test]
fn a_stale_read_is_found() {
    let why = fails(&[ok(1, 1, 2, put("old")), ok(1, 3, 4, put("new")), ok(2, 5, 6, get(Some("old")))]);
    assert_eq!(why.misfit, ok(2, 5, 6, get(Some("old"))));
    assert_eq!(why.prefix, [ok(1, 1, 2, put("old")), ok(1, 3, 4, put("new"))]);
    assert_eq!(why.value.as_deref(), Some("new"));
    assert_eq!(
        why.to_string(),
        "the history of key \"k\" is not linearizable. A valid order exists for 2 operations (start and end \
         times are in brackets):\n  client 1 [1..2]: put \"old\"\n  client 1 [3..4]: put \"new\"\n\
         At that point the value is \"new\". No valid order \
         explains the response to this operation:\n  client 2 [5..6]: get = \"old\""
    );
}

#[test]
fn reads_that_see_a_write_and_then_do_not_are_found() {
    // While the write is running, a read may find the new value or not. But after one read has found it, a later read
    // must find it too.
    let write = ok(1, 1, 10, put("a"));
    holds(&[write.clone(), ok(2, 2, 3, get(None)), ok(2, 4, 5, get(Some("a")))]);
    let why = fails(&[write, ok(2, 2, 3, get(Some("a"))), ok(2, 4, 5, get(None))]);
    assert_eq!(why.misfit, ok(2, 4, 5, get(None)));
    assert_eq!(why.prefix.len(), 2, "the write is there, since its effect is needed");
}

/// The mistakes of a store that a history can show, each beside the same history without the mistake. `brute_force`
/// checks many more histories.
#[test]
fn mistakes_are_found() {
    let written = ok(1, 1, 2, put("a"));
    let swap = |client, value, swapped| ok(client, 3, 4, cas(Some("a"), value, swapped));
    holds(&[written.clone(), swap(1, "b", true), swap(2, "c", false)]);
    fails(&[written.clone(), swap(1, "b", true), swap(2, "c", true)]); // one of the two updates is lost
    fails(&[written, ok(2, 3, 4, get(None))]); // an acknowledged write is gone

    // The client has received no answer. The append can be executed once or never, but not twice.
    let [lost, read] = [call(1, 1, End::Unknown, append("a")), ok(2, 9, 10, get(Some("a")))];
    holds(&[lost.clone(), read]);
    holds(&[lost.clone(), ok(2, 9, 10, get(None))]);
    fails(&[lost, ok(2, 9, 10, get(Some("aa")))]);
    fails(&[call(1, 1, End::Failed(2), put("a")), ok(2, 3, 4, get(Some("a")))]); // a failed write was executed
}

#[test]
fn keys_are_judged_one_by_one() {
    let other = |call: Call| Call { key: "other".into(), ..call };
    holds(&[ok(1, 1, 2, put("a")), other(ok(1, 3, 4, get(None)))]);
    let why = fails(&[ok(1, 1, 2, put("a")), other(ok(1, 3, 4, get(Some("a"))))]);
    assert_eq!(why.key, "other");
    let verdict = judge(&[ok(1, 1, 2, put("a")), other(ok(1, 3, 4, get(None)))]).unwrap();
    assert_eq!(verdict, Verdict::Linearizable { calls: 2, keys: 2 });
}

#[test]
fn a_client_that_overlaps_itself_is_refused() {
    let check = |first: Call, second: Call| {
        let error = judge(&[second, first]).unwrap_err().to_string();
        assert!(error.contains("a client must run one operation at a time"), "{error}");
    };
    check(ok(1, 1, 5, put("a")), ok(1, 4, 6, get(Some("a"))));
    check(call(1, 1, End::Unknown, put("a")), ok(1, 8, 9, get(Some("a"))));
    check(call(1, 1, End::Failed(5), put("a")), ok(1, 4, 6, get(None)));
    check(ok(1, 1, 5, put("a")), Call { key: "other".into(), ..ok(1, 4, 6, get(None)) });
    holds(&[ok(1, 1, 5, put("a")), ok(1, 5, 6, get(Some("a")))]);
}
