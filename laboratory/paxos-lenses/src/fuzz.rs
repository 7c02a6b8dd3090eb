//! `paxos fuzz`: feeds generated input to the code that parses external data, and saves any input that makes it fail.
//! The fuzzer and its *targets* (the functions under test) are in `paxos-fuzz`.

use std::{
    fs::{self, File},
    io::Read as _,
    panic,
    path::Path,
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::Context as _;
use paxos_fuzz::{Crash, Progress, Target, fuzz, try_input};
use paxos_quick::{
    checks::counted,
    flags::fuzz::Fuzz,
    output::{UNDECIDED, called, grouped, invalid, quoted, tell},
    progress::{stop_on_interrupt, styled_bar},
};
use serde_json::json;

use crate::{new_file::save_without_overwriting, reporting::run_until_failure};

/// Lists the targets, replays one saved input, or fuzzes the selected targets until one fails.
pub(crate) fn run(flags: &Fuzz) -> anyhow::Result<ExitCode> {
    if flags.list {
        for target in &Target::ALL {
            let Target { name, description, .. } = target;
            tell(flags.json, &json!({"target": name, "about": description}), format!("{name:<12} {description}"));
        }
        return Ok(ExitCode::SUCCESS);
    }

    let targets = match &flags.target {
        Some(name) => vec![Target::named(name).expect("the command line accepts only known names")],
        None => Target::ALL.to_vec(),
    };

    // Silence panics, because a failure is reported once at the end, together with its input.
    if cfg!(panic = "unwind") {
        panic::set_hook(Box::new(|_| {}));
    }
    if let (Some(file), [target]) = (&flags.input, targets.as_slice()) {
        return replay_input(flags, target, file);
    }

    let stop = stop_on_interrupt()?;
    run_until_failure(targets.iter().map(|target| fuzz_target(flags, target, &stop)))
}

/// Runs `target` once on the input in `file`, and prints whether it failed.
fn replay_input(flags: &Fuzz, target: &Target, file: &Path) -> anyhow::Result<ExitCode> {
    let file_name = file.display();
    let mut input = Vec::new();
    let read_result = File::open(file).and_then(|file| file.take(MAX_INPUT_BYTES + 1).read_to_end(&mut input));
    let length = read_result.map_err(|error| invalid(format_args!("cannot read {file_name}: {error}")))?;
    if length as u64 > MAX_INPUT_BYTES {
        let problem = format!("cannot test {file_name}: it is larger than {} MiB", MAX_INPUT_BYTES >> 20);
        return Err(invalid(format_args!("{problem}\nhelp: pass an input that the fuzzer has saved")).into());
    }

    let result = try_input(target, &input);

    let name = target.name;
    let failure = result.as_ref().err();
    let text = failure.map_or("held", String::as_str);
    tell(flags.json, &json!({"target": name, "held": result.is_ok(), "failure": failure}), format!("{name}: {text}"));
    Ok(ExitCode::from(u8::from(result.is_err())))
}

/// The size limit for `--input`. Generated inputs are far smaller.
const MAX_INPUT_BYTES: u64 = 1 << 20;

/// Fuzzes one target until it fails, the time is up or `stop` is set. Returns the exit code.
fn fuzz_target(flags: &Fuzz, target: &Target, stop: &Arc<AtomicBool>) -> anyhow::Result<u8> {
    let time_limit = Duration::from_secs(flags.seconds);
    let bar =
        styled_bar("{prefix:12} {bar:30} {pos}/{len} s, {msg}", flags.seconds, flags.json).with_prefix(target.name);

    let result = fuzz(target, flags.seed, |progress| {
        if progress.executions.is_multiple_of(INPUTS_PER_BAR_UPDATE) {
            bar.set_position(progress.elapsed.as_secs());
            let inputs = grouped(progress.executions as usize);
            let rate = progress.per_second();
            bar.set_message(format!("{inputs} inputs, {rate:.0} per second"));
        }
        progress.elapsed < time_limit && !stop.load(Relaxed)
    });
    bar.finish_and_clear();

    let progress = match result {
        Ok(progress) => progress,
        Err(crash) => {
            report_failure(flags, target, &crash)?;
            return Ok(1);
        }
    };

    let Progress { executions, elapsed } = progress;
    let name = target.name;
    let stopped_early = elapsed < time_limit;
    let seconds = elapsed.as_secs_f64();
    let rate = progress.per_second();
    let held = if stopped_early { None } else { Some(true) };
    let fields = json!({
        "target": name, "seed": flags.seed, "held": held, "stopped": stopped_early, "executions": executions,
        "seconds": seconds, "executions_per_second": rate,
    });

    let inputs = counted(grouped(executions as usize), "input");
    let stop_note = if stopped_early { ", stopped early" } else { "" };
    let rate_text = grouped(rate.round() as usize);
    let text = format!("{name:<12} held for {inputs} in {seconds:.1} s ({rate_text} per second){stop_note}");
    tell(flags.json, &fields, text);
    Ok(if stopped_early { UNDECIDED } else { 0 })
}

const INPUTS_PER_BAR_UPDATE: u64 = 256;

/// Saves the failing input, and prints the failure with a command that reproduces it.
fn report_failure(flags: &Fuzz, target: &Target, Crash { input, message: failure }: &Crash) -> anyhow::Result<()> {
    let preferred = flags.crashes.join(format!("crash-{}-{}", target.name, flags.seed));
    let file =
        fs::create_dir_all(&flags.crashes).and_then(|()| save_without_overwriting(&preferred, input)).with_context(
            || format!("cannot save the failing input \"{}\" to {}", input.escape_ascii(), preferred.display()),
        )?;
    let path = file.display();

    let reproduce_command = format!("{} fuzz {} --input {}", called(), target.name, quoted(&path.to_string()));
    let fields = json!({
        "target": target.name, "seed": flags.seed, "held": false, "failure": failure, "input": path.to_string(),
        "repeat": reproduce_command,
    });

    let name = target.name;
    let text = format!(
        "{name} failed: {failure}\nsaved the failing input to {path}\n\
         to reproduce the failure: {reproduce_command}"
    );
    tell(flags.json, &fields, text);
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

    /// A target that fails on any input containing the byte 7. Its seed input doesn't contain that byte.
    const FAILING_TARGET: Target =
        Target::new("fails", "it fails", 4096, 64 << 20, panic_on_seven, || vec![("four", vec![1, 2, 3, 4])]);

    fn panic_on_seven(bytes: &[u8]) {
        assert!(!bytes.contains(&7), "there is a seven");
    }

    #[test]
    fn failing_input_is_saved_and_reproduces_the_failure() {
        let directory = tempfile::tempdir().unwrap();
        let crash_directory = directory.path().join("not there yet");
        let arguments = ["fuzz", "--seconds", "600", "--seed", "5", "--out", crash_directory.to_str().unwrap()];
        let Command { fuzz: flags } = Command::parse_from(arguments);

        assert_eq!(fuzz_target(&flags, &FAILING_TARGET, &Arc::default()).unwrap(), 1);
        let file = crash_directory.join("crash-fails-5");
        let input = fs::read(&file).expect("the input was saved");
        assert_eq!(try_input(&FAILING_TARGET, &input), Err("there is a seven".to_owned()));

        assert_eq!(
            replay_input(&flags, &FAILING_TARGET, &file).unwrap(),
            ExitCode::from(1),
            "the saved input fails again"
        );
        fs::write(&file, [1, 2, 3]).unwrap();
        assert_eq!(replay_input(&flags, &FAILING_TARGET, &file).unwrap(), ExitCode::SUCCESS);

        // The file now contains something else, so the next failure must not replace it.
        assert_eq!(fuzz_target(&flags, &FAILING_TARGET, &Arc::default()).unwrap(), 1);
        assert_eq!(fs::read(&file).unwrap(), [1, 2, 3]);
        assert_eq!(fs::read(crash_directory.join("crash-fails-5-2")).unwrap(), input);
    }

    #[test]
    fn error_includes_an_input_that_cannot_be_saved() {
        // The crash directory can't be created, because a file already has its name.
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("a file");
        fs::write(&file, "").unwrap();
        let Command { fuzz: flags } = Command::parse_from(["fuzz", "--out", file.to_str().unwrap()]);

        let crash = Crash { input: vec![b'a', 7], message: "there is a seven".to_owned() };
        let error = format!("{:#}", report_failure(&flags, &FAILING_TARGET, &crash).unwrap_err());
        assert!(error.contains(r#"cannot save the failing input "a\x07" to "#), "{error}");
    }

    #[test]
    fn arguments_are_quoted_for_the_shell() {
        let cases =
            [("./crash-frames-1", "./crash-frames-1"), ("a b", "'a b'"), ("it's", r"'it'\''s'"), ("$x", "'$x'")];
        for (argument, expected) in cases {
            assert_eq!(quoted(argument), expected);
        }
    }
}
