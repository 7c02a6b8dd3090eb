//! Handles a seed that fails: makes its run smaller, saves it, and reports how to repeat it.

use std::{
    fs, panic,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use anyhow::Context as _;
use paxos_judge::{Verdict, write_history};
use paxos_models::simulated;
use paxos_quick::{
    flags::sweep::Sweep,
    output::{called, say},
};
use paxos_sim::timed::Violation;
use paxos_sweep::{Combination, ExtraOutputs};

use super::report::Broken;
use crate::search::Line;

/// Repeats the run of `whole`, makes it smaller, and writes it to a file.
pub(super) fn save(
    flags: &Sweep,
    whole: &Combination,
    violation: &Violation,
    stop: &AtomicBool,
) -> anyhow::Result<Broken> {
    let (line, mut tried) = (Line::new("shrinking the failing run", flags.json), 0);
    // An attempt can make a process panic. This is expected, so the panic prints nothing.
    let hook = panic::take_hook();
    panic::set_hook(Box::new(|_| {}));
    let shrunk = whole.shrunk(violation, &mut || {
        tried += 1;
        line.say(format!("attempt {tried}"));
        !stop.load(Relaxed)
    });
    let outcome = shrunk.run(ExtraOutputs { calls: true, ..ExtraOutputs::default() });
    let (violation, again) =
        (outcome.violation.as_ref().unwrap_or(violation), format!("{} sweep {}", called(), shrunk.flags()));
    let text = shrunk.script(whole, violation, &again, &mut |left| {
        line.say(format!("steps remaining: {left}"));
        !stop.load(Relaxed)
    });
    panic::set_hook(hook);
    line.clear();

    let file =
        flags.script.clone().unwrap_or_else(|| PathBuf::from(format!("{}-{}.script", whole.protocol, whole.seed)));
    let (mut script, mut history) = (None, None);
    if let Some(text) = text {
        script = Some(write(&file, text.as_bytes())?);
        // A script with thousands of lines is too long to read on the terminal.
        if !flags.json && text.lines().count() <= SHOWN {
            say(text);
        }
    }
    // No script can express the steps of an operator, so they are saved only on request.
    if flags.script.is_some() && !outcome.steps.is_empty() {
        write(&file, format!("To reproduce the failure: {again}\n{}\n", outcome.steps.join("\n")).as_bytes())?;
    }
    // Write the client history only if it shows the violation. Some violations are not visible to clients, such as two
    // nodes with different states before any client has read from both.
    if let Ok(Verdict::NotLinearizable(_)) = simulated::check_history(&outcome.calls) {
        let mut bytes = Vec::new();
        write_history(&outcome.calls, &mut bytes)?;
        history = Some(write(&file.with_extension("history"), &bytes)?);
    }
    Ok(Broken {
        seed: whole.seed,
        violation: violation.to_string(),
        combination: whole.to_string(),
        again,
        script,
        history,
        steps: outcome.steps,
    })
}

fn write(file: &Path, bytes: &[u8]) -> anyhow::Result<String> {
    fs::write(file, bytes).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file.display().to_string())
}

/// A script with more lines is not printed.
const SHOWN: usize = 400;
