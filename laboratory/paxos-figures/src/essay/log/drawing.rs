//! Draws the log: a band with the messages of a move, a card with the slots of each node, the clients, and the split.

use maud::{Markup, html};
use paxos_board::{Cell, Column};

use super::{Client, LEFT, Log, Move, NODES, RIGHT, VALUES, name};
use crate::{
    canvas::{WIDTH, colour},
    essay::{
        picture::{Shapes, around, boxed, rectangle, words as label},
        words::{Words, say},
    },
};

/// The arrows of the message that matters most in this move, from its sender to all other nodes.
pub(super) fn band(log: &Log, made: Move, words: &Words) -> Shapes {
    let (kinds, key, class): (&[&str], _, _) = match made {
        Move::Split(_) => (&[], "label-split", ""),
        Move::Write(side) => (&["Accept "], ["label-write-left", "label-write-right"][side], colour(VALUES[side])),
        Move::WriteFirst => (&["Accept "], "label-write-first", colour("w")),
        Move::Elect | Move::Wait => (&["Prepare ", "Probe "], "label-elect-me", ""),
        Move::Heal => (&["Heartbeat "], "label-catch-up", ""),
    };
    let first = kinds.iter().find_map(|kind| log.moved.iter().find(|message| message.text.starts_with(kind)));
    let position = |text: &str| (0..NODES).find(|node| name(*node).to_string() == text).expect("a node");
    let mut receivers = Vec::new();
    for message in
        log.moved.iter().filter(|it| first.is_some_and(|first| (&it.from, &it.text) == (&first.from, &first.text)))
    {
        if message.from != message.to && !receivers.contains(&(position(&message.to), message.is_lost)) {
            receivers.push((position(&message.to), message.is_lost));
        }
    }
    let height = if first.is_some() { 50 } else { 24 };
    let band = html! {
        (time_lines(log, height))
        @if let Some(first) = first {
            @let from = middle(position(&first.from));
            g class={ "arrow " (class) } {
                text class="middle small halo" x=(from.clamp(70, WIDTH - 60)) y="13" { (say!(words, key)) }
                @for (to, is_lost) in receivers { (arrow(log, from, middle(to), is_lost)) }
            }
        } @else {
            text class="middle small halo bad" x=(WIDTH - 64) y="16" { (say!(words, if key == "label-split" { key } else { "label-no-leader" })) }
        }
    };
    Shapes { svg: band.into_string(), height }
}

/// A lost message ends at the split.
fn arrow(log: &Log, from: i32, to: i32, is_lost: bool) -> Markup {
    let (direction, y) = ((to - from).signum(), 21 + 6 * (to - from).abs() / 66);
    let tip = wall(log).filter(|_| is_lost).unwrap_or(to) - if is_lost { 5 } else { 2 } * direction;
    html! {
        path class="way" pathLength="1" d={ "M" (from) " 19L" (from + 8 * direction) " " (y) "H" (tip) } {}
        @if is_lost {
            path class="tip lost-tip" d={ "M" (tip - 2) " " (y - 2) "l4 4m0 -4l-4 4" } {}
        } @else {
            path class="tip" d={ "M" (tip - 5 * direction) " " (y - 3) "L" (tip) " " (y) "l" (-5 * direction) " 3" } {}
        }
    }
}

fn wall(log: &Log) -> Option<i32> {
    log.split.map(|left| (middle(left - 1) + middle(left)) / 2)
}

fn time_lines(log: &Log, height: i32) -> Markup {
    html! {
        g {
            @for x in (0..NODES).map(middle) { line class="time" x1=(x) y1="0" x2=(x) y2=(height) {} }
            @if let Some(x) = wall(log) { line class="wall" x1=(x) y1="0" x2=(x) y2=(height) {} }
        }
    }
}

pub(super) fn present(log: &Log, words: &Words) -> Shapes {
    let (slots, later) = log.view.table.as_ref().expect("a cluster has a table").columns.split_at(SLOTS);
    assert!(later.iter().flat_map(|slot| &slot.cells).all(|cell| *cell == Cell::default()), "a slot is not drawn");
    let height = top(SLOTS) + 42;
    let present = html! {
        (time_lines(log, CARDS))
        @if let Some(x) = wall(log) { line class="wall" x1=(x) y1=(CARDS) x2=(x) y2=(height) {} }
        @for (nth, _) in slots.iter().enumerate() { (label(14, top(nth) + 22, "note", &format!("s{nth}"))) }
        @for node in 0..NODES { (card(log, node, slots, words)) }
        @for side in [LEFT, RIGHT] {
            @let x = [middle(0) + 30, middle(NODES - 1) - 30][side];
            (label(x, top(SLOTS) + 18, "name", &say!(words, ["label-left-client", "label-right-client"][side])))
            (label(x, top(SLOTS) + 35, if log.clients[side] == Client::Confirmed { "strong" } else { "note" }, &client(log, side, words)))
        }
    };
    Shapes { svg: present.into_string(), height }
}

fn card(log: &Log, node: usize, slots: &[Column], words: &Words) -> Markup {
    let (x, member) = (middle(node), &log.view.nodes[node]);
    let (class, role) = if log.leads(node) { ("strong", "label-leader") } else { ("note", "label-follower") };
    html! {
        (rectangle(around(x, CARDS, 59, top(SLOTS) - CARDS), "node"))
        @if log.leads(node) { (rectangle(around(x, CARDS + 22, 51, 17), "leads")) }
        (label(x, CARDS + 17, "name", &member.name))
        (label(x, CARDS + 35, class, &say!(words, role)))
        @for (nth, slot) in slots.iter().enumerate() {
            @let (area, cell) = (around(x, top(nth), 51, ROW - 4), &slot.cells[node]);
            @if let Some(value) = &cell.learned {
                (boxed(area, &format!("learned {}", colour(value)), &[say!(words, "label-learned"), value.clone()]))
            } @else if let Some(vote) = &cell.vote {
                (boxed(area, colour(&vote.value), &[say!(words, "label-voted"), vote.value.clone()]))
            } @else {
                (boxed(area, "empty", &[]))
            }
        }
    }
}

fn client(log: &Log, side: usize, words: &Words) -> String {
    let value = VALUES[side];
    let key = match log.clients[side] {
        Client::Idle => "label-wants-to-write",
        Client::Refused => "label-no-leader",
        Client::Waiting => "label-unconfirmed",
        Client::Confirmed => "label-confirmed",
    };
    say!(words, key, value)
}

const fn middle(node: usize) -> i32 {
    58 + 66 * node as i32
}

const fn top(slot: usize) -> i32 {
    CARDS + 44 + ROW * slot as i32
}

const SLOTS: usize = 2;
const CARDS: i32 = 8;
const ROW: i32 = 38;
