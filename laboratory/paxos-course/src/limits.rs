//! Limits for a program with the code of a student: its time, its memory and its output.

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

/// The last lines of a text.
pub(super) fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(PRINTED)..].iter().map(|line| format!("{line}\n")).collect()
}

/// Waits for a program. Ends it after `limit`, and returns `None` then. Also ends the programs that it has started.
pub(super) fn wait(child: &mut Child, limit: Duration, stop: &AtomicBool) -> anyhow::Result<Option<ExitStatus>> {
    let end = Instant::now() + limit;
    let mut ended = None;
    while ended.is_none() && Instant::now() < end && !stop.load(Ordering::Relaxed) {
        thread::sleep(Duration::from_millis(10));
        ended = child.try_wait().context("cannot wait for a child process")?;
    }
    end_group(child);
    if ended.is_none() {
        child.kill().context("cannot kill a child process")?;
        child.wait().context("cannot wait for a child process")?;
    }
    if stop.load(Ordering::Relaxed) {
        bail!("stopped with Ctrl-C");
    }
    Ok(ended)
}

/// Why a program has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(unix), allow(dead_code, reason = "only Unix has these limits and signals"))]
pub(super) enum End {
    ByItself,
    /// It has used up its [`PROCESSOR`] time.
    OutOfTime,
    /// The time on the clock has passed.
    TooLate,
    /// Another program has killed it, or the machine gives it less memory or time than it may use.
    ByMachine,
}

impl End {
    /// Explains the result of [`wait`].
    #[cfg(unix)]
    pub(super) fn of(status: Option<ExitStatus>) -> Self {
        use std::os::unix::process::ExitStatusExt as _;

        use nix::sys::{
            resource::{Resource, getrlimit},
            signal::Signal::{self, SIGABRT, SIGBUS, SIGILL, SIGSEGV, SIGTRAP, SIGXCPU},
        };

        let Some(status) = status else { return Self::TooLate };
        let is_below = |resource, needed| getrlimit(resource).is_ok_and(|(_, hard)| hard < needed);
        let is_small = is_below(Resource::RLIMIT_AS, MEMORY) || is_below(Resource::RLIMIT_CPU, PROCESSOR.as_secs());
        match status.signal().map(Signal::try_from) {
            None => Self::ByItself,
            Some(_) if is_small => Self::ByMachine,
            Some(Ok(SIGXCPU)) => Self::OutOfTime,
            Some(Ok(SIGABRT | SIGBUS | SIGILL | SIGSEGV | SIGTRAP)) => Self::ByItself,
            Some(_) => Self::ByMachine,
        }
    }

    #[cfg(not(unix))]
    pub(super) fn of(status: Option<ExitStatus>) -> Self {
        status.map_or(Self::TooLate, |_| Self::ByItself)
    }
}

/// A command that runs `program` with at most [`MEMORY`] and, if given, a limit on its CPU time. Only Unix has these
/// limits.
///
/// The limits must apply to the child alone, because this process may already use more address space than `MEMORY`.
/// Without `unsafe`, that takes a shell. If the machine's hard limit is lower, `ulimit` fails and that limit stays.
pub(super) fn limited(program: &Path, cpu_time: Option<Duration>) -> Command {
    if !cfg!(unix) {
        return Command::new(program);
    }
    let mut script = format!("ulimit -c 0; ulimit -S -v {} 2>/dev/null; ", MEMORY / 1024);
    if let Some(time) = cpu_time {
        script += &format!("ulimit -S -t {} 2>/dev/null; ", time.as_secs());
    }
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(script + r#"exec "$0" "$@""#).arg(program);
    shell
}

/// Lets a program begin a group of its own, which contains all programs that it starts.
#[cfg(unix)]
pub(super) fn begin_group(command: &mut Command) {
    std::os::unix::process::CommandExt::process_group(command, 0);
}

/// Ends all programs of a group, if `child` has begun one.
#[cfg(unix)]
pub(super) fn end_group(child: &Child) {
    if let Ok(group) = i32::try_from(child.id()) {
        _ = nix::sys::signal::killpg(nix::unistd::Pid::from_raw(group), nix::sys::signal::Signal::SIGKILL);
    }
}

#[cfg(not(unix))]
pub(super) fn begin_group(_: &mut Command) {}

#[cfg(not(unix))]
pub(super) fn end_group(_: &Child) {}

/// Reads what a program prints.
pub(super) struct Reader {
    /// The last part of it.
    kept: Arc<Mutex<Vec<u8>>>,
    thread: JoinHandle<()>,
}

impl Reader {
    /// What the program has printed. The program has ended, but another one that it has started can keep the output
    /// open. So this waits for the end of the output only for some pauses. On a busy machine, they take longer.
    pub(super) fn finish(&self) -> String {
        for _ in (0..PAUSES).take_while(|_| !self.thread.is_finished()) {
            thread::sleep(Duration::from_millis(5));
        }
        String::from_utf8_lossy(&self.kept.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
    }
}

/// Reads everything that a program prints, and keeps the last part.
pub(super) fn read(output: Option<impl Read + Send + 'static>) -> Reader {
    let kept = Arc::<Mutex<Vec<u8>>>::default();
    let shared = Arc::clone(&kept);
    let thread = thread::spawn(move || {
        let Some(mut output) = output else { return };
        let mut part = vec![0; 1 << 16];
        while let Ok(length @ 1..) = output.read(&mut part) {
            let mut kept = shared.lock().unwrap_or_else(PoisonError::into_inner);
            kept.extend_from_slice(&part[..length]);
            if 2 * KEPT < kept.len() {
                let old = kept.len() - KEPT;
                kept.drain(..old);
            }
        }
    });
    Reader { kept, thread }
}

/// The memory of a program that judges an answer, in bytes.
pub(super) const MEMORY: u64 = 2 << 30;
/// The processor time of such a program.
pub(super) const PROCESSOR: Duration = Duration::from_secs(120);
/// The pauses in which the rest of the output is read after a program has ended.
const PAUSES: u32 = 400;
/// The number of lines that are shown of what a program prints.
const PRINTED: usize = 20;
/// The number of bytes that are kept of what a program prints.
const KEPT: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    #[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
    fn each_end_has_its_cause() {
        let end = |script: &str, limit| {
            let mut child =
                limited(Path::new("sh"), Some(Duration::from_secs(1))).args(["-c", script]).spawn().expect("a shell");
            End::of(wait(&mut child, limit, &AtomicBool::new(false)).expect("the shell ends"))
        };
        let long = Duration::from_secs(600);
        assert_eq!(end("exit 3", long), End::ByItself);
        assert_eq!(end("while :; do :; done", long), End::OutOfTime);
        assert_eq!(end("kill -KILL $$", long), End::ByMachine);
        assert_eq!(end("exec sleep 600", Duration::ZERO), End::TooLate);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: a limit on the address space")]
    fn the_child_always_has_the_memory_limit_and_a_cpu_limit_only_on_request() {
        let limits = |mut shell: Command| {
            let output = shell.args(["-c", "ulimit -S -v; ulimit -S -t"]).output().expect("a shell");
            String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect::<Vec<_>>()
        };
        let inherited = limits(Command::new("sh"));
        assert_eq!(limits(limited(Path::new("sh"), None)), ["2097152", &inherited[1]]);
        assert_eq!(limits(limited(Path::new("sh"), Some(PROCESSOR))), ["2097152", "120"]);
    }

    #[test]
    fn an_output_that_stays_open_is_read_too() {
        let (output, mut program) = std::io::pipe().expect("a pipe");
        program.write_all(b"a report").expect("the pipe is open");
        assert_eq!(read(Some(output)).finish(), "a report");
        drop(program);
    }
}
