//! Output, error reporting and exit codes for the command-line tools. The commands print through [`say`] and its
//! variants instead of `println!`, which panics if standard output is a closed pipe.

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

use crate::{
    options::args::usage,
    os::lines::{on_stderr, shortened},
};

/// The exit code for an inconclusive result: a search hit a limit, or the outcome of a write is unknown.
pub const UNDECIDED: u8 = 3;
/// The exit code for a command that couldn't finish, for example because it can't write a file or too few nodes are
/// running. It differs from exit code 1, which means that the answer is "no", so that other programs can tell the two
/// apart.
pub const FAILED: u8 = 4;

/// Prints a line to standard output.
///
/// If the reader has closed the pipe, as `| head` does, the line is discarded and the exit code still reflects the
/// command's result. On any other error, the program exits with `FAILED`, or with `UNDECIDED` if [`may_change_cluster`]
/// has been called.
pub fn say(line: impl Display) {
    say_bytes(format!("{line}\n").as_bytes());
}

/// Like [`say`], but prints raw bytes without a trailing newline.
pub fn say_bytes(bytes: &[u8]) {
    if let Err(error) = write(bytes) {
        let (note, code) = if MAY_HAVE_CHANGED_CLUSTER.load(Relaxed) {
            ("\nnote: the command may still have taken effect", UNDECIDED)
        } else {
            ("", FAILED)
        };
        on_stderr(format_args!("error: cannot write to standard output: {error}{note}"));
        exit(code.into());
    }
}

/// Records that the command may modify a cluster. Call this before sending a write. From then on, a failure to print
/// must not exit with `FAILED`, because that code guarantees that nothing was written.
pub fn may_change_cluster() {
    MAY_HAVE_CHANGED_CLUSTER.store(true, Relaxed);
}

/// Set by [`may_change_cluster`].
static MAY_HAVE_CHANGED_CLUSTER: AtomicBool = AtomicBool::new(false);

/// Where a command's messages go when standard output is being used for its data.
pub(super) enum MessageDestination {
    Stderr,
    /// Discard the messages, because after `2>&1` they would corrupt the data.
    Discard,
}

/// Redirects all later messages away from standard output.
pub(super) fn redirect_messages(destination: MessageDestination) {
    let _ = MESSAGE_DESTINATION.set(destination); // a command has only one output
}

/// Where messages go instead of standard output, if they have been redirected.
static MESSAGE_DESTINATION: OnceLock<MessageDestination> = OnceLock::new();

/// Prints `fields` if the user has requested JSON, and `text` otherwise.
pub fn tell(use_json: bool, fields: &Value, text: impl Display) {
    if use_json { say(fields) } else { say(text) }
}

/// Like [`say`], but returns errors so that the caller can clean up.
///
/// # Errors
///
/// Fails if standard output can't be written to, unless the reader has closed the pipe.
pub fn try_say(line: impl Display) -> io::Result<()> {
    write(format!("{line}\n").as_bytes())
}

/// Prints bytes unchanged, and returns any error to the caller.
///
/// # Errors
///
/// Fails in the same cases as [`try_say`].
pub fn write(bytes: &[u8]) -> io::Result<()> {
    let writer: &mut dyn Write = match MESSAGE_DESTINATION.get() {
        None => &mut io::stdout().lock(),
        Some(MessageDestination::Stderr) => &mut io::stderr().lock(),
        Some(MessageDestination::Discard) => &mut io::sink(),
    };

    match writer.write_all(bytes).and_then(|()| writer.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// An error that has already been printed. The program only has to exit with this code.
#[derive(Debug)]
pub struct Reported(pub ExitCode);

impl Display for Reported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the command failed, and the reason has already been printed")
    }
}

impl Error for Reported {}

/// Converts a command's result to an exit code, printing the error unless it has already been reported.
pub fn exit_code(result: anyhow::Result<ExitCode>) -> ExitCode {
    result.unwrap_or_else(|error| match error.downcast() {
        Ok(Reported(code)) => code,
        Err(error) => {
            let Reported(code) =
                failed(format_args!("{error:#}"), /* is_outcome_unknown */ false, /* use_json */ false);
            code
        }
    })
}

/// Reports an invalid argument, or an invalid file that the user has specified.
pub fn invalid(problem: impl Display) -> Reported {
    Reported(usage(problem))
}

/// Reports an error on stderr, and also on stdout if `use_json` is set.
///
/// If `is_outcome_unknown` is set, the operation may have been executed and the exit code is [`UNDECIDED`]. Otherwise
/// it wasn't executed, and the exit code is [`FAILED`].
pub fn failed(error: impl Display, is_outcome_unknown: bool, use_json: bool) -> Reported {
    let (outcome, code) = if is_outcome_unknown { ("unknown", UNDECIDED) } else { ("not done", FAILED) };
    let error = shortened(&error.to_string());
    on_stderr(format_args!("error: {error}"));
    if use_json {
        say(json!({ "error": error, "outcome": outcome }));
    }
    Reported(ExitCode::from(code))
}

/// Formats a number with thousands separators, such as `1,234,567`.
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
    fn numbers_get_thousands_separators() {
        for (number, text) in [(0, "0"), (999, "999"), (1_000, "1,000"), (16_498_949, "16,498,949")] {
            assert_eq!(grouped(number), text);
        }
    }
}
