//! A run as a space-time diagram in SVG (Lamport, *Time, Clocks, and the Ordering of Events*, 1978). Nodes are vertical
//! lines, and time runs from top to bottom. A message is an arrow from the moment when it leaves to the moment when it
//! arrives.
//!
//! Each step has its own row. Its text is in this row, beside the node where the step happens. So texts never overlap,
//! and three nodes fit on the screen of a phone. A text that is too long is cut. A browser shows the whole text when
//! the pointer is on it.
//!
//! - The colour of a message shows its phase.
//! - A lost message ends in a cross. The last rows name the messages that have not arrived.
//! - A message from a node to itself is a ↺ on its line.
//! - The line of a node is dashed while the node is down.
//! - [`SpaceTime::with_votes`] also marks the moment at which a value is chosen. The arrows do not show this moment: a value
//!   is chosen as soon as a quorum has voted, even if no message with these votes arrives.
//!
//! The same run always gives the same bytes.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt::{Display, Write as _},
};

use paxos_messages::{Ballot, Fact, Observed, Phase, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Packet, SlotVoters, Watch};

/// Draws a space-time diagram while a run happens.
#[derive(Clone, Debug)]
pub struct SpaceTime<M> {
    /// For each message in flight, the rows in which its copies left.
    flying: BTreeMap<Packet<M>, VecDeque<usize>>,
    /// Whether a copy of the next message that arrives stays in flight.
    copied: bool,
    sheet: Sheet,
}

/// What is drawn. This code does not depend on the type of the messages, so the page of `paxos play` contains it only once
/// for all protocols.
#[derive(Clone, Debug, Default)]
struct Sheet {
    nodes: Vec<NodeId>,
    /// The next free row.
    row: usize,
    /// For each node, whether it is up or down now, and the row in which this began.
    state: BTreeMap<NodeId, (bool, usize)>,
    /// The lines of nodes and messages. They are drawn first, below the text.
    lines: String,
    words: String,
    votes: Option<Votes>,
}

/// The votes of a run, from which the marks for decisions are made.
#[derive(Clone, Debug)]
struct Votes {
    voters: SlotVoters,
    is_log: bool,
    /// The nodes that have voted, by slot, ballot and value as text.
    cast: BTreeMap<(Slot, Ballot, String), NodeSet>,
    chosen: BTreeSet<(Slot, String)>,
}

impl<M: Ord> SpaceTime<M> {
    /// An empty diagram of `nodes`.
    #[must_use]
    pub fn new(nodes: NodeSet) -> Self {
        let state = nodes.iter().map(|node| (node, (true, 0))).collect();
        let sheet = Sheet { nodes: nodes.iter().collect(), row: 1, state, ..Sheet::default() };
        Self { flying: BTreeMap::new(), copied: false, sheet }
    }

    /// An empty diagram of the members of `quorums`, which marks votes and decisions. With `is_log`, only decisions get
    /// marks, and each mark names its slot.
    #[must_use]
    pub fn with_votes(quorums: Quorums, is_log: bool) -> Self {
        Self::with_voters(quorums.members(), SlotVoters::fixed(quorums), is_log)
    }

    /// The same as [`with_votes`](Self::with_votes), also for a log whose members change.
    #[must_use]
    pub fn with_voters(nodes: NodeSet, voters: SlotVoters, is_log: bool) -> Self {
        let mut drawing = Self::new(nodes);
        drawing.sheet.votes = Some(Votes { voters, is_log, cast: BTreeMap::new(), chosen: BTreeSet::new() });
        drawing
    }

    /// Adds the invariant that this run violates, at the end of the diagram.
    pub fn violates(&mut self, invariant: &str) {
        self.sheet.say("bad strong", 0, false, &format!("✗ violates {invariant}"));
    }

    /// The distance from the top of the diagram to the end of its last row so far, in pixels.
    #[must_use]
    pub const fn height(&self) -> usize {
        y(self.sheet.row) - ROW / 2
    }

    /// The diagram as a complete SVG file.
    #[must_use]
    pub fn finish(self) -> String
    where
        M: Display,
    {
        let mut late: Vec<(NodeId, NodeId, Vec<String>)> = Vec::new();
        for (Packet { from, to, message }, _) in self.flying.iter().filter(|(_, rows)| !rows.is_empty()) {
            match late.last_mut().filter(|link| (link.0, link.1) == (*from, *to)) {
                Some((.., texts)) if texts.len() < 3 => texts.push(message.to_string()),
                Some((.., texts)) if texts.len() == 3 => texts.push("…".to_owned()),
                Some(_) => {}
                None => late.push((*from, *to, vec![message.to_string()])),
            }
        }
        self.sheet.finish(late)
    }

    /// The row in which this message left. If there are several copies, it is the row of the one that has been in
    /// flight longest.
    fn left(&mut self, packet: &Packet<M>) -> usize {
        let copied = std::mem::take(&mut self.copied);
        let rows = self.flying.get_mut(packet);
        let row = rows.and_then(|rows| if copied { rows.front().copied() } else { rows.pop_front() });
        row.unwrap_or(self.sheet.row)
    }
}

impl Sheet {
    /// Adds the messages that have not arrived, and draws the lines of the nodes.
    fn finish(mut self, late: Vec<(NodeId, NodeId, Vec<String>)>) -> String {
        for (from, to, texts) in late {
            self.mark(from, "⋯", "note", &format!("on the way to {to}: {}", texts.join(", ")));
        }
        for node in self.nodes.clone() {
            self.lifeline(node);
        }
        let (width, height) = (self.width(), y(self.row + 1) + ROW / 2);
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"run\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} \
             {height}\" role=\"img\">\n<style>\n{STYLE}</style>\n<rect class=\"paper\" width=\"100%\" height=\"100%\"/>\n"
        );
        _ = writeln!(svg, "<text class=\"note\" x=\"4\" y=\"{}\">phases:</text>", y(self.row + 1));
        for (position, phase) in Phase::ALL.into_iter().enumerate() {
            let at = MARGIN + position * 65;
            _ = writeln!(svg, "<text class=\"{phase}\" x=\"{at}\" y=\"{}\">{phase}</text>", y(self.row + 1));
        }
        for (position, node) in self.nodes.iter().enumerate() {
            let at = self.x(position);
            _ = writeln!(svg, "<text class=\"strong middle\" x=\"{at}\" y=\"{}\">{node}</text>", TOP - 8);
        }
        // The page replaces only what has changed in each group.
        svg + "<g>\n" + &self.lines + "</g>\n<g>\n" + &self.words + "</g>\n</svg>\n"
    }

    /// The position of a column, in pixels. With few nodes, there is more room for text between them.
    fn x(&self, position: usize) -> usize {
        MARGIN + position * if self.nodes.len() <= 3 { 120 } else { 85 }
    }

    fn width(&self) -> usize {
        (self.x(self.nodes.len().saturating_sub(1)) + MARGIN).max(NARROWEST)
    }

    fn column(&self, node: NodeId) -> usize {
        self.x(self.nodes.iter().position(|other| *other == node).unwrap_or(0))
    }

    /// Draws the line of a node from its last crash or restart up to this row.
    fn lifeline(&mut self, node: NodeId) {
        let (at, end) = (self.column(node), y(self.row));
        let (up, since) = self.state.get(&node).copied().unwrap_or((true, 0));
        let class = if up { "up" } else { "down" };
        _ = writeln!(self.lines, "<path class=\"{class}\" d=\"M{at},{} V{end}\"/>", y(since));
    }

    fn becomes(&mut self, node: NodeId, up: bool) {
        self.lifeline(node);
        self.state.insert(node, (up, self.row));
    }

    /// Writes text into this row, on the `left` or on the right of a column, and goes to the next row.
    fn say(&mut self, class: &str, column: usize, left: bool, text: &str) {
        let (at, room) = if left { (column - 9, column - 9) } else { (column + 9, self.width() - column - 9) };
        let side = if left { " left" } else { "" };
        let (most, whole) = (room / LETTER, escaped(text));
        let shown = match text.char_indices().nth(most) {
            None => whole,
            Some(_) => {
                let start: String = text.chars().take(most - 1).collect();
                format!("<title>{whole}</title>{}…", escaped(&start))
            }
        };
        _ = writeln!(self.words, "<text class=\"{class}{side}\" x=\"{at}\" y=\"{}\">{shown}</text>", y(self.row) + 4);
        self.row += 1;
    }

    /// Draws an event at one node: a symbol on its line, and text beside it.
    fn mark(&mut self, node: NodeId, symbol: &str, class: &str, text: &str) {
        let at = self.column(node);
        _ = writeln!(self.words, "<text class=\"{class} middle\" x=\"{at}\" y=\"{}\">{symbol}</text>", y(self.row) + 4);
        let is_last = 1 < self.nodes.len() && self.nodes.last() == Some(&node);
        self.say(class, at, is_last, text);
    }

    /// Adds the marks for a vote. If this vote completes a quorum, the value is chosen. If it chooses a change of
    /// members, the votes in later slots can become a quorum too.
    fn voted(&mut self, node: NodeId, slot: Slot, ballot: Ballot, value: String) {
        let Some(Votes { voters, is_log, cast, chosen }) = &mut self.votes else { return };
        let is_log = *is_log;
        let nodes = cast.entry((slot, ballot, value.clone())).or_insert(NodeSet::EMPTY);
        if !nodes.insert(node) {
            return;
        }
        let slots = voters.voted(slot, ballot, &value, *nodes);
        let votes = cast.range((slot, Ballot::FAST, String::new())..).take_while(|((at, ..), _)| slots.contains(at));
        let enough = votes.filter(|((slot, ballot, _), nodes)| voters.is_quorum(*slot, *ballot, **nodes));
        let decisions = enough.map(|((slot, _, value), _)| (*slot, value.clone()));
        let new: Vec<_> = decisions
            .filter(|decision| chosen.insert(decision.clone()))
            .map(|(slot, value)| (voters.name(slot), value))
            .collect();
        if !is_log {
            self.mark(node, "✔", "decide", &format!("votes for {value}"));
        }
        for (slot, value) in new {
            let slot = if is_log { format!("{slot}: ") } else { String::new() };
            self.mark(node, "◆", "decide strong", &format!("{slot}{value} is chosen"));
        }
    }

    /// Draws a message that arrives or is lost. The arrow of a lost message ends halfway. The text is beside the end of
    /// the arrow, on the side of the sender.
    fn arrow(&mut self, (from, to): (NodeId, NodeId), left: usize, phase: Phase, lost: bool, text: &str) {
        if from == to {
            return self.mark(to, "↺", phase.name(), text);
        }
        let (begin, end) = (y(left), y(self.row) - 6);
        let (from, to) = (self.column(from), self.column(to));
        // The arrow always goes down by at least half a row.
        let begin = begin.min(end.saturating_sub(ROW / 2));
        let from_left = from < to;
        let to = if lost { usize::midpoint(from, to) } else { to };
        let class = format!("{phase}{}", if lost { " lost" } else { "" });
        _ = writeln!(self.lines, "<path class=\"{class}\" d=\"M{from},{begin} L{to},{end}\"/>");
        if lost {
            _ = writeln!(self.words, "<text class=\"bad middle\" x=\"{to}\" y=\"{}\">✗</text>", end + 4);
        } else {
            let tail = if from_left { to - 7 } else { to + 7 };
            let (above, below) = (end - 4, end + 3);
            _ = writeln!(self.lines, "<path class=\"{phase} head\" d=\"M{to},{end} L{tail},{above} V{below} z\"/>");
        }
        self.say(&class, to, from_left, text);
    }
}

impl<P> Watch<P> for SpaceTime<P::Message>
where
    P: Observed<Message: Display, Timer: Display, Request: Display, Output: Display, Decree: Display>,
{
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Sent(packet) => self.flying.entry(packet.clone()).or_default().push_back(self.sheet.row - 1),
            Happening::Duplicated(_) => self.copied = true,
            Happening::Delivered(packet) => {
                let (left, text) = (self.left(packet), packet.message.to_string());
                self.sheet.arrow((packet.from, packet.to), left, P::phase(&packet.message), false, &text);
            }
            Happening::Dropped(packet) => {
                let (left, text) = (self.left(packet), format!("lost: {}", packet.message));
                self.sheet.arrow((packet.from, packet.to), left, P::phase(&packet.message), true, &text);
            }
            Happening::Asked(node, request) => self.sheet.mark(node, "●", "strong", &format!("client: {request}")),
            Happening::Fired(node, timer) => self.sheet.mark(node, "◷", "", &format!("timer: {timer}")),
            Happening::Synced(node) => self.sheet.mark(node, "▣", "note", "disk synced"),
            Happening::Told(node, output) => self.sheet.mark(node, "★", "learn strong", &output.to_string()),
            Happening::Crashed(node, lost) => {
                self.sheet.becomes(node, false);
                let lost = match lost {
                    0 => "",
                    1 => ", last record lost",
                    _ => ", last records lost",
                };
                self.sheet.mark(node, "✗", "bad", &format!("crash{lost}"));
            }
            Happening::Lost(node) => self.sheet.mark(node, "✗", "bad", "disk lost"),
            Happening::Restarted(node, _) => {
                self.sheet.becomes(node, true);
                self.sheet.mark(node, "○", "", "restart");
            }
            Happening::Cut(from, to) => self.sheet.mark(to, "╱", "bad", &format!("link from {from} cut")),
            Happening::Healed(from, to) => self.sheet.mark(to, "─", "", &format!("link from {from} works")),
            Happening::Fact(node, Fact::Voted { slot, vote: Vote { ballot, value } }) => {
                self.sheet.voted(node, *slot, *ballot, value.to_string());
            }
            Happening::Fact(node, Fact::VotedAll { ballot, from, values }) => {
                let slots = (from.0..).map(Slot).zip(values);
                slots.for_each(|(slot, value)| self.sheet.voted(node, slot, *ballot, value.to_string()));
            }
            Happening::TimerSet(..) | Happening::Wrote(..) | Happening::Fact(..) => {}
        }
    }
}

/// XML allows neither control characters nor these two.
fn escaped(text: &str) -> String {
    let is_forbidden = |letter: char| letter.is_control() || ['\u{fffe}', '\u{ffff}'].contains(&letter);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace(is_forbidden, " ")
}

const fn y(row: usize) -> usize {
    TOP + row * ROW
}

const STYLE: &str = include_str!("space_time.css");
/// The minimum width of a diagram in pixels. This is the width with three nodes, because the text beside one or two
/// nodes needs as much room.
const NARROWEST: usize = 340;
/// The margin on the left and on the right, in pixels.
const MARGIN: usize = 50;
/// The margin at the top, in pixels.
const TOP: usize = 28;
/// The height of a row, in pixels.
const ROW: usize = 24;
/// The approximate width of a letter, in pixels.
const LETTER: usize = 6;
