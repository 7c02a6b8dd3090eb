//! Replays the protocols' golden scripts with a mutant. These scripts record how the correct replica behaves. The text
//! output calls them the regular test scripts, and the JSON output calls them stories.
//!
//! They weren't written with mutants in mind. Each protocol's tests replay them and compare the results, so if a mutant
//! changes a result, those tests would also detect the same bug in the real replica.

use paxos_messages::Tuning;
use paxos_sim::{Script, World};

use crate::{Make, Mutant, Subject, Visitor, panics::catch_panic, visit_wrong_replica};

/// How many golden scripts a mutant replayed, and how many of them its bug changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GoldenResults {
    /// The number of golden scripts that the mutant's replica replays correctly when no rule is broken. The other
    /// scripts are skipped.
    pub replayed: usize,
    /// How many of those scripts give a different result, or can't be replayed to the end, once the rule is broken.
    pub changed: usize,
}

/// Replays the golden scripts of `mutant`'s protocol with the mutant. Stores and disks have no golden scripts, because
/// all their scripts belong to mutants. No scripts are replayed for a mutant that needs tuning options.
#[must_use]
pub fn replay_golden_scripts(mutant: Mutant) -> GoldenResults {
    let protocol = mutant.protocol();
    let replays_unchanged = |bug, text| visit_wrong_replica::<String, _>(protocol, bug, ReplaysUnchanged(text));

    if mutant.tuning() != Tuning::NONE {
        return GoldenResults::default();
    }

    let scripts = golden_scripts(protocol).iter().copied();
    let usable_scripts: Vec<&str> = scripts.filter(|text| replays_unchanged(None, *text)).collect();
    let changed = usable_scripts.iter().filter(|text| !replays_unchanged(Some(mutant), **text)).count();
    GoldenResults { replayed: usable_scripts.len(), changed }
}

macro_rules! include_scripts {
    ($protocol:literal: $($name:literal)*) => {
        &[$(include_str!(concat!("../../../crates/", $protocol, "/tests/scripts/", $name, ".script"))),*]
    };
}

/// Returns a protocol's golden scripts. Scripts that set options are left out, because a mutant's replica uses the
/// default options.
fn golden_scripts(protocol: &str) -> &'static [&'static str] {
    match protocol {
        "basic" => include_scripts!("paxos-basic":
            "asking_twice" "crash_after_sync" "crash_before_sync" "finding_out" "flexible_quorums" "one_proposer"
            "refused_and_retry" "repeated_prepare" "two_proposers"),
        "fast" => include_scripts!("paxos-fast":
            "chosen_and_found" "collision" "collision_without_coordinator" "coordinator_down" "coordinator_restarts"
            "crash_before_sync" "late_proposer" "one_of_three_down" "one_proposer" "recovery_must_find"),
        "cas" => include_scripts!("paxos-cas":
            "cached_ballot" "change" "collect" "crash" "duel" "kept_promise" "lost_cache" "shrink_in_haste"
            "tried_twice" "unknown"),
        "epaxos" => include_scripts!("paxos-epaxos":
            "catching_up" "cycle" "fast_path" "no_op" "recovered" "refuted" "restart" "three_syncs" "two_owners_stop"),
        "multi" => include_scripts!("paxos-multi":
            "lagging_node" "leader_change_with_a_gap" "lost_acceptor_memory" "lost_disk_under_a_leader" "no_quorum"
            "overtaken_leader" "read_confirmed" "restart_of_everything" "snapshot_install" "stable_leader"
            "stale_read_refused" "told_leader" "transfer" "two_leaders" "waiting_in_vain"),
        "raft" => include_scripts!("paxos-raft":
            "lagging_node" "old_term" "read_confirmed" "restart_of_everything" "stable_leader" "stale_read_refused"
            "transfer" "two_leaders" "up_to_date"),
        _ => &[],
    }
}

/// A visitor that checks whether replaying a script produces exactly the effects recorded in it.
struct ReplaysUnchanged<'a>(&'a str);

impl Visitor<String> for ReplaysUnchanged<'_> {
    type Output = bool;

    fn any<P: Subject>(self, make: impl Make<P>) -> bool {
        let Self(recorded_text) = self;
        let script = Script::parse(recorded_text).expect("a golden script should parse");
        let quorums = script.header.quorums;
        let new_world = || World::new(script.header.setting(), |id| make(id, quorums));

        let result = catch_panic(|| script.replay(new_world(), &mut ()));
        matches!(result, Ok(Ok(replayed)) if replayed.text == recorded_text)
    }
}
