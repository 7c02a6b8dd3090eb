//! Reads and writes histories in the `paxos-history/1` format. Each line is a JSON object that describes one call, and
//! the lines may be in any order.
//!
//! ```text
//! {"client":1,"op":"get|put|cas|delete|append","key":"k","value":"v","expect":null,"invoke_ns":1,"return_ns":2,
//!  "outcome":"ok|fail|unknown","result":null,"swapped":true,"existed":true,"has_prev":false}
//! ```
//!
//! - `value`: the value that a put or cas (compare-and-swap) writes, or the text that an append adds.
//! - `expect`: the value that a cas expects. `null` means that the key must be absent.
//! - `swapped`: whether a cas found the expected value.
//! - `result`: the value that a get returned. `null` means that the key was absent. For all other operations, this is
//!   the previous value, and it is ignored unless `has_prev` is true.
//! - `existed`: whether the key existed before the operation. `null` means unknown.
//!
//! Fields that don't apply may be omitted, as may `return_ns` if the outcome is unknown. Except for `has_prev`, they
//! may also be null. Empty lines are skipped.
//!
//! A get with the outcome `ok` is rejected if it has a `value` but no `result`, because the recorder has probably put
//! the result in the wrong field. Without this rule, the line would be treated as a read of an absent key.

use std::io::{self, BufRead, Write};

use paxos_text::{LineError, json_lines, json_problem, utf8};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    Call, End,
    call::{Action, Before},
};

/// Reads a history in the `paxos-history/1` format.
///
/// # Errors
///
/// Returns an error with the line number if a line cannot be read, is malformed, or is missing a required field.
pub fn read_history(source: impl BufRead) -> Result<Vec<Call>, LineError> {
    let mut calls = Vec::new();
    for numbered_line in json_lines(source) {
        let (line_number, text) = numbered_line?;
        let line_error = |reason: String| LineError { line: line_number, what: reason };
        let line: Line = parse_json_line(&text).map_err(line_error)?;
        calls.push(line.try_into().map_err(line_error)?);
    }
    Ok(calls)
}

/// Parses a line that contains one JSON object. The caller adds the line number to the error.
pub(crate) fn parse_json_line<T: DeserializeOwned>(line: &[u8]) -> Result<T, String> {
    let text = utf8(line).map_err(|error| error.what)?;
    // Reject a list explicitly, because serde would accept it as a struct's fields in order.
    if text.starts_with('[') {
        return Err(json_problem(line, "invalid type: list"));
    }
    serde_json::from_str(text).map_err(|error| json_problem(line, error))
}

/// Writes a history in the `paxos-history/1` format.
///
/// # Errors
///
/// Returns an error if writing to `target` fails.
pub fn write_history<'a>(calls: impl IntoIterator<Item = &'a Call>, target: &mut impl Write) -> io::Result<()> {
    for call in calls {
        serde_json::to_writer(&mut *target, &Line::from(call))?;
        target.write_all(b"\n")?;
    }
    Ok(())
}

/// A [`Call`] as it appears in a history file. The module documentation describes the fields.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    client: u64,
    op: Op,
    key: String,
    value: Option<String>,
    expect: Option<String>,
    invoke_ns: u64,
    return_ns: Option<u64>,
    outcome: Outcome,
    result: Option<String>,
    swapped: Option<bool>,
    existed: Option<bool>,
    #[serde(default)]
    has_prev: bool,
}

/// The values of the `op` field.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Op {
    Get,
    Put,
    Cas,
    Delete,
    Append,
}

/// The values of the `outcome` field.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Ok,
    Fail,
    Unknown,
}

/// Validates a parsed line. The error says which field is missing or inconsistent.
impl TryFrom<Line> for Call {
    type Error = String;

    fn try_from(line: Line) -> Result<Self, String> {
        let Line { client, op, key, value, expect, invoke_ns, return_ns, outcome, result, swapped, existed, has_prev } =
            line;
        if matches!((op, outcome), (Op::Get, Outcome::Ok)) && value.is_some() && result.is_none() {
            return Err("`result` is missing: a get must report what it read in `result`, not in `value`".to_owned());
        }

        let before = Before { existed, value: has_prev.then(|| result.clone()) };
        // A missing `value` is an error only for the operations that need one, so each of those applies the `?`.
        let value = value.ok_or("`value` is missing");
        let action = match op {
            Op::Get => Action::Get { result },
            Op::Put => Action::Put { value: value?, before },
            Op::Delete => Action::Delete { before },
            Op::Append => Action::Append { suffix: value?, before },
            Op::Cas => {
                // Without a successful response, `swapped` is never checked and may be omitted.
                let swapped_or_default = if outcome == Outcome::Ok { swapped } else { swapped.or(Some(false)) };
                let swapped =
                    swapped_or_default.ok_or("`swapped` is missing: it is required for a cas whose outcome is `ok`")?;
                Action::CompareAndSwap { expect, value: value?, swapped, before }
            }
        };

        let return_time = return_ns.ok_or("`return_ns` is missing: it is required unless the outcome is `unknown`");
        let end = match outcome {
            Outcome::Ok => End::Returned(return_time?),
            Outcome::Fail => End::Failed(return_time?),
            Outcome::Unknown => End::Unknown,
        };

        match end {
            End::Returned(time) | End::Failed(time) if time < invoke_ns => {
                Err("`return_ns` is before `invoke_ns`".into())
            }
            end => Ok(Self { client, key, action, invoke: invoke_ns, end }),
        }
    }
}

impl From<&Call> for Line {
    fn from(call: &Call) -> Self {
        let (return_ns, outcome) = match call.end {
            End::Returned(time) => (Some(time), Outcome::Ok),
            End::Failed(time) => (Some(time), Outcome::Fail),
            End::Unknown => (None, Outcome::Unknown),
        };

        let (op, value, expect, swapped, before) = match &call.action {
            Action::Get { .. } => (Op::Get, None, None, None, None),
            Action::Put { value, before } => (Op::Put, Some(value), None, None, Some(before)),
            Action::Delete { before } => (Op::Delete, None, None, None, Some(before)),
            Action::Append { suffix, before } => (Op::Append, Some(suffix), None, None, Some(before)),
            Action::CompareAndSwap { expect, value, swapped, before } => {
                (Op::Cas, Some(value), expect.as_ref(), Some(*swapped), Some(before))
            }
        };

        // The `result` field holds a get's result, or else the previous value if the response reported it.
        let previous_value = before.and_then(|before| before.value.clone());
        let has_prev = previous_value.is_some();
        let result = match &call.action {
            Action::Get { result } => result.clone(),
            _ => previous_value.flatten(),
        };

        Self {
            client: call.client,
            op,
            key: call.key.clone(),
            value: value.cloned(),
            expect: expect.cloned(),
            invoke_ns: call.invoke,
            return_ns,
            outcome,
            result,
            swapped,
            existed: before.and_then(|before| before.existed),
            has_prev,
        }
    }
}
