//! The program that `paxos lab` builds with the node of a student.

use std::{env, fs, io::stdin, process::ExitCode, time::Duration};

use crate::{Design, Failed, Judge, Stage, pulse::Pulse};

/// The whole `main` of this program. It has two uses:
///
/// - With the file of a saved run as its argument, it repeats this run in its main thread, and prints each event. The
///   exit code is 1 if the run still fails, and 2 if the file is invalid.
/// - With `--report SEED STAGE short`, it judges one stage for `paxos lab`. With `whole` instead of `short`, it does
///   not shorten the run. The first line of its input is a secret, which marks the verdict. So the node cannot print a
///   verdict of its own.
#[must_use]
pub fn main(design: Design) -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let result = match &arguments[..] {
        [option, seed, stage, length] if option == "--report" => {
            let stage = Stage::ALL.into_iter().find(|known| (*known as u8).to_string() == *stage);
            let report = |(seed, stage)| report(&Judge::new(design, seed), stage, length == "short");
            seed.parse().ok().zip(stage).map(report).ok_or_else(|| "expected a seed and a stage".to_owned())
        }
        [file] => repeat(&Judge::new(design, 0), file).map_err(|error| format!("cannot replay {file}: {error}")),
        _ => Err("expected the path of a saved run".to_owned()),
    };
    ExitCode::from(result.map_or_else(
        |error| {
            eprintln!("error: {error}");
            2
        },
        |has_passed| u8::from(!has_passed),
    ))
}

fn repeat(judge: &Judge, file: &str) -> Result<bool, String> {
    let saved = fs::read_to_string(file).map_err(|error| error.to_string())?;
    let mistake = judge.repeat(&saved, |line| println!("{line}"))?;
    match &mistake {
        Some(mistake) => println!("\nThe run fails: {mistake}."),
        None => println!("\nThis run passes."),
    }
    Ok(mistake.is_none())
}

/// Prints the fields that the judge of the other labs has too: see `report` in `paxos-labs`.
fn report(judge: &Judge, stage: Stage, shortens: bool) -> bool {
    let secret = stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    Pulse::listen();
    let Failed { mistake, story, saved, drawing } = judge.stage(stage, shortens, PATIENCE).err().unwrap_or_default();
    let fields = [&secret, &mistake, &format!("\n{story}"), "", "0", "", "", &saved, "", &drawing];
    print!("{}", fields.map(|field| format!("{field}\u{1e}")).concat());
    mistake.is_empty()
}

/// A step takes microseconds, also on a slow machine.
const PATIENCE: Duration = Duration::from_secs(3);
