//! Draws the most important events of a failed run as a space-time diagram in SVG, with one vertical timeline per node
//! and one row per event.
//!
//! A student's messages can be of any length, so their text goes in a separate column where it can't cover the arrows.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use paxos_process::{NodeId, NodeSet};

use crate::{
    ledger::Failure,
    trace::{Line, Trace, TraceEvent, gap_marker, truncate},
};

/// Returns the contents of the SVG file.
pub(crate) fn draw(trace: &Trace, nodes: NodeSet, failure: &Failure) -> String {
    let positions = select_lines(trace, failure);
    let conflicting_deliveries = trace.conflicting_deliveries(failure);

    let last_node = NodeId(nodes.len() as u8);
    let mut canvas = Canvas { text_x: column_x(last_node) + MARGIN, bottom: LINE_HEIGHT, ..Canvas::default() };
    let unit = trace.clock.unit_name();
    let legend =
        format!("…7 means that 7 events are omitted. Times are in {unit}. ↺ is a message from a node to itself.");
    canvas.add_row("note", &legend);

    let mut y_by_position = BTreeMap::new();
    let mut crashed_nodes = NodeSet::EMPTY;
    let mut next_position = 0;
    for position in positions {
        let line = &trace.lines[position];
        let top = canvas.bottom;

        let class = if line.event.is_fault() { "bad" } else { "" };
        let text = gap_marker(position - next_position) + &trace.format_line(position, NodeSet::only(line.node));
        let y = match conflicting_deliveries.iter().position(|delivery| *delivery == position) {
            Some(index) => canvas.add_conflict_row(line.node, &format!("{text}   ◀ {}", CONFLICT_NOTES[index])),
            None => canvas.add_row(class, &text),
        };

        let sent_y = line.cause.and_then(|cause| y_by_position.get(&cause).copied()).unwrap_or(top);
        canvas.add_event(line, sent_y, y);

        // Extend the timelines through this row. A crashed node's timeline is dashed.
        match line.event {
            TraceEvent::Crashed(_) => crashed_nodes = crashed_nodes.with(line.node),
            TraceEvent::Lost { .. } | TraceEvent::Fault(_) => {}
            _ => crashed_nodes = crashed_nodes.without(line.node),
        }
        for node in nodes {
            let class = if crashed_nodes.contains(node) { "down" } else { "up" };
            _ = writeln!(canvas.shapes, "<path class=\"{class}\" d=\"M{},{top} V{}\"/>", column_x(node), canvas.bottom);
        }

        y_by_position.insert(position, y);
        next_position = position + 1;
    }

    canvas.add_row("bad", &format!("{}✗ {}", gap_marker(trace.lines.len() - next_position), failure.description));
    for node in nodes {
        canvas.add_symbol(column_x(node), LINE_HEIGHT + LINE_HEIGHT / 2, &node.to_string());
    }
    canvas.into_svg()
}

/// Returns the positions of the trace lines to draw.
fn select_lines(trace: &Trace, failure: &Failure) -> BTreeSet<usize> {
    let line_count = TARGET_ROWS.max(trace.decisive_lines(failure).len() + TARGET_ROWS / 2);
    let mut positions: BTreeSet<usize> = trace.lines_by_importance(failure).into_iter().take(line_count).collect();

    // An arrow starts at the event that sent its message, so draw these events too.
    let causes: Vec<usize> = positions.iter().filter_map(|position| trace.lines[*position].cause).collect();
    positions.extend(causes);
    positions
}

/// A drawing under construction. Coordinates are in pixels.
#[derive(Default)]
struct Canvas {
    /// The left edge of the text column.
    text_x: usize,
    /// The bottom of the last row, where the next one starts.
    bottom: usize,
    /// A background for each row. Every second one is drawn, to guide the eye from an event to its text.
    stripes: Vec<String>,
    shapes: String,
    labels: String,
}

impl Canvas {
    /// Adds a row of text with the CSS `class`, wrapped to at most two lines. Returns the vertical centre of its first
    /// line.
    fn add_row(&mut self, class: &str, text: &str) -> usize {
        let top = self.bottom;
        let chars = truncate(text, 2 * CHARS_PER_LINE - INDENT_CHARS).chars().collect::<Vec<_>>();
        let (first_line, second_line) = chars.split_at(chars.len().min(CHARS_PER_LINE));

        for (indent, part) in [(0, first_line), (INDENT_CHARS, second_line)] {
            if part.is_empty() {
                continue;
            }
            let x = self.text_x + indent * CHAR_WIDTH;
            let y = self.bottom + LINE_HEIGHT / 2;
            let text = escape_xml(&String::from_iter(part));
            _ = writeln!(self.labels, "<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{text}</text>");
            self.bottom += LINE_HEIGHT;
        }

        let height = self.bottom - top;
        self.stripes.push(format!("<rect y=\"{top}\" width=\"100%\" height=\"{height}\" fill=\"#f3f5f7\"/>\n"));
        top + LINE_HEIGHT / 2
    }

    /// Like `add_row`, but for a delivery involved in a safety violation, whose event gets a ring around it.
    fn add_conflict_row(&mut self, node: NodeId, text: &str) -> usize {
        let y = self.add_row("conflict", text);
        _ = writeln!(self.shapes, "<circle class=\"ring\" cx=\"{}\" cy=\"{y}\" r=\"10\"/>", column_x(node));
        y
    }

    /// Draws an event at height `y`. If the event is a message, its arrow starts at height `sent_y`.
    fn add_event(&mut self, line: &Line, sent_y: usize, y: usize) {
        let x = column_x(line.node);
        let symbol = match &line.event {
            TraceEvent::Arrived(packet, _) if packet.from != packet.to => {
                let from_x = column_x(packet.from);
                _ = writeln!(self.shapes, "<path class=\"arrow\" d=\"M{from_x},{sent_y} L{x},{y}\"/>");
                if from_x < x { "▸" } else { "◂" }
            }
            TraceEvent::Lost { packet, .. } => {
                let from_x = column_x(packet.from);
                let halfway = from_x.midpoint(x);
                _ = writeln!(self.shapes, "<path class=\"lost\" d=\"M{from_x},{sent_y} L{halfway},{y}\"/>");
                return self.add_symbol(halfway, y, "×");
            }
            TraceEvent::Fault(_) => return,
            TraceEvent::Arrived(..) => "↺",
            TraceEvent::Started { .. } => "○",
            TraceEvent::Requested(_) => "●",
            TraceEvent::TimerFired(_) => "◷",
            TraceEvent::Wrote(_) | TraceEvent::Synced => "▣",
            TraceEvent::Delivered(_) | TraceEvent::Leads(_) => "★",
            TraceEvent::Crashed(_) => "✗",
        };
        self.add_symbol(x, y, symbol);
    }

    fn add_symbol(&mut self, x: usize, y: usize, symbol: &str) {
        _ = writeln!(self.labels, "<text class=\"mark\" x=\"{x}\" y=\"{y}\">{symbol}</text>");
    }

    fn into_svg(self) -> String {
        let Self { text_x, bottom, stripes, shapes, labels } = self;
        let width = text_x + CHARS_PER_LINE * CHAR_WIDTH + MARGIN;
        let height = bottom + LINE_HEIGHT;
        let background: String = stripes.into_iter().step_by(2).collect();

        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
             viewBox=\"0 0 {width} {height}\" role=\"img\">\n<style>{STYLE}</style>\n\
             <rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n{background}{shapes}{labels}</svg>\n"
        )
    }
}

/// Returns the horizontal position of a node's timeline.
fn column_x(node: NodeId) -> usize {
    MARGIN + COLUMN_WIDTH * usize::from(node.0 - 1)
}

/// Escapes text for XML, which forbids control characters, U+FFFE and U+FFFF.
fn escape_xml(text: &str) -> String {
    let is_forbidden = |character: char| character.is_control() || ['\u{fffe}', '\u{ffff}'].contains(&character);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace(is_forbidden, " ")
}

const STYLE: &str = "text { font: 11px monospace; fill: #1b1f24; white-space: pre; dominant-baseline: central } \
                     .mark { font-size: 15px; text-anchor: middle } .bad { fill: #b3261e } .note { fill: #57606a } \
                     path { stroke: #afb8c1; stroke-width: 1.4px } .down { stroke-dasharray: 2 4 } \
                     .arrow { stroke: #00707c } .lost { stroke: #b3261e; stroke-dasharray: 4 3 } \
                     .conflict { fill: #b3261e; font-weight: bold } .ring { fill: #ffe08a; stroke: #b3261e; stroke-width: 2px }";
/// The notes next to the unsafe delivery and the earlier delivery that it contradicts.
const CONFLICT_NOTES: [&str; 2] = ["this delivery violates safety", "the last delivery contradicts this one"];
/// The usual number of events to draw, not counting their causes.
const TARGET_ROWS: usize = 40;
const CHARS_PER_LINE: usize = 120;
/// The indentation of a row's second line.
const INDENT_CHARS: usize = 16;

// Sizes in pixels.
const CHAR_WIDTH: usize = 7;
const COLUMN_WIDTH: usize = 70;
const LINE_HEIGHT: usize = 20;
const MARGIN: usize = 30;
