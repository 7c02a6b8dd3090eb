//! Parses a recorded run from a `paxos-run/1` file, which contains one JSON object per line. A `meta` line describes
//! the cluster, and comes first and after each restart of a real node. The other lines are events.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt::Write as _,
    io::BufRead,
    iter,
};

use paxos_process::NodeId;
use paxos_sim::{Header, Script};
use paxos_text::{LineError, json_lines, json_problem, utf8};
use serde::{Deserialize, de::IgnoredAny};
use serde_json::{Value as Json, error::Category};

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

/// Like a [`Run`], but parses each event only when it is needed, so that the recording doesn't have to fit in memory.
pub struct RunReader<'a> {
    /// Describes the simulated cluster in which the run took place, or in which it can be replayed.
    pub header: Header,
    /// The real node that made the recording, or `None` for a simulated cluster.
    pub node: Option<NodeId>,
    /// The remaining events, in order. Don't continue after an error.
    pub(crate) inputs: Box<dyn Iterator<Item = Result<Input, ReadError>> + 'a>,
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
/// the protocol. For a message, `json` is the whole line. The table in `paxos-run/src/recorder.rs` describes each kind.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the table in `paxos-run/src/recorder.rs` describes the variants and their fields")]
pub enum InputKind {
    Start { records: u64 },
    Receive { from: NodeId, json: Vec<u8> },
    Timeout { timer: String },
    Request { request: String },
    Synced,
    Checkpointing { records: u64 },
    Checkpoint { records: u64 },
    Crashed { forgets: Option<u64> },
    Lost,
    Restart,
    Dropped { from: NodeId, json: Vec<u8> },
    Duplicated { from: NodeId, json: Vec<u8> },
    Cut { from: NodeId },
    Healed { from: NodeId },
    Wrote { text: String },
    Told { text: String },
}

impl Run {
    /// Reads a whole recording. A real node can be killed while it writes a line, so in its recording an incomplete
    /// line is ignored at the end of the file or just before the node restarts.
    ///
    /// # Errors
    ///
    /// Fails if the file can't be read or isn't a valid recording.
    pub fn read(reader: impl BufRead) -> Result<Self, ReadError> {
        let RunReader { header, node, inputs } = RunReader::open(reader)?;
        Ok(Self { header, node, inputs: inputs.collect::<Result<_, _>>()? })
    }

    /// Returns a reader for the events in memory.
    pub(crate) fn reader(&self) -> RunReader<'_> {
        RunReader {
            header: self.header.clone(),
            node: self.node,
            inputs: Box::new(self.inputs.iter().cloned().map(Ok)),
        }
    }
}

impl<'a> RunReader<'a> {
    /// Reads the start of a recording. The rest is read during the replay, by the same rules as in [`Run::read`].
    ///
    /// # Errors
    ///
    /// Fails if the file can't be read or doesn't start like a recording.
    pub fn open(reader: impl BufRead + 'a) -> Result<Self, ReadError> {
        let mut lines: Lines<'a> = Box::new(json_lines(reader));
        let (first_line, torn_line_error) = next_whole_line(&mut lines)?;
        let Some(first_line) = first_line else {
            return Err(torn_line_error.unwrap_or_else(|| ReadError { line: 0, what: "the run is empty".to_owned() }));
        };

        if !first_line.is_meta() {
            let text = "expected a `meta` line, which starts every recorded run\nhelp: if this file is a client \
                        history, check it with the `judge` command";
            return Err(first_line.error(text.to_owned()));
        }
        let (header, node) = parse_meta(&first_line.json).map_err(|reason| first_line.error(reason))?;
        check_torn_line(torn_line_error, node)?;

        let metadata = (header.clone(), node);
        let mut parser = Parser { lines, metadata, parsed: VecDeque::new(), sync_start: None };
        Ok(Self { header, node, inputs: Box::new(iter::from_fn(move || parser.next_input().transpose())) })
    }
}

/// The remaining lines of a file, each with its number.
type Lines<'a> = Box<dyn Iterator<Item = Result<(usize, Vec<u8>), LineError>> + 'a>;

/// Parses the lines that follow a recording's first `meta` line.
struct Parser<'a> {
    lines: Lines<'a>,
    /// The contents of the first `meta` line.
    metadata: (Header, Option<NodeId>),
    /// The events that have been parsed but not returned yet.
    parsed: VecDeque<Input>,
    /// The index in `parsed` and the time at which the unfinished sync started. A sync covers only the inputs from
    /// before it started, so its `Synced` event is moved back to there. A sync that never finishes is left out.
    sync_start: Option<(usize, Option<u64>)>,
}

impl Parser<'_> {
    /// Returns the next event, or `None` at the end of the file.
    fn next_input(&mut self) -> Result<Option<Input>, ReadError> {
        // The events that follow the start of a sync have to wait until it is known whether that sync finishes.
        while self.parsed.is_empty() || matches!(self.sync_start, Some((0, _))) {
            let (line, torn_line_error) = next_whole_line(&mut self.lines)?;
            check_torn_line(torn_line_error, self.metadata.1)?;
            match line {
                Some(line) => self.parse(line)?,
                None => {
                    self.sync_start = None;
                    break;
                }
            }
        }

        if let Some((index, _)) = &mut self.sync_start {
            *index -= 1;
        }
        Ok(self.parsed.pop_front())
    }

    fn parse(&mut self, line: Line) -> Result<(), ReadError> {
        if line.is_meta() {
            self.sync_start = None;
            let metadata = parse_meta(&line.json).map_err(|reason| line.error(reason))?;
            return check_same_metadata(&self.metadata, &metadata).map_err(|reason| line.error(reason));
        }
        if line.fields.ev == "syncing" {
            self.sync_start = Some((self.parsed.len(), line.fields.at_ns.as_u64()));
            return Ok(());
        }

        let line_number = line.number;
        let input = parse_input(line).map_err(|reason| ReadError { line: line_number, what: reason })?;
        match self.sync_start.take_if(|_| input.kind == InputKind::Synced) {
            Some((index, started_at)) => self.parsed.insert(index, Input { at: started_at, ..input }),
            None => self.parsed.push_back(input),
        }
        Ok(())
    }
}

/// A line that holds a whole JSON object.
struct Line {
    number: usize,
    json: Vec<u8>,
    fields: Fields,
}

/// The keys of an event. A missing key is `null`. A message is skipped here, because as a [`Json`] value it would take
/// ten times as much memory as its text.
#[derive(Default, Deserialize)]
#[serde(default, expecting = "a JSON object")]
struct Fields {
    ev: Json,
    node: Json,
    at_ns: Json,
    from: Json,
    message: Option<IgnoredAny>,
    records: Json,
    forgets: Json,
    timer: Json,
    request: Json,
    text: Json,
}

impl Line {
    fn is_meta(&self) -> bool {
        self.fields.ev == "meta"
    }

    const fn error(&self, reason: String) -> ReadError {
        ReadError { line: self.number, what: reason }
    }
}

/// Returns the next whole line, or `None` at the end of the file. If it skips an incomplete line, it also returns that
/// line's error. Only a restart of the node, which starts with a `meta` line, may follow an incomplete line.
fn next_whole_line(lines: &mut Lines<'_>) -> Result<(Option<Line>, Option<ReadError>), ReadError> {
    let mut torn_line_error = None;
    for line in lines {
        let (number, json) = line?;
        let (reason, category) = match utf8(&json).map(serde_json::from_str::<Fields>) {
            Ok(Ok(fields)) => {
                let line = Line { number, json, fields };
                return match torn_line_error {
                    Some(error) if !line.is_meta() => Err(error),
                    _ => Ok((Some(line), torn_line_error)),
                };
            }
            Ok(Err(error)) => (json_problem(&json, &error), error.classify()),
            Err(error) => (error.what, Category::Syntax),
        };

        let error = ReadError { line: number, what: reason };
        match torn_line_error {
            None if category == Category::Data => return Err(error),
            None => torn_line_error = Some(error),
            // The `meta` line of the restart can be incomplete too.
            Some(_) if category == Category::Eof => {}
            Some(first_error) => return Err(first_error),
        }
    }
    Ok((None, torn_line_error))
}

/// Rejects an incomplete line unless a real `node` wrote it. A simulation always finishes its lines, so such a line
/// means that the rest of its run has been lost.
fn check_torn_line(torn_line_error: Option<ReadError>, node: Option<NodeId>) -> Result<(), ReadError> {
    match torn_line_error {
        Some(ReadError { line, what }) if node.is_none() => {
            let note = "note: a simulation writes only whole lines, so the file has been truncated or damaged";
            Err(ReadError { line, what: format!("{what}\n{note}\nhelp: record the run again, or copy the whole file") })
        }
        _ => Ok(()),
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

/// Parses a `meta` line into the header and, for a real node's recording, that node's ID.
fn parse_meta(line: &[u8]) -> Result<(Header, Option<NodeId>), String> {
    let json: Json = serde_json::from_slice(line).map_err(|error| json_problem(line, error))?;
    let string_field = |name| parse_string(&json[name], name);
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
    let mut header_text = format!("protocol {}\nnodes {count}\n", string_field("protocol")?);
    _ = writeln!(header_text, "quorums {}\ndisk {}", string_field("quorums")?, string_field("disk")?);
    _ = writeln!(header_text, "loopback {}", string_field("loopback")?);

    let options: BTreeMap<String, u64> =
        serde_json::from_value(json["options"].clone()).map_err(|error| format!("invalid `options`: {error}"))?;
    for (option, value) in &options {
        _ = writeln!(header_text, "option {option} {value}");
    }
    if !json["mutant"].is_null() {
        _ = writeln!(header_text, "mutant {}", string_field("mutant")?);
    }

    let header = Script::parse(&header_text).map_err(|error| error.to_string())?.header;

    if json["node"].is_null() {
        return Ok((header, None));
    }
    let node = parse_node_id(&json["node"]).ok_or("invalid `node`: expected a name such as \"n1\"")?;
    Ok((header, Some(node)))
}

/// Parses a line that describes an event.
fn parse_input(Line { number, json, fields }: Line) -> Result<Input, String> {
    let node = parse_node_id(&fields.node).ok_or("invalid or missing `node`: expected a name such as \"n1\"")?;
    let from = || parse_node_id(&fields.from).ok_or("invalid or missing `from`: expected a name such as \"n1\"");
    let line_with_message = || fields.message.map(|_| json).ok_or("`message` is missing");
    let records = || fields.records.as_u64().ok_or("invalid or missing `records`: expected a number");

    let kind = match parse_string(&fields.ev, "ev")? {
        "start" => InputKind::Start { records: records()? },
        "receive" => InputKind::Receive { from: from()?, json: line_with_message()? },
        "timeout" => InputKind::Timeout { timer: parse_string(&fields.timer, "timer")?.to_owned() },
        "request" => InputKind::Request { request: parse_string(&fields.request, "request")?.to_owned() },
        "synced" => InputKind::Synced,
        "checkpointing" => InputKind::Checkpointing { records: records()? },
        "checkpoint" => InputKind::Checkpoint { records: records()? },
        "crashed" => InputKind::Crashed { forgets: fields.forgets.as_u64() },
        "lost" => InputKind::Lost,
        "restart" => InputKind::Restart,
        "dropped" => InputKind::Dropped { from: from()?, json: line_with_message()? },
        "duplicated" => InputKind::Duplicated { from: from()?, json: line_with_message()? },
        "cut" => InputKind::Cut { from: from()? },
        "healed" => InputKind::Healed { from: from()? },
        "wrote" => InputKind::Wrote { text: parse_string(&fields.text, "text")?.to_owned() },
        "told" => InputKind::Told { text: parse_string(&fields.text, "text")?.to_owned() },
        other => return Err(format!("unknown event {other:?}")),
    };
    Ok(Input { line: number, at: fields.at_ns.as_u64(), node, kind })
}

/// Returns the string in `value`, which belongs to the key `name`.
fn parse_string<'a>(value: &'a Json, name: &str) -> Result<&'a str, String> {
    value.as_str().ok_or_else(|| format!("invalid or missing `{name}`: expected a string"))
}

/// Parses a node's name, such as `"n1"`.
fn parse_node_id(value: &Json) -> Option<NodeId> {
    let number: u8 = value.as_str()?.strip_prefix('n')?.parse().ok()?;
    NodeId::try_from(number).ok()
}

/// The error returned for a file that isn't a valid recording. Its line number is 0 if it concerns the whole file.
pub type ReadError = LineError;

const FORMAT: &str = "paxos-run/1";
