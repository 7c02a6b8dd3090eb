//! The report: for each scenario its question, the expected results, the measured results and the figures.

use paxos_plot::{Report, Section, Table};

use crate::{
    Claim, Did, Measured, Metric, Pulse, Results, SECOND, Scenario, Setting, Shown, Time,
    results::program,
    scenario::{own, starts_at_zero},
    statistics::statistic,
    window::shown,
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

    /// What all figures say below their warnings. Their command has the changed settings, but not the lines of a
    /// schedule.
    fn notes(&self) -> Vec<String> {
        // If the user stopped the command, there are fewer runs than requested.
        let Results { points, seeds, backend, .. } = &self.results;
        let drawn = || points.iter().filter(|measured| measured.holds()).map(|it| it.runs.len() as u64);
        let (least, most) = (drawn().min().unwrap_or(*seeds), drawn().max().unwrap_or(*seeds));
        let runs = match (least, most) {
            (1, 1) => "One run".to_owned(),
            (least, most) if least == most => format!("{least} runs"),
            (least, most) => format!("{least} to {most} runs"),
        };
        let mut repeated = points.iter().filter(|measured| 1 < measured.runs.len()).peekable();
        let is_deterministic = repeated.peek().is_some() && repeated.all(|measured| measured.is_deterministic());
        let sure = match least {
            _ if is_deterministic => {
                "All runs of a point are equal, because nothing in them is random. So there are no intervals"
            }
            1 => "One run does not show how much runs differ",
            // With five runs, a 95 % interval contains the true mean in about 82 of 100 cases, and with ten runs in 90.
            2..20 => "The intervals (bootstrap over runs) are rather too short, because there are few runs",
            _ => "The intervals have 95 % confidence (bootstrap over runs)",
        };
        let first = self.results.runs().map(|run| run.seed).min().unwrap_or(0);
        let settings = format!(
            "{runs} of each point, with seeds from {first}. {sure}. Fingerprint of the settings: {:016x}.",
            self.fingerprint()
        );
        let source = Some(&self.scenario.source).filter(|source| !source.is_empty() && self.change().is_none());
        let source = source.map(|source| format!("After {source}."));
        let faults = self.results.setup().into_iter().filter(|line| line.starts_with("Faults"));
        faults.chain(source).chain([backend.to_string(), settings]).collect()
    }

    /// A note about the settings that the user has changed, and about the times that follow from them. `None` if there
    /// are no changes.
    pub fn change(&self) -> Option<String> {
        let changed = self.changed();
        let range = |of: fn(&Setting) -> Time| {
            let times = || self.results.points.iter().map(|measured| of(&measured.cell.setting));
            let [least, most] = [times().min(), times().max()].map(|time| shown(time.unwrap_or(0)));
            if least == most { least } else { format!("{least} to {most}") }
        };
        let is_counted = self.results.points.iter().all(|measured| measured.cell.setting.is_counted());
        let length = if is_counted { String::new() } else { format!(", measurement {}", range(|it| it.length)) };
        let (warm_up, election) = (range(|it| it.warm_up), range(|it| it.timing.election.0));
        let (heartbeat, patience) = (range(|it| it.timing.heartbeat), range(|it| it.timing.patience));
        let timeouts =
            format!("heartbeat {heartbeat}, shortest election timeout {election}, patience of clients {patience}");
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
        let missing = missing.map(|measured| vec![measured.cell.series.clone(), place(measured), measured.why()]);
        let missing = table("Points without numbers", &["curve", "point", "reason"], missing);
        let tables = [judged("Expected results", &self.shown.claims), missing];
        let Scenario { name, title, asks, expects, .. } = self.scenario;
        let text = match self.change() {
            Some(change) => vec![format!("The scenario {name} with other settings. {change}")],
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
    let (points, void) = (points(all).count(), points(all).filter(|measured| measured.is_void()).count());
    let short = |Experiment { results, .. }: &Experiment| {
        results
            .points
            .iter()
            .filter(|measured| measured.holds() && (measured.runs.len() as u64) < results.seeds)
            .count()
    };
    let short: usize = all.iter().map(short).sum();
    let mut claims = vec![
        Claim::new("All checks passed in every run", void == 0, format!("{void} of {points} points are void")),
        Claim::new("Every point has all its runs", short == 0, format!("{short} of {points} points have fewer")),
    ];
    let real: Vec<&Results> = all.iter().map(|it| &it.results).filter(|results| results.backend.is_real()).collect();
    if !real.is_empty() {
        let drift = before.drift(after);
        let load = before.load.map_or_else(|| "unknown".into(), |load| format!("load average {load}"));
        let busiest = real.iter().flat_map(|results| &results.points).filter_map(asking).fold(0.0, f64::max);
        claims.extend([
            Claim::new("The machine was idle before the runs", before.load.is_some_and(|load| load < 0.5), load),
            Claim::new(
                "The machine was as fast after the runs as before, within 20 %",
                drift < 1.2,
                format!("the largest change was by a factor of {drift:.2}"),
            ),
            Claim::new(
                "The clients used less than half a processor, so they did not slow down the measurement",
                busiest < 50.0,
                format!("at most {busiest:.0} % of a processor"),
            ),
        ]);
    }
    claims
}

fn points(all: &[Experiment]) -> impl Iterator<Item = &Measured> {
    all.iter().flat_map(|experiment| &experiment.results.points)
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
    let counted = match points(all).filter(|measured| measured.is_void()).count() {
        0 if runs == 0 => "Nothing was measured: none of these scenarios can run there.".into(),
        0 => format!(
            "All {runs} runs are valid. Their client histories were linearizable, and acknowledged writes were still \
             there after all nodes had crashed at once, under load. Where the simulator saw the votes, no slot had \
             two chosen values."
        ),
        void => {
            format!("{void} points are void, and they are not drawn. The tables show what is wrong with their runs.")
        }
    };
    let expected = format!("{held} of {} expected results appeared.", claims.len());
    let conditions = Section {
        name: "validity".into(),
        heading: "Are these numbers valid?".into(),
        text: vec![
            "They are valid only if all of these conditions are met. The file manifest.json shows how fast the machine \
             was before and after the runs. To measure what a single operation costs, run: cargo bench -p benches"
                .into(),
        ],
        tables: vec![judged("Conditions", validity)],
        ..Section::default()
    };
    let numbers = Section {
        name: "numbers".into(),
        heading: "All numbers".into(),
        text: vec![
            "Each row is one valid point. Latencies are percentiles of the operations of all its runs, and other numbers \
             are medians over the runs. The files points.csv, runs.csv, regions.csv, \
             nodes.csv and timeline.csv have these numbers and more, for figures of your own."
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
    table(caption, &["expected", "met", "found"], rows)
}

/// The position of a cell on its curve, as text.
fn place(measured: &Measured) -> String {
    let (panel, place) = (&measured.cell.panel, measured.cell.place());
    if panel.is_empty() { place } else { format!("{panel}: {place}") }
}

/// A table with the numbers of every valid cell.
fn numbers(experiment: &Experiment) -> Table {
    let fixed = ["curve", "point", "median latency, ms", "99th percentile, ms"].map(String::from);
    let metrics =
        Metric::ALL.map(|metric| format!("{}, {}", metric.name(), metric.unit()).trim_end_matches(", ").to_owned());
    let row = |measured: &Measured| {
        let names = ["p50", "p99"].into_iter().chain(Metric::ALL.into_iter().map(Metric::name));
        let numbers = names.map(|name| number(measured.number(&statistic(name))));
        [measured.cell.series.clone(), place(measured)].into_iter().chain(numbers).collect()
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
