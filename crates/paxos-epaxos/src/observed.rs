//! Translates a replica's messages and outputs into [`Fact`]s for the invariant checkers, which treat each command ID
//! as a log slot. It also exposes the replica's [`Memory`]: the promises and votes that must survive a restart.
//!
//! A `PreAccept` reply that adds no dependencies counts as a vote in the fast ballot. The command's *owner*, the node
//! that proposed it, votes last in that ballot, and no value is chosen without its vote. Until then, the owner can
//! still take the slow path and recovery can still choose a no-op.

use alloc::{format, vec, vec::Vec};

use paxos_messages::{Ballot, CommandId, Fact, Memory, Observed, Phase, Slot, Vote};
use paxos_process::NodeSet;

use crate::{Command, Content, Deps, Message, Output, Replica, Request, instance::Instance};

impl<C: Command> Replica<C> {
    /// Returns the fact that becomes true when this node sends `message`. This is [`Observed::said`] for a process that
    /// wraps this replica and has its own value type. `to_value` converts a content to that type.
    pub fn said_as<V>(&self, message: &Message<C>, to_value: fn(Content<C>) -> V) -> Option<Fact<V>> {
        let id = message.id()?;
        let ballot = message.ballot().unwrap_or(Ballot::FAST);
        let slot = id.slot();
        let instance = self.instances.open.get(&id);
        let promise_fact = || Fact::Promised { ballot, from: slot, votes: Vec::new() };
        let proposal_fact = |content| Fact::Proposed { slot, ballot, value: to_value(content), quorum: NodeSet::EMPTY };

        match message {
            // A short form only abbreviates a full message, which the checkers observe instead.
            _ if self.is_short_form(message) => None,
            Message::PreAccept { command, deps, .. } => {
                Some(Fact::All(vec![promise_fact(), proposal_fact(Content::Command(command.clone(), deps.clone()))]))
            }
            Message::Accept { content, .. } => Some(proposal_fact(content.clone())),
            // A reply that isn't a vote counts as a promise.
            Message::PreAcceptOk { .. } | Message::AcceptOk { .. } => {
                let vote = instance.and_then(|instance| self.observed_vote(id, instance, to_value));
                Some(vote.map_or_else(promise_fact, |vote| Fact::Voted { slot, vote }))
            }
            Message::Commit { content, .. } => Some(commit_facts(id, content, to_value)),
            Message::Recover { .. } => Some(Fact::Opened { ballot }),
            Message::RecoverOk { .. } => Some(promise_fact()),
            _ => None,
        }
    }

    /// Returns this node's promises and votes, in `only_slot` if it is set and otherwise in all slots. `to_value`
    /// converts each content. Committed commands are left out, because their promises and votes are no longer needed.
    ///
    /// A process that wraps this replica can use it to implement [`Observed::memory`] and [`Observed::memory_of`].
    pub fn memory_as<V>(&self, only_slot: Option<Slot>, to_value: fn(Content<C>) -> V) -> Memory<V> {
        let mut memory = Memory { promised: None, promises: Vec::new(), from: Slot(0), votes: Vec::new() };
        let instances = match only_slot.map(|slot| (slot, CommandId::of(slot))) {
            // Setting `from` beyond the slot tells the checkers that its value is chosen.
            Some((slot, id)) if self.is_committed(id) => return Memory { from: slot.after(1), ..memory },
            Some((_, id)) => self.instances.open.range(id..=id),
            None => self.instances.open.range(..),
        };

        for (id, instance) in instances.filter(|(_, instance)| instance.committed.is_none()) {
            // Replying to a `PreAccept` counts as a promise for the fast ballot.
            let promised = instance.acceptor.promised().or(instance.replied_deps.as_ref().map(|_| Ballot::FAST));
            memory.promises.extend(promised.map(|ballot| (id.slot(), ballot)));
            memory.votes.extend(self.observed_vote(*id, instance, to_value).map(|vote| (id.slot(), vote)));
        }

        memory.promises.sort_unstable();
        memory.votes.sort_unstable_by_key(|(slot, _)| *slot);
        memory
    }

    /// Returns this node's vote in an instance. If its acceptor hasn't voted, a matching `PreAccept` reply counts as a
    /// vote in the fast ballot, except on the owner.
    fn observed_vote<V>(
        &self,
        id: CommandId,
        instance: &Instance<C>,
        to_value: fn(Content<C>) -> V,
    ) -> Option<Vote<V>> {
        let fast_vote = || {
            let (command, initial_deps) = instance.matching_proposal().filter(|_| id.owner != self.id)?.clone();
            Some(Vote { ballot: Ballot::FAST, value: Content::Command(command, initial_deps) })
        };
        let vote = instance.acceptor.accepted().cloned().or_else(fast_vote)?;
        Some(Vote { ballot: vote.ballot, value: to_value(vote.value) })
    }
}

/// Returns the facts that a commit establishes: the chosen value and, unless it is a no-op, its dependencies.
fn commit_facts<C: Command, V>(id: CommandId, content: &Content<C>, to_value: fn(Content<C>) -> V) -> Fact<V> {
    let slot = id.slot();
    let mut facts = Vec::new();
    facts.push(Fact::Learned { slot, value: to_value(content.clone()) });

    if let Content::Command(command, deps) = content {
        let access = command.access();
        let key = access.key().map(|key| format!("{key:?}"));
        let writes = access.writes();
        facts.push(Fact::Depends { slot, key, writes, deps: deps.iter().collect() });
    }
    Fact::All(facts)
}

impl<C: Command> Observed for Replica<C> {
    type Decree = Content<C>;

    const PROMISES_EACH_SLOT: bool = true;
    const HAS_OWNERS: bool = true;

    /// Returns the fact that becomes true when this node sends `message`.
    fn said(&self, message: &Message<C>) -> Option<Fact<Content<C>>> {
        self.said_as(message, |content| content)
    }

    /// Returns the fact that `output` reports to the application.
    fn told(&self, output: &Output<C>) -> Option<Fact<Content<C>>> {
        match output {
            Output::Committed(id, content) => Some(commit_facts(*id, content, |content| content)),
            Output::Executed { id, answer, .. } => {
                Some(Fact::Executed { slot: id.slot(), answer: format!("{answer:?}") })
            }
            Output::Installed => Some(Fact::Installed { upto: Slot(0) }),
            Output::Unknown(_) => None,
        }
    }

    /// Returns the value that `request` proposes, without dependencies.
    fn wanted(request: &Request<C>) -> Option<Content<C>> {
        if let Request::Propose(command) = request {
            Some(Content::Command(command.clone(), Deps::default()))
        } else {
            None
        }
    }

    /// Strips the dependencies from `value`, so that it can be compared with a request.
    fn as_requested(value: &Content<C>) -> Option<Content<C>> {
        Some(Content::Command(value.command()?.clone(), Deps::default()))
    }

    /// Returns the values that can be chosen although no client proposed them.
    fn implicit_values() -> Vec<Content<C>> {
        vec![Content::Noop]
    }

    fn memory(&self) -> Memory<Content<C>> {
        self.memory_as(None, |content| content)
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Content<C>> {
        let only_slot = (first == last).then_some(first);
        self.memory_as(only_slot, |content| content)
    }

    fn phase(message: &Message<C>) -> Phase {
        message.phase()
    }
}
