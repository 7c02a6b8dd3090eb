//! The golden scripts of the protocols, which show how the correct replica behaves. The text output calls them the
//! regular test scripts, and the JSON output calls them stories.
//!
//! These scripts were not written for mutants. The tests of each protocol replay them and compare the results. If a
//! mutant gives another result, these tests would also detect the same mistake in the real replica.

use paxos_messages::Tuning;
use paxos_sim::{Script, World};

use crate::{Make, Mutant, Subject, Visitor, enter_wrong, stopped::unless_stopped};

/// The number of golden scripts that a mutant has replayed, and the number of those that it changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stories {
    /// The number of golden scripts that the replica of the mutant replays correctly if no rule is wrong. Only these
    /// scripts are used.
    pub told: usize,
    /// The number of these scripts that give another result with the wrong rule, or that cannot be replayed to the end.
    pub differ: usize,
}

/// Replays the golden scripts of its protocol with `mutant`. There are none for a store or a disk, because all scripts
/// for these belong to mutants, and none for a mutant with a tuning.
#[must_use]
pub fn stories(mutant: Mutant) -> Stories {
    let protocol = mutant.protocol();
    let replays = |wrong, text| enter_wrong::<String, _>(protocol, wrong, Replays(text));
    let texts = texts_of(protocol).iter().filter(|_| mutant.tuning() == Tuning::NONE);
    let told: Vec<&str> = texts.copied().filter(|text| replays(None, *text)).collect();
    let differ = told.iter().filter(|text| !replays(Some(mutant), **text)).count();
    Stories { told: told.len(), differ }
}

macro_rules! texts {
    ($protocol:literal: $($name:literal)*) => {
        &[$(include_str!(concat!("../../../crates/", $protocol, "/tests/scripts/", $name, ".script"))),*]
    };
}

/// The golden scripts of a protocol, except those with options, because the replica of a mutant has the default
/// options.
fn texts_of(protocol: &str) -> &'static [&'static str] {
    match protocol {
        "basic" => texts!("paxos-basic":
            "asking_twice" "crash_after_sync" "crash_before_sync" "finding_out" "flexible_quorums" "one_proposer"
            "refused_and_retry" "repeated_prepare" "two_proposers"),
        "fast" => texts!("paxos-fast":
            "chosen_and_found" "collision" "collision_without_coordinator" "coordinator_down" "coordinator_restarts"
            "crash_before_sync" "late_proposer" "one_of_three_down" "one_proposer" "recovery_must_find"),
        "cas" => texts!("paxos-cas":
            "cached_ballot" "change" "collect" "crash" "duel" "kept_promise" "lost_cache" "shrink_in_haste"
            "tried_twice" "unknown"),
        "epaxos" => texts!("paxos-epaxos":
            "catching_up" "cycle" "fast_path" "no_op" "recovered" "refuted" "restart" "three_syncs" "two_owners_stop"),
        "multi" => texts!("paxos-multi":
            "lagging_node" "leader_change_with_a_gap" "lost_acceptor_memory" "lost_disk_under_a_leader" "no_quorum"
            "overtaken_leader" "read_confirmed" "restart_of_everything" "snapshot_install" "stable_leader"
            "stale_read_refused" "told_leader" "transfer" "two_leaders" "waiting_in_vain"),
        "raft" => texts!("paxos-raft":
            "lagging_node" "old_term" "read_confirmed" "restart_of_everything" "stable_leader" "stale_read_refused"
            "transfer" "two_leaders" "up_to_date"),
        _ => &[],
    }
}

/// Finds out whether the replay has exactly the effects that the script contains.
struct Replays<'a>(&'a str);

impl Visitor<String> for Replays<'_> {
    type Output = bool;

    fn any<P: Subject>(self, make: impl Make<P>) -> bool {
        let script = Script::parse(self.0).expect("a golden script should parse");
        let quorums = script.header.quorums;
        let world = || World::new(script.header.setting(), |id| make(id, quorums));
        let replayed = unless_stopped(|| script.replay(world(), &mut ()));
        matches!(replayed, Ok(Ok(replayed)) if replayed.text == self.0)
    }
}
