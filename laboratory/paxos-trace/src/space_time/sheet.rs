//! The layout of a space-time diagram, and its text in SVG.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use paxos_messages::{Ballot, Phase, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::SlotVoters;

use super::{
    heartbeats::{Heartbeats, is_heartbeat, is_routine_output},
    label,
};

/// What is drawn. This code does not depend on the type of the messages, so the page of `paxos play` contains it only
/// once for all protocols.
#[derive(Clone, Debug, Default)]
pub(super) struct Sheet {
    nodes: Vec<NodeId>,
    /// The next free row. A row is given by its distance from the top, in pixels.
    pub(super) row: usize,
    /// For each node, whether it is up or down now, and the row in which this began.
    state: BTreeMap<NodeId, (bool, usize)>,
    /// The lines of nodes and messages. They are drawn first, below the text.
    lines: String,
    words: String,
    votes: Option<Votes>,
    heartbeats: Heartbeats,
    /// The size of the sheet before the current step, as long as all events of this step are routine. The effects of a
    /// heartbeat come after its arrival. So the heartbeat is drawn first, and erased at the end of a step without
    /// effects.
    before_routine: Option<Size>,
    pub(super) has_left_out: bool,
}

/// The next free row of a sheet, and the lengths of its texts.
#[derive(Clone, Copy, Debug)]
struct Size {
    row: usize,
    lines: usize,
    words: usize,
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

/// The start of an arrow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Departure {
    pub(super) row: usize,
    pub(super) is_routine: bool,
}

impl Sheet {
    pub(super) fn new(nodes: NodeSet) -> Self {
        let state = nodes.iter().map(|node| (node, (true, TOP))).collect();
        Self { nodes: nodes.iter().collect(), row: TOP + ROW, state, ..Self::default() }
    }

    pub(super) fn mark_votes(&mut self, voters: SlotVoters, is_log: bool) {
        self.votes = Some(Votes { voters, is_log, cast: BTreeMap::new(), chosen: BTreeSet::new() });
    }

    pub(super) fn violates(&mut self, invariant: &str) {
        self.end_step();
        self.say("bad strong", 0, false, &format!("✗ violates {invariant}"));
    }

    pub(super) fn height(&self) -> usize {
        self.before_routine.map_or(self.row, |size| size.row) - ROW / 2
    }

    /// Adds the messages that have not arrived, and draws the lines of the nodes.
    pub(super) fn finish(mut self, late: Vec<(NodeId, NodeId, Vec<String>)>) -> String {
        self.end_step();
        for (from, to, mut texts) in late {
            if MOST_LATE < texts.len() {
                let more = texts.split_off(MOST_LATE).len();
                texts.push(format!("and {more} more"));
            }
            self.mark(from, "⋯", "note", &format!("on the way to {to}: {}", texts.join("; ")));
        }
        for node in self.nodes.clone() {
            self.lifeline(node);
        }
        if self.has_left_out {
            self.row += ROW;
            let note = "Routine heartbeats and their replies are left out.";
            _ = writeln!(self.words, "<text class=\"note\" x=\"4\" y=\"{}\">{note}</text>", self.row);
        }
        let (width, height) = (self.width(), self.row + ROW + ROW / 2);
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"run\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} \
             {height}\" role=\"img\">\n<style>\n{STYLE}</style>\n<rect class=\"paper\" width=\"100%\" height=\"100%\"/>\n"
        );
        _ = writeln!(svg, "<text class=\"note\" x=\"4\" y=\"{}\">phases:</text>", self.row + ROW);
        for (position, phase) in Phase::ALL.into_iter().enumerate() {
            let at = MARGIN + position * 65;
            _ = writeln!(svg, "<text class=\"{phase}\" x=\"{at}\" y=\"{}\">{phase}</text>", self.row + ROW);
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
        let (at, end) = (self.column(node), self.row);
        let (up, since) = self.state.get(&node).copied().unwrap_or((true, TOP));
        let class = if up { "up" } else { "down" };
        _ = writeln!(self.lines, "<path class=\"{class}\" d=\"M{at},{} V{end}\"/>", since);
    }

    pub(super) fn becomes(&mut self, node: NodeId, up: bool) {
        self.end_step();
        self.lifeline(node);
        self.state.insert(node, (up, self.row));
    }

    /// Erases the current step if all its events were routine.
    fn end_step(&mut self) {
        self.heartbeats.is_answering = false;
        if let Some(Size { row, lines, words }) = self.before_routine.take() {
            (self.row, self.has_left_out) = (row, true);
            self.lines.truncate(lines);
            self.words.truncate(words);
        }
    }

    /// Keeps the current step in the drawing, because it has an effect.
    pub(super) const fn keep_step(&mut self) {
        self.before_routine = None;
    }

    pub(super) fn sent(&mut self, link: (NodeId, NodeId), phase: Phase, text: &str) -> Departure {
        let is_routine = self.heartbeats.note_message(link, phase, text);
        if !is_routine {
            self.keep_step();
        }
        Departure { row: self.row - ROW, is_routine }
    }

    pub(super) fn delivered(&mut self, link: (NodeId, NodeId), departure: Departure, phase: Phase, text: &str) {
        self.end_step();
        let size = Size { row: self.row, lines: self.lines.len(), words: self.words.len() };
        self.before_routine = departure.is_routine.then_some(size);
        self.heartbeats.is_answering = is_heartbeat(phase, text);
        self.arrow(link, departure.row, phase, false, text);
    }

    pub(super) fn dropped(&mut self, link: (NodeId, NodeId), departure: Departure, phase: Phase, text: &str) {
        if departure.is_routine {
            self.has_left_out = true;
        } else {
            self.end_step();
            self.arrow(link, departure.row, phase, true, &format!("lost: {text}"));
        }
    }

    pub(super) fn output(&mut self, node: NodeId, text: &str) {
        if !is_routine_output(text) {
            self.keep_step();
        }
        self.mark(node, "★", "learn strong", text);
    }

    /// Writes text into this row, on the `left` or on the right of a column, and goes to the next row. The text changes
    /// sides if it needs fewer lines there.
    fn say(&mut self, class: &str, column: usize, left: bool, text: &str) {
        let lines_on = |left| {
            let room = if left { column } else { self.width() - column }.saturating_sub(GAP);
            // Bold letters are wider.
            label::lines(text, if class.contains("strong") { room * 7 / 8 } else { room })
        };
        let (here, there) = (lines_on(left), lines_on(!left));
        let (left, lines) = if there.len() < here.len() { (!left, there) } else { (left, here) };
        let (at, side) = if left { (column - GAP, " left") } else { (column + GAP, "") };
        _ = write!(self.words, "<text class=\"{class}{side}\" x=\"{at}\" y=\"{}\">", self.row + 4);
        if 1 < lines.len() {
            // Screen readers and searches get the text in one piece.
            _ = write!(self.words, "<title>{}</title>", escaped(text));
        }
        self.words += &escaped(lines[0].trim_end());
        for line in &lines[1..] {
            _ = write!(self.words, "<tspan x=\"{at}\" dy=\"{LINE}\">{}</tspan>", escaped(line.trim_end()));
            self.row += LINE;
        }
        self.words += "</text>\n";
        self.row += ROW;
    }

    /// Draws an event with which a step begins.
    pub(super) fn begin_step(&mut self, node: NodeId, symbol: &str, class: &str, text: &str) {
        self.end_step();
        self.mark(node, symbol, class, text);
    }

    /// Draws an event at one node: a symbol on its line, and text beside it.
    fn mark(&mut self, node: NodeId, symbol: &str, class: &str, text: &str) {
        let at = self.column(node);
        _ = writeln!(self.words, "<text class=\"{class} middle\" x=\"{at}\" y=\"{}\">{symbol}</text>", self.row + 4);
        let is_last = 1 < self.nodes.len() && self.nodes.last() == Some(&node);
        self.say(class, at, is_last, text);
    }

    /// Adds the marks for a vote. If this vote completes a quorum, the value is chosen. If it chooses a change of
    /// members, the votes in later slots can become a quorum too.
    pub(super) fn voted(&mut self, node: NodeId, slot: Slot, ballot: Ballot, value: String) {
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
            self.keep_step();
            self.mark(node, "◆", "decide strong", &format!("{slot}{value} is chosen"));
        }
    }

    /// Draws a message that arrives or is lost. The arrow of a lost message ends halfway. The text is beside the end of
    /// the arrow, on the side of the sender.
    fn arrow(&mut self, (from, to): (NodeId, NodeId), left: usize, phase: Phase, lost: bool, text: &str) {
        if from == to {
            return self.mark(to, "↺", phase.name(), text);
        }
        let (begin, end) = (left, self.row - 6);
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

/// XML allows neither control characters nor these two.
fn escaped(text: &str) -> String {
    let is_forbidden = |letter: char| letter.is_control() || ['\u{fffe}', '\u{ffff}'].contains(&letter);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace(is_forbidden, " ")
}

const STYLE: &str = include_str!("../space_time.css");
/// The minimum width of a diagram in pixels. This is the width with three nodes, because the text beside one or two
/// nodes needs as much room.
const NARROWEST: usize = 340;
/// The margin on the left and on the right, in pixels.
const MARGIN: usize = 50;
/// The margin at the top, in pixels.
const TOP: usize = 28;
/// The height of a row, in pixels.
const ROW: usize = 24;
/// The height of each further line of a text, in pixels.
const LINE: usize = 14;
/// The distance between a text and its column, in pixels.
const GAP: usize = 9;
/// The last rows name at most this many messages of each link.
const MOST_LATE: usize = 3;
