//! The essay's first game, in which a single node serves two clients, and the pictures that introduce the problem.
//!
//! The picture's columns are identified by node IDs. Here, the clients occupy the columns `N1` and `N3`, and the only
//! node, which is labelled n1, occupies the middle column `N2`.

use maud::{Html, html};
use paxos_process::NodeId;

use super::{
    cluster::{Colour, N1, N2, N3},
    decision::servers,
    picture::{
        BAND_HEIGHT, CARD_NAME_HEIGHT, CARD_ROW_HEIGHT, CARD_TOP, CardRow, Drawing, REPLY_Y, REQUEST_Y, arrow, card,
        centred_area, column_x, fault_area, gap_x, label, rectangle, text_box, timelines,
    },
    strings::{Localise as _, StringTable, localise},
    tree::{Game, Step, Verdict},
};
use crate::canvas::{WARNING_SIGN, WIDTH, colour_class};

/// A single node that serves two clients. The reader wins by crashing the node and then sending it a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct OneNodeGame {
    /// The first value that a client suggested, which the node returns from then on.
    value: Option<Colour>,
    is_down: bool,
    /// The columns of the clients that have received a response.
    served_clients: Vec<NodeId>,
    has_failed_request: bool,
}

impl OneNodeGame {
    /// Handles a request from the client in `column`, and returns the narration and the drawing of the response.
    fn respond(&mut self, column: NodeId, strings: &StringTable) -> (String, Html) {
        if self.is_down {
            self.has_failed_request = true;
            let note = label(gap_x(column, N2), REPLY_Y, "bad", &localise!(strings, "label-no-answer"));
            return (localise!(strings, "no-answer"), note);
        }

        let value = *self.value.get_or_insert(Colour::requested_by(column));
        self.served_clients.push(column);

        let node = N1;
        let class = format!("back {}", colour_class(value.name()));
        let response = arrow(N2, column, REPLY_Y, &class, &value.localised(strings));
        (localise!(strings, "answers", node, value), response)
    }
}

impl Game for OneNodeGame {
    /// A column of the picture. The client in that column sends a request or, for the middle column, the node crashes.
    type Move = NodeId;
    type Key = Self;

    fn key(&self) -> Self {
        self.clone()
    }

    fn available_moves(&self) -> Vec<NodeId> {
        if self.has_failed_request {
            return Vec::new();
        }

        // Each client is served at most once. After the crash, either client may send another request.
        let is_available = |column: &NodeId| {
            if self.is_down { *column != N2 } else { !self.served_clients.contains(column) }
        };
        [N1, N3, N2].into_iter().filter(is_available).collect()
    }

    fn make_move(&mut self, column: NodeId, strings: &StringTable) -> Step {
        let node = N1;
        let value = Colour::requested_by(column);

        let (button_label, narration, markup) = if column == N2 {
            self.is_down = true;
            let crash = text_box(fault_area(N2), "bad", &[localise!(strings, "label-crashes")]);
            (localise!(strings, "move-crash", node), localise!(strings, "only-node-is-down", node), crash)
        } else {
            let button_label = localise!(strings, "move-suggest", value);
            let request_text = localise!(strings, "label-suggestion", value);
            let request = arrow(column, N2, REQUEST_Y, colour_class(value.name()), &request_text);
            let (narration, response) = self.respond(column, strings);
            (button_label, narration, html! { (request) (response) })
        };

        let band = Drawing { svg: html! { (timelines(BAND_HEIGHT)) (markup) }.into_string(), height: BAND_HEIGHT };
        Step { button_label, narration, band, click_target: column.to_string() }
    }

    fn verdict(&self, strings: &StringTable) -> Verdict {
        if self.has_failed_request { Verdict::Won(localise!(strings, "broken")) } else { Verdict::InProgress }
    }

    fn draw_state(&self, strings: &StringTable) -> Drawing {
        let value_row = |value: Colour| CardRow {
            class: format!("learned {}", colour_class(value.name())),
            text: localise!(strings, "label-gives", value),
        };
        let rows = (!self.is_down).then(|| self.value.map(value_row).into_iter().collect());
        let are_primary = [N1, N3].map(|column| self.value == Some(Colour::requested_by(column)));
        let servers_top = CARD_TOP + CARD_NAME_HEIGHT + CARD_ROW_HEIGHT + 12;

        let markup = html! {
            (timelines(CARD_TOP))
            (clients(CARD_TOP, strings))
            (card(N2, "n1", CARD_NAME_HEIGHT + CARD_ROW_HEIGHT + 2, rows, strings))
            (servers(are_primary, servers_top, strings))
            @if self.has_failed_request { (warning("label-no-service", servers_top + 15, strings)) }
        };
        Drawing { svg: markup.into_string(), height: servers_top + 58 }
    }

    fn describe_state(&self, strings: &StringTable) -> String {
        let node = N1;
        match self.value {
            _ if self.is_down => localise!(strings, "about-down", node),
            Some(value) => localise!(strings, "answers", node, value),
            None => localise!(strings, "about-no-answer", node),
        }
    }
}

/// Draws the title picture: two machines disagree, the message between them is lost, and a third machine has crashed.
pub(super) fn title_picture(strings: &StringTable) -> Drawing {
    // A machine is drawn as a rack of three units.
    let machine = |x: i32, top: i32, class: &str| {
        html! {
            @for y in [top, top + 20, top + 40] {
                (rectangle(centred_area(x, y, 72, 17), class))
                path class="link" d={ "M" (x - 27) " " (y + 8) "h4m4 0h4m18 0h24" } {}
            }
        }
    };

    let middle = WIDTH / 2;
    let markup = html! {
        @for column in [N1, N3] {
            @let centre = column_x(column);
            @let value = Colour::requested_by(column);
            // A speech bubble with the machine's value.
            path class={ "box " (colour_class(value.name())) } d={
                "M" (centre - 40) " 10h80q8 0 8 8v24q0 8 -8 8h-32l-8 10l-8 -10h-32q-8 0 -8 -8v-24q0 -8 8 -8z"
            } {}
            @let claim = localise!(strings, "label-claim", value);
            (label(centre, 36, &format!("loud {}", colour_class(value.name())), &claim))
            (machine(centre, 68, "node"))
        }
        (label(middle, 56, "huge", "?"))
        // The lost message: a dashed line, an envelope and a cross.
        g class="arrow first" {
            path class="waiting" d={ "M" (column_x(N1) + 40) " 96H" (middle - 14) } {}
            path class="envelope" d={ "M" (middle - 14) " 87h28v18h-28zl14 11l14 -11" } {}
            path class="lost-tip" d={ "M" (middle + 22) " 90l12 12m0 -12l-12 12" } {}
        }
        (label(middle, 122, "bad", &localise!(strings, "label-lost")))
        (machine(middle, 146, "node down"))
        (label(middle, 220, "bad", &localise!(strings, "label-crashed")))
    };
    Drawing { svg: markup.into_string(), height: 232 }
}

/// Draws the problem before any node is introduced: two clients and two database servers. Both servers act as the
/// primary if `both_are_primary` is set, and otherwise both wait.
pub(super) fn problem_picture(both_are_primary: bool, strings: &StringTable) -> Drawing {
    let markup = html! {
        (clients(0, strings))
        @if both_are_primary {
            @for column in [N1, N3] {
                g class={ "arrow " (colour_class(Colour::requested_by(column).name())) } {
                    path d={ "M" (column_x(column)) " 42v34l-4 -6m4 6l4 -6" } {}
                }
            }
            (warning("label-two-primaries", 112, strings))
        } @else {
            (label(WIDTH / 2, 84, "huge", "?"))
        }
        (servers([both_are_primary; 2], 80, strings))
    };
    Drawing { svg: markup.into_string(), height: 140 }
}

/// Draws the two clients, each with the value that it wants.
fn clients(y: i32, strings: &StringTable) -> Html {
    html! {
        @for column in [N1, N3] {
            @let value = Colour::requested_by(column);
            g data-target=(column) {
                (label(column_x(column), y + 17, "name", &localise!(strings, "label-a-client")))
                (label(column_x(column), y + 34, "note", &localise!(strings, "label-wants", value)))
            }
        }
    }
}

/// Draws the string for `key` as a centred warning.
fn warning(key: &str, y: i32, strings: &StringTable) -> Html {
    label(WIDTH / 2, y, "bad strong", &format!("{WARNING_SIGN} {}", localise!(strings, key)))
}
