//! A restore, as the commands that each node applies.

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

fn old() -> Store {
    let mut store = Store::default();
    for call in [put(), Call::Grant(LeaseGrantRequest { id: 7, ttl: 5 }), Call::Lead(Lead { round: 9, node: 1 })] {
        store.apply(call, false).unwrap();
    }
    store
}

fn run(store: &mut Store, command: &Operation) -> Option<Error> {
    let Operation::Custom { command } = command else { panic!("{command:?}") };
    match paxos_kv::State::run(store, &Operation::Custom { command: command.as_slice() }) {
        Outcome::Found(Found::Value(None)) => None,
        Outcome::Found(refusal) => decode::<Empty>(&Reply::Found(refusal)).err(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_interrupted_restore_refuses_clients_until_it_is_repeated() {
    let (mut store, [this, other]) = (Store::default(), [NonZeroU64::MIN, NonZeroU64::MAX].map(Restore::of));
    let get = Call::Range(RangeRequest { key: "colour".into(), ..Default::default() });
    for _ in 0..2 {
        assert_eq!(run(&mut store, &this.begin(2)), None);
        store.apply(Call::Load(old().backup().unwrap()), false).unwrap();
        store = Machine::<Store>::of_snapshot(&Machine::with(store).snapshot()).unwrap().state().clone();
        for command in [other.begin(2), other.end(NOW), Restore::PREPARED.end(NOW)] {
            assert_eq!(run(&mut store, &command), Some(Error::NotEmpty));
        }
        assert_eq!([store.apply(put(), true).err(), store.read(&get).err()], [Some(Error::NoLeader); 2]);
        assert_eq!(store.backup(), None);
    }
    assert_eq!(run(&mut store, &this.end(NOW)), None);
    assert_eq!(run(&mut store, &this.begin(2)), Some(Error::Compacted));
    assert!(store.apply(put(), true).is_ok());
}

#[test]
fn a_difference_shows_what_a_load_has_left_out() {
    let (mut store, backup) = (Store::default(), old().backup().unwrap());
    let difference = |store: &Store, backup: &Load| store.difference(backup).map(|it| (it.missing, it.conflicts));
    let [keys, leases] = [Load { leases: Vec::new(), ..backup.clone() }, Load { kvs: Vec::new(), ..backup.clone() }];
    assert_eq!(difference(&store, &backup), Some((backup.clone(), 0)));
    let alarm = |action| Call::Alarm(AlarmRequest { action, member_id: 1, alarm: alarm::NO_SPACE });
    for call in [Call::Load(keys), alarm(alarm::ACTIVATE), Call::Load(leases.clone()), alarm(alarm::DEACTIVATE)] {
        store.apply(call, false).unwrap();
    }
    assert_eq!(difference(&store, &backup), Some((leases.clone(), 0)), "the store has ignored the lease");
    store.apply(Call::Load(leases.clone()), false).unwrap();
    assert_eq!(difference(&store, &backup), None);

    let [mut value, mut ttl] = [backup.clone(), backup];
    (value.kvs[0].value, ttl.leases[0].ttl) = ("other".into(), MAX_TTL + 1);
    for other in [&value, &ttl, &leases] {
        assert_eq!(difference(&store, other), Some((Load { revision: 2, ..Load::default() }, 1)));
    }
    assert_eq!(Store::prepared(ttl).err(), Some(Error::Unreadable));
}

#[test]
fn a_store_with_keys_is_never_closed() {
    let mut store = old();
    assert_eq!(run(&mut store, &Restore::of(NonZeroU64::MIN).begin(1)), Some(Error::NotEmpty));
    assert_eq!(store, old());
}

#[test]
fn the_first_clock_in_the_log_decides_the_revision() {
    for (clock, revision) in [(NOW, 1_800_000_000_000_000), (Duration::ZERO, 1_000_000_003)] {
        let mut store = Store::prepared(old().backup().unwrap()).unwrap();
        assert_eq!([clock, 2 * NOW].map(|now| run(&mut store, &Restore::PREPARED.end(now))), [None; 2]);
        assert_eq!([store.revision(), store.compacted()], [revision; 2]);
        assert!(store.lease(7).is_some() && *store.leader() == Lead::default());
    }
}

const NOW: Duration = Duration::from_secs(1_800_000_000);
