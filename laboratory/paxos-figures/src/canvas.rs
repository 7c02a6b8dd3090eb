//! Collects the shapes of a figure, and checks that all its labels can be read. In a label, `*x*` is bold.

use maud::{Markup, PreEscaped, html};
use paxos_plot::text::{self, BOLD};

use crate::{
    phrase::quoted,
    run::{Event, Kind},
};

/// With this width, the text still has 11 pixels in a column of 330 pixels, which a small phone has.
pub(crate) const WIDTH: i32 = 360;
pub(crate) const MARGIN: i32 = 8;
/// The height of a line of text.
pub(crate) const LINE: i32 = 14;
/// The distance between two boxes. The frame of the marked box needs it.
pub(crate) const GAP: i32 = 6;
/// The sign of harm. The second character asks for a glyph in the colour of the text.
pub(crate) const HARM: &str = "⚠\u{fe0e}";
/// The stages of a value: the class that a box has besides `box` and its colour, and the word of the legend. A vote is
/// tinted, a chosen value also has a thick border, and a learned value is filled. The page of `paxos play` does the
/// same.
pub(crate) const STAGES: [(&str, &str); 3] = [("", "voted"), ("chosen", "chosen"), ("learned", "learned")];
const HIGHEST: i32 = 500;
const FONT: f64 = 12.0;

/// A figure that grows downwards.
#[derive(Default)]
pub(crate) struct Canvas {
    /// The end of the last panel.
    pub(crate) bottom: i32,
    shapes: Vec<Markup>,
    labels: Vec<(Area, String)>,
    boxes: Vec<(Area, String)>,
    lines: Vec<(Point, Point)>,
    /// The parts of the decisive step.
    marked: Vec<Area>,
}

pub(crate) type Point = (i32, i32);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Area {
    pub(crate) x: i32,
    pub(crate) y: i32,
    pub(crate) width: i32,
    pub(crate) height: i32,
}

impl Area {
    const fn grown(self, by: i32) -> Self {
        Self { x: self.x - by, y: self.y - by, width: self.width + 2 * by, height: self.height + 2 * by }
    }

    const fn contains(self, (x, y): Point) -> bool {
        self.x < x && x < self.x + self.width && self.y < y && y < self.y + self.height
    }

    pub(crate) fn around(self, other: Self) -> Self {
        let (x, y) = (self.x.min(other.x), self.y.min(other.y));
        let width = (self.x + self.width).max(other.x + other.width) - x;
        Self { x, y, width, height: (self.y + self.height).max(other.y + other.height) - y }
    }

    const fn overlaps(self, other: Self) -> bool {
        let across = self.x < other.x + other.width && other.x < self.x + self.width;
        across && self.y < other.y + other.height && other.y < self.y + self.height
    }
}

/// The width of the longest line.
pub(crate) fn width(lines: &[impl AsRef<str>]) -> i32 {
    let part = |(nth, part): (usize, &str)| text::width(part, if nth % 2 == 1 { FONT * BOLD } else { FONT });
    let plain = |line: &str| line.replace('\u{fe0e}', "").replace(['“', '”'], "x");
    let line = |line: &str| plain(line).split('*').enumerate().map(part).sum::<f64>().ceil() as i32;
    lines.iter().map(|it| line(it.as_ref())).max().unwrap_or(0)
}

pub(crate) fn height(lines: &[impl AsRef<str>]) -> i32 {
    lines.len() as i32 * LINE
}

pub(crate) fn wrap(words: &str, room: i32) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in quoted(words).split_whitespace() {
        match lines.last_mut() {
            Some(line) if width(&[format!("{line} {word}")]) <= room => *line = format!("{line} {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

/// The class of a box with this value. A value has the same colour in all figures.
pub(crate) fn colour(value: &str) -> &'static str {
    match value {
        "blue" | "a" | "x" | "A1:x" => "first",
        "green" | "b" | "y" => "second",
        "no-op" | "new voters" => "plain",
        _ => "third",
    }
}

/// The class of the box of an event. A vote looks the same whether it wins or loses, because only a later vote may
/// decide this.
pub(crate) fn look(event: &Event) -> String {
    let look = match &event.kind {
        Kind::Vote { value, .. } => colour(value).to_owned(),
        Kind::Chosen { chosen, .. } => format!("{} chosen", colour(&chosen.value)),
        Kind::Learned { value } => format!("{} learned", colour(value)),
        _ => "open".to_owned(),
    };
    look + if event.is_forgotten { " forgotten" } else { "" }
}

impl Canvas {
    /// Writes lines around the middle of an area, and returns the area that they cover.
    pub(crate) fn label(&mut self, area: Area, class: &str, lines: &[impl AsRef<str>]) -> Area {
        let (x, y) = (area.x + area.width / 2, area.y + (area.height - height(lines)) / 2);
        for (line, y) in lines.iter().map(AsRef::as_ref).zip((y..).step_by(LINE as usize)) {
            let width = width(&[line]);
            self.write(Area { x: x - width / 2, y, width, height: LINE }, x, &format!("middle {class}"), line);
        }
        Area { x: x - width(lines) / 2, y, width: width(lines), height: height(lines) }
    }

    /// Writes words from the left, and returns the end of their last line.
    pub(crate) fn paragraph(&mut self, x: i32, mut y: i32, room: i32, class: &str, words: &str) -> i32 {
        let is_title = class == "title";
        for line in wrap(words, if is_title { (f64::from(room) / BOLD) as i32 } else { room }) {
            let line = if is_title { format!("*{line}*") } else { line };
            self.write(Area { x, y, width: width(&[&line]), height: LINE }, x, class, &line);
            y += LINE + 1;
        }
        y
    }

    fn write(&mut self, area: Area, x: i32, class: &str, line: &str) {
        self.shapes.push(html! {
            text class=(class.trim()) x=(x) y=(area.y + 11) {
                @for (nth, part) in line.split('*').enumerate() { @if nth % 2 == 1 { tspan { (part) } } @else { (part) } }
            }
        });
        self.labels.push((area, line.to_owned()));
    }

    pub(crate) fn boxed(&mut self, area: Area, class: &str, lines: &[impl AsRef<str>]) {
        if !["open", "empty", "chosen"].iter().any(|kind| class.contains(kind)) {
            // The highlight of the mark must not change the colour of a value. A thick border keeps this colour, and
            // would hide the highlight around it.
            self.rectangle(area, "under");
        }
        self.rectangle(area, &format!("box {class}"));
        self.label(area, if class.contains("learned") { "inverse" } else { "" }, lines);
        self.boxes.push((area, class.to_owned()));
    }

    fn rectangle(&mut self, Area { x, y, width, height }: Area, class: &str) {
        self.shapes.push(html! { rect class=(class.trim()) x=(x) y=(y) width=(width) height=(height) rx="3" {} });
        let corners = [(x, y), (x + width, y), (x + width, y + height), (x, y + height), (x, y)];
        self.lines.extend(corners.windows(2).map(|side| (side[0], side[1])));
    }

    pub(crate) fn line(&mut self, class: &str, from: Point, to: Point) {
        self.shapes.push(html! { line class=(class) x1=(from.0) y1=(from.1) x2=(to.0) y2=(to.1) {} });
        self.lines.push((from, to));
    }

    /// The time line of a node. It has a gap at each label and each box.
    pub(crate) fn time_line(&mut self, from: Point, to: Point) {
        let shapes = self.shapes.len();
        self.line_behind("time", from, to);
        // The line lies below the arrows and the mark.
        let added = self.shapes.len() - shapes;
        self.shapes.rotate_right(added);
    }

    /// Draws a line that passes behind the labels and boxes that are already there.
    pub(crate) fn line_behind(&mut self, class: &str, from: Point, to: Point) {
        let labels = self.labels.iter().map(|(area, _)| area.grown(3));
        let taken: Vec<Area> = labels.chain(self.boxes.iter().map(|(area, _)| area.grown(1))).collect();
        let is_free = |point: &Point| !taken.iter().any(|area| area.contains(*point));
        for part in points(from, to).split(|point| !is_free(point)).filter(|part| 2 < part.len()) {
            self.line(class, part[0], part[part.len() - 1]);
        }
    }

    /// Adds an area to the decisive step.
    pub(crate) fn mark(&mut self, area: Area) {
        self.marked.push(area);
    }

    /// Draws a highlighted frame behind everything else. It points at a step, and does not say that the step is wrong.
    pub(crate) fn pointer(&mut self, area: Area) {
        self.rectangle(area, "mark");
        self.shapes.rotate_right(1);
    }

    /// Explains what has no words in the figure: `first`, and the kinds of boxes, each with a sample. `stages` are the
    /// entries of [`STAGES`] that need an explanation.
    pub(crate) fn legend(&mut self, stages: &[(&str, &str)], first: Option<&str>) {
        let has_forgotten = self.boxes.iter().any(|(_, class)| class.contains("forgotten"));
        let forgotten = has_forgotten.then_some(("open forgotten", "not on disk, lost in the crash"));
        let samples = stages.iter().copied().chain(forgotten).map(|(class, words)| (Some(class), words));
        let (mut x, y) = (MARGIN, self.bottom + GAP);
        for (class, words) in samples.chain(first.map(|words| (None, words))) {
            if let Some(class) = class {
                self.rectangle(Area { x: x + 1, y: y + 2, width: 15, height: LINE - 3 }, &format!("box {class}"));
                x += 22;
            }
            self.bottom = self.paragraph(x, y, WIDTH, "note", words);
            x += width(&[words]) + 4 * GAP;
        }
    }

    pub(crate) fn finish(mut self, title: &str, caption: &str) -> Result<String, String> {
        let height = self.bottom + MARGIN;
        let step = self.marked.iter().copied().reduce(Area::around);
        let step = step.ok_or("the figure marks no step: use `mark` to highlight one of the events that it shows")?;
        self.pointer(step.grown(3));
        self.check(height, step)?;
        let file = html! {
            svg xmlns="http://www.w3.org/2000/svg" width=(WIDTH) height=(height)
                viewBox={ "0 0 " (WIDTH) " " (height) } role="img" {
                "\n" title { (title) } desc { (caption.replace('*', "")) }
                "\n" style { "\n" (PreEscaped(include_str!("figure.css"))) }
                "\n" rect class="paper" x="0.5" y="0.5" width=(WIDTH - 1) height=(height - 1) rx="4" {}
                @for shape in self.shapes { "\n" (shape) }
                "\n"
            }
        };
        Ok(file.into_string() + "\n")
    }

    fn check(&self, height: i32, step: Area) -> Result<(), String> {
        if HIGHEST < height {
            return Err(format!("the figure is {height} pixels high, but the limit is {HIGHEST}"));
        }
        let paper = Area { x: 0, y: 0, width: WIDTH, height };
        let points: Vec<Point> = self.lines.iter().flat_map(|(from, to)| points(*from, *to)).collect();
        if !points.iter().all(|point| paper.contains(*point)) {
            return Err("the figure is too wide: show fewer events".to_owned());
        }
        if self.boxes.iter().any(|(area, _)| area.overlaps(step.grown(4)) && !area.overlaps(step)) {
            return Err("the frame around the marked step touches another box".to_owned());
        }
        for (nth, (area, words)) in self.labels.iter().enumerate() {
            let problem = if !paper.contains((area.x, area.y)) || !paper.contains((area.x + area.width, area.y)) {
                "is cut off"
            } else if self.labels[..nth].iter().any(|(other, _)| other.overlaps(*area)) {
                "overlaps another one"
            } else if points.iter().any(|point| area.contains(*point)) {
                "is crossed by a line"
            } else {
                continue;
            };
            return Err(format!("the label {words:?} {problem}"));
        }
        Ok(())
    }
}

/// The pixels of a line.
fn points(from: Point, to: Point) -> Vec<Point> {
    let (across, down) = (to.0 - from.0, to.1 - from.1);
    let steps = across.abs().max(down.abs()).max(1);
    (0..=steps).map(|step| (from.0 + across * step / steps, from.1 + down * step / steps)).collect()
}
