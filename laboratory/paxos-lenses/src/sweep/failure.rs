//! Handles a seed that fails in a sweep (a simulation of many seeds): shrinks its run to a simpler one that still
//! fails, saves that run as a replayable script, and works out the command that reproduces it.

use std::{
    fs, panic,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use anyhow::anyhow;
use paxos_judge::{Verdict, write_history};
use paxos_models::simulated;
use paxos_quick::{
    flags::sweep::Sweep,
    output::{called, on_stderr, say},
};
use paxos_sim::timed::Violation;
use paxos_sweep::{Combination, ExtraOutputs};

use super::report::Broken;
use crate::{new_file::save_without_overwriting, reporting::StatusLine};

/// Shrinks the failing run of `original` (the service, features and faults that the seed selected), and saves its
/// script and client history where they are useful. Returns the details for the sweep's report.
///
/// If the file that the user asked for can't be written, the error goes into `save_result`. Any other file that can't
/// be written only causes a warning, and never replaces an existing file.
pub(super) fn shrink_and_save(
    flags: &Sweep,
    original: &Combination,
    violation: &Violation,
    stop: &AtomicBool,
    save_result: &mut anyhow::Result<()>,
) -> anyhow::Result<Broken> {
    let status_line = StatusLine::new("shrinking the failing run", flags.json);
    let mut attempt_count = 0;

    // Some of the shrinking attempts can make a process panic. That is expected, so silence the panic messages. The
    // callbacks below show progress and return whether to continue.
    let original_hook = panic::take_hook();
    if cfg!(panic = "unwind") {
        panic::set_hook(Box::new(|_| {}));
    }

    let shrunk_combination = original.shrunk(violation, &mut || {
        attempt_count += 1;
        status_line.set_message(format!("attempt {attempt_count}"));
        !stop.load(Relaxed)
    });

    let outcome = shrunk_combination.run(ExtraOutputs { calls: true, ..ExtraOutputs::default() });
    let final_violation = outcome.violation.as_ref().unwrap_or(violation);
    let reproduce_command = format!("{} sweep {}", called(), shrunk_combination.flags());
    let script_text =
        shrunk_combination.script(original, final_violation, &reproduce_command, &mut |remaining_steps| {
            status_line.set_message(format!("steps remaining: {remaining_steps}"));
            !stop.load(Relaxed)
        });

    panic::set_hook(original_hook);
    status_line.clear();

    let default_file = || PathBuf::from(format!("{}-{}.script", original.protocol, original.seed));
    let file = flags.script.clone().unwrap_or_else(default_file);
    let mut save = |path: &Path, bytes: &[u8], is_named_by_user: bool| {
        let result = if is_named_by_user {
            fs::write(path, bytes).map(|()| path.to_owned())
        } else {
            save_without_overwriting(path, bytes)
        };
        let message = match result {
            Ok(saved_path) => return Some(saved_path.display().to_string()),
            Err(error) => format!("cannot write {}: {error}", path.display()),
        };

        if is_named_by_user {
            *save_result = Err(anyhow!(message));
        } else {
            on_stderr(format_args!("warning: {message}\nhelp: choose another location with --save FILE"));
        }
        None
    };

    let mut script_path = None;
    if let Some(text) = script_text {
        script_path = save(&file, text.as_bytes(), flags.script.is_some());
        // Print the script too, unless it is too long to read in a terminal.
        if !flags.json && text.lines().count() <= MAX_PRINTED_LINES {
            say(text);
        }
    }

    // A simulation of the host has an operator, whose steps a script can't express. Save them as plain text, but only
    // if the user asked for a file.
    if flags.script.is_some() && !outcome.steps.is_empty() {
        let text = format!("To reproduce the failure: {reproduce_command}\n{}\n", outcome.steps.join("\n"));
        save(&file, text.as_bytes(), /* is_named_by_user */ true);
    }

    // Save the client history only if it shows the violation. Some violations are invisible to clients, for example if
    // two nodes have diverged but no client has read from both yet.
    let mut history_path = None;
    if let Ok(Verdict::NotLinearizable(_)) = simulated::check_history(&outcome.calls) {
        let mut bytes = Vec::new();
        write_history(&outcome.calls, &mut bytes)?;
        history_path = save(&file.with_extension("history"), &bytes, /* is_named_by_user */ false);
    }

    Ok(Broken {
        seed: original.seed,
        violation: final_violation.to_string(),
        combination: original.to_string(),
        again: reproduce_command,
        script: script_path,
        history: history_path,
        steps: outcome.steps,
    })
}

/// Longer scripts are saved but not printed.
const MAX_PRINTED_LINES: usize = 400;
