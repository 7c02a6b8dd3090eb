//! Builds the program for a command that this program lacks, if it is missing or out of date, and runs it instead of
//! this one.

use std::{
    env,
    ffi::OsString,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
};

use anyhow::{Context as _, bail};

use crate::{
    cargo::{cargo, executable},
    output::on_stderr,
    replay::Run,
    workspace,
};

/// Builds `program` if necessary, and runs it with the arguments of this process.
///
/// # Errors
///
/// If it cannot be built or started.
pub fn run(program: &Program) -> anyhow::Result<ExitCode> {
    replace_with(&build(program)?, env::args_os().skip(1))
}

/// Runs another program instead of this one.
pub(crate) fn replace_with(program: &Path, arguments: impl Iterator<Item = OsString>) -> anyhow::Result<ExitCode> {
    let mut command = Command::new(program);
    command.args(arguments);
    #[cfg(unix)]
    {
        // The new program replaces this one and keeps its process ID. So it receives the signals for this process, and
        // the caller gets its exit code.
        let error = std::os::unix::process::CommandExt::exec(&mut command);
        Err(error).with_context(|| format!("cannot start {}", program.display()))
    }
    #[cfg(not(unix))]
    wait_for(command)
}

/// Runs the small program like [`run`], for a script that this program has already read. If the script came from a
/// pipe, the small program cannot read it again. Then it gets a temporary file with `text`, the text of the script.
///
/// # Errors
///
/// The same as for [`run`], and if the temporary file cannot be written.
pub fn replay(run: &Run, text: &str) -> anyhow::Result<ExitCode> {
    if run.file.is_file() {
        return self::run(&SMALL);
    }
    let mut copy = tempfile::NamedTempFile::new().context("cannot create a temporary file for the script")?;
    copy.write_all(text.as_bytes()).context("cannot copy the script to a temporary file")?;
    let mut command = Command::new(build(&SMALL)?);
    let is_script = |argument: &OsString| *argument == run.file;
    command.args(env::args_os().skip(1).map(|it| if is_script(&it) { copy.path().into() } else { it }));
    wait_for(command)
}

/// Starts another program, waits until it ends, and returns its exit code. At Ctrl-C, both programs receive the signal.
/// This one ignores it, and the other one decides what to do.
pub(crate) fn wait_for(mut command: Command) -> anyhow::Result<ExitCode> {
    ctrlc::set_handler(|| {}).context("cannot install a handler for Ctrl-C")?;
    let status = command.status().with_context(|| format!("cannot start {}", command.get_program().display()))?;
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
}

/// Builds the program with cargo, and returns its path. Cargo shows its progress, and does nothing if the program is up
/// to date.
pub(crate) fn build(program: &Program) -> anyhow::Result<PathBuf> {
    let root = workspace::root().context(
        "cannot find the source code that this command is built from\n\
         help: run `cargo paxos` in a clone of the repository",
    )?;
    let is_built = env::current_exe().ok().and_then(|this| Some(this.parent()?.parent()?.join(program.path)));
    if !is_built.is_some_and(|program| program.with_extension(env::consts::EXE_EXTENSION).exists()) {
        on_stderr(program.first_use);
    }
    let mut build = cargo();
    build.args(["build", "--profile", program.profile, "--package", program.package, "--manifest-path"]);
    build.arg(root.join("Cargo.toml"));
    if let Some(config) = program.config {
        build.arg("--config").arg(root.join(config));
    }
    build.args(program.options).env("PAXOS_WITHOUT_COMMIT", "1"); // see `version.rs`
    build.arg("--message-format=json-render-diagnostics").stdin(Stdio::null()).stderr(Stdio::inherit());
    let built = build.output().with_context(|| format!("cannot start cargo to build {}", program.package))?;
    if !built.status.success() {
        bail!("cannot build {}: see cargo's errors above", program.package);
    }
    let program = executable(&String::from_utf8_lossy(&built.stdout));
    program.context("cargo built the program but did not report its path")
}

/// A program that is built when it is first used.
pub struct Program {
    package: &'static str,
    profile: &'static str,
    /// Other options of `cargo build`.
    options: &'static [&'static str],
    /// A file with further settings of cargo, from the root of the workspace.
    config: Option<&'static str>,
    /// The path of the built program in the target directory.
    path: &'static str,
    /// The message for the user before the first build.
    first_use: &'static str,
}

/// The whole program, for the commands of the laboratory. They do not need the nodes of `etcd`.
pub const WHOLE: Program = Program {
    package: "paxos-cli",
    profile: "laboratory",
    options: &["--no-default-features"],
    config: None,
    path: "laboratory/paxos",
    first_use: FIRST_USE,
};

/// The command `bench`, and the nodes that it measures.
pub const COMPARISON: Program = Program {
    package: "paxos-compare",
    profile: "quick",
    options: &[],
    config: Some("laboratory/paxos-compare/optimised.toml"),
    path: "quick/paxos-compare",
    first_use: "Building the benchmark with optimisation. The first build takes a few minutes.",
};

/// A program with the mutants, their scripts and the command `play`. It is small, and needs no optimisation.
pub const SMALL: Program = Program {
    package: "paxos-play",
    profile: "quick",
    options: &[],
    config: None,
    path: "quick/paxos-play",
    first_use: "Building the program for mutants, `play` and store scripts. The first build takes about a minute.",
};

/// The command `lab`. It has the sources of the judge.
pub const LABS: Program = Program {
    package: "paxos-course",
    profile: "quick",
    options: &[],
    config: None,
    path: "quick/paxos-course",
    first_use: "Building the program for the labs. The first build takes a few seconds.",
};

/// The command `problems`.
pub const PROBLEMS: Program = Program {
    package: "paxos-problems",
    profile: "quick",
    options: &[],
    config: None,
    path: "quick/paxos-problems",
    first_use: "Building the program for `problems`. The first build takes a few seconds.",
};

/// The nodes of the command `etcd`. They need a gRPC server.
pub(crate) const ETCD: Program = Program {
    package: "paxos-etcd",
    profile: "quick",
    options: &["--no-default-features"],
    config: None,
    path: "quick/paxos-etcd",
    first_use: "Building the etcd-compatible server. The first build takes about a minute.",
};

/// The same nodes with optimisation.
pub(crate) const FAST_ETCD: Program = Program {
    package: "paxos-etcd",
    profile: "fastest",
    options: &[],
    config: None,
    path: "fastest/paxos-etcd",
    first_use: "Building the etcd-compatible server with optimisation. The first build takes several minutes.",
};

const FIRST_USE: &str = "\
This command belongs to the laboratory, which contains the searches and simulations.
Building the laboratory with optimisation. The first build takes several minutes.
If you stop it with Ctrl-C, the next laboratory command will resume it.";
