//! A node of the coordination service. It contains the service of `paxos-kv`, which contains the replica of
//! Multi-Paxos.
//!
//! The service answers only on the leader. This process lets every node answer its own clients: see `relay.rs`.
//! `member/clients.rs` takes their calls, and `member/leader.rs` is what the leader does for all nodes.
//! `member/backlog.rs` makes long work wait for its turn, and `member/withdrawals.rs` ends the calls that have failed.

mod backlog;
mod clients;
mod leader;
mod withdrawals;

use alloc::{collections::BTreeMap, vec::Vec};
use core::{fmt, mem::take, time::Duration};

use paxos_kv::{
    Ask, Batch, Options, Output, Reply, Service, State, Timer,
    members::{Changeable as _, Configuration},
};
use paxos_messages::{Slot, Tunable, multi};
use paxos_multi::Replica;
use paxos_process::{
    Awaited, BulkId, Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Outgoing, Past, Process, Wait,
};

use self::{
    backlog::{Backlog, REST},
    leader::{RELAYED, Serving},
};
use crate::{
    Answer, Clerk, Error, Lead, MAX_REQUEST, Store, TICK,
    envelope::encode,
    relay::{Relay, Waiting, Work},
    watches::{WatchCounts, Watches},
};

/// The state of a [`Member`]: the [`Store`], or a wrapper around it that breaks a rule for a test.
pub trait Hosted: State<Part = Clerk, Timer = Timer> {
    /// The store.
    fn store(&self) -> &Store;
}

impl Hosted for Store {
    fn store(&self) -> &Store {
        self
    }
}

/// A message between two members.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "catalogue", derive(serde::Serialize, serde::Deserialize))]
pub enum Message {
    /// A message of Multi-Paxos.
    Log(multi::Message<Batch>),
    /// Asks the leader to order a write, to confirm a read, or to hand over, for the request with this ID.
    Ask(u64, Ask),
    /// The leader's reply to the request with this ID, and the first slot that the leader had not applied then.
    Reply(u64, Reply, Slot),
    /// An early heartbeat, which only reports chosen slots. The leader needs no `Alive` for it.
    News(multi::Message<Batch>),
}

/// A node of the coordination service. Send it a request with [`Request::ask`](crate::Request::ask).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Member<S: Hosted = Store> {
    pub(crate) service: Service<Replica<Batch>, S>,
    pub(crate) settings: Settings,
    relay: Relay,
    watches: Watches,
    backlog: Backlog,
    /// The ID for the next fence, if a write that was sent has timed out since the last one.
    fence: Option<u64>,
    /// The IDs of the followed writes, with the answer of each that was applied after its timeout.
    followed: BTreeMap<u64, Option<Answer>>,
    /// The leader, and the last `Lead` in the store, when this node has last sent its requests.
    asked: (Option<NodeId>, Lead),
    /// The ticks since this node has had a leader, up to [`LEADERLESS`].
    leaderless: u8,
    serving: Serving,
    /// On a leader: the first slot that it has not reported as chosen to each node.
    told: BTreeMap<NodeId, Slot>,
    /// Whether the timer [`NEWS`] is set.
    has_news: bool,
}

/// All that the creator of a [`Member`] chooses beside its service. It is one value, so that a node that has lost its
/// disk keeps each part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Settings {
    keeps_history: bool,
    /// A write with more bytes than this is sent in halves.
    longest_write: usize,
    /// The time between the regular reports of progress to a watch.
    between_reports: Duration,
}

impl<S: Hosted> Member<S> {
    /// Creates a node without data, with the [tuning](Tunable) of `replica`. With `keeps_history`, it never decides to
    /// compact the history.
    #[must_use]
    pub fn new(replica: Replica<Batch>, options: Options, keeps_history: bool) -> Self {
        let mut tuning = replica.tuning();
        tuning.shrinking = true; // a replica has no such switch
        let service = Service::of(replica.changeable(Batch::CHANGES).with_equal_snapshots(true), options).tuned(tuning);
        let settings = Settings { keeps_history, longest_write: MAX_REQUEST, between_reports: BETWEEN_REPORTS };
        Self::around(service.changeable(), settings)
    }

    /// Sends each write with more bytes than this in two halves. The default and the maximum is [`MAX_REQUEST`]. With
    /// less, a simulation needs no long values.
    #[must_use]
    pub fn halving_above(mut self, bytes: usize) -> Self {
        self.settings.longest_write = bytes.min(MAX_REQUEST);
        self
    }

    /// Sets the time between the reports of progress to a quiet watch. It is rounded up to whole [`TICK`]s. Zero means
    /// the default, which is ten minutes.
    #[must_use]
    pub const fn reporting_every(mut self, interval: Duration) -> Self {
        self.settings.between_reports = if interval.is_zero() { BETWEEN_REPORTS } else { interval };
        self
    }

    pub(crate) fn around(mut service: Service<Replica<Batch>, S>, settings: Settings) -> Self {
        service.part_mut().keeps_history = settings.keeps_history;
        let (relay, watches, backlog, fence, followed, asked, serving, told) = Default::default();
        Self {
            service,
            settings,
            relay,
            watches,
            backlog,
            fence,
            followed,
            asked,
            leaderless: 0,
            serving,
            told,
            has_news: false,
        }
    }

    /// The service, with the replica and the state.
    #[must_use]
    pub const fn service(&self) -> &Service<Replica<Batch>, S> {
        &self.service
    }

    /// The store of this node.
    #[must_use]
    pub fn store(&self) -> &Store {
        self.service.machine().state().store()
    }

    /// Numbers about the watches of this node. It takes constant time.
    #[must_use]
    pub fn watch_counts(&self) -> WatchCounts {
        self.watches.counts()
    }

    /// Whether this node has had no leader for so long that it refuses the requests that need one.
    #[must_use]
    pub const fn lacks_leader(&self) -> bool {
        self.leaderless == LEADERLESS
    }

    /// The voters and learners that cannot read the newest commands: see [`Store::outdated`].
    #[must_use]
    pub fn outdated(&self) -> NodeSet {
        self.store().outdated(self.nodes())
    }

    fn nodes(&self) -> NodeSet {
        self.service.replica().configuration().map_or(NodeSet::EMPTY, Configuration::nodes)
    }

    /// Handles an event. What it asks of the leader waits for [`settle`](Self::settle).
    fn handle(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Start => {
                out.set_timer(Timer::Own(TICK));
                self.drive(Event::Start, out);
            }
            Event::Request(paxos_kv::Request::Client { token, ask }) => self.on_client(token, ask, out),
            Event::Request(paxos_kv::Request::Transfer(node)) => self.ask_leader(0, Ask::Transfer(node), out),
            Event::Request(request) => self.drive(Event::Request(request), out),
            Event::Receive { from, message: Message::Log(message) } => {
                self.drive(Event::Receive { from, message }, out);
            }
            // A node that catches up counts heartbeats to decide when it asks again. Early ones would make it
            // impatient.
            Event::Receive { message: Message::News(_), .. } if self.service.replica().learner().is_fetching() => {}
            Event::Receive { from, message: Message::News(message) } => {
                let mut inner = Effects::new();
                self.service.receive_with(Replica::on_early_heartbeat, from, message, &mut inner);
                self.pass_on(inner, out);
            }
            Event::Receive { from, message: Message::Ask(id, ask) } => self.on_ask(from, id, ask, out),
            Event::Receive { message: Message::Reply(id, reply, slot), .. } => self.on_reply(id, &reply, slot, out),
            Event::Timeout(Timer::Own(NEWS)) => {
                self.has_news = false;
                self.tell(self.nodes().without(self.service.replica().id()), out);
            }
            Event::Timeout(Timer::Own(REST)) => self.on_rest(out),
            Event::Timeout(Timer::Own(_)) => self.tick(out),
            Event::Timeout(timer) => self.drive(Event::Timeout(timer), out),
        }
    }

    fn ask_leader(&mut self, id: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        match self.service.replica().leader() {
            Some(leader) if leader == self.service.replica().id() => self.on_ask(leader, id, ask, out),
            Some(leader) => out.send(NodeSet::only(leader), Message::Ask(id, ask)),
            None => {}
        }
    }

    /// Lets the clerk work with the store. The service lends only one of them at a time.
    fn with_clerk<T>(&mut self, work: impl FnOnce(&mut Clerk, &Store) -> T) -> T {
        let mut clerk = take(self.service.part_mut());
        let result = work(&mut clerk, self.store());
        *self.service.part_mut() = clerk;
        result
    }

    /// Lets the service take a step.
    fn drive(&mut self, event: EventOf<Service<Replica<Batch>, S>>, out: &mut EffectsOf<Self>) {
        let mut inner = Effects::new();
        self.service.step(event, &mut inner);
        self.pass_on(inner, out);
    }

    /// Turns the effects of the service into those of this node, and answers the writes that it has applied.
    fn pass_on(&mut self, mut inner: EffectsOf<Service<Replica<Batch>, S>>, out: &mut EffectsOf<Self>) {
        for Outgoing { to, message } in &inner.sends {
            if let multi::Message::Accept { chosen, .. } | multi::Message::Heartbeat { chosen, .. } = message {
                self.told.extend(to.iter().map(|node| (node, *chosen)));
            }
        }
        let wrap = |Outgoing { to, message }| Outgoing { to, message: Message::Log(message) };
        out.sends.extend(inner.sends.into_iter().map(wrap));
        out.sends_after_sync.extend(inner.sends_after_sync.into_iter().map(wrap));
        out.records.append(&mut inner.records);
        out.timers.append(&mut inner.timers);
        for (id, result) in take(&mut self.service.part_mut().answers) {
            self.finish(id, result, out);
        }
        self.watches.follow(self.service.machine().state().store());
        for output in inner.outputs {
            match output {
                Output::Answer { token, reply } if RELAYED <= token => self.on_served(token, reply, out),
                Output::Answer { token, reply } => self.on_service_reply(token, reply, out),
                other => out.emit(other),
            }
        }
    }

    fn tick(&mut self, out: &mut EffectsOf<Self>) {
        out.set_timer(Timer::Own(TICK));
        self.leaderless = if self.asked.0.is_some() { 0 } else { LEADERLESS.min(self.leaderless + 1) };
        let has_leader = self.leaderless < LEADERLESS;
        self.relay.tick(has_leader).into_iter().for_each(|(id, error)| self.finish(id, Err(error), out));
        self.age_long_writes(has_leader, out);
        self.watches.tick(self.settings.between_reports);
        if !has_leader {
            self.watches.without_leader().for_each(|token| answer(token, Err(Error::NoLeader), out));
        }
        self.drive(Event::Timeout(Timer::Own(TICK)), out);
    }

    /// After all events of a step: sends the requests that can leave now, and answers those that no longer wait.
    fn settle(&mut self, out: &mut EffectsOf<Self>) {
        // A new leader refuses requests for a moment. Its `Lead` shows that this is over.
        let now = (self.service.replica().leader(), self.store().leader().clone());
        if self.asked != now {
            self.leaderless = if now.0.is_some() { 0 } else { self.leaderless };
            self.asked = now;
            self.relay.repeat_all();
        }
        self.relay_fence();
        let written = self.relay_long_writes(out);
        self.relay.asks(self.asked.0.is_some()).into_iter().for_each(|(id, ask)| self.ask_leader(id, ask, out));
        self.serve_together(out);
        while let Some((id, Waiting { token, work: Work::Confirmed(call, _, seconds), .. })) =
            self.relay.next_read(self.service.machine().applied())
        {
            self.read_soon(token, id, call, seconds).into_iter().for_each(|result| answer(token, result, out));
        }
        self.round(written, out);
    }
}

impl<S: Hosted> Process for Member<S> {
    type Message = Message;
    type Record = multi::Record<Batch>;
    type Timer = Timer;
    type Request = paxos_kv::Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        self.step_all([event], out);
    }

    /// The writes among these events share a batch, and their reads and renewals share a confirmation.
    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        let applied = self.service.machine().applied();
        events.into_iter().for_each(|event| self.handle(event, out));
        self.settle(out);
        if applied < self.service.machine().applied() && self.service.replica().serves() && !self.has_news {
            self.has_news = true;
            out.set_timer(Timer::Own(NEWS));
        }
    }

    fn replay(&mut self, record: Self::Record) {
        self.service.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.service.checkpoint()
    }

    fn bulk(message: &Message) -> Option<BulkId> {
        if let Message::Log(message) = message { Replica::<Batch>::bulk(message) } else { None }
    }

    fn awaited(&self, timer: Timer) -> Option<Awaited> {
        self.service.awaited(timer)
    }

    fn wait(&self, timer: Timer) -> Option<Wait> {
        self.service.wait(timer)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.service.is_quorum(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.service.past(node)
    }

    fn times_shrunk(&self) -> u64 {
        self.service.times_shrunk()
    }

    fn past_in(message: &Message) -> Past {
        if let Message::Log(message) | Message::News(message) = message { message.past() } else { Past::NONE }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(message) | Self::News(message) => message.fmt(f),
            Self::Ask(id, Ask::Execute(_)) => write!(f, "order {id}"),
            Self::Ask(_, Ask::Transfer(node)) => write!(f, "hand over to {node}"),
            Self::Ask(id, _) => write!(f, "confirm {id}"),
            Self::Reply(id, _, applied) => write!(f, "reply {id} at {applied}"),
        }
    }
}

fn answer<M, R, T>(token: u64, answer: Answer, out: &mut Effects<M, R, T, Output>) {
    out.emit(Output::Answer { token, reply: Reply::Found(encode(answer)) });
}

/// How long a leader waits before it tells all nodes about a chosen slot. Their watches are late by this time at most.
pub const NEWS: Duration = Duration::from_millis(5);
/// After this many ticks without a leader, a node refuses the requests that need one. An election is shorter.
const LEADERLESS: u8 = 10;
/// As in etcd.
const BETWEEN_REPORTS: Duration = Duration::from_secs(600);
