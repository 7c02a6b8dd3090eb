//! Wrong answers to lab 8, each of which adds one bug to the solution. `src/wrong.rs` lists them, and the `wrong`
//! folder has a run that shows each bug.

use std::collections::BTreeMap;

use paxos_lab_log::takeover::{Entry, Promise, Slot, Vote};

use super::takeover::take_over;

/// The value that the leader proposes in each slot.
type Proposals = BTreeMap<Slot, Entry>;

/// Keeps a value only if every promise reports a vote in its slot.
pub fn unanimous(from: Slot, promises: &[Promise]) -> Proposals {
    let keep_if_unanimous =
        |slot, value| if votes_in(slot, promises).count() == promises.len() { value } else { Entry::Noop };
    take_over(from, promises).into_iter().map(|(slot, value)| (slot, keep_if_unanimous(slot, value))).collect()
}

/// Proposes only in slots with a reported vote, which leaves holes.
pub fn hole(from: Slot, promises: &[Promise]) -> Proposals {
    take_over(from, promises).into_iter().filter(|(slot, _)| votes_in(*slot, promises).next().is_some()).collect()
}

/// Closes holes by moving later values down.
pub fn moves(from: Slot, promises: &[Promise]) -> Proposals {
    from.and_later().zip(hole(from, promises).into_values()).collect()
}

/// Copies the longest log instead of comparing the votes slot by slot.
pub fn longest(from: Slot, promises: &[Promise]) -> Proposals {
    let longest = promises.iter().max_by_key(|promise| promise.votes.keys().last());
    take_over(from, longest.cloned().as_slice())
}

/// Stops at the first hole.
pub fn stops(from: Slot, promises: &[Promise]) -> Proposals {
    take_over(from, promises).into_iter().take_while(|(slot, _)| votes_in(*slot, promises).next().is_some()).collect()
}

/// Takes the vote that was reported first, regardless of its ballot.
pub fn first(from: Slot, promises: &[Promise]) -> Proposals {
    let first_reported = |slot| votes_in(slot, promises).next().map_or(Entry::Noop, |vote| vote.value.clone());
    take_over(from, promises).into_keys().map(|slot| (slot, first_reported(slot))).collect()
}

/// Takes the vote that was reported last, regardless of its ballot.
pub fn last(from: Slot, promises: &[Promise]) -> Proposals {
    first(from, &promises.iter().rev().cloned().collect::<Vec<_>>())
}

fn votes_in(slot: Slot, promises: &[Promise]) -> impl Iterator<Item = &Vote> {
    promises.iter().filter_map(move |promise| promise.votes.get(&slot))
}
