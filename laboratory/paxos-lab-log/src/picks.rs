//! Looks up the rules for a script's `mutant` line, which names either a known wrong version or a *pick*.
//!
//! A pick is an option that a student has selected in a lesson. It changes what happens in one slot:
//!
//! - `pick-s2-x`, `pick-s2-no-op` and `pick-s2-nothing` set what n3 proposes in s2 when it takes over.
//! - `pick-s1-new-voters` makes a node that has voted for a membership change use the new voters for s1.
//! - `pick-s1-own-side` makes a leader settle for a majority of its own side of a partition in s1. One side is n1 and
//!   n2, and the other is n3, n4 and n5.

use std::sync::Arc;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use crate::{
    Command, Entry, Rules, Wrong,
    answers::{members, takeover},
    members::{Log, new_voters},
};

impl Rules {
    /// Returns the rules of the given mutant, with a description of what a node that follows them does.
    ///
    /// # Errors
    ///
    /// Fails if there is no such mutant. The error lists the known wrong versions.
    pub fn named(mutant: &str) -> Result<(Self, &'static str), String> {
        match parse_pick(mutant) {
            Some(pick) => Ok(pick),
            None => Wrong::named(mutant).map(|wrong| ((wrong.rules)(), wrong.does)),
        }
    }
}

/// Returns the rules for a pick and their description, or `None` if `mutant` isn't a valid pick.
fn parse_pick(mutant: &str) -> Option<(Rules, &'static str)> {
    let (slot, pick) = mutant.strip_prefix("pick-s")?.split_once('-')?;

    // Only small slot numbers are allowed. Lessons use few slots, and the next leader would have to fill every slot
    // below a large one.
    let slot = Slot(slot.parse::<u8>().ok()?.into());

    Some(match pick {
        "new-voters" => use_proposed_voters(slot),
        "own-side" => count_own_side(slot),
        "nothing" => propose_in_slot(slot, None),
        "no-op" => propose_in_slot(slot, Some(Entry::Noop)),
        letter => propose_in_slot(slot, Some(Entry::Command(Command::Letter(letter.parse().ok()?)))),
    })
}

fn propose_in_slot(picked_slot: Slot, value: Option<Entry>) -> (Rules, &'static str) {
    let rules = Rules::correct().takeover(move |first_slot, promises| {
        let mut values = takeover::take_over(first_slot, promises);
        // Only n3 is affected, and the lesson's earlier leaders follow the correct rule. In the lesson, a leader's
        // first promise is its own, so that promise identifies the leader.
        if picked_slot >= first_slot && promises.first().is_some_and(|own_promise| own_promise.node == NodeId(3)) {
            values.remove(&picked_slot);
            values.extend(value.clone().map(|value| (picked_slot, value)));
        }
        values
    });
    (rules, "in one slot, n3 does what you picked, regardless of what the promises report")
}

fn count_own_side(picked_slot: Slot) -> (Rules, &'static str) {
    let sides = [NodeSet::first(2), NodeSet::first(5).difference(NodeSet::first(2))];
    let own_side = move |leader, slot| sides.into_iter().find(|side| slot == picked_slot && side.contains(leader));
    let rules = Rules { voters_override: Some(Arc::new(own_side)), ..Rules::correct() };
    (rules, "in one slot, a leader only needs a majority of its own side")
}

fn use_proposed_voters(picked_slot: Slot) -> (Rules, &'static str) {
    let voters = move |slot, log: &Log<'_>, alpha| {
        let proposed_voters = log.votes.values().find_map(|vote| new_voters(&vote.value));
        proposed_voters.filter(|_| slot == picked_slot).or_else(|| members::voters(slot, log, alpha))
    };
    let rules = Rules::correct().members(voters, members::may_propose);
    (rules, "in one slot, a node uses the voters from a change that has only been proposed")
}
