//! Counters and timings for a running node: its traffic with each peer, its connections, and its disk operations. A
//! *sync* is a call to `fsync` that makes the log durable.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use paxos_process::{AdaptiveTimeouts, Delay, NodeId};

use crate::Disk;

/// A handle to one node's counters. Clones share the same counters and can be read from any thread.
#[derive(Clone, Debug)]
pub struct Stats {
    counts: Arc<Mutex<Counts>>,
    /// The measured round-trip and sync times.
    adaptive_timeouts: Arc<Mutex<AdaptiveTimeouts>>,
    /// When the sync that is in progress started, if there is one.
    sync_started_at: Arc<Mutex<Option<Instant>>>,
}

/// A snapshot of a node's counters. When the node starts, `log_bytes` is the size of its log and all other counters are
/// 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The traffic with each peer.
    pub peers: BTreeMap<NodeId, PeerCounts>,
    /// The number of incoming and outgoing messages that were dropped because a queue was full or the recipient isn't a
    /// peer.
    pub dropped: u64,
    /// The number of records appended to the log.
    pub records: u64,
    /// The number of bytes appended to the log for these records.
    pub bytes_appended: u64,
    /// The current size of the log in bytes.
    pub log_bytes: u64,
    /// The number of syncs, excluding those that are part of a checkpoint.
    pub syncs: u64,
    /// The total time spent in these syncs.
    pub sync_time: Duration,
    /// The duration of the longest of these syncs.
    pub longest_sync: Duration,
    /// The number of syncs that took at most 1 ms, at most 2 ms and so on. See [`syncs_within`](Self::syncs_within).
    sync_histogram: [u64; SYNC_HISTOGRAM_BUCKETS],
    /// The number of checkpoints, each of which replaces the log with a shorter one.
    pub checkpoints: u64,
    /// The total time spent in checkpoints, including their syncs.
    pub checkpoint_time: Duration,
    /// The number of connected clients, excluding operators.
    pub clients: usize,
    /// The number of connections that this node rejected or closed before they finished their handshake.
    pub strangers_refused: u64,
    /// The number of incoming connections without TLS that this node has accepted.
    pub plaintext_accepted: u64,
    /// The number of incoming plaintext connections that are currently open.
    pub plaintext_open: u64,
    /// The earliest expiry time of this node's certificates and their authorities, in seconds since 1970. `None`
    /// without TLS.
    pub certificate_expiry: Option<u64>,
    /// Whether the node has rejected changed TLS files. See
    /// [`Tls::has_refused_renewal`](crate::Tls::has_refused_renewal).
    pub has_refused_renewal: bool,
}

/// Counters for the traffic with one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerCounts {
    /// The number of messages handed to the connection.
    pub sent: u64,
    /// The size of the sent messages in bytes, excluding frame headers.
    pub bytes_sent: u64,
    /// The number of messages received.
    pub received: u64,
    /// The size of the received messages in bytes, excluding frame headers.
    pub bytes_received: u64,
    /// The number of bytes waiting to be sent.
    pub queued_bytes: usize,
    /// Whether the outgoing connection to this peer is open.
    pub connected: bool,
    /// How many times the outgoing connection has been opened.
    pub connections: u64,
    /// Whether the outgoing connection used TLS when it was last opened.
    pub encrypted: bool,
}

impl Counts {
    /// Returns a cumulative histogram of sync durations: how many syncs took at most 1 ms, at most 2 ms, at most 4 ms,
    /// and so on up to 8,192 ms.
    pub fn syncs_within(&self) -> impl Iterator<Item = (Duration, u64)> {
        sync_bucket_limits().zip(self.sync_histogram)
    }
}

/// The number of buckets in the histogram of sync durations.
const SYNC_HISTOGRAM_BUCKETS: usize = 14;

/// Returns the upper limits of the histogram's buckets, which start at 1 ms and double each time.
fn sync_bucket_limits() -> impl Iterator<Item = Duration> {
    (0..u64::BITS).map(|power| Duration::from_millis(1 << power))
}

impl Stats {
    /// Creates the counters for a node with these peers.
    #[must_use]
    pub fn new(peers: impl IntoIterator<Item = NodeId>) -> Self {
        let peers = peers.into_iter().map(|peer| (peer, PeerCounts::default())).collect();
        Self {
            counts: Arc::new(Mutex::new(Counts { peers, ..Counts::default() })),
            adaptive_timeouts: Arc::default(),
            sync_started_at: Arc::default(),
        }
    }

    /// Returns a snapshot of the counters.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.lock().clone()
    }

    /// Returns the measured round-trip time to the slowest responding peer, together with the sync time of that peer or
    /// this node, whichever is longer.
    #[must_use]
    pub fn delay(&self) -> Delay {
        self.adaptive_timeouts().slowest()
    }

    /// Returns the [`Delay::last_sync`] that `peer` has reported, if it is connected.
    #[must_use]
    pub fn last_sync_of(&self, peer: NodeId) -> Option<Duration> {
        self.adaptive_timeouts().of_peer(peer).map(|delay| delay.last_sync)
    }

    /// Returns the duration of this node's last sync, or of the one in progress if that is longer.
    pub(crate) fn last_sync(&self) -> Duration {
        let in_progress = self.sync_started_at().map_or(Duration::ZERO, |start| start.elapsed());
        self.adaptive_timeouts().last_sync().max(in_progress)
    }

    fn sync_started_at(&self) -> MutexGuard<'_, Option<Instant>> {
        self.sync_started_at.lock().expect("the lock is never poisoned")
    }

    /// Locks the measured round-trip and sync times. The connections and the disk update them, and the timers adapt to
    /// them.
    pub(crate) fn adaptive_timeouts(&self) -> MutexGuard<'_, AdaptiveTimeouts> {
        self.adaptive_timeouts.lock().expect("the lock is never poisoned")
    }

    /// Locks the counters for an update. The lock is cheap because it is only ever held briefly.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().expect("the lock is never poisoned")
    }

    /// Applies `update` to a peer's counters and returns its result, or the default if there is no such peer.
    pub(crate) fn update_peer<T: Default>(&self, peer: NodeId, update: impl FnOnce(&mut PeerCounts) -> T) -> T {
        self.lock().peers.get_mut(&peer).map(update).unwrap_or_default()
    }

    /// Wraps `disk` so that its operations are recorded in these counters.
    pub fn measure<D>(&self, disk: D) -> Measured<D> {
        Measured { disk, stats: self.clone() }
    }
}

/// A disk whose operations are counted and timed. Created by [`Stats::measure`].
pub struct Measured<D> {
    disk: D,
    stats: Stats,
}

/// Forwards every operation to the wrapped disk, and records the appends, syncs and checkpoints that succeed.
impl<R, D: Disk<R>> Disk<R> for Measured<D> {
    type Error = D::Error;

    fn append(&mut self, record: &R) -> Result<(), D::Error> {
        let old_len = self.disk.len_bytes();
        self.disk.append(record)?;
        let new_len = self.disk.len_bytes();

        let mut counts = self.stats.lock();
        counts.records += 1;
        counts.bytes_appended += new_len.saturating_sub(old_len);
        counts.log_bytes = new_len;
        Ok(())
    }

    fn accepts_joined(&self, record: &R) -> bool {
        self.disk.accepts_joined(record)
    }

    fn bytes_of(record: &R) -> u64 {
        D::bytes_of(record)
    }

    fn sync(&mut self) -> Result<(), D::Error> {
        let start = Instant::now();
        *self.stats.sync_started_at() = Some(start);
        self.disk.sync()?;
        let elapsed = start.elapsed();
        self.stats.adaptive_timeouts().synced(elapsed);
        *self.stats.sync_started_at() = None;

        let mut counts = self.stats.lock();
        counts.syncs += 1;
        counts.sync_time += elapsed;
        counts.longest_sync = counts.longest_sync.max(elapsed);
        // The histogram is cumulative, so a sync counts in every bucket whose limit it doesn't exceed.
        for (count, limit) in counts.sync_histogram.iter_mut().zip(sync_bucket_limits()) {
            *count += u64::from(elapsed <= limit);
        }
        Ok(())
    }

    fn is_long(&self) -> bool {
        self.disk.is_long()
    }

    fn take_snapshot_request(&mut self) -> bool {
        self.disk.take_snapshot_request()
    }

    fn expect_shorter_checkpoint(&mut self) {
        self.disk.expect_shorter_checkpoint();
    }

    fn raise_version(&mut self) -> Result<(), D::Error> {
        self.disk.raise_version()
    }

    fn len_bytes(&self) -> u64 {
        self.disk.len_bytes()
    }

    fn checkpoint(&mut self, records: Vec<R>) -> Result<(), D::Error> {
        self.time_checkpoint_step(|disk| disk.checkpoint(records))?;
        self.count_checkpoint(self.disk.len_bytes());
        Ok(())
    }

    fn begin_checkpoint(&mut self, records: Vec<R>) -> Result<Option<Vec<R>>, D::Error> {
        self.time_checkpoint_step(|disk| disk.begin_checkpoint(records))
    }

    fn has_checkpoint(&self) -> bool {
        self.disk.has_checkpoint()
    }

    fn continue_checkpoint(&mut self) -> Result<Option<usize>, D::Error> {
        self.time_checkpoint_step(D::continue_checkpoint)
    }

    fn end_checkpoint(&mut self) -> Result<(), D::Error> {
        self.time_checkpoint_step(D::end_checkpoint)?;
        self.count_checkpoint(self.disk.len_bytes());
        Ok(())
    }
}

impl<D> Measured<D> {
    /// Runs `operation` on the disk and, if it succeeds, adds its duration to the checkpoint time.
    fn time_checkpoint_step<T, E>(&mut self, operation: impl FnOnce(&mut D) -> Result<T, E>) -> Result<T, E> {
        let start = Instant::now();
        let result = operation(&mut self.disk)?;
        self.stats.lock().checkpoint_time += start.elapsed();
        Ok(result)
    }

    /// Counts a finished checkpoint, which has left a log of `log_bytes` bytes.
    fn count_checkpoint(&self, log_bytes: u64) {
        let mut counts = self.stats.lock();
        counts.checkpoints += 1;
        counts.log_bytes = log_bytes;
    }
}
