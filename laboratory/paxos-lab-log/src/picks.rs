//! The rules that the line `mutant` of a script names: a known wrong version, or what a student has picked in a lesson.
//!
//! A pick changes one slot. With `pick-s2-x`, `pick-s2-no-op` or `pick-s2-nothing`, n3 proposes this in s2 when it
//! takes over. With `pick-s1-new-voters`, a node that has voted for a change takes its voters for s1. With
//! `pick-s1-own-side`, a leader counts a majority of its own side in s1: of n1 and n2, or of n3, n4 and n5.

use std::sync::Arc;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use crate::{
    Command, Entry, Rules, Wrong,
    answers::{members, takeover},
    members::{Log, new_voters},
};

impl Rules {
    /// The rules of this mutant, and what a node does with them.
    ///
    /// # Errors
    ///
    /// If there is no such mutant. The error lists the known wrong versions.
    pub fn named(mutant: &str) -> Result<(Self, &'static str), String> {
        picked(mutant).map_or_else(|| Wrong::named(mutant).map(|wrong| ((wrong.rules)(), wrong.does)), Ok)
    }
}

fn picked(mutant: &str) -> Option<(Rules, &'static str)> {
    let (slot, pick) = mutant.strip_prefix("pick-s")?.split_once('-')?;
    // A lesson has few slots, and the next leader would fill all slots below a distant one.
    let slot = Slot(slot.parse::<u8>().ok()?.into());
    Some(match pick {
        "new-voters" => changes_early(slot),
        "own-side" => counts_own_side(slot),
        "nothing" => proposes(slot, None),
        "no-op" => proposes(slot, Some(Entry::Noop)),
        letter => proposes(slot, Some(Entry::Command(Command::Letter(letter.parse().ok()?)))),
    })
}

fn proposes(slot: Slot, value: Option<Entry>) -> (Rules, &'static str) {
    let rules = Rules::correct().takeover(move |from, promises| {
        let mut values = takeover::take_over(from, promises);
        // The earlier leaders of the lesson follow the rule. There, the first promise of a leader is its own.
        if from <= slot && promises.first().is_some_and(|own| own.node == NodeId(3)) {
            values.remove(&slot);
            values.extend(value.clone().map(|value| (slot, value)));
        }
        values
    });
    (rules, "in one slot, n3 does what you picked, regardless of what the promises report")
}

fn counts_own_side(picked: Slot) -> (Rules, &'static str) {
    let sides = [NodeSet::first(2), NodeSet::first(5).difference(NodeSet::first(2))];
    let counted = move |leader, slot| sides.into_iter().find(|side| slot == picked && side.contains(leader));
    (
        Rules { counted: Some(Arc::new(counted)), ..Rules::correct() },
        "in one slot, a leader only needs a majority of its own side",
    )
}

fn changes_early(picked: Slot) -> (Rules, &'static str) {
    let voters = move |slot, log: &Log<'_>, alpha| {
        let proposed = log.votes.values().find_map(|vote| new_voters(&vote.value));
        proposed.filter(|_| slot == picked).or_else(|| members::voters(slot, log, alpha))
    };
    (
        Rules::correct().members(voters, members::may_propose),
        "in one slot, a node uses the voters from a change that has only been proposed",
    )
}
