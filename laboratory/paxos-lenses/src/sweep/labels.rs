//! The labels that `paxos sweep` prints for its event counters, such as the number of crashes or lost messages.
//!
//! A counter's name is also its key in the JSON output and in saved reports, so it can't change. To reword a counter,
//! give it a label here.

/// Formats the counts as a list sorted by label, such as `crashes (12), lost messages (340)`.
pub(super) fn format_counts<'a>(counts: impl Iterator<Item = (&'a String, &'a u64)>) -> String {
    let mut entries: Vec<String> = counts.map(|(key, count)| format!("{} ({count})", label(key))).collect();
    entries.sort_unstable();
    entries.join(", ")
}

/// Returns the label for `key`, which is the key itself unless [`LABELS`] has an entry for it.
fn label(key: &str) -> &str {
    match LABELS.iter().find(|(candidate, _)| *candidate == key) {
        Some((_, label)) => label,
        None => key,
    }
}

/// The (key, label) pairs for all counters whose label differs from their key.
const LABELS: &[(&str, &str)] = &[
    // Random faults and node events
    ("messages lost", "lost messages"),
    ("messages twice", "duplicated messages"),
    ("messages very late", "long message delays"),
    ("one node cut off", "isolated nodes"),
    ("one direction cut", "one-way partitions"),
    ("two sides", "two-sided partitions"),
    ("two sides and a bridge", "partitions with a bridging node"),
    ("a chain", "chain partitions"),
    ("a ring", "ring partitions"),
    ("swizzle-clogs", "staggered link blockages"),
    ("clocks that drift", "drifting clocks"),
    ("timers late", "late timers"),
    ("all crashed at once", "crashes of all nodes"),
    ("holes in a write", "writes with a hole"),
    ("logs cut to nothing", "logs truncated to almost nothing"),
    ("logs cut short", "truncated logs"),
    ("logs refused", "logs rejected at restart"),
    ("recoveries", "logs reopened"),
    ("ballots opened", "ballots started"),
    ("snapshots taken over", "snapshots installed"),
    ("reads answered", "reads served"),
    // Targeted faults, which aim at rare situations
    ("returns behind a partition", "absent voters returning behind a partition"),
    ("old copies", "restarts from an outdated copy"),
    ("answers held across an election", "replies held across an election"),
    ("stalls of disks", "disk stalls"),
    // Optional features that a seed can turn on
    ("runs with changing members", "runs with membership changes"),
    ("runs with other quorums", "runs with non-majority quorums"),
    ("runs with joined messages", "runs with batched messages"),
    ("runs with updates", "runs with rolling upgrades"),
    ("runs with slips", "runs with operator errors"),
    ("runs with unlike snapshots", "runs with snapshots that differ between nodes"),
    // Clients and services
    ("operations answered", "operations completed"),
    ("operations refused", "operations rejected"),
    ("operations of unknown outcome", "operations with an unknown outcome"),
    ("operations asked again", "retried requests"),
    ("commands twice in the log", "duplicate commands in the log"),
    ("sessions expired", "operations on expired sessions"),
    (paxos_sweep::UNDECIDED_COUNTER, "histories too hard to check"),
    ("changes of the voters", "voter changes"),
    ("programs replaced", "node upgrades and rollbacks"),
    ("commands refused as too new", "commands rejected as too new"),
    ("writes refused or of unknown outcome", "writes rejected or with an unknown outcome"),
    ("grants and renewals", "lease grants and renewals"),
    ("events", "watch events"),
    ("watches continued", "watches resumed"),
    // The host (the logic that nodes, clients and tools run around a protocol)
    ("changes of members", "membership changes"),
    ("overlapping changes", "overlapping membership changes"),
    ("clusters created again", "clusters recreated"),
    ("exits of nodes", "node exits"),
    ("handshakes refused", "handshakes rejected"),
    ("old files of members", "outdated members.toml files"),
    ("tolerances tried", "fault tolerance tests"),
    ("tolerances of 0 tried", "fault tolerance tests with no node to kill"),
    ("writes begun", "writes started"),
    (paxos_sweep::BEYOND_A_LIMIT, "runs that exceeded a documented limit"),
    (
        "runs ended because a tool met mostly another cluster",
        "runs ended because a tool mostly reached another cluster",
    ),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn counts_are_sorted_by_label() {
        let counts = [("a ring", 0), ("crashes", 1), ("messages twice", 30)];
        let counts = BTreeMap::from(counts.map(|(key, count)| (key.to_owned(), count)));
        assert_eq!(format_counts(counts.iter()), "crashes (1), duplicated messages (30), ring partitions (0)");
    }
}
