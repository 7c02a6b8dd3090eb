//! The format of a history, `paxos-history/1`: one JSON object per line, in any order.
//!
//! ```text
//! {"client":1,"op":"get|put|cas|delete|append","key":"k","value":"v","expect":null,"invoke_ns":1,"return_ns":2,
//!  "outcome":"ok|fail|unknown","result":null,"swapped":true,"existed":true,"has_prev":false}
//! ```
//!
//! - `value`: the value that a put or cas writes, or the text that an append adds.
//! - `expect`: the value that a cas expects. `null` means that the key must be absent.
//! - `swapped`: whether a cas found the expected value.
//! - `result`: the value that a get found. `null` means that the key was absent. For all other operations, this is the
//!   old value, and it counts only if `has_prev` is true.
//! - `existed`: whether there was an old value. `null` means that this is not known.
//!
//! A field that does not apply can be missing, and so can `return_ns` if the outcome is unknown. These fields can also
//! be null, except `has_prev`. Empty lines are skipped.
//!
//! A get with the outcome `ok` that has a `value` but no `result` is refused. Its writer has probably put the found
//! value into the wrong field. Without this rule, the get would count as a read of an absent key.

use std::io::{self, BufRead, Write};

use paxos_text::{LineError, json_lines, json_problem, utf8};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    Call, End,
    call::{Action, Before},
};

/// Reads a history.
///
/// # Errors
///
/// If a line cannot be read, has another format, or is incomplete. The error contains the line number.
pub fn read_history(source: impl BufRead) -> Result<Vec<Call>, LineError> {
    let mut calls = Vec::new();
    for text in json_lines(source) {
        let (line, text) = text?;
        let wrong = |what: String| LineError { line, what };
        let line: Line = parsed(&text).map_err(wrong)?;
        calls.push(line.try_into().map_err(wrong)?);
    }
    Ok(calls)
}

/// Parses the JSON object of a line. The error has no line number, because only the caller knows it.
pub(crate) fn parsed<T: DeserializeOwned>(line: &[u8]) -> Result<T, String> {
    let text = utf8(line).map_err(|error| error.what)?;
    if text.starts_with('[') {
        return Err(json_problem(line, "invalid type: list"));
    }
    serde_json::from_str(text).map_err(|error| json_problem(line, error))
}

/// Writes a history.
///
/// # Errors
///
/// If `target` cannot be written.
pub fn write_history<'a>(calls: impl IntoIterator<Item = &'a Call>, target: &mut impl Write) -> io::Result<()> {
    for call in calls {
        serde_json::to_writer(&mut *target, &Line::from(call))?;
        target.write_all(b"\n")?;
    }
    Ok(())
}

/// The JSON object of one line.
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

#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Op {
    Get,
    Put,
    Cas,
    Delete,
    Append,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Ok,
    Fail,
    Unknown,
}

impl TryFrom<Line> for Call {
    type Error = String;

    fn try_from(line: Line) -> Result<Self, String> {
        let Line { client, op, key, value, expect, invoke_ns, return_ns, outcome, result, swapped, existed, has_prev } =
            line;
        if matches!((op, outcome), (Op::Get, Outcome::Ok)) && value.is_some() && result.is_none() {
            return Err("`result` is missing: a get must report what it read in `result`, not in `value`".to_owned());
        }
        let before = Before { existed, value: has_prev.then(|| result.clone()) };
        let value = value.ok_or("`value` is missing");
        let action = match op {
            Op::Get => Action::Get { result },
            Op::Put => Action::Put { value: value?, before },
            Op::Delete => Action::Delete { before },
            Op::Append => Action::Append { suffix: value?, before },
            Op::Cas => {
                let said = swapped.or((outcome != Outcome::Ok).then_some(false));
                let swapped = said.ok_or("`swapped` is missing: it is required for a cas whose outcome is `ok`")?;
                Action::CompareAndSwap { expect, value: value?, swapped, before }
            }
        };
        let returned = return_ns.ok_or("`return_ns` is missing: it is required unless the outcome is `unknown`");
        let end = match outcome {
            Outcome::Ok => End::Returned(returned?),
            Outcome::Fail => End::Failed(returned?),
            Outcome::Unknown => End::Unknown,
        };
        match end {
            End::Returned(at) | End::Failed(at) if at < invoke_ns => Err("`return_ns` is before `invoke_ns`".into()),
            end => Ok(Self { client, key, action, invoke: invoke_ns, end }),
        }
    }
}

impl From<&Call> for Line {
    fn from(call: &Call) -> Self {
        let (return_ns, outcome) = match call.end {
            End::Returned(at) => (Some(at), Outcome::Ok),
            End::Failed(at) => (Some(at), Outcome::Fail),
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
        let previous = before.and_then(|before| before.value.clone());
        let has_prev = previous.is_some();
        let result = match &call.action {
            Action::Get { result } => result.clone(),
            _ => previous.flatten(),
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
