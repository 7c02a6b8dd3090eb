//! The node: its state, and which role handles an event. `replica.rs` in `paxos-small` gives the reasons for its steps.

mod acceptor;
mod learner;
mod observed;
mod proposer;
mod reads;

use std::{collections::BTreeMap, sync::Arc};

use paxos_members::Function;
use paxos_messages::{
    Ballot, Slot,
    multi::{self, Timer},
};
use paxos_process::{Event, EventOf, NodeId, NodeSet, Process};

use crate::{
    Cluster, Command, Effects, Entry, Message, Output, Record, Request, Rules, State, Vote, deliver::Log, read::ReadId,
    takeover::Promise,
};

type Small = paxos_small::Message<Command>;
type Asked = multi::Request<Command>;
type Told = multi::Output<Command>;

/// A node of the log, with its application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    id: NodeId,
    cluster: Cluster,
    rules: Function<Arc<Rules>>,
    acceptor: State,
    /// The highest ballot on the disk.
    promised: Option<Ballot>,
    /// The highest promise that `acceptor` has not seen, because no `Prepare` or `Accept` has caused it.
    unseen: Option<Ballot>,
    /// The last vote that was lower than an earlier one in its slot. The log keeps the higher one.
    late_vote: Option<Vote>,
    lead: Option<Lead>,
    log: Log,
    /// The slot after the last delivered one.
    delivered: Slot,
    table: State,
    text: String,
}

/// The state of a candidate or a leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Lead {
    ballot: Ballot,
    /// In order of arrival.
    promises: Vec<Promise>,
    is_elected: bool,
    /// What the leader has still to propose for its takeover. `None` after a new promise, which can change it.
    plan: Option<BTreeMap<Slot, Entry>>,
    /// The first slot that was free for new commands. `Slot::END` until the leader has found it.
    taken_over: Slot,
    next: Slot,
    open: BTreeMap<Slot, (Entry, NodeSet)>,
    reads: State,
    /// The reads that wait, each with the number of its question.
    waiting: BTreeMap<ReadId, u64>,
    next_question: u64,
}

impl Node {
    /// Creates a node. After a restart, replay its records before you use it.
    #[must_use]
    pub fn new(id: NodeId, cluster: Cluster, rules: Rules) -> Self {
        Self {
            id,
            cluster,
            acceptor: rules.acceptor.clone(),
            promised: None,
            unseen: None,
            late_vote: None,
            lead: None,
            log: Log::new(BTreeMap::new(), BTreeMap::new()),
            delivered: Slot(0),
            table: rules.table.clone(),
            text: String::new(),
            rules: Function(Arc::new(rules)),
        }
    }

    /// The ballot in which this node believes that it is the leader.
    #[must_use]
    pub fn leads(&self) -> Option<Ballot> {
        self.lead.as_ref().filter(|lead| lead.is_elected).map(|lead| lead.ballot)
    }

    /// The state of the application: the letters of the executed commands.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The slot after the last one that this node has executed.
    #[must_use]
    pub const fn delivered(&self) -> Slot {
        self.delivered
    }

    /// The votes of this node, and what it has learned.
    #[must_use]
    pub const fn log(&self) -> &Log {
        &self.log
    }

    fn receive(&mut self, from: NodeId, message: Small, out: &mut Effects) {
        match message {
            Small::Prepare { ballot, first } => self.on_prepare(from, ballot, first, out),
            Small::Promise { ballot, votes } => self.on_promise(ballot, Promise { node: from, votes }),
            Small::Accept { ballot, slot, value } => self.on_accept(from, slot, Vote { ballot, value }, out),
            Small::Accepted { ballot, slot } => self.on_accepted(from, ballot, slot),
            Small::Refused { promised } => self.hear_of(promised, out),
            Small::Heartbeat { ballot, chosen_below } => self.on_heartbeat(from, ballot, chosen_below, out),
            Small::Alive { missing } => self.on_alive(from, missing, out),
            Small::Learn { slot, value } if self.lead.is_none() => self.log.learn(slot, value),
            _ => {}
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    type Request = Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut Effects) {
        match event {
            Event::Start => out.set_timer(Timer::Election),
            Event::Timeout(Timer::Election) | Event::Request(Request::Log(Asked::Campaign)) => self.campaign(1, out),
            Event::Request(Request::CampaignIn(round)) => self.campaign(round, out),
            Event::Request(Request::BeginAt(slot)) => self.begin_at(slot, out),
            Event::Timeout(Timer::Heartbeat) => self.send_heartbeat(out),
            Event::Request(Request::Log(Asked::Propose(command))) => self.on_command(command, out),
            Event::Request(Request::Log(Asked::Read(read))) => self.on_read(read, out),
            Event::Request(Request::Log(Asked::Compact { .. })) => self.restore(out),
            Event::Timeout(_) | Event::Request(Request::Log(Asked::Transfer(_))) => {}
            Event::Receive { from, message } => match message {
                Message::Log(message) => self.receive(from, message, out),
                Message::Question { ballot, question } => self.on_question(from, ballot, question, out),
                Message::Confirm { ballot, question } => self.on_confirm(from, ballot, question, out),
            },
        }
        self.deliver(out);
        self.take_over(out);
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => (self.promised, self.unseen) = (Some(ballot), Some(ballot)),
            Record::Accepted(slot, vote) => {
                (self.rules.0.accept)(&mut self.acceptor, slot, vote.clone());
                self.keep(slot, vote);
            }
            Record::Learned(slot, value) => _ = self.log.chosen.insert(slot, value),
            _ => {}
        }
    }

    fn checkpoint(&self) -> Vec<Record> {
        let mut votes: Vec<_> = self.log.votes.iter().collect();
        votes.sort_by_key(|(_, vote)| vote.ballot); // in a replay, the acceptor would refuse a lower ballot
        let votes = votes.into_iter().map(|(slot, vote)| Record::Accepted(*slot, vote.clone()));
        let chosen = self.log.chosen.iter().map(|(slot, value)| Record::Learned(*slot, value.clone()));
        self.promised.map(Record::Promised).into_iter().chain(votes).chain(chosen).collect()
    }
}
