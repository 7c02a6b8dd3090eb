//! Lays out a space-time diagram row by row and generates its SVG. A *step* is one input to a node and its effects.
//! Steps that are *routine*, such as a heartbeat that changes nothing, are left out.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use paxos_messages::{Ballot, Phase, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::SlotVoters;

use super::{
    heartbeats::{HeartbeatTracker, is_heartbeat, is_routine_output},
    label,
};

/// The diagram drawn so far. It isn't generic over the message type, so the `paxos play` page contains one copy of this
/// code for all protocols.
#[derive(Clone, Debug, Default)]
pub(super) struct Canvas {
    nodes: Vec<NodeId>,
    /// The vertical position of the next free row, in pixels from the top.
    pub(super) next_y: usize,
    /// For each node, its status and the vertical position at which it last crashed or started.
    lifelines: BTreeMap<NodeId, (NodeStatus, usize)>,
    /// The SVG elements for node lines and arrows. They come first in the file, so that text is drawn over them.
    shapes_svg: String,
    /// The SVG elements for labels and symbols.
    text_svg: String,
    /// `None` if the diagram doesn't mark votes and decisions.
    votes: Option<VoteTally>,
    heartbeats: HeartbeatTracker,
    /// The point to roll back to if the current step turns out to be entirely routine. A heartbeat's effects are
    /// reported after its arrival, so the heartbeat is drawn first and erased at the end of the step if it had none.
    rollback_point: Option<RollbackPoint>,
    /// Whether any routine messages have been left out, in which case the diagram ends with a note.
    pub(super) has_omitted_messages: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum NodeStatus {
    Up,
    Down,
}

/// A snapshot of how much has been drawn on a canvas.
#[derive(Clone, Copy, Debug)]
struct RollbackPoint {
    next_y: usize,
    shapes_len: usize,
    text_len: usize,
}

/// Counts a run's votes in order to mark its decisions.
#[derive(Clone, Debug)]
struct VoteTally {
    voters: SlotVoters,
    is_log: bool,
    /// The nodes that have voted for each slot, ballot and value. Values are stored as text.
    votes_cast: BTreeMap<(Slot, Ballot, String), NodeSet>,
    /// The decisions that have already been marked.
    chosen: BTreeSet<(Slot, String)>,
}

/// Where a message was sent, which is where its arrow starts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Departure {
    pub(super) y: usize,
    pub(super) is_routine: bool,
}

#[derive(Clone, Copy)]
enum Fate {
    Delivered,
    Lost,
}

impl Canvas {
    pub(super) fn new(nodes: NodeSet) -> Self {
        let lifelines = nodes.iter().map(|node| (node, (NodeStatus::Up, TOP_MARGIN))).collect();
        Self { nodes: nodes.iter().collect(), next_y: TOP_MARGIN + ROW_HEIGHT, lifelines, ..Self::default() }
    }

    pub(super) fn enable_vote_marks(&mut self, voters: SlotVoters, is_log: bool) {
        self.votes = Some(VoteTally { voters, is_log, votes_cast: BTreeMap::new(), chosen: BTreeSet::new() });
    }

    pub(super) fn draw_violation(&mut self, invariant: &str) {
        self.end_step();
        let prefer_left = false;
        self.draw_label("bad strong", 0, prefer_left, &format!("✗ violates {invariant}"));
    }

    pub(super) fn height(&self) -> usize {
        self.rollback_point.map_or(self.next_y, |point| point.next_y) - ROW_HEIGHT / 2
    }

    /// Completes the diagram and returns its SVG. `undelivered` lists the messages still in flight, by sender and
    /// recipient.
    pub(super) fn finish(mut self, undelivered: Vec<(NodeId, NodeId, Vec<String>)>) -> String {
        self.end_step();
        for (from, to, mut texts) in undelivered {
            if texts.len() > MAX_LISTED_MESSAGES {
                let extra_count = texts.split_off(MAX_LISTED_MESSAGES).len();
                texts.push(format!("and {extra_count} more"));
            }
            self.draw_event(from, "⋯", "note", &format!("on the way to {to}: {}", texts.join("; ")));
        }

        for node in self.nodes.clone() {
            self.draw_lifeline(node);
        }
        if self.has_omitted_messages {
            self.next_y += ROW_HEIGHT;
            let note = "Routine heartbeats and their replies are left out.";
            _ = writeln!(self.text_svg, "<text class=\"note\" x=\"4\" y=\"{}\">{note}</text>", self.next_y);
        }

        let width = self.width();
        let height = self.next_y + ROW_HEIGHT + ROW_HEIGHT / 2;
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"run\" width=\"{width}\" height=\"{height}\" \
             viewBox=\"0 0 {width} {height}\" role=\"img\">\n<style>\n{STYLE_SHEET}</style>\n\
             <rect class=\"paper\" width=\"100%\" height=\"100%\"/>\n"
        );

        // Add the colour legend at the bottom and the node names at the top.
        _ = writeln!(svg, "<text class=\"note\" x=\"4\" y=\"{}\">phases:</text>", self.next_y + ROW_HEIGHT);
        for (position, phase) in Phase::ALL.into_iter().enumerate() {
            let x = SIDE_MARGIN + position * LEGEND_SPACING;
            _ = writeln!(svg, "<text class=\"{phase}\" x=\"{x}\" y=\"{}\">{phase}</text>", self.next_y + ROW_HEIGHT);
        }
        for (position, node) in self.nodes.iter().enumerate() {
            let x = self.column_x(position);
            _ = writeln!(svg, "<text class=\"strong middle\" x=\"{x}\" y=\"{}\">{node}</text>", TOP_MARGIN - 8);
        }

        // The interactive page replaces only the parts of each group that have changed.
        svg + "<g>\n" + &self.shapes_svg + "</g>\n<g>\n" + &self.text_svg + "</g>\n</svg>\n"
    }

    /// Returns the horizontal position of a column, in pixels. With three nodes or fewer, the columns are further
    /// apart, which leaves more space for labels.
    fn column_x(&self, column: usize) -> usize {
        let column_width = if self.nodes.len() <= 3 { 120 } else { 85 };
        SIDE_MARGIN + column * column_width
    }

    fn width(&self) -> usize {
        (self.column_x(self.nodes.len().saturating_sub(1)) + SIDE_MARGIN).max(MIN_WIDTH)
    }

    fn node_x(&self, node: NodeId) -> usize {
        self.column_x(self.nodes.iter().position(|other| *other == node).unwrap_or(0))
    }

    /// Draws a node's line from its last crash or start down to the current row.
    fn draw_lifeline(&mut self, node: NodeId) {
        let x = self.node_x(node);
        let end_y = self.next_y;
        let (status, start_y) = self.lifelines.get(&node).copied().unwrap_or((NodeStatus::Up, TOP_MARGIN));
        let class = match status {
            NodeStatus::Up => "up",
            NodeStatus::Down => "down",
        };
        _ = writeln!(self.shapes_svg, "<path class=\"{class}\" d=\"M{x},{} V{end_y}\"/>", start_y);
    }

    /// Ends the current segment of a node's line when it crashes or restarts.
    pub(super) fn set_node_status(&mut self, node: NodeId, status: NodeStatus) {
        self.end_step();
        self.draw_lifeline(node);
        self.lifelines.insert(node, (status, self.next_y));
    }

    /// Ends the current step, and erases it if all its events were routine.
    fn end_step(&mut self) {
        self.heartbeats.is_handling_heartbeat = false;
        if let Some(point) = self.rollback_point.take() {
            self.next_y = point.next_y;
            self.has_omitted_messages = true;
            self.shapes_svg.truncate(point.shapes_len);
            self.text_svg.truncate(point.text_len);
        }
    }

    /// Keeps the current step in the diagram, because it has had an effect.
    pub(super) const fn keep_step(&mut self) {
        self.rollback_point = None;
    }

    /// Returns the start of a sent message's arrow, which is drawn only when the message arrives or is lost.
    pub(super) fn on_sent(&mut self, link: (NodeId, NodeId), phase: Phase, text: &str) -> Departure {
        let is_routine = self.heartbeats.record_message(link, phase, text);
        if !is_routine {
            self.keep_step();
        }
        Departure { y: self.next_y - ROW_HEIGHT, is_routine }
    }

    pub(super) fn on_delivered(&mut self, link: (NodeId, NodeId), departure: Departure, phase: Phase, text: &str) {
        self.end_step();
        let point =
            RollbackPoint { next_y: self.next_y, shapes_len: self.shapes_svg.len(), text_len: self.text_svg.len() };
        self.rollback_point = departure.is_routine.then_some(point);
        self.heartbeats.is_handling_heartbeat = is_heartbeat(phase, text);
        self.draw_arrow(link, departure.y, phase, Fate::Delivered, text);
    }

    pub(super) fn on_dropped(&mut self, link: (NodeId, NodeId), departure: Departure, phase: Phase, text: &str) {
        if departure.is_routine {
            self.has_omitted_messages = true;
        } else {
            self.end_step();
            self.draw_arrow(link, departure.y, phase, Fate::Lost, &format!("lost: {text}"));
        }
    }

    pub(super) fn on_output(&mut self, node: NodeId, text: &str) {
        if !is_routine_output(text) {
            self.keep_step();
        }
        self.draw_event(node, "★", "learn strong", text);
    }

    /// Writes a label in the current row, next to the position `x`, and advances to the next row. The label goes on the
    /// side given by `prefer_left`, unless it needs fewer lines on the other side.
    fn draw_label(&mut self, class: &str, x: usize, prefer_left: bool, text: &str) {
        let wrap_on_side = |is_left| {
            let space = if is_left { x } else { self.width() - x }.saturating_sub(LABEL_GAP);
            // Bold letters are wider.
            label::wrap(text, if class.contains("strong") { space * 7 / 8 } else { space })
        };

        let preferred_lines = wrap_on_side(prefer_left);
        let other_lines = wrap_on_side(!prefer_left);
        let (is_left, lines) = if other_lines.len() < preferred_lines.len() {
            (!prefer_left, other_lines)
        } else {
            (prefer_left, preferred_lines)
        };
        let (label_x, side_class) = if is_left { (x - LABEL_GAP, " left") } else { (x + LABEL_GAP, "") };

        _ = write!(
            self.text_svg,
            "<text class=\"{class}{side_class}\" x=\"{label_x}\" y=\"{}\">",
            self.next_y + BASELINE_OFFSET
        );
        if lines.len() > 1 {
            // The title gives screen readers and searches the whole label in one piece.
            _ = write!(self.text_svg, "<title>{}</title>", escape_xml(text));
        }

        self.text_svg += &escape_xml(lines[0].trim_end());
        for line in &lines[1..] {
            _ = write!(
                self.text_svg,
                "<tspan x=\"{label_x}\" dy=\"{LINE_HEIGHT}\">{}</tspan>",
                escape_xml(line.trim_end())
            );
            self.next_y += LINE_HEIGHT;
        }
        self.text_svg += "</text>\n";
        self.next_y += ROW_HEIGHT;
    }

    /// Ends the previous step and draws the event that starts a new one.
    pub(super) fn start_step(&mut self, node: NodeId, symbol: &str, class: &str, text: &str) {
        self.end_step();
        self.draw_event(node, symbol, class, text);
    }

    /// Draws an event at one node, as a symbol on the node's line with a label next to it.
    fn draw_event(&mut self, node: NodeId, symbol: &str, class: &str, text: &str) {
        let x = self.node_x(node);
        _ = writeln!(
            self.text_svg,
            "<text class=\"{class} middle\" x=\"{x}\" y=\"{}\">{symbol}</text>",
            self.next_y + BASELINE_OFFSET
        );
        let is_rightmost = self.nodes.len() > 1 && self.nodes.last() == Some(&node);
        self.draw_label(class, x, is_rightmost, text);
    }

    /// Counts a vote and draws its marks. If the vote completes a quorum, the value is chosen. If that value is a
    /// membership change, the votes already cast in later slots may now form quorums too.
    pub(super) fn on_vote(&mut self, node: NodeId, slot: Slot, ballot: Ballot, value: String) {
        let Some(VoteTally { voters, is_log, votes_cast, chosen }) = &mut self.votes else { return };
        let is_log = *is_log;
        let nodes = votes_cast.entry((slot, ballot, value.clone())).or_insert(NodeSet::EMPTY);
        if !nodes.insert(node) {
            return;
        }

        let affected_slots = voters.voted(slot, ballot, &value, *nodes);
        let first_key = (slot, Ballot::FAST, String::new()); // `FAST` is the lowest ballot
        let mut new_decisions = Vec::new();
        for ((vote_slot, vote_ballot, vote_value), nodes) in votes_cast.range(first_key..) {
            if !affected_slots.contains(vote_slot) {
                break;
            }
            let has_quorum = voters.is_quorum(*vote_slot, *vote_ballot, *nodes);
            if has_quorum && chosen.insert((*vote_slot, vote_value.clone())) {
                new_decisions.push((voters.name(*vote_slot), vote_value.clone()));
            }
        }

        if !is_log {
            self.draw_event(node, "✔", "decide", &format!("votes for {value}"));
        }
        for (slot_name, value) in new_decisions {
            let slot_prefix = if is_log { format!("{slot_name}: ") } else { String::new() };
            self.keep_step();
            self.draw_event(node, "◆", "decide strong", &format!("{slot_prefix}{value} is chosen"));
        }
    }

    /// Draws the arrow for a message that was sent at `sent_y` and now arrives or is lost. A lost message's arrow stops
    /// halfway. The label is next to the end of the arrow, on the sender's side.
    fn draw_arrow(&mut self, (from, to): (NodeId, NodeId), sent_y: usize, phase: Phase, fate: Fate, text: &str) {
        if from == to {
            return self.draw_event(to, "↺", phase.name(), text);
        }

        let is_lost = matches!(fate, Fate::Lost);
        let end_y = self.next_y - ARROW_TIP_OFFSET;
        // The arrow always descends by at least half a row.
        let start_y = sent_y.min(end_y.saturating_sub(ROW_HEIGHT / 2));
        let start_x = self.node_x(from);
        let recipient_x = self.node_x(to);
        let end_x = if is_lost { usize::midpoint(start_x, recipient_x) } else { recipient_x };
        let points_right = start_x < recipient_x;

        let class = format!("{phase}{}", if is_lost { " lost" } else { "" });
        _ = writeln!(self.shapes_svg, "<path class=\"{class}\" d=\"M{start_x},{start_y} L{end_x},{end_y}\"/>");
        if is_lost {
            _ = writeln!(
                self.text_svg,
                "<text class=\"bad middle\" x=\"{end_x}\" y=\"{}\">✗</text>",
                end_y + BASELINE_OFFSET
            );
        } else {
            // The arrowhead is a triangle with its tip at the end of the line.
            let base_x = if points_right { end_x - 7 } else { end_x + 7 };
            let top = end_y - 4;
            let bottom = end_y + 3;
            _ = writeln!(
                self.shapes_svg,
                "<path class=\"{phase} head\" d=\"M{end_x},{end_y} L{base_x},{top} V{bottom} z\"/>"
            );
        }
        self.draw_label(&class, end_x, points_right, text);
    }
}

/// Escapes text for XML. Control characters, U+FFFE and U+FFFF aren't allowed there, so they become spaces.
fn escape_xml(text: &str) -> String {
    let is_forbidden = |character: char| character.is_control() || ['\u{fffe}', '\u{ffff}'].contains(&character);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace(is_forbidden, " ")
}

const STYLE_SHEET: &str = include_str!("../space_time.css");
/// The minimum width of a diagram, in pixels. This is the width for three nodes, because the labels next to one or two
/// nodes need just as much space.
const MIN_WIDTH: usize = 340;
/// The margin on the left and on the right, in pixels.
const SIDE_MARGIN: usize = 50;
/// The margin at the top, in pixels.
const TOP_MARGIN: usize = 28;
/// The height of a row, in pixels.
const ROW_HEIGHT: usize = 24;
/// The height of each additional line in a wrapped label, in pixels.
const LINE_HEIGHT: usize = 14;
/// The distance between a label and its column, in pixels.
const LABEL_GAP: usize = 9;
/// How far the baseline of text lies below its row's position, in pixels.
const BASELINE_OFFSET: usize = 4;
/// How far above its row's position an arrow ends, in pixels.
const ARROW_TIP_OFFSET: usize = 6;
/// The distance between two entries in the legend, in pixels.
const LEGEND_SPACING: usize = 65;
/// The maximum number of undelivered messages that the last rows list for each link.
const MAX_LISTED_MESSAGES: usize = 3;
