//! A correct run of a store with revisions, and one mistake in it for each rule.

use paxos_judge::{
    End,
    revisions::{Read, Seen, Version, Watch, Write},
};

/// Revision 2 puts `a` and `b`, revision 3 puts `a` again, and revision 4 deletes `b`.
fn correct() -> Seen {
    let changes = [("a", "1", 2, 2, 1), ("b", "2", 2, 2, 1), ("a", "3", 3, 2, 2), ("b", "", 4, 0, 0)].map(
        |(key, value, revision, created, version)| Version {
            key: key.into(),
            value: value.into(),
            revision,
            created,
            version,
        },
    );
    let write = |begin, end, revision, made: &[Version]| {
        let changes = made.iter().map(|it| (it.key.clone(), (it.version != 0).then(|| it.value.clone()))).collect();
        Write { begin, end, revision, changes }
    };
    let writes = vec![
        write(1, End::Returned(2), 2, &changes[..2]),
        write(3, End::Unknown, 0, &changes[2..3]),
        write(5, End::Returned(6), 4, &changes[3..]),
    ];
    let keys = "a".to_owned().."z".to_owned();
    let reads = vec![Read { time: Some((3, 4)), revision: 2, keys: keys.clone(), found: changes[..2].into() }];
    let [a, b, again, gone] = changes.clone();
    let first = vec![(a.clone(), None), (b.clone(), None)];
    let responses = vec![(2, first), (2, vec![]), (4, vec![(again, Some(a)), (gone, Some(b))])];
    let watches = vec![Watch { keys, start: 2, with_before: true, responses, ..Watch::default() }];
    Seen { changes: changes.into(), writes, reads, watches, compacted: 0 }
}

#[test]
fn each_rule_finds_its_mistake() {
    let check = |rule: &str, mistake: fn(&mut Seen)| {
        let mut seen = correct();
        mistake(&mut seen);
        let problem = seen.judge().expect_err(rule);
        assert!(problem.starts_with(&format!("{rule}: ")), "{problem} instead of {rule}");
    };
    assert_eq!(correct().judge(), Ok(()));
    check("ordered", |seen| seen.changes.push(seen.changes[0].clone()));
    check("reliable", |seen| drop(seen.changes.remove(2)));
    check("unique", |seen| seen.changes.insert(1, seen.changes[0].clone()));
    check("is-create", |seen| seen.changes[2].version = 1);
    check("filter", |seen| seen.watches[0].only_deletions = true);
    check("filter", |seen| seen.watches[0].keys.end = "b".into());
    check("resumable", |seen| seen.watches[0].start = 3);
    check("resumable", |seen| seen.watches[0].compacted = Some(4));
    check("unique", |seen| seen.watches[0].responses[1].1.push((seen.changes[1].clone(), None)));
    check("ordered", |seen| seen.watches[0].responses[2].1.push((seen.changes[0].clone(), None)));
    check("atomic", |seen| seen.watches[0].responses[0].1.truncate(1));
    check("reliable", |seen| drop(seen.watches[0].responses[2].1.remove(0)));
    check("prev_kv", |seen| seen.watches[0].responses[2].1[0].1 = None);
    check("bookmarkable", |seen| seen.watches[0].responses[1].0 = 3);
    check("bookmarkable", |seen| seen.watches[0].responses[1].0 = 1);
    check("durable", |seen| seen.writes[2].revision = 3);
    check("refused", |seen| seen.writes[1].end = End::Failed(4));
    check("written", |seen| drop(seen.writes.remove(1)));
    check("once", |seen| {
        let first = seen.writes.remove(0);
        seen.writes[0].changes.extend(first.changes);
    });
    check("once", |seen| seen.changes.push(Version { revision: 5, version: 3, ..seen.changes[2].clone() }));
    check("read", |seen| seen.reads[0].revision = 3);
    check("real time", |seen| seen.reads[0].time = Some((7, 8)));
    check("real time", |seen| seen.writes[1].begin = 7);
}
