//! The solution of lab 8.
//!
//! Each slot is a separate instance of consensus, so the rule from lab 3 applies to each one: follow the vote with the
//! highest ballot. A longer log proves nothing, and a value must stay in its slot.
//!
//! If no promise reports a vote in a slot, no lower ballot has chosen a value there and none ever will, so any value is
//! safe. If a later slot has a vote, the leader also has to propose something, because no node executes past a hole. A
//! no-op fills the hole without changing the state and without waiting for a client.

use std::collections::BTreeMap;

use paxos_lab_log::takeover::{Entry, Promise, Slot};

/// Returns what the leader proposes in each slot.
pub fn take_over(from: Slot, promises: &[Promise]) -> BTreeMap<Slot, Entry> {
    // The takeover ends after the last slot with a reported vote.
    let end = promises.iter().flat_map(|promise| promise.votes.keys()).max().map_or(from, |last| last.next());

    let mut values = BTreeMap::new();
    for slot in (from.0..end.0).map(Slot) {
        let highest = promises.iter().filter_map(|promise| promise.votes.get(&slot)).max_by_key(|vote| vote.ballot);
        values.insert(slot, highest.map_or(Entry::Noop, |vote| vote.value.clone()));
    }
    values
}
