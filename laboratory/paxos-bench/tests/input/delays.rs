//! Tests how files of network delays are read, in particular how the parser works out their units and finds the right
//! columns. The sample files have a location called `us`, which the parser must not mistake for microseconds.

use paxos_bench::{Network, RoundTrips, Selection};

/// Parses a file of delays and selects all its locations.
fn parse(text: &str) -> Result<Selection, String> {
    RoundTrips::read(text)?.select(&[], &[])
}

/// Asserts that each of `files` describes the same three-location network, and produces `warning_count` warnings.
fn assert_same_network(files: &[&str], warning_count: usize) {
    let expected = Network::from_round_trips("us,eu,80\nus,asia,150\neu,asia,210").unwrap();
    for file in files {
        let Selection { network, warnings, .. } = parse(file).expect(file);
        assert_eq!((&network, warnings.len()), (&expected, warning_count), "{file:?}: {warnings:?}");
    }
}

#[test]
fn other_units_and_one_way_delays_are_converted() {
    for corner_cell in ["us", "usec", "RTT (µs)"] {
        let network = parse(&format!("{corner_cell},a,b\na,0,400\nb,400,0")).unwrap().network;
        // A round trip of 400 µs means a one-way delay of 200,000 ns.
        assert_eq!(network.way(0, 1), 200_000, "{corner_cell}");
    }

    let files = [
        "from,to,us\nus,eu,80000\nus,asia,150000\neu,asia,210000",
        "from,to,delay_us\nus,eu,80000\nus,asia,150000\neu,asia,210000",
        "from,to,latencyMicros\nus,eu,80000\nus,asia,150ms\neu,asia,210000",
        "from,to,seconds\nus,eu,0.08\nus,asia,0.15\neu,asia,0.21",
        "Latency in microseconds\n\n,us,eu,asia\nus,0,80000,150000\neu,,0,210000\nasia,,,0",
        "# unit: us\nus eu 80000\nus asia 150000\neu asia 210000",
        "from,to,one_way_ms\nus,eu,40\nus,asia,75\neu,asia,105",
        "OWD [ns],us,eu,asia\nus,0,4e7,75e6\neu,,0,105e6\nasia,,,0",
        "# One-way delays (us)\nus,eu,40000\nus,asia,75000\neu,asia,105000",
        "# ping times; halve them for one-way delays\nus,eu,80\nus,asia,150\neu,asia,210",
        "# halve a round trip for the one-way delay\nus,eu,80\nus,asia,150\neu,asia,210",
        "# converted from times in microseconds\nfrom,to,ms\nus,eu,80\nus,asia,150\neu,asia,210",
    ];
    assert_same_network(&files, 1);
}

#[test]
fn words_that_only_look_like_units_are_ignored() {
    let files = [
        "us,eu,asia\n0,80,150\n80,0,210\n150,210,0",
        "us,eu,asia\nus,0,80,150\neu,80,0,210\nasia,150,210,0",
        "Region(s),us,eu,asia\nus,0,80,150\neu,80,0,210\nasia,150,210,0",
        "AWS us regions,us,eu,asia\nus,0,80,150\neu,80,0,210\nasia,150,210,0",
        "ping,us,eu,asia\nus,0,80,150\neu,80,0,210\nasia,150,210,0",
        "# Azure's pings in US regions, for 60 seconds, begun in us-east-1\nus,eu,80\nus,asia,150\neu,asia,210",
        "us eu 80000 us\nus asia 0.15s\neu asia 210 ms",
    ];
    assert_same_network(&files, 0);
}

#[test]
fn index_columns_and_other_statistics_are_skipped() {
    let without_a_warning = [
        ",from,to,ms\n0,us,eu,80\n1,us,asia,150\n2,eu,asia,210",
        "1 us eu 80\n2 us asia 150\n7 eu asia 210",
        "from to rtt\n1 us eu 80\n2 us asia 150\n3 eu asia 210",
        "#,place,us,eu,asia\n1,us,0,80,150\n2,eu,80,0,210\n3,asia,150,210,0",
        ",us,eu,asia\n0,0,80,150\n1,80,0,210\n2,150,210,0",
        "rtt,from,to\n80,us,eu\n150,us,asia\n210,eu,asia",
    ];
    assert_same_network(&without_a_warning, 0);

    let with_a_warning = [
        "from,to,min,avg,max\nus,eu,70,80,99\nus,asia,140,150,160\neu,asia,200,210,290\nTotal,,410,440,549",
        "id;date;src;dst;rtt_max;rtt_median;jitter_us\n1;May;us;eu;99;80;5\n2;May;us;asia;160;150;5\n3;May;eu;asia;290;210;",
        "a,b,latency,unit\nus,eu,80,ms\nus,asia,150000,us\neu,asia,0.21,s",
    ];
    assert_same_network(&with_a_warning, 1);
}

#[test]
fn ambiguous_file_causes_an_error_or_a_warning() {
    for (text, expected_prefix) in [
        ("a,b,70,80,99\na,c,1,2,3", "line 1: found several numbers for one pair"),
        ("from,to,monday,tuesday\na,b,70,80", "line 1: cannot tell which column"),
        ("from,to,min,avg\na,b,70,5,80,5", "line 2: found 6 fields, but the header has only 4"),
        ("from,to,min,avg\na,b,7,8\n,c,7,8", "line 3: expected two location names"),
        ("from;to;us\na;b;136.000", "line 2: 136.000 is ambiguous"),
        ("from;to;us\na;b;136,000", "line 2: 136,000 is ambiguous"),
        ("a,b,80000", "line 1: invalid time \"80000\": expected at most 60000 ms. If the times are in microseconds"),
    ] {
        let error = parse(text).expect_err(text);
        assert!(error.starts_with(expected_prefix), "{text:?}: {error}");
    }

    assert!(parse("a,b,42000").unwrap().warnings.concat().contains("If the times are in microseconds"));
}
