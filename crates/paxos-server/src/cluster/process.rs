//! A child process that is killed when it is dropped, and the commands that start such processes.

use std::{
    io::{self, Read},
    process::{Child, ChildStdin, Command, ExitStatus},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_process::NodeId;

/// The nodes that a supervisor can start.
pub trait Nodes {
    /// Adds the arguments, the environment and the output of `node` to the command that starts it. The supervisor reads
    /// stdout if it is a pipe, or else stderr.
    ///
    /// # Errors
    ///
    /// If the node cannot be started, for example because its log cannot be written.
    fn prepare(&self, node: NodeId, command: &mut Command) -> anyhow::Result<()>;
}

/// A child process. Dropping this value kills the process by its process ID and waits for its end.
pub struct ChildProcess(Child);

impl ChildProcess {
    /// Starts `command` in its own process group. Ctrl-C in a terminal reaches the whole foreground group, so without a
    /// separate group it would end the children before this process can stop them.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn spawn(command: &mut Command) -> anyhow::Result<Self> {
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(command, 0);
        #[cfg(windows)]
        std::os::windows::process::CommandExt::creation_flags(command, 0x200); // CREATE_NEW_PROCESS_GROUP
        let child = command.spawn().with_context(|| format!("cannot start {}", command.get_program().display()))?;
        Ok(Self(child))
    }

    /// The process ID.
    pub fn id(&self) -> u32 {
        self.0.id()
    }

    /// Takes the standard input of the process.
    ///
    /// # Panics
    ///
    /// If stdin is not a pipe, or was taken before.
    pub const fn take_stdin(&mut self) -> ChildStdin {
        self.0.stdin.take().expect("stdin is a pipe")
    }

    /// Takes the output of the process: its standard output, or its standard error if only that is a pipe.
    ///
    /// # Panics
    ///
    /// If neither is a pipe, or the output was taken before.
    pub fn take_output(&mut self) -> Box<dyn Read + Send> {
        match (self.0.stdout.take(), self.0.stderr.take()) {
            (Some(stdout), _) => Box::new(stdout),
            (None, stderr) => Box::new(stderr.expect("an output is a pipe")),
        }
    }

    /// Closes the standard input of the process. This stops a process that was started with `--stop-with-stdin`.
    pub fn close_stdin(&mut self) {
        drop(self.0.stdin.take());
    }

    /// Kills the process (with SIGKILL on Unix), but does not wait for its end.
    pub fn kill(&mut self) {
        let _ = self.0.kill(); // an error means that the process has already ended
    }

    /// Pauses the process. Returns whether this worked. It does not work on systems without signals.
    pub fn pause(&self) -> bool {
        self.signal(true)
    }

    /// Continues a paused process.
    pub fn resume(&self) {
        self.signal(false);
    }

    /// Pauses the process if `stop` is set, or else continues it. The process ID cannot belong to another process yet:
    /// the system does not use it again before this program has waited for the end of the process.
    #[cfg(unix)]
    fn signal(&self, stop: bool) -> bool {
        use nix::{
            sys::signal::{Signal, kill},
            unistd::Pid,
        };
        let signal = if stop { Signal::SIGSTOP } else { Signal::SIGCONT };
        i32::try_from(self.id()).is_ok_and(|pid| kill(Pid::from_raw(pid), signal).is_ok())
    }

    #[cfg(not(unix))]
    fn signal(&self, _stop: bool) -> bool {
        false
    }

    /// Waits for the end of the process, without a limit. Call this only if the process is about to end.
    ///
    /// # Errors
    ///
    /// If the system cannot wait for the process.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.wait()
    }

    /// Waits for the end of the process until `deadline`. Returns its exit status, or `None` if it is still running or
    /// the system reports an error.
    pub fn ends_by(&mut self, deadline: Instant) -> Option<ExitStatus> {
        loop {
            match self.0.try_wait() {
                Ok(Some(status)) => return Some(status),
                Ok(None) if Instant::now() < deadline => thread::sleep(BETWEEN_LOOKS),
                Ok(None) | Err(_) => return None,
            }
        }
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
        let _ = self.wait(); // an error means that there is nothing to wait for
    }
}

/// The pause between two checks whether the process has ended.
const BETWEEN_LOOKS: Duration = Duration::from_millis(5);
