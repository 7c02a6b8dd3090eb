//! Flags for `paxos problems`, which generates problem sheets and their answers.
//!
//! The doc comments on the flags are their `--help` text.

use std::path::PathBuf;

use clap::Args;

use crate::output::OutputDirectory;

const PROBLEMS_HELP: &str = "\
Examples:
  cargo paxos problems --seed 1                     write the sheets into problems-1
  cargo paxos problems --seed 80417253 --out exam   write a different set of problems into exam
  cargo paxos run problems-1/1.script               replay the run behind an answer

The command writes problems.md, answers.md with explanations, and the scripts that the answers refer to. There are \
four kinds of problem, each posed for both single-decree Paxos and a replicated log: what is chosen, what must be \
proposed, whether a set of votes can arise, and which step breaks a rule.

The same seed produces the same files on every machine. For an exam, pick a long seed and hand out only problems.md, \
which doesn't reveal the seed.

Exit code: 0 the files were written; 2 invalid arguments, or the directory is not empty; 4 a file could not be \
written.";

/// Generate a problem sheet for students and a separate answer sheet
#[derive(Args)]
#[command(after_help = PROBLEMS_HELP)]
pub struct Problems {
    /// Seed that selects the problems
    #[arg(long)]
    pub seed: u64,
    /// New or empty directory for the files [default: problems-SEED]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print the paths of the files as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl Problems {
    /// Returns the output directory, which defaults to `problems-SEED`.
    #[must_use]
    pub fn directory(&self) -> PathBuf {
        self.out.clone().unwrap_or_else(|| format!("problems-{}", self.seed).into())
    }

    /// Checks that the output directory is new or empty, so that no file is overwritten.
    pub(crate) fn check(&self) -> Result<(), String> {
        OutputDirectory::check_empty(&self.directory(), "--out").map_err(|error| error.to_string())
    }
}
