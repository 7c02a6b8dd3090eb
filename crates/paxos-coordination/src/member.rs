//! A node of the coordination service. It contains the service of `paxos-kv`, which contains the replica of Multi-Paxos.
//!
//! The service answers only on the leader. This process lets every node answer its own clients: see `relay.rs`.

use alloc::{collections::BTreeMap, string::ToString as _, vec::Vec};
use core::{fmt, time::Duration};

use paxos_kv::{
    Ask, Batch, Failure, Options, Outcome, Output, Query, Reply, Service, State, Timer, members::Changeable as _,
};
use paxos_messages::{Bytes, Slot, multi};
use paxos_multi::Replica;
use paxos_process::{
    Awaited, BulkId, Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Outgoing, Past, Process, Wait,
};
use prost::Message as _;

use crate::{
    Answer, Call, Clerk, Error, Lead, Request, Store, TICK,
    api::{LeaseResponse, LeaseTimeToLiveResponse, StatusResponse},
    call::encode,
    relay::{Relay, Waiting, Work},
    watches::Watches,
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

/// A node of the coordination service. Send it a [`Request`] with [`Request::ask`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Member<S: Hosted = Store> {
    pub(crate) service: Service<Replica<Batch>, S>,
    relay: Relay,
    watches: Watches,
    /// The leader, and the last `Lead` in the store, when this node has last sent its requests.
    asked: (Option<NodeId>, Lead),
    /// The ticks since this node has had a leader, up to [`LEADERLESS`].
    leaderless: u8,
    /// The node and the ID of each relayed request that the service has not answered, by its token.
    served: BTreeMap<u64, (NodeId, u64)>,
    /// On a leader: the first slot that it has not reported as chosen to each node.
    told: BTreeMap<NodeId, Slot>,
    /// Whether the timer [`NEWS`] is set.
    has_news: bool,
}

impl<S: Hosted> Member<S> {
    /// Creates a node without data. With `keeps_history`, it never decides to compact the history.
    #[must_use]
    pub fn new(replica: Replica<Batch>, options: Options, keeps_history: bool) -> Self {
        Self::around(Service::of(replica.changeable(Batch::CHANGES), options).changeable(), keeps_history)
    }

    pub(crate) fn around(mut service: Service<Replica<Batch>, S>, keeps_history: bool) -> Self {
        service.part_mut().keeps_history = keeps_history;
        let (relay, watches, asked, served, told) = Default::default();
        Self { service, relay, watches, asked, leaderless: 0, served, told, has_news: false }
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

    /// Handles the request of a client. Returns the answer, unless the request waits.
    fn call(&mut self, token: u64, mut bytes: Bytes, out: &mut EffectsOf<Self>) -> Result<Option<Vec<u8>>, Error> {
        let mut request = Request::checked(bytes.as_slice())?;
        if request.needs_leader && self.leaderless == LEADERLESS {
            return Err(Error::NoLeader);
        }
        if let Some(Call::Grant(grant)) = &mut request.call
            && grant.id == 0
        {
            grant.id = (request.id.cast_signed() & i64::MAX).max(1);
            bytes = request.encode_to_vec().into();
        }
        let store = self.service.machine().state().store();
        let read = match request.call.take().ok_or(Error::Unreadable)? {
            Call::Watch(watch) => {
                self.watches.request(watch.stream, watch.request.and_then(|request| request.request), store);
                return Ok(Some(Vec::new()));
            }
            Call::Poll(poll) => {
                let refused = self.watches.poll(poll.stream, token, request.needs_leader);
                refused.into_iter().for_each(|token| answer(token, Err(Error::Unreadable), out));
                return Ok(None);
            }
            Call::Close(close) => {
                self.watches.close(close.stream).into_iter().for_each(|token| answer(token, Ok(Vec::new()), out));
                return Ok(Some(Vec::new()));
            }
            Call::Status(_) => return Ok(Some(self.status().encode_to_vec())),
            call if call.is_local() => return store.read(&call).map(Some),
            Call::Lead(_) | Call::Expire(_) | Call::Free(_) => return Err(Error::Unreadable),
            call => call.is_read().then_some(call),
        };
        let is_write = read.is_none();
        self.relay.add(token, &request, bytes, read)?;
        self.service.part_mut().wanted.extend(is_write.then_some(request.id));
        Ok(None)
    }

    fn status(&self) -> StatusResponse {
        let (status, store, replica) = (self.service.status(), self.store(), self.service.replica());
        let size = (store.size() as i64).max(1); // clients divide by it
        StatusResponse {
            header: store.header(),
            version: API_VERSION.into(),
            db_size: size,
            leader: status.leader.map_or(0, |leader| leader.0.into()),
            raft_index: status.chosen.0,
            raft_term: store.leader().round,
            raft_applied_index: status.applied.0,
            errors: status.leader.is_none().then(|| Error::NoLeader.to_string()).into_iter().collect(),
            db_size_in_use: size,
            is_learner: replica.configuration().is_some_and(|now| now.members.learners.contains(replica.id())),
            freed: store.history.freed,
        }
    }

    /// Answers a confirmed read. `seconds` is what the leader has said about a lease.
    fn read(&self, call: &Call, seconds: i64) -> Answer {
        let (store, header) = (self.store(), self.store().header());
        match call {
            Call::KeepAlive(lease) => Ok(LeaseResponse { header, id: lease.id, ttl: seconds }.encode_to_vec()),
            Call::TimeToLive(asked) => {
                let (id, lease) = (asked.id, store.lease(asked.id).filter(|_| 0 <= seconds));
                let (ttl, granted_ttl) = lease.map_or((-1, 0), |lease| (seconds, lease.ttl));
                let keys = store.history.keys_of(id).take_while(|_| asked.keys && lease.is_some()).cloned().collect();
                Ok(LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys }.encode_to_vec())
            }
            _ => store.read(call),
        }
    }

    fn ask_leader(&mut self, id: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        match self.asked.0 {
            Some(leader) if leader == self.service.replica().id() => self.serve(leader, id, ask, out),
            Some(leader) => out.send(NodeSet::only(leader), Message::Ask(id, ask)),
            None => {}
        }
    }

    /// Passes a request to the service, for this node or another one.
    fn serve(&mut self, from: NodeId, id: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        if let Ask::Transfer(node) = ask {
            self.drive(Event::Request(paxos_kv::Request::Transfer(node)), out);
        } else if matches!(ask, Ask::Execute(_) | Ask::Read(_)) {
            let token = self.served.last_key_value().map_or(RELAYED, |(last, _)| last + 1);
            self.served.insert(token, (from, id));
            self.drive(Event::Request(paxos_kv::Request::client(token, ask)), out);
        }
    }

    /// Lets the service take a step.
    fn drive(&mut self, event: EventOf<Service<Replica<Batch>, S>>, out: &mut EffectsOf<Self>) {
        let mut inner = Effects::new();
        self.service.step(event, &mut inner);
        self.pass_on(inner, out);
    }

    /// Turns the effects of the service into those of this node.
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
        for output in inner.outputs {
            match output {
                Output::Answer { token, reply } if RELAYED <= token => self.reply(token, reply, out),
                other => out.emit(other),
            }
        }
    }

    /// The service has answered a relayed request. A refusal needs no message, because the node repeats its request.
    fn reply(&mut self, token: u64, reply: Reply, out: &mut EffectsOf<Self>) {
        let Some((node, id)) = self.served.remove(&token) else { return };
        let applied = self.service.machine().applied();
        let needs_message = matches!(
            reply,
            Reply::Found(_) | Reply::Done(Outcome::Opened(_) | Outcome::Failed(Failure::SessionExpired))
        );
        if node == self.service.replica().id() {
            return self.answered(id, &reply, applied, out);
        }
        self.tell(NodeSet::only(node), out);
        if needs_message {
            out.send(NodeSet::only(node), Message::Reply(id, reply, applied));
        }
    }

    fn answered(&mut self, id: u64, reply: &Reply, applied: Slot, out: &mut EffectsOf<Self>) {
        self.relay.answered(id, reply, applied).into_iter().for_each(|id| self.finish(id, Err(Error::TimedOut), out));
    }

    fn finish(&mut self, id: u64, result: Answer, out: &mut EffectsOf<Self>) {
        self.service.part_mut().wanted.remove(&id);
        if let Some(waiting) = self.relay.remove(id) {
            answer(waiting.token, result, out);
        }
    }

    /// Tells these nodes which slots are chosen, unless they know. Their clients would otherwise wait for the next heartbeat.
    fn tell(&mut self, nodes: NodeSet, out: &mut EffectsOf<Self>) {
        let Some(heartbeat) = self.service.replica().early_heartbeat() else { return };
        let applied = self.service.machine().applied();
        let nodes: NodeSet = nodes.iter().filter(|node| self.told.insert(*node, applied) != Some(applied)).collect();
        if !nodes.is_empty() {
            out.send(nodes, Message::News(heartbeat));
        }
    }

    fn tick(&mut self, out: &mut EffectsOf<Self>) {
        out.set_timer(Timer::Own(TICK));
        self.leaderless = if self.asked.0.is_some() { 0 } else { LEADERLESS.min(self.leaderless + 1) };
        let has_leader = self.leaderless < LEADERLESS;
        self.relay.tick(has_leader).into_iter().for_each(|(id, error)| self.finish(id, Err(error), out));
        self.watches.tick(self.service.machine().state().store());
        if !has_leader {
            self.watches.without_leader().for_each(|token| answer(token, Err(Error::NoLeader), out));
        }
        self.drive(Event::Timeout(Timer::Own(TICK)), out);
    }

    /// After each event: sends the requests that can leave now, and answers those that no longer wait.
    fn settle(&mut self, out: &mut EffectsOf<Self>) {
        for (id, result) in core::mem::take(&mut self.service.part_mut().answers) {
            self.finish(id, result, out);
        }
        // A new leader refuses requests for a moment. Its `Lead` shows that this is over.
        let now = (self.service.replica().leader(), self.store().leader().clone());
        if self.asked != now {
            self.leaderless = if now.0.is_some() { 0 } else { self.leaderless };
            self.asked = now;
            self.relay.repeat_all();
        }
        self.relay.asks(self.asked.0.is_some()).into_iter().for_each(|(id, ask)| self.ask_leader(id, ask, out));
        while let Some(Waiting { token, work: Work::Confirmed(call, _, seconds), .. }) =
            self.relay.next_read(self.service.machine().applied())
        {
            answer(token, self.read(&call, seconds), out);
        }
        let store = self.service.machine().state().store();
        self.watches.follow(store);
        while let Some((token, events)) = self.watches.next_answer(store) {
            answer(token, Ok(events.encode_to_vec()), out);
        }
    }
}

impl<S: Hosted> Process for Member<S> {
    type Message = Message;
    type Record = multi::Record<Batch>;
    type Timer = Timer;
    type Request = paxos_kv::Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let applied = self.service.machine().applied();
        match event {
            Event::Start => {
                out.set_timer(Timer::Own(TICK));
                self.drive(Event::Start, out);
            }
            Event::Request(paxos_kv::Request::Client { token, ask: Ask::ReadStale(Query::Custom { query }) }) => {
                self.call(token, query, out).transpose().into_iter().for_each(|result| answer(token, result, out));
            }
            Event::Request(paxos_kv::Request::Transfer(node)) => self.ask_leader(0, Ask::Transfer(node), out),
            Event::Request(request) => self.drive(Event::Request(request), out),
            Event::Receive { from, message: Message::Log(message) } => {
                self.drive(Event::Receive { from, message }, out);
            }
            // A node that catches up counts heartbeats to decide when it asks again. Early ones would make it impatient.
            Event::Receive { message: Message::News(_), .. } if self.service.replica().learner().is_fetching() => {}
            Event::Receive { from, message: Message::News(message) } => {
                let mut inner = Effects::new();
                self.service.receive_with(Replica::on_early_heartbeat, from, message, &mut inner);
                self.pass_on(inner, out);
            }
            Event::Receive { from, message: Message::Ask(id, ask) } => self.serve(from, id, ask, out),
            Event::Receive { message: Message::Reply(id, reply, slot), .. } => self.answered(id, &reply, slot, out),
            Event::Timeout(Timer::Own(NEWS)) => {
                let replica = self.service.replica();
                let others = replica.configuration().map_or(NodeSet::EMPTY, |now| now.nodes().without(replica.id()));
                self.has_news = false;
                self.tell(others, out);
            }
            Event::Timeout(Timer::Own(_)) => self.tick(out),
            Event::Timeout(timer) => self.drive(Event::Timeout(timer), out),
        }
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
/// The tokens of relayed requests begin here, far above those of clients.
const RELAYED: u64 = 1 << 63;
/// The version of etcd whose behaviour this service has. Clients decide by it which features they use.
const API_VERSION: &str = "3.4.23";
