//! Leases of a cluster whose nodes have different settings.
//!
//! A leader with a lease answers reads without asking other nodes. This is correct only if no node that has confirmed
//! the lease helps to elect another leader before the lease ends. How long a node waits with its votes depends on its
//! own settings, and they can change at each start. So there are two rules:
//!
//! 1. **A lease is as short as the shortest waiting time.** Each node reports its waiting time when it connects to a
//!    peer. A leader limits its leases by the waiting times of all nodes that are connected to it. A node without
//!    leases does not wait, so while it is connected, the leader asks a quorum for each read.
//! 2. **A node keeps its earlier promise to wait.** It stores its waiting time before it reports it. If it starts with
//!    a shorter one, its process receives no message until the earlier time is over: see [`Seclusion`]. So the node
//!    helps to elect no leader, not even itself if it is a quorum alone.
//!
//! The waiting time is a part of the text that describes the members and quorums: `, with leases and --election from
//! 200ms`. Nodes of this version ignore it when they compare the text. Earlier versions do not: they refuse a node with
//! other leases. This is necessary, because they follow neither rule.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use paxos_host::peers::WITH_LEASES;
use paxos_process::{NodeId, Process};
use paxos_text::duration;
use paxos_wal::replace_file;
use tracing::{info, warn};

use crate::Identity;

mod seclusion;

pub(crate) use seclusion::Seclusion;

/// The waiting times of a node and of the nodes that are connected to it. Clones share them.
#[derive(Clone, Default)]
pub struct Leases(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// How long this node votes for no other node after it has answered a leader. Zero if it has no leases.
    wait: Duration,
    /// The end of the seclusion after the start, and the file that gets the new waiting time then.
    earlier: Option<(Instant, PathBuf)>,
    followers: Mutex<Followers>,
}

#[derive(Default)]
struct Followers {
    /// The waiting time of the peer on each incoming connection.
    waits: BTreeMap<u64, Duration>,
    /// All leases of this node end before this time.
    end: Option<Instant>,
}

/// An incoming connection of a peer, which limits the leases of this node until this value is dropped.
pub(crate) struct Follower {
    leases: Leases,
    connection: u64,
}

impl Leases {
    /// Stores the waiting time of a node in its data directory. `wait` is the shortest election timeout, or zero if the
    /// node has no leases. `unknown` is used in place of the earlier waiting time if none is stored: the node may have
    /// run in an earlier version.
    ///
    /// # Errors
    ///
    /// If the waiting time cannot be stored, because the node could not keep its promise after a restart. Or, with
    /// [`InvalidData`](io::ErrorKind::InvalidData), if the earlier one cannot be read.
    pub fn open(directory: impl AsRef<Path>, wait: Duration, unknown: Duration) -> io::Result<Self> {
        let file = directory.as_ref().join(FILE);
        let stored = read(&file)?;
        let seclusion = seclusion_after(stored.unwrap_or(unknown), wait);
        if seclusion.is_none() && stored != Some(wait) {
            let is_stored = store(&file, wait);
            if !wait.is_zero() {
                is_stored?; // without leases, it only saves the next start from waiting
            }
        }
        let earlier = seclusion.map(|length| (Instant::now() + length, file));
        Ok(Self(Arc::new(Shared { wait, earlier, followers: Mutex::default() })))
    }

    /// The waiting time of all connected nodes, this node included. Call this when the timer of a lease is set.
    #[must_use]
    pub fn wait(&self) -> Duration {
        let mut followers = self.followers();
        let wait = followers.waits.values().copied().fold(self.0.wait, Duration::min);
        followers.end = followers.end.max(Some(Instant::now() + wait));
        wait
    }

    /// Adds the waiting time of this node to the identity that it sends to its peers.
    pub(crate) fn reported(&self, mut identity: Identity) -> Identity {
        if !self.0.wait.is_zero() {
            identity.membership += &format!("{WITH_LEASES}{:?}", self.0.wait);
        }
        identity
    }

    /// The time in which leases can be valid that this node has confirmed before its start.
    pub(crate) fn seclusion<P: Process>(&self) -> Seclusion<P> {
        Seclusion::until(self.0.earlier.as_ref().map(|(end, _)| *end))
    }

    /// Waits for the end of the [`seclusion`](Self::seclusion). The node must not have any connection before. If it
    /// stops in the meantime, the file keeps the earlier time, and the next start waits again.
    pub(crate) async fn earlier_have_ended(&self, node: NodeId) {
        let Some((end, file)) = &self.0.earlier else { return };
        let wait_ms = end.saturating_duration_since(Instant::now()).as_millis() as u64;
        info!(
            target: "paxos::node", %node, wait_ms,
            "waiting before connecting, in case a lease from before the restart is still valid"
        );
        tokio::time::sleep_until((*end).into()).await;
        if let Err(error) = store(file, self.0.wait) {
            warn!(
                file = %file.display(), %error,
                "cannot store the new lease duration, so the next start will have to wait again"
            );
        }
    }

    /// A peer has connected. Its messages must wait until the returned time: they must not confirm a lease that is
    /// longer than the waiting time of the peer.
    pub(crate) fn connected(&self, connection: u64, membership: &str) -> (Follower, Option<Instant>) {
        let wait = membership.split_once(WITH_LEASES).and_then(|(_, wait)| duration(wait).ok()).unwrap_or_default();
        let mut followers = self.followers();
        followers.waits.insert(connection, wait);
        (Follower { leases: self.clone(), connection }, followers.end.filter(|_| wait < self.0.wait))
    }

    fn followers(&self) -> MutexGuard<'_, Followers> {
        self.0.followers.lock().expect("the lock is never poisoned")
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.leases.followers().waits.remove(&self.connection);
    }
}

/// The length of the seclusion of a node that has promised to wait for the `earlier` time. `None` if its protocol keeps
/// this promise, because it waits for `wait` after each start.
fn seclusion_after(earlier: Duration, wait: Duration) -> Option<Duration> {
    (wait < earlier).then_some(earlier)
}

/// The stored waiting time, if there is a file. No guess can replace a file that is unreadable, because it may be too
/// short.
fn read(file: &Path) -> io::Result<Option<Duration>> {
    let problem = match fs::read_to_string(file).map(|text| duration(text.trim_end())) {
        Ok(Ok(stored)) => return Ok(Some(stored)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) if error.kind() != io::ErrorKind::InvalidData => error.to_string(),
        Ok(Err(_)) | Err(_) => "the file is damaged".to_owned(),
    };
    let text = format!(
        "cannot read {}: {problem}. It records how long the node promised to respect a lease. Keep the node stopped \
         for longer than any --election timeout that it has used, then remove only this file",
        file.display()
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, text))
}

fn store(file: &Path, wait: Duration) -> io::Result<()> {
    replace_file(file, &format!("{wait:?}\n"))
}

/// The name of the file in the data directory.
const FILE: &str = "leases";

#[cfg(test)]
mod tests {
    use paxos_host::peers::without_leases;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn open(directory: &Path, wait: Duration, unknown: Duration) -> Leases {
        Leases::open(directory, wait, unknown).unwrap()
    }

    /// Starts a node, and checks the length of its seclusion.
    fn check_pause(start: impl Fn() -> Leases, expected: Duration) {
        let (before, leases, after) = (Instant::now(), start(), Instant::now());
        let begin = leases.0.earlier.as_ref().map(|(end, _)| *end - expected);
        assert!(begin.map_or(expected.is_zero(), |begin| (before..=after).contains(&begin)), "{expected:?}");
    }

    /// The description of the members that a node with this waiting time sends.
    fn membership(wait: Duration) -> String {
        let directory = tempfile::tempdir().unwrap();
        let text = |text: &str| text.to_owned();
        let own = Identity { node: NodeId(1), cluster: text("a"), membership: text("2 of 3"), protocol: text("b") };
        open(directory.path(), wait, Duration::ZERO).reported(own).membership
    }

    /// Peers of other versions parse this text in the handshake.
    #[test]
    fn the_waiting_time_is_reported_in_the_words_that_peers_expect() {
        assert_eq!(membership(200 * MS), "2 of 3, with leases and --election from 200ms");
    }

    #[test]
    fn a_lease_is_as_short_as_the_shortest_waiting_time() {
        let directory = tempfile::tempdir().unwrap();
        let leases = open(directory.path(), 200 * MS, Duration::ZERO);
        assert_eq!(leases.wait(), 200 * MS, "no other node is connected");
        let begin = Instant::now();
        let (_longer, none) = leases.connected(1, &membership(1_500 * MS));
        assert_eq!((leases.wait(), none), (200 * MS, None));
        let (shorter, end) = leases.connected(2, &membership(90 * MS));
        assert!(begin + 200 * MS <= end.unwrap(), "its messages must not confirm a longer lease that has begun");
        assert_eq!(leases.wait(), 90 * MS);
        for without in [membership(Duration::ZERO), format!("2 of 3{WITH_LEASES}soon")] {
            let _off = leases.connected(3, &without);
            assert_eq!(leases.wait(), Duration::ZERO, "{without}");
        }
        drop(shorter);
        assert_eq!(leases.wait(), 200 * MS);
    }

    #[test]
    fn nodes_with_different_leases_have_the_same_members() {
        assert_eq!(membership(200 * MS), "2 of 3, with leases and --election from 200ms", "released nodes compare it");
        for wait in [0, 200, 1_500].map(|count| membership(count * MS)) {
            assert_eq!(without_leases(&wait), "2 of 3");
        }
    }

    #[test]
    fn a_node_keeps_its_promise_to_wait_after_a_restart() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let directory = tempfile::tempdir().unwrap();
        check_pause(|| open(directory.path(), Duration::ZERO, 70 * MS), 70 * MS); // an earlier version has run here
        let new = tempfile::tempdir().unwrap();
        check_pause(|| open(new.path(), Duration::ZERO, Duration::ZERO), Duration::ZERO);
        for (wait, expected) in [(0, 0), (30, 0), (30, 0), (50, 0), (20, 50), (0, 20), (0, 0)] {
            let start = || open(new.path(), wait * MS, 999 * MS);
            check_pause(start, expected * MS);
            check_pause(start, expected * MS); // also after a crash
            let begin = Instant::now();
            runtime.block_on(start().earlier_have_ended(NodeId(1)));
            assert!(expected * MS <= begin.elapsed(), "{wait}");
        }
    }
}
