//! `paxos run` for scripts that only the laboratory can run: those of a mutant, of a store, of the log of the labs, and
//! of a node and its disk.

use std::process::ExitCode;

use anyhow::{Context as _, bail};
use paxos_judge::{Verdict, judge};
use paxos_lab_log::PROTOCOL;
use paxos_mutants::{Exposure, History, Mutant, WrongService, run_disk_commands, store_world};
use paxos_quick::{
    output::{on_stderr, say},
    replay::{Replay, Run, is_disk_script},
};
use paxos_server::args::usage;
use paxos_sim::{Happening, Invariant, Script};
use paxos_text::lines;
use serde_json::json;

use crate::worlds::enter;

/// Replays a script about a mutant, a store, or the disk of one node, and prints the run. `text` is the text of the
/// script.
///
/// # Errors
///
/// If the script is not valid, or one of its commands is not possible.
pub fn replay(run: &Run, text: &str) -> anyhow::Result<ExitCode> {
    let name = run.file.display();
    if is_disk_script(text) {
        return disk(run, text);
    }
    let script = Script::parse(text).with_context(|| format!("{name}"))?;
    // For a mutant of the store, the client history is checked too.
    let mutant = script.header.mutant.as_deref().and_then(|name| name.parse::<Mutant>().ok());
    if let Some(mutant) =
        mutant.filter(|mutant| mutant.exposure() == Exposure::Clients && script.header.protocol != PROTOCOL)
    {
        return clients(run, &script, mutant);
    }
    match enter(&script.header, run.correct, Replay { command: run, script: &script }) {
        Ok(outcome) => outcome,
        Err(problem) => Ok(usage(format!("{name}: {problem}"))),
    }
}

/// Replays a script for a mutant of the store, and also checks the client history.
fn clients(run: &Run, script: &Script, mutant: Mutant) -> anyhow::Result<ExitCode> {
    let mut history = History::default();
    let world = store_world(Some(mutant).filter(|_| !run.correct), script.header.setting(), true);
    let corrected = run.correct.then(|| script.corrected(world.clone()));
    let script = corrected.as_ref().unwrap_or(script);
    let mut watch = |happening: Happening<'_, WrongService>| history.record(&happening);
    // If the script cannot be replayed, `run.replay` reports this below, together with the run before the error.
    drop(script.replay(world.clone(), &mut watch));
    let code = run.replay(script, world, &Invariant::ALL)?;
    match judge(&history.into_calls()).context("cannot check the script's client history")? {
        Verdict::NotLinearizable(why) => {
            on_stderr(format_args!("violated: linearizability\nnote: {why}"));
            Ok(ExitCode::from(1))
        }
        Verdict::Linearizable { .. } | Verdict::Undecided { .. } => Ok(code),
    }
}

/// Replays the script of one node and its disk.
fn disk(run: &Run, text: &str) -> anyhow::Result<ExitCode> {
    let name = run.file.display();
    let mutant = lines(text).find_map(|(_, line)| {
        let mut words = line.split_whitespace();
        (words.next() == Some("mutant")).then(|| words.next().unwrap_or_default().parse::<Mutant>())
    });
    let played = match mutant.transpose().and_then(|mutant| run_disk_commands(text, mutant)) {
        Ok(played) => played,
        Err(error) => return Ok(usage(format!("{name}: {error}"))),
    };
    if run.json {
        let violated: &[&str] = if played.lost_data { &["DurableBeforeVote"] } else { &[] };
        say(json!({"script": played.text, "violated": violated}));
    } else {
        say(&played.text);
    }
    match played.stuck_at_line {
        Some(line) => bail!("{name}: line {line}: the current state of the node and its disk doesn't allow this step"),
        None => Ok(ExitCode::from(u8::from(played.lost_data))),
    }
}
