//! Compares the traces of runs with Lamport's specification `Paxos.tla`.
//!
//! `paxos-judge` checks every step of a trace, and shares no code with the simulated cluster that wrote the trace. The
//! traces of Basic Paxos must pass. Traces of mutants must fail if the mutant breaks a rule of the specification. The
//! tests of `paxos-models` check the traces of Multi-Paxos.

use std::ops::Range;

use paxos_basic::Replica;
use paxos_judge::{TraceVerdict, judge_trace};
use paxos_messages::single;
use paxos_models::claims::rivals;
use paxos_mutants::{Home, Mutant, Wrong};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Random, Scriptable, Setting, Trace, World};

/// Runs the seeds and checks their trace. Returns the number of lines, or the first line that the specification does
/// not allow.
fn check_runs<P>(seeds: Range<u64>, make: impl Fn(NodeId, Quorums) -> P) -> Result<usize, String>
where
    P: Scriptable<Timer = single::Timer, Request = single::Request<char>>,
{
    let (fires, duplicates, drops, crashes) = (20, 20, 40, 6);
    let bounds = Bounds { fires, duplicates, drops, crashes, may_crash: NodeSet::first(3), ..rivals(3) };
    let setting = Setting::new(Quorums::majority(NodeSet::first(3)).expect("three nodes"));
    let mut trace = Trace::new(Vec::new(), NodeSet::first(3));
    for seed in seeds {
        trace.begin(seed);
        // No invariant is checked during the run, because the trace alone must show the mistake.
        let mut world = World::new(setting, |id| make(id, setting.quorums));
        Random::new(seed).run(&mut world, &bounds, &[], 400, &mut Vec::new(), &mut trace);
    }
    let text = trace.finish().expect("writing to memory");
    match judge_trace(text.as_slice()).expect("it is a trace") {
        TraceVerdict::Allowed { lines, chosen, .. } => {
            assert!(0 < chosen, "no value was chosen");
            Ok(lines)
        }
        TraceVerdict::Forbidden { line, what } => Err(format!("line {line}: {what}")),
    }
}

#[test]
fn the_specification_allows_every_trace_of_the_reference() {
    let lines = check_runs(0..500, Replica::new);
    assert!(lines.expect("the specification allows every line") > 5_000, "the trace has too few lines");
}

#[test]
fn the_specification_rejects_traces_of_mutants() {
    for mutant in Mutant::all().filter(|mutant| mutant.protocol() == "basic") {
        // Fifty seeds at a time, until the specification rejects a trace.
        let make = |id, quorums| Wrong::new(Some(mutant), id, quorums);
        let mut parts = (0..500).step_by(50).map(|first| check_runs(first..first + 50, make));
        let checked = parts.try_fold(0, |all, lines| lines.map(|lines| all + lines));
        println!("{mutant}: {checked:?}");
        // These seeds contain no run in which M3c breaks the specification. M6b and M10b cannot break it here: M6b
        // needs two requests at one node, and M10b needs four nodes.
        let seldom = [Mutant::M3c, Mutant::M6b, Mutant::M10b].contains(&mutant);
        // These mutants break no safety rule. The specification allows their steps, but they prevent progress.
        let slow = matches!(mutant.home(), Home::Time(_));
        assert_eq!(checked.is_err(), !(seldom || slow), "{mutant}: {checked:?}");
    }
}
