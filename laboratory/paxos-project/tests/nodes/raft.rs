//! Raft in one file, as a student might write it for lab 13. An entry's position is the number of entries before it.
//!
//! `tests/generated` derives buggy versions from this code and identifies them by its source text, so a change to the
//! code may require updating them.

use std::collections::BTreeMap;

use paxos_project::{Command, Event, Node, NodeId, NodeSet, Out};
use serde::{Deserialize, Serialize};

pub struct Replica {
    id: NodeId,
    nodes: NodeSet,
    term: u64,
    voted_for: Option<NodeId>,
    log: Vec<Entry>,
    /// The number of committed entries.
    committed: usize,
    role: Role,
}

enum Role {
    Follower,
    Candidate { voters: NodeSet },
    Leader { progress: BTreeMap<NodeId, Progress> },
}

/// What the leader knows about one node's log.
#[derive(Clone, Copy)]
struct Progress {
    /// The position of the next entry to send.
    next: usize,
    /// The number of entries that the node has confirmed as durable.
    stored: usize,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    term: u64,
    /// `None` for the no-op that a new leader appends.
    command: Option<Command>,
}

/// The last term and the length of a log, or of a prefix of it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct End {
    term: u64,
    length: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Message {
    RequestVote {
        term: u64,
        end: End,
    },
    Granted {
        term: u64,
    },
    /// AppendEntries. `after` identifies the prefix of the log that the entries follow.
    Append {
        term: u64,
        after: End,
        entries: Vec<Entry>,
        committed: usize,
    },
    /// The sender's first `length` entries are durable and match the leader's.
    Stored {
        term: u64,
        length: usize,
    },
    /// A request was stale or didn't match the log. The leader can resume at `committed`.
    Rejected {
        term: u64,
        committed: usize,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Record {
    Term(u64),
    VotedFor(NodeId),
    Truncated(usize),
    Appended(Entry),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Election,
    Heartbeat,
}

impl Node for Replica {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        Self { id, nodes, term: 0, voted_for: None, log: Vec::new(), committed: 0, role: Role::Follower }
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::Term(term) => {
                self.term = term;
                self.voted_for = None;
            }
            Record::VotedFor(node) => {
                self.voted_for = Some(node);
            }
            Record::Truncated(length) => {
                self.log.truncate(length);
            }
            Record::Appended(entry) => {
                self.log.push(entry);
            }
        }
    }

    fn step(&mut self, event: Event<Message, Timer, Command>, out: &mut Out<Self>) {
        match event {
            Event::Start => out.set_timer(Timer::Election, 200..=400),
            Event::Request(command) => self.propose(Some(command), out),
            Event::Timeout(Timer::Election) => self.campaign(out),
            Event::Timeout(Timer::Heartbeat) => self.replicate(out),
            Event::Receive { from, message } => self.receive(from, message, out),
        }
    }

    fn leads(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }
}

impl Replica {
    fn receive(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        let (Message::RequestVote { term, .. }
        | Message::Granted { term }
        | Message::Append { term, .. }
        | Message::Stored { term, .. }
        | Message::Rejected { term, .. }) = message;
        if self.term < term {
            self.enter(term, out);
        }

        let is_current = term == self.term;
        match message {
            Message::RequestVote { end, .. } if is_current => self.on_request_vote(from, end, out),
            Message::Granted { .. } if is_current => self.on_granted(from, out),
            Message::Append { after, entries, committed, .. } if is_current => {
                self.on_append(from, after, entries, committed, out);
            }
            Message::Stored { length, .. } if is_current => self.on_stored(from, length, out),
            Message::Rejected { committed, .. } if is_current => self.on_rejected(from, committed),
            Message::RequestVote { .. } | Message::Append { .. } => self.reject(from, out),
            Message::Granted { .. } | Message::Stored { .. } | Message::Rejected { .. } => {}
        }
    }

    /// Moves to a new term as a follower.
    fn enter(&mut self, term: u64, out: &mut Out<Self>) {
        self.term = term;
        self.voted_for = None;
        self.role = Role::Follower;
        out.persist(Record::Term(term));
    }

    fn campaign(&mut self, out: &mut Out<Self>) {
        out.set_timer(Timer::Election, 200..=400);
        if self.leads() {
            return;
        }

        self.enter(self.term + 1, out);
        self.role = Role::Candidate { voters: NodeSet::EMPTY };
        self.on_request_vote(self.id, self.end(self.log.len()), out);
        let request = Message::RequestVote { term: self.term, end: self.end(self.log.len()) };
        out.send_after_sync(self.nodes.without(self.id), request);
    }

    fn on_request_vote(&mut self, from: NodeId, end: End, out: &mut Out<Self>) {
        let own = self.end(self.log.len());
        let is_up_to_date = own.term < end.term || own.term == end.term && own.length <= end.length;
        if is_up_to_date && self.voted_for.is_none() {
            self.voted_for = Some(from);
            out.persist(Record::VotedFor(from));
            out.send_after_sync(NodeSet::only(from), Message::Granted { term: self.term });
            out.set_timer(Timer::Election, 200..=400);
        }
    }

    fn on_granted(&mut self, from: NodeId, out: &mut Out<Self>) {
        let Role::Candidate { voters } = &mut self.role else { return };
        voters.insert(from);
        if self.nodes.len() / 2 < voters.len() {
            let first = Progress { next: self.log.len(), stored: 0 };
            self.role = Role::Leader { progress: self.nodes.iter().map(|node| (node, first)).collect() };
            self.propose(None, out);
        }
    }

    fn propose(&mut self, command: Option<Command>, out: &mut Out<Self>) {
        if self.leads() {
            self.append(Entry { term: self.term, command }, out);
            out.send_after_sync(NodeSet::only(self.id), Message::Stored { term: self.term, length: self.log.len() });
            self.replicate(out);
        }
    }

    fn append(&mut self, entry: Entry, out: &mut Out<Self>) {
        out.persist(Record::Appended(entry.clone()));
        self.log.push(entry);
    }

    /// Sends each follower its next entries. The message also serves as a heartbeat.
    fn replicate(&self, out: &mut Out<Self>) {
        let Role::Leader { progress } = &self.role else { return };
        for node in self.nodes.without(self.id) {
            let next = progress[&node].next;
            let entries = self.log[next..].iter().take(BATCH).cloned().collect();
            let append = Message::Append { term: self.term, after: self.end(next), entries, committed: self.committed };
            out.send(NodeSet::only(node), append);
        }
        out.set_timer(Timer::Heartbeat, 40..=40);
    }

    fn on_append(&mut self, from: NodeId, after: End, entries: Vec<Entry>, committed: usize, out: &mut Out<Self>) {
        self.role = Role::Follower;
        out.set_timer(Timer::Election, 200..=400);
        if self.log.len() < after.length || self.end(after.length).term != after.term {
            return self.reject(from, out);
        }

        let length = after.length + entries.len();
        for (position, entry) in (after.length..).zip(entries) {
            if self.log.get(position).is_some_and(|own| own.term != entry.term) {
                self.log.truncate(position);
                out.persist(Record::Truncated(position));
            }
            if position == self.log.len() {
                self.append(entry, out);
            }
        }

        self.commit(committed.min(length), out);
        out.send_after_sync(NodeSet::only(from), Message::Stored { term: self.term, length });
    }

    fn reject(&self, to: NodeId, out: &mut Out<Self>) {
        out.send(NodeSet::only(to), Message::Rejected { term: self.term, committed: self.committed });
    }

    fn on_rejected(&mut self, from: NodeId, committed: usize) {
        let Role::Leader { progress } = &mut self.role else { return };
        let Some(follower) = progress.get_mut(&from) else { return };
        follower.next = committed.max(follower.stored);
    }

    /// Records a node's progress. Only an entry of the current term is committed by counting its copies.
    fn on_stored(&mut self, from: NodeId, length: usize, out: &mut Out<Self>) {
        let Role::Leader { progress } = &mut self.role else { return };
        let Some(follower) = progress.get_mut(&from) else { return };
        follower.stored = follower.stored.max(length);
        follower.next = follower.stored;

        let copies = progress.values().filter(|node| length <= node.stored).count();
        if self.nodes.len() / 2 < copies && self.end(length).term == self.term {
            self.commit(length, out);
        }
    }

    /// Commits the first `length` entries and delivers the commands that are new among them.
    fn commit(&mut self, length: usize, out: &mut Out<Self>) {
        for entry in self.log.iter().take(length).skip(self.committed) {
            if let Some(command) = &entry.command {
                out.deliver(command.clone());
            }
        }
        self.committed = self.committed.max(length);
    }

    /// Returns the end of the first `length` entries.
    fn end(&self, length: usize) -> End {
        End { term: self.log[..length].last().map_or(0, |entry| entry.term), length }
    }
}

/// The maximum number of entries in one message.
const BATCH: usize = 64;
