//! Rules for all commands: names can have any letter case, and help texts name the program as the user starts it.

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

pub use crate::options::identity::program_of;
use crate::{
    Protocol,
    cluster::DESCRIPTION,
    options::args::{called, without_empty_variable},
};

/// Applies the rules to a command and to all its subcommands.
pub fn adapted(mut command: Command) -> Command {
    if let Some(text) = command.get_after_help().map(help_as_called) {
        command = command.after_help(text);
    }
    command.mut_subcommands(adapted).mut_args(adapted_option)
}

/// Applies the rules to one option. An empty environment variable counts as not set.
pub(crate) fn adapted_option(mut option: Arg) -> Arg {
    if let Some(text) = option.get_help().map(help_as_called) {
        option = option.help(text);
    }
    let has_value = option.get_action().takes_values();
    without_empty_variable(option).ignore_case(has_value)
}

/// The text with `paxos` instead of `cargo paxos`, if this program is installed.
pub fn as_called(text: &(impl ToString + ?Sized)) -> String {
    text.to_string().replace("cargo paxos", called())
}

/// Reads the text with `ansi`, because `Display` removes escape codes. Without optimisation, this would take most of
/// the time of a short command.
fn help_as_called(text: &StyledStr) -> String {
    as_called(&text.ansi())
}

/// Parses the command line of this process with these rules. Ends the process if it is invalid.
pub fn parse<P: clap::Parser>() -> P {
    let command = adapted(P::command());
    let mut words = env::args_os().collect::<Vec<_>>();
    lower_subcommands(&command, &mut words);
    let parsed = command.try_get_matches_from(words).and_then(|matches| P::from_arg_matches(&matches));
    parsed.unwrap_or_else(|error| crate::os::logging::refuse(&error))
}

/// Writes the subcommands after the name of the program in lower case, because clap ignores only the case of values.
pub fn lower_subcommands(mut command: &Command, words: &mut [OsString]) {
    for word in words.iter_mut().skip(1) {
        match command.find_subcommand(word.to_ascii_lowercase()) {
            Some(subcommand) => command = subcommand,
            None if command.has_subcommands() && word.eq_ignore_ascii_case("help") => {}
            None => return,
        }
        word.make_ascii_lowercase();
    }
}

/// Parses a value whose type knows its names only in lower case.
pub fn any_case<T: FromStr>(text: &str) -> Result<T, T::Err> {
    text.to_ascii_lowercase().parse()
}

/// Parses one of these names, each of which has a description. clap alone would return the name as the user has typed
/// it.
pub fn one_of(names: Vec<(&'static str, String)>) -> impl TypedValueParser<Value = String> {
    let values = names.into_iter().map(|(name, about)| PossibleValue::new(name).help(about));
    PossibleValuesParser::new(values).map(|name| name.to_ascii_lowercase())
}

/// Parses the value of --cluster. The file `cluster.toml` stands for its directory.
pub fn cluster_directory() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(|path| match path.parent().filter(|_| path.ends_with(DESCRIPTION)) {
        Some(parent) if parent == Path::new("") => ".".into(),
        Some(parent) => parent.into(),
        None => path,
    })
}

/// The protocols of the store that have a property, such as `multi or raft`.
pub fn protocols(property: fn(Protocol) -> bool) -> String {
    either(&Protocol::ALL.into_iter().filter(|protocol| property(*protocol)).map(Protocol::name).collect::<Vec<_>>())
}

/// The text of a help, and a sentence that names the protocols with a leader.
pub fn needs_leader(text: &str) -> String {
    format!("{text}. Available only with {}", protocols(Protocol::has_leader))
}

/// A text such as `a, b or c`.
pub fn either(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// The default directory of `paxos cluster`.
pub const STORE_DIRECTORY: &str = "paxos-cluster";
/// The default directory of `paxos etcd`.
pub const ETCD_DIRECTORY: &str = "paxos-etcd";
