//! The messages of three members. `paxos-models` simulates them with random faults.

use std::{collections::BTreeMap, mem::take, num::NonZeroU64, time::Duration};

use paxos_coordination::{
    Call, Error, Kind, MAX_CALL, MAX_REQUEST, Member, Message, Request, Restore, Store, Stream, TICK,
    api::{self, Done, Id, LeaseGrantRequest, LeaseResponse, Operation, PutRequest, TxnRequest},
    clock_reading, decode, late_answer,
    prost::Message as _,
    withdrawal,
};
use paxos_kv::{Ask, Command, Found, Machine, Options, Outcome, Output, Query, Reply, Request::Campaign, Timer};
use paxos_messages::{Observed as _, multi};
use paxos_multi::Replica;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Process as _};
use paxos_quorums::Quorums;

#[test]
fn a_member_keeps_its_settings_without_its_memory() {
    let new = |keeps_history| -> Member {
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        Member::new(Replica::new(N2, quorums, paxos_multi::Options::default()), Options::default(), keeps_history)
    };
    let lose = |member: Member| member.without_memory(7).unwrap();
    let set = |member: Member| member.halving_above(100).reporting_every(TICK);
    assert!(lose(set(new(true))) == set(lose(new(true))));
    assert!(lose(new(true)) != lose(new(false)));
}

#[test]
fn a_write_at_a_follower_needs_no_timer_and_one_heartbeat_without_an_answer() {
    let mut cluster = Cluster::new();
    cluster.run(N2, [ask(1, put(0))]);
    assert_eq!(cluster.revision(1), Ok(2));
    assert_eq!(cluster.count(|message| matches!(message, Message::News(_))), 1);
    assert_eq!(cluster.count(|message| matches!(message, Message::Log(multi::Message::Alive { .. }))), 0);
}

#[test]
fn writes_that_arrive_together_share_a_slot() {
    for node in [N1, N2] {
        let mut cluster = Cluster::new();
        let slot = cluster.members[&N1].service().machine().applied();
        cluster.run(node, (1..=100).map(|id| ask(id, put(0))));
        assert_eq!((cluster.revision(100), cluster.members[&N1].service().machine().applied()), (Ok(101), slot.next()));
    }
}

#[test]
fn an_encoded_message_has_the_envelope_of_its_call() {
    let calls = [
        (Kind::Range, Call::Range(Default::default())),
        (Kind::Put, Call::Put(Default::default())),
        (Kind::Delete, Call::Delete(Default::default())),
        (Kind::Txn, Call::Txn(Default::default())),
        (Kind::Grant, Call::Grant(Default::default())),
        (Kind::Revoke, Call::Revoke(Default::default())),
        (Kind::KeepAlive, Call::KeepAlive(Default::default())),
        (Kind::TimeToLive, Call::TimeToLive(Default::default())),
    ];
    for (kind, call) in calls {
        assert_eq!(Request { id: 7, ..Request::default() }.ask_with(kind, &[]), Request::new(7, call).ask());
    }
}

#[test]
fn a_long_write_needs_updated_members() {
    let mut cluster = Cluster::new();
    cluster.run(N2, [ask(1, put(LONGEST)), ask(2, put(LONGEST + 100))]);
    assert_eq!([1, 2].map(|id| cluster.revision(id)), [Ok(2), Err(Error::TooLarge)]);

    let old_start = api::Member { id: 3, client_urls: vec!["n3".into()], ..Default::default() };
    cluster.run(N2, [ask(3, Call::Publish(old_start))]);
    cluster.run(N2, [ask(4, put(LONGEST)), ask(5, put(MAX_REQUEST - 30))]);
    assert_eq!([4, 5].map(|id| cluster.revision(id)), [Err(Error::TooLarge), Ok(3)]);
}

#[test]
fn a_write_that_grows_above_the_limit_when_it_is_encoded_again_is_refused() {
    let put = PutRequest { key: "key".into(), value: value(MAX_CALL - 150).into(), ..PutRequest::default() };
    let txn = TxnRequest { failure: vec![Operation::Put(put).into()], ..TxnRequest::default() };
    let message = [GROWING.repeat(10), txn.encode_to_vec()].concat();
    assert!(message.len() <= MAX_CALL);
    let (mut cluster, ask) = (Cluster::new(), Request { id: 1, ..Request::default() }.ask_with(Kind::Txn, &message));
    cluster.run(N2, [Event::Request(paxos_kv::Request::client(1, ask))]);
    assert_eq!([N1, N2].map(|node| cluster.members[&node].store().revision()), [1, 1]);
    assert_eq!(cluster.revision(1), Err(Error::TooLarge));
}

#[test]
fn a_field_beside_a_call_does_not_reach_the_log() {
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    let txn = TxnRequest { failure: vec![Operation::Put(put).into()], ..TxnRequest::default() };
    let ask = Request { id: 1, ..Request::default() }.ask_with(Kind::Txn, &[GROWING, &txn.encode_to_vec()].concat());
    let Ask::ReadStale(Query::Custom { query }) = ask else { panic!("{ask:?}") };
    // A number with the tag of a half. It has as many bytes as the condition lacks.
    let query = [query.as_slice(), b"\xb0\x06\x80\x80\x01"].concat().into();
    let mut cluster = Cluster::new();
    cluster.run(N1, [Event::Request(paxos_kv::Request::client(1, Ask::ReadStale(Query::Custom { query })))]);
    assert_eq!(cluster.revision(1), Ok(2));
}

#[test]
fn a_half_outlasts_a_snapshot_and_a_leader_and_the_write_is_executed_once() {
    for arrives in 0..2 {
        let mut cluster = Cluster::new();
        let halves = cluster.halves();
        cluster.run(N1, [halves[arrives].clone()]);
        let machine = cluster.members[&N1].service().machine();
        assert!(Machine::<Store>::of_snapshot(&machine.snapshot()).is_ok_and(|restored| restored == *machine));
        assert_eq!(cluster.store().revision(), 1);

        cluster.run(N3, [Event::Request(Campaign)]);
        cluster.run(N3, halves);
        assert_eq!((cluster.revision(1), cluster.members[&N3].store().revision()), (Ok(2), 2));
        assert!(cluster.store().changes(2).map(|kv| &kv.value).eq([&value(LONGEST)]));
    }
}

#[test]
fn the_leader_removes_the_half_of_a_lost_node() {
    let mut cluster = Cluster::new();
    let (before, half) = (cluster.store().clone(), cluster.halves().remove(0));
    cluster.run(N1, [half]);
    (0..50).for_each(|_| cluster.run(N1, [TICKED]));
    assert!(*cluster.store() != before, "its node can still repeat the other half");
    (0..20).for_each(|_| cluster.run(N1, [TICKED]));
    assert!(*cluster.store() == before);
}

#[test]
fn a_second_half_is_a_success_only_if_it_meets_the_first() {
    for (ticks, revision) in [(0, 2), (70, 1)] {
        let (mut cluster, mut halves) = (Cluster::new(), (1..).zip(Request::new(1, put(LONGEST)).commands()));
        let execute = |command| Event::Request(paxos_kv::Request::client(0, Ask::Execute(command)));
        cluster.run(N1, [execute(Command::Open { nonce: 1 })]);
        let Reply::Done(Outcome::Opened(session)) = cluster.answers[&0] else { panic!("no session") };
        let [first, second] = [(); 2].map(|()| {
            let (sequence, command) = halves.next().unwrap();
            execute(Command::Do {
                session,
                sequence,
                acknowledged: 0,
                operation: paxos_kv::Operation::Custom { command },
            })
        });
        cluster.run(N1, [first]);
        (0..ticks).for_each(|_| cluster.run(N1, [TICKED]));
        cluster.run(N1, [second]);
        let is_success = cluster.answers[&0] == Reply::Done(Outcome::Found(Found::Value(None)));
        assert_eq!((cluster.store().revision(), is_success), (revision, revision == 2));
    }
}

#[test]
fn a_write_that_is_withdrawn_before_it_leaves_is_never_executed() {
    let large = Operation::Put(PutRequest { key: "key".into(), ..PutRequest::default() });
    let inner = TxnRequest {
        compare: vec![api::Compare { key: "key".into(), ..Default::default() }; 100],
        ..Default::default()
    };
    let success = [Operation::Txn(inner.clone()), Operation::Txn(inner), large].map(Into::into).into();
    let waits_for_turn = Call::Txn(TxnRequest { success, ..TxnRequest::default() });
    for (node, call) in [(N1, put(0)), (N2, put(0)), (N2, put(LONGEST)), (N2, GRANT), (N2, waits_for_turn)] {
        let mut cluster = Cluster::new();
        let before = cluster.store().clone();
        cluster.run(node, [ask(1, call), notice(withdrawal(1))]);
        (0..10).for_each(|_| cluster.run(node, [TICKED]));
        assert!(cluster.revision(1).is_err() && *cluster.store() == before);
    }
}

#[test]
fn a_withdrawn_write_is_not_repeated_and_a_delayed_copy_is_not_executed() {
    let mut cluster = Cluster::new();
    let (earlier, delayed) = (cluster.held(ask(1, put(1))), cluster.held(ask(2, put(2))));
    cluster.run(N2, [notice(withdrawal(2))]);
    cluster.run(N2, [TICKED]);
    assert!(!cluster.answers.contains_key(&2), "a fence would not acknowledge it yet");
    cluster.run(N3, [Event::Request(Campaign)]);
    cluster.run(N2, [TICKED]);
    cluster.run(N3, [earlier, delayed].concat());
    assert_eq!([1, 2].map(|id| cluster.revision(id)), [Ok(2), Err(Error::TimedOut)]);
    assert_eq!(cluster.members[&N3].store().revision(), 2);
}

#[test]
fn a_followed_write_has_its_answer_after_a_timeout() {
    for (arrives, outcome) in [(true, Ok(2)), (false, Err(Error::TimedOut))] {
        let mut cluster = Cluster::new();
        let delayed =
            cluster.held(Event::Request(paxos_kv::Request::client(1, Request::new(1, put(0)).ask_followed())));
        cluster.run(N2, [notice(withdrawal(1))]);
        cluster.held(TICKED);
        assert_eq!(cluster.revision(1), Err(Error::TimedOut));
        cluster.run(N1, delayed.into_iter().filter(|_| arrives));
        cluster.run(N2, [ask(2, GRANT)]);
        cluster.run(N2, [notice(late_answer(1))]);
        assert_eq!(cluster.revision(0), outcome);
    }
}

#[test]
fn no_renewal_of_a_burst_has_to_be_repeated() {
    let mut cluster = Cluster::new();
    cluster.run(N1, [ask(1, GRANT)]);
    cluster.run(N2, (2..3_000).map(|id| ask(id, RENEWAL)));
    assert!((2..3_000).all(|id| decode::<LeaseResponse>(&cluster.answers[&id]).is_ok_and(|lease| lease.ttl == 100)));
}

#[test]
fn the_service_of_the_leader_also_renews_a_lease() {
    let (mut cluster, query) = (Cluster::new(), Request::new(2, RENEWAL).encode_to_vec().into());
    cluster.run(N1, [ask(1, GRANT)]);
    cluster.run(N1, [Event::Request(paxos_kv::Request::client(2, Ask::Read(Query::Custom { query })))]);
    assert_eq!(decode::<LeaseResponse>(&cluster.answers[&2]).map(|lease| lease.ttl), Ok(100));
}

#[test]
fn a_follower_serves_as_soon_as_the_leader_has_ended_a_restore() {
    let execute = |command| Event::Request(paxos_kv::Request::client(0, Ask::Execute(command)));
    for call in [put(0), Call::Range(api::RangeRequest { key: "key".into(), ..Default::default() })] {
        let (mut cluster, restore) = (Cluster::new(), Restore::of(NonZeroU64::MIN));
        cluster.run(N1, [execute(Command::Open { nonce: 1 })]);
        let Reply::Done(Outcome::Opened(session)) = cluster.answers[&0] else { panic!("no session") };
        for (sequence, operation) in (1..).zip([restore.begin(5), restore.end(Duration::from_secs(1))]) {
            cluster.run(N1, [execute(Command::Do { session, sequence, acknowledged: 0, operation })]);
            cluster.run(N2, [ask(sequence, call.clone())]);
        }
        assert_eq!([1, 2].map(|id| cluster.revision(id).err()), [Some(Error::NoLeader), None]);
    }
}

/// The ticks take twice their time, and the reading of second 1 arrives after a renewal in second 5.
#[test]
fn a_lease_ends_on_time_with_late_ticks_and_a_late_reading() {
    let reading = |ms| Event::Request(paxos_kv::Request::client(0, clock_reading(Duration::from_millis(ms))));
    let mut cluster = Cluster::new();
    for event in [ask(1, GRANT), reading(0), reading(100), ask(2, RENEWAL), reading(1_000)] {
        cluster.run(N1, [event]);
    }
    let ended = (5_000..300_000).step_by(200).find(|ms| {
        cluster.run(N1, [reading(*ms), TICKED]);
        cluster.store().lease(7).is_none()
    });
    assert_eq!(ended, Some(105_200));
}

/// Most revisions are small and old, so their number says nothing about the bytes.
#[test]
fn the_leader_keeps_64_mib_of_history_and_little_more() {
    const MIB: usize = 1 << 20;
    // The versions share the memory of one value.
    let again = || Call::Put(PutRequest { key: "key".into(), ignore_value: true, ..PutRequest::default() });
    for keeps_history in [false, true] {
        let mut cluster = Cluster::keeping(keeps_history);
        cluster.run(N1, (1..=500).map(|id| ask(id, put(0))).chain([ask(501, put(MIB / 2))]));
        for id in 502..700 {
            cluster.run(N1, [ask(id, again()), TICKED]);
            let store = cluster.store();
            let readable: usize = store.changes(store.compacted()).map(|change| change.value.len() + 256).sum();
            assert!(store.compacted() < 0 || 64 * MIB <= readable, "{readable} bytes");
            assert!(keeps_history || store.size() < 69 * MIB, "{} bytes", store.size());
        }
        (700..703).for_each(|id| cluster.run(N1, [ask(id, put(0))])); // the followers learn of the last slot with the next one
        assert_eq!(cluster.store().compacted() < 0, keeps_history);
        assert_eq!(cluster.members[&N2].store().compacted(), cluster.store().compacted());
    }
}

#[test]
fn a_deletion_of_many_keys_does_not_stop_the_compaction() {
    let mut cluster = Cluster::keeping(false);
    let keys = |first: u32| {
        let put = |key: u32| PutRequest { key: key.to_be_bytes().to_vec().into(), ..PutRequest::default() };
        let success = (first..first + 128).map(|key| Operation::Put(put(key)).into()).collect();
        Call::Txn(TxnRequest { success, ..TxnRequest::default() })
    };
    (0..1_050).for_each(|id| cluster.run(N1, [ask(20_000 + u64::from(id), keys(id * 128))]));
    let all = api::DeleteRangeRequest { key: vec![0].into(), range_end: vec![0].into(), ..Default::default() };
    cluster.run(N1, [ask(1, Call::Delete(all)), TICKED]);
    // The node rests after so much work.
    (0..40).for_each(|_| cluster.run(N1, [Event::Timeout(Timer::Own(Duration::from_millis(1)))]));
    cluster.run(N1, [ask(2, put(1 << 19)), TICKED]);
    let deletion = cluster.store().revision() - 1;
    let again = || Call::Put(PutRequest { key: "key".into(), ignore_value: true, ..PutRequest::default() });
    (3..180).for_each(|id| cluster.run(N1, [ask(id, again()), TICKED]));
    assert!(deletion < cluster.store().compacted() && cluster.store().size() < 69 << 20);
}

#[test]
fn one_connection_leaves_room_for_the_watches_of_others() {
    let watch = |stream, length| {
        let create = api::WatchCreateRequest { key: vec![1; length].into(), ..Default::default() };
        let request = Some(api::WatchRequest { request: Some(api::Watch::Create(create)) });
        ask(1, Call::Watch(Stream { stream, request }))
    };
    let count = |cluster: &Cluster| cluster.members[&N1].watch_counts().watches;
    let fill = |cluster: &mut Cluster, first: u64| {
        let before = count(cluster);
        let lengths = [(1 << 20, 32), (1 << 15, 32), (1 << 10, 32), (1, 8)];
        let lengths = lengths.into_iter().flat_map(|(length, times)| std::iter::repeat_n(length, times));
        cluster.run(N1, (first..).zip(lengths).map(|(stream, length)| watch(stream, length)));
        count(cluster) - before
    };
    let mut cluster = Cluster::new();
    let alone = fill(&mut cluster, 0);
    assert_eq!(fill(&mut cluster, 1_000), 0, "further streams of the same connection get nothing");
    assert!(0 < fill(&mut cluster, 1 << 32) && 0 < fill(&mut cluster, 2 << 32));
    let all = (0..3).flat_map(|connection| (0..104).map(move |stream| connection << 32 | stream));
    cluster.run(N1, all.map(|stream| ask(1, Call::Close(Stream { stream, request: None }))));
    assert_eq!(fill(&mut cluster, 0), alone);
}

struct Cluster {
    members: BTreeMap<NodeId, Member>,
    /// The messages of the last run.
    sent: Vec<Message>,
    answers: BTreeMap<u64, Reply>,
}

impl Cluster {
    /// n1 leads. Each member has introduced itself, so it has a session.
    fn new() -> Self {
        Self::keeping(true)
    }

    fn keeping(history: bool) -> Self {
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        let member = |id| (id, Member::new(Replica::new(id, quorums, Default::default()), Options::default(), history));
        let mut cluster = Self { members: [N1, N2, N3].map(member).into(), sent: Vec::new(), answers: BTreeMap::new() };
        cluster.run(N1, [Event::Request(Campaign)]);
        for (id, node) in (10_000..).zip([N1, N3, N2]) {
            cluster.run(node, [ask(id, Call::introduction(node, node.to_string()))]);
        }
        cluster
    }

    /// Gives these events to a node. Then each node in turn gets all its messages at once, until there are none.
    fn run(&mut self, first: NodeId, events: impl IntoIterator<Item = EventOf<Member>>) {
        let mut inboxes = BTreeMap::from([(first, Vec::from_iter(events))]);
        self.sent.clear();
        for from in [N1, N2, N3].into_iter().cycle().take(60) {
            let (Some(inbox), mut out) = (inboxes.remove(&from), Effects::new()) else { continue };
            self.members.get_mut(&from).unwrap().step_all(inbox, &mut out);
            self.answers.extend(take(&mut out.outputs).into_iter().filter_map(Output::answer));
            for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
                let event = Event::Receive { from, message: message.clone() };
                to.iter().for_each(|to| inboxes.entry(to).or_default().push(event.clone()));
                self.sent.push(message);
            }
        }
        assert!(inboxes.is_empty());
    }

    /// The two messages that n2 sends for a long write with the ID 1.
    fn halves(&mut self) -> Vec<EventOf<Member>> {
        let halves = self.held(ask(1, put(LONGEST)));
        assert_eq!(halves.len(), 2);
        halves
    }

    /// The messages that n2 sends after this event. They are not delivered.
    fn held(&mut self, event: EventOf<Member>) -> Vec<EventOf<Member>> {
        let mut out = Effects::new();
        self.members.get_mut(&N2).unwrap().step(event, &mut out);
        self.answers.extend(take(&mut out.outputs).into_iter().filter_map(Output::answer));
        out.sends.into_iter().map(|Outgoing { message, .. }| Event::Receive { from: N2, message }).collect()
    }

    fn store(&self) -> &Store {
        self.members[&N1].store()
    }

    fn revision(&self, id: u64) -> Result<i64, Error> {
        decode::<Done>(&self.answers[&id]).map(|done| done.header.unwrap().revision)
    }

    fn count(&self, is_wanted: impl Fn(&Message) -> bool) -> usize {
        self.sent.iter().filter(|message| is_wanted(message)).count()
    }
}

fn ask(id: u64, call: Call) -> EventOf<Member> {
    Event::Request(paxos_kv::Request::client(id, Request::new(id, call).ask()))
}

fn notice(ask: Ask) -> EventOf<Member> {
    Event::Request(paxos_kv::Request::client(0, ask))
}

fn put(length: usize) -> Call {
    Call::Put(PutRequest { key: "key".into(), value: value(length).into(), ..PutRequest::default() })
}

fn value(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8).collect()
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
/// The longest value of [`put`].
const LONGEST: usize = MAX_CALL - 9;
/// An encoded condition that does not hold. Its `result` is -1 in five bytes, where a node writes ten.
const GROWING: &[u8] = b"\x0a\x09\x08\xff\xff\xff\xff\x0f\x1a\x01k";
const GRANT: Call = Call::Grant(LeaseGrantRequest { ttl: 100, id: 7 });
const RENEWAL: Call = Call::KeepAlive(Id { id: 7 });
const TICKED: EventOf<Member> = Event::Timeout(Timer::Own(TICK));
