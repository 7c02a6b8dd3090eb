//! Draws one move of a [`DecisionGame`](super::DecisionGame) as a *band*: a horizontal slice of a sequence diagram,
//! with the move's messages and the votes that they cause.

use maud::{Html, html};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{Links, Turn, cards};
use crate::{
    canvas::colour_class,
    essay::{
        cluster::{Event, Move, N2, NODES, Refusal, Vote},
        design::{Design, Rule},
        picture::{
            BAND_HEIGHT, Drawing, IN_FLIGHT_OFFSET, REPLY_Y, REQUEST_Y, arrow, centred_area, column_x, fault_area,
            gap_x, inward_direction, label, text_box, timelines,
        },
        strings::{Localise as _, localise},
    },
};

const STATE_BOX_WIDTH: i32 = 54;
const STATE_BOX_HEIGHT: i32 = 31;
/// The distance from a timeline to the centre of a box that is drawn beside it.
const SIDE_OFFSET: i32 = STATE_BOX_WIDTH / 2 + 2;

impl Turn<'_> {
    pub(super) fn draw_band(&self) -> Drawing {
        let markup = html! {
            (timelines(BAND_HEIGHT))
            @for id in NODES { (self.in_flight_line(id)) }
            @for event in self.events { (self.draw_event(*event)) }
            @for id in NODES { (self.state_change_box(id)) }
        };
        Drawing { svg: markup.into_string(), height: BAND_HEIGHT }
    }

    /// Draws this band's part of the dashed line for a node's in-flight proposal. The line for a new proposal branches
    /// off the node's timeline.
    fn in_flight_line(&self, id: NodeId) -> Html {
        let Some(proposal) = self.after.cluster.node(id).proposal else { return html! {} };
        let was_in_flight = self.before.node(id).proposal.is_some_and(|earlier| earlier.vote == proposal.vote);
        let line_x = column_x(id) + IN_FLIGHT_OFFSET * inward_direction(id);

        let path = if was_in_flight {
            format!("M{line_x} 0V{BAND_HEIGHT}")
        } else {
            format!("M{} 44L{line_x} 49V{BAND_HEIGHT}", column_x(id))
        };
        html! { g class={ "arrow " (colour_class(proposal.vote.value.name())) } { path class="waiting" d=(path) {} } }
    }

    fn draw_event(&self, event: Event) -> Html {
        let strings = self.strings;
        let design = self.before.design;
        let fault_box = |id, class, keys: &[&str]| {
            let lines: Vec<_> = keys.iter().map(|key| localise!(strings, key)).collect();
            text_box(fault_area(id), class, &lines)
        };

        match event {
            Event::PrepareDelivered { from, to, ballot, reply } => self.draw_prepare(from, to, ballot, reply),
            Event::ProposalDelivered { from, to, vote, reply } => self.draw_delivery(from, to, vote, reply),
            Event::Crashed(id) => fault_box(id, "bad", &["label-crashes"]),
            Event::Restarted(id) if design.has_rule(Rule::Disk) => fault_box(id, "bad", &["label-restarts"]),
            Event::Restarted(id) => fault_box(id, "bad", &["label-restarts", "label-forgets"]),
            Event::TimedOut(id) if id == N2 => fault_box(id, "open", &["label-timeout"]),
            Event::TimedOut(id) => {
                html! { g { (label(gap_x(id, N2), 32, "note", &localise!(strings, "label-timeout"))) } }
            }
            // These events are drawn by `in_flight_line` and `state_change_box`.
            Event::Proposed { .. } | Event::Chosen(_) | Event::Learned(..) => html! {},
        }
    }

    /// Draws the request and reply of phase 1. The promise is written above the reply's arrow and the reported vote
    /// below it, so that no label has to combine the two.
    fn draw_prepare(&self, from: NodeId, to: NodeId, ballot: Ballot, reply: Result<Option<Vote>, Refusal>) -> Html {
        let strings = self.strings;
        let design = self.before.design;
        let (request_key, reply_key) = match self.after.links {
            Links::Textbook => ("label-prepare", Some("label-promise")),
            _ if design.has_rule(Rule::Promise) => ("label-will-you-promise", Some("label-promised")),
            _ if design.has_locks() => ("label-have-you-voted", Some("label-locked")),
            _ => ("label-have-you-voted", None),
        };
        let reply_text = reply_key.map(|key| localise!(strings, key, ballot)).unwrap_or_default();

        html! {
            (arrow(from, to, REQUEST_Y, "", &localise!(strings, request_key, ballot)))
            @if let Ok(report) = reply {
                (arrow(to, from, REPLY_Y, "back", &reply_text))
                @let class = report.map_or("", |vote| colour_class(vote.value.name()));
                // Without a promise or lock to show, the reported vote takes its place above the arrow.
                @let y = if reply_key.is_some() { REPLY_Y + 13 } else { REPLY_Y - 4 };
                @let vote_x = gap_x(from, to) + 4 * inward_direction(from);
                g class={ "arrow back " (class) } {
                    (label(vote_x, y, "small", &cards::vote_label(design, report, strings)))
                }
            } @else if reply == Err(Refusal::Silent) {
                @let text = localise!(strings, "label-no-answer");
                g class="late" { (label(gap_x(from, to), REPLY_Y, "bad small", &text)) }
            } @else {
                (arrow(to, from, REPLY_Y, "back refused", &localise!(strings, "label-refused")))
            }
        }
    }

    /// Draws the arrival of a proposal, and the reply to it.
    fn draw_delivery(&self, from: NodeId, to: NodeId, vote: Vote, reply: Result<(), Refusal>) -> Html {
        let strings = self.strings;
        let design = self.before.design;
        let Vote { ballot, value } = vote;
        let (request_key, reply_key) = match self.after.links {
            Links::Textbook => ("label-accept", "label-accepted"),
            _ if design.has_ballots() => ("label-vote-in", "label-done"),
            _ if design.has_votes() => ("label-vote", "label-done"),
            _ => ("label-news", "label-done"),
        };
        let class = colour_class(value.name());

        html! {
            @let request_text = localise!(strings, request_key, value, ballot);
            (arrow(from, to, REQUEST_Y, &format!("slow {class}"), &request_text))
            @match reply {
                // A node that only copies values doesn't reply.
                _ if design == Design::COPIES => {},
                _ if matches!(self.last_move, Move::DeliverWithoutReply(..)) => {
                    g class={ "arrow back " (class) } {
                        @let end_x = gap_x(from, to) - 20 * inward_direction(from);
                        path class="waiting" d={ "M" (column_x(to)) " " (REPLY_Y) "H" (end_x) } {}
                        (label(end_x, REPLY_Y + 13, "small", &localise!(strings, "label-reply-is-late")))
                    }
                },
                Ok(()) => (arrow(to, from, REPLY_Y, &format!("back {class}"), &localise!(strings, reply_key))),
                Err(_) => (arrow(to, from, REPLY_Y, "back refused", &localise!(strings, "label-refused"))),
            }
        }
    }

    /// Draws a box for the value that a node learned, or else the vote that it cast, during this move. The box is
    /// placed away from the labels of the arrows.
    fn state_change_box(&self, id: NodeId) -> Html {
        let strings = self.strings;
        let cluster = &self.after.cluster;
        let before = self.before.node(id);
        let after = cluster.node(id);

        let box_at = |centre_x, y| centred_area(centre_x, y, STATE_BOX_WIDTH, STATE_BOX_HEIGHT);
        let area = match self.last_move {
            Move::Crash(_) | Move::Restart(_) => return html! {},
            Move::Prepare(N2, to) if id == N2 => box_at(column_x(id) + SIDE_OFFSET * inward_direction(to), 24),
            _ if id == N2 => box_at(column_x(id), 21),
            _ => box_at(column_x(id) - SIDE_OFFSET * inward_direction(id), 24),
        };

        let newly_learned = after.learned.filter(|_| before.learned.is_none());
        let new_vote = after.vote.filter(|_| before.vote != after.vote && cluster.design.has_votes());
        let shape = if let Some(value) = newly_learned {
            let is_chosen = cluster.chosen.iter().any(|vote| vote.value == value);
            let verb = localise!(strings, if is_chosen { "label-learned" } else { "label-answers" });
            text_box(area, &format!("learned {}", colour_class(value.name())), &[verb, value.localised(strings)])
        } else if let Some(vote) = new_vote {
            let lines = if cluster.design.has_ballots() {
                [vote.value.localised(strings), vote.ballot.localised(strings)]
            } else {
                [localise!(strings, "label-voted"), vote.value.localised(strings)]
            };
            text_box(area, &cards::vote_class(cluster, vote), &lines)
        } else {
            return html! {};
        };

        // On the page, the receiver's box fades in with the request, and any other box with the reply.
        let is_receiver = matches!(self.last_move, Move::Deliver(_, to) if to == id);
        html! { g class=(if is_receiver { "soon" } else { "late" }) { (shape) } }
    }
}
