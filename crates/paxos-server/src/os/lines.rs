//! Best-effort output to stderr and stdout, which drops any lines that can't be written.
//!
//! The program that reads a node's log may exit or stop reading, and the disk that holds the log may be full. A node
//! must not fail or block because of its log, so it drops the line instead.
//!
//! There is no way to know in advance whether a write to a pipe or terminal will block. Each stream therefore has its
//! own writer thread.

use std::{
    fmt::Display,
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom, Write},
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

/// Prints a line to stderr, after all earlier log lines, and waits up to 5 seconds for it to be written. Waiting
/// matters because the program may exit right afterwards, and the line is often the only explanation. A line that isn't
/// written in time may be lost.
///
/// If this process logs in JSON, the line is printed as a JSON object too, because other programs parse the log. A very
/// long line, which usually quotes the wrong input file, is printed without its middle.
pub fn on_stderr(line: impl Display) {
    let text = shortened(&line.to_string());
    if IS_JSON.load(Relaxed) {
        STDERR.print(format_args!("{}\n", json_log_line(&text)));
    } else {
        STDERR.print(format_args!("{text}\n"));
    }
}

/// Cuts the middle out of each line of `text` that is longer than [`MAX_LINE_BYTES`]. Both ends stay, because an error
/// often gives its reason after the quotation.
pub(crate) fn shortened(text: &str) -> String {
    let shorten = |line: &str| {
        if line.len() <= MAX_LINE_BYTES {
            return line.to_owned();
        }

        let head = &line[..line.floor_char_boundary(KEPT_BYTES)];
        let tail = &line[line.ceil_char_boundary(line.len() - KEPT_BYTES)..];
        format!("{head}[… {} bytes omitted …]{tail}", line.len() - head.len() - tail.len())
    };
    text.split('\n').map(shorten).collect::<Vec<_>>().join("\n")
}

/// The length above which a line is shortened. It leaves room for our longest messages, with long paths in them.
pub(crate) const MAX_LINE_BYTES: usize = 4000;
/// How much is kept at each end of a shortened line.
const KEPT_BYTES: usize = 200;

/// Sets whether [`on_stderr`] prints JSON.
pub(crate) fn set_json(is_json: bool) {
    IS_JSON.store(is_json, Relaxed);
}

/// Records why this process is exiting, to be included in its last log line. Only the first call has any effect.
pub(crate) fn set_cause(cause: Cause) {
    let _ = EXIT_CAUSE.set(cause);
}

/// The cause that [`set_cause`] has recorded.
pub(crate) fn cause() -> Cause {
    EXIT_CAUSE.get().copied().unwrap_or_default()
}

/// Formats `text` as a JSON log line, with the usual fields and the cause of the exit.
fn json_log_line(text: &str) -> Value {
    let mut timestamp = String::new();
    let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp)); // never fails for a `String`

    let message = text.strip_prefix("error: ").unwrap_or(text);
    let cause = cause();
    json!({ "timestamp": timestamp, "level": "ERROR", "message": message, "target": "paxos::node", "cause": cause })
}

/// Prints a line to stdout and waits up to 5 seconds for it to be written. A line that isn't written in time may be
/// lost, so use this only for the status reports of a running program, and not for its result.
pub fn on_stdout(line: impl Display) {
    STDOUT.print(format_args!("{line}\n"));
}

/// Appends a newline to `file` if a crash or a full disk has cut off its last line.
pub(crate) fn end_last_line(file: &mut File) -> io::Result<()> {
    let length = file.seek(SeekFrom::End(0))?;
    if length == 0 {
        return Ok(());
    }

    let mut last_byte = [0];
    file.seek(SeekFrom::Start(length - 1))?;
    file.read_exact(&mut last_byte)?;
    if last_byte == *b"\n" { Ok(()) } else { file.write_all(b"\n") }
}

/// The writer that sends the log to stderr. A write never fails, and waits at most [`READER_TIMEOUT`] for a slow
/// reader. A flush, which the program performs when it exits, waits up to 5 seconds.
pub(crate) struct LogWriter;

impl Write for LogWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        STDERR.log(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        STDERR.print(""); // waits for all earlier lines
        Ok(())
    }
}

/// Whether [`on_stderr`] prints JSON.
static IS_JSON: AtomicBool = AtomicBool::new(false);
/// The cause to include in JSON lines. See [`set_cause`].
static EXIT_CAUSE: OnceLock<Cause> = OnceLock::new();
static STDERR: LazyLock<LineQueue> = LazyLock::new(|| LineQueue::new(io::stderr()));
static STDOUT: LazyLock<LineQueue> = LazyLock::new(|| LineQueue::new(io::stdout()));

/// A bounded queue of lines, which a background thread writes to a stream.
struct LineQueue {
    sender: SyncSender<WriteJob>,
    /// Whether the last line was dropped because the queue was full. If so, the next log line doesn't wait for free
    /// space.
    is_stuck: AtomicBool,
}

/// A request for the writer thread.
struct WriteJob {
    bytes: Vec<u8>,
    /// Dropped once the bytes are written, which lets `print` wait for the write.
    done_sender: Option<SyncSender<()>>,
}

impl LineQueue {
    /// Creates a queue and starts the thread that writes its lines to `stream`.
    fn new(mut stream: impl Write + Send + 'static) -> Self {
        let (sender, jobs) = sync_channel::<WriteJob>(MAX_QUEUED_LINES);
        let write_loop = move || {
            for WriteJob { bytes, done_sender } in jobs {
                let _ = stream.write_all(&bytes).and_then(|()| stream.flush()); // on an error, the line is dropped
                drop(done_sender);
            }
        };

        let _ = spawn("lines", write_loop); // if the thread can't start, all lines are dropped
        Self { sender, is_stuck: AtomicBool::new(false) }
    }

    /// Queues a log line. If the queue is full, waits up to [`READER_TIMEOUT`] in case the reader is merely slow, and
    /// then drops the line. After that, log lines don't wait at all until the queue has free space again.
    fn log(&self, bytes: Vec<u8>) {
        let start = Instant::now();
        let should_give_up = || self.is_stuck.load(Relaxed) || start.elapsed() > READER_TIMEOUT;
        self.enqueue(WriteJob { bytes, done_sender: None }, should_give_up);
    }

    /// Queues `text` and waits until it and all earlier lines are written, but for at most [`MAX_PRINT_POLLS`] poll
    /// intervals.
    fn print(&self, text: impl Display) {
        let (done_sender, done_receiver) = sync_channel(0);
        let job = WriteJob { bytes: text.to_string().into_bytes(), done_sender: Some(done_sender) };

        // Waiting for free space and waiting for the write share one budget of polls.
        let mut remaining_polls = 0..MAX_PRINT_POLLS;
        self.enqueue(job, || remaining_polls.next().is_none());

        // The sender is dropped once the text is written or lost, which ends the loop with a `Disconnected` error.
        while done_receiver.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout)
            && remaining_polls.next().is_some()
        {}
    }

    /// Adds `job` to the queue. If the queue is full, retries until `should_give_up` returns true, and then drops the
    /// job.
    fn enqueue(&self, mut job: WriteJob, mut should_give_up: impl FnMut() -> bool) {
        while let Err(TrySendError::Full(rejected_job)) = self.sender.try_send(job) {
            if should_give_up() {
                return self.is_stuck.store(true, Relaxed);
            }
            job = rejected_job;
            thread::sleep(POLL_INTERVAL);
        }
        self.is_stuck.store(false, Relaxed);
    }
}

const MAX_QUEUED_LINES: usize = 1000;
/// How long a log line waits for a slow reader. This is shorter than the other nodes' election timeout.
const READER_TIMEOUT: Duration = Duration::from_millis(100);
/// `print` waits for at most this many poll intervals, or 5 seconds in total. If the whole machine stalls, so does the
/// writer thread. Counting intervals instead of measuring time means that such a stall uses up only one of them.
const MAX_PRINT_POLLS: u32 = 500;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_dropped_if_the_reader_is_gone() {
        let (reader, writer) = io::pipe().unwrap();
        drop(reader);
        LineQueue::new(writer).print("lost\n");
    }

    #[test]
    fn a_printed_line_is_written_after_earlier_log_lines() {
        let (mut reader, writer) = io::pipe().unwrap();
        let queue = LineQueue::new(writer);

        queue.log(b"log\n".to_vec());
        queue.print("error\n");
        drop(queue);

        let mut output = String::new();
        reader.read_to_string(&mut output).unwrap();
        assert_eq!(output, "log\nerror\n");
    }

    #[test]
    fn a_stalled_reader_does_not_block_logging_and_receives_later_lines() {
        let (mut reader, writer) = io::pipe().unwrap();
        let queue = LineQueue::new(writer);

        // These 2000 lines add up to 20 MB. The queue holds 1000 of them, and a pipe holds 64 KiB, or 1 MiB on request.
        // Without a timeout, `log` would block forever.
        for _ in 0..2 * MAX_QUEUED_LINES {
            queue.log(vec![b'x'; 10_000]);
        }
        assert!(queue.is_stuck.load(Relaxed));

        let reader_thread = thread::spawn(move || {
            let mut output = Vec::new();
            reader.read_to_end(&mut output).unwrap();
            output
        });

        // The queue is still full, but `print` waits for free space. Once it returns, there is space for log lines too.
        queue.print("error\n");
        queue.log(b"the next line\n".to_vec());
        drop(queue);

        assert!(reader_thread.join().unwrap().ends_with(b"error\nthe next line\n"));
    }
}
