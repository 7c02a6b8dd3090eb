//! Lab 7, Slots: how can one promise cover a whole log?
//!
//! Each slot of a log (s0, s1 and so on) is a separate instance of consensus, yet a leader sends only one `Prepare`. It
//! then sends an `Accept` for one slot after another, including slots that no node had used when it was elected.
//!
//! The acceptor below keeps a Basic Paxos acceptor for each slot that it has seen, which is not enough. You may change
//! its fields and functions as you like. The node writes the disk records and sends the messages for you.
//!
//! When you are done, run `cargo paxos lab check`.

use std::collections::BTreeMap;

use paxos_lab_log::slots::{Ballot, Slot, Vote};

/// The acceptor's state. It must implement `Clone` and `Default`.
#[derive(Clone, Default)]
pub struct Acceptor {
    slots: BTreeMap<Slot, Instance>,
}

/// A Basic Paxos acceptor for one slot.
#[derive(Clone, Default)]
struct Instance {
    promised: Option<Ballot>,
    vote: Option<Vote>,
}

/// Handles a `Prepare`. To refuse, return `None`. To promise `ballot`, return the last vote in each slot, starting at
/// `from`. The leader has already learned the slots below `from`.
pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot, from: Slot) -> Option<Vec<(Slot, Vote)>> {
    if acceptor.slots.values().any(|instance| Some(ballot) < instance.promised) {
        return None;
    }
    for instance in acceptor.slots.values_mut() {
        instance.promised = Some(ballot);
    }
    Some(acceptor.slots.range(from..).filter_map(|(slot, instance)| Some((*slot, instance.vote.clone()?))).collect())
}

/// Handles an `Accept` for `vote.value` in `vote.ballot`, and returns whether the acceptor votes. The `Prepare` for
/// this ballot may have been lost, and the same `Accept` may arrive more than once.
pub fn accept(acceptor: &mut Acceptor, slot: Slot, vote: Vote) -> bool {
    let instance = acceptor.slots.entry(slot).or_default();
    if Some(vote.ballot) < instance.promised {
        return false;
    }
    *instance = Instance { promised: Some(vote.ballot), vote: Some(vote) };
    true
}
