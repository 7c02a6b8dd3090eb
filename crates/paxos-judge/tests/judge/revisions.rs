//! Tests the checker for stores with revisions by taking a correct history and injecting violations of each rule.

use paxos_judge::{
    End,
    revisions::{Read, Seen, Version, Watch, Write},
};

/// A history in which revision 2 puts `a` and `b`, revision 3 overwrites `a`, and revision 4 deletes `b`.
fn correct_history() -> Seen {
    let changes = [("a", "1", 2, 2, 1), ("b", "2", 2, 2, 1), ("a", "3", 3, 2, 2), ("b", "", 4, 0, 0)].map(
        |(key, value, revision, created, version)| Version {
            key: key.into(),
            value: value.into(),
            revision,
            created,
            version,
        },
    );

    let write = |begin, end, revision, versions: &[Version]| {
        let changes = versions
            .iter()
            .map(|change| (change.key.clone(), (change.version != 0).then(|| change.value.clone())))
            .collect();
        Write { begin, end, revision, changes }
    };
    let writes = vec![
        write(1, End::Returned(2), 2, &changes[..2]),
        write(3, End::Unknown, 0, &changes[2..3]),
        write(5, End::Returned(6), 4, &changes[3..]),
    ];

    let keys = "a".to_owned().."z".to_owned();
    let reads = vec![Read { time: Some((3, 4)), revision: 2, keys: keys.clone(), found: changes[..2].into() }];

    let [put_a, put_b, overwrite_a, delete_b] = changes.clone();
    let first_events = vec![(put_a.clone(), None), (put_b.clone(), None)];
    let responses =
        vec![(2, first_events), (2, vec![]), (4, vec![(overwrite_a, Some(put_a)), (delete_b, Some(put_b))])];
    let watches = vec![Watch { keys, start: 2, with_before: true, responses, ..Watch::default() }];

    Seen { changes: changes.into(), writes, reads, watches, compacted: 0 }
}

#[test]
fn each_rule_detects_its_violations() {
    let assert_violates = |rule: &str, inject_bug: fn(&mut Seen)| {
        let mut seen = correct_history();
        inject_bug(&mut seen);
        let violation = seen.judge().expect_err(rule);
        assert!(violation.starts_with(&format!("{rule}: ")), "{violation} instead of {rule}");
    };

    assert_eq!(correct_history().judge(), Ok(()));

    // The list of changes.
    assert_violates("ordered", |seen| seen.changes.push(seen.changes[0].clone()));
    assert_violates("reliable", |seen| drop(seen.changes.remove(2)));
    assert_violates("unique", |seen| seen.changes.insert(1, seen.changes[0].clone()));
    assert_violates("is-create", |seen| seen.changes[2].version = 1);

    // Watches.
    assert_violates("filter", |seen| seen.watches[0].only_deletions = true);
    assert_violates("filter", |seen| seen.watches[0].keys.end = "b".into());
    assert_violates("resumable", |seen| seen.watches[0].start = 3);
    assert_violates("resumable", |seen| seen.watches[0].compacted = Some(4));
    assert_violates("unique", |seen| seen.watches[0].responses[1].1.push((seen.changes[1].clone(), None)));
    assert_violates("ordered", |seen| seen.watches[0].responses[2].1.push((seen.changes[0].clone(), None)));
    assert_violates("atomic", |seen| seen.watches[0].responses[0].1.truncate(1));
    assert_violates("reliable", |seen| drop(seen.watches[0].responses[2].1.remove(0)));
    assert_violates("prev_kv", |seen| seen.watches[0].responses[2].1[0].1 = None);
    assert_violates("bookmarkable", |seen| seen.watches[0].responses[1].0 = 3);
    assert_violates("bookmarkable", |seen| seen.watches[0].responses[1].0 = 1);

    // Writes.
    assert_violates("durable", |seen| seen.writes[2].revision = 3);
    assert_violates("refused", |seen| seen.writes[1].end = End::Failed(4));
    assert_violates("written", |seen| drop(seen.writes.remove(1)));
    assert_violates("once", |seen| {
        let first = seen.writes.remove(0);
        seen.writes[0].changes.extend(first.changes);
    });
    assert_violates("once", |seen| seen.changes.push(Version { revision: 5, version: 3, ..seen.changes[2].clone() }));

    // Reads and real-time order.
    assert_violates("read", |seen| seen.reads[0].revision = 3);
    assert_violates("real time", |seen| seen.reads[0].time = Some((7, 8)));
    assert_violates("real time", |seen| seen.writes[1].begin = 7);
}
