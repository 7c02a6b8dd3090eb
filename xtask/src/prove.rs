//! `cargo xtask prove`: builds and runs `paxos-proof`, which proves the safety of the protocols' source code. That
//! program defines the options and the exit codes.

use std::path::Path;
use std::process::ExitCode;

use crate::ci::cargo;

/// Runs the prover and forwards its exit code: 0 if everything was proved, 1 if an invariant couldn't be proved, and 2
/// for other errors. A build failure or a crash also results in 2.
pub(crate) fn run(root: &Path, arguments: &[&str]) -> ExitCode {
    let mut command = cargo();
    command.args(["run", "--quiet", "--package", "paxos-proof", "--"]).args(arguments).current_dir(root);

    match command.status().map(|status| status.code()) {
        Ok(Some(code @ 0..=2)) => return ExitCode::from(code as u8),
        Ok(_) => eprintln!(
            "error: the prover failed to build or crashed (see the output above)\n\
             note: the proof is incomplete. The prover can only run if the crates that it proves compile"
        ),
        Err(error) => eprintln!("error: cannot start cargo: {error}"),
    }
    ExitCode::from(2)
}
