//! Runs, signals and kills child processes. Signals go to a process ID, never to all processes with some name.

use std::{
    fs::File,
    io::{BufRead, BufReader},
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    thread,
    time::Duration,
};

use crate::wait::{WAIT_LIMIT, poll};

/// Runs a command to completion and returns its exit code, stdout and stderr. The exit code is -1 if a signal killed
/// the process.
pub fn run(command: &mut Command) -> (i32, String, String) {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let to_text = |bytes| String::from_utf8(bytes).unwrap();
    (status.code().unwrap_or(-1), to_text(stdout), to_text(stderr))
}

/// Sends the signal `name`, such as `TERM`, to a process.
pub fn signal(process_id: u64, name: &str) {
    let (code, _, stderr) = run(Command::new("kill").args([format!("-{name}"), process_id.to_string()]));
    assert_eq!(code, 0, "cannot send SIG{name} to process {process_id}: {stderr}");
}

/// A child process that is killed when this guard is dropped.
pub struct Guard {
    child: Child,
    /// The lines of the child's stdout, which a background thread reads.
    stdout_lines: Receiver<String>,
}

impl Guard {
    /// Starts a process whose stdout the test can read with [`line`](Self::line).
    pub fn spawn(command: &mut Command) -> Self {
        let mut child = spawn_or_panic(command.stdout(Stdio::piped()));

        let (sender, stdout_lines) = channel();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break; // the guard has been dropped
                }
            }
        });

        Self { child, stdout_lines }
    }

    /// Starts a process with both stdout and stderr redirected to `file`. [`line`](Self::line) then returns `None`.
    pub fn spawn_into(command: &mut Command, file: File) -> Self {
        let child = spawn_or_panic(command.stdout(file.try_clone().unwrap()).stderr(file));
        let (_, disconnected_receiver) = channel();
        Self { child, stdout_lines: disconnected_receiver }
    }

    /// Waits for the next line of the process's stdout. Returns `None` if the process exits first, and panics after
    /// [`WAIT_LIMIT`].
    #[track_caller]
    pub fn line(&self) -> Option<String> {
        self.line_within(WAIT_LIMIT)
    }

    /// Like [`line`](Self::line), but with a custom timeout, for example for a process that has to build a program
    /// first.
    #[track_caller]
    pub fn line_within(&self, timeout: Duration) -> Option<String> {
        match self.stdout_lines.recv_timeout(timeout) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("the process didn't print a line within {timeout:?}"),
        }
    }

    /// Sends the signal `name`, such as `TERM`, to the process.
    pub fn signal(&self, name: &str) {
        signal(self.child.id().into(), name);
    }

    /// Returns the process's exit status, or `None` if it is still running.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Whether the process is still running.
    pub fn is_running(&mut self) -> bool {
        self.status().is_none()
    }

    /// Waits for the process to exit and returns its exit status. Panics after [`WAIT_LIMIT`].
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        poll(|| self.status().ok_or("the process hasn't exited"))
    }

    /// Waits for the process to exit and returns its exit code, or `None` if a signal killed it.
    #[track_caller]
    pub fn exit_code(&mut self) -> Option<i32> {
        self.wait().code()
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let _ = self.child.kill(); // it may have exited already
        let _ = self.child.wait();
    }
}

fn spawn_or_panic(command: &mut Command) -> Child {
    command.spawn().unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"))
}
