//! Saves benchmark results in a report's directory, so that later commands can add to them.
//!
//! Each scenario has one results file, and the report is generated from these files. This lets several commands
//! contribute to one report:
//!
//! - A command measures only the runs that are missing, for example because an earlier command was interrupted.
//! - The results of other scenarios stay in the report.
//!
//! Results from different settings or from another build of the program can't share a table with the new ones. In that
//! case, the earlier file is kept under a new name. `merge.rs` has the rules.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use crate::{
    Experiment, Measured, Results, Scenario,
    ownership::{REPORT_FILES, is_own, own_figures_and_logs, replace, results_path},
    results::build_id,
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

        let is_continued = results.shared_plan(&saved_results, scenario).is_some();
        let mut saved_points = results.counterparts_in(&saved_results);

        for (point, saved) in results.points.iter_mut().zip(&mut saved_points) {
            let Some(earlier) = *saved else { continue };
            if is_continued {
                point.saved_seeds = earlier.runs.iter().map(|run| run.seed).collect();
            }
            if earlier.first_setting.is_none() || earlier.cell.is_equivalent_to(&point.cell) {
                continue;
            }

            // An earlier command has lengthened this point. The length follows from all of its runs, so a simulation
            // with more seeds starts over, as a single command would.
            let has_all_seeds = seeds.clone().all(|seed| point.saved_seeds.contains(&seed));
            if is_continued && (has_all_seeds || results.backend.is_real()) {
                point.cell.setting = earlier.cell.setting.clone();
                point.first_setting.clone_from(&earlier.first_setting);
            } else {
                *saved = None;
            }
        }

        let is_complete = |point: &&Measured| {
            point.missing.is_some() || seeds.clone().all(|seed| point.runs.iter().any(|run| run.seed == seed))
        };
        if results.backend.is_real() && saved_points.iter().flatten().all(is_complete) {
            for point in &mut results.points {
                point.saved_seeds.clear();
            }
            return;
        }

        let has_overrides = !results.overrides().is_empty();
        for (point, saved) in results.points.iter_mut().zip(saved_points) {
            let Some(saved) = saved else { continue };
            point.runs.clone_from(&saved.runs);

            if !is_continued {
                // The saved results are about to be moved aside. If some points kept extra runs from them, no command
                // could reproduce the new results.
                point.runs.retain(|run| point.requested_seeds.as_ref().is_some_and(|seeds| seeds.contains(&run.seed)));
            } else if has_overrides || !point.lacks_runs() {
                // The trials depend on a point's runs. Without overrides, they are repeated only if it has no findings.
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
        let Experiment { scenario, results, .. } = experiment;
        let path = self.results_path(scenario);

        let earlier = self.read(scenario).transpose();
        if let Some(Ok(earlier)) = &earlier
            && let Some(merged) = results.merged_with(earlier, scenario)
        {
            self.write(scenario, merged)?;
            return Ok(None);
        }

        let backup = earlier.map(|_| first_unused_path(|number| path.with_extension(format!("earlier-{number}.json"))));
        if let Some(backup) = &backup {
            fs::rename(&path, backup)?;
        }

        let bytes = self.write(scenario, results.clone())?;
        self.cache().insert(path, (bytes, experiment.clone()));
        Ok(backup)
    }

    /// Runs the trials that a scenario's saved results still lack, because several commands have measured their
    /// protocols. If `stop` is set, the results remain unfinished.
    ///
    /// # Errors
    ///
    /// Fails if a file can't be read or written.
    pub fn finish_trials(&self, scenario: &Scenario, stop: &AtomicBool) -> io::Result<()> {
        let _lock = self.lock()?;
        let Some(mut results) = self.read(scenario)? else { return Ok(()) };

        let lacks_trials = results.points.iter().any(|point| results.lacks_trials(point));
        if lacks_trials && results.program == build_id() {
            results.try_without_limits(stop);
            if !stop.load(Relaxed) {
                self.write(scenario, results)?;
            }
        }
        Ok(())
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

    /// Replaces a scenario's results file, and returns its new contents.
    fn write(&self, scenario: &Scenario, mut results: Results) -> io::Result<Vec<u8>> {
        results.is_incomplete = results.lacks_runs();
        let bytes = serde_json::to_vec(&results)?;
        replace(&self.results_path(scenario), &bytes)?;
        Ok(bytes)
    }

    fn read(&self, scenario: &Scenario) -> io::Result<Option<Results>> {
        match fs::read(self.results_path(scenario)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Returns the first of `path_for(1)`, `path_for(2)`, … that doesn't exist yet.
fn first_unused_path(path_for: impl Fn(u32) -> PathBuf) -> PathBuf {
    (1..).map(path_for).find(|path| path.symlink_metadata().is_err()).unwrap_or_default()
}
