//! Tests reading and writing histories in the `paxos-history/1` format, and the verdicts for the example files.
//! `ok(client, start, end, action)` builds a call that returned.

use std::io::{BufReader, Read as _, repeat};

use paxos_judge::{Action, Before, Call, End, MAX_LINE, Verdict, judge, judge_trace, read_history, write_history};

use crate::{append, call, cas, get, ok, put};

#[test]
fn a_line_in_the_documented_format_is_parsed() {
    let line = r#"{"client":1,"op":"cas","key":"k","value":"v","expect":null,"invoke_ns":1,"return_ns":2,"outcome":"ok","result":null,"swapped":true,"existed":false,"has_prev":false}"#;
    let before = Before { existed: Some(false), value: None };
    let action = Action::CompareAndSwap { expect: None, value: "v".into(), swapped: true, before };
    assert_eq!(read_history(line.as_bytes()), Ok(vec![ok(1, 1, 2, action)]));
}

#[test]
fn histories_survive_a_round_trip() {
    let previous_value = |value: Option<&str>| Before { existed: None, value: Some(value.map(str::to_owned)) };
    let calls = [
        ok(1, 1, 2, get(None)),
        ok(2, 1, 2, get(Some("a \"quoted\" \n value"))),
        ok(3, 1, 2, put("v")),
        ok(4, 1, 2, Action::delete()),
        ok(5, 1, 2, append("")),
        ok(6, 1, 2, cas(None, "v", true)),
        ok(7, 1, 2, cas(Some("w"), "v", false)),
        ok(8, 1, 2, Action::Put { value: "v".into(), before: previous_value(None) }),
        ok(9, 1, 2, Action::Delete { before: previous_value(Some("w")) }),
        ok(10, 1, 2, Action::Append { suffix: "v".into(), before: Before { existed: Some(true), value: None } }),
        call(11, 1, End::Failed(3), put("v")),
        call(12, u64::MAX, End::Unknown, put("v")),
        call(13, 1, End::Unknown, cas(None, "v", false)),
        Call { key: "ключ".into(), ..ok(14, 1, 1, get(None)) },
    ];

    let mut encoded = Vec::new();
    write_history(&calls, &mut encoded).unwrap();

    assert_eq!(encoded.iter().filter(|byte| **byte == b'\n').count(), calls.len());
    assert_eq!(read_history(&encoded[..]).unwrap(), calls);
}

#[test]
fn errors_report_the_line_number_and_the_cause() {
    let valid_line = r#"{"client":1,"op":"get","key":"k","invoke_ns":1,"return_ns":2,"outcome":"ok"}"#;
    // Puts `line` on line 3, after a valid line and an empty one.
    let assert_rejected = |line: &str, expected_message: &str| {
        let error = read_history(format!("{valid_line}\n\n{line}\n{valid_line}").as_bytes()).unwrap_err();
        assert_eq!(error.line, 3, "{error}");
        assert!(error.what.contains(expected_message), "{error}");
        assert!(error.to_string().starts_with("line 3: "));
    };

    assert_rejected("nonsense", "expected ident in column 2");
    assert_rejected("{", "expected one whole JSON object on each line");
    assert_rejected(&format!("[{valid_line}]"), "expected one whole JSON object on each line");
    assert_rejected(&format!("{valid_line}\r{valid_line}"), "save the file with newlines");
    assert_rejected(&valid_line.replace("\"key\"", "\"value\":\"v\",\"key\""), "`result` is missing");
    assert_rejected(&valid_line.replace("get", "scan"), "unknown variant `scan`");
    assert_rejected(&valid_line.replace("\"op\":\"get\",", ""), "missing field `op`");
    assert_rejected(&valid_line.replace("\"key\"", "\"keys\""), "unknown field `keys`");
    assert_rejected(&valid_line.replace("get", "put"), "`value` is missing");
    assert_rejected(&valid_line.replace("get\"", "cas\",\"value\":\"v\""), "`swapped` is missing");
    assert_rejected(&valid_line.replace(",\"return_ns\":2", ""), "`return_ns` is missing");
    assert_rejected(&valid_line.replace("\"return_ns\":2", "\"return_ns\":0"), "`return_ns` is before `invoke_ns`");
    assert_rejected(&valid_line.replace("\"client\":1", "\"client\":-1"), "invalid value");
}

#[test]
fn an_endless_line_is_rejected_at_the_length_limit() {
    let endless_input = || BufReader::new((&b"\n"[..]).chain(repeat(b'[')));
    let history_error = read_history(endless_input()).unwrap_err();
    let trace_error = judge_trace(endless_input()).unwrap_err();
    assert_eq!(
        (history_error.line, history_error.to_string()),
        (2, "line 2: the line is longer than 16 MiB".to_owned())
    );
    assert_eq!(trace_error, history_error);

    let input_at_limit = format!("{}\n{}", " ".repeat(MAX_LINE - 1), "nonsense");
    assert_eq!(read_history(input_at_limit.as_bytes()).unwrap_err().line, 2, "the longest is read");

    assert_eq!(judge_trace(&b"\n"[..]).unwrap_err().to_string(), "the trace is empty");
}

#[test]
fn example_histories_get_the_verdicts_in_their_file_names() {
    let round_trip_and_check = |text: &str| {
        let history = read_history(text.as_bytes()).unwrap();
        let mut encoded = Vec::new();
        write_history(&history, &mut encoded).unwrap();
        assert_eq!(read_history(&encoded[..]).unwrap(), history);
        judge(&history).unwrap()
    };

    let verdict = round_trip_and_check(include_str!("../../histories/linearizable.ndjson"));
    // The file also contains a failed call, which isn't counted.
    assert_eq!(verdict, Verdict::Linearizable { calls: 11, keys: 2 });

    let Verdict::NotLinearizable(explanation) = round_trip_and_check(include_str!("../../histories/stale-read.ndjson"))
    else {
        panic!("it is stale")
    };
    assert_eq!((explanation.misfit.client, explanation.misfit.invoke), (2, 500));

    // The read isn't stale if the write that replaced its value was still in flight, or if the put with an unknown
    // outcome may have written the same value again.
    let stale_read = include_str!("../../histories/stale-read.ndjson");
    let concurrent_write = stale_read.replace("\"return_ns\":400", "\"return_ns\":700");
    assert!(matches!(round_trip_and_check(&concurrent_write), Verdict::Linearizable { .. }), "both are under way");

    let same_value_rewritten = stale_read.replace("\"value\":\"red\"", "\"value\":\"blue\"");
    assert!(
        matches!(round_trip_and_check(&same_value_rewritten), Verdict::Linearizable { .. }),
        "it may have been written again"
    );
}
