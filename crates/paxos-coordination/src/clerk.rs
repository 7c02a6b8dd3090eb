//! The *clerk*, which makes the leader's time-based decisions: expiring client leases, compacting and freeing old
//! history, and removing an abandoned *half* of a large write (see `halves.rs`). On every node, it also holds the
//! writes in progress.
//!
//! Clocks differ between nodes, so time can't be part of the replicated store. Instead, only the leader counts ticks,
//! and it writes its decisions to the log, starting with a `Lead` command that announces its ballot. Lease renewals
//! aren't logged, so a new leader doesn't know the deadlines and restarts every lease with its full TTL.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use paxos_kv::MAX_STORE;
use paxos_messages::{Ballot, Bytes};

use crate::{Answer, Call, Deadlines, Expire, Free, Lead, Store, api::CompactionRequest};

/// A node's local, unreplicated state next to the store: the leader's timers and the writes in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Clerk {
    /// This node's ballot, while it is the leader.
    ballot: Option<Lead>,
    /// The deadlines of all leases. `None` until this node is the leader and has applied its own `Lead` command.
    pub deadlines: Option<Deadlines>,
    /// The compaction whose memory is waiting to be freed, if any.
    pending_free: Option<PendingFree>,
    /// Whether automatic compaction is disabled, so that only clients compact the history.
    pub(crate) keeps_history: bool,
    /// How many ticks this leader has seen each half of a large write waiting in the store, by request ID.
    half_ages: BTreeMap<u64, u8>,
    /// The second halves that clients sent directly to the `paxos-kv` service and that haven't been joined with a first
    /// half. Maps the client's token, which identifies where the reply goes, to the request ID.
    pub(crate) unmatched_halves: BTreeMap<u64, u64>,
    /// The writes that this node has decoded but not yet applied, by request ID.
    pub(crate) decoded_writes: BTreeMap<u64, DecodedWrite>,
    /// The responses to applied writes from this node's clients, with their request IDs.
    pub(crate) responses: Vec<(u64, Answer)>,
}

/// A compaction whose memory hasn't been freed yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PendingFree {
    revision: i64,
    /// The ticks since the leader noticed the compaction or last freed a part of it.
    age_ticks: u8,
}

/// A write that this node has already decoded in order to validate it. When the same `bytes` appear in the log, the
/// node applies `call` without decoding them again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct DecodedWrite {
    pub(crate) bytes: Bytes,
    pub(crate) call: Call,
    /// Whether a client of this node is waiting for the response.
    pub(crate) needs_response: bool,
}

impl Clerk {
    /// Called when this node becomes the leader in `ballot`, or stops leading. Returns the `Lead` command that a new
    /// leader must propose.
    pub(crate) fn on_leadership_change(&mut self, ballot: Option<Ballot>) -> Option<Call> {
        self.ballot = ballot.map(|ballot| Lead { round: ballot.round, node: ballot.node.0.into() });
        self.deadlines = None;
        self.pending_free = None;
        self.half_ages = BTreeMap::new();
        self.ballot.clone().map(Call::Lead)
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
        if deadlines.ticks_left(id)? <= 0 {
            return None;
        }
        deadlines.restart(id, lease.ttl);
        Some(lease.ttl)
    }
    // ANCHOR_END: renew

    /// Returns a lease's remaining TTL in whole seconds, -1 if it has ended, or `None` if the client must retry.
    pub(crate) fn time_to_live(&self, id: i64) -> Option<i64> {
        Some(self.deadlines.as_ref()?.seconds_left(id).unwrap_or(-1))
    }

    /// Passes a clock reading from the driver (the program that runs this node) to the deadlines.
    pub(crate) fn on_clock(&mut self, now_ms: u64, store: &Store) {
        if let Some(deadlines) = &mut self.deadlines {
            deadlines.on_clock(now_ms, |id| Some(store.lease(id)?.ttl));
        }
    }

    /// Starts or stops timing a lease, after a command that may have granted or ended it.
    pub(crate) fn update_deadline(&mut self, id: i64, store: &Store) {
        let Some(deadlines) = &mut self.deadlines else { return };
        // Clients can't renew leases during a restore, so timing starts only once the restore has finished.
        match store.lease(id).filter(|_| store.closed_reason().is_none()) {
            Some(lease) if deadlines.ticks_left(id).is_none() => deadlines.restart(id, lease.ttl),
            Some(_) => {}
            None => deadlines.remove(id),
        }
    }

    /// Brings all the deadlines in line with the store, after a `Lead` command or a change that may affect many leases.
    pub(crate) fn update_all_deadlines(&mut self, store: &Store) {
        if self.ballot.as_ref() != Some(store.leader()) {
            self.deadlines = None;
            return;
        }

        let timed_leases = self.deadlines.get_or_insert_default().leases();
        let lease_ids: Vec<_> = timed_leases.chain(store.leases().map(|(id, _)| id)).collect();
        for id in lease_ids {
            self.update_deadline(id, store);
        }
    }

    /// Called after a `Free` command is applied. Returns the next one if there is more memory to free.
    pub(crate) fn next_free_command(&mut self, store: &Store) -> Option<Call> {
        let PendingFree { revision, .. } =
            self.pending_free.take().filter(|pending| store.history.freed_below < pending.revision)?;
        self.pending_free = Some(PendingFree { revision, age_ticks: 0 });
        Some(Call::Free(Free { revision }))
    }

    /// Advances the timers by one tick and returns the commands that the leader must propose. Proposals can be lost, so
    /// a command is returned again until the store shows its effect.
    pub(crate) fn tick(&mut self, store: &Store) -> Vec<Call> {
        let Some(deadlines) = &mut self.deadlines else {
            // Either this node isn't the leader, or its `Lead` command hasn't been applied yet and is proposed again.
            return self.ballot.clone().map(Call::Lead).into_iter().collect();
        };

        // Limit the work in one tick. The remaining leases are still overdue at the next one.
        let mut expired_key_count = 0;
        let expired_leases = deadlines.tick().take(MAX_EXPIRIES_PER_TICK).take_while(|id| {
            let keys_before = expired_key_count;
            expired_key_count += store.history.lease_key_count(*id);
            keys_before < MAX_EXPIRED_KEYS_PER_TICK
        });

        let expire_command = |id| Some(Expire { leader: self.ballot.clone(), id, number: store.lease(id)?.number });
        let mut commands: Vec<_> = expired_leases.filter_map(expire_command).map(Call::Expire).collect();
        commands.extend(self.maintain_history(store));
        commands
    }

    /// Ages the waiting halves by one tick and returns the request IDs of those that the leader must remove.
    pub(crate) fn tick_halves(&mut self, store: &Store) -> impl Iterator<Item = u64> {
        // Rebuilding the map forgets the halves that are no longer waiting, and leaves it empty on a follower.
        let with_next_age = |id: &u64| (*id, self.half_ages.get(id).map_or(0, |ticks| ticks.saturating_add(1)));
        self.half_ages = store.waiting_halves.keys().filter(|_| self.ballot.is_some()).map(with_next_age).collect();
        self.half_ages.iter().filter(|(_, ticks)| **ticks >= HALF_TIMEOUT_TICKS).map(|(id, _)| *id)
    }

    /// Returns this tick's commands for compacting the history and freeing its memory.
    fn maintain_history(&mut self, store: &Store) -> Vec<Call> {
        let history = &store.history;
        let compacted = store.compacted();
        // Space is low if old versions fill more than half of the capacity that the current versions leave.
        let is_low_on_space = history.obsolete_bytes > MAX_STORE.saturating_sub(history.current_bytes) / 2;

        // Free the memory of the last compaction once the grace period is over.
        if history.freed_below < compacted {
            let grace_ticks = if is_low_on_space { SHORT_GRACE_TICKS } else { GRACE_TICKS };
            let pending = self.pending_free.get_or_insert(PendingFree { revision: compacted, age_ticks: 0 });
            if pending.age_ticks + 1 < grace_ticks {
                pending.age_ticks += 1;
                return Vec::new();
            }
            pending.age_ticks = 0; // if the command is lost, retry after another grace period
            return vec![Call::Free(Free { revision: pending.revision })];
        }

        // If the compaction that `trim_history` proposed hasn't taken effect, it may have been lost.
        let may_be_lost = self.pending_free.take().is_some_and(|pending| pending.revision > compacted.max(0));
        let trim_commands = if may_be_lost { self.trim_history(store) } else { Vec::new() };
        if self.keeps_history || !trim_commands.is_empty() {
            return trim_commands;
        }

        // If the store is running out of space, compact the older half of the remaining revisions.
        let midpoint = compacted.midpoint(store.revision() + 1);
        if is_low_on_space && compacted < store.revision() { vec![compact_command(midpoint)] } else { Vec::new() }
    }

    /// Returns the commands that cut the history down to [`RETAINED_HISTORY_BYTES`]. Call this after every command,
    /// because rapid writes could grow the history by a third between two ticks.
    pub(crate) fn trim_history(&mut self, store: &Store) -> Vec<Call> {
        let history = &store.history;
        let compacted = store.compacted();
        let may_trim = self.deadlines.is_some() && self.pending_free.is_none() && compacted <= history.freed_below;
        // Let the history grow by about 3% first, so that each compaction covers many writes.
        let threshold = RETAINED_HISTORY_BYTES + RETAINED_HISTORY_BYTES / 32;
        if self.keeps_history || !may_trim || !history.is_longer_than(threshold) {
            return Vec::new();
        }

        let revision = history.revision_retaining(RETAINED_HISTORY_BYTES);
        // Set this even if the search found nothing to compact, so that the next search waits for a tick.
        self.pending_free = Some(PendingFree { revision, age_ticks: 0 });
        if revision <= compacted.max(0) {
            return Vec::new();
        }

        // Skip the grace period. A watch that is this far behind doesn't need it, and rapid writes could double the
        // history in that time.
        [compact_command(revision), Call::Free(Free { revision })].into()
    }
}

const fn compact_command(revision: i64) -> Call {
    Call::Compact(CompactionRequest { revision, physical: false })
}

/// How many bytes of recent changes automatic compaction keeps, unless the store is low on space. This includes each
/// version's overhead, so it is slightly more than the promised 64 MiB.
const RETAINED_HISTORY_BYTES: usize = 65 << 20;
/// How long a half may wait before the leader removes it. By then, its node has stopped retrying the other half.
const HALF_TIMEOUT_TICKS: u8 = 60;
/// The maximum number of leases that the leader expires in one tick.
const MAX_EXPIRIES_PER_TICK: usize = 1_000;
/// Once the leases expired in one tick have this many keys in total, the others wait for the next tick.
const MAX_EXPIRED_KEYS_PER_TICK: usize = 50_000;
/// The delay between a compaction and freeing its memory. It lets a watch that is only slightly behind receive its
/// events.
const GRACE_TICKS: u8 = 10;
/// The grace period when the store is low on space, in which case writers take priority over watches.
const SHORT_GRACE_TICKS: u8 = 2;
