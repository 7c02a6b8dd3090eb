//! Expands states in parallel, with a result that doesn't depend on the number of threads. To *expand* a state is to
//! try its choices (the possible next steps) and collect the states that they lead to. States are identified by their
//! number, in order of discovery.
//!
//! The states at one depth are expanded in batches. Each thread repeatedly takes the next unclaimed chunk of the batch.
//! The threads only read the set of states that were known before the batch, and never modify it.
//!
//! A single thread then sorts the results by parent state and adds the new states to the set. As a result, each state
//! has the same number and the same first path as in a single-threaded search. This sequential work limits the speedup
//! from adding threads. In a profile of a single-threaded search, it took 4% of the time.

use std::{
    ops::Range,
    panic::resume_unwind,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
};

use paxos_sim::{Bounds, ChoiceOf, Happening, Invariant, World, panics};

use crate::{
    Checkable, Limits,
    coverage::Coverage,
    error::NOT_DETERMINISTIC,
    fingerprint_set::FingerprintSet,
    sleep_sets::{PathEntry, SleepStatus},
    steps::Steps,
    walk::Walker,
};

/// A state that wasn't known when its batch started.
pub(crate) struct NewState {
    pub(crate) fingerprint: u64,
    pub(crate) parent: usize,
    /// The index of the choice that leads from `parent` to this state.
    pub(crate) choice_index: u16,
    /// The first invariant that this state violates, if any.
    pub(crate) violated: Option<Invariant>,
}

/// The result of expanding a range of consecutive states.
#[derive(Default)]
pub(crate) struct Expansion {
    pub(crate) new_states: Vec<NewState>,
    pub(crate) choices_tried: usize,
    /// What happened in the choices that were tried.
    pub(crate) coverage: Coverage,
    /// The choice that ended the expansion early, if any.
    pub(crate) panic: Option<PanickingChoice>,
}

/// A choice that made a process panic.
pub(crate) struct PanickingChoice {
    parent: usize,
    choice_index: usize,
    pub(crate) message: String,
}

/// Expands batches of states, using one [`Walker`] per thread.
pub(crate) struct Expander<'a, P: Checkable> {
    walkers: Vec<Walker<'a, P>>,
    bounds: &'a Bounds<P::Request>,
    limits: &'a Limits,
}

impl<'a, P: Checkable> Expander<'a, P> {
    pub(crate) fn new(initial: &World<P>, bounds: &'a Bounds<P::Request>, limits: &'a Limits) -> Self {
        let walkers = (0..limits.threads.get()).map(|_| Walker::new(initial, bounds)).collect();
        Self { walkers, bounds, limits }
    }

    /// Expands the states in `batch`, which are all `depth` choices away from the initial state. `wanted` holds the
    /// events that the search hasn't seen yet and has to look for.
    pub(crate) fn expand(
        &mut self,
        batch: Range<usize>,
        depth: usize,
        known_states: &FingerprintSet,
        steps: &Steps,
        wanted: Coverage,
    ) -> Vec<Expansion> {
        let bounds = self.bounds;
        let Limits { invariants, stop, .. } = self.limits;
        let workers = self.walkers.iter_mut().map(|walker| -> Worker<'_> {
            Box::new(move |state, expansion| {
                let entry = walker.return_to(state, depth, steps);
                expansion.expand_state(state, entry, bounds, invariants, known_states, wanted);
            })
        });

        expand_in_parallel(batch, workers.collect(), stop)
    }

    /// Expands `first_state`, the first state of a batch, and returns whether it leads to the same new states as in
    /// `saved`, the result that the state file holds for this batch.
    pub(crate) fn matches_saved_batch(
        &mut self,
        saved: &Expansion,
        first_state: usize,
        depth: usize,
        known_states: &FingerprintSet,
        steps: &Steps,
    ) -> bool {
        let Some(entry) = self.walkers[0].go_to(first_state, depth, steps) else { return false };
        let mut expansion = Expansion::default();
        let invariants = &self.limits.invariants;
        expansion.expand_state(first_state, entry, self.bounds, invariants, known_states, Coverage::NONE);

        // Several choices can lead to the same state, but the file lists only the first of them.
        let children = &expansion.new_states;
        let is_duplicate =
            |index: usize| children[..index].iter().any(|earlier| earlier.fingerprint == children[index].fingerprint);
        let distinct_children = (0..children.len()).filter(|index| !is_duplicate(*index)).map(|index| &children[index]);

        let saved_children = saved.new_states.iter().take_while(|child| child.parent == first_state);
        let key = |child: &NewState| (child.fingerprint, child.choice_index);
        expansion.panic.is_none() && distinct_children.map(key).eq(saved_children.map(key))
    }

    /// Returns the `depth` choices that first led to `state`.
    pub(crate) fn path_to(&mut self, state: usize, depth: usize, steps: &Steps) -> Vec<ChoiceOf<P>> {
        self.walkers[0].path_to(state, depth, steps)
    }

    /// Returns the `depth` choices that led to the state before `panic`, followed by the choice that caused it.
    pub(crate) fn path_to_panic(&mut self, panic: &PanickingChoice, depth: usize, steps: &Steps) -> Vec<ChoiceOf<P>> {
        let mut path = self.path_to(panic.parent, depth, steps);
        let entry = self.walkers[0].return_to(panic.parent, depth, steps);
        let Some(last_choice) = entry.choices.get(panic.choice_index) else { panic!("{NOT_DETERMINISTIC}") };
        path.push(last_choice.clone());
        path
    }
}

/// Expands one state and adds the results to an [`Expansion`]. The closure hides the protocol's type, so that the
/// threading code is compiled only once.
type Worker<'a> = Box<dyn FnMut(usize, &mut Expansion) + Send + 'a>;

/// Divides `batch` among the `workers`, each on its own thread, and returns the chunks' results in order.
fn expand_in_parallel(batch: Range<usize>, mut workers: Vec<Worker<'_>>, stop: &AtomicBool) -> Vec<Expansion> {
    let next_chunk_start = AtomicUsize::new(batch.start);
    let results = Mutex::new(Vec::new());
    let run_worker = |worker: &mut Worker<'_>| {
        loop {
            let start = next_chunk_start.fetch_add(STATES_PER_CHUNK, Ordering::Relaxed);
            if start >= batch.end || stop.load(Ordering::Relaxed) {
                return;
            }

            let mut expansion = Expansion::default();
            for state in start..batch.end.min(start + STATES_PER_CHUNK) {
                worker(state, &mut expansion);
                if expansion.panic.is_some() {
                    // Skip the later chunks. The earlier ones are already claimed, so the first failure is still found.
                    next_chunk_start.fetch_max(batch.end, Ordering::Relaxed);
                    break;
                }
            }
            results.lock().expect("the lock is never poisoned").push((start, expansion));
        }
    };

    // Start no more threads than there are chunks. The calling thread runs the first worker.
    workers.truncate(batch.len().div_ceil(STATES_PER_CHUNK));
    let (local_worker, other_workers) = workers.split_first_mut().expect("there is at least one thread");
    thread::scope(|scope| {
        let handles: Vec<_> = other_workers.iter_mut().map(|worker| scope.spawn(|| run_worker(worker))).collect();
        run_worker(local_worker);
        for handle in handles {
            handle.join().unwrap_or_else(|payload| resume_unwind(payload));
        }
    });

    let mut results = results.into_inner().expect("the lock is never poisoned");
    results.sort_by_key(|(start, _)| *start);
    results.into_iter().map(|(_, expansion)| expansion).collect()
}

impl Expansion {
    /// Tries the choices of the state `parent`, whose data is in `entry`, and collects the resulting states that aren't
    /// known yet. Skips the choices that are *asleep*, which can only lead to known states (see `sleep_sets.rs`).
    fn expand_state<P: Checkable>(
        &mut self,
        parent: usize,
        entry: &PathEntry<P>,
        bounds: &Bounds<P::Request>,
        invariants: &[Invariant],
        known_states: &FingerprintSet,
        wanted: Coverage,
    ) {
        let mut world = entry.world.clone();
        for (choice_index, (choice, status)) in entry.choices.iter().zip(&entry.sleep_statuses).enumerate() {
            if *status == SleepStatus::Asleep {
                continue;
            }

            world.clone_from(&entry.world);
            self.coverage.record_choice(choice);
            let mut watch = |happening: Happening<'_, P>| self.coverage.record_happening(happening);
            if let Err(message) = panics::catch(|| world.apply_within(bounds, choice, &mut watch)) {
                self.panic = Some(PanickingChoice { parent, choice_index, message });
                return;
            }
            if *status == SleepStatus::AsleepUnlessItWrites && !world.is_unsynced() {
                continue;
            }

            self.choices_tried += 1;
            let fingerprint = world.fingerprint();
            if !known_states.contains(fingerprint) {
                let choice_index = u16::try_from(choice_index).expect("a world has fewer than 65,536 choices");
                let violated = world.newly_violated(invariants);
                self.new_states.push(NewState { fingerprint, parent, choice_index, violated });
                self.coverage.record_state(&world, wanted);
            }
        }
    }
}

/// The number of states that a thread takes at a time.
const STATES_PER_CHUNK: usize = 128;
