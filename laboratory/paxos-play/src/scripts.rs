//! Implements `paxos run` for the scripts that need the laboratory. These involve a mutant (a protocol with one
//! deliberate bug), a store, the replicated log from the labs, or a single node with its disk.

use std::process::ExitCode;

use anyhow::{Context as _, bail};
use paxos_judge::{Verdict, judge};
use paxos_mutants::{Exposure, History, Mutant, WrongService, run_disk_commands, split_disk_script, store_world};
use paxos_quick::{
    output::{on_stderr, say},
    replay::{HistoryCheck, PANIC_NOTE, Replay, Run, is_disk_script},
};
use paxos_server::args::usage;
use paxos_sim::{Happening, Header, Script, panics};
use paxos_text::{MAX_TEXT, lines};
use serde_json::json;

use crate::worlds::run_in_world;

/// Replays the script `text`, prints the run, and returns the command's exit code.
///
/// # Errors
///
/// Fails if the script is invalid or one of its commands isn't possible.
pub fn replay(flags: &Run, text: &str) -> anyhow::Result<ExitCode> {
    let file_name = flags.file.display();
    if is_disk_script(text) {
        return replay_disk_script(flags, text);
    }

    let script = Script::parse(text).with_context(|| format!("{file_name}"))?;

    let history = check_client_history(&script, flags.correct)?;
    match run_in_world(&script.header, flags.correct, Replay { command: flags, script: &script, history }) {
        Ok(outcome) => outcome,
        Err(error) => Ok(usage(format!("{file_name}: {error}"))),
    }
}

/// Returns the mutant in `header` if it is one of the store's, whose bugs are visible only to clients.
#[must_use]
pub fn store_mutant(header: &Header) -> Option<Mutant> {
    let mutant: Mutant = header.mutant.as_deref()?.parse().ok()?;
    (mutant.exposure() == Exposure::Clients && header.protocol == mutant.protocol()).then_some(mutant)
}

/// Checks that the client history of a [`store_mutant`]'s script is linearizable, and returns `None` for any other
/// script. `use_correct_rules` turns the bug off.
///
/// # Errors
///
/// Fails if the history is invalid.
pub fn check_client_history(script: &Script, use_correct_rules: bool) -> anyhow::Result<Option<HistoryCheck>> {
    let Some(mutant) = store_mutant(&script.header) else { return Ok(None) };
    let takes_snapshots = true;
    let world = store_world((!use_correct_rules).then_some(mutant), script.header.setting(), takes_snapshots);

    // Without the bug, some of the script's commands may be impossible, so `--correct` comments them out.
    let corrected_script = use_correct_rules.then(|| script.corrected(world.clone()));
    let script = corrected_script.as_ref().unwrap_or(script);

    // An error is ignored here because the caller's own replay reports it, together with the steps that led to it.
    let judge_script = |script: &Script| {
        let mut history = History::default();
        let mut observer = |happening: Happening<'_, WrongService>| history.record(&happening);
        drop(script.replay_until_panic(world.clone(), &[], &mut observer));
        judge(&history.into_calls()).context("cannot check the script's client history")
    };
    let mut check = HistoryCheck { verdict: judge_script(script)?, line: 0 };

    // Later responses can't repair a history, so a binary search finds the line at which the violation starts.
    if check.is_violated() {
        let mut last_valid_line = 0;
        check.line = MAX_TEXT as usize; // no script has more lines
        while check.line - last_valid_line > 1 {
            let middle = last_valid_line.midpoint(check.line);
            match judge_script(&script.before(middle + 1))? {
                Verdict::NotLinearizable(_) => check.line = middle,
                Verdict::Linearizable { .. } | Verdict::Undecided { .. } => last_valid_line = middle,
            }
        }
    }
    Ok(Some(check))
}

/// Replays a script for a single node and its disk. The exit code is 1 if the node forgets a promise or a vote.
fn replay_disk_script(flags: &Run, text: &str) -> anyhow::Result<ExitCode> {
    let file_name = flags.file.display();
    if split_disk_script(text).is_some_and(|(_, commands)| commands.is_empty()) {
        return Ok(usage(format!("{file_name} has no commands\nhelp: add a line such as `prepare 1`")));
    }

    let mutant = lines(text).find_map(|(_line_number, line)| {
        let mut words = line.split_whitespace();
        if words.next() != Some("mutant") {
            return None;
        }
        let mutant_name = words.next().unwrap_or_default();
        Some(mutant_name.parse::<Mutant>())
    });

    let mutant = match mutant.transpose() {
        Ok(mutant) => mutant,
        Err(error) => return Ok(usage(format!("{file_name}: {error}"))),
    };

    let result = match panics::catch(|| run_disk_commands(text, mutant)) {
        Ok(Ok(result)) => result,
        Ok(Err(error)) => return Ok(usage(format!("{file_name}: {error}"))),
        Err(message) => return Ok(report_disk_panic(flags, text, mutant, &message)),
    };

    if flags.json {
        let violated_invariants: &[&str] = if result.lost_data { &["DurableBeforeVote"] } else { &[] };
        say(json!({"script": result.text, "violated": violated_invariants}));
    } else {
        say(&result.text);
    }

    match result.stuck_at_line {
        Some(line) => {
            bail!("{file_name}: line {line}: the current state of the node and its disk doesn't allow this step")
        }
        None => Ok(ExitCode::from(u8::from(result.lost_data))),
    }
}

/// Prints a disk script up to the command that makes the node panic, which it finds by replaying shorter scripts.
fn report_disk_panic(flags: &Run, text: &str, mutant: Option<Mutant>, message: &str) -> ExitCode {
    panics::hide_caught();

    let numbered_lines: Vec<_> = lines(text).collect();
    let script_up_to = |last: usize| -> String {
        let kept_lines = numbered_lines.iter().take_while(|(number, _)| *number <= last);
        kept_lines.map(|(_, line)| format!("{line}\n")).collect()
    };
    let finishes = |last| panics::catch(|| run_disk_commands(&script_up_to(last), mutant)).is_ok();
    let (line, _) = numbered_lines[numbered_lines.partition_point(|(number, _)| finishes(*number))];

    if flags.json {
        say(json!({"script": script_up_to(line), "violated": [], "panic": {"message": message, "line": line}}));
    } else {
        say(script_up_to(line));
        on_stderr(format_args!("panicked at line {line}: {message}\n{PANIC_NOTE}"));
    }
    ExitCode::from(1)
}
