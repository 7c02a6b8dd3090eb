//! Writes lines to stderr and stdout, and drops those that cannot be written.
//!
//! The program that reads the log of a node can end or stop reading, and the disk of the log can be full. A node must
//! not fail or wait because of its log. So a line that cannot be written is lost.
//!
//! A program cannot find out in advance whether a write to a pipe or a terminal will wait. So each stream has its own
//! thread that writes the lines.

use std::{
    fmt::Display,
    io::{self, Write},
    sync::{
        LazyLock, OnceLock,
        atomic::{AtomicBool, Ordering::Relaxed},
        mpsc::{RecvTimeoutError, SyncSender, TrySendError, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tracing_subscriber::fmt::{
    format::Writer,
    time::{FormatTime as _, SystemTime},
};

use crate::os::{cause::Cause, threads::spawn};

/// Prints a line on stderr, after all earlier lines of the log, and waits up to 5 seconds until it is written. The
/// program can end right after this line, and the line is often the only explanation. A line that is not written in
/// this time may be lost.
///
/// If the log of this process has the format JSON, the line is a JSON object too, because programs read this log.
pub fn on_stderr(line: impl Display) {
    if IS_JSON.load(Relaxed) {
        STDERR.print(format_args!("{}\n", in_json(&line.to_string())));
    } else {
        STDERR.print(format_args!("{line}\n"));
    }
}

/// Sets whether [`on_stderr`] prints JSON.
pub(crate) fn set_json(is_json: bool) {
    IS_JSON.store(is_json, Relaxed);
}

/// Notes why this process ends, for its last line. The first cause counts.
pub(crate) fn set_cause(cause: Cause) {
    let _ = CAUSE.set(cause);
}

/// Returns a line of the log with this text, with the same fields as the other lines, and with the cause.
fn in_json(text: &str) -> Value {
    let mut timestamp = String::new();
    let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp)); // never fails for a `String`
    let message = text.strip_prefix("error: ").unwrap_or(text);
    let cause = CAUSE.get().copied().unwrap_or_default();
    json!({ "timestamp": timestamp, "level": "ERROR", "message": message, "target": "paxos::node", "cause": cause })
}

/// Prints a line on stdout, and waits up to 5 seconds until it is written. A line that is not written in this time may
/// be lost. So use this only for reports of a program that continues, and not for its result.
pub fn on_stdout(line: impl Display) {
    STDOUT.print(format_args!("{line}\n"));
}

/// The log on stderr. Writing never fails. If the reader is slow, a write waits at most [`READER_TIMEOUT`]. The program
/// flushes the log when it ends, and then waits up to 5 seconds.
pub(crate) struct Log;

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        STDERR.log(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        STDERR.print("");
        Ok(())
    }
}

static IS_JSON: AtomicBool = AtomicBool::new(false);
static CAUSE: OnceLock<Cause> = OnceLock::new();
static STDERR: LazyLock<Lines> = LazyLock::new(|| Lines::to(io::stderr()));
static STDOUT: LazyLock<Lines> = LazyLock::new(|| Lines::to(io::stdout()));

/// The lines that a thread writes to a stream.
struct Lines {
    waiting: SyncSender<Job>,
    /// Whether the last line was lost because the queue was full. Then the next line of the log does not wait for room.
    is_stuck: AtomicBool,
}

/// Bytes to write. The sender is dropped when they are written, so that `print` can wait for this.
type Job = (Vec<u8>, Option<SyncSender<()>>);

impl Lines {
    fn to(mut stream: impl Write + Send + 'static) -> Self {
        let (waiting, jobs) = sync_channel::<Job>(LINES);
        let write = move || {
            for (bytes, written) in jobs {
                let _ = stream.write_all(&bytes).and_then(|()| stream.flush()); // after an error, the line is lost
                drop(written);
            }
        };
        let _ = spawn("lines", write); // without this thread, all lines are lost
        Self { waiting, is_stuck: AtomicBool::new(false) }
    }

    /// Adds a line of the log to the queue. If the queue is full, waits up to [`READER_TIMEOUT`], because the reader
    /// may only be slow. If there is still no room, the line is lost. Later lines then do not wait, until the queue has
    /// room again.
    fn log(&self, bytes: Vec<u8>) {
        let since = Instant::now();
        self.queue((bytes, None), || self.is_stuck.load(Relaxed) || READER_TIMEOUT < since.elapsed());
    }

    /// Adds a text to the queue, and waits until this text and all earlier lines are written, but at most for
    /// [`LONGEST`] pauses.
    fn print(&self, text: impl Display) {
        let (written, is_written) = sync_channel(0);
        let mut pauses = 0..LONGEST;
        self.queue((text.to_string().into_bytes(), Some(written)), || pauses.next().is_none());
        // When the text is written or lost, the sender is dropped. This is a different error.
        while is_written.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) && pauses.next().is_some() {}
    }

    /// Adds a job to the queue. If the queue is full, tries again after each pause, until `gives_up` returns true. Then
    /// the job is lost.
    fn queue(&self, mut job: Job, mut gives_up: impl FnMut() -> bool) {
        while let Err(TrySendError::Full(refused)) = self.waiting.try_send(job) {
            if gives_up() {
                return self.is_stuck.store(true, Relaxed);
            }
            job = refused;
            thread::sleep(PAUSE);
        }
        self.is_stuck.store(false, Relaxed);
    }
}

/// The number of lines that can wait for a slow reader.
const LINES: usize = 1000;
/// How long to wait for a slow reader: shorter than the time after which other nodes start an election.
const READER_TIMEOUT: Duration = Duration::from_millis(100);
/// How many pauses to wait until a printed text is written: together, they take 5 seconds. If the machine stalls, the
/// thread that writes the text also stalls. So the pauses are counted, and a stall uses up only one of them.
const LONGEST: u32 = 500;
const PAUSE: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_line_without_a_reader_is_lost() {
        let (reader, writer) = io::pipe().unwrap();
        drop(reader);
        Lines::to(writer).print("lost\n");
    }

    #[test]
    fn a_printed_line_is_written_at_once_and_after_the_log() {
        let (mut reader, writer) = io::pipe().unwrap();
        let lines = Lines::to(writer);
        lines.log(b"log\n".to_vec());
        lines.print("error\n");
        drop(lines);
        let mut all = String::new();
        reader.read_to_string(&mut all).unwrap();
        assert_eq!(all, "log\nerror\n");
    }

    #[test]
    fn a_reader_that_reads_nothing_delays_no_caller_and_gets_the_next_lines() {
        let (mut reader, writer) = io::pipe().unwrap();
        let lines = Lines::to(writer);
        // These 2000 lines have 20 MB. The queue has room for 1000 of them, and a pipe has room for 64 KiB, or for 1
        // MiB if its user asks for it. So a `log` without a time limit would wait permanently.
        (0..2 * LINES).for_each(|_| lines.log(vec![b'x'; 10_000]));
        assert!(lines.is_stuck.load(Relaxed));
        let reading = thread::spawn(move || {
            let mut all = Vec::new();
            reader.read_to_end(&mut all).unwrap();
            all
        });
        // The queue is still full, but an error message waits for room. After it, the log has room too.
        lines.print("error\n");
        lines.log(b"the next line\n".to_vec());
        drop(lines);
        assert!(reading.join().unwrap().ends_with(b"error\nthe next line\n"));
    }
}
