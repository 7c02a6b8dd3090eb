//! One way to name the protocol in all commands: `sim --protocol raft` is `sim raft`, and `sweep raft` is
//! `sweep --protocol raft`.
//!
//! In `sim`, `check` and `demo`, each protocol has its own options, and clap can express this only with subcommands. So
//! the words are rearranged before clap reads them.

use std::{ffi::OsString, path::Path};

use clap::{Arg, Command};
use paxos_catalogue::ENTRIES;

/// Adds --protocol to a command whose subcommands are protocols. clap then explains the option, and refuses unknown
/// names.
pub(crate) fn with_option(command: Command) -> Command {
    if !WITH_SUBCOMMANDS.contains(&command.get_name()) {
        return command;
    }
    let names = ENTRIES.iter().map(|entry| entry.name).chain(["kv"]);
    let names: Vec<_> = names.filter(|name| subcommand(&command, name).is_some()).collect();
    let help = format!("Protocol to run. `{0} raft` is short for `{0} --protocol raft`", command.get_name());
    command.arg(Arg::new("protocol").long("protocol").value_name("PROTOCOL").value_parser(names).help(help))
}

/// Whether this is `demo FILE`. Its words must stay as they are, because the file can have a name such as `multi` or
/// `Raft`.
pub(crate) fn is_demo_of_file(words: &[OsString]) -> bool {
    let has_option = words.iter().any(|word| word.to_string_lossy().starts_with("--protocol"));
    !has_option && matches!(words, [_, name, first, ..] if name == "demo" && Path::new(first).is_file())
}

/// Moves the protocol in a command line to the place where clap expects it.
pub(crate) fn rearrange(program: &Command, words: &mut Vec<OsString>) {
    let lower: Vec<_> = words.iter().map(|word| word.to_string_lossy().to_ascii_lowercase()).collect();
    let [_, name, first, ..] = &lower[..] else { return };
    let Some(command) = program.find_subcommand(name) else { return };
    if WITH_OPTION.contains(&&**name) && !first.starts_with('-') {
        words.insert(2, "--protocol".into());
    } else if WITH_SUBCOMMANDS.contains(&&**name) {
        let option = |at: usize| match lower[at].strip_prefix("--protocol")? {
            "" => Some((at..at + 2, &**lower.get(at + 1)?)),
            rest => Some((at..at + 1, rest.strip_prefix('=')?)),
        };
        // `paxos` is a natural guess. Treating it as a protocol makes the error list the valid ones.
        let is_protocol = subcommand(command, first).is_some() || first == "paxos";
        let short = is_protocol.then_some((2..3, &**first));
        let mut places = (2..lower.len()).take_while(|at| lower[*at] != "--");
        let Some((place, protocol)) = short.or_else(|| places.find_map(option)) else { return };
        words.drain(place);
        match subcommand(command, protocol) {
            Some(known) => drop(words.splice(2..2, known.split_whitespace().map(OsString::from))),
            // Without the other options, the error is about the name.
            None => drop(words.splice(2.., [format!("--protocol={protocol}").into()])),
        }
    }
}

/// The words with which `command` runs this protocol.
fn subcommand<'a>(command: &'a Command, protocol: &str) -> Option<&'a str> {
    match (command.get_name(), protocol) {
        ("demo", "multi") => Some(""),
        ("sim", "cas") => Some("kv --protocol cas"),
        _ => command.find_subcommand(protocol).map(Command::get_name),
    }
}

const WITH_SUBCOMMANDS: [&str; 3] = ["demo", "sim", "check"];
const WITH_OPTION: [&str; 2] = ["sweep", "torture"];
