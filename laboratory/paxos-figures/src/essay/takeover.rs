//! The last part of the essay's scene 9, in which the leader of a three-node log crashes after a partial write and n3
//! takes over.
//!
//! The reader chooses a *repair*, which decides what the new leader proposes. The real log can't be made to ignore a
//! reported vote, so the incorrect repairs need this small model. A test checks that the correct repair gives the same
//! result as the real log.

use maud::{Html, html};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{
    cluster::{N1, N2, N3, NODES},
    picture::{
        BAND_HEIGHT, CARD_NAME_HEIGHT, CARD_ROW_HEIGHT, CARD_TOP, CardRow, Drawing, REPLY_Y, REQUEST_Y, arrow, card,
        centred_area, column_x, fault_area, gap_x, inward_direction, label, text_box, timelines,
    },
    strings::{StringTable, localise},
    tree::{Game, Step, Verdict},
};
use crate::canvas::{WARNING_SIGN, WIDTH, colour_class};

/// A minimal model of a replicated log. The reader only watches it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct TakeoverGame {
    /// The ballot of the latest leader.
    ballot: Ballot,
    nodes: [Node; 3],
    /// The highest vote in each slot that was reported during the leader's election.
    reported_votes: Votes,
    /// For each slot, the values that a majority has voted for, oldest first. The nodes can't see this.
    pub(super) chosen: [Vec<&'static str>; SLOT_COUNT],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Node {
    is_down: bool,
    /// The promised ballot, which covers all slots.
    promise: Ballot,
    votes: Votes,
    /// The node has learned the values of all slots below this one.
    learned_below: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Vote {
    ballot: Ballot,
    value: &'static str,
}

/// A vote for each slot.
type Votes = [Option<Vote>; SLOT_COUNT];

/// A step of a takeover script. The leader's messages reach only n2, and the two of them form a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    /// The leader proposes this value in this slot, regardless of what was reported.
    Write(usize, &'static str),
    /// The leader proposes the value that was reported for this slot.
    ProposeReported(usize),
    /// The leader crashes.
    Crash,
    /// n3 runs phase 1 for all slots.
    Elect,
}

/// A sequence of moves that the reader watches.
pub(super) struct Script {
    pub(super) moves: &'static [Move],
    /// The move to highlight, counting from 1.
    pub(super) decisive_move: usize,
    /// The number of moves that are already made when the script starts.
    pub(super) setup_len: usize,
}

pub(super) fn find_script(name: &str) -> Option<Script> {
    use Move::{Crash, Elect, ProposeReported, Write};
    const WRITE_X: Move = Write(PARTIAL_SLOT, "x");

    let (moves, decisive_move, setup_len): (&[Move], _, _) = match name {
        "partial-write" => (&[WRITE_X, Crash], 1, 0),
        "takeover" => (&[WRITE_X, Crash, Elect], 3, 0),
        "own-write" => (&[WRITE_X, Crash, Elect, Write(PARTIAL_SLOT, "y")], 4, 3),
        "no-op" => (&[WRITE_X, Crash, Elect, Write(PARTIAL_SLOT, "no-op")], 4, 3),
        "taken-over" => (&[WRITE_X, Crash, Elect, ProposeReported(PARTIAL_SLOT), Write(PARTIAL_SLOT + 1, "y")], 4, 0),
        _ => return None,
    };
    Some(Script { moves, decisive_move, setup_len })
}

impl TakeoverGame {
    /// Returns the initial state, in which n1 leads and all nodes have voted for and learned its first write.
    pub(super) fn new() -> Self {
        let ballot = Ballot { round: 1, node: N1 };
        let votes = [Some(Vote { ballot, value: "w" }), None, None];
        let node = Node { is_down: false, promise: ballot, votes, learned_below: PARTIAL_SLOT };
        Self {
            ballot,
            nodes: [node; 3],
            reported_votes: [None; SLOT_COUNT],
            chosen: [vec!["w"], Vec::new(), Vec::new()],
        }
    }

    const fn node_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0 as usize - 1]
    }

    /// Returns a chosen value that has been overwritten by another in the same slot, if there is one.
    pub(super) fn lost_write(&self) -> Option<&'static str> {
        self.chosen.iter().find(|values| values.len() > 1).map(|values| values[0])
    }

    /// Returns the value that the picture shows as chosen in `slot`. To avoid giving away the answer, a value is hidden
    /// until n3 has voted in that slot.
    fn revealed_value(&self, slot: usize) -> Option<&'static str> {
        let [.., n3] = &self.nodes;
        if n3.votes[slot].is_some() { self.chosen[slot].first().copied() } else { None }
    }

    /// Makes the leader and n2 vote for `value` in `slot`, and returns the narration and the drawing of this move.
    fn write(&mut self, slot: usize, value: &'static str, strings: &StringTable) -> (String, Drawing) {
        let ballot = self.ballot;
        let node = self.ballot.node;
        for id in [node, N2] {
            self.node_mut(id).votes[slot] = Some(Vote { ballot, value });
        }
        if !self.chosen[slot].contains(&value) {
            self.chosen[slot].push(value);
        }

        let ignores_report = self.reported_votes[slot].is_some_and(|vote| vote.value != value);
        let key = if ignores_report { "takeover-ignores" } else { "takeover-proposes" };
        let mut sentences =
            vec![localise!(strings, key, node, value, slot), localise!(strings, "takeover-chosen", value, slot)];
        sentences.extend(self.lost_write().map(|value| localise!(strings, "takeover-lost", value)));

        (strings.paragraph(sentences), self.draw_write(slot, value, strings))
    }

    /// Draws the leader's `Accept` for `value` in `slot`, and n2's reply.
    fn draw_write(&self, slot: usize, value: &str, strings: &StringTable) -> Drawing {
        let ballot = self.ballot;
        let node = ballot.node;
        let class = colour_class(value);
        let ballot_text = localise!(strings, "label-accept-in", ballot);
        let request_text = localise!(strings, "label-slot-value", slot, value);
        let reply_text = localise!(strings, "label-accepted-in", ballot);

        let markup = html! {
            g class={ "arrow " (class) } {
                (label(gap_x(node, N2) + 5 * inward_direction(node), REQUEST_Y - 4, "small", &ballot_text))
            }
            (arrow(node, N2, REQUEST_Y + EXTRA_LINE_HEIGHT, class, &request_text))
            (arrow(N2, node, REPLY_Y + EXTRA_LINE_HEIGHT, &format!("back {class}"), &reply_text))
            // The copy that n1 sends to n3 is lost.
            @if node == N1 {
                g class={ "arrow " (class) } {
                    path class="waiting" d={ "M" (column_x(N1)) " 62H" (gap_x(N2, N3)) } {}
                    path class="lost-tip" d={ "M" (gap_x(N2, N3) + 2) " 58l8 8m0 -8l-8 8" } {}
                }
                (label(gap_x(N2, N3) + 4, 52, "bad small", &localise!(strings, "label-lost")))
            }
        };

        let height = if node == N1 { BAND_HEIGHT + EXTRA_LINE_HEIGHT } else { BAND_HEIGHT };
        draw_band(&markup, height)
    }

    /// Elects n3 with n2's promise, and returns the narration and the drawing of this move.
    fn elect(&mut self, strings: &StringTable) -> (String, Drawing) {
        let ballot = Ballot::above(Some(self.ballot), N3).expect("a run has few ballots");
        self.ballot = ballot;
        for id in [N3, N2] {
            self.node_mut(id).promise = ballot;
        }

        // In each slot, keep the reported vote with the highest ballot.
        let replies = [self.node_mut(N3).votes, self.node_mut(N2).votes];
        for (slot, highest_report) in self.reported_votes.iter_mut().enumerate() {
            *highest_report = replies.iter().filter_map(|votes| votes[slot]).max_by_key(|vote| vote.ballot);
        }

        let n2_votes = [0, PARTIAL_SLOT].map(|slot| (slot, self.node_mut(N2).votes[slot].expect("n2 has voted")));
        let [one, other] = n2_votes.map(|(slot, vote)| describe_vote(slot, vote, strings));
        let markup = html! {
            (arrow(N3, N2, REQUEST_Y, "", &localise!(strings, "label-prepare", ballot)))
            (arrow(N2, N3, REPLY_Y, "back", &localise!(strings, "label-promise", ballot)))
            @for ((slot, vote), y) in n2_votes.into_iter().zip([REPLY_Y + 14, REPLY_Y + 14 + EXTRA_LINE_HEIGHT]) {
                @let class = if slot == PARTIAL_SLOT { "small strong" } else { "small" };
                g class={ "arrow back " (colour_class(vote.value)) } {
                    (label(gap_x(N3, N2), y, class, &describe_vote(slot, vote, strings)))
                }
            }
        };

        let narration = localise!(strings, "takeover-election", ballot, one, other);
        (narration, draw_band(&markup, BAND_HEIGHT + EXTRA_LINE_HEIGHT))
    }

    /// Returns the rows of a node's card: its promise, followed by its vote in each slot.
    fn card_rows(&self, node: &Node, strings: &StringTable) -> Vec<CardRow> {
        let ballot = node.promise;
        let mut rows = vec![CardRow { class: "open".to_owned(), text: localise!(strings, "label-promised", ballot) }];
        for (slot, vote) in node.votes.into_iter().enumerate() {
            let (class, text) = match vote {
                Some(vote) if slot < node.learned_below => {
                    (format!("learned {}", colour_class(vote.value)), describe_vote(slot, vote, strings))
                }
                Some(vote) => (colour_class(vote.value).to_owned(), describe_vote(slot, vote, strings)),
                None => ("empty".to_owned(), localise!(strings, "label-slot-no-vote", slot)),
            };
            rows.push(CardRow { class, text });
        }
        rows
    }
}

/// Draws a move's *band*, its slice of the sequence diagram, by putting `markup` on top of the nodes' timelines.
fn draw_band(markup: &Html, height: i32) -> Drawing {
    Drawing { svg: html! { (timelines(height)) (markup) }.into_string(), height }
}

fn describe_vote(slot: usize, Vote { ballot, value }: Vote, strings: &StringTable) -> String {
    localise!(strings, "label-slot-vote", slot, value, ballot)
}

impl Game for TakeoverGame {
    type Move = Move;
    type Key = Self;

    fn key(&self) -> Self {
        self.clone()
    }

    /// The reader only chooses a repair and then watches its script, so there are no moves to offer.
    fn available_moves(&self) -> Vec<Move> {
        Vec::new()
    }

    fn make_move(&mut self, next_move: Move, strings: &StringTable) -> Step {
        let (narration, band) = match next_move {
            Move::Write(slot, value) => self.write(slot, value, strings),
            Move::ProposeReported(slot) => {
                self.write(slot, self.reported_votes[slot].expect("a vote was reported").value, strings)
            }
            Move::Elect => self.elect(strings),
            Move::Crash => {
                let node = self.ballot.node;
                self.node_mut(node).is_down = true;
                let crash = text_box(fault_area(node), "bad", &[localise!(strings, "label-crashes")]);
                (localise!(strings, "is-down", node), draw_band(&crash, BAND_HEIGHT))
            }
        };
        Step { button_label: String::new(), narration, band, click_target: String::new() }
    }

    fn verdict(&self, _: &StringTable) -> Verdict {
        Verdict::InProgress
    }

    fn draw_state(&self, strings: &StringTable) -> Drawing {
        let card_height = CARD_NAME_HEIGHT + (1 + SLOT_COUNT as i32) * CARD_ROW_HEIGHT + 2;
        let outcome_top = CARD_TOP + card_height + 10;

        let markup = html! {
            (timelines(CARD_TOP))
            @for (id, node) in NODES.into_iter().zip(&self.nodes) {
                @let is_leader = id == self.ballot.node && !node.is_down;
                @let name = if is_leader { localise!(strings, "label-leading", id) } else { id.to_string() };
                (card(id, &name, card_height, (!node.is_down).then(|| self.card_rows(node, strings)), strings))
            }
            // Below the cards, show either the lost write or the status of each slot.
            g class="late small" {
                @if let Some(value) = self.lost_write() {
                    @let text = localise!(strings, "label-write-is-lost", value);
                    (label(WIDTH / 2, outcome_top + 15, "bad strong", &format!("{WARNING_SIGN} {text}")))
                } @else {
                    @let box_centres = (WIDTH / 2 - 110..).step_by(110);
                    @for (slot, (values, centre)) in self.chosen.iter().zip(box_centres).enumerate() {
                        @let area = centred_area(centre, outcome_top, 104, 22);
                        @if let Some(value) = self.revealed_value(slot) {
                            @let text = localise!(strings, "label-chosen-in", slot, value);
                            (text_box(area, &format!("chosen {}", colour_class(value)), &[text]))
                        } @else if values.is_empty() {
                            (text_box(area, "empty", &[localise!(strings, "label-slot-open", slot)]))
                        } @else {
                            (text_box(area, "open forgotten", &[localise!(strings, "label-slot-unknown", slot)]))
                        }
                    }
                }
            }
        };
        Drawing { svg: markup.into_string(), height: outcome_top + 27 }
    }

    fn describe_state(&self, strings: &StringTable) -> String {
        let mut sentences = Vec::new();
        for (node, state) in NODES.into_iter().zip(&self.nodes) {
            if state.is_down {
                sentences.push(localise!(strings, "about-down", node));
                continue;
            }

            let ballot = state.promise;
            sentences.push(localise!(strings, "about-promise", node, ballot));
            for &Vote { value, .. } in state.votes[..state.learned_below].iter().flatten() {
                sentences.push(localise!(strings, "about-learned", node, value));
            }
            if let Some(Vote { ballot, value }) = state.votes[PARTIAL_SLOT] {
                sentences.push(localise!(strings, "about-vote-in", node, value, ballot));
            }
        }

        for (slot, values) in self.chosen.iter().enumerate() {
            if self.revealed_value(slot).is_some() {
                sentences.extend(values.iter().map(|&value| localise!(strings, "about-chosen-in", slot, value)));
            }
        }
        strings.paragraph(sentences)
    }
}

const SLOT_COUNT: usize = 3;
/// The slot that n1 is writing to when it crashes.
const PARTIAL_SLOT: usize = 1;
/// The extra height that a second line adds to a label.
const EXTRA_LINE_HEIGHT: i32 = 12;
