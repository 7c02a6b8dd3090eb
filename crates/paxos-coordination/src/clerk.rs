//! What the leader decides by its clock: that a client lease has ended, and that old history is freed.
//!
//! Clocks differ, so time is not a part of the store. The leader alone counts ticks, and writes its decisions to the log.
//! Renewals are not logged. So a new leader does not know the deadlines, and gives each lease its whole time again.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::time::Duration;

use paxos_kv::MAX_STORE;
use paxos_messages::Ballot;

use crate::{Answer, Call, Expire, Free, Lead, Store, api::CompactionRequest};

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
    /// The IDs of the writes for which clients wait at this node.
    pub(crate) wanted: BTreeSet<u64>,
    /// The answers to those that were applied.
    pub(crate) answers: Vec<(u64, Answer)>,
}

/// The tick at which each lease ends.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Deadlines {
    now: i64,
    by_lease: BTreeMap<i64, i64>,
    by_tick: BTreeSet<(i64, i64)>,
}

impl Deadlines {
    /// A lease can begin just before a tick, so that tick does not count.
    fn begin(&mut self, id: i64, ttl: i64) {
        self.end(id);
        let deadline = self.now + ttl * TICKS_PER_SECOND + 1;
        self.by_lease.insert(id, deadline);
        self.by_tick.insert((deadline, id));
    }

    fn end(&mut self, id: i64) {
        self.by_lease.remove(&id).map(|deadline| self.by_tick.remove(&(deadline, id)));
    }
}

impl Clerk {
    /// This node begins to lead, or stops. Returns the command that it must propose.
    pub(crate) fn leads(&mut self, ballot: Option<Ballot>) -> Option<Call> {
        self.leads = ballot.map(|ballot| Lead { round: ballot.round, node: ballot.node.0.into() });
        (self.deadlines, self.freeing) = (None, None);
        self.leads.clone().map(Call::Lead)
    }

    // ANCHOR: renew
    /// Renews a lease. Returns its seconds, which are 0 if it has ended. Returns `None` if the client must ask again.
    ///
    /// The caller has confirmed that this node still led after the request had arrived. So each later leader begins to count
    /// after the client has sent its request.
    pub fn renew(&mut self, id: i64, store: &Store) -> Option<i64> {
        // There are no deadlines before this leader's `Lead` is applied. Until then, the decision of an earlier leader can
        // still end the lease.
        let deadlines = self.deadlines.as_mut()?;
        let Some(lease) = store.lease(id) else { return Some(0) };
        // After the deadline, this leader has proposed the end of the lease, and cannot take that back.
        (deadlines.now < *deadlines.by_lease.get(&id)?).then(|| {
            deadlines.begin(id, lease.ttl);
            lease.ttl
        })
    }
    // ANCHOR_END: renew

    /// The whole seconds for which a lease still lasts, or -1 if it has ended. `None` if the client must ask again.
    pub(crate) fn time_to_live(&self, id: i64) -> Option<i64> {
        let Deadlines { now, by_lease, .. } = self.deadlines.as_ref()?;
        Some(by_lease.get(&id).map_or(-1, |deadline| (deadline - now - 2).max(0) / TICKS_PER_SECOND))
    }

    /// A command was applied that may have begun or ended this lease.
    pub(crate) fn follow_lease(&mut self, id: i64, store: &Store) {
        let Some(deadlines) = &mut self.deadlines else { return };
        match store.lease(id) {
            Some(lease) if !deadlines.by_lease.contains_key(&id) => deadlines.begin(id, lease.ttl),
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
        let known = self.deadlines.get_or_insert_default().by_lease.keys().copied();
        let all: Vec<_> = known.chain(store.leases().map(|(id, _)| id)).collect();
        all.into_iter().for_each(|id| self.follow_lease(id, store));
    }

    /// A `Free` was applied. Returns the next one, if there is more to free.
    pub(crate) fn follow_free(&mut self, store: &Store) -> Option<Call> {
        let (revision, _) = self.freeing.take().filter(|(revision, _)| store.history.freed < *revision)?;
        self.freeing = Some((revision, 0));
        Some(Call::Free(Free { revision }))
    }

    /// Returns the commands that this leader must propose now. A proposal can get lost, so the leader repeats it at each tick
    /// until the store shows its effect.
    pub(crate) fn tick(&mut self, store: &Store) -> Vec<Call> {
        let Some(deadlines) = &mut self.deadlines else {
            return self.leads.clone().map(Call::Lead).into_iter().collect();
        };
        deadlines.now = if deadlines.by_lease.is_empty() { 0 } else { deadlines.now + 1 };
        let ended = deadlines.by_tick.range(..=(deadlines.now, i64::MAX)).take(ENDED_AT_ONCE);
        let expire = |&(_, id)| Some(Expire { leader: self.leads.clone(), id, number: store.lease(id)?.number });
        let mut commands: Vec<_> = ended.filter_map(expire).map(Call::Expire).collect();
        commands.extend(self.tidy(store));
        commands
    }

    fn tidy(&mut self, store: &Store) -> Option<Call> {
        let (history, compacted) = (&store.history, store.compacted());
        if history.freed < compacted {
            let (revision, ticks) = self.freeing.get_or_insert((compacted, 0));
            *ticks = (*ticks + 1) % GRACE;
            return (*ticks == 0).then_some(Call::Free(Free { revision: *revision }));
        }
        self.freeing = None;
        let is_long = MAX_STORE.saturating_sub(history.current_bytes) / 2 < history.past_bytes;
        let revision = compacted.midpoint(store.revision() + 1);
        (is_long && !self.keeps_history && compacted < store.revision())
            .then_some(Call::Compact(CompactionRequest { revision, physical: false }))
    }
}

/// The time between two ticks of a node.
pub const TICK: Duration = Duration::from_millis(100);
const TICKS_PER_SECOND: i64 = 10;
/// How many leases the leader ends at one tick.
const ENDED_AT_ONCE: usize = 1_000;
/// The ticks between a compaction and freeing its memory. A watch that is only a moment behind still gets its events.
const GRACE: u8 = 10;
