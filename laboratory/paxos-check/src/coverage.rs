//! Records what the runs of a search have exercised. An invariant is trivially true as long as there is nothing for it
//! to judge, and a fault that never happens tests nothing, so a search holds only if its runs cover both.

use std::fmt;

use paxos_messages::Fact;
use paxos_sim::{Bounds, Choice, Happening, Invariant, World};

use crate::Checkable;

/// Something that a search was asked to check, but that none of its runs has exercised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unexercised {
    /// Nothing can happen in the initial state.
    Steps,
    /// The list of invariants is empty.
    Invariants,
    /// This invariant never had anything to judge.
    Invariant(Invariant),
    /// The bounds allow a timeout, but no timer fired.
    Timeouts,
    /// The bounds allow a duplicate, but there was no message to duplicate.
    Duplicates,
    /// The bounds allow a dropped message, but there was no message to drop.
    Drops,
    /// The bounds allow a crash, but no node crashed.
    Crashes,
    /// The bounds allow a lost disk, but no disk was lost.
    Losses,
    /// The bounds allow a cut link, but no link was cut.
    Cuts,
}

/// Displays a clause that is true of every run, such as `no value is chosen`.
impl fmt::Display for Unexercised {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Steps => f.write_str("no step is possible"),
            Self::Invariants => f.write_str("no invariant is checked"),
            Self::Invariant(invariant) => {
                let (_, absence) = subject_of(*invariant);
                write!(f, "{absence}, so {invariant} has nothing to check")
            }
            Self::Timeouts => f.write_str("no timer fires"),
            Self::Duplicates => f.write_str("no message is duplicated"),
            Self::Drops => f.write_str("no message is dropped"),
            Self::Crashes => f.write_str("no node crashes"),
            Self::Losses => f.write_str("no disk is lost"),
            Self::Cuts => f.write_str("no link is cut"),
        }
    }
}

/// Returns the events that `invariant` judges, and a clause that describes their absence.
const fn subject_of(invariant: Invariant) -> (Coverage, &'static str) {
    match invariant {
        Invariant::Agreement | Invariant::Validity => (Coverage::CHOSEN, "no value is chosen"),
        Invariant::OnlyChosenIsLearned | Invariant::LogsArePrefixes => (Coverage::LEARNED, "no value is learned"),
        Invariant::PromisesOnlyGrow | Invariant::DurableBeforeVote => (Coverage::PROMISE, "no node promises or votes"),
        Invariant::OneValuePerBallot => (Coverage::PROPOSAL, "no ballot proposes a value"),
        Invariant::ChosenStaysChosen => (Coverage::REPROPOSAL, "no higher ballot proposes where a value is chosen"),
        Invariant::FreshReads => (Coverage::READ, "no read is served"),
        Invariant::Visibility => (Coverage::CONFLICT, "no conflicting commands are committed"),
        Invariant::SameOrder => (Coverage::CONFLICT.union(Coverage::EXECUTION), "no conflicting commands are executed"),
    }
}

/// The events that a search must see before it can hold.
pub(crate) struct Requirements {
    /// Each entry holds what to report, and the events whose absence it describes.
    entries: Vec<(Unexercised, Coverage)>,
}

impl Requirements {
    /// Requires a step, every kind of timeout or fault that `bounds` allow, and something to judge for the
    /// `invariants`, as [`Limits::invariants`](crate::Limits::invariants) describes.
    pub(crate) fn new<Q>(bounds: &Bounds<Q>, invariants: &[Invariant]) -> Self {
        let mut entries = vec![(Unexercised::Steps, Coverage::STEP)];

        let spans_protocols = invariants.contains(&Invariant::FreshReads) && invariants.contains(&Invariant::SameOrder);
        let required_invariants = if spans_protocols { &[Invariant::Agreement] } else { invariants };
        for invariant in required_invariants {
            let (events, _) = subject_of(*invariant);
            entries.push((Unexercised::Invariant(*invariant), events));
        }
        if invariants.is_empty() {
            entries.push((Unexercised::Invariants, Coverage::UNREACHABLE));
        }

        let Bounds { fires, duplicates, drops, crashes, losses, cuts, .. } = *bounds;
        for (is_allowed, unexercised, event) in [
            (fires > 0, Unexercised::Timeouts, Coverage::TIMEOUT),
            (duplicates > 0, Unexercised::Duplicates, Coverage::DUPLICATE),
            (drops > 0, Unexercised::Drops, Coverage::DROP),
            (crashes > 0, Unexercised::Crashes, Coverage::CRASH),
            (losses > 0, Unexercised::Losses, Coverage::LOSS),
            (cuts > 0, Unexercised::Cuts, Coverage::CUT),
        ] {
            if is_allowed {
                entries.push((unexercised, event));
            }
        }

        Self { entries }
    }

    /// Returns the requirements that `coverage` doesn't meet.
    pub(crate) fn unmet(&self, coverage: Coverage) -> Vec<Unexercised> {
        let unmet_entries = self.entries.iter().filter(|(_, events)| !coverage.contains(*events));
        unmet_entries.map(|(unexercised, _)| *unexercised).collect()
    }

    /// Returns the events that a search with this `coverage` still has to look for. Every search reports whether a
    /// value is chosen.
    pub(crate) fn wanted(&self, coverage: Coverage) -> Coverage {
        let required = self.entries.iter().fold(Coverage::CHOSEN, |union, (_, events)| union.union(*events));
        Coverage(required.0 & !coverage.0)
    }
}

/// A set of the kinds of event that runs have contained, with one bit for each kind.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Coverage(pub(crate) u32);

impl Coverage {
    pub(crate) const NONE: Self = Self(0);
    pub(crate) const CHOSEN: Self = Self(1);
    /// A proposal in a higher ballot than one that has chosen a value in the same slot.
    const REPROPOSAL: Self = Self(1 << 1);
    const PROMISE: Self = Self(1 << 2);
    const PROPOSAL: Self = Self(1 << 3);
    const LEARNED: Self = Self(1 << 4);
    const READ: Self = Self(1 << 5);
    /// The commit of a command that depends on another.
    const CONFLICT: Self = Self(1 << 6);
    const EXECUTION: Self = Self(1 << 7);
    const STEP: Self = Self(1 << 8);
    const TIMEOUT: Self = Self(1 << 9);
    const DUPLICATE: Self = Self(1 << 10);
    const DROP: Self = Self(1 << 11);
    const CRASH: Self = Self(1 << 12);
    const LOSS: Self = Self(1 << 13);
    const CUT: Self = Self(1 << 14);
    /// No run contains this event.
    const UNREACHABLE: Self = Self(1 << 15);

    pub(crate) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(crate) const fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Records a step of a run.
    pub(crate) const fn record_choice<T, Q>(&mut self, choice: &Choice<T, Q>) {
        let fault = match choice {
            Choice::Fire(..) => Self::TIMEOUT,
            Choice::Duplicate(_) => Self::DUPLICATE,
            Choice::Drop(_) => Self::DROP,
            Choice::Crash(_) | Choice::CrashKeeping(..) => Self::CRASH,
            Choice::Lose(_) => Self::LOSS,
            Choice::Cut(..) => Self::CUT,
            Choice::Deliver(_)
            | Choice::Request(..)
            | Choice::Sync(_)
            | Choice::Restart(_)
            | Choice::Heal(..)
            | Choice::Hold(..)
            | Choice::Copy(_)
            | Choice::Restore(_)
            | Choice::Checkpoint(_)
            | Choice::BeginSync(_) => Self::NONE,
        };
        *self = self.union(Self::STEP).union(fault);
    }

    /// Records what a node does during a step.
    pub(crate) const fn record_happening<P: Checkable>(&mut self, happening: Happening<'_, P>) {
        let Happening::Fact(_, fact) = happening else { return };

        let events = match fact {
            Fact::Promised { .. } => Self::PROMISE,
            Fact::Proposed { .. } => Self::PROPOSAL,
            // A vote is also a promise, and shows what its ballot has proposed.
            Fact::Voted { .. } | Fact::VotedAll { .. } => Self::PROMISE.union(Self::PROPOSAL),
            Fact::Learned { .. } => Self::LEARNED,
            Fact::Answered { .. } => Self::READ,
            Fact::Depends { deps, .. } if !deps.is_empty() => Self::CONFLICT,
            Fact::Executed { .. } => Self::EXECUTION,
            Fact::Depends { .. } | Fact::Opened { .. } | Fact::Installed { .. } | Fact::All(_) => Self::NONE,
        };
        *self = self.union(events);
    }

    /// Records the events that only a state's whole history reveals. Finding them takes time, so this looks only for
    /// those that are `wanted` and haven't been recorded yet.
    pub(crate) fn record_state<P: Checkable>(&mut self, world: &World<P>, wanted: Self) {
        let history = world.history();
        let quorums = &world.setting().quorums;
        let choosing_votes = || {
            let votes = history.votes().iter();
            votes.filter(|(slot, vote, voters)| history.is_quorum(*slot, vote.ballot, *voters, quorums))
        };
        let missing = Self(wanted.0 & !self.0);

        if missing.contains(Self::CHOSEN) && choosing_votes().next().is_some() {
            *self = self.union(Self::CHOSEN);
        }

        if missing.contains(Self::REPROPOSAL) {
            for (chosen_slot, vote, _) in choosing_votes() {
                if history.proposals().iter().any(|(slot, ballot, _)| slot == chosen_slot && *ballot > vote.ballot) {
                    *self = self.union(Self::REPROPOSAL);
                }
            }
        }
    }
}
