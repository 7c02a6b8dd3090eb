//! Launches other programs for the commands that `cargo paxos` doesn't contain. Each program is built with cargo if it
//! is missing or out of date, and then takes the place of this process.
//!
//! The constants at the end describe the programs. Most belong to the *laboratory*, the tools that test and compare the
//! protocols.

use std::{
    env,
    ffi::OsString,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
};

use anyhow::{Context as _, bail};

use crate::{
    cargo::{built_executable, cargo},
    output::on_stderr,
    replay::Run,
    workspace,
};

/// Builds `program` if necessary, and runs it with this process's arguments.
///
/// # Errors
///
/// If the program can't be built or started.
pub fn run(program: &Program) -> anyhow::Result<ExitCode> {
    replace_with(&build(program)?, env::args_os().skip(1))
}

/// Runs another program in place of this one. On Unix, this returns only on an error. Elsewhere, the program runs as a
/// child process.
pub(crate) fn replace_with(program: &Path, arguments: impl Iterator<Item = OsString>) -> anyhow::Result<ExitCode> {
    let mut command = Command::new(program);
    command.args(arguments);
    #[cfg(unix)]
    {
        // The new program replaces this one and keeps its process ID, so it receives this process's signals and the
        // caller gets its exit code.
        let error = std::os::unix::process::CommandExt::exec(&mut command);
        Err(error).with_context(|| format!("cannot start {}", program.display()))
    }
    #[cfg(not(unix))]
    run_to_completion(command)
}

/// Runs [`PLAY`] like [`run`], for a script whose `text` this program has already read. A script that came from a pipe
/// can't be read again, so it is passed on in a temporary file.
///
/// # Errors
///
/// The same as for [`run`], or if the temporary file can't be written.
pub fn replay(options: &Run, text: &str) -> anyhow::Result<ExitCode> {
    if options.file.is_file() {
        return run(&PLAY);
    }

    let mut script_copy = tempfile::NamedTempFile::new().context("cannot create a temporary file for the script")?;
    script_copy.write_all(text.as_bytes()).context("cannot copy the script to a temporary file")?;

    let mut command = Command::new(build(&PLAY)?);
    let is_script = |argument: &OsString| *argument == options.file;
    let substitute_copy = |argument: OsString| if is_script(&argument) { script_copy.path().into() } else { argument };
    command.args(env::args_os().skip(1).map(substitute_copy));
    run_to_completion(command)
}

/// Runs `command` to completion and returns its exit code, or 1 if a signal killed it. Ctrl-C reaches both processes,
/// so this one ignores it and lets the child decide what to do.
pub(crate) fn run_to_completion(mut command: Command) -> anyhow::Result<ExitCode> {
    ctrlc::set_handler(|| {}).context("cannot install a handler for Ctrl-C")?;
    let status = command.status().with_context(|| format!("cannot start {}", command.get_program().display()))?;
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
}

/// Builds `program` with cargo and returns the path of its executable. Cargo shows its own progress, and does nothing
/// if the program is up to date.
pub(crate) fn build(program: &Program) -> anyhow::Result<PathBuf> {
    let root = workspace::root().context(
        "cannot find the source code that this command is built from\n\
         help: run `cargo paxos` in a clone of the repository",
    )?;

    // Warn the user if this is the first build, which takes a while. This executable is in `TARGET/PROFILE/`, so the
    // target directory is two levels up.
    let expected_path = env::current_exe()
        .ok()
        .and_then(|executable| Some(executable.parent()?.parent()?.join(program.executable_path)));
    if !expected_path.is_some_and(|path| path.with_extension(env::consts::EXE_EXTENSION).exists()) {
        on_stderr(program.build_notice);
    }

    let mut command = cargo();
    command.args(["build", "--profile", program.profile, "--package", program.package, "--manifest-path"]);
    command.arg(root.join("Cargo.toml"));
    if let Some(config) = program.cargo_config {
        command.arg("--config").arg(root.join(config));
    }
    command.args(program.build_options).env("PAXOS_WITHOUT_COMMIT", "1"); // a compiled-in commit would force rebuilds
    command.arg("--message-format=json-render-diagnostics").stdin(Stdio::null()).stderr(Stdio::inherit());

    let output = command.output().with_context(|| format!("cannot start cargo to build {}", program.package))?;
    if !output.status.success() {
        bail!("cannot build {}: see cargo's errors above", program.package);
    }
    let path = built_executable(&String::from_utf8_lossy(&output.stdout));
    path.context("cargo built the program but did not report its path")
}

/// A program that is built on first use.
pub struct Program {
    package: &'static str,
    profile: &'static str,
    /// Extra options for `cargo build`.
    build_options: &'static [&'static str],
    /// A file with extra cargo configuration, relative to the workspace root.
    cargo_config: Option<&'static str>,
    /// The path of the executable, relative to the target directory.
    executable_path: &'static str,
    /// The message to print before the first build.
    build_notice: &'static str,
}

/// The full `paxos` binary, for the laboratory's commands. It is built without the `etcd` nodes, which those commands
/// don't need.
pub const FULL: Program = Program {
    package: "paxos-cli",
    profile: "laboratory",
    build_options: &["--no-default-features"],
    cargo_config: None,
    executable_path: "laboratory/paxos",
    build_notice: LABORATORY_BUILD_NOTICE,
};

/// The program for the `bench` command, including the nodes that it measures.
pub const BENCH: Program = Program {
    package: "paxos-compare",
    profile: "quick",
    build_options: &[],
    cargo_config: Some("laboratory/paxos-compare/optimised.toml"),
    executable_path: "quick/paxos-compare",
    build_notice: "Building the benchmark with optimisation. The first build takes a few minutes.",
};

/// The program for the `check` command.
pub const CHECK: Program = Program {
    package: "paxos-lenses",
    profile: "quick",
    build_options: &["--no-default-features"],
    cargo_config: Some("laboratory/paxos-lenses/optimised.toml"),
    executable_path: "quick/paxos-checker",
    build_notice: "Building the model checker with optimisation. The first build takes several minutes.\n\
                   To check an edit to a role, `cargo check-roles basic` (or multi, or small) is much faster.",
};

/// The program for the `play` command, and for mutants (protocols with one deliberate bug) and their scripts. It is
/// small and doesn't need optimisation.
pub const PLAY: Program = Program {
    package: "paxos-play",
    profile: "quick",
    build_options: &[],
    cargo_config: None,
    executable_path: "quick/paxos-play",
    build_notice: "Building the program for mutants, `play` and store scripts. The first build takes about a minute.",
};

/// The program for the `lab` command. It contains the grader's source code.
pub const LABS: Program = Program {
    package: "paxos-course",
    profile: "quick",
    build_options: &["--no-default-features"],
    cargo_config: None,
    executable_path: "quick/paxos-course",
    build_notice: "Building the program for the labs. The first build takes a few seconds.",
};

/// The same program as [`LABS`], with the sandbox that only `lab grade` needs.
pub const LABS_WITH_SANDBOX: Program = Program { build_options: &[], ..LABS };

/// The program for the `problems` command.
pub const PROBLEMS: Program = Program {
    package: "paxos-problems",
    profile: "quick",
    build_options: &[],
    cargo_config: None,
    executable_path: "quick/paxos-problems",
    build_notice: "Building the program for `problems`. The first build takes a few seconds.",
};

/// The nodes for the `etcd` command, which need a gRPC server.
pub(crate) const ETCD: Program = Program {
    package: "paxos-etcd",
    profile: "quick",
    build_options: &["--no-default-features"],
    cargo_config: None,
    executable_path: "quick/paxos-etcd",
    build_notice: "Building the etcd-compatible server. The first build takes about a minute.",
};

/// The same nodes as [`ETCD`], built with optimisation.
pub(crate) const OPTIMISED_ETCD: Program = Program {
    package: "paxos-etcd",
    profile: "fastest",
    build_options: &[],
    cargo_config: None,
    executable_path: "fastest/paxos-etcd",
    build_notice: "Building the etcd-compatible server with optimisation. The first build takes several minutes.",
};

const LABORATORY_BUILD_NOTICE: &str = "\
This command belongs to the laboratory, which contains the simulations and fault tests.
Building the laboratory with optimisation. The first build takes about 15 minutes on two slow cores.
If you stop it with Ctrl-C, the next laboratory command will resume it.";
