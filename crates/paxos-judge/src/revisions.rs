//! Checks a store that has *revisions* and watches, as etcd has.
//!
//! Each answer names a revision, so the order of the writes is known, and the check needs no search. It compares all
//! that the clients saw with one list of changes. On a real cluster, this list comes from one watch of all keys. The
//! rules for watches are those of etcd's "API guarantees", with the names that they have in its robustness tests.

use std::{collections::BTreeMap, ops::Range};

use crate::End;

/// All that the clients saw in a run on a new store. Each put must have its own value, and all times come from one
/// clock.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// All changes in their order, from revision 2 up to the last revision in any answer.
    pub changes: Vec<Version>,
    /// The writes, with any outcome.
    pub writes: Vec<Write>,
    /// The reads that have an answer.
    pub reads: Vec<Read>,
    /// The watches.
    pub watches: Vec<Watch>,
    /// The highest revision up to which a compaction was requested.
    pub compacted: i64,
}

/// A version of a key. A deletion has only `key` and `revision`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
    /// The revision of this change.
    pub revision: i64,
    /// The revision that has created the key.
    pub created: i64,
    /// The number of puts since the key was last absent.
    pub version: i64,
}

/// A put, a deletion or a transaction.
#[derive(Clone, Debug)]
pub struct Write {
    /// When the client sent it.
    pub begin: u64,
    /// How it ended.
    pub end: End,
    /// The revision in the answer, if it has returned.
    pub revision: i64,
    /// If it has returned: the keys that it has changed, in order, each with its new value. Otherwise all its puts.
    pub changes: Vec<(String, Option<String>)>,
}

/// A read of a range of keys.
#[derive(Clone, Debug)]
pub struct Read {
    /// When the client sent it, and when the answer came. `None` if any revision is allowed, as for a serializable
    /// read.
    pub time: Option<(u64, u64)>,
    /// The revision that was read.
    pub revision: i64,
    /// The keys that it asked for.
    pub keys: Range<String>,
    /// The answer, in the order of the keys.
    pub found: Vec<Version>,
}

/// A watch. When its client continues at another node, it is still the same watch.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// The keys that it asked for.
    pub keys: Range<String>,
    /// The first revision that it asked for.
    pub start: i64,
    /// Whether it asked only for deletions.
    pub only_deletions: bool,
    /// Whether it asked for the version before each change.
    pub with_before: bool,
    /// The revision in the header of each response, and its events. A response without events reports progress.
    /// Leave out the responses that only say that the watch was created or cancelled.
    pub responses: Vec<(i64, Vec<Event>)>,
    /// The revision of the compaction, if the node has ended the watch for this reason.
    pub compacted: Option<i64>,
}

/// A change, and the version before it.
pub type Event = (Version, Option<Version>);

/// Returns the name of a rule and an explanation, unless the condition holds.
macro_rules! require {
    ($condition:expr, $($text:tt)+) => {
        $condition.then_some(()).ok_or_else(|| format!($($text)+))?
    };
}

impl Seen {
    /// Checks all rules.
    ///
    /// # Errors
    ///
    /// The first rule that is broken: its name, a colon and an explanation.
    pub fn judge(&self) -> Result<(), String> {
        let keys = Keys::of(&self.changes)?;
        let last = self.changes.last().map_or(1, |change| change.revision);
        for (number, watch) in self.watches.iter().enumerate() {
            self.judge_watch(watch, &keys, last).map_err(|problem| format!("{problem} (watch {number})"))?;
        }
        let mut timed = self.judge_writes(last)?;
        for read in &self.reads {
            let known = keys.0.keys().filter(|key| read.keys.contains(**key));
            let right: Vec<_> = known.filter_map(|key| keys.at(key, read.revision)).collect();
            require!(read.revision <= last, "read: {read:?} returned a revision beyond the last one, {last}");
            require!(read.found.iter().eq(right.iter().copied()), "read: {read:?} should have found {right:?}");
            if let Some((begin, end)) = read.time {
                timed.extend([(begin, false, read.revision), (end, true, read.revision)]);
            }
        }
        timed.sort_unstable();
        let mut known = 0;
        for (time, is_end, revision) in timed {
            require!(
                is_end || known <= revision,
                "real time: a request that started at {time} saw revision {revision}, but an earlier response had \
                 already shown revision {known}"
            );
            known = if is_end { known.max(revision) } else { known };
        }
        Ok(())
    }

    /// Returns the time of each beginning with the revision that the write found, and of each end with the one that it
    /// left.
    fn judge_writes(&self, last: i64) -> Result<Vec<(u64, bool, i64)>, String> {
        let (mut puts, mut timed) = (BTreeMap::new(), Vec::new());
        for change in self.changes.iter().filter(|change| change.version != 0) {
            let earlier = puts.insert((&change.key, &change.value), change.revision);
            require!(earlier.is_none(), "once: {change:?} duplicates an earlier write");
        }
        for write in &self.writes {
            let found: Vec<i64> =
                write.changes.iter().filter_map(|(key, value)| puts.remove(&(key, value.as_ref()?))).collect();
            match write.end {
                End::Returned(end) => {
                    let from = self.changes.partition_point(|change| change.revision < write.revision);
                    let there = self.changes[from..].iter().take_while(|change| change.revision == write.revision);
                    let there = there.map(|it| (it.key.clone(), (it.version != 0).then(|| it.value.clone())));
                    let is_empty = write.changes.is_empty();
                    let is_there = write.revision <= last && (is_empty || there.eq(write.changes.iter().cloned()));
                    require!(is_there, "durable: {write:?} was acknowledged, but is missing from its revision");
                    timed.push((write.begin, false, write.revision - i64::from(!is_empty)));
                    timed.push((end, true, write.revision));
                }
                End::Failed(_) => {
                    require!(found.is_empty(), "refused: {write:?} was reported as failed, but was executed");
                }
                End::Unknown => {
                    require!(
                        found.iter().min() == found.iter().max(),
                        "once: {write:?} took effect in several revisions: {found:?}"
                    );
                    timed.extend(found.first().map(|revision| (write.begin, false, revision - 1)));
                }
            }
        }
        require!(puts.is_empty(), "written: the store contains {:?}, which no client wrote", puts.keys().next());
        Ok(timed)
    }

    fn judge_watch(&self, watch: &Watch, keys: &Keys<'_>, last: i64) -> Result<(), String> {
        let wants =
            |change: &Version| watch.keys.contains(&change.key) && (change.version == 0 || !watch.only_deletions);
        let mut due = self.changes.iter().filter(|change| watch.start <= change.revision && wants(change)).peekable();
        // The last event, and the revision after which the client would continue.
        let (mut previous, mut reached) = (&Version::default(), 0);
        for (header, events) in &watch.responses {
            for (change, before) in events {
                let revision = change.revision;
                require!(wants(change), "filter: the client did not ask for {change:?}");
                require!(watch.start <= revision, "resumable: {change:?} precedes start revision {}", watch.start);
                require!(previous != change, "unique: {change:?} was reported twice");
                require!(previous.revision <= revision, "ordered: {change:?} was reported after {previous:?}");
                let next = due.next();
                require!(next == Some(change), "reliable: {change:?} was reported instead of {next:?}");
                let right = keys.at(&change.key, revision - 1).filter(|_| watch.with_before);
                let may_be_gone = before.is_none() && revision <= self.compacted;
                require!(
                    may_be_gone || before.as_ref() == right,
                    "prev_kv: {before:?} was reported instead of {right:?}"
                );
                previous = change;
            }
            let is_split = |next: &&Version| next.revision == previous.revision;
            require!(
                due.peek().is_none_or(|next| !is_split(next)),
                "atomic: revision {} was split across responses",
                previous.revision
            );
            let passed = due.peek().filter(|next| next.revision <= *header);
            require!(passed.is_none(), "bookmarkable: progress up to revision {header} was reported before {passed:?}");
            let least = previous.revision.max(reached);
            require!(
                (least..=last).contains(header),
                "bookmarkable: progress revision {header} is not between {least} and {last}"
            );
            reached = *header;
        }
        let needed = watch.start.max(reached + 1);
        let is_gone = |compacted| needed < compacted && compacted <= self.compacted;
        require!(
            watch.compacted.is_none_or(is_gone),
            "resumable: the watch was cancelled for a compaction, but revision {needed} wasn't compacted"
        );
        Ok(())
    }
}

/// The versions of each key, in order.
struct Keys<'a>(BTreeMap<&'a String, Vec<&'a Version>>);

impl<'a> Keys<'a> {
    /// Checks that the changes are those of one store.
    fn of(changes: &'a [Version]) -> Result<Self, String> {
        let (mut keys, mut last) = (Self(BTreeMap::new()), 1);
        for change @ Version { key, revision, .. } in changes {
            require!(last.max(2) <= *revision, "ordered: {change:?} was reported after revision {last}");
            require!(*revision <= last + 1, "reliable: revision {} is missing", last + 1);
            let newest = keys.0.get(key).and_then(|versions| versions.last());
            require!(newest.is_none_or(|newest| newest.revision < *revision), "unique: {change:?} was reported twice");
            let right = match (keys.at(key, *revision), change.version) {
                (Some(_), 0) => (0, 0),
                (Some(old), _) => (old.created, old.version + 1),
                (None, _) => (*revision, 1),
            };
            require!(
                (change.created, change.version) == right,
                "is-create: {change:?} should have (created, version) = {right:?}"
            );
            keys.0.entry(key).or_default().push(change);
            last = *revision;
        }
        Ok(keys)
    }

    /// The version that a key had at a revision, if it existed then.
    fn at(&self, key: &String, revision: i64) -> Option<&'a Version> {
        let versions = self.0.get(key)?;
        let until = versions.partition_point(|version| version.revision <= revision);
        versions[..until].last().copied().filter(|version| version.version != 0)
    }
}
