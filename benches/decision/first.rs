//! Measures the first decision in a freshly started cluster, until every node has learned it.

use std::time::Duration;

use criterion::BatchSize;
use paxos_cas::Edit;
use paxos_epaxos::Note;
use paxos_messages::{multi, single};
use paxos_process::{NodeId, Process};
use paxos_quorums::Quorums;

use crate::cluster::{Cluster, MAX_HEARTBEATS, Timers};
use crate::{Group, VALUE, sampling::Clock};

/// Describes how to request a decision from a family of protocols, and how to recognise the decision in their outputs.
#[derive(Clone)]
pub(crate) struct Task<Request, Output> {
    requests: Vec<Request>,
    is_decision: fn(&Output) -> bool,
    /// Whether every node learns the decision. Otherwise, only the proposer does.
    has_learners: bool,
}

impl<Request, Output> Task<Request, Output> {
    /// Whether the decision appears in the outputs of every node that should learn it.
    fn is_done(&self, outputs: &[Vec<Output>]) -> bool {
        let learner_outputs = if self.has_learners { outputs } else { &outputs[..1] };
        learner_outputs.iter().all(|node_outputs| node_outputs.iter().any(self.is_decision))
    }
}

/// Adds a benchmark called `name` to `group`, which times `task` on a fresh cluster of nodes created by `new_node`.
/// Starting the nodes isn't timed.
pub(crate) fn decide<P: Process<Timer: Timers> + 'static>(
    group: &mut Group<'_>,
    name: &str,
    quorums: Quorums,
    new_node: fn(NodeId, Quorums) -> P,
    task: Task<P::Request, P::Output>,
) {
    let set_up = move || Cluster::new(quorums, new_node);

    let reach_decision = move |cluster: &mut Cluster<P>| {
        for request in &task.requests {
            cluster.submit([request.clone()]);
        }

        // Basic Paxos announces a decision at once, whereas followers only learn it from their leader's next message.
        let mut heartbeats = 0;
        while !task.is_done(&cluster.outputs) {
            assert!(heartbeats < MAX_HEARTBEATS, "a node never learned the chosen value");
            heartbeats += 1;
            cluster.fire_heartbeat();
        }
    };

    let reach_decision_in_sample = reach_decision.clone();
    let sample = move |clock: Clock| {
        let mut time = Duration::ZERO;
        for _ in 0..BATCHES_PER_SAMPLE {
            let mut clusters: Vec<_> = (0..CLUSTERS_PER_BATCH).map(|_| set_up()).collect();

            let start = clock();
            for cluster in &mut clusters {
                reach_decision_in_sample(cluster);
            }
            time += clock() - start;
        }
        time.as_nanos() as f64 / (BATCHES_PER_SAMPLE * CLUSTERS_PER_BATCH) as f64
    };

    let batch_size = BatchSize::NumIterations(CLUSTERS_PER_BATCH);
    group.bench_function(
        name,
        |bencher| bencher.iter_batched_ref(set_up, &reach_decision, batch_size),
        Box::new(sample),
    );
}

/// The number of clusters that are set up and then timed together. One decision is too short to time by itself.
const CLUSTERS_PER_BATCH: u64 = 16;
const BATCHES_PER_SAMPLE: u64 = 16;

/// The task for Basic Paxos and Fast Paxos.
pub(crate) fn single() -> Task<single::Request<String>, single::Output<String>> {
    Task {
        requests: vec![single::Request::Propose(VALUE.into())],
        is_decision: |output| matches!(output, single::Output::Learned(value) if value == VALUE),
        has_learners: true,
    }
}

/// The task for a leader-based log.
pub(crate) fn log() -> Task<multi::Request<String>, multi::Output<String>> {
    use multi::{Entry::Command, Output::Chosen};
    Task {
        requests: vec![multi::Request::Campaign, multi::Request::Propose(VALUE.into())],
        is_decision: |output| matches!(output, Chosen { value: Command(value), .. } if value == VALUE),
        has_learners: true,
    }
}

/// A CASPaxos node whose registers keep a history of all their changes.
pub(crate) type CasReplica = paxos_cas::Replica<char, Edit, Vec<Edit>>;

/// The task for CASPaxos. Every acceptor votes, but only the proposer finds out that the value was chosen.
pub(crate) fn cas() -> TaskOf<CasReplica> {
    Task {
        requests: vec![paxos_cas::Request::Change('k', Edit::Put(VALUE.into()))],
        is_decision: |output| matches!(output, paxos_cas::Output::Changed { .. }),
        has_learners: false,
    }
}

/// The task for Egalitarian Paxos.
pub(crate) fn epaxos() -> TaskOf<paxos_epaxos::Replica<Note>> {
    Task {
        requests: vec![paxos_epaxos::Request::Propose(Note::Append('k', VALUE.into()))],
        is_decision: |output| matches!(output, paxos_epaxos::Output::Executed { .. }),
        has_learners: true,
    }
}

/// The [`Task`] with the request and output types of the process `P`.
type TaskOf<P> = Task<<P as Process>::Request, <P as Process>::Output>;
