//! Tests restoring a backup, by applying the restore commands directly to a store as each node would.
//!
//! A restore consists of a `begin` command, which closes the store to clients, the `Load` calls that carry the data,
//! and an `end` command. A *prepared* store is created from a backup directly, and needs only the `end` command.

use std::{num::NonZeroU64, time::Duration};

use paxos_coordination::{
    Call, Error, Lead, Load, MAX_TTL, Restore, Store,
    api::{AlarmRequest, Empty, LeaseGrantRequest, PutRequest, RangeRequest, alarm},
    decode,
};
use paxos_kv::{Found, Machine, Operation, Outcome, Reply};

fn put() -> Call {
    Call::Put(PutRequest { key: "colour".into(), ..Default::default() })
}

/// The store to back up. It has one key, one lease and a leader.
fn source_store() -> Store {
    let mut store = Store::default();
    for call in [put(), Call::Grant(LeaseGrantRequest { id: 7, ttl: 5 }), Call::Lead(Lead { round: 9, node: 1 })] {
        store.apply(call, NO_RESPONSE).unwrap();
    }
    store
}

/// Applies a restore command and returns its error, if any.
fn apply_command(store: &mut Store, command: &Operation) -> Option<Error> {
    let Operation::Custom { command } = command else { panic!("{command:?}") };
    match paxos_kv::State::run(store, &Operation::Custom { command: command.as_slice() }) {
        Outcome::Found(Found::Value(None)) => None,
        Outcome::Found(rejection) => decode::<Empty>(&Reply::Found(rejection)).err(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_interrupted_restore_rejects_clients_until_it_is_completed() {
    let mut store = Store::default();
    let [restore, other_restore] = [NonZeroU64::MIN, NonZeroU64::MAX].map(Restore::of);
    let get = Call::Range(RangeRequest { key: "colour".into(), ..Default::default() });

    // Start the restore twice without ending it, and reload the store from a snapshot each time.
    for _ in 0..2 {
        assert_eq!(apply_command(&mut store, &restore.begin(2)), None);
        store.apply(Call::Load(source_store().backup().unwrap()), NO_RESPONSE).unwrap();
        store = Machine::<Store>::of_snapshot(&Machine::with(store).snapshot()).unwrap().state().clone();

        // The commands of any other restore are rejected, and so are clients.
        for command in [other_restore.begin(2), other_restore.end(NOW), Restore::PREPARED.end(NOW)] {
            assert_eq!(apply_command(&mut store, &command), Some(Error::NotEmpty));
        }
        assert_eq!([store.apply(put(), WITH_RESPONSE).err(), store.read(&get).err()], [Some(Error::NoLeader); 2]);
        assert_eq!(store.backup(), None);
    }

    assert_eq!(apply_command(&mut store, &restore.end(NOW)), None);
    // `Compacted` means that this restore has already finished.
    assert_eq!(apply_command(&mut store, &restore.begin(2)), Some(Error::Compacted));
    assert!(store.apply(put(), WITH_RESPONSE).is_ok());
}

#[test]
fn difference_reports_missing_and_conflicting_data() {
    let mut store = Store::default();
    let backup = source_store().backup().unwrap();
    let missing_and_conflicts = |store: &Store, backup: &Load| {
        store.difference(backup).map(|difference| (difference.missing, difference.conflicts))
    };
    let only_keys = Load { leases: Vec::new(), ..backup.clone() };
    let only_leases = Load { kvs: Vec::new(), ..backup.clone() };
    assert_eq!(missing_and_conflicts(&store, &backup), Some((backup.clone(), 0)));

    // While the alarm is active, loading a lease succeeds without granting it.
    let alarm_call = |action| Call::Alarm(AlarmRequest { action, member_id: 1, alarm: alarm::NO_SPACE });
    for call in [
        Call::Load(only_keys),
        alarm_call(alarm::ACTIVATE),
        Call::Load(only_leases.clone()),
        alarm_call(alarm::DEACTIVATE),
    ] {
        store.apply(call, NO_RESPONSE).unwrap();
    }
    assert_eq!(
        missing_and_conflicts(&store, &backup),
        Some((only_leases.clone(), 0)),
        "the store has ignored the lease"
    );
    store.apply(Call::Load(only_leases.clone()), NO_RESPONSE).unwrap();
    assert_eq!(missing_and_conflicts(&store, &backup), None);

    // Each of these backups conflicts with the store in one item.
    let mut wrong_value = backup.clone();
    wrong_value.kvs[0].value = "other".into();
    let mut wrong_ttl = backup;
    wrong_ttl.leases[0].ttl = MAX_TTL + 1;
    for conflicting_backup in [&wrong_value, &wrong_ttl, &only_leases] {
        assert_eq!(
            missing_and_conflicts(&store, conflicting_backup),
            Some((Load { revision: 2, ..Load::default() }, 1))
        );
    }
    assert_eq!(Store::prepared(wrong_ttl).err(), Some(Error::Unreadable));
}

#[test]
fn a_restore_is_rejected_if_the_store_has_keys() {
    let mut store = source_store();
    assert_eq!(apply_command(&mut store, &Restore::of(NonZeroU64::MIN).begin(1)), Some(Error::NotEmpty));
    assert_eq!(store, source_store());
}

#[test]
fn the_first_end_command_sets_the_revision_from_its_clock() {
    // A clock that is behind the backup's revision advances it by a fixed billion instead.
    for (clock, expected_revision) in [(NOW, 1_800_000_000_000_000), (Duration::ZERO, 1_000_000_003)] {
        let mut store = Store::prepared(source_store().backup().unwrap()).unwrap();

        assert_eq!([clock, 2 * NOW].map(|now| apply_command(&mut store, &Restore::PREPARED.end(now))), [None; 2]);

        assert_eq!([store.revision(), store.compacted()], [expected_revision; 2]);
        assert!(store.lease(7).is_some() && *store.leader() == Lead::default());
    }
}

/// The time since 1970 at which a restore ends. In microseconds, it becomes the store's revision.
const NOW: Duration = Duration::from_secs(1_800_000_000);

// The values of the `needs_response` argument to `Store::apply`.
const WITH_RESPONSE: bool = true;
const NO_RESPONSE: bool = false;
