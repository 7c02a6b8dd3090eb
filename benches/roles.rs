//! Measures the cost of a step in each role (acceptor, proposer and learner), first for single-decree Paxos and then
//! for Multi-Paxos.
//!
//! ```text
//! cargo bench --bench roles
//! cargo bench --bench roles -- 'of a log'
//! ```
//!
//! Each benchmark feeds a list of about 64 events to one role. In the output, `time` covers the whole list and `thrpt`
//! is the number of steps per second, so 100 Melem/s means 10 ns per step. **To add a benchmark**, build such a list
//! and pass it to `measure`.

use std::{hint::black_box, time::Duration};

use criterion::{BatchSize, Criterion, Throughput, criterion_group};
use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

/// The approximate number of events that each benchmark feeds to its role.
const EVENT_COUNT: u64 = 64;
/// The number of nodes in the largest possible cluster.
const MAX_NODES: u8 = NodeId::LIMIT - 1;
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
/// n1's first ballot.
const FIRST_BALLOT: Ballot = ballot(1);

mod single {
    use paxos_acceptor::single::Acceptor;
    use paxos_learner::single::Learner;
    use paxos_messages::single::{Effects, Message, Request};
    use paxos_proposer::single::Proposer;

    use super::*;

    /// Measures promises and votes. Each ballot is higher than the previous one, so the acceptor never refuses.
    pub(super) fn acceptor(criterion: &mut Criterion) {
        let prepare = |round| receive(N1, Message::Prepare { ballot: ballot(round) });
        let accept = |round| receive(N1, Message::Accept { ballot: ballot(round), value: round });

        let prepares_and_accepts = (1..=EVENT_COUNT / 2).flat_map(|round| [prepare(round), accept(round)]).collect();
        let out =
            measure(criterion, "acceptor", "prepare, accept, higher ballots", Acceptor::new(), prepares_and_accepts);
        assert_eq!(out.records.len() as u64, EVENT_COUNT);

        let accepts = (1..=EVENT_COUNT).map(accept).collect();
        let out = measure(criterion, "acceptor", "accept, higher ballots", Acceptor::new(), accepts);
        assert_eq!(out.records.len() as u64, EVENT_COUNT);
    }

    /// Measures counting promises. The election requires promises from all nodes, and the last one never arrives. Half
    /// of the promises report a vote.
    pub(super) fn proposer(criterion: &mut Criterion) {
        let quorums = Quorums::flexible(NodeSet::first(MAX_NODES), MAX_NODES, 1).expect("these quorums overlap");
        let mut proposer = Proposer::new(N1, quorums);
        proposer.step(Event::Request(Request::Propose(7)), &mut Effects::new());

        let promise = |node: u8| {
            let vote = Vote { ballot: Ballot { round: 0, node: NodeId(node) }, value: 7 };
            let accepted = if node.is_multiple_of(2) { Some(vote) } else { None };
            receive(NodeId(node), Message::Promise { ballot: FIRST_BALLOT, accepted })
        };

        let out = measure(criterion, "proposer", "a promise counted", proposer, (1..MAX_NODES).map(promise).collect());
        assert!(out.is_empty());
    }

    /// Measures counting votes. The decision requires votes from all nodes, and the last one never arrives.
    pub(super) fn learner(criterion: &mut Criterion) {
        let quorums = Quorums::flexible(NodeSet::first(MAX_NODES), 1, MAX_NODES).expect("these quorums overlap");
        let vote = |node| receive(NodeId(node), Message::Accepted { ballot: FIRST_BALLOT, value: 7 });
        let votes = (1..MAX_NODES).map(vote).collect();

        let out = measure(criterion, "learner", "a vote counted", Learner::new(N1, quorums), votes);
        assert!(out.is_empty());
    }
}

mod multi {
    use paxos_acceptor::multi::Acceptor;
    use paxos_learner::multi::Learner;
    use paxos_messages::multi::{Effects, Entry, Event, Message, Request, Until};
    use paxos_proposer::multi::Proposer;

    use super::*;

    /// Measures voting in one slot after another.
    pub(super) fn acceptor(criterion: &mut Criterion) {
        let proposals = (0..EVENT_COUNT).map(accept).collect();
        let out = measure(criterion, "acceptor of a log", "a vote in the next slot", Acceptor::new(), proposals);
        assert_eq!(out.records.len() as u64, EVENT_COUNT);
    }

    /// Measures proposing commands. The proposer is elected once for all slots, before the measurement starts.
    pub(super) fn proposer(criterion: &mut Criterion) {
        let mut proposer = Proposer::new(N1, majority_of_three(), EVENT_COUNT);

        let promise = Message::Promise {
            ballot: FIRST_BALLOT,
            from: Slot(0),
            until: Until::End,
            chosen: Slot(0),
            accepted: None,
        };

        let election = [Event::Request(Request::Campaign), receive(N1, promise.clone()), receive(N2, promise)];
        proposer.step_all(election, &mut Effects::new());

        let commands = (0..EVENT_COUNT).map(|command| Event::Request(Request::Propose(command))).collect();
        let out = measure(criterion, "proposer of a log", "a command proposed", proposer, commands);
        assert_eq!(out.sends.len() as u64, EVENT_COUNT);
    }

    /// Measures learning commands. A follower takes one step per command, because the next proposal confirms the
    /// previous one. The leader takes three.
    pub(super) fn learner(criterion: &mut Criterion) {
        let retained_slots = 0;
        let learner = Learner::new(majority_of_three(), retained_slots).with_loss_detection(true); // as on a real node

        let proposals = (0..EVENT_COUNT).map(accept).collect();
        let out = measure(criterion, "learner of a log", "a follower: proposal", learner.clone(), proposals);
        assert_eq!(out.outputs.len() as u64, EVENT_COUNT - 1);

        let vote = |from, slot| receive(from, Message::Accepted { ballot: FIRST_BALLOT, slot: Slot(slot) });
        let events = (0..EVENT_COUNT / 3).flat_map(|slot| [accept(slot), vote(N1, slot), vote(N2, slot)]).collect();
        let out = measure(criterion, "learner of a log", "the leader: proposal, two votes", learner, events);
        assert_eq!(out.outputs.len() as u64, EVENT_COUNT / 3);
    }

    /// Returns n1's proposal for `slot`, sent when all earlier slots are chosen.
    fn accept(slot: u64) -> Event<u64> {
        let slot = Slot(slot);
        receive(N1, Message::Accept { ballot: FIRST_BALLOT, slot, value: Entry::Command(7), chosen: slot })
    }

    fn majority_of_three() -> Quorums {
        Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities")
    }
}

/// Measures how long a copy of `role` takes to handle `events`. Returns the effects, so that the caller can check that
/// the role did the expected work.
fn measure<P: Process + Clone>(
    criterion: &mut Criterion,
    group_name: &str,
    name: &str,
    mut role: P,
    mut events: Vec<EventOf<P>>,
) -> EffectsOf<P> {
    let mut out = EffectsOf::<P>::new();

    let mut group = criterion.benchmark_group(group_name);
    group.throughput(Throughput::Elements(events.len() as u64));
    group.bench_function(name, |bencher| {
        let set_up = || (role.clone(), events.clone());
        let routine = |(role, events): &mut (P, Vec<_>)| handle_events(role, events, &mut out);
        bencher.iter_batched_ref(set_up, routine, BatchSize::NumIterations(16));
    });
    group.finish();

    // Run once more outside the measurement, because criterion may have skipped this benchmark.
    handle_events(&mut role, &mut events, &mut out);
    out
}

/// Feeds `events` to `role` and collects all the effects in one buffer, as a driver does under load.
fn handle_events<P: Process>(role: &mut P, events: &mut Vec<EventOf<P>>, out: &mut EffectsOf<P>) {
    out.clear();
    for event in events.drain(..) {
        role.step(event, out);
    }
    black_box(out);
}

const fn receive<M, T, R>(from: NodeId, message: M) -> Event<M, T, R> {
    Event::Receive { from, message }
}

/// Returns n1's ballot for `round`.
const fn ballot(round: u64) -> Ballot {
    Ballot { round, node: N1 }
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2))
        .sample_size(50)
        .nresamples(10_000);
    targets = single::acceptor, single::proposer, single::learner, multi::acceptor, multi::proposer, multi::learner
}

pub(crate) fn main() {
    benches();
    Criterion::default().configure_from_args().final_summary();
}
