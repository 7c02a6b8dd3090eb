//! `paxos sim kv`: simulates the store and its clients in virtual time, and checks the client history. The runs are those
//! of a sweep.

use std::process::ExitCode;

use paxos_catalogue::{Make, Options, StoreNode, Visitor, enter};
use paxos_models::simulated;
use paxos_process::NodeSet;
use paxos_quick::{
    flags::{sim::Kv, sweep::Sweep},
    output::{UNDECIDED, called, say},
    progress,
};
use paxos_sim::timed::Kind;
use serde_json::json;

use crate::sweep::{
    run_all,
    total::{OPERATIONS, Total},
};

pub(super) fn run(flags: &Kv) -> anyhow::Result<ExitCode> {
    // On CASPaxos, each register keeps only three answers to clients, so that sessions also expire in these short runs.
    let options = Options { log: simulated::OPTIONS, store: simulated::STORE, answers: Some(3), ..Options::default() };
    enter(flags.protocol.world(), &options, Simulation(flags)).expect("the catalogue has a store on each protocol")
}

/// Simulates the store on any protocol.
struct Simulation<'a>(&'a Kv);

impl Visitor<String> for Simulation<'_> {
    type Output = anyhow::Result<ExitCode>;

    fn store<P: StoreNode>(self, make: impl Make<P>) -> Self::Output {
        let Kv { protocol, seed, runs, nodes, ref history, ref trace, json } = *self.0;
        let quorums = protocol.quorums().of(NodeSet::first(nodes))?;
        let system = simulated::kv(nodes, simulated::STORE, |id, quorums, _| make(id, quorums)).with(quorums);
        let (protocol, seeds) = (protocol.world().to_owned(), (seed, seed + runs));
        let (history, trace) = (history.clone(), trace.clone());
        let (jobs, shard, mutant, faults, failing, out, script) = Default::default();
        let sweep = Sweep {
            protocol,
            seeds,
            nodes,
            spare: 0,
            jobs,
            shard,
            mutant,
            faults,
            failing,
            history,
            trace,
            out,
            script,
            json,
        };
        let total = run_all(&sweep, &system, seeds, &*progress::stop_on_interrupt()?)?;
        Ok(ExitCode::from(report(self.0, &total)))
    }
}

/// Prints the results, and returns the exit code.
fn report(flags: &Kv, total: &Total) -> u8 {
    let Kv { protocol, seed, runs: wanted, nodes, .. } = flags;
    let (runs, counts) = (total.next - seed, &total.counts);
    let [answered, refused, unknown, asked_again, twice, expired, undecided] =
        OPERATIONS.map(|what| total.tally.get(what).copied().unwrap_or(0));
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
            ("stopped", UNDECIDED, format!("stopped after {runs} of {wanted} runs, without a violation"))
        }
        None if 0 < undecided => {
            let text =
                format!("no violation found, but the client histories of {undecided} runs were too hard to check");
            ("undecided", UNDECIDED, text)
        }
        None => {
            let text = "held: every invariant, after every choice; every cluster recovered; every client history is \
                        linearizable";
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
        "{runs} runs from seed {seed}: {answered} operations answered, {refused} refused, {unknown} with an unknown \
         outcome; {asked_again} requests sent again, {twice} commands twice in the log, {expired} sessions expired"
    ));
    say(format_args!(
        "{} choices, {} messages delivered, {lost} lost, {copied} duplicated, {crashed} crashes, {replaced} disks \
         replaced, {restored} snapshots installed",
        counts.choices, counts.delivered
    ));
    say(text);
    code
}
