//! `paxos maelstrom`: runs the replicated store as a node of Maelstrom, a test tool from the author of Jepsen.
//!
//! The node is in `paxos-torture`. `--drive` replaces Maelstrom for users who do not have it: `rig.rs` has the
//! processes and their network, and `drive.rs` has the clients and the run.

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

use crate::search::until_one_fails;
use paxos_play::mutants::mutant;

mod drive;

mod rig;

pub(crate) fn run(flags: &Maelstrom) -> anyhow::Result<ExitCode> {
    if flags.drive {
        return drive(flags);
    }
    if let Err(problem) = logging::start(LogFormat::Text) {
        return Ok(args::usage(problem));
    }
    let temporary = if flags.dir.is_none() { Some(place()?) } else { None };
    let directory =
        flags.dir.as_deref().or(temporary.as_ref().map(TempDir::path)).expect("a directory was specified or created");
    let options = paxos_kv::Options::default();
    match mutant(flags.mutant) {
        None => Node::run(directory, |id, quorums| {
            Service::new(Replica::<Batch>::new(id, quorums, paxos_multi::Options::default()), options)
        })?,
        Some(mutant) => Node::run(directory, |id, quorums| WrongService::new(Some(mutant), id, quorums, options))?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs one seed after the other, until a run fails.
fn drive(flags: &Maelstrom) -> anyhow::Result<ExitCode> {
    let stop = stop_on_interrupt()?;
    until_one_fails((0..flags.runs).map(|run| one(flags, flags.seed.wrapping_add(run), &stop)))
}

/// Runs one seed, prints its result, and returns the exit code.
fn one(flags: &Maelstrom, seed: u64, stop: &AtomicBool) -> anyhow::Result<u8> {
    let place = place()?;
    let seen = match drive::run(flags, seed, place.path(), stop) {
        Ok(seen) => seen,
        Err(error) => {
            let kept = place.keep().display().to_string();
            return Err(anyhow!("cannot finish the run of seed {seed}: {error:#}\nnote: its logs were kept in {kept}"));
        }
    };
    if let Some(file) = &flags.history {
        save_history(&seen.history, file)?;
    }
    let (mut verdict, mut code) = match judge(&seen.history)? {
        Verdict::Linearizable { calls, keys } => {
            (format!("linearizable: {} on {}", plural(calls, "operation"), plural(keys, "key")), 0)
        }
        Verdict::NotLinearizable(why) => (why.to_string(), 1),
        Verdict::Undecided { key } => {
            (format!("undecided: key {key:?} has too many concurrent operations to check"), UNDECIDED)
        }
    };
    if !seen.wrong.is_empty() {
        let told = seen.wrong.iter().take(MOST_WRONG).cloned().collect::<Vec<_>>().join("; ");
        (verdict, code) = (format!("{verdict}; but there were errors: {told}"), 1);
    }
    let kept = (code != 0).then(|| place.keep());
    let count = |is_counted: fn(&Call) -> bool| seen.history.iter().filter(|call| is_counted(call)).count();
    let unknown = count(|call| call.end == End::Unknown);
    let answered = count(|call| matches!(call.end, End::Returned(_)));
    let reads = count(|call| matches!((&call.end, &call.action), (End::Returned(_), Action::Get { .. })));
    let (writes, stopped) = (answered - reads, stop.load(Relaxed));
    let rig::Counts { kills, cuts, lost, repeated } = seen.faults;
    let fields = json!({
        "seed": seed, "holds": code == 0, "verdict": verdict, "calls": seen.history.len(), "reads": reads,
        "writes": writes, "unknown": unknown, "kills": kills, "cuts": cuts, "lost": lost, "repeated": repeated,
        "stopped": stopped, "kept": kept.as_ref().map(|kept| kept.display().to_string()),
    });
    let early = if stopped { ", stopped early" } else { "" };
    let [reads, writes, unknown] = [plural(reads, "read"), plural(writes, "write"), plural(unknown, "operation")];
    let [kills, cuts, lost] = [plural(kills, "node"), plural(cuts, "partition"), plural(lost, "message")];
    let repeated = grouped(repeated);
    let text = format!(
        "Seed {seed}{early}: {verdict}.\n  {reads} and {writes} completed, {unknown} with an unknown outcome.\n  \
         Faults: {kills} killed, {cuts}, {lost} lost and {repeated} duplicated."
    );
    tell(flags.json, &fields, text);
    if let Some(kept) = kept {
        let history = kept.join("history.ndjson");
        save_history(&seen.history, &history)?;
        if !flags.json {
            let kept = kept.display();
            say(format_args!("The nodes' data and logs and the client history were kept in {kept}"));
            say(format_args!(
                "To check the history again: {} judge {}",
                called(),
                quoted(&history.display().to_string())
            ));
        }
    }
    Ok(if code == 0 && stopped { UNDECIDED } else { code })
}

/// A count with its noun, such as `1 operation` or `2,000 operations`.
fn plural(count: usize, noun: &str) -> String {
    counted(grouped(count), noun)
}

fn place() -> anyhow::Result<TempDir> {
    TempDir::with_prefix("paxos-maelstrom-").context("cannot create a temporary directory")
}

/// The maximum number of problems that are printed.
const MOST_WRONG: usize = 5;
