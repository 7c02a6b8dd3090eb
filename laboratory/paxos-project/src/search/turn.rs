//! The kinds of turn in a search run, the moves that make up a turn, and their encoding as a plan's step numbers.
//!
//! A search run is an untimed sequence of turns, each of which gives one leader a chance to act. A step number encodes
//! the turn's position in the run, its kind and the move's position in the turn, from most to least significant.

use std::ops::Range;

/// A kind of turn, which determines how far its leader gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// Only some of the leader's proposals arrive, and it gets no replies, so the logs diverge.
    Scatter,
    /// The leader exchanges messages with a bare majority until it delivers.
    Decide,
    /// Like `Decide`, but with a new command and a majority that overlaps little with the previous one. If the previous
    /// delivery was unsafe, this is the leader that contradicts it.
    Probe,
}

impl Turn {
    const ALL: [Self; 3] = [Self::Scatter, Self::Decide, Self::Probe];

    /// Returns the step numbers for a turn of this kind at position `turn_index` in the run.
    pub(super) const fn steps(self, turn_index: u64) -> Range<u64> {
        let first_step = (turn_index * Self::ALL.len() as u64 + self as u64) * MOVES_PER_TURN;
        first_step..first_step + MOVES_PER_TURN
    }

    pub(super) const fn from_step(step: u64) -> Self {
        Self::ALL[(step / MOVES_PER_TURN % Self::ALL.len() as u64) as usize]
    }
}

/// One action within a turn.
#[derive(Clone, Copy, Debug)]
pub(super) enum Move {
    /// Some disks may stop syncing for the rest of the turn.
    StallDisks,
    /// A node's timers fire, and it exchanges messages with a group of nodes until one of them is elected.
    /// Alternatively, an old leader continues.
    Elect,
    /// The leader receives commands.
    Submit,
    /// The leader exchanges messages with a group.
    Replicate,
    /// The leaders' timers may fire.
    Heartbeat,
    /// Late messages may reach the leader while it waits for votes.
    LateToLeader,
    /// Late messages may reach any node.
    LateToAny,
    /// Nodes may crash and restart.
    Crash,
}

impl Move {
    pub(super) const fn from_step(step: u64) -> Self {
        TURN_MOVES[Self::position(step) as usize]
    }

    /// Returns a step's position within its turn.
    pub(super) const fn position(step: u64) -> u64 {
        step % MOVES_PER_TURN
    }
}

/// The moves of every turn, in order.
const TURN_MOVES: [Move; 10] = {
    use Move::{Crash, Elect, Heartbeat, LateToAny, LateToLeader, Replicate, StallDisks, Submit};
    [StallDisks, Elect, StallDisks, Submit, LateToLeader, Replicate, Crash, Heartbeat, LateToAny, Heartbeat]
};
const MOVES_PER_TURN: u64 = TURN_MOVES.len() as u64;
