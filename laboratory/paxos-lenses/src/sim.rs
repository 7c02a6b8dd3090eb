//! `paxos sim`: simulates random runs that a seed selects.

mod kv;

use std::{collections::BTreeMap, fmt::Display, hash::Hash, process::ExitCode, str::FromStr, sync::atomic::Ordering};

use paxos_catalogue::{Decision, Graph, Make, Protocol, Visitor};
use paxos_epaxos::Note;
use paxos_messages::{multi, single};
use paxos_models::{claims, simulated::epaxos_bounds};
use paxos_mutants::Mutant;
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quick::{
    checks::counted,
    flags::sim::{Basic, Epaxos, Kv, Log, Sim, SimCommand, SimOptions},
    output::{UNDECIDED, say},
    progress,
    replay::invariant_note,
};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::{Bounds, Happening, Header, Invariant, Random, Scriptable, Setting, Tally, Trace, Watch, World};
use paxos_trace::Recorder;
use serde::Serialize;
use serde_json::json;

use crate::search::{self, ResultFile};
use paxos_play::{mutants::mutant, worlds::visit};

struct Simulation<'a, Q> {
    protocol: &'static str,
    mutant: Option<Mutant>,
    /// The options of the protocol that scripts and recorded runs must contain.
    told: BTreeMap<String, u64>,
    options: &'a SimOptions,
    steps: usize,
    quorums: Quorums,
    bounds: Bounds<Q>,
    chooser: fn(u64) -> Random,
}

pub(crate) fn run(sim: &Sim) -> anyhow::Result<ExitCode> {
    match &sim.what {
        SimCommand::Basic(basic) => decision(basic, "basic"),
        SimCommand::Fast(fast) => decision(fast, "fast"),
        SimCommand::Multi(flags) => log(flags, Protocol::Multi),
        SimCommand::Raft(flags) => log(flags, Protocol::Raft),
        SimCommand::Epaxos(flags) => graph(flags),
        SimCommand::Kv(kv) => kv::run(kv),
    }
}

fn decision(flags: &Basic, protocol: &'static str) -> anyhow::Result<ExitCode> {
    let options = &flags.options;
    let rule = if protocol == "fast" { Rule::Fast } else { Rule::Majority };
    let quorums = rule.of(NodeSet::first(options.nodes))?;
    let (fires, duplicates, drops, crashes) = (20, 20, 40, 6);
    let may_crash = NodeSet::first(options.nodes);
    let bounds =
        Bounds { fires, duplicates, drops, crashes, may_crash, ..claims::competing_proposals(flags.proposers) };
    let (steps, mutant) = (options.steps.unwrap_or(400) as usize, mutant(flags.mutant));
    let (told, chooser) = (BTreeMap::new(), Random::new as fn(u64) -> Random);
    let simulation = Simulation { protocol, mutant, told, options, steps, quorums, bounds, chooser };
    visit(protocol, mutant, &paxos_catalogue::Options::default(), simulation)
}

/// Simulates a log. Multi-Paxos and Raft have the same options.
fn log(flags: &Log, protocol: Protocol) -> anyhow::Result<ExitCode> {
    let (options, mutant) = (&flags.options, mutant(flags.mutant));
    if flags.history.is_some() {
        let SimOptions { seed, runs, nodes, ref trace, json, .. } = *options;
        let (history, trace) = (flags.history.clone(), trace.clone());
        return kv::run(&Kv { protocol, seed, runs, nodes, history, trace, json });
    }
    let quorums = Quorums::majority(NodeSet::first(options.nodes))?;
    let nodes: Vec<NodeId> = quorums.members().iter().collect();
    let asked = |number: u32| {
        let node = nodes[number as usize % nodes.len()];
        (node, multi::Request::Propose(format!("c{number}")))
    };
    let bounds = Bounds {
        ahead: 8,
        fires: 100_000,
        duplicates: 500,
        drops: 500,
        crashes: 30,
        may_crash: NodeSet::first(options.nodes),
        losses: protocol.recalls().into(),
        cuts: 300,
        ..Bounds::requests((0..flags.commands).map(asked).collect())
    };
    let steps = options.steps.unwrap_or(3_000) as usize;
    let log = paxos_multi::Options { window: flags.window, retain: 2 * flags.window };
    // A mutant sets its own options, so they are not in the header.
    let told = [("window", log.window), ("retain", log.retain)].map(|(name, value)| (name.to_owned(), value));
    let told = if mutant.is_none() { told.into() } else { BTreeMap::new() };
    let chooser = |seed| Random::new(seed).ticking();
    let simulation = Simulation { protocol: protocol.name(), mutant, told, options, steps, quorums, bounds, chooser };
    visit(protocol.name(), mutant, &paxos_catalogue::Options { log, ..Default::default() }, simulation)
}

fn graph(flags: &Epaxos) -> anyhow::Result<ExitCode> {
    let (protocol, options, mutant) = ("epaxos", &flags.options, mutant(flags.mutant));
    let (quorums, bounds) =
        (Quorums::majority(NodeSet::first(options.nodes))?, epaxos_bounds(options.nodes, flags.commands));
    let (told, steps, chooser) =
        (BTreeMap::new(), options.steps.unwrap_or(3_000) as usize, |seed| Random::new(seed).ticking());
    let simulation = Simulation { protocol, mutant, told, options, steps, quorums, bounds, chooser };
    visit(protocol, mutant, &paxos_catalogue::Options::default(), simulation)
}

impl Visitor<String> for Simulation<'_, paxos_epaxos::Request<Note>> {
    type Output = anyhow::Result<ExitCode>;

    fn graph<P: Graph>(self, make: impl Make<P>) -> Self::Output {
        self.run(make)
    }
}

impl Visitor<char> for Simulation<'_, single::Request<char>> {
    type Output = anyhow::Result<ExitCode>;

    fn decision<P: Decision<char>>(self, make: impl Make<P>) -> Self::Output {
        self.run(make)
    }
}

impl Visitor<String> for Simulation<'_, multi::Request<String>> {
    type Output = anyhow::Result<ExitCode>;

    fn log<P: paxos_catalogue::Log<String>>(self, make: impl Make<P>) -> Self::Output {
        self.run(make)
    }
}

/// The totals of all runs of a simulation: the number of runs, of runs in which a node learned a value, and of slots
/// with a learned value, and then the counts of [`Tally`] in their order.
type Totals = [usize; 10];

impl<Q: Value + Display + FromStr<Err: Display>> Simulation<'_, Q> {
    fn run<P>(&self, make: impl Make<P>) -> anyhow::Result<ExitCode>
    where
        P: Scriptable<Message: Serialize, Request = Q> + Hash,
    {
        let SimOptions { seed: first, runs, nodes, json, ref trace, ref record, .. } = *self.options;
        let fresh = || World::new(Setting::new(self.quorums), |id| make(id, self.quorums));
        search::check_directories(&[trace.as_deref(), record.as_deref()])?;
        let trace = trace.as_deref().map(ResultFile::create).transpose()?;
        let mut trace = trace.map(|out| Trace::new(out, NodeSet::first(nodes)));
        let (mutant, options) = (self.mutant.map(|mutant| mutant.to_string()), self.told.clone());
        // The header of a script or a recorded run of this simulation.
        let header = Header { quorums: self.quorums, mutant, options, ..Header::new(self.protocol, nodes)? };
        let record = record.as_deref().map(ResultFile::create).transpose()?;
        let mut recorder = record.map(|out| Recorder::of_world(out, &header));
        let stop = progress::stop_on_interrupt()?;
        let bar = progress::bar("simulating", "runs", runs, json);
        let (mut totals, mut failed): (Totals, _) = ([0; 10], None);
        for run in 0..runs {
            let (seed, mut world, mut path) = (first + run, fresh(), Vec::new());
            trace.iter_mut().for_each(|trace| trace.begin(run));
            let mut watch = |happening: Happening<'_, P>| {
                recorder.iter_mut().for_each(|recorder| Watch::<P>::see(recorder, happening));
                trace.iter_mut().for_each(|trace| trace.see(happening));
            };
            let mut random = (self.chooser)(seed);
            let tally = random.run(&mut world, &self.bounds, &Invariant::ALL, self.steps, &mut path, &mut watch);
            let Tally { steps, delivered, dropped, duplicated, fired, crashes, cuts, violated } = tally;
            let slots = world.history().learned().len();
            let counts = [1, slots.min(1), slots, steps, delivered, dropped, duplicated, fired, crashes, cuts];
            totals.iter_mut().zip(counts).for_each(|(total, count)| *total += count);
            bar.inc(1);
            if let Some(invariant) = violated {
                let header = Header { expect: Some(invariant), ..header };
                let about = format!("The run with seed {seed} violates {invariant}.");
                failed = Some((seed, invariant, search::script(&header, &about, &fresh(), &path)?));
                break;
            }
            if stop.load(Ordering::Relaxed) {
                break;
            }
        }
        bar.finish_and_clear();
        let code = self.print(&totals, failed.as_ref());
        if let Some((seed, _, script)) = failed {
            let default = format!("{}-{seed}.script", self.protocol);
            search::save(&script, self.options.save.as_deref(), &default, json)?;
        }
        recorder.map(Recorder::finish).transpose()?;
        trace.map(Trace::finish).transpose()?;
        Ok(ExitCode::from(code))
    }

    /// Prints the results, and returns the exit code.
    fn print(&self, totals: &Totals, failed: Option<&(u64, Invariant, String)>) -> u8 {
        let [runs, learned, slots, steps, delivered, dropped, duplicated, fired, crashes, cuts] = totals;
        let SimOptions { seed, runs: wanted, json, .. } = *self.options;
        let (verdict, code, text) = match failed {
            Some((seed, invariant, _)) => {
                ("violated", 1, format!("violated: {invariant}, with seed {seed}\n{}", invariant_note(*invariant)))
            }
            None if (*runs as u64) < wanted => {
                ("stopped", UNDECIDED, format!("stopped after {runs} of {wanted} runs: no violation was found"))
            }
            None => ("held", 0, "held: every invariant was satisfied after every step".to_owned()),
        };
        if json {
            let violated = failed.map(
                |(seed, invariant, script)| json!({"seed": seed, "invariant": invariant.name(), "script": script}),
            );
            say(json!({
                "verdict": verdict, "protocol": self.protocol, "seed": seed, "runs": runs, "runs_wanted": wanted,
                "learned": learned, "slots": slots, "choices": steps, "delivered": delivered, "dropped": dropped,
                "duplicated": duplicated, "retries": fired, "crashes": crashes, "cuts": cuts, "violated": violated,
            }));
            return code;
        }
        if let Some((_, _, script)) = failed {
            say(script);
        }
        // A log has more numbers to report than a single decision.
        let (more, cuts, timer) = match self.protocol {
            "basic" | "fast" => (String::new(), String::new(), "retry"),
            _ => (
                format!(" ({} in total)", counted(slots, "slot")),
                format!(", {} cut", counted(cuts, "link")),
                "timeout",
            ),
        };
        let is_early = failed.is_some() && (*runs as u64) < wanted;
        let early = if is_early { ", stopping at the first violation" } else { "" };
        let outcome = match (*runs, *learned) {
            (_, 0) => "no decision".to_owned(),
            (1, _) => "a decision".to_owned(),
            _ if learned == runs => "a decision in every run".to_owned(),
            _ => format!("a decision in {learned} of them"),
        };
        let runs = counted(runs, "run");
        say(format_args!("simulated {runs} from seed {seed}{early}: the nodes reached {outcome}{more}"));
        say(format_args!(
            "{}: {} delivered, {dropped} lost, {duplicated} duplicated, {}, {}{cuts}",
            counted(steps, "step"),
            counted(delivered, "message"),
            counted(fired, timer),
            counted(crashes, "crash")
        ));
        say(text);
        code
    }
}
