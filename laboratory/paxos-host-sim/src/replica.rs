//! A simulated node's replica: the protocol's state machine (its *process*), together with its timers and its log.
//!
//! The [`Replica`] trait hides the protocol's types, so that the rest of the crate is compiled only once.

use std::{any::Any, collections::BTreeMap, convert::Infallible, mem, rc::Rc, time::Duration};

use paxos_catalogue::{Make, StoreNode, Tuning, Visitor, enter_with};
use paxos_host::start::data::Records;
use paxos_kv::{Output, Request, Store};
use paxos_members::{Configuration, Report};
use paxos_messages::{Slot, Timed as _, Timeouts};
use paxos_process::{
    Effects, Environment, Event, MAX_SYNC_DELAY, MissingPast, NodeId, NodeSet, Outgoing, Past, TimerOp, turn,
};
use paxos_quorums::Quorums;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::setup::Setup;

/// A replica of the key-value store, running either Multi-Paxos or Raft.
pub(crate) trait Replica {
    /// Runs one *turn*: handles any expired timers and then `events`, and returns the effects.
    fn turn(&mut self, events: Vec<Event<Packet, Infallible, Request>>, now: Duration, log: &mut Log) -> TurnEffects;
    /// Returns when the next timer expires or the current slow sync finishes.
    fn next_timer(&self) -> Option<Duration>;
    fn configuration(&self) -> &Configuration;
    fn report(&self) -> Report;
    fn knows_leader(&self) -> bool;
    /// Returns what this replica knows that `node` has stored.
    fn past(&self, node: NodeId) -> Past;
    /// Returns the part of its own past that the replica has found to be missing from its data, if any.
    fn missing_past(&self) -> Option<MissingPast>;
}

/// A type-erased protocol message, along with the facts that the host extracts from it.
#[derive(Clone)]
pub(crate) struct Packet {
    payload: Rc<dyn Any>,
    /// What the message proves that its sender has stored, which is called the sender's *past*.
    pub(crate) past: Past,
    /// The first slot that the sender doesn't know to be chosen, if the message says so.
    pub(crate) chosen: Option<Slot>,
    /// The first slot that the sender may be missing, if the message is a reply to a leader.
    pub(crate) progress: Option<Slot>,
}

/// The effects of a turn, except those on the log and the timers.
#[derive(Default)]
pub(crate) struct TurnEffects {
    pub(crate) sends: Vec<(NodeSet, Packet)>,
    pub(crate) outputs: Vec<Output>,
    /// `Some(true)` if a record in this turn started a recovery from a lost disk, and `Some(false)` if one finished it.
    pub(crate) is_recovering: Option<bool>,
}

/// A node's simulated write-ahead log.
#[derive(Clone, Default)]
pub(crate) struct Log {
    records: Vec<ErasedRecord>,
    /// The number of records that are durable.
    synced_len: usize,
    /// Whether a slow sync is in progress. The process keeps running in the meantime.
    is_syncing: bool,
    /// The contents of Raft's `chosen` file: the position up to which the log is chosen.
    bookmark: Option<Rc<dyn Any>>,
}

/// A log record whose type is hidden.
#[derive(Clone)]
struct ErasedRecord {
    value: Rc<dyn Any>,
    starts_recovery: bool,
}

impl Log {
    pub(crate) fn classify_records(&self) -> Records {
        Records::classify(&self.records, |record| record.starts_recovery)
    }

    /// Discards the unsynced records, as a crash would. Returns whether a slow sync was in progress.
    pub(crate) fn lose_unsynced(&mut self) -> bool {
        self.records.truncate(self.synced_len);
        mem::take(&mut self.is_syncing)
    }

    fn push<R: StoreNode>(&mut self, record: R::Record) {
        let starts_recovery = R::recovers(&record) == Some(true);
        self.records.push(ErasedRecord { value: Rc::new(record), starts_recovery });
    }

    /// Replaces all records with a durable checkpoint of `process`.
    fn compact<R: StoreNode>(&mut self, process: &R) {
        self.records.clear();
        for record in process.checkpoint() {
            self.push::<R>(record);
        }
        self.synced_len = self.records.len();
    }
}

/// Builds a replica in the same way as `paxos-server`, and replays its log.
pub(crate) struct ReplicaBuilder<'a> {
    pub(crate) node: NodeId,
    pub(crate) initial_members: Quorums,
    pub(crate) has_lost_data: bool,
    pub(crate) log: &'a mut Log,
    pub(crate) seed: u64,
    pub(crate) has_slow_disk: bool,
}

impl ReplicaBuilder<'_> {
    pub(crate) fn build(self, setup: &Setup) -> Box<dyn Replica> {
        enter_with::<Store, _, _>(setup.protocol.script_name(), &setup.options, self).expect("the protocol has a log")
    }
}

impl Visitor<String> for ReplicaBuilder<'_> {
    type Output = Box<dyn Replica>;

    fn tuning(&self) -> Tuning {
        Tuning::SHIPPED.with_measured_lag()
    }

    fn store<R: StoreNode>(self, make: impl Make<R>) -> Self::Output {
        let Self { node, initial_members, has_lost_data, log, seed, has_slow_disk } = self;
        let mut process = make(node, initial_members);
        if has_lost_data {
            process = process.without_memory(seed).expect("the protocol can recover from a lost disk");
        }

        if let Some(bookmark) = &log.bookmark
            && !log.records.is_empty()
        {
            process = process.with_bookmark(downcast(bookmark));
        }
        for record in &log.records {
            process.replay(downcast(&record.value));
        }
        log.synced_len = log.records.len();
        log.is_syncing = false;

        Box::new(TypedReplica {
            process,
            timers: BTreeMap::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            last_turn_at: Duration::ZERO,
            has_slow_disk,
            slow_sync: None,
        })
    }
}

/// The [`Replica`] for the protocol `R`.
struct TypedReplica<R: StoreNode> {
    process: R,
    /// The deadline of each running timer.
    timers: BTreeMap<R::Timer, Duration>,
    rng: ChaCha8Rng,
    /// When the previous turn took place.
    last_turn_at: Duration,
    has_slow_disk: bool,
    slow_sync: Option<SlowSync<R::Message>>,
}

/// A sync that is in progress on a slow disk. It also covers any records that are written in the meantime.
struct SlowSync<M> {
    finishes_at: Duration,
    waiting_votes: Vec<Outgoing<M>>,
}

impl<R: StoreNode> Replica for TypedReplica<R> {
    fn turn(&mut self, events: Vec<Event<Packet, Infallible, Request>>, now: Duration, log: &mut Log) -> TurnEffects {
        let Self { process, timers, rng, last_turn_at, has_slow_disk, slow_sync } = self;

        // A node that has been idle for `MAX_SYNC_DELAY` has synced the records that no vote was waiting for.
        let previous_turn_at = mem::replace(last_turn_at, now);
        if now >= previous_turn_at + MAX_SYNC_DELAY && slow_sync.is_none() {
            log.synced_len = log.records.len();
        }

        let mut batch: Vec<_> =
            timers.extract_if(.., |_, deadline| *deadline <= now).map(|(timer, _)| Event::Timeout(timer)).collect();
        batch.extend(events.into_iter().map(|event| match event {
            Event::Start => Event::Start,
            Event::Receive { from, message: packet } => Event::Receive { from, message: downcast(&packet.payload) },
            Event::Request(request) => Event::Request(request),
        }));
        let mut out = Effects::new();
        process.step_all(batch, &mut out);

        // A leader with a slow disk holds its votes back until a sync of random length has finished.
        let is_leader = || process.counters().is_some_and(|status| status.leads);
        if slow_sync.is_none() && *has_slow_disk && !out.sends_after_sync.is_empty() && is_leader() {
            let finishes_at = now + rng.random_range(Duration::ZERO..MAX_SYNC_DURATION);
            *slow_sync = Some(SlowSync { finishes_at, waiting_votes: Vec::new() });
        }
        if let Some(sync) = slow_sync {
            sync.waiting_votes.append(&mut out.sends_after_sync);
        }
        if let Some(finished_sync) = slow_sync.take_if(|sync| sync.finishes_at <= now) {
            out.sends_after_sync.extend(finished_sync.waiting_votes);
        }
        log.is_syncing = slow_sync.is_some();

        // The process has already handled the events, so this call only executes their effects.
        let mut environment = TurnEnvironment::<R> { log, timers, rng, now, effects: TurnEffects::default() };
        let Ok(()) = turn(process, [], &mut out, &mut environment);
        let effects = environment.effects;
        if let Some(bookmark) = process.bookmark() {
            log.bookmark = Some(Rc::new(bookmark));
        }

        // Occasionally compact a long log into a checkpoint.
        let is_log_long = log.records.len() > CHECKPOINT_THRESHOLD_RECORDS;
        if slow_sync.is_none() && is_log_long && rng.random_ratio(1, TURNS_PER_CHECKPOINT) {
            log.compact(process);
        }
        effects
    }

    fn next_timer(&self) -> Option<Duration> {
        let sync_deadline = self.slow_sync.as_ref().map(|sync| sync.finishes_at);
        self.timers.values().copied().chain(sync_deadline).min()
    }

    fn configuration(&self) -> &Configuration {
        self.process.configuration().expect("the protocol supports membership changes")
    }

    fn report(&self) -> Report {
        self.process.report().expect("the protocol supports membership changes")
    }

    fn knows_leader(&self) -> bool {
        self.process.counters().is_some_and(|status| status.leader.is_some())
    }

    fn past(&self, node: NodeId) -> Past {
        self.process.past(node)
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.process.missing_past()
    }
}

/// Executes the effects of one turn on the simulated log and timers, and collects the rest. Its syncs take no time.
struct TurnEnvironment<'a, R: StoreNode> {
    log: &'a mut Log,
    timers: &'a mut BTreeMap<R::Timer, Duration>,
    rng: &'a mut ChaCha8Rng,
    now: Duration,
    effects: TurnEffects,
}

impl<R: StoreNode> Environment<R> for TurnEnvironment<'_, R> {
    type Error = Infallible;

    fn send(&mut self, messages: &mut Vec<Outgoing<R::Message>>) {
        for Outgoing { to, message } in messages.drain(..) {
            let packet = Packet {
                past: R::past_in(&message),
                chosen: R::chosen_in(&message),
                progress: R::progress_in(&message),
                payload: Rc::new(message),
            };
            self.effects.sends.push((to, packet));
        }
    }

    fn deliver(&mut self, outputs: &mut Vec<Output>) {
        self.effects.outputs.append(outputs);
    }

    fn append(&mut self, records: &mut Vec<R::Record>) -> Result<(), Infallible> {
        for record in records.drain(..) {
            self.effects.is_recovering = R::recovers(&record).or(self.effects.is_recovering);
            self.log.push::<R>(record);
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.log.synced_len = self.log.records.len();
        Ok(())
    }

    fn set_timers(&mut self, timers: &mut Vec<TimerOp<R::Timer>>) {
        for operation in timers.drain(..) {
            match operation {
                TimerOp::Set(timer) => {
                    self.timers.insert(timer, self.now + self.rng.random_range(timer.length(&Timeouts::default())))
                }
                TimerOp::Cancel(timer) => self.timers.remove(&timer),
            };
        }
    }
}

/// Recovers a type-erased message, record or bookmark.
fn downcast<T: Clone + 'static>(value: &Rc<dyn Any>) -> T {
    value.downcast_ref::<T>().expect("all nodes of a run have the same protocol").clone()
}

/// The longest time that a slow disk takes to sync.
const MAX_SYNC_DURATION: Duration = Duration::from_millis(300);
/// A log with more records than this may be replaced with a checkpoint.
const CHECKPOINT_THRESHOLD_RECORDS: usize = 20;
/// The average number of turns after which such a log is replaced.
const TURNS_PER_CHECKPOINT: u32 = 500;
