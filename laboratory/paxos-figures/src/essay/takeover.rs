//! The end of scene 9: the leader of three nodes crashes after a partial write, and n3 takes over its log.
//!
//! The real log cannot be told to ignore a reported vote, so the wrong repairs need this small model. A test compares
//! the right one with the real log.

use maud::{Markup, html};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{
    cluster::{N1, N2, N3, NODES},
    picture::{
        BACK, BAND, CARDS, NAME, OUT, ROW, Shapes, around, arrow, boxed, card, gap, inwards, time_lines,
        words as label, x,
    },
    tree::{Play, Step, Verdict},
    words::{Words, say},
};
use crate::canvas::{HARM, WIDTH, colour};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Takeover {
    /// The ballot of the latest leader.
    ballot: Ballot,
    nodes: [Node; 3],
    /// The votes that the leader's election has reported.
    reported: Votes,
    /// The values that have had a majority in each slot, in this order. No node can see them.
    pub(super) chosen: [Vec<&'static str>; SLOTS],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Node {
    is_down: bool,
    /// One promise covers all slots.
    promise: Ballot,
    votes: Votes,
    /// It has learned the values of all lower slots.
    learned_below: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Vote {
    ballot: Ballot,
    value: &'static str,
}

type Votes = [Option<Vote>; SLOTS];

/// The leader reaches only n2, and the two of them are a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    /// The leader proposes this value in this slot, whatever was reported.
    Write(usize, &'static str),
    /// The leader proposes the value that was reported for this slot.
    Finish(usize),
    Crash,
    /// n3 runs phase 1 for all slots.
    Elect,
}

/// The moves of the picture with this name, the number of its decisive move, and how many of them the reader has seen.
pub(super) fn script(name: &str) -> Option<(&'static [Move], usize, usize)> {
    use Move::{Crash, Elect, Finish, Write};
    Some(match name {
        "partial-write" => (&[Write(OPEN, "x"), Crash], 1, 0),
        "takeover" => (&[Write(OPEN, "x"), Crash, Elect], 3, 0),
        "own-write" => (&[Write(OPEN, "x"), Crash, Elect, Write(OPEN, "y")], 4, 3),
        "no-op" => (&[Write(OPEN, "x"), Crash, Elect, Write(OPEN, "no-op")], 4, 3),
        "taken-over" => (&[Write(OPEN, "x"), Crash, Elect, Finish(OPEN), Write(OPEN + 1, "y")], 4, 0),
        _ => return None,
    })
}

impl Takeover {
    /// n1 leads, and all nodes have voted for its first write and learned it.
    pub(super) fn new() -> Self {
        let ballot = Ballot { round: 1, node: N1 };
        let votes = [Some(Vote { ballot, value: "w" }), None, None];
        let node = Node { is_down: false, promise: ballot, votes, learned_below: OPEN };
        Self { ballot, nodes: [node; 3], reported: [None; SLOTS], chosen: [vec!["w"], Vec::new(), Vec::new()] }
    }

    const fn node(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0 as usize - 1]
    }

    /// A chosen value that another one has replaced in its slot.
    pub(super) fn lost(&self) -> Option<&'static str> {
        self.chosen.iter().find(|values| 1 < values.len()).map(|values| values[0])
    }

    /// The value that the picture shows as chosen. It does not give the answer away before n3 has voted in the slot.
    fn revealed(&self, slot: usize) -> Option<&'static str> {
        let [.., n3] = &self.nodes;
        self.chosen[slot].first().copied().filter(|_| n3.votes[slot].is_some())
    }

    fn write(&mut self, slot: usize, value: &'static str, words: &Words) -> (String, Shapes) {
        let (ballot, node) = (self.ballot, self.ballot.node);
        for id in [node, N2] {
            self.node(id).votes[slot] = Some(Vote { ballot, value });
        }
        if !self.chosen[slot].contains(&value) {
            self.chosen[slot].push(value);
        }
        let ignores_report = self.reported[slot].is_some_and(|vote| vote.value != value);
        let mut sentences = vec![
            say!(words, if ignores_report { "takeover-ignores" } else { "takeover-proposes" }, node, value, slot),
            say!(words, "takeover-chosen", value, slot),
        ];
        sentences.extend(self.lost().map(|value| say!(words, "takeover-lost", value)));
        let class = colour(value);
        let shapes = html! {
            g class={ "arrow " (class) } {
                (label(gap(node, N2) + 5 * inwards(node), OUT - 4, "small", &say!(words, "label-accept-in", ballot)))
            }
            (arrow(node, N2, OUT + SECOND_LINE, class, &say!(words, "label-slot-value", slot, value)))
            (arrow(N2, node, BACK + SECOND_LINE, &format!("back {class}"), &say!(words, "label-accepted-in", ballot)))
            @if node == N1 {
                g class={ "arrow " (class) } {
                    path class="waiting" d={ "M" (x(N1)) " 62H" (gap(N2, N3)) } {}
                    path class="lost-tip" d={ "M" (gap(N2, N3) + 2) " 58l8 8m0 -8l-8 8" } {}
                }
                (label(gap(N2, N3) + 4, 52, "bad small", &say!(words, "label-lost")))
            }
        };
        (words.paragraph(sentences), band(&shapes, if node == N1 { BAND + SECOND_LINE } else { BAND }))
    }

    fn elect(&mut self, words: &Words) -> (String, Shapes) {
        let ballot = Ballot::above(Some(self.ballot), N3).expect("a run has few ballots");
        self.ballot = ballot;
        for id in [N3, N2] {
            self.node(id).promise = ballot;
        }
        let replies = [self.node(N3).votes, self.node(N2).votes];
        for (slot, reported) in self.reported.iter_mut().enumerate() {
            *reported = replies.iter().filter_map(|votes| votes[slot]).max_by_key(|vote| vote.ballot);
        }
        let votes = [0, OPEN].map(|slot| (slot, self.node(N2).votes[slot].expect("n2 has voted")));
        let [one, other] = votes.map(|(slot, vote)| describe(slot, vote, words));
        let shapes = html! {
            (arrow(N3, N2, OUT, "", &say!(words, "label-prepare", ballot)))
            (arrow(N2, N3, BACK, "back", &say!(words, "label-promise", ballot)))
            @for ((slot, vote), y) in votes.into_iter().zip([BACK + 14, BACK + 14 + SECOND_LINE]) {
                @let class = if slot == OPEN { "small strong" } else { "small" };
                g class={ "arrow back " (colour(vote.value)) } { (label(gap(N3, N2), y, class, &describe(slot, vote, words))) }
            }
        };
        (say!(words, "takeover-election", ballot, one, other), band(&shapes, BAND + SECOND_LINE))
    }

    /// The class and the words of each row of a card.
    fn rows(&self, node: &Node, words: &Words) -> Vec<(String, String)> {
        let ballot = node.promise;
        let mut rows = vec![("open".to_owned(), say!(words, "label-promised", ballot))];
        for (slot, vote) in node.votes.into_iter().enumerate() {
            rows.push(match vote {
                Some(vote) if slot < node.learned_below => {
                    (format!("learned {}", colour(vote.value)), describe(slot, vote, words))
                }
                Some(vote) => (colour(vote.value).to_owned(), describe(slot, vote, words)),
                None => ("empty".to_owned(), say!(words, "label-slot-no-vote", slot)),
            });
        }
        rows
    }
}

fn band(shapes: &Markup, height: i32) -> Shapes {
    Shapes { svg: html! { (time_lines(height)) (shapes) }.into_string(), height }
}

fn describe(slot: usize, Vote { ballot, value }: Vote, words: &Words) -> String {
    say!(words, "label-slot-vote", slot, value, ballot)
}

impl Play for Takeover {
    type Move = Move;
    type Key = Self;

    fn key(&self) -> Self {
        self.clone()
    }

    /// The reader chooses a repair, and watches its moves.
    fn moves(&self) -> Vec<Move> {
        Vec::new()
    }

    fn make(&mut self, chosen: Move, words: &Words) -> Step {
        let (story, band) = match chosen {
            Move::Write(slot, value) => self.write(slot, value, words),
            Move::Finish(slot) => self.write(slot, self.reported[slot].expect("a vote was reported").value, words),
            Move::Elect => self.elect(words),
            Move::Crash => {
                let node = self.ballot.node;
                self.node(node).is_down = true;
                let crash = boxed(around(x(node), 12, 76, 32), "bad", &[say!(words, "label-crashes")]);
                (say!(words, "is-down", node), band(&crash, BAND))
            }
        };
        Step { button: String::new(), story, band, target: String::new() }
    }

    fn verdict(&self, _: &Words) -> Verdict {
        Verdict::Open
    }

    fn present(&self, words: &Words) -> Shapes {
        let height = NAME + (1 + SLOTS as i32) * ROW + 2;
        let top = CARDS + height + 10;
        let present = html! {
            (time_lines(CARDS))
            @for (id, node) in NODES.into_iter().zip(&self.nodes) {
                @let is_leader = id == self.ballot.node && !node.is_down;
                @let name = if is_leader { say!(words, "label-leading", id) } else { id.to_string() };
                (card(id, &name, height, (!node.is_down).then(|| self.rows(node, words)), words))
            }
            g class="late small" {
                @if let Some(value) = self.lost() {
                    (label(WIDTH / 2, top + 15, "bad strong", &format!("{HARM} {}", say!(words, "label-write-is-lost", value))))
                } @else {
                    @for (slot, (values, middle)) in self.chosen.iter().zip((WIDTH / 2 - 110..).step_by(110)).enumerate() {
                        @let area = around(middle, top, 104, 22);
                        @if let Some(value) = self.revealed(slot) {
                            (boxed(area, &format!("chosen {}", colour(value)), &[say!(words, "label-chosen-in", slot, value)]))
                        } @else if values.is_empty() {
                            (boxed(area, "empty", &[say!(words, "label-slot-open", slot)]))
                        } @else {
                            (boxed(area, "open forgotten", &[say!(words, "label-slot-unknown", slot)]))
                        }
                    }
                }
            }
        };
        Shapes { svg: present.into_string(), height: top + 27 }
    }

    fn about(&self, words: &Words) -> String {
        let mut sentences = Vec::new();
        for (node, state) in NODES.into_iter().zip(&self.nodes) {
            let ballot = state.promise;
            sentences.push(say!(words, if state.is_down { "about-down" } else { "about-promise" }, node, ballot));
            for &Vote { value, .. } in state.votes[..state.learned_below].iter().flatten().filter(|_| !state.is_down) {
                sentences.push(say!(words, "about-learned", node, value));
            }
            if let Some(Vote { ballot, value }) = state.votes[OPEN].filter(|_| !state.is_down) {
                sentences.push(say!(words, "about-vote-in", node, value, ballot));
            }
        }
        for (slot, values) in self.chosen.iter().enumerate().filter(|(slot, _)| self.revealed(*slot).is_some()) {
            sentences.extend(values.iter().map(|&value| say!(words, "about-chosen-in", slot, value)));
        }
        words.paragraph(sentences)
    }
}

const SLOTS: usize = 3;
/// The slot of the partial write.
const OPEN: usize = 1;
/// The extra height of a label with two lines.
const SECOND_LINE: i32 = 12;
