//! The reader picks two majorities of three nodes, and finds that they share one.

use maud::html;
use paxos_process::NodeId;

use super::{
    cluster::{N1, N2, N3, NODES},
    picture::{Shapes, around, rectangle, words as label, x},
    tree::{Play, Step, Verdict},
    words::{Words, say},
};

type Pair = [NodeId; 2];

#[derive(Clone, Default)]
pub(super) struct Pairs(Vec<Pair>);

impl Pairs {
    fn shared(&self) -> Vec<NodeId> {
        let [first, second] = self.0[..] else { return Vec::new() };
        first.into_iter().filter(|node| second.contains(node)).collect()
    }
}

impl Play for Pairs {
    type Move = Pair;
    type Key = Vec<Pair>;

    fn key(&self) -> Vec<Pair> {
        self.0.clone()
    }

    fn moves(&self) -> Vec<Pair> {
        [[N1, N2], [N1, N3], [N2, N3]].into_iter().filter(|pair| self.0.len() < 2 && !self.0.contains(pair)).collect()
    }

    fn make(&mut self, pair @ [one, other]: Pair, words: &Words) -> Step {
        self.0.push(pair);
        Step {
            button: say!(words, "move-pair", one, other),
            story: self.about(words),
            band: Shapes::default(),
            target: String::new(),
        }
    }

    fn verdict(&self, words: &Words) -> Verdict {
        self.shared().first().map_or(Verdict::Open, |&node| Verdict::Won(say!(words, "pairs-share", node)))
    }

    /// A brace above the nodes joins the first pair, and one below them the second.
    fn present(&self, words: &Words) -> Shapes {
        let present = html! {
            @for ([one, other], (key, class, y, height)) in self.0.iter().zip([("label-first-pair", "first", 50, -24), ("label-second-pair", "second", 100, 24)]) {
                g class={ "arrow " (class) } {
                    path class="brace" d={ "M" (x(*one)) " " (y) "v" (height) "H" (x(*other)) "V" (y) } {}
                    (label((x(*one) + x(*other)) / 2, y + height * 3 / 2 + 4, "strong", &say!(words, key)))
                }
            }
            @for node in NODES {
                @let is_shared = self.shared().contains(&node);
                (rectangle(around(x(node), 50, 90, 50), if is_shared { "mark" } else { "node" }))
                (label(x(node), if is_shared { 72 } else { 80 }, "name", &node.to_string()))
                @if is_shared { (label(x(node), 89, "", &say!(words, "label-in-both"))) }
            }
        };
        Shapes { svg: present.into_string(), height: 150 }
    }

    fn about(&self, words: &Words) -> String {
        let pairs =
            self.0.iter().zip(["first-pair", "second-pair"]).map(|(&[one, other], key)| say!(words, key, one, other));
        if self.0.is_empty() { say!(words, "about-three-nodes") } else { words.paragraph(pairs) }
    }
}
