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
        ended = child.try_wait().context("cannot wait for a program")?;
    }
    end_group(child);
    if ended.is_none() {
        child.kill().context("cannot end a program")?;
        child.wait().context("cannot wait for a program")?;
    }
    if stop.load(Ordering::Relaxed) {
        bail!("Ctrl-C has stopped the judge");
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

/// The command for a program whose processor time is limited, on Unix. Without `unsafe`, only a shell can set this limit for
/// another process alone.
pub(super) fn with_little_time(program: &Path) -> Command {
    with_time(program, PROCESSOR)
}

fn with_time(program: &Path, time: Duration) -> Command {
    if !cfg!(unix) {
        return Command::new(program);
    }
    let mut shell = Command::new("/bin/sh");
    shell
        .arg("-c")
        .arg(format!("ulimit -c 0; ulimit -S -t {} 2>/dev/null; exec \"$0\" \"$@\"", time.as_secs()))
        .arg(program);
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
    /// What the program has printed. The program has ended, but another one that it has started can keep the output open.
    /// So this waits for the end of the output only for some pauses. On a busy machine, they take longer.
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

/// Starts a program whose memory is limited. The limit is that of this process for a moment, because a program inherits
/// it.
#[cfg(unix)]
pub(super) fn with_little_memory<T>(start: impl FnOnce() -> T) -> T {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};

    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_AS) else { return start() };
    let limited = setrlimit(Resource::RLIMIT_AS, MEMORY.min(hard), hard);
    let started = start();
    if limited.is_ok() {
        _ = setrlimit(Resource::RLIMIT_AS, soft, hard);
    }
    started
}

#[cfg(not(unix))]
pub(super) fn with_little_memory<T>(start: impl FnOnce() -> T) -> T {
    start()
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
                with_time(Path::new("sh"), Duration::from_secs(1)).args(["-c", script]).spawn().expect("a shell");
            End::of(wait(&mut child, limit, &AtomicBool::new(false)).expect("the shell ends"))
        };
        let long = Duration::from_secs(600);
        assert_eq!(end("exit 3", long), End::ByItself);
        assert_eq!(end("while :; do :; done", long), End::OutOfTime);
        assert_eq!(end("kill -KILL $$", long), End::ByMachine);
        assert_eq!(end("exec sleep 600", Duration::ZERO), End::TooLate);
    }

    #[test]
    fn an_output_that_stays_open_is_read_too() {
        let (output, mut program) = std::io::pipe().expect("a pipe");
        program.write_all(b"a report").expect("the pipe is open");
        assert_eq!(read(Some(output)).finish(), "a report");
        drop(program);
    }
}
