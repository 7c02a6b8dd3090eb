//! Translates the messages and outputs of a replica into facts for the checkers. Each command is a slot.
//!
//! An answer to `PreAccept` that adds nothing is a vote in the fast ballot. The owner votes last there, and a value is
//! chosen only with its vote: until then, it can still take the slow path, and a recovery can choose a no-op.

use alloc::{format, vec, vec::Vec};

use paxos_messages::{Ballot, CommandId, Fact, Memory, Observed, Phase, Slot, Vote};
use paxos_process::NodeSet;

use crate::{Command, Content, Deps, Message, Output, Replica, Request, instance::Instance};

impl<C: Command> Replica<C> {
    /// Like [`Observed::said`], for a process that contains this replica and has other values.
    pub fn said_as<V>(&self, message: &Message<C>, value: fn(Content<C>) -> V) -> Option<Fact<V>> {
        let (id, ballot) = (message.id()?, message.ballot().unwrap_or(Ballot::FAST));
        let (slot, instance) = (id.slot(), self.instances.open.get(&id));
        let promised = || Fact::Promised { ballot, from: slot, votes: Vec::new() };
        let proposed = |content| Fact::Proposed { slot, ballot, value: value(content), quorum: NodeSet::EMPTY };
        match message {
            _ if self.is_short(message) => None,
            Message::PreAccept { command, deps, .. } => {
                Some(Fact::All(vec![promised(), proposed(Content::Command(command.clone(), deps.clone()))]))
            }
            Message::Accept { content, .. } => Some(proposed(content.clone())),
            Message::PreAcceptOk { .. } | Message::AcceptOk { .. } => {
                let vote = instance.and_then(|instance| self.vote_in(id, instance, value));
                Some(vote.map_or_else(promised, |vote| Fact::Voted { slot, vote }))
            }
            Message::Commit { content, .. } => Some(learned(id, content, value)),
            Message::Recover { .. } => Some(Fact::Opened { ballot }),
            Message::RecoverOk { .. } => Some(promised()),
            _ => None,
        }
    }

    /// Like [`Observed::memory`], or like [`Observed::memory_of`] for one slot. A committed command needs no promise
    /// and no vote.
    pub fn memory_as<V>(&self, only: Option<Slot>, value: fn(Content<C>) -> V) -> Memory<V> {
        let mut memory = Memory { promised: None, promises: Vec::new(), from: Slot(0), votes: Vec::new() };
        let open = match only.map(|slot| (slot, CommandId::of(slot))) {
            Some((slot, id)) if self.is_committed(id) => return Memory { from: slot.after(1), ..memory },
            Some((_, id)) => self.instances.open.range(id..=id),
            None => self.instances.open.range(..),
        };
        for (id, instance) in open.filter(|(_, instance)| instance.committed.is_none()) {
            let promised = instance.acceptor.promised().or(instance.answered.as_ref().map(|_| Ballot::FAST));
            memory.promises.extend(promised.map(|ballot| (id.slot(), ballot)));
            memory.votes.extend(self.vote_in(*id, instance, value).map(|vote| (id.slot(), vote)));
        }
        memory.promises.sort_unstable();
        memory.votes.sort_unstable_by_key(|(slot, _)| *slot);
        memory
    }

    fn vote_in<V>(&self, id: CommandId, instance: &Instance<C>, value: fn(Content<C>) -> V) -> Option<Vote<V>> {
        let fast = || {
            let (command, first) = instance.matching().filter(|_| id.owner != self.id)?.clone();
            Some(Vote { ballot: Ballot::FAST, value: Content::Command(command, first) })
        };
        let vote = instance.acceptor.accepted().cloned().or_else(fast)?;
        Some(Vote { ballot: vote.ballot, value: value(vote.value) })
    }
}

fn learned<C: Command, V>(id: CommandId, content: &Content<C>, value: fn(Content<C>) -> V) -> Fact<V> {
    let (slot, mut facts) = (id.slot(), Vec::new());
    facts.push(Fact::Learned { slot, value: value(content.clone()) });
    if let Content::Command(command, deps) = content {
        let access = command.access();
        let (key, writes) = (access.key().map(|key| format!("{key:?}")), access.writes());
        facts.push(Fact::Depends { slot, key, writes, deps: deps.iter().collect() });
    }
    Fact::All(facts)
}

impl<C: Command> Observed for Replica<C> {
    type Decree = Content<C>;

    const PROMISES_EACH_SLOT: bool = true;
    const HAS_OWNERS: bool = true;

    fn said(&self, message: &Message<C>) -> Option<Fact<Content<C>>> {
        self.said_as(message, |content| content)
    }

    fn told(&self, output: &Output<C>) -> Option<Fact<Content<C>>> {
        match output {
            Output::Committed(id, content) => Some(learned(*id, content, |content| content)),
            Output::Executed { id, answer, .. } => {
                Some(Fact::Executed { slot: id.slot(), answer: format!("{answer:?}") })
            }
            Output::Installed => Some(Fact::Installed { upto: Slot(0) }),
            Output::Unknown(_) => None,
        }
    }

    fn wanted(request: &Request<C>) -> Option<Content<C>> {
        if let Request::Propose(command) = request {
            Some(Content::Command(command.clone(), Deps::default()))
        } else {
            None
        }
    }

    fn as_requested(value: &Content<C>) -> Option<Content<C>> {
        Some(Content::Command(value.command()?.clone(), Deps::default()))
    }

    fn unasked() -> Vec<Content<C>> {
        vec![Content::Noop]
    }

    fn memory(&self) -> Memory<Content<C>> {
        self.memory_as(None, |content| content)
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Content<C>> {
        self.memory_as((first == last).then_some(first), |content| content)
    }

    fn phase(message: &Message<C>) -> Phase {
        message.phase()
    }
}
