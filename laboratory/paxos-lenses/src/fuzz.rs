//! `paxos fuzz`: sends generated input to code that reads external data.

use std::{
    fs, panic,
    path::Path,
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::Context as _;
use paxos_fuzz::{Crash, Progress, Target, attempt, fuzz};
use paxos_quick::{
    checks::counted,
    flags::fuzz::Fuzz,
    output::{UNDECIDED, called, grouped, invalid, quoted, tell},
    progress::{stop_on_interrupt, styled_bar},
};
use serde_json::json;

use crate::search::until_one_fails;

pub(crate) fn run(flags: &Fuzz) -> anyhow::Result<ExitCode> {
    if flags.list {
        for target in &Target::ALL {
            let Target { name, about, .. } = target;
            tell(flags.json, &json!({"target": name, "about": about}), format!("{name:<12} {about}"));
        }
        return Ok(ExitCode::SUCCESS);
    }
    let targets = match &flags.target {
        Some(name) => vec![Target::named(name).expect("the command line accepts only known names")],
        None => Target::ALL.to_vec(),
    };
    // A panic is reported once at the end, with its input. So the panic itself prints nothing.
    panic::set_hook(Box::new(|_| {}));
    if let (Some(file), [target]) = (&flags.input, targets.as_slice()) {
        return once(flags, target, file);
    }
    let stop = stop_on_interrupt()?;
    until_one_fails(targets.iter().map(|target| test_target(flags, target, &stop)))
}

fn once(flags: &Fuzz, target: &Target, file: &Path) -> anyhow::Result<ExitCode> {
    let input = fs::read(file).map_err(|error| invalid(format_args!("cannot read {}: {error}", file.display())))?;
    let held = attempt(target, &input);
    let (name, failure) = (target.name, held.as_ref().err());
    let text = failure.map_or("held", String::as_str);
    tell(flags.json, &json!({"target": name, "held": held.is_ok(), "failure": failure}), format!("{name}: {text}"));
    Ok(ExitCode::from(u8::from(held.is_err())))
}

/// Tests one target, and returns the exit code.
fn test_target(flags: &Fuzz, target: &Target, stop: &Arc<AtomicBool>) -> anyhow::Result<u8> {
    let end = Duration::from_secs(flags.seconds);
    let bar =
        styled_bar("{prefix:12} {bar:30} {pos}/{len} s, {msg}", flags.seconds, flags.json).with_prefix(target.name);
    let result = fuzz(target, flags.seed, |progress| {
        if progress.executions.is_multiple_of(256) {
            bar.set_position(progress.took.as_secs());
            let (inputs, rate) = (grouped(progress.executions as usize), progress.per_second());
            bar.set_message(format!("{inputs} inputs, {rate:.0} per second"));
        }
        progress.took < end && !stop.load(Relaxed)
    });
    bar.finish_and_clear();
    let progress = match result {
        Ok(progress) => progress,
        Err(crash) => return failed(flags, target, &crash).map(|()| 1),
    };
    let Progress { executions, took } = progress;
    let (name, stopped, seconds, rate) = (target.name, took < end, took.as_secs_f64(), progress.per_second());
    let fields = json!({
        "target": name, "seed": flags.seed, "held": true, "stopped": stopped, "executions": executions,
        "seconds": seconds, "executions_per_second": rate,
    });
    let (inputs, early) =
        (counted(grouped(executions as usize), "input"), if stopped { ", stopped early" } else { "" });
    let rate = grouped(rate.round() as usize);
    let text = format!("{name:<12} held for {inputs} in {seconds:.1} s ({rate} per second){early}");
    tell(flags.json, &fields, text);
    Ok(if stopped { UNDECIDED } else { 0 })
}

fn failed(flags: &Fuzz, target: &Target, Crash { input, what }: &Crash) -> anyhow::Result<()> {
    let file = flags.crashes.join(format!("crash-{}-{}", target.name, flags.seed));
    let name = file.display();
    fs::create_dir_all(&flags.crashes)
        .and_then(|()| fs::write(&file, input))
        .with_context(|| format!("cannot save the failing input \"{}\" to {name}", input.escape_ascii()))?;
    let again = format!("{} fuzz {} --input {}", called(), target.name, quoted(&name.to_string()));
    let figures = json!({
        "target": target.name, "seed": flags.seed, "held": false, "failure": what, "input": name.to_string(),
        "repeat": again,
    });
    let target = target.name;
    tell(
        flags.json,
        &figures,
        format!("{target} failed: {what}\nsaved the failing input to {name}\nto reproduce the failure: {again}"),
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        fuzz: Fuzz,
    }

    /// This target fails for inputs with the byte 7. Its seed does not contain this byte.
    const FAILS: Target =
        Target::new("fails", "it fails", 4096, 64 << 20, no_seven, || vec![("four", vec![1, 2, 3, 4])]);

    fn no_seven(bytes: &[u8]) {
        assert!(!bytes.contains(&7), "there is a seven");
    }

    #[test]
    fn an_input_that_fails_is_kept_and_fails_again() {
        let place = tempfile::tempdir().unwrap();
        let crashes = place.path().join("not there yet");
        let said = ["fuzz", "--seconds", "600", "--seed", "5", "--crashes", crashes.to_str().unwrap()];
        let Command { fuzz } = Command::parse_from(said);
        assert_eq!(test_target(&fuzz, &FAILS, &Arc::default()).unwrap(), 1);
        let file = crashes.join("crash-fails-5");
        let input = fs::read(&file).expect("the input was saved");
        assert_eq!(attempt(&FAILS, &input), Err("there is a seven".to_owned()));
        assert_eq!(once(&fuzz, &FAILS, &file).unwrap(), ExitCode::from(1), "the saved input fails again");
        fs::write(&file, [1, 2, 3]).unwrap();
        assert_eq!(once(&fuzz, &FAILS, &file).unwrap(), ExitCode::SUCCESS);
    }

    #[test]
    fn an_input_that_cannot_be_saved_is_in_the_error() {
        let place = tempfile::tempdir().unwrap();
        let file = place.path().join("a file");
        fs::write(&file, "").unwrap();
        let Command { fuzz } = Command::parse_from(["fuzz", "--crashes", file.to_str().unwrap()]);
        let crash = Crash { input: vec![b'a', 7], what: "there is a seven".to_owned() };
        let error = format!("{:#}", failed(&fuzz, &FAILS, &crash).unwrap_err());
        assert!(error.contains(r#"cannot save the failing input "a\x07" to "#), "{error}");
    }

    #[test]
    fn a_command_is_printed_as_a_shell_takes_it() {
        for (word, quoted_word) in
            [("./crash-frames-1", "./crash-frames-1"), ("a b", "'a b'"), ("it's", r"'it'\''s'"), ("$x", "'$x'")]
        {
            assert_eq!(quoted(word), quoted_word);
        }
    }
}
