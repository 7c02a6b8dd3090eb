//! Expands many states in parallel. The result does not depend on the number of threads.
//!
//! The states of one depth are expanded in batches. Each thread takes the next free part of a batch. Threads read the
//! set of the states that were known before the batch, and do not change it.
//!
//! Then one thread sorts the results by the states from which they were found, and adds the new states to the set. So
//! each state has the same number and the same first path as in a search with one thread. This work limits how much
//! faster the search gets with more threads. In a profile of a search with one thread, it took 4 % of the time.

use std::{
    ops::Range,
    panic::resume_unwind,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
};

use paxos_sim::{Bounds, ChoiceOf, Invariant, World};

use crate::{
    Checkable, Limits,
    asleep::{Asleep, Stop},
    seen::Seen,
    steps::Steps,
    walk::Walker,
};

/// A state that was not known before its batch.
pub(crate) struct Found {
    pub(crate) fingerprint: u64,
    pub(crate) parent: usize,
    pub(crate) nth: u16,
    /// The first invariant that fails in this state.
    pub(crate) violated: Option<Invariant>,
}

/// The result for a part of a batch.
#[derive(Default)]
pub(crate) struct Part {
    pub(crate) worlds: Vec<Found>,
    /// The number of choices that were tried.
    pub(crate) tried: usize,
}

/// One walker for each thread.
pub(crate) struct Team<'a, P: Checkable> {
    walkers: Vec<Walker<'a, P>>,
    bounds: &'a Bounds<P::Request>,
    limits: &'a Limits,
}

impl<'a, P: Checkable> Team<'a, P> {
    pub(crate) fn new(initial: &World<P>, bounds: &'a Bounds<P::Request>, limits: &'a Limits) -> Self {
        let walkers = (0..limits.threads.get()).map(|_| Walker::new(initial, bounds)).collect();
        Self { walkers, bounds, limits }
    }

    /// Expands the states of a batch, each reached by `depth` choices.
    pub(crate) fn expand(&mut self, batch: Range<usize>, depth: usize, seen: &Seen, steps: &Steps) -> Vec<Part> {
        let (bounds, Limits { invariants, stop, .. }) = (self.bounds, self.limits);
        let workers = self.walkers.iter_mut().map(|walker| -> Worker<'_> {
            Box::new(move |state, part| {
                let stop = walker.go_to(state, depth, steps).expect("the search has reached this state");
                part.look(state, stop, bounds, invariants, seen);
            })
        });
        in_parallel(batch, workers.collect(), stop)
    }

    /// Expands the first state of a batch again. Returns whether it leads to the same new states as in `recalled`, the
    /// result that the file contains for this batch.
    pub(crate) fn finds_again(
        &mut self,
        recalled: &Part,
        first: usize,
        depth: usize,
        seen: &Seen,
        steps: &Steps,
    ) -> bool {
        let Some(stop) = self.walkers[0].go_to(first, depth, steps) else { return false };
        let mut part = Part::default();
        part.look(first, stop, self.bounds, &self.limits.invariants, seen);
        let known = |place: usize| part.worlds[..place].iter().map(|found| found.fingerprint);
        let again =
            part.worlds.iter().enumerate().filter(|(place, found)| known(*place).all(|it| it != found.fingerprint));
        let recalled = recalled.worlds.iter().take_while(|found| found.parent == first);
        again.map(|(_, found)| (found.fingerprint, found.nth)).eq(recalled.map(|found| (found.fingerprint, found.nth)))
    }

    /// The `depth` choices that first led to `state`.
    pub(crate) fn way_to(&mut self, state: usize, depth: usize, steps: &Steps) -> Vec<ChoiceOf<P>> {
        self.walkers[0].way_to(state, depth, steps)
    }
}

/// Expands a state, and adds the results to a part. It hides the protocol, so that the code for threads is compiled
/// once.
type Worker<'a> = Box<dyn FnMut(usize, &mut Part) + Send + 'a>;

fn in_parallel(batch: Range<usize>, mut workers: Vec<Worker<'_>>, stop: &AtomicBool) -> Vec<Part> {
    let (next, parts) = (AtomicUsize::new(batch.start), Mutex::new(Vec::new()));
    let look = |worker: &mut Worker<'_>| {
        loop {
            let first = next.fetch_add(PART, Ordering::Relaxed);
            if batch.end <= first || stop.load(Ordering::Relaxed) {
                return;
            }
            let mut part = Part::default();
            (first..batch.end.min(first + PART)).for_each(|state| worker(state, &mut part));
            parts.lock().expect("the lock is never poisoned").push((first, part));
        }
    };
    workers.truncate(batch.len().div_ceil(PART));
    let (mine, others) = workers.split_first_mut().expect("there is at least one thread");
    thread::scope(|scope| {
        let others: Vec<_> = others.iter_mut().map(|worker| scope.spawn(|| look(worker))).collect();
        look(mine);
        for other in others {
            // If an assertion in a role fails, the caller of the search must get the panic.
            other.join().unwrap_or_else(|said| resume_unwind(said));
        }
    });
    let mut parts = parts.into_inner().expect("the lock is never poisoned");
    parts.sort_by_key(|(first, _)| *first);
    parts.into_iter().map(|(_, part)| part).collect()
}

impl Part {
    /// Tries all choices of a state that do not sleep.
    fn look<P: Checkable>(
        &mut self,
        parent: usize,
        stop: &Stop<P>,
        bounds: &Bounds<P::Request>,
        invariants: &[Invariant],
        seen: &Seen,
    ) {
        let mut world = stop.world.clone();
        for (nth, (choice, asleep)) in stop.choices.iter().zip(&stop.asleep).enumerate() {
            if *asleep == Asleep::Yes {
                continue;
            }
            world.clone_from(&stop.world);
            world.apply_within(bounds, choice, &mut ());
            if *asleep == Asleep::IfNothingIsWritten && !world.is_unsynced() {
                continue;
            }
            self.tried += 1;
            let fingerprint = world.fingerprint();
            if !seen.contains(fingerprint) {
                let nth = u16::try_from(nth).expect("a world has fewer than 65,536 choices");
                let violated = world.newly_violated(invariants);
                self.worlds.push(Found { fingerprint, parent, nth, violated });
            }
        }
    }
}

/// The number of states that a thread takes at a time.
const PART: usize = 128;
