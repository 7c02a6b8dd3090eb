//! The shapes of the essay. The page and the still pictures show the same SVG, with the styles of the other figures.
//!
//! A picture has a band for each move, from top to bottom, and the present below them.

use maud::{Markup, html};
use paxos_process::NodeId;

use super::{
    cluster::{N3, NODES},
    words::{Words, say},
};
use crate::canvas::{Area, LINE};

/// A part of a picture, as wide as all figures. Its top is at zero.
#[derive(Clone, Debug, Default)]
pub(super) struct Shapes {
    pub(super) svg: String,
    pub(super) height: i32,
}

/// The styles of all shapes.
pub(super) const STYLE: &str = concat!(include_str!("../figure.css"), include_str!("../../essay/picture.css"));

/// An area around the vertical line at `middle`.
pub(super) const fn around(middle: i32, y: i32, width: i32, height: i32) -> Area {
    Area { x: middle - width / 2, y, width, height }
}

/// A line of text around `x`. `y` is its base line.
pub(super) fn words(x: i32, y: i32, class: &str, words: &str) -> Markup {
    html! { text class=(format!("middle {class}").trim()) x=(x) y=(y) { (words) } }
}

pub(super) fn rectangle(Area { x, y, width, height }: Area, class: &str) -> Markup {
    html! { rect class=(class.trim()) x=(x) y=(y) width=(width) height=(height) rx="4" {} }
}

/// A box with lines of text. Its class has its colour, and `chosen`, `learned` or `empty` for anything but a vote.
pub(super) fn boxed(area: Area, class: &str, lines: &[String]) -> Markup {
    let first = area.y + (area.height - lines.len() as i32 * (LINE - 1)) / 2 + 10;
    let ink = match class {
        "empty" => "note",
        _ if class.contains("learned") => "inverse",
        _ => "",
    };
    html! {
        g {
            (rectangle(area, "under")) (rectangle(area, &format!("box {class}")))
            @for (line, y) in lines.iter().zip((first..).step_by(LINE as usize - 1)) { (words(area.x + area.width / 2, y, ink, line)) }
        }
    }
}

/// The time line of a column. The columns have the names of the nodes of a cluster.
pub(super) const fn x(column: NodeId) -> i32 {
    120 * column.0 as i32 - 60
}

/// The direction from a side to the middle.
pub(super) fn inwards(column: NodeId) -> i32 {
    if column == N3 { -1 } else { 1 }
}

/// The middle of the first gap on the way from one column to another.
pub(super) const fn gap(from: NodeId, to: NodeId) -> i32 {
    x(from) + 60 * (x(to) - x(from)).signum()
}

pub(super) fn time_lines(height: i32) -> Markup {
    html! { g { @for column in NODES { line class="time" x1=(x(column)) y1="0" x2=(x(column)) y2=(height) {} } } }
}

/// A message that arrives at the height `y`. A `slow` one comes from an earlier band. A reply has the class `back`, and
/// its label stands below that of the question.
pub(super) fn arrow(from: NodeId, to: NodeId, y: i32, class: &str, label: &str) -> Markup {
    let direction = (x(to) - x(from)).signum();
    let tip = x(to) - 2 * direction;
    let start = if class.contains("slow") {
        format!("M{} 0V{y}", x(from) + BESIDE * inwards(from))
    } else {
        format!("M{} {y}", x(from))
    };
    let middle = if class.contains("back") { gap(to, from) } else { gap(from, to) };
    html! {
        g class=(format!("arrow {class}").trim()) {
            path class="way" pathLength="1" d={ (start) "H" (tip) } {}
            path class="tip" d={ "M" (tip - 6 * direction) " " (y - 4) "L" (tip) " " (y) "l" (-6 * direction) " 4" } {}
            (words(middle + 5 * direction, y - 4, "small", label))
        }
    }
}

/// The card of a node, with the class and the words of each row. A node without rows is down.
pub(super) fn card(
    column: NodeId,
    name: &str,
    height: i32,
    rows: Option<Vec<(String, String)>>,
    table: &Words,
) -> Markup {
    let x = x(column);
    html! {
        g data-target=(column) {
            g { (rectangle(around(x, CARDS, 114, height), if rows.is_some() { "node" } else { "node down" })) (words(x, CARDS + 17, "name", name)) }
            @if let Some(rows) = rows {
                @for ((class, label), y) in rows.into_iter().zip((CARDS + NAME..).step_by(ROW as usize)) {
                    g class="small" { @if class == "wish" { (words(x, y + 14, "note", &label)) } @else { (boxed(around(x, y, 106, ROW - 4), &class, &[label])) } }
                }
            } @else {
                (words(x, CARDS + NAME + 14, "bad strong", &say!(table, "label-down")))
            }
        }
    }
}

/// The height of a move.
pub(super) const BAND: i32 = 60;
/// The heights of a message and of its reply in a band.
pub(super) const OUT: i32 = 14;
pub(super) const BACK: i32 = 35;
/// The distance between a slow message and the time line of its sender.
pub(super) const BESIDE: i32 = 8;
/// The top of the cards, the height of a name, and that of each row below it.
pub(super) const CARDS: i32 = 22;
pub(super) const NAME: i32 = 24;
pub(super) const ROW: i32 = 24;
