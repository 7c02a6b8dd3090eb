//! What the leader decides by its clock: that a client lease has ended, and that old history is freed.
//!
//! Clocks differ, so time is not a part of the store. The leader alone counts ticks, and writes its decisions to the
//! log. Renewals are not logged. So a new leader does not know the deadlines, and gives each lease its whole time
//! again.

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_kv::MAX_STORE;
use paxos_messages::{Ballot, Bytes};

use crate::{Answer, Call, Deadlines, Expire, Free, Lead, Store, api::CompactionRequest};

/// The part of a node that is not replicated.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Clerk {
    /// The ballot in which this node leads.
    leads: Option<Lead>,
    /// The deadlines of all leases, from the moment when this leader has applied its own `Lead`.
    pub deadlines: Option<Deadlines>,
    /// A compaction whose memory is not free yet, and the ticks since the leader has seen it or freed a part of it.
    freeing: Option<(i64, u8)>,
    /// Whether only clients compact the history.
    pub(crate) keeps_history: bool,
    /// For how many ticks this leader has seen each waiting half of a long write.
    halves: BTreeMap<u64, u8>,
    /// The second halves from clients of the service that have not met their first: their tokens and IDs.
    pub(crate) lone: BTreeMap<u64, u64>,
    /// The writes that this node has decoded and not applied yet, by their IDs.
    pub(crate) decoded: BTreeMap<u64, Decoded>,
    /// The answers to the applied writes of this node's clients.
    pub(crate) answers: Vec<(u64, Answer)>,
}

/// A write that the node has decoded to check it. The node applies this call when the log has these bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Decoded {
    pub(crate) bytes: Bytes,
    pub(crate) call: Call,
    /// Whether a client waits for it at this node.
    pub(crate) is_wanted: bool,
}

impl Clerk {
    /// This node begins to lead, or stops. Returns the command that it must propose.
    pub(crate) fn leads(&mut self, ballot: Option<Ballot>) -> Option<Call> {
        self.leads = ballot.map(|ballot| Lead { round: ballot.round, node: ballot.node.0.into() });
        (self.deadlines, self.freeing, self.halves) = Default::default();
        self.leads.clone().map(Call::Lead)
    }

    // ANCHOR: renew
    /// Renews a lease. Returns its TTL in seconds, 0 if it has ended, or `None` if the client must retry.
    ///
    /// The caller has confirmed that this node was still the leader after the request arrived. Any later leader
    /// therefore starts timing the lease after the client sent its request.
    pub fn renew(&mut self, id: i64, store: &Store) -> Option<i64> {
        // There are no deadlines until this leader's `Lead` is applied. Before that, an earlier leader's decision can
        // still end the lease.
        let deadlines = self.deadlines.as_mut()?;
        let Some(lease) = store.lease(id) else { return Some(0) };
        // Once the deadline has passed, this leader has proposed ending the lease and can't withdraw that proposal.
        (0 < deadlines.ticks_left(id)?).then(|| {
            deadlines.begin(id, lease.ttl);
            lease.ttl
        })
    }
    // ANCHOR_END: renew

    /// The whole seconds for which a lease still lasts, or -1 if it has ended. `None` if the client must ask again.
    pub(crate) fn time_to_live(&self, id: i64) -> Option<i64> {
        Some(self.deadlines.as_ref()?.seconds_left(id).unwrap_or(-1))
    }

    /// The clock of the driver shows these milliseconds.
    pub(crate) fn on_clock(&mut self, now: u64, store: &Store) {
        self.deadlines.iter_mut().for_each(|deadlines| deadlines.on_clock(now, |id| Some(store.lease(id)?.ttl)));
    }

    /// A command was applied that may have begun or ended this lease.
    pub(crate) fn follow_lease(&mut self, id: i64, store: &Store) {
        let Some(deadlines) = &mut self.deadlines else { return };
        // Clients cannot renew a lease during a restore, so its time begins afterwards.
        match store.lease(id).filter(|_| store.why_closed().is_none()) {
            Some(lease) if deadlines.ticks_left(id).is_none() => deadlines.begin(id, lease.ttl),
            Some(_) => {}
            None => deadlines.end(id),
        }
    }

    /// A `Lead` was applied, or many leases may have changed.
    pub(crate) fn follow_all(&mut self, store: &Store) {
        if self.leads.as_ref() != Some(store.leader()) {
            self.deadlines = None;
            return;
        }
        let known = self.deadlines.get_or_insert_default().leases();
        let all: Vec<_> = known.chain(store.leases().map(|(id, _)| id)).collect();
        all.into_iter().for_each(|id| self.follow_lease(id, store));
    }

    /// A `Free` was applied. Returns the next one, if there is more to free.
    pub(crate) fn follow_free(&mut self, store: &Store) -> Option<Call> {
        let (revision, _) = self.freeing.take().filter(|(revision, _)| store.history.freed < *revision)?;
        self.freeing = Some((revision, 0));
        Some(Call::Free(Free { revision }))
    }

    /// Returns the commands that this leader must propose now. A proposal can get lost, so the leader repeats it at
    /// each tick until the store shows its effect.
    pub(crate) fn tick(&mut self, store: &Store) -> Vec<Call> {
        let Some(deadlines) = &mut self.deadlines else {
            return self.leads.clone().map(Call::Lead).into_iter().collect();
        };
        let mut keys = 0;
        let ended = deadlines.tick().take(ENDED_AT_ONCE).take_while(|id| {
            let before = keys;
            keys += store.history.count_of(*id);
            before < DELETED_AT_ONCE
        });
        let expire = |id| Some(Expire { leader: self.leads.clone(), id, number: store.lease(id)?.number });
        let mut commands: Vec<_> = ended.filter_map(expire).map(Call::Expire).collect();
        commands.extend(self.tidy(store));
        commands
    }

    /// Counts a tick for the waiting halves. Returns the IDs of those that this leader must remove.
    pub(crate) fn abandoned(&mut self, store: &Store) -> impl Iterator<Item = u64> {
        let older = |id: &u64| (*id, self.halves.get(id).map_or(0, |ticks| ticks.saturating_add(1)));
        self.halves = store.halves.keys().filter(|_| self.leads.is_some()).map(older).collect();
        self.halves.iter().filter(|(_, ticks)| ABANDONED <= **ticks).map(|(id, _)| *id)
    }

    fn tidy(&mut self, store: &Store) -> Vec<Call> {
        let (history, compacted) = (&store.history, store.compacted());
        let lacks_room = MAX_STORE.saturating_sub(history.current_bytes) / 2 < history.past_bytes;
        if history.freed < compacted {
            let grace = if lacks_room { SHORT_GRACE } else { GRACE };
            let (revision, ticks) = self.freeing.get_or_insert((compacted, 0));
            *ticks = if *ticks + 1 < grace { *ticks + 1 } else { 0 };
            return Vec::from_iter((*ticks == 0).then_some(Call::Free(Free { revision: *revision })));
        }
        let may_be_lost = self.freeing.take().is_some_and(|(revision, _)| compacted.max(0) < revision);
        let trimming = if may_be_lost { self.trim(store) } else { Vec::new() };
        if self.keeps_history || !trimming.is_empty() {
            return trimming;
        }
        let half = compacted.midpoint(store.revision() + 1);
        Vec::from_iter((lacks_room && compacted < store.revision()).then(|| compact(half)))
    }

    /// Returns the commands that cut the history to [`KEPT`]. Call this after each command, because fast writes would
    /// add a third to the history between two ticks.
    pub(crate) fn trim(&mut self, store: &Store) -> Vec<Call> {
        let (history, compacted) = (&store.history, store.compacted());
        let is_due = self.deadlines.is_some() && self.freeing.is_none() && compacted <= history.freed;
        if self.keeps_history || !is_due || !history.is_longer_than(KEPT + KEPT / 32) {
            return Vec::new();
        }
        let revision = history.start_of_last(KEPT);
        // Even if the search has found nothing, the next one waits for a tick.
        self.freeing = Some((revision, 0));
        if revision <= compacted.max(0) {
            return Vec::new();
        }
        // A watch that is so far behind needs no grace, during which fast writes would double the history.
        [compact(revision), Call::Free(Free { revision })].into()
    }
}

const fn compact(revision: i64) -> Call {
    Call::Compact(CompactionRequest { revision, physical: false })
}

/// The bytes of the last changes that a leader does not compact, unless the store lacks room. They include the overhead
/// of each version, so they are a little more than the promised 64 MiB.
const KEPT: usize = 65 << 20;
/// The ticks after which a half is removed. Its node has stopped repeating the other half by then.
const ABANDONED: u8 = 60;
/// How many leases the leader ends at one tick.
const ENDED_AT_ONCE: usize = 1_000;
/// After leases with this many keys, the next lease waits for the next tick.
const DELETED_AT_ONCE: usize = 50_000;
/// The ticks between a compaction and freeing its memory. A watch that is only a moment behind still gets its events.
const GRACE: u8 = 10;
/// The same if the store lacks room, because its writers then matter more.
const SHORT_GRACE: u8 = 2;
