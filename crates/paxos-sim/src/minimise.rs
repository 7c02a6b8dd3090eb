//! Shrinks a counterexample by removing every choice that the violation doesn't depend on. A [`Choice`] is one event in
//! a run, such as the arrival of a message or a crash.
//!
//! The minimiser replays the run with some of its choices removed. It also skips any choices that have become
//! impossible, such as delivering a message that was never sent or firing a timer that was never set. If the same
//! invariant is still violated, it continues from the shorter run.
//!
//! A simulation can make thousands of choices, so the minimiser tries removing large chunks before small ones (delta
//! debugging; Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*, TSE 2002). It removes faults
//! first and then whole nodes, because having fewer of those does more to make a run understandable than being shorter.
//!
//! [`minimise`] leaves the remaining choices unchanged, whereas [`minimise_within`] can also substitute a message of
//! the same kind with a different slot or ballot. For example, removing the first of a hundred commands moves all the
//! others to different slots, so the minimiser uses the messages for the new slots in place of the old ones. Without
//! this, counterexamples for a log would stay long.

use std::{hash::Hash, mem::discriminant};

use paxos_messages::Observed;
use paxos_process::NodeId;

use crate::{Choice, ChoiceOf, Invariant, Packet, World, panics};

/// A minimised counterexample, as returned by [`minimise_within`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Minimised<C> {
    /// The choices of the run. The last one violates the invariant.
    pub path: Vec<C>,
    /// Whether the run is minimal, meaning that no choice can be removed. If false, the minimiser ran out of budget or
    /// was cancelled.
    pub is_least: bool,
}

/// Returns `path` without the choices that aren't needed to violate `invariant`. The result ends at the first
/// violation.
///
/// # Panics
///
/// If `path` is not a run from `initial`, or does not violate `invariant`.
pub fn minimise<P: Observed + Clone + Hash>(
    initial: &World<P>,
    invariant: Invariant,
    path: &[ChoiceOf<P>],
) -> Vec<ChoiceOf<P>> {
    let mut should_continue = |_| true;
    let mut minimiser = Minimiser::new(initial, invariant, path, u64::MAX, &mut should_continue);
    minimiser.shrink(Matching::Exact);
    minimiser.into_path()
}

/// Returns a shorter run that violates the same `invariant` as `path`, within a limited amount of work.
///
/// It removes faults first, then nodes, then requests, and finally any other choices. It stops once its replays have
/// made `budget` choices in total. Before each replay, it calls `should_continue` with the length of the shortest run
/// so far, and stops if that returns false.
///
/// # Panics
///
/// If `path` is not a run from `initial`, or does not violate `invariant`.
#[inline(never)]
pub fn minimise_within<P: Observed + Clone + Hash>(
    initial: &World<P>,
    invariant: Invariant,
    path: &[ChoiceOf<P>],
    budget: u64,
    should_continue: &mut dyn FnMut(usize) -> bool,
) -> Minimised<ChoiceOf<P>> {
    let mut minimiser = Minimiser::new(initial, invariant, path, budget, should_continue);
    minimiser.shrink_with_both_matchings();
    Minimised { is_least: !minimiser.is_stopped, path: minimiser.into_path() }
}

/// Replays `path`, which is a run from `original`, in `initial`, and minimises it if it fails there too. To fail, it
/// must violate `invariant`, or end in a panic if that is `None`. The two worlds may be the same, or `initial` may be
/// simpler, for example with disks that need no syncs.
///
/// This is for the workspace's own tools.
#[doc(hidden)]
#[inline(never)]
pub fn minimise_in<P: Observed + Clone + Hash>(
    initial: &World<P>,
    invariant: Option<Invariant>,
    original: &World<P>,
    path: &[ChoiceOf<P>],
) -> Option<Vec<ChoiceOf<P>>> {
    let mut should_continue = |_| true;
    let mut minimiser = Minimiser::of(initial, invariant, &record(original, path), u64::MAX, &mut should_continue)?;
    minimiser.shrink_with_both_matchings();
    minimiser.deliver_instead_of_duplicating();
    Some(minimiser.into_path())
}

/// The state of one minimisation.
struct Minimiser<'a, P: Observed> {
    initial: &'a World<P>,
    /// The invariant that the run must violate, or `None` if it must end in a panic.
    invariant: Option<Invariant>,
    /// The shortest run so far.
    shortest_run: Vec<RecordedStep<P>>,
    /// How many more choices the replays may make.
    budget: u64,
    should_continue: &'a mut dyn FnMut(usize) -> bool,
    /// Whether the budget has run out or the caller has cancelled.
    is_stopped: bool,
}

impl<'a, P: Observed + Clone + Hash> Minimiser<'a, P> {
    /// Records the run that `path` describes, up to its first violation. Panics if there is no violation.
    fn new(
        initial: &'a World<P>,
        invariant: Invariant,
        path: &[ChoiceOf<P>],
        budget: u64,
        should_continue: &'a mut dyn FnMut(usize) -> bool,
    ) -> Self {
        Self::of(initial, Some(invariant), &record(initial, path), budget, should_continue)
            .unwrap_or_else(|| panic!("cannot minimise a run that doesn't violate {invariant}"))
    }

    /// Replays `steps` up to their first failure, or returns `None` if they don't fail.
    fn of(
        initial: &'a World<P>,
        invariant: Option<Invariant>,
        steps: &[RecordedStep<P>],
        budget: u64,
        should_continue: &'a mut dyn FnMut(usize) -> bool,
    ) -> Option<Self> {
        let (shortest_run, has_failed) = replay(initial, invariant, &mut steps.iter(), Matching::Exact);
        has_failed.then_some(Self { initial, invariant, shortest_run, budget, should_continue, is_stopped: false })
    }

    /// Returns the steps of the shortest run so far.
    fn into_path(self) -> Vec<ChoiceOf<P>> {
        self.shortest_run.into_iter().map(|recorded| recorded.step).collect()
    }

    /// Alternates between the two ways of matching messages until neither shortens the run.
    fn shrink_with_both_matchings(&mut self) {
        loop {
            let previous_len = self.shortest_run.len();
            self.shrink(Matching::Similar);
            self.shrink(Matching::Exact);
            if self.is_stopped || self.shortest_run.len() == previous_len {
                break;
            }
        }
    }

    /// Turns each duplication into a plain delivery, unless the run needs the copy.
    fn deliver_instead_of_duplicating(&mut self) {
        for position in 0..self.shortest_run.len() {
            let Some(RecordedStep { step: Choice::Duplicate(index), packet }) = self.shortest_run.get(position) else {
                continue;
            };

            let delivery = RecordedStep { step: Choice::Deliver(*index), packet: packet.clone() };
            let steps = self.shortest_run.iter().enumerate();
            let mut steps = steps.map(|(other, recorded)| if other == position { &delivery } else { recorded });
            if let (candidate, true) = replay(self.initial, self.invariant, &mut steps, Matching::Exact) {
                self.shortest_run = candidate;
            }
        }
    }

    /// Removes choices until no more can be removed or the minimiser is stopped.
    fn shrink(&mut self, matching: Matching) {
        loop {
            let previous_len = self.shortest_run.len();
            self.remove_faults(matching);
            self.remove_nodes(matching);
            // Removing a request changes the slots of later messages, which only `Similar` can make up for.
            if matching == Matching::Similar {
                self.remove_in_chunks(|step| matches!(step, Choice::Request(..) | Choice::Hold(..)), matching);
            }
            self.remove_in_chunks(|_| true, matching);

            if self.is_stopped || self.shortest_run.len() == previous_len {
                break;
            }
        }
    }

    /// Replays the run with only the steps that `keep` accepts. If it still fails, adopts the result as the shortest
    /// run and returns true.
    fn try_keep_only(&mut self, keep: &dyn Fn(usize, &RecordedStep<P>) -> bool, matching: Matching) -> bool {
        if self.is_stopped || self.budget == 0 || !(self.should_continue)(self.shortest_run.len()) {
            self.is_stopped = true;
            return false;
        }

        let kept_steps = self.shortest_run.iter().enumerate().filter(|(position, recorded)| keep(*position, recorded));
        let (candidate, has_failed) =
            replay(self.initial, self.invariant, &mut kept_steps.map(|(_, recorded)| recorded), matching);
        self.budget = self.budget.saturating_sub(candidate.len() as u64);

        if has_failed {
            self.shortest_run = candidate;
        }
        has_failed
    }

    /// For each kind of fault, tries to remove all its occurrences at once, and failing that removes as many as
    /// possible.
    fn remove_faults(&mut self, matching: Matching) {
        use Choice::{Crash, CrashKeeping, Cut, Drop, Duplicate, Heal, Lose, Restart};
        // Related choices are grouped, because a restart is impossible without its crash, and a heal without its cut.
        let fault_kinds: [fn(&ChoiceOf<P>) -> bool; 5] = [
            |step| matches!(step, Lose(_)),
            |step| matches!(step, Cut(..) | Heal(..)),
            |step| matches!(step, Crash(_) | CrashKeeping(..) | Restart(_) | Lose(_)),
            |step| matches!(step, Drop(_)),
            |step| matches!(step, Duplicate(_)),
        ];

        for is_fault in fault_kinds {
            let has_faults = self.shortest_run.iter().any(|recorded| is_fault(&recorded.step));
            if has_faults && !self.try_keep_only(&|_, recorded| !is_fault(&recorded.step), matching) {
                self.remove_in_chunks(is_fault, matching);
            }
        }
    }

    /// For each node in turn, tries to remove all the steps that involve it.
    fn remove_nodes(&mut self, matching: Matching) {
        for id in self.initial.setting().quorums.members() {
            if self.shortest_run.iter().any(|recorded| recorded.involves(id)) {
                self.try_keep_only(&|_, recorded| !recorded.involves(id), matching);
            }
        }
    }

    /// Tries to remove the steps that satisfy `is_removable` in chunks: first halves, then quarters, and so on down to
    /// single steps. It works backwards from the last chunk, which has the fewest steps depending on it.
    fn remove_in_chunks(&mut self, is_removable: fn(&ChoiceOf<P>) -> bool, matching: Matching) {
        let removable_positions = |steps: &[RecordedStep<P>]| -> Vec<usize> {
            (0..steps.len()).filter(|position| is_removable(&steps[*position].step)).collect()
        };

        let mut chunk_len = removable_positions(&self.shortest_run).len().div_ceil(2);
        while chunk_len > 0 && !self.is_stopped {
            let mut end = removable_positions(&self.shortest_run).len();
            while end > 0 && !self.is_stopped {
                // A successful removal shortens the run, so the positions must be recomputed for each chunk.
                let positions = removable_positions(&self.shortest_run);
                end = end.min(positions.len());
                let start = end.saturating_sub(chunk_len);
                let chunk = &positions[start..end];
                self.try_keep_only(&|position, _| chunk.binary_search(&position).is_err(), matching);
                end = start;
            }

            chunk_len = if chunk_len == 1 { 0 } else { chunk_len.div_ceil(2) };
        }
    }
}

/// A step together with the message that it refers to, if any. A plain step identifies its message by an index into the
/// network, and that index can point to a different message once earlier steps are removed.
struct RecordedStep<P: Observed> {
    step: ChoiceOf<P>,
    packet: Option<Packet<P::Message>>,
}

/// How a recorded message is matched to a message in a modified run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Matching {
    /// Only an identical message matches.
    Exact,
    /// An identical message is preferred, but failing that, the nearest message of the same kind on the same link
    /// matches. This is needed because removing a command moves all later commands to different slots, and removing an
    /// election changes the ballots of later ones.
    Similar,
}

impl<P: Observed> RecordedStep<P> {
    /// Whether this step involves the node `id`.
    fn involves(&self, id: NodeId) -> bool {
        match &self.step {
            Choice::Deliver(_) | Choice::Duplicate(_) | Choice::Drop(_) => {
                self.packet.as_ref().is_some_and(|packet| packet.from == id || packet.to == id)
            }
            Choice::Fire(node, _)
            | Choice::Request(node, _)
            | Choice::Sync(node)
            | Choice::Crash(node)
            | Choice::CrashKeeping(node, _)
            | Choice::Restart(node)
            | Choice::Lose(node)
            | Choice::Hold(node, _)
            | Choice::Copy(node)
            | Choice::Restore(node)
            | Choice::Checkpoint(node)
            | Choice::BeginSync(node) => *node == id,
            Choice::Cut(from, to) | Choice::Heal(from, to) => *from == id || *to == id,
        }
    }
}

impl<P: Observed + Clone + Hash> RecordedStep<P> {
    /// Pairs `step` with its message. `world` is the state before the step.
    fn new(step: ChoiceOf<P>, world: &World<P>) -> Self {
        let index = step.message_index();
        Self { step, packet: index.map(|index| world.network()[index].clone()) }
    }

    /// Returns the equivalent step in `world`, or `None` if it isn't possible there.
    fn resolve_in(&self, world: &World<P>, matching: Matching) -> Option<ChoiceOf<P>> {
        let find_index = || find_packet(world.network(), self.packet.as_ref()?, matching);
        let step = match &self.step {
            Choice::Deliver(_) => Choice::Deliver(find_index()?),
            Choice::Duplicate(_) => Choice::Duplicate(find_index()?),
            Choice::Drop(_) => Choice::Drop(find_index()?),
            // The node may have fewer unsynced records in this run than in the original.
            Choice::CrashKeeping(id, kept) => match world.unsynced(*id).min(*kept) {
                0 => Choice::Crash(*id),
                kept => Choice::CrashKeeping(*id, kept),
            },
            other => other.clone(),
        };

        world.obstacle(&step).is_none().then_some(step)
    }
}

/// Returns the index of the message in `network` that matches `packet`.
fn find_packet<M: Ord>(network: &[Packet<M>], packet: &Packet<M>, matching: Matching) -> Option<usize> {
    let insertion_point = match (network.binary_search(packet), matching) {
        (Ok(index), _) => return Some(index),
        (Err(_), Matching::Exact) => return None,
        (Err(insertion_point), Matching::Similar) => insertion_point,
    };

    let is_similar = |other: &Packet<M>| {
        (other.from, other.to) == (packet.from, packet.to)
            && discriminant(&other.message) == discriminant(&packet.message)
    };
    // Removing earlier steps lowers the slots and ballots in later messages, so try the preceding message first.
    let neighbours = [insertion_point.checked_sub(1), Some(insertion_point)];
    neighbours.into_iter().flatten().find(|index| network.get(*index).is_some_and(is_similar))
}

/// Pairs each step of `path`, which is a run from `initial`, with its message. The last step may be one that panics.
fn record<P: Observed + Clone + Hash>(initial: &World<P>, path: &[ChoiceOf<P>]) -> Vec<RecordedStep<P>> {
    let mut world = initial.clone();
    let mut steps = Vec::new();

    for step in path {
        steps.push(RecordedStep::new(step.clone(), &world));
        if steps.len() < path.len() {
            world.apply(step, &mut ());
        }
    }
    steps
}

/// Replays `steps`, skipping any that are impossible, until `invariant` is violated or a process panics. Returns the
/// steps that were taken and whether the last one failed. A panic counts as that failure only if `invariant` is `None`.
fn replay<'a, P: Observed + Clone + Hash + 'a>(
    initial: &World<P>,
    invariant: Option<Invariant>,
    steps: &mut dyn Iterator<Item = &'a RecordedStep<P>>,
    matching: Matching,
) -> (Vec<RecordedStep<P>>, bool) {
    let mut world = initial.clone();
    let mut taken_steps = Vec::new();

    for recorded in steps {
        let Some(step) = recorded.resolve_in(&world, matching) else { continue };
        taken_steps.push(RecordedStep::new(step.clone(), &world));

        let outcome = panics::catch(|| world.apply(&step, &mut ()));
        if outcome.is_err() {
            return (taken_steps, invariant.is_none());
        }
        if world.newly_violated(invariant.as_slice()).is_some() {
            return (taken_steps, true);
        }
    }

    (taken_steps, false)
}
