//! Builds a program with the answer of a student. Neither the times of files nor the settings of cargo may change the
//! result.

use std::{
    env, fs,
    hash::{DefaultHasher, Hasher as _},
    path::PathBuf,
    process::{Command, Stdio},
    sync::LazyLock,
};

use anyhow::{Context as _, bail};
use paxos_quick::{
    cargo::{built_executable, cargo},
    output::on_stderr,
};
use serde_json::Value;

use super::{BUILD, COPY, FIRST_BUILD, JUDGED, NO_CARGO, Part, Program, Verdict};
use crate::{
    files::{hash_files, remove, without_dots, write},
    limits::{begin_group, read, wait},
};

/// Builds a program, and returns its file. Returns the verdict if the answer cannot be built.
pub(crate) fn build(program: &Program) -> anyhow::Result<Result<PathBuf, Verdict>> {
    let Program { package, lab, part, is_graded, stop, .. } = program;
    let (target, features, first_use) = program.settings();
    let (name, library) = match part {
        Part::Node => ("node", "paxos_lab_node"),
        Part::Comparison => ("comparison", "paxos_bench"),
        Part::Stages { .. } | Part::Replay => (JUDGED, "paxos_project"),
        Part::Search | Part::Suite | Part::Page => (JUDGED, "paxos_labs"),
    };
    let mark = without_dots(&package.join(target)).join(format!(".built-{features}"));
    let is_first = !mark.exists();
    fetch(program, features)?;
    forget_other_sources(program, target)?;
    if is_first {
        on_stderr(first_use);
    }
    let mut build = cargo_for(program, "rustc");
    build.args(["--release", "--offline", "--locked", "--bin", name, "--target-dir", target]);
    build.args(["--no-default-features", "--features", features]);
    // Cargo lists what it has built on its output. It shows the errors to a student as text.
    build.arg(if *is_graded { "--message-format=json" } else { "--message-format=json-render-diagnostics" });
    build.args((!is_first).then_some("--quiet")).stdin(Stdio::null()).stdout(Stdio::piped());
    // With the checks, a subtraction such as `slot - alpha` names its line instead of giving a huge number.
    build.args(["--", "-Coverflow-checks=on"]).args(lab.map(|lab| format!("--remap-path-prefix={COPY}=src/{lab}.rs")));
    if *part == Part::Replay {
        build.args(["-Copt-level=0", "-Cdebuginfo=2", "-Cstrip=none"]);
    }
    if *is_graded {
        build.stderr(Stdio::null());
        begin_group(&mut build);
    }
    let mut child = build.spawn().context(NO_CARGO)?;
    let built = read(child.stdout.take());
    let limit = if *is_graded { BUILD } else { FIRST_BUILD };
    let Some(status) = wait(&mut child, limit, stop)? else {
        let seconds = limit.as_secs();
        bail!("the compiler did not finish within {seconds} seconds. If the machine is busy, try again later");
    };
    let messages = built.finish();
    if !status.success() && !messages.contains(&format!("\"name\":\"{library}\"")) {
        // With `grade`, cargo's errors are hidden, and this error goes into a table.
        let help = if *is_graded { "" } else { "\nhelp: see cargo's errors above" };
        bail!("cannot build the libraries that the lab needs, so the answer was not compiled{help}");
    }
    write(&mark, "")?;
    if !status.success() {
        let error = first_error(&messages);
        if *is_graded && error.is_none() {
            bail!("the compiler failed without reporting an error in the answer. Check for a full disk or low memory");
        }
        return Ok(Err(Verdict::NotCompiled(error)));
    }
    built_executable(&messages).map(Ok).context("cargo did not report the path of the program that it built")
}

/// The first error of the compiler in the messages of cargo, with its line. An error of the linker or the disk has no
/// line.
pub(super) fn first_error(messages: &str) -> Option<String> {
    let message = |line| Some(serde_json::from_str::<Value>(line).ok()?["message"].take());
    messages.lines().filter_map(message).filter(|message| message["level"] == "error").find_map(|error| {
        let place = error["spans"].as_array()?.iter().find(|span| span["is_primary"] == true)?;
        let text = error["message"].as_str()?;
        // If a function is missing, the line is one of the judge.
        let is_in_judge = place["file_name"].as_str().is_some_and(|file| file.ends_with(&format!("{JUDGED}.rs")));
        Some(if is_in_judge { text.to_owned() } else { format!("line {}: {text}", place["line_start"]) })
    })
}

/// A command of cargo without the settings of this machine. They could turn a warning into an error or a panic into a
/// crash, build for another system, or keep the programs of several students in one folder. Variables take precedence
/// over the files of cargo.
fn cargo_for(program: &Program, command: &str) -> Command {
    let mut cargo = cargo();
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PROFILE_")) {
        cargo.env_remove(name);
    }
    let (target, ..) = program.settings();
    cargo.envs([
        ("CARGO_ENCODED_RUSTFLAGS", "-Cdebug-assertions=off"),
        ("CARGO_BUILD_WARNINGS", "warn"),
        ("CARGO_BUILD_BUILD_DIR", &format!("{{workspace-root}}/{target}")),
        ("CARGO_PROFILE_RELEASE_PANIC", "unwind"),
        ("CARGO_PROFILE_RELEASE_OVERFLOW_CHECKS", "false"),
    ]);
    // The limits of the judge for time and stacks are made for the level in its manifest.
    if program.lab.is_some() {
        cargo.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "1");
    }
    cargo.arg(command).args(HOST.iter().flat_map(|host| ["--target", host])).current_dir(&program.package);
    cargo
}

/// The name of this system. `None` if cargo does not start. An old cargo does not know the word `host-tuple`, and would
/// complain about this word instead of its own version.
static HOST: LazyLock<Option<String>> = LazyLock::new(|| {
    let version = cargo().arg("-vV").output().ok()?.stdout;
    String::from_utf8_lossy(&version).lines().find_map(|line| Some(line.strip_prefix("host: ")?.to_owned()))
});

/// `cargo fetch` would also need the crates of other systems and other labs. Those of this build are usually here
/// already.
fn fetch(program: &Program, features: &str) -> anyhow::Result<()> {
    let fetch = |options: &[&str], errors: Stdio| {
        let mut tree = cargo_for(program, "tree");
        tree.args(["--quiet", "--edges=normal,build", "--no-default-features", "--features", features]);
        tree.args(options).stdout(Stdio::null()).stderr(errors).status().context(NO_CARGO)
    };
    if !fetch(&["--offline"], Stdio::null())?.success() && !fetch(&[], Stdio::inherit())?.success() {
        bail!(
            "cannot fetch the crates that the lab needs. See cargo's errors above, and check your network connection"
        );
    }
    Ok(())
}

/// Cargo compares only the times of files. If the clock has gone back, it would keep the program with an earlier
/// answer.
fn forget_other_sources(program: &Program, target: &str) -> anyhow::Result<()> {
    let (name, sources) = match program.part {
        Part::Node => ("node", "src"),
        Part::Comparison => ("comparison", "src"),
        Part::Search | Part::Suite | Part::Page | Part::Stages { .. } | Part::Replay => {
            ("paxos-labs-answers", "judge/programs")
        }
    };
    let mut hasher = DefaultHasher::new();
    hash_files(&program.package.join(sources), &mut hasher);
    let hash = format!("{:016x}\n", hasher.finish());
    let mark = without_dots(&program.package.join(target)).join(".sources");
    if fs::read_to_string(&mark).is_ok_and(|built| built == hash) {
        return Ok(());
    }
    remove(std::slice::from_ref(&mark))?;
    // Newer versions of cargo clean only a folder with this file, but do not add it to a folder that exists.
    write(&mark.with_file_name("CACHEDIR.TAG"), "Signature: 8a477f597d28d172789f06886806bc55\n")?;
    let mut clean = cargo_for(program, "clean");
    clean.args(["--release", "--offline", "--package", name, "--target-dir", target]);
    let cleaned = clean.output().context(NO_CARGO)?;
    if !cleaned.status.success() {
        bail!("cannot remove the previous build with `cargo clean`: {}", String::from_utf8_lossy(&cleaned.stderr));
    }
    write(&mark, hash)
}
