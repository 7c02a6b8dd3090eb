//! The process of a node, with its timers and its log. This file hides the protocol, so that all others are compiled
//! once.

use std::{any::Any, collections::BTreeMap, convert::Infallible, mem, rc::Rc, time::Duration};

use paxos_catalogue::{Make, StoreNode, Tuning, Visitor, enter_with};
use paxos_host::start::data::Records;
use paxos_kv::{Output, Request, Store};
use paxos_members::{Configuration, Report};
use paxos_messages::{Slot, Timed as _, Timeouts};
use paxos_process::{Effects, Environment, Event, MissingPast, NodeId, NodeSet, Outgoing, Past, QUIET, TimerOp, turn};
use paxos_quorums::Quorums;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::setup::Setup;

/// The key-value store on Multi-Paxos or Raft.
pub(crate) trait Replica {
    /// Handles the timers that are due, and `events`.
    fn turn(&mut self, events: Vec<Event<Packet, Infallible, Request>>, now: Duration, log: &mut Log) -> Turn;
    fn next_timer(&self) -> Option<Duration>;
    fn configuration(&self) -> &Configuration;
    fn report(&self) -> Report;
    fn knows_leader(&self) -> bool;
    fn past(&self, node: NodeId) -> Past;
    fn missing_past(&self) -> Option<MissingPast>;
}

/// A message, and what the host reads in it.
#[derive(Clone)]
pub(crate) struct Packet {
    message: Rc<dyn Any>,
    pub(crate) past: Past,
    pub(crate) chosen: Option<Slot>,
    pub(crate) progress: Option<Slot>,
}

/// The effects of a turn, apart from those on the log and the timers.
#[derive(Default)]
pub(crate) struct Turn {
    pub(crate) sends: Vec<(NodeSet, Packet)>,
    pub(crate) outputs: Vec<Output>,
    /// Whether a recovery from a lost disk goes on, if a record has shown this.
    pub(crate) recovers: Option<bool>,
}

/// The records of a node.
#[derive(Clone, Default)]
pub(crate) struct Log {
    /// Each with whether it begins a recovery.
    records: Vec<(Rc<dyn Any>, bool)>,
    synced: usize,
    /// Whether a slow sync runs, during which the process goes on.
    is_syncing: bool,
    /// The file `chosen` of Raft.
    bookmark: Option<Rc<dyn Any>>,
}

impl Log {
    pub(crate) fn content(&self) -> Records {
        Records::classify(&self.records, |(_, recovers)| *recovers)
    }

    /// Returns whether a slow sync was running.
    pub(crate) fn lose_unsynced(&mut self) -> bool {
        self.records.truncate(self.synced);
        mem::take(&mut self.is_syncing)
    }

    fn push<R: StoreNode>(&mut self, record: R::Record) {
        let recovers = R::recovers(&record) == Some(true);
        self.records.push((Rc::new(record), recovers));
    }
}

/// Creates a process as `paxos-server` does.
pub(crate) struct Recipe<'a> {
    pub(crate) node: NodeId,
    pub(crate) first: Quorums,
    pub(crate) is_lost: bool,
    pub(crate) log: &'a mut Log,
    pub(crate) seed: u64,
    pub(crate) has_slow_disk: bool,
}

impl Recipe<'_> {
    pub(crate) fn create(self, setup: &Setup) -> Box<dyn Replica> {
        enter_with::<Store, _, _>(setup.protocol.world(), &setup.options, self).expect("the protocol has a log")
    }
}

impl Visitor<String> for Recipe<'_> {
    type Output = Box<dyn Replica>;

    fn tuning(&self) -> Tuning {
        Tuning::SHIPPED
    }

    fn store<R: StoreNode>(self, make: impl Make<R>) -> Self::Output {
        let Self { node, first, is_lost, log, seed, has_slow_disk } = self;
        let mut process = make(node, first);
        if is_lost {
            process = process.without_memory(seed).expect("the protocol can recover from a lost disk");
        }
        let bookmark = log.bookmark.iter().filter(|_| !log.records.is_empty()).map(typed);
        process = bookmark.fold(process, R::with_bookmark);
        log.records.iter().for_each(|(record, _)| process.replay(typed(record)));
        (log.synced, log.is_syncing) = (log.records.len(), false);
        Box::new(Typed {
            process,
            timers: BTreeMap::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            last_turn: Duration::ZERO,
            has_slow_disk,
            held: None,
        })
    }
}

struct Typed<R: StoreNode> {
    process: R,
    timers: BTreeMap<R::Timer, Duration>,
    rng: ChaCha8Rng,
    /// A node that is idle for a moment syncs the records for which no vote waits.
    last_turn: Duration,
    has_slow_disk: bool,
    /// During a slow sync: its end, and the votes that wait for it. It also covers the records that are written
    /// meanwhile.
    held: Option<(Duration, Vec<Outgoing<R::Message>>)>,
}

impl<R: StoreNode> Replica for Typed<R> {
    fn turn(&mut self, events: Vec<Event<Packet, Infallible, Request>>, now: Duration, log: &mut Log) -> Turn {
        let Self { process, timers, rng, last_turn, has_slow_disk, held } = self;
        if mem::replace(last_turn, now) + QUIET <= now && held.is_none() {
            log.synced = log.records.len();
        }
        let mut batch: Vec<_> =
            timers.extract_if(.., |_, at| *at <= now).map(|(timer, _)| Event::Timeout(timer)).collect();
        batch.extend(events.into_iter().map(|event| match event {
            Event::Start => Event::Start,
            Event::Receive { from, message } => Event::Receive { from, message: typed(&message.message) },
            Event::Request(request) => Event::Request(request),
        }));
        let mut out = Effects::new();
        process.step_all(batch, &mut out);
        let leads = || process.counters().is_some_and(|status| status.leads);
        if held.is_none() && *has_slow_disk && !out.sends_after_sync.is_empty() && leads() {
            *held = Some((now + rng.random_range(Duration::ZERO..SLOWEST_SYNC), Vec::new()));
        }
        held.iter_mut().for_each(|(_, votes)| votes.append(&mut out.sends_after_sync));
        out.sends_after_sync.extend(held.take_if(|(end, _)| *end <= now).into_iter().flat_map(|(_, votes)| votes));
        log.is_syncing = held.is_some();
        let mut around = Around::<R> { log, timers, rng, now, turn: Turn::default() };
        let Ok(()) = turn(process, [], &mut out, &mut around);
        let turn = around.turn;
        log.bookmark = process.bookmark().map(|bookmark| Rc::new(bookmark) as _).or(log.bookmark.take());
        if held.is_none() && LONG_LOG < log.records.len() && rng.random_ratio(1, TURNS_PER_CHECKPOINT) {
            log.records.clear();
            process.checkpoint().into_iter().for_each(|record| log.push::<R>(record));
            log.synced = log.records.len();
        }
        turn
    }

    fn next_timer(&self) -> Option<Duration> {
        self.timers.values().chain(self.held.iter().map(|(end, _)| end)).min().copied()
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

/// Everything around the process during one turn. A sync takes no time.
struct Around<'a, R: StoreNode> {
    log: &'a mut Log,
    timers: &'a mut BTreeMap<R::Timer, Duration>,
    rng: &'a mut ChaCha8Rng,
    now: Duration,
    turn: Turn,
}

impl<R: StoreNode> Environment<R> for Around<'_, R> {
    type Error = Infallible;

    fn send(&mut self, messages: &mut Vec<Outgoing<R::Message>>) {
        for Outgoing { to, message } in messages.drain(..) {
            let packet = Packet {
                past: R::past_in(&message),
                chosen: R::chosen_in(&message),
                progress: R::progress_in(&message),
                message: Rc::new(message),
            };
            self.turn.sends.push((to, packet));
        }
    }

    fn deliver(&mut self, outputs: &mut Vec<Output>) {
        self.turn.outputs.append(outputs);
    }

    fn append(&mut self, records: &mut Vec<R::Record>) -> Result<(), Infallible> {
        for record in records.drain(..) {
            self.turn.recovers = R::recovers(&record).or(self.turn.recovers);
            self.log.push::<R>(record);
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.log.synced = self.log.records.len();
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

fn typed<T: Clone + 'static>(value: &Rc<dyn Any>) -> T {
    value.downcast_ref::<T>().expect("all nodes of a run have the same protocol").clone()
}

/// The longest sync of a slow disk.
const SLOWEST_SYNC: Duration = Duration::from_millis(300);
/// A log with more records is long.
const LONG_LOG: usize = 20;
/// On average, a long log is replaced by a checkpoint after this many turns.
const TURNS_PER_CHECKPOINT: u32 = 500;
