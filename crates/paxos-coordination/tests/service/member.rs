//! Tests a cluster of three members whose messages are delivered by hand. `paxos-models` also simulates such clusters
//! with random faults.
//!
//! A write that is too large for one command is sent as two *halves*. A caller that gives up *withdraws* its request,
//! and one that needs a write's outcome even after a timeout *follows* the write. An empty store has revision 1, so the
//! first write gets revision 2.

use std::{collections::BTreeMap, mem::take, num::NonZeroU64, time::Duration};

use paxos_coordination::{
    Call, Error, Kind, MAX_CALL, MAX_REQUEST, Member, Message, Request, Restore, Store, Stream, TICK,
    api::{self, Done, Id, LeaseGrantRequest, LeaseResponse, Operation, PutRequest, TxnRequest},
    clock_reading, decode, late_answer,
    prost::Message as _,
    withdrawal,
};
use paxos_kv::{Ask, Command, Found, Machine, Options, Outcome, Output, Query, Reply, Request::Campaign, Timer};
use paxos_messages::{Observed as _, Tunable as _, Tuning, multi};
use paxos_multi::Replica;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Process as _};
use paxos_quorums::Quorums;

#[test]
fn settings_survive_the_loss_of_a_disk() {
    let new_member = |keeps_history| -> Member {
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        Member::new(
            Replica::new(N2, quorums, paxos_multi::Options::default()).tuned(Tuning::NONE),
            Options::default(),
            keeps_history,
        )
    };
    let lose_disk = |member: Member| member.without_memory(7).unwrap();
    let configure = |member: Member| member.halving_above(100).reporting_every(TICK);

    assert!(lose_disk(configure(new_member(true))) == configure(lose_disk(new_member(true))));
    assert!(lose_disk(new_member(true)) != lose_disk(new_member(false)));
}

#[test]
fn a_write_at_a_follower_needs_one_early_heartbeat_and_no_timer() {
    let mut cluster = Cluster::new();

    cluster.run(N2, [client_call(1, put(0))]);

    assert_eq!(cluster.response_revision(1), Ok(2));
    // `News` is the early heartbeat that announces the chosen slot. Unlike a regular one, it gets no `Alive` reply.
    assert_eq!(cluster.count_sent(|message| matches!(message, Message::News(_))), 1);
    assert_eq!(cluster.count_sent(|message| matches!(message, Message::Log(multi::Message::Alive { .. }))), 0);
}

#[test]
fn writes_that_arrive_together_share_a_slot() {
    for node in [N1, N2] {
        let mut cluster = Cluster::new();
        let first_free_slot = cluster.members[&N1].service().machine().applied();

        cluster.run(node, (1..=100).map(|id| client_call(id, put(0))));

        assert_eq!(cluster.response_revision(100), Ok(101));
        assert_eq!(cluster.members[&N1].service().machine().applied(), first_free_slot.next());
    }
}

#[test]
fn ask_with_produces_the_same_bytes_as_ask() {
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
fn a_split_write_does_not_depend_on_what_the_members_have_published() {
    let mut cluster = Cluster::new();
    cluster.run(N2, [client_call(1, put(MAX_VALUE_LEN)), client_call(2, put(MAX_VALUE_LEN + 100))]);
    assert_eq!([1, 2].map(|id| cluster.response_revision(id)), [Ok(2), Err(Error::TooLarge)]);

    // n3 has no client URL, like a member that has been added but hasn't started yet.
    let mut cluster = Cluster::without_introductions(true);
    cluster.run(N2, [client_call(1, Call::introduction(N2, N2.to_string()))]);
    cluster.run(N2, [client_call(2, put(MAX_VALUE_LEN)), client_call(3, put(MAX_REQUEST - 30))]);
    assert_eq!([2, 3].map(|id| cluster.response_revision(id).is_ok()), [true, true]);
    assert_eq!(cluster.members[&N1].store().revision(), 3);
}

#[test]
fn a_write_that_exceeds_the_limit_once_re_encoded_is_rejected() {
    let put = PutRequest { key: "key".into(), value: value(MAX_CALL - 150).into(), ..PutRequest::default() };
    let txn = TxnRequest { failure: vec![Operation::Put(put).into()], ..TxnRequest::default() };
    let message = [GROWING_CONDITION.repeat(10), txn.encode_to_vec()].concat();
    assert!(message.len() <= MAX_CALL);

    let mut cluster = Cluster::new();
    let request = Request { id: 1, ..Request::default() }.ask_with(Kind::Txn, &message);
    cluster.run(N2, [Event::Request(paxos_kv::Request::client(1, request))]);

    assert_eq!([N1, N2].map(|node| cluster.members[&node].store().revision()), [1, 1]);
    assert_eq!(cluster.response_revision(1), Err(Error::TooLarge));
}

#[test]
fn an_unknown_field_next_to_a_call_does_not_reach_the_log() {
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    let txn = TxnRequest { failure: vec![Operation::Put(put).into()], ..TxnRequest::default() };
    let ask = Request { id: 1, ..Request::default() }
        .ask_with(Kind::Txn, &[GROWING_CONDITION, &txn.encode_to_vec()].concat());
    let Ask::ReadStale(Query::Custom { query }) = ask else { panic!("{ask:?}") };
    // Append an integer field that has the field number of a half. It is exactly as long as the bytes that the
    // condition gains when it is re-encoded, so comparing lengths doesn't reveal it.
    let query = [query.as_slice(), b"\xb0\x06\x80\x80\x01"].concat().into();

    let mut cluster = Cluster::new();
    cluster.run(N1, [Event::Request(paxos_kv::Request::client(1, Ask::ReadStale(Query::Custom { query })))]);

    assert_eq!(cluster.response_revision(1), Ok(2));
}

#[test]
fn a_waiting_half_survives_a_snapshot_and_a_failover() {
    for first_to_arrive in 0..2 {
        let mut cluster = Cluster::new();
        let halves = cluster.intercept_halves();

        cluster.run(N1, [halves[first_to_arrive].clone()]);
        let machine = cluster.members[&N1].service().machine();
        assert!(Machine::<Store>::of_snapshot(&machine.snapshot()).is_ok_and(|restored| restored == *machine));
        assert_eq!(cluster.store().revision(), 1);

        // The new leader receives both halves, one of them a duplicate, and executes the write once.
        cluster.run(N3, [Event::Request(Campaign)]);
        cluster.run(N3, halves);
        assert_eq!((cluster.response_revision(1), cluster.members[&N3].store().revision()), (Ok(2), 2));
        assert!(cluster.store().changes(2).map(|kv| &kv.value).eq([&value(MAX_VALUE_LEN)]));
    }
}

#[test]
fn the_leader_removes_a_half_whose_node_has_failed() {
    let mut cluster = Cluster::new();
    let initial_store = cluster.store().clone();
    let half = cluster.intercept_halves().remove(0);
    cluster.run(N1, [half]);

    // A request is retried for 50 ticks, and the leader removes a waiting half after 60.
    for _ in 0..50 {
        cluster.run(N1, [TICK_EVENT]);
    }
    assert!(*cluster.store() != initial_store, "its node can still repeat the other half");

    for _ in 0..20 {
        cluster.run(N1, [TICK_EVENT]);
    }
    assert!(*cluster.store() == initial_store);
}

#[test]
fn a_second_half_succeeds_only_if_the_first_is_still_waiting() {
    // After 70 ticks, the leader has removed the first half.
    for (delay_ticks, expected_revision) in [(0, 2), (70, 1)] {
        let mut cluster = Cluster::new();
        let mut halves = (1..).zip(Request::new(1, put(MAX_VALUE_LEN)).commands());
        let execute = |command| Event::Request(paxos_kv::Request::client(0, Ask::Execute(command)));
        cluster.run(N1, [execute(Command::Open { nonce: 1 })]);
        let Reply::Done(Outcome::Opened(session)) = cluster.replies[&0] else { panic!("no session") };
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
        for _ in 0..delay_ticks {
            cluster.run(N1, [TICK_EVENT]);
        }
        cluster.run(N1, [second]);

        let is_success = cluster.replies[&0] == Reply::Done(Outcome::Found(Found::Value(None)));
        assert_eq!((cluster.store().revision(), is_success), (expected_revision, expected_revision == 2));
    }
}

#[test]
fn a_write_withdrawn_before_it_is_sent_is_never_executed() {
    // With 200 conditions, this transaction has to wait for its turn in the backlog.
    let write = Operation::Put(PutRequest { key: "key".into(), ..PutRequest::default() });
    let nested = TxnRequest {
        compare: vec![api::Compare { key: "key".into(), ..Default::default() }; 100],
        ..Default::default()
    };
    let success = [Operation::Txn(nested.clone()), Operation::Txn(nested), write].map(Into::into).into();
    let expensive_txn = Call::Txn(TxnRequest { success, ..TxnRequest::default() });

    for (node, call) in [(N1, put(0)), (N2, put(0)), (N2, put(MAX_VALUE_LEN)), (N2, GRANT), (N2, expensive_txn)] {
        let mut cluster = Cluster::new();
        let initial_store = cluster.store().clone();

        cluster.run(node, [client_call(1, call), control_message(withdrawal(1))]);
        for _ in 0..10 {
            cluster.run(node, [TICK_EVENT]);
        }

        assert!(cluster.response_revision(1).is_err() && *cluster.store() == initial_store);
    }
}

#[test]
fn a_withdrawn_write_is_not_retried_and_its_delayed_copy_is_ignored() {
    let mut cluster = Cluster::new();
    let earlier_write = cluster.intercept(client_call(1, put(1)));
    let withdrawn_write = cluster.intercept(client_call(2, put(2)));

    cluster.run(N2, [control_message(withdrawal(2))]);
    cluster.run(N2, [TICK_EVENT]);
    // A fence is the no-op write with which a node prevents a timed-out write from being executed later.
    assert!(!cluster.replies.contains_key(&2), "a fence would not acknowledge it yet");

    // n2 retries the earlier write at the new leader, and then the original messages arrive there too.
    cluster.run(N3, [Event::Request(Campaign)]);
    cluster.run(N2, [TICK_EVENT]);
    cluster.run(N3, [earlier_write, withdrawn_write].concat());
    assert_eq!([1, 2].map(|id| cluster.response_revision(id)), [Ok(2), Err(Error::TimedOut)]);
    assert_eq!(cluster.members[&N3].store().revision(), 2);
}

#[test]
fn a_followed_write_reports_its_outcome_after_a_timeout() {
    for (is_delivered, expected_outcome) in [(true, Ok(2)), (false, Err(Error::TimedOut))] {
        let mut cluster = Cluster::new();
        let delayed_messages =
            cluster.intercept(Event::Request(paxos_kv::Request::client(1, Request::new(1, put(0)).ask_followed())));
        cluster.run(N2, [control_message(withdrawal(1))]);
        cluster.intercept(TICK_EVENT);
        assert_eq!(cluster.response_revision(1), Err(Error::TimedOut));

        cluster.run(N1, delayed_messages.into_iter().filter(|_| is_delivered));
        // After another write, the outcome of the followed write is final.
        cluster.run(N2, [client_call(2, GRANT)]);
        cluster.run(N2, [control_message(late_answer(1))]);
        assert_eq!(cluster.response_revision(0), expected_outcome);
    }
}

#[test]
fn a_burst_of_renewals_needs_no_retries() {
    let mut cluster = Cluster::new();
    cluster.run(N1, [client_call(1, GRANT)]);

    cluster.run(N2, (2..3_000).map(|id| client_call(id, RENEWAL)));

    assert!((2..3_000).all(|id| decode::<LeaseResponse>(&cluster.replies[&id]).is_ok_and(|lease| lease.ttl == 100)));
}

#[test]
fn a_lease_can_be_renewed_directly_through_the_leaders_service() {
    let mut cluster = Cluster::new();
    let query = Request::new(2, RENEWAL).encode_to_vec().into();
    cluster.run(N1, [client_call(1, GRANT)]);

    cluster.run(N1, [Event::Request(paxos_kv::Request::client(2, Ask::Read(Query::Custom { query })))]);

    assert_eq!(decode::<LeaseResponse>(&cluster.replies[&2]).map(|lease| lease.ttl), Ok(100));
}

#[test]
fn a_follower_serves_clients_as_soon_as_a_restore_finishes() {
    let execute = |command| Event::Request(paxos_kv::Request::client(0, Ask::Execute(command)));
    for call in [put(0), Call::Range(api::RangeRequest { key: "key".into(), ..Default::default() })] {
        let mut cluster = Cluster::new();
        let restore = Restore::of(NonZeroU64::MIN);
        cluster.run(N1, [execute(Command::Open { nonce: 1 })]);
        let Reply::Done(Outcome::Opened(session)) = cluster.replies[&0] else { panic!("no session") };

        // Send the call to a follower once during the restore and once after it.
        for (sequence, operation) in (1..).zip([restore.begin(5), restore.end(Duration::from_secs(1))]) {
            cluster.run(N1, [execute(Command::Do { session, sequence, acknowledged: 0, operation })]);
            cluster.run(N2, [client_call(sequence, call.clone())]);
        }

        assert_eq!([1, 2].map(|id| cluster.response_revision(id).err()), [Some(Error::NoLeader), None]);
    }
}

/// Ticks arrive at half their normal rate, and the clock reading from second 1 arrives after a renewal in second 5.
#[test]
fn a_lease_expires_on_time_despite_late_ticks_and_readings() {
    let clock_event = |ms| Event::Request(paxos_kv::Request::client(0, clock_reading(Duration::from_millis(ms))));
    let mut cluster = Cluster::new();
    for event in [client_call(1, GRANT), clock_event(0), clock_event(100), client_call(2, RENEWAL), clock_event(1_000)]
    {
        cluster.run(N1, [event]);
    }

    let expiry_ms = (5_000..300_000).step_by(200).find(|ms| {
        cluster.run(N1, [clock_event(*ms), TICK_EVENT]);
        cluster.store().lease(7).is_none()
    });

    // The 100 s lease is timed from the second reading after its renewal, which is at 5 s.
    assert_eq!(expiry_ms, Some(105_200));
}

#[test]
fn a_suspended_leader_expires_no_leases_and_restarts_them_when_it_resumes() {
    let ticks_until_expiry = |cluster: &mut Cluster| {
        (0..5_000).find(|_| {
            cluster.run(N1, [TICK_EVENT]);
            cluster.store().lease(7).is_none()
        })
    };
    let mut cluster = Cluster::new();
    cluster.run(N1, [client_call(1, GRANT)]);
    let full_ttl_ticks = ticks_until_expiry(&mut cluster).unwrap();

    cluster.run(N1, [client_call(2, GRANT)]);
    cluster.run(N1, vec![TICK_EVENT; full_ttl_ticks / 2]);
    cluster.run(N1, [Event::Request(paxos_kv::Request::Suspend)]);
    assert_eq!(ticks_until_expiry(&mut cluster), None);

    cluster.run(N1, [Event::Request(paxos_kv::Request::Resume)]);
    assert_eq!(ticks_until_expiry(&mut cluster), Some(full_ttl_ticks));
}

/// Most of the revisions are small and old, so counting revisions wouldn't predict the size of the history.
#[test]
fn automatic_compaction_keeps_just_over_64_mib_of_history() {
    const MIB: usize = 1 << 20;
    // With `ignore_value`, all the versions share the memory of one value.
    let rewrite_key = || Call::Put(PutRequest { key: "key".into(), ignore_value: true, ..PutRequest::default() });

    for keeps_history in [false, true] {
        let mut cluster = Cluster::with_keeps_history(keeps_history);
        cluster.run(N1, (1..=500).map(|id| client_call(id, put(0))).chain([client_call(501, put(MIB / 2))]));

        for id in 502..700 {
            cluster.run(N1, [client_call(id, rewrite_key()), TICK_EVENT]);
            let store = cluster.store();
            // Each version counts for an extra 256 bytes.
            let readable_bytes: usize = store.changes(store.compacted()).map(|change| change.value.len() + 256).sum();
            assert!(store.compacted() < 0 || readable_bytes >= 64 * MIB, "{readable_bytes} bytes");
            assert!(keeps_history || store.size() < 69 * MIB, "{} bytes", store.size());
        }

        // Followers learn that a slot is chosen along with the next one, so add a few more writes.
        for id in 700..703 {
            cluster.run(N1, [client_call(id, put(0))]);
        }
        assert_eq!(cluster.store().compacted() < 0, keeps_history);
        assert_eq!(cluster.members[&N2].store().compacted(), cluster.store().compacted());
    }
}

#[test]
fn compaction_gets_past_a_deletion_of_many_keys() {
    let mut cluster = Cluster::with_keeps_history(false);
    let put_128_keys = |first_key: u32| {
        let put_key = |key: u32| PutRequest { key: key.to_be_bytes().to_vec().into(), ..PutRequest::default() };
        let success = (first_key..first_key + 128).map(|key| Operation::Put(put_key(key)).into()).collect();
        Call::Txn(TxnRequest { success, ..TxnRequest::default() })
    };
    // Create 134,400 keys, and delete them all in one revision.
    for id in 0..1_050 {
        cluster.run(N1, [client_call(20_000 + u64::from(id), put_128_keys(id * 128))]);
    }

    let all_keys = api::DeleteRangeRequest { key: vec![0].into(), range_end: vec![0].into(), ..Default::default() };
    cluster.run(N1, [client_call(1, Call::Delete(all_keys)), TICK_EVENT]);
    // Let the cooldown after this much work pass.
    for _ in 0..40 {
        cluster.run(N1, [Event::Timeout(Timer::Own(Duration::from_millis(1)))]);
    }

    // Write enough history to trigger automatic compaction.
    cluster.run(N1, [client_call(2, put(1 << 19)), TICK_EVENT]);
    let deletion_revision = cluster.store().revision() - 1;
    let rewrite_key = || Call::Put(PutRequest { key: "key".into(), ignore_value: true, ..PutRequest::default() });
    for id in 3..180 {
        cluster.run(N1, [client_call(id, rewrite_key()), TICK_EVENT]);
    }

    assert!(cluster.store().compacted() > deletion_revision);
    assert!(cluster.store().size() < 69 << 20);
}

#[test]
fn one_connection_cannot_use_all_the_watch_capacity() {
    let create_watch = |stream, key_len| {
        let create = api::WatchCreateRequest { key: vec![1; key_len].into(), ..Default::default() };
        let request = Some(api::WatchRequest { request: Some(api::Watch::Create(create)) });
        client_call(1, Call::Watch(Stream { stream, request }))
    };
    let watch_count = |cluster: &Cluster| cluster.members[&N1].watch_counts().watches;
    // Tries to create 104 watches with shorter and shorter keys, each on its own stream. Returns how many were
    // accepted.
    let fill_capacity = |cluster: &mut Cluster, first_stream: u64| {
        let count_before = watch_count(cluster);
        let lens_and_counts = [(1 << 20, 32), (1 << 15, 32), (1 << 10, 32), (1, 8)];
        let key_lens = lens_and_counts.into_iter().flat_map(|(key_len, count)| std::iter::repeat_n(key_len, count));
        cluster.run(N1, (first_stream..).zip(key_lens).map(|(stream, key_len)| create_watch(stream, key_len)));
        watch_count(cluster) - count_before
    };

    let mut cluster = Cluster::new();
    let count_when_empty = fill_capacity(&mut cluster, 0);
    assert_eq!(fill_capacity(&mut cluster, 1_000), 0, "further streams of the same connection get nothing");

    // The upper 32 bits of a stream ID identify its connection.
    assert!(fill_capacity(&mut cluster, 1 << 32) > 0);
    assert!(fill_capacity(&mut cluster, 2 << 32) > 0);

    // Closing the streams frees all the capacity again.
    let all_streams = (0..3).flat_map(|connection| (0..104).map(move |stream| connection << 32 | stream));
    cluster.run(N1, all_streams.map(|stream| client_call(1, Call::Close(Stream { stream, request: None }))));
    assert_eq!(fill_capacity(&mut cluster, 0), count_when_empty);
}

/// Three members connected by a network that doesn't lose messages.
struct Cluster {
    members: BTreeMap<NodeId, Member>,
    /// The messages that were sent during the last call to `run`.
    sent: Vec<Message>,
    /// The latest reply for each client token.
    replies: BTreeMap<u64, Reply>,
}

impl Cluster {
    /// Creates a cluster led by n1, without automatic compaction. Each member has introduced itself, so it has a
    /// session.
    fn new() -> Self {
        Self::with_keeps_history(true)
    }

    /// Like `new`, but with automatic compaction unless `keeps_history` is true.
    fn with_keeps_history(keeps_history: bool) -> Self {
        let mut cluster = Self::without_introductions(keeps_history);
        for (id, node) in (10_000..).zip([N1, N3, N2]) {
            cluster.run(node, [client_call(id, Call::introduction(node, node.to_string()))]);
        }
        cluster
    }

    /// Creates a cluster led by n1, whose members haven't published their client URLs.
    fn without_introductions(keeps_history: bool) -> Self {
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        let new_member = |id| {
            (
                id,
                Member::new(
                    Replica::new(id, quorums, Default::default()).tuned(Tuning::NONE),
                    Options::default(),
                    keeps_history,
                ),
            )
        };
        let mut cluster =
            Self { members: [N1, N2, N3].map(new_member).into(), sent: Vec::new(), replies: BTreeMap::new() };

        cluster.run(N1, [Event::Request(Campaign)]);
        cluster
    }

    /// Passes `events` to `node`, and then lets each node in turn handle all its messages at once, until none are left.
    fn run(&mut self, node: NodeId, events: impl IntoIterator<Item = EventOf<Member>>) {
        let mut inboxes = BTreeMap::from([(node, Vec::from_iter(events))]);
        self.sent.clear();

        for node_id in [N1, N2, N3].into_iter().cycle().take(MAX_TURNS) {
            let Some(inbox) = inboxes.remove(&node_id) else { continue };
            let mut out = Effects::new();
            self.members.get_mut(&node_id).unwrap().step_all(inbox, &mut out);

            self.replies.extend(take(&mut out.outputs).into_iter().filter_map(Output::answer));
            for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
                let event = Event::Receive { from: node_id, message: message.clone() };
                for recipient in to.iter() {
                    inboxes.entry(recipient).or_default().push(event.clone());
                }
                self.sent.push(message);
            }
        }
        assert!(inboxes.is_empty());
    }

    /// Submits a large write with ID 1 to n2, and returns the two undelivered messages that carry its halves.
    fn intercept_halves(&mut self) -> Vec<EventOf<Member>> {
        let halves = self.intercept(client_call(1, put(MAX_VALUE_LEN)));
        assert_eq!(halves.len(), 2);
        halves
    }

    /// Passes an event to n2 and returns the messages that it sends, without delivering them.
    fn intercept(&mut self, event: EventOf<Member>) -> Vec<EventOf<Member>> {
        let mut out = Effects::new();
        self.members.get_mut(&N2).unwrap().step(event, &mut out);
        self.replies.extend(take(&mut out.outputs).into_iter().filter_map(Output::answer));
        out.sends.into_iter().map(|Outgoing { message, .. }| Event::Receive { from: N2, message }).collect()
    }

    /// Returns n1's store.
    fn store(&self) -> &Store {
        self.members[&N1].store()
    }

    /// Returns the revision in the response to the request with this ID.
    fn response_revision(&self, id: u64) -> Result<i64, Error> {
        decode::<Done>(&self.replies[&id]).map(|done| done.header.unwrap().revision)
    }

    fn count_sent(&self, predicate: impl Fn(&Message) -> bool) -> usize {
        self.sent.iter().filter(|message| predicate(message)).count()
    }
}

/// A client's call. Its token is the same as its request ID.
fn client_call(id: u64, call: Call) -> EventOf<Member> {
    Event::Request(paxos_kv::Request::client(id, Request::new(id, call).ask()))
}

/// A control message from the program that runs the member, such as a withdrawal. Its reply has the token 0.
fn control_message(request: Ask) -> EventOf<Member> {
    Event::Request(paxos_kv::Request::client(0, request))
}

/// Returns a put of `key` with a value of this length.
fn put(value_len: usize) -> Call {
    Call::Put(PutRequest { key: "key".into(), value: value(value_len).into(), ..PutRequest::default() })
}

/// Returns a value whose bytes vary, so that joining its halves in the wrong order would be noticed.
fn value(len: usize) -> Vec<u8> {
    (0..len).map(|index| (index % 251) as u8).collect()
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
/// How many turns the nodes get in total to handle the messages that follow from one call to [`Cluster::run`].
const MAX_TURNS: usize = 60;
/// The length of the longest value that fits in a [`put`].
const MAX_VALUE_LEN: usize = MAX_CALL - 9;
/// An encoded condition that is false and that grows when it is re-encoded. Its `result` is -1, written in five bytes
/// where a node would write ten.
const GROWING_CONDITION: &[u8] = b"\x0a\x09\x08\xff\xff\xff\xff\x0f\x1a\x01k";
const GRANT: Call = Call::Grant(LeaseGrantRequest { ttl: 100, id: 7 });
const RENEWAL: Call = Call::KeepAlive(Id { id: 7 });
const TICK_EVENT: EventOf<Member> = Event::Timeout(Timer::Own(TICK));
