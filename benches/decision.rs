//! Compares the processor time of all protocols. Criterion writes its report to `target/criterion/report/index.html`.
//!
//! ```text
//! cargo bench -p benches --bench decision
//! ```
//!
//! - `decision`: new nodes choose their first value. A protocol with a leader must elect it first.
//! - `command`: a running key-value store executes a write, alone or as one of 64 that arrive together.
//!
//! One thread runs all nodes, without a network, a disk or timers. So a time is the sum of the steps of all nodes, and not
//! a latency. Work that waits for a timer is missing: a thrifty leader never informs the nodes that it did not ask.

use std::{
    hint::black_box,
    time::{Duration, Instant},
};

use criterion::{BatchSize, Bencher, Criterion, Throughput, criterion_group, criterion_main};
use paxos::{
    cas, epaxos,
    messages::{multi, single},
    process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process},
    quorums::Quorums,
};
use paxos_catalogue::{Decision, Graph, Log, Make, Options, Protocol, Registered, StoreNode, Visitor, enter};
use paxos_kv::{Ask, Command, Operation, Outcome, Output, Reply, Request};

fn protocols(criterion: &mut Criterion) {
    for nodes in [3, 5] {
        compare(criterion, &format!("decision, {nodes} nodes"), nodes, None);
        compare(criterion, &format!("command, {nodes} nodes"), nodes, Some(1));
        compare(criterion, &format!("command, {nodes} nodes, {CLIENTS} together"), nodes, Some(CLIENTS));
    }
}

/// Measures all protocols in one group: their stores if commands arrive `together`, and otherwise a decision.
fn compare(criterion: &mut Criterion, title: &str, nodes: u8, together: Option<usize>) {
    let mut group = criterion.benchmark_group(title);
    group.throughput(Throughput::Elements(1));
    let members = NodeSet::first(nodes);
    let usual = Protocol::ALL.map(|protocol| (protocol.name(), protocol, protocol.quorums().of(members), false));
    let variants = [
        ("thrifty", Protocol::Multi, Quorums::majority(members), true),
        ("flexible", Protocol::Multi, Quorums::flexible(members, nodes - 1, 2), true),
    ];
    for (name, protocol, quorums, thrifty) in usual.into_iter().chain(variants) {
        let (quorums, options) = (quorums.expect("valid quorums"), Options { thrifty, ..Options::default() });
        let entry = if together.is_some() { protocol.world() } else { protocol.name() };
        group.bench_function(name, |bencher| {
            let measurement = Measurement { bencher, quorums, together: together.unwrap_or(1) };
            enter(entry, &options, measurement).expect("the catalogue has this protocol");
        });
    }
    group.finish();
}

struct Measurement<'a, 'b> {
    bencher: &'a mut Bencher<'b>,
    quorums: Quorums,
    together: usize,
}

impl Visitor<String> for Measurement<'_, '_> {
    type Output = ();

    fn decision<P: Decision<String>>(self, make: impl Make<P>) {
        let requests = [single::Request::Propose(VALUE.into())];
        self.decide(make, &requests, |output| matches!(output, single::Output::Learned(value) if value == VALUE));
    }

    fn log<P: Log<String>>(self, make: impl Make<P>) {
        use multi::{Entry::Command, Output::Chosen};
        let requests = [multi::Request::Campaign, multi::Request::Propose(VALUE.into())];
        self.decide(make, &requests, |output| matches!(output, Chosen { value: Command(value), .. } if value == VALUE));
    }

    fn registers<P: Registered>(self, make: impl Make<P>) {
        let requests = [cas::Request::Change('k', cas::Edit::Put(VALUE.into()))];
        self.decide(make, &requests, |output| matches!(output, cas::Output::Changed { .. }));
    }

    fn graph<P: Graph>(self, make: impl Make<P>) {
        let requests = [epaxos::Request::Propose(epaxos::Note::Append('k', VALUE.into()))];
        self.decide(make, &requests, |output| matches!(output, epaxos::Output::Executed { .. }));
    }

    fn store<P: StoreNode>(self, make: impl Make<P>) {
        // Each cluster gets the same number of writes, so that the length of its log does not depend on its speed.
        self.bencher.iter_custom(|writes| {
            let clusters = writes.div_ceil(ROUNDS * CLIENTS as u64);
            let time: Duration = (0..clusters).map(|_| write(Cluster::new(make, self.quorums), self.together)).sum();
            time.mul_f64(writes as f64 / (clusters * ROUNDS * CLIENTS as u64) as f64)
        });
    }
}

impl Measurement<'_, '_> {
    fn decide<P: Process>(self, make: impl Make<P>, requests: &[P::Request], is_decision: fn(&P::Output) -> bool) {
        let decide = |cluster: &mut Cluster<P>| {
            for request in requests {
                cluster.run([request.clone()]);
            }
            assert!(cluster.outputs.iter().any(is_decision), "the proposer has learned its value");
        };
        self.bencher.iter_batched_ref(|| Cluster::new(make, self.quorums), decide, BatchSize::NumIterations(16));
    }
}

/// The time in which each client writes its own key `ROUNDS` times. The election, the sessions and the first write of a key
/// are not measured.
fn write<P: StoreNode>(mut cluster: Cluster<P>, together: usize) -> Duration {
    let request = |token, command| Request::Client { token, ask: Ask::Execute(command) };
    let outcome = |output| if let Output::Answer { reply: Reply::Done(it), .. } = output { Some(it) } else { None };
    cluster.run([Request::Campaign]);
    cluster.run((0..CLIENTS as u64).map(|nonce| request(nonce, Command::Open { nonce })));
    let session = |output| if let Outcome::Opened(session) = outcome(output)? { Some(session) } else { None };
    let sessions: Vec<_> = cluster.outputs.drain(..).filter_map(session).collect();
    let mut round = |sequence| {
        let put = |(client, &session): (u64, _)| {
            let operation = Operation::Put { key: client.to_be_bytes()[..].into(), value: VALUE.as_bytes().into() };
            request(client, Command::Do { session, sequence, acknowledged: sequence, operation })
        };
        let requests: Vec<_> = (0..).zip(&sessions).map(put).collect();
        let (mut requests, start) = (requests.into_iter(), Instant::now());
        (0..CLIENTS / together).for_each(|_| cluster.run(requests.by_ref().take(together)));
        let time = start.elapsed();
        let written = cluster.outputs.drain(..).filter_map(outcome).filter(|it| matches!(it, Outcome::Wrote(_)));
        assert_eq!(written.count(), CLIENTS, "each write is acknowledged");
        time
    };
    round(0);
    (1..=ROUNDS).map(round).sum()
}

/// A minimal driver. Like a real node, each node handles all events that wait for it together.
struct Cluster<P: Process> {
    nodes: Vec<P>,
    inboxes: Vec<Vec<EventOf<P>>>,
    out: EffectsOf<P>,
    /// The outputs of node 1.
    outputs: Vec<P::Output>,
}

impl<P: Process> Cluster<P> {
    fn new(make: impl Make<P>, quorums: Quorums) -> Self {
        let (nodes, inboxes) = quorums.members().iter().map(|id| (make(id, quorums), vec![Event::Start])).unzip();
        let mut cluster = Self { nodes, inboxes, out: EffectsOf::<P>::new(), outputs: Vec::new() };
        cluster.run([]);
        cluster
    }

    /// Gives the requests to node 1, and delivers all messages until none is left.
    fn run(&mut self, requests: impl IntoIterator<Item = P::Request>) {
        let Self { nodes, inboxes, out, outputs } = self;
        inboxes[0].extend(requests.into_iter().map(Event::Request));
        let mut next = 0;
        for _ in 0..MOST_TURNS {
            let Some(node) = (next..nodes.len()).chain(0..next).find(|node| !inboxes[*node].is_empty()) else { return };
            nodes[node].step_all(inboxes[node].drain(..), out);
            next = node + 1;
            let from = NodeId(next as u8);
            for sent in out.sends.drain(..).chain(out.sends_after_sync.drain(..)) {
                let arrival = || Event::Receive { from, message: sent.message.clone() };
                sent.to.iter().for_each(|to| inboxes[usize::from(to.0) - 1].push(arrival()));
            }
            if node == 0 {
                outputs.append(&mut out.outputs);
            }
            black_box(&mut *out).clear();
        }
        panic!("the nodes do not stop sending");
    }
}

const VALUE: &str = "sixteen letters.";
const CLIENTS: usize = 64;
const ROUNDS: u64 = 16;
const MOST_TURNS: usize = 10_000;

criterion_group! {
    name = benches;
    config = Criterion::default()
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2))
        .sample_size(30);
    targets = protocols
}
criterion_main!(benches);
