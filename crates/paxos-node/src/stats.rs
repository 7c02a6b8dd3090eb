//! Counters of a running node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use paxos_process::{Delay, NodeId, NodeSet, Pace, Syncs};

use crate::Disk;

/// The counters of one node. Clones show the same counters, and you can read them from any thread.
#[derive(Clone, Debug)]
pub struct Stats {
    counts: Arc<Mutex<Counts>>,
    pace: Arc<Mutex<Pace>>,
    /// When the running sync has begun.
    sync_began: Arc<Mutex<Option<Instant>>>,
}

/// The values of the counters. When a node starts, `log_bytes` is the length of its log, and all other counters are 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The traffic with each peer.
    pub peers: BTreeMap<NodeId, PeerCounts>,
    /// Incoming and outgoing messages that were dropped because a queue was full, or because the receiver is not a
    /// peer.
    pub dropped: u64,
    /// Records that were appended to the log.
    pub records: u64,
    /// The size of these records in the log, in bytes.
    pub bytes_appended: u64,
    /// The current length of the log in bytes.
    pub log_bytes: u64,
    /// The number of syncs, without those of checkpoints.
    pub syncs: u64,
    /// The total time of these syncs.
    pub sync_time: Duration,
    /// The duration of the longest of these syncs.
    pub longest_sync: Duration,
    /// See [`syncs_within`](Self::syncs_within).
    quick_syncs: [u64; 14],
    /// The number of checkpoints: each replaces the log by a shorter one.
    pub checkpoints: u64,
    /// The total time of these checkpoints, including their syncs.
    pub checkpoint_time: Duration,
    /// The number of connected clients, without operators.
    pub clients: usize,
    /// Connections that this node refused or closed before their handshake was finished.
    pub strangers_refused: u64,
    /// Incoming connections without TLS that this node has accepted.
    pub plaintext_accepted: u64,
    /// How many of them are open.
    pub plaintext_open: u64,
    /// With TLS: when the first certificate of this node or of its authorities ends, in seconds since 1970.
    pub certificate_expiry: Option<u64>,
    /// The value of [`Tls::has_refused_renewal`](crate::Tls::has_refused_renewal).
    pub has_refused_renewal: bool,
}

/// The traffic with one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerCounts {
    /// Messages that were passed to the connection.
    pub sent: u64,
    /// The size of these messages in bytes, without frame headers.
    pub bytes_sent: u64,
    /// Received messages.
    pub received: u64,
    /// The size of these messages in bytes, without frame headers.
    pub bytes_received: u64,
    /// Bytes that are waiting to be sent.
    pub queued_bytes: usize,
    /// Whether the outgoing connection to this peer is open.
    pub connected: bool,
    /// How often this connection was opened.
    pub connections: u64,
    /// Whether it used TLS when it was last opened.
    pub encrypted: bool,
}

impl Counts {
    /// A histogram of the syncs: how many took at most 1 ms, at most 2 ms, at most 4 ms, and so on up to 8,192 ms.
    pub fn syncs_within(&self) -> impl Iterator<Item = (Duration, u64)> {
        sync_limits().zip(self.quick_syncs)
    }
}

fn sync_limits() -> impl Iterator<Item = Duration> {
    (0..u64::BITS).map(|power| Duration::from_millis(1 << power))
}

impl Stats {
    /// Creates the counters of a node with these peers.
    #[must_use]
    pub fn new(peers: impl IntoIterator<Item = NodeId>) -> Self {
        let peers = peers.into_iter().map(|peer| (peer, PeerCounts::default())).collect();
        Self {
            counts: Arc::new(Mutex::new(Counts { peers, ..Counts::default() })),
            pace: Arc::default(),
            sync_began: Arc::default(),
        }
    }

    /// The current values.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.lock().clone()
    }

    /// The measured round trip to the slowest peer that answers, and the time of a sync there or on this node.
    #[must_use]
    pub fn delay(&self) -> Delay {
        self.pace().slowest()
    }

    /// The connected peers whose last syncs took less than half of [`Syncs::LONG`].
    #[must_use]
    pub fn peers_with_working_disks(&self) -> NodeSet {
        self.pace().syncing_within(Syncs::LONG / 2)
    }

    /// What `peer` has reported as [`Delay::last_sync`], if it is connected.
    #[must_use]
    pub fn last_sync_of(&self, peer: NodeId) -> Option<Duration> {
        self.pace().of_peer(peer).map(|delay| delay.last_sync)
    }

    /// The same for this node.
    pub(crate) fn last_sync(&self) -> Duration {
        let running = self.sync_began().map_or(Duration::ZERO, |began| began.elapsed());
        self.pace().last_sync().max(running)
    }

    fn sync_began(&self) -> MutexGuard<'_, Option<Instant>> {
        self.sync_began.lock().expect("the lock is never poisoned")
    }

    /// Locks the measured delays, which the links, the disk and the clock share.
    pub(crate) fn pace(&self) -> MutexGuard<'_, Pace> {
        self.pace.lock().expect("the lock is never poisoned")
    }

    /// Locks the counters, to change them. The lock is held only for a moment, so it costs little.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().expect("the lock is never poisoned")
    }

    /// Changes the counters of a peer. Returns the default if there is no such peer.
    pub(crate) fn peer<T: Default>(&self, peer: NodeId, change: impl FnOnce(&mut PeerCounts) -> T) -> T {
        self.lock().peers.get_mut(&peer).map(change).unwrap_or_default()
    }

    /// Wraps `disk`, so that its operations are counted here.
    pub fn measure<D>(&self, disk: D) -> Measured<D> {
        Measured { disk, stats: self.clone() }
    }
}

/// A disk whose operations are counted and timed. Created by [`Stats::measure`].
pub struct Measured<D> {
    disk: D,
    stats: Stats,
}

impl<R, D: Disk<R>> Disk<R> for Measured<D> {
    type Error = D::Error;

    fn append(&mut self, record: &R) -> Result<(), D::Error> {
        let before = self.disk.len_bytes();
        self.disk.append(record)?;
        let after = self.disk.len_bytes();
        let mut counts = self.stats.lock();
        counts.records += 1;
        counts.bytes_appended += after.saturating_sub(before);
        counts.log_bytes = after;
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
        *self.stats.sync_began() = Some(start);
        self.disk.sync()?;
        let time = start.elapsed();
        self.stats.pace().synced(time);
        *self.stats.sync_began() = None;
        let mut counts = self.stats.lock();
        counts.syncs += 1;
        counts.sync_time += time;
        counts.longest_sync = counts.longest_sync.max(time);
        counts.quick_syncs.iter_mut().zip(sync_limits()).for_each(|(count, limit)| *count += u64::from(time <= limit));
        Ok(())
    }

    fn is_long(&self) -> bool {
        self.disk.is_long()
    }

    fn wants_snapshot(&mut self) -> bool {
        self.disk.wants_snapshot()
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
        self.during_checkpoint(|disk| disk.checkpoint(records))?;
        self.count_checkpoint(self.disk.len_bytes());
        Ok(())
    }

    fn begin_checkpoint(&mut self, records: Vec<R>) -> Result<Option<Vec<R>>, D::Error> {
        self.during_checkpoint(|disk| disk.begin_checkpoint(records))
    }

    fn has_checkpoint(&self) -> bool {
        self.disk.has_checkpoint()
    }

    fn continue_checkpoint(&mut self) -> Result<Option<usize>, D::Error> {
        self.during_checkpoint(D::continue_checkpoint)
    }

    fn end_checkpoint(&mut self) -> Result<(), D::Error> {
        self.during_checkpoint(D::end_checkpoint)?;
        self.count_checkpoint(self.disk.len_bytes());
        Ok(())
    }
}

impl<D> Measured<D> {
    fn during_checkpoint<T, E>(&mut self, run: impl FnOnce(&mut D) -> Result<T, E>) -> Result<T, E> {
        let start = Instant::now();
        let result = run(&mut self.disk)?;
        self.stats.lock().checkpoint_time += start.elapsed();
        Ok(result)
    }

    fn count_checkpoint(&self, log_bytes: u64) {
        let mut counts = self.stats.lock();
        counts.checkpoints += 1;
        counts.log_bytes = log_bytes;
    }
}
