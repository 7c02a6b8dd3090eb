//! Rules for the whole command line. The tests take the commands and options from their definitions, so they cover new
//! ones too.

use std::{collections::BTreeMap, ffi::OsString};

use clap::{Arg, ArgMatches, Command, error::ErrorKind};
use paxos_quick::Laboratory;

use crate::{
    local::transcript::follow_in,
    support::{Guard, answered, paxos, succeeds},
};

mod values;

#[test]
fn an_option_has_one_name_and_one_kind_of_value() {
    // These options keep their meaning: a command for several nodes needs a directory instead of a file, and so on.
    let same = ["record DIR", "out DIR", "to ADDR,ADDR", "metrics ADDR", "leases BOOL", "thrifty BOOL"];
    let synonyms =
        ["timeout", "patience", "script", "output", "figure", "jobs", "acceptors", "depth", "first", "memory"];
    let mut kinds = BTreeMap::new();
    for (path, command) in commands() {
        for option in command.get_arguments().filter(|option| !option.is_hide_set()) {
            let Some(name) = option.get_long() else { continue };
            let kind = format!("{name} {}", kind(option));
            let is_of_etcd = name == "watch-progress-notify-interval";
            assert!(!synonyms.contains(&name), "{path} --{name}");
            assert!(is_of_etcd || option.get_visible_aliases().unwrap_or_default().is_empty(), "{path} --{name}");
            if !same.contains(&&*kind) {
                let (first, other) = kinds.entry(name.to_owned()).or_insert((kind.clone(), path.clone()));
                assert_eq!(*first, kind, "in `{other}` and in `{path}`");
            }
        }
    }
}

#[test]
fn released_spellings_are_accepted() {
    let mut program = program();
    for line in include_str!("options/released.txt").lines().skip(1) {
        let (paths, options) = line.split_once(": ").unwrap();
        for (path, option) in paths.split(", ").flat_map(|path| options.split(' ').map(move |it| (path, it))) {
            let error = parse(&mut program, &format!("{path} --{option}")).err().map(|error| error.kind());
            assert!(
                !matches!(error, Some(ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand)),
                "{path} --{option}"
            );
        }
    }
}

#[test]
fn names_can_have_any_letter_case() {
    let names = "majority n2 M2b Agreement lost away none leases true raft rate partial frames basic fsync:0.5";
    let mut program = program();
    for (path, command) in commands() {
        let mut help = |path: &str| parse(&mut program, &format!("{path} -h")).unwrap_err().to_string();
        assert_eq!(help(&path.to_uppercase()), help(&path));
        for option in command.get_arguments().filter(|option| option.get_action().takes_values()) {
            let (listed, mut accepts) = (option.get_possible_values(), acceptor(option));
            for name in listed.iter().map(|value| value.get_name()).chain(names.split(' ')) {
                assert!(!accepts(name) || accepts(&name.to_uppercase()), "{path} {option} {name}");
            }
        }
    }
    succeeds(&mut paxos("Sweep --protocol Basic --seeds 0..1"));
}

#[test]
fn the_protocol_is_an_option_or_the_first_word() {
    let mut program = program();
    for (one, other) in [
        ("sim --seed 1 --protocol Raft", "sim raft --seed 1"),
        ("sim --protocol cas --seed 1", "sim kv --protocol cas --seed 1"),
        ("check --protocol=fast --nodes 4", "check fast --nodes 4"),
        ("demo --protocol multi", "demo"),
        ("sweep raft --seeds 0..1", "sweep --protocol raft --seeds 0..1"),
        ("torture raft", "torture --protocol raft"),
    ] {
        assert_eq!(parse(&mut program, one).unwrap(), parse(&mut program, other).unwrap(), "{one}");
    }
    assert_eq!(parse(&mut program, "sim --seed 1 --protocol none").unwrap_err().kind(), ErrorKind::InvalidValue);
}

#[test]
fn the_examples_are_valid_and_use_only_advertised_options() {
    let (mut program, all, mut count) = (program(), commands(), 0);
    for path in all.keys() {
        let help = succeeds(paxos(&format!("{path} --help")).env_remove("CARGO_PKG_NAME"));
        assert!(!help.split_whitespace().collect::<String>().contains("cargopaxos"), "{help}");
        let text = all[path].get_after_help().unwrap().to_string();
        let text = text.replace("$PEERS", "1=127.0.0.1:1").replace("`cargo paxos", "");
        for example in text.lines().filter(|line| line.starts_with("  ")).flat_map(|it| it.split(" paxos ").skip(1)) {
            let example = example.split("  ").next().unwrap().split(['|', '>', '<', '&', ';']).next().unwrap();
            if let Err(error) = parse(&mut program, example) {
                assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{example}: {error}");
            }
            let (_, command) = all.iter().rfind(|(path, _)| example.starts_with(*path)).unwrap();
            for name in example.split([' ', '=']).filter_map(|word| word.strip_prefix("--")) {
                assert!(
                    command.get_arguments().any(|it| it.get_long() == Some(name) && !it.is_hide_set()),
                    "{example}"
                );
            }
            count += 1;
        }
    }
    assert!(all.len() < count);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn clients_find_a_cluster_without_options() {
    let place = tempfile::tempdir().unwrap();
    let mut cluster = Guard::spawn(paxos("cluster").current_dir(&place));
    cluster.line().unwrap();
    answered(paxos("kv put colour blue").current_dir(&place));
    follow_in(place.path(), "default_cluster", &[]);
    cluster.signal("TERM");
    assert_eq!(cluster.exit_code(), Some(0));
}

fn program() -> Command {
    let mut program = paxos_quick::command(&Laboratory::NONE);
    program.build();
    program
}

/// All commands, by the words that select them.
fn commands() -> BTreeMap<String, Command> {
    let (mut all, mut open) = (BTreeMap::new(), vec![(String::new(), program())]);
    while let Some((path, command)) = open.pop() {
        let below = command.get_subcommands().filter(|it| it.get_name() != "help");
        open.extend(below.map(|it| (format!("{path} {}", it.get_name()).trim().to_owned(), it.clone())));
        all.insert(path, command);
    }
    all
}

/// Parses a line, in which single quotes keep words together.
fn parse(program: &mut Command, line: &str) -> Result<ArgMatches, clap::Error> {
    let parts = line.split('\'').enumerate();
    let words = parts.flat_map(|(at, part)| if at % 2 == 0 { part.split_whitespace().collect() } else { vec![part] });
    paxos_quick::parse(program, ["paxos"].into_iter().chain(words).map(OsString::from).collect())
}

/// The name of the value in the help, such as `FILE`. It is empty for a switch.
fn kind(option: &Arg) -> &str {
    option.get_value_names().filter(|_| option.get_action().takes_values()).map_or("", |names| &names[0])
}

/// A function that says whether the parser of this option accepts a value.
fn acceptor(option: &Arg) -> impl FnMut(&str) -> bool {
    let alone = Arg::new("value").value_parser(option.get_value_parser().clone());
    let mut command = Command::new("test").arg(alone.ignore_case(option.is_ignore_case_set()));
    move |value| command.try_get_matches_from_mut(["test", "--", value]).is_ok()
}
