//! The scenarios: what is compared, and which results are expected.
//!
//! `scenarios/` has them as data, and its README explains the form. A scenario states which protocol should win
//! and which should lose. After its runs, it checks whether this was true. If the same protocol won every
//! scenario, its weaknesses would not be measured. The report also contains the expected results that did not appear.

mod all;
mod charts;
mod machine;
mod notes;
mod regions;

use std::sync::LazyLock;

use paxos_plot::{Axis, Figure};
use serde::{Deserialize, Serialize};

use crate::{
    Cell, Contender, Costs, Estimate, Measured, Results, Setting, contender, contenders, statistics::statistic,
};

pub(crate) use charts::{FURTHER, own, starts_at_zero};

/// A scenario: a question, and the runs that answer it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Its name on the command line and in files.
    pub name: String,
    /// Its heading in the report.
    pub title: String,
    /// The question that its runs answer.
    pub asks: String,
    /// The expected answer: which protocols win and which lose.
    pub expects: String,
    /// The paper whose experiment it repeats, and what differs from the set-up there. Empty if there is no paper.
    #[serde(default)]
    pub(crate) source: String,
    #[serde(default)]
    differs: String,
    /// The number of runs of each cell, with [`Effort::Quick`] and with [`Effort::Full`].
    pub seeds: (u64, u64),
    /// Whether it measures this machine, so that it needs real nodes.
    #[serde(default)]
    pub for_real: bool,
    /// Whether only the network takes time. Otherwise the nodes are small servers.
    #[serde(default)]
    free: bool,
    /// The changes for all points.
    #[serde(default)]
    set: String,
    /// The changes for [`Effort::Quick`].
    #[serde(default)]
    quick: String,
    #[serde(default = "one_part")]
    panels: Vec<Part>,
    #[serde(default = "one_part")]
    points: Vec<Part>,
    #[serde(default)]
    protocols: Vec<String>,
    #[serde(default)]
    curves: Vec<Named>,
    figures: Vec<Drawing>,
}

/// A panel, or a place on the horizontal axis.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Part {
    /// The name of a panel.
    name: String,
    /// The position of a place, and its name if it is not a number.
    x: f64,
    label: String,
    set: String,
    faults: Vec<String>,
    /// The effort with which it runs. `None` if it always does.
    only: Option<Effort>,
    /// The points and the protocols of a panel, if they are not those of the scenario, and its further curves.
    points: Vec<Self>,
    protocols: Vec<String>,
    curves: Vec<Named>,
}

fn one_part() -> Vec<Part> {
    vec![Part::default()]
}

/// A curve that is not named after its protocol.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Named {
    /// Its name in the claims.
    id: String,
    protocol: String,
    name: String,
    hue: u8,
    #[serde(default)]
    set: String,
}

/// A figure for each of its panels.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Drawing {
    names: Vec<String>,
    /// The panel of each name. Without panels, a figure shows all of them.
    panels: Vec<String>,
    title: String,
    says: String,
    chart: charts::Form,
    x: Axis,
    y: Axis,
    of: String,
    /// The numbers of the paper: lines in a distribution with their texts, or bars below those of these curves.
    paper: Vec<(String, Vec<f64>)>,
    /// For each expected result, its text, its condition and the text with the measured numbers.
    claims: Vec<[String; 3]>,
}

impl Scenario {
    /// The names of its figures.
    pub fn figures(&self) -> impl Iterator<Item = &str> {
        self.figures.iter().flat_map(|figure| &figure.names).map(String::as_str)
    }

    /// Whether only the changes of the user give it a question.
    pub(crate) fn has_no_question(&self) -> bool {
        self.figures.iter().all(|figure| matches!(figure.chart, charts::Form::Own))
    }

    /// Sentences about the paper whose experiment it repeats, if there is one.
    pub fn paper(&self) -> Option<String> {
        (!self.source.is_empty()).then(|| format!("Source: {}. Differences: {}", self.source, self.differs))
    }

    /// The cells to run.
    ///
    /// # Panics
    ///
    /// When the scenario contains an impossible setting.
    pub fn cells(&self, effort: Effort) -> Vec<Cell> {
        let runs = |part: &&Part| part.only.is_none_or(|only| only == effort);
        let mut cells = Vec::new();
        for panel in self.panels.iter().filter(runs) {
            let points = if panel.points.is_empty() { &self.points } else { &panel.points };
            for point in points.iter().filter(runs) {
                for (contender, series, hue, set) in self.curves(panel) {
                    let quick = if effort == Effort::Quick { &*self.quick } else { "" };
                    let changes = [&self.set, &panel.set, &point.set, set, quick].join(" ");
                    let setting = self.setting(&changes.replace("{x}", &point.x.to_string()), [panel, point]);
                    let (panel, label, series) = (panel.name.clone(), point.label.clone(), series.to_owned());
                    cells.push(Cell { contender, panel, series, hue, x: point.x, label, setting });
                }
            }
        }
        cells
    }

    /// For each curve of a panel, its protocol, its name, its colour and its changes.
    fn curves<'a>(&'a self, panel: &'a Part) -> Vec<(&'static Contender, &'a str, u8, &'a str)> {
        let named = if panel.protocols.is_empty() { &self.protocols } else { &panel.protocols };
        let find = |name: &String| contender(name).unwrap_or_else(|| panic!("unknown protocol {name:?}"));
        let of_protocol = |contender: &'static Contender| (contender, contender.title, contender.hue, "");
        if named.is_empty() && self.curves.is_empty() && panel.curves.is_empty() {
            return contenders().iter().map(of_protocol).collect();
        }
        let others =
            self.curves.iter().chain(&panel.curves).map(|it| (find(&it.protocol), &*it.name, it.hue, &*it.set));
        named.iter().map(|name| of_protocol(find(name))).chain(others).collect()
    }

    fn setting(&self, changes: &str, parts: [&Part; 2]) -> Setting {
        let costs = if self.free { Costs::FREE } else { Costs::SERVER };
        let base = Setting { costs, ..Setting::default() };
        let faults = parts.map(|part| part.faults.join("\n")).join("\n");
        let changed = base.with_all(changes).and_then(|setting| setting.failing(&faults));
        changed.unwrap_or_else(|why| panic!("{}: {why}", self.name))
    }

    /// The cells of these protocols. A protocol that is not part of the scenario gets the cells of the scenario's first
    /// protocol.
    pub fn cells_of(&self, effort: Effort, protocols: &[&'static Contender]) -> Vec<Cell> {
        let all = self.cells(effort);
        let has_part = |name: &str| all.iter().any(|cell| cell.contender.name == name);
        let first = all.first().map_or("", |cell| cell.contender.name);
        let cells = protocols.iter().flat_map(|contender| {
            let name = if has_part(contender.name) { contender.name } else { first };
            let cells = all.iter().filter(move |cell| cell.contender.name == name);
            cells.map(move |cell| if cell.contender.name == contender.name { cell.clone() } else { cell.by(contender) })
        });
        cells.collect()
    }

    /// The figures and the expected results.
    pub fn shows(&self, results: &Results) -> Shown {
        let (mut figures, mut claims) = (Vec::new(), Vec::new());
        let learned = machine::learned(results);
        let predictions = machine::predictions(results, learned.as_ref());
        for drawing in &self.figures {
            for (name, panel) in drawing.names.iter().zip(drawing.panels.iter().map(String::as_str).chain([""])) {
                let here = if panel.is_empty() { results.clone() } else { results.panel(panel) };
                if here.points.is_empty() {
                    continue; // it is left out with this effort
                }
                let mut figure = charts::draw(drawing, name, panel, &here, &predictions);
                // A prepared caption names the settings of the scenario, and what happens with them.
                if !results.changed().is_empty() || results.backend.is_real() != self.for_real {
                    figure.says = format!("The {} scenario with modified settings.", self.name);
                }
                figures.push(figure);
                let valid = here.points.iter().filter(|measured| measured.holds());
                let runs = valid.map(|measured| measured.runs.len()).min().unwrap_or(0);
                let number = |text: &str| self.number(text, &here, &drawing.of);
                let claim = |[says, condition, found]: &[String; 3]| {
                    let held = holds(condition, |text| number(text).value);
                    Claim::new(says.replace("{panel}", panel), held, filled(found, runs, number)).after(runs)
                };
                claims.extend(drawing.claims.iter().map(claim));
            }
        }
        claims.extend(machine::batches(results, learned.as_ref()));
        Shown { figures, claims }
    }

    /// A product or a quotient in a claim, such as `0.7 * multi@20`.
    fn number(&self, text: &str, results: &Results, of: &str) -> Estimate {
        let quotient =
            |text: &str| text.split('/').map(|it| self.value(it.trim(), results, of)).reduce(Estimate::divided_by);
        text.split('*').filter_map(quotient).fold(Estimate::exactly(1.0), Estimate::multiplied_by)
    }

    /// A number in a claim, such as `20` or `multi.p50@20`. NaN if the point is not valid.
    fn value(&self, text: &str, results: &Results, of: &str) -> Estimate {
        if let Ok(number) = text.parse() {
            return Estimate::exactly(number);
        }
        let (name, place) = text.split_once('@').unwrap_or((text, "0"));
        let (name, of) = name.split_once('.').unwrap_or((name, of));
        let mut named = self.curves.iter().chain(self.panels.iter().flat_map(|panel| &panel.curves));
        let curve = named.find(|curve| curve.id == name).map(|curve| curve.name.as_str());
        let curve = curve.or_else(|| Some(contender(name)?.title));
        let curve = curve.unwrap_or_else(|| panic!("{}: there is no curve {name:?}", self.name));
        let (valid, of) = (|x| results.at(curve, x).filter(|measured| measured.holds()), statistic(of));
        let by_number = |one: &&Measured, other: &&Measured| one.number(&*of).total_cmp(&other.number(&*of));
        let point = match place.parse() {
            Ok(x) => valid(x),
            Err(_) => results.places().into_iter().filter_map(|(x, _)| valid(x)).max_by(by_number),
        };
        point.and_then(|point| point.estimate(&*of)).unwrap_or(Estimate::exactly(f64::NAN))
    }
}

/// Whether a condition is true, such as `100 < multi < 600 and cas < 20`.
fn holds(condition: &str, number: impl Fn(&str) -> f64) -> bool {
    condition.split(" and ").all(|all| all.split('<').map(&number).is_sorted_by(|one, next| one < next))
}

/// A text with its numbers and their margins, such as `{multi@20:1} ms`.
fn filled(text: &str, runs: usize, number: impl Fn(&str) -> Estimate) -> String {
    let mut parts = text.split(['{', '}']);
    let mut filled = parts.next().unwrap_or_default().to_owned();
    while let (Some(what), Some(rest)) = (parts.next(), parts.next()) {
        let (what, decimals) = what.split_once(':').unwrap_or((what, "0"));
        let decimals = decimals.parse().expect("a number of decimals");
        filled += &(number(what).format(decimals, runs) + rest);
    }
    filled
}

/// How many points and runs a scenario has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Effort {
    /// Few points and runs. They take seconds, and show only whether the scenario works.
    Quick,
    /// Many points and runs. They take minutes, and give reliable results.
    Full,
}

/// What the results of a scenario show.
#[derive(Clone, Debug, PartialEq)]
pub struct Shown {
    /// The figures, with the notes about their points and runs. They have no commands yet.
    pub figures: Vec<Figure>,
    /// The expected results, and whether they appeared.
    pub claims: Vec<Claim>,
}

/// An expected result, and whether it appeared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Claim {
    /// The expected result.
    pub says: String,
    /// Whether it appeared.
    pub held: bool,
    /// The measured numbers. Those of a scenario have their 95 % confidence intervals, and the number of runs.
    pub found: String,
}

impl Claim {
    pub(crate) fn new(says: impl Into<String>, held: bool, found: impl Into<String>) -> Self {
        Self { says: says.into(), held, found: found.into() }
    }

    /// Adds how many runs each of its points has had.
    fn after(self, runs: usize) -> Self {
        let runs = if runs == 1 { "1 run, so no confidence interval".to_owned() } else { format!("{runs} runs") };
        Self { found: format!("{} ({runs})", self.found), ..self }
    }
}

/// All scenarios, in the order of the report.
///
/// # Panics
///
/// When the file of a scenario is invalid.
pub fn scenarios() -> &'static [Scenario] {
    static ALL: LazyLock<Vec<Scenario>> = LazyLock::new(|| {
        all::FILES.iter().map(|file| toml::from_str(file).unwrap_or_else(|error| panic!("{error}"))).collect()
    });
    &ALL
}

/// The scenario with this name.
pub fn scenario(name: &str) -> Option<&'static Scenario> {
    scenarios().iter().find(|scenario| scenario.name == name)
}
