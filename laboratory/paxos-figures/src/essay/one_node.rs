//! The first scene: one node in the middle, and a client at each side.

use maud::html;
use paxos_process::NodeId;

use super::{
    cluster::{Colour, N1, N2, N3},
    decision::servers,
    picture::{
        BACK, BAND, CARDS, NAME, OUT, ROW, Shapes, around, arrow, boxed, card, gap, rectangle, time_lines,
        words as label, x,
    },
    tree::{Play, Step, Verdict},
    words::{Spoken as _, Words, say},
};
use crate::canvas::{HARM, WIDTH, colour};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct OneNode {
    value: Option<Colour>,
    is_down: bool,
    /// The columns of the clients that have got an answer.
    answered: Vec<NodeId>,
    is_unanswered: bool,
}

impl Play for OneNode {
    /// The client in this column asks. In the middle, the node crashes.
    type Move = NodeId;
    type Key = Self;

    fn key(&self) -> Self {
        self.clone()
    }

    fn moves(&self) -> Vec<NodeId> {
        let is_possible = |column: &NodeId| if self.is_down { *column != N2 } else { !self.answered.contains(column) };
        [N1, N3, N2].into_iter().filter(|column| !self.is_unanswered && is_possible(column)).collect()
    }

    fn make(&mut self, column: NodeId, words: &Words) -> Step {
        let (node, value) = (N1, Colour::of(column));
        let (button, story, shapes) = if column == N2 {
            self.is_down = true;
            let crash = boxed(around(x(N2), 12, 76, 32), "bad", &[say!(words, "label-crashes")]);
            (say!(words, "move-crash", node), say!(words, "only-node-is-down", node), crash)
        } else {
            let button = say!(words, "move-suggest", value);
            let question = arrow(column, N2, OUT, colour(value.name()), &say!(words, "label-suggestion", value));
            let (story, answer) = if self.is_down {
                self.is_unanswered = true;
                (say!(words, "no-answer"), label(gap(column, N2), BACK, "bad", &say!(words, "label-no-answer")))
            } else {
                let value = *self.value.get_or_insert(value);
                self.answered.push(column);
                let answer = arrow(N2, column, BACK, &format!("back {}", colour(value.name())), &value.spoken(words));
                (say!(words, "answers", node, value), answer)
            };
            (button, story, html! { (question) (answer) })
        };
        let band = Shapes { svg: html! { (time_lines(BAND)) (shapes) }.into_string(), height: BAND };
        Step { button, story, band, target: column.to_string() }
    }

    fn verdict(&self, words: &Words) -> Verdict {
        if self.is_unanswered { Verdict::Won(say!(words, "broken")) } else { Verdict::Open }
    }

    fn present(&self, words: &Words) -> Shapes {
        let row = |value: Colour| (format!("learned {}", colour(value.name())), say!(words, "label-gives", value));
        let top = CARDS + NAME + ROW + 12;
        let present = html! {
            (time_lines(CARDS))
            (clients(CARDS, words))
            (card(N2, "n1", NAME + ROW + 2, (!self.is_down).then(|| self.value.map(row).into_iter().collect()), words))
            (servers([N1, N3].map(|column| self.value == Some(Colour::of(column))), top, words))
            @if self.is_unanswered { (harm("label-no-service", top + 15, words)) }
        };
        Shapes { svg: present.into_string(), height: top + 58 }
    }

    fn about(&self, words: &Words) -> String {
        let node = N1;
        match self.value {
            _ if self.is_down => say!(words, "about-down", node),
            Some(value) => say!(words, "answers", node, value),
            None => say!(words, "about-no-answer", node),
        }
    }
}

/// The title picture: two machines disagree, the message between them is lost, and the third machine has crashed.
pub(super) fn opening(words: &Words) -> Shapes {
    let machine = |x: i32, y: i32, class: &str| {
        html! {
            @for y in [y, y + 20, y + 40] {
                (rectangle(around(x, y, 72, 17), class))
                path class="link" d={ "M" (x - 27) " " (y + 8) "h4m4 0h4m18 0h24" } {}
            }
        }
    };
    let middle = WIDTH / 2;
    let shapes = html! {
        @for column in [N1, N3] {
            @let (x, value) = (x(column), Colour::of(column));
            path class={ "box " (colour(value.name())) } d={ "M" (x - 40) " 10h80q8 0 8 8v24q0 8 -8 8h-32l-8 10l-8 -10h-32q-8 0 -8 -8v-24q0 -8 8 -8z" } {}
            (label(x, 36, &format!("loud {}", colour(value.name())), &say!(words, "label-claim", value)))
            (machine(x, 68, "node"))
        }
        (label(middle, 56, "huge", "?"))
        g class="arrow first" {
            path class="waiting" d={ "M" (x(N1) + 40) " 96H" (middle - 14) } {}
            path class="envelope" d={ "M" (middle - 14) " 87h28v18h-28zl14 11l14 -11" } {}
            path class="lost-tip" d={ "M" (middle + 22) " 90l12 12m0 -12l-12 12" } {}
        }
        (label(middle, 122, "bad", &say!(words, "label-lost")))
        (machine(middle, 146, "node down"))
        (label(middle, 220, "bad", &say!(words, "label-crashed")))
    };
    Shapes { svg: shapes.into_string(), height: 232 }
}

/// The problem, before there is a node: two clients, and two servers that both wait, or that both act as the primary.
pub(super) fn problem(are_primary: bool, words: &Words) -> Shapes {
    let shapes = html! {
        (clients(0, words))
        @if are_primary {
            @for column in [N1, N3] {
                g class={ "arrow " (colour(Colour::of(column).name())) } { path d={ "M" (x(column)) " 42v34l-4 -6m4 6l4 -6" } {} }
            }
            (harm("label-two-primaries", 112, words))
        } @else {
            (label(WIDTH / 2, 84, "huge", "?"))
        }
        (servers([are_primary; 2], 80, words))
    };
    Shapes { svg: shapes.into_string(), height: 140 }
}

fn clients(y: i32, words: &Words) -> maud::Markup {
    html! {
        @for column in [N1, N3] {
            @let value = Colour::of(column);
            g data-target=(column) {
                (label(x(column), y + 17, "name", &say!(words, "label-a-client")))
                (label(x(column), y + 34, "note", &say!(words, "label-wants", value)))
            }
        }
    }
}

fn harm(key: &str, y: i32, words: &Words) -> maud::Markup {
    label(WIDTH / 2, y, "bad strong", &format!("{HARM} {}", say!(words, key)))
}
