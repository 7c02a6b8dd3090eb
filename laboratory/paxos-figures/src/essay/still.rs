//! Renders a run as a static picture, for the book and for viewers that don't run JavaScript.

use maud::{Html, html};

use super::{picture::STYLE, tree::Run};
use crate::canvas::WIDTH;

/// Returns an SVG document that shows all the moves of `run`, followed by its final state.
pub(super) fn render_svg(caption: &str, run: &Run) -> String {
    let steps = run.steps();
    let final_state = run.final_state();
    let drawings = steps.iter().map(|(step, _)| &step.band).chain([&final_state.drawing]);

    // Stack the slices for the moves above the final state, and highlight the decisive move.
    let mut groups = Vec::new();
    let mut height = PADDING;
    for (move_number, drawing) in (1..).zip(drawings) {
        groups.push(html! {
            "\n" g transform={ "translate(0 " (height) ")" } {
                @if run.decisive_move == Some(move_number) {
                    rect class="decisive" x="1" width=(WIDTH - 2) height=(drawing.height) {}
                }
                (Html::from_already_escaped(drawing.svg.clone()))
            }
        });
        height += drawing.height;
    }
    height += PADDING;

    let document = html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(WIDTH) height=(height)
            viewBox={ "0 0 " (WIDTH) " " (height) } role="img" {
            "\n" title { (caption) } desc { (final_state.description) }
            "\n" style { "\n" (Html::from_already_escaped_const(STYLE)) }
            "\n" rect class="paper" x="0.5" y="0.5" width=(WIDTH - 1) height=(height - 1) rx="4" {}
            @for group in groups { (group) }
            "\n"
        }
    };
    document.into_string() + "\n"
}

/// The space above and below the picture, in pixels.
const PADDING: i32 = 6;
