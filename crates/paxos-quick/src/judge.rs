//! `paxos judge`: checks a client history for linearizability, or a trace against the Paxos specification. The verdict
//! depends only on the contents of the file.
//!
//! A *history* lists the clients' requests and responses. A *trace* lists the nodes' promises, proposals, votes and
//! learned values. Both have one JSON object per line.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Cursor, Read as _},
    path::PathBuf,
    process::ExitCode,
};

use anyhow::{bail, ensure};
use clap::Args;
use paxos_judge::{End, LineError, MAX_LINE, TraceVerdict, Verdict, judge, judge_trace, read_history};
use paxos_text::{as_utf8, json_value};
use serde_json::json;

use crate::{
    checks::counted,
    output::{UNDECIDED, called, invalid, quoted, tell},
};

/// Check a client history for linearizability, or a trace against the Paxos specification
#[derive(Args)]
#[command(after_help = include_str!("judge.txt"))]
pub(crate) struct Judge {
    /// File to check, in the paxos-history/1 or paxos-trace/1 format
    file: PathBuf,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
}

impl Judge {
    /// Detects the file's format, checks the file and prints the verdict.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let file_name = self.file.display();
        let cannot_read = |error: io::Error| invalid(format_args!("cannot read {file_name}: {error}"));
        let too_large = || {
            invalid(format_args!(
                "cannot check {file_name}: it is larger than {} GiB, and the check keeps its contents in memory\n\
                 help: split a history by key or a trace by run, and check each part",
                MAX_FILE_BYTES >> 30
            ))
        };

        let file = File::open(&self.file).map_err(cannot_read)?;
        if file.metadata().map_err(cannot_read)?.len() > MAX_FILE_BYTES {
            return Err(too_large().into());
        }

        // The length of a pipe isn't known in advance, so also stop reading just after the limit.
        let mut limited_file = file.take(MAX_FILE_BYTES + 1);
        let mut file = as_utf8(BufReader::new(&mut limited_file)).map_err(cannot_read)?;
        let (head, format) = detect_format(&mut file).map_err(cannot_read)?;

        // If the file doesn't look like JSON, it may be a script.
        let help = if head.contains(&b'{') || json_value(&head).is_empty() {
            String::new()
        } else {
            format!("\nhelp: the file must have one JSON object per line. To replay a script, use `{} run`", called())
        };

        let contents = Cursor::new(head).chain(file);
        let (format_name, outcome) = match format {
            Format::Trace => ("paxos-trace/1", trace_outcome(judge_trace(contents))),
            Format::History => ("paxos-history/1", check_history(read_history(contents))),
            Format::Run => {
                let file_name = file_name.to_string();
                let program = called();
                let quoted_name = quoted(&file_name);
                let problem = format!(
                    "{file_name} is a recorded run (paxos-run/1), not a history or a trace\nhelp: check it with \
                     `{program} trace {quoted_name}`, or add `--format tla` to that command to convert it to a trace"
                );
                return Err(invalid(problem).into());
            }
        };

        if limited_file.limit() == 0 {
            return Err(too_large().into());
        }

        let Outcome { verdict, explanation, exit_code } = outcome.map_err(|problem| {
            invalid(format_args!("{file_name} is not a valid {format_name} file: {problem}{help}"))
        })?;
        tell(self.json, &json!({ "verdict": verdict, "format": format_name, "text": explanation }), &explanation);
        Ok(ExitCode::from(exit_code))
    }
}

/// The size of the largest file that this command checks: 1 GiB, or several million operations.
const MAX_FILE_BYTES: u64 = 1 << 30;

/// The file formats that this command recognises.
#[derive(Debug, PartialEq)]
enum Format {
    History,
    Trace,
    /// A recorded run, which this command rejects because it needs `paxos trace`.
    Run,
}

/// Reads up to the end of the first non-empty line, and returns the bytes read and the file's format. The first line of
/// a trace or a recorded run identifies its format, whereas a history starts directly with a call.
fn detect_format(file: &mut impl BufRead) -> io::Result<(Vec<u8>, Format)> {
    let mut head = Vec::new();
    let mut line_start = 0;
    // Skip blank lines, reading at most `MAX_LINE + 1` bytes in total.
    while json_value(&head[line_start..]).is_empty() && head.len() <= MAX_LINE {
        line_start = head.len();
        let remaining_bytes = (MAX_LINE + 1 - line_start) as u64;
        if file.take(remaining_bytes).read_until(b'\n', &mut head)? == 0 {
            break;
        }
    }

    let format = match serde_json::from_slice::<serde_json::Value>(json_value(&head[line_start..])) {
        Ok(line) if line["format"] == "paxos-run/1" => Format::Run,
        Ok(line) if !line["ev"].is_null() => Format::Trace, // `ev` is a trace line's event type
        _ => Format::History,
    };
    Ok((head, format))
}

/// The result of checking a valid file.
struct Outcome {
    /// A short label, such as `linearizable`.
    verdict: &'static str,
    explanation: String,
    exit_code: u8,
}

/// Converts the result of checking a trace into the command's outcome. An empty or malformed trace is an error.
fn trace_outcome(result: Result<TraceVerdict, LineError>) -> anyhow::Result<Outcome> {
    Ok(match result? {
        TraceVerdict::Allowed { lines: 0, .. } => bail!("it contains no steps"),
        TraceVerdict::Allowed { lines, runs, chosen } => {
            let steps = counted(lines, "step");
            let runs = counted(runs, "run");
            let slots = counted(chosen, "slot");
            let explanation =
                format!("allowed: the trace follows the specification ({steps} in {runs}, {slots} chosen)");
            Outcome { verdict: "allowed", explanation, exit_code: 0 }
        }
        TraceVerdict::Forbidden { line, what: reason } => {
            Outcome { verdict: "not allowed", explanation: format!("not allowed: line {line}: {reason}"), exit_code: 1 }
        }
    })
}

/// Checks a client history for linearizability. An empty or malformed history is an error.
fn check_history(parsed: Result<Vec<paxos_judge::Call>, LineError>) -> anyhow::Result<Outcome> {
    let history = parsed?;
    ensure!(!history.is_empty(), "it contains no operations");

    let verdict = judge(&history)?;
    if !history.iter().any(|call| matches!(call.end, End::Returned(_))) {
        let explanation = "undecided: no operation succeeded, so the history has no response to check".to_owned();
        return Ok(Outcome { verdict: "undecided", explanation, exit_code: UNDECIDED });
    }

    let (label, exit_code) = match verdict {
        Verdict::Linearizable { .. } => ("linearizable", 0),
        Verdict::NotLinearizable(_) => ("not linearizable", 1),
        Verdict::Undecided { .. } => ("undecided", UNDECIDED),
    };
    Ok(Outcome { verdict: label, explanation: verdict.to_string(), exit_code })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_detected_from_the_first_line() {
        let format_of = |text: &str| {
            let mut file = BufReader::with_capacity(5, text.as_bytes());
            let (head, format) = detect_format(&mut file).unwrap();
            let mut contents = Vec::new();
            Cursor::new(head).chain(file).read_to_end(&mut contents).unwrap();
            assert!(contents == text.as_bytes(), "nothing is lost");
            format
        };

        assert_eq!(format_of(""), Format::History);
        assert_eq!(format_of("\n \n"), Format::History);
        assert_eq!(format_of(r#"{"client":1}"#), Format::History);
        assert_eq!(format_of("\n\n{\"ev\":\"meta\"}\n{\"ev\":\"1a\"}\n"), Format::Trace);
        assert_eq!(format_of("\u{feff}\r\n {\"ev\":\"meta\"},\r\n{\"ev\":\"1a\"},\r\n"), Format::Trace);

        // The first line of a trace can be very long.
        let quorums = vec![["n1", "n2", "n3"]; 1_000];
        let meta = json!({"ev": "meta", "format": "paxos-trace/1", "quorums": quorums}).to_string();
        assert_eq!(format_of(&meta), Format::Trace);

        assert_eq!(format_of("{\"ev\":\"meta\",\"format\":\"paxos-run/1\"}\n"), Format::Run);
        assert_eq!(format_of(&" ".repeat(MAX_LINE + 9)), Format::History);
    }
}
