//! Runs child processes that contain a student's code, with limits on their time, memory and output.

use std::{
    io::Read,
    path::Path,
    process::{Child, Command, ExitStatus},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};

/// Waits for a child process to exit, or kills it and returns `None` after `timeout`. In either case, also kills the
/// child's process group if it has one. Fails if `stop` is set.
pub(super) fn wait_or_kill(
    child: &mut Child,
    timeout: Duration,
    stop: &AtomicBool,
) -> anyhow::Result<Option<ExitStatus>> {
    let deadline = Instant::now() + timeout;
    let mut status = None;
    while status.is_none() && Instant::now() < deadline && !stop.load(Ordering::Relaxed) {
        thread::sleep(EXIT_POLL_INTERVAL);
        status = child.try_wait().context("cannot wait for a child process")?;
    }

    kill_process_group(child);
    if status.is_none() {
        child.kill().context("cannot kill a child process")?;
        child.wait().context("cannot wait for a child process")?;
    }

    if stop.load(Ordering::Relaxed) {
        bail!("stopped with Ctrl-C");
    }
    Ok(status)
}

/// Why a child process terminated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(unix), allow(dead_code, reason = "only Unix has these limits and signals"))]
pub(super) enum Termination {
    /// It exited or crashed.
    Exited,
    /// It used up [`MAX_CPU_TIME`].
    CpuLimitExceeded,
    /// It exceeded its wall-clock timeout.
    TimedOut,
    /// Another program killed it, or this machine allows less memory or CPU time than the child is entitled to.
    KilledExternally,
}

impl Termination {
    /// Classifies the result of [`wait_or_kill`].
    #[cfg(unix)]
    pub(super) fn from_status(status: Option<ExitStatus>) -> Self {
        use std::os::unix::process::ExitStatusExt as _;

        use nix::sys::{
            resource::{Resource, getrlimit, rlim_t},
            signal::Signal::{self, SIGABRT, SIGBUS, SIGILL, SIGSEGV, SIGTRAP, SIGXCPU},
        };

        let Some(status) = status else { return Self::TimedOut };
        let is_limit_below = |resource, needed| getrlimit(resource).is_ok_and(|(_, hard_limit)| hard_limit < needed);
        let has_lower_limits = is_limit_below(Resource::RLIMIT_AS, MAX_MEMORY_BYTES as rlim_t)
            || is_limit_below(Resource::RLIMIT_CPU, MAX_CPU_TIME.as_secs() as rlim_t);

        match status.signal().map(Signal::try_from) {
            None => Self::Exited,
            Some(_) if has_lower_limits => Self::KilledExternally,
            Some(Ok(SIGXCPU)) => Self::CpuLimitExceeded,
            Some(Ok(SIGABRT | SIGBUS | SIGILL | SIGSEGV | SIGTRAP)) => Self::Exited,
            Some(_) => Self::KilledExternally,
        }
    }

    #[cfg(not(unix))]
    pub(super) fn from_status(status: Option<ExitStatus>) -> Self {
        status.map_or(Self::TimedOut, |_| Self::Exited)
    }
}

/// Returns a command that runs `program` with at most [`MAX_MEMORY_BYTES`] of memory and an optional limit on its CPU
/// time. The limits apply only on Unix.
///
/// The limits must apply to the child alone, because this process may already use more address space than that. Without
/// `unsafe`, this requires a shell. If the machine's hard limit is lower, `ulimit` fails and that limit stays.
pub(super) fn limited_command(program: &Path, cpu_time: Option<Duration>) -> Command {
    if !cfg!(unix) {
        return Command::new(program);
    }

    // Disable core dumps, and set soft limits on the address space (in KiB) and the CPU time.
    let mut script = format!("ulimit -c 0; ulimit -S -v {} 2>/dev/null; ", MAX_MEMORY_BYTES / 1024);
    if let Some(time) = cpu_time {
        script += &format!("ulimit -S -t {} 2>/dev/null; ", time.as_secs());
    }

    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(script + r#"exec "$0" "$@""#).arg(program);
    shell
}

/// Makes the command start its own process group, which any processes that it spawns will join.
#[cfg(unix)]
pub(super) fn use_new_process_group(command: &mut Command) {
    std::os::unix::process::CommandExt::process_group(command, 0);
}

/// Kills every process in the child's process group, if it started one.
#[cfg(unix)]
pub(super) fn kill_process_group(child: &Child) {
    if let Ok(group) = i32::try_from(child.id()) {
        _ = nix::sys::signal::killpg(nix::unistd::Pid::from_raw(group), nix::sys::signal::Signal::SIGKILL);
    }
}

#[cfg(not(unix))]
pub(super) fn use_new_process_group(_: &mut Command) {}

#[cfg(not(unix))]
pub(super) fn kill_process_group(_: &Child) {}

/// The output of a child process, collected by a background thread.
pub(super) struct OutputCapture {
    /// The most recent output.
    tail: Arc<Mutex<Vec<u8>>>,
    thread: JoinHandle<()>,
}

impl OutputCapture {
    /// Returns the captured output after the child has exited.
    ///
    /// A process spawned by the child may keep the pipe open, so this stops waiting after [`MAX_OUTPUT_POLLS`] polls.
    /// Counting polls instead of using a deadline allows more time on a busy machine.
    pub(super) fn finish(&self) -> String {
        for _ in 0..MAX_OUTPUT_POLLS {
            if self.thread.is_finished() {
                break;
            }
            thread::sleep(OUTPUT_POLL_INTERVAL);
        }
        String::from_utf8_lossy(&self.tail.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
    }
}

/// Starts a thread that reads all of `output` and keeps the most recent part.
pub(super) fn capture_output(output: Option<impl Read + Send + 'static>) -> OutputCapture {
    let tail = Arc::<Mutex<Vec<u8>>>::default();
    let shared_tail = Arc::clone(&tail);

    let thread = thread::spawn(move || {
        let Some(mut output) = output else { return };
        let mut chunk = vec![0; READ_BUFFER_BYTES];
        while let Ok(length @ 1..) = output.read(&mut chunk) {
            let mut tail = shared_tail.lock().unwrap_or_else(PoisonError::into_inner);
            tail.extend_from_slice(&chunk[..length]);
            if tail.len() > 2 * RETAINED_OUTPUT_BYTES {
                let excess = tail.len() - RETAINED_OUTPUT_BYTES;
                tail.drain(..excess);
            }
        }
    });
    OutputCapture { tail, thread }
}

/// The limit on the address space of a program that runs a student's code.
pub(super) const MAX_MEMORY_BYTES: u64 = 2 << 30;
/// The CPU time limit for one run of the grader.
pub(super) const MAX_CPU_TIME: Duration = Duration::from_secs(120);
/// How many times [`OutputCapture::finish`] polls for the end of the output.
const MAX_OUTPUT_POLLS: u32 = 400;
/// How much output is retained when the buffer is trimmed, which happens when it exceeds twice this size.
const RETAINED_OUTPUT_BYTES: usize = 4 << 20;
const READ_BUFFER_BYTES: usize = 64 << 10;
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(10);
const OUTPUT_POLL_INTERVAL: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    #[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
    fn each_kind_of_termination_is_classified() {
        let run_script = |script: &str, timeout| {
            let mut child = limited_command(Path::new("sh"), Some(Duration::from_secs(1)))
                .args(["-c", script])
                .spawn()
                .expect("a shell");
            let status = wait_or_kill(&mut child, timeout, &AtomicBool::new(false)).expect("the shell ends");
            Termination::from_status(status)
        };

        let long_timeout = Duration::from_secs(600);
        assert_eq!(run_script("exit 3", long_timeout), Termination::Exited);
        assert_eq!(run_script("while :; do :; done", long_timeout), Termination::CpuLimitExceeded);
        assert_eq!(run_script("kill -KILL $$", long_timeout), Termination::KilledExternally);
        assert_eq!(run_script("exec sleep 600", Duration::ZERO), Termination::TimedOut);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: a limit on the address space")]
    fn the_child_always_has_the_memory_limit_and_a_cpu_limit_only_on_request() {
        let soft_limits = |mut shell: Command| {
            let output = shell.args(["-c", "ulimit -S -v; ulimit -S -t"]).output().expect("a shell");
            String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect::<Vec<_>>()
        };

        let inherited = soft_limits(Command::new("sh"));
        assert_eq!(soft_limits(limited_command(Path::new("sh"), None)), ["2097152", &inherited[1]]);
        assert_eq!(soft_limits(limited_command(Path::new("sh"), Some(MAX_CPU_TIME))), ["2097152", "120"]);
    }

    #[test]
    fn output_is_returned_even_if_the_pipe_stays_open() {
        let (output, mut writer) = std::io::pipe().expect("a pipe");
        writer.write_all(b"a report").expect("the pipe is open");
        assert_eq!(capture_output(Some(output)).finish(), "a report");
        drop(writer);
    }
}
