//! `paxos sim kv`: simulates the store and its clients in virtual time, and checks the client history. The runs are
//! those of a sweep with random faults, and with snapshots as its only feature.

use std::process::ExitCode;

use paxos_quick::{
    checks::counted,
    flags::sim::Kv,
    output::{UNDECIDED, called, say},
    progress,
};
use paxos_sim::timed::Kind;
use paxos_sweep::{Faults, Feature, OPERATION_COUNTERS, Plan};
use serde_json::json;

use crate::sweep::{
    run_all,
    total::{Files, Total},
};

pub(super) fn run(flags: &Kv) -> anyhow::Result<ExitCode> {
    let plan = Plan {
        protocol: Some(flags.protocol.world().to_owned()),
        nodes: Some(flags.nodes),
        features: Some(vec![Feature::Snapshots]),
        faults: Some(Faults { kinds: Kind::FAULTS.to_vec(), aims: Vec::new() }),
        ..Plan::default()
    };
    let files = Files { history: flags.history.as_deref(), trace: flags.trace.as_deref(), origin: flags.seed };
    let (seeds, stop) = ((flags.seed, flags.seed + flags.runs), progress::stop_on_interrupt()?);
    Ok(ExitCode::from(report(flags, &run_all(&plan, seeds, &files, (None, flags.json), &stop)?)))
}

/// Prints the results, and returns the exit code.
fn report(flags: &Kv, total: &Total) -> u8 {
    let Kv { protocol, seed, runs: wanted, nodes, .. } = flags;
    let (runs, counts) = (total.next - seed, &total.counts);
    let [answered, refused, unknown, asked_again, twice, expired, undecided] =
        OPERATION_COUNTERS.map(|what| total.tally.get(what).copied().unwrap_or(0));
    let [lost, copied, crashed, replaced, restored] =
        [Kind::Lost, Kind::Copied, Kind::Crashed, Kind::Replaced, Kind::Installed].map(|kind| counts.of(kind));
    let (verdict, code, text) = match &total.violation {
        Some((failed, violation)) => {
            let (paxos, protocol) = (called(), protocol.name());
            let text = format!(
                "violated with seed {failed}: {violation}\nto repeat the run: {paxos} sim kv --protocol {protocol} \
                 --seed {failed} --nodes {nodes}"
            );
            ("violated", 1, text)
        }
        None if runs < *wanted => {
            ("stopped", UNDECIDED, format!("stopped after {runs} of {wanted} runs: no violation was found"))
        }
        None if 0 < undecided => {
            let runs = counted(undecided, "run");
            let text = format!("undecided: no violation was found, but the history was too hard to check in {runs}");
            ("undecided", UNDECIDED, text)
        }
        None => {
            let text = "held: every invariant was satisfied after every step, every cluster recovered, and every \
                        client history is linearizable";
            ("held", 0, text.to_owned())
        }
    };
    if flags.json {
        let violated = total.violation.as_ref();
        let violated = violated.map(|(seed, what)| json!({"seed": seed, "violation": what.to_string()}));
        let happened = counts.iter().map(|(kind, count)| (kind.name().to_owned(), count.into()));
        say(json!({
            "verdict": verdict, "protocol": protocol.world(), "seed": seed, "runs": runs, "runs_wanted": wanted,
            "answered": answered, "refused": refused, "unknown": unknown, "asked_again": asked_again, "twice": twice,
            "expired": expired, "restored": restored, "undecided": undecided, "choices": counts.choices,
            "delivered": counts.delivered, "happened": happened.collect::<serde_json::Map<_, _>>(), "violated": violated,
        }));
        return code;
    }
    say(format_args!(
        "simulated {} from seed {seed}: {} completed, {refused} rejected, {unknown} with an unknown outcome; {} \
         retried, {} duplicated in the log, {} expired",
        counted(runs, "run"),
        counted(answered, "operation"),
        counted(asked_again, "request"),
        counted(twice, "command"),
        counted(expired, "session")
    ));
    say(format_args!(
        "{}: {} delivered, {lost} lost, {copied} duplicated, {}, {} replaced, {} installed",
        counted(counts.choices, "step"),
        counted(counts.delivered, "message"),
        counted(crashed, "crash"),
        counted(replaced, "disk"),
        counted(restored, "snapshot")
    ));
    say(text);
    code
}
