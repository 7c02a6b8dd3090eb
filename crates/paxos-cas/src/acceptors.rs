//! The acceptor role. Each register has its own Basic Paxos acceptor, which votes on every new value of that register.
//!
//! A deleted register holds an empty value, its *tombstone*, until it is removed from storage. Section numbers refer to
//! the CASPaxos paper (Rystsov, 2018).

use alloc::{collections::BTreeMap, vec::Vec};
use core::ops::Bound;

use paxos_acceptor::single::Acceptor;
use paxos_messages::{
    Ballot,
    single::{self, Event},
};
use paxos_process::{Effects, NodeId, NodeSet, Process, Value};

use crate::message::{Message, Record, RegisterOf};

/// The [`Acceptors`] for registers whose change type is `C`.
pub(crate) type AcceptorsOf<K, C, H> = Acceptors<K, RegisterOf<C, H>>;

/// A node's acceptors, which hold its promises and votes for each register. `R` is the type of a register's contents.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Acceptors<K, R> {
    /// The acceptor of each stored register.
    pub(crate) by_key: BTreeMap<K, Acceptor<R>>,
    /// The promise that covers every register that isn't stored here. It is at least as high as the promise of any
    /// removed register.
    ///
    /// A stored register has its own promise, the highest ever given for that register. That promise can be lower than
    /// `forgotten`, which rises whenever other registers are removed.
    forgotten: Option<Ballot>,
}

impl<K: Value, R: Value> Acceptors<K, R> {
    pub(crate) const fn new() -> Self {
        Self { by_key: BTreeMap::new(), forgotten: None }
    }

    /// Returns the acceptor of the register `key`, if it has promised or voted.
    #[must_use]
    pub fn of(&self, key: &K) -> Option<&Acceptor<R>> {
        self.by_key.get(key)
    }

    /// Returns the keys of all stored registers, in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.by_key.keys()
    }

    /// Returns the next stored key after `key`, or the first stored key if `key` is `None`.
    pub(crate) fn key_after(&self, key: Option<&K>) -> Option<&K> {
        let lower_bound = key.map_or(Bound::Unbounded, Bound::Excluded);
        self.by_key.range((lower_bound, Bound::Unbounded)).next().map(|(key, _)| key)
    }

    /// Returns the promise that covers every register that isn't stored, or `None` if no register has ever been
    /// removed.
    #[must_use]
    pub const fn forgotten(&self) -> Option<Ballot> {
        self.forgotten
    }

    /// Returns the highest ballot promised for the register `key`.
    #[must_use]
    pub fn promised(&self, key: &K) -> Option<Ballot> {
        self.by_key.get(key).map_or(self.forgotten, Acceptor::promised)
    }

    /// Passes a `Prepare` or an `Accept` to the register's acceptor and sends its reply, adding the register's key. An
    /// acceptor that votes also promises the `next` ballot given in the `Accept`.
    pub(crate) fn receive<T, O>(
        &mut self,
        from: NodeId,
        message: Message<K, R>,
        out: &mut Effects<Message<K, R>, Record<K, R>, T, O>,
    ) {
        let (key, request, next_ballot) = match message {
            Message::Prepare { key, ballot } => (key, single::Message::Prepare { ballot }, None),
            Message::Accept { key, ballot, register: value, next } => {
                (key, single::Message::Accept { ballot, value }, next)
            }
            Message::AcceptEmpty { key, ballot, register: value, .. } => {
                (key, single::Message::Accept { ballot, value }, None)
            }
            _ => return, // the remaining messages aren't requests to an acceptor
        };

        let stored_acceptor = self.by_key.remove(&key);
        let was_stored = stored_acceptor.is_some();
        // A register that isn't stored starts with the promise that covers all such registers.
        let mut acceptor = stored_acceptor.unwrap_or_else(|| acceptor_with_promise(self.forgotten));
        let mut effects = single::Effects::new();
        acceptor.step(Event::Receive { from, message: request }, &mut effects);

        // The acceptor sends a refusal immediately, but a promise or a vote only after a sync.
        let is_granted = !effects.sends_after_sync.is_empty();
        if is_granted && let Some(ballot) = next_ballot {
            // This `Accept` doubles as the next `Prepare` (§2.2.1). No `Promise` is sent, because the proposer already
            // knows the vote that it would report. All that matters is that the promise is written to disk along with
            // the vote.
            let mut prepare_effects = single::Effects::new();
            acceptor.step(Event::Receive { from, message: single::Message::Prepare { ballot } }, &mut prepare_effects);
            effects.records.append(&mut prepare_effects.records);
        }

        out.records.extend(effects.records.into_iter().map(|record| Record::Of(key.clone(), record)));
        let to = NodeSet::only(from);
        for refusal in effects.sends {
            if let Some(message) = self.translate_reply(&key, refusal.message) {
                out.send(to, message);
            }
        }
        for reply in effects.sends_after_sync {
            if let Some(message) = self.translate_reply(&key, reply.message) {
                out.send_after_sync(to, message);
            }
        }

        // A register that has records on disk must stay in memory, even if its promise equals `forgotten`. Otherwise
        // `forgotten` could rise, and the node would promise that higher ballot for this register without writing a new
        // record. After a restart, the old record would then restore the lower promise.
        if was_stored || acceptor != acceptor_with_promise(self.forgotten) {
            self.by_key.insert(key, acceptor);
        }
    }

    /// Converts a Basic Paxos reply into a CASPaxos message. `Accepted` omits the value, which the proposer already
    /// knows.
    fn translate_reply(&self, key: &K, reply: single::Message<R>) -> Option<Message<K, R>> {
        let key = key.clone();
        match reply {
            single::Message::Promise { ballot, accepted } => {
                // If this register was ever removed, that happened in a ballot no higher than the one just promised.
                // `forgotten` can be higher, because other registers may have been removed since, so report the lower
                // of the two.
                let forgotten = if accepted.is_none() { self.forgotten.min(Some(ballot)) } else { None };
                Some(Message::Promise { key, ballot, accepted, forgotten })
            }
            single::Message::Accepted { ballot, .. } => Some(Message::Accepted { key, ballot }),
            single::Message::Refused { ballot, promised, phase } => {
                Some(Message::Refused { key, ballot, promised, phase })
            }
            single::Message::Prepare { .. } | single::Message::Accept { .. } | single::Message::Learn { .. } => None,
        }
    }

    // ANCHOR: forget
    /// §3.1, step 2d: "removes the register from each acceptor if it contains the tombstone".
    ///
    /// The node keeps the register's promised ballot in `forgotten`, which acts as a promise for every register that
    /// isn't stored. A late `Accept` with a lower ballot, whether from the network or from a proposer's cache, is
    /// therefore refused as if the register were still there.
    pub(crate) fn forget<M, T, O>(&mut self, key: K, ballot: Ballot, out: &mut Effects<M, Record<K, R>, T, O>) {
        let voted_ballot = self.by_key.get(&key).and_then(Acceptor::accepted).map(|vote| vote.ballot);
        if voted_ballot != Some(ballot) {
            return; // there is a newer vote, or the register has already been removed
        }

        let removal_records = [self.promised(&key).map(Record::Forgotten), Some(Record::Removed(key))];
        for record in removal_records.into_iter().flatten() {
            self.replay(record.clone());
            out.persist(record);
        }
    }
    // ANCHOR_END: forget

    /// Applies a record, whether it is new or is being replayed after a restart.
    pub(crate) fn replay(&mut self, record: Record<K, R>) {
        match record {
            Record::Of(key, record) => self.by_key.entry(key).or_default().replay(record),
            Record::Forgotten(ballot) => self.forgotten = self.forgotten.max(Some(ballot)),
            Record::Removed(key) => _ = self.by_key.remove(&key),
            Record::Members(_) => {} // this record belongs to the proposer
        }
    }

    /// Returns the records that restore the promises and votes of all stored registers, and the promise that covers the
    /// rest.
    pub(crate) fn checkpoint(&self) -> Vec<Record<K, R>> {
        let records_of = |(key, acceptor): (&K, &Acceptor<R>)| {
            let key = key.clone();
            acceptor.checkpoint().into_iter().map(move |record| Record::Of(key.clone(), record))
        };
        self.by_key.iter().flat_map(records_of).chain(self.forgotten.map(Record::Forgotten)).collect()
    }
}

/// Creates the acceptor for a register that isn't stored. It starts out having promised `forgotten`.
fn acceptor_with_promise<R: Value>(forgotten: Option<Ballot>) -> Acceptor<R> {
    let mut acceptor = Acceptor::new();
    if let Some(ballot) = forgotten {
        acceptor.replay(single::Record::Promised(ballot));
    }
    acceptor
}
