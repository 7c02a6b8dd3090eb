//! Lets every command select a protocol in the same two ways: `sim --protocol raft` means `sim raft`, and `sweep raft`
//! means `sweep --protocol raft`.
//!
//! In `sim`, `check` and `demo`, each protocol has its own options, which clap can express only with subcommands. This
//! module therefore rewrites the arguments before clap parses them.

use std::{ffi::OsString, path::Path};

use clap::{Arg, Command};
use paxos_catalogue::ENTRIES;

/// Adds `--protocol` to a command whose subcommands are protocols, so that clap documents the option and rejects
/// unknown names.
pub(crate) fn add_protocol_option(command: Command) -> Command {
    if !PROTOCOL_AS_SUBCOMMAND.contains(&command.get_name()) {
        return command;
    }

    let names = ENTRIES.iter().map(|entry| entry.name).chain(["kv"]);
    let names: Vec<_> = names.filter(|name| subcommand_for(&command, name).is_some()).collect();
    let help = format!("Protocol to run. `{0} raft` is short for `{0} --protocol raft`", command.get_name());
    command.arg(Arg::new("protocol").long("protocol").value_name("PROTOCOL").value_parser(names).help(help))
}

/// Returns whether the command line is `demo FILE`. Its arguments must not be rewritten, because the file may have a
/// name such as `multi` or `Raft`.
pub(crate) fn is_demo_with_file(args: &[OsString]) -> bool {
    let has_option = args.iter().any(|arg| arg.to_string_lossy().starts_with("--protocol"));
    !has_option && matches!(args, [_, name, first, ..] if name == "demo" && Path::new(first).is_file())
}

/// Rewrites a command line so that the protocol is in the form and position that clap expects.
pub(crate) fn rewrite_args(program: &Command, args: &mut Vec<OsString>) {
    let lowercase: Vec<_> = args.iter().map(|arg| arg.to_string_lossy().to_ascii_lowercase()).collect();
    let [_, name, first, ..] = &lowercase[..] else { return };
    let Some(command) = program.find_subcommand(name) else { return };

    if PROTOCOL_AS_OPTION.contains(&&**name) && !first.starts_with('-') {
        args.insert(2, "--protocol".into());
    } else if PROTOCOL_AS_SUBCOMMAND.contains(&&**name) {
        // The protocol is either an option (the long form) or the first argument (the short form). Parsing either form
        // gives the range of arguments to remove and the protocol's name.
        let long_form_at = |index: usize| match lowercase[index].strip_prefix("--protocol")? {
            "" => Some((index..index + 2, &**lowercase.get(index + 1)?)),
            rest => Some((index..index + 1, rest.strip_prefix('=')?)),
        };

        // `paxos` is a natural guess. Treating it as a protocol makes the error list the valid ones.
        let is_protocol = subcommand_for(command, first).is_some() || first == "paxos";
        let short_form = is_protocol.then_some((2..3, &**first));
        let mut indices = (2..lowercase.len()).take_while(|index| lowercase[*index] != "--");
        let Some((range, protocol)) = short_form.or_else(|| indices.find_map(long_form_at)) else { return };

        args.drain(range);
        match subcommand_for(command, protocol) {
            Some(replacement) => drop(args.splice(2..2, replacement.split_whitespace().map(OsString::from))),
            // Drop the other options, so that clap's error is about the protocol's name.
            None => drop(args.splice(2.., [format!("--protocol={protocol}").into()])),
        }
    }
}

/// Returns the arguments that select `protocol` in `command`, or `None` if the command doesn't support it.
fn subcommand_for<'a>(command: &'a Command, protocol: &str) -> Option<&'a str> {
    match (command.get_name(), protocol) {
        ("demo", "multi") => Some(""),
        ("sim", "cas") => Some("kv --protocol cas"),
        _ => command.find_subcommand(protocol).map(Command::get_name),
    }
}

/// The commands that clap expects to be followed by a protocol as a subcommand.
const PROTOCOL_AS_SUBCOMMAND: [&str; 3] = ["demo", "sim", "check"];
/// The commands that clap expects to have a `--protocol` option.
const PROTOCOL_AS_OPTION: [&str; 2] = ["sweep", "torture"];
