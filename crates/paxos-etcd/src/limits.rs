//! The limits of the port for clients, with their reasons. `frames.rs` and `headers.rs` have those for the headers of
//! HTTP/2.
//!
//! By default, h2 protects its memory by closing a connection. That would end all watches and renewals of a client
//! after one burst. Here, a fast client must wait, and a client that needs too much memory loses single calls.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{sync::Semaphore, task::yield_now};

use crate::{
    frames::HEADER_BLOCK,
    headers::HEADER_TABLE,
    status::{Cause, Status},
};

/// Sets all limits that h2 has a setting for. The brackets have its defaults, and those of hyper where they differ.
///
/// h2 also allows only 100 empty frames: see `frames.rs`. It answers any number of pings and settings.
pub(crate) fn http2() -> h2::server::Builder {
    let mut limits = h2::server::Builder::new();
    limits
        // [No limit; 200] Each waiting lock needs a stream. At this limit, one connection uses half of `MEMORY`.
        .max_concurrent_streams(1 << 16)
        // [64 KiB; 1 MiB] The longest request needs two round trips.
        .initial_window_size(1 << 20)
        // [64 KiB; 1 MiB] A few streams whose requests wait must not stop the others.
        .initial_connection_window_size(16 << 20)
        // [Half of that window] h2 counts up to 256 bytes for each short frame, and permanently if its call has ended.
        // `Requests` takes all frames after each turn, so that they need no memory in h2.
        .data_frame_budget(usize::MAX)
        // [20] Calls that are cancelled before they begin. All calls begin after each turn, which limits their number.
        .max_pending_accept_reset_streams(usize::MAX)
        // [1,024 in the life of a connection] Refused streams and late frames. `UNANSWERED` limits their memory.
        .max_local_error_reset_streams(None)
        // [Up to 8,192, for 5 s] Ended streams whose late frames are ignored. Other late frames only cost an answer.
        .max_concurrent_reset_streams(1 << 10)
        .reset_stream_duration(Duration::from_secs(1))
        // [16 MiB; 16 KiB] This only informs the client. `frames.rs` holds the limit.
        .max_header_list_size(HEADER_BLOCK as u32)
        // [The same] Each connection has buffers of these sizes, and clients of gRPC use no more.
        .max_frame_size(16 << 10)
        .header_table_size(HEADER_TABLE)
        // [400 KiB] A stream gets its next response when less than this waits. The system has a buffer too.
        .max_send_buffer_size(64 << 10);
    limits
}

/// Raises the limit of open files, and returns how many connections clients may have. A quarter of the files, and at
/// least 192, remain for the disk, the peers, the operators and the metrics.
pub(crate) fn connections() -> usize {
    #[cfg(unix)]
    {
        use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};
        if let Ok((soft, hard)) = getrlimit(RLIMIT_NOFILE) {
            let raised = hard.min(2 * CONNECTIONS as u64).max(soft);
            let files = setrlimit(RLIMIT_NOFILE, raised, hard).map_or(soft, |()| raised) as usize;
            return files.saturating_sub(192).clamp(files / 4, files - files / 4).min(CONNECTIONS);
        }
    }
    CONNECTIONS
}

/// When a client ends, thousands of streams or connections can end together. Each waits here before it frees what it
/// has, so that the other clients are served in between.
pub(crate) async fn turn_to_end() {
    static ENDING: Semaphore = Semaphore::const_new(64);
    let _place = ENDING.acquire().await;
    yield_now().await;
}

/// What all connections use.
#[derive(Default)]
pub(crate) struct Usage {
    pub(crate) connections: AtomicUsize,
    pub(crate) bytes: AtomicUsize,
    /// The number of the next connection.
    next: AtomicU32,
}

/// What one connection uses.
pub(crate) struct Account {
    all: Arc<Usage>,
    /// The process limits the watches of a connection by this number.
    pub(crate) number: u32,
    bytes: AtomicUsize,
    /// See [`PLACES`].
    pub(crate) places: Semaphore,
}

impl Account {
    pub(crate) fn open(all: &Arc<Usage>) -> Arc<Self> {
        all.connections.fetch_add(1, Relaxed);
        let number = all.next.fetch_add(1, Relaxed);
        Arc::new(Self { all: Arc::clone(all), number, bytes: AtomicUsize::new(0), places: Semaphore::new(PLACES) })
    }

    /// When the memory is used up, only connections with more than an equal share are refused.
    pub(crate) fn check(&self) -> Result<(), Status> {
        if MEMORY < self.all.bytes.load(Relaxed)
            && MEMORY / self.all.connections.load(Relaxed) < self.bytes.load(Relaxed)
        {
            return Err(Cause::CallMemory.into());
        }
        Ok(())
    }

    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        let mut charge = Charge(Arc::clone(self), 0);
        charge.set(bytes);
        charge
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.all.connections.fetch_sub(1, Relaxed);
    }
}

/// Bytes that count for a connection until this is dropped.
pub(crate) struct Charge(pub(crate) Arc<Account>, usize);

impl Charge {
    pub(crate) fn set(&mut self, bytes: usize) {
        for sum in [&self.0.bytes, &self.0.all.bytes] {
            sum.fetch_add(bytes.wrapping_sub(self.1), Relaxed);
        }
        self.1 = bytes;
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// Each connection has about 32 KiB of buffers.
const CONNECTIONS: usize = 1 << 14;
/// The bytes of all open calls, with their requests and their unsent responses.
const MEMORY: usize = 512 << 20;
/// The bytes that an open call needs for itself.
pub(crate) const CALL: usize = 4 << 10;
/// The calls of one connection that are in the process at once. They fill its batches, and leave room for other
/// connections.
pub(crate) const PLACES: usize = 1 << 10;
/// A request takes one more place for each of this many bytes.
pub(crate) const PLACE: usize = 4 << 10;
/// The bytes that are still read from a client which takes no answers.
pub(crate) const UNANSWERED: usize = 4 << 20;
/// Longer messages are not read. Up to this length, the node refuses a long request with the error of etcd.
pub(crate) const MESSAGE: usize = 8 << 20;
/// The bytes in the headers of a request with HTTP/1.1.
pub(crate) const HEADERS: usize = 64 << 10;
/// The time for each handshake, and for a request of HTTP/1.1. A connection with HTTP/2 may then be idle for any time.
pub(crate) const HANDSHAKE: Duration = Duration::from_secs(10);
/// The connections that wait to be accepted. After a fail-over, all clients of a node arrive together.
pub(crate) const BACKLOG: i32 = 4_096;
/// After this time of silence, the operating system checks whether a client is still there.
pub(crate) const PROBES: Duration = Duration::from_secs(30);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_connection_that_has_used_up_the_memory_is_refused() {
        let all = Arc::default();
        let (large, small) = (Account::open(&all), Account::open(&all));
        let (_much, little) = (large.charge(MEMORY), small.charge(CALL));
        assert!(large.check().is_err() && small.check().is_ok());
        drop(little);
        assert!(large.check().is_ok());
    }
}
