//! Draws the present of a scene with one decision: a card for each node, the far link, and what no node can see.

use maud::{Markup, html};
use paxos_process::NodeId;

use super::{Decision, Harm, Links, SIDES};
use crate::{
    canvas::{HARM, WIDTH, colour},
    essay::{
        cluster::{Cluster, Colour, N1, N2, N3, NODES, Vote},
        design::Design,
        picture::{BESIDE, CARDS, NAME, ROW, Shapes, around, boxed, card, inwards, time_lines, words as label, x},
        words::{Words, say},
    },
};

pub(super) fn present(play: &Decision, words: &Words) -> Shapes {
    let (cluster, design) = (&play.cluster, play.cluster.design);
    let has_third_row = design.has_ballots() || design.has_locks();
    let height = NAME + (1 + i32::from(design.has_votes()) + i32::from(has_third_row)) * ROW + 2;
    let top = CARDS + height + 24;
    let has_servers = !design.has_votes();
    let present = html! {
        (time_lines(CARDS))
        @for id in NODES { (envelope(cluster, id)) }
        @for id in NODES { (card(id, &id.to_string(), height, (!cluster.node(id).is_down).then(|| rows(cluster, id, words)), words)) }
        (link(play.links, CARDS + height, words))
        (outcome(play, top, words))
        @if has_servers { (servers(SIDES.map(|id| cluster.has_won(Colour::of(id))), top, words)) }
    };
    Shapes { svg: present.into_string(), height: top + if has_servers { 58 } else { 27 } }
}

fn envelope(cluster: &Cluster, id: NodeId) -> Markup {
    let Some(proposal) = cluster.node(id).proposal else { return html! {} };
    let (beside, middle) = (x(id) + BESIDE * inwards(id), x(id) + 34 * inwards(id));
    html! {
        g class={ "arrow late " (colour(proposal.vote.value.name())) } data-target={ "from " (id) } {
            rect class="touch" x=(middle - 24) y="-12" width="48" height="34" {}
            path class="waiting" d={ "M" (beside) " 0V10H" (middle) } {}
            path class="envelope" d={ "M" (middle - 9) " 4h18v12h-18zl9 7l9 -7" } {}
        }
    }
}

/// The class and the words of each row of a card.
fn rows(cluster: &Cluster, id: NodeId, words: &Words) -> Vec<(String, String)> {
    let (design, state) = (cluster.design, cluster.node(id));
    let mut rows = Vec::new();
    let mut add = |class: &str, text| rows.push((class.to_owned(), text));
    match (state.promise, state.lock) {
        (Some(ballot), _) => add("open", say!(words, "label-promised", ballot)),
        (_, Some(node)) => add("open", say!(words, "label-locked-for", node)),
        _ if design.has_ballots() => add("empty", say!(words, "label-no-promise")),
        _ if design.has_locks() => add("empty", say!(words, "label-no-lock")),
        _ => {}
    }
    if design.has_votes() {
        add(&state.vote.map_or("empty".to_owned(), |it| class_of_vote(cluster, it)), vote(design, state.vote, words));
    }
    let value = state.learned.unwrap_or(Colour::of(id));
    let learned = format!("learned {}", colour(value.name()));
    match state.learned {
        Some(_) if cluster.chosen.iter().any(|vote| vote.value == value) => {
            add(&learned, say!(words, "label-has-learned", value));
        }
        Some(_) => add(&learned, say!(words, "label-gives", value)),
        None if id == N2 => {}
        None => add("wish", say!(words, "label-client", value)),
    }
    rows
}

/// A vote in a few words.
pub(super) fn vote(design: Design, vote: Option<Vote>, words: &Words) -> String {
    match vote {
        Some(Vote { ballot, value }) if design.has_ballots() => say!(words, "label-has-voted-in", value, ballot),
        Some(Vote { value, .. }) => say!(words, "label-has-voted", value),
        None => say!(words, "label-no-vote"),
    }
}

/// A vote has a thick border if it is one of the votes that have chosen its value.
pub(super) fn class_of_vote(cluster: &Cluster, vote: Vote) -> String {
    let is_chosen =
        cluster.chosen.iter().any(|it| *it == vote || it.value == vote.value && !cluster.design.has_ballots());
    format!("{}{}", if is_chosen { "chosen " } else { "" }, colour(vote.value.name()))
}

/// The link between n1 and n3 passes below n2.
fn link(links: Links, top: i32, words: &Words) -> Markup {
    let (y, middle) = (top + 12, WIDTH / 2);
    html! {
        g {
            @if links == Links::Broken {
                path class="link broken" d={ "M" (x(N1)) " " (top) "V" (y) "H" (middle - 52) "M" (middle + 52) " " (y) "H" (x(N3)) "V" (top) } {}
                (label(middle, y + 4, "bad small", &say!(words, "label-broken-link")))
            } @else {
                path class="link" d={ "M" (x(N1)) " " (top) "V" (y) "H" (x(N3)) "V" (top) } {}
            }
        }
    }
}

/// What no node can see: the chosen values, and the harm.
fn outcome(play: &Decision, y: i32, words: &Words) -> Markup {
    let (cluster, middle) = (&play.cluster, WIDTH / 2);
    let harm = match play.harm() {
        Some(Harm::TwoValues) => Some("label-two-primaries"),
        Some(Harm::Stuck) => Some("label-stuck"),
        None => play.is_duel().then_some("label-duel"),
    };
    let chosen = |x, value: Colour| {
        let is_chosen = cluster.chosen.iter().any(|vote| vote.value == value);
        let class = format!("chosen {}", colour(value.name()));
        is_chosen.then(|| boxed(around(x, y, 104, 22), &class, &[say!(words, "label-chosen", value)]))
    };
    html! {
        g class="late" {
            @if let Some(harm) = harm {
                (label(middle, y + 15, "bad strong", &format!("{HARM} {}", say!(words, harm))))
            } @else if cluster.chosen.is_empty() && cluster.design.has_votes() {
                (label(middle, y + 15, "note", &say!(words, "label-nothing-chosen")))
            }
            @for id in SIDES {
                @if let Some(shape) = chosen(if harm.is_some() { x(id) } else { middle }, Colour::of(id)) { (shape) }
            }
        }
    }
}

/// The two database servers. One acts as the primary as soon as a node gives its colour as the answer.
pub(in crate::essay) fn servers(are_primary: [bool; 2], y: i32, words: &Words) -> Markup {
    html! {
        @for (id, is_primary) in SIDES.into_iter().zip(are_primary) {
            @let (x, value) = (x(id), Colour::of(id));
            @let (class, ink) = if is_primary { ("learned", "inverse") } else { ("open", "") };
            g class="late" {
                path class={ "box " (class) " " (colour(value.name())) } d={ "M" (x - 42) " " (y + 7) "a42 7 0 0 1 84 0v38a42 7 0 0 1 -84 0z" } {}
                path class={ "rim " (ink) " " (colour(value.name())) } d={ "M" (x - 42) " " (y + 7) "a42 7 0 0 0 84 0" } {}
                (label(x, y + 29, ink, &say!(words, "label-server", value)))
                (label(x, y + 43, &format!("strong {ink}"), &say!(words, if is_primary { "label-primary" } else { "label-waits" })))
            }
        }
    }
}
