//! Shutdown handling: stops a node on a signal, when stdin is closed, or when one of its threads panics.
//!
//! This module also decides when to ignore SIGHUP, and reaps orphaned processes if the program runs as PID 1.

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
    lines::{LogWriter, on_stderr},
    threads::spawn,
};

/// Tracks the user's requests to stop the node: Ctrl-C, SIGTERM and, if enabled, end of file on stdin.
///
/// A request never terminates the process immediately, even during startup. A new node must first record that it is
/// new, or its empty directory would look like lost data at the next start.
#[derive(Clone, Default)]
pub(crate) struct ShutdownSignal(Arc<Mutex<ShutdownState>>);

/// The state that the clones of a [`ShutdownSignal`] share.
#[derive(Default)]
struct ShutdownState {
    is_requested: bool,
    /// Stops the running node.
    handler: Option<Box<dyn Fn(StopMode) + Send>>,
}

/// How a running node stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopMode {
    /// The other nodes keep running, so the node can transfer its leadership first.
    Graceful,
    /// The node must not wait for the others. Either the user has made a second request, or all nodes are stopping
    /// together because the program that started them has exited.
    Immediate,
}

impl ShutdownSignal {
    /// Starts listening for stop requests, which include end of file on stdin if `with_stdin` is true. A second signal
    /// terminates the process even if the node is unable to stop.
    ///
    /// # Errors
    ///
    /// Fails if the signal handler can't be installed.
    pub(crate) fn listen(with_stdin: bool) -> anyhow::Result<Self> {
        let shutdown = Self::default();
        let shutdown_for_handler = shutdown.clone();
        let signal_count = Arc::new(AtomicUsize::new(0));
        let handler = move |mode| {
            // Only signals request a graceful stop, so this detects the second signal.
            if mode == StopMode::Graceful && signal_count.fetch_add(1, Relaxed) == 1 {
                spawn("exit", force_exit).unwrap_or_else(|_| force_exit());
            }
            shutdown_for_handler.request(mode);
        };

        install_stop_handler(with_stdin, handler).context(
            "this node must have its own process (to run a node inside another program, use `Replicated::start`)",
        )?;
        Ok(shutdown)
    }

    /// Sets the function that stops the node. If a stop has already been requested, calls the function immediately.
    pub(crate) fn set_stop_handler(&self, handler: impl Fn(StopMode) + Send + 'static) {
        let mut state = self.lock();
        if state.is_requested {
            handler(StopMode::Immediate);
        }
        state.handler = Some(Box::new(handler));
    }

    /// Whether the user has asked the node to stop.
    pub(crate) fn is_requested(&self) -> bool {
        self.lock().is_requested
    }

    /// Asks the node to stop. Every request after the first is treated as [`StopMode::Immediate`].
    pub(crate) fn request(&self, mode: StopMode) {
        let mut state = self.lock();
        let is_repeated = std::mem::replace(&mut state.is_requested, true);
        let mode = if is_repeated { StopMode::Immediate } else { mode };
        if let Some(handler) = &state.handler {
            handler(mode);
        }
    }

    fn lock(&self) -> MutexGuard<'_, ShutdownState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Exits the process after a short grace period. A stopping node waits for its disk, which may hang, and exiting
/// without waiting is as safe as a crash.
fn force_exit() {
    thread::sleep(FORCED_EXIT_DELAY);
    tracing::warn!(target: "paxos::node", "exiting after a second signal, although the node is still stopping. Its \
                                           disk may be hanging");
    let _ = LogWriter.flush(); // this never fails
    process::exit(0);
}

/// Calls `handler` on Ctrl-C, on SIGTERM and, if `with_stdin` is true, at end of file on stdin. End of file means that
/// the parent program has exited or closed the pipe.
pub(crate) fn install_stop_handler(
    with_stdin: bool,
    handler: impl Fn(StopMode) + Clone + Send + 'static,
) -> anyhow::Result<()> {
    let signal_handler = handler.clone();
    ctrlc::set_handler(move || signal_handler(StopMode::Graceful)).context("cannot install the signal handler")?;

    if with_stdin {
        thread::spawn(move || {
            let _ = io::copy(&mut io::stdin(), &mut io::sink()); // an error also counts as end of file
            handler(StopMode::Immediate);
        });
    }
    Ok(())
}

/// Installs a panic hook that exits the process with code 4 when any thread panics. A program that continued without
/// one of its threads would look healthy while doing only part of its work. A panic that affects only a single request
/// is logged instead.
///
/// Before the process exits, `explain` turns the panic message into the text that the operator sees.
pub(crate) fn install_panic_hook(explain: Box<dyn Fn(&str) -> String + Send + Sync>) {
    panic::set_hook(Box::new(move |panic| {
        let backtrace = Backtrace::capture(); // empty unless RUST_BACKTRACE is set
        if backtrace.status() == BacktraceStatus::Captured {
            on_stderr(&backtrace);
        }

        let message = panic.payload_as_str().unwrap_or("a panic without a message");
        let thread = thread::current();
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        // The caller catches this panic, so it fails only one request.
        if paxos_kv::is_panic_caught() {
            tracing::error!(
                target: "paxos::node",
                "a request panicked at {location}, but the node continues: {message}"
            );
            return;
        }

        let thread_name = thread.name().unwrap_or("unnamed");
        let explanation = explain(message);
        on_stderr(format_args!("thread {thread_name:?} panicked at {location}"));
        on_stderr(format_args!("error: {}", paxos_node::NodeError::Panicked(explanation)));
        process::exit(FAILURE_EXIT_CODE);
    }));
}

/// Keeps SIGHUP ignored if the process was started with it ignored. This is how `nohup` lets a program keep running
/// after its terminal closes. Without this call, the program would stop, because it handles SIGHUP like Ctrl-C.
///
/// Call this before the program starts any threads.
pub fn respect_nohup() {
    #[cfg(unix)]
    {
        let status = std::fs::read_to_string("/proc/self/status");
        let is_ignored = status.map_or_else(|_| child_ignores_hangup(), |status| ignores_hangup(&status));
        if is_ignored {
            block_hangup();
        }
    }
}

/// Like [`respect_nohup`], but for a node, which also ignores SIGHUP if it has no terminal. In that case, the
/// signal comes from a hook that has renewed certificates or rotated logs. The node doesn't need a signal for either,
/// and if it stopped, a service manager wouldn't restart it.
pub(crate) fn ignore_hangup_if_detached() {
    respect_nohup();
    // `/dev/tty` can be opened only by a process that has a controlling terminal.
    #[cfg(unix)]
    if std::fs::File::open("/dev/tty").is_err() {
        block_hangup();
    }
}

/// Blocks SIGHUP in this thread, and therefore also in all threads and child processes that it starts.
#[cfg(unix)]
fn block_hangup() {
    use nix::sys::signal::{SigSet, Signal};
    let _ = SigSet::from(Signal::SIGHUP).thread_block(); // fails only for an invalid argument
}

/// Whether SIGHUP is ignored according to `status`, the contents of a `/proc/PID/status` file. SIGHUP is signal 1, so
/// it is the lowest bit of the hexadecimal `SigIgn` mask.
#[cfg(unix)]
fn ignores_hangup(status: &str) -> bool {
    let ignored_mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    ignored_mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 1)
}

/// Whether child processes ignore SIGHUP, which they do if this process ignores it. This is the fallback for systems
/// without `/proc`, such as macOS, where asking directly would need `unsafe` code. It starts a shell that sends itself
/// the signal, and that shell exits successfully only if the signal is ignored.
#[cfg(unix)]
fn child_ignores_hangup() -> bool {
    let shell_status = process::Command::new("sh").args(["-c", "kill -HUP $$"]).stdin(process::Stdio::null()).status();
    shell_status.is_ok_and(|status| status.success())
}

/// Reaps orphaned processes, such as those left behind by a health check, if this process has PID 1, as it does in a
/// container without an init process. They would otherwise remain in the process table.
///
/// This reaps all child processes, so don't call it in a program that waits for its own children.
pub fn collect_orphans() {
    #[cfg(unix)]
    if process::id() == 1 {
        ignore_hangup_if_detached(); // the new thread would otherwise receive SIGHUP
        thread::spawn(reap_children);
    }
}

/// Waits for child processes forever, which removes each one from the process table when it exits.
#[cfg(unix)]
fn reap_children() -> ! {
    loop {
        // `wait` fails if there are no child processes.
        if nix::sys::wait::wait().is_err() {
            thread::sleep(ORPHAN_POLL_INTERVAL);
        }
    }
}

/// How long to wait before checking for orphans again when there are none.
#[cfg(unix)]
const ORPHAN_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node may take to stop after a second signal.
const FORCED_EXIT_DELAY: Duration = Duration::from_secs(1);
/// The exit code after a panic.
pub(super) const FAILURE_EXIT_CODE: i32 = 4;

#[cfg(test)]
mod tests {
    use std::{env, process::Command};

    use super::*;
    use crate::os::lines;

    /// The environment variable that tells a test that it is running as its own subprocess.
    const SUBPROCESS_ENV_VAR: &str = "INNER_PROCESS_OF_A_TEST";

    /// Builds a command that reruns `test` in a subprocess, with [`SUBPROCESS_ENV_VAR`] set to `env_value`.
    fn rerun_command(test: &str, env_value: &str) -> Command {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--exact", &format!("os::ending::tests::{test}"), "--nocapture"]);
        command.env(SUBPROCESS_ENV_VAR, env_value).env_remove("RUST_BACKTRACE");
        command
    }

    /// The test reruns itself in a subprocess, because the panic terminates the process.
    #[test]
    fn a_panic_in_any_thread_ends_the_process() {
        if let Some(format) = env::var_os(SUBPROCESS_ENV_VAR) {
            lines::set_json(format == "json");
            install_panic_hook(Box::new(str::to_owned));
            assert!(paxos_kv::catch_panic(|| panic!("a query fails alone")).is_err());
            let _ = thread::Builder::new().name("n1 net".into()).spawn(|| panic!("on purpose")).unwrap().join();
            process::exit(0);
        }

        let stderr_with_format = |format| {
            let output = rerun_command("a_panic_in_any_thread_ends_the_process", format).output().unwrap();
            let stderr = String::from_utf8(output.stderr).unwrap();
            assert_eq!(output.status.code(), Some(FAILURE_EXIT_CODE), "{stderr}");
            stderr
        };

        let text = stderr_with_format("text");
        let [location, error] = text.lines().collect::<Vec<_>>()[..] else { panic!("{text}") };
        assert!(location.starts_with("thread \"n1 net\" panicked at ") && error.ends_with("on purpose"), "{text}");

        let json_lines: Result<Vec<serde_json::Value>, _> =
            stderr_with_format("json").lines().map(serde_json::from_str).collect();
        let last_line = json_lines.expect("each line is JSON").pop().unwrap();
        assert!(
            last_line["message"].as_str().unwrap().ends_with("on purpose") && last_line["level"] == "ERROR",
            "{last_line}"
        );
        assert!(last_line["timestamp"].is_string() && last_line["target"].is_string(), "{last_line}");
    }

    #[test]
    fn a_second_request_stops_a_node_immediately() {
        let shutdown = ShutdownSignal::default();
        let (sender, receiver) = std::sync::mpsc::channel();
        let first_sender = sender.clone();
        shutdown.set_stop_handler(move |mode| first_sender.send(mode).unwrap());

        shutdown.request(StopMode::Graceful);
        shutdown.request(StopMode::Graceful);

        // This node starts after the request, so it has no leadership to transfer.
        shutdown.set_stop_handler(move |mode| sender.send(mode).unwrap());

        assert_eq!(
            receiver.try_iter().collect::<Vec<_>>(),
            [StopMode::Graceful, StopMode::Immediate, StopMode::Immediate]
        );
    }

    /// The test reruns itself in a subprocess that adopts the orphans of its children, as PID 1 does.
    #[cfg(target_os = "linux")]
    #[test]
    fn orphans_are_collected() {
        use std::{io::Read as _, process::Stdio, time::Instant};

        use nix::{sys::signal::kill, unistd::Pid};

        if env::var_os(SUBPROCESS_ENV_VAR).is_some() {
            nix::sys::prctl::set_child_subreaper(true).unwrap();
            let mut shell =
                Command::new("sh").args(["-c", "sleep 0.1 & echo $!"]).stdout(Stdio::piped()).spawn().unwrap();
            let mut orphan_pid_text = String::new();
            shell.stdout.take().unwrap().read_to_string(&mut orphan_pid_text).unwrap();
            let orphan = Pid::from_raw(orphan_pid_text.trim().parse().unwrap());

            thread::spawn(reap_children);
            while kill(orphan, None).is_ok() {
                thread::sleep(Duration::from_millis(1)); // the orphan is still in the process table
            }
            process::exit(0);
        }

        let mut subprocess = rerun_command("orphans_are_collected", "").stdout(Stdio::null()).spawn().unwrap();
        let start = Instant::now();
        while subprocess.try_wait().unwrap().is_none() {
            if start.elapsed() > Duration::from_secs(20) {
                subprocess.kill().unwrap();
                panic!("the orphan is still in the process table");
            }
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// The shell's `trap` command stands in for `nohup` here.
    #[cfg(unix)]
    #[test]
    fn an_ignored_hangup_signal_is_detected_without_proc() {
        use std::process::Stdio;

        if env::var_os(SUBPROCESS_ENV_VAR).is_some() {
            // The subprocess exits with code 1 if it detects that SIGHUP is ignored.
            process::exit(i32::from(child_ignores_hangup()));
        }

        // If the tests were started with `nohup`, all child processes ignore the signal.
        for (trap, expected_code) in [("trap '' HUP", 1), ("true", i32::from(child_ignores_hangup()))] {
            let subprocess = rerun_command("an_ignored_hangup_signal_is_detected_without_proc", "");
            let mut shell = Command::new("sh");
            shell
                .args(["-c", &format!("{trap}; exec \"$0\" \"$@\"")])
                .arg(subprocess.get_program())
                .args(subprocess.get_args());
            assert_eq!(
                shell.env(SUBPROCESS_ENV_VAR, "").stdout(Stdio::null()).status().unwrap().code(),
                Some(expected_code),
                "{trap}"
            );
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
