//! The resource limits of the client port, the reasons for them, and the accounting of each connection's memory. The
//! limits on HTTP/2 headers are in `frames.rs` and `headers.rs`.
//!
//! By default, h2 protects its memory by closing the connection, so a single burst would end all of a client's watches
//! and lease renewals. This server instead makes a fast client wait, and rejects individual calls from a client that
//! uses too much memory.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{sync::Semaphore, task::yield_now};

use crate::{
    frames::MAX_HEADER_BLOCK_BYTES,
    headers::MAX_HEADER_TABLE_BYTES,
    status::{Cause, Status},
};

/// Returns an h2 server builder with every configurable limit set. The brackets give h2's default, followed by hyper's
/// if it differs. A *turn* is one round of reading from a connection and writing to it (see `transport.rs`).
///
/// h2 also has a fixed limit of 100 empty frames (see `frames.rs`). It acknowledges any number of PING and SETTINGS
/// frames.
pub(crate) fn http2_builder() -> h2::server::Builder {
    let mut builder = h2::server::Builder::new();
    builder
        // [No limit; 200] Each waiting lock call needs a stream. At this limit, one connection uses half of
        // `MAX_MEMORY_BYTES`.
        .max_concurrent_streams(1 << 16)
        // [64 KiB; 1 MiB] The largest request takes two round trips.
        .initial_window_size(1 << 20)
        // [64 KiB; 1 MiB] A few streams with unread requests must not block the others.
        .initial_connection_window_size(16 << 20)
        // [Half of that window] h2 charges up to 256 bytes for each small frame, and never refunds them if the call has
        // ended. `RequestReader` drains all frames after each turn, so they don't take up memory in h2.
        .data_frame_budget(usize::MAX)
        // [20] Calls that are cancelled before they start. All pending calls are started after each turn, which already
        // bounds their number.
        .max_pending_accept_reset_streams(usize::MAX)
        // [1,024 per connection lifetime] Rejected streams and late frames. `MAX_READ_AHEAD_BYTES` bounds their memory.
        .max_local_error_reset_streams(None)
        // [Up to 8,192, for 5 s] Closed streams whose late frames are ignored. Any other late frame only costs a reply.
        .max_concurrent_reset_streams(1 << 10)
        .reset_stream_duration(Duration::from_secs(1))
        // [16 MiB; 16 KiB] This only advertises the limit to the client. `frames.rs` enforces it.
        .max_header_list_size(MAX_HEADER_BLOCK_BYTES as u32)
        // [Unchanged] Each connection has buffers of these sizes, and gRPC clients don't use more.
        .max_frame_size(16 << 10)
        .header_table_size(MAX_HEADER_TABLE_BYTES)
        // [400 KiB] A stream gets its next response once less than this is queued. The operating system has its own
        // buffer too.
        .max_send_buffer_size(64 << 10);
    builder
}

/// Raises the limit on open files as far as is useful, and returns the maximum number of client connections. A quarter
/// of the file descriptors, and normally at least 192, are reserved for the disk, peers, operators and metrics.
pub(crate) fn raise_connection_limit() -> usize {
    #[cfg(unix)]
    {
        use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, rlim_t, setrlimit};
        const RESERVED_FILES: usize = 192;

        if let Ok((soft_limit, hard_limit)) = getrlimit(RLIMIT_NOFILE) {
            let raised_limit = hard_limit.min(2 * MAX_CONNECTIONS as rlim_t).max(soft_limit);
            let max_files =
                setrlimit(RLIMIT_NOFILE, raised_limit, hard_limit).map_or(soft_limit, |()| raised_limit) as usize;

            // Clients get between a quarter and three quarters of the file descriptors.
            let quarter = max_files / 4;
            let client_files = max_files.saturating_sub(RESERVED_FILES).clamp(quarter, max_files - quarter);
            return client_files.min(MAX_CONNECTIONS);
        }
    }
    MAX_CONNECTIONS
}

/// Waits for a turn to tear down a stream or connection. When a client exits, thousands of them can end at once. Each
/// waits here before freeing its resources, so that other clients are served in between.
pub(crate) async fn throttle_teardown() {
    static TEARDOWN_PERMITS: Semaphore = Semaphore::const_new(MAX_CONCURRENT_TEARDOWNS);
    let _permit = TEARDOWN_PERMITS.acquire().await;
    yield_now().await;
}

/// The resources that all connections use together.
#[derive(Default)]
pub(crate) struct TotalUsage {
    pub(crate) connections: AtomicUsize,
    pub(crate) bytes: AtomicUsize,
    next_connection_id: AtomicU32,
}

/// Accounts for the resources that one connection uses.
pub(crate) struct ConnectionAccount {
    total: Arc<TotalUsage>,
    /// Identifies the connection, so that its number of watches can be limited.
    pub(crate) connection_id: u32,
    /// The memory that is currently charged to this connection.
    bytes: AtomicUsize,
    /// Limits the connection's concurrent calls. See [`PERMITS_PER_CONNECTION`].
    pub(crate) permits: Semaphore,
}

impl ConnectionAccount {
    /// Opens the account for a new connection, which counts towards `total` until the account is dropped.
    pub(crate) fn open(total: &Arc<TotalUsage>) -> Arc<Self> {
        total.connections.fetch_add(1, Relaxed);
        let connection_id = total.next_connection_id.fetch_add(1, Relaxed);
        Arc::new(Self {
            total: Arc::clone(total),
            connection_id,
            bytes: AtomicUsize::new(0),
            permits: Semaphore::new(PERMITS_PER_CONNECTION),
        })
    }

    /// Fails if the memory for calls is exhausted and this connection is using more than an equal share of it.
    pub(crate) fn check_memory(&self) -> Result<(), Status> {
        let is_exhausted = self.total.bytes.load(Relaxed) > MAX_MEMORY_BYTES;
        if is_exhausted && self.bytes.load(Relaxed) > MAX_MEMORY_BYTES / self.total.connections.load(Relaxed) {
            return Err(Cause::MemoryLimit.into());
        }
        Ok(())
    }

    /// Charges `bytes` to this connection until the result is dropped.
    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> MemoryCharge {
        let mut charge = MemoryCharge { account: Arc::clone(self), bytes: 0 };
        charge.set(bytes);
        charge
    }
}

impl Drop for ConnectionAccount {
    fn drop(&mut self) {
        self.total.connections.fetch_sub(1, Relaxed);
    }
}

/// Memory that counts against a connection until this guard is dropped.
pub(crate) struct MemoryCharge {
    pub(crate) account: Arc<ConnectionAccount>,
    bytes: usize,
}

impl MemoryCharge {
    /// Changes the charged amount to `bytes`.
    pub(crate) fn set(&mut self, bytes: usize) {
        for counter in [&self.account.bytes, &self.account.total.bytes] {
            counter.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed); // wraps around if the charge shrinks
        }
        self.bytes = bytes;
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// The maximum number of client connections. Each has about 32 KiB of buffers.
const MAX_CONNECTIONS: usize = 1 << 14;
/// The number of streams and connections that [`throttle_teardown`] lets through at a time.
const MAX_CONCURRENT_TEARDOWNS: usize = 64;
/// The memory limit for all open calls, including their requests and unsent responses.
const MAX_MEMORY_BYTES: usize = 512 << 20;
/// The memory that an open call needs apart from its messages. Messages up to this size count as small.
pub(crate) const CALL_OVERHEAD_BYTES: usize = 4 << 10;
/// The number of calls that one connection can have in the node's process (its protocol state machine) at once. This is
/// enough to fill the process's batches, but leaves capacity for other connections.
pub(crate) const PERMITS_PER_CONNECTION: usize = 1 << 10;
/// A request takes one permit, plus one for each full block of this many bytes.
pub(crate) const BYTES_PER_PERMIT: usize = 4 << 10;
/// How much more the server reads from a client that has stopped reading its responses.
pub(crate) const MAX_READ_AHEAD_BYTES: usize = 4 << 20;
/// The maximum size of a gRPC message. Larger ones aren't read at all. Up to this size, an oversized request is
/// rejected with etcd's usual error.
pub(crate) const MAX_MESSAGE_BYTES: usize = 8 << 20;
/// The maximum size of an HTTP/1.1 request's headers. HTTP/2 headers may only be larger if there is memory for them.
pub(crate) const MAX_HEADER_BYTES: usize = 64 << 10;
/// The time limit for each handshake, and for an HTTP/1.1 request. After its handshake, an HTTP/2 connection may stay
/// idle indefinitely.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of connections that can be waiting to be accepted. After a failover, all of a node's clients arrive at
/// once.
pub(crate) const LISTEN_BACKLOG: i32 = 4_096;
/// How long a connection is idle before the operating system checks whether the client is still there.
pub(crate) const TCP_KEEPALIVE_DELAY: Duration = Duration::from_secs(30);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_connection_that_exhausted_the_memory_is_rejected() {
        let total = Arc::default();
        let heavy_user = ConnectionAccount::open(&total);
        let light_user = ConnectionAccount::open(&total);

        let _large_charge = heavy_user.charge(MAX_MEMORY_BYTES);
        let small_charge = light_user.charge(CALL_OVERHEAD_BYTES);
        assert!(heavy_user.check_memory().is_err() && light_user.check_memory().is_ok());

        drop(small_charge);
        assert!(heavy_user.check_memory().is_ok());
    }
}
