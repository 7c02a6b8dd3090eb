//! The proposer of a node. It has a round for each register with unfinished jobs, and keeps the result of the last
//! change of each register for the next one.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem;

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

use crate::{
    Change, Lineage,
    acceptors::AcceptorsOf,
    message::{Effects, Message, Output, RegisterOf, Timer},
    round::{Here, Job, Offer, Round, is_elected},
};

/// The work of a node on its registers. Each register is independent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Proposer<K, C: Change, H> {
    id: NodeId,
    pub(crate) quorums: Quorums,
    rounds: BTreeMap<K, Round<C, H>>,
    cached: BTreeMap<K, Cached<RegisterOf<C, H>>>,
    /// The register that is being written again after a change of the acceptors. The registers are written one after
    /// the other, so that clients do not wait for all of them.
    rewriting: Option<K>,
}

/// The register after the last change of this node, and the acceptors that have promised the next ballot with their
/// votes. So phase 1 of the next change is already done.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Cached<R> {
    /// The ballot of the last change.
    ballot: Ballot,
    voted_by: NodeSet,
    offer: Offer<R>,
}

impl<K: Value, C: Change, H: Lineage<C>> Proposer<K, C, H> {
    pub(crate) const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self { id, quorums, rounds: BTreeMap::new(), cached: BTreeMap::new(), rewriting: None }
    }

    /// The acceptors whose promises count for the current ballot of a register.
    pub(crate) fn elected_by(&self, key: &K) -> NodeSet {
        self.rounds.get(key).map_or(NodeSet::EMPTY, Round::elected_by)
    }

    /// Adds a job for a register. It starts when all earlier jobs for this register are finished.
    pub(crate) fn ask(&mut self, key: K, job: Job<C>, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        if !self.quorums.members().contains(self.id) {
            return give_up(key, job, out);
        }
        let alone = self.rounds.is_empty();
        if alone {
            out.set_timer(Timer::Retry);
        }
        let round = self.rounds.entry(key.clone()).or_insert_with(Round::new);
        round.slow |= alone;
        round.jobs.push_back(job);
        if round.jobs.len() == 1 {
            self.begin(&key, acceptors, out);
        }
    }

    /// Starts the first job of a register. It starts with phase 2 if the acceptors have promised the next ballot with
    /// their last votes, and if the acceptor of this node has promised no higher ballot since then.
    fn begin(&mut self, key: &K, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        let Some(round) = self.rounds.get_mut(key) else { return };
        let here = Here { id: self.id, quorums: &self.quorums, key, promised: acceptors.promised(key) };
        let over = match self.cached.remove(key) {
            Some(Cached { voted_by, offer: Offer { register, next }, .. })
                if next == here.promised && is_elected(&here, voted_by) =>
            {
                round.ballot = next;
                round.propose(&here, voted_by, register, out)
            }
            _ => {
                round.open(&here, out);
                false
            }
        };
        if over {
            self.finish(key, acceptors, out);
        }
    }

    /// The first job of a register is finished. If the acceptors were also asked for a promise of the next ballot, the
    /// result is kept for the next job. The next job starts at once if there is one.
    fn finish(&mut self, key: &K, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        let Some(round) = self.rounds.get_mut(key) else { return };
        let ballot = round.ballot;
        let (job, left) = round.finish();
        if let (Some(ballot), Some((voted_by, offer @ Offer { next: Some(_), .. }))) = (ballot, left) {
            self.cached.insert(key.clone(), Cached { ballot, voted_by, offer });
            self.outbid(key, acceptors);
        }
        if job == Some(Job::Rewrite) {
            self.rewrite(acceptors, out);
        }
        if self.rounds.get(key).is_some_and(|round| !round.jobs.is_empty()) {
            return self.begin(key, acceptors, out);
        }
        self.rounds.remove(key);
        if self.rounds.is_empty() {
            out.cancel_timer(Timer::Retry);
        }
    }

    /// Handles an answer of an acceptor. It counts only for the ballot that it names, so old answers are ignored.
    pub(crate) fn receive(
        &mut self,
        from: NodeId,
        message: Message<K, RegisterOf<C, H>>,
        acceptors: &AcceptorsOf<K, C, H>,
        out: &mut Effects<K, C, H>,
    ) {
        let (Message::Promise { key, ballot, .. }
        | Message::Accepted { key, ballot }
        | Message::Refused { key, ballot, .. }) = &message
        else {
            return;
        };
        let (key, ballot) = (key.clone(), *ballot);
        if !self.quorums.members().contains(from) {
            return; // the sender is not an acceptor
        }
        let Some(round) = self.rounds.get_mut(&key).filter(|round| round.ballot == Some(ballot)) else {
            // A vote that arrives after the value was chosen still contains a promise of the next ballot.
            if let (Message::Accepted { .. }, Some(cached)) = (message, self.cached.get_mut(&key))
                && cached.ballot == ballot
            {
                cached.voted_by.insert(from);
            }
            return;
        };
        let here = Here { id: self.id, quorums: &self.quorums, key: &key, promised: acceptors.promised(&key) };
        let over = match message {
            Message::Promise { accepted, forgotten, .. } => round.promise(&here, from, (accepted, forgotten), out),
            Message::Accepted { .. } => round.accepted(&here, from, out),
            Message::Refused { promised, .. } => round.refused(&here, from, promised, out),
            Message::Prepare { .. }
            | Message::Accept { .. }
            | Message::AcceptEmpty { .. }
            | Message::Forget { .. }
            | Message::Settled { .. } => false,
        };
        if over {
            self.finish(&key, acceptors, out);
        }
    }

    /// The timer has fired. Jobs that have taken too long start again.
    pub(crate) fn retry(&mut self, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        let rounds = self.rounds.iter_mut();
        let due = rounds.filter_map(|(key, round)| round.is_due().then(|| key.clone())).collect();
        self.restart(due, acceptors, out);
    }

    fn restart(&mut self, keys: Vec<K>, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        if !self.rounds.is_empty() {
            out.set_timer(Timer::Retry);
        }
        for key in keys {
            let Some(round) = self.rounds.get_mut(&key) else { continue };
            let here = Here { id: self.id, quorums: &self.quorums, key: &key, promised: acceptors.promised(&key) };
            if round.retry(&here, out) {
                self.finish(&key, acceptors, out);
            }
        }
    }

    /// Removes the result that was kept for the next change, if the acceptor of this node has promised a higher ballot.
    /// The result is then useless, and its copy of the register may be large.
    pub(crate) fn outbid(&mut self, key: &K, acceptors: &AcceptorsOf<K, C, H>) {
        if self.cached.get(key).is_some_and(|cached| cached.offer.next < acceptors.promised(key)) {
            self.cached.remove(key);
        }
    }

    /// The register was removed, so the next change must not continue from the kept result.
    pub(crate) fn forget(&mut self, key: &K) {
        self.cached.remove(key);
    }

    /// Gives up all removals, because a change of the acceptors begins, and nothing may be removed during it. The
    /// application gets the answer that these registers are kept. A removal that stayed in the queue would start as
    /// soon as this node has finished the change, while other nodes may not have started it.
    pub(crate) fn keep(&mut self, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        for key in self.rounds.keys().cloned().collect::<Vec<_>>() {
            let Some(Round { jobs, .. }) = self.rounds.get_mut(&key) else { continue };
            let collects = jobs.iter().filter(|job| job.is_removal()).count();
            (0..collects).for_each(|_| out.emit(Output::Kept(key.clone())));
            let is_under_way = jobs.front().is_some_and(Job::is_removal);
            let mut is_first = true;
            jobs.retain(|job| mem::take(&mut is_first) || !job.is_removal());
            if is_under_way {
                self.finish(&key, acceptors, out);
            }
        }
    }

    /// Whether `members` can become the acceptors, if `recorded` is the last recorded set. The majorities of two sets
    /// always share a node if the sets differ by only one node. This is not always true for other quorums, or for two
    /// such steps in a row.
    pub(crate) fn may_become(&self, members: NodeSet, recorded: Option<NodeSet>) -> bool {
        let now = self.quorums.members();
        let is_step = |from: NodeSet| from.union(members).difference(from.intersection(members)).len() <= 1;
        let is_majority = Quorums::majority(now) == Ok(self.quorums);
        is_majority && !self.is_rewriting() && !members.is_empty() && is_step(now) && recorded.is_none_or(is_step)
    }

    /// Whether this node is still writing its registers again after a change of the acceptors.
    pub(crate) const fn is_rewriting(&self) -> bool {
        self.rewriting.is_some()
    }

    /// The acceptors have changed, and this is on disk. The proposer asks the new acceptors for promises, and writes
    /// each of its registers again without a change. Then a quorum of the new acceptors has all registers, and every
    /// proposal that depends on the old acceptors is too late (§2.3). A node that is no longer an acceptor gives up all
    /// its jobs instead.
    pub(crate) fn settle(&mut self, quorums: Quorums, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        self.quorums = quorums;
        self.cached.clear();
        if quorums.members().contains(self.id) {
            self.restart(self.rounds.keys().cloned().collect(), acceptors, out);
            return self.rewrite(acceptors, out);
        }
        for (key, round) in mem::take(&mut self.rounds) {
            round.jobs.into_iter().for_each(|job| give_up(key.clone(), job, out));
        }
        out.cancel_timer(Timer::Retry);
        out.emit(Output::Members(quorums.members()));
    }

    /// Writes the next register again, or finishes.
    fn rewrite(&mut self, acceptors: &AcceptorsOf<K, C, H>, out: &mut Effects<K, C, H>) {
        self.rewriting = acceptors.after(self.rewriting.as_ref()).cloned();
        match self.rewriting.clone() {
            Some(key) => self.ask(key, Job::Rewrite, acceptors, out),
            None => out.emit(Output::Members(self.quorums.members())),
        }
    }
}

/// Reports that a job is not done. A node that is not an acceptor cannot propose, because it needs its own promise.
fn give_up<K, C: Change, H: Lineage<C>>(key: K, job: Job<C>, out: &mut Effects<K, C, H>) {
    match job {
        Job::Change(change) => out.emit(Output::Unknown { key, change }),
        Job::Collect(_) => out.emit(Output::Kept(key)),
        Job::Rewrite => {}
    }
}
