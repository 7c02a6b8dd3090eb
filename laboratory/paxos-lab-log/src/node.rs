//! A node's state, and the code that dispatches each event to one of its roles.
//!
//! The node takes the same steps as `replica.rs` in `paxos-small`, whose comments explain the reasons for them.

mod acceptor;
mod learner;
mod observed;
mod proposer;
mod reads;

use std::{collections::BTreeMap, sync::Arc};

use paxos_members::Opaque;
use paxos_messages::{
    Ballot, Slot,
    multi::{self, Timer},
};
use paxos_process::{Event, EventOf, NodeId, NodeSet, Process};

use crate::{
    Cluster, Command, Effects, Entry, Message, Output, Record, Request, Rules, State, Vote, deliver::Log, read::ReadId,
    takeover::Promise,
};

type LogMessage = paxos_small::Message<Command>;
type LogRequest = multi::Request<Command>;
type LogOutput = multi::Output<Command>;

/// A node that runs the log and its application, using a given set of [`Rules`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    id: NodeId,
    cluster: Cluster,
    rules: Opaque<Arc<Rules>>,
    /// The state that the lab 7 rules keep.
    acceptor_state: State,
    /// The highest promised ballot, as recorded on disk.
    promised: Option<Ballot>,
    /// The highest promise that the lab 7 rules don't know about, because it wasn't made for a `Prepare` or an
    /// `Accept`.
    implicit_promise: Option<Ballot>,
    /// The latest vote whose ballot was lower than that of an earlier vote in the same slot. `log` keeps the higher
    /// vote.
    late_vote: Option<Vote>,
    /// Present while this node is a candidate or the leader.
    proposer: Option<Proposer>,
    log: Log,
    /// The slot after the last delivered one.
    delivered_below: Slot,
    /// The state that the lab 10 rules keep to detect duplicates.
    client_table: State,
    /// The application's state.
    text: String,
}

/// The proposer's state for one ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Proposer {
    ballot: Ballot,
    /// The promises received so far, in order of arrival.
    promises: Vec<Promise>,
    is_elected: bool,
    /// The values that the new leader has yet to propose in the slots that earlier leaders may have used. Reset to
    /// `None` by each new promise, which may change them.
    takeover_plan: Option<BTreeMap<Slot, Entry>>,
    /// The first slot that was free for new commands after the takeover, or `Slot::END` until the leader knows it.
    takeover_end: Slot,
    /// The slot for the next proposal.
    next_slot: Slot,
    /// The proposals that are not chosen yet, each with the nodes that have voted for it.
    in_flight: BTreeMap<Slot, (Entry, NodeSet)>,
    /// The state that the lab 11 rules keep.
    read_state: State,
    /// The reads that are waiting for confirmations, each with the number of its leadership check
    /// ([`Message::Question`]).
    pending_reads: BTreeMap<ReadId, u64>,
    next_question: u64,
}

impl Node {
    /// Creates a node. After a restart, replay its records before using it.
    #[must_use]
    pub fn new(id: NodeId, cluster: Cluster, rules: Rules) -> Self {
        Self {
            id,
            cluster,
            acceptor_state: rules.acceptor.clone(),
            promised: None,
            implicit_promise: None,
            late_vote: None,
            proposer: None,
            log: Log::new(BTreeMap::new(), BTreeMap::new()),
            delivered_below: Slot(0),
            client_table: rules.table.clone(),
            text: String::new(),
            rules: Opaque(Arc::new(rules)),
        }
    }

    /// The ballot in which this node believes it is the leader, if any.
    #[must_use]
    pub fn leads(&self) -> Option<Ballot> {
        self.proposer.as_ref().filter(|proposer| proposer.is_elected).map(|proposer| proposer.ballot)
    }

    /// The application's state: the letters that the executed commands have appended.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The slot after the last one that this node has executed.
    #[must_use]
    pub const fn delivered(&self) -> Slot {
        self.delivered_below
    }

    /// This node's votes and the values that it has learned.
    #[must_use]
    pub const fn log(&self) -> &Log {
        &self.log
    }

    fn on_log_message(&mut self, from: NodeId, message: LogMessage, out: &mut Effects) {
        match message {
            LogMessage::Prepare { ballot, first } => self.on_prepare(from, ballot, first, out),
            LogMessage::Promise { ballot, votes } => self.on_promise(ballot, Promise { node: from, votes }),
            LogMessage::Accept { ballot, slot, value } => self.on_accept(from, slot, Vote { ballot, value }, out),
            LogMessage::Accepted { ballot, slot } => self.on_accepted(from, ballot, slot),
            LogMessage::Refused { promised } => self.promise_implicitly(promised, out),
            LogMessage::Heartbeat { ballot, chosen_below } => self.on_heartbeat(from, ballot, chosen_below, out),
            LogMessage::Alive { missing } => self.on_alive(from, missing, out),
            LogMessage::Learn { slot, value } if self.proposer.is_none() => self.log.learn(slot, value),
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
            Event::Timeout(Timer::Election) | Event::Request(Request::Log(LogRequest::Campaign)) => {
                self.campaign(1, out);
            }
            Event::Request(Request::CampaignIn(round)) => self.campaign(round, out),
            Event::Request(Request::BeginAt(slot)) => self.begin_at(slot, out),
            Event::Timeout(Timer::Heartbeat) => self.send_heartbeat(out),
            Event::Request(Request::Log(LogRequest::Propose(command))) => self.on_command(command, out),
            Event::Request(Request::Log(LogRequest::Read(read))) => self.on_read(read, out),
            Event::Request(Request::Log(LogRequest::Compact { .. })) => self.restore_from_snapshot(out),
            Event::Timeout(_) | Event::Request(Request::Log(LogRequest::Transfer(_))) => {}
            Event::Receive { from, message } => match message {
                Message::Log(message) => self.on_log_message(from, message, out),
                Message::Question { ballot, question } => self.on_question(from, ballot, question, out),
                Message::Confirm { ballot, question } => self.on_confirm(from, ballot, question, out),
            },
        }

        self.deliver(out);
        self.take_over(out);
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => {
                self.promised = Some(ballot);
                self.implicit_promise = Some(ballot);
            }
            Record::Accepted(slot, vote) => {
                (self.rules.0.accept)(&mut self.acceptor_state, slot, vote.clone());
                self.store_vote(slot, vote);
            }
            Record::Learned(slot, value) => _ = self.log.chosen.insert(slot, value),
            _ => {}
        }
    }

    fn checkpoint(&self) -> Vec<Record> {
        let mut votes: Vec<_> = self.log.votes.iter().collect();
        // Replay the votes in ballot order, because the acceptor would refuse a lower ballot after a higher one.
        votes.sort_by_key(|(_, vote)| vote.ballot);

        let votes = votes.into_iter().map(|(slot, vote)| Record::Accepted(*slot, vote.clone()));
        let chosen = self.log.chosen.iter().map(|(slot, value)| Record::Learned(*slot, value.clone()));
        self.promised.map(Record::Promised).into_iter().chain(votes).chain(chosen).collect()
    }
}
