//! Saves benchmark results in a report's directory, so that later commands can add to them.
//!
//! Each scenario has one results file, and the report is generated from these files. This lets several commands
//! contribute to one report:
//!
//! - A command measures only the runs that are missing, for example because an earlier command was interrupted.
//! - The results of other scenarios stay in the report.
//!
//! Results from different settings or from another build of the program can't share a table with the new ones. In that
//! case, the earlier file is kept under a new name.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

use crate::{
    Experiment, Measured, Missing, Results, Run, Scenario,
    ownership::{REPORT_FILES, is_own, own_figures_and_logs, replace, results_path},
    scenarios,
};

/// The results that are saved in a report's directory.
#[derive(Clone, Debug)]
pub struct Archive {
    directory: PathBuf,
    /// The report is rewritten after each scenario, and an [`Experiment`] can take many seconds to prepare.
    cache: Arc<Mutex<Cache>>,
}

/// The last known contents of each results file, and the experiment that they describe.
type Cache = BTreeMap<PathBuf, (Vec<u8>, Experiment)>;

impl Archive {
    /// Opens the archive in a report's directory, creating it if necessary. If the directory contains a report from a
    /// version that didn't save its results, that report is moved to a subdirectory, whose path is returned.
    ///
    /// # Errors
    ///
    /// Fails if the directory can't be written.
    pub fn open(directory: &Path) -> io::Result<(Self, Option<PathBuf>)> {
        let archive = Self { directory: directory.to_owned(), cache: Arc::default() };
        let results_directory = directory.join("results");

        let has_legacy_report = is_own(&directory.join("report.json")) && !results_directory.exists();
        let backup = has_legacy_report.then(|| first_unused_path(|number| directory.join(format!("earlier-{number}"))));
        if let Some(backup) = &backup {
            let report_files = REPORT_FILES.iter().map(PathBuf::from).filter(|file| is_own(&directory.join(file)));
            for file in own_figures_and_logs(directory).into_iter().chain(report_files) {
                let new_path = backup.join(&file);
                fs::create_dir_all(new_path.parent().unwrap_or(backup))?;
                fs::rename(directory.join(file), new_path)?;
            }
        }

        fs::create_dir_all(results_directory)?;
        Ok((archive, backup))
    }

    /// Opens the archive in `directory`, or returns `None` if there isn't one.
    pub fn existing(directory: &Path) -> Option<Self> {
        directory.join("results").is_dir().then(|| Self { directory: directory.to_owned(), cache: Arc::default() })
    }

    /// Fills `results` with what earlier commands saved for exactly the same points: their runs, and the findings of
    /// their *trials* (extra runs with one setting changed). A complete set of runs on real nodes isn't reused, because
    /// a user who repeats that command wants a fresh measurement.
    pub fn resume(&self, scenario: &Scenario, results: &mut Results, seeds: &Range<u64>) {
        // The report compares the saved runs with these, even if the command is killed before it gets to them.
        for point in &mut results.points {
            point.requested_seeds = Some(seeds.clone());
        }
        results.request_noisy_runs(seeds.start);

        let is_compatible = |saved: &Results| saved.program == results.program && saved.backend == results.backend;
        let Some(saved_results) = self.read(scenario).ok().flatten().filter(is_compatible) else { return };

        let has_same_overrides = saved_results.overrides() == results.overrides();

        // Continue with the longer measurement if an earlier command found a point's first one to be too short.
        for point in results.points.iter_mut().filter(|_| has_same_overrides) {
            let is_lengthened = |saved: &&Measured| {
                saved.cell.contender.name == point.cell.contender.name
                    && saved.first_setting.as_ref() == Some(&point.cell.setting)
            };
            if let Some(saved) = saved_results.points.iter().find(is_lengthened) {
                point.cell.setting = saved.cell.setting.clone();
                point.first_setting.clone_from(&saved.first_setting);
            }
        }

        let find_saved =
            |point: &Measured| saved_results.points.iter().find(|other| other.cell.is_equivalent_to(&point.cell));
        let is_complete = |point: &Measured| {
            point.missing.is_some() || seeds.clone().all(|seed| point.runs.iter().any(|run| run.seed == seed))
        };
        if results.backend.is_real() && results.points.iter().filter_map(find_saved).all(is_complete) {
            return;
        }

        let has_same_options = saved_results.options_without_selectors() == results.options_without_selectors();
        for point in &mut results.points {
            let saved = find_saved(point);
            point.runs = saved.map(|saved| saved.runs.clone()).unwrap_or_default();
            // Results with other options are about to be moved aside. If some points kept extra runs from them, no
            // command could reproduce the new results.
            if let Some(requested) = point.requested_seeds.as_ref().filter(|_| !has_same_options) {
                point.runs.retain(|run| requested.contains(&run.seed));
            }
            // Which trials run depends on the settings that the user specified, even if the points are the same.
            if let Some(saved) = saved.filter(|_| has_same_overrides) {
                point.gains.clone_from(&saved.gains);
                point.choices.clone_from(&saved.choices);
                point.lacks_trials = saved.lacks_trials;
            }
        }
        results.end_overloaded_curves();
    }

    /// Saves a scenario's results, merging them with any earlier ones. If the existing file is unreadable or its
    /// results can't share a table with the new ones, it is renamed and its new path is returned.
    ///
    /// # Errors
    ///
    /// Fails if a file can't be read or written.
    pub fn save(&self, experiment: &Experiment) -> io::Result<Option<PathBuf>> {
        let _lock = self.lock()?;
        let mut results = experiment.results.clone();
        let path = self.results_path(experiment.scenario);

        let mut backup = None;
        let mut is_merged = false;
        match self.read(experiment.scenario) {
            Ok(Some(earlier)) if results.is_compatible_with(&earlier) => {
                results.merge(earlier);
                is_merged = true;
            }
            Ok(None) => {}
            _ => {
                let backup_path = first_unused_path(|number| path.with_extension(format!("earlier-{number}.json")));
                fs::rename(&path, &backup_path)?;
                backup = Some(backup_path);
            }
        }

        results.is_incomplete = results.lacks_runs();

        let bytes = serde_json::to_vec(&results)?;
        replace(&path, &bytes)?;

        if !is_merged {
            self.cache().insert(path, (bytes, experiment.clone()));
        }
        Ok(backup)
    }

    /// Locks the directory against other commands, waiting if one of them holds the lock. Dropping the returned file
    /// releases the lock.
    ///
    /// # Errors
    ///
    /// Fails if the directory can't be written.
    pub fn lock(&self) -> io::Result<File> {
        let lock =
            File::options().write(true).create(true).truncate(false).open(self.directory.join("results/lock"))?;
        lock.lock()?;
        Ok(lock)
    }

    /// Loads all saved results, in scenario order. Calls `on_unreadable` for each file that can't be read, for example
    /// because another version wrote it.
    pub fn all(&self, mut on_unreadable: impl FnMut(&Path, io::Error)) -> Vec<Experiment> {
        let mut experiments = Vec::new();
        for scenario in scenarios() {
            match self.load(scenario) {
                Ok(experiment) => experiments.push(experiment),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => on_unreadable(&self.results_path(scenario), error),
            }
        }
        experiments
    }

    /// Loads a scenario's results. The file is always read, because another command may have changed it.
    fn load(&self, scenario: &'static Scenario) -> io::Result<Experiment> {
        let path = self.results_path(scenario);
        let bytes = fs::read(&path)?;
        if let Some((known_bytes, experiment)) = self.cache().get(&path)
            && *known_bytes == bytes
        {
            return Ok(experiment.clone());
        }

        let experiment = Experiment::new(scenario, serde_json::from_slice(&bytes)?);
        self.cache().insert(path, (bytes, experiment.clone()));
        Ok(experiment)
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().expect("the lock is not poisoned")
    }

    fn results_path(&self, scenario: &Scenario) -> PathBuf {
        self.directory.join(results_path(scenario))
    }

    fn read(&self, scenario: &Scenario) -> io::Result<Option<Results>> {
        match fs::read(self.results_path(scenario)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}

impl Results {
    /// Returns whether these results can share a table with `earlier`. Both must come from the same build, backend and
    /// options. If `earlier` has any points for a protocol, it must have all of that protocol's new points, and a
    /// point's runs with the same seed must have the same latencies.
    fn is_compatible_with(&self, earlier: &Self) -> bool {
        let runs_agree = |run: &Run, saved_run: &Run| saved_run.seed != run.seed || saved_run.latency == run.latency;
        let is_consistent = |point: &Measured| {
            let Some(saved) = earlier.points.iter().find(|other| other.cell.is_equivalent_to(&point.cell)) else {
                return !earlier.has_protocol_of(point);
            };
            point.runs.iter().all(|run| saved.runs.iter().all(|saved_run| runs_agree(run, saved_run)))
        };

        self.program == earlier.program
            && self.backend == earlier.backend
            && self.options_without_selectors() == earlier.options_without_selectors()
            && self.points.iter().all(is_consistent)
    }

    fn has_protocol_of(&self, point: &Measured) -> bool {
        self.points.iter().any(|other| other.cell.contender.name == point.cell.contender.name)
    }

    /// Merges in the earlier runs that used other seeds, and the earlier points of other protocols.
    fn merge(&mut self, earlier: Self) {
        // With `--quick`, noisy points get extra runs, which no single value of `--runs` would reproduce.
        let has_quick_seeds = |results: &Self| {
            results.is_quick_simulation() && !results.has_option("--runs") && !results.has_option("--seed")
        };
        let keeps_seeds = has_quick_seeds(self) && has_quick_seeds(&earlier);

        let (same_protocols, other_protocols): (Vec<_>, Vec<_>) =
            earlier.points.into_iter().partition(|point| self.has_protocol_of(point));

        for saved in same_protocols {
            let Some(point) = self.points.iter_mut().find(|point| point.cell.is_equivalent_to(&saved.cell)) else {
                continue;
            };
            let seeds: Vec<u64> = point.runs.iter().map(|run| run.seed).collect();
            point.runs.extend(saved.runs.into_iter().filter(|run| !seeds.contains(&run.seed)));
            point.runs.sort_by_key(|run| run.seed);

            // A failure stands until a command runs the same seeds again.
            let is_retried = match (&point.requested_seeds, &saved.requested_seeds) {
                (Some(new), Some(failed)) => new.start <= failed.start && failed.end <= new.end,
                _ => true,
            };
            if matches!(saved.missing, Some(Missing::Failed(_))) && point.missing.is_none() && !is_retried {
                point.missing = saved.missing;
                point.requested_seeds = saved.requested_seeds;
            }
        }
        self.points.extend(other_protocols);

        let max_runs = self.points.iter().map(|point| point.runs.len() as u64).max().unwrap_or(0);
        self.seeds = self.seeds.max(if keeps_seeds { earlier.seeds } else { max_runs });
        self.whole |= earlier.whole;
    }
}

/// Returns the first of `path_for(1)`, `path_for(2)`, … that doesn't exist yet.
fn first_unused_path(path_for: impl Fn(u32) -> PathBuf) -> PathBuf {
    (1..).map(path_for).find(|path| path.symlink_metadata().is_err()).unwrap_or_default()
}
