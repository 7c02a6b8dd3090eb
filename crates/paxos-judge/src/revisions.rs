//! Checks a store that has etcd-style *revisions* and watches. The revision is a counter for the whole store, which
//! starts at 1 and increases with every write that changes something. A watch streams the changes to a range of keys.
//!
//! Every response includes a revision, so the order of the writes is known and no search is needed. The check compares
//! everything that the clients observed with a single list of changes. On a real cluster, that list comes from a watch
//! on all keys. The rules for watches follow etcd's "API guarantees" and are named as in its robustness tests.

use std::{collections::BTreeMap, ops::Range};

use crate::End;

/// The history of a run: everything that the clients observed, starting from an empty store. Every put must write a
/// unique value, and all times must come from the same clock.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// All changes in order, from revision 2 up to the highest revision in any response.
    pub changes: Vec<Version>,
    /// All writes, whatever their outcome.
    pub writes: Vec<Write>,
    /// The reads that received a response.
    pub reads: Vec<Read>,
    /// The watches and the events that they delivered.
    pub watches: Vec<Watch>,
    /// The highest revision up to which a compaction, which discards older versions, was requested.
    pub compacted: i64,
}

/// One version of a key. For a deletion, only `key` and `revision` are set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// The key that changed.
    pub key: String,
    /// The key's value in this version.
    pub value: String,
    /// The revision of this change.
    pub revision: i64,
    /// The revision at which the key was created.
    pub created: i64,
    /// The number of puts since the key was last absent, or 0 for a deletion.
    pub version: i64,
}

impl Version {
    const fn is_deletion(&self) -> bool {
        self.version == 0
    }
}

/// A put, delete or transaction.
#[derive(Clone, Debug)]
pub struct Write {
    /// The time at which the client sent the request.
    pub begin: u64,
    /// The outcome and the time at which the request ended.
    pub end: End,
    /// The revision in the response, if the write returned.
    pub revision: i64,
    /// If the write returned, the keys that it changed, in order, each with its new value (`None` for a deletion).
    /// Otherwise, all the puts that it requested.
    pub changes: Vec<(String, Option<String>)>,
}

/// A read of a range of keys.
#[derive(Clone, Debug)]
pub struct Read {
    /// The times at which the request was sent and the response arrived. `None` if the read may see any revision, as a
    /// serializable read may.
    pub time: Option<(u64, u64)>,
    /// The revision that was read.
    pub revision: i64,
    /// The requested range of keys.
    pub keys: Range<String>,
    /// The versions in the response, sorted by key.
    pub found: Vec<Version>,
}

/// A watch and its responses. A watch that the client resumes on another node still counts as the same watch.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// The watched range of keys.
    pub keys: Range<String>,
    /// The revision from which the client requested events.
    pub start: i64,
    /// Whether the client requested only deletions.
    pub only_deletions: bool,
    /// Whether the client requested the previous version with each change (`prev_kv` in etcd).
    pub with_before: bool,
    /// The header revision and the events of each response. A response without events is a progress notification. Omit
    /// responses that only confirm that the watch was created or cancelled.
    pub responses: Vec<(i64, Vec<Event>)>,
    /// The compaction revision, if the node cancelled the watch because of a compaction.
    pub compacted: Option<i64>,
}

/// A watch event: a change, and the key's previous version if it was reported.
pub type Event = (Version, Option<Version>);

/// The start or end of a request, for checking real-time order. Endpoints sort by time, with starts before ends.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Endpoint {
    time: u64,
    is_end: bool,
    revision: i64,
}

impl Endpoint {
    const fn start(time: u64, revision: i64) -> Self {
        Self { time, is_end: false, revision }
    }

    const fn end(time: u64, revision: i64) -> Self {
        Self { time, is_end: true, revision }
    }
}

/// Returns early with a formatted error unless the condition holds. By convention, the message starts with the name of
/// the violated rule.
macro_rules! require {
    ($condition:expr, $($text:tt)+) => {
        $condition.then_some(()).ok_or_else(|| format!($($text)+))?
    };
}

impl Seen {
    /// Checks the watches, writes and reads against the list of changes, and checks that revisions respect real-time
    /// order.
    ///
    /// # Errors
    ///
    /// Returns the first violation found, formatted as the rule's name, a colon and an explanation.
    pub fn judge(&self) -> Result<(), String> {
        let versions = VersionIndex::build(&self.changes)?;
        let last_revision = self.changes.last().map_or(1, |change| change.revision);

        for (number, watch) in self.watches.iter().enumerate() {
            self.check_watch(watch, &versions, last_revision)
                .map_err(|violation| format!("{violation} (watch {number})"))?;
        }

        let mut endpoints = self.check_writes(last_revision)?;
        for read in &self.reads {
            let keys_in_range = versions.by_key.keys().filter(|key| read.keys.contains(**key));
            let expected: Vec<_> = keys_in_range.filter_map(|key| versions.version_at(key, read.revision)).collect();

            require!(
                read.revision <= last_revision,
                "read: {read:?} returned a revision beyond the last one, {last_revision}"
            );
            require!(read.found.iter().eq(expected.iter().copied()), "read: {read:?} should have found {expected:?}");
            if let Some((start, end)) = read.time {
                endpoints.extend([Endpoint::start(start, read.revision), Endpoint::end(end, read.revision)]);
            }
        }

        // A request must not see an older revision than one that was returned before the request started.
        endpoints.sort_unstable();
        let mut highest_returned = 0;
        for Endpoint { time, is_end, revision } in endpoints {
            require!(
                is_end || highest_returned <= revision,
                "real time: a request that started at {time} saw revision {revision}, but an earlier response had \
                 already shown revision {highest_returned}"
            );
            if is_end {
                highest_returned = highest_returned.max(revision);
            }
        }
        Ok(())
    }

    /// Checks the writes against the list of changes.
    ///
    /// Returns the writes' endpoints for the real-time check. The start of a write has the revision just before it took
    /// effect, and its end has the revision in its response.
    fn check_writes(&self, last_revision: i64) -> Result<Vec<Endpoint>, String> {
        // The revision of each stored put, by key and value. A put is removed when a client's write accounts for it.
        let mut unmatched_puts = BTreeMap::new();
        let mut endpoints = Vec::new();
        for change in self.changes.iter().filter(|change| !change.is_deletion()) {
            let duplicate = unmatched_puts.insert((&change.key, &change.value), change.revision);
            require!(duplicate.is_none(), "once: {change:?} duplicates an earlier write");
        }

        for write in &self.writes {
            let put_revisions: Vec<i64> = write
                .changes
                .iter()
                .filter_map(|(key, value)| unmatched_puts.remove(&(key, value.as_ref()?)))
                .collect();
            match write.end {
                End::Returned(end) => {
                    let first_change = self.changes.partition_point(|change| change.revision < write.revision);
                    let stored_changes = self.changes[first_change..]
                        .iter()
                        .take_while(|change| change.revision == write.revision)
                        .map(|change| (change.key.clone(), (!change.is_deletion()).then(|| change.value.clone())));
                    let is_no_op = write.changes.is_empty();
                    let is_stored = write.revision <= last_revision
                        && (is_no_op || stored_changes.eq(write.changes.iter().cloned()));
                    require!(is_stored, "durable: {write:?} was acknowledged, but is missing from its revision");

                    let revision_before = if is_no_op { write.revision } else { write.revision - 1 };
                    endpoints.push(Endpoint::start(write.begin, revision_before));
                    endpoints.push(Endpoint::end(end, write.revision));
                }
                End::Failed(_) => {
                    require!(put_revisions.is_empty(), "refused: {write:?} was reported as failed, but was executed");
                }
                End::Unknown => {
                    require!(
                        put_revisions.iter().min() == put_revisions.iter().max(),
                        "once: {write:?} took effect in several revisions: {put_revisions:?}"
                    );
                    endpoints.extend(put_revisions.first().map(|revision| Endpoint::start(write.begin, revision - 1)));
                }
            }
        }

        require!(
            unmatched_puts.is_empty(),
            "written: the store contains {:?}, which no client wrote",
            unmatched_puts.keys().next()
        );
        Ok(endpoints)
    }

    /// Checks that a watch delivered exactly the changes that it requested, in order.
    fn check_watch(&self, watch: &Watch, versions: &VersionIndex<'_>, last_revision: i64) -> Result<(), String> {
        let matches_filter =
            |change: &Version| watch.keys.contains(&change.key) && (change.is_deletion() || !watch.only_deletions);
        let mut expected_changes =
            self.changes.iter().filter(|change| change.revision >= watch.start && matches_filter(change)).peekable();

        // The last event delivered, and the revision after which the client would resume the watch.
        let mut last_change = &Version::default();
        let mut progress_revision = 0;

        for (header_revision, events) in &watch.responses {
            for (change, reported_before) in events {
                let revision = change.revision;
                require!(matches_filter(change), "filter: the client did not ask for {change:?}");
                require!(revision >= watch.start, "resumable: {change:?} precedes start revision {}", watch.start);
                require!(last_change != change, "unique: {change:?} was reported twice");
                require!(last_change.revision <= revision, "ordered: {change:?} was reported after {last_change:?}");

                let expected_change = expected_changes.next();
                require!(
                    expected_change == Some(change),
                    "reliable: {change:?} was reported instead of {expected_change:?}"
                );

                let expected_before = versions.version_at(&change.key, revision - 1).filter(|_| watch.with_before);
                let may_be_compacted = reported_before.is_none() && revision <= self.compacted;
                require!(
                    may_be_compacted || reported_before.as_ref() == expected_before,
                    "prev_kv: {reported_before:?} was reported instead of {expected_before:?}"
                );
                last_change = change;
            }

            // A response must not end in the middle of a revision.
            let is_same_revision = |next: &&Version| next.revision == last_change.revision;
            require!(
                expected_changes.peek().is_none_or(|next| !is_same_revision(next)),
                "atomic: revision {} was split across responses",
                last_change.revision
            );

            // The header's revision promises that all changes up to it have been delivered.
            let skipped_change = expected_changes.peek().filter(|next| next.revision <= *header_revision);
            require!(
                skipped_change.is_none(),
                "bookmarkable: progress up to revision {header_revision} was reported before {skipped_change:?}"
            );

            let min_revision = last_change.revision.max(progress_revision);
            require!(
                (min_revision..=last_revision).contains(header_revision),
                "bookmarkable: progress revision {header_revision} is not between {min_revision} and {last_revision}"
            );
            progress_revision = *header_revision;
        }

        // The node may cancel the watch only if it needs a revision that has been compacted.
        let resume_revision = watch.start.max(progress_revision + 1);
        let justifies_cancellation = |compacted| resume_revision < compacted && compacted <= self.compacted;
        require!(
            watch.compacted.is_none_or(justifies_cancellation),
            "resumable: the watch was cancelled for a compaction, but revision {resume_revision} wasn't compacted"
        );
        Ok(())
    }
}

/// The versions of each key, oldest first.
struct VersionIndex<'a> {
    by_key: BTreeMap<&'a String, Vec<&'a Version>>,
}

impl<'a> VersionIndex<'a> {
    /// Indexes `changes` by key, and checks that they form a consistent history of a single store.
    fn build(changes: &'a [Version]) -> Result<Self, String> {
        let mut index = Self { by_key: BTreeMap::new() };
        let mut last_revision = 1;

        for change @ Version { key, revision, .. } in changes {
            require!(
                *revision >= last_revision.max(2),
                "ordered: {change:?} was reported after revision {last_revision}"
            );
            require!(*revision <= last_revision + 1, "reliable: revision {} is missing", last_revision + 1);

            let latest = index.by_key.get(key).and_then(|versions| versions.last());
            require!(latest.is_none_or(|latest| latest.revision < *revision), "unique: {change:?} was reported twice");

            // The `(created, version)` that follows from the key's previous version.
            let expected = match index.version_at(key, *revision) {
                Some(_) if change.is_deletion() => (0, 0),
                Some(old) => (old.created, old.version + 1),
                None => (*revision, 1),
            };
            require!(
                (change.created, change.version) == expected,
                "is-create: {change:?} should have (created, version) = {expected:?}"
            );

            index.by_key.entry(key).or_default().push(change);
            last_revision = *revision;
        }
        Ok(index)
    }

    /// The version of `key` as of `revision`, or `None` if the key was absent then.
    fn version_at(&self, key: &String, revision: i64) -> Option<&'a Version> {
        let versions = self.by_key.get(key)?;
        let end = versions.partition_point(|version| version.revision <= revision);
        versions[..end].last().copied().filter(|version| !version.is_deletion())
    }
}
