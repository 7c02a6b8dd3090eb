//! The content of a figure, as data. This module does not draw.

use serde::{Deserialize, Deserializer, Serialize};

/// A figure of a report, with its texts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Figure {
    /// The name of its file and its anchor, such as `s1-3-nodes`.
    pub name: String,
    /// Its title, such as "Throughput and latency, 3 nodes".
    pub title: String,
    /// One sentence that explains what the figure shows.
    pub says: String,
    /// The lines of its caption, for example about seeds, intervals and durability.
    pub notes: Vec<String>,
    /// The command that creates it. Empty if there is none.
    pub command: String,
    /// The data and the kind of drawing.
    pub chart: Chart,
}

impl Figure {
    /// A figure without notes and without a command.
    pub fn new(name: &str, title: &str, says: &str, chart: Chart) -> Self {
        let (notes, command) = (Vec::new(), String::new());
        Self { name: name.into(), title: title.into(), says: says.into(), notes, command, chart }
    }
}

/// The kinds of drawings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredChart")]
pub enum Chart {
    /// Lines over two axes of numbers.
    Curves(Curves),
    /// Horizontal bars in named groups.
    Bars(Bars),
}

impl Chart {
    /// Removes all values that were computed and not measured.
    pub fn without_theory(&mut self) {
        match self {
            Self::Curves(chart) => chart.curves.retain(|curve| curve.line != Line::Theory),
            Self::Bars(chart) => {
                let bars = chart.series.iter_mut().flat_map(|series| series.bars.iter_mut().flatten());
                bars.for_each(|bar| bar.theory = None);
            }
        }
    }
}

/// An axis of numbers, or of names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Axis {
    /// What it shows, such as "latency, 99th percentile".
    pub label: String,
    /// Its unit, such as "ms". Empty for a plain count or for names.
    pub unit: String,
    /// Whether the scale is logarithmic. Values that are not above zero are then left out, and the figure says how
    /// many.
    pub log: bool,
    /// Whether a linear axis of curves begins at zero, even if most of it is then empty.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub zero: bool,
}

impl Axis {
    /// An axis with this label and unit. `log` is true for a logarithmic scale.
    pub fn new(label: &str, unit: &str, log: bool) -> Self {
        Self { label: label.into(), unit: unit.into(), log, zero: false }
    }
}

/// Lines over two axes of numbers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Curves {
    /// The axis from left to right.
    pub x: Axis,
    /// The axis from bottom to top.
    pub y: Axis,
    /// The curves, in the order of the legend.
    pub curves: Vec<Curve>,
    /// Events at certain `x` values.
    pub marks: Vec<Mark>,
}

/// A vertical line with a text, such as "leader killed".
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Mark {
    /// The `x` value of the event.
    #[serde(deserialize_with = "number")]
    pub x: f64,
    /// The text beside the line.
    pub text: String,
}

/// One line of [`Curves`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Curve {
    /// Its name in the legend.
    pub name: String,
    /// The number of its colour and marker. Use the same number for the same protocol in all figures. There are ten
    /// colours, so number 10 has the same colour as number 0.
    pub hue: u8,
    /// How its points are connected.
    pub line: Line,
    /// Its points, connected in this order.
    pub points: Vec<Point>,
}

/// How the points of a curve are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Line {
    /// Markers with intervals, connected by a solid line, for measured values.
    Measured,
    /// A dashed line without markers, for computed values.
    Theory,
    /// Steps, for a timeline or an empirical distribution. A value holds until the next point.
    Steps,
}

/// A point and its interval in `y`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Point {
    /// Its position on the horizontal axis.
    #[serde(deserialize_with = "number")]
    pub x: f64,
    /// Its position on the vertical axis.
    #[serde(deserialize_with = "number")]
    pub y: f64,
    /// The lower end of the interval, or `y` if there is none.
    #[serde(deserialize_with = "number")]
    pub low: f64,
    /// The upper end of the interval, or `y` if there is none.
    #[serde(deserialize_with = "number")]
    pub high: f64,
}

/// Horizontal bars in named groups.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Bars {
    /// The axis of the values.
    pub y: Axis,
    /// The names of the groups.
    pub groups: Vec<String>,
    /// The series that are compared in each group, from top to bottom.
    pub series: Vec<Series>,
}

/// The bars of one colour, one for each group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Series {
    /// Its name, which is beside each of its bars. If the chart has only one series, the name is the heading.
    pub name: String,
    /// The number of its colour, like [`Curve::hue`].
    pub hue: u8,
    /// One bar for each group, in the order of the groups. `None` means that there was no run for this bar, or that its
    /// run is void.
    pub bars: Vec<Option<Bar>>,
}

/// A bar with its interval and its expected value.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Bar {
    /// Its length, or on a logarithmic axis the position of its marker.
    #[serde(deserialize_with = "number")]
    pub value: f64,
    /// The lower end of the interval, or `value` if there is none.
    #[serde(deserialize_with = "number")]
    pub low: f64,
    /// The upper end of the interval, or `value` if there is none.
    #[serde(deserialize_with = "number")]
    pub high: f64,
    /// The expected value, drawn as a line across the bar.
    pub theory: Option<f64>,
}

impl Point {
    /// A point without an interval.
    pub fn exact(x: f64, y: f64) -> Self {
        Self { x, y, low: y, high: y }
    }
}

/// Reads `null` as NaN. JSON has no NaN and no infinity, so a report contains `null` instead of them.
fn number<'de, D: Deserializer<'de>>(from: D) -> Result<f64, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or(f64::NAN))
}

/// A chart in a report that was saved earlier. Old reports have heat maps.
#[derive(Deserialize)]
enum StoredChart {
    Curves(Curves),
    Bars(Bars),
    Grid { y: Axis, columns: Vec<String>, rows: Vec<String>, panels: Vec<Panel>, unit: String },
}

/// A heat map with its values, by row and then by column.
#[derive(Deserialize)]
struct Panel {
    title: String,
    cells: Vec<Vec<Option<f64>>>,
}

impl From<StoredChart> for Chart {
    /// Each cell of a heat map becomes a bar.
    fn from(stored: StoredChart) -> Self {
        let (y, columns, rows, panels, unit) = match stored {
            StoredChart::Curves(curves) => return Self::Curves(curves),
            StoredChart::Bars(bars) => return Self::Bars(bars),
            StoredChart::Grid { y, columns, rows, panels, unit } => (y, columns, rows, panels, unit),
        };
        let groups = rows.iter().flat_map(|row| columns.iter().map(move |column| format!("{row}, {column}"))).collect();
        let bar = |value| Bar { value, low: value, high: value, theory: None };
        let series = (0..).zip(panels).map(|(hue, Panel { title, cells })| Series {
            name: title,
            hue,
            bars: cells.into_iter().flatten().map(|cell| cell.map(bar)).collect(),
        });
        Self::Bars(Bars { y: Axis::new(&y.label, &unit, false), groups, series: series.collect() })
    }
}
