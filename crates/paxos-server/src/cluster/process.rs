//! A child process that is killed when dropped, and the trait that builds the command for starting a node.

use std::{
    io::{self, Read},
    process::{Child, ChildStdin, Command, ExitStatus},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_process::NodeId;

/// Tells a [`Supervisor`](super::Supervisor) how to start the nodes of a cluster.
pub trait Nodes {
    /// Configures the arguments, environment and output streams of the command that starts `node`. The supervisor reads
    /// the node's stdout if that is piped, and its stderr otherwise.
    ///
    /// # Errors
    ///
    /// Fails if the node can't be started, for example because its log file can't be written.
    fn prepare(&self, node: NodeId, command: &mut Command) -> anyhow::Result<()>;
}

/// A child process. Dropping this value kills the process by its process ID and waits for it to exit.
pub struct ChildProcess(Child);

impl ChildProcess {
    /// Starts `command` in its own process group. A terminal sends Ctrl-C to the whole foreground group, which would
    /// otherwise terminate the children before this process could stop them.
    ///
    /// # Errors
    ///
    /// Fails if the process can't be started.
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

    /// Takes ownership of the process's stdin.
    ///
    /// # Panics
    ///
    /// Panics if stdin isn't piped or has already been taken.
    pub const fn take_stdin(&mut self) -> ChildStdin {
        self.0.stdin.take().expect("stdin is a pipe")
    }

    /// Takes ownership of the process's stdout, or of its stderr if only that is piped.
    ///
    /// # Panics
    ///
    /// Panics if neither stream is piped, or if the output has already been taken.
    pub fn take_output(&mut self) -> Box<dyn Read + Send> {
        match (self.0.stdout.take(), self.0.stderr.take()) {
            (Some(stdout), _) => Box::new(stdout),
            (None, stderr) => Box::new(stderr.expect("an output is a pipe")),
        }
    }

    /// Closes the process's stdin, which stops a process that was started with `--stop-with-stdin`.
    pub fn close_stdin(&mut self) {
        drop(self.0.stdin.take());
    }

    /// Kills the process (with SIGKILL on Unix) without waiting for it to exit.
    pub fn kill(&mut self) {
        let _ = self.0.kill(); // an error means that the process has already exited
    }

    /// Pauses the process and returns whether that succeeded. It always fails on systems without signals.
    pub fn pause(&self) -> bool {
        self.set_paused(true)
    }

    /// Resumes a paused process.
    pub fn resume(&self) {
        self.set_paused(false);
    }

    /// Pauses or resumes the process, and returns whether the signal was sent. The signal can't reach an unrelated
    /// process, because the system doesn't reuse the process ID until this program has waited for the child.
    #[cfg(unix)]
    fn set_paused(&self, paused: bool) -> bool {
        use nix::{
            sys::signal::{Signal, kill},
            unistd::Pid,
        };

        let signal = if paused { Signal::SIGSTOP } else { Signal::SIGCONT };
        i32::try_from(self.id()).is_ok_and(|pid| kill(Pid::from_raw(pid), signal).is_ok())
    }

    #[cfg(not(unix))]
    fn set_paused(&self, _paused: bool) -> bool {
        false
    }

    /// Waits for the process to exit. There is no timeout, so call this only if the process is about to exit.
    ///
    /// # Errors
    ///
    /// Fails if the system can't wait for the process.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.wait()
    }

    /// Waits until `deadline` for the process to exit. Returns its exit status, or `None` if it is still running or the
    /// system reports an error.
    pub fn wait_until(&mut self, deadline: Instant) -> Option<ExitStatus> {
        loop {
            match self.0.try_wait() {
                Ok(Some(status)) => return Some(status),
                Ok(None) if Instant::now() < deadline => thread::sleep(POLL_INTERVAL),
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

/// How often to check whether the process has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
