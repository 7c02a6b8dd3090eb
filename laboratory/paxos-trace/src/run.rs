//! Parses a recorded run from a `paxos-run/1` file, which contains one JSON object per line. A `meta` line describes
//! the cluster, and comes first and after each restart of a real node. The other lines are events.

use std::{collections::BTreeMap, fmt::Write as _, io::BufRead};

use paxos_process::NodeId;
use paxos_sim::{Header, Script};
use paxos_text::{LineError, json_lines, json_problem, utf8};
use serde_json::Value as Json;

/// A recording of either a whole simulated cluster or one real node.
#[derive(Clone, Debug)]
pub struct Run {
    /// Describes the simulated cluster in which the run took place, or in which it can be replayed.
    pub header: Header,
    /// The real node that made the recording, or `None` for a simulated cluster.
    pub node: Option<NodeId>,
    /// The events, in order.
    pub inputs: Vec<Input>,
}

/// One event in a recording, parsed from one line of the file.
#[derive(Clone, Debug, PartialEq)]
pub struct Input {
    /// The line number in the file, starting at 1.
    pub line: usize,
    /// The timestamp in nanoseconds, measured from the Unix epoch for a real node and from the start of the run for a
    /// simulation. `None` if the run was recorded without a clock.
    pub at: Option<u64>,
    /// The node at which the event happened.
    pub node: NodeId,
    /// What happened.
    pub kind: InputKind,
}

/// The kind of a recorded event, with its data. Messages and requests aren't parsed yet, because their types depend on
/// the protocol. The table in `paxos-run/src/recorder.rs` describes each kind.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the table in `paxos-run/src/recorder.rs` describes the variants and their fields")]
pub enum InputKind {
    Start { records: u64 },
    Receive { from: NodeId, message: Json },
    Timeout { timer: String },
    Request { request: String },
    Synced,
    Checkpointing { records: u64 },
    Checkpoint { records: u64 },
    Crashed { forgets: Option<u64> },
    Lost,
    Restart,
    Dropped { from: NodeId, message: Json },
    Duplicated { from: NodeId, message: Json },
    Cut { from: NodeId },
    Healed { from: NodeId },
    Wrote { text: String },
    Told { text: String },
}

impl Run {
    /// Reads a recording. A machine crash can leave an incomplete line, so such a line is ignored if it comes at the
    /// end of the file or just before the node restarts.
    ///
    /// # Errors
    ///
    /// Fails if the file can't be read or isn't a valid recording.
    pub fn read(reader: impl BufRead) -> Result<Self, ReadError> {
        let mut metadata = None;
        let mut inputs = Vec::new();
        let mut torn_line_error = None;
        // A sync covers only the inputs from before it started, so its `Synced` event is moved back to that position
        // and time. A sync that never finishes is left out.
        let mut sync_start = None;

        for line in json_lines(reader) {
            let (line_number, bytes) = line?;
            let error_here = |reason| ReadError { line: line_number, what: reason };
            let json: Json = match parse_json(&bytes) {
                Ok(json) => json,
                Err(reason) => {
                    // Only a restart of the node, which starts with a `meta` line, may follow an incomplete line.
                    torn_line_error = Some(error_here(reason));
                    continue;
                }
            };

            let is_meta = json["ev"] == "meta";
            if let Some(error) = torn_line_error.take()
                && !is_meta
            {
                return Err(error);
            }

            if is_meta {
                sync_start = None;
                let new_metadata = parse_meta(&json).map_err(error_here)?;
                match &metadata {
                    None => metadata = Some(new_metadata),
                    Some(first_metadata) => check_same_metadata(first_metadata, &new_metadata).map_err(error_here)?,
                }
            } else if metadata.is_none() {
                let text = "expected a `meta` line, which starts every recorded run\nhelp: if this file is a \
                            client history, check it with the `judge` command";
                return Err(error_here(text.to_owned()));
            } else if json["ev"] == "syncing" {
                sync_start = Some((inputs.len(), json["at_ns"].as_u64()));
            } else {
                let input = parse_input(line_number, &json).map_err(error_here)?;
                match sync_start.take_if(|_| input.kind == InputKind::Synced) {
                    Some((index, started_at)) => inputs.insert(index, Input { at: started_at, ..input }),
                    None => inputs.push(input),
                }
            }
        }

        match metadata {
            Some((header, node)) => Ok(Self { header, node, inputs }),
            None => Err(torn_line_error.unwrap_or_else(|| ReadError { line: 0, what: "the run is empty".to_owned() })),
        }
    }
}

/// Checks that a later `meta` line describes the same cluster and node as the first one.
fn check_same_metadata(
    (first_header, first_node): &(Header, Option<NodeId>),
    (header, node): &(Header, Option<NodeId>),
) -> Result<(), String> {
    if first_node == node && first_header.options != header.options {
        let text = "the node restarted here with different options or a different version\nhelp: \
                    replay a copy of the file that ends before this line";
        return Err(text.to_owned());
    }
    if first_header != header || first_node != node {
        return Err("from here on, the file was recorded by a different node or cluster".to_owned());
    }
    Ok(())
}

fn parse_json(line: &[u8]) -> Result<Json, String> {
    let text = utf8(line).map_err(|error| error.what)?;
    serde_json::from_str(text).map_err(|error| json_problem(line, error))
}

/// Parses a `meta` line into the header and, for a real node's recording, that node's ID.
fn parse_meta(json: &Json) -> Result<(Header, Option<NodeId>), String> {
    if json["format"] != FORMAT {
        return Err(format!("invalid format {}: expected \"{FORMAT}\"", json["format"]));
    }

    let members = json["members"].as_array().ok_or("invalid `members`: expected a list")?;
    let member_ids: Option<Vec<NodeId>> = members.iter().map(parse_node_id).collect();
    let count = members.len();
    let is_consecutive = member_ids.is_some_and(|ids| ids.iter().map(|&NodeId(id)| usize::from(id)).eq(1..=count));
    if !is_consecutive {
        return Err(format!("invalid `members` {}: expected n1 to n{count}", json["members"]));
    }

    // A run's header holds the same information as a script's, so rewrite it in that syntax and reuse the script
    // parser.
    let mut header_text = format!("protocol {}\nnodes {count}\n", string_field(json, "protocol")?);
    _ = writeln!(header_text, "quorums {}\ndisk {}", string_field(json, "quorums")?, string_field(json, "disk")?);
    _ = writeln!(header_text, "loopback {}", string_field(json, "loopback")?);

    let options: BTreeMap<String, u64> =
        serde_json::from_value(json["options"].clone()).map_err(|error| format!("invalid `options`: {error}"))?;
    for (option, value) in &options {
        _ = writeln!(header_text, "option {option} {value}");
    }
    if !json["mutant"].is_null() {
        _ = writeln!(header_text, "mutant {}", string_field(json, "mutant")?);
    }

    let header = Script::parse(&header_text).map_err(|error| error.to_string())?.header;

    if json["node"].is_null() {
        return Ok((header, None));
    }
    let node = parse_node_id(&json["node"]).ok_or("invalid `node`: expected a name such as \"n1\"")?;
    Ok((header, Some(node)))
}

/// Parses a line that describes an event.
fn parse_input(line_number: usize, json: &Json) -> Result<Input, String> {
    let node = parse_node_id(&json["node"]).ok_or("invalid or missing `node`: expected a name such as \"n1\"")?;
    let from = || parse_node_id(&json["from"]).ok_or("invalid or missing `from`: expected a name such as \"n1\"");
    let message = || json.get("message").cloned().ok_or("`message` is missing");
    let records = || json["records"].as_u64().ok_or("invalid or missing `records`: expected a number");

    let kind = match string_field(json, "ev")? {
        "start" => InputKind::Start { records: records()? },
        "receive" => InputKind::Receive { from: from()?, message: message()? },
        "timeout" => InputKind::Timeout { timer: string_field(json, "timer")?.to_owned() },
        "request" => InputKind::Request { request: string_field(json, "request")?.to_owned() },
        "synced" => InputKind::Synced,
        "checkpointing" => InputKind::Checkpointing { records: records()? },
        "checkpoint" => InputKind::Checkpoint { records: records()? },
        "crashed" => InputKind::Crashed { forgets: json["forgets"].as_u64() },
        "lost" => InputKind::Lost,
        "restart" => InputKind::Restart,
        "dropped" => InputKind::Dropped { from: from()?, message: message()? },
        "duplicated" => InputKind::Duplicated { from: from()?, message: message()? },
        "cut" => InputKind::Cut { from: from()? },
        "healed" => InputKind::Healed { from: from()? },
        "wrote" => InputKind::Wrote { text: string_field(json, "text")?.to_owned() },
        "told" => InputKind::Told { text: string_field(json, "text")?.to_owned() },
        other => return Err(format!("unknown event {other:?}")),
    };
    Ok(Input { line: line_number, at: json["at_ns"].as_u64(), node, kind })
}

fn string_field<'a>(json: &'a Json, name: &str) -> Result<&'a str, String> {
    json[name].as_str().ok_or_else(|| format!("invalid or missing `{name}`: expected a string"))
}

/// Parses a node's name, such as `"n1"`.
fn parse_node_id(value: &Json) -> Option<NodeId> {
    let number: u8 = value.as_str()?.strip_prefix('n')?.parse().ok()?;
    NodeId::try_from(number).ok()
}

/// The error returned for a file that isn't a valid recording. Its line number is 0 if it concerns the whole file.
pub type ReadError = LineError;

const FORMAT: &str = "paxos-run/1";
