//! Tests reading files of round-trip times: the supported formats, the error messages and selecting locations.

use crate::{MILLISECOND, Network, RoundTrips, Selection};

#[test]
fn all_formats_give_the_same_network() {
    let expected =
        Network::from_round_trips(",Oslo,New York,Rome\nOslo,0,90.5,42\nNew York,90.5,0,110\nRome,42,110,0\n");
    assert_eq!(expected.as_ref().map(|network| network.way(1, 0)), Ok(45_250_000));

    // The same three times as spreadsheets, triangular tables, lists of pairs, Markdown and text copied from a browser.
    for text in [
        "sep=;\r\nfrom;Oslo;New York;Rome;;\r\nOslo;0;90,5;42;;\r\nNew York;90,5;0;110;;\r\nRome;42;110;0;;\r\n;;;\r\n",
        "\tOslo\tNew York\tRome\rOslo\t\t90.5\t42\rNew York\t\t\t110\rRome",
        "Round trips, in ms\n\n;;Oslo;New York;Rome\n;rome;42;110;-\n;OSLO;-;90,5;42\n;new york;90,5;-;110",
        "Oslo,New York,Rome\n0,\"90,5\",42\n\"90,5\",0,110\n42,110,0",
        "Oslo\nNew York, 90.5\nRome, 42, 110",
        "# measured with ping\n      Oslo  \"New York\"  Rome\nOslo  0\n\"New York\"  90.5 ms  0\nRome  42ms  110  0\n",
        "| | Oslo | New York | Rome |\n|---|--:|--:|--:|\n| Oslo | – | 90.5 ms | 42 |\n| New York | | – | 110 |\n| Rome | | | – |",
        "from,to,ms\nOslo, \"New York\", 90.5\nOslo,Rome,42\nRome,New York,110\nRome,Oslo,42",
        "Oslo \"New York\" 90,5\nOslo Rome 42,0\nRome \"New York\" 110",
        "Oslo;New York;90,5\nOslo;Rome;42\nRome;New York;110",
        ",North,,South\n,Oslo,New York,Rome,Notes\nOslo,0,90.5,42,new\nNew York,90.5,0,110\nRome,42,110,0",
        ",Oslo,New York,Rome\nOslo,,90.5,42\nNew York,,,110",
        ",Oslo,New York,Rome\nÓslo,NA,90.5,42\nnew-york,90.5,NA,110\nRo\u{302}me,42,110,NA\nMeasured in May",
        ",Oslo,New York,Rome,Mean\nOslo,0,90.5,42,44\nNew York,,0,110,67\nRome,,,0,51\nGrand Total,0,90.5,152,162",
        ",Oslo,New York,Rome,All\nOslo,0,90.5,42,44\nNew York,90.5,0,110,67\nRome,42,110,0,51\nAll,44,67,51,54",
        "from,to,ms\nOslo,New York,90.5\nOslo,Rome,42\nRome,Oslo,\nRome,New York,110\nTotal,,242.5",
        "Text, and more.\n\n| From | **Oslo** | `New York` |\n|-|-|-|\n| **Oslo** | | **90.5** |\n| [Rome](r) | 42 | 110 |\n\n\
         More text.\n\n| From | Rome |\n|-|-|\n| __New York__ | 110 |\n{: caption}",
        "To \\ From\tOslo\tNew York\tRome\nOslo\t\n0ms\n90.5ms\n42ms\nNew York\t\n90.5ms\n0ms\n110ms\nRome\t\n42ms\n110ms\n0ms",
    ] {
        assert_eq!(Network::from_round_trips(text), expected, "{text:?}");
    }
}

#[test]
fn invalid_files_are_rejected_with_a_specific_error() {
    for (text, expected_error) in [
        ("# nothing\n", "the file contains no round-trip times"),
        ("0,1\n1,0", "the locations have no names"),
        ("a,b,1\na,c,2", "the round trip from b to c is missing"),
        ("a,b,1\na,b,2", "line 2: the round trip from a to b is 2 ms here, but 1 ms on line 1"),
        (",a,b\na,0,-4\nb,4,0", "line 2: invalid time \"-4\""),
        (",a,b,c\na,0,4,soon", "line 2: invalid time \"soon\""),
        (",a,b\na,0,4,5", "line 2: the row has more times (3) than there are columns (2)"),
        (",a,A\na,0,4", "two locations are named \"A\""),
        ("a b c\na 0 40 50\nb 0 60\nc 0", "line 3: 60 ms is too long for a round trip within b"),
        ("a,b,4\nb,a,40", "line 1: the round trip from a to b is 4 ms, but 40 ms in the other direction"),
        ("  a b c\na  42 30\nb 42  35\nc 30 35", "line 2: 42 ms is too long for a round trip within a"),
        ("a,b,42\na,c,\"1,205\"\nb,c,900", "line 2: 1,205 is ambiguous: write 1205 or 1.205"),
        (",a,b\na,0,40\nb,40,0\nSuma,40,40", "\"Suma\" has a row but no column"),
        (",a,b,Rome\na,0,9,8\nb,9,0,7\nRoma,8,7,0", "\"Rome\" has a column but no row"),
        (",a,b,c\na,,40,0\nb,40,,0", "\"c\" has a column but no row"),
        ("a,b,40\na,c,0\nb,c,0", "line 2: the round trip from a to c seems to be missing: 0 ms"),
        ("a,a,0", "expected at least two locations"),
    ] {
        let error = Network::from_round_trips(text).expect_err(text);
        assert!(error.starts_with(expected_error), "{text:?}: {error}");
    }
}

#[test]
fn names_that_resemble_blanks_numbers_or_each_other_are_accepted() {
    for names in [["EU", "NA", "x"], ["San José", "San Jose", "Max"], ["Hall 1", "Hall 2", "Hall 3"]] {
        let [a, b, c] = names;
        let table = format!(",{a},{b},{c}\n{a},0,8,6\n{b},8,NA,4\n{c},6,4,0");
        let pair_list = format!("{a},{b},8\n{a},{c},6\n{b},{c},4");

        for text in [table, pair_list] {
            let network = Network::from_round_trips(&text).expect(&text);
            assert_eq!((network.way(1, 2), network.regions), (2 * MILLISECOND, names.map(String::from).into()));
        }
    }
}

#[test]
fn bad_times_matter_only_for_the_selected_locations() {
    let text = ";Bern, CH;Rome (eu-south-9);Lima;Gap;Bad;Zero\n\
                Bern, CH;;20;200;;?;0\nRome (eu-south-9);20;;210;30;9;0\nLima;200;210;;;;0\nGap;;30\nBad;?;9";

    // Without a list of clients, the locations with bad times are skipped.
    let Selection { network, nodes, clients, warnings } = select(text, "eu-south-9,Bern, CH,bern ch", "").unwrap();
    assert_eq!(nodes, [0, 1, 1]);
    assert_eq!(clients, [1, 0, 2]);
    assert_eq!(network.way(2, 1), 100 * MILLISECOND);
    let skipped: Vec<_> = warnings.iter().filter_map(|warning| warning.split('"').nth(1)).collect();
    assert_eq!(skipped, ["Gap", "Bad", "Zero"]);

    // Selecting one of them explicitly is an error, as is an unknown name.
    for (client, expected_error) in
        [("Gap", "is missing"), ("Bad", "invalid time"), ("Zero", "0 ms"), ("Rome", "unknown location")]
    {
        assert!(select(text, "Bern, CH", client).unwrap_err().contains(expected_error), "{client}");
    }
}

#[test]
fn zero_time_between_colocated_locations_is_only_a_warning() {
    assert_eq!(select("a,b,0\na,c,40\nb,c,41", "", "").unwrap().warnings, ["the round trip from a to b is 0 ms"]);
}

#[test]
fn network_setting_selects_locations_from_a_large_file() {
    let pairs: Vec<_> = (1..150).map(|index| format!("p{index},p0,{index}")).collect();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, pairs.join("\n")).unwrap();
    let load = |selection: &str| Network::from_file(&format!("{}{selection}", file.path().display())).unwrap();

    assert_eq!(load(":p140+p0").unwrap().one_way, [[0, 70 * MILLISECOND], [70 * MILLISECOND, 0]]);
    assert!(load("").unwrap_err().ends_with(&format!("write network={}:A+B+C", file.path().display())));
}

/// Parses `text` and selects the given comma-separated locations.
fn select(text: &str, nodes: &str, clients: &str) -> Result<Selection, String> {
    let [nodes, clients] =
        [nodes, clients].map(|list| list.split_terminator(',').map(String::from).collect::<Vec<_>>());
    RoundTrips::read(text)?.select(&nodes, &clients)
}
