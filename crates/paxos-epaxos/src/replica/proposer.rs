//! The rules for a command's *owner*, the node that proposes it: committing the command on the fast or the slow path.
//! Recovery reuses the slow path as its last step.
//!
//! Line numbers refer to the pseudocode in the EPaxos\* paper, which the crate's documentation cites. A *mutant* is a
//! deliberately broken variant in `paxos-mutants` that shows why a rule is needed.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use paxos_messages::{Ballot, CommandId, multi::RetryBackoff, single};
use paxos_process::{NodeId, NodeSet};

use crate::{Command, Content, Deps, Effects, Message, Record, Replica, Report, instance::slow_ballot};

/// This node's attempt to commit a command in one ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Attempt<C> {
    pub(crate) ballot: Ballot,
    pub(crate) stage: Stage<C>,
    /// The nodes that have replied to the current stage's request.
    pub(crate) replied: NodeSet,
    /// Decides when to retransmit the request. It is `None` until the retry timer has fired once.
    backoff: Option<RetryBackoff>,
    /// How many times the request has been retransmitted in its short form, which omits the command itself.
    pub(crate) short_retransmissions: u8,
    /// How many retry timeouts a recovery has let pass without retransmitting, because the links may be saturated.
    skipped_timeouts: u8,
}

/// The step that an [`Attempt`] has reached.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage<C> {
    /// The owner has sent `PreAccept`. Holds the union of the dependencies in the replies so far.
    PreAccepting(Deps),
    /// The node has voted and is waiting for the remaining votes.
    Accepting,
    /// The node has sent `Recover`. Holds the reports received so far.
    Recovering(BTreeMap<NodeId, Report<C>>),
    /// The node has sent `Validate`.
    Validating(Validation),
}

/// The state of a recovery that found no vote, but enough *witnesses* (nodes that pre-accepted the command without
/// adding dependencies) that the fast path may have succeeded.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Validation {
    /// The majority that replied to `Recover`. Every one of these nodes must also reply to `Validate`.
    pub(crate) reporters: NodeSet,
    /// How many of the reporters are witnesses.
    pub(crate) witnesses: u8,
    /// Whether a reporter knows of a committed command that contradicts the initial dependencies.
    pub(crate) is_refuted: bool,
    /// The uncommitted commands that may turn out to contradict the initial dependencies.
    pub(crate) doubts: BTreeSet<CommandId>,
}

/// The commands that the local application has proposed and this node hasn't executed yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LocalCommands<C: Command> {
    /// The commands that are waiting to be assigned an ID, by key. Those that read all keys are queued under `None`.
    queues: BTreeMap<Option<C::Key>, VecDeque<C>>,
    /// The keys whose next queued command may be able to start.
    ready_keys: Vec<Option<C::Key>>,
    /// The commands that have been assigned an ID.
    pub(crate) in_flight: BTreeMap<CommandId, C>,
    /// The maximum number of commands in flight on one key.
    pub(crate) pipeline_depth: usize,
}

impl<C: Command> LocalCommands<C> {
    pub(crate) const fn new() -> Self {
        Self { queues: BTreeMap::new(), ready_keys: Vec::new(), in_flight: BTreeMap::new(), pipeline_depth: 1 }
    }

    pub(crate) fn enqueue(&mut self, command: C) {
        self.queue_for(&command).push_back(command);
    }

    /// Queues a command that was replaced by a no-op, ahead of the later commands on its key.
    pub(crate) fn requeue(&mut self, command: C) {
        self.queue_for(&command).push_front(command);
    }

    /// Returns the queue for the command's key, and marks the key as ready.
    fn queue_for(&mut self, command: &C) -> &mut VecDeque<C> {
        let key = command.access().key().cloned();
        self.ready_keys.push(key.clone());
        self.queues.entry(key).or_default()
    }

    /// Called when one of this node's commands on `key` is no longer open, which frees a place in the pipeline. Marks
    /// the key as ready if another command is queued on it.
    pub(crate) fn release(&mut self, key: Option<C::Key>) {
        if self.queues.contains_key(&key) {
            self.ready_keys.push(key);
        }
    }
}

impl<C: Command> Replica<C> {
    /// Proposes the next queued command on each ready key whose pipeline isn't full.
    pub(crate) fn propose_queued(&mut self, out: &mut Effects<C>) {
        for key in core::mem::take(&mut self.local_commands.ready_keys) {
            if self.instances.count_open(&key, self.id) < self.local_commands.pipeline_depth
                && let Some(mut queue) = self.local_commands.queues.remove(&key)
                && let Some(command) = queue.pop_front()
            {
                if !queue.is_empty() {
                    self.local_commands.queues.insert(key, queue);
                }
                self.start_command(command, out);
            }
        }
    }

    // ANCHOR: paths
    /// Assigns a command its ID and its initial dependencies (lines 8–10).
    pub(crate) fn start_command(&mut self, command: C, out: &mut Effects<C>) {
        let id = self.instances.highest_known.next_id(self.id);
        let deps = self.keys.conflicts(&command.access(), |counters| &counters.seen);
        self.local_commands.in_flight.insert(id, command.clone());
        let record = Record::Seen { id, command: command.clone(), first: deps.clone(), answered: Some(deps.clone()) };
        self.persist_and_apply(record, out);

        // Recovery relies on the owner remembering its own command, even after a restart (mutant E6).
        out.send_after_sync(self.others(), Message::PreAccept { id, command, deps: deps.clone() });
        self.enter_stage(id, Ballot::FAST, Stage::PreAccepting(deps.clone()));
        self.on_pre_accept_ok(self.id, id, &deps, out);
    }

    /// The first replies determine which path the command takes (lines 19–25).
    pub(crate) fn on_pre_accept_ok(&mut self, from: NodeId, id: CommandId, deps: &Deps, out: &mut Effects<C>) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        let Attempt { stage: Stage::PreAccepting(merged_deps), replied, backoff, .. } = attempt else { return };
        let Some((command, initial_deps)) = &self.instances.open[&id].proposal else { return };
        replied.insert(from);
        merged_deps.merge(deps);

        // With seven or more nodes, a fast quorum is larger than a majority, so the owner avoids waiting in vain.
        let has_timed_out = backoff.is_some_and(|backoff| backoff != RetryBackoff::default());
        let is_unchanged = merged_deps == initial_deps;
        let may_be_fast = is_unchanged && !has_timed_out && self.quorums.is_fast(self.detector.live_nodes(self.id));
        let ballot = if is_unchanged && self.quorums.is_fast(*replied) {
            Ballot::FAST
        } else if !may_be_fast && self.quorums.is_majority(*replied) {
            slow_ballot(self.id)
        } else {
            return;
        };

        let content = Content::Command(command.clone(), merged_deps.clone());
        self.request_votes(id, ballot, content, out);
    }

    /// Votes for `content` and asks the other nodes for their votes. In the fast ballot, no other vote is needed.
    pub(crate) fn request_votes(&mut self, id: CommandId, ballot: Ballot, content: Content<C>, out: &mut Effects<C>) {
        if ballot != Ballot::FAST {
            self.broadcast(ballot, Message::Accept { id, ballot, content: content.clone() }, out);
        }
        self.enter_stage(id, ballot, Stage::Accepting);
        self.on_accept(self.id, id, ballot, content, out);
    }

    /// Counts a vote (lines 34–36). This node's own vote arrives once it is on disk. In the fast ballot, that vote is
    /// the last one, so the owner can't forget that it has committed (mutant E5).
    pub(crate) fn on_accept_ok(&mut self, from: NodeId, id: CommandId, ballot: Ballot, out: &mut Effects<C>) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        if attempt.ballot != ballot || attempt.stage != Stage::Accepting {
            return;
        }

        attempt.replied.insert(from);
        let is_chosen =
            if ballot == Ballot::FAST { from == self.id } else { self.quorums.is_majority(attempt.replied) };
        if is_chosen && let Some(vote) = self.instances.open[&id].acceptor.accepted() {
            let content = vote.value.clone();
            self.broadcast(ballot, Message::Commit { id, content: content.clone() }, out);
            self.commit(id, content, out);
        }
    }
    // ANCHOR_END: paths

    /// Moves this node's attempt for `id` to a new stage, with no replies yet.
    pub(crate) fn enter_stage(&mut self, id: CommandId, ballot: Ballot, stage: Stage<C>) {
        self.attempts.insert(
            id,
            Attempt {
                ballot,
                stage,
                replied: NodeSet::EMPTY,
                backoff: None,
                short_retransmissions: 0,
                skipped_timeouts: 0,
            },
        );
    }

    /// Abandons this node's attempt for `id` if its ballot is lower than `promised`.
    pub(crate) fn abandon_if_outbid(&mut self, id: CommandId, promised: Ballot) {
        if self.attempts.get(&id).is_some_and(|attempt| attempt.ballot < promised) {
            self.attempts.remove(&id);
        }
    }

    /// Handles a rejection, which means that another node is recovering the command. This node promises the higher
    /// ballot too, so that its own next ballot exceeds it.
    pub(crate) fn on_refused(&mut self, id: CommandId, promised: Ballot, out: &mut Effects<C>) {
        if self.attempts.contains_key(&id) && self.instances.promised(id) < Some(promised) {
            self.persist_and_apply(Record::Of(id, single::Record::Promised(promised)), out);
            self.abandon_if_outbid(id, promised);
        }
    }

    /// Retransmits each outstanding request to the nodes that haven't replied, with exponential backoff.
    pub(crate) fn on_retry_timeout(&mut self, out: &mut Effects<C>) {
        let grace_timeouts = self.recovery_grace_timeouts();
        let mut due_ids = Vec::new();
        for (id, attempt) in &mut self.attempts {
            // Only recoveries, whose rounds start at 1, are given extra time.
            let is_in_grace_period = attempt.ballot.round > 0 && attempt.skipped_timeouts < grace_timeouts;
            attempt.skipped_timeouts += u8::from(is_in_grace_period);

            // A request sent since the last timeout hasn't waited for a full interval yet.
            let is_new = attempt.backoff.is_none();
            let backoff = attempt.backoff.get_or_insert_default();
            let has_progressed = false;
            if !is_new && backoff.should_retry(has_progressed) && !is_in_grace_period {
                due_ids.push(*id);
            }
        }

        for id in due_ids {
            let Attempt { ballot, stage, replied, .. } = &self.attempts[&id];
            let instance = &self.instances.open[&id];
            let ballot = *ballot;
            let silent_nodes = self.quorums.members().difference(*replied);

            match (stage, instance.proposal.clone(), instance.acceptor.accepted()) {
                (Stage::PreAccepting(_), Some((command, deps)), _) => {
                    let request = Message::PreAccept { id, command, deps: deps.clone() };
                    let recipients = self.retransmit_short_form(silent_nodes, &request, out);
                    out.send_after_sync(recipients, request);
                    // Re-evaluate the replies. After a timeout, a majority is enough for the slow path.
                    self.on_pre_accept_ok(self.id, id, &deps, out);
                }
                (Stage::Accepting, _, Some(vote)) => {
                    // In the fast ballot, only this node's own vote is outstanding.
                    let voters = if ballot == Ballot::FAST { NodeSet::only(self.id) } else { silent_nodes };
                    let request = Message::Accept { id, ballot, content: vote.value.clone() };
                    let recipients = self.retransmit_short_form(voters, &request, out);
                    out.send(recipients, request);
                }
                (Stage::Recovering(_), ..) => out.send_after_sync(silent_nodes, Message::Recover { id, ballot }),
                (Stage::Validating(validation), Some(proposal), _) => {
                    self.retransmit_validation(id, validation, proposal, out);
                }
                _ => unreachable!("a node stores the content of its request before it sends it"),
            }
        }
    }
}
