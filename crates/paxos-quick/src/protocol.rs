//! Lets every command select a protocol in the same two ways: `sim --protocol raft` means `sim raft`, and `sweep raft`
//! means `sweep --protocol raft`.
//!
//! In `sim`, `check` and `demo`, each protocol has its own options, which clap can express only with subcommands. This
//! module therefore rewrites the arguments before clap parses them.

use std::{ffi::OsString, path::Path};

use clap::{Arg, Command};
use paxos_catalogue::ENTRIES;

/// Adds `--protocol` to a command whose subcommands are protocols, so that clap documents the option and rejects
/// unknown names. Any other command is returned unchanged.
pub(crate) fn add_protocol_option(command: Command) -> Command {
    if !PROTOCOL_AS_SUBCOMMAND.contains(&command.get_name()) {
        return command;
    }

    let all_names = ENTRIES.iter().map(|entry| entry.name).chain(["kv"]);
    let supported_names: Vec<_> = all_names.filter(|name| subcommand_for(&command, name).is_some()).collect();
    let help = format!("Protocol to run. `{0} raft` is short for `{0} --protocol raft`", command.get_name());
    command.arg(Arg::new("protocol").long("protocol").value_name("PROTOCOL").value_parser(supported_names).help(help))
}

/// Returns whether the command line is `demo FILE`. Its arguments must not be rewritten, because the file may have a
/// name such as `multi` or `Raft`.
pub(crate) fn is_demo_with_file(args: &[OsString]) -> bool {
    let has_protocol_option = args.iter().any(|arg| arg.to_string_lossy().starts_with("--protocol"));
    !has_protocol_option
        && matches!(args, [_, command_name, first_arg, ..] if command_name == "demo" && Path::new(first_arg).is_file())
}

/// Rewrites a command line so that the protocol is in the form and position that clap expects.
pub(crate) fn rewrite_args(program: &Command, args: &mut Vec<OsString>) {
    let lowercase_args: Vec<_> = args.iter().map(|arg| arg.to_string_lossy().to_ascii_lowercase()).collect();
    let [_, command_name, first_arg, ..] = &lowercase_args[..] else { return };
    let Some(command) = program.find_subcommand(command_name) else { return };

    if PROTOCOL_AS_OPTION.contains(&command_name.as_str()) && !first_arg.starts_with('-') {
        args.insert(FIRST_ARG_INDEX, "--protocol".into());
    } else if PROTOCOL_AS_SUBCOMMAND.contains(&command_name.as_str()) {
        // The protocol is either an option (the long form) or the first argument (the short form). Parsing either form
        // gives the range of arguments to remove and the protocol's name.
        let long_form_at = |index: usize| match lowercase_args[index].strip_prefix("--protocol")? {
            // `--protocol NAME`
            "" => Some((index..index + 2, lowercase_args.get(index + 1)?.as_str())),
            // `--protocol=NAME`
            rest => Some((index..index + 1, rest.strip_prefix('=')?)),
        };

        // `paxos` is a natural guess. Treating it as a protocol makes the error list the valid ones.
        let is_protocol = subcommand_for(command, first_arg).is_some() || first_arg == "paxos";
        let short_form = is_protocol.then_some((FIRST_ARG_INDEX..FIRST_ARG_INDEX + 1, first_arg.as_str()));
        let mut indices = (FIRST_ARG_INDEX..lowercase_args.len()).take_while(|index| lowercase_args[*index] != "--");
        let Some((range, protocol)) = short_form.or_else(|| indices.find_map(long_form_at)) else { return };

        // Move the protocol to the position of the subcommand.
        args.drain(range);
        match subcommand_for(command, protocol) {
            Some(subcommand) => {
                let subcommand_args = subcommand.split_whitespace().map(OsString::from);
                args.splice(FIRST_ARG_INDEX..FIRST_ARG_INDEX, subcommand_args);
            }
            // Drop the other options, so that clap's error is about the protocol's name.
            None => drop(args.splice(FIRST_ARG_INDEX.., [format!("--protocol={protocol}").into()])),
        }
    }
}

/// Returns the arguments that select `protocol` in `command`, or `None` if the command doesn't support it.
fn subcommand_for<'a>(command: &'a Command, protocol: &str) -> Option<&'a str> {
    match (command.get_name(), protocol) {
        ("demo", "multi") => Some(""), // the default, which needs no subcommand
        ("sim", "cas") => Some("kv --protocol cas"),
        _ => command.find_subcommand(protocol).map(Command::get_name),
    }
}

/// The position of a command's first argument, after the program's name and the command's own.
const FIRST_ARG_INDEX: usize = 2;
/// The commands that clap expects to be followed by a protocol as a subcommand.
const PROTOCOL_AS_SUBCOMMAND: [&str; 3] = ["demo", "sim", "check"];
/// The commands that clap expects to have a `--protocol` option.
const PROTOCOL_AS_OPTION: [&str; 2] = ["sweep", "torture"];
