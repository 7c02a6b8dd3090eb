//! Draws the current state of a [`DecisionGame`]: a card (a box that lists the state) for each node, the link between
//! n1 and n3, and the outcome, which the reader can see but the nodes can't. Designs without votes also show the two
//! database servers whose primary is being chosen.

use maud::{Html, html};
use paxos_process::NodeId;

use super::{DecisionGame, Failure, Links, PROPOSERS};
use crate::{
    canvas::{WARNING_SIGN, WIDTH, colour_class},
    essay::{
        cluster::{Cluster, Colour, N1, N2, N3, NODES, Vote},
        design::Design,
        picture::{
            CARD_NAME_HEIGHT, CARD_ROW_HEIGHT, CARD_TOP, CardRow, Drawing, IN_FLIGHT_OFFSET, card, centred_area,
            column_x, inward_direction, label, text_box, timelines,
        },
        strings::{StringTable, localise},
    },
};

/// Draws the state of the game, which appears below the moves made so far.
pub(super) fn draw_state(game: &DecisionGame, strings: &StringTable) -> Drawing {
    let cluster = &game.cluster;
    let design = cluster.design;

    // A card has a row for the client's value, and may have one for a vote and one for a promise or lock.
    let has_promise_row = design.has_ballots() || design.has_locks();
    let row_count = 1 + i32::from(design.has_votes()) + i32::from(has_promise_row);
    let card_height = CARD_NAME_HEIGHT + row_count * CARD_ROW_HEIGHT + 2;
    let outcome_top = CARD_TOP + card_height + 24;
    let shows_servers = !design.has_votes();

    let markup = html! {
        (timelines(CARD_TOP))
        @for id in NODES { (envelope(cluster, id)) }
        @for id in NODES {
            @let node_rows = (!cluster.node(id).is_down).then(|| card_rows(cluster, id, strings));
            (card(id, &id.to_string(), card_height, node_rows, strings))
        }
        (outer_link(game.links, CARD_TOP + card_height, strings))
        (outcome(game, outcome_top, strings))
        @if shows_servers {
            (servers(PROPOSERS.map(|id| cluster.has_won(Colour::requested_by(id))), outcome_top, strings))
        }
    };
    let outcome_height = if shows_servers { 58 } else { 27 };
    Drawing { svg: markup.into_string(), height: outcome_top + outcome_height }
}

/// Draws a node's in-flight proposal, if it has one, as an envelope that the reader can click to deliver it.
fn envelope(cluster: &Cluster, id: NodeId) -> Html {
    let Some(proposal) = cluster.node(id).proposal else { return html! {} };
    let line_x = column_x(id) + IN_FLIGHT_OFFSET * inward_direction(id);
    let envelope_x = column_x(id) + 34 * inward_direction(id);

    html! {
        g class={ "arrow late " (colour_class(proposal.vote.value.name())) } data-target={ "from " (id) } {
            // An invisible rectangle enlarges the clickable area.
            rect class="touch" x=(envelope_x - 24) y="-12" width="48" height="34" {}
            path class="waiting" d={ "M" (line_x) " 0V10H" (envelope_x) } {}
            path class="envelope" d={ "M" (envelope_x - 9) " 4h18v12h-18zl9 7l9 -7" } {}
        }
    }
}

/// Returns the rows of a node's card: its promise or lock, its vote, and the value that it has learned or that its
/// client wants.
fn card_rows(cluster: &Cluster, id: NodeId, strings: &StringTable) -> Vec<CardRow> {
    let design = cluster.design;
    let node_state = cluster.node(id);
    let mut rows = Vec::new();
    let mut add_row = |class: &str, text| rows.push(CardRow { class: class.to_owned(), text });

    match (node_state.promise, node_state.lock_holder) {
        (Some(ballot), _) => add_row("open", localise!(strings, "label-promised", ballot)),
        (_, Some(node)) => add_row("open", localise!(strings, "label-locked-for", node)),
        _ if design.has_ballots() => add_row("empty", localise!(strings, "label-no-promise")),
        _ if design.has_locks() => add_row("empty", localise!(strings, "label-no-lock")),
        _ => {}
    }

    if design.has_votes() {
        let class = node_state.vote.map_or("empty".to_owned(), |vote| vote_class(cluster, vote));
        add_row(&class, vote_label(design, node_state.vote, strings));
    }

    let value = node_state.learned.unwrap_or(Colour::requested_by(id));
    let learned_class = format!("learned {}", colour_class(value.name()));
    match node_state.learned {
        Some(_) if cluster.chosen.iter().any(|vote| vote.value == value) => {
            add_row(&learned_class, localise!(strings, "label-has-learned", value));
        }
        Some(_) => add_row(&learned_class, localise!(strings, "label-gives", value)),
        None if id == N2 => {}
        None => add_row("wish", localise!(strings, "label-client", value)),
    }

    rows
}

/// Returns the short text for a vote, or for the lack of one.
pub(super) fn vote_label(design: Design, vote: Option<Vote>, strings: &StringTable) -> String {
    match vote {
        Some(Vote { ballot, value }) if design.has_ballots() => localise!(strings, "label-has-voted-in", value, ballot),
        Some(Vote { value, .. }) => localise!(strings, "label-has-voted", value),
        None => localise!(strings, "label-no-vote"),
    }
}

/// Returns the CSS classes for a vote. It gets a thick border if it belongs to a proposal that was chosen. In a design
/// without ballots, only the values are compared.
pub(super) fn vote_class(cluster: &Cluster, vote: Vote) -> String {
    let matches_vote =
        |chosen_vote: &Vote| *chosen_vote == vote || (chosen_vote.value == vote.value && !cluster.design.has_ballots());
    let colour = colour_class(vote.value.name());
    if cluster.chosen.iter().any(matches_vote) { format!("chosen {colour}") } else { colour.to_owned() }
}

/// Draws the link between n1 and n3, which passes below n2. A broken link has a gap for its label.
fn outer_link(links: Links, top: i32, strings: &StringTable) -> Html {
    let y = top + 12;
    let middle = WIDTH / 2;

    html! {
        g {
            @if links == Links::Broken {
                path class="link broken" d={
                    "M" (column_x(N1)) " " (top) "V" (y) "H" (middle - 52)
                    "M" (middle + 52) " " (y) "H" (column_x(N3)) "V" (top)
                } {}
                (label(middle, y + 4, "bad small", &localise!(strings, "label-broken-link")))
            } @else {
                path class="link" d={ "M" (column_x(N1)) " " (top) "V" (y) "H" (column_x(N3)) "V" (top) } {}
            }
        }
    }
}

/// Draws the chosen values, and a warning if the run has failed.
fn outcome(game: &DecisionGame, y: i32, strings: &StringTable) -> Html {
    let cluster = &game.cluster;
    let middle = WIDTH / 2;

    let warning_key = match game.failure() {
        Some(Failure::TwoValues) => Some("label-two-primaries"),
        Some(Failure::Deadlock) => Some("label-stuck"),
        None => game.is_livelock().then_some("label-duel"),
    };

    let chosen_box = |x, value: Colour| {
        let is_chosen = cluster.chosen.iter().any(|vote| vote.value == value);
        let class = format!("chosen {}", colour_class(value.name()));
        is_chosen.then(|| text_box(centred_area(x, y, 104, 22), &class, &[localise!(strings, "label-chosen", value)]))
    };

    html! {
        g class="late" {
            @if let Some(key) = warning_key {
                (label(middle, y + 15, "bad strong", &format!("{WARNING_SIGN} {}", localise!(strings, key))))
            } @else if cluster.chosen.is_empty() && cluster.design.has_votes() {
                (label(middle, y + 15, "note", &localise!(strings, "label-nothing-chosen")))
            }
            // A warning takes up the middle, so each chosen value then moves under its proposer.
            @for id in PROPOSERS {
                @let box_x = if warning_key.is_some() { column_x(id) } else { middle };
                @if let Some(shape) = chosen_box(box_x, Colour::requested_by(id)) { (shape) }
            }
        }
    }
}

/// Draws the blue and green database servers as cylinders. A server acts as the primary as soon as a node has given its
/// colour to a client. `are_primary` holds this flag for blue, then for green.
pub(in crate::essay) fn servers(are_primary: [bool; 2], y: i32, strings: &StringTable) -> Html {
    html! {
        @for (id, is_primary) in PROPOSERS.into_iter().zip(are_primary) {
            @let centre = column_x(id);
            @let value = Colour::requested_by(id);
            @let (class, text_class) = if is_primary { ("learned", "inverse") } else { ("open", "") };
            @let role = localise!(strings, if is_primary { "label-primary" } else { "label-waits" });
            g class="late" {
                path class={ "box " (class) " " (colour_class(value.name())) }
                    d={ "M" (centre - 42) " " (y + 7) "a42 7 0 0 1 84 0v38a42 7 0 0 1 -84 0z" } {}
                path class={ "rim " (text_class) " " (colour_class(value.name())) }
                    d={ "M" (centre - 42) " " (y + 7) "a42 7 0 0 0 84 0" } {}
                (label(centre, y + 29, text_class, &localise!(strings, "label-server", value)))
                (label(centre, y + 43, &format!("strong {text_class}"), &role))
            }
        }
    }
}
