//! Tests how a single node shares its time between watches and expensive calls, and the limits that it enforces. The
//! tests count steps and bytes instead of measuring time.
//!
//! A node does a limited amount of expensive work in each *round*, and then waits for a *cooldown* timer. Replies that
//! arrive after the same number of cooldowns therefore belong to the same round.

use std::{collections::BTreeMap, mem::take, time::Duration};

use paxos_coordination::{
    Bytes, Call, Error, Events, Member, Request, Stream, TICK,
    api::{
        Compare, DeleteRangeRequest, Done, Empty, KeyValue, Operation, PutRequest, RangeRequest, TxnRequest, Watch,
        WatchCreateRequest, WatchRequest, WatchResponse, contains,
    },
    decode,
};
use paxos_kv::{Options, Output, Reply, Timer};
use paxos_multi::{Replica, Tunable as _, Tuning};
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Process as _, TimerOp};
use paxos_quorums::Quorums;

/// A cluster with one member.
struct Node {
    member: Member,
    next_id: u64,
    /// The replies that haven't been collected yet, by request ID.
    replies: BTreeMap<u64, TimedReply>,
    /// How many times the cooldown timer has fired.
    cooldowns: usize,
}

/// A reply, and when it arrived.
struct TimedReply {
    /// The number of cooldowns before the reply.
    round: usize,
    reply: Reply,
}

impl Node {
    /// Creates a leader with `count` keys, named `k/00000` and so on.
    fn with_keys(count: usize) -> Self {
        let quorums = Quorums::majority(NodeSet::first(1)).unwrap();
        let replica = Replica::new(NodeId(1), quorums, paxos_multi::Options::default()).tuned(Tuning::NONE);
        let member = Member::new(replica, Options::default(), true).reporting_every(3 * TICK);
        let mut node = Self { member, next_id: 0, replies: BTreeMap::new(), cooldowns: 0 };

        node.run(vec![Event::Request(paxos_kv::Request::Campaign)]);
        node.put_keys(count);
        node
    }

    /// Puts `count` keys in a shuffled order, 100 per revision.
    fn put_keys(&mut self, count: usize) {
        // 677 shares no factor with any `count` in these tests, so every key is put once.
        let puts = |first| (first..first + 100).map(move |n| Operation::Put(put(&format!("k/{:05}", n * 677 % count))));
        self.call((0..count).step_by(100).map(|first| Call::Txn(txn(puts(first)))));
    }

    /// Handles `events` and everything that follows from them. The cooldown timer fires whenever there are no messages.
    fn run(&mut self, mut events: Vec<EventOf<Member>>) {
        let cooldown_timer = Timer::Own(Duration::from_millis(1));
        let mut is_cooling_down = false;

        for _ in 0..10_000 {
            let mut out = Effects::new();
            self.member.step_all(take(&mut events), &mut out);
            let sent =
                out.sends.into_iter().chain(out.sends_after_sync).filter(|outgoing| outgoing.to.contains(NodeId(1)));
            events.extend(sent.map(|outgoing| Event::Receive { from: NodeId(1), message: outgoing.message }));
            for output in out.outputs {
                if let Output::Answer { token, reply } = output {
                    self.replies.insert(token, TimedReply { round: self.cooldowns, reply });
                }
            }

            is_cooling_down |= out.timers.contains(&TimerOp::Set(cooldown_timer));
            if events.is_empty() {
                if !take(&mut is_cooling_down) {
                    return;
                }
                self.cooldowns += 1;
                events.push(Event::Timeout(cooldown_timer));
            }
        }
        panic!("the node has too much to do");
    }

    /// Submits `calls` in one step, and returns all replies in the order of their calls.
    fn call(&mut self, calls: impl IntoIterator<Item = Call>) -> Vec<TimedReply> {
        let events = calls.into_iter().map(|call| {
            self.next_id += 1;
            Event::Request(paxos_kv::Request::client(self.next_id, Request::new(self.next_id, call).ask()))
        });
        let events = events.collect();
        self.run(events);
        take(&mut self.replies).into_values().collect()
    }

    /// Polls stream 0 until it has no more responses, and leaves no poll pending. Creation responses are skipped.
    fn drain_responses(&mut self) -> Vec<WatchResponse> {
        let mut all_responses = Vec::new();
        for _ in 0..1_000 {
            let invalid_watch = WatchCreateRequest { key: "b".into(), range_end: "a".into(), ..Default::default() };
            let Some(TimedReply { reply, .. }) = self.call([poll(0)]).pop() else {
                // The stream is drained. Rejecting an invalid watch gives the pending poll a response.
                self.call([watch_request(0, Watch::Create(invalid_watch))]);
                return all_responses;
            };
            all_responses
                .extend(decode::<Events>(&reply).unwrap().responses.into_iter().filter(|response| !response.created));
        }
        panic!("the stream has too many responses");
    }
}

fn put(key: &str) -> PutRequest {
    PutRequest { key: key.to_owned().into(), ..Default::default() }
}

fn delete(key: &'static str, end: &'static str) -> DeleteRangeRequest {
    DeleteRangeRequest { key: key.into(), range_end: end.into(), prev_kv: false }
}

fn txn(operations: impl IntoIterator<Item = Operation>) -> TxnRequest {
    TxnRequest { success: operations.into_iter().map(Into::into).collect(), ..Default::default() }
}

fn watch_request(stream: u64, request: Watch) -> Call {
    Call::Watch(Stream { stream, request: Some(WatchRequest { request: Some(request) }) })
}

/// Returns the call that creates a watch on a range, with fragments and progress notifications enabled.
fn create_watch(stream: u64, (key, end): (&str, &str), start_revision: i64) -> Call {
    let key = key.to_owned().into();
    let range_end = end.to_owned().into();
    let options = WatchCreateRequest { fragment: true, progress_notify: true, ..Default::default() };
    watch_request(stream, Watch::Create(WatchCreateRequest { key, range_end, start_revision, ..options }))
}

const fn poll(stream: u64) -> Call {
    Call::Poll(Stream { stream, request: None })
}

#[test]
fn watches_on_all_kinds_of_range_get_their_events_in_order() {
    let ranges = [
        ("k/00007", ""),
        ("k/01", "k/02"),
        ("k/00095", "k/001"),
        ("k/00990", "k/02001"),
        ("k/09990", "\0"),
        ("a", "z"),
    ];
    let mut node = Node::with_keys(10_000);
    node.call(ranges.map(|range| create_watch(0, range, 2)));

    let mut responses = node.drain_responses();
    for call in [Call::Put(put("k/00007")), Call::Delete(delete("k/00090", "k/01500")), Call::Delete(delete("a", "z"))]
    {
        node.call([call]);
        responses.extend(node.drain_responses());
    }
    node.put_keys(10_000);
    responses.extend(node.drain_responses());

    for (id, (start, end)) in (0..).zip(ranges) {
        let events = responses.iter().filter(|response| response.watch_id == id).flat_map(|response| &response.events);
        let is_in_range = |kv: &&KeyValue| contains(start.as_bytes(), end.as_bytes(), &kv.key);
        assert!(events.flat_map(|event| &event.kv).eq(node.member.store().changes(2).filter(is_in_range)), "{start}");
    }

    assert!(responses.iter().any(|response| response.fragment));
    // The fragments of one watch must be consecutive.
    assert!(responses.windows(2).all(|pair| !pair[0].fragment || pair[0].watch_id == pair[1].watch_id));
}

#[test]
fn resuming_watches_on_few_keys_does_not_scan_the_history() {
    let mut node = Node::with_keys(20_000);
    let ranges = [("quiet", ""), ("q/", "q0"), ("k/00007", ""), ("k/0001", "k/0002")].into_iter().cycle();

    node.call((0..2_000).zip(ranges).flat_map(|(stream, range)| [create_watch(stream, range, 2), poll(stream)]));

    let counts = node.member.watch_counts();
    // Every four watches have 11 events between them, and none is left behind.
    assert_eq!((counts.streams, counts.watches, counts.behind, counts.events), (2_000, 2_000, 0, 5_500));
    assert!(node.cooldowns < 20, "{}", node.cooldowns);
}

#[test]
fn expensive_calls_take_turns_and_cheap_ones_overtake_them() {
    let range = RangeRequest { key: Bytes::from("a"), range_end: Bytes::from("z"), ..Default::default() };
    let read = Operation::Range(range.clone());
    let mut node = Node::with_keys(5_000);

    // Twelve expensive calls are spread over several rounds, while the two cheap ones after them don't wait.
    for call in [Call::Range(range), Call::Txn(txn([read.clone()])), Call::Txn(txn([read, Operation::Put(put("b"))]))] {
        let get = Call::Range(RangeRequest { key: "b".into(), ..Default::default() });
        node.cooldowns = 0;
        let replies = node.call(vec![call; 12].into_iter().chain([Call::Put(put("b")), get]));
        assert!(replies.iter().all(|TimedReply { reply, .. }| decode::<Done>(reply).is_ok()));
        assert!(replies[..12].chunk_by(|left, right| left.round == right.round).all(|round| round.len() <= 4));
        assert_eq!((replies[12].round, replies[13].round), (0, 0));
    }

    // Watches with many events take turns as well.
    node.call((0..200).map(|stream| create_watch(stream, ("a", "z"), 2)));
    let replies = node.call((0..200).map(poll));
    // Each stream's first response only confirms that its watch was created.
    let event_count =
        |TimedReply { reply, .. }: &TimedReply| decode::<Events>(reply).unwrap().responses[1].events.len();
    assert_eq!(replies.len(), 200);
    assert!(
        replies.chunk_by(|left, right| left.round == right.round).all(|round| round
            .iter()
            .map(event_count)
            .sum::<usize>()
            < 8_000)
    );
}

#[test]
fn calls_that_exceed_the_limits_are_rejected() {
    let mut node = Node::with_keys(3_000);

    // Each condition visits all 3,000 keys, and a call may visit at most 300,000.
    let mut error_of = |txn| decode::<Done>(&node.call([Call::Txn(txn)])[0].reply).err();
    let condition = Compare { key: "k".into(), range_end: "l".into(), ..Default::default() };
    for operations in [vec![], vec![Operation::Put(put("b"))]] {
        let with_conditions = |count| TxnRequest { compare: vec![condition.clone(); count], ..txn(operations.clone()) };
        assert_eq!([99, 101].map(with_conditions).map(&mut error_of), [None, Some(Error::TooLarge)]);
    }

    // One connection may use seven eighths of the 32 MiB for watches, which is 29 of these keys.
    let long_key = "x".repeat(1_000_000);
    node.call((0..34).map(|_| create_watch(0, (&long_key, ""), 0)));
    let Events { responses } = decode(&node.call([poll(0)])[0].reply).unwrap();
    assert_eq!(responses.iter().position(|response| response.cancel_reason.ends_with("too many requests")), Some(29));
}

#[test]
fn only_the_two_branches_of_a_transaction_may_write_the_same_key() {
    let mut node = Node::with_keys(0);
    for (key, is_rejected) in [("a", false), ("b", true), ("c", true), ("d", true), ("e", false), ("f", true)] {
        // The nested transaction puts `c` and `f` in one branch. In the other, it deletes `b` to `d` and puts `f`.
        let failure = vec![Operation::Delete(delete("b", "e")).into(), Operation::Put(put("f")).into()];
        let nested = TxnRequest { failure, ..txn(["c", "f"].map(put).map(Operation::Put)) };

        let replies = node.call([Call::Txn(txn([Operation::Txn(nested), Operation::Put(put(key))]))]);
        assert_eq!(decode::<Done>(&replies[0].reply).err(), is_rejected.then_some(Error::DuplicateKey), "{key}");
    }
}

#[test]
fn progress_is_reported_after_all_events() {
    let mut node = Node::with_keys(10_000);
    let request_progress = || watch_request(0, Watch::Progress(Empty {}));
    node.call([request_progress()]);
    assert_eq!(node.drain_responses(), [], "the stream has no watch");

    node.call([create_watch(0, ("a", "z"), 2), create_watch(0, ("quiet", ""), 2), request_progress()]);
    let mut responses = node.drain_responses();
    // The last response is the progress notification. Its watch ID of -1 means that it covers the whole stream.
    assert_eq!(responses.pop().map(|response| (response.watch_id, response.header.unwrap().revision)), Some((-1, 101)));
    assert!(responses.len() > 1 && responses.iter().all(|response| !response.events.is_empty()));

    // The progress interval is three ticks. A watch that has sent events skips one periodic notification, and a watch
    // that starts in the future gets none.
    node.call([create_watch(0, ("future", ""), 200), request_progress()]);
    for expected_ids in [&[][..], &[], &[1], &[], &[], &[0, 1]] {
        node.run(vec![Event::Timeout(Timer::Own(TICK))]);
        assert_eq!(node.drain_responses().iter().map(|response| response.watch_id).collect::<Vec<_>>(), expected_ids);
    }
}
