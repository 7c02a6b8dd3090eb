//! Reads the file of a run.

use std::{collections::BTreeMap, fmt::Write as _, io::BufRead};

use paxos_process::NodeId;
use paxos_sim::{Header, Script};
use paxos_text::{LineError, json_lines, json_problem, utf8};
use serde_json::Value as Json;

/// A run as it was recorded: by a simulated cluster, or by one real node.
#[derive(Clone, Debug)]
pub struct Run {
    /// The simulated cluster in which the run happened, or in which it can be replayed.
    pub header: Header,
    /// The real node that has recorded the run. `None` for a simulated cluster.
    pub node: Option<NodeId>,
    /// The events, in order.
    pub inputs: Vec<Input>,
}

/// A line of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Input {
    /// The number of the line in the file, from 1.
    pub line: usize,
    /// The time in nanoseconds: since 1970 for a real node, and since the start of the run for a simulation. `None` if
    /// the run was recorded without a clock.
    pub at: Option<u64>,
    /// The node to which the event happened.
    pub node: NodeId,
    /// The event.
    pub does: Does,
}

/// An event at a node. Its message or request is not parsed yet, because this depends on the protocol.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "they are the rows of the table in `record`, and their fields its columns")]
pub enum Does {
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
    /// Reads a run. A machine that crashes can leave an incomplete line. Such a line is ignored at the end of the file,
    /// and before a restart of the node.
    ///
    /// # Errors
    ///
    /// If the file cannot be read, or is not a valid run.
    pub fn read(from: impl BufRead) -> Result<Self, ReadError> {
        let (mut run, mut inputs, mut torn) = (None, Vec::new(), None);
        // A sync covers only the inputs before its beginning, so the replay makes it there. One that never ends is left
        // out.
        let mut syncing = None;
        for line in json_lines(from) {
            let (number, bytes) = line?;
            let wrong = |what| ReadError { line: number, what };
            let line: Json = match parsed(&bytes) {
                Ok(line) => line,
                Err(what) => {
                    // After an incomplete line, only a restart of the node can follow. It begins with a `meta` line.
                    torn = Some(wrong(what));
                    continue;
                }
            };
            match (line["ev"] == "meta", torn.take()) {
                (true, _) => {
                    syncing = None;
                    let (header, node) = meta(&line).map_err(wrong)?;
                    match &run {
                        None => run = Some((header, node)),
                        Some((first, of)) if *of == node && first.options != header.options => {
                            let what = "the node restarted here with different options or a different version\nhelp: \
                                        replay a copy of the file that ends before this line";
                            return Err(wrong(what.to_owned()));
                        }
                        Some(first) if *first == (header, node) => {}
                        Some(_) => {
                            return Err(wrong(
                                "from here on, the file was recorded by a different node or cluster".to_owned(),
                            ));
                        }
                    }
                }
                (false, Some(torn)) => return Err(torn),
                (false, None) if run.is_none() => {
                    let what = "expected a `meta` line, which starts every recorded run\nhelp: if this file is a \
                                client history, check it with the `judge` command";
                    return Err(wrong(what.to_owned()));
                }
                (false, None) if line["ev"] == "syncing" => syncing = Some((inputs.len(), line["at_ns"].as_u64())),
                (false, None) => {
                    let input = input(number, &line).map_err(wrong)?;
                    match syncing.take_if(|_| input.does == Does::Synced) {
                        Some((place, at)) => inputs.insert(place, Input { at, ..input }),
                        None => inputs.push(input),
                    }
                }
            }
        }
        match run {
            Some((header, node)) => Ok(Self { header, node, inputs }),
            None => Err(torn.unwrap_or_else(|| ReadError { line: 0, what: "the run is empty".to_owned() })),
        }
    }
}

fn parsed(line: &[u8]) -> Result<Json, String> {
    let text = utf8(line).map_err(|error| error.what)?;
    serde_json::from_str(text).map_err(|error| json_problem(line, error))
}

/// Reads the header, and the real node that has recorded the run.
fn meta(line: &Json) -> Result<(Header, Option<NodeId>), String> {
    if line["format"] != FORMAT {
        return Err(format!("invalid format {}: expected \"{FORMAT}\"", line["format"]));
    }
    let members = line["members"].as_array().ok_or("invalid `members`: expected a list")?;
    let named: Option<Vec<NodeId>> = members.iter().map(name).collect();
    let count = members.len();
    if named.is_none_or(|named| !named.iter().map(|id| usize::from(id.0)).eq(1..=count)) {
        return Err(format!("invalid `members` {}: expected n1 to n{count}", line["members"]));
    }
    // The header has the same content as that of a script. So it is written as a script, and the parser of scripts
    // reads it.
    let mut head = format!("protocol {}\nnodes {count}\n", word(line, "protocol")?);
    _ = writeln!(head, "quorums {}\ndisk {}", word(line, "quorums")?, word(line, "disk")?);
    _ = writeln!(head, "loopback {}", word(line, "loopback")?);
    let options: BTreeMap<String, u64> =
        serde_json::from_value(line["options"].clone()).map_err(|error| format!("invalid `options`: {error}"))?;
    options.iter().for_each(|(name, value)| _ = writeln!(head, "option {name} {value}"));
    if !line["mutant"].is_null() {
        _ = writeln!(head, "mutant {}", word(line, "mutant")?);
    }
    let header = Script::parse(&head).map_err(|error| error.to_string())?.header;
    let node =
        (!line["node"].is_null()).then(|| name(&line["node"]).ok_or("invalid `node`: expected a name such as \"n1\""));
    Ok((header, node.transpose()?))
}

/// Reads the event in a line.
fn input(number: usize, line: &Json) -> Result<Input, String> {
    let node = name(&line["node"]).ok_or("invalid or missing `node`: expected a name such as \"n1\"")?;
    let from = || name(&line["from"]).ok_or("invalid or missing `from`: expected a name such as \"n1\"");
    let message = || line.get("message").cloned().ok_or("`message` is missing");
    let records = || line["records"].as_u64().ok_or("invalid or missing `records`: expected a number");
    let does = match word(line, "ev")? {
        "start" => Does::Start { records: records()? },
        "receive" => Does::Receive { from: from()?, message: message()? },
        "timeout" => Does::Timeout { timer: word(line, "timer")?.to_owned() },
        "request" => Does::Request { request: word(line, "request")?.to_owned() },
        "synced" => Does::Synced,
        "checkpointing" => Does::Checkpointing { records: records()? },
        "checkpoint" => Does::Checkpoint { records: records()? },
        "crashed" => Does::Crashed { forgets: line["forgets"].as_u64() },
        "lost" => Does::Lost,
        "restart" => Does::Restart,
        "dropped" => Does::Dropped { from: from()?, message: message()? },
        "duplicated" => Does::Duplicated { from: from()?, message: message()? },
        "cut" => Does::Cut { from: from()? },
        "healed" => Does::Healed { from: from()? },
        "wrote" => Does::Wrote { text: word(line, "text")?.to_owned() },
        "told" => Does::Told { text: word(line, "text")?.to_owned() },
        other => return Err(format!("unknown event {other:?}")),
    };
    Ok(Input { line: number, at: line["at_ns"].as_u64(), node, does })
}

fn word<'a>(line: &'a Json, name: &str) -> Result<&'a str, String> {
    line[name].as_str().ok_or_else(|| format!("invalid or missing `{name}`: expected a string"))
}

fn name(name: &Json) -> Option<NodeId> {
    NodeId::try_from(name.as_str()?.strip_prefix('n')?.parse::<u8>().ok()?).ok()
}

/// The reason why a file is not a valid run. The line is 0 if the error concerns the whole file.
pub type ReadError = LineError;

const FORMAT: &str = "paxos-run/1";
