//! The labels in a chart: the texts of events above the plot, and the names of curves beside the curves. Labels do not
//! cover each other, and names do not cover a curve.

use crate::{
    Curve, Line,
    canvas::{Anchor, Canvas, LEADING, SMALL},
    frame::Frame,
    legend::hue,
    text::{BOLD, width, wrap},
};

/// The text of an event, and the area that it needs.
struct Flag {
    /// The horizontal position of the event.
    x: f64,
    /// Whether the text is on the right of this position.
    after: bool,
    left: f64,
    right: f64,
    /// The distance of the text from the frame below it.
    foot: f64,
    lines: Vec<String>,
}

/// Writes the texts of events above a frame that begins at `top`. Returns the distance by which the frame must move
/// down.
pub(crate) fn flags(canvas: &mut Canvas, top: f64, events: &[(f64, &str)]) -> f64 {
    let flag = |(x, text): &(f64, &str)| {
        let room = canvas.width - x - 4.0;
        let after = room >= 70.0;
        let lines = wrap(text, SMALL, if after { room.min(200.0) } else { x.min(200.0) });
        let wide = lines.iter().map(|line| width(line, SMALL)).fold(0.0, f64::max);
        let left = if after { x + 4.0 } else { x - 4.0 - wide };
        Flag { x: *x, after, left, right: left + wide, foot: 0.0, lines }
    };
    // Each event has a vertical line with its text beside it, like a flag on a pole. The text is on the right of the
    // line if there is room. A text that would cover another one is placed above it. The texts nearest to the edge are
    // placed first, so that no line crosses a text on the same side.
    let (mut after, mut before): (Vec<_>, Vec<_>) = events.iter().map(flag).partition(|flag| flag.after);
    after.sort_by(|a, b| b.x.total_cmp(&a.x));
    before.sort_by(|a, b| a.x.total_cmp(&b.x));
    let mut flags: Vec<Flag> = Vec::new();
    for mut flag in after.into_iter().chain(before) {
        let (from, to) = flag.reach();
        let beneath = flags.iter().filter(|other| other.reach().0 < to && from < other.reach().1);
        flag.foot = beneath.map(Flag::head).fold(0.0, f64::max);
        flags.push(flag);
    }
    let above = flags.iter().map(Flag::head).fold(0.0, f64::max);
    for flag in &flags {
        canvas.line("event", (flag.x, top + above - flag.head()), (flag.x, top + above));
    }
    for flag in &flags {
        canvas.small_lines("halo", (flag.left, top + above - flag.head() + SMALL), Anchor::Start, &flag.lines);
    }
    above
}

impl Flag {
    /// The horizontal range that the flag needs, including its line.
    fn reach(&self) -> (f64, f64) {
        (self.x.min(self.left) - 2.0, self.x.max(self.right) + 2.0)
    }

    fn head(&self) -> f64 {
        self.foot + self.lines.len() as f64 * SMALL * LEADING + 3.0
    }
}

/// A curve with its positions on the canvas. It may get its name beside it.
pub(crate) struct Trace<'a> {
    pub(crate) curve: &'a Curve,
    /// The position of each point. `None` for a point that has no position.
    pub(crate) places: Vec<Option<(f64, f64)>>,
    /// The position of each interval: that of its point, its lower end and its upper end.
    pub(crate) intervals: Vec<(f64, f64, f64)>,
}

impl Trace<'_> {
    /// Whether `other` covers more than three quarters of the points of this line. If `other` is drawn later, it hides
    /// this line.
    pub(crate) fn coincides_with(&self, other: &Self) -> bool {
        let strokes = other.strokes();
        let is_hidden = |(x, y): &&(f64, f64)| {
            let near = Frame { left: x - 1.5, right: x + 1.5, top: y - 1.5, bottom: y + 1.5 };
            strokes.iter().any(|stroke| near.is_crossed(stroke))
        };
        let points: Vec<_> = self.places.iter().flatten().collect();
        let looked_at = || points.iter().copied().step_by(points.len().div_ceil(PLACES).max(1));
        4 * looked_at().filter(is_hidden).count() > 3 * looked_at().count()
    }

    /// The parts of the line.
    fn strokes(&self) -> Vec<Stroke> {
        let mut strokes: Vec<Stroke> = self.places.iter().flatten().map(|place| [*place, *place]).collect();
        for pair in self.places.windows(2) {
            let [Some(from), Some(to)] = [pair[0], pair[1]] else { continue };
            let corner = if self.curve.line == Line::Steps { (to.0, from.1) } else { from };
            strokes.extend([[from, corner], [corner, to]]);
        }
        strokes
    }
}

/// A straight part of a line.
type Stroke = [(f64, f64); 2];

/// Writes the names of lines beside them. Each name must be nearer to its own line than to any other. If one name has
/// no room, no name is written, because readers would look for the missing one. A single line gets no name either. The
/// legend always has all names.
pub(crate) fn name_directly(canvas: &mut Canvas, frame: &Frame, lines: &[Trace<'_>], events: &[f64]) {
    let mut taken: Vec<(Frame, &Curve)> = Vec::new();
    // No name may cover a line or an interval.
    let with_strokes = |line: &Trace<'_>| {
        let whiskers = line.intervals.iter().map(|(x, low, high)| [(*x, *low), (*x, *high)]);
        (line.curve.hue, line.strokes().into_iter().chain(whiskers).collect::<Vec<_>>())
    };
    let all: Vec<_> = lines.iter().map(with_strokes).collect();
    // A theoretical curve needs no name if there is a measured curve of the same colour.
    let is_theory = |line: &Trace<'_>| line.curve.line == Line::Theory;
    let has_twin = |line: &Trace<'_>| lines.iter().any(|it| !is_theory(it) && it.curve.hue == line.curve.hue);
    for Trace { curve, places, .. } in lines.iter().filter(|line| !is_theory(line) || !has_twin(line)) {
        let wide = width(&curve.name, SMALL) * BOLD;
        let free = |area: &Frame| {
            let clear = |(hue, strokes): &(u8, Vec<Stroke>)| {
                let area = area.grown(if *hue == curve.hue { 3.0 } else { 11.0 });
                !strokes.iter().any(|stroke| area.is_crossed(stroke))
            };
            area.is_within(frame)
                && !events.iter().any(|x| area.left - 4.0 < *x && *x < area.right + 4.0)
                && !taken.iter().any(|(other, _)| area.grown(4.0).meets(other))
                && all.iter().all(clear)
        };
        // The last point is tried first.
        let points: Vec<_> = places.iter().flatten().collect();
        let tried = points.iter().rev().step_by(points.len().div_ceil(PLACES).max(1));
        let Some(area) = tried.flat_map(|place| around(**place, wide)).find(free) else { return };
        taken.push((area, curve));
    }
    if taken.len() > 1 {
        for (area, Curve { name, hue: number, .. }) in taken {
            canvas.text(&format!("name {}", hue(*number)), (area.left, area.bottom - 2.0), Anchor::Start, name);
        }
    }
}

/// The areas around a point in which a name can be placed: on its right, above it, below it and on its left.
fn around((x, y): (f64, f64), wide: f64) -> [Frame; 6] {
    let area = |left: f64, top: f64| Frame { left, right: left + wide, top, bottom: top + SMALL };
    let (above, below) = (y - 9.0 - SMALL, y + 9.0);
    [
        area(x + 10.0, y - SMALL / 2.0),
        area(x - wide / 2.0, above),
        area(x - wide, above),
        area(x, below),
        area(x - wide / 2.0, below),
        area(x - wide - 10.0, y - SMALL / 2.0),
    ]
}

/// A frame is also the area of a text.
impl Frame {
    fn grown(&self, by: f64) -> Self {
        Self { left: self.left - by, right: self.right + by, top: self.top - by, bottom: self.bottom + by }
    }

    fn is_within(&self, frame: &Self) -> bool {
        let (wide, high) = ((frame.left + 2.0, frame.right), (frame.top, frame.bottom));
        wide.0 <= self.left && self.right <= wide.1 && high.0 <= self.top && self.bottom <= high.1
    }

    fn meets(&self, other: &Self) -> bool {
        self.left < other.right && other.left < self.right && self.top < other.bottom && other.top < self.bottom
    }

    /// Whether a stroke crosses this area. Each pair of opposite sides cuts off a part of the stroke. The stroke
    /// crosses the area if anything is left.
    fn is_crossed(&self, [(x1, y1), (x2, y2)]: &Stroke) -> bool {
        let (mut enters, mut leaves) = (0.0, 1.0);
        for (from, along, low, high) in [(*x1, x2 - x1, self.left, self.right), (*y1, y2 - y1, self.top, self.bottom)] {
            if along == 0.0 {
                if from < low || high < from {
                    return false;
                }
                continue;
            }
            let (a, b) = ((low - from) / along, (high - from) / along);
            enters = a.min(b).max(enters);
            leaves = a.max(b).min(leaves);
        }
        enters <= leaves
    }
}

/// The maximum number of points of a line that are tried.
const PLACES: usize = 24;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stroke_crosses_an_area_or_passes_it() {
        let area = Frame { left: 10.0, right: 20.0, top: 10.0, bottom: 20.0 };
        for (stroke, crosses) in [
            ([(0.0, 15.0), (30.0, 15.0)], true),
            ([(0.0, 0.0), (30.0, 30.0)], true),
            ([(12.0, 12.0), (13.0, 13.0)], true),
            ([(15.0, 0.0), (15.0, 9.0)], false),
            ([(0.0, 15.0), (30.0, 40.0)], false),
            ([(0.0, 5.0), (30.0, 5.0)], false),
            ([(15.0, 15.0), (15.0, 15.0)], true),
        ] {
            assert_eq!(area.is_crossed(&stroke), crosses, "{stroke:?}");
        }
    }
}
