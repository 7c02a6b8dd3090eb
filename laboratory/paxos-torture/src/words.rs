//! The labels under which a run prints its faults and events.

/// The label for a kind of fault or event.
///
/// The names of the kinds are also keys in the JSON output. They therefore stay the same, and any change of wording is
/// applied here.
pub(crate) fn label(kind: &str) -> &str {
    match kind {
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
