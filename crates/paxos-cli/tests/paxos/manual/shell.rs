//! The shell in which the commands of one page run. `tests/manual/shell.sh` has its functions.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Child, Command, Stdio},
};

use tempfile::TempDir;

use super::ROOT;
use crate::machines::in_namespaces;

pub(super) struct Shell {
    bash: Child,
    place: TempDir,
}

impl Shell {
    pub(super) fn new(checkout: &Path) -> Self {
        let place = tempfile::tempdir().unwrap();
        let mut bash = in_namespaces(include_str!("../../manual/shell.sh"));
        bash.envs([("PLACE", place.path()), ("CHECKOUT", checkout), ("PROGRAM", crate::PROGRAM.as_ref())]);
        Self { bash: bash.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap(), place }
    }

    /// Calls a function with its arguments. Returns the exit code, and stdout together with stderr.
    pub(super) fn call(&mut self, words: &[&str]) -> (i32, String) {
        // If the shell has ended, the missing exit code reports it.
        _ = write!(self.bash.stdin.as_mut().unwrap(), "{}\0", words.join("\x1f"));
        let mut code = String::new();
        BufReader::new(self.bash.stdout.as_mut().unwrap()).read_line(&mut code).unwrap();
        let output = fs::read(self.place.path().join("output")).unwrap_or_default();
        (code.trim().parse().unwrap_or(-1), String::from_utf8_lossy(&output).into_owned())
    }
}

impl Drop for Shell {
    /// `wait` closes the input of the shell. The shell then ends, and with it all processes of its namespace.
    fn drop(&mut self) {
        _ = self.bash.wait();
    }
}

/// Commands get a copy, so that they cannot change the checkout.
pub(super) fn copy_checkout() -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    let script =
        "tar -c --exclude=target --exclude=docs/book Cargo.toml benches crates docs examples fuzz laboratory xtask |
                  tar -x -C \"$0\"";
    assert!(Command::new("sh").args(["-c", script]).arg(copy.path()).current_dir(ROOT).status().unwrap().success());
    copy
}

/// What `bounded` returns if the command has reached the bound without an error.
pub(super) const STOPPED: i32 = 200;
