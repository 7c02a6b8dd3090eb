//! Compiles a submission in the sandbox.
//!
//! Cargo can't run there, because it reads the teacher's configuration and writes to the build that all answers share.
//! So cargo only builds the grader's libraries, before any answer is graded. Each answer is then compiled by `rustc`
//! alone, which can read those libraries and writes to a folder of its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{
    ANSWER_COPY_PATH, GRADER_BINARY, GRADER_SOURCE_PATH, NO_CARGO_ERROR, Program, ProgramKind, Verdict,
    build::{HOST_TARGET, answer_options, cargo_command, compilation_failure, run_cargo, wait_for_compiler},
};
use crate::{
    limits::{capture_output, use_new_process_group},
    sandbox::{Role, Sandbox},
};

/// Compiles answers without cargo, using libraries that are already built.
#[derive(Debug, Default)]
pub(crate) struct ConfinedCompiler {
    /// The libraries for each set of the grader's features.
    libraries: BTreeMap<&'static str, Libraries>,
}

/// The compiled libraries of one grader, and how to link an answer with them.
#[derive(Debug)]
struct Libraries {
    /// The root of the Rust installation that built them.
    sysroot: PathBuf,
    files: Vec<PathBuf>,
    /// The folders that contain `files`. They may also contain programs built from other answers.
    folders: BTreeSet<PathBuf>,
    /// The options that select the grader's features and direct dependencies.
    options: Vec<String>,
}

impl ConfinedCompiler {
    /// Builds the libraries that grading `program` requires, unless they are already built.
    pub(crate) fn prepare(&mut self, program: &Program) -> anyhow::Result<()> {
        if program.kind == ProgramKind::Suite {
            self.prepare(&Program { kind: ProgramKind::Search, ..program.clone() })?;
        }

        let (_, features, _) = program.build_settings();
        if !self.libraries.contains_key(features) {
            self.libraries.insert(features, Libraries::build(program)?);
        }
        Ok(())
    }

    /// Compiles `program` into the empty folder `out_dir`. Returns the path of its executable, or a verdict if the
    /// answer doesn't compile.
    pub(super) fn compile(&self, program: &Program, out_dir: &Path) -> anyhow::Result<Result<PathBuf, Verdict>> {
        let (_, features, _) = program.build_settings();
        let mut command = self.libraries[features].compiler_sandbox(program, out_dir).command()?;
        command.current_dir(&program.package_dir).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        use_new_process_group(&mut command);

        let mut child = command.spawn().context("cannot start the compiler")?;
        let stderr = capture_output(child.stderr.take());
        if !wait_for_compiler(program, &mut child)?.success() {
            let messages = stderr.finish();
            let diagnostics = messages.lines().filter_map(|line| serde_json::from_str(line).ok());
            return compilation_failure(program, diagnostics).map(Err);
        }

        // The GNU linker uses `chmod` for this, which the sandbox blocks. The folder has the permissions that it needs.
        let executable = out_dir.join(GRADER_BINARY);
        let permissions = fs::metadata(out_dir)?.permissions();
        fs::set_permissions(&executable, permissions).context("cannot make the compiled answer executable")?;
        Ok(Ok(executable))
    }
}

impl Libraries {
    fn build(program: &Program) -> anyhow::Result<Self> {
        // With this option, cargo builds the dependencies, but the compiler doesn't read the program itself.
        let (status, messages) = run_cargo(program, &["--print=sysroot".to_owned()])?;
        ensure!(status.success(), "cannot build the libraries that the lab needs\nhelp: see cargo's errors above");
        let sysroot = messages.lines().rfind(|line| Path::new(line).is_absolute());
        let sysroot = sysroot.context("the compiler did not report where it is installed")?;

        let mut files = Vec::new();
        let mut archives = BTreeMap::new();
        for message in messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            let target = &message["target"];
            if message["reason"] != "compiler-artifact" || target["crate_types"][0] == "bin" {
                continue;
            }

            for file in message["filenames"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                files.push(PathBuf::from(file));
                if let Some(name) = target["name"].as_str()
                    && file.ends_with(".rlib")
                {
                    archives.insert(name.to_owned(), file.to_owned());
                }
            }
        }

        let folders = files.iter().filter_map(|file| file.parent()).map(Path::to_owned).collect();
        Ok(Self { sysroot: sysroot.into(), files, folders, options: package_options(program, &archives)? })
    }

    /// Returns the sandbox that compiles `program` with the same settings as cargo would.
    fn compiler_sandbox(&self, program: &Program, out_dir: &Path) -> Sandbox {
        let mut arguments = vec![GRADER_SOURCE_PATH.to_owned(), format!("--out-dir={}", out_dir.display())];
        arguments.extend(MANIFEST_OPTIONS.map(str::to_owned));
        arguments.extend(HOST_TARGET.iter().map(|host| format!("--target={host}")));
        arguments.extend(self.folders.iter().map(|folder| format!("-Ldependency={}", folder.display())));
        arguments.extend_from_slice(&self.options);
        arguments.extend(answer_options(program));

        let mut readable = self.files.clone();
        readable.extend([GRADER_SOURCE_PATH, ANSWER_COPY_PATH].map(|file| program.package_dir.join(file)));
        // The root itself may be a folder such as `/usr` or `~/.local`, which holds much more than Rust.
        readable.extend(["lib", "lib64"].map(|folder| self.sysroot.join(folder)));

        Sandbox {
            role: Role::Compiler,
            program: self.sysroot.join("bin/rustc"),
            arguments,
            readable,
            listable: self.folders.iter().cloned().collect(),
            writable: out_dir.to_owned(),
        }
    }
}

/// Returns the compiler's options for the features and the direct dependencies of `program`. `archives` maps the name
/// of each compiled library to its file.
fn package_options(program: &Program, archives: &BTreeMap<String, String>) -> anyhow::Result<Vec<String>> {
    let (_, features, _) = program.build_settings();
    let mut command = cargo_command(program, "tree");
    command.args(["--offline", "--edges=normal", "--depth=1", "--prefix=none", "--format={lib} {f}"]);
    let output = command.args(["--no-default-features", "--features", features]).output().context(NO_CARGO_ERROR)?;
    ensure!(output.status.success(), "cannot list the grader's libraries: {}", String::from_utf8_lossy(&output.stderr));

    // The first line describes the program, which isn't a library, and each further line describes a dependency.
    let tree = String::from_utf8_lossy(&output.stdout);
    let mut lines = tree.lines();
    let enabled_features = lines.next().unwrap_or_default().trim().split(',');
    let mut options: Vec<String> = enabled_features.map(|feature| format!("--cfg=feature=\"{feature}\"")).collect();

    for name in lines.filter_map(|line| line.split(' ').next()) {
        let archive = archives.get(name).with_context(|| format!("cargo did not report the library `{name}`"))?;
        options.push(format!("--extern={name}={archive}"));
    }
    Ok(options)
}

/// The options that cargo derives from `manifest.toml` and from the settings in [`cargo_command`].
const MANIFEST_OPTIONS: [&str; 7] = [
    "--edition=2024",
    "--error-format=json",
    "-Copt-level=1",
    "-Clto=off",
    "-Cembed-bitcode=no",
    "-Cstrip=debuginfo",
    "-Cdebug-assertions=off",
];
