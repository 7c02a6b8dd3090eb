//! One register at its proposer: the jobs for this register, and the progress of the first one.

use alloc::{collections::VecDeque, vec::Vec};
use core::mem;

use paxos_messages::{Ballot, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

use crate::{
    Change, Lineage,
    message::{Effects, Message, Output, RegisterOf},
};

/// A job for a register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Job<C> {
    /// Make this change for a client.
    Change(C),
    /// Write the register again without a change, to a quorum of the current acceptors.
    Rewrite,
    /// Remove the register if it has no value. For this, all acceptors vote for the empty register, and then remove it.
    /// The job contains the current acceptors if they have ever changed. Nodes with other acceptors must then not vote.
    Collect(Option<NodeSet>),
}

impl<C> Job<C> {
    pub(crate) const fn is_removal(&self) -> bool {
        matches!(self, Self::Collect(_))
    }
}

/// The facts about its node that a round needs.
pub(crate) struct Here<'a, K> {
    pub(crate) id: NodeId,
    pub(crate) quorums: &'a Quorums,
    pub(crate) key: &'a K,
    /// The ballot that the acceptor of this node has promised for the register.
    pub(crate) promised: Option<Ballot>,
}

/// The jobs for a register, and the current ballot for the first one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Round<C: Change, H> {
    pub(crate) jobs: VecDeque<Job<C>>,
    /// The ballots in which the change of the first job was proposed, each with the value before the change. Ballots in
    /// which the change had no effect on the value are left out.
    tried: Vec<(Ballot, Option<C::State>)>,
    pub(crate) ballot: Option<Ballot>,
    stage: Stage<C, H>,
    refused_by: NodeSet,
    outbid: Option<Ballot>,
    /// Whether a refusal has started a new ballot since the timer last started one.
    hurried: bool,
    /// The number of times that the timer has started a new ballot, up to [`MOST_RETRIES`].
    retries: u8,
    /// The number of times that the timer must fire without effect before it starts the next ballot.
    rest: u8,
    /// Whether the round was already in progress when the timer was set.
    pub(crate) slow: bool,
}

/// The phase of the current ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage<C: Change, H> {
    /// Phase 1: the acceptors that have promised, their highest vote, and the highest ballot in which they have removed
    /// registers.
    Electing { promised_by: NodeSet, highest: Option<Vote<RegisterOf<C, H>>>, forgotten: Option<Ballot> },
    /// Phase 2: the acceptors that have elected this proposer, those that have voted, the value before the change, and
    /// the proposal.
    Proposing { elected_by: NodeSet, voted_by: NodeSet, before: Option<C::State>, offer: Offer<RegisterOf<C, H>> },
}

/// The content that the acceptors are asked to vote for, and the ballot that they are asked to promise with their vote.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Offer<R> {
    pub(crate) register: R,
    pub(crate) next: Option<Ballot>,
}

/// The result of a ballot: the acceptors that have voted in it, and the proposal.
pub(crate) type Left<C, H> = (NodeSet, Offer<RegisterOf<C, H>>);

impl<C: Change, H: Lineage<C>> Round<C, H> {
    pub(crate) fn new() -> Self {
        let stage = Stage::Electing { promised_by: NodeSet::EMPTY, highest: None, forgotten: None };
        Self {
            jobs: VecDeque::new(),
            tried: Vec::new(),
            ballot: None,
            stage,
            refused_by: NodeSet::EMPTY,
            outbid: None,
            hurried: false,
            retries: 0,
            rest: 0,
            slow: false,
        }
    }

    /// The acceptors whose promises count for the current ballot.
    pub(crate) const fn elected_by(&self) -> NodeSet {
        match self.stage {
            Stage::Electing { promised_by, .. } => promised_by,
            Stage::Proposing { elected_by, .. } => elected_by,
        }
    }

    /// Phase 1a, in a ballot that is higher than all known ones.
    ///
    /// The message leaves at once, although there is no record of the ballot yet. The proposer uses the ballot only
    /// when it proposes a value. For this it needs the promise of its own node, and that promise is sent only when it
    /// is on disk.
    pub(crate) fn open<K: Value>(&mut self, here: &Here<'_, K>, out: &mut Effects<K, C, H>) {
        let Some(ballot) = Ballot::above(here.promised.max(self.outbid), here.id) else {
            return; // there is no higher round
        };
        self.ballot = Some(ballot);
        self.refused_by = NodeSet::EMPTY;
        self.stage = Stage::Electing { promised_by: NodeSet::EMPTY, highest: None, forgotten: None };
        out.send(here.quorums.members(), Message::Prepare { key: here.key.clone(), ballot });
    }

    /// Collects the answers to phase 1. Returns whether the job is finished.
    pub(crate) fn promise<K: Value>(
        &mut self,
        here: &Here<'_, K>,
        from: NodeId,
        (reported, floor): (Option<Vote<RegisterOf<C, H>>>, Option<Ballot>),
        out: &mut Effects<K, C, H>,
    ) -> bool {
        let Stage::Electing { promised_by, highest, forgotten } = &mut self.stage else { return false };
        promised_by.insert(from);
        *forgotten = floor.max(*forgotten);
        if reported.as_ref().map(|vote| vote.ballot) > highest.as_ref().map(|vote| vote.ballot) {
            *highest = reported;
        }
        if !is_elected(here, *promised_by) {
            return false;
        }
        // "If they all contain the empty value, then the proposer defines the current state as ∅; otherwise, it picks
        // the value of the tuple with the highest ballot number" (§2.2).
        let (elected_by, forgotten) = (*promised_by, *forgotten);
        let found = highest.take().map_or_else(|| RegisterOf::<C, H>::empty(forgotten), |vote| vote.value);
        self.propose(here, elected_by, found, out)
    }

    /// Phase 2a: proposes the value that was found, with the change applied. Returns whether the job is finished,
    /// because nothing has to be proposed.
    pub(crate) fn propose<K: Value>(
        &mut self,
        here: &Here<'_, K>,
        elected_by: NodeSet,
        found: RegisterOf<C, H>,
        out: &mut Effects<K, C, H>,
    ) -> bool {
        let (Some(job), Some(ballot)) = (self.jobs.front(), self.ballot) else { return false };
        let key = here.key.clone();
        // An earlier attempt without an answer may have succeeded. Then the value that was found includes the change.
        let last = found.changed.get(&here.id);
        let succeeded = self.tried.iter().find(|(ballot, _)| Some(ballot) == last);
        let (before, register) = match (job, succeeded) {
            (Job::Collect(_), _) if found.value.is_some() => {
                out.emit(Output::Kept(key));
                return true;
            }
            (Job::Collect(_) | Job::Rewrite, _) => (None, found),
            (Job::Change(_), Some((_, before))) => (before.clone(), found),
            // An earlier attempt may have succeeded, and the register may have been deleted and removed after that.
            // Then a new attempt would make the change a second time.
            (Job::Change(change), None) if self.tried.first().is_some_and(|(first, _)| Some(*first) < found.since) => {
                out.emit(Output::Unknown { key, change: change.clone() });
                return true;
            }
            (Job::Change(change), None) => {
                let before = found.value.clone();
                let register = found.after(change, here.id, ballot);
                if register.value != before {
                    self.tried.push((ballot, before.clone()));
                }
                (before, register)
            }
        };
        // No change may continue from a register that will be removed.
        let next = Ballot::above(Some(ballot), here.id).filter(|_| !job.is_removal());
        let offer = Offer { register: register.clone(), next };
        self.stage = Stage::Proposing { elected_by, voted_by: NodeSet::EMPTY, before, offer };
        let message = match *job {
            Job::Collect(Some(members)) => Message::AcceptEmpty { key, ballot, register, members },
            _ => Message::Accept { key, ballot, register, next },
        };
        out.send(here.quorums.members(), message);
        false
    }

    /// Counts a vote. Returns whether the job is finished, because the proposal is chosen.
    pub(crate) fn accepted<K: Value>(&mut self, here: &Here<'_, K>, from: NodeId, out: &mut Effects<K, C, H>) -> bool {
        let Stage::Proposing { voted_by, before, offer, .. } = &mut self.stage else { return false };
        voted_by.insert(from);
        let (key, members) = (here.key.clone(), here.quorums.members());
        match self.jobs.front() {
            // §3.1, step 2a: "with max quorum size". All acceptors must vote, so that none of them keeps a vote for
            // another value.
            Some(Job::Collect(_)) if members.is_subset(*voted_by) => {
                out.emit(Output::Collected(key.clone()));
                let ballot = self.ballot.expect("a proposal has a ballot");
                out.send(members, Message::Forget { key, ballot });
                true
            }
            Some(Job::Change(change)) if here.quorums.is_phase2(*voted_by) => {
                let (change, before, register) = (change.clone(), before.take(), offer.register.clone());
                out.emit(Output::Changed { key, change, before, register });
                true
            }
            Some(Job::Rewrite) => here.quorums.is_phase2(*voted_by),
            Some(Job::Collect(_) | Job::Change(_)) | None => false,
        }
    }

    /// An acceptor has promised a higher ballot. This ballot continues while a quorum of the others can still answer.
    /// If this is no longer possible, a new ballot starts at once, but only one until the timer fires. Otherwise two
    /// proposers could refuse each other again and again. Returns false, because a refusal never finishes the job.
    pub(crate) fn refused<K: Value>(
        &mut self,
        here: &Here<'_, K>,
        from: NodeId,
        promised: Ballot,
        out: &mut Effects<K, C, H>,
    ) -> bool {
        if let Stage::Proposing { offer, .. } = &self.stage
            && offer.next == Some(promised)
        {
            return false; // the acceptor has already voted, and this answers a repeated message
        }
        self.outbid = self.outbid.max(Some(promised));
        self.refused_by.insert(from);
        let others = here.quorums.members().iter().filter(|node| !self.refused_by.contains(*node)).collect();
        let may_succeed = match self.stage {
            Stage::Electing { .. } => is_elected(here, others),
            Stage::Proposing { .. } => here.quorums.is_phase2(others),
        };
        if may_succeed || self.hurried {
            return false;
        }
        self.hurried = true;
        self.open(here, out);
        false
    }

    /// The timer has fired. Returns whether a new ballot must start. A round that began after the timer was set may
    /// still succeed. After each timeout, the next ballot also gets more time: see `retry`.
    pub(crate) fn is_due(&mut self) -> bool {
        let due = self.slow && self.rest == 0;
        self.rest -= u8::from(self.slow && !due);
        self.slow = true;
        due
    }

    /// The job has taken too long, so a new ballot starts. A removal is given up instead, because it needs the votes of
    /// all acceptors, and the jobs after it would have to wait. Returns whether the job is finished.
    ///
    /// Each ballot gets twice as much time as the last one, up to a limit. There are two reasons:
    ///
    /// - A proposer that is refused again and again must wait longer. With two proposers, random timers are enough. But
    ///   with five proposers on slow links, one of them would always interrupt another one too early.
    /// - Messages and disks can be slower than the timer. Answers to an old ballot do not count, so one ballot must
    ///   last until its answers arrive.
    pub(crate) fn retry<K: Value>(&mut self, here: &Here<'_, K>, out: &mut Effects<K, C, H>) -> bool {
        if self.jobs.front().is_some_and(Job::is_removal) {
            out.emit(Output::Kept(here.key.clone()));
            return true;
        }
        self.retries = MOST_RETRIES.min(self.retries + 1);
        self.rest = (1 << self.retries) - 1;
        self.hurried = false;
        self.open(here, out);
        false
    }

    /// Removes the first job, which is finished. Returns it with the result of its last ballot.
    pub(crate) fn finish(&mut self) -> (Option<Job<C>>, Option<Left<C, H>>) {
        let jobs = mem::take(&mut self.jobs);
        let finished = mem::replace(self, Self { jobs, ..Self::new() });
        let left = match finished.stage {
            Stage::Electing { .. } => None,
            Stage::Proposing { voted_by, offer, .. } => Some((voted_by, offer)),
        };
        (self.jobs.pop_front(), left)
    }
}

/// Whether these promises are enough: a quorum that includes this node. Its own promise is on disk, so this proposer
/// does not use the ballot again after a restart.
pub(crate) fn is_elected<K>(here: &Here<'_, K>, promised_by: NodeSet) -> bool {
    promised_by.contains(here.id) && here.quorums.is_phase1(promised_by)
}

/// The time for a ballot is doubled at most this many times, to 16 times the length of the timer. So a node that was
/// cut off does not pause for long after it is connected again.
const MOST_RETRIES: u8 = 4;
