//! Makes a counterexample smaller: it removes every choice that is not needed.
//!
//! The search replays a run without some of its choices. It also leaves out what is then impossible: a message that was
//! never sent cannot arrive, and a timer that was never set cannot fire. If the same invariant still fails, the search
//! continues with the smaller run.
//!
//! Large parts are tried before small ones (delta debugging; Zeller and Hildebrandt, *Simplifying and Isolating
//! Failure-Inducing Input*, TSE 2002), because a simulation can make thousands of choices. Faults are removed first,
//! and then whole nodes, because a run with fewer faults and nodes is easier to understand than a shorter one.
//!
//! [`minimise`] does not change the remaining choices. [`minimise_within`] also accepts the same kinds of messages in
//! other slots and ballots. For example, without the first of a hundred commands, all others move to another slot. The
//! search then accepts the messages for the new slots instead of those for the old ones. Without this, the runs of a
//! log would stay long.

use std::{
    hash::Hash,
    mem::discriminant,
    panic::{AssertUnwindSafe, catch_unwind},
};

use paxos_messages::Observed;
use paxos_process::NodeId;

use crate::{
    Choice, ChoiceOf, Invariant, Packet, Step, StepOf, World,
    step::{choices_of, steps_of},
};

/// The result of [`minimise_within`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Smaller<C> {
    /// The choices. The last one violates the invariant.
    pub path: Vec<C>,
    /// Whether no choice can be left out. If this is false, the search stopped early, because of `effort` or `go_on`.
    pub is_least: bool,
}

/// Returns `path` without the choices that are not needed to violate `invariant`. It ends at the first violation.
///
/// # Panics
///
/// If `path` is not a run from `initial`, or does not violate `invariant`.
pub fn minimise<P: Observed + Clone + Hash>(
    initial: &World<P>,
    invariant: Invariant,
    path: &[ChoiceOf<P>],
) -> Vec<ChoiceOf<P>> {
    let mut go_on = |_| true;
    let mut search = Search::new(initial, invariant, &steps_of(path), u64::MAX, &mut go_on);
    search.leave_out_all(Match::Same);
    choices_of(search.path())
}

/// Returns a shorter run that violates the same `invariant` as `path`. It first removes faults, then nodes, then
/// requests, and then any other choices. The search stops when all replays together have made `effort` choices. `go_on`
/// is called with the number of remaining choices, and can stop the search.
///
/// # Panics
///
/// If `path` is not a run from `initial`, or does not violate `invariant`.
pub fn minimise_within<P: Observed + Clone + Hash>(
    initial: &World<P>,
    invariant: Invariant,
    path: &[ChoiceOf<P>],
    effort: u64,
    go_on: &mut dyn FnMut(usize) -> bool,
) -> Smaller<ChoiceOf<P>> {
    let Smaller { path, is_least } = minimise_steps(initial, invariant, &steps_of(path), effort, go_on);
    Smaller { path: choices_of(path), is_least }
}

/// The same as [`minimise_within`], for steps.
///
/// # Panics
///
/// If `path` is not a run from `initial`, or does not violate `invariant`.
#[inline(never)]
pub fn minimise_steps<P: Observed + Clone + Hash>(
    initial: &World<P>,
    invariant: Invariant,
    path: &[StepOf<P>],
    effort: u64,
    go_on: &mut dyn FnMut(usize) -> bool,
) -> Smaller<StepOf<P>> {
    let mut search = Search::new(initial, invariant, path, effort, go_on);
    loop {
        let before = search.named.len();
        search.leave_out_all(Match::Alike);
        search.leave_out_all(Match::Same);
        if search.is_over || search.named.len() == before {
            break;
        }
    }
    Smaller { is_least: !search.is_over, path: search.path() }
}

struct Search<'a, P: Observed> {
    initial: &'a World<P>,
    invariant: Invariant,
    /// The shortest run so far.
    named: Vec<Named<P>>,
    /// The number of choices that the replays may still make.
    effort: u64,
    go_on: &'a mut dyn FnMut(usize) -> bool,
    is_over: bool,
}

impl<'a, P: Observed + Clone + Hash> Search<'a, P> {
    fn new(
        initial: &'a World<P>,
        invariant: Invariant,
        path: &[StepOf<P>],
        effort: u64,
        go_on: &'a mut dyn FnMut(usize) -> bool,
    ) -> Self {
        let mut world = initial.clone();
        let name = |step: &StepOf<P>| {
            let named = Named::of(step.clone(), &world);
            world.take_step(step, &mut ());
            named
        };
        let named: Vec<_> = path.iter().map(name).collect();
        let (named, fails) = replay(initial, invariant, named.iter(), Match::Same);
        assert!(fails, "cannot minimise a run that doesn't violate {invariant}");
        Self { initial, invariant, named, effort, go_on, is_over: false }
    }

    /// The choices of the shortest run so far.
    fn path(self) -> Vec<StepOf<P>> {
        self.named.into_iter().map(|named| named.step).collect()
    }

    /// Removes choices until no more can be removed.
    fn leave_out_all(&mut self, by: Match) {
        loop {
            let before = self.named.len();
            self.without_faults(by);
            self.without_nodes(by);
            if by == Match::Alike {
                self.in_pieces(|step| matches!(step, Step::Choose(Choice::Request(..)) | Step::Hold(..)), by);
            }
            self.in_pieces(|_| true, by);
            if self.is_over || self.named.len() == before {
                break;
            }
        }
    }

    /// Removes the choices for which `stays` returns false, if the invariant still fails without them. Returns whether
    /// they were removed.
    fn leaves_out(&mut self, stays: &dyn Fn(usize, &Named<P>) -> bool, by: Match) -> bool {
        if self.is_over || self.effort == 0 || !(self.go_on)(self.named.len()) {
            self.is_over = true;
            return false;
        }
        let rest = self.named.iter().enumerate().filter(|(position, named)| stays(*position, named));
        let (named, fails) = replay(self.initial, self.invariant, rest.map(|(_, named)| named), by);
        self.effort = self.effort.saturating_sub(named.len() as u64);
        if fails {
            self.named = named;
        }
        fails
    }

    /// Removes each kind of fault completely. If this is not possible, removes as many faults of this kind as possible.
    fn without_faults(&mut self, by: Match) {
        use Choice::{Crash, CrashKeeping, Cut, Drop, Duplicate, Heal, Lose, Restart};
        let kinds: [fn(&StepOf<P>) -> bool; 5] = [
            |step| matches!(step, Step::Choose(Lose(_))),
            |step| matches!(step, Step::Choose(Cut(..) | Heal(..))),
            |step| matches!(step, Step::Choose(Crash(_) | CrashKeeping(..) | Restart(_) | Lose(_))),
            |step| matches!(step, Step::Choose(Drop(_))),
            |step| matches!(step, Step::Choose(Duplicate(_))),
        ];
        for kind in kinds {
            let there_are = self.named.iter().any(|named| kind(&named.step));
            if there_are && !self.leaves_out(&|_, named| !kind(&named.step), by) {
                self.in_pieces(kind, by);
            }
        }
    }

    /// Removes all choices that concern a node, for each node for which this is possible.
    fn without_nodes(&mut self, by: Match) {
        for id in self.initial.setting().quorums.members() {
            if self.named.iter().any(|named| named.concerns(id)) {
                self.leaves_out(&|_, named| !named.concerns(id), by);
            }
        }
    }

    /// Removes parts of the choices for which `may_go` returns true: first halves, then quarters, and so on, down to
    /// single choices. The last part is tried first, because the fewest other choices depend on it.
    fn in_pieces(&mut self, may_go: fn(&StepOf<P>) -> bool, by: Match) {
        let those = |named: &[Named<P>]| -> Vec<usize> {
            (0..named.len()).filter(|position| may_go(&named[*position].step)).collect()
        };
        let mut size = those(&self.named).len().div_ceil(2);
        while 0 < size && !self.is_over {
            let mut end = those(&self.named).len();
            while 0 < end && !self.is_over {
                let positions = those(&self.named);
                end = end.min(positions.len());
                let begin = end.saturating_sub(size);
                let piece = &positions[begin..end];
                self.leaves_out(&|position, _| piece.binary_search(&position).is_err(), by);
                end = begin;
            }
            size = if size == 1 { 0 } else { size.div_ceil(2) };
        }
    }
}

/// A choice that can be found again after other choices were removed. In a path, a message is a position in the
/// network, and another message can be there when an earlier choice is removed. So this contains the message.
struct Named<P: Observed> {
    step: StepOf<P>,
    packet: Option<Packet<P::Message>>,
}

/// Which message of another run counts as the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Match {
    /// Only a message with the same content.
    Same,
    /// A message with the same content. If there is none, the nearest message of the same kind between the same nodes.
    /// For example, if a command is removed, all later commands move to another slot. If an election is removed, the
    /// later ones have other ballots.
    Alike,
}

impl<P: Observed> Named<P> {
    /// Whether this choice concerns a node.
    fn concerns(&self, id: NodeId) -> bool {
        let choice = match &self.step {
            Step::Choose(choice) => choice,
            Step::Hold(node, _)
            | Step::Copy(node)
            | Step::Restore(node)
            | Step::Checkpoint(node)
            | Step::BeginSync(node) => {
                return *node == id;
            }
        };
        match choice {
            Choice::Deliver(_) | Choice::Duplicate(_) | Choice::Drop(_) => {
                self.packet.as_ref().is_some_and(|packet| packet.from == id || packet.to == id)
            }
            Choice::Fire(node, _)
            | Choice::Request(node, _)
            | Choice::Sync(node)
            | Choice::Crash(node)
            | Choice::CrashKeeping(node, _)
            | Choice::Restart(node)
            | Choice::Lose(node) => *node == id,
            Choice::Cut(from, to) | Choice::Heal(from, to) => *from == id || *to == id,
        }
    }
}

impl<P: Observed + Clone + Hash> Named<P> {
    /// Stores `step` with its message. `world` is the world before the step.
    fn of(step: StepOf<P>, world: &World<P>) -> Self {
        let index = if let Step::Choose(choice) = &step { choice.message() } else { None };
        Self { step, packet: index.map(|index| world.network()[index].clone()) }
    }

    /// The same step in `world`, if it is possible there.
    fn found(&self, world: &World<P>, by: Match) -> Option<StepOf<P>> {
        let position = || position(world.network(), self.packet.as_ref()?, by);
        let step = match &self.step {
            Step::Choose(Choice::Deliver(_)) => Step::Choose(Choice::Deliver(position()?)),
            Step::Choose(Choice::Duplicate(_)) => Step::Choose(Choice::Duplicate(position()?)),
            Step::Choose(Choice::Drop(_)) => Step::Choose(Choice::Drop(position()?)),
            Step::Choose(Choice::CrashKeeping(id, kept)) => match world.unsynced(*id).min(*kept) {
                0 => Step::Choose(Choice::Crash(*id)),
                kept => Step::Choose(Choice::CrashKeeping(*id, kept)),
            },
            other => other.clone(),
        };
        world.obstacle_of_step(&step).is_none().then_some(step)
    }
}

fn position<M: Ord>(network: &[Packet<M>], packet: &Packet<M>, by: Match) -> Option<usize> {
    let place = match (network.binary_search(packet), by) {
        (Ok(position), _) => return Some(position),
        (Err(_), Match::Same) => return None,
        (Err(place), Match::Alike) => place,
    };
    let alike = |other: &Packet<M>| {
        (other.from, other.to) == (packet.from, packet.to)
            && discriminant(&other.message) == discriminant(&packet.message)
    };
    // After earlier choices were removed, the slots and ballots in the messages are lower. So the message before this
    // place is tried first.
    [place.checked_sub(1), Some(place)].into_iter().flatten().find(|near| network.get(*near).is_some_and(alike))
}

/// Makes the choices of `named` that are possible, until the invariant fails. Returns the choices that were made, and
/// whether the last one violates the invariant. A panic ends the replay, because it is another failure.
fn replay<'a, P: Observed + Clone + Hash + 'a>(
    initial: &World<P>,
    invariant: Invariant,
    named: impl Iterator<Item = &'a Named<P>>,
    by: Match,
) -> (Vec<Named<P>>, bool) {
    let (mut world, mut made) = (initial.clone(), Vec::new());
    for named in named {
        let Some(step) = named.found(&world, by) else { continue };
        made.push(Named::of(step.clone(), &world));
        let applied = catch_unwind(AssertUnwindSafe(|| world.take_step(&step, &mut ())));
        if applied.is_err() {
            break;
        }
        if world.newly_violated(&[invariant]).is_some() {
            return (made, true);
        }
    }
    (made, false)
}
