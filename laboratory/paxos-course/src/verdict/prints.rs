//! Adds a student's debugging output to a verdict. In labs 1 to 12, the grader marks the relevant *section* of its
//! stderr, as `prints.rs` in `paxos-labs` explains.

use std::fs;

use super::{ANSWER_COPY_PATH, Program};

/// Whether the answer may print something that should be shown. Collecting the output can take a second run.
pub(super) fn are_wanted(program: &Program) -> bool {
    let may_print = |source: String| source.contains("print") || source.contains("dbg");
    let is_own_answer = !program.is_submission && program.confined_compiler.is_none();
    is_own_answer && fs::read_to_string(program.package_dir.join(ANSWER_COPY_PATH)).is_ok_and(may_print)
}

/// Whether the grader stopped in a call that never returned, before it could select any output.
pub(super) fn needs_trace(stderr: &str) -> bool {
    !stderr.contains(SECTION_END)
}

/// Returns the last section, which has no end if a call never returned. A huge section may have lost its start, because
/// only the most recent output is captured.
pub(super) fn last_section(stderr: &str) -> &str {
    let section = stderr.rsplit(SECTION_START).next().unwrap_or_default();
    section.split(SECTION_END).next().unwrap_or_default()
}

/// Appends `output` to a verdict's `details`, leaving out its middle if it is very long.
pub(super) fn append(details: &mut String, output: &str) {
    let mut lines = collapse_repetitions(output.trim_end());
    if lines.is_empty() {
        return;
    }

    let omitted = FIRST_LINES..lines.len().saturating_sub(LAST_LINES);
    let note = format!("… {} lines omitted (print less to see them) …", omitted.len());
    if omitted.len() > 1 {
        lines.splice(omitted, [note]);
    }
    *details = format!("{}\n\nWhat your code printed when this happened:\n{}\n", details.trim_end(), lines.join("\n"));
}

/// Returns the lines of `output`. A line that is repeated many times, as in an endless loop, appears only once.
fn collapse_repetitions(output: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for group in output.lines().collect::<Vec<_>>().chunk_by(PartialEq::eq) {
        if group.len() > MAX_REPETITIONS {
            lines.extend([shorten_line(group[0]), format!("… the same line {} more times …", group.len() - 1)]);
        } else {
            lines.extend(group.iter().map(|line| shorten_line(line)));
        }
    }
    lines
}

/// Leaves out the middle of a very long line, such as one from a `print!` in an endless loop.
fn shorten_line(line: &str) -> String {
    if line.len() <= MAX_LINE_BYTES {
        return line.to_owned();
    }

    let omitted =
        line.floor_char_boundary(MAX_LINE_BYTES / 4)..line.ceil_char_boundary(line.len() - MAX_LINE_BYTES / 4);
    let count = line[omitted.clone()].chars().count();
    format!("{} … {count} characters omitted … {}", &line[..omitted.start], &line[omitted.end..])
}

const MAX_LINE_BYTES: usize = 2_000;
const MAX_REPETITIONS: usize = 5;
const FIRST_LINES: usize = 50;
const LAST_LINES: usize = 100;
// `paxos-labs` writes the same two characters.
const SECTION_START: char = '\u{1c}';
const SECTION_END: char = '\u{1d}';
