//! The turns of a searched run, and their moves.

use std::ops::Range;

/// What the leader of a turn may reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// Only some of its proposals arrive, and no answer does. So the logs differ afterwards.
    Scatter,
    /// It talks with the smallest majority, until it delivers.
    Decide,
    /// The same, with a majority that shares few nodes with the last one, and with a new command. If the last delivery
    /// was wrong, this leader is the one that contradicts it.
    Probe,
}

impl Turn {
    const ALL: [Self; 3] = [Self::Scatter, Self::Decide, Self::Probe];

    /// The steps of such a turn. `number` is its position in the run.
    pub(super) const fn steps(self, number: u64) -> Range<u64> {
        let first = (number * Self::ALL.len() as u64 + self as u64) * MOVES;
        first..first + MOVES
    }

    pub(super) const fn of(step: u64) -> Self {
        Self::ALL[(step / MOVES % Self::ALL.len() as u64) as usize]
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Move {
    /// Disks may stop syncing for the rest of this turn.
    Disk,
    /// The timers of a node fire, and it talks with a group until one of them is elected. Or an old leader goes on.
    Elect,
    /// The leader gets commands.
    Ask,
    /// The leader talks with a group.
    Talk,
    /// The timers of the leaders may fire.
    Beat,
    /// Old messages may reach the leader, while it waits for votes.
    Echo,
    /// Old messages may reach any nodes.
    Late,
    /// Nodes may crash and restart.
    Crash,
}

impl Move {
    pub(super) const fn of(step: u64) -> Self {
        TURN[Self::position(step) as usize]
    }

    /// The position of a step in its turn.
    pub(super) const fn position(step: u64) -> u64 {
        step % MOVES
    }
}

const TURN: [Move; 10] = {
    use Move::{Ask, Beat, Crash, Disk, Echo, Elect, Late, Talk};
    [Disk, Elect, Disk, Ask, Echo, Talk, Crash, Beat, Late, Beat]
};
const MOVES: u64 = TURN.len() as u64;
