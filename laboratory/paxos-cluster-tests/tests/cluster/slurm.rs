//! Tests `docs/scripts/sweep.slurm`, the book's script for splitting a sweep (a simulation of many seeds) across a
//! Slurm cluster. The commands and their expected output are in `tests/transcripts/slurm.txt`.

use crate::local::transcript::run_transcript;

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_resubmitted_part_runs_the_same_seeds() {
    run_transcript("slurm");
}
