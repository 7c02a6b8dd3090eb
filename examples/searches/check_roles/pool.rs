//! Keeps the states in which random runs have reached each [`Situation`], and decides where the next runs continue.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    sync::Arc,
};

use paxos_sim::Scriptable;

use crate::{cluster::Cluster, situation::Situation};

/// How many states are kept for each situation.
const STATES_PER_SITUATION: usize = 3;

/// How many runs continue from one state at most.
const MAX_RUNS_PER_STATE: u32 = 12;

/// A point from which a run can continue.
#[derive(Clone)]
pub(crate) struct Start<P: Scriptable> {
    pub(crate) cluster: Arc<Cluster<P>>,
    /// The reason to continue from here, or `None` for a run that starts with a random node's turn.
    pub(crate) situation: Option<Situation>,
}

/// The situations that have been reached, by their keys.
pub(crate) struct Pool<P: Scriptable> {
    entries: BTreeMap<u64, Entry<P>>,
}

struct Entry<P: Scriptable> {
    /// The runs that have continued from this situation, each weighted by the inverse of its risk.
    effort: u64,
    /// Each state, with the number of runs that have continued from it.
    states: Vec<(Start<P>, u32)>,
}

impl<P: Scriptable> Pool<P> {
    pub(crate) const fn new() -> Self {
        Self { entries: BTreeMap::new() }
    }

    /// Whether the pool has a use for another state in the situation with this key.
    pub(crate) fn wants(&self, key: u64) -> bool {
        self.entries.get(&key).is_none_or(|entry| {
            entry.states.len() < STATES_PER_SITUATION || entry.states.iter().any(|(_, run_count)| *run_count > 0)
        })
    }

    /// Adds a state in place of the most used one. A description omits details that a bug may depend on, so it is
    /// better to try many states once than one state many times.
    pub(crate) fn add(&mut self, situation: Situation, cluster: Arc<Cluster<P>>) {
        if !self.wants(situation.key) {
            return;
        }

        let entry = self.entries.entry(situation.key).or_insert(Entry { effort: cost(situation), states: Vec::new() });
        entry.states.sort_by_key(|(_, run_count)| *run_count);
        entry.states.truncate(STATES_PER_SITUATION - 1);
        entry.states.push((Start { cluster, situation: Some(situation) }, 0));
    }

    /// Returns up to `count` starts, in the situations that have had the least effort so far.
    pub(crate) fn next_starts(&mut self, count: usize) -> Vec<Start<P>> {
        let mut queue: BinaryHeap<_> = self.entries.iter().map(|(key, entry)| Reverse((entry.effort, *key))).collect();
        let mut starts = Vec::new();

        while starts.len() < count
            && let Some(Reverse((_, key))) = queue.pop()
            && let Some(entry) = self.entries.get_mut(&key)
        {
            entry.states.retain(|(_, run_count)| *run_count < MAX_RUNS_PER_STATE);
            let Some((start, run_count)) = entry.states.iter_mut().min_by_key(|(_, run_count)| *run_count) else {
                continue;
            };

            *run_count += 1;
            entry.effort += start.situation.map_or(0, cost);
            starts.push(start.clone());
            queue.push(Reverse((entry.effort, key)));
        }
        starts
    }
}

/// Returns the effort that one run from `situation` counts as.
const fn cost(situation: Situation) -> u64 {
    1 << 12_u32.saturating_sub(situation.risk)
}
