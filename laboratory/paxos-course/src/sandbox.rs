//! The sandbox in which `paxos lab grade` compiles and runs other people's answers.
//!
//! A process can only confine itself, and running code between `fork` and `exec` requires `unsafe`. So the grader
//! starts a second copy of this program, and describes a [`Sandbox`] to it in an environment variable. That copy enters
//! the sandbox and then replaces itself with the compiler or the answer.
//!
//! - `linux.rs` enters the sandbox, and restricts access to files with Landlock.
//! - `system_calls.rs` blocks everything else, such as sockets and signals, with a seccomp filter.
//! - `unsupported.rs` replaces both wherever they don't work. `build.rs` decides where that is.

#[cfg_attr(has_sandbox, path = "sandbox/linux.rs")]
#[cfg_attr(not(has_sandbox), path = "sandbox/unsupported.rs")]
mod system;
#[cfg(has_sandbox)]
mod system_calls;

use std::{
    env,
    path::{Path, PathBuf},
    process::{self, Command},
    time::Duration,
};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

pub(super) use self::system::check_support;
use super::limits::limited_command;

/// A program to run, and the files that it may use in addition to the system's libraries.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Sandbox {
    pub(super) role: Role,
    pub(super) program: PathBuf,
    pub(super) arguments: Vec<String>,
    /// The files that the program may read, and the folders in which it may read everything.
    pub(super) readable: Vec<PathBuf>,
    /// The folders in which it may only see the names of the files.
    pub(super) listable: Vec<PathBuf>,
    /// The only folder in which it may write.
    pub(super) writable: PathBuf,
}

/// What kind of program runs in a sandbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(super) enum Role {
    /// The compiler, which also needs to start the linker and to look up files.
    Compiler,
    /// The program that contains the answer.
    Answer,
}

impl Sandbox {
    /// Returns a command that runs the program in this sandbox.
    pub(super) fn command(&self) -> anyhow::Result<Command> {
        self.pass_to(Command::new(own_executable()))
    }

    /// Like [`command`](Self::command), with the limits of [`limited_command`].
    pub(super) fn limited_command(&self, cpu_time: Duration) -> anyhow::Result<Command> {
        self.pass_to(limited_command(&own_executable(), Some(cpu_time)))
    }

    /// Completes a `command` that starts this program, so that it reaches [`enter_if_requested`].
    fn pass_to(&self, mut command: Command) -> anyhow::Result<Command> {
        let description = serde_json::to_string(self).context("cannot describe the sandbox")?;
        command.arg("lab").env(SANDBOX_VARIABLE, description);
        Ok(command)
    }
}

/// Does nothing unless [`Sandbox::command`] started this process. In that case, runs the sandbox's program in place of
/// this one, and returns only on an error.
pub(super) fn enter_if_requested() -> anyhow::Result<()> {
    let Ok(description) = env::var(SANDBOX_VARIABLE) else { return Ok(()) };
    let sandbox = serde_json::from_str(&description).with_context(|| format!("cannot parse {SANDBOX_VARIABLE}"))?;
    Err(system::run(&sandbox))
}

/// Returns a path to this program that stays valid if cargo replaces its file while a class is being graded.
fn own_executable() -> PathBuf {
    Path::new("/proc").join(process::id().to_string()).join("exe")
}

const SANDBOX_VARIABLE: &str = "PAXOS_LAB_SANDBOX";
