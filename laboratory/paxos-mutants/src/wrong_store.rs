//! One node and its disk. The mutants use the disk in a wrong way.
//!
//! The node is the real replica of Basic Paxos. The file system below it is simulated in memory, and fails like real
//! ones:
//!
//! - Written data is only in the cache until it is synced.
//! - After a failed sync, the file system treats the data as written, although it is not (Rebello and others, *Can
//!   Applications Recover from fsync Failures?*, ATC 2020).
//! - If a file replaces another one, this change is permanent only when the directory is synced.
//! - A stored record can be damaged.
//!
//! The code between the node and the file system does the work of `paxos-wal` and of the driver of `paxos-node`. It is
//! a short second implementation, and `rules.rs` contains its rules.
//!
//! Only the invariant `DurableBeforeVote` is checked. After a restart, a node must still have every promise and every
//! vote that it has sent. Otherwise, it must not start.

mod files;
mod play;
mod rules;

use std::fmt;

use paxos_basic::Replica;
use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

pub(crate) use play::simulate_store;
pub use play::{Stored, play, search_store, store_script, store_texts};

use self::files::Files;
use crate::Mutant;

/// An event of a node and its disk. It is displayed in the form in which scripts contain it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Happens {
    /// Node 2 asks for a promise, for its ballot of this round.
    Prepare(u64),
    /// Node 2 asks for a vote for this value, in its ballot of this round.
    Accept(u64, char),
    /// The node replaces its log by a shorter one.
    Compact,
    /// The next sync fails.
    Fail,
    /// The process ends. The machine continues, so the data in its cache is not lost.
    Stop,
    /// The machine stops. All data that is not stable is lost.
    PowerCut,
    /// The stable record at this position is damaged.
    Damage(usize),
    /// The node restarts with the records that it finds on its disk.
    Restart,
}

/// The events without a parameter, as scripts contain them.
const WORDS: [(&str, Happens); 5] = [
    ("compact", Happens::Compact),
    ("fail", Happens::Fail),
    ("stop", Happens::Stop),
    ("power-cut", Happens::PowerCut),
    ("restart", Happens::Restart),
];

impl fmt::Display for Happens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prepare(round) => write!(f, "prepare {round}"),
            Self::Accept(round, value) => write!(f, "accept {round} {value}"),
            Self::Damage(place) => write!(f, "damage {place}"),
            _ => f.write_str(WORDS.iter().find(|(_, happens)| happens == self).expect("a word for each event").0),
        }
    }
}

/// A node and its disk, with at most one wrong rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WrongStore {
    wrong: Option<Mutant>,
    /// `None` while the node is down.
    node: Option<Replica<char>>,
    files: Files,
    /// Whether the next sync fails.
    fails: bool,
    /// Whether the node refuses to start because its log is damaged.
    refuses: bool,
    /// The highest ballot that the node has promised to other nodes.
    promised: Option<Ballot>,
    /// The last vote that the node has sent to other nodes.
    voted: Option<Vote<char>>,
}

impl WrongStore {
    /// Creates a node with an empty disk. `wrong` selects the wrong rule.
    #[must_use]
    pub fn new(wrong: Option<Mutant>) -> Self {
        let (files, node) = (Files::default(), Some(fresh()));
        Self { wrong, node, files, fails: false, refuses: false, promised: None, voted: None }
    }

    /// Whether the node runs, but has lost a promise or a vote that it had sent.
    #[must_use]
    pub fn forgets(&self) -> bool {
        let Some(node) = &self.node else { return false };
        let (promised, voted) = (node.acceptor().promised(), node.acceptor().accepted().map(|vote| vote.ballot));
        promised < self.promised || voted < self.voted.as_ref().map(|vote| vote.ballot)
    }

    /// The state of the node. `None` while it is down.
    #[must_use]
    pub const fn node(&self) -> Option<&Replica<char>> {
        self.node.as_ref()
    }

    /// The records in the log, each with whether a power failure can no longer destroy it.
    #[must_use]
    pub fn records(&self) -> Vec<(String, bool)> {
        self.files.records()
    }

    /// Whether this event is possible now.
    #[must_use]
    pub fn may(&self, happens: Happens) -> bool {
        match happens {
            Happens::Prepare(_) | Happens::Accept(..) | Happens::Compact | Happens::Stop => self.node.is_some(),
            Happens::Fail => !self.fails,
            Happens::PowerCut => true,
            Happens::Damage(place) => place < self.files.stable(),
            Happens::Restart => self.node.is_none() && !self.refuses,
        }
    }

    /// Applies an event, and passes a line for each of its effects to `tell`.
    ///
    /// # Panics
    ///
    /// If the event is not possible now: see [`may`](Self::may).
    pub fn apply(&mut self, happens: Happens, tell: &mut impl FnMut(String)) {
        assert!(self.may(happens), "{happens} is not possible now");
        let ballot = |round| Ballot { round, node: NodeId(2) };
        match happens {
            Happens::Prepare(round) => self.hears(Message::Prepare { ballot: ballot(round) }, tell),
            Happens::Accept(round, value) => self.hears(Message::Accept { ballot: ballot(round), value }, tell),
            Happens::Compact => {
                let records = self.node.as_ref().map(Process::checkpoint).unwrap_or_default();
                let noun = if records.len() == 1 { "record" } else { "records" };
                tell(format!("the log is replaced by a new file with {} {noun}", records.len()));
                self.files.replace(records);
                if rules::syncs_the_directory(self.wrong) {
                    self.files.sync_directory();
                }
            }
            Happens::Fail => self.fails = true,
            Happens::Stop => self.node = None,
            Happens::PowerCut => {
                self.node = None;
                self.files.power_cut();
            }
            Happens::Damage(place) => self.files.damage(place),
            Happens::Restart => self.restart(tell),
        }
        if self.forgets() {
            tell("violates DurableBeforeVote".to_owned());
        }
    }

    /// Does the work of the driver: runs a step of the node, writes and syncs its records, and then sends its messages.
    fn hears(&mut self, message: Message<char>, tell: &mut impl FnMut(String)) {
        let Some(node) = &mut self.node else { return };
        let mut out = Effects::new();
        node.step(Event::Receive { from: NodeId(2), message }, &mut out);
        for record in &out.records {
            tell(format!("writes {record}"));
            self.files.append(record.clone());
        }
        if !out.records.is_empty() && !self.sync(tell) {
            tell("ends: its disk has failed".to_owned());
            self.node = None;
            return;
        }
        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            tell(format!("says {}", sent.message));
            if let Message::Promise { ballot, .. } | Message::Accepted { ballot, .. } = sent.message {
                self.promised = self.promised.max(Some(ballot));
            }
            if let Message::Accepted { ballot, value } = sent.message {
                self.voted = Some(Vote { ballot, value });
            }
        }
    }

    /// Syncs the log. Returns whether the driver treats all records as stable.
    fn sync(&mut self, tell: &mut impl FnMut(String)) -> bool {
        let failed = std::mem::take(&mut self.fails);
        self.files.sync(failed);
        if failed {
            tell("its sync fails".to_owned());
        }
        !failed || rules::goes_on(self.wrong, &mut self.files)
    }

    fn restart(&mut self, tell: &mut impl FnMut(String)) {
        let Some(records) = rules::recover(self.wrong, self.files.read()) else {
            tell("does not start: its log is corrupt".to_owned());
            self.refuses = true;
            return;
        };
        if rules::writes_anew(self.wrong) {
            self.files.replace(records.clone());
            self.files.sync_directory();
        }
        let mut node = fresh();
        records.into_iter().for_each(|record| node.replay(record));
        let promised = node.acceptor().promised().map(|ballot| format!("its promise for {ballot}"));
        let voted = node.acceptor().accepted().map(|vote| format!("its vote for {}", vote.value));
        let (promised, voted) = (promised.as_deref().unwrap_or("no promise"), voted.as_deref().unwrap_or("no vote"));
        tell(format!("remembers {promised} and {voted}"));
        self.node = Some(node);
    }
}

fn fresh() -> Replica<char> {
    Replica::new(NodeId(1), Quorums::majority(NodeSet::first(3)).expect("three nodes"))
}
