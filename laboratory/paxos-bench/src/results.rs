//! The results of a scenario: its points with their runs.

use std::{
    collections::BTreeSet,
    fs,
    ops::Range,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    thread,
    time::UNIX_EPOCH,
};

use serde::{Deserialize, Serialize};

use crate::{Backend, Cell, Estimate, Metric, Run, Statistic, change::key_of, statistics::estimate};

/// A cell of a scenario, with its runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Measured {
    /// The protocol and the settings of the runs.
    #[serde(flatten)]
    pub cell: Cell,
    /// The reason why runs are missing, if it is known.
    pub missing: Option<Missing>,
    /// The runs, in the order of their seeds. Some are missing if the user stopped the command.
    pub runs: Vec<Run>,
    /// What the protocol gains without our limits. `None` until [`Results::try_without_limits`] has found out.
    #[serde(default)]
    pub(crate) gains: Option<Vec<String>>,
    /// What the choices that the user has not made would change: sentences, each with the numbers of this point.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) choices: Vec<(String, String)>,
    /// Whether its trial runs were interrupted. An absent `gains` doesn't imply this, because real nodes and early
    /// versions have no trials.
    #[serde(default)]
    pub(crate) lacks_trials: bool,
}

/// The reason why a cell has no numbers, or too few runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Missing {
    /// It cannot run on this backend, so there was no attempt.
    Impossible(String),
    /// Its measurement is too short, or its real nodes failed: for example, a node ended unexpectedly.
    Failed(String),
}

impl Measured {
    /// Whether it could run here but has no valid numbers: a check failed, the nodes failed, or there is no run.
    pub fn is_void(&self) -> bool {
        !self.holds() && !matches!(self.missing, Some(Missing::Impossible(_)))
    }

    /// Whether the command was interrupted before it completed a run of this point.
    pub(crate) const fn is_unmeasured(&self) -> bool {
        self.missing.is_none() && self.runs.is_empty()
    }

    /// Whether it can run and has no run with this seed yet.
    fn needs_run(&self, seed: u64) -> bool {
        self.missing.is_none() && self.runs.iter().all(|run| run.seed != seed)
    }

    /// The reason why it has no numbers. Empty if it has numbers. Scripts read this text in the JSON output and may
    /// test its prefix.
    pub fn why(&self) -> String {
        match (&self.missing, self.runs.iter().find(|run| !run.verdict.holds())) {
            (Some(Missing::Impossible(why)), _) => format!("not possible here: {why}"),
            (Some(Missing::Failed(why)), _) => format!("void: {why}"),
            (None, Some(run)) => format!("void: seed {}: {}", run.seed, run.verdict.why.join("; ")),
            (None, None) if self.is_unmeasured() => "void: there was no run".into(),
            (None, None) => String::new(),
        }
    }

    /// The text that tables show for [`why`](Self::why). They don't call a point void if it was only interrupted.
    pub(crate) fn display_why(&self) -> String {
        if self.is_unmeasured() { "not measured: no run was completed".into() } else { self.why() }
    }

    /// The value of `statistic` for all its runs, also if they are not valid.
    ///
    /// # Panics
    ///
    /// Some statistics panic when there is no run.
    pub fn number(&self, statistic: Statistic<'_>) -> f64 {
        statistic(&self.all_runs())
    }

    pub(crate) fn all_runs(&self) -> Vec<&Run> {
        self.runs.iter().collect()
    }

    /// The value of `statistic` with its interval. `None` if it has no valid numbers.
    pub fn estimate(&self, statistic: Statistic<'_>) -> Option<Estimate> {
        self.holds().then(|| estimate(&self.runs, statistic))
    }

    /// Whether it has several runs, and all of them gave the same numbers. Then nothing in them was random, so an
    /// interval would have no meaning.
    pub fn is_deterministic(&self) -> bool {
        let numbers = |run: &Run| Metric::ALL.map(|metric| run.number(metric).to_bits());
        let is_same = |pair: &[Run]| pair[0].latency == pair[1].latency && numbers(&pair[0]) == numbers(&pair[1]);
        1 < self.runs.len() && self.runs.windows(2).all(is_same)
    }

    /// Whether its runs show how much they differ, so that its numbers have an interval.
    pub fn has_interval(&self) -> bool {
        1 < self.runs.len() && !self.is_deterministic()
    }

    /// Whether it has runs, all of them are valid, and no run has failed.
    pub fn holds(&self) -> bool {
        self.missing.is_none() && !self.runs.is_empty() && self.runs.iter().all(|run| run.verdict.holds())
    }
}

/// The results of a scenario, and how they were measured. This is the content of a results file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Results {
    /// A text that identifies the build of the program. The results of two builds may differ, so their runs are never
    /// combined.
    pub(crate) program: String,
    /// The backend that runs it.
    pub backend: Backend,
    /// The intended number of runs of each point.
    pub seeds: u64,
    /// Whether the scenario runs completely and without changes, so that its expected results can be checked.
    pub whole: bool,
    /// The options of `paxos bench run` that repeat these runs, each with a space before it.
    pub options: String,
    /// All points, in the order of the scenario.
    pub points: Vec<Measured>,
    /// Whether the latest measurement was stopped before it had made all its runs. Counting runs wouldn't tell, because
    /// several commands can add different numbers of runs to one report.
    #[serde(default)]
    pub(crate) is_incomplete: bool,
}

impl Results {
    /// The cells as they will be measured on this backend, without runs.
    pub fn new(cells: Vec<Cell>, backend: Backend, seeds: u64, whole: bool, options: &str) -> Self {
        let point = |cell: Cell| {
            let possible = backend.can(&cell).map_err(Missing::Impossible);
            let cell = Cell { setting: backend.adapt(cell.setting), ..cell };
            let missing = possible.and_then(|()| cell.setting.check_window().map_err(Missing::Failed)).err();
            Measured { cell, missing, runs: Vec::new(), gains: None, choices: Vec::new(), lacks_trials: false }
        };
        let points = cells.into_iter().map(point).collect();
        Self { program: program(), seeds, whole, options: options.to_owned(), points, backend, is_incomplete: false }
    }

    /// Runs every cell with each of these seeds, until all runs are finished or `stop` is set. Existing runs are kept
    /// and not repeated. Setting `stop` also interrupts the runs in progress, which are discarded.
    ///
    /// It first runs every cell once, then every cell again, and so on. So other programs on the machine disturb all
    /// cells equally. Simulations use all processors at the same time. With real nodes, there is only one run at a
    /// time. `progress` is called after each run.
    pub fn measure(&mut self, seeds: Range<u64>, stop: &AtomicBool, progress: &(dyn Fn() + Sync)) {
        let (points, backend) = (self.points.iter_mut().map(Mutex::new).collect::<Vec<_>>(), &self.backend);
        let all: Vec<(usize, u64)> = seeds.flat_map(|seed| (0..points.len()).map(move |cell| (cell, seed))).collect();
        let next = AtomicUsize::new(0);
        let work = || {
            while let Some(&(position, seed)) = all.get(next.fetch_add(1, Relaxed)).filter(|_| !stop.load(Relaxed)) {
                let here = || points[position].lock().expect("the lock is not poisoned");
                let cell = Some(here()).filter(|here| here.needs_run(seed)).map(|here| here.cell.clone());
                match cell.map(|cell| backend.run_until_stopped(&cell, seed, stop)) {
                    Some(Ok(run)) => here().runs.push(run),
                    // Any error after Ctrl-C may be caused by the interruption, so it says nothing about the protocol.
                    Some(Err(why)) if !stop.load(Relaxed) => here().missing = Some(Missing::Failed(why)),
                    Some(Err(_)) | None => {}
                }
                progress();
            }
        };
        let threads = if backend.is_real() { 1 } else { thread::available_parallelism().map_or(1, usize::from) };
        thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(work))));
        self.is_incomplete = all.iter().any(|(position, seed)| self.points[*position].needs_run(*seed));
        for point in &mut self.points {
            point.runs.sort_by_key(|run| run.seed);
            if point.holds() {
                point.missing = point.cell.setting.check_runs(&point.all_runs()).err().map(Missing::Failed);
            }
        }
    }

    /// The options that changed the scenario, as the user typed them. Empty if there were none.
    pub(crate) fn changed(&self) -> String {
        let names = ["set ", "schedule ", "faults "]; // reports of 0.3.0 have the last one
        let changes = self.options.split(" --").filter(|part| names.iter().any(|name| part.starts_with(name)));
        changes.map(|part| format!("--{part}")).collect::<Vec<_>>().join(" ")
    }

    /// The keys of the settings that the user has changed.
    pub(crate) fn changed_keys(&self) -> Vec<&str> {
        self.options.split(" --set '").skip(1).map(key_of).collect()
    }

    /// The results of one part of the scenario. The name is that of [`Cell::panel`].
    pub fn panel(&self, name: &str) -> Self {
        let mut part = self.clone();
        part.points.retain(|measured| measured.cell.panel == name);
        part
    }

    /// All runs of all cells.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.points.iter().flat_map(|measured| &measured.runs)
    }

    /// The cell of this curve at `x`.
    pub fn at(&self, series: &str, x: f64) -> Option<&Measured> {
        self.points.iter().find(|measured| measured.cell.series == series && measured.cell.x == x)
    }

    /// The names and colours of all curves, in the order of the cells.
    pub fn series(&self) -> Vec<(String, u8)> {
        self.distinct(|cell| &cell.series).map(|cell| (cell.series.clone(), cell.hue)).collect()
    }

    /// The first cell with each name.
    pub(crate) fn distinct(&self, name: fn(&Cell) -> &str) -> impl Iterator<Item = &Cell> {
        let mut seen = BTreeSet::new();
        self.points.iter().map(|measured| &measured.cell).filter(move |cell| seen.insert(name(cell)))
    }

    /// All `x` values in ascending order, with their labels.
    pub fn places(&self) -> Vec<(f64, String)> {
        let mut all: Vec<_> =
            self.points.iter().map(|measured| (measured.cell.x, measured.cell.label.clone())).collect();
        all.sort_by(|one, other| one.0.total_cmp(&other.0));
        all.dedup_by(|one, other| one.0 == other.0);
        all
    }
}

/// A text that changes with each build.
pub(crate) fn program() -> String {
    let file = std::env::current_exe().and_then(fs::metadata);
    let time = |file: &fs::Metadata| file.modified().ok()?.duration_since(UNIX_EPOCH).ok();
    file.map_or_else(|_| String::new(), |file| format!("{} {:?}", file.len(), time(&file)))
}
