//! Watches and long calls at a single node. The tests count steps and bytes instead of time.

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
use paxos_multi::Replica;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Process as _, TimerOp};
use paxos_quorums::Quorums;

struct Node {
    member: Member,
    next_id: u64,
    /// The replies by their tokens, each with the number of rests before it.
    replies: BTreeMap<u64, (usize, Reply)>,
    rests: usize,
}

impl Node {
    /// A leader with the keys `k/00000` and so on. Each revision has 100 of them, which are not in order.
    fn with_keys(count: usize) -> Self {
        let quorums = Quorums::majority(NodeSet::first(1)).unwrap();
        let replica = Replica::new(NodeId(1), quorums, paxos_multi::Options::default());
        let member = Member::new(replica, Options::default(), true).reporting_every(3 * TICK);
        let mut node = Self { member, next_id: 0, replies: BTreeMap::new(), rests: 0 };
        node.run(vec![Event::Request(paxos_kv::Request::Campaign)]);
        node.write(count);
        node
    }

    fn write(&mut self, count: usize) {
        let puts = |first| (first..first + 100).map(move |n| Operation::Put(put(&format!("k/{:05}", n * 677 % count))));
        self.call((0..count).step_by(100).map(|first| Call::Txn(txn(puts(first)))));
    }

    /// Runs until nothing is left to do. A rest ends when there are no messages.
    fn run(&mut self, mut events: Vec<EventOf<Member>>) {
        let (rest, mut is_resting) = (Timer::Own(Duration::from_millis(1)), false);
        for _ in 0..10_000 {
            let mut out = Effects::new();
            self.member.step_all(take(&mut events), &mut out);
            let sent = out.sends.into_iter().chain(out.sends_after_sync).filter(|it| it.to.contains(NodeId(1)));
            events.extend(sent.map(|it| Event::Receive { from: NodeId(1), message: it.message }));
            for output in out.outputs {
                if let Output::Answer { token, reply } = output {
                    self.replies.insert(token, (self.rests, reply));
                }
            }
            is_resting |= out.timers.contains(&TimerOp::Set(rest));
            if events.is_empty() {
                if !take(&mut is_resting) {
                    return;
                }
                self.rests += 1;
                events.push(Event::Timeout(rest));
            }
        }
        panic!("the node has too much to do");
    }

    /// Makes these calls together, and returns all replies in the order of their calls.
    fn call(&mut self, calls: impl IntoIterator<Item = Call>) -> Vec<(usize, Reply)> {
        let events = calls.into_iter().map(|call| {
            self.next_id += 1;
            Event::Request(paxos_kv::Request::client(self.next_id, Request::new(self.next_id, call).ask()))
        });
        let events = events.collect();
        self.run(events);
        take(&mut self.replies).into_values().collect()
    }

    /// Reads stream 0 until it has no more responses, and leaves no request waiting.
    fn responses(&mut self) -> Vec<WatchResponse> {
        let mut all = Vec::new();
        for _ in 0..1_000 {
            let fence = WatchCreateRequest { key: "b".into(), range_end: "a".into(), ..Default::default() };
            let Some((_, reply)) = self.call([poll(0)]).pop() else {
                self.call([request(0, Watch::Create(fence))]); // its refusal answers the request
                return all;
            };
            all.extend(decode::<Events>(&reply).unwrap().responses.into_iter().filter(|it| !it.created));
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

fn request(stream: u64, request: Watch) -> Call {
    Call::Watch(Stream { stream, request: Some(WatchRequest { request: Some(request) }) })
}

fn watch(stream: u64, (key, end): (&str, &str), start_revision: i64) -> Call {
    let (key, range_end) = (key.to_owned().into(), end.to_owned().into());
    let options = WatchCreateRequest { fragment: true, progress_notify: true, ..Default::default() };
    request(stream, Watch::Create(WatchCreateRequest { key, range_end, start_revision, ..options }))
}

const fn poll(stream: u64) -> Call {
    Call::Poll(Stream { stream, request: None })
}

#[test]
fn each_kind_of_range_gets_its_changes_in_order() {
    let ranges = [
        ("k/00007", ""),
        ("k/01", "k/02"),
        ("k/00095", "k/001"),
        ("k/00990", "k/02001"),
        ("k/09990", "\0"),
        ("a", "z"),
    ];
    let mut node = Node::with_keys(10_000);
    node.call(ranges.map(|range| watch(0, range, 2)));
    let mut responses = node.responses();
    for call in [Call::Put(put("k/00007")), Call::Delete(delete("k/00090", "k/01500")), Call::Delete(delete("a", "z"))]
    {
        node.call([call]);
        responses.extend(node.responses());
    }
    node.write(10_000);
    responses.extend(node.responses());
    for (id, (start, end)) in (0..).zip(ranges) {
        let events = responses.iter().filter(|it| it.watch_id == id).flat_map(|it| &it.events);
        let is_within = |kv: &&KeyValue| contains(start.as_bytes(), end.as_bytes(), &kv.key);
        assert!(events.flat_map(|it| &it.kv).eq(node.member.store().changes(2).filter(is_within)), "{start}");
    }
    assert!(responses.iter().any(|it| it.fragment));
    assert!(responses.windows(2).all(|pair| !pair[0].fragment || pair[0].watch_id == pair[1].watch_id));
}

#[test]
fn resumed_watches_of_few_keys_do_not_read_the_history() {
    let mut node = Node::with_keys(20_000);
    let ranges = [("quiet", ""), ("q/", "q0"), ("k/00007", ""), ("k/0001", "k/0002")].into_iter().cycle();
    node.call((0..2_000).zip(ranges).flat_map(|(stream, range)| [watch(stream, range, 2), poll(stream)]));
    let counts = node.member.watch_counts();
    assert_eq!((counts.streams, counts.watches, counts.behind, counts.events), (2_000, 2_000, 0, 5_500));
    assert!(node.rests < 20, "{}", node.rests);
}

#[test]
fn long_calls_take_turns_and_short_ones_pass_them() {
    let (key, range_end) = (Bytes::from("a"), Bytes::from("z"));
    let range = RangeRequest { key, range_end, ..Default::default() };
    let read = Operation::Range(range.clone());
    let mut node = Node::with_keys(5_000);
    for call in [Call::Range(range), Call::Txn(txn([read.clone()])), Call::Txn(txn([read, Operation::Put(put("b"))]))] {
        let get = Call::Range(RangeRequest { key: "b".into(), ..Default::default() });
        node.rests = 0;
        let replies = node.call(vec![call; 12].into_iter().chain([Call::Put(put("b")), get]));
        assert!(replies.iter().all(|(_, reply)| decode::<Done>(reply).is_ok()));
        assert!(replies[..12].chunk_by(|one, other| one.0 == other.0).all(|round| round.len() <= 4));
        assert_eq!((replies[12].0, replies[13].0), (0, 0));
    }
    node.call((0..200).map(|stream| watch(stream, ("a", "z"), 2)));
    let replies = node.call((0..200).map(poll));
    let events = |(_, reply): &(usize, Reply)| decode::<Events>(reply).unwrap().responses[1].events.len();
    assert_eq!(replies.len(), 200);
    assert!(
        replies.chunk_by(|one, other| one.0 == other.0).all(|round| round.iter().map(events).sum::<usize>() < 8_000)
    );
}

#[test]
fn calls_above_the_limits_are_refused() {
    let mut node = Node::with_keys(3_000);
    let mut outcome = |txn| decode::<Done>(&node.call([Call::Txn(txn)])[0].1).err();
    let condition = Compare { key: "k".into(), range_end: "l".into(), ..Default::default() };
    for operations in [vec![], vec![Operation::Put(put("b"))]] {
        let with = |count| TxnRequest { compare: vec![condition.clone(); count], ..txn(operations.clone()) };
        assert_eq!([99, 101].map(with).map(&mut outcome), [None, Some(Error::TooLarge)]);
    }
    // One connection gets seven eighths of 32 MiB.
    let long = "x".repeat(1_000_000);
    node.call((0..34).map(|_| watch(0, (&long, ""), 0)));
    let Events { responses } = decode(&node.call([poll(0)])[0].1).unwrap();
    assert_eq!(responses.iter().position(|it| it.cancel_reason.ends_with("too many requests")), Some(29));
}

#[test]
fn only_the_two_branches_of_a_transaction_may_write_the_same_key() {
    let mut node = Node::with_keys(0);
    for (key, is_refused) in [("a", false), ("b", true), ("c", true), ("d", true), ("e", false), ("f", true)] {
        let failure = vec![Operation::Delete(delete("b", "e")).into(), Operation::Put(put("f")).into()];
        let inner = TxnRequest { failure, ..txn(["c", "f"].map(put).map(Operation::Put)) };
        let replies = node.call([Call::Txn(txn([Operation::Txn(inner), Operation::Put(put(key))]))]);
        assert_eq!(decode::<Done>(&replies[0].1).err(), is_refused.then_some(Error::DuplicateKey), "{key}");
    }
}

#[test]
fn progress_is_reported_after_all_events() {
    let (mut node, progress) = (Node::with_keys(10_000), || request(0, Watch::Progress(Empty {})));
    node.call([progress()]);
    assert_eq!(node.responses(), [], "the stream has no watch");

    node.call([watch(0, ("a", "z"), 2), watch(0, ("quiet", ""), 2), progress()]);
    let mut responses = node.responses();
    assert_eq!(responses.pop().map(|it| (it.watch_id, it.header.unwrap().revision)), Some((-1, 101)));
    assert!(1 < responses.len() && responses.iter().all(|it| !it.events.is_empty()));

    // A watch with events leaves out one regular report, and one that begins in the future gets none.
    node.call([watch(0, ("future", ""), 200), progress()]);
    for ids in [&[][..], &[], &[1], &[], &[], &[0, 1]] {
        node.run(vec![Event::Timeout(Timer::Own(TICK))]);
        assert_eq!(node.responses().iter().map(|it| it.watch_id).collect::<Vec<_>>(), ids);
    }
}
