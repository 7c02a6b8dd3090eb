//! The shell in which `manual.rs` runs the commands from one page of the book. Its functions are defined in
//! `tests/manual/shell.sh`.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Child, Command, Stdio},
};

use tempfile::TempDir;

use super::WORKSPACE_ROOT;
use crate::machines::isolated_shell;

/// A bash process with its own network and temporary directory.
pub(super) struct Shell {
    bash: Child,
    directory: TempDir,
}

impl Shell {
    /// Starts a shell in a new directory that links to the sources in `checkout`.
    pub(super) fn new(checkout: &Path) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut bash = isolated_shell(include_str!("../../manual/shell.sh"));
        bash.envs([("PLACE", directory.path()), ("CHECKOUT", checkout), ("PROGRAM", crate::PROGRAM.as_ref())]);
        Self { bash: bash.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap(), directory }
    }

    /// Calls the shell function named by the first word, passing the other words as arguments. Returns its exit code
    /// and its combined stdout and stderr.
    pub(super) fn call(&mut self, words: &[&str]) -> (i32, String) {
        // The words are separated by `\x1f`, and a zero byte ends the call. Ignore write errors. If the shell has
        // exited, there is no exit code to read, and the call returns -1.
        _ = write!(self.bash.stdin.as_mut().unwrap(), "{}\0", words.join("\x1f"));

        // The shell prints the exit code, and writes the command's output to a file.
        let mut exit_code_line = String::new();
        BufReader::new(self.bash.stdout.as_mut().unwrap()).read_line(&mut exit_code_line).unwrap();
        let output = fs::read(self.directory.path().join("output")).unwrap_or_default();
        (exit_code_line.trim().parse().unwrap_or(-1), String::from_utf8_lossy(&output).into_owned())
    }
}

impl Drop for Shell {
    /// Waits for the shell to exit. `wait` closes its stdin, which ends the shell and every process in its namespace.
    fn drop(&mut self) {
        _ = self.bash.wait();
    }
}

/// Copies the checkout to a temporary directory, so that the commands can't modify the original.
pub(super) fn copy_checkout() -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    let script =
        "tar -c --exclude=target --exclude=docs/book Cargo.toml benches crates docs examples fuzz laboratory xtask |
                  tar -x -C \"$0\"";
    let status = Command::new("sh").args(["-c", script]).arg(copy.path()).current_dir(WORKSPACE_ROOT).status().unwrap();
    assert!(status.success());
    copy
}

/// The exit code of the shell function `bounded` when it stops a command that has reached its limit without an error.
pub(super) const STOPPED_EXIT_CODE: i32 = 200;
