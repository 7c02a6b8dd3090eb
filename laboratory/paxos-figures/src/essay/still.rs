//! The still pictures of the chapter.

use maud::{PreEscaped, html};

use super::{picture::STYLE, tree::Run};
use crate::canvas::WIDTH;

/// An SVG file with a whole run.
pub(super) fn still(caption: &str, run: &Run) -> String {
    let (steps, end) = (run.steps(), run.end());
    let (mut parts, mut height) = (Vec::new(), PADDING);
    for (number, shapes) in (1..).zip(steps.iter().map(|(step, _)| &step.band).chain([&end.present])) {
        parts.push(html! {
            "\n" g transform={ "translate(0 " (height) ")" } {
                @if run.decisive == Some(number) { rect class="decisive" x="1" width=(WIDTH - 2) height=(shapes.height) {} }
                (PreEscaped(&shapes.svg))
            }
        });
        height += shapes.height;
    }
    height += PADDING;
    let file = html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(WIDTH) height=(height) viewBox={ "0 0 " (WIDTH) " " (height) } role="img" {
            "\n" title { (caption) } desc { (end.about) }
            "\n" style { "\n" (PreEscaped(STYLE)) }
            "\n" rect class="paper" x="0.5" y="0.5" width=(WIDTH - 1) height=(height - 1) rx="4" {}
            @for part in parts { (part) }
            "\n"
        }
    };
    file.into_string() + "\n"
}

const PADDING: i32 = 6;
