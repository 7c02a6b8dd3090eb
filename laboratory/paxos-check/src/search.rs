//! The main loop of the search: batch after batch, the shortest runs first.

use std::{
    io,
    ops::Range,
    path::Path,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use paxos_sim::{Bounds, ChoiceOf, World, minimise};

use crate::{
    Checkable, Limits, Progress, Report, Verdict,
    expand::{Found, Part, Team},
    report::resident,
    seen::Seen,
    state_file::{self, StateFile},
    steps::Steps,
};

/// Searches all states that can be reached from `initial` within `bounds`, shortest runs first.
///
/// Calls `tell` with the progress after each batch of a few thousand states. The report does not depend on the number
/// of threads, except for the times and the resident memory in it.
pub fn check<P: Checkable>(
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    limits: &Limits,
    mut tell: impl FnMut(&Progress),
) -> Report<ChoiceOf<P>> {
    search(initial, bounds, limits, None, &mut tell).expect("only a search with a state file can fail")
}

/// The same as [`check`], but stores the search in the file at `path` while it runs. If the file exists, the search
/// continues from it. Then the result and the numbers of states and choices are the same as for a search without an
/// interruption. `limits` may differ from those of the earlier search, except for the invariants.
///
/// `model` is a name for the process. It distinguishes searches whose worlds and bounds look the same.
///
/// # Errors
///
/// If the file cannot be used for this search: another search uses it, it belongs to another search or to other code,
/// it is damaged, or the operating system reports an error. All complete batches stay in the file.
pub fn check_with_file<P: Checkable>(
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    limits: &Limits,
    (path, model): (&Path, &str),
    mut tell: impl FnMut(&Progress),
) -> io::Result<Report<ChoiceOf<P>>> {
    let text = state_file::text(model, initial, bounds, &limits.invariants, BATCH);
    search(initial, bounds, limits, Some(StateFile::open(path, &text)?), &mut tell)
}

#[inline(never)]
fn search<P: Checkable>(
    initial: &World<P>,
    bounds: &Bounds<P::Request>,
    limits: &Limits,
    file: Option<StateFile>,
    tell: &mut dyn FnMut(&Progress),
) -> io::Result<Report<ChoiceOf<P>>> {
    let mut search = Search::new(initial, file);
    let mut team = Team::new(initial, bounds, limits);
    let (mut depth, mut level) = (0, 0..1);
    if let Some(invariant) = initial.violated(&limits.invariants) {
        let verdict = Verdict::Violated { invariant, path: Vec::new() };
        return Ok(Report { verdict, progress: search.progress(0, 0) });
    }
    let verdict = 'search: loop {
        for batch in batches(&level) {
            let (waiting, tried) = (level.end - batch.end, search.choices);
            for found in search.look(&mut team, batch.clone(), depth)? {
                search.choices += found.tried;
                for Found { fingerprint, parent, nth, violated } in found.worlds {
                    let Some(state) = search.is_new(fingerprint, parent, nth) else { continue };
                    if let Some(invariant) = violated {
                        depth += 1;
                        let path = team.way_to(state, depth, &search.steps);
                        let path = minimise(initial, invariant, &path);
                        break 'search Verdict::Violated { invariant, path };
                    }
                    if state + 1 >= limits.states {
                        break 'search Verdict::NotExhaustive;
                    }
                }
            }
            // If the search was stopped, this batch may be incomplete.
            let stopped = limits.stop.load(Ordering::Relaxed);
            if !stopped {
                search.keep(batch.start, search.choices - tried)?;
            }
            let progress = search.progress(depth + 1, waiting + search.steps.len() - level.end);
            tell(&progress);
            if progress.bytes >= limits.bytes || stopped || limits.stop.load(Ordering::Relaxed) {
                break 'search Verdict::NotExhaustive;
            }
        }
        level = level.end..search.steps.len();
        if level.is_empty() {
            break Verdict::Holds;
        }
        depth += 1;
        if depth >= limits.depth {
            break Verdict::NotExhaustive;
        }
    };
    search.file.as_ref().map_or(Ok(()), StateFile::sync)?;
    Ok(Report { verdict, progress: search.progress(depth, search.steps.len() - level.start) })
}

/// The known states. The search does not store the states themselves, only a fingerprint of each state and the step
/// that first led to it.
struct Search {
    seen: Seen,
    steps: Steps,
    choices: usize,
    /// `None` if the platform has no clock, such as WebAssembly.
    start: Option<Instant>,
    /// The time that earlier searches needed for the batches that were read from the file.
    earlier: Duration,
    /// The file in which the search is stored, if there is one.
    file: Option<StateFile>,
}

impl Search {
    fn new<P: Checkable>(initial: &World<P>, file: Option<StateFile>) -> Self {
        let mut seen = Seen::new();
        seen.insert(initial.fingerprint());
        let (steps, earlier) = (Steps::new(), Duration::ZERO);
        Self { seen, steps, choices: 0, start: now(), earlier, file }
    }

    /// Expands the states of a batch, each reached by `depth` choices. If the file already contains the result, this
    /// function reads it from there.
    fn look<P: Checkable>(
        &mut self,
        team: &mut Team<'_, P>,
        batch: Range<usize>,
        depth: usize,
    ) -> io::Result<Vec<Part>> {
        let Some(file) = &mut self.file else { return Ok(team.expand(batch, depth, &self.seen, &self.steps)) };
        let Some((part, earlier)) = file.recall(&batch)? else {
            return Ok(team.expand(batch, depth, &self.seen, &self.steps));
        };
        if !team.finds_again(&part, batch.start, depth, &self.seen, &self.steps) {
            return Err(file.of_other_code(batch.start));
        }
        (self.earlier, self.start) = (earlier, now());
        Ok(vec![part])
    }

    /// Writes the result of a batch to the file, if there is one. The batch begins with the state `first`. `tried` is
    /// the number of choices that were tried in its states.
    fn keep(&mut self, first: usize, tried: usize) -> io::Result<()> {
        let elapsed = self.elapsed();
        self.file.as_mut().map_or(Ok(()), |file| file.keep(first, tried, elapsed))
    }

    /// Stores a state if it is new, and returns its number. The `nth` choice of the state `parent` leads to it. Returns
    /// `None` if the state is already known.
    fn is_new(&mut self, fingerprint: u64, parent: usize, nth: u16) -> Option<usize> {
        self.seen.insert(fingerprint).then(|| {
            self.steps.push(parent, nth);
            if let Some(file) = &mut self.file {
                file.note(fingerprint, parent, nth);
            }
            self.steps.len() - 1
        })
    }

    fn progress(&self, depth: usize, frontier: usize) -> Progress {
        Progress {
            states: self.steps.len(),
            choices: self.choices,
            depth,
            frontier,
            bytes: self.seen.bytes() + self.steps.bytes(),
            resident: resident(),
            elapsed: self.elapsed(),
            file_bytes: self.file.as_ref().map(StateFile::bytes),
        }
    }

    fn elapsed(&self) -> Duration {
        self.earlier + self.start.map_or(Duration::ZERO, |start| start.elapsed())
    }
}

fn now() -> Option<Instant> {
    (!cfg!(target_family = "wasm")).then(Instant::now)
}

/// Splits the states of one depth into batches. After each batch, the search adds the new states to the known ones.
fn batches(level: &Range<usize>) -> impl Iterator<Item = Range<usize>> + use<> {
    let Range { start, end } = *level;
    (start..end).step_by(BATCH).map(move |first| first..end.min(first + BATCH))
}

/// The number of states in a batch. It is a constant, so that the report does not depend on the number of threads.
const BATCH: usize = 8_192;
