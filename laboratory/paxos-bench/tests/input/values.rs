//! Tests the parser for `--set` values: which units and spellings it accepts, and how it reports a value that might not
//! mean what the user intended.

use crate::apply_input;

#[test]
fn units_and_alternative_spellings_are_accepted() {
    for (variant, canonical) in [
        ("value=4kB", "value=4000"),
        ("value=4 KiB", "value=4096"),
        ("workload.payload=1.1k", "value=1100"),
        ("rate=10k", "rate=10000"),
        ("rate=2.5k ops/s", "rate=2500"),
        ("workload.arrivals=counted:1k", r#"workload.arrivals={"counted":1000}"#),
        ("workload.keys=1M", "workload.keys=1000000"),
        ("clients=1_000", "clients=1000"),
        ("workload.conflict=5 %", "workload.conflict=5"),
        ("workload.ask=n2", "workload.ask=2"),
        ("workload.private=True", "workload.private=true"),
        ("length=500 ms", "length=500000000"),
        ("length=2 Seconds", "length=2s"),
        ("network=250\u{3bc}s", "network=0.25ms"),
        ("costs.sync=1..5ms", "costs.sync=[1000000,5000000]"),
        ("timing.election=150-300 ms", "timing.election=150ms..300ms"),
        ("delay=n1-n2:20 ms", "delay=1-2:20ms"),
        ("slow-disk=n2:10x", "slow-disk=2:10"),
    ] {
        let [variant_setting, canonical_setting] = [variant, canonical].map(|change| {
            let (cell, _) = apply_input("multi", change, None).expect(change);
            cell.setting
        });
        assert_eq!(variant_setting, canonical_setting, "{variant}");
    }
}

#[test]
fn value_that_would_be_misread_is_rejected() {
    for (change, expected_message) in [
        ("batch=16ms", "expected a whole number"),
        ("batch=1m", "expected a whole number"),
        ("workload.payload=4us", "bytes"),
        ("workload.arrivals=poisson:5ms", "per second"),
        ("value=4,000", "a comma separates values"),
        ("rate=10,000", "a comma separates values"),
        ("clients=2.5", "expected a whole number"),
        ("timing.election=300ms", "a range"),
        (r#"network={"regions":["a"],"one_way":[[1000]],"jitter":0,"loss":5}"#, r#"unknown setting "loss""#),
    ] {
        let error = apply_input("multi", change, None).expect_err(change);
        assert!(error.contains(expected_message), "{change}: {error}");
    }

    let error = apply_input("multi", "faults=[]", Some("1ms crash 2")).unwrap_err();
    assert!(error.contains("would replace"));
}

#[test]
fn error_for_a_time_of_a_day_or_more_states_the_limit() {
    for (change, schedule) in [
        ("length=86400s", None),
        ("timing.election=1s..100000s", None),
        ("timing.election=1-100000s", None),
        ("network=100000s", None),
        ("disk=100000s", None),
        ("", Some("100000s crash 2")),
    ] {
        let error = apply_input("multi", change, schedule).expect_err(change);
        assert!(error.contains("shorter than a day"), "{change}: {error}");
    }
}

#[test]
fn ambiguous_value_causes_a_warning() {
    let warnings_for = |change| {
        let (_, warnings) = apply_input("multi", change, None).expect(change);
        warnings.concat()
    };

    assert!(warnings_for("reads=0.5").starts_with("reads=0.5 means 0.5%"));
    assert!(warnings_for("network.jitter=1ms,2").starts_with("network.jitter=2 means 2 nanoseconds"));
    assert!(warnings_for("costs.sync=[1,2]").contains("nanoseconds"));
    assert_eq!(warnings_for("reads=0.5%&network.jitter=0&costs.sync=1..2ms"), "");
}
