//! Tests the checker for stores with etcd-style revisions by taking a correct history and injecting violations of each
//! rule. An error message starts with the name of the rule that was violated.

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

    let write = |start, end, revision, versions: &[Version]| {
        let changes = versions
            .iter()
            .map(|change| (change.key.clone(), (change.version != 0).then(|| change.value.clone())))
            .collect();
        Write { begin: start, end, revision, changes }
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
    // The second response has no events, which makes it a progress notification.
    let responses =
        vec![(2, first_events), (2, vec![]), (4, vec![(overwrite_a, Some(put_a)), (delete_b, Some(put_b))])];
    let watches = vec![Watch { keys, start: 2, with_before: true, responses, ..Watch::default() }];

    Seen { changes: changes.into(), writes, reads, watches, compacted: 0 }
}

#[test]
fn each_rule_detects_its_violations() {
    let assert_violates = |rule: &str, inject_bug: fn(&mut Seen)| {
        let mut history = correct_history();
        inject_bug(&mut history);
        let violation = history.judge().expect_err(rule);
        assert!(violation.starts_with(&format!("{rule}: ")), "{violation} instead of {rule}");
    };

    assert_eq!(correct_history().judge(), Ok(()));

    // The list of changes.
    assert_violates("ordered", |history| history.changes.push(history.changes[0].clone()));
    assert_violates("reliable", |history| drop(history.changes.remove(2)));
    assert_violates("unique", |history| history.changes.insert(1, history.changes[0].clone()));
    assert_violates("is-create", |history| history.changes[2].version = 1);

    // Watches. A response is `(header revision, events)`, and an event is `(change, previous version)`.
    assert_violates("filter", |history| history.watches[0].only_deletions = true);
    assert_violates("filter", |history| history.watches[0].keys.end = "b".into());
    assert_violates("resumable", |history| history.watches[0].start = 3);
    assert_violates("resumable", |history| history.watches[0].compacted = Some(4));
    assert_violates("unique", |history| history.watches[0].responses[1].1.push((history.changes[1].clone(), None)));
    assert_violates("ordered", |history| history.watches[0].responses[2].1.push((history.changes[0].clone(), None)));
    assert_violates("atomic", |history| history.watches[0].responses[0].1.truncate(1));
    assert_violates("reliable", |history| drop(history.watches[0].responses[2].1.remove(0)));
    assert_violates("prev_kv", |history| history.watches[0].responses[2].1[0].1 = None);
    assert_violates("bookmarkable", |history| history.watches[0].responses[1].0 = 3);
    assert_violates("bookmarkable", |history| history.watches[0].responses[1].0 = 1);

    // Writes.
    assert_violates("durable", |history| history.writes[2].revision = 3);
    assert_violates("refused", |history| history.writes[1].end = End::Failed(4));
    assert_violates("written", |history| drop(history.writes.remove(1)));
    assert_violates("once", |history| {
        let first = history.writes.remove(0);
        history.writes[0].changes.extend(first.changes);
    });
    assert_violates("once", |history| {
        history.changes.push(Version { revision: 5, version: 3, ..history.changes[2].clone() });
    });

    // Reads and real-time order.
    assert_violates("read", |history| history.reads[0].revision = 3);
    assert_violates("real time", |history| history.reads[0].time = Some((7, 8)));
    assert_violates("real time", |history| history.writes[1].begin = 7);
}
