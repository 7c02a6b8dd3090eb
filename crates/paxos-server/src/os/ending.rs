//! Ends a node at a signal, at the end of stdin, or when one of its threads panics.

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    io::{self, Write as _},
    panic, process,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    thread,
    time::Duration,
};

use anyhow::Context;

use crate::os::{
    lines::{Log, on_stderr},
    threads::spawn,
};

/// Requests of the user to stop the node: Ctrl-C, SIGTERM and, if enabled, the end of stdin. A request does not end the
/// process at once, not even while the node starts. A new node must first record that it is new. Otherwise, its empty
/// directory would look like lost data at the next start.
#[derive(Clone, Default)]
pub(crate) struct Stopping(Arc<Mutex<Requested>>);

#[derive(Default)]
struct Requested {
    already: bool,
    /// Stops the running node.
    stop: Option<Box<dyn Fn(Haste) + Send>>,
}

/// How a running node stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Haste {
    /// The other nodes continue, so the node can first hand over its leadership.
    HandOver,
    /// The node must not wait for the others. The user has asked for the second time, or all nodes stop together
    /// because the program that started them has ended.
    AtOnce,
}

impl Stopping {
    /// Starts to listen for these requests. A second signal ends the process even if the node cannot stop.
    ///
    /// # Errors
    ///
    /// If the signal handler cannot be installed.
    pub(crate) fn listen(with_stdin: bool) -> anyhow::Result<Self> {
        let stopping = Self::default();
        let requested = stopping.clone();
        let signals = Arc::new(AtomicUsize::new(0));
        let request = move |haste| {
            if haste == Haste::HandOver && signals.fetch_add(1, Relaxed) == 1 {
                spawn("exit", exit_soon).unwrap_or_else(|_| exit_soon());
            }
            requested.request(haste);
        };
        on_request(with_stdin, request).context(
            "this node must have its own process (to run a node inside another program, use `Replicated::start`)",
        )?;
        Ok(stopping)
    }

    /// Sets the function that stops the node. If the user has already asked the node to stop, this calls the function
    /// at once.
    pub(crate) fn stops(&self, stop: impl Fn(Haste) + Send + 'static) {
        let mut requested = self.requested();
        if requested.already {
            stop(Haste::AtOnce);
        }
        requested.stop = Some(Box::new(stop));
    }

    /// Whether the user has asked the node to stop.
    pub(crate) fn is_requested(&self) -> bool {
        self.requested().already
    }

    pub(crate) fn request(&self, haste: Haste) {
        let mut requested = self.requested();
        let is_repeated = std::mem::replace(&mut requested.already, true);
        let haste = if is_repeated { Haste::AtOnce } else { haste };
        requested.stop.iter().for_each(|stop| stop(haste));
    }

    fn requested(&self) -> MutexGuard<'_, Requested> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A node waits for its disk when it stops, and a disk can hang. To exit without it is as safe as a crash.
fn exit_soon() {
    thread::sleep(LAST_MOMENT);
    tracing::warn!(target: "paxos::node", "exiting after a second signal, although the node is still stopping. Its \
                                           disk may be hanging");
    let _ = Log.flush(); // this never fails
    process::exit(0);
}

/// Calls `stop` at Ctrl-C, at SIGTERM and, with `with_stdin`, at the end of stdin. The last one means that the program
/// that started this one has ended, or has closed the pipe.
pub(crate) fn on_request(with_stdin: bool, stop: impl Fn(Haste) + Clone + Send + 'static) -> anyhow::Result<()> {
    let signalled = stop.clone();
    ctrlc::set_handler(move || signalled(Haste::HandOver)).context("cannot install the signal handler")?;
    if with_stdin {
        thread::spawn(move || {
            let _ = io::copy(&mut io::stdin(), &mut io::sink()); // an error also counts as the end
            stop(Haste::AtOnce);
        });
    }
    Ok(())
}

/// From now on, a panic in any thread ends the process with exit code 4. A program that continues without one of its
/// threads looks healthy, but does only a part of its work. A panic that fails only one request is logged instead.
pub fn at_a_panic() {
    at_a_panic_with(Box::new(str::to_owned));
}

/// The same as [`at_a_panic`]. Before the process ends, `explain` gets the message of the panic, and returns the text
/// for the operator.
pub(crate) fn at_a_panic_with(explain: Box<dyn Fn(&str) -> String + Send + Sync>) {
    panic::set_hook(Box::new(move |panic| {
        let trace = Backtrace::capture(); // empty, unless RUST_BACKTRACE is set
        if trace.status() == BacktraceStatus::Captured {
            on_stderr(&trace);
        }
        let said = panic.payload_as_str().unwrap_or("a panic without a message");
        let thread = thread::current();
        let place = panic.location().map(ToString::to_string).unwrap_or_default();
        if paxos_kv::is_panic_caught() {
            tracing::error!(target: "paxos::node", "a request panicked at {place}, but the node continues: {said}");
            return;
        }
        let thread = thread.name().unwrap_or("unnamed");
        let explained = explain(said);
        on_stderr(format_args!("thread {thread:?} panicked at {place}"));
        on_stderr(format_args!("error: {}", paxos_node::NodeError::Panicked(explained)));
        process::exit(FAILED);
    }));
}

/// If this process was started with SIGHUP ignored, keeps it ignored. `nohup` starts programs in this way, so that they
/// continue when the terminal is closed. Without this call, the program would stop, because it treats SIGHUP like
/// Ctrl-C.
///
/// Call this before the program starts threads.
pub fn not_with_the_terminal() {
    #[cfg(unix)]
    {
        let status = std::fs::read_to_string("/proc/self/status");
        if status.map_or_else(|_| child_ignores_hangup(), |status| ignores_hangup(&status)) {
            block_hangup();
        }
    }
}

/// The same for a node, which also ignores SIGHUP if it has no terminal. The signal then comes from a hook that has
/// renewed certificates or rotated logs. The node needs no signal for either, and a service manager would not start it
/// again.
pub(crate) fn only_with_a_terminal() {
    not_with_the_terminal();
    #[cfg(unix)]
    if std::fs::File::open("/dev/tty").is_err() {
        block_hangup();
    }
}

/// All threads and child processes that this thread starts inherit the blocked signal.
#[cfg(unix)]
fn block_hangup() {
    use nix::sys::signal::{SigSet, Signal};
    let _ = SigSet::from(Signal::SIGHUP).thread_block(); // fails only for an invalid argument
}

/// Whether a process with this `/proc/PID/status` ignores SIGHUP, which is signal 1.
#[cfg(unix)]
fn ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    ignored.and_then(|signals| u64::from_str_radix(signals.trim(), 16).ok()).is_some_and(|signals| signals & 1 == 1)
}

/// Whether child processes of this process ignore SIGHUP, as they do if this process ignores it. Systems such as macOS
/// have no `/proc`, and only `unsafe` code could ask them directly. So a shell sends the signal to itself. It reaches
/// its end only if it ignores the signal.
#[cfg(unix)]
fn child_ignores_hangup() -> bool {
    let shell = process::Command::new("sh").args(["-c", "kill -HUP $$"]).stdin(process::Stdio::null()).status();
    shell.is_ok_and(|status| status.success())
}

/// If this process is process 1, as in a container without an init, collects the processes that lose their parent, such
/// as leftovers of a health check. Otherwise, they would stay in the process table.
///
/// It collects all child processes. So do not call it in a program that waits for its own child processes.
pub fn collect_orphans() {
    #[cfg(unix)]
    if process::id() == 1 {
        only_with_a_terminal(); // the new thread would otherwise receive SIGHUP
        thread::spawn(collect_children);
    }
}

#[cfg(unix)]
fn collect_children() -> ! {
    loop {
        // Fails when there is no child process.
        if nix::sys::wait::wait().is_err() {
            thread::sleep(BETWEEN_LOOKS);
        }
    }
}

/// How long to wait before the next look for orphans if there are none.
#[cfg(unix)]
const BETWEEN_LOOKS: Duration = Duration::from_secs(1);
/// How long a node may take to stop after a second signal.
const LAST_MOMENT: Duration = Duration::from_secs(1);
/// The exit code of a node that has failed.
const FAILED: i32 = 4;

#[cfg(test)]
mod tests {
    use std::{env, process::Command};

    use super::*;
    use crate::os::lines;

    /// Set in a process that a test has started.
    const INNER: &str = "INNER_PROCESS_OF_A_TEST";

    /// Starts this program again, for one test and with the environment variable [`INNER`].
    fn again(test: &str, inner: &str) -> Command {
        let mut again = Command::new(env::current_exe().unwrap());
        again.args(["--exact", &format!("os::ending::tests::{test}"), "--nocapture"]);
        again.env(INNER, inner).env_remove("RUST_BACKTRACE");
        again
    }

    /// A panic in any thread must end the process. The test starts itself again as that process.
    #[test]
    fn a_panic_in_any_thread_ends_the_process() {
        if let Some(format) = env::var_os(INNER) {
            lines::set_json(format == "json");
            at_a_panic();
            assert!(paxos_kv::catch_panic(|| panic!("a query fails alone")).is_err());
            let _ = thread::Builder::new().name("n1 net".into()).spawn(|| panic!("on purpose")).unwrap().join();
            process::exit(0);
        }
        let stderr = |format| {
            let output = again("a_panic_in_any_thread_ends_the_process", format).output().unwrap();
            let stderr = String::from_utf8(output.stderr).unwrap();
            assert_eq!(output.status.code(), Some(FAILED), "{stderr}");
            stderr
        };
        let text = stderr("text");
        let [place, error] = text.lines().collect::<Vec<_>>()[..] else { panic!("{text}") };
        assert!(place.starts_with("thread \"n1 net\" panicked at ") && error.ends_with("on purpose"), "{text}");
        let lines: Result<Vec<serde_json::Value>, _> = stderr("json").lines().map(serde_json::from_str).collect();
        let line = lines.expect("each line is JSON").pop().unwrap();
        assert!(line["message"].as_str().unwrap().ends_with("on purpose") && line["level"] == "ERROR", "{line}");
        assert!(line["timestamp"].is_string() && line["target"].is_string(), "{line}");
    }

    #[test]
    fn a_second_request_stops_a_node_at_once() {
        let stopping = Stopping::default();
        let (sender, requests) = std::sync::mpsc::channel();
        let stop = sender.clone();
        stopping.stops(move |haste| stop.send(haste).unwrap());
        stopping.request(Haste::HandOver);
        stopping.request(Haste::HandOver);
        // This node starts after the request, so it has nothing to hand over.
        stopping.stops(move |haste| sender.send(haste).unwrap());
        assert_eq!(requests.try_iter().collect::<Vec<_>>(), [Haste::HandOver, Haste::AtOnce, Haste::AtOnce]);
    }

    /// The test starts itself again as a process that gets the orphans of its child processes, as process 1 does.
    #[cfg(target_os = "linux")]
    #[test]
    fn orphans_are_collected() {
        use std::{io::Read as _, process::Stdio, time::Instant};

        use nix::{sys::signal::kill, unistd::Pid};
        if env::var_os(INNER).is_some() {
            nix::sys::prctl::set_child_subreaper(true).unwrap();
            let mut shell =
                Command::new("sh").args(["-c", "sleep 0.1 & echo $!"]).stdout(Stdio::piped()).spawn().unwrap();
            let mut orphan = String::new();
            shell.stdout.take().unwrap().read_to_string(&mut orphan).unwrap();
            let orphan = Pid::from_raw(orphan.trim().parse().unwrap());
            thread::spawn(collect_children);
            while kill(orphan, None).is_ok() {
                thread::sleep(Duration::from_millis(1)); // it is still in the process table
            }
            process::exit(0);
        }
        let mut inner = again("orphans_are_collected", "").stdout(Stdio::null()).spawn().unwrap();
        let begin = Instant::now();
        while inner.try_wait().unwrap().is_none() {
            if Duration::from_secs(20) < begin.elapsed() {
                inner.kill().unwrap();
                panic!("the orphan is still in the process table");
            }
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// `trap` does in a shell what `nohup` does.
    #[cfg(unix)]
    #[test]
    fn an_ignored_hangup_signal_is_detected_without_proc() {
        use std::process::Stdio;
        if env::var_os(INNER).is_some() {
            process::exit(i32::from(child_ignores_hangup()));
        }
        // If the tests were started with `nohup`, all child processes ignore the signal.
        for (trap, expected) in [("trap '' HUP", 1), ("true", i32::from(child_ignores_hangup()))] {
            let inner = again("an_ignored_hangup_signal_is_detected_without_proc", "");
            let mut shell = Command::new("sh");
            shell.args(["-c", &format!("{trap}; exec \"$0\" \"$@\"")]).arg(inner.get_program()).args(inner.get_args());
            assert_eq!(shell.env(INNER, "").stdout(Stdio::null()).status().unwrap().code(), Some(expected), "{trap}");
        }
    }

    #[cfg(unix)]
    #[test]
    fn an_ignored_hangup_signal_is_detected() {
        let check = |status: &str, expected: bool| assert_eq!(ignores_hangup(status), expected, "{status}");
        check("Name:\tpaxos\nSigBlk:\t0000000000000001\nSigIgn:\t0000000000001001\nSigCgt:\t0\n", true);
        check("SigIgn:\t0000000000001006\nSigCgt:\t0000000000000001\n", false);
        check("", false);
    }
}
