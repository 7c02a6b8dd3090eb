//! The most important lines of a story as a space-time diagram in SVG.
//!
//! The messages of a student can have any length. So their texts stand in a column of their own, and cover no arrow.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use paxos_process::{NodeId, NodeSet};

use crate::{
    ledger::Failure,
    story::{Line, Story, What, cut, gap},
};

/// Returns the SVG file.
pub(crate) fn draw(story: &Story, nodes: NodeSet, failure: &Failure) -> String {
    let count = ROWS.max(story.decisive(failure).len() + ROWS / 2);
    let mut drawn: BTreeSet<usize> = story.by_importance(failure).into_iter().take(count).collect();
    let conflict = story.conflict(failure);
    // An arrow begins at the event that has sent it.
    drawn.extend(drawn.clone().into_iter().filter_map(|position| story.lines[position].cause));
    let mut sheet = Sheet { left: column(NodeId(nodes.len() as u8)) + MARGIN, bottom: ROW, ..Sheet::default() };
    let unit = story.clock.unit();
    sheet.row(
        "note",
        &format!("…7 means that 7 events are omitted. Times are in {unit}. ↺ is a message from a node to itself."),
    );
    let (mut rows, mut down, mut next) = (BTreeMap::new(), NodeSet::EMPTY, 0);
    for position in drawn {
        let (line, top) = (&story.lines[position], sheet.bottom);
        let class = if line.what.is_fault() { "bad" } else { "" };
        let text = gap(position - next) + &story.text(position, NodeSet::only(line.node));
        let middle = match conflict.iter().position(|delivery| *delivery == position) {
            Some(which) => sheet.conflict(line.node, &format!("{text}   ◀ {}", CONFLICT[which])),
            None => sheet.row(class, &text),
        };
        sheet.event(line, line.cause.and_then(|cause| rows.get(&cause).copied()).unwrap_or(top), middle);
        match line.what {
            What::Crashed(_) => down = down.with(line.node),
            What::Lost(..) | What::Fault(_) => {}
            _ => down = down.without(line.node),
        }
        for node in nodes {
            let class = if down.contains(node) { "down" } else { "up" };
            _ = writeln!(sheet.lines, "<path class=\"{class}\" d=\"M{},{top} V{}\"/>", column(node), sheet.bottom);
        }
        rows.insert(position, middle);
        next = position + 1;
    }
    sheet.row("bad", &format!("{}✗ {}", gap(story.lines.len() - next), failure.mistake));
    nodes.iter().for_each(|node| sheet.mark(column(node), ROW + ROW / 2, &node.to_string()));
    let Sheet { left, bottom, stripes, lines, words } = sheet;
    let (width, height) = (left + LETTERS * LETTER + MARGIN, bottom + ROW);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" \
         role=\"img\">\n<style>{STYLE}</style>\n<rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n{}{lines}{words}</svg>\n",
        stripes.into_iter().step_by(2).collect::<String>()
    )
}

/// A drawing so far. Positions are pixels.
#[derive(Default)]
struct Sheet {
    /// Where the texts begin, and where the next row begins.
    left: usize,
    bottom: usize,
    /// A background for each row. Every second one is drawn, to lead the eye from an event to its text.
    stripes: Vec<String>,
    lines: String,
    words: String,
}

impl Sheet {
    /// Adds a row with this text, and returns the middle of its first line.
    fn row(&mut self, class: &str, text: &str) -> usize {
        let (top, letters) = (self.bottom, cut(text, 2 * LETTERS - INDENT).chars().collect::<Vec<_>>());
        let (first, rest) = letters.split_at(letters.len().min(LETTERS));
        for (indent, part) in [(0, first), (INDENT, rest)].into_iter().filter(|(_, part)| !part.is_empty()) {
            let (x, y, text) = (self.left + indent * LETTER, self.bottom + ROW / 2, escaped(&String::from_iter(part)));
            _ = writeln!(self.words, "<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{text}</text>");
            self.bottom += ROW;
        }
        self.stripes
            .push(format!("<rect y=\"{top}\" width=\"100%\" height=\"{}\" fill=\"#f3f5f7\"/>\n", self.bottom - top));
        top + ROW / 2
    }

    /// The same for a delivery that breaks safety, with a ring around its event.
    fn conflict(&mut self, node: NodeId, text: &str) -> usize {
        let y = self.row("conflict", text);
        _ = writeln!(self.lines, "<circle class=\"ring\" cx=\"{}\" cy=\"{y}\" r=\"10\"/>", column(node));
        y
    }

    /// Draws an event at the height `y`. A message has left at the height `sent`.
    fn event(&mut self, line: &Line, sent: usize, y: usize) {
        let x = column(line.node);
        let symbol = match &line.what {
            What::Arrived(packet, _) if packet.from != packet.to => {
                let from = column(packet.from);
                _ = writeln!(self.lines, "<path class=\"arrow\" d=\"M{from},{sent} L{x},{y}\"/>");
                if from < x { "▸" } else { "◂" }
            }
            What::Lost(packet, _) => {
                let (from, halfway) = (column(packet.from), column(packet.from).midpoint(x));
                _ = writeln!(self.lines, "<path class=\"lost\" d=\"M{from},{sent} L{halfway},{y}\"/>");
                return self.mark(halfway, y, "×");
            }
            What::Fault(_) => return,
            What::Arrived(..) => "↺",
            What::Started(_) => "○",
            What::Asked(_) => "●",
            What::Fired(_) => "◷",
            What::Wrote(_) | What::Synced => "▣",
            What::Delivered(_) | What::Leads(_) => "★",
            What::Crashed(_) => "✗",
        };
        self.mark(x, y, symbol);
    }

    fn mark(&mut self, x: usize, y: usize, symbol: &str) {
        _ = writeln!(self.words, "<text class=\"mark\" x=\"{x}\" y=\"{y}\">{symbol}</text>");
    }
}

/// The position of the line of a node.
fn column(node: NodeId) -> usize {
    MARGIN + 70 * usize::from(node.0 - 1)
}

/// XML allows neither control characters nor these two.
fn escaped(text: &str) -> String {
    let is_forbidden = |letter: char| letter.is_control() || ['\u{fffe}', '\u{ffff}'].contains(&letter);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace(is_forbidden, " ")
}

const STYLE: &str = "text { font: 11px monospace; fill: #1b1f24; white-space: pre; dominant-baseline: central } \
                     .mark { font-size: 15px; text-anchor: middle } .bad { fill: #b3261e } .note { fill: #57606a } \
                     path { stroke: #afb8c1; stroke-width: 1.4px } .down { stroke-dasharray: 2 4 } \
                     .arrow { stroke: #00707c } .lost { stroke: #b3261e; stroke-dasharray: 4 3 } \
                     .conflict { fill: #b3261e; font-weight: bold } .ring { fill: #ffe08a; stroke: #b3261e; stroke-width: 2px }";
/// The notes at the wrong delivery, and at the one that it contradicts.
const CONFLICT: [&str; 2] = ["this delivery violates safety", "the last delivery contradicts this one"];
/// The number of lines that are drawn, without their causes.
const ROWS: usize = 40;
/// The letters in a line of text, and those before its second line.
const LETTERS: usize = 120;
const INDENT: usize = 16;
/// The width of a letter, the height of a line, and the margin around the nodes.
const LETTER: usize = 7;
const ROW: usize = 20;
const MARGIN: usize = 30;
