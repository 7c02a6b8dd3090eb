//! The game in which the reader picks two majorities out of three nodes, and finds that they always share a node.

use maud::html;
use paxos_process::NodeId;

use super::{
    cluster::{N1, N2, N3, NODES},
    picture::{Drawing, centred_area, column_x, label, rectangle},
    strings::{StringTable, localise},
    tree::{Game, Step, Verdict},
};

/// A majority of the three nodes.
type Pair = [NodeId; 2];

/// The bracket that joins the two nodes of a pair in the picture.
struct Bracket {
    label_key: &'static str,
    class: &'static str,
    /// The y coordinate of its ends.
    y: i32,
    /// How far it extends downwards from there.
    dy: i32,
}

#[derive(Clone, Default)]
pub(super) struct PairsGame {
    /// The pairs that the reader has picked so far, at most two.
    pairs: Vec<Pair>,
}

impl PairsGame {
    /// Returns the nodes that are in both pairs, or nothing until two pairs have been picked.
    fn shared_nodes(&self) -> Vec<NodeId> {
        let [first, second] = self.pairs[..] else { return Vec::new() };
        first.into_iter().filter(|node| second.contains(node)).collect()
    }
}

impl Game for PairsGame {
    type Move = Pair;
    type Key = Vec<Pair>;

    fn key(&self) -> Vec<Pair> {
        self.pairs.clone()
    }

    fn available_moves(&self) -> Vec<Pair> {
        let is_available = |pair: &Pair| self.pairs.len() < 2 && !self.pairs.contains(pair);
        [[N1, N2], [N1, N3], [N2, N3]].into_iter().filter(is_available).collect()
    }

    fn make_move(&mut self, pair @ [one, other]: Pair, strings: &StringTable) -> Step {
        self.pairs.push(pair);
        Step {
            button_label: localise!(strings, "move-pair", one, other),
            narration: self.describe_state(strings),
            band: Drawing::default(),
            click_target: String::new(),
        }
    }

    fn verdict(&self, strings: &StringTable) -> Verdict {
        match self.shared_nodes().first() {
            Some(&node) => Verdict::Won(localise!(strings, "pairs-share", node)),
            None => Verdict::InProgress,
        }
    }

    /// Draws the three nodes, with a bracket above them for the first pair and one below them for the second.
    fn draw_state(&self, strings: &StringTable) -> Drawing {
        let brackets = [
            Bracket { label_key: "label-first-pair", class: "first", y: 50, dy: -24 },
            Bracket { label_key: "label-second-pair", class: "second", y: 100, dy: 24 },
        ];

        let markup = html! {
            @for ([left, right], Bracket { label_key, class, y, dy }) in self.pairs.iter().zip(brackets) {
                @let left_x = column_x(*left);
                @let right_x = column_x(*right);
                g class={ "arrow " (class) } {
                    path class="brace" d={ "M" (left_x) " " (y) "v" (dy) "H" (right_x) "V" (y) } {}
                    (label((left_x + right_x) / 2, y + dy * 3 / 2 + 4, "strong", &localise!(strings, label_key)))
                }
            }
            @for node in NODES {
                @let is_shared = self.shared_nodes().contains(&node);
                (rectangle(centred_area(column_x(node), 50, 90, 50), if is_shared { "mark" } else { "node" }))
                (label(column_x(node), if is_shared { 72 } else { 80 }, "name", &node.to_string()))
                @if is_shared { (label(column_x(node), 89, "", &localise!(strings, "label-in-both"))) }
            }
        };
        Drawing { svg: markup.into_string(), height: 150 }
    }

    fn describe_state(&self, strings: &StringTable) -> String {
        if self.pairs.is_empty() {
            return localise!(strings, "about-three-nodes");
        }

        let keyed_pairs = self.pairs.iter().zip(["first-pair", "second-pair"]);
        strings.paragraph(keyed_pairs.map(|(&[one, other], key)| localise!(strings, key, one, other)))
    }
}
