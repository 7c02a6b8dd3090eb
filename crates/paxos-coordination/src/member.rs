//! A complete node of the coordination service. It wraps the `paxos-kv` service, which in turn wraps a Multi-Paxos
//! replica.
//!
//! The service responds only on the leader. A [`Member`] lets every node serve its own clients by relaying their
//! requests to the leader (see `relay.rs`). This file dispatches events and runs the timers, and four others hold the
//! rest:
//!
//! - `member/clients.rs` receives the calls from this node's clients.
//! - `member/leader.rs` handles relayed requests on the leader.
//! - `member/backlog.rs` makes expensive work wait for its turn.
//! - `member/withdrawals.rs` finishes requests, including those that were withdrawn or timed out.
//!
//! Each client request arrives with a *token*, which its response must carry. The *clerk* is the service's unreplicated
//! state, such as the lease timers (see `clerk.rs`).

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
    backlog::{Backlog, COOLDOWN_INTERVAL},
    leader::{FIRST_RELAYED_TOKEN, LeaderRequests},
};
use crate::{
    Answer, Clerk, Error, Lead, MAX_REQUEST, Store, TICK,
    envelope::encode_response,
    relay::{PendingRequest, Relay, RequestState},
    watches::{WatchCounts, Watches},
};

/// The state machine that a [`Member`] runs: the [`Store`], or a wrapper that deliberately breaks a rule for a test.
pub trait Hosted: State<Part = Clerk, Timer = Timer> {
    /// Returns the store.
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
    /// A Multi-Paxos message.
    Log(multi::Message<Batch>),
    /// A request to the leader, with its ID. It asks the leader to order a write, confirm a read or transfer
    /// leadership.
    Ask(u64, Ask),
    /// The leader's reply to the request with this ID, with the first slot that the leader hadn't yet applied.
    Reply(u64, Reply, Slot),
    /// An early heartbeat that only announces which slots are chosen. The receiver doesn't reply with `Alive`.
    News(multi::Message<Batch>),
}

/// A node of the coordination service. Use [`Request::ask`](crate::Request::ask) to send it a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Member<S: Hosted = Store> {
    pub(crate) service: Service<Replica<Batch>, S>,
    pub(crate) settings: Settings,
    relay: Relay,
    watches: Watches,
    backlog: Backlog,
    /// The request ID for the next *fence*, a no-op write that prevents a timed-out write from being executed later
    /// (see `member/withdrawals.rs`).
    next_fence_id: Option<u64>,
    /// The writes whose outcome the caller wants even after a timeout, by request ID. The value is the late response,
    /// once the write has been applied.
    followed_writes: BTreeMap<u64, Option<Answer>>,
    /// The leader, as of the last time this node sent its requests.
    known_leader: Option<NodeId>,
    /// The store's latest `Lead` command at that same time. A new leader proposes one when it is ready to serve.
    known_lead_command: Lead,
    /// The ticks since this node last had a leader, capped at [`LEADERLESS_THRESHOLD_TICKS`].
    leaderless_ticks: u8,
    /// On the leader: the relayed requests that are in progress.
    leader_requests: LeaderRequests,
    /// On the leader: for each node, the first slot that hasn't been announced to it as chosen.
    announced_chosen: BTreeMap<NodeId, Slot>,
    /// Whether the timer for announcing chosen slots is running. Its duration is [`NEWS`].
    is_announce_timer_set: bool,
}

/// A [`Member`]'s configuration, apart from its service's. It is a single value so that a node that is recreated after
/// losing its disk keeps every setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Settings {
    /// Whether automatic compaction is disabled.
    keeps_history: bool,
    /// Writes larger than this are sent in two halves.
    max_unsplit_bytes: usize,
    /// The interval between periodic progress notifications to a watch.
    progress_interval: Duration,
}

impl<S: Hosted> Member<S> {
    /// Creates an empty node that uses the [tuning](Tunable) of `replica`. If `keeps_history` is true, the node never
    /// compacts the history automatically.
    #[must_use]
    pub fn new(replica: Replica<Batch>, options: Options, keeps_history: bool) -> Self {
        let mut tuning = replica.tuning();
        // Take a snapshot when the store has shrunk. This option belongs to the service, so a replica never reports it.
        tuning.shrinking = true;
        let replica = replica.changeable(Batch::CHANGES).with_equal_snapshots(true);
        let service = Service::of(replica, options).tuned(tuning);
        let settings =
            Settings { keeps_history, max_unsplit_bytes: MAX_REQUEST, progress_interval: DEFAULT_PROGRESS_INTERVAL };
        Self::from_service(service.changeable(), settings)
    }

    /// Sets the size above which a write is sent in two halves. The default and maximum is [`MAX_REQUEST`]. A lower
    /// limit lets a simulation split writes without using large values.
    #[must_use]
    pub fn halving_above(mut self, bytes: usize) -> Self {
        self.settings.max_unsplit_bytes = bytes.min(MAX_REQUEST);
        self
    }

    /// Sets the interval between progress notifications to an idle watch. It is rounded up to a whole number of
    /// [`TICK`]s. Zero selects the default of ten minutes.
    #[must_use]
    pub const fn reporting_every(mut self, interval: Duration) -> Self {
        self.settings.progress_interval = if interval.is_zero() { DEFAULT_PROGRESS_INTERVAL } else { interval };
        self
    }

    pub(crate) fn from_service(mut service: Service<Replica<Batch>, S>, settings: Settings) -> Self {
        service.part_mut().keeps_history = settings.keeps_history;
        Self {
            service,
            settings,
            relay: Relay::default(),
            watches: Watches::default(),
            backlog: Backlog::default(),
            next_fence_id: None,
            followed_writes: BTreeMap::new(),
            known_leader: None,
            known_lead_command: Lead::default(),
            leaderless_ticks: 0,
            leader_requests: LeaderRequests::default(),
            announced_chosen: BTreeMap::new(),
            is_announce_timer_set: false,
        }
    }

    /// Returns the wrapped service, which contains the replica and the state machine.
    #[must_use]
    pub const fn service(&self) -> &Service<Replica<Batch>, S> {
        &self.service
    }

    /// Returns this node's store.
    #[must_use]
    pub fn store(&self) -> &Store {
        self.service.machine().state().store()
    }

    /// Returns statistics about this node's watches, in constant time.
    #[must_use]
    pub fn watch_counts(&self) -> WatchCounts {
        self.watches.counts()
    }

    /// Returns whether this node has been without a leader for so long that it rejects requests that require one.
    #[must_use]
    pub const fn lacks_leader(&self) -> bool {
        self.leaderless_ticks == LEADERLESS_THRESHOLD_TICKS
    }

    /// Returns all voters and learners.
    fn nodes(&self) -> NodeSet {
        self.service.replica().configuration().map_or(NodeSet::EMPTY, Configuration::nodes)
    }

    /// Handles one event. Requests for the leader are queued until [`finish_step`](Self::finish_step).
    fn handle_event(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Start => {
                out.set_timer(Timer::Own(TICK));
                self.step_service(Event::Start, out);
            }
            Event::Request(paxos_kv::Request::Client { token, ask }) => self.on_client(token, ask, out),
            // A leadership transfer gets no reply, so its request ID doesn't matter.
            Event::Request(paxos_kv::Request::Transfer(node)) => self.send_to_leader(0, Ask::Transfer(node), out),
            Event::Request(request) => self.step_service(Event::Request(request), out),
            Event::Receive { from, message: Message::Log(message) } => {
                self.step_service(Event::Receive { from, message }, out);
            }
            // A node that is catching up counts heartbeats to decide when to retry its fetch. Early heartbeats would
            // make it retry too soon.
            Event::Receive { message: Message::News(_), .. } if self.service.replica().learner().is_fetching() => {}
            Event::Receive { from, message: Message::News(message) } => {
                let mut service_effects = Effects::new();
                self.service.receive_with(Replica::on_early_heartbeat, from, message, &mut service_effects);
                self.forward_effects(service_effects, out);
            }
            Event::Receive { from, message: Message::Ask(id, ask) } => self.on_relayed_request(from, id, ask, out),
            Event::Receive { message: Message::Reply(id, reply, slot), .. } => self.on_reply(id, &reply, slot, out),
            // The member's own timers are identified by their durations.
            Event::Timeout(Timer::Own(NEWS)) => {
                self.is_announce_timer_set = false;
                self.announce_chosen(self.nodes().without(self.service.replica().id()), out);
            }
            Event::Timeout(Timer::Own(COOLDOWN_INTERVAL)) => self.on_cooldown_timeout(out),
            Event::Timeout(Timer::Own(_)) => self.on_tick(out),
            Event::Timeout(timer) => self.step_service(Event::Timeout(timer), out),
        }
    }

    /// Sends a request to the leader, which may be this node. The request is dropped if there is no leader.
    fn send_to_leader(&mut self, id: u64, request: Ask, out: &mut EffectsOf<Self>) {
        match self.service.replica().leader() {
            Some(leader) if leader == self.service.replica().id() => self.on_relayed_request(leader, id, request, out),
            Some(leader) => out.send(NodeSet::only(leader), Message::Ask(id, request)),
            None => {}
        }
    }

    /// Calls `action` with both the clerk and the store. The service lends out only one of them at a time, so the clerk
    /// is taken out temporarily.
    fn with_clerk<T>(&mut self, action: impl FnOnce(&mut Clerk, &Store) -> T) -> T {
        let mut clerk = take(self.service.part_mut());
        let result = action(&mut clerk, self.store());
        *self.service.part_mut() = clerk;
        result
    }

    /// Passes an event to the service and handles the resulting effects.
    fn step_service(&mut self, event: EventOf<Service<Replica<Batch>, S>>, out: &mut EffectsOf<Self>) {
        let mut service_effects = Effects::new();
        self.service.step(event, &mut service_effects);
        self.forward_effects(service_effects, out);
    }

    /// Converts the service's effects into this node's effects, and responds to the writes that it has applied.
    fn forward_effects(
        &mut self,
        mut service_effects: EffectsOf<Service<Replica<Batch>, S>>,
        out: &mut EffectsOf<Self>,
    ) {
        // These messages already tell their recipients which slots are chosen.
        for Outgoing { to, message } in &service_effects.sends {
            if let multi::Message::Accept { chosen, .. } | multi::Message::Heartbeat { chosen, .. } = message {
                self.announced_chosen.extend(to.iter().map(|node| (node, *chosen)));
            }
        }

        let wrap = |Outgoing { to, message }| Outgoing { to, message: Message::Log(message) };
        out.sends.extend(service_effects.sends.into_iter().map(wrap));
        out.sends_after_sync.extend(service_effects.sends_after_sync.into_iter().map(wrap));
        out.records.append(&mut service_effects.records);
        out.timers.append(&mut service_effects.timers);

        for (id, result) in take(&mut self.service.part_mut().responses) {
            self.finish_request(id, result, out);
        }
        self.watches.wake_watches(self.service.machine().state().store());

        for output in service_effects.outputs {
            match output {
                Output::Answer { token, reply } if token >= FIRST_RELAYED_TOKEN => {
                    self.on_submission_reply(token, reply, out);
                }
                Output::Answer { token, reply } => self.on_service_reply(token, reply, out),
                other => out.emit(other),
            }
        }
    }

    /// Runs the periodic work: timeouts, retries, progress notifications and the clerk's timers.
    fn on_tick(&mut self, out: &mut EffectsOf<Self>) {
        out.set_timer(Timer::Own(TICK));

        if self.known_leader.is_some() {
            self.leaderless_ticks = 0;
        } else {
            self.leaderless_ticks = LEADERLESS_THRESHOLD_TICKS.min(self.leaderless_ticks + 1);
        }
        let has_leader = self.leaderless_ticks < LEADERLESS_THRESHOLD_TICKS;

        for (id, error) in self.relay.tick(has_leader) {
            self.finish_request(id, Err(error), out);
        }
        self.tick_backlog(has_leader, out);

        self.watches.tick(self.settings.progress_interval);
        if !has_leader {
            for token in self.watches.take_polls_needing_leader() {
                respond(token, Err(Error::NoLeader), out);
            }
        }

        self.step_service(Event::Timeout(Timer::Own(TICK)), out);
    }

    /// Runs after all the events of a step. Sends the requests that are ready to go, and responds to those that no
    /// longer have to wait.
    fn finish_step(&mut self, out: &mut EffectsOf<Self>) {
        // A new leader rejects requests at first. Its `Lead` command shows that it is ready, so retry then too.
        let leader = self.service.replica().leader();
        let lead_command = self.store().leader().clone();
        if self.known_leader != leader || self.known_lead_command != lead_command {
            if leader.is_some() {
                self.leaderless_ticks = 0;
            }
            self.known_leader = leader;
            self.known_lead_command = lead_command;
            self.relay.retry_all();
        }

        self.relay_fence();
        let write_work = self.relay_expensive_writes(out);
        for (id, request) in self.relay.take_outgoing(self.known_leader.is_some()) {
            self.send_to_leader(id, request, out);
        }
        self.submit_batch(out);

        // Serve the confirmed reads whose slots this node has now applied.
        while let Some((id, PendingRequest { token, state: RequestState::ConfirmedRead { call, ttl, .. }, .. })) =
            self.relay.take_ready_read(self.service.machine().applied())
        {
            if let Some(result) = self.read_or_defer(token, id, call, ttl) {
                respond(token, result, out);
            }
        }
        self.run_round(write_work, out);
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

    /// Handles several events at once. Their writes share a batch, and their reads and lease renewals share one
    /// leadership confirmation.
    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        let applied_before = self.service.machine().applied();
        for event in events {
            self.handle_event(event, out);
        }
        self.finish_step(out);

        // The followers don't know yet that these slots are chosen, so schedule an announcement.
        let has_applied_slots = self.service.machine().applied() > applied_before;
        if has_applied_slots && self.service.replica().serves() && !self.is_announce_timer_set {
            self.is_announce_timer_set = true;
            out.set_timer(Timer::Own(NEWS));
        }
    }

    fn replay(&mut self, record: Self::Record) {
        self.service.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.service.checkpoint()
    }

    fn identity(&self) -> Option<Self::Record> {
        self.service.identity()
    }

    /// Identifies the messages that carry catch-up data, which other messages may overtake.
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

    /// Returns what this node knows `node` to have stored. Drivers use it to detect a restart from outdated data.
    fn past(&self, node: NodeId) -> Past {
        self.service.past(node)
    }

    fn shrink_count(&self) -> u64 {
        self.service.shrink_count()
    }

    /// Returns what `message` proves that its sender has stored.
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

/// Sends a response or an error to the client with this token.
fn respond<M, R, T>(token: u64, result: Answer, out: &mut Effects<M, R, T, Output>) {
    out.emit(Output::Answer { token, reply: Reply::Found(encode_response(result)) });
}

/// The delay before a leader announces a chosen slot to all nodes. It bounds how late their watches see a change.
pub const NEWS: Duration = Duration::from_millis(5);
/// After this many ticks without a leader, a node rejects requests that require one. An election takes less time.
const LEADERLESS_THRESHOLD_TICKS: u8 = 10;
/// The default interval between progress notifications, which is the same as in etcd.
const DEFAULT_PROGRESS_INTERVAL: Duration = Duration::from_secs(600);
