//! `paxos judge`: checks a client history or a trace. It uses only the contents of the file.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Cursor, Read as _},
    path::PathBuf,
    process::ExitCode,
};

use anyhow::{bail, ensure};
use clap::Args;
use paxos_judge::{LineError, MAX_LINE, TraceVerdict, Verdict, judge, judge_trace, read_history};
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
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let name = self.file.display();
        let cannot_read = |error: io::Error| invalid(format_args!("cannot read {name}: {error}"));
        let file = File::open(&self.file).and_then(|file| as_utf8(BufReader::new(file)));
        let mut file = file.map_err(cannot_read)?;
        let (head, kind) = head(&mut file).map_err(cannot_read)?;
        let help = if head.contains(&b'{') || json_value(&head).is_empty() {
            String::new()
        } else {
            format!("\nhelp: the file must have one JSON object per line. To replay a script, use `{} run`", called())
        };
        let whole = Cursor::new(head).chain(file);
        let (kind, judged) = match kind {
            Kind::Trace => ("paxos-trace/1", trace(judge_trace(whole))),
            Kind::History => ("paxos-history/1", history(read_history(whole))),
            Kind::Run => {
                let name = name.to_string();
                let (paxos, file) = (called(), quoted(&name));
                let problem = format!(
                    "{name} is a recorded run (paxos-run/1), not a history or a trace\nhelp: check it with `{paxos} \
                     trace {file}`, or add `--format tla` to that command to convert it to a trace"
                );
                return Err(invalid(problem).into());
            }
        };
        let (word, text, code) =
            judged.map_err(|problem| invalid(format_args!("{name} is not a valid {kind} file: {problem}{help}")))?;
        tell(self.json, &json!({ "verdict": word, "format": kind, "text": text }), &text);
        Ok(ExitCode::from(code))
    }
}

#[derive(Debug, PartialEq)]
enum Kind {
    History,
    Trace,
    Run,
}

/// The beginning of a file, up to the end of its first line that is not empty, and the kind of the file. The first line
/// of a trace or a run names its format, and the first line of a history is a call.
fn head(file: &mut impl BufRead) -> io::Result<(Vec<u8>, Kind)> {
    let (mut head, mut first) = (Vec::new(), 0);
    while json_value(&head[first..]).is_empty() && head.len() <= MAX_LINE {
        first = head.len();
        if file.take((MAX_LINE + 1 - first) as u64).read_until(b'\n', &mut head)? == 0 {
            break;
        }
    }
    let kind = match serde_json::from_slice::<serde_json::Value>(json_value(&head[first..])) {
        Ok(line) if line["format"] == "paxos-run/1" => Kind::Run,
        Ok(line) if !line["ev"].is_null() => Kind::Trace,
        _ => Kind::History,
    };
    Ok((head, kind))
}

/// The verdict as a word and a text, and the exit code. The error is the reason why the file has no verdict.
type Judged = anyhow::Result<(&'static str, String, u8)>;

fn trace(judged: Result<TraceVerdict, LineError>) -> Judged {
    Ok(match judged? {
        TraceVerdict::Allowed { lines: 0, .. } => bail!("it contains no steps"),
        TraceVerdict::Allowed { lines, runs, chosen } => {
            let (steps, runs, slots) = (counted(lines, "step"), counted(runs, "run"), counted(chosen, "slot"));
            ("allowed", format!("allowed: the trace follows the specification ({steps} in {runs}, {slots} chosen)"), 0)
        }
        TraceVerdict::Forbidden { line, what } => ("not allowed", format!("not allowed: line {line}: {what}"), 1),
    })
}

/// Checks a client history.
fn history(read: Result<Vec<paxos_judge::Call>, LineError>) -> Judged {
    let history = read?;
    ensure!(!history.is_empty(), "it contains no operations");
    let verdict = judge(&history)?;
    let (word, code) = match verdict {
        Verdict::Linearizable { .. } => ("linearizable", 0),
        Verdict::NotLinearizable(_) => ("not linearizable", 1),
        Verdict::Undecided { .. } => ("undecided", UNDECIDED),
    };
    Ok((word, verdict.to_string(), code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_shows_the_format_of_a_file() {
        let kind = |text: &str| {
            let mut file = BufReader::with_capacity(5, text.as_bytes());
            let (head, kind) = head(&mut file).unwrap();
            let mut whole = Vec::new();
            Cursor::new(head).chain(file).read_to_end(&mut whole).unwrap();
            assert!(whole == text.as_bytes(), "nothing is lost");
            kind
        };
        assert_eq!(kind(""), Kind::History);
        assert_eq!(kind("\n \n"), Kind::History);
        assert_eq!(kind(r#"{"client":1}"#), Kind::History);
        assert_eq!(kind("\n\n{\"ev\":\"meta\"}\n{\"ev\":\"1a\"}\n"), Kind::Trace);
        assert_eq!(kind("\u{feff}\r\n {\"ev\":\"meta\"},\r\n{\"ev\":\"1a\"},\r\n"), Kind::Trace);
        let quorums = vec![["n1", "n2", "n3"]; 1_000];
        let meta = json!({"ev": "meta", "format": "paxos-trace/1", "quorums": quorums}).to_string();
        assert_eq!(kind(&meta), Kind::Trace);
        assert_eq!(kind("{\"ev\":\"meta\",\"format\":\"paxos-run/1\"}\n"), Kind::Run);
        assert_eq!(kind(&" ".repeat(MAX_LINE + 9)), Kind::History);
    }
}
