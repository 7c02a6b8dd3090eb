//! Draws why the highest ballot wins: one run as a table with a row for each ballot, and a picture for each step of the
//! argument. All ballots, reports and proposals come from the run.

use maud::{Markup, html};
use paxos_process::NodeId;

use super::{
    cluster::{Cluster, Event, Move, N1, N2, N3, NODES, Vote},
    design::{Design, Rule},
    picture::{Shapes, around, boxed, rectangle, words as label},
    tree::Run,
    words::{Spoken as _, Words, say},
};
use crate::canvas::{Area, colour};

/// The steps of the argument. Each picture adds to the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// The majority of the next ballot shares a node with the one that chose.
    Witness,
    /// That node reports its vote.
    Report,
    /// Its report is the highest, so the next ballot proposes the chosen value.
    Highest,
    /// The same holds for the ballot after it.
    NextBallot,
    AllBallots,
}

struct Attempt {
    proposal: Vote,
    /// The nodes that have promised, each with the vote that it reported.
    reports: Vec<(NodeId, Option<Vote>)>,
    voters: Vec<NodeId>,
}

/// The attempts of the run, in the order of their ballots.
fn attempts() -> Vec<Attempt> {
    let mut cluster = Cluster::new(Design::up_to(Rule::Highest));
    let mut attempts = Vec::new();
    for chosen in [Move::Ask(N1, N2), Move::Ask(N3, N2), Move::Arrive(N3, N2), Move::Ask(N1, N2), Move::Ask(N2, N1)] {
        for event in cluster.make(chosen) {
            match (chosen, event) {
                (Move::Ask(_, to), Event::Proposed { node, vote, reports: [own, other] }) => {
                    attempts.push(Attempt {
                        proposal: vote,
                        reports: vec![(node, own), (to, other)],
                        voters: vec![node],
                    });
                }
                (_, Event::Arrived { to, vote, reply: Ok(()), .. }) => {
                    attempts.iter_mut().find(|it| it.proposal == vote).expect("a proposal").voters.push(to);
                }
                _ => {}
            }
        }
    }
    assert!(attempts.is_sorted_by_key(|it| it.proposal.ballot) && cluster.chosen == [attempts[CHOSEN].proposal]);
    attempts
}

pub(super) fn ladder(stage: Stage, words: &Words) -> Run {
    let attempts = attempts();
    let last = attempts.len();
    let value = attempts[CHOSEN].proposal.value;
    let known = match stage {
        Stage::Witness | Stage::Report => CHOSEN + 1,
        Stage::Highest => CHOSEN + 2,
        Stage::NextBallot => last,
        Stage::AllBallots => last + 1,
    };
    let shapes = html! {
        (highlight(stage, &attempts))
        (label(BALLOTS, 16, "note small", &say!(words, "label-ballot")))
        @for node in NODES { (label(column(node), 16, "name", &node.to_string())) }
        (label(PROPOSALS, 16, "note small", &say!(words, "label-proposes")))
        @for (row, attempt) in attempts.iter().enumerate() {
            (label(BALLOTS, top(row) + 21, "strong", &attempt.proposal.ballot.spoken(words)))
            @if row <= CHOSEN {
                (votes(row, attempt, words))
            } @else if row == CHOSEN + 1 || Stage::NextBallot <= stage {
                (reports(row, attempt, stage, words))
                @if row < known { (votes_after_reports(row, attempt, words)) }
            }
        }
        (label(BALLOTS, top(last) + 21, "strong", "…"))
        @for row in 0..=last {
            @let area = around(PROPOSALS, top(row), 58, CELL);
            @let value = attempts.get(row).map_or(value, |attempt| attempt.proposal.value);
            @if known <= row {
                (boxed(area, "empty", &["?".to_owned()]))
            } @else if row == CHOSEN {
                (boxed(area, &format!("chosen {}", colour(value.name())), &[value.spoken(words), say!(words, "label-is-chosen")]))
            } @else {
                (boxed(area, colour(value.name()), &[value.spoken(words)]))
            }
        }
        @match stage {
            Stage::Witness => (between(column(N2), "label-in-both", words)),
            Stage::Report => {
                (down(column(N2), bottom(CHOSEN), CHOSEN + 1, value.name()))
                (between(column(N3) + 6, "label-vote-came-first", words))
            },
            Stage::Highest => (between(column(N2), "label-nothing-between", words)),
            Stage::NextBallot => (down(column(N1), bottom(CHOSEN + 1), CHOSEN + 2, value.name())),
            Stage::AllBallots => {
                @for row in CHOSEN..last { (down(PROPOSALS, top(row) + CELL, row + 1, value.name())) }
                (label(column(N2), top(last) + 21, "strong", &say!(words, "label-all-higher")))
            },
        }
    };
    let about = match stage {
        Stage::Witness => "about-witness",
        Stage::Report => "about-witness-reports",
        Stage::Highest => "about-highest-report",
        Stage::NextBallot => "about-next-ballot",
        Stage::AllBallots => "about-all-ballots",
    };
    Run::still(Shapes { svg: shapes.into_string(), height: top(last) + CELL + 12 }, say!(words, about))
}

/// Marks what this step of the argument is about.
fn highlight(stage: Stage, attempts: &[Attempt]) -> Markup {
    let rows = |x, first: usize, last: usize| around(x, top(first) - 7, 76, top(last) - top(first) + CELL + 14);
    let highest = |row: usize| {
        let report = attempts[row].reports.iter().max_by_key(|(_, vote)| vote.map(|vote| vote.ballot));
        let (node, _) = report.expect("a majority has replied");
        html! { (rectangle(rows(column(*node), row, row), "focus")) (rectangle(rows(PROPOSALS, row, row), "focus")) }
    };
    match stage {
        Stage::Witness | Stage::Report => rectangle(rows(column(N2), CHOSEN, CHOSEN + 1), "focus"),
        Stage::Highest => highest(CHOSEN + 1),
        Stage::NextBallot => highest(CHOSEN + 2),
        Stage::AllBallots => rectangle(rows(PROPOSALS, CHOSEN, attempts.len()), "focus"),
    }
}

fn votes(row: usize, attempt: &Attempt, words: &Words) -> Markup {
    let value = attempt.proposal.value;
    html! {
        @if row == CHOSEN { (majority(row, &attempt.voters)) }
        @for node in &attempt.voters {
            (cell(*node, row, colour(value.name()), &[say!(words, "label-voted"), value.spoken(words)]))
        }
    }
}

fn reports(row: usize, attempt: &Attempt, stage: Stage, words: &Words) -> Markup {
    let asked: Vec<_> = attempt.reports.iter().map(|(node, _)| *node).collect();
    html! {
        (majority(row, &asked))
        @for (node, report) in &attempt.reports {
            @let Vote { ballot, value } = report.expect("each node has voted");
            @if Stage::Highest <= stage || stage == Stage::Report && *node == N2 {
                @let lines = [say!(words, "label-reports"), format!("{} {ballot}", value.spoken(words))];
                (cell(*node, row, &format!("open {}", colour(value.name())), &lines))
            } @else {
                (cell(*node, row, "open", &[say!(words, "label-promises")]))
            }
        }
    }
}

/// The votes of a ballot whose cells are taken by its reports. The next ballot's reports refer to them.
fn votes_after_reports(row: usize, attempt: &Attempt, words: &Words) -> Markup {
    let value = attempt.proposal.value;
    html! {
        @for node in &attempt.voters {
            @let area = around(column(*node), bottom(row) - VOTE, 76, VOTE);
            g class="small" { (boxed(area, colour(value.name()), &[say!(words, "label-has-voted", value)])) }
        }
    }
}

fn cell(node: NodeId, row: usize, class: &str, lines: &[String]) -> Markup {
    html! { g class="small" { (boxed(around(column(node), top(row), 70, CELL), class, lines)) } }
}

/// A frame around the cells of these nodes, which are neighbours.
fn majority(row: usize, nodes: &[NodeId]) -> Markup {
    let cells = nodes.iter().map(|node| around(column(*node), top(row) - 4, 78, CELL + 8));
    rectangle(cells.reduce(Area::around).expect("a majority"), "majority")
}

/// A remark between the ballot that chose and the next one.
fn between(x: i32, key: &str, words: &Words) -> Markup {
    label(x, top(CHOSEN) + CELL + 18, "small strong", &say!(words, key))
}

/// An arrow from the height `y` down to a cell of this row.
fn down(x: i32, y: i32, row: usize, value: &str) -> Markup {
    let path = format!("M{x} {y}V{}l-4 -6m4 6l4 -6", top(row) - 1);
    html! { g class={ "arrow " (colour(value)) } { path d=(path) {} } }
}

const fn column(node: NodeId) -> i32 {
    7 + 77 * node.0 as i32
}

const fn top(row: usize) -> i32 {
    28 + 62 * row as i32 + VOTE * row.saturating_sub(CHOSEN + 1) as i32
}

/// A row with reports has its votes below them.
const fn bottom(row: usize) -> i32 {
    top(row) + CELL + if CHOSEN < row { 8 + VOTE } else { 0 }
}

/// The row of the ballot that chooses a value.
const CHOSEN: usize = 1;
/// The middles of the first and the last column.
const BALLOTS: i32 = 22;
const PROPOSALS: i32 = 319;
const CELL: i32 = 34;
/// The height of a vote below a report.
const VOTE: i32 = 18;
