//! Checks that the Paxos specification allows the *traces* (recorded events) of timed Multi-Paxos simulations. In these
//! runs, a node can restart with promises and votes on its disk that it hadn't yet sent.

use paxos_judge::{TraceVerdict, judge_trace};
use paxos_models::simulated;
use paxos_sim::{
    Trace,
    timed::{System, simulate},
};

use crate::{scaled_seed_count, untuned_multi};

#[test]
fn the_specification_allows_every_timed_run() {
    let system = simulated::multi(3, untuned_multi);
    let mut trace = Trace::with_quorums(Vec::new(), &system.setting().quorums);

    for seed in 0..scaled_seed_count(200) {
        trace.begin(seed);
        let run = simulate(&system, seed, &mut trace);
        assert_eq!(run.violation, None, "seed {seed}");
    }

    let trace_bytes = trace.finish().expect("writing to memory");
    let verdict = judge_trace(trace_bytes.as_slice()).expect("it is a trace");
    let TraceVerdict::Allowed { lines, chosen, .. } = verdict else { panic!("{verdict:?}") };
    assert!(lines > 1_000 && chosen > 0, "the trace has too few lines ({lines}) or chosen values ({chosen})");
}
