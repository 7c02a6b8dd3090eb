//! Starts processes, and ends each one by its process ID.

use std::{
    fs::File,
    io::{BufRead, BufReader},
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    thread,
    time::Duration,
};

use crate::wait::{WAIT_LIMIT, poll};

/// Runs a command to its end. Returns its exit code, stdout and stderr. The code is -1 after a signal.
pub fn run(command: &mut Command) -> (i32, String, String) {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (status.code().unwrap_or(-1), text(stdout), text(stderr))
}

/// Sends a signal, such as `TERM`.
pub fn signal(process_id: u64, name: &str) {
    let (code, _, stderr) = run(Command::new("kill").args([format!("-{name}"), process_id.to_string()]));
    assert_eq!(code, 0, "cannot send SIG{name} to process {process_id}: {stderr}");
}

/// A process that is killed when it is dropped.
pub struct Guard {
    child: Child,
    lines: Receiver<String>,
}

impl Guard {
    /// Starts a process whose stdout the test can read with [`line`](Self::line).
    pub fn spawn(command: &mut Command) -> Self {
        let mut child = start(command.stdout(Stdio::piped()));
        let (sender, lines) = channel();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Self { child, lines }
    }

    /// Starts a process whose stdout and stderr go to one file.
    pub fn spawn_into(command: &mut Command, file: File) -> Self {
        Self { child: start(command.stdout(file.try_clone().unwrap()).stderr(file)), lines: channel().1 }
    }

    /// The next line of its stdout, or `None` if the process ends first.
    #[track_caller]
    pub fn line(&self) -> Option<String> {
        self.line_within(WAIT_LIMIT)
    }

    /// The same as [`line`](Self::line), for a process that needs longer, because it builds a program first.
    #[track_caller]
    pub fn line_within(&self, limit: Duration) -> Option<String> {
        match self.lines.recv_timeout(limit) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("the process didn't print a line within {limit:?}"),
        }
    }

    /// Sends a signal, such as `TERM`.
    pub fn signal(&self, name: &str) {
        signal(self.child.id().into(), name);
    }

    /// How the process has ended, or `None` while it runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Whether the process is still running.
    pub fn is_running(&mut self) -> bool {
        self.status().is_none()
    }

    /// Waits until the process ends.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        poll(|| self.status().ok_or("the process hasn't exited"))
    }

    /// Waits until the process ends, and returns its exit code. It is `None` after a signal.
    #[track_caller]
    pub fn exit_code(&mut self) -> Option<i32> {
        self.wait().code()
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let _ = self.child.kill(); // it may have ended
        let _ = self.child.wait();
    }
}

fn start(command: &mut Command) -> Child {
    command.spawn().unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"))
}
