//! `paxos torture`: injects faults into a store of real processes, and checks the run. The faults, the run and its
//! checks are in `paxos-torture`. `trace.rs` replays the recorded runs of the nodes.

use std::{
    collections::BTreeSet,
    fs,
    hash::{BuildHasher, RandomState},
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::Context;
use clap::ValueEnum;
use paxos_process::NodeSet;
use paxos_quick::{
    flags::torture::{Fault, Torture},
    output::{Directory, on_stderr, quoted, save_history, say},
    progress::styled_bar,
};
use paxos_server::cluster::{Events, Interrupted, LocalCluster};
use paxos_torture::{Facts, Plan, Run, Verdict};

use crate::trace::judge_nodes;

pub(crate) fn run(flags: &Torture) -> anyhow::Result<ExitCode> {
    let events = Events::with_signals(false)?;
    for (named, option) in [(&flags.keep, "--keep"), (&flags.trace, "--trace")] {
        named.iter().try_for_each(|named| Directory::check(named, option))?;
    }
    let seed = flags.seed.unwrap_or_else(|| RandomState::new().hash_one(0) >> 32);
    let mut directory = Directory::new(flags.keep.as_deref(), "--keep", "paxos-torture-", false)?;
    let named: BTreeSet<Fault> = flags.faults.iter().copied().flatten().collect();
    let by_name = !named.is_empty();
    let is_usual = |fault: &Fault| *fault != Fault::Lie && (*fault != Fault::Members || flags.may_change_members());
    let usual = || Fault::value_variants().iter().copied().filter(is_usual).collect();
    let allowed = if by_name { named } else { usual() };
    let (nodes, time) = (NodeSet::first(flags.nodes), Duration::from_secs(flags.seconds));
    let plan = Plan::new(seed, nodes, time, &allowed, by_name);
    if !flags.json {
        let Torture { nodes, seconds, clients, .. } = flags;
        let faults = names(&plan.faults, ", ");
        say(format_args!("{nodes} nodes, {clients} clients, {seconds} s of faults, seed {seed}: {faults}"));
    }
    let protocol = flags.protocol;
    let mut cluster = LocalCluster::create(directory.path(), protocol, protocol.quorums(), flags.nodes, None)?;
    if let Some(runs) = &flags.trace {
        fs::create_dir_all(runs).with_context(|| format!("cannot create {}", runs.display()))?;
        cluster.record = Some(runs.clone());
    }
    let bar = styled_bar("{spinner} {bar:30} {pos}/{len} s  {msg}", flags.seconds, flags.json);
    let runs = cluster.runs();
    let (shown, verbose) = (bar.clone(), flags.verbose);
    let tell = move |event: &str| {
        if verbose {
            shown.suspend(|| say(event));
        }
    };
    let mut run = Run::new(cluster, events, plan, flags.clients, bar.clone(), tell)?;
    run.most_recorded = flags.trace_most << 20;
    let told = run.all_steps();
    drop(run); // all processes must have ended before their directory is removed
    match told {
        Err(error) if error.is::<Interrupted>() => {
            on_stderr(format_args!("{Interrupted}: all nodes have been stopped"));
            Ok(ExitCode::from(130))
        }
        Err(error) => {
            let kept = directory.keep().display();
            Err(error.context(format!("the run could not finish; its files are in {kept}")))
        }
        Ok(mut facts) => {
            if let Some(directory) = &flags.trace {
                let clock = Instant::now();
                bar.set_message("replaying the recorded runs of the nodes");
                facts.replayed = Some(judge_nodes(runs, directory).map_err(|error| format!("{error:#}")));
                facts.took += clock.elapsed();
            }
            bar.finish_and_clear();
            judge(flags, &facts, directory, seed)
        }
    }
}

fn judge(flags: &Torture, facts: &Facts, mut directory: Directory, seed: u64) -> anyhow::Result<ExitCode> {
    let verdict = Verdict::on(facts, flags.memory << 20);
    if flags.json {
        let mut told = verdict.to_json(facts);
        told["seed"] = seed.into();
        say(&told);
    } else {
        verdict.lines(facts).iter().for_each(say);
    }
    if let Some(file) = &flags.history {
        save_history(&facts.seen.history, file)?;
    }
    if flags.keep.is_some() || verdict.code() != 0 {
        let kept = directory.keep();
        let history = kept.join("history.ndjson");
        save_history(&facts.seen.history, &history)?;
        fs::write(kept.join("events"), facts.record.events.join("\n") + "\n")
            .context("cannot write the list of events")?;
        if !flags.json {
            let faults = names(flags.faults.iter().flatten(), ",");
            let faults = if faults.is_empty() { String::new() } else { format!(" --faults {faults}") };
            say(format_args!(
                "Kept in {}: the data and the logs of the nodes, the client history, and the list of events.",
                kept.display()
            ));
            let Torture { nodes, seconds, clients, .. } = flags;
            let protocol = flags.protocol.name();
            say(format_args!(
                "To repeat the run: paxos torture --protocol {protocol} --nodes {nodes} --seconds {seconds} --clients \
                 {clients} --seed {seed}{faults}"
            ));
            say(format_args!("To check the history again: paxos judge {}", quoted(&history.display().to_string())));
        }
    }
    Ok(ExitCode::from(verdict.code()))
}

fn names<'a>(faults: impl IntoIterator<Item = &'a Fault>, separator: &str) -> String {
    let names = faults.into_iter().filter_map(|fault| Some(fault.to_possible_value()?.get_name().to_owned()));
    names.collect::<Vec<_>>().join(separator)
}
