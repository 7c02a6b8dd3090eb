//! `paxos torture`: injects faults into a cluster of real processes while clients use its store, and then checks the
//! run. The faults and the checks are in `paxos-torture`. With `--record`, `trace.rs` also replays each node's recorded
//! run.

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

use crate::{reporting::check_writable, trace::check_recorded_runs};

/// Starts a local cluster, runs the clients and the faults, and reports the verdict.
pub(crate) fn run(flags: &Torture) -> anyhow::Result<ExitCode> {
    let with_stdin = false;
    let events = Events::with_signals(with_stdin)?;
    for (path, option) in [(&flags.keep, "--data"), (&flags.trace, "--record")] {
        if let Some(path) = path {
            OutputDirectory::check_empty(path, option)?;
        }
    }

    // Without `--seed`, pick a random 32-bit seed.
    let seed = flags.seed.unwrap_or_else(|| RandomState::new().hash_one(0) >> 32);
    let always_keep = false;
    let mut directory = OutputDirectory::new(flags.keep.as_deref(), "--data", "paxos-torture-", always_keep)?;
    let (plan, combination) = select_faults_and_features(flags, seed);
    let selection = Selection { seed, combination, faults: plan.fault_kinds.clone() };

    if !flags.json {
        let Torture { nodes, seconds, clients, .. } = flags;
        let clients = counted(clients, "client");
        let faults = join_fault_names(&plan.fault_kinds, ", ");
        say(format_args!("{nodes} nodes, {clients}, seed {seed}. Injecting these faults for {seconds} s: {faults}"));
        say(format_args!("Combination: {combination}"));
    }

    let Combination { protocol, quorums, .. } = combination;
    let mut cluster = LocalCluster::create(None, directory.path(), protocol, quorums, flags.nodes, None)?;
    if let Some(record_directory) = &flags.trace {
        fs::create_dir_all(record_directory)
            .with_context(|| format!("cannot create {}", record_directory.display()))?;
        cluster.record = Some(record_directory.clone());
    }

    check_writable(&[flags.history.as_deref()])?; // the file may be in one of the directories above

    let bar = styled_bar("{spinner} {bar:30} {pos}/{len} s  {msg}", flags.seconds, flags.json);
    let run_files = cluster.runs();
    let event_bar = bar.clone();
    let verbose = flags.verbose;
    let on_event = move |event: &str| {
        if verbose {
            event_bar.suspend(|| say(event));
        }
    };

    let mut run = Run::new(cluster, events, plan, combination, flags.clients, bar.clone(), on_event)?;
    run.max_recording_bytes = flags.trace_most << 20;
    let result = run.execute();
    drop(run); // stop all processes before their directory is removed

    match result {
        Err(error) if error.is::<Interrupted>() => {
            on_stderr(format_args!("{Interrupted}: all nodes have been stopped"));
            Ok(ExitCode::from(SIGINT_EXIT_CODE))
        }
        Err(error) => {
            let kept_directory = directory.keep();
            let reproduce_command = selection.reproduce_command(called(), flags, kept_directory);
            let kept_path = kept_directory.display();
            Err(anyhow!(
                "cannot finish the run ({combination}): {error:#}\nnote: its files were kept in {kept_path}\n\
                 help: to inject the same faults again, run `{reproduce_command}`"
            ))
        }
        Ok(mut facts) => {
            let mut save_result = Ok(());
            if let Some(error) = &facts.observations.recording_error {
                save_result = Err(anyhow!("{error}\nnote: the verdict doesn't include a replay of the recordings"));
            } else if let Some(record_directory) = &flags.trace {
                let started_at = Instant::now();
                bar.set_message("replaying the nodes' recorded runs");
                let replay_result = check_recorded_runs(run_files, record_directory, &mut save_result);
                facts.replay_result = Some(replay_result.map_err(|error| format!("{error:#}")));
                facts.elapsed += started_at.elapsed();
            }
            bar.finish_and_clear();
            let exit_code = report_verdict(flags, &facts, directory, &selection)?;
            save_result.map(|()| exit_code)
        }
    }
}

/// The conventional exit code of a program that was interrupted with Ctrl-C.
const SIGINT_EXIT_CODE: u8 = 130;

/// Returns the fault schedule and the protocol's configuration, using `seed` to pick whatever the user hasn't
/// specified.
fn select_faults_and_features(flags: &Torture, seed: u64) -> (Plan, Combination) {
    let protocol = Combination::pick_protocol(seed, &flags.candidate_protocols());

    let requested_faults: BTreeSet<Fault> = flags.faults.iter().copied().flatten().collect();
    let is_explicit = !requested_faults.is_empty();
    // No protocol can tolerate disks that lie about syncs, so that fault is used only on request.
    let is_default_fault = |fault: &Fault| *fault != Fault::Lie && flags.check_fault(protocol, *fault).is_ok();
    let allowed_faults = if is_explicit {
        requested_faults
    } else {
        Fault::value_variants().iter().copied().filter(is_default_fault).collect()
    };

    let plan =
        Plan::new(seed, NodeSet::first(flags.nodes), Duration::from_secs(flags.seconds), &allowed_faults, is_explicit);

    // Turn snapshots off by default in two cases. A recording can't represent a compacted log. And after a snapshot,
    // even a lying disk stores the new log, which would hide the fault.
    let is_off_by_default = flags.trace.is_some() || plan.fault_kinds.contains(&Fault::Lie);
    let default_snapshots = if is_off_by_default { Some(false) } else { None };
    let features = Features { snapshots: flags.features.snapshots.or(default_snapshots), ..flags.features };

    let recovers_lost_disks = protocol.recovers_lost_disk() && plan.loses_disks();
    let combination = Combination::new(seed, protocol, flags.nodes, &features, recovers_lost_disks);
    (plan, combination)
}

/// A seed, and the faults and the *combination* (the protocol and its features) that it selected.
struct Selection {
    seed: u64,
    combination: Combination,
    faults: BTreeSet<Fault>,
}

impl Selection {
    /// Returns the command line that repeats this selection. If the run was recorded, the command records to a new
    /// directory inside `kept_directory`.
    fn reproduce_command(&self, program: &str, flags: &Torture, kept_directory: &Path) -> String {
        let Torture { nodes, seconds, clients, .. } = flags;
        let protocol = self.combination.protocol.name();
        let mut arguments = vec![format!(
            "{program} torture --protocol {protocol} --nodes {nodes} --seconds {seconds} --clients {clients} \
             --seed {}",
            self.seed
        )];

        let faults = join_fault_names(flags.faults.iter().flatten(), ",");
        if !faults.is_empty() {
            arguments.push(format!("--faults {faults}"));
        }

        let Features { leases, thrifty, joined, snapshots, quorums } = flags.features;
        let feature_flags = [("leases", leases), ("thrifty", thrifty), ("joined", joined), ("snapshots", snapshots)];
        for (name, setting) in feature_flags {
            if let Some(is_on) = setting {
                arguments.push(format!("--{name}={is_on}"));
            }
        }
        if let Some(rule) = quorums {
            arguments.push(format!("--quorums {}", quoted(&rule.to_string())));
        }

        if flags.trace.is_some() {
            let record_directory = kept_directory.join("runs-again").display().to_string();
            arguments.push(format!("--record {}", quoted(&record_directory)));
        }

        arguments.join(" ")
    }
}

/// Checks the observations in `facts` and prints the verdict. The run's files are kept if it didn't pass or `--data`
/// was given.
fn report_verdict(
    flags: &Torture,
    facts: &Facts,
    mut directory: OutputDirectory,
    selection: &Selection,
) -> anyhow::Result<ExitCode> {
    let mut verdict = Verdict::new(facts, flags.memory.saturating_mul(1 << 20));
    if flags.faults.iter().any(Option::is_some) {
        verdict.require_a_fault(facts);
    }

    if flags.json {
        let mut fields = verdict.to_json(facts);
        fields["seed"] = selection.seed.into();
        fields["combination"] = selection.combination.to_json();
        fields["combination"]["faults"] = selection.faults.iter().map(|fault| join_fault_names([fault], "")).collect();
        fields["repeat"] = selection.reproduce_command("paxos", flags, directory.path()).into();
        say(&fields);
    } else {
        for line in verdict.lines(facts) {
            say(line);
        }
    }

    // If this fails, the files of a failed run must still be kept.
    let save_result = flags.history.as_ref().map(|file| save_history(&facts.load_results.history, file));

    if flags.keep.is_some() || verdict.exit_code() != 0 {
        let kept_directory = directory.keep();
        let history_file = kept_directory.join("history.ndjson");
        save_history(&facts.load_results.history, &history_file)?;
        fs::write(kept_directory.join("events"), facts.observations.events.join("\n") + "\n")
            .context("cannot write the list of events")?;

        if !flags.json {
            let fault_names = join_fault_names(&selection.faults, ", ");
            let reproduce_command = selection.reproduce_command(called(), flags, kept_directory);
            let history_path = history_file.display().to_string();

            say(format_args!("Combination: {}; faults: {}", selection.combination, fault_names));
            say(format_args!(
                "The nodes' data and logs, the client history and the list of events were kept in {}",
                kept_directory.display()
            ));
            say(format_args!("To inject the same faults again: {}", reproduce_command));
            say(format_args!("To check the history again: {} judge {}", called(), quoted(&history_path)));
        }
    }

    save_result.transpose()?;
    Ok(ExitCode::from(verdict.exit_code()))
}

/// Joins the faults' command-line names with `separator`.
fn join_fault_names<'a>(faults: impl IntoIterator<Item = &'a Fault>, separator: &str) -> String {
    let names = faults.into_iter().filter_map(|fault| Some(fault.to_possible_value()?.get_name().to_owned()));
    names.collect::<Vec<_>>().join(separator)
}
