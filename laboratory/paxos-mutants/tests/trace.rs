//! Checks the traces of runs against Lamport's specification, `Paxos.tla`.
//!
//! `paxos-judge` checks every step of a trace, and shares no code with the simulated cluster that wrote it. Traces of
//! Basic Paxos must pass. The traces of a *mutant* (a replica with a bug, such as M3c) must fail if it breaks a rule of
//! the specification. The tests in `paxos-models` check the traces of Multi-Paxos.

use std::ops::Range;

use paxos_basic::Replica;
use paxos_judge::{TraceVerdict, judge_trace};
use paxos_messages::single;
use paxos_models::claims::competing_proposals;
use paxos_mutants::{Exposure, Mutant, Wrong};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Random, Scriptable, Setting, Trace, World};

/// Runs `seeds` and checks their combined trace. Returns the number of lines, or describes the first line that the
/// specification forbids.
fn check_runs<P>(seeds: Range<u64>, make: impl Fn(NodeId, Quorums) -> P) -> Result<usize, String>
where
    P: Scriptable<Timer = single::Timer, Request = single::Request<char>>,
{
    let bounds = Bounds {
        fires: 20,
        duplicates: 20,
        drops: 40,
        crashes: 6,
        may_crash: NodeSet::first(3),
        ..competing_proposals(3)
    };
    let setting = Setting::new(Quorums::majority(NodeSet::first(3)).expect("three nodes"));

    let mut trace = Trace::new(Vec::new(), NodeSet::first(3));
    for seed in seeds {
        trace.begin(seed);
        // Don't check any invariants during the run, because the trace alone must expose the bug.
        let mut world = World::new(setting, |id| make(id, setting.quorums));
        let max_choices = 400;
        Random::new(seed).run(&mut world, &bounds, &[], max_choices, &mut Vec::new(), &mut trace);
    }

    let text = trace.finish().expect("writing to memory");
    match judge_trace(text.as_slice()).expect("it is a trace") {
        TraceVerdict::Allowed { lines, chosen, .. } => {
            assert!(chosen > 0, "no value was chosen");
            Ok(lines)
        }
        TraceVerdict::Forbidden { line, what: reason } => Err(format!("line {line}: {reason}")),
    }
}

#[test]
fn specification_allows_every_trace_of_the_correct_replica() {
    let line_count = check_runs(0..500, Replica::new);
    assert!(line_count.expect("the specification allows every line") > 5_000, "the trace has too few lines");
}

#[test]
fn specification_rejects_traces_of_mutants() {
    for mutant in Mutant::all().filter(|mutant| mutant.protocol() == "basic") {
        // Check 50 seeds at a time, until the specification rejects a trace.
        let make = |id, quorums| Wrong::new(Some(mutant), id, quorums);
        let mut batches = (0..500).step_by(50).map(|first_seed| check_runs(first_seed..first_seed + 50, make));
        let result = batches.try_fold(0, |total, lines| lines.map(|lines| total + lines));
        println!("{mutant}: {result:?}");

        // None of these seeds makes M3c violate the specification. M6b and M10b can't violate it here, because M6b
        // needs two requests at one node and M10b needs four nodes.
        let is_not_exposed = [Mutant::M3c, Mutant::M6b, Mutant::M10b].contains(&mutant);
        // Liveness bugs prevent progress but break no safety rule, so the specification allows their steps.
        let is_liveness_bug = matches!(mutant.exposure(), Exposure::Liveness(_));
        assert_eq!(result.is_err(), !(is_not_exposed || is_liveness_bug), "{mutant}: {result:?}");
    }
}
