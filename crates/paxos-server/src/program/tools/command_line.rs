//! Command-line conventions shared by all commands: names are case-insensitive, and help texts refer to the program by
//! the name that the user runs it with.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    str::FromStr,
};

use clap::{
    Arg, Command,
    builder::{PathBufValueParser, PossibleValue, PossibleValuesParser, StyledStr, TypedValueParser},
};

pub use crate::options::{
    identity::program_of,
    parsing::{parse_or_exit, try_matches},
};
use crate::{
    Protocol,
    cluster::DESCRIPTION_FILE,
    options::args::{called, without_empty_variable},
};

/// Applies the conventions to a command and all its subcommands.
pub fn adapted(mut command: Command) -> Command {
    if let Some(text) = command.get_after_help().map(help_as_called) {
        command = command.after_help(text);
    }
    command.mut_subcommands(adapted).mut_args(adapt_option)
}

/// Applies the conventions to one option, and makes it treat an empty environment variable as unset.
pub(crate) fn adapt_option(mut option: Arg) -> Arg {
    if let Some(text) = option.get_help().map(help_as_called) {
        option = option.help(text);
    }
    let takes_value = option.get_action().takes_values();
    without_empty_variable(option).ignore_case(takes_value)
}

/// Replaces `cargo paxos` with `paxos` in `text` if this is the installed program.
pub fn as_called(text: &(impl ToString + ?Sized)) -> String {
    text.to_string().replace("cargo paxos", called())
}

/// Applies [`as_called`] to a help text. This uses `ansi` because `Display` strips escape codes, which in an
/// unoptimised build would take up most of a short command's running time.
fn help_as_called(text: &StyledStr) -> String {
    as_called(&text.ansi())
}

/// Parses this process's command line using the shared conventions, and exits if it is invalid.
pub fn parse<P: clap::Parser>() -> P {
    let command = adapted(P::command());
    let mut arguments = env::args_os().collect::<Vec<_>>();
    lower_subcommands(&command, &mut arguments);
    parse_or_exit(command, &arguments)
}

/// Converts the subcommand names that follow the program name to lower case, because clap can ignore case only in
/// values.
pub fn lower_subcommands(mut command: &Command, arguments: &mut [OsString]) {
    for argument in arguments.iter_mut().skip(1) {
        match command.find_subcommand(argument.to_ascii_lowercase()) {
            Some(subcommand) => command = subcommand,
            // clap's built-in `help` subcommand isn't found by name. The subcommand names that follow it are converted
            // too.
            None if command.has_subcommands() && argument.eq_ignore_ascii_case("help") => {}
            None => return,
        }
        argument.make_ascii_lowercase();
    }
}

/// Parses a value case-insensitively, for types that recognise only lower-case names.
pub fn any_case<T: FromStr>(text: &str) -> Result<T, T::Err> {
    text.to_ascii_lowercase().parse()
}

/// Returns a parser that accepts any of the given names, each paired with its description. It returns the name in lower
/// case, whereas clap alone would return it as the user typed it.
pub fn one_of(names: Vec<(&'static str, String)>) -> impl TypedValueParser<Value = String> {
    let values = names.into_iter().map(|(name, about)| PossibleValue::new(name).help(about));
    PossibleValuesParser::new(values).map(|name| name.to_ascii_lowercase())
}

/// Returns the parser for `--cluster`, which maps a path to `cluster.toml` to the directory that contains it.
pub fn cluster_directory() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(|path| match path.parent().filter(|_| path.ends_with(DESCRIPTION_FILE)) {
        Some(parent) if parent == Path::new("") => ".".into(),
        Some(parent) => parent.into(),
        None => path,
    })
}

/// Lists the store protocols that satisfy `predicate`, such as `multi or raft`.
pub fn protocols(predicate: fn(Protocol) -> bool) -> String {
    let matching = Protocol::ALL.into_iter().filter(|protocol| predicate(*protocol));
    either(&matching.map(Protocol::name).collect::<Vec<_>>())
}

/// Appends a sentence to a help text, saying that the feature is available only with the leader-based protocols.
pub fn needs_leader(text: &str) -> String {
    format!("{text}. Available only with {}", protocols(Protocol::has_leader))
}

/// Joins names into a list of alternatives, such as `a, b or c`.
pub fn either(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// The default directory for `paxos cluster`.
pub const STORE_DIRECTORY: &str = "paxos-cluster";
/// The default directory for `paxos etcd`.
pub const ETCD_DIRECTORY: &str = "paxos-etcd";
