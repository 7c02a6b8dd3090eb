//! The `paxos problems` command, which uses a seed to generate a problem sheet and an answer sheet with explanations.
//!
//! The generator keeps producing random candidates for each problem until it finds one that makes a worthwhile
//! exercise. The answer comes from running the real Paxos roles, and the code that writes the explanation asserts that
//! it agrees with them.
//!
//! Read the source in this order:
//!
//! 1. `roles.rs` runs the real acceptor, proposer and learner to find out what they do.
//! 2. `run.rs` executes ballots one after another and writes their script. It also explains why this covers all runs.
//! 3. `chosen.rs`, `propose.rs`, `arise.rs` and `broken.rs` generate the four kinds of problem.
//! 4. `draw.rs` provides the random numbers, and `text.rs` formats lists and tables.
//!
//! `docs/src/exercises.md` includes some of the problems. Run `UPDATE_GOLDEN=1 cargo test -p paxos-problems` to
//! regenerate them.

mod roles;
mod run;

mod arise;
mod broken;
mod chosen;
mod propose;

mod draw;
mod text;

use std::{fs::File, io::Write as _, process::ExitCode};

use anyhow::Context as _;
use paxos_quick::{
    flags::problems::Problems,
    output::{OutputDirectory, tell},
};
use serde_json::json;

use crate::{draw::Draw, roles::Protocol, run::Run};

/// Runs the command `problems`.
///
/// # Errors
///
/// If the directory is not empty, or a file cannot be written.
pub fn run(flags: &Problems) -> anyhow::Result<ExitCode> {
    let directory = OutputDirectory::new(Some(&flags.directory()), "--out", "", true)?;
    let mut paths = Vec::new();
    for (name, text) in files(flags.seed) {
        let path = directory.path().join(name);
        let written = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        written.with_context(|| format!("cannot write {}", path.display()))?;
        paths.push(path.display().to_string());
    }
    let (problems, answers, scripts) = (&paths[0], &paths[1], &paths[2..]);
    tell(
        flags.json,
        &json!({"seed": flags.seed, "problems": problems, "answers": answers, "scripts": scripts}),
        format_args!(
            "Wrote {problems} for the students.\nWrote {answers} and {} scripts for the teacher.",
            scripts.len()
        ),
    );
    Ok(ExitCode::SUCCESS)
}

/// A problem and its answer, in Markdown.
struct Problem {
    question: String,
    answer: String,
    /// The runs that the answer names, each with the name of its script.
    runs: Vec<(String, Run)>,
}

/// The names and contents of the files: the problems, the answers, and then the scripts.
fn files(seed: u64) -> Vec<(String, String)> {
    // With the seed, a student could print the answers. So only their sheet names it.
    let mut questions = format!("# Problems on Paxos\n\nGive a reason for each answer.\n\n{ASSUMPTIONS}");
    let mut answers =
        format!("# Answers for seed {seed}\n\n`cargo paxos run FILE` replays any script in this directory.\n");
    let mut scripts = Vec::new();
    for number in 1..=COUNT {
        let (title, problem) = problem(seed, number);
        questions += &format!("\n## {number}. {title}\n\n{}\n", problem.question);
        answers += &format!("\n## {number}. {title}\n\n{}\n", problem.answer);
        scripts.extend(problem.runs.into_iter().map(|(name, run)| (name, run.script)));
    }
    [("problems.md".to_owned(), questions), ("answers.md".to_owned(), answers)].into_iter().chain(scripts).collect()
}

/// The title and the problem with this number. Odd numbers are about one decision, even ones about a log.
fn problem(seed: u64, number: usize) -> (String, Problem) {
    let (protocol, about) =
        if number % 2 == 1 { (Protocol::Basic, "Basic Paxos") } else { (Protocol::Log, "Multi-Paxos") };
    let draw = &mut Draw::new(seed, number);
    let (title, problem) = match number {
        1 | 2 => ("what is chosen?", chosen::problem(draw, protocol, number)),
        3 => ("what must be proposed?", propose::for_one_decision(draw)),
        4 => ("what must be proposed?", propose::for_a_log(draw)),
        5 | 6 => ("can these votes arise?", arise::problem(draw, protocol, number)),
        _ => ("which step breaks a rule?", broken::problem(draw, protocol)),
    };
    (format!("{about}: {title}"), problem)
}

const COUNT: usize = 8;

const ASSUMPTIONS: &str = "\
- A quorum is a majority of the acceptors. Each ballot has one proposer, and b1.1 < b1.2 < b1.3 and so on.
- Messages can be lost, delayed or duplicated. Nodes can crash, but keep their promises and votes.
- A vote also counts as a promise for its ballot.
- A proposer acts on the first majority of promises. Its clients can ask for any value.
- In a log, one promise covers all slots. The proposer is the leader and fills holes with no-ops.
";

#[cfg(test)]
mod tests;
