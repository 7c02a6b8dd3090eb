//! Tests the conventions that apply to the whole command line. The commands and options are taken from the clap
//! definitions, so new ones are covered automatically.

use std::{collections::BTreeMap, ffi::OsString};

use clap::{Arg, ArgMatches, Command, error::ErrorKind};
use paxos_quick::Laboratory;

use crate::{
    local::transcript::{run_transcript, run_transcript_in},
    support::{Guard, paxos, succeeds, succeeds_with_retries},
};

mod values;

#[test]
fn options_have_consistent_names_and_value_types() {
    // These options mean the same everywhere but may take a different kind of value. For example, a command for several
    // nodes needs a directory instead of a file.
    let allowed_variants = ["record DIR", "out DIR", "to ADDR,ADDR", "metrics ADDR", "leases BOOL", "thrifty BOOL"];
    let banned_synonyms =
        ["timeout", "patience", "script", "output", "figure", "jobs", "acceptors", "depth", "first", "memory"];

    // Maps each option's name to the signature and the command with which it was first seen.
    let mut first_uses = BTreeMap::new();
    for (path, command) in all_commands() {
        for option in command.get_arguments().filter(|option| !option.is_hide_set()) {
            let Some(name) = option.get_long() else { continue };
            let signature = format!("{name} {}", value_name(option));
            let is_etcd_option = name == "watch-progress-notify-interval";
            assert!(!banned_synonyms.contains(&name), "{path} --{name}");
            assert!(is_etcd_option || option.get_visible_aliases().unwrap_or_default().is_empty(), "{path} --{name}");

            if !allowed_variants.contains(&&*signature) {
                let (first_signature, first_path) =
                    first_uses.entry(name.to_owned()).or_insert((signature.clone(), path.clone()));
                assert_eq!(*first_signature, signature, "in `{first_path}` and in `{path}`");
            }
        }
    }
}

#[test]
fn commands_and_values_are_case_insensitive() {
    let sample_values = "majority n2 M2b Agreement lost away none leases true raft rate partial frames basic fsync:0.5";
    let mut program = cli_definition();

    for (path, command) in all_commands() {
        let mut help = |path: &str| parse(&mut program, &format!("{path} -h")).unwrap_err().to_string();
        assert_eq!(help(&path.to_uppercase()), help(&path));

        for option in command.get_arguments().filter(|option| option.get_action().takes_values()) {
            let possible_values = option.get_possible_values();
            let mut accepts = value_validator(option);
            for name in possible_values.iter().map(|value| value.get_name()).chain(sample_values.split(' ')) {
                assert!(!accepts(name) || accepts(&name.to_uppercase()), "{path} {option} {name}");
            }
        }
    }

    succeeds(&mut paxos("Sweep --protocol Basic --seeds 0..1"));
}

#[test]
fn the_protocol_can_be_given_as_an_option_or_as_the_first_word() {
    let mut program = cli_definition();
    for (line, equivalent_line) in [
        ("sim --seed 1 --protocol Raft", "sim raft --seed 1"),
        ("sim --protocol cas --seed 1", "sim kv --protocol cas --seed 1"),
        ("check --protocol=fast --nodes 4", "check fast --nodes 4"),
        ("demo --protocol multi", "demo"),
        ("sweep raft --seeds 0..1", "sweep --protocol raft --seeds 0..1"),
        ("torture raft", "torture --protocol raft"),
    ] {
        assert_eq!(parse(&mut program, line).unwrap(), parse(&mut program, equivalent_line).unwrap(), "{line}");
    }

    assert_eq!(parse(&mut program, "sim --seed 1 --protocol none").unwrap_err().kind(), ErrorKind::InvalidValue);
}

#[test]
fn a_value_is_never_mistaken_for_a_request_for_help() {
    let mut program = cli_definition();

    for (path, command) in all_commands() {
        let mut exit_code = |rest: &str| parse(&mut program, &format!("{path} {rest}")).unwrap_err().exit_code();

        for request in ["-h", "--help", "-V", "--version"] {
            assert_eq!(exit_code(request), 0, "{path} {request}");
            assert_eq!(exit_code(&format!("{request} -h")), 2, "{path} {request} -h");
            assert_eq!(exit_code(&format!("{request} -x")), 2, "{path} {request} -x");
            if command.get_positionals().next().is_some() {
                for rest in ["REQUEST 1", "1 REQUEST", "REQUEST -1", "REQUEST -- 1"] {
                    assert_eq!(exit_code(&rest.replace("REQUEST", request)), 2, "{path} {rest} with {request}");
                }
            }
        }

        for value in ["-hello", "-Very", "-hV", "-h=1", "-vh"] {
            assert_eq!(exit_code(value), 2, "{path} {value}");
        }
    }
}

#[test]
fn help_can_be_requested_together_with_options() {
    let mut program = cli_definition();
    for line in [
        "help kv put",
        "--help kv",
        "kv put --to 127.0.0.1:1 --json --help",
        "kv cas -h --expect -1",
        "kv cas --expect=a -h",
        "trace -o a.svg -h",
        "trace -oa.svg -h",
        "trace --out a.svg -h",
        "demo -q -h",
        "lab --dir labs check --help",
        "sweep raft --seeds 0..1 --help",
        "sim --protocol raft --help",
        "torture --leases --seconds 1 --help",
    ] {
        assert_eq!(parse(&mut program, line).unwrap_err().kind(), ErrorKind::DisplayHelp, "{line}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: a shell and /dev/full")]
fn no_command_overwrites_its_input_or_repeats_a_huge_line() {
    run_transcript("own_files");
}

#[test]
fn help_examples_parse_and_use_no_hidden_options() {
    let mut program = cli_definition();
    let commands = all_commands();
    let mut example_count = 0;

    for path in commands.keys() {
        // When the program isn't started by cargo, its help must not suggest `cargo paxos`.
        let help = succeeds(paxos(&format!("{path} --help")).env_remove("CARGO_PKG_NAME"));
        assert!(!help.split_whitespace().collect::<String>().contains("cargopaxos"), "{help}");

        let text = commands[path].get_after_help().unwrap().to_string();
        let text = text.replace("$PEERS", "1=127.0.0.1:1").replace("`cargo paxos", "");
        let indented_lines = text.lines().filter(|line| line.starts_with("  "));
        for example in indented_lines.flat_map(|line| line.split(" paxos ").skip(1)) {
            // Cut off the example's description and any shell syntax.
            let example = example.split("  ").next().unwrap().split(['|', '>', '<', '&', ';']).next().unwrap();
            if let Err(error) = parse(&mut program, example) {
                assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{example}: {error}");
            }

            // The last path that matches is the longest.
            let (_, command) = commands.iter().rfind(|(path, _)| example.starts_with(*path)).unwrap();
            let before_values = example.split([' ', '=']).take_while(|word| *word != "--");
            for name in before_values.filter_map(|word| word.strip_prefix("--")) {
                assert!(
                    command.get_arguments().any(|option| option.get_long() == Some(name) && !option.is_hide_set()),
                    "{example}"
                );
            }
            example_count += 1;
        }
    }

    assert!(example_count > commands.len());
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn clients_find_a_cluster_without_options() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = Guard::spawn(paxos("cluster").current_dir(&directory));
    cluster.line().unwrap();

    // Wait until the cluster responds, and then run the commands in `tests/transcripts/default_cluster.txt`.
    succeeds_with_retries(paxos("kv put colour blue").current_dir(&directory));
    run_transcript_in(directory.path(), "default_cluster", &[]);

    cluster.signal("TERM");
    assert_eq!(cluster.exit_code(), Some(0));
}

/// Returns the clap definition of the whole command line.
fn cli_definition() -> Command {
    let mut program = paxos_quick::command(&Laboratory::NONE);
    program.build();
    program
}

/// Returns every command, keyed by the words that select it, such as `kv put`.
fn all_commands() -> BTreeMap<String, Command> {
    let mut commands = BTreeMap::new();
    let mut pending = vec![(String::new(), cli_definition())];
    while let Some((path, command)) = pending.pop() {
        let subcommands = command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help");
        for subcommand in subcommands {
            let subcommand_path = format!("{path} {}", subcommand.get_name()).trim().to_owned();
            pending.push((subcommand_path, subcommand.clone()));
        }
        commands.insert(path, command);
    }
    commands
}

/// Parses a command line. Text in single quotes counts as one word.
fn parse(program: &mut Command, line: &str) -> Result<ArgMatches, clap::Error> {
    // The parts at odd indexes are inside quotes.
    let parts = line.split('\'').enumerate();
    let words =
        parts.flat_map(|(index, part)| if index % 2 == 0 { part.split_whitespace().collect() } else { vec![part] });
    paxos_quick::parse(program, ["paxos"].into_iter().chain(words).map(OsString::from).collect())
}

/// Returns the placeholder that the help shows for the option's value, such as `FILE`, or an empty string for a flag.
fn value_name(option: &Arg) -> &str {
    option.get_value_names().filter(|_| option.get_action().takes_values()).map_or("", |names| &names[0])
}

/// Returns a function that tells whether the option's parser accepts a value.
fn value_validator(option: &Arg) -> impl FnMut(&str) -> bool {
    let argument = Arg::new("value").value_parser(option.get_value_parser().clone());
    let mut command = Command::new("test").arg(argument.ignore_case(option.is_ignore_case_set()));
    move |value| command.try_get_matches_from_mut(["test", "--", value]).is_ok()
}
