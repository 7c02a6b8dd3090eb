//! Draws the essay's argument for why the highest ballot wins. One run is shown as a *ladder*, a table with a row for
//! each ballot, and each step of the argument gets its own picture of it. All ballots, reports and proposals come from
//! actually playing the run.

use maud::{Html, html};
use paxos_process::NodeId;

use super::{
    cluster::{Cluster, Event, Move, N1, N2, N3, NODES, Vote},
    design::{Design, Rule},
    picture::{Drawing, centred_area, label, rectangle, text_box},
    strings::{Localise as _, StringTable, localise},
    tree::Run,
};
use crate::canvas::{Area, colour_class};

/// The steps of the argument. Each step's picture adds to the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// The next ballot's majority shares a node, the witness, with the majority that chose the value.
    Witness,
    /// The witness reports its vote.
    Report,
    /// That report has the highest ballot, so the next ballot proposes the chosen value.
    HighestReport,
    /// The same holds for the ballot after that.
    NextBallot,
    /// By induction, it holds for all higher ballots.
    AllBallots,
}

/// What happened in one ballot, which is one row of the table.
struct Attempt {
    proposal: Vote,
    /// The nodes that promised this ballot, each with the vote that it reported.
    reports: Vec<(NodeId, Option<Vote>)>,
    voters: Vec<NodeId>,
}

/// Plays the example run, and returns its attempts in ballot order.
fn play_attempts() -> Vec<Attempt> {
    let mut cluster = Cluster::new(Design::up_to(Rule::HighestBallot));
    let mut attempts = Vec::new();

    let moves = [
        Move::Prepare(N1, N2),
        Move::Prepare(N3, N2),
        Move::Deliver(N3, N2),
        Move::Prepare(N1, N2),
        Move::Prepare(N2, N1),
    ];
    for next_move in moves {
        for event in cluster.apply(next_move) {
            match (next_move, event) {
                (Move::Prepare(_, to), Event::Proposed { node, vote, reports: [own_vote, reported_vote] }) => {
                    attempts.push(Attempt {
                        proposal: vote,
                        reports: vec![(node, own_vote), (to, reported_vote)],
                        voters: vec![node],
                    });
                }
                (_, Event::ProposalDelivered { to, vote, reply: Ok(()), .. }) => {
                    let attempt = attempts.iter_mut().find(|attempt| attempt.proposal == vote).expect("a proposal");
                    attempt.voters.push(to);
                }
                _ => {}
            }
        }
    }

    assert!(attempts.is_sorted_by_key(|attempt| attempt.proposal.ballot));
    assert_eq!(cluster.chosen, [attempts[CHOSEN_ROW].proposal]);
    attempts
}

/// Returns the picture for one step of the argument.
pub(super) fn ladder_picture(stage: Stage, strings: &StringTable) -> Run {
    let attempts = play_attempts();
    // A final row stands for all higher ballots.
    let ellipsis_row = attempts.len();

    // The number of rows whose proposal the argument has established so far. The others show a question mark.
    let revealed_rows = match stage {
        Stage::Witness | Stage::Report => CHOSEN_ROW + 1,
        Stage::HighestReport => CHOSEN_ROW + 2,
        Stage::NextBallot => ellipsis_row,
        Stage::AllBallots => ellipsis_row + 1,
    };

    let markup = html! {
        (highlight(stage, &attempts))
        (column_headers(strings))

        // Each ballot's votes or reports.
        @for (row, attempt) in attempts.iter().enumerate() {
            (label(BALLOT_COLUMN_X, row_baseline(row), "strong", &attempt.proposal.ballot.localised(strings)))
            @if row <= CHOSEN_ROW {
                (vote_cells(row, attempt, strings))
            } @else if row == CHOSEN_ROW + 1 || stage >= Stage::NextBallot {
                (report_cells(row, attempt, stage, strings))
                @if row < revealed_rows { (votes_below_reports(row, attempt, strings)) }
            }
        }
        (label(BALLOT_COLUMN_X, row_baseline(ellipsis_row), "strong", "…"))

        (proposal_cells(&attempts, revealed_rows, strings))
        (annotations(stage, &attempts, strings))
    };

    let description_key = match stage {
        Stage::Witness => "about-witness",
        Stage::Report => "about-witness-reports",
        Stage::HighestReport => "about-highest-report",
        Stage::NextBallot => "about-next-ballot",
        Stage::AllBallots => "about-all-ballots",
    };
    let height = row_top(ellipsis_row) + CELL_HEIGHT + 12;
    Run::still(Drawing { svg: markup.into_string(), height }, localise!(strings, description_key))
}

fn column_headers(strings: &StringTable) -> Html {
    let baseline = 16;
    html! {
        (label(BALLOT_COLUMN_X, baseline, "note small", &localise!(strings, "label-ballot")))
        @for node in NODES { (label(node_x(node), baseline, "name", &node.to_string())) }
        (label(PROPOSAL_COLUMN_X, baseline, "note small", &localise!(strings, "label-proposes")))
    }
}

/// Draws each ballot's proposal, including that of the final row for all higher ballots.
fn proposal_cells(attempts: &[Attempt], revealed_rows: usize, strings: &StringTable) -> Html {
    let chosen_value = attempts[CHOSEN_ROW].proposal.value;
    html! {
        @for row in 0..=attempts.len() {
            @let area = centred_area(PROPOSAL_COLUMN_X, row_top(row), 58, CELL_HEIGHT);
            @let value = attempts.get(row).map_or(chosen_value, |attempt| attempt.proposal.value);
            @if row >= revealed_rows {
                (text_box(area, "empty", &["?".to_owned()]))
            } @else if row == CHOSEN_ROW {
                @let lines = [value.localised(strings), localise!(strings, "label-is-chosen")];
                (text_box(area, &format!("chosen {}", colour_class(value.name())), &lines))
            } @else {
                (text_box(area, colour_class(value.name()), &[value.localised(strings)]))
            }
        }
    }
}

/// Draws the arrows and remarks for one step of the argument.
fn annotations(stage: Stage, attempts: &[Attempt], strings: &StringTable) -> Html {
    let ellipsis_row = attempts.len();
    let chosen_value = attempts[CHOSEN_ROW].proposal.value;

    html! {
        @match stage {
            Stage::Witness => (remark(node_x(N2), "label-in-both", strings)),
            Stage::Report => {
                (down_arrow(node_x(N2), row_bottom(CHOSEN_ROW), CHOSEN_ROW + 1, chosen_value.name()))
                (remark(node_x(N3) + 6, "label-vote-came-first", strings))
            },
            Stage::HighestReport => (remark(node_x(N2), "label-nothing-between", strings)),
            Stage::NextBallot => {
                (down_arrow(node_x(N1), row_bottom(CHOSEN_ROW + 1), CHOSEN_ROW + 2, chosen_value.name()))
            },
            Stage::AllBallots => {
                @for row in CHOSEN_ROW..ellipsis_row {
                    (down_arrow(PROPOSAL_COLUMN_X, row_top(row) + CELL_HEIGHT, row + 1, chosen_value.name()))
                }
                (label(node_x(N2), row_baseline(ellipsis_row), "strong", &localise!(strings, "label-all-higher")))
            },
        }
    }
}

/// Highlights the cells that this step of the argument is about.
fn highlight(stage: Stage, attempts: &[Attempt]) -> Html {
    let column_area = |x, first_row: usize, last_row: usize| {
        let height = row_top(last_row) - row_top(first_row) + CELL_HEIGHT + 2 * HIGHLIGHT_PADDING;
        centred_area(x, row_top(first_row) - HIGHLIGHT_PADDING, 76, height)
    };
    let highlight_highest_report = |row: usize| {
        let report = attempts[row].reports.iter().max_by_key(|(_, vote)| vote.map(|vote| vote.ballot));
        let (node, _) = report.expect("a majority has replied");
        html! {
            (rectangle(column_area(node_x(*node), row, row), "focus"))
            (rectangle(column_area(PROPOSAL_COLUMN_X, row, row), "focus"))
        }
    };

    match stage {
        Stage::Witness | Stage::Report => rectangle(column_area(node_x(N2), CHOSEN_ROW, CHOSEN_ROW + 1), "focus"),
        Stage::HighestReport => highlight_highest_report(CHOSEN_ROW + 1),
        Stage::NextBallot => highlight_highest_report(CHOSEN_ROW + 2),
        Stage::AllBallots => rectangle(column_area(PROPOSAL_COLUMN_X, CHOSEN_ROW, attempts.len()), "focus"),
    }
}

/// Draws a row that shows only votes. The majority that chooses a value gets a frame.
fn vote_cells(row: usize, attempt: &Attempt, strings: &StringTable) -> Html {
    let value = attempt.proposal.value;
    html! {
        @if row == CHOSEN_ROW { (majority_frame(row, &attempt.voters)) }
        @for node in &attempt.voters {
            @let lines = [localise!(strings, "label-voted"), value.localised(strings)];
            (cell(*node, row, colour_class(value.name()), &lines))
        }
    }
}

/// Draws a row of promises, and reveals the votes that they report once the argument has reached them.
fn report_cells(row: usize, attempt: &Attempt, stage: Stage, strings: &StringTable) -> Html {
    let promisers: Vec<_> = attempt.reports.iter().map(|(node, _)| *node).collect();
    html! {
        (majority_frame(row, &promisers))
        @for (node, report) in &attempt.reports {
            @let Vote { ballot, value } = report.expect("each node has voted");
            @if stage >= Stage::HighestReport || (stage == Stage::Report && *node == N2) {
                @let lines = [localise!(strings, "label-reports"), format!("{} {ballot}", value.localised(strings))];
                (cell(*node, row, &format!("open {}", colour_class(value.name())), &lines))
            } @else {
                (cell(*node, row, "open", &[localise!(strings, "label-promises")]))
            }
        }
    }
}

/// Draws a ballot's votes below the cells that show its reports. The next ballot's reports refer to these votes.
fn votes_below_reports(row: usize, attempt: &Attempt, strings: &StringTable) -> Html {
    let value = attempt.proposal.value;
    html! {
        @for node in &attempt.voters {
            @let area = centred_area(node_x(*node), row_bottom(row) - VOTE_HEIGHT, 76, VOTE_HEIGHT);
            @let lines = [localise!(strings, "label-has-voted", value)];
            g class="small" { (text_box(area, colour_class(value.name()), &lines)) }
        }
    }
}

fn cell(node: NodeId, row: usize, class: &str, lines: &[String]) -> Html {
    let area = centred_area(node_x(node), row_top(row), 70, CELL_HEIGHT);
    html! { g class="small" { (text_box(area, class, lines)) } }
}

/// Draws a frame around the cells of `nodes`, which must be adjacent.
fn majority_frame(row: usize, nodes: &[NodeId]) -> Html {
    let cells = nodes.iter().map(|node| centred_area(node_x(*node), row_top(row) - 4, 78, CELL_HEIGHT + 8));
    rectangle(cells.reduce(Area::union).expect("a majority"), "majority")
}

/// Draws a remark between the row in which the value is chosen and the next row.
fn remark(x: i32, key: &str, strings: &StringTable) -> Html {
    label(x, row_top(CHOSEN_ROW) + CELL_HEIGHT + 18, "small strong", &localise!(strings, key))
}

/// Draws an arrow in the colour of `value`, from `(x, y)` down to the top of `row`.
fn down_arrow(x: i32, y: i32, row: usize, value: &str) -> Html {
    let path = format!("M{x} {y}V{}l-4 -6m4 6l4 -6", row_top(row) - 1);
    html! { g class={ "arrow " (colour_class(value)) } { path d=(path) {} } }
}

/// Returns the x coordinate of the centre of a node's column.
const fn node_x(node: NodeId) -> i32 {
    7 + 77 * node.0 as i32
}

/// Returns the y coordinate of a row. Each earlier row with votes below its reports adds extra space.
const fn row_top(row: usize) -> i32 {
    let rows_with_votes_below = row.saturating_sub(CHOSEN_ROW + 1) as i32;
    FIRST_ROW_TOP + ROW_SPACING * row as i32 + VOTE_HEIGHT * rows_with_votes_below
}

/// Returns the baseline of a single line of text in a row.
const fn row_baseline(row: usize) -> i32 {
    row_top(row) + 21
}

/// Returns the y coordinate at which a row ends, including the votes below its reports.
const fn row_bottom(row: usize) -> i32 {
    row_top(row) + CELL_HEIGHT + if row > CHOSEN_ROW { 8 + VOTE_HEIGHT } else { 0 }
}

/// The row of the ballot in which a value is chosen.
const CHOSEN_ROW: usize = 1;
/// The centre of the first column, which lists the ballots.
const BALLOT_COLUMN_X: i32 = 22;
/// The centre of the last column, which lists the proposed values.
const PROPOSAL_COLUMN_X: i32 = 319;
const FIRST_ROW_TOP: i32 = 28;
const ROW_SPACING: i32 = 62;
const CELL_HEIGHT: i32 = 34;
const HIGHLIGHT_PADDING: i32 = 7;
/// The height of a vote that is drawn below a report.
const VOTE_HEIGHT: i32 = 18;
