//! The names that tables and figures show for curves and points.
//!
//! The names in a [`Cell`] are also keys: CSV and JSON files contain them, and claims and baselines use them to find a
//! point in saved results. They therefore stay the same, and any change of wording is applied here, on the way out.

use paxos_plot::Chart;

use crate::{Arrivals, Cell, Contender, Flaw, Measured, Results, Setting, window::format_time};

impl Contender {
    /// The text to show for its [`title`](Self::title).
    pub fn display_title(&self) -> String {
        self.title.split(", ").map(reworded).collect::<Vec<_>>().join(", ")
    }
}

impl Cell {
    /// The text to show for `name`, which is this cell's curve, panel or label.
    pub(crate) fn display(&self, name: &str) -> String {
        let network = &self.setting.network;
        let part = |part: &str| {
            let leader = part.strip_prefix("leader=").and_then(|place| network.place_named(place));
            match leader.filter(|_| network.is_built_in()) {
                Some(region) => format!("leader={}", network.name_of(region)),
                None => reworded(part).to_owned(),
            }
        };
        name.split(", ").map(part).collect::<Vec<_>>().join(", ")
    }
}

impl Measured {
    /// Its name in a table: the curve, followed by the panel and the label in parentheses.
    pub fn name(&self) -> String {
        let Cell { series, panel, label, .. } = &self.cell;
        with_details(&self.cell.display(series), &self.cell.display(&joined(&[panel, label], ", ")))
    }
}

impl Results {
    /// The [name](Measured::name) of a point, with its position on the axis if the point has no label.
    pub fn row_name(&self, point: &Measured) -> String {
        with_details(&point.cell.display(&point.cell.series), &self.position(point))
    }

    /// What distinguishes a point from the others on its curve. Empty if there are no others.
    pub(crate) fn position(&self, Measured { cell, .. }: &Measured) -> String {
        let is_number = cell.label.is_empty() || cell.label == cell.x.to_string();
        let has_axis = self.cells_beside(cell).any(|other| other.x != cell.x);
        let label = if is_number && has_axis { self.varied_setting(cell) } else { cell.label.clone() };
        cell.display(&joined(&[&cell.panel, &label], ", "))
    }

    /// The position of `cell` as a setting, such as `rate=2000`, since a bare number means nothing away from its axis.
    fn varied_setting(&self, cell: &Cell) -> String {
        let is_axis = |value: fn(&Setting) -> f64| {
            self.cells_beside(cell).all(|other| (value(&other.setting) - other.x).abs() < 1e-9)
        };
        match AXES.iter().find(|(_, value)| is_axis(*value)) {
            Some(("network", _)) => format!("network={}", format_time(cell.setting.network.longest())),
            Some((name, _)) => format!("{name}={}", cell.x),
            None => format!("at {}", cell.x),
        }
    }

    /// The cells in the same panel as `cell`, including itself.
    fn cells_beside(&self, cell: &Cell) -> impl Iterator<Item = &Cell> {
        self.points.iter().map(|point| &point.cell).filter(|other| other.panel == cell.panel)
    }

    /// Replaces the names in a chart of these results by the texts to show.
    pub(crate) fn display_names(&self, chart: &mut Chart) {
        let Some(Measured { cell, .. }) = self.points.first() else { return };
        let names: Vec<&mut String> = match chart {
            Chart::Curves(chart) => chart.curves.iter_mut().map(|curve| &mut curve.name).collect(),
            Chart::Bars(chart) => chart.series.iter_mut().map(|it| &mut it.name).chain(&mut chart.groups).collect(),
        };
        for name in names {
            *name = cell.display(name);
        }
    }
}

/// The text to show for one part of a name.
fn reworded(part: &str) -> &str {
    REWORDED.iter().find(|(key, _)| *key == part).map_or(part, |(_, text)| text)
}

/// `name`, followed by `details` in parentheses unless they are empty.
pub(crate) fn with_details(name: &str, details: &str) -> String {
    if details.is_empty() { name.to_owned() } else { format!("{name} ({details})") }
}

/// Joins the parts that aren't empty.
pub(crate) fn joined(parts: &[&String], separator: &str) -> String {
    parts.iter().filter(|part| !part.is_empty()).map(|part| part.as_str()).collect::<Vec<_>>().join(separator)
}

/// The name of a setting, and a function that returns its value in the unit of the axis.
type AxisSetting = (&'static str, fn(&Setting) -> f64);

/// The settings that scenarios vary along a numeric axis.
const AXES: [AxisSetting; 9] = [
    ("rate", |it| if let Arrivals::Poisson(rate) = it.workload.arrivals { rate } else { f64::NAN }),
    ("clients", |it| it.workload.clients as f64),
    ("batch", |it| it.batch as f64),
    ("value", |it| it.workload.payload as f64),
    ("reads", |it| it.workload.reads),
    ("workload.conflict", |it| it.workload.conflict),
    ("workload.zipf", |it| it.workload.zipf),
    ("loss", |it| 100.0 * it.links.iter().map(Flaw::loss).sum::<f64>()),
    ("network", |it| it.network.longest() as f64 / 1e6),
];

/// Parts of released names, and the text to show for each. The parts of a name are separated by commas.
const REWORDED: [(&str, &str); 17] = [
    ("10 % loss", "10% loss"),
    ("20 ms more", "20 ms extra delay"),
    ("500 per second", "500 writes per second"),
    ("and a follower", "the leader and one follower crash"),
    ("and two", "the leader and two followers crash"),
    ("and three", "the leader and three followers crash"),
    ("but lacks an entry", "but is missing an entry"),
    ("may return old values", "may return stale values"),
    ("messages of 7.5 ms", "7.5 ms message delay"),
    ("one write in each slot", "one write per slot"),
    ("two clients in a region", "two clients per region"),
    ("one node chooses", "phase-2 quorum of 1"),
    ("two nodes choose", "phase-2 quorum of 2"),
    ("three nodes choose", "phase-2 quorum of 3"),
    ("four nodes choose", "phase-2 quorum of 4"),
    ("five nodes choose", "phase-2 quorum of 5"),
    ("Multi-Paxos that asks again too early", "Multi-Paxos with premature catch-up retries"),
];
