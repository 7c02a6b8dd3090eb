//! `cargo xtask prove`: runs `paxos-proof`, which has the options and the exit codes.

use std::path::Path;
use std::process::ExitCode;

use crate::ci::cargo;

pub(crate) fn run(root: &Path, arguments: &[&str]) -> ExitCode {
    let mut command = cargo();
    command.args(["run", "--quiet", "--package", "paxos-proof", "--"]).args(arguments).current_dir(root);
    match command.status().map(|status| status.code()) {
        Ok(Some(code @ 0..=2)) => return ExitCode::from(code as u8),
        Ok(_) => eprintln!("error: nothing is proved. The proved crates must compile: see the messages above"),
        Err(error) => eprintln!("error: cargo did not start: {error}"),
    }
    ExitCode::from(2)
}
