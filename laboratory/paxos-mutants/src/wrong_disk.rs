//! The disk mutants. Each is a single node that uses its disk incorrectly.
//!
//! The node is the real Basic Paxos replica. Its file system is simulated in memory and fails in the same ways as real
//! ones:
//!
//! - Written data stays in the cache until it is synced.
//! - After a failed sync, the file system treats the data as written even though it isn't (Rebello et al., *Can
//!   Applications Recover from fsync Failures?*, ATC 2020).
//! - Replacing one file with another becomes durable only when the directory is synced.
//! - A stored record can be corrupted.
//!
//! The code between the node and the file system is a short reimplementation of `paxos-wal` and of the driver in
//! `paxos-node`. Its rules are in `rules.rs`.
//!
//! The only invariant checked is `DurableBeforeVote`: a node must either restart with every promise and vote that it
//! has sent, or not start at all.

mod file_system;
mod rules;
mod runs;

use std::fmt;

use paxos_basic::Replica;
use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

pub(crate) use runs::simulate_disk;
pub use runs::{DiskScriptResult, format_disk_script, run_disk_commands, search_disk_runs, split_disk_script};

use self::file_system::FileSystem;
use crate::Mutant;

/// An event that affects a node or its disk. It is displayed in script syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DiskEvent {
    /// Node 2 requests a promise for its ballot in this round.
    Prepare(u64),
    /// Node 2 requests a vote for this value, using its ballot in this round.
    Accept(u64, char),
    /// The node replaces its log with a shorter one.
    Compact,
    /// The next sync fails.
    FailNextSync,
    /// The process exits. The machine keeps running, so its cached data survives.
    Stop,
    /// The machine loses power, and all unsynced data is lost.
    PowerCut,
    /// The durable record at this position is corrupted.
    Damage(usize),
    /// The node restarts with the records that it finds on its disk.
    Restart,
}

/// The script keywords for the events that have no parameters.
const KEYWORDS: [(&str, DiskEvent); 5] = [
    ("compact", DiskEvent::Compact),
    ("fail", DiskEvent::FailNextSync),
    ("stop", DiskEvent::Stop),
    ("power-cut", DiskEvent::PowerCut),
    ("restart", DiskEvent::Restart),
];

impl fmt::Display for DiskEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prepare(round) => write!(f, "prepare {round}"),
            Self::Accept(round, value) => write!(f, "accept {round} {value}"),
            Self::Damage(position) => write!(f, "damage {position}"),
            _ => {
                let (keyword, _) = KEYWORDS.iter().find(|(_, event)| event == self).expect("a word for each event");
                f.write_str(keyword)
            }
        }
    }
}

/// A node and its disk, with at most one broken rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WrongDisk {
    bug: Option<Mutant>,
    /// The running replica, or `None` while the node is down.
    node: Option<Replica<char>>,
    file_system: FileSystem,
    next_sync_fails: bool,
    /// Whether the node has found its log to be corrupt, and therefore won't start.
    found_corruption: bool,
    /// The highest ballot that the node has promised to other nodes.
    promised: Option<Ballot>,
    /// The last vote that the node has sent to other nodes.
    last_vote: Option<Vote<char>>,
}

impl WrongDisk {
    /// Creates a node with an empty disk. `bug` selects the rule to break.
    #[must_use]
    pub fn new(bug: Option<Mutant>) -> Self {
        Self {
            bug,
            node: Some(new_replica()),
            file_system: FileSystem::default(),
            next_sync_fails: false,
            found_corruption: false,
            promised: None,
            last_vote: None,
        }
    }

    /// Whether the node is running but has lost a promise or a vote that it sent.
    #[must_use]
    pub fn has_lost_data(&self) -> bool {
        let Some(node) = &self.node else { return false };
        let acceptor = node.acceptor();

        let has_lost_promise = acceptor.promised() < self.promised;
        let has_lost_vote =
            acceptor.accepted().map(|vote| vote.ballot) < self.last_vote.as_ref().map(|vote| vote.ballot);
        has_lost_promise || has_lost_vote
    }

    /// The node's replica, or `None` while it is down.
    #[must_use]
    pub const fn node(&self) -> Option<&Replica<char>> {
        self.node.as_ref()
    }

    /// The records in the log, each with a flag that says whether it would survive a power failure.
    #[must_use]
    pub fn records(&self) -> Vec<(String, bool)> {
        self.file_system.records()
    }

    /// Whether `event` is possible in the current state.
    #[must_use]
    pub fn is_possible(&self, event: DiskEvent) -> bool {
        match event {
            DiskEvent::Prepare(_) | DiskEvent::Accept(..) | DiskEvent::Compact | DiskEvent::Stop => self.node.is_some(),
            DiskEvent::FailNextSync => !self.next_sync_fails,
            DiskEvent::PowerCut => true,
            DiskEvent::Damage(position) => position < self.file_system.durable_len(),
            DiskEvent::Restart => self.node.is_none() && !self.found_corruption,
        }
    }

    /// Applies `event`, and passes one line of text per effect to `report`.
    ///
    /// # Panics
    ///
    /// If the event isn't possible in the current state. See [`is_possible`](Self::is_possible).
    pub fn apply(&mut self, event: DiskEvent, report: &mut impl FnMut(String)) {
        assert!(self.is_possible(event), "{event} is not possible now");

        let ballot = |round| Ballot { round, node: NodeId(2) };
        match event {
            DiskEvent::Prepare(round) => self.deliver(Message::Prepare { ballot: ballot(round) }, report),
            DiskEvent::Accept(round, value) => self.deliver(Message::Accept { ballot: ballot(round), value }, report),
            DiskEvent::Compact => self.compact(report),
            DiskEvent::FailNextSync => self.next_sync_fails = true,
            DiskEvent::Stop => self.node = None,
            DiskEvent::PowerCut => {
                self.node = None;
                self.file_system.power_cut();
            }
            DiskEvent::Damage(position) => self.file_system.damage(position),
            DiskEvent::Restart => self.restart(report),
        }

        if self.has_lost_data() {
            report("violates DurableBeforeVote".to_owned());
        }
    }

    fn compact(&mut self, report: &mut impl FnMut(String)) {
        let records = self.node.as_ref().map(Process::checkpoint).unwrap_or_default();
        let noun = if records.len() == 1 { "record" } else { "records" };
        report(format!("the log is replaced by a new file with {} {noun}", records.len()));

        self.file_system.replace(records);
        if rules::syncs_directory(self.bug) {
            self.file_system.sync_directory();
        }
    }

    /// Does the driver's job: steps the node, writes and syncs its records, and then sends its messages.
    fn deliver(&mut self, message: Message<char>, report: &mut impl FnMut(String)) {
        let Some(node) = &mut self.node else { return };
        let mut out = Effects::new();
        node.step(Event::Receive { from: NodeId(2), message }, &mut out);

        for record in &out.records {
            report(format!("writes {record}"));
            self.file_system.append(record.clone());
        }

        if !out.records.is_empty() && !self.sync(report) {
            report("ends: its disk has failed".to_owned());
            self.node = None;
            return;
        }

        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            report(format!("says {}", sent.message));
            if let Message::Promise { ballot, .. } | Message::Accepted { ballot, .. } = sent.message {
                self.promised = self.promised.max(Some(ballot));
            }
            if let Message::Accepted { ballot, value } = sent.message {
                self.last_vote = Some(Vote { ballot, value });
            }
        }
    }

    /// Syncs the log, and returns whether the driver now considers all records durable.
    fn sync(&mut self, report: &mut impl FnMut(String)) -> bool {
        let failed = std::mem::take(&mut self.next_sync_fails);
        self.file_system.sync(failed);
        if failed {
            report("its sync fails".to_owned());
        }
        !failed || rules::continues_after_failed_sync(self.bug, &mut self.file_system)
    }

    fn restart(&mut self, report: &mut impl FnMut(String)) {
        let Some(records) = rules::recover(self.bug, self.file_system.read()) else {
            report("does not start: its log is corrupt".to_owned());
            self.found_corruption = true;
            return;
        };

        if rules::rewrites_log_on_restart(self.bug) {
            self.file_system.replace(records.clone());
            self.file_system.sync_directory();
        }

        let mut node = new_replica();
        for record in records {
            node.replay(record);
        }

        let promised = node.acceptor().promised().map(|ballot| format!("its promise for {ballot}"));
        let voted = node.acceptor().accepted().map(|vote| format!("its vote for {}", vote.value));
        let promised = promised.as_deref().unwrap_or("no promise");
        let voted = voted.as_deref().unwrap_or("no vote");
        report(format!("remembers {promised} and {voted}"));
        self.node = Some(node);
    }
}

fn new_replica() -> Replica<char> {
    Replica::new(NodeId(1), Quorums::majority(NodeSet::first(3)).expect("three nodes"))
}
