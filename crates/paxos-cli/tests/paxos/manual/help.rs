//! Runs the examples and samples in the help texts. The commands come from their definitions, so new examples are
//! covered too.
//!
//! The examples of each command run in order, like a page of the book. `tests/manual/help-exceptions.txt` lists those
//! that do not simply run to their end, and `tests/manual/samples.md` tries the sample files that no example uses.

use std::collections::BTreeMap;

use clap::Command;
use paxos_quick::Laboratory;
use paxos_testbed::needs;

use super::{assert_needed, follow_all};

const EXCEPTIONS: &str = include_str!("../../manual/help-exceptions.txt");

#[needs("namespaces", "ip", "openssl", "etcdctl")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn each_example_and_sample_works() {
    follow_all(pages(), EXCEPTIONS);
}

#[test]
fn each_exception_is_needed() {
    assert_needed(&pages(), EXCEPTIONS);
}

/// The help wraps at 100 columns, and a command that it has wrapped can't be pasted into a shell.
#[test]
fn no_example_is_wrapped() {
    for (name, text) in helps() {
        for line in text.lines() {
            let Some((command, _)) = example(line) else { continue };
            let first_row: String = line.chars().take(100).collect();
            assert!(first_row.contains(command), "this example of `{name}` is too long:\n{line}");
        }
    }
}

/// The name and text of each page. Commands that have the same examples share one page.
fn pages() -> Vec<(String, String)> {
    let mut names = BTreeMap::from([(include_str!("../../manual/samples.md").to_owned(), "samples".to_owned())]);
    for (name, text) in helps() {
        names.entry(page(&text)).or_insert(name);
    }
    names.into_iter().map(|(page, name)| (name, page)).collect()
}

/// Turns the examples in a help text into a `console` block.
fn page(help: &str) -> String {
    let help: String = help.replace("cargo paxos", "paxos").split("\\\n").map(str::trim_start).collect();
    let mut commands: Vec<&str> = Vec::new();
    for (command, description) in help.lines().filter_map(example) {
        // The tests don't depend on jq. A chain is split so that each of its commands can have its own exceptions.
        let command = command.split_once(" | jq ").map_or(command, |(first, _)| first);
        commands.extend(command.split(" && ").flat_map(|part| part.split("; ")));
        // A description can end with the next command, as in "to see it: paxos trace …".
        commands.extend(description.find(": paxos ").map(|at| &description[at + 2..]));
    }
    format!("```console\n$ {}\n```\n", commands.join("\n$ "))
}

/// Splits an indented line into a command and its description. Returns `None` for prose and samples.
fn example(line: &str) -> Option<(&str, &str)> {
    let line = line.strip_prefix("  ")?.trim_start();
    let starts = ["cargo paxos ", "paxos ", "etcdctl ", "maelstrom ", "printf ", "PEERS=", "PAXOS_"];
    starts.into_iter().any(|start| line.starts_with(start)).then(|| line.split_once("  ").unwrap_or((line, "")))
}

/// The name of each command, such as `paxos kv put`, and the text below its options. `paxos-etcd` shares its commands
/// with `paxos etcd`.
fn helps() -> Vec<(String, String)> {
    fn visit(name: &str, command: &Command, helps: &mut Vec<(String, String)>) {
        helps.extend(command.get_after_help().map(|text| (name.to_owned(), text.to_string())));
        for below in command.get_subcommands() {
            visit(&format!("{name} {}", below.get_name()), below, helps);
        }
    }
    let (mut program, mut helps) = (paxos_quick::command(&Laboratory::NONE), Vec::new());
    program.build();
    visit("paxos", &program, &mut helps);
    assert!(helps.iter().any(|(name, _)| name == "paxos kv put"), "the subcommands are missing");
    helps
}
