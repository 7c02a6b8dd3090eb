//! Runs a scenario's points and holds their results. A *point* is one protocol with one setting (a [`Cell`]), and is
//! run once per seed.

mod length_rule;
mod lengthening;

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

use crate::{
    Arrivals, Backend, Cell, Estimate, Fault, Metric, Question, Run, Setting, Statistic, conditions::Origin,
    memory::max_parallel_runs, statistics::estimate,
};

/// The sentence and the details of a remark on a trial run, in the form in which results files store them.
pub(crate) type Finding = (String, String);

/// A point of a scenario, together with its runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Measured {
    /// The protocol and settings of the runs.
    #[serde(flatten)]
    pub cell: Cell,
    /// The reason why runs are missing, if known.
    pub missing: Option<Missing>,
    /// The runs, ordered by seed. Some are missing if the user interrupted the command.
    pub runs: Vec<Run>,
    /// How much the result improves when the benchmark's limits are raised. `None` until
    /// [`Results::try_without_limits`] has run its trials.
    #[serde(default)]
    pub(crate) gains: Option<Vec<String>>,
    /// Remarks on how the choices that the user left at their defaults affect the result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) choices: Vec<Finding>,
    /// Whether its trial runs, which repeat it with other settings, were interrupted. An absent `gains` doesn't imply
    /// this, because real nodes and early versions have no trials.
    #[serde(default)]
    pub(crate) lacks_trials: bool,
    /// The seeds that the latest command requested for this point. `None` in results from version 0.11.0 and earlier.
    #[serde(default)]
    pub(crate) requested_seeds: Option<Range<u64>>,
    /// Whether any command has named its protocol in `--protocols`. `false` in results from version 0.14.0 and earlier.
    #[serde(default)]
    pub(crate) is_selected: bool,
    /// The setting with which the point was first run, if its measurement was too short and has been lengthened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) first_setting: Option<Setting>,
    /// The seeds of the runs that showed the measurement to be too short.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lengthened_for: Vec<u64>,
    /// The seeds of the runs that earlier commands have saved. They are run again if the measurement's length changes.
    #[serde(skip)]
    pub(crate) saved_seeds: Vec<u64>,
}

/// The reason why a point has no results or too few runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Missing {
    /// The point can't run on this backend, so it wasn't attempted.
    Impossible(String),
    /// The measurement is too short or doesn't fit in memory, or the real nodes failed, for example because one of them
    /// exited unexpectedly.
    Failed(String),
}

impl Measured {
    /// Returns whether the point could run on this backend but has no valid results, because a check failed, the nodes
    /// failed or there is no run.
    pub fn is_void(&self) -> bool {
        !self.holds() && !matches!(self.missing, Some(Missing::Impossible(_)))
    }

    /// Returns whether the command was interrupted before it completed a run of this point.
    pub(crate) const fn is_unmeasured(&self) -> bool {
        self.missing.is_none() && self.runs.is_empty()
    }

    /// Returns whether the point can run and doesn't yet have a run with this seed.
    pub(crate) fn needs_run(&self, seed: u64) -> bool {
        self.missing.is_none() && self.runs.iter().all(|run| run.seed != seed)
    }

    /// Returns the reason why the point has no results, or an empty string if it has some. Scripts read this text in
    /// the JSON output and may test its prefix.
    pub fn why(&self) -> String {
        let invalid_run = self.runs.iter().find(|run| !run.verdict.holds());
        match (&self.missing, invalid_run) {
            (Some(Missing::Impossible(reason)), _) => format!("not possible here: {reason}"),
            (Some(Missing::Failed(reason)), _) => format!("void: {reason}"),
            (None, Some(run)) => format!("void: seed {}: {}", run.seed, run.verdict.why.join("; ")),
            (None, None) if self.is_unmeasured() => "void: there was no run".into(),
            (None, None) => String::new(),
        }
    }

    /// Returns the text that tables show for [`why`](Self::why). Unlike `why`, it doesn't call a point void if the
    /// command was merely interrupted.
    pub(crate) fn display_reason(&self) -> String {
        if self.is_unmeasured() { "not measured: no run was completed".into() } else { self.why() }
    }

    /// Computes `statistic` over all the point's runs, even if they aren't valid.
    ///
    /// # Panics
    ///
    /// Some statistics panic if there are no runs.
    pub fn number(&self, statistic: Statistic<'_>) -> f64 {
        statistic(&self.all_runs())
    }

    /// Returns the point's setting before its measurement was lengthened.
    pub(crate) fn planned_setting(&self) -> &Setting {
        self.first_setting.as_ref().unwrap_or(&self.cell.setting)
    }

    pub(crate) fn all_runs(&self) -> Vec<&Run> {
        self.runs.iter().collect()
    }

    /// Computes `statistic` with its confidence interval, or returns `None` if the point has no valid results.
    pub fn estimate(&self, statistic: Statistic<'_>) -> Option<Estimate> {
        self.holds().then(|| estimate(&self.runs, statistic))
    }

    /// Returns whether the point has several runs that all gave identical results. Nothing in them was random in that
    /// case, so a confidence interval would be meaningless.
    pub fn is_deterministic(&self) -> bool {
        let metrics = |run: &Run| Metric::ALL.map(|metric| run.number(metric).to_bits());
        let are_identical = |pair: &[Run]| pair[0].latency == pair[1].latency && metrics(&pair[0]) == metrics(&pair[1]);
        self.runs.len() > 1 && self.runs.windows(2).all(are_identical)
    }

    /// Returns whether the point has several runs that differ, so that its results have a confidence interval.
    pub fn has_interval(&self) -> bool {
        self.runs.len() > 1 && !self.is_deterministic()
    }

    /// Returns whether the point is valid: it has at least one run, and all its runs completed and passed their checks.
    pub fn holds(&self) -> bool {
        self.missing.is_none() && !self.runs.is_empty() && self.runs.iter().all(|run| run.verdict.holds())
    }
}

/// The results of a scenario and how they were measured. This is what a results file contains.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Results {
    /// Identifies the build of the program. Two builds may give different results, so their runs are never combined.
    pub(crate) program: String,
    #[serde(default = "Origin::unrecorded")]
    pub(crate) origin: Origin,
    /// The overrides from which the points were planned. Saving needs them to plan the points of other protocols.
    #[serde(skip)]
    pub question: Question,
    /// The backend on which the points run.
    pub backend: Backend,
    /// The intended number of runs per point.
    pub seeds: u64,
    /// Whether the scenario runs in full and without overrides, so that its expected results can be checked.
    pub whole: bool,
    /// The options of the latest command that contributed to these results, each preceded by a space.
    pub options: String,
    /// All points, in the scenario's order.
    pub points: Vec<Measured>,
}

impl Results {
    /// Prepares the cells for measurement on this backend. The points don't have any runs yet.
    pub fn new(cells: Vec<Cell>, backend: Backend, seeds: u64, whole: bool, options: &str) -> Self {
        let new_point = |cell: Cell| {
            let backend_check = backend.can(&cell).map_err(Missing::Impossible);
            let cell = Cell { setting: backend.adapt(cell.setting), ..cell };
            let memory_check =
                if backend.is_real() { Ok(()) } else { cell.setting.check_memory_at_floor(cell.contender.protocol) };
            let length_check = cell.setting.check_window().and(memory_check).map_err(Missing::Failed);
            let missing = backend_check.and(length_check).err();
            Measured {
                cell,
                missing,
                runs: Vec::new(),
                gains: None,
                choices: Vec::new(),
                lacks_trials: false,
                requested_seeds: Some(0..seeds),
                is_selected: false,
                first_setting: None,
                lengthened_for: Vec::new(),
                saved_seeds: Vec::new(),
            }
        };

        let points = cells.into_iter().map(new_point).collect();
        let mut results = Self {
            program: build_id(),
            origin: Origin::current(),
            question: Question::default(),
            seeds,
            whole,
            options: options.to_owned(),
            points,
            backend,
        };

        let selects_protocols = results.has_option("--protocols");
        for point in &mut results.points {
            point.is_selected = selects_protocols;
        }
        results
    }

    /// Runs every cell with each of these seeds, until all runs are finished or `stop` is set. Existing runs are kept
    /// and not repeated. Setting `stop` also interrupts the runs in progress, which are discarded.
    ///
    /// Every cell gets its first run before any gets its second, and so on, so that other programs on the machine
    /// disturb all cells equally. Most simulations run on all CPU cores at once, whereas runs on real nodes execute one
    /// at a time. `progress` is called once per cell and seed, even if that run is skipped.
    ///
    /// A `--quick` simulation of rising request rates, without overrides, instead measures one rate after another. It
    /// removes the points that follow a curve's first overloaded point, because they only build longer queues.
    ///
    /// If a length that the user hasn't set turns out to be too short, the point is run again with a greater one.
    pub fn measure(&mut self, seeds: Range<u64>, stop: &AtomicBool, progress: &(dyn Fn() + Sync)) {
        for point in &mut self.points {
            point.requested_seeds = Some(seeds.clone());
        }

        if self.stops_at_overload() {
            for (rate, _) in self.places() {
                self.run_cells(&|cell| cell.x == rate, seeds.clone(), stop, progress);
                for _ in 0..self.end_overloaded_curves() * seeds.clone().count() {
                    progress();
                }
            }
        } else {
            self.run_cells(&|_| true, seeds.clone(), stop, progress);
        }

        self.check_lengths(&seeds, stop);
    }

    /// Gives more runs to the points of a `--quick` simulation in which a leader crashes or all links lose messages,
    /// unless the user chose the number of runs. A few such runs would rank the protocols by chance.
    pub fn repeat_noisy_points(&mut self, first_seed: u64, stop: &AtomicBool) {
        self.request_noisy_runs(first_seed);
        let last_seed = self.points.iter().filter_map(|point| Some(point.requested_seeds.as_ref()?.end)).max();
        self.run_cells(&|_| true, first_seed..last_seed.unwrap_or(first_seed), stop, &|| {});
    }

    /// Adds the runs for [`repeat_noisy_points`](Self::repeat_noisy_points) to the requested ones.
    pub(crate) fn request_noisy_runs(&mut self, first_seed: u64) {
        if !self.is_quick_simulation() || self.has_option("--runs") {
            return;
        }

        for Measured { cell, requested_seeds, .. } in &mut self.points {
            if let Some(run_count) = cell.min_quick_runs(self.whole) {
                let end = requested_seeds.as_ref().map_or(0, |seeds| seeds.end).max(first_seed + run_count);
                *requested_seeds = Some(first_seed..end);
            }
        }
    }

    /// Makes those of the selected cells' requested or saved runs that are missing and have one of these `seeds`.
    fn run_cells(
        &mut self,
        is_selected: &dyn Fn(&Cell) -> bool,
        seeds: impl Iterator<Item = u64>,
        stop: &AtomicBool,
        progress: &(dyn Fn() + Sync),
    ) {
        let thread_count = self.thread_count();
        let points: Vec<_> = self.points.iter_mut().filter(|point| is_selected(&point.cell)).map(Mutex::new).collect();
        let backend = &self.backend;
        let jobs: Vec<(usize, u64)> =
            seeds.flat_map(|seed| (0..points.len()).map(move |index| (index, seed))).collect();
        let next_job = AtomicUsize::new(0);

        let worker = || {
            while let Some(&(index, seed)) = jobs.get(next_job.fetch_add(1, Relaxed)).filter(|_| !stop.load(Relaxed)) {
                let lock_point = || points[index].lock().expect("the lock is not poisoned");
                // Copy the cell so that the lock isn't held during the run.
                let cell = {
                    let point = lock_point();
                    let is_requested = point.requested_seeds.as_ref().is_some_and(|seeds| seeds.contains(&seed));
                    let is_wanted = is_requested || point.saved_seeds.contains(&seed);
                    (is_wanted && point.needs_run(seed)).then(|| point.cell.clone())
                };
                match cell.map(|cell| backend.run_until_stopped(&cell, seed, stop)) {
                    Some(Ok(run)) => lock_point().runs.push(run),
                    // An error after Ctrl-C may be caused by the interruption, so it says nothing about the protocol.
                    Some(Err(reason)) if !stop.load(Relaxed) => lock_point().missing = Some(Missing::Failed(reason)),
                    Some(Err(_)) | None => {}
                }
                progress();
            }
        };

        thread::scope(|scope| {
            for _ in 0..thread_count {
                scope.spawn(worker);
            }
        });

        for point in self.points.iter_mut().filter(|point| is_selected(&point.cell)) {
            point.runs.sort_by_key(|run| run.seed);
        }
    }

    /// Returns how many runs may be in progress at once.
    fn thread_count(&self) -> usize {
        if self.backend.is_real() {
            return 1;
        }

        let core_count = thread::available_parallelism().map_or(1, usize::from);
        core_count.min(max_parallel_runs(self.points.iter().map(|point| &point.cell)))
    }

    pub(crate) fn stops_at_overload(&self) -> bool {
        let has_rate_axis = |point: &Measured| point.cell.setting.workload.arrivals == Arrivals::Poisson(point.cell.x);
        self.is_quick_simulation() && self.points.iter().all(has_rate_axis)
    }

    /// Removes the unmeasured points that `--quick` skips because a lower rate is overloaded. Returns their number.
    pub(crate) fn end_overloaded_curves(&mut self) -> usize {
        if !self.stops_at_overload() {
            return 0;
        }

        let overloaded = self.points.iter().filter(|point| point.holds() && point.is_overloaded());
        let overloaded: Vec<Cell> = overloaded.map(|point| point.cell.clone()).collect();
        let follows_overload = |cell: &Cell| {
            overloaded.iter().any(|end| end.panel == cell.panel && end.series == cell.series && end.x < cell.x)
        };
        self.points.extract_if(.., |point| point.is_unmeasured() && follows_overload(&point.cell)).count()
    }

    /// Returns whether this is a simulation of the scenario's own settings with `--quick`, which may skip costly runs.
    pub(crate) fn is_quick_simulation(&self) -> bool {
        self.has_option("--quick") && self.overrides().is_empty() && !self.backend.is_real()
    }

    /// Returns the results for one part of the scenario: the points whose [`Cell::panel`] is `name`.
    pub fn panel(&self, name: &str) -> Self {
        let mut part = self.clone();
        part.points.retain(|point| point.cell.panel == name);
        part
    }

    /// Says how many runs are behind the findings, and what their margins mean.
    pub(crate) fn describe_margins(&self) -> String {
        let run_counts = || self.points.iter().filter(|point| point.holds()).map(|point| point.runs.len());
        match run_counts().min().zip(run_counts().max()) {
            None => "No point has a valid run".to_owned(),
            Some((1, 1)) => "One run per point, so there are no confidence intervals".to_owned(),
            Some((1, max)) => format!("1 to {max} runs per point"),
            Some((min, max)) if min < max => format!("{min} to {max} runs per point, with 95% confidence intervals"),
            Some((runs, _)) => format!("{runs} runs per point, with 95% confidence intervals"),
        }
    }

    /// Returns the runs of all points.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.points.iter().flat_map(|point| &point.runs)
    }

    /// Returns the point at position `x` on the curve `series`.
    pub fn at(&self, series: &str, x: f64) -> Option<&Measured> {
        self.points.iter().find(|point| point.cell.series == series && point.cell.x == x)
    }

    /// Returns the name and colour of each curve, in the order of the points.
    pub fn series(&self) -> Vec<(String, u8)> {
        self.distinct_by(|cell| &cell.series).map(|cell| (cell.series.clone(), cell.contender.hue)).collect()
    }

    /// Returns the first cell for each distinct value of `key`.
    pub(crate) fn distinct_by(&self, key: fn(&Cell) -> &str) -> impl Iterator<Item = &Cell> {
        let mut seen_keys = BTreeSet::new();
        self.points.iter().map(|point| &point.cell).filter(move |cell| seen_keys.insert(key(cell)))
    }

    /// Returns all positions on the horizontal axis in ascending order, with their labels.
    pub fn places(&self) -> Vec<(f64, String)> {
        let mut positions: Vec<_> = self.points.iter().map(|point| (point.cell.x, point.cell.label.clone())).collect();
        positions.sort_by(|(left_x, _), (right_x, _)| left_x.total_cmp(right_x));
        positions.dedup_by(|(left_x, _), (right_x, _)| left_x == right_x);
        positions
    }
}

impl Cell {
    /// Returns how many runs a `--quick` simulation gives this point if it is noisy. `is_whole` is true unless the user
    /// selected the protocols.
    pub(crate) fn min_quick_runs(&self, is_whole: bool) -> Option<u64> {
        // The summary ranks the thrifty variants only if the user has selected them.
        let is_ranked = !is_whole || !self.contender.is_thrifty();
        let has_failover = self.contender.protocol.has_leader()
            && self.setting.faults.iter().any(|(_, fault)| *fault == Fault::CrashLeader);
        let has_loss = self.setting.links.iter().any(|flaw| flaw.link.is_none() && flaw.loss() > 0.0);

        let run_count = if has_failover { MIN_FAILOVER_RUNS } else { MIN_LOSSY_RUNS };
        (is_ranked && (has_failover || has_loss)).then_some(run_count)
    }
}

/// Identifies this build of the program by the size and modification time of its executable.
pub(crate) fn build_id() -> String {
    let Ok(metadata) = std::env::current_exe().and_then(fs::metadata) else { return String::new() };
    let modified = metadata.modified().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    format!("{} {:?}", metadata.len(), modified)
}

const MIN_FAILOVER_RUNS: u64 = 40;
const MIN_LOSSY_RUNS: u64 = 5;
