//! Draws a figure as an SVG: alone with all its texts, or for a page that contains these texts.

use maud::{Markup, PreEscaped, html};

use crate::{
    Chart, Figure, bars,
    canvas::{Canvas, pixel},
    curves,
    palette::styles,
};

impl Figure {
    /// Draws the figure as an SVG file, with its title, its notes and the command that creates it. Its colours fit
    /// light and dark screens and print. It needs no special font.
    pub fn svg(&self) -> String {
        let mut canvas = Canvas::new(WIDE);
        canvas.paragraph("title", 18.0, &self.title);
        canvas.paragraph("says", 14.0, &self.says);
        canvas.height += 12.0;
        self.draw(&mut canvas);
        canvas.height += 8.0;
        for note in &self.notes {
            canvas.paragraph("note", 12.0, note);
        }
        if !self.command.is_empty() {
            canvas.paragraph("note", 12.0, &format!("Made by: {}", self.command));
        }
        self.file(canvas)
    }

    /// Draws only the chart, for a paper that has its own caption.
    pub fn bare_svg(&self) -> String {
        self.file(self.bare(WIDE))
    }

    fn bare(&self, width: f64) -> Canvas {
        let mut canvas = Canvas::new(width);
        self.draw(&mut canvas);
        canvas
    }

    fn file(&self, canvas: Canvas) -> String {
        readable(&self.sheet(canvas, 12.0, "plot", html! { style { (PreEscaped(styles())) } }).into_string())
    }

    /// Draws only the chart, for a page that has the styles and the texts. There is one drawing for a wide page and one
    /// for a phone, and the page shows one of them.
    pub(crate) fn inline(&self) -> Markup {
        let sheet = |width, class| self.sheet(self.bare(width), 0.0, class, html! {});
        html! { (sheet(WIDE, "plot wide")) (sheet(NARROW, "plot narrow")) }
    }

    fn draw(&self, canvas: &mut Canvas) {
        let omitted = match &self.chart {
            Chart::Curves(curves) => curves::draw(canvas, curves),
            Chart::Bars(bars) => bars::draw(canvas, bars),
        };
        if omitted > 0 {
            let values = if omitted == 1 { "value is" } else { "values are" };
            let why = "not finite, or not above zero on a log scale";
            canvas.paragraph("note", 12.0, &format!("{omitted} {values} left out: {why}."));
        }
    }

    fn sheet(&self, canvas: Canvas, margin: f64, class: &str, styles: Markup) -> Markup {
        let (width, height) = (canvas.width + 2.0 * margin, canvas.height + 2.0 * margin);
        let seen = format!("{} {} {} {}", pixel(-margin), pixel(-margin), pixel(width), pixel(height));
        html! {
            svg xmlns="http://www.w3.org/2000/svg" class=(class) role="img" aria-label=(self.title)
                width=(pixel(width)) height=(pixel(height)) viewBox=(seen) {
                title { (self.title) }
                desc { (self.says) }
                (styles)
                rect class="paper" x=(pixel(-margin)) y=(pixel(-margin)) width=(pixel(width)) height=(pixel(height)) {}
                @for element in canvas.elements { (element) }
            }
        }
    }
}

/// Removes control characters. XML cannot contain them, not even escaped.
pub(crate) fn readable(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control() || matches!(letter, '\n' | '\t')).collect()
}

/// The width of a drawing on a page.
const WIDE: f64 = 736.0;
/// The width of a drawing on a phone.
const NARROW: f64 = 358.0;
