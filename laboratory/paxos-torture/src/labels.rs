//! Maps the counter names of faults and events to the labels that a run prints.

/// Returns the human-readable label for a counter.
///
/// Counter names are also keys in the JSON output, so they must not change. To reword the text output, edit the label
/// here.
pub(crate) fn counter_label(counter_name: &str) -> &str {
    match counter_name {
        "narrow line" => "bandwidth limit",
        "one way" => "one-way cut",
        "damage at rest" => "corrupted log",
        "ended by its disk" => "exits after a disk fault",
        "disk replaced, votes again" => "recoveries from a lost disk",
        "old copy left out" => "old copy skipped",
        "returns behind a partition" => "absent nodes returning behind a partition",
        "changes of members" => "membership changes",
        "leaders" => "leaders elected",
        "losses behind TCP" => "chunks of data dropped",
        "resets" => "connection resets",
        other => other,
    }
}
