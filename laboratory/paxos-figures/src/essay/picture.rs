//! The SVG building blocks of the essay's pictures. The interactive page and the book show the same SVG, in the style
//! of the other figures.
//!
//! A picture is a sequence diagram with a column for each node. From top to bottom, it has a *band* (a horizontal
//! slice) for each move, followed by the current state, in which each node is a *card*. All sizes are in pixels, and a
//! `class` is a list of CSS classes from [`STYLE`]. On the page, the classes `soon` and `late` make a shape fade in
//! with a move's request and reply respectively.

use maud::{Html, html};
use paxos_process::NodeId;

use super::{
    cluster::{N3, NODES},
    strings::{StringTable, localise},
};
use crate::canvas::{Area, LINE_HEIGHT};

/// A full-width part of a picture, such as a band. Its y coordinates are relative to its own top edge.
#[derive(Clone, Debug, Default)]
pub(super) struct Drawing {
    pub(super) svg: String,
    pub(super) height: i32,
}

/// One line on a node's card.
pub(super) struct CardRow {
    /// The CSS classes of the row's box, or `wish` for a plain note that shows what the node's client wants.
    pub(super) class: String,
    pub(super) text: String,
}

/// The style sheet for all the essay's pictures.
pub(super) const STYLE: &str = concat!(include_str!("../figure.css"), include_str!("../../essay/picture.css"));

/// Returns an area that is centred horizontally on `centre_x` and has its top edge at `y`.
pub(super) const fn centred_area(centre_x: i32, y: i32, width: i32, height: i32) -> Area {
    Area { x: centre_x - width / 2, y, width, height }
}

/// Returns the area within a band for the box that announces a crash, restart or timeout.
pub(super) const fn fault_area(column: NodeId) -> Area {
    centred_area(column_x(column), 12, 76, 32)
}

/// Draws a line of text centred on `x`, with its baseline at `y`.
pub(super) fn label(x: i32, y: i32, class: &str, text: &str) -> Html {
    html! { text class=(format!("middle {class}").trim()) x=(x) y=(y) { (text) } }
}

pub(super) fn rectangle(Area { x, y, width, height }: Area, class: &str) -> Html {
    html! { rect class=(class.trim()) x=(x) y=(y) width=(width) height=(height) rx="4" {} }
}

/// Draws a box with centred lines of text. For a vote, `class` is just the colour. Other boxes add a class such as
/// `chosen`, `learned` or `empty`.
pub(super) fn text_box(area: Area, class: &str, lines: &[String]) -> Html {
    let line_spacing = LINE_HEIGHT - 1;
    let text_top = area.y + (area.height - lines.len() as i32 * line_spacing) / 2;
    let baselines = (text_top + 10..).step_by(line_spacing as usize);

    let text_class = match class {
        "empty" => "note",
        _ if class.contains("learned") => "inverse",
        _ => "",
    };

    html! {
        g {
            (rectangle(area, "under"))
            (rectangle(area, &format!("box {class}")))
            @for (line, y) in lines.iter().zip(baselines) {
                (label(area.x + area.width / 2, y, text_class, line))
            }
        }
    }
}

/// Returns the x coordinate of a column's timeline. The three columns are identified by the IDs of the cluster's nodes.
pub(super) const fn column_x(column: NodeId) -> i32 {
    COLUMN_WIDTH * column.0 as i32 - COLUMN_WIDTH / 2
}

/// Returns the direction from an outer column towards the middle: 1 for right and -1 for left.
pub(super) fn inward_direction(column: NodeId) -> i32 {
    if column == N3 { -1 } else { 1 }
}

/// Returns the x coordinate halfway between `from` and the next column in the direction of `to`.
pub(super) const fn gap_x(from: NodeId, to: NodeId) -> i32 {
    column_x(from) + COLUMN_WIDTH / 2 * (column_x(to) - column_x(from)).signum()
}

/// Draws the three columns' timelines, from the top down to `height`.
pub(super) fn timelines(height: i32) -> Html {
    html! {
        g {
            @for column in NODES { line class="time" x1=(column_x(column)) y1="0" x2=(column_x(column)) y2=(height) {} }
        }
    }
}

/// Draws a labelled arrow for a message that arrives at height `y`. With the class `slow`, the message comes down from
/// an earlier band. With the class `back`, it is a reply, and its label goes below that of the request.
pub(super) fn arrow(from: NodeId, to: NodeId, y: i32, class: &str, text: &str) -> Html {
    let direction = (column_x(to) - column_x(from)).signum();
    let tip_x = column_x(to) - 2 * direction;
    let path_start = if class.contains("slow") {
        format!("M{} 0V{y}", column_x(from) + IN_FLIGHT_OFFSET * inward_direction(from))
    } else {
        format!("M{} {y}", column_x(from))
    };
    let label_x = if class.contains("back") { gap_x(to, from) } else { gap_x(from, to) };

    html! {
        g class=(format!("arrow {class}").trim()) {
            path class="way" pathLength="1" d={ (path_start) "H" (tip_x) } {}
            path class="tip"
                d={ "M" (tip_x - 6 * direction) " " (y - 4) "L" (tip_x) " " (y) "l" (-6 * direction) " 4" } {}
            (label(label_x + 5 * direction, y - 4, "small", text))
        }
    }
}

/// Draws a node's card, with its name and its rows. `rows` is `None` if the node is down.
pub(super) fn card(column: NodeId, name: &str, height: i32, rows: Option<Vec<CardRow>>, strings: &StringTable) -> Html {
    let centre = column_x(column);
    let frame_class = if rows.is_some() { "node" } else { "node down" };
    let row_tops = (CARD_TOP + CARD_NAME_HEIGHT..).step_by(CARD_ROW_HEIGHT as usize);

    html! {
        g data-target=(column) {
            g {
                (rectangle(centred_area(centre, CARD_TOP, CARD_WIDTH, height), frame_class))
                (label(centre, CARD_TOP + 17, "name", name))
            }
            @if let Some(rows) = rows {
                @for (row, y) in rows.into_iter().zip(row_tops) {
                    g class="small" {
                        @if row.class == "wish" {
                            (label(centre, y + 14, "note", &row.text))
                        } @else {
                            @let area = centred_area(centre, y, CARD_WIDTH - 8, CARD_ROW_HEIGHT - 4);
                            (text_box(area, &row.class, &[row.text]))
                        }
                    }
                }
            } @else {
                (label(centre, CARD_TOP + CARD_NAME_HEIGHT + 14, "bad strong", &localise!(strings, "label-down")))
            }
        }
    }
}

/// The height of the band for one move.
pub(super) const BAND_HEIGHT: i32 = 60;
/// The y coordinate of a request's arrow within its band.
pub(super) const REQUEST_Y: i32 = 14;
/// The y coordinate of a reply's arrow within its band.
pub(super) const REPLY_Y: i32 = 35;
/// The distance between the line of an in-flight message and its sender's timeline.
pub(super) const IN_FLIGHT_OFFSET: i32 = 8;
/// The y coordinate at which the cards start, within the drawing of the current state.
pub(super) const CARD_TOP: i32 = 22;
pub(super) const CARD_NAME_HEIGHT: i32 = 24;
pub(super) const CARD_ROW_HEIGHT: i32 = 24;
const CARD_WIDTH: i32 = 114;
const COLUMN_WIDTH: i32 = 120;
