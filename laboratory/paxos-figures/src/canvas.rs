//! The SVG canvas on which a figure is drawn. It records where each shape is, so that it can reject a figure whose
//! labels are cut off, overlap or are crossed by a line.
//!
//! All sizes are in pixels. A `class` is a list of CSS classes from `figure.css`, and `*x*` in a label is bold.

use maud::{Html, html};
use paxos_plot::text::{self, BOLD_FACTOR};

use crate::{
    phrase::quote_letters,
    run::{Event, EventKind},
};

/// The width of every figure. Scaled down to a small phone's 330-pixel column, the text is still 11 pixels high.
pub(crate) const WIDTH: i32 = 360;
pub(crate) const MARGIN: i32 = 8;
pub(crate) const LINE_HEIGHT: i32 = 14;
/// The space between two boxes, which leaves room for the frame around a highlighted box.
pub(crate) const GAP: i32 = 6;
/// The symbol shown next to a failure. The variation selector requests a glyph in the text's colour instead of an
/// emoji.
pub(crate) const WARNING_SIGN: &str = "⚠\u{fe0e}";
/// The stages that a value goes through, as pairs of a CSS class and a word for the legend. A box has this class in
/// addition to `box` and its colour. A vote is tinted, a chosen value also has a thick border, and a learned value is
/// filled, as on the `paxos play` page.
pub(crate) const VALUE_STAGES: [(&str, &str); 3] = [("", "voted"), ("chosen", "chosen"), ("learned", "learned")];
/// The width of a sample box in the legend or caption.
const SWATCH_WIDTH: i32 = 15;
/// The horizontal space that a sample box takes up before its text.
pub(crate) const SWATCH_INDENT: i32 = 22;
const MAX_HEIGHT: i32 = 500;
const FONT_SIZE: f64 = 12.0;
/// The distance from the top of a line of text to its baseline.
const BASELINE_OFFSET: i32 = 11;
/// The space between the highlighted step and its frame.
const HIGHLIGHT_PADDING: i32 = 3;

/// A figure under construction. It grows downwards as panels are added.
#[derive(Default)]
pub(crate) struct Canvas {
    /// The y coordinate at which the last panel ends.
    pub(crate) bottom: i32,
    /// The SVG elements, from back to front.
    shapes: Vec<Html>,
    /// The area and text of each line of text.
    labels: Vec<(Area, String)>,
    /// The area and class of each box.
    boxes: Vec<(Area, String)>,
    /// The end points of each line, including the edges of rectangles.
    segments: Vec<(Point, Point)>,
    /// The areas that make up the highlighted step.
    marked_areas: Vec<Area>,
}

/// A position as `(x, y)`, with the origin at the top left.
pub(crate) type Point = (i32, i32);

/// A rectangle, given by its top left corner and its size.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Area {
    pub(crate) x: i32,
    pub(crate) y: i32,
    pub(crate) width: i32,
    pub(crate) height: i32,
}

impl Area {
    const fn expanded(self, margin: i32) -> Self {
        Self {
            x: self.x - margin,
            y: self.y - margin,
            width: self.width + 2 * margin,
            height: self.height + 2 * margin,
        }
    }

    /// Whether the point is strictly inside this area.
    const fn contains(self, (x, y): Point) -> bool {
        self.x < x && x < self.x + self.width && self.y < y && y < self.y + self.height
    }

    /// Returns the smallest area that covers both areas.
    pub(crate) fn union(self, other: Self) -> Self {
        let x = self.x.min(other.x);
        let y = self.y.min(other.y);
        let right = (self.x + self.width).max(other.x + other.width);
        let bottom = (self.y + self.height).max(other.y + other.height);
        Self { x, y, width: right - x, height: bottom - y }
    }

    const fn overlaps(self, other: Self) -> bool {
        let overlaps_horizontally = self.x < other.x + other.width && other.x < self.x + self.width;
        let overlaps_vertically = self.y < other.y + other.height && other.y < self.y + self.height;
        overlaps_horizontally && overlaps_vertically
    }
}

/// Returns the area of the sample box for a line of text that starts at `(x, y)`.
pub(crate) const fn swatch_area(x: i32, y: i32) -> Area {
    Area { x: x + 1, y: y + 2, width: SWATCH_WIDTH, height: LINE_HEIGHT - 3 }
}

/// Estimates the width of the longest line.
pub(crate) fn text_width(lines: &[impl AsRef<str>]) -> i32 {
    // Splitting a line at `*` leaves the bold spans at the odd indices.
    let span_width = |(index, span): (usize, &str)| {
        text::width(span, if index % 2 == 1 { FONT_SIZE * BOLD_FACTOR } else { FONT_SIZE })
    };
    let line_width = |line: &str| {
        // The variation selector is invisible, and a quotation mark counts as an ordinary letter.
        let measured_text = line.replace('\u{fe0e}', "").replace(['“', '”'], "x");
        measured_text.split('*').enumerate().map(span_width).sum::<f64>().ceil() as i32
    };

    lines.iter().map(|line| line_width(line.as_ref())).max().unwrap_or(0)
}

pub(crate) fn text_height(lines: &[impl AsRef<str>]) -> i32 {
    lines.len() as i32 * LINE_HEIGHT
}

/// Breaks `text` into lines of at most `max_width`, and puts one-letter values in quotation marks.
pub(crate) fn wrap(text: &str, max_width: i32) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in quote_letters(text).split_whitespace() {
        match lines.last_mut() {
            Some(line) if text_width(&[format!("{line} {word}")]) <= max_width => *line = format!("{line} {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Returns the CSS class that gives a value its colour, which is the same in all figures.
pub(crate) fn colour_class(value: &str) -> &'static str {
    match value {
        "blue" | "a" | "x" | "A1:x" => "first",
        "green" | "b" | "y" => "second",
        "no-op" | "new voters" => "plain",
        _ => "third",
    }
}

/// Returns the CSS classes for an event's box. A vote looks the same whether or not its value is chosen, because that
/// may depend on a later vote.
pub(crate) fn box_class(event: &Event) -> String {
    let class = match &event.kind {
        EventKind::Vote { value, .. } => colour_class(value).to_owned(),
        EventKind::Chosen { chosen, .. } => format!("{} chosen", colour_class(&chosen.value)),
        EventKind::Learned { value } => format!("{} learned", colour_class(value)),
        _ => "open".to_owned(),
    };
    class + if event.is_lost_in_crash { " forgotten" } else { "" }
}

impl Canvas {
    /// Draws lines of text centred in `area`, and returns the area that the text covers.
    pub(crate) fn draw_label(&mut self, area: Area, class: &str, lines: &[impl AsRef<str>]) -> Area {
        let centre = area.x + area.width / 2;
        let top = area.y + (area.height - text_height(lines)) / 2;

        let line_tops = (top..).step_by(LINE_HEIGHT as usize);
        for (line, y) in lines.iter().map(AsRef::as_ref).zip(line_tops) {
            let line_width = text_width(&[line]);
            let line_area = Area { x: centre - line_width / 2, y, width: line_width, height: LINE_HEIGHT };
            self.draw_text(line_area, centre, &format!("middle {class}"), line);
        }

        let width = text_width(lines);
        Area { x: centre - width / 2, y: top, width, height: text_height(lines) }
    }

    /// Draws left-aligned, wrapped text, and returns the y coordinate below its last line.
    pub(crate) fn draw_paragraph(&mut self, x: i32, mut y: i32, max_width: i32, class: &str, text: &str) -> i32 {
        // A title is bold, so fewer letters fit on each line.
        let is_title = class == "title";
        let wrap_width = if is_title { (f64::from(max_width) / BOLD_FACTOR) as i32 } else { max_width };

        for line in wrap(text, wrap_width) {
            let line = if is_title { format!("*{line}*") } else { line };
            self.draw_text(Area { x, y, width: text_width(&[&line]), height: LINE_HEIGHT }, x, class, &line);
            y += LINE_HEIGHT + 1;
        }
        y
    }

    /// Draws one line of text that covers `area`. It is centred on `anchor_x` if its class includes `middle`, and
    /// otherwise starts there.
    fn draw_text(&mut self, area: Area, anchor_x: i32, class: &str, line: &str) {
        let baseline = area.y + BASELINE_OFFSET;
        self.shapes.push(html! {
            text class=(class.trim()) x=(anchor_x) y=(baseline) {
                @for (index, span) in line.split('*').enumerate() {
                    @if index % 2 == 1 { tspan { (span) } } @else { (span) }
                }
            }
        });
        self.labels.push((area, line.to_owned()));
    }

    /// Draws a box with centred text.
    pub(crate) fn draw_box(&mut self, area: Area, class: &str, lines: &[impl AsRef<str>]) {
        let needs_background = !["open", "empty", "chosen"].iter().any(|kind| class.contains(kind));
        if needs_background {
            // An opaque background keeps the highlight from changing the colour of a tinted box. A chosen value doesn't
            // get one, because its thick border shows its colour anyway and would hide any highlight around the box.
            self.draw_rectangle(area, "under");
        }

        self.draw_rectangle(area, &format!("box {class}"));
        self.draw_label(area, if class.contains("learned") { "inverse" } else { "" }, lines);
        self.boxes.push((area, class.to_owned()));
    }

    fn draw_rectangle(&mut self, Area { x, y, width, height }: Area, class: &str) {
        self.shapes.push(html! { rect class=(class.trim()) x=(x) y=(y) width=(width) height=(height) rx="3" {} });
        let corners = [(x, y), (x + width, y), (x + width, y + height), (x, y + height), (x, y)];
        self.segments.extend(corners.windows(2).map(|edge| (edge[0], edge[1])));
    }

    pub(crate) fn draw_line(&mut self, class: &str, from: Point, to: Point) {
        let (x1, y1) = from;
        let (x2, y2) = to;
        self.shapes.push(html! { line class=(class) x1=(x1) y1=(y1) x2=(x2) y2=(y2) {} });
        self.segments.push((from, to));
    }

    /// Draws a node's timeline, with a gap at each label and box.
    pub(crate) fn draw_timeline(&mut self, from: Point, to: Point) {
        let old_len = self.shapes.len();
        self.draw_line_behind("time", from, to);

        // Move the timeline to the back, behind the arrows and the highlight.
        let segment_count = self.shapes.len() - old_len;
        self.shapes.rotate_right(segment_count);
    }

    /// Draws a line that appears to pass behind the existing labels and boxes, by leaving gaps for them.
    pub(crate) fn draw_line_behind(&mut self, class: &str, from: Point, to: Point) {
        let label_areas = self.labels.iter().map(|(area, _)| area.expanded(3));
        let box_areas = self.boxes.iter().map(|(area, _)| area.expanded(1));
        let obstacles: Vec<Area> = label_areas.chain(box_areas).collect();
        let is_hidden = |point: &Point| obstacles.iter().any(|area| area.contains(*point));

        // Draw each visible stretch of the line, unless it is only one or two pixels long.
        for part in pixels_on_line(from, to).split(is_hidden).filter(|part| part.len() > 2) {
            self.draw_line(class, part[0], part[part.len() - 1]);
        }
    }

    /// Adds an area to the highlighted step. [`Self::finish`] draws one frame around all these areas.
    pub(crate) fn mark(&mut self, area: Area) {
        self.marked_areas.push(area);
    }

    /// Draws a highlighted frame behind all other shapes. It draws attention to a step, and doesn't imply an error.
    pub(crate) fn draw_highlight(&mut self, area: Area) {
        self.draw_rectangle(area, "mark");
        self.shapes.rotate_right(1);
    }

    /// Draws the legend: a sample box for each of `stages` (a subset of [`VALUE_STAGES`]), one for records lost in a
    /// crash if the figure has any, and finally `note`.
    pub(crate) fn draw_legend(&mut self, stages: &[(&str, &str)], note: Option<&str>) {
        let has_lost_records = self.boxes.iter().any(|(_, class)| class.contains("forgotten"));
        let crash_entry = has_lost_records.then_some(("open forgotten", "not on disk, lost in the crash"));
        let samples = stages.iter().copied().chain(crash_entry).map(|(class, text)| (Some(class), text));

        let mut x = MARGIN;
        let y = self.bottom + GAP;
        for (class, text) in samples.chain(note.map(|text| (None, text))) {
            if let Some(class) = class {
                self.draw_rectangle(swatch_area(x, y), &format!("box {class}"));
                x += SWATCH_INDENT;
            }
            self.bottom = self.draw_paragraph(x, y, WIDTH, "note", text);
            x += text_width(&[text]) + 4 * GAP;
        }
    }

    /// Highlights the marked step, checks that the figure is legible, and returns it as an SVG document.
    pub(crate) fn finish(mut self, title: &str, caption: &str) -> Result<String, String> {
        let height = self.bottom + MARGIN;
        let marked_area = self.marked_areas.iter().copied().reduce(Area::union);
        let marked_area =
            marked_area.ok_or("the figure marks no step: use `mark` to highlight one of the events that it shows")?;
        self.draw_highlight(marked_area.expanded(HIGHLIGHT_PADDING));
        self.check_legibility(height, marked_area)?;

        let svg = html! {
            svg xmlns="http://www.w3.org/2000/svg" width=(WIDTH) height=(height)
                viewBox={ "0 0 " (WIDTH) " " (height) } role="img" {
                "\n" title { (title) } desc { (caption.replace('*', "")) }
                "\n" style { "\n" (Html::from_already_escaped_const(include_str!("figure.css"))) }
                "\n" rect class="paper" x="0.5" y="0.5" width=(WIDTH - 1) height=(height - 1) rx="4" {}
                @for shape in self.shapes { "\n" (shape) }
                "\n"
            }
        };
        Ok(svg.into_string() + "\n")
    }

    /// Fails if the figure is too large, the highlight touches an unmarked box, or a label can't be read.
    fn check_legibility(&self, height: i32, marked_area: Area) -> Result<(), String> {
        if height > MAX_HEIGHT {
            return Err(format!("the figure is {height} pixels high, but the limit is {MAX_HEIGHT}"));
        }

        let bounds = Area { x: 0, y: 0, width: WIDTH, height };
        let line_pixels: Vec<Point> = self.segments.iter().flat_map(|(from, to)| pixels_on_line(*from, *to)).collect();
        if !line_pixels.iter().all(|point| bounds.contains(*point)) {
            return Err("the figure is too wide: show fewer events".to_owned());
        }

        let frame_area = marked_area.expanded(HIGHLIGHT_PADDING + 1);
        if self.boxes.iter().any(|(area, _)| area.overlaps(frame_area) && !area.overlaps(marked_area)) {
            return Err("the frame around the marked step touches another box".to_owned());
        }

        for (index, (area, text)) in self.labels.iter().enumerate() {
            let is_cut_off = !bounds.contains((area.x, area.y)) || !bounds.contains((area.x + area.width, area.y));
            let problem = if is_cut_off {
                "is cut off"
            } else if self.labels[..index].iter().any(|(other, _)| other.overlaps(*area)) {
                "overlaps another one"
            } else if line_pixels.iter().any(|point| area.contains(*point)) {
                "is crossed by a line"
            } else {
                continue;
            };
            return Err(format!("the label {text:?} {problem}"));
        }
        Ok(())
    }
}

fn pixels_on_line((x1, y1): Point, (x2, y2): Point) -> Vec<Point> {
    let dx = x2 - x1;
    let dy = y2 - y1;
    let steps = dx.abs().max(dy.abs()).max(1);
    (0..=steps).map(|step| (x1 + dx * step / steps, y1 + dy * step / steps)).collect()
}
