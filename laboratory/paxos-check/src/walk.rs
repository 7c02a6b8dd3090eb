//! Reconstructs states by replaying their steps, so that the search doesn't have to store the states that are waiting
//! to be expanded.
//!
//! A state takes about a kilobyte, and a large search has millions of them waiting. However, a breadth-first search
//! numbers the states in a useful order: the states at one depth are in the same order as their parents. The waiting
//! states are therefore the leaves of a tree, from left to right:
//!
//! ```text
//!         0
//!       ┌─┴─┐
//!       1   2
//!     ┌─┴─┐ └─┐
//!     3   4   5    from 4 to 5: up to 0, then down through 2
//! ```
//!
//! The walker moves from each leaf to the next and keeps only the states on its current path. A walker that visits all
//! the leaves thus reconstructs each state in the tree only once. It looks up the choices to take in [`Steps`].

use paxos_sim::{Bounds, ChoiceOf, World};

use crate::{
    Checkable,
    error::NOT_DETERMINISTIC,
    sleep_sets::{PathEntry, SleepStatus},
    steps::Steps,
};

/// Visits the states at one depth in order, reconstructing each of them.
pub(crate) struct Walker<'a, P: Checkable> {
    bounds: &'a Bounds<P::Request>,
    /// The path from the initial state to the current one.
    path: Vec<PathEntry<P>>,
    /// Entries that have been removed from the path, kept so that their allocations can be reused.
    spare_entries: Vec<PathEntry<P>>,
}

impl<'a, P: Checkable> Walker<'a, P> {
    pub(crate) fn new(initial: &World<P>, bounds: &'a Bounds<P::Request>) -> Self {
        let mut choices = Vec::new();
        initial.choices(bounds, &mut choices);
        let sleep_statuses = vec![SleepStatus::Awake; choices.len()];
        Self {
            bounds,
            path: vec![PathEntry { state: 0, world: initial.clone(), choices, sleep_statuses }],
            spare_entries: Vec::new(),
        }
    }

    /// Moves to `state`, which is `depth` choices away from the initial state. Returns `None` if one of the steps isn't
    /// an available choice, which happens only if the process isn't deterministic or the steps come from a file that a
    /// different version of the code wrote.
    pub(crate) fn go_to(&mut self, state: usize, depth: usize, steps: &Steps) -> Option<&PathEntry<P>> {
        // Climb from the target to its nearest ancestor on the current path.
        let mut descent = Vec::new();
        let mut ancestor = state;
        let mut ancestor_depth = depth;
        while self.path.get(ancestor_depth).is_none_or(|entry| entry.state != ancestor) {
            let (parent, choice_index) = steps.step_to(ancestor);
            descent.push((ancestor, usize::from(choice_index)));
            ancestor = parent;
            ancestor_depth -= 1;
        }

        // Back up to that ancestor, then replay the steps down to the target.
        self.spare_entries.extend(self.path.drain(ancestor_depth + 1..));
        while let Some((state, choice_index)) = descent.pop() {
            self.descend(state, choice_index)?;
        }
        self.path.get(depth)
    }

    /// Like [`go_to`](Self::go_to), for a state that this code is known to have reached.
    pub(crate) fn return_to(&mut self, state: usize, depth: usize, steps: &Steps) -> &PathEntry<P> {
        let Some(entry) = self.go_to(state, depth, steps) else { panic!("{NOT_DETERMINISTIC}") };
        entry
    }

    /// Extends the path to `state` by taking the choice at `choice_index` in the path's last state. Returns `None` if
    /// there is no such choice.
    fn descend(&mut self, state: usize, choice_index: usize) -> Option<()> {
        let parent = self.path.last().expect("the path always contains the initial world");
        let choice = parent.choices.get(choice_index)?;

        let mut child = self.spare_entries.pop().unwrap_or_else(|| parent.clone());
        child.state = state;
        child.world.clone_from(&parent.world);
        child.world.apply_within(self.bounds, choice, &mut ());
        // The invariants were already checked when the search found this state. With an empty list of invariants, this
        // call only marks the log slots that have changed as checked.
        let _ = child.world.newly_violated(&[]);

        child.choices.clear();
        child.world.choices(self.bounds, &mut child.choices);
        child.sleep_statuses.clear();
        SleepStatus::compute_for_child(
            parent,
            choice_index,
            &child.world,
            &child.choices,
            self.bounds,
            &mut child.sleep_statuses,
        );

        self.path.push(child);
        Some(())
    }

    /// Returns the `depth` choices that first led to `state`.
    pub(crate) fn path_to(&mut self, state: usize, depth: usize, steps: &Steps) -> Vec<ChoiceOf<P>> {
        self.return_to(state, depth, steps);
        let choice_indices = self.path[1..].iter().map(|entry| usize::from(steps.step_to(entry.state).1));
        self.path.iter().zip(choice_indices).map(|(entry, index)| entry.choices[index].clone()).collect()
    }
}
