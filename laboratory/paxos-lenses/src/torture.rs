//! `paxos torture`: injects faults into a store of real processes, and checks the run. The faults, the run and its
//! checks are in `paxos-torture`. `trace.rs` replays the recorded runs of the nodes.

use std::{
    collections::BTreeSet,
    fs,
    hash::{BuildHasher, RandomState},
    path::Path,
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow};
use clap::ValueEnum;
use paxos_process::NodeSet;
use paxos_quick::{
    checks::counted,
    flags::torture::{Fault, Features, Torture},
    output::{OutputDirectory, called, on_stderr, quoted, save_history, say},
    progress::styled_bar,
};
use paxos_server::cluster::{Events, Interrupted, LocalCluster};
use paxos_torture::{Combination, Facts, Plan, Run, Verdict};

use crate::trace::judge_nodes;

pub(crate) fn run(flags: &Torture) -> anyhow::Result<ExitCode> {
    let events = Events::with_signals(false)?;
    for (named, option) in [(&flags.keep, "--data"), (&flags.trace, "--record")] {
        named.iter().try_for_each(|named| OutputDirectory::check_empty(named, option))?;
    }
    let seed = flags.seed.unwrap_or_else(|| RandomState::new().hash_one(0) >> 32);
    let mut directory = OutputDirectory::new(flags.keep.as_deref(), "--data", "paxos-torture-", false)?;
    let (plan, combination) = select(flags, seed);
    let selected = Selected { seed, combination, faults: plan.fault_kinds.clone() };
    if !flags.json {
        let Torture { nodes, seconds, clients, .. } = flags;
        let (clients, faults) = (counted(clients, "client"), names(&plan.fault_kinds, ", "));
        say(format_args!("{nodes} nodes, {clients}, seed {seed}. Injecting these faults for {seconds} s: {faults}"));
        say(format_args!("Combination: {combination}"));
    }
    let Combination { protocol, quorums, .. } = combination;
    let mut cluster = LocalCluster::create(directory.path(), protocol, quorums, flags.nodes, None)?;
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
    let mut run = Run::new(cluster, events, plan, combination, flags.clients, bar.clone(), tell)?;
    run.max_recording_bytes = flags.trace_most << 20;
    let told = run.execute();
    drop(run); // all processes must have ended before their directory is removed
    match told {
        Err(error) if error.is::<Interrupted>() => {
            on_stderr(format_args!("{Interrupted}: all nodes have been stopped"));
            Ok(ExitCode::from(130))
        }
        Err(error) => {
            let kept = directory.keep();
            let (again, kept) = (selected.command(called(), flags, kept), kept.display());
            Err(anyhow!(
                "cannot finish the run ({combination}): {error:#}\nnote: its files were kept in {kept}\n\
                 help: to inject the same faults again, run `{again}`"
            ))
        }
        Ok(mut facts) => {
            if let Some(directory) = &flags.trace {
                let clock = Instant::now();
                bar.set_message("replaying the nodes' recorded runs");
                facts.replay_result = Some(judge_nodes(runs, directory).map_err(|error| format!("{error:#}")));
                facts.elapsed += clock.elapsed();
            }
            bar.finish_and_clear();
            judge(flags, &facts, directory, &selected)
        }
    }
}

/// Selects the faults and the features that the user has not set.
fn select(flags: &Torture, seed: u64) -> (Plan, Combination) {
    let protocol = Combination::pick_protocol(seed, &flags.candidate_protocols());
    let named: BTreeSet<Fault> = flags.faults.iter().copied().flatten().collect();
    let by_name = !named.is_empty();
    let is_usual = |fault: &Fault| *fault != Fault::Lie && flags.check_fault(protocol, *fault).is_ok();
    let allowed = if by_name { named } else { Fault::value_variants().iter().copied().filter(is_usual).collect() };
    let plan = Plan::new(seed, NodeSet::first(flags.nodes), Duration::from_secs(flags.seconds), &allowed, by_name);
    // A recording cannot show a compacted log. And a lying disk really stores a new log, which would hide its fault.
    let without_snapshots = (flags.trace.is_some() || plan.fault_kinds.contains(&Fault::Lie)).then_some(false);
    let given = Features { snapshots: flags.features.snapshots.or(without_snapshots), ..flags.features };
    let combination = Combination::new(seed, protocol, flags.nodes, &given, protocol.recalls() && plan.loses_disks());
    (plan, combination)
}

/// What a seed has selected.
struct Selected {
    seed: u64,
    combination: Combination,
    faults: BTreeSet<Fault>,
}

impl Selected {
    /// The command that selects the same again. A recording goes to a new directory in `kept`.
    fn command(&self, paxos: &str, flags: &Torture, kept: &Path) -> String {
        let (Torture { nodes, seconds, clients, .. }, protocol) = (flags, self.combination.protocol.name());
        let mut words = vec![format!(
            "{paxos} torture --protocol {protocol} --nodes {nodes} --seconds {seconds} --clients {clients} \
             --seed {}",
            self.seed
        )];
        let faults = names(flags.faults.iter().flatten(), ",");
        words.extend((!faults.is_empty()).then(|| format!("--faults {faults}")));
        let Features { leases, thrifty, joined, snapshots, quorums } = flags.features;
        let given = [("leases", leases), ("thrifty", thrifty), ("joined", joined), ("snapshots", snapshots)];
        words.extend(given.into_iter().filter_map(|(name, is_on)| Some(format!("--{name}={}", is_on?))));
        words.extend(quorums.map(|rule| format!("--quorums {}", quoted(&rule.to_string()))));
        let runs = kept.join("runs-again").display().to_string();
        words.extend(flags.trace.as_ref().map(|_| format!("--record {}", quoted(&runs))));
        words.join(" ")
    }
}

fn judge(
    flags: &Torture,
    facts: &Facts,
    mut directory: OutputDirectory,
    selected: &Selected,
) -> anyhow::Result<ExitCode> {
    let verdict = Verdict::new(facts, flags.memory.saturating_mul(1 << 20));
    if flags.json {
        let mut told = verdict.to_json(facts);
        told["seed"] = selected.seed.into();
        told["combination"] = selected.combination.to_json();
        told["combination"]["faults"] = selected.faults.iter().map(|fault| names([fault], "")).collect();
        told["repeat"] = selected.command("paxos", flags, directory.path()).into();
        say(&told);
    } else {
        verdict.lines(facts).iter().for_each(say);
    }
    if let Some(file) = &flags.history {
        save_history(&facts.load_results.history, file)?;
    }
    if flags.keep.is_some() || verdict.exit_code() != 0 {
        let kept = directory.keep();
        let history = kept.join("history.ndjson");
        save_history(&facts.load_results.history, &history)?;
        fs::write(kept.join("events"), facts.observations.events.join("\n") + "\n")
            .context("cannot write the list of events")?;
        if !flags.json {
            say(format_args!("Combination: {}; faults: {}", selected.combination, names(&selected.faults, ", ")));
            say(format_args!(
                "The nodes' data and logs, the client history and the list of events were kept in {}",
                kept.display()
            ));
            say(format_args!("To inject the same faults again: {}", selected.command(called(), flags, kept)));
            say(format_args!(
                "To check the history again: {} judge {}",
                called(),
                quoted(&history.display().to_string())
            ));
        }
    }
    Ok(ExitCode::from(verdict.exit_code()))
}

fn names<'a>(faults: impl IntoIterator<Item = &'a Fault>, separator: &str) -> String {
    let names = faults.into_iter().filter_map(|fault| Some(fault.to_possible_value()?.get_name().to_owned()));
    names.collect::<Vec<_>>().join(separator)
}
