//! Printing, and exit codes.

use std::{
    error::Error,
    fmt::{self, Display},
    io::{self, Write},
    process::{ExitCode, exit},
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use serde_json::{Value, json};

use crate::{options::args::usage, os::lines::on_stderr};

/// The exit code of a command without a verdict: a search reached a limit, or the outcome of a write is unknown.
pub const UNDECIDED: u8 = 3;
/// The exit code of a command that could not finish, for example because it cannot write a file or too few nodes run.
/// It differs from 1, the exit code for the answer "no", so that other programs can distinguish the two.
pub const FAILED: u8 = 4;

/// Prints a line. If the reader has closed the pipe, as `| head` does, the line is lost, and the exit code is still the
/// verdict. Any other error ends the program with the exit code `FAILED`, or `UNDECIDED` after [`may_change_cluster`].
pub fn say(line: impl Display) {
    say_bytes(format!("{line}\n").as_bytes());
}

/// The same for bytes, without a newline after them.
pub fn say_bytes(bytes: &[u8]) {
    if let Err(error) = write(bytes) {
        let (rest, code) = if MAY_CHANGE.load(Relaxed) {
            ("\nnote: the command may still have taken effect", UNDECIDED)
        } else {
            ("", FAILED)
        };
        on_stderr(format_args!("error: cannot write to standard output: {error}{rest}"));
        exit(code.into());
    }
}

/// Call this before a command sends a write to a cluster. From then on, a line that cannot be printed must not end the
/// program with `FAILED`, because this code promises that nothing was written.
pub fn may_change_cluster() {
    MAY_CHANGE.store(true, Relaxed);
}

static MAY_CHANGE: AtomicBool = AtomicBool::new(false);

/// Where the lines of a command go if standard output carries its data.
pub(super) enum Lines {
    Stderr,
    /// After `2>&1`, they would damage the data.
    Nowhere,
}

/// Keeps all later lines out of standard output.
pub(super) fn print_lines(lines: Lines) {
    let _ = LINES.set(lines); // a command has only one output
}

static LINES: OnceLock<Lines> = OnceLock::new();

/// Prints `fields` if the user wants JSON, or else `text`.
pub fn tell(json: bool, fields: &Value, text: impl Display) {
    if json { say(fields) } else { say(text) }
}

/// Prints a line like [`say`], but returns errors to the caller, which can then clean up.
///
/// # Errors
///
/// If standard output cannot be written, except when its reader has closed the pipe.
pub fn try_say(line: impl Display) -> io::Result<()> {
    write(format!("{line}\n").as_bytes())
}

/// Prints bytes without changes.
///
/// # Errors
///
/// The same as for [`try_say`].
pub fn write(bytes: &[u8]) -> io::Result<()> {
    let out: &mut dyn Write = match LINES.get() {
        None => &mut io::stdout().lock(),
        Some(Lines::Stderr) => &mut io::stderr().lock(),
        Some(Lines::Nowhere) => &mut io::sink(),
    };
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// The error of a command that has already printed its problem, and must end with this exit code.
#[derive(Debug)]
pub struct Reported(pub ExitCode);

impl Display for Reported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the command failed, and the reason has already been printed")
    }
}

impl Error for Reported {}

/// The exit code of a command. Prints its error, unless the command has done so.
#[must_use]
pub fn exit_code(ended: anyhow::Result<ExitCode>) -> ExitCode {
    ended.unwrap_or_else(|error| {
        error.downcast().unwrap_or_else(|error| failed(format_args!("{error:#}"), false, false)).0
    })
}

/// Reports that the arguments, or a file that the user has named, are invalid.
pub fn invalid(problem: impl Display) -> Reported {
    Reported(usage(problem))
}

/// Reports an error on stderr, and with `json` also on stdout. With `is_unknown`, the operation may have been executed,
/// and the exit code is [`UNDECIDED`]. Otherwise, it was not executed, and the exit code is [`FAILED`].
pub fn failed(error: impl Display, is_unknown: bool, json: bool) -> Reported {
    let (outcome, code) = if is_unknown { ("unknown", UNDECIDED) } else { ("not done", FAILED) };
    let error = error.to_string();
    on_stderr(format_args!("error: {error}"));
    if json {
        say(json!({ "error": error, "outcome": outcome }));
    }
    Reported(ExitCode::from(code))
}

/// Writes `1234567` as `1,234,567`.
#[must_use]
pub fn grouped(number: usize) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_grouped() {
        for (number, text) in [(0, "0"), (999, "999"), (1_000, "1,000"), (16_498_949, "16,498,949")] {
            assert_eq!(grouped(number), text);
        }
    }
}
