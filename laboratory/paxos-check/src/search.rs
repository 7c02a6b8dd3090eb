//! The model checker's main loop: a breadth-first search that expands the states at each depth (a *level*) in batches.
//! States are numbered in order of discovery, so each level and each batch is a range of numbers.

use std::{
    io,
    ops::Range,
    path::Path,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use paxos_sim::{Bounds, ChoiceOf, World, minimise};

use crate::{
    Checkable, Limits, Progress, Report, SearchError, Verdict,
    coverage::{Coverage, Requirements},
    error::replaying,
    expand::{Expander, Expansion, NewState},
    fingerprint_set::FingerprintSet,
    report::resident_bytes,
    state_file::{self, StateFile},
    steps::Steps,
};

/// Checks the invariants in every state that is reachable from `initial` within `bounds`, shortest runs first.
///
/// Calls `on_progress` after each batch of a few thousand states. Apart from its elapsed time and resident memory, the
/// report doesn't depend on the number of threads.
///
/// # Panics
///
/// If a process panics. The message then also lists the steps that led there. [`try_check`] returns them instead.
///
/// Also panics if it notices that the process [isn't deterministic](crate#the-process-must-be-deterministic).
pub fn check<P: Checkable>(
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    limits: &Limits,
    on_progress: impl FnMut(&Progress),
) -> Report<ChoiceOf<P>> {
    let result = try_check(initial, bounds, limits, None, on_progress);
    result.map_err(|error| error.file_error_or_panic(initial)).expect("only a search with a state file can fail")
}

/// Like [`check`], but if a process panics, returns the run that led there.
///
/// `state_file` is a path and a model name. If it is given, the search is saved to that file as it runs. If the file
/// already exists, the search resumes from it, and ends with the same result and the same numbers of states and choices
/// as an uninterrupted search. `limits` may differ from the earlier search's, except for the invariants.
///
/// The model name identifies the process, to tell apart searches whose worlds and bounds look the same. It must
/// include anything that is selected at run time and changes the process's behaviour.
///
/// Only the executable that wrote a file resumes from it, because other code may have other bugs. Another build starts
/// the search again and prints a note about this to stderr. It leaves the file unchanged, and saves and resumes its own
/// progress in `PATH.HASH`, even after `PATH` has been deleted.
///
/// A build is identified by the executable alone. If the process is in a shared library, or the program is started
/// through the dynamic loader, a change to the code can go unnoticed and the search can miss a new bug. In those cases,
/// delete the file after each change, or include a version in the model name.
///
/// # Errors
///
/// Fails if a process panics. Also fails if the file is in use by another search, was written by a different search or
/// is damaged, or if the operating system reports an error. All complete batches remain in the file.
///
/// # Panics
///
/// If it notices that the process [isn't deterministic](crate#the-process-must-be-deterministic).
pub fn try_check<P: Checkable>(
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    limits: &Limits,
    state_file: Option<(&Path, &str)>,
    mut on_progress: impl FnMut(&Progress),
) -> Result<Report<ChoiceOf<P>>, SearchError<ChoiceOf<P>>> {
    let mut file = None;
    if let Some((path, model)) = state_file {
        let description = state_file::describe_search(model, initial, bounds, &limits.invariants, STATES_PER_BATCH);
        file = Some(StateFile::open(path, &description)?);
    }
    run_search(initial, bounds, limits, file, &mut on_progress)
}

/// The body of [`try_check`], which is compiled once per protocol rather than once per closure.
#[inline(never)]
fn run_search<P: Checkable>(
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    limits: &Limits,
    file: Option<StateFile>,
    on_progress: &mut dyn FnMut(&Progress),
) -> Result<Report<ChoiceOf<P>>, SearchError<ChoiceOf<P>>> {
    let mut search = Search::new(initial, Requirements::new(bounds, &limits.invariants), file);
    let mut expander = Expander::new(initial, bounds, limits);
    let mut depth = 0;
    let mut level = 0..1; // the numbers of the states at `depth`

    if let Some(invariant) = initial.violated(&limits.invariants) {
        let verdict = Verdict::Violated { invariant, path: Vec::new() };
        return Ok(search.finish(verdict, 0, 0));
    }

    let verdict = 'search: loop {
        for batch in batches(&level) {
            let remaining_in_level = level.end - batch.end;
            let choices_before = search.choices_tried;
            let expansions = search.expand_or_load_batch(&mut expander, batch.clone(), depth)?;
            // A panic that has been caught must be reported, even if it lies beyond the limit on states.
            let has_panic = expansions.iter().any(|expansion| expansion.panic.is_some());

            for expansion in expansions {
                search.choices_tried += expansion.choices_tried;
                search.coverage = search.coverage.union(expansion.coverage);
                for NewState { fingerprint, parent, choice_index, violated } in expansion.new_states {
                    let Some(state) = search.insert_state(fingerprint, parent, choice_index) else { continue };
                    if let Some(invariant) = violated {
                        depth += 1;
                        let path = expander.path_to(state, depth, &search.steps);
                        let path = replaying(|| minimise(initial, invariant, &path));
                        break 'search Verdict::Violated { invariant, path };
                    }
                    if state + 1 >= limits.states && !has_panic {
                        break 'search Verdict::NotExhaustive;
                    }
                }

                if let Some(panic) = expansion.panic {
                    let path = expander.path_to_panic(&panic, depth, &search.steps);
                    let progress = Box::new(search.progress(path.len(), search.steps.len() - level.start));
                    return Err(SearchError::Panicked { message: panic.message, path, progress });
                }
            }

            // If the search was stopped, this batch may be incomplete.
            let stopped = limits.stop.load(Ordering::Relaxed);
            if !stopped {
                search.save_batch(batch.start, search.choices_tried - choices_before)?;
            }

            // The frontier consists of the rest of this level and the states found so far in the next one.
            let progress = search.progress(depth + 1, remaining_in_level + search.steps.len() - level.end);
            on_progress(&progress);
            if progress.bytes >= limits.bytes || stopped || limits.stop.load(Ordering::Relaxed) {
                break 'search Verdict::NotExhaustive;
            }
        }

        // The states that this level has added form the next level.
        level = level.end..search.steps.len();
        if level.is_empty() {
            let is_exercised = search.requirements.unmet(search.coverage).is_empty();
            break if is_exercised { Verdict::Holds } else { Verdict::NotExhaustive };
        }
        depth += 1;
        if depth >= limits.depth {
            break Verdict::NotExhaustive;
        }
    };

    if let Some(file) = &search.file {
        file.sync()?;
    }
    Ok(search.finish(verdict, depth, search.steps.len() - level.start))
}

/// The data that a search accumulates. It doesn't store the states themselves, only each state's fingerprint and the
/// step that first led to it.
struct Search {
    known_states: FingerprintSet,
    steps: Steps,
    choices_tried: usize,
    /// The events that must occur in some run before the search can hold.
    requirements: Requirements,
    /// The events that have occurred so far.
    coverage: Coverage,
    /// `None` on platforms without a clock, such as WebAssembly.
    started_at: Option<Instant>,
    /// The time that earlier searches spent on the batches that have been read from the file.
    earlier_elapsed: Duration,
    /// The file to which the search is saved, if any.
    file: Option<StateFile>,
}

impl Search {
    fn new<P: Checkable>(initial: &World<P>, requirements: Requirements, file: Option<StateFile>) -> Self {
        let mut known_states = FingerprintSet::new();
        known_states.insert(initial.fingerprint());

        let mut coverage = Coverage::NONE;
        coverage.record_state(initial, requirements.wanted(Coverage::NONE));

        Self {
            known_states,
            steps: Steps::new(),
            choices_tried: 0,
            requirements,
            coverage,
            started_at: now(),
            earlier_elapsed: Duration::ZERO,
            file,
        }
    }

    /// Expands the states in `batch`, which are all `depth` choices away from the initial state. If the state file
    /// already contains this batch, its result is loaded from there instead.
    fn expand_or_load_batch<P: Checkable>(
        &mut self,
        expander: &mut Expander<'_, P>,
        batch: Range<usize>,
        depth: usize,
    ) -> io::Result<Vec<Expansion>> {
        let wanted = self.requirements.wanted(self.coverage);
        let Some(file) = &mut self.file else {
            return Ok(expander.expand(batch, depth, &self.known_states, &self.steps, wanted));
        };
        let Some((saved, earlier_elapsed)) = file.load_batch(&batch)? else {
            return Ok(expander.expand(batch, depth, &self.known_states, &self.steps, wanted));
        };

        if !expander.matches_saved_batch(&saved, batch.start, depth, &self.known_states, &self.steps) {
            return Err(file.code_changed_error(batch.start));
        }
        self.earlier_elapsed = earlier_elapsed;
        self.started_at = now();
        Ok(vec![saved])
    }

    /// Writes a finished batch to the state file, if there is one. `first_state` is the first state that the batch
    /// expanded.
    fn save_batch(&mut self, first_state: usize, choices_tried: usize) -> io::Result<()> {
        let elapsed = self.elapsed();
        self.file.as_mut().map_or(Ok(()), |file| file.write_batch(first_state, choices_tried, self.coverage, elapsed))
    }

    /// Adds the state that the choice at `choice_index` leads to from `parent`, and returns its number. Returns `None`
    /// if the state is already known.
    fn insert_state(&mut self, fingerprint: u64, parent: usize, choice_index: u16) -> Option<usize> {
        if !self.known_states.insert(fingerprint) {
            return None;
        }

        self.steps.push(parent, choice_index);
        if let Some(file) = &mut self.file {
            file.push_state(fingerprint, parent, choice_index);
        }
        Some(self.steps.len() - 1)
    }

    /// Returns the result of a search that has ended with `verdict`.
    fn finish<C>(&self, verdict: Verdict<C>, depth: usize, frontier: usize) -> Report<C> {
        let progress = self.progress(depth, frontier);
        let unexercised = self.requirements.unmet(self.coverage);
        let report = Report { verdict, progress, unexercised, is_value_chosen: None };

        let has_chosen = self.coverage.contains(Coverage::CHOSEN);
        Report { is_value_chosen: (has_chosen || report.has_explored_every_run()).then_some(has_chosen), ..report }
    }

    fn progress(&self, depth: usize, frontier: usize) -> Progress {
        Progress {
            states: self.steps.len(),
            choices: self.choices_tried,
            depth,
            frontier,
            bytes: self.known_states.bytes() + self.steps.bytes(),
            resident: resident_bytes(),
            elapsed: self.elapsed(),
            file_bytes: self.file.as_ref().map(StateFile::bytes),
        }
    }

    fn elapsed(&self) -> Duration {
        self.earlier_elapsed + self.started_at.map_or(Duration::ZERO, |start| start.elapsed())
    }
}

/// Returns the current time, or `None` on WebAssembly, which has no clock.
fn now() -> Option<Instant> {
    (!cfg!(target_family = "wasm")).then(Instant::now)
}

/// Splits the states at one depth into batches. After each batch, the search adds the new states to the known ones.
fn batches(level: &Range<usize>) -> impl Iterator<Item = Range<usize>> + use<> {
    let Range { start, end } = *level;
    (start..end).step_by(STATES_PER_BATCH).map(move |first| first..end.min(first + STATES_PER_BATCH))
}

/// The number of states in a batch. It is fixed so that the report doesn't depend on the number of threads.
const STATES_PER_BATCH: usize = 8_192;
