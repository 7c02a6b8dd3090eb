//! A canvas that is filled from top to bottom. All texts on it are escaped.

use maud::{Markup, html};

use crate::text::{BOLD, wrap};

/// The content that was drawn so far. All lengths are in pixels.
pub(crate) struct Canvas {
    pub(crate) width: f64,
    /// The height of the content. The next element begins here.
    pub(crate) height: f64,
    pub(crate) elements: Vec<Markup>,
}

/// The part of a text that is at the given position.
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

    /// Whether the canvas is as wide as a page, and not as narrow as a phone.
    pub(crate) fn is_wide(&self) -> bool {
        self.width > 500.0
    }

    pub(crate) fn line(&mut self, class: &str, (x1, y1): (f64, f64), (x2, y2): (f64, f64)) {
        self.path(class, &format!("M{} {}L{} {}", pixel(x1), pixel(y1), pixel(x2), pixel(y2)), "");
    }

    /// Draws a path. `tooltip` is the text that appears when the pointer is on it. If it is empty, there is none.
    pub(crate) fn path(&mut self, class: &str, path: &str, tooltip: &str) {
        self.elements.push(html! { path class=(class) d=(path) { @if !tooltip.is_empty() { title { (tooltip) } } } });
    }

    /// Draws a path with an outline in the colour of the background, so that it is visible on any colour.
    pub(crate) fn seamed(&mut self, class: &str, path: &str) {
        self.path("seam", path, "");
        self.path(class, path, "");
    }

    pub(crate) fn rectangle(&mut self, class: &str, (x, y): (f64, f64), (width, height): (f64, f64), tooltip: &str) {
        self.elements.push(html! {
            rect class=(class) x=(pixel(x)) y=(pixel(y)) width=(pixel(width)) height=(pixel(height)) {
                @if !tooltip.is_empty() { title { (tooltip) } }
            }
        });
    }

    pub(crate) fn text(&mut self, class: &str, (x, y): (f64, f64), anchor: Anchor, text: &str) {
        let anchor = match anchor {
            Anchor::Start => "start",
            Anchor::Middle => "middle",
            Anchor::End => "end",
        };
        self.elements.push(html! { text class=(class) x=(pixel(x)) y=(pixel(y)) text-anchor=(anchor) { (text) } });
    }

    /// Writes lines of small text below each other, beginning at this position.
    pub(crate) fn small_lines(&mut self, class: &str, (x, y): (f64, f64), anchor: Anchor, lines: &[String]) {
        for (line, text) in lines.iter().enumerate() {
            self.text(class, (x, y + line as f64 * SMALL * LEADING), anchor, text);
        }
    }

    /// Writes text below the existing content, from the left edge and in as many lines as necessary.
    pub(crate) fn paragraph(&mut self, class: &str, size: f64, text: &str) {
        self.lines(class, size, text, (0.0, Anchor::Start), self.width);
    }

    /// Writes text below the existing content, at this horizontal position and in lines that are not longer than
    /// `room`. Breaks lines as if all text were bold, because some of it is.
    pub(crate) fn lines(&mut self, class: &str, size: f64, text: &str, (x, anchor): (f64, Anchor), room: f64) {
        for line in wrap(text, size, room / BOLD) {
            self.height += size * LEADING;
            self.text(class, (x, self.height - size * 0.35), anchor, &line);
        }
    }
}

/// Formats a length with one digit after the point. A tenth of a pixel is not visible, and all machines round to it in
/// the same way.
pub(crate) fn pixel(length: f64) -> String {
    let text = format!("{length:.1}");
    let text = text.strip_suffix(".0").unwrap_or(&text);
    if text == "-0" { "0".to_owned() } else { text.to_owned() }
}

/// The text in a drawing without values.
pub(crate) const NOTHING: &str = "No value to show";

/// The size of the text beside an axis and in a legend.
pub(crate) const SMALL: f64 = 12.0;

/// The distance between two lines of text, as a multiple of the text size.
pub(crate) const LEADING: f64 = 1.35;
