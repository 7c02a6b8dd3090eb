//! Launches benchmarks that live in other packages, so that every benchmark can be run in the same way.

#[allow(unreachable_pub, reason = "it is public in its own crate")]
#[path = "../../crates/paxos-quick/src/workspace.rs"]
mod workspace;

use std::{
    env,
    process::{Command, ExitCode},
};

/// Builds and runs a benchmark from `laboratory/rivals`, passing on this program's arguments. Those benchmarks compare
/// our log with other libraries, so they have their own workspace. Without the `--bench` flag that `cargo bench` adds,
/// the benchmark runs only as a test, as it does under `cargo test`.
///
/// # Panics
///
/// If cargo can't be started.
pub fn rivals(bench: &str) -> ExitCode {
    let subcommand = if env::args_os().any(|argument| argument == "--bench") { "bench" } else { "test" };
    let workspace_root = workspace::root().expect("benches/ is a folder of the workspace");
    let manifest = workspace_root.join("laboratory/rivals/Cargo.toml");
    run_cargo(&[subcommand, "--manifest-path", &manifest.to_string_lossy(), "--bench", bench, "--"])
}

/// Measures a three-process store with `paxos bench compare`. `setting` is passed to `--set` and may list several
/// values.
///
/// # Panics
///
/// If cargo can't be started.
pub fn store(setting: &str) -> ExitCode {
    let compare_command =
        ["run", "--release", "--package", "paxos-cli", "--", "bench", "compare", "--protocols", "multi"];
    let options = ["--on", "processes", "--set", "value=256", "--set", setting];
    run_cargo(&[&compare_command[..], &options].concat())
}

/// Runs cargo with `arguments` followed by this program's own arguments (except `--bench`), and returns its exit code.
fn run_cargo(arguments: &[&str]) -> ExitCode {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).args(env::args_os().skip(1).filter(|argument| argument != "--bench"));

    let status = command.status().expect("cannot run cargo");
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    ExitCode::from(code.unwrap_or(1))
}
