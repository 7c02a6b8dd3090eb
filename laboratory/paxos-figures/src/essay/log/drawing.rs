//! Draws the [`LogGame`]. Each move is a *band*, a slice of a sequence diagram with the move's messages. Below the
//! bands come a card with each node's slots, the two clients and the line that marks the split.

use maud::{Html, html};
use paxos_board::{Cell, Column, Moved};

use super::{CLIENT_VALUES, ClientState, LEFT, LogGame, Move, NODE_COUNT, RIGHT, node_id};
use crate::{
    canvas::{WIDTH, colour_class},
    essay::{
        picture::{Drawing, centred_area, label, rectangle, text_box},
        strings::{StringTable, localise},
    },
};

/// Draws the most important broadcast of a move, as arrows from its sender to the other nodes.
pub(super) fn draw_band(game: &LogGame, last_move: Move, strings: &StringTable) -> Drawing {
    // The message types to look for, in order of preference, and the label and CSS class of their arrows.
    let (message_types, label_key, class): (&[&str], _, _) = match last_move {
        Move::Split(_) => (&[], "label-split", ""),
        Move::Write(side) => {
            (&["Accept "], ["label-write-left", "label-write-right"][side], colour_class(CLIENT_VALUES[side]))
        }
        Move::WriteFirst => (&["Accept "], "label-write-first", colour_class("w")),
        Move::Elect | Move::TimeOut => (&["Prepare ", "Probe "], "label-elect-me", ""),
        Move::Heal => (&["Heartbeat "], "label-catch-up", ""),
    };
    let broadcast = message_types
        .iter()
        .find_map(|prefix| game.last_messages.iter().find(|message| message.text.starts_with(prefix)));

    let height = if broadcast.is_some() { 50 } else { 24 };
    let markup = html! {
        (timelines(game, height))
        @if let Some(broadcast) = broadcast {
            @let sender_x = node_x(node_index(&broadcast.from));
            g class={ "arrow " (class) } {
                @let label_x = sender_x.clamp(70, WIDTH - 60);
                text class="middle small halo" x=(label_x) y="13" { (localise!(strings, label_key)) }
                @for (receiver, is_lost) in broadcast_receivers(game, broadcast) {
                    (arrow(game, sender_x, node_x(receiver), is_lost))
                }
            }
        } @else {
            // Without a broadcast, the move is either the split or a write that found no leader.
            @let note_key = if label_key == "label-split" { label_key } else { "label-no-leader" };
            text class="middle small halo bad" x=(WIDTH - 64) y="16" { (localise!(strings, note_key)) }
        }
    };
    Drawing { svg: markup.into_string(), height }
}

/// Returns each other node to which `broadcast` was sent, and whether its copy was lost.
fn broadcast_receivers(game: &LogGame, broadcast: &Moved) -> Vec<(usize, bool)> {
    let mut receivers = Vec::new();
    for message in &game.last_messages {
        let is_copy = message.from == broadcast.from && message.text == broadcast.text;
        if is_copy && message.from != message.to {
            let receiver = (node_index(&message.to), message.is_lost);
            if !receivers.contains(&receiver) {
                receivers.push(receiver);
            }
        }
    }
    receivers
}

fn node_index(name: &str) -> usize {
    (0..NODE_COUNT).find(|node| node_id(*node).to_string() == name).expect("a node")
}

/// Draws one arrow of a broadcast. A lost message ends in a cross at the split.
fn arrow(game: &LogGame, from_x: i32, to_x: i32, is_lost: bool) -> Html {
    let direction = (to_x - from_x).signum();
    // Longer arrows run lower down, so that they don't overlap.
    let y = 21 + 6 * (to_x - from_x).abs() / NODE_SPACING;
    let tip_x = if is_lost { split_x(game).unwrap_or(to_x) - 5 * direction } else { to_x - 2 * direction };

    html! {
        path class="way" pathLength="1" d={ "M" (from_x) " 19L" (from_x + 8 * direction) " " (y) "H" (tip_x) } {}
        @if is_lost {
            path class="tip lost-tip" d={ "M" (tip_x - 2) " " (y - 2) "l4 4m0 -4l-4 4" } {}
        } @else {
            path class="tip"
                d={ "M" (tip_x - 5 * direction) " " (y - 3) "L" (tip_x) " " (y) "l" (-5 * direction) " 3" } {}
        }
    }
}

/// Returns the x coordinate of the line between the two sides, if the network is split.
fn split_x(game: &LogGame) -> Option<i32> {
    game.left_size.map(|left_size| (node_x(left_size - 1) + node_x(left_size)) / 2)
}

fn timelines(game: &LogGame, height: i32) -> Html {
    html! {
        g {
            @for x in (0..NODE_COUNT).map(node_x) { line class="time" x1=(x) y1="0" x2=(x) y2=(height) {} }
            @if let Some(x) = split_x(game) { line class="wall" x1=(x) y1="0" x2=(x) y2=(height) {} }
        }
    }
}

/// Draws the current state: the nodes' cards, and the status of each client below them.
pub(super) fn draw_state(game: &LogGame, strings: &StringTable) -> Drawing {
    let columns = &game.view.table.as_ref().expect("a cluster has a table").columns;
    let (slots, hidden_slots) = columns.split_at(VISIBLE_SLOTS);
    assert!(
        hidden_slots.iter().flat_map(|slot| &slot.cells).all(|cell| *cell == Cell::default()),
        "a slot is not drawn"
    );

    let height = slot_top(VISIBLE_SLOTS) + 42;

    let markup = html! {
        (timelines(game, CARD_TOP))
        @if let Some(x) = split_x(game) { line class="wall" x1=(x) y1=(CARD_TOP) x2=(x) y2=(height) {} }
        @for slot in 0..slots.len() { (label(14, slot_top(slot) + 22, "note", &format!("s{slot}"))) }
        @for node in 0..NODE_COUNT { (card(game, node, slots, strings)) }
        @for side in [LEFT, RIGHT] {
            @let x = [node_x(0) + 30, node_x(NODE_COUNT - 1) - 30][side];
            @let client_name = localise!(strings, ["label-left-client", "label-right-client"][side]);
            @let status_class = if game.clients[side] == ClientState::Confirmed { "strong" } else { "note" };
            (label(x, slot_top(VISIBLE_SLOTS) + 18, "name", &client_name))
            (label(x, slot_top(VISIBLE_SLOTS) + 35, status_class, &client_status(game, side, strings)))
        }
    };
    Drawing { svg: markup.into_string(), height }
}

/// Draws a node's card, with its name, its role and a box for each slot.
fn card(game: &LogGame, node: usize, slots: &[Column], strings: &StringTable) -> Html {
    let x = node_x(node);
    let member = &game.view.nodes[node];
    let (role_class, role_key) =
        if game.is_leader(node) { ("strong", "label-leader") } else { ("note", "label-follower") };

    html! {
        (rectangle(centred_area(x, CARD_TOP, 59, slot_top(VISIBLE_SLOTS) - CARD_TOP), "node"))
        @if game.is_leader(node) { (rectangle(centred_area(x, CARD_TOP + 22, 51, 17), "leads")) }
        (label(x, CARD_TOP + 17, "name", &member.name))
        (label(x, CARD_TOP + 35, role_class, &localise!(strings, role_key)))
        @for (index, slot) in slots.iter().enumerate() {
            @let area = centred_area(x, slot_top(index), 51, SLOT_HEIGHT - 4);
            @let cell = &slot.cells[node];
            @if let Some(value) = &cell.learned {
                @let lines = [localise!(strings, "label-learned"), value.clone()];
                (text_box(area, &format!("learned {}", colour_class(value)), &lines))
            } @else if let Some(vote) = &cell.vote {
                (text_box(area, colour_class(&vote.value), &[localise!(strings, "label-voted"), vote.value.clone()]))
            } @else {
                (text_box(area, "empty", &[]))
            }
        }
    }
}

fn client_status(game: &LogGame, side: usize, strings: &StringTable) -> String {
    let value = CLIENT_VALUES[side];
    let key = match game.clients[side] {
        ClientState::Idle => "label-wants-to-write",
        ClientState::NoLeader => "label-no-leader",
        ClientState::Waiting => "label-unconfirmed",
        ClientState::Confirmed => "label-confirmed",
    };
    localise!(strings, key, value)
}

/// Returns the x coordinate of a node's timeline.
const fn node_x(node: usize) -> i32 {
    58 + NODE_SPACING * node as i32
}

/// Returns the y coordinate of a slot's box. The slots start below the node's name and role.
const fn slot_top(slot: usize) -> i32 {
    CARD_TOP + 44 + SLOT_HEIGHT * slot as i32
}

/// The number of slots on a card. The game never uses more.
const VISIBLE_SLOTS: usize = 2;
const NODE_SPACING: i32 = 66;
const CARD_TOP: i32 = 8;
const SLOT_HEIGHT: i32 = 38;
