//! Partial-order reduction: if two orders of choices lead to the same state, the search tries only one of them.
//!
//! For example, two messages to different nodes can arrive in either order and produce the same state. Most states can
//! therefore be reached in many ways, and a search that tries them all spends most of its time on states that it
//! already knows. To avoid this, a choice is put to *sleep* if another order has already led to its result (sleep sets:
//! Godefroid, *Partial-Order Methods for the Verification of Concurrent Systems*, 1996, §5). This doesn't change the
//! result: **the number of states, the depth of each state and the first path to it are the same as without the
//! reduction.**
//!
//! Suppose that the first path to state `p` ends with the choice `t` from state `q`. A choice `u` sleeps at `p` if it
//! was also available at `q`, if `u` and `t` [commute](World::commute) there, and if the state `q·u` was found before
//! `p`:
//!
//! ```text
//!       t
//!   q ─────► p
//!   │        │
//! u │        │ u   sleeps
//!   ▼   t    ▼
//!  q·u ────► p·u
//! ```
//!
//! The state `q·u` was found before `p` in two cases:
//!
//! - `u` comes before `t` in the list of choices at `q`, so the search has either tried `u` first or skipped it because
//!   it leads to a known state.
//! - `u` sleeps at `q`, so `q·u` was already known before the search expanded `q`.
//!
//! The search expands states in the order in which it found them, so it expands `q·u` before `p`. At `q·u`, either `t`
//! leads to `p·u`, or `t` sleeps because `p·u` is already known. In both cases `p·u` is known before the search expands
//! `p`, so a sleeping choice never leads to a new state.
//!
//! The first path to a state goes through its earliest predecessor. The last choice on this path never sleeps, because
//! otherwise the state would have an even earlier predecessor.
//!
//! The invariants need no special care, because the search still finds and checks every state.

use paxos_sim::{Bounds, ChoiceOf, Commute, World};

use crate::Checkable;

/// Whether the search can skip a choice because it leads to a known state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SleepStatus {
    /// The choice may lead to a new state, so the search must try it.
    Awake,
    /// The choice leads to a known state unless it writes a record, which would have to be synced before the other
    /// choice. See [`Commute::IfNothingIsWritten`].
    AsleepUnlessItWrites,
    /// The choice leads to a known state, so the search skips it.
    Asleep,
}

/// A state on the search's current path, together with the choices available in it.
#[derive(Clone)]
pub(crate) struct PathEntry<P: Checkable> {
    /// The state's number. States are numbered in order of discovery.
    pub(crate) state: usize,
    pub(crate) world: World<P>,
    pub(crate) choices: Vec<ChoiceOf<P>>,
    /// The status of each of the `choices`, in the same order.
    pub(crate) sleep_statuses: Vec<SleepStatus>,
}

impl SleepStatus {
    /// Appends the status of each of the `choices` in `world` to `statuses`. `world` is the result of taking the choice
    /// at `taken_index` in `parent`.
    pub(crate) fn compute_for_child<P: Checkable>(
        parent: &PathEntry<P>,
        taken_index: usize,
        world: &World<P>,
        choices: &[ChoiceOf<P>],
        bounds: &Bounds<P::Request>,
        statuses: &mut Vec<Self>,
    ) {
        // Both lists of choices are in the same order, so the next match usually comes right after the previous one.
        let mut search_start = 0;
        let taken = &parent.choices[taken_index];

        let status_of = |choice: &ChoiceOf<P>| {
            let is_same_choice = |index: &usize| world.is_same(choice, &parent.world, &parent.choices[*index]);
            let Some(parent_index) = (search_start..parent.choices.len()).chain(0..search_start).find(is_same_choice)
            else {
                return Self::Awake;
            };
            search_start = parent_index + 1;

            // Neither case in the module documentation applies, so `q·u` may not have been found before `p`.
            if parent_index >= taken_index && parent.sleep_statuses[parent_index] == Self::Awake {
                return Self::Awake;
            }

            match parent.world.commute(bounds, &parent.choices[parent_index], taken) {
                None => Self::Awake,
                Some(Commute::IfNothingIsWritten) => Self::AsleepUnlessItWrites,
                Some(Commute::Always) if parent_index < taken_index => Self::Asleep,
                Some(Commute::Always) => parent.sleep_statuses[parent_index],
            }
        };

        statuses.extend(choices.iter().map(status_of));
    }
}
