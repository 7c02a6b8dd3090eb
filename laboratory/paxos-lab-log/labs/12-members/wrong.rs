//! Wrong answers to lab 12, each of which adds one bug to the solution. `src/wrong.rs` lists them, and the `wrong`
//! folder has a run that shows each bug.

use std::collections::BTreeMap;

use paxos_lab_log::members::{Log, NodeSet, Slot};

use super::{members::voters, members_starter};

/// Treats this node's votes as chosen, and so applies a change that has only been proposed.
pub fn proposed(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    let voted_values = log.votes.iter().map(|(slot, vote)| (*slot, vote.value.clone()));
    let chosen: BTreeMap<_, _> = voted_values.chain(log.chosen.clone()).collect();
    let first_hole = log.first_hole.and_later().find(|slot| !chosen.contains_key(slot))?;
    voters(slot, &Log { chosen: &chosen, first_hole, ..*log }, alpha)
}

/// Waits as long as the solution does, but then uses the newest voters for every slot.
pub fn newest(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    voters(slot, log, alpha).and(members_starter::voters(slot, log, alpha))
}

/// Never waits for an earlier slot to be learned.
pub fn never_waits(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    voters(slot, &Log { first_hole: Slot::END, ..*log }, alpha)
}

/// Allows α + 1 slots in flight instead of α.
pub fn bold(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    voters(slot, &Log { first_hole: log.first_hole.next(), ..*log }, alpha)
}

/// Always waits for the previous slot, whatever α is.
pub fn waits(slot: Slot, log: &Log<'_>, alpha: u64) -> Option<NodeSet> {
    voters(slot, log, alpha).filter(|_| slot <= log.first_hole)
}
