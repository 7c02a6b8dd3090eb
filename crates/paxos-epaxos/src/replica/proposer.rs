//! The owner of a command: the fast path and the slow path. A recovery ends with the slow path too.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use paxos_messages::{Ballot, CommandId, multi::Patience, single};
use paxos_process::{NodeId, NodeSet};

use crate::{Command, Content, Deps, Effects, Message, Record, Replica, Report, instance::slow_ballot};

/// The work of this node to commit a command, in one ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Attempt<C> {
    pub(crate) ballot: Ballot,
    pub(crate) stage: Stage<C>,
    /// The nodes that have answered the request of this stage.
    pub(crate) answered: NodeSet,
    /// When to repeat this request. `None` until the timer has fired once.
    patience: Option<Patience>,
    /// How often it was repeated in a short form.
    pub(crate) short_repeats: u8,
    /// The timeouts at which a recovery has repeated nothing, because the links may be full.
    skipped: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage<C> {
    /// It has sent `PreAccept`, and has the union of the answers.
    PreAccepting(Deps),
    /// It has voted, and waits for the other votes.
    Accepting,
    /// It has sent `Recover`, and has these reports.
    Recovering(BTreeMap<NodeId, Report<C>>),
    /// It has sent `Validate`.
    Validating(Validation),
}

/// A recovery that has found no vote, but enough nodes for a fast path.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Validation {
    /// The majority that has reported. All of these nodes must answer.
    pub(crate) reporters: NodeSet,
    /// How many of them have added nothing to the first dependencies.
    pub(crate) matching: u8,
    pub(crate) is_refuted: bool,
    pub(crate) doubts: BTreeSet<CommandId>,
}

/// The commands of this node's application that are not executed yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Own<C: Command> {
    /// Those without an ID, by their keys.
    queues: BTreeMap<Option<C::Key>, VecDeque<C>>,
    /// The keys whose next command may begin now.
    free: Vec<Option<C::Key>>,
    pub(crate) asked: BTreeMap<CommandId, C>,
    /// The maximum number of those with an ID on one key.
    pub(crate) pipeline: usize,
}

impl<C: Command> Own<C> {
    pub(crate) const fn new() -> Self {
        Self { queues: BTreeMap::new(), free: Vec::new(), asked: BTreeMap::new(), pipeline: 1 }
    }

    pub(crate) fn add(&mut self, command: C) {
        self.queue(&command).push_back(command);
    }

    /// A command has become a no-op, so it begins again, before the later ones on its key.
    pub(crate) fn repeat(&mut self, command: C) {
        self.queue(&command).push_front(command);
    }

    fn queue(&mut self, command: &C) -> &mut VecDeque<C> {
        let key = command.access().key().cloned();
        self.free.push(key.clone());
        self.queues.entry(key).or_default()
    }

    /// A command of this node on this key is no longer open.
    pub(crate) fn release(&mut self, key: Option<C::Key>) {
        self.free.extend(self.queues.contains_key(&key).then_some(key));
    }
}

impl<C: Command> Replica<C> {
    /// Begins the next command on each key on which this node has room for another open one.
    pub(crate) fn propose(&mut self, out: &mut Effects<C>) {
        for key in core::mem::take(&mut self.own.free) {
            if self.instances.count_open(&key, self.id) < self.own.pipeline
                && let Some(mut queue) = self.own.queues.remove(&key)
                && let Some(command) = queue.pop_front()
            {
                self.own.queues.extend((!queue.is_empty()).then_some((key, queue)));
                self.begin(command, out);
            }
        }
    }

    // ANCHOR: paths
    /// Assigns a command its ID and its initial dependencies (lines 8–10).
    pub(crate) fn begin(&mut self, command: C, out: &mut Effects<C>) {
        let id = self.instances.known.next(self.id);
        let deps = self.keys.conflicts(&command.access(), |numbers| &numbers.seen);
        self.own.asked.insert(id, command.clone());
        self.write(
            Record::Seen { id, command: command.clone(), first: deps.clone(), answered: Some(deps.clone()) },
            out,
        );
        // Recovery relies on the owner remembering its own command, even after a restart (mutant E6).
        out.send_after_sync(self.others(), Message::PreAccept { id, command, deps: deps.clone() });
        self.enter(id, Ballot::FAST, Stage::PreAccepting(deps.clone()));
        self.pre_accepted(self.id, id, &deps, out);
    }

    /// The first replies determine which path the command takes (lines 19–25).
    pub(crate) fn pre_accepted(&mut self, from: NodeId, id: CommandId, deps: &Deps, out: &mut Effects<C>) {
        let Some(Attempt { stage: Stage::PreAccepting(union), answered, patience, .. }) = self.attempts.get_mut(&id)
        else {
            return;
        };
        let Some((command, first)) = &self.instances.open[&id].first else { return };
        answered.insert(from);
        union.merge(deps);
        // With seven or more nodes, a fast quorum is larger than a majority, so the owner avoids waiting in vain.
        let is_late = patience.is_some_and(|patience| patience != Patience::default());
        let may_be_fast = union == first && !is_late && self.quorums.is_fast(self.suspicion.running(self.id));
        let ballot = if union == first && self.quorums.is_fast(*answered) {
            Ballot::FAST
        } else if !may_be_fast && self.quorums.is_majority(*answered) {
            slow_ballot(self.id)
        } else {
            return;
        };
        let content = Content::Command(command.clone(), union.clone());
        self.accept(id, ballot, content, out);
    }

    /// Votes for `content` and asks the other nodes for their votes. In the fast ballot, no other vote is needed.
    pub(crate) fn accept(&mut self, id: CommandId, ballot: Ballot, content: Content<C>, out: &mut Effects<C>) {
        if ballot != Ballot::FAST {
            self.broadcast(ballot, Message::Accept { id, ballot, content: content.clone() }, out);
        }
        self.enter(id, ballot, Stage::Accepting);
        self.vote(self.id, id, ballot, content, out);
    }

    /// Counts a vote (lines 34–36). This node's own vote arrives once it is on disk. In the fast ballot, that vote is
    /// the last one, so the owner can't forget that it has committed (mutant E5).
    pub(crate) fn voted(&mut self, from: NodeId, id: CommandId, ballot: Ballot, out: &mut Effects<C>) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        if attempt.ballot != ballot || attempt.stage != Stage::Accepting {
            return;
        }
        attempt.answered.insert(from);
        let is_chosen =
            if ballot == Ballot::FAST { from == self.id } else { self.quorums.is_majority(attempt.answered) };
        if let Some(vote) = self.instances.open[&id].acceptor.accepted().filter(|_| is_chosen) {
            let content = vote.value.clone();
            self.broadcast(ballot, Message::Commit { id, content: content.clone() }, out);
            self.commit(id, content, out);
        }
    }
    // ANCHOR_END: paths

    pub(crate) fn enter(&mut self, id: CommandId, ballot: Ballot, stage: Stage<C>) {
        self.attempts.insert(
            id,
            Attempt { ballot, stage, answered: NodeSet::EMPTY, patience: None, short_repeats: 0, skipped: 0 },
        );
    }

    /// Ends the attempt of this node if its ballot is below `promised`.
    pub(crate) fn give_way(&mut self, id: CommandId, promised: Ballot) {
        if self.attempts.get(&id).is_some_and(|attempt| attempt.ballot < promised) {
            self.attempts.remove(&id);
        }
    }

    /// Another node recovers the command. This node promises that ballot too, so that its next ballot is higher.
    pub(crate) fn refused(&mut self, id: CommandId, promised: Ballot, out: &mut Effects<C>) {
        if self.attempts.contains_key(&id) && self.instances.promised(id) < Some(promised) {
            self.write(Record::Of(id, single::Record::Promised(promised)), out);
            self.give_way(id, promised);
        }
    }

    /// Repeats the requests without an answer, with growing pauses.
    pub(crate) fn retry(&mut self, out: &mut Effects<C>) {
        let grace = self.grace();
        let is_due = |(id, attempt): (&CommandId, &mut Attempt<C>)| {
            let is_early = 0 < attempt.ballot.round && attempt.skipped < grace;
            attempt.skipped += u8::from(is_early);
            let is_new = attempt.patience.is_none();
            let patience = attempt.patience.get_or_insert_default();
            (!is_new && patience.is_over(false) && !is_early).then_some(*id)
        };
        for id in self.attempts.iter_mut().filter_map(is_due).collect::<Vec<_>>() {
            let (Attempt { ballot, stage, answered, .. }, instance) = (&self.attempts[&id], &self.instances.open[&id]);
            let (ballot, silent) = (*ballot, self.quorums.members().difference(*answered));
            match (stage, instance.first.clone(), instance.acceptor.accepted()) {
                (Stage::PreAccepting(_), Some((command, deps)), _) => {
                    let request = Message::PreAccept { id, command, deps: deps.clone() };
                    let to = self.repeat_short(silent, &request, out);
                    out.send_after_sync(to, request);
                    self.pre_accepted(self.id, id, &deps, out);
                }
                (Stage::Accepting, _, Some(vote)) => {
                    let to = if ballot == Ballot::FAST { NodeSet::only(self.id) } else { silent };
                    let request = Message::Accept { id, ballot, content: vote.value.clone() };
                    let to = self.repeat_short(to, &request, out);
                    out.send(to, request);
                }
                (Stage::Recovering(_), ..) => out.send_after_sync(silent, Message::Recover { id, ballot }),
                (Stage::Validating(validation), Some(first), _) => self.repeat_validation(id, validation, first, out),
                _ => unreachable!("a node stores the content of its request before it sends it"),
            }
        }
    }
}
