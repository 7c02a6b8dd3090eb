//! Parses scripts.

use paxos_messages::Phase;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_text::without_comment;

use super::{Command, Header, Line, Links, Order, Script, ScriptError, Which};
use crate::{Disk, Loopback};

/// The maximum size of a script in bytes. A script that people write, or a run of some seconds, is always smaller.
const MOST_BYTES: usize = 16 << 20;

impl Script {
    /// Reads a script. Its expected lines are ignored, because a replay writes them again.
    ///
    /// # Errors
    ///
    /// The first line that cannot be read, and what was expected there. If the header as a whole is not valid, or if
    /// the script is too long, the line is 0.
    pub fn parse(text: &str) -> Result<Self, ScriptError> {
        if text.len() > MOST_BYTES {
            let what = format!("the script is too long: expected at most {} MiB", MOST_BYTES >> 20);
            return Err(ScriptError { line: 0, what });
        }
        let (mut head, mut lines) = (Head::new(), Vec::new());
        for (number, line) in paxos_text::lines(text) {
            let at = |what: String| ScriptError { line: number, what };
            if is_result(line) {
                continue;
            }
            // A value may contain ` # `. So in a command that can have a value, a comment begins only after two spaces
            // or a tab.
            let has_value =
                ["request", "hold", "deliver", "duplicate", "drop"].iter().any(|name| line.starts_with(name));
            let typed =
                if has_value && !line.contains("  #") && !line.contains("\t#") { line } else { without_comment(line) };
            let words = typed.split_whitespace().map(|word| word.trim_end_matches(',')).filter(|word| !word.is_empty());
            let words: Vec<&str> = words.collect();
            let command = match words.as_slice() {
                [] => None,
                [first, ..] if first.starts_with('#') => None,
                words if head.read(words).map_err(at)? => {
                    if lines.iter().any(|line: &Line| line.command.is_some()) {
                        return Err(at(format!("`{}` must be in the header, before the first command", words[0])));
                    }
                    None
                }
                words => Some(order(words, typed).map_err(at)?),
            };
            lines.push(Line { number, text: line.to_owned(), command });
        }
        let header = head.finish().map_err(|what| ScriptError { line: 0, what })?;
        Ok(Self { header, lines })
    }

    /// Whether the script contains commands. Without them, there is nothing to replay, and a verdict would mean
    /// nothing.
    #[must_use]
    pub fn has_commands(&self) -> bool {
        self.lines.iter().any(|line| line.command.is_some())
    }
}

/// Whether a replay has written this line: below a command as its result, or below the script as the diagram and the
/// verdict. No command has such words, so the indentation of the line does not matter.
fn is_result(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().take(3).collect();
    match *words.as_slice() {
        ["output" | "violates", _, ..] | ["held:" | "?", ..] => true,
        ["disk", _, "writes" | "synced"] | ["crash", _, "forgets" | "loses"] | ["restart", _, "remembers"] => true,
        // A replay aligns the text after the label with spaces. `cut n1 → n2` is a wrong command, which must not be
        // skipped.
        ["cut" | "heal", _, "→"] => line.contains("  "),
        ["lost", _, "→"] => true,
        [label, _, "→" | "←"] => Phase::ALL.iter().any(|phase| phase.name() == label),
        [] => false,
        _ => line.starts_with(DRAWN) || (1..).zip(line.split_whitespace()).all(|(id, word)| word == format!("n{id}")),
    }
}

/// The symbols of a [`Diagram`](crate::Diagram) in the column of its first node. The first line of a diagram has no
/// symbols, but the names of the nodes.
const DRAWN: [char; 13] = ['│', '┊', '├', '┤', '↺', '◷', '▣', '★', '╳', '✗', '○', '╱', '─'];

/// The header while it is parsed. Its lines can have any order.
struct Head {
    /// The header as far as it was read. Its protocol is empty until the line with the protocol was read.
    header: Header,
    nodes: Option<u8>,
    quorums: Option<String>,
}

impl Head {
    fn new() -> Self {
        Self { header: Header::new("", 1).expect("one node is a cluster"), nodes: None, quorums: None }
    }

    /// If `words` are a line of the header, stores their content and returns true.
    fn read(&mut self, words: &[&str]) -> Result<bool, String> {
        let header = &mut self.header;
        match words {
            ["protocol", name] => header.protocol = (*name).to_owned(),
            ["mutant", name] => header.mutant = Some((*name).to_owned()),
            ["expect", name] => header.expect = Some(name.parse()?),
            ["nodes", count] => {
                let count = number(count)?;
                if !(1..NodeId::LIMIT).contains(&count) {
                    return Err(format!("the number of nodes must be between 1 and {}", NodeId::LIMIT - 1));
                }
                self.nodes = Some(count);
            }
            ["quorums", rule @ ..] => self.quorums = Some(rule.join(" ")),
            ["disk", when] => header.disk = at_once(when, Disk::AtOnce, "manual", Disk::Manual)?,
            ["loopback", when] => header.loopback = at_once(when, Loopback::AtOnce, "in-flight", Loopback::InFlight)?,
            ["option", name, value] => _ = header.options.insert((*name).to_owned(), number(value)?),
            ["option", ..] => return Err("`option` takes a name and a number".to_owned()),
            ["protocol" | "mutant" | "expect" | "nodes" | "disk" | "loopback", ..] => {
                return Err(format!("`{}` takes exactly one value", words[0]));
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn finish(self) -> Result<Header, String> {
        if self.header.protocol.is_empty() {
            return Err("the protocol is missing from the header\nhelp: add a line such as `protocol basic`".to_owned());
        }
        let missing = "the number of nodes is missing from the header\nhelp: add a line such as `nodes 3`";
        let members = NodeSet::first(self.nodes.ok_or(missing)?);
        let rule = self.quorums.map_or(Ok(Rule::Majority), |rule| rule.parse::<Rule>());
        let quorums = rule.map_err(|error| format!("invalid quorums: {error}"))?.of(members);
        Ok(Header { quorums: quorums.map_err(|error| error.to_string())?, ..self.header })
    }
}

fn order(words: &[&str], line: &str) -> Result<Order, String> {
    Ok(match words {
        ["hold", id, _, ..] => Order::Hold(node(id)?, rest(line, 2).to_owned()),
        ["checkpoint", id] => Order::Checkpoint(node(id)?),
        ["begin", "sync", id] => Order::BeginSync(node(id)?),
        ["copy", id] => Order::Copy(node(id)?),
        ["restore", id] => Order::Restore(node(id)?),
        _ => Order::Command(command(words, line)?),
    })
}

fn command(words: &[&str], line: &str) -> Result<Command, String> {
    Ok(match words {
        ["deliver"] => Command::Deliver(Which::All),
        ["deliver", which @ ..] => Command::Deliver(self::which(which, line)?),
        ["duplicate", which @ ..] => Command::Duplicate(self::which(which, line)?),
        ["drop", which @ ..] => Command::Drop(self::which(which, line)?),
        // A value can contain spaces, so the rest of the line is used unchanged.
        ["request", id, _, ..] => Command::Request(node(id)?, rest(line, 2).to_owned()),
        ["fire", id, timer] => Command::Fire(node(id)?, (*timer).to_owned()),
        ["sync"] => Command::Sync(None),
        ["sync", id] => Command::Sync(Some(node(id)?)),
        ["crash", id] => Command::Crash(node(id)?, 0),
        ["crash", id, "keeping", kept] => Command::Crash(node(id)?, number(kept)?),
        ["restart", id] => Command::Restart(node(id)?),
        ["lose", id] => Command::Lose(node(id)?),
        ["cut", nodes @ ..] if !nodes.is_empty() => Command::Cut(links(nodes)?),
        ["heal", nodes @ ..] => Command::Heal(links(nodes)?),
        ["stabilize"] => Command::Stabilize,
        _ => return Err(invalid_command(words)),
    })
}

/// The error for a line that is no command. If it starts like one, only that command's syntax is shown.
fn invalid_command(words: &[&str]) -> String {
    let help = match COMMANDS.iter().find(|syntax| syntax.split(' ').next() == words.first().copied()) {
        Some(syntax) => format!("the syntax is `{syntax}`"),
        None => format!("the commands are (with optional parts in brackets):\n  {}", COMMANDS.join("\n  ")),
    };
    format!("invalid command `{}`\nhelp: {help}", words.join(" "))
}

const COMMANDS: [&str; 17] = [
    "request n1 REQUEST",
    "deliver [n1 n2 MESSAGE]",
    "duplicate n1 n2 MESSAGE",
    "drop n1 n2 MESSAGE",
    "sync [n1]",
    "fire n1 TIMER",
    "crash n1 [keeping COUNT]",
    "restart n1",
    "lose n1",
    "cut n1 [n2]",
    "heal [n1 [n2]]",
    "stabilize",
    "hold n1 REQUEST",
    "begin sync n1",
    "checkpoint n1",
    "copy n1",
    "restore n1",
];

fn which(words: &[&str], line: &str) -> Result<Which, String> {
    let help =
        "help: specify its sender, its receiver and the start of its text, such as `n1 n2 Prepare`, or its number";
    match words {
        [word] if word.starts_with(char::is_alphabetic) => Err(format!("`{word}` doesn't identify a message\n{help}")),
        [_, to, ..] if to.starts_with(char::is_uppercase) && !to.starts_with('N') => {
            Err(format!("expected the receiver before `{to}`\n{help}"))
        }
        [index] => Ok(Which::Number(number(index)?)),
        // A value in the message can contain spaces, so the text of the message is used unchanged too.
        [from, to, ..] => Ok(Which::Like { from: node(from)?, to: node(to)?, text: rest(line, 3).to_owned() }),
        [] => Err(format!("expected a message after the command\n{help}")),
    }
}

fn links(nodes: &[&str]) -> Result<Links, String> {
    match nodes {
        [] => Ok(Links::All),
        [id] => Ok(Links::Of(node(id)?)),
        [from, to] => Ok(Links::One(node(from)?, node(to)?)),
        _ => Err("too many nodes: specify two nodes for one link, or one node for all its links".to_owned()),
    }
}

fn node(word: &str) -> Result<NodeId, String> {
    let invalid = || format!("invalid node {word:?}: expected a name such as n1");
    let digits = word.strip_prefix(['n', 'N']).ok_or_else(invalid)?;
    NodeId::try_from(number::<u8>(digits).map_err(|_| invalid())?).map_err(|error| error.to_string())
}

fn number<N: std::str::FromStr>(word: &str) -> Result<N, String> {
    let is_whole = word.bytes().all(|byte| byte.is_ascii_digit());
    let why = if is_whole { "it is too large" } else { "expected a whole number" };
    word.parse().map_err(|_| format!("invalid number {word:?}: {why}"))
}

/// The setting that `word` names: `at-once`, or `other`.
fn at_once<T>(word: &str, at_once: T, other: &str, otherwise: T) -> Result<T, String> {
    match word {
        "at-once" => Ok(at_once),
        word if word == other => Ok(otherwise),
        _ => Err(format!("invalid value {word:?}: expected `at-once` or `{other}`")),
    }
}

/// `line` after its first `words` words.
fn rest(line: &str, words: usize) -> &str {
    (0..words)
        .fold(line, |rest, _| rest.trim_start().split_once(char::is_whitespace).map_or("", |(_, rest)| rest))
        .trim()
}
