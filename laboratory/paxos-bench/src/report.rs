//! The report: for each scenario its question, the expected results, the measured results and the figures.

use paxos_plot::{Report, Section, Table};

use crate::{
    Claim, Did, Measured, Metric, Pulse, Results, SECOND, Scenario, Setting, Shown, Time,
    results::program,
    scenario::{own, starts_at_zero},
    statistics::statistic,
    window::format_time,
};

/// A scenario with its results.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// The scenario.
    pub scenario: &'static Scenario,
    /// The results of all runs.
    pub results: Results,
    /// The figures with their captions, and the expected results. These are only checked if the scenario ran completely
    /// and without changes.
    pub shown: Shown,
}

impl Experiment {
    /// Prepares `results` for a report.
    pub fn new(scenario: &'static Scenario, results: Results) -> Self {
        let is_own = results.points.iter().any(|measured| measured.cell.is_own());
        let is_changed = !results.changed().is_empty();
        let mut shown = if is_own || is_changed && scenario.has_no_question() {
            let name = scenario.figures().next().unwrap_or(&scenario.name);
            Shown { figures: own(name, &results), claims: Vec::new() }
        } else {
            scenario.shows(&results)
        };
        shown.figures.iter_mut().filter(|_| is_changed).for_each(starts_at_zero);
        let mut experiment = Self { scenario, results, shown };
        let (notes, Results { options, backend, whole, .. }) = (experiment.notes(), &experiment.results);
        let is_usual = ["", " --quick"].contains(&&**options) && !backend.is_real();
        for figure in &mut experiment.shown.figures {
            let (command, name) = if is_usual { ("reproduce", &*figure.name) } else { ("run", &*scenario.name) };
            figure.command = format!("{} bench {command} {name}{options}", paxos_server::args::called());
            figure.notes.extend(notes.clone());
            // The theoretical values are for the costs of the simulator.
            if backend.is_real() && !scenario.for_real {
                figure.chart.without_theory();
            }
        }
        // The expected results of most scenarios are for a cluster of servers, not for processes that share one
        // machine.
        if !whole || backend.is_real() != scenario.for_real {
            experiment.shown.claims.clear();
        }
        // The results of an earlier version can lack a curve that a claim needs.
        if experiment.results.program != program() {
            experiment.shown.claims.retain(|claim| !claim.found.contains("NaN"));
        }
        experiment
    }

    /// The options that changed the scenario, as the user typed them. Empty if there were none.
    pub fn changed(&self) -> String {
        self.results.changed()
    }

    /// The notes that apply to every figure of the scenario. They follow the figure's own notes.
    fn notes(&self) -> Vec<String> {
        let source = Some(&self.scenario.source).filter(|source| !source.is_empty() && self.change().is_none());
        let source = source.map(|source| format!("The scenario is based on {source}."));
        let conditions = format!("{} Settings fingerprint: {:016x}.", self.results.backend, self.fingerprint());
        source.into_iter().chain([conditions]).collect()
    }

    /// A note about the settings that the user has changed, and about the times that follow from them. `None` if there
    /// are no changes.
    pub fn change(&self) -> Option<String> {
        let changed = self.changed();
        let range = |of: fn(&Setting) -> Time| {
            let times = || self.results.points.iter().map(|measured| of(&measured.cell.setting));
            let [least, most] = [times().min(), times().max()].map(|time| format_time(time.unwrap_or(0)));
            if least == most { least } else { format!("{least} to {most}") }
        };
        let is_counted = self.results.points.iter().all(|measured| measured.cell.setting.is_counted());
        let length = if is_counted { String::new() } else { format!(", measurement {}", range(|it| it.length)) };
        let (warm_up, election) = (range(|it| it.warm_up), range(|it| it.timing.election.0));
        let (heartbeat, patience) = (range(|it| it.timing.heartbeat), range(|it| it.timing.patience));
        let timeouts =
            format!("heartbeat interval {heartbeat}, minimum election timeout {election}, client timeout {patience}");
        (!changed.is_empty()).then(|| format!("Changed: {changed}. Warm-up {warm_up}{length}, {timeouts}."))
    }

    /// A hash of the protocols and settings of all points. The same points have the same hash.
    pub fn fingerprint(&self) -> u64 {
        let cells = self.results.points.iter().map(|measured| &measured.cell);
        let points = cells.map(|cell| (cell.contender.name, &cell.panel, &cell.series, cell.x, &cell.setting));
        let text = serde_json::to_string(&points.collect::<Vec<_>>()).expect("settings are plain data");
        // FNV-1a
        text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
    }

    /// The section of the report about this scenario.
    pub fn section(&self) -> Section {
        let missing = self.results.points.iter().filter(|measured| !measured.holds());
        let missing =
            missing.map(|measured| vec![curve(measured), self.results.position(measured), measured.display_why()]);
        let missing = table("Points without results", &["curve", "point", "reason"], missing);
        let tables = [judged("Expected results", &self.shown.claims), missing];
        let Scenario { name, title, asks, expects, .. } = self.scenario;
        let text = match self.change() {
            Some(change) => vec![format!("The {name} scenario with modified settings. {change}")],
            None => vec![asks.clone(), format!("Expected: {expects}")],
        };
        let text = text
            .into_iter()
            .chain(self.scenario.paper().filter(|_| self.change().is_none()))
            .chain(self.change().map(|_| self.results.setup().join(" ")))
            .chain(self.warnings())
            .collect();
        Section {
            name: name.clone(),
            heading: title.clone(),
            text,
            tables: tables.into_iter().filter(|table| !table.rows.is_empty()).collect(),
            figures: self.shown.figures.clone(),
        }
    }
}

/// Checks the conditions under which the numbers are valid. `before` and `after` are the speed of the machine before
/// and after the runs.
pub fn validity(all: &[Experiment], before: &Pulse, after: &Pulse) -> Vec<Claim> {
    let untried = points(all).filter(|measured| measured.lacks_trials).count();
    let (points, void) = (points(all).count(), points(all).filter(|measured| has_failed(measured)).count());
    let short = |Experiment { results, .. }: &Experiment| {
        results
            .points
            .iter()
            .filter(|measured| {
                (measured.holds() || measured.is_unmeasured()) && (measured.runs.len() as u64) < results.seeds
            })
            .count()
    };
    let short: usize = all.iter().map(short).sum();
    let trials =
        if untried == 0 { String::new() } else { format!("; points with missing trial runs: {untried} of {points}") };
    let mut claims = vec![
        Claim::new("All checks passed in every run", void == 0, format!("void points: {void} of {points}")),
        Claim::new(
            "All requested runs were completed",
            short == 0 && untried == 0,
            format!("points with missing runs: {short} of {points}{trials}"),
        ),
    ];
    let real: Vec<&Results> = all.iter().map(|it| &it.results).filter(|results| results.backend.is_real()).collect();
    if !real.is_empty() {
        let drift = before.drift(after);
        let load = before.load.map_or_else(|| "unknown".into(), |load| format!("load average {load}"));
        let busiest = real.iter().flat_map(|results| &results.points).filter_map(asking).fold(0.0, f64::max);
        claims.extend([
            Claim::new("The machine was idle before the runs", before.load.is_some_and(|load| load < 0.5), load),
            Claim::new(
                "The machine's speed changed by less than 20% during the runs",
                drift < 1.2,
                format!("the largest change was by a factor of {drift:.2}"),
            ),
            Claim::new(
                "The clients used less than half a CPU core, so they weren't the bottleneck",
                busiest < 50.0,
                format!("at most {busiest:.0}% of a core"),
            ),
        ]);
    }
    claims
}

fn points(all: &[Experiment]) -> impl Iterator<Item = &Measured> {
    all.iter().flat_map(|experiment| &experiment.results.points)
}

/// Whether a point is void for a reason other than an interruption.
fn has_failed(measured: &Measured) -> bool {
    measured.is_void() && !measured.is_unmeasured()
}

/// The largest part of a processor that the clients used in a run, in percent.
fn asking(measured: &Measured) -> Option<f64> {
    let length = measured.cell.setting.length.max(SECOND / 10) as f64;
    let share = |did: &Did| did.asking.map(|time| 100.0 * time as f64 / length);
    measured.runs.iter().filter_map(|run| share(&run.did)).reduce(f64::max)
}

/// Creates a report of several scenarios. `facts` describe the program and the machine.
pub fn report(all: &[Experiment], facts: Vec<(String, String)>, validity: &[Claim]) -> Report {
    let claims: Vec<&Claim> = all.iter().flat_map(|experiment| &experiment.shown.claims).collect();
    let held = claims.iter().filter(|claim| claim.held).count();
    let runs: usize = points(all).map(|measured| measured.runs.len()).sum();
    let counted = match points(all).filter(|measured| has_failed(measured)).count() {
        0 if runs == 0 && points(all).any(Measured::is_unmeasured) => {
            "Nothing was measured, because the command was interrupted before it completed a run.".into()
        }
        0 if runs == 0 => {
            "Nothing was measured, because none of these scenarios can run on the selected backend.".into()
        }
        0 => format!(
            "Every run is valid ({runs} in total): the client histories were linearizable, and acknowledged writes \
             survived a simultaneous crash of all nodes under load. Wherever the simulator could observe the votes, no \
             slot had two chosen values."
        ),
        1 => "One point is void and isn't plotted. The tables below show what went wrong.".into(),
        void => format!("{void} points are void and aren't plotted. The tables below show what went wrong."),
    };
    let expected = format!("Expected results confirmed: {held} of {}.", claims.len());
    let conditions = Section {
        name: "validity".into(),
        heading: "Are these results valid?".into(),
        text: vec![
            "Check these conditions before you rely on the results. Any conditions about the machine or its CPU apply \
             only to measurements on real nodes, because simulated results don't depend on the machine. The file \
             manifest.json records the machine's speed before and after the runs. To measure the CPU time of a single \
             operation, run: cargo bench"
                .into(),
        ],
        tables: vec![judged("Conditions", validity)],
        ..Section::default()
    };
    let numbers = Section {
        name: "numbers".into(),
        heading: "All measurements".into(),
        text: vec![
            "Each row is one valid point. Latency percentiles are computed from the pooled operations of all its runs, \
             and the other values are medians over the runs. To make your own plots, use points.csv, runs.csv, \
             regions.csv, nodes.csv and timeline.csv, which contain this data and more."
                .into(),
        ],
        tables: all.iter().map(numbers).collect(),
        ..Section::default()
    };
    Report {
        title: "Comparison of consensus protocols".into(),
        lead: [counted].into_iter().chain((!claims.is_empty()).then_some(expected)).collect(),
        facts,
        sections: [conditions].into_iter().chain(all.iter().map(Experiment::section)).chain([numbers]).collect(),
    }
}

fn table(caption: &str, head: &[impl ToString], rows: impl Iterator<Item = Vec<String>>) -> Table {
    Table { caption: caption.into(), head: head.iter().map(ToString::to_string).collect(), rows: rows.collect() }
}

fn judged(caption: &str, claims: &[Claim]) -> Table {
    let met = |claim: &Claim| if claim.held { "yes" } else { "no" };
    let rows = claims.iter().map(|claim| vec![claim.says.clone(), met(claim).into(), claim.found.clone()]);
    table(caption, &["expected", "met", "measured"], rows)
}

/// The name of a point's curve.
fn curve(Measured { cell, .. }: &Measured) -> String {
    cell.display(&cell.series)
}

/// The heading of a metric's column.
const fn heading(metric: Metric) -> &'static str {
    match metric {
        Metric::Offered => "offered load (ops/s)",
        Metric::Answered => "throughput (ops/s)",
        Metric::InTime => "completed in time (%)",
        Metric::Unanswered => "operations without a reply",
        Metric::Messages => "messages/op",
        Metric::Bytes => "bytes sent/op",
        Metric::Syncs => "syncs/op",
        Metric::Written => "bytes written/op",
        Metric::Busiest => "busiest node's share of bytes sent (%)",
        Metric::Processor => "CPU time (µs/op)",
        Metric::Fast => "slots chosen in a fast ballot (%)",
        Metric::Gap => "longest time without a reply (ms)",
        Metric::Leaderless => "longest time without a leader (ms)",
        Metric::Conflicts => "conflicts (%)",
        Metric::MostAsked => "largest share of replies from one node (%)",
    }
}

/// A table with the numbers of every valid cell.
fn numbers(experiment: &Experiment) -> Table {
    let fixed = ["curve", "point", "median latency (ms)", "p99 latency (ms)"];
    let metrics = Metric::ALL.map(heading);
    let row = |measured: &Measured| {
        let names = ["p50", "p99"].into_iter().chain(Metric::ALL.into_iter().map(Metric::name));
        let numbers = names.map(|name| number(measured.number(&statistic(name))));
        [curve(measured), experiment.results.position(measured)].into_iter().chain(numbers).collect()
    };
    let rows = experiment.results.points.iter().filter(|measured| measured.holds()).map(row);
    table(&experiment.scenario.title, &[&fixed[..], &metrics].concat(), rows)
}

/// A number with two decimals, or with fewer if it is 10 or more. A dash if it is unknown.
fn number(value: f64) -> String {
    match value.abs() {
        nothing if nothing.is_nan() => "–".into(),
        0.0 => "0".into(),
        large if 100.0 <= large => format!("{value:.0}"),
        middle if 10.0 <= middle => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}
