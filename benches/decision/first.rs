//! Measures the first decision in a freshly started cluster.

use criterion::BatchSize;
use paxos_cas::Edit;
use paxos_epaxos::Note;
use paxos_messages::{multi, single};
use paxos_process::{NodeId, Process};
use paxos_quorums::Quorums;

use crate::{Group, VALUE, cluster::Cluster};

/// How to ask a family of protocols for a decision, and how to recognise the decision in its output.
pub(crate) struct Task<Request, Output> {
    requests: Vec<Request>,
    is_decision: fn(&Output) -> bool,
}

/// Adds the benchmark `name` to `group`. `make` creates a node.
pub(crate) fn decide<P: Process>(
    group: &mut Group<'_>,
    name: &str,
    quorums: Quorums,
    make: fn(NodeId, Quorums) -> P,
    task: Task<P::Request, P::Output>,
) {
    let not_measured = || Cluster::new(quorums, make);
    let measured = |cluster: &mut Cluster<P>| {
        for request in &task.requests {
            cluster.run([request.clone()]);
        }
        // Without this check, a protocol that does nothing would win.
        assert!(cluster.outputs.iter().any(task.is_decision), "the proposer has learned its value");
    };
    group
        .bench_function(name, |bencher| bencher.iter_batched_ref(not_measured, measured, BatchSize::NumIterations(16)));
}

/// The task for Basic Paxos and Fast Paxos.
pub(crate) fn single() -> Task<single::Request<String>, single::Output<String>> {
    Task {
        requests: vec![single::Request::Propose(VALUE.into())],
        is_decision: |output| matches!(output, single::Output::Learned(value) if value == VALUE),
    }
}

/// The task for a leader-based log.
pub(crate) fn log() -> Task<multi::Request<String>, multi::Output<String>> {
    use multi::{Entry::Command, Output::Chosen};
    Task {
        requests: vec![multi::Request::Campaign, multi::Request::Propose(VALUE.into())],
        is_decision: |output| matches!(output, Chosen { value: Command(value), .. } if value == VALUE),
    }
}

/// A CASPaxos node whose registers keep a history of all their changes.
pub(crate) type Register = paxos_cas::Replica<char, Edit, Vec<Edit>>;

/// The task for CASPaxos.
pub(crate) fn register() -> TaskOf<Register> {
    Task {
        requests: vec![paxos_cas::Request::Change('k', Edit::Put(VALUE.into()))],
        is_decision: |output| matches!(output, paxos_cas::Output::Changed { .. }),
    }
}

/// The task for Egalitarian Paxos.
pub(crate) fn graph() -> TaskOf<paxos_epaxos::Replica<Note>> {
    Task {
        requests: vec![paxos_epaxos::Request::Propose(Note::Append('k', VALUE.into()))],
        is_decision: |output| matches!(output, paxos_epaxos::Output::Executed { .. }),
    }
}

type TaskOf<P> = Task<<P as Process>::Request, <P as Process>::Output>;
