//! `paxos maelstrom`: runs the replicated store as a node for Maelstrom, a testing tool by the author of Jepsen.
//!
//! The node itself is in `paxos-torture`. For users who don't have Maelstrom, `--drive` runs a small substitute:
//! `cluster.rs` manages the node processes and their network, and `drive.rs` runs the clients and schedules the faults.

use std::{
    process::ExitCode,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use anyhow::{Context as _, anyhow};
use paxos_judge::{Action, Call, End, Verdict, judge};
use paxos_kv::{Batch, Service};
use paxos_multi::Replica;
use paxos_mutants::WrongService;
use paxos_quick::{
    checks::counted,
    flags::maelstrom::Maelstrom,
    output::{UNDECIDED, called, grouped, quoted, save_history, say, tell},
    progress::stop_on_interrupt,
};
use paxos_server::{
    args,
    logging::{self, LogFormat},
};
use paxos_torture::maelstrom::Node;
use serde_json::json;
use tempfile::TempDir;

use crate::reporting::{check_writable, run_until_failure};
use paxos_play::mutants::mutant_from_flag;

mod cluster;
mod drive;

/// Runs one node, or a whole test cluster if `--drive` is given. `--mutant` gives the nodes a deliberate bug.
pub(crate) fn run(flags: &Maelstrom) -> anyhow::Result<ExitCode> {
    // The flags always include either `--data` or `--drive`.
    let Some(directory) = &flags.dir else { return run_seeds(flags) };

    if let Err(error) = logging::start(LogFormat::Text) {
        return Ok(args::usage(error));
    }
    let _flush_on_exit = logging::FlushOnDrop;

    let options = paxos_kv::Options::default();
    match mutant_from_flag(flags.mutant) {
        None => Node::run(directory, flags.new_cluster, |id, quorums| {
            Service::new(Replica::<Batch>::new(id, quorums, paxos_multi::Options::default()), options)
        })?,
        Some(mutant) => Node::run(directory, flags.new_cluster, |id, quorums| {
            WrongService::new(Some(mutant), id, quorums, options)
        })?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Tests a cluster with consecutive seeds, stopping at the first run that doesn't pass.
fn run_seeds(flags: &Maelstrom) -> anyhow::Result<ExitCode> {
    check_writable(&[flags.history.as_deref()])?;
    let stop = stop_on_interrupt()?;
    run_until_failure((0..flags.runs).map(|run| run_seed(flags, flags.seed.wrapping_add(run), &stop)))
}

/// Tests a cluster with one seed, checks that the client history is linearizable and prints the result. Returns the
/// exit code. The nodes' data and logs are kept if the check doesn't pass.
fn run_seed(flags: &Maelstrom, seed: u64, stop: &AtomicBool) -> anyhow::Result<u8> {
    let directory = create_temporary_directory()?;
    let results = match drive::run(flags, seed, directory.path(), stop) {
        Ok(results) => results,
        Err(error) => {
            let kept_path = directory.keep().display().to_string();
            return Err(anyhow!(
                "cannot finish the run of seed {seed}: {error:#}\nnote: its logs were kept in {kept_path}"
            ));
        }
    };
    let save_result = flags.history.as_ref().map(|file| save_history(&results.history, file));

    let (verdict, exit_code) = check_results(&results)?;
    let kept_directory = (exit_code != 0).then(|| directory.keep());

    let count_calls = |predicate: fn(&Call) -> bool| results.history.iter().filter(|call| predicate(call)).count();
    let unknown_count = count_calls(|call| call.end == End::Unknown);
    let completed_count = count_calls(|call| matches!(call.end, End::Returned(_)));
    let read_count = count_calls(|call| matches!((&call.end, &call.action), (End::Returned(_), Action::Get { .. })));
    let write_count = completed_count - read_count;

    let stopped_early = stop.load(Relaxed);
    let cluster::FaultCounts { kills, partitions, lost, duplicated } = results.faults;
    let fields = json!({
        "seed": seed, "holds": exit_code == 0 && !stopped_early, "verdict": verdict, "calls": results.history.len(),
        "reads": read_count, "writes": write_count, "unknown": unknown_count,
        "kills": kills, "cuts": partitions, "lost": lost, "repeated": duplicated,
        "stopped": stopped_early, "kept": kept_directory.as_ref().map(|path| path.display().to_string()),
    });

    let stop_note = if stopped_early { ", stopped early" } else { "" };
    let reads = format_count(read_count, "read");
    let writes = format_count(write_count, "write");
    let unknown = format_count(unknown_count, "operation");
    let kills = format_count(kills, "node");
    let partitions = format_count(partitions, "partition");
    let lost = format_count(lost, "message");
    let duplicated = grouped(duplicated);
    let text = format!(
        "Seed {seed}{stop_note}: {verdict}.\n  {reads} and {writes} completed, {unknown} with an unknown outcome.\n  \
         Faults: {kills} killed, {partitions}, {lost} lost and {duplicated} duplicated."
    );
    tell(flags.json, &fields, text);

    if let Some(kept_directory) = kept_directory {
        let history_file = kept_directory.join("history.ndjson");
        save_history(&results.history, &history_file)?;
        if !flags.json {
            let kept_path = kept_directory.display();
            say(format_args!("The nodes' data and logs and the client history were kept in {kept_path}"));
            say(format_args!(
                "To check the history again: {} judge {}",
                called(),
                quoted(&history_file.display().to_string())
            ));
        }
    }

    save_result.transpose()?;
    Ok(if exit_code == 0 && stopped_early { UNDECIDED } else { exit_code })
}

/// Returns the verdict on a run and its exit code. A run passes if its history is linearizable and it had no errors.
fn check_results(results: &drive::RunResults) -> anyhow::Result<(String, u8)> {
    let (verdict, exit_code) = match judge(&results.history)? {
        Verdict::Linearizable { calls, keys } => {
            (format!("linearizable: {} on {}", format_count(calls, "operation"), format_count(keys, "key")), 0)
        }
        Verdict::NotLinearizable(violation) => (violation.to_string(), 1),
        undecided @ Verdict::Undecided { .. } => (undecided.to_string(), UNDECIDED),
    };
    if results.errors.is_empty() {
        return Ok((verdict, exit_code));
    }

    let errors = results.errors.iter().take(MAX_PRINTED_ERRORS).cloned().collect::<Vec<_>>().join("; ");
    Ok((format!("{verdict}; but there were errors: {errors}"), 1))
}

/// Formats a count with its noun, such as `1 operation` or `2,000 operations`.
fn format_count(count: usize, noun: &str) -> String {
    counted(grouped(count), noun)
}

fn create_temporary_directory() -> anyhow::Result<TempDir> {
    TempDir::with_prefix("paxos-maelstrom-").context("cannot create a temporary directory")
}

const MAX_PRINTED_ERRORS: usize = 5;
