//! Runs the examples and sample files in the help texts. The help texts are taken from the clap definitions, so new
//! examples are covered automatically.
//!
//! Each command's examples run in order, like a page of the book. `tests/manual/help-exceptions.txt` lists the examples
//! that need special treatment, and `tests/manual/samples.md` exercises the sample files that no example uses.

use std::collections::BTreeMap;

use clap::Command;
use paxos_quick::Laboratory;
use paxos_testbed::needs;

use super::{assert_exceptions_are_used, run_pages};

const EXCEPTIONS: &str = include_str!("../../manual/help-exceptions.txt");
/// The column at which the help wraps.
const HELP_WIDTH: usize = 100;

#[needs("namespaces", "ip", "openssl", "etcdctl")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn each_example_and_sample_works() {
    run_pages(example_pages(), EXCEPTIONS);
}

#[test]
fn each_exception_is_needed() {
    assert_exceptions_are_used(&example_pages(), EXCEPTIONS);
}

/// The help wraps its lines, and a wrapped command can't be pasted into a shell.
#[test]
fn no_example_is_wrapped() {
    for (name, text) in help_texts() {
        for line in text.lines() {
            let Some((command, _)) = parse_example(line) else { continue };
            let first_row: String = line.chars().take(HELP_WIDTH).collect();
            assert!(first_row.contains(command), "this example of `{name}` is too long:\n{line}");
        }
    }
}

/// Returns the name and text of one page of examples per command. Commands with identical examples share a page.
fn example_pages() -> Vec<(String, String)> {
    let mut name_by_page = BTreeMap::from([(include_str!("../../manual/samples.md").to_owned(), "samples".to_owned())]);
    for (name, text) in help_texts() {
        name_by_page.entry(to_console_block(&text)).or_insert(name);
    }
    name_by_page.into_iter().map(|(page, name)| (name, page)).collect()
}

/// Turns the examples in a help text into a `console` block.
fn to_console_block(help: &str) -> String {
    // Join the lines that are continued with a backslash.
    let help: String = help.replace("cargo paxos", "paxos").split("\\\n").map(str::trim_start).collect();
    let mut commands: Vec<&str> = Vec::new();
    for (command, description) in help.lines().filter_map(parse_example) {
        // Drop `jq`, so that the tests don't depend on it. Split chains, so that each command can have its own
        // exceptions.
        let command = command.split_once(" | jq ").map_or(command, |(first, _)| first);
        commands.extend(command.split(" && ").flat_map(|part| part.split("; ")));
        // A description may end with a follow-up command, as in "to see it: paxos trace …".
        commands.extend(description.find(": paxos ").map(|index| &description[index + ": ".len()..]));
    }

    format!("```console\n$ {}\n```\n", commands.join("\n$ "))
}

/// Splits an indented line into a command and its description. Returns `None` for prose and samples.
fn parse_example(line: &str) -> Option<(&str, &str)> {
    let line = line.strip_prefix("  ")?.trim_start();
    let prefixes = ["cargo paxos ", "paxos ", "paxos-etcd ", "etcdctl ", "maelstrom ", "printf ", "PEERS=", "PAXOS_"];
    prefixes.into_iter().any(|prefix| line.starts_with(prefix)).then(|| line.split_once("  ").unwrap_or((line, "")))
}

/// Returns each command's name, such as `paxos kv put`, with the help text that follows its options. This also covers
/// `paxos-etcd`, which has the same commands as `paxos etcd`.
fn help_texts() -> Vec<(String, String)> {
    fn visit(name: &str, command: &Command, texts: &mut Vec<(String, String)>) {
        texts.extend(command.get_after_help().map(|text| (name.to_owned(), text.to_string())));
        for subcommand in command.get_subcommands() {
            visit(&format!("{name} {}", subcommand.get_name()), subcommand, texts);
        }
    }

    let mut program = paxos_quick::command(&Laboratory::NONE);
    program.build();

    let mut texts = Vec::new();
    visit("paxos", &program, &mut texts);
    assert!(texts.iter().any(|(name, _)| name == "paxos kv put"), "the subcommands are missing");
    texts
}
