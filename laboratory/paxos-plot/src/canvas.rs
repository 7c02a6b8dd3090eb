//! The canvas on which charts are drawn: a list of SVG elements that grows from top to bottom.
//!
//! Each element takes a CSS `class` from `plot.css`, which sets its appearance. All text is escaped.

use maud::{Html, html};

use crate::text::{BOLD_FACTOR, wrap};

/// The elements drawn so far. All lengths are in pixels, and `y` increases downwards.
pub(crate) struct Canvas {
    pub(crate) width: f64,
    /// The height of the content so far, which is where the next element starts.
    pub(crate) height: f64,
    pub(crate) elements: Vec<Html>,
}

/// Which part of a text is placed at the given position, as in SVG's `text-anchor`.
#[derive(Clone, Copy)]
pub(crate) enum Anchor {
    Start,
    Middle,
    End,
}

impl Canvas {
    pub(crate) fn new(width: f64) -> Self {
        Self { width, height: 0.0, elements: Vec::new() }
    }

    /// Returns whether the canvas is meant for a full page and not for a phone.
    pub(crate) fn is_wide(&self) -> bool {
        self.width > MAX_PHONE_WIDTH
    }

    pub(crate) fn line(&mut self, class: &str, (x1, y1): (f64, f64), (x2, y2): (f64, f64)) {
        self.path(class, &format!("M{} {}L{} {}", format_px(x1), format_px(y1), format_px(x2), format_px(y2)), "");
    }

    /// Draws an SVG path. An empty `tooltip` means that it has none.
    pub(crate) fn path(&mut self, class: &str, path: &str, tooltip: &str) {
        self.elements.push(html! { path class=(class) d=(path) { @if !tooltip.is_empty() { title { (tooltip) } } } });
    }

    /// Draws a path with an outline in the background colour, so that it is visible on top of any other colour.
    pub(crate) fn outlined_path(&mut self, class: &str, path: &str) {
        self.path("seam", path, "");
        self.path(class, path, "");
    }

    pub(crate) fn rectangle(&mut self, class: &str, (x, y): (f64, f64), (width, height): (f64, f64), tooltip: &str) {
        self.elements.push(html! {
            rect class=(class) x=(format_px(x)) y=(format_px(y)) width=(format_px(width)) height=(format_px(height)) {
                @if !tooltip.is_empty() { title { (tooltip) } }
            }
        });
    }

    /// Writes one line of text with its baseline at `y`.
    pub(crate) fn text(&mut self, class: &str, (x, y): (f64, f64), anchor: Anchor, text: &str) {
        let anchor = match anchor {
            Anchor::Start => "start",
            Anchor::Middle => "middle",
            Anchor::End => "end",
        };

        let element = html! { text class=(class) x=(format_px(x)) y=(format_px(y)) text-anchor=(anchor) { (text) } };
        self.elements.push(element);
    }

    /// Writes several lines of small text, with the first baseline at `y`.
    pub(crate) fn small_text_lines(&mut self, class: &str, (x, y): (f64, f64), anchor: Anchor, lines: &[String]) {
        for (index, line) in lines.iter().enumerate() {
            self.text(class, (x, y + index as f64 * SMALL_FONT * LINE_SPACING), anchor, line);
        }
    }

    /// Appends left-aligned text below the existing content, wrapping it to the width of the canvas.
    pub(crate) fn paragraph(&mut self, class: &str, font_size: f64, text: &str) {
        self.wrapped_text(class, font_size, text, (0.0, Anchor::Start), self.width);
    }

    /// Appends text below the existing content, anchored at `x` and wrapped to `max_width`. Some classes are bold, so
    /// all text except notes is wrapped as if it were bold.
    pub(crate) fn wrapped_text(
        &mut self,
        class: &str,
        font_size: f64,
        text: &str,
        (x, anchor): (f64, Anchor),
        max_width: f64,
    ) {
        let max_width = if class == "note" { max_width } else { max_width / BOLD_FACTOR };
        for line in wrap(text, font_size, max_width) {
            self.height += font_size * LINE_SPACING;
            self.text(class, (x, self.height - font_size * BASELINE_OFFSET), anchor, &line);
        }
    }
}

/// Formats a length in pixels with at most one decimal place. A tenth of a pixel is invisible, and rounding to it gives
/// the same result on every machine.
pub(crate) fn format_px(length: f64) -> String {
    let text = format!("{length:.1}");
    let text = text.strip_suffix(".0").unwrap_or(&text);
    if text == "-0" { "0".to_owned() } else { text.to_owned() }
}

const MAX_PHONE_WIDTH: f64 = 500.0;

/// The text shown in a chart that has no values.
pub(crate) const NO_DATA_MESSAGE: &str = "No value to show";

/// The font size of axis labels, legends and other text inside a chart.
pub(crate) const SMALL_FONT: f64 = 12.0;

/// The height of a line of text, as a multiple of the font size.
pub(crate) const LINE_SPACING: f64 = 1.35;

/// The offset for placing a baseline, as a multiple of the font size. A baseline lies this far above the bottom of its
/// line, or this far below a point on which the text should look centred.
pub(crate) const BASELINE_OFFSET: f64 = 0.35;
