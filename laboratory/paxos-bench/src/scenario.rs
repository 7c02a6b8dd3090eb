//! Defines the benchmark scenarios: what each one compares, and which results it expects.
//!
//! The scenarios are TOML files in `scenarios/`, whose README explains the format. A scenario states which protocol
//! should win and which should lose, and checks these *claims* after its runs. If one protocol won every scenario, its
//! weaknesses would go unmeasured. The report also lists the claims that weren't confirmed.

mod all;
mod charts;
mod machine;
mod notes;
mod regions;

use std::sync::LazyLock;

use paxos_plot::{Axis, Figure};
use serde::{Deserialize, Serialize};

use crate::{
    Cell, Contender, Costs, Estimate, Measured, Number, Results, Setting, contender, contenders, numbers::group_digits,
    statistics::statistic,
};

pub(crate) use charts::{EXTRA_FIGURE_SUFFIXES, custom_figures, start_throughput_axes_at_zero};

/// The grey that charts use for values that weren't measured here.
const THEORY_HUE: u8 = 9;

/// A benchmark scenario: a question, and the runs that answer it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The scenario's name on the command line and in files.
    pub name: String,
    /// The scenario's heading in the report.
    pub title: String,
    /// The question that its runs answer.
    pub asks: String,
    /// The expected answer: which protocols win and which lose.
    pub expects: String,
    /// The paper whose experiment the scenario reproduces. Empty if there is none.
    #[serde(default)]
    pub(crate) source: String,
    /// How the scenario differs from the experiment in that paper.
    #[serde(default)]
    differs: String,
    /// The number of runs per point, with [`Effort::Quick`] and with [`Effort::Full`].
    pub seeds: (u64, u64),
    /// Whether the scenario measures this machine and therefore needs real nodes.
    #[serde(default)]
    pub for_real: bool,
    /// Whether only the network takes time. Otherwise the nodes have the costs of small servers.
    #[serde(default)]
    free: bool,
    /// The overrides for all points, in the syntax of `--set`.
    #[serde(default)]
    set: String,
    /// The additional overrides for [`Effort::Quick`].
    #[serde(default)]
    quick: String,
    /// The settings that the names of its panels, points and curves describe, besides those that it varies.
    #[serde(default)]
    pub(crate) names_depend_on: Vec<String>,
    /// The parts of the scenario that can be plotted separately.
    #[serde(default = "one_part")]
    panels: Vec<Part>,
    /// The positions on the horizontal axis.
    #[serde(default = "one_part")]
    points: Vec<Part>,
    /// The protocols that each get a curve named after them.
    #[serde(default)]
    protocols: Vec<String>,
    #[serde(default)]
    curves: Vec<Named>,
    figures: Vec<Drawing>,
}

/// A panel or a position on the horizontal axis, as written in a scenario file.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Part {
    /// The name of a panel.
    name: String,
    /// The position on the axis.
    x: f64,
    /// The name of the position, if it isn't a plain number.
    label: String,
    /// The overrides for this part, in the syntax of `--set`.
    set: String,
    /// The faults for this part, as lines of a schedule.
    faults: Vec<String>,
    /// The only effort at which this part runs, or `None` if it always runs.
    only: Option<Effort>,
    /// A panel's own positions, which replace the scenario's.
    points: Vec<Self>,
    /// A panel's own protocols, which replace the scenario's.
    protocols: Vec<String>,
    /// A panel's own curves, which are added to the scenario's.
    curves: Vec<Named>,
}

/// The default for a scenario that lists no panels or no points.
fn one_part() -> Vec<Part> {
    vec![Part::default()]
}

/// A curve with its own name and overrides, rather than one that is named after its protocol.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Named {
    /// The name by which claims refer to the curve.
    id: String,
    protocol: String,
    name: String,
    #[serde(default)]
    set: String,
}

/// The description of a figure in a scenario file. It can be drawn several times, once per panel.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Drawing {
    /// The name of each figure to draw.
    names: Vec<String>,
    /// The panel to draw for each name. If this is empty, the figure shows all panels.
    panels: Vec<String>,
    title: String,
    /// The start of the caption, which must be true whichever protocols are drawn.
    says: String,
    /// The rest of the caption. Each entry lists the protocols that the figure must draw, followed by a sentence.
    about: Vec<(String, String)>,
    chart: charts::Form,
    x: Axis,
    y: Axis,
    /// The name of the statistic to plot.
    of: String,
    /// The results from the paper. In a distribution, each entry is a caption and the positions of its lines. In a bar
    /// chart, it is a curve's name and the bars to draw below that curve's.
    paper: Vec<(String, Vec<f64>)>,
    /// The expected results, each as a statement, a condition and a template for the measured values.
    claims: Vec<[String; 3]>,
}

impl Scenario {
    /// Returns the names of the scenario's figures.
    pub fn figures(&self) -> impl Iterator<Item = &str> {
        self.figures.iter().flat_map(|figure| &figure.names).map(String::as_str)
    }

    /// Returns whether the scenario has no predefined figures, so that the user's overrides determine what it compares.
    pub(crate) fn is_custom(&self) -> bool {
        self.figures.iter().all(|figure| matches!(figure.chart, charts::Form::Own))
    }

    /// Cites the paper whose experiment the scenario reproduces and explains the differences, if there is such a paper.
    pub fn paper(&self) -> Option<String> {
        (!self.source.is_empty()).then(|| format!("Source: {}. Differences: {}", self.source, self.differs))
    }

    /// Returns the points to measure.
    ///
    /// # Panics
    ///
    /// Panics if the scenario contains an invalid setting.
    pub fn cells(&self, effort: Effort) -> Vec<Cell> {
        let is_included = |part: &&Part| part.only.is_none_or(|only| only == effort);

        let mut cells = Vec::new();
        for panel in self.panels.iter().filter(is_included) {
            let points = if panel.points.is_empty() { &self.points } else { &panel.points };
            for point in points.iter().filter(is_included) {
                for (contender, series, curve_overrides) in self.curves_in(panel) {
                    let quick_overrides = if effort == Effort::Quick { &*self.quick } else { "" };
                    let overrides = [&self.set, &panel.set, &point.set, curve_overrides, quick_overrides].join(" ");
                    let setting = self.build_setting(&overrides.replace("{x}", &point.x.to_string()), [panel, point]);
                    cells.push(Cell {
                        contender,
                        panel: panel.name.clone(),
                        series: series.to_owned(),
                        x: point.x,
                        label: point.label.clone(),
                        setting,
                    });
                }
            }
        }
        cells
    }

    /// Returns the protocol, name and overrides of each curve in a panel.
    fn curves_in<'a>(&'a self, panel: &'a Part) -> Vec<(&'static Contender, &'a str, &'a str)> {
        let protocols = if panel.protocols.is_empty() { &self.protocols } else { &panel.protocols };
        let find_contender = |name: &String| contender(name).unwrap_or_else(|| panic!("unknown protocol {name:?}"));
        let default_curve = |contender: &'static Contender| (contender, contender.title, "");
        if protocols.is_empty() && self.curves.is_empty() && panel.curves.is_empty() {
            return contenders().iter().map(default_curve).collect();
        }

        let named_curves = self.curves.iter().chain(&panel.curves);
        let named_curves = named_curves.map(|curve| (find_contender(&curve.protocol), &*curve.name, &*curve.set));
        protocols.iter().map(|name| default_curve(find_contender(name))).chain(named_curves).collect()
    }

    /// Builds a point's setting from its overrides and the faults of its panel and position.
    fn build_setting(&self, overrides: &str, parts: [&Part; 2]) -> Setting {
        let costs = if self.free { Costs::FREE } else { Costs::SERVER };
        let base = Setting { costs, ..Setting::default() };
        let faults = parts.map(|part| part.faults.join("\n")).join("\n");
        let changed = base.with_all(overrides).and_then(|setting| setting.failing(&faults));
        changed.unwrap_or_else(|reason| panic!("{}: {reason}", self.name))
    }

    /// Returns the points for these protocols. A protocol that isn't part of the scenario gets copies of the points of
    /// the scenario's first protocol.
    pub fn cells_of(&self, effort: Effort, protocols: &[&'static Contender]) -> Vec<Cell> {
        let all_cells = self.cells(effort);
        let is_in_scenario = |name: &str| all_cells.iter().any(|cell| cell.contender.name == name);
        let first_protocol = all_cells.first().map_or("", |cell| cell.contender.name);

        let mut cells = Vec::new();
        for contender in protocols {
            let template = if is_in_scenario(contender.name) { contender.name } else { first_protocol };
            for cell in all_cells.iter().filter(|cell| cell.contender.name == template) {
                cells.push(if template == contender.name { cell.clone() } else { cell.with_contender(contender) });
            }
        }
        cells
    }

    /// Draws the scenario's figures and checks its expected results.
    pub fn shows(&self, results: &Results) -> Shown {
        let mut figures = Vec::new();
        let mut claims = Vec::new();
        let calibration = machine::calibrate(results);
        let predictions = machine::predictions(results, calibration.as_ref());

        for drawing in &self.figures {
            // The empty name stands for all panels.
            let panels = drawing.panels.iter().map(String::as_str).chain([""]);
            for (name, panel) in drawing.names.iter().zip(panels) {
                let panel_results = if panel.is_empty() { results.clone() } else { results.panel(panel) };
                if panel_results.points.is_empty() {
                    continue; // the panel doesn't run at this effort
                }

                let mut figure = charts::draw(drawing, name, panel, &panel_results, &predictions);
                if !panel_results.is_described_by(&drawing.says) || results.backend.is_real() != self.for_real {
                    figure.says = format!("The {} scenario with modified settings.", self.name);
                }
                figure.notes.extend(self.describe_omission(panel, results));
                figures.push(figure);
                claims.extend(self.check_claims(drawing, panel, &panel_results));
            }
        }

        claims.extend(machine::message_and_sync_claims(results, calibration.as_ref()));
        Shown { figures, claims }
    }

    /// Says which of the selected protocols each panel leaves out.
    pub(crate) fn omissions(&self, results: &Results) -> impl Iterator<Item = String> {
        self.panels.iter().filter_map(|panel| self.describe_omission(&panel.name, results))
    }

    /// Says which protocols in `results` the scenario doesn't run in `panel`. Returns `None` if there are none, or if
    /// the scenario ran in full, in which case the user didn't request those protocols.
    fn describe_omission(&self, panel: &str, results: &Results) -> Option<String> {
        let effort = results.effort();
        let has_panel = |cells: Vec<Cell>| cells.iter().any(|cell| cell.panel == panel);
        if results.whole || panel.is_empty() || !has_panel(self.cells(effort)) {
            return None;
        }

        let protocols = results.distinct_by(|cell| cell.contender.name).map(|cell| cell.contender);
        let omitted = protocols.filter(|protocol| !has_panel(self.cells_of(effort, &[protocol])));
        let names = omitted.map(|protocol| protocol.name).collect::<Vec<_>>().join(", ");
        (!names.is_empty())
            .then(|| format!("The scenario runs \"{panel}\" with only some protocols, and leaves out {names}."))
    }

    /// Checks a figure's claims against the results of one panel.
    fn check_claims(&self, drawing: &Drawing, panel: &str, results: &Results) -> Vec<Claim> {
        let valid_points = results.points.iter().filter(|point| point.holds());
        let min_runs = valid_points.map(|point| point.runs.len()).min().unwrap_or(0);

        let evaluate = |text: &str| self.evaluate_expression(text, results, &drawing.of);
        let is_ascending = |[left, right]: [&str; 2]| evaluate(left).value < evaluate(right).value;
        let has_unrecorded_operand = |sides: [&str; 2]| {
            let mut operands = sides.into_iter().flat_map(|side| side.split(['*', '/']));
            operands.any(|operand| self.is_unrecorded(operand.trim(), results, &drawing.of))
        };

        let check_claim = |[statement, condition, template]: &[String; 3]| {
            let failures: Vec<_> = comparisons(condition).filter(|sides| !is_ascending(*sides)).collect();
            let held = failures.is_empty();
            let lacks_data = !held && failures.into_iter().all(has_unrecorded_operand);

            let found = fill_template(template, min_runs, evaluate);
            Claim { says: statement.replace("{panel}", panel), held, found, lacks_data }.with_run_count(min_runs)
        };
        drawing.claims.iter().map(check_claim).collect()
    }

    /// Evaluates a product or quotient in a claim, such as `0.7 * multi@20`.
    fn evaluate_expression(&self, text: &str, results: &Results, default_statistic: &str) -> Estimate {
        let quotient = |text: &str| {
            text.split('/')
                .map(|operand| self.evaluate_operand(operand.trim(), results, default_statistic))
                .reduce(Estimate::divided_by)
        };
        text.split('*').filter_map(quotient).fold(Estimate::exactly(1.0), Estimate::multiplied_by)
    }

    /// Evaluates an operand in a claim: a number, or `CURVE.STATISTIC@POSITION` as in `multi.p50@20`. Returns NaN if
    /// the point isn't valid.
    fn evaluate_operand(&self, text: &str, results: &Results, default_statistic: &str) -> Estimate {
        if let Ok(number) = text.parse() {
            return Estimate::exactly(number);
        }

        let (points, statistic) = self.resolve_operand(text, results, default_statistic);
        let estimates = points.into_iter().filter_map(|point| point.estimate(&statistic));
        estimates.max_by(|left, right| left.value.total_cmp(&right.value)).unwrap_or(Estimate::exactly(f64::NAN))
    }

    /// Returns whether `results` lack an operand's point or quantity. A run that failed a check or left operations
    /// unanswered doesn't count, because that is a result.
    fn is_unrecorded(&self, text: &str, results: &Results, default_statistic: &str) -> bool {
        text.parse::<f64>().is_err() && {
            let (points, statistic) = self.resolve_operand(text, results, default_statistic);
            points.iter().all(|point| point.holds() && point.has_known_latency() && point.number(&statistic).is_nan())
        }
    }

    /// Returns the points and the statistic that an operand refers to.
    fn resolve_operand<'a>(
        &self,
        text: &str,
        results: &'a Results,
        default_statistic: &str,
    ) -> (Vec<&'a Measured>, Number) {
        let (reference, position) = text.split_once('@').unwrap_or((text, "0"));
        let (id, statistic_name) = reference.split_once('.').unwrap_or((reference, default_statistic));

        let mut named_curves = self.curves.iter().chain(self.panels.iter().flat_map(|panel| &panel.curves));
        let series = named_curves
            .find(|curve| curve.id == id)
            .map(|curve| curve.name.as_str())
            .or_else(|| Some(contender(id)?.title))
            .unwrap_or_else(|| panic!("{}: there is no curve {id:?}", self.name));

        let points = match position.parse() {
            Ok(x) => Vec::from_iter(results.at(series, x)),
            // `@most` selects the largest value of the whole curve.
            Err(_) => results.places().into_iter().filter_map(|(x, _)| results.at(series, x)).collect(),
        };
        (points, statistic(statistic_name))
    }
}

/// Splits a claim's condition, such as `100 < multi < 600 and cas < 20`, into the two sides of each comparison.
fn comparisons(condition: &str) -> impl Iterator<Item = [&str; 2]> {
    condition.split(" and ").flat_map(|chain| chain.split('<').zip(chain.split('<').skip(1)).map(Into::into))
}

/// Replaces each placeholder in a template such as `{multi@20:1} ms` with its value and margin of error.
fn fill_template(template: &str, runs: usize, evaluate: impl Fn(&str) -> Estimate) -> String {
    let mut parts = template.split(['{', '}']);
    let mut text = parts.next().unwrap_or_default().to_owned();
    while let (Some(placeholder), Some(literal)) = (parts.next(), parts.next()) {
        let (expression, decimals) = placeholder.split_once(':').unwrap_or((placeholder, "0"));
        let decimals = decimals.parse().expect("a number of decimals");
        text += &(evaluate(expression).format(decimals, runs) + literal);
    }
    text
}

/// How thoroughly to measure a scenario, in terms of points and runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Effort {
    /// Few points and runs. This is enough to show the large differences between protocols.
    Quick,
    /// Many points and runs. This takes several times as long and gives confidence intervals.
    Full,
}

/// The figures and checked claims for a scenario's results.
#[derive(Clone, Debug, PartialEq)]
pub struct Shown {
    /// The figures, with notes about their points and runs. Their commands aren't filled in yet.
    pub figures: Vec<Figure>,
    /// The expected results, and whether they were confirmed.
    pub claims: Vec<Claim>,
}

/// An expected result, and whether the measurements confirmed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Claim {
    /// The statement of the expected result.
    pub says: String,
    /// Whether the measurements confirmed it.
    pub held: bool,
    /// The measured values. In a scenario's claims, these include their 95% confidence intervals and the number of
    /// runs.
    pub found: String,
    /// Whether it failed only because the results don't contain a point or a quantity that it needs.
    #[serde(skip)]
    pub(crate) lacks_data: bool,
}

impl Claim {
    pub(crate) fn new(statement: impl Into<String>, held: bool, measured_values: impl Into<String>) -> Self {
        Self { says: statement.into(), held, found: measured_values.into(), lacks_data: false }
    }

    /// Returns the measured values for display, without the number of runs, which a list of claims states only once.
    pub(crate) fn measured_values(&self) -> String {
        match self.found.rsplit_once(" (") {
            Some((values, run_count)) if run_count.contains(" run") => group_digits(values),
            _ => group_digits(&self.found),
        }
    }

    /// Appends the number of runs per point to the measured values.
    fn with_run_count(self, runs: usize) -> Self {
        let run_count = if runs == 1 { "1 run, so no confidence interval".to_owned() } else { format!("{runs} runs") };
        Self { found: format!("{} ({run_count})", self.found), ..self }
    }
}

/// Returns all scenarios, in the order in which the report presents them.
///
/// # Panics
///
/// Panics if a scenario file is invalid.
pub fn scenarios() -> &'static [Scenario] {
    static SCENARIOS: LazyLock<Vec<Scenario>> = LazyLock::new(|| {
        all::FILES.iter().map(|file| toml::from_str(file).unwrap_or_else(|error| panic!("{error}"))).collect()
    });
    &SCENARIOS
}

/// Returns the scenario with this name.
pub fn scenario(name: &str) -> Option<&'static Scenario> {
    scenarios().iter().find(|scenario| scenario.name == name)
}
