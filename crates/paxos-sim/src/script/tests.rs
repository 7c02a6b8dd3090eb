//! Tests of the script parser, its error messages and message selection.

use super::*;

const HEADER: &str = "protocol basic\nnodes 3\n";

/// Returns the error message for a script that must fail to parse.
fn parse_error(text: &str) -> String {
    Script::parse(text).expect_err("a script that cannot be read").to_string()
}

/// Parses `text` as the body of a three-node script and returns its commands.
fn parse_commands(text: &str) -> Vec<Command> {
    let script = Script::parse(&format!("{HEADER}{text}")).unwrap_or_else(|error| panic!("{text:?}: {error}"));
    script.lines.into_iter().filter_map(|line| line.command).collect()
}

#[test]
fn errors_report_the_line_and_the_reason() {
    let assert_error =
        |text: &str, expected| assert!(parse_error(text).contains(expected), "{text:?} says {:?}", parse_error(text));

    assert_error("", "the protocol is missing");
    assert_error("protocol\nnodes 3\n", "line 1: `protocol` takes exactly one value");
    // A script may have at most 16 MiB.
    assert_error(&"#".repeat(17 << 20), "at most");

    for (lines, expected) in [
        ("", "the number of nodes is missing"),
        ("nodes 0", "line 2: the number of nodes must be between 1 and 63"),
        ("nodes 64", "line 2: the number of nodes must be between 1 and 63"),
        ("nodes many", "line 2: invalid number \"many\": expected a whole number"),
        ("nodes 300", "line 2: invalid number \"300\": it is too large"),
        ("nodes 3\ncrash node1", "line 3: invalid node \"node1\""),
        ("nodes 4\nquorums flexible 2 2", "{n1,n2} could elect a proposer and {n3,n4} could choose a value"),
        ("nodes 3\nquorums of-one", "quorums: expected majority"),
        ("nodes 3\nfly n1", "line 3: invalid command `fly n1`\nhelp: the commands are (with optional parts"),
        ("nodes 3\ncrash 1", "line 3: invalid node \"1\""),
        ("nodes 3\ncrash n99", "line 3: node 99 is out of range"),
        ("nodes 3\ndrop", "line 3: expected a message"),
        ("nodes 3\ncut", "line 3: invalid command `cut`\nhelp: the syntax is `cut n1 [n2]`"),
        ("nodes 3\ndeliver n1", "line 3: `n1` doesn't identify a message"),
        ("nodes 3\ndeliver n1 Prepare", "line 3: expected the receiver before `Prepare`"),
        ("nodes 3\ncut n1 n2 n3", "line 3: too many nodes"),
        ("nodes 3\nheal all", "line 3: invalid node \"all\""),
        ("nodes 3\ndisk maybe", "line 3: invalid value \"maybe\": expected `at-once` or `manual`"),
        ("nodes 3\nexpect Peace", "line 3: invalid invariant \"Peace\""),
        ("nodes 3\nsync\nnodes 4", "line 4: `nodes` must be in the header"),
    ] {
        assert_error(&format!("protocol basic\n{lines}\n"), expected);
    }
}

/// The parser must skip only the lines that a replay has written. If it also skipped mistyped commands, a replay would
/// silently check a shorter script.
#[test]
fn indented_commands_are_not_skipped() {
    // Replay output is skipped at any indentation. The golden scripts cover every kind of result at its usual
    // indentation.
    for output_line in [
        "\tdisk     n1 synced",
        "disk     n1 synced",
        "        elect    n1 → n1 n2 n3  Prepare b1.1",
        " n1      n2      n3",
        " ?       │       │            request to n1: propose a",
        " ├──────▶│       │   elect    Prepare b1.1",
        "held: every invariant, after every command",
    ] {
        assert_eq!(
            parse_commands(&format!("crash n1\n{output_line}\n")),
            [Command::Crash(NodeId(1), 0)],
            "{output_line}"
        );
    }

    // Commands are recognised despite unusual spacing, punctuation and capitalisation.
    let expected = parse_commands("crash n3\nrestart n3\ncut n1 n2\nrequest n1 propose a b\n");
    assert_eq!(expected.len(), 4);
    for variant in [
        "    crash n3\n    restart n3\n    cut n1 n2\n    request n1 propose a b\n",
        "\tcrash\tn3\r\n\trestart\tn3\r\n\tcut\tn1\tn2\r\n\trequest\tn1\tpropose a b\r\n",
        "crash N3,\nrestart N3,\ncut n1, n2\nrequest n1 propose a b   # two words\n",
        "    crash    n3\n    restart  n3\n    cut      n1 n2\n    request  n1 propose a b\n",
    ] {
        assert_eq!(parse_commands(variant), expected, "{variant}");
    }

    // Anything else is an error.
    for invalid_line in
        ["    reqest n1 propose a", "    propose a", "    cut n1 → n2", "    disk n1", "  • crash n1", "    a note"]
    {
        let message = parse_error(&format!("{HEADER}{invalid_line}\n"));
        assert!(message.starts_with("line 3: "), "{invalid_line:?}: {message}");
    }
}

#[test]
fn values_may_contain_spaces() {
    // After a value, a `#` starts a comment only if two spaces precede it.
    for (input, value) in [("two words", "two words"), ("fix # 5", "fix # 5"), ("fix  # a comment", "fix")] {
        let expected = Command::Request(NodeId(1), format!("propose {value}"));
        assert_eq!(parse_commands(&format!("request n1 propose {input}\n")), [expected]);
    }

    let selector = MessageSelector::Like { from: NodeId(1), to: NodeId(1), text: "Accept b1.1 two  spaces".to_owned() };
    assert_eq!(parse_commands("drop n1 n1 Accept b1.1 two  spaces\n"), [Command::Drop(selector)]);
}

/// `chosen s1` is the short spelling of `chosen below s1`. It applies only to the last occurrence in a message.
#[test]
fn both_spellings_select_the_same_message() {
    let messages =
        ["a, chosen below s10", "a, chosen below s1", "b, chosen below s7, chosen below s2"].map(str::to_owned);

    for (text, expected) in [
        ("a, chosen below s1", Some(1)),
        ("a, chosen s1", Some(1)),
        ("a, chosen s", Some(0)),
        ("a, chosen s2", None),
        ("b, chosen below s7, chosen s2", Some(2)),
        ("b, chosen s7", None),
    ] {
        assert_eq!(select_message(text, &messages), expected, "{text}");
    }
}
