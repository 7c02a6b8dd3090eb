//! Produces the names that tables and figures display for curves and points.
//!
//! The names in a [`Cell`] are also keys: CSV and JSON files contain them, and a scenario's expected results and
//! comparisons with earlier reports use them to find a point. A scenario's own names therefore stay the same, and any
//! change of wording is applied here, just before display. So are the places, roles and faults that a name mentions.

use std::collections::BTreeSet;

use paxos_plot::Chart;

use crate::{Arrivals, Cell, Contender, Fault, Flaw, Measured, Results, Setting, Time, window::format_time};

impl Contender {
    /// Returns the [`title`](Self::title) as it should be displayed.
    pub fn display_title(&self) -> String {
        self.title.split(", ").map(display_text).collect::<Vec<_>>().join(", ")
    }
}

impl Cell {
    /// Returns the display text for `name`, which is this cell's curve, panel or label.
    pub(crate) fn display(&self, name: &str) -> String {
        name.split(", ").map(|part| self.display_part(part)).collect::<Vec<_>>().join(", ")
    }

    /// Returns the display text for one part of a name. Its places, roles and faults come from this cell's setting.
    fn display_part(&self, part: &str) -> String {
        let Setting { network, nodes, leader, workload, .. } = &self.setting;
        let has_leader = self.contender.protocol.has_leader();
        let place_of = |node: u8| network.name_of(nodes[usize::from(node) - 1]);
        let has_places = network.regions.len() > 1;

        match (part.split_once('='), workload.ask) {
            (Some(("leader", value)), _) if has_leader && has_places => match network.find_region(value) {
                Some(_) => format!("leader={}", place_of(*leader)),
                None => format!("{part} in {}", place_of(*leader)),
            },
            (Some(("workload.ask", _)), Some(node)) if !has_leader && has_places => {
                format!("proposer n{node} in {}", place_of(node))
            }
            // In a scenario's own names, a leader or a follower is the target of a fault. A part with quotes is
            // a piece of the user's JSON instead.
            (None, _) if !has_leader && !part.contains('"') && mentions_leadership(display_text(part)) => {
                list_faults(self.faults())
            }
            _ => display_text(part).to_owned(),
        }
    }

    /// Returns the faults as they affect this protocol. Without a leader, a fault of the leader strikes n1.
    pub(crate) fn faults(&self) -> impl Iterator<Item = (Time, Fault)> {
        self.setting.faults.iter().map(|(at, fault)| match (fault, self.contender.protocol.has_leader()) {
            (Fault::CrashLeader, false) => (*at, Fault::Crash(1)),
            (Fault::PowerOffLeader, false) => (*at, Fault::PowerOff(1)),
            _ => (*at, fault.clone()),
        })
    }
}

/// Lists `faults` in the syntax of a schedule, without their times.
pub(crate) fn list_faults(faults: impl Iterator<Item = (Time, Fault)>) -> String {
    let faults: Vec<_> = faults.map(|(_, fault)| fault.to_string()).collect();
    if faults.is_empty() { "no faults".to_owned() } else { faults.join("; ") }
}

/// Whether `text` applies only to protocols that have a leader.
fn mentions_leadership(text: &str) -> bool {
    ["leader", "follower", "election"].iter().any(|word| text.contains(word))
}

impl Measured {
    /// Returns the point's name in a table: its curve, followed by its panel and label in parentheses.
    pub fn name(&self) -> String {
        let Cell { series, panel, label, .. } = &self.cell;
        with_details(&self.cell.display(series), &self.cell.display(&join_non_empty(&[panel, label], ", ")))
    }
}

impl Results {
    /// Whether a `text` from the scenario's file, such as its question or a caption, is known to hold here.
    pub(crate) fn is_described_by(&self, text: &str) -> bool {
        self.overrides().is_empty() && (self.has_leader() || !mentions_leadership(text))
    }

    /// Whether any of the protocols has a leader.
    pub(crate) fn has_leader(&self) -> bool {
        self.points.iter().any(|point| point.cell.contender.protocol.has_leader())
    }

    /// Returns the cell that a text about all protocols describes: the first with a leader, or else the first of all.
    pub(crate) fn main_cell(&self) -> Option<&Cell> {
        self.points.iter().map(|point| &point.cell).min_by_key(|cell| !cell.contender.protocol.has_leader())
    }

    /// Returns the [name](Measured::name) of a point, including its position on the axis if it has no label.
    pub fn row_name(&self, point: &Measured) -> String {
        with_details(&point.cell.display(&point.cell.series), &self.position_label(point))
    }

    /// Returns the text that distinguishes a point from the others on its curve. Empty if there are no others.
    pub(crate) fn position_label(&self, Measured { cell, .. }: &Measured) -> String {
        let is_number = cell.label.is_empty() || cell.label == cell.x.to_string();
        let has_axis = || self.cells_in_same_panel(cell).any(|other| other.x != cell.x);
        let label = if is_number && has_axis() { self.position_as_setting(cell) } else { cell.label.clone() };
        cell.display(&join_non_empty(&[&cell.panel, &label], ", "))
    }

    /// Formats the position of `cell` as a setting, such as `rate=2000`, since a bare number means nothing away from
    /// its axis.
    fn position_as_setting(&self, cell: &Cell) -> String {
        // The axis shows a setting if that setting's value equals the position of every point in the panel.
        let is_axis = |value: fn(&Setting) -> f64| {
            self.cells_in_same_panel(cell).all(|other| (value(&other.setting) - other.x).abs() < 1e-9)
        };
        match AXES.iter().find(|(_, value)| is_axis(*value)) {
            Some(("network", _)) => format!("network={}", format_time(cell.setting.network.longest())),
            Some((name, _)) => format!("{name}={}", cell.x),
            None => format!("at {}", cell.x),
        }
    }

    /// Returns the cells in the same panel as `cell`, including `cell` itself.
    fn cells_in_same_panel(&self, cell: &Cell) -> impl Iterator<Item = &Cell> {
        self.points.iter().map(|point| &point.cell).filter(|other| other.panel == cell.panel)
    }

    /// Replaces the names in a chart of these results with their display texts.
    pub(crate) fn apply_display_names(&self, chart: &mut Chart) {
        // A name that several protocols share describes those with a leader, and a note says what the others do. A
        // node's region may differ between the points, in which case only its number is true of them all.
        let display_part = |part: &str| {
            let is_named = |cell: &&Cell| {
                [&cell.series, &cell.panel, &cell.label].iter().any(|name| name.split(", ").any(|other| other == part))
            };
            let cells = || self.points.iter().map(|point| &point.cell).filter(is_named);
            let has_leader = cells().any(|cell| cell.contender.protocol.has_leader());

            let described = cells().filter(|cell| cell.contender.protocol.has_leader() == has_leader);
            let texts: BTreeSet<String> = described.map(|cell| cell.display_part(part)).collect();
            if texts.len() == 1 { String::from_iter(texts) } else { display_text(part).to_owned() }
        };

        let names: Vec<&mut String> = match chart {
            Chart::Curves(chart) => chart.curves.iter_mut().map(|curve| &mut curve.name).collect(),
            Chart::Bars(chart) => {
                chart.series.iter_mut().map(|series| &mut series.name).chain(&mut chart.groups).collect()
            }
        };
        for name in names {
            *name = name.split(", ").map(display_part).collect::<Vec<_>>().join(", ");
        }
    }
}

fn display_text(part: &str) -> &str {
    REWORDINGS.iter().find(|(key, _)| *key == part).map_or(part, |(_, text)| text)
}

/// Returns `name`, followed by `details` in parentheses unless they are empty.
pub(crate) fn with_details(name: &str, details: &str) -> String {
    if details.is_empty() { name.to_owned() } else { format!("{name} ({details})") }
}

pub(crate) fn join_non_empty(parts: &[&String], separator: &str) -> String {
    parts.iter().filter(|part| !part.is_empty()).map(|part| part.as_str()).collect::<Vec<_>>().join(separator)
}

/// The name of a setting, and a function that returns its value in the unit of the axis.
type AxisSetting = (&'static str, fn(&Setting) -> f64);

/// The settings that scenarios vary along a numeric axis.
const AXES: [AxisSetting; 9] = [
    ("rate", |setting| if let Arrivals::Poisson(rate) = setting.workload.arrivals { rate } else { f64::NAN }),
    ("clients", |setting| setting.workload.clients as f64),
    ("batch", |setting| setting.batch as f64),
    ("value", |setting| setting.workload.payload as f64),
    ("reads", |setting| setting.workload.reads),
    ("workload.conflict", |setting| setting.workload.conflict),
    ("workload.zipf", |setting| setting.workload.zipf),
    ("loss", |setting| 100.0 * setting.links.iter().map(Flaw::loss).sum::<f64>()),
    ("network", |setting| setting.network.longest() as f64 / 1e6),
];

/// Parts of released names, each with the text to display instead. The parts of a name are separated by commas.
const REWORDINGS: [(&str, &str); 17] = [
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
