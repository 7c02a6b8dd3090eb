//! Parses a command line with clap, but never mistakes a value for a request for help.
//!
//! clap reads `-hello` as `-h` followed by other flags, prints the help and exits with 0. A script that runs
//! `kv put "$key" "$value"` would take that for a successful write. This module rejects such a command line, and says
//! how to pass a value that starts with a hyphen.

use std::{env, ffi::OsString};

use clap::{
    Arg, ArgAction, ArgMatches, Command, Error, Parser,
    error::{ContextKind, ContextValue, ErrorKind},
};

use crate::os::logging::refuse;

/// Parses this process's command line. Use it instead of clap's [`Parser::parse`], which exits with 0, without running
/// the command, if a key or another value starts with `-h` or `-V`.
///
/// A request for help or for the version must be a whole argument, and the command must have no positional values. The
/// process then prints the text and exits with 0. If the command line is invalid, it exits with 2.
#[must_use]
pub fn parse<P: Parser>() -> P {
    parse_or_exit(P::command(), &env::args_os().collect::<Vec<_>>())
}

/// Like [`parse`], but takes the program's definition and its arguments.
#[must_use]
pub fn parse_or_exit<P: Parser>(mut program: Command, arguments: &[OsString]) -> P {
    let matches = try_matches(&mut program, arguments).unwrap_or_else(|error| refuse(&error));
    P::from_arg_matches(&matches).unwrap_or_else(|error| refuse(&error))
}

/// Matches `arguments`, which start with the program's name, against its definition.
///
/// # Errors
///
/// Fails if the command line is invalid, or if it requests the help or the version.
pub fn try_matches(program: &mut Command, arguments: &[OsString]) -> Result<ArgMatches, Error> {
    let error = match program.try_get_matches_from_mut(arguments) {
        Ok(matches) => return Ok(matches),
        Err(error) => error,
    };

    // clap stops at the first request or error, so the rest of the command line has to be read separately.
    let line = Line::read(program, arguments);
    let better_error = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => line.hyphen_error().or_else(|| line.ambiguous_request()),
        ErrorKind::UnknownArgument if !line.has_mistyped_option() => line.hyphen_error(),
        ErrorKind::InvalidValue if is_about_missing_value(&error) => line.hyphen_error(),
        _ => None,
    };
    Err(better_error.unwrap_or(error))
}

fn is_about_missing_value(error: &Error) -> bool {
    error.get(ContextKind::InvalidValue) == Some(&ContextValue::String(String::new()))
}

/// The parts of a command line that may have been meant as something else.
struct Line<'a> {
    /// The innermost subcommand.
    command: &'a Command,
    /// The requests for the help or the version.
    requests: Vec<String>,
    /// The positional values.
    values: Vec<String>,
    /// The first argument that starts with a hyphen but isn't a valid option in its position.
    stray: Option<Stray<'a>>,
}

/// An argument that starts with a hyphen, and may have been meant as a value.
struct Stray<'a> {
    text: String,
    /// The option before it, if that option still needs a value.
    option: Option<&'a Arg>,
}

impl<'a> Line<'a> {
    fn read(program: &'a Command, arguments: &[OsString]) -> Self {
        let mut line = Self { command: program, requests: Vec::new(), values: Vec::new(), stray: None };
        let mut texts = arguments.iter().skip(1).map(|argument| argument.to_string_lossy().into_owned());

        let mut waiting_option = None;
        for text in texts.by_ref().take_while(|text| text != "--") {
            waiting_option = line.add(text, waiting_option);
        }

        line.values.extend(texts);
        line
    }

    /// Classifies the next argument. `waiting_option` is the option that needs a value before this argument, and the
    /// result is the one that needs a value after it.
    fn add(&mut self, text: String, waiting_option: Option<&'a Arg>) -> Option<&'a Arg> {
        let receiver = waiting_option.or_else(|| self.command.get_positionals().nth(self.values.len()));
        let is_value = !text.starts_with('-') || text == "-" || receiver.is_some_and(|arg| accepts_hyphen(arg, &text));
        if is_value {
            if waiting_option.is_none() {
                match self.command.find_subcommand(&text) {
                    Some(subcommand) => self.command = subcommand,
                    None => self.values.push(text),
                }
            }
            return None;
        }

        match find_option(self.command, &text) {
            Some((option, _)) if is_request(option) && waiting_option.is_none() => self.requests.push(text),
            Some((option, needs_value)) if !is_request(option) => return needs_value.then_some(option),
            _ => _ = self.stray.get_or_insert(Stray { text, option: waiting_option }),
        }
        None
    }

    /// Whether the stray argument looks like a long option. clap's error is better then, as it suggests similar ones.
    fn has_mistyped_option(&self) -> bool {
        self.stray.as_ref().is_some_and(|stray| stray.option.is_none() && stray.text.starts_with("--"))
    }

    /// Rejects the stray argument, if there is one. clap's own tip, `-- VALUE`, doesn't work for an option's value, and
    /// it cuts a value such as `-abc` down to `-a`.
    fn hyphen_error(&self) -> Option<Error> {
        let Stray { text, option } = self.stray.as_ref()?;
        let tip = match option.and_then(option_name) {
            Some(name) => Some(format!("to pass '{text}' as the value of '{name}', use '{name}={text}'")),
            None => self.positional_tip(text),
        };
        Some(self.unexpected(text, tip))
    }

    /// Rejects a request for the help or the version that comes with a value, because it may be a value too.
    fn ambiguous_request(&self) -> Option<Error> {
        let (request, other_requests) = self.requests.split_first()?;
        let value = self.values.first().or(other_requests.first())?;

        let request_tip = format!("to use '{request}' as an option, leave out '{value}' and any other values");
        Some(self.unexpected(request, [request_tip].into_iter().chain(self.positional_tip(request))))
    }

    fn positional_tip(&self, text: &str) -> Option<String> {
        let has_positionals = self.command.get_positionals().next().is_some();
        has_positionals.then(|| format!("to pass '{text}' as a value, use '-- {text}' after all options"))
    }

    /// Builds clap's usual error for an unexpected argument.
    fn unexpected(&self, text: &str, tips: impl IntoIterator<Item = String>) -> Error {
        let mut error = Error::new(ErrorKind::UnknownArgument).with_cmd(self.command);
        error.insert(ContextKind::InvalidArg, ContextValue::String(text.to_owned()));
        error.insert(ContextKind::Usage, ContextValue::StyledStr(self.command.clone().render_usage()));

        let tips: Vec<_> = tips.into_iter().map(Into::into).collect();
        if !tips.is_empty() {
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
        }
        error
    }
}

/// Looks up `text`, which starts with a hyphen, among the options of `command`. Returns the option, and whether the
/// next argument is its value. For a group of short options such as `-vo`, this is the last one.
fn find_option<'a>(command: &'a Command, text: &str) -> Option<(&'a Arg, bool)> {
    let needs_value = |option: &Arg| option.get_action().takes_values() && !option.is_require_equals_set();

    if let Some(long) = text.strip_prefix("--") {
        let name = long.split_once('=').map_or(long, |(name, _)| name);
        let has_name = |option: &&Arg| {
            option.get_long() == Some(name) || option.get_all_aliases().unwrap_or_default().contains(&name)
        };
        let option = command.get_arguments().find(has_name)?;
        return Some((option, name == long && needs_value(option)));
    }

    let mut letters = text[1..].chars();
    loop {
        let letter = letters.next()?;
        let option = command.get_arguments().find(|option| option.get_short() == Some(letter))?;
        if is_request(option) && text.chars().count() > 2 {
            return None; // a request must be a whole argument
        }

        let is_last = letters.as_str().is_empty();
        if is_last || option.get_action().takes_values() {
            return Some((option, is_last && needs_value(option)));
        }
    }
}

fn is_request(option: &Arg) -> bool {
    matches!(option.get_action(), ArgAction::Help | ArgAction::HelpShort | ArgAction::HelpLong | ArgAction::Version)
}

/// Whether clap takes `text` as a value for `arg`, although it starts with a hyphen.
fn accepts_hyphen(arg: &Arg, text: &str) -> bool {
    let is_number = text[1..].starts_with(|first: char| first.is_ascii_digit()) && text.parse::<f64>().is_ok();
    arg.is_allow_hyphen_values_set() || (arg.is_allow_negative_numbers_set() && is_number)
}

fn option_name(option: &Arg) -> Option<String> {
    match option.get_long() {
        Some(long) => Some(format!("--{long}")),
        None => Some(format!("-{}", option.get_short()?)),
    }
}
