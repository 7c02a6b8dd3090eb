//! Draws a move as a band: its messages, and the votes that they have caused.

use maud::{Markup, html};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{Links, Turn, cards};
use crate::{
    canvas::colour,
    essay::{
        cluster::{Event, Move, N2, NODES, Refusal, Vote},
        design::{Design, Rule},
        picture::{BACK, BAND, BESIDE, OUT, Shapes, around, arrow, boxed, gap, inwards, time_lines, words, x},
        words::{Spoken as _, say},
    },
};

impl Turn<'_> {
    pub(super) fn band(&self) -> Shapes {
        let band = html! {
            (time_lines(BAND))
            @for id in NODES { (self.on_the_way(id)) }
            @for event in self.events { (self.event(*event)) }
            @for id in NODES { (self.change(id)) }
        };
        Shapes { svg: band.into_string(), height: BAND }
    }

    /// The part of the path of a proposal that lies in this band.
    fn on_the_way(&self, id: NodeId) -> Markup {
        let Some(proposal) = self.after.cluster.node(id).proposal else { return html! {} };
        let is_old = self.before.node(id).proposal.is_some_and(|old| old.vote == proposal.vote);
        let beside = x(id) + BESIDE * inwards(id);
        let path = if is_old { format!("M{beside} 0V{BAND}") } else { format!("M{} 44L{beside} 49V{BAND}", x(id)) };
        html! { g class={ "arrow " (colour(proposal.vote.value.name())) } { path class="waiting" d=(path) {} } }
    }

    fn event(&self, event: Event) -> Markup {
        let (words, design) = (self.words, self.before.design);
        let fault = |id, class, keys: &[&str]| {
            let lines: Vec<_> = keys.iter().map(|key| say!(words, key)).collect();
            boxed(around(x(id), 12, 76, 32), class, &lines)
        };
        match event {
            Event::Asked { from, to, ballot, reply } => self.question(from, to, ballot, reply),
            Event::Arrived { from, to, vote, reply } => self.arrival(from, to, vote, reply),
            Event::Crashed(id) => fault(id, "bad", &["label-crashes"]),
            Event::Restarted(id) if design.has(Rule::Disk) => fault(id, "bad", &["label-restarts"]),
            Event::Restarted(id) => fault(id, "bad", &["label-restarts", "label-forgets"]),
            Event::TimedOut(id) if id == N2 => fault(id, "open", &["label-timeout"]),
            Event::TimedOut(id) => {
                html! { g { (self::words(gap(id, N2), 32, "note", &say!(words, "label-timeout"))) } }
            }
            Event::Proposed { .. } | Event::Chosen(_) | Event::Learned(..) => html! {},
        }
    }

    /// The promise is above the arrow of the reply, and the reported vote below it. So no label joins the two.
    fn question(&self, from: NodeId, to: NodeId, ballot: Ballot, reply: Result<Option<Vote>, Refusal>) -> Markup {
        let (words, design) = (self.words, self.before.design);
        let (question, answer) = match self.after.links {
            Links::Named => ("label-prepare", Some("label-promise")),
            _ if design.has(Rule::Promise) => ("label-will-you-promise", Some("label-promised")),
            _ if design.has_locks() => ("label-have-you-voted", Some("label-locked")),
            _ => ("label-have-you-voted", None),
        };
        let above = answer.map(|key| say!(words, key, ballot)).unwrap_or_default();
        html! {
            (arrow(from, to, OUT, "", &say!(words, question, ballot)))
            @if let Ok(report) = reply {
                (arrow(to, from, BACK, "back", &above))
                @let class = report.map_or("", |vote| colour(vote.value.name()));
                @let y = if answer.is_some() { BACK + 13 } else { BACK - 4 };
                g class={ "arrow back " (class) } { (self::words(gap(from, to) + 4 * inwards(from), y, "small", &cards::vote(design, report, words))) }
            } @else if reply == Err(Refusal::Silent) {
                g class="late" { (self::words(gap(from, to), BACK, "bad small", &say!(words, "label-no-answer"))) }
            } @else {
                (arrow(to, from, BACK, "back refused", &say!(words, "label-refused")))
            }
        }
    }

    fn arrival(&self, from: NodeId, to: NodeId, vote: Vote, reply: Result<(), Refusal>) -> Markup {
        let (words, design, Vote { ballot, value }) = (self.words, self.before.design, vote);
        let (proposal, answer) = match self.after.links {
            Links::Named => ("label-accept", "label-accepted"),
            _ if design.has_ballots() => ("label-vote-in", "label-done"),
            _ if design.has_votes() => ("label-vote", "label-done"),
            _ => ("label-news", "label-done"),
        };
        let class = colour(value.name());
        html! {
            (arrow(from, to, OUT, &format!("slow {class}"), &say!(words, proposal, value, ballot)))
            @match reply {
                _ if design == Design::COPIES => {},
                _ if matches!(self.chosen, Move::ArriveUnanswered(..)) => {
                    g class={ "arrow back " (class) } {
                        @let reached = gap(from, to) - 20 * inwards(from);
                        path class="waiting" d={ "M" (x(to)) " " (BACK) "H" (reached) } {}
                        (self::words(reached, BACK + 13, "small", &say!(words, "label-reply-is-late")))
                    }
                },
                Ok(()) => (arrow(to, from, BACK, &format!("back {class}"), &say!(words, answer))),
                Err(_) => (arrow(to, from, BACK, "back refused", &say!(words, "label-refused"))),
            }
        }
    }

    /// A box for a vote or a value that this node has got in this move. It stands away from the labels of the arrows.
    fn change(&self, id: NodeId) -> Markup {
        let (words, cluster) = (self.words, &self.after.cluster);
        let (before, now) = (self.before.node(id), cluster.node(id));
        let area = match self.chosen {
            Move::Crash(_) | Move::Restart(_) => return html! {},
            Move::Ask(N2, to) if id == N2 => around(x(id) + 29 * inwards(to), 24, 54, 31),
            _ if id == N2 => around(x(id), 21, 54, 31),
            _ => around(x(id) - 29 * inwards(id), 24, 54, 31),
        };
        let shape = if let Some(value) = now.learned.filter(|_| before.learned.is_none()) {
            let is_counted = cluster.chosen.iter().any(|vote| vote.value == value);
            let verb = say!(words, if is_counted { "label-learned" } else { "label-answers" });
            boxed(area, &format!("learned {}", colour(value.name())), &[verb, value.spoken(words)])
        } else if let Some(vote) = now.vote.filter(|_| before.vote != now.vote && cluster.design.has_votes()) {
            let lines = if cluster.design.has_ballots() {
                [vote.value.spoken(words), vote.ballot.spoken(words)]
            } else {
                [say!(words, "label-voted"), vote.value.spoken(words)]
            };
            boxed(area, &cards::class_of_vote(cluster, vote), &lines)
        } else {
            return html! {};
        };
        let is_receiver = matches!(self.chosen, Move::Arrive(_, to) if to == id);
        html! { g class=(if is_receiver { "soon" } else { "late" }) { (shape) } }
    }
}
