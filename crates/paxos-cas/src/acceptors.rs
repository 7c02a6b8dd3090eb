//! The acceptors of a node. Each register has its own acceptor of Basic Paxos, which votes for every new value of the
//! register.

use alloc::{collections::BTreeMap, vec::Vec};
use core::ops::Bound;

use paxos_acceptor::single::Acceptor;
use paxos_messages::{
    Ballot,
    single::{self, Event},
};
use paxos_process::{Effects, NodeId, NodeSet, Process, Value};

use crate::message::{Message, Record, RegisterOf};

/// The promises and votes of a node, for each register that `C` changes.
pub(crate) type AcceptorsOf<K, C, H> = Acceptors<K, RegisterOf<C, H>>;

/// The promises and votes of a node, for each register. `R` is the content of a register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Acceptors<K, R> {
    pub(crate) of: BTreeMap<K, Acceptor<R>>,
    /// The promise for all registers that are not stored here. It is at least as high as the promises of all removed
    /// registers. A stored register has its own promise, which is the highest that was ever given for it. It can be
    /// lower than `forgotten`, because `forgotten` rises when other registers are removed.
    forgotten: Option<Ballot>,
}

impl<K: Value, R: Value> Acceptors<K, R> {
    pub(crate) const fn new() -> Self {
        Self { of: BTreeMap::new(), forgotten: None }
    }

    /// The acceptor of a register, if it has promised or voted.
    #[must_use]
    pub fn of(&self, key: &K) -> Option<&Acceptor<R>> {
        self.of.get(key)
    }

    /// The keys of all stored registers, in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.of.keys()
    }

    /// The next register in the order of the keys. If `key` is `None`, the first one.
    pub(crate) fn after(&self, key: Option<&K>) -> Option<&K> {
        let from = key.map_or(Bound::Unbounded, Bound::Excluded);
        self.of.range((from, Bound::Unbounded)).next().map(|(key, _)| key)
    }

    /// The ballot that is promised for all registers that are not stored. `None` if no register was ever removed.
    #[must_use]
    pub const fn forgotten(&self) -> Option<Ballot> {
        self.forgotten
    }

    /// The highest promised ballot for a register.
    #[must_use]
    pub fn promised(&self, key: &K) -> Option<Ballot> {
        self.of.get(key).map_or(self.forgotten, Acceptor::promised)
    }

    /// Passes a `Prepare` or an `Accept` to the acceptor of a register, and translates its answer into messages with a
    /// key. With its vote, the acceptor also promises the ballot `next`.
    pub(crate) fn receive<T, O>(
        &mut self,
        from: NodeId,
        message: Message<K, R>,
        out: &mut Effects<Message<K, R>, Record<K, R>, T, O>,
    ) {
        let (key, question, next) = match message {
            Message::Prepare { key, ballot } => (key, single::Message::Prepare { ballot }, None),
            Message::Accept { key, ballot, register: value, next } => {
                (key, single::Message::Accept { ballot, value }, next)
            }
            Message::AcceptEmpty { key, ballot, register: value, .. } => {
                (key, single::Message::Accept { ballot, value }, None)
            }
            _ => return, // messages for the proposer
        };
        let here = self.of.remove(&key);
        let was_here = here.is_some();
        let mut acceptor = here.unwrap_or_else(|| promising(self.forgotten));
        let mut answer = single::Effects::new();
        acceptor.step(Event::Receive { from, message: question }, &mut answer);
        if let (false, Some(ballot)) = (answer.sends_after_sync.is_empty(), next) {
            // This `Accept` also contains the next `Prepare` (§2.2.1). The proposer knows the vote that was just cast,
            // so an answer with it is not needed. It is only important that the promise is on disk together with the
            // vote.
            let mut promise = single::Effects::new();
            acceptor.step(Event::Receive { from, message: single::Message::Prepare { ballot } }, &mut promise);
            answer.records.append(&mut promise.records);
        }
        out.records.extend(answer.records.into_iter().map(|record| Record::Of(key.clone(), record)));
        let to = NodeSet::only(from);
        for refusal in answer.sends {
            self.translate(&key, refusal.message).into_iter().for_each(|message| out.send(to, message));
        }
        for vote in answer.sends_after_sync {
            self.translate(&key, vote.message).into_iter().for_each(|message| out.send_after_sync(to, message));
        }
        // A register with records on disk must stay in memory, even if its promise is equal to `forgotten`. Otherwise
        // `forgotten` could rise, and the node would promise the higher ballot for this register without a new record.
        // After a restart, the old record would restore the lower promise.
        if was_here || acceptor != promising(self.forgotten) {
            self.of.insert(key, acceptor);
        }
    }

    /// Translates an answer of Basic Paxos. A vote does not contain the value, because the proposer knows it.
    fn translate(&self, key: &K, answer: single::Message<R>) -> Option<Message<K, R>> {
        let key = key.clone();
        match answer {
            single::Message::Promise { ballot, accepted } => {
                // If this register was ever removed, it was removed in a ballot that is not higher than the promised
                // one. `forgotten` can be higher, because other registers may have been removed later. So the acceptor
                // reports the lower one of the two.
                let forgotten = self.forgotten.filter(|_| accepted.is_none()).min(Some(ballot));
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
        let voted = self.of.get(&key).and_then(Acceptor::accepted).map(|vote| vote.ballot);
        if voted != Some(ballot) {
            return; // there is a newer vote, or the register is already removed
        }
        for record in [self.promised(&key).map(Record::Forgotten), Some(Record::Removed(key))].into_iter().flatten() {
            self.replay(record.clone());
            out.persist(record);
        }
    }
    // ANCHOR_END: forget

    pub(crate) fn replay(&mut self, record: Record<K, R>) {
        match record {
            Record::Of(key, record) => self.of.entry(key).or_default().replay(record),
            Record::Forgotten(ballot) => self.forgotten = self.forgotten.max(Some(ballot)),
            Record::Removed(key) => _ = self.of.remove(&key),
            Record::Members(_) => {} // this record belongs to the proposer
        }
    }

    /// The promises and votes of all stored registers, and the promise for all others.
    pub(crate) fn checkpoint(&self) -> Vec<Record<K, R>> {
        let records = |(key, acceptor): (&K, &Acceptor<R>)| {
            let key = key.clone();
            acceptor.checkpoint().into_iter().map(move |record| Record::Of(key.clone(), record))
        };
        self.of.iter().flat_map(records).chain(self.forgotten.map(Record::Forgotten)).collect()
    }
}

/// The acceptor of a register that is not stored here.
fn promising<R: Value>(forgotten: Option<Ballot>) -> Acceptor<R> {
    let mut acceptor = Acceptor::new();
    forgotten.into_iter().for_each(|ballot| acceptor.replay(single::Record::Promised(ballot)));
    acceptor
}
