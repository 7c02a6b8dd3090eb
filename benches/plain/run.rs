//! Makes a plain `cargo run` start `paxos-quick`, the program behind `cargo paxos`.
//!
//! `cargo run` only looks for programs among the workspace's default members. If `paxos-quick` were one of them,
//! `cargo test` would compile it, and its features would add the whole network stack to `cargo bench`.

use std::{
    env, io,
    process::{Command, ExitCode},
};

fn main() -> io::Result<ExitCode> {
    // This program is `TARGET_DIRECTORY/PROFILE/plain`, except that the `dev` profile builds into `debug`.
    let program = env::current_exe()?;
    let profile_directory = program.parent().expect("a program is in a directory");
    let target_directory = profile_directory.parent().expect("cargo builds each profile in a subdirectory");
    let profile = profile_directory.file_name().filter(|name| *name != "debug").unwrap_or("dev".as_ref());

    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["run", "--package", "paxos-quick"]);
    if let Some(manifest) = env::var_os("CARGO_MANIFEST_PATH") {
        cargo.arg("--manifest-path").arg(manifest);
    }
    cargo.arg("--target-dir").arg(target_directory).arg("--profile").arg(profile);
    cargo.arg("--").args(env::args_os().skip(1));

    exec(cargo)
}

/// Replaces this process with `cargo`, so that signals reach the real program.
#[cfg(unix)]
fn exec(mut cargo: Command) -> io::Result<ExitCode> {
    Err(std::os::unix::process::CommandExt::exec(&mut cargo))
}

/// Runs `cargo` as a child process and passes on its exit code.
#[cfg(not(unix))]
fn exec(mut cargo: Command) -> io::Result<ExitCode> {
    let code = cargo.status()?.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
}
