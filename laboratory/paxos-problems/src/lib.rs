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
//! 3. `chosen.rs`, `propose.rs`, `possible_votes.rs` and `faulty_step.rs` generate the four kinds of problem.
//! 4. `random.rs` provides the random numbers, and `text.rs` formats lists and tables.
//!
//! `docs/src/exercises.md` includes some of the problems. Run `UPDATE_GOLDEN=1 cargo test -p paxos-problems` to
//! regenerate them.

mod roles;
mod run;

mod chosen;
mod faulty_step;
mod possible_votes;
mod propose;

mod random;
mod text;

use std::{fs::File, io::Write as _, process::ExitCode};

use anyhow::Context as _;
use paxos_quick::{
    flags::problems::Problems,
    output::{OutputDirectory, tell},
};
use serde_json::json;

use crate::{random::ProblemRng, roles::Protocol, run::Run};

/// Runs `paxos problems`, which writes the two sheets and their scripts to a directory.
///
/// # Errors
///
/// Returns an error if the directory isn't empty or a file can't be written.
pub fn run(flags: &Problems) -> anyhow::Result<ExitCode> {
    let keep_directory = true;
    let directory = OutputDirectory::new(Some(&flags.directory()), "--out", "", keep_directory)?;
    let mut paths = Vec::new();
    for (name, text) in generate_files(flags.seed) {
        let path = directory.path().join(name);
        let result = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        result.with_context(|| format!("cannot write {}", path.display()))?;
        paths.push(path.display().to_string());
    }

    let problem_sheet = &paths[0];
    let answer_sheet = &paths[1];
    let scripts = &paths[2..];
    tell(
        flags.json,
        &json!({"seed": flags.seed, "problems": problem_sheet, "answers": answer_sheet, "scripts": scripts}),
        format_args!(
            "Wrote {problem_sheet} for the students.\nWrote {answer_sheet} and {} scripts for the teacher.",
            scripts.len()
        ),
    );
    Ok(ExitCode::SUCCESS)
}

/// A problem and its answer, in Markdown.
struct Problem {
    question: String,
    answer: String,
    /// The runs that the answer refers to, each with the file name of its script.
    runs: Vec<(String, Run)>,
}

/// Returns the name and contents of each file: the problem sheet, the answer sheet and then the scripts.
fn generate_files(seed: u64) -> Vec<(String, String)> {
    // Only the answer sheet mentions the seed, because a student could use it to generate the answers.
    let mut problem_sheet = format!("# Problems on Paxos\n\nGive a reason for each answer.\n\n{ASSUMPTIONS_TEXT}");
    let mut answer_sheet =
        format!("# Answers for seed {seed}\n\n`cargo paxos run FILE` replays any script in this directory.\n");
    let mut scripts = Vec::new();

    for number in 1..=PROBLEM_COUNT {
        let (title, problem) = generate_problem(seed, number);
        problem_sheet += &format!("\n## {number}. {title}\n\n{}\n", problem.question);
        answer_sheet += &format!("\n## {number}. {title}\n\n{}\n", problem.answer);
        scripts.extend(problem.runs.into_iter().map(|(name, run)| (name, run.script)));
    }

    let mut files = vec![("problems.md".to_owned(), problem_sheet), ("answers.md".to_owned(), answer_sheet)];
    files.extend(scripts);
    files
}

/// Generates the problem with this number and returns it with its title. Odd-numbered problems are about Basic Paxos,
/// and even-numbered ones are about Multi-Paxos.
fn generate_problem(seed: u64, number: usize) -> (String, Problem) {
    let (protocol, protocol_name) =
        if number % 2 == 1 { (Protocol::Basic, "Basic Paxos") } else { (Protocol::Log, "Multi-Paxos") };
    let rng = &mut ProblemRng::new(seed, number);

    let (title, problem) = match number {
        1 | 2 => ("what is chosen?", chosen::generate(rng, protocol, number)),
        3 => ("what must be proposed?", propose::generate_basic(rng)),
        4 => ("what must be proposed?", propose::generate_log(rng)),
        5 | 6 => ("can these votes arise?", possible_votes::generate(rng, protocol, number)),
        _ => ("which step breaks a rule?", faulty_step::generate(rng, protocol)),
    };
    (format!("{protocol_name}: {title}"), problem)
}

/// The number of problems on a sheet.
const PROBLEM_COUNT: usize = 8;

/// The system model, which is printed at the top of the problem sheet.
const ASSUMPTIONS_TEXT: &str = "\
- A quorum is a majority of the acceptors. Each ballot has one proposer, and b1.1 < b1.2 < b1.3 and so on.
- Messages can be lost, delayed or duplicated. Nodes can crash, but keep their promises and votes.
- A vote also counts as a promise for its ballot.
- A proposer acts on the first majority of promises. Its clients can ask for any value.
- In a log, one promise covers all slots. The proposer is the leader and fills holes with no-ops.
";

#[cfg(test)]
mod tests;
