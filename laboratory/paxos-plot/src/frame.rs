//! Maps data values to positions in a chart's plot area, and draws the axes around that area. All lengths are in
//! pixels.

use crate::{
    Axis,
    canvas::{Anchor, BASELINE_OFFSET, Canvas, SMALL_FONT},
    scale::{Scale, Start},
    text::width,
};

/// A rectangle on the canvas, such as the plot area of a chart.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Frame {
    pub(crate) left: f64,
    pub(crate) right: f64,
    pub(crate) top: f64,
    pub(crate) bottom: f64,
}

impl Frame {
    /// Returns the horizontal position of `value` on the canvas.
    pub(crate) fn x(&self, scale: &Scale, value: f64) -> f64 {
        self.left + scale.normalise(value) * (self.right - self.left)
    }

    /// Returns the vertical position of `value` on the canvas.
    pub(crate) fn y(&self, scale: &Scale, value: f64) -> f64 {
        self.bottom - scale.normalise(value) * (self.bottom - self.top)
    }

    /// Draws the vertical axis's tick labels and the horizontal grid lines.
    pub(crate) fn draw_y_axis(&self, canvas: &mut Canvas, scale: &Scale) {
        for value in &scale.minor_ticks {
            let y = self.y(scale, *value);
            canvas.line("faint", (self.left, y), (self.right, y));
        }

        for (value, label) in &scale.ticks {
            let y = self.y(scale, *value);
            canvas.line("grid", (self.left, y), (self.right, y));
            let label_position = (self.left - Y_LABEL_GAP, y + SMALL_FONT * BASELINE_OFFSET);
            canvas.text("tick", label_position, Anchor::End, label);
        }
    }

    /// Draws the horizontal axis with its tick labels, its title and the vertical grid lines. The canvas then ends
    /// below the title.
    pub(crate) fn draw_x_axis(&self, canvas: &mut Canvas, scale: &Scale, axis: &Axis) {
        for value in &scale.minor_ticks {
            let x = self.x(scale, *value);
            canvas.line("faint", (x, self.top), (x, self.bottom));
        }

        for (value, label) in &scale.ticks {
            let x = self.x(scale, *value);
            canvas.line("grid", (x, self.top), (x, self.bottom + X_TICK_LENGTH));
            canvas.text("tick", (x, self.bottom + X_LABEL_BASELINE), Anchor::Middle, label);
        }
        canvas.line("base", (self.left, self.bottom), (self.right, self.bottom));

        canvas.height = self.bottom + X_LABELS_HEIGHT;
        canvas.wrapped_text("axis", SMALL_FONT, &axis_title(axis), (self.right, Anchor::End), self.right);
    }
}

/// Returns an axis's label followed by its unit and kind of scale, such as `latency (ms, log scale)`.
pub(crate) fn axis_title(axis: &Axis) -> String {
    let scale_note = if axis.log { "log scale" } else { "" };
    let notes: Vec<_> = [axis.unit.as_str(), scale_note].into_iter().filter(|note| !note.is_empty()).collect();
    if notes.is_empty() { axis.label.clone() } else { format!("{} ({})", axis.label, notes.join(", ")) }
}

/// Creates the scale for a vertical axis of the given height, with as many ticks as fit comfortably.
pub(crate) fn vertical_scale(axis: &Axis, start: Start, values: &[f64], height: f64) -> Scale {
    Scale::new(axis, start, values, |scale| {
        let offsets: Vec<f64> = scale.ticks.iter().map(|(value, _)| scale.normalise(*value) * height).collect();
        let all_fit = offsets.len() as f64 * MIN_HEIGHT_PER_TICK <= height;
        let are_far_enough_apart = offsets.windows(2).all(|pair| pair[1] - pair[0] >= MIN_VERTICAL_TICK_GAP);
        all_fit && are_far_enough_apart
    })
}

/// Creates the scale for a horizontal axis of the given width, with as many ticks as fit. Neighbouring labels stay at
/// least one font size apart.
pub(crate) fn horizontal_scale(axis: &Axis, start: Start, values: &[f64], axis_width: f64) -> Scale {
    Scale::new(axis, start, values, |scale| {
        let centre_and_width =
            |(value, label): &(f64, String)| (scale.normalise(*value) * axis_width, width(label, SMALL_FONT));
        let labels: Vec<_> = scale.ticks.iter().map(centre_and_width).collect();

        labels.windows(2).all(|pair| {
            let (left_centre, left_width) = pair[0];
            let (right_centre, right_width) = pair[1];
            right_centre - left_centre >= (left_width + right_width) / 2.0 + SMALL_FONT
        })
    })
}

/// Returns the width of the widest tick label.
pub(crate) fn max_label_width(scale: &Scale) -> f64 {
    scale.ticks.iter().map(|(_, label)| width(label, SMALL_FONT)).fold(0.0, f64::max)
}

/// The height that a vertical axis needs for each of its ticks, on average.
const MIN_HEIGHT_PER_TICK: f64 = 30.0;

/// The minimum distance between any two ticks of a vertical axis. On a logarithmic scale, they aren't evenly spaced.
const MIN_VERTICAL_TICK_GAP: f64 = SMALL_FONT * 1.4;

const Y_LABEL_GAP: f64 = 7.0;

// Distances below the horizontal axis.
const X_TICK_LENGTH: f64 = 4.0;
const X_LABEL_BASELINE: f64 = 17.0;
const X_LABELS_HEIGHT: f64 = 20.0;
