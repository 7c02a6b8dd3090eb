//! Lab 8, Takeover: what must a new leader propose first?
//!
//! A majority has promised a new leader's ballot. Earlier leaders had several proposals in flight, so the promises
//! differ: for a given slot, one may report a vote while another reports none, or a vote from a different ballot. The
//! new leader can't tell which of these values are chosen.
//!
//! The leader must never replace a chosen value. It must also make sure that the nodes can execute every chosen
//! command, even if no client ever sends another one. Remember that nodes execute the slots in order.
//!
//! Fix the function below, then run `cargo paxos lab check`.

use std::collections::BTreeMap;

use paxos_lab_log::takeover::{Entry, Promise, Slot};

/// Returns the value that the leader proposes in each slot. New commands go after the last of these slots, or start at
/// `from` if the map is empty. The leader has already learned all slots below `from`.
///
/// - `promises` is in order of arrival. `promise.votes` is a `BTreeMap<Slot, Vote>` that omits the slots below `from`.
/// - A vote has a `ballot` and a `value`. The value is an `Entry`: either a command or `Entry::Noop`, which does
///   nothing.
/// - A `Slot` wraps its number: `Slot(2).0` is 2, and `Slot(2).next()` is `Slot(3)`.
pub fn take_over(from: Slot, promises: &[Promise]) -> BTreeMap<Slot, Entry> {
    // This leader trusts the first promise, which is usually its own.
    promises[0].votes.range(from..).map(|(slot, vote)| (*slot, vote.value.clone())).collect()
}
